#include "connectors/clerk/book.h"

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"

enum { BATCH_BYTES = 8 };

struct clerk_name clerk_name(int letter, uint32_t number, struct bytes rest)
{
	struct clerk_name name = {.data = {(uint8_t)letter},
				  .len = CLERK_NAME_HEAD + rest.len};

	CHECK(name.len <= BOOK_KEY_MAX);
	put_u32_be(name.data + 1, number);
	if (rest.len)
		memcpy(name.data + CLERK_NAME_HEAD, rest.data, rest.len);
	return name;
}

struct bytes clerk_name_rest(const struct clerk_name *name)
{
	return (struct bytes){name->data + CLERK_NAME_HEAD,
			      name->len - CLERK_NAME_HEAD};
}

uint32_t clerk_name_table(const char *table)
{
	return (uint32_t)digest64(table, strlen(table));
}

static struct bytes view_name(const struct clerk_name *name)
{
	return (struct bytes){name->data, name->len};
}

void clerk_book_init(struct clerk_book *b, const struct connector_target *t)
{
	*b = (struct clerk_book){.state = &t->node->books,
				 .connection_id = t->connection->id,
				 .own = map_new()};
}

void clerk_book_clear(struct clerk_book *b)
{
	if (b->own)
		map_free(b->own);
	value_buf_free(&b->key);
	value_buf_free(&b->value);
	*b = (struct clerk_book){0};
}

void clerk_book_settle(struct clerk_book *b, uint64_t batch)
{
	struct bytes key, value;

	b->key.len = 0;
	while (map_seek(b->own, value_buf_view(&b->key), true, &key, &value)) {
		value_buf_set(&b->key, key);
		if (get_u64(value.data) <= batch)
			map_delete(b->own, value_buf_view(&b->key));
	}
}

bool clerk_book_get(struct clerk_book *b, const struct clerk_name *name,
		    struct arena *arena, struct bytes *value)
{
	struct bytes found;

	if (map_get(b->own, view_name(name), &found))
		found = (struct bytes){found.data + BATCH_BYTES,
				       found.len - BATCH_BYTES};
	else if (b->state->get(b->state->ctx, b->connection_id, view_name(name),
			       &b->value))
		found = value_buf_view(&b->value);
	else
		return false;
	if (found.len == 0)
		return false;
	*value = (struct bytes){arena_copy(arena, found.data, found.len),
				found.len};
	return true;
}

/* The next name that the state has, or that was edited; empty: none. */
static struct bytes find_next_name(struct clerk_book *b,
				   const struct clerk_name *name)
{
	struct bytes own = {0}, value;

	value_buf_set(&b->key, view_name(name));
	value_buf_put(&b->key, "", 1);
	bool has_own = map_seek(b->own, view_name(name), true, &own, &value);
	if (!b->state->seek(b->state->ctx, b->connection_id, &b->key,
			    &b->value))
		return has_own ? own : (struct bytes){0};
	return has_own && bytes_compare(own, value_buf_view(&b->key)) < 0
		       ? own
		       : value_buf_view(&b->key);
}

bool clerk_book_next(struct clerk_book *b, struct clerk_name *name,
		     size_t n_head, struct arena *arena, struct bytes *value)
{
	do {
		const struct bytes next = find_next_name(b, name);

		if (next.len < n_head || next.len > BOOK_KEY_MAX ||
		    memcmp(next.data, name->data, n_head) != 0)
			return false;
		memcpy(name->data, next.data, next.len);
		name->len = next.len;
	} while (!clerk_book_get(b, name, arena, value));
	return true;
}

void clerk_book_put(struct clerk_book *b, const struct clerk_name *name,
		    struct bytes value)
{
	uint8_t batch[BATCH_BYTES];

	CHECK(b->edits);
	book_edit_add(b->edits, view_name(name), value);
	put_u64(batch, b->batch);
	value_buf_set(&b->value, (struct bytes){batch, sizeof batch});
	value_buf_put(&b->value, value.data, value.len);
	map_put(b->own, view_name(name), value_buf_view(&b->value));
}

void clerk_book_delete(struct clerk_book *b, const struct clerk_name *name)
{
	clerk_book_put(b, name, (struct bytes){0});
}
