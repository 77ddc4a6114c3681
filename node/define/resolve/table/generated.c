#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/parse/parse.h"
#include "node/define/resolve/resolve.h"

/* The capture computes only new rows, and needs their key for that. A row
 * filter or a generated key would need the values of old rows too. */
bool generated_can_compute(const struct connector *source,
			   const struct define_table *text)
{
	return source->kind == NATIVE_POSTGRES &&
	       !(text && (text->n_keys || text->where.n_conditions ||
			  text->holds.n_conditions));
}

bool generated_has_plain_key(const struct connector_schema *schema)
{
	bool has_key = false;

	for (size_t i = 0; i < schema->n; i++) {
		const struct connector_column *c = &schema->columns[i];

		if (c->is_key && c->is_generated)
			return false;
		has_key |= c->is_key;
	}
	return has_key;
}

/* Released versions leave these columns out for the other event targets, whose
 * definitions must keep their fields. */
bool generated_wants_computed(const struct connector *target)
{
	return strcmp(target->type, "iceberg") == 0;
}
