#include "connectors/http/remote.h"

#include <string.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/http/nested.h"
#include "connectors/http/path.h"
#include "connectors/http/template.h"
#include "proto/limits.h"

/* Beside the fields: id, version, changed, skip, deleted, and a file's link and
 * size. */
enum { NAMES_MORE = 7 };

struct names {
	const char **list;
	size_t n;
	struct arena *arena;
};

static void add_name(struct names *names, const char *path)
{
	struct bytes head;

	if (!path_head(path, &head))
		return;
	for (size_t i = 0; i < names->n; i++)
		if (bytes_compare(bytes_of_text(names->list[i]), head) == 0)
			return;
	names->list[names->n++] = arena_text(names->arena, head.data, head.len);
}

/* Of a path from the record on, if it leads among the fields. */
static void add_below(struct names *names, const char *at, const char *path)
{
	size_t len = at ? strlen(at) : 0;

	if (!path || strcmp(path, "ETag") == 0)
		return;
	path += path[0] == '/';
	if (len == 0)
		add_name(names, path);
	else if (strncmp(path, at, len) == 0 && path[len] == '.')
		add_name(names, path + len + 1);
}

static void add_nested(struct names *names, const struct api_table *t,
		       size_t field)
{
	const struct nested *nested = t->fields[field].nested;

	for (size_t i = 0; i < field; i++)
		if (t->fields[i].nested == nested)
			return;
	for (size_t i = 0; i < nested->n_names; i++)
		names->list[names->n++] = nested->names[i];
}

static size_t count_nested(const struct api_table *t, size_t n_fields)
{
	size_t n = 0;

	for (size_t i = 0; i < n_fields; i++)
		n += t->fields[i].nested ? t->fields[i].nested->n_names : 0;
	return n;
}

static size_t count_conditions(const struct api_condition *c)
{
	size_t n = 0;

	for (; c; c = c->alternative)
		n++;
	return n;
}

static void add_conditions(struct names *names, const char *at,
			   const struct api_condition *c)
{
	for (; c; c = c->alternative)
		add_below(names, at, c->path);
}

struct template_values remote_names(const struct remote *r,
				    const struct service_call *call)
{
	const struct service_table *s = &r->api.services[call->table];
	const struct api_table *t = &r->api.tables[call->table];
	const char *more[NAMES_MORE] = {
		t->shape.id,           t->version,  t->changed,  t->skip.path,
		t->deleted_where.path, t->file.url, t->file.size};
	struct names names = {.arena = call->arena};

	names.list = arena_zero(call->arena,
				2 * s->n_fields + count_nested(t, s->n_fields) +
					NAMES_MORE +
					count_conditions(&t->privacy.when) +
					count_conditions(&t->skip) +
					count_conditions(&t->only) +
					count_conditions(&t->inactive),
				sizeof *names.list);
	for (size_t i = s->key != SERVICE_KEY_FIELD; i < s->n_fields; i++) {
		if (s->fields[i].is_private ||
		    (s->has_child_ids && i == s->parent_field))
			continue;
		add_below(&names, t->shape.at, t->fields[i].byline.when.path);
		if (s->fields[i].is_file)
			continue;
		if (t->fields[i].nested)
			add_nested(&names, t, i);
		else if (t->fields[i].path[0] == '/')
			add_below(&names, t->shape.at, t->fields[i].path);
		else
			add_name(&names, t->fields[i].path);
	}
	for (size_t i = 0; i < NAMES_MORE; i++)
		add_below(&names, t->shape.at, more[i]);
	add_conditions(&names, t->shape.at, &t->privacy.when);
	add_conditions(&names, t->shape.at, t->skip.alternative);
	add_conditions(&names, t->shape.at, &t->only);
	add_conditions(&names, t->shape.at, &t->inactive);
	return (struct template_values){
		.names = names.list, .n_names = names.n, .zone_s = t->zone_s};
}

void remote_keep_version_names(const struct remote *r,
			       const struct service_call *call,
			       struct template_values *v)
{
	const struct api_table *t = &r->api.tables[call->table];
	const char *const paths[] = {t->shape.id, t->version, t->changed,
				     t->deleted_where.path};
	const size_t n = sizeof paths / sizeof *paths;
	struct names names = {.arena = call->arena};

	names.list =
		(const char **)arena_zero(call->arena, n, sizeof *names.list);
	for (size_t i = 0; i < n; i++)
		add_below(&names, t->shape.at, paths[i]);
	v->names = names.list;
	v->n_names = names.n;
}

int remote_send(const struct remote *r, const struct service_call *call,
		struct client_request *requests, size_t n, struct err *e)
{
	int rc = client_send(r->client, requests, n, call, e);

	for (size_t i = 0; rc == ERR_PERMISSION && i < n; i++)
		if (requests[i].status == 403)
			return err_about(
				e, rc, r->api.services[call->table].name, NULL);
	return rc;
}

