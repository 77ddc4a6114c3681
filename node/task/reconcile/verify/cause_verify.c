/* Cause: a table is due for verification, by its schedule or because an
 * operator asked (verify.h). Nobody wins: differences are only recorded. A row
 * counts only if it stays different across a barrier, so rows in flight never
 * do. A side that fails or stays behind is left out, and the run starts again
 * with the others. */
#include "connectors/interface/connector.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/engine.h"
#include "node/task/reconcile/verify/verify.h"
#include "node/task/viewer/reason.h"
#include "proto/batching.h"
#include "proto/level.h"

enum {
	US_PER_S = 1000 * 1000,
	STILL_US = 500 * 1000,
	/* The longest wait for a barrier. */
	REQUESTED_WAIT_US = 30 * US_PER_S,
	SCHEDULED_WAIT_US = 300 * US_PER_S,
	/* Progress is reported for runs that take longer than the first, and at
	 * most this often. */
	PROGRESS_FIRST_US = 2 * US_PER_S,
	PROGRESS_US = 15 * US_PER_S,
	/* A rest of this length is reported even without progress. */
	LONG_REST_US = 60 * US_PER_S
};

static struct verify_run *run_of(const struct reconcile_job *j)
{
	return &j->context->verifier->run;
}

static void list_chosen(struct reconcile_job *j)
{
	const struct verify_run *run = run_of(j);
	const struct connector_table *table =
		run->phase == VERIFY_CHOSEN
			? task_tables_find(j->context->host.tables,
					   run->slot->table->table->id)
			: NULL;

	if (table)
		reconcile_add(j, (struct reconcile_item){.table = table});
}

static bool begin_run(struct reconcile_job *j)
{
	struct verify_run *run = run_of(j);
	struct reconcile_request *q = &j->request;

	if (run->phase != VERIFY_CHOSEN)
		return false;
	const struct catalog_table *t = run->slot->table;

	run->phase = VERIFY_RUNNING;
	barrier_init(&run->barrier, t, run->sides.compared);
	q->winner = RECONCILE_NOBODY;
	q->without = run->sides.left_out;
	q->rules.still_us = STILL_US;
	q->rules.awaits_arrival = true;
	q->rules.keys_of = t->sync->is_replica_mode ? t->sync : NULL;
	run->may_lack_parents = q->rules.keys_of &&
				!verifier_has_loaded_all(j->context->verifier);
	q->rules.cursor = value_buf_view(&run->cursor);
	if (!run->is_requested)
		q->rules.share = (struct read_share){
			.budget = &j->context->budget,
			.kind = READ_VERIFICATION,
			.percent =
				verification_settings_of(t->sync).share_percent,
			.n_readers = 1};
	return true;
}

static void give_up_sides(struct reconcile_job *j, connection_set sides,
			  enum verification_obstacle obstacle,
			  const char *reason)
{
	struct verify_run *run = run_of(j);

	run->slot->failed = run->sides;
	verify_sides_drop(&run->slot->failed, j->context, sides, obstacle,
			  reason);
	run->is_cancelled = true;
}

/* The comparison takes a side that refuses to be read for an empty one. */
static void run_started(struct reconcile_job *j)
{
	const struct err *why = &j->sides.why_unread;
	connection_set unread = run_of(j)->sides.compared;

	for (size_t i = 0; i < j->sides.n; i++)
		unread &= ~catalog_bit(
			j->sides.list[i].table->side->connection_id);
	/* A file on another host is not write-only: somebody has to act. */
	if (why->code && !unread) {
		give_up_sides(j, j->sides.unread,
			      why->code == ERR_REFUSED
				      ? VERIFICATION_FAILED
				      : VERIFICATION_UNREADABLE,
			      TASK_REASON(j->context->spec, why));
		return;
	}
	unread |= j->sides.unread;
	if (unread)
		give_up_sides(j, unread, VERIFICATION_UNREADABLE,
			      "its rows cannot be read back");
}

static bool has_barrier_passed(const struct reconcile_job *j, uint64_t index)
{
	return barrier_has_passed(&run_of(j)->barrier, index);
}

