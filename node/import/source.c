/* The connector's class, its database connection, the snapshot, and the
 * position at which Synod takes over. */
#include <ctype.h>
#include <string.h>

#include "node/import/translation.h"

/* Leaves room for the suffixes of connections and secrets. */
enum { NAME_BYTES_MAX = 34 };

static const struct {
	const char *class, *type;
	enum import_source source;
} classes[] = {
	{"PostgresConnector", "postgresql", SOURCE_POSTGRESQL},
	{"MySqlConnector", "mysql", SOURCE_MYSQL},
	{"MariaDbConnector", "mariadb", SOURCE_MARIADB},
	{"MongoDbConnector", "mongodb", SOURCE_MONGODB},
};

static void choose_names(struct import_translation *t)
{
	struct import_option *o = import_get(t, "name");
	const struct import_option *from =
		o ? o : import_get(t, "topic.prefix");
	const char *text = from && !import_has_variable(from->value)
				   ? from->value
				   : "debezium";
	char *name = import_format(
		t, "%s%s", isalpha((unsigned char)*text) ? "" : "cdc-", text);
	size_t len = 0;

	for (const char *at = name; *at && len < NAME_BYTES_MAX; at++)
		if (isalnum((unsigned char)*at) || *at == '_')
			name[len++] = (char)tolower(*at);
		else if (name[len - 1] != '-')
			name[len++] = '-';
	name[len - (name[len - 1] == '-')] = 0;
	t->name = name;
	import_mark(t, o, IMPORT_TRANSLATED, "the sync %s", name);
}

int import_source_type(struct import_translation *t, struct err *e)
{
	static const char package[] = "io.debezium.connector.";
	struct import_option *o = import_get(t, "connector.class");

	if (!o && import_get(t, "debezium.source.connector.class"))
		return err_set(
			e, ERR_INVALID,
			"this file is for Debezium Server; "
			"import only the connector's options, "
			"as printed by: sed -n 's/^debezium[.]source[.]//p' FILE");
	if (!o)
		return err_set(
			e, ERR_INVALID,
			"connector.class is missing; "
			"give a connector's JSON or properties, or a Strimzi KafkaConnector resource");
	const char *dot = strrchr(o->value, '.');
	const bool is_debezium =
		!dot || strncmp(o->value, package, strlen(package)) == 0;

	for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
		if (!is_debezium ||
		    strcmp(dot ? dot + 1 : o->value, classes[i].class) != 0)
			continue;
		t->type = classes[i].source;
		import_put(t, o, t->source, "type", classes[i].type);
		choose_names(t);
		return 0;
	}
	return err_set(
		e, ERR_INVALID,
		"the connector class %.200s cannot be imported, "
		"only Debezium's source connectors for PostgreSQL, MySQL, "
		"MariaDB and MongoDB; %s",
		o->value,
		strstr(o->value, "Sink")
			? "to replace a sink, write a sync from a Kafka connection (docs/guides/ingest.md)"
			: "`synodctl connection types` lists the systems that Synod can read");
}

static const char pem_advice[] =
	"Synod cannot read Java key stores; "
	"export the CA certificate as a PEM file and set `ca` on the source connection";

static const struct import_rule connection_rules[] = {
	{COPY("database.hostname", "host")},
	{NUMBER("database.port", "port")},
	{COPY("database.dbname", "database"), .sources = SOURCE_POSTGRESQL},
	{COPY("database.user", "user")},
	{SECRET("database.password", "password")},
	{MAP("database.sslmode", "tls",
	     "disable allow=prefer prefer require verify-ca verify-full"),
	 .sources = SOURCE_POSTGRESQL},
	{COPY("database.sslrootcert", "ca"), .sources = SOURCE_POSTGRESQL},
	{MAP("publish.via.partition.root", "partitions",
	     "true=root false=tables"),
	 .sources = SOURCE_POSTGRESQL},
	{MAP("database.ssl.mode", "tls",
	     "disabled=disable disable preferred=prefer required=require "
	     "trust=require verify_ca=verify-full verify-ca=verify-full "
	     "verify_identity=verify-full verify-full"),
	 .sources = SOURCE_BINLOG},
	{REJECT("database.ssl.truststore*", pem_advice)},
	{REJECT("database.sslcert database.sslkey database.sslpassword "
		"database.sslfactory database.ssl.keystore*",
		"Synod needs the client certificate as PEM files; "
		"remove this setting, and add cert and key to the connection")},
	{0},
};

