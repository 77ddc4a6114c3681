#include "connectors/kafka/group.h"

#include <stdio.h>

#include "connectors/session/wait.h"

enum {
	PUBLISH_MS = 1000,
	/* The brokers expire the offsets of a group that has no members. */
	REPUBLISH_MS = 60000,
};

void kafka_group_open(struct kafka_group *g, const struct kafka_client *c)
{
	const char *name = option_find(c->options, "group");

	*g = (struct kafka_group){.rk = c->rk,
				  .results = rd_kafka_queue_new(c->rk)};
	if (!name)
		(void)snprintf(g->name, sizeof g->name, "synod-%s",
			       c->options->target->connection->name);
	else if (strcmp(name, "none") != 0)
		(void)snprintf(g->name, sizeof g->name, "%s", name);
}

void kafka_group_close(struct kafka_group *g)
{
	if (g->results)
		rd_kafka_queue_destroy(g->results);
	*g = (struct kafka_group){0};
}

static rd_kafka_resp_err_t error_of(rd_kafka_event_t *result)
{
	rd_kafka_resp_err_t code = rd_kafka_event_error(result);
	size_t n = 0;
	const rd_kafka_group_result_t **groups =
		code ? NULL
		     : rd_kafka_AlterConsumerGroupOffsets_result_groups(result,
									&n);
	const rd_kafka_topic_partition_list_t *offsets =
		groups && n ? rd_kafka_group_result_partitions(groups[0])
			    : NULL;

	for (int i = 0; offsets && !code && i < offsets->cnt; i++)
		code = offsets->elems[i].err;
	return code;
}

/* Other errors are transient, and capture reports an outage itself. */
static const char *advice_for(rd_kafka_resp_err_t code)
{
	if (code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED)
		return "grant the user Read on the group, or set group: none";
	if (code == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID)
		return "the group has active consumers, so set the option "
		       "group to another name";
	return NULL;
}

static void report(const struct kafka_group *g, const struct capture_desk *desk)
{
	const char *advice = advice_for(g->last_error);
	struct err what = {0};

	if (!advice || !desk->event)
		return;
	err_set(&what, ERR_PERMISSION,
		"could not publish offsets to consumer group %s, so Kafka's "
		"tools do not show Synod's lag (%s); %s",
		g->name, rd_kafka_err2str(g->last_error), advice);
	desk->event(desk->ctx, "offsets_not_published", &what);
}

bool kafka_group_is_due(struct kafka_group *g, bool has_changed,
			const struct capture_desk *desk)
{
	rd_kafka_event_t *result =
		g->is_pending ? rd_kafka_queue_poll(g->results, 0) : NULL;

	if (result) {
		const rd_kafka_resp_err_t before = g->last_error;

		g->last_error = error_of(result);
		g->is_pending = false;
		rd_kafka_event_destroy(result);
		if (g->last_error != before)
			report(g, desk);
	}
	const bool is_urgent =
		g->last_error ? !advice_for(g->last_error) : has_changed;

	return g->name[0] && !g->is_pending &&
	       (!g->sent_ms || wait_now_ms() - g->sent_ms >=
				       (is_urgent ? PUBLISH_MS : REPUBLISH_MS));
}

void kafka_group_add_offset(rd_kafka_topic_partition_list_t *offsets,
			    const char *topic, int partition, int64_t offset)
{
	rd_kafka_topic_partition_t *at =
		rd_kafka_topic_partition_list_find(offsets, topic, partition);

	if (!at)
		rd_kafka_topic_partition_list_add(offsets, topic, partition)
			->offset = offset;
	else if (offset < at->offset)
		at->offset = offset;
}

void kafka_group_publish(struct kafka_group *g,
			 const rd_kafka_topic_partition_list_t *offsets)
{
	g->sent_ms = wait_now_ms();
	if (offsets->cnt == 0)
		return;
	rd_kafka_AlterConsumerGroupOffsets_t *request =
		rd_kafka_AlterConsumerGroupOffsets_new(g->name, offsets);

	rd_kafka_AlterConsumerGroupOffsets(g->rk, &request, 1, NULL,
					   g->results);
	rd_kafka_AlterConsumerGroupOffsets_destroy(request);
	g->is_pending = true;
}
