#include "connectors/numbers.h"

#include <stdio.h>

enum {
	RANGES = 100, /* between what was before and the top */
	FEW = 10,
	MANY = 64, /* connections that there may be */
	/* The last part of a range is no room any more. */
	ROOM = 10,
	KEPT = 4, /* a part of what is above the top */
	/* Ranges there: of keys of 64 bits, and of others. */
	SMALL_LONG = 100000,
	SMALL = 10,
	SMALL_MAX = 1000,
};

/* Few ranges in turn last longer; ids that would share one need more. */
static uint32_t step_of(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < i; j++)
			if (t->sides[i]->connection_id % FEW ==
			    t->sides[j]->connection_id % FEW)
				return MANY;
	return FEW;
}

bool numbers_of(const struct connector_table *t, uint64_t max,
		struct numbers *out)
{
	/* What every program holds, also one that has only doubles. */
	static const struct numbers sizes[] = {
		{.max = ((uint64_t)1 << 53) - 1,
		 .block = 1000000000,
		 .top = 1000000000000},
		{.max = INT32_MAX, .block = 10000000, .top = 1000000000},
		{.max = 8388607, .block = 10000, .top = 1000000},
		{.max = INT16_MAX, .block = 100, .top = 10000},
	};
	const Synod__Definition__Field *key =
		t->table->n_fields ? t->table->fields[0] : NULL;
	size_t i = key && key->is_long ? 0 : 1;

	if (key && key->short_max && key->short_max < max)
		max = key->short_max;

	while (i < sizeof sizes / sizeof sizes[0] && sizes[i].max > max)
		i++;
	if (i == sizeof sizes / sizeof sizes[0])
		return false;
	*out = sizes[i];
	out->step = step_of(t->table);
	out->first = t->side->connection_id % out->step;
	if (out->first == 0) /* what was before is nobody's */
		out->first = out->step;
	return true;
}

uint64_t numbers_range(const struct numbers *n, uint32_t i)
{
	uint64_t at = (uint64_t)n->first + (uint64_t)i * n->step;

	return at < RANGES ? at * n->block : 0;
}

bool numbers_is_own(const struct numbers *n, uint64_t next)
{
	uint64_t range = next / n->block;

	return range > 0 && next < n->top &&
	       range % n->step == n->first % n->step &&
	       next % n->block < n->block - n->block / ROOM;
}

uint64_t numbers_high(const struct numbers *n)
{
	return n->top + n->first % n->step * n->block + 1;
}

/* What is never passed over: it is for the application alone. */
static uint64_t kept(const struct numbers *n)
{
	return n->max - (n->max - n->top) / KEPT;
}

bool numbers_is_high(const struct numbers *n, uint64_t next)
{
	return next >= n->top && next < kept(n);
}

/* Ranges of their own again, small ones: each time that two sides hear of each
 * other one of them is used up. They are as large as what is under way at once
 * may be, or a side would run into the next one before that has heard of it. */
uint64_t numbers_above(const struct numbers *n, uint64_t number, size_t n_rows)
{
	uint64_t size = n->max > INT32_MAX ? SMALL_LONG : SMALL;

	if (number < n->block)
		return 0;
	if (number < n->top)
		return numbers_high(n);
	while (size < SMALL_MAX && size < n_rows)
		size *= 10;
	/* Not the next one: who is at the end of its own goes on into it. */
	uint64_t range = number / size + 2;
	while (range % n->step != n->first % n->step)
		range++;
	return range * size < kept(n) ? range * size + 1 : 0;
}

uint64_t numbers_in(const struct apply_row *row)
{
	const struct value *v = &row->values[0]; /* key fields come first */
	enum change_op op = row->change.op;

	if ((op != CHANGE_READ && op != CHANGE_PUT) || v->state != VALUE_SET)
		return 0;
	if (v->type == VALUE_UINT64)
		return v->u64;
	return v->type == VALUE_INT64 && v->i64 > 0 ? (uint64_t)v->i64 : 0;
}

int numbers_tell(const char *table, const char *text, int n, struct err *e)
{
	char others[32] = "";

	if (n > 1)
		snprintf(others, sizeof others, " and %d more", n - 1);
	err_about(e,
		  err_set(e, ERR_EXISTS, "table %.128s%s: %s", table, others,
			  text),
		  table, NULL);
	return n;
}
