#include "connectors/postgres/standby.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/thread.h"
#include "connectors/postgres/load.h"
#include "connectors/postgres/slot.h"

enum {
	/* The pause between two looks at the replay doubles up to this. */
	STANDBY_LOOK_MS_MAX = 100,
	/* Beyond, the rest that would end first is cut short. */
	STANDBY_RESTS_MAX = 32,
};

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
		o->standby);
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
			s->options->standby);
	if (timeline != s->timeline)
		return err_set(e, ERR_BUSY,
			       "standby %.200s is on timeline %" PRIu64
			       ", but the primary is on timeline %" PRIu64
			       "; check that it follows the primary",
			       s->options->standby, timeline, s->timeline);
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
			spec->options->standby, theirs.system_id,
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
		       o->standby, (int)(wait_ms / 1000));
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

/* -- resting --------------------------------------------------------------- */
struct standby_rest {
	uint64_t key;
	int64_t until_ms;
	struct err why;
};

static pthread_mutex_t rests_lock = PTHREAD_MUTEX_INITIALIZER;
static struct standby_rest rests[STANDBY_RESTS_MAX]; /* under rests_lock */

static uint64_t rest_key(const struct options *o)
{
	const char *const texts[] = {o->standby, o->host, o->port, o->database,
				     o->user};
	uint64_t key = 0;

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		key = digest64_seed(texts[i], strlen(texts[i]) + 1, key);
	return key;
}

/* Returns the entry with this key, or else the one to replace. */
static struct standby_rest *find_rest(uint64_t key)
{
	struct standby_rest *oldest = &rests[0];

	for (size_t i = 0; i < STANDBY_RESTS_MAX; i++) {
		if (rests[i].key == key)
			return &rests[i];
		if (rests[i].until_ms < oldest->until_ms)
			oldest = &rests[i];
	}
	return oldest;
}

void pg_standby_rest(const struct options *o, const struct err *why)
{
	const uint64_t key = rest_key(o);

	log_event(
		LOG_WARN, "standby_unusable",
		"standby=%s database=%s error=%s next=\"reading the primary instead\"",
		LOG_Q(o->standby), LOG_Q(o->database), LOG_Q(why->text));
	thread_lock(&rests_lock);
	*find_rest(key) = (struct standby_rest){
		key, wait_now_ms() + STANDBY_REST_MS, *why};
	thread_unlock(&rests_lock);
}

bool pg_standby_is_resting(const struct options *o, struct err *why)
{
	const uint64_t key = rest_key(o);

	thread_lock(&rests_lock);
	const struct standby_rest *rest = find_rest(key);
	const bool is_resting =
		rest->key == key && wait_now_ms() < rest->until_ms;

	if (is_resting && why)
		*why = rest->why;
	thread_unlock(&rests_lock);
	return is_resting;
}
