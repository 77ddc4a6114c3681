#include "proto/cargo.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endian.h"

enum { AT_LEN = 1, AT_DIGEST = 9 };
_Static_assert(AT_DIGEST + FINGERPRINT_BYTES == VALUE_CARGO_BYTES, "a name");

/* Shares of what a change may hold, see the header. */
enum { LINE_FIRST = 16, LINE_SECOND = 1024 };

bool cargo_open(const struct value *v, struct cargo *out)
{
	if (v->state != VALUE_SET || v->type != VALUE_CARGO)
		return false;
	*out = (struct cargo){
		.type = (enum value_type)v->bytes.data[0],
		.len = get_u64(v->bytes.data + AT_LEN),
		.digest = v->bytes.data + AT_DIGEST,
	};
	return true;
}

bool cargo_is(const struct value *name, const struct value *v)
{
	uint8_t digest[FINGERPRINT_BYTES];
	struct cargo c;

	if (!cargo_open(name, &c) || v->state != VALUE_SET ||
	    v->type != c.type || v->bytes.len != c.len)
		return false;
	fingerprint(v->bytes.data, v->bytes.len, digest);
	return memcmp(digest, c.digest, sizeof digest) == 0;
}

/* -- lists ----------------------------------------------------------------- */
void cargo_list_cut(struct cargo_list *l, size_t n)
{
	while (l->n > n) {
		struct blob *content = l->items[--l->n].content;
		l->bytes -= content->len;
		blob_unref(content);
	}
}

void cargo_list_free(struct cargo_list *l)
{
	cargo_list_cut(l, 0);
	free(l->items);
	*l = (struct cargo_list){0};
}

static struct cargo_item *push_item(struct cargo_list *l)
{
	if (l->n == l->cap) {
		l->cap = l->cap ? 2 * l->cap : 8;
		l->items = mem_grow(l->items, l->cap * sizeof *l->items);
	}
	return &l->items[l->n++];
}

void cargo_list_join(struct cargo_list *to, struct cargo_list *from)
{
	for (size_t i = 0; i < from->n; i++)
		*push_item(to) = from->items[i];
	to->bytes += from->bytes;
	from->n = from->bytes = 0;
	cargo_list_free(from);
}

static void add_item(struct cargo_list *l, const uint8_t *digest,
		     struct bytes content)
{
	for (size_t i = 0; i < l->n; i++)
		if (memcmp(l->items[i].digest, digest, FINGERPRINT_BYTES) == 0)
			return;
	struct cargo_item *item = push_item(l);
	memcpy(item->digest, digest, FINGERPRINT_BYTES);
	item->content = blob_copy(content.data, content.len);
	l->bytes += content.len;
}

/* -- taking values out ----------------------------------------------------- */
static size_t size_of(const struct value *v)
{
	return v->state == VALUE_SET && value_may_be_cargo(v->type)
		       ? v->bytes.len
		       : 0;
}

size_t cargo_weight(const struct value *values, uint32_t n)
{
	size_t weight = 0;

	for (uint32_t i = 0; i < n; i++)
		weight += size_of(&values[i]);
	return weight;
}

static size_t left_by(const struct value *values, uint32_t n, size_t line)
{
	size_t left = 0;

	for (uint32_t i = 0; values && i < n; i++)
		if (size_of(&values[i]) <= line)
			left += size_of(&values[i]);
	return left;
}

size_t cargo_line(const struct value *values, const struct value *before,
		  uint32_t n, size_t most)
{
	size_t line = most / LINE_FIRST;

	if (left_by(values, n, line) + left_by(before, n, line) <= most)
		return line;
	return most / LINE_SECOND;
}

struct value *cargo_take(struct cargo_list *list, const struct value *values,
			 uint32_t n, size_t line)
{
	/* The names stand behind the values. */
	struct value *out =
		mem_alloc(n * (sizeof *out + VALUE_CARGO_BYTES) + sizeof *out);
	uint8_t *name = (uint8_t *)(out + n);

	for (uint32_t i = 0; i < n; i++) {
		const struct value *v = &values[i];

		out[i] = *v;
		if (size_of(v) <= line)
			continue;
		name[0] = (uint8_t)v->type;
		put_u64(name + AT_LEN, v->bytes.len);
		fingerprint(v->bytes.data, v->bytes.len, name + AT_DIGEST);
		if (list)
			add_item(list, name + AT_DIGEST, v->bytes);
		out[i].type = VALUE_CARGO;
		out[i].bytes = (struct bytes){name, VALUE_CARGO_BYTES};
		name += VALUE_CARGO_BYTES;
	}
	return out;
}
