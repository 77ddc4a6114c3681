#include "node/task/history/event.h"

#include <inttypes.h>

#include "cluster/core/delivery/outcome.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

struct walking {
	const struct log_walk *w;
	const struct command_view *v;
	struct outcome_reader items;
	struct history_event base; /* what the entry's events have in common */
	uint32_t source_id;
	struct err *e;
};

int64_t history_command_time(const struct command_view *v, int64_t otherwise)
{
	if (v->kind != COMMAND_OTHER)
		return v->kind == COMMAND_BATCH ? v->batch.time_us : otherwise;
	const Synod__Command__Command *c = v->tree;

	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_RESOLVE:
		return c->resolve->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_REPAIR:
		return c->repair->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE:
		return c->difference->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER:
		return c->dead_letter->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_LETTERS:
		return c->letters->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_PAUSE:
		return c->pause->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_REVISION:
		return c->revision->time_us;
	case SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT:
		return c->checkpoint->time_us;
	default:
		return otherwise;
	}
}

static bool is_read_op(enum change_op op)
{
	return op == CHANGE_READ || op == CHANGE_ABSENT;
}

/* It tells a side that holds a part of the table to let the row go. */
static bool is_leaving(const struct catalog_table *t, const struct change *c)
{
	return t->parts && (change_is_removal(c) || c->op == CHANGE_ABSENT);
}

/* -- what the ledger sends by itself --------------------------------------- */
/* The undo of a repair gives one side its differing row back. */
static bool is_for_one_side(const struct walking *x, connection_set mask)
{
	const Synod__Command__Repair *r = x->v->tree->repair;

	return r->n_rows && r->rows[0]->number && !r->round &&
	       (mask & (mask - 1)) == 0;
}

static enum history_effect effect_of_item(const struct walking *x,
					  const struct history_event *event)
{
	/* Only its source has a say in a one-way table. */
	if (!event->table->is_two_way)
		return HISTORY_KEEPS;
	if (event->cause == HISTORY_REPAIR)
		return is_for_one_side(x, event->targets) ? HISTORY_KEEPS
							  : HISTORY_SETS;
	return is_read_op(event->change.op) ? HISTORY_OFFERS : HISTORY_SETS;
}

static int visit_item(struct walking *x, const struct outcome_item *item)
{
	struct history_event event = x->base;
	struct outcome_reader ahead = x->items;
	struct outcome_item next;

	/* A restore first tells the sites that the row leaves or joins. */
	if (item->change.len == 0 ||
	    (event.cause == HISTORY_REPAIR && outcome_next(&ahead, &next) > 0 &&
	     next.ordinal == item->ordinal))
		return 0;
	if (change_decode(item->change, &event.change))
		return ERR_CORRUPT;
	event.table = x->w->table(x->w->ctx, event.change.table_id);
	if (!event.table || (event.cause != HISTORY_REPAIR &&
			     is_leaving(event.table, &event.change)))
		return 0;
	event.ordinal = item->ordinal;
	event.targets = item->mask;
	event.effect = effect_of_item(x, &event);
	return x->w->visit(x->w->ctx, &event, x->e);
}

static int visit_remaining_items(struct walking *x)
{
	struct outcome_item item;
	int rc;

	while ((rc = outcome_next(&x->items, &item)) > 0)
		if ((rc = visit_item(x, &item)))
			break;
	return rc;
}

/* -- a source's changes ---------------------------------------------------- */
/* Does the row that was read replace what the other sides have? */
static bool overwrites(const struct history_event *event, enum txn_kind kind)
{
	const Synod__Definition__Initial *initial = event->table->sync->initial;

	return kind == TXN_HEAL ||
	       (kind == TXN_LOAD && initial &&
		initial->authority_id == event->connection_id);
}

static enum history_effect effect_of_own(const struct history_event *event,
					 enum txn_kind kind)
{
	if (!event->table->is_two_way || event->change.op == CHANGE_UNREAD)
		return HISTORY_SETS;
	if (event->result.len)
		return is_read_op(change_op_of(event->result)) ? HISTORY_OFFERS
							       : HISTORY_SETS;
	if (!(event->targets | event->leavers))
		return HISTORY_WITHHELD;
	return !is_read_op(event->change.op) || overwrites(event, kind)
		       ? HISTORY_SETS
		       : HISTORY_OFFERS;
}

/* True: the item is about the event's own row, and is part of the event now. */
static bool absorb_item(struct history_event *event,
			const struct outcome_item *item)
{
	struct change c;

	if (item->change.len == 0) {
		event->targets |= item->mask;
		if (item->mask)
			event->result = (struct bytes){0};
		return true;
	}
	if (change_decode(item->change, &c) ||
	    c.table_id != event->change.table_id ||
	    (bytes_compare(c.key, event->change.key) != 0 &&
	     bytes_compare(c.key, event->change.old_key) != 0))
		return false;
	if (is_leaving(event->table, &c)) {
		event->leavers |= item->mask;
		return true;
	}
	event->targets |= item->mask;
	if (event->table->is_two_way)
		event->result = item->change;
	return true;
}

