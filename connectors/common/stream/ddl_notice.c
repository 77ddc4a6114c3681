#include "connectors/common/stream/ddl_notice.h"

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

static bool is_followed(const Synod__Definition__Sync *sync, uint32_t id)
{
	if (sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE)
		return false;
	if (sync->mirrored_id)
		return sync->mirrored_id == id;
	return sync->is_two_way ? lookup_takes_part(sync, id)
				: sync->connection_ids[0] == id;
}

bool ddl_notice_is_wanted(const struct capture_setup *s)
{
	for (size_t i = 0; s->definition && i < s->definition->n_syncs; i++)
		if (is_followed(s->definition->syncs[i],
				s->target.connection->id))
			return true;
	return false;
}

void ddl_notice_send(const struct capture_setup *s)
{
	if (s->callbacks.altered && ddl_notice_is_wanted(s))
		s->callbacks.altered(s->callbacks.ctx, 0);
}
