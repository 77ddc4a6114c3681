/* Handles failed calls. A failure blocks only the reads or only the writes of
 * one table. The adapter reports it and retries with a back-off. It stays open,
 * because closing would make the outcome of every write in progress unknown. */
#include <stdarg.h>
#include <stdio.h>

#include "base/backoff.h"
#include "connectors/common/adapter/inner.h"

enum {
	RETRY_MIN_US = 50 * 1000,
	RETRY_MAX_US = 6400 * 1000,
	FAILURES_REPORTED = 3, /* for errors that are usually transient */
	/*
	 * A pause longer than the first limit is stored for the next owner. One
	 * longer than the second is reported to the user.
	 */
	REST_KEPT_US = 200 * 1000,
	REST_REPORTED_US = 3 * 1000 * 1000,
	/*
	 * At most EVENTS_MAX events are reported in EVENTS_US, because a load
	 * may cause one for each record.
	 */
	EVENTS_MAX = 10,
	EVENTS_US = 60 * 1000 * 1000
};

struct service_call adapter_call(struct adapter *c, const struct resource *s)
{
	return (struct service_call){.table = s->place,
				     .until_us =
					     adapter_now(c) + ADAPTER_SLICE_US,
				     .arena = &c->turn,
				     .purpose = c->purpose};
}

/* Pauses the whole connection, because the API asks for it or does not
 * respond. */
static void pause_connection(struct adapter *c, const struct err *e)
{
	struct capture_requests figures = {0};

	c->service.figures(c->service.ctx, &figures);
	const int64_t rest_us =
		figures.rest_us > RETRY_MIN_US ? figures.rest_us : RETRY_MIN_US;

	c->rest_us = adapter_now(c) + rest_us;
	if (rest_us > REST_KEPT_US && !figures.is_circuit_open) {
		c->rest_wall_us = adapter_wall(c) + rest_us;
		c->has_moved = true;
	}
	if (rest_us > REST_REPORTED_US || figures.is_circuit_open)
		c->resting = *e;
}

bool adapter_problem_take(struct adapter *c, struct call_problem *t, int rc,
			  const struct err *e)
{
	if (rc >= 0) {
		t->n_failures = 0;
		t->err.code = c->resting.code = 0;
		return true;
	}
	if (rc == ERR_CLOSED) {
		c->is_stopping = true;
		return false;
	}
	if (rc == ERR_BUSY) {
		pause_connection(c, e);
		return false;
	}
	const unsigned n = ++t->n_failures;

	t->due_us =
		adapter_now(c) + backoff_delay(RETRY_MIN_US, RETRY_MAX_US, n);
	if (n >= FAILURES_REPORTED || (rc != ERR_NETWORK && rc != ERR_TIMEOUT))
		t->err = *e;
	return false;
}

bool adapter_may_read(struct adapter *c, const struct resource *s)
{
	return adapter_is_due(c, c->rest_us) &&
	       adapter_is_due(c, s->problems[CALL_PROBLEM_READS].due_us);
}

int adapter_read_one(struct adapter *c, const struct resource *s,
		     struct service_record *r)
{
	struct err e = {0};
	int rc = 0;

	while (rc == 0 && r->state == RECORD_UNASKED) {
		const struct service_call call = adapter_call(c, s);

		rc = translator_get(&c->translator, &call, r, 1, &e);
	}
	c->is_stopping |= rc == ERR_CLOSED;
	return rc;
}

int adapter_read_isolate(struct adapter *c, struct resource *s,
			 struct service_record *records, size_t n, int rc)
{
	bool is_isolated = false;

	for (size_t i = 0; rc == ERR_PERMISSION && i < n; i++) {
		struct service_record *r = &records[i];

		if (r->state != RECORD_UNASKED || !r->is_forbidden)
			continue;
		if (!adapter_observe_is_readable(c, s, r))
			return rc;
		/* The permission may have been restored in the meantime. */
		r->is_forbidden = false;
		if (adapter_read_one(c, s, r) && !r->is_forbidden)
			return rc;
		if (r->is_forbidden)
			r->state = RECORD_NAMED;
		is_isolated = true;
	}
	return is_isolated ? 0 : rc;
}

bool adapter_read(struct adapter *c, struct resource *s,
		  struct service_record *records, size_t n)
{
	const struct service_call call = adapter_call(c, s);
	struct err e = {0};
	const int rc = adapter_read_isolate(
		c, s, records, n,
		translator_get(&c->translator, &call, records, n, &e));

