#include "connectors/common/table/recovery.h"

#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* An API table that wants history is sent messages, and the reader of a
 * write-only one gives no rows, as if it were empty. */
bool recovery_can_read(const struct connector *k,
		       const Synod__Definition__Connection *connection,
		       const Synod__Definition__Side *side)
{
	if (!k || !k->read.open || side->keeps_no_rows ||
	    (k->traits.uses_adapter && side->wants_history))
		return false;
	return !k->trees.is_unreadable ||
	       !k->trees.is_unreadable(connection, side->table);
}

static enum connector_addressing find_addressing(const struct recovery_case *c)
{
	struct connector_table table = {.side = c->side};
	struct arena arena;

	if (!c->target->addressing)
		return ADDRESSING_KEY;
	arena_init(&arena, 4096);
	table.table = mapping_table(c->table, c->side, &arena);
	origin_attach(&table, &arena);
	const enum connector_addressing addressing =
		c->target->addressing(&c->place, &table);

	arena_free(&arena);
	return addressing;
}

static const char *why_not_indexed(const struct recovery_case *c,
				   enum connector_addressing addressing)
{
	if (!c->target->traits.wants_events || c->target->read.open)
		return "the target cannot be read back";
	if (keyless_is(c->table))
		return "the table has no key";
	if (addressing == ADDRESSING_ROW)
		return "its messages are keyed or routed by columns outside the table's key";
	return c->sync->has_no_key_index ? "the sync has `key_index: false`"
					 : NULL;
}

struct recovery recovery_of(const struct recovery_case *c)
{
	if (!c->source || !c->target || !c->source->capture.leave_gap)
		return (struct recovery){RECOVERY_NONE,
					 "the source cannot be read again"};
	if (recovery_can_read(c->target, c->place.connection, c->side))
		return (struct recovery){.kind = RECOVERY_FULL};
	const enum connector_addressing addressing = find_addressing(c);

	if (addressing == ADDRESSING_OUTBOX)
		return (struct recovery){
			RECOVERY_NONE,
			"an outbox table does not keep its messages"};
	if (c->table->keeps_deleted)
		return (struct recovery){.kind = RECOVERY_FULL};
	const char *why = why_not_indexed(c, addressing);

	return (struct recovery){why ? RECOVERY_PARTIAL : RECOVERY_INDEXED,
				 why};
}
