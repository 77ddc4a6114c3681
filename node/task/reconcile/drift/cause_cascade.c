/* Cause: a foreign key may have deleted rows, or cleared their references, on
 * this side alone (docs/internals/design/review.md). The ledger says in which
 * tables. Only what this side has lost counts, and the other sides win. One
 * round reviews one sync. Sites that are unreachable or lagging are left out;
 * the review then stays due until it was made with all of them.
 *
 * The migrated side of a mirror has a second kind of round, for what its
 * triggers have changed in Synod's own transactions (triggered.h). */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/definition.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/scrub.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/drift/triggered.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/fk_graph.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	REVIEW_REST_US = 3 * 1000 * 1000,
	REVIEW_RETRY_US = 30 * 1000 * 1000,
	REVIEW_SETTLE_US = 10 * 1000 * 1000,
	/* When no changes cross any more, this much rest may be postponed. */
	REVIEW_DEBT_US = 600 * 1000 * 1000,
	REVIEW_STILL_US = 300 * 1000,
	REVIEW_LOOK_US = 100 * 1000,
};

/* The last review of a sync that had to leave sites out. */
struct partial_review {
	uint32_t sync_id;
	uint64_t crossed;
	connection_set sides;
};

struct review {
	const Synod__Definition__Sync *sync; /* NULL: none is in progress */
	struct ledger_review last, now;
	connection_set heeded; /* the sides that count, with this one */
	connection_set needed; /* those of them that cannot be left out */
	connection_set sides;  /* those of them that are compared */
	bool is_listed, has_moved_silently, has_compared;
	bool is_incomplete; /* it has skipped rows or tables, and stays due */
	struct cascade_risk *risks; /* one for each table of the capture */
	enum fk_risk *verdicts;     /* likewise; NULL until the keys are read */
	bool is_for_triggers;       /* otherwise the round is for cascades */
	struct triggered triggered;
	uint64_t watermark; /* what must arrive first */
	int64_t watermark_us;
};

struct reviews {
	struct review current;
	size_t next_turn;
	uint64_t looked_index; /* what was decided at the last look for work */
	/* By then each kind of round has made up for its reading. */
	int64_t rested_us[2];
	bool is_failure_reported;
	struct partial_review *partials;
	size_t n_partials;
};

static struct review *review_of(const struct reconcile_job *j)
{
	return &((struct reviews *)j->data)->current;
}

static int64_t *rested_us_of(struct reviews *x)
{
	return &x->rested_us[x->current.triggered.sent != 0];
}

static bool is_reviewed(const struct reconcile_job *j,
			const struct connector_table *t)
{
	return t->is_two_way && t->side->is_target &&
	       context_sync_of(j->context, t) == review_of(j)->sync->id;
}

/* -- which sides ----------------------------------------------------------- */
/* Sites that were added again and are not compared yet: rows that only they
 * have were deleted while they were out. */
static connection_set find_returned(const struct kv *kv,
				    const struct reconcile_job *j)
{
	struct resync_replica copy = {0};
	connection_set returned = 0;

	while (resync_replica_next(kv, &copy)) {
		const struct catalog_table *t =
			catalog_table(j->context->spec->catalog, copy.table_id);
		const Synod__Definition__Side *side =
			catalog_side(t, copy.connection_id);

		if (side && side->inventory_id &&
		    t->sync->id == review_of(j)->sync->id)
			returned |= catalog_bit(copy.connection_id);
	}
	return returned & ~catalog_bit(context_connection(j->context));
}

struct arrival {
	const struct reconcile_job *job;
	uint64_t watermark;
	connection_set lagging;
};

static void read_arrival(const struct kv *kv, void *arg)
{
	struct arrival *a = arg;

	a->lagging = ledger_lagging(kv, review_of(a->job)->sync, a->watermark) |
		     find_returned(kv, a->job);
}

static connection_set arrived_sides(const struct reconcile_job *j,
				    uint64_t watermark)
{
	const struct task_ports *p = j->context->ports;
	struct arrival a = {.job = j, .watermark = watermark};

	if (p->state(p->ctx, read_arrival, &a) < watermark)
		return 0;
	return review_of(j)->sides & ~a.lagging;
}

static bool have_all_arrived(const struct reconcile_job *j, uint64_t index)
{
	return arrived_sides(j, index) == review_of(j)->sides;
}

static struct partial_review *partial_of(const struct reviews *x)
{
	for (size_t i = 0; i < x->n_partials; i++)
		if (x->partials[i].sync_id == x->current.sync->id)
			return &x->partials[i];
	return NULL;
}

