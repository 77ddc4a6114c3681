/* Rewrites the changes of a source that lost its tail, so that the ledger can
 * tell which version of a row is newer and which versions are concurrent. */
#include <stdlib.h>

#include "node/task/reconcile/gap/tail_inner.h"
#include "proto/codec.h"
#include "proto/limits.h"

struct telling {
	struct gap_tail *tail;
	struct change_writer out;
	size_t room; /* for rows of the tail */
	struct tail_row rival;
};

static void add_put(struct change_writer *out, const struct change *c,
		    bool is_insert)
{
	struct value *values = mem_zero(c->n_values + 1, sizeof *values);

	if (change_values(c, values) == 0)
		change_add(out, &(struct change_row){.op = CHANGE_PUT,
						     .table_id = c->table_id,
						     .key = c->key,
						     .values = values,
						     .n_values = c->n_values,
						     .is_insert = is_insert});
	free(values);
}

/* -- rivals ---------------------------------------------------------------- */
static void take_rival(void *arg, const Synod__Command__Batch *b)
{
	struct telling *x = arg;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0) {
			if (r.ordinal - 1 != x->rival.ordinal ||
			    c.whole.len > x->room)
				continue;
			x->room -= c.whole.len;
			change_turn(&x->out, TXN_LOST, c.stamp_us);
			add_put(&x->out, &c,
				tail_table_facts(x->tail, c.table_id) &
					TABLE_NUMBERED);
			change_end(&x->out);
			return;
		}
}

/* Emits the tail's version of the row, unless the standby's writer has seen it.
 * tail_again() does not resend a row that another side has also changed. */
static void add_rival(struct telling *x, const struct change *c)
{
	const struct task_ports *p = x->tail->ports;

	x->rival = tail_row_of(x->tail, c->table_id, c->key);
	if (x->rival.index &&
	    (!x->tail->is_seen || (x->rival.facts & ROW_REDONE)))
		(void)p->batch(p->ctx, x->rival.index, take_rival, x);
}

/* Emits the lost versions before the transaction, so that it is not split. A
 * delete needs none. */
static void note_changes(struct telling *x, struct change_reader r)
{
	struct change c;

	while (change_next(&r, &c) > 0) {
		if (c.op != CHANGE_DELETE && !x->tail->is_cut)
			add_rival(x, &c);
		tail_note(x->tail, &c, ROW_TOLD);
	}
}

/* -- rows that were looked up ---------------------------------------------- */
enum verdict {
	IS_NEWER,
	IS_ANOTHER, /* a new row reused a generated key of the tail */
	IS_LOST,
	IS_DELETED /* lost, and the others have no such row */
};

/* kind: as the source gave it, see capture_probe.writer. */
static bool is_lost(const struct gap_tail *t, const struct change *c,
		    enum txn_kind kind, unsigned facts)
{
	if (c->op == CHANGE_READ && kind == TXN_RESTORE && (facts & ROW_REDONE))
		return true;    /* it was kept, and nobody had written it */
	if (facts & ROW_REDONE) /* we wrote it last, maybe over what is newer */
		return facts & (ROW_LOST | ROW_TOLD);
	if (!(facts & ROW_LOST) || (facts & ROW_TOLD))
		return false;
	if (c->op == CHANGE_READ)
		return kind == TXN_RESTORE || !tail_writer(t);
	return !(facts & ROW_WAS_THERE) || tail_is_partial(t);
}

static enum verdict judge_row(const struct gap_tail *t, const struct change *c,
			      enum txn_kind kind)
{
	const unsigned table = tail_table_facts(t, c->table_id);
	const struct tail_row row = tail_row_of(t, c->table_id, c->key);
	const unsigned facts =
		row.facts ? row.facts | (table & ~(unsigned)ROW_GONE) : table;
	const bool is_there = c->op == CHANGE_READ;

	if (!t->is_known)
		return IS_LOST;
	if (is_lost(t, c, kind, facts))
		return is_there && (facts & ROW_GONE) && !t->places[0].is_old
			       ? IS_DELETED
			       : IS_LOST;
	/* The row or its table was deleted. As a lost row it is journaled where
	 * it comes back. */
	if (is_there && (facts & ROW_GONE))
		return IS_LOST;
	return is_there && row.index && !(facts & ROW_WAS_THERE) &&
			       (table & TABLE_NUMBERED)
		       ? IS_ANOTHER
		       : IS_NEWER;
}

/* A row that the tail deleted still exists on the standby, and would spread to
 * the other sides. It is therefore reported as ABSENT first. The READ that
 * follows makes the ledger delete it from the standby, and any side that does
 * have the row sends it back. */
static void add_judged(struct telling *x, const struct change_txn *txn,
		       const struct change *c)
{
	const enum verdict verdict = judge_row(x->tail, c, txn->kind);
	struct change_writer *out = &x->out;

	if (verdict == IS_ANOTHER) {
		add_rival(x, c);
		change_turn(out, TXN_LOCAL, txn->stamp_us);
		add_put(out, c, true);
	} else {
		change_turn(out, verdict == IS_NEWER ? TXN_HEAL : TXN_RESTORE,
			    txn->stamp_us);
		if (verdict == IS_DELETED)
			change_add(out,
				   &(struct change_row){.op = CHANGE_ABSENT,
							.table_id = c->table_id,
							.key = c->key});
		change_add_again(out, c);
	}
	tail_note(x->tail, c, 0);
}

/* -- a poll ---------------------------------------------------------------- */
static void take_txn(struct telling *x, struct change_reader *r,
		     const struct change_txn *txn)
{
	const bool is_local =
		txn->kind == TXN_LOCAL || txn->kind == TXN_SEGMENT;
	struct change c;

	/* Origins are read once, so the look ahead leaves them alone. */
	struct change_reader ahead = *r;
	ahead.origins = NULL;
	if (is_local)
		note_changes(x, ahead);
	while (change_next(r, &c) > 0) {
		if (!is_local && txn->kind != TXN_LOAD &&
		    (tail_table_facts(x->tail, c.table_id) & TABLE_LACKS)) {
			add_judged(x, txn, &c);
			continue;
		}
		change_turn(&x->out, is_local ? TXN_LOCAL : txn->kind,
			    txn->stamp_us);
		change_add_again(&x->out, &c);
	}
	x->tail->is_cut = txn->kind == TXN_SEGMENT;
	if (x->tail->is_cut)
		change_segment(&x->out);
	else
		change_end(&x->out);
}

void tail_judge(struct gap_tail *t, struct change_writer *w)
{
	const size_t most = LIMIT_LOST_BYTES;
	struct telling x = {.tail = t,
			    .room = w->buf.len < most ? most - w->buf.len : 0};
	struct origin_reader origins;
	struct change_reader r;
	struct change_txn txn;

	tail_follow(t);
	change_writer_init(&x.out);
	change_reader_again(&r, &origins, w);
	while (change_next_txn(&r, &txn) > 0) {
		tail_note_echo(t, &txn);
		if (txn.kind == TXN_ECHO)
			change_echo(&x.out, txn.task_id, txn.applied_index);
		else
			take_txn(&x, &r, &txn);
	}
	change_writer_replace(w, &x.out);
}
