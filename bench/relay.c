#include "bench/relay.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "bench/proxy.h"
#include "bench/relay_internal.h"
#include "bench/work.h"

enum { HOLD_TRIES = 2000 };

#define SYNOD_DURABILITY "fsync on 2 of 3 nodes, then the source is confirmed"
#define DEBEZIUM_DURABILITY                                                   \
	"the broker has it, without fsync, then the source is confirmed; at " \
	"least once"

static const struct {
	const char *name, *durability, *conf;
	const struct relay_calls *calls;
} relays[RELAY__N] = {
	[RELAY_SYNOD] = {"synod", SYNOD_DURABILITY, "", &relay_synod},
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
	[RELAY_ENCRYPTED] = {"encrypted", SYNOD_DURABILITY, "", &relay_synod},
	[RELAY_CHAINED] = {"chained", "fsync on 2 of 3 nodes in each hop", "",
			   &relay_synod},
	[RELAY_AVRO] = {"avro", SYNOD_DURABILITY, "", &relay_synod},
	[RELAY_DISTANT] = {"distant", SYNOD_DURABILITY, "", &relay_synod},
	[RELAY_COLD] = {"cold", SYNOD_DURABILITY, "", &relay_synod},
	[RELAY_DEBEZIUM] = {"debezium", DEBEZIUM_DURABILITY, "",
			    &relay_debezium},
	[RELAY_DEBEZIUM_DEFAULTS] = {"debezium-defaults", DEBEZIUM_DURABILITY,
				     "", &relay_debezium},
};

bool relay_is_debezium(enum relay_kind kind)
{
	return relays[kind].calls == &relay_debezium;
}

bool relay_is_synod(enum relay_kind kind)
{
	return relays[kind].calls == &relay_synod;
}

static int count_sides(const struct relay *r)
{
	return r->spec.mongodb_port ? 0 : r->spec.kafka ? 1 : 2;
}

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
	if (r->spec.kind == RELAY_NATIVE && r->spec.mariadbs[0])
		return &relay_mariadb;
	return relays[r->spec.kind].calls;
}

int relay_open(struct relay *r, const struct relay_spec *spec, struct err *e)
{
	int rc = 0;

	*r = (struct relay){.spec = *spec};
	for (int i = 0; i < count_sides(r) && rc == 0; i++) {
		rc = relay_route(r, i, e);
		if (rc == 0)
			rc = side_open(&r->sides[i], &r->links[i], e);
		if (rc == 0)
			rc = spec->create_tables(r, i, spec->ctx, e);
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
	if (r->has_watch)
		watch_stop(&r->watch);
	r->has_watch = false;
	if (r->spec.mongodb_port ||
	    (r->links[0] && r->links[count_sides(r) - 1]))
		calls_of(r)->close(r);
	for (int i = 0; i < 2; i++) {
		side_hang_up(r->links[i]);
		proxy_close(r->proxies[i]);
	}
	*r = (struct relay){0};
}

int relay_run_on_tables(struct relay *r, int side, const char *before,
			const char *after, struct err *e)
{
	static const char *const item[] = {"item", NULL};
	const char *const *table = r->spec.tables ? r->spec.tables : item;
	int rc = 0;

	for (; *table && rc == 0; table++) {
		char sql[256];

		snprintf(sql, sizeof(sql), "%s%s%s", before, *table, after);
		rc = side_run(r->links[side], sql, e);
	}
	return rc;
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

	/* MariaDB's sender is a thread, which no signal can stop alone. */
	if (r->spec.mariadbs[0]) {
		CHECK(r->spec.will_hold);
		proxy_hold(r->proxies[0], true);
		is_held = proxy_count_streams(r->proxies[0]) > 0;
		return is_held ? 0
			       : err_set(e, ERR_CLOSED,
					 "the source's binary log is not being "
					 "read");
	}
	for (int i = 0; i < HOLD_TRIES && !is_held; i++) {
		int rc = hold_idle(r, &is_held, e);
		if (rc && rc != ERR_NOTFOUND)
			return rc;
		if (!is_held)
			nanosleep(&nap, NULL);
	}
	return is_held ? 0
		       : err_set(e, ERR_TIMEOUT,
				 "the source is not being read, or never "
				 "becomes idle");
}

void relay_go(struct relay *r)
{
	if (r->held)
		kill(r->held, SIGCONT);
	r->held = 0;
	if (r->proxies[0])
		proxy_hold(r->proxies[0], false);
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

int relay_watch(struct relay *r, const pid_t *pids, unsigned n, struct err *e)
{
	int rc = watch_start(&r->watch, pids, n, e);
	r->has_watch = rc == 0;
	if (r->has_watch)
		watch_label(&r->watch, 0);
	return rc;
}

static double larger(double a, double b)
{
	return a > b ? a : b;
}

void relay_watched(struct relay *r, struct relay_use *out)
{
	watch_label(&r->watch, 1);
	watch_stop(&r->watch);
	r->has_watch = false;
	for (unsigned i = 0; i < r->watch.n; i++) {
		const struct watch_use *u = &r->watch.use[i];
		out->cpu_s += u->cpu_s;
		out->own_mib =
			larger(out->own_mib, (double)u->own_bytes / 1048576);
		out->peak_mib = larger(out->peak_mib,
				       (double)u->peak_rss_bytes / 1048576);
	}
}

/* A slot whose reader is gone would keep the server's WAL, and the database
 * could not be dropped. */
void relay_leave(struct relay *r)
{
	for (int i = 0; i < count_sides(r) && !r->spec.mariadbs[i]; i++) {
		if (relay_wait_zero(r->links[i],
				    "SELECT count(*) FROM pg_replication_slots "
				    "WHERE active AND "
				    "database = current_database()",
				    NULL) == 0)
			side_run(r->links[i],
				 "SELECT pg_drop_replication_slot(slot_name) "
				 "FROM pg_replication_slots "
				 "WHERE database = current_database()",
				 NULL);
	}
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
