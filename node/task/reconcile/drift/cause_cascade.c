/* Cause: a foreign key may have deleted rows, or cleared their references, on
 * this side alone (docs/internals/design/review.md). The ledger says in which
 * tables. Only what this side has lost counts, and the other sides win. One
 * round reviews one sync. Sites that are unreachable or lagging are left out;
 * the review then stays due until it was made with all of them.
 *
 * A round compares the rows that a trace finds (cascade_trace.h). A table whose
 * rows it cannot find is scanned instead, for a short turn in each round.
 *
 * The migrated side of a mirror has a second kind of round, for what its
 * triggers have changed in Synod's own transactions (triggered.h). */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/drift/cascade_checks.h"
#include "node/task/reconcile/drift/cascade_trace.h"
#include "node/task/reconcile/drift/explained.h"
#include "node/task/reconcile/drift/triggered.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/fk_graph.h"
#include "proto/batching.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	REVIEW_REST_US = 3 * 1000 * 1000,
	REVIEW_RETRY_US = 30 * 1000 * 1000,
	REVIEW_SETTLE_US = 10 * 1000 * 1000,
	/* When no changes cross any more, this much rest may be postponed. */
	REVIEW_DEBT_US = 600 * 1000 * 1000,
	/* The rest that one round's scans may incur. The first round gets more,
	 * so that most tables need only one. */
	REVIEW_TURN_US = 60 * 1000 * 1000,
	REVIEW_FIRST_TURN_US = 300 * 1000 * 1000,
	REVIEW_STILL_US = 300 * 1000,
	REVIEW_LOOK_US = 100 * 1000,
};

/* The index of an item. The first kind only has the foreign keys read. */
enum review_item { ITEM_NONE, ITEM_KEYS, ITEM_SCAN, ITEM_TRIGGERS };

struct review {
	const Synod__Definition__Sync *sync; /* NULL: none is in progress */
	bool is_for_triggers;   /* otherwise the round is for cascades */
	connection_set heeded;  /* the sides that count, with this one */
	connection_set needed;  /* those of them that cannot be left out */
	connection_set lagging; /* those that the round has given up on */
	connection_set sides;   /* those that are compared */
	uint64_t watermark;     /* what must arrive first */
	int64_t watermark_us;
	bool is_listed, is_prepared;
	bool is_incomplete; /* it has skipped rows or tables, and stays due */
	struct triggered triggered;
	bool spares_missing;

	struct cascade_checks *checks;
	struct cascade_outlook now;
	struct cascade_progress progress; /* a copy, until the round ends */
	bool has_moved_silently;
	bool depends_on_sides; /* an absent site could change its result */
	/* A follow-up must see all that was committed during the last trace. */
	struct barrier barrier;
	bool awaits_barrier, has_passed_barrier;
	struct cascade_risk *risks; /* one for each table of the capture */
	struct fk_assessment verdicts;
	struct cascade_trace *trace; /* NULL: the round only scans */
	size_t n_keyed;              /* ITEM_KEYS that are not finished */
	/* The table with which it has begun a pass of scans; or NULL. */
	const struct connector_table *first_scanned;
	enum cascade_trace_gap first_gap;
	int64_t turn_end_us; /* the debt that ends its scans; 0: none began */
	bool is_scan_postponed;
};

struct reviews {
	struct review current;
	size_t next_turn;
	uint64_t looked_index; /* what was decided at the last look for work */
	bool is_failure_reported;
	struct cascade_checks *checks; /* a list, of the syncs seen so far */
};

static struct review *review_of(const struct reconcile_job *j)
{
	return &((struct reviews *)j->data)->current;
}

/* Each peer checks all the others, and a site and its hub check each other. */
static struct read_share share_of(const struct reconcile_job *j)
{
	const struct review *r = review_of(j);
	uint32_t n_readers = 0;

