#include "connectors/postgres/span_worker.h"

#include "base/progress.h"
#include "connectors/postgres/connections.h"
#include "proto/definition.pb-c.h"

static void close_source(struct span_worker *w)
{
	pg_session_close(&w->from);
	if (w->connection_id)
		pg_options_clear(&w->options);
	w->connection_id = 0;
}

int pg_span_worker_assign(struct span_worker *w, const struct apply_span *s,
			  const struct apply_target *target, struct err *e)
{
	const uint32_t id = s->source.connection->id;

	CHECK(!w->thread.is_running);
	const bool was_on_standby = w->copy.span.is_on_standby;

	w->index = s->to_index;
	value_buf_set(&w->encoded, s->span);
	w->copy = (struct span_copy){.from = &w->from,
				     .target = target,
				     .source_side = s->source_side};
	int error = pg_span_read(&w->copy.span, value_buf_view(&w->encoded), e);

	if (!error && w->connection_id == id && pg_session_is_open(&w->from) &&
	    w->copy.span.is_on_standby == was_on_standby)
		return 0;
	/* A new session gets the current password. */
	close_source(w);
	if (!error)
		error = pg_options_read(&w->options, &s->source, e);
	if (error)
		return error;
	w->connection_id = id;
	/* If the option has been removed, the primary refuses the snapshot. */
	if (w->copy.span.is_on_standby && w->options.standby.text[0])
		w->options = pg_options_of_standby(&w->options);
	return 0;
}

int pg_span_worker_connect(struct span_worker *w, const struct wait_bell *bell,
			   struct err *e)
{
	const struct session_spec spec = {.options = &w->options,
					  .bell = bell,
					  .kind = SESSION_PLAIN,
					  .name = "synod:load",
					  .is_local = true};
	const int error = pg_session_is_open(&w->from)
				  ? 0
				  : pg_session_open(&w->from, &spec, e);

	w->from.bell = bell;
	w->from.silent_ms = CONNECTOR_LONG_CALL_MS;
	return error;
}

/* -- the worker's thread --------------------------------------------------- */
static void enter_stage(struct span_worker *w, enum span_stage stage)
{
	atomic_store(&w->stage, stage);
	wait_bell_ring(w->news);
}

static void note_slow(void *ctx)
{
	struct span_worker *w = ctx;

	atomic_store(&w->is_slow, true);
}

static int copy_rows(struct span_worker *w)
{
	if (pg_span_copy_begin(&w->copy, &w->why))
		return 0;
	const int error = pg_session_run(&w->to->session, "begin", &w->why);

	return error ? error : pg_span_copy_run(&w->copy, &w->why);
}

static bool find_source_session(struct span_worker *w)
{
	const bool must_ask = w->is_optional && !pg_session_is_open(&w->from);

	if (pg_span_worker_connect(w, &w->cancel, &w->why))
		return false;
	if (!must_ask || pg_connections_spare(&w->from, &w->why) > 0)
		return true;
	pg_session_close(&w->from);
	return false;
}

static void *run_worker(void *ctx)
{
	struct span_worker *w = ctx;

	progress_watch(&w->moved_us);
	w->result = 0;
	if (!find_source_session(w)) {
		enter_stage(w, SPAN_STAGE_NO_SESSION);
		return NULL;
	}
	enter_stage(w, SPAN_STAGE_COPYING);
	w->result = copy_rows(w);
	/* The source's lock does not wait for the span's turn to commit. */
	pg_span_copy_end(&w->copy);
	enter_stage(w, SPAN_STAGE_DONE);
	return NULL;
}

/* -- the task's thread ----------------------------------------------------- */
static int open_target(struct span_worker *w, struct apply_handle *h,
		       struct err *e)
{
	if (w->to)
		return 0;
	const int error = pg_apply_open_extra(h, &w->to, e);

	return error ? error
		     : pg_session_runf(&w->to->session, e,
				       "set lock_timeout = %d", APPLY_LOCK_MS);
}

int pg_span_worker_start(struct span_worker *w, struct apply_handle *h,
			 struct wait_bell *news, struct err *e)
{
	int error = w->cancel.fd > 0 ? 0 : wait_bell_open(&w->cancel, e);

	if (!error)
		error = open_target(w, h, e);
	if (error)
		return error;
	struct session *to = &w->to->session;

	to->bell = &w->cancel;
	to->silent_ms = CONNECTOR_LONG_CALL_MS;
	to->on_slow = note_slow;
	to->ctx = w;
	w->to_pid = PQbackendPID(to->conn);
	arena_clear(&w->to->arena);
	w->copy.to = w->to;
	w->news = news;
	atomic_store(&w->stage, pg_session_is_open(&w->from)
					? SPAN_STAGE_COPYING
					: SPAN_STAGE_CONNECTING);
	return thread_start(&w->thread, "span", run_worker, w, e);
}

void pg_span_worker_join(struct span_worker *w, struct apply_handle *h)
{
	thread_join(&w->thread);
	w->to->session.bell = &h->bell;
}

void pg_span_worker_cancel(struct span_worker *w)
{
	if (w->thread.is_running) {
		wait_bell_ring(&w->cancel);
		thread_join(&w->thread);
		wait_bell_close(&w->cancel); /* it may still be ringing */
	}
	if (w->to)
		pg_apply_close_extra(w->to);
	w->to = NULL;
}

void pg_span_worker_close(struct span_worker *w)
{
	pg_span_worker_cancel(w);
	close_source(w);
	wait_bell_close(&w->cancel);
	value_buf_free(&w->encoded);
}
