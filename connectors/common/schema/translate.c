#include "connectors/common/schema/translate.h"

#include <float.h>
#include <string.h>

#include "connectors/common/schema/defaults.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/translate_inner.h"
#include "connectors/common/schema/writer.h"

static const char not_portable[] =
	"it cannot be translated to the target's dialect";
static const char never_copied[] = "Synod does not copy objects of this kind";

bool translation_keeps_name(const struct table_pair *t)
{
	return strcmp(t->source, table_pair_final_name(t)) == 0;
}

const struct table_pair *translation_find(const struct schema_translation *x,
					  const char *table)
{
	for (size_t i = 0; i < x->n_tables; i++)
		if (strcmp(x->tables[i].source, table) == 0)
			return &x->tables[i];
	return NULL;
}

static const struct column_pair *find_column_pair(const struct table_pair *t,
						  const char *name)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (t->columns[i].target[0] &&
		    strcmp(t->columns[i].source, name) == 0)
			return &t->columns[i];
	return NULL;
}

const char *translate_why_transformed(const struct table_pair *t,
				      struct name_list columns)
{
	for (size_t i = 0; i < columns.n; i++) {
		const struct column_pair *c =
			find_column_pair(t, columns.names[i]);

		if (c && c->is_transformed)
			return "the sync masks or transforms its column";
	}
	return NULL;
}

const char *translation_why_unkept(const struct table_pair *t,
				   struct name_list columns,
				   const struct table_pair *parent)
{
	if (t->keeps_deleted && !(parent && parent->keeps_deleted))
		return "the table keeps rows that the source deletes";
	if (parent && parent->is_filtered)
		return "the referenced table is filtered";
	if (parent && parent->is_keyless)
		return "the referenced table is replicated without a key";
	return translate_why_transformed(t, columns);
}

void translate_obstruct(struct schema_object *o, const char *why)
{
	if (!o->obstacle)
		o->obstacle = why;
}

void translate_rewrite(struct schema_object *o, const char *definition)
{
	o->definition = definition;
	o->is_rewritten = true;
	o->uses.n = 0;
	if (!definition)
		translate_obstruct(o, not_portable);
}

bool translate_columns(const struct schema_translator *r,
		       const struct table_pair *t, struct name_list *columns)
{
	struct name_list mapped = {0};

	for (size_t i = 0; i < columns->n; i++) {
		const char *name = columns->names[i];
		const struct column_pair *c = find_column_pair(t, name);

		if (!c && !(t == r->pair && name_list_has(r->generated, name)))
			return false;
		name_list_add(&mapped, c ? c->target : name, r->out->arena);
	}
	*columns = mapped;
	return true;
}

/* The part of a type that its translation keeps. */
static struct column_type expect_type(struct column_type source,
				      enum native_kind dialect)
{
	struct column_type type = {.dialect = dialect,
				   .family = source.family,
				   .definition = "",
				   .size = -1,
				   .scale = -1};

	/* A tinyint(1) may become a Boolean or an integer. */
	if (source.family == FAMILY_BOOLEAN && source.dialect == NATIVE_MARIADB)
		type.family = FAMILY_INTEGER;
	/* SQLite stores long decimals as text. */
	if (source.family == FAMILY_DECIMAL && dialect == NATIVE_SQLITE &&
	    (source.size < 0 || source.size > DBL_DIG))
		type.family = FAMILY_TEXT;
	type.is_loose = source.is_loose && source.dialect == dialect;
	return type;
}

struct expression_column translate_types(const struct schema_translator *r,
					 const struct table_pair *t,
					 const char *column)
{
	const struct column_pair *pair = find_column_pair(t, column);
	struct expression_column c = {
		.name = pair ? pair->target : column,
		.source = column_type_in(r->x->source, t->source, column)};

	c.target = column_type_in(r->x->target, t->target, c.name);
	if (!c.target.definition[0])
		c.target = expect_type(c.source, r->out->dialect);
	return c;
}

struct expression_scope translate_scope(const struct schema_translator *r,
					struct name_list columns)
{
	struct expression_column *list =
		arena_zero(r->out->arena, columns.n + 1, sizeof *list);

	for (size_t i = 0; i < columns.n; i++)
		list[i] = translate_types(r, r->pair, columns.names[i]);
	return (struct expression_scope){r->x->source->dialect, r->out->dialect,
					 columns, list, r->out->arena};
}

