#include "connectors/common/constraint/replica_mode.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

bool replica_mode_is_on(const Synod__Definition__Sync *sync,
			const struct connector *k)
{
	return sync && k && sync->is_replica_mode && k->traits.has_replica_mode;
}

bool replica_mode_may_apply(const struct connector_table *t)
{
	return t->side->is_target && !t->is_two_way;
}

bool replica_mode_is_relevant(const struct replica_mode_check *c)
{
	for (size_t i = 0; i < c->n; i++)
		if (replica_mode_may_apply(&c->tables[i]))
			return true;
	return false;
}

void replica_mode_take_key(void *ctx, const char *child, const char *parent,
			   bool is_taken_along)
{
	const struct replica_mode_check *c = ctx;

	for (size_t i = 0; i < c->n; i++) {
		const char *name = c->tables[i].side->table;

		if (!replica_mode_may_apply(&c->tables[i]) ||
		    (strcmp(name, child) != 0 && strcmp(name, parent) != 0))
			continue;
		connector_find(c->findings, false, child, NULL, "%s", parent);
		c->findings->list[c->findings->n - 1].fact =
			REPLICA_MODE_FACT_KEY;
		return;
	}
}
