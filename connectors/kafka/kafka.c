#include "connectors/kafka/kafka.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/common/avro/options.h"
#include "connectors/common/avro/registry.h"
#include "connectors/common/event/convert.h"
#include "connectors/common/event/kind.h"
#include "connectors/common/event/meta.h"
#include "connectors/common/event/transform.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/kafka/checkpoint.h"

const struct event_manner kafka_manner = {.takes_any_topic = true};

static const char *const delivery_words[] = {"transactions", "quick", NULL};
static const char *const compression_words[] = {"none", "lz4",  "snappy",
						"zstd", "gzip", NULL};
static const char *const lost_words[] = {"stop", "skip", NULL};
static const char *const keys_words[] = {"compare", "ignore", NULL};

static const struct connector_option options[] = {
	{.name = "brokers",
	 .doc = "Comma-separated list of bootstrap brokers, as in k1:9092,k2:9092.",
	 .is_required = true},
	KAFKA_LOGIN_OPTIONS,
	{.name = "tls",
	 .doc = "TLS mode. "
		"Only verify-full checks the brokers' certificates and host names. "
		"The default is verify-full with SASL, ca or cert, and disable otherwise.",
	 .words = socket_tls_words},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the brokers' certificates. "
		"The default is the host's trust store.",
	 .is_path = true},
	{.name = "cert",
	 .doc = "File with a client certificate and its private key, for brokers that require mutual TLS.",
	 .is_path = true},
	{.name = "delivery",
	 .doc = "Delivery mode. "
		"transactions writes each message exactly once. "
		"quick has lower latency, "
		"but can duplicate messages that were in flight when a node froze.",
	 .preset = "transactions",
	 .words = delivery_words},
	{.name = "compression",
	 .doc = "Compression codec for the messages that Synod produces.",
	 .preset = "none",
	 .words = compression_words},
	{.name = "partitions",
	 .doc = "Number of partitions of the topics that Synod creates. "
		"The default is the brokers' setting.",
	 .is_number = true,
	 .max = KAFKA_PARTITIONS_MAX},
	{.name = "replicas",
	 .doc = "Replication factor of the topics that Synod creates. "
		"The default is the brokers' setting.",
	 .is_number = true,
	 .max = KAFKA_REPLICAS_MAX},
	KAFKA_CREATION_OPTIONS,
	{.name = "checkpoints",
	 .doc = "Compacted topic in which Synod stores its checkpoints.",
	 .preset = "_synod_checkpoint"},
	{.name = "keys",
	 .doc = "With compare, "
		"the plan rejects an existing topic whose latest keys are serialized or partitioned differently from Synod's. "
		"ignore skips this check.",
	 .preset = "compare",
	 .words = keys_words},
	EVENT_OPTIONS,
	META_OPTIONS,
	TRANSFORM_OPTIONS,
	CONVERT_OPTIONS,
	AVRO_OPTIONS,
	INGEST_OPTIONS,
	INGEST_START_OPTION,
	{.name = "group",
	 .doc = "As a source: the consumer group to which Synod publishes its offsets for monitoring, "
		"or none. "
		"The default is synod- followed by the name of this connection.",
	 .level = 4},
	{.name = "lost",
	 .doc = "Whether to stop or continue when source messages were deleted before they were read, "
		"or when a target topic or its checkpoint was deleted.",
	 .preset = "stop",
	 .words = lost_words},
	{.name = NULL},
};

struct option_source kafka_options(const struct connector_target *t)
{
	return (struct option_source){t, options};
}

bool kafka_option_is(const struct option_source *o, const char *name,
		     const char *word)
{
	const char *value = option_find(o, name);

	return value && strcmp(value, word) == 0;
}

int kafka_option_number(const struct option_source *o, const char *name,
			int otherwise)
{
	const char *value = option_find(o, name);

	return value ? (int)strtol(value, NULL, 10) : otherwise;
}

/* Appends to the text. */
static int test_registry(const struct option_source *o, char *text, size_t cap,
			 struct err *e)
{
	const size_t len = strlen(text);
	struct registry *registry = NULL;
	size_t n_down = 0;
	int rc = registry_open(o, &registry, e);

	if (!registry)
		return rc;
	rc = registry_test(registry, &n_down, e);
	registry_close(registry);
	if (n_down)
		snprintf(text + len, cap - len,
			 "; schema registry: %zu of its URLs unavailable",
			 n_down);
	else
		snprintf(text + len, cap - len, "; schema registry: ok");
	return rc;
}

static int kafka_test(const struct connector_target *t, char *text, size_t cap,
		      struct err *e)
{
	const struct option_source o = kafka_options(t);
	struct kafka_client c = {.options = &o};
	const struct rd_kafka_metadata *m = NULL;
	int rc = kafka_client_open(&c, NULL, e);

	rc = rc ? rc : kafka_client_metadata(&c, NULL, &m, e);
	if (rc == 0) {
		snprintf(text, cap,
			 "Kafka; brokers: %d, topics: %d; librdkafka %s",
			 m->broker_cnt, m->topic_cnt, rd_kafka_version_str());
		rd_kafka_metadata_destroy(m);
	}
	kafka_client_close(&c);
	return rc ? rc : test_registry(&o, text, cap, e);
}

