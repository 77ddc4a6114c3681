#include "connectors/http/precondition.h"

#include <stdio.h>
#include <string.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/http/outcome.h"
#include "connectors/http/path.h"

enum {
	READS_MAX = 64, /* of one check; beyond that, the write is refused */
	/* How long the result of a check lasts, and a later read may wait. */
	CHECKED_US = 10 * 1000 * 1000
};

struct check {
	struct remote *remote;
	const struct service_call *call;
	struct service_write *write;
	struct {
		const struct api_precondition *step;
		struct bytes id;
	} reads[READS_MAX];
	size_t n;
};

/* NULL: the write does not send the fields that make a record private. */
static const struct api_precondition *
privacy_precondition(const struct remote *r, size_t table,
		     const struct service_write *w)
{
	const struct service_table *s = &r->api.services[table];

	for (size_t i = 1; w->op != SERVICE_DELETE && i < s->n_fields; i++) {
		const struct value *v = &w->values[i];

		if (s->fields[i].is_private &&
		    (v->state == VALUE_SET ? v->boolean
					   : w->op == SERVICE_CREATE))
			return r->api.tables[table].privacy.precondition;
	}
	return NULL;
}

bool precondition_applies(const struct remote *r, size_t table,
			  const struct api_request *request,
			  const struct service_write *w)
{
	return request->precondition || privacy_precondition(r, table, w);
}

static void add_read(struct check *c, const struct api_precondition *step,
		     struct bytes record)
{
	if (c->n < READS_MAX &&
	    path_text(record, "id", c->call->arena, &c->reads[c->n].id))
		c->reads[c->n++].step = step;
}

static void follow(struct check *c, size_t at, struct bytes answer)
{
	const struct api_precondition *step = c->reads[at].step;
	struct bytes found;

	if (!step->next ||
	    !path_find(answer,
		       path_fill(step->follow, "{id}", c->reads[at].id,
				 c->call->arena),
		       &found))
		return;
	if (found.data[0] != '[') {
		add_read(c, step->next, found);
		return;
	}
	for (struct json_walk w = json_walk(found); json_walk_next(&w);)
		add_read(c, step->next, w.value);
}

/* Unlike a write, a read may begin after the call's deadline. */
static int send_read(const struct check *c, size_t at, struct client_request *q,
		     struct err *e)
{
	struct service_call call = *c->call;
	const struct template_record record = {
		.id = c->reads[at].id,
		.parent = c->write->parent,
		.key = payload_key(&c->write->key, call.arena)};
	const int rc = template_request(
		&c->reads[at].step->read,
		&(struct template_values){.records = &record, .n_records = 1},
		call.arena, q, e);

	if (at > 0)
		call.until_us = client_now_us() + CHECKED_US;
	return rc ? rc : remote_send(c->remote, &call, q, 1, e);
}

static int refuse(const struct check *c, const char *what, const char *why)
{
	char text[CONNECTOR_TEXT_MAX];

	(void)snprintf(text, sizeof text, "%.60s: %.300s", what, why);
	c->write->outcome = SERVICE_REFUSED;
	c->write->why = arena_strdup(c->call->arena, text);
	return 0;
}

/* Returns as precondition_check. A response is never quoted, because an
 * account's own record may contain its API key. */
static int run_check(struct check *c, const struct api_precondition *first,
		     struct err *e)
{
	const struct remote_source from = {.shape = &first->read.shape,
					   .is_complete = true};
	struct arena *arena = c->call->arena;

	c->reads[0].step = first;
	c->reads[0].id = c->write->id;
	c->n = 1;
	for (size_t i = 0; i < c->n; i++) {
		struct client_request q = {0};
		struct bytes answer;
		const int rc = send_read(c, i, &q, e);

		if (q.is_forbidden) {
			c->write->outcome = SERVICE_FORBIDDEN;
			c->write->why = outcome_why(&q, arena);
		}
		if (rc || q.fate != CLIENT_ANSWERED)
			return rc;
		if (i == 0 && (q.status == 404 || q.status == 410)) {
			c->write->outcome = SERVICE_MISSING;
			c->write->why = outcome_why(&q, arena);
			return 0;
		}
		if (!remote_is_good(&q) || !json_walk_whole(q.answer, &answer))
			return refuse(c, "not sent, because its `check` failed",
				      outcome_why(&q, arena));
		if (remote_holds(&from, &c->reads[i].step->when, answer, arena))
			return 1;
		follow(c, i, answer);
	}
	return refuse(c, "not sent",
		      first->hint
			      ? first->hint
			      : "its `check` is not satisfied; "
				"correct that in the API, and replay the row");
}

int precondition_check(struct remote *r, const struct service_call *call,
		       const struct api_request *request,
		       struct service_write *w, struct err *e)
{
	const struct api_precondition *privacy =
		privacy_precondition(r, call->table, w);
	struct check c = {.remote = r, .call = call, .write = w};
	int rc = 1;

	if (r->checked_us && client_now_us() - r->checked_us < CHECKED_US &&
	    memcmp(r->checked_token, w->token, sizeof w->token) == 0)
		return 1;
	if (request->precondition)
		rc = run_check(&c, request->precondition, e);
	if (rc == 1 && privacy)
		rc = run_check(&c, privacy, e);
	if (rc == 1) {
		memcpy(r->checked_token, w->token, sizeof w->token);
		r->checked_us = client_now_us();
	}
	return rc;
}
