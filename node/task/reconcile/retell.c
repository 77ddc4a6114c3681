/* Rows that wait at another side for another row to come or to go, in vain:
 * something may have happened to them here that no stream tells. A foreign key
 * took them along, or what they refer to has another key by now. So they are
 * looked up, and given as they are. Nothing of it is kept: another owner asks
 * anew. A row that is as it was is nothing new to anybody: of a two-way table
 * the ledger drops it, of a one-way table it does not enter the log. */
#include <string.h>

#include "base/map.h"
#include "cluster/core/ledger/letter/last.h"
#include "node/task/capture/inner.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	RETELL_US = 3 * 1000 * 1000, /* a row waits for so long first */
	RETELL_US_MAX = 300 * 1000 * 1000,
	RETELL_ROWS = 64, /* at once */
};

struct asking {
	struct arena *arena;
	uint32_t table_id;
	struct bytes keys[RETELL_ROWS];
	size_t n, n_bytes;
	uint64_t last_id;
};

/* False: that is enough for now. */
static bool take_stranded(void *arg, const struct task_stranded *s)
{
	struct asking *a = arg;

	if (s->table_id != a->table_id)
		return true;
	if (a->n == RETELL_ROWS ||
	    (a->n && a->n_bytes + s->key.len > LIMIT_PROBE_BYTES))
		return false;
	a->keys[a->n++] = (struct bytes){
		arena_copy(a->arena, s->key.data, s->key.len), s->key.len};
	a->n_bytes += s->key.len;
	a->last_id = s->id;
	return true;
}

/* On to the next table; behind the last one it rests, the longer the less there
 * is that was not asked for. */
static void go_on(struct capture *c)
{
	struct capture_retell *r = &c->retell;

	r->upto = 0;
	if (++r->table < c->tables.n)
		return;
	r->table = 0;
	r->rest_us = r->newest > r->known || !r->rest_us ? RETELL_US
							 : 2 * r->rest_us;
	if (r->rest_us > RETELL_US_MAX)
		r->rest_us = RETELL_US_MAX;
	r->known = r->newest;
	r->due_us = capture_now(c) + r->rest_us;
}

static struct bytes name_of(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

static void forget_asked(struct capture_retell *r)
{
	if (r->asked)
		map_free(r->asked);
	r->asked = NULL;
}

void capture_retell_end(struct capture *c)
{
	forget_asked(&c->retell);
	c->retell = (struct capture_retell){0};
}

static void note_asked(struct capture_retell *r, const struct asking *a)
{
	if (!r->asked)
		r->asked = map_new();
	for (size_t i = 0; i < a->n; i++) {
		const uint64_t digest =
			task_row_digest(a->table_id, a->keys[i]);

		map_put(r->asked, name_of(&digest), name_of(&digest));
	}
}

/* A comparison looks rows up as well, and needs every answer. */
static bool is_comparing(const struct capture *c)
{
	return c->gap || c->review.at_hand || capture_mend_is_busy(c);
}

int capture_retell_step(struct capture *c, struct err *e)
{
	const struct connector *k = c->spec->connector;
	struct capture_retell *r = &c->retell;
	struct arena arena;
	int rc = 0;

	if (is_comparing(c))
		forget_asked(r);
	if (!c->ports->stranded || !k->capture.probe || c->gap ||
	    c->tables.n == 0 || capture_now(c) < r->due_us)
		return 0;
	arena_init(&arena, 1024);
	struct asking a = {.arena = &arena,
			   .table_id = c->tables.list[r->table].table->id};
	/* Rows without a key cannot be looked up. */
	if (!keyless_is(c->tables.list[r->table].table))
		c->ports->stranded(c->ports->ctx, r->upto, take_stranded, &a);
	const struct capture_probe probe = {
		.table_id = a.table_id, .keys = a.keys, .n = a.n};
	if (a.n)
		rc = k->capture.probe(c->handle, &probe, e);
	if (a.n && rc == 0 && !c->tables.list[r->table].is_two_way)
		note_asked(r, &a);
	arena_free(&arena);
	if (rc == ERR_BUSY || rc == ERR_INVALID)
		r->due_us = capture_now(c) + RETELL_US;
	if (rc)
		return rc == ERR_BUSY || rc == ERR_INVALID ? 0 : rc;
	if (a.last_id > r->newest)
		r->newest = a.last_id;
	r->upto = a.last_id + 1;
	if (a.n < RETELL_ROWS)
		go_on(c);
	return 0;
}

/* -- the answers ----------------------------------------------------------- */
struct answer {
	const struct catalog_table *table;
	const struct change *change;
	bool is_known;
};

/* The targets at which the row does not wait have had it from the stream. */
static void read_answer(const struct kv *kv, void *arg)
{
	struct answer *a = arg;
	const Synod__Definition__Table *t = a->table->table;

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct ledger_place end = {
			.connection_id = t->sides[i]->connection_id,
			.table_id = t->id,
			.key = a->change->key,
			.index = UINT64_MAX};

		if (!t->sides[i]->is_target ||
		    ledger_parking(kv, &end) != PARKING_WAITS)
			continue;
		a->is_known = ledger_last_is_repeated(kv, &end, a->change);
		if (!a->is_known)
			return;
	}
}

static bool is_known_answer(struct capture *c, const struct change *change)
{
	const uint64_t digest = task_row_digest(change->table_id, change->key);
	struct answer a = {catalog_table(c->spec->catalog, change->table_id),
			   change, false};

	if ((change->op == CHANGE_READ || change->op == CHANGE_ABSENT) &&
	    map_delete(c->retell.asked, name_of(&digest)))
		c->ports->state(c->ports->ctx, read_answer, &a);
	return a.is_known;
}

static bool has_answers(const struct change_writer *w)
{
	struct change_reader r;
	struct change_txn txn;

	change_reader_init(&r, value_buf_view(&w->buf));
	while (change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_HEAL)
			return true;
	return false;
}

void capture_retell_filter(struct capture *c)
{
	struct change_writer out;
	struct origin_reader origins;
	struct change_reader r;
	struct change_txn txn;
	struct change change;

	if (is_comparing(c) || (c->retell.asked && !map_count(c->retell.asked)))
		forget_asked(&c->retell);
	if (!c->retell.asked || !c->ports->state || !has_answers(&c->writer))
		return;
	change_writer_init(&out);
	change_reader_again(&r, &origins, &c->writer);
	while (change_next_txn(&r, &txn) > 0) {
		const bool is_segment = txn.kind == TXN_SEGMENT;

		if (txn.kind == TXN_ECHO) {
			change_echo(&out, txn.task_id, txn.applied_index);
			continue;
		}
		change_begin(&out, is_segment ? TXN_LOCAL : txn.kind,
			     txn.stamp_us);
		while (change_next(&r, &change) > 0)
			if (txn.kind != TXN_HEAL ||
			    !is_known_answer(c, &change))
				change_add_again(&out, &change);
		if (is_segment)
			change_segment(&out);
		else
			change_end(&out);
	}
	change_writer_replace(&c->writer, &out);
}
