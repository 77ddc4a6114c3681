#include "node/run/task_metrics.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/delivery/hold.h"
#include "connectors/interface/connector.h"
#include "node/evolution/evolution.h"
#include "node/run/runner_task.h"
#include "node/run/running.h"

/* `sync="stock",side="paris"`: a capture serves all syncs of its side. */
static void label_of(const struct runner_task *t, char *buf, size_t cap)
{
	const struct catalog *c = t->spec.catalog;
	const Synod__Definition__Sync *sync = catalog_sync(c, task_sync(t->id));
	const char *side = t->spec.target.connection->name;

	if (sync)
		snprintf(buf, cap, "sync=\"%s\",side=\"%s\"", sync->name, side);
	else
		snprintf(buf, cap, "side=\"%s\"", side);
}

/* label: of the task. */
static struct histogram *step_series(struct stats *s, const char *stage,
				     const char *label)
{
	char buf[METRIC_LABEL_MAX];

	snprintf(buf, sizeof(buf), "stage=\"%s\",%.220s", stage, label);
	return stats_series(s, "synod_pipeline_seconds", buf)->histogram;
}

static void add_capture(struct stats *s, struct runner_task *t,
			const char *label)
{
	struct runner_meters *m = &t->meters;

	m->changes = stats_series(s, "synod_capture_events_total", label);
	m->bytes = stats_series(s, "synod_capture_bytes_total", label);
	m->retries = stats_series(s, "synod_capture_retries_total", label);
	m->gaps = stats_series(s, "synod_capture_gaps_total", label);
	m->healed = stats_series(s, "synod_heal_rows_total", label);
	m->agreed_s = stats_series(
		s, "synod_heal_last_success_timestamp_seconds", label);
	m->left_out = stats_series(s, "synod_capture_filtered_total", label);
	m->lag_us =
		stats_series(s, "synod_capture_lag_seconds", label)->histogram;
	m->first_us = step_series(s, "capture", label);
	m->second_us = step_series(s, "order", label);
}

struct metric *meters_rule(const struct runner_meters *m,
			   const Synod__Definition__Quality *q)
{
	for (size_t i = 0; i < m->n_rules; i++) {
		const struct runner_rule *r = &m->rules[i];
		if (r->on_fail == q->on_fail && strcmp(r->name, q->name) == 0)
			return r->failed;
	}
	return NULL;
}

static void add_rule(struct stats *s, struct runner_meters *m, const char *sync,
		     const Synod__Definition__Quality *q)
{
	static const char *const actions[] = {"dlq", "stop", "null"};
	char label[METRIC_LABEL_MAX];

	if (meters_rule(m, q))
		return;
	snprintf(label, sizeof(label), "sync=\"%s\",rule=\"%s\",action=\"%s\"",
		 sync, q->name, actions[q->on_fail]);
	m->rules = mem_grow(m->rules, (m->n_rules + 1) * sizeof(m->rules[0]));
	m->rules[m->n_rules++] = (struct runner_rule){
		q->name, q->on_fail,
		stats_series(s, "synod_quality_failures_total", label)};
}

/* Of all tables of the sync: a rule that has the name of another table's is
 * counted with it. */
static void add_rules(struct stats *s, struct runner_task *t)
{
	const struct catalog_table *table;

	for (size_t i = 0; (table = catalog_at(t->spec.catalog, i)); i++) {
		if (table->sync->id != task_sync(t->id))
			continue;
		for (size_t j = 0; j < table->table->n_quality; j++)
			add_rule(s, &t->meters, table->sync->name,
				 table->table->quality[j]);
	}
}

static struct metric *replay_series(struct stats *s, const char *label,
				    const char *result)
{
	char buf[METRIC_LABEL_MAX];

	snprintf(buf, sizeof(buf), "%.220s,result=\"%s\"", label, result);
	return stats_series(s, "synod_dlq_replayed_total", buf);
}

static void add_speculation(struct stats *s, struct runner_meters *m,
			    const char *label)
{
	static const char *const results[TASK_SPECULATION__N] = {
		"committed", "mismatch", "timeout", "failed"};
	char buf[METRIC_LABEL_MAX];

	for (size_t i = 0; i < TASK_SPECULATION__N; i++) {
		(void)snprintf(buf, sizeof buf, "%.220s,result=\"%.12s\"",
			       label, results[i]);
		m->speculated[i] =
			stats_series(s, "synod_apply_speculative_total", buf);
	}
}

