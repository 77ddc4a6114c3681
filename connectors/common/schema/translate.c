#include "connectors/common/schema/translate.h"

#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"

static const char not_portable[] =
	"it cannot be translated to the target's dialect";
static const char never_copied[] = "Synod does not copy objects of this kind";

/* The translation of one table. */
struct translator {
	const struct translation *x;
	struct schema_model *out;
	const struct table_pair *pair;
	struct object_span source;
	bool is_same_product, is_same_name;
	struct name_list generated; /* columns that the target can have */
};

const struct table_pair *translation_find(const struct translation *x,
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

static const char *why_transformed(const struct table_pair *t,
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
	return why_transformed(t, columns);
}

/* The first obstacle counts. */
static void obstruct(struct schema_object *o, const char *why)
{
	if (!o->obstacle)
		o->obstacle = why;
}

static void rewrite_as(struct schema_object *o, const char *definition)
{
	o->definition = definition;
	o->is_rewritten = true;
	o->uses.n = 0;
	if (!definition)
		obstruct(o, not_portable);
}

/* -- names ----------------------------------------------------------------- */
/* False: the target lacks one of them, and the list is unchanged. */
static bool map_columns(const struct translator *r, const struct table_pair *t,
			struct name_list *columns)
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

/* Names are unique within a table in some products, and within a schema in
 * others. A copy of a table may also be in the same schema as another. */
static const char *map_name(const struct translator *r,
			    const struct schema_object *o)
{
	enum {
		NAME_BYTES = 63,
		DIGEST_BYTES = 9,
		UTF8_MASK = 0xc0,
		UTF8_TAIL = 0x80
	};
	struct arena *arena = r->out->arena;
	const char *table =
		writer_split(r->out->dialect, r->pair->target, arena).name;
	const char *name = o->name;

	if (r->is_same_product && r->is_same_name && !o->is_rewritten)
		return name;
	if (o->kind == OBJECT_PRIMARY_KEY)
		return "";
	if (!name[0])
		name = schema_text(
			arena, "%s_%08" PRIx32,
			o->columns.n ? o->columns.names[0] : "check",
			(uint32_t)schema_digest(&(struct schema_model){
				.objects = arena_copy(arena, o, sizeof *o),
				.n = 1}));
	if (strncmp(name, table, strlen(table)) != 0 ||
	    name[strlen(table)] != '_')
		name = schema_text(arena, "%s_%s", table, name);
	if (strlen(name) <= NAME_BYTES)
		return name;
	int len = NAME_BYTES - DIGEST_BYTES;

	while (len > 0 && ((unsigned char)name[len] & UTF8_MASK) == UTF8_TAIL)
		len--;
	return schema_text(arena, "%.*s_%08" PRIx32, len, name,
			   (uint32_t)digest64(name, strlen(name)));
}

/* -- columns --------------------------------------------------------------- */
static bool is_serial(const struct schema_object *o)
{
	return o->kind == OBJECT_DEFAULT &&
	       syntax_skip(o->definition, "nextval (");
}

static bool owns_sequence(const struct translator *r,
			  const struct schema_object *o)
{
	return o->uses.n &&
	       schema_find(r->source, OBJECT_SEQUENCE, o->uses.names[0]);
}

static void translate_identity(const struct translator *r,
			       struct schema_object *o)
{
	const struct schema_object *key =
		schema_find(r->source, OBJECT_PRIMARY_KEY, NULL);
	const enum native_kind dialect = r->out->dialect;
	const char *type = schema_find_column(r->source, o->name)->definition;

	if (o->kind == OBJECT_IDENTITY && r->is_same_product) {
		o->parent = r->is_same_name ? o->parent : "";
		return;
	}
	o->kind = OBJECT_IDENTITY;
	o->options = o->parent = "";
	rewrite_as(o, "BY DEFAULT");
	if (syntax_skip(type, "numeric") || syntax_skip(type, "decimal"))
		obstruct(o, not_portable);
	if (dialect != NATIVE_POSTGRES &&
	    (!key || strcmp(key->columns.names[0], o->name) != 0 ||
	     (dialect == NATIVE_SQLITE && key->columns.n > 1)))
		obstruct(o,
			 "the target only generates values for a primary key");
}

static void translate_default(const struct translator *r,
			      struct schema_object *o)
{
	if (is_serial(o) && (!r->is_same_product ||
			     (!r->is_same_name && owns_sequence(r, o)))) {
		translate_identity(r, o);
	} else if (!r->is_same_product) {
		const char *value = syntax_port_default(
			o->definition, schema_find_column(r->source, o->name),
			r->out->arena);

		rewrite_as(o, value);
	} else if (o->uses.n && !owns_sequence(r, o) &&
		   !schema_find(schema_span(r->x->source, ""), OBJECT_SEQUENCE,
				o->uses.names[0])) {
		obstruct(o, "its sequence belongs to another table");
	}
}

/* A column, or one of its properties. False: the target lacks the column. */
static bool translate_column(const struct translator *r,
			     struct schema_object *o)
{
	const struct column_pair *c = find_column_pair(r->pair, o->name);

	if (!c)
		return name_list_has(r->generated, o->name) &&
		       r->is_same_product;
	if (o->kind == OBJECT_COLUMN &&
	    (!r->is_same_product || c->is_transformed ||
	     (strcmp(c->source, c->target) != 0 &&
	      syntax_find(o->definition, "check")))) {
		o->definition = o->obstacle = NULL;
		o->uses.n = 0;
	} else if (c->is_transformed) {
		obstruct(o, "the sync masks or transforms its column");
	} else if (o->kind == OBJECT_DEFAULT) {
		translate_default(r, o);
	} else if (o->kind == OBJECT_IDENTITY) {
		translate_identity(r, o);
	}
	o->name = c->target;
	return true;
}

/* -- constraints and indexes ----------------------------------------------- */
static const char *port_expression(const struct translator *r,
				   const char *expression,
				   struct name_list columns,
				   struct name_list names)
{
	const enum native_kind from = r->x->source->dialect,
			       to = r->out->dialect;
	struct syntax_port port = {columns, names, writer_quote(to),
				   from != NATIVE_SQLITE &&
					   to != NATIVE_SQLITE};

	for (size_t i = 0; i < columns.n; i++) {
		const struct schema_object *c =
			schema_find_column(r->source, columns.names[i]);
		const enum type_class class = syntax_class_of(c);

		/* SQLite stores long decimals as text. */
		if (class == CLASS_EXACT &&
		    (to != NATIVE_SQLITE || strstr(c->definition, "int")))
			continue;
		if ((class != CLASS_DATE && class != CLASS_TIMESTAMP) ||
		    from == NATIVE_SQLITE || to == NATIVE_SQLITE)
			return NULL;
		port.has_arithmetic = false;
	}
	return syntax_port_expression(expression, &port, r->out->arena);
}

static void port_generated(const struct translator *r,
			   const struct schema_object *of,
			   struct schema_object *o)
{
	struct arena *arena = r->out->arena;
	const char *value =
		port_expression(r, of->options, of->columns, o->columns);
	const char *rest = of->definition;
	const bool is_integer =
		strcasestr(syntax_take_name(&rest, arena), "int") != NULL;
	const char *scale = syntax_take_group(&rest, arena);

	rewrite_as(o,
		   value && syntax_class_of(of) == CLASS_EXACT &&
				   (is_integer || scale[0])
			   ? schema_text(arena,
					 "%s%s GENERATED ALWAYS AS (%s) STORED",
					 is_integer ? "bigint" : "decimal",
					 is_integer ? "" : scale, value)
			   : NULL);
	o->options = value ? value : "";
}

static void port_index(const struct translator *r, struct schema_object *o)
{
	const enum native_kind dialect = r->out->dialect;

	rewrite_as(o, o->is_plain ? "" : NULL);
	o->options = "";
	o->is_constraint = o->kind == OBJECT_PRIMARY_KEY ||
			   (o->is_unique && dialect == NATIVE_POSTGRES);
}

/* The source may match texts that differ in case, and the target would not. */
static bool has_loose_text(const struct translator *r, struct name_list columns)
{
	for (size_t i = 0; i < columns.n; i++) {
		const struct schema_object *c =
			schema_find_column(r->source, columns.names[i]);

		if (r->x->source->dialect == NATIVE_MARIADB &&
		    r->out->dialect != NATIVE_MARIADB &&
		    syntax_class_of(c) == CLASS_TEXT &&
		    !strstr(c->definition, "_bin"))
			return true;
	}
	return false;
}

/* SET NULL on a NOT NULL column rejects the change, as NO ACTION does. MariaDB
 * and MySQL refuse to create such a key. */
static enum foreign_key_action effective_action(const struct translator *r,
						const struct schema_object *key,
						enum foreign_key_action action)
{
	for (size_t i = 0; action == FOREIGN_KEY_SET_NULL && i < key->columns.n;
	     i++)
		if (schema_find(schema_span(r->x->source, key->table),
				OBJECT_NOT_NULL, key->columns.names[i]))
			return FOREIGN_KEY_NO_ACTION;
	return action;
}

static void translate_foreign_key(const struct translator *r,
				  const struct schema_object *of,
				  struct schema_object *o)
{
	const struct table_pair *parent = translation_find(r->x, o->parent);

	if (!parent || !map_columns(r, parent, &o->details)) {
		obstruct(
			o,
			"it references a table or column that is not replicated");
		o->definition = NULL;
		return;
	}
	o->parent = parent->target;
	obstruct(o, translation_why_unkept(r->pair, of->columns, parent));
	obstruct(o, why_transformed(parent, of->details));
	if (r->is_same_product)
		return;
	if (has_loose_text(r, of->columns))
		obstruct(
			o,
			"in the source it also matches texts that differ in case, accents or trailing blanks");
	o->on_delete = effective_action(r, of, of->on_delete);
	o->on_update = effective_action(r, of, of->on_update);
	const struct foreign_key key = {
		.on_delete = o->on_delete,
		.on_update = o->on_update,
		.is_deferrable =
			syntax_find(o->definition, "deferrable") != NULL,
		.is_deferred = syntax_find(o->definition, "deferred") != NULL};

	rewrite_as(o, writer_key_actions(r->out->dialect, &key, r->out->arena));
}

/* An object that depends on the columns in its list. */
static void translate_dependent(const struct translator *r,
				const struct schema_object *of,
				struct schema_object *o)
{
	if (!map_columns(r, r->pair, &o->columns)) {
		obstruct(o, "it uses a column that is not replicated");
		o->definition = NULL;
		return;
	}
	const bool is_verbatim =
		r->is_same_product && name_list_equals(of->columns, o->columns);

	if (o->kind == OBJECT_FOREIGN_KEY) {
		translate_foreign_key(r, of, o);
	} else if (o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY) {
		if (schema_is_restriction(o))
			obstruct(o, translation_why_unkept(r->pair, of->columns,
							   NULL));
		/* SQLite can drop an index, but no constraint. */
		if (!is_verbatim || (r->out->dialect == NATIVE_SQLITE &&
				     o->is_constraint && r->x->is_evolving))
			port_index(r, o);
		else if (!r->is_same_name)
			o->uses.n = 0;
	} else {
		obstruct(o, why_transformed(r->pair, of->columns));
		if (!is_verbatim && o->kind == OBJECT_GENERATED)
			port_generated(r, of, o);
		else if (!is_verbatim)
			rewrite_as(o, port_expression(r, of->definition,
						      of->columns, o->columns));
	}
}

/* -- tables ---------------------------------------------------------------- */
/* Partitions have names of their own, and bounds in the source's values. */
static bool copies_partitions(const struct translator *r)
{
	const struct schema_object *table =
		schema_find(r->source, OBJECT_TABLE, NULL);
	struct name_list columns = table->columns;

	return r->is_same_product && r->is_same_name && !table->obstacle &&
	       !r->pair->keeps_deleted && map_columns(r, r->pair, &columns) &&
	       name_list_equals(columns, table->columns) &&
	       !why_transformed(r->pair, columns);
}

static void translate_options(const struct translator *r,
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
		rewrite_as(o, "");
	o->obstacle = NULL;
}

/* False: the object means nothing to this target. */
static bool translate_object(const struct translator *r,
			     const struct schema_object *of,
			     struct schema_object *o)
{
	switch (o->kind) {
	case OBJECT_TABLE:
		translate_options(r, o);
		return true;
	case OBJECT_SEQUENCE:
		return r->is_same_product && r->is_same_name &&
		       map_columns(r, r->pair, &o->columns);
	case OBJECT_PARTITION:
		return copies_partitions(r);
	case OBJECT_COLUMN:
	case OBJECT_NOT_NULL:
	case OBJECT_DEFAULT:
	case OBJECT_IDENTITY:
		return translate_column(r, o);
	case OBJECT_OTHER:
		obstruct(o, o->is_in_column ? not_portable : never_copied);
		return !(o->is_in_column && r->is_same_product);
	default:
		translate_dependent(r, of, o);
		if (o->kind != OBJECT_GENERATED)
			o->name = map_name(r, o);
		o->is_in_column &= r->is_same_product;
		return !(o->kind == OBJECT_INDEX && o->is_invalid);
	}
}

static void check_restriction(const struct translator *r,
			      struct schema_object *o)
{
	/* MariaDB and MySQL do not log cascades, so the target must repeat
	 * them. */
	const bool is_needed = r->x->source->dialect == NATIVE_MARIADB &&
			       (o->on_delete || o->on_update);

	if (r->pair->is_shared)
		obstruct(o, "the table also has the rows of other sources");
	if (o->is_invalid && !r->is_same_product)
		obstruct(o, "the source has not validated it");
	if (r->x->is_evolving && r->out->dialect == NATIVE_SQLITE &&
	    o->kind != OBJECT_INDEX && !is_needed)
		obstruct(o, "SQLite could not drop it when the source does");
}

static void translate_table(const struct translation *x,
			    const struct table_pair *pair,
			    struct schema_model *out)
{
	struct translator r = {
		.x = x,
		.out = out,
		.pair = pair,
		.source = schema_span(x->source, pair->source),
		.is_same_product = schema_is_same_product(x->source, x->target),
		.is_same_name = strcmp(pair->source, pair->target) == 0};

	for (const struct schema_object *of = r.source.begin;
	     of != r.source.end; of++) {
		struct schema_object o = *of;

		o.table = pair->target;
		o.origin = of;
		if (!translate_object(&r, of, &o))
			continue;
		if (o.extension && r.is_same_product &&
		    !name_list_has(x->target->extensions, o.extension))
			obstruct(
				&o,
				schema_text(out->arena,
					    "the target lacks the extension %s",
					    o.extension));
		if (schema_is_restriction(&o))
			check_restriction(&r, &o);
		if (o.kind == OBJECT_GENERATED && !o.obstacle)
			name_list_add(&r.generated, o.name, out->arena);
		*schema_add(out, o.kind, "", "") = o;
	}
}

/* -- objects that belong to no table --------------------------------------- */
enum scope { SCOPE_OUTSIDE, SCOPE_INSIDE, SCOPE_OBSTRUCTED };

struct scoping {
	const struct translation *x;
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
		is_possible &= t ? strcmp(t->source, t->target) == 0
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

static void translate_others(const struct translation *x,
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
			obstruct(&out->objects[i], uses_more);
	scope_others(&s);
	for (size_t i = 0; i < n; i++) {
		struct schema_object o = s.others.begin[i];

		o.origin = &s.others.begin[i];
		/* Another product has the labels in its columns. */
		if (s.scopes[i] == SCOPE_OUTSIDE ||
		    (!is_same_product && o.kind == OBJECT_ENUM))
			continue;
		if (o.kind == OBJECT_OTHER)
			obstruct(&o, never_copied);
		else if (!is_same_product)
			rewrite_as(&o, NULL);
		else if (s.scopes[i] == SCOPE_OBSTRUCTED)
			obstruct(&o, uses_more);
		*schema_add(out, o.kind, "", "") = o;
	}
}

void translation_run(const struct translation *x, struct schema_model *out)
{
	out->dialect = x->target->dialect;
	out->is_mysql = x->target->is_mysql;
	for (size_t i = 0; i < x->n_tables; i++)
		translate_table(x, &x->tables[i], out);
	translate_others(x, out);
	schema_finish(out);
}
