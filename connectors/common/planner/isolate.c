#include "connectors/common/planner/isolate.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/planner/isolate_scan.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	/* Such a group is finished, however slow the target is. */
	UNTIMED_ROWS_MAX = 32,
	REPLICA_MS = 2000, /* see choose_deadline */
	/* A scan may free only one of the rows that it tries. These limits keep
	 * the number of failures from becoming quadratic. */
	FAILURES_PER_ROW = 8,
	FAILURES_MIN = 256,
	LEFT_OUT_MAX = 8, /* rows; each repeats the batch of its transaction */
};

/* Which dependencies hold, and whether rows may pass only up to the end of the
 * oldest unwritten row's source transaction. */
static const struct {
	enum graph_kind graph;
	bool is_one_transaction;
} stages[] = {{GRAPH_ALL, false},
	      {GRAPH_CERTAIN_OR_CASCADE, true},
	      {GRAPH_CERTAIN, true},
	      {GRAPH_CERTAIN_OR_CASCADE, false},
	      {GRAPH_CERTAIN, false}};
enum { STAGES = sizeof stages / sizeof *stages };

/* Stopping early wastes the rows so far, because the next attempt writes them
 * again. It is worth that only if an application may wait for them. */
static int64_t choose_deadline(const struct isolate_request *r)
{
	const struct apply_group *g = r->group;
	int64_t ms = REPLICA_MS;

	if (!r->target->now_us || g->n <= UNTIMED_ROWS_MAX)
		return 0;
	for (size_t i = 0; i < g->n; i++) {
		const struct model_table *t =
			model_find(r->model, g->rows[i].table->table->id);

		if (!t || t->facts.needs_lock_order)
			ms = LIMIT_APPLY_GROUP_MS;
	}
	return r->target->now_us() + ms * 1000;
}

/* -- transactions ---------------------------------------------------------- */
/* Chooses the rows of [from, end) that are not done, assuming that the waiting
 * ones succeed. Without `has_waiting`, it only brings the scan up to date. */
static void choose_transaction(struct isolation *x, size_t from, size_t end,
			       bool has_waiting)
{
	x->n_places = 0;
	for (size_t i = from; i < end; i++) {
		const enum isolate_row_state state = x->rows[i].state;
		const bool is_ready = ready_visit(x->ready, i);
		const bool is_chosen = has_waiting && state != ROW_DONE &&
				       !x->rows[i].is_left_out &&
				       (is_ready || state == ROW_WAITING);

		if (is_chosen)
			x->places[x->n_places++] = i;
		if (is_ready && (is_chosen || state == ROW_DONE))
			ready_settle(x->ready, i);
	}
}

/* A row that fails even with deferred constraints must not keep the others. */
static int write_transaction(struct isolation *x, isolate_write_fn *write,
			     size_t from, size_t end, struct err *e)
{
	int rc = 0;

	for (size_t n = 0; n <= LEFT_OUT_MAX; n++) {
		choose_transaction(x, from, end, true);
		if (x->n_places < 2)
			break;
		rc = scan_write_chosen(x, write, e);
		if (!x->failed_row || write != x->target->write_deferred)
			break;
		x->failed_row->is_left_out = true;
	}
	for (size_t i = from; i < end; i++)
		x->rows[i].is_left_out = false;
	return rc;
}

/* The source's constraints held at the end of each of its transactions. */
static int write_transactions(struct isolation *x, isolate_write_fn *write,
			      struct err *e)
{
	const struct apply_row *rows = x->g->rows;
	int rc = 0;

	for (size_t from = 0, end = 0; from < x->horizon && rc == 0;
	     from = end) {
		bool has_waiting = false;

		for (; end < x->g->n && rows[end].txn == rows[from].txn; end++)
			has_waiting |= x->rows[end].state == ROW_WAITING;
		if (has_waiting)
			rc = write_transaction(x, write, from, end, e);
		choose_transaction(x, from, end, false);
	}
	return rc;
}

/* -- unique values --------------------------------------------------------- */
/* A removal keeps its values, because rows may still reference them. */
static bool may_release(const struct isolation *x, size_t place)
{
	const struct apply_row *row = &x->g->rows[place];

	return !x->rows[place].has_released && row->change.key.len &&
	       !keyless_is(row->table->table) &&
	       !change_is_removal(&row->change);
}

static int release_row(struct isolation *x, size_t place, struct err *e)
{
	const struct isolate_target *t = x->target;
	const int rc = scan_begin_release(x, e);

	x->rows[place].has_released = true;
	x->n_released++;
	x->n_changes++;
	return rc ? rc : t->release(t->lookups.ctx, &x->g->rows[place], e);
}

/* Only a row that the group still changes can release the value, because the
 * change restores it. */
