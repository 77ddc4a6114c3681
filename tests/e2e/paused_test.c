/* A table is paused while its sides are written to: afterwards both have what
 * was inserted, changed and deleted meanwhile, and nothing that was deleted
 * comes back. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { BASE_ROWS = 30, CHANGED = 5 };

static const char ITEMS[] = "SELECT id,uid,n FROM item ORDER BY id";
static const char CALM[] = "SELECT id,uid FROM calm ORDER BY id";

static void setup(struct rig *r, enum side_kind a, enum side_kind b,
		  const char *lines)
{
	rig_open(r, a, b);
	rig_create_table(r, "item");
	rig_create_table(r, "calm");
	struct side_link *link = link_dial(&r->a);
	for (int i = 1; i <= BASE_ROWS; i++)
		link_mustf(link,
			   "INSERT INTO item (id,uid,n) VALUES (%d,'base',0)",
			   i);
	side_hang_up(link);
	rig_sync(r, lines);
	rig_wait_equal(r, ITEMS);
}

/* Of the rows behind `first`: five go, five change, and as many come beyond the
 * base. Nobody touches the same ones. */
static void change(const struct side *s, int first, const char *uid)
{
	link_oncef(s, "DELETE FROM item WHERE id > %d AND id <= %d", first,
		   first + CHANGED);
	link_oncef(s, "UPDATE item SET uid = '%s' WHERE id > %d AND id <= %d",
		   uid, first + CHANGED, first + 2 * CHANGED);
	for (int i = 1; i <= CHANGED; i++)
		link_oncef(s, "INSERT INTO item (id,uid,n) VALUES (%d,'%s',1)",
			   1000 + first + i, uid);
}

static void check_changed(struct rig *r, int first, const char *uid)
{
	const struct side *const sides[] = {&r->a, &r->b};
	char sql[128];

	for (int i = 0; i < 2; i++) {
		snprintf(sql, sizeof sql,
			 "SELECT count(*) FROM item WHERE uid = '%s'", uid);
		acts_wait_number(&r->stage, sides[i], sql, 2L * CHANGED);
		snprintf(sql, sizeof sql,
			 "SELECT count(*) FROM item WHERE id > %d AND id <= %d",
			 first, first + CHANGED);
		acts_wait_number(&r->stage, sides[i], sql, 0);
	}
}

/* Others flow, and what they bring is behind what the table would have. */
static void check_calm(struct rig *r, int id)
{
	link_oncef(&r->a, "INSERT INTO calm (id,uid,n) VALUES (%d,'a',0)", id);
	link_oncef(&r->b, "INSERT INTO calm (id,uid,n) VALUES (%d,'b',0)", -id);
	rig_wait_equal(r, CALM);
}

static void finish(struct rig *r)
{
	stage_wait_running(&r->stage);
	rig_wait_equal(r, ITEMS);
	rig_finish(r);
}

/* As the first side calls it. */
static void pause_item(struct rig *r, bool is_paused)
{
	acts_pause(&r->stage, "pair",
		   r->a.kind == SIDE_POSTGRES ? "public.item" : "item",
		   is_paused);
}

/* -- both sides are written to --------------------------------------------- */
static void by_a_person(struct rig *r)
{
	pause_item(r, true);
	change(&r->a, 0, "a1");
	change(&r->b, 2 * CHANGED, "b1");
	check_calm(r, 1);
	acts_wait_number(&r->stage, &r->b,
			 "SELECT count(*) FROM item WHERE uid = 'a1'", 0);
	acts_wait_number(&r->stage, &r->a,
			 "SELECT count(*) FROM item WHERE uid = 'b1'", 0);
	pause_item(r, false);
	check_changed(r, 0, "a1");
	check_changed(r, 2 * CHANGED, "b1");
}

/* What a does behind the new column is not captured; b is listened to. */
static void by_a_schema_change(struct rig *r)
{
	link_once(&r->a, "ALTER TABLE item ADD COLUMN colour TEXT");
	link_once(&r->a,
		  "INSERT INTO item (id,uid,n,colour) VALUES (0,'x',0,'red')");
	uint32_t id = acts_wait_pending(&r->stage, "item");
	change(&r->a, 4 * CHANGED, "a2");
	link_once(&r->b, "DELETE FROM item WHERE uid = 'a1'");
	link_once(&r->b, "UPDATE item SET uid = 'b2' WHERE uid = 'b1'");
	check_calm(r, 2);
	acts_decide(&r->stage, id, false);
	check_changed(r, 4 * CHANGED, "a2");
	for (int i = 0; i < 2; i++) {
		const struct side *s = i ? &r->b : &r->a;
		acts_wait_number(&r->stage, s,
				 "SELECT count(*) FROM item WHERE uid = 'a1'",
				 0);
		acts_wait_number(&r->stage, s,
				 "SELECT count(*) FROM item WHERE uid = 'b2'",
				 2L * CHANGED);
	}
}

/* What b did is on its way while a has no place for it. It is not taken back
 * by what a had instead. */
