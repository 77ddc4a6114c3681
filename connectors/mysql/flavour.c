#include "connectors/mysql/flavour.h"

#include <stdlib.h>
#include <string.h>

enum {
	FLAVOUR_MARIADB_MIN = 100500,
	FLAVOUR_MYSQL_MIN = 80000,
	/* It has a name for the row that comes (my_flavour_alias). */
	FLAVOUR_MYSQL_TARGET_MIN = 80019,
};

struct my_flavour my_flavour_of(const char *version)
{
	struct my_flavour f = {.is_mariadb = strstr(version, "MariaDB")};
	unsigned long parts[3] = {0};

	/* Replicas of old were told a version that they could read. */
	if (strncmp(version, "5.5.5-", 6) == 0)
		version += 6;
	for (int i = 0; i < 3; i++) {
		char *end;
		parts[i] = strtoul(version, &end, 10);
		if (end == version || *end != '.')
			break;
		version = end + 1;
	}
	f.version = (unsigned)(parts[0] * 10000 + parts[1] * 100 + parts[2]);
	return f;
}

const char *my_flavour_name(const struct my_flavour *f)
{
	return f->is_mariadb ? "MariaDB" : "MySQL";
}

bool my_flavour_has_places(const struct my_flavour *f)
{
	return f->is_mariadb;
}

const char *my_flavour_place(const struct my_flavour *f)
{
	return !f->is_mariadb && f->version >= 80200 ? "SHOW BINARY LOG STATUS"
						     : "SHOW MASTER STATUS";
}

const char *my_flavour_replicas(const struct my_flavour *f)
{
	return !f->is_mariadb && f->version >= 80022 ? "SHOW REPLICAS"
						     : "SHOW SLAVE HOSTS";
}

const char *my_flavour_replica_status(const struct my_flavour *f)
{
	if (f->is_mariadb)
		return "SHOW ALL SLAVES STATUS";
	return f->version >= 80022 ? "SHOW REPLICA STATUS"
				   : "SHOW SLAVE STATUS";
}

/* Newer servers have collations whose number only the first view tells. */
const char *my_flavour_charsets(const struct my_flavour *f)
{
	return f->is_mariadb && f->version >= 101000
		       ? "SELECT id, character_set_name FROM "
			 "information_schema."
			 "collation_character_set_applicability"
		       : "SELECT id, character_set_name FROM "
			 "information_schema.collations";
}

bool my_flavour_is_known(const struct my_flavour *f, const char **oldest)
{
	*oldest = f->is_mariadb ? "MariaDB 10.5" : "MySQL 8.0";
	return f->version >= (unsigned)(f->is_mariadb ? FLAVOUR_MARIADB_MIN
						      : FLAVOUR_MYSQL_MIN);
}

bool my_flavour_is_target(const struct my_flavour *f, const char **oldest)
{
	*oldest = "MySQL 8.0.19";
	return f->is_mariadb || f->version >= FLAVOUR_MYSQL_TARGET_MIN;
}

const char *my_flavour_settings(const struct my_flavour *f)
{
	return f->is_mariadb ? ", max_statement_time = 0, "
			       "idle_transaction_timeout = 60, "
			       "check_constraint_checks = 1"
			     : ", max_execution_time = 0";
}

/* MySQL limits only the idle time of a session, in a transaction or not. */
const char *my_flavour_writing(const struct my_flavour *f)
{
	return f->is_mariadb ? "" : "SET SESSION wait_timeout = 10;";
}

const char *my_flavour_written(const struct my_flavour *f)
{
	return f->is_mariadb ? "" : ";SET SESSION wait_timeout = 28800";
}

const char *my_flavour_writer(const struct my_flavour *f)
{
	return f->is_mariadb ? "net_read_timeout = 10, net_write_timeout = 10, "
			       "idle_transaction_timeout = 10, "
			       "idle_write_transaction_timeout = 10, "
			       "idle_readonly_transaction_timeout = 10"
			     : "net_read_timeout = 10, net_write_timeout = 10";
}

const char *my_flavour_label(const struct my_flavour *f)
{
	return f->is_mariadb ? "skip_replication = 1" : "@synod_applies = 1";
}

const char *my_flavour_unlabelled(const struct my_flavour *f)
{
	return f->is_mariadb ? "@@skip_replication = 0"
			     : "@synod_applies IS NULL";
}

const char *my_flavour_label_name(const struct my_flavour *f)
{
	return f->is_mariadb ? "@@skip_replication" : "@synod_applies";
}

bool my_flavour_replaces(const struct my_flavour *f)
{
	return f->is_mariadb;
}

bool my_flavour_runs_events(const struct my_flavour *f)
{
	return !f->is_mariadb;
}

const char *my_flavour_monitor(const struct my_flavour *f)
{
	return f->is_mariadb ? "BINLOG MONITOR" : "REPLICATION CLIENT";
}

const char *my_flavour_alias(const struct my_flavour *f)
{
	return f->is_mariadb ? "" : " AS _synod_new";
}

const char *my_flavour_new(const struct my_flavour *f)
{
	return f->is_mariadb ? "VALUE(" : "_synod_new.";
}

const char *my_flavour_new_end(const struct my_flavour *f)
{
	return f->is_mariadb ? ")" : "";
}

/* MySQL tells a text without its quotes. */
const char *my_flavour_default(const struct my_flavour *f)
{
	return f->is_mariadb
		       ? "c.column_default"
		       : "IF(c.extra NOT LIKE '%DEFAULT_GENERATED%' AND "
			 "(c.character_set_name IS NOT NULL OR c.data_type IN "
			 "('date', 'time', 'datetime', 'timestamp')), "
			 "CONCAT('''', REPLACE(c.column_default, '''', "
			 "''''''), ''''), c.column_default)";
}

bool my_flavour_has_json_check(const struct my_flavour *f)
{
	return f->is_mariadb;
}

const char *my_flavour_unchecked(const struct my_flavour *f)
{
	return f->is_mariadb ? "SET STATEMENT foreign_key_checks = 0 FOR UPDATE"
			     : "UPDATE /*+ SET_VAR(foreign_key_checks = 0) */";
}

/* Of the modes of session.c those that are not strict, nor warn without that.
 */
#define LENIENT "sql_mode = 'NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION'"

const char *my_flavour_lenient(const struct my_flavour *f, size_t *at)
{
	*at = f->is_mariadb ? 0 : strlen("INSERT");
	return f->is_mariadb ? "SET STATEMENT " LENIENT " FOR "
			     : " /*+ SET_VAR(" LENIENT ") */";
}

const char *my_flavour_if_missing(const struct my_flavour *f)
{
	return f->is_mariadb ? "IF NOT EXISTS " : "";
}

const char *my_flavour_status(const struct my_flavour *f)
{
	return f->is_mariadb ? "information_schema" : "performance_schema";
}
