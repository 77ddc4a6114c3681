/* Opens and closes the session with the target, and reports its status. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "connectors/common/constraint/replica_mode.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

void target_stage_new(struct apply *a)
{
	a->target = mem_zero(1, sizeof *a->target);
	CHECK(pthread_mutex_init(&a->target->lock, NULL) == 0);
	task_retry_init(&a->target->retry, a->spec->seed);
	task_retry_expect_failover(&a->target->retry, a->spec);
	breaker_init(a);
	durability_init(a);
}

void target_stage_free(struct apply *a)
{
	CHECK(!a->handle);
	pthread_mutex_destroy(&a->target->lock);
	free(a->target->rejected);
	free(a->target->notices.list);
	free(a->target);
}

/* -- status ---------------------------------------------------------------- */
static const char slow_hint[] =
	"no action is needed; "
	"deletes are slow if a referencing foreign key column has no index, "
	"and synodctl config plan lists such columns";

static const char locked_hint[] =
	"all tables of the sync wait on this target; "
	"replication resumes automatically when the lock is released";

const char *target_hint(const struct err *e)
{
	if (advice_has_step(e->text))
		return NULL;
	if (e->code == ERR_SCHEMA)
		return TASK_HINT_PLAN
			"config apply accepts the table's current schema";
	if (e->code == ERR_GAP || e->code == ERR_NOTFOUND)
		return "if this persists, restore the target's latest data, "
		       "or rename the sync and apply the definition with --prune to reload all rows";
	return task_hint(e);
}

void target_note_failure(struct apply *a, const struct err *e)
{
	const bool is_locked = e->code == ERR_BUSY && a->handle &&
			       a->group.n_complete && e->about.table[0];

	a->target->failure = *e;
	a->target->failure.code = is_locked ? ERR_LOCKED : 0;
}

void target_keep_failure(struct apply *a, int code)
{
	a->target->failure.code = code;
}

/* A successful login does not show that a lock or a rejection is gone. */
void target_report_open(struct apply *a)
{
	struct target_stage *s = a->target;

	s->has_warning = s->failure.code != 0;
	task_report(a->ports, s->has_warning ? &s->failure : NULL,
		    s->failure.code == ERR_LOCKED ? locked_hint
						  : target_hint(&s->failure));
	s->failure.code = 0;
}

bool target_has_warning(const struct apply *a)
{
	return a->target->has_warning;
}

void target_clear_warning(struct apply *a)
{
	a->target->has_warning = false;
}

/* -- callbacks of the connector -------------------------------------------- */
static void report_slow(void *ctx, const char *table)
{
	struct apply *a = ctx;
	struct err e = {0};

	err_set(&e, ERR_BUSY,
		"%s%.200s: a statement on the target has been running for more than %d s",
		table ? "table " : "", table ? table : "end of the transaction",
		CONNECTOR_CALL_MS / 1000);
	err_about(&e, ERR_BUSY, table, NULL);
	a->target->has_warning = true;
	task_report(a->ports, &e, slow_hint);
}

struct notice_query {
	const struct catalog_table *table;
	uint32_t connection_id;
	uint64_t index;
};

static void read_notice_index(const struct kv *kv, void *arg)
{
	struct notice_query *q = arg;

	q->index = loss_index(kv, q->table, q->connection_id);
}

bool target_report_loss(void *apply, uint32_t table_id, const char *text)
{
	struct apply *a = apply;
	struct notice_query q = {
		.table = catalog_table(a->spec->catalog, table_id),
		.connection_id = apply_connection(a)};
	Synod__Command__Loss loss;

	if (!q.table || !a->ports->state || a->spec->level < LEVEL_COMPLETE_LOG)
		return true;
	a->ports->state(a->ports->ctx, read_notice_index, &q);
	if (q.index > a->applied || !text)
		return q.index > a->applied;
	synod__command__loss__init(&loss);
	loss.table_id = table_id;
	loss.connection_id = q.connection_id;
	loss.text = command_text(text);
	loss.time_us = a->ports->wall_us(a->ports->ctx);
	(void)task_propose(a->ports, &loss.base, ++a->last_ticket);
	return false;
}

/* -- opening and closing --------------------------------------------------- */
int target_compile(struct apply *a, struct err *e)
{
	const struct task_tables *t = &a->tables;
	const int rc = convert_new(a->spec, t->list, t->n, &a->convert, e);

	return rc ? rc
		  : quality_new(a->spec, t->list, t->n, &a->target->quality, e);
}

bool target_is_replica_mode(const struct apply *a)
{
	return replica_mode_is_on(apply_sync(a), a->spec->connector);
}

