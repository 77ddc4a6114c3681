#include "node/task/reconcile/reconcile.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/gap/gap.h"
#include "node/task/reconcile/snapshot/cause_snapshot.h"
#include "node/task/reconcile/verify/verify.h"
#include "proto/lookup.h"

/* -- states ---------------------------------------------------------------- */
struct reconcile_context *reconcile_new(const struct task_spec *spec,
					const struct task_ports *ports,
					const struct reconcile_host *host)
{
	struct reconcile_context *c = mem_zero(1, sizeof *c);

	c->spec = spec;
	c->ports = ports;
	c->host = *host;
	c->command_index = UINT64_MAX;
	read_budget_init(&c->budget);
	c->referrers = referrer_cache_new();
	c->verifier = verifier_new(c);
	return c;
}

void reconcile_free(struct reconcile_context *c)
{
	CHECK(!c->handle);
	CHECK(!c->engine);
	verifier_free(c->verifier);
	read_budget_clear(&c->budget);
	referrer_cache_free(c->referrers);
	free(c->rewound_ids);
	free(c->resyncing_ids);
	free(c);
}

void reconcile_attach(struct reconcile_context *c,
		      struct capture_handle *handle,
		      struct translate_capture *translate)
{
	CHECK(!c->handle);
	c->handle = handle;
	c->translate = translate;
}

void reconcile_detach(struct reconcile_context *c)
{
	reconcile_stop(c);
	c->handle = NULL;
	c->translate = NULL;
}

void reconcile_start(struct reconcile_context *c)
{
	CHECK(c->handle);
	CHECK(!c->engine);
	gap_begin(c);
	c->engine = engine_new(c);
	c->completion_us = context_now(c) + RECONCILE_CHECK_US;
}

void reconcile_stop(struct reconcile_context *c)
{
	/* The jobs borrow from the gap, so they end first. */
	engine_free(c->engine);
	c->engine = NULL;
	c->answer = (struct barrier_answer){0};
	gap_end(c);
}

bool reconcile_is_started(const struct reconcile_context *c)
{
	return c->engine != NULL;
}

bool reconcile_has_gap(const struct reconcile_context *c)
{
	return c->gap != NULL;
}

bool reconcile_owns_report(const struct reconcile_context *c)
{
	return c->gap || c->is_replica_reported;
}

/* -- steps ----------------------------------------------------------------- */
int64_t reconcile_schedule(struct reconcile_context *c)
{
	return verifier_step(c->verifier);
}

void reconcile_note_command(struct reconcile_context *c, uint64_t index)
{
	c->command_index = index;
}

void reconcile_pass_barrier(struct reconcile_context *c)
{
	const uint64_t token = context_decided(c);

	if (c->answer.wanted < token)
		c->answer.wanted = token;
}

int reconcile_step(struct reconcile_context *c, struct err *e)
{
	CHECK(c->engine);
	gap_report_completed(c);
	const int rc = engine_step(c->engine, e);

	/* A barrier that a job has just requested is seen in the same step. */
	return rc ? rc : barrier_answer_step(c, e);
}

void reconcile_polled(struct reconcile_context *c)
{
	CHECK(c->engine);
	engine_polled(c->engine);
}

bool reconcile_is_busy(const struct reconcile_context *c)
{
	return engine_is_busy(c->engine) || verifier_is_busy(c->verifier) ||
	       c->answer.phase != BARRIER_IDLE;
}

/* -- batches --------------------------------------------------------------- */
bool reconcile_has_lookups(const struct reconcile_context *c)
{
	return c->engine && engine_is_repairing(c->engine, NULL);
}

/* Rows that are looked up for one replica are no news to a broker. */
static void name_replica(const struct reconcile_context *c,
			 Synod__Command__Batch *batch)
{
	const struct reconcile_job *j = engine_job(c->engine, &cause_replica);
	const struct connector_table *t = j ? j->request.item.table : NULL;

	if (!t || !lookup_rowless(t->table))
		return;
	batch->mend_table_id = t->table->id;
	batch->mend_id = j->request.item.replica_id;
}

/* Neither are those of dead letters. The source's own ID marks them. */
static void name_stranded(const struct reconcile_context *c,
			  Synod__Command__Batch *batch)
{
	const struct reconcile_job *j = engine_job(c->engine, &cause_stranded);

	if (!j || !j->request.item.table || !reconcile_owns_answers(j))
		return;
	batch->mend_table_id = j->request.item.table->table->id;
	batch->mend_id = context_connection(c);
}

/* The other targets have repeated the cascade, or are checked separately. */
static void name_orphans(const struct reconcile_context *c,
			 Synod__Command__Batch *batch)
{
	const struct reconcile_job *j = engine_job(c->engine, &cause_orphans);

	if (!j || !j->request.item.table || !reconcile_owns_answers(j))
		return;
	batch->mend_table_id = j->request.item.table->table->id;
	batch->mend_id = j->request.item.replica_id;
}

void reconcile_label_batch(const struct reconcile_context *c, bool follows_gap,
			   Synod__Command__Batch *batch)
{
	gap_label_batch(c, batch);
	if (!follows_gap &&
	    !snapshot_name_batch(engine_job(c->engine, &cause_snapshot), batch))
		name_replica(c, batch);
	/* These come last because an exclusive request owns all look-ups. */
	name_stranded(c, batch);
	name_orphans(c, batch);
}
