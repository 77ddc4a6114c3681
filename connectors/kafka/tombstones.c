#include "connectors/kafka/tombstones.h"

#include <stdlib.h>

#include "connectors/kafka/tail.h"

/* Each update of idle_ms is an entry in the change log. There are at most this
 * many within delete.retention.ms. */
enum { UPDATES_MAX = 20 };

static int64_t read_until_ms(const struct kafka_mark *mark)
{
	return mark->idle_ms > mark->landmark_ms ? mark->idle_ms
						 : mark->landmark_ms;
}

void kafka_tombstones_start(struct kafka_tombstones *t, struct kafka_client *c,
			    const char *topic, const struct kafka_mark *mark)
{
	*t = (struct kafka_tombstones){
		.client = c,
		.topic.name = topic,
		.started_ms = connector_wall_us() / 1000,
		.left_ms = mark->n_partitions ? read_until_ms(mark) : 0};
}

static int learn_retention(struct kafka_tombstones *t, struct err *e)
{
	struct kafka_topic topic = t->topic;

	if (topic.n_partitions)
		return 0;
	int rc = kafka_topic_count(t->client, &topic, e);

	rc = rc ? rc : kafka_topic_learn(t->client, &topic, e);
	if (rc == 0)
		t->topic = topic;
	return rc;
}

static bool is_read_to_end(const struct kafka_tombstones *t,
			   const struct kafka_mark *mark)
{
	const struct kafka_topic topic = {.name = t->topic.name,
					  .n_partitions = mark->n_partitions};
	int64_t *ends = mem_zero((size_t)mark->n_partitions + 1, sizeof *ends);
	struct err ignored = {0};
	bool is_read = !kafka_offsets(t->client, &topic, RD_KAFKA_OFFSET_END,
				      ends, &ignored);

	for (int p = 0; is_read && p < mark->n_partitions; p++)
		is_read = mark->partitions[p].next >= ends[p];
	free(ends);
	return is_read;
}

void kafka_tombstones_note_idle(struct kafka_tombstones *t,
				struct kafka_mark *mark)
{
	const int64_t now_ms = connector_wall_us() / 1000;
	struct err ignored = {0};

	if (!learn_retention(t, &ignored) && t->topic.is_compacted &&
	    now_ms - read_until_ms(mark) >=
		    t->topic.tombstone_ms / UPDATES_MAX &&
	    is_read_to_end(t, mark))
		mark->idle_ms = now_ms;
}

/* Missing offsets after a recent record are recent too. */
int kafka_tombstones_may_be_lost(struct kafka_tombstones *t,
				 const struct kafka_partition *at,
				 const rd_kafka_message_t *m, struct err *e)
{
	if (!t->left_ms || rd_kafka_message_timestamp(m, NULL) > t->started_ms)
		return 0;
	const int rc = learn_retention(t, e);

	if (rc || !t->topic.is_compacted)
		return rc;
	const int64_t kept_since_ms = t->started_ms - t->topic.tombstone_ms;

	if (t->left_ms >= kept_since_ms || at->last_ms >= kept_since_ms)
		return 0;
	t->left_ms = 0;
	return 1;
}
