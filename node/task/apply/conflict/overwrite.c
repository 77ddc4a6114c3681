/*
 * Reports the rows that a change is about to overwrite in a bidirectional
 * table, if the target's capture may have missed writes to them. The ledger
 * (Difference.is_overwritten) decides whether they are a conflict; see
 * cluster/core/ledger/resync/gap/uncaptured.h. The change is then written as
 * usual. A row is read first in these cases:
 *
 * - The table is being resynchronized, the capture has not yet shown that it
 *   works, or the target has called the row newer or unexpected (guard.c).
 * - The source is being resynchronized. It may have made its change without the
 *   target's row, or may send a row that was deleted here.
 * - The table was rebuilt from the target's own rows. A row that it lacks may
 *   have been deleted from the table that was replaced.
 * - During the initial load, column rules may protect the target's row.
 * - An insert may meet a row that a cascade deleted only on the inserting side.
 *
 * A transaction that is written in pieces cannot stop for a report, so all its
 * pieces are checked in a separate pass before the first is written.
 */
#include "node/task/apply/conflict/overwrite.h"

#include <stdlib.h>

#include "base/digest.h"
#include "base/endian.h"
#include "base/map.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/reconcile/rules.h"
#include "proto/level.h"
#include "proto/rebuilt.h"
#include "proto/resend.h"

enum {
	OVERWRITE_REPLAYED_MAX = 100000, /* then all of them are forgotten */
	/* For this long after an omission, the target may lack that version. */
	OVERWRITE_OMITTED_US = 60 * 1000 * 1000
};

void overwrite_free(struct overwrite *o)
{
	map_free(o->written);
	map_free(o->suspects);
	map_free(o->reported);
	o->written = o->suspects = o->reported = NULL;
	o->n_rounds = 0;
	o->n_indirect = o->indirect_bytes = 0;
}

/* -- which tables ---------------------------------------------------------- */
bool overwrite_is_supported(const struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	return a->spec->level >= LEVEL_UNCAPTURED && sync && sync->is_two_way &&
	       a->ports->seen && a->ports->is_captured &&
	       !apply_uses_adapter(a) && !apply_wants_events(a) &&
	       a->spec->connector->capture.leave_gap;
}

bool overwrite_has_source_gap(const struct apply *a, uint32_t table_id,
			      connection_set sources)
{
	return task_has_gap(a->spec, a->ports, table_id,
			    sources & ~catalog_bit(apply_connection(a)));
}

static enum overwrite_risk find_risk(const struct overwrite_check *c,
				     const struct connector_table *t)
{
	const struct connector_capture *capture =
		&c->a->spec->connector->capture;
	const struct bytes position = value_buf_view(&c->position);
	const uint32_t id = t->table->id;
	const struct catalog_table *table =
		catalog_current(c->a->spec->catalog, id);

	if (!table || !t->is_two_way || !t->side->is_source)
		return RISK_NONE;
	if (initial_has_rules(table) && !catalog_is_load_off(table->sync) &&
	    capture->has_loaded && !capture->has_loaded(position, id))
		return RISK_LOADING;
	if (capture->owes && capture->owes(position, id, resend_stamp(t->side)))
		return RISK_GAP;
	if (overwrite_has_source_gap(c->a, id, c->a->group.sources))
		return RISK_SOURCE;
	return c->is_capture_unproven ? RISK_UNPROVEN : RISK_NONE;
}

enum overwrite_risk overwrite_risk_of(struct overwrite_check *c,
				      uint32_t table_id)
{
	const struct task_tables *tables = &c->a->tables;
	const struct connector_table *t = task_tables_find(tables, table_id);

	if (!t)
		return RISK_NONE;
	enum overwrite_risk *risk = &c->risks[t - tables->list];

	if (*risk == RISK_UNKNOWN)
		*risk = find_risk(c, t);
	return *risk;
}

bool overwrite_has_any_risk(struct overwrite_check *c)
{
	for (size_t i = 0; i < c->a->tables.n; i++)
		if (overwrite_risk_of(c, c->a->tables.list[i].table->id) !=
		    RISK_NONE)
			return true;
	return false;
}

