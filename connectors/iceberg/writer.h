/* Writes rows into new data files of a table, and stages these. Each partition
 * has its own file, which is kept in memory until it is complete. One thread.
 */
#ifndef CONNECTORS_ICEBERG_WRITER_H
#define CONNECTORS_ICEBERG_WRITER_H

#include "connectors/common/parquet/writer.h"
#include "connectors/iceberg/table.h"

/* What the open files may take together, and so the size of a full file. */
enum { ICE_WRITER_BYTES = 56 << 20 };

/* Set `table`, and zero the rest. */
struct ice_writer {
	struct ice_table *table;
	struct map *open; /* from a partition to its struct parquet */
	struct value_buf partition;
	size_t n_bytes;
};

/* The row has a value for each column, as ice_value_fit leaves it. */
int ice_writer_add(struct ice_writer *w, const struct value *row,
		   struct err *e);
/* Stages the open files unless `rc` is an error, and frees the writer. Returns
 * `rc`, or else its own result. */
int ice_writer_end(struct ice_writer *w, int rc, struct err *e);

/* Stores the file that a Parquet writer has made, and frees the writer. `f` has
 * its content, spec and partition, and is added to the table's files. */
int ice_writer_store(struct ice_table *t, struct parquet *p, struct ice_file *f,
		     struct err *e);

/* The columns of a position delete file. */
enum { ICE_DELETE_PATH, ICE_DELETE_POSITION, ICE_DELETE__COLUMNS };
extern const struct warehouse_column ice_delete_columns[ICE_DELETE__COLUMNS];

#endif
