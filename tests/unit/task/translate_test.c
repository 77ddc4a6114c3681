/* Groups and polls of a table whose rows refer to each other, in a real SQLite
 * file. A row is written as "code>boss", or "-code" for a delete. */
#include "node/task/translate/translate.h"

#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/task/references_rig.h"
#include "tests/unit/unit.h"

enum { ROWS_MAX = 8 };

struct side {
	struct rig *rig;
	struct connector_table table;
	struct apply_setup setup;
	struct apply_handle *handle;
	struct translate_apply *translate;
	uint64_t index;
	struct arena arena;
};

/* Without AUTOINCREMENT, so that IDs are reused. */
static void open_side(struct side *s, struct rig *r, const char *boss_is)
{
	char sql[256] = "";
	struct err e = {0};

	phrase_add(sql, sizeof sql,
		   "CREATE TABLE staff (id INTEGER PRIMARY KEY, code TEXT NOT "
		   "NULL UNIQUE, boss INTEGER %s REFERENCES staff (id))",
		   boss_is);
	rig_run(r, "ab", sql);
	rig_run(r, "b", "INSERT INTO staff VALUES (50, 'root', 50)");
	const Synod__Definition__Definition *d = rig_plan(
		r, "    from: a\n    to: b\n    tables: [{ table: staff, key: "
		   "code, fields: [{ column: boss, references: staff }] }]\n");

	if (!d)
		fail_msg("%s", r->said);
	const Synod__Definition__Table *t = d->syncs[0]->tables[0];

	*s = (struct side){.rig = r,
			   .table = {.table = t, .side = t->sides[1]},
			   .setup = {.target = {.connection = d->connections[1],
						.cluster = r->env.cluster,
						.secrets = r->env.secrets},
				     .tables = &s->table,
				     .n_tables = 1,
				     .task_id = 258,
				     .epoch = 1}};
	arena_init(&s->arena, 1024);
	s->translate =
		translate_apply_new(&connector_sqlite, &s->setup, &s->handle);
	if (connector_sqlite.apply.open(&s->setup, &s->handle, &s->index, &e))
		fail_msg("%s", e.text);
}

static void close_side(struct side *s)
{
	translate_apply_stop(s->translate);
	connector_sqlite.apply.close(s->handle);
	translate_apply_free(s->translate);
	arena_free(&s->arena);
}

static struct value text_value(const char *text, size_t len)
{
	return (struct value){.state = len ? VALUE_SET : VALUE_NULL,
			      .type = VALUE_TEXT,
			      .bytes = {(const uint8_t *)text, len}};
}

static struct bytes key_of(struct side *s, const struct value *code)
{
	struct value_buf key = {0};

	change_key(&key, code, 1);
	return value_buf_end(&key, &s->arena);
}

static struct apply_row parse_row(struct side *s, const char *text, size_t len)
{
	struct value *values = arena_zero(&s->arena, 2, sizeof *values);
	const bool is_delete = text[0] == '-';
	const size_t code_len = is_delete ? len - 1 : strcspn(text, ">");

	values[0] = text_value(text + is_delete, code_len);
	if (!is_delete)
		values[1] = text_value(text + code_len + 1, len - code_len - 1);
	return (struct apply_row){
		.table = &s->table,
		.change = {.op = is_delete ? CHANGE_DELETE : CHANGE_PUT,
			   .table_id = s->table.table->id,
			   .key = key_of(s, values),
			   .n_values = is_delete ? 0 : 2},
		.values = values};
}

/* rejected: the places of the rows that must wait, as digits. */
static void write_group(struct side *s, const char *text, const char *rejected)
{
	struct apply_row rows[ROWS_MAX];
	struct apply_group g = {
		.rows = rows, .from_index = s->index, .to_index = s->index + 1};
	struct apply_rejects rejects;
	struct err e = {0};
	char places[ROWS_MAX + 1] = "";

	while (*text) {
		const size_t len = strcspn(text, " ");

		rows[g.n++] = parse_row(s, text, len);
		text += len + (text[len] == ' ');
	}
	const int rc = translate_write(s->translate, &g, &rejects, &e);

	for (size_t i = 0; i < rejects.n; i++) {
		assert_int_equal(rejects.list[i].code, ERR_NOTFOUND);
		phrase_add(places, sizeof places, "%zu", rejects.list[i].row);
	}
	apply_rejects_clear(&rejects);
	if (rc != (rejected[0] ? ERR_DATA : 0))
		fail_msg("%d: %s", rc, e.text);
	assert_string_equal(places, rejected);
	s->index += rc == 0;
}

static void expect_rows(const struct side *s, const char *rows)
{
	assert_string_equal(
		rig_ask(s->rig, 'b',
			"SELECT group_concat(x, ' ') FROM (SELECT s.code || "
			"'>' "
			"|| coalesce(b.code, '') AS x FROM staff s LEFT JOIN "
			"staff b ON b.id = s.boss ORDER BY s.code)"),
		rows);
}

static void test_parents_in_the_same_group(void **state)
{
	struct side s;

	open_side(&s, *state, "NOT NULL");
	write_group(&s, "a>root b>a d>c c>b e>root", "");
	expect_rows(&s, "a>root b>a c>b d>c e>root root>root");
	close_side(&s);
}

static void test_cycles(void **state)
{
	struct side s;

	open_side(&s, *state, "");
	write_group(&s, "a>b b>c c>a d>d", "");
	expect_rows(&s, "a>b b>c c>a d>d root>root");
	write_group(&s, "e>f e>root -d f>e", "");
	expect_rows(&s, "a>b b>c c>a e>root f>e root>root");
	close_side(&s);
}

