#include "node/task/reconcile/drift/cascade_checks.h"

#include <stdlib.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/hold.h"
#include "proto/level.h"

enum {
	/* A save that the state does not show by then was lost. */
	CHECKS_REPEAT_US = 3 * 1000 * 1000,
	/* While no check is due, the progress is saved at most this often. If
	 * the sync is idle, it is saved after so many entries of others. */
	CHECKS_SAVE_US = 60 * 1000 * 1000,
	CHECKS_IDLE_ENTRIES = 10 * 1000
};

static uint32_t share_percent_of(const struct cascade_checks *k)
{
	return verification_settings_of(k->sync).share_percent;
}

/* -- loading and saving ---------------------------------------------------- */
struct checks_load {
	struct cascade_checks *checks;
	struct cascade_rest rest;
};

static void read_checks(const struct kv *kv, void *arg)
{
	struct checks_load *l = arg;
	struct cascade_checks *k = l->checks;
	const uint32_t id = context_connection(k->context);
	const struct ledger_review done = ledger_reviewed(kv, k->sync->id, id);

	cascade_progress_read(&k->all, &l->rest,
			      ledger_review_progress(kv, k->sync->id, id));
	if (k->all.covered.crossed <= done.crossed)
		k->all.covered = done;
}

/* A new share also applies to the rest that is left. */
static void restore_debts(const struct cascade_checks *k,
			  const struct cascade_rest *rest)
{
	struct reconcile_context *c = k->context;
	const int64_t wall_us = c->ports->wall_us(c->ports->ctx);
	const int64_t paid_us =
		wall_us > rest->wall_us ? wall_us - rest->wall_us : 0;
	const int64_t debts_us[READ__N] = {[READ_CASCADES] = rest->cascades_us,
					   [READ_TRIGGERS] = rest->triggers_us};

	for (size_t i = 0; i < READ__N; i++)
		read_budget_restore(&c->budget, (enum read_kind)i,
				    debts_us[i] * rest->percent /
						    share_percent_of(k) -
					    paid_us,
				    context_now(c));
}

struct cascade_checks *cascade_checks_of(struct cascade_checks **list,
					 struct reconcile_context *c,
					 const Synod__Definition__Sync *sync)
{
	for (struct cascade_checks *k = *list; k; k = k->next)
		if (k->sync->id == sync->id)
			return k;
	struct cascade_checks *k = mem_zero(1, sizeof *k);
	struct checks_load load = {.checks = k};

	k->context = c;
	k->sync = sync;
	if (c->ports->state(c->ports->ctx, read_checks, &load) <
	    c->spec->epoch) {
		cascade_checks_free(k);
		return NULL;
	}
	restore_debts(k, &load.rest);
	k->saved_index = k->all.index;
	k->saved_us = context_now(c);
	k->next = *list;
	return *list = k;
}

void cascade_checks_free(struct cascade_checks *list)
{
	while (list) {
		struct cascade_checks *k = list;

		list = k->next;
		cascade_progress_clear(&k->all);
		cascade_progress_clear(&k->partial);
		free(k);
	}
}

void cascade_checks_save(struct cascade_checks *k, uint64_t sent)
{
	Synod__Command__Review body = SYNOD__COMMAND__REVIEW__INIT;
	struct reconcile_context *c = k->context;
	const int64_t now_us = context_now(c);
	const struct cascade_rest rest = {
		c->ports->wall_us(c->ports->ctx), share_percent_of(k),
		read_budget_debt_us(&c->budget, READ_CASCADES, now_us),
		read_budget_debt_us(&c->budget, READ_TRIGGERS, now_us)};
	struct value_buf progress = {0};

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.sync_id = k->sync->id;
	body.sent = sent;
	/* For the ledger, rows may still be lost until the scans have ended. */
	if (k->all.n_scans == 0) {
		body.crossed = k->all.covered.crossed;
		body.gone = k->all.covered.gone;
	}
	if (c->spec->level >= LEVEL_READ_BUDGET)
		cascade_progress_write(&k->all, &rest, &progress);
	body.progress = (ProtobufCBinaryData){progress.len, progress.data};
	if (progress.len || body.crossed)
		(void)context_propose(c, &body.base);
	value_buf_free(&progress);
	k->saved_index = k->all.index;
	k->saved_us = now_us;
}

static bool is_save_due(const struct cascade_checks *k,
			const struct cascade_outlook *now)
{
	const struct cascade_progress *p = &k->all;
	const int64_t age_us = context_now(k->context) - k->saved_us;

	if (p->n_scans == 0 && now->done.crossed < p->covered.crossed)
		return age_us >= CHECKS_REPEAT_US;
	return k->context->spec->level >= LEVEL_READ_BUDGET &&
	       age_us >= CHECKS_SAVE_US && p->index > k->saved_index &&
	       (now->last_delivery > k->saved_index ||
		p->index - k->saved_index >= CHECKS_IDLE_ENTRIES);
}

