#include "node/task/tail.h"

#include <stdlib.h>

#include "base/digest.h"
#include "base/endian.h"
#include "base/map.h"
#include "proto/limits.h"

/* What the log says of a row; under the empty key, of all rows of its table. */
enum {
	ROW_LOST = 1,      /* the source lacks a change of its own */
	ROW_WAS_THERE = 2, /* and the first of these found the row */
	ROW_REDONE = 4, /* an older change of another side is written again */
	ROW_TOLD = 8,   /* the source has changed it since, and said so */
	ROW_GONE = 16,  /* the last change deleted it */
	TABLE_LACKS = 32
};

enum { TAILS_MAX = 16 }; /* one upon the other */

struct tail {
	const struct task_spec *spec;
	struct map *rows; /* digest of table and key -> ROW_ */
	/* The newest first, and the batches that name them. */
	struct tail_place places[TAILS_MAX];
	uint64_t ends[TAILS_MAX];
	size_t n;
	uint64_t index; /* of the entry at hand */
	bool is_known;  /* else all rows count as lost */
};

/* -- rows ------------------------------------------------------------------ */
static struct bytes name_of(uint8_t name[8], uint32_t table_id,
			    struct bytes key)
{
	put_u64(name, digest64_seed(key.data, key.len, table_id));
	return (struct bytes){name, 8};
}

static unsigned marks_of(const struct tail *t, uint32_t table_id,
			 struct bytes key)
{
	uint8_t name[8];
	struct bytes value;

	return map_get(t->rows, name_of(name, table_id, key), &value)
		       ? value.data[0]
		       : 0;
}

static unsigned table_marks(const struct tail *t, uint32_t table_id)
{
	return marks_of(t, table_id, (struct bytes){0});
}

static void mark(struct tail *t, uint32_t table_id, struct bytes key,
		 unsigned marks)
{
	const uint8_t value = (uint8_t)marks;
	uint8_t name[8];

	map_put(t->rows, name_of(name, table_id, key),
		(struct bytes){&value, 1});
}

static bool finds_row(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_PATCH ||
	       (c->op == CHANGE_PUT && !c->is_insert && !c->is_key_changed);
}

/* what: ROW_LOST, ROW_REDONE, ROW_TOLD; 0: another side's, behind the tail. */
static void note(struct tail *t, const struct change *c, unsigned what)
{
	const unsigned table = table_marks(t, c->table_id);
	const bool is_news = what & (ROW_LOST | ROW_REDONE);

	if (!(table & TABLE_LACKS))
		return;
	unsigned marks = marks_of(t, c->table_id, c->key);
	if (!is_news && (c->key.len == 0 || (!marks && table == TABLE_LACKS)))
		return;
	if (what == ROW_LOST && !(marks & ROW_LOST) && finds_row(c))
		marks |= ROW_WAS_THERE;
	if (what == ROW_LOST)
		marks &= ~(unsigned)ROW_TOLD;
	marks &= ~(unsigned)ROW_GONE;
	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT ||
	    c->op == CHANGE_TRUNCATE)
		marks |= ROW_GONE;
	mark(t, c->table_id, c->key, marks | what);
}

/* -- from the log ---------------------------------------------------------- */
static void take_place(void *arg, const Synod__Command__Batch *b)
{
	struct tail *t = arg;
	struct tail_place *place = &t->places[t->n];

	if (b->task_id != t->spec->id ||
	    !tail_place_read((struct bytes){b->tail.data, b->tail.len}, place))
		return;
	t->ends[t->n++] = t->index;
	t->is_known = !place->is_again;
}

/* What a transaction of the entry at hand means for its rows; -1: nothing. Half
 * of one is better taken back than brought to a source that has none of it. */
static int meaning(const struct tail *t, bool is_own, enum txn_kind kind)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct tail_place *p = &t->places[i];
		if (t->index >= t->ends[i] ||
		    t->index <= (is_own ? p->lost_after : p->redone_after))
			continue;
		if (kind == TXN_RESTORE ||
		    (is_own && kind == TXN_PART && p->cut_from &&
		     t->index >= p->cut_from))
			return -1;
		return is_own ? ROW_LOST : ROW_REDONE;
	}
	if (kind != TXN_LOCAL && kind != TXN_PART)
		return -1;
	return is_own && t->index > t->ends[t->n - 1] ? ROW_TOLD : 0;
}

static void take_rows(void *arg, const Synod__Command__Batch *b)
{
	struct tail *t = arg;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, (struct bytes){b->changes.data, b->changes.len});
	while (change_next_txn(&r, &txn) > 0) {
		int what = meaning(t, b->task_id == t->spec->id, txn.kind);
		while (what >= 0 && change_next(&r, &c) > 0)
			note(t, &c, (unsigned)what);
	}
}

