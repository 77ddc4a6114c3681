#include "connectors/http/payload.h"

#include <strings.h>

#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "connectors/http/byline.h"
#include "connectors/http/format.h"
#include "connectors/http/nested.h"
#include "connectors/http/path.h"
#include "connectors/http/reference.h"
#include "connectors/http/remote.h"
#include "connectors/http/template_time.h"
#include "connectors/http/value_map.h"
#include "proto/calendar.h"

/* A larger number of seconds since 1970 is one of milliseconds. */
#define SECONDS_MAX INT64_C(100000000000)

static struct bytes with_value(struct bytes json, const char *path,
			       struct bytes value, struct arena *arena)
{
	struct value_buf out = {0};

	path_put(&out, json, path, value);
	return value_buf_end(&out, arena);
}

/* What stands at `at`. */
static struct bytes fields_of(const struct payload_form *f, struct bytes record)
{
	struct bytes fields;

	return record.len && path_find(record, f->request->shape.at, &fields)
		       ? fields
		       : bytes_of_text("{}");
}

static void lay_over(const struct payload_form *f, struct bytes object,
		     struct bytes *record)
{
	*record = with_value(
		*record, f->request->shape.at,
		payload_merge(fields_of(f, *record), object, f->arena),
		f->arena);
}

/* A body of its own has only what stands at `at`: all else would be lost. */
static int put_from_top(const struct payload_form *f, const char *path,
			struct bytes json, struct bytes *record, struct err *e)
{
	const char *at = f->request->shape.at;
	size_t len = at ? strlen(at) : 0;

	if (f->request->body && len &&
	    (strncmp(path, at, len) != 0 || path[len] != '.'))
		return err_set(
			e, ERR_DATA,
			"%s is outside `at`, so {values} does not include it; "
			"remove `body`, or add the field to it",
			path);
	*record = with_value(*record, path, json, f->arena);
	return 0;
}

/* Turns the JSON string of a date into that of a timestamp. */
static void add_time(struct value_buf *json, const char *time)
{
	json->len--;
	value_buf_put(json, "T", 1);
	value_buf_put(json, time, strlen(time));
	value_buf_put(json, "\"", 1);
}

int payload_field(const struct payload_form *f, size_t i, const struct value *v,
		  struct bytes *record, struct err *e)
{
	const struct api_field *field = &f->table->fields[i];
	const char *name = f->service->fields[i].name;
	const char *to = field->to ? field->to : field->path;
	struct value_buf buf = {0};
	struct value choice;

	if (value_map_choice(field->values, v, 0, &choice))
		v = &choice;
	/* A NULL list of references has been normalized to an empty one. */
	if (field->clear && field->reference.is_many &&
	    f->service->fields[i].reference && v->state == VALUE_SET &&
	    !bytes_compare(v->bytes, bytes_of_text("[]"))) {
		choice = (struct value){.state = VALUE_NULL};
		v = &choice;
	}
	if (v->state == VALUE_NULL && field->clear && field->clear[0] == '{') {
		lay_over(f, bytes_of_text(field->clear), record);
		return 0;
	}
	if (v->state == VALUE_NULL && field->clear)
		value_buf_set(&buf, bytes_of_text(field->clear));
	else if (v->state == VALUE_SET && f->service->fields[i].reference)
		reference_to_json(&buf, field, v, f->arena);
	else if (payload_value(&buf, v, field->is_quoted, name, e))
		return ERR_DATA;
	if (field->time_of_day && v->state == VALUE_SET &&
	    v->type == VALUE_DATE)
		add_time(&buf, field->time_of_day);

	struct bytes json = value_buf_end(&buf, f->arena);
	to = to ? to : name;
	if (to[0] == '/')
		return put_from_top(f, to + 1, json, record, e);
	*record = with_value(
		*record, f->request->shape.at,
		with_value(fields_of(f, *record), to, json, f->arena),
		f->arena);
	return 0;
}

static bool has_marker(struct bytes text, size_t from)
{
	const struct bytes head = bytes_of_text(strchr(REMOTE_MARK_HEAD, '<'));

	for (size_t at = from; at + head.len <= text.len; at++)
		if (memcmp(text.data + at, head.data, head.len) == 0)
			return true;
	return false;
}

/* The marker follows the text, unless it would show there as part of an
 * unclosed code block. It then precedes the block, or ends the info string of a
 * block on the first line. Readers of all releases restore the text from either
 * place. They take the last marker, so none may follow ours. */
