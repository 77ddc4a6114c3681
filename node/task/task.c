#include "node/task/task.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/tasks/breaker.h"
#include "connectors/common/tracking/tracking.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/limits.h"

/* -- errors ---------------------------------------------------------------- */
void task_retry_init(struct task_retry *r, uint64_t seed)
{
	*r = (struct task_retry){
		.policy.retry = {(int64_t)TASK_RETRY_MS_MIN * 1000,
				 (int64_t)TASK_RETRY_MS_MAX * 1000}};
	rng_init(&r->rng, seed);
}

void task_retry_expect_failover(struct task_retry *r,
				const struct task_spec *spec)
{
	const Synod__Definition__Connection *c =
		catalog_connection(spec->catalog, task_connection(spec->id));

	for (size_t i = 0; c && i < c->n_options; i++)
		if (strcmp(c->options[i]->name, "host") == 0 &&
		    strchr(c->options[i]->value, ','))
			r->policy.retry.max_us =
				(int64_t)TASK_RETRY_MS_FAILOVER * 1000;
}

void task_retry_tune(struct task_retry *r, const Synod__Definition__Sync *sync)
{
	struct circuit_policy *p = &r->policy;

	r->is_tuned = sync->retry != NULL;
	if (sync->retry)
		p->retry = (struct circuit_pause){
			(int64_t)sync->retry->first_ms * 1000,
			(int64_t)sync->retry->max_ms * 1000};
	if (!breaker_of(sync))
		return;
	p->open_after = sync->breaker->open_after;
	p->probe.first_us = (int64_t)sync->breaker->probe_ms * 1000;
	p->probe.max_us = p->probe.first_us > p->retry.max_us
				  ? p->probe.first_us
				  : p->retry.max_us;
}

void task_retry_succeeded(struct task_retry *r)
{
	circuit_succeed(&r->circuit);
}

static enum task_state state_after(int code)
{
	switch (code) {
	case ERR_FENCED:
		return TASK_ENDED;
	case ERR_PERMISSION:
	case ERR_TLS:
	case ERR_SCHEMA:
	case ERR_GAP:
	case ERR_DATA:
	case ERR_INVALID:
	case ERR_LIMIT:
	case ERR_NOTFOUND:
	case ERR_FORMAT:
	case ERR_CORRUPT:
		return TASK_BLOCKED;
	default:
		return TASK_RETRYING;
	}
}

enum task_state task_state_hindered(int code)
{
	return state_after(code) == TASK_BLOCKED ? TASK_BLOCKED : TASK_RETRYING;
}

static bool is_transient(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_BUSY ||
	       code == ERR_CLOSED || code == ERR_REFUSED || code == ERR_CHANGED;
}

enum task_state task_retry_failed(struct task_retry *r, int code,
				  int64_t now_us)
{
	const enum task_state state = state_after(code);
	const int64_t odd_us = (int64_t)TASK_RETRY_MS_ODD * 1000;
	const int64_t blocked_us = (int64_t)TASK_BLOCKED_MS * 1000;
	struct circuit_policy policy = r->policy;

	if (!is_transient(code) && policy.retry.first_us < odd_us)
		policy.retry.first_us = odd_us;
	circuit_fail(&r->circuit, &policy, now_us);
	int64_t wait_us = r->circuit.due_us - now_us;
	const bool has_backoff = state != TASK_BLOCKED || r->is_tuned;

	/* Half of a backoff is random, so that tasks that failed together do
	 * not come back together. */
	if (!r->circuit.is_open)
		wait_us = has_backoff ? rng_range(&r->rng, wait_us / 2, wait_us)
				      : 0;
	if (state == TASK_BLOCKED && wait_us < blocked_us)
		wait_us = blocked_us;
	r->circuit.due_us = now_us + wait_us;
	return state;
}

bool task_is_of_table(int code)
{
	return code == ERR_SCHEMA || code == ERR_PERMISSION;
}

void task_propose_pause(const struct task_spec *spec,
			const struct task_ports *ports,
			Synod__Command__Pause *p, uint64_t ticket)
{
	p->is_paused = true;
	p->time_us = ports->wall_us(ports->ctx);
	if (spec->level < LEVEL_SUBJECTS) {
		p->code = 0;
		p->column = command_text("");
	}
	if (spec->level < LEVEL_CAUSES)
		p->has_column = false;
	task_propose(ports, &p->base, ticket);
}

const char *task_hint(const struct err *e)
{
	if (advice_has_step(e->text))
		return NULL;
	switch (e->code) {
	case ERR_NETWORK:
	case ERR_TIMEOUT:
		return "synodctl connection test NAME  # checks that the "
		       "system is running and reachable from this node";
	case ERR_PERMISSION:
	case ERR_TLS:
		return "synodctl connection test NAME  # shows what is "
		       "missing; correct the user, secret or privileges";
	case ERR_SCHEMA:
		return TASK_HINT_PLAN
			"shows what changed; config apply accepts the change "
			"and reloads the table";
	case ERR_GAP:
		return TASK_HINT_RESUME;
	case ERR_INVALID:
		return TASK_HINT_PLAN
			"checks the definition against its systems";
	case ERR_FORMAT:
		return "synodctl doctor  # all nodes should run the same "
		       "version";
	default:
		return NULL;
	}
}

const char *task_state_name(enum task_state state)
{
	static const char *const names[] = {
		[TASK_STARTING] = "starting", [TASK_RUNNING] = "running",
		[TASK_RETRYING] = "retrying", [TASK_BLOCKED] = "blocked",
		[TASK_ENDED] = "ended",
	};

	return state < TASK__STATES ? names[state] : "unknown";
}

size_t task_apart_min(const struct task_spec *spec)
{
	if (spec->level < LEVEL_CARGO)
		return 0;
	return spec->apart_min ? spec->apart_min : LIMIT_APART_BYTES;
}

int64_t task_cargo_us(size_t bytes)
{
	const int64_t least_per_s = 4 << 20;

	return (int64_t)bytes * 1000000 / least_per_s;
}

/* -- the ports ------------------------------------------------------------- */
int task_propose(const struct task_ports *ports, const ProtobufCMessage *body,
		 uint64_t ticket)
{
	struct blob *sealed = command_seal_body(body);
	int rc = ports->propose(ports->ctx, sealed, ticket);

	blob_unref(sealed);
	return rc;
}

void task_report(const struct task_ports *ports, const struct err *e,
		 const char *hint)
{
	ports->report(ports->ctx, TASK_RUNNING, e, hint);
}

void task_event(const struct task_ports *ports, const char *type,
		const struct err_subject *about, const char *fmt, ...)
{
	char text[TASK_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	if (ports->event)
		ports->event(ports->ctx, type, text, about);
}

void task_count(const struct task_ports *ports, enum task_count_kind kind,
		uint64_t n)
{
	ports->count(ports->ctx, &(struct task_count){.kind = kind, .n = n});
}

uint64_t task_position(const struct task_ports *ports, uint32_t connection_id,
		       struct value_buf *out)
{
	return ports->position(ports->ctx, task_capture_id(connection_id), out);
}

const struct connector *task_connector(const struct task_spec *spec,
				       const struct task_ports *ports,
				       uint32_t connection_id)
{
	const Synod__Definition__Connection *c =
		catalog_connection(spec->catalog, connection_id);

	if (!c || !ports->connector)
		return NULL;
	return tracking_connector(ports->connector(ports->ctx, c->type), c);
}
