#include <stdio.h>
#include <string.h>

#include "base/shell.h"
#include "node/task/task.h"
#include "proto/definition.pb-c.h"

/* "connection test NAME" -> "connection test paris": word, where it stands
 * behind before. */
static void put_name(char hint[TASK_TEXT_MAX], const char *before,
		     const char *word, const char *name)
{
	char *at = strstr(hint, before);
	char rest[TASK_TEXT_MAX];

	if (!at || strncmp(at + strlen(before), word, strlen(word)) != 0)
		return;
	at += strlen(before);
	snprintf(rest, sizeof(rest), "%s", at + strlen(word));
	snprintf(at, (size_t)(hint + TASK_TEXT_MAX - at), "%s%s", SHELL_Q(name),
		 rest);
}

static bool is_of_task(const struct catalog_table *t, uint32_t task_id)
{
	return t->is_current && catalog_side(t, task_connection(task_id)) &&
	       (!task_sync(task_id) || t->sync->id == task_sync(task_id));
}

const struct catalog_table *task_table_called(const struct catalog *catalog,
					      uint32_t task_id,
					      const char *table)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		if (is_of_task(t, task_id) &&
		    strcmp(catalog_side(t, task_connection(task_id))->table,
			   table) == 0)
			return t;
	return NULL;
}

static const struct catalog_table *first_table_of(const struct catalog *catalog,
						  uint32_t task_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		if (is_of_task(t, task_id))
			return t;
	return NULL;
}

void task_hint_name(char hint[TASK_TEXT_MAX], const struct catalog *catalog,
		    uint32_t task_id, const char *table)
{
	const Synod__Definition__Connection *c =
		catalog_connection(catalog, task_connection(task_id));
	const Synod__Definition__Sync *s =
		catalog_sync(catalog, task_sync(task_id));
	const struct catalog_table *t =
		task_table_called(catalog, task_id, table);

	t = t ? t : first_table_of(catalog, task_id);
	/* A capture serves several syncs: that of the table is meant. */
	if (!s && t)
		s = t->sync;
	if (c) {
		put_name(hint, "connection test ", "NAME", c->name);
		put_name(hint, "connection setup ", "NAME", c->name);
	}
	if (s)
		put_name(hint, "sync resume ", "NAME", s->name);
	if (t)
		put_name(hint, "--table ", "TABLE", t->table->name);
}
