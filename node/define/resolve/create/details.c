/* Translates the rest of the source's schema model for a missing table,
 * including the types and sequences that it needs. */
#include <string.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/key_ranges.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/sql/create.h"
#include "connectors/interface/connector.h"
#include "node/define/common/table_pair.h"
#include "node/define/resolve/create/create.h"

static bool is_same_route(const struct missing_table *a,
			  const struct missing_table *b)
{
	return a->from == b->from && a->into == b->into && !b->is_shared;
}

static struct ddl_writer writer_of(const struct compile *c,
				   const struct missing_table *l)
{
	/* An application may insert into a running sync's new table at once. */
	return (struct ddl_writer){
		.dialect = l->into->connector->kind,
		.arena = c->arena,
		.first_key =
			c->is_partial && l->sync->is_two_way
				? numbers_first_key(l->into->definition->id)
				: 0};
}

/* The mirror adds such an object after its table, or else status names it. */
static bool is_mirrored_code(const struct missing_table *l,
			     const struct schema_object *o, const char *why)
{
	static const char *const nouns[] = {"function", "procedure", "trigger",
					    "policy", "materialized view"};
	bool is_code = syntax_skip(why, "it calls");

	for (size_t i = 0; i < sizeof nouns / sizeof *nouns; i++)
		is_code |= o->kind == OBJECT_OTHER &&
			   strcmp(o->definition, nouns[i]) == 0;
	return is_code && l->sync->schema_code &&
	       l->from->connector->kind == l->into->connector->kind;
}

static void report_omission(struct compile *c, const struct missing_table *l,
			    const struct schema_object *o, const char *why)
{
	struct schema_object bare = *o;

	if (is_mirrored_code(l, o, why))
		return;
	bare.table = "";
	struct define_change *change = line_add(
		c->plan, l->sync->is_two_way ? LINE_WARNING : LINE_NOTE,
		of_connection(l->into->definition->name),
		"%s%s%s is not created: %s", o->table[0] ? l->schema.table : "",
		o->table[0] ? ": " : "", schema_label(&bare, c->arena), why);

	change->table = o->table[0] ? l->schema.table : NULL;
}

/* -- the models ------------------------------------------------------------ */
/* Reads a schema model. Returns NULL if this node cannot read it. */
static struct schema_model *read_model(struct compile *c,
				       const struct compile_connection *k,
				       struct name_list tables)
{
	const struct connector_target target = compile_target(c, k);
	struct schema_model *m = arena_zero(c->arena, 1, sizeof *m);
	struct err e = {0};

	m->arena = c->arena;
	if (!k->connector->alter.read || k->node || k->stand_in || k->is_down)
		return NULL;
	if (k->connector->alter.read(
		    &target,
		    &(struct schema_query){.tables = tables,
					   .wants_others = true},
		    m, &e) == 0)
		return m;
	compile_mark_down(c, compile_connection_of(c, k->definition->id), &e);
	return NULL;
}

static const struct schema_model *
read_source(struct compile *c, const struct compile_connection *from)
{
	struct name_list tables = {0};

	for (size_t i = 0; i < c->n_missing; i++)
		if (c->missing[i].from == from &&
		    !name_list_has(tables, c->missing[i].was))
			name_list_add(&tables, c->missing[i].was, c->arena);
	return read_model(c, from, tables);
}

static struct schema_model *read_target(struct compile *c,
					const struct compile_connection *into)
{
	struct schema_model *m = read_model(c, into, (struct name_list){0});

	if (m)
		return m;
	m = arena_zero(c->arena, 1, sizeof *m);
	*m = (struct schema_model){.arena = c->arena,
				   .dialect = into->connector->kind};
	schema_finish(m);
	return m;
}

/* The new tables, and the existing ones that they may reference. */
static void list_pairs(struct compile *c, const struct missing_table *first,
		       struct schema_translation *x)
{
	struct table_pair *pairs = arena_zero(
		c->arena, c->n_missing + first->from->n_tables, sizeof *pairs);