static struct value marked(const struct service_field *column,
			   const struct value *v, struct bytes key,
			   struct arena *arena)
{
	const struct bytes text = v->state == VALUE_SET && v->bytes.len
					  ? v->bytes
					  : bytes_of_text("");
	const char *head = REMOTE_MARK_HEAD;
	struct value_buf buf = {0};
	size_t at = column->format == RICHTEXT_MARKDOWN
			    ? richtext_open_fence(text, arena)
			    : text.len;

	if (at == text.len || has_marker(text, at)) {
		at = text.len;
	} else if (at > 0) {
		at--;
	} else {
		head = strchr(head, '<');
		while (at < text.len && text.data[at] != '\r' &&
		       text.data[at] != '\n')
			at++;
	}
	value_buf_put(&buf, text.data, at);
	value_buf_put(&buf, head, strlen(head));
	value_buf_put(&buf, key.data, key.len);
	value_buf_put(&buf, REMOTE_MARK_TAIL, strlen(REMOTE_MARK_TAIL));
	value_buf_put(&buf, text.data + at, text.len - at);
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = value_buf_end(&buf, arena)};
}

/* The value of a text field, with the byline that it is to carry. */
static struct value with_byline(const struct payload_form *f,
				const struct service_write *w, size_t field)
{
	const struct value *text = &w->values[field];
	const bool is_create = w->op == SERVICE_CREATE;

	for (size_t i = 1; i < f->service->n_fields; i++) {
		if (!f->service->fields[i].is_byline ||
		    f->table->fields[i].byline.field != field)
			continue;
		if (is_create)
			return byline_add(text, &w->values[i], f->arena);
		if (value_is_told(text) && w->current && w->current->has_byline)
			return byline_add(text, &w->current->values[i],
					  f->arena);
	}
	return *text;
}

/* A new record is private unless the row says that it is not. */
static void put_privacy(const struct payload_form *f,
			const struct service_write *w, const struct value *v,
			struct bytes *record)
{
	const struct api_privacy *privacy = &f->table->privacy;
	const bool is_public = v->state == VALUE_SET && !v->boolean;
	const char *fields = is_public ? privacy->otherwise : privacy->with;

	if (fields && (w->op == SERVICE_CREATE || value_is_told(v)))
		lay_over(f, bytes_of_text(fields), record);
}

/* False: the request or another field carries its value. */
static bool is_in_body(const struct payload_form *f, size_t i)
{
	const struct api_field *field = &f->table->fields[i];

	if (f->service->fields[i].is_byline ||
	    f->service->fields[i].is_private || field->nested ||
	    f->service->fields[i].is_file)
		return false;
	return i != f->service->parent_field || field->to != field->path ||
	       !template_names(f->request, "parent");
}

static int put_fields(const struct payload_form *f,
		      const struct service_write *w, struct bytes *record,
		      struct err *e)
{
	bool has_mark = f->service->key == SERVICE_KEY_MARK &&
			w->values[0].state == VALUE_SET;

	for (size_t i = 1; i < f->service->n_fields; i++) {
		struct value v = with_byline(f, w, i);
		bool is_text = v.state == VALUE_SET && v.type == VALUE_TEXT;

		if (f->service->fields[i].is_private)
			put_privacy(f, w, &v, record);
		if (!is_in_body(f, i))
			continue;
		if (format_write(&f->service->fields[i], &v, f->arena, e))
			return ERR_DATA;
		/* The mark alone must not replace a text that is to stay. */
		if (has_mark && i == f->table->mark_field &&
		    (is_text || v.state == VALUE_NULL ||
		     (v.state == VALUE_ABSENT && w->op == SERVICE_CREATE)))
			v = marked(&f->service->fields[i], &v,
				   payload_key(&w->values[0], f->arena),
				   f->arena);
		if (f->table->fields[i].has_placeholder &&
		    w->op == SERVICE_CREATE &&
		    (v.state == VALUE_ABSENT || (is_text && v.bytes.len == 0)))
			v = (struct value){.state = VALUE_NULL};
		if (v.state != VALUE_ABSENT && v.state != VALUE_UNCHANGED &&
		    payload_field(f, i, &v, record, e))
			return ERR_DATA;
	}
	return 0;
}

static bool is_named(const struct api_request *r)
{
	return template_names(r, "id") || template_names(r, "key");
}

static int put_key(const struct payload_form *f, const struct service_write *w,
		   struct bytes *record, struct err *e)
{
	const struct api_request *r = f->request;
	bool is_new = w->values && w->values[0].state == VALUE_SET;
	bool is_upsert = api_is_upsert(f->table, r);

