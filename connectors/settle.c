#include "connectors/settle.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/bonds.h"
#include "proto/keyless.h"

struct settled {
	bool wants_value; /* as it was tried last */
	bool has_yielded; /* and nothing of its row was written since */
};

struct settling {
	const struct settle *s;
	struct bonds *bonds;
	size_t *waiting, n;
	struct settled *rows; /* one a row of the group */
	bool has_yielded;
	size_t n_tries;
	size_t free_end; /* of the first pass: nothing holds rows up to here */
};

static bool is_same_row(const struct settling *x, size_t a, size_t b)
{
	const struct change *c = &x->s->g->rows[a].change;
	const struct change *d = &x->s->g->rows[b].change;

	return c->table_id == d->table_id && bytes_compare(c->key, d->key) == 0;
}

static void note_done(struct settling *x, size_t row)
{
	bonds_done(x->bonds, row);
	for (size_t i = 0; x->has_yielded && i < x->n; i++)
		if (is_same_row(x, row, x->waiting[i]))
			x->rows[x->waiting[i]].has_yielded = false;
}

/* Above 0: it has to wait. */
static int settle_row(struct settling *x, size_t row, bool is_last,
		      struct err *e)
{
	if (!is_last && bonds_block(x->bonds, row))
		return SETTLE_WAITS;
	x->n_tries++;
	int rc = x->s->write(x->s->ctx, row, is_last, e);
	x->rows[row].wants_value = rc == SETTLE_WANTS_VALUE;
	if (rc == 0)
		note_done(x, row);
	return rc;
}

/* A few rows are looked at to their end, however slow the target is. */
static bool has_settled_enough(const struct settling *x)
{
	enum { FEW_ROWS = 32 };

	return x->s->g->n > FEW_ROWS && x->s->is_enough &&
	       x->s->is_enough(x->s->ctx);
}

/* Rows that nothing in front of them holds back, from i on: how many are
 * written. */
static int settle_run(struct settling *x, size_t i, size_t *n, struct err *e)
{
	if (x->free_end < i)
		x->free_end = i;
	while (x->free_end < x->s->g->n && !bonds_block(x->bonds, x->free_end))
		x->free_end++;
	*n = x->free_end - i;
	if (*n < 2 || !x->s->run) {
		*n = 0;
		return 0;
	}
	int rc = x->s->run(x->s->ctx, i, n, e);
	for (size_t j = i; j < i + *n && !rc; j++)
		bonds_done(x->bonds, j);
	return rc;
}

static void turn_round(struct settling *x)
{
	for (size_t i = 0; i < x->n / 2; i++) {
		size_t row = x->waiting[i];
		x->waiting[i] = x->waiting[x->n - 1 - i];
		x->waiting[x->n - 1 - i] = row;
	}
}

static void take_out(struct settling *x, size_t at)
{
	for (x->n--; at < x->n; at++)
		x->waiting[at] = x->waiting[at + 1];
}

/* 1: some of them are done. Each time from the other end: a chain may begin at
 * either. */
static int next_pass(struct settling *x, struct err *e)
{
	size_t n = x->n;

	turn_round(x);
	for (size_t i = 0; i < x->n;) {
		size_t row = x->waiting[i];
		int rc = settle_row(x, row, false, e);
		if (rc < 0)
			return rc;
		if (rc == 0)
			take_out(x, i);
		else
			i++;
	}
	return x->n < n;
}

static bool does_insert(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ ||
	       (row->change.op == CHANGE_PUT && !row->is_there);
}

/* 1: rows that refer to each other are written together. One that wants a value
 * is not among them: it would be refused there, before anybody has yielded. */
static int join_waiting(struct settling *x, struct err *e)
{
	size_t *rows = mem_zero(x->n + 1, sizeof *rows);
	size_t n = 0, left = 0;
	int rc = 0;

	for (size_t i = 0; i < x->n; i++)
		if (does_insert(&x->s->g->rows[x->waiting[i]]) &&
		    !x->rows[x->waiting[i]].wants_value &&
		    !bonds_block(x->bonds, x->waiting[i]))
			rows[n++] = x->waiting[i];
	if (n > 1)
		rc = x->s->join(x->s->ctx, rows, n, e);
	for (size_t i = 0; i < n && rc == 1; i++)
		note_done(x, rows[i]);
	for (size_t i = 0, at = 0; i < x->n && rc == 1; i++)
		if (at < n && x->waiting[i] == rows[at])
			at++;
		else
			x->waiting[left++] = x->waiting[i];
	if (rc == 1)
		x->n = left;
	free(rows);
	return rc;
}

/* All that is below a circle would be stopped by it, row by row: it is looked
 * for whenever twice as many wait. */