/* -- columns --------------------------------------------------------------- */
static bool is_serial(const struct schema_object *o)
{
	return o->kind == OBJECT_DEFAULT &&
	       syntax_skip(o->definition, "nextval (");
}

static bool owns_sequence(const struct schema_translator *r,
			  const struct schema_object *o)
{
	return o->uses.n &&
	       schema_find(r->source, OBJECT_SEQUENCE, o->uses.names[0]);
}

/* SQLite counts only a key of one column. MariaDB and MySQL count one column
 * of a table, which need not be the first of its key. */
static bool can_count(const struct schema_translator *r, const char *column)
{
	const struct schema_object *key =
		schema_find(r->source, OBJECT_PRIMARY_KEY, NULL);
	const size_t place =
		key ? name_list_find(key->columns, column) : SIZE_MAX;
	size_t n_counters = 0;

	if (r->out->dialect == NATIVE_SQLITE)
		return place == 0 && key->columns.n == 1;
	for (const struct schema_object *o = r->source.begin;
	     o != r->source.end; o++)
		n_counters += o->kind == OBJECT_IDENTITY || is_serial(o);
	return place == 0 || (place != SIZE_MAX && n_counters == 1);
}

/* AUTO_INCREMENT needs an index that begins with its column. */
static void index_counter(const struct schema_translator *r,
			  const struct schema_object *identity)
{
	for (const struct schema_object *o = r->source.begin;
	     o != r->source.end; o++)
		if ((o->kind == OBJECT_PRIMARY_KEY ||
		     o->kind == OBJECT_INDEX) &&
		    o->is_plain && o->columns.n &&
		    strcmp(o->columns.names[0], identity->origin->name) == 0)
			return;
	struct schema_object *index = schema_add(
		r->out, OBJECT_INDEX, identity->table, identity->name);

	name_list_add(&index->columns, identity->name, r->out->arena);
	index->is_plain = index->is_rewritten = true;
}

static void translate_identity(const struct schema_translator *r,
			       struct schema_object *o)
{
	const enum native_kind dialect = r->out->dialect;
	const struct expression_column c = translate_types(r, r->pair, o->name);
	/* In SQLite, the identity determines the column's type. */
	const enum type_family family =
		dialect == NATIVE_SQLITE ? c.source.family : c.target.family;

	if (o->kind == OBJECT_IDENTITY && r->is_same_product) {
		o->parent = r->is_same_name ? o->parent : "";
		return;
	}
	o->kind = OBJECT_IDENTITY;
	o->options = o->parent = "";
	translate_rewrite(o, "BY DEFAULT");
	if (family != FAMILY_INTEGER &&
	    (family != FAMILY_DECIMAL || dialect != NATIVE_POSTGRES))
		translate_obstruct(o, not_portable);
	if (dialect != NATIVE_POSTGRES && !can_count(r, o->name))
		translate_obstruct(
			o,
			"the target only generates values for a primary key");
}

static bool is_integer_key(const struct schema_translator *r,
			   const char *column)
{
	const struct schema_object *key =
		schema_find(r->source, OBJECT_PRIMARY_KEY, NULL);

	return key && key->columns.n == 1 &&
	       strcmp(key->columns.names[0], column) == 0 &&
	       translate_types(r, r->pair, column).source.family ==
		       FAMILY_INTEGER;
}

/* The result has nothing of the source's text, so the reasons not to run that
 * text do not apply to it. */
static void port_default(const struct schema_translator *r,
			 struct schema_object *o)
{
	struct arena *arena = r->out->arena;
	const struct expression_column c = translate_types(r, r->pair, o->name);
	const char *value = defaults_read(o->definition, &c.source, arena);

	if (value) {
		o->obstacle = defaults_write(value, &c.target, arena)
				      ? NULL
				      : defaults_why_unfit(value, arena);
		translate_rewrite(o, value);
	} else if (!r->is_same_product && is_integer_key(r, o->name)) {
		/* The application relies on getting some new key. */
		o->obstacle = NULL;
		translate_identity(r, o);
	} else if (!r->is_same_product) {
		translate_rewrite(o, NULL);
	}
}

/* Is it a sequence of another table of the sync, which the target has too? */
static bool is_shared_sequence(const struct schema_translator *r,
			       const char *name)
{
	const struct schema_model *source = r->x->source;
	const struct schema_object *sequence =
		schema_find((struct object_span){source->objects,
						 source->objects + source->n},
			    OBJECT_SEQUENCE, name);
	const struct table_pair *owner =
		sequence ? translation_find(r->x, sequence->table) : NULL;

	return owner && schema_find(schema_span(r->x->target, owner->target),
				    OBJECT_SEQUENCE, name);
}

