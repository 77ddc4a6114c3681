/* What a reader needs of a footer: the types of the requested columns, and
 * where their chunks are. Pure; any thread. */
#ifndef CONNECTORS_COMMON_PARQUET_FOOTER_DECODE_H
#define CONNECTORS_COMMON_PARQUET_FOOTER_DECODE_H

#include "connectors/common/parquet/format.h"
#include "connectors/common/warehouse/warehouse.h"

/* A column as the file declares it. */
struct footer_column {
	bool is_present, is_nested, is_optional, is_unsigned;
	size_t leaf; /* its place among the chunks of a row group */
	struct parquet_type type;
	enum logical logical; /* also derived from a converted type */
	enum time_unit unit;
	uint32_t precision, scale;
};
/* It lies within the file's data. */
struct footer_chunk {
	uint64_t offset, len;
	uint32_t codec;
};
struct footer_group {
	uint64_t first_row, n_rows;  /* n_rows > 0 */
	struct footer_chunk *chunks; /* one for each requested column */
};

struct footer {
	/* -- set by the caller, who zeroes the rest -- */
	const struct warehouse_column *wanted;
	size_t n;
	uint64_t data_end; /* the offset of the footer */
	/* -- set by footer_decode -- */
	struct footer_column *columns; /* one for each of wanted */
	struct footer_group *groups;
	size_t n_groups;
	uint64_t n_rows;
	bool has_ids; /* any column has a field ID */
};

/* Borrows nothing from encoded. Clear f after a failure too. */
int footer_decode(struct footer *f, struct bytes encoded, struct err *e);
void footer_clear(struct footer *f);

#endif
