/* Several syncs may capture one table of the source, each in a form of its own.
 * An error names the table as its system does: which of them it is about, its
 * column says, unless it has the id. */
#include <string.h>

#include "node/task/capture/inner.h"

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* It has that column; or has not heard of it, and stops at what is new. */
static bool minds_column(const struct connector_table *t, const struct err *e)
{
	const Synod__Definition__Side *s = t->side;
	const char *column = e->about.column;

	if (lookup_is_synced(s, column))
		return !e->about.is_news;
	return t->stops_at_news && !lookup_is_ignored(s, column);
}

const struct connector_table *
capture_form_next(const struct capture *c, const char *table,
		  const struct err *e, const struct connector_table *behind)
{
	const struct connector_table *any = NULL, *next = NULL;
	bool is_minded = false;

	for (size_t i = c->tables.n; i-- > 0;) {
		const struct connector_table *t = &c->tables.list[i];

		if (strcmp(t->side->table, table) != 0)
			continue;
		bool minds = e->about.table_id
				     ? e->about.table_id == t->table->id
				     : e->about.column[0] && minds_column(t, e);
		is_minded |= minds;
		if (behind && t <= behind)
			continue;
		any = t;
		next = minds ? t : next;
	}
	return is_minded ? next : any;
}
