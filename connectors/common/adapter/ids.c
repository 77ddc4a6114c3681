#include "connectors/common/adapter/ids.h"

#include <stdlib.h>

#include "connectors/common/adapter/field.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

static struct value text_value(struct bytes text)
{
	return (struct value){
		.state = VALUE_SET, .type = VALUE_TEXT, .bytes = text};
}

/* -- references ------------------------------------------------------------ */
static struct id_list split_array(struct bytes json, struct arena *arena)
{
	struct id_list list = {0};
	size_t n = 0;

	if (!json_walk_whole(json, &json) || json.data[0] != '[')
		return (struct id_list){.is_invalid = true};
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		n++;
	list.items = arena_zero(arena, n, sizeof *list.items);
	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		const uint8_t first = w.value.data[0];
		struct value_buf text = {0};

		if (first == '-' || (first >= '0' && first <= '9'))
			value_buf_set(&text, w.value);
		else if (first != '"' || !json_unquote(w.value, &text))
			list.is_invalid = true;
		list.items[list.n++] = value_buf_end(&text, arena);
	}
	return list;
}

static bool is_member(const struct json_walk *w, const char *name)
{
	return w->is_object && w->name.len == strlen(name) + 2 &&
	       memcmp(w->name.data + 1, name, w->name.len - 2) == 0;
}

/*
 * Returns one item for each element of the array. An item is empty if its
 * element's member is null or absent.
 */
static struct id_list split_members(struct bytes json, const char *member,
				    struct arena *arena)
{
	struct value_buf ids = {0};

	if (!json_walk_whole(json, &json) || json.data[0] != '[')
		return (struct id_list){.is_invalid = true};
	value_buf_put(&ids, "[", 1);
	for (struct json_walk w = json_walk(json); json_walk_next(&w);) {
		struct bytes id = bytes_of_text("null");

		if (w.value.data[0] == '{')
			for (struct json_walk m = json_walk(w.value);
			     json_walk_next(&m);)
				id = is_member(&m, member) ? m.value : id;
		value_buf_put(&ids, ",", ids.len > 1);
		value_buf_put(&ids, id.data, id.len);
	}
	value_buf_put(&ids, "]", 1);
	return split_array(value_buf_end(&ids, arena), arena);
}

struct id_list adapter_ids_split(const struct service_reference *reference,
				 const struct value *v, struct arena *arena)
{
	if (v->state != VALUE_SET)
		return (struct id_list){0};
	const struct value text = adapter_field_convert(v, VALUE_TEXT, arena);

	if (text.state != VALUE_SET)
		return (struct id_list){.is_invalid = true};
	if (reference->member)
		return split_members(text.bytes, reference->member, arena);
	if (reference->is_many)
		return split_array(text.bytes, arena);
	return (struct id_list){
		.items = arena_copy(arena, &text.bytes, sizeof text.bytes),
		.n = text.bytes.len > 0};
}

static int compare_items(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a,
			     *(const struct bytes *)b);
}

static void put_item(struct value_buf *out, struct bytes item,
		     enum value_type type)
{
	int64_t number;

	value_buf_put(out, ",", out->len > 1);
	if (type == VALUE_INT64 && text_read_i64(item, &number) == 0)
		value_buf_put(out, item.data, item.len);
	else
		json_quote(out, item, JSON_STYLE_SHORT);
}

struct value adapter_ids_join(const struct service_reference *reference,
			      struct id_list list, enum value_type item_type,
			      struct arena *arena)
{
	struct value out = {.state = VALUE_NULL};
	struct value_buf json = {0};

	if (!reference->is_many) {
		if (list.n && list.items[0].len)
			text_read_value(item_type, list.items[0], arena, &out);
		return out;
	}
	if (list.n)
		qsort(list.items, list.n, sizeof *list.items, compare_items);
	value_buf_put(&json, "[", 1);
	for (size_t i = 0; i < list.n; i++)
		if (list.items[i].len &&
		    (i == 0 || bytes_compare(list.items[i - 1], list.items[i])))
			put_item(&json, list.items[i], item_type);
	value_buf_put(&json, "]", 1);
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_JSON,
			      .bytes = value_buf_end(&json, arena)};
}

static void put_element(struct value_buf *out, struct bytes element,
			const char *member, struct bytes item)
{
	const char *comma = "";

	value_buf_put(out, "{", 1);
	for (struct json_walk m = json_walk(element); json_walk_next(&m);
	     comma = ",") {
		value_buf_put(out, comma, strlen(comma));
		value_buf_put(out, m.name.data, m.name.len);
		value_buf_put(out, ":", 1);
		if (!is_member(&m, member))
			value_buf_put(out, m.value.data, m.value.len);
		else if (item.len)
			json_quote(out, item, JSON_STYLE_SHORT);
		else
			value_buf_put(out, "null", 4);
	}
	value_buf_put(out, "}", 1);
}