	x->tables = pairs;
	for (const struct missing_table *l = first;
	     l < c->missing + c->n_missing; l++) {
		if (!is_same_route(first, l))
			continue;
		pairs[x->n_tables++] = l->pair;
		x->is_evolving |=
			define_evolves_schema(l->sync) && !l->sync->is_two_way;
		x->takes_schemas |= define_takes_schemas(l->sync);
	}
	for (size_t i = 0; i < first->from->n_tables; i++) {
		const struct connector_table *t = &first->from->tables[i];
		const struct connector_table *there =
			compile_table_of(first->into, t->table->id);

		if (there)
			pairs[x->n_tables++] = table_pair_of(
				t->table, t->side, there->side,
				first->into->definition, c->arena);
	}
}

/* -- types and sequences --------------------------------------------------- */
static void add_others(struct compile *c, const struct missing_table *l,
		       const struct schema_model *target)
{
	const struct object_span wanted = schema_span(l->details, "");
	const struct ddl_writer w = writer_of(c, l);

	for (const struct schema_object *o = wanted.begin; o != wanted.end;
	     o++) {
		if (schema_find(schema_span(target, ""), o->kind, o->name))
			continue;
		/* add_column_types creates a composite type that a
		 * column has. */
		if (o->kind == OBJECT_OTHER &&
		    schema_is_used(l->details, o->name))
			continue;
		if (o->kind == OBJECT_VIEW &&
		    l->sync->schema == DEFINE_SCHEMA_MIRROR)
			continue;
		if (o->obstacle || o->kind == OBJECT_VIEW)
			report_omission(
				c, l, o,
				o->obstacle
					? o->obstacle
					: "only 'schema: mirror' creates views");
		else
			create_add_once(c, l,
					line_format(c->plan, "create %s",
						    schema_label(o, c->arena)),
					writer_add(&w, o).statements[0].sql);
	}
}

/*
 * Plans the extensions, composite types and ranges that the columns need, or
 * all their types if l->details is NULL. Only an operator's plan installs an
 * extension.
 */
static void add_column_types(struct compile *c, const struct missing_table *l,
			     bool is_extension, struct schema_model *target)
{
	for (size_t i = 0; i < l->schema.n; i++) {
		const char *sql = l->schema.columns[i].make_type;
		const char *name =
			sql ? syntax_skip(sql, "create extension if not exists")
			    : NULL;

		if (!sql || is_extension != (name != NULL) ||
		    (name && c->is_partial) || create_find_row_type(c, l, i))
			continue;
		if (name)
			name_list_add(&target->extensions,
				      syntax_take_name(&name, c->arena),
				      c->arena);
		if (!l->details || l->schema.columns[i].type != VALUE_ENUM ||
		    l->pair.is_shared || l->pair.columns[i].is_transformed)
			create_add_once(
				c, l,
				"create a column type if it does not exist",
				sql);
	}
}

/* Translation needs the types that the columns will have. */
static void add_planned_columns(const struct missing_table *l,
				struct schema_model *target)
{
	for (size_t i = 0; i < l->schema.n; i++)
		schema_add(target, OBJECT_COLUMN, l->pair.target,
			   l->schema.columns[i].name)
			->definition = l->schema.columns[i].native;
}

static void prepare_route(struct compile *c, struct missing_table *first,
			  const struct schema_model *source)
{
	struct schema_model *target = read_target(c, first->into);
	struct schema_model *wanted =
		source ? arena_zero(c->arena, 1, sizeof *wanted) : NULL;
	struct schema_translation x = {.source = source, .target = target};
	const struct missing_table *end = c->missing + c->n_missing;

	for (struct missing_table *l = first; l < end; l++) {
		if (!is_same_route(first, l))
			continue;
		create_add_once(c, l, "create its schema if it does not exist",
				create_home(l->into->connector, l->schema.table,
					    c->arena));
		add_column_types(c, l, true, target);
		add_planned_columns(l, target);
		l->details = wanted;
		l->is_prepared = true;
	}
	schema_finish(target);
	if (wanted) {
		wanted->arena = c->arena;
		list_pairs(c, first, &x);
		translation_run(&x, wanted);
		add_others(c, first, target);
	} else if (first->from->connector->alter.read &&
		   !first->from->is_down) {
		line_add(
			c->plan, LINE_WARNING,
			of_connection(first->into->definition->name),
			"its new tables get no identity columns, checks, secondary indexes or computed defaults, "
			"because this node cannot reach %s; "
			"connect synodctl to a node that can",
			first->from->definition->name);
	}
	for (const struct missing_table *l = first; l < end; l++)
		if (is_same_route(first, l))
			add_column_types(c, l, false, target);
}

