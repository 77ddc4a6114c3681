#include "connectors/kafka/topic.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/session/wait.h"

enum {
	BYTES_PRESET = 1048588, /* Kafka's own */
	ARENA_BYTES = 4096,
	WHAT_BYTES = KAFKA_TOPIC_NAME_MAX + 40,
};

uint32_t kafka_murmur2(struct bytes key)
{
	const uint32_t seed = 0x9747b28c, m = 0x5bd1e995;
	uint32_t h = seed ^ (uint32_t)key.len;
	size_t at = 0;

	for (; key.len - at >= 4; at += 4) {
		uint32_t k = 0;

		for (size_t i = 0; i < 4; i++)
			k |= (uint32_t)key.data[at + i] << 8 * i;
		k *= m;
		h = h * m ^ (k ^ k >> 24) * m;
	}
	for (size_t i = 0; at + i < key.len; i++)
		h ^= (uint32_t)key.data[at + i] << 8 * i;
	if (at < key.len)
		h *= m;
	h = (h ^ h >> 13) * m;
	return h ^ h >> 15;
}

int kafka_partition_of_hash(uint32_t hash, int n_partitions)
{
	return (int)(hash & INT32_MAX) % n_partitions;
}

/* Java's client takes any partition for a message without a key. Each owner has
 * to take the same. */
int kafka_partition_of(struct bytes key, int n_partitions)
{
	return key.data ? kafka_partition_of_hash(kafka_murmur2(key),
						  n_partitions)
			: 0;
}

bool kafka_topic_is_name(const char *name)
{
	size_t len = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
				  "abcdefghijklmnopqrstuvwxyz0123456789._-");

	return len && !name[len] && len <= KAFKA_TOPIC_NAME_MAX &&
	       strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

int kafka_topic_misnamed(const char *name, struct err *e)
{
	return err_set(
		e, ERR_INVALID,
		"'%.100s' is not a valid topic name; "
		"a name must have 1 to %d characters from A-Z, a-z, 0-9 and ._-",
		name, KAFKA_TOPIC_NAME_MAX);
}

int kafka_topic_takes_time(const struct kafka_topic *t, int64_t time_ms,
			   struct err *e)
{
	const int64_t ahead_ms = time_ms - connector_wall_us() / 1000;
	const int64_t max = ahead_ms > 0 ? t->future_ms_max : t->past_ms_max;

	if (t->is_broker_time || !max || llabs(ahead_ms) <= max)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the message's timestamp is %lld ms in the %s, but topic %s allows %" PRId64
		" ms; check the column's time zone, or raise the topic's message.timestamp.%s.max.ms",
		llabs(ahead_ms), ahead_ms > 0 ? "future" : "past", t->name, max,
		ahead_ms > 0 ? "after" : "before");
}

int kafka_topic_denied(const char *name, const char *right, struct err *e)
{
	return err_set(e, ERR_PERMISSION,
		       "the user lacks the %s permission on topic %s; "
		       "grant it with an ACL",
		       right, name);
}

static int fail(struct kafka_client *c, rd_kafka_resp_err_t code,
		const char *name, struct err *e)
{
	char what[WHAT_BYTES];

	snprintf(what, sizeof what, "topic %s", name);
	return kafka_client_fail(c, code, what, e);
}

int kafka_topic_count(struct kafka_client *c, struct kafka_topic *t,
		      struct err *e)
{
	const struct rd_kafka_metadata *m = NULL;

	if (!kafka_topic_is_name(t->name))
		return fail(c, RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, t->name, e);
	rd_kafka_topic_t *topic = rd_kafka_topic_new(c->rk, t->name, NULL);
	CHECK(topic);
	int rc = kafka_client_metadata(c, topic, &m, e);
	rd_kafka_topic_destroy(topic);
	if (rc)
		return rc;
	rd_kafka_resp_err_t code =
		m->topic_cnt ? m->topics[0].err : RD_KAFKA_RESP_ERR__BAD_MSG;
	t->n_partitions = code ? 0 : m->topics[0].partition_cnt;
	/* The list has a dead broker for some seconds, and another one may not
	 * know a new topic yet. Those of the option `brokers` have no id. */
	t->broker = m->orig_broker_id;
	if (t->broker < 0 && t->n_partitions)
		t->broker = m->topics[0].partitions[0].leader;
	if (t->broker < 0 && m->broker_cnt)
		t->broker = m->brokers[0].id;
	rd_kafka_metadata_destroy(m);
	if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
		return kafka_topic_denied(t->name, "Describe", e);
	return code && code != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART
		       ? fail(c, code, t->name, e)
		       : 0;
}

/* Destroys the queue. */
static int await_answer(struct kafka_client *c, rd_kafka_queue_t *queue,
			const char *name, rd_kafka_event_t **out, struct err *e)
{
	int64_t since_ms = wait_now_ms();
	int rc = 0;

	while (rc == 0 && !(*out = rd_kafka_queue_poll(queue, KAFKA_STEP_MS)))
		rc = kafka_client_may_wait(c, since_ms, name, e);
	rd_kafka_queue_destroy(queue);
	return rc;
}

