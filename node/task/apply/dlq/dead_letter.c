/* Chooses the rows of a group that become dead letters: those that the target
 * has rejected, and later changes of the same keys. commit.c proposes them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { NOTICE_REPEAT_US = 1000 * 1000 };

static struct dlq_entry *letter_add(struct dlq_entries *l,
				    enum dlq_entry_kind kind, size_t row)
{
	l->list = mem_room(l->list, l->n, &l->cap, sizeof *l->list);
	l->list[l->n] = (struct dlq_entry){.kind = kind, .row = row};
	return &l->list[l->n++];
}

/* -- which rows ------------------------------------------------------------ */
enum ledger_parking dlq_key_state(const struct apply *a,
				  const struct apply_row *row, struct bytes key)
{
	struct ledger_place place = apply_place(a, row, key);

	if (key.len == 0)
		return PARKING_NONE;
	return a->ports->parking(a->ports->ctx, &place);
}

bool dlq_has_key(const struct apply *a, const struct apply_row *row,
		 struct bytes key)
{
	return dlq_key_state(a, row, key) == PARKING_WAITS;
}

bool dlq_has_old_key(const struct apply *a, const struct apply_row *row)
{
	if (move_is_second_half(a, row))
		return dlq_key_state(a, row, row[-1].change.key) !=
		       PARKING_NONE;
	return dlq_has_key(a, row, row->change.old_key);
}

void dlq_note_replay(struct dlq_entries *l, size_t row)
{
	l->replays = mem_room(l->replays, l->n_replays, &l->cap_replays,
			      sizeof *l->replays);
	size_t at = l->n_replays++;
	for (; at > 0 && l->replays[at - 1] > row; at--)
		l->replays[at] = l->replays[at - 1];
	l->replays[at] = row;
}

static void refuse_row(struct dlq_entries *l, size_t row, int code,
		       const char *text)
{
	struct dlq_entry *x = letter_add(l, DLQ_REJECTED, row);

	x->code = code;
	snprintf(x->text, sizeof x->text, "%s", text);
}

/* Returns true if the target had the row before it was restored. The ledger
 * accepts no dead letter for such a row, and a resynchronization brings it
 * instead. */
static bool is_lost(const struct apply *a, const struct apply_row *row)
{
	return row->table->is_two_way && row->index <= a->lost;
}

/*
 * Had a restored one-way target already applied this row? It then precedes the
 * dead letters of its key, so it does not wait for them, and the ledger would
 * not accept it as one.
 */
static bool was_applied(const struct apply *a, const struct apply_row *row)
{
	return !row->table->is_two_way && a->applied < a->lost &&
	       row->index <= a->lost;
}

struct repeat_read {
	struct ledger_place place;
	const struct change *change;
	bool is_repeated;
};

static void read_repeat(const struct kv *kv, void *arg)
{
	struct repeat_read *r = arg;

	r->is_repeated = ledger_last_is_repeated(kv, &r->place, r->change);
}

/* The source rereads a row for as long as it is queued, and mostly finds the
 * same values, which need not be queued again. For a bidirectional table the
 * ledger filters these itself, and must hear of every row that is not
 * written. */
static bool is_repeated(const struct apply *a, const struct apply_row *row)
{
	struct repeat_read r = {apply_place(a, row, row->change.key),
				&row->change, false};

	if (row->kind != TXN_HEAL || !a->ports->state ||
	    (row->table->is_two_way && row->table->side->is_source))
		return false;
	for (size_t i = 0; i < a->dlq->letters.n; i++)
		if (apply_is_same_row(
			    &a->group.rows[a->dlq->letters.list[i].row], row))
			return false; /* That one will be the newest. */
	a->ports->state(a->ports->ctx, read_repeat, &r);
	return r.is_repeated;
}

static void follow_parked(struct apply *a, size_t i)
{
	if (!is_repeated(a, &a->group.rows[i])) {
		letter_add(&a->dlq->letters, DLQ_FOLLOWS, i);
		return;
	}
	a->group.is_excluded[i] = true;
	auto_replay_schedule(a);
}