static int kafka_identify(const struct connector_target *t, char *text,
			  size_t cap, struct err *e)
{
	const struct option_source o = kafka_options(t);
	struct kafka_client c = {.options = &o};
	const struct rd_kafka_metadata *m = NULL;
	int rc = kafka_client_open(&c, NULL, e);

	rc = rc ? rc : kafka_client_metadata(&c, NULL, &m, e);
	if (rc == 0) {
		char *id = rd_kafka_clusterid(c.rk, 0);

		/* Container images give many clusters the same ID. */
		uint64_t brokers = 0;

		for (int i = 0; i < m->broker_cnt; i++)
			brokers += digest64_seed(m->brokers[i].host,
						 strlen(m->brokers[i].host),
						 (uint64_t)m->brokers[i].port);
		(void)snprintf(text, cap, "%s %llu", id ? id : "",
			       (unsigned long long)brokers);
		rd_kafka_mem_free(c.rk, id);
		rd_kafka_metadata_destroy(m);
	}
	kafka_client_close(&c);
	return rc;
}

/* A routed topic, or one for all tables, is meant to have several writers. */
static const char *name_destination(const struct connector_target *t,
				    const struct connector_table *table,
				    struct arena *arena)
{
	const struct option_source o = kafka_options(t);
	const struct apply_setup setup = {
		.target = *t, .tables = table, .n_tables = 1};
	struct event_maker *m = NULL;
	struct err e = {0};

	if (!strstr(option_find(&o, "topic"), "{table}") ||
	    option_find(&o, "routes") ||
	    event_open(&setup, &o, &kafka_manner, &m, &e))
		return NULL;
	const char *topic = event_is_routed(m, 0)
				    ? NULL
				    : arena_strdup(arena, event_topic(m, 0));

	event_close(m);
	return topic;
}

static int remove_records(const struct option_source *o,
			  struct kafka_records *records,
			  const struct map *topics, struct err *e)
{
	const struct kafka_producer_spec spec = {.options = o};
	struct kafka_producer p;
	int rc = kafka_producer_open(&p, &spec, e);

	/* A repeated call finds the topics only while a checkpoint is left. */
	rc = rc ? rc : kafka_checkpoint_sweep_topics(&p, records, topics, e);
	rc = rc ? rc : kafka_checkpoint_sweep(&p, records, 0, e);
	rc = rc ? rc : kafka_producer_drain(&p, e);
	kafka_producer_close(&p);
	return rc;
}

/* The brokers forget transactional ids by themselves. */
static int kafka_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	const struct option_source o = kafka_options(t);
	struct kafka_topic topic = {.name = option_find(&o, "checkpoints")};
	struct kafka_records records = {
		.topic = topic.name, .cluster = t->cluster, .task_id = task_id};
	struct kafka_tail tail = {0};
	struct map *topics = map_new();
	int rc = kafka_tail_open(&tail, &o, NULL, e);

	if (rc == 0) {
		rc = kafka_topic_count(&tail.asker, &topic, e);
		/* Who only reads needs no right to that topic. */
		rc = rc == ERR_PERMISSION ? 0 : rc;
	}
	if (rc == 0 && topic.n_partitions)
		rc = kafka_checkpoint_read(&tail, &records, e);
	if (rc == 0 && records.n_epochs)
		rc = kafka_checkpoint_read_topics(&tail, &records, topics, e);
	kafka_tail_close(&tail);
	if (rc == 0 && records.n_epochs)
		rc = remove_records(&o, &records, topics, e);
	kafka_records_clear(&records);
	map_free(topics);
	return rc;
}

static enum connector_addressing
kafka_addressing(const struct connector_target *t,
		 const struct connector_table *table)
{
	const struct option_source o = {t, connector_kafka.options};

	return event_addressing(&o, &kafka_manner, table);
}

const struct connector connector_kafka = {
	.type = "kafka",
	.options = options,
	EVENT_KIND,
	.traits = {EVENT_BROKER_TRAITS, .gives_what_fits = true,
		   .has_transactions = true, .stores_checkpoint = true},
	.meters = {EVENT_METERS, [METER_REPEATS] = true, [METER_READ] = true,
		   [METER_WAITING] = true},
	.test = kafka_test,
	.identify = kafka_identify,
	.destination = name_destination,
	.addressing = kafka_addressing,
	.check = kafka_check,
	.forget = kafka_forget,
	.capture = {.open = kafka_capture_open,
		    .start = kafka_capture_start,
		    .poll = kafka_capture_poll,
		    .confirm = kafka_capture_confirm,
		    .figures = kafka_capture_figures,
		    .interrupt = kafka_capture_interrupt,
		    .close = kafka_capture_close},
	.apply = {.open = kafka_apply_open,
		  .submit = kafka_apply_write,
		  .events.needs_newest = kafka_apply_needs_newest,
		  .durability.flush = kafka_apply_flush,
		  .events.heartbeat_us = kafka_apply_heartbeat_us,
		  .events.heartbeat = kafka_apply_heartbeat,
		  .interrupt = kafka_apply_interrupt,
		  .close = kafka_apply_close},
};
