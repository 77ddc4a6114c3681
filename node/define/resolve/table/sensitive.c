/* The `sensitive` list of a table (proto/sensitive.h). */
#include <string.h>

#include "node/define/common/names.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/sensitive.h"

bool sensitive_is_listed(const Synod__Definition__Table *t, const char *name)
{
	for (size_t i = 0; i < t->n_sensitive; i++)
		if (strcmp(t->sensitive[i], name) == 0)
			return true;
	return false;
}

/* The list is sorted, so that another order is no change. */
static void add_entry(Synod__Definition__Table *t, const char *name,
		      struct arena *arena)
{
	size_t at = t->n_sensitive;

	if (sensitive_is_listed(t, name))
		return;
	t->sensitive = arena_widen(arena, t->sensitive, at, 1, sizeof(char *));
	for (; at > 0 && strcmp(t->sensitive[at - 1], name) > 0; at--)
		t->sensitive[at] = t->sensitive[at - 1];
	t->sensitive[at] = arena_strdup(arena, name);
	t->n_sensitive++;
}

void table_take_sensitive(struct table_work *w, Synod__Definition__Table *t)
{
	for (size_t i = 0; i < w->text->n_sensitive; i++) {
		const struct define_name *name = &w->text->sensitive[i];

		if (!name->text)
			continue;
		if (w->c->env->level < LEVEL_COMPLETE_LOG) {
			table_refuse(
				w, w->sides,
				"'sensitive' requires all nodes to be upgraded; "
				"finish the upgrade, or remove it");
			return;
		}
		/* A pattern may be meant for columns that are added later. */
		if (!names_is_pattern(name->text))
			table_check_column(w, name, "sensitive");
		add_entry(t, name->text, w->c->arena);
	}
}

void sensitive_inherit(const Synod__Definition__Table *was,
		       Synod__Definition__Table *t, struct arena *arena)
{
	for (size_t i = 0; i < was->n_fields; i++)
		if (t->fields[i]->is_retired && sensitive_is_declared(was, i) &&
		    !sensitive_is_declared(t, i))
			add_entry(t, t->fields[i]->name, arena);
}
