/* Four sides of three systems: a row that all of them changed is decided once,
 * rows that never met are decided as one, and a clash that was decided stops
 * no side that begins anew. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { SIDES = 4 };

static const char *const tables[] = {
	"CREATE TABLE item (id INT PRIMARY KEY, name VARCHAR(50), stock INT)",
	"CREATE TABLE person (id INT PRIMARY KEY, mail VARCHAR(50) NOT NULL "
	"UNIQUE, city VARCHAR(50))",
};

struct four {
	struct rig rig;
	struct side c, d;
	const struct side *sides[SIDES];
};
static struct four four;
static struct stage *const stage = &four.rig.stage;
static const struct side *const a = &four.rig.a, *const b = &four.rig.b,
				*const c = &four.c, *const d = &four.d;

static void make_tables(const struct side *s)
{
	link_once(s, tables[0]);
	link_once(s, tables[1]);
}

static int open_four(void **state)
{
	rig_open(&four.rig, SIDE_POSTGRES, SIDE_MARIADB);
	side_sqlite(&four.c, "c", four.rig.dir);
	side_sqlite(&four.d, "d", four.rig.dir);
	memcpy(four.sides, (const struct side *[]){a, b, c, d},
	       sizeof four.sides);
	for (size_t i = 0; i < SIDES; i++)
		make_tables(four.sides[i]);
	link_once(a, "ALTER TABLE item REPLICA IDENTITY FULL");
	stage_definef(stage,
		      "synod: 1\nconnections:\n%s%s%s%ssyncs:\n  shop:\n"
		      "    between: [a, b, c, d]\n    tables: [item, person]\n"
		      "    conflicts:\n      default: queue\n"
		      "      fields: { stock: { merge: add-deltas } }\n",
		      a->yaml, b->yaml, c->yaml, d->yaml);
	stage_wait_running(stage);
	return 0;
}

static int close_four(void **state)
{
	rig_close(&four.rig);
	return 0;
}

/* -- what a person does ---------------------------------------------------- */
static void hold(bool is_paused)
{
	acts_pause(stage, "shop", "", is_paused);
}

/* All sides have so many such rows. */
static void wait_rows(const char *which, int64_t n)
{
	char sql[256];

	snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", which);
	for (size_t i = 0; i < SIDES; i++)
		acts_wait_number(stage, four.sides[i], sql, n);
}

/* The first of so many that are open. */
static uint64_t wait_open(size_t n)
{
	Synod__Admin__Response *answer = acts_wait_conflicts(stage, n);
	uint64_t id = n ? answer->conflicts->conflicts[0]->id : 0;

	answer_free(answer);
	return id;
}

static Synod__Admin__Response *show(uint64_t id)
{
	Synod__Admin__ConflictsRequest body;

	synod__admin__conflicts_request__init(&body);
	body.id = id;
	return acts_conflicts(stage, &body);
}

/* -- tests ----------------------------------------------------------------- */
static void test_four_versions_are_decided_once(void **state)
{
	link_once(a, "INSERT INTO item VALUES (1, 'x', 10)");
	wait_rows("item WHERE id = 1", 1);
	hold(true);
	link_once(a, "UPDATE item SET name = 'of a' WHERE id = 1");
	link_once(b, "UPDATE item SET name = 'of b' WHERE id = 1");
	link_once(c, "UPDATE item SET name = 'of c' WHERE id = 1");
	link_once(d, "DELETE FROM item WHERE id = 1");
	hold(false);

	uint64_t id = wait_open(3);
	Synod__Admin__Response *answer = show(id);
	assert_int_equal(answer->conflicts->conflicts[0]->n_settles, 2);
	assert_int_equal(answer->conflicts->conflicts[0]->n_picks, SIDES);
	answer_free(answer);
	acts_resolve(stage, id, "c");
	wait_open(0);
	wait_rows("item WHERE id = 1 AND name = 'of c' AND stock = 10", 1);
}

static void test_values_leave_what_a_third_side_changed(void **state)
{
	static char field[] = "name", text[] = "mine";
	Synod__Admin__FieldValue value;
	Synod__Admin__FieldValue *values[] = {&value};
	Synod__Admin__ResolveRequest set;

	link_once(a, "INSERT INTO item VALUES (2, 'x', 10)");
	wait_rows("item WHERE id = 2", 1);
	hold(true);
	link_once(a, "UPDATE item SET name = 'of a' WHERE id = 2");
	link_once(b, "UPDATE item SET name = 'of b' WHERE id = 2");
	hold(false);
	uint64_t id = wait_open(1);
	link_once(c, "UPDATE item SET stock = stock - 1 WHERE id = 2");
	wait_rows("item WHERE id = 2 AND stock = 9", 1);

	synod__admin__field_value__init(&value);
	synod__admin__resolve_request__init(&set);
	value.field = field;
	value.value = text;
	set.values = values;
	set.n_values = 1;
	acts_resolve_by(stage, id, set);
	wait_open(0);
	wait_rows("item WHERE id = 2 AND name = 'mine' AND stock = 9", 1);
}

