/* synodctl config new with a real node: by questions on a terminal, and by
 * flags. */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/it/node/operator.h"

enum { LINE_BYTES = 4 * FLEET_PATH_MAX };

/* -- a terminal ------------------------------------------------------------ */

struct terminal {
	int fd, held;
	struct process process;
	char shown[32768];
	size_t n_seen;
};

/* behind: more of the shell's line. */
static void terminal_open(struct terminal *t, struct fleet *f,
			  const char *behind)
{
	char line[LINE_BYTES], name[64];
	const char *const argv[] = {"/bin/sh", "-c", line, NULL};

	*t = (struct terminal){
		.fd = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC)};
	assert_true(t->fd >= 0 && !unlockpt(t->fd) &&
		    !ptsname_r(t->fd, name, sizeof name));
	t->held = open(name, O_RDWR | O_NOCTTY | O_CLOEXEC);
	(void)snprintf(line, sizeof line,
		       "cd %s && exec %s config new --timeout 60s --endpoint "
		       "%s <%s >%s 2>&1 %s",
		       fleet_dir(f), SYNODCTL, fleet_url(f, 0), name, name,
		       behind);
	assert_int_equal(
		process_start(&t->process,
			      &(struct process_spec){argv, "/dev/null"}, NULL),
		0);
}

/* Waits until it shows that, behind what was seen; then types a line, if any.
 */
static void answer(struct terminal *t, const char *text, const char *typed)
{
	struct pollfd p = {.fd = t->fd, .events = POLLIN};
	const char *found = NULL;

	while (!(found = strstr(t->shown + t->n_seen, text))) {
		size_t len = strlen(t->shown);
		if (poll(&p, 1, WAIT_MS) != 1)
			fail_msg("no '%s' in: %s", text, t->shown + t->n_seen);
		assert_true(read(t->fd, t->shown + len,
				 sizeof t->shown - len - 1) > 0);
	}
	t->n_seen = (size_t)(found - t->shown) + strlen(text);
	if (typed)
		assert_true(dprintf(t->fd, "%s\n", typed) > 0);
}

static void terminal_close(struct terminal *t)
{
	int status = 0;

	assert_int_equal(process_wait(&t->process, WAIT_MS, &status), 0);
	assert_int_equal(status, 0);
	close(t->held);
	close(t->fd);
}

/* -- cases ----------------------------------------------------------------- */

static struct fleet *fleet_with(const char *tables)
{
	struct fleet *f = fleet_of(1, NULL);

	fleet_up(f);
	operator_sql(f, "a", tables);
	operator_sql(f, "b", tables);
	return f;
}

static void apply_seen(struct fleet *f)
{
	char *text = mem_strdup(operator_seen());

	operator_apply(f, text);
	free(text);
}

/* A server that is not there, with a password; then a file in its place. */
static void answer_connections(struct terminal *t, struct fleet *f)
{
	answer(t, "first connection: ", "a");
	answer(t, "type (", "oracle");
	answer(t, "! enter one of sqlite, postgresql", "postgres");
	answer(t, "host or URL [", fleet_dir(f));
	answer(t, "port [5432]: ", "");
	answer(t, "database: ", "");
	answer(t, "! this setting is required", "shop");
	answer(t, "user: ", "synod");
	answer(t, "stored as a secret): ", "hush-hush");
	answer(t, "second connection: ", "b");
	answer(t, "type (", "sqlite");
	answer(t, "path: ", "b.db");
	answer(t, "Bidirectional?", "");
	answer(t, "! connection a: ", NULL);
	answer(t, "first connection [a]: ", "");
	answer(t, "[postgresql]: ", "sqlite");
	answer(t, "path: ", "a.db");
}

