#include "connectors/common/stream/align.h"

#include "connectors/interface/capture.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/rebuilt.h"
#include "proto/resend.h"

size_t align_place(const struct capture_setup *setup, uint32_t table_id)
{
	size_t i = 0;

	/* A task lists its tables by ID, but the interface does not promise it.
	 */
	for (size_t end = setup->n_tables; i < end;) {
		const size_t at = i + (end - i) / 2;
		const uint32_t id = setup->tables[at].table->id;

		if (id == table_id)
			return at;
		if (id < table_id)
			i = at + 1;
		else
			end = at;
	}
	i = 0;
	while (i < setup->n_tables && setup->tables[i].table->id != table_id)
		i++;
	return i;
}

void align_successors(struct position_tables *p,
		      const struct capture_setup *setup)
{
	for (size_t i = 0; i < p->n; i++) {
		struct position_table *at = &p->list[i];

		if (align_place(setup, at->id) < setup->n_tables)
			continue;
		const uint32_t id = capture_current_id(setup, at->id);

		if (id == at->id)
			continue;
		at->id = id;
		/* These depend on the order of the fields, but the partitions
		 * do not. */
		at->shape = (struct position_shape){.leaves = at->shape.leaves};
		position_renew(at);
	}
}

/* A table without a load has no key in its position, or a longer one that
 * counts lookups. One that was paused for uncaptured writes gets this one,
 * until it is resumed. */
static const uint8_t paused_with_misses[] = {1};

static bool has_pending_misses(const struct position_table *at)
{
	return at->state == POSITION_FOLLOWED &&
	       at->key_len == sizeof paused_with_misses;
}

/* With a load declared by now it is resynchronized, which also brings deletes.
 * Without one it goes on from here. */
static void resume_with_misses(struct position_table *at,
			       const struct connector_table *t)
{
	position_reach(at, (struct bytes){0});
	if (!t->wants_load)
		return;
	at->state = POSITION_LOADED;
	at->resync = POSITION_RESYNCING;
}

/* A table that is new, or whose rows are wanted once more: those of one that
 * heals are told by that. */
static void align_table(struct position_tables *p,
			const struct connector_table *t)
{
	struct position_table *at = position_find(p, t->table->id);

	if (at && has_pending_misses(at))
		resume_with_misses(at, t);
	if (!at && connector_is_put_back(t)) {
		at = position_put(p, t->table->id, POSITION_LOADED);
		at->load = resend_stamp(t->side);
	}
	if (!at && rebuilt_from_own_rows(t->table))
		at = position_put(p, t->table->id, POSITION_LOADED);
	if (at && resend_since(at->load, t->side) == RESEND_NOTHING)
		return;
	if (at && at->state == POSITION_LOADED && !position_in_resync(at) &&
	    resend_since(at->load, t->side) == RESEND_COMPARISON) {
		at->resync = POSITION_RESYNCING;
		position_reach(at, (struct bytes){0});
	}
	if (at && at->state == POSITION_LOADED && position_in_resync(at)) {
		at->load = resend_stamp(t->side);
		return;
	}
	bool is_compared = !at && resend_since(0, t->side) == RESEND_COMPARISON;
	at = position_put(p, t->table->id,
			  t->wants_load ? POSITION_LOADING : POSITION_FOLLOWED);
	at->load = resend_stamp(t->side);
	at->is_missed = false;
	position_renew(at);
	if (is_compared && t->wants_load) /* behind its load */
		at->resync = POSITION_RESYNCING;
}

/* What the table misses while it is paused is found when it comes back. A load
 * that was under way, or was about to be, begins anew in front of that: changes
 * were told, and came from the others, before it. False: it was begun without a
 * load, and nothing is kept of it. */
static bool rest_table(struct position_table *at, uint32_t level)
{
	if (at->state == POSITION_FOLLOWED) {
		if (at->is_missed && level >= LEVEL_UNCAPTURED)
			position_reach(
				at, (struct bytes){paused_with_misses,
						   sizeof paused_with_misses});
		at->is_missed = false;
		return has_pending_misses(at);
	}
	if (at->state == POSITION_LOADING || !position_in_resync(at)) {
		position_reach(at, (struct bytes){0});
		at->is_missed = false;
	}
	if (!position_in_resync(at))
		at->resync = POSITION_RESYNCING;
	at->n_renewed = at->n_steps;
	at->member = 0;
	at->shape = (struct position_shape){0};
	return true;
}

/* From level 5, a table that skipped its load counts as loaded. One without a
 * key does not, because it could only be repaired by replacing all rows. */
static void count_as_loaded(struct position_tables *p,
			    const struct capture_setup *setup)
{
	for (size_t i = 0; setup->level >= LEVEL_COMPLETE_LOG && i < p->n;
	     i++) {
		struct position_table *at = &p->list[i];

		if (at->state != POSITION_FOLLOWED)
			continue;
		const size_t place = align_place(setup, at->id);

		if (has_pending_misses(at)) {
			position_reach(at, (struct bytes){0});
			at->resync = POSITION_RESYNCING;
		}
		if (position_in_resync(at) || place == setup->n_tables ||
		    !keyless_is(setup->tables[place].table))
			at->state = POSITION_LOADED;
	}
}

void align_tables(struct position_tables *p, const struct capture_setup *setup)
{
	p->is_indexed = setup->level >= LEVEL_DELTA;
	count_as_loaded(p, setup);
	for (size_t i = p->n; i-- > 0;) {
		struct position_table *at = &p->list[i];
		bool is_kept = align_place(setup, at->id) < setup->n_tables ||
			       (capture_is_paused(setup, at->id) &&
				rest_table(at, setup->level));
		if (!is_kept)
			position_drop(p, i);
	}
	for (size_t j = 0; j < setup->n_tables; j++)
		align_table(p, &setup->tables[j]);
	count_as_loaded(p, setup);
}
