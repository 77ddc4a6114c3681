#include "connectors/planner/isolate.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/planner/ready.h"
#include "proto/keyless.h"
#include "proto/limits.h"

enum {
	FIRST_BATCH_ROWS = 128, /* of a scan for new rows */
	/* Such a group is finished, however slow the target is. */
	UNTIMED_ROWS_MAX = 32,
	REPLICA_MS = 2000, /* see choose_deadline */
	/* A scan may free only one of the rows that it tries. These limits keep
	 * the number of failures from becoming quadratic. */
	FAILURES_PER_ROW = 8,
	FAILURES_MIN = 256,
	/* Every row that references a cycle fails by itself, so a cycle is
	 * looked for when so many rows wait, and whenever they have doubled. */
	CYCLE_WAITING_MIN = 32,
};

enum row_state { ROW_NEW, ROW_WAITING, ROW_DONE };

struct row {
	uint8_t state;     /* enum row_state */
	bool needs_value;  /* its last failure was a unique violation */
	bool has_released; /* its temporary values are still in the target */
	size_t failed_at;  /* isolation.n_changes at its last failure */
};

/* Which rows a scan tries. */
enum scan {
	SCAN_READY,            /* new ones that no waiting row holds back */
	SCAN_WAITING,          /* those for which the target has changed */
	SCAN_WAITING_BACKWARD, /* a chain of them may begin at either end */
	SCAN_FINAL,            /* all that are not done */
};

/* Which dependencies hold, and whether rows may pass only up to the end of the
 * oldest unwritten row's source transaction. */
enum graph_kind { ALL, CERTAIN_OR_CASCADE, CERTAIN, GRAPHS };
static const struct {
	enum graph_kind graph;
	bool is_one_transaction;
} stages[] = {{ALL, false},
	      {CERTAIN_OR_CASCADE, true},
	      {CERTAIN, true},
	      {CERTAIN_OR_CASCADE, false},
	      {CERTAIN, false}};
enum { STAGES = sizeof stages / sizeof *stages };

struct isolation {
	const struct isolate_request *request;
	const struct isolate_target *target;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	size_t stage;                        /* in `stages` */
	size_t horizon;                      /* no later row is tried yet */
	struct ready graphs[GRAPHS], *ready; /* that of the stage */
	struct row *rows;
	size_t n_done, n_waiting, n_released;
	size_t n_changes; /* of the target: written batches, released values */
	size_t n_failures;
	size_t cycle_waiting; /* see CYCLE_WAITING_MIN */
	bool has_savepoint;   /* before the first release */
	int64_t deadline_us;  /* for finding further rejects; 0: none */

	/* The next batch, as places in the group and as rows. */
	size_t *places, n_places;
	struct apply_row *batch_rows;
};

static bool is_out_of_time(const struct isolation *x)
{
	return x->rejects->n && x->deadline_us &&
	       x->target->now_us() > x->deadline_us;
}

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

/* -- rows ------------------------------------------------------------------ */
/* The key under which the target has the row before the change. */
static struct bytes key_before(const struct change *c)
{
	return c->op == CHANGE_MOVE ? c->old_key : c->key;
}

static bool is_change_of(const struct change *c, uint32_t table_id,
			 struct bytes key)
{
	return c->table_id == table_id &&
	       bytes_compare(key_before(c), key) == 0;
}

static void set_state(struct isolation *x, size_t place, enum row_state state)
{
	struct row *row = &x->rows[place];
	const struct change *c = &x->g->rows[place].change;

	CHECK(row->state != ROW_DONE);
	x->n_waiting -= row->state == ROW_WAITING;
	x->n_waiting += state == ROW_WAITING;
	row->state = (uint8_t)state;
	if (state != ROW_DONE)
		return;
	x->n_done++;
	/* The change may have overwritten the temporary values. */
	for (size_t i = place; x->n_released && i < x->g->n; i++)
		if (x->rows[i].has_released &&
		    is_change_of(&x->g->rows[i].change, c->table_id,
				 key_before(c))) {
			x->rows[i].has_released = false;
			x->n_released--;
		}
}

