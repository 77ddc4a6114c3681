#include "node/task/viewer/columns.h"

#include <ctype.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/interface/option_tree.h"
#include "node/task/viewer/masked.h"
#include "proto/definition.pb-c.h"
#include "proto/sensitive.h"

/* With the name "", it stands for a table that has a withheld column. */
struct viewer_column {
	uint32_t connection_id;
	const char *table, *name;
};

/* True ends a walk. */
typedef bool column_visit(const struct column_set *set, struct viewer_column c);

static uint64_t digest_of_column(const struct column_set *set,
				 struct viewer_column c)
{
	const Synod__Definition__Connection *k =
		catalog_connection(set->catalog, c.connection_id);
	uint64_t digest =
		digest64_seed(c.table, strlen(c.table),
			      k && k->same_as ? k->same_as : c.connection_id);

	for (const char *at = c.name; *at; at++) {
		const uint8_t letter = (uint8_t)tolower((uint8_t)*at);

		digest = digest64_seed(&letter, 1, digest);
	}
	return digest;
}

static bool has_column(const struct column_set *set, struct viewer_column c)
{
	const uint64_t digest = digest_of_column(set, c);
	struct bytes none;

	return map_get(set->map,
		       (struct bytes){(const uint8_t *)&digest, sizeof digest},
		       &none);
}

static bool put_column(const struct column_set *set, struct viewer_column c)
{
	for (int i = 0; i < 2; i++, c.name = "") {
		const uint64_t digest = digest_of_column(set, c);

		map_put(set->map,
			(struct bytes){(const uint8_t *)&digest, sizeof digest},
			(struct bytes){0});
	}
	return false;
}

/* Under each name that the side's table has had. */
static bool walk_table_names(const struct column_set *set,
			     const Synod__Definition__Side *side,
			     const char *name, column_visit *visit)
{
	const char *const tables[] = {side->table, side->former,
				      side->listed_as};

	for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
		if (tables[i][0] &&
		    visit(set, (struct viewer_column){side->connection_id,
						      tables[i], name}))
			return true;
	return false;
}

static bool walk_columns(const struct column_set *set,
			 const Synod__Definition__Table *t, size_t field,
			 column_visit *visit)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *side = t->sides[i];
		const char *name;

		for (size_t j = 0;
		     (name = sensitive_name_at(t, side, field, j)); j++)
			if (name[0] && walk_table_names(set, side, name, visit))
				return true;
		/* A translated reference carries its parent's value. */
		for (size_t j = 0; j < side->n_references; j++) {
			const Synod__Definition__Reference *r =
				side->references[j];

			if (r->field == field && r->by &&
			    visit(set, (struct viewer_column){
					       side->connection_id, r->table,
					       r->by->name}))
				return true;
		}
	}
	return false;
}

static bool has_any_column(const struct column_set *set)
{
	return set->map && map_count(set->map) > 0;
}

bool column_set_may_withhold(const struct column_set *set,
			     const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_mappings ||
		    (has_any_column(set) &&
		     (t->sides[i]->n_references ||
		      walk_table_names(set, t->sides[i], "", has_column))))
			return true;
	return t->n_sensitive > 0;
}

bool column_set_withholds(const struct column_set *set,
			  const Synod__Definition__Table *t, size_t field)
{
	return sensitive_is_declared(t, field) ||
	       (has_any_column(set) &&
		walk_columns(set, t, field, has_column)) ||
	       masked_is_field(t, t->fields[field]->name);
}

/* The `mask` entries in the `transforms` of a target of events. */
static void put_transformed(const struct column_set *set,
			    const Synod__Definition__Side *side,
			    const char *json)
{
	struct arena arena;

	arena_init(&arena, 4096);
	struct connector_tree *all = connector_tree_add(NULL, "", &arena);

	if (!connector_tree_read(all, bytes_of_text(json), &arena))
		all = NULL;
	for (const struct connector_tree *t =
		     all && all->kind == CONNECTOR_TREE_LIST ? all->first : all;
	     t; t = t->next) {
		const struct connector_tree *mask =
			connector_tree_at(t, "mask");
		char *names = arena_strdup(&arena, mask ? mask->text : "");
		char *rest = NULL;

		for (char *name = strtok_r(names, ",", &rest); name;
		     name = strtok_r(NULL, ",", &rest)) {
			name += strspn(name, " ");
			for (size_t n = strlen(name); n && name[n - 1] == ' ';)
				name[--n] = '\0';
			walk_table_names(set, side, name, put_column);
		}
	}
	arena_free(&arena);
}

static void put_masks_of_targets(const struct column_set *set,
				 const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *k = catalog_connection(
			set->catalog, t->sides[i]->connection_id);

		for (size_t j = 0;
		     k && !t->sides[i]->is_source && j < k->n_options; j++)
			if (strcmp(k->options[j]->name, "transforms") == 0)
				put_transformed(set, t->sides[i],
						k->options[j]->value);
	}
}

static void put_fields(const struct column_set *set,
		       const Synod__Definition__Table *t)
{
	if (!column_set_may_withhold(set, t))
		return;
	for (size_t i = 0; i < t->n_fields; i++)
		if (column_set_withholds(set, t, i))
			walk_columns(set, t, i, put_column);
}

void column_set_fill(const struct column_set *set,
		     const Synod__Definition__Table *const *tables, size_t n)
{
	size_t n_before;

	for (size_t i = 0; i < n; i++)
		put_masks_of_targets(set, tables[i]);
	do {
		n_before = map_count(set->map);
		for (size_t i = 0; i < n; i++)
			put_fields(set, tables[i]);
	} while (map_count(set->map) > n_before);
}
