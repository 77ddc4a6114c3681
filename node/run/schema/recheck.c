#include "node/run/schema/recheck.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/log.h"
#include "cluster/core/command.h"
#include "cluster/core/hold.h"
#include "connectors/common/table/reshape.h"
#include "node/evolution/evolution.h"
#include "node/run/running.h"
#include "node/run/schema/evolver.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	/* Between two looks; both have to find the table whole: whoever makes
	 * it anew may still be filling it. */
	LOOK_US = 2 * 1000 * 1000,
	/* At one look for columns that have come everywhere. */
	COLUMN_TABLES = 16,
	LOOK_MAX_US = 1024 * 1000 * 1000,
	IDLE_MAX = 21, /* that between two rounds doubles with every third */
	REUSED_IDLE_MAX = 9, /* the limit if a column name was reused */
	/* Whether a right is there shows when it is used: so long whoever has
	 * to grant it is given at least. */
	RIGHT_US = 30 * 1000 * 1000,
	URGENT_REST_US = 30 * 1000 * 1000,
};

struct regain_try {
	uint32_t table_id;
	unsigned n;
	int64_t due_us;
};

struct regain_seen {
	uint32_t table_id;
	bool is_whole;
};

struct item {
	struct evolve_work *work;
	uint32_t sync_id; /* of a table that is paused; else 0 */
};

struct looking {
	struct job job; /* first */
	struct running *run;
	struct item *items;
	size_t n, n_looked;
	struct evolve_work *revision; /* taken from the items; or NULL */
};

static void free_looking(struct job *job)
{
	struct looking *l = (struct looking *)job;

	for (size_t i = 0; i < l->n; i++)
		evolve_work_free(l->items[i].work);
	evolve_work_free(l->revision);
	free(l->items);
	free(l);
}

/* -- on the definer -------------------------------------------------------- */
static bool has_definition(const struct evolve_work *w)
{
	return w->evolution.definition && !w->code;
}

/* A revision restarts tasks and outdates all other results. So the tables of a
 * migration share one, and the look ends when that can take no more. */
static void look_at_tables(struct job *job)
{
	struct looking *l = (struct looking *)job;

	for (size_t n = 0; l->n_looked < l->n && n < COLUMN_TABLES;) {
		struct item *item = &l->items[l->n_looked++];

		if (!l->revision)
			item->work->job.run(&item->work->job);
		else if (!evolve_work_extend(item->work, l->revision))
			continue;
		if (!has_definition(item->work))
			continue;
		l->revision = item->work;
		item->work = NULL;
		n++;
		if (!evolve_work_is_combinable(l->revision))
			return;
	}
}

/* -- tables that go on ----------------------------------------------------- */
/* All its sides have it as it is declared. */
static bool is_whole(const struct evolve_work *w)
{
	const struct evolution *v = &w->evolution;

	return !w->code && v->n_lines == 0 && v->n_ddl == 0 && !v->is_another &&
	       !v->is_partial;
}

static struct regain_seen last_seen(const struct regainer *r, uint32_t table_id)
{
	for (size_t i = 0; i < r->n_seen; i++)
		if (r->seen[i].table_id == table_id)
			return r->seen[i];
	return (struct regain_seen){.table_id = table_id};
}

/* The column that it lacked is there again, and no revision says that all sides
 * did the same: it may have lost what it held, and a person knows. */
static bool is_made_anew(struct running *run, const struct item *item)
{
	uint32_t id = item->work->ask.table_id;
	const struct catalog_table *t = catalog_table(runner_catalog(run), id);
	const struct view *view = run->runner.view;
	const struct tasks_pause *p =
		view ? tasks_pause_of(&view->tasks, item->sync_id, id) : NULL;

	if (!t || !p || p->code != ERR_SCHEMA || !p->column[0])
		return false;
	const Synod__Definition__Side *side = catalog_side(t, p->connection_id);
	bool is_live = false, was_followed = false;

	for (size_t i = 0; side && i < t->table->n_fields; i++) {
		const Synod__Definition__Field *f = t->table->fields[i];
		is_live |= strcmp(side->columns[i], p->column) == 0;
		was_followed |= (f->is_retired ||
				 (f->is_key && t->table->n_predecessor_ids)) &&
				strcmp(f->name, p->column) == 0;
	}
	return is_live && !was_followed;
}

