#include "cluster/core/ledger/position.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"

static struct value_buf *held_position(const struct ledger *l, uint32_t task_id)
{
	const uint32_t id = task_connection(task_id);

	CHECK(task_kind(task_id) == TASK_CAPTURE);
	CHECK(id <= CATALOG_CONNECTIONS);
	return &l->memory->positions[id];
}

struct bytes ledger_position_now(const struct ledger *l, const struct kv *kv,
				 uint32_t task_id)
{
	if (l->memory && held_position(l, task_id)->len)
		return value_buf_view(held_position(l, task_id));
	return ledger_position(kv, task_id);
}

void ledger_position_put(struct ledger *l, const struct kv *kv,
			 uint32_t task_id, struct bytes position)
{
	const struct key key = key_of_u32(KEY_POSITION, task_id);

	if (position.len)
		key_put(kv, key, position);
	else
		key_del(kv, key);
	value_buf_free(held_position(l, task_id));
}

void ledger_position_hold(struct ledger *l, uint32_t task_id)
{
	struct value_buf *held = held_position(l, task_id);
	const struct value_buf spare = *held;

	CHECK(l->is_dirty);
	CHECK(l->scratch.len > 0);
	*held = l->scratch;
	l->scratch = spare;
}

void ledger_position_flush(struct ledger *l, const struct kv *kv)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		const struct value_buf *held = &l->memory->positions[id];

		if (held->len)
			ledger_position_put(l, kv, task_capture_id(id),
					    value_buf_view(held));
	}
}
