/* Schema changes that the source has reported, until a batch takes them. */
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"

void capture_ddl_note(void *ctx, uint32_t table_id, struct bytes packed)
{
	struct capture *c = ctx;
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, table_id);
	const Synod__Definition__Side *side =
		catalog_side(t, capture_connection(c));

	if (!table_id || (side && side->origin && side->origin->wants_ddl))
		value_buf_put(&c->ddl, packed.data, packed.len);
}
