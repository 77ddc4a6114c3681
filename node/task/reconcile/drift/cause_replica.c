/* Cause: a replica may no longer match its source, because it was emptied,
 * replaced or restored, or because its definition has changed. The ledger lists
 * those (cluster/core/ledger/resync/drift/replica.h). Each is compared with the
 * source alone, so other replicas may be unreachable, and the source wins. In a
 * two-way sync the source is the first side, or the one whose filter changed.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/journal/edits.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/missed.h"
#include "proto/level.h"

struct replicas {
	uint64_t begun_index; /* what was decided when the request began */
	bool has_begun;       /* any request, in this round */
	/* Everything up to this entry has arrived at that apply task. */
	uint32_t settled_id;
	uint64_t settled_index;
	struct repair_undone undone; /* on the replica of the request */
	const char *excluded; /* rows that were left, for the event; or "" */
	struct missed missed;
};

/* An item's tag is resync_replica.source_id, and its index is the log entry
 * that requested the comparison. */
static struct resync_replica copy_of_item(const struct reconcile_item *item)
{
	return (struct resync_replica){item->table->table->id, item->replica_id,
				       item->tag};
}

static uint32_t apply_task_of(const struct reconcile_context *c,
			      const struct reconcile_item *item)
{
	return task_apply_id(context_sync_of(c, item->table), item->replica_id);
}

static bool is_replica_written(const struct reconcile_context *c,
			       const struct reconcile_item *item)
{
	const struct task_ports *p = c->ports;
	const uint32_t task_id = apply_task_of(c, item);
	const connection_set sides = catalog_bit(item->replica_id) |
				     catalog_bit(context_connection(c));

	return p->reached(p->ctx, task_id) &&
	       !(peers_holding(p, item->table->table->id) & sides) &&
	       !p->is_paused(p->ctx, task_sync(task_id), 0) &&
	       !p->is_paused(p->ctx, task_sync(task_id),
			     item->table->table->id);
}

/* Is the replica a site that was removed and has been added again? */
static bool has_returned(const struct reconcile_context *c,
			 const struct reconcile_item *item)
{
	const Synod__Definition__Side *side = catalog_side(
		catalog_table(c->spec->catalog, item->table->table->id),
		item->replica_id);

	return side && side->inventory_id;
}

/* Did the revision that asked switch the sync's mode or its flags? */
static bool is_asked_by_switch(const struct reconcile_context *c,
			       const struct kv *kv,
			       const struct reconcile_item *item)
{
	const uint64_t index = resync_replica_requested(kv, copy_of_item(item));

	return write_gate_at(c->spec->catalog, context_sync_of(c, item->table),
			     index + 1)
		       .from == index;
}

static void propose_resynced(struct reconcile_context *c,
			     const struct reconcile_item *item)
{
	Synod__Command__Mended body = SYNOD__COMMAND__MENDED__INIT;

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.table_id = item->table->table->id;
	body.connection_id = item->replica_id;
	body.source_id = item->tag;
	body.index = item->index;
	context_propose(c, &body.base);
}

static void add_due_replicas(const struct kv *kv, void *arg)
{
	struct reconcile_job *j = arg;
	struct resync_replica copy = {0};

	while (resync_replica_next(kv, &copy)) {
		const struct reconcile_item item = {
			.table = task_tables_find(j->context->host.tables,
						  copy.table_id),
			.replica_id = copy.connection_id,
			.tag = copy.source_id};

		if (!item.table)
			continue;
		const uint32_t source_id =
			copy.source_id
				? copy.source_id
				: item.table->table->sides[0]->connection_id;

		if (source_id == context_connection(j->context) &&
		    is_replica_written(j->context, &item) &&
		    (reconcile_can_resync(j->context) ||
		     is_asked_by_switch(j->context, kv, &item)))
			reconcile_add(j, item);
	}
}

static void list_replicas(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;

	((struct replicas *)j->data)->has_begun = false;
	if (p->state && p->reached &&
	    (reconcile_can_resync(j->context) ||
	     j->context->spec->connector->traits.gives_what_fits))
		p->state(p->ctx, add_due_replicas, j);
}