/* -- progress -------------------------------------------------------------- */
/* Whenever the cursor has moved, all differences seen so far are before it. */
static void follow_cursor(struct reconcile_job *j)
{
	struct verify_run *run = run_of(j);
	const struct bytes cursor = value_buf_view(&j->cursor);

	if (run->is_cancelled || cursor.len == 0 ||
	    cursor.len > LIMIT_RECONCILE_CURSOR_BYTES ||
	    bytes_compare(cursor, value_buf_view(&run->cursor)) == 0)
		return;
	value_buf_set(&run->cursor, cursor);
	run->settled = run->found;
	run->has_progress = true;
}

static int64_t find_rested_us(const struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;

	return c->ports->wall_us(c->ports->ctx) +
	       read_budget_debt_us(&c->budget, READ_VERIFICATION,
				   context_now(c));
}

static void add_times(const struct reconcile_job *j,
		      Synod__Command__Verified__Table *report)
{
	struct verify_run *run = run_of(j);

	if (j->context->spec->level < LEVEL_READ_BUDGET)
		return;
	report->read_us = run->read_us + (uint64_t)j->figures.read_us;
	report->rested_us = run->rested_us = find_rested_us(j);
}

static bool has_unreported_rest(const struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const int64_t rested_us = find_rested_us(j);

	return c->spec->level >= LEVEL_READ_BUDGET &&
	       rested_us > run_of(j)->rested_us + LONG_REST_US &&
	       rested_us > c->ports->wall_us(c->ports->ctx) + LONG_REST_US;
}

static void report_progress(struct reconcile_job *j)
{
	struct verifier *v = j->context->verifier;
	Synod__Command__Verified__Table *report = verify_report_run(v, false);
	const size_t n_sides = j->sides.n ? j->sides.n : 1;

	report->n_rows = j->figures.n_read / n_sides;
	report->n_estimate = j->figures.n_estimate / n_sides;
	report->n_moving = j->figures.n_moving;
	add_times(j, report);
	v->progress_us = context_now(j->context) + PROGRESS_US;
	verify_outbox_step(v, true);
}

static bool has_run_long(const struct reconcile_job *j)
{
	return context_now(j->context) - run_of(j)->chosen_us >=
	       PROGRESS_FIRST_US;
}

/* A comparison without a cursor only reports that it is running. */
static bool is_progress_due(const struct reconcile_job *j)
{
	const struct verifier *v = j->context->verifier;

	return (v->run.has_progress || v->run.is_first ||
		has_unreported_rest(j)) &&
	       has_run_long(j) && context_now(j->context) >= v->progress_us &&
	       !v->outbox.sealed && verify_outbox_has_room(&v->outbox);
}

/* An API catches up by listing its records, within its rate limit. */
static int64_t wait_max_us(const struct reconcile_job *j)
{
	const struct verify_run *run = run_of(j);

	for (connection_set rest = run->barrier.behind; rest; rest &= rest - 1)
		if (catalog_uses_adapter(j->context->spec->catalog,
					 connection_first(rest)))
			return SCHEDULED_WAIT_US;
	return run->is_requested ? REQUESTED_WAIT_US : SCHEDULED_WAIT_US;
}

/* A scan that cannot be resumed is finished, since it might otherwise start
 * over in every window. */
static bool must_await_window(const struct reconcile_job *j)
{
	const struct verify_run *run = run_of(j);
	const struct task_ports *p = j->context->ports;
	const struct verification_settings settings =
		verification_settings_of(run->slot->table->sync);

	return !run->is_requested &&
	       (j->cursor.len || j->figures.n_read == 0) &&
	       !batching_is_open(&settings.window, p->wall_us(p->ctx));
}

static bool continue_run(struct reconcile_job *j)
{
	struct verify_run *run = run_of(j);
	const int64_t waited_us = barrier_step(&run->barrier, j->context);

	if (waited_us > wait_max_us(j))
		give_up_sides(
			j, run->barrier.behind, VERIFICATION_BEHIND,
			"replication lags too far behind to distinguish differences from changes in flight");
	follow_cursor(j);
	run->is_cancelled |= must_await_window(j);
	if (!run->is_cancelled && is_progress_due(j))
		report_progress(j);
	return !run->is_cancelled;
}

