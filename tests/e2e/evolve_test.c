/* Databases are altered under writers: with schema: evolve what is compatible
 * comes to the other side by itself, the rest waits for a person; nothing else
 * stops, and no value is wrong in the end. */
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/altered.h"

static const char CALM[] = "SELECT id,uid FROM calm ORDER BY id";

static void open_pair(struct altered *p, enum side_kind a, enum side_kind b)
{
	altered_open(p, a, b);
	altered_define(p);
	stage_wait_running(&p->rig.stage);
}

/* -- one change after the other -------------------------------------------- */
static void wait_column(struct stage *s, const struct side *at,
			const char *column)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while (!altered_has_column(at, column))
		stage_nap_until(s, until, "column %s does not come to %s",
				column, at->name);
}

/* Each way, with values of the moment of the ALTER and later ones. */
static void both_ways(enum side_kind a, enum side_kind b)
{
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	altered_write(&p, LOAD_APPEND);
	link_once(&p.rig.a, "ALTER TABLE item ADD COLUMN colour TEXT");
	link_once(&p.rig.a, "UPDATE item SET colour = 'red' WHERE id % 3 = 0");
	wait_column(s, &p.rig.b, "colour");
	link_once(&p.rig.b, "ALTER TABLE item ADD COLUMN size BIGINT");
	link_once(&p.rig.b, "UPDATE item SET size = id WHERE id % 2 = 0");
	wait_column(s, &p.rig.a, "size");
	link_once(&p.rig.a, "UPDATE item SET size = 1 WHERE id % 5 = 0");
	altered_rest(&p);
	rig_wait_equal(&p.rig,
		       "SELECT id,uid,colour,size FROM item ORDER BY id");
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* The nodes are down while rows of the old shape, the ALTER and rows of the new
 * one are written. */
static void while_down(enum side_kind a, enum side_kind b)
{
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (1,'one',1)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	stage_kill_all(s);
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (2,'two',2)");
	link_once(&p.rig.a, "UPDATE item SET n = 7 WHERE id = 1");
	link_once(&p.rig.a, "ALTER TABLE item ADD COLUMN colour TEXT");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n,colour) VALUES "
			    "(3,'three',3,'red')");
	link_once(&p.rig.a, "UPDATE item SET colour = 'blue' WHERE id = 1");
	stage_start_all(s);
	wait_column(s, &p.rig.b, "colour");
	rig_wait_equal(&p.rig, "SELECT id,uid,n,colour FROM item ORDER BY id");
	altered_close(&p);
}

/* While a change is pending both sides go on: what was deleted there is gone
 * behind it, and what was changed is so. */
static void change_both(struct altered *p)
{
	link_once(&p->rig.b, "DELETE FROM item WHERE id = 10");
	link_once(&p->rig.b, "UPDATE item SET n = 7 WHERE id = 11");
	link_once(&p->rig.a, "DELETE FROM item WHERE id = 12");
	link_once(&p->rig.a, "UPDATE item SET n = 8 WHERE id = 13");
}

static const char CHANGED[] = "SELECT count(*) FROM item WHERE id IN (10, 12) "
			      "OR (id = 11 AND n <> 7) OR (id = 13 AND n <> 8)";

/* A person decides: a column is gone. */
static void decided(enum side_kind a, enum side_kind b)
{
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (1,'one',1), "
			    "(10,'x',1), (11,'x',1), (12,'x',1), (13,'x',1)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	link_once(&p.rig.a, "ALTER TABLE item DROP COLUMN note");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (2,'two',2)");
	uint32_t id = acts_wait_pending(s, "item");
	change_both(&p);
	link_once(&p.rig.a,
		  "INSERT INTO calm (id,uid,n) VALUES (1,'goes on',1)");
	rig_wait_equal(&p.rig, CALM);
	acts_decide(s, id, true);
	stage_wait_running(s);
	link_once(&p.rig.b, "INSERT INTO item (id,uid,n) VALUES (3,'three',3)");
	acts_wait_number(s, &p.rig.a, CHANGED, 0);
	acts_wait_number(s, &p.rig.b, CHANGED, 0);
	rig_wait_equal(&p.rig, "SELECT id,uid,n FROM item ORDER BY id");
	acts_wait_number(s, &p.rig.a, "SELECT count(*) FROM item", 5);
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* schema: pause. A column that is rejected stays beside, and is not asked for
 * again. */
