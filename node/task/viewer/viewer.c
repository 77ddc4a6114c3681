#include "node/task/viewer/viewer.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "cluster/core/definitions/table_version.h"
#include "cluster/core/expiry/removal.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "node/task/viewer/columns.h"
#include "proto/definition.pb-c.h"

void viewer_clear(struct viewer *v)
{
	map_free(v->active);
	map_free(v->known);
	v->active = v->known = NULL;
}

/* -- withheld columns ------------------------------------------------------ */
/* With a kv, removed tables count as well: a mask that was added and then went
 * with its sync still covers the changes from before. */
static struct map *find_withheld(const struct catalog *catalog,
				 const struct kv *kv)
{
	const struct column_set set = {catalog, map_new()};
	const Synod__Definition__Table **list = NULL;
	const struct catalog_table *t;
	struct table_version version = {0};
	struct arena arena;
	size_t n = 0, cap = 0;

	arena_init(&arena, 16384);
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		list = mem_room(list, n, &cap, sizeof(void *));
		if (t->is_current || kv)
			list[n++] = t->table;
	}
	while (kv && table_version_next(kv, &arena, &version)) {
		list = mem_room(list, n, &cap, sizeof(void *));
		list[n++] = version.table;
	}
	column_set_fill(&set, list, n);
	arena_free(&arena);
	free(list);
	return set.map;
}

static struct column_set withheld_columns(struct viewer *v, const struct kv *kv)
{
	if (!v || !v->catalog)
		return (struct column_set){0};
	struct map **map = kv ? &v->known : &v->active;

	if (!*map)
		*map = find_withheld(v->catalog, kv);
	return (struct column_set){v->catalog, *map};
}

static void withhold_fields(const struct column_set *set,
			    const Synod__Definition__Table *t,
			    struct shown_table *out)
{
	if (!column_set_may_withhold(set, t))
		return;
	for (size_t i = 0; i < t->n_fields; i++)
		if (column_set_withholds(set, t, i))
			shown_withhold(out, i);
}

/* -- tables ---------------------------------------------------------------- */
struct shown_table viewer_table(struct viewer *v, const struct kv *kv,
				const struct catalog_table *t)
{
	struct shown_table out = {.table = t ? t->table : NULL,
				  .is_open = v && v->is_revealing};

	if (out.is_open || !t)
		return out;
	const struct column_set set =
		withheld_columns(v, t->is_current ? NULL : kv);
	const struct catalog_table *newest =
		set.catalog ? catalog_table(set.catalog, t->table->id) : NULL;

	out.is_open = true;
	for (size_t i = 0; i < t->table->n_fields && i < LIMIT_FIELDS; i++)
		out.visible[i / 64] |= UINT64_C(1) << i % 64;
	withhold_fields(&set, t->table, &out);
	/* A field keeps its place in all versions of a table. */
	if (newest && newest->sync == t->sync && newest->table != t->table)
		withhold_fields(&set, newest->table, &out);
	return out;
}

static void withhold_cleared(const Synod__Definition__Side *side,
			     struct shown_table *out)
{
	const Synod__Definition__Side *stored = out->table->sides[0];

	if (!side || strcmp(side->table, stored->table) != 0)
		return;
	for (size_t i = 0; i < side->n_cleared; i++)
		for (size_t j = 0; j < stored->n_columns; j++)
			if (strcmp(side->cleared[i], stored->columns[j]) == 0)
				shown_withhold(out, j);
}

struct shown_table viewer_layout(struct viewer *v, const struct kv *kv,
				 const struct catalog_table *t)
{
	const Synod__Definition__Side *side = t->table->sides[0];
	struct shown_table out = viewer_table(v, kv, t);
	const struct catalog_table *other;

	if (v->is_revealing)
		return out;
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (i + side->n_ignored >= side->n_columns &&
		    !t->table->fields[i]->is_key)
			shown_withhold(&out, i);
	withhold_cleared(side, &out);
	for (size_t i = 0; (other = catalog_at(v->catalog, i)); i++)
		withhold_cleared(catalog_side(other, side->connection_id),
				 &out);
	return out;
}

struct shown_table viewer_public(const struct catalog *catalog,
				 const Synod__Definition__Table *t)
{
	struct viewer v = {.catalog = catalog};
	const struct catalog_table table = {.table = t};
	const struct shown_table out =
		viewer_table(&v, NULL, t ? &table : NULL);

	viewer_clear(&v);
	return out;
}

/* -- rows ------------------------------------------------------------------ */
bool viewer_hides(const struct kv *kv, const struct change *c, uint64_t index)
{
	const struct change other = {.table_id = c->table_id,
				     .key = change_other_key(c)};

	if (removal_hides(kv, c->table_id))
		return true;
	return erasure_affects(kv, c->table_id) &&
	       (erasure_hides(kv, c, index) ||
		(other.key.len && erasure_hides(kv, &other, index)));
}

bool viewer_hides_key(const struct kv *kv, uint32_t table_id, struct bytes key)
{
	return erasure_id_of(kv, table_id, key) != 0;
}

struct shown_table viewer_row(struct viewer *v, const struct kv *kv,
			      const struct catalog_table *t, struct bytes key,
			      uint64_t index)
{
	if (t &&
	    viewer_hides(kv,
			 &(struct change){.table_id = t->table->id, .key = key},
			 index))
		return (struct shown_table){.table = t->table};
	return viewer_table(v, kv, t);
}