static void read_log(struct tail *t, const struct task_ports *p)
{
	const uint64_t last = p->decided(p->ctx);
	uint64_t after = last;

	for (t->index = last; !t->is_known; t->index--)
		if (t->index == 0 || t->n == TAILS_MAX ||
		    p->batch(p->ctx, t->index, take_place, t))
			return;
	for (size_t i = 0; i < t->n; i++)
		if (t->places[i].redone_after < after)
			after = t->places[i].redone_after;
	for (t->index = after + 1; t->index <= last && t->is_known; t->index++)
		t->is_known = p->batch(p->ctx, t->index, take_rows, t) == 0 &&
			      map_count(t->rows) <= 2 * LIMIT_TAIL_CHANGES;
}

struct tail *tail_read(const struct task_spec *spec,
		       const struct task_ports *ports,
		       const struct capture_healing *tables, size_t n)
{
	struct tail *t = mem_zero(1, sizeof *t);

	t->spec = spec;
	t->rows = map_new();
	for (size_t i = 0; i < n; i++)
		if (tables[i].lacks_tail &&
		    catalog_table(spec->catalog, tables[i].table_id)
			    ->is_two_way)
			mark(t, tables[i].table_id, (struct bytes){0},
			     TABLE_LACKS);
	if (map_count(t->rows) == 0) {
		tail_free(t);
		return NULL;
	}
	read_log(t, ports);
	return t;
}

void tail_free(struct tail *t)
{
	if (!t)
		return;
	map_free(t->rows);
	free(t);
}

uint64_t tail_writer(const struct tail *t)
{
	return t && t->is_known ? t->places[0].writer : 0;
}

/* -- verdicts -------------------------------------------------------------- */
enum verdict {
	IS_NEWER,
	IS_LOST,
	IS_DELETED /* lost, and the others have no such row */
};

/* kind: as the source gave it, see capture_probe.writer. */
static enum verdict judge(const struct tail *t, const struct change *c,
			  enum txn_kind kind)
{
	const unsigned table = table_marks(t, c->table_id);
	const unsigned own = marks_of(t, c->table_id, c->key);
	const unsigned marks =
		own ? own | (table & ~(unsigned)ROW_GONE) : table;
	const bool is_there = c->op == CHANGE_READ;
	bool is_lost;

	if (!t->is_known)
		return IS_LOST;
	if (marks & ROW_REDONE) /* we wrote it last, maybe over what is newer */
		is_lost = marks & (ROW_LOST | ROW_TOLD);
	else if (!(marks & ROW_LOST) || (marks & ROW_TOLD))
		is_lost = false;
	else if (is_there)
		is_lost = kind == TXN_RESTORE || !tail_writer(t);
	else
		is_lost = !(marks & ROW_WAS_THERE);
	if (!is_lost)
		return IS_NEWER;
	return is_there && (marks & ROW_GONE) && !t->places[0].is_old
		       ? IS_DELETED
		       : IS_LOST;
}

/* A lost row that only its source has would go to the others. So it is called
 * absent first: then the ledger takes it from the source, which is seen to have
 * it, and a side that has it after all gives it back. */
static void add_judged(const struct tail *t, const struct change_txn *txn,
		       const struct change *c, struct change_writer *out)
{
	const enum verdict verdict = judge(t, c, txn->kind);

	change_turn(out, verdict == IS_NEWER ? TXN_HEAL : TXN_RESTORE,
		    txn->stamp_us);
	if (verdict == IS_DELETED)
		change_add(out, &(struct change_row){.op = CHANGE_ABSENT,
						     .table_id = c->table_id,
						     .key = c->key});
	change_add_again(out, c);
}

static void take_txn(struct tail *t, struct change_reader *r,
		     const struct change_txn *txn, struct change_writer *out)
{
	const bool is_local = txn->kind == TXN_LOCAL || txn->kind == TXN_PART;
	struct change c;

	while (change_next(r, &c) > 0) {
		if (is_local)
			note(t, &c, ROW_TOLD);
		if (!is_local && txn->kind != TXN_LOAD &&
		    (table_marks(t, c.table_id) & TABLE_LACKS)) {
			add_judged(t, txn, &c, out);
			continue;
		}
		change_turn(out, is_local ? TXN_LOCAL : txn->kind,
			    txn->stamp_us);
		change_add_again(out, &c);
	}
	if (txn->kind == TXN_PART)
		change_part(out);
	else
		change_end(out);
}

void tail_judge(struct tail *t, struct change_writer *w)
{
	struct change_writer out;
	struct change_reader r;
	struct change_txn txn;

	change_writer_init(&out);
	change_reader_init(&r, (struct bytes){w->buf.data, w->buf.len});
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind == TXN_ECHO)
			change_echo(&out, txn.task_id, txn.applied_index);
		else
			take_txn(t, &r, &txn, &out);
	}
	change_writer_replace(w, &out);
}
