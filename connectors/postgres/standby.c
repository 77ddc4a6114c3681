#include "connectors/postgres/standby.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/digest.h"
#include "connectors/postgres/load.h"
#include "connectors/postgres/slot.h"

/* -- which server it is ---------------------------------------------------- */
struct server_identity {
	uint64_t system_id;
	uint64_t instance; /* differs between the servers of one cluster */
};

static int identify_server(struct session *s, struct server_identity *out,
			   struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query(
		s,
		"select system_identifier, concat(pg_postmaster_start_time(), "
		"current_setting('port')) from pg_control_system()",
		&r, e);

	if (error)
		return error;
	out->system_id = strtoull(PQgetvalue(r, 0, 0), NULL, 10);
	out->instance =
		digest64(PQgetvalue(r, 0, 1), (size_t)PQgetlength(r, 0, 1));
	PQclear(r);
	return 0;
}

/* The control file gets a new timeline only at the next restartpoint. The WAL
 * receiver has it at once, but shows it only to pg_read_all_stats. */
static const char replay_sql[] =
	"select pg_is_in_recovery(), coalesce(pg_last_wal_replay_lsn(), '0/0'), "
	"greatest((pg_control_checkpoint()).timeline_id, "
	"(pg_control_recovery()).min_recovery_end_timeline, "
	"(select received_tli from pg_stat_wal_receiver))";

static int fail_not_standby(const struct options *o, struct err *e)
{
	return err_set(
		e, ERR_BUSY,
		"standby %.200s is not in recovery; if it was promoted, "
		"list it in option host; otherwise correct option standby",
		o->standby.text);
}

int pg_standby_look(struct standby *s, struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query(&s->session, replay_sql, &r, e);

	if (error)
		return error;
	const uint64_t timeline = strtoull(PQgetvalue(r, 0, 2), NULL, 10);

	s->is_in_recovery = PQgetvalue(r, 0, 0)[0] == 't';
	s->replayed_lsn = pg_slot_lsn(PQgetvalue(r, 0, 1));
	PQclear(r);
	if (!s->timeline)
		return 0;
	if (!s->is_in_recovery)
		return err_set(
			e, ERR_BUSY,
			"standby %.200s is not in recovery; "
			"name a standby of the primary in option standby",
			s->options->standby.text);
	if (timeline != s->timeline)
		return err_set(e, ERR_BUSY,
			       "standby %.200s is on timeline %" PRIu64
			       ", but the primary is on timeline %" PRIu64
			       "; check that it follows the primary",
			       s->options->standby.text, timeline, s->timeline);
	return 0;
}

/* *is_primary: both sessions are with the same server. */
static int connect_standby(struct standby *s, const struct session_spec *spec,
			   struct session *primary, bool *is_primary,
			   struct err *e)
{
	const struct options o = pg_options_of_standby(spec->options);
	/* A load must not hold up the capture for long, and has the primary. */
	const struct session_host at = {
		o.host, s->timeline ? CONNECTOR_QUICK_MS : CONNECTOR_CALL_MS};
	struct session_spec there = *spec;
	struct server_identity ours = {0}, theirs = {0};

	there.options = &o;
	int error = identify_server(primary, &ours, e);

	if (error)
		return error;
	if ((error = pg_session_open_at(&s->session, &there, &at, e)) ||
	    (error = identify_server(&s->session, &theirs, e))) {
		(void)err_wrap(e, "standby");
		return error;
	}
	if (theirs.system_id != ours.system_id)
		return err_set(
			e, ERR_INVALID,
			"standby %.200s belongs to another PostgreSQL "
			"cluster (system identifier %" PRIu64
			", expected %" PRIu64
			"); name a physical standby of the primary in option standby",
			spec->options->standby.text, theirs.system_id,
			ours.system_id);
	*is_primary = theirs.instance == ours.instance;
	return pg_standby_look(s, e);
}

int pg_standby_open(struct standby *s, const struct session_spec *spec,
		    struct session *primary, struct err *e)
{
	bool is_primary = false;

	*s = (struct standby){.options = spec->options};
	int error = pg_session_timeline(primary, &s->timeline, e);

	if (!error)
		error = connect_standby(s, spec, primary, &is_primary, e);
	if (error)
		pg_standby_close(s);
	return error;
}

int pg_standby_open_for_slot(struct standby *s, const struct session_spec *spec,
			     struct session *primary, struct err *e)
{
	bool is_primary = false;

	*s = (struct standby){.options = spec->options};
	int error = connect_standby(s, spec, primary, &is_primary, e);

	if (!error && !s->is_in_recovery && !is_primary)
		error = fail_not_standby(spec->options, e);
	if (!error &&
	    PQserverVersion(s->session.conn) < STANDBY_DECODING_VERSION)
		error = err_set(e, ERR_INVALID,
				"capture from a standby needs PostgreSQL 16 or "
				"later; remove option capture_from");
	if (error)
		pg_standby_close(s);
	return error;
}

void pg_standby_close(struct standby *s)
{
	pg_session_close(&s->session);
	*s = (struct standby){0};
}

/* -- how far it is --------------------------------------------------------- */
int pg_standby_mark(struct session *primary, uint64_t *lsn, struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query(
		primary,
		"select pg_current_wal_insert_lsn(), pg_current_wal_flush_lsn()",
		&r, e);

	if (error)
		return error;
	*lsn = pg_slot_lsn(PQgetvalue(r, 0, 0));
	const bool is_flushed = pg_slot_lsn(PQgetvalue(r, 0, 1)) >= *lsn;

	PQclear(r);
	return is_flushed ? 0 : pg_load_nudge(primary, e);
}

int pg_standby_fail_behind(const struct options *o, int64_t wait_ms,
			   struct err *e)
{
	return err_set(e, ERR_BUSY,
		       "standby %.200s is more than %d s behind the primary; "
		       "see pg_stat_replication on the primary",
		       o->standby.text, (int)(wait_ms / 1000));
}

int pg_standby_await(struct standby *s, uint64_t lsn, int64_t wait_ms,
		     struct err *e)
{
	const int64_t end_ms = wait_now_ms() + wait_ms;

	for (int64_t pause_ms = 1;;
	     pause_ms = backoff_next(1, STANDBY_LOOK_MS_MAX, pause_ms)) {
		int rc = pg_standby_look(s, e);

		if (rc || !s->is_in_recovery || s->replayed_lsn >= lsn)
			return rc;
		if (wait_now_ms() > end_ms)
			return pg_standby_fail_behind(s->options, wait_ms, e);
		rc = pg_session_wait(&s->session, false, pause_ms, e);
		if (rc < 0)
			return rc;
	}
}
