/* Files and DuckDB by their calls alone: what happens at moments that a
 * campaign would meet by luck. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>
#include <ftw.h>
#include <glob.h>

#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

#define LIBRARY BUILD_DIR "/duckdb/lib/libduckdb.so"
#define OURS "_synod/01234567-7/"

enum { PATH_BYTES = 512, FOLDERS_OPEN = 8 };

static char dir[] = "/tmp/synod-lake-XXXXXX";
static const struct connector *kind;
static Synod__Definition__Option path, library, more,
	*options[] = {&path, &library, &more};
static Synod__Definition__Connection connection;
static Synod__Definition__Field id, *fields[] = {&id};
static Synod__Definition__Table definition;
static Synod__Definition__Side side;
static const struct connector_table table = {.table = &definition,
					     .side = &side};
static struct err e;

static const char *in_dir(const char *name)
{
	static char whole[PATH_BYTES];

	snprintf(whole, sizeof whole, "%s/%s", dir, name);
	return whole;
}

static int setup(void **state)
{
	static char key[] = "path", other[] = "library", file[] = LIBRARY;
	static char name[] = "id", *columns[] = {name}, none[] = "";
	static char escaping[] = "../t";

	memset(strrchr(dir, '-') + 1, 'X', 6);
	assert_non_null(mkdtemp(dir));
	kind = &connector_files;
	path = (Synod__Definition__Option){.name = key, .value = dir};
	library = (Synod__Definition__Option){.name = other, .value = file};
	connection.options = options;
	connection.n_options = 2;
	id = (Synod__Definition__Field){.type = VALUE_INT64,
					.is_key = 1,
					.native = none,
					.former = none};
	definition =
		(Synod__Definition__Table){.fields = fields, .n_fields = 1};
	side = (Synod__Definition__Side){.table = escaping,
					 .columns = columns,
					 .former = none,
					 .condition = none};
	return 0;
}

static int remove_entry(const char *name, const struct stat *st, int flag,
			struct FTW *at)
{
	return remove(name);
}

static int teardown(void **state)
{
	/* The test has one thread.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	return nftw(dir, remove_entry, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
}

struct owner {
	struct apply_setup setup;
	struct apply_handle *handle;
	uint64_t applied;
};

static int take_over(struct owner *o, uint64_t epoch, uint64_t known_index)
{
	*o = (struct owner){.setup = {.target = {.connection = &connection,
						 .cluster = "0123456789abcdef"},
				      .tables = &table,
				      .n_tables = 1,
				      .task_id = 7,
				      .epoch = epoch,
				      .known_index = known_index}};
	return kind->apply.open(&o->setup, &o->handle, &o->applied, &e);
}

/* The next entry, which has one row. */
static int write_row(struct owner *o, struct apply_row row)
{
	struct value_buf key = {0};

	change_key(&key, row.values, 1);
	row.table = &table;
	row.index = o->applied + 1;
	row.change.key = value_buf_view(&key);
	const struct apply_group g = {.rows = &row,
				      .n = 1,
				      .from_index = o->applied,
				      .to_index = o->applied + 1};
	struct apply_rejects rejects = {0};
	const int rc = kind->apply.submit(o->handle, &g, &rejects, &e);

	value_buf_free(&key);
	o->applied += rc == 0;
	return rc;
}

static int write_change(struct owner *o, enum change_op op, int64_t number)
{
	const struct value v = {VALUE_SET, VALUE_INT64, .i64 = number};

	return write_row(
		o, (struct apply_row){
			   .change = {.op = op, .n_values = op == CHANGE_PUT},
			   .values = &v});
}

static int write_next(struct owner *o)
{
	return write_change(o, CHANGE_PUT, 1);
}

static size_t count(const char *pattern)
{
	glob_t found = {0};

	/* The test has one thread.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	(void)glob(in_dir(pattern), 0, NULL, &found);
	const size_t n = found.gl_pathc;

	globfree(&found);
	return n;
}

static void put_file(const char *name, const char *text)
{
	FILE *out = fopen(in_dir(name), "we");

	assert_non_null(out);
	fputs(text, out);
	fclose(out);
}

static void fence_older_owner(void)
{
	struct owner old, new;

	assert_int_equal(take_over(&old, 1, 0), 0);
	assert_int_equal(write_next(&old), 0);
	assert_int_equal(take_over(&new, 2, 1), 0);
	assert_int_equal(new.applied, 1);

	assert_int_equal(write_next(&old), ERR_BUSY);
	kind->apply.close(old.handle);
	assert_int_equal(take_over(&old, 1, 1), ERR_FENCED);

	assert_int_equal(write_next(&new), 0);
	kind->apply.close(new.handle);
}

static void test_older_owner_of_files_is_fenced(void **state)
{
	fence_older_owner();

	assert_int_equal(count("%2E.%2Ft/*.ndjson"), 2);
	assert_int_equal(count("_manifest/*/*.json"), 2);
	assert_int_equal(count(OURS "*/*"), 1);
}

