#include "connectors/common/adapter/state_view.h"

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "proto/definition.pb-c.h"

enum { BATCH_BYTES = 8 };

struct state_key state_key(int prefix, uint32_t number, struct bytes rest)
{
	struct state_key name = {.data = {(uint8_t)prefix},
				 .len = STATE_KEY_HEAD + rest.len};

	CHECK(name.len <= CONNECTOR_STATE_KEY_MAX);
	put_u32_be(name.data + 1, number);
	if (rest.len)
		memcpy(name.data + STATE_KEY_HEAD, rest.data, rest.len);
	return name;
}

struct bytes state_key_rest(const struct state_key *name)
{
	return (struct bytes){name->data + STATE_KEY_HEAD,
			      name->len - STATE_KEY_HEAD};
}

uint32_t state_key_table(const char *table)
{
	return (uint32_t)digest64(table, strlen(table));
}

static struct bytes view_name(const struct state_key *name)
{
	return (struct bytes){name->data, name->len};
}

void state_view_init(struct state_view *b, const struct connector_target *t)
{
	*b = (struct state_view){.state = &t->node->state,
				 .connection_id = t->connection->id,
				 .own = map_new()};
}

void state_view_clear(struct state_view *b)
{
	if (b->own)
		map_free(b->own);
	value_buf_free(&b->key);
	value_buf_free(&b->value);
	*b = (struct state_view){0};
}

void state_view_settle(struct state_view *b, uint64_t batch)
{
	struct bytes key, value;

	b->key.len = 0;
	while (map_seek(b->own, value_buf_view(&b->key), true, &key, &value)) {
		value_buf_set(&b->key, key);
		if (get_u64(value.data) <= batch)
			map_delete(b->own, value_buf_view(&b->key));
	}
}

bool state_view_get(struct state_view *b, const struct state_key *name,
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

/*
 * Returns the next key in the replicated state or the overlay. The result is
 * empty if there is none.
 */
static struct bytes find_next_name(struct state_view *b,
				   const struct state_key *name)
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

bool state_view_next(struct state_view *b, struct state_key *name,
		     size_t n_head, struct arena *arena, struct bytes *value)
{
	do {
		const struct bytes next = find_next_name(b, name);

		if (next.len < n_head || next.len > CONNECTOR_STATE_KEY_MAX ||
		    memcmp(next.data, name->data, n_head) != 0)
			return false;
		memcpy(name->data, next.data, next.len);
		name->len = next.len;
	} while (!state_view_get(b, name, arena, value));
	return true;
}

void state_view_put(struct state_view *b, const struct state_key *name,
		    struct bytes value)
{
	uint8_t batch[BATCH_BYTES];

	CHECK(b->edits);
	state_edit_add(b->edits, view_name(name), value);
	put_u64(batch, b->batch);
	value_buf_set(&b->value, (struct bytes){batch, sizeof batch});
	value_buf_put(&b->value, value.data, value.len);
	map_put(b->own, view_name(name), value_buf_view(&b->value));
}

void state_view_delete(struct state_view *b, const struct state_key *name)
{
	state_view_put(b, name, (struct bytes){0});
}