/* A site that has returned must first load all of its tables: a delete could
 * cascade to their rows by a foreign key that only the site has. */
static bool is_replica_ready(struct reconcile_job *j,
			     const struct reconcile_item *item)
{
	const struct reconcile_context *c = j->context;
	const size_t n = has_returned(c, item) ? c->host.tables->n : 0;
	const struct catalog_table *table =
		catalog_table(c->spec->catalog, item->table->table->id);

	/* A skipped target would not get the rows. */
	if (peers_skipped(c->ports, table) & catalog_bit(item->replica_id))
		return false;
	for (size_t i = 0; i < n; i++) {
		const struct reconcile_item other = {
			.table = &c->host.tables->list[i],
			.replica_id = item->replica_id};

		if (is_replica_written(c, &other) &&
		    !context_is_loaded(c, other.table,
				       ~catalog_bit(item->replica_id)))
			return false;
	}
	return is_replica_written(c, item) &&
	       context_is_loaded(c, item->table, 0) &&
	       !task_owes(c->spec, c->ports, item->table->table->id,
			  item->table->side);
}

static void read_replica_request(const struct kv *kv, void *arg)
{
	struct reconcile_request *q = arg;

	q->item.index = resync_replica_requested(kv, copy_of_item(&q->item));
	q->skipped_since = backlog_skipped_since(kv, q->item.table->table->id,
						 q->item.replica_id);
	q->rules.includes_foreign =
		resync_replica_is_cut_over(kv, copy_of_item(&q->item));
	q->rules.spares_others =
		resync_replica_keeps_extra(kv, copy_of_item(&q->item));
}

static bool begin_replica(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct reconcile_request *q = &j->request;
	struct replicas *x = j->data;

	c->ports->state(c->ports->ctx, read_replica_request, q);
	/* The plan has seen to such a source: mode_catch_up. */
	if (!reconcile_can_resync(c)) {
		if (q->item.index)
			propose_resynced(j->context, &q->item);
		return false;
	}
	q->winner = RECONCILE_THIS;
	q->awaits_arrival = q->uses_key_index = true;
	x->missed = (struct missed){.index = q->item.index,
				    .cause = "after the backlog was skipped"};
	q->rules.is_settled = x->settled_id == apply_task_of(c, &q->item) &&
			      x->settled_index >= q->item.index &&
			      !has_returned(c, &q->item);
	x->begun_index = context_decided(c);
	x->has_begun = true;
	x->excluded = "";
	return q->item.index != 0;
}

/* why: what prevents the comparison; NULL: it is running. */
static void report_replica(const struct reconcile_job *j, const struct err *why)
{
	const struct reconcile_item *item = &j->request.item;
	struct reconcile_context *c = j->context;
	struct err e = {0};

	err_set(&e, why ? why->code : ERR_GAP,
		"replica %s: table %s may differ from its source and %s%s",
		catalog_name(c->spec->catalog, item->replica_id, ""),
		item->table->table->name,
		why ? "cannot be compared yet: " : "is being resynchronized",
		why ? why->text : "");
	context_report(c, &e,
		       why ? task_hint(why)
			   : "no action is needed; "
			     "rows that differ from the source are rewritten");
	c->is_replica_reported = true;
}

static void replica_started(struct reconcile_job *j)
{
	report_replica(j, NULL);
}

static bool is_replica_valid(struct reconcile_job *j)
{
	return is_replica_written(j->context, &j->request.item);
}

/* In a two-way sync, a row on its way to this side would look deleted. */
static bool has_replica_arrived(const struct reconcile_job *j, uint64_t index)
{
	const struct task_ports *p = j->context->ports;
	const uint32_t task_id = apply_task_of(j->context, &j->request.item);
	const uint32_t own_id = task_apply_id(task_sync(task_id),
					      context_connection(j->context));

	return p->reached(p->ctx, task_id) >= index &&
	       (!j->request.item.table->is_two_way ||
		p->reached(p->ctx, own_id) >= index);
}