static void test_questions_lead_from_nothing_to_a_working_sync(void **state)
{
	struct fleet *f =
		fleet_with("CREATE TABLE \"a b.c: #'\"\"é\" (id integer "
			   "PRIMARY KEY, \"no\" integer, \"x: y\" text);"
			   "CREATE TABLE keyless (v text);"
			   "CREATE TABLE \"null\" (id integer PRIMARY KEY)");
	char path[LINE_BYTES];
	struct terminal t;
	struct stat facts;

	operator_sql(f, "a",
		     "CREATE TABLE only (id integer PRIMARY KEY); INSERT INTO "
		     "only VALUES (7); INSERT INTO \"a b.c: #'\"\"é\" VALUES "
		     "(1, 5, 'new')");
	terminal_open(&t, f, "");
	answer_connections(&t, f);
	answer(&t, "to be created", NULL);
	answer(&t, "Tables to replicate", "9");
	answer(&t, "Tables to replicate", "4");
	answer(&t, "! 4: it has no primary key", ",");
	answer(&t, "! no table selected", "all new");
	answer(&t, "Number of a table", "1");
	answer(&t, "Column number", "2");
	answer(&t, "What does the column hold", "3");
	answer(&t, "Column number", "3");
	answer(&t, "What does the column hold", "3");
	answer(&t, "! x: y cannot be a counter", NULL);
	answer(&t, "What does the column hold", "5");
	answer(&t, "Its values in order", "new, \"paid\\, gone");
	answer(&t, "Column number", "");
	answer(&t, "Number of a table", "");
	answer(&t, "sync [a-b]: ", "stock");
	join(path, sizeof path, fleet_dir(f), "/synod.yaml");
	const int old = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	assert_int_equal(dprintf(old, "mine"), 4);
	answer(&t, "File to write", "");
	answer(&t, "Overwrite it?", "yes");
	answer(&t, "Apply this plan?", "yes");
	answer(&t, "Revision 1 is now active", NULL);
	terminal_close(&t);

	assert_null(strstr(t.shown, "hush"));
	operator_wait_sql(f, "b", "SELECT \"no\" FROM \"a b.c: #'\"\"é\"", 5);
	operator_wait_sql(f, "b", "SELECT id FROM only", 7);
	/* The old file was never cut, and the new one has its rights. */
	assert_int_equal(lseek(old, 0, SEEK_END), 4);
	close(old);
	assert_true(stat(path, &facts) == 0 && (facts.st_mode & 0777) == 0600);
	assert_true(file_says(path, "\"no\": { merge: add-deltas }\n"));
	assert_true(file_says(path, "[\"\\\"paid\\\\\"] = 2, [\"gone\"] = 3"));
	assert_true(file_says(path, "- \"null\"\n"));
	assert_int_equal(operator_run(f, 0, "secret list -o name"), 0);
	assert_string_equal(operator_seen(), "a\n");
	fleet_close(f);
}

static void test_what_is_in_force_stays(void **state)
{
	struct fleet *f =
		fleet_with("CREATE TABLE one (id integer PRIMARY KEY);"
			   "CREATE TABLE two (id integer PRIMARY KEY);"
			   "CREATE TABLE \"all\" (id integer PRIMARY KEY, "
			   "\"p.q\" integer)");

	operator_apply(f,
		       "synod: 1\nconnections:\n  a: { type: sqlite, path: "
		       "a.db }\n  b: { type: sqlite, path: b.db }\n"
		       "syncs:\n  a-b: { between: [a, b], tables: [one] }\n");
	operator_apply(f, "synod: 1\nsyncs:\n  # Ask Ann.\n  second:  { from: "
			  "a, to: b, tables: [tw*] }\n");

	assert_int_equal(
		operator_run(f, 0,
			     "config new --from a --to b --both-ways --all"),
		0);
	operator_expect("the row from a wins, except in columns");
	assert_int_equal(
		operator_run(
			f, 0,
			"config new --from a --to b --both-ways --first c"),
		2);
	operator_expect("--first must name the same connection");
	assert_int_equal(
		operator_run(f, 0,
			     "config new --from a --to b --both-ways "
			     "--first a --all --rule all.\"p.q\"=price:b"),
		0);
	operator_expect("synod: 1\nsyncs:\n  # Ask Ann.\n  second:  { from: a, "
			"to: b, tables: [tw*] }\n  a-b:\n");
	operator_expect(
		"  a-b-2:\n    between: [a, b]\n    recovery: ask\n"
		"    tables:\n      - table: all\n        conflicts:\n          fields:\n   "
		"         p.q: { authority: b }\n");
	apply_seen(f);
	assert_int_equal(operator_run(f, 0, "config history -n 1"), 0);
	operator_expect("\t+a-b-2\t");

	assert_int_equal(operator_run(f, 0, "config new --from a --to b one"),
			 2);
	operator_expect("one: already in sync 'a-b'; to add a side");
	char line[LINE_BYTES];
	(void)snprintf(line, sizeof line,
		       "config new --from a --to c --set c.type=sqlite --set "
		       "c.path=%s/b.db",
		       fleet_dir(f));
	assert_int_not_equal(operator_run(f, 0, line), 0);
	operator_expect("'b' and 'c' are the same");
	operator_sql(f, "a",
		     "CREATE TABLE lone (id integer PRIMARY KEY); CREATE TABLE "
		     "twin (id integer PRIMARY KEY)");
	assert_int_equal(operator_run(f, 0, "config new --from a --to b lone"),
			 1);
	operator_expect("would also create twin for sync 'second'");
	assert_int_equal(operator_run(f, 0,
				      "config new --from a --to c --set "
				      "c.type=mysql --set c.password=hush"),
			 2);
	operator_expect("c.password must be a secret reference");
	assert_null(strstr(operator_seen(), "hush"));
	(void)snprintf(line, sizeof line,
		       "config new --from a --to mysql://u:hush@/d?socket=%s/s",
		       fleet_dir(f));
	assert_int_equal(operator_run(f, 0, line), 1);
	operator_expect("connection target");
	assert_null(strstr(operator_seen(), "hush"));
	fleet_close(f);
}

