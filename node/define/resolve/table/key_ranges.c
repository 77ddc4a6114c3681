/* Determines the maximum of a bidirectional table's generated key. It must fit
 * the key column and every referencing column on all sides. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

static int64_t smaller(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/*
 * Returns the type's largest integer, or 0 if that is unknown. SQLite stores 64
 * bits regardless of the declared type.
 */
static int64_t largest_in(enum native_kind kind, const char *native)
{
	const struct native n = native_parse(kind, native);
	struct limit limit;
	const char *why;

	if (!limit_of(&n, VALUE_INT64, true, &limit, &why))
		return 0;
	return limit.is_declared ? limit.max : INT64_MAX;
}

bool table_takes_long(enum native_kind kind, const char *native)
{
	return largest_in(kind, native) == INT64_MAX;
}

/*
 * Returns the largest value that fits both the column and the columns that
 * reference it in its own database.
 */
static int64_t largest_of(const struct compile_connection *k,
			  const struct connector_column *c)
{
	int64_t max = largest_in(k->connector->kind, c->native);

	return c->referred_max ? smaller(max, (int64_t)c->referred_max) : max;
}

static int64_t largest_of_field(const Synod__Definition__Field *f)
{
	if (f->is_long)
		return INT64_MAX;
	return f->short_max ? f->short_max : INT32_MAX;
}

static void set_largest(Synod__Definition__Field *f, int64_t max,
			bool is_generated)
{
	f->is_long = max == INT64_MAX;
	f->short_max = is_generated && max < INT32_MAX ? (uint32_t)max : 0;
}

const Synod__Definition__Table *
create_numbered_table(const struct missing_table *l, struct arena *arena)
{
	const struct connector_column *key = NULL;
	size_t n_keys = 0;

	for (size_t i = 0; i < l->source.n; i++)
		if (l->source.columns[i].is_key) {
			key = &l->source.columns[i];
			n_keys++;
		}
	if (!l->sync->is_two_way || n_keys != 1 ||
	    (key->type != VALUE_INT64 && key->type != VALUE_UINT64))
		return NULL;
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);

	synod__definition__table__init(t);
	synod__definition__field__init(f);
	set_largest(f, largest_of(l->from, key), true);
	t->fields = arena_alloc(arena, sizeof(void *));
	t->fields[t->n_fields++] = f;
	return t;
}

void table_find_key_range(const struct table_work *w,
			  const struct table_field *f,
			  Synod__Definition__Field *out)
{
	const Synod__Definition__Field *was = lookup_field(w->was, out->name);
	int64_t max = INT64_MAX;
	size_t n = 0; /* sides that number rows */
	size_t n_collisions = 0;

	if (w->c->env->level < LEVEL_NUMBERS || !w->sync->is_two_way ||
	    (out->type != VALUE_INT64 && out->type != VALUE_UINT64))
		return;
	for (size_t i = 0; i < w->n_sides; i++) {
		max = smaller(
			max, largest_of(w->sides[i].connection, f->columns[i]));
		n += f->columns[i]->is_counted;
		n_collisions += f->columns[i]->is_apart;
	}
	/* Only a plan of all tables can tell that the range may be wider. */
	if (w->c->is_partial && was && was->is_counted)
		max = smaller(max, largest_of_field(was));
	out->is_apart = n_collisions > 0 && n_collisions + 1 >= w->n_sides;
	out->is_counted = n > 1;
	set_largest(out, max, n > 0);
}

/* -- across the sides ------------------------------------------------------ */
/*
 * A foreign key that one side declares is assumed to hold on all sides. A name
 * such as customer_id counts as one too, because many frameworks declare no
 * foreign keys.
 */

/* A side of a two-way table. */
struct place {
	const struct compile_connection *connection;
	Synod__Definition__Table *table;
	const Synod__Definition__Side *side;
	const struct connector_schema *schema;
	size_t first; /* in places.list, the first side of the same table */
};

struct places {
	struct place *list;
	size_t n, cap;
	/* The same places, by connection and table name without schema. */
	struct place *by_name;
};