	for (connection_set rest = r->needed; rest; rest &= rest - 1)
		n_readers++;
	return (struct read_share){
		.budget = &j->context->budget,
		.kind = r->is_for_triggers ? READ_TRIGGERS : READ_CASCADES,
		.percent = verification_settings_of(r->sync).share_percent,
		.n_readers = n_readers > 2 ? n_readers : 2,
		/* A round for triggers cannot be resumed. If it paused, it
		 * would hold up the checks for cascades. */
		.credit_us = r->is_for_triggers ? INT64_MAX : REVIEW_DEBT_US};
}

static int64_t review_debt_us(const struct reconcile_job *j)
{
	return read_budget_debt_us(&j->context->budget, share_of(j).kind,
				   context_now(j->context));
}

static bool is_window_open(const struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	const struct verification_settings settings =
		verification_settings_of(review_of(j)->sync);

	return batching_is_open(&settings.window, p->wall_us(p->ctx));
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
static void find_sides(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const uint32_t own_id = context_connection(c);
	struct review *r = review_of(j);

	for (size_t i = 0; i < r->sync->n_connection_ids; i++) {
		const uint32_t id = r->sync->connection_ids[i];

		if (!definition_heeds(c->spec->catalog, r->sync->id, own_id,
				      id))
			continue;
		r->heeded |= catalog_bit(id);
		if (id == own_id || !definition_is_site(c->spec->catalog, id))
			r->needed |= catalog_bit(id);
	}
	r->sides = r->heeded & ~r->lagging & ~cascade_checks_absent(r->checks);
}

static void read_review(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	const struct reconcile_context *c = j->context;
	struct review *r = review_of(j);
	const struct cascade_progress *all = &r->checks->all;

	if (r->is_for_triggers)
		r->triggered = triggered_find(kv, c, r->sync);
	else
		cascade_checks_look(r->checks, kv, r->heeded, r->sides,
				    &r->now);
	if (r->is_for_triggers ? !r->triggered.sent
			       : !cascade_checks_are_due(all, &r->now) &&
					 !all->n_follow_ups && !all->n_scans)
		return;
	r->has_moved_silently = ledger_has_moved_silently(
		kv, r->sync->id, context_connection(c));
	r->risks = mem_zero(c->host.tables->n + 1, sizeof *r->risks);
	for (size_t i = 0; i < c->host.tables->n; i++)
		r->risks[i] =
			cascade_risk_of(kv, c->host.tables->list[i].table->id);
	r->sides &= ~find_returned(kv, j);
}

static void drop_review(struct review *r)
{
	cascade_trace_free(r->trace);
	fk_assessment_clear(&r->verdicts);
	cascade_progress_clear(&r->progress);
	free(r->risks);
	free(r->triggered.is_listed);
	*r = (struct review){0};
}

static bool has_new_risks(const struct review *r)
{
	return !r->is_for_triggers &&
	       cascade_checks_are_due(&r->progress, &r->now);
}

static bool needs_trace(const struct review *r)
{
	return has_new_risks(r) || r->progress.n_follow_ups;
}

/* Is there work for these sides, and does the budget allow it now? */
static bool is_worthwhile(const struct reconcile_job *j)
{
	const struct reviews *x = j->data;
	const struct review *r = &x->current;
	const bool is_calm =
		(r->is_for_triggers ? r->triggered.sent
				    : r->now.review.crossed) <= x->looked_index;

	if ((r->needed & ~r->sides) ||
	    r->sides == catalog_bit(context_connection(j->context)))
		return false;
	if (r->is_for_triggers || needs_trace(r))
		return review_debt_us(j) <= (is_calm ? REVIEW_DEBT_US : 0);
	return r->progress.n_scans && is_window_open(j) &&
	       review_debt_us(j) == 0;
}

static bool is_review_due(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	struct reviews *x = j->data;
	struct review *r = &x->current;

	r->checks = cascade_checks_of(&x->checks, c, r->sync);
	if (!r->checks)
		return false;
	find_sides(j);
	const uint64_t index = c->ports->state(c->ports->ctx, read_review, j);

	if (!r->is_for_triggers)
		cascade_checks_settle(r->checks, index, &r->now);
	if (!r->risks)
		return false;
	const struct cascade_progress *p =
		cascade_checks_with(r->checks, r->sides);

	r->depends_on_sides = p != &r->checks->all;
	if (!r->is_for_triggers)
		cascade_progress_copy(&r->progress, p);
	if (!is_worthwhile(j) || !is_sync_running(j))
		return false;
	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];

		if (is_reviewed(j, t) && !t->is_load_put_off &&
		    !context_is_loaded(c, t, ~r->sides))
			return false;
	}
	r->awaits_barrier = r->progress.n_follow_ups && !has_new_risks(r) &&
			    r->sync->n_tables;
	if (r->awaits_barrier)
		barrier_init(
			&r->barrier,
			catalog_table(c->spec->catalog, r->sync->tables[0]->id),
			r->sides);
	r->watermark = context_decided(c) > index ? context_decided(c) : index;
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

