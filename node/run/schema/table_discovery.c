#include "node/run/schema/table_discovery.h"

#include <string.h>

#include "base/backoff.h"
#include "base/log.h"
#include "cluster/core/hold.h"
#include "cluster/core/migration.h"
#include "node/define/resolve/resolve.h"
#include "node/evolution/evolution.h"
#include "node/run/running.h"
#include "node/run/schema/evolver.h"
#include "node/run/schema/migration_pass.h"
#include "node/task/peer_progress.h"
#include "proto/level.h"

enum { BACKOFF_ROUNDS_MAX = 32 };
enum { RETRY_US = 1000 * 1000 }; /* after a concurrent revision */
enum { POLL_US = 200 * 1000, REPEATS_MAX = 20 };

static bool is_away(const struct view *view, const Synod__Definition__Sync *s,
		    uint32_t table_id)
{
	const struct tasks_pause *p =
		tasks_pause_of(&view->tasks, s->id, table_id);

	return p && evolve_is_away(p);
}

/* A side of a renamed table is stuck, perhaps because it has repeated the
 * rename. */
static bool awaits_rename(const struct view *view,
			  const Synod__Definition__Sync *s)
{
	for (size_t i = 0; view && i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];

		for (size_t j = 0; j < t->n_sides; j++)
			if (t->sides[j]->former[0] &&
			    (holds_targets(&view->tasks, t->id) ||
			     is_away(view, s, t->id)))
				return true;
	}
	return false;
}