/* That somebody else was quicker is no error. The brokers' words name the
 * policy or the number that stands in the way. */
static int judge_creation(struct kafka_client *c, const char *name,
			  rd_kafka_event_t *answer, struct err *e)
{
	char what[ERR_TEXT_MAX / 2];
	rd_kafka_resp_err_t code = rd_kafka_event_error(answer);
	const char *words = NULL;
	size_t n = 0;
	const rd_kafka_topic_result_t **results =
		code ? NULL : rd_kafka_CreateTopics_result_topics(answer, &n);

	if (results && n) {
		code = rd_kafka_topic_result_error(results[0]);
		words = rd_kafka_topic_result_error_string(results[0]);
	}
	if (!code || code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS)
		return 0;
	if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
		return err_set(
			e, ERR_PERMISSION,
			"topic %s does not exist and the user lacks the Create permission; "
			"create the topic manually, or grant the permission with an ACL",
			name);
	if (code == RD_KAFKA_RESP_ERR_INVALID_CONFIG)
		return err_set(
			e, ERR_INVALID,
			"the brokers reject the settings for topic %s (%s); "
			"correct topic_config or topic_groups",
			name, words ? words : "no reason given");
	snprintf(what, sizeof what,
		 "topic %s does not exist and could not be created (%s)", name,
		 words ? words : "no reason given");
	return kafka_client_fail(c, code, what, e);
}

static int request(struct kafka_client *c, const char *name,
		   const struct kafka_creation *creation, bool is_trial,
		   struct err *e)
{
	const struct kafka_setting *settings = creation->settings;
	rd_kafka_NewTopic_t *wish = rd_kafka_NewTopic_new(
		name, creation->n_partitions, creation->n_replicas, NULL, 0);
	rd_kafka_AdminOptions_t *how = rd_kafka_AdminOptions_new(
		c->rk, RD_KAFKA_ADMIN_OP_CREATETOPICS);
	rd_kafka_queue_t *queue = rd_kafka_queue_new(c->rk);
	rd_kafka_event_t *answer = NULL;

	CHECK(wish);
	for (; settings && settings->name; settings++)
		rd_kafka_NewTopic_set_config(wish, settings->name,
					     settings->value);
	rd_kafka_AdminOptions_set_validate_only(how, is_trial, NULL, 0);
	rd_kafka_CreateTopics(c->rk, &wish, 1, how, queue);
	rd_kafka_AdminOptions_destroy(how);
	rd_kafka_NewTopic_destroy(wish);
	int rc = await_answer(c, queue, name, &answer, e);
	if (rc)
		return rc;
	rc = judge_creation(c, name, answer, e);
	rd_kafka_event_destroy(answer);
	return rc;
}

static int create(struct kafka_client *c, const char *name,
		  const struct kafka_setting *settings, bool is_trial,
		  struct err *e)
{
	struct kafka_creation creation = {
		1, kafka_option_number(c->options, "replicas", -1), settings,
		0};
	struct arena arena;
	int rc = 0;

	arena_init(&arena, ARENA_BYTES);
	if (!settings && !kafka_option_is(c->options, "checkpoints", name))
		rc = kafka_creation_of_topic(c->options, name, &arena,
					     &creation, e);
	rc = rc ? rc : request(c, name, &creation, is_trial, e);
	arena_free(&arena);
	return rc;
}

int kafka_topic_try_settings(struct kafka_client *c, const char *name,
			     const struct kafka_creation *how, struct err *e)
{
	return request(c, name, how, true, e);
}

int kafka_topic_order(struct kafka_client *c, const char *name, struct err *e)
{
	return create(c, name, NULL, false, e);
}

int kafka_topic_try(struct kafka_client *c, const char *name, struct err *e)
{
	return create(c, name, NULL, true, e);
}

int kafka_topic_provide(struct kafka_client *c, struct kafka_topic *t,
			const struct kafka_setting *settings, struct err *e)
{
	int rc = kafka_topic_count(c, t, e);

	if (rc == 0 && t->n_partitions == 0)
		rc = create(c, t->name, settings, false, e);
	for (int64_t since_ms = wait_now_ms();
	     rc == 0 && t->n_partitions == 0;) {
		rd_kafka_poll(c->rk, KAFKA_STEP_MS);
		rc = kafka_client_may_wait(c, since_ms, t->name, e);
		rc = rc ? rc : kafka_topic_count(c, t, e);
	}
	return rc;
}

#define TIMESTAMP "message.timestamp."

static void lower_limit(int64_t *limit, const char *value)
{
	const int64_t n = strtoll(value, NULL, 10);

	if (!*limit || n < *limit)
		*limit = n;
}

/* Before Kafka 3.6, difference.max.ms was the limit in both directions. */
static void take_time_limit(struct kafka_topic *t, const char *name,
			    const char *value)
{
	const bool is_both = strcmp(name, "difference.max.ms") == 0;

	if (is_both || strcmp(name, "before.max.ms") == 0)
		lower_limit(&t->past_ms_max, value);
	if (is_both || strcmp(name, "after.max.ms") == 0)
		lower_limit(&t->future_ms_max, value);
	if (strcmp(name, "type") == 0)
		t->is_broker_time = strcmp(value, "LogAppendTime") == 0;
}

