#include "connectors/kafka/merge.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/ingest/cell.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

/* Takes "-NUMBER" from the end. */
static bool cut_number(struct bytes *id, uint64_t *out)
{
	const uint8_t *dash = id->len ? memrchr(id->data, '-', id->len) : NULL;

	if (!dash)
		return false;
	const size_t len = (size_t)(dash - id->data);
	const struct bytes digits = {dash + 1, id->len - len - 1};

	id->len = len;
	return text_read_u64(digits, out) == 0;
}

/* When Debezium made the event; 0: it is none. */
static uint64_t made_us(struct bytes value)
{
	static const char name[] = "\"ts_us\"";
	struct bytes json;
	uint64_t us = 0;

	if (!value.len ||
	    !memmem(value.data, value.len, name, sizeof name - 1) ||
	    !json_walk_whole(value, &json))
		return 0;
	const struct bytes payload = cell_member(json, "payload");
	const struct bytes text =
		cell_member(payload.len ? payload : json, "ts_us");

	return text.len && text_read_u64(text, &us) == 0 ? us : 0;
}

struct merge_rank kafka_merge_rank_of(struct bytes id, struct bytes value,
				      int64_t time_ms)
{
	uint64_t index, ordinal, piece;

	if (!cut_number(&id, &piece) || !cut_number(&id, &ordinal) ||
	    !cut_number(&id, &index))
		return (struct merge_rank){.time_ms = time_ms,
					   .tie = made_us(value)};
	return (struct merge_rank){
		.writer = digest64_seed(id.data, id.len, 0) | 1,
		.place = {index, (uint32_t)ordinal, (uint32_t)piece},
		.time_ms = time_ms};
}

static bool is_before(const struct merge_rank *a, const struct merge_rank *b)
{
	if (a->writer && a->writer == b->writer)
		return event_place_compare(&a->place, &b->place) < 0;
	return a->time_ms != b->time_ms ? a->time_ms < b->time_ms
					: a->tie < b->tie;
}

void kafka_merge_add_lane(struct partition_merge *m, int64_t offset)
{
	m->lanes =
		mem_grow(m->lanes, (size_t)(m->n_lanes + 1) * sizeof *m->lanes);
	m->lanes[m->n_lanes++] = (struct merge_lane){.reach = offset};
	m->n_covered = 0;
}

void kafka_merge_reach(struct partition_merge *m, int partition, int64_t offset)
{
	CHECK(partition >= 0 && partition < m->n_lanes);
	if (offset > m->lanes[partition].reach)
		m->lanes[partition].reach = offset;
}

void kafka_merge_push(struct partition_merge *m, const struct merge_item *item)
{
	kafka_merge_reach(m, item->partition, item->next);
	struct merge_lane *l = &m->lanes[item->partition];

	if (l->first > l->n / 2) {
		l->n -= l->first;
		memmove(l->items, l->items + l->first, l->n * sizeof *l->items);
		l->first = 0;
	}
	l->items = mem_room(l->items, l->n, &l->cap, sizeof *l->items);
	l->items[l->n] = *item;
	l->items[l->n++].arrival = ++m->n_arrived;
	l->n_bytes += item->n_bytes;
	m->n_bytes += item->n_bytes;
	m->n_items++;
}

void kafka_merge_set_ends(struct partition_merge *m, const int64_t *ends)
{
	for (int p = 0; p < m->n_lanes; p++)
		m->lanes[p].end = ends[p];
	m->n_covered = m->n_arrived;
}

static enum merge_state release(struct partition_merge *m,
				const struct merge_item *item,
				struct merge_item *out)
{
	struct merge_lane *l = &m->lanes[item->partition];

	*out = *item;
	l->first++;
	l->n_bytes -= out->n_bytes;
	m->n_bytes -= out->n_bytes;
	m->n_items--;
	return MERGE_READY;
}

enum merge_state kafka_merge_pop(struct partition_merge *m,
				 struct merge_item *out)
{
	const struct merge_item *oldest = NULL;
	bool has_empty = false, has_unread = false;

	for (int p = 0; m->n_items && p < m->n_lanes; p++) {
		const struct merge_lane *l = &m->lanes[p];

		if (l->first == l->n) {
			has_empty = true;
			has_unread |= l->reach < l->end;
			continue;
		}
		const struct merge_item *head = &l->items[l->first];

		if (head->is_end)
			return release(m, head, out);
		if (!oldest || is_before(&head->rank, &oldest->rank))
			oldest = head;
	}
	if (!oldest)
		return MERGE_EMPTY;
	if (has_empty && oldest->arrival > m->n_covered)
		return MERGE_NEEDS_ENDS;
	return has_unread ? MERGE_WAITS : release(m, oldest, out);
}

void kafka_merge_clear(struct partition_merge *m, void (*drop)(void *record))
{
	for (int p = 0; p < m->n_lanes; p++) {
		struct merge_lane *l = &m->lanes[p];

		while (l->first < l->n)
			drop(l->items[l->first++].record);
		free(l->items);
	}
	free(m->lanes);
	*m = (struct partition_merge){0};
}