static const char *without_schema(const char *table)
{
	const char *dot = strrchr(table, '.');

	return dot ? dot + 1 : table;
}

static int compare_name(const struct place *p, uint32_t connection_id,
			const char *name)
{
	if (p->side->connection_id != connection_id)
		return p->side->connection_id < connection_id ? -1 : 1;
	return strcasecmp(without_schema(p->side->table), name);
}

static int compare_places(const void *a, const void *b)
{
	const struct place *other = b;

	return compare_name(a, other->side->connection_id,
			    without_schema(other->side->table));
}

/* The first of by_name that does not sort before this name. */
static size_t seek_name(const struct places *all, uint32_t connection_id,
			const char *name)
{
	size_t from = 0, to = all->n;

	while (from < to) {
		const size_t at = from + (to - from) / 2;

		if (compare_name(&all->by_name[at], connection_id, name) < 0)
			from = at + 1;
		else
			to = at;
	}
	return from;
}

static const struct connector_column *column_of(const struct place *p,
						size_t field)
{
	for (size_t i = 0; field < p->side->n_columns && i < p->schema->n; i++)
		if (strcmp(p->schema->columns[i].name,
			   p->side->columns[field]) == 0)
			return &p->schema->columns[i];
	return NULL;
}

/* A field that refers to the key of a table. */
struct range_link {
	Synod__Definition__Table *child, *parent;
	size_t field;
	int64_t max;       /* the largest value that fits on all sides */
	bool is_generated; /* some side generates the parent's key */
};

struct links {
	struct range_link *list;
	size_t n, cap;
};

static void add_link(const struct places *all, const struct place *child,
		     const struct place *parent, size_t field,
		     struct links *out)
{
	struct range_link link = {.child = child->table,
				  .parent = parent->table,
				  .field = field,
				  .max = INT64_MAX};
	const struct place *end = all->list + all->n;

	for (const struct place *p = &all->list[child->first];
	     p < end && p->table == link.child; p++) {
		const struct connector_column *c = column_of(p, field);
		int64_t max = c && c->type == VALUE_INT64
				      ? largest_of(p->connection, c)
				      : 0;
		link.max = max ? smaller(link.max, max) : link.max;
	}
	for (const struct place *p = &all->list[parent->first];
	     p < end && p->table == link.parent; p++) {
		const struct connector_column *c = column_of(p, 0);

		link.is_generated |= c && c->is_counted;
	}
	out->list = mem_room(out->list, out->n, &out->cap, sizeof *out->list);
	out->list[out->n++] = link;
}

static bool is_declared(const struct place *child, const char *column,
			const struct place *parent)
{
	for (size_t i = 0; i < child->schema->n_keys; i++) {
		const struct foreign_key *r = &child->schema->keys[i];
		if (!r->parent_name ||
		    strcmp(r->parent_name, parent->side->table) != 0)
			continue;
		for (size_t j = 0; j < r->n; j++)
			if (strcasecmp(r->columns[j], column) == 0 &&
			    strcasecmp(r->parent_columns[j],
				       parent->side->columns[0]) == 0)
				return true;
	}
	return false;
}

static bool has_link(const struct links *l, const struct place *child,
		     const struct place *parent, size_t field)
{
	for (size_t i = l->n; i-- > 0 && l->list[i].child == child->table;)
		if (l->list[i].parent == parent->table &&
		    l->list[i].field == field)
			return true;
	return false;
}

/* A field that may refer to the tables of one name, in any schema. */
struct referrer {
	const struct place *child;
	size_t field;
	bool must_be_declared;
};

static void link_to_name(const struct places *all, const struct referrer *r,
			 const char *name, struct links *out)
{
	const uint32_t id = r->child->side->connection_id;
	const char *column = r->child->side->columns[r->field];

	for (size_t i = seek_name(all, id, name);
	     i < all->n && compare_name(&all->by_name[i], id, name) == 0; i++) {
		const struct place *parent = &all->by_name[i];

		if ((!r->must_be_declared ||
		     is_declared(r->child, column, parent)) &&
		    !has_link(out, r->child, parent, r->field))
			add_link(all, r->child, parent, r->field, out);
	}
}

