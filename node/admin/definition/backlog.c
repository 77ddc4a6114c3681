#include "node/admin/definition/backlog.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "node/admin/definition/backlog_inner.h"
#include "node/define/common/plan_line.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { SCAN_US = 2 * 1000 * 1000 }; /* one pass over the log */

/* -- which routes end ------------------------------------------------------ */
/* A connection may have been renamed, so its address counts too. */
static bool is_same_place(const struct backlog *b,
			  const Synod__Definition__Side *old,
			  const Synod__Definition__Side *side)
{
	if (strcmp(old->table, side->table) != 0)
		return false;
	const Synod__Definition__Connection *was =
		catalog_connection(b->base->catalog, old->connection_id);
	const Synod__Definition__Connection *now =
		lookup_connection(b->plan->definition, side->connection_id);

	return was && strcmp(was->type, now->type) == 0 &&
	       (strcmp(was->name, now->name) == 0 ||
		define_is_same_address(connectors_find(now->type), was, now));
}

static bool writes_to_source(const struct backlog *b,
			     const Synod__Definition__Table *t,
			     const Synod__Definition__Table *old)
{
	for (size_t i = 1; i < t->n_sides; i++)
		for (size_t j = 0; j < old->n_sides; j++)
			if (old->sides[j]->is_source &&
			    is_same_place(b, old->sides[j], t->sides[i]))
				return true;
	return false;
}

static bool is_reversed(const struct backlog *b, const struct catalog *after,
			const struct backlog_route *r)
{
	const Synod__Definition__Side *target =
		catalog_side(r->table, r->target_id);
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(after, i)); i++)
		if (!t->is_two_way &&
		    is_same_place(b, target, t->table->sides[0]) &&
		    !catalog_current(b->base->catalog, t->table->id) &&
		    writes_to_source(b, t->table, r->table->table))
			return true;
	return false;
}

static uint32_t task_of(const struct backlog_route *r)
{
	return task_apply_id(r->table->sync->id, r->target_id);
}

static void add_route(struct backlog *b, const struct catalog *after,
		      struct backlog_route r)
{
	const struct catalog_table *t = r.table;
	const Synod__Definition__Sync *sync = catalog_sync(after, t->sync->id);
	const struct catalog_table *next = catalog_table(after, t->table->id);

	r.sources = t->is_current ? t->sources & ~catalog_bit(r.target_id) : 0;
	r.is_kept = next && catalog_side(next, r.target_id);
	if (r.is_kept) {
		/* The first side stands for all that stay. */
		r.sources &= ~next->sources;
		if (!r.sources ||
		    r.target_id != next->table->sides[0]->connection_id)
			return;
	}
	if (!tasks_find(&b->base->tasks, task_of(&r)))
		return;
	r.is_reversed = is_reversed(b, after, &r);
	r.is_drained =
		!r.is_reversed && lookup_takes_part(sync, r.target_id) &&
		(sync->is_two_way || sync->connection_ids[0] != r.target_id);
	r.is_reloaded = r.is_drained && !r.is_kept &&
			!catalog_is_load_off(sync) &&
			lookup_table_named(sync, t->table->name);
	/* The held changes of a table are discarded with it. */
	if (r.is_drained && !lookup_table_named(sync, t->table->name) &&
	    !next &&
	    (holds_targets(&b->base->tasks, t->table->id) &
	     catalog_bit(r.target_id)))
		r.is_drained = false;
	if (r.is_drained && !t->is_current)
		return;
	b->has_reversal |= r.is_reversed;
	b->needs_targets |= !r.is_drained;
	b->sources |= r.sources;
	b->routes = mem_room(b->routes, b->n, &b->cap, sizeof r);
	b->routes[b->n++] = r;
}

static connection_set find_going_live(const struct catalog *before,
				      const struct catalog *after)
{
	const struct catalog_table *t;
	connection_set sides = 0;

	for (size_t i = 0; (t = catalog_at(before, i)); i++) {
		const Synod__Definition__Sync *next =
			catalog_sync(after, t->sync->id);

		if (t->is_current && t->is_two_way && sync_is_shadow(t->sync) &&
		    next && !sync_is_shadow(next))
			sides |= t->sources;
	}
	return sides;
}

