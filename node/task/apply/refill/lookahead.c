/* Spares the rows of a refill where a sweep cannot: in an API or a document
 * store, which may commit a source transaction in parts, and which may be a
 * side of a bidirectional sync. Deleting such a row would lose its unmapped
 * fields.
 *
 * Before a window with removals is written, the log is read on to the end of
 * their source transaction. A removal is then left out if the next change of
 * its row inserts it. Nothing is deferred, so a new owner has nothing to
 * recover, and the ledger sees no state that the write will not replace. */
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { STEP_ENTRIES = 64 };

/* A change other than a removal. */
struct lookahead_write {
	uint64_t digest, index;
	uint32_t ordinal;
	bool is_insert;
};

void lookahead_clear(struct lookahead *l)
{
	free(l->writes);
	*l = (struct lookahead){0};
}

static int by_row_and_place(const void *a, const void *b)
{
	const struct lookahead_write *x = a, *y = b;

	if (x->digest != y->digest)
		return x->digest < y->digest ? -1 : 1;
	if (x->index != y->index)
		return x->index < y->index ? -1 : 1;
	return x->ordinal < y->ordinal ? -1 : x->ordinal > y->ordinal;
}

/* -- reading the log ------------------------------------------------------- */
static bool is_needed(const struct apply *a)
{
	const struct refill_stage *r = a->refill;
	const bool is_cut = a->upto < a->cut_upto;

	if (!r->has_emptying && !r->n_deletes)
		return false;
	if (apply_uses_adapter(a))
		return true;
	if (!a->spec->connector->traits.has_documents)
		return false;
	/* Within one group, the write stage merges a delete with an insert. */
	return is_cut ||
	       (!refill_is_enabled(a) && (r->has_emptying || a->large.is_on));
}

static bool may_be_insert(const struct apply *a, const struct task_entry *entry,
			  const struct delivery *d)
{
	const struct change *c = &d->change;

	return c->op == CHANGE_PUT && d->kind && !c->is_key_changed &&
	       (c->is_insert ||
		(!c->has_before &&
		 !catalog_tells_inserts(a->spec->catalog, entry->source_id)));
}

static void see_delivery(struct apply *a, const struct task_entry *entry,
			 const struct delivery *d, uint64_t end)
{
	struct lookahead *l = &a->refill->ahead;
	const struct change *c = &d->change;
	const struct connector_table *t =
		task_tables_find(&a->tables, c->table_id);

	if (!t || t->side->wants_history || keyless_is(t->table) ||
	    gate_skips(a, entry->index, d) || apply_keeps_row(t->table, c))
		return;
	if (c->op == CHANGE_TRUNCATE || c->op == CHANGE_DELETE) {
		l->has_removal = true;
		if (entry->is_batch && entry->index <= end)
			l->open |= catalog_bit(entry->source_id);
	} else if (l->has_removal && l->n < LIMIT_EMPTIED_ROWS) {
		l->writes =
			mem_room(l->writes, l->n, &l->cap, sizeof *l->writes);
		l->writes[l->n++] = (struct lookahead_write){
			.digest = task_row_digest(c->table_id, c->key),
			.index = entry->index,
			.ordinal = entry->first_ordinal + d->ordinal,
			.is_insert = may_be_insert(a, entry, d)};
	}
}

static int see_entry(struct apply *a, const struct task_entry *entry,
		     uint64_t end, struct err *e)
{
	struct delivery_reader in;
	struct delivery d;
	int rc = group_deliveries(a, entry, &in);

	while (rc >= 0 && (rc = holding_next_delivery(a, entry, &in, &d)) > 0)
		see_delivery(a, entry, &d, end);
	if (rc)
		return group_fail_entry(entry, rc, e);
	if (entry->is_batch && !in.is_void && in.at.kind != TXN_SEGMENT)
		a->refill->ahead.open &= ~catalog_bit(entry->source_id);
	return 0;
}

static int see_release(struct apply *a, uint64_t index, uint64_t end,
		       struct err *e)
{
	struct held_reader in = holding_open_release(a, index);
	struct task_entry entry;
	int rc = 0;

	while (rc == 0 && (rc = holding_read(a, &in, &entry, e)) > 0)
		rc = see_entry(a, &entry, end, e);
	return rc;
}

/* The rest may never come: its source may be gone, or the log may be full. */
static bool may_wait(struct apply *a, uint64_t upto)
{
	if (upto >= gate_period(a)->end)
		return false;
	if (apply_now(a) - a->refill->ahead.heard_us < refill_wait_us(a))
		return true;
	task_event(
		a->ports, "refill_missed", NULL,
		"a source transaction that deletes rows did not end in time; "
		"deleting them, although it may still insert them again");
	return false;
}

/* Returns like refill_look_ahead(). */
static int scan_log(struct apply *a, uint64_t end, bool *has_more,
		    struct err *e)
{
	struct lookahead *l = &a->refill->ahead;

	for (size_t i = 0; l->at < end || l->open; i++) {
		struct task_entry entry;
		uint64_t upto = l->at;

		if (i == STEP_ENTRIES) {
			*has_more = true;
			return 0;
		}
		int rc = gate_next_entry(a, l->at, &entry, &upto, e);

		if (rc == 0 && upto > l->at) {
			l->at = upto;
			continue;
		}
		if (rc == 0) {
			*has_more = false;
			return !may_wait(a, upto);
		}
		if (rc > 0)
			rc = entry.is_release
				     ? see_release(a, entry.index, end, e)
				     : see_entry(a, &entry, end, e);
		if (rc)
			return rc;
		l->at = entry.index;
		if (entry.is_release ||
		    (entry.is_batch && l->open & catalog_bit(entry.source_id)))
			l->heard_us = apply_now(a);
	}
	return 1;
}

int refill_look_ahead(struct apply *a, uint64_t end, bool *has_more,
		      struct err *e)
{
	struct lookahead *l = &a->refill->ahead;

	if (!l->is_scanning) {
		if (l->at && l->at <= a->upto)
			lookahead_clear(l);
		if (end <= l->at || end <= a->upto || !is_needed(a))
			return 1;
		lookahead_clear(l);
		*l = (struct lookahead){.is_scanning = true,
					.at = a->upto,
					.heard_us = apply_now(a)};
	}
	const int rc = scan_log(a, end, has_more, e);

	if (rc <= 0)
		return rc;
	if (l->n)
		qsort(l->writes, l->n, sizeof *l->writes, by_row_and_place);
	l->is_scanning = false;
	return 1;
}

/* -- which rows are spared ------------------------------------------------- */
bool refill_rewrites(const void *apply, const struct apply_row *removal,
		     struct bytes key)
{
	const struct lookahead *l =
		&((const struct apply *)apply)->refill->ahead;
	const struct lookahead_write from = {
		.digest = task_row_digest(removal->change.table_id, key),
		.index = removal->index,
		.ordinal = removal->ordinal};
	size_t low = 0, high = l->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (by_row_and_place(&l->writes[middle], &from) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low < l->n && l->writes[low].digest == from.digest &&
	       l->writes[low].is_insert;
}

bool refill_has_rewrites(const struct apply *a)
{
	return a->refill->ahead.n > 0 && !a->refill->ahead.is_scanning;
}

bool lookahead_spares(const struct apply *a, const struct apply_row *row)
{
	return refill_has_rewrites(a) && row->change.op == CHANGE_DELETE &&
	       !row->change.is_key_changed && !row->change.is_erasure &&
	       !row->is_replay &&
	       (row->kind || row->ordinal == SWEPT_ORDINAL) &&
	       refill_rewrites(a, row, row->change.key);
}
