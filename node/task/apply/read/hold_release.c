/* Decides which held tables may continue, and divides their backlog into
 * releases of about one target transaction each. */
#include <stdlib.h>

#include "cluster/core/ledger/cargo.h"
#include "cluster/core/storage/purge.h"
#include "node/task/apply/read/internal.h"

enum {
	RELEASES_AHEAD = 4, /* that are committed and not yet written */
	/* The rows of one release are in memory together. */
	RELEASE_BYTES = 1 << 20,
	RELEASE_ORDINALS = 1 << 20,
	/* The other tables wait while its range of the log is read. */
	RANGE_ENTRIES = 16384,
	RANGE_BYTES = 32 << 20,
	/*
	 * A held table without changes releases the log in steps of this size.
	 */
	ADVANCE_ENTRIES = 1024,
	ADVANCE_ENTRIES_PINNED = 32,
	PURGE_LOOK_US = 1000 * 1000,
};

/* The arrays have one element for each hold. */
struct release {
	struct apply *a;
	const struct hold *holds;
	size_t n;
	bool *is_blocked, *is_chosen;
	size_t rows_max, n_rows, n_bytes, n_ordinals;
	connection_set open; /* sources whose transaction continues */
};

/* -- which tables ---------------------------------------------------------- */
struct pause_query {
	const struct catalog *catalog;
	const struct hold *hold;
	bool is_paused;
};

static void read_hold_pause(const struct tasks *tasks, void *arg)
{
	struct pause_query *q = arg;

	q->is_paused = tasks_is_paused(tasks, task_sync(q->hold->task_id), 0) ||
		       holds_is_paused(tasks, q->catalog, q->hold->table_id);
}

static bool is_stopped(struct apply *a, const struct hold *h)
{
	struct pause_query q = {a->spec->catalog, h, true};

	if (!catalog_table(q.catalog, h->table_id) ||
	    holding_table(a, h->table_id)->code)
		return true;
	a->ports->tasks(a->ports->ctx, read_hold_pause, &q);
	return q.is_paused;
}

/* Tables that only wait for each other are not blocked. */
static void find_blocked(struct release *r)
{
	for (size_t i = 0; i < r->n; i++)
		r->is_blocked[i] = hold_last(&r->holds[i])->is_held &&
				   is_stopped(r->a, &r->holds[i]);
	for (bool has_more = true; has_more;) {
		has_more = false;
		for (size_t i = 0; i < r->n; i++) {
			const struct hold *awaited =
				holding_find(r->a, r->holds[i].awaited_id);

			if (!r->is_blocked[i] && awaited &&
			    hold_last(&r->holds[i])->is_held &&
			    r->is_blocked[awaited - r->holds])
				r->is_blocked[i] = has_more = true;
		}
	}
}

/* After a failure, one release must succeed before more are proposed. */
static bool is_far_ahead(const struct apply *a, const struct hold *h)
{
	const size_t n_max = h->code ? 1 : RELEASES_AHEAD;

	return h->n_steps >= n_max &&
	       h->steps[h->n_steps - n_max].index > a->upto &&
	       hold_last(h)->is_release;
}

/* Returns the lowest cursor of the chosen tables, or UINT64_MAX. A transaction
 * that was begun is completed first, even if its table was paused since. */
static uint64_t choose_tables(struct release *r)
{
	uint64_t from = UINT64_MAX;
	bool has_part = false;

	for (size_t i = 0; i < r->n; i++)
		has_part |= hold_last(&r->holds[i])->is_part;
	const bool is_awaited = has_part && r->a->cut_upto != UINT64_MAX;

	for (size_t i = 0; i < r->n; i++) {
		const struct hold_step *last = hold_last(&r->holds[i]);

		r->is_chosen[i] = has_part ? last->is_part
					   : last->is_held && !r->is_blocked[i];
		if (!r->is_chosen[i])
			continue;
		if (!is_awaited && is_far_ahead(r->a, &r->holds[i]))
			return UINT64_MAX;
		if (r->is_blocked[i])
			r->rows_max = 1;
		from = last->to < from ? last->to : from;
	}
	return from;
}

static void propose_chosen(const struct release *r,
			   Synod__Command__Hold__Step step, uint64_t position)
{
	Synod__Command__Hold body;

	synod__command__hold__init(&body);
	body.step = step;
	body.position = position;
	body.table_ids = mem_zero(r->n, sizeof *body.table_ids);
	for (size_t i = 0; i < r->n; i++)
		if (r->is_chosen[i])
			body.table_ids[body.n_table_ids++] =
				r->holds[i].table_id;
	if (body.n_table_ids)
		holding_propose(r->a, &body);
	free(body.table_ids);
}

