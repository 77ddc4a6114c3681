#include "connectors/mysql/history.h"

#include <stdlib.h>
#include <string.h>

enum { KEY_ROOM = 512 };

/* Table, then key; long keys on the heap. */
struct row_key {
	struct bytes bytes;
	uint8_t room[KEY_ROOM], *heap;
};

static void row_key(struct row_key *k, uint32_t table_id, struct bytes key)
{
	size_t len = sizeof table_id + key.len;

	k->heap = len > sizeof k->room ? mem_alloc(len) : NULL;
	uint8_t *at = k->heap ? k->heap : k->room;
	memcpy(at, &table_id, sizeof table_id);
	if (key.len)
		memcpy(at + sizeof table_id, key.data, key.len);
	k->bytes = (struct bytes){at, len};
}

void my_history_init(struct history *h)
{
	*h = (struct history){.rows = map_new()};
}

void my_history_free(struct history *h)
{
	if (h->rows)
		map_free(h->rows);
	*h = (struct history){0};
}

static uint64_t place_of(struct bytes value)
{
	uint64_t place;

	memcpy(&place, value.data, sizeof place);
	return place;
}

static void note(struct history *h, uint32_t table_id, struct bytes key,
		 uint64_t place, uint64_t until)
{
	struct row_key k;

	if (map_count(h->rows) >= HISTORY_ROWS_MAX) {
		map_free(h->rows);
		h->rows = map_new();
		h->forgotten = h->newest;
	}
	if (place > h->newest)
		h->newest = place;
	row_key(&k, table_id, key);
	map_put(h->rows, k.bytes, (struct bytes){(void *)&until, sizeof until});
	free(k.heap);
}

void my_history_note(struct history *h, uint32_t table_id, struct bytes key,
		     uint64_t place)
{
	note(h, table_id, key, place, place);
}

void my_history_note_late(struct history *h, uint32_t table_id,
			  struct bytes key, uint64_t place)
{
	note(h, table_id, key, place, place + HISTORY_LATE_BYTES);
}

void my_history_prune(struct history *h, uint64_t place)
{
	struct bytes at = {0}, key, value;
	struct map *kept;

	if (map_count(h->rows) == 0)
		return;
	kept = map_new();
	for (bool is_behind = false;
	     map_seek(h->rows, at, is_behind, &key, &value); is_behind = true) {
		if (place_of(value) > place)
			map_put(kept, key, value);
		at = key;
	}
	map_free(h->rows);
	h->rows = kept;
}

bool my_history_reaches(const struct history *h, uint64_t place)
{
	return h->forgotten <= place;
}

static bool is_behind(const struct history *h, uint32_t table_id,
		      struct bytes key, uint64_t place)
{
	struct bytes value;
	struct row_key k;

	row_key(&k, table_id, key);
	bool is_known = map_get(h->rows, k.bytes, &value);
	free(k.heap);
	return is_known && place_of(value) > place;
}

bool my_history_is_stale(const struct history *h, uint32_t table_id,
			 struct bytes key, uint64_t place)
{
	return is_behind(h, table_id, key, place) ||
	       is_behind(h, table_id, (struct bytes){0}, place);
}
