/* Sheet: one file of changes of a table while it is made, in memory and in any
 * of the formats. One thread; no I/O. */
#ifndef CONNECTORS_FILES_SHEET_H
#define CONNECTORS_FILES_SHEET_H

#include "connectors/common/parquet/writer.h"

/* In CSV, a text that begins with one of these gets an apostrophe before it. */
#define SHEET_GUARDED "=+-@\t\r\n'"

enum sheet_format { SHEET_NDJSON, SHEET_CSV, SHEET_PARQUET, SHEET__N };

/* Our own columns, behind those of the table. */
enum sheet_own {
	SHEET_OP,
	SHEET_SEQUENCE,
	SHEET_INDEX,
	SHEET_TIME,
	SHEET_UNCHANGED,
	SHEET__OWN
};

struct sheet_style {
	enum sheet_format format;
	bool guards_formulas, quotes_numbers;
	/* Parquet has its types UUID and TIME, which Spark refuses. */
	bool has_native_types;
};

struct sheet_layout {
	struct sheet_style style;
	struct warehouse_table table;
	struct warehouse_column *columns; /* the table's, and ours */
	size_t n;
};
/* ERR_INVALID: a column is called like one of ours. Lives in the arena. */
int sheet_lay_out(const struct warehouse_table *t,
		  const struct sheet_style *style, struct arena *arena,
		  struct sheet_layout *out, struct err *e);

struct sheet {
	const struct sheet_layout *layout; /* borrowed */
	struct parquet *parquet;
	struct value_buf text;
	size_t n_rows;
};
void sheet_init(struct sheet *s, const struct sheet_layout *layout);
void sheet_clear(struct sheet *s);

/* One value a column; they may be changed. ERR_DATA: the format does not hold
 * one, and nothing was added. */
int sheet_add(struct sheet *s, struct value *values, struct arena *arena,
	      struct err *e);
/* The memory that it takes. */
size_t sheet_bytes(const struct sheet *s);
/* The file, until sheet_clear. Nothing can be added. */
struct bytes sheet_end(struct sheet *s);

#endif
