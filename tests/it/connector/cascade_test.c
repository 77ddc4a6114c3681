/* A cascade walk predicts what a delete does. Each case then runs the delete,
 * and compares the database's tables with the prediction. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/cascade/cascade_walk.h"
#include "node/task/table_keys.h"
#include "tests/it/connector/rig.h"

enum { TABLES_MAX = 8, IDS_MAX = 10000 };
/* A query asks for up to two pages, and a row takes more than 128 bytes. */
enum { SMALL_PAGE_BYTES = 16 << 10, SMALL_PAGE_ROWS = 256 };

/* Every table has these columns. Table p is replicated, and no other is. */
#define TABLE(name, more)    \
	"create table " name \
	" (id bigint primary key, a bigint, b bigint" more ");"
#define KEY(column, parent, action)                     \
	", foreign key (" column ") references " parent \
	" (id) on delete " action
#define INDEX(table, column) \
	"create index " table "_" column " on " table " (" column ");"

/* What the walk has said about the rows with one ID. */
struct prediction {
	unsigned n_deleted;
	bool is_cleared[2]; /* a and b */
	size_t write;
};

static struct rig db;
static struct connector counting;
static struct cascade_graph graph;
static struct prediction (*predicted)[IDS_MAX];
static struct {
	size_t lookups, searches, scans, rows, largest_answer;
} counts;

/* -- counting queries ------------------------------------------------------ */
struct answer {
	const struct reader_sink *sink;
	size_t n;
};

static void count_row(void *ctx, const struct reader_row *row)
{
	struct answer *x = ctx;

	if (++x->n > counts.largest_answer)
		counts.largest_answer = x->n;
	x->sink->row(x->sink->ctx, row);
}

static int count_lookup(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink, struct err *e)
{
	counts.lookups++;
	return rig_kind.connector->read.find(h, keys, n, sink, e);
}

static int count_search(struct reader_handle *h,
			const struct reader_match *match,
			const struct reader_sink *sink, struct err *e)
{
	struct answer x = {sink, 0};

	counts.searches++;
	return rig_kind.connector->read.find_by(
		h, match, &(struct reader_sink){&x, count_row}, e);
}

static int count_scan(struct reader_handle *h, size_t max,
		      const struct reader_sink *sink, struct err *e)
{
	struct answer x = {sink, 0};
	const int rc = rig_kind.connector->read.next(
		h, max, &(struct reader_sink){&x, count_row}, e);

	counts.scans += rc == 0;
	return rc;
}

/* -- the walk -------------------------------------------------------------- */
static void open_database(const char *sql)
{
	struct reader_handle *reader = NULL;
	struct err e = {0};

	counting = *rig_kind.connector;
	counting.read.find = count_lookup;
	counting.read.find_by = count_search;
	counting.read.next = count_scan;
	predicted = mem_zero(TABLES_MAX, sizeof *predicted);
	rig_open(&db, NULL);
	rig_run(&db, sql);
	cascade_graph_init(&graph, rig_plan(&db, 1, "p", false), 1);
	const struct apply_referrers names = table_keys_sink(&graph.names);

	rig_must(counting.read.open(&db.target, db.tables, &reader, &e), &e);
	rig_must(counting.read.referrers(reader, &names, &e), &e);
	counting.read.close(reader);
	rig_must(cascade_graph_describe(&graph, &counting, &db.target, &e), &e);
	cascade_graph_link(&graph);
}

static int close_database(void **state)
{
	cascade_graph_clear(&graph);
	free(predicted);
	rig_close(&db);
	memset(&counts, 0, sizeof counts);
	return 0;
}

static size_t table_named(const char *name)
{
	for (size_t i = 0; i < graph.n_tables; i++) {
		const char *dot = strrchr(graph.looks[i].name, '.');

		if (strcmp(dot ? dot + 1 : graph.looks[i].name, name) == 0)
			return i;
	}
	fail_msg("the graph lacks table %s", name);
	return 0;
}

