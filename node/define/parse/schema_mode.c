/* `schema`, `schema_from`, `schema_drops` and `schema_code` of a sync. */
#include <string.h>

#include "node/define/parse/internal.h"

bool define_is_schema_origin(const struct define_sync *s, size_t member)
{
	if (s->schema_from)
		return strcmp(s->schema_from, s->members[member].text) == 0;
	return s->is_two_way || member == 0;
}

bool define_takes_schemas(const struct define_sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const struct define_table *t = &s->tables[i];
		const char *pattern =
			t->is_all ? "*"
			: t->is_pattern
				? define_table_name(t, s->members[0].text, NULL)
				: NULL;
		const char *dot = pattern ? strrchr(pattern, '.') : NULL;

		if (pattern && strcmp(dot ? dot + 1 : pattern, "*") == 0)
			return true;
	}
	return false;
}

void parse_schema_mode(const struct define_sync *s,
		       struct config_problems *problems)
{
	const struct yaml_node *option = s->schema_from_key ? s->schema_from_key
					 : s->schema_drops_key
						 ? s->schema_drops_key
						 : s->schema_code_key;
	bool is_member = !s->schema_from;

	for (size_t i = 0; i < s->n_members; i++)
		is_member |= define_is_schema_origin(s, i) &&
			     (s->is_two_way || i == 0);
	if (s->schema != DEFINE_SCHEMA_MIRROR && option)
		define_report_conflict(
			problems, option,
			"this setting requires 'schema: mirror'",
			"add 'schema: mirror', or remove the setting");
	else if (s->schema == DEFINE_SCHEMA_MIRROR && s->is_two_way &&
		 !s->schema_from)
		define_report_conflict(
			problems, s->schema_key,
			"a bidirectional sync with 'schema: mirror' must name the side that is migrated",
			"add 'schema_from: CONNECTION'");
	else if (!is_member)
		define_report_conflict(
			problems, s->schema_from_key,
			"'schema_from' does not name a source of this sync",
			"name one of the connections in 'between'");
}
