#include "connectors/common/parquet/writer.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/parquet/codec.h"
#include "connectors/common/parquet/footer_encode.h"

enum { GROUP_BYTES = 8 << 20, GROUP_ROWS = 128 << 10 };

/* One column over all finished row groups. */
struct column_total {
	struct bounds bounds;
	uint64_t n_bytes;
	struct encoded_bounds encoded; /* set by parquet_end */
};

struct parquet {
	const struct warehouse_column *columns;
	size_t n;
	struct value_buf file; /* the finished row groups */
	struct footer_groups groups;
	struct column_total *totals;
	struct chunk *chunks; /* of the current row group */
	size_t n_group_rows;
	size_t chunks_memory;
	bool has_ended;
};

struct parquet *parquet_new(const struct warehouse_column *columns, size_t n)
{
	struct parquet *p = mem_zero(1, sizeof *p);

	*p = (struct parquet){.columns = columns,
			      .n = n,
			      .totals = mem_zero(n, sizeof *p->totals),
			      .chunks = mem_zero(n, sizeof *p->chunks)};
	for (size_t i = 0; i < n; i++) {
		p->chunks[i].column = &columns[i];
		p->chunks[i].type = footer_type_of(&columns[i]);
	}
	put_raw(&p->file, PARQUET_MAGIC);
	return p;
}

void parquet_free(struct parquet *p)
{
	if (!p)
		return;
	for (size_t i = 0; i < p->n; i++) {
		chunk_clear(&p->chunks[i]);
		bounds_clear(&p->totals[i].bounds);
		value_buf_free(&p->totals[i].encoded.lower);
		value_buf_free(&p->totals[i].encoded.upper);
	}
	value_buf_free(&p->file);
	value_buf_free(&p->groups.encoded);
	free(p->chunks);
	free(p->totals);
	free(p);
}

static void end_group(struct parquet *p)
{
	struct chunk_summary *summaries = mem_zero(p->n, sizeof *summaries);

	for (size_t i = 0; i < p->n; i++)
		summaries[i] = chunk_end(&p->chunks[i], &p->file);
	footer_add_group(&p->groups, p->chunks, summaries, p->n,
			 p->n_group_rows);
	for (size_t i = 0; i < p->n; i++) {
		p->totals[i].n_bytes += summaries[i].len;
		bounds_merge(&p->totals[i].bounds, &p->columns[i],
			     &p->chunks[i].bounds);
		chunk_clear(&p->chunks[i]);
	}
	free(summaries);
	p->n_group_rows = p->chunks_memory = 0;
}

void parquet_add(struct parquet *p, const struct value *values)
{
	size_t plain_bytes = 0, memory = 0;

	CHECK(!p->has_ended);
	for (size_t i = 0; i < p->n; i++) {
		struct chunk *c = &p->chunks[i];

		chunk_add(c, &values[i]);
		plain_bytes += c->plain_bytes + c->values.len;
		memory += chunk_memory(c);
	}
	p->chunks_memory = memory;
	if (++p->n_group_rows == GROUP_ROWS || plain_bytes >= GROUP_BYTES)
		end_group(p);
}

size_t parquet_rows(const struct parquet *p)
{
	return p->groups.n_rows + p->n_group_rows;
}

size_t parquet_bytes(const struct parquet *p)
{
	return sizeof *p + p->n * (sizeof *p->chunks + sizeof *p->totals) +
	       p->file.cap + p->groups.encoded.cap + p->chunks_memory;
}

void parquet_end(struct parquet *p, struct value_buf *out)
{
	struct value_buf footer = {0};

	CHECK(!p->has_ended);
	p->has_ended = true;
	if (p->n_group_rows)
		end_group(p);
	for (size_t i = 0; i < p->n; i++)
		p->totals[i].encoded =
			bounds_encode(&p->totals[i].bounds, &p->columns[i],
				      p->chunks[i].type, BOUNDS_ICEBERG);
	footer_encode(p->columns, p->n, &p->groups, &footer);
	parquet_put_u32(&footer, footer.len);
	put_raw(&footer, PARQUET_MAGIC);
	parquet_reserve(&p->file, footer.len);
	put_bytes(&p->file, value_buf_view(&footer));
	value_buf_free(&footer);
	value_buf_free(&p->groups.encoded);
	value_buf_free(out);
	*out = p->file;
	p->file = (struct value_buf){0};
}

struct parquet_stats parquet_stats(const struct parquet *p, size_t column)
{
	CHECK(p->has_ended);
	CHECK(column < p->n);
	const struct column_total *t = &p->totals[column];

	return (struct parquet_stats){t->bounds.n_nulls, t->bounds.n_nans,
				      t->n_bytes,
				      value_buf_view(&t->encoded.lower),
				      value_buf_view(&t->encoded.upper)};
}
