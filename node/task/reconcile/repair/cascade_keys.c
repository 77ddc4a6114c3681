#include "node/task/reconcile/repair/cascade_keys.h"

#include <strings.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "proto/definition.pb-c.h"

int cascade_keys_find(const struct compare_side *side, struct arena *arena,
		      struct cascade_keys *out, struct err *e)
{
	const struct connector *k = side->connector;
	struct connector_look look = {.name = side->table->side->table,
				      .wants_keys = true};

	*out = (struct cascade_keys){0};
	if (!k->describe_all)
		return 0;
	if (k->describe_all(&side->target, &look, 1, arena, e))
		return e->code;
	if (look.code)
		return err_set(e, look.code, "%s", look.why);
	out->list =
		arena_zero(arena, look.schema.n_keys + 1, sizeof *out->list);
	for (size_t i = 0; i < look.schema.n_keys; i++) {
		const struct foreign_key *key = &look.schema.keys[i];

		if (key->parent_name &&
		    (key->on_delete != FOREIGN_KEY_NO_ACTION ||
		     key->on_update != FOREIGN_KEY_NO_ACTION))
			out->list[out->n++] = *key;
	}
	return 0;
}

size_t cascade_keys_field(const Synod__Definition__Side *side,
			  const char *column)
{
	size_t i = 0;

	while (i < side->n_columns && strcasecmp(side->columns[i], column) != 0)
		i++;
	return i;
}