/* Returns a flag for each row that has a proposal. The caller frees the
 * array. */
static bool *letter_rows(const struct apply *a)
{
	bool *has = mem_zero(a->group.n_complete + 1, sizeof *has);

	for (size_t i = 0; i < a->dlq->letters.n; i++)
		has[a->dlq->letters.list[i].row] = true;
	return has;
}

static const char linked_text[] =
	"the row's key was changed while the sides have different columns, "
	"and its other key has a dead letter; "
	"they are replayed together";

/* A one-way table is resynchronized when it is resumed. In a bidirectional one,
 * the ledger has to know that the target lacks the row. */
static void skip_paused(struct apply *a, size_t i)
{
	const struct apply_row *row = &a->group.rows[i];
	struct err_subject about = {0};

	a->group.is_excluded[i] = !row->table->is_two_way ||
				  !row->change.key.len || is_lost(a, row);
	if (!a->group.is_excluded[i])
		refuse_row(
			&a->dlq->letters, i, ERR_SCHEMA,
			"the table is paused, and the target cannot accept the change; "
			"fix what paused it (synodctl status), resume it, then replay");
	if (!row->table->is_two_way || row->change.op != CHANGE_TRUNCATE)
		return;
	(void)snprintf(about.table, sizeof about.table, "%s",
		       row->table->side->table);
	task_event(
		a->ports, "truncate_missed", &about,
		"table %.100s was truncated on another side but could not be truncated here, "
		"so its rows will reappear; "
		"repeat the TRUNCATE after the table is resumed",
		about.table);
}

static void check_key(struct apply *a, size_t i, bool is_replayed)
{
	struct apply_row *row = &a->group.rows[i];
	enum ledger_parking where = dlq_key_state(a, row, row->change.key);

	if (where == PARKING_TAKEN && move_can_split(a, row)) {
		move_release_key(a, row);
		where = dlq_key_state(a, row, row->change.key);
	}
	/* The rest of a replayed chain may not be dead letters again yet. */
	if (where == PARKING_TAKEN && row->is_replay && !is_replayed &&
	    !row->table->is_two_way)
		where = PARKING_REPLAY;
	if (where == PARKING_TAKEN ||
	    (is_lost(a, row) &&
	     (where == PARKING_WAITS || dlq_has_old_key(a, row))))
		a->group.is_excluded[i] = true;
	else if (pause_skips(a, row->change.table_id))
		skip_paused(a, i);
	else if (where != PARKING_REPLAY && was_applied(a, row))
		return;
	else if (where == PARKING_WAITS)
		follow_parked(a, i);
	else if (dlq_has_old_key(a, row))
		refuse_row(
			&a->dlq->letters, i, ERR_DATA,
			"the row's previous key has a dead letter; "
			"replay or discard that one first (synodctl dlq list)");
	else if (where == PARKING_REPLAY && !is_replayed)
		dlq_note_replay(&a->dlq->letters, i);
	else if (row->change.op == CHANGE_MOVE &&
		 ledger_is_placeholder(row->change.whole))
		refuse_row(
			&a->dlq->letters, i, ERR_DATA,
			"the key change omits unchanged values, so the row is being read from its source; "
			"it is then replayed automatically");
	else if (dlq_has_key(a, row, row->change.heir) && !is_lost(a, row) &&
		 move_is_linked(a, row))
		refuse_row(&a->dlq->letters, i, ERR_DATA, linked_text);
}

/* If the first half of a key change is a dead letter, the second would create
 * the row without the values that it lacks. */
static void refuse_arrivals(struct apply *a)
{
	const struct target_group *g = &a->group;
	bool *has = NULL;

	for (size_t i = 0; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];

		if (!g->is_excluded[i] || !row->change.heir.len ||
		    !dlq_has_key(a,
				 &(struct apply_row){.change = row->change,
						     .index = UINT64_MAX},
				 row->change.key) ||
		    !move_is_linked(a, row))
			continue;
		const size_t at = move_find_arrival(a, i);

		has = has ? has : letter_rows(a);
		if (at && !g->is_excluded[at] && !has[at])
			refuse_row(&a->dlq->letters, at, ERR_DATA, linked_text);
		has[at] = true;
	}
	free(has);
}

