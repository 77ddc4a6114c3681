#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/overview/hold.h"
#include "node/admin/overview/overview.h"
#include "node/run/rate.h"

/* -- tasks ----------------------------------------------------------------- */
/* A capture that reads and has a problem has lost its place: its tables are
 * compared, or something stands in the way of that. Or its load waits. */
static const char *running_word(struct admin *admin, const struct task *t)
{
	if (task_kind(t->id) != TASK_CAPTURE || t->code == ERR_LOCKED)
		return "running";
	if (!t->code)
		return figures_is_starting(admin->run, t) ? "starting"
							  : "running";
	return t->code == ERR_GAP ? "healing" : "gap";
}

/* A leader is missed for a moment in any election, and tasks go on. */
bool overview_is_halted(const struct overview_builder *o)
{
	const struct ground *ground = o->admin->ground;

	return !ground->view.leader_id &&
	       ground_now_us(ground) >=
		       atomic_load(&o->admin->run->runner.owned_us);
}

const char *overview_task_state(const struct overview_builder *o,
				const struct task *t)
{
	if (task_sync(t->id) &&
	    tasks_is_paused(&o->view->tasks, task_sync(t->id), 0))
		return "paused";
	if (overview_is_halted(o))
		return "stopped";
	if (!t->node_id)
		return "unassigned";
	switch (t->state) {
	case SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING:
		return running_word(o->admin, t);
	case SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING:
		return "retrying";
	case SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED:
		return "blocked";
	default:
		return "starting";
	}
}

static void fill_load(struct overview_builder *o,
		      const struct runner_figures *f,
		      Synod__Admin__TaskInfo *out)
{
	const struct capture_figures *c = &f->capture;

	out->retained_bytes = c->retained_bytes;
	/* An estimate that was too high is none when all is there. */
	out->n_to_load = c->n_tables_loading ? c->n_to_load : c->n_loaded;
	out->n_loaded = c->n_loaded;
	out->n_tables_loading = c->n_tables_loading;
	if (c->n_tables_loading) {
		out->load_per_second = f->load_per_second;
		out->load_left_us = rate_left_us(c->n_loaded, c->n_to_load,
						 f->load_per_second);
	}
	if (!c->n_tables_healing)
		return;
	const struct catalog_table *t =
		catalog_table(o->view->catalog, c->table_healing);
	out->n_tables_healing = c->n_tables_healing;
	out->table_healing = command_text(t ? t->table->name : "?");
	out->n_compared = c->n_compared;
	out->n_to_compare = c->n_to_compare;
	out->n_differing = c->n_differing;
	out->heal_per_second = f->heal_per_second;
	out->heal_left_us = rate_left_us(c->n_compared, c->n_to_compare,
					 f->heal_per_second);
}

/* Until its next owner tells of it, a task that was stuck is so still; and so
 * is one of which its owner tells nothing. */
static void fill_moving(struct overview_builder *o, const struct task *t,
			Synod__Admin__TaskInfo *out)
{
	if (strcmp(out->state, "paused") == 0 || overview_is_halted(o))
		return;
	out->stuck_us = figures_stuck_us(o->admin->run, t->id);
	if (!out->stuck_us)
		return;
	out->phase = command_text("open");
	out->phase_doing = command_text(
		"its node has not started it or is not responding");
}

static void fill_usage(struct overview_builder *o,
		       const struct capture_requests *r,
		       Synod__Admin__TaskInfo *out)
{
	if (r->n_sent == 0)
		return;
	out->api_usage = overview_list(o, 1, sizeof *out->api_usage);
	figures_pack_usage(r, overview_list(o, REQUEST__N, sizeof(uint64_t)),
			   out->api_usage);
}

static void fill_progress(struct overview_builder *o, const struct task *t,
			  Synod__Admin__TaskInfo *out)
{
	uint64_t at = t->applied > t->upto ? t->applied : t->upto;
	uint64_t decided =
		atomic_load(&o->admin->ground->machine.decided.index);
	struct runner_figures f;

	bool is_known = figures_of(o->admin->run, t, &f);
	/* Its owner knows better than the checkpoint. */
	if (is_known && f.upto > at)
		at = f.upto;
	if (task_kind(t->id) == TASK_APPLY) {
		out->applied_index = t->applied;
		if (at < t->born_index)
			at = t->born_index;
		at = overview_release_position(o, t->id, at);
		out->behind = decided > at ? decided - at : 0;
	}
	out->lag_p50_us = t->lag_p50_us;
	out->lag_p99_us = t->lag_p99_us;
	if (!is_known) {
		fill_moving(o, t, out);
		return;
	}
	out->per_second = overview_is_halted(o) ? 0 : f.per_second;
	out->n_written = task_kind(t->id) == TASK_APPLY ? f.n_rows : 0;
	fill_load(o, &f, out);
	fill_usage(o, &f.capture.requests, out);
	if (f.stuck.for_us && strcmp(out->state, "paused") != 0) {
		out->phase = overview_text(o, "%s", f.stuck.phase);
		out->phase_doing = overview_text(o, "%s", f.stuck.doing);
		out->stuck_us = f.stuck.for_us;
	}
	if (f.lag_p99_us) {
		out->lag_p50_us = f.lag_p50_us;
		out->lag_p99_us = f.lag_p99_us;
	}
}

