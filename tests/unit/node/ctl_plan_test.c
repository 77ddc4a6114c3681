/* The plan of a schema with many tables, and the script that it comes to. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/interface/describe.h"
#include "ctl_fixture.h"
#include "node/define/define.h"
#include "tests/unit/unit.h"

static const char text[] = "synod: 1\n"
			   "connections:\n"
			   "  a: { type: sqlite, path: /a.db }\n"
			   "  b: { type: sqlite, path: /b.db }\n"
			   "syncs:\n"
			   "  s: { between: [a, b], tables: all }\n";

/* A finding as a node tells it; a shape that is the text itself is left out. */
struct told {
	const char *what, *class_name, *table, *text, *repair, *shape;
	unsigned marks;
};

static const struct told told[] = {
	{"connection a", "check failed", "", "wal_level is low",
	 "ALTER SYSTEM SET x = 1;", "", 0},
	{"connection a", "check failed", "t1", "t1: no images",
	 "ALTER TABLE t1 I;", "", 0},
	{"connection a", "check failed", "t2", "t2: no images",
	 "ALTER TABLE t2 I;", "", 0},
	{"connection a", "warning", "t1", "t1: id is numbered",
	 "SELECT setval('t1');", "... is numbered", FINDING_NUMBERS},
	{"connection a", "warning", "t2", "t2: no is numbered",
	 "SELECT setval('t2');", "... is numbered", FINDING_NUMBERS},
	{"connection a", "warning", "t1", "t1: trigger x runs",
	 "CREATE TRIGGER x FOR EACH ROW BEGIN a; END", "trigger ... runs", 0},
	{"connection a", "warning", "t1", "t1: y cascades", "DROP y;",
	 "... cascades", FINDING_CHOICE},
	{"connection b", "check failed", "", "no binlog", "[mysqld]\nlog_bin",
	 "", FINDING_BY_HAND},
	{"connection a", "warning", "t1", "t1: trigger u stamps what is synced",
	 "", "trigger ... ...", 0},
	{"connection a", "warning", "t2", "t2: trigger v stamps what is synced",
	 "", "trigger ... ...", 0},
	{"connection c", "warning", "", "no WAL", "PRAGMA wal;", "", 0},
	{"sync old", "kept", "", "stays", "", "", 0},
	{"connection x", "kept", "", "stays", "", "", 0},
};
enum { N_TOLD = sizeof told / sizeof told[0] };

static char *lend(const char *s)
{
	return (char *)(uintptr_t)s;
}

static void node(struct fake *f, const char *url,
		 const Synod__Admin__Request *request,
		 Synod__Admin__Response *out)
{
	static Synod__Admin__DefineResponse body;
	static Synod__Admin__DefineChange changes[N_TOLD];
	static Synod__Admin__DefineChange *list[N_TOLD];

	synod__admin__define_response__init(&body);
	for (size_t i = 0; i < N_TOLD; i++) {
		synod__admin__define_change__init(&changes[i]);
		changes[i].mark = lend("!");
		changes[i].what = lend(told[i].what);
		changes[i].class_name = lend(told[i].class_name);
		changes[i].table = lend(told[i].table);
		changes[i].text = lend(told[i].text);
		changes[i].repair = lend(told[i].repair);
		changes[i].shape = lend(told[i].shape);
		changes[i].marks = told[i].marks;
		list[i] = &changes[i];
	}
	body.n_changes = N_TOLD;
	body.changes = list;
	out->body_case = SYNOD__ADMIN__RESPONSE__BODY_DEFINE;
	out->define = &body;
}

static char path[] = "/tmp/ctl-plan-XXXXXX";

static int setup(void **state)
{
	struct fake *f = mem_zero(1, sizeof *f);

	snprintf(path, sizeof path, "/tmp/ctl-plan-XXXXXX");
	int fd = mkstemp(path);
	CHECK(fd >= 0 &&
	      write(fd, text, strlen(text)) == (ssize_t)strlen(text));
	close(fd);
	fake_init(f, node);
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	fake_clear(*state);
	free(*state);
	unlink(path);
	return 0;
}

static int run(struct fake *f, const char *command, const char *flags)
{
	char line[256];

	snprintf(line, sizeof line, "%s -f %s %s", command, path, flags);
	return fake_run(f, line);
}