static void predict_row(const struct cascade_row *row)
{
	struct prediction *p =
		&predicted[row->table][row->before.values[0].i64];

	assert_int_equal(row->is_repeated,
			 p->is_cleared[0] || p->is_cleared[1]);
	counts.rows++;
	p->write = row->write;
	p->n_deleted += !row->after;
	for (size_t i = 0; i < 2; i++)
		p->is_cleared[i] = row->after &&
				   row->after[i + 1].state == VALUE_NULL &&
				   row->before.values[i + 1].state == VALUE_SET;
}

/* Returns the number of reads that failed. */
static size_t walk_writes(const struct cascade_write *writes, size_t n,
			  size_t page_bytes)
{
	struct reader_cache readers = {.connector = &counting,
				       .target = &db.target};
	struct cascade_walk *walk = cascade_walk_new(
		&(struct cascade_setup){.graph = &graph,
					.readers = &readers,
					.writes = writes,
					.n_writes = n,
					.wants_causes = true,
					.page_bytes = page_bytes});
	struct cascade_row row;
	struct err e = {0};
	size_t n_failed = 0;

	for (int rc; (rc = cascade_walk_next(walk, &row, &e)) != CASCADE_END;) {
		if (rc < 0) {
			print_message("a read failed: %s\n", e.text);
			cascade_walk_skip(walk);
			n_failed++;
		}
		if (rc == CASCADE_ROW && row.before.values)
			predict_row(&row);
	}
	cascade_walk_free(walk);
	reader_cache_close(&readers);
	return n_failed;
}

/* Deletes the rows of p with the IDs from 1 to n. */
static size_t walk_deletes(size_t n, size_t page_bytes)
{
	struct cascade_write *writes = arena_zero(&db.arena, n, sizeof *writes);

	for (size_t i = 0; i < n; i++) {
		writes[i] = (struct cascade_write){
			CASCADE_DELETE, 0, rig_key(&db, (int64_t)i + 1)};
		predicted[0][i + 1].n_deleted = 1;
	}
	return walk_writes(writes, n, page_bytes);
}

/* -- what the database does ------------------------------------------------ */
static const char *list_rows(size_t table)
{
	char sql[256];

	(void)snprintf(
		sql, sizeof sql,
		"select id * 4 + case when a is null then 0 else 1 end + "
		"case when b is null then 0 else 2 end from %s order by 1",
		graph.looks[table].name);
	return arena_strdup(&db.arena, rig_rows(&db, sql));
}

static const char *predict_rows(size_t table)
{
	struct value_buf out = {0};
	char *end = NULL, text[32];

	for (const char *at = list_rows(table); *at; at = end + (*end == ',')) {
		const int64_t row = strtoll(at, &end, 10);
		struct prediction *p = &predicted[table][row / 4];

		if (p->n_deleted) {
			p->n_deleted--;
			continue;
		}
		const int len = snprintf(text, sizeof text, "%s%" PRId64,
					 out.len ? "," : "",
					 row - (p->is_cleared[0] ? 1 : 0) -
						 (p->is_cleared[1] ? 2 : 0));

		value_buf_put(&out, text, (size_t)len);
	}
	/* Otherwise the walk has returned a row twice. */
	for (size_t id = 0; id < IDS_MAX; id++)
		assert_int_equal(predicted[table][id].n_deleted, 0);
	value_buf_put(&out, "", 1);
	return (const char *)value_buf_end(&out, &db.arena).data;
}

static void expect_effect(const char *statement)
{
	const char *expected[TABLES_MAX] = {0};
	const size_t n = graph.n_tables;
	char sql[256];

	for (size_t i = 0; i < n; i++)
		expected[i] = predict_rows(i);
	(void)snprintf(sql, sizeof sql, "%s%s",
		       counting.kind == NATIVE_SQLITE
			       ? "pragma foreign_keys = on; "
			       : "",
		       statement);
	rig_run(&db, sql);
	for (size_t i = 0; i < n; i++)
		if (strcmp(expected[i], list_rows(i)) != 0)
			fail_msg("table %s is not as predicted",
				 graph.looks[i].name);
}