static bool has_waited_enough(const struct reconcile_job *j)
{
	return context_now(j->context) - review_of(j)->watermark_us >
	       REVIEW_SETTLE_US;
}

/* If the barrier is late, the round goes on, and another follow-up is made. */
static void await_barrier(struct reconcile_job *j)
{
	struct review *r = review_of(j);

	r->has_passed_barrier = barrier_has_passed(&r->barrier, r->watermark);
	if (!r->has_passed_barrier && !has_waited_enough(j)) {
		(void)barrier_step(&r->barrier, j->context);
		return;
	}
	r->awaits_barrier = false;
	r->watermark = context_decided(j->context);
	r->watermark_us = context_now(j->context);
}

/* The work that is due depends on the sides, so it is determined again. */
static void leave_out_sides(struct reconcile_job *j, connection_set sides)
{
	struct review *r = review_of(j);
	const struct review next = {.sync = r->sync,
				    .is_for_triggers = r->is_for_triggers,
				    .lagging = r->lagging | sides};

	drop_review(r);
	*r = next;
	if (!is_review_due(j))
		drop_review(r);
}

/* A table that was begun without a load may differ on purpose. */
static bool is_checked(const struct reconcile_job *j, size_t table)
{
	const struct connector_table *t = &j->context->host.tables->list[table];

	return is_reviewed(j, t) && t->wants_load;
}

static void add_item(struct reconcile_job *j, size_t table,
		     enum review_item kind)
{
	reconcile_add(j, (struct reconcile_item){
				 .table = &j->context->host.tables->list[table],
				 .tag = (uint32_t)table,
				 .index = kind});
}

static void list_review(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct review *r = review_of(j);

	if (!r->sync && c->ports->state && reconcile_can_resync(c) &&
	    c->spec->connector->describe_all)
		choose_sync(j);
	if (r->awaits_barrier)
		await_barrier(j);
	if (!r->sync || r->awaits_barrier)
		return;
	const connection_set late = r->sides & ~arrived_sides(j, r->watermark);

	if (late && has_waited_enough(j))
		leave_out_sides(j, late);
	if (late)
		return;
	if (!is_sync_running(j)) {
		drop_review(r);
		return;
	}
	r->is_listed = true;
	for (size_t i = 0; i < c->host.tables->n && !j->n_listed; i++)
		if (is_checked(j, i))
			add_item(j, i, ITEM_NONE);
	if (j->n_listed)
		return;
	r->progress.n_scans = r->progress.n_follow_ups = 0;
	r->is_prepared = true;
}

