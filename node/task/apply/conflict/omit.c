/* Omits rows that an application has changed in the target since. Writing the
 * older version would undo that change until the conflict is resolved. The
 * omitted keys are stored with the checkpoint (proto/omitted.h), so that the
 * ledger sends what the target lacks.
 *
 * A task that lags learns of such a change from the log. Otherwise the target
 * reports it as APPLY_NEWER, or the commit barrier finds it.
 *
 * Omitting a row is always safe, but delays it and separates it from its
 * transaction. So a row that changes constantly is written now and then, and
 * nothing is omitted from a group that has any other problem. */
#include "base/digest.h"
#include "base/digest_set.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"
#include "proto/omitted.h"

enum {
	OMIT_TURNS = 100,           /* consecutive omissions of one row */
	OMIT_REST_US = 1000 * 1000, /* a pause that resets that count */
	/*
	 * With this many entries of lag, the log is asked too, because the
	 * target may have forgotten which rows are newer.
	 */
	OMIT_BEHIND = 256,
	/* The same applies after lagging for this long. */
	OMIT_LATE_US = 1000 * 1000,
	OMIT_NEWER = 16, /* attempts of one group */
};

/* The ledger would not repeat an early PATCH, which is part of a backfill. */
static bool is_change(const struct apply_row *row)
{
	enum change_op op = row->change.op;

	if (row->change.is_erasure)
		/*
		 * An erased row is not in flight, so its delete is not repeated
		 * either.
		 */
		return false;
	return op == CHANGE_PUT ||
	       (op == CHANGE_PATCH && !row->change.is_early) ||
	       (op == CHANGE_DELETE && !row->change.is_key_changed) ||
	       row->may_stay;
}

/* The ledger hears of an omission only if the table is captured there. */
bool omit_may(const struct apply *a, const struct apply_row *row)
{
	const struct connector_table *t = row->table;

	return t->is_two_way && t->side->is_source && is_change(row) &&
	       !a->group.writes_over;
}

bool omit_is_on(const struct apply *a)
{
	const struct connector *c = a->spec->connector;

	return !a->group.writes_over && !a->large.is_on &&
	       c->apply.local_changes.has_marks &&
	       c->apply.local_changes.has_marks(a->handle);
}

/* -- rows that should be there --------------------------------------------- */
/* A row that the group itself deletes or inserts earlier need not exist, and
 * its absence does not mean that somebody else deleted it. */
void omit_expect(const struct apply *a, struct apply_row *rows, size_t n)
{
	const bool is_on = omit_is_on(a);
	bool has_truncate = false;
	struct digest_set gone;

	digest_set_init(&gone, is_on ? n : 0);
	for (size_t i = 0; i < n; i++) {
		struct apply_row *row = &rows[i];
		const enum change_op op = row->change.op;
		const bool may_omit = is_on && omit_may(a, row);

		row->may_stay &= may_omit;
		row->is_there &= may_omit && !has_truncate;
		has_truncate |= op == CHANGE_TRUNCATE;
		if (!is_on)
			continue;
		const uint64_t digest = apply_row_digest(row);

		row->is_there &= !digest_set_has(&gone, digest);
		if (op == CHANGE_DELETE || op == CHANGE_ABSENT ||
		    (op == CHANGE_PUT && may_omit && !row->is_there))
			digest_set_add(&gone, digest);
	}
	digest_set_free(&gone);
}

/* -- one row --------------------------------------------------------------- */
/* Returns false if the row has been omitted so often that it might never get
 * the other sides' changes. */
static bool may_omit_again(struct apply *a, const struct apply_row *row)
{
	uint64_t digest = apply_row_digest(row);

	if (!a->conflict->omits)
		a->conflict->omits =
			mem_zero(OMIT_ROWS, sizeof(*a->conflict->omits));
	struct omit *k = &a->conflict->omits[digest % OMIT_ROWS];
	int64_t now_us = apply_now(a);
	uint64_t decided = apply_decided(a);

	if (k->digest != digest || now_us - k->last_us > OMIT_REST_US)
		*k = (struct omit){.digest = digest, .upto = decided};
	k->last_us = now_us;
	/* This group has the resolution of the previous conflict. */
	if (a->group.complete_index > k->upto) {
		k->upto = decided;
		k->n++;
	}
	if (k->n < OMIT_TURNS)
		return true;
	*k = (struct omit){0};
	return false;
}

/* Returns true if all of the group's changes of this row can be omitted
 * together. A delete cannot be if the group has a key change, whose cascade
 * could give the row a key under which a later delete would not find it.
 * is_newer means that the local change follows whatever was already written. */
