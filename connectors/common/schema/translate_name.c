/* The names of indexes and constraints. They are unique within a table in some
 * products, and within a schema in others, where tables and sequences compete
 * for them. A copy of a table may also be in the same schema as another.
 *
 * An object is named after its table. If that name is taken, it gets a suffix
 * that depends on nothing but the object, so that it stays the same. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/map.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/schema/translate_inner.h"
#include "connectors/common/schema/writer.h"

struct namer {
	const struct schema_translation *x;
	struct schema_model *out;
	struct map *taken;
};

static bool has_own_name(const struct schema_object *o)
{
	return o->kind >= OBJECT_PRIMARY_KEY && o->kind <= OBJECT_FOREIGN_KEY;
}

static struct sql_path split_name(const struct namer *n, const char *path)
{
	return writer_split(n->out->dialect, path, n->out->arena);
}

/* The scope is a schema or a table. Some products ignore case. */
static struct bytes make_name_key(const struct namer *n, const char *scope,
				  const char *name)
{
	char *key = arena_strdup(
		n->out->arena,
		schema_text(n->out->arena, "%s\n%s", scope ? scope : "", name));

	for (char *at = key; *at && n->out->dialect != NATIVE_POSTGRES; at++)
		*at = (char)tolower((unsigned char)*at);
	return bytes_of_text(key);
}

/* False: another object has the name already. */
static bool take_name(const struct namer *n, const struct schema_object *o,
		      const char *name)
{
	const struct bytes in_schema =
		make_name_key(n, split_name(n, o->table).schema, name);
	const struct bytes in_table = make_name_key(
		n, schema_text(n->out->arena, "\n%s", o->table), name);
	const bool needs_schema =
		o->kind <= OBJECT_INDEX || n->out->dialect == NATIVE_MARIADB;
	const bool needs_table = o->kind != OBJECT_INDEX || o->is_constraint;
	struct bytes value = {0};

	if ((needs_schema && map_get(n->taken, in_schema, &value)) ||
	    (needs_table && map_get(n->taken, in_table, &value)))
		return false;
	if (needs_schema)
		map_put(n->taken, in_schema, bytes_of_text(""));
	if (needs_table)
		map_put(n->taken, in_table, bytes_of_text(""));
	return true;
}

static void reserve_path(const struct namer *n, const char *path,
			 const char *suffix)
{
	const struct sql_path parts = split_name(n, path);

	map_put(n->taken,
		make_name_key(
			n, parts.schema,
			schema_text(n->out->arena, "%s%s", parts.name, suffix)),
		bytes_of_text(""));
}

/* Also the names that PostgreSQL chooses for what has none. */
static void reserve_relations(const struct namer *n,
			      const struct schema_model *m)
{
	for (size_t i = 0; i < m->tables.n; i++)
		reserve_path(n, m->tables.names[i], "");
	for (size_t i = 0; i < m->n; i++) {
		const struct schema_object *o = &m->objects[i];

		if (o->kind == OBJECT_TABLE)
			reserve_path(n, o->table, "");
		else if (o->kind == OBJECT_SEQUENCE || o->kind == OBJECT_VIEW ||
			 o->kind == OBJECT_PARTITION)
			reserve_path(n, o->name, "");
		else if (m->dialect != NATIVE_POSTGRES)
			continue;
		else if (o->kind == OBJECT_IDENTITY)
			reserve_path(
				n, o->table,
				schema_text(n->out->arena, "_%s_seq", o->name));
		else if (o->kind == OBJECT_PRIMARY_KEY && m == n->out)
			(void)take_name(
				n, o,
				schema_text(n->out->arena, "%s_pkey",
					    split_name(n, o->table).name));
	}
}

static uint32_t digest_alone(struct schema_object o)
{
	return (uint32_t)schema_digest(
		&(struct schema_model){.objects = &o, .n = 1});
}

/* The objects of a new copy are named after the table that it replaces. */
static const char *find_final_name(const struct schema_translation *x,
				   const char *table)
{
	for (size_t i = 0; rebuild_is_copy(table) && i < x->n_tables; i++)
		if (strcmp(x->tables[i].target, table) == 0)
			return table_pair_final_name(&x->tables[i]);
	return table;
}

/* Each attempt has another result. */
static const char *propose_name(const struct namer *n,
				const struct schema_object *o, uint32_t attempt)
{
	struct arena *arena = n->out->arena;
	const char *table = split_name(n, find_final_name(n->x, o->table)).name;
	const char *name = o->name;

	if (!name[0])
		name = schema_text(arena, "%s_%08" PRIx32,
				   o->columns.n ? o->columns.names[0] : "check",
				   digest_alone(*o));
	if (strncmp(name, table, strlen(table)) != 0 ||
	    name[strlen(table)] != '_')
		name = schema_text(arena, "%s_%s", table, name);
	if (attempt)
		name = schema_text(arena, "%s_%08" PRIx32, name,
				   attempt +
					   digest_alone((struct schema_object){
						   .kind = o->kind,
						   .table = o->table,
						   .name = o->name,
						   .definition = "",
						   .options = "",
						   .parent = ""}));
	return writer_shorten(name, arena);
}

static struct bytes make_own_key(const struct namer *n,
				 const struct schema_object *o,
				 const char *name)
{
	return bytes_of_text(schema_text(n->out->arena, "%d %s\n%s",
					 (int)o->kind, o->table, name));
}

/* An object may keep the name of one of its kind and table in the target, since
 * that is its counterpart. `own` has those that are not given away yet. */
static void assign_name(const struct namer *n, struct schema_object *o,
			struct map *own)
{
	for (uint32_t attempt = 0;; attempt++) {
		const char *name = propose_name(n, o, attempt);

		if (map_delete(own, make_own_key(n, o, name)) ||
		    take_name(n, o, name)) {
			o->name = name;
			return;
		}
	}
}

static bool keeps_name(const struct schema_translation *x,
		       const struct schema_object *o)
{
	return schema_is_same_product(x->source, x->target) &&
	       !o->is_rewritten &&
	       strcmp(o->origin->table, find_final_name(x, o->table)) == 0;
}

void translate_names(const struct schema_translation *x,
		     struct schema_model *out)
{
	const struct namer n = {x, out, map_new()};
	struct map *own = map_new();

	for (size_t i = 0; i < out->n; i++) {
		const struct schema_object *o = &out->objects[i];

		if (has_own_name(o) && keeps_name(x, o))
			(void)take_name(&n, o, o->name);
	}
	for (size_t i = 0; i < x->target->n; i++) {
		const struct schema_object *o = &x->target->objects[i];

		if (!has_own_name(o))
			continue;
		(void)take_name(&n, o, o->name);
		map_put(own, make_own_key(&n, o, o->name), bytes_of_text(""));
	}
	reserve_relations(&n, x->target);
	reserve_relations(&n, out);
	for (size_t i = 0; i < out->n; i++) {
		struct schema_object *o = &out->objects[i];

		if (!has_own_name(o) || keeps_name(x, o))
			continue;
		if (o->kind == OBJECT_PRIMARY_KEY)
			o->name = "";
		else
			assign_name(&n, o, own);
	}
	map_free(own);
	map_free(n.taken);
}