/* A later pass of a large transaction need not look up the same keys again.
 * Rows that the ledger has sent are an exception, because a replay is expanded
 * in every pass. */
static bool is_looked_at(const struct apply *a, size_t i)
{
	const struct apply_row *row = &a->group.rows[i];

	return a->group.is_excluded[i] ||
	       (row->index <= a->large.looked && row->kind &&
		row->change.op != CHANGE_MOVE && !move_is_second_half(a, row));
}

void dlq_check_group(struct apply *a)
{
	a->dlq->letters.n_replays = 0;
	for (size_t i = 0; i < a->group.n_complete; i++)
		if (!is_looked_at(a, i))
			check_key(a, i, false);
	refuse_arrivals(a);
	dlq_queue_followers(a);
}

/* A key change makes its new key wait for the dead letters of the old one. */
void dlq_recheck_moves(struct apply *a)
{
	const struct target_group *g = &a->group;
	const struct connector_table *asked = NULL;
	bool has_move = false;

	for (size_t i = 0; i < g->n_complete && !has_move; i++) {
		const struct apply_row *row = &g->rows[i];

		has_move =
			!g->is_excluded[i] && (row->change.op == CHANGE_MOVE ||
					       move_is_second_half(a, row));
		if (row->change.heir.len && row->table != asked) {
			asked = row->table;
			has_move = move_is_linked(a, row);
		}
	}
	if (!has_move)
		return;
	dlq_clear(a);
	for (size_t i = 0; i < g->n_complete; i++)
		if (!g->is_excluded[i] &&
		    !(a->dlq->letters.n_replays && g->rows[i].is_replay))
			check_key(a, i, true);
	refuse_arrivals(a);
	dlq_queue_followers(a);
}

void dlq_check_inserted(struct apply *a, size_t first, size_t n)
{
	for (size_t i = first; i < first + n; i++)
		check_key(a, i, true);
}

/* Returns true if the list has an earlier change of row i. */
static bool follows_rejected(const struct apply *a,
			     const struct digest_entry *list, size_t n,
			     size_t i)
{
	const struct apply_row *rows = a->group.rows;
	uint64_t digest = apply_row_digest(&rows[i]);
	size_t at = digest_entries_find(list, n, digest);

	for (; at < n && list[at].digest == digest && list[at].row < i; at++)
		if (apply_is_same_row(&rows[list[at].row], &rows[i]))
			return true;
	return false;
}

/* Returns true for a delete that is safe to write twice. */
static bool is_plain_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE && !row->change.is_key_changed &&
	       !keyless_is(row->table->table);
}

void dlq_queue_followers(struct apply *a)
{
	struct dlq_entries *l = &a->dlq->letters;
	struct digest_entry *list = mem_zero(l->n + 1, sizeof *list);
	size_t n = 0;

	for (size_t i = 0; i < l->n; i++)
		if (l->list[i].kind == DLQ_REJECTED)
			list[n++] = (struct digest_entry){
				apply_row_digest(
					&a->group.rows[l->list[i].row]),
				l->list[i].row};
	if (n) {
		digest_entries_sort(list, n);
		bool *has = letter_rows(a);
		for (size_t i = 0; i < a->group.n_complete; i++)
			if (!a->group.is_excluded[i] && !has[i] &&
			    follows_rejected(a, list, n, i))
				letter_add(l, DLQ_FOLLOWS, i)->is_written =
					!apply_wants_events(a) &&
					is_plain_delete(&a->group.rows[i]);
		free(has);
	}
	free(list);
}

/* For a unique violation, names the other row and the way out. */
static void name_conflicting_row(const struct apply *a, struct dlq_entry *l,
				 const struct apply_reject *r)
{
	const struct apply_row *row = &a->group.rows[l->row];
	char key[APPLY_KEY_TEXT];
	struct change there;

	if (r->verdict != APPLY_REFUSED || r->code != ERR_EXISTS ||
	    change_decode(value_buf_view(&r->existing), &there))
		return;
	snprintf(
		l->text, sizeof l->text,
		"row %.48s already has this unique value: %s; %.256s",
		apply_key_text(row, there.key, key),
		row->table->is_two_way
			? "synodctl conflict list --open, then conflict resolve"
			: "change the value in one of the two rows",
		r->text);
}

