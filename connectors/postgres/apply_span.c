/* Writes spans: rows of an initial load that this target reads from their
 * source.
 *
 * Consecutive spans are copied at the same time, each by a worker in a
 * transaction of its own. A call commits only the oldest one, and moves the
 * checkpoint last:
 *
 *   worker 1   begin, rows ────────── checkpoint, commit   begin, rows ───
 *   worker 2     begin, rows ──────────────────────────── checkpoint, commit
 *
 * If a worker fails for any reason, all are rolled back, and its span is
 * written alone on the task's own session. Only that attempt decides whether
 * the span is refused, so concurrency never causes a refusal. */
#include <stdlib.h>
#include <sys/eventfd.h>

#include "base/advice.h"
#include "base/cpus.h"
#include "base/progress.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/connections.h"
#include "connectors/postgres/span_worker.h"
#include "proto/definition.pb-c.h"

enum {
	WORKERS_MIN = 2,
	WORKERS_MAX = SPAN_WORKERS_MAX,
	/* How often the log is checked for a span while a worker is idle. */
	LOOK_AHEAD_MS = 5,
	LOOK_BUSY_MS = 250,
	/* After repeated failures, up to this many spans are written alone. */
	ALONE_MAX = 63,
	/* How often the target is asked about a silent worker, and for how long
	 * its work counts as progress. */
	SILENT_ASK_MS = 2000,
	SILENT_MAX_MS = 60000,
};

struct span_pool {
	struct span_worker workers[WORKERS_MAX];
	/* The first n_busy have a span, in log order. */
	struct span_worker *queue[WORKERS_MAX];
	size_t n_busy, n_max;
	struct wait_bell news;
	bool is_blocked; /* the next span cannot start before a commit */
	/* Spans that are still to be written alone, and how many that will be
	 * after the next failure: 0, 1, 3, 7 and so on. A commit halves it. */
	unsigned n_alone, n_alone_next;
};

/* -- the pool -------------------------------------------------------------- */
static size_t count_workers(const struct apply_handle *h)
{
	const uint32_t limit = h->setup.tables[0].load_workers;
	size_t n = h->options.apply_sessions;

	if (limit && (n == 0 || limit < n))
		n = limit;
	if (n == 1)
		return 0;
	if (n == 0)
		n = cpus_usable();
	if (n < WORKERS_MIN)
		return WORKERS_MIN;
	return n < WORKERS_MAX ? n : WORKERS_MAX;
}

/* A capture of this target must see the checkpoint change before the rows, so
 * such a target gets no workers. */
static int open_pool(struct apply_handle *h, struct err *e)
{
	struct span_pool *p = mem_zero(1, sizeof *p);

	h->spans = p;
	for (size_t i = 0; i < WORKERS_MAX; i++)
		p->queue[i] = &p->workers[i];
	int error = wait_bell_open(&p->news, e);

	if (error || count_workers(h) == 0)
		return error;
	error = pg_session_run(&h->session, h->uncaptured_sql.text, e);
	if (error)
		return pg_apply_is_broken(error) ? error : 0;
	const int rc = pg_connections_spare(&h->session, e);

	if (rc < 0)
		return rc;
	p->n_max =
		(size_t)rc < count_workers(h) ? (size_t)rc : count_workers(h);
	return 0;
}

/* The oldest worker keeps its source session, which may be the only one that
 * the source can spare. */
static void cancel_workers(struct span_pool *p)
{
	pg_span_worker_cancel(p->queue[0]);
	for (size_t i = 1; i < WORKERS_MAX; i++)
		pg_span_worker_close(p->queue[i]);
	p->n_busy = 0;
	p->is_blocked = false;
}

void pg_apply_end_spans(struct apply_handle *h)
{
	if (!h->spans)
		return;
	for (size_t i = 0; i < WORKERS_MAX; i++)
		pg_span_worker_close(&h->spans->workers[i]);
	wait_bell_close(&h->spans->news);
	free(h->spans);
	h->spans = NULL;
}

/* -- starting workers ------------------------------------------------------ */
static int find_target(struct apply_handle *h, const struct apply_span *s,
		       struct apply_target **out, struct err *e)
{
	return pg_apply_target_of(h, &(struct apply_row){.table = s->table},
				  out, e);
}

