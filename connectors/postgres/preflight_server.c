#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/preflight.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

enum { PREFLIGHT_VERSION_MIN = 130000 };

/* -- the server ------------------------------------------------------------ */
/* Each has a role of its own for what a superuser does elsewhere. */
static enum managed provider_of(const char *role)
{
	if (strcmp(role, "rds_replication") == 0)
		return MANAGED_AMAZON;
	if (strcmp(role, "cloudsqlsuperuser") == 0)
		return MANAGED_GOOGLE;
	if (strcmp(role, "supabase_admin") == 0)
		return MANAGED_SUPABASE;
	if (strcmp(role, "neon_superuser") == 0)
		return MANAGED_NEON;
	return role[0] ? MANAGED_AZURE : MANAGED_NOT;
}

static int look_at_server(const struct preflight *p,
			  struct preflight_server *out, struct err *e)
{
	static const char query[] =
		"select pg_is_in_recovery(), current_setting('wal_level') = "
		"'logical', (select rolreplication or rolsuper from pg_roles "
		"where rolname = current_user) or exists (select from pg_roles "
		"where rolname = 'rds_replication' and pg_has_role(oid, "
		"'MEMBER')), "
		"has_database_privilege(current_database(), 'CREATE'), "
		"exists (select from pg_replication_slots where slot_name = "
		"$1) or (select count(*) from pg_replication_slots) < "
		"current_setting('max_replication_slots')::int, "
		"(select count(*) from pg_stat_replication) < "
		"current_setting('max_wal_senders')::int, "
		"current_setting('server_version_num'), "
		"current_setting('max_replication_slots')::int + 4, "
		"current_setting('max_wal_senders')::int + 4, "
		"(select min(rolname) from pg_roles where rolname in "
		"('rds_replication', 'cloudsqlsuperuser', 'azure_pg_admin', "
		"'supabase_admin', 'neon_superuser')), "
		"current_setting('default_transaction_read_only')";
	PGresult *r;

	int error = pg_session_query_with(p->session, query, p->options->slot,
					  &r, e);
	if (error)
		return error;
	bool flags[6];
	for (int i = 0; i < 6; i++)
		flags[i] = PQgetvalue(r, 0, i)[0] == 't';
	*out = (struct preflight_server){
		.is_standby = flags[0],
		.is_logical = flags[1],
		.is_replicator = flags[2],
		.can_create = flags[3],
		.has_free_slot = flags[4],
		.has_sender = flags[5],
		.version = strtol(PQgetvalue(r, 0, 6), NULL, 10),
		.slots = strtol(PQgetvalue(r, 0, 7), NULL, 10),
		.senders = strtol(PQgetvalue(r, 0, 8), NULL, 10),
		.provider = provider_of(PQgetvalue(r, 0, 9)),
		.is_frozen = strcmp(PQgetvalue(r, 0, 10), "on") == 0,
	};
	PQclear(r);
	return 0;
}

static const char *grant_replication(const struct preflight *p,
				     const struct preflight_server *server)
{
	const bool is_rds = server->provider == MANAGED_AMAZON;

	return pg_sql_print(p->findings->arena, "%s{%s}%s",
			    is_rds ? "GRANT rds_replication TO "
				   : "ALTER ROLE ",
			    p->options->user, is_rds ? ";" : " REPLICATION;");
}

/* A setting that counts from the next start of the server on. */
static void ask_for(const struct preflight *p, const struct preflight_server *s,
		    const char *name, const char *value, const char *why)
{
	const char *repair = pg_sql_print(
		p->findings->arena, "ALTER SYSTEM SET %s = %s;", name, value);
	connector_find(p->findings, true, NULL, repair,
		       "%s; restart the server after applying the fix%s", why,
		       s->provider == MANAGED_NOT ? " as a superuser" : "");
	managed_repair(p->findings, s->provider, name, value);
}

static void check_replicator(const struct preflight *p,
			     const struct preflight_server *s)
{
	enum { SUPABASE_GRANTS_FROM = 170000 };
	const char *hint = "", *by_hand = NULL;

	if (s->is_replicator)
		return;
	if (s->provider == MANAGED_SUPABASE &&
	    s->version < SUPABASE_GRANTS_FROM)
		by_hand =
			"connect as postgres, or upgrade the Supabase project to PostgreSQL 17";
	else if (s->provider == MANAGED_NOT)
		hint = s->version < 160000
			       ? "; only a superuser can grant it"
			       : "; only an administrator who has it can grant it";
	connector_find(p->findings, true, NULL,
		       by_hand ? by_hand : grant_replication(p, s),
		       "role %s lacks the REPLICATION privilege%s",
		       p->options->user, hint);
	if (by_hand)
		connector_find_label(p->findings, FINDING_BY_HAND);
}

