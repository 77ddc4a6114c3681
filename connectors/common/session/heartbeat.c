#include "connectors/common/session/heartbeat.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/thread.h"
#include "proto/definition.pb-c.h"

enum {
	INTERVAL_MAX_MS = 7 * 24 * 3600 * 1000,
	RETRY_MS = 1000,
	WARN_MS = 60000
};

struct heartbeat_query {
	struct heartbeat_session session;
	char *connection, *sql;
	int64_t interval_ms;
	struct thread thread;
	struct wait_bell bell;
	atomic_bool is_stopping, has_news;
	pthread_mutex_t lock;
	struct err warning; /* Guarded by lock. No text: the query works. */
};

/* 0: it is not valid. */
static int64_t read_interval_ms(const struct option_source *options)
{
	int64_t us = 0;

	return option_duration(option_find(options, "heartbeat_interval"),
			       &us) &&
			       us / 1000 <= INTERVAL_MAX_MS
		       ? us / 1000
		       : 0;
}

int heartbeat_query_check(const struct option_source *options, struct err *e)
{
	if (read_interval_ms(options) > 0)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"option heartbeat_interval must be a duration from 1ms to 7d, such as 10s");
}

static void set_warning(struct heartbeat_query *q, const struct err *failure)
{
	pthread_mutex_lock(&q->lock);
	q->warning.text[0] = 0;
	if (failure)
		(void)snprintf(q->warning.text, sizeof q->warning.text,
			       "heartbeat_query failed: %.300s", failure->text);
	pthread_mutex_unlock(&q->lock);
	atomic_store(&q->has_news, true);
}

void heartbeat_query_report(struct heartbeat_query *q,
			    const struct capture_callbacks *callbacks)
{
	if (!q || !callbacks->report || !atomic_exchange(&q->has_news, false))
		return;
	pthread_mutex_lock(&q->lock);
	const struct err warning = q->warning;
	pthread_mutex_unlock(&q->lock);
	callbacks->report(callbacks->ctx, warning.text[0] ? &warning : NULL,
			  "check heartbeat_query and the user's privileges; "
			  "capture continues");
}

static void *run_queries(void *ctx)
{
	struct heartbeat_query *q = ctx;
	int64_t warn_at_ms = 0;

	thread_be_patient();
	while (!atomic_load(&q->is_stopping)) {
		struct pollfd nothing = {.fd = -1};
		struct err e = {0};
		const int rc =
			q->session.run(q->session.ctx, q->sql, &q->bell, &e);

		if (atomic_load(&q->is_stopping))
			break;
		set_warning(q, rc ? &e : NULL);
		if (rc && wait_now_ms() >= warn_at_ms) {
			warn_at_ms = wait_now_ms() + WARN_MS;
			log_event(
				LOG_WARN, "heartbeat_query_failed",
				"connection=%s error=%s next=\"check heartbeat_query and the user's privileges\"",
				q->connection, LOG_Q(e.text));
		}
		(void)wait_for_socket(&nothing, &q->bell,
				      rc && q->interval_ms < RETRY_MS
					      ? RETRY_MS
					      : q->interval_ms,
				      NULL);
	}
	return NULL;
}

int heartbeat_query_start(const struct option_source *options,
			  struct heartbeat_session session,
			  struct heartbeat_query **out, struct err *e)
{
	const char *sql = option_find(options, "heartbeat_query");

	if (!sql || !*sql) {
		session.close(session.ctx);
		return 0;
	}
	struct heartbeat_query *q = mem_zero(1, sizeof *q);

	pthread_mutex_init(&q->lock, NULL);
	q->session = session;
	q->connection = mem_strdup(options->target->connection->name);
	q->sql = mem_strdup(sql);
	q->interval_ms = read_interval_ms(options);
	int rc = wait_bell_open(&q->bell, e);

	rc = rc ? rc : thread_start(&q->thread, "heartbeat", run_queries, q, e);
	if (rc)
		heartbeat_query_stop(q);
	else
		*out = q;
	return rc;
}

void heartbeat_query_stop(struct heartbeat_query *q)
{
	if (!q)
		return;
	atomic_store(&q->is_stopping, true);
	if (q->thread.is_running)
		wait_bell_ring(&q->bell);
	thread_join(&q->thread);
	q->session.close(q->session.ctx);
	wait_bell_close(&q->bell);
	pthread_mutex_destroy(&q->lock);
	free(q->connection);
	free(q->sql);
	free(q);
}
