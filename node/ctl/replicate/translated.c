/* The steps that create the translated tables and their objects. */
#include "node/ctl/replicate/translated.h"

#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer_dialect.h"
#include "connectors/common/sql/create.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/choice.h"
#include "node/ctl/replicate/target_schema.h"

struct builder {
	struct replicate *r;
	const struct schema_translation *x;
	const struct connector *into;
	struct schema_model wanted;
	struct ddl_writer w; /* with the wanted objects of the current table */
	const struct table_pair *pair;
	bool has_new_column; /* the source has added one since the choice */
	struct name_list prepared; /* the SQL of steps that tables share */
	struct ddl_steps *out;
};

static void add_step(struct builder *b, const struct schema_object *o,
		     enum ddl_phase phase, const char *sql)
{
	const bool is_late =
		o->kind == OBJECT_INDEX || o->kind == OBJECT_FOREIGN_KEY;

	ddl_steps_add(b->out,
		      (struct ddl_step){
			      .phase = phase,
			      .kind = o->kind,
			      .object = schema_label(o->origin ? o->origin : o,
						     &b->r->arena),
			      .table = o->table[0] ? b->pair->source : "",
			      .sql = sql,
			      .origin = o->origin,
			      .name = o->origin ? o->origin->name : o->name,
			      .added = is_late ? o->name : NULL,
			      .error = sql ? NULL : o->obstacle},
		      &b->r->arena);
}

/* -- what the tables need -------------------------------------------------- */
/* sql may be NULL. */
static void prepare_once(struct builder *b, const char *object, const char *sql)
{
	if (!sql || name_list_has(b->prepared, sql))
		return;
	name_list_add(&b->prepared, sql, &b->r->arena);
	ddl_steps_add(b->out,
		      (struct ddl_step){.kind = OBJECT_OTHER,
					.object = object,
					.table = "",
					.sql = sql},
		      &b->r->arena);
}

/* Within PostgreSQL: the extensions, composite types and ranges of columns. */
static void prepare_own_types(struct builder *b, bool is_extension,
			      struct connector_look *looks,
			      struct schema_model *target)
{
	for (size_t i = 0; i < b->x->n_tables; i++)
		for (size_t j = 0; j < looks[i].schema.n; j++) {
			const struct connector_column *c =
				&looks[i].schema.columns[j];
			const char *name =
				c->make_type
					? syntax_skip(
						  c->make_type,
						  "create extension if not exists")
					: NULL;

			if (!c->make_type || is_extension != (name != NULL) ||
			    c->type == VALUE_ENUM)
				continue;
			if (name) {
				const char *extension =
					syntax_take_name(&name, b->w.arena);

				name_list_add(&target->extensions, extension,
					      b->w.arena);
				name = syntax_skip(name, "schema");
				name = writer_text(
					&b->w, "{%s}.x",
					syntax_take_name(&name, b->w.arena));
				prepare_once(b, "the schema of an extension",
					     writer_create_schema(&b->w, name));
			}
			prepare_once(b,
				     REPLICATE_TEXT(b->r, "type %s", c->native),
				     c->make_type);
		}
}

static int describe_own_types(struct builder *b, struct connector_look **out)
{
	const struct replicate_side *source = &b->r->sides[REPLICATE_SOURCE];
	struct connector_look *looks =
		arena_zero(b->w.arena, b->x->n_tables + 1, sizeof *looks);
	struct err e = {0};

	*out = looks;
	if (source->writer.dialect != NATIVE_POSTGRES ||
	    b->w.dialect != NATIVE_POSTGRES)
		return 0;
	for (size_t i = 0; i < b->x->n_tables; i++)
		looks[i] = (struct connector_look){
			.name = b->x->tables[i].source, .wants_keys = true};
	if (source->url.kind->describe_all(&source->target, looks,
					   b->x->n_tables, b->w.arena, &e))
		return ctl_error(b->r->c, e.code, "run the command again",
				 "cannot read the schema of the source: %s",
				 e.text);
	return 0;
}

/* The objects that belong to no table. */
static void add_others(struct builder *b, bool are_after_tables)
{
	const struct object_span all = schema_span(&b->wanted, "");

	for (const struct schema_object *o = all.begin; o != all.end; o++) {
		if ((o->kind >= OBJECT_VIEW) != are_after_tables ||
		    schema_find(schema_span(b->x->target, ""), o->kind,
				o->name) ||
		    (o->kind == OBJECT_OTHER &&
		     schema_is_used(&b->wanted, o->name)))
			continue;
		const struct ddl_change change =
			o->obstacle ? (struct ddl_change){0}
				    : writer_add(&b->w, o);

		if (o->obstacle || change.n)
			add_step(b, o,
				 are_after_tables ? PHASE_AFTER_LOAD
						  : PHASE_BEFORE_LOAD,
				 change.n ? change.statements[0].sql : NULL);
	}
}

