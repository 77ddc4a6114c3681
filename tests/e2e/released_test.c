/* What the released version leaves behind, and this one goes on with. Its
 * programs (released.sh builds them) found a cluster, keep three databases in
 * step and are replaced under way, node by node, while people write; they come
 * back once, as long as they may, and go for good.
 *
 * To hold more of the release to its promise: leave it behind in leave_behind,
 * and say in check_left what must have become of it. Commands go into
 * `commands`. Members, roles, backups and encryption are in released_life.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include <jansson.h>

#include "proto/level.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/divergence.h"
#include "tests/e2e/load.h"
#include "tests/e2e/release.h"
#include "tests/e2e/released_life.h"
#include "tests/e2e/rig.h"

enum {
	SIDES = 3,
	WRITERS = 2 * SIDES,
	STEP = 25, /* transactions of each writer between two steps */
	TEXT_MAX = 8192
};

struct world {
	struct release old;
	struct rig rig; /* a: PostgreSQL, b: MariaDB */
	struct side c;  /* SQLite */
	const struct side *sides[SIDES];
	struct load *writers[WRITERS]; /* the first half only appends */
	uint64_t n_written;            /* of each */
	char text[TEXT_MAX], file[FLEET_PATH_MAX + 32];
};

/* -- commands -------------------------------------------------------------- */
/* As somebody's scripts call them; the output is JSON. */
static const char *const commands[] = {
	"status",
	"sync list",
	"sync show once",
	"sync lag",
	"conflict list --all",
	"conflict list quarrel --open --count 5",
	"conflict show 1",
	"dlq list",
	"dlq list prices",
	"dlq show 1",
	"gap list",
	"schema pending",
	"config history",
	"config plan -f definition.yaml",
	"config validate definition.yaml",
	"connection list",
	"connection test a",
	"connection test b",
	"connection schema a public.price",
	"connection types mariadb",
	"node list",
	"events",
	"log tail --count 3",
};
enum { COMMANDS = sizeof commands / sizeof *commands };

struct said {
	int code;
	json_t *json;
	char *text;
};

static void write_text(const char *path, const char *text, size_t len)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	assert_int_equal(fwrite(text, 1, len, f), len);
	assert_int_equal(fclose(f), 0);
}

static void said_free(struct said *s)
{
	json_decref(s->json);
	free(s->text);
}

/* The release gives a node 200 ms to let a command in; a busy machine may
 * need longer. */
static struct said run(struct world *w, const char *synodctl,
		       const char *command)
{
	enum { UNREACHABLE = 3 };
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char words[128];

	(void)snprintf(words, sizeof words, "%s -o json", command);
	for (;;) {
		struct acts_said is =
			acts_synodctl(&w->rig.stage, synodctl, words);
		struct said said = {is.code,
				    json_loads(is.text, JSON_DECODE_ANY, NULL),
				    is.text};
		if (!said.json)
			stage_fail(&w->rig.stage, "%s is no JSON, exit %d: %s",
				   command, said.code, said.text);
		if (said.code != UNREACHABLE || stage_now_ms() >= until)
			return said;
		said_free(&said);
	}
}

static bool is_alike(const json_t *a, const json_t *b)
{
	return json_typeof(a) == json_typeof(b) || json_is_null(a) ||
	       json_is_null(b) || (json_is_number(a) && json_is_number(b)) ||
	       (json_is_boolean(a) && json_is_boolean(b));
}

/* Everything that a reader of `old` finds is there, in the same form. */
static void must_cover(const char *path, const json_t *old, const json_t *now)
{
	char at[512];
	const char *key;
	json_t *value;

	if (!now)
		fail_msg("%s is gone", path);
	if (!is_alike(old, now))
		fail_msg("%s has another form", path);
	if (json_is_object(old) && json_is_object(now)) {
		json_object_foreach((json_t *)(uintptr_t)old, key, value)
		{
			(void)snprintf(at, sizeof at, "%s.%s", path, key);
			must_cover(at, value, json_object_get(now, key));
		}
	}
	if (json_array_size(old) && json_array_size(now)) {
		(void)snprintf(at, sizeof at, "%s[]", path);
		must_cover(at, json_array_get(old, 0), json_array_get(now, 0));
	}
}

