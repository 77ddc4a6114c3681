#include "node/task/reconcile/masked.h"

#include <string.h>

#include "node/script/script.h"

static bool is_hiding(const char *expression)
{
	return expression[0] && script_loses(expression) == SCRIPT_HIDES;
}

bool masked_is_field(const Synod__Definition__Table *table, const char *name)
{
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *side = table->sides[i];

		for (size_t j = 0; j < side->n_mappings; j++) {
			const Synod__Definition__Mapping *m = side->mappings[j];

			if (strcmp(table->fields[m->field]->name, name) == 0 &&
			    (is_hiding(m->to) || is_hiding(m->from)))
				return true;
		}
	}
	return false;
}
