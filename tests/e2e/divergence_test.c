/* The sides come to differ, in a sync with default settings that has just been
 * verified. They end equal, or `status` names the table long before the next
 * scheduled verification, and a repair makes them equal. */
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/divergence.h"
#include "tests/e2e/twins.h"

#define ONE_WAY "    from: a\n    to: b\n    tables: [stock]\n"
#define TWO_WAY "    between: [a, b]\n    tables: all\n"
#define STATEMENTS "SET binlog_format = STATEMENT; "
#define STOCK "CREATE TABLE stock (id bigint PRIMARY KEY, n bigint)"
#define FILL                                                            \
	"INSERT INTO stock WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL " \
	"SELECT i + 1 FROM s WHERE i < 100) SELECT i, i FROM s"

enum { EDIT_MS = 1000 };

static const char ROWS[] = "SELECT id, n FROM stock ORDER BY id";

static void sync_and_verify(struct rig *r, const char *lines)
{
	rig_sync(r, lines);
	rig_wait_equal(r, ROWS);
	divergence_verify(&r->stage);
}

static void begin(struct rig *r, enum side_kind a, enum side_kind b,
		  const char *lines)
{
	rig_open(r, a, b);
	rig_run_both(r, STOCK);
	link_once(&r->a, FILL);
	sync_and_verify(r, lines);
}

static void expect_named_and_repaired(struct rig *r)
{
	divergence_wait_named(&r->stage, "stock");
	divergence_repair(r, ROWS);
	rig_finish(r);
}

/* -- replicas -------------------------------------------------------------- */
/* Right after Synod's own writes the server cannot tell who wrote, so the edit
 * is repeated until it is noticed. */
static void edit_replica(enum side_kind kind)
{
	static const char changed[] =
		"synod_reconcile_differences{sync=\"pair\",table=\"stock\","
		"kind=\"changed\"}";
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct rig r;

	begin(&r, SIDE_SQLITE, kind, ONE_WAY);
	while (acts_metric(&r.stage, changed) == 0) {
		link_once(&r.b, "BEGIN; UPDATE stock SET n = 1 WHERE id = 43; "
				"UPDATE stock SET n = 0 WHERE id = 43; COMMIT");
		stage_nap_until(&r.stage, until_ms, "no edit is noticed");
		stage_nap_ms(EDIT_MS);
	}
	expect_named_and_repaired(&r);
}

static void test_a_postgres_replica_is_edited(void **state)
{
	edit_replica(SIDE_POSTGRES);
}

static void test_a_mariadb_replica_is_edited(void **state)
{
	edit_replica(SIDE_MARIADB);
}

static void test_a_sqlite_replica_is_edited(void **state)
{
	edit_replica(SIDE_SQLITE);
}

static void test_a_replica_loses_rows_while_nodes_are_down(void **state)
{
	struct rig r;

	begin(&r, SIDE_SQLITE, SIDE_POSTGRES, ONE_WAY);
	stage_kill_all(&r.stage);
	link_once(&r.b, "DELETE FROM stock WHERE id BETWEEN 40 AND 60");
	stage_start_all(&r.stage);
	stage_wait_ready(&r.stage);
	expect_named_and_repaired(&r);
}

static void test_a_replica_loses_rows_during_a_pause(void **state)
{
	struct rig r;

	begin(&r, SIDE_SQLITE, SIDE_SQLITE, ONE_WAY);
	acts_pause(&r.stage, "pair", "", true);
	acts_wait_view(&r.stage, &(struct acts_view){"pair", "paused", "", ""});
	link_once(&r.b, "DELETE FROM stock WHERE id BETWEEN 40 AND 60");
	acts_pause(&r.stage, "pair", "", false);
	expect_named_and_repaired(&r);
}

/* -- writes in statement format -------------------------------------------- */
static void test_statements_on_a_table_without_a_load(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	rig_run_both(&r, STOCK "; " FILL);
	sync_and_verify(&r, ONE_WAY "    initial: { load: none }\n");
	rig_run_as_admin(&r, 0, STATEMENTS "DELETE FROM stock WHERE id = 8");
	divergence_wait_line(&r.stage, "status", "stock",
			     "deletes may have been missed");
	link_once(&r.a, "INSERT INTO stock VALUES (200, 1)");
	acts_wait_number(&r.stage, &r.b, "SELECT max(id) FROM stock", 200);
	expect_named_and_repaired(&r);
}

static void test_a_function_writes_in_create_table_as_values(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_SQLITE, ONE_WAY);
	rig_run_as_admin(&r, 0,
			 "CREATE FUNCTION clear_out() RETURNS int "
			 "DETERMINISTIC BEGIN DELETE FROM stock WHERE id > 10; "
			 "RETURN 1; END");
	rig_run_as_admin(&r, 0,
			 STATEMENTS "CREATE TABLE x AS VALUES (clear_out())");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM stock", 10);
	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

