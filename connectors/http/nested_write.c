#include "connectors/http/nested.h"

#include <string.h>

#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/http/cast.h"
#include "connectors/http/path.h"

struct nested_writer {
	const struct payload_form *form;
	const struct service_write *write;
	struct bytes body; /* so far */
	struct err *e;
};

static bool is_sent(const struct value *v)
{
	return v->state != VALUE_ABSENT && v->state != VALUE_UNCHANGED;
}

static bool is_list(struct bytes json)
{
	return json.len && json.data[0] == '[';
}

static void put_items(struct value_buf *out, struct bytes list)
{
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		value_buf_put(out, ",", out->len > 1);
		value_buf_put(out, w.value.data, w.value.len);
	}
}

/* Like payload_merge, but two lists of one name are joined. An API may take the
 * commands that delete and create nested records in one list. */
static struct bytes join(struct bytes base, struct bytes over,
			 struct arena *arena)
{
	struct bytes all = payload_merge(base, over, arena), earlier;

	for (struct json_walk w = json_walk(over);
	     base.len && json_walk_next(&w);) {
		const char *path = arena_text(arena, w.name.data, w.name.len);
		struct value_buf items = {0}, out = {0};

		if (!is_list(w.value) || !path_find(base, path, &earlier) ||
		    !is_list(earlier))
			continue;
		value_buf_put(&items, "[", 1);
		put_items(&items, earlier);
		put_items(&items, w.value);
		value_buf_put(&items, "]", 1);
		path_put(&out, all, path, value_buf_end(&items, arena));
		all = value_buf_end(&out, arena);
	}
	return all;
}

static int add_template(struct nested_writer *g, const char *json,
			const struct template_record *records, size_t n)
{
	const struct template_values v = {.records = records, .n_records = n};
	struct value_buf buf = {0};
	const int rc = template_json(json, &v, &buf, g->e);
	const struct bytes filled = value_buf_end(&buf, g->form->arena);

	if (rc == 0)
		g->body = join(g->body, filled, g->form->arena);
	return rc;
}

static struct bytes with_constants(const struct nested *nested,
				   struct bytes values, struct arena *arena)
{
	return payload_merge(bytes_of_text(nested->with ? nested->with : "{}"),
			     values, arena);
}

static struct bytes find_existing(const struct nested_writer *g,
				  const struct nested *nested)
{
	return nested_find(g->write->raw, g->form->table->get.shape.at,
			   nested->path);
}

static int refuse_missing(const struct nested_writer *g,
			  const struct nested *nested, const char *word)
{
	return err_set(
		g->e, ERR_DATA,
		"`nested.%s` has no `%s`, so its values cannot be written; "
		"add it, or set `write` on its fields",
		nested->name, word);
}

/* -- a single record ------------------------------------------------------- */
static int write_single(struct nested_writer *g, const struct nested *nested)
{
	const struct api_request bare = {0};
	struct payload_form form = *g->form;
	const struct bytes existing = find_existing(g, nested);
	struct template_record record = {0};
	bool has_value = false;

	form.request = &bare;
	for (size_t i = 0; i < form.service->n_fields; i++) {
		const struct value *v = &g->write->values[i];

		if (form.table->fields[i].nested != nested || !is_sent(v))
			continue;
		if (payload_field(&form, i, v, &record.values, g->e))
			return ERR_DATA;
		has_value |= v->state != VALUE_NULL;
	}
	if (record.values.len && existing.len &&
	    path_text(existing, nested->id, form.arena, &record.id))
		return nested->update
			       ? add_template(g, nested->update, &record, 1)
			       : refuse_missing(g, nested, "update");
	if (!has_value)
		return 0;
	record.values = with_constants(nested, record.values, form.arena);
	return nested->create ? add_template(g, nested->create, &record, 1)
			      : refuse_missing(g, nested, "create");
}

/* -- a list ---------------------------------------------------------------- */
static const struct nested_member *
find_member(const struct nested *list, struct bytes quoted, struct arena *arena)
{
	struct bytes name = {0};

	(void)path_text(quoted, NULL, arena, &name);
	for (size_t i = 0; i < list->n_members; i++)
		if (!bytes_compare(bytes_of_text(list->members[i].name), name))
			return &list->members[i];
	return NULL;
}

static int convert_element(const struct nested_writer *g,
			   const struct nested *list, struct bytes element,
			   struct bytes *out)
{
	struct arena *arena = g->form->arena;

