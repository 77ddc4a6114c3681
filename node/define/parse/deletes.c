/* `deletes: keep`, with which a one-way target retains deleted rows. */
#include "node/define/parse/internal.h"

static void check_deletes(int deletes, const struct yaml_node *key,
			  struct config_problems *problems)
{
	if (!key || deletes != DELETES_KEEP)
		return;
	define_report_conflict(
		problems, key,
		"'deletes: keep' is only allowed in one-way syncs",
		"the sides would differ permanently, and an update would bring the row back; "
		"to retain deleted rows, use a one-way replica (from, to)");
}

void parse_deletes(const struct define_sync *s,
		   struct config_problems *problems)
{
	if (!s->is_two_way)
		return;
	check_deletes(s->deletes, s->deletes_key, problems);
	for (size_t i = 0; i < s->n_tables; i++)
		check_deletes(s->tables[i].deletes, s->tables[i].deletes_key,
			      problems);
}

bool define_keeps_deleted(const struct define_sync *s,
			  const struct define_table *t)
{
	return (t->deletes_key ? t->deletes : s->deletes) == DELETES_KEEP;
}
