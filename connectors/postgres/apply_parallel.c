#include "connectors/postgres/apply_parallel.h"

#include <stdlib.h>

#include "base/cpus.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/checkpoint.h"

enum {
	IDLE_MS = 10000, /* after which the additional sessions are closed */
	PROBES = 3,      /* round trips of one measurement */
};

/* An additional session waits for its turn with rows locked, and the server
 * sees no deadlock in that. So it gives up a lock wait sooner than the handle's
 * own session, and the server ends it if its turn does not come. */
static const char extra_settings[] =
	"set lock_timeout = 100; "
	"set idle_in_transaction_session_timeout = 1000";

/* The last quarter of each connection limit is left to applications. */
static const char spare_sql[] =
	"select greatest(0, least("
	"current_setting('max_connections')::int * 3 / 4 - count(datid), "
	"(select nullif(rolconnlimit, -1)::int8 * 3 / 4 from pg_roles where "
	"rolname = session_user) - count(*) filter (where usename = "
	"session_user), "
	"(select nullif(datconnlimit, -1)::int8 * 3 / 4 from pg_database where "
	"datname = current_database()) - count(*) filter (where datname = "
	"current_database()))) from pg_stat_activity";

int pg_parallel_count_spare(struct session *s, uint64_t *out, struct err *e)
{
	return pg_session_number(s, spare_sql, out, e);
}

/* -- sessions -------------------------------------------------------------- */
static void announce_sessions(const struct apply_handle *h, size_t n)
{
	h->parallel->n_sessions = n;
	meter_set(h->setup.target.meters, METER_SESSIONS, n);
}

size_t pg_parallel_count_sessions(const struct apply_handle *h)
{
	return h->parallel->n_sessions;
}

int pg_parallel_open(struct apply_handle *h, struct err *e)
{
	struct parallel *p = h->parallel = mem_zero(1, sizeof *p);

	arena_init(&p->arena, (size_t)64 << 10);
	p->ordered = mem_zero(h->setup.n_tables + 1, sizeof *p->ordered);
	p->sessions_max = p->n_sessions = 1;
	if (h->setup.is_application)
		return 0;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		p->is_bidirectional |= h->setup.tables[i].is_two_way;
	if (!p->is_bidirectional)
		p->sessions_max =
			h->options.apply_sessions
				? h->options.apply_sessions
				: split_default_sessions(cpus_usable());
	announce_sessions(h, 1);
	/* The previous owner may have had more CPUs than this one. */
	return p->is_bidirectional ? 0 : pg_checkpoint_end_writers(h, e);
}

void pg_parallel_disconnect(struct apply_handle *h)
{
	struct parallel *p = h->parallel;

	while (p->n_extra)
		pg_apply_close_extra(p->extra[--p->n_extra]);
}

void pg_parallel_disconnect_idle(struct apply_handle *h)
{
	if (wait_now_ms() - h->parallel->used_ms > IDLE_MS)
		pg_parallel_disconnect(h);
}

void pg_parallel_close(struct apply_handle *h)
{
	if (!h->parallel)
		return;
	pg_parallel_disconnect(h);
	arena_free(&h->parallel->arena);
	free(h->parallel->ordered);
	free(h->parallel);
	h->parallel = NULL;
}

/* The pause doubles only if the failure recurs soon after the last pause. */
static void back_off(const struct apply_handle *h, struct apply_rest *r)
{
	if (h->n_calls > r->from + r->wait)
		r->wait = 0;
	pg_apply_rest(h, r);
}

static int open_one(struct apply_handle *h, struct err *e)
{
	struct parallel *p = h->parallel;
	struct apply_handle *x;
	int error = pg_apply_open_extra(h, &x, e);

	if (error)
		return error;
	error = pg_session_run(&x->session, extra_settings, e);
	if (error)
		pg_apply_close_extra(x);
	else
		p->extra[p->n_extra++] = x;
	return error;
}

/* Opens up to n additional sessions in all. Getting fewer is no error. */
static int connect_extra(struct apply_handle *h, size_t n, struct err *e)
{
	struct parallel *p = h->parallel;
	struct err why = {0};
	uint64_t n_spare = 0;

	if (p->n_extra >= n || h->n_calls < p->no_connection.from)
		return 0;
	int error = pg_parallel_count_spare(&h->session, &n_spare, &why);

	if (pg_apply_is_broken(error))
		return err_copy(e, &why);
	for (; !error && n_spare && p->n_extra < n; n_spare--)
		error = open_one(h, &why);
	if (error == ERR_CLOSED)
		return err_copy(e, &why);
	if (p->n_extra < n)
		back_off(h, &p->no_connection);
	p->used_ms = wait_now_ms();
	return 0;
}