static struct regain_try *find_try(struct regainer *r, uint32_t table_id)
{
	for (size_t i = 0; i < r->n_tries; i++)
		if (r->tries[i].table_id == table_id)
			return &r->tries[i];
	return NULL;
}

/* What else is in its way is seen when it goes on. */
static void note_try(struct regainer *r, uint32_t table_id, int64_t now_us)
{
	struct regain_try *t = find_try(r, table_id);

	if (!t) {
		r->tries =
			mem_grow(r->tries, (r->n_tries + 1) * sizeof *r->tries);
		t = &r->tries[r->n_tries++];
		*t = (struct regain_try){.table_id = table_id};
	}
	int64_t rest_us = backoff_delay(LOOK_US, LOOK_MAX_US, t->n);
	/* That it went well for so long was not for nothing. */
	t->n = now_us > t->due_us + 4 * rest_us ? 0 : t->n + 1;
	t->due_us = now_us + backoff_delay(LOOK_US, LOOK_MAX_US, t->n);
}

static void on_resumed(void *room, void *ctx, int code, uint64_t index)
{
	if (code)
		log_event(
			LOG_WARN, "table_not_resumed",
			"why=%s next=\"a paused table could not be resumed automatically; "
			"if synodctl status still lists it, run synodctl sync resume\"",
			LOG_Q(err_sentence(code)));
}

static void resume_table(struct running *run, uint32_t sync_id,
			 uint32_t table_id)
{
	Synod__Command__Pause body;
	Synod__Command__Command command;
	struct err e = {0};

	note_try(&run->regainer, table_id, ground_now_us(run->ground));
	synod__command__pause__init(&body);
	synod__command__command__init(&command);
	body.sync_id = sync_id;
	body.table_id = table_id;
	body.time_us = clock_wall_us(&run->ground->clock);
	codec_wrap(&command.base, &body.base);
	if (submissions_propose(run->ground, &command,
				(struct submission){on_resumed, run, NULL}, &e))
		on_resumed(run, NULL, e.code, 0);
}

/* -- what its sides have by now becomes the definition --------------------- */
static void on_followed(struct evolve_work *w, const struct err *e)
{
	/* Another one came first: the next look begins with that. */
	w->run->regainer.n_idle = 0;
	if (e)
		log_event(LOG_INFO, "table_not_followed", "why=%s",
			  LOG_Q(err_sentence(e->code)));
}

/* A side that could not be captured by the new key has to migrate first. */
static bool awaits_key(const struct evolve_work *w)
{
	const Synod__Definition__Table *t =
		lookup_any_table(w->current, w->ask.table_id);

	for (size_t i = 0; t && i < t->n_sides; i++)
		if (t->sides[i]->has_old_key &&
		    (w->ask.blind & catalog_bit(t->sides[i]->connection_id)))
			return true;
	return false;
}

/* It goes on when it is whole at two looks in a row. */
static struct regain_seen judge_paused(struct running *run,
				       const struct item *item)
{
	const struct evolve_work *w = item->work;
	struct regain_seen seen = last_seen(&run->regainer, w->ask.table_id);

	if (!is_whole(w) || awaits_key(w) || is_made_anew(run, item))
		return (struct regain_seen){0};
	if (seen.is_whole) {
		resume_table(run, item->sync_id, seen.table_id);
		return (struct regain_seen){0};
	}
	seen.is_whole = true;
	return seen;
}

static void on_looked(struct job *job)
{
	struct looking *l = (struct looking *)job;
	struct regainer *r = &l->run->regainer;
	struct regain_seen *seen = mem_zero(l->n + 1, sizeof *seen);
	size_t n = 0;
	const bool is_revised = l->revision != NULL;

	for (size_t i = 0; i < l->n_looked; i++) {
		const struct item *item = &l->items[i];

		if (item->sync_id && item->work && !has_definition(item->work))
			seen[n++] = judge_paused(l->run, item);
	}
	if (is_revised) {
		l->revision->ended = on_followed;
		evolve_work_finish(l->revision);
		l->revision = NULL;
	}
	free(r->seen);
	r->seen = seen;
	r->n_seen = n;
	r->is_running = false;
	/* Further tables may be waiting for their revision. */
	r->due_us = ground_now_us(l->run->ground) +
		    (is_revised ? LOOK_US / 10 : LOOK_US);
	free_looking(&l->job);
}

