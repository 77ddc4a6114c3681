#include "connectors/http/nested.h"

#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/http/cast.h"
#include "connectors/http/path.h"

struct bytes nested_find(struct bytes row, const char *at, const char *path)
{
	const bool is_from_top = path && path[0] == '/';
	struct bytes found;

	if (!row.len || !path_find(row, is_from_top ? NULL : at, &found) ||
	    !path_find(found, is_from_top ? path + 1 : path, &found) ||
	    found.data[0] == 'n' || found.data[0] == 'f')
		return (struct bytes){0};
	return found;
}

static bool put_element(struct value_buf *out, const struct nested *list,
			struct bytes element, int32_t zone_s,
			struct arena *arena)
{
	value_buf_put(out, "{", 1);
	for (size_t i = 0; i < list->n_members; i++) {
		const struct nested_member *m = &list->members[i];
		struct value v = {.state = VALUE_NULL};
		struct bytes json;

		if (path_find(element, m->path, &json))
			v = cast_value(m->type, json, zone_s, arena);
		value_buf_put(out, ",", i > 0);
		json_quote(out, bytes_of_text(m->name), JSON_STYLE_SHORT);
		value_buf_put(out, ":", 1);
		if (payload_value(out, &v, false, m->name, NULL))
			return false;
	}
	value_buf_put(out, "}", 1);
	return true;
}

/* APIs show a list without elements in many ways, so it is always NULL. */
static struct value convert_list(const struct nested *list, struct bytes json,
				 int32_t zone_s, struct arena *arena)
{
	struct value_buf out = {0};

	if (json.len && json.data[0] != '[')
		return value_unread(
			"the value is not a list; check its `path`");
	for (struct json_walk w =
		     json_walk(json.len ? json : bytes_of_text("[]"));
	     json_walk_next(&w);) {
		value_buf_put(&out, out.len ? "," : "[", 1);
		if (!put_element(&out, list, w.value, zone_s, arena)) {
			value_buf_free(&out);
			return value_unread(
				"a value in the list does not have the type of its member; "
				"correct that type under `members`");
		}
	}
	if (out.len == 0)
		return (struct value){.state = VALUE_NULL};
	value_buf_put(&out, "]", 1);
	return cast_value(VALUE_JSON, value_buf_end(&out, arena), 0, arena);
}

/* Returns the length of the path of the object that has both the list and
 * `more`, with its dot. Further pages have the shape of that object. */
static size_t measure_page_path(const struct nested *list)
{
	size_t len = 0;

	for (size_t i = 0;
	     list->path && list->path[i] && list->path[i] == list->more[i]; i++)
		if (list->path[i] == '.')
			len = i + 1;
	return len;
}

/* For a list with a link to its next page, returns the first page as a text,
 * which nested_fetch replaces. */
static struct value read_partial(const struct nested *list,
				 const struct remote_source *from,
				 struct bytes row, struct arena *arena)
{
	const char *at = from->shape->at;
	const size_t len = measure_page_path(list);

	if (!len || list->get.method || !from->is_get ||
	    nested_find(row, at, list->more).data[0] != '"')
		return value_unread(
			"the API returned only part of the list; "
			"shorten the list there, or remove the field from the sync");
	return (struct value){
		.state = VALUE_SET,
		.type = VALUE_TEXT,
		.bytes = nested_find(row, at,
				     arena_text(arena, list->path, len - 1))};
}

bool nested_read(const struct remote_source *from, struct bytes row,
		 struct arena *arena, struct value *values)
{
	const struct api *api = &from->remote->api;
	const struct api_table *t = &api->tables[from->table];
	const char *at = from->shape->at;

	for (size_t i = 1; i < api->services[from->table].n_fields; i++) {
		const struct nested *list = t->fields[i].nested;

		if (!list || !list->n_members)
			continue;
		const bool is_partial =
			list->more && nested_find(row, at, list->more).len;

		if ((list->get.method ||
		     (is_partial && api->services[from->table].can_get)) &&
		    !from->is_get)
			return false;
		if (is_partial)
			values[i] = read_partial(list, from, row, arena);
		else if (!list->get.method)
			values[i] = convert_list(
				list, nested_find(row, at, list->path),
				t->zone_s, arena);
	}
	return true;
}

/* -- lists of which the record has only the IDs ---------------------------- */
static struct template_values list_ids(const struct nested *list,
				       struct bytes json, struct arena *arena)
{
	size_t n = 0;

	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		n++;
	struct template_record *ids = arena_zero(arena, n, sizeof *ids);

	n = 0;
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		n += path_text(w.value,
			       w.value.data[0] == '{' ? list->id : NULL, arena,
			       &ids[n].id);
	return (struct template_values){.records = ids, .n_records = n};
}

/* Puts the rows into the order of their IDs. Empty: one is missing. */
static struct bytes order_rows(const struct nested *list, struct bytes rows,
			       const struct template_values *ids,
			       struct arena *arena)
{
	struct value_buf out = {0};
	size_t n_found = 0;