static void add_apply(struct stats *s, struct runner_task *t, const char *label)
{
	struct runner_meters *m = &t->meters;

	m->changes = stats_series(s, "synod_apply_events_total", label);
	m->bytes = stats_series(s, "synod_apply_bytes_total", label);
	m->retries = stats_series(s, "synod_apply_retries_total", label);
	m->letters = stats_series(s, "synod_dlq_total", label);
	m->netted = stats_series(s, "synod_netted_changes_total", label);
	m->replayed = replay_series(s, label, "written");
	m->refused = replay_series(s, label, "refused");
	m->lag_us = stats_series(s, "synod_lag_seconds", label)->histogram;
	m->took_us = stats_series(s, "synod_apply_duration_seconds", label)
			     ->histogram;
	struct metric *rows = stats_series(s, "synod_apply_batch_size", label);
	rows->is_plain = true;
	m->n_rows = rows->histogram;
	m->first_us = step_series(s, "transform", label);
	m->second_us = step_series(s, "apply", label);
	add_rules(s, t);
	if (t->spec.connector->apply.can_speculate)
		add_speculation(s, m, label);
	m->replicated_us =
		stats_series(s, "synod_replicated_time_seconds", label);
}

void meters_open(struct running *run, struct runner_task *t)
{
	char label[METRIC_LABEL_MAX];

	label_of(t, label, sizeof(label));
	if (task_kind(t->id) == TASK_CAPTURE)
		add_capture(&run->ground->stats, t, label);
	else
		add_apply(&run->ground->stats, t, label);
	meters_kind_open(&run->ground->stats, t, label);
}

void meters_assigned(struct stats *s, const char *reason)
{
	char label[METRIC_LABEL_MAX];

	snprintf(label, sizeof(label), "reason=\"%s\"", reason);
	metric_add(stats_series(s, "synod_task_assignments_total", label), 1);
}

/* What a task and its side are like is told by the node that runs it. */
enum {
	GAUGE_CONNECTED,
	GAUGE_RETAINED,
	GAUGE_AGE,
	GAUGE_LOADING,
	GAUGE_LOAD_ROWS,
	GAUGE_LOAD_ESTIMATED,
	GAUGE_LOAD_LEFT,
	GAUGE_HEALING,
	GAUGE_HEAL_BLOCKED,
	GAUGE_HEAL_COMPARED,
	GAUGE_HEAL_ESTIMATED,
	GAUGE_HEAL_DIFFERING,
	GAUGE_HEAL_LEFT,
	GAUGE_CLOCK,
	GAUGE_CIRCUIT,
	GAUGE_REST,
	GAUGE_BLOCKED,
	GAUGE_STUCK,
	GAUGE_STALLED,
	GAUGE__N
};
static const char *const of_owner[GAUGE__N] = {
	[GAUGE_CONNECTED] = "synod_capture_connected",
	[GAUGE_RETAINED] = "synod_capture_source_retained_bytes",
	[GAUGE_AGE] = "synod_capture_position_age_seconds",
	[GAUGE_LOADING] = "synod_load_tables",
	[GAUGE_LOAD_ROWS] = "synod_load_rows",
	[GAUGE_LOAD_ESTIMATED] = "synod_load_rows_estimated",
	[GAUGE_LOAD_LEFT] = "synod_load_left_seconds",
	[GAUGE_HEALING] = "synod_capture_healing_tables",
	[GAUGE_HEAL_BLOCKED] = "synod_capture_heal_blocked",
	[GAUGE_HEAL_COMPARED] = "synod_heal_compared_rows",
	[GAUGE_HEAL_ESTIMATED] = "synod_heal_rows_estimated",
	[GAUGE_HEAL_DIFFERING] = "synod_heal_differing_rows",
	[GAUGE_CLOCK] = "synod_capture_clock_off",
	[GAUGE_CIRCUIT] = "synod_api_circuit_open",
	[GAUGE_REST] = "synod_api_rest_seconds",
	[GAUGE_HEAL_LEFT] = "synod_heal_left_seconds",
	[GAUGE_BLOCKED] = "synod_task_blocked",
	[GAUGE_STALLED] = "synod_task_stalled_seconds",
	[GAUGE_STUCK] = "synod_apply_stuck_seconds",
};