/* -- columns --------------------------------------------------------------- */
static struct column_rule find_rule(const struct builder *b, const char *column)
{
	for (size_t i = 0; i < b->pair->n_columns; i++)
		if (strcmp(b->pair->columns[i].target, column) == 0)
			return choice_load(b->r, b->pair->source,
					   b->pair->columns[i].source);
	return (struct column_rule){0};
}

static void apply_type(struct builder *b, struct schema_object *o)
{
	const struct column_rule u = find_rule(b, o->name);
	const char *on_update = syntax_find(o->origin->definition, "on update");

	if (o->definition && !o->obstacle &&
	    schema_is_same_product(b->x->source, b->x->target))
		return;
	if (!u.type) {
		o->definition = "";
		b->has_new_column = true;
		return;
	}
	o->definition = create_type(
		b->into, &(struct connector_column){.native = u.type},
		b->w.arena);
	o->is_rewritten = true;
	o->obstacle = NULL;
	if (on_update && b->w.dialect == NATIVE_MARIADB) {
		const int digits = native_parse(b->w.dialect, u.type).first;

		o->definition = REPLICATE_TEXT(
			b->r, "%s ON UPDATE CURRENT_TIMESTAMP(%d)",
			o->definition, digits < 0 ? 0 : digits);
	}
	if (b->w.dialect == NATIVE_POSTGRES &&
	    (strcmp(u.type, "public.citext") == 0 || u.final_type))
		prepare_once(
			b, "extension citext",
			"CREATE EXTENSION IF NOT EXISTS citext SCHEMA public");
}

/* False: the column has no default any longer. */
static bool apply_default(const struct builder *b, struct schema_object *o)
{
	const char *value = find_rule(b, o->name).default_value;

	if (value) {
		o->definition = value;
		o->is_rewritten = false;
		o->obstacle = NULL;
	}
	return !value || value[0];
}

static void adapt_primary_key(const struct builder *b, struct schema_object *o)
{
	/* An upsert cannot use a deferrable key. */
	if (syntax_find(o->options, "deferrable"))
		o->options = "";
	for (size_t i = 0; i < o->columns.n; i++)
		if (find_rule(b, o->columns.names[i]).is_nullable)
			o->kind = OBJECT_INDEX;
}

/* False: the table does not get the object, and nothing is lost by that. */
static bool apply_rules(struct builder *b, struct schema_object *o)
{
	switch (o->kind) {
	case OBJECT_COLUMN:
		apply_type(b, o);
		return true;
	case OBJECT_NOT_NULL:
		return !find_rule(b, o->name).is_nullable;
	case OBJECT_DEFAULT:
		return apply_default(b, o);
	case OBJECT_PRIMARY_KEY:
		adapt_primary_key(b, o);
		return true;
	case OBJECT_FOREIGN_KEY:
		if (!translated_is_late_key(b->r, o))
			return true;
		o->obstacle = "it is only added at the cut-over of --once";
		return !b->r->c->options.is_once;
	case OBJECT_OTHER:
		/* ON UPDATE is in the column, or follows at the cut-over. */
		return !o->is_in_column;
	default:
		return true;
	}
}

/* -- tables ---------------------------------------------------------------- */
/* MariaDB and MySQL need an index on these columns from the start. */
static bool is_needed_index(const struct builder *b,
			    const struct schema_object *index)
{
	const struct object_span all = schema_span(&b->wanted, b->pair->target);

	if (b->w.dialect != NATIVE_MARIADB || !index->columns.n)
		return false;
	const bool is_deferred =
		target_schema_defers_index(b->r, b->x->source, index->origin);

	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if ((o->kind == OBJECT_FOREIGN_KEY && !is_deferred &&
		     name_list_has(o->columns, index->columns.names[0])) ||
		    (o->kind == OBJECT_IDENTITY &&
		     strcmp(o->name, index->columns.names[0]) == 0))
			return true;
	return false;
}

/* Does the object get a step of its own? A check may not suit a column's new
 * type, and its failure must not cost the table. */
static bool is_separate(const struct builder *b, const struct schema_object *o)
{
	if (o->obstacle || b->w.dialect == NATIVE_SQLITE)
		return o->obstacle;
	for (size_t i = 0; o->kind == OBJECT_CHECK && i < o->columns.n; i++)
		if (find_rule(b, o->columns.names[i]).is_retyped)
			return true;
	return o->kind == OBJECT_FOREIGN_KEY ||
	       (o->kind == OBJECT_CHECK && o->is_invalid) ||
	       (o->kind == OBJECT_INDEX && !is_needed_index(b, o) &&
		(!schema_is_restriction(o) ||
		 target_schema_defers_index(b->r, b->x->source, o->origin)));
}

