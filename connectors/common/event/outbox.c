#include "connectors/common/event/outbox.h"

#include "base/log.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

#define CONNECT "org.apache.kafka.connect.data."
#define LOG_EVERY_US INT64_C(60000000)

/* The message of one row, while it is made. */
struct outbox_draft {
	const struct route_work *w;
	struct outbox_table *o;
	const struct value *row;
	const char *routed_by;
	struct event_message *out;
};

static struct bytes take(const struct outbox_draft *d)
{
	return maker_take(d->w->pen->b, d->w->pen->arena);
}

static bool is_null(struct bytes json)
{
	return json.data[0] == 'n';
}

static void warn(const struct route_work *w, const char *event,
		 int64_t *logged_us)
{
	const int64_t now_us = connector_wall_us();

	if (now_us - *logged_us < LOG_EVERY_US)
		return;
	*logged_us = now_us;
	log_event(LOG_WARN, event, "connection=%s table=%s",
		  LOG_Q(w->m->setup->target.connection->name),
		  LOG_Q(w->l->table->side->table));
}

/* A placeholder would pass for the application's value. */
static int put_column(const struct outbox_draft *d, const struct event_form *f)
{
	if (!value_is_told(&d->row[f->field]))
		return err_set(
			d->w->e, ERR_DATA,
			"column %.64s: the source did not send the value; "
			"insert outbox rows, and do not update them",
			f->name);
	return route_put_column(d->w, f, d->row);
}

static int read_json(const struct outbox_draft *d, const struct event_form *f,
		     struct bytes *out)
{
	const int rc = put_column(d, f);

	*out = take(d);
	return rc;
}

static struct bytes unquote(const struct outbox_draft *d, struct bytes json)
{
	if (json.data[0] != '"')
		return json;
	json_unquote(json, d->w->pen->b);
	return take(d);
}

/* 1: *out is set; 0: the value is NULL; ERR_DATA. */
static int read_integer(const struct outbox_draft *d,
			const struct event_form *f, int64_t *out)
{
	struct bytes json = bytes_of_text("null");

	if (f && read_json(d, f, &json))
		return ERR_DATA;
	if (is_null(json))
		return 0;
	return text_read_i64(json, out)
		       ? err_set(d->w->e, ERR_DATA,
				 "column %.64s: the value is not an integer; "
				 "correct it in the source",
				 f->name)
		       : 1;
}

/* -- headers --------------------------------------------------------------- */
/* Connect's header converter writes its own logical types as text. */
static bool put_logical(struct value_buf *b, const struct event_form *f,
			const struct value *v, struct bytes json)
{
	const char *name = f->schema_name && !f->is_array ? f->schema_name : "";
	int64_t n = 0;

	if (strncmp(name, CONNECT, strlen(CONNECT)) != 0)
		return false;
	if (f->way < WAY_DATE || f->way > WAY_DATETIME)
		return v->state == VALUE_SET && value_to_text(v, b, NULL) == 0;
	if (text_read_i64(json, &n) || n > INT64_MAX / 1000 ||
	    n < INT64_MIN / 1000)
		return false;
	if (f->way == WAY_DATE)
		put_date(b, n);
	else if (f->way == WAY_TIME)
		put_time(b, n * 1000, 3);
	else
		put_datetime(b, n * 1000, 3);
	put_raw(b, f->way == WAY_DATE ? "" : "Z");
	return true;
}

static int make_headers(const struct outbox_draft *d)
{
	struct event_header *h =
		arena_zero(d->w->pen->arena, d->o->n_headers, sizeof *h);

	d->out->headers = h;
	d->out->n_headers = d->o->n_headers;
	for (size_t i = 0; i < d->o->n_headers; i++) {
		const struct event_form *f = d->o->headers[i].form;
		struct bytes json;

		if (read_json(d, f, &json))
			return ERR_DATA;
		h[i].name = d->o->headers[i].alias;
		if (is_null(json))
			continue;
		h[i].value =
			put_logical(d->w->pen->b, f, &d->row[f->field], json)
				? take(d)
				: unquote(d, json);
	}
	return 0;
}

/* -- the value ------------------------------------------------------------- */
/* As Java's trim() sees it. */
static bool is_blank(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] > ' ')
			return false;
	return true;
}

static void put_envelope_name(const struct outbox_draft *d, struct value_buf *b)
{
	struct value_buf name = {0};

	put_raw(&name, d->w->l->schema_name);
	put_char(&name, '.');
	put_raw(&name,
		schema_adjust_name(d->routed_by, d->w->m->style.schema_names,
				   d->w->pen->arena));
	put_raw(&name, ".Value");
	put_string(b, value_buf_view(&name));
	value_buf_free(&name);
}