/* Are its sides enough, and can they show more than they did last time? */
static bool is_worthwhile(const struct reconcile_job *j)
{
	const struct review *r = review_of(j);
	const struct partial_review *last = partial_of(j->data);

	if ((r->needed & ~r->sides) ||
	    r->sides == catalog_bit(context_connection(j->context)))
		return false;
	return !last || last->crossed != r->now.crossed ||
	       (r->sides & ~last->sides);
}

/* A paused or unreachable side may lack rows for reasons other than a
 * cascade. */
static bool is_sync_running(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	const struct review *r = review_of(j);

	for (size_t i = 0; i < r->sync->n_tables; i++)
		if (r->sides & peers_holding(p, r->sync->tables[i]->id))
			return false;
	return !(r->sides & ~p->heard(p->ctx, r->sync->id)) &&
	       !p->is_paused(p->ctx, r->sync->id, 0);
}

/* -- which sync ------------------------------------------------------------ */
static void read_review(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	const struct reconcile_context *c = j->context;
	const uint32_t own_id = context_connection(c);
	struct review *r = review_of(j);

	r->last = ledger_reviewed(kv, r->sync->id, own_id);
	const bool is_due =
		ledger_review_is_due(kv, r->sync, &r->last, &r->now);

	if (r->is_for_triggers)
		r->triggered = triggered_find(kv, c, r->sync);
	if (r->is_for_triggers ? !r->triggered.sent : !is_due)
		return;
	r->has_moved_silently =
		ledger_has_moved_silently(kv, r->sync->id, own_id);
	r->risks = mem_zero(c->host.tables->n + 1, sizeof *r->risks);
	for (size_t i = 0; i < c->host.tables->n; i++)
		r->risks[i] =
			cascade_risk_of(kv, c->host.tables->list[i].table->id);
	for (size_t i = 0; i < r->sync->n_connection_ids; i++) {
		const uint32_t id = r->sync->connection_ids[i];

		if (!definition_heeds(c->spec->catalog, r->sync->id, own_id,
				      id))
			continue;
		r->heeded |= catalog_bit(id);
		if (id == own_id || !definition_is_site(c->spec->catalog, id))
			r->needed |= catalog_bit(id);
	}
	r->sides = r->heeded & ~find_returned(kv, j);
}

static void drop_review(struct review *r)
{
	free(r->risks);
	free(r->verdicts);
	free(r->triggered.is_listed);
	*r = (struct review){0};
}

static bool is_review_due(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct reviews *x = j->data;
	struct review *r = &x->current;

	c->ports->state(c->ports->ctx, read_review, j);
	if (!r->risks)
		return false;
	const bool is_calm =
		(r->triggered.sent ? r->triggered.sent : r->now.crossed) <=
		x->looked_index;

	r->sides &= c->ports->heard(c->ports->ctx, r->sync->id);
	if (context_now(c) + (is_calm ? REVIEW_DEBT_US : 0) <
		    *rested_us_of(x) ||
	    !is_worthwhile(j) || !is_sync_running(j))
		return false;
	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];

		if (is_reviewed(j, t) && !t->is_load_put_off &&
		    !context_is_loaded(c, t, ~r->sides))
			return false;
	}
	r->watermark = context_decided(c);
	r->watermark_us = context_now(c);
	return true;
}

static void choose_sync(struct reconcile_job *j)
{
	const Synod__Definition__Definition *d =
		catalog_definition(j->context->spec->catalog);
	struct reviews *x = j->data;
	struct review *r = &x->current;

	/* Each sync has a turn for cascades, and then one for triggers. */
	for (size_t i = 0; i < 2 * d->n_syncs && !r->sync; i++) {
		const size_t turn = x->next_turn++ % (2 * d->n_syncs);

		r->sync = d->syncs[turn / 2];
		r->is_for_triggers = turn % 2;
		if (!r->sync->is_two_way ||
		    (r->is_for_triggers && !r->sync->mirrored_id) ||
		    !lookup_takes_part(r->sync,
				       context_connection(j->context)) ||
		    !is_review_due(j))
			drop_review(r);
	}
	x->looked_index = context_decided(j->context);
}

