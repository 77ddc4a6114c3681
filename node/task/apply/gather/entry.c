/* Adds the rows of one log entry to the group, and tracks which source
 * transactions are complete. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* -- one row --------------------------------------------------------------- */
/* Returns true if the row overwrites whatever the target has. That holds for a
 * one-way sync, the declared authority of an initial load, and resolutions. */
static bool is_authority(const struct apply *a, const struct delivery *d,
			 const struct task_entry *entry)
{
	const Synod__Definition__Initial *initial = d->table->sync->initial;

	if (!d->table->is_two_way || entry->is_replay)
		return true;
	/* The ledger repeats the loaded rows of a skipped backlog as such. */
	if (!entry->is_batch)
		return d->change.op != CHANGE_READ &&
		       d->change.op != CHANGE_ABSENT;
	if (!initial || d->kind != TXN_LOAD || !initial->authority_id ||
	    initial->authority_id != entry->source_id)
		return false;
	/* The ledger needs both rows to apply the rules of columns. */
	return a->spec->level < LEVEL_INITIAL_RULES ||
	       !initial_has_rules(d->table);
}

/* Returns NULL if the table does not belong to this task. */
static const struct connector_table *table_of_delivery(const struct apply *a,
						       const struct delivery *d)
{
	const struct connector_table *t =
		task_tables_find(&a->tables, d->change.table_id);

	return t ? t : task_tables_behind(&a->tables, d->change.table_id);
}

/* Numbers the row's source transaction. The first one of an entry may continue
 * the last one of the previous entry. Rows that were loaded or sent again get
 * no number, because their source committed them together with other rows. */
static void find_txn(struct apply *a, const struct task_entry *entry,
		     const struct delivery *d, struct apply_row *row)
{
	struct target_group *g = &a->group;
	uint32_t *txn = &g->txns[entry->source_id];
	bool is_rest = d->txn == 0 && (g->open & catalog_bit(entry->source_id));

	if (!entry->is_batch || entry->index <= a->cut_upto ||
	    (d->kind != TXN_LOCAL && d->kind != TXN_SEGMENT))
		return;
	if (!is_rest && (g->txn_nth != d->txn ||
			 g->txn_index != apply_entry_log_index(entry))) {
		*txn = ++g->n_txns;
		g->txn_nth = d->txn;
		g->txn_index = apply_entry_log_index(entry);
	}
	row->txn = *txn;
	row->is_cut = is_rest || d->kind == TXN_SEGMENT;
}

/* Adds a delete of the MOVE's new key before it; see refill_frees_key(). */
static void push_delete_of(struct apply *a, const struct apply_row *move)
{
	struct apply_row *row = group_push(&a->group), made;
	struct value_buf buf = {0};
	struct err e = {0};
	struct change c;

	change_encode(&buf,
		      &(struct change_row){.op = CHANGE_DELETE,
					   .table_id = move->change.table_id,
					   .key = move->change.key});
	CHECK(!change_decode(value_buf_view(&buf), &c));
	CHECK(!apply_row_decode(a, move->table, &c, &made, &e));
	value_buf_free(&buf);
	*row = *move;
	row->change = made.change;
	row->values = made.values;
}

/* SQLite cannot tell an insert from a REPLACE, but its updates have a before
 * image. The ledger decides in the same way. */
static bool is_insert(const struct apply *a, const struct delivery *d,
		      const struct task_entry *entry)
{
	const struct catalog *catalog = a->spec->catalog;
	const struct change *c = &d->change;

	if (c->op != CHANGE_PUT || c->has_before || d->is_decided ||
	    !entry->is_batch ||
	    catalog_tells_inserts(catalog, entry->source_id))
		return c->is_insert;
	const struct catalog_table *table = catalog_table(catalog, c->table_id);
	const Synod__Definition__Side *side =
		table ? catalog_side(table, entry->source_id) : NULL;

	return c->is_insert || (side && side->tells_before);
}

/* Before level 5, the inserts of a plain one-way table were not marked. */
bool gather_is_update(const struct apply *a, const struct task_entry *entry,
		      const struct delivery *d)
{
	const struct change *c = &d->change;

	return c->op == CHANGE_PUT && !c->is_insert && !c->is_key_changed &&
	       (entry->revision || d->table->is_two_way || c->has_before) &&
	       catalog_tells_inserts(a->spec->catalog, entry->source_id);
}

