/* Pause: what replaces holds until a rolling upgrade has reached
 * LEVEL_COMPLETE_LOG. A table that its target cannot write is paused and its
 * changes are skipped, so that the other tables continue. Resuming the table
 * resynchronizes it. The task's thread. */
#include <stdio.h>

#include "base/advice.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/read/internal.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

static const struct connector_table *find_named(const struct apply *a,
						const struct err *e)
{
	return a->spec->level < LEVEL_COMPLETE_LOG
		       ? task_tables_about(&a->tables, e)
		       : NULL;
}

/* The number of rows in the whole transactions before the table's version first
 * changes; 0 if it does not, or if none of these rows is of the table. */
static size_t count_before_alter(const struct target_group *g,
				 uint32_t table_id)
{
	const struct apply_row *first = NULL;
	size_t n = 0;

	for (size_t i = 0; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];

		if (row->change.table_id == table_id && !g->is_excluded[i]) {
			if (first && row->version != first->version)
				return n;
			first = row;
		}
		if (first && row->is_end)
			n = i + 1;
	}
	return 0;
}

/* The limit only falls until a write succeeds, so the retries end. */
bool pause_shorten_group(struct apply *a, const struct err *e)
{
	const struct connector_table *named = find_named(a, e);

	if (e->code != ERR_UNFIT || !named || !a->handle || a->large.is_on)
		return false;
	const size_t n = count_before_alter(&a->group, named->table->id);

	if (n == 0 || n >= a->group.rows_max)
		return false;
	a->group.rows_max = n;
	return true;
}

/*
 * Skipped events cannot be recovered, so an event target waits for a missing
 * privilege instead of pausing the table.
 */
bool pause_propose(struct apply *a, const struct err *e)
{
	const struct connector_table *named = find_named(a, e);
	Synod__Command__Pause pause;
	char reason[TASK_TEXT_MAX];

	if (!named ||
	    (e->code != ERR_UNFIT && (e->code != ERR_PERMISSION ||
				      a->spec->connector->traits.wants_events)))
		return false;
	const int len =
		snprintf(reason, sizeof reason, "%s: ", err_name(e->code));

	advice_copy(reason + len, sizeof reason - (size_t)len,
		    TASK_REASON(a->spec, e));
	synod__command__pause__init(&pause);
	pause.sync_id = task_sync(a->spec->id);
	pause.table_id = named->table->id;
	pause.reason = reason;
	pause.code = e->code;
	task_propose_pause(a->spec, a->ports, &pause, ++a->last_ticket);
	return true;
}

bool pause_skips(const struct apply *a, uint32_t table_id)
{
	return a->spec->level < LEVEL_COMPLETE_LOG &&
	       task_tables_behind(&a->tables, table_id);
}
