/* An idle task sends the rows of a batch to its target while the quorum is
 * still committing that batch, so that only COMMIT is left to do afterward
 * (docs/internals/design/speculation.md).
 *
 *   idle ─a pending batch─▶ sent ─decided as assumed─▶ commit
 *     ▲                      │
 *     └─roll back, and pause─┘ anything else, or not in time
 *
 * Until the entry is decided, the task's only trace of it is its group. */
#include "base/backoff.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"

enum {
	ROWS_MAX = 15,
	/* The pause after a rollback doubles with each one, and every commit
	 * halves it. */
	PAUSE_US_MIN = 100 * 1000,
	PAUSE_US_MAX = 10 * 1000 * 1000,
	/* Each entry that is declined has woken the task for nothing. */
	DECLINED_MAX = 8,
	DECLINED_PAUSE_US = 1000 * 1000,
};

/* -- the beginning --------------------------------------------------------- */
static void drop_group(struct apply *a)
{
	refill_set_delete_count(a, a->write->speculation.n_deletes);
	group_begin(&a->group, a->upto);
}

static void end_without_commit(struct apply *a, enum task_speculation result)
{
	struct speculation *s = &a->write->speculation;

	monitor_rolled_back(a, &a->write->attempt.group);
	drop_group(a);
	if (s->pause_us < PAUSE_US_MIN)
		s->pause_us = 0;
	s->pause_us = backoff_next(PAUSE_US_MIN, PAUSE_US_MAX, s->pause_us);
	s->resume_us = apply_now(a) + s->pause_us;
	a->ports->count(a->ports->ctx,
			&(struct task_count){.kind = TASK_COUNT_SPECULATED,
					     .speculation = result});
}

/* Reopens the target without counting a failure. If it is down, that fails. */
static int reconnect(struct err *e)
{
	return err_set(e, ERR_CLOSED,
		       "reconnecting after a speculative transaction; "
		       "no action is needed");
}

/* Sends the entry's rows. Returns like target_send(). */
static int send_entry(struct apply *a, const struct task_entry *entry)
{
	struct err e = {0};

	if (!plain_is_entry(a, entry, ROWS_MAX) ||
	    gather_add_entry(a, entry, &e) <= 0 ||
	    refill_delete_count(a) >= LIMIT_REFILL_ROWS_MIN ||
	    a->group.n_complete != a->group.n || !plain_is_group(a) ||
	    !write_prepare_plain(a, &a->write->attempt.group))
		return APPLY_DECLINED;
	return target_send(a, &a->write->attempt.group, SUBMIT_SPECULATE, &e);
}

static bool find_entry(struct apply *a, struct task_entry *out)
{
	const struct task_ports *p = a->ports;
	const struct speculation *s = &a->write->speculation;

	return a->spec->connector->apply.can_speculate && p->pending_batch &&
	       apply_now(a) >= s->resume_us && plain_is_task(a) &&
	       refill_allows_speculation(a) &&
	       (!p->has_lease || p->has_lease(p->ctx)) &&
	       p->pending_batch(p->ctx, a->group.at, out) &&
	       (out->index != s->index || out->term != s->term);
}

struct write_result speculation_begin(struct apply *a, int64_t wait_us,
				      struct err *e)
{
	struct speculation *s = &a->write->speculation;
	struct task_entry entry;

	if (!find_entry(a, &entry))
		return write_waits(wait_us);
	s->index = entry.index;
	s->term = entry.term;
	if (apply_decided(a) >= entry.index)
		return write_waits(0);
	s->n_deletes = refill_delete_count(a);
	const int rc = send_entry(a, &entry);

	if (rc < 0) {
		end_without_commit(a, TASK_SPECULATION_FAILED);
		reconnect(e);
		return write_fails();
	}
	if (rc == APPLY_DECLINED) {
		drop_group(a);
		if (++s->n_declined % DECLINED_MAX == 0)
			s->resume_us = apply_now(a) + DECLINED_PAUSE_US;
		return write_waits(wait_us);
	}
	s->n_declined = 0;
	a->write->flight = FLIGHT_SPECULATIVE;
	s->until_us = apply_now(a) + SPECULATION_WAIT_US;
	return write_waits(0);
}

/* -- the end --------------------------------------------------------------- */
enum decision { DECISION_PENDING, DECISION_AS_ASSUMED, DECISION_OTHER };

/* The decided log is read exactly as GATHER would read it. Entries with the
 * same index and term have the same content. */
static enum decision read_decision(struct apply *a)
{
	const struct speculation *s = &a->write->speculation;
	struct task_entry entry;
	struct err e = {0};
	uint64_t upto = 0;
	const int rc = holding_next_entry(a, a->upto, &entry, &upto, &e);

	if (rc == 0 && upto < s->index)
		return DECISION_PENDING;
	return rc > 0 && entry.index == s->index && entry.term == s->term &&
			       !entry.outcome.len && !holding_is_active(a) &&
			       plain_is_group(a)
		       ? DECISION_AS_ASSUMED
		       : DECISION_OTHER;
}

static int roll_back(struct apply *a, enum task_speculation result,
		     struct err *e)
{
	const int rc = a->spec->connector->apply.abort(a->handle, e);

	end_without_commit(a, result);
	return rc ? reconnect(e) : 0;
}

/* From here on it is an ordinary write of a committed entry, whose time and
 * errors count. */
static int commit_group(struct apply *a, struct err *e)
{
	struct speculation *s = &a->write->speculation;

	a->write->attempt.from_us = apply_now(a);
	a->converted_us = 0;
	monitor_sending(a, &a->write->attempt.group);
	breaker_call_begin(a);
	const int rc = a->spec->connector->apply.commit(a->handle, e);

	breaker_call_end(a);
	if (rc) {
		end_without_commit(a, TASK_SPECULATION_FAILED);
		return rc < 0 ? rc : 0;
	}
	s->pause_us /= 2;
	a->ports->count(a->ports->ctx,
			&(struct task_count){
				.kind = TASK_COUNT_SPECULATED,
				.speculation = TASK_SPECULATION_COMMITTED});
	return 1;
}

int speculation_step(struct apply *a, int64_t *wait_us, struct err *e)
{
	const enum decision decision = read_decision(a);
	const int64_t left_us = a->write->speculation.until_us - apply_now(a);

	*wait_us = 0;
	if (decision == DECISION_AS_ASSUMED)
		return commit_group(a, e);
	if (decision == DECISION_OTHER)
		return roll_back(a, TASK_SPECULATION_MISMATCH, e);
	if (left_us <= 0)
		return roll_back(a, TASK_SPECULATION_TIMEOUT, e);
	*wait_us = left_us;
	return 0;
}
