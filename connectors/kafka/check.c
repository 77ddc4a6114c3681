/* What a plan says of topics. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/avro/check.h"
#include "connectors/common/avro/datum.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/common/value/text.h"
#include "connectors/kafka/acl.h"
#include "connectors/kafka/check_creation.h"
#include "connectors/kafka/check_meta.h"
#include "connectors/kafka/checkpoint.h"
#include "connectors/kafka/keys.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16 << 10, SHOWN_BYTES = 60, SHOWN_BEFORE = 20 };
/* Of the newest keys of a partition, so many say how they were placed. */
enum { HASHES_MAX = 32 };

struct survey {
	struct option_source options;
	struct kafka_tail tail;
	struct apply_setup setup; /* of the tables that are written */
	struct event_maker *maker;
	struct avro_check avro; /* its registry is NULL without Avro */
	bool has_registry_failed;
	int64_t *key_ids; /* by table; NULL without Avro */
	struct arena arena;
	struct connector_findings *out;
	/* The topics that exist; that of the checkpoints is the first. */
	struct kafka_trial *trials;
	size_t n_trials;
	bool has_checkpoints;
};

static bool is_quick(const struct survey *s)
{
	return kafka_option_is(&s->options, "delivery", "quick");
}

static bool has_avro_keys(const struct survey *s, size_t table)
{
	return s->key_ids && s->key_ids[table] != AVRO_UNUSED;
}

/* The newest record of a partition that has a key. */
struct sample {
	struct value_buf key;
	uint32_t hashes[HASHES_MAX]; /* of other writers' keys, in a ring */
	size_t n_hashes;
};

static bool take_sample(void *ctx, const rd_kafka_message_t *m)
{
	struct sample *s = (struct sample *)ctx + m->partition;
	const struct bytes key = {m->key, m->key_len};
	rd_kafka_headers_t *headers = NULL;
	const void *id = NULL;
	size_t len = 0;

	if (!m->key_len)
		return true;
	value_buf_set(&s->key, key);
	if (rd_kafka_message_headers(m, &headers) ||
	    rd_kafka_header_get_last(headers, "synod-id", &id, &len))
		s->hashes[s->n_hashes++ % HASHES_MAX] = kafka_murmur2(key);
	return true;
}

static const char *sample_text(enum value_type type)
{
	switch (type) {
	case VALUE_BOOL:
		return "true";
	case VALUE_BYTES:
		return "\\x01";
	case VALUE_DATE:
		return "2001-01-01";
	case VALUE_TIME:
	case VALUE_INTERVAL:
		return "01:01:01";
	case VALUE_DATETIME:
		return "2001-01-01 01:01:01";
	case VALUE_TIMESTAMP:
		return "2001-01-01 01:01:01+00";
	case VALUE_UUID:
		return "00000000-0000-0000-0000-000000000001";
	default:
		return "1";
	}
}

static bool is_message_key(const struct survey *s,
			   const struct connector_table *t, size_t field)
{
	return event_is_key(s->maker, (size_t)(t - s->setup.tables), field);
}

/* Of a row that is made up; data NULL: none can be. */
static struct bytes our_key(struct survey *s, const struct connector_table *t)
{
	size_t n = t->table->n_fields, n_key = 0;
	struct value *values = arena_zero(&s->arena, n, sizeof *values);
	struct value *key = arena_zero(&s->arena, n, sizeof *key);
	struct value_buf encoded = {0};
	struct event_messages made = {0};

	for (size_t i = 0; i < n; i++) {
		enum value_type type =
			(enum value_type)t->table->fields[i]->type;

		values[i] = (struct value){.state = VALUE_NULL, .type = type};
		if (!t->table->fields[i]->is_key && !is_message_key(s, t, i))
			continue;
		if (text_to_value(type, bytes_of_text(sample_text(type)),
				  &s->arena, &values[i], NULL))
			return (struct bytes){0};
		if (t->table->fields[i]->is_key)
			key[n_key++] = values[i];
	}
	change_key(&encoded, key, (uint32_t)n_key);
	const struct apply_row row = {
		.table = t,
		.index = 1,
		.change = {.op = CHANGE_PUT,
			   .table_id = t->table->id,
			   .key = value_buf_end(&encoded, &s->arena),
			   .n_values = (uint32_t)n,
			   .is_insert = true},
		.values = values};
	struct err why = {0};
	if (event_make(s->maker, &row, &s->arena, &made, &why) || !made.n)
		return (struct bytes){0};
	return made.list[0].key;
}

