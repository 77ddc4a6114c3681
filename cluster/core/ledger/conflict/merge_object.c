/* Merges JSON objects member by member, keeping the additions, removals and
 * changes of both sides. If both changed one member, nested objects are merged
 * recursively, and otherwise the incoming value wins. A change wins over a
 * removal. */
#include <string.h>

#include "cluster/core/ledger/conflict/merge.h"

enum { DEPTH_MAX = 32 }; /* deeper ones are values like any other */

struct object_member {
	struct bytes name, value; /* with its quotes */
};
struct object {
	struct object_member *list;
	size_t n;
};

static bool is_object(struct bytes b)
{
	return b.len > 1 && b.data[0] == '{' && b.data[b.len - 1] == '}';
}

/* Returns the offset just after the quoted member name. */
static size_t name_end(struct bytes b)
{
	size_t at = 1;

	while (at < b.len && b.data[at] != '"')
		at += b.data[at] == '\\' ? 2 : 1;
	return at + 1;
}

static bool read_member(struct bytes b, struct object_member *out)
{
	size_t end = b.len && b.data[0] == '"' ? name_end(b) : b.len;

	if (end >= b.len)
		return false;
	struct bytes rest =
		merge_trim((struct bytes){b.data + end, b.len - end});
	if (rest.len < 2 || rest.data[0] != ':')
		return false;
	out->name = (struct bytes){b.data, end};
	out->value = merge_trim((struct bytes){rest.data + 1, rest.len - 1});
	return true;
}

static bool read_object(struct bytes b, struct arena *arena, struct object *out)
{
	size_t n = 1;

	*out = (struct object){0};
	if (!is_object(b))
		return false;
	b = merge_trim((struct bytes){b.data + 1, b.len - 2});
	for (size_t i = 0; i < b.len; i++)
		n += b.data[i] == ',';
	out->list = arena_alloc(arena, n * sizeof(out->list[0]));
	for (size_t at = 0; b.len && at <= b.len;) {
		size_t end = merge_element_end(b, at);
		struct bytes one =
			merge_trim((struct bytes){b.data + at, end - at});
		if (!read_member(one, &out->list[out->n++]))
			return false;
		at = end + 1;
	}
	return true;
}

/* Returns the value of the named member, or empty if there is none. */
static struct bytes member_value(const struct object *o, struct bytes name)
{
	for (size_t i = 0; i < o->n; i++)
		if (bytes_compare(o->list[i].name, name) == 0)
			return o->list[i].value;
	return (struct bytes){0};
}

/* -- what both come to ----------------------------------------------------- */
static void put_text(struct value_buf *out, struct bytes b)
{
	value_buf_put(out, b.data, b.len);
}

struct three {
	struct bytes was, a, b;
};

static bool unite_objects(const struct three *v, struct arena *arena, int depth,
			  struct value_buf *out);

/* Appends a member's merged value. An empty input means that it is missing. */
static void choose_value(const struct three *v, struct arena *arena, int depth,
			 struct value_buf *out)
{
	if (bytes_compare(v->b, v->was) == 0)
		put_text(out, v->a);
	else if (bytes_compare(v->a, v->was) == 0 || v->a.len == 0 ||
		 v->b.len == 0 || !unite_objects(v, arena, depth + 1, out))
		put_text(out, v->b.len ? v->b : v->a);
}

static void add_member(const struct three *v, struct bytes name,
		       struct arena *arena, int depth, struct value_buf *out)
{
	size_t begin = out->len;

	if (out->data[begin - 1] != '{')
		put_text(out, (struct bytes){(const uint8_t *)",", 1});
	put_text(out, name);
	put_text(out, (struct bytes){(const uint8_t *)":", 1});
	size_t value = out->len;
	if (v->b.len || bytes_compare(v->a, v->was) != 0)
		choose_value(v, arena, depth, out);
	if (out->len == value) /* one of them took it out */
		out->len = begin;
}

static bool unite_objects(const struct three *v, struct arena *arena, int depth,
			  struct value_buf *out)
{
	struct object was, a, b;

	if (depth > DEPTH_MAX || !read_object(v->a, arena, &a) ||
	    !read_object(v->b, arena, &b))
		return false;
	if (!read_object(v->was, arena, &was))
		was = (struct object){0};
	put_text(out, (struct bytes){(const uint8_t *)"{", 1});
	for (size_t i = 0; i < a.n; i++) {
		struct bytes name = a.list[i].name;
		const struct three of = {member_value(&was, name),
					 a.list[i].value,
					 member_value(&b, name)};
		add_member(&of, name, arena, depth, out);
	}
	for (size_t i = 0; i < b.n; i++) {
		struct bytes name = b.list[i].name;
		const struct three of = {
			member_value(&was, name), {0}, b.list[i].value};
		if (member_value(&a, name).len == 0)
			add_member(&of, name, arena, depth, out);
	}
	put_text(out, (struct bytes){(const uint8_t *)"}", 1});
	return true;
}

bool merge_objects(const struct merge_values *v, struct arena *arena,
		   struct value *out)
{
	bool has_was = v->was->state == VALUE_SET;
	const struct three of = {
		has_was ? merge_trim(v->was->bytes) : (struct bytes){0},
		merge_trim(v->a->bytes), merge_trim(v->b->bytes)};
	struct value_buf buf = {0};
	bool is_united = unite_objects(&of, arena, 0, &buf);

	*out = *v->a;
	out->bytes = value_buf_end(&buf, arena);
	return is_united;
}