static void test_a_finding_is_said_once_for_all_tables(void **state)
{
	struct fake *f = *state;

	assert_int_equal(run(f, "config plan", "-o table"), EXIT_DONE);
	assert_contains(f->out, "  ! a (t1, t2): no images\n"
				"    Fix: run the setup script\n");
	assert_contains(f->out,
			"a (2 tables): id is numbered (example from t1)\n");
	assert_contains(f->out, "a (t1): y cascades\n    Fix: DROP y;\n");
	assert_contains(f->out, "a (t1, t2): trigger u stamps what is synced "
				"(example from t1)\n");
	assert_contains(f->out, "sync old, connection x: stays\n");
	assert_contains(f->out,
			"* Print the setup script and run it:\n"
			"    synodctl connection setup a --sql -f /tmp/");
	assert_contains(f->out,
			"* Optionally, print the setup script and run it:\n"
			"    synodctl connection setup c --sql -f /tmp/");

	assert_int_equal(run(f, "config plan", "-o wide"), EXIT_DONE);
	assert_contains(f->out, "t2: no images; fix: ALTER TABLE t2 I;\n");

	assert_int_equal(run(f, "config plan", "-o tsv"), EXIT_DONE);
	assert_contains(f->out,
			"2 similar findings in 2 tables (t1, t2), for example "
			"in t1: trigger u stamps what is synced\t");
	assert_contains(f->out,
			"(--prune removes them): sync old, connection x\t");
	assert_contains(f->err, "to print the setup script that a needs, run: "
				"synodctl connection setup a --sql -f /tmp/");
	assert_contains(f->err, "c passed all checks; ");
	assert_null(strstr(f->err, "script that c needs"));
}

static void test_repairs_go_through_a_pipe(void **state)
{
	struct fake *f = *state;

	assert_int_equal(run(f, "config plan", ""), EXIT_DONE);
	assert_contains(f->out,
			"2 tables: no images (t1, t2)\tALTER TABLE t1 I; "
			"ALTER TABLE t2 I;\n");
}

static void test_programs_get_an_item_a_table(void **state)
{
	struct fake *f = *state;

	assert_int_equal(run(f, "config plan", "-o json"), EXIT_DONE);
	json_t *all = fake_json(f);
	const json_t *rows = json_object_get(all, "result");
	assert_int_equal(json_array_size(rows), N_TOLD);
	const json_t *row = json_array_get(rows, 2);
	assert_string_equal(json_string_value(json_object_get(row, "text")),
			    "t2: no images");
	assert_string_equal(json_string_value(json_object_get(row, "repair")),
			    "ALTER TABLE t2 I;");
	json_decref(all);
}

static void test_setup_is_a_script(void **state)
{
	struct fake *f = *state;

	assert_int_equal(run(f, "connection setup a", "--sql"), EXIT_DONE);
	assert_out(
		f,
		"-- Synod setup script for a. Run it as a database "
		"administrator.\n-- Use the database's own client.\n\n"
		"-- wal_level is low\n"
		"ALTER SYSTEM SET x = 1;\n\n"
		"-- no images\n"
		"ALTER TABLE t1 I;\n"
		"ALTER TABLE t2 I;\n\n"
		"-- id is numbered\n"
		"SELECT setval('t1');\n\n"
		"-- no is numbered\n"
		"SELECT setval('t2');\n\n"
		"-- trigger x runs\n"
		"DELIMITER $$\n"
		"CREATE TRIGGER x FOR EACH ROW BEGIN a; END $$\n"
		"DELIMITER ;\n\n"
		"-- == Optional, review first: applications may depend on what "
		"these statements\n"
		"-- remove.\n\n"
		"-- y cascades\n"
		"-- DROP y;\n");
	/* What no SQL does is not to be run. */
	assert_int_equal(run(f, "connection setup b", "--sql"), EXIT_DONE);
	assert_contains(f->out, "-- no binlog\n-- [mysqld]\n-- log_bin\n");
}

/* -- the summary on a terminal --------------------------------------------- */
enum { LINES_MAX = 256 };
static Synod__Admin__DefineResponse plan;

static void answer_plan(struct fake *f, const char *url,
			const Synod__Admin__Request *request,
			Synod__Admin__Response *out)
{
	out->body_case = SYNOD__ADMIN__RESPONSE__BODY_DEFINE;
	out->define = &plan;
}

static Synod__Admin__DefineChange *add(const char *mark, const char *class_name,
				       const char *what, const char *message)
{
	static Synod__Admin__DefineChange lines[LINES_MAX], *list[LINES_MAX];
	Synod__Admin__DefineChange *d = &lines[plan.n_changes];

	synod__admin__define_change__init(d);
	d->mark = lend(mark);
	d->class_name = lend(class_name);
	d->what = lend(what);
	d->text = lend(message);
	list[plan.n_changes++] = d;
	plan.changes = list;
	return d;
}

