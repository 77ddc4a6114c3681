/* The state of one table, and what the leader does about it. */
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "cluster/core/delivery/hold.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/table/lineage.h"
#include "connectors/common/table/reshape.h"
#include "node/evolution/controller/internal.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

/* A privilege only shows when it is used, so an operator gets this much time to
 * grant it before the table is resumed. */
enum { GRANT_US = 30 * CONTROLLER_S };

/* Each ALTER asks for a lock. */
static const struct controller_pace altering_pace = {CONTROLLER_S / 2,
						     30L * CONTROLLER_S};
/* A column that one side has for itself waits forever. */
static const struct controller_pace uneven_pace = {2L * CONTROLLER_S,
						   256L * CONTROLLER_S};
static const struct controller_pace reused_pace = {2L * CONTROLLER_S,
						   16L * CONTROLLER_S};
static const struct controller_pace paused_pace = {2L * CONTROLLER_S,
						   2L * CONTROLLER_S};

/* -- facts ----------------------------------------------------------------- */
static uint64_t digest_table(const Synod__Definition__Table *t)
{
	uint8_t *packed =
		mem_alloc(synod__definition__table__get_packed_size(t) + 1);
	const uint64_t digest =
		digest64(packed, synod__definition__table__pack(t, packed));

	free(packed);
	return digest;
}

/* The targets that hold the table because its schema does not fit. A
 * table whose earlier key is gone may be rebuilt too. */
static uint64_t count_unfit(const struct tasks *tasks,
			    const struct catalog_table *t)
{
	const bool has_earlier = rebuilt_is_possible(t->sync);
	uint64_t n = 0;

	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];

		n += h->code == ERR_SCHEMA && hold_last(h)->is_held &&
		     (h->table_id == t->table->id ||
		      (has_earlier && lineage_succeeds(t->table, h->table_id)));
	}
	return n;
}

static bool lacks_ddl(const struct catalog_table *t)
{
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];

		for (size_t j = 0; j < s->n_altered; j++)
			if (s->altered[j]->state == COLUMN_STATE(EXPECTED) ||
			    s->altered[j]->state == COLUMN_STATE(NARROW))
				return true;
	}
	return reshaping_has_migration(t->sync, t->table);
}

static bool has_unmatched_column(const Synod__Definition__Table *t)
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
	return t->n_sides > 1 && t->sides[0]->n_waiting;
}

static bool has_column(const Synod__Definition__Side *s, const char *name)
{
	return lookup_is_synced(s, name) || lookup_is_ignored(s, name);
}

/* Do only some sides have a column? A one-way target has no stream that would
 * report its migration, and an idle source reports none either. */
static bool is_uneven(const struct catalog_table *t)
{
	const Synod__Definition__Table *d = t->table;

	if (has_unmatched_column(d))
		return true;
	if (t->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		return false;
	for (size_t i = 0; i < d->n_sides; i++)
		for (size_t j = 1; j < d->sides[i]->n_ignored; j++)
			for (size_t k = 0; k < d->n_sides; k++)
				if (!has_column(d->sides[k],
						d->sides[i]->ignored[j]))
					return true;
	return false;
}

static bool has_reused_name(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->n_fields; j++)
			if (reshaping_is_reused(t, t->sides[i], j))
				return true;
	return false;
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

bool controller_awaits_rename(const struct schema_facts *f,
			      const Synod__Definition__Sync *s,
			      const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		if (!t->sides[i]->former[0] ||
		    rebuild_is_copy(t->sides[i]->former))
			continue;
		const struct tasks_pause *p =
			tasks_pause_of(f->tasks, s->id, t->id);

		return holds_targets(f->tasks, t->id) ||
		       (p && evolve_is_away(p));
	}
	return false;
}

/* -- decisions ------------------------------------------------------------- */
struct table_case {
	const struct schema_facts *f;
	const struct schema_subject *subject;
	const struct catalog_table *t;
	const struct tasks_pause *pause;
	struct schema_decision d;
};

static void set_state(struct table_case *c, enum schema_state state,
		      const char *waits_for)
{
	c->d.state = state;
	c->d.waits_for = waits_for;
}

/* Returns the subject with the new facts noted. */
static struct schema_subject note_facts(struct table_case *c)
{
	/* One migration is often followed by the next. Polls that begin again
	 * together also find its tables together, for a single revision. */
	const uint64_t definition = controller_mix(
		digest_table(c->t->table),
		c->d.is_poll ? catalog_revision(c->f->catalog) : 0);

	c->d.facts = controller_mix(
		controller_mix(definition, count_unfit(c->f->tasks, c->t)),
		c->pause ? (uint64_t)c->pause->time_us : 0);
	return controller_recall(c->subject, c->d.facts, c->f->now_us);
}