/* A delete was rejected because other rows refer to the row. Their changes may
 * be on the way, so it is retried once. Only then does the ledger get the
 * existing row, and keep it. In a replica, or if the row has left this side's
 * filter, auto_replay.c continues to retry.
 *
 * No attempt is final while the referring rows may be stale, or their own
 * deletes may be queued. auto_replay.c cannot prevent all such attempts: an
 * operator may replay, and the replay of an update sends the winning version,
 * which may be a delete by then. */
static void note_referred(const struct apply *a, struct dlq_entry *l,
			  struct resync_check *resync,
			  struct queued_deletes *deletes)
{
	const struct apply_row *row = &a->group.rows[l->row];

	if (l->code != ERR_BUSY)
		return;
	if (!row->is_replay || !row->table->is_two_way ||
	    auto_replay_awaits_resync(resync) ||
	    auto_replay_awaits_deletes(deletes, row))
		l->existing.len = 0;
	if (row->is_replay)
		l->code = ERR_REFERRED;
}

/* The new key refers to a missing parent. If nothing refers to the row itself,
 * the old key can be deleted now, because the queued second half has all
 * values. */
static bool can_split_key_change(struct apply *a, const struct apply_reject *r)
{
	const struct connector *c = a->spec->connector;
	const struct apply_row *row = &a->sent[r->row];
	struct err e = {0};

	return r->code == ERR_NOTFOUND && row->change.op == CHANGE_MOVE &&
	       row->change.is_key_changed &&
	       c->apply.references.is_referenced &&
	       c->apply.references.is_referenced(a->handle, row->table, &e) ==
		       0;
}

/* Returns true for a delete that was attempted although it is already queued
 * (dlq_entry.is_written). */
static bool has_failed_again(const struct apply *a, const struct apply_row *row)
{
	return is_plain_delete(row) &&
	       dlq_key_state(a, row, row->change.key) == PARKING_TAKEN;
}

/* Returns true if a key change was rejected where `deletes: keep` may have kept
 * a row with the new key. The second half must not overwrite that row. */
static bool collides_with_kept_row(const struct apply *a,
				   const struct apply_reject *r)
{
	const struct target_group *g = &a->group;
	size_t place = a->sent_row[r->row];
	const struct apply_row *row = &g->rows[place];

	return (r->code == ERR_EXISTS || r->code == ERR_DATA) &&
	       row->table->table->keeps_deleted && apply_is_first_half(row) &&
	       place + 1 < g->n_complete && apply_is_key_change(row, row + 1);
}

/* The code prevents an automatic replay, which would overwrite the kept row. */
static void refuse_key(struct apply *a, size_t row,
		       const struct apply_reject *r)
{
	char text[CONNECTOR_TEXT_MAX];

	snprintf(
		text, sizeof text,
		"if a row retained by `deletes: keep` has this key, change its key, "
		"or a replay or the next change overwrites it; %.256s",
		r->text);
	refuse_row(&a->dlq->letters, row, ERR_DATA, text);
}

/*
 * Skips a rejected TRUNCATE event. It has no key under which it could be a dead
 * letter, and a replay would make consumers discard the rows that came after
 * it.
 */
static void skip_truncate(struct apply *a, size_t row, const char *why)
{
	const char *table = a->group.rows[row].table->side->table;
	struct dlq_notices *l = &a->dlq->notices;
	struct err_subject about = {0};

	snprintf(about.table, sizeof about.table, "%s", table);
	task_event(
		a->ports, "truncate_missed", &about,
		"table %.100s was truncated, but its consumers keep the rows, "
		"because the target rejected the event: %s",
		table, SCRUB_TEXT(a->spec->catalog, ERR_DATA, why));
	a->group.is_excluded[row] = true;
	l->table_ids =
		mem_room(l->table_ids, l->n, &l->cap, sizeof *l->table_ids);
	l->table_ids[l->n++] = a->group.rows[row].table->table->id;
}

