#include "connectors/postgres/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/session/heartbeat.h"
#include "connectors/common/session/option.h"
#include "connectors/common/session/url_option.h"
#include "connectors/common/sql/dead_letter_table.h"
#include "connectors/common/stream/after.h"
#include "connectors/common/tracking/options.h"
#include "connectors/postgres/pace.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum { APPLY_SESSIONS_LEVEL = 4 };

static const char *const tls_words[] = {"disable",   "prefer",      "require",
					"verify-ca", "verify-full", NULL};
static const char *const binding_words[] = {"disable", "prefer", "require",
					    NULL};
static const char *const partitions_words[] = {"root", "tables", NULL};
static const char *const messages_words[] = {"ignore", "capture", NULL};
static const char *const server_words[] = {"primary", "standby", NULL};
static const char *const commit_words[] = {
	"auto", "on", "off", "local", "remote_write", "remote_apply", NULL};

const struct connector_option pg_options_list[] = {
	{.name = "host",
	 .doc = "Host name or IP address of the server, or the directory of "
		"its Unix socket, without a port. To follow a failover, list several hosts, as "
		"in 'db1,db2'; Synod uses the primary.",
	 .preset = "127.0.0.1",
	 .is_address = true},
	{.name = "port",
	 .doc = "TCP port of the server.",
	 .max = UINT16_MAX,
	 .preset = "5432",
	 .is_number = true,
	 .is_address = true},
	{.name = "standby",
	 .doc = "Physical standby that initial loads and verifications read "
		"instead of the primary, as HOST or HOST:PORT. While it is down "
		"or more than 10 s behind, they read the primary.",
	 .level = LEVEL_STANDBY},
	{.name = "capture_from",
	 .doc = "Server that has the replication slot and decodes the WAL. The "
		"default is primary; standby needs option standby and "
		"PostgreSQL 16 or later. Changing it resynchronizes all tables.",
	 .words = server_words,
	 .level = LEVEL_STANDBY},
	{.name = "database",
	 .doc = "Name of the database.",
	 .is_required = true,
	 .is_address = true},
	{.name = "user", .doc = "Role to log in as.", .is_required = true},
	{.name = "password",
	 .doc = "Password of the role, as secret://NAME.",
	 .is_secret = true},
	{.name = "tls",
	 .doc = "TLS mode, as libpq's sslmode. Only verify-full checks both "
		"the server's certificate and its host name.",
	 .preset = "prefer",
	 .words = tls_words},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the "
		"server's certificate. It must exist on every node that can "
		"run this connection's tasks.",
	 .is_path = true},
	SQL_LOGIN_CERT_OPTIONS,
	{.name = "channel_binding",
	 .doc = "Whether SCRAM authentication is bound to the TLS session, as "
		"in libpq. The default is prefer.",
	 .words = binding_words,
	 .level = LEVEL_COMPLETE_LOG},
	{.name = "schema",
	 .doc = "Schema in which Synod keeps its checkpoint table.",
	 .preset = "synod"},
	{.name = "slot",
	 .doc = "Name of the logical replication slot. By default, Synod "
		"derives it from the cluster ID and the connection name."},
	{.name = "publication",
	 .doc = "Name of a publication that you manage. By default, Synod "
		"creates and maintains its own."},
	{.name = "partitions",
	 .doc = "What `all` and table patterns select of a partitioned table: "
		"the whole table (root), or each partition as a table of its "
		"own (tables), as Debezium does by default.",
	 .preset = "root",
	 .words = partitions_words,
	 .level = LEVEL_COMPLETE_LOG},
	{.name = "logical_messages",
	 .doc = "Whether messages from pg_logical_emit_message are captured "
		"for the message_topic of Kafka targets (PostgreSQL 14 or "
		"later).",
	 .preset = "ignore",
	 .words = messages_words,
	 .level = LEVEL_COMPLETE_LOG},
	{.name = "after_slot",
	 .doc = "Replication slot of a stopped Debezium connector. On the "
		"first start, capture continues from this slot's position. The "
		"slot itself is not modified.",
	 .level = AFTER_LEVEL},
	{.name = "after_publication",
	 .doc = "Publication of the Debezium connector that used after_slot. "
		"The default is dbz_publication.",
	 .level = AFTER_LEVEL},
	{.name = "after_lsn",
	 .doc = "The lsn_commit value from the offsets of the Debezium "
		"connector that used after_slot. Setting it reduces the number "
		"of changes that are sent twice.",
	 .is_number = true,
	 .level = AFTER_LEVEL},
	{.name = "synchronous_commit",
	 .doc = "The synchronous_commit setting for the transactions that "
		"Synod applies. auto means on, except that one-way syncs wait "
		"for the WAL flush once per second instead of at every commit.",
	 .preset = "auto",
	 .words = commit_words},
	{.name = "apply_sessions",
	 .doc = "Maximum number of sessions on which a one-way sync writes a "
		"backlog to this database; 1 turns parallel apply off. The "
		"default is 1 on a node with one CPU, and otherwise one less "
		"than its CPUs, at least 2 and at most 4. If set, it also "
		"limits the sessions that copy an initial load, of which "
		"there are at most 4. It applies to targets only, and has no "
		"effect on a connection that is only a source.",
	 .max = PARTS_MAX,
	 .is_number = true,
	 .level = APPLY_SESSIONS_LEVEL},
	HEARTBEAT_QUERY_OPTIONS,
	DEAD_LETTER_TABLE_OPTION,
	TRACKING_OPTIONS,
	SERVER_URL_OPTION("postgresql"),
	{.name = NULL},
};

