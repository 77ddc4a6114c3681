#include "connectors/kafka/group.h"

#include <stdatomic.h>
#include <stdio.h>

#include "connectors/kafka/cluster.h"
#include "proto/definition.pb-c.h"

#define CODE(name) RD_KAFKA_RESP_ERR_##name

enum {
	PUBLISH_MS = 1000,
	/* The brokers expire the offsets of a group that has no members. */
	REPUBLISH_MS = 60000,
};

int kafka_group_open(struct kafka_group *g, struct kafka_client *c,
		     struct err *e)
{
	const char *name = option_find(c->options, "group");

	*g = (struct kafka_group){.client = c};
	if (!name)
		(void)snprintf(g->name, sizeof g->name, "synod-%s",
			       c->options->target->connection->name);
	else if (strcmp(name, "none") != 0)
		(void)snprintf(g->name, sizeof g->name, "%s", name);
	return wait_bell_open(&g->bell, e);
}

void kafka_group_close(struct kafka_group *g)
{
	if (g->thread.is_running)
		wait_bell_ring(&g->bell);
	thread_join(&g->thread);
	kafka_broker_close(&g->coordinator);
	wait_bell_close(&g->bell);
	*g = (struct kafka_group){0};
}

/* -- the thread: each step returns one of Kafka's error codes -------------- */
static int64_t code_of(int rc)
{
	if (rc == ERR_INVALID)
		return CODE(UNSUPPORTED_VERSION);
	return rc ? CODE(NETWORK_EXCEPTION) : 0;
}

static int64_t connect_to(struct kafka_group *g, const struct kafka_address *at)
{
	kafka_broker_close(&g->coordinator);
	return code_of(kafka_broker_open(&g->coordinator, at, &g->client->login,
					 &g->bell, NULL));
}

static int64_t connect_coordinator(struct kafka_group *g)
{
	const struct rd_kafka_metadata *m = NULL;
	struct kafka_lookup lookup = {.key = g->name};
	struct kafka_address any;

	if (rd_kafka_metadata(g->client->rk, 0, NULL, &m, KAFKA_REQUEST_MS))
		return CODE(NETWORK_EXCEPTION);
	const bool has_broker = kafka_choose_broker(m, g->n_lookups++, &any);

	rd_kafka_metadata_destroy(m);
	int64_t code = has_broker ? connect_to(g, &any)
				  : CODE(COORDINATOR_NOT_AVAILABLE);

	if (!code)
		code = code_of(kafka_broker_find_coordinator(&g->coordinator,
							     &lookup, NULL));
	code = code ? code : lookup.code;
	return code ? code : connect_to(g, &lookup.address);
}

/* The list is sorted. */
static void put_offsets(struct value_buf *body,
			const rd_kafka_topic_partition_list_t *offsets)
{
	const rd_kafka_topic_partition_t *list = offsets->elems;
	int64_t n_topics = 0;

	for (int i = 0; i < offsets->cnt; i++)
		n_topics +=
			i == 0 || strcmp(list[i].topic, list[i - 1].topic) != 0;
	kafka_put_int(body, KAFKA_INT32, n_topics);
	for (int i = 0, end = 0; i < offsets->cnt; i++) {
		if (i == end) {
			while (end < offsets->cnt &&
			       strcmp(list[end].topic, list[i].topic) == 0)
				end++;
			kafka_put_string(body, list[i].topic);
			kafka_put_int(body, KAFKA_INT32, end - i);
		}
		kafka_put_int(body, KAFKA_INT32, list[i].partition);
		kafka_put_int(body, KAFKA_INT64, list[i].offset);
		kafka_put_string(body, ""); /* metadata */
	}
}

static int64_t commit_offsets(struct kafka_group *g)
{
	struct value_buf *body =
		kafka_broker_begin(&g->coordinator, KAFKA_OFFSET_COMMIT);
	struct value_reader r = {0};

	kafka_put_string(body, g->name);
	kafka_put_int(body, KAFKA_INT32, -1); /* no generation */
	kafka_put_string(body, "");           /* no member */
	kafka_put_int(body, KAFKA_INT64, -1); /* the brokers' retention */
	put_offsets(body, g->offsets);
	int64_t code = code_of(kafka_broker_call(&g->coordinator, &r, NULL));

	if (code)
		return code;
	kafka_get_int(&r, KAFKA_INT32); /* throttle time */
	for (size_t n_topics = kafka_get_count(&r); n_topics && !code;
	     n_topics--) {
		kafka_get_string(&r);
		for (size_t n = kafka_get_count(&r); n && !code; n--) {
			kafka_get_int(&r, KAFKA_INT32);
			code = kafka_get_int(&r, KAFKA_INT16);
		}
	}
	return r.is_bad ? CODE(NETWORK_EXCEPTION) : code;
}

static void *run(void *ctx)
{
	struct kafka_group *g = ctx;
	int64_t code = g->coordinator.socket ? 0 : connect_coordinator(g);

	code = code ? code : commit_offsets(g);
	if (code)
		kafka_broker_close(&g->coordinator);
	g->result = (rd_kafka_resp_err_t)code;
	rd_kafka_topic_partition_list_destroy(g->offsets);
	atomic_store(&g->has_ended, true);
	return NULL;
}

/* -- the caller ------------------------------------------------------------ */
static const char *advice_for(rd_kafka_resp_err_t code)
{
	if (code == CODE(GROUP_AUTHORIZATION_FAILED))
		return "grant the user Read on the group, or set group: none";
	if (code == CODE(UNKNOWN_MEMBER_ID) || code == CODE(ILLEGAL_GENERATION))
		return "the group has active consumers, so set the option group to another name";
	return "see the broker's log, or set group: none";
}

static void report(const struct kafka_group *g,
		   const struct capture_callbacks *callbacks)
{
	struct err what = {0};

	err_set(&what, ERR_PERMISSION,
		"could not publish offsets to consumer group %s, "
		"so Kafka's tools do not show Synod's lag (%s); %s",
		g->name, rd_kafka_err2str(g->result), advice_for(g->result));
	callbacks->event(callbacks->ctx, "offsets_not_published", &what);
}

bool kafka_group_is_due(struct kafka_group *g, bool has_changed,
			const struct capture_callbacks *callbacks)
{
	if (g->thread.is_running && !atomic_load(&g->has_ended))
		return false;
	thread_join(&g->thread);
	/* Capture reports an outage itself. */
	const bool is_transient = kafka_is_retriable(g->result);
	const bool is_urgent = g->result ? is_transient : has_changed;

	if (!is_transient && g->result != g->reported) {
		g->reported = g->result;
		if (g->result && callbacks->event)
			report(g, callbacks);
	}
	return g->name[0] &&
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
			 rd_kafka_topic_partition_list_t *offsets)
{
	g->sent_ms = wait_now_ms();
	g->offsets = offsets;
	atomic_store(&g->has_ended, false);
	if (offsets->cnt)
		rd_kafka_topic_partition_list_sort(offsets, NULL, NULL);
	if (!offsets->cnt ||
	    thread_start(&g->thread, "kafka-group", run, g, NULL))
		rd_kafka_topic_partition_list_destroy(offsets);
}
