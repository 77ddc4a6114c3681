/* Side a writes without being captured, and side b changes the same rows before
 * the resynchronization has found that. Each write survives or is journaled. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define STATEMENTS "SET binlog_format = STATEMENT; "
#define ALL_ROWS "SELECT id, price, stock, sold FROM part ORDER BY id"
#define TWO_WAY                 \
	"    between: [b, a]\n" \
	"    tables: [part]\n"  \
	"    conflicts: { fields: { sold: { merge: add-deltas } } }\n"

/* Row 1: other columns; 2: the same one; 3 and 4: a delete meets an update;
 * 5: a counter; 30: two new rows. */
#define WRITES_OF_A                                           \
	"UPDATE part SET price = 120 WHERE id IN (1, 2, 3); " \
	"DELETE FROM part WHERE id = 4; "                     \
	"UPDATE part SET sold = sold + 3 WHERE id = 5; "      \
	"INSERT INTO part VALUES (30, 120, 0, 0)"
#define WRITES_OF_B                                       \
	"UPDATE part SET stock = 5 WHERE id IN (1, 4); "  \
	"UPDATE part SET price = 130 WHERE id = 2; "      \
	"DELETE FROM part WHERE id = 3; "                 \
	"UPDATE part SET sold = sold + 10 WHERE id = 5; " \
	"INSERT INTO part VALUES (30, 130, 0, 0)"

static void create_parts(struct rig *r)
{
	rig_run_both(r,
		     "CREATE TABLE part (id BIGINT PRIMARY KEY, price "
		     "BIGINT, stock BIGINT, sold BIGINT); INSERT INTO part "
		     "VALUES (1, 100, 0, 0), (2, 100, 0, 0), (3, 100, 0, 0), "
		     "(4, 100, 0, 0), (5, 100, 0, 0)");
	link_want_whole_rows(&r->a, "part");
	link_want_whole_rows(&r->b, "part");
}

static void begin(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	create_parts(r);
	rig_sync(r, TWO_WAY);
	acts_wait_in_flight(&r->stage, false);
}

static void wait_on_both(struct rig *r, const char *sql, int64_t wanted)
{
	acts_wait_number(&r->stage, &r->a, sql, wanted);
	acts_wait_number(&r->stage, &r->b, sql, wanted);
}

static void wait_journaled(struct rig *r, const char *key)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	Synod__Admin__ConflictsRequest body;
	char text[16];

	snprintf(text, sizeof text, "%s", key);
	synod__admin__conflicts_request__init(&body);
	body.from_id = body.count = 1;
	body.key = text;
	for (;;) {
		Synod__Admin__Response *answer =
			acts_conflicts(&r->stage, &body);
		const size_t n = answer->conflicts->n_conflicts;

		answer_free(answer);
		if (n)
			return;
		stage_nap_until(&r->stage, until_ms, "no conflict of row %s",
				key);
	}
}

static void expect_nothing_lost(struct rig *r)
{
	static const char *const contested[] = {"2", "3", "4", "30"};

	wait_on_both(r, "SELECT price + stock FROM part WHERE id = 1", 125);
	wait_on_both(r, "SELECT sold FROM part WHERE id = 5", 13);
	for (size_t i = 0; i < sizeof contested / sizeof *contested; i++)
		wait_journaled(r, contested[i]);
	rig_wait_equal(r, ALL_ROWS);
	rig_finish(r);
}

static void write_while_down(struct rig *r, const char *at_a, const char *at_b)
{
	stage_kill_all(&r->stage);
	rig_run_as_admin(r, 0, at_a);
	link_once(&r->b, at_b);
	stage_start_all(&r->stage);
	stage_wait_ready(&r->stage);
}

/* The pause keeps the resynchronization from coming first. */
static void test_statements_meet_changes_of_the_other_side(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_POSTGRES);
	acts_pause(&r.stage, "pair", "", true);
	link_once(&r.b, WRITES_OF_B);
	rig_run_as_admin(&r, 0, STATEMENTS WRITES_OF_A);
	acts_pause(&r.stage, "pair", "", false);
	expect_nothing_lost(&r);
}

static void test_statements_while_the_nodes_are_down(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_SQLITE);
	write_while_down(&r, STATEMENTS WRITES_OF_A, WRITES_OF_B);
	expect_nothing_lost(&r);
}

#define SALES "SELECT sum(sold) FROM part"