	if (records[0].state == RECORD_WHOLE &&
	    !(s->sources && s->table->can_list))
		s->problems[CALL_PROBLEM_GONE].err.code = 0;
	/* A call that sent no request must not reset the failure count. */
	return (rc == 0 && records[0].state == RECORD_UNASKED) ||
	       adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc,
				    &e);
}

bool adapter_read_all(struct adapter *c, struct resource *s,
		      struct service_record *records, size_t n)
{
	for (size_t at = 0, end; at < n; at++) {
		while (records[at].state == RECORD_UNASKED) {
			for (end = at; end < n && !records[end].state;)
				end++;
			if (!adapter_read(c, s, records + at, end - at))
				return false;
		}
	}
	return true;
}

/* -- reporting problems ---------------------------------------------------- */
const struct err *adapter_problem_of(const struct adapter *c,
				     const struct resource *s)
{
	if (c->resting.code)
		return &c->resting;
	for (size_t k = 0; k < CALL_PROBLEM__N; k++)
		for (size_t i = 0; i < c->n_resources; i++)
			if (c->resources[i].problems[k].err.code &&
			    (!s || s == &c->resources[i]))
				return &c->resources[i].problems[k].err;
	return NULL;
}

static const char *hint_of_problem(struct adapter *c, const struct err *e)
{
	struct capture_requests figures = {0};

	c->service.figures(c->service.ctx, &figures);
	if (e->code == ERR_BUSY && figures.is_circuit_open)
		return "check that the API is up and reachable from this node; "
		       "Synod retries automatically";
	if (e->code == ERR_BUSY)
		return "no action is needed; Synod retries automatically. "
		       "If this happens often, lower the connection's limit";
	if (e->code == ERR_CHANGED)
		return "nothing is deleted for now. "
		       "If the account lost a permission, restore it; "
		       "if the records were really deleted, "
		       "raise the table's max_deletes and run synodctl config apply";
	if (e->code == ERR_PERMISSION)
		return "synodctl connection test NAME  "
		       "# check the token and its permissions; "
		       "Synod then resumes automatically";
	return "synodctl connection test NAME  # Synod retries automatically";
}

static const char *hint_of_warning(const struct adapter *c, const struct err *e)
{
	for (size_t i = 0; i < c->n_resources; i++)
		for (size_t k = 0; k < CALL_PROBLEM__N; k++)
			if (e == &c->resources[i].problems[k].err)
				return c->resources[i].problems[k].hint;
	return NULL;
}

static void warn_of_quota(struct adapter *c)
{
	struct call_problem *t = &c->resources[0].problems[CALL_PROBLEM_QUOTA];
	struct capture_requests figures = {0};

	c->service.figures(c->service.ctx, &figures);
	t->err.code = 0;
	t->hint =
		"no action is needed if the use falls; "
		"otherwise raise the quota, or reduce the requests of the account's other programs";
	if (figures.waits_for_quota)
		err_set(&t->err, ERR_CHANGED,
			"the account has used %llu%% of the API's daily quota; "
			"verification waits from 80%%, loads from 90%%, and changes slow down from 95%%",
			(unsigned long long)(100 * figures.quota.used /
					     figures.quota.limit));
}

void adapter_problem_report(struct adapter *c)
{
	static const struct err none;

	if (c->n_resources)
		warn_of_quota(c);
	const struct err *e = adapter_problem_of(c, NULL);
	const struct capture_callbacks *callbacks = &c->setup.callbacks;

	if (!e)
		e = &none;
	if (e->code == c->reported.code &&
	    (e->code == 0 || strcmp(e->text, c->reported.text) == 0))
		return;
	c->reported = *e;
	if (hint_of_warning(c, e)) {
		struct err warning = *e;

		warning.code = 0;
		callbacks->report(callbacks->ctx, &warning,
				  hint_of_warning(c, e));
		return;
	}
	callbacks->report(callbacks->ctx, e->code ? e : NULL,
			  e->code ? hint_of_problem(c, e) : NULL);
}

void adapter_event(struct adapter *c, const char *type,
		   const struct resource *s, struct bytes key, const char *fmt,
		   ...)
{
	const struct bytes name = adapter_key_text(key, &c->turn);
	char text[ERR_TEXT_MAX];
	struct err e = {0};
	va_list args;

	if (adapter_now(c) >= c->event_us) {
		c->event_us = adapter_now(c) + EVENTS_US;
		c->n_events = 0;
	}
	if (c->n_events++ >= EVENTS_MAX)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	err_set_about(&e, ERR_DATA, s->table->name, NULL, "table %s: %s",
		      s->table->name, text);
	err_about_row(&e, ERR_DATA, arena_text(&c->turn, name.data, name.len));
	c->setup.callbacks.event(c->setup.callbacks.ctx, type, &e);
}