/* Returns 1 if the table has a foreign key to one with uncommitted spans, whose
 * rows it could not see. */
static int needs_uncommitted(struct apply_handle *h,
			     const struct apply_target *t, struct err *e)
{
	const struct span_pool *p = h->spans;

	if (!t->schema.refers)
		return 0;
	struct row_deps_target ask;
	const int error = pg_apply_lookups(h, &ask, e);

	if (error)
		return pg_apply_is_broken(error) ? error : 1;
	for (size_t i = 0; i < ask.n_keys; i++) {
		if (ask.keys[i].child_id != t->table->table->id)
			continue;
		for (size_t j = 0; j < p->n_busy; j++)
			if (ask.keys[i].parent_id ==
			    p->queue[j]->copy.target->table->table->id)
				return 1;
	}
	return 0;
}

/* If it cannot start, the pool shrinks to the workers that have sessions. */
static int start_worker(struct apply_handle *h, const struct apply_span *s,
			const struct apply_target *t, struct err *e)
{
	struct span_pool *p = h->spans;
	struct span_worker *w = p->queue[p->n_busy];
	int error = pg_span_worker_assign(w, s, t, e);

	w->is_optional = p->n_busy > 0;
	if (!error)
		error = pg_span_worker_start(w, h, &p->news, e);
	if (!error) {
		p->n_busy++;
		return 0;
	}
	pg_span_worker_cancel(w);
	p->n_max = p->n_busy;
	return error == ERR_CLOSED ? error : 0;
}

/* Returns 1 if there may be room for another. Workers connect one after the
 * other, so that an older span gets the source's last session. */
static int start_next(struct apply_handle *h, const struct apply_span *s,
		      struct err *e)
{
	struct span_pool *p = h->spans;
	struct span_worker *last = p->queue[p->n_busy - 1];
	const enum span_stage stage = atomic_load(&last->stage);
	struct apply_target *t = NULL;
	struct apply_span next;

	if (stage == SPAN_STAGE_NO_SESSION && p->n_busy > 1) {
		pg_span_worker_close(last);
		p->n_max = --p->n_busy;
		return 0;
	}
	if (p->n_busy >= p->n_max || p->is_blocked || !s->next ||
	    stage == SPAN_STAGE_CONNECTING || stage == SPAN_STAGE_NO_SESSION ||
	    !s->next(s->ctx, last->index, &next))
		return 0;
	int rc = find_target(h, &next, &t, NULL) ||
				 !pg_span_copy_is_possible(t, NULL)
			 ? 1
			 : needs_uncommitted(h, t, e);

	p->is_blocked = rc != 0;
	if (rc == 0)
		rc = start_worker(h, &next, t, e);
	return rc < 0 ? rc : !p->is_blocked;
}

/* A period in which a worker has neither sent nor received data. */
struct silence {
	int64_t since_ms, asked_ms;
	bool is_stalled;
};

/* Lock waits are not excluded, because a worker's lock_timeout ends them. */
static const char is_working_sql[] =
	"select from pg_catalog.pg_stat_activity where pid = $1::int and state "
	"= 'active' and coalesce(wait_event_type, '') not in ('Client', "
	"'Timeout', 'Extension')";

/* The target checks foreign keys at the end of a COPY, and sends nothing
 * meanwhile. That is progress. Reporting it as a slow statement would also make
 * the capture withdraw the spans. */
static int watch_worker(struct apply_handle *h, struct span_worker *w,
			struct silence *s, struct err *e)
{
	const int64_t now_ms = wait_now_ms();

	if (atomic_exchange(&w->moved_us, 0)) {
		progress_note();
		atomic_store(&w->is_slow, false);
		*s = (struct silence){now_ms, now_ms, false};
	}
	if (!s->is_stalled && now_ms - s->asked_ms >= SILENT_ASK_MS) {
		const int n = pg_session_count_with(&h->session, is_working_sql,
						    (uint32_t)w->to_pid, e);

		if (pg_apply_is_broken(n))
			return n;
		s->asked_ms = now_ms;
		s->is_stalled = n <= 0 || now_ms - s->since_ms > SILENT_MAX_MS;
		if (!s->is_stalled)
			progress_note();
	}
	if (s->is_stalled && atomic_exchange(&w->is_slow, false))
		h->session.on_slow(h->session.ctx);
	return 0;
}