static void list_review(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct review *r = review_of(j);

	if (!r->sync && c->ports->state && reconcile_can_resync(c) &&
	    c->spec->connector->describe_all)
		choose_sync(j);
	if (!r->sync)
		return;
	const connection_set arrived = arrived_sides(j, r->watermark);

	if (arrived != r->sides &&
	    context_now(c) - r->watermark_us <= REVIEW_SETTLE_US)
		return;
	r->sides = arrived;
	if (!is_worthwhile(j) || !is_sync_running(j)) {
		drop_review(r);
		return;
	}
	r->is_listed = true;
	/* A table that was begun without a load may differ on purpose. */
	for (uint32_t i = 0; i < c->host.tables->n; i++)
		if (is_reviewed(j, &c->host.tables->list[i]) &&
		    c->host.tables->list[i].wants_load)
			reconcile_add(j,
				      (struct reconcile_item){
					      .table = &c->host.tables->list[i],
					      .tag = i});
}

/* -- each table ------------------------------------------------------------ */
static bool begin_review(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const struct fk_graph *keys = j->foreign_keys[true];
	struct reconcile_request *q = &j->request;
	struct review *r = review_of(j);

	if (!r->verdicts) {
		r->verdicts =
			mem_zero(c->host.tables->n + 1, sizeof *r->verdicts);
		fk_graph_assess(keys, r->risks, &r->last, r->verdicts);
	}
	if (r->triggered.sent ? !r->triggered.is_listed[q->item.tag]
			      : r->verdicts[q->item.tag] == FK_SAFE)
		return false;
	/* The pause may have begun since the tables were listed. */
	if (c->ports->is_paused(c->ports->ctx, r->sync->id,
				q->item.table->table->id)) {
		r->is_incomplete = true;
		return false;
	}
	q->without = ~r->sides;
	q->rules.still_us = REVIEW_STILL_US;
	r->has_compared = true;
	if (r->triggered.sent) {
		q->winner = RECONCILE_THIS;
		q->rules.is_parted = true;
		return true;
	}
	q->winner = RECONCILE_OTHERS;
	q->rules.refers = fk_graph_refers(keys, q->item.tag);
	/* Other sides' writes to the old keys found no row here. */
	q->rules.lacks_values =
		r->has_moved_silently && r->verdicts[q->item.tag] == FK_REKEYED;
	return true;
}

/* True if an undo wrote the row, and it is still present or absent as the undo
 * left it, both on the side that was written and on this one. */
static bool is_undone(const struct kv *kv, const struct reconcile_job *j,
		      const struct compare_difference *d)
{
	const uint32_t own_id = context_connection(j->context);
	const bool is_absent_here = !(d->present & catalog_bit(own_id));
	struct ledger_place p = {.table_id = j->request.item.table->table->id,
				 .key = d->key};
	struct repair_row row;

	for (connection_set s = review_of(j)->sides; s; s &= s - 1) {
		p.connection_id = connection_first(s);
		const bool is_absent =
			!(d->present & catalog_bit(p.connection_id));

		if (repair_undone_find(kv, &p, &row) &&
		    image_is_delete(row.after) == is_absent &&
		    (p.connection_id == own_id ||
		     image_is_delete(row.before) == is_absent_here))
			return true;
	}
	return false;
}

struct review_batch {
	const struct reconcile_job *job;
	struct reconcile_batch *batch;
};

static void skip_undone(const struct kv *kv, void *arg)
{
	const struct review_batch *b = arg;
	const struct compare_difference *found =
		compare_differences(b->job->compare);
	size_t n = 0;

	for (size_t i = 0; i < b->batch->n; i++)
		if (!is_undone(kv, b->job, &found[i]))
			b->batch->keys[n++] = b->batch->keys[i];
	b->batch->n = n;
}

/* A row that waits as a dead letter differs for that reason. */
static void skip_dead_letters(struct reconcile_job *j,
			      struct reconcile_batch *batch)
{
	const struct task_ports *p = j->context->ports;
	const Synod__Definition__Sync *sync = review_of(j)->sync;
	size_t n = 0;

	for (size_t i = 0; i < batch->n; i++) {
		struct ledger_place end = {
			.table_id = j->request.item.table->table->id,
			.key = batch->keys[i],
			.index = UINT64_MAX};
		bool is_waiting = false;

		for (size_t k = 0; k < sync->n_connection_ids; k++) {
			end.connection_id = sync->connection_ids[k];
			is_waiting |= p->parking(p->ctx, &end) == PARKING_WAITS;
		}
		if (!is_waiting)
			batch->keys[n++] = batch->keys[i];
	}
	batch->n = n;
}

/* A row that this side lacks may have been lost to a cascade instead of a
 * trigger, and is then restored by the other kind of round. */
