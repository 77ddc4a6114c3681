#include "bench/relay.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "bench/database.h"
#include "bench/relay_internal.h"
#include "bench/work.h"

enum { HOLD_TRIES = 2000 };

static const struct {
	const char *name, *durability, *conf;
	const struct relay_calls *calls;
} relays[RELAY__N] = {
	[RELAY_SYNOD] = {"synod",
			 "fsync on 2 of 3 nodes, then the source is confirmed",
			 "", &relay_synod},
	[RELAY_NATIVE] = {"native",
			  "flushed by the target, then the source is confirmed",
			  "", &relay_native},
	[RELAY_PGLOGICAL] =
		{"pglogical",
		 "flushed by the target, then the source is confirmed",
		 "shared_preload_libraries = 'pglogical'\n"
		 "track_commit_timestamp = on\n"
		 "pglogical.conflict_resolution = last_update_wins\n",
		 &relay_pglogical},
	[RELAY_ENCRYPTED] =
		{"encrypted",
		 "fsync on 2 of 3 nodes, then the source is confirmed", "",
		 &relay_synod},
};

const char *relay_name(enum relay_kind kind)
{
	return relays[kind].name;
}

const char *relay_durability(enum relay_kind kind)
{
	return relays[kind].durability;
}

const char *relay_conf(enum relay_kind kind)
{
	return relays[kind].conf;
}

static const struct relay_calls *calls_of(const struct relay *r)
{
	return relays[r->spec.kind].calls;
}

int relay_open(struct relay *r, const struct relay_spec *spec, struct err *e)
{
	static const char *const names[] = {"a", "b"};
	int rc = 0;

	*r = (struct relay){.spec = *spec};
	for (int i = 0; i < 2 && rc == 0; i++) {
		database_side(spec->servers[i], spec->database, names[i],
			      &r->sides[i]);
		rc = side_open(&r->sides[i], &r->links[i], e);
	}
	if (rc == 0)
		rc = calls_of(r)->open(r, e);
	if (rc) {
		relay_close(r);
		return err_wrap(e, relay_name(spec->kind));
	}
	return 0;
}

void relay_close(struct relay *r)
{
	relay_go(r);
	if (r->links[0] && r->links[1])
		calls_of(r)->close(r);
	for (int i = 0; i < 2; i++)
		side_hang_up(r->links[i]);
	*r = (struct relay){0};
}

int relay_begin(struct relay *r, struct err *e)
{
	return calls_of(r)->begin(r, e);
}

int relay_wait_loaded(struct relay *r, struct err *e)
{
	return calls_of(r)->wait_loaded(r, e);
}

/* While it waits for something to send it holds no lock that another process
 * of the server might need. */
static int hold_idle(struct relay *r, bool *is_held, struct err *e)
{
	int64_t pid, is_idle;
	char sql[160];
	int rc = side_number(r->links[0],
			     "SELECT active_pid FROM pg_replication_slots "
			     "WHERE active AND database = current_database()",
			     &pid, e);

	if (rc)
		return rc;
	snprintf(sql, sizeof(sql),
		 "SELECT count(*) FROM pg_stat_activity WHERE pid = %d AND "
		 "wait_event IN ('WalSenderMain', 'WalSenderWaitForWAL')",
		 (int)pid);
	r->held = (pid_t)pid;
	kill(r->held, SIGSTOP);
	rc = side_number(r->links[0], sql, &is_idle, e);
	*is_held = is_idle;
	if (rc || !is_idle)
		relay_go(r);
	return rc;
}

int relay_hold(struct relay *r, struct err *e)
{
	const struct timespec nap = {.tv_nsec = 5000000};
	bool is_held = false;

	for (int i = 0; i < HOLD_TRIES && !is_held; i++) {
		int rc = hold_idle(r, &is_held, e);
		if (rc && rc != ERR_NOTFOUND)
			return rc;
		if (!is_held)
			nanosleep(&nap, NULL);
	}
	return is_held ? 0
		       : err_set(e, ERR_TIMEOUT,
				 "nobody reads the source, or never rests");
}

void relay_go(struct relay *r)
{
	if (r->held)
		kill(r->held, SIGCONT);
	r->held = 0;
}

int relay_measure(struct relay *r, struct err *e)
{
	return calls_of(r)->measure(r, e);
}

int relay_use(struct relay *r, struct relay_use *out, struct err *e)
{
	*out = (struct relay_use){0};
	return calls_of(r)->use(r, out, e);
}

int relay_conflicts(struct relay *r, uint64_t *out, struct err *e)
{
	*out = 0;
	return r->fleet ? work_conflicts(r->fleet, out, e) : 0;
}

int relay_wait_zero(struct side_link *link, const char *sql, struct err *e)
{
	const struct timespec nap = {.tv_nsec = 5000000};
	const struct clock clock = clock_system();
	int64_t until = clock_mono_us(&clock) + RELAY_WAIT_MS * 1000LL;
	int64_t n = 1;

	for (;;) {
		int rc = side_number(link, sql, &n, e);
		if (rc || n == 0)
			return rc;
		if (clock_mono_us(&clock) > until)
			return err_set(e, ERR_TIMEOUT, "%lld left of: %s",
				       (long long)n, sql);
		nanosleep(&nap, NULL);
	}
}
