#include "node/task/apply/context/context.h"

#include "base/check.h"
#include "connectors/interface/apply_row.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"

/* Each question reads the source's whole position. So a source is asked once
 * whether it has any gap, and about single tables only if it has, or if a
 * reload of the table was ever requested. */
bool apply_is_source_resyncing(const struct apply *a)
{
	connection_set asked = 0, with_gap = 0;

	for (size_t i = 0; a->ports->connector && i < a->tables.n; i++) {
		const Synod__Definition__Table *t = a->tables.list[i].table;

		for (size_t j = 0; j < t->n_sides; j++) {
			const Synod__Definition__Side *side = t->sides[j];
			const connection_set bit =
				catalog_bit(side->connection_id);

			if (!side->is_source ||
			    side->connection_id == apply_connection(a))
				continue;
			if (!(asked & bit) &&
			    task_owes(a->spec, a->ports, 0, side))
				with_gap |= bit;
			asked |= bit;
			if ((resend_stamp(side) || (with_gap & bit)) &&
			    task_owes(a->spec, a->ports, t->id, side))
				return true;
		}
	}
	return false;
}

void apply_reserve_sent(struct apply *a, size_t n)
{
	if (a->sent_cap >= n)
		return;
	a->sent_cap = n * 2;
	a->sent = mem_grow(a->sent, a->sent_cap * sizeof *a->sent);
	a->sent_row = mem_grow(a->sent_row, a->sent_cap * sizeof *a->sent_row);
}