/* -- the turn -------------------------------------------------------------- */
static void add_table(struct looking *l, const struct catalog_table *t,
		      uint32_t sync_id)
{
	bool asks = sync_id &&
		    t->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
	const struct evolve_request ask = {.table_id = t->table->id,
					   .goal = asks ? EVOLVE_APPROVE
							: EVOLVE_FOLLOW,
					   .is_look = asks};

	for (size_t i = 0; i < l->n; i++)
		if (l->items[i].work->ask.table_id == ask.table_id)
			return;
	struct evolve_work *w = evolve_work_new(l->run, &ask);

	if (!w)
		return;
	l->items = mem_grow(l->items, (l->n + 1) * sizeof *l->items);
	l->items[l->n++] = (struct item){w, sync_id};
}

static bool may_have_right(const struct running *run,
			   const struct tasks_pause *p)
{
	return p->code == ERR_PERMISSION &&
	       clock_wall_us(&run->ground->clock) - p->time_us > RIGHT_US;
}

/* A lookup reads the referenced table as it is now, so it fails until capture
 * has reached the rename of its column. */
static bool has_renamed_reference(const Synod__Definition__Side *s)
{
	for (size_t i = 0; s && i < s->n_references; i++)
		if (s->references[i]->id->n_aliases ||
		    s->references[i]->by->n_aliases)
			return true;
	return false;
}

/* It may go on without a person: its database had it no more, or a column of it
 * was not what it had been, or a right is to come. */
static void add_paused(struct looking *l, const struct tasks_pause *p)
{
	struct running *run = l->run;
	const struct catalog_table *t =
		p->table_id ? catalog_table(runner_catalog(run), p->table_id)
			    : NULL;
	const struct regain_try *tried = find_try(&run->regainer, p->table_id);

	if (!t || !t->is_current ||
	    (tried && ground_now_us(run->ground) < tried->due_us))
		return;
	if (evolve_is_away(p) || may_have_right(run, p) ||
	    (p->code == ERR_SCHEMA &&
	     (p->column[0] || (p->connection_id && !p->blind) ||
	      has_renamed_reference(catalog_side(t, p->connection_id))) &&
	     t->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE))
		add_table(l, t, p->sync_id);
}

static bool has_column(const Synod__Definition__Side *s, const char *name)
{
	return lookup_is_synced(s, name) || lookup_is_ignored(s, name);
}

/* A one-way target has no stream that would report its migration. */
static bool waits_for_target(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *c =
				t->sides[i]->altered[j];

			if (c->pending || (!c->field && c->type))
				return true;
			for (size_t k = 0; c->field && k < t->n_sides; k++)
				if (!t->sides[k]->columns[c->field - 1][0])
					return true;
		}
	return false;
}