/* A slot's name may hold lower-case letters, digits and underscores only, and
 * PostgreSQL cuts it. A name that does not survive this gets a digest of
 * itself: two connections must never share a slot. */
static void make_own_name(char *dst, const char *cluster,
			  const char *connection)
{
	char whole[OPTIONS_NAME_MAX * 3];
	enum { DIGEST_LEN = 9 };

	int n = snprintf(whole, sizeof whole, "synod_%s_%s", cluster,
			 connection);
	CHECK(n > 0 && (size_t)n < sizeof whole);
	snprintf(dst, OPTIONS_NAME_MAX, "%.*s", OPTIONS_NAME_MAX - 1, whole);
	for (char *at = dst; *at; at++)
		if (!isalnum((unsigned char)*at) && *at != '_')
			*at = '_';
		else
			*at = (char)tolower((unsigned char)*at);
	if (strcmp(dst, whole) == 0)
		return;
	size_t end = strlen(dst), most = OPTIONS_NAME_MAX - 1 - DIGEST_LEN;
	if (end > most)
		end = most;
	snprintf(dst + end, OPTIONS_NAME_MAX - end, "_%08" PRIx32,
		 (uint32_t)digest64(connection, strlen(connection)));
}

static void choose_names(struct options *o, const struct connector_target *t)
{
	snprintf(o->cluster, sizeof o->cluster, "%.*s", OPTIONS_CLUSTER_DIGITS,
		 t->cluster ? t->cluster : "");
	o->is_slot_named = o->slot[0];
	if (!o->slot[0])
		make_own_name(o->slot, o->cluster, t->connection->name);
	if (!o->publication[0]) {
		make_own_name(o->publication, o->cluster, t->connection->name);
		o->is_own_publication = true;
	}
}

static int read_after(struct options *o, const struct option_source *s,
		      struct err *e)
{
	const char *lsn = option_find(s, "after_lsn");

	int error = option_copy(o->after_slot, sizeof o->after_slot, s,
				"after_slot", e);
	if (!error)
		error = option_copy(o->after_publication,
				    sizeof o->after_publication, s,
				    "after_publication", e);
	if (error)
		return error;
	if (!o->after_slot[0] && (lsn || o->after_publication[0]))
		return err_set(e, ERR_INVALID,
			       "options after_lsn and after_publication "
			       "require after_slot; add it, or remove them");
	if (o->after_slot[0] && strcmp(o->after_slot, o->slot) == 0)
		return err_set(
			e, ERR_INVALID,
			"options slot and after_slot must differ because Synod "
			"copies the slot; remove option slot");
	if (!o->after_publication[0])
		snprintf(o->after_publication, sizeof o->after_publication,
			 "dbz_publication");
	o->after_lsn = lsn ? strtoull(lsn, NULL, 10) : 0;
	return 0;
}

static int read_sessions(struct options *o, const struct option_source *s,
			 struct err *e)
{
	const char *text = option_find(s, "apply_sessions");

	o->apply_sessions = text ? strtoul(text, NULL, 10) : 0;
	if (!text || (o->apply_sessions >= 1 && o->apply_sessions <= PARTS_MAX))
		return 0;
	return err_set(e, ERR_INVALID,
		       "option apply_sessions is out of range; use 1 to %d, or "
		       "remove it",
		       PARTS_MAX);
}