static void show_gauge(struct stats *s, size_t kind, const char *label,
		       uint64_t value)
{
	struct metric *m = stats_series(s, of_owner[kind], label);

	metric_set(m, (int64_t)value);
	metric_hide(m, false);
}

enum { SECOND_US = 1000 * 1000 };

static void show_load(struct stats *s, const struct runner_figures *f,
		      const char *label)
{
	const struct capture_figures *c = &f->capture;

	show_gauge(s, GAUGE_LOADING, label, c->n_tables_loading);
	if (!c->n_tables_loading)
		return;
	show_gauge(s, GAUGE_LOAD_ROWS, label, c->n_loaded);
	show_gauge(s, GAUGE_LOAD_ESTIMATED, label, c->n_to_load);
	show_gauge(s, GAUGE_LOAD_LEFT, label,
		   rate_left_us(c->n_loaded, c->n_to_load, f->load_per_second) /
			   SECOND_US);
}

static void show_heal(struct stats *s, const struct runner_figures *f,
		      const char *label)
{
	const struct capture_figures *c = &f->capture;

	show_gauge(s, GAUGE_HEALING, label, c->n_tables_healing);
	if (!c->n_tables_healing)
		return;
	show_gauge(s, GAUGE_HEAL_COMPARED, label, c->n_compared);
	show_gauge(s, GAUGE_HEAL_ESTIMATED, label, c->n_to_compare);
	show_gauge(s, GAUGE_HEAL_DIFFERING, label, c->n_differing);
	show_gauge(s, GAUGE_HEAL_LEFT, label,
		   rate_left_us(c->n_compared, c->n_to_compare,
				f->heal_per_second) /
			   SECOND_US);
}

static void show_age(struct stats *s, const struct runner_figures *f,
		     const char *label, int64_t wall_us)
{
	int64_t read_us = f->capture.position_us;

	if (read_us > 0)
		show_gauge(s, GAUGE_AGE, label,
			   wall_us > read_us
				   ? (uint64_t)(wall_us - read_us) / SECOND_US
				   : 0);
}

static void show_count(struct stats *s, const char *name, const char *label,
		       uint64_t n)
{
	struct metric *m = stats_series(s, name, label);

	metric_set(m, (int64_t)n);
}

/* A task that has not asked yet tells zeros, which are no counts. */
static void show_requests(struct stats *s, const struct capture_requests *r,
			  const char *label)
{
	if (!r->n_sent)
		return;
	show_count(s, "synod_api_requests_total", label, r->n_sent);
	show_count(s, "synod_api_failures_total", label, r->n_failed);
	show_count(s, "synod_api_limited_total", label, r->n_limited);
	show_gauge(s, GAUGE_CIRCUIT, label, r->is_circuit_open);
	show_gauge(s, GAUGE_REST, label,
		   (uint64_t)(r->rest_us + SECOND_US - 1) / SECOND_US);
}

void meters_show_work(struct stats *s, const struct runner_figures *f,
		      const char *label)
{
	show_load(s, f, label);
	show_heal(s, f, label);
	show_requests(s, &f->capture.requests, label);
}

static void refresh_capture(struct running *run, struct runner_task *t)
{
	struct runner_figures f = {0};
	char label[METRIC_LABEL_MAX];
	struct stats *s = &run->ground->stats;

	runner_figures(run, t->id, &f);
	label_of(t, label, sizeof(label));
	show_gauge(s, GAUGE_CONNECTED, label, f.capture.is_connected);
	show_gauge(s, GAUGE_RETAINED, label, f.capture.retained_bytes);
	show_gauge(s, GAUGE_CLOCK, label, f.capture.is_clock_off);
	show_age(s, &f, label, clock_wall_us(&run->ground->clock));
	meters_show_work(s, &f, label);
	pthread_mutex_lock(&t->lock);
	bool is_stuck = t->state == TASK_RUNNING && t->code &&
			t->code != ERR_GAP && t->code != ERR_LOCKED;
	pthread_mutex_unlock(&t->lock);
	show_gauge(s, GAUGE_HEAL_BLOCKED, label, is_stuck);
}

/* No lag is measured while nothing arrives. */
static void refresh_apply(struct running *run, struct runner_task *t)
{
	struct runner_figures f = {0};
	char label[METRIC_LABEL_MAX];

	runner_figures(run, t->id, &f);
	label_of(t, label, sizeof(label));
	show_gauge(&run->ground->stats, GAUGE_STUCK, label,
		   f.stuck.for_us / SECOND_US);
}