/* An insert from before its source had a column gets the value that the source
 * has since given to its existing rows. */
static void absent_fill_insert(struct apply *a, struct apply_row *row,
			       uint32_t source_id)
{
	const Synod__Definition__Table *t = row->table->table;

	/* A row that only gets another key keeps what the target has. */
	if (row->change.n_values < t->n_fields && row->is_insert &&
	    !row->change.is_key_changed &&
	    !a->spec->connector->traits.wants_versions)
		apply_row_fill_initial(a, row, lookup_side(t, source_id),
				       row->change.n_values);
}

static void add_notes(struct apply *a, const struct task_entry *entry,
		      const struct delivery *d, struct apply_row *row)
{
	const struct row_notes notes = {
		.held_index = entry->held_index,
		.held_ordinal = d->ordinal,
		.has_logged_cascades = entry->is_batch && !d->is_decided &&
				       catalog_tells_cascades(a->spec->catalog,
							      entry->source_id),
	};

	apply_row_set_notes(a, row, &notes);
}

static int take_delivery(struct apply *a, const struct task_entry *entry,
			 const struct delivery *d,
			 struct origin_reader *origins, struct err *e)
{
	struct target_group *g = &a->group;
	struct apply_row row = {.table = table_of_delivery(a, d),
				.revision = entry->revision};

	if (!entry->is_batch && a->spec->level >= LEVEL_COMPLETE_LOG)
		row.revision = catalog_revision(a->spec->catalog);
	int rc = version_row(a, &d->change, &row, e);
	if (rc)
		return rc;
	recorder_see(a, d);
	row.index = entry->index;
	row.ordinal = entry->first_ordinal + d->ordinal;
	add_notes(a, entry, d, &row);
	row.kind = d->kind;
	row.commit_us = d->stamp_us;
	find_txn(a, entry, d, &row);
	row.is_interposed = !entry->is_batch && g->open;
	row.is_replay = entry->is_replay;
	row.is_automatic = entry->is_automatic;
	row.is_authority = is_authority(a, d, entry);
	row.is_update = !row.change.is_insert && gather_is_update(a, entry, d);
	row.is_insert = is_insert(a, d, entry);
	absent_fill_insert(a, &row, entry->source_id);
	/* A conflict resolution may bring a deleted row back. */
	row.is_there = row.is_update && !d->is_decided;
	g->sources |= entry->is_batch ? catalog_bit(entry->source_id) : 0;
	g->n_changes += row.change.op != CHANGE_READ;
	if (d->stamp_us > g->stamp_us)
		g->stamp_us = d->stamp_us;
	if (apply_wants_events(a)) {
		const struct change_origin *o =
			row.change.is_erasure
				? NULL
				: origin_read(origins, d->ordinal);
		return origins->in.is_bad ? ERR_CORRUPT
					  : event_push(a, o, &row, e);
	}
	if (refill_frees_key(a, &row))
		push_delete_of(a, &row);
	*group_push(g) = row;
	return 0;
}

int gather_add_delivery(struct apply *a, const struct task_entry *entry,
			const struct delivery *d, struct err *e)
{
	CHECK(!apply_wants_events(a));
	const int rc = take_delivery(a, entry, d, NULL, e);

	if (rc)
		return e->code == rc ? rc : group_fail_entry(entry, rc, e);
	a->group.rows[a->group.n - 1].txn = 0;
	return 0;
}

/* -- one entry ------------------------------------------------------------- */
/* Marks the source as open if the entry ends within a transaction that has rows
 * for this target. The source's next batch continues or ends it. */
static void follow_segment(struct apply *a, const struct task_entry *entry,
			   const struct delivery_reader *r, bool has_rows)
{
	struct target_group *g = &a->group;
	connection_set bit = catalog_bit(entry->source_id);
	bool was_open = g->open & bit;

	if (!entry->is_batch || r->is_void)
		return;
	g->open &= ~bit;
	if (r->at.kind != TXN_SEGMENT || !(was_open || has_rows) ||
	    gate_is_cut(a, entry->index))
		return;
	g->open |= bit;
	/* A site that has joined since is not in the catalog either. */
	a->gather->removed &= ~bit;
	if (entry->index <= a->announcement.index &&
	    !lookup_takes_part(apply_sync(a), entry->source_id))
		a->gather->removed |= bit;
	if (!was_open || r->txn > 1)
		gate_note_transaction(a, entry->index);
}

