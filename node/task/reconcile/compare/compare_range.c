/* The search by key ranges. Each side has its own position and moves through
 * its table once, in its own key order. A step passes over rows in one of two
 * ways:
 *
 *   checksum  The next rows of all sides have the same count and checksum. If
 *             not, nothing moves, and the next range is narrower.
 *   window    The next rows of all sides are read and matched by key. A row
 *             that is not in another side's window is looked up there.
 *
 * A row is judged when the first side that has it passes over it. So the result
 * does not depend on the sides sorting their keys alike; only the speed does.
 */
#include "node/task/reconcile/compare/compare_inner.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "node/task/reconcile/compare/inventory.h"
#include "proto/definition.pb-c.h"

enum {
	STEP_BUDGET_US = 200 * 1000,
	UNPACED_ROWS = 8000, /* of a window; a reader also limits the bytes */
	FIRST_ROWS = 64,     /* they may be large */
	CHECKSUM_ROWS_MAX = 250000,
	/* A range grows at most, and is narrowed, by this factor. */
	RANGE_FACTOR = 4,
	/* Between two checksums, where those keep differing. */
	WINDOWS_MAX = 64,
	/* A reader skips rows whose key it cannot read, but cannot move past a
	 * whole page of them. Its pages grow during the first calls. */
	EMPTY_PAGES_MAX = 100
};

void compare_range_init(struct compare *c)
{
	const int64_t now_us = compare_now_us(c);

	c->ranges = (struct compare_ranges){
		.checksum_rows = FIRST_ROWS,
		.window_rows = COMPARE_ROWS,
		.narrowed_rows = CHECKSUM_ROWS_MAX,
		.n_windows_next = 1,
		/* A collision does not repeat in the next comparison. */
		.seed = digest64(&now_us, sizeof now_us)};
}

static size_t smaller(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* The size of the next step, after one of n rows that began at start_us. */
static size_t fit_budget(const struct compare *c, size_t n, int64_t start_us)
{
	const int64_t spent_us = compare_now_us(c) - start_us;

	if (spent_us <= STEP_BUDGET_US / RANGE_FACTOR)
		return n * RANGE_FACTOR;
	return (size_t)((int64_t)n * STEP_BUDGET_US / spent_us) + 1;
}

/* -- checksums ------------------------------------------------------------- */
/* Do identical rows rule a difference out? Not where a mapping changes values,
 * a filter says that a row must be absent, or equal rows count, too. */
static bool can_use_checksums(const struct compare *c)
{
	const struct compare_spec *p = &c->spec;

	for (size_t i = 0; i < p->n_sides; i++) {
		const struct connector_table *t = p->sides[i].table;

		if (!compare_read_ops(c, i)->checksum_start ||
		    compare_read_ops(c, i)->checksum_start !=
			    compare_read_ops(c, 0)->checksum_start ||
		    t->side->n_mappings || t->side->n_where || t->condition ||
		    connector_has_parts(t) || p->sides[i].cleared)
			return false;
	}
	return !p->contested || inventory_count(p->contested) == 0;
}

static int fetch_checksums(struct compare *c, size_t n_rows, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < c->spec.n_sides && rc == 0; i++) {
		const struct reader_range range = {
			value_buf_view(&c->readers[i].position), n_rows,
			c->ranges.seed};

		c->figures.side = i;
		rc = compare_read_ops(c, i)->checksum_start(
			c->readers[i].handle, &range, e);
	}
	for (size_t i = 0; i < c->spec.n_sides && rc == 0; i++) {
		c->figures.side = i;
		rc = compare_read_ops(c, i)->checksum_finish(
			c->readers[i].handle, &c->readers[i].checksum, e);
	}
	return rc;
}

static bool are_checksums_equal(const struct compare *c)
{
	const struct reader_checksum *first = &c->readers[0].checksum;

	for (size_t i = 0; i < c->spec.n_sides; i++) {
		const struct compare_reader *r = &c->readers[i];
		const struct reader_checksum *sum = &r->checksum;

		if (sum->n_rows != first->n_rows || sum->sum != first->sum ||
		    !sum->last.len != !first->last.len)
			return false;
		/* A key that does not survive its encoding would loop. */
		if (sum->last.len &&
		    bytes_compare(sum->last, value_buf_view(&r->position)) == 0)
			return false;
	}
	return true;
}

/* Where checksums differ because of representation, or because most rows do,
 * they are tried less and less often. */
