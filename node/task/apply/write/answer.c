/* Handles the target's answer to a write. A commit advances all stages. After a
 * rejection, each remedy that could still write the rows is tried before any of
 * them becomes a dead letter. */
#include "base/check.h"
#include "base/log.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"

/* -- a commit -------------------------------------------------------------- */
static void count_applied(struct apply *a, struct task_count *count,
			  int64_t took_us)
{
	int64_t wall_us = a->ports->wall_us(a->ports->ctx);
	const int64_t late_us = schedule_late_us(a, count->stamp_us);

	count->kind = TASK_COUNT_APPLIED;
	for (size_t i = 0; i < a->group.n && !count->has_changes; i++)
		count->has_changes =
			a->group.rows[i].change.op != CHANGE_READ &&
			a->group.rows[i].change.op != CHANGE_SPAN;
	count->took_us = took_us;
	count->converted_us = a->converted_us;
	a->converted_us = 0;
	count->index = a->group.complete_index;
	if (count->stamp_us && wall_us > late_us)
		count->lag_us = wall_us - late_us;
	a->ports->count(a->ports->ctx, count);
}

static void count_replayed(const struct apply *a)
{
	uint64_t n = a->large.n_replayed + a->group.n_replayed;

	if (n)
		task_count(a->ports, TASK_COUNT_REPLAYED, n);
}

/* APIs and event targets hold no locks, and every group costs them round trips
 * however small it is. Their groups may therefore take longer. */
static void pace_group(struct apply *a, size_t n, int64_t took_us)
{
	enum { PATIENCE = 10, DOCUMENTS_MIN = 200 };
	bool is_patient = apply_uses_adapter(a) || apply_wants_events(a);

	group_pace(&a->group, n, is_patient ? took_us / PATIENCE : took_us);
	/* The time of a document store may have gone into a majority commit or
	 * into retries for one hot document, which fewer rows do not shorten.
	 */
	if (a->spec->connector->traits.has_documents &&
	    a->group.rows_max < DOCUMENTS_MIN)
		a->group.rows_max = DOCUMENTS_MIN;
}

void write_end_group(struct apply *a, size_t n, int64_t from_us)
{
	const struct large *l = &a->large;
	const bool was_status_cleared = l->reported_us || target_has_warning(a);
	struct task_count count = {
		.n = n + l->n_rows + a->group.n_written,
		.bytes = a->group.arena.used_bytes + l->n_bytes,
		.stamp_us = a->group.stamp_us,
	};

	if (l->stamp_us > count.stamp_us)
		count.stamp_us = l->stamp_us;
	if (l->is_on)
		from_us = l->from_us;
	else
		pace_group(a, n, apply_now(a) - from_us);
	a->write->is_fresh = false;
	a->written_us = apply_now(a);
	breaker_written(a);
	count_applied(a, &count, apply_now(a) - from_us);
	count_replayed(a);
	dlq_written(a, count.n);
	/* Status has one message, so the stages must report theirs again. */
	if (was_status_cleared) {
		task_report(a->ports, NULL, NULL);
		sequences_reset(a);
	}
	refill_written(a, was_status_cleared);
	target_clear_warning(a);
	gather_written(a);
	monitor_written(a, n);
	if (a->write->large_us || a->group.arena.used_bytes > TASK_LARGE_BYTES)
		a->write->large_us = apply_now(a);

	/* This comes last, because the stages above need the old position and
	 * the group's rows. */
	a->applied = a->group.complete_index;
	if (a->upto < a->applied)
		a->upto = a->applied;
	apply_note_progress(a);
	large_clear(a);
}

static int64_t attempt_us(const struct apply *a)
{
	return apply_now(a) - a->write->attempt.from_us;
}

