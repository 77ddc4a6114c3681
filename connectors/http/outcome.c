#include "connectors/http/outcome.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/http/path.h"
#include "connectors/http/retry_after.h"
#include "connectors/http/visibility.h"

/* An answer with an error is told whole if it is no longer. */
enum { SHORT_BYTES = 200 };

static bool begins(struct bytes json, char c)
{
	return json.len && json.data[0] == (uint8_t)c;
}

static bool is_same(struct bytes a, struct bytes b)
{
	return a.len && bytes_compare(a, b) == 0;
}

/* Empty: nothing stands there. */
static struct bytes found(struct bytes json, const char *path)
{
	struct bytes out;

	return json.len && path_find(json, path, &out) ? out
						       : (struct bytes){0};
}

static struct bytes text_at(struct bytes json, const char *path,
			    struct arena *arena)
{
	struct bytes out;

	return json.len && path_text(json, path, arena, &out)
		       ? out
		       : (struct bytes){0};
}

/* -- refusals -------------------------------------------------------------- */
static const char *said(const struct outcome_batch *b, struct bytes json)
{
	return client_quote(b->remote->client, json, b->form->arena);
}

const char *outcome_error(const struct outcome_batch *b, struct bytes json,
			  const char *path)
{
	struct bytes error = path ? found(json, path) : (struct bytes){0};

	if (!remote_is_something(error))
		return NULL;
	/* Beside a bare word or flag the reason stands in other members. */
	bool is_bare = !begins(error, '[') && !begins(error, '{');
	return said(b, is_bare && json.len <= SHORT_BYTES ? json : error);
}

const char *outcome_why(const struct client_request *q, struct arena *arena)
{
	char text[32];

	if (q->why)
		return q->why;
	(void)snprintf(text, sizeof text, "status %d", q->status);
	return arena_strdup(arena, text);
}

static void settle(struct service_write *w, enum service_outcome outcome,
		   const char *why)
{
	if (outcome == SERVICE_REFUSED &&
	    rest_is_contention(bytes_of_text(why)))
		outcome = SERVICE_LOCKED;
	w->outcome = outcome;
	w->why = why;
}

/* How many of the fields from `first` on an item has. */
static size_t count_fields(const struct outcome_batch *b, struct bytes item,
			   size_t first)
{
	struct bytes fields = found(item, b->form->request->shape.at), value;
	size_t n = 0;

	for (size_t i = first; i < b->form->service->n_fields; i++) {
		const char *path = b->form->table->fields[i].path;

		if (path && (path[0] == '/' ? path_reach(item, path + 1, &value)
					    : path_reach(fields, path, &value)))
			n++;
	}
	return n;
}

/* Some APIs answer with the fields that were written, so one that is missing
 * is not known to be NULL. */
static bool is_record(const struct outcome_batch *b, struct bytes item)
{
	const struct service_table *s = b->form->service;
	size_t first = s->key != SERVICE_KEY_FIELD;

	return b->form->request->reply == API_REPLY_RECORD &&
	       s->n_fields > first &&
	       count_fields(b, item, first) == s->n_fields - first;
}

/* Without the word `error`, the usual names count in the list of a batch. But
 * in a record they may be columns like any other. */
static bool is_refusal(const struct outcome_batch *b, struct bytes item,
		       struct service_write *w)
{
	const struct payload_form *f = b->form;
	const char *path = f->request->error;
	bool is_guessed =
		!path && f->request->max > 1 && !count_fields(b, item, 1);

	if (is_guessed)
		path = remote_is_something(found(item, "error")) ? "error"
								 : "errors";
	const char *why = outcome_error(b, item, path);
	if (!why && is_guessed && begins(found(item, "success"), 'f'))
		why = said(b, item);
	if (!why)
		return false;
	/* It is what 409 says where each record has an answer of its own. */
	bool is_stale =
		is_same(found(item, path), bytes_of_text("\"conflict\""));
	settle(w, is_stale ? SERVICE_STALE : SERVICE_REFUSED, why);
	return true;
}

/* -- one record ------------------------------------------------------------ */
static struct bytes id_in(const struct outcome_batch *b, struct bytes item)
{
	const char *path = b->form->request->shape.id;

	if (begins(item, '{'))
		return text_at(item, path ? path : "id", b->form->arena);
	/* A truth or a text may only say that all went well. */
	return item.len && isdigit(item.data[0]) ? item : (struct bytes){0};
}

