#include "connectors/postgres/watchdog.h"

#include "connectors/postgres/sql.h"

enum {
	/* A watch covers the transactions that begin within 2 s of its start.
	 * The next one is queued after half of that. */
	WATCH_RENEW_MS = 1000,
	WATCH_PENDING_MAX = 2,
	WATCH_REST_MS = 60000,
	COPY_PROGRESS_VERSION = 140000,
};

/* Progress is another statement, or more bytes of a COPY. It sleeps in short
 * transactions, because an old snapshot would keep the server from pruning the
 * row versions that the watched sessions replace. */
static void write_watch(struct sql *sql, const struct session *s,
			const char *name, int stall_s)
{
	/* clang-format off */
	pg_sql_add(sql,
		"do $$ declare till timestamptz := clock_timestamp() + '2 s'; "
		"seen jsonb := jsonb_build_object(); "
		"a record; waited interval; is_needed boolean := true; "
		"begin while is_needed loop "
		"for i in 1 .. 25 loop "
			"perform pg_sleep(0.01); commit; "
		"end loop; "
		"is_needed := clock_timestamp() < till; "
		"for a in select pid, xact_start, "
			"concat(query_start, ' ', %s) as step, "
			"state = 'active' and wait_event_type = 'Client' "
			"as is_waiting from pg_stat_activity b where "
			"application_name = {'%s'} and usename = current_user "
			"and datname = current_database() and "
			"xact_start < till "
		"loop is_needed := true; "
		"if a.is_waiting and seen -> a.pid::text ->> 0 = a.step then "
			"waited := clock_timestamp() - "
			"(seen -> a.pid::text ->> 1)::timestamptz; "
			"if waited > '%d s' or (waited > '5 s' and exists ("
			"select from pg_locks l where not l.granted and "
			"a.pid = any (pg_blocking_pids(l.pid)))) then "
			"perform pg_terminate_backend(a.pid); end if; "
		"else seen := seen || jsonb_build_object(a.pid, "
			"jsonb_build_array(a.step, clock_timestamp())); "
		"end if; end loop; end loop; end $$",
		PQserverVersion(s->conn) >= COPY_PROGRESS_VERSION
			? "(select bytes_processed from pg_stat_progress_copy "
			  "c where c.pid = b.pid)"
			: "0",
		name, stall_s);
	/* clang-format on */
}

/* Of the watches that have ended, without waiting. False: one has failed. */
static bool take_results(struct pg_watchdog *w)
{
	PGconn *conn = w->session.conn;
	bool is_good = PQconsumeInput(conn);

	while (is_good && w->n_pending > 0 && !PQisBusy(conn)) {
		PGresult *r = PQgetResult(conn);
		if (r && PQresultStatus(r) == PGRES_PIPELINE_SYNC)
			w->n_pending--;
		else if (r && PQresultStatus(r) != PGRES_COMMAND_OK)
			is_good = false;
		is_good &= PQstatus(conn) == CONNECTION_OK;
		PQclear(r);
	}
	return is_good;
}

static bool open_watchdog(struct pg_watchdog *w, const struct session_spec *of)
{
	struct session_spec spec = *of;
	struct err ignored = {0};

	spec.name = "synod watchdog";
	return pg_session_open(&w->session, &spec, &ignored) == 0 &&
	       PQenterPipelineMode(w->session.conn);
}

static bool send_watch(struct pg_watchdog *w, const char *name, int stall_s)
{
	struct sql sql = {0};

	write_watch(&sql, &w->session, name, stall_s);
	bool is_sent = PQsendQueryParams(w->session.conn, sql.text, 0, NULL,
					 NULL, NULL, NULL, 0) &&
		       PQpipelineSync(w->session.conn) &&
		       pg_session_flush(&w->session, NULL) == 0;
	sql_free(&sql);
	w->n_pending++;
	w->sent_ms = wait_now_ms();
	return is_sent;
}

void pg_watchdog_arm(struct pg_watchdog *w, const struct session_spec *spec,
		     int stall_s)
{
	int64_t now_ms = wait_now_ms();

	if (now_ms < w->retry_ms ||
	    (w->n_pending > 0 && now_ms - w->sent_ms < WATCH_RENEW_MS))
		return;
	bool is_good = pg_session_is_open(&w->session) ? take_results(w)
						       : open_watchdog(w, spec);
	/* One that is still queued starts later, and covers this write. */
	if (is_good && (w->n_pending == WATCH_PENDING_MAX ||
			send_watch(w, spec->name, stall_s)))
		return;
	pg_watchdog_close(w);
	w->retry_ms = now_ms + WATCH_REST_MS;
}

void pg_watchdog_close(struct pg_watchdog *w)
{
	pg_session_close(&w->session);
	*w = (struct pg_watchdog){0};
}
