/* Cause: the source's foreign keys have deleted or changed rows without logging
 * that, and a one-way target cannot repeat it
 * (docs/internals/design/orphans.md). A search lists the rows that may be
 * affected, and the source's version of each is sent to that target alone.
 *
 * Each target has its own check, so that a slow one delays no other:
 *
 *   IDLE ─▶ READING ─▶ WAITING ─▶ SEARCHING ─▶ SENDING ─▶ IDLE
 *
 * READING ends in IDLE if no table is at risk, and so does any state after a
 * failure. A hold leads from SEARCHING through STOPPING to IDLE. Only SENDING
 * is a round of the engine. */
#include <stdlib.h>

#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/common/tracking/unlogged_cascade.h"
#include "node/task/background.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/drift/orphan_search.h"
#include "node/task/reconcile/orphan_progress.h"
#include "proto/level.h"

enum {
	ORPHANS_URGENT_US = 40 * 1000, /* between steps during a `sync wait` */
	ORPHANS_BUSY_US = 200 * 1000,  /* between other steps of a check */
	ORPHANS_REPEAT_US = 1000 * 1000, /* of a command that may be lost */
	ORPHANS_RETRY_US = 2 * 1000 * 1000,
	/* A failure that may end by itself is reported after this long. */
	ORPHANS_SILENT_US = 60 * 1000 * 1000,
	ORPHANS_GRAPH_US = 60 * 1000 * 1000, /* foreign keys are cached */
	ORPHANS_SAVE_US = 60 * 1000 * 1000,  /* while nothing is found */
	ORPHANS_BATCH_KEYS = 5000,
};

enum orphan_state {
	ORPHANS_IDLE,
	ORPHANS_READING,
	ORPHANS_WAITING,
	ORPHANS_SEARCHING,
	ORPHANS_STOPPING,
	ORPHANS_SENDING,
	ORPHANS__N
};

struct orphan_check {
	uint32_t task_id; /* the apply task of its target */
	enum orphan_state state;
	struct orphan_progress progress, stored;
	bool is_unsaved; /* the stored index is worth advancing */
	int64_t saved_us, due_us, flush_us;
	uint64_t awaited_index; /* the target has been told to write up to it */

	struct orphan_graph *graph, *former_graph;
	int64_t graph_us;
	uint64_t graph_index; /* it was read after this entry */
	/* The entries after progress.index and up to read_index were checked
	 * with a cached graph of this digest, which may have lacked a new key.
	 */
	uint64_t read_index, graph_digest;
	struct orphan_search *search;
	uint64_t upto, token; /* that the search covers */

	int64_t failing_us; /* since when; 0: the last check succeeded */
	bool is_reported;
};

struct orphans {
	struct orphan_check *checks;
	size_t n, next_turn;
	bool is_listed, is_loaded;
	struct ledger_barrier barrier;
	uint64_t answered_token; /* the newest that the capture has taken up */

	/* These describe the round of the engine. */
	struct orphan_check *sending;
	int64_t sending_us;
	struct bytes *keys; /* of the request */
	size_t n_keys, n_given;
};

/* -- which targets --------------------------------------------------------- */
static void add_checks_of(struct reconcile_job *j,
			  const Synod__Definition__Sync *sync)
{
	const struct reconcile_context *c = j->context;
	struct orphans *x = j->data;

	if (sync->is_two_way || !(sync_hold_sources(c->spec->catalog, sync) &
				  catalog_bit(context_connection(c))))
		return;
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const uint32_t id = sync->connection_ids[i];

		if (id == context_connection(c) ||
		    !unlogged_cascade_is_checked(
			    c->spec->connector,
			    task_connector(c->spec, c->ports, id),
			    catalog_connection(c->spec->catalog, id)))
			continue;
		x->checks = mem_grow(x->checks, (x->n + 1) * sizeof *x->checks);
		x->checks[x->n++] = (struct orphan_check){
			.task_id = task_apply_id(sync->id, id)};
	}
}

static void list_checks(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const Synod__Definition__Definition *d =
		catalog_definition(c->spec->catalog);

	((struct orphans *)j->data)->is_listed = true;
	if (!unlogged_cascade_may_occur(c->spec->connector) ||
	    !reconcile_can_resync(c) || !c->ports->state)
		return;
	for (size_t i = 0; i < d->n_syncs; i++)
		add_checks_of(j, d->syncs[i]);
}