	if (element.data[0] != '{')
		return err_set(
			g->e, ERR_DATA,
			"an element of the list for `nested.%s` is not a JSON object; "
			"correct it in the source",
			list->name);
	for (struct json_walk w = json_walk(element); json_walk_next(&w);) {
		const struct nested_member *m =
			find_member(list, w.name, arena);
		struct value_buf json = {0}, all = {0};

		if (!m)
			return err_set(
				g->e, ERR_DATA,
				"`nested.%s` has no member %.*s; "
				"add it to `members`, or remove it in the source",
				list->name, (int)w.name.len,
				(const char *)w.name.data);
		const struct value v = cast_value(
			m->type, w.value, g->form->table->zone_s, arena);

		if (!m->is_written || v.state == VALUE_NULL)
			continue;
		if (payload_value(&json, &v, m->is_quoted, m->name, g->e))
			return ERR_DATA;
		path_put(&all, *out, m->to, value_buf_end(&json, arena));
		*out = value_buf_end(&all, arena);
	}
	*out = with_constants(list, *out, arena);
	return 0;
}

static size_t count_items(struct bytes list)
{
	size_t n = 0;

	if (!is_list(list))
		return 0;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		n++;
	return n;
}

static int delete_existing(struct nested_writer *g, const struct nested *list)
{
	const struct bytes existing = find_existing(g, list);
	size_t n = count_items(existing);
	struct template_record *ids =
		arena_zero(g->form->arena, n, sizeof *ids);

	if (n == 0 || !list->remove)
		return 0;
	n = 0;
	for (struct json_walk w = json_walk(existing); json_walk_next(&w);)
		if (!path_text(w.value, list->id, g->form->arena, &ids[n++].id))
			return err_set(
				g->e, ERR_DATA,
				"a record of `nested.%s` has no ID at `%s`; correct its `id`",
				list->name, list->id);
	return add_template(g, list->remove, ids, n);
}

static int write_list(struct nested_writer *g, const struct nested *list,
		      const struct value *v)
{
	struct bytes json = bytes_of_text("[]");

	if (!list->create)
		return refuse_missing(g, list, "create");
	if (v->state != VALUE_NULL &&
	    (v->state != VALUE_SET || !json_walk_whole(v->bytes, &json) ||
	     !is_list(json)))
		return err_set(g->e, ERR_DATA,
			       "the value for `nested.%s` is not a JSON array; "
			       "correct it in the source",
			       list->name);
	struct template_record *records =
		arena_zero(g->form->arena, count_items(json), sizeof *records);
	size_t n = 0;

	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		if (convert_element(g, list, w.value, &records[n++].values))
			return ERR_DATA;
	const int rc = delete_existing(g, list);

	return rc ? rc : add_template(g, list->create, records, n);
}

/* -- the write ------------------------------------------------------------- */
static bool is_first_field(const struct api_table *t, size_t field)
{
	for (size_t i = 0; i < field; i++)
		if (t->fields[i].nested == t->fields[field].nested)
			return false;
	return true;
}

int nested_write(const struct payload_form *f, const struct service_write *w,
		 struct bytes *out, struct err *e)
{
	struct nested_writer g = {.form = f, .write = w, .e = e};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < f->service->n_fields; i++) {
		const struct nested *nested = f->table->fields[i].nested;

		if (!nested || !is_first_field(f->table, i))
			continue;
		if (!nested->n_members)
			rc = write_single(&g, nested);
		else if (is_sent(&w->values[i]))
			rc = write_list(&g, nested, &w->values[i]);
	}
	if (rc == 0)
		*out = g.body;
	return rc;
}

const char *nested_query(const struct payload_form *f,
			 const struct service_write *w, const char *path)
{
	for (size_t i = 1; w->op == SERVICE_UPDATE && i < f->service->n_fields;
	     i++) {
		const struct nested *list = f->table->fields[i].nested;
		struct value_buf buf = {0};

		if (!list || !list->query || !is_sent(&w->values[i]))
			continue;
		value_buf_set(&buf, bytes_of_text(path));
		value_buf_put(&buf, strchr(path, '?') ? "&" : "?", 1);
		value_buf_put(&buf, list->query, strlen(list->query) + 1);
		path = (const char *)value_buf_end(&buf, f->arena).data;
	}
	return path;
}