static void connect_sql(struct import_translation *t)
{
	struct import_option *mode = import_get(t, "database.ssl.mode");

	import_apply(t, connection_rules, (struct import_scope){"", false},
		     t->source);
	if (import_is(mode, "verify_ca") || import_is(mode, "verify-ca"))
		import_mark(t, mode, IMPORT_DIFFERS,
			    "tls: verify-full also checks the host name");
	import_require(t, t->source, "host", "database.hostname");
	import_require(t, t->source, "user", "database.user");
	if (t->type == SOURCE_POSTGRESQL)
		import_require(t, t->source, "database", "database.dbname");
}

static const struct {
	const char *mode, *load, *difference;
} snapshots[] = {
	{"initial", "merge", NULL},
	{"exported", "merge", NULL},
	{"when_needed", "merge", NULL},
	{"no_data", "none", NULL},
	{"never", "none", NULL},
	{"schema_only", "none", NULL},
	{"recovery", "none", NULL},
	{"schema_only_recovery", "none", NULL},
	{"always", "merge",
	 "Synod loads the tables once, not at each start; "
	 "repeat a load with `synodctl sync snapshot`"},
	{"initial_only", "merge",
	 "Synod continues to stream after the load; "
	 "remove the sync when the load has finished"},
};

static void set_load(struct import_translation *t, struct import_option *o,
		     const char *load)
{
	import_put(t, NULL, import_member(t->sync, "initial", json_object()),
		   "load", load);
	import_mark(t, o, IMPORT_TRANSLATED, "initial.load: %s", load);
}

static void choose_snapshot(struct import_translation *t)
{
	struct import_option *o = import_get(t, "snapshot.mode");

	for (size_t i = 0; i < sizeof snapshots / sizeof snapshots[0]; i++) {
		if (!import_is(o, snapshots[i].mode))
			continue;
		set_load(t, o, snapshots[i].load);
		if (snapshots[i].difference)
			import_mark(t, o, IMPORT_DIFFERS, "%s",
				    snapshots[i].difference);
		return;
	}
	import_mark(
		t, o, IMPORT_UNSUPPORTED,
		"this mode is not supported, so the tables are loaded once; "
		"set `initial: { load: none }` to skip that");
}

void import_source(struct import_translation *t)
{
	import_find_version(t);
	if (t->type == SOURCE_MONGODB)
		import_mongodb(t);
	else
		connect_sql(t);
}

/* -- taking over ----------------------------------------------------------- */

/* Copies a member of the offset. False: it has none. */
static bool put_offset(struct import_translation *t, const json_t *offset,
		       const char *member, const char *key)
{
	const json_t *value = json_object_get(offset, member);

	if (json_is_integer(value))
		import_put(t, NULL, t->source, key,
			   import_format(t, "%" JSON_INTEGER_FORMAT,
					 json_integer_value(value)));
	else if (json_is_string(value))
		import_put(t, NULL, t->source, key, json_string_value(value));
	return json_object_get(t->source, key) != NULL;
}