/* The statement of a produces exactly the row that comes from b. A lock on the
 * checkpoint holds our write back until then, so no earlier read can see it. */
static void sell_on_both(struct rig *r, const char *at_a, const char *at_b,
			 int64_t total)
{
	struct side_link *holder = link_dial(&r->a);

	/* Until its first echo the apply task reads before it writes. The log
	 * has that echo once a later change of a has arrived. */
	link_once(&r->b, "UPDATE part SET stock = 1 WHERE id = 1");
	acts_wait_number(&r->stage, &r->a, "SELECT sum(stock) FROM part", 1);
	link_once(&r->a, "UPDATE part SET stock = 1 WHERE id = 2");
	acts_wait_number(&r->stage, &r->b, "SELECT sum(stock) FROM part", 2);
	link_must(holder, "BEGIN; UPDATE _synod_checkpoint SET task = task");
	link_once(&r->b, at_b);
	acts_wait_number(&r->stage, &r->a,
			 "SELECT count(*) FROM information_schema.processlist "
			 "WHERE info LIKE 'UPDATE%_synod_checkpoint%'",
			 1);
	rig_run_as_admin(r, 0, at_a);
	link_must(holder, "ROLLBACK");
	side_hang_up(holder);
	wait_on_both(r, SALES, total);
	acts_wait_in_flight(&r->stage, false);
	wait_on_both(r, SALES, total);
}

#define SELL "UPDATE part SET sold = sold + 1 WHERE "

static void test_statements_with_an_equal_increment_count(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_POSTGRES);
	sell_on_both(&r, STATEMENTS SELL "id = 1", SELL "id = 1", 2);
	rig_finish(&r);
}

static void test_statements_count_among_rows_that_change(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_SQLITE);
	sell_on_both(&r, STATEMENTS SELL "id = 3",
		     "BEGIN; " SELL "id > 1; INSERT INTO part VALUES (6, 100, "
		     "0, 10); COMMIT",
		     1 + 4 + 10);
	rig_finish(&r);
}

static void test_statements_meet_a_truncate(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_POSTGRES);
	write_while_down(&r, STATEMENTS WRITES_OF_A, "TRUNCATE part");
	wait_journaled(&r, "1");
	wait_journaled(&r, "30");
	rig_wait_equal(&r, ALL_ROWS);
	rig_finish(&r);
}

#define DROP_SLOT                                                     \
	"DO $$ BEGIN LOOP BEGIN PERFORM pg_drop_replication_slot("    \
	"slot_name) FROM pg_replication_slots; EXIT; EXCEPTION WHEN " \
	"object_in_use THEN PERFORM pg_sleep(0.01); END; END LOOP; END $$; "

static void test_writes_while_the_slot_is_lost(void **state)
{
	struct rig r;

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE);
	write_while_down(&r, DROP_SLOT WRITES_OF_A, WRITES_OF_B);
	expect_nothing_lost(&r);
}

static void test_a_truncate_after_a_lost_slot_is_journaled(void **state)
{
	struct rig r;

	begin(&r, SIDE_POSTGRES, SIDE_MARIADB);
	write_while_down(&r, DROP_SLOT WRITES_OF_A, "TRUNCATE part");
	wait_journaled(&r, "1");
	wait_journaled(&r, "30");
	rig_wait_equal(&r, ALL_ROWS);
	rig_finish(&r);
}

#define FAMILY                                                                \
	"CREATE TABLE shop (id BIGINT PRIMARY KEY); CREATE TABLE sale (id "   \
	"BIGINT PRIMARY KEY, shop BIGINT, FOREIGN KEY (shop) REFERENCES "     \
	"shop (id) ON DELETE CASCADE); CREATE TABLE line (id BIGINT PRIMARY " \
	"KEY, sale BIGINT, FOREIGN KEY (sale) REFERENCES sale (id) ON "       \
	"DELETE CASCADE); INSERT INTO shop VALUES (1), (2)"
#define CHILDREN \
	"INSERT INTO sale VALUES (30, 1); INSERT INTO line VALUES (40, 30)"

/* Neither side's log ever has the two rows. */
static void meet_cascade(enum side_kind kind, const char *uncaptured)
{
	struct rig r;

	rig_open(&r, kind, SIDE_SQLITE);
	rig_run_both(&r, FAMILY);
	rig_sync(&r, "    between: [b, a]\n    tables: [shop, sale, line]\n");
	acts_wait_in_flight(&r.stage, false);
	write_while_down(&r, uncaptured, "DELETE FROM shop WHERE id = 1");
	wait_journaled(&r, "30");
	wait_journaled(&r, "40");
	wait_on_both(&r, "SELECT count(*) FROM line", 0);
	rig_finish(&r);
}

