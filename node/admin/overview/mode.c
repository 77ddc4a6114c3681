/* The mode of a sync and the results of its dry run, for the overview and the
 * metrics. */
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/admin/overview/overview.h"
#include "node/task/viewer/reason.h"

struct mode_reading {
	struct overview_builder *o;
	const Synod__Definition__Sync *sync;
	Synod__Admin__ModeInfo *out;
	struct viewer viewer;
};

static void add_shortfalls(Synod__Admin__ModeInfo *out, char *target,
			   unsigned shortfalls)
{
	if (shortfalls)
		out->incomplete[out->n_incomplete++] = target;
	out->has_unwritten_letters |= (shortfalls & DRY_RUN_LETTERS) != 0;
	out->has_canceled_resync |= (shortfalls & DRY_RUN_RESYNC) != 0;
}

static void add_dry_run(struct mode_reading *r, const struct kv *kv,
			const Synod__Definition__Table *table,
			const Synod__Definition__Connection *target)
{
	Synod__Command__DryRun__Table *t =
		dry_run_read(kv, table->id, target->id);
	Synod__Admin__DryRunInfo *info = overview_list(r->o, 0, sizeof *info);

	synod__admin__dry_run_info__init(info);
	info->table = table->name;
	info->connection = target->name;
	r->out->tables[r->out->n_tables++] = info;
	if (!t)
		return;
	info->n_written = t->n_written;
	info->n_deleted = t->n_deleted;
	info->n_truncated = t->n_truncated;
	info->n_refused = t->n_refused;
	if (t->n_refusals) {
		const Synod__Command__DryRun__Refusal *last =
			t->refusals[t->n_refusals - 1];
		const struct shown_table shown = viewer_row(
			&r->viewer, kv,
			catalog_table(r->viewer.catalog, table->id),
			(struct bytes){last->key.data, last->key.len}, 1);

		info->last_refusal =
			arena_strdup(r->o->arena, ROW_REASON(&r->viewer, &shown,
							     last->reason));
	}
	dry_run_free(t);
}

static void read_mode(const struct kv *kv, void *ctx)
{
	struct mode_reading *r = ctx;
	const struct view *view = r->o->view;
	Synod__Admin__ModeInfo *out = r->out;

	for (size_t i = 0; i < r->sync->n_connection_ids; i++) {
		const Synod__Definition__Connection *target =
			catalog_connection(view->catalog,
					   r->sync->connection_ids[i]);
		const struct task *task = tasks_find(
			&view->tasks, task_apply_id(r->sync->id, target->id));

		if (!task)
			continue;
		const bool has_switched = task->born_index < out->since_index;

		out->has_switched |= has_switched;
		if ((has_switched &&
		     dry_run_position(kv, task->id) < out->since_index) ||
		    (!out->is_shadow &&
		     dry_run_awaits_resync(kv, r->sync, target->id)))
			out->pending[out->n_pending++] = target->name;
		else if (out->is_shadow && has_switched)
			add_shortfalls(out, target->name,
				       dry_run_shortfalls(kv, task->id));
		for (size_t j = 0; out->is_shadow && j < r->sync->n_tables; j++)
			add_dry_run(r, kv, r->sync->tables[j], target);
	}
}

Synod__Admin__ModeInfo *overview_mode(struct overview_builder *o,
				      const Synod__Definition__Sync *sync)
{
	const struct write_gate_period mode =
		write_gate_mode(o->view->catalog, sync->id);
	const size_t n_sides = sync->n_connection_ids;

	if (mode.from == 0)
		return NULL;
	struct mode_reading r = {o,
				 sync,
				 overview_list(o, 0, sizeof *r.out),
				 {.catalog = o->view->catalog}};

	synod__admin__mode_info__init(r.out);
	r.out->is_shadow = write_gate_is_shadow(mode.gate);
	r.out->since_index = mode.from;
	r.out->since_us = mode.time_us;
	r.out->pending = overview_list(o, n_sides, sizeof(char *));
	r.out->incomplete = overview_list(o, n_sides, sizeof(char *));
	r.out->tables =
		overview_list(o, n_sides * sync->n_tables, sizeof(void *));
	state_read(o->admin->ground->state, read_mode, &r);
	viewer_clear(&r.viewer);
	return r.out;
}
