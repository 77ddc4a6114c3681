/* Parquet: one file in memory, of one row group with flat, optional columns;
 * plain pages that zstd has packed. One thread; no I/O. */
#ifndef CONNECTORS_COMMON_PARQUET_WRITER_H
#define CONNECTORS_COMMON_PARQUET_WRITER_H

#include "connectors/common/warehouse/warehouse.h"

struct parquet;

/* Borrows the columns, none of which is an INTERVAL. */
struct parquet *parquet_new(const struct warehouse_column *columns, size_t n);
void parquet_free(struct parquet *p); /* NULL is allowed */

/* One value a column, as warehouse_fit leaves it. What is not set is NULL. */
void parquet_add(struct parquet *p, const struct value *values);
/* The memory that it takes. */
size_t parquet_bytes(const struct parquet *p);
/* The file, into an empty buffer. It can only be freed afterwards. */
void parquet_end(struct parquet *p, struct value_buf *out);

#endif
