#include "connectors/common/schema/kept.h"

#include <string.h>

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/retype.h"

bool kept_is_dropped(const Synod__Definition__Field *f)
{
	return f->is_retired && !retype_is_marked(f);
}

static struct kept_name *find_name(struct kept_names kept, const char *name)
{
	for (size_t i = 0; i < kept.n; i++)
		if (strcmp(kept.list[i].name, name) == 0)
			return &kept.list[i];
	return NULL;
}

static void add_spare(struct kept_name *k, const Synod__Definition__Side *side,
		      struct arena *arena)
{
	const char *spare = schema_text(arena, "%s_dropped", k->name);

	for (unsigned i = 2;
	     name_list_has(k->spares, spare) || lookup_is_synced(side, spare);
	     i++)
		spare = schema_text(arena, "%s_dropped%u", k->name, i);
	name_list_add(&k->spares, spare, arena);
}

struct kept_names kept_list(const struct connector_table *t,
			    struct arena *arena)
{
	struct kept_names kept = {0};

	if (!t->needs_ddl || t->is_two_way)
		return kept;
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const Synod__Definition__Field *f = t->table->fields[i];

		/* An excluded column is retired too, but must not be kept. */
		if (!kept_is_dropped(f) ||
		    lookup_is_ignored(t->table->sides[0], f->name))
			continue;
		struct kept_name *k = find_name(kept, f->name);

		if (k) {
			add_spare(k, t->side, arena);
			continue;
		}
		kept.list = arena_widen(arena, kept.list, kept.n, 1, sizeof *k);
		kept.list[kept.n++] = (struct kept_name){.name = f->name};
	}
	for (size_t i = 0; i < t->side->n_columns; i++) {
		struct kept_name *k = find_name(kept, t->side->columns[i]);

		if (!k || t->table->fields[i]->is_retired)
			continue;
		k->is_in_use = true;
		if (lookup_altered(t->side, i))
			add_spare(k, t->side, arena);
	}
	return kept;
}
