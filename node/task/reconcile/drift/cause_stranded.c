/* Cause: a row has been waiting at another side, as a dead letter, for a row to
 * come or to go. Something may have happened here that no stream shows, such as
 * a cascade. The keys are known, so nothing is compared: the rows are looked up
 * and sent as they are. An unchanged row costs nothing: for a two-way table the
 * ledger drops it, and for a one-way table it does not enter the log. The
 * migrated side of a mirror also looks up the rows that it has itself rejected
 * (cluster/core/ledger/conflict/migrated.h). */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/map.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/engine/answers.h"
#include "node/task/reconcile/engine/context.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	STRANDED_US = 3 * 1000 * 1000,
	STRANDED_US_MAX = 300 * 1000 * 1000,
	STRANDED_ROWS = 64, /* in one request */
};

/* An item's index is the first dead letter that it asks for. */
struct stranded {
	struct bytes keys[STRANDED_ROWS];
	struct value_buf key_bytes;
	uint64_t next_id; /* of the table in progress; 0: none is left */
	uint64_t newest_id, known_id;
	bool *is_listed; /* one for each table, within list_stranded */
	int64_t rest_us;
	struct map *asked; /* digests of one-way rows whose answer is due */
};

static bool list_stranded_row(void *arg, const struct task_stranded *s)
{
	struct reconcile_job *j = arg;
	struct stranded *x = j->data;
	const struct task_tables *tables = j->context->host.tables;
	const struct connector_table *t = task_tables_find(tables, s->table_id);

	if (!t || keyless_is(t->table))
		return true;
	if (!x->is_listed[t - tables->list])
		reconcile_add(
			j, (struct reconcile_item){.table = t, .index = s->id});
	x->is_listed[t - tables->list] = true;
	x->newest_id = s->id > x->newest_id ? s->id : x->newest_id;
	return true;
}

static void list_stranded(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct stranded *x = j->data;

	if (!c->ports->stranded || !c->spec->connector->capture.probe)
		return;
	x->is_listed = mem_zero(c->host.tables->n + 1, sizeof *x->is_listed);
	c->ports->stranded(c->ports->ctx, 0, list_stranded_row, j);
	free(x->is_listed);
	x->is_listed = NULL;
}

/* A row that waits at several targets has a dead letter for each. */
static bool is_key_taken(const struct stranded *x, size_t n, struct bytes key)
{
	struct value_reader in = value_reader(value_buf_view(&x->key_bytes));

	for (size_t i = 0; i < n; i++)
		if (bytes_compare(value_read_bytes(&in), key) == 0)
			return true;
	return false;
}

static bool take_stranded(void *arg, const struct task_stranded *s)
{
	struct reconcile_job *j = arg;
	struct reconcile_request *q = &j->request;
	struct stranded *x = j->data;

	if (s->table_id != q->item.table->table->id ||
	    is_key_taken(x, q->n_keys, s->key))
		return true;
	if (q->n_keys == STRANDED_ROWS ||
	    (q->n_keys && x->key_bytes.len + s->key.len > LIMIT_PROBE_BYTES)) {
		x->next_id = s->id;
		return false;
	}
	value_buf_bytes(&x->key_bytes, s->key);
	q->n_keys++;
	return true;
}

static struct bytes name_of(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

static bool begin_stranded(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct reconcile_request *q = &j->request;
	struct stranded *x = j->data;

	x->key_bytes.len = x->next_id = 0;
	p->stranded(p->ctx, q->item.index, take_stranded, j);
	struct value_reader in = value_reader(value_buf_view(&x->key_bytes));

	for (size_t i = 0; i < q->n_keys; i++) {
		x->keys[i] = value_read_bytes(&in);
		const uint64_t digest =
			task_row_digest(q->item.table->table->id, x->keys[i]);

		if (q->item.table->is_two_way)
			continue;
		x->asked = x->asked ? x->asked : map_new();
		map_put(x->asked, name_of(&digest), name_of(&digest));
	}
	q->keys = x->keys;
	q->winner = RECONCILE_THIS;
	q->is_uncounted = true;
	q->is_exclusive = j->context->spec->level >= LEVEL_COMPLETE_LOG &&
			  lookup_rowless(q->item.table->table);
	return q->n_keys != 0;
}

static void end_stranded(struct reconcile_job *j,
			 enum reconcile_outcome outcome)
{
	const struct stranded *x = j->data;

	if (outcome == RECONCILE_FINISHED && x->next_id)
		reconcile_add(j, (struct reconcile_item){
					 .table = j->request.item.table,
					 .index = x->next_id});
}

static bool is_migrated_side(const struct reconcile_context *c)
{
	const struct task_tables *tables = c->host.tables;

	for (size_t i = 0; i < tables->n; i++)
		if (migrated_is_side(catalog_table(c->spec->catalog,
						   tables->list[i].table->id),
				     task_connection(c->spec->id)))
			return c->spec->level >= LEVEL_DEPLOYS;
	return false;
}

/* It backs off while no new dead letter appears. An idle migrated side does
 * not, because the other sides' schemas wait for its answers. */
static void end_stranded_round(struct reconcile_job *j)
{
	struct stranded *x = j->data;

	if (x->newest_id > x->known_id ||
	    (j->n_listed == 0 && is_migrated_side(j->context)))
		x->rest_us = 0;
	x->rest_us = backoff_next(STRANDED_US, STRANDED_US_MAX, x->rest_us);
	x->known_id = x->newest_id;
	j->due_us = context_now(j->context) + x->rest_us;
}

static void forget_asked(struct stranded *x)
{
	if (x->asked)
		map_free(x->asked);
	x->asked = NULL;
}

static void clear_stranded(struct reconcile_job *j)
{
	struct stranded *x = j->data;

	forget_asked(x);
	value_buf_free(&x->key_bytes);
}

/* -- the answers ----------------------------------------------------------- */
struct answer {
	const struct catalog_table *table;
	const struct change *change;
	bool is_known;
};

/* Targets at which the row does not wait have had it from the stream. */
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

static bool is_new_answer(void *ctx, const struct change *change)
{
	const struct reconcile_job *j = ctx;
	const struct reconcile_context *c = j->context;
	struct stranded *x = j->data;
	const uint64_t digest = task_row_digest(change->table_id, change->key);
	struct answer a = {catalog_table(c->spec->catalog, change->table_id),
			   change, false};

	if ((change->op == CHANGE_READ || change->op == CHANGE_ABSENT) &&
	    map_delete(x->asked, name_of(&digest)))
		c->ports->state(c->ports->ctx, read_answer, &a);
	return !a.is_known;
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

/* Removes the rows that are as their dead letters have them. */
static void filter_answers(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	struct stranded *x = j->data;

	/* Another cause needs every answer. */
	if (x->asked &&
	    (!map_count(x->asked) || engine_is_repairing(c->engine, j->cause)))
		forget_asked(x);
	if (!x->asked || !c->ports->state || !has_answers(c->host.writer))
		return;
	answers_filter(c->host.writer, is_new_answer, j);
}

const struct reconcile_cause cause_stranded = {
	.data_bytes = sizeof(struct stranded),
	.list = list_stranded,
	.begin = begin_stranded,
	.end = end_stranded,
	.end_round = end_stranded_round,
	.polled = filter_answers,
	.clear = clear_stranded,
};
