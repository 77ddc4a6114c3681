#include "connectors/common/table/lineage.h"

#include <string.h>

#include "connectors/interface/capture.h"
#include "connectors/interface/shape.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

bool lineage_succeeds(const Synod__Definition__Table *t, uint32_t table_id)
{
	for (size_t i = 0; i < t->n_predecessor_ids; i++)
		if (t->predecessor_ids[i] == table_id)
			return true;
	return false;
}

uint32_t capture_current_id(const struct capture_setup *s, uint32_t table_id)
{
	for (size_t i = 0; i < s->n_tables; i++)
		if (lineage_succeeds(s->tables[i].table, table_id))
			return s->tables[i].table->id;
	for (size_t i = 0; i < s->n_paused; i++) {
		const Synod__Definition__Table *t =
			lookup_any_table(s->definition, s->paused[i]);

		if (t && lineage_succeeds(t, table_id))
			return t->id;
	}
	return table_id;
}

int capture_report_rename(const struct capture_setup *s,
			  const struct connector_table *t, const char *name,
			  struct err *e)
{
	const struct capture_shape shape = {.table_id = t->table->id,
					    .schema.table = name,
					    .is_renamed = true};

	if (s->callbacks.reshaped)
		s->callbacks.reshaped(s->callbacks.ctx, &shape);
	err_set(e, ERR_SCHEMA, "table %s was renamed to %s", t->side->table,
		name);
	err_about_away(e, ERR_SCHEMA, t->side->table);
	if (e)
		e->about.table_id = t->table->id;
	return ERR_SCHEMA;
}

const char *lineage_unqualified(const char *table)
{
	const char *dot = strrchr(table, '.');

	return dot ? dot + 1 : table;
}

const char *lineage_vacated_name(const Synod__Definition__Table *t,
				 const Synod__Definition__Side *side)
{
	bool is_only_one = true;

	if (!side->listed_as || !side->listed_as[0])
		return NULL;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *other = t->sides[i];

		if (other->connection_id == side->connection_id ||
		    !other->listed_as[0])
			continue;
		if (strcmp(lineage_unqualified(other->table),
			   lineage_unqualified(side->table)) == 0)
			return NULL;
		if (strcmp(lineage_unqualified(other->table),
			   lineage_unqualified(side->former)) == 0)
			return side->former;
		is_only_one = false;
	}
	return is_only_one ? side->listed_as : NULL;
}
