#include "node/task/reconcile/engine/context.h"

#include "cluster/core/definitions/definition.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

bool reconcile_can_resync(const struct reconcile_context *c)
{
	return c->spec->connector->capture.leave_gap && c->ports->connector &&
	       c->spec->scratch;
}

bool context_is_loaded(const struct reconcile_context *c,
		       const struct connector_table *t, connection_set without)
{
	const struct catalog *catalog = c->spec->catalog;
	const uint32_t sync_id = context_sync_of(c, t);
	uint64_t index;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];

		if (side->is_source &&
		    !(without & catalog_bit(side->connection_id)) &&
		    definition_heeds(catalog, sync_id, context_connection(c),
				     side->connection_id) &&
		    !task_has_loaded(c->spec, c->ports, side->connection_id,
				     t->table->id, &index))
			return false;
	}
	return true;
}