static bool take_slot(struct import_translation *t, const json_t *offset)
{
	struct import_option *slot = import_get(t, "slot.name");
	struct import_option *publication = import_get(t, "publication.name");
	struct import_option *plugin = import_get(t, "plugin.name");
	struct import_option *drop = import_get(t, "slot.drop.on.stop");

	import_put(t, slot, t->source, "after_slot",
		   slot ? slot->value : "debezium");
	if (publication)
		import_put(t, publication, t->source, "after_publication",
			   publication->value);
	(void)put_offset(t, offset, "lsn_commit", "after_lsn");
	if (import_is(drop, "true"))
		import_mark(
			t, drop, IMPORT_UNSUPPORTED,
			"stopping the connector drops the slot that Synod continues from; "
			"remove this option first");
	if (!import_is(plugin, "pgoutput")) {
		static const char detail[] =
			"Synod can only continue from a pgoutput slot; "
			"import without --offsets";

		if (plugin)
			import_mark(t, plugin, IMPORT_UNSUPPORTED, detail);
		else
			import_note(t, "plugin.name", IMPORT_UNSUPPORTED,
				    detail);
	}
	return json_object_get(offset, "lsn") ||
	       json_object_get(offset, "lsn_commit");
}

static bool take_position(struct import_translation *t, const json_t *offset)
{
	if (t->type == SOURCE_POSTGRESQL)
		return take_slot(t, offset);
	if (t->type == SOURCE_MONGODB)
		return put_offset(t, offset, "resume_token", "after_token");
	return put_offset(t, offset, "file", "after_file") &&
	       put_offset(t, offset, "pos", "after_pos");
}

static bool is_in_snapshot(const json_t *offset)
{
	const json_t *snapshot = json_object_get(offset, "snapshot");

	if (json_is_true(json_object_get(offset, "initsync")))
		return true;
	return snapshot && !json_is_false(snapshot) &&
	       strcmp(import_text(offset, "snapshot"), "INCREMENTAL") != 0 &&
	       !json_is_true(json_object_get(offset, "snapshot_completed")) &&
	       !json_is_true(json_object_get(offset, "last_snapshot_record"));
}

static int take_over(struct import_translation *t, const json_t *root,
		     struct err *e)
{
	const json_t *list = json_object_get(root, "offsets");
	const json_t *offset =
		json_object_get(json_array_get(list, 0), "offset");
	const char *server = import_text(
		json_object_get(json_array_get(list, 0), "partition"),
		"server");
	const struct import_option *prefix = import_get(t, "topic.prefix");

	if (json_array_size(list) != 1 || !offset)
		return err_set(
			e, ERR_INVALID,
			"expected exactly one offset; "
			"save the response to GET /connectors/NAME/offsets");
	if (*server && prefix && strcmp(server, prefix->value) != 0)
		return err_set(
			e, ERR_INVALID,
			"these offsets belong to the topic prefix '%.100s', not '%.100s'",
			server, prefix->value);
	if (is_in_snapshot(offset))
		return err_set(e, ERR_INVALID,
			       "the connector's snapshot has not finished; "
			       "resume the connector and stop it later");
	if (!take_position(t, offset))
		return err_set(e, ERR_INVALID,
			       "the offset has no position in a %s database; "
			       "use the offsets of this connector",
			       import_text(t->source, "type"));
	set_load(t, NULL, "none");
	import_mark(
		t, import_get(t, "snapshot.mode"), IMPORT_NOT_NEEDED,
		"Synod continues at the connector's position, without a snapshot");
	return 0;
}

/* With --offsets, the plan compares the tables with the publication. */
static void check_publication(struct import_translation *t)
{
	struct import_option *o = import_get(t, "publication.autocreate.mode");

	if (t->type == SOURCE_POSTGRESQL &&
	    (import_is(o, "disabled") || import_is(o, "no_tables")))
		import_mark(
			t, o, IMPORT_DIFFERS,
			"Synod creates its own publication; "
			"if yours omits tables, columns or rows, omit them with `tables`, `except` and `where`");
}

int import_position(struct import_translation *t,
		    const struct import_file *offsets, struct err *e)
{
	if (!offsets->name) {
		choose_snapshot(t);
		check_publication(t);
		return 0;
	}
	json_t *root = import_read_json(t, offsets, e);
	const int rc = root ? take_over(t, root, e) : ERR_INVALID;

	json_decref(root);
	return rc ? err_wrap(e, offsets->name) : 0;
}
