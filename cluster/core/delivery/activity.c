#include "cluster/core/delivery/activity.h"

#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/outcome.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

bool activity_is_after(const struct kv *kv, uint32_t table_id, uint64_t index)
{
	const uint64_t last = delivery_key_get(
		kv, delivery_key(DELIVERY_ACTIVITY, table_id, 0));

	return last == 0 || last > index;
}

static bool is_tracked(const struct catalog_table *table)
{
	return table && !table->is_two_way;
}

void activity_note(const struct ledger_world *w, uint32_t table_id)
{
	if (w->level >= LEVEL_ACTIVITY &&
	    is_tracked(catalog_current(w->catalog, table_id)))
		delivery_key_put(w->kv,
				 delivery_key(DELIVERY_ACTIVITY, table_id, 0),
				 w->index);
}

struct outcome_walk {
	const struct ledger_world *w;
	uint32_t last_id;
};

/* An empty change stands for the entry's own, which was noted with it. */
static void note_image(void *ctx, struct bytes change)
{
	struct outcome_walk *walk = ctx;
	struct change c;

	if (change.len == 0 || change_decode(change, &c) ||
	    c.table_id == walk->last_id)
		return;
	walk->last_id = c.table_id;
	activity_note(walk->w, c.table_id);
}

void activity_note_outcome(const struct ledger_world *w, struct bytes outcome)
{
	if (w->level >= LEVEL_ACTIVITY)
		outcome_images(outcome, note_image,
			       &(struct outcome_walk){.w = w});
}

void activity_note_sources(const struct ledger_world *w, connection_set sources)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->sources & sources)
			activity_note(w, t->table->id);
}

void activity_follow(const struct ledger_world *w, const struct catalog *before)
{
	struct delivery_key at = {.record = DELIVERY_ACTIVITY};
	const struct catalog_table *t;
	struct bytes v;

	if (w->level < LEVEL_ACTIVITY)
		return;
	while (delivery_key_next(w->kv, &at, &v))
		if (!is_tracked(catalog_current(w->catalog, at.id)))
			delivery_key_del(w->kv, at);
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++) {
		const struct catalog_table *old =
			catalog_current(before, t->table->id);

		if (t->is_current && is_tracked(t) &&
		    (!old ||
		     !definition_same(&old->table->base, &t->table->base)))
			activity_note(w, t->table->id);
	}
}
