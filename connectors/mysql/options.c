#include "connectors/mysql/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/digest.h"
#include "connectors/common/session/heartbeat.h"
#include "connectors/common/session/option.h"
#include "connectors/common/session/url_option.h"
#include "connectors/common/sql/dead_letter_table.h"
#include "connectors/common/stream/after.h"
#include "connectors/common/tracking/options.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

static const char *const tls_words[] = {"disable",   "prefer",      "require",
					"verify-ca", "verify-full", NULL};

const struct connector_option my_options_list[] = {
	{.name = "host",
	 .doc = "Host name or IP address of the server, or the path of its "
		"Unix socket. To follow a failover, list several hosts, as in "
		"'db1,db2:3307'; Synod uses the first that is not read_only.",
	 .preset = "127.0.0.1",
	 .is_address = true},
	{.name = "port",
	 .doc = "TCP port of the server.",
	 .max = UINT16_MAX,
	 .preset = "3306",
	 .is_number = true,
	 .is_address = true},
	{.name = "standby",
	 .doc = "Read-only replica that initial loads and verifications read "
		"instead of the primary, as HOST or HOST:PORT. While it is "
		"down or more than 10 s behind, they read the primary.",
	 .level = LEVEL_STANDBY},
	{.name = "database",
	 .doc = "Name of the database.",
	 .is_required = true,
	 .is_address = true},
	{.name = "user", .doc = "Account to log in as.", .is_required = true},
	{.name = "password",
	 .doc = "Password of the account, as secret://NAME.",
	 .is_secret = true},
	{.name = "tls",
	 .doc = "TLS mode. With verify-ca, the server's certificate must be "
		"signed by ca. Only verify-full also checks its host name.",
	 .preset = "prefer",
	 .words = tls_words},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the "
		"server's certificate."},
	SQL_LOGIN_CERT_OPTIONS,
	{.name = "server_id",
	 .doc = "Replica server ID that Synod uses to read the binlog. It must "
		"be unique among the server and its replicas. By default, "
		"Synod generates one.",
	 .is_number = true},
	{.name = "schema",
	 .doc = "Database in which Synod keeps its checkpoint table. Use a "
		"separate one to hide the table from schema migration tools. "
		"The default is the connection's database.",
	 .level = LEVEL_SCHEMA_APART},
	{.name = "after_file",
	 .doc = "The binlog file name (file) from the offsets of a stopped "
		"Debezium connector. On the first start, capture continues "
		"from this file at after_pos.",
	 .level = AFTER_LEVEL},
	{.name = "after_pos",
	 .doc = "The binlog position (pos) from the offsets of a stopped "
		"Debezium connector. Requires after_file.",
	 .max = UINT32_MAX,
	 .is_number = true,
	 .level = AFTER_LEVEL},
	HEARTBEAT_QUERY_OPTIONS,
	DEAD_LETTER_TABLE_OPTION,
	TRACKING_OPTIONS,
	SERVER_URL_OPTION("mysql"),
	{.name = NULL},
};

static int read_number_option(uint32_t *out, const struct option_source *s,
			      const char *name, struct err *e)
{
	const char *value = option_find(s, name);
	char *end;

	if (!value || !*value)
		return 0;
	unsigned long long n = strtoull(value, &end, 10);
	if (*end || *value == '-' || n == 0 || n > UINT32_MAX)
		return err_set(
			e, ERR_INVALID,
			"option %s must be a number from 1 to 4294967295",
			name);
	*out = (uint32_t)n;
	return 0;
}

static int read_tls(struct my_options *o, const struct option_source *s,
		    struct err *e)
{
	const char *word = option_find(s, "tls");

	for (int i = 0; tls_words[i]; i++)
		if (word && strcmp(word, tls_words[i]) == 0) {
			o->tls = (enum my_tls)i;
			return 0;
		}
	return err_set(e, ERR_INVALID,
		       "option tls: %s is not an allowed value; see synodctl "
		       "explain connections.mysql",
		       word ? word : "nothing");
}

