/* Shapes (connectors/interface/shape.h). These cases act as the task: they
 * record each report as a line among the changes, and make the definition
 * follow. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/shape.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "tests/it/connector/suite.h"
#include "tests/unit/applicable.h"

enum { FIELDS_MAX = 32 };

static struct capture_shape *reported;
static int64_t deadline_ms; /* of the case */

static void take_shape(void *ctx, const struct capture_shape *shape)
{
	reported = capture_shape_copy(shape, &rig->arena);
}

static bool is_kind(enum native_kind kind)
{
	return rig_kind.connector->kind == kind;
}

static void needs_kind(enum native_kind kind)
{
	if (!is_kind(kind))
		not_applicable("the case is about another database");
}

/* -- the task -------------------------------------------------------------- */
/* a: known; b<a: renamed; +a=7: new, with its initial value; ?a: unknown;
 * a~: retyped; a*: in a changed key. */
static void print_column(FILE *out, size_t i)
{
	static const char *const marks[] = {"", "+", "?"};
	const struct connector_column *c = &reported->schema.columns[i];
	const struct shape_link *link = &reported->links[i];
	const bool is_renamed =
		link->known_as && strcmp(link->known_as, c->name) != 0;
	char initial[64] = "";

	if (link->identity == SHAPE_NEW && c->initial.len) {
		struct value_reader in = value_reader(c->initial);
		struct value value;

		assert_true(value_read(&in, &value));
		initial[0] = '=';
		rig_print(initial, sizeof initial, &value, 1);
	}
	(void)fprintf(out, " %s%s%s%s%s%s%s", marks[link->identity], c->name,
		      is_renamed ? "<" : "", is_renamed ? link->known_as : "",
		      initial, link->is_retyped ? "~" : "",
		      reported->is_key_changed && c->is_key ? "*" : "");
}

static void record_shape(void)
{
	char line[512] = "";
	FILE *out = fmemopen(line, sizeof line, "w");

	(void)fputs("shape", out);
	for (size_t i = 0; i < reported->schema.n; i++)
		print_column(out, i);
	(void)fclose(out);
	rig_add_line(rig, line);
}

static const char *new_name_of(const char *name)
{
	for (size_t i = 0; i < reported->schema.n; i++)
		if (reported->links[i].known_as &&
		    strcmp(reported->links[i].known_as, name) == 0)
			return reported->schema.columns[i].name;
	return "";
}

static void follow_shape(void)
{
	struct arena *arena = &rig->arena;
	Synod__Definition__Side *side = rig_side(&rig->tables[0]);
	Synod__Definition__Table *t =
		arena_copy(arena, rig->tables[0].table, sizeof *t);

	t->fields = arena_widen(arena, t->fields, t->n_fields, FIELDS_MAX,
				sizeof(void *));
	side->columns = arena_widen(arena, side->columns, t->n_fields,
				    FIELDS_MAX, sizeof(char *));
	for (size_t i = 0; i < t->n_fields; i++) {
		side->columns[i] =
			arena_strdup(arena, new_name_of(side->columns[i]));
		t->fields[i]->is_retired = !side->columns[i][0];
	}
	for (size_t i = 0; i < side->n_ignored; i++)
		side->ignored[i] =
			arena_strdup(arena, new_name_of(side->ignored[i]));
	for (size_t i = 0; i < reported->schema.n; i++) {
		const struct connector_column *c = &reported->schema.columns[i];

		if (reported->links[i].known_as || c->is_generated)
			continue;
		t->fields[t->n_fields++] = rig_field(rig, c);
		side->columns[side->n_columns++] = arena_strdup(arena, c->name);
	}
	side->shape_digest = reported->digest;
	rig->tables[0].table = t;
}

/* Only a reported shape may stop the capture. */
static void step(void)
{
	static uint64_t epoch;
	struct err e = {0};

	if (rig_now_ms() > deadline_ms)
		fail_msg("only: %s", rig->lines ? rig->lines : "");
	reported = NULL;
	const int rc = rig->capture ? rig_poll(rig, RIG_BATCH, 20, &e)
				    : rig_try_start(rig, ++epoch, &e);

	if (rc >= 0)
		return;
	if (rc != ERR_SCHEMA || !reported) {
		fail_msg("%s, after: %s", e.text, rig->lines ? rig->lines : "");
		return;
	}
	assert_int_equal(e.about.table_id, 1);
	rig_stop(rig);
	record_shape();
	follow_shape();
}

