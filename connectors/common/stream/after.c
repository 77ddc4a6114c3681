#include "connectors/common/stream/after.h"

#include "proto/definition.pb-c.h"

int after_check_tables(const struct connector_table *tables, size_t n,
		       struct connector_findings *findings, struct err *e)
{
	bool is_loaded = false;

	for (size_t i = 0; i < n; i++) {
		if (tables[i].is_two_way)
			return err_set(
				e, ERR_INVALID,
				"table %s is bidirectional, so it cannot start from another connector's position; "
				"add it after the cutover",
				tables[i].side->table);
		is_loaded |= tables[i].wants_load;
	}
	if (!is_loaded)
		return 0;
	connector_find(
		findings, false, NULL, NULL,
		"capture continues from another connector's position, "
		"but the initial load will send all rows again; "
		"if the consumers already have them, set initial: { load: none }");
	connector_find_label(findings, FINDING_FIRST);
	return 0;
}

int after_refuse(struct connector_findings *findings, const struct err *why,
		 struct err *e)
{
	if (why->code != ERR_INVALID)
		return err_copy(e, why);
	connector_find(findings, true, NULL, NULL, "%s", why->text);
	connector_find_label(findings, FINDING_FIRST);
	return 0;
}