static void translate_default(const struct schema_translator *r,
			      struct schema_object *o)
{
	if (is_serial(o) && (!r->is_same_product ||
			     (!r->is_same_name && owns_sequence(r, o)))) {
		translate_identity(r, o);
	} else if (!r->is_same_product ||
		   (o->obstacle && r->out->dialect != NATIVE_POSTGRES)) {
		port_default(r, o);
	} else if (o->uses.n && !owns_sequence(r, o) &&
		   !schema_find(schema_span(r->x->source, ""), OBJECT_SEQUENCE,
				o->uses.names[0]) &&
		   !is_shared_sequence(r, o->uses.names[0])) {
		translate_obstruct(o, "its sequence belongs to another table");
	}
}

/* A column, or one of its properties. False: the target lacks the column. */
static bool translate_column(const struct schema_translator *r,
			     struct schema_object *o)
{
	const struct column_pair *c = find_column_pair(r->pair, o->name);

	if (!c)
		return name_list_has(r->generated, o->name) &&
		       r->is_same_product;
	/* PostgreSQL keeps DEFAULT NULL if the type has a length. */
	if (o->kind == OBJECT_DEFAULT && !r->is_same_product &&
	    syntax_is_alike(o->definition, "NULL"))
		return false;
	if (o->kind == OBJECT_COLUMN &&
	    (!r->is_same_product || c->is_transformed ||
	     (strcmp(c->source, c->target) != 0 &&
	      syntax_find(o->definition, "check")))) {
		o->definition = o->obstacle = NULL;
		o->uses.n = 0;
	} else if (c->is_transformed) {
		translate_obstruct(o,
				   "the sync masks or transforms its column");
	} else if (o->kind == OBJECT_DEFAULT) {
		translate_default(r, o);
	} else if (o->kind == OBJECT_IDENTITY) {
		translate_identity(r, o);
	}
	o->name = c->target;
	return true;
}

/* -- constraints and indexes ----------------------------------------------- */
/* MariaDB and MySQL evaluate an expression neither after generating a value nor
 * after a cascade. */
static const char *why_unchecked(const struct schema_translator *r,
				 const struct schema_object *o)
{
	const struct schema_model *out = r->out;

	for (size_t i = out->n; out->dialect == NATIVE_MARIADB && i > 0 &&
				out->objects[i - 1].table == o->table;
	     i--)
		if (out->objects[i - 1].kind == OBJECT_IDENTITY &&
		    !out->objects[i - 1].obstacle &&
		    name_list_has(o->columns, out->objects[i - 1].name))
			return "the target does not allow it on an AUTO_INCREMENT column";
	for (const struct schema_object *key = r->source.begin;
	     out->dialect == NATIVE_MARIADB && key != r->source.end; key++)
		for (size_t i = 0; i < key->columns.n; i++)
			if ((key->on_update ||
			     key->on_delete == FOREIGN_KEY_SET_NULL) &&
			    name_list_has(o->origin->columns,
					  key->columns.names[i]))
				return "the target does not allow it on a column that a foreign key changes";
	return NULL;
}

/* NULL: there is none that holds the same values for certain. */
static const char *generated_type(const struct schema_translator *r,
				  const struct schema_object *of)
{
	static const char *const types[FAMILY__N][NATIVE__N] = {
		[FAMILY_BOOLEAN] = {NULL, "boolean", "bigint", "bigint"},
		[FAMILY_INTEGER] = {NULL, "bigint", "bigint", "bigint"},
		[FAMILY_TEXT] = {NULL, "text", "longtext", "TEXT"},
		[FAMILY_DATE] = {NULL, "date", "date", "TEXT"},
		[FAMILY_TIMESTAMP] = {NULL, NULL, "datetime(6)", "TEXT"}};
	const struct column_type type =
		column_type_in(r->x->source, of->table, of->name);

	if (type.family != FAMILY_DECIMAL)
		return types[type.family][r->out->dialect];
	return type.size < 0 ? NULL
			     : schema_text(r->out->arena, "decimal(%d,%d)",
					   type.size, type.scale);
}