/* -- the replicated state -------------------------------------------------- */
static void read_checks(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	const uint32_t source_id = context_connection(j->context);
	struct orphans *x = j->data;

	x->barrier = ledger_barrier_of(kv, source_id);
	for (size_t i = 0; i < x->n; i++) {
		struct orphan_check *k = &x->checks[i];
		const uint32_t sync_id = task_sync(k->task_id);

		k->awaited_index = ledger_barrier_awaited(kv, sync_id);
		k->stored = orphan_progress_read(kv, sync_id, source_id,
						 task_connection(k->task_id));
		if (!x->is_loaded) {
			k->progress = k->stored;
			k->read_index = k->stored.index;
		}
	}
	x->is_loaded = true;
}

/* The capture's own verifications pass barriers without asking for them. */
static uint64_t wanted_token(const struct orphans *x)
{
	return x->barrier.asked < x->barrier.passed ? x->barrier.asked
						    : x->barrier.passed;
}

static bool is_awaited(const struct orphans *x, const struct orphan_check *k)
{
	return k->progress.token < wanted_token(x);
}

static void save_checks(struct reconcile_job *j, uint32_t sync_id)
{
	Synod__Command__Review body = SYNOD__COMMAND__REVIEW__INIT;
	struct reconcile_context *c = j->context;
	struct orphans *x = j->data;
	struct value_buf progress = {0};

	for (size_t i = 0; i < x->n; i++) {
		struct orphan_check *k = &x->checks[i];

		if (task_sync(k->task_id) != sync_id)
			continue;
		orphan_progress_write(&k->progress, &progress);
		k->saved_us = context_now(c);
		k->is_unsaved = false;
	}
	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.sync_id = sync_id;
	body.progress = (ProtobufCBinaryData){progress.len, progress.data};
	(void)context_propose(c, &body.base);
	value_buf_free(&progress);
}

/* An index that is stored late only makes the next owner repeat some work. */
static void save_if_due(struct reconcile_job *j, const struct orphan_check *k)
{
	const int64_t age_us = context_now(j->context) - k->saved_us;
	const bool has_news =
		k->stored.token != k->progress.token ||
		k->stored.failed_table_id != k->progress.failed_table_id;

	if ((has_news && age_us >= ORPHANS_REPEAT_US) ||
	    (k->is_unsaved && age_us >= ORPHANS_SAVE_US))
		save_checks(j, task_sync(k->task_id));
}

/* -- the target ------------------------------------------------------------ */
struct hold_query {
	uint32_t sync_id;
	bool is_held;
};

static void read_sync_hold(const struct tasks *tasks, void *arg)
{
	struct hold_query *q = arg;

	q->is_held = sync_hold_find(tasks, q->sync_id) != NULL;
}

/* The job of a hold may need a DuckDB file for itself. */
static bool is_held_for_job(const struct reconcile_context *c,
			    const struct orphan_check *k)
{
	struct hold_query q = {.sync_id = task_sync(k->task_id)};

	c->ports->tasks(c->ports->ctx, read_sync_hold, &q);
	return q.is_held;
}

static bool is_table_flowing(const struct reconcile_context *c,
			     const struct orphan_check *k,
			     const struct connector_table *t)
{
	const struct task_ports *p = c->ports;
	const uint32_t sync_id = task_sync(k->task_id);

	return p->reached(p->ctx, k->task_id) &&
	       !p->is_paused(p->ctx, sync_id, 0) &&
	       !p->is_paused(p->ctx, sync_id, t->table->id) &&
	       !(peers_holding(p, t->table->id) &
		 catalog_bit(task_connection(k->task_id)));
}

static bool is_at_risk(const struct orphan_check *k, size_t table)
{
	return k->graph->is_written[table] &&
	       orphan_search_findings(k->search)->tables[table].is_at_risk;
}

/* A row that is still on its way would be missed by the scan. */
static bool has_target_caught_up(const struct reconcile_context *c,
				 const struct orphan_check *k)
{
	const connection_set target = catalog_bit(task_connection(k->task_id));

	if (c->ports->reached(c->ports->ctx, k->task_id) <
		    orphan_search_findings(k->search)->needed_index ||
	    is_held_for_job(c, k))
		return false;
	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];

		if (is_at_risk(k, i) &&
		    (!is_table_flowing(c, k, t) ||
		     !context_is_loaded(c, t, 0) ||
		     (peers_skipped(c->ports, catalog_table(c->spec->catalog,
							    t->table->id)) &
		      target)))
			return false;
	}
	return true;
}