static void test_statements_meet_a_cascade(void **state)
{
	meet_cascade(SIDE_MARIADB, STATEMENTS CHILDREN);
}

static void test_a_lost_slot_meets_a_cascade(void **state)
{
	meet_cascade(SIDE_POSTGRES, DROP_SLOT CHILDREN);
}

/* It is written in pieces, and its echo fills several batches. */
static void meet_large_transaction(enum side_kind kind, const char *uncaptured)
{
	struct rig r;

	rig_open(&r, kind, SIDE_SQLITE);
	create_parts(&r);
	link_once(&r.b, "WITH RECURSIVE n(i) AS (SELECT 6 UNION ALL SELECT i + "
			"1 FROM n WHERE i < 20000) INSERT INTO part SELECT i, "
			"100, 0, 0 FROM n");
	rig_sync(&r, TWO_WAY);
	acts_wait_number(&r.stage, &r.a, "SELECT count(*) FROM part", 20000);
	acts_wait_in_flight(&r.stage, false);
	write_while_down(&r, uncaptured,
			 "BEGIN; UPDATE part SET sold = sold + 1; UPDATE part "
			 "SET sold = sold + 1 WHERE id < 5; COMMIT");
	wait_on_both(&r, "SELECT sum(sold) FROM part", 20000 + 4 + 3 * 7);
	acts_wait_in_flight(&r.stage, false);
	wait_on_both(&r, "SELECT sum(sold) FROM part", 20000 + 4 + 3 * 7);
	rig_finish(&r);
}

#define THREE_SALES \
	"UPDATE part SET sold = sold + 7 WHERE id IN (1, 10000, 20000)"

static void test_statements_meet_a_large_transaction(void **state)
{
	meet_large_transaction(SIDE_MARIADB, STATEMENTS THREE_SALES);
}

static void test_a_lost_slot_meets_a_large_transaction(void **state)
{
	meet_large_transaction(SIDE_POSTGRES, DROP_SLOT THREE_SALES);
}

static void test_writes_while_a_schema_change_is_pending(void **state)
{
	struct rig r;

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&r.a, "ALTER TABLE part RENAME stock TO away; UPDATE part "
			"SET sold = 0 WHERE id = 1");
	acts_wait_pending(&r.stage, "part");
	acts_pause(&r.stage, "pair", "part", true);
	link_once(&r.a, WRITES_OF_A);
	link_once(&r.b, WRITES_OF_B);
	acts_wait_in_flight(&r.stage, true);
	link_once(&r.a, "ALTER TABLE part RENAME away TO stock");
	acts_pause(&r.stage, "pair", "part", false);
	expect_nothing_lost(&r);
}

#define ONE_WAY "    from: a\n    to: b\n    tables: [part]\n"

static void test_statements_without_a_load_are_found(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	create_parts(&r);
	rig_sync(&r, ONE_WAY "    initial: { load: none }\n");
	rig_run_as_admin(&r, 0,
			 STATEMENTS "UPDATE part SET price = 120 WHERE id = 1; "
				    "INSERT INTO part VALUES (30, 120, 0, 0)");
	rig_wait_equal(&r, ALL_ROWS);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_statements_meet_changes_of_the_other_side),
		cmocka_unit_test(test_statements_while_the_nodes_are_down),
		cmocka_unit_test(test_statements_with_an_equal_increment_count),
		cmocka_unit_test(test_statements_count_among_rows_that_change),
		cmocka_unit_test(test_statements_meet_a_truncate),
		cmocka_unit_test(test_writes_while_the_slot_is_lost),
		cmocka_unit_test(
			test_a_truncate_after_a_lost_slot_is_journaled),
		cmocka_unit_test(test_statements_meet_a_cascade),
		cmocka_unit_test(test_a_lost_slot_meets_a_cascade),
		cmocka_unit_test(test_statements_meet_a_large_transaction),
		cmocka_unit_test(test_a_lost_slot_meets_a_large_transaction),
		cmocka_unit_test(test_writes_while_a_schema_change_is_pending),
		cmocka_unit_test(test_statements_without_a_load_are_found),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
