#include "node/task/reconcile/gap/tail.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/endian.h"
#include "node/task/reconcile/gap/tail_inner.h"
#include "proto/codec.h"
#include "proto/limits.h"

/* -- rows ------------------------------------------------------------------ */
static struct bytes name_of_row(uint8_t name[8], uint32_t table_id,
				struct bytes key)
{
	put_u64(name, task_row_digest(table_id, key));
	return (struct bytes){name, 8};
}

struct tail_row tail_row_of(const struct gap_tail *t, uint32_t table_id,
			    struct bytes key)
{
	struct tail_row row = {0};
	uint8_t name[8];
	struct bytes value;

	if (map_get(t->rows, name_of_row(name, table_id, key), &value))
		memcpy(&row, value.data, sizeof row);
	return row;
}

unsigned tail_table_facts(const struct gap_tail *t, uint32_t table_id)
{
	return tail_row_of(t, table_id, (struct bytes){0}).facts;
}

static void put_tail_row(struct gap_tail *t, const struct change *c,
			 const struct tail_row *row)
{
	uint8_t name[8];

	map_put(t->rows, name_of_row(name, c->table_id, c->key),
		(struct bytes){(const uint8_t *)row, sizeof *row});
}

static bool finds_row(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_PATCH ||
	       (c->op == CHANGE_PUT && !c->is_insert && !c->is_key_changed);
}

void tail_note(struct gap_tail *t, const struct change *c, unsigned what)
{
	const unsigned table = tail_table_facts(t, c->table_id);
	const bool is_news = what & (ROW_LOST | ROW_REDONE);

	if (!(table & TABLE_LACKS))
		return;
	unsigned facts = tail_row_of(t, c->table_id, c->key).facts;
	if (!is_news &&
	    (c->key.len == 0 || (!facts && !(table & (ROW_LOST | ROW_REDONE)))))
		return;
	if (what == ROW_LOST && !(facts & ROW_LOST) && finds_row(c))
		facts |= ROW_WAS_THERE;
	if (what == ROW_LOST)
		facts &= ~(unsigned)ROW_TOLD;
	facts &= ~(unsigned)ROW_GONE;
	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT ||
	    c->op == CHANGE_TRUNCATE)
		facts |= ROW_GONE;
	put_tail_row(t, c, &(struct tail_row){.facts = facts | what});
}

void tail_note_echo(struct gap_tail *t, const struct change_txn *txn)
{
	t->is_seen |=
		t->is_sent && txn->kind == TXN_ECHO &&
		task_connection(txn->task_id) == task_connection(t->spec->id) &&
		txn->applied_index >= t->ends[0];
}

static void note_version(struct gap_tail *t, const struct change *c,
			 uint32_t ordinal)
{
	const unsigned facts = tail_row_of(t, c->table_id, c->key).facts;

	if (facts)
		put_tail_row(t, c,
			     &(struct tail_row){facts, ordinal, t->index});
}

/* -- from the log ---------------------------------------------------------- */
static void take_tail_place(void *arg, const Synod__Command__Batch *b)
{
	struct gap_tail *t = arg;
	struct tail_place *place = &t->places[t->n];

	if (b->task_id != t->spec->id ||
	    !tail_place_read(codec_bytes(b->tail), place))
		return;
	t->is_sent |= t->n == 0 && b->changes.len && !place->is_partial;
	t->ends[t->n++] = t->index;
	t->is_known = !place->is_again;
}

/* Returns the ROW_ flag that a transaction of the current entry gives its rows,
 * or -1 to ignore it. An incomplete transaction is better reverted than sent to
 * a source that has none of it. */