static const char *excerpt(struct survey *s, struct bytes key, size_t from)
{
	size_t len =
		key.len - from < SHOWN_BYTES ? key.len - from : SHOWN_BYTES;
	char *text = arena_text(&s->arena, key.data + from, len);

	for (size_t i = 0; i < len; i++)
		if (text[i] < ' ' || text[i] > '~')
			text[i] = '?';
	return text;
}

/* A single field as a string or as bytes has no structure to compare. */
static bool is_bare(const struct survey *s, struct bytes key)
{
	static const char head[] = "Struct{";

	return (kafka_option_is(&s->options, "key_encoding", "string") ||
		kafka_option_is(&s->options, "key_encoding", "bytes")) &&
	       !(key.len && (key.data[0] == '{' || key.data[0] == '"')) &&
	       (key.len < strlen(head) ||
		memcmp(key.data, head, strlen(head)) != 0);
}

static bool has_our_bytes(struct survey *s, struct bytes ours,
			  struct bytes theirs, struct bytes *rebuilt)
{
	struct value_buf b = {0};
	bool is_rebuilt = kafka_key_rebuild(ours, theirs, &b);
	struct bytes key = value_buf_end(&b, &s->arena);

	*rebuilt = is_rebuilt ? key : ours;
	if (is_bare(s, ours))
		return is_bare(s, theirs);
	return is_rebuilt ? bytes_compare(key, theirs) == 0
			  : kafka_key_is_same_struct(ours, theirs);
}

/* The bytes of an Avro key follow from its schema, and include the ID. */
static bool compare_schema_ids(struct survey *s, size_t table,
			       struct bytes theirs)
{
	const char *topic = event_topic(s->maker, table);
	const int64_t id = datum_schema_id(theirs);

	for (size_t i = 0; id >= 0 && i < s->setup.n_tables; i++)
		if (s->key_ids[i] == id &&
		    strcmp(event_topic(s->maker, i), topic) == 0)
			return true;
	connector_find(
		s->out, true, s->setup.tables[table].side->table, NULL,
		"topic %s has keys %s, which would split a row's history; "
		"set key_encoding, prefix, schema_names, "
		"decimal and time to match the previous producer, use another topic, "
		"or set keys: ignore",
		topic,
		id < 0 ? "that are not Avro"
		       : "with another Avro schema ID than Synod's");
	return false;
}

/* Several tables may share a topic: the key has to be that of one of them. */
static bool compare_bytes(struct survey *s, size_t table, struct bytes theirs)
{
	const char *topic = event_topic(s->maker, table);
	struct bytes shown = {0}, rebuilt;
	size_t at = 0;

	if (has_avro_keys(s, table))
		return compare_schema_ids(s, table, theirs);
	for (size_t i = 0; i < s->setup.n_tables; i++) {
		if (strcmp(event_topic(s->maker, i), topic) != 0)
			continue;
		struct bytes ours = our_key(s, &s->setup.tables[i]);
		if (ours.data && has_our_bytes(s, ours, theirs, &rebuilt))
			return true;
		if (ours.data && i == table)
			shown = rebuilt;
	}
	if (!shown.data) {
		connector_find(
			s->out, false, s->setup.tables[table].side->table, NULL,
			"could not compare Synod's keys with the existing keys in topic %s; "
			"check their format yourself, or set keys: ignore",
			topic);
		return false;
	}
	while (at < shown.len && at < theirs.len &&
	       shown.data[at] == theirs.data[at])
		at++;
	at = at > SHOWN_BEFORE ? at - SHOWN_BEFORE : 0;
	connector_find(
		s->out, true, s->setup.tables[table].side->table, NULL,
		"topic %s has keys in a different format, "
		"which would split a row's history: it has `%s` where Synod would write `%s`; "
		"set schemas, prefix, decimal and time to match the previous producer, use another topic, "
		"or set keys: ignore",
		topic, excerpt(s, theirs, at), excerpt(s, shown, at));
	return false;
}

/* Each by the number of partitions that there are, or that there were. */
static bool are_placed(const struct sample *samples, int n, int n_former)
{
	for (int i = 0; i < n; i++)
		for (size_t j = 0; j < samples[i].n_hashes && j < HASHES_MAX;
		     j++) {
			uint32_t hash = samples[i].hashes[j];

			if (kafka_partition_of_hash(hash, n) != i &&
			    kafka_partition_of_hash(hash, n_former) != i)
				return false;
		}
	return true;
}

