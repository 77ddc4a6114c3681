/* One transaction of very many rows: the target sees all of it or nothing, also
 * when the nodes that read and write it are killed in the middle, each row
 * once; another sync goes on meanwhile, and no node needs much memory.
 *
 * SYNOD_LARGE_ROWS and SYNOD_LARGE_TEXT (bytes of each row's text) make it as
 * large as one likes; SYNOD_LARGE_ONLY names the kinds that are tried, of
 * sqlite, postgres and mariadb. With SYNOD_LARGE_KILLED there is only the one
 * whose nodes are killed. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/store/file.h"
#include "proto/limits.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"
#include "tests/e2e/watch.h"

enum {
	ROWS = 100000,
	TEXT = 1000,
	STATEMENTS = 4,
	ALONE_MS = 3000, /* of the other sync */
	WHOLE_ROWS = 4,
	/* Two cores do everything here: nodes, databases, this. */
	P99_US_MAX = 1000000,
	ROWS_A_SECOND = 5000, /* slower than that is standing still */
	MEMORY_KIB_MAX = 256 * 1024,
	AUDIT_ROWS_MAX = 1000000,
};

struct large {
	struct rig rig;
	struct side c, d; /* the other sync's */
	int64_t n_rows, n_text;
	struct side_link *a, *b;
	struct watch_whole whole;
	struct watch_flow *flow;
	struct watch_memory memory;
	char whole_sql[256];
};

/* -- what is there --------------------------------------------------------- */
static const char *const tables[] = {
	[SIDE_SQLITE] = "PRAGMA journal_mode=WAL; CREATE TABLE big (id INTEGER "
			"PRIMARY KEY, tx TEXT NOT NULL)",
	[SIDE_POSTGRES] = "CREATE TABLE big (id BIGINT PRIMARY KEY, tx TEXT "
			  "NOT NULL); ALTER TABLE big REPLICA IDENTITY FULL",
	[SIDE_MARIADB] = "CREATE TABLE big (id BIGINT PRIMARY KEY, tx TEXT "
			 "NOT NULL)",
};

static const char *const audits[] = {
	[SIDE_SQLITE] = "CREATE TRIGGER audit_big AFTER INSERT ON big BEGIN "
			"INSERT INTO audit VALUES (NEW.id); END",
	[SIDE_POSTGRES] =
		"CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ "
		"BEGIN INSERT INTO public.audit VALUES (NEW.id); RETURN NEW; "
		"END $$; CREATE TRIGGER audit_big AFTER INSERT ON big FOR EACH "
		"ROW EXECUTE FUNCTION note(); ALTER TABLE big ENABLE ALWAYS "
		"TRIGGER audit_big",
	[SIDE_MARIADB] = "CREATE TRIGGER audit_big AFTER INSERT ON big FOR "
			 "EACH ROW INSERT INTO audit VALUES (NEW.id)",
};

/* Throw-away servers are small; a gigabyte would go through their caches page
 * by page. */
static void make_room(struct large *x)
{
	if (x->rig.a.kind != SIDE_MARIADB || x->n_rows == ROWS)
		return;
	for (int i = 0; i < 2; i++)
		rig_run_as_admin(&x->rig, i,
				 "SET GLOBAL innodb_buffer_pool_size = 1 << "
				 "30, GLOBAL innodb_log_file_size = 1 << 30");
}

/* Each row that is written is noted, once for each time. */
static void audit(struct large *x)
{
	if (x->n_rows > AUDIT_ROWS_MAX)
		return;
	link_must(x->b, "CREATE TABLE audit (id BIGINT)");
	link_must(x->b, audits[x->rig.b.kind]);
}

static void define(struct large *x)
{
	stage_definef(&x->rig.stage,
		      "synod: 1\nconnections:\n%s%s%s%ssyncs:\n"
		      "  pair:\n    between: [a, b]\n    tables: [big]\n"
		      "  beside:\n    from: c\n    to: d\n    tables: [item]\n",
		      x->rig.a.yaml, x->rig.b.yaml, x->c.yaml, x->d.yaml);
	stage_wait_running(&x->rig.stage);
}