static int release_holder(struct isolation *x, size_t waiting, struct err *e)
{
	const uint32_t table_id = x->g->rows[waiting].change.table_id;
	struct value_buf found = {0};
	struct change holder = {0};
	const int is_known = scan_find_holder(x, waiting, &found, &holder, e);
	int rc = is_known < 0 ? is_known : 0;

	for (size_t i = 0; i < x->horizon && rc == 0; i++) {
		const struct change *c = &x->g->rows[i].change;

		if (c->table_id != table_id || x->rows[i].state == ROW_DONE ||
		    (is_known && !scan_is_change_of(c, table_id, holder.key)))
			continue;
		if (may_release(x, i) && (is_known || !c->is_insert))
			rc = release_row(x, i, e);
		/* Later changes with this key are of another row, and would
		 * not restore this one's values. */
		if (c->op == CHANGE_MOVE)
			break;
	}
	value_buf_free(&found);
	return rc;
}

static int release_values(struct isolation *x, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < x->horizon && rc == 0; i++)
		if (scan_needs_value(x, i))
			rc = release_holder(x, i, e);
	return rc;
}

/* -- deleted cycles -------------------------------------------------------- */
static bool has_waiting_delete(const struct isolation *x,
			       const struct model_table *t)
{
	for (size_t i = 0; i < x->horizon; i++)
		if (x->g->rows[i].change.table_id ==
			    t->facts.table->table->id &&
		    scan_is_waiting_delete(x, i))
			return true;
	return false;
}

/* The target refuses this if a column is NOT NULL, which changes nothing. */
static int clear_reference(struct isolation *x, size_t place,
			   const struct model_reference *r, struct err *e)
{
	const struct apply_row *row = &x->g->rows[place];
	const Synod__Definition__Table *t = row->table->table;
	struct value *values = mem_zero(2 * t->n_fields, sizeof *values);
	struct value *key = values + t->n_fields;
	const struct apply_row patch = {
		.table = row->table,
		.values = values,
		.change = {.op = CHANGE_PATCH,
			   .table_id = t->id,
			   .key = row->change.key,
			   .n_values = (uint32_t)t->n_fields,
			   .is_early = true}};
	struct isolate_batch b = {.group = *x->g};

	(void)change_key_values(row->change.key, key, (uint32_t)t->n_fields);
	for (size_t i = 0; i < t->n_fields; i++)
		values[i].state = VALUE_ABSENT;
	for (uint32_t i = 0; i < r->columns.n; i++)
		values[r->columns.fields[i]].state = VALUE_NULL;
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->is_key)
			values[i] = *key++;
	b.group.rows = &patch;
	b.group.n = 1;
	b.group.has_begun = b.group.goes_on = b.group.writes_over = true;
	b.group.mode = SUBMIT_COMMIT;
	const int rc = x->target->write(x->target->lookups.ctx, &b, e);

	x->n_changes += rc == 0;
	apply_rejects_clear(&b.differing);
	free(values);
	return rc < 0 ? rc : 0;
}

/* Rows that wait to be deleted may reference each other, or themselves. */
static int clear_references(struct isolation *x, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < x->horizon && rc == 0; i++) {
		if (!scan_is_waiting_delete(x, i) || x->rows[i].is_cleared)
			continue;
		const struct model_table *t = model_find(
			x->request->model, x->g->rows[i].change.table_id);

		for (const struct model_reference *r = t->references;
		     r && rc == 0; r = r->next) {
			if (r->columns.is_in_key || t->is_keyless ||
			    !has_waiting_delete(x, r->parent))
				continue;
			x->rows[i].is_cleared = true;
			rc = clear_reference(x, i, r, e);
		}
	}
	return rc;
}

/* A reject must not report a temporary value. A row that only the group has
 * written is gone after the rollback, and is reported as it was. */
static int reread_blocking_rows(struct isolation *x, struct err *e)
{
	const struct isolate_target *t = x->target;
	int rc = t->execute(t->lookups.ctx,
			    "ROLLBACK TO SAVEPOINT synod_release", e);

	for (size_t i = 0; i < x->rejects->n && rc >= 0; i++) {
		struct apply_reject *r = &x->rejects->list[i];
		const struct connector_table *table = x->g->rows[r->row].table;
		struct value_buf now = {0};
		struct change c;

		if (r->existing.len == 0 || keyless_is(table->table))
			continue;
		CHECK(change_decode(value_buf_view(&r->existing), &c) == 0);
		const struct apply_row row = {.table = table,
					      .change = {.op = CHANGE_ABSENT,
							 .table_id = c.table_id,
							 .key = c.key}};

		rc = t->read(t->lookups.ctx, &row, &now, e);
		if (rc >= 0 && now.len)
			value_buf_set(&r->existing, value_buf_view(&now));
		value_buf_free(&now);
	}
	return rc < 0 ? rc : 0;
}

/* -- the steps ------------------------------------------------------------- */
static size_t find_oldest(const struct isolation *x)
{
	size_t place = 0;

	while (place < x->g->n && x->rows[place].state == ROW_DONE)
		place++;
	return place;
}