/* Whatever it has reported last, a task without progress does not run. */
static void fill_stall(struct overview_builder *o, Synod__Admin__TaskInfo *out)
{
	if (!out->stuck_us || strcmp(out->state, "running") != 0)
		return;
	out->state = command_text("stalled");
	if (!out->code)
		out->problem = overview_text(
			o, "no progress for %llu s: %s",
			(unsigned long long)(out->stuck_us / 1000000),
			out->phase_doing);
}

struct replica_search {
	const struct catalog *catalog;
	Synod__Admin__TaskInfo *capture;
};

/* Is a replica due to be resynchronized with this source? */
static void find_replica_of_source(const struct kv *kv, void *arg)
{
	const struct replica_search *s = arg;
	struct resync_replica copy = {0};

	while (!s->capture->is_of_replica && resync_replica_next(kv, &copy)) {
		const struct catalog_table *t =
			catalog_table(s->catalog, copy.table_id);

		s->capture->is_of_replica =
			t &&
			task_connection(s->capture->id) ==
				(copy.source_id
					 ? copy.source_id
					 : t->table->sides[0]->connection_id);
	}
}

/* The overview covers the whole cluster, so it must say which node such an
 * error means. */
static bool is_about_node(const char *text)
{
	return strstr(text, "this node") || strstr(text, "this host") ||
	       strstr(text, "rebuild the node") || strstr(text, "node file");
}

Synod__Admin__TaskInfo *overview_task_info(struct overview_builder *o,
					   const struct task *t)
{
	const struct catalog *c = o->view->catalog;
	Synod__Admin__TaskInfo *out = overview_list(o, 1, sizeof(*out));
	const Synod__Definition__Sync *sync = catalog_sync(c, task_sync(t->id));
	const Synod__Definition__Connection *connection =
		catalog_connection(c, task_connection(t->id));
	char name[3 * LIMIT_NAME_BYTES + 8];

	synod__admin__task_info__init(out);
	out->id = t->id;
	out->name =
		overview_text(o, "%s", task_name(c, t->id, name, sizeof(name)));
	out->kind = command_text(task_kind_name(task_kind(t->id)));
	out->sync = sync ? sync->name : command_text("");
	out->connection = connection ? connection->name : command_text("?");
	out->node = command_text(
		t->node_id
			? members_name(&o->admin->ground->members, t->node_id)
			: "");
	out->epoch = t->epoch;
	out->state = command_text(overview_task_state(o, t));
	out->code = t->code;
	if (t->code && out->node[0] && is_about_node(t->text))
		out->problem =
			overview_text(o, "%s: on node %s: %s",
				      err_name(t->code), out->node, t->text);
	else if (t->code)
		out->problem =
			overview_text(o, "%s: %s", err_name(t->code), t->text);
	else if (t->text[0] && strcmp(out->state, "running") == 0)
		out->problem = overview_text(o, "warning: %s", t->text);
	out->hint = overview_text(o, "%s", t->hint);
	out->since_us = t->assigned_us;
	if (t->pinned_id)
		out->pinned_node = command_text(
			members_name(&o->admin->ground->members, t->pinned_id));
	overview_place_task(o, t, out);
	fill_progress(o, t, out);
	out->breaker = overview_breaker(o, t);
	if (out->stuck_us && out->breaker &&
	    strcmp(out->breaker->state, "open") == 0)
		out->phase_doing = command_text(
			"it is waiting for the next probe of its circuit breaker");
	fill_stall(o, out);
	if (!out->n_tables_healing && (strcmp(out->state, "healing") == 0 ||
				       strcmp(out->state, "gap") == 0))
		state_read(o->admin->ground->state, find_replica_of_source,
			   &(struct replica_search){c, out});
	return out;
}
