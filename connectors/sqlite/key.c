#include "connectors/sqlite/key.h"

#include <stdio.h>
#include <strings.h>

#include "connectors/common/constraint/unique.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static struct unique unique_of(const struct table *t,
			       const struct table_index *index)
{
	struct unique u = {.columns = index->names,
			   .n = index->n,
			   .is_whole = !index->is_partial &&
				       !index->has_expression};

	for (size_t i = 0; i < index->n && u.is_whole; i++) {
		const struct table_column *c =
			sqlite_table_column(t, index->names[i]);

		u.is_whole = c && !c->is_nullable && !c->is_generated;
	}
	return u;
}

/* SQLite adds no primary key to a table that is there. */
static void stand_in(struct table *t, struct arena *arena)
{
	struct unique *list =
		arena_alloc(arena, (t->n_indexes + 1) * sizeof(*list));

	for (size_t i = 0; i < t->n_indexes; i++)
		list[i] = unique_of(t, &t->indexes[i]);
	const struct unique *key = unique_key(list, t->n_indexes);
	if (!key)
		return;
	t->indexes[key - list].is_primary = true;
	for (size_t i = 0; i < t->n; i++)
		for (size_t c = 0; c < key->n; c++)
			if (!strcasecmp(t->columns[i].name, key->columns[c]))
				t->columns[i].key_place = (int)++t->n_key;
}

void sqlite_key_find(struct table *t, struct arena *arena)
{
	bool has_index = false;

	if (t->n_key == 0)
		stand_in(t, arena);
	for (size_t i = 0; i < t->n_indexes; i++)
		has_index |= t->indexes[i].is_primary;
	t->is_rowid_key = t->has_rowid && t->n_key == 1 && !has_index;
}

/* -- what was planned ------------------------------------------------------ */
bool sqlite_key_is_of(const struct connector_table *ct,
		      const struct table_index *index)
{
	const struct unique u = {.columns = index->names, .n = index->n};

	return !index->is_partial && !index->has_expression &&
	       unique_is_planned(&u, ct);
}

static bool index_folds(const struct table_index *index)
{
	for (size_t i = 0; i < index->n; i++)
		if (strcasecmp(index->columns[i].collation, "BINARY") != 0)
			return true;
	return false;
}

bool sqlite_key_is_there(const struct connector_table *ct,
			 const struct table *t, bool *is_folded)
{
	bool is_there = false;

	*is_folded = false;
	for (size_t i = 0; i < t->n_indexes; i++) {
		if (!sqlite_key_is_of(ct, &t->indexes[i]))
			continue;
		is_there = true;
		*is_folded |= index_folds(&t->indexes[i]);
	}
	for (size_t i = 0; i < t->n && t->is_rowid_key; i++) {
		const struct unique rowid = {.columns = &t->columns[i].name,
					     .n = 1};

		is_there |= t->columns[i].key_place == 1 &&
			    unique_is_planned(&rowid, ct);
	}
	return is_there;
}

void sqlite_key_index(const struct connector_table *ct, const struct table *t,
		      struct sql *s)
{
	char name[256];
	size_t n = 0;

	snprintf(name, sizeof(name), "%.200s_key", t->name);
	sqlite_sql_add(s, "CREATE UNIQUE INDEX {%s} ON {%s} (", name, t->name);
	for (size_t i = 0; i < ct->table->n_fields; i++) {
		if (!ct->table->fields[i]->is_key)
			continue;
		sqlite_sql_add(s, "%s{%s}", n++ ? ", " : "",
			       ct->side->columns[i]);
	}
	sql_add(s, ");");
}

int sqlite_key_check(const struct connector_table *ct, const struct table *t,
		     struct err *e)
{
	bool is_folded;

	if (keyless_is(ct->table) || sqlite_key_is_there(ct, t, &is_folded))
		return 0;
	return unique_is_gone(ct->side->table, e);
}