static void by_a_column_that_went(struct rig *r)
{
	acts_pause(&r->stage, "pair", "", true);
	link_once(&r->b, "UPDATE item SET uid = 'b3' WHERE uid = 'b2'");
	link_once(&r->a, "ALTER TABLE item RENAME COLUMN n TO m");
	link_once(&r->a, "INSERT INTO item (id,uid,m) VALUES (-1,'x',0)");
	acts_wait_pending(&r->stage, "item");
	acts_pause(&r->stage, "pair", "", false);
	check_calm(r, 3);
	link_once(&r->a, "ALTER TABLE item RENAME COLUMN m TO n");
	pause_item(r, false);
	for (int i = 0; i < 2; i++)
		acts_wait_number(&r->stage, i ? &r->b : &r->a,
				 "SELECT count(*) FROM item WHERE uid = 'b3'",
				 2L * CHANGED);
	acts_wait_letters(&r->stage, 0);
}

static void two_way(enum side_kind a, enum side_kind b)
{
	struct rig r;

	setup(&r, a, b,
	      "    between: [a, b]\n    schema: pause\n"
	      "    tables: [item, calm]\n    initial: { authority: b }\n");
	by_a_person(&r);
	by_a_schema_change(&r);
	by_a_column_that_went(&r);
	finish(&r);
}

/* -- one source ------------------------------------------------------------ */
static void one_way(enum side_kind a, enum side_kind b)
{
	struct rig r;

	setup(&r, a, b, "    from: a\n    to: b\n    tables: [item, calm]\n");
	pause_item(&r, true);
	change(&r.a, 0, "a1");
	pause_item(&r, false);
	check_changed(&r, 0, "a1");
	finish(&r);
}

/* -- a right is missing ---------------------------------------------------- */
static void await_denied(struct rig *r, const char *hint)
{
	acts_wait_view(&r->stage, &(struct acts_view){.sync = "pair",
						      .state = "degraded",
						      .problem = "run",
						      .hint = hint});
}

/* Of a trigger, which nobody could read; and of a table that a person who owns
 * the old one no longer rebuilt. Nothing but that table waits. */
static void test_postgres_and_rights(void **state)
{
	struct rig r;

	setup(&r, SIDE_POSTGRES, SIDE_POSTGRES,
	      "    between: [a, b]\n    tables: [item, calm]\n");
	rig_run_as_admin(
		&r, 1,
		"create table queue(n int); create function work() returns "
		"void language plpgsql as $$ begin delete from queue where n "
		"= 1; end $$; create function work_all() returns trigger "
		"language plpgsql as $$ begin perform work(); return null; "
		"end $$; create constraint trigger work after insert on item "
		"deferrable initially deferred for each row execute function "
		"work_all()");
	link_once(&r.a, "INSERT INTO item (id,uid,n) VALUES (500,'a',0)");
	await_denied(&r, "fix what it reports; then wait, or run: synodctl "
			 "sync resume pair");
	check_calm(&r, 1);
	link_once(&r.b, "DELETE FROM item WHERE id = 1");
	rig_run_as_admin(&r, 1, "grant select, delete on queue to synod");
	pause_item(&r, false);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, ITEMS);

	rig_run_as_admin(
		&r, 0,
		"begin; create table anew(like item including all); insert "
		"into anew select * from item; drop table item; alter table "
		"anew rename to item; commit");
	await_denied(&r, "synodctl connection setup a --sql");
	check_calm(&r, 2);
	rig_run_as_admin(&r, 0,
			 "insert into item (id,uid,n) values (501,'a',0)");
	link_once(&r.b, "DELETE FROM item WHERE id = 2");
	link_once(&r.b, "INSERT INTO item (id,uid,n) VALUES (502,'b',0)");
	rig_run_as_admin(&r, 0, "alter table item owner to synod");
	pause_item(&r, false);
	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM item WHERE id >= 500", 3);
	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM item WHERE id <= 2", 0);
	finish(&r);
}

static void test_sqlite_and_postgres(void **state)
{
	two_way(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_postgres_and_sqlite(void **state)
{
	two_way(SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_mariadb_and_sqlite(void **state)
{
	two_way(SIDE_MARIADB, SIDE_SQLITE);
}

static void test_from_sqlite(void **state)
{
	one_way(SIDE_SQLITE, SIDE_SQLITE);
}

static void test_from_postgres(void **state)
{
	one_way(SIDE_POSTGRES, SIDE_SQLITE);
}

static void test_from_mariadb(void **state)
{
	one_way(SIDE_MARIADB, SIDE_SQLITE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_and_rights),
		cmocka_unit_test(test_sqlite_and_postgres),
		cmocka_unit_test(test_postgres_and_sqlite),
		cmocka_unit_test(test_mariadb_and_sqlite),
		cmocka_unit_test(test_from_sqlite),
		cmocka_unit_test(test_from_postgres),
		cmocka_unit_test(test_from_mariadb),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.paused", tests, NULL, NULL);
}
