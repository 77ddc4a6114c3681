#include "tests/e2e/scribe.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/rng.h"
#include "base/thread.h"
#include "tests/e2e/stage.h"

enum { SCRIBE_PAUSE_MS = 8 };

struct scribe {
	struct scribe_spec plan;
	struct side side;
	struct side_link *link;
	struct thread thread;
	struct rng rng;
	struct scribe_write *writes;
	atomic_size_t n;
	atomic_bool is_stopping;
};

/* It looks first, as applications do. */
static int write_row(struct scribe *s, struct scribe_write *w, struct err *e)
{
	const bool is_file = s->side.kind == SIDE_SQLITE;
	char sql[128];
	int64_t found;

	(void)snprintf(sql, sizeof sql, "SELECT n FROM book WHERE id = %u%s",
		       w->id, is_file ? "" : " FOR UPDATE");
	int rc = side_run(s->link, is_file ? "BEGIN IMMEDIATE" : "BEGIN", e);
	if (rc == 0)
		rc = side_number(s->link, sql, &found, e);
	if (rc && rc != ERR_NOTFOUND)
		return rc;
	if (rc == 0 && rng_below(&s->rng, 4) == 0)
		w->n = 0;
	if (w->n == 0)
		(void)snprintf(sql, sizeof sql,
			       "DELETE FROM book WHERE id = %u", w->id);
	else
		(void)snprintf(
			sql, sizeof sql,
			rc ? "INSERT INTO book (n, id) VALUES (%" PRId64 ", %u)"
			   : "UPDATE book SET n = %" PRId64 " WHERE id = %u",
			w->n, w->id);
	return side_run(s->link, sql, e);
}

static int transact(struct scribe *s, struct err *e)
{
	const unsigned range =
		rng_below(&s->rng, 8) ? s->plan.nth : SCRIBE_SIDES;
	struct scribe_write w = {.id = range * SCRIBE_KEYS};
	char sql[128];

	w.id += (unsigned)rng_below(&s->rng, SCRIBE_KEYS);
	w.n = 1 + (int64_t)rng_below(&s->rng, INT64_MAX);
	(void)snprintf(sql, sizeof sql,
		       "UPDATE book SET n = %zu WHERE id = %" PRId64, s->n + 1,
		       s->plan.tally_id);
	int rc = write_row(s, &w, e);
	if (rc == 0 && s->plan.tally_id)
		rc = side_run(s->link, sql, e);
	if (rc)
		return rc;
	rc = side_run(s->link, "COMMIT", e);
	if (rc != ERR_BUSY) {
		s->writes = mem_grow(s->writes, (s->n + 1) * sizeof w);
		s->writes[s->n] = w;
		s->n++;
	}
	return rc && rc != ERR_BUSY ? ERR_NETWORK : rc;
}

static void *run(void *ctx)
{
	struct scribe *s = ctx;
	struct err e = {0};

	while (!s->is_stopping) {
		int rc = transact(s, &e);
		if (rc && rc != ERR_BUSY && rc != ERR_DATA)
			break;
		if (rc)
			(void)side_run(s->link, "ROLLBACK", &e);
		stage_nap_ms((long)rng_below(&s->rng, SCRIBE_PAUSE_MS));
	}
	return NULL;
}

struct scribe *scribe_start(const struct scribe_spec *plan)
{
	struct scribe *s = mem_zero(1, sizeof *s);
	struct err e = {0};

	s->plan = *plan;
	s->side = *plan->side;
	s->link = link_dial(&s->side);
	rng_init(&s->rng, plan->seed);
	if (thread_start(&s->thread, "scribe", run, s, &e))
		fail_msg("%s", e.text);
	return s;
}

void scribe_await(struct scribe *s, size_t n)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (n += s->n; s->n < n; stage_nap_ms(1))
		if (stage_now_ms() > until)
			fail_msg("the application of %s stands still",
				 s->side.name);
}

const struct scribe_write *scribe_stop(struct scribe *s, size_t *n)
{
	s->is_stopping = true;
	thread_join(&s->thread);
	side_hang_up(s->link);
	*n = s->n;
	return s->writes;
}

void scribe_free(struct scribe *s)
{
	free(s->writes);
	free(s);
}
