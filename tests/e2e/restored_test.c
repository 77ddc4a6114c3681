/* A till on SQLite behind a hub on PostgreSQL is restored from an older copy,
 * and its application writes at once: before anybody has noticed, and while the
 * table heals. Nothing that was committed on either side goes without a trace.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

/* Each of the two moments has rows of its own, from these keys on. */
enum { UNNOTICED = 100, HEALING = 200, SQL_MAX = 1024 };
/* What becomes of the rows of a moment. */
enum { PLAIN = 1, OF_HUB, OF_TILL, COUNTED, DELETED, TWICE, FREE };

#define ROWS "SELECT id, till, n, note FROM sale ORDER BY id"

struct shop {
	struct rig rig;
	struct side_link *hub;
	char backup[FLEET_PATH_MAX + 16];
};

static void open_shop(struct shop *s, const char *lines)
{
	rig_open(&s->rig, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&s->rig, "CREATE TABLE sale (id bigint PRIMARY KEY, till "
			      "bigint NOT NULL, n bigint, note text)");
	s->hub = link_dial(&s->rig.a);
	link_must(s->hub, "ALTER TABLE sale REPLICA IDENTITY FULL");
	for (int at = UNNOTICED; at <= HEALING; at += UNNOTICED)
		link_oncef(&s->rig.a,
			   "INSERT INTO sale SELECT %d + i, 1, 0, 'old' FROM "
			   "generate_series(%d, %d) i",
			   at, PLAIN, DELETED);
	rig_sync(&s->rig, lines);
	rig_wait_equal(&s->rig, ROWS);
	(void)snprintf(s->backup, sizeof s->backup, "%s/backup", s->rig.dir);
}

static void write_behind_the_copy(struct shop *s, int at)
{
	link_oncef(&s->rig.a, "UPDATE sale SET n = 5 WHERE id IN (%d, %d)",
		   at + OF_HUB, at + DELETED);
	link_oncef(&s->rig.b,
		   "UPDATE sale SET n = 7 WHERE id = %d;"
		   "UPDATE sale SET n = n + 1 WHERE id = %d;"
		   "INSERT INTO sale VALUES (%d, 1, 1, 'first')",
		   at + OF_TILL, at + COUNTED, at + TWICE);
}

static void write_behind_the_restore(struct shop *s, int at)
{
	link_oncef(&s->rig.b,
		   "BEGIN IMMEDIATE;"
		   "UPDATE sale SET note = 'new' WHERE id BETWEEN %d AND %d;"
		   "DELETE FROM sale WHERE id = %d;"
		   "INSERT INTO sale VALUES (%d, 1, 2, 'second'), (%d, 1, 0, "
		   "'new');"
		   "UPDATE sale SET n = n + 1 WHERE id IN (%d, %d, %d); COMMIT",
		   at + PLAIN, at + OF_TILL, at + DELETED, at + TWICE,
		   at + FREE, at + PLAIN, at + COUNTED, at + FREE);
}

static void restore(struct shop *s)
{
	static const char *const ends[] = {"-wal", "-shm"};
	char path[SQL_MAX];

	for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
		(void)snprintf(path, sizeof path, "%s%s", s->rig.b.where,
			       ends[i]);
		(void)unlink(path);
	}
	assert_int_equal(rename(s->backup, s->rig.b.where), 0);
}

static void expect_rows(struct shop *s, int at, int counted)
{
	char sql[SQL_MAX];

	(void)snprintf(sql, sizeof sql,
		       "SELECT count(*) FROM sale WHERE (id - %d, n, note) IN "
		       "((%d, 1, 'new'), (%d, 5, 'new'), (%d, 7, 'new'), "
		       "(%d, %d, 'old'), (%d, 1, 'first'), (%d, 1, 'new'))",
		       at, PLAIN, OF_HUB, OF_TILL, COUNTED, counted, TWICE,
		       FREE);
	acts_wait_number(&s->rig.stage, &s->rig.a, sql, 6);
}

/* A person is asked about the keys that were given twice, and about nothing
 * else; who picks the till gets the values of its new row. */
static void expect_questions(struct shop *s)
{
	Synod__Admin__Response *open = acts_wait_conflicts(&s->rig.stage, 2);

	for (size_t i = 0; i < 2; i++) {
		const Synod__Admin__ConflictInfo *c =
			open->conflicts->conflicts[i];

		assert_string_equal(c->kind, "insert_insert");
		acts_resolve(&s->rig.stage, c->id, "b");
	}
	answer_free(open);
	acts_wait_number(&s->rig.stage, &s->rig.a,
			 "SELECT count(*) FROM sale WHERE note = 'second'", 2);
}

/* counted: what comes of a number that was made 1 twice. */
static void play(const char *lines, int counted)
{
	struct shop s;
	struct stage *stage = &s.rig.stage;

	open_shop(&s, lines);
	link_oncef(&s.rig.b, "VACUUM INTO '%s'", s.backup);
	write_behind_the_copy(&s, UNNOTICED);
	write_behind_the_copy(&s, HEALING);
	rig_wait_equal(&s.rig, ROWS);

	stage_kill_all(stage);
	restore(&s);
	write_behind_the_restore(&s, UNNOTICED);
	/* Nothing heals as long as the hub's table cannot be read. */
	link_must(s.hub, "BEGIN; LOCK TABLE sale");
	stage_start_all(stage);
	stage_wait_ready(stage);
	stage_wait_logged(stage, "gap_left");
	write_behind_the_restore(&s, HEALING);
	link_must(s.hub, "COMMIT");
	stage_wait_logged(stage, "gap_healed");

	expect_rows(&s, UNNOTICED, counted);
	expect_rows(&s, HEALING, counted);
	acts_wait_number(stage, &s.rig.a, "SELECT count(*) FROM sale", 12);
	rig_wait_equal(&s.rig, ROWS);
	expect_questions(&s);
	rig_wait_equal(&s.rig, ROWS);
	rig_check(&s.rig);
	side_hang_up(s.hub);
	rig_close(&s.rig);
}

static void test_a_restored_side_loses_no_write(void **state)
{
	play("    between: [a, b]\n    tables: [sale]\n", 1);
}

static void test_a_restored_till_loses_no_write(void **state)
{
	play("    between: [a, b]\n"
	     "    tables: [{ table: sale, holds: { b: till = 1 },\n"
	     "      conflicts: { fields: { n: { merge: add-deltas } } } }]\n",
	     2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_restored_side_loses_no_write),
		cmocka_unit_test(test_a_restored_till_loses_no_write),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
