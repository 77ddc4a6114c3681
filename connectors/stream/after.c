#include "connectors/stream/after.h"

int after_check_tables(const struct connector_table *tables, size_t n,
		       struct connector_findings *findings, struct err *e)
{
	bool is_loaded = false;

	for (size_t i = 0; i < n; i++) {
		if (tables[i].is_two_way)
			return err_set(e, ERR_INVALID,
				       "%s goes both ways, and cannot begin "
				       "behind another reader; add it behind "
				       "the switch",
				       tables[i].side->table);
		is_loaded |= tables[i].wants_load;
	}
	if (!is_loaded)
		return 0;
	connector_find(findings, false, NULL, NULL,
		       "it goes on behind another reader, and yet all rows "
		       "will be sent once more; if the consumers have them, "
		       "say initial: { load: none }");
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
