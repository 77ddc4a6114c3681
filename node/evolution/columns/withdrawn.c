/* A column is *withdrawn* if the migrated side drops it while another side of
 * the mirror still expects it. That side may have it nevertheless: an answer
 * was lost, or another node is adding it at this moment. So it is recorded as a
 * leftover, until a later revision has read that side's catalog.
 *
 * Unlike other leftovers, it is not in Side.ignored until it has been seen. */
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/evolution/columns/columns.h"
#include "proto/level.h"
#include "proto/lookup.h"

static bool is_withdrawn(const Synod__Definition__Side *s,
			 const Synod__Definition__Column *record)
{
	return reshaping_is_leftover(record) &&
	       !lookup_is_ignored(s, record->name);
}

static Synod__Definition__Column *
mark_leftover(struct reshaping *r, Synod__Definition__Side *s, const char *name)
{
	Synod__Definition__Column *record =
		reshape_record_ignored(s, name, r->arena);

	record->state = COLUMN_STATE(DROPPED);
	return record;
}

void reshaping_note_withdrawn(struct reshaping *r)
{
	if (r->v->env->level < LEVEL_DEPLOYS || !r->v->sync->mirrored_id)
		return;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *was = r->v->was->sides[i];
		Synod__Definition__Side *s = r->t->sides[i];

		if (r->is_derived[i] || s->n_constants ||
		    !r->v->sides[i].connector->alter.read)
			continue;
		for (size_t j = 0; j < was->n_altered; j++) {
			const Synod__Definition__Column *c = was->altered[j];

			if (c->field && c->state == COLUMN_STATE(EXPECTED) &&
			    r->t->fields[c->field - 1]->is_retired &&
			    !lookup_is_synced(s, c->name))
				(void)mark_leftover(r, s, c->name);
		}
	}
}

void reshaping_keep_withdrawn(struct reshaping *r, size_t side)
{
	const Synod__Definition__Side *was = r->v->was->sides[side];
	Synod__Definition__Side *s = r->t->sides[side];

	for (size_t i = 0; i < was->n_altered; i++) {
		const char *name = was->altered[i]->name;

		if (is_withdrawn(was, was->altered[i]) &&
		    !lookup_is_synced(s, name) &&
		    (s->is_source || lookup_is_ignored(s, name)))
			mark_leftover(r, s, name)->pending =
				was->altered[i]->pending;
	}
}

void reshaping_forget_withdrawn(struct reshaping *r, size_t side)
{
	Synod__Definition__Side *s = r->t->sides[side];
	size_t n = 0;

	for (size_t i = 0; i < s->n_altered; i++)
		if (!is_withdrawn(s, s->altered[i]) ||
		    resolve_find_column(&r->v->sides[side].schema,
					s->altered[i]->name))
			s->altered[n++] = s->altered[i];
	s->n_altered = n;
}
