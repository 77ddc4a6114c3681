#include "connectors/postgres/apply_parallel.h"

#include <stdlib.h>

#include "base/cpus.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/connections.h"

enum {
	IDLE_MS = 10000, /* after which the additional sessions are closed */
	PROBES = 3,      /* round trips of one measurement */
	/* After so many groups in a row that were not worth splitting, so many
	 * more are not examined, which takes as long as planning them. */
	SERIAL_GROUPS = 3,
	SERIAL_CALLS = 32,
};

/* An additional session waits for its turn with rows locked, and the server
 * sees no deadlock in that. So it gives up a lock wait sooner than the handle's
 * own session, and the server ends it if its turn does not come. */
static const char extra_settings[] =
	"set lock_timeout = 100; "
	"set idle_in_transaction_session_timeout = 1000";

/* Each has a second connection for its watchdog. */
int pg_parallel_count_load_sessions(struct apply_handle *h, struct err *e)
{
	const int n_spare = pg_connections_spare(&h->session, e);
	const int n_max = (int)h->options.apply_sessions;

	if (n_spare < 0)
		return n_spare;
	return n_max && n_max < n_spare / 2 ? n_max : n_spare / 2;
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
	p->sessions_max = p->n_sessions = 1;
	if (h->setup.is_application)
		return 0;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		p->is_bidirectional |= h->setup.tables[i].is_two_way;
	if (!p->is_bidirectional)
		p->sessions_max =
			h->options.apply_sessions
				? h->options.apply_sessions
				: pace_default_sessions(cpus_usable());
	announce_sessions(h, 1);
	/* The previous owner may have had more sessions than this one. Those of
	 * a load do not lock the checkpoint, so nothing else ends them. */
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
	free(h->parallel);
	h->parallel = NULL;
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
	int error = 0;

	if (p->n_extra >= n || h->n_calls < p->no_connection.from)
		return 0;
	int n_spare = pg_connections_spare(&h->session, e);

	if (n_spare < 0)
		return n_spare;
	for (; !error && n_spare && p->n_extra < n; n_spare--)
		error = open_one(h, &why);
	if (error == ERR_CLOSED)
		return err_copy(e, &why);
	if (p->n_extra < n)
		pg_apply_back_off(h, &p->no_connection);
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

/* Returns as plan_parts, for a group that may be cut into n_max parts. */
static int cut_group(struct apply_handle *h, struct parallel_group *x,
		     const struct dependencies *d, size_t n_max, struct err *e)
{
	struct parallel *p = h->parallel;
	const struct apply_row *rows = x->group->rows;

	x->parts = parts_cut(d, rows, n_max, &p->arena);
	if (!pace_is_faster(&x->parts)) {
		/* A slow target gets groups of one log entry. If their rows are
		 * independent, the task is asked for more entries. */
		const struct plan_parts ideal =
			parts_cut(d, NULL, n_max, &p->arena);

		x->lacks_cuts = h->n_calls >= p->no_connection.from &&
				x->parts.n < n_max && pace_is_faster(&ideal);
		return METER_GROUPS_DEPENDENT;
	}
	const int rc = connect_extra(h, x->parts.n - 1, e);

	if (rc)
		return rc;
	if (x->parts.n > p->n_extra + 1)
		x->parts = parts_cut(d, rows, p->n_extra + 1, &p->arena);
	return pace_is_faster(&x->parts) ? METER_GROUPS_PARALLEL
					 : METER_GROUPS_NO_CONNECTION;
}

/* Returns METER_GROUPS_PARALLEL if x is ready to be written, the meter of the
 * reason if it is not, or an error. */
static int plan_parts(struct apply_handle *h, struct parallel_group *x,
		      struct err *e)
{
	struct parallel *p = h->parallel;
	struct dependencies d;

	if (p->is_bidirectional)
		return METER_GROUPS_CAPTURED;
	if (p->sessions_max == 1)
		return METER_GROUPS_ONE_SESSION;
	if (h->n_calls < p->no_split.from)
		return (int)p->why_no_split;
	int rc = measure_round_trip(h, e);
	const size_t n_max = pace_count_parts(
		&p->pace, x->group->n, p->sessions_max, p->round_trip_us);

	if (rc || n_max == 1)
		return rc ? rc : METER_GROUPS_ROUND_TRIP;
	/* The serial write reports a row that the model lacks. */
	if (parts_prepare(h->model, x->group, &d, NULL) <= 0)
		return METER_GROUPS_DEPENDENT;
	rc = cut_group(h, x, &d, n_max, e);
	dependencies_clear(&d);
	return rc;
}

/* -- writing --------------------------------------------------------------- */
static void note_pace(struct parallel *p, size_t n_rows, size_t n_commits,
		      int64_t from_us)
{
	pace_note(&p->pace, n_rows,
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

static void learn_from_plan(struct apply_handle *h, enum meter result,
			    const struct parallel_group *x)
{
	struct parallel *p = h->parallel;

	if (h->n_calls < p->no_split.from)
		return;
	if (x->lacks_cuts || (result != METER_GROUPS_DEPENDENT &&
			      result != METER_GROUPS_ROUND_TRIP)) {
		p->n_serial = 0;
	} else if (++p->n_serial >= SERIAL_GROUPS) {
		p->no_split.from = h->n_calls + SERIAL_CALLS;
		p->why_no_split = result;
	}
}

bool pg_parallel_may_split(const struct apply_handle *h)
{
	const struct parallel *p = h->parallel;

	return p->sessions_max > 1 && h->n_calls + 1 >= p->no_split.from;
}

void pg_parallel_count_serial(const struct apply_handle *h)
{
	const struct parallel *p = h->parallel;

	meter_add(h->setup.target.meters,
		  p->sessions_max == 1 ? METER_GROUPS_ONE_SESSION
				       : p->why_no_split,
		  1);
}

static void learn_from_failure(struct apply_handle *h,
			       const struct parallel_group *x)
{
	struct parallel *p = h->parallel;

	p->why_no_split = x->is_captured ? METER_GROUPS_CAPTURED
					 : METER_GROUPS_ROLLED_BACK;
	announce_sessions(h, 1);
	meter_add(h->setup.target.meters, p->why_no_split, 1);
	pg_apply_back_off(h, &p->no_split);
	h->is_model_suspect |= !x->is_captured;
}

/* ERR_DATA would tell the caller that nothing was written. ERR_FENCED may only
 * mean that a part was committed just before its session was lost. */
static int write_rest(struct apply_handle *h, const struct parallel_group *x,
		      struct apply_rejects *rejects, struct err *e)
{
	const size_t n_written = x->parts.ends[x->n_committed - 1];
	struct apply_group rest = *x->group;

	rest.rows += n_written;
	rest.n -= n_written;
	rest.from_index = x->index;
	const int error = pg_apply_write_serial(h, &rest, rejects, e);

	apply_rejects_clear(rejects);
	if (error != ERR_DATA && error != ERR_FENCED)
		return error;
	return err_set(
		e, ERR_CLOSED,
		"reconnecting because only a part of a group of changes was committed; "
		"no action is needed");
}

int pg_parallel_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct parallel *p = h->parallel;
	struct parallel_group x = {.group = g};

	if (g->n < PACE_ROWS_MIN || !apply_is_one_call(g) ||
	    apply_awaits_commit(g) || g->rows[0].change.op == CHANGE_READ)
		return pg_apply_write_serial(h, g, rejects, e);
	if (!pace_is_large(&p->pace, g->n))
		return write_serially(h, g, rejects, e);
	arena_clear(&p->arena);
	int rc = plan_parts(h, &x, e);

	if (rc < 0)
		return rc;
	learn_from_plan(h, (enum meter)rc, &x);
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
	if (x.n_committed < x.parts.n) {
		learn_from_failure(h, &x);
		return x.n_committed ? write_rest(h, &x, rejects, e)
				     : pg_apply_write_serial(h, g, rejects, e);
	}
	note_pace(p, x.parts.n_critical, x.parts.n, from_us);
	p->used_ms = wait_now_ms();
	announce_sessions(h, p->sessions_max);
	meter_add(h->setup.target.meters, METER_GROUPS_PARALLEL, 1);
	return 0;
}