/* Rows that only queue up after an unfinished transaction are no progress. */
static void note_heard(struct target_group *g, const struct task_entry *entry,
		       bool has_rows)
{
	if (!g->silent && !has_rows)
		return;
	g->silent &= g->open & ~catalog_bit(entry->source_id);
	if (g->silent)
		return;
	g->silent = g->open;
	g->heard_index = entry->index;
}

/* A broker gets the update of a keyless row as one message. A target that only
 * appends events is not told that an initial load empties such a table. */
static bool keyless_is_skipped(const struct apply *a,
			       const struct connector_table *t,
			       const struct change *c, enum txn_kind kind)
{
	if (!keyless_is(t->table))
		return false;
	if (c->op == CHANGE_TRUNCATE)
		return kind == TXN_LOAD && apply_wants_events(a) &&
		       !a->spec->connector->read.open;
	return c->op == CHANGE_DELETE && c->is_key_changed &&
	       a->spec->connector->traits.keeps_no_rows;
}

static int take_deliveries(struct apply *a, const struct task_entry *entry,
			   struct err *e)
{
	struct target_group *g = &a->group;
	bool stores_rows = !a->large.is_on || a->large.end;
	struct delivery_reader r;
	struct origin_reader origins;
	struct delivery d;
	int n = 0;
	int rc = group_deliveries(a, entry, &r);

	recorder_see_entry(a, entry);
	origin_reader_init(&origins, entry->origins);
	if (rc == 0 && stores_rows && !r.is_void)
		rc = ddl_take(a, entry, true);
	while (rc == 0 && (rc = holding_next_delivery(a, entry, &r, &d)) > 0) {
		rc = 0;
		const struct connector_table *t = table_of_delivery(a, &d);

		if (clearing_is_kept_row(a, t, &d.change))
			clearing_touch_row(a, t, &d.change);
		if (!t || gate_skips(a, entry->index, &d) ||
		    apply_keeps_row(d.table->table, &d.change) ||
		    keyless_is_skipped(a, t, &d.change, d.kind))
			continue;
		if (a->tables.n_behind &&
		    holding_check_writable(a, &d.change, e))
			return e->code;
		n++;
		if (!keyless_is(d.table->table))
			refill_count_change(a, &d.change);
		if (stores_rows)
			rc = take_delivery(a, entry, &d, &origins, e);
	}
	if (rc == 0 && stores_rows && !r.is_void)
		rc = ddl_take(a, entry, false);
	if (rc)
		return rc;
	if (n)
		interval_add_entry(a, entry, r.at.kind);
	follow_segment(a, entry, &r, n > 0 || entry->schema_changes.len);
	if (entry->index <= a->cut_upto)
		g->open = 0;
	if (entry->is_batch && !r.is_void)
		note_heard(g, entry, n > 0);
	return n;
}

/*
 * Adds the held changes of a release. Their transactions are independent of
 * those around it, except that the rest of an unfinished one follows the last
 * release.
 */
static int take_release(struct apply *a, uint64_t index, struct err *e)
{
	struct target_group *g = &a->group;
	struct held_reader in = holding_open_release(a, index);
	const struct target_group outer = *g;
	struct task_entry entry;
	int n = 0, rc;

	g->open = 0;
	while ((rc = holding_read(a, &in, &entry, e)) > 0 &&
	       (rc = take_deliveries(a, &entry, e)) >= 0)
		n += rc;
	g->open = outer.open | (in.is_last ? g->open : 0);
	memcpy(g->txns, outer.txns, sizeof g->txns);
	return rc < 0 ? rc : n;
}

int gather_add_entry(struct apply *a, const struct task_entry *entry,
		     struct err *e)
{
	struct target_group *g = &a->group;
	const int n = entry->is_release ? take_release(a, entry->index, e)
					: take_deliveries(a, entry, e);

	if (n < 0)
		return e->code == n ? n : group_fail_entry(entry, n, e);
	g->at = g->last = entry->index;
	if (g->open == 0 && !gather_must_continue(a, g->at)) {
		if (g->n > g->n_complete) {
			g->rows[g->n - 1].is_end = true;
			g->n_ends++;
		}
		g->n_complete = g->n;
		g->complete_index = g->at;
	}
	return n;
}
