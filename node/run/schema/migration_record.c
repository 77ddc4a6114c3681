#include "node/run/schema/migration_record.h"

#include "cluster/core/control/command.h"
#include "node/evolution/evolution.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum {
	/* A step may fail once because another one has to come first. */
	FAILURES_REPORTED = 3,
	/* An obstacle ends once capture has found the change that the catalog
	 * shows, which takes longer in an idle table. */
	OBSTACLES_REPORTED = 5,
};

static bool has_failed(const struct diff_step *s,
		       const struct migration_attempt *a)
{
	return a->n_failed >=
	       (s->change.obstacle ? OBSTACLES_REPORTED : FAILURES_REPORTED);
}

void migration_record_note(struct migration_pass *p, bool is_failure,
			   const char *text)
{
	Synod__Command__MigrationNote note;

	synod__command__migration_note__init(&note);
	note.text =
		command_text(p->record.n_notes + 1 < MIGRATION_NOTES_MAX
				     ? text
				     : "further differences are not listed");
	note.is_failure = is_failure;
	if (p->record.n_notes < MIGRATION_NOTES_MAX)
		p->record.notes[p->record.n_notes++] =
			arena_copy(&p->arena, &note, sizeof note);
}

static void record_step(struct migration_pass *p, const struct diff_step *s)
{
	uint64_t key = 0;
	const struct migration_attempt a = migration_find_attempt(p, s, &key);

	if (a.n_succeeded >= MIGRATION_SUCCESSES_MAX) {
		migration_record_note(
			p, false,
			schema_text(
				&p->arena,
				"%s still differs from the source's after it was changed",
				s->object));
		return;
	}
	if (has_failed(s, &a))
		migration_record_note(p, !s->change.obstacle && !s->is_optional,
				      schema_text(&p->arena,
						  "could not %s %s: %s",
						  s->verb, s->object, a.why));
	else
		p->record.n_waiting++;
	p->is_blocked |= s->is_early && (a.code == ERR_BUSY || !a.code);
	if (!s->is_early && migration_is_due(&a))
		p->n_due++;
	else if (!p->retry_us || a.due_us < p->retry_us)
		p->retry_us = a.due_us
				      ? a.due_us
				      : connector_now_us() + MIGRATION_RETRY_US;
}

/* Returns the table's structural step that keeps failing, or else "". NULL: a
 * step may still help. */
static const char *find_rebuild_reason(struct migration_pass *p,
				       const struct table_pair *t)
{
	const char *reason = t->is_waiting ? "" : NULL;

	for (size_t i = 0; i < p->diff.n_steps; i++) {
		const struct diff_step *s = &p->diff.steps[i];
		uint64_t key = 0;

		if (s->table_id != t->id)
			continue;
		const struct migration_attempt a =
			migration_find_attempt(p, s, &key);
		const bool is_refused = has_failed(s, &a) &&
					!evolve_is_transient(a.code) &&
					a.code != ERR_PERMISSION;

		if (is_refused && s->is_structural)
			return schema_text(&p->arena, "Synod could not %s %s",
					   s->verb, s->object);
		if (!is_refused && a.n_succeeded < MIGRATION_SUCCESSES_MAX)
			reason = NULL;
	}
	return reason;
}

static void record_rebuild(struct migration_pass *p,
			   const struct diff_rebuild *r)
{
	const struct table_pair *t = r->table;
	const Synod__Definition__Table *table = lookup_table(p->sync, t->id);
	const Synod__Definition__Side *side =
		lookup_side(table, task_connection(p->task_id));
	const char *reason = find_rebuild_reason(p, t), *why = NULL;
	const bool was_tried = side->rebuilt_digest == r->digest;
	Synod__Command__MigrationRebuild listed;

	if (!reason)
		return;
	synod__command__migration_rebuild__init(&listed);
	listed.table_id = t->id;
	listed.reason = command_text(reason);
	listed.digest = r->digest;
	if (was_tried && side->rebuild_failure[0])
		why = side->rebuild_failure;
	/* With a shape, the source may have returned to the same structure. */
	else if (was_tried &&
		 !lookup_side(table, p->source.target.connection->id)
			  ->shape_digest)
		return;
	if (r->own)
		why = schema_text(&p->arena,
				  "a copy would lose the target's own %s",
				  r->own);
	else
		p->record.rebuilds[p->record.n_rebuilds++] =
			arena_copy(&p->arena, &listed, sizeof listed);
	if (why)
		migration_record_note(
			p, false,
			schema_text(&p->arena,
				    "table %s is not rebuilt yet: %s",
				    table_pair_final_name(t), why));
}

