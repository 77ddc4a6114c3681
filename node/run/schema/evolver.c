#include "node/run/schema/evolver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/core/definition.h"
#include "cluster/core/scrub.h"
#include "node/run/log_next.h"
#include "node/run/running.h"
#include "node/run/schema/reshaper.h"
#include "proto/codec.h"

enum {
	RETRY_US = 200 * 1000,
	COMMIT_TIMEOUT_US = 2 * 1000 * 1000,
	/* Nothing had to be done: not asked again before. */
	REST_US = 1000 * 1000
};

enum case_state {
	CASE_WANTED,
	CASE_RUNS,
	CASE_DONE,   /* what was missing is in force */
	CASE_REFUSED /* e says why */
};

struct evolver_case {
	uint32_t table_id;
	enum case_state state;
	int64_t due_us;   /* wanted: not before; done: good until */
	bool is_reported; /* done: a capture was told to open anew */
	char column[ERR_COLUMN_MAX];
	struct err e;
};

int evolver_open(struct running *run, struct err *e)
{
	struct evolver *v = &run->evolver;

	CHECK(pthread_mutex_init(&v->lock, NULL) == 0);
	thread_cond_init(&v->committed);
	v->is_open = true;
	const int rc =
		worker_open(&v->worker, "evolver", &run->ground->mailbox, e);

	return rc ? rc : reshaper_open(run, e);
}

void evolver_close(struct running *run)
{
	struct evolver *v = &run->evolver;

	if (!v->is_open)
		return;
	worker_close(&v->worker);
	reshaper_close(run);
	pthread_cond_destroy(&v->committed);
	pthread_mutex_destroy(&v->lock);
	free(v->cases);
	*v = (struct evolver){0};
}

/* -- asked by captures ----------------------------------------------------- */
static struct evolver_case *find_case(struct evolver *v, uint32_t table_id)
{
	for (size_t i = 0; i < v->n; i++)
		if (v->cases[i].table_id == table_id)
			return &v->cases[i];
	return NULL;
}

static void want_case(struct evolver *v, const struct evolver_question *q)
{
	struct evolver_case *c = find_case(v, q->was->id);

	if (!c) {
		v->cases = mem_grow(v->cases, (v->n + 1) * sizeof(*v->cases));
		c = &v->cases[v->n++];
	}
	*c = (struct evolver_case){.table_id = q->was->id};
	snprintf(c->column, sizeof(c->column), "%s", q->column);
}

/* The table in force is another one than the task knows: it is told to stop
 * in a moment. */
static bool is_stale(struct running *run, const Synod__Definition__Table *was)
{
	struct view *view = decided_view(&run->ground->machine.decided);
	const struct catalog_table *t =
		view ? catalog_table(view->catalog, was->id) : NULL;
	bool is = !t || !t->is_current ||
		  !definition_same(&t->table->base, &was->base);

	view_unref(view);
	return is;
}

static int answer_case(struct evolver *v, const struct evolver_question *q,
		       int64_t now_us, struct err *e)
{
	struct evolver_case *c = find_case(v, q->was->id);

	/* What was done for one column has not made another one wider. */
	if (!c ||
	    (c->state == CASE_DONE &&
	     (now_us >= c->due_us || strcmp(c->column, q->column) != 0))) {
		want_case(v, q);
		return 0;
	}
	if (c->state == CASE_REFUSED) {
		struct err why = c->e;
		*c = v->cases[--v->n];
		return err_copy(e, &why);
	}
	if (c->state != CASE_DONE || c->is_reported)
		return 0;
	c->is_reported = true;
	return 1;
}

int evolver_ask(struct running *run, const struct evolver_question *q,
		struct err *e)
{
	struct evolver *v = &run->evolver;

	if (is_stale(run, q->was))
		return 0;
	pthread_mutex_lock(&v->lock);
	int rc = answer_case(v, q, ground_now_us(run->ground), e);
	pthread_mutex_unlock(&v->lock);
	if (rc == 0)
		ground_wake(run->ground);
	return rc;
}

/* -- asked by workers ------------------------------------------------------ */
bool evolver_is_current(struct running *run, const Synod__Definition__Table *t)
{
	struct evolver *v = &run->evolver;
	const int64_t deadline_us = thread_now_us() + COMMIT_TIMEOUT_US;

	/* The event loop has stopped, so nothing can commit. */
	if (worker_is_closing(&run->ground->definer))
		return false;
	pthread_mutex_lock(&v->lock);
	const uint64_t check = ++v->n_checks;

	ground_wake(run->ground);
	while (v->n_committed < check && thread_now_us() < deadline_us)
		(void)thread_wait_until(&v->committed, &v->lock, deadline_us);
	pthread_mutex_unlock(&v->lock);
	/* A late commit proves nothing: the node may have been frozen since. */
	return thread_now_us() < deadline_us && !is_stale(run, t);
}