struct backlog *backlog_new(struct admin *admin, struct define_plan *plan,
			    uint32_t base_revision, uint32_t level)
{
	struct backlog *b = mem_zero(1, sizeof *b);
	struct catalog *after = catalog_of(plan->definition);
	const struct catalog_table *t;

	b->admin = admin;
	b->plan = plan;
	b->routes = mem_room(NULL, 0, &b->cap, sizeof *b->routes);
	b->log = &admin->run->runner.history;
	b->base = decided_view(&admin->ground->machine.decided);
	b->has_barriers = level >= LEVEL_RECONCILE;
	/* The log may also have changes of a table's earlier definitions. */
	for (size_t i = 0; (t = catalog_at(b->base->catalog, i)); i++)
		for (connection_set rest = t->targets;
		     rest && !write_gate_is_closed(t); rest &= rest - 1)
			add_route(b, after,
				  (struct backlog_route){
					  .table = t,
					  .target_id = connection_first(rest)});
	b->going_live = find_going_live(b->base->catalog, after);
	b->sources |= b->going_live;
	catalog_free(after);
	if ((b->n || b->going_live) &&
	    catalog_revision(b->base->catalog) <= base_revision)
		return b;
	backlog_free(b);
	return NULL;
}

void backlog_free(struct backlog *b)
{
	if (!b)
		return;
	view_unref(b->base);
	view_unref(b->view);
	free(b->routes);
	free(b);
}

/* -- measuring ------------------------------------------------------------- */
static uint64_t route_key(uint32_t table_id, uint32_t target_id)
{
	return (uint64_t)table_id << 32 | target_id;
}

static int compare_route(const void *key, const void *route)
{
	const struct backlog_route *r = route;
	const uint64_t x = *(const uint64_t *)key;
	const uint64_t y = route_key(r->table->table->id, r->target_id);

	return (x > y) - (x < y);
}

static struct backlog_route *find_route(struct backlog *b, uint32_t table_id,
					uint32_t target_id)
{
	const uint64_t key = route_key(table_id, target_id);

	return bsearch(&key, b->routes, b->n, sizeof *b->routes, compare_route);
}

static void count_entry(struct backlog *b, const struct history_entry *entry,
			connection_set targets)
{
	struct delivery_source source = {.outcome = entry->outcome};
	struct delivery_reader reader;
	struct value_buf erased = {0};
	struct command_view v;
	struct delivery d;

	if (!history_open_entry(entry, &v))
		return;
	if (v.kind == COMMAND_BATCH) {
		source.source_id = task_connection(v.batch.task_id);
		source.changes = (struct bytes){v.batch.changes.data,
						v.batch.changes.len};
	} else if (entry->outcome.len && v.kind == COMMAND_OTHER &&
		   v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_ERASURE) {
		erasure_changes(v.tree->erasure, &erased);
		source.changes = value_buf_view(&erased);
	}
	for (; targets; targets &= targets - 1) {
		source.connection_id = connection_first(targets);
		int rc = delivery_begin(&reader, b->base->catalog, &source);

		while (rc >= 0 && (rc = delivery_next(&reader, &d)) > 0) {
			struct backlog_route *r = find_route(
				b, d.change.table_id, source.connection_id);

			if (r && entry->index > r->position)
				r->n_changes++;
		}
		b->is_cut |= rc < 0;
	}
	value_buf_free(&erased);
	command_view_clear(&v);
}

static uint64_t position_of(const struct backlog *b,
			    const struct backlog_route *r)
{
	const struct task *t = tasks_find(&b->view->tasks, task_of(r));

	if (!t || r->is_drained)
		return UINT64_MAX;
	if (b->delivered && r->is_reversed)
		return b->delivered;
	const uint64_t at = t->applied > t->upto ? t->applied : t->upto;

	return holds_position(&b->view->tasks, t->id, r->table->table->id,
			      at > t->born_index ? at : t->born_index);
}