/* -- cases ----------------------------------------------------------------- */
/* clang-format off */
static const char shop[] =
	TABLE("p", "")
	TABLE("c", KEY("a", "p", "cascade")) INDEX("c", "a")
	TABLE("g", KEY("a", "c", "cascade")) INDEX("g", "a")
	TABLE("n", KEY("a", "p", "set null")) INDEX("n", "a")
	TABLE("spared", KEY("a", "n", "cascade"))
	"insert into p select seq, 0, 0 from seq_1_to_1200;"
	"insert into c select seq, seq % 1200 + 1, 0 from seq_1_to_4800;"
	"insert into g select seq, seq % 4800 + 1, 0 from seq_1_to_9600;"
	"insert into n select seq, seq, 0 from seq_1_to_1200;"
	"insert into spared values (1, 1, 0)";

/* Rows 1 to 3 of p form a ring, on which a tree hangs. Rows 1 to 3 of c
 * form another. */
static const char cycles[] =
	TABLE("p", KEY("a", "p", "cascade")) INDEX("p", "a")
	TABLE("c", KEY("a", "p", "cascade") KEY("b", "c", "cascade"))
	"insert into p values (1, null, 0), (2, 1, 0), (3, 2, 0), (4, null, 0);"
	"update p set a = 3 where id = 1;"
	"insert into p select seq, 2 + seq % 3, 0 from seq_10_to_99;"
	"insert into p select seq, 10 + seq % 90, 0 from seq_100_to_2999;"
	"insert into c values (1, 100, null), (2, 4, 1), (3, 4, 2), (4, 4, null);"
	"insert into c values (5, 102, 1);"
	"update c set b = 3 where id = 1";

/* Each row of the last two tables is reached by none, one or both keys. */
static const char diamond[] =
	TABLE("p", "")
	TABLE("c", KEY("a", "p", "cascade"))
	TABLE("mixed", KEY("a", "p", "set null") KEY("b", "c", "cascade"))
	TABLE("cleared", KEY("a", "p", "set null") KEY("b", "c", "set null"))
	"create table twins (id bigint, a bigint, b bigint"
	KEY("a", "p", "cascade") KEY("b", "c", "cascade") ");"
	"insert into p values (1, 0, 0), (2, 0, 0);"
	"insert into c values (1, 1, 0), (2, 2, 0);"
	"insert into mixed values (1, 1, 1), (2, 1, 2), (3, 2, 1), (4, 2, 2);"
	"insert into cleared select * from mixed;"
	"insert into twins select * from mixed;"
	"insert into twins select * from mixed";

/* Parents 1, 2 and 9 have more children than a small page holds. */
static const char skewed[] =
	TABLE("p", "")
	TABLE("c", KEY("a", "p", "cascade")) INDEX("c", "a")
	"create table g (id bigint, a bigint, b bigint"
	KEY("a", "c", "cascade") ");" INDEX("g", "a")
	"insert into p select seq, 0, 0 from seq_1_to_9;"
	"insert into c select seq, 1 + seq % 2, 0 from seq_1_to_3000;"
	"insert into c select seq, 9, 0 from seq_3001_to_3500;"
	"insert into c select seq, 3 + seq % 6, 0 from seq_3501_to_3560;"
	"insert into g select id, id, 0 from c;"
	"insert into g select 7, 7, 0 from seq_1_to_1500";
/* clang-format on */

static void test_many_rows_take_few_queries(void **state)
{
	open_database(shop);
	assert_int_equal(walk_deletes(1000, 0), 0);
	assert_int_equal(counts.rows, 4000 + 8000 + 1000);
	/* 5 searches of c, 20 of g and 5 of n, and one more for each table to
	 * measure its rows. */
	assert_in_range(counts.searches, 30, 33);
	assert_in_range(counts.lookups, 2, 3);
	assert_int_equal(counts.scans, 0);
	for (size_t id = 1; id <= 9600; id++) {
		const struct prediction *p = &predicted[table_named("g")][id];

		if (p->n_deleted)
			assert_int_equal(p->write, (id % 4800 + 1) % 1200);
	}
	expect_effect("delete from p where id <= 1000");
}

static void test_small_pages_find_the_same_rows(void **state)
{
	open_database(shop);
	assert_int_equal(walk_deletes(1000, SMALL_PAGE_BYTES), 0);
	assert_in_range(counts.largest_answer, 1, SMALL_PAGE_ROWS);
	assert_int_equal(counts.scans, 0);
	expect_effect("delete from p where id <= 1000");
}