static void test_a_sync_is_made_beside_one_that_is_down(void **state)
{
	static const char old[] = "CREATE TABLE old (id integer PRIMARY KEY)";
	struct fleet *f = fleet_with("CREATE TABLE t (id integer PRIMARY KEY "
				     "AUTOINCREMENT, v text)");
	char path[LINE_BYTES];
	struct terminal t;

	operator_sql(
		f, "a",
		"INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'); "
		"CREATE TABLE unfit (id integer PRIMARY KEY, v real)");
	operator_sql(
		f, "b",
		"INSERT INTO t VALUES (1, 'w'), (2, 'x'), (3, 'y'), (4, 'z'); "
		"CREATE TABLE unfit (id integer PRIMARY KEY, v integer)");
	operator_sql(f, "b", old);
	operator_sql(f, "gone", old);
	operator_apply(f, "synod: 1\nconnections:\n  a: { type: sqlite, path: "
			  "a.db }\n  b: { type: sqlite, path: b.db }\n  gone: "
			  "{ type: sqlite, path: gone.db }\nsyncs:\n  other: { "
			  "from: b, to: gone, tables: [old] }\n");
	join(path, sizeof path, fleet_dir(f), "/gone.db");
	assert_int_equal(unlink(path), 0);

	terminal_open(&t, f, "");
	answer(&t, "first connection: ", "a");
	answer(&t, "second connection: ", "b");
	answer(&t, "Bidirectional?", "");
	answer(&t, "Tables to replicate", "2 3");
	answer(&t, "Number of a table", "");
	answer(&t, "Name of the sync", "");
	answer(&t, "cannot be synced without loss", NULL);
	answer(&t, "Tables to replicate", "2");
	assert_null(strstr(t.shown, "File to write"));
	answer(&t, "Number of a table", "");
	answer(&t, "Name of the sync", "");
	answer(&t, "! connection gone: ", NULL);
	answer(&t, "you must choose an authority", "1");
	answer(&t, "File to write the definition to [a-b.yaml]", "");
	answer(&t, "Choose which side wins", "");
	answer(&t,
	       "4  b wins as the authority; the rows of a go to the repair "
	       "journal",
	       "4");
	answer(&t, "first load", NULL);
	answer(&t, "Apply this plan?", "yes");
	answer(&t, "Revision 2 is now active", NULL);
	terminal_close(&t);

	operator_wait_sql(f, "a", "SELECT count(*) FROM t WHERE v >= 'w'", 4);
	join(path, sizeof path, fleet_dir(f), "/a-b.yaml");
	assert_true(file_says(path, "initial: { authority: b }"));
	assert_int_equal(operator_run(f, 0, "config export --all"), 0);
	operator_expect("other:");
	fleet_close(f);
}