static void expect(const char *lines)
{
	while (!rig->capture || !rig->lines ||
	       (strcmp(rig->lines, lines) != 0 &&
		strncmp(rig->lines, lines, strlen(rig->lines)) == 0))
		step();
	assert_string_equal(rig->lines, lines);
	assert_int_equal(rig_healing(rig), 0);
	rig_clear(rig);
}

/* The table starts with one row, and the capture is stopped. */
static void begin_with(const char *create)
{
	struct connector_table *t = suite_open(create);

	deadline_ms = rig_now_ms() + RIG_WAIT_MS;
	t->stops_at_news = t->wants_load = true;
	rig->level = LEVEL_COMPLETE_LOG;
	rig->callbacks.reshaped = take_shape;
	rig_run(rig, "insert into t(id, a, z) values (1, 'x', 1)");
	expect("load read 1 1,\"x\",1\n");
	rig_await_loaded(rig);
	rig_stop(rig);
}

static void begin(void)
{
	begin_with("create table t(id bigint primary key, a text, z int)");
}

/* Nothing else comes, and nothing is resynchronized. */
static void expect_end(void)
{
	rig_run(rig, "delete from t where id = 1");
	expect("local delete 1 1\n");
}

static void run_each(const char *const *list)
{
	for (; *list; list++)
		rig_run(rig, *list);
}
#define RUN(...) run_each((const char *const[]){__VA_ARGS__, NULL})

/* -- all databases --------------------------------------------------------- */
static void test_shape_of_an_idle_table_is_reported(void **state)
{
	begin();
	step();
	RUN("alter table t add column b varchar(9) default 'it''s'");
	expect("shape id a z +b=\"it's\"\n");
	RUN("alter table t add column c int");
	expect("shape id a z b +c=null\n");
	RUN("alter table t rename column a to aa");
	expect("shape id aa<a z b c\n");
	RUN("alter table t drop column z");
	expect("shape id aa b c\n");
	RUN("create index i on t(c)", "insert into t values (2, 'y', 'b', 3)");
	expect("local put 1 2,\"y\",null,\"b\",3\n");
	expect_end();
}

static void test_shape_follows_each_migration_of_an_outage(void **state)
{
	begin();
	RUN("insert into t values (2, 'y', 2)",
	    "alter table t add column b int default 7",
	    "insert into t values (3, 'z', 3, 30)",
	    "alter table t rename column b to c",
	    "insert into t values (4, 'w', 4, 40)",
	    "alter table t rename column z to y", "alter table t drop column a",
	    "insert into t values (5, 5, 50)");
	if (is_kind(NATIVE_SQLITE)) {
		step();
		expect("shape id y<z +c=7\n");
		rig_expect(rig, "local put 1 2,null,2,7\nlocal put 1 "
				"3,null,3,30\nlocal put 1 4,null,4,40\nlocal "
				"put 1 5,null,5,50\n");
	} else {
		expect("local put 1 2,\"y\",2\nshape id a z +b=7\n");
		expect("local put 1 3,\"z\",3,30\nshape id a z c<b\n");
		expect(is_kind(NATIVE_POSTGRES)
			       ? "local put 1 4,\"w\",4,40\nshape id y<z c\n"
			       : "local put 1 4,\"w\",4,40\nshape id a y<z "
				 "c\nshape id y c\n");
		expect("local put 1 5,null,5,50\n");
	}
	expect_end();
}

static void replace_column(const char *old, const char *added)
{
	char sql[256];

	(void)snprintf(sql, sizeof sql,
		       "alter table t drop column %s%s add column %s", old,
		       is_kind(NATIVE_SQLITE) ? "; alter table t" : ",", added);
	rig_run(rig, sql);
}