/* -- between rounds -------------------------------------------------------- */
/* The port `heard` restarts a task whose list of sites has changed. A site with
 * a hub does not depend on that list, so it asks only once a round is due. */
connection_set cascade_checks_absent(const struct cascade_checks *k)
{
	const struct reconcile_context *c = k->context;

	if (definition_is_site(c->spec->catalog, context_connection(c)) &&
	    definition_has_hub(k->sync))
		return 0;
	return ~c->ports->heard(c->ports->ctx, k->sync->id);
}

void cascade_checks_look(const struct cascade_checks *k, const struct kv *kv,
			 connection_set heeded, connection_set sides,
			 struct cascade_outlook *out)
{
	const Synod__Definition__Sync *sync = k->sync;

	*out = (struct cascade_outlook){
		.review = k->all.covered,
		.done = ledger_reviewed(kv, sync->id,
					context_connection(k->context)),
		.heeded = heeded,
		.sides = sides,
		.settled = ledger_settled(kv, sync, sides, UINT64_MAX),
		.settled_by_all = ledger_settled(kv, sync, heeded, UINT64_MAX),
		.last_delivery = ledger_last_delivery(kv, sync),
		.has_dead_letters =
			ledger_next_letter(kv, 0, &(struct ledger_letter){0})};
	(void)ledger_review_is_due(kv, sync, &k->all.covered, &out->review);
	for (connection_set rest = heeded; rest; rest &= rest - 1)
		out->seen[connection_first(rest)] = ledger_seen(
			kv, task_apply_id(sync->id, connection_first(rest)));
}

static void lower_index(uint64_t *index, uint64_t to)
{
	if (*index > to)
		*index = to;
}

struct held_query {
	uint32_t sync_id;
	struct cascade_outlook *now;
};

/* A side confirms entries whose changes a hold keeps back from it. */
static void read_held(const struct tasks *tasks, void *arg)
{
	const struct held_query *q = arg;
	struct cascade_outlook *now = q->now;

	for (connection_set rest = now->heeded; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const uint64_t written = holds_position(
			tasks, task_apply_id(q->sync_id, id), 0, now->seen[id]);

		if (written == now->seen[id])
			continue;
		lower_index(&now->settled_by_all, written);
		if (now->sides & catalog_bit(id))
			lower_index(&now->settled, written);
	}
}

bool cascade_checks_are_due(const struct cascade_progress *p,
			    const struct cascade_outlook *now)
{
	return now->review.crossed > p->covered.crossed;
}

void cascade_checks_cover(struct cascade_progress *p,
			  const struct cascade_outlook *now)
{
	p->covered.crossed = now->review.crossed;
	if (p->covered.gone < now->review.gone)
		p->covered.gone = now->review.gone;
}

void cascade_checks_advance(struct cascade_progress *p,
			    const struct cascade_outlook *now, uint64_t settled,
			    uint64_t traced)
{
	lower_index(&settled, traced);
	if (settled <= p->index)
		return;
	p->index = settled;
	p->has_dead_letters = now->has_dead_letters;
}

static bool is_quiet(const struct cascade_progress *p,
		     const struct cascade_outlook *now)
{
	return !cascade_checks_are_due(p, now) && p->n_follow_ups == 0;
}

void cascade_checks_settle(struct cascade_checks *k, uint64_t index,
			   struct cascade_outlook *now)
{
	const struct task_ports *p = k->context->ports;

	lower_index(&now->settled, index);
	lower_index(&now->settled_by_all, index);
	if (p->tasks)
		p->tasks(p->ctx, read_held,
			 &(struct held_query){k->sync->id, now});
	if (is_quiet(&k->all, now))
		cascade_checks_advance(&k->all, now, now->settled_by_all,
				       index);
	/* Nothing can cross these deletes any more. Otherwise the rows that a
	 * scan restores would count as a new risk, and cause another scan. */
	if (is_quiet(&k->all, now) && k->all.n_scans &&
	    !now->has_dead_letters && k->all.covered.gone < now->settled_by_all)
		k->all.covered.gone = now->settled_by_all;
	if (k->partial_sides == now->sides && is_quiet(&k->partial, now))
		cascade_checks_advance(&k->partial, now, now->settled, index);
	if (is_save_due(k, now))
		cascade_checks_save(k, 0);
}

/* -- rounds ---------------------------------------------------------------- */
struct cascade_progress *cascade_checks_with(struct cascade_checks *k,
					     connection_set sides)
{
	return k->partial_sides && !(sides & ~k->partial_sides) ? &k->partial
								: &k->all;
}

void cascade_checks_keep(struct cascade_checks *k,
			 const struct cascade_progress *p,
			 connection_set partial_sides)
{
	if (partial_sides) {
		cascade_progress_copy(&k->partial, p);
		k->partial_sides = partial_sides;
		return;
	}
	cascade_progress_copy(&k->all, p);
	cascade_progress_clear(&k->partial);
	k->partial_sides = 0;
	cascade_checks_save(k, 0);
}
