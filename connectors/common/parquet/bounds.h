/* The smallest and largest value of a column, and their encodings in Parquet's
 * statistics and in Iceberg's manifests. Pure; any thread. */
#ifndef CONNECTORS_COMMON_PARQUET_BOUNDS_H
#define CONNECTORS_COMMON_PARQUET_BOUNDS_H

#include "connectors/common/parquet/format.h"
#include "connectors/common/warehouse/warehouse.h"

/* Zero it before use. */
struct bounds {
	uint64_t n_nulls, n_nans;
	bool has_values;
	parquet_number min, max;               /* of numbers */
	struct value_buf min_bytes, max_bytes; /* of strings: their prefixes */
};
void bounds_clear(struct bounds *b);

static inline void bounds_add_number(struct bounds *b, parquet_number n)
{
	if (!b->has_values || n < b->min)
		b->min = n;
	if (!b->has_values || n > b->max)
		b->max = n;
	b->has_values = true;
}
void bounds_add_real(struct bounds *b, double d);
void bounds_add_bytes(struct bounds *b, const struct warehouse_column *c,
		      struct bytes value);
void bounds_merge(struct bounds *b, const struct warehouse_column *c,
		  const struct bounds *other);

enum bounds_format { BOUNDS_PARQUET, BOUNDS_ICEBERG };
struct encoded_bounds {
	struct value_buf lower, upper; /* data == NULL: no bound */
	bool is_lower_exact, is_upper_exact;
};
/* The caller frees both buffers. */
struct encoded_bounds bounds_encode(const struct bounds *b,
				    const struct warehouse_column *c,
				    struct parquet_type type,
				    enum bounds_format format);

#endif