void backlog_count_changes(struct backlog *b)
{
	const int64_t until_us = thread_now_us() + SCAN_US;
	struct history_page page = {0};
	connection_set targets = 0;
	uint64_t at = b->goal;

	for (struct backlog_route *r = b->routes; r < b->routes + b->n; r++) {
		if (b->delivered && !r->is_reversed) {
			r->position = UINT64_MAX;
			continue;
		}
		r->position = position_of(b, r);
		r->n_changes = 0;
		at = r->position < at ? r->position : at;
		targets |= r->is_drained ? 0 : catalog_bit(r->target_id);
	}
	b->is_cut = false;
	while (at < b->goal && thread_now_us() < until_us &&
	       !history_read(b->log,
			     (struct history_range){at + 1, b->goal, false},
			     &page, NULL)) {
		for (size_t i = 0; i < page.n; i++)
			count_entry(b, &page.list[i], targets);
		at += page.n;
	}
	b->is_cut |= at < b->goal;
	history_page_free(&page);
}

/* All targets lack a row that its source could not capture. */
static void count_letters(const struct kv *kv, void *ctx)
{
	struct backlog *b = ctx;
	struct ledger_letter l = {0};

	for (size_t i = 0; i < b->n; i++)
		b->routes[i].n_letters = 0;
	while (ledger_next_letter(kv, l.id + 1, &l)) {
		const struct catalog_table *t =
			catalog_table(b->base->catalog, l.table_id);
		connection_set rest = t ? t->targets : 0;

		if (rest & catalog_bit(l.connection_id))
			rest = catalog_bit(l.connection_id);
		for (; rest; rest &= rest - 1) {
			struct backlog_route *r = find_route(
				b, l.table_id, connection_first(rest));

			if (r)
				r->n_letters++;
		}
	}
}

void backlog_refresh_view(struct backlog *b)
{
	view_unref(b->view);
	b->view = decided_view(&b->admin->ground->machine.decided);
}

void backlog_set_goal(struct backlog *b)
{
	struct history_bounds bounds;

	b->log->bounds(b->log->ctx, &bounds);
	b->goal = bounds.last;
}

/* -- obstacles ------------------------------------------------------------- */
static bool is_failing(const struct backlog *b, uint32_t task_id)
{
	const struct task *t = tasks_find(&b->view->tasks, task_id);

	return t && (t->state == SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING ||
		     t->state == SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED);
}

const char *backlog_capture_obstacle(const struct backlog *b,
				     const struct backlog_route *r)
{
	const struct tasks_pause *p = tasks_pause_of(
		&b->view->tasks, r->table->sync->id, r->table->table->id);

	if (p && (p->blind || !holds_targets(&b->view->tasks, p->table_id)))
		return "the table is paused";
	for (connection_set rest = r->sources; rest; rest &= rest - 1)
		if (is_failing(b, task_capture_id(connection_first(rest))))
			return "capture is failing";
	return NULL;
}

const char *backlog_apply_obstacle(const struct backlog *b,
				   const struct backlog_route *r)
{
	const struct tasks *tasks = &b->view->tasks;
	const struct hold *h =
		holds_find(tasks, task_of(r), r->table->table->id);

	if (tasks_is_paused(tasks, r->table->sync->id, 0))
		return "the sync is paused";
	if (h && holds_is_paused(tasks, b->view->catalog, h->table_id))
		return "the table is paused";
	if (h && hold_last(h)->is_held && (h->code || h->awaited_id))
		return "the table is held";
	return is_failing(b, task_of(r)) ? "writing to the target is failing"
					 : NULL;
}

bool backlog_has_changes(const struct backlog *b, const struct backlog_route *r)
{
	return r->n_changes || (b->is_cut && r->position < b->goal);
}

/* -- lines ----------------------------------------------------------------- */
static struct line_counts route_counts(const struct backlog *b,
				       const struct backlog_route *r,
				       uint64_t n, enum line_accuracy accuracy)
{
	return (struct line_counts){
		.sync = r->table->sync->name,
		.table = r->table->table->name,
		.target = catalog_name(b->base->catalog, r->target_id, ""),
		.n_unwritten = n,
		.accuracy = n ? accuracy : LINE_UNKNOWN};
}

