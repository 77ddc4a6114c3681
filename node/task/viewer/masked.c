#include "node/task/viewer/masked.h"

#include <string.h>

#include "node/script/script.h"
#include "proto/definition.pb-c.h"

/* A one-way source has an expression only if it is masked at capture. */
static bool is_hiding(const Synod__Definition__Side *side,
		      const Synod__Definition__Mapping *m)
{
	return (m->to[0] && (script_loses(m->to) == SCRIPT_HIDES ||
			     script_is_fixed(m->to))) ||
	       (m->from[0] &&
		(!side->is_target || script_loses(m->from) == SCRIPT_HIDES));
}

bool masked_is_field(const Synod__Definition__Table *table, const char *name)
{
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *side = table->sides[i];

		for (size_t j = 0; j < side->n_mappings; j++) {
			const Synod__Definition__Mapping *m = side->mappings[j];

			if (strcmp(table->fields[m->field]->name, name) == 0 &&
			    is_hiding(side, m))
				return true;
		}
	}
	return false;
}
