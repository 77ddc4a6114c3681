/* The metrics of tasks. They come and go with what is declared, so a
 * series is looked up before it is made. Loop thread, unless said otherwise. */
#ifndef NODE_RUN_TASK_METRICS_H
#define NODE_RUN_TASK_METRICS_H

#include "node/ground/stats.h"
#include "proto/definition_types.h"

struct runner_figures;
struct runner_meters;
struct runner_task;
struct running;

/* Fill in what a task counts into, before it runs. */
void meters_open(struct running *run, struct runner_task *t);
/* Where rows are counted that do not pass a rule of the task's sync; NULL: it
 * has no such rule. Any thread. */
struct metric *meters_rule(const struct runner_meters *m,
			   const Synod__Definition__Quality *q);
/* A task was given to a node, for this reason (a literal). */
void meters_assigned(struct stats *s, const char *reason);
/* Which tasks run here. */
void meters_refresh(struct running *run);
/* Of a capture, as far as it has them: load, healing, requests to an API. */
void meters_show_work(struct stats *s, const struct runner_figures *f,
		      const char *label);

/* -- connector_metrics.c: what kinds of systems count themselves
 * ----------------- */
/* Gives the task the series that its kind has; label: the task's. */
void meters_kind_open(struct stats *s, struct runner_task *t,
		      const char *label);
/* Is it one that only a task which has its connection knows? */
bool meters_kind_is_gauge(const struct metric *m);
/* Those of this task are exposed, if it has its connection. */
void meters_kind_show(struct runner_task *t);

#endif
