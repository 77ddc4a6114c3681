/* Notes the targets and tables whose batches cannot be reduced to net
 * changes. */
#include "connectors/interface/features.h"
#include "node/define/check/internal.h"
#include "proto/lookup.h"

static void note_target(struct compile *c, const Synod__Definition__Sync *s,
			const struct compile_connection *k)
{
	const char *why = feature_obstacle(k->connector, FEATURE_NET_BATCHES);
	const char *name = k->definition->name;

	if (why) {
		line_add(
			c->plan, LINE_NOTE, of_sync(s->name),
			"%s is never written in net batches, because %s; %s",
			name, why,
			s->batching
				? "it gets its changes in order when a batch is due"
				: "it catches up in order");
		return;
	}
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];
		const Synod__Definition__Side *side =
			lookup_side(t, k->definition->id);

		why = side ? feature_netting_obstacle(t, side) : NULL;
		if (why)
			line_add(
				c->plan, LINE_NOTE,
				of_table(c->plan, s->name, t->name),
				"a batch for %s has every change of this table, not its net changes, because %s",
				name, why);
	}
}

void check_net_batches(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];

		if (!s->batching && !(s->breaker && s->breaker->fallback))
			continue;
		/* The first connection of a one-way sync is its source. */
		for (size_t j = 1; j < s->n_connection_ids; j++) {
			const struct compile_connection *k =
				compile_connection_of(c, s->connection_ids[j]);

			if (k && k->connector)
				note_target(c, s, k);
		}
	}
}