static void record_lacks(struct migration_pass *p)
{
	Synod__Command__Migration *r = &p->record;

	r->lacks = arena_zero(&p->arena, p->diff.n_lacks, sizeof(void *));
	for (; r->n_lacks < p->diff.n_lacks; r->n_lacks++) {
		const struct diff_lack *found = &p->diff.lacks[r->n_lacks];
		Synod__Command__MigrationLack lack;

		synod__command__migration_lack__init(&lack);
		lack.table_id = found->table_id;
		lack.object =
			command_text(r->n_lacks < MIGRATION_NOTES_MAX
					     ? found->object
					     : "a column or unique constraint");
		r->lacks[r->n_lacks] =
			arena_copy(&p->arena, &lack, sizeof lack);
	}
}

/* A detached table can join once its partition is gone. */
static size_t count_partitions(const struct schema_model *m)
{
	size_t n = 0;

	for (size_t i = 0; i < m->n; i++)
		n += m->objects[i].kind == OBJECT_PARTITION;
	return n;
}

void migration_record_make(struct migration_pass *p)
{
	const struct diff *d = &p->diff;
	Synod__Command__Migration *r = &p->record;

	r->baseline = codec_lend(d->baseline);
	r->dropped_ids = d->dropped.ids;
	r->n_dropped_ids = d->dropped.n;
	r->n_waiting = (uint32_t)(d->n_deferred + p->n_reshaping);
	r->tables_digest = schema_digest(&(struct schema_model){
				   .tables = p->source.model.tables}) *
				   3 +
			   schema_digest(&(struct schema_model){
				   .tables = p->target.model.tables}) +
			   d->dropped.n + count_partitions(&p->target.model);
	for (size_t i = 0; i < d->n_steps; i++)
		record_step(p, &d->steps[i]);
	r->triggered_ids = d->triggered.ids;
	r->n_triggered_ids = d->triggered.n;
	r->swapped_ids = d->swapped.ids;
	r->n_swapped_ids = d->swapped.n;
	r->rebuilds = arena_zero(&p->arena, d->n_rebuilds, sizeof(void *));
	for (size_t i = 0; i < d->n_rebuilds; i++)
		record_rebuild(p, &d->rebuilds[i]);
	record_lacks(p);
	for (size_t i = 0; i < d->n_notes; i++)
		migration_record_note(
			p, false,
			schema_text(&p->arena, "%s is not replicated: %s",
				    d->notes[i].object, d->notes[i].why));
}

static bool is_triggered(const Synod__Command__Migration *r, uint32_t table_id)
{
	for (size_t i = 0; i < r->n_triggered_ids; i++)
		if (r->triggered_ids[i] == table_id)
			return true;
	return false;
}

void migration_record_keep_triggered(struct migration_pass *p,
				     const Synod__Command__Migration *stored)
{
	Synod__Command__Migration *r = &p->record;

	r->triggered_ids =
		arena_widen(&p->arena, r->triggered_ids, r->n_triggered_ids,
			    stored->n_triggered_ids + 1, sizeof(uint32_t));
	for (size_t i = 0; i < stored->n_triggered_ids; i++) {
		const bool was_gone =
			i + stored->n_untriggered >= stored->n_triggered_ids;
		const uint64_t index =
			was_gone ? stored->untriggered_index : p->index;

		if (is_triggered(r, stored->triggered_ids[i]) ||
		    (was_gone && !p->keeps_triggered))
			continue;
		r->triggered_ids[r->n_triggered_ids++] =
			stored->triggered_ids[i];
		r->n_untriggered++;
		if (r->untriggered_index < index)
			r->untriggered_index = index;
	}
}