static void begin_plan(struct fake *f)
{
	fake_clear(f);
	fake_init(f, answer_plan);
	synod__admin__define_response__init(&plan);
	plan.plan_hash = lend("00ff");
	add("+", "new", "sync s", "a -> b");
}

static void test_lost_rows_are_summed_and_always_shown(void **state)
{
	static const char *const runs[][2] = {
		{"config plan", "-o table"},
		{"config apply", "-o table --yes"},
		{"config apply", "-o table --plan 00ff --quiet"}};
	struct fake *f = *state;
	char names[200][32];

	begin_plan(f);
	for (size_t i = 0; i < N_OF(names); i++) {
		snprintf(names[i], sizeof names[i], "table s/t%zu", i);
		Synod__Admin__DefineChange *d = add(
			"!", "overwrite", names[i],
			i == 150 ? "9 rows will change" : "1 row will change");

		d->accuracy = lend(i == 198 ? "at_least" : "exact");
		d->n_overwritten = i == 150 ? 9 : 1;
		d->n_deleted = i == 199;
	}
	add("!", "future", "sync s", "from a newer node");
	for (size_t i = 0; i < N_OF(runs); i++) {
		assert_int_equal(run(f, runs[i][0], runs[i][1]), EXIT_DONE);
		assert_contains(
			f->out,
			" more): 206 rows in total; the most in t150: 9 rows");
		assert_contains(f->out, "[overwrite] sync s (t198): ");
		assert_contains(f->out, "[overwrite] sync s (t199): ");
		assert_contains(f->out, "from a newer node");
		assert_true(strlen(f->out) < 600);
	}
}

static void test_different_causes_are_not_merged(void **state)
{
	static const char *const causes[] = {
		"cannot read it: permission was denied",
		"cannot read it: the lock timed out"};
	struct fake *f = *state;

	begin_plan(f);
	for (size_t i = 0; i < N_OF(causes); i++) {
		Synod__Admin__DefineChange *d =
			add("!", "check failed", "connection a", causes[i]);

		d->table = lend(i ? "u" : "t");
		d->shape = lend("cannot read it: ...");
		plan.n_failed++;
	}
	assert_int_equal(run(f, "config plan", "-o table"), EXIT_FAILED);
	assert_contains(f->out, causes[0]);
	assert_contains(f->out, causes[1]);
	assert_null(strstr(f->out, "config apply"));
}

static void test_apply_does_not_repeat_the_plan(void **state)
{
	static const char advice[] =
		"the journal mode is changed when it starts";
	struct fake *f = *state;

	begin_plan(f);
	f->world.is_out_tty = true;
	f->world.width = 40;
	add("+", "new", "connection b", "http auth={a, b} url=u tables={t}");
	add("=", "promise", "connection b", "exactly once");
	add("!", "warning", "connection a", advice)->repair = lend("PRAGMA;");
	add("!", "warning", "connection b", advice)->repair = lend("PRAGMA;");
	add("!", "warning", "sync s",
	    "after a lost position, \033b may miss deletes");

	assert_int_equal(run(f, "config plan", ""), EXIT_DONE);
	assert_contains(f->out, "  + connection b: http url=u\n");
	assert_contains(f->out, "  = b: exactly once\n");
	assert_contains(f->out, "  ! a, b: the journal mode is changed\n"
				"    when it starts\n");
	assert_contains(f->out, " --plan 00ff\n");

	assert_int_equal(run(f, "config apply", ""), EXIT_DONE);
	assert_contains(f->out, "  + sync s: a -> b\n");
	assert_contains(f->out, "  ! a, b: the journal mode is ...\n");
	assert_contains(f->out, "\\x1bb\n    may miss deletes\n");
	assert_contains(f->out, "Details and 1 more note: ");

	assert_int_equal(run(f, "config apply", "--plan 00ff"), EXIT_DONE);
	assert_out(f, "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_finding_is_said_once_for_all_tables),
		TEST(test_repairs_go_through_a_pipe),
		TEST(test_programs_get_an_item_a_table),
		TEST(test_setup_is_a_script),
		TEST(test_lost_rows_are_summed_and_always_shown),
		TEST(test_different_causes_are_not_merged),
		TEST(test_apply_does_not_repeat_the_plan),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