static void rejected(enum side_kind a, enum side_kind b)
{
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	rig_sync(&p.rig, "    between: [a, b]\n    schema: pause\n"
			 "    tables: [item, calm]\n");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (1,'one',1)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	link_once(&p.rig.a, "ALTER TABLE item ADD COLUMN colour TEXT");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n,colour) VALUES "
			    "(2,'two',2,'red')");
	uint32_t id = acts_wait_pending(s, "item");
	acts_decide(s, id, false);
	stage_wait_running(s);
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n,colour) VALUES "
			    "(3,'three',3,'blue')");
	rig_wait_equal(&p.rig, "SELECT id,uid,n FROM item ORDER BY id");
	assert_false(altered_has_column(&p.rig.b, "colour"));
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* An application's migration comes later on the other side, and its users go on
 * on both: what they made of the new column is there in the end, and so are
 * rows that the first side could not take meanwhile. */
static void add_late(struct altered *p)
{
	static const char add[] = "ALTER TABLE item ADD COLUMN size BIGINT "
				  "DEFAULT 0 NOT NULL";
	static const char bare[] =
		"ALTER TABLE item ALTER COLUMN size DROP DEFAULT";
	struct stage *s = &p->rig.stage;

	link_once(&p->rig.a, add);
	link_once(&p->rig.a, bare);
	link_once(&p->rig.a, "UPDATE item SET size = 7 WHERE id = 1");
	link_once(&p->rig.b, "INSERT INTO item (id,uid,n) VALUES (4,'four',4)");
	acts_wait_letters(s, 1);
	link_once(&p->rig.b, add);
	link_once(&p->rig.b, bare);
	link_once(&p->rig.b, "UPDATE item SET size = 9 WHERE id = 2");
	rig_wait_equal(&p->rig, "SELECT id,uid,n,size FROM item ORDER BY id");
	acts_wait_number(s, &p->rig.a, "SELECT sum(size) FROM item", 16);
	acts_wait_number(s, &p->rig.a, "SELECT count(*) FROM item", 4);
	acts_wait_letters(s, 0);
}

static void rename_late(struct altered *p)
{
	static const char rename[] = "ALTER TABLE item RENAME TO good";
	struct stage *s = &p->rig.stage;

	link_once(&p->rig.a, rename);
	link_once(&p->rig.a, "UPDATE good SET n = 100 WHERE id = 1");
	acts_wait_number(s, &p->rig.b, "SELECT n FROM item WHERE id = 1", 100);
	link_once(&p->rig.b, "UPDATE item SET n = 200 WHERE id = 2");
	link_once(&p->rig.b, rename);
	stage_wait_running(s);
	rig_wait_equal(&p->rig, "SELECT id,name,n,size FROM good ORDER BY id");
	acts_wait_number(s, &p->rig.a,
			 "SELECT count(*) FROM good WHERE n IN (100, 200)", 2);
}

static void migrated(enum side_kind a, enum side_kind b)
{
	static const char rename[] = "ALTER TABLE item RENAME COLUMN uid TO "
				     "name";
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	rig_sync(&p.rig, "    between: [a, b]\n    tables: [item, calm]\n");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n) VALUES (1,'one',1), "
			    "(2,'two',2), (3,'three',3)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	add_late(&p);
	link_once(&p.rig.a, rename);
	link_once(&p.rig.a, "UPDATE item SET name = 'a' WHERE id = 1");
	acts_wait_pending(s, "item");
	link_once(&p.rig.b, "UPDATE item SET uid = 'b' WHERE id = 2");
	link_once(&p.rig.b, rename);
	link_once(&p.rig.b, "UPDATE item SET name = 'c' WHERE id = 3");
	stage_wait_running(s);
	rig_wait_equal(&p.rig, "SELECT id,name,n,size FROM item ORDER BY id");
	acts_wait_number(s, &p.rig.b,
			 "SELECT count(*) FROM item WHERE name IN "
			 "('a', 'b', 'c')",
			 3);
	rename_late(&p);
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* A migration takes a column away, here now and there later. */
static void dropped(enum side_kind a, enum side_kind b)
{
	static const char drop[] = "ALTER TABLE item DROP COLUMN note";
	struct altered p;

	open_pair(&p, a, b);
	struct stage *s = &p.rig.stage;
	rig_sync(&p.rig, "    between: [a, b]\n    tables: [item, calm]\n");
	link_once(&p.rig.a, "INSERT INTO item (id,uid,n,note) VALUES "
			    "(1,'one',1,'x'), (2,'two',2,'y')");
	rig_wait_equal(&p.rig, "SELECT id,note FROM item");
	link_once(&p.rig.a, drop);
	link_once(&p.rig.a, "UPDATE item SET n = 7 WHERE id = 1");
	acts_wait_pending(s, "item");
	/* Its capture has begun anew and reads on. */
	link_once(&p.rig.b, "INSERT INTO calm (id,uid,n) VALUES (1,'on',1)");
	rig_wait_equal(&p.rig, CALM);
	link_once(&p.rig.b, "UPDATE item SET n = 8, note = 'z' WHERE id = 2");
	link_once(&p.rig.b, drop);
	stage_wait_running(s);
	rig_wait_equal(&p.rig, "SELECT id,uid,n FROM item ORDER BY id");
	acts_wait_number(s, &p.rig.b,
			 "SELECT count(*) FROM item WHERE n IN (7, 8)", 2);
	/* The rows do not wait for the second drop to be noticed. */
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	while (acts_pending(s, "item"))
		stage_nap_until(s, until_ms, "the drop is still pending");
	altered_close(&p);
}

