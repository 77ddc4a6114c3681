/* Records in the spool, which only this process reads. */
#include "base/check.h"
#include "node/task/history/inner.h"

enum {
	IS_LATE = 1,
	IS_IN_GAP = 2,
	IS_PAUSED = 4,
	IS_NEW_KEY = 8,
	IS_BACKFILL = 16
};

void record_write(struct value_buf *out, struct bytes key,
		  const struct history_record *r)
{
	const struct history_event *event = &r->event;
	const uint64_t numbers[] = {
		r->seq,
		r->seen,
		r->form,
		(r->is_late ? IS_LATE : 0u) | (r->is_in_gap ? IS_IN_GAP : 0u) |
			(r->is_paused ? IS_PAUSED : 0u) |
			(r->is_new_key ? IS_NEW_KEY : 0u) |
			(event->is_backfill ? IS_BACKFILL : 0u),
		event->index,
		event->ordinal,
		event->cause,
		event->effect,
		event->connection_id,
		event->id,
		event->revision,
	};

	out->len = 0;
	value_buf_bytes(out, key);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
		value_buf_varint(out, numbers[i]);
	value_buf_zigzag(out, event->time_us);
	connection_set_write(out, event->targets);
	connection_set_write(out, event->leavers);
	value_buf_bytes(out, event->change.whole);
	value_buf_bytes(out, event->result);
}

void record_read(const struct row_history *h, struct bytes in,
		 struct bytes *key, struct history_record *out)
{
	struct value_reader r = value_reader(in);
	struct history_event *event = &out->event;

	*key = value_read_bytes(&r);
	out->seq = value_read_varint(&r);
	out->seen = value_read_varint(&r);
	out->form = (uint32_t)value_read_varint(&r);
	const uint64_t flags = value_read_varint(&r);

	out->is_late = flags & IS_LATE;
	out->is_in_gap = flags & IS_IN_GAP;
	out->is_paused = flags & IS_PAUSED;
	out->is_new_key = flags & IS_NEW_KEY;
	event->is_backfill = flags & IS_BACKFILL;
	event->index = value_read_varint(&r);
	event->ordinal = (uint32_t)value_read_varint(&r);
	event->cause = (enum history_cause)value_read_varint(&r);
	event->effect = (enum history_effect)value_read_varint(&r);
	event->connection_id = (uint32_t)value_read_varint(&r);
	event->id = value_read_varint(&r);
	event->revision = (uint32_t)value_read_varint(&r);
	event->time_us = value_read_zigzag(&r);
	event->targets = connection_set_read(&r);
	event->leavers = connection_set_read(&r);
	const struct bytes change = value_read_bytes(&r);

	event->result = value_read_bytes(&r);
	CHECK(!r.is_bad && out->form < h->lineage.n);
	CHECK(change_decode(change, &event->change) == 0);
	event->table = h->lineage.forms[out->form].table;
}