static int take_success(struct apply *a, struct err *e)
{
	const struct write_attempt *attempt = &a->write->attempt;

	if (net_current_phase(a) == NET_WRITING)
		group_pace(&a->group, attempt->group.n, attempt_us(a));
	if (piece_has_next(a)) {
		stall_note_work(&a->stall);
		keyless_cascade_written(&a->write->cascades);
		return piece_written(a, attempt->group.n, e);
	}
	write_end_group(a, attempt->group.n, attempt->from_us);
	return 0;
}

/* -- rejected rows --------------------------------------------------------- */
/* Only the ordered path knows which change is to blame. */
bool write_abandon_net_batch(struct apply *a,
			     const struct apply_rejects *rejects,
			     const struct err *e)
{
	const struct catalog *catalog = a->spec->catalog;

	return net_give_up(a, rejects->n ? SCRUB_TEXT(catalog, ERR_DATA,
						      rejects->list[0].text)
					 : SCRUB(catalog, e));
}

/* A column may have been widened, or an enum extended, since the target was
 * opened. A rejection by the cached schema therefore counts only if it is
 * repeated in a new session. */
static bool has_stale_schema(struct apply *a,
			     const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n && !a->write->is_fresh; i++)
		if (rejects->list[i].is_remembered) {
			a->write->is_fresh = true;
			return true;
		}
	return false;
}

/* Returns true if the target has to roll back, because its locks would block a
 * migration. The wait covers all entries of the transaction, so that is
 * necessary only once. */
static bool blocks_migration(struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	const bool has_awaited = write_remedies(a)->has_awaited_schema;

	write_remedies(a)->has_awaited_schema = a->large.is_on;
	return !has_awaited && large_may_keep_pieces(a) && sync &&
	       sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE;
}

/* The source may have dropped the constraint, or added the label or partition.
 * Returns true if the target's schema has followed it meanwhile, or if the
 * session has failed. Both need a new session. */
static bool follows_migration(struct apply *a,
			      const struct apply_rejects *rejects)
{
	bool is_refused = rejects->n == 0;

	for (size_t i = 0; i < rejects->n; i++)
		is_refused |= rejects->list[i].verdict == APPLY_REFUSED;
	if (!is_refused || !a->ports->await_schema)
		return false;
	if (blocks_migration(a) && rejects->is_still_open) {
		struct err e = {0};

		large_rolled_back(a);
		if (target_roll_back(a, &e))
			return true;
	}
	return a->ports->await_schema(a->ports->ctx, a->group.complete_index,
				      &a->write->schema_generation);
}

/*
 * A source that does not enforce a foreign key can replace a row and keep its
 * children. Returns true if the next attempt updates such rows in place.
 */
static bool omit_optional_deletes(struct apply *a,
				  const struct apply_rejects *rejects)
{
	struct remedies *r = write_remedies(a);

	if (!r->has_optional_deletes || r->omits_optional_deletes ||
	    a->large.is_refused)
		return false;
	for (size_t i = 0; i < rejects->n; i++)
		r->omits_optional_deletes |=
			a->sent[rejects->list[i].row].change.op ==
			CHANGE_DELETE;
	if (r->omits_optional_deletes && a->large.is_on)
		large_rolled_back(a);
	return r->omits_optional_deletes;
}

/* The group is written again when the ledger has these dead letters. */
static struct write_result
make_dead_letters(struct apply *a, const struct apply_rejects *rejects,
		  int64_t took_us, struct err *e)
{
	CHECK(rejects->n > 0);
	if (dlq_check_capacity(a, "the target rejected a row", e))
		return write_fails();
	if (a->large.is_on && !a->large.is_refused)
		large_retry_piece(a, rejects);
	else if (!a->large.is_on && rejects->list[0].code != ERR_RULE)
		pace_group(a, a->group.n_complete, took_us);
	const int rc = truncate_expand(a, rejects, e);

	if (rc < 0)
		return write_fails();
	if (rc == 0)
		dlq_take_rejects(a, rejects);
	dlq_commit(a);
	return write_waits(APPLY_WAIT_US);
}

/* Only the first remedy that applies is used, because it may change the group
 * and so invalidate the rejects. The next attempt shows what is left. */
