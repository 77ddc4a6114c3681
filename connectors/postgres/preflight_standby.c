/* Checks the standby of option `standby`. A problem blocks the plan only if the
 * standby is to be captured, because loads and verifications can do without. */
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/standby.h"

enum { HAS_FEEDBACK, HAS_PHYSICAL_SLOT, IS_LOGICAL, HAS_SLOT, HAS_SENDER };

static bool is_setting_on(const PGresult *r, int column)
{
	return PQgetvalue(r, 0, column)[0] == 't';
}

static void ask_on_standby(const struct preflight *p, bool is_fatal,
			   const char *problem)
{
	connector_find(p->findings, is_fatal, NULL, NULL, "standby %.200s: %s",
		       p->options->standby.text, problem);
}

static void check_decoding(const struct preflight *p, const PGresult *r)
{
	if (!is_setting_on(r, HAS_FEEDBACK))
		ask_on_standby(
			p, true,
			"hot_standby_feedback is off, so VACUUM on the primary would invalidate the replication slot; "
			"turn it on there");
	if (!is_setting_on(r, HAS_PHYSICAL_SLOT))
		ask_on_standby(
			p, false,
			"primary_slot_name is not set, so the replication slot can be invalidated while the standby is disconnected; "
			"give the standby a physical slot");
	if (!is_setting_on(r, IS_LOGICAL))
		ask_on_standby(
			p, true,
			"wal_level is not logical; set it there, and restart the standby");
	if (!is_setting_on(r, HAS_SLOT))
		ask_on_standby(
			p, true,
			"no replication slot is free; raise max_replication_slots there, and restart the standby");
	if (!is_setting_on(r, HAS_SENDER))
		ask_on_standby(
			p, true,
			"no WAL sender is free; raise max_wal_senders there, and restart the standby");
}

static int check_standby_settings(const struct preflight *p, struct standby *s,
				  bool is_captured, struct err *e)
{
	static const char query[] =
		"select current_setting('hot_standby_feedback')::bool, "
		"current_setting('primary_slot_name') <> '', "
		"current_setting('wal_level') = 'logical', "
		"exists (select from pg_replication_slots where slot_name = $1) "
		"or (select count(*) from pg_replication_slots) < "
		"current_setting('max_replication_slots')::int, "
		"(select count(*) from pg_stat_replication) < "
		"current_setting('max_wal_senders')::int";
	PGresult *r = NULL;
	const int error = pg_session_query_with(&s->session, query,
						p->options->slot, &r, e);

	if (error)
		return error;
	if (is_captured)
		check_decoding(p, r);
	else if (!is_setting_on(r, HAS_FEEDBACK))
		ask_on_standby(
			p, false,
			"hot_standby_feedback is off, so a long read can delay the replay or be canceled; "
			"turn it on there");
	PQclear(r);
	return 0;
}

/* A slot cannot be moved between servers. */
static int check_slot_move(const struct preflight *p, struct standby *s,
			   struct err *e)
{
	const bool is_to_standby = p->options->captures_standby;
	struct slot_state left = {0};
	const int error = pg_slot_look(is_to_standby ? p->session : &s->session,
				       p->options, &left, e);

	if (!error && left.is_there && !left.is_synced && !left.is_foreign)
		connector_find(
			p->findings, false, NULL, NULL,
			"replication slot %s is on the %s; capturing from the %s drops it, "
			"which loses the replication position, so all tables are resynchronized",
			p->options->slot, is_to_standby ? "primary" : "standby",
			is_to_standby ? "standby" : "primary");
	return error;
}

static int check_snapshot_privilege(const struct preflight *p, struct err *e)
{
	uint64_t is_granted = 0;
	const int error = pg_session_number(
		p->session,
		"select has_function_privilege('pg_log_standby_snapshot()', 'execute')::int",
		&is_granted, e);

	if (error || is_granted)
		return error;
	connector_find(
		p->findings, false, NULL,
		pg_sql_print(
			p->findings->arena,
			"GRANT EXECUTE ON FUNCTION pg_log_standby_snapshot() TO {%s};",
			p->options->user),
		"role %s may not call pg_log_standby_snapshot(), so creating the replication slot on the standby can take 45 s; "
		"only a superuser can grant that",
		p->options->user);
	connector_find_label(p->findings, FINDING_CHOICE | FINDING_FIRST);
	return 0;
}

/* A plan writes nothing, so it asks only for the WAL that is flushed. */
static int check_standby_lag(const struct preflight *p, struct standby *s,
			     struct err *e)
{
	struct err why = {0};
	uint64_t lsn = 0;
	const int error = pg_session_number(
		p->session, "select pg_current_wal_flush_lsn() - '0/0'", &lsn,
		e);

	if (!error && pg_standby_await(s, lsn, CONNECTOR_QUICK_MS, &why))
		connector_find(p->findings, false, NULL, NULL, "%s", why.text);
	return error;
}

int pg_preflight_standby(const struct preflight *p, bool is_source,
			 struct err *e)
{
	const struct session_spec spec = {.options = p->options,
					  .name = "synod"};
	const bool is_captured = is_source && p->options->captures_standby;
	struct standby s = {0};
	struct err why = {0};

	if (!p->options->standby.text[0])
		return 0;
	int error = is_captured ? pg_standby_open_for_slot(&s, &spec,
							   p->session, &why)
				: pg_standby_open(&s, &spec, p->session, &why);

	if (!error && s.is_in_recovery) {
		error = check_standby_settings(p, &s, is_captured, &why);
		if (!error && is_source)
			error = check_slot_move(p, &s, &why);
		if (!error)
			error = check_standby_lag(p, &s, &why);
	}
	const bool needs_snapshots = !error && is_captured && s.is_in_recovery;

	pg_standby_close(&s);
	if (error)
		connector_find(p->findings, is_captured, NULL, NULL, "%s%s",
			       is_captured ? "" : STANDBY_PLAN_FALLBACK,
			       why.text);
	return needs_snapshots ? check_snapshot_privilege(p, e) : 0;
}