/* -- planning -------------------------------------------------------------- */
/* It is repeated ever more rarely, in case the machine was busy. */
static int measure_round_trip(struct apply_handle *h, struct err *e)
{
	struct parallel *p = h->parallel;

	if (h->n_calls < p->no_probe.from)
		return 0;
	pg_apply_rest(h, &p->no_probe);
	for (int i = 0; i < PROBES; i++) {
		const int64_t from_us = connector_now_us();
		const int error = pg_session_run(&h->session, "select", e);
		const int64_t took_us = connector_now_us() - from_us + 1;

		if (error)
			return error;
		if (!p->round_trip_us || took_us < p->round_trip_us)
			p->round_trip_us = took_us;
	}
	return 0;
}

struct row_ref {
	const struct apply_row *row;
};

/* Rows of one ordinal keep their order. */
static int by_log_order(const void *a, const void *b)
{
	const struct apply_row *x = ((const struct row_ref *)a)->row;
	const struct apply_row *y = ((const struct row_ref *)b)->row;

	if (x->index != y->index)
		return x->index < y->index ? -1 : 1;
	if (x->ordinal != y->ordinal)
		return x->ordinal < y->ordinal ? -1 : 1;
	return (x > y) - (x < y);
}

/* The rows after a log index, in the order of their sources. The task sorts
 * updates by key, which fails where they pass unique values on. */
static struct apply_group
rows_after(struct parallel *p, const struct apply_group *g, uint64_t index)
{
	struct row_ref *refs = arena_alloc(&p->arena, g->n * sizeof *refs);
	struct apply_row *rows = arena_alloc(&p->arena, g->n * sizeof *rows);
	struct apply_group out = *g;

	out.rows = rows;
	out.n = 0;
	out.from_index = index;
	out.is_arranged = false;
	for (size_t i = 0; i < g->n; i++)
		if (g->rows[i].index > index)
			refs[out.n++].row = &g->rows[i];
	if (g->is_arranged)
		qsort(refs, out.n, sizeof *refs, by_log_order);
	for (size_t i = 0; i < out.n; i++)
		rows[i] = *refs[i].row;
	return out;
}

/* As pg_claims_make, but only the loss of the session is an error. */
static int make_claims(struct apply_handle *h, struct parts *x, struct err *e)
{
	struct parallel *p = h->parallel;
	struct err why = {0};
	int rc = pg_claims_make(h, x->group, &x->claims, &why);

	if (rc > 0 && x->claims.has_ordered && x->group->is_arranged) {
		const struct apply_group sorted =
			rows_after(p, x->group, x->group->from_index);

		x->group = arena_copy(&p->arena, &sorted, sizeof sorted);
		rc = pg_claims_make(h, x->group, &x->claims, &why);
	}
	return pg_apply_is_broken(rc) ? err_copy(e, &why) : rc > 0;
}

/* A slow target gets groups of one log entry, which cannot be cut. If its rows
 * are independent, the task is asked for more entries. */
static bool would_pay_with_cuts(struct parallel *p, struct parts *x,
				size_t n_parts)
{
	const size_t n = x->group->n;

	for (size_t i = 0; i < n; i++) {
		x->claims.rows[i].index = i;
		x->claims.rows[i].is_end = true;
	}
	const struct split s =
		split_plan(x->claims.rows, n, n_parts, &p->arena);

	return split_pays(&s, n);
}

/* Returns METER_GROUPS_PARALLEL if x is ready to be written, the meter of the
 * reason if it is not, or an error. */
