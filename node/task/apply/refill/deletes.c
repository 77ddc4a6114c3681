/* Turns the rows that did not return into deletes within a large transaction.
 * They follow its own rows, by which time their children refer to other
 * parents. They come first only if they hold unique values that the new rows
 * need. A rejected delete becomes a dead letter of the window's last entry. */
#include <stdlib.h>

#include "base/check.h"
#include "node/task/apply/refill/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"

/* A child has more ancestors than its parent, so this orders the tables. */
static size_t count_ancestors(const struct apply *a, size_t place)
{
	const struct refill_stage *r = a->refill;
	bool *is_reached = mem_zero(r->n, sizeof *is_reached);
	size_t n = 0;

	is_reached[place] = true;
	fk_graph_mark_ancestors(fk_graph_cached(a), is_reached);
	for (size_t i = 0; i < r->n; i++)
		n += is_reached[i];
	free(is_reached);
	return n;
}

void deletes_order(struct apply *a)
{
	struct refill_stage *r = a->refill;
	size_t *above = mem_zero(r->n + 1, sizeof *above);

	r->n_order = r->n_done = 0;
	for (size_t i = 0; i < r->n; i++) {
		const struct refill_table *t = &r->tables[i];

		if (!t->sweep || !t->is_due || t->counts.n_going == 0)
			continue;
		above[i] = count_ancestors(a, i);
		size_t at = r->n_order++;
		for (; at > 0 && above[r->order[at - 1]] < above[i]; at--)
			r->order[at] = r->order[at - 1];
		r->order[at] = i;
	}
	free(above);
	deletes_rewind(a);
}

void deletes_rewind(struct apply *a)
{
	a->refill->n_first = 0;
	a->refill->n_last = a->refill->n_done;
}

bool deletes_have_leading(const struct apply *a)
{
	return a->refill->n_first < a->refill->n_order * SWEEP_BUCKETS;
}

bool deletes_have_trailing(const struct apply *a)
{
	return a->refill->n_last < a->refill->n_order * SWEEP_BUCKETS;
}

bool deletes_are_separate(const struct apply *a)
{
	return a->refill->is_separate && a->refill->n_order;
}

void deletes_committed(struct apply *a)
{
	CHECK(deletes_are_separate(a));
	a->refill->n_done = a->refill->n_last;
}

struct delete_sink {
	struct apply *a;
	size_t place;
	bool is_first;  /* these deletes precede the window's rows */
	bool has_first; /* some of the table's deletes do */
	struct value_buf buf;
};

static void add_sweep_delete(void *ctx, struct bytes key, bool is_needed)
{
	struct delete_sink *x = ctx;
	struct apply *a = x->a;
	const struct connector_table *t = &a->tables.list[x->place];
	struct err e = {0};
	struct change c;

	if (x->is_first != (x->has_first && !is_needed))
		return;
	x->buf.len = 0;
	change_encode(&x->buf, &(struct change_row){.op = CHANGE_DELETE,
						    .table_id = t->table->id,
						    .key = key});
	CHECK(!change_decode(value_buf_view(&x->buf), &c));
	struct apply_row *row = group_push(&a->group);
	CHECK(!apply_row_decode(a, t, &c, row, &e));
	row->index = a->large.end;
	row->ordinal = SWEPT_ORDINAL;
}

/* Pieces are not paced: what they lock stays locked until the end anyway. */
static int fill_piece(struct apply *a, bool is_first, size_t *n_buckets,
		      struct err *e)
{
	struct refill_stage *r = a->refill;
	struct delete_sink x = {.a = a, .is_first = is_first};
	const struct sweep_sink sink = {&x, add_sweep_delete};
	const size_t n_most = a->group.n + LIMIT_APPLY_GROUP_ROWS;
	int rc = 0;

	for (; rc == 0 && *n_buckets < r->n_order * SWEEP_BUCKETS &&
	       a->group.n < n_most;
	     ++*n_buckets) {
		x.place = r->order[*n_buckets / SWEEP_BUCKETS];
		const struct refill_table *t = &r->tables[x.place];
		x.has_first = !r->is_separate && a->upto < t->remedy.first_upto;
		if (x.has_first || !is_first)
			rc = sweep_bucket(t->sweep, *n_buckets % SWEEP_BUCKETS,
					  &sink, e);
	}
	value_buf_free(&x.buf);
	return rc;
}

int deletes_add_leading(struct apply *a, struct err *e)
{
	return fill_piece(a, true, &a->refill->n_first, e);
}

int deletes_add_trailing(struct apply *a, struct err *e)
{
	return fill_piece(a, false, &a->refill->n_last, e);
}