/* -- what the release leaves behind ---------------------------------------- */
/* As its DEFINITIONS.md taught people to write them. */
static const char syncs[] =
	"syncs:\n"
	"  items:\n"
	"    between: [a, b, c]\n"
	"    tables: [item]\n"
	"    conflicts: { default: last-write-wins }\n"
	"    base: keep\n"
	"  once:\n"
	"    between: [a, b, c]\n"
	"    mode: live\n"
	"    tables: [entry]\n"
	"    schema: evolve\n"
	"  prices:\n"
	"    from: a\n"
	"    to: [b]\n"
	"    initial: { load: merge, chunk: 100 }\n"
	"    tables:\n"
	"      - a: public.price\n"
	"        b: prices\n"
	"        key: { a: id, b: nr }\n"
	"        fields:\n"
	"          - { a: name, b: label, to_b: upper(v) }\n"
	"          - amount\n"
	"        where: { a: 'amount >= 0', on_leave: delete }\n"
	"    quality:\n"
	"      - { name: named, check: 'row.name ~= \"\"', on_fail: dlq }\n"
	"  quarrel:\n"
	"    between: [a, b]\n"
	"    tables: [quarrel]\n"
	"    conflicts: { default: queue }\n"
	"  waiting:\n"
	"    from: a\n"
	"    to: [c]\n"
	"    tables: [backlog, paused]\n"
	"  shared:\n"
	"    between: [a, c]\n"
	"    tables: [contested]\n";

static void create_tables(struct world *w)
{
	for (int i = 0; i < SIDES; i++) {
		load_create_table(w->sides[i], "item");
		load_add_types(w->sides[i], "item");
		load_create_table(w->sides[i], "entry");
		audit_create(w->sides[i], "entry");
		link_once(w->sides[i],
			  "CREATE TABLE backlog (id bigint PRIMARY KEY);"
			  "CREATE TABLE paused (id bigint PRIMARY KEY);"
			  "CREATE TABLE contested (id bigint PRIMARY KEY)");
	}
	link_once(&w->rig.a, "INSERT INTO backlog VALUES (1), (2), (4);"
			     "INSERT INTO paused SELECT * FROM backlog;"
			     "INSERT INTO contested SELECT * FROM backlog");
	link_once(&w->rig.a,
		  "CREATE TABLE price (id INT PRIMARY KEY, name TEXT, "
		  "amount NUMERIC(12,2));"
		  "ALTER TABLE price REPLICA IDENTITY FULL;"
		  "INSERT INTO price SELECT i, 'p' || i, i FROM "
		  "generate_series(1, 500) i;"
		  "CREATE TABLE quarrel (id INT PRIMARY KEY, v TEXT);"
		  "ALTER TABLE quarrel REPLICA IDENTITY FULL;"
		  "INSERT INTO quarrel VALUES (1, 'peace')");
	link_once(&w->rig.b,
		  "CREATE TABLE prices (nr INT PRIMARY KEY, label "
		  "VARCHAR(40), amount DECIMAL(12,2), CHECK (amount < 1000)) "
		  "CHARACTER SET utf8mb4;"
		  "CREATE TABLE quarrel (id INT PRIMARY KEY, v VARCHAR(40)) "
		  "CHARACTER SET utf8mb4");
}

static void define(struct world *w)
{
	(void)snprintf(w->text, sizeof w->text,
		       "synod: 1\nconnections:\n%s%s%s%s", w->rig.a.yaml,
		       w->rig.b.yaml, w->c.yaml, syncs);
	(void)snprintf(w->file, sizeof w->file, "%s/definition.yaml",
		       w->rig.dir);
	write_text(w->file, w->text, strlen(w->text));
	stage_define(&w->rig.stage, w->text);
	stage_wait_running(&w->rig.stage);
}

/* -- a backlog and paused tables ------------------------------------------- */
static void wait_sums(struct world *w, int64_t sum)
{
	static const char *const queries[] = {"SELECT sum(id) FROM backlog",
					      "SELECT sum(id) FROM paused",
					      "SELECT sum(id) FROM contested"};

	for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
		acts_wait_number(&w->rig.stage, &w->c, queries[i], sum);
		acts_wait_number(&w->rig.stage, &w->rig.a, queries[i], sum);
	}
}

