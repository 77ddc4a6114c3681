#include "node/admin/overview/hold.h"

#include <string.h>

#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"

static bool is_pending(const struct overview_builder *o, const struct hold *h)
{
	return hold_is_pending(h,
			       tasks_find(&o->view->tasks, h->task_id)->upto);
}

/* An earlier definition of a table is shown as the table itself. */
static bool is_of_table(const struct overview_builder *o, const struct hold *h,
			const struct catalog_table *table)
{
	const struct catalog_table *t =
		catalog_table(o->view->catalog, h->table_id);

	return t && t->sync->id == table->sync->id &&
	       (t->successor_id == table->table->id ||
		strcmp(t->table->name, table->table->name) == 0) &&
	       is_pending(o, h);
}

/* The hold that keeps this one from being released, which may be itself. NULL:
 * the table is catching up. */
static const struct hold *find_cause(const struct overview_builder *o,
				     const struct hold *h)
{
	const struct tasks *tasks = &o->view->tasks;

	for (size_t i = 0; h && i < tasks->n_holds && is_pending(o, h); i++) {
		if (h->code ||
		    holds_is_paused(tasks, o->view->catalog, h->table_id))
			return h;
		h = holds_find(tasks, h->task_id, h->awaited_id);
	}
	return NULL;
}

bool overview_is_held(const struct overview_builder *o, uint32_t table_id)
{
	const struct tasks *tasks = &o->view->tasks;

	for (size_t i = 0; i < tasks->n_holds; i++)
		if (is_of_table(o, &tasks->holds[i],
				catalog_table(o->view->catalog, table_id)) &&
		    find_cause(o, &tasks->holds[i]))
			return true;
	return false;
}

static char *next_step(struct overview_builder *o, const struct hold *cause)
{
	const struct catalog_table *t =
		catalog_table(o->view->catalog, cause->table_id);
	const char *first = "";

	if (!t)
		return command_text("");
	if (cause->code == ERR_PERMISSION)
		first = "synodctl doctor  # fix what it reports; then wait, or run: ";
	else if (cause->code == ERR_EXISTS)
		first = "synodctl schema pending  # wait for the rebuild, "
			"or delete the duplicate on the side with the old key; "
			"to retry now, run: ";
	else if (cause->code)
		first = TASK_HINT_PLAN
			"shows why the target rejects the table; "
			"fix that, then wait, or run: ";
	return overview_text(o, "%ssynodctl sync resume %s --table %s", first,
			     SHELL_Q(t->sync->name), SHELL_Q(t->table->name));
}

void overview_add_holds(struct overview_builder *o,
			Synod__Admin__TableInfo *out)
{
	const struct catalog *catalog = o->view->catalog;
	const struct catalog_table *table = catalog_table(catalog, out->id);
	const struct tasks *tasks = &o->view->tasks;
	connection_set listed = 0;

	out->held_on = overview_list(o, table->table->n_sides, sizeof(char *));
	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];
		const uint32_t id = task_connection(h->task_id);

		if (!is_of_table(o, h, table))
			continue;
		const char *target = catalog_name(catalog, id, "?");
		const struct hold *cause = find_cause(o, h);

		if (table->targets & ~listed & catalog_bit(id))
			out->held_on[out->n_held_on++] = command_text(target);
		listed |= catalog_bit(id);
		if (!cause || out->is_paused)
			continue;
		out->is_paused = true;
		out->reason =
			overview_text(o, "held for %s: %s", target, h->reason);
		out->hint = next_step(o, cause);
	}
}

uint64_t overview_release_position(const struct overview_builder *o,
				   uint32_t task_id, uint64_t index)
{
	uint64_t low = index;
	struct hold *list;

	for (size_t i = holds_of_task(&o->view->tasks, task_id, &list);
	     i-- > 0;)
		if (hold_position(&list[i], index) < low &&
		    !find_cause(o, &list[i]))
			low = hold_position(&list[i], index);
	return low;
}
