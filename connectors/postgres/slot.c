#include "connectors/postgres/slot.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "connectors/postgres/load.h"

/* The pause between two looks at a slot that is in use doubles up to this. */
enum { SLOT_LOOK_MS_MAX = 8 };
/* A slot on a standby needs up to three records of the running transactions. If
 * nobody may ask for them, a primary that writes WAL logs one every 15 s. */
enum { SLOT_STANDBY_MS = 60000, SLOT_STANDBY_ASK_MS = 500 };

uint64_t pg_slot_lsn(const char *text)
{
	char *end;
	uint64_t high = strtoull(text, &end, 16);

	return *end == '/' ? high << 32 | strtoull(end + 1, NULL, 16) : 0;
}

void pg_slot_reader_name(char out[SLOT_NAME_BYTES], const struct options *o,
			 uint64_t epoch)
{
	snprintf(out, SLOT_NAME_BYTES, "synod:%s:capture:%" PRIu64, o->cluster,
		 epoch);
}

int pg_slot_look(struct session *s, const struct options *o,
		 struct slot_state *out, struct err *e)
{
	static const char query[] =
		"select coalesce(wal_status, '') = 'lost', plugin is "
		"distinct from 'pgoutput' or database is distinct from "
		"current_database(), "
		"coalesce(confirmed_flush_lsn::text, '0/0'), "
		"coalesce(greatest(0, pg_wal_lsn_diff(case when "
		"pg_is_in_recovery() then pg_last_wal_replay_lsn() else "
		"pg_current_wal_insert_lsn() end, restart_lsn)), 0), "
		"coalesce(j ->> 'invalidation_reason', case when j ->> "
		"'conflicting' = 'true' then 'rows_removed' end), active, "
		"pg_is_in_recovery() and j ->> 'synced' = 'true' from "
		"pg_replication_slots s, to_jsonb(s) j where slot_name = $1";
	PGresult *r;

	int error = pg_session_query_with(s, query, o->slot, &r, e);
	if (error)
		return error;
	*out = (struct slot_state){0};
	if (PQntuples(r) > 0) {
		out->is_there = true;
		out->is_lost = PQgetvalue(r, 0, 0)[0] == 't';
		snprintf(out->lost_for, sizeof out->lost_for, "%s",
			 PQgetvalue(r, 0, 4));
		out->is_foreign = PQgetvalue(r, 0, 1)[0] == 't';
		out->is_active = PQgetvalue(r, 0, 5)[0] == 't';
		out->is_synced = PQgetvalue(r, 0, 6)[0] == 't';
		out->confirmed_lsn = pg_slot_lsn(PQgetvalue(r, 0, 2));
		out->retained_bytes = strtoull(PQgetvalue(r, 0, 3), NULL, 10);
	}
	PQclear(r);
	return 0;
}

/* Any other failure keeps the server's message. */
static int explain_creation(const struct session *s, const struct options *o,
			    int error, struct err *e)
{
	const char *state = error == ERR_BUSY ? s->sqlstate : "";

	if (strcmp(state, "53400") == 0) /* configuration_limit_exceeded */
		return err_set(e, error,
			       "could not create replication slot %s: all "
			       "replication slots are in use; drop an unused "
			       "one (see pg_replication_slots), or raise "
			       "max_replication_slots and restart the server",
			       o->slot);
	/* The latter is lock_not_available, after the session's lock_timeout.
	 */
	if (error == ERR_TIMEOUT || strcmp(state, "55P03") == 0)
		return err_set(e, error,
			       "creating replication slot %s is waiting for "
			       "open or prepared transactions in any database "
			       "of the server; wait, or end them (see "
			       "pg_stat_activity and pg_prepared_xacts)",
			       o->slot);
	return error;
}

static struct session_call creation_call(const struct session *s,
					 const struct options *o)
{
	/* From 17 on a standby may keep it, too, and goes on from there. */
	return (struct session_call){
		PQserverVersion(s->conn) >= 170000
			? "select lsn from pg_create_logical_replication_slot("
			  "$1, 'pgoutput', failover => not pg_is_in_recovery())"
			: "select lsn from pg_create_logical_replication_slot("
			  "$1, 'pgoutput')",
		1,
		{o->slot}};
}

int pg_slot_create(struct session *s, const struct options *o, uint64_t *lsn,
		   struct err *e)
{
	const struct session_call call = creation_call(s, o);
	PGresult *r;