static void port_generated(const struct schema_translator *r,
			   const struct schema_object *of,
			   struct schema_object *o)
{
	const struct expression_scope scope = translate_scope(r, of->columns);
	const char *type = generated_type(r, of);
	const char *value = expression_port_value(
		of->options,
		column_type_in(r->x->source, of->table, of->name).family,
		&scope);

	translate_rewrite(
		o, value && type
			   ? schema_text(r->out->arena,
					 "%s GENERATED ALWAYS AS (%s) STORED",
					 type, value)
			   : NULL);
	o->options = value ? value : "";
}

static void port_check(const struct schema_translator *r,
		       const struct schema_object *of, struct schema_object *o)
{
	const struct expression_scope scope = translate_scope(r, of->columns);

	translate_rewrite(
		o, expression_port(of->definition, EXPRESSION_CHECK, &scope));
	translate_obstruct(o, why_unchecked(r, o));
}

/* An object that depends on the columns in its list. */
static void translate_dependent(const struct schema_translator *r,
				const struct schema_object *of,
				struct schema_object *o)
{
	if (!translate_columns(r, r->pair, &o->columns)) {
		translate_obstruct(o,
				   "it uses a column that is not replicated");
		o->definition = NULL;
		return;
	}
	const bool is_verbatim =
		r->is_same_product && name_list_equals(of->columns, o->columns);

	/* These catalogs only object to characters in a text that is now parsed
	 * instead of copied. */
	if (!is_verbatim && o->kind != OBJECT_FOREIGN_KEY &&
	    r->x->source->dialect != NATIVE_POSTGRES)
		o->obstacle = NULL;
	if (o->kind == OBJECT_FOREIGN_KEY) {
		translate_foreign_key(r, of, o);
	} else if (o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY) {
		if (schema_is_restriction(o))
			translate_obstruct(
				o, translation_why_unkept(r->pair, of->columns,
							  NULL));
		/* SQLite can drop an index, but no constraint. */
		if (!is_verbatim || (r->out->dialect == NATIVE_SQLITE &&
				     o->is_constraint && r->x->is_evolving))
			translate_index(r, of, o);
		else if (!r->is_same_name)
			o->uses.n = 0;
	} else {
		translate_obstruct(
			o, translate_why_transformed(r->pair, of->columns));
		if (!is_verbatim && o->kind == OBJECT_GENERATED)
			port_generated(r, of, o);
		else if (!is_verbatim)
			port_check(r, of, o);
	}
}

/* -- tables ---------------------------------------------------------------- */
/* Partitions have names of their own, and bounds in the source's values. */
static bool copies_partitions(const struct schema_translator *r)
{
	const struct schema_object *table =
		schema_find(r->source, OBJECT_TABLE, NULL);
	struct name_list columns = table->columns;

	return r->is_same_product && r->is_same_name && !table->obstacle &&
	       !r->pair->keeps_deleted &&
	       translate_columns(r, r->pair, &columns) &&
	       name_list_equals(columns, table->columns) &&
	       !translate_why_transformed(r->pair, columns);
}

static void translate_options(const struct schema_translator *r,
			      struct schema_object *o)
{
	if (o->options[0] && !copies_partitions(r)) {
		struct schema_object *lost =
			schema_add(r->out, OBJECT_OTHER, o->table, "");

		lost->definition = "the partitioning";
		lost->obstacle =
			"it is only copied to an identical table of the same product";
		o->options = "";
		o->is_rewritten = true;
	}
	if (!r->is_same_product)
		translate_rewrite(o, "");
	o->obstacle = NULL;
}

/* False: the object means nothing to this target. */
static bool translate_object(const struct schema_translator *r,
			     const struct schema_object *of,
			     struct schema_object *o)
{
	switch (o->kind) {
	case OBJECT_TABLE:
		translate_options(r, o);
		return true;
	case OBJECT_SEQUENCE:
		return r->is_same_product && r->is_same_name &&
		       translate_columns(r, r->pair, &o->columns);
	case OBJECT_PARTITION:
		if (strcmp(o->parent, r->pair->source) == 0)
			o->parent = r->pair->target;
		return copies_partitions(r);
	case OBJECT_COLUMN:
	case OBJECT_NOT_NULL:
	case OBJECT_DEFAULT:
	case OBJECT_IDENTITY:
		return translate_column(r, o);
	case OBJECT_OTHER:
		translate_obstruct(o, o->is_in_column ? not_portable
						      : never_copied);
		return !(o->is_in_column && r->is_same_product);
	default:
		translate_dependent(r, of, o);
		o->is_in_column &= r->is_same_product;
		return !(o->kind == OBJECT_INDEX && o->is_invalid);
	}
}