/* Takes the items of one ordinal. own is NULL if the change there is no event.
 * Items for other rows follow it, as the rows that survive a TRUNCATE do. */
static int visit_ordinal(struct walking *x, struct history_event *own,
			 uint32_t ordinal, enum txn_kind kind)
{
	struct outcome_reader ahead = x->items;
	struct outcome_item item;
	size_t n = 0;
	int rc = 0;

	while (outcome_next(&ahead, &item) > 0 && item.ordinal <= ordinal) {
		if (own && n == 0)
			own->targets = 0;
		if (own)
			(void)absorb_item(own, &item);
		n++;
	}
	if (own) {
		own->effect = effect_of_own(own, kind);
		rc = x->w->visit(x->w->ctx, own, x->e);
	}
	for (; n > 0 && rc == 0; n--) {
		(void)outcome_next(&x->items, &item);
		if (!own || !absorb_item(own, &item))
			rc = visit_item(x, &item);
	}
	return rc;
}

static int visit_change(struct walking *x, const struct change_txn *txn,
			const struct change *c, uint32_t ordinal)
{
	const struct catalog_table *t = x->w->table(x->w->ctx, c->table_id);
	const connection_set source = catalog_bit(x->source_id);

	/* The last three describe a row's past, as evidence for the ledger. */
	if (!t || !(t->sources & source) || txn->kind == TXN_LOST ||
	    txn->kind == TXN_OVERWRITTEN || txn->kind == TXN_STALE)
		return visit_ordinal(x, NULL, ordinal, txn->kind);
	struct history_event own = x->base;

	own.revision = x->v->batch.revision;
	own.is_backfill = txn->kind == TXN_BACKFILL;
	own.cause = txn->kind == TXN_LOAD || own.is_backfill ? HISTORY_LOAD
		    : txn->kind == TXN_HEAL || txn->kind == TXN_RESTORE
			    ? HISTORY_RESYNC
			    : HISTORY_CHANGE;
	own.ordinal = ordinal;
	own.table = t;
	own.connection_id = x->source_id;
	own.change = *c;
	if (c->stamp_us && !x->v->batch.is_clock_off)
		own.time_us = c->stamp_us;
	own.targets = c->op == CHANGE_UNREAD ? 0 : t->targets & ~source;
	return visit_ordinal(x, &own, ordinal, txn->kind);
}

static int walk_batch(struct walking *x)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	int rc;

	x->source_id = task_connection(x->v->batch.task_id);
	change_reader_init(&r, codec_bytes(x->v->batch.changes));
	while ((rc = change_next_txn(&r, &txn)) > 0) {
		if (x->w->txn)
			x->w->txn(x->w->ctx, &txn);
		while ((rc = change_next(&r, &c)) > 0)
			if ((rc = visit_change(x, &txn, &c, r.ordinal - 1)))
				return rc;
		if (rc)
			return rc;
	}
	return rc;
}

/* -- other commands -------------------------------------------------------- */
static int visit_dead_letter(struct walking *x,
			     const Synod__Command__DeadLetter *letter)
{
	struct history_event event = x->base;

	if (change_decode(codec_bytes(letter->change), &event.change))
		return 0;
	event.table = x->w->table(x->w->ctx, event.change.table_id);
	event.revision = letter->revision;
	event.cause = HISTORY_DEAD_LETTER;
	event.effect = HISTORY_KEEPS;
	event.connection_id = task_connection(letter->task_id);
	return event.table ? x->w->visit(x->w->ctx, &event, x->e) : 0;
}

static int walk_command(struct walking *x, const Synod__Command__Command *c)
{
	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_RESOLVE:
		x->base.cause = HISTORY_RESOLUTION;
		x->base.id = c->resolve->conflict_id;
		return 0;
	case SYNOD__COMMAND__COMMAND__BODY_REPAIR:
		x->base.cause = HISTORY_REPAIR;
		x->base.id = c->repair->id;
		return 0;
	case SYNOD__COMMAND__COMMAND__BODY_LETTERS:
		x->base.cause = HISTORY_REPLAY;
		return 0;
	case SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER:
		return visit_dead_letter(x, c->dead_letter);
	default:
		return 0;
	}
}

int history_walk(const struct log_walk *w, const struct history_entry *entry,
		 const struct command_view *v, struct err *e)
{
	struct err why = {0};
	struct walking x = {
		.w = w,
		.v = v,
		.base = {.index = entry->index,
			 .cause = HISTORY_DECISION,
			 .time_us = history_command_time(v, entry->time_us)},
		.e = &why,
	};
	int rc = outcome_begin(&x.items, entry->outcome);

	if (rc == 0 && v->kind == COMMAND_BATCH)
		rc = walk_batch(&x);
	else if (rc == 0 && v->kind == COMMAND_OTHER)
		rc = walk_command(&x, v->tree);
	if (rc == 0)
		rc = visit_remaining_items(&x);
	if (rc == 0)
		return 0;
	if (why.code)
		return err_copy(e, &why);
	return err_set(e, rc,
		       "could not read log entry %" PRIu64
		       "; run synodctl doctor if this persists",
		       entry->index);
}