static void open_all(struct large *x, enum side_kind kind)
{
	*x = (struct large){.n_rows = stage_setting("SYNOD_LARGE_ROWS", ROWS),
			    .n_text = stage_setting("SYNOD_LARGE_TEXT", TEXT)};
	rig_open(&x->rig, kind, kind);
	make_room(x);
	side_sqlite(&x->c, "c", x->rig.dir);
	side_sqlite(&x->d, "d", x->rig.dir);
	load_create_table(&x->c, "item");
	load_create_table(&x->d, "item");
	rig_run_both(&x->rig, tables[kind]);
	x->a = link_dial(&x->rig.a);
	x->b = link_dial(&x->rig.b);
	audit(x);
	define(x);
	x->flow = mem_zero(1, sizeof *x->flow);
	/* Rows from all over it. */
	snprintf(x->whole_sql, sizeof x->whole_sql,
		 "SELECT count(*) FROM big WHERE id IN (1, %lld, %lld, %lld)",
		 (long long)x->n_rows / 3, (long long)x->n_rows / 3 * 2,
		 (long long)x->n_rows);
}

static void close_all(struct large *x)
{
	side_hang_up(x->a);
	side_hang_up(x->b);
	free(x->flow);
	rig_close(&x->rig);
}

/* -- what happens ---------------------------------------------------------- */
static void insert(struct large *x, struct side_link *to, const char *table,
		   int64_t first, int64_t last)
{
	char sql[512];

	if (x->rig.a.kind == SIDE_SQLITE)
		snprintf(sql, sizeof sql,
			 "WITH RECURSIVE c(i) AS (VALUES (%lld) UNION ALL "
			 "SELECT i + 1 FROM c WHERE i < %lld) INSERT INTO %s "
			 "SELECT i, printf('%%.*c', %lld, 'x') FROM c",
			 (long long)first, (long long)last, table,
			 (long long)x->n_text);
	else if (x->rig.a.kind == SIDE_MARIADB)
		snprintf(sql, sizeof sql,
			 "INSERT INTO %s SELECT seq, repeat('x', %lld) FROM "
			 "seq_%lld_to_%lld",
			 table, (long long)x->n_text, (long long)first,
			 (long long)last);
	else
		snprintf(sql, sizeof sql,
			 "INSERT INTO %s SELECT i, repeat('x', %lld) FROM "
			 "generate_series(%lld::bigint, %lld) i",
			 table, (long long)x->n_text, (long long)first,
			 (long long)last);
	link_must(to, sql);
}

static void commit_to(struct large *x, struct side_link *to, const char *table)
{
	link_must(to, "BEGIN");
	for (int64_t i = 0; i < STATEMENTS; i++)
		insert(x, to, table, x->n_rows * i / STATEMENTS + 1,
		       x->n_rows * (i + 1) / STATEMENTS);
	link_must(to, "COMMIT");
}

static void commit_large(struct large *x)
{
	commit_to(x, x->a, "big");
}

static int64_t limit_ms(const struct large *x)
{
	return STAGE_WAIT_MS + x->n_rows * 1000 / ROWS_A_SECOND;
}

static bool is_being_written(struct large *x)
{
	Synod__Admin__Response *answer = acts_overview(&x->rig.stage, "pair");
	bool is = answer->overview->n_syncs == 1 &&
		  strstr(answer->overview->syncs[0]->hint,
			 "large transaction") != NULL;
	answer_free(answer);
	return is;
}

static bool has_metric(struct large *x, const char *line)
{
	Synod__Admin__MetricsRequest body;
	Synod__Admin__Request question;

	synod__admin__metrics_request__init(&body);
	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_METRICS;
	question.metrics = &body;
	Synod__Admin__Response *answer = stage_ask(&x->rig.stage, &question);
	bool has = strstr(answer->metrics->text, line) != NULL;
	answer_free(answer);
	return has;
}

static void kill_owner(struct large *x, const char *task)
{
	struct stage *s = &x->rig.stage;

	unsigned owner = stage_owner(s, task);
	fleet_kill(s->fleet, owner);
	assert_int_equal(link_number(x->b, "SELECT count(*) FROM big"), 0);
	stage_start(s, owner);
	watch_memory_renew(&x->memory);
}