	if ((is_new || w->is_keyless) && is_upsert && w->op == SERVICE_UPDATE &&
	    !template_names(r, "id"))
		return err_set(
			e, ERR_DATA,
			"the record does not store its key yet, so `upsert` would create a duplicate; "
			"add an `update` request");
	if (template_names(&(struct api_request){.path = r->path}, "key") ||
	    f->table->fields[0].nested)
		return 0;
	if (is_new ||
	    (w->is_keyless && w->values && w->values[0].state == VALUE_NULL))
		return payload_field(f, 0, &w->values[0], record, e);
	return is_upsert && !is_named(r)
		       ? payload_field(f, 0, &w->key, record, e)
		       : 0;
}

/* Where the request does not say which record is meant, the record does. */
static int put_id(const struct payload_form *f, const struct service_write *w,
		  struct bytes *record, struct err *e)
{
	const char *path = f->table->shape.id ? f->table->shape.id : "id";
	struct value_buf id = {0};
	struct bytes there;

	if (is_named(f->request) || (f->request->is_whole && w->raw.len &&
				     path_find(w->raw, path, &there)))
		return 0;
	if (f->service->key == SERVICE_KEY_ID && w->key.state == VALUE_SET) {
		if (payload_value(&id, &w->key, f->table->fields[0].is_quoted,
				  "the key", e))
			return ERR_DATA;
	} else if (w->op == SERVICE_CREATE ||
		   (api_is_upsert(f->table, f->request) &&
		    f->service->key == SERVICE_KEY_FIELD)) {
		return 0;
	} else {
		json_quote(&id, w->id, JSON_STYLE_SHORT);
	}
	return put_from_top(f, path, value_buf_end(&id, f->arena), record, e);
}

static int put_guard(const struct payload_form *f,
		     const struct template_record *of, struct bytes *record,
		     struct err *e)
{
	const struct api_request *r = f->request;
	struct template_values v = {.records = of,
				    .n_records = 1,
				    .now_us = connector_wall_us(),
				    .zone_s = f->table->zone_s};
	struct value_buf guard = {0};

	if (!of->version.len && (r->guard_header || r->guard_fields ||
				 template_names(r, "version")))
		return err_set(
			e, ERR_DATA,
			"`guard` needs the record's version, but the API returned none; "
			"set the table's `version` to a value that every record has");
	if (!r->guard_fields)
		return 0;
	int rc = template_json(r->guard_fields, &v, &guard, e);
	struct bytes json = value_buf_end(&guard, f->arena);
	if (!rc)
		lay_over(f, json, record);
	return rc;
}

/* An association may be addressed by the ID of the record that it leads to. */
static struct bytes id_of(const struct payload_form *f,
			  const struct service_write *w)
{
	const char *id = f->table->shape.id ? f->table->shape.id : "id";
	const struct service_table *s = f->service;

	for (size_t i = 0; w->op == SERVICE_CREATE && i < s->n_key_parts; i++)
		if (s->has_child_ids && s->fields[s->key_parts[i]].reference &&
		    strcmp(f->table->fields[s->key_parts[i]].path, id) == 0)
			return w->values[s->key_parts[i]].bytes;
	return w->id;
}

/* `with` may contain the key, for an API that gets it in the path too. */
static int put_constants(const struct payload_form *f,
			 const struct template_record *of, struct bytes *record,
			 struct err *e)
{
	const struct template_values v = {.records = of, .n_records = 1};
	const char *with = f->request->with;
	struct value_buf buf = {0};

	if (!strstr(with, "{key}")) {
		lay_over(f, bytes_of_text(with), record);
		return 0;
	}
	const int rc = template_json(with, &v, &buf, e);
	const struct bytes json = value_buf_end(&buf, f->arena);

	if (!rc)
		lay_over(f, json, record);
	return rc;
}

static int put_nested(const struct payload_form *f,
		      const struct service_write *w, struct bytes *record,
		      struct err *e)
{
	struct bytes members = {0};
	const int rc = nested_write(f, w, &members, e);

	if (members.len)
		lay_over(f, members, record);
	return rc;
}

int payload_record(const struct payload_form *f, const struct service_write *w,
		   struct template_record *out, struct err *e)
{
	const struct api_request *r = f->request;
	struct template_record t = {.id = id_of(f, w),
				    .parent = w->parent,
				    .key = payload_key(&w->key, f->arena),
				    .version = w->version};
	struct bytes record = {0};
	int rc = 0;