static int make_envelope_schema(const struct outbox_draft *d,
				const struct payload *p)
{
	struct value_buf *b = d->w->pen->b;
	int64_t version = 0;
	const int has_version = read_integer(d, d->o->version, &version);

	if (has_version < 0)
		return ERR_DATA;
	put_raw(b, "{\"type\":\"struct\",\"fields\":[");
	if (p->schema.len)
		put_bytes(b, p->schema);
	else
		form_begin_schema(b, d->o->payload, false);
	put_raw(b, ",\"field\":\"payload\"}");
	for (size_t i = 0; i < d->o->n_envelope; i++) {
		put_char(b, ',');
		form_begin_schema(b, d->o->envelope[i].form, false);
		put_raw(b, ",\"field\":");
		put_text(b, d->o->envelope[i].alias);
		put_char(b, '}');
	}
	put_raw(b, "],\"optional\":false,\"name\":");
	put_envelope_name(d, b);
	if (has_version) {
		put_raw(b, ",\"version\":");
		put_i64(b, version);
	}
	put_char(b, '}');
	d->out->value_schema = event_schema(d->w->m, take(d));
	return 0;
}

static int make_envelope(const struct outbox_draft *d, const struct payload *p)
{
	struct value_buf *b = d->w->pen->b;

	put_raw(b, "{\"payload\":");
	put_bytes(b, p->json);
	for (size_t i = 0; i < d->o->n_envelope; i++) {
		put_char(b, ',');
		put_text(b, d->o->envelope[i].alias);
		put_char(b, ':');
		if (put_column(d, d->o->envelope[i].form))
			return ERR_DATA;
	}
	put_char(b, '}');
	d->out->value = take(d);
	return event_needs_schemas(d->w->m) ? make_envelope_schema(d, p) : 0;
}

static int make_value(const struct outbox_draft *d)
{
	struct outbox_table *o = d->o;
	struct payload p = {0};

	if (read_json(d, o->payload, &p.json))
		return ERR_DATA;
	const bool is_text = (o->expands || o->has_tombstones) &&
			     p.json.data[0] == '"' &&
			     strcmp(o->payload->schema_type, "string") == 0;
	const struct bytes text = is_text ? unquote(d, p.json) : p.json;

	if (o->has_tombstones && (is_null(p.json) || is_blank(text)))
		return 0;
	if (o->expands && !is_null(p.json) &&
	    !(is_text &&
	      payload_expand(text, &o->expansion, d->w->pen->arena, &p)))
		warn(d->w, "outbox_payload_not_expanded",
		     &o->payload_logged_us);
	d->out->is_inferred = p.schema.len > 0;
	if (o->n_envelope)
		return make_envelope(d, &p);
	d->out->value = p.json;
	d->out->value_schema = o->payload_schema;
	if (p.schema.len) {
		put_bytes(d->w->pen->b, p.schema);
		put_char(d->w->pen->b, '}');
		d->out->value_schema = event_schema(d->w->m, take(d));
	}
	return 0;
}

/* -- where and when -------------------------------------------------------- */
static int make_topic(struct outbox_draft *d, const struct route_event *event)
{
	struct route_event routed = *event;
	struct bytes json;

	if (read_json(d, d->o->route_by, &json))
		return ERR_DATA;
	const struct bytes text = unquote(d, json);
	routed.topic = d->routed_by = (const char *)text.data;
	if (is_null(json) || strlen(d->routed_by) != text.len)
		return err_set(
			d->w->e, ERR_DATA,
			"column %.64s chooses the topic, but %s; "
			"insert the row again with a valid value, and discard this change",
			d->o->route_by->name,
			is_null(json) ? "is NULL" : "has a NUL character");
	if (pattern_replace(d->o->route_match, d->o->topic, &routed.topic,
			    d->w->pen->arena, d->w->e) < 0 ||
	    route_apply_steps(d->w, &routed))
		return ERR_DATA;
	d->out->topic = routed.topic;
	return 0;
}

static int make_time(const struct outbox_draft *d)
{
	const struct event_form *f = d->o->timestamp;
	const struct value *v = f ? &d->row[f->field] : NULL;

	if (!v || v->state == VALUE_NULL)
		return 0;
	/* To Kafka's clients, a timestamp of 0 or less means that there is
	 * none. */
	if (v->state != VALUE_SET || v->type != f->type || v->i64 < 1000 ||
	    v->i64 == INT64_MAX)
		return err_set(
			d->w->e, ERR_DATA,
			"column %.64s: a message's timestamp must be a finite time after 1970; "
			"insert the row again with a valid value, and discard this change",
			f->name);
	d->out->time_ms = v->i64 / 1000;
	return 0;
}

static int skip_update(const struct route_work *w, struct outbox_table *o)
{
	if (o->rejects_updates)
		return err_set(
			w->e, ERR_DATA,
			"a row of an outbox table was updated; "
			"insert a new row instead, and discard this change");
	warn(w, "outbox_update_skipped", &o->update_logged_us);
	return 0;
}

int outbox_make(const struct route_work *w, const struct route_event *event,
		struct event_message *out)
{
	struct outbox_table *o = w->l->route.outbox;
	struct outbox_draft d = {
		.w = w, .o = o, .row = event->after, .out = out};

	if (event->op != 'c' && event->op != 'r')
		return event->op == 'u' ? skip_update(w, o) : 0;
	*out = (struct event_message){.key_schema = o->key_schema};
	if (make_topic(&d, event) || read_json(&d, o->key, &out->key) ||
	    make_value(&d) || make_headers(&d) || make_time(&d))
		return ERR_DATA;
	const int has_partition =
		read_integer(&d, o->partition, &out->partition);
	out->has_partition = has_partition > 0;
	return has_partition < 0 ? ERR_DATA : 1;
}
