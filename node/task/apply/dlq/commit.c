/* Proposes the dead letters and differences of a group, and acts on what the
 * ledger decides about them. */
#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/codec.h"
#include "proto/level.h"

enum { IN_FLIGHT_MAX = 512 };

/* Returns true if another row or a schema change can remove the obstacle, so
 * that auto_replay.c takes care of the dead letter. */
static bool is_auto_replayed(const struct dlq_entry *l)
{
	return l->code == ERR_NOTFOUND || l->code == ERR_EXISTS ||
	       l->code == ERR_BUSY || l->code == ERR_RULE ||
	       l->code == ERR_UNFIT || l->code == ERR_REFERRED;
}

static bool send_refused(struct apply *a, struct dlq_entry *l)
{
	const struct apply_row *row = &a->group.rows[l->row];
	struct value_buf origin = {0};
	Synod__Command__DeadLetter d;

	synod__command__dead_letter__init(&d);
	d.task_id = a->spec->id;
	d.epoch = a->spec->epoch;
	d.index = apply_row_log_index(row);
	d.ordinal = apply_row_log_ordinal(row);
	d.revision = row->revision;
	d.change = codec_lend(move_dead_letter(a, row));
	d.code = a->spec->level < LEVEL_WAITS && is_auto_replayed(l) ? ERR_DATA
								     : l->code;
	/* The ledger would cut off the next step of a longer text. */
	char text[LEDGER_TEXT_MAX];

	advice_copy(text, sizeof text, l->text);
	d.text = text;
	d.time_us = a->ports->wall_us(a->ports->ctx);
	d.begun_index = a->announcement.index;
	if (a->spec->level >= LEVEL_RIVALS)
		d.existing = codec_lend(value_buf_view(&l->existing));
	if (apply_wants_events(a))
		event_save_origin(row, &origin);
	d.origin = codec_lend(value_buf_view(&origin));
	const bool is_sent = proposal_send(a, &l->proposal, &d.base);

	value_buf_free(&origin);
	return is_sent;
}

static Synod__Command__Difference__Origin origin_of(enum txn_kind kind)
{
	switch (kind) {
	case TXN_HEAL:
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL;
	case TXN_RESTORE:
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE;
	default:
		return SYNOD__COMMAND__DIFFERENCE__ORIGIN__LOAD;
	}
}

/* Returns false if the report is about the row of the change itself. */
static bool encode_cascaded(const struct apply_row *row,
			    const struct dlq_entry *l, struct value_buf *out)
{
	struct change c;
	const bool is_truncate = row->change.op == CHANGE_TRUNCATE;

	if ((row->change.op != CHANGE_DELETE && !is_truncate) ||
	    change_decode(value_buf_view(&l->existing), &c))
		return false;
	if (is_truncate ? c.table_id == row->change.table_id
			: task_row_digest(c.table_id, c.key) ==
				  apply_row_digest(row))
		return false;
	change_encode(out, &(struct change_row){.op = CHANGE_ABSENT,
						.table_id = c.table_id,
						.key = c.key});
	return true;
}

static bool send_difference(struct apply *a, struct dlq_entry *l)
{
	const struct apply_row *row = &a->group.rows[l->row];
	struct value_buf cascaded = {0};
	Synod__Command__Difference d = SYNOD__COMMAND__DIFFERENCE__INIT;

	d.task_id = a->spec->id;
	d.epoch = a->spec->epoch;
	d.index = apply_row_log_index(row);
	d.ordinal = apply_row_log_ordinal(row);
	d.change = codec_lend(row->change.whole);
	d.existing = codec_lend(value_buf_view(&l->existing));
	d.time_us = a->ports->wall_us(a->ports->ctx);
	d.origin = l->origin ? l->origin : origin_of(row->kind);
	if (l->kind == DLQ_OVERWRITES) {
		d.is_overwritten = true;
		if (a->spec->level >= LEVEL_COMPLETE_LOG)
			d.read_index = l->read_index;
		d.ordinal = l->nth;
		d.origin = l->origin;
		if (l->result.len)
			d.change = codec_lend(value_buf_view(&l->result));
		else if (encode_cascaded(row, l, &cascaded))
			d.change = codec_lend(value_buf_view(&cascaded));
	}
	const bool is_sent = proposal_send(a, &l->proposal, &d.base);

	value_buf_free(&cascaded);
	return is_sent;
}

/* Large values must be in the log before the command that refers to them. */
static bool bring_letter_cargo(struct apply *a, const struct dlq_entry *l)
{
	for (size_t i = 0; i < l->cargo.n; i++)
		if (a->ports->bring(a->ports->ctx, &l->cargo.items[i]))
			return false;
	return true;
}

