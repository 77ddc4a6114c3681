#include "node/admin/alerter.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/alerts/alert.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/security/scrub.h"
#include "node/admin/overview/overview.h"
#include "proto/flow.h"

enum {
	LOOK_US = 1000 * 1000,
	/* Counting dead letters reads them, so it is done once in so many
	 * looks. */
	LETTERS_LOOKS = 5,
	/* The progress of a task is known within so many looks. */
	PROGRESS_LOOKS = 4,
};

struct watched {
	uint32_t sync_id;
	struct alert_watch watches[ALERT__KINDS];
	int64_t failing_us; /* a task has been failing since; 0: none is */
	uint64_t n_letters;
	bool has_letters; /* they have been counted */
};

struct alerter {
	struct watched *list; /* one for each sync, in their order */
	size_t n;
	int64_t due_us;
	uint64_t n_looks;
	uint64_t decided[PROGRESS_LOOKS]; /* at the last looks; a ring */
};

/* One sync at one look. */
struct look {
	struct admin *admin;
	const Synod__Definition__Sync *sync;
	struct watched *watched;
	Synod__Admin__SyncInfo info;
	struct flow flow;
	struct alert alerts[ALERT__KINDS];
	uint64_t n_recent; /* entries that a task need not have reported yet */
	int64_t now_us;
};

/* -- measuring ------------------------------------------------------------- */
/* The lag of the last changes that arrived stays in the figures of a target
 * that has nothing to do. */
static bool has_caught_up(const struct look *l)
{
	for (size_t i = 0; i < l->info.n_tasks; i++)
		if (l->info.tasks[i]->behind > l->n_recent)
			return false;
	return !(l->info.per_second > 0);
}

/* For how long a target has been unable to write one of the tables, or 0. */
static uint64_t measure_holds(const struct look *l)
{
	const struct tasks *tasks = &l->admin->run->runner.view->tasks;
	const int64_t wall_us = clock_wall_us(&l->admin->ground->clock);
	int64_t since_us = wall_us;

	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];

		if (task_sync(h->task_id) == l->sync->id &&
		    holds_is_failing(tasks, h) &&
		    !tasks_is_paused(tasks, l->sync->id, h->table_id) &&
		    h->since_us < since_us)
			since_us = h->since_us;
	}
	return (uint64_t)(wall_us - since_us);
}

/* A task that is starting or paused says nothing about its system, so no alert
 * recovers because of it. */
static bool is_all_flowing(const struct look *l)
{
	for (size_t i = 0; i < l->info.n_tasks; i++)
		if (flow_of_task(l->info.tasks[i]) != FLOW_FLOWING)
			return false;
	return true;
}

/* The time goes on while a failing task moves to another node. */
static uint64_t measure_failing(struct look *l)
{
	struct watched *w = l->watched;

	if (is_all_flowing(l) || l->flow.state == FLOW_PAUSED) {
		w->failing_us = 0;
		return 0;
	}
	for (size_t i = 0; i < l->info.n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = l->info.tasks[i];
		const int64_t since_us = l->now_us - (int64_t)t->stuck_us;

		if (flow_of_task(t) == FLOW_HELD &&
		    (!w->failing_us || since_us < w->failing_us))
			w->failing_us = since_us;
	}
	return w->failing_us ? (uint64_t)(l->now_us - w->failing_us) : 0;
}

static struct alert_sample measure(struct look *l, enum alert_kind kind)
{
	const bool is_flowing = is_all_flowing(l);
	struct alert_sample s = {.kind = kind,
				 .current = l->alerts[kind].severity,
				 .is_at_least = !is_flowing,
				 .now_us = l->now_us};

	if (kind == ALERT_DLQ) {
		s.value = l->watched->n_letters;
		s.is_at_least = !l->watched->has_letters;
	} else if (kind == ALERT_FAILING) {
		s.value = measure_failing(l);
	} else if (l->flow.state != FLOW_PAUSED &&
		   !(is_flowing && has_caught_up(l))) {
		s.value = l->flow.lag_us;
	}
	const uint64_t held_us = kind == ALERT_DLQ ? 0 : measure_holds(l);

	if (held_us > s.value)
		s.value = held_us;
	return s;
}

/* -- proposing ------------------------------------------------------------- */
/* 0: no task is failing because of a row. */
static int row_error_of(const Synod__Admin__SyncInfo *sync)
{
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (scrub_is_row_error(sync->tasks[i]->code))
			return sync->tasks[i]->code;
	return 0;
}

static void describe(const struct look *l, const struct alert_sample *s,
		     enum alert_severity severity, char text[ALERT_TEXT_MAX])
{
	const uint64_t threshold =
		alert_threshold(l->sync->alerts, s->kind, severity);

	if (s->kind == ALERT_DLQ)
		phrase_add(text, ALERT_TEXT_MAX,
			   "the dead-letter queue has %" PRIu64 " change%s",
			   s->value, phrase_s(s->value));
	else if (s->kind == ALERT_LAG)
		phrase_add(text, ALERT_TEXT_MAX, "the lag is %.1f s",
			   (double)s->value / 1e6);
	else if (severity)
		phrase_add(text, ALERT_TEXT_MAX,
			   "a task has been failing for %.0f s",
			   (double)s->value / 1e6);
	else
		phrase_add(text, ALERT_TEXT_MAX, "no task is failing");
	if (!severity)
		return;
	if (s->kind == ALERT_DLQ) {
		phrase_add(text, ALERT_TEXT_MAX, " (threshold: %" PRIu64 ")",
			   threshold);
		return;
	}
	phrase_add(text, ALERT_TEXT_MAX, " (threshold: %g s)",
		   (double)threshold / 1e6);
	if (l->flow.state == FLOW_HELD)
		phrase_add(text, ALERT_TEXT_MAX, ": %s",
			   SCRUB_TEXT(NULL, row_error_of(&l->info),
				      l->flow.trouble));
}