/* The line begins with what the target lacks. */
static void report_loss(struct backlog *b, const struct backlog_route *r,
			const struct line_counts *counts, struct plan_text *l,
			const char *remedy)
{
	if (r->is_reversed)
		line_put(l,
			 ", and reversing the direction would lose that data; "
			 "%s, or remove the sync first to accept the loss",
			 remedy);
	else
		line_put(l, ", and will not receive that data");
	line_add_counts(b->plan, r->is_reversed ? LINE_FAILED : LINE_DISCARDED,
			counts, l->text);
}

static void report_changes(struct backlog *b, const struct backlog_route *r,
			   bool is_final)
{
	/* A task reports its position a moment after it has written. */
	const struct line_counts counts = route_counts(
		b, r, r->n_changes, b->is_cut ? LINE_AT_LEAST : LINE_AT_MOST);
	const char *why = backlog_apply_obstacle(b, r);
	struct plan_text l = {0};

	if (b->delivered && r->is_reversed) {
		line_put(&l, "new changes for %s are still being captured",
			 counts.target);
		report_loss(
			b, r, &counts, &l,
			"stop the applications that write to the old source");
		return;
	}
	if (r->n_changes)
		line_put(&l, "%s lacks %s%" PRIu64 " captured change%s",
			 counts.target, line_bound(counts.accuracy),
			 r->n_changes, phrase_s(r->n_changes));
	else
		line_put(&l, "%s may lack captured changes", counts.target);
	if (why || is_final) {
		line_put(&l, " because %s",
			 why ? why : "it did not catch up in time");
		report_loss(b, r, &counts, &l, "let the sync catch up");
		return;
	}
	line_put(&l, ", which will be written first; after %d s, %s",
		 DELIVERY_S,
		 r->is_reversed ? "the definition is rejected instead"
				: "the rest is discarded");
	line_add_counts(b->plan, LINE_UNWRITTEN, &counts, l.text);
}

static void report_letters(struct backlog *b, const struct backlog_route *r)
{
	const struct line_counts counts =
		route_counts(b, r, r->n_letters, LINE_EXACT);
	struct plan_text l = {0};

	line_put(&l, "%s lacks %" PRIu64 " change%s in the dead-letter queue",
		 counts.target, r->n_letters, phrase_s(r->n_letters));
	if (!r->is_reloaded) {
		report_loss(b, r, &counts, &l,
			    "replay or discard the dead letters");
		return;
	}
	line_put(&l, ", which the reload replaces with the current rows");
	line_add_counts(b->plan, LINE_DISCARDED, &counts, l.text);
}

static void report_uncaptured(struct backlog *b, const struct backlog_route *r)
{
	const struct line_counts counts = route_counts(b, r, 0, LINE_UNKNOWN);
	const char *why = backlog_capture_obstacle(b, r);
	struct plan_text l = {0};

	if (!why && (b->unpassed & r->sources))
		why = "capture did not catch up in time";
	if (!why && r->is_incomplete)
		why = "a load or resynchronization has not finished";
	if (!why || r->is_reloaded)
		return;
	line_put(&l, "%s may lack uncaptured changes because %s", counts.target,
		 why);
	report_loss(b, r, &counts, &l, "let the sync catch up");
}

bool backlog_report_routes(struct backlog *b, bool is_final)
{
	bool has_any = false;

	b->log->state(b->log->ctx, count_letters, b);
	for (const struct backlog_route *r = b->routes; r < b->routes + b->n;
	     r++) {
		has_any |= r->is_reversed && backlog_has_changes(b, r);
		if (backlog_has_changes(b, r))
			report_changes(b, r, is_final);
		if (r->n_letters && !r->is_kept)
			report_letters(b, r);
		report_uncaptured(b, r);
	}
	return has_any;
}

bool backlog_preview(struct backlog *b)
{
	backlog_refresh_view(b);
	backlog_set_goal(b);
	backlog_count_changes(b);
	return backlog_report_routes(b, false);
}
