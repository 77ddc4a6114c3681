#include "connectors/kafka/check_meta.h"

#include "connectors/common/event/meta.h"
#include "connectors/kafka/check_creation.h"
#include "connectors/kafka/kafka.h"
#include "connectors/kafka/topic.h"
#include "proto/definition.pb-c.h"

/* NULL: nothing else uses the topic. */
static const char *other_use(const struct kafka_client *asker,
			     const struct event_maker *maker,
			     const struct apply_setup *setup, const char *topic)
{
	if (kafka_option_is(asker->options, "checkpoints", topic))
		return "checkpoints";
	for (size_t i = 0; i < setup->n_tables; i++)
		if (strcmp(event_topic(maker, i), topic) == 0)
			return setup->tables[i].side->table;
	return NULL;
}

static int try_topic(struct kafka_client *asker, const char *name,
		     struct err *e)
{
	struct kafka_topic t = {.name = name};

	if (!kafka_topic_is_name(name))
		return kafka_topic_misnamed(name, e);
	const int rc = kafka_topic_count(asker, &t, e);

	return rc || t.n_partitions ? rc : kafka_topic_try(asker, name, e);
}

static void check_source(const struct event_meta *meta,
			 const struct apply_setup *setup,
			 struct connector_findings *out)
{
	const struct origin_table *source = setup->tables[0].origin;

	if (!source || source->kind == NATIVE_POSTGRES ||
	    source->kind == NATIVE_MARIADB)
		return;
	if (event_meta_topic(meta, META_TRANSACTION) ||
	    event_meta_topic(meta, META_SCHEMA))
		connector_find(
			out, false, NULL, NULL,
			"transaction_events and schema_changes are supported only for PostgreSQL, "
			"MariaDB and MySQL sources, not for %s",
			source->type);
}

int kafka_check_meta(struct kafka_client *asker, struct event_maker *maker,
		     const struct apply_setup *setup,
		     struct connector_findings *out, struct err *e)
{
	struct event_meta *meta = NULL;
	struct err why = {0};
	int rc = 0;

	if (event_meta_open(maker, asker->options, &meta, &why))
		connector_find(out, true, NULL, NULL, "%s", why.text);
	check_source(meta, setup, out);
	for (enum meta_topic i = 0; rc == 0 && i < META__N; i++) {
		const char *topic = event_meta_topic(meta, i);

		if (!topic)
			continue;
		if (i == META_SCHEMA)
			kafka_check_schema_topic(asker->options, topic, out);
		const char *use = other_use(asker, maker, setup, topic);

		rc = use ? err_set(&why, ERR_INVALID,
				   "topic %s is already used for %s; choose another name",
				   topic, use)
			 : try_topic(asker, topic, &why);
		if (rc != ERR_INVALID && rc != ERR_PERMISSION)
			continue;
		/* Most sources never emit a logical message. */
		connector_find(out, i != META_MESSAGE, NULL, NULL,
			       "option %s: %s", event_meta_option(i), why.text);
		rc = 0;
	}
	event_meta_close(meta);
	return rc ? err_copy(e, &why) : 0;
}
