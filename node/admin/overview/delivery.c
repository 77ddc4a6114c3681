/* The backlogs, key indexes, schema notes and loss notices of a sync. */
#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/key_index.h"
#include "connectors/common/schema/model.h"
#include "node/admin/overview/overview.h"
#include "node/evolution/controller/controller.h"

/* Of one sync, so that the overview fits into a frame. */
enum { LOSSES_SHOWN = 200, SCHEMA_NOTES_SHOWN = 200 };

struct reading {
	struct overview_builder *o;
	const Synod__Definition__Sync *sync;
	Synod__Admin__SyncInfo *out;
};

/* An idle task reports its checkpoint seldom, but its owner knows better. */
uint64_t overview_task_position(struct overview_builder *o,
				const struct task *t)
{
	const uint64_t low = task_low_index(t);
	struct runner_figures f;

	return figures_of(o->admin->run, t, &f) && f.upto > low ? f.upto : low;
}

static bool is_resynchronizing(const struct kv *kv,
			       const Synod__Definition__Sync *sync,
			       uint32_t connection_id)
{
	for (size_t i = 0; i < sync->n_tables; i++)
		if (backlog_skipped_since(kv, sync->tables[i]->id,
					  connection_id))
			return true;
	return false;
}

static void add_backlog(const struct kv *kv, const struct reading *r,
			const struct task *t)
{
	static const char *const states[BACKLOG__N] = {"ok", "warning",
						       "skipped"};
	const struct view *view = r->o->view;
	const enum backlog_state state = backlog_state_of(kv, t->id);
	Synod__Admin__BacklogInfo *info = overview_list(r->o, 1, sizeof *info);
	struct log_bounds bounds;

	log_bounds(r->o->admin->ground->log, &bounds);
	synod__admin__backlog_info__init(info);
	info->target = command_text(
		catalog_name(view->catalog, task_connection(t->id), "?"));
	info->state = command_text(states[state]);
	if (state == BACKLOG_OK &&
	    is_resynchronizing(kv, r->sync, task_connection(t->id)))
		info->state = command_text("resynchronizing");
	if (state != BACKLOG_SKIPPED)
		info->bytes = backlog_bytes_after(
			kv, holds_position(&view->tasks, t->id, 0,
					   overview_task_position(r->o, t)));
	info->limit = backlog_limit(r->sync, bounds.bytes_max);
	info->at_limit =
		command_text(backlog_may_skip(r->sync) ? "resync" : "hold");
	r->out->backlogs[r->out->n_backlogs++] = info;
}

static void add_key_index(const struct kv *kv, const struct reading *r,
			  const Synod__Definition__Table *t)
{
	static const char *const states[KEY_INDEX__N] = {NULL, "building",
							 "complete", "dropped"};
	const struct key_index x = key_index_of(kv, t->id);

	if (x.state == KEY_INDEX_NONE)
		return;
	Synod__Admin__KeyIndexInfo *info = overview_list(r->o, 1, sizeof *info);

	synod__admin__key_index_info__init(info);
	info->table = t->name;
	info->state = command_text(states[x.state]);
	info->n_keys = x.n_keys;
	info->bytes = x.bytes;
	r->out->key_indexes[r->out->n_key_indexes++] = info;
}

static void add_loss(const struct reading *r, const struct loss *loss)
{
	Synod__Admin__LossInfo *info = overview_list(r->o, 1, sizeof *info);

	synod__admin__loss_info__init(info);
	info->table = arena_strdup(r->o->arena, loss->table);
	info->target = arena_strdup(r->o->arena, loss->target);
	info->text = arena_strdup(r->o->arena, loss->text);
	info->time_us = loss->time_us;
	if (!r->out->losses)
		r->out->losses =
			overview_list(r->o, LOSSES_SHOWN, sizeof(void *));
	r->out->losses[r->out->n_losses++] = info;
}