/* A node answers from its state, which follows what targets have. */
static void wait_moved(uint64_t id)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (;; stage_nap_ms(20)) {
		Synod__Admin__Response *answer = show(id);
		const bool has_moved =
			answer->conflicts->conflicts[0]->has_moved;

		answer_free(answer);
		if (has_moved)
			return;
		if (stage_now_ms() > until_ms)
			stage_fail(stage, "the row does not count as gone on");
	}
}

static void test_a_row_that_went_on_is_kept(void **state)
{
	Synod__Admin__ResolveRequest keep;

	hold(true);
	link_once(a, "INSERT INTO item VALUES (3, 'of a', 1)");
	link_once(c, "INSERT INTO item VALUES (3, 'of c', 1)");
	hold(false);
	uint64_t id = wait_open(1);
	wait_rows("item WHERE id = 3", 1);
	link_once(b, "UPDATE item SET name = 'later' WHERE id = 3");
	wait_rows("item WHERE name = 'later'", 1);

	wait_moved(id);
	synod__admin__resolve_request__init(&keep);
	keep.is_kept = true;
	acts_resolve_by(stage, id, keep);
	wait_open(0);
	wait_rows("item WHERE name = 'later'", 1);
}

/* Whichever comes first, the other one has sold a piece of its own. */
static void test_rows_that_never_met_are_not_mixed(void **state)
{
	hold(true);
	link_once(b, "INSERT INTO item VALUES (4, 'chair', 3)");
	link_once(b, "UPDATE item SET stock = stock - 1 WHERE id = 4");
	link_once(d, "INSERT INTO item VALUES (4, 'table', 400)");
	link_once(d, "UPDATE item SET stock = stock - 1 WHERE id = 4");
	hold(false);
	link_once(b, "INSERT INTO item VALUES (5, 'behind', 0)");
	link_once(d, "INSERT INTO item VALUES (6, 'behind', 0)");
	wait_rows("item WHERE name = 'behind'", 2);
	wait_rows("item WHERE (name = 'chair' AND stock = 2) OR "
		  "(name = 'table' AND stock = 399)",
		  1);

	Synod__Admin__Response *answer = acts_open_conflicts(stage);
	size_t n = answer->conflicts->n_conflicts;
	assert_true(n > 0);
	acts_resolve(stage, answer->conflicts->conflicts[n - 1]->id, "d");
	answer_free(answer);
	wait_open(0);
	wait_rows("item WHERE name = 'table' AND stock = 399", 1);
}

static void test_a_clash_is_decided_for_good(void **state)
{
	char path[sizeof d->where + 8];

	hold(true);
	link_once(a, "INSERT INTO person VALUES (1, 'ann@x', 'Rome')");
	link_once(c, "INSERT INTO person VALUES (2, 'ann@x', 'Oslo')");
	hold(false);
	uint64_t id = wait_open(1);
	acts_wait_letters(stage, SIDES);
	/* Another field: they still want the one value. */
	link_once(c, "UPDATE person SET city = 'Bern'");
	link_once(c, "INSERT INTO item VALUES (7, 'moved', 0)");
	wait_rows("item WHERE id = 7", 1);
	acts_resolve(stage, id, "a");
	wait_rows("person WHERE id = 1", 1);
	acts_wait_letters(stage, 0);
	wait_open(0);

	for (size_t i = 0; i < 3; i++) {
		snprintf(path, sizeof path, "%s%s", d->where,
			 (const char *[]){"", "-wal", "-shm"}[i]);
		unlink(path);
	}
	make_tables(d);
	link_once(d, "INSERT INTO item VALUES (8, 'first sale', 1)");
	wait_rows("item WHERE id = 8", 1);
	stage_wait_equal(stage, a, d, "SELECT * FROM item ORDER BY id");
	stage_wait_equal(stage, a, d, "SELECT * FROM person ORDER BY id");
	acts_wait_letters(stage, 0);
	wait_open(0);
	rig_check(&four.rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_four_versions_are_decided_once),
		cmocka_unit_test(test_values_leave_what_a_third_side_changed),
		cmocka_unit_test(test_a_row_that_went_on_is_kept),
		cmocka_unit_test(test_rows_that_never_met_are_not_mixed),
		cmocka_unit_test(test_a_clash_is_decided_for_good),
	};

	return cmocka_run_group_tests_name("e2e.settle", tests, open_four,
					   close_four);
}