	int error = pg_session_call(s, &call, &r, e);
	if (error)
		return explain_creation(s, o, error, e);
	*lsn = pg_slot_lsn(PQgetvalue(r, 0, 0));
	PQclear(r);
	return 0;
}

static int await_creation(struct session *s, struct session *primary,
			  struct err *e)
{
	const int64_t end_ms = wait_now_ms() + SLOT_STANDBY_MS;
	bool may_ask = true;
	int rc = 0;

	while (rc >= 0 && PQconsumeInput(s->conn) && PQisBusy(s->conn)) {
		if (wait_now_ms() > end_ms)
			return ERR_TIMEOUT;
		rc = may_ask ? pg_session_run(
				       primary,
				       "select pg_log_standby_snapshot()", e)
			     : 0;
		may_ask &= rc != ERR_PERMISSION;
		if (rc == 0 || rc == ERR_PERMISSION)
			rc = pg_load_nudge(primary, e);
		if (rc == 0)
			rc = pg_session_wait(s, false, SLOT_STANDBY_ASK_MS, e);
	}
	return rc < 0 ? rc : 0;
}

int pg_slot_create_on_standby(struct session *s, struct session *primary,
			      const struct options *o, uint64_t *lsn,
			      struct err *e)
{
	const struct session_call call = creation_call(s, o);
	PGresult *r = NULL;
	int error = pg_session_start(s, &call, e);

	if (!error)
		error = await_creation(s, primary, e);
	if (!error)
		error = pg_session_finish(
			s, "could not create a replication slot on the standby",
			&r, e);
	if (error)
		return explain_creation(s, o, error, e);
	*lsn = pg_slot_lsn(PQgetvalue(r, 0, 0));
	PQclear(r);
	return 0;
}

int pg_slot_drop(struct session *s, const struct options *o, struct err *e)
{
	return pg_session_query_with(
		s,
		"select pg_drop_replication_slot(slot_name) from "
		"pg_replication_slots where slot_name = $1",
		o->slot, NULL, e);
}

/* Our own readers carry their epoch in their name. */
static bool is_newer(const char *name, const struct options *o, uint64_t epoch)
{
	char mine[SLOT_NAME_BYTES];

	pg_slot_reader_name(mine, o, 0);
	size_t len = strlen(mine) - 1;
	return strncmp(name, mine, len) == 0 &&
	       strtoull(name + len, NULL, 10) > epoch;
}

/* 1: free; 0: its reader was told to end. */
static int free_once(struct session *s, const struct options *o, uint64_t epoch,
		     struct err *e)
{
	/* A new session takes milliseconds to plan a join with
	 * pg_stat_activity, and a failover waits for it. */
	static const char query[] =
		"select active_pid, (select application_name from "
		"pg_stat_get_activity(active_pid)) from pg_replication_slots "
		"where slot_name = $1 and active_pid is not null";
	PGresult *r;

	int error = pg_session_query_with(s, query, o->slot, &r, e);
	if (error)
		return error;
	if (PQntuples(r) == 0) {
		PQclear(r);
		return 1;
	}
	if (is_newer(PQgetvalue(r, 0, 1), o, epoch)) {
		PQclear(r);
		return err_set(e, ERR_FENCED,
			       "replication slot %s is in use by a newer owner "
			       "of this task; the task has moved to another "
			       "node, and no action is needed",
			       o->slot);
	}
	error = pg_session_query_with(s, "select pg_terminate_backend($1::int)",
				      PQgetvalue(r, 0, 0), NULL, e);
	PQclear(r);
	return error;
}

int pg_slot_free(struct session *s, const struct options *o, uint64_t epoch,
		 struct err *e)
{
	int64_t end_us = connector_now_us() + (int64_t)CONNECTOR_CALL_MS * 1000;

	for (int wait_ms = 1;;
	     wait_ms = (int)backoff_next(1, SLOT_LOOK_MS_MAX, wait_ms)) {
		int n = free_once(s, o, epoch, e);
		if (n != 0)
			return n > 0 ? 0 : n;
		if (connector_now_us() > end_us)
			return err_set(
				e, ERR_TIMEOUT,
				"replication slot %s is in use by another "
				"process; Synod retries until it is free (see "
				"active_pid in pg_replication_slots)",
				o->slot);
		n = pg_session_wait(s, false, wait_ms, e);
		if (n < 0)
			return n;
	}
}