/* -- how much -------------------------------------------------------------- */
static int measure_entry(struct release *r, const struct task_entry *entry)
{
	const size_t n_before = r->n_rows, first_ordinal = r->n_ordinals;
	struct delivery_reader in;
	struct delivery d;
	int rc = group_deliveries(r->a, entry, &in);

	while (rc >= 0 && (rc = delivery_next(&in, &d)) > 0) {
		const struct hold *h = holding_find(r->a, d.change.table_id);

		if (!h || !r->is_chosen[h - r->holds] ||
		    entry->index <= hold_last(h)->to)
			continue;
		r->n_rows++;
		r->n_bytes +=
			d.change.whole.len + ledger_cargo_bytes(d.change.whole);
		r->n_ordinals = entry->is_replay
					? RELEASE_ORDINALS
					: first_ordinal + d.ordinal + 1;
	}
	if (rc || !entry->is_batch || in.is_void)
		return rc;
	if (in.at.kind != TXN_SEGMENT)
		r->open &= ~catalog_bit(entry->source_id);
	else if (r->n_rows > n_before)
		r->open |= catalog_bit(entry->source_id);
	return 0;
}

static bool is_full(const struct release *r)
{
	return r->n_bytes >= RELEASE_BYTES ||
	       r->n_ordinals >= RELEASE_ORDINALS ||
	       r->n_rows >= LIMIT_APPLY_GROUP_ROWS ||
	       (r->n_rows >= r->rows_max && !r->open);
}

static int propose_release(struct release *r, uint64_t from, struct err *e)
{
	const uint64_t decided = apply_decided(r->a);
	struct held_reader in = {.at = from, .end = from + RANGE_ENTRIES};
	struct task_entry entry;
	uint32_t revision = 0;
	size_t n_read = 0;
	int rc = 0;

	in.end = in.end < decided ? in.end : decided;
	while (!is_full(r) && n_read < RANGE_BYTES &&
	       (rc = holding_read(r->a, &in, &entry, e)) > 0) {
		/* The target may accept the schema of one revision only. */
		if (r->n_rows && !r->open && entry.revision > revision) {
			in.at = entry.index - 1;
			break;
		}
		revision = r->n_rows ? revision : entry.revision;
		n_read += entry.changes.len;
		rc = measure_entry(r, &entry);
		if (rc)
			return group_fail_entry(&entry, rc, e);
	}
	if (rc < 0)
		return rc;
	propose_chosen(r,
		       in.at >= decided
			       ? SYNOD__COMMAND__HOLD__STEP__RELEASE_ALL
		       : r->n_rows == 0 ? SYNOD__COMMAND__HOLD__STEP__ADVANCE
		       : r->open ? SYNOD__COMMAND__HOLD__STEP__RELEASE_PART
				 : SYNOD__COMMAND__HOLD__STEP__RELEASE,
		       in.at);
	return 0;
}

static void read_due_purge(const struct kv *kv, void *arg)
{
	struct apply *a = arg;
	const struct task_ports *p = a->ports;

	a->read->holding.purge_us = apply_now(a) + PURGE_LOOK_US;
	(void)purge_due_entry(kv, p->wall_us(p->ctx), a->upto,
			      &a->read->holding.purge_entry);
}

static void advance_idle_tables(struct release *r)
{
	struct apply *a = r->a;
	const struct task_ports *p = a->ports;
	const uint64_t n_entries = p->is_log_pinned && p->is_log_pinned(p->ctx)
					   ? ADVANCE_ENTRIES_PINNED
					   : ADVANCE_ENTRIES;

	if (p->state && apply_now(a) >= a->read->holding.purge_us)
		p->state(p->ctx, read_due_purge, a);
	for (size_t i = 0; i < r->n; i++) {
		const uint64_t cursor = hold_last(&r->holds[i])->to;

		r->is_chosen[i] =
			r->is_blocked[i] &&
			(cursor + n_entries <= a->upto ||
			 (cursor < a->read->holding.purge_entry &&
			  cursor < a->upto)) &&
			holding_table(a, r->holds[i].table_id)->change_index <=
				cursor;
	}
	propose_chosen(r, SYNOD__COMMAND__HOLD__STEP__ADVANCE, a->upto);
}

int holding_release(struct apply *a, struct err *e)
{
	struct release r = {.a = a,
			    .holds = a->read->holding.known.holds,
			    .n = a->read->holding.known.n_holds,
			    .rows_max = a->group.rows_max};
	int rc = 0;

	if (a->read->holding.end <= a->upto || a->large.end)
		return 0;
	if (a->read->holding.end != UINT64_MAX || !holding_may_propose(a))
		return 0;
	r.is_blocked = mem_zero(2 * r.n, sizeof *r.is_blocked);
	r.is_chosen = r.is_blocked + r.n;
	find_blocked(&r);
	const uint64_t from = choose_tables(&r);

	if (from == UINT64_MAX)
		advance_idle_tables(&r);
	else
		rc = propose_release(&r, from, e);
	free(r.is_blocked);
	return rc;
}