/* Otherwise a `sync wait` would last until the target's next interval. */
static void flush_target(struct reconcile_context *c, struct orphan_check *k)
{
	Synod__Command__SyncWait body;

	if (k->awaited_index >=
		    orphan_search_findings(k->search)->needed_index ||
	    context_now(c) < k->flush_us)
		return;
	synod__command__sync_wait__init(&body);
	body.step = SYNOD__COMMAND__SYNC_WAIT__STEP__FLUSH;
	body.sync_id = task_sync(k->task_id);
	(void)context_propose(c, &body.base);
	k->flush_us = context_now(c) + ORPHANS_REPEAT_US;
}

/* -- the end of a check ---------------------------------------------------- */
/* It rests so that its reading keeps to reconcile.share. */
static void end_check(const struct reconcile_context *c, struct orphan_check *k,
		      int64_t sending_us)
{
	const uint32_t percent =
		verification_settings_of(
			catalog_sync(c->spec->catalog, task_sync(k->task_id)))
			.share_percent;
	const int64_t busy_us =
		sending_us +
		(k->search ? orphan_search_findings(k->search)->read_us : 0);

	k->due_us = context_now(c) + RECONCILE_CHECK_US +
		    busy_us * (100 - percent) / percent;
	orphan_search_free(k->search);
	k->search = NULL;
	k->state = ORPHANS_IDLE;
}

/* `t` is NULL if the failure is not that of one table. */
static void report_failed_check(struct reconcile_context *c,
				struct orphan_check *k,
				const struct connector_table *t,
				const struct err *why)
{
	struct err e = {0};

	(void)err_set(
		&e, why->code,
		"%s%.63s in %.63s may have rows that a foreign key has deleted or changed, "
		"and cannot be checked: %s",
		t ? "table " : "a table", t ? t->table->name : "",
		catalog_name(c->spec->catalog, task_connection(k->task_id), ""),
		why->text);
	context_report(
		c, &e,
		"correct the cause; the check is then repeated by itself");
	k->is_reported = true;
}

static void pass_check(struct reconcile_job *j, struct orphan_check *k,
		       int64_t sending_us)
{
	const struct orphan_findings *found =
		k->search ? orphan_search_findings(k->search) : NULL;
	const struct connector_table *failed =
		found ? found->failed_table : NULL;
	const uint32_t failed_id = failed ? failed->table->id : 0;
	const bool has_news = k->state == ORPHANS_SENDING ||
			      k->progress.token < k->token ||
			      k->progress.failed_table_id != failed_id;

	k->is_unsaved |= found && found->has_batches;
	k->read_index = k->upto;
	k->graph_digest = k->graph->digest;
	k->graph->is_used = true;
	k->progress.index = k->graph->may_grow ? k->graph_index : k->upto;
	k->progress.token = k->token;
	k->progress.failed_table_id = failed_id;
	k->failing_us = 0;
	if (failed)
		report_failed_check(j->context, k, failed, &found->failure);
	else if (k->is_reported)
		context_report(j->context, NULL, NULL);
	k->is_reported = failed != NULL;
	end_check(j->context, k, sending_us);
	if (has_news)
		save_checks(j, task_sync(k->task_id));
}

/* The next check covers the same entries again. */
static void fail_check(struct reconcile_context *c, struct orphan_check *k,
		       const struct err *why)
{
	if (!k->failing_us)
		k->failing_us = context_now(c);
	if (context_now(c) - k->failing_us >= ORPHANS_SILENT_US)
		report_failed_check(c, k, NULL, why);
	end_check(c, k, 0);
	k->due_us = context_now(c) +
		    (k->is_reported ? ORPHANS_SILENT_US : ORPHANS_RETRY_US);
}

/* -- the steps of a check -------------------------------------------------- */
static bool is_graph_outdated(const struct reconcile_job *j,
			      const struct orphan_check *k)
{
	return !k->graph ||
	       context_now(j->context) - k->graph_us > ORPHANS_GRAPH_US ||
	       (k->graph->may_grow && is_awaited(j->data, k));
}

static bool is_check_due(const struct reconcile_job *j,
			 const struct orphan_check *k)
{
	const struct reconcile_context *c = j->context;

	if (is_awaited(j->data, k) && !k->failing_us)
		return true;
	if (context_now(c) < k->due_us)
		return false;
	if (k->progress.index < k->read_index && is_graph_outdated(j, k))
		return true;
	/* A table that has failed is retried in an idle sync too. */
	return context_decided(c) > k->read_index ||
	       (k->progress.failed_table_id &&
		(!k->is_reported ||
		 context_now(c) >= k->due_us + ORPHANS_SILENT_US));
}

