#include "cluster/core/ledger/conflict/dropped.h"

#include <stdlib.h>

#include "base/map.h"
#include "cluster/core/control/key.h"
#include "proto/definition.pb-c.h"
#include "proto/unpack.h"

enum { DROPPED_KEY_BYTES = 5 };

static void put_definition(const struct kv *kv, struct key key,
			   const Synod__Definition__Table *table)
{
	const size_t len = protobuf_c_message_get_packed_size(&table->base);
	uint8_t *packed = mem_alloc(len);

	protobuf_c_message_pack(&table->base, packed);
	key_put(kv, key, (struct bytes){packed, len});
	free(packed);
}

void dropped_follow(const struct ledger_world *w)
{
	struct map *needed = map_new();
	struct key at = key_table(KEY_CONFLICT_TABLE);
	struct ledger_conflict c = {0};
	struct bytes v;

	while (ledger_next_conflict(w->kv, c.id + 1, &c)) {
		const struct catalog_table *t =
			catalog_table(w->catalog, c.table_id);
		const struct key key =
			key_of_u32(KEY_CONFLICT_TABLE, c.table_id);

		if ((t && t->is_current) ||
		    map_get(needed, key_bytes(&key), &v))
			continue;
		map_put(needed, key_bytes(&key), (struct bytes){0});
		if (t)
			put_definition(w->kv, key, t->table);
	}
	while (key_next(w->kv, &at, DROPPED_KEY_BYTES, &v))
		if (!map_get(needed, key_bytes(&at), &v))
			key_del(w->kv, at);
	map_free(needed);
}

const Synod__Definition__Table *
dropped_read(const struct kv *kv, uint32_t table_id, struct arena *arena)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_CONFLICT_TABLE, table_id), &v))
		return NULL;
	return unpack_into(arena, &synod__definition__table__descriptor, v);
}
