/* Changes as messages, by Standard Webhooks. A message has the same id at each
 * attempt, so that its receiver can count it once. */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/value/json.h"
#include "connectors/http/outcome.h"
#include "connectors/http/signature.h"

struct pushing {
	struct remote *remote;
	const struct service_call *call;
	struct payload_form form;
	char secret[REMOTE_SECRET_MAX];
	bool has_lost;
};

static void put(struct value_buf *out, const char *text)
{
	value_buf_put(out, text, strlen(text));
}

/* It tells nothing but its two keys; the row follows under the new one. */
static bool is_bare_move(const struct service_message *m)
{
	return m->op == CHANGE_MOVE && m->is_key_changed;
}

static const char *verb_of(const struct service_message *m)
{
	if (is_bare_move(m))
		return ".moved";
	switch (m->op) {
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
		return ".deleted";
	case CHANGE_READ:
		return ".loaded";
	case CHANGE_TRUNCATE:
		return ".emptied";
	default:
		return m->is_insert ? ".created" : ".updated";
	}
}

/* Those of the first n values that are told. */
static int object_of(const struct payload_form *f,
		     const struct service_message *m, struct bytes *out,
		     struct err *e)
{
	struct value_buf plain = {0};
	struct bytes described = {0};
	int rc = 0;

	put(&plain, "{");
	for (size_t i = 0; !rc && m->values && i < m->n; i++) {
		const struct value *v = &m->values[i];
		size_t k = 0;

		if (v->state == VALUE_ABSENT || v->state == VALUE_UNCHANGED)
			continue;
		while (k < f->service->n_fields &&
		       strcmp(f->service->fields[k].name, m->names[i]) != 0)
			k++;
		if (k < f->service->n_fields) {
			rc = payload_field(f, k, v, &described, e);
			continue;
		}
		put(&plain, plain.len > 1 ? "," : "");
		json_quote(&plain, bytes_of_text(m->names[i]),
			   JSON_STYLE_SHORT);
		put(&plain, ":");
		rc = payload_value(&plain, v, false, m->names[i], e);
	}
	put(&plain, "}");
	*out = value_buf_end(&plain, f->arena);
	if (!rc)
		*out = payload_merge(*out, described, f->arena);
	return rc;
}

static int envelope_of(const struct payload_form *f,
		       const struct service_message *m, struct bytes data,
		       struct bytes *out, struct err *e)
{
	const char *const heads[] = {
		",\"key\":", ",\"before\":", ",\"old_key\":"};
	const struct service_message parts[] = {
		{.names = m->names, .values = m->values, .n = m->n_keys},
		{.names = m->names, .values = m->before, .n = m->n},
		{.names = m->names, .values = m->old_key, .n = m->n_keys}};
	struct value time = {.state = VALUE_SET,
			     .type = VALUE_TIMESTAMP,
			     .i64 = m->commit_us ? m->commit_us
						 : connector_wall_us()};
	struct value_buf type = {0}, body = {0};

	put(&type, f->service->name);
	put(&type, verb_of(m));
	put(&body, "{\"type\":");
	json_quote(&body, value_buf_end(&type, f->arena), JSON_STYLE_SHORT);
	put(&body, ",\"timestamp\":");
	int rc = payload_value(&body, &time, false, "the commit time", e);
	if (!is_bare_move(m)) {
		put(&body, ",\"data\":");
		value_buf_put(&body, data.data, data.len);
	}
	for (size_t i = 0; !rc && i < sizeof parts / sizeof parts[0]; i++) {
		struct bytes object;

		if (!parts[i].values || !parts[i].n)
			continue;
		rc = object_of(f, &parts[i], &object, e);
		put(&body, heads[i]);
		value_buf_put(&body, object.data, object.len);
	}
	put(&body, "}");
	*out = value_buf_end(&body, f->arena);
	return rc;
}

/* The parts of a key are joined by commas. */
static struct bytes key_of(const struct service_message *m, struct arena *arena)
{
	struct value_buf key = {0};

	for (size_t i = 0; m->values && i < m->n_keys; i++) {
		struct bytes part = payload_key(&m->values[i], arena);

		put(&key, i ? "," : "");
		value_buf_put(&key, part.data, part.len);
	}
	return value_buf_end(&key, arena);
}

static int put_headers(const struct pushing *p, const struct service_write *w,
		       struct client_request *q, struct err *e)
{
	struct arena *arena = p->form.arena;
	struct signature_message m = {payload_token(w->token, arena),
				      connector_wall_us() / 1000000, q->body};
	struct api_header *header = q->headers;
	char text[SIGNATURE_TEXT_MAX];

	(void)snprintf(text, sizeof text, "%" PRId64, m.time_s);
	*header++ = (struct api_header){"webhook-id", m.id};
	*header++ = (struct api_header){"webhook-timestamp",
					arena_strdup(arena, text)};
	if (p->form.request->once)
		*header++ = (struct api_header){p->form.request->once, m.id};
	if (!p->form.table->push_secret)
		return 0;
	int rc = signature_standard(bytes_of_text(p->secret), &m, text, e);
	if (!rc)
		*header = (struct api_header){"webhook-signature",
					      arena_strdup(arena, text)};
	return rc;
}

