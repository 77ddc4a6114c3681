/* The options of connectors and workers that need no logic. The first rule
 * that matches an option counts. */
#include <string.h>

#include "node/import/translation.h"

static const char tuning[] =
	"Synod sizes its batches and buffers, and times its retries, itself";
static const char connect_only[] = "it only concerns the Kafka Connect runtime";
static const char dead_letters[] =
	"a change that cannot be converted or written becomes a dead letter, "
	"and the others continue";
static const char no_plugins[] = "Synod does not run Java classes";

/* They become options of the Kafka connection. */
static const struct import_rule event_rules[] = {
	{MAP("decimal.handling.mode", "decimal", "precise string double")},
	{MAP("time.precision.mode", "time",
	     "adaptive adaptive_time_microseconds=adaptive connect isostring microseconds nanoseconds"),
	 .sources = SOURCE_BINLOG},
	{MAP("time.precision.mode", "time",
	     "adaptive connect isostring microseconds nanoseconds"),
	 .text = "time(0) to time(3) columns are sent in milliseconds"},
	{MAP("binary.handling.mode", "bytes",
	     "bytes base64 base64-url-safe hex")},
	{MAP("interval.handling.mode", "interval", "numeric string")},
	{COPY("unavailable.value.placeholder toasted.value.placeholder",
	      "unavailable")},
	{SWITCH("tombstones.on.delete", "tombstones")},
	{SWITCH("extended.headers.enabled", "context_headers")},
	{MAP("truncate.handling.mode", "truncates", "include=true skip=false")},
	{MAP("skipped.operations", "truncates", "none=true t=false"),
	 .text = "inserts, updates and deletes are all sent"},
	{MAP("schema.name.adjustment.mode", "schema_names",
	     "none avro avro_unicode")},
	{MAP("field.name.adjustment.mode", "field_names",
	     "none avro avro_unicode")},
	{MAP("sanitize.field.names", "field_names", "true=avro false=none")},
	{SWITCH("include.schema.changes", "schema_changes"),
	 .sources = SOURCE_BINLOG},
	{IGNORE("include.schema.changes",
		"this connector has no schema change topic")},

	{ONLY("bigint.unsigned.handling.mode", "long",
	      "`values: exact` sends a decimal, but also changes other values")},
	{ONLY("hstore.handling.mode", "json", "hstore is sent as JSON text")},
	{MAP("include.unknown.datatypes", "unknown_types", "false=debezium"),
	 .text = "columns of such types are sent as text, not as bytes",
	 .sources = SOURCE_POSTGRESQL},
	{REJECT("include.unknown.datatypes",
		"Synod always sends columns of such types, as text; "
		"omit them with the table's `except`")},
	{ONLY("include.query", "false", "source.query is always null")},
	{ONLY("include.schema.comments", "false", "comments are not sent")},
	{ONLY("enable.time.adjuster", "true", "years are sent as stored")},
	{ONLY("skip.messages.without.change", "false",
	      "consumers must skip updates that change no included column")},
	{ONLY("xmin.fetch.interval.ms", "0", "source.xmin is always null")},
	{ONLY("source.struct.version", "v2", "consumers must read version 2")},
	{ONLY("sourceinfo.struct.maker",
	      "PostgresSourceInfoStructMaker MySqlSourceInfoStructMaker MariaDbSourceInfoStructMaker MongoDbSourceInfoStructMaker",
	      no_plugins)},
	{ONLY("transaction.metadata.factory",
	      "DefaultTransactionMetadataFactory", no_plugins)},
	{ONLY("topic.naming.strategy",
	      "SchemaTopicNamingStrategy DefaultTopicNamingStrategy",
	      "name the topics with `topic` and `routes`")},
	{ONLY("header.converter", "SimpleHeaderConverter",
	      "headers are sent as plain text")},
	{REJECT("column.propagate.source.type datatype.propagate.source.type",
		"schemas do not carry the source's column types; "
		"give the sink's tables their types beforehand")},
	{IGNORE("message.prefix.include.list message.prefix.exclude.list",
		"only PostgreSQL has logical decoding messages")},
	{0},
};