/* Rows get other values, and the source tells none of them: the side on which
 * that was done is right. wanted: rows that have them. */
static void rewritten(enum side_kind a, const char *alter, const char *wanted)
{
	struct altered p;

	open_pair(&p, a, SIDE_SQLITE);
	struct stage *s = &p.rig.stage;
	link_once(&p.rig.a,
		  "INSERT INTO item (id,uid,saw,n) VALUES (1,'u1','s1',1), "
		  "(2,'u2','s2',2), (3,'u3','s3',3)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	link_once(&p.rig.a, alter);
	acts_wait_number(s, &p.rig.b, wanted, 3);
	acts_wait_number(s, &p.rig.a, wanted, 3);
	link_once(&p.rig.a, "UPDATE item SET note = 'a' WHERE id = 1");
	link_once(&p.rig.b, "UPDATE item SET note = 'b' WHERE id = 2");
	rig_wait_equal(&p.rig,
		       "SELECT id,uid,saw,n,note FROM item ORDER BY id");
	acts_wait_number(s, &p.rig.a, wanted, 3);
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* Each column keeps its values under its new name, and keeps replicating. */
static void swapped(enum side_kind a, const char *alter)
{
	struct altered p;

	open_pair(&p, a, a);
	struct stage *s = &p.rig.stage;
	link_once(&p.rig.a,
		  "INSERT INTO item (id,uid,saw,n) VALUES (1,'u','s',1)");
	rig_wait_equal(&p.rig, "SELECT id,uid FROM item");
	link_once(&p.rig.a, alter);
	link_once(&p.rig.a, "UPDATE item SET saw = 'u2'");
	acts_wait_pending(s, "item");
	acts_wait_number(
		s, &p.rig.b,
		"SELECT count(*) FROM item WHERE uid = 'u2' AND saw = 's'", 1);
	link_once(&p.rig.b, alter);
	link_once(&p.rig.b, "UPDATE item SET uid = 's2'");
	acts_wait_number(
		s, &p.rig.a,
		"SELECT count(*) FROM item WHERE uid = 's2' AND saw = 'u2'", 1);
	assert_int_equal(acts_pending(s, NULL), 0);
	altered_close(&p);
}

/* -- tests ----------------------------------------------------------------- */
static void test_sqlite_postgres_both_ways(void **state)
{
	both_ways(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_mariadb_both_ways(void **state)
{
	both_ways(SIDE_MARIADB, SIDE_MARIADB);
}

static void test_mariadb_while_down(void **state)
{
	while_down(SIDE_MARIADB, SIDE_MARIADB);
}

static void test_mariadb_a_person_decides(void **state)
{
	decided(SIDE_MARIADB, SIDE_MARIADB);
}

static void test_postgres_computes_values(void **state)
{
	rewritten(SIDE_POSTGRES,
		  "ALTER TABLE item ALTER n TYPE bigint USING n * 100",
		  "SELECT count(*) FROM item WHERE n = id * 100");
}

static void test_mariadb_swaps_names(void **state)
{
	swapped(SIDE_MARIADB, "ALTER TABLE item RENAME COLUMN uid TO saw, "
			      "RENAME COLUMN saw TO uid");
}

static void test_sqlite_swaps_names(void **state)
{
	swapped(SIDE_SQLITE,
		"BEGIN IMMEDIATE; ALTER TABLE item RENAME COLUMN uid TO x; "
		"ALTER TABLE item RENAME COLUMN saw TO uid; "
		"ALTER TABLE item RENAME COLUMN x TO saw; COMMIT");
}

static void test_sqlite_drops_a_column(void **state)
{
	dropped(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_postgres_drops_a_column(void **state)
{
	dropped(SIDE_POSTGRES, SIDE_POSTGRES);
}

static void test_sqlite_makes_a_column_anew(void **state)
{
	rewritten(SIDE_SQLITE,
		  "BEGIN IMMEDIATE; ALTER TABLE item DROP COLUMN saw; "
		  "ALTER TABLE item ADD COLUMN saw TEXT; COMMIT",
		  "SELECT count(*) FROM item WHERE saw LIKE 's%'");
}

static void test_postgres_sqlite_both_ways(void **state)
{
	both_ways(SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_postgres_while_down(void **state)
{
	while_down(SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_sqlite_while_down(void **state)
{
	while_down(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_migrations_come_later_elsewhere(void **state)
{
	migrated(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_a_person_decides(void **state)
{
	decided(SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_a_person_rejects(void **state)
{
	rejected(SIDE_POSTGRES, SIDE_SQLITE);
}

/* As Rails renames a column. */
static void test_sqlite_rebuilt_on_each_side(void **state)
{
	static const char rebuild[] =
		"BEGIN IMMEDIATE; CREATE TABLE new (id BIGINT PRIMARY KEY, "
		"name TEXT); INSERT INTO new SELECT * FROM post; DROP TABLE "
		"post; "
		"ALTER TABLE new RENAME TO post; COMMIT";
	struct altered p;

	open_pair(&p, SIDE_SQLITE, SIDE_SQLITE);
	struct rig *r = &p.rig;
	for (int i = 0; i < 2; i++)
		link_once(i ? &r->b : &r->a, "CREATE TABLE post (id BIGINT "
					     "PRIMARY KEY, title TEXT)");
	link_once(&r->a, "INSERT INTO post VALUES (1,'old'), (2,'old')");
	rig_sync(r, "    between: [a, b]\n    tables: [post, calm]\n");
	acts_wait_number(&r->stage, &r->b, "SELECT count(*) FROM post", 2);
	link_once(&r->a, rebuild);
	acts_wait_pending(&r->stage, "post");
	link_once(&r->a, "DELETE FROM post WHERE id = 2; UPDATE post SET name "
			 "= 'new'; INSERT INTO post VALUES (4,'new')");
	link_once(&r->b, rebuild);
	rig_wait_equal(r, "SELECT * FROM post ORDER BY id");
	acts_wait_number(&r->stage, &r->b,
			 "SELECT sum(id) FROM post WHERE name = 'new'", 5);
	altered_close(&p);
}

static void test_mariadb_takes_a_name_back(void **state)
{
	struct altered p;

	open_pair(&p, SIDE_MARIADB, SIDE_SQLITE);
	struct rig *r = &p.rig;
	rig_sync(r, "    between: [a, b]\n    tables: [item, calm]\n");
	link_once(&r->a, "ALTER TABLE item RENAME COLUMN uid TO name");
	link_once(&r->a, "INSERT INTO item (id,name,n) VALUES (1,'one',1)");
	stage_wait_logged(&r->stage, "event=column_renamed ");
	link_once(&r->a, "ALTER TABLE item RENAME COLUMN name TO uid");
	acts_wait_number(&r->stage, &r->b,
			 "SELECT count(*) FROM item WHERE uid = 'one'", 1);
	altered_close(&p);
}

int main(void)
{
	const struct CMUnitTest every[] = {
		cmocka_unit_test(test_sqlite_postgres_both_ways),
		cmocka_unit_test(test_postgres_sqlite_both_ways),
		cmocka_unit_test(test_mariadb_both_ways),
		cmocka_unit_test(test_mariadb_while_down),
		cmocka_unit_test(test_mariadb_a_person_decides),
		cmocka_unit_test(test_postgres_computes_values),
		cmocka_unit_test(test_mariadb_swaps_names),
		cmocka_unit_test(test_sqlite_swaps_names),
		cmocka_unit_test(test_sqlite_drops_a_column),
		cmocka_unit_test(test_postgres_drops_a_column),
		cmocka_unit_test(test_sqlite_makes_a_column_anew),
		cmocka_unit_test(test_postgres_while_down),
		cmocka_unit_test(test_sqlite_while_down),
		cmocka_unit_test(test_migrations_come_later_elsewhere),
		cmocka_unit_test(test_a_person_decides),
		cmocka_unit_test(test_a_person_rejects),
		cmocka_unit_test(test_sqlite_rebuilt_on_each_side),
		cmocka_unit_test(test_mariadb_takes_a_name_back),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	cmocka_set_skip_filter(getenv("SYNOD_SKIP"));
	return cmocka_run_group_tests(every, NULL, NULL);
}
