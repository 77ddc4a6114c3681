#include "connectors/common/tracking/unlogged_cascade.h"

#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"

bool unlogged_cascade_may_occur(const struct connector *source)
{
	return source && !source->traits.tells_cascades &&
	       source->kind != NATIVE_NONE && source->read.find_by;
}

/* A warehouse has no foreign keys, a marked delete does not fire them, and
 * their own cascade would bypass a history table. */
bool unlogged_cascade_is_checked(
	const struct connector *source, const struct connector *target,
	const Synod__Definition__Connection *connection)
{
	if (!unlogged_cascade_may_occur(source) || !target)
		return false;
	if (target->traits.wants_events)
		return target->traits.has_transactions && target->read.open;
	const struct tracking_options o =
		tracking_options_of(tracking_plain(target), connection);

	return o.columns[TRACKING_DELETED] || o.history_tables;
}