static void set_pauses(struct world *w, bool is_paused)
{
	acts_pause(&w->rig.stage, "waiting", "public.paused", is_paused);
	acts_pause(&w->rig.stage, "shared", "public.contested", is_paused);
	acts_pause(&w->rig.stage, "waiting", "", is_paused);
}

static void leave_paused(struct world *w)
{
	wait_sums(w, 1 + 2 + 4);
	set_pauses(w, true);
	link_once(&w->rig.a, "UPDATE backlog SET id = 8 WHERE id = 1;"
			     "UPDATE paused SET id = 8 WHERE id = 1;"
			     "DELETE FROM contested WHERE id = 1");
	link_once(&w->c, "INSERT INTO contested VALUES (8)");
}

static void check_paused(struct world *w)
{
	link_once(&w->rig.a, "UPDATE backlog SET id = 16 WHERE id = 2;"
			     "UPDATE paused SET id = 16 WHERE id = 2;"
			     "INSERT INTO contested VALUES (16)");
	link_once(&w->c, "DELETE FROM contested WHERE id = 2");
	assert_int_equal(
		link_number_once(&w->c, "SELECT sum(id) FROM contested"),
		1 + 4 + 8);
	set_pauses(w, false);
	wait_sums(w, 4 + 8 + 16);
}

/* -- dead letters and conflicts -------------------------------------------- */
/* A change that the target refused, and two that nobody but a person decides.
 */
static void leave_behind(struct world *w)
{
	struct stage *s = &w->rig.stage;

	acts_wait_number(s, &w->rig.b, "SELECT count(*) FROM prices", 500);
	acts_wait_number(s, &w->rig.b, "SELECT count(*) FROM quarrel", 1);
	link_once(&w->rig.a, "INSERT INTO price VALUES (900, 'dear', 5000)");
	acts_wait_letters(s, 1);
	acts_pause(s, "quarrel", "", true);
	link_once(&w->rig.a, "UPDATE quarrel SET v = 'of a'");
	link_once(&w->rig.b, "UPDATE quarrel SET v = 'of b'");
	acts_pause(s, "quarrel", "", false);
	answer_free(acts_wait_conflicts(s, 1));
	leave_paused(w);
}

/* It is still there, and can be brought to its end. Nothing was read anew: the
 * places in the databases' own logs are where they were. */
static void check_left(struct world *w)
{
	struct stage *s = &w->rig.stage;
	struct said gaps = run(w, SYNODCTL_PATH, "gap list");

	if (json_array_size(json_object_get(gaps.json, "result")) > 0)
		stage_fail(s, "a gap: %s", gaps.text);
	said_free(&gaps);
	acts_wait_letters(s, 1);
	link_once(&w->rig.b, "ALTER TABLE prices DROP CONSTRAINT CONSTRAINT_1");
	acts_on_letters(s, "prices", true);
	acts_wait_number(s, &w->rig.b,
			 "SELECT count(*) FROM prices WHERE nr = 900 AND "
			 "label = 'DEAR' AND amount = 5000",
			 1);
	acts_wait_letters(s, 0);
	acts_resolve_only(s, "b");
	rig_wait_equal(&w->rig, "SELECT id, v FROM quarrel");
	acts_wait_number(s, &w->rig.a,
			 "SELECT count(*) FROM quarrel WHERE v = 'of b'", 1);
	check_paused(w);
}

/* -- people write meanwhile ------------------------------------------------ */
static void begin_to_write(struct world *w)
{
	static const char *const prefixes[WRITERS] = {"a-",  "b-",  "c-",
						      "ai-", "bi-", "ci-"};

	for (int i = 0; i < WRITERS; i++) {
		bool is_once = i < SIDES;
		w->writers[i] = load_start(&(struct load_spec){
			.side = w->sides[i % SIDES],
			.table = is_once ? "entry" : "item",
			.kind = is_once ? LOAD_APPEND : LOAD_CHURN,
			.prefix = prefixes[i],
			.n_keys = 60,
			.is_typed = !is_once,
			.first_key = 1 + (int64_t)i * 100000000,
			.per_second = 15,
			.seed = rig_seed() + (uint64_t)i,
		});
	}
}

