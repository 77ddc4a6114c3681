/* Excludes rows that a load or resynchronization has read elsewhere, and that
 * applications have since changed or deleted in the target. Such a row would
 * reappear until its delete arrives, and could block a unique value that the
 * application wants to reuse. The ledger need not know, because a real change
 * replaces a read row anyway. */
#include <stdlib.h>

#include "base/digest.h"
#include "node/task/apply/conflict/internal.h"

/* The read rows of the group. */
struct stale_reads {
	struct target_group *g;
	struct ledger_place *places;
	size_t *rows, n;
	/* Rows that the target deleted in entries which the state lacks. */
	struct local_delete {
		uint64_t digest, index;
	} * deletes;
	size_t n_deletes, cap;
	uint64_t index; /* of the current entry */
};

static int by_digest(const void *a, const void *b)
{
	const struct local_delete *x = a, *y = b;

	return (x->digest > y->digest) - (x->digest < y->digest);
}

static void add_delete(struct stale_reads *p, const struct change *c)
{
	p->deletes =
		mem_room(p->deletes, p->n_deletes, &p->cap, sizeof *p->deletes);
	p->deletes[p->n_deletes++] = (struct local_delete){
		task_row_digest(c->table_id, c->key), p->index};
}

static void take_deletes(void *arg, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0)
			if (c.op == CHANGE_DELETE)
				add_delete(arg, &c);
}

static void read_deletes(struct stale_reads *p, const struct task_ports *ports,
			 uint64_t after)
{
	uint64_t upto = ports->told ? ports->decided(ports->ctx) : 0;

	if (after < p->places[0].index)
		after = p->places[0].index;
	for (p->index = after + 1; p->index <= upto; p->index++)
		ports->told(ports->ctx, p->index - 1, p->index, take_deletes,
			    p);
	if (p->n_deletes)
		qsort(p->deletes, p->n_deletes, sizeof *p->deletes, by_digest);
}

static bool is_deleted(const struct stale_reads *p,
		       const struct ledger_place *place)
{
	if (p->n_deletes == 0)
		return false;
	const struct local_delete name = {
		.digest = task_row_digest(place->table_id, place->key)};
	const struct local_delete *found = bsearch(
		&name, p->deletes, p->n_deletes, sizeof name, by_digest);

	return found && found->index > place->index;
}

static void exclude_stale(struct stale_reads *p, const struct task_ports *ports)
{
	bool *is_stale = mem_zero(p->n, sizeof *is_stale);

	read_deletes(p, ports,
		     ports->overtaken(ports->ctx, p->places, p->n, is_stale));
	for (size_t i = 0; i < p->n; i++)
		p->g->is_excluded[p->rows[i]] =
			is_stale[i] || is_deleted(p, &p->places[i]);
	free(is_stale);
}

void stale_read_exclude(struct apply *a)
{
	struct target_group *g = &a->group;
	struct stale_reads p = {.g = g};

	if (!a->ports->overtaken || a->large.is_on || g->n_changes >= g->n)
		return;
	p.places = mem_zero(g->n_complete + 1, sizeof *p.places);
	p.rows = mem_zero(g->n_complete + 1, sizeof *p.rows);
	for (size_t i = 0; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		if (g->is_excluded[i] || !apply_row_may_be_past(row))
			continue;
		p.places[p.n] = apply_place(a, row, row->change.key);
		p.rows[p.n++] = i;
	}
	if (p.n)
		exclude_stale(&p, a->ports);
	free(p.places);
	free(p.rows);
	free(p.deletes);
}

/* An application may just have deleted the row and reused its unique value. The
 * next attempt excludes the row if the log has that delete by then. */
static bool awaits_delete(struct apply *a, const struct apply_rejects *rejects)
{
	bool has_duplicate = false;

	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *r = &rejects->list[i];

		has_duplicate |= r->verdict == APPLY_REFUSED &&
				 r->code == ERR_EXISTS &&
				 apply_row_may_be_past(&a->sent[r->row]);
	}
	if (!has_duplicate || a->large.is_on || a->group.has_awaited_capture)
		return false;
	a->group.has_awaited_capture = true;
	return echo_catch_up(a);
}

bool stale_read_retry(struct apply *a, const struct apply_rejects *rejects)
{
	bool has_any = false;

	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *r = &rejects->list[i];
		if (r->verdict == APPLY_NEWER &&
		    apply_row_may_be_past(&a->sent[r->row]))
			a->group.is_excluded[a->sent_row[r->row]] = has_any =
				true;
	}
	return has_any || awaits_delete(a, rejects);
}