/* It has seen its last record, and is frozen until its next one is swept. */
static void test_record_that_is_made_anew_moves_nothing(void **state)
{
	struct owner old, new;

	assert_int_equal(take_over(&old, 1, 0), 0);
	assert_int_equal(take_over(&new, 2, 0), 0);
	assert_int_equal(write_next(&new), 0);
	put_file(OURS "records/00000000000000000001", "");

	assert_int_equal(write_next(&old), ERR_BUSY);
	assert_int_equal(write_next(&new), 0);

	assert_int_equal(count(OURS "parts/*-1-1.part"), 1);
	assert_int_equal(count("*/*.ndjson"), 2);
	kind->apply.close(old.handle);
	kind->apply.close(new.handle);
}

static void test_what_is_committed_is_moved_by_the_next_owner(void **state)
{
	struct owner o;

	assert_int_equal(take_over(&o, 1, 0), 0);
	put_file("%2E.%2Ft", "it stands in the way");
	assert_int_equal(write_next(&o), ERR_IO);
	kind->apply.close(o.handle);
	assert_int_equal(count("_manifest/*/*"), 0);

	unlink(in_dir("%2E.%2Ft"));
	assert_int_equal(take_over(&o, 2, 0), 0);

	assert_int_equal(o.applied, 1);
	assert_int_equal(count("*/*.ndjson"), 1);
	assert_int_equal(count("_manifest/*/*"), 1);
	kind->apply.close(o.handle);
}

/* The limit lets the rows in, and not their manifest. */
static void test_full_disk_leaves_nothing(void **state)
{
	struct rlimit was, small;
	struct owner o;

	assert_int_equal(take_over(&o, 1, 0), 0);
	getrlimit(RLIMIT_FSIZE, &was);
	small = (struct rlimit){200, was.rlim_max};
	signal(SIGXFSZ, SIG_IGN);

	setrlimit(RLIMIT_FSIZE, &small);
	const int rc = write_next(&o);
	setrlimit(RLIMIT_FSIZE, &was);
	kind->apply.close(o.handle);

	assert_int_equal(rc, ERR_FULL);
	assert_int_equal(count(OURS "parts/*") + count("*/*.ndjson"), 0);
	assert_int_equal(take_over(&o, 1, 0), 0);
	assert_int_equal(write_next(&o), 0);
	assert_int_equal(count("*/*.ndjson"), 1);
	kind->apply.close(o.handle);
}

static void refuse_another_host(void)
{
	struct owner o;

	assert_int_equal(take_over(&o, 2, 5), ERR_NETWORK);
	assert_non_null(strstr(e.text, "bring back the host"));
	assert_int_equal(count("*"), 0);
}

static void test_folder_of_another_host_gets_nothing(void **state)
{
	refuse_another_host();
}

static void test_broken_record_is_refused(void **state)
{
	static const char *const texts[] = {
		"",
		"synod files 2\n1\n1\n1\n1\n",
		"synod files 1\n1\n1\n1\n",
		"synod files 1\n1\n-1\n1\n1\n",
		"synod files 1\n1\n1\n1\n1\nt/cut",
		"synod files 1\n1\n1\n1\n1\n\n",
		"synod files 1\n1\n1\n1\n1\n/t\n",
		"synod files 1\n1\n1\n1\n1\nt/../../t\n"};
	struct owner o;

	assert_int_equal(take_over(&o, 1, 0), 0);
	kind->apply.close(o.handle);
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		put_file(OURS "records/00000000000000000001", texts[i]);
		assert_int_equal(take_over(&o, 2, 0), ERR_CORRUPT);
	}
}

static void choose_duckdb(void)
{
	static char file[PATH_BYTES];

	kind = &connector_duckdb;
	snprintf(file, sizeof file, "%s", in_dir("mart.duckdb"));
	path.value = file;
}

