/* What the task does for a kind that has connector state. Such a kind
 * stays open when something is wrong and says so itself; that counts more than
 * what the task has to say meanwhile. A report with a text but no code is a
 * warning: the task keeps running, and its own problems come first. */
#include <stdio.h>
#include <string.h>

#include "cluster/core/delivery/write_gate.h"
#include "node/task/capture/inner.h"
#include "node/task/peer_progress.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* -- reports --------------------------------------------------------------- */
static void set_word(struct capture_word *w, const struct err *e,
		     const char *hint)
{
	w->e = e ? *e : (struct err){0};
	(void)snprintf(w->hint, sizeof w->hint, "%s", hint ? hint : "");
}

static void report_running(const struct capture *c)
{
	const struct connector_status *d = &c->connector_status;

	if (!d->own.e.code && d->problem.e.text[0])
		task_report(c->ports, &d->problem.e, d->problem.hint);
	else if (!d->own.e.code && d->outside.e.text[0])
		task_report(c->ports, &d->outside.e, d->outside.hint);
	else
		task_report(c->ports, d->own.e.code ? &d->own.e : NULL,
			    d->own.hint);
}

void capture_report(struct capture *c, const struct err *e, const char *hint)
{
	if (!e && c->connector_status.standing.e.code)
		e = &c->connector_status.standing.e;
	set_word(&c->connector_status.own, e, hint);
	if (!c->connector_status.problem.e.code)
		report_running(c);
}

void capture_warn(struct capture *c, const struct err *e)
{
	set_word(&c->connector_status.standing, e, NULL);
	if (!c->connector_status.own.e.code)
		capture_report(c, NULL, NULL);
}

void capture_note_warning(struct capture *c, const struct err *warning,
			  const char *hint)
{
	struct connector_status *d = &c->connector_status;

	d->has_news |= strcmp(d->outside.e.text, warning->text) != 0;
	set_word(&d->outside, warning, hint);
}

/* Only a note: the node asks the handle for its figures with each report. */
static void on_report(void *ctx, const struct err *e, const char *hint)
{
	struct connector_status *d = &((struct capture *)ctx)->connector_status;
	const struct capture_word was = d->problem;

	if (e && (e->code || e->text[0]))
		set_word(&d->problem, e, hint ? hint : task_hint(e));
	else
		set_word(&d->problem, NULL, NULL);
	d->has_news |= was.e.code != d->problem.e.code ||
		       strcmp(was.e.text, d->problem.e.text) != 0 ||
		       strcmp(was.hint, d->problem.hint) != 0;
}

void capture_status_step(struct capture *c)
{
	struct connector_status *d = &c->connector_status;

	if (!d->has_news || c->state != TASK_RUNNING)
		return;
	d->has_news = false;
	if (d->problem.e.code)
		c->ports->report(c->ports->ctx,
				 task_state_hindered(d->problem.e.code),
				 &d->problem.e, d->problem.hint);
	else
		report_running(c);
}

void capture_status_end(struct capture *c)
{
	capture_halt_note(c, NULL);
	set_word(&c->connector_status.problem, NULL, NULL);
	set_word(&c->connector_status.own, NULL, NULL);
	c->connector_status.has_news = false;
}

static void on_event(void *ctx, const char *type, const struct err *e)
{
	const struct capture *c = ctx;

	task_event(c->ports, type, &e->about, "%s", e->text);
}

static void on_altered(void *ctx, uint32_t table_id)
{
	struct capture *c = ctx;

	if (table_id)
		capture_altered_note(c, table_id);
	else
		reconcile_pass_barrier(c->reconcile);
}

/* -- questions ------------------------------------------------------------- */
static uint64_t confirmed_index(void *ctx)
{
	return ((const struct capture *)ctx)->connector_status.confirmed_index;
}

/* A capture stores keys in the new records of a table that is also written.
 * Shadow mode must not cause that. */
static bool is_written(void *ctx, const char *table)
{
	const struct capture *c = ctx;
	const struct catalog_table *t;
	bool is_source = false, is_target = false;

	for (size_t i = 0; (t = catalog_at(c->spec->catalog, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, capture_connection(c));

		if (!t->is_current || !side || strcmp(side->table, table) != 0)
			continue;
		if (side->is_target && !write_gate_is_closed(t))
			return true;
		is_source |= side->is_source != 0;
		is_target |= side->is_target != 0;
	}
	return is_target && !is_source;
}

static bool is_mapped(void *ctx, const char *table, const char *column)
{
	const struct capture *c = ctx;
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(c->spec->catalog, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, capture_connection(c));

		if (!t->is_current || !side || strcmp(side->table, table) != 0)
			continue;
		for (size_t k = 0; k < side->n_columns; k++)
			if (strcmp(side->columns[k], column) == 0)
				return true;
	}
	return false;
}

/* False: not all have told their rows. Else they had by *index. Two sides with
 * connector states that waited for each other would do so for ever. */
static bool find_loaded(const struct capture *c,
			const Synod__Definition__Table *t, uint64_t *index)
{
	bool is_behind = false;

	*index = 0;
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;
		uint64_t at;

		is_behind |= id == capture_connection(c);
		if (!t->sides[i]->is_source ||
		    (is_behind && (id == capture_connection(c) ||
				   catalog_uses_adapter(c->spec->catalog, id))))
			continue;
		if (!task_has_loaded(c->spec, c->ports, id, t->id, &at))
			return false;
		*index = at > *index ? at : *index;
	}
	return true;
}

/* The entry is remembered: the log goes on, and a target that is never at its
 * very end would never be there. */
static const struct capture_loaded *loaded_of(struct capture *c,
					      const Synod__Definition__Table *t)
{
	struct connector_status *d = &c->connector_status;
	uint64_t index;

	for (size_t i = 0; i < d->n_loaded; i++)
		if (d->loaded[i].table_id == t->id)
			return &d->loaded[i];
	if (!find_loaded(c, t, &index))
		return NULL;
	d->loaded = mem_grow(d->loaded, (d->n_loaded + 1) * sizeof *d->loaded);
	d->loaded[d->n_loaded] = (struct capture_loaded){t->id, index};
	return &d->loaded[d->n_loaded++];
}

static bool have_loads_arrived(void *ctx, uint32_t table_id)
{
	struct capture *c = ctx;
	const struct task_ports *p = c->ports;
	const struct catalog_table *t =
		catalog_current(c->spec->catalog, table_id);
	const Synod__Definition__Side *own =
		catalog_side(t, capture_connection(c));

	if (!t || !own || !own->is_target)
		return true;
	const struct capture_loaded *loaded = loaded_of(c, t->table);
	const uint32_t id = task_apply_id(t->sync->id, own->connection_id);

	return loaded &&
	       !(peers_holding(p, table_id) &
		 catalog_bit(own->connection_id)) &&
	       (p->beside ? p->beside(p->ctx, id)
			  : p->arrived(p->ctx, t->sync->id)) >= loaded->index;
}

struct capture_callbacks capture_callbacks(struct capture *c)
{
	return (struct capture_callbacks){
		.ctx = c,
		.confirmed_index = confirmed_index,
		.is_written = is_written,
		.is_mapped = is_mapped,
		.have_loads_arrived = have_loads_arrived,
		.pace = capture_flow_pace,
		.report = on_report,
		.event = on_event,
		.report_loss = capture_losses_note,
		.altered = on_altered,
		.schema_change = capture_ddl_note,
		.reshaped = c->spec->level >= LEVEL_COMPLETE_LOG &&
					    c->ports->reshape
				    ? capture_halt_note
				    : NULL,
	};
}