/* Adds the row that blocks this one, which the dead letter reports. */
static int reject_row(struct isolation *x, size_t place,
		      struct apply_reject *reject, struct err *e)
{
	const struct isolate_target *t = x->target;
	const struct apply_row *row = &x->g->rows[place];
	const bool is_blocked =
		reject->code == ERR_EXISTS || reject->code == ERR_BUSY;
	int rc = 0;

	if (reject->code == ERR_EXISTS)
		rc = refs_rival(&t->lookups, row, &reject->existing, NULL, e);
	else if (reject->code == ERR_BUSY)
		rc = t->read(t->lookups.ctx, row, &reject->existing, e);
	if (is_blocked && reject->existing.len == 0)
		reject->code = ERR_DATA;
	reject->row = place;
	apply_rejects_add(x->rejects, reject);
	set_state(x, place, ROW_DONE);
	return rc < 0 ? rc : 0;
}

/* -- batches --------------------------------------------------------------- */
static struct isolate_batch make_batch(const struct isolation *x)
{
	struct isolate_batch b = {.group = *x->g,
				  .failure = {.row = SIZE_MAX,
					      .verdict = APPLY_REFUSED,
					      .code = ERR_DATA}};

	for (size_t i = 0; i < x->n_places; i++)
		x->batch_rows[i] = x->g->rows[x->places[i]];
	b.group.rows = x->batch_rows;
	b.group.n = x->n_places;
	b.group.has_begun = b.group.goes_on = b.group.writes_over = true;
	b.group.waits = false;
	return b;
}

/* Records the result of a call to the target, and returns it. */
static int finish_batch(struct isolation *x, struct isolate_batch *b, int rc)
{
	for (size_t i = 0; i < b->differing.n && rc != ISOLATE_FAILED; i++) {
		struct apply_reject *r = &b->differing.list[i];

		r->row = x->places[r->row];
		apply_rejects_add(x->rejects, r);
		r->existing = (struct value_buf){0};
	}
	apply_rejects_clear(&b->differing);
	for (size_t i = 0; i < x->n_places && rc == 0; i++)
		if (!b->group.is_written || b->group.is_written[i]) {
			set_state(x, x->places[i], ROW_DONE);
			x->n_changes++;
		}
	return rc;
}

static int write_batch(struct isolation *x, struct isolate_batch *b,
		       struct err *e)
{
	return finish_batch(x, b,
			    x->target->write(x->target->lookups.ctx, b, e));
}

/* A failure changes nothing, not even the state of a row. */
static int try_together(struct isolation *x, struct err *e)
{
	struct isolate_batch b = make_batch(x);
	const int rc = write_batch(x, &b, e);

	return rc < 0 ? rc : 0;
}

/* -- cycles ---------------------------------------------------------------- */
static bool may_insert(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ ||
	       (row->change.op == CHANGE_PUT && !row->is_there);
}

static int write_inserts_together(struct isolation *x, struct err *e)
{
	x->n_places = 0;
	for (size_t i = 0; i < x->horizon; i++)
		if (x->rows[i].state == ROW_WAITING &&
		    !x->rows[i].needs_value && may_insert(&x->g->rows[i]))
			x->places[x->n_places++] = i;
	if (x->n_places < 2)
		return 0;
	struct isolate_batch b = make_batch(x);

	b.group.is_written = mem_zero(x->n_places, sizeof(bool));
	const int rc = finish_batch(
		x, &b, x->target->write_cycle(x->target->lookups.ctx, &b, e));

	free(b.group.is_written);
	return rc < 0 ? rc : 0;
}

/* Chooses the rows of [from, end) that are not done, assuming that the waiting
 * ones succeed. Without `has_waiting`, it only brings the scan up to date. */
static void choose_transaction(struct isolation *x, size_t from, size_t end,
			       bool has_waiting)
{
	x->n_places = 0;
	for (size_t i = from; i < end; i++) {
		const enum row_state state = x->rows[i].state;
		const bool is_ready = ready_visit(x->ready, i);
		const bool is_chosen = has_waiting && state != ROW_DONE &&
				       (is_ready || state == ROW_WAITING);

		if (is_chosen)
			x->places[x->n_places++] = i;
		if (is_ready && (is_chosen || state == ROW_DONE))
			ready_settle(x->ready, i);
	}
}