/* -- a resynchronization that leaves dead letters -------------------------- */
static void test_refused_rows_keep_a_gap_from_being_healed(void **state)
{
	struct rig r;
	struct stage *s = &r.stage;

	rig_open(&r, SIDE_MARIADB, SIDE_POSTGRES);
	rig_run_both(&r, STOCK);
	link_once(&r.a, FILL);
	link_once(&r.b, "ALTER TABLE stock ADD CONSTRAINT sane CHECK (n > 0)");
	sync_and_verify(&r, ONE_WAY);
	rig_run_as_admin(&r, 0,
			 STATEMENTS "UPDATE stock SET n = 3 - id WHERE id < 4");
	acts_wait_event(s, "gap_healed");
	acts_wait_letters(s, 1);
	divergence_wait_line(s, "gap list", "a ", "incomplete");
	divergence_wait_named(s, "stock");

	link_once(&r.b, "ALTER TABLE stock DROP CONSTRAINT sane");
	acts_on_letters(s, "pair", true);
	rig_wait_equal(&r, ROWS);
	divergence_wait_line(s, "gap list", "a ", "healed");
	divergence_wait_line(s, "reconcile status", "stock", "equal");
	rig_finish(&r);
}

/* -- a promoted standby ---------------------------------------------------- */
static const char BOOKS[] = "SELECT 1, id, n FROM book UNION ALL SELECT 2, id, "
			    "book FROM page ORDER BY 1, 2";

/* The lost transactions exchange unique values, change a key that rows refer
 * to, and cascade a delete. */
static void lose_transactions(struct rig *r, struct twins *t)
{
	twins_cut(t);
	link_once(&r->a, "BEGIN; UPDATE book SET n = 9 WHERE id = 1; "
			 "UPDATE book SET n = 1 WHERE id = 2; "
			 "UPDATE book SET n = 2 WHERE id = 1; COMMIT; "
			 "UPDATE book SET id = 7 WHERE id = 3; "
			 "DELETE FROM book WHERE id = 4");
	link_once(&r->a, "INSERT INTO bulk SELECT seq, repeat(md5(seq), 300) "
			 "FROM seq_1_to_300");
	acts_wait_number(&r->stage, &r->b, "SELECT count(*) FROM bulk", 300);
	rig_wait_equal(r, BOOKS);
	twins_kill(t);
	stage_kill_all(&r->stage);
	twins_promote(t);
	link_once(&r->a, "INSERT INTO book VALUES (5, 5)");
	stage_start_all(&r->stage);
}

static void test_a_standby_lacks_megabytes(void **state)
{
	struct rig r;
	struct twins t;
	struct stage *s = &r.stage;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	twins_open(&t, &r);
	rig_run_both(&r, "CREATE TABLE book (id bigint PRIMARY KEY, n bigint "
			 "UNIQUE); CREATE TABLE page (id bigint PRIMARY KEY, "
			 "book bigint, FOREIGN KEY (book) REFERENCES book (id) "
			 "ON UPDATE CASCADE ON DELETE CASCADE); CREATE TABLE "
			 "bulk (id bigint PRIMARY KEY, body text)");
	stage_define_pair(s, &t.both, &r.b, TWO_WAY);
	stage_wait_running(s);
	link_once(&r.a, "INSERT INTO book VALUES (1, 1), (2, 2), (3, 3), (4, "
			"4); INSERT INTO page VALUES (1, 3), (2, 4)");
	acts_wait_number(s, &t.standby, "SELECT count(*) FROM page", 2);
	divergence_verify(s);

	lose_transactions(&r, &t);

	stage_wait_logged(s, "gap_healed");
	acts_wait_number(s, &r.a, "SELECT count(*) FROM bulk", 300);
	acts_wait_number(s, &r.a, "SELECT sum(id * n) FROM book",
			 1 * 2 + 2 * 1 + 7 * 3 + 5 * 5);
	acts_wait_number(s, &r.a, "SELECT sum(book) FROM page", 7);
	rig_wait_equal(&r, BOOKS);
	answer_free(acts_wait_conflicts(s, 0));
	acts_wait_letters(s, 0);
	divergence_verify(s);
	rig_check(&r);
	twins_close(&t);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_postgres_replica_is_edited),
		cmocka_unit_test(test_a_mariadb_replica_is_edited),
		cmocka_unit_test(test_a_sqlite_replica_is_edited),
		cmocka_unit_test(
			test_a_replica_loses_rows_while_nodes_are_down),
		cmocka_unit_test(test_a_replica_loses_rows_during_a_pause),
		cmocka_unit_test(test_statements_on_a_table_without_a_load),
		cmocka_unit_test(
			test_a_function_writes_in_create_table_as_values),
		cmocka_unit_test(
			test_refused_rows_keep_a_gap_from_being_healed),
		cmocka_unit_test(test_a_standby_lacks_megabytes),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	cmocka_set_skip_filter(getenv("SYNOD_SKIP"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