static void spare_cascaded(const struct kv *kv, void *arg)
{
	const struct review_batch *b = arg;
	struct review *r = review_of(b->job);
	const struct ledger_review last = ledger_reviewed(
		kv, r->sync->id, context_connection(b->job->context));

	if (!ledger_review_is_due(kv, r->sync, &last,
				  &(struct ledger_review){0}))
		return;
	b->batch->n = 0;
	r->is_incomplete = true;
}

static bool decide_review(struct reconcile_job *j,
			  struct reconcile_batch *batch)
{
	const struct task_ports *p = j->context->ports;

	if (review_of(j)->triggered.sent && batch->are_missing)
		p->state(p->ctx, spare_cascaded,
			 &(struct review_batch){j, batch});
	if (j->compare)
		p->state(p->ctx, skip_undone, &(struct review_batch){j, batch});
	skip_dead_letters(j, batch);
	return true;
}

static void end_review(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	const char *table = j->request.item.table->side->table;
	const int64_t now_us = context_now(j->context);
	struct err_subject about = {.n_rows = j->n_repaired};
	struct reviews *x = j->data;
	int64_t *rested_us = rested_us_of(x);

	x->current.is_incomplete |= j->figures.n_moving != 0;
	*rested_us = (*rested_us > now_us ? *rested_us : now_us) +
		     j->busy_us * LIMIT_REVIEW_SHARE;
	if (j->n_repaired == 0)
		return;
	snprintf(about.table, sizeof about.table, "%s", table);
	if (x->current.triggered.sent) {
		task_event(
			j->context->ports, "trigger_effects_sent", &about,
			"%.63s: triggers changed rows of %.63s when Synod wrote there; they are sent to the other sides",
			context_name(j->context), table);
		return;
	}
	task_event(
		j->context->ports, "rows_regained", &about,
		"%.63s: a foreign key deleted or changed rows of %.63s on this side only; "
		"they are restored from the other sides; no action is needed",
		context_name(j->context), table);
}

/* -- the end --------------------------------------------------------------- */
/* If the command is lost, the review is made once more. */
static void finish_review(struct reconcile_job *j)
{
	Synod__Command__Review body = SYNOD__COMMAND__REVIEW__INIT;
	struct reconcile_context *c = j->context;
	struct reviews *x = j->data;
	const struct review *r = &x->current;
	struct partial_review *partial = partial_of(x);

	if (r->has_compared && r->sides != r->heeded) {
		if (!partial) {
			x->partials =
				mem_grow(x->partials,
					 (x->n_partials + 1) * sizeof *partial);
			partial = &x->partials[x->n_partials++];
		}
		*partial = (struct partial_review){r->sync->id, r->now.crossed,
						   r->sides};
		return;
	}
	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.sync_id = r->sync->id;
	body.sent = r->triggered.sent;
	body.crossed = body.sent ? 0 : r->now.crossed;
	body.gone = body.sent ? 0 : r->now.gone;
	context_propose(c, &body.base);
}

static void end_review_round(struct reconcile_job *j)
{
	struct reviews *x = j->data;
	struct review *r = &x->current;

	if (r->sync && !r->is_listed)
		j->due_us = context_now(j->context) + REVIEW_LOOK_US;
	if (!r->is_listed)
		return;
	if (j->error.code && !x->is_failure_reported)
		task_event(
			j->context->ports, "review_put_off", NULL,
			"%.40s could not be checked for rows lost to foreign keys; "
			"run synodctl sync compare %.40s: %.80s",
			context_name(j->context), r->sync->name,
			SCRUB(j->context->spec->catalog, &j->error));
	x->is_failure_reported = j->error.code != 0;
	if (j->n_left == 0 && !r->is_incomplete && !r->triggered.is_partial)
		finish_review(j);
	j->due_us = context_now(j->context) +
		    (j->error.code ? REVIEW_RETRY_US : REVIEW_REST_US);
	drop_review(r);
}

static void clear_reviews(struct reconcile_job *j)
{
	struct reviews *x = j->data;

	drop_review(&x->current);
	free(x->partials);
}

const struct reconcile_cause cause_cascade = {
	.data_bytes = sizeof(struct reviews),
	.level = LEVEL_REVIEW,
	.rest_us = RECONCILE_CHECK_US,
	.needs_foreign_keys = true,
	.list = list_review,
	.begin = begin_review,
	.is_valid = is_sync_running,
	.has_arrived = have_all_arrived,
	.decide = decide_review,
	.end = end_review,
	.end_round = end_review_round,
	.clear = clear_reviews,
};