static void test_between_two_full_sides_somebody_says_who_wins(void **state)
{
	struct fleet *f = fleet_with("CREATE TABLE plain (k text PRIMARY KEY)");
	struct terminal t;

	operator_sql(f, "a",
		     "CREATE TABLE line_item (k text PRIMARY KEY, unit_price "
		     "integer, note text); INSERT INTO line_item VALUES ('A', "
		     "100, 'of a')");
	operator_sql(
		f, "b",
		"CREATE TABLE LineItem (k text PRIMARY KEY, UnitPrice integer, "
		"note text); INSERT INTO LineItem VALUES ('A', 555, 'b')");
	operator_apply(f, "synod: 1\nconnections:\n  a: { type: sqlite, path: "
			  "a.db }\n  b: { type: sqlite, path: b.db }\nsyncs:\n "
			  " other: { between: [a, b], tables: [plain] }\n");

	terminal_open(&t, f, "");
	answer(&t, "first connection: ", "a");
	answer(&t, "second connection: ", "b");
	answer(&t, "Bidirectional?", "");
	answer(&t, "Tables to replicate", "1");
	answer(&t, "Number of a table", "1");
	answer(&t, "Column number", "2");
	answer(&t, "What does the column hold", "1");
	answer(&t, "Which connection", "a");
	answer(&t, "Column number", "");
	answer(&t, "Number of a table", "");
	answer(&t, "Name of the sync", "");
	answer(&t, "2  b wins; the rows of a are kept in the conflict journal",
	       NULL);
	answer(&t, "Which side wins", "");
	answer(&t, "Which side wins", "2");
	answer(&t, "UnitPrice: { authority: a }", NULL);
	answer(&t, "File to write", "");
	answer(&t, "first load", NULL);
	answer(&t, "Apply this plan?", "yes");
	answer(&t, "Revision 2 is now active", NULL);
	terminal_close(&t);

	/* The row of b with the price of a, and the losing values are kept. */
	operator_wait_sql(f, "a",
			  "SELECT unit_price FROM line_item WHERE note = 'b'",
			  100);
	operator_wait_sql(f, "b", "SELECT UnitPrice FROM LineItem", 100);
	assert_int_equal(
		operator_run(f, 0, "conflict list a-b --kind initial -o name"),
		0);
	assert_string_equal(operator_seen(), "1\n");
	assert_int_equal(operator_run(f, 0, "conflict show 1"), 0);
	operator_expect("of a");
	fleet_close(f);
}

static void test_without_a_node_or_a_terminal_it_is_the_sample(void **state)
{
	struct fleet *f = fleet_of(1, NULL);
	char path[LINE_BYTES];
	struct terminal t;

	terminal_open(&t, f, "--timeout 100ms");
	answer(&t, "printing a sample definition", NULL);
	answer(&t, "tables: all", NULL);
	terminal_close(&t);

	fleet_up(f);
	assert_int_equal(operator_run(f, 0, "config new --choices"), 0);
	operator_expect("type\tsqlite\tpath\t\n");
	operator_expect("example\tprice\tside\ta price");
	terminal_open(&t, f, ">sample.yaml");
	terminal_close(&t);
	join(path, sizeof path, fleet_dir(f), "/sample.yaml");
	assert_true(file_says(path,
			      "both: { between: [here, there], tables: all }"));
	fleet_close(f);
}

static void test_a_column_that_is_left_out_takes_no_other_along(void **state)
{
	struct fleet *f = fleet_with("CREATE TABLE t (id integer PRIMARY KEY, "
				     "\"v*\" integer, v2 integer);"
				     "CREATE TABLE u (id integer PRIMARY KEY, "
				     "\"null\" integer, v integer)");
	char line[LINE_BYTES];

	operator_sql(f, "a",
		     "INSERT INTO t VALUES (1, 2, 3); INSERT INTO u VALUES (1, "
		     "2, 3)");
	(void)snprintf(line, sizeof line,
		       "config new --from a --to b --set a.type=sqlite --set "
		       "a.path=%s/a.db --set b.type=sqlite --set "
		       "b.path=%s/b.db --all --rule t.v*=own --rule u.null=own",
		       fleet_dir(f), fleet_dir(f));

	assert_int_equal(operator_run(f, 0, line), 0);
	apply_seen(f);

	operator_wait_sql(f, "b", "SELECT v2 FROM t WHERE \"v*\" IS NULL", 3);
	operator_wait_sql(f, "b", "SELECT v FROM u WHERE \"null\" IS NULL", 3);
	fleet_close(f);
}