void target_describe(const struct apply *a, struct apply_setup *setup)
{
	setup->target = a->spec->target;
	setup->tables = target_wide_tables(a);
	setup->n_tables = a->tables.n;
	setup->task_id = a->spec->id;
	setup->epoch = a->spec->epoch;
	setup->known_index = a->applied;
	setup->may_mark = a->spec->level >= LEVEL_OMITTED;
	setup->is_replica_mode = target_is_replica_mode(a);
}

int target_prepare(struct apply *a, struct apply_setup *setup, struct err *e)
{
	CHECK(!a->handle);
	if (extra_columns_open(a, e))
		return e->code;
	target_describe(a, setup);
	setup->ctx = a;
	setup->is_slow = report_slow;
	setup->report_loss = target_report_loss;
	a->translate =
		translate_apply_new(a->spec->connector, setup, &a->handle);
	return target_compile(a, e);
}

/* After a restore of the cluster, the checkpoint moves past the old cluster's
 * entries at once. Its echo ends what the target reports about that time. */
static int leave_old_log(struct apply *a, uint64_t *applied, struct err *e)
{
	const struct connector *k = a->spec->connector;
	const struct apply_group group = {.from_index = *applied,
					  .to_index = a->spec->refounded_index};
	struct apply_rejects rejects = {0};

	if (*applied >= group.to_index || !k->traits.stores_checkpoint ||
	    apply_uses_adapter(a))
		return 0;
	/* A target that has since lost changes is recognized by its old
	 * index. */
	if (a->applied > group.to_index || a->lost > group.to_index)
		return 0;
	/* So is a replica that has applied nothing since this step, if it can
	 * be resynchronized. */
	if (a->applied == group.to_index && k->apply.monitor.look &&
	    apply_sync(a) && !apply_sync(a)->is_two_way &&
	    !catalog_is_load_off(apply_sync(a)))
		return 0;
	int rc = k->apply.submit(a->handle, &group, &rejects, e);
	apply_rejects_clear(&rejects);
	if (rc == 0)
		*applied = group.to_index;
	return rc;
}

/* Resuming from a checkpoint of another log would skip the entries up to it. */
static int refuse_foreign(struct apply *a, uint64_t applied, struct err *e)
{
	const struct task_ports *p = a->ports;

	if (!p->is_foreign || apply_uses_adapter(a) ||
	    !p->is_foreign(p->ctx, applied))
		return 0;
	return err_set(e, ERR_FENCED,
		       "the target's checkpoint %" PRIu64
		       " is ahead of the change log; "
		       "put back newer data directories if any exist, "
		       "or stop this cluster if it was replaced",
		       applied);
}

static void set_handle(struct apply *a, struct apply_handle *h)
{
	pthread_mutex_lock(&a->target->lock);
	a->handle = h;
	pthread_mutex_unlock(&a->target->lock);
}

int target_stage_open(struct apply *a, const struct apply_setup *setup,
		      uint64_t *applied, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct apply_handle *h = NULL;
	int rc = k->apply.open(setup, &h, applied, e);

	if (rc)
		return rc;
	/* Without a checkpoint in the target, the one in the log counts. A
	 * target that can lose its newest writes knows better how much it
	 * has. */
	if (!k->traits.stores_checkpoint && !k->apply.durability.unsynced_us)
		*applied = a->applied;
	set_handle(a, h);
	if (a->ports->seen)
		a->lost = a->ports->seen(a->ports->ctx);
	rc = refuse_foreign(a, *applied, e);
	return rc ? rc : leave_old_log(a, applied, e);
}

struct apply_handle *target_detach(struct apply *a)
{
	struct apply_handle *h = a->handle;

	set_handle(a, NULL);
	return h;
}

void target_stage_close(struct apply *a, struct apply_handle *h)
{
	struct target_stage *s = a->target;

	CHECK(!a->handle);
	translate_apply_stop(a->translate);
	if (h)
		a->spec->connector->apply.close(h);
	/* The handle has borrowed the tables, so they are freed after it. */
	translate_apply_free(a->translate);
	a->translate = NULL;
	convert_free(a->convert);
	a->convert = NULL;
	quality_free(s->quality);
	s->quality = NULL;
	extra_columns_close(&s->extra);
	versions_clear(a);
	fk_graph_free(&s->fk_graph);
	s->durability.written_by = s->durability.unsure_upto = 0;
}

void target_interrupt(struct apply *a)
{
	pthread_mutex_lock(&a->target->lock);
	if (a->handle)
		a->spec->connector->apply.interrupt(a->handle);
	pthread_mutex_unlock(&a->target->lock);
}