/* Two readers with one id throw each other out, so each connection of each
 * cluster has its own; the owners of one task share it, and the newer one wins.
 */
static uint32_t own_server_id(const struct connector_target *t)
{
	uint64_t hash =
		digest64(t->connection->name, strlen(t->connection->name));

	if (t->cluster)
		hash ^= digest64(t->cluster, strlen(t->cluster));
	return MY_OPTIONS_SERVER_ID | (uint32_t)(hash & 0xffffff);
}

static int read_after(struct my_options *o, const struct option_source *s,
		      struct err *e)
{
	int error = option_copy(o->after_file, sizeof o->after_file, s,
				"after_file", e);

	if (!error)
		error = read_number_option(&o->after_pos, s, "after_pos", e);
	if (!error && !o->after_file[0] != !o->after_pos)
		error = err_set(e, ERR_INVALID,
				"options after_file and after_pos must be set "
				"together");
	return error;
}

int my_options_read(struct my_options *o, const struct connector_target *t,
		    struct err *e)
{
	const struct option_source s = {t, my_options_list};

	*o = (struct my_options){.server_id = own_server_id(t)};
	snprintf(o->cluster, sizeof o->cluster, "%.*s",
		 MY_OPTIONS_CLUSTER_DIGITS, t->cluster ? t->cluster : "");
	uint32_t port = 0;
	int error = option_copy(o->host, sizeof o->host, &s, "host", e);
	if (!error)
		error = read_number_option(&port, &s, "port", e);
	if (!error && port > UINT16_MAX)
		error = err_set(e, ERR_INVALID,
				"option port must be a number from 1 to 65535");
	if (!error)
		error = option_copy(o->database, sizeof o->database, &s,
				    "database", e);
	if (!error)
		error = option_copy(o->schema, sizeof o->schema, &s, "schema",
				    e);
	if (!error)
		error = option_copy(o->user, sizeof o->user, &s, "user", e);
	if (!error)
		error = option_copy(o->ca, sizeof o->ca, &s, "ca", e);
	if (!error)
		error = read_tls(o, &s, e);
	if (!error)
		error = read_number_option(&o->server_id, &s, "server_id", e);
	if (!error)
		error = read_after(o, &s, e);
	if (!error)
		error = standby_option_read(&o->standby, &s, e);
	if (!error)
		error = heartbeat_query_check(&s, e);
	o->has_dead_letter_table = dead_letter_table_is_on(t->connection);
	if (!error)
		error = sql_login_read(&o->login, &s, e);
	if (!error && o->tls == MY_TLS_VERIFY_CA && !o->ca[0])
		error = err_set(e, ERR_INVALID,
				"tls: verify-ca requires the option ca");
	if (error) {
		my_options_clear(o);
		return error;
	}
	o->port = port;
	if (o->login.cert[0] && o->tls == MY_TLS_PREFER)
		o->tls = MY_TLS_REQUIRE;
	return 0;
}

bool my_options_host(const struct my_options *o, size_t i,
		     struct my_options *out)
{
	const char *at = o->host + strspn(o->host, ", ");

	for (; i > 0 && *at; i--) {
		at += strcspn(at, ", ");
		at += strspn(at, ", ");
	}
	if (!*at)
		return false;
	*out = *o;
	snprintf(out->host, sizeof out->host, "%.*s", (int)strcspn(at, ", "),
		 at);
	/* An address of IPv6 has more of them. */
	char *colon = strchr(out->host, ':');
	if (colon && !strchr(colon + 1, ':')) {
		*colon = 0;
		out->port = (unsigned)strtoul(colon + 1, NULL, 10);
	}
	return true;
}

struct my_options my_options_of_standby(const struct my_options *o)
{
	struct my_options there = *o;

	snprintf(there.host, sizeof there.host, "%s", o->standby.host);
	there.port = o->standby.port;
	return there;
}

const char *my_options_schema(const struct my_options *o)
{
	return o->schema[0] ? o->schema : o->database;
}

void my_options_clear(struct my_options *o)
{
	sql_login_clear(&o->login);
	*o = (struct my_options){0};
}
