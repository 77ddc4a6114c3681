#include "node/console/api/paging.h"

#include <stdlib.h>
#include <string.h>

#include "node/config/value.h"

/* More than any list that is read whole retains. */
enum { ALL_ROWS = 1000000 };

static const char FORWARD[] = "from-";

bool paging_applies(const struct ctl_command *c)
{
	return c->route.paging.key || routes_flag(c, "cursor");
}

static int64_t number_at(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

static void set_number(json_t *object, const char *key, int64_t number)
{
	json_object_set_new(object, key, json_integer(number));
}

static int read_cursor(const struct ctl_command *c, const char *cursor,
		       struct paging *p, struct err *e)
{
	const bool is_forward = c->route.paging.first &&
				strncmp(cursor, FORWARD, strlen(FORWARD)) == 0;
	int64_t number = 0;

	if (!config_value_integer(cursor + (is_forward ? strlen(FORWARD) : 0),
				  &number) ||
	    number < 1)
		return err_set(e, ERR_INVALID,
			       "parameter 'cursor' is not valid; "
			       "use next_cursor of the previous response");
	p->from = is_forward ? number : 0;
	p->before = is_forward ? 0 : number;
	return 0;
}

static int64_t window_start(const struct paging *p)
{
	if (!p->before)
		return p->from;
	return p->before > p->count ? p->before - p->count : 1;
}

int paging_begin(const struct ctl_command *c, json_t *values,
		 struct paging *out, struct err *e)
{
	const char *cursor =
		json_string_value(json_object_get(values, "cursor"));
	struct paging p = {.count = json_object_get(values, "count")
					    ? number_at(values, "count")
					    : PAGING_COUNT_DEFAULT,
			   .from = number_at(values, "from")};

	if (p.count < 1 || p.count > PAGING_COUNT_MAX)
		return err_set(e, ERR_INVALID,
			       "parameter 'count' must be from 1 to %d; "
			       "use 'cursor' to get more rows",
			       PAGING_COUNT_MAX);
	if (cursor && read_cursor(c, cursor, &p, e))
		return ERR_INVALID;
	*out = p;
	set_number(values, "count",
		   c->route.paging.key && !c->route.paging.first ? ALL_ROWS
								 : p.count);
	if (!c->route.paging.key)
		return 0;
	json_object_del(values, "cursor");
	if (c->route.paging.first)
		set_number(values, "from", window_start(&p));
	return 0;
}

/* Keeps the rows whose number is in [low, high). A high of 0 is no bound. */
static void keep_rows(json_t *rows, const char *key, int64_t low, int64_t high)
{
	for (size_t i = json_array_size(rows); i-- > 0;) {
		const int64_t number = number_at(json_array_get(rows, i), key);

		if (number < low || (high && number >= high))
			json_array_remove(rows, i);
	}
}

static json_t *cursor_of(const char *direction, int64_t number)
{
	return json_sprintf("%s%lld", direction, (long long)number);
}

static int compare_descending(const void *a, const void *b)
{
	const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x < y) - (x > y);
}

/* Rows with the same number stay on one page. */
static json_t *end_whole(const char *key, const struct paging *p, json_t *rows)
{
	keep_rows(rows, key, 0, p->before);
	const size_t n = json_array_size(rows);

	if (n <= (size_t)p->count)
		return json_null();
	int64_t *numbers = mem_zero(n, sizeof *numbers);

	for (size_t i = 0; i < n; i++)
		numbers[i] = number_at(json_array_get(rows, i), key);
	qsort(numbers, n, sizeof *numbers, compare_descending);
	const int64_t low = numbers[p->count - 1];

	free(numbers);
	keep_rows(rows, key, low, 0);
	return json_array_size(rows) < n ? cursor_of("", low) : json_null();
}

/* A command whose entries can have no rows says in its summary which entries it
 * has read. */
static json_t *end_window(const struct api_paging *w, const struct paging *p,
			  const struct ctl_outcome *o)
{
	int64_t start = number_at(o->summary, "from_index");
	int64_t next = number_at(o->summary, "next_index");
	const size_t n = json_array_size(o->rows);

	if (!start && n) {
		start = number_at(json_array_get(o->rows, 0), w->key);
		next = number_at(json_array_get(o->rows, n - 1), w->key) + 1;
	}
	if (p->from)
		return next > p->from && next <= number_at(o->summary, w->last)
			       ? cursor_of(FORWARD, next)
			       : json_null();
	keep_rows(o->rows, w->key, 0, p->before);
	return start > 1 && start > number_at(o->summary, w->first)
		       ? cursor_of("", start)
		       : json_null();
}

json_t *paging_end(const struct ctl_command *c, const struct paging *p,
		   const struct ctl_outcome *outcome)
{
	const int64_t own = number_at(outcome->summary, "next_cursor");

	if (!c->route.paging.key)
		return own ? cursor_of("", own) : json_null();
	return c->route.paging.first
		       ? end_window(&c->route.paging, p, outcome)
		       : end_whole(c->route.paging.key, p, outcome->rows);
}