struct value adapter_ids_replace(const struct service_reference *reference,
				 const struct value *v, struct id_list list,
				 struct arena *arena)
{
	struct value out = *v;
	struct value_buf json = {0};
	struct bytes array;
	size_t n = 0;

	if (list.n == 0 || !json_walk_whole(v->bytes, &array))
		return out;
	for (struct json_walk w = json_walk(array); json_walk_next(&w); n++) {
		value_buf_put(&json, n ? "," : "[", 1);
		if (w.value.data[0] == '{')
			put_element(&json, w.value, reference->member,
				    list.items[n]);
		else
			value_buf_put(&json, w.value.data, w.value.len);
	}
	value_buf_put(&json, "]", 1);
	out.bytes = value_buf_end(&json, arena);
	return out;
}

struct value adapter_ids_normalize(const struct service_field *f,
				   const struct value *v, struct arena *arena)
{
	if (!f->reference || !f->reference->is_many ||
	    (v->state != VALUE_SET && v->state != VALUE_NULL))
		return *v;
	const struct id_list list = adapter_ids_split(f->reference, v, arena);

	return list.is_invalid
		       ? *v
		       : adapter_ids_join(f->reference, list,
					  f->reference->item_type, arena);
}

struct bytes adapter_ids_key(const struct service_table *parent,
			     struct bytes item, struct arena *arena)
{
	struct value key;

	text_read_value(parent->fields[0].type, item, arena, &key);
	return adapter_key_pack(&key, arena);
}

/* -- keys ------------------------------------------------------------------ */
size_t adapter_key_width(const struct service_table *t)
{
	return t->key == SERVICE_KEY_PARTS ? t->n_key_parts : 1;
}

bool adapter_key_has_field(const struct service_table *t, size_t field)
{
	for (size_t i = 0; i < t->n_key_parts; i++)
		if (t->key_parts[i] == field)
			return true;
	return t->key != SERVICE_KEY_PARTS && field == 0;
}

struct value adapter_key_compose(const struct service_table *t,
				 const struct value *values,
				 struct arena *arena)
{
	struct value_buf json = {0};
	bool is_set = true;

	value_buf_put(&json, "[", 1);
	for (size_t i = 0; i < t->n_key_parts && is_set; i++) {
		const struct value part = adapter_field_convert(
			&values[t->key_parts[i]], VALUE_TEXT, arena);

		is_set = part.state == VALUE_SET;
		if (is_set)
			put_item(&json, part.bytes, VALUE_TEXT);
	}
	value_buf_put(&json, "]", 1);
	const struct bytes text = value_buf_end(&json, arena);

	return is_set ? text_value(text) : (struct value){.state = VALUE_NULL};
}

struct bytes adapter_key_from_row(const struct service_table *t,
				  const size_t *fields, struct bytes row_key,
				  struct arena *arena)
{
	struct value columns[SERVICE_KEY_PARTS_MAX];
	struct value *values = arena_zero(arena, t->n_fields, sizeof *values);
	const size_t n = adapter_key_width(t);

	if (change_key_values(row_key, columns, (uint32_t)n) != (int)n)
		return (struct bytes){0};
	for (size_t i = 0; i < n; i++)
		if (fields[i] < t->n_fields)
			values[fields[i]] = adapter_field_convert(
				&columns[i], t->fields[fields[i]].type, arena);
	if (t->key == SERVICE_KEY_PARTS)
		values[0] = adapter_key_compose(t, values, arena);
	return adapter_key_pack(&values[0], arena);
}

struct value adapter_key_field(const struct service_table *t, struct bytes key,
			       size_t field, enum value_type type,
			       struct arena *arena)
{
	struct value out = {.state = VALUE_NULL};

	if (t->key != SERVICE_KEY_PARTS)
		return adapter_key_value(key, type, arena);
	const struct id_list parts = split_array(key, arena);

	for (size_t i = 0; i < t->n_key_parts && i < parts.n; i++)
		if (t->key_parts[i] == field)
			text_read_value(type, parts.items[i], arena, &out);
	return out;
}

/* -- IDs of child records -------------------------------------------------- */
struct child_id adapter_child_id_split(struct bytes id)
{
	size_t at = id.len;

	while (at > 0 && id.data[at - 1] != '/')
		at--;
	if (at < 2 || at == id.len)
		return (struct child_id){0};
	return (struct child_id){{id.data, at - 1},
				 {id.data + at, id.len - at}};
}

struct bytes adapter_child_id_join(struct child_id id, struct arena *arena)
{
	struct value_buf buf = {0};

	value_buf_set(&buf, id.parent);
	value_buf_put(&buf, "/", 1);
	value_buf_put(&buf, id.own.data, id.own.len);
	return value_buf_end(&buf, arena);
}
