/* Warehouse: what the targets share that are read by analysts, and make their
 * own typed columns of what comes: files and DuckDB.
 *
 * Any thread; all lends from its arguments and from the arena. */
#ifndef CONNECTORS_COMMON_WAREHOUSE_WAREHOUSE_H
#define CONNECTORS_COMMON_WAREHOUSE_WAREHOUSE_H

#include "connectors/common/session/option.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/describe.h"

enum { WAREHOUSE_DIGITS_MAX = 38, WAREHOUSE_DECIMAL_BYTES = 16 };

/* They stand in the list of each such kind. */
/* clang-format off */
#define WAREHOUSE_OPTIONS \
	{.name = "every", .form = "DURATION", \
	 .doc = "How often buffered changes are written, as in 30s or 5m.", \
	 .preset = "30s"}, \
	{.name = "scale", \
	 .doc = "Scale (digits after the decimal point) for decimals whose " \
		"source declares no scale or a precision above 38. By " \
		"default, they are written as text.", \
	 .is_number = true, .max = WAREHOUSE_DIGITS_MAX - 1}
/* clang-format on */

struct warehouse_options {
	int64_t every_us;
	int scale; /* 0: none */
};
int warehouse_read_options(const struct option_source *s,
			   struct warehouse_options *out, struct err *e);

struct warehouse_column {
	const char *name;
	size_t field;
	/* TEXT also stands for each type that a warehouse does not have. */
	enum value_type type;
	int precision, scale; /* of a DECIMAL */
	int64_t max;          /* of an INT64 in fewer bits; else 0 */
	bool is_key;
	/* -- in Parquet files -- */
	int32_t id;       /* Iceberg's field ID; 0: none */
	bool is_required; /* it has no NULLs */
};
struct warehouse_table {
	const struct connector_table *of;
	const char *schema, *name; /* without quotes; schema may be NULL */
	struct warehouse_column *columns; /* those of the key first */
	size_t n, n_keys;
};
struct warehouse_table warehouse_table_of(const struct connector_table *t,
					  const struct warehouse_options *o,
					  struct arena *arena);
/* Is it a column of SQLite whose values each have a class of their own? */
bool warehouse_is_untyped(const Synod__Definition__Field *f);
/* For connector.check: says which numbers and times become texts. */
void warehouse_check_texts(const struct warehouse_table *t,
			   struct connector_findings *out);

/* One value for each column: what `values` tells, which has n_values in the
 * order of the fields or is NULL, and the key. */
void warehouse_values(const struct warehouse_table *t, struct bytes key,
		      const struct value *values, size_t n_values,
		      struct value *out);
/* A value that is told becomes NULL or one of the column's type. ERR_DATA: the
 * column would not give it back. */
int warehouse_fit(const struct warehouse_column *c, struct value *v,
		  struct arena *arena, struct err *e);
/* Of a decimal that fits: times ten to the scale, in two's complement, the
 * highest byte first. */
void warehouse_unscaled(const struct warehouse_column *c, struct bytes decimal,
			uint8_t out[WAREHOUSE_DECIMAL_BYTES]);
/* Of a date, or a time with a date, that fits: the number as DuckDB has it,
 * whose infinities are others than ours. */
int64_t warehouse_moment(const struct value *v);

/* The row at this place of a group is refused for the reason in why. */
void warehouse_reject(struct apply_rejects *rejects, size_t row,
		      const struct err *why);
/* The error of a target that has less than the cluster knows it to have. Its
 * class has the task tried on other nodes. */
int warehouse_is_elsewhere(const char *path, struct err *e);
/* For connector.check: is a path on a disk of this host alone? It warns so, and
 * of one that is full. */
bool warehouse_check_host(const char *folder, struct connector_findings *out);

#endif