/* Keeps the other workers busy until the oldest has finished. */
static int await_oldest(struct apply_handle *h, const struct apply_span *s,
			struct err *e)
{
	struct span_pool *p = h->spans;
	struct span_worker *oldest = p->queue[0];
	struct silence silence = {wait_now_ms(), wait_now_ms(), false};

	for (;;) {
		struct pollfd news = {.fd = p->news.fd, .events = POLLIN};
		eventfd_t n_rung = 0;
		int rc = 1;

		(void)eventfd_read(p->news.fd, &n_rung);
		while (rc > 0)
			rc = start_next(h, s, e);
		if (rc < 0)
			return rc;
		pg_apply_arm(h, CONNECTOR_LONG_CALL_MS / 1000);
		if (atomic_load(&oldest->stage) >= SPAN_STAGE_DONE)
			return 0;
		rc = watch_worker(h, oldest, &silence, e);
		if (rc < 0)
			return rc;
		rc = wait_for_socket(&news, &h->bell,
				     p->n_busy < p->n_max && !p->is_blocked
					     ? LOOK_AHEAD_MS
					     : LOOK_BUSY_MS,
				     e);
		if (rc < 0)
			return rc;
	}
}

/* -- writing --------------------------------------------------------------- */
/* Returns 1 if committed, and 0 if a deferred constraint rejected the rows. */
static int commit_span(struct session *to, struct err *e)
{
	const int error = pg_session_run(to, "commit", e);

	if (error == ERR_DATA || error == ERR_SCHEMA)
		return 0;
	return error ? error : 1;
}

/* Returns 1 if the table has a new trigger or rule, or other foreign keys. */
static int check_guard(struct span_worker *w, struct err *e)
{
	struct session *to = &w->to->session;
	const struct apply_row row = {.table = w->copy.target->table};
	const struct apply_params *p = pg_guard_params(
		w->to, &(struct apply_group){.rows = &row, .n = 1},
		&w->to->arena);
	const struct session_call call = {
		pg_guard_sql, 3, {p->texts[0], p->texts[1], p->texts[2]}};
	const int error = pg_session_call(to, &call, NULL, e);

	return error == ERR_DATA ? 1 : error;
}

/* Returns 1 if the span is committed, and 0 if it has to be written alone. */
static int commit_oldest(struct apply_handle *h, const struct apply_span *s,
			 struct err *e)
{
	struct span_worker *w = h->spans->queue[0];

	pg_span_worker_join(w, h);
	if (w->result == ERR_TIMEOUT)
		return err_set(e, w->result, "%s", w->why.text);
	if (w->result != 1)
		return 0;
	int error = check_guard(w, e);

	if (error > 0)
		return pg_guard_reconnect(e);
	/* The task may have lost the right to flush since the session opened.
	 */
	if (!error)
		error = pg_session_runf(
			&w->to->session, e, "%s%s", h->uncaptured_sql.text,
			w->to->is_lazy && !h->is_lazy
				? "; set synchronous_commit = on"
				: "");
	if (!error)
		error = pg_checkpoint_move(w->to, s->from_index, s->to_index,
					   e);
	if (error)
		return error == ERR_CLOSED ? error : 0;
	return commit_span(&w->to->session, e);
}

static void rotate_queue(struct span_pool *p)
{
	struct span_worker *oldest = p->queue[0];

	/* It has sessions, so it comes before the workers that have none. */
	p->n_busy--;
	for (size_t i = 0; i < p->n_busy; i++)
		p->queue[i] = p->queue[i + 1];
	p->queue[p->n_busy] = oldest;
	p->is_blocked = false;
}

static bool is_assigned(const struct span_worker *w, const struct apply_span *s)
{
	return w->index == s->to_index && w->copy.target->table == s->table &&
	       bytes_compare(value_buf_view(&w->encoded), s->span) == 0;
}

/* Returns as commit_oldest. */
static int write_by_worker(struct apply_handle *h, const struct apply_span *s,
			   const struct apply_target *t, uint64_t *n_rows,
			   struct err *e)
{
	struct span_pool *p = h->spans;
	int rc = 0;