static void refresh_task(struct running *run, struct runner_task *t)
{
	struct stats *s = &run->ground->stats;
	char label[METRIC_LABEL_MAX];

	snprintf(label, sizeof(label), "task=\"%.200s\"", t->name);
	metric_set(stats_series(s, "synod_task_owned", label), 1);
	pthread_mutex_lock(&t->lock);
	const bool is_blocked = t->state == TASK_BLOCKED;
	pthread_mutex_unlock(&t->lock);
	show_gauge(s, GAUGE_BLOCKED, label, is_blocked);
	meters_kind_show(t);
	if (task_kind(t->id) == TASK_CAPTURE)
		refresh_capture(run, t);
	else
		refresh_apply(run, t);
}

/* Also of one that has ended or cannot stop. */
static void refresh_stall(struct running *run, struct runner_task *t)
{
	char label[METRIC_LABEL_MAX];
	struct runner_figures f;

	if (t->is_abandoned || !runner_figures(run, t->id, &f))
		return;
	snprintf(label, sizeof(label), "task=\"%.200s\"", t->name);
	show_gauge(&run->ground->stats, GAUGE_STALLED, label,
		   f.stuck.for_us / SECOND_US);
}

static bool is_of_owner(const struct metric *m)
{
	for (size_t i = 0; i < GAUGE__N; i++) {
		if (strcmp(m->name, of_owner[i]) == 0)
			return true;
	}
	return false;
}

/* What ran here once and does not any more is not owned, and of its side
 * another node knows. */
static void forget_tasks(struct stats *s)
{
	for (struct metric *m = s->registry.head; m; m = m->next) {
		if (strcmp(m->name, "synod_task_owned") == 0)
			metric_set(m, 0);
		else if (is_of_owner(m) || meters_kind_is_gauge(m))
			metric_hide(m, true);
	}
}

static const char pending[] = "synod_schema_changes_pending";
static const char held[] = "synod_tables_held";

static struct metric *series_of(struct stats *s, const char *name,
				const char *connection)
{
	char label[METRIC_LABEL_MAX];

	snprintf(label, sizeof(label), "connection=\"%s\"", connection);
	return stats_series(s, name, label);
}

/* All nodes know it. Each connection has one, so that an alert finds it. */
static void refresh_pending(struct running *run)
{
	struct view *view = decided_view(&run->ground->machine.decided);
	const Synod__Definition__Definition *all =
		view && view->catalog ? catalog_definition(view->catalog)
				      : NULL;
	char name[LIMIT_NAME_BYTES + 1];

	for (struct metric *m = run->ground->stats.registry.head; m;
	     m = m->next)
		if (strcmp(m->name, pending) == 0 || strcmp(m->name, held) == 0)
			metric_set(m, 0);
	for (size_t i = 0; all && i < all->n_connections; i++) {
		series_of(&run->ground->stats, pending,
			  all->connections[i]->name);
		series_of(&run->ground->stats, held, all->connections[i]->name);
	}
	for (size_t i = 0; view && i < view->tasks.n_holds; i++) {
		const struct hold *h = &view->tasks.holds[i];
		const char *target = catalog_name(
			view->catalog, task_connection(h->task_id), "");

		if (holds_is_failing(&view->tasks, h))
			metric_add(series_of(&run->ground->stats, held, target),
				   1);
	}
	const struct catalog_table *t;
	struct tasks_pause p;

	for (size_t i = 0; all && (t = catalog_at(view->catalog, i)); i++)
		if (evolve_find_pending(view->catalog, &view->tasks, t, &p) &&
		    evolve_is_pending(view->catalog, &p, name))
			metric_add(
				series_of(&run->ground->stats, pending, name),
				1);
	view_unref(view);
}

void meters_refresh(struct running *run)
{
	struct stats *s = &run->ground->stats;

	metric_set(s->revision, catalog_revision(runner_catalog(run)));
	metric_set(s->decided_index,
		   (int64_t)atomic_load(&run->ground->machine.decided.index));
	forget_tasks(s);
	refresh_pending(run);
	for (struct runner_task *t = run->runner.list; t; t = t->next) {
		if (t->is.state == GOAL_RUNNING)
			refresh_task(run, t);
		refresh_stall(run, t);
	}
}