/* libpq would take HOST:PORT for a host name. A directory may have a colon, and
 * an IPv6 address has several. */
static int check_hosts(const char *host, struct err *e)
{
	for (; *host; host += *host == ',') {
		const char *end = host + strcspn(host, ",");
		const bool is_bracketed = host[0] == '[';
		const char *colon =
			host + strcspn(host, is_bracketed ? "]," : ":,");

		colon += is_bracketed && colon < end;
		if (!strchr("/@", host[0]) && *colon == ':' &&
		    colon + 1 < end &&
		    colon + 1 + strspn(colon + 1, "0123456789") == end)
			return err_set(e, ERR_INVALID,
				       "option host cannot include a port; "
				       "write `host: %.*s` and `port: %.*s`",
				       (int)(colon - host - 2 * is_bracketed),
				       host + is_bracketed,
				       (int)(end - colon - 1), colon + 1);
		host = end;
	}
	return 0;
}

static int read_standby(struct options *o, const struct option_source *s,
			struct err *e)
{
	const char *from = option_find(s, "capture_from");
	const int error = standby_option_read(&o->standby, s, e);

	if (error)
		return error;
	o->captures_standby = from && strcmp(from, "standby") == 0;
	if (o->captures_standby && !o->standby.text[0])
		return err_set(e, ERR_INVALID,
			       "capture_from: standby requires option standby; "
			       "add it, and keep the primary in option host");
	if (o->captures_standby && o->after_slot[0])
		return err_set(
			e, ERR_INVALID,
			"option after_slot cannot be used with "
			"capture_from: standby; capture from the primary");
	return 0;
}

struct options pg_options_of_standby(const struct options *o)
{
	struct options there = *o;

	snprintf(there.host, sizeof there.host, "%s", o->standby.host);
	snprintf(there.port, sizeof there.port, "%u", o->standby.port);
	return there;
}

int pg_options_read(struct options *o, const struct connector_target *t,
		    struct err *e)
{
	const struct option_source s = {t, pg_options_list};

	*o = (struct options){0};
	int error = option_copy(o->host, sizeof o->host, &s, "host", e);
	if (!error)
		error = check_hosts(o->host, e);
	if (!error)
		error = option_copy(o->port, sizeof o->port, &s, "port", e);
	if (!error)
		error = option_copy(o->database, sizeof o->database, &s,
				    "database", e);
	if (!error)
		error = option_copy(o->user, sizeof o->user, &s, "user", e);
	if (!error)
		error = option_copy(o->sslmode, sizeof o->sslmode, &s, "tls",
				    e);
	if (!error)
		error = option_copy(o->channel_binding,
				    sizeof o->channel_binding, &s,
				    "channel_binding", e);
	if (!error)
		error = option_path(o->ca, sizeof o->ca, &s, "ca", e);
	if (!error)
		error = option_copy(o->slot, sizeof o->slot, &s, "slot", e);
	if (!error)
		error = option_copy(o->publication, sizeof o->publication, &s,
				    "publication", e);
	if (!error)
		error = option_copy(o->schema, sizeof o->schema, &s, "schema",
				    e);
	if (!error)
		error = option_copy(o->synchronous_commit,
				    sizeof o->synchronous_commit, &s,
				    "synchronous_commit", e);
	if (!error)
		error = read_after(o, &s, e);
	if (!error)
		error = read_standby(o, &s, e);
	if (!error)
		error = read_sessions(o, &s, e);
	if (!error)
		error = heartbeat_query_check(&s, e);
	if (!error)
		error = sql_login_read(&o->login, &s, e);
	o->has_dead_letter_table = dead_letter_table_is_on(t->connection);
	if (error) {
		pg_options_clear(o);
		return error;
	}
	if (o->login.cert[0] && strcmp(o->sslmode, "prefer") == 0)
		(void)snprintf(o->sslmode, sizeof o->sslmode, "require");
	choose_names(o, t);
	o->captures_messages =
		strcmp(option_find(&s, "logical_messages"), "capture") == 0;
	o->lists_partitions =
		strcmp(option_find(&s, "partitions"), "tables") == 0;
	return 0;
}

void pg_options_clear(struct options *o)
{
	sql_login_clear(&o->login);
	*o = (struct options){0};
}