static void check_restriction(const struct schema_translator *r,
			      struct schema_object *o)
{
	/* MariaDB and MySQL do not log cascades, so the target must repeat
	 * them. */
	const bool is_needed = r->x->source->dialect == NATIVE_MARIADB &&
			       (o->on_delete || o->on_update);

	if (r->pair->is_shared)
		translate_obstruct(
			o, "the table also has the rows of other sources");
	if (o->is_invalid && !r->is_same_product)
		translate_obstruct(o, "the source has not validated it");
	if (r->x->is_evolving && r->out->dialect == NATIVE_SQLITE &&
	    o->kind != OBJECT_INDEX && !is_needed)
		translate_obstruct(
			o, "SQLite could not drop it when the source does");
}

/* Adds the result to r->out, as an object of that table. */
static void add_translation(struct schema_translator *r,
			    const struct schema_object *of, const char *table)
{
	struct schema_model *out = r->out;
	struct schema_object o = *of;

	o.table = table;
	o.origin = of;
	if (!translate_object(r, of, &o))
		return;
	if (o.extension && r->is_same_product &&
	    !name_list_has(r->x->target->extensions, o.extension))
		translate_obstruct(
			&o, schema_text(out->arena,
					"the target lacks the extension %s",
					o.extension));
	if (schema_is_restriction(&o))
		check_restriction(r, &o);
	if (o.kind == OBJECT_GENERATED && !o.obstacle)
		name_list_add(&r->generated, o.name, out->arena);
	*schema_add(out, o.kind, "", "") = o;
	if (o.kind == OBJECT_IDENTITY && !o.obstacle && o.is_rewritten &&
	    out->dialect == NATIVE_MARIADB)
		index_counter(r, &o);
}

static void translate_partition(struct schema_translator r, const char *name)
{
	const struct object_span own =
		schema_span(r.x->source->partitions, name);

	r.out = r.out->partitions;
	for (const struct schema_object *of = own.begin; of != own.end; of++)
		if (of->kind != OBJECT_TABLE)
			add_translation(&r, of, name);
}

static void translate_table(const struct schema_translation *x,
			    const struct table_pair *pair,
			    struct schema_model *out)
{
	struct schema_translator r = {
		.x = x,
		.out = out,
		.pair = pair,
		.source = schema_span(x->source, pair->source),
		.is_same_product = schema_is_same_product(x->source, x->target),
		.is_same_name = translation_keeps_name(pair)};

	for (const struct schema_object *of = r.source.begin;
	     of != r.source.end; of++)
		add_translation(&r, of, pair->target);
	for (const struct schema_object *of = r.source.begin;
	     out->partitions && of != r.source.end; of++)
		if (of->kind == OBJECT_PARTITION && copies_partitions(&r))
			translate_partition(r, of->name);
}

/* -- objects that belong to no table --------------------------------------- */
enum scope { SCOPE_OUTSIDE, SCOPE_INSIDE, SCOPE_OBSTRUCTED };

struct scoping {
	const struct schema_translation *x;
	struct object_span others;
	enum scope *scopes; /* one for each of them */
	struct arena *arena;
};

static enum scope *find_scope(const struct scoping *s, const char *name)
{
	for (const struct schema_object *o = s->others.begin;
	     o != s->others.end; o++)
		if (strcmp(o->name, name) == 0)
			return &s->scopes[o - s->others.begin];
	return NULL;
}

/* Includes the types and sequences that the object uses. False: one of them
 * cannot be copied. The recursion is as deep as domains are nested. */
static bool include_used(const struct scoping *s, const struct schema_object *o)
{
	bool is_possible = true;

	for (size_t i = 0; i < o->uses.n; i++) {
		enum scope *scope = find_scope(s, o->uses.names[i]);
		const struct schema_object *used =
			scope ? s->others.begin + (scope - s->scopes) : NULL;

		if (!used || used->kind >= OBJECT_VIEW)
			continue;
		if (*scope == SCOPE_OUTSIDE) {
			*scope = SCOPE_INSIDE;
			if (used->obstacle || !include_used(s, used))
				*scope = SCOPE_OBSTRUCTED;
		}
		is_possible &= *scope == SCOPE_INSIDE;
	}
	return is_possible;
}