static void retire_graph(struct orphan_check *k)
{
	if (!k->graph)
		return;
	orphan_graph_close(k->former_graph);
	k->former_graph = k->graph;
	k->graph = NULL;
}

static void begin_check(struct reconcile_job *j, struct orphan_check *k)
{
	const struct reconcile_context *c = j->context;
	const struct orphans *x = j->data;
	const uint64_t decided = context_decided(c);
	struct err why = {0};

	k->token = wanted_token(x);
	k->upto = decided > x->barrier.index ? decided : x->barrier.index;
	if (is_graph_outdated(j, k)) {
		retire_graph(k);
		k->graph_us = context_now(c);
		k->graph_index = k->upto;
	}
	const struct orphan_search_spec spec = {
		.context = c,
		.task_id = k->task_id,
		.graph = &k->graph,
		.former_graph = k->former_graph,
		.after = k->read_index,
		.upto = k->upto,
		.graph_digest = k->graph_digest,
		.settled = k->progress.index,
		.failed_table_id = k->progress.failed_table_id};

	if (k->graph && k->graph->n == 0)
		pass_check(j, k, 0);
	else if (orphan_search_start(&spec, &k->search, &why))
		fail_check(j->context, k, &why);
	else
		k->state = ORPHANS_READING;
}

static void poll_check(struct reconcile_job *j, struct orphan_check *k)
{
	struct err why = {0};
	const int rc = orphan_search_poll(k->search, &why);

	if (rc < 0)
		fail_check(j->context, k, &why);
	else if (rc == BACKGROUND_PAUSED)
		k->state = ORPHANS_WAITING;
	else if (rc == 0 && k->state == ORPHANS_READING)
		pass_check(j, k, 0);
	else if (rc == 0)
		k->state = ORPHANS_SENDING;
	else if (k->state == ORPHANS_SEARCHING &&
		 is_held_for_job(j->context, k))
		k->state = ORPHANS_STOPPING;
}

static void step_check(struct reconcile_job *j, struct orphan_check *k)
{
	if (k->state == ORPHANS_READING || k->state == ORPHANS_SEARCHING)
		poll_check(j, k);
	if (k->state == ORPHANS_STOPPING && orphan_search_cancel(k->search))
		end_check(j->context, k, 0);
	if (k->state == ORPHANS_IDLE && is_check_due(j, k))
		begin_check(j, k);
	if (k->state == ORPHANS_WAITING &&
	    has_target_caught_up(j->context, k)) {
		orphan_search_resume(k->search);
		k->state = ORPHANS_SEARCHING;
	} else if (k->state == ORPHANS_WAITING && is_awaited(j->data, k)) {
		flush_target(j->context, k);
	}
	save_if_due(j, k);
}

/* -- the round of the engine ----------------------------------------------- */
static void list_suspects(struct reconcile_job *j, struct orphan_check *k)
{
	const struct task_tables *tables = j->context->host.tables;
	const struct orphan_table *found =
		orphan_search_findings(k->search)->tables;
	struct orphans *x = j->data;

	x->sending = k;
	x->sending_us = 0;
	for (size_t i = 0; i < tables->n; i++)
		if (is_at_risk(k, i) && !found[i].is_unreadable &&
		    (found[i].is_unknown || found[i].n_keys))
			reconcile_add(j, (struct reconcile_item){
						 .table = &tables->list[i],
						 .replica_id = task_connection(
							 k->task_id),
						 .tag = (uint32_t)i});
}

static void list_orphans(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct orphans *x = j->data;

	if (!x->is_listed)
		list_checks(j);
	if (x->n)
		p->state(p->ctx, read_checks, j);
	for (size_t i = 0; i < x->n; i++)
		step_check(j, &x->checks[i]);
	for (size_t i = 0; i < x->n && !x->sending; i++) {
		struct orphan_check *k = &x->checks[x->next_turn++ % x->n];

		if (k->state == ORPHANS_SENDING)
			list_suspects(j, k);
	}
}

static void give_next_keys(struct reconcile_job *j)
{
	struct orphans *x = j->data;
	const size_t n_left = x->n_keys - x->n_given;

	j->request.keys = x->keys + x->n_given;
	j->request.n_keys =
		n_left < ORPHANS_BATCH_KEYS ? n_left : ORPHANS_BATCH_KEYS;
	x->n_given += j->request.n_keys;
}