static void test_all_tables_go_into_an_empty_database(void **state)
{
	struct fleet *f = fleet_with("PRAGMA user_version = 1");
	struct terminal t;

	operator_sql(f, "a",
		     "CREATE TABLE t (id integer PRIMARY KEY); CREATE TABLE u "
		     "(id integer PRIMARY KEY); INSERT INTO u VALUES (7)");
	operator_apply(f, "synod: 1\nconnections:\n  a: { type: sqlite, path: "
			  "a.db }\n  b: { type: sqlite, path: b.db }\n");

	terminal_open(&t, f, "");
	answer(&t, "first connection: ", "a");
	answer(&t, "second connection: ", "b");
	answer(&t, "Bidirectional?", "no");
	answer(&t, "3-5) [all]: ", "");
	answer(&t, "Number of a table", "");
	answer(&t, "Name of the sync", "");
	answer(&t, "File to write", "");
	answer(&t, "Apply this plan?", NULL);
	/* Somebody else is faster, which costs no answer. */
	operator_sql(f, "c", "CREATE TABLE w (id integer PRIMARY KEY)");
	operator_sql(f, "d", "CREATE TABLE w (id integer PRIMARY KEY)");
	operator_apply(f, "synod: 1\nconnections:\n  c: { type: sqlite, path: "
			  "c.db }\n  d: { type: sqlite, path: d.db }\nsyncs:\n "
			  " other: { from: c, to: d, tables: [w] }\n");
	answer(&t, ": ", "yes");
	answer(&t, "changed in the meantime", NULL);
	answer(&t, "other: { from: c", NULL);
	answer(&t, "File to write", "");
	answer(&t, "Warnings about other syncs are not shown", NULL);
	answer(&t, "Apply this plan?", "yes");
	answer(&t, "Revision 3 is now active", NULL);
	terminal_close(&t);

	assert_null(strstr(t.shown, "connection c "));
	assert_null(strstr(t.shown, "! c:"));
	assert_null(strstr(t.shown, "c, d"));
	operator_wait_sql(f, "b", "SELECT id FROM u", 7);
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 0);
	assert_int_equal(
		operator_run(f, 0, "config new --from a --to b --both-ways u"),
		2);
	operator_expect(
		"already in sync 'a-b'; it can still be replicated one-way");
	fleet_close(f);
}

static unsigned closed_port(void)
{
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof at;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
	close(fd);
	return ntohs(at.sin_port);
}

static void test_what_stands_in_the_way_is_named(void **state)
{
	struct fleet *f = fleet_with("CREATE TABLE t (id integer PRIMARY KEY)");
	char line[LINE_BYTES];

	operator_sql(f, "a",
		     "ALTER TABLE t ADD v real; ALTER TABLE t ADD w real");
	operator_sql(
		f, "b",
		"ALTER TABLE t ADD v integer; ALTER TABLE t ADD w integer");
	operator_apply(f, "synod: 1\nconnections:\n  a: { type: sqlite, path: "
			  "a.db }\n  b: { type: sqlite, path: b.db }\n");

	assert_int_equal(
		operator_run(f, 0,
			     "config new --from a --to b --both-ways -o json"),
		0);
	operator_expect("the types of v, w are incompatible");
	operator_expect("column 'w' cannot be synced");

	(void)snprintf(line, sizeof line,
		       "config new --from a --to c --set c.type=mariadb --set "
		       "c.host=127.0.0.1:%u --set c.database=d --set c.user=u",
		       closed_port());
	assert_int_not_equal(operator_run(f, 0, line), 0);
	operator_expect("connection refused");
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_questions_lead_from_nothing_to_a_working_sync),
		cmocka_unit_test(test_what_is_in_force_stays),
		cmocka_unit_test(test_what_stands_in_the_way_is_named),
		cmocka_unit_test(test_all_tables_go_into_an_empty_database),
		cmocka_unit_test(test_a_sync_is_made_beside_one_that_is_down),
		cmocka_unit_test(
			test_between_two_full_sides_somebody_says_who_wins),
		cmocka_unit_test(
			test_without_a_node_or_a_terminal_it_is_the_sample),
		cmocka_unit_test(
			test_a_column_that_is_left_out_takes_no_other_along),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