static void on_check_decided(void *room, void *ctx, int code, uint64_t index)
{
	struct evolver *v = room;

	if (!v->is_open)
		return;
	pthread_mutex_lock(&v->lock);
	v->is_proposing = false;
	if (code == 0)
		v->n_committed = v->n_proposed;
	pthread_cond_broadcast(&v->committed);
	pthread_mutex_unlock(&v->lock);
}

/* Any entry would do. An empty Tidy is harmless at every feature version. */
static void propose_check(struct running *run)
{
	struct evolver *v = &run->evolver;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	struct err e = {0};

	pthread_mutex_lock(&v->lock);
	const uint64_t n_checks = v->n_checks;

	pthread_mutex_unlock(&v->lock);
	if (v->is_proposing || v->n_proposed == n_checks)
		return;
	v->n_proposed = n_checks;
	v->is_proposing = true;
	codec_wrap(&command.base, &tidy.base);
	if (submissions_propose(run->ground, &command,
				(struct submission){on_check_decided, v, NULL},
				&e))
		v->is_proposing = false;
}

/* -- what came of it ------------------------------------------------------- */
static void settle_case(struct running *run, uint32_t table_id,
			enum case_state state, const struct err *e)
{
	struct evolver *v = &run->evolver;
	int64_t now_us = ground_now_us(run->ground);

	pthread_mutex_lock(&v->lock);
	struct evolver_case *c = find_case(v, table_id);
	if (c) {
		c->state = state;
		c->is_reported = false;
		c->due_us =
			now_us + (state == CASE_WANTED ? RETRY_US : REST_US);
		if (e)
			c->e = *e;
	}
	pthread_mutex_unlock(&v->lock);
}

static const char *next_for_schema_change(const struct catalog_table *t,
					  char out[LOG_QUOTE_MAX])
{
	(void)snprintf(
		out, LOG_QUOTE_MAX,
		"the table is paused; "
		"review the change with synodctl schema show %u, "
		"then accept it with synodctl schema approve %u, "
		"or correct the table in the database and run: synodctl sync resume %.200s --table %.400s",
		t->table->id, t->table->id, SHELL_Q(t->sync->name),
		SHELL_Q(t->table->name));
	return out;
}

static void log_failure(const struct evolve_work *w, const struct err *e)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(w->run), w->ask.table_id);
	char buf[LOG_QUOTE_MAX];
	const char *next = "synodctl status  # Synod retries automatically";

	if (!t)
		next = "synodctl status";
	else if (e->code == ERR_SCHEMA)
		next = next_for_schema_change(t, buf);
	else if (!evolve_is_transient(e->code))
		next = log_next_paused(t, buf);
	log_event(LOG_WARN, "schema_not_evolved",
		  "table=%u name=%s why=%s next=%s", w->ask.table_id,
		  LOG_Q(t ? t->table->name : ""),
		  LOG_Q(SCRUB(runner_catalog(w->run), e)), LOG_Q(next));
}

static void on_evolved(struct evolve_work *w, const struct err *e)
{
	enum case_state state = CASE_DONE;

	if (e) {
		log_failure(w, e);
		state = evolve_is_transient(e->code) ? CASE_WANTED
						     : CASE_REFUSED;
	}
	settle_case(w->run, w->ask.table_id, state, e);
}

static enum evolve_goal goal_of(struct running *run, uint32_t table_id)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(run), table_id);

	return t && t->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW
		       ? EVOLVE_FOLLOW
		       : EVOLVE_PROPAGATE;
}

static void begin_case(struct running *run, uint32_t table_id,
		       const char *column)
{
	const struct evolve_request ask = {.table_id = table_id,
					   .goal = goal_of(run, table_id),
					   .column = column,
					   .is_halted = true};
	struct evolve_work *w = evolve_work_new(run, &ask);

	if (!w)
		return;
	w->ended = on_evolved;
	evolve_work_start(w, &run->evolver.worker);
}

void evolver_turn(struct running *run)
{
	struct evolver *v = &run->evolver;
	int64_t now_us = ground_now_us(run->ground);
	char column[ERR_COLUMN_MAX];

	propose_check(run);
	reshaper_turn(run);
	for (size_t i = 0;; i++) {
		uint32_t table_id = 0;
		pthread_mutex_lock(&v->lock);
		bool is_end = i >= v->n;
		if (!is_end && v->cases[i].state == CASE_WANTED &&
		    now_us >= v->cases[i].due_us) {
			v->cases[i].state = CASE_RUNS;
			table_id = v->cases[i].table_id;
			snprintf(column, sizeof(column), "%s",
				 v->cases[i].column);
		}
		pthread_mutex_unlock(&v->lock);
		if (is_end)
			return;
		if (table_id)
			begin_case(run, table_id, column);
	}
}
