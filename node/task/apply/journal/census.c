/* A table without a key is emptied and loaded again. The rows that its source
 * has will return, so they need no journal entry. A row that the census lacks
 * is merely journaled without need, so errors and the limit just end it. */
#include <stdlib.h>

#include "connectors/common/table/mapping.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/condition.h"
#include "node/task/convert.h"

enum { CENSUS_ROWS_MAX = 4 << 20, READ_ROWS = 1000 };

struct census {
	struct apply *a;
	const Synod__Definition__Table *table; /* as the target has it */
	const struct connector *connector;
	struct connector_target source;
	struct connector_table source_table;
	struct reader_handle *reader; /* NULL: the census is complete */
	/* Sorted once it is complete. The lowest bit is set until the row is
	 * taken, which keeps that order. */
	uint64_t *digests;
	size_t n, cap;
	struct arena arena, scratch;
};

struct census *census_open(struct apply *a, const struct connector_table *t)
{
	const struct catalog *catalog = a->spec->catalog;
	const Synod__Definition__Side *side = t->table->sides[0];
	const struct connector *k =
		task_connector(a->spec, a->ports, side->connection_id);
	struct census *c = mem_zero(1, sizeof *c);
	struct err e = {0};

	c->a = a;
	c->table = t->table;
	arena_init(&c->arena, 4096);
	arena_init(&c->scratch, 65536);
	c->source = a->spec->target;
	c->source.connection = catalog_connection(catalog, side->connection_id);
	c->source_table = (struct connector_table){
		.table = mapping_table(
			catalog_table(catalog, t->table->id)->table, side,
			&c->arena),
		.side = side,
		.may_odd = true};
	condition_open(&c->source_table, a->spec->scripts);
	if (!k || !k->read.open || side->n_mappings)
		return c;
	c->connector = translate_side(k, side);
	(void)c->connector->read.open(&c->source, &c->source_table, &c->reader,
				      &e);
	return c;
}

void census_close(struct census *c)
{
	if (!c)
		return;
	if (c->reader)
		c->connector->read.close(c->reader);
	condition_close(&c->source_table);
	arena_free(&c->arena);
	arena_free(&c->scratch);
	free(c->digests);
	free(c);
}

static void count_row(void *ctx, const struct reader_row *row)
{
	struct census *c = ctx;
	const struct convert_row from = {c->table->id, row->values,
					 row->n_values, &c->scratch};
	struct reader_row converted = *row;
	struct err e = {0};

	arena_clear(&c->scratch);
	if (!row->is_in || c->n == CENSUS_ROWS_MAX ||
	    convert_values(c->a->convert, CONVERT_TO_SIDE, &from,
			   &converted.values, &e))
		return;
	const struct layout_row copy = layout_row_copy(&converted, &c->scratch);

	c->digests = mem_room(c->digests, c->n, &c->cap, sizeof *c->digests);
	c->digests[c->n++] = layout_row_digest(c->table, &copy) | 1U;
}

static int compare_digests(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

bool census_step(struct census *c)
{
	const struct reader_sink sink = {c, count_row};
	struct err e = {0};

	if (!c->reader)
		return false;
	if (c->connector->read.next(c->reader, READ_ROWS, &sink, &e) > 0 &&
	    c->n < CENSUS_ROWS_MAX)
		return true;
	c->connector->read.close(c->reader);
	c->reader = NULL;
	if (c->n)
		qsort(c->digests, c->n, sizeof *c->digests, compare_digests);
	return false;
}

bool census_take(struct census *c, uint64_t digest)
{
	size_t low = 0, high = c->n;

	digest |= 1U;
	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (c->digests[middle] < digest)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == c->n || c->digests[low] != digest)
		return false;
	c->digests[low]--;
	return true;
}