/* -- which rows ------------------------------------------------------------ */
static struct bytes key_of_digest(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

bool overwrite_has_digest(const struct map *set, uint64_t digest)
{
	struct bytes unused;

	return set && map_get(set, key_of_digest(&digest), &unused);
}

bool overwrite_add_digest(struct map **set, uint64_t digest)
{
	if (overwrite_has_digest(*set, digest))
		return false;
	if (!*set)
		*set = map_new();
	map_put(*set, key_of_digest(&digest), (struct bytes){0});
	return true;
}

/*
 * Returns false if the transaction has written the row before. An empty key
 * stands for a TRUNCATE.
 */
static bool note_written(struct overwrite *o, uint32_t table_id,
			 struct bytes key)
{
	return overwrite_add_digest(&o->written,
				    task_row_digest(table_id, key));
}

static bool was_truncated(const struct overwrite *o, uint32_t table_id)
{
	return overwrite_has_digest(
		o->written, task_row_digest(table_id, (struct bytes){0}));
}

static bool overwrites(const struct apply_row *row)
{
	const enum change_op op = row->change.op;

	return (op == CHANGE_PUT ||
		(op == CHANGE_PATCH && !overwrite_is_backfill(row)) ||
		op == CHANGE_DELETE) &&
	       row->change.key.len;
}

/* Might a restored side be sending a row that was deleted here? */
static bool may_revive(const struct apply_row *row)
{
	return apply_row_may_be_past(row) &&
	       (row->kind == TXN_RESTORE || row->kind == TXN_LOCAL ||
		row->kind == TXN_SEGMENT);
}

/*
 * Was it read by a resynchronization? It may have been deleted in a gap here.
 */
static bool is_resynchronized_row(const struct apply_row *row)
{
	return apply_row_may_be_past(row) && row->kind == TXN_HEAL;
}

void overwrite_suspect(struct apply *a, const struct apply_rejects *rejects)
{
	if (rejects->n == 0 || a->large.is_on || !overwrite_is_supported(a))
		return;
	for (size_t i = 0; i < rejects->n; i++) {
		if (rejects->list[i].verdict != APPLY_NEWER &&
		    rejects->list[i].verdict != APPLY_UNEXPECTED)
			continue;
		(void)overwrite_add_digest(
			&a->conflict->overwrite.suspects,
			apply_row_digest(&a->sent[rejects->list[i].row]));
	}
}

/*
 * Has the target called the row newer? If a gap hides that write, it also hides
 * that the row was omitted. An omitted version is still on the other sides
 * then, and they report it; an omitted delete has left nothing.
 */
static bool is_suspect(const struct apply *a, size_t i)
{
	const struct apply_row *row = &a->group.rows[i];

	return a->conflict->overwrite.suspects &&
	       (!a->group.is_excluded[i] || row->change.op == CHANGE_DELETE) &&
	       overwrite_has_digest(a->conflict->overwrite.suspects,
				    apply_row_digest(row));
}

static void read_overlap(const struct kv *kv, void *arg)
{
	struct overwrite_check *c = arg;
	const struct task_spec *spec = c->a->spec;

	c->do_gaps_overlap = ledger_do_gaps_overlap(
		kv, catalog_table(spec->catalog, c->overlap_table_id),
		apply_connection(c->a), spec->refounded_index);
	/* A winner that an operator has named can undo deletes too. */
	c->do_gaps_overlap |= gap_decision_of(kv, task_sync(spec->id)).state ==
			      GAP_DECISION_SENDING;
}

/* A resynchronization reports no deletes while another side has a gap too. So
 * that side can bring such a row back after the target has finished. */
static bool do_gaps_overlap(struct overwrite_check *c,
			    const struct apply_row *row)
{
	const struct task_ports *p = c->a->ports;

	if (!p->state)
		return false;
	if (c->overlap_table_id != row->change.table_id) {
		c->overlap_table_id = row->change.table_id;
		p->state(p->ctx, read_overlap, c);
	}
	return c->do_gaps_overlap;
}

/* Is it a row that writes nothing, and only makes the target report its own? */
static bool is_question(const struct apply_row *row)
{
	return row->kind == TXN_HEAL && row->change.op == CHANGE_ABSENT &&
	       !row->is_authority;
}

/* After a restore of the cluster, the ledger asks for a row that several sides
 * have written before it sends one. A side that deleted it gives no answer. */
static bool follows_question(const struct apply *a, const struct apply_row *row)
{
	return row > a->group.rows && is_question(row - 1) &&
	       apply_is_same_row(row - 1, row);
}

/*
 * Is it a delete from a conflict resolution while a side is resynchronized? It
 * may then be based on that side's row, and delete another version here.
 */
static bool is_blind_delete(struct overwrite_check *c,
			    const struct apply_row *row)
{
	if (row->kind || row->change.op != CHANGE_DELETE)
		return false;
	if (c->gap_table_id != row->change.table_id) {
		c->gap_table_id = row->change.table_id;
		c->has_other_gap = overwrite_has_source_gap(
			c->a, c->gap_table_id, ~(connection_set)0);
	}
	return c->has_other_gap;
}

static uint64_t place_digest(const struct apply_row *row)
{
	return digest64_seed(&row->ordinal, sizeof row->ordinal, row->index);
}

/* Is it the first change of its row since a replay wrote that row? */
static bool follows_replay(const struct overwrite *o,
			   const struct apply_row *row)
{
	if (!o->replayed || row->is_replay)
		return false;
	const uint64_t digest = apply_row_digest(row);
	struct bytes next;

	return map_get(o->replayed, key_of_digest(&digest), &next) &&
	       (!next.len || get_u64(next.data) == place_digest(row));
}

static void track_replay(struct apply *a, const struct apply_row *row)
{
	struct overwrite *o = &a->conflict->overwrite;
	const bool is_replayed = row->is_replay && row->change.op == CHANGE_PUT;
	uint8_t next[8];

	if (a->spec->level < LEVEL_JOURNAL ||
	    (!is_replayed && !follows_replay(o, row)))
		return;
	const uint64_t digest = apply_row_digest(row);

	if (!o->replayed || map_count(o->replayed) > OVERWRITE_REPLAYED_MAX) {
		map_free(o->replayed);
		o->replayed = map_new();
	}
	put_u64(next, place_digest(row));
	map_put(o->replayed, key_of_digest(&digest),
		(struct bytes){next, is_replayed ? 0 : sizeof next});
}

/* While a child waited here for its parent, that parent's delete may have
 * cascaded to it on the other sides. If one of them then uses the key again,
 * this target has the last copy, and the ledger has forgotten the row. */
static bool reuses_key(const struct apply *a, const struct apply_row *row)
{
	return row->is_insert && follows_replay(&a->conflict->overwrite, row);
}

enum overwrite_risk overwrite_risk_of_row(struct overwrite_check *c,
					  const struct apply_row *row)
{
	const enum overwrite_risk risk =
		overwrite_risk_of(c, row->change.table_id);
	const bool is_known =
		row->index <= c->a->lost || may_revive(row) ||
		is_blind_delete(c, row) || reuses_key(c->a, row) ||
		(is_resynchronized_row(row) &&
		 (follows_question(c->a, row) || do_gaps_overlap(c, row) ||
		  rebuilt_is_own_copy(row->table->table, row->table->side)));

	if (!is_known && risk <= RISK_UNPROVEN && overwrite_may_erase(c, row))
		return RISK_LOADING;
	if (!is_known && is_resynchronized_row(row) && risk == RISK_SOURCE)
		return c->is_capture_unproven ? RISK_UNPROVEN : RISK_NONE;
	return is_known && risk != RISK_LOADING && row->table->is_two_way &&
			       row->table->side->is_source
		       ? RISK_GAP
		       : risk;
}

static bool is_at_risk(struct overwrite_check *c, size_t i)
{
	const struct target_group *g = &c->a->group;

	return is_suspect(c->a, i) ||
	       (!g->is_excluded[i] &&
		overwrite_risk_of_row(c, &g->rows[i]) != RISK_NONE);
}

/* After a TRUNCATE of any table the target is not asked whether the row of an
 * update exists (omit_expect), so it cannot call a missing one newer. */
static bool is_unasked(const struct overwrite_check *c,
		       const struct apply_row *row)
{
	return c->has_truncate && row->is_there && row->table->is_two_way &&
	       row->table->side->is_source;
}

static bool is_chosen(struct overwrite_check *c, size_t i)
{
	struct apply *a = c->a;
	const struct apply_row *row = &a->group.rows[i];

	c->has_truncate |= row->change.op == CHANGE_TRUNCATE;
	if (!is_at_risk(c, i) &&
	    (a->group.is_excluded[i] || a->spec->level < LEVEL_RECONCILE ||
	     !(omit_is_resent(a, row) || is_unasked(c, row))))
		return false;
	if (is_question(row) || overwrite_is_backfill(row))
		return false;
	if (!note_written(&a->conflict->overwrite, row->change.table_id,
			  row->change.key))
		return false;
	return overwrites(row) || may_revive(row) ||
	       (is_resynchronized_row(row) &&
		overwrite_risk_of_row(c, row) != RISK_LOADING) ||
	       (apply_row_may_be_past(row) && row->index <= a->lost);
}

static void choose_rows(struct overwrite_check *c)
{
	const struct target_group *g = &c->a->group;

	for (size_t i = c->first; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		const uint32_t id = row->change.table_id;

		if (!c->first_delete && guard_may_cascade(row))
			c->first_delete = row;
		track_replay(c->a, row);
		const bool is_risky = is_chosen(c, i);
		bool *is_hidden = NULL;

		if (!overwrite_choose_columns(c, i, &is_hidden) && !is_risky)
			continue;
		if (!c->rows) {
			c->found = mem_zero(g->n_complete, sizeof *c->found);
			c->rows = mem_zero(g->n_complete, sizeof *c->rows);
			c->is_truncated = mem_zero(g->n_complete,
						   sizeof *c->is_truncated);
			c->is_for_backfill =
				mem_zero(g->n_complete, sizeof(bool));
			c->is_hidden = mem_zero(g->n_complete, sizeof(bool *));
		}
		c->is_hidden[c->n] = is_hidden;
		c->is_for_backfill[c->n] = !is_risky;
		c->is_truncated[c->n] =
			was_truncated(&c->a->conflict->overwrite, id);
		c->rows[c->n++] = i;
	}
}

/* -- what the target has --------------------------------------------------- */
/*
 * Does the target have the row from which the change was made? `existing` is
 * empty if it has no row.
 */
static bool is_expected(struct apply *a, const struct apply_row *row,
			struct bytes existing)
{
	const struct change *c = &row->change;
	struct change found;

	const bool is_read = c->op == CHANGE_READ;

	if (!existing.len)
		return is_read ? !may_revive(row) && !is_resynchronized_row(row)
			       : c->is_insert || row->is_insert ||
					 c->op == CHANGE_DELETE;
	/*
	 * The write will report APPLY_DIFFERS, which suffices unless the entry
	 * is being applied again.
	 */
	if (is_read && row->index > a->lost)
		return true;
	if (!(c->has_before || is_read) || change_decode(existing, &found) ||
	    found.n_values < c->n_values)
		return false;
	struct value *there = arena_alloc(
		&a->group.arena, 2 * sizeof *there * (found.n_values + 1));
	struct value *before = there + found.n_values;

	for (uint32_t i = 0; i < c->n_values; i++)
		before[i] = (struct value){.state = VALUE_ABSENT};
	if (change_values(&found, there) ||
	    (c->has_before && change_before(c, before)))
		return false;
	for (uint32_t i = 0; i < c->n_values; i++) {
		const struct value *was = value_is_told(&before[i])
						  ? &before[i]
						  : &row->values[i];
		if (value_is_told(was) &&
		    !row->table->table->fields[i]->is_retired &&
		    !value_equal(was, &there[i]))
			return false;
	}
	return true;
}

/* The old values of a change say what the target should have, unless the change
 * before it was omitted. Then the ledger must not see them. */
static void distrust_old_values(struct apply *a, struct apply_row *row)
{
	const struct omit *omit =
		a->conflict->omits
			? &a->conflict->omits[apply_row_digest(row) % OMIT_ROWS]
			: NULL;
	struct value_buf plain = {0};

	if (!row->change.has_before || !omit || !omit->last_us ||
	    apply_now(a) - omit->last_us > OVERWRITE_OMITTED_US)
		return;
	change_plain(&plain, &row->change);
	row->change.whole = value_buf_end(&plain, &a->group.arena);
	row->change.has_before = false;
}

Synod__Command__Difference__Origin
overwrite_origin_of_risk(enum overwrite_risk risk)
{
	if (risk == RISK_LOADING)
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__LOAD;
	return risk >= RISK_SOURCE ? SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE
				   : SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL;
}

bool overwrite_note_report(struct apply *a, const struct apply_row *row,
			   const struct overwritten *report)
{
	return a->large.is_on ||
	       overwrite_add_digest(
		       &a->conflict->overwrite.reported,
		       digest64_seed(report->existing.data,
				     report->existing.len,
				     apply_row_digest(row) + report->origin));
}

/*
 * Returns a flag for each chosen row, in an array that the caller frees: does
 * the log have a change that the target made after this one was sent? That may
 * have created the row, so an insert or a delete no longer explains its
 * absence.
 */
static bool *find_overtaken(struct overwrite_check *c)
{
	const struct apply *a = c->a;
	bool *is_overtaken = mem_zero(c->n, sizeof *is_overtaken);

	if (a->spec->level < LEVEL_RECONCILE || !a->ports->overtaken)
		return is_overtaken;
	struct ledger_place *places = mem_zero(c->n, sizeof *places);

	for (size_t i = 0; i < c->n; i++) {
		const struct apply_row *row = &a->group.rows[c->rows[i]];

		places[i] = apply_place(a, row, row->change.key);
		/* A resolution sends the target's own row in the same entry. */
		places[i].index -= row->change.op != CHANGE_DELETE;
	}
	(void)a->ports->overtaken(a->ports->ctx, places, c->n, is_overtaken);
	free(places);
	return is_overtaken;
}

static bool may_hide_delete(struct overwrite_check *c,
			    const struct apply_row *row)
{
	const enum overwrite_risk risk = overwrite_risk_of_row(c, row);

	return overwrites(row) &&
	       (risk == RISK_GAP ||
		(risk >= RISK_UNPROVEN && c->is_capture_unproven));
}

static Synod__Command__Difference__Origin
origin_of_report(struct overwrite_check *c, const struct apply_row *row,
		 struct bytes existing, bool is_unexplained)
{
	if (is_unexplained && !existing.len && !row->is_there)
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__MISSING;
	const enum overwrite_risk risk = overwrite_risk_of_row(c, row);

	if ((risk == RISK_NONE || risk == RISK_UNPROVEN) && !is_unexplained &&
	    !c->has_truncate && existing.len &&
	    guard_is_unexpected(c->a, row, existing,
				c->first_delete && c->first_delete < row))
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__UNEXPECTED;
	return overwrite_origin_of_risk(risk);
}

/*
 * Reports the unexpected rows. They are numbered by their position in the
 * entry, because several deliveries may share an ordinal.
 */
static void report_rows(struct overwrite_check *c)
{
	struct apply *a = c->a;
	const struct target_group *g = &a->group;
	const struct overwrite_found **found = mem_zero(c->n, sizeof(void *));
	bool *is_overtaken = find_overtaken(c);
	size_t first = 0;

	for (size_t i = 0; i < c->n; i++)
		found[i] = c->found[i].existing.len ? &c->found[i] : NULL;
	for (size_t i = 0; i < c->n; i++) {
		struct apply_row *row = &g->rows[c->rows[i]];
		const bool is_unexplained = !is_at_risk(c, c->rows[i]);
		struct overwritten report = {
			.existing =
				found[i] ? value_buf_view(&found[i]->existing)
					 : (struct bytes){0}};

		while (g->rows[first].index != row->index)
			first++;
		const bool is_read = c->found[i].is_read;
		const bool may_be_deleted =
			!found[i] && is_overtaken[i] && may_hide_delete(c, row);

		if (is_read)
			guard_note_read(a, row, report.existing);
		/* A target may call a row newer that nobody has changed, so
		 * without another risk only a missing row counts. */
		if (((found[i] && is_unexplained) || c->is_for_backfill[i]) &&
		    !(found[i] &&
		      overwrite_meets_backfill(a, row, report.existing)))
			continue;
		if (!may_be_deleted && (c->is_truncated[i] ||
					is_expected(a, row, report.existing)))
			continue;
		report.origin = origin_of_report(c, row, report.existing,
						 is_unexplained);
		if (found[i] && c->is_hidden[i])
			report.existing = overwrite_hide_columns(
				a, row, report.existing, c->is_hidden[i]);
		if (!is_read || !overwrite_note_report(a, row, &report))
			continue;
		distrust_old_values(a, row);
		dlq_report_overwrite(a, c->rows[i],
				     (uint32_t)(c->rows[i] - first), &report,
				     a->conflict->overwrite.read_index);
	}
	free(is_overtaken);
	free(found);
}

static int read_rows(struct overwrite_check *c, struct err *e)
{
	const int rc = overwrite_read_rows(c, e);

	if (rc == 0)
		report_rows(c);
	for (size_t i = 0; i < c->n; i++)
		value_buf_free(&c->found[i].existing);
	return rc;
}

/* -- a step ---------------------------------------------------------------- */
static int check_group(struct apply *a, struct err *e)
{
	struct target_group *g = &a->group;
	struct large *l = &a->large;
	struct overwrite_check c = {
		.a = a,
		.is_capture_unproven = overwrite_is_capture_unproven(a),
		.risks = mem_zero(2 * a->tables.n + 1, sizeof *c.risks)};
	int rc = 0;

	task_position(a->ports, apply_connection(a), &c.position);
	a->conflict->overwrite.read_index = apply_decided(a);
	a->conflict->overwrite.has_read_rows = c.is_capture_unproven;
	if (g->n_checked == 0 && l->check != LARGE_CHECKING) {
		overwrite_free(&a->conflict->overwrite);
		guard_reset(&a->conflict->guard);
	}
	if (l->is_on) {
		c.first = g->n_checked;
	} else {
		map_free(a->conflict->overwrite.written);
		a->conflict->overwrite.written = NULL;
	}
	if (l->is_on && l->check == LARGE_UNCHECKED)
		l->check = !l->has_begun && !refill_has_open_table(a) &&
					   (overwrite_has_any_risk(&c) ||
					    overwrite_may_erase_any(&c) ||
					    overwrite_may_collide_any(a) ||
					    overwrite_is_any_backfilling(a))
				   ? LARGE_CHECKING
				   : LARGE_CHECKED;
	if (l->check != LARGE_CHECKED)
		rc = overwrite_check_collisions(&c, e);
	if (rc == 0 && l->check != LARGE_CHECKED)
		choose_rows(&c);
	if (c.n && reconcile_obeys(a->spec, RECONCILE_JOURNAL_REPLACED))
		rc = read_rows(&c, e);
	if (rc == 0 && l->check != LARGE_CHECKED)
		rc = overwrite_report_moved(&c, e);
	if (rc == 0 && l->check != LARGE_CHECKED)
		rc = overwrite_begin_indirect(&c, e);
	g->n_checked = g->n_complete;
	value_buf_free(&c.position);
	free(c.risks);
	free(c.found);
	free(c.rows);
	free(c.is_truncated);
	free(c.is_for_backfill);
	free(c.is_hidden);
	return rc;
}

bool overwrite_has_risk(struct apply *a)
{
	if (!overwrite_is_supported(a))
		return false;
	struct overwrite_check c = {
		.a = a,
		.is_capture_unproven = overwrite_is_capture_unproven(a),
		.risks = mem_zero(2 * a->tables.n + 1, sizeof *c.risks)};
	bool has_risk = overwrite_has_backfill(a);

	task_position(a->ports, apply_connection(a), &c.position);
	for (size_t i = 0; i < a->group.n_complete && !has_risk; i++)
		has_risk = overwrite_risk_of_row(&c, &a->group.rows[i]) !=
				   RISK_NONE ||
			   overwrite_may_collide(a, a->group.rows[i].table);
	value_buf_free(&c.position);
	free(c.risks);
	return has_risk;
}

/*
 * Moves past a piece that was only checked. After the last one, the transaction
 * starts over in order to be written.
 */
static int pass_piece(struct apply *a, struct err *e)
{
	if (!piece_has_next(a)) {
		a->large.check = LARGE_CHECKED;
		large_rolled_back(a);
		return 0;
	}
	int rc = piece_written(a, 0, e);

	a->large.has_begun = false;
	stall_note_work(&a->stall);
	return rc;
}

/* Users go on writing while reports or dead letters are on their way, so the
 * rows are read again before each attempt. */
static bool is_check_due(const struct apply *a)
{
	return a->group.n_checked < a->group.n_complete ||
	       (a->group.n_complete && !a->large.is_on &&
		a->conflict->overwrite.n_rounds < OVERWRITE_ROUNDS);
}

int overwrite_step(struct apply *a, struct err *e)
{
	if (a->large.check == LARGE_CHECKED || !overwrite_is_supported(a))
		return 0;
	const bool is_resumed = overwrite_has_indirect(a);
	int rc = !is_resumed && is_check_due(a) ? check_group(a, e) : 0;

	if (rc == 0)
		rc = overwrite_report_indirect(a, e);
	if (rc)
		return rc;
	if (dlq_has_proposals(a) || overwrite_has_indirect(a)) {
		a->conflict->overwrite.n_rounds += !is_resumed;
		dlq_commit(a);
		return 1;
	}
	if (a->large.check != LARGE_CHECKING)
		return 0;
	rc = pass_piece(a, e);
	return rc ? rc : 1;
}