static const struct import_rule capture_rules[] = {
	{IGNORE("slot.name publication.name",
		"Synod creates its own; "
		"pass --offsets to continue from the connector's position")},
	{IGNORE("plugin.name", "Synod always uses pgoutput")},
	{ONLY("slot.failover", "false",
	      "Synod manages its own slot; "
	      "docs/connectors/postgresql.md says what happens in a failover")},
	{REJECT("slot.stream.params",
		"Synod sets the slot's parameters itself")},
	{REJECT("replica.identity.autoset.values",
		"run ALTER TABLE ... REPLICA IDENTITY yourself; "
		"it stays set if the connector has already done so")},
	{IGNORE("slot.drop.on.stop slot.drop_on_stop "
		"publication.autocreate.mode "
		"flush.lsn.source lsn.flush.* offset.mismatch.strategy "
		"status.update.interval.ms",
		"Synod manages its own slot and publication")},
	{IGNORE("heartbeat.action.query",
		"Debezium runs it only with heartbeat.interval.ms, and not on MongoDB")},
	{IGNORE("database.server.id database.server.id.offset",
		"Synod generates its own, so that both can run at once")},
	{REJECT("gtid.source.includes gtid.source.excludes",
		"Synod reads the changes of all origins in the binlog")},
	{IGNORE("gtid.* internal.log.position.check.enable",
		"Synod stores and checks its own position")},
	{IGNORE("schema.history.* database.history database.history.* "
		"schema.refresh.mode inconsistent.schema.handling.mode "
		"resolve.create.table.like.schema memory.management.*",
		"Synod needs no schema history")},
	{ONLY("table.ignore.builtin", "true",
	      "system tables are not captured")},
	{IGNORE("database.include.list database.exclude.list",
		"the connector reads only database.dbname"),
	 .sources = SOURCE_POSTGRESQL},
	{IGNORE("database.dbname schema.include.list schema.exclude.list",
		"this connector selects databases with database.include.list")},

	{REJECT("snapshot.select.statement.overrides* "
		"snapshot.collection.filter.overrides* "
		"snapshot.include.collection.list",
		"the initial load reads all rows of all tables; "
		"set `initial: { load: none }` and run `synodctl sync snapshot --table TABLE --where CONDITION`")},
	{ONLY("snapshot.query.mode", "select_all", no_plugins)},
	{IGNORE("snapshot.mode.* snapshot.custom.class snapshot.query.mode.*",
		"it belongs to a custom snapshot mode")},
	{IGNORE("snapshot.locking.mode* snapshot.lock.timeout.ms "
		"snapshot.isolation.mode snapshot.new.tables",
		"the initial load is consistent without locking the tables")},
	{IGNORE("signal.* incremental.snapshot.* read.only internal.signal.*",
		"request a snapshot with `synodctl sync snapshot`; "
		"rows in a signal table or topic have no effect")},
	{IGNORE("notification.*",
		"follow snapshots with `synodctl snapshot list` and `synodctl events`")},

	{IGNORE("snapshot.fetch.size snapshot.max.threads* snapshot.delay.ms "
		"snapshot.tables.order.by.row.count "
		"*legacy.snapshot.max.threads "
		"internal.snapshot.* min.row.count.to.stream.results "
		"query.fetch.size streaming.delay.ms max.batch.size "
		"max.queue.* "
		"poll.interval.ms binlog.* connect.* connection.validation.* "
		"database.query.timeout.ms database.tcpKeepAlive "
		"database.connectTimeout database.socketTimeout "
		"slot.max.retries "
		"slot.retry.delay.ms retriable.restart.* errors.max.retries "
		"errors.retry.* executor.shutdown.* use.nongraceful.disconnect "
		"topic.cache.size guardrail.* internal.offset.activity.*",
		tuning)},
	{IGNORE("errors.* event.*.failure.handling.mode", dead_letters)},
	{IGNORE("custom.metric.tags *.metrics.enable*",
		"Synod has its own metrics (docs/reference/metrics.md)")},
	{ONLY("openlineage.integration.enabled", "false",
	      "Synod sends no lineage events")},
	{IGNORE("openlineage.*",
		"it belongs to openlineage.integration.enabled")},
	{IGNORE("database.jdbc.driver database.protocol "
		"database.allowPublicKeyRetrieval connector.adapter",
		"Synod does not use JDBC")},
	{REJECT("database.connectionTimeZone database.serverTimezone",
		"Synod sends TIMESTAMP columns in UTC and DATETIME columns as stored, "
		"whatever the session's time zone")},
	{REJECT("database.initial.statements",
		"set session parameters on the database user instead")},
	{REJECT("database.* driver.*",
		"Synod does not use JDBC; "
		"`synodctl explain connections` lists the options of a connection")},
	{0},
};

static const struct import_rule runtime_rules[] = {
	{IGNORE("tasks.max* config.action.reload config.providers* "
		"*plugin.version custom.sanitize.pattern transaction.boundary* "
		"task.class",
		connect_only)},
	{IGNORE("offset.* offsets.storage.*",
		"Synod stores the position in its change log")},
	{0},
};