/*
 * Infers references from names: customer_id refers to customer or customers,
 * address_id to addresses, and category_id to categories.
 */
static void link_by_name(const struct places *all, const struct place *child,
			 size_t field, struct links *out)
{
	static const char *const endings[] = {"", "s", "es"};
	const struct referrer r = {child, field, false};
	const char *column = child->side->columns[field];
	size_t len = strlen(column);

	if (len <= strlen("_id") || strcasecmp(column + len - 3, "_id") != 0)
		return;
	len -= strlen("_id");
	char *name = mem_alloc(len + sizeof "ies");

	memcpy(name, column, len + 1);
	for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
		memcpy(name + len, endings[i], strlen(endings[i]) + 1);
		link_to_name(all, &r, name, out);
	}
	if (column[len - 1] == 'y') {
		memcpy(name + len - 1, "ies", sizeof "ies");
		link_to_name(all, &r, name, out);
	}
	free(name);
}

static void find_links(const struct places *all, const struct place *child,
		       struct links *out)
{
	const struct connector_schema *schema = child->schema;

	for (size_t i = 0; i < child->table->n_fields; i++) {
		const struct referrer r = {child, i, true};

		if (child->table->fields[i]->type != VALUE_INT64)
			continue;
		for (size_t j = 0; j < schema->n_keys; j++)
			if (schema->keys[j].parent_name)
				link_to_name(
					all, &r,
					without_schema(
						schema->keys[j].parent_name),
					out);
		/* Do this once per table, because sites have the same names. */
		if (child == &all->list[child->first])
			link_by_name(all, child, i, out);
	}
}

static void add_places(struct compile *c, Synod__Definition__Table *t,
		       struct places *out)
{
	const size_t first = out->n;

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct compile_connection *k =
			compile_connection_of(c, t->sides[i]->connection_id);
		const struct connector_schema *schema =
			k ? compile_cached_schema(k, t->sides[i]->table) : NULL;
		if (!schema || t->n_fields == 0)
			continue;
		out->list = mem_room(out->list, out->n, &out->cap,
				     sizeof *out->list);
		out->list[out->n++] =
			(struct place){k, t, t->sides[i], schema, first};
	}
}

/*
 * Limits the parent's key to what the child can hold, and returns true if that
 * narrowed it. A child column that is itself a key passes on its own limit.
 */
static bool narrow_parent(const struct range_link *l)
{
	Synod__Definition__Field *key = l->parent->fields[0];
	const Synod__Definition__Field *own = l->child->fields[l->field];
	int64_t max =
		own->is_key ? smaller(l->max, largest_of_field(own)) : l->max;
	int64_t before = largest_of_field(key);

	if (key->type != VALUE_INT64 && key->type != VALUE_UINT64)
		return false;
	set_largest(key, smaller(max, before), l->is_generated);
	return largest_of_field(key) < before;
}

void resolve_key_ranges(struct compile *c)
{
	struct places places = {0};
	struct links links = {0};

	if (c->env->level < LEVEL_NUMBERS)
		return;
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		/* Skip a sync that is borrowed from the active definition. */
		if (!s->is_two_way ||
		    s == lookup_sync_named(c->env->current, s->name))
			continue;
		for (size_t j = 0; j < s->n_tables; j++)
			add_places(c, s->tables[j], &places);
	}
	if (places.n == 0)
		return;
	places.by_name = mem_alloc(places.n * sizeof *places.list);
	memcpy(places.by_name, places.list, places.n * sizeof *places.list);
	qsort(places.by_name, places.n, sizeof *places.list, compare_places);
	for (size_t i = 0; i < places.n; i++)
		find_links(&places, &places.list[i], &links);
	for (bool has_changed = true; has_changed;) {
		has_changed = false;
		for (size_t i = 0; i < links.n; i++)
			has_changed |= narrow_parent(&links.list[i]);
	}
	free(links.list);
	free(places.by_name);
	free(places.list);
}
