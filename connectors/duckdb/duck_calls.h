/* The C interface of DuckDB 1, as far as we use it. For duck.c and scan.c. */
#ifndef CONNECTORS_DUCKDB_DUCK_CALLS_H
#define CONNECTORS_DUCKDB_DUCK_CALLS_H

#include <stdbool.h>
#include <stdint.h>

struct duck_result {
	uint64_t numbers[3];
	void *pointers[3];
};
struct days {
	int32_t n;
};
struct micros {
	int64_t n;
};
struct interval {
	int32_t months, days;
	int64_t us;
};

/* An int is 0 for success. */
/* clang-format off */
#define CALLS(X) \
	X(const char *, library_version, (void)) \
	X(int, create_config, (void **)) \
	X(int, set_config, (void *, const char *, const char *)) \
	X(void, destroy_config, (void **)) \
	X(int, open_ext, (const char *, void **, void *, char **)) \
	X(void, close, (void **)) \
	X(int, connect, (void *, void **)) \
	X(void, disconnect, (void **)) \
	X(void, interrupt, (void *)) \
	X(void, free, (void *)) \
	X(int, query, (void *, const char *, struct duck_result *)) \
	X(const char *, result_error, (struct duck_result *)) \
	X(uint64_t, row_count, (struct duck_result *)) \
	X(uint64_t, column_count, (struct duck_result *)) \
	X(char *, value_varchar, (struct duck_result *, uint64_t, uint64_t)) \
	X(void, destroy_result, (struct duck_result *)) \
	X(int, prepare, (void *, const char *, void **)) \
	X(const char *, prepare_error, (void *)) \
	X(void, destroy_prepare, (void **)) \
	X(int, execute_prepared_streaming, (void *, struct duck_result *)) \
	X(void *, fetch_chunk, (struct duck_result)) \
	X(uint64_t, data_chunk_get_size, (void *)) \
	X(void *, data_chunk_get_vector, (void *, uint64_t)) \
	X(void *, vector_get_data, (void *)) \
	X(uint64_t *, vector_get_validity, (void *)) \
	X(void, destroy_data_chunk, (void **)) \
	X(int, appender_create_ext, \
	  (void *, const char *, const char *, const char *, void **)) \
	X(const char *, appender_error, (void *)) \
	X(int, appender_end_row, (void *)) \
	X(int, appender_flush, (void *)) \
	X(int, appender_destroy, (void **)) \
	X(int, append_null, (void *)) \
	X(int, append_bool, (void *, bool)) \
	X(int, append_int64, (void *, int64_t)) \
	X(int, append_uint64, (void *, uint64_t)) \
	X(int, append_float, (void *, float)) \
	X(int, append_double, (void *, double)) \
	X(int, append_date, (void *, struct days)) \
	X(int, append_time, (void *, struct micros)) \
	X(int, append_timestamp, (void *, struct micros)) \
	X(int, append_interval, (void *, struct interval)) \
	X(int, append_blob, (void *, const void *, uint64_t)) \
	X(int, append_varchar_length, (void *, const void *, uint64_t))

struct duck_calls {
/* The parts of a declaration cannot stand in brackets.
 * NOLINTNEXTLINE(bugprone-macro-parentheses) */
#define MEMBER(type, name, arguments) type (*name) arguments;
	CALLS(MEMBER)
};
/* clang-format on */

#endif
