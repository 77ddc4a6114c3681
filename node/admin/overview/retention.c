/* The maximum ages, and in words what keeps data beyond them. */
#include <inttypes.h>

#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/expiry/expiry.h"
#include "cluster/core/storage/purge.h"
#include "node/admin/overview/overview.h"
#include "node/run/expirer.h"

static const struct {
	const char *noun;
	enum age_limit age;
	const char *command, *remark;
} OLD_RECORDS[OVERDUE__N] = {
	[OVERDUE_CONFLICTS] = {"open conflict", AGE_JOURNAL,
			       "conflict list --open",
			       "then synodctl conflict resolve ID"},
	[OVERDUE_DEAD_LETTERS] =
		{"dead letter", AGE_DLQ, "dlq list",
		 "then synodctl dlq replay ID, or dlq discard ID"},
	[OVERDUE_REPAIRS] = {"unfinished repair", AGE_JOURNAL, "verify status",
			     "a repair expires after it ends"},
	[OVERDUE_UNDOS] = {"undone repair", AGE_JOURNAL, "repair run",
			   "an undo is kept until the sides are equal again"},
	[OVERDUE_DIFFERENCES] =
		{"recorded difference", AGE_JOURNAL, "verify run",
		 "then synodctl repair run, if rows still differ"},
};

struct retention_reading {
	struct overview_builder *o;
	Synod__Admin__RetentionInfo *out;
	struct purge_status purge;
};

/* Each of these leaves `out` alone if there is nothing to report. */
static void describe_old_records(struct overview_builder *o,
				 const struct overdue_holder *h,
				 Synod__Admin__RetentionInfo__Holder *out)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(o->view->catalog, (uint32_t)h->id);

	if (!sync)
		return;
	out->subject = overview_text(o, "sync %s", sync->name);
	out->text =
		overview_text(o, "%s: %" PRIu64 " %s%s data older than %s",
			      sync->name, h->count, OLD_RECORDS[h->kind].noun,
			      h->count == 1 ? " holds" : "s hold",
			      age_limit_name(OLD_RECORDS[h->kind].age));
	out->hint = overview_text(
		o, "synodctl %s %s  # %s", OLD_RECORDS[h->kind].command,
		SHELL_Q(sync->name), OLD_RECORDS[h->kind].remark);
}

static const struct catalog_table *
oldest_held_table(const struct overview_builder *o, const struct task *task)
{
	const struct catalog_table *table = NULL;
	struct hold *holds;
	const size_t n = holds_of_task(&o->view->tasks, task->id, &holds);
	uint64_t low = task_low_index(task);

	for (size_t i = 0; i < n; i++) {
		const uint64_t at =
			hold_position(&holds[i], task_low_index(task));

		if (at >= low)
			continue;
		low = at;
		table = catalog_table(o->view->catalog, holds[i].table_id);
	}
	return table;
}

static void describe_lagging_task(struct overview_builder *o, uint32_t id,
				  Synod__Admin__RetentionInfo__Holder *out)
{
	const struct tasks *tasks = &o->view->tasks;
	const struct task *task = tasks_find(tasks, id);

	if (!task)
		return;
	const char *sync = catalog_sync(o->view->catalog, task_sync(id))->name;
	const struct catalog_table *held = oldest_held_table(o, task);

	out->subject = overview_text(o, "sync %s", sync);
	out->text = overview_text(
		o,
		"%s: old log entries cannot be purged until %s has received their changes%s%s",
		sync, catalog_name(o->view->catalog, task_connection(id), "?"),
		held ? " to table " : "", held ? held->table->name : "");
	if (tasks_is_paused(tasks, task_sync(id), 0))
		out->hint = overview_text(o, "synodctl sync resume %s",
					  SHELL_Q(sync));
	else if (held && tasks_pause_of(tasks, task_sync(id), held->table->id))
		out->hint = overview_text(
			o, "synodctl sync resume %s --table %s", SHELL_Q(sync),
			SHELL_Q(held->table->name));
	else
		out->hint = overview_text(
			o,
			"synodctl sync show %s  "
			"# fix the target, or remove it from the sync",
			SHELL_Q(sync));
}