static bool send_letter(struct apply *a, struct dlq_entry *l)
{
	const bool is_difference =
		l->kind == DLQ_DIFFERS || l->kind == DLQ_OVERWRITES;

	if (!bring_letter_cargo(a, l) ||
	    !(is_difference ? send_difference(a, l) : send_refused(a, l)))
		return false;
	l->begun_index = a->announcement.index;
	l->proposal.due_us += task_cargo_us(l->cargo.bytes);
	return true;
}

/* The dead letters of one key must keep their order, so they are proposed one
 * at a time. */
static bool waits_behind(const struct apply *a, size_t letter)
{
	const struct dlq_entries *l = &a->dlq->letters;
	const struct apply_row *rows = a->group.rows;

	if (l->list[letter].kind == DLQ_OVERWRITES)
		return false; /* there is one for each key */
	for (size_t i = 0; i < letter; i++)
		if (l->list[i].proposal.state != PROPOSAL_DONE &&
		    apply_is_same_row(&rows[l->list[i].row],
				      &rows[l->list[letter].row]))
			return true;
	return false;
}

/* An earlier announcement may have been committed late and replaced ours, so it
 * is repeated. All proposals that named it count as one failed attempt. */
static void note_ignored(struct apply *a, const struct dlq_entry *l)
{
	if (l->begun_index != a->announcement.index ||
	    a->announcement.state != PROPOSAL_DONE)
		return;
	a->dlq->letters.n_ignored++;
	a->announcement.state = PROPOSAL_WANTED;
}

/* If the ledger has ignored the dead letter and the key is still queued, the
 * queue is full, and the proposal is repeated. If the key is no longer queued,
 * the row stays in the group and is sent to the target. */
static void conclude_letter(struct apply *a, struct dlq_entry *l)
{
	const struct apply_row *row = &a->group.rows[l->row];
	enum ledger_parking where = PARKING_TAKEN;

	if (l->kind == DLQ_OVERWRITES) {
		l->proposal.state = PROPOSAL_DONE;
		a->dlq->letters.n_done++;
		return;
	}
	if (l->kind != DLQ_DIFFERS)
		where = dlq_key_state(a, row, row->change.key);
	bool must_wait = where == PARKING_WAITS ||
			 (where != PARKING_TAKEN && dlq_has_old_key(a, row));
	if (must_wait || (where != PARKING_TAKEN && l->kind == DLQ_REJECTED))
		note_ignored(a, l);
	if (must_wait) {
		l->proposal.state = PROPOSAL_WANTED;
		return;
	}
	l->proposal.state = PROPOSAL_DONE;
	a->dlq->letters.n_done++;
	if (where == PARKING_REPLAY)
		dlq_note_replay(&a->dlq->letters, l->row);
	if (where != PARKING_TAKEN)
		return;
	a->dlq->letters.n_ignored = 0;
	a->dlq->looked_ahead = 0;
	apply_note_progress(a);
	a->group.is_excluded[l->row] =
		!l->is_written && !move_can_split(a, row);
	if (is_auto_replayed(l) || l->kind == DLQ_FOLLOWS)
		auto_replay_schedule(a);
	a->ports->count(a->ports->ctx,
			&(struct task_count){.kind = TASK_COUNT_LETTER,
					     .n = 1,
					     .index = row->index});
	if (row->is_replay && l->kind == DLQ_REJECTED)
		task_count(a->ports, TASK_COUNT_REFUSED, 1);
}

bool dlq_commit(struct apply *a)
{
	struct dlq_entries *l = &a->dlq->letters;
	uint64_t decided = apply_decided(a);
	int64_t now_us = apply_now(a);
	const size_t n_done = l->n_done;
	size_t n_sent = 0;

	for (size_t i = 0; i < l->n; i++) {
		struct dlq_entry *x = &l->list[i];

		if (x->proposal.state == PROPOSAL_SENT &&
		    x->proposal.due_us <= now_us)
			x->proposal.state = PROPOSAL_WANTED;
		if (x->proposal.state == PROPOSAL_COMMITTED &&
		    x->proposal.index <= decided)
			conclude_letter(a, x);
		if (x->proposal.state == PROPOSAL_WANTED &&
		    n_sent < IN_FLIGHT_MAX && !waits_behind(a, i) &&
		    !send_letter(a, x))
			break;
		n_sent += x->proposal.state == PROPOSAL_SENT;
	}
	if (l->n_done > n_done)
		a->large.waiting_us = 0;
	if (n_done < l->n && l->n_done == l->n &&
	    l->list[0].kind != DLQ_OVERWRITES)
		dlq_recheck_moves(a);
	return l->n_done == l->n;
}