static void compare_partitions(struct survey *s, const char *table,
			       const struct kafka_topic *t,
			       const struct sample *samples)
{
	int n = t->n_partitions;

	while (n && !are_placed(samples, t->n_partitions, n))
		n--;
	if (n == 0)
		connector_find(
			s->out, true, table, NULL,
			"topic %s is not partitioned like the Java client's default partitioner, "
			"which Synod uses, so a row's history would be split; "
			"use another topic, or set keys: ignore",
			t->name);
	else if (n < t->n_partitions)
		connector_find(
			s->out, false, table, NULL,
			"topic %s has %d partitions, but some keys were placed when it had %d; "
			"new versions of a row may go to a different partition than its old ones; "
			"use a new topic if consumers rely on the order",
			t->name, t->n_partitions, n);
}

/* Values are taken from their key as they stand there, so one that has the same
 * form and another unit or encoding would pass. */
static void warn_of_units(struct survey *s, const struct connector_table *t,
			  const char *topic)
{
	for (size_t i = 0; i < t->table->n_fields; i++) {
		uint32_t type = t->table->fields[i]->type;

		if (!is_message_key(s, t, i) ||
		    (type != VALUE_DECIMAL && type != VALUE_BYTES &&
		     type != VALUE_TIME && type != VALUE_DATETIME))
			continue;
		connector_find(
			s->out, false, t->side->table, NULL,
			"the keys in topic %s have no schema that shows how column %s is encoded; "
			"check that decimal, time and bytes match the previous producer",
			topic, t->side->columns[i]);
		connector_find_label(s->out, FINDING_FIRST);
	}
}

static int compare_keys(struct survey *s, size_t table,
			const struct kafka_topic *t, struct err *e)
{
	const struct connector_table *ours = &s->setup.tables[table];
	struct sample *samples =
		mem_zero((size_t)t->n_partitions, sizeof *samples);
	const struct kafka_search search = {t->name, t->n_partitions,
					    take_sample, samples};
	int rc = kafka_tail_search(&s->tail, &search, e);
	bool are_equal = rc == 0, has_keys = false;

	for (int i = 0; are_equal && i < t->n_partitions; i++) {
		if (!samples[i].key.len)
			continue;
		has_keys = true;
		are_equal = compare_bytes(s, table,
					  value_buf_view(&samples[i].key));
		arena_clear(&s->arena);
	}
	if (are_equal && has_keys && !event_is_partitioned(s->maker, table))
		compare_partitions(s, ours->side->table, t, samples);
	if (are_equal && has_keys && !has_avro_keys(s, table) &&
	    !kafka_option_is(&s->options,
			     option_find(&s->options, "key_schemas")
				     ? "key_schemas"
				     : "schemas",
			     "true"))
		warn_of_units(s, ours, t->name);
	for (int i = 0; i < t->n_partitions; i++)
		value_buf_free(&samples[i].key);
	free(samples);
	return rc;
}

/* What a person has to mend is a finding; the rest is an error. */
static int tell(struct survey *s, const char *table, int rc,
		const struct err *why, struct err *e)
{
	if (rc != ERR_PERMISSION && rc != ERR_INVALID)
		return rc ? err_copy(e, why) : 0;
	connector_find(s->out, true, table, NULL, "%s", why->text);
	return 0;
}

static void add_trial(struct survey *s, const char *topic)
{
	for (size_t i = 0; i < s->n_trials; i++)
		if (strcmp(s->trials[i].topic, topic) == 0)
			return;
	s->trials[s->n_trials++].topic = topic;
}

static int check_existing(struct survey *s, size_t table, struct kafka_topic *t,
			  struct err *e)
{
	const char *name = s->setup.tables[table].side->table;
	int rc = kafka_topic_learn(&s->tail.asker, t, e);

	add_trial(s, t->name);
	if (rc == 0 && t->is_secret)
		connector_find(
			s->out, false, name, NULL,
			"could not read the configuration of topic %s, "
			"so any message above 1 MiB becomes a dead letter; "
			"grant the user DescribeConfigs on the topic",
			t->name);
	if (rc == 0)
		kafka_check_cleanup(&s->options, t, name, s->out);
	if (t->is_compacted && is_quick(s))
		connector_find(
			s->out, false, name, NULL,
			"topic %s is compacted, so a duplicate message could replace a newer one; "
			"set delivery: transactions",
			t->name);
	if (rc || !kafka_option_is(&s->options, "keys", "compare"))
		return rc;
	rc = compare_keys(s, table, t, e);
	if (rc != ERR_PERMISSION)
		return rc;
	/* Quick needs the right in any case, and says so itself. */
	return is_quick(s)
		       ? 0
		       : err_set(e, rc,
				 "the user lacks the Read permission on topic %s, "
				 "so its existing keys cannot be checked; "
				 "grant it with an ACL, or set keys: ignore",
				 t->name);
}