/* -- which rows ------------------------------------------------------------ */
static int start_trace(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct review *r = review_of(j);
	const struct cascade_progress *p = &r->progress;
	const struct cascade_trace_spec spec = {
		.context = c,
		.graph = j->foreign_keys[true],
		.risks = &r->verdicts,
		.sides = r->sides,
		.after = c->spec->level >= LEVEL_READ_BUDGET ? p->index : 0,
		.upto = r->watermark,
		.has_dead_letters = p->has_dead_letters,
		.share = share_of(j)};

	r->verdicts =
		fk_graph_assess(spec.graph, r->risks,
				p->n_follow_ups ? &p->followed : &p->covered);
	for (size_t i = 0; i < c->host.tables->n; i++) {
		if (!is_checked(j, i))
			r->verdicts.tables[i] = FK_SAFE;
		r->depends_on_sides |= r->verdicts.tables[i] != FK_SAFE;
	}
	return cascade_trace_start(&spec, &r->trace, &j->error);
}

static bool has_entries_left(const struct review *r)
{
	return r->trace && cascade_trace_index(r->trace) < r->watermark;
}

/* Other sides' writes to the old keys found no row here. */
static bool may_lack_values(const struct review *r, size_t table)
{
	return r->has_moved_silently && r->verdicts.tables[table] == FK_REKEYED;
}

/* A table that no trace can reach is scanned once for each new risk, and not
 * again for a follow-up or for each part of a long range of entries. */
static void take_trace(struct reconcile_job *j)
{
	const struct task_tables *tables = j->context->host.tables;
	struct review *r = review_of(j);
	struct fk_assessment latest = fk_graph_assess(
		j->foreign_keys[true], r->risks, &r->progress.covered);
	struct cascade_scan *added = mem_zero(tables->n + 1, sizeof *added);
	size_t n = 0;

	for (size_t i = 0; i < tables->n; i++) {
		const enum cascade_trace_gap gap =
			cascade_trace_gap(r->trace, i);

		if (r->verdicts.tables[i] == FK_SAFE)
			continue;
		if (!gap && cascade_trace_keys(r->trace, i).len) {
			add_item(j, i, ITEM_KEYS);
			r->n_keyed++;
		}
		if (!gap || (gap == TRACE_UNSUPPORTED &&
			     (!has_new_risks(r) || has_entries_left(r) ||
			      latest.tables[i] == FK_SAFE)))
			continue;
		if (n == 0 && r->progress.n_scans == 0) {
			r->first_scanned = &tables->list[i];
			r->first_gap = gap;
		}
		added[n++] = (struct cascade_scan){
			.table_id = tables->list[i].table->id,
			.lacks_values = may_lack_values(r, i)};
	}
	cascade_progress_add_scans(&r->progress, added, n);
	fk_assessment_clear(&latest);
	free(added);
}

static void list_scans(struct reconcile_job *j)
{
	const struct task_tables *tables = j->context->host.tables;
	struct review *r = review_of(j);
	struct cascade_progress *p = &r->progress;

	/* A revision may have removed tables. */
	for (size_t i = p->n_scans; i-- > 0;) {
		const struct connector_table *t =
			task_tables_find(tables, p->scans[i].table_id);

		if (t && is_checked(j, (size_t)(t - tables->list)))
			continue;
		p->scans[i].is_in_next = false;
		cascade_progress_end_scan(p, p->scans[i].table_id, false);
	}
	r->depends_on_sides |= p->n_scans != 0;
	r->is_scan_postponed = !is_window_open(j);
	for (size_t i = 0; i < tables->n && !r->is_scan_postponed; i++) {
		const struct cascade_scan *s =
			cascade_progress_scan(p, tables->list[i].table->id);

		if (s && s->is_in_pass)
			add_item(j, i, ITEM_SCAN);
	}
}

static int prepare_review(struct reconcile_job *j)
{
	struct review *r = review_of(j);

	for (size_t i = 0; r->is_for_triggers && i < j->context->host.tables->n;
	     i++)
		if (r->triggered.is_listed[i] && is_checked(j, i))
			add_item(j, i, ITEM_TRIGGERS);
	if (needs_trace(r)) {
		int rc = r->trace ? 0 : start_trace(j);

		if (rc == 0)
			rc = cascade_trace_poll(r->trace, &j->error);
		if (rc)
			return rc;
		take_trace(j);
	}
	list_scans(j);
	r->is_prepared = true;
	return 0;
}

