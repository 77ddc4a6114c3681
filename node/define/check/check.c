/* Runs the steps of the check stage (see check.h). */
#include "node/define/check/check.h"

#include "base/check.h"
#include "node/define/check/internal.h"

static void note_unreached(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		const struct compile_connection *k = &c->connections[i];

		if (k->node || k->away)
			c->plan->unreached |= catalog_bit(k->definition->id);
	}
}

void check_databases(struct compile *c)
{
	/* This comes first, because a missing privilege that it reports also
	 * explains why rows cannot be sampled. */
	check_connectors(c);
	check_key_collisions(c);
	check_initial_load(c);
	compile_close_readers(c);
}

void check_definition(struct compile *c)
{
	CHECK(!c->is_partial);
	CHECK(!c->text->is_diff);
	check_single_writers(c);
	check_masked_columns(c);
	check_net_batches(c);
	check_webhooks(c);
	check_databases(c);
	note_unreached(c);
}