	for (size_t i = 0; i < ids->n_records; i++) {
		struct bytes id;

		for (struct json_walk w = json_walk(rows);
		     json_walk_next(&w);) {
			if (!path_text(w.value, list->id, arena, &id) ||
			    bytes_compare(id, ids->records[i].id) != 0)
				continue;
			value_buf_put(&out, n_found++ ? "," : "[", 1);
			value_buf_put(&out, w.value.data, w.value.len);
			break;
		}
	}
	value_buf_put(&out, "]", 1);
	if (n_found < ids->n_records)
		out.len = 0;
	return value_buf_end(&out, arena);
}

/* 1: the list has replaced the IDs in *value. 0: the request was not sent. */
static int fetch_list(const struct remote *r, const struct service_call *call,
		      const struct nested *list, struct value *value,
		      struct err *e)
{
	const struct template_values ids =
		value->bytes.data[0] == '['
			? list_ids(list, value->bytes, call->arena)
			: (struct template_values){0};
	struct client_request q = {0};
	const struct remote_source from = {.remote = r,
					   .table = call->table,
					   .shape = &list->get.shape,
					   .request = &q};
	struct bytes rows;

	if (ids.n_records == 0) {
		*value = (struct value){.state = VALUE_NULL};
		return 1;
	}
	int rc = template_request(&list->get, &ids, call->arena, &q, e);

	if (rc == 0)
		rc = remote_send(r, call, &q, 1, e);
	if (rc || q.fate == CLIENT_UNSENT)
		return rc;
	rc = remote_is_good(&q) ? remote_rows(&from, "nested.get", &rows, e)
				: remote_refused(&from, "nested.get", e);
	if (rc)
		return rc;
	rows = order_rows(list, rows, &ids, call->arena);
	*value = rows.len ? convert_list(list, rows,
					 r->api.tables[call->table].zone_s,
					 call->arena)
			  : value_unread("a record of the list cannot be read");
	return 1;
}

/* -- lists with further pages ---------------------------------------------- */
/* Appends the items of a page to an open JSON array. */
static void put_items(struct value_buf *out, struct bytes page,
		      const char *path)
{
	const struct bytes items = nested_find(page, NULL, path);

	if (!items.len || items.data[0] != '[')
		return;
	for (struct json_walk w = json_walk(items); json_walk_next(&w);) {
		value_buf_put(out, ",", out->len > 1);
		value_buf_put(out, w.value.data, w.value.len);
	}
}

/* Replaces the first page in *value by the whole list. Returns as fetch_list.
 */
static int fetch_pages(const struct remote *r, const struct service_call *call,
		       const struct nested *list, struct value *value,
		       struct err *e)
{
	enum { PAGES_MAX = 100 };
	const size_t len = measure_page_path(list);
	struct client_request q = {.answer = value->bytes};
	const struct remote_source from = {
		.remote = r, .table = call->table, .request = &q};
	struct value_buf all = {0};
	struct bytes link;
	size_t n_pages = 0;
	int rc = 1;

	value_buf_put(&all, "[", 1);
	while (rc == 1 && n_pages++ < PAGES_MAX) {
		put_items(&all, q.answer, list->path + len);
		if (!path_text(q.answer, list->more + len, call->arena,
			       &link) ||
		    !link.len)
			break;
		q = (struct client_request){
			.method = "GET",
			.path = arena_text(call->arena, link.data, link.len),
			.is_link = true};
		rc = remote_send(r, call, &q, 1, e);
		if (rc == 0 && q.fate != CLIENT_UNSENT)
			rc = remote_is_good(&q) && nested_find(q.answer, NULL,
							       list->path + len)
							   .len
				     ? 1
				     : remote_refused(&from, "nested.more", e);
	}
	value_buf_put(&all, "]", 1);
	const struct bytes items = value_buf_end(&all, call->arena);

	*value = n_pages > PAGES_MAX
			 ? value_unread("the list has more than 100 pages")
			 : convert_list(list, items,
					r->api.tables[call->table].zone_s,
					call->arena);
	return rc;
}

int nested_fetch(const struct remote *r, const struct service_call *call,
		 struct service_record *records, size_t n, struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	struct service_call longer = *call;
	int rc = 1;

	/* The records have used the call's time. Without more, the next call
	 * would read them again and get no further. */
	longer.until_us = client_now_us() + r->api.timeout_us;
	longer.is_background = false;
	for (size_t i = 1; i < r->api.services[call->table].n_fields; i++) {
		const struct nested *list = t->fields[i].nested;

		for (size_t k = 0; list && list->n_members && k < n; k++) {
			struct service_record *record = &records[k];

			if (record->state != RECORD_WHOLE)
				continue;
			struct value *value = &record->values[i];

			if (value->state != VALUE_SET ||
			    (!list->get.method && value->type != VALUE_TEXT))
				continue;
			if (rc == 1)
				rc = (list->get.method ? fetch_list
						       : fetch_pages)(
					r, &longer, list, value, e);
			if (rc != 1)
				*record = (struct service_record){
					.id = record->id};
		}
	}
	return rc < 0 ? rc : 0;
}