/* A node that is still rewriting its files needs nothing from an operator. */
static void describe_unpurged_node(struct overview_builder *o,
				   const struct purge_member *m,
				   Synod__Admin__RetentionInfo__Holder *out)
{
	const struct cluster_member *peer =
		members_find(&o->admin->ground->members, m->id);

	if (m->purged_us ||
	    (!m->problem[0] && peer && assign_is_heard(o->admin->run, peer)))
		return;
	out->subject = overview_text(o, "node %s", m->name);
	out->text = overview_text(
		o, "%s has not purged deleted data from its disk: %s", m->name,
		m->problem[0] ? m->problem : "it is unreachable");
	out->hint = command_text(
		m->problem[0]
			? "synodctl limit list  # check the node's free disk space; "
			  "it retries automatically"
			: "systemctl start synodd  # on that node; "
			  "or remove it from the cluster and wipe its disk");
}

static void
describe_unfinished_erasure(struct overview_builder *o, uint64_t id,
			    Synod__Admin__RetentionInfo__Holder *out)
{
	out->subject = overview_text(o, "erasure %" PRIu64, id);
	out->text = overview_text(
		o,
		"erasure %" PRIu64 " is past its deadline, "
		"and the nodes may still have earlier versions of its kept rows",
		id);
	out->hint = overview_text(o,
				  "synodctl erasure show %" PRIu64
				  "  # finishes it, or says what it waits for",
				  id);
}

static void add_retention_holder(struct retention_reading *r,
				 const struct overdue_holder *h)
{
	Synod__Admin__RetentionInfo__Holder *out =
		arena_alloc(r->o->arena, sizeof *out);

	synod__admin__retention_info__holder__init(out);
	out->kind = command_text(overdue_kind_name(h->kind));
	out->count = h->count;
	if (h->kind == OVERDUE_NODE) {
		for (size_t i = 0; i < r->purge.n_members; i++)
			if (r->purge.members[i].id == h->id)
				describe_unpurged_node(
					r->o, &r->purge.members[i], out);
	} else if (h->kind == OVERDUE_TASK) {
		describe_lagging_task(r->o, (uint32_t)h->id, out);
	} else if (h->kind == OVERDUE_ERASURE) {
		describe_unfinished_erasure(r->o, h->id, out);
	} else {
		describe_old_records(r->o, h, out);
	}
	if (out->text[0])
		r->out->holders[r->out->n_holders++] = out;
}

static void read_retention(const struct kv *kv, void *ctx)
{
	struct retention_reading *r = ctx;
	const struct expiry x = expiry_read(kv);

	r->out->n_ages_s = AGE__N;
	r->out->ages_s = arena_copy(r->o->arena, x.ages_s, sizeof x.ages_s);
	purge_status_overall(kv, clock_wall_us(&r->o->admin->ground->clock),
			     &r->purge);
	r->out->is_purging = expiry_unfinished_step(kv) ||
			     r->purge.phase == PURGE_HELD ||
			     r->purge.phase == PURGE_RUNNING;
}

Synod__Admin__RetentionInfo *overview_retention(struct overview_builder *o)
{
	const struct overdue *overdue = expirer_overdue(o->admin->run);
	struct retention_reading r = {
		.o = o, .out = arena_alloc(o->arena, sizeof *r.out)};

	synod__admin__retention_info__init(r.out);
	state_read(o->admin->ground->state, read_retention, &r);
	r.out->holders = overview_list(o, overdue->n_holders, sizeof(void *));
	for (size_t i = 0; i < overdue->n_holders; i++)
		add_retention_holder(&r, &overdue->holders[i]);
	return r.out;
}
