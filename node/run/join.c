#include "node/run/join.h"

#include "base/log.h"
#include "node/run/evolve.h"
#include "node/run/running.h"

enum { FAILED_MAX = 5 }; /* then every 32nd time */

/* Has a database a table of it no more under its name? Perhaps all have it
 * under another one. */
static bool has_away(const struct running *run,
		     const Synod__Definition__Sync *s)
{
	const struct view *view = run->runner.view;

	for (size_t i = 0; view && i < view->tasks.n_pauses; i++)
		if (view->tasks.pauses[i].sync_id == s->id &&
		    evolve_is_away(&view->tasks.pauses[i]))
			return true;
	return false;
}

static bool is_looked_at(const struct running *run,
			 const Synod__Definition__Sync *s)
{
	return s->n_tables > 0 && (s->takes_tables || has_away(run, s));
}

/* Each sync has its turn within LIMIT_JOIN_MS. */
static int64_t rest_us(struct running *run)
{
	const Synod__Definition__Definition *d =
		catalog_definition(runner_catalog(run));
	int64_t n_syncs = 0;

	for (size_t i = 0; i < d->n_syncs; i++)
		n_syncs += is_looked_at(run, d->syncs[i]);
	return (int64_t)LIMIT_JOIN_MS * 1000 / (n_syncs ? n_syncs : 1);
}

/* The one behind the last that was looked at; NULL: there is nothing to look
 * for. */
static const Synod__Definition__Sync *
next_sync(const struct running *run, const Synod__Definition__Definition *d,
	  uint32_t last)
{
	const Synod__Definition__Sync *first = NULL;

	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *s = d->syncs[i];
		if (!is_looked_at(run, s))
			continue;
		if (s->id > last)
			return s;
		first = first ? first : s;
	}
	return first;
}

/* -- what came of it --------------------------------------------------------
 */

static void end(struct running *run, bool is_failed)
{
	struct joiner *j = &run->joiner;

	j->is_running = false;
	j->n_failed = !is_failed                 ? 0
		      : j->n_failed < FAILED_MAX ? j->n_failed + 1
						 : FAILED_MAX;
	j->due_us = ground_now_us(run->ground) + (rest_us(run) << j->n_failed);
}

static void failed(struct evolve_work *w, const struct err *e)
{
	log_event(LOG_WARN, "tables_not_joined", "why=%s", LOG_Q(e->text));
	end(w->run, true);
	evolve_work_free(w);
}

static void proposed(void *room, void *ctx, int code, uint64_t index)
{
	struct running *run = room;
	struct evolve_work *w = ctx;
	const char *why = deeds_refusal(run->ground);
	struct err e = {0};

	if (code) {
		err_set(&e, code, "%s", why[0] ? why : err_sentence(code));
		failed(w, &e);
		return;
	}
	evolve_work_say(w);
	end(run, false);
	evolve_work_free(w);
}

static void worked(struct job *job)
{
	struct evolve_work *w = (struct evolve_work *)job;
	const struct evolve_revision revision = {.author = "synod",
						 .deed = {proposed, w->run, w}};
	struct err e = {0};

	if (w->code) {
		failed(w, &w->e);
	} else if (!w->evolution.definition) {
		end(w->run, false);
		evolve_work_free(w);
	} else if (evolve_work_propose(w, &revision, &e)) {
		failed(w, &e);
	}
}

static void dropped(struct job *job)
{
	evolve_work_free((struct evolve_work *)job);
}

/* -- the turn ----------------------------------------------------------------
 */

void joiner_turn(struct running *run)
{
	struct joiner *j = &run->joiner;

	if (j->is_running || !ground_leads(run->ground) ||
	    ground_now_us(run->ground) < j->due_us)
		return;
	j->due_us = ground_now_us(run->ground) + (int64_t)LIMIT_JOIN_MS * 1000;
	if (catalog_revision(runner_catalog(run)) == 0)
		return;
	const Synod__Definition__Sync *s = next_sync(
		run, catalog_definition(runner_catalog(run)), j->sync_id);
	if (!s)
		return;
	const struct evolve_ask ask = {.table_id = s->tables[0]->id,
				       .goal = EVOLVE_JOIN};
	struct evolve_work *w = evolve_work_new(run, &ask);
	w->job.done = worked;
	w->job.drop = dropped;
	j->sync_id = s->id;
	j->is_running = true;
	worker_give(&run->ground->definer, &w->job);
}