static void read_undone_rows(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;

	repair_undone_read(&((struct replicas *)j->data)->undone, kv,
			   copy_of_item(&j->request.item));
}

/* A resynchronization that is only a precaution must not overwrite edits. */
static bool skip_kept_rows(struct reconcile_job *j,
			   struct reconcile_batch *batch)
{
	const struct task_ports *p = j->context->ports;
	const connection_set replica = catalog_bit(j->request.item.replica_id);
	struct replicas *x = j->data;
	size_t n = 0;

	if (!j->compare) /* the table has no key */
		return true;
	const struct compare_difference *found =
		compare_differences(j->compare);
	const struct task_spec *spec = j->context->spec;
	const uint32_t sync_id =
		context_sync_of(j->context, j->request.item.table);
	const bool keeps_edits =
		j->request.rules.spares_others &&
		edits_are_kept(catalog_sync(spec->catalog, sync_id),
			       spec->level);

	p->state(p->ctx, read_undone_rows, j);
	for (size_t i = 0; i < batch->n; i++) {
		const bool is_there = (found[i].present & replica) != 0;

		if (repair_undone_has(&x->undone, found[i].key, is_there))
			x->excluded =
				", excluding rows that an undo has restored";
		else if (keeps_edits && is_there)
			x->excluded = ", excluding rows that were edited there";
		else
			batch->keys[n++] = batch->keys[i];
	}
	batch->n = n;
	return true;
}

static void forget_undone_rows(struct reconcile_job *j)
{
	repair_undone_free(&((struct replicas *)j->data)->undone);
}

static bool report_skipped_changes(struct reconcile_job *j)
{
	return !j->request.skipped_since ||
	       missed_raise(j, &((struct replicas *)j->data)->missed);
}

/* If the command is lost, the replica is compared once more. */
static void finish_replica(const struct reconcile_job *j)
{
	const struct reconcile_item *item = &j->request.item;
	struct reconcile_context *c = j->context;
	struct err_subject about = {.n_rows = j->n_repaired};
	const struct replicas *x = j->data;

	propose_resynced(c, item);
	snprintf(about.table, sizeof about.table, "%s",
		 item->table->side->table);
	task_event(c->ports, "copy_mended", &about,
		   "%.63s: table %.100s %s; %" PRIu64 " %s re-sent%s",
		   catalog_name(c->spec->catalog, item->replica_id, ""),
		   item->table->table->name,
		   missed_targets(j, &x->missed)
			   ? "cannot be compared and may have missed deletes"
			   : "was resynchronized with its source",
		   j->n_repaired, j->n_repaired == 1 ? "row was" : "rows were",
		   x->excluded);
}

static void end_replica(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	const uint32_t task_id = apply_task_of(j->context, &j->request.item);
	struct replicas *x = j->data;

	forget_undone_rows(j);
	if (outcome == RECONCILE_FAILED)
		report_replica(j, &j->error);
	if (outcome == RECONCILE_FAILED || outcome == RECONCILE_CANCELLED)
		return;
	if (x->settled_id != task_id ||
	    x->settled_index < j->request.item.index)
		x->settled_index = x->begun_index;
	x->settled_id = task_id;
	if (outcome == RECONCILE_FINISHED)
		finish_replica(j);
}

/* The report is withdrawn one round later, when the state has the result. */
static void end_replica_round(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;

	if (((struct replicas *)j->data)->has_begun || !c->is_replica_reported)
		return;
	context_report(c, NULL, NULL);
	c->is_replica_reported = false;
}

const struct reconcile_cause cause_replica = {
	.data_bytes = sizeof(struct replicas),
	.level = LEVEL_SITES,
	.rest_us = RECONCILE_CHECK_US,
	.uses_foreign_keys = true,
	.list = list_replicas,
	.is_ready = is_replica_ready,
	.begin = begin_replica,
	.started = replica_started,
	.is_valid = is_replica_valid,
	.has_arrived = has_replica_arrived,
	.decide = skip_kept_rows,
	.may_finish = report_skipped_changes,
	.end = end_replica,
	.end_round = end_replica_round,
	.clear = forget_undone_rows,
};