static void test_shape_tells_a_replacement_from_a_rename(void **state)
{
	begin();
	replace_column("z", "other int");
	RUN("insert into t values (2, 'y', 2)");
	expect("shape id a +other=null\nlocal put 1 2,\"y\",null,2\n");
	rig_stop(rig);
	replace_column("a", "a text");
	expect(is_kind(NATIVE_POSTGRES) ? "shape id other +a\n"
					: "shape id other +a=null\n");
	expect_end();
}

static void test_shape_follows_an_excluded_column(void **state)
{
	static char *ignored;

	begin();
	ignored = arena_strdup(&rig->arena, "secret");
	rig_side(&rig->tables[0])->ignored = &ignored;
	rig_side(&rig->tables[0])->n_ignored = 1;
	RUN("alter table t add column secret text");
	expect("shape id a z secret\n");
	RUN("alter table t rename column secret to hidden");
	expect("shape id a z hidden<secret\n");
	expect_end();
}

/* -- servers --------------------------------------------------------------- */
static void test_shape_separates_two_columns_of_one_name(void **state)
{
	suite_needs(RIG_SERVER);
	begin();
	RUN("insert into t values (2, 'y', 2)");
	replace_column("z", "z int");
	RUN("insert into t values (3, 'y', 3)");
	expect(is_kind(NATIVE_POSTGRES)
		       ? "local put 1 2,\"y\",2\nshape id a +z\n"
		       : "local put 1 2,\"y\",2\nshape id a +z=null\n");
	expect("local put 1 3,\"y\",null,3\n");
	expect_end();
}

static void test_shape_makes_a_load_wait_for_the_stream(void **state)
{
	suite_needs(RIG_SERVER);
	begin();
	RUN("update t set z = 2", "alter table t rename column a to b");
	resend_request_reload(rig_side(&rig->tables[0]), rig->level);
	expect("local put 1 1,\"x\",2\nshape id b<a z\nload read 1 "
	       "1,\"x\",2\n");
}

static void test_shape_makes_a_lookup_wait_for_the_stream(void **state)
{
	suite_needs(RIG_SERVER);
	begin();
	step();
	RUN("alter table t drop column a");
	rig_probe(rig, 1, (const int64_t[]){1}, 1, false);
	expect("shape id z\n");
}

static void test_shape_keeps_a_column_that_is_still_to_come(void **state)
{
	suite_needs(RIG_SERVER);
	begin();
	RUN("alter table t add column b int", "update t set b = 2",
	    "alter table t add column c int", "update t set c = 3");
	rig->n_tables = 0;
	rig_plan(rig, 1, "t", true)->stops_at_news = true;
	expect("shape id a z b c\nlocal put 1 1,\"x\",1,2\nshape id a z b "
	       "c\nlocal put 1 1,\"x\",1,2,3\n");
}

static void widen_key(void)
{
	RUN("update t set z = 2",
	    is_kind(NATIVE_POSTGRES)
		    ? "alter table t drop constraint t_pkey, add primary key "
		      "(id, z)"
		    : "alter table t drop primary key, add primary key (id, z)",
	    "insert into t values (1, 'y', 3)");
	step();
	while (!reported)
		step();
	assert_string_equal(rig->lines,
			    "local put 1 1,\"x\",2\nshape id* a z*\n");
}

static void test_shape_has_a_new_key_before_its_first_change(void **state)
{
	suite_needs(RIG_SERVER);
	begin();
	widen_key();
}

static void test_shape_of_a_wider_column_keeps_its_values(void **state)
{
	suite_needs(RIG_WIDTHS);
	begin_with("create table t(id bigint primary key, a varchar(3000), z "
		   "int)");
	RUN("update t set z = 2", "alter table t modify a varchar(4000)",
	    "update t set z = 3", "alter table t modify a varchar(5000)",
	    is_kind(NATIVE_POSTGRES) ? "vacuum full t" : "optimize table t");
	expect("local put 1 1,\"x\",2\nshape id a~ z\nlocal put 1 "
	       "1,\"x\",3\nshape id a~ z\n");
	expect_end();
}

static void test_shape_of_rewritten_values_is_resynchronized(void **state)
{
	suite_needs(RIG_WIDTHS);
	begin();
	RUN("alter table t rename column z to n");
	expect("shape id a n<z\n");
	RUN(is_kind(NATIVE_POSTGRES)
		    ? "alter table t alter n type bigint using n * 100"
		    : "alter table t modify n tinyint");
	while (!reported)
		step();
	assert_true(rig_kind.connector->capture.owes(
		value_buf_view(&rig->position), 1, 0));
}