/* The source's constraints held at the end of each of its transactions. */
static int write_transactions(struct isolation *x, struct err *e)
{
	const struct apply_row *rows = x->g->rows;
	int rc = 0;

	for (size_t from = 0, end = 0; from < x->horizon && rc == 0;
	     from = end) {
		bool has_waiting = false;

		for (; end < x->g->n && rows[end].txn == rows[from].txn; end++)
			has_waiting |= x->rows[end].state == ROW_WAITING;
		choose_transaction(x, from, end, has_waiting);
		if (x->n_places > 1)
			rc = try_together(x, e);
		choose_transaction(x, from, end, false);
	}
	return rc;
}

/* -- scans ----------------------------------------------------------------- */
/* How far a scan has come, and what it knows about the next rows. */
struct cursor {
	enum scan scan;
	size_t next;
	size_t n_written, n_failed, n_since_failure;
	size_t n_suspects; /* one of the next so many rows fails; 0: unknown */
};

static size_t place_at(const struct isolation *x, enum scan scan, size_t step)
{
	return scan == SCAN_WAITING_BACKWARD ? x->g->n - 1 - step : step;
}

static bool is_wanted(struct isolation *x, enum scan scan, size_t place)
{
	const struct row *row = &x->rows[place];

	if (scan == SCAN_FINAL)
		return row->state != ROW_DONE;
	if (place >= x->horizon)
		return false;
	if (scan != SCAN_READY)
		return row->state == ROW_WAITING &&
		       row->failed_at != x->n_changes;
	if (!ready_visit(x->ready, place) || row->state == ROW_WAITING)
		return false;
	ready_settle(x->ready, place);
	return row->state == ROW_NEW;
}

/* A failure wastes about one batch, so a batch has a fraction of the rows that
 * are expected before the next one. */
static size_t choose_size(const struct cursor *c)
{
	if (c->n_suspects)
		return (c->n_suspects + 1) / 2;
	if (c->n_failed == 0)
		return c->n_written / 2 +
		       (c->scan == SCAN_READY ? FIRST_BATCH_ROWS : 1);
	const size_t interval = c->n_written / c->n_failed;

	return (interval > c->n_since_failure ? interval : c->n_since_failure) /
		       4 +
	       1;
}

/* The cursor stays at the first row of the batch, because the scan has assumed
 * that the batch succeeds. */
static void choose_batch(struct isolation *x, struct cursor *c)
{
	const size_t size = choose_size(c);

	x->n_places = 0;
	for (size_t step = c->next; step < x->g->n && x->n_places < size;
	     step++) {
		const size_t place = place_at(x, c->scan, step);

		if (!is_wanted(x, c->scan, place))
			continue;
		if (x->n_places == 0)
			c->next = step;
		x->places[x->n_places++] = place;
	}
}

static int handle_failed_row(struct isolation *x, size_t place, bool is_final,
			     struct isolate_batch *b, struct err *e)
{
	x->n_failures++;
	if (is_final || !b->may_succeed_later)
		return reject_row(x, place, &b->failure, e);
	set_state(x, place, ROW_WAITING);
	x->rows[place].needs_value = b->failure.code == ERR_EXISTS;
	x->rows[place].failed_at = x->n_changes;
	return 0;
}

/* A failure is that of its row only after the rows before it are written. */
static int try_batch(struct isolation *x, struct cursor *c, struct err *e)
{
	struct isolate_batch b = make_batch(x), before;

	b.is_suspect = c->n_suspects > 0;
	int rc = write_batch(x, &b, e);
	const bool has_failed_row =
		rc == ISOLATE_FAILED && b.failure.row < x->n_places;

	CHECK(rc != ISOLATE_FAILED || has_failed_row || x->n_places > 1);
	if (has_failed_row) {
		x->n_places = b.failure.row;
		before = make_batch(x);
		rc = x->n_places ? write_batch(x, &before, e) : 0;
	}
	if (rc) {
		c->n_suspects = x->n_places;
		return rc < 0 ? rc : 0;
	}
	c->n_written += x->n_places;
	c->n_since_failure += x->n_places;
	c->n_suspects -=
		x->n_places < c->n_suspects ? x->n_places : c->n_suspects;
	if (!has_failed_row)
		return 0;
	c->n_suspects = c->n_since_failure = 0;
	c->n_failed++;
	return handle_failed_row(x, x->places[b.failure.row],
				 c->scan == SCAN_FINAL, &b, e);
}