static void test_truncate_cascades(void **state)
{
	const struct cascade_write truncate = {.kind = CASCADE_TRUNCATE};

	open_database(shop);
	assert_int_equal(walk_writes(&truncate, 1, 0), 0);
	assert_int_equal(counts.scans, 1);
	assert_in_range(counts.searches, 36, 39);
	expect_effect("delete from p");
}

static void test_cycles_end(void **state)
{
	open_database(cycles);
	assert_int_equal(walk_deletes(1, 0), 0);
	assert_true(counts.rows > 1900);
	expect_effect("delete from p where id = 1");
}

static void test_rows_with_two_parents_count_once(void **state)
{
	open_database(diamond);
	assert_int_equal(walk_deletes(1, 0), 0);
	expect_effect("delete from p where id = 1");
}

static void test_one_scan_serves_all_large_parents(void **state)
{
	open_database(skewed);
	assert_int_equal(walk_deletes(8, SMALL_PAGE_BYTES), 0);
	assert_in_range(counts.largest_answer, 1, SMALL_PAGE_ROWS);
	assert_int_equal(counts.scans, 2); /* of c and of g */
	assert_int_equal(predicted[table_named("c")][2].write, 0);
	assert_int_equal(predicted[table_named("g")][7].write, 1);
	expect_effect("delete from p where id <= 8");
}

static void test_a_large_parent_needs_no_scan(void **state)
{
	open_database(skewed);
	assert_int_equal(walk_deletes(8, 0), 0);
	assert_int_equal(counts.scans, 0);
	expect_effect("delete from p where id <= 8");
}

static void test_an_unreadable_table_costs_only_its_rows(void **state)
{
	open_database(shop);
	rig_run(&db, "drop table g");
	assert_int_equal(walk_deletes(1000, SMALL_PAGE_BYTES), 1);
	assert_int_equal(counts.rows, 4000 + 1000);
}

/* The repair journal does this after it has failed to read a column. */
static void test_a_key_is_not_followed_without_its_column(void **state)
{
	open_database(shop);
	struct connector_table *read = &graph.tables[table_named("c")].read;
	Synod__Definition__Table narrow = *read->table;

	narrow.n_fields = 1;
	read->table = &narrow;
	assert_int_equal(walk_deletes(1000, 0), 0);
	assert_int_equal(counts.rows, 1000); /* of n */
}

static const char *text_without_case(void)
{
	if (rig_kind.connector->kind == NATIVE_SQLITE)
		return "text collate nocase";
	return rig_kind.connector->kind == NATIVE_MARIADB
		       ? "varchar(9) collate utf8mb4_general_ci"
		       : "text collate no_case";
}

static void test_a_collation_does_not_hide_the_cause(void **state)
{
	const char *type = text_without_case();
	char sql[1024];

	(void)snprintf(
		sql, sizeof sql,
		"%screate table p (id bigint primary key, a %s unique, b bigint);"
		"create table c (id bigint primary key, a %s, b bigint, "
		"foreign key (a) references p (a) on delete cascade);"
		"insert into p values (1, 'x', 0), (2, 'y', 0), (3, 'z', 0);"
		"insert into c values (1, 'x', 0), (2, 'Y', 0), (3, 'Z', 0), (4, 'X', 0)",
		strstr(type, "no_case")
			? "create collation no_case (provider = icu, "
			  "locale = 'und-u-ks-level2', deterministic = false);"
			: "",
		type, type);
	open_database(sql);
	assert_int_equal(walk_deletes(2, 0), 0);
	assert_int_equal(predicted[table_named("c")][2].write, 1);
	assert_int_equal(predicted[table_named("c")][4].write, 0);
	expect_effect("delete from p where id <= 2");
}

#define TEST(name) cmocka_unit_test_teardown(name, close_database)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_many_rows_take_few_queries),
		TEST(test_small_pages_find_the_same_rows),
		TEST(test_truncate_cascades),
		TEST(test_cycles_end),
		TEST(test_rows_with_two_parents_count_once),
		TEST(test_one_scan_serves_all_large_parents),
		TEST(test_a_large_parent_needs_no_scan),
		TEST(test_an_unreadable_table_costs_only_its_rows),
		TEST(test_a_key_is_not_followed_without_its_column),
		TEST(test_a_collation_does_not_hide_the_cause),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