/* -- random migrations ----------------------------------------------------- */
/* A column is called cN after the step that last named it, and always holds the
 * number of the step that added it. */
enum { STEPS = 30 };
struct model {
	int names[STEPS];
	int n, n_written;
};

static void migrate_randomly(struct model *m, int number, unsigned *seed)
{
	const int choice = m->n ? rand_r(seed) % 5 : 0;
	const int i = m->n ? rand_r(seed) % m->n : 0;
	char sql[128];

	if (choice < 2) {
		(void)snprintf(sql, sizeof sql,
			       "alter table t add c%d int default %d", number,
			       number);
		m->names[m->n] = number;
		m->n++;
	} else if (choice < 4) {
		(void)snprintf(sql, sizeof sql,
			       "alter table t rename column c%d to c%d",
			       m->names[i], number);
		m->names[i] = number;
	} else {
		(void)snprintf(sql, sizeof sql, "alter table t drop column c%d",
			       m->names[i]);
		m->names[i] = m->names[--m->n];
	}
	rig_run(rig, sql);
	if (rand_r(seed) % 3 == 0)
		return;
	RUN("update t set z = z + 1");
	m->n_written += m->n;
}

/* Returns how many values the line has. `seen` has each field's value so far.
 */
static int check_values(char *line, long *seen)
{
	int n = 0;

	for (size_t field = 0; line; field++) {
		const long value = strtol(strsep(&line, ","), NULL, 10);

		if (field < 3 || value == 0)
			continue;
		if (seen[field])
			assert_int_equal(value, seen[field]);
		seen[field] = value;
		n++;
	}
	return n;
}

static void test_shape_never_mixes_two_columns(void **state)
{
	const char *given = getenv("SYNOD_SEED");
	unsigned seed =
		(unsigned)(given ? strtol(given, NULL, 10) : rig_now_ms());
	long seen[64] = {0};
	struct model m = {0};
	int n = 0;

	suite_needs(RIG_SERVER);
	print_message("SYNOD_SEED=%u\n", seed);
	begin();
	for (int i = 1; i <= STEPS; i++)
		migrate_randomly(&m, i, &seed);
	RUN("delete from t");
	while (!rig->lines || !strstr(rig->lines, "delete"))
		step();
	print_message("%s", rig->lines);
	for (char *rest = rig->lines; rest;)
		n += check_values(strsep(&rest, "\n"), seen);
	assert_int_equal(n, m.n_written);
	assert_int_equal(rig_healing(rig), 0);
}

/* -- PostgreSQL ------------------------------------------------------------ */
static void test_shape_changes_within_a_transaction(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin();
	RUN("begin; update t set z = 2; alter table t add b text default 'EUR' "
	    "not null; alter table t alter b drop default; update t set z = 3; "
	    "alter table t rename a to c; update t set z = 4; commit");
	expect("part put 1 1,\"x\",2\nshape id a z +b=\"EUR\"\npart put 1 "
	       "1,\"x\",3,\"EUR\"\nshape id c<a z b\nlocal put 1 "
	       "1,\"x\",4,\"EUR\"\n");
	expect_end();
}

static void test_shape_has_a_new_key_under_full_identity(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin();
	suite_whole_rows();
	widen_key();
}

static void test_shape_of_a_partitioned_table(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin_with(
		"create table t(id bigint primary key, a text, z int) "
		"partition by range (id); create table t1(z int, a text, id "
		"bigint not null); alter table t attach partition t1 default");
	RUN("alter table t add b int default 7", "update t set z = 2",
	    "alter table t rename b to c");
	expect("shape id a z +b=7\nlocal put 1 1,\"x\",2,7\nshape id a z "
	       "c<b\n");
	expect_end();
}