/* The node that reads it dies in the middle of it, and then the one that writes
 * it. */
static void kill_both(struct large *x)
{
	int64_t until = stage_now_ms() + limit_ms(x);

	while (has_metric(x, "\nsynod_rows_in_flight 0\n")) {
		if (stage_now_ms() > until)
			stage_fail(&x->rig.stage, "it is not being read");
		stage_nap_ms(5);
	}
	print_message("its reader is killed%s\n",
		      is_being_written(x) ? ", but has read all of it" : "");
	kill_owner(x, "a/capture");
	while (!is_being_written(x))
		stage_nap_until(&x->rig.stage, until,
				"it is not being written");
	kill_owner(x, "pair/b/apply");
}

static void assert_once(struct large *x)
{
	static const char sum[] = "SELECT sum(id) FROM big";
	static const char bytes[] = "SELECT sum(length(tx)) FROM big";

	assert_int_equal(link_number(x->b, "SELECT count(*) FROM big"),
			 x->n_rows);
	assert_int_equal(link_number(x->a, sum), link_number(x->b, sum));
	assert_int_equal(link_number(x->a, bytes), link_number(x->b, bytes));
	if (x->n_rows > AUDIT_ROWS_MAX)
		return;
	assert_int_equal(link_number(x->b, "SELECT count(*) FROM audit"),
			 x->n_rows);
}

/* Nobody writes any more, and yet what the cluster remembers of the rows goes
 * once the echo is there. */
static void wait_forgotten(struct large *x)
{
	int64_t from_ms = stage_now_ms();

	while (!has_metric(x, "\nsynod_rows_in_flight 0\n")) {
		if (stage_now_ms() > from_ms + limit_ms(x))
			stage_fail(&x->rig.stage, "rows stay in flight");
		stage_nap_ms(100);
	}
	print_message("nothing of it in flight %lld ms later\n",
		      (long long)(stage_now_ms() - from_ms));
}

/* It is at rest: what comes behind it goes its way, both ways. */
static void assert_goes_on(struct large *x)
{
	link_must(x->b, "UPDATE big SET tx = 'back' WHERE id = 1");
	link_must(x->a, "UPDATE big SET tx = 'there' WHERE id = 2");
	acts_wait_number(&x->rig.stage, &x->rig.a,
			 "SELECT count(*) FROM big WHERE tx = 'back'", 1);
	acts_wait_number(&x->rig.stage, &x->rig.b,
			 "SELECT count(*) FROM big WHERE tx = 'there'", 1);
}

/* -- the story ------------------------------------------------------------- */
static void wait_all(struct large *x)
{
	int64_t until = stage_now_ms() + limit_ms(x);

	while (atomic_load(&x->whole.seen) == 0)
		stage_nap_until(&x->rig.stage, until, "it does not arrive");
}

/* One of them, while another sync is at work. */
static int64_t run_beside(struct large *x, bool is_killed)
{
	int64_t from_ms = stage_now_ms();

	watch_whole_start(&x->whole, &x->rig.b, x->whole_sql, WHOLE_ROWS);
	watch_flow_start(x->flow, &x->c, &x->d);
	commit_large(x);
	int64_t there_ms = stage_now_ms();
	if (is_killed)
		kill_both(x);
	wait_all(x);
	print_message(
		"%lld rows of %lld bytes: written in %lld ms, there %lld "
		"ms later%s\n",
		(long long)x->n_rows, (long long)x->n_text,
		(long long)(there_ms - from_ms),
		(long long)(stage_now_ms() - there_ms),
		is_killed ? ", its reader and its writer killed in the middle"
			  : "");
	int64_t p99_us = watch_flow_stop(x->flow);
	watch_whole_stop(&x->whole);
	assert_once(x);
	return p99_us;
}

static int64_t run_alone(struct large *x)
{
	watch_flow_start(x->flow, &x->c, &x->d);
	stage_nap_ms(ALONE_MS);
	return watch_flow_stop(x->flow);
}

/* What a node writes of it, but by nobody: batches, each on the disk before the
 * next. */
