/* Writes one Parquet file in memory: flat columns, row groups with statistics,
 * and pages compressed with zstd. A column with a field ID gets the types that
 * Iceberg requires. It holds the compressed file and the current pages.
 *
 * One thread; no I/O. */
#ifndef CONNECTORS_COMMON_PARQUET_WRITER_H
#define CONNECTORS_COMMON_PARQUET_WRITER_H

#include "connectors/common/warehouse/warehouse.h"

struct parquet;

/* Borrows the columns, none of which is an INTERVAL. */
struct parquet *parquet_new(const struct warehouse_column *columns, size_t n);
void parquet_free(struct parquet *p); /* NULL is allowed */

/* Takes one value for each column, as warehouse_fit leaves it. A value that is
 * not set is NULL, which must not happen in a required column. */
void parquet_add(struct parquet *p, const struct value *values);
size_t parquet_rows(const struct parquet *p);
/* The memory in use, in constant time. */
size_t parquet_bytes(const struct parquet *p);
/* Moves the file into out, replacing its contents. Afterward no row can be
 * added. */
void parquet_end(struct parquet *p, struct value_buf *out);

/* The metrics of a column for an Iceberg manifest. n_bytes is its compressed
 * size. The bounds exclude NaN and are in Iceberg's binary single-value
 * serialization; data == NULL means that there is no bound. Strings and
 * binaries are truncated to 16 characters or bytes, or to 1024 bytes in a key
 * column, and a truncated upper bound is incremented. */
struct parquet_stats {
	uint64_t n_nulls, n_nans, n_bytes;
	struct bytes lower, upper;
};
/* Valid after parquet_end and until parquet_free. */
struct parquet_stats parquet_stats(const struct parquet *p, size_t column);

#endif
