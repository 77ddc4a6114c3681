/* Reads the rows of a table's Parquet file from its storage. One thread. */
#ifndef CONNECTORS_ICEBERG_SCAN_H
#define CONNECTORS_ICEBERG_SCAN_H

#include "connectors/common/parquet/reader.h"
#include "connectors/iceberg/table.h"

struct ice_scan {
	struct ice_table *table;
	const struct ice_file *file; /* NULL: the scan is closed */
	const struct warehouse_column *columns;
	size_t n;
	struct parquet_reader *reader;
	/* One value for each column, until the next call. A column that the
	 * file lacks is NULL. */
	struct value *row;
	uint64_t next; /* the position after that row */
};

/* Opens a file for the columns that `s` names, and closes the one that was
 * open. Set `table`, `columns` and `n` first, and zero the rest. */
int ice_scan_open(struct ice_scan *s, const struct ice_file *f, struct err *e);
void ice_scan_close(struct ice_scan *s);
/* Returns a closed scan of all columns, as the files have them. */
struct ice_scan ice_scan_of_rows(struct ice_table *t);
/* Likewise, of the columns that identify a row. */
struct ice_scan ice_scan_of_keys(struct ice_table *t,
				 const struct ice_binding *b);

/* Reads the row at a position, and opens the file if necessary. Ascending
 * positions are the cheapest. */
int ice_scan_read(struct ice_scan *s, const struct ice_file *f, uint64_t row,
		  struct err *e);
/* Reads the next row of the open file that is not deleted. Returns 1, or 0 at
 * the end. */
int ice_scan_next_live(struct ice_scan *s, struct err *e);

/* In a scan of the keys: does the last row lack a value of its key? */
bool ice_scan_lacks_key(const struct ice_scan *s, const struct ice_binding *b);

#endif