static bool has_only_changes(const struct apply *a, const struct apply_row *row,
			     bool is_newer)
{
	const struct target_group *g = &a->group;

	for (size_t i = 0; i < g->n_complete; i++) {
		const struct apply_row *r = &g->rows[i];
		if (row->change.op == CHANGE_DELETE && apply_is_first_half(r) &&
		    r != row)
			return false;
		if (r->change.table_id != row->change.table_id)
			continue;
		if (r->change.op == CHANGE_TRUNCATE)
			return false;
		if (apply_is_same_row(r, row) &&
		    !(is_newer && g->attempts[i].is_written) &&
		    (g->is_excluded[i] || !is_change(r)))
			return false;
	}
	return true;
}

static bool omit_row(struct apply *a, const struct apply_row *row,
		     bool is_newer)
{
	struct target_group *g = &a->group;

	if (!omit_may(a, row) || g->mark.len > MARK_MAX ||
	    !has_only_changes(a, row, is_newer) || !may_omit_again(a, row))
		return false;
	if (is_newer && row->is_there) {
		struct omit *k =
			&a->conflict->omits[apply_row_digest(row) % OMIT_ROWS];

		k->newer_index = g->complete_index;
		k->next_index = 0;
	}
	if (!g->omitted)
		g->omitted = arena_alloc(&g->arena,
					 g->n_complete * sizeof *g->omitted);
	if (g->mark.len == 0)
		mark_begin(&g->mark, g->complete_index);
	mark_add(&g->mark, row->change.table_id, row->change.key);
	for (size_t i = 0; i < g->n_complete; i++) {
		if (!apply_is_same_row(&g->rows[i], row) ||
		    g->attempts[i].is_written)
			continue;
		g->is_excluded[i] = true;
		g->omitted[g->n_omitted++] = i;
	}
	return true;
}

/* -- what the log knows ---------------------------------------------------- */
void omit_note_known(struct apply *a, uint64_t index)
{
	if (a->conflict->known_index < index)
		a->conflict->known_index = index;
}

static bool is_behind_log(const struct apply *a)
{
	const struct task_ports *p = a->ports;
	bool is_late = !a->spec->connector->apply.local_changes.learn ||
		       a->group.complete_index < a->conflict->known_index ||
		       p->now_us(p->ctx) - a->caught_up_us > OMIT_LATE_US;

	return p->overtaken &&
	       p->decided(p->ctx) >
		       a->group.complete_index + (is_late ? 0 : OMIT_BEHIND);
}

/* Sets apply_row.may_stay for key changes whose old row may be left beside the
 * new one. The new row must have all values. If other rows refer to the old
 * one, the source must also report their cascade, because the target will not
 * make it. */
static void find_separable_key_changes(struct apply *a)
{
	struct target_group *g = &a->group;
	const struct connector_table *asked = NULL;
	bool was_referred = false;

	for (size_t i = 0; i < g->n_complete; i++) {
		struct apply_row *row = &g->rows[i];
		row->may_stay = apply_is_first_half(row) &&
				row->change.heir.len &&
				(i + 1 == g->n_complete ||
				 !apply_is_key_change(row, row + 1) ||
				 apply_row_is_complete(row + 1));
		if (!row->may_stay || apply_row_notes(row).has_logged_cascades)
			continue;
		if (asked != row->table)
			was_referred = target_is_referenced(a, row);
		asked = row->table;
		row->may_stay = !was_referred;
	}
}

/* The ledger's saved state ends at `saved`, which can be seconds old. */
static void omit_unsaved(struct apply *a, uint64_t saved)
{
	const size_t *rows = NULL;
	const size_t n = commit_barrier_list_changed(
		a, saved, a->conflict->known_index, &rows);

	for (size_t i = 0; i < n; i++)
		if (!a->group.is_excluded[rows[i]])
			omit_row(a, &a->group.rows[rows[i]], false);
}

