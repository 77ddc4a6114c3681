/* An operator's approval or rejection of the pending changes. */
#include "connectors/common/table/reshape.h"
#include "node/evolution/columns/columns.h"
#include "proto/lookup.h"

bool reshaping_needs_approval(const struct reshaping *r)
{
	return r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
}

static bool is_field_pending(const Synod__Definition__Side *s, size_t field,
			     Synod__Definition__Column__Pending pending)
{
	const Synod__Definition__Column *record = lookup_altered(s, field);

	return record && record->pending == pending;
}

/* Whether the other sides can do without their columns of this field. */
static bool is_replaceable(const struct reshaping *r, size_t field)
{
	const Synod__Definition__Field *f = r->t->fields[field];
	const Synod__Definition__Policy *rule =
		r->t->policy ? r->t->policy : r->v->sync->policy;

	if (!r->v->text_table || !define_takes_unlisted(r->v->text_table) ||
	    reshaping_has_rule(r->t, f) || lookup_is_mapped(r->t, field) ||
	    reshaping_is_translated(r->t, field) ||
	    (rule && lookup_rule_field(r->t, rule->by) == field))
		return false;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const struct connector_column *c = evolve_column(s, field);

		if (!s->was->columns[field][0])
			continue;
		if (!c || (!c->is_nullable && !c->preset) ||
		    reshape_is_needed(r->t, s->was, field) ||
		    reshaping_is_guarded(r, i, c->name))
			return false;
	}
	return true;
}

/* An approval gives the other sides a column of the new name. Where that would
 * lose a rule or break their inserts, the different names simply stay. If the
 * rename was only assumed, the approval says that the column is new, and its
 * waiting values must not reach the old one. */
static void approve_rename(struct reshaping *r, size_t field)
{
	const bool may_replace = is_replaceable(r, field);
	bool is_renamed = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];
		const struct connector_column *c =
			evolve_column(&r->v->sides[i], field);

		if (!reshape_is_assumed(s, lookup_altered(s, field)) &&
		    !(may_replace && s->is_source &&
		      is_field_pending(s, field, COLUMN_PENDING(RENAME))))
			continue;
		Synod__Definition__Column *record =
			reshape_record_ignored(s, s->columns[field], r->arena);

		if (c)
			reshape_record_type(record, c);
		record->pending = COLUMN_PENDING(ADD);
		is_renamed = true;
	}
	if (!is_renamed)
		return;
	/* The old name stays with the other sides' columns. */
	for (size_t i = 0; i < r->t->n_sides; i++)
		reshape_record(r->t->sides[i], field, r->arena)->n_formers = 0;
	reshape_retire(r->t, field, r->arena);
}

void reshaping_approve_field(struct reshaping *r, size_t field)
{
	bool is_dropped = false, is_needed = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		is_dropped |= is_field_pending(s, field, COLUMN_PENDING(DROP));
		is_needed |= reshape_is_needed(r->t, s, field);
		if (reshaping_needs_approval(r) && s->is_source &&
		    is_field_pending(s, field, COLUMN_PENDING(RETYPE)))
			reshaping_mark_narrow(r, i, field);
	}
	const Synod__Definition__Side *origin =
		lookup_side(r->t, r->v->sync->mirrored_id);
	/* While a question was open, the mirror has repeated no drop. */
	const bool must_drop =
		origin && r->v->sync->allows_drops &&
		is_field_pending(origin, field, COLUMN_PENDING(DROP));

	if (!is_dropped || is_needed)
		approve_rename(r, field);
	else if (!must_drop || !reshaping_retire_to_leftovers(r, field))
		reshape_retire(r->t, field, r->arena);
}

static void reject_column(struct reshaping *r, Synod__Definition__Column *c)
{
	const size_t field = c->field - 1;

	if (!c->field) {
		c->state = COLUMN_STATE(REJECTED);
		c->pending = COLUMN_PENDING(NONE);
		return;
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (s->is_source && s->columns[field][0])
			reshape_record_ignored(s, s->columns[field], r->arena)
				->state = COLUMN_STATE(REJECTED);
	}
	reshape_retire(r->t, field, r->arena);
}

int reshaping_reject_added(struct reshaping *r, struct err *e)
{
	size_t n = 0;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		for (size_t j = s->n_altered; j-- > 0;) {
			Synod__Definition__Column *c = s->altered[j];

			if (c->pending != COLUMN_PENDING(ADD) &&
			    (c->pending != COLUMN_PENDING(ADD_OR_RENAME) ||
			     !s->is_source))
				continue;
			reject_column(r, c);
			n++;
		}
	}
	return n ? 0 : evolve_refuse_rejection(e);
}

void reshaping_clear_pending(Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			t->sides[i]->altered[j]->pending = COLUMN_PENDING(NONE);
}