/* A column that some sides have, as far as is known, and some have not. */
static bool waits_for_column(const struct catalog_table *t)
{
	const Synod__Definition__Table *d = t->table;

	if (t->is_current &&
	    (waits_for_target(d) || (d->n_sides > 1 && d->sides[0]->n_waiting)))
		return true;
	if (!t->is_current ||
	    t->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		return false;
	for (size_t i = 0; i < d->n_sides; i++)
		for (size_t j = 1; j < d->sides[i]->n_ignored; j++)
			for (size_t k = 0; k < d->n_sides; k++)
				if (!has_column(d->sides[k],
						d->sides[i]->ignored[j]))
					return true;
	return false;
}

static bool has_reused_name(const struct catalog_table *t)
{
	const Synod__Definition__Table *d = t->table;

	for (size_t i = 0; t->is_current && i < d->n_sides; i++)
		for (size_t j = 0; j < d->n_fields; j++)
			if (reshaping_is_reused(d, d->sides[i], j))
				return true;
	return false;
}

/* The streams tell it sooner; but one of them may have nothing to tell. */
static void add_waiting(struct looking *l)
{
	struct running *run = l->run;
	struct regainer *r = &run->regainer;
	const struct catalog_table *t;
	size_t n_before = l->n;

	if (ground_now_us(run->ground) < r->columns_due_us)
		return;
	/* A column that one side has for itself waits for ever. */
	r->columns_due_us = ground_now_us(run->ground) +
			    backoff_delay(LOOK_US, LOOK_MAX_US, r->n_idle / 3);
	for (size_t i = 0; (t = catalog_at(runner_catalog(run), i)); i++) {
		const bool is_reused = has_reused_name(t);

		if (is_reused && r->n_idle >= REUSED_IDLE_MAX)
			r->n_idle = REUSED_IDLE_MAX;
		if (t->table->id <= r->last_id ||
		    !(is_reused || waits_for_column(t)))
			continue;
		add_table(l, t, 0);
		r->last_id = t->table->id;
		if (l->n - n_before == COLUMN_TABLES)
			return;
	}
	r->last_id = 0;
	r->n_idle += r->n_idle < IDLE_MAX;
}

/* Delivery waits, or will, until a target is altered or looked at. */
static bool is_urgent(const struct tasks *tasks,
		      const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];

		if (h->table_id == t->id && h->code == ERR_SCHEMA &&
		    hold_last(h)->is_held)
			return true;
	}
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *c =
				t->sides[i]->altered[j];

			if (c->state == COLUMN_STATE(EXPECTED) ||
			    c->state == COLUMN_STATE(NARROW))
				return true;
		}
	return false;
}

/* The longer nothing comes of it, the less often an ALTER asks for its lock. */
static void add_urgent(struct looking *l, const struct tasks *tasks)
{
	struct regainer *r = &l->run->regainer;
	const int64_t now_us = ground_now_us(l->run->ground);
	const int64_t rest_us = (now_us - r->revised_us) / 8;
	const struct catalog_table *t;
	const size_t n_before = l->n;

	if (now_us < r->urgent_due_us)
		return;
	for (size_t i = 0; (t = catalog_at(runner_catalog(l->run), i)); i++)
		if (t->is_current &&
		    (is_urgent(tasks, t->table) ||
		     reshaping_has_migration(t->sync, t->table)))
			add_table(l, t, 0);
	if (l->n == n_before)
		r->revised_us = now_us;
	else
		r->urgent_due_us =
			now_us +
			(rest_us < URGENT_REST_US ? rest_us : URGENT_REST_US);
}

/* One side's migration is often followed by that of the next. */
static void note_revision(struct running *run)
{
	struct regainer *r = &run->regainer;

	if (r->revision == catalog_revision(runner_catalog(run)))
		return;
	r->revision = catalog_revision(runner_catalog(run));
	r->revised_us = ground_now_us(run->ground);
	r->columns_due_us = r->urgent_due_us = 0;
	r->n_idle = 0;
}

void regainer_turn(struct running *run)
{
	struct regainer *r = &run->regainer;
	const struct view *view = run->runner.view;

	if (r->is_running || !view || !ground_leads(run->ground) ||
	    ground_now_us(run->ground) < r->due_us)
		return;
	r->due_us = ground_now_us(run->ground) + LOOK_US;
	struct looking *l = mem_zero(1, sizeof *l);
	l->job = (struct job){
		.run = look_at_tables, .done = on_looked, .drop = free_looking};
	l->run = run;
	for (size_t i = 0; i < view->tasks.n_pauses; i++)
		add_paused(l, &view->tasks.pauses[i]);
	note_revision(run);
	add_urgent(l, &view->tasks);
	add_waiting(l);
	if (l->n == 0) {
		free_looking(&l->job);
		return;
	}
	r->is_running = true;
	worker_give(&run->ground->definer, &l->job);
}

void regainer_close(struct regainer *r)
{
	free(r->seen);
	free(r->tries);
	*r = (struct regainer){0};
}
