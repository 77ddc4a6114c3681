#include "connectors/kafka/feed.h"

#include <stdlib.h>

#include "base/check.h"

enum {
	/* Beyond so much that waits, a partition with more than its share of it
	 * is paused until half of that is left. */
	HELD_BYTES = 32 << 20,
	RECORD_BYTES = 512, /* what the library keeps beside key and value */
};

struct bytes kafka_feed_header(const rd_kafka_message_t *m, const char *name)
{
	rd_kafka_headers_t *headers = NULL;
	const void *data = NULL;
	size_t len = 0;

	if (m->err || rd_kafka_message_headers(m, &headers) ||
	    rd_kafka_header_get_last(headers, name, &data, &len) || !data)
		return (struct bytes){0};
	return (struct bytes){data, len};
}

static void set_paused(struct kafka_feed *f, int partition, bool is_paused)
{
	rd_kafka_topic_partition_list_t *list =
		rd_kafka_topic_partition_list_new(1);

	rd_kafka_topic_partition_list_add(list, f->name, partition);
	if (is_paused)
		rd_kafka_pause_partitions(f->rk, list);
	else
		rd_kafka_resume_partitions(f->rk, list);
	rd_kafka_topic_partition_list_destroy(list);
	f->merge.lanes[partition].is_paused = is_paused;
}

void kafka_feed_start(struct kafka_feed *f, int64_t offset,
		      rd_kafka_queue_t *queue)
{
	if (!f->topic)
		f->topic = rd_kafka_topic_new(f->rk, f->name, NULL);
	CHECK(f->topic);
	CHECK(!rd_kafka_consume_start_queue(f->topic, f->merge.n_lanes, offset,
					    queue));
	kafka_merge_add_lane(&f->merge, offset);
}

static void drop_record(void *record)
{
	rd_kafka_message_destroy(record);
}

void kafka_feed_stop(struct kafka_feed *f)
{
	for (int p = 0; p < f->merge.n_lanes; p++) {
		if (f->merge.lanes[p].is_paused)
			set_paused(f, p, false);
		rd_kafka_consume_stop(f->topic, p);
	}
	kafka_merge_clear(&f->merge, drop_record);
}

static size_t share_of(const struct kafka_feed *f)
{
	return HELD_BYTES / (size_t)f->merge.n_lanes;
}

/* A TRUNCATE, or a half of a change of the key. */
static bool spans_keys(const rd_kafka_message_t *m)
{
	if (m->key)
		return kafka_feed_header(m, EVENT_MOVED_HEADER).len ||
		       kafka_feed_header(m, "__debezium.oldkey").len;
	return m->payload && (memmem(m->payload, m->len, "op\":\"t\"", 7));
}

void kafka_feed_push(struct kafka_feed *f, rd_kafka_message_t *m)
{
	struct merge_item item = {.record = m,
				  .partition = m->partition,
				  .next = m->offset,
				  .is_end = m->err != 0};

	if (!item.is_end) {
		item.next++;
		item.n_bytes = RECORD_BYTES + m->key_len + m->len;
		item.rank = kafka_merge_rank_of(
			kafka_feed_header(m, EVENT_ID_HEADER),
			(struct bytes){m->payload, m->len},
			rd_kafka_message_timestamp(m, NULL));
		f->wants_count |= spans_keys(m);
	}
	kafka_merge_push(&f->merge, &item);
	const struct merge_lane *l = &f->merge.lanes[item.partition];

	if (!l->is_paused && f->merge.n_bytes > HELD_BYTES &&
	    l->n_bytes > share_of(f))
		set_paused(f, item.partition, true);
}

/* The consumer's own connections are held by its fetches, and it sees no open
 * transactions. */
static int query_ends(struct kafka_feed *f, struct kafka_tail *asker,
		      struct err *e)
{
	struct kafka_client *c = &asker->asker;
	const struct kafka_topic t = {.name = f->name,
				      .n_partitions = f->merge.n_lanes};
	int64_t *ends = mem_zero((size_t)t.n_partitions, sizeof *ends);
	int rc = c->rk ? 0
		       : kafka_tail_open(asker, c->options, c->is_interrupted,
					 e);

	rc = rc ? rc : kafka_offsets(c, &t, RD_KAFKA_OFFSET_END, ends, e);
	if (rc == 0)
		kafka_merge_set_ends(&f->merge, ends);
	else
		kafka_tail_close(asker);
	free(ends);
	return rc;
}

/* The library passes over the markers of transactions in silence, and reports
 * the end of a partition only after one more fetch has waited in vain. */
static void pass_markers(struct kafka_feed *f)
{
	rd_kafka_topic_partition_list_t *list =
		rd_kafka_topic_partition_list_new(f->merge.n_lanes);

	for (int p = 0; p < f->merge.n_lanes; p++)
		if (f->merge.lanes[p].reach < f->merge.lanes[p].end)
			rd_kafka_topic_partition_list_add(list, f->name, p);
	rd_kafka_position(f->rk, list);
	for (int i = 0; i < list->cnt; i++) {
		const rd_kafka_topic_partition_t *at = &list->elems[i];

		/* A position from before a restart is no progress. */
		if (!at->err && f->merge.lanes[at->partition].cap)
			kafka_merge_reach(&f->merge, at->partition, at->offset);
	}
	rd_kafka_topic_partition_list_destroy(list);
}

int kafka_feed_pop(struct kafka_feed *f, struct kafka_tail *asker,
		   rd_kafka_message_t **out, struct err *e)
{
	struct merge_item item;
	enum merge_state state = kafka_merge_pop(&f->merge, &item);

	*out = NULL;
	if (state == MERGE_NEEDS_ENDS) {
		const int rc = query_ends(f, asker, e);

		if (rc)
			return rc;
		state = kafka_merge_pop(&f->merge, &item);
	}
	if (state == MERGE_WAITS) {
		pass_markers(f);
		state = kafka_merge_pop(&f->merge, &item);
	}
	if (state != MERGE_READY)
		return 0;
	const struct merge_lane *l = &f->merge.lanes[item.partition];

	if (l->is_paused && l->n_bytes <= share_of(f) / 2)
		set_paused(f, item.partition, false);
	*out = item.record;
	return 0;
}