static int check_written(struct survey *s, size_t table, struct err *e)
{
	const struct kafka_fit fit = {&s->options, s->maker, table,
				      s->setup.tables[table].side->table,
				      s->out};
	struct kafka_topic t = {.name = event_topic(s->maker, table)};
	struct err why = {0};

	kafka_check_outbox(&fit);
	if (event_is_routed(s->maker, table))
		return 0;
	int rc = kafka_topic_count(&s->tail.asker, &t, &why);

	if (kafka_option_is(&s->options, "checkpoints", t.name))
		rc = err_set(&why, ERR_INVALID,
			     "topic %s is reserved for checkpoints; "
			     "choose another topic for the table",
			     t.name);
	if (rc == 0)
		rc = t.n_partitions
			     ? check_existing(s, table, &t, &why)
			     : kafka_topic_try(&s->tail.asker, t.name, &why);
	if (rc == 0)
		kafka_check_fit(&fit, &t);
	return tell(s, fit.table, rc, &why, e);
}

static int check_checkpoints(struct survey *s, struct err *e)
{
	struct kafka_topic t = {
		.name = option_find(&s->options, "checkpoints")};
	struct err why = {0};
	int rc = kafka_topic_count(&s->tail.asker, &t, &why);

	if (rc == 0)
		rc = t.n_partitions
			     ? kafka_topic_learn(&s->tail.asker, &t, &why)
			     : kafka_topic_try(&s->tail.asker, t.name, &why);
	s->has_checkpoints = t.n_partitions > 0;
	if (s->has_checkpoints)
		add_trial(s, t.name);
	if (t.is_secret)
		connector_find(s->out, false, NULL, NULL,
			       "could not read the configuration of topic %s; "
			       "check that its cleanup.policy is compact, "
			       "or grant the user DescribeConfigs on the topic",
			       t.name);
	return tell(s, NULL, rc ? rc : kafka_checkpoint_fits(&t, &why), &why,
		    e);
}

static void tell_denied(struct survey *s, size_t n_trials, const char *right)
{
	for (size_t i = 0; i < n_trials; i++) {
		const char *topic = s->trials[i].topic, *table = NULL;
		struct err why = {0};

		if (!kafka_trial_is_denied(&s->trials[i]))
			continue;
		for (size_t j = 0; j < s->setup.n_tables; j++)
			if (strcmp(event_topic(s->maker, j), topic) == 0)
				table = s->setup.tables[j].side->table;
		kafka_topic_denied(topic, right, &why);
		connector_find(s->out, true, table, NULL, "%s", why.text);
	}
}

/* A trial that gets no answer proves nothing, and refuses no plan. */
static void tell_untried(struct survey *s, int rc, const struct err *why)
{
	if (rc)
		connector_find(s->out,
			       rc == ERR_PERMISSION || rc == ERR_INVALID, NULL,
			       NULL, "%s", why->text);
}

static void check_rights(struct survey *s)
{
	size_t n_read = is_quick(s) ? s->n_trials : s->has_checkpoints;
	struct err why = {0};

	if (n_read == 0)
		return;
	const int rc = kafka_rights_read(&s->options, s->trials, n_read, &why);

	tell_denied(s, n_read, "Read");
	tell_untried(s, rc, &why);
}

static void tell_promise(struct survey *s)
{
	if (is_quick(s)) {
		connector_find(
			s->out, false, NULL, NULL,
			"delivery: "
			"quick can duplicate a message (with the same synod-id) if partitions were added after a crash, "
			"or if the message was still in flight from a frozen node or to a frozen broker when another node took over");
		return;
	}
	connector_find(
		s->out, false, NULL, NULL,
		"each change is delivered exactly once, in order per key, "
		"to consumers with isolation.level=read_committed");
	connector_find_label(s->out, FINDING_NOTE);
}

/* Asking for a coordinator would create the topic, and a plan changes nothing.
 */