static bool begin_orphans(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;
	struct orphans *x = j->data;
	const struct orphan_table *found =
		&orphan_search_findings(x->sending->search)
			 ->tables[q->item.tag];
	struct value_reader in = value_reader(value_buf_view(&found->keys));

	q->winner = RECONCILE_THIS;
	q->is_exclusive = q->is_uncounted = true;
	/* A later cascade is left to the next check. */
	q->rules.is_settled = q->rules.confirms_few_at_once = true;
	x->n_keys = found->is_unknown ? 0 : found->n_keys;
	x->n_given = 0;
	x->keys = mem_zero(x->n_keys + 1, sizeof *x->keys);
	for (size_t i = 0; i < x->n_keys; i++)
		x->keys[i] = value_read_bytes(&in);
	give_next_keys(j);
	return true;
}

static bool is_sending_valid(struct reconcile_job *j)
{
	const struct orphan_check *k = ((struct orphans *)j->data)->sending;

	return !j->compare ||
	       (is_table_flowing(j->context, k, j->request.item.table) &&
		!is_held_for_job(j->context, k));
}

static bool has_reached_target(const struct reconcile_job *j, uint64_t index)
{
	const struct task_ports *p = j->context->ports;
	const struct orphans *x = j->data;

	return p->reached(p->ctx, x->sending->task_id) >= index;
}

/* A comparison must not load a table that was begun without a load. */
static void skip_unshared_rows(const struct reconcile_job *j,
			       struct reconcile_batch *batch)
{
	const struct compare_difference *found =
		compare_differences(j->compare);
	size_t n = 0;

	for (size_t i = 0; i < batch->n; i++)
		if (found[i].present & catalog_bit(j->request.item.replica_id))
			batch->keys[n++] = batch->keys[i];
	batch->n = n;
}

static bool decide_orphans(struct reconcile_job *j,
			   struct reconcile_batch *batch)
{
	if (!j->compare)
		give_next_keys(j);
	else if (!j->request.item.table->wants_load)
		skip_unshared_rows(j, batch);
	return true;
}

static void end_orphans(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	struct orphans *x = j->data;

	x->sending_us += j->figures.read_us;
	free(x->keys);
	x->keys = NULL;
}

static int64_t time_to_next_step(const struct orphans *x)
{
	int64_t wait_us = RECONCILE_CHECK_US;

	/* The answer to a barrier is about to reach the state. */
	if (x->n && x->answered_token > x->barrier.passed)
		return ORPHANS_URGENT_US;
	for (size_t i = 0; i < x->n; i++) {
		const struct orphan_check *k = &x->checks[i];

		if (is_awaited(x, k) && k->state != ORPHANS_WAITING &&
		    !k->failing_us)
			return ORPHANS_URGENT_US;
		if (k->state != ORPHANS_IDLE || is_awaited(x, k))
			wait_us = ORPHANS_BUSY_US;
	}
	return wait_us;
}

/* The engine ends a request only when its rows are in the log. */
static void end_orphans_round(struct reconcile_job *j)
{
	struct orphans *x = j->data;

	if (x->sending && j->error.code)
		fail_check(j->context, x->sending, &j->error);
	else if (x->sending && j->n_left)
		end_check(j->context, x->sending, x->sending_us);
	else if (x->sending)
		pass_check(j, x->sending, x->sending_us);
	x->sending = NULL;
	j->due_us = context_now(j->context) + time_to_next_step(x);
}

static void notice_barrier(struct reconcile_job *j)
{
	struct orphans *x = j->data;

	if (x->n == 0 || j->context->answer.token <= x->answered_token)
		return;
	x->answered_token = j->context->answer.token;
	j->due_us = 0;
}

static void clear_orphans(struct reconcile_job *j)
{
	struct orphans *x = j->data;

	for (size_t i = 0; i < x->n; i++) {
		orphan_search_free(x->checks[i].search);
		orphan_graph_close(x->checks[i].graph);
		orphan_graph_close(x->checks[i].former_graph);
	}
	free(x->checks);
	free(x->keys);
}

const struct reconcile_cause cause_orphans = {
	.data_bytes = sizeof(struct orphans),
	.level = LEVEL_WAREHOUSE,
	.rest_us = RECONCILE_CHECK_US,
	.list = list_orphans,
	.begin = begin_orphans,
	.is_valid = is_sending_valid,
	.has_arrived = has_reached_target,
	.decide = decide_orphans,
	.end = end_orphans,
	.end_round = end_orphans_round,
	.polled = notice_barrier,
	.clear = clear_orphans,
};