static int plan_parts(struct apply_handle *h, struct parts *x, struct err *e)
{
	struct parallel *p = h->parallel;
	const size_t n = x->group->n;

	if (p->is_bidirectional)
		return METER_GROUPS_CAPTURED;
	if (p->sessions_max == 1)
		return METER_GROUPS_ONE_SESSION;
	if (h->n_calls < p->no_split.from)
		return (int)p->why_no_split;
	int rc = measure_round_trip(h, e);
	const size_t n_parts = split_pace_parts(&p->pace, n, p->sessions_max,
						p->round_trip_us);

	if (rc || n_parts == 1)
		return rc ? rc : METER_GROUPS_ROUND_TRIP;
	rc = make_claims(h, x, e);
	if (rc <= 0)
		return rc ? rc : METER_GROUPS_DEPENDENT;
	x->split = split_plan(x->claims.rows, n, n_parts, &p->arena);
	if (!split_pays(&x->split, n)) {
		x->lacks_cuts = h->n_calls >= p->no_connection.from &&
				x->split.n_parts < n_parts &&
				would_pay_with_cuts(p, x, n_parts);
		return METER_GROUPS_DEPENDENT;
	}
	rc = connect_extra(h, x->split.n_parts - 1, e);
	if (rc)
		return rc;
	if (x->split.n_parts > p->n_extra + 1)
		x->split = split_plan(x->claims.rows, n, p->n_extra + 1,
				      &p->arena);
	return split_pays(&x->split, n) ? METER_GROUPS_PARALLEL
					: METER_GROUPS_NO_CONNECTION;
}

/* -- writing --------------------------------------------------------------- */
static void note_pace(struct parallel *p, size_t n_rows, size_t n_commits,
		      int64_t from_us)
{
	split_pace_note(&p->pace, n_rows,
			connector_now_us() - from_us -
				(int64_t)n_commits * p->round_trip_us);
}

static int write_serially(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e)
{
	const int64_t from_us = connector_now_us();
	const int error = pg_apply_write_serial(h, g, rejects, e);

	if (!error)
		note_pace(h->parallel, g->n, 1, from_us);
	return error;
}

/* The rows of a table can depend on each other in ways that no claim shows: one
 * takes the unique value that another gave up, or they meet in an expression
 * index. Ordering that table lets the others continue in parallel. */
static void learn_from_failure(struct apply_handle *h, const struct parts *x)
{
	struct parallel *p = h->parallel;
	const enum meter why = x->is_captured ? METER_GROUPS_CAPTURED
					      : METER_GROUPS_ROLLED_BACK;

	announce_sessions(h, 1);
	meter_add(h->setup.target.meters, why, 1);
	if (x->culprit && !pg_claims_is_ordered(h, x->culprit)) {
		back_off(h, &p->ordered[x->culprit - h->targets]);
		return;
	}
	back_off(h, &p->no_split);
	p->why_no_split = why;
}

/* ERR_DATA would tell the caller that nothing was written. ERR_FENCED may only
 * mean that a part was committed just before its session was lost. */
static int write_rest(struct apply_handle *h, const struct parts *x,
		      struct apply_rejects *rejects, struct err *e)
{
	const struct apply_group rest =
		rows_after(h->parallel, x->group, x->index);
	const int error = pg_apply_write_serial(h, &rest, rejects, e);

	apply_rejects_clear(rejects);
	if (error != ERR_DATA && error != ERR_FENCED)
		return error;
	return err_set(e, ERR_CLOSED,
		       "reconnecting because only a part of a group of changes "
		       "was committed; no action is needed");
}

int pg_parallel_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct parallel *p = h->parallel;
	struct parts x = {.group = g};

	if (g->n < SPLIT_ROWS_MIN || !apply_is_one_call(g) || g->waits ||
	    g->rows[0].change.op == CHANGE_READ)
		return pg_apply_write_serial(h, g, rejects, e);
	if (split_pace_parts(&p->pace, g->n, SPLIT_PARTS_MAX, 0) == 1)
		return write_serially(h, g, rejects, e);
	arena_clear(&p->arena);
	int rc = plan_parts(h, &x, e);

	if (rc < 0)
		return rc;
	if (rc != METER_GROUPS_PARALLEL) {
		announce_sessions(h, x.lacks_cuts ? p->sessions_max : 1);
		meter_add(h->setup.target.meters, (enum meter)rc, 1);
		return write_serially(h, g, rejects, e);
	}
	const int64_t from_us = connector_now_us();

	rc = pg_parts_write(h, &x, e);
	if (rc)
		return rc;
	if (x.is_outdated)
		return pg_guard_reconnect(e);
	if (x.n_committed < x.split.n_parts) {
		learn_from_failure(h, &x);
		return x.n_committed ? write_rest(h, &x, rejects, e)
				     : pg_apply_write_serial(h, g, rejects, e);
	}
	note_pace(p, x.split.n_critical, x.split.n_parts, from_us);
	p->used_ms = wait_now_ms();
	announce_sessions(h, p->sessions_max);
	meter_add(h->setup.target.meters, METER_GROUPS_PARALLEL, 1);
	return 0;
}