static struct bytes decoded(const char *text, size_t len, struct arena *arena)
{
	uint8_t *out = arena_alloc(arena, len + 1);
	size_t n = 0;

	for (size_t i = 0; i < len; i++) {
		out[n++] = (uint8_t)text[i];
		if (text[i] != '%' || i + 2 >= len ||
		    !isxdigit((uint8_t)text[i + 1]) ||
		    !isxdigit((uint8_t)text[i + 2]))
			continue;
		char hex[] = {text[i + 1], text[i + 2], 0};
		out[n - 1] = (uint8_t)strtol(hex, NULL, 16);
		i += 2;
	}
	return (struct bytes){out, n};
}

/* The last segment, without what `get` has around an id: "{id}.json". */
static struct bytes id_of_location(const struct outcome_batch *b)
{
	const char *url = b->request->location, *get = b->form->table->get.path;
	size_t end = strcspn(url, "?#");

	end -= end && url[end - 1] == '/';
	size_t from = end;
	while (from && url[from - 1] != '/')
		from--;
	struct bytes id = decoded(url + from, end - from, b->form->arena);
	const char *slot = get ? strstr(get, "{id}") : NULL;
	if (!slot || strcspn(get, "?") < (size_t)(slot - get))
		return id;

	const char *head = slot, *tail = slot + strlen("{id}");
	while (head > get && head[-1] != '/')
		head--;
	size_t n_head = (size_t)(slot - head), n_tail = strcspn(tail, "/?");
	if (id.len > n_head + n_tail && memcmp(id.data, head, n_head) == 0 &&
	    memcmp(id.data + id.len - n_tail, tail, n_tail) == 0)
		return (struct bytes){id.data + n_head,
				      id.len - n_head - n_tail};
	return id;
}

static struct bytes id_of_new(const struct outcome_batch *b, size_t i,
			      struct bytes item)
{
	struct bytes id = id_in(b, item);

	if (b->form->service->key == SERVICE_KEY_PARTS && b->records[i].id.len)
		return b->records[i].id;
	if (!id.len && b->form->service->key == SERVICE_KEY_ID)
		id = b->records[i].key;
	/* A child that has no URL of its own is found in its parent's list.
	 * Location then names something else, such as the transaction. */
	if (!id.len && b->n == 1 && b->request->location &&
	    !b->form->service->gets_from_list)
		id = id_of_location(b);
	if (!id.len && begins(item, '"') &&
	    b->form->request->reply != API_REPLY_NONE)
		id = text_at(item, NULL, b->form->arena);
	return id;
}

/* Where If-Match takes the version, the ETag is the version in quotes. */
static struct bytes version_of(const struct payload_form *f, const char *etag)
{
	const struct api_table *t = f->table;
	const char *guard =
		(t->update.method ? &t->update : &t->upsert)->guard_header;

	if (!etag || !t->version)
		return (struct bytes){0};
	struct bytes text = bytes_of_text(etag);
	if (strcasecmp(t->version, "ETag") == 0)
		return text;
	if (guard && strcasecmp(guard, "If-Match") == 0 && text.len > 2 &&
	    etag[0] == '"')
		return (struct bytes){text.data + 1, text.len - 2};
	return (struct bytes){0};
}

static struct service_record record_of(const struct outcome_batch *b,
				       struct bytes id, struct bytes item)
{
	const struct payload_form *f = b->form;
	struct client_request q = *b->request;
	struct remote_source from = {.remote = b->remote,
				     .table = b->table,
				     .shape = &f->request->shape,
				     .request = &q,
				     .is_complete = true,
				     .is_reply = true,
				     .took_us = b->took_us};
	struct service_record whole = {0};

	if (f->request->max > 1)
		q.etag = NULL;
	if (is_record(b, item) &&
	    remote_record(&from, item, f->arena, &whole, NULL) == 1 &&
	    whole.state == RECORD_WHOLE && is_same(whole.id, id))
		return whole;
	return (struct service_record){.state = RECORD_NAMED,
				       .id = id,
				       .version = version_of(f, q.etag),
				       .changed_us = q.date_us};
}