	if (p->n_alone) {
		p->n_alone--;
		return 0;
	}
	if (p->n_busy == 0 && p->n_max)
		rc = start_worker(h, s, t, e);
	if (rc < 0 || p->n_busy == 0)
		return rc;
	rc = await_oldest(h, s, e);
	if (rc == 0)
		rc = commit_oldest(h, s, e);
	if (rc > 0) {
		*n_rows = p->queue[0]->copy.n_rows;
		p->n_alone_next /= 2;
		rotate_queue(p);
		return 1;
	}
	cancel_workers(p);
	p->n_alone = p->n_alone_next;
	if (p->n_alone_next < ALONE_MAX)
		p->n_alone_next = 2 * p->n_alone_next + 1;
	return rc;
}

static int write_transaction(struct apply_handle *h, const struct apply_span *s,
			     struct span_copy *x, struct err *e)
{
	struct err why = {0};

	/* The source may be slow to answer. */
	pg_apply_arm(h, CONNECTOR_LONG_CALL_MS / 1000);
	int rc = pg_session_run(&h->session, "begin", e);

	if (rc == 0)
		rc = pg_checkpoint_move(h, s->from_index, s->to_index, e);
	if (rc == 0)
		rc = pg_span_copy_run(x, e);
	if (rc > 0)
		rc = commit_span(&h->session, e);
	if (rc)
		return rc;
	rc = pg_session_run(&h->session, "rollback", &why);
	return rc ? err_set(e, rc, "%s", why.text) : 0;
}

/* Returns 1 if the span is committed, and 0 if it is refused. */
static int write_alone(struct apply_handle *h, const struct apply_span *s,
		       const struct apply_target *t, uint64_t *n_rows,
		       struct err *e)
{
	struct span_worker *w = h->spans->queue[0];
	int rc = pg_span_worker_assign(w, s, t, e);

	if (rc == ERR_CORRUPT)
		return rc;
	w->copy.to = h;
	if (rc == 0)
		rc = pg_span_worker_connect(w, &h->bell, e);
	if (rc == 0)
		rc = pg_span_copy_begin(&w->copy, e);
	if (rc)
		return rc == ERR_CLOSED ? rc : 0;
	h->session.silent_ms = CONNECTOR_LONG_CALL_MS;
	rc = write_transaction(h, s, &w->copy, e);
	h->session.silent_ms = CONNECTOR_CALL_MS;
	if (rc > 0)
		pg_span_copy_end(&w->copy);
	*n_rows = w->copy.n_rows;
	return rc;
}

static int write_span(struct apply_handle *h, const struct apply_span *s,
		      uint64_t *n_rows, struct err *e)
{
	struct apply_target *t = NULL;
	int rc = find_target(h, s, &t, e);

	if (rc || !pg_span_copy_is_possible(t, e))
		return rc;
	rc = h->spans ? 0 : open_pool(h, e);
	if (rc)
		return rc;
	if (h->spans->n_busy && !is_assigned(h->spans->queue[0], s))
		cancel_workers(h->spans);
	rc = write_by_worker(h, s, t, n_rows, e);
	rc = rc ? rc : write_alone(h, s, t, n_rows, e);
	t->n_own_writes += rc > 0 ? *n_rows : 0;
	return rc;
}

int pg_apply_span(struct apply_handle *h, const struct apply_span *s,
		  uint64_t *n_rows, struct err *e)
{
	uint64_t n = 0;

	if (!pg_session_is_open(&h->session))
		return err_set(
			e, ERR_NETWORK,
			"the connection to the server was lost" ADVICE_RETRY);
	CHECK(!h->is_open);
	arena_clear(&h->arena);
	h->n_calls++;
	const int rc = write_span(h, s, &n, e);

	if (rc <= 0)
		pg_apply_end_spans(h);
	if (rc < 0 || PQtransactionStatus(h->session.conn) > PQTRANS_IDLE)
		pg_session_close(&h->session);
	if (rc < 0)
		return rc;
	*n_rows = rc ? n : 0;
	h->n_copied += *n_rows;
	return !rc;
}