/* -- differences ----------------------------------------------------------- */
static void note_difference(struct verify_run *run, uint32_t first_id,
			    const struct compare_difference *found)
{
	const struct verification_difference d = {.key = found->key,
						  .present = found->present,
						  .differing = found->differing,
						  .digest = found->digest};
	/* A side that is not meant to have the row does not lack it. */
	const connection_set concerned = d.present | d.differing;
	const size_t len = run->differences.len;

	run->found.n_differing[verification_kind_of(d.present, concerned,
						    first_id)]++;
	if (run->n_listed >= LIMIT_DIFFERENCES)
		return;
	verification_difference_write(&run->differences, &d);
	const size_t bytes = run->differences.len - len;

	if (run->listed_bytes + bytes > LIMIT_DIFFERENCES_BYTES) {
		run->differences.len = len;
		return;
	}
	run->n_listed++;
	run->listed_bytes += bytes;
	run->found.bytes = run->differences.len;
}

/* A pause or a gap may have begun since the last look, and a barrier does not
 * wait for the changes that those hold back. */
static bool take_differences(struct reconcile_job *j,
			     struct reconcile_batch *batch)
{
	struct verify_run *run = run_of(j);
	const struct compare_difference *list = compare_differences(j->compare);

	follow_cursor(j);
	run->is_cancelled |= verifier_has_lost_side(j->context->verifier);
	for (size_t i = 0; i < batch->n && !run->is_cancelled; i++)
		note_difference(run, context_connection(j->context), &list[i]);
	return true;
}

/* -- the end --------------------------------------------------------------- */
static void report_result(struct reconcile_job *j)
{
	struct verifier *v = j->context->verifier;
	Synod__Command__Verified__Table *report = verify_report_run(v, true);

	verify_report_violation(v, compare_violation(j->compare));
	report->n_rows = compare_rows(j->compare, 0);
	report->n_moving = j->figures.n_moving;
	add_times(j, report);
	v->run.slot->failed = (struct verify_sides){0};
}

static void note_failure(struct reconcile_job *j)
{
	const size_t side = j->figures.side;
	const uint32_t id =
		side < j->sides.n
			? j->sides.list[side].table->side->connection_id
			: context_connection(j->context);

	give_up_sides(j, catalog_bit(id),
		      j->error.code == ERR_INVALID ? VERIFICATION_UNREADABLE
						   : VERIFICATION_FAILED,
		      TASK_REASON(j->context->spec, &j->error));
}

static void stop_run(struct verifier *v)
{
	v->run.phase = VERIFY_IDLE;
	v->has_more = true;
}

/* A parent that is missing during a load may only not have been read yet. The
 * table is then neither equal nor broken, and is verified after the load. */
static void defer_violation(struct reconcile_job *j)
{
	struct verify_run *run = run_of(j);

	if (run->may_lack_parents && compare_violation(j->compare)[0])
		run->is_cancelled = run->slot->awaits_parents = true;
}

static void end_run(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	const struct verify_run *run = run_of(j);

	if (outcome == RECONCILE_FINISHED && !run->is_cancelled)
		defer_violation(j);
	if (outcome == RECONCILE_FAILED)
		note_failure(j);
	if (outcome == RECONCILE_FINISHED && !run->is_cancelled)
		report_result(j);
	else if (run->has_progress && has_run_long(j) &&
		 !run->slot->n_reports &&
		 verify_outbox_has_room(&j->context->verifier->outbox))
		report_progress(j);
	stop_run(j->context->verifier);
}

/* The schedule has its own back-off, for each table. */
static void end_verify_round(struct reconcile_job *j)
{
	j->due_us = 0;
}

static void clear_run(struct reconcile_job *j)
{
	if (run_of(j)->phase == VERIFY_RUNNING)
		stop_run(j->context->verifier);
}

const struct reconcile_cause cause_verify = {
	.data_bytes = 1,
	.level = LEVEL_RECONCILE,
	.list = list_chosen,
	.begin = begin_run,
	.started = run_started,
	.is_valid = continue_run,
	.has_arrived = has_barrier_passed,
	.decide = take_differences,
	.end = end_run,
	.end_round = end_verify_round,
	.clear = clear_run,
};