/* item: what a success said of write i; it may be empty. */
static void take(const struct outcome_batch *b, size_t i, struct bytes item)
{
	struct service_write *w = b->writes[i];
	struct bytes id = w->id;

	if (is_refusal(b, item, w))
		return;
	if (w->op == SERVICE_CREATE)
		id = id_of_new(b, i, item);
	else if (api_is_upsert(b->form->table, b->form->request) &&
		 id_in(b, item).len)
		id = id_in(b, item); /* It may have made the record anew. */
	if (w->op == SERVICE_CREATE && (!id.len || id.len > SERVICE_ID_MAX)) {
		settle(w, SERVICE_LOST,
		       "the response to the create request has no usable ID; "
		       "give its path with `row` and `id`");
		return;
	}
	settle(w, SERVICE_DONE, NULL);
	w->record = w->op == SERVICE_DELETE
			    ? (struct service_record){.state = RECORD_NAMED,
						      .id = id}
			    : record_of(b, id, item);
	visibility_check_reply(b->form->table, w);
}

static void take_single(const struct outcome_batch *b)
{
	const struct api_shape *shape = &b->form->request->shape;
	struct bytes answer = b->request->answer;
	struct bytes item = found(answer, shape->row);

	if (is_refusal(b, answer, b->writes[0]))
		return;
	/* Without its `row` an answer may still be a bare id. */
	if (!item.len)
		item = found(answer, shape->rows);
	if (!item.len)
		item = found(answer, NULL);
	if (begins(item, '[')) {
		struct json_walk w = json_walk(item);

		item = json_walk_next(&w) ? w.value : (struct bytes){0};
		if (item.len && json_walk_next(&w))
			item.len = 0;
	}
	take(b, 0, item);
}

/* -- batches --------------------------------------------------------------- */
static struct bytes key_in(const struct outcome_batch *b, struct bytes item)
{
	const struct payload_form *f = b->form;
	const char *path = f->table->fields[0].path;

	if (f->service->key != SERVICE_KEY_FIELD || !path)
		return (struct bytes){0};
	if (path[0] == '/')
		return text_at(item, path + 1, f->arena);
	return text_at(found(item, f->request->shape.at), path, f->arena);
}

/* The write that an item names; b->n: none. *is_nameless: nor does it name
 * anything else, so that its place may count. */
static size_t owner_of(const struct outcome_batch *b, struct bytes item,
		       bool *is_nameless)
{
	struct bytes id = id_in(b, item), key = key_in(b, item);

	*is_nameless = !key.len && (!id.len || !b->records[0].id.len);
	for (size_t i = 0; i < b->n; i++)
		if (is_same(id, b->records[i].id))
			return i;
	for (size_t i = 0; i < b->n; i++)
		if (is_same(key, b->records[i].key))
			return i;
	return b->n;
}

/* Returns the number of items. */
static size_t take_list(const struct outcome_batch *b, struct bytes list)
{
	struct bytes *placed = arena_zero(b->form->arena, b->n, sizeof *placed);
	bool is_in_order = true;
	size_t n = 0;

	for (struct json_walk w = json_walk(list); json_walk_next(&w); n++) {
		bool is_nameless;
		size_t i = owner_of(b, w.value, &is_nameless);

		if (i < b->n && b->writes[i]->outcome == SERVICE_UNSENT)
			take(b, i, w.value);
		if (i < b->n && i != n)
			is_in_order = false;
		if (n < b->n && (is_nameless || b->n == 1))
			placed[n] = w.value;
	}
	for (size_t i = 0; is_in_order && n == b->n && i < n; i++)
		if (placed[i].len && b->writes[i]->outcome == SERVICE_UNSENT)
			take(b, i, placed[i]);
	return n;
}

/* Only a whole text counts: a number may be a status or a place. */
static bool mentions(struct bytes json, const struct template_record *r,
		     struct arena *arena)
{
	if (begins(json, '"')) {
		struct bytes text = text_at(json, NULL, arena);
		return is_same(text, r->id) || is_same(text, r->key);
	}
	if (!begins(json, '[') && !begins(json, '{'))
		return false;
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		if (mentions(w.value, r, arena))
			return true;
	return false;
}

/* Write i is not in the list of those that went well. */
static void take_missed(const struct outcome_batch *b, size_t i,
			struct bytes errors)
{
	struct arena *arena = b->form->arena;

	settle(b->writes[i], SERVICE_LOST,
	       "the batch response does not mention this record");
	if (!begins(errors, '['))
		return;
	for (struct json_walk w = json_walk(errors); json_walk_next(&w);)
		if (mentions(w.value, &b->records[i], arena))
			settle(b->writes[i], SERVICE_REFUSED, said(b, w.value));
}

