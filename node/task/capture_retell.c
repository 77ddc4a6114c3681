/* Rows that wait at another side for another row to come or to go, in vain:
 * something may have happened to them here that no stream tells. A foreign key
 * took them along, or what they refer to has another key by now. So they are
 * looked up, and given as they are. Nothing of it is kept: another owner asks
 * anew, and a row that is as it was is nothing new to anybody. */
#include <string.h>

#include "node/task/capture_inner.h"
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

int capture_retell_step(struct capture *c, struct err *e)
{
	const struct connector *k = c->spec->connector;
	struct capture_retell *r = &c->retell;
	struct arena arena;
	int rc = 0;

	if (!c->ports->stranded || !k->capture.probe || c->gap ||
	    c->tables.n == 0 || capture_now(c) < r->due_us)
		return 0;
	arena_init(&arena, 1024);
	struct asking a = {.arena = &arena,
			   .table_id = c->tables.list[r->table].table->id};
	c->ports->stranded(c->ports->ctx, r->upto, take_stranded, &a);
	const struct capture_probe probe = {
		.table_id = a.table_id, .keys = a.keys, .n = a.n};
	if (a.n)
		rc = k->capture.probe(c->handle, &probe, e);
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
