/* The circuit breaker decides what counts as a failure or a success of the
 * target, and replicates its state (base/circuit.h) through the log. It only
 * delays attempts. Changes wait in the log meanwhile.
 *
 * The task proposes its circuit until the replicated one is the same, and never
 * waits for that. A new owner continues from the replicated one and probes at
 * once, because it may have a working route. Only a success closes the
 * circuit. */
#include "cluster/core/tasks/breaker.h"
#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/security/scrub.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"

enum {
	LOOK_US = 100 * 1000,    /* for the result of a proposal */
	RESEND_US = 1000 * 1000, /* it may have been lost */
};

static const char slow_reason[] = "a write took longer than `breaker.slow`";

static int64_t slow_us(const struct apply *a)
{
	return a->target->breaker.settings
		       ? (int64_t)a->target->breaker.settings->slow_ms * 1000
		       : 0;
}

/* -- replication ----------------------------------------------------------- */
static void adopt(struct apply *a, const struct task_breaker *known)
{
	struct circuit *c = &a->target->retry.circuit;

	c->is_open = known->is_open;
	c->n_failures = known->n_failures;
	c->n_probes = known->n_probes;
}

void breaker_init(struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	if (!sync)
		return;
	task_retry_tune(&a->target->retry, sync);
	a->target->breaker.settings = breaker_of(sync);
	if (!a->target->breaker.settings || !a->ports->breaker)
		return;
	const struct task_breaker known = a->ports->breaker(a->ports->ctx);

	adopt(a, &known);
	a->target->breaker.is_fallback =
		known.is_fallback && sync->breaker->fallback;
}

static Synod__Command__Circuit command_after(const struct apply *a,
					     const struct task_breaker *known)
{
	Synod__Command__Circuit body;

	synod__command__circuit__init(&body);
	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	body.base_version = known->version;
	body.is_fallback = known->is_fallback;
	body.time_us = body.probe_us = a->ports->wall_us(a->ports->ctx);
	return body;
}

static void propose(struct apply *a, const struct task_breaker *known)
{
	const struct circuit *c = &a->target->retry.circuit;
	Synod__Command__Circuit body = command_after(a, known);
	const int64_t now_us = apply_now(a);

	body.is_open = c->is_open;
	body.is_fallback = a->target->breaker.is_fallback;
	body.n_failures = c->n_failures;
	body.n_probes = c->n_probes;
	body.probe_us += circuit_wait_us(c, &a->target->retry.policy, now_us);
	if (c->is_open && !known->is_open)
		body.reason = a->target->breaker.reason;
	if (task_propose(a->ports, &body.base, ++a->last_ticket))
		return;
	a->target->breaker.sent_version = known->version;
	a->target->breaker.resend_us = now_us + RESEND_US;
}

int64_t breaker_step(struct apply *a, int64_t wait_us)
{
	const struct circuit *c = &a->target->retry.circuit;
	struct breaker *b = &a->target->breaker;

	if (!b->settings || !a->ports->breaker)
		return wait_us;
	const struct task_breaker known = a->ports->breaker(a->ports->ctx);

	/* The node opened it during a write, or this task did before it was
	 * restarted in the same epoch. */
	if (known.is_open && !c->is_open && !b->has_succeeded)
		adopt(a, &known);
	/* A fallback is recorded even if it was over within one step. */
	if (known.is_fallback && b->has_succeeded)
		b->is_fallback = breaker_is_fallback(a);
	if (known.is_open == c->is_open && known.n_failures == c->n_failures &&
	    known.is_fallback == b->is_fallback)
		return wait_us;
	if (known.version != b->sent_version || apply_now(a) >= b->resend_us)
		propose(a, &known);
	return wait_us < LOOK_US ? wait_us : LOOK_US;
}

bool breaker_is_overdue(struct apply *a, const struct task_breaker *known,
			Synod__Command__Circuit *out)
{
	const int64_t overdue_us = atomic_load(&a->target->breaker.overdue_us);

	if (!overdue_us || known->is_open || apply_now(a) < overdue_us)
		return false;
	*out = command_after(a, known);
	out->is_open = true;
	out->n_failures = a->target->breaker.settings->open_after;
	out->reason = command_text(slow_reason);
	return true;
}