static void test_shape_admits_what_it_cannot_know(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin();
	RUN("alter table t add r float8 default random()");
	expect("shape id a z +r\n");
	rig_stop(rig);
	RUN("alter table t rename r to s", "update t set s = null",
	    "alter table t drop s, add u float8");
	expect("shape id a z ?s\nlocal put 1 1,\"x\",1,null,null\nshape id a z "
	       "+u\n");
	rig_stop(rig);
	RUN("alter table t rename u to v", "update t set v = null",
	    "alter table t drop v, add v float8 default 1");
	expect("shape id a z +v\n");
}

/* It clears attmissingval, which redefines the column. An enum has no TOAST. */
static void test_shape_survives_vacuum_full_without_toast(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin_with("create type e as enum ('x'); create table t(id bigint "
		   "primary key, a e, z int)");
	RUN("alter table t add b int default 7");
	expect("shape id a z +b=7\n");
	rig_stop(rig);
	RUN("vacuum full t", "alter table t rename z to y");
	expect("shape id a y<z b\n");
	expect_end();
}

/* No row is left from the start of the capture. */
static void begin_with_rewritten_rows(void)
{
	needs_kind(NATIVE_POSTGRES);
	begin_with("create type e as enum ('x'); create table t(id bigint "
		   "primary key, a e, z int)");
	RUN("update t set z = 2");
	expect("local put 1 1,\"x\",2\n");
	rig_stop(rig);
}

static void test_shape_survives_vacuum_full_of_a_busy_table(void **state)
{
	begin_with_rewritten_rows();
	RUN("alter table t rename z to y", "vacuum full t");
	expect("shape id a y<z\n");
	expect_end();
}

static void test_shape_finds_a_rewrite_of_a_busy_table(void **state)
{
	begin_with_rewritten_rows();
	RUN("alter table t alter z type int using z + 1", "vacuum full t");
	while (!rig->capture || !rig_healing(rig))
		step();
}

static void test_shape_waits_until_its_commit_is_visible(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin();
	step();
	struct pg_conn *writer = rig_kind.commit_unseen(
		rig, "begin; update t set z = 2; alter table t rename a to b; "
		     "update t set z = 3; commit");

	expect("part put 1 1,\"x\",2\n");
	step();
	rig_kind.let_go(rig, writer);
	expect("shape id b<a z\nlocal put 1 1,\"x\",3\n");
}

static void test_shape_has_a_new_label(void **state)
{
	needs_kind(NATIVE_POSTGRES);
	begin_with("create type e as enum ('x'); create table t(id bigint "
		   "primary key, a e, z int)");
	step();
	RUN("alter type e add value 'y'");
	expect("shape id a~ z\n");
	expect_end();
}

/* -- MariaDB and MySQL ----------------------------------------------------- */
/* The server is the judge: its catalog must add nothing to the statements. */
static void test_shape_is_read_from_the_statement(void **state)
{
	needs_kind(NATIVE_MARIADB);
	begin();
	RUN("alter table t change a z text, change z a integer",
	    "alter table t add `x, y` numeric(6, 2) not null default -1.5 "
	    "first, add e enum('a', 'it''s') default 'a' after id, add (f bool "
	    "default true, g datetime(6) default now(6), key (f))",
	    "alter table t modify e enum('new', 'a', 'it''s') not null, modify "
	    "a bigint comment 'drop z', alter f drop default",
	    "alter table t add h int unsigned not null, add i char(2) "
	    "character set latin1",
	    "alter table t convert to character set utf8mb4 collate "
	    "utf8mb4_bin",
	    "alter table t add index (h)");
	expect("shape id z<a a<z\nshape +x, y=-1.50 id +e=\"a\" z a +f=true "
	       "+g\nshape x, y id e~ z a~ f g\nshape x, y id e z a f g +h=0 "
	       "+i=null\nshape x, y id e z~ a f g h i~\n");
	expect_end();
}

static void test_shape_without_a_statement_goes_by_names(void **state)
{
	needs_kind(NATIVE_MARIADB);
	begin();
	RUN("set sql_log_bin = 0; alter table t rename column z to y; set "
	    "sql_log_bin = 1",
	    "update t set y = 2");
	expect("shape id a ?y\nlocal put 1 1,\"x\",null,2\n");
}