static int meaning_of_txn(const struct gap_tail *t, bool is_own,
			  enum txn_kind kind)
{
	for (size_t i = 0; i < t->n && kind != TXN_OVERWRITTEN &&
			   kind != TXN_BACKFILL && kind != TXN_STALE;
	     i++) {
		const struct tail_place *p = &t->places[i];
		if (t->index >= t->ends[i] ||
		    t->index <= (is_own ? p->lost_after : p->redone_after))
			continue;
		if (kind == TXN_RESTORE ||
		    (is_own && kind == TXN_SEGMENT && p->cut_from &&
		     t->index >= p->cut_from))
			return -1;
		return is_own ? ROW_LOST : ROW_REDONE;
	}
	if (kind != TXN_LOCAL && kind != TXN_SEGMENT)
		return -1;
	return is_own && t->index > t->ends[t->n - 1] ? ROW_TOLD : 0;
}

static void note_batch(void *arg, const Synod__Command__Batch *b)
{
	struct gap_tail *t = arg;
	const bool is_own = b->task_id == t->spec->id;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	if (is_own && t->is_polled)
		return;
	if (is_own)
		t->is_cut = false;
	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0) {
		const int what = meaning_of_txn(t, is_own, txn.kind);
		tail_note_echo(t, &txn);
		t->is_cut |= is_own && txn.kind == TXN_SEGMENT;
		while (what >= 0 && change_next(&r, &c) > 0) {
			tail_note(t, &c, (unsigned)what);
			/* Large values are not kept for so long. */
			if (what == ROW_LOST && c.op == CHANGE_PUT &&
			    !b->cargo.len)
				note_version(t, &c, r.ordinal - 1);
		}
	}
}

void tail_follow(struct gap_tail *t)
{
	const struct task_ports *p = t->ports;
	const uint64_t last = p->decided(p->ctx);

	while (t->is_known && t->index < last)
		t->is_known =
			p->batch(p->ctx, ++t->index, note_batch, t) == 0 &&
			map_count(t->rows) <= 2 * LIMIT_TAIL_CHANGES;
	t->is_polled = true;
}

/* Finds the tails and leaves t->index before the oldest. Returns false if the
 * log no longer has one, or there are more than TAILS_MAX. */
static bool find_tails(struct gap_tail *t)
{
	const struct task_ports *p = t->ports;

	for (t->index = p->decided(p->ctx); !t->is_known; t->index--)
		if (t->index == 0 || t->n == TAILS_MAX ||
		    p->batch(p->ctx, t->index, take_tail_place, t))
			return false;
	for (size_t i = 0; i < t->n; i++)
		if (t->places[i].redone_after < t->index)
			t->index = t->places[i].redone_after;
	return true;
}

bool tail_is_partial(const struct gap_tail *t)
{
	return t->n == 1 && t->places[0].is_partial;
}

struct gap_tail *tail_read(const struct task_spec *spec,
			   const struct task_ports *ports,
			   const struct capture_healing *tables, size_t n)
{
	struct gap_tail *t = mem_zero(1, sizeof *t);

	*t = (struct gap_tail){.spec = spec, .ports = ports, .rows = map_new()};
	for (size_t i = 0; i < n; i++) {
		const struct change table = {.table_id = tables[i].table_id};
		const unsigned numbered =
			tables[i].is_numbered ? TABLE_NUMBERED : 0;

		if (tables[i].lacks_tail &&
		    catalog_table(spec->catalog, table.table_id)->is_two_way)
			put_tail_row(t, &table,
				     &(struct tail_row){.facts = TABLE_LACKS |
								 numbered});
	}
	if (map_count(t->rows) == 0) {
		tail_free(t);
		return NULL;
	}
	if (!find_tails(t))
		return t;
	/* Our own deletes may cascade to rows that the tail does not name. */
	for (size_t i = 0; tail_is_partial(t) && i < n; i++)
		tail_note(t, &(struct change){.table_id = tables[i].table_id},
			  ROW_LOST);
	tail_follow(t);
	return t;
}

void tail_free(struct gap_tail *t)
{
	if (!t)
		return;
	map_free(t->rows);
	free(t);
}

uint64_t tail_writer(const struct gap_tail *t)
{
	for (size_t i = 0; t && t->is_known && i < t->n; i++)
		if (t->places[i].writer)
			return t->places[i].writer;
	return 0;
}