static int make(const struct pushing *p, const struct service_write *w,
		struct client_request *q, struct err *e)
{
	const struct payload_form *f = &p->form;
	const struct service_message *m = w->message;
	struct template_record record = {.key = key_of(m, f->arena)};
	struct template_values v = {.records = &record,
				    .n_records = 1,
				    .names = m->names,
				    .n_names = m->n,
				    .now_us = connector_wall_us(),
				    .zone_s = f->table->zone_s};
	int rc = object_of(f, m, &record.values, e);

	*q = (struct client_request){.is_write = true};
	record.id = record.key;
	if (!rc && f->request->with)
		record.values = payload_merge(bytes_of_text(f->request->with),
					      record.values, f->arena);
	if (!rc)
		rc = template_request(f->request, &v, f->arena, q, e);
	if (!rc && !f->request->body)
		rc = envelope_of(f, m, record.values, &q->body, e);
	return rc ? rc : put_headers(p, w, q, e);
}

static int take(struct pushing *p, const struct client_request *q,
		struct service_write *w, struct err *e)
{
	const struct payload_form *f = &p->form;

	if (q->fate == CLIENT_UNSENT)
		return 0;
	if (q->fate == CLIENT_ANSWERED && q->status / 100 == 2) {
		struct outcome_batch b = {.remote = p->remote, .form = f};

		w->why = outcome_error(&b, q->answer, f->request->error);
		w->outcome = w->why ? SERVICE_REFUSED : SERVICE_DONE;
		return 0;
	}
	/* As dead letters, all messages would go while the address is wrong. */
	if (q->fate == CLIENT_ANSWERED &&
	    (q->status == 404 || q->status == 405 || q->status == 410 ||
	     q->status / 100 == 3))
		return err_set_about(
			e, ERR_NOTFOUND, f->service->name, NULL,
			"nothing accepts the messages of table %s at this URL (%s); "
			"check `url` and `push`",
			f->service->name, outcome_why(q, f->arena));
	w->why = outcome_why(q, f->arena);
	w->outcome = q->fate == CLIENT_LOST ? SERVICE_LOST : SERVICE_REFUSED;
	w->is_answered = q->status != 0;
	p->has_lost = p->has_lost || q->fate == CLIENT_LOST;
	return 0;
}

/* Sends n at once. 1: all of them have their outcomes. */
static int send_some(struct pushing *p, struct service_write *writes, size_t n,
		     struct err *e)
{
	struct client_request requests[CLIENT_AT_ONCE];
	struct service_write *sent[CLIENT_AT_ONCE];
	size_t n_sent = 0;

	for (size_t i = 0; i < n; i++) {
		struct err why = {0};

		/* A `body` has no place for the old key, and its {values} would
		 * blank the row. */
		if (p->form.request->body && is_bare_move(writes[i].message)) {
			writes[i].outcome = SERVICE_DONE;
			continue;
		}
		if (!make(p, &writes[i], &requests[n_sent], &why)) {
			sent[n_sent++] = &writes[i];
			continue;
		}
		if (why.code != ERR_DATA)
			return err_about(e, err_copy(e, &why),
					 p->form.service->name, NULL);
		writes[i].outcome = SERVICE_REFUSED;
		writes[i].why = arena_strdup(p->form.arena, why.text);
	}
	if (n_sent == 0)
		return 1;

	int rc = remote_send(p->remote, p->call, requests, n_sent, e);
	bool are_all_sent = true;
	for (size_t i = 0; i < n_sent; i++) {
		int taken = take(p, &requests[i], sent[i], rc ? NULL : e);

		rc = rc ? rc : taken;
		are_all_sent =
			are_all_sent && requests[i].fate != CLIENT_UNSENT;
	}
	return rc ? rc : are_all_sent;
}

static bool empties(const struct service_write *w)
{
	return w->message->op == CHANGE_TRUNCATE;
}

int remote_push(struct remote *r, const struct service_call *call,
		struct service_write *writes, size_t n, struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	const struct connector_secrets *secrets = r->target.secrets;
	/* The fields of a message stand at the top of its data. */
	struct api_request request = t->push;
	struct pushing p = {.remote = r,
			    .call = call,
			    .form = {&r->api.services[call->table], t, &request,
				     call->arena}};
	int rc = 0;

	request.shape.at = NULL;
	if (t->push_secret)
		rc = secrets->get(secrets->ctx, t->push_secret, p.secret,
				  sizeof p.secret, e);
	rc = rc ? rc : 1;
	for (size_t i = 0, end = 0; rc == 1 && i < n; i = end) {
		/* An emptying concerns all keys: nothing may pass it, or be
		 * passed by it. */
		if (p.has_lost &&
		    (empties(&writes[i]) || empties(&writes[i - 1])))
			break;
		end++;
		while (end < n && end - i < CLIENT_AT_ONCE &&
		       !empties(&writes[i]) && !empties(&writes[end]))
			end++;
		rc = send_some(&p, &writes[i], end - i, e);
	}
	explicit_bzero(p.secret, sizeof p.secret);
	return rc < 0 ? rc : 0;
}
