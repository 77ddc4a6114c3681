/* Converts the values of a file's column to the type of the requested column.
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_PARQUET_CELL_DECODE_H
#define CONNECTORS_COMMON_PARQUET_CELL_DECODE_H

#include "connectors/common/parquet/footer_decode.h"

/* Holds a decimal with its sign, a leading zero and the point. */
struct parquet_cell_text {
	uint8_t data[WAREHOUSE_DIGITS_MAX + 3];
};

/* Fails with ERR_FORMAT unless from has the type of to, or one that Iceberg
 * promotes to it. */
int parquet_cell_check(const struct footer_column *from,
		       const struct warehouse_column *to, struct err *e);
/* Converts a value as page_next gives it. out borrows from plain or text.
 * Returns false if the value is not valid for its type. */
bool parquet_cell_decode(const struct footer_column *from,
			 const struct warehouse_column *to, struct bytes plain,
			 struct parquet_cell_text *text, struct value *out);

#endif
