#include "connectors/common/stream/dropped.h"

#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

bool dropped_can_drain(const struct connector_table *t,
		       const struct position_table *at)
{
	return at && at->state != POSITION_LOADING &&
	       at->resync == POSITION_IN_SYNC && !at->is_missed &&
	       resend_since(at->load, t->side) == RESEND_NOTHING;
}

int dropped_report(const struct connector_table *t,
		   const struct position_table *drained, struct err *e)
{
	if (dropped_can_drain(t, drained)) {
		connector_table_gone(t, e);
	} else {
		err_set(e, ERR_SCHEMA,
			"table %s no longer exists, and was not captured to its end",
			t->side->table);
		err_about_ahead(e, ERR_SCHEMA);
	}
	/* Another sync of the same table may have come further. */
	if (e)
		e->about.table_id = t->table->id;
	return err_about_away(e, ERR_SCHEMA, t->side->table);
}

bool dropped_is_refilled(const struct capture_setup *setup, uint32_t table_id)
{
	const Synod__Definition__Sync *sync =
		lookup_sync_of(setup->definition, table_id);

	return setup->level < LEVEL_DEPLOYS || !sync ||
	       sync->mirrored_id != setup->target.connection->id;
}