static struct write_result
take_rejects(struct apply *a, struct apply_rejects *rejects, struct err *e)
{
	/* The same rows may succeed in another form, or with another schema. */
	if (absent_retry(a, rejects) || conflict_retry(a, rejects))
		return write_waits(0);
	if (has_stale_schema(a, rejects))
		return write_reopens();
	if (omit_optional_deletes(a, rejects))
		return write_waits(0);
	if (follows_migration(a, rejects))
		return write_reopens();

	/* They may need rows that come later in the log. */
	if (load_txn_begin(a, rejects) ||
	    gather_extend(a, rejects, attempt_us(a)))
		return write_waits(0);

	/* The task's own reordering or batching may be to blame. */
	const int64_t took_us = attempt_us(a);

	for (size_t i = 0; i < rejects->n; i++)
		CHECK(rejects->list[i].row < a->group.n_complete);
	if (holding_check_order(a, rejects, e))
		return write_fails();
	if (refill_reorder(a, rejects) || refill_separate_sweep(a, rejects) ||
	    interval_give_up(a))
		return write_waits(0);
	if (rejects->n)
		return make_dead_letters(a, rejects, took_us, e);

	/* The commit was rejected, and the target has named no row. */
	if (load_txn_give_up(a) || large_check_pieces(a) || large_give_up(a, e))
		return write_waits(0);
	return write_fails();
}

/* -- other errors ---------------------------------------------------------- */
/* A document store limits the size and duration of a transaction, so trying it
 * again as a whole would stall the sync for good. Each piece still commits with
 * its checkpoint. Fails if the transaction cannot be made smaller. */
static struct write_result
split_transaction(struct apply *a, const struct apply_rejects *rejects,
		  const struct err *e)
{
	if (write_abandon_net_batch(a, rejects, e))
		return write_reopens();
	const bool is_sweep = refill_separate_sweep(a, rejects);

	if (!is_sweep && a->large.end <= a->cut_upto)
		return write_fails();
	if (!is_sweep)
		a->cut_upto = a->large.end;
	log_event(
		LOG_WARN, "transaction_split", "connection=%s why=%s",
		LOG_Q(catalog_name(a->spec->catalog, apply_connection(a), "")),
		LOG_Q(SCRUB(a->spec->catalog, e)));
	return is_sweep ? write_waits(0) : write_reopens();
}

static struct write_result dispatch_answer(struct apply *a, int code,
					   struct apply_rejects *rejects,
					   struct err *e)
{
	const size_t n = a->write->attempt.group.n;

	if (code == ERR_DATA)
		monitor_rejected(a, &a->write->attempt.group);
	if (code == ERR_DATA && write_abandon_net_batch(a, rejects, e))
		return write_reopens();
	if (code == ERR_LIMIT && a->large.is_on &&
	    a->spec->connector->traits.has_documents)
		return split_transaction(a, rejects, e);
	/* Fewer rows are less likely to collide with the application again. */
	if (code == ERR_BUSY && !a->large.is_on && n &&
	    attempt_us(a) > (int64_t)LIMIT_APPLY_GROUP_MS * 1000)
		group_pace(&a->group, n, attempt_us(a));
	if (code == 0)
		code = take_success(a, e);
	transform_rejects(a, rejects);
	overwrite_suspect(a, rejects);
	if (code == ERR_DATA)
		return take_rejects(a, rejects, e);
	return code ? write_fails() : write_waits(0);
}

struct write_result write_take_answer(struct apply *a, int code,
				      struct apply_rejects *rejects,
				      struct err *e)
{
	struct write_result result = dispatch_answer(a, code, rejects, e);

	/* A remedy has given up the pieces that the target had kept. */
	if (result.action == WRITE_WAIT && rejects->is_still_open &&
	    !a->large.has_begun && target_roll_back(a, e))
		result = write_fails();
	apply_rejects_clear(rejects);
	return result;
}