void create_read_details(struct compile *c)
{
	const struct compile_connection *from = NULL;
	const struct schema_model *source = NULL;

	for (struct missing_table *l = c->missing;
	     c->n_missing && l < c->missing + c->n_missing; l++) {
		if (l->is_prepared || l->is_shared)
			continue;
		if (l->from != from)
			source = read_source(c, l->from);
		from = l->from;
		prepare_route(c, l, source);
	}
}

/* -- one table ------------------------------------------------------------- */
/* Connectors report SET NULL on a NOT NULL column as NO ACTION. */
static bool is_same_action(enum foreign_key_action declared,
			   enum foreign_key_action reported, bool has_same_name)
{
	return declared == reported ||
	       (has_same_name && declared == FOREIGN_KEY_SET_NULL &&
		reported == FOREIGN_KEY_NO_ACTION);
}

static bool is_same_key(const struct schema_object *o,
			const struct foreign_key *key)
{
	const bool has_same_name = key->name && strcmp(o->name, key->name) == 0;
	bool is_same =
		o->kind == OBJECT_FOREIGN_KEY && key->parent_name &&
		o->columns.n == key->n &&
		is_same_action(o->on_delete, key->on_delete, has_same_name) &&
		is_same_action(o->on_update, key->on_update, has_same_name);

	for (size_t i = 0; is_same && i < key->n; i++)
		is_same = strcmp(o->columns.names[i], key->columns[i]) == 0;
	return is_same;
}

/* Finds the foreign key in the schema model, with its name and options. */
static const struct schema_object *find_key(struct compile *c,
					    const struct missing_table *l,
					    const struct foreign_key *key)
{
	const struct ddl_writer w = writer_of(c, l);
	const struct object_span all = schema_span(l->details, l->pair.target);
	const struct schema_object *found = NULL;

	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if (is_same_key(o, key) && o->definition &&
		    strcmp(writer_path(&w, o->parent),
			   writer_path(&w, key->parent_name)) == 0 &&
		    (!found || strcmp(o->name, key->name) == 0))
			found = o;
	return found;
}

const char *create_write_whole_rows(struct compile *c,
				    const struct missing_table *l)
{
	const bool has_partitions =
		l->details &&
		schema_find(schema_span(l->details, l->pair.target),
			    OBJECT_PARTITION, NULL);

	return create_whole_rows(l->into->connector, l->schema.table,
				 has_partitions, c->arena);
}

const char *create_write_reference(struct compile *c,
				   const struct missing_table *l,
				   const struct foreign_key *key)
{
	const struct ddl_writer w = writer_of(c, l);
	const struct schema_object *o =
		l->details && !l->pair.is_shared ? find_key(c, l, key) : NULL;

	return o ? writer_add_constraint(&w, o)
		 : create_reference(l->into->connector, l->schema.table, key,
				    c->arena);
}

/* create.c has chosen the keys, and reported those that do not fit. */
static void add_foreign_keys(struct compile *c, const struct missing_table *l,
			     struct schema_model *m)
{
	struct name_list names = {0}; /* the source may have a key twice */

	for (size_t i = 0; i < l->schema.n_keys; i++) {
		const struct foreign_key *key = &l->schema.keys[i];
		const struct schema_object *o =
			key->parent_name ? find_key(c, l, key) : NULL;
		const bool is_needed =
			l->from->connector->kind == NATIVE_MARIADB &&
			(key->on_delete || key->on_update);

		if (o && o->obstacle && !is_needed) {
			report_omission(c, l, o, o->obstacle);
		} else if (o && !name_list_has(names, o->name)) {
			struct schema_object *copy =
				schema_add(m, o->kind, "", "");

			*copy = *o;
			copy->obstacle = NULL;
			if (o->name[0])
				name_list_add(&names, o->name, c->arena);
		} else if (!o && key->parent_name) {
			create_add_key(m, l->pair.target, key);
		}
	}
}

static size_t find_column(const struct missing_table *l, const char *name)
{
	size_t i = 0;

	while (i + 1 < l->schema.n &&
	       strcmp(l->schema.columns[i].name, name) != 0)
		i++;
	return i;
}

