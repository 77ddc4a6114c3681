/* What stands in the way of a sync, and what it is promised, by the text alone.
 */
#include "connectors/http/api.h"

void api_check(const struct api *api, const struct connector_table *tables,
	       size_t n, struct connector_findings *out)
{
	for (size_t i = 0; i < n; i++)
		if (api_find(api, tables[i].side->table) == api->n_tables)
			connector_find(out, true, tables[i].side->table, NULL,
				       "`tables` does not describe it");
}