bool dlq_commit_notices(struct apply *a)
{
	static const char text[] =
		"the target rejected a TRUNCATE event, so consumers keep the rows; "
		"remove them there, and use DELETE instead";
	struct dlq_notices *l = &a->dlq->notices;

	for (; l->n; l->n--, l->due_us = 0) {
		const bool is_due = apply_now(a) >= l->due_us;

		if (is_due)
			l->due_us = apply_now(a) + NOTICE_REPEAT_US;
		if (!target_report_loss(a, l->table_ids[l->n - 1],
					is_due ? text : NULL))
			return false;
	}
	return true;
}

/* Returns the first entry with a newly rejected row, or UINT64_MAX. A delete of
 * that row is about to be queued with it. */
static uint64_t first_rejected_index(const struct apply *a,
				     const struct apply_rejects *rejects)
{
	uint64_t first = UINT64_MAX;

	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *r = &rejects->list[i];
		const struct apply_row *row =
			&a->group.rows[a->sent_row[r->row]];

		if (r->verdict != APPLY_DIFFERS && !row->is_replay &&
		    row->index < first)
			first = row->index;
	}
	return first;
}

void dlq_take_rejects(struct apply *a, const struct apply_rejects *rejects)
{
	struct resync_check resync = {.a = a};
	struct queued_deletes deletes = {
		.a = a, .first_index = first_rejected_index(a, rejects)};
	bool *has = letter_rows(a);

	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *r = &rejects->list[i];
		size_t row = a->sent_row[r->row];
		bool differs = r->verdict == APPLY_DIFFERS;

		if (collides_with_kept_row(a, r)) {
			if (!has[row + 1])
				refuse_key(a, row + 1, r);
			has[row + 1] = true;
			continue;
		}
		if (apply_wants_events(a) &&
		    a->group.rows[row].change.op == CHANGE_TRUNCATE) {
			skip_truncate(a, row, r->text);
			continue;
		}
		a->group.attempts[row].is_apart |= can_split_key_change(a, r);
		if (has[row] || a->group.attempts[row].is_apart)
			continue;
		if (!differs && (is_lost(a, &a->group.rows[row]) ||
				 has_failed_again(a, &a->group.rows[row]))) {
			a->group.is_excluded[row] = true;
			continue;
		}
		has[row] = true;
		struct dlq_entry *l =
			letter_add(&a->dlq->letters,
				   differs ? DLQ_DIFFERS : DLQ_REJECTED, row);
		l->code = r->is_remembered ? ERR_UNFIT
			  : r->code        ? r->code
					   : ERR_DATA;
		snprintf(l->text, sizeof l->text, "%s", r->text);
		value_buf_put(&l->existing, r->existing.data, r->existing.len);
		if (r->is_link)
			l->origin = SYNOD__COMMAND__DIFFERENCE__ORIGIN__LINK;
		note_referred(a, l, &resync, &deletes);
		change_take_cargo(&l->existing, task_apart_min(a->spec),
				  &l->cargo);
		if (r->existing.len)
			name_conflicting_row(a, l, r);
	}
	free(has);
	dlq_queue_followers(a);
}

void dlq_report_overwrite(struct apply *a, size_t row, uint32_t nth,
			  const struct overwritten *report, uint64_t read_index)
{
	const struct change *c = &a->group.rows[row].change;
	struct dlq_entry *l = letter_add(&a->dlq->letters, DLQ_OVERWRITES, row);

	l->nth = nth;
	l->read_index = read_index;
	l->origin = report->origin;
	if (report->existing.len)
		value_buf_set(&l->existing, report->existing);
	else
		change_encode(&l->existing,
			      &(struct change_row){.op = CHANGE_ABSENT,
						   .table_id = c->table_id,
						   .key = c->key});
	change_take_cargo(&l->existing, task_apart_min(a->spec), &l->cargo);
	if (!report->result.len)
		return;
	value_buf_set(&l->result, report->result);
	change_take_cargo(&l->result, task_apart_min(a->spec), &l->cargo);
}
