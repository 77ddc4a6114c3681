/* The statements name the file by its descriptor and columns by their position,
 * so no text from the file or its name becomes SQL. */
#include "connectors/duckdb/scan.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/budget.h"
#include "connectors/duckdb/duck.h"
#include "connectors/duckdb/duck_calls.h"

enum {
	SCAN_INLINE_BYTES = 12,
	SCAN_SQL_BYTES = 320,
	SCAN_MEMORY_BYTES = 1 << 30
};

/* A value of type VARCHAR or BLOB in a vector. */
struct scan_string {
	uint32_t len;
	uint8_t text[SCAN_INLINE_BYTES]; /* if longer: 4 bytes, and a pointer */
};

struct scan_vector {
	const struct scan_string *values;
	const uint64_t *validity; /* NULL: no value is NULL */
};

struct duck_scan {
	struct duck_calls calls;
	void *database, *connection, *statement, *chunk;
	struct duck_result result;
	bool has_result, has_json;
	char path[32];
	struct arena arena;
	struct duck_scan_column *columns;
	struct scan_vector *vectors;
	size_t width;
	uint64_t n_declared, n_read;
	size_t row, n_chunk_rows;
};

int duck_scan_check(const char *library, struct err *e)
{
	struct duck_calls calls;

	if (duck_load(&calls, library ? library : "", e) == 0)
		return 0;
	err_wrap(e, "Parquet needs DuckDB's library");
	e->code = ERR_DATA;
	return ERR_DATA;
}

static int refuse_scan(const char *why, struct err *e)
{
	why = why ? why : "DuckDB gave no reason";
	const size_t len = strcspn(why, "\n");

	if (strstr(why, "Input/output error") ||
	    strstr(why, "Stale file handle") || strstr(why, "timed out") ||
	    strstr(why, "Too many open files"))
		return err_set(e, ERR_IO, "%.200s", why);
	if (strstr(why, "Out of Memory"))
		return err_set(
			e, ERR_DATA,
			"reading the Parquet file needs more than 1 GiB of memory; "
			"write it with smaller row groups");
	return err_set(
		e, ERR_DATA,
		"the Parquet file is corrupt, encrypted or unsupported (%.*s); "
		"copy or export it again",
		(int)(len < 160 ? len : 160), why);
}

static void drop_result(struct duck_scan *s)
{
	if (s->chunk)
		s->calls.destroy_data_chunk(&s->chunk);
	if (s->has_result)
		s->calls.destroy_result(&s->result);
	s->has_result = false;
	s->chunk = NULL;
	s->row = s->n_chunk_rows = 0;
}

/* e may be NULL. */
static int run_query(struct duck_scan *s, const char *sql, struct err *e)
{
	drop_result(s);
	s->has_result = true;
	return s->calls.query(s->connection, sql, &s->result)
		       ? refuse_scan(s->calls.result_error(&s->result), e)
		       : 0;
}

static const char *result_text(struct duck_scan *s, size_t column, size_t row)
{
	char *text = s->calls.value_varchar(&s->result, column, row);
	const char *copy = arena_strdup(&s->arena, text ? text : "");

	s->calls.free(text);
	return copy;
}

static int open_database(struct duck_scan *s, struct err *e)
{
	const size_t half_bytes = budget_limit_bytes() / 2;
	char memory[32];

	(void)snprintf(memory, sizeof memory, "%zuMiB",
		       (half_bytes < SCAN_MEMORY_BYTES ? half_bytes
						       : SCAN_MEMORY_BYTES) >>
			       20);
	const char *const settings[][2] = {
		{"threads", "1"},
		{"max_memory", memory},
		{"temp_directory", ""},
		{"autoinstall_known_extensions", "false"},
		{"autoload_known_extensions", "false"}};
	const struct duck_calls *k = &s->calls;
	void *cfg = NULL;
	char *why = NULL;
	int rc = k->create_config(&cfg);

	for (size_t i = 0; !rc && i < sizeof settings / sizeof *settings; i++)
		rc = k->set_config(cfg, settings[i][0], settings[i][1]);
	if (rc || k->open_ext(NULL, &s->database, cfg, &why) ||
	    k->connect(s->database, &s->connection))
		rc = err_set(e, ERR_SYSTEM, "could not start DuckDB: %.300s",
			     why ? why : "it rejected a setting");
	k->destroy_config(&cfg);
	k->free(why);
	if (rc)
		return rc;
	/* These depend on the extensions that the library was built with. */
	(void)run_query(s, "SET TimeZone = 'UTC'", NULL);
	(void)run_query(s, "SET Calendar = 'gregorian'", NULL);
	(void)run_query(s, "SET enable_external_file_cache = false", NULL);
	s->has_json = run_query(s, "SELECT to_json([1])", NULL) == 0;
	return 0;
}

/* DuckDB would round a wider decimal to a double. */
static int read_metadata(struct duck_scan *s, struct err *e)
{
	char sql[SCAN_SQL_BYTES];

	snprintf(sql, sizeof sql,
		 "SELECT num_rows, (SELECT min(name) FROM parquet_schema('%s') "
		 "WHERE precision > 38) FROM parquet_file_metadata('%s')",
		 s->path, s->path);
	if (run_query(s, sql, e))
		return e->code;
	s->n_declared = strtoull(result_text(s, 0, 0), NULL, 10);
	const char *wide = result_text(s, 1, 0);

	return wide[0] ? err_set(e, ERR_DATA,
				 "column %.64s is a decimal of more than 38 digits, which would be rounded; "
				 "export it as a string",
				 wide)
		       : 0;
}