static void need_duckdb(void)
{
	if (access(LIBRARY, R_OK)) {
		print_message("skipped: " LIBRARY " is not installed\n");
		skip();
	}
	choose_duckdb();
}

static void test_older_owner_of_duckdb_is_fenced(void **state)
{
	need_duckdb();
	refuse_another_host();
	fence_older_owner();
}

static void add_id(void *ctx, const struct reader_row *row)
{
	*(int64_t *)ctx += row->values[0].i64;
}

/* Of the rows that are there and not flagged, in pages that begin with one. */
static int64_t sum_of_ids(const struct owner *o)
{
	int64_t sum = 0;
	const struct reader_sink sink = {&sum, add_id};
	struct reader_handle *h;
	int rc;

	assert_int_equal(kind->read.open(&o->setup.target, &table, &h, &e), 0);
	while ((rc = kind->read.next(h, 1, &sink, &e)) == 1)
		continue;
	assert_int_equal(rc, 0);
	kind->read.close(h);
	return sum;
}

static void test_flagged_row_stays_deleted_under_other_options(void **state)
{
	static char others[][2][16] = {{"deleted", "gone"},
				       {"deleted_at", "gone_at"},
				       {"deletes", "remove"}};
	struct owner o;

	need_duckdb();
	assert_int_equal(take_over(&o, 1, 0), 0);
	assert_int_equal(write_change(&o, CHANGE_PUT, 1), 0);
	assert_int_equal(write_change(&o, CHANGE_PUT, 2), 0);
	assert_int_equal(write_change(&o, CHANGE_PUT, 4), 0);
	assert_int_equal(write_change(&o, CHANGE_DELETE, 2), 0);
	kind->apply.close(o.handle);
	connection.n_options = 3;

	for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
		more.name = others[i][0];
		more.value = others[i][1];
		assert_int_equal(take_over(&o, 2 + i, 0), 0);
		assert_int_equal(sum_of_ids(&o), 1 + 4);
		kind->apply.close(o.handle);
	}
}

static void take_last_state(void *ctx, const struct reader_row *row)
{
	*(int *)ctx = (int)row->values[row->n_values - 1].state;
}

/* As its source reads it: else each row would differ. */
static void test_column_that_was_dropped_is_read_as_null(void **state)
{
	static char name[] = "id", old[] = "old", *columns[] = {name, old};
	static Synod__Definition__Field dropped, *both[] = {&id, &dropped};
	int seen = VALUE_SET;
	const struct reader_sink sink = {&seen, take_last_state};
	struct reader_handle *h;
	struct owner o;

	need_duckdb();
	dropped = (Synod__Definition__Field){
		.name = old, .former = id.former, .is_retired = 1};
	definition = (Synod__Definition__Table){.fields = both, .n_fields = 2};
	side.columns = columns;
	assert_int_equal(take_over(&o, 1, 0), 0);
	assert_int_equal(write_next(&o), 0);
	kind->apply.close(o.handle);

	assert_int_equal(kind->read.open(&o.setup.target, &table, &h, &e), 0);
	assert_int_equal(kind->read.next(h, 1, &sink, &e), 1);
	kind->read.close(h);

	assert_int_equal(seen, VALUE_NULL);
}

static void test_absent_value_is_not_written_as_null(void **state)
{
	static char name[] = "id", other[] = "n", *columns[] = {name, other};
	static Synod__Definition__Field added, *both[] = {&id, &added};
	struct value values[] = {{VALUE_SET, VALUE_INT64, .i64 = 1},
				 {VALUE_SET, VALUE_INT64, .i64 = 7}};
	const struct apply_row backfill = {
		.kind = TXN_BACKFILL,
		.change = {.op = CHANGE_PATCH, .n_values = 2, .is_early = true},
		.values = values};
	int seen = VALUE_NULL;
	const struct reader_sink sink = {&seen, take_last_state};
	struct reader_handle *h;
	struct owner o;

	need_duckdb();
	added = id;
	added.is_key = 0;
	definition = (Synod__Definition__Table){.fields = both, .n_fields = 2};
	side.columns = columns;
	assert_int_equal(take_over(&o, 1, 0), 0);
	assert_int_equal(write_next(&o), 0);
	assert_int_equal(write_row(&o, backfill), 0);
	assert_int_equal(write_next(&o), 0);
	assert_int_equal(write_change(&o, CHANGE_PUT, 4), 0);
	assert_int_equal(write_change(&o, CHANGE_DELETE, 4), 0);
	values[0].i64 = 4;
	assert_int_equal(write_row(&o, backfill), 0);
	values[0].i64 = 2;
	assert_int_equal(write_row(&o, backfill), 0);
	kind->apply.close(o.handle);

	assert_int_equal(sum_of_ids(&o), 1);
	assert_int_equal(kind->read.open(&o.setup.target, &table, &h, &e), 0);
	assert_int_equal(kind->read.next(h, 1, &sink, &e), 1);
	kind->read.close(h);
	assert_int_equal(seen, VALUE_SET);
}