static const char *schema_of_path(const struct scoping *s, const char *path)
{
	const char *schema =
		writer_split(s->x->source->dialect, path, s->arena).schema;

	return schema ? schema : "";
}

/* A view belongs to the sync if it reads one of its tables, and can be copied
 * if it reads nothing else. */
static enum scope scope_view(const struct scoping *s,
			     const struct schema_object *view, enum scope scope)
{
	bool is_possible = !view->obstacle;

	for (size_t i = 0; i < view->uses.n; i++) {
		const struct table_pair *t =
			translation_find(s->x, view->uses.names[i]);
		const enum scope *other =
			t ? NULL : find_scope(s, view->uses.names[i]);

		if (t || (other && *other != SCOPE_OUTSIDE))
			scope = SCOPE_INSIDE;
		is_possible &= t ? translation_keeps_name(t)
				 : other && *other == SCOPE_INSIDE;
	}
	return scope == SCOPE_OUTSIDE ? scope
	       : is_possible          ? SCOPE_INSIDE
				      : SCOPE_OBSTRUCTED;
}

static void scope_others(const struct scoping *s)
{
	enum { VIEW_DEPTH_MAX = 32 };
	const size_t n = (size_t)(s->others.end - s->others.begin);
	struct name_list schemas = {0};
	bool is_changed = true;

	for (size_t i = 0; s->x->takes_schemas && i < s->x->n_tables; i++) {
		const char *schema = schema_of_path(s, s->x->tables[i].source);

		if (!name_list_has(schemas, schema))
			name_list_add(&schemas, schema, s->arena);
	}
	for (size_t i = 0; i < n; i++) {
		const struct schema_object *o = &s->others.begin[i];

		if (name_list_has(schemas, schema_of_path(s, o->name)))
			s->scopes[i] = o->kind != OBJECT_OTHER &&
						       !o->obstacle &&
						       include_used(s, o)
					       ? SCOPE_INSIDE
					       : SCOPE_OBSTRUCTED;
	}
	for (int depth = 0; is_changed && depth < VIEW_DEPTH_MAX; depth++) {
		is_changed = false;
		for (size_t i = 0; i < n; i++) {
			const enum scope before = s->scopes[i];

			if (s->others.begin[i].kind == OBJECT_VIEW)
				s->scopes[i] = scope_view(
					s, &s->others.begin[i], before);
			is_changed |= s->scopes[i] != before;
		}
	}
}

static void translate_others(const struct schema_translation *x,
			     struct schema_model *out)
{
	static const char uses_more[] =
		"it uses an object that is not replicated under the same name";
	struct scoping s = {.x = x,
			    .others = schema_span(x->source, ""),
			    .arena = out->arena};
	const bool is_same_product =
		schema_is_same_product(x->source, x->target);
	const size_t n = (size_t)(s.others.end - s.others.begin);

	s.scopes = arena_zero(out->arena, n + 1, sizeof *s.scopes);
	for (size_t i = 0; i < out->n; i++)
		if (!out->objects[i].obstacle &&
		    !include_used(&s, &out->objects[i]))
			translate_obstruct(&out->objects[i], uses_more);
	scope_others(&s);
	for (size_t i = 0; i < n; i++) {
		struct schema_object o = s.others.begin[i];

		o.origin = &s.others.begin[i];
		/* Another product has the labels in its columns. */
		if (s.scopes[i] == SCOPE_OUTSIDE ||
		    (!is_same_product && o.kind == OBJECT_ENUM))
			continue;
		if (o.kind == OBJECT_OTHER)
			translate_obstruct(&o, never_copied);
		else if (!is_same_product)
			translate_rewrite(&o, NULL);
		else if (s.scopes[i] == SCOPE_OBSTRUCTED)
			translate_obstruct(&o, uses_more);
		*schema_add(out, o.kind, "", "") = o;
	}
}

void translation_run(const struct schema_translation *x,
		     struct schema_model *out)
{
	out->dialect = x->target->dialect;
	out->is_mysql = x->target->is_mysql;
	if (x->source->partitions)
		out->partitions = arena_copy(
			out->arena,
			&(struct schema_model){.arena = out->arena,
					       .dialect = out->dialect},
			sizeof *out);
	for (size_t i = 0; i < x->n_tables; i++)
		translate_table(x, &x->tables[i], out);
	translate_others(x, out);
	translate_names(x, out);
	schema_finish(out);
}