static void write_on(struct world *w)
{
	w->n_written += STEP;
	load_await(w->writers, WRITERS, w->n_written);
}

/* -- versions -------------------------------------------------------------- */
/* Another version takes the node's place, and people write on. */
static void replace(struct world *w, unsigned i, const char *synodd,
		    enum release_end end)
{
	release_replace(&w->rig.stage, i, synodd, end);
	write_on(w);
}

/* Tasks run on the first two nodes alone: in databases stand marks of theirs.
 */
static void write_without_the_last(struct world *w)
{
	static const char *const tasks[] = {"a/capture",     "b/capture",
					    "c/capture",     "items/a/apply",
					    "items/b/apply", "items/c/apply",
					    "prices/b/apply"};
	struct stage *s = &w->rig.stage;
	const unsigned last = STAGE_NODES - 1;
	struct err e = {0};

	if (work_drain(s->fleet, last, true, &e))
		stage_fail(s, "%s", e.text);
	for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
		for (int64_t until = stage_now_ms() + STAGE_WAIT_MS;
		     stage_owner(s, tasks[i]) == last; stage_nap_ms(10))
			if (stage_now_ms() > until)
				stage_fail(s, "%s stays", tasks[i]);
	write_on(w);
	if (work_drain(s->fleet, last, false, &e))
		stage_fail(s, "%s", e.text);
}

/* The last node is another one, too: from here on there is no way back. A
 * release with the current feature version recorded the event when it was
 * founded. */
static void wait_level(struct world *w)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char raised[64];
	bool is_raised = false;

	(void)snprintf(raised, sizeof raised,
		       "all nodes support cluster feature version %d",
		       (int)LEVEL_NOW);
	while (!is_raised) {
		struct said said =
			run(w, SYNODCTL_PATH, "events --type level_raised");
		is_raised = strstr(said.text, raised) != NULL;
		said_free(&said);
		if (stage_now_ms() > until)
			stage_fail(&w->rig.stage, "no node says: %s", raised);
	}
}

static void check_rows(struct world *w)
{
	struct stage *s = &w->rig.stage;
	size_t n = 0;

	for (int i = 1; i < SIDES; i++) {
		stage_wait_equal(s, w->sides[0], w->sides[i],
				 "SELECT id, uid, note FROM entry ORDER BY id");
		stage_wait_equal(s, w->sides[0], w->sides[i],
				 "SELECT " LOAD_TYPED " FROM item ORDER BY id");
	}
	for (int i = 0; i < SIDES; i++)
		n += audit_check(s, w->sides[i], w->writers, SIDES);
	print_message("%zu rows, each written once on each side\n", n / SIDES);
}

/* -- the tests ------------------------------------------------------------- */
static void open_world(struct world *w)
{
	*w = (struct world){0};
	release_find(&w->old);
	rig_open_program(&w->rig, SIDE_POSTGRES, SIDE_MARIADB, w->old.synodd);
	side_sqlite(&w->c, "c", w->rig.dir);
	w->sides[0] = &w->rig.a;
	w->sides[1] = &w->rig.b;
	w->sides[2] = &w->c;
}

static void close_world(struct world *w)
{
	load_free(w->writers, WRITERS);
	rig_close(&w->rig);
}