static void write_log(const struct large *x, unsigned node)
{
	static char batch[LIMIT_BATCH_BYTES];
	char path[FILE_PATH_MAX];

	snprintf(path, sizeof path, "%s/plain%u", x->rig.dir, node);
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	for (int64_t n = x->n_rows * x->n_text; n > 0;
	     n -= (int64_t)sizeof batch) {
		assert_int_equal(write(fd, batch, sizeof batch), sizeof batch);
		assert_int_equal(fdatasync(fd), 0);
	}
	close(fd);
	unlink(path);
}

/* The same bytes in the same places without us: what the machine itself takes
 * from another sync. */
static int64_t run_plain(struct large *x)
{
	static const char table[] =
		"CREATE TABLE plain (id BIGINT PRIMARY KEY, tx TEXT NOT NULL)";

	watch_flow_start(x->flow, &x->c, &x->d);
	link_must(x->a, table);
	link_must(x->b, table);
	commit_to(x, x->a, "plain");
	for (unsigned i = 0; i < STAGE_NODES; i++)
		write_log(x, i);
	commit_to(x, x->b, "plain");
	link_must(x->a, "DROP TABLE plain");
	link_must(x->b, "DROP TABLE plain");
	return watch_flow_stop(x->flow);
}

/* Both sides empty again, and nothing on its way. A TRUNCATE meets all of the
 * rows while they are in flight. */
static void empty(struct large *x)
{
	if (x->rig.a.kind == SIDE_SQLITE)
		wait_forgotten(x);
	link_must(x->a, x->rig.a.kind == SIDE_SQLITE ? "DELETE FROM big"
						     : "TRUNCATE big");
	int64_t until = stage_now_ms() + limit_ms(x);
	while (link_number(x->b, "SELECT count(*) FROM big")) {
		if (stage_now_ms() > until)
			stage_fail(&x->rig.stage, "it is not emptied");
		stage_nap_ms(100);
	}
	if (x->n_rows <= AUDIT_ROWS_MAX)
		link_must(x->b, "DELETE FROM audit");
	wait_forgotten(x);
}

/* Nobody is killed, and the other sync is what counts. */
static void run_watched(struct large *x)
{
	int64_t alone_us = run_alone(x);
	int64_t plain_us = run_plain(x);
	int64_t beside_us = run_beside(x, false);

	print_message("another sync: p99 %lld us alone, %lld us beside it, "
		      "%lld us beside the same bytes without us\n",
		      (long long)alone_us, (long long)beside_us,
		      (long long)plain_us);
	if (beside_us > P99_US_MAX && beside_us > 2 * alone_us &&
	    beside_us > 2 * plain_us)
		stage_fail(&x->rig.stage, "another sync waits: p99 %lld us",
			   (long long)beside_us);
	empty(x);
}

static void run(enum side_kind kind)
{
	struct large x;

	open_all(&x, kind);
	watch_memory_start(&x.memory, &x.rig.stage);
	if (!getenv("SYNOD_LARGE_KILLED"))
		run_watched(&x);
	run_beside(&x, true);
	/* The echo of all of it goes first, which may take minutes. */
	wait_forgotten(&x);
	assert_goes_on(&x);
	watch_memory_stop(&x.memory);
	print_message("a node had at most %ld KiB, %ld KiB anonymous\n",
		      atomic_load(&x.memory.rss_kib),
		      atomic_load(&x.memory.anon_kib));
	rig_check(&x.rig);
	assert_in_range(atomic_load(&x.memory.rss_kib), 1, MEMORY_KIB_MAX);
	close_all(&x);
}

static bool is_left_out(const char *kind)
{
	const char *only = getenv("SYNOD_LARGE_ONLY");

	return only && !strstr(only, kind);
}

static void test_large_postgres(void **state)
{
	if (!is_left_out("postgres"))
		run(SIDE_POSTGRES);
}

static void test_large_mariadb(void **state)
{
	if (!is_left_out("mariadb"))
		run(SIDE_MARIADB);
}

static void test_large_sqlite(void **state)
{
	if (!is_left_out("sqlite"))
		run(SIDE_SQLITE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_large_sqlite),
		cmocka_unit_test(test_large_postgres),
		cmocka_unit_test(test_large_mariadb),
	};
	return cmocka_run_group_tests_name("e2e.large", tests, NULL, NULL);
}