/* -- each table ------------------------------------------------------------ */
/* Only one scan at a time has a cursor, and that scan comes first. */
static bool begin_scan(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;
	struct review *r = review_of(j);
	const struct cascade_progress *p = &r->progress;
	const uint32_t table_id = q->item.table->table->id;

	if (p->cursor_table_id && p->cursor_table_id != table_id)
		return false;
	if (!r->turn_end_us) {
		r->turn_end_us = review_debt_us(j) +
				 (r->first_scanned ? REVIEW_FIRST_TURN_US
						   : REVIEW_TURN_US);
	} else if (review_debt_us(j) >= r->turn_end_us) {
		r->is_scan_postponed = true;
		return false;
	}
	q->rules.debt_us_max = r->turn_end_us;
	q->rules.cursor = value_buf_view(&p->cursor);
	q->rules.lacks_values =
		cascade_progress_scan(p, table_id)->lacks_values;
	return true;
}

static bool begin_review(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct reconcile_request *q = &j->request;
	struct review *r = review_of(j);

	if (q->item.index == ITEM_NONE)
		return false;
	/* The pause may have begun since the tables were listed. */
	if (c->ports->is_paused(c->ports->ctx, r->sync->id,
				q->item.table->table->id)) {
		r->is_incomplete |= r->is_for_triggers;
		return false;
	}
	q->without = ~r->sides;
	q->rules.still_us = REVIEW_STILL_US;
	q->rules.share = share_of(j);
	if (q->item.index == ITEM_TRIGGERS) {
		q->winner = RECONCILE_THIS;
		q->rules.is_parted = true;
		return true;
	}
	q->winner = RECONCILE_OTHERS;
	q->rules.refers = fk_graph_refers(j->foreign_keys[true], q->item.tag);
	if (q->item.index == ITEM_SCAN)
		return begin_scan(j);
	q->rules.keys = cascade_trace_keys(r->trace, q->item.tag);
	q->rules.lacks_values = may_lack_values(r, q->item.tag);
	return true;
}

/* A row that this side lacks may have been lost to a cascade instead of a
 * trigger, and is then restored by the other kind of round. */
static void read_pending_check(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	struct review *r = review_of(j);
	const struct ledger_review last = ledger_reviewed(
		kv, r->sync->id, context_connection(j->context));

	r->spares_missing = ledger_review_is_due(kv, r->sync, &last,
						 &(struct ledger_review){0});
}

static bool decide_review(struct reconcile_job *j,
			  struct reconcile_batch *batch)
{
	const struct task_ports *p = j->context->ports;
	struct review *r = review_of(j);

	if (r->is_for_triggers && batch->are_missing) {
		p->state(p->ctx, read_pending_check, j);
		r->is_incomplete |= r->spares_missing;
		if (r->spares_missing)
			batch->n = 0;
	}
	explained_skip(j, r->sides, batch);
	return true;
}

/* The rows before the cursor are in the log by now, so it may be stored. */
static void end_scan(struct reconcile_job *j)
{
	const uint32_t table_id = j->request.item.table->table->id;
	struct review *r = review_of(j);

	if (!j->figures.is_stopped) {
		cascade_progress_end_scan(&r->progress, table_id,
					  j->figures.n_moving != 0);
		return;
	}
	r->is_scan_postponed = true;
	r->progress.cursor_table_id = table_id;
	r->progress.cursor.len = 0;
	compare_cursor(j->compare, &r->progress.cursor);
}