/* Those that its manual shows: nobody has to write his own anew. */
static void check_manual(struct world *w)
{
	static const char begin[] = "```yaml\n", excerpt[] = "# excerpt";
	char path[1200], command[64];
	unsigned n = 0;

	(void)snprintf(path, sizeof path, "%s/docs/DEFINITIONS.md", w->old.dir);
	const bool is_guide = access(path, F_OK) != 0;

	if (is_guide)
		(void)snprintf(path, sizeof path,
			       "%s/docs/guides/definitions.md", w->old.dir);
	char *text = acts_read_file(path);
	for (char *at = text; (at = strstr(at, begin)) != NULL;) {
		at += sizeof begin - 1;
		if (strncmp(at, excerpt, sizeof excerpt - 1) == 0)
			continue;
		char *end = strstr(at, "```");
		assert_non_null(end);
		(void)snprintf(path, sizeof path, "%s/%u.yaml", w->rig.dir, n);
		write_text(path, at, (size_t)(end - at));
		(void)snprintf(command, sizeof command,
			       "config validate %u.yaml", n);
		struct said said = run(w, SYNODCTL_PATH, command);
		if (said.code != 0)
			fail_msg("%s: %s", command, said.text);
		said_free(&said);
		at = end;
		n++;
	}
	assert_true(n >= (is_guide ? 1 : 5));
	free(text);
}

static void test_the_release_is_replaced_under_way(void **state)
{
	struct said before[COMMANDS];
	struct world w;

	open_world(&w);
	create_tables(&w);
	define(&w);
	leave_behind(&w);
	begin_to_write(&w);
	write_on(&w);
	for (int i = 0; i < COMMANDS; i++)
		before[i] = run(&w, w.old.synodctl, commands[i]);
	replace(&w, 0, NULL, RELEASE_STOPPED);
	replace(&w, 1, NULL, RELEASE_LOST);
	write_without_the_last(&w);
	/* As long as one node is left they may still go back. */
	replace(&w, 1, w.old.synodd, RELEASE_STOPPED);
	replace(&w, 0, w.old.synodd, RELEASE_STOPPED);
	replace(&w, 0, NULL, RELEASE_KILLED);
	replace(&w, 1, NULL, RELEASE_STOPPED);
	replace(&w, 2, NULL, RELEASE_KILLED);
	wait_level(&w);
	for (int i = 0; i < COMMANDS; i++) {
		struct said now = run(&w, SYNODCTL_PATH, commands[i]);
		assert_int_equal(now.code, before[i].code);
		must_cover(commands[i], before[i].json, now.json);
		said_free(&now);
		/* Somebody's own machine may have the old one for long. */
		now = run(&w, w.old.synodctl, commands[i]);
		assert_int_equal(now.code, before[i].code);
		said_free(&now);
		said_free(&before[i]);
	}
	check_manual(&w);
	load_stop(w.writers, WRITERS);
	check_left(&w);
	check_rows(&w);
	rig_check(&w.rig);
	close_world(&w);
}

/* All nodes die under writers, and this version finds only their files. */
static void test_the_directories_of_the_release_open_whole(void **state)
{
	struct world w;
	struct stage *s = &w.rig.stage;

	open_world(&w);
	create_tables(&w);
	define(&w);
	leave_behind(&w);
	begin_to_write(&w);
	write_on(&w);

	stage_kill_all(s);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_set_program(s->fleet, i, SYNODD_PATH);
	stage_start_all(s);
	stage_wait_ready(s);
	wait_level(&w);
	write_on(&w);

	load_stop(w.writers, WRITERS);
	check_left(&w);
	check_rows(&w);
	rig_check(&w.rig);
	close_world(&w);
}

/* -- an upgrade during repairs --------------------------------------------- */
#define STOCK "SELECT id, n FROM stock ORDER BY id"
#define TARIFF "SELECT id, n FROM tariff ORDER BY id"

static void define_for_repairs(struct world *w)
{
	static const char tables[] =
		"CREATE TABLE stock (id bigint PRIMARY KEY, n bigint);"
		"CREATE TABLE tariff (id bigint PRIMARY KEY, n bigint)";

	for (int i = 0; i < SIDES; i++) {
		load_create_table(w->sides[i], "item");
		link_once(w->sides[i], tables);
	}
	link_once(&w->rig.b, "INSERT INTO stock SELECT seq, 1 FROM "
			     "seq_1_to_200; INSERT INTO tariff SELECT * FROM "
			     "stock");
	stage_definef(&w->rig.stage,
		      "synod: 1\nconnections:\n%s%s%ssyncs:\n"
		      "  pair: { between: [a, b], tables: [item, stock] }\n"
		      "  tariffs: { from: b, to: c, tables: [tariff] }\n",
		      w->rig.a.yaml, w->rig.b.yaml, w->c.yaml);
	stage_wait_running(&w->rig.stage);
	rig_wait_equal(&w->rig, STOCK);
	stage_wait_equal(&w->rig.stage, &w->rig.b, &w->c, TARIFF);
	rig_settle(&w->rig);
}