static int enter_stage(struct isolation *x, size_t stage, struct err *e)
{
	static const enum dependencies_mode modes[GRAPHS] = {
		DEPENDENCIES_CAUTIOUS, DEPENDENCIES_CERTAIN_OR_CASCADE,
		DEPENDENCIES_CERTAIN};
	const struct apply_row *rows = x->g->rows;
	const enum graph_kind graph = stages[stage].graph;
	const struct plan_request request = {x->request->model, rows, x->g->n,
					     modes[graph]};
	const size_t oldest = find_oldest(x);

	x->stage = stage;
	x->horizon = stages[stage].is_one_transaction ? oldest : x->g->n;
	while (x->horizon < x->g->n && rows[x->horizon].txn == rows[oldest].txn)
		x->horizon++;
	x->ready = &x->graphs[graph];
	return x->ready->is_settled ? 0 : ready_init(x->ready, &request, e);
}

static bool may_continue(const struct isolation *x)
{
	return x->n_done < x->g->n && !scan_is_out_of_time(x) &&
	       x->n_failures <= FAILURES_PER_ROW * x->g->n + FAILURES_MIN;
}

/* Steps 5 to 7, up to the first one that changes the target. */
static int take_last_steps(struct isolation *x, struct err *e)
{
	const size_t n_changes = x->n_changes;
	int rc = clear_references(x, e);

	if (rc == 0 && x->n_changes == n_changes)
		rc = scan_delete_cycles(x, e);
	if (rc == 0 && x->n_changes == n_changes && x->target->write_deferred)
		rc = write_transactions(x, x->target->write_deferred, e);
	return rc;
}

/* 1: no step is left. */
static int take_next_step(struct isolation *x, struct err *e)
{
	const size_t n_changes = x->n_changes;

	if (x->stage == 0)
		return enter_stage(x, 1, e);
	int rc = x->target->write_cycle
			 ? scan_write_cycle(x, e)
			 : write_transactions(x, x->target->write, e);

	if (rc == 0 && x->n_changes == n_changes)
		rc = release_values(x, e);
	if (rc == 0 && x->n_changes == n_changes &&
	    stages[x->stage].graph == GRAPH_CERTAIN)
		rc = take_last_steps(x, e);
	if (rc || x->n_changes != n_changes)
		return rc;
	return x->stage + 1 == STAGES ? 1 : enter_stage(x, x->stage + 1, e);
}

static int write_all(struct isolation *x, struct err *e)
{
	int rc = enter_stage(x, 0, e);

	for (bool is_backward = true; rc == 0 && may_continue(x);
	     is_backward = !is_backward) {
		const size_t n_done = x->n_done;

		rc = scan_run(x, SCAN_READY, e);
		if (rc == 0)
			rc = scan_run(x,
				      is_backward ? SCAN_WAITING_BACKWARD
						  : SCAN_WAITING,
				      e);
		if (rc || !may_continue(x))
			break;
		if (find_oldest(x) >= x->horizon)
			rc = enter_stage(x, 0, e);
		else if (x->n_done == n_done)
			rc = take_next_step(x, e);
	}
	if (rc < 0 || (rc == 0 && scan_is_out_of_time(x)))
		return rc;
	return scan_run(x, SCAN_FINAL, e);
}

static bool has_only_writes(const struct apply_group *g)
{
	for (size_t i = 0; i < g->n; i++) {
		const enum change_op op = g->rows[i].change.op;

		if (op != CHANGE_PUT && op != CHANGE_PATCH && op != CHANGE_READ)
			return false;
	}
	return true;
}

/* Rejects the rows whose parent is neither in the target nor in the group. If
 * there are none, it may be enough to write parents first. */
static int look_up_parents(struct isolation *x, struct err *e)
{
	int rc = row_deps_reject_orphans(&x->target->lookups, x->g, x->places,
					 x->rejects, e);

	if (rc == 0 && x->rejects->n == 0 && has_only_writes(x->g)) {
		x->n_places = x->g->n;
		rc = scan_write_chosen(x, x->target->write, e);
	}
	return rc;
}

int isolate_rejects(const struct isolate_request *request,
		    struct apply_rejects *rejects, struct err *e)
{
	const size_t n = request->group->n;
	struct isolation x = {.request = request,
			      .target = request->target,
			      .g = request->group,
			      .rejects = rejects,
			      .rows = mem_zero(n + 1, sizeof *x.rows),
			      .deadline_us = choose_deadline(request),
			      .places = mem_zero(n + 1, sizeof *x.places),
			      .batch_rows =
				      mem_zero(n + 1, sizeof *x.batch_rows)};

	CHECK(rejects->n == 0);
	int rc = request->may_lack_parents && n ? look_up_parents(&x, e) : 0;

	if (rc == 0 && rejects->n == 0)
		rc = write_all(&x, e);
	if (rc == 0 && rejects->n && x.has_savepoint)
		rc = reread_blocking_rows(&x, e);
	CHECK(rc || rejects->n || x.n_done == n);
	apply_rejects_sort(rejects);
	for (size_t i = 0; i < GRAPHS; i++)
		ready_clear(&x.graphs[i]);
	for (size_t i = 0; i < n; i++)
		free(x.rows[i].failure);
	free(x.rows);
	free(x.places);
	free(x.batch_rows);
	return rc;
}