static struct schema_subject set_action(struct table_case *c,
					enum schema_action action,
					struct controller_pace pace)
{
	const struct schema_subject s = note_facts(c);

	c->d.action = action;
	c->d.due_us = controller_due_us(&s, pace);
	return s;
}

static void decide_columns(struct table_case *c)
{
	struct reshaping_pending pending;
	const bool is_pending =
		reshaping_find_pending(c->t->table, NULL, &pending);
	const bool is_held = count_unfit(c->f->tasks, c->t) > 0;

	if (lacks_ddl(c->t))
		set_state(c, SCHEMA_ALTERING, "ALTER TABLE on the other sides");
	else if (controller_awaits_rename(c->f, c->t->sync, c->t->table))
		set_state(c, SCHEMA_RENAMING,
			  "the new name on the other sides");
	else if (is_held)
		set_state(c, SCHEMA_PENDING,
			  "a target's table to fit the source's");
	else if (is_pending)
		set_state(c, SCHEMA_PENDING,
			  "the same change on the other sides, or an approval");
	if (c->d.state == SCHEMA_ALTERING || is_held) {
		(void)set_action(c, ACTION_FOLLOW_SIDES, altering_pace);
		return;
	}
	const bool is_reused = has_reused_name(c->t->table);

	c->d.is_poll = is_reused || is_uneven(c->t);
	if (c->d.is_poll)
		(void)set_action(c, ACTION_FOLLOW_SIDES,
				 is_reused ? reused_pace : uneven_pace);
}

/* Can the pause end without an operator? */
static bool may_end(const struct table_case *c)
{
	const struct tasks_pause *p = c->pause;

	if (p->code != ERR_SCHEMA)
		return evolve_is_away(p) || p->code == ERR_PERMISSION;
	/* The cause may be a state between two steps, such as a foreign key
	 * whose parent has yet to join. A pause for a rebuild ends with that,
	 * unless it is refused.
	 */
	if (c->t->sync->mirrored_id && c->t->is_two_way)
		return !p->is_for_rebuild ||
		       c->t->table
			       ->sides[rebuilt_place(c->t->sync, c->t->table)]
			       ->rebuild_failure[0];
	return c->t->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE &&
	       (p->column[0] || (p->connection_id && !p->blind) ||
		has_renamed_reference(catalog_side(c->t, p->connection_id)));
}

/* The table resumes when it fits at two checks in a row, because a migration
 * that has created it again may still be filling it. */
static void decide_resume(struct table_case *c)
{
	const bool needs_approval =
		c->t->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
	const struct schema_subject s = set_action(
		c, needs_approval ? ACTION_CHECK_SIDES : ACTION_FOLLOW_SIDES,
		paused_pace);
	int64_t earliest_us =
		s.resumed_us ? s.resumed_us + controller_resume_rest_us(&s) : 0;
	const int64_t granted_us =
		c->f->now_us + c->pause->time_us + GRANT_US - c->f->wall_us;

	if (c->pause->code == ERR_PERMISSION && granted_us > earliest_us)
		earliest_us = granted_us;
	if (s.result == RESULT_FITS && s.n_results > 1) {
		c->d.action = ACTION_RESUME;
		c->d.due_us = s.ended_us;
	} else if (c->d.due_us < earliest_us) {
		c->d.due_us = earliest_us;
	}
}

static void name_pause(struct table_case *c)
{
	const struct tasks_pause *p = c->pause;

	if (evolve_is_away(p))
		set_state(c, SCHEMA_MISSING,
			  "the table to return, or to leave the sync");
	else if (p->code == ERR_PERMISSION)
		set_state(c, SCHEMA_DENIED, "a privilege");
	else if (p->code == ERR_SCHEMA)
		set_state(c, p->blind ? SCHEMA_STOPPED : SCHEMA_PENDING,
			  may_end(c) ? "the sides to match, or an approval"
				     : "an approval");
}

struct schema_decision controller_decide_table(const struct schema_facts *f,
					       const struct schema_subject *s)
{
	struct table_case c = {.f = f,
			       .subject = s,
			       .t = catalog_current(f->catalog, s->id),
			       .d.due_us = INT64_MAX};

	if (!c.t)
		return c.d;
	c.pause = tasks_pause_of(f->tasks, c.t->sync->id, s->id);
	const bool is_resuming = c.pause && may_end(&c);

	if (is_resuming)
		decide_resume(&c);
	else
		decide_columns(&c);
	if (c.pause)
		name_pause(&c);
	if (controller_has_rebuild(f, c.t)) {
		const struct schema_subject noted = note_facts(&c);

		controller_decide_rebuild(f, &noted, is_resuming, &c.d);
	}
	return c.d;
}