static bool should_look_for_cycle(struct isolation *x, enum scan scan)
{
	if (scan != SCAN_READY || !x->target->write_cycle ||
	    x->n_waiting < x->cycle_waiting)
		return false;
	x->cycle_waiting *= 2;
	return true;
}

static int run_scan(struct isolation *x, enum scan scan, struct err *e)
{
	struct cursor c = {.scan = scan};
	int rc = 0;

	while (rc == 0 && !is_out_of_time(x)) {
		choose_batch(x, &c);
		if (x->n_places == 0)
			break;
		rc = try_batch(x, &c, e);
		if (rc == 0 && should_look_for_cycle(x, scan)) {
			rc = write_inserts_together(x, e);
			c.next = 0;
		}
	}
	return rc;
}

/* -- unique values --------------------------------------------------------- */
/* A removal keeps its values, because rows may still reference them. */
static bool may_release(const struct isolation *x, size_t place)
{
	const struct apply_row *row = &x->g->rows[place];

	return x->rows[place].state != ROW_DONE &&
	       !x->rows[place].has_released && row->change.key.len &&
	       !keyless_is(row->table->table) &&
	       !change_is_removal(&row->change);
}

static int release_row(struct isolation *x, size_t place, struct err *e)
{
	const struct isolate_target *t = x->target;
	const int rc = x->has_savepoint
			       ? 0
			       : t->execute(t->lookups.ctx,
					    "SAVEPOINT synod_release", e);

	x->has_savepoint = x->rows[place].has_released = true;
	x->n_released++;
	x->n_changes++;
	return rc ? rc : t->release(t->lookups.ctx, &x->g->rows[place], e);
}

/* Only a row that the group still changes can release the value, because the
 * change restores it. If the lookup cannot name the row, as with an index on
 * an expression, it may be any row of the table. */
static int release_holder(struct isolation *x, size_t waiting, struct err *e)
{
	const struct apply_row *row = &x->g->rows[waiting];
	const uint32_t table_id = row->change.table_id;
	struct value_buf found = {0};
	struct change holder;
	int rc = refs_rival(&x->target->lookups, row, &found, NULL, e);
	const bool is_known = rc == 0 && found.len &&
			      !change_decode(value_buf_view(&found), &holder);

	for (size_t i = 0; i < x->horizon && rc == 0; i++) {
		const struct change *c = &x->g->rows[i].change;

		if (c->table_id == table_id && may_release(x, i) &&
		    (!is_known || is_change_of(c, table_id, holder.key)))
			rc = release_row(x, i, e);
	}
	value_buf_free(&found);
	return rc;
}

static int release_values(struct isolation *x, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < x->horizon && rc == 0; i++)
		if (x->rows[i].state == ROW_WAITING && x->rows[i].needs_value)
			rc = release_holder(x, i, e);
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
	return x->n_done < x->g->n && !is_out_of_time(x) &&
	       x->n_failures <= FAILURES_PER_ROW * x->g->n + FAILURES_MIN;
}

/* 1: no step is left. */
static int take_next_step(struct isolation *x, struct err *e)
{
	const size_t n_changes = x->n_changes;

	if (x->stage == 0)
		return enter_stage(x, 1, e);
	int rc = x->target->write_cycle ? write_inserts_together(x, e)
					: write_transactions(x, e);

	if (rc == 0 && x->n_changes == n_changes)
		rc = release_values(x, e);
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

		rc = run_scan(x, SCAN_READY, e);
		if (rc == 0)
			rc = run_scan(x,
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
	return rc < 0 ? rc : run_scan(x, SCAN_FINAL, e);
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
	int rc = refs_reject_orphans(&x->target->lookups, x->g, x->places,
				     x->rejects, e);

	if (rc == 0 && x->rejects->n == 0 && has_only_writes(x->g)) {
		x->n_places = x->g->n;
		rc = try_together(x, e);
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
			      .cycle_waiting = CYCLE_WAITING_MIN,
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
	free(x.rows);
	free(x.places);
	free(x.batch_rows);
	return rc;
}