/* A batch was refused as a whole. Some APIs keep the records before the bad
 * one, so creates that would make duplicates are not simply sent again. Returns
 * as outcome_read. */
static int take_refused_batch(const struct outcome_batch *b, const char *why)
{
	if (b->writes[0]->op != SERVICE_CREATE ||
	    b->form->service->is_create_safe || b->request->is_forbidden)
		return 1;
	for (size_t i = 0; i < b->n; i++) {
		settle(b->writes[i], SERVICE_LOST, why);
		b->writes[i]->is_alone = true;
	}
	return 0;
}

/* A trigger that exceeds a limit of its transaction, or fails for one record,
 * makes the API refuse each record of the batch. Returns true if that may have
 * happened, and leaves the writes to be sent again. */
static bool undo_common_refusal(const struct outcome_batch *b)
{
	for (size_t i = 0; i < b->n; i++)
		if (b->writes[i]->outcome != SERVICE_REFUSED)
			return false;
	if (b->n == 1 || b->trusts_refusals)
		return false;
	for (size_t i = 0; i < b->n; i++)
		b->writes[i]->outcome = SERVICE_UNSENT;
	return true;
}

static int take_batch(const struct outcome_batch *b)
{
	const struct api_request *r = b->form->request;
	struct bytes answer = b->request->answer;
	struct bytes list = found(answer, r->shape.rows);
	const char *path = r->error ? r->error : "errors";
	const char *why = outcome_error(b, answer, path);

	if (!begins(list, '['))
		list = found(answer, NULL);
	bool has_list = begins(list, '[');
	size_t n = has_list ? take_list(b, list) : 0;
	if (why && n == 0 && b->n == 1) {
		settle(b->writes[0], SERVICE_REFUSED, why);
		return 0;
	}
	/* Beside an error, only an empty list shows that nothing was done. */
	if (why && n == 0 && has_list)
		return 1;
	bool is_all_done = !has_list && !why && b->request->status != 207;
	if (is_all_done && b->n == 1) {
		take_single(b);
		return 0;
	}
	for (size_t i = 0; i < b->n; i++) {
		if (is_all_done)
			take(b, i, (struct bytes){0});
		else if (b->writes[i]->outcome == SERVICE_UNSENT)
			take_missed(b, i, found(answer, path));
	}
	return undo_common_refusal(b);
}

/* To a request that names no version, and no id that must be free, 412 says
 * that a value is wrong: so Gitea answers to a state that it does not know. */
static bool has_condition(const struct outcome_batch *b)
{
	const struct api_request *r = b->form->request;

	return b->writes[0]->op == SERVICE_CREATE || r->guard_header ||
	       r->guard_fields || r->is_whole || template_names(r, "version");
}

int outcome_read(const struct outcome_batch *b, struct err *e)
{
	const struct client_request *q = b->request;
	const char *table = b->form->service->name;
	bool is_gone = q->status == 404 || q->status == 410;

	if (q->fate == CLIENT_UNSENT && !q->is_forbidden)
		return 0;
	if (q->fate == CLIENT_ANSWERED && q->status / 100 == 2) {
		if (b->form->request->max > 1)
			return take_batch(b);
		take_single(b);
		return 0;
	}
	const char *why = outcome_why(q, b->form->arena);
	const bool is_lost = q->fate == CLIENT_LOST;

	if (is_lost || q->status == 423 || rest_is_contention(q->answer)) {
		for (size_t i = 0; i < b->n; i++)
			settle(b->writes[i],
			       is_lost ? SERVICE_LOST : SERVICE_LOCKED, why);
		return 0;
	}
	if (is_gone && b->writes[0]->op == SERVICE_CREATE &&
	    !template_names(b->form->request, "parent"))
		return err_set_about(
			e, ERR_NOTFOUND, table, NULL,
			"could not create records of table %s at this URL (%s); "
			"check `url`, the request and the account's permissions",
			table, why);
	if (b->n > 1)
		return take_refused_batch(b, why);
	if (q->is_forbidden)
		settle(b->writes[0], SERVICE_FORBIDDEN, why);
	else if (q->status == 409 || (q->status == 412 && has_condition(b)))
		settle(b->writes[0], SERVICE_STALE, why);
	else
		settle(b->writes[0],
		       is_gone ? SERVICE_MISSING : SERVICE_REFUSED, why);
	return 0;
}
