#include "connectors/mysql/history.h"

void my_history_note(struct history *h, uint32_t table_id, struct bytes key,
		     uint64_t place)
{
	history_make_room(h, place);
	history_put(h, table_id, key,
		    &(struct history_change){.number = place});
}

void my_history_note_late(struct history *h, uint32_t table_id,
			  struct bytes key, uint64_t place)
{
	const struct history_change c = {.number = place + HISTORY_LATE_BYTES};

	history_make_room(h, place);
	history_put(h, table_id, key, &c);
}

void my_history_prune(struct history *h, uint64_t place)
{
	history_prune(h, place + 1);
}

bool my_history_reaches(const struct history *h, uint64_t place)
{
	return h->forgotten <= place;
}

bool my_history_is_stale(const struct history *h, uint32_t table_id,
			 struct bytes key, uint64_t place)
{
	struct history_change c;

	return (history_get(h, table_id, key, &c) && c.number > place) ||
	       (history_get(h, table_id, (struct bytes){0}, &c) &&
		c.number > place);
}