static void add_separate(struct builder *b, const struct schema_object *o)
{
	if (o->obstacle) {
		add_step(b, o, PHASE_BEFORE_LOAD, NULL);
	} else if (o->kind == OBJECT_CHECK && o->is_invalid) {
		add_step(b, o, PHASE_AT_CUTOVER,
			 writer_add(&b->w, o).statements[0].sql);
	} else if (o->kind == OBJECT_INDEX && o->is_constraint &&
		   b->w.dialect == NATIVE_POSTGRES) {
		add_step(b, o, PHASE_AFTER_LOAD,
			 writer_add_constraint(&b->w, o));
	} else if (o->kind != OBJECT_INDEX) {
		add_step(b, o, PHASE_BEFORE_LOAD,
			 writer_add_constraint(&b->w, o));
	} else {
		add_step(b, o,
			 target_schema_is_large(b->r, b->pair->source)
				 ? PHASE_AFTER_LOAD
				 : PHASE_BEFORE_LOAD,
			 b->w.dialect == NATIVE_POSTGRES
				 ? writer_index(&b->w, o, "IF NOT EXISTS ")
				 : writer_add(&b->w, o).statements[0].sql);
	}
}

/* MariaDB and MySQL do not log cascades, so the target must repeat them. */
static bool is_needed_key(const struct builder *b,
			  const struct schema_object *o)
{
	return o->kind == OBJECT_FOREIGN_KEY && o->definition &&
	       b->x->source->dialect == NATIVE_MARIADB &&
	       (o->on_delete || o->on_update);
}

/* Adds the table's step, and collects the objects that are not part of it. */
static void add_table(struct builder *b, struct schema_model *separate)
{
	const struct object_span all = schema_span(&b->wanted, b->pair->target);
	const struct schema_object *table =
		schema_find(all, OBJECT_TABLE, NULL);
	struct schema_model m = {.arena = b->w.arena, .dialect = b->w.dialect};

	b->has_new_column = false;
	for (struct schema_object *o = all.begin; table && o != all.end; o++) {
		if (is_needed_key(b, o))
			o->obstacle = NULL;
		if (apply_rules(b, o))
			*schema_add(is_separate(b, o) ? separate : &m, o->kind,
				    "", "") = *o;
	}
	schema_finish(&m);
	if (!table || b->has_new_column)
		return;
	b->w.table = schema_span(&m, b->pair->target);
	add_step(b, table, PHASE_BEFORE_LOAD, writer_create_table(&b->w));
}

static void add_tables(struct builder *b)
{
	const struct schema_translation *x = b->x;
	struct schema_model *separate =
		arena_zero(b->w.arena, x->n_tables + 1, sizeof *separate);

	for (size_t i = 0; i < x->n_tables; i++) {
		b->pair = &x->tables[i];
		separate[i].arena = b->w.arena;
		if (choice_is_stored(b->r, b->pair->source))
			add_table(b, &separate[i]);
	}
	for (size_t i = 0; i < x->n_tables; i++) {
		b->pair = &x->tables[i];
		b->w.table = schema_span(&b->wanted, b->pair->target);
		for (size_t j = 0; j < separate[i].n; j++)
			add_separate(b, &separate[i].objects[j]);
	}
}

/* A copy of the target's model, with the types of the columns to be created. */
static struct schema_model plan_target(struct replicate *r,
				       const struct schema_translation *x)
{
	struct schema_model m = *x->target;

	m.objects = NULL;
	m.n = 0;
	for (size_t i = 0; i < x->target->n; i++)
		*schema_add(&m, OBJECT_OTHER, "", "") = x->target->objects[i];
	for (const struct table_pair *t = x->tables;
	     t < x->tables + x->n_tables; t++) {
		if (name_list_has(m.tables, t->target))
			continue;
		for (size_t i = 0; i < t->n_columns; i++) {
			const char *type =
				choice_load(r, t->source, t->columns[i].source)
					.type;

			if (type)
				schema_add(&m, OBJECT_COLUMN, t->target,
					   t->columns[i].target)
					->definition = type;
		}
	}
	schema_finish(&m);
	return m;
}

int translated_steps(struct replicate *r, const struct schema_translation *x,
		     struct ddl_steps *out)
{
	const struct ctl_options *o = &r->c->options;

	struct schema_translation own = *x;
	struct builder b = {.r = r,
			    .x = &own,
			    .into = r->sides[REPLICATE_TARGET].url.kind,
			    .wanted = {.arena = &r->arena},
			    .w = r->sides[REPLICATE_TARGET].writer,
			    .out = out};
	struct connector_look *looks = NULL;

	if (o->own[REPLICATE_CAST].texts.n &&
	    x->source->dialect == x->target->dialect)
		return ctl_usage_hint(
			r->c, "omit it, and alter the columns after the move",
			"--cast applies only between different products");
	int rc = choice_run(r, x);

	rc = rc ? rc : describe_own_types(&b, &looks);
	if (rc)
		return rc;
	struct schema_model target = plan_target(r, x);

	for (size_t i = 0; i < x->n_tables; i++)
		prepare_once(&b,
			     REPLICATE_TEXT(r, "the schema of table %s",
					    x->tables[i].target),
			     writer_create_schema(&b.w, x->tables[i].target));
	prepare_own_types(&b, true, looks, &target);
	own.target = &target;

	translation_run(&own, &b.wanted);
	add_others(&b, false);
	prepare_own_types(&b, false, looks, &target);
	add_tables(&b);
	add_others(&b, true);
	return 0;
}
