#include "connectors/postgres/attnum.h"

#include <string.h>

enum { COST_DROPPED = 1, COST_TYPE = 2, COST_NAME = 4, IMPOSSIBLE = 1 << 20 };

static bool is_name(const char *known, const char *name)
{
	return known && strcmp(known, name) == 0;
}

static int cost_of_match(const struct attnum_candidate *c,
			 const struct pgoutput_column *column)
{
	const bool has_name = is_name(c->old_name, column->name) ||
			      is_name(c->name, column->name);
	const bool may_have_type = (!c->old_type && !c->type) ||
				   c->old_type == column->type_oid ||
				   c->type == column->type_oid;

	if (c->is_generated && !has_name)
		return IMPOSSIBLE;
	return (has_name ? 0 : COST_NAME) + (may_have_type ? 0 : COST_TYPE) +
	       (c->is_dropped_earlier ? COST_DROPPED : 0);
}

/* A column that still exists is missing only before it is added, and then no
 * column with a higher number exists. */
static bool may_skip(const struct attnum_candidate *c, bool is_after_last)
{
	return !c->name || c->is_generated || (is_after_last && !c->old_name);
}

/* least[i * width + j] is the least cost of assigning the columns from i on,
 * after j candidates have been skipped. */
struct costs {
	const struct attnum_question *q;
	size_t width;
	int *least;
};

static int cost_if_matched(const struct costs *x, size_t i, size_t j)
{
	if (i == x->q->n_columns)
		return j + 1 == x->width ? 0 : IMPOSSIBLE;
	return cost_of_match(&x->q->candidates[i + j], &x->q->columns[i]) +
	       x->least[(i + 1) * x->width + j];
}

static int cost_if_skipped(const struct costs *x, size_t i, size_t j)
{
	if (j + 1 == x->width ||
	    !may_skip(&x->q->candidates[i + j], i == x->q->n_columns))
		return IMPOSSIBLE;
	return x->least[i * x->width + j + 1];
}

struct attnum_answer *pg_attnum_assign(const struct attnum_question *q,
				       struct arena *arena)
{
	if (q->n_candidates < q->n_columns)
		return NULL;
	struct costs x = {q, q->n_candidates - q->n_columns + 1, NULL};

	x.least = arena_zero(arena, (q->n_columns + 1) * x.width,
			     sizeof *x.least);
	for (size_t i = q->n_columns + 1; i-- > 0;)
		for (size_t j = x.width; j-- > 0;) {
			const int matched = cost_if_matched(&x, i, j);
			const int skipped = cost_if_skipped(&x, i, j);

			x.least[i * x.width + j] =
				matched < skipped ? matched : skipped;
		}
	if (x.least[0] >= IMPOSSIBLE)
		return NULL;
	struct attnum_answer *answers =
		arena_zero(arena, q->n_columns + 1, sizeof *answers);

	/* All best assignments lie between the lowest and the highest one. */
	for (size_t i = 0, low = 0, high = 0; i < q->n_columns; i++) {
		while (cost_if_skipped(&x, i, low) <
		       cost_if_matched(&x, i, low))
			low++;
		while (cost_if_skipped(&x, i, high) <=
		       cost_if_matched(&x, i, high))
			high++;
		answers[i] = (struct attnum_answer){&q->candidates[i + low],
						    low != high};
	}
	return answers;
}