static void check_source_server(const struct preflight *p,
				const struct preflight_server *s)
{
	char number[24];

	if (!s->is_logical)
		ask_for(p, s, "wal_level", "'logical'",
			"wal_level is not logical");
	check_replicator(p, s);
	if (s->provider == MANAGED_NEON) {
		connector_find(
			p->findings, false, NULL, NULL,
			"Neon does not scale to zero while Synod captures, "
			"and drops a replication slot that is inactive for about 40 hours");
		connector_find_label(p->findings, FINDING_NOTE);
	}
	if (p->options->captures_standby)
		return;
	(void)snprintf(number, sizeof number, "%ld", s->slots);
	if (!s->has_free_slot)
		ask_for(p, s, "max_replication_slots", number,
			"no replication slot is free (max_replication_slots)");
	(void)snprintf(number, sizeof number, "%ld", s->senders);
	if (!s->has_sender)
		ask_for(p, s, "max_wal_senders", number,
			"no WAL sender is free (max_wal_senders)");
}

/* -- what will hurt -------------------------------------------------------- */
/* A slot that is not read for a while must survive it. */
static int check_keeping(const struct preflight *p, enum managed provider,
			 struct err *e)
{
	static const char query[] =
		"select pg_size_bytes(current_setting('max_slot_wal_keep_size')"
		") between 0 and 1073741823, "
		"current_setting('max_slot_wal_keep_size')";
	PGresult *r;

	int error = pg_session_query(p->session, query, &r, e);
	if (error)
		return error;
	if (PQgetvalue(r, 0, 0)[0] == 't') {
		connector_find(
			p->findings, false, NULL,
			"ALTER SYSTEM SET max_slot_wal_keep_size = "
			"'16GB';\nSELECT pg_reload_conf();",
			"max_slot_wal_keep_size is only %s; if capture stops "
			"for a while, the replication slot is invalidated and "
			"its tables must be resynchronized; raise it%s",
			PQgetvalue(r, 0, 1),
			provider == MANAGED_NOT ? " as a superuser" : "");
		managed_repair(p->findings, provider, "max_slot_wal_keep_size",
			       "16384 (MB)");
	}
	PQclear(r);
	return 0;
}

/* From 18 on the server may give up a slot for its idleness alone. */
static int check_resting(const struct preflight *p, enum managed provider,
			 struct err *e)
{
	PGresult *r;

	int error = pg_session_query(
		p->session,
		"select t from "
		"current_setting('idle_replication_slot_timeout', true) t "
		"where t::interval between '1 s' and '23:59:59'",
		&r, e);
	if (error)
		return error;
	if (PQntuples(r) > 0) {
		connector_find(
			p->findings, false, NULL,
			"ALTER SYSTEM SET idle_replication_slot_timeout "
			"= '7d';\nSELECT pg_reload_conf();",
			"idle_replication_slot_timeout is %s; if capture stops "
			"for longer, the replication slot is invalidated and "
			"its tables must be resynchronized; raise it%s",
			PQgetvalue(r, 0, 0),
			provider == MANAGED_NOT ? " as a superuser" : "");
		managed_repair(p->findings, provider,
			       "idle_replication_slot_timeout", "604800 (s)");
	}
	PQclear(r);
	return 0;
}

/* A cluster that was founded anew has another name, and nobody removes what the
 * one before left. But it may also be a living one that rests. */
