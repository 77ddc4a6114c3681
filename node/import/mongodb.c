/* The options that only the MongoDB connector has. */
#include <string.h>
#include <strings.h>

#include "node/import/translation.h"

static const char no_masking[] =
	"whole documents are sent; "
	"list the fields to send in the table's `fields` and `types`, "
	"which changes the format of the events";

static const struct import_rule rules[] = {
	{COPY("mongodb.user", "user")},
	{SECRET("mongodb.password", "password")},
	{COPY("mongodb.authsource", "auth_source")},
	{MAP("capture.mode", "capture_mode",
	     "change_streams change_streams_update_full "
	     "change_streams_with_pre_image "
	     "change_streams_update_full_with_pre_image")},
	{IGNORE("capture.mode.full.update.type",
		"an update always has the document as of that change")},
	{IGNORE("capture.scope capture.target",
		"Synod watches the database of each connection")},
	{ONLY("provide.transaction.metadata", "false",
	      "there is no transaction topic for MongoDB")},
	{REJECT("field.exclude.list field.renames", no_masking)},
	{REJECT("cursor.pipeline",
		"change streams are not filtered; "
		"select documents with the table's `where`")},
	{ONLY("capture.start.op.time", "-1",
	      "start from a resume token with --offsets")},
	{ONLY("filters.match.mode", "regex literal", "")},
	{ONLY("json.serialization.mode", "legacy",
	      "documents have Debezium's default JSON form")},
	{ONLY("mongodb.authentication.class", "DefaultMongoDbAuthProvider",
	      "log in with `user` and `password`, or with `cert`")},
	{ONLY("mongodb.connection.mode", "replica_set",
	      "sharded clusters are not supported")},
	{ONLY("mongodb.ssl.invalid.hostname.allowed", "false",
	      "`tls: require` checks neither host names nor certificates")},
	{REJECT("mongodb.ssl.keystore* mongodb.ssl.truststore*",
		"Synod cannot read Java key stores; convert them to PEM files, "
		"and set `ca` and `cert` on the source connection")},
	{MAP("mongodb.ssl.enabled", "tls", "true=verify-full")},
	{IGNORE("mongodb.allow.offset.invalidation",
		"Synod resynchronizes the collections if its position is lost")},
	{IGNORE("cursor.* mongodb.*.ms mongodb.poll.interval.sec "
		"mongodb.task.id "
		"mongodb.members.auto.discover initial.sync.max.threads",
		"Synod configures its driver itself")},
	{0},
};

/* Options of a connection string that can contain a secret. */
static bool is_secret_parameter(const char *parameter)
{
	const size_t len = strcspn(parameter, "=");
	static const char *const ends[] = {"password", "properties"};

	for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
		const size_t end = strlen(ends[i]);

		if (len >= end &&
		    strncasecmp(parameter + len - end, ends[i], end) == 0)
			return true;
	}
	return false;
}

static const char *without_secrets(struct import_translation *t,
				   struct import_option *o, const char *hosts)
{
	const size_t len = strcspn(hosts, "?");
	const struct pattern_list all = import_split(t, hosts + len, "?&;");
	struct pattern_list kept = {0};

	for (size_t i = 0; i < all.n; i++)
		if (is_secret_parameter(all.items[i]))
			import_mark(
				t, o, IMPORT_DIFFERS,
				"%.*s was omitted, because it can contain a secret",
				(int)strcspn(all.items[i], "="), all.items[i]);
		else
			pattern_list_add(&kept, all.items[i], t->arena);
	return import_format(t, "%.*s%s%s", (int)len, hosts, kept.n ? "?" : "",
			     pattern_list_join(&kept, "&", t->arena));
}

/* The user stays in the connection string, where it is percent-encoded. */
static void put_uri(struct import_translation *t, struct import_option *o)
{
	const char *start = strstr(o->value, "://");

	o->is_secret = true;
	if (!start) {
		import_put(t, NULL, t->source, "uri", "FILL_IN(mongodb://db1)");
		import_mark(t, o, IMPORT_MISSING,
			    "it is not a connection string; fill in `uri`");
		return;
	}
	start += strlen("://");
	const char *at = strrchr(start, '@'), *hosts = at ? at + 1 : start;
	const char *variable_end =
		strncmp(start, "${", 2) == 0 ? strchr(start, '}') : NULL;
	const char *colon = strchr(variable_end ? variable_end : start, ':');
	const bool has_password = at && colon && colon < at;
	const char *user_end = has_password ? colon : at ? at : start;
	const bool is_ambiguous =
		memchr(start, '?', (size_t)(user_end - start)) ||
		(has_password && memchr(colon, '?', (size_t)(at - colon)));

	import_put_part(t, o, t->source, "uri",
			is_ambiguous
				? "${URI}"
				: import_format(t, "%.*s%s%s",
						(int)(user_end - o->value),
						o->value, at ? "@" : "",
						without_secrets(t, o, hosts)));
	if (!has_password)
		return;
	const char *whole = o->value;

	o->value = arena_text(t->arena, colon + 1, (size_t)(at - colon - 1));
	import_put_secret(t, o, t->source, "password");
	o->value = whole;
}

/* Debezium 1 has "REPLICA_SET/HOST,HOST". */
static void put_hosts(struct import_translation *t, struct import_option *o)
{
	const char *slash = strchr(o->value, '/');

	if (strchr(o->value, '@')) {
		put_uri(t, o);
		return;
	}
	import_put(t, o, t->source, "host", slash ? slash + 1 : o->value);
	if (slash)
		import_put(t, o, t->source, "replica_set",
			   arena_text(t->arena, o->value,
				      (size_t)(slash - o->value)));
}

void import_mongodb(struct import_translation *t)
{
	struct import_option *uri = import_get(t, "mongodb.connection.string");
	struct import_option *hosts = import_get(t, "mongodb.hosts");
	struct import_option *tls = import_get(t, "mongodb.ssl.enabled");

	if (uri) {
		put_uri(t, uri);
		import_mark(t, hosts, IMPORT_NOT_NEEDED,
			    "superseded by mongodb.connection.string");
	} else if (hosts) {
		put_hosts(t, hosts);
	} else {
		import_require(t, t->source, "uri",
			       "mongodb.connection.string");
	}
	if (import_is(tls, "false"))
		import_mark(
			t, tls, IMPORT_NOT_NEEDED,
			"TLS is off unless the connection string asks for it");
	import_apply(t, rules, (struct import_scope){"", false}, t->source);
}