void omit_known(struct apply *a)
{
	struct target_group *g = &a->group;

	/* A new session takes every earlier writer as known, and the target has
	 * learned those of the entries that were cut from the group. */
	omit_note_known(a, a->announcement.index);
	omit_note_known(a, g->last);
	bool is_late = is_behind_log(a);
	size_t n = 0;

	a->conflict->barrier.looked = 0;
	find_separable_key_changes(a);
	if (!omit_is_on(a) || g->n_complete == 0 || !a->ports->overtaken)
		return;
	/*
	 * An earlier attempt may have overwritten the target's newer change.
	 * The mark would then wrongly say that the target still has it.
	 */
	if (durability_is_uncertain(a))
		return;
	struct ledger_place *places =
		arena_alloc(&g->arena, g->n_complete * sizeof *places);
	size_t *rows = arena_alloc(&g->arena, g->n_complete * sizeof *rows);
	bool *is_newer = arena_alloc(&g->arena, g->n_complete);
	for (size_t i = 0; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		/* A key change cascades to the children, and restoring the row
		 * would not restore them. */
		bool is_asked =
			omit_may(a, row) && (is_late || row->may_stay ||
					     apply_row_notes(row).held_index);
		if (g->is_excluded[i] || !is_asked)
			continue;
		places[n] = apply_place(a, row, row->change.key);
		places[n].index = holding_position(a, row->change.table_id,
						   g->complete_index);
		is_newer[n] = false;
		rows[n++] = i;
	}
	if (n == 0)
		return;
	uint64_t looked =
		a->ports->overtaken(a->ports->ctx, places, n, is_newer);
	a->conflict->barrier.looked = is_late ? looked : 0;
	for (size_t i = 0; i < n; i++)
		if (is_newer[i] && !g->is_excluded[rows[i]])
			omit_row(a, &g->rows[rows[i]], false);
	omit_unsaved(a, looked);
}

bool omit_is_remembered(const struct apply *a, const struct apply_row *row)
{
	if (!a->conflict->omits)
		return false;
	const uint64_t digest = apply_row_digest(row);
	const struct omit *k = &a->conflict->omits[digest % OMIT_ROWS];

	return k->digest == digest &&
	       (apply_now(a) - k->last_us <= OMIT_REST_US ||
		(k->newer_index && !k->next_index));
}

bool omit_is_resent(struct apply *a, const struct apply_row *row)
{
	if (!a->conflict->omits)
		return false;
	const uint64_t digest = apply_row_digest(row);
	struct omit *k = &a->conflict->omits[digest % OMIT_ROWS];

	if (k->digest != digest || !k->newer_index ||
	    row->index <= k->newer_index)
		return false;
	if (!k->next_index)
		k->next_index = row->index;
	return row->index == k->next_index && row->change.op == CHANGE_PUT &&
	       !row->is_there;
}

/* -- what the target knows ------------------------------------------------- */
static bool are_newer(const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++)
		if (rejects->list[i].verdict != APPLY_NEWER)
			return false;
	return rejects->n > 0;
}

static bool has_newer(const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++)
		if (rejects->list[i].verdict == APPLY_NEWER)
			return true;
	return false;
}

static void omit_nothing(struct target_group *g)
{
	while (g->n_omitted)
		g->is_excluded[g->omitted[--g->n_omitted]] = false;
	g->mark.len = 0;
	g->writes_over = true;
}

bool omit_rows(struct apply *a, const size_t *rows, size_t n)
{
	struct target_group *g = &a->group;

	if (n == 0)
		return false;
	bool is_last = g->n_newer++ >= OMIT_NEWER;
	for (size_t i = 0; i < n; i++)
		is_last |= !g->is_excluded[rows[i]] &&
			   !omit_row(a, &g->rows[rows[i]], true);
	g->writes_over |= is_last;
	return true;
}

/* A rejected row may need a unique value that an omitted change would release,
 * or a parent that it would create. So after any other reject, the next attempt
 * writes every row. */
bool omit_retry(struct apply *a, const struct apply_rejects *rejects)
{
	struct target_group *g = &a->group;
	bool had_omitted = g->n_omitted > 0;

	if (!are_newer(rejects)) {
		bool is_spared = !g->writes_over && has_newer(rejects);
		omit_nothing(g);
		return had_omitted || is_spared;
	}
	size_t *rows = arena_alloc(&g->arena, rejects->n * sizeof *rows);
	for (size_t i = 0; i < rejects->n; i++)
		rows[i] = a->sent_row[rejects->list[i].row];
	return omit_rows(a, rows, rejects->n);
}

/* An API's capture may never see a version that was overwritten. So newer rows
 * are omitted even if others were rejected, and only those rejects remain. */
bool omit_retry_adapter(struct apply *a, struct apply_rejects *rejects)
{
	size_t *rows =
		arena_alloc(&a->group.arena, (rejects->n + 1) * sizeof *rows);
	size_t n = 0, n_left = 0;

	for (size_t i = 0; i < rejects->n; i++) {
		struct apply_reject *r = &rejects->list[i];

		if (r->verdict != APPLY_NEWER) {
			rejects->list[n_left++] = *r;
			continue;
		}
		rows[n++] = a->sent_row[r->row];
		value_buf_free(&r->existing);
	}
	rejects->n = n_left;
	return omit_rows(a, rows, n) && n_left == 0;
}