/* -- slow writes ----------------------------------------------------------- */
void breaker_call_begin(struct apply *a)
{
	const struct circuit *c = &a->target->retry.circuit;
	struct breaker *b = &a->target->breaker;

	b->is_fallback |= breaker_is_fallback(a);
	if (!slow_us(a))
		return;
	const int64_t n_left =
		(int64_t)b->settings->open_after - c->n_failures - b->n_slow;

	b->call_us = apply_now(a);
	if (!c->is_open)
		atomic_store(&b->overdue_us,
			     b->call_us +
				     slow_us(a) * (n_left > 1 ? n_left : 1));
}

void breaker_call_end(struct apply *a)
{
	struct breaker *b = &a->target->breaker;
	const int64_t limit_us = slow_us(a);

	if (!limit_us)
		return;
	atomic_store(&b->overdue_us, 0);
	const int64_t n = b->n_slow + (apply_now(a) - b->call_us) / limit_us;

	b->n_slow = n < b->settings->open_after ? (uint32_t)n
						: b->settings->open_after;
	if (b->n_slow)
		b->has_succeeded = false;
}

int64_t breaker_rest_us(struct apply *a)
{
	if (!a->target->breaker.is_resting)
		return 0;
	const int64_t wait_us =
		circuit_wait_us(&a->target->retry.circuit,
				&a->target->retry.policy, apply_now(a));

	a->target->breaker.is_resting = wait_us > 0;
	return wait_us;
}

/* -- results --------------------------------------------------------------- */
enum task_state breaker_failed(struct apply *a, int code, const char *reason)
{
	struct breaker *b = &a->target->breaker;
	enum task_state state =
		task_retry_failed(&a->target->retry, code, apply_now(a));

	for (; b->n_slow > 1 && !a->target->retry.circuit.is_open; b->n_slow--)
		state = task_retry_failed(&a->target->retry, code,
					  apply_now(a));
	b->n_slow = 0;
	b->has_succeeded = false;
	if (b->settings)
		advice_copy(b->reason, sizeof b->reason,
			    SCRUB_TEXT(a->spec->catalog, code, reason));
	return state;
}

void breaker_hindered(struct apply *a, const struct err *e)
{
	if (a->target->breaker.settings &&
	    apply_now(a) >= a->target->retry.circuit.due_us)
		breaker_failed(a, ERR_BUSY, e->text);
}

static void succeed(struct apply *a)
{
	task_retry_succeeded(&a->target->retry);
	a->target->breaker.has_succeeded = true;
	a->target->breaker.n_slow = 0;
}

void breaker_written(struct apply *a)
{
	if (!a->target->breaker.n_slow) {
		succeed(a);
		return;
	}
	breaker_failed(a, ERR_BUSY, slow_reason);
	a->target->breaker.is_resting = a->target->retry.circuit.is_open;
}

/*
 * An idle target counts as a success, or rare failures would add up over time.
 */
void breaker_idle(struct apply *a)
{
	if (a->target->breaker.settings || a->target->retry.is_tuned)
		succeed(a);
}

void breaker_dry_run_succeeded(struct apply *a)
{
	task_retry_succeeded(&a->target->retry);
}

int64_t breaker_retry_us(const struct apply *a)
{
	const int64_t left_us = a->target->retry.circuit.due_us - apply_now(a);

	return left_us > 0 ? left_us : 0;
}

bool breaker_is_healthy(const struct apply *a)
{
	const struct circuit *c = &a->target->retry.circuit;

	return !c->is_open && !c->n_failures;
}

void breaker_set_fallback(struct apply *a, bool is_in_effect)
{
	a->target->is_far_behind = is_in_effect;
}

bool breaker_is_fallback(const struct apply *a)
{
	return a->target->is_far_behind;
}