static void test_orphans_wait_and_nothing_is_written(void **state)
{
	struct side s;

	open_side(&s, *state, "NOT NULL");
	write_group(&s, "a>root b>nobody c>b", "12");
	write_group(&s, "a>root x>y y>x", "12");
	expect_rows(&s, "root>root");
	write_group(&s, "z>root a>root b>a", "");
	expect_rows(&s, "a>root b>a root>root z>root");
	close_side(&s);
}

static void test_parent_gets_another_id_within_a_group(void **state)
{
	struct side s;

	open_side(&s, *state, "");
	write_group(&s, "a> b>", "");
	write_group(&s, "-b c> b> a>b", "");
	expect_rows(&s, "a>b b> c> root>root");
	write_group(&s, "a> -b d> a>b", "3");
	expect_rows(&s, "a>b b> c> root>root");
	close_side(&s);
}

/* SQLite finds that at the commit, and names no row after several calls. */
static void test_refused_commit_names_rows(void **state)
{
	struct side s;

	open_side(&s, *state, "");
	write_group(&s, "a> b>a", "");
	write_group(&s, "-a c> d>c", "2");
	expect_rows(&s, "a> b>a root>root");
	close_side(&s);
}

static void add_captured(struct side *s, struct change_writer *w,
			 const char *code, int64_t boss)
{
	const struct value values[] = {
		text_value(code, strlen(code)),
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = boss}};

	change_add(w, &(struct change_row){.op = CHANGE_PUT,
					   .table_id = s->table.table->id,
					   .key = key_of(s, values),
					   .values = values,
					   .n_values = 2});
}

static void test_capture_of_missing_parents(void **state)
{
	struct change_writer w;
	struct change_reader in;
	struct change_txn txn;
	struct change c;
	struct value values[2];
	struct err e = {0};
	struct side s;

	open_side(&s, *state, "");
	rig_run(s.rig, "b", "INSERT INTO staff VALUES (51, 'dangling', 99)");
	struct capture_setup setup = {
		.target = s.setup.target, .tables = &s.table, .n_tables = 1};
	struct translate_capture *t =
		translate_capture_new(&connector_sqlite, &setup);

	change_writer_init(&w);
	w.tells_unread = true;
	change_begin(&w, TXN_LOCAL, 1);
	add_captured(&s, &w, "gone", 98);
	add_captured(&s, &w, "root", 50);
	add_captured(&s, &w, "dangling", 99);
	change_end(&w);
	assert_int_equal(translate_polled(t, NULL, &w, false, &e), 0);
	change_reader_init(&in, value_buf_view(&w.buf));
	assert_int_equal(change_next_txn(&in, &txn), 1);
	assert_int_equal(txn.n_changes, 2);
	assert_int_equal(change_next(&in, &c), 1);
	assert_int_equal(change_values(&c, values), 0);
	assert_true(value_equal(&values[0], &values[1]));
	assert_int_equal(change_next(&in, &c), 1);
	assert_int_equal(c.op, CHANGE_UNREAD);
	change_writer_free(&w);
	translate_capture_free(t);
	close_side(&s);
}

static int64_t probed_id;

static int note_probe(struct capture_handle *h, const struct capture_probe *p,
		      struct err *e)
{
	struct value id;

	assert_int_equal(change_key_values(p->keys[0], &id, 1), 1);
	probed_id = id.i64;
	return 0;
}

static void test_probe_of_a_missing_parent_avoids_minus_one(void **state)
{
	struct connector k = connector_sqlite;
	struct rig *r = *state;
	struct err e = {0};

	rig_run(r, "ab",
		"CREATE TABLE team (id INTEGER PRIMARY KEY, code TEXT NOT NULL "
		"UNIQUE); CREATE TABLE star (team INT NOT NULL PRIMARY KEY "
		"REFERENCES team (id) ON DELETE CASCADE)");
	const Synod__Definition__Definition *d = rig_plan(
		r, "    from: a\n    to: b\n    tables: [{ table: team, key: "
		   "code }, { table: star, fields: [{ column: team, "
		   "references: team }] }]\n");

	if (!d)
		fail_msg("%s", r->said);
	const Synod__Definition__Table *star = d->syncs[0]->tables[1];
	struct connector_table table = {.table = star, .side = star->sides[0]};
	struct capture_setup setup = {
		.target = {.connection = d->connections[0],
			   .cluster = r->env.cluster,
			   .secrets = r->env.secrets},
		.tables = &table,
		.n_tables = 1};
	const struct value code = text_value("gone", 4);
	struct value_buf buf = {0};

	k.capture.probe = note_probe;
	change_key(&buf, &code, 1);
	struct bytes key = value_buf_view(&buf);
	struct translate_capture *t = translate_capture_new(&k, &setup);
	const struct capture_probe probe = {
		.table_id = star->id, .keys = &key, .n = 1};

	assert_int_equal(translate_probe(t, NULL, &probe, &e), 0);
	assert_true(probed_id >= -32767 && probed_id <= -768);
	translate_capture_free(t);
	value_buf_free(&buf);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_parents_in_the_same_group),
		TEST(test_cycles),
		TEST(test_probe_of_a_missing_parent_avoids_minus_one),
		TEST(test_orphans_wait_and_nothing_is_written),
		TEST(test_parent_gets_another_id_within_a_group),
		TEST(test_refused_commit_names_rows),
		TEST(test_capture_of_missing_parents),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
