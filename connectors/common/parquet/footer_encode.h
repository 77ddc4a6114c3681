/* The schema and the footer of a file that is being written. Pure; any thread.
 */
#ifndef CONNECTORS_COMMON_PARQUET_FOOTER_ENCODE_H
#define CONNECTORS_COMMON_PARQUET_FOOTER_ENCODE_H

#include "connectors/common/parquet/chunk.h"

/* How the values of a column are stored. */
struct parquet_type footer_type_of(const struct warehouse_column *c);

/* The row groups so far, already encoded. Zero it; free encoded. */
struct footer_groups {
	struct value_buf encoded;
	size_t n, n_rows;
};
/* Adds a row group of n chunks that have ended. */
void footer_add_group(struct footer_groups *g, const struct chunk *chunks,
		      const struct chunk_summary *summaries, size_t n,
		      size_t n_rows);
/* Appends the FileMetaData. */
void footer_encode(const struct warehouse_column *columns, size_t n,
		   const struct footer_groups *g, struct value_buf *out);

#endif
