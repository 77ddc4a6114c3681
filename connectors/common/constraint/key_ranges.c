#include "connectors/common/constraint/key_ranges.h"

#include <stdio.h>
#include <strings.h>

#include "proto/definition.pb-c.h"
#include "proto/limits.h"

enum {
	RANGES = 100, /* between what was before and the top */
	FEW = 10,
	MANY = 64,
	ALL = LIMIT_CONNECTIONS + 1,
	/* The last part of a range is no room any more. */
	ROOM = 10,
	KEPT = 4, /* a part of what is above the top */
	/* Ranges there: of keys of 64 bits, and of others. */
	SMALL_LONG = 100000,
	SMALL = 10,
	SMALL_MAX = 1000,
	GRID = 1000000,
	BLOCK_32 = 10000000,
	BLOCK_LONG = 1000000000,
};

bool numbers_may_meet(const struct connector_table *t)
{
	return t->is_two_way &&
	       !(t->table->n_fields > 0 && t->table->fields[0]->is_apart);
}

bool numbers_may_meet_in(const struct connector_table *t, const char *column)
{
	for (size_t i = 0; i < t->side->n_columns; i++)
		if (strcasecmp(t->side->columns[i], column) == 0)
			return numbers_may_meet(t);
	return false;
}

static bool is_shared(const Synod__Definition__Table *t, uint32_t step)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < i; j++)
			if (t->sides[i]->connection_id % step ==
			    t->sides[j]->connection_id % step)
				return true;
	return false;
}

static bool has_sites(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_site)
			return true;
	return false;
}

/* Few ranges in turn last longer; ids that would share one need more. Sites
 * have all from the start: one that comes must not move the others. */
static uint32_t step_of(const Synod__Definition__Table *t)
{
	if (has_sites(t))
		return ALL;
	if (!is_shared(t, FEW))
		return FEW;
	return is_shared(t, MANY) ? ALL : MANY;
}

bool numbers_of(const struct connector_table *t, uint64_t max,
		struct numbers *out)
{
	/* What every program holds, also one that has only doubles. */
	static const struct numbers sizes[] = {
		{.max = ((uint64_t)1 << 53) - 1,
		 .block = BLOCK_LONG,
		 .top = 1000000000000},
		{.max = INT32_MAX, .block = BLOCK_32, .top = 1000000000},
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
	out->has_sites = has_sites(t->table);
	out->step = step_of(t->table);
	out->first = t->side->connection_id % out->step;
	if (out->first == 0) /* what was before is nobody's */
		out->first = out->step;
	return true;
}

uint64_t numbers_range(const struct numbers *n, uint32_t i)
{
	uint64_t at = (uint64_t)n->first + (uint64_t)i * n->step;
	/* Keys of 64 bits have room for more, and so many sides need it. */
	uint64_t n_ranges = n->step > MANY ? n->top / n->block : RANGES;

	return at < n_ranges ? at * n->block : 0;
}

uint64_t numbers_first_key(uint32_t connection_id)
{
	return connection_id < RANGES ? (uint64_t)connection_id * BLOCK_32 + 1
				      : 0;
}

bool numbers_is_own(const struct numbers *n, uint64_t next)
{
	uint64_t range = next / n->block;

	return range > 0 && next < n->top &&
	       range % n->step == n->first % n->step &&
	       next % n->block < n->block - n->block / ROOM;
}

bool numbers_is_former(const struct numbers *n, uint64_t from, uint64_t next)
{
	return from == (uint64_t)n->first * BLOCK_LONG && next >= from &&
	       next < from + BLOCK_LONG - n->block &&
	       next < n->max - n->block && n->max == INT32_MAX;
}

/* What is never passed over: it is for the application alone. */
static uint64_t application_share(const struct numbers *n)
{
	return n->max - (n->max - n->top) / KEPT;
}

static bool has_grid(const struct numbers *n)
{
	return n->has_sites && n->max > INT32_MAX;
}

/* Of its first range of this size, from that one on; 0: there is none. */
static uint64_t own_from(const struct numbers *n, uint64_t range, uint64_t size)
{
	while (range % n->step != n->first % n->step)
		range++;
	return range * size < application_share(n) ? range * size + 1 : 0;
}

uint64_t numbers_high(const struct numbers *n)
{
	uint64_t block = n->block;

	if (has_grid(n))
		return own_from(n, n->top / GRID, GRID);
	/* Half of what is up there stays for passing over. */
	if (n->step > MANY &&
	    n->step * block > (application_share(n) - n->top) / 2)
		block = (application_share(n) - n->top) / 2 / n->step;
	return n->top + n->first % n->step * block + 1;
}

bool numbers_is_high(const struct numbers *n, uint64_t next)
{
	return next >= n->top && next < application_share(n);
}

/* Half of a range is for the time in which nobody can look. */
uint64_t numbers_renew(const struct numbers *n, uint64_t next)
{
	if (!n->has_sites)
		return 0;
	if (next < n->top)
		return numbers_high(n);
	if (!has_grid(n) || (next / GRID % n->step == n->first % n->step &&
			     next % GRID < GRID / 2))
		return 0;
	return own_from(n, next / GRID + 1, GRID);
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
	if (has_grid(n))
		size = GRID;
	while (size < SMALL_MAX && size < n_rows)
		size *= 10;
	/* Not the next one: who is at the end of its own goes on into it. */
	return own_from(n, number / size + 2, size);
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
	err_set_about(e, ERR_EXISTS, table, NULL, "table %.128s%s: %s", table,
		      others, text);
	return n;
}