static enum duck_scan_kind select_column(const struct duck_scan *s, size_t i,
					 const char *type, struct sql *out)
{
	const bool is_nested = strchr(type, '[') ||
			       strncmp(type, "STRUCT", 6) == 0 ||
			       strncmp(type, "MAP", 3) == 0;
	const bool is_text = strcmp(type, "VARCHAR") == 0;
	const bool is_binary = strcmp(type, "BLOB") == 0;

	sql_add(out, i ? ", " : "SELECT ");
	if (is_nested && !s->has_json) {
		sql_add(out,
			"'this DuckDB library cannot convert nested values; use the build from duckdb.org'");
		return SCAN_UNREADABLE;
	}
	sql_add(out, "CAST(%s(#%zu) AS %s)", is_nested ? "to_json" : "", i + 1,
		is_binary ? "BLOB" : "VARCHAR");
	if (is_nested || strcmp(type, "BOOLEAN") == 0)
		return SCAN_JSON;
	return is_text ? SCAN_TEXT : is_binary ? SCAN_BINARY : SCAN_TYPED;
}

static int prepare_select(struct duck_scan *s, struct err *e)
{
	char describe[SCAN_SQL_BYTES];
	struct sql sql;

	snprintf(describe, sizeof describe,
		 "DESCRIBE SELECT * FROM read_parquet('%s')", s->path);
	if (run_query(s, describe, e))
		return e->code;
	s->width = s->calls.row_count(&s->result);
	s->columns = arena_zero(&s->arena, s->width + 1, sizeof *s->columns);
	s->vectors = arena_zero(&s->arena, s->width + 1, sizeof *s->vectors);
	sql_init(&sql);
	for (size_t i = 0; i < s->width; i++)
		s->columns[i] = (struct duck_scan_column){
			result_text(s, 0, i),
			select_column(s, i, result_text(s, 1, i), &sql)};
	sql_add(&sql, " FROM read_parquet('%s')", s->path);
	drop_result(s);
	const int rc =
		s->calls.prepare(s->connection, sql.text, &s->statement)
			? refuse_scan(s->calls.prepare_error(s->statement), e)
			: 0;

	sql_free(&sql);
	return rc;
}

int duck_scan_open(const char *library, int fd, struct duck_scan **out,
		   struct err *e)
{
	if (duck_scan_check(library, e))
		return ERR_DATA;
	struct duck_scan *s = mem_zero(1, sizeof *s);

	arena_init(&s->arena, 4096);
	snprintf(s->path, sizeof s->path, "/proc/self/fd/%d", fd);
	if (duck_load(&s->calls, library ? library : "", e) ||
	    open_database(s, e) || read_metadata(s, e) ||
	    prepare_select(s, e)) {
		duck_scan_close(s);
		return e->code;
	}
	*out = s;
	return 0;
}

void duck_scan_close(struct duck_scan *s)
{
	if (!s)
		return;
	drop_result(s);
	if (s->statement)
		s->calls.destroy_prepare(&s->statement);
	if (s->connection)
		s->calls.disconnect(&s->connection);
	if (s->database)
		s->calls.close(&s->database);
	arena_free(&s->arena);
	free(s);
}

size_t duck_scan_width(const struct duck_scan *s)
{
	return s->width;
}

const struct duck_scan_column *duck_scan_column(const struct duck_scan *s,
						size_t i)
{
	return &s->columns[i];
}

void duck_scan_rewind(struct duck_scan *s)
{
	drop_result(s);
	s->n_read = 0;
}

/* An error also ends the stream, so the rows are counted. */
static int end_scan(struct duck_scan *s, struct err *e)
{
	const char *why = s->calls.result_error(&s->result);
	char count[96];

	if (!why && s->n_read == s->n_declared)
		return 0;
	snprintf(count, sizeof count,
		 "%" PRIu64 " of its %" PRIu64 " rows could be read", s->n_read,
		 s->n_declared);
	return refuse_scan(why ? why : count, e);
}

static int fetch_rows(struct duck_scan *s, struct err *e)
{
	const struct duck_calls *k = &s->calls;

	if (!s->has_result) {
		s->has_result = true;
		if (k->execute_prepared_streaming(s->statement, &s->result))
			return refuse_scan(k->result_error(&s->result), e);
	}
	if (s->chunk)
		k->destroy_data_chunk(&s->chunk);
	s->chunk = k->fetch_chunk(s->result);
	s->row = 0;
	s->n_chunk_rows = s->chunk ? k->data_chunk_get_size(s->chunk) : 0;
	if (s->n_chunk_rows == 0)
		return end_scan(s, e);
	s->n_read += s->n_chunk_rows;
	for (size_t i = 0; i < s->width; i++) {
		void *vector = k->data_chunk_get_vector(s->chunk, i);

		s->vectors[i] =
			(struct scan_vector){k->vector_get_data(vector),
					     k->vector_get_validity(vector)};
	}
	return 1;
}

int duck_scan_next(struct duck_scan *s, struct err *e)
{
	return ++s->row < s->n_chunk_rows ? 1 : fetch_rows(s, e);
}

struct bytes duck_scan_value(const struct duck_scan *s, size_t i)
{
	const struct scan_vector *v = &s->vectors[i];

	if (v->validity && !(v->validity[s->row / 64] >> s->row % 64 & 1))
		return (struct bytes){0};
	const struct scan_string *string = &v->values[s->row];
	const uint8_t *data = string->text;

	if (string->len > SCAN_INLINE_BYTES)
		memcpy(&data, string->text + 4, sizeof data);
	return (struct bytes){data, string->len};
}