static int first_pass(struct settling *x, struct err *e)
{
	enum { CROWD = 32 };
	size_t i = 0, n, crowd = CROWD;
	int rc = 0;

	while (i < x->s->g->n && rc >= 0 && !has_settled_enough(x)) {
		rc = settle_run(x, i, &n, e);
		i += rc ? 0 : n;
		if (rc || i == x->s->g->n)
			break;
		rc = settle_row(x, i, false, e);
		if (rc > 0)
			x->waiting[x->n++] = i;
		i++;
		if (rc > 0 && x->n == crowd) {
			crowd *= 2;
			rc = join_waiting(x, e);
		}
	}
	return rc < 0 ? rc : 0;
}

/* Each pass may free a single row, and tries all that are stopped. What is left
 * then is written in its order, or waits as a letter. */
static bool is_over(const struct settling *x)
{
	enum { TRIES_A_ROW = 4, TRIES_LEAST = 256 };

	return x->n == 0 || has_settled_enough(x) ||
	       x->n_tries > TRIES_A_ROW * x->s->g->n + TRIES_LEAST;
}

static int all_passes(struct settling *x, struct err *e)
{
	int rc = 1;

	while (rc > 0 && !is_over(x)) {
		rc = next_pass(x, e);
		if (rc == 0)
			rc = join_waiting(x, e);
	}
	return rc < 0 ? rc : 0;
}

static bool is_wanted(const struct settling *x, uint32_t table_id)
{
	for (size_t i = 0; i < x->n; i++)
		if (x->rows[x->waiting[i]].wants_value &&
		    x->s->g->rows[x->waiting[i]].change.table_id == table_id)
			return true;
	return false;
}

/* 1: some rows have let go of values that others may want. A removal keeps its
 * own, for rows may refer to it by them. */
static int yield_waiting(struct settling *x, struct err *e)
{
	bool has_any = false;

	for (size_t i = 0; i < x->n; i++) {
		size_t row = x->waiting[i];
		if (x->rows[row].has_yielded ||
		    keyless_is(x->s->g->rows[row].table->table) ||
		    change_is_removal(&x->s->g->rows[row].change) ||
		    !is_wanted(x, x->s->g->rows[row].change.table_id))
			continue;
		int rc = x->s->yield(x->s->ctx, row, e);
		if (rc)
			return rc;
		x->rows[row].has_yielded = x->has_yielded = has_any = true;
	}
	return has_any;
}

/* Bonds give way last: out of its order a row may take others along. What is
 * written behind one exchange may stand in the way of the next. */
static int untie_waiting(struct settling *x, struct err *e)
{
	for (int n_loose = 0;;) {
		int rc = all_passes(x, e);
		if (rc || is_over(x))
			return rc;
		rc = yield_waiting(x, e);
		if (rc < 0 || (rc == 0 && n_loose++ == BONDS_LOOSE))
			return rc;
		if (rc == 0)
			bonds_loosen(x->bonds);
	}
}

int settle_rows(const struct settle *s, struct err *e)
{
	struct settling x = {.s = s,
			     .bonds = bonds_new(s->g, s->keys, s->n_keys),
			     .waiting =
				     mem_zero(s->g->n + 1, sizeof *x.waiting),
			     .rows = mem_zero(s->g->n + 1, sizeof *x.rows)};
	int rc = first_pass(&x, e);

	if (rc == 0)
		rc = untie_waiting(&x, e);
	if (has_settled_enough(&x))
		x.n = 0;
	if (x.n > 1 && x.waiting[0] > x.waiting[1])
		turn_round(&x);
	for (size_t i = 0; rc == 0 && i < x.n; i++)
		rc = settle_row(&x, x.waiting[i], true, e);
	bonds_free(x.bonds);
	free(x.waiting);
	free(x.rows);
	return rc < 0 ? rc : 0;
}

int settle_tell_again(const struct apply_group *g,
		      struct apply_rejects *rejects,
		      int (*there)(void *ctx, const struct apply_row *row,
				   struct value_buf *out, struct err *e),
		      void *ctx, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < rejects->n && rc >= 0; i++) {
		struct apply_reject *r = &rejects->list[i];
		struct value_buf now = {0};
		struct change told;

		if (r->existing.len == 0 ||
		    keyless_is(g->rows[r->row].table->table))
			continue;
		CHECK(change_decode(
			      (struct bytes){r->existing.data, r->existing.len},
			      &told) == 0);
		const struct apply_row row = {
			.table = g->rows[r->row].table,
			.change = {.op = CHANGE_ABSENT,
				   .table_id = told.table_id,
				   .key = told.key}};
		rc = there(ctx, &row, &now, e);
		if (rc >= 0 && now.len) {
			struct value_buf was = r->existing;
			r->existing = now;
			now = was;
		}
		value_buf_free(&now);
	}
	return rc < 0 ? rc : 0;
}