/* Where the source's definition does not fit, it gets the type
 * from create.c. */
static void choose_type(struct compile *c, const struct missing_table *l,
			struct schema_object *o)
{
	const size_t i = find_column(l, o->name);
	const bool is_recollated = l->into->connector->kind == NATIVE_MARIADB &&
				   strcmp(l->schema.columns[i].native,
					  l->source.columns[i].native) != 0;

	if (o->definition && !o->obstacle && !is_recollated)
		return;
	o->definition = create_type(l->into->connector, &l->schema.columns[i],
				    c->arena);
	o->is_rewritten = true;
	o->obstacle = NULL;
}

static struct schema_model list_objects(struct compile *c,
					const struct missing_table *l)
{
	const struct object_span all = schema_span(l->details, l->pair.target);
	const bool is_site = l->into->definition->list[0] &&
			     l->into->connector->kind == NATIVE_SQLITE;
	struct schema_model m = {.arena = c->arena,
				 .dialect = l->details->dialect};
	struct connector_schema keyed = l->schema;
	bool has_key = false;

	for (const struct schema_object *at = all.begin; at != all.end; at++) {
		struct schema_object o = *at;

		if (o.kind == OBJECT_COLUMN)
			choose_type(c, l, &o);
		if (o.kind == OBJECT_CHECK && o.is_invalid && !o.obstacle)
			o.obstacle = "the source has not validated it";
		if (o.obstacle &&
		    !(o.kind == OBJECT_FOREIGN_KEY && o.definition))
			report_omission(c, l, &o, o.obstacle);
		/* An upsert cannot use a deferrable key. */
		if (o.obstacle || o.kind == OBJECT_FOREIGN_KEY ||
		    (o.kind == OBJECT_IDENTITY && is_site) ||
		    (o.kind == OBJECT_PRIMARY_KEY &&
		     syntax_find(o.options, "deferrable")))
			continue;
		has_key |= o.kind == OBJECT_PRIMARY_KEY;
		*schema_add(&m, o.kind, "", "") = o;
	}
	keyed.table = l->pair.target;
	/* A mirror has the unique index that the source uses as its key. */
	if (!has_key &&
	    (l->sync->schema != DEFINE_SCHEMA_MIRROR || l->pair.keeps_deleted ||
	     schema_find(all, OBJECT_PRIMARY_KEY, NULL)))
		create_add_primary_key(&m, &keyed);
	for (size_t i = 0; is_site && i < l->schema.n; i++)
		if (l->schema.columns[i].is_counted)
			schema_add(&m, OBJECT_IDENTITY, keyed.table,
				   l->schema.columns[i].name)
				->is_rewritten = true;
	add_foreign_keys(c, l, &m);
	schema_finish(&m);
	return m;
}

struct create_statement create_write_table(struct compile *c,
					   const struct missing_table *l)
{
	struct create_statement out = {
		.text = "the table does not exist and will be created"};
	struct ddl_writer w = writer_of(c, l);
	size_t n_later = 0;

	if (!l->details || l->pair.is_shared ||
	    !schema_find(schema_span(l->details, l->pair.target), OBJECT_TABLE,
			 NULL)) {
		out.sql = out.repair =
			create_table(l->into->connector, &l->schema, c->arena);
		return out;
	}
	const struct schema_model m = list_objects(c, l);

	w.table = schema_span(&m, l->pair.target);
	out.repair = writer_create_table(&w);
	out.defers_foreign_keys = create_defers_all_keys(c, l, w.table);
	for (struct schema_object *o = w.table.begin; o != w.table.end; o++)
		if (out.defers_foreign_keys && o->kind == OBJECT_FOREIGN_KEY)
			o->obstacle = "it is added after the load";
	for (struct schema_object *o = w.table.begin; o != w.table.end; o++)
		if (create_defers_index(c, l, w.table, o)) {
			o->obstacle = "it is built after the load";
			n_later++;
		}
	out.sql = writer_create_table(&w);
	if (n_later)
		out.text = line_format(
			c->plan,
			"%s; %zu of its indexes will be built after the load",
			out.text, n_later);
	if (out.defers_foreign_keys)
		out.text = line_format(
			c->plan,
			"%s; its foreign keys will be added after the load",
			out.text);
	return out;
}