static const struct import_rule worker_rules[] = {
	{ONLY("header.converter", "SimpleHeaderConverter",
	      "headers are sent as plain text")},
	{IGNORE("group.id client.id config.* status.* plugin.* rest.* "
		"listeners* "
		"admin.* consumer.* internal.* connect.* connector.* task.* "
		"topic.* access.control.* response.* session.* heartbeat.* "
		"rebalance.* scheduled.* worker.* inter.worker.* metric* "
		"metadata.* request.* retry.* reconnect.* connections.* send.* "
		"receive.* socket.* client.* exactly.once.* errors.* log4j.* "
		"confluent.* ssl.* sasl.* security.*",
		connect_only)},
	{0},
};

/* The options of custom converters and post-processors start with an alias. */
static void reject_plugins(struct import_translation *t, const char *name,
			   const char *advice)
{
	struct import_option *o = import_get(t, "%s", name);
	const struct pattern_list aliases =
		import_split(t, o ? o->value : "", ",");

	import_mark(t, o, IMPORT_UNSUPPORTED, "%s; %s", no_plugins, advice);
	for (size_t i = 0; i < 2 * aliases.n; i++)
		import_mark_rest(t,
				 import_format(t, "%s%s%s.", i % 2 ? name : "",
					       i % 2 ? "." : "",
					       aliases.items[i / 2]),
				 false, IMPORT_UNSUPPORTED,
				 import_format(t, "it belongs to `%s`", name));
}

/* Debezium's defaults that are not Synod's. */
static void add_defaults(struct import_translation *t)
{
	if (t->type & SOURCE_BINLOG &&
	    !import_get(t, "include.schema.changes")) {
		import_put(t, NULL, t->kafka, "schema_changes", "true");
		import_note(t, "include.schema.changes", IMPORT_DEFAULT,
			    "schema_changes: true, as in Debezium");
	}
	if (!json_object_get(t->kafka, "schema_names") &&
	    (t->is_version_1 || json_object_get(t->kafka, "registry"))) {
		const char *mode = t->is_version_1 ? "avro" : "none";

		import_put(t, NULL, t->kafka, "schema_names", mode);
		import_note(t, "schema.name.adjustment.mode", IMPORT_DEFAULT,
			    import_format(t, "schema_names: %s, as in Debezium",
					  mode));
	}
	if (t->is_version_1)
		import_note(
			t, "(version)", IMPORT_DEFAULT,
			"these are the options of Debezium 1; "
			"Synod writes the events of Debezium 3, which have more fields");
	if (t->type != SOURCE_POSTGRESQL)
		return;
	if (!import_get(t, "publish.via.partition.root")) {
		import_put(t, NULL, t->source, "partitions", "tables");
		import_note(
			t, "publish.via.partition.root", IMPORT_DEFAULT,
			"partitions: tables, so each partition has a topic; "
			"remove that if the connector's publication has publish_via_partition_root");
	}
	if (!import_get(t, "include.unknown.datatypes")) {
		import_put(t, NULL, t->kafka, "unknown_types", "debezium");
		import_note(
			t, "include.unknown.datatypes", IMPORT_DEFAULT,
			"unknown_types: debezium, so columns of such types are omitted");
	}
}

static void add_messages(struct import_translation *t)
{
	struct import_option *include =
		import_get(t, "message.prefix.include.list");
	struct import_option *exclude =
		import_get(t, "message.prefix.exclude.list");
	struct import_option *list = include ? include : exclude;

	if (include) {
		import_mark(t, exclude, IMPORT_NOT_NEEDED,
			    "the include list takes precedence");
	} else if (import_is(exclude, ".*")) {
		import_put(t, exclude, t->source, "logical_messages", "ignore");
		return;
	}
	import_put(t, NULL, t->source, "logical_messages", "capture");
	import_put(t, NULL, t->kafka, "message_topic", "{prefix}.message");
	if (!list)
		return;
	const struct pattern_list prefixes =
		pattern_split(list->value, t->arena);

	import_put(t, list, t->kafka,
		   include ? "message_include" : "message_exclude",
		   pattern_list_join(&prefixes, "|", t->arena));
}

void import_source_rules(struct import_translation *t)
{
	const struct import_scope connector = {"", false}, worker = {"", true};
	struct import_option *placeholder =
		import_get(t, "unavailable.value.placeholder");

	if (placeholder && strncmp(placeholder->value, "hex:", 4) == 0)
		import_mark(t, placeholder, IMPORT_UNSUPPORTED,
			    "`unavailable` takes text, not hexadecimal bytes");
	reject_plugins(t, "converters",
		       "convert values with a field's expression");
	reject_plugins(t, "post.processors",
		       "for complete rows, use REPLICA IDENTITY FULL");
	if (t->type == SOURCE_POSTGRESQL)
		add_messages(t);
	import_apply(t, event_rules, connector, t->kafka);
	import_apply(t, capture_rules, connector, NULL);
	import_apply(t, runtime_rules, connector, NULL);
	import_apply(t, runtime_rules, worker, NULL);
	import_apply(t, worker_rules, worker, NULL);
	add_defaults(t);
}