static void turn_to_windows(struct compare_ranges *r)
{
	r->narrowed_rows = COMPARE_ROWS;
	r->n_windows_due = r->n_windows_next;
	if (r->n_windows_next < WINDOWS_MAX)
		r->n_windows_next *= 2;
}

static int pass_equal_range(struct compare *c)
{
	struct compare_ranges *r = &c->ranges;

	for (size_t i = 0; i < c->spec.n_sides; i++) {
		struct compare_reader *side = &c->readers[i];

		side->n_rows += side->checksum.n_rows;
		c->figures.n_read += side->checksum.n_rows;
		value_buf_set(&side->position, side->checksum.last);
	}
	r->n_windows_next = 1;
	r->narrowed_rows = smaller(r->narrowed_rows * 3 / 2, CHECKSUM_ROWS_MAX);
	return c->readers[0].checksum.last.len > 0;
}

static int step_checksum(struct compare *c, struct err *e)
{
	struct compare_ranges *r = &c->ranges;
	const size_t n = smaller(r->checksum_rows, r->narrowed_rows);
	const int64_t start_us = compare_now_us(c);
	const int rc = fetch_checksums(c, n, e);

	if (rc == ERR_CLOSED)
		return rc;
	/* Rows can be too large for it, or a function can be forbidden. If the
	 * side itself has failed, reading the rows will say so. */
	if (rc) {
		compare_close_sides(c);
		r->checksum_rows = FIRST_ROWS;
		turn_to_windows(r);
		return 1;
	}
	r->checksum_rows = fit_budget(c, n, start_us);
	if (are_checksums_equal(c))
		return pass_equal_range(c);
	const size_t n_found =
		smaller(n, (size_t)c->readers[0].checksum.n_rows);

	if (n_found <= COMPARE_ROWS)
		turn_to_windows(r);
	else if (n_found / RANGE_FACTOR < COMPARE_ROWS)
		r->narrowed_rows = COMPARE_ROWS;
	else
		r->narrowed_rows = n_found / RANGE_FACTOR;
	return 1;
}

/* -- windows --------------------------------------------------------------- */
static void add_to_window(void *ctx, const struct reader_row *row)
{
	struct compare *c = ctx;
	const size_t side = c->figures.side;
	struct compare_reader *r = &c->readers[side];
	struct compare_version v;

	compare_read_version(c, side, row, &v);
	const size_t at = compare_set_add(&c->rows, v.key);

	compare_put_cell(c, at, side, v.cell);
	r->window = mem_room(r->window, r->n_window, &r->window_cap,
			     sizeof *r->window);
	r->window[r->n_window++] = (uint32_t)at;
}

static int read_window(struct compare *c, size_t side, struct err *e)
{
	const struct connector_read *read = compare_read_ops(c, side);
	const struct reader_sink sink = {c, add_to_window};
	struct compare_reader *r = &c->readers[side];
	int rc = 1;

	c->figures.side = side;
	r->n_window = 0;
	read->seek(r->handle, value_buf_view(&r->position));
	for (int i = 0; rc > 0 && r->n_window == 0; i++) {
		if (i == EMPTY_PAGES_MAX)
			return err_set(
				e, ERR_DATA,
				"table %s: too many consecutive rows have a key that cannot be read; "
				"correct those keys, then compare again",
				c->spec.sides[side].table->side->table);
		rc = read->next(r->handle, c->ranges.window_rows, &sink, e);
	}
	r->is_at_end = rc == 0;
	return rc < 0 ? rc : 0;
}

static bool side_has_row(const struct compare *c, size_t side, size_t row)
{
	return compare_set_cells(&c->rows, row)[side].is_there;
}

/* A guess at the databases' order, right for most keys. */
static bool seems_before(struct bytes a, struct bytes b)
{
	struct value_reader in_a = value_reader(a), in_b = value_reader(b);
	struct value x, y;
	int order = 0;

	while (order == 0 && in_a.at != in_a.end && value_read(&in_a, &x) &&
	       value_read(&in_b, &y) && x.state == VALUE_SET &&
	       y.state == VALUE_SET && x.type == y.type)
		order = value_compare(&x, &y);
	return order < 0;
}

