#include "node/task/reconcile/compare/compare_inner.h"

#include "connectors/interface/connector.h"
#include "node/task/cleared_columns.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "proto/definition.pb-c.h"

enum { FIND_KEYS = 500 }; /* in one call */

struct look_up {
	struct compare *c;
	size_t side;
	const uint32_t *rows;
	size_t n;
};

static struct reader_handle *exchange_handle(struct compare *c, size_t side,
					     struct reader_handle *h)
{
	struct reader_handle *old = c->readers[side].handle;

	pthread_mutex_lock(&c->lock);
	c->readers[side].handle = h;
	pthread_mutex_unlock(&c->lock);
	return old;
}

int compare_open_side(struct compare *c, size_t side, struct err *e)
{
	const struct compare_side *s = &c->spec.sides[side];
	struct reader_handle *h = NULL;

	c->figures.side = side;
	if (c->readers[side].handle)
		return 0;
	const int rc = cleared_view_open(s, &h, e);

	if (rc)
		return rc;
	if (c->is_keyless && !c->needs_snapshot && s->connector->read.seek)
		s->connector->read.seek(h, (struct bytes){0});
	if (side > 0 && c->spec.includes_foreign &&
	    s->connector->read.include_foreign)
		s->connector->read.include_foreign(h);
	/* A report confirms each candidate, and does so on the primary. */
	if (c->spec.still_us && c->phase == COMPARE_SEARCH &&
	    s->connector->read.allow_standby)
		s->connector->read.allow_standby(h);
	exchange_handle(c, side, h);
	return 0;
}

void compare_close_side(struct compare *c, size_t side)
{
	struct reader_handle *h = exchange_handle(c, side, NULL);

	if (h)
		compare_read_ops(c, side)->close(h);
}

void compare_close_sides(struct compare *c)
{
	for (size_t i = 0; i < c->spec.n_sides; i++)
		compare_close_side(c, i);
}

void compare_interrupt(struct compare *c)
{
	pthread_mutex_lock(&c->lock);
	for (size_t i = 0; i < c->spec.n_sides; i++)
		if (c->readers[i].handle)
			compare_read_ops(c, i)->interrupt(c->readers[i].handle);
	pthread_mutex_unlock(&c->lock);
}

/* -- rows ------------------------------------------------------------------ */
static uint64_t digest_row(struct compare *c, size_t side,
			   struct reader_row row, const char *uncleared,
			   connection_set *expired)
{
	/* An export and a key index have only keys. */
	if (c->spec.sides[0].table->export || !row.values)
		return 0;
	if (c->spec.alike)
		*expired = c->spec.alike(c->spec.ctx, side, &row);
	if (c->spec.refers && !c->spec.lacks_values)
		return compare_digest_refs(&row, c->spec.refers, &c->row_buf);
	return cleared_digest(compare_digest(c->spec.sides[side].table->table,
					     &row, &c->row_buf),
			      uncleared);
}

void compare_read_version(struct compare *c, size_t side,
			  const struct reader_row *row,
			  struct compare_version *out)
{
	struct reader_row own = *row;
	const char *uncleared =
		cleared_view_narrow(c->spec.sides[side].cleared, &own);
	const bool is_in = row->is_in &&
			   compare_scope_has_key(&c->spec.sides[0], row->key);

	out->cell = (struct compare_cell){
		.foreign = compare_foreign(&c->spec.sides[side], &own),
		.is_there = true,
		.is_in = is_in};
	/* A resynchronization gets no answer for a row that has left `where`.
	 */
	out->cell.is_uncleared =
		uncleared &&
		(c->spec.still_us || !c->spec.sides[0].table->side->keeps_left);
	out->cell.digest =
		digest_row(c, side, own, uncleared, &out->cell.expired);
	if (!c->is_keyless)
		out->key = row->key;
	else if (is_in)
		out->key = compare_keyless_key(out->cell.digest, out->buf);
	else
		out->key = (struct bytes){0};
}

void compare_put_cell(struct compare *c, size_t row, size_t side,
		      struct compare_cell cell)
{
	struct compare_cell *to = &compare_set_cells(&c->rows, row)[side];

	if (c->is_keyless)
		cell.digest = to->digest + 1;
	*to = cell;
}

/* -- look-ups -------------------------------------------------------------- */
static void take_found_row(void *ctx, const struct reader_row *row)
{
	const struct look_up *l = ctx;
	struct compare_version v;

	compare_read_version(l->c, l->side, row, &v);
	const size_t at = compare_set_find(&l->c->rows, v.key);

	if (at < l->c->rows.n)
		compare_put_cell(l->c, at, l->side, v.cell);
}

static int find_by_scan(struct look_up *l, struct err *e)
{
	const struct reader_sink sink = {l, take_found_row};
	int rc = 1;

	while (rc > 0)
		rc = compare_read_ops(l->c, l->side)
			     ->next(l->c->readers[l->side].handle, COMPARE_ROWS,
				    &sink, e);
	return rc;
}

static int find_by_keys(struct look_up *l, struct err *e)
{
	const struct compare *c = l->c;
	const struct connector *k = c->spec.sides[l->side].connector;
	const struct reader_sink sink = {l, take_found_row};
	struct bytes keys[FIND_KEYS];
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < l->n && rc == 0; i++) {
		const size_t row = l->rows ? l->rows[i] : i;

		keys[n] = compare_set_key(&c->rows, row);
		n += !compare_set_cells(&c->rows, row)[l->side].is_there &&
		     connector_may_have_key(k, keys[n]);
		if (n == FIND_KEYS || (n && i + 1 == l->n)) {
			rc = k->read.find(c->readers[l->side].handle, keys, n,
					  &sink, e);
			n = 0;
		}
	}
	return rc;
}

int compare_look_up(struct compare *c, const uint32_t *rows, size_t n,
		    struct err *e)
{
	int rc = 0;

	for (size_t side = 0; side < c->spec.n_sides && rc == 0; side++) {
		struct look_up l = {c, side, rows, n};

		rc = compare_open_side(c, side, e);
		if (rc == 0)
			rc = c->is_keyless ? find_by_scan(&l, e)
					   : find_by_keys(&l, e);
		/* Such a reader may answer from what it has read before. */
		if (c->is_keyless || !compare_read_ops(c, side)->seek)
			compare_close_side(c, side);
	}
	return rc;
}