/* The next slot begins after the transaction that drops this one. */
static void lose_position(struct world *w)
{
	rig_run_as_admin(
		&w->rig, 0,
		"UPDATE stock SET n = 2 WHERE id <= 20; DELETE FROM stock "
		"WHERE id > 190; DO $$ BEGIN LOOP BEGIN PERFORM "
		"pg_terminate_backend(active_pid) FROM pg_replication_slots "
		"WHERE active; PERFORM pg_drop_replication_slot(slot_name) "
		"FROM pg_replication_slots; EXIT; EXCEPTION WHEN object_in_use "
		"THEN PERFORM pg_sleep(0.01); END; END LOOP; END $$");
	stage_wait_logged(&w->rig.stage, "gap_left");
}

/* Nobody asks for that, and the definition is the one that the release took. */
static void expect_verified(struct world *w, const char *table)
{
	divergence_wait_line(&w->rig.stage, "reconcile status", table, "equal");
}

/* A lock at b keeps the release from finishing its comparisons. Only releases
 * from level 3 on notice an emptied replica. */
static void upgrade_during_repairs(bool empties_replica)
{
	static const enum release_end ends[STAGE_NODES] = {
		RELEASE_STOPPED, RELEASE_KILLED, RELEASE_STOPPED};
	struct world w;
	struct stage *s = &w.rig.stage;
	struct load *writers[2];

	open_world(&w);
	define_for_repairs(&w);
	rig_start_appending(&w.rig, 20, writers);
	struct side_link *lock = link_dial(&w.rig.b);

	link_must(lock, "LOCK TABLES stock WRITE, tariff WRITE");
	lose_position(&w);
	if (empties_replica) {
		link_once(&w.c, "DELETE FROM tariff");
		acts_wait_event(s, "copy_lost");
	}
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		release_replace(s, i, NULL, ends[i]);
		load_await(writers, 2, load_confirmed(writers[0]) + 5);
	}
	wait_level(&w);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		assert_false(stage_log_says(s, i, "gap_healed"));
	side_hang_up(lock);

	acts_wait_number(s, &w.rig.b, "SELECT sum(n) FROM stock", 190 + 20);
	stage_wait_equal(s, &w.rig.b, &w.c, TARIFF);
	load_stop(writers, 2);
	rig_wait_equal(&w.rig, STOCK);
	rig_wait_equal(&w.rig, "SELECT id, uid FROM item ORDER BY id");
	assert_int_equal(
		link_number_once(&w.rig.a, "SELECT count(*) FROM item "
					   "WHERE uid NOT LIKE 'settle%'"),
		load_confirmed(writers[0]) + load_confirmed(writers[1]));
	expect_verified(&w, "stock");
	expect_verified(&w, "item");
	if (empties_replica)
		expect_verified(&w, "tariff");
	load_free(writers, 2);
	rig_finish(&w.rig);
}

static void test_upgrade_during_a_resynchronization(void **state)
{
	upgrade_during_repairs(false);
}

static void test_upgrade_during_two_repairs(void **state)
{
	upgrade_during_repairs(true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_release_is_replaced_under_way),
		cmocka_unit_test(
			test_the_directories_of_the_release_open_whole),
		cmocka_unit_test(test_upgrade_during_a_resynchronization),
		cmocka_unit_test(test_upgrade_during_two_repairs),
		cmocka_unit_test(test_a_backup_of_the_release_is_restored),
		cmocka_unit_test(test_two_releases_live_side_by_side),
		cmocka_unit_test(test_a_backup_of_two_releases_is_restored),
		cmocka_unit_test(test_a_directory_of_the_release_is_saved),
		cmocka_unit_test(test_encrypted_state_opens_whole),
		cmocka_unit_test(test_encrypted_state_is_restored),
		cmocka_unit_test(test_encrypted_nodes_are_upgraded_in_turn),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.released", tests, NULL, NULL);
}
