/* Reads the flat columns of a Parquet file row by row, whichever engine wrote
 * it. It holds about 16 MiB of the file, and the dictionary and one page of
 * each requested column.
 *
 * Malformed input fails with ERR_CORRUPT, and a codec, encoding or column type
 * that cannot be read with ERR_FORMAT. Errors of the input are returned
 * unchanged. One thread; all I/O goes through the input. */
#ifndef CONNECTORS_COMMON_PARQUET_READER_H
#define CONNECTORS_COMMON_PARQUET_READER_H

#include "connectors/common/warehouse/warehouse.h"

struct parquet_input {
	void *ctx;
	uint64_t size;
	/* Replaces the contents of out with exactly len bytes. The reader makes
	 * few calls, because each may be a network request. */
	int (*read)(void *ctx, uint64_t offset, size_t len,
		    struct value_buf *out, struct err *e);
};

struct parquet_reader;

/* Copies *in and borrows the columns. They are matched by field ID, or by name
 * if the file or the column has none. Iceberg's type promotions are allowed. */
int parquet_reader_open(const struct parquet_input *in,
			const struct warehouse_column *columns, size_t n,
			struct parquet_reader **out, struct err *e);
/* Returns 1 with one value for each column, or 0 at the end. The values are as
 * warehouse_fit leaves them, and valid until the next call. A column that the
 * file lacks is VALUE_ABSENT. After an error, the same row is tried again. */
int parquet_reader_next(struct parquet_reader *r, struct value *out,
			struct err *e);
/* Sets the next row, counted from 0. Skipped row groups are not fetched, and
 * skipped pages are not decompressed. */
void parquet_reader_seek(struct parquet_reader *r, uint64_t row);
uint64_t parquet_reader_rows(const struct parquet_reader *r);
bool parquet_reader_has_ids(const struct parquet_reader *r);
void parquet_reader_close(struct parquet_reader *r); /* NULL is allowed */

#endif
