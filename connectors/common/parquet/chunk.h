/* A column chunk that is being written: the pages of one column in one row
 * group. One thread; no I/O. */
#ifndef CONNECTORS_COMMON_PARQUET_CHUNK_H
#define CONNECTORS_COMMON_PARQUET_CHUNK_H

#include "connectors/common/parquet/bounds.h"

/* Zero it, and set column and type. */
struct chunk {
	const struct warehouse_column *column;
	struct parquet_type type;
	struct bounds bounds;
	struct value_buf pages; /* the finished data pages */
	size_t plain_bytes;     /* their size before compression */
	/* -- the current page -- */
	struct value_buf levels, values;
	size_t n_values, n_set;
	/* Strings are indexes into a dictionary until that overflows. The
	 * column is then plain for the rest of the file. */
	struct chunk_dictionary *dictionary;
	bool has_overflowed;
};

/* What the footer says about a finished chunk. */
struct chunk_summary {
	size_t offset, data_offset; /* they differ if it has a dictionary */
	size_t len, plain_bytes;
};

void chunk_add(struct chunk *c, const struct value *v);
/* The allocated memory, in bytes. */
size_t chunk_memory(const struct chunk *c);
/* Appends the chunk to the file. Only its bounds remain. */
struct chunk_summary chunk_end(struct chunk *c, struct value_buf *file);
/* Frees its memory, and leaves it ready for the next row group. */
void chunk_clear(struct chunk *c);

#endif