static bool is_looked_at(const struct running *run,
			 const Synod__Definition__Sync *s)
{
	const struct view *view = run->runner.view;

	for (size_t i = 0; view && i < s->n_tables; i++)
		if (s->takes_tables || is_away(view, s, s->tables[i]->id))
			return true;
	return awaits_rename(view, s);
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

/* -- what came of it ------------------------------------------------------- */

static void on_joined(struct evolve_work *w, const struct err *e)
{
	struct running *run = w->run;
	struct joiner *j = &run->joiner;

	j->is_running = false;
	/* A migration that creates a table often alters others too. */
	if (e ? e->code == ERR_CHANGED || e->code == ERR_BUSY
	      : w->evolution.is_unfinished) {
		const bool has_progress = !e && w->evolution.definition;

		/* The other syncs must get their turns too. */
		if (++j->n_repeats < REPEATS_MAX) {
			j->sync_id--;
			j->due_us = ground_now_us(run->ground) +
				    (has_progress ? POLL_US / 10 : RETRY_US);
			return;
		}
	}
	j->n_repeats = 0;
	if (e)
		log_event(
			LOG_WARN, "tables_not_joined",
			"why=%s next=\"new tables were not added to their sync; "
			"Synod retries, so fix the cause if this recurs\"",
			LOG_Q(e->text));
	j->n_failed = e ? j->n_failed + 1 : 0;
	j->due_us = ground_now_us(run->ground) +
		    rest_us(run) *
			    backoff_delay(1, BACKOFF_ROUNDS_MAX, j->n_failed);
}

/* -- the turn -------------------------------------------------------------- */

/* A target that has repeated a rename does not wait for the next round. */
static void hurry_rename(struct running *run)
{
	const struct view *view = run->runner.view;
	const Synod__Definition__Definition *d =
		catalog_definition(runner_catalog(run));
	uint64_t seen = catalog_revision(runner_catalog(run));

	for (size_t i = 0; i < view->tasks.n_holds; i++)
		if (view->tasks.holds[i].code)
			seen += view->tasks.holds[i].version;
	for (size_t i = 0; d && seen != run->joiner.seen && i < d->n_syncs;
	     i++) {
		if (!awaits_rename(view, d->syncs[i]))
			continue;
		run->joiner.sync_id = d->syncs[i]->id - 1;
		run->joiner.due_us = 0;
	}
	run->joiner.seen = seen;
}

/* Data migrations often set a sequence to the table's highest key. */
static bool needs_ranges(const struct running *run,
			 const Synod__Definition__Sync *s)
{
	for (size_t i = 0;
	     s->is_two_way && s->mirrored_id && i < s->n_connection_ids; i++) {
		const struct task *t =
			tasks_find(&run->runner.view->tasks,
				   task_apply_id(s->id, s->connection_ids[i]));

		if (t && t->code == ERR_EXISTS)
			return true;
	}
	return false;
}

/* The migrators see new tables sooner than the next round would. */
static void read_tables_digest(const struct kv *kv, void *ctx)
{
	struct running *run = ctx;
	const Synod__Definition__Definition *d =
		catalog_definition(runner_catalog(run));
	uint64_t digest = 0;
	unsigned n = 0;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (mirror_origin_id(d->syncs[i]))
			digest += migration_tables_digest(kv, d->syncs[i]) +
				  needs_ranges(run, d->syncs[i]);
	if (digest == run->joiner.tables_digest)
		return;
	for (size_t i = 0; d && i < d->n_syncs; i++)
		n += is_looked_at(run, d->syncs[i]);
	run->joiner.tables_digest = digest;
	run->joiner.n_hurried = n;
}

struct dropped_reading {
	struct running *run;
	const Synod__Definition__Sync *sync;
	struct evolve_request *ask;
};

static bool has_migrated(const struct kv *kv, uint32_t task_id,
			 uint32_t table_id)
{
	Synod__Command__Migration *m = migration_read(kv, task_id);
	bool is_listed = false;

	for (size_t i = 0; m && i < m->n_dropped_ids; i++)
		is_listed |= m->dropped_ids[i] == table_id;
	migration_record_free(m);
	return is_listed;
}

/* The pause has opened a hold after the table's last change. If the pause lets
 * that hold be released, the target must have passed its end. */
static bool has_last_rows(const struct running *run, uint32_t task_id,
			  uint32_t table_id)
{
	const struct view *view = run->runner.view;
	const struct hold *h = holds_find(&view->tasks, task_id, table_id);
	const uint64_t reached = peers_reached(&view->tasks, task_id);

	if (holds_is_paused(&view->tasks, view->catalog, table_id))
		return h && !h->code && reached >= hold_last(h)->index;
	return run->ground->members.level >= LEVEL_COMPLETE_LOG &&
	       !hold_is_pending(h, reached);
}

/* A target that keeps a dropped table must first get its last rows. */
static bool has_finished(const struct kv *kv, const struct dropped_reading *r,
			 uint32_t target_id, uint32_t table_id)
{
	const uint32_t task_id = task_apply_id(r->sync->id, target_id);
	const struct connector *k = connectors_find(
		catalog_connection(runner_catalog(r->run), target_id)->type);
	const bool has_rows = has_last_rows(r->run, task_id, table_id);

	if (k && !k->alter.read)
		return has_rows;
	return has_migrated(kv, task_id, table_id) &&
	       (has_rows || r->sync->mirrored_id);
}

/* Where partitions are captured as tables, dropping one is routine. */
static bool follows_drops(struct running *run, const Synod__Definition__Sync *s)
{
	const Synod__Definition__Connection *k =
		catalog_connection(runner_catalog(run), s->connection_ids[0]);

	for (size_t i = 0; !s->is_two_way && i < k->n_options; i++)
		if (strcmp(k->options[i]->name, "partitions") == 0 &&
		    strcmp(k->options[i]->value, "tables") == 0)
			return true;
	return mirror_origin_id(s) != 0;
}

static void read_dropped(const struct kv *kv, void *ctx)
{
	const struct dropped_reading *r = ctx;
	const Synod__Definition__Sync *s = r->sync;

	for (size_t i = 0; i < s->n_tables; i++) {
		const uint32_t id = s->tables[i]->id;
		const struct tasks_pause *p =
			tasks_pause_of(&r->run->runner.view->tasks, s->id, id);
		bool is_finished = p && p->blind &&
				   (!evolve_is_away(p) ||
				    migration_is_drop_final(r->run, p));

		for (size_t j = !s->is_two_way;
		     is_finished && j < s->n_connection_ids; j++)
			is_finished =
				s->connection_ids[j] == mirror_origin_id(s) ||
				has_finished(kv, r, s->connection_ids[j], id);
		if (is_finished)
			capture_tables_add(evolve_is_away(p) ? &r->ask->dropped
							     : &r->ask->stopped,
					   id);
	}
}

static bool is_due(struct running *run)
{
	struct joiner *j = &run->joiner;
	const int64_t now_us = ground_now_us(run->ground);

	hurry_rename(run);
	if (now_us >= j->poll_us) {
		j->poll_us = now_us + POLL_US;
		state_read(run->ground->state, read_tables_digest, run);
	}
	if (!j->n_hurried || j->n_repeats)
		return now_us >= j->due_us;
	j->n_hurried--;
	return true;
}

void joiner_turn(struct running *run)
{
	struct joiner *j = &run->joiner;

	if (j->is_running || !ground_leads(run->ground) || !run->runner.view ||
	    !is_due(run))
		return;
	j->due_us = ground_now_us(run->ground) + (int64_t)LIMIT_JOIN_MS * 1000;
	if (catalog_revision(runner_catalog(run)) == 0)
		return;
	const Synod__Definition__Sync *s = next_sync(
		run, catalog_definition(runner_catalog(run)), j->sync_id);
	if (!s)
		return;
	struct evolve_request ask = {.table_id = s->tables[0]->id,
				     .goal = EVOLVE_JOIN};

	for (size_t i = 0; i < s->n_tables; i++) {
		const struct tasks_pause *p = tasks_pause_of(
			&run->runner.view->tasks, s->id, s->tables[i]->id);

		if (!p || !p->blind)
			capture_tables_add(&ask.captured, s->tables[i]->id);
	}
	if (follows_drops(run, s))
		state_read(run->ground->state, read_dropped,
			   &(struct dropped_reading){run, s, &ask});
	ask.needs_ranges = needs_ranges(run, s);
	struct evolve_work *w = evolve_work_new(run, &ask);
	w->ended = on_joined;
	j->sync_id = s->id;
	j->is_running = true;
	evolve_work_start(w, &run->ground->definer);
}