	if (f->service->key == SERVICE_KEY_ID && !t.id.len)
		t.id = t.key;
	if (!t.key.len && template_names(r, "key"))
		return err_set(
			e, ERR_DATA,
			"the request contains {key}, but the key is empty; "
			"give the record a key");
	if (r->is_whole && w->op == SERVICE_UPDATE &&
	    !path_find(w->raw, NULL, &record))
		return err_set(
			e, ERR_DATA,
			"the request replaces the whole record, but the record could not be read first; "
			"add a `get` request");
	if (r->with)
		rc = put_constants(f, &t, &record, e);
	if (!rc && w->op != SERVICE_DELETE && w->values)
		rc = put_fields(f, w, &record, e);
	if (!rc && w->op != SERVICE_DELETE && w->values)
		rc = put_nested(f, w, &record, e);
	if (!rc && w->op != SERVICE_DELETE &&
	    f->service->key == SERVICE_KEY_FIELD)
		rc = put_key(f, w, &record, e);
	if (!rc)
		rc = put_id(f, w, &record, e);
	if (!rc && w->op != SERVICE_CREATE)
		rc = put_guard(f, &t, &record, e);
	if (rc)
		return rc;
	if (!record.len && w->op != SERVICE_DELETE)
		lay_over(f, bytes_of_text("{}"), &record);
	t.values = r->body ? fields_of(f, record) : record;
	*out = t;
	return 0;
}

static bool read_time(struct bytes text, int32_t zone_s, int64_t *us)
{
	int64_t n;

	if (text_read_datetime(text, us) == 0) {
		if (*us == INT64_MIN || *us == INT64_MAX)
			return false;
		*us -= zone_s * CALENDAR_SECOND_US;
		return true;
	}
	if (text_read_timestamp(text, us) == 0)
		return true;
	if (text_read_i64(text, &n) || n < 0 || n / 1000 >= SECONDS_MAX)
		return false;
	*us = n * (n < SECONDS_MAX ? CALENDAR_SECOND_US : 1000);
	return true;
}

/* NULL: the version cannot stand in this header. */
static const char *guard_of(const struct payload_form *f, struct bytes version)
{
	const char *header = f->request->guard_header;
	struct value_buf text = {0};
	int64_t us;

	for (size_t i = 0; i < version.len; i++)
		if (version.data[i] < ' ')
			return NULL;
	if (strcasecmp(header, "If-Unmodified-Since") == 0) {
		if (!read_time(version, f->table->zone_s, &us))
			return NULL;
		template_time_write(&text, us, TEMPLATE_TIME_HTTP);
	} else {
		size_t n_quotes = strcasecmp(header, "If-Match") == 0 &&
				  !memchr(version.data, '"', version.len);

		value_buf_put(&text, "\"", n_quotes);
		value_buf_put(&text, version.data, version.len);
		value_buf_put(&text, "\"", n_quotes);
	}
	value_buf_put(&text, "", 1);
	return (const char *)value_buf_end(&text, f->arena).data;
}

static struct bytes default_body(const struct payload_form *f,
				 const struct template_values *v)
{
	const struct api_request *r = f->request;
	struct value_buf list = {0};

	if (!v->records[0].values.len)
		return (struct bytes){0};
	if (r->max <= 1)
		return with_value((struct bytes){0}, r->shape.row,
				  v->records[0].values, f->arena);
	(void)template_json("[\"{values}\"]", v, &list, NULL);
	return with_value((struct bytes){0}, r->shape.rows,
			  value_buf_end(&list, f->arena), f->arena);
}

int payload_request(const struct payload_form *f, const struct service_write *w,
		    const struct template_values *v, struct client_request *out,
		    struct err *e)
{
	const struct api_request *r = f->request;
	struct client_request q = {.is_write = true};
	struct api_header *header = q.headers;
	int rc = template_request(r, v, f->arena, &q, e);

	if (rc)
		return rc;
	q.path = nested_query(f, w, q.path);
	if (!r->body)
		q.body = default_body(f, v);
	if (r->once)
		*header++ = (struct api_header){
			r->once, payload_token(w->token, f->arena)};
	if (r->guard_header && w->op != SERVICE_CREATE) {
		*header = (struct api_header){r->guard_header,
					      guard_of(f, w->version)};
		if (!header->value)
			return err_set(
				e, ERR_DATA,
				"the record's version is not valid in header %s; "
				"set `version` to the value that this header expects",
				r->guard_header);
	}
	*out = q;
	return 0;
}