/* t is NULL for a note about a table. The result may be left out. */
static Synod__Admin__SchemaNote *add_schema_note(const struct reading *r,
						 const struct task *t,
						 const char *text,
						 bool is_failure)
{
	Synod__Admin__SchemaNote *note = overview_list(r->o, 1, sizeof *note);

	synod__admin__schema_note__init(note);
	if (t)
		note->target = command_text(catalog_name(
			r->o->view->catalog, task_connection(t->id), "?"));
	note->text = arena_strdup(r->o->arena, text);
	note->is_failure = is_failure;
	if (!r->out->schema_notes)
		r->out->schema_notes =
			overview_list(r->o, SCHEMA_NOTES_SHOWN, sizeof(void *));
	if (r->out->n_schema_notes < SCHEMA_NOTES_SHOWN)
		r->out->schema_notes[r->out->n_schema_notes++] = note;
	return note;
}

/* A table's state follows from the replicated state, so any node can tell. */
static void add_table_states(const struct kv *kv, const struct reading *r)
{
	const Synod__Definition__Sync *s = r->sync;
	Synod__Command__Migration **records =
		overview_list(r->o, s->n_connection_ids, sizeof(void *));
	struct schema_facts f = {.catalog = r->o->view->catalog,
				 .tasks = &r->o->view->tasks,
				 .records = records};

	for (size_t i = 0; s->mirrored_id && i < s->n_connection_ids; i++) {
		records[f.n_records] = migration_read(
			kv, task_apply_id(s->id, s->connection_ids[i]));
		f.n_records += records[f.n_records] != NULL;
	}
	for (size_t i = 0; i < s->n_tables; i++) {
		const struct schema_decision d = schema_decide(
			&f, &(struct schema_subject){.kind = SUBJECT_TABLE,
						     .id = s->tables[i]->id});

		if (d.state == SCHEMA_CURRENT)
			continue;
		Synod__Admin__SchemaNote *note =
			add_schema_note(r, NULL, d.waits_for, false);

		note->table = s->tables[i]->name;
		note->state = command_text(schema_state_name(d.state));
	}
	while (f.n_records)
		migration_record_free(records[--f.n_records]);
}

static void add_schema_notes(const struct kv *kv, const struct reading *r,
			     const struct task *t)
{
	Synod__Command__Migration *m =
		schema_source_of(r->sync, task_connection(t->id))
			? migration_read(kv, t->id)
			: NULL;

	if (m && m->n_waiting)
		add_schema_note(r, t,
				schema_text(r->o->arena,
					    "%u schema change%s in progress",
					    m->n_waiting,
					    phrase_s(m->n_waiting)),
				false);
	for (size_t i = 0; m && i < m->n_notes; i++)
		add_schema_note(r, t, m->notes[i]->text,
				m->notes[i]->is_failure);
	migration_record_free(m);
}

static void read_delivery(const struct kv *kv, void *ctx)
{
	const struct reading *r = ctx;
	const Synod__Definition__Sync *sync = r->sync;
	struct loss loss = {0};

	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const struct task *t = tasks_find(
			&r->o->view->tasks,
			task_apply_id(sync->id, sync->connection_ids[i]));

		if (!t)
			continue;
		add_backlog(kv, r, t);
		add_schema_notes(kv, r, t);
	}
	add_table_states(kv, r);
	for (size_t i = 0; i < sync->n_tables; i++)
		add_key_index(kv, r, sync->tables[i]);
	while (r->out->n_losses < LOSSES_SHOWN &&
	       loss_next(kv, sync->id, &loss))
		add_loss(r, &loss);
}

void overview_delivery(struct overview_builder *o,
		       const Synod__Definition__Sync *sync,
		       Synod__Admin__SyncInfo *out)
{
	struct reading r = {o, sync, out};

	out->backlogs =
		overview_list(o, sync->n_connection_ids, sizeof(void *));
	out->key_indexes = overview_list(o, sync->n_tables, sizeof(void *));
	state_read(o->admin->ground->state, read_delivery, &r);
}