static void test_missing_library_is_named(void **state)
{
	static char nowhere[] = BUILD_DIR "/none.so";
	struct owner o;

	choose_duckdb();
	library.value = nowhere;

	assert_int_equal(take_over(&o, 1, 0), ERR_INVALID);
	assert_non_null(strstr(e.text, "none.so"));
	assert_non_null(strstr(e.text, "the option `library`"));
}

/* The check has one finding that stands in the way, with these words. */
static void assert_refused(const struct connector_table *tables, size_t n,
			   const char *words)
{
	const struct connector_target t = {.connection = &connection};
	struct arena arena;
	struct connector_findings found = {.arena = &arena};
	size_t n_fatal = 0;

	arena_init(&arena, PATH_BYTES);
	assert_int_equal(kind->check(&t, tables, n, &found, &e), 0);
	for (size_t i = 0; i < found.n; i++) {
		if (!found.list[i].is_fatal)
			continue;
		assert_non_null(strstr(found.list[i].text, words));
		n_fatal++;
	}
	assert_int_equal(n_fatal, 1);
	arena_free(&arena);
}

static void test_two_tables_are_not_one_in_duckdb(void **state)
{
	static char small[] = "item", large[] = "main.\"Item\"";
	Synod__Definition__Side other = side;
	const struct connector_table both[] = {
		table, {.table = &definition, .side = &other}};

	need_duckdb();
	side.table = small;
	other.table = large;

	assert_refused(both, 2, "and item as the same table");
}

static void test_check_looks_into_the_file_of_duckdb(void **state)
{
	struct owner o;

	need_duckdb();
	assert_int_equal(take_over(&o, 1, 0), 0);
	kind->apply.close(o.handle);

	side.is_target = true;
	id.type = VALUE_UUID;
	assert_refused(&table, 1, "column id has type BIGINT");
	put_file("mart.duckdb", "a note");
	assert_refused(&table, 1, "check the option `path`");
}

static void test_deleted_rows_need_their_flag(void **state)
{
	static char name[] = "deleted", none[] = "none";

	need_duckdb();
	more = (Synod__Definition__Option){.name = name, .value = none};
	connection.n_options = 3;

	assert_refused(&table, 1, "set `deletes: remove`");
}

/* That class is of one table: a comparison goes on with the others. */
static void test_table_with_a_decimal_key_is_not_read(void **state)
{
	const struct connector_target t = {.connection = &connection};
	struct reader_handle *h;

	need_duckdb();
	put_file("mart.duckdb", "");
	id.type = VALUE_DECIMAL;

	assert_int_equal(kind->read.open(&t, &table, &h, &e), ERR_SCHEMA);
}

static void test_url_is_no_folder(void **state)
{
	static char url[] = "gs://lake/cdc";
	struct owner o;

	path.value = url;

	assert_int_equal(take_over(&o, 1, 0), ERR_INVALID);
	assert_non_null(strstr(e.text, "s3://BUCKET/PREFIX"));
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_older_owner_of_files_is_fenced),
		TEST(test_record_that_is_made_anew_moves_nothing),
		TEST(test_what_is_committed_is_moved_by_the_next_owner),
		TEST(test_full_disk_leaves_nothing),
		TEST(test_folder_of_another_host_gets_nothing),
		TEST(test_broken_record_is_refused),
		TEST(test_older_owner_of_duckdb_is_fenced),
		TEST(test_flagged_row_stays_deleted_under_other_options),
		TEST(test_column_that_was_dropped_is_read_as_null),
		TEST(test_absent_value_is_not_written_as_null),
		TEST(test_missing_library_is_named),
		TEST(test_two_tables_are_not_one_in_duckdb),
		TEST(test_check_looks_into_the_file_of_duckdb),
		TEST(test_deleted_rows_need_their_flag),
		TEST(test_table_with_a_decimal_key_is_not_read),
		TEST(test_url_is_no_folder),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