bool remote_is_good(const struct client_request *request)
{
	return request->fate == CLIENT_ANSWERED && request->status / 100 == 2;
}

bool remote_is_something(struct bytes json)
{
	if (json.len == 0 || json.data[0] == 'n' || json.data[0] == 'f')
		return false;
	if (json.data[0] == '[' || json.data[0] == '{') {
		struct json_walk w = json_walk(json);

		return json_walk_next(&w);
	}
	return bytes_compare(json, bytes_of_text("0")) != 0 &&
	       bytes_compare(json, bytes_of_text("\"\"")) != 0;
}

int remote_refused(const struct remote_source *from, const char *what,
		   struct err *e)
{
	const char *table = from->remote->api.services[from->table].name;
	const struct client_request *q = from->request;
	const char *why = q->why ? q->why : "no reason was given";

	if (q->fate != CLIENT_ANSWERED)
		return err_set(
			e, ERR_NETWORK,
			"the `%s` request of table %s got no response: %s",
			what, table, why);
	/* Many systems hide what one may not see behind a 404. */
	if (q->status == 404 || q->status == 403)
		return err_set_about(
			e, ERR_PERMISSION, table, NULL,
			"the `%s` request of table %s was not found or not permitted; "
			"check its path and the account's permissions: %s",
			what, table, why);
	return err_set_about(e, ERR_DATA, table, NULL,
			     "the `%s` request of table %s was rejected; "
			     "check the request: %s",
			     what, table, why);
}

/* The items of the list at `each` in all rows, each with the other members of
 * its row as `_outer`. False: that would be larger than a response may be. */
static bool flatten_rows(struct bytes rows, const char *each,
			 struct arena *arena, struct bytes *out)
{
	struct value_buf all = {0}, outer = {0};
	struct bytes items;

	value_buf_put(&all, "[", 1);
	for (struct json_walk row = json_walk(rows); json_walk_next(&row);) {
		if (!path_find(row.value, each, &items) || items.data[0] != '[')
			continue;
		outer.len = 0;
		path_put(&outer, row.value, each, bytes_of_text("null"));
		for (struct json_walk w = json_walk(items);
		     all.len <= LIMIT_API_ANSWER_BYTES && json_walk_next(&w);) {
			value_buf_put(&all, ",", all.len > 1);
			path_put(&all, w.value, "_outer",
				 value_buf_view(&outer));
		}
	}
	value_buf_put(&all, "]", 1);
	value_buf_free(&outer);
	*out = value_buf_end(&all, arena);
	return out->len <= LIMIT_API_ANSWER_BYTES;
}

int remote_rows(const struct remote_source *from, const char *what,
		struct bytes *out, struct err *e)
{
	const char *table = from->remote->api.services[from->table].name;
	const char *rows = from->shape->rows;
	struct bytes all, found;

	if (!json_walk_whole(from->request->answer, &all))
		return err_set_about(
			e, ERR_DATA, table, NULL,
			"the response to `%s` of table %s is not JSON; "
			"check `url` and `auth`",
			what, table);
	found = all;
	if (all.data[0] != '[' &&
	    (!path_find(all, rows, &found) || found.data[0] != '['))
		return err_set_about(
			e, ERR_DATA, table, NULL,
			"the response to `%s` of table %s has no list at %s; "
			"set `rows` to the path of the records",
			what, table, rows ? rows : "its top level");
	/* A list around the whole answer is the rows, unless `rows` leads into
	 * it. */
	if (all.data[0] == '[' && rows && path_find(all, rows, &all) &&
	    all.data[0] == '[')
		found = all;
	*out = found;
	return 0;
}

int remote_records(const struct remote_source *from, struct bytes rows,
		   struct arena *arena, struct service_page *out, struct err *e)
{
	struct service_page page = {0};
	struct err why = {0};
	size_t n = 0;

	if (from->shape->each &&
	    !flatten_rows(rows, from->shape->each, arena, &rows))
		return err_set(
			e, ERR_LIMIT,
			"the records at `each` of table %s are too large for one page; "
			"lower the page size in the table's request",
			from->remote->api.services[from->table].name);
	for (struct json_walk w = json_walk(rows); json_walk_next(&w);)
		n++;
	page.records = arena_zero(arena, n, sizeof *page.records);
	for (struct json_walk w = json_walk(rows); json_walk_next(&w);) {
		struct service_record *r = &page.records[page.n++];

		if (remote_record(from, w.value, arena, r, &why) >= 0)
			continue;
		r->state = RECORD_MISSING;
		page.n_without_id++;
	}
	/* If no record has an ID, the description is probably wrong. */
	if (n && page.n_without_id == n && !from->is_later_page)
		return err_copy(e, &why);
	*out = page;
	return 0;
}

void remote_drop_skipped(struct service_page *page)
{
	size_t n = 0;

	for (size_t i = 0; i < page->n; i++)
		if (page->records[i].state != RECORD_MISSING)
			page->records[n++] = page->records[i];
	page->n = n;
}