static void take_setting(struct kafka_topic *t,
			 const rd_kafka_ConfigEntry_t *entry)
{
	const char *name = rd_kafka_ConfigEntry_name(entry);
	const char *value = rd_kafka_ConfigEntry_value(entry);

	if (value && strcmp(name, "max.message.bytes") == 0) {
		unsigned long n = strtoul(value, NULL, 10);

		t->bytes_max = n < KAFKA_MESSAGE_BYTES_MAX
				       ? n
				       : KAFKA_MESSAGE_BYTES_MAX;
	} else if (value && strcmp(name, "cleanup.policy") == 0) {
		t->is_compacted = strstr(value, "compact") != NULL;
		t->is_expiring = strstr(value, "delete") != NULL;
	} else if (value && strcmp(name, "delete.retention.ms") == 0) {
		t->tombstone_ms = strtoll(value, NULL, 10);
	} else if (value && strncmp(name, TIMESTAMP, strlen(TIMESTAMP)) == 0) {
		take_time_limit(t, name + strlen(TIMESTAMP), value);
	}
}

/* The response to DescribeConfigs. The entries belong to the event. */
struct description {
	rd_kafka_event_t *answer;
	rd_kafka_resp_err_t code;
	const rd_kafka_ConfigEntry_t **entries;
	size_t n_entries;
};

/* Destroys the resource. */
static int describe(struct kafka_client *c, rd_kafka_ConfigResource_t *resource,
		    int32_t broker, struct description *out, struct err *e)
{
	rd_kafka_queue_t *queue = rd_kafka_queue_new(c->rk);
	rd_kafka_AdminOptions_t *how = rd_kafka_AdminOptions_new(
		c->rk, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
	size_t n = 0;

	*out = (struct description){0};
	/* Else it would wait for a controller, which this does not need. */
	rd_kafka_AdminOptions_set_broker(how, broker, NULL, 0);
	rd_kafka_DescribeConfigs(c->rk, &resource, 1, how, queue);
	rd_kafka_AdminOptions_destroy(how);
	const int rc =
		await_answer(c, queue, rd_kafka_ConfigResource_name(resource),
			     &out->answer, e);

	rd_kafka_ConfigResource_destroy(resource);
	if (rc)
		return rc;
	out->code = rd_kafka_event_error(out->answer);
	const rd_kafka_ConfigResource_t **results =
		out->code ? NULL
			  : rd_kafka_DescribeConfigs_result_resources(
				    out->answer, &n);

	if (results && n) {
		out->code = rd_kafka_ConfigResource_error(results[0]);
		out->entries = rd_kafka_ConfigResource_configs(results[0],
							       &out->n_entries);
	}
	return 0;
}

static long number_in(const struct description *d, const char *name)
{
	for (size_t i = 0; i < d->n_entries; i++) {
		const char *value = rd_kafka_ConfigEntry_value(d->entries[i]);

		if (value &&
		    strcmp(rd_kafka_ConfigEntry_name(d->entries[i]), name) == 0)
			return strtol(value, NULL, 10);
	}
	return 0;
}

struct kafka_transaction_log kafka_topic_transaction_log(struct kafka_client *c)
{
	struct kafka_topic t = {.name = "__transaction_state", .broker = -1};
	struct kafka_transaction_log log = {0};
	const struct rd_kafka_metadata *m = NULL;
	struct description d;
	struct err why = {0};
	char id[sizeof "-2147483648"];

	log.is_missing = !kafka_topic_count(c, &t, &why) && !t.n_partitions;
	if (t.n_partitions || t.broker < 0 || kafka_client_brokers(c, &m, &why))
		return log;
	log.n_brokers = m->broker_cnt;
	rd_kafka_metadata_destroy(m);
	snprintf(id, sizeof id, "%" PRId32, t.broker);
	if (describe(c,
		     rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_BROKER, id),
		     t.broker, &d, &why))
		return log;
	log.n_replicas =
		number_in(&d, "transaction.state.log.replication.factor");
	log.min_in_sync = number_in(&d, "transaction.state.log.min.isr");
	rd_kafka_event_destroy(d.answer);
	return log;
}

int kafka_topic_learn(struct kafka_client *c, struct kafka_topic *t,
		      struct err *e)
{
	struct description d;
	const int rc = describe(
		c,
		rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, t->name),
		t->broker, &d, e);

	if (rc)
		return rc;
	const rd_kafka_resp_err_t code = d.code;

	t->bytes_max = BYTES_PRESET;
	t->is_compacted = t->is_expiring = t->is_broker_time = false;
	t->past_ms_max = t->future_ms_max = 0;
	t->is_secret = code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
		       code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE;
	for (size_t i = 0; i < d.n_entries; i++)
		take_setting(t, d.entries[i]);
	rd_kafka_event_destroy(d.answer);
	return code && !t->is_secret ? fail(c, code, t->name, e) : 0;
}