static void end_review(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	const char *table = j->request.item.table->side->table;
	const bool is_finished = outcome == RECONCILE_FINISHED;
	const bool is_complete = is_finished && j->figures.n_moving == 0;
	struct err_subject about = {.n_rows = j->n_repaired};
	struct review *r = review_of(j);

	if (j->request.item.index == ITEM_SCAN && is_finished)
		end_scan(j);
	r->n_keyed -= j->request.item.index == ITEM_KEYS && is_complete;
	r->is_incomplete |= r->is_for_triggers && !is_complete;
	if (j->n_repaired == 0)
		return;
	snprintf(about.table, sizeof about.table, "%s", table);
	if (r->is_for_triggers) {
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
/* All rows of the trace have been compared. */
static void pass_trace(struct review *r)
{
	struct cascade_progress *p = &r->progress;
	const uint32_t n = r->trace ? cascade_trace_follow_ups(r->trace) : 0;
	const uint64_t index =
		r->trace ? cascade_trace_index(r->trace) : r->watermark;

	if (has_new_risks(r) || has_entries_left(r)) {
		if (p->n_follow_ups == 0)
			p->followed = p->covered;
		if (p->n_follow_ups < n)
			p->n_follow_ups = n;
	} else if (r->has_passed_barrier && p->n_follow_ups) {
		p->n_follow_ups = n < p->n_follow_ups ? n : p->n_follow_ups - 1;
	}
	/* Without a table at risk, the result holds for absent sites too. */
	cascade_checks_advance(p, &r->now,
			       r->depends_on_sides ? r->now.settled
						   : r->now.settled_by_all,
			       index);
	if (!has_entries_left(r))
		cascade_checks_cover(p, &r->now);
}

static void report_postponed_scan(struct reconcile_job *j)
{
	const struct review *r = review_of(j);
	struct err_subject about = {0};

	snprintf(about.table, sizeof about.table, "%s",
		 r->first_scanned->side->table);
	task_event(
		j->context->ports, "cascade_scan_pending", &about,
		"%.40s: the cascade check must read all of %.63s, because %s; "
		"it continues within reconcile.share and reconcile.window",
		context_name(j->context), about.table,
		cascade_trace_gap_text(r->first_gap));
}

static void finish_review(struct reconcile_job *j)
{
	struct review *r = review_of(j);

	if (r->is_for_triggers) {
		if (!r->is_incomplete && !r->triggered.is_partial)
			cascade_checks_save(r->checks, r->triggered.sent);
		return;
	}
	if (needs_trace(r) && r->n_keyed == 0)
		pass_trace(r);
	if (r->first_scanned && r->is_scan_postponed)
		report_postponed_scan(j);
	cascade_checks_keep(
		r->checks, &r->progress,
		r->depends_on_sides && r->sides != r->heeded ? r->sides : 0);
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
			"run synodctl verify run %.40s: %.80s",
			context_name(j->context), r->sync->name,
			SCRUB(j->context->spec->catalog, &j->error));
	x->is_failure_reported = j->error.code != 0;
	const bool has_more =
		r->is_prepared && has_entries_left(r) && r->n_keyed == 0;

	if (r->is_prepared)
		finish_review(j);
	j->due_us = context_now(j->context) + (j->error.code ? REVIEW_RETRY_US
					       : has_more    ? REVIEW_LOOK_US
							     : REVIEW_REST_US);
	drop_review(r);
}

static void clear_reviews(struct reconcile_job *j)
{
	struct reviews *x = j->data;

	drop_review(&x->current);
	cascade_checks_free(x->checks);
}

const struct reconcile_cause cause_cascade = {
	.data_bytes = sizeof(struct reviews),
	.level = LEVEL_REVIEW,
	.rest_us = RECONCILE_CHECK_US,
	.needs_foreign_keys = true,
	.list = list_review,
	.prepare = prepare_review,
	.begin = begin_review,
	.is_valid = is_sync_running,
	.has_arrived = have_all_arrived,
	.decide = decide_review,
	.end = end_review,
	.end_round = end_review_round,
	.clear = clear_reviews,
};