static void test_shape_has_a_name_that_only_rows_show(void **state)
{
	needs_kind(NATIVE_MARIADB);
	begin();
	RUN("set sql_log_bin = 0; alter table t rename column a to b; set "
	    "sql_log_bin = 1",
	    "update t set b = 'y'", "alter table t rename column b to c");
	expect("shape id ?b z\nlocal put 1 1,null,1,\"y\"\nshape id c<b z\n");
	expect_end();
}

static void test_shape_omits_the_column_of_an_index(void **state)
{
	needs_kind(NATIVE_MARIADB);
	begin();
	if (strstr(rig_text(rig, "select version()"), "MariaDB"))
		RUN("alter table t add unique (a)");
	else
		RUN("alter table t add index ((length(a)))");
	RUN("set sql_log_bin = 0; alter table t drop z; set sql_log_bin = 1",
	    "update t set a = 'y'");
	expect("shape id a\nlocal put 1 1,\"y\",null\n");
	expect_end();
}

static void test_shape_of_a_two_phase_alter_counts_once(void **state)
{
	needs_kind(NATIVE_MARIADB);
	begin();
	if (!strstr(rig_text(rig, "select version()"), "MariaDB"))
		not_applicable("only MariaDB logs an ALTER twice");
	RUN("set binlog_alter_two_phase = on; alter table t change a z text, "
	    "change z a int, algorithm = copy");
	expect("shape id z<a a<z\n");
	expect_end();
}

/* -- SQLite ---------------------------------------------------------------- */
static void test_shape_changes_before_lost_triggers_are_back(void **state)
{
	const struct bytes from_now = {0};
	struct err e = {0};

	needs_kind(NATIVE_SQLITE);
	begin();
	rig_kind.lose(rig, "delete from t");
	rig_must(rig_try_open(rig, INT32_MAX, &e), &e);
	RUN("alter table t rename column a to b");
	reported = NULL;
	assert_int_equal(
		rig_kind.connector->capture.start(rig->capture, from_now, &e),
		ERR_SCHEMA);
	assert_non_null(reported);
}

const struct CMUnitTest suite_shape[] = {
	cmocka_unit_test(test_shape_of_an_idle_table_is_reported),
	cmocka_unit_test(test_shape_follows_each_migration_of_an_outage),
	cmocka_unit_test(test_shape_tells_a_replacement_from_a_rename),
	cmocka_unit_test(test_shape_follows_an_excluded_column),
	cmocka_unit_test(test_shape_separates_two_columns_of_one_name),
	cmocka_unit_test(test_shape_makes_a_load_wait_for_the_stream),
	cmocka_unit_test(test_shape_makes_a_lookup_wait_for_the_stream),
	cmocka_unit_test(test_shape_keeps_a_column_that_is_still_to_come),
	cmocka_unit_test(test_shape_has_a_new_key_before_its_first_change),
	cmocka_unit_test(test_shape_of_a_wider_column_keeps_its_values),
	cmocka_unit_test(test_shape_of_rewritten_values_is_resynchronized),
	cmocka_unit_test(test_shape_changes_within_a_transaction),
	cmocka_unit_test(test_shape_has_a_new_key_under_full_identity),
	cmocka_unit_test(test_shape_of_a_partitioned_table),
	cmocka_unit_test(test_shape_admits_what_it_cannot_know),
	cmocka_unit_test(test_shape_survives_vacuum_full_without_toast),
	cmocka_unit_test(test_shape_survives_vacuum_full_of_a_busy_table),
	cmocka_unit_test(test_shape_finds_a_rewrite_of_a_busy_table),
	cmocka_unit_test(test_shape_waits_until_its_commit_is_visible),
	cmocka_unit_test(test_shape_has_a_new_label),
	cmocka_unit_test(test_shape_is_read_from_the_statement),
	cmocka_unit_test(test_shape_without_a_statement_goes_by_names),
	cmocka_unit_test(test_shape_has_a_name_that_only_rows_show),
	cmocka_unit_test(test_shape_omits_the_column_of_an_index),
	cmocka_unit_test(test_shape_of_a_two_phase_alter_counts_once),
	cmocka_unit_test(test_shape_never_mixes_two_columns),
	cmocka_unit_test(test_shape_changes_before_lost_triggers_are_back),
	{0},
};