static bool window_ends_before(const struct compare *c, size_t a, size_t b)
{
	/* read_window leaves a window empty only at the end of its table. */
	CHECK(c->readers[a].n_window > 0);
	CHECK(c->readers[b].n_window > 0);
	const size_t last_a = c->readers[a].window[c->readers[a].n_window - 1];
	const size_t last_b = c->readers[b].window[c->readers[b].n_window - 1];

	if (side_has_row(c, a, last_b) || side_has_row(c, b, last_a))
		return !side_has_row(c, a, last_b);
	return seems_before(compare_set_key(&c->rows, last_a),
			    compare_set_key(&c->rows, last_b));
}

/* The window that ends first is used whole, and each other one up to the last
 * row that they share. That lines the sides up again after missing rows. False:
 * all tables end here. */
static bool cut_windows(struct compare *c)
{
	const size_t n_sides = c->spec.n_sides;
	size_t first = n_sides;

	for (size_t i = 0; i < n_sides; i++)
		if (!c->readers[i].is_at_end &&
		    (first == n_sides || window_ends_before(c, i, first)))
			first = i;
	for (size_t i = 0; i < n_sides; i++) {
		struct compare_reader *r = &c->readers[i];

		r->n_used = r->n_window;
		while (first < n_sides && r->n_used &&
		       !side_has_row(c, first, r->window[r->n_used - 1]))
			r->n_used--;
	}
	return first < n_sides;
}

static bool is_first_with_row(const struct compare *c, size_t side, size_t row)
{
	for (size_t i = 0; i < side; i++)
		if (side_has_row(c, i, row))
			return false;
	return true;
}

static int complete_rows(struct compare *c, struct err *e)
{
	uint32_t *rows = NULL;
	size_t n = 0, cap = 0;

	for (size_t side = 0; side < c->spec.n_sides; side++) {
		const struct compare_reader *r = &c->readers[side];

		for (size_t i = 0; i < r->n_used; i++) {
			if (!is_first_with_row(c, side, r->window[i]))
				continue;
			rows = mem_room(rows, n, &cap, sizeof *rows);
			rows[n++] = r->window[i];
		}
	}
	const int rc = compare_look_up(c, rows, n, e);

	free(rows);
	return rc;
}

static void pass_window(struct compare *c, size_t side)
{
	struct compare_reader *r = &c->readers[side];
	const struct compare_set *rows = &c->rows;

	for (size_t i = 0; i < r->n_used; i++)
		r->n_rows += compare_set_cells(rows, r->window[i])[side].is_in;
	c->figures.n_read += r->n_used;
	if (r->n_used)
		value_buf_set(&r->position,
			      compare_set_key(rows, r->window[r->n_used - 1]));
}

static void judge_window(struct compare *c, size_t side)
{
	const struct compare_reader *r = &c->readers[side];

	for (size_t i = 0; i < r->n_used; i++)
		if (is_first_with_row(c, side, r->window[i]))
			compare_consider(c, r->window[i]);
}

static int step_window(struct compare *c, struct err *e)
{
	struct compare_ranges *r = &c->ranges;
	const int64_t start_us = compare_now_us(c);
	int rc = 0;

	compare_set_reset(&c->rows);
	for (size_t i = 0; i < c->spec.n_sides && rc == 0; i++)
		rc = read_window(c, i, e);
	if (rc)
		return rc;
	const bool has_more = cut_windows(c);

	rc = complete_rows(c, e);
	if (rc)
		return rc;
	for (size_t i = 0; i < c->spec.n_sides; i++)
		pass_window(c, i);
	for (size_t i = 0; i < c->spec.n_sides; i++)
		judge_window(c, i);
	/* A step that is slow because of its round trips gains nothing from
	 * being smaller. */
	r->window_rows =
		smaller(fit_budget(c, r->window_rows, start_us) + FIRST_ROWS,
			c->spec.is_unpaced ? UNPACED_ROWS : COMPARE_ROWS);
	r->n_windows_due -= r->n_windows_due > 0;
	return has_more;
}

int compare_range_step(struct compare *c, struct err *e)
{
	CHECK(c->has_ranges);
	CHECK(!c->is_searched);
	for (size_t i = 0; i < c->spec.n_sides; i++) {
		const int rc = compare_open_side(c, i, e);

		if (rc)
			return rc;
	}
	for (size_t i = 0; i < c->spec.n_sides && !c->has_estimate; i++)
		c->figures.n_estimate +=
			compare_read_ops(c, i)->estimate(c->readers[i].handle);
	c->has_estimate = true;
	return c->ranges.n_windows_due == 0 && can_use_checksums(c)
		       ? step_checksum(c, e)
		       : step_window(c, e);
}