static int check_orphans(const struct preflight *p, struct err *e)
{
	const struct session_call call = {
		"select slot_name, pg_size_pretty(pg_current_wal_lsn() - "
		"restart_lsn) from pg_replication_slots where not active and "
		"database = current_database() and restart_lsn is not null and "
		"slot_name ~ '^synod_[0-9a-f]{8}_' and substr(slot_name, 7, 8) "
		"<> $1 and slot_name <> $2 and not pg_is_in_recovery()",
		2,
		{p->options->cluster, p->options->slot}};
	PGresult *r;

	int error = pg_session_call(p->session, &call, &r, e);
	if (error)
		return error;
	for (int i = 0; i < PQntuples(r); i++) {

		const char *repair =
			pg_sql_print(p->findings->arena,
				     "SELECT pg_drop_replication_slot({'%s'});",
				     PQgetvalue(r, i, 0));
		connector_find(p->findings, false, NULL, repair,
			       "replication slot %s of another Synod cluster "
			       "is inactive and retains %s of WAL; drop it if "
			       "that cluster no longer exists",
			       PQgetvalue(r, i, 0), PQgetvalue(r, i, 1));
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	PQclear(r);
	return 0;
}

/* Commits of the application that wait for us stand still when we do; and ours
 * would wait for ourselves. The names of the others, as SQL has them. */
static int check_synchronous(const struct preflight *p, enum managed provider,
			     struct err *e)
{
	static const char query[] =
		"select quote_literal(coalesce((select 'FIRST 1 (' || "
		"string_agg(distinct quote_ident(application_name), ', ') || "
		"')' from pg_stat_replication where application_name !~ "
		"'^synod'), '')) where current_setting("
		"'synchronous_standby_names') ~ '\\*'";
	PGresult *r;

	int error = pg_session_query(p->session, query, &r, e);
	if (error)
		return error;
	if (PQntuples(r) > 0) {
		const char *repair = pg_sql_print(
			p->findings->arena,
			"ALTER SYSTEM SET synchronous_standby_names = "
			"%s;\nSELECT pg_reload_conf();",
			PQgetvalue(r, 0, 0));
		connector_find(
			p->findings, false, NULL, repair,
			"synchronous_standby_names contains *, so Synod counts "
			"as a synchronous standby and the application's "
			"commits wait for it; list your standbys by name");
		managed_repair(p->findings, provider,
			       "synchronous_standby_names",
			       PQgetvalue(r, 0, 0));
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	PQclear(r);
	return 0;
}

int pg_preflight_server(const struct preflight *p, bool is_source,
			struct preflight_server *out, struct err *e)
{
	int error = look_at_server(p, out, e);

	if (error)
		return error;
	out->is_too_old = out->version < PREFLIGHT_VERSION_MIN;
	if (out->is_too_old)
		connector_find(p->findings, true, NULL, NULL,
			       "PostgreSQL 13 or later is required; upgrade "
			       "the server");
	if (out->is_standby)
		connector_find(
			p->findings, true, NULL, NULL,
			"the server is a standby; connect to the primary");
	if (out->is_frozen)
		connector_find(
			p->findings, false, NULL, NULL,
			"default_transaction_read_only is on for this database "
			"or role; changes cannot be applied until it is off");
	if (!out->is_standby && !out->is_too_old)
		error = pg_preflight_standby(p, is_source, e);
	if (error || !is_source || out->is_too_old)
		return error;
	check_source_server(p, out);
	error = check_keeping(p, out->provider, e);
	if (!error)
		error = check_resting(p, out->provider, e);
	if (!error)
		error = check_orphans(p, e);
	if (!error)
		error = pg_preflight_failover(p, out, e);
	return error ? error : check_synchronous(p, out->provider, e);
}

/* -- the time zone --------------------------------------------------------- */
static bool has_moments(const struct preflight *p)
{
	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Table *t = p->tables[i].table;
		for (size_t j = 0; j < t->n_fields; j++)
			if (t->fields[j]->type == VALUE_TIMESTAMP)
				return true;
	}
	return false;
}

/* Our own sessions are in UTC, and none can tell what it would be without
 * that. */
int pg_preflight_zone(const struct preflight *p, const char **out,
		      struct err *e)
{
	static const char query[] =
		"select current_setting('TimeZone') where exists (select from "
		"generate_series(timestamptz '2026-01-01', '2026-12-01', '1 "
		"month') as t where extract(timezone from t) <> 0)";
	const struct session_spec spec = {.options = p->options,
					  .kind = SESSION_PLAIN,
					  .name = "synod",
					  .has_own_zone = true};
	struct session s = {0};
	PGresult *r;

	*out = NULL;
	if (!has_moments(p))
		return 0;
	int error = pg_session_open(&s, &spec, e);
	if (!error)
		error = pg_session_query(&s, query, &r, e);
	if (!error) {
		if (PQntuples(r) > 0)
			*out = arena_strdup(p->findings->arena,
					    PQgetvalue(r, 0, 0));
		PQclear(r);
	}
	pg_session_close(&s);
	return error;
}