static void check_transactions(struct survey *s)
{
	const struct kafka_transaction_log log =
		kafka_topic_transaction_log(&s->tail.asker);

	if (log.n_replicas > log.n_brokers)
		connector_find(
			s->out, log.is_missing, NULL, NULL,
			"the brokers cannot run transactions, "
			"because transaction.state.log.replication.factor is %ld and the number of running brokers is %ld; "
			"lower it and transaction.state.log.min.isr, add brokers, or set delivery: quick",
			log.n_replicas, log.n_brokers);
	else if (log.n_replicas && log.min_in_sync > log.n_replicas)
		connector_find(
			s->out, false, NULL, NULL,
			"the brokers may reject transactions, "
			"because transaction.state.log.min.isr is %ld and the log's replication factor is %ld; "
			"lower the former, or set delivery: quick",
			log.min_in_sync, log.n_replicas);
}

static int open_registry(struct survey *s, struct err *e)
{
	struct err why = {0};
	size_t n_down;

	s->avro = (struct avro_check){.options = &s->options, .out = s->out};
	int rc = registry_open(&s->options, &s->avro.registry, &why);

	if (s->avro.registry)
		rc = registry_test(s->avro.registry, &n_down, &why);
	s->has_registry_failed = rc != 0;
	return tell(s, NULL, rc == ERR_TLS ? ERR_INVALID : rc, &why, e);
}

static int check_schemas(struct survey *s, struct err *e)
{
	struct err why = {0};
	int rc = 0;

	if (!s->avro.registry)
		return 0;
	s->key_ids = mem_zero(s->setup.n_tables, sizeof *s->key_ids);
	for (size_t i = 0; rc == 0 && i < s->setup.n_tables; i++)
		rc = tell(s, s->setup.tables[i].side->table,
			  avro_check_target(&s->avro, s->maker, i,
					    &s->key_ids[i], &why),
			  &why, e);
	return rc;
}

static int check_target(struct survey *s, struct err *e)
{
	struct err why = {0};

	event_check(&s->options, &kafka_manner, s->setup.tables,
		    s->setup.n_tables, s->out);
	/* What is wrong with the options has just been said. */
	if (event_open(&s->setup, &s->options, &kafka_manner, &s->maker, &why))
		return 0;
	tell_promise(s);
	if (!is_quick(s))
		check_transactions(s);
	int rc = check_checkpoints(s, e);
	rc = rc ? rc : check_schemas(s, e);
	for (size_t i = 0; rc == 0 && i < s->setup.n_tables; i++)
		rc = check_written(s, i, e);
	if (rc == 0)
		rc = kafka_check_creation(&s->tail.asker, s->maker,
					  s->setup.n_tables, s->out, e);
	if (rc == 0)
		rc = kafka_check_meta(&s->tail.asker, s->maker, &s->setup,
				      s->out, e);
	if (rc == 0)
		check_rights(s);
	return rc;
}

static int check_read(struct survey *s, const char *name, struct err *e)
{
	struct kafka_topic t = {.name = name};
	struct err why = {0};
	int rc = kafka_topic_count(&s->tail.asker, &t, &why);

	if (rc == 0 && t.n_partitions == 0)
		rc = err_set(
			&why, ERR_INVALID,
			"topic %s does not exist; create it or correct the name",
			name);
	return tell(s, name, rc, &why, e);
}

int kafka_check(const struct connector_target *t,
		const struct connector_table *tables, size_t n,
		struct connector_findings *out, struct err *e)
{
	struct connector_table *written = mem_zero(n + 1, sizeof *written);
	struct survey s = {.options = kafka_options(t),
			   .setup = {.target = *t, .tables = written},
			   .out = out,
			   .trials = mem_zero(n + 1, sizeof *s.trials)};
	int rc = kafka_tail_open(&s.tail, &s.options, NULL, e);

	arena_init(&s.arena, ARENA_BYTES);
	for (size_t i = 0; i < n; i++)
		if (tables[i].side->is_target)
			written[s.setup.n_tables++] = tables[i];
	rc = rc ? rc : open_registry(&s, e);
	if (rc == 0 && s.setup.n_tables && !s.has_registry_failed)
		rc = check_target(&s, e);
	ingest_check(&s.options, 0, tables, n, out);
	for (size_t i = 0; rc == 0 && i < n; i++)
		if (tables[i].side->is_source)
			rc = check_read(&s, tables[i].side->table, e);
	for (size_t i = 0; s.avro.registry && i < n; i++)
		if (tables[i].side->is_source)
			avro_check_source(&s.avro, &tables[i]);
	registry_close(s.avro.registry);
	free(s.key_ids);
	event_close(s.maker);
	kafka_tail_close(&s.tail);
	arena_free(&s.arena);
	free(s.trials);
	free(written);
	return rc;
}