/* A proposal that is lost is made again at the next look. */
static void judge(struct look *l, enum alert_kind kind)
{
	const struct alert_sample sample = measure(l, kind);
	const enum alert_severity severity = alert_judge(
		&l->watched->watches[kind], l->sync->alerts, &sample);
	Synod__Command__Alert body;
	char text[ALERT_TEXT_MAX] = "";

	synod__command__alert__init(&body);
	if (severity == sample.current)
		return;
	describe(l, &sample, severity, text);
	body.sync_id = l->sync->id;
	body.kind = kind;
	body.base_version = l->alerts[kind].version;
	body.severity = severity;
	body.text = text;
	body.time_us = clock_wall_us(&l->admin->ground->clock);
	(void)runner_tell(l->admin->run, &body.base);
}

/* -- all syncs ------------------------------------------------------------- */
static void read_alerts(const struct kv *kv, void *ctx)
{
	struct look *l = ctx;

	for (enum alert_kind kind = 0; kind < ALERT__KINDS; kind++)
		alert_read(kv, l->sync->id, kind, &l->alerts[kind]);
}

static void follow_syncs(struct alerter *a,
			 const Synod__Definition__Definition *all)
{
	struct watched *list = mem_zero(all->n_syncs, sizeof *list);

	for (size_t i = 0; i < all->n_syncs; i++) {
		list[i].sync_id = all->syncs[i]->id;
		for (size_t k = 0; all->syncs[i]->alerts && k < a->n; k++)
			if (a->list[k].sync_id == list[i].sync_id)
				list[i] = a->list[k];
	}
	free(a->list);
	a->list = list;
	a->n = all->n_syncs;
}

static void count_letters(struct alerter *a, struct overview_builder *o)
{
	bool is_wanted = false;

	for (size_t i = 0; i < a->n; i++) {
		const Synod__Definition__Alerts *s = o->all->syncs[i]->alerts;

		is_wanted |= s && (s->dlq_warn || s->dlq_crit);
	}
	if (!is_wanted || a->n_looks % LETTERS_LOOKS)
		return;
	overview_count_letters(o);
	for (size_t i = 0; i < a->n; i++) {
		a->list[i].n_letters = o->letters[i];
		a->list[i].has_letters = true;
	}
}

static void look_at_syncs(struct alerter *a, struct overview_builder *o,
			  int64_t now_us)
{
	const uint64_t decided =
		atomic_load(&o->admin->ground->machine.decided.index);
	uint64_t *oldest = &a->decided[a->n_looks % PROGRESS_LOOKS];

	follow_syncs(a, o->all);
	count_letters(a, o);
	for (size_t i = 0; i < a->n; i++) {
		if (!o->all->syncs[i]->alerts)
			continue;
		struct look l = {.admin = o->admin,
				 .sync = o->all->syncs[i],
				 .watched = &a->list[i],
				 .n_recent = decided - *oldest,
				 .now_us = now_us};

		overview_sync_brief(o, l.sync, &l.info);
		l.flow = flow_of(&l.info);
		state_read(o->admin->ground->state, read_alerts, &l);
		for (enum alert_kind kind = 0; kind < ALERT__KINDS; kind++)
			judge(&l, kind);
	}
	*oldest = decided;
	a->n_looks++;
}

static bool has_alerts(const Synod__Definition__Definition *all)
{
	for (size_t i = 0; all && i < all->n_syncs; i++)
		if (all->syncs[i]->alerts)
			return true;
	return false;
}

static struct alerter *alerter_new(uint64_t decided)
{
	struct alerter *a = mem_zero(1, sizeof *a);

	for (size_t i = 0; i < PROGRESS_LOOKS; i++)
		a->decided[i] = decided;
	return a;
}

void alerter_turn(struct admin *admin, int64_t now_us)
{
	struct decided *decided = &admin->ground->machine.decided;
	struct arena arena;

	if (admin->ground->phase != NODE_RUNNING ||
	    !admin->ground->view.is_settled) {
		alerter_close(admin);
		return;
	}
	if (admin->alerter && now_us < admin->alerter->due_us)
		return;
	struct overview_builder o = {
		.admin = admin, .arena = &arena, .view = decided_view(decided)};

	o.all = catalog_definition(o.view->catalog);
	if (has_alerts(o.all)) {
		if (!admin->alerter)
			admin->alerter =
				alerter_new(atomic_load(&decided->index));
		admin->alerter->due_us = now_us + LOOK_US;
		arena_init(&arena, 16384);
		look_at_syncs(admin->alerter, &o, now_us);
		arena_free(&arena);
	} else {
		alerter_close(admin);
	}
	view_unref(o.view);
}

void alerter_close(struct admin *admin)
{
	if (admin->alerter)
		free(admin->alerter->list);
	free(admin->alerter);
	admin->alerter = NULL;
}
