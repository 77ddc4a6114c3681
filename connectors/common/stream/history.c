#include "connectors/common/stream/history.h"

#include <stdlib.h>
#include <string.h>

enum { KEY_ROOM = 512 };

/* Table, then key; long keys on the heap. */
struct history_row_key {
	struct bytes bytes;
	uint8_t room[KEY_ROOM], *heap;
};

static void row_key(struct history_row_key *k, uint32_t table_id,
		    struct bytes key)
{
	size_t len = sizeof table_id + key.len;

	k->heap = len > sizeof k->room ? mem_alloc(len) : NULL;
	uint8_t *at = k->heap ? k->heap : k->room;
	memcpy(at, &table_id, sizeof table_id);
	if (key.len)
		memcpy(at + sizeof table_id, key.data, key.len);
	k->bytes = (struct bytes){at, len};
}

void history_init(struct history *h, uint64_t forgotten)
{
	*h = (struct history){.rows = map_new(), .forgotten = forgotten};
}

void history_free(struct history *h)
{
	if (h->rows)
		map_free(h->rows);
	*h = (struct history){0};
}

static struct history_change change_of(struct bytes value)
{
	struct history_change c;

	memcpy(&c, value.data, sizeof c);
	return c;
}

void history_make_room(struct history *h, uint64_t number)
{
	if (map_count(h->rows) >= HISTORY_ROWS_MAX) {
		map_free(h->rows);
		h->rows = map_new();
		if (h->newest > h->forgotten)
			h->forgotten = h->newest;
	}
	if (number > h->newest)
		h->newest = number;
}

void history_put(struct history *h, uint32_t table_id, struct bytes key,
		 const struct history_change *c)
{
	struct history_row_key k;

	row_key(&k, table_id, key);
	map_put(h->rows, k.bytes, (struct bytes){(const void *)c, sizeof *c});
	free(k.heap);
}

bool history_get(const struct history *h, uint32_t table_id, struct bytes key,
		 struct history_change *out)
{
	struct bytes value;
	struct history_row_key k;

	if (map_count(h->rows) == 0)
		return false;
	row_key(&k, table_id, key);
	bool is_known = map_get(h->rows, k.bytes, &value);
	free(k.heap);
	if (is_known)
		*out = change_of(value);
	return is_known;
}

void history_prune(struct history *h, uint64_t number)
{
	struct bytes at = {0}, key, value;
	struct map *kept;

	if (map_count(h->rows) == 0)
		return;
	kept = map_new();
	for (bool is_behind = false;
	     map_seek(h->rows, at, is_behind, &key, &value); is_behind = true) {
		const uint64_t changed = change_of(value).number;

		if (changed >= number)
			map_put(kept, key, value);
		else if (changed > h->forgotten)
			h->forgotten = changed;
		at = key;
	}
	map_free(h->rows);
	h->rows = kept;
}

bool history_walk_next(const struct history *h, struct history_walk *w)
{
	const size_t len = sizeof w->table_id;
	struct bytes key, value;

	while (map_seek(h->rows, w->at, w->at.len > 0, &key, &value)) {
		w->at = key;
		if (memcmp(key.data, &w->table_id, len) != 0)
			continue;
		w->key = (struct bytes){key.data + len, key.len - len};
		w->change = change_of(value);
		return true;
	}
	return false;
}
