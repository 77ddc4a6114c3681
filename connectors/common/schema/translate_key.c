/* The translation of indexes and foreign keys. One that the target would refuse
 * gets an obstacle instead. */
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/translate_inner.h"
#include "connectors/common/schema/writer.h"

/* The limits of an index entry, and the most that a character needs. */
enum {
	POSTGRES_ENTRY_BYTES = 2700,
	MYSQL_ENTRY_BYTES = 3072,
	MYSQL_KEY_COLUMNS = 16,
	UTF8_CHAR_BYTES = 4
};

/* -- indexes --------------------------------------------------------------- */
/* The most that a value needs in an index. INT32_MAX: it has no limit. */
static int64_t entry_bytes(const struct column_type *type)
{
	enum { OTHER_BYTES = 16, TINY_BYTES = 255 };

	if (column_type_is(type, "tinytext tinyblob"))
		return TINY_BYTES;
	if (type->is_large)
		return INT32_MAX;
	if (type->family == FAMILY_TEXT)
		return (int64_t)type->size * UTF8_CHAR_BYTES;
	return type->family == FAMILY_BINARY ? type->size : OTHER_BYTES;
}

/* Can a value of MariaDB's column be too long for a B-tree of PostgreSQL? */
static bool is_too_long(const struct schema_translator *r, const char *table,
			const char *column)
{
	const struct column_type type =
		column_type_in(r->x->source, table, column);

	return type.dialect == NATIVE_MARIADB &&
	       r->out->dialect == NATIVE_POSTGRES &&
	       entry_bytes(&type) > POSTGRES_ENTRY_BYTES;
}

static bool has_long_column(const struct schema_translator *r,
			    const struct schema_object *of)
{
	for (size_t i = 0; i < of->columns.n; i++)
		if (is_too_long(r, of->table, of->columns.names[i]))
			return true;
	return false;
}

/* Does the target have an index on just these columns already? */
static bool is_in_target(const struct schema_translator *r,
			 const struct schema_object *o)
{
	const struct object_span all = schema_span(r->x->target, o->table);

	for (const struct schema_object *at = all.begin; at != all.end; at++)
		if (at->kind == OBJECT_INDEX && at->is_plain &&
		    at->is_unique == o->is_unique &&
		    name_list_equals(at->columns, o->columns))
			return true;
	return false;
}

/* MariaDB indexes a prefix or a hash of a long value, and so must PostgreSQL,
 * which would otherwise reject the row. */
static void shorten_keys(const struct schema_translator *r,
			 const struct schema_object *of,
			 struct schema_object *o)
{
	const struct ddl_writer w = {.dialect = NATIVE_POSTGRES,
				     .arena = r->out->arena};
	const char *rest = of->definition;
	const struct name_list keys = syntax_take_list(&rest, w.arena);
	struct sql s = {0};

	/* Unlike an expression, this serves a search for the whole value. */
	if (!o->is_unique && o->columns.n == 1) {
		o->definition = writer_text(&w, "USING hash ({%s})",
					    o->columns.names[0]);
		return;
	}
	for (size_t i = 0; i < keys.n && i < o->columns.n; i++) {
		const char *prefix = syntax_after(keys.names[i], "(");
		const char *key = writer_text(&w, "{%s}", o->columns.names[i]);

		if (is_too_long(r, of->table, of->columns.names[i]))
			key = prefix ? schema_text(w.arena,
						   "substr(%s, 1, %ld)", key,
						   strtol(prefix, NULL, 10))
				     : schema_text(w.arena, "md5(%s)", key);
		sql_add(&s, "%s%s", i ? ", " : "(", key);
	}
	sql_add(&s, ")");
	o->definition = sql_finish(&s, w.arena);
	o->is_plain = o->is_constraint = false;
	/* Queries would have to be changed in order to use it. */
	if (!o->is_unique)
		translate_obstruct(
			o,
			"its values can be too long for an index of PostgreSQL");
}

/* CREATE TABLE of PostgreSQL merges a unique constraint into an earlier one on
 * the same columns, so the second would be missing ever after. */
static bool repeats_key(const struct schema_translator *r,
			const struct schema_object *of)
{
	for (const struct schema_object *o = r->source.begin;
	     o != r->source.end; o++)
		if ((o->kind == OBJECT_PRIMARY_KEY ||
		     (o->kind == OBJECT_INDEX && o < of)) &&
		    o->is_unique && o->is_plain &&
		    name_list_equals(o->columns, of->columns))
			return true;
	return false;
}

static const char *why_unindexable(const struct schema_translator *r,
				   const struct schema_object *of)
{
	const bool is_mysql = r->out->is_mysql;
	int64_t n_bytes = 0;

	for (size_t i = 0; i < of->columns.n; i++) {
		const struct expression_column c =
			translate_types(r, r->pair, of->columns.names[i]);

		if (name_list_find(of->columns, of->columns.names[i]) != i)
			return "it has the same column twice";
		if (c.target.family == FAMILY_JSON &&
		    (is_mysql || (r->out->dialect == NATIVE_POSTGRES &&
				  !column_type_is(&c.target, "jsonb"))))
			return "the target cannot index a JSON column";
		if (of->is_unique && c.target.is_loose && !c.source.is_loose &&
		    c.source.family == FAMILY_TEXT)
			return "the target's collation ignores case; "
			       "give the column a binary one";
		n_bytes += c.target.definition[0] ? entry_bytes(&c.target) : 0;
	}
	if (r->out->dialect == NATIVE_MARIADB &&
	    of->columns.n > (size_t)MYSQL_KEY_COLUMNS * (is_mysql ? 1 : 2))
		return "it has more columns than the target allows";
	/* MariaDB indexes a hash in this case. */
	if (is_mysql && of->is_unique && n_bytes > MYSQL_ENTRY_BYTES)
		return "its columns can exceed MySQL's limit of 3072 bytes";
	return NULL;
}

static void port_plain_index(const struct schema_translator *r,
			     const struct schema_object *of,
			     struct schema_object *o)
{
	translate_rewrite(o, "");
	o->is_constraint =
		o->kind == OBJECT_PRIMARY_KEY ||
		(o->is_unique && r->out->dialect == NATIVE_POSTGRES &&
		 !repeats_key(r, of));
	if (o->kind == OBJECT_PRIMARY_KEY || is_in_target(r, o))
		return;
	translate_obstruct(o, why_unindexable(r, of));
	if (has_long_column(r, of))
		shorten_keys(r, of, o);
}

static void port_computed_index(const struct schema_translator *r,
				const struct schema_object *of,
				struct schema_object *o)
{
	const struct expression_scope scope = translate_scope(r, of->columns);

	if (r->x->source->dialect == NATIVE_MARIADB && of->options[0])
		translate_obstruct(
			o,
			"FULLTEXT and SPATIAL indexes are only copied within one product");
	else if (r->out->dialect == NATIVE_MARIADB)
		translate_obstruct(
			o,
			"partial and expression indexes are not translated for MariaDB and MySQL");
	/* The options of PostgreSQL are those of an exclusion constraint. */
	translate_rewrite(o, r->out->dialect == NATIVE_MARIADB || of->options[0]
				     ? NULL
				     : expression_port_index(of->definition,
							     o->is_unique,
							     &scope));
	o->is_constraint = false;
}

void translate_index(const struct schema_translator *r,
		     const struct schema_object *of, struct schema_object *o)
{
	o->options = "";
	if (o->is_plain)
		port_plain_index(r, of, o);
	else
		port_computed_index(r, of, o);
}

/* -- foreign keys ---------------------------------------------------------- */
/* SET NULL on a NOT NULL column rejects the change, as NO ACTION does. MariaDB
 * and MySQL refuse to create such a key. */
static enum foreign_key_action
effective_action(const struct schema_translator *r,
		 const struct schema_object *key,
		 enum foreign_key_action action)
{
	for (size_t i = 0; action == FOREIGN_KEY_SET_NULL && i < key->columns.n;
	     i++)
		if (schema_find(r->source, OBJECT_NOT_NULL,
				key->columns.names[i]))
			return FOREIGN_KEY_NO_ACTION;
	return action;
}

/* True also if the model lacks the referenced table. */
static bool references_unique(const struct schema_translator *r,
			      const struct schema_object *key)
{
	const struct object_span all = schema_span(r->x->source, key->parent);

	for (const struct schema_object *o = all.begin; o != all.end; o++) {
		bool is_same = o->is_unique && o->is_plain &&
			       o->columns.n == key->details.n;

		for (size_t i = 0; is_same && i < o->columns.n; i++)
			is_same = name_list_has(key->details,
						o->columns.names[i]);
		if (is_same)
			return true;
	}
	return all.begin == all.end;
}

static bool is_comparable(const struct column_type *child,
			  const struct column_type *parent)
{
	const bool is_known = child->definition[0] && parent->definition[0];
	const enum type_family a = child->family, b = parent->family;

	if (child->dialect == NATIVE_SQLITE || a == FAMILY_OTHER ||
	    b == FAMILY_OTHER)
		return true;
	if (child->dialect == NATIVE_MARIADB && is_known)
		return a == b && !child->is_large && !parent->is_large &&
		       child->is_loose == parent->is_loose &&
		       (a != FAMILY_INTEGER ||
			strncmp(child->definition, parent->definition,
				strcspn(child->definition, "( ")) == 0);
	/* PostgreSQL needs an implicit cast to the referenced type. */
	if (a == b)
		return !is_known || child->is_loose || !parent->is_loose;
	if (child->dialect == NATIVE_POSTGRES && a >= FAMILY_INTEGER &&
	    b <= FAMILY_FLOAT)
		return a < b;
	/* These may yet get the same type. */
	return !is_known && (a == FAMILY_ENUM || b == FAMILY_ENUM ||
			     (a <= FAMILY_INTEGER && b <= FAMILY_INTEGER));
}

static const char *why_unreferable(const struct schema_translator *r,
				   const struct schema_object *of,
				   const struct table_pair *parent)
{
	const bool is_mariadb = r->out->dialect == NATIVE_MARIADB;

	if (of->details.n != of->columns.n || !references_unique(r, of))
		return "the referenced columns are not unique";
	if (is_mariadb && (of->on_delete == FOREIGN_KEY_SET_DEFAULT ||
			   of->on_update == FOREIGN_KEY_SET_DEFAULT))
		return "MariaDB and MySQL do not support SET DEFAULT";
	for (size_t i = 0; i < of->columns.n; i++) {
		const struct expression_column
			a = translate_types(r, r->pair, of->columns.names[i]),
			b = translate_types(r, parent, of->details.names[i]);

		if (r->x->source->dialect == NATIVE_MARIADB && !is_mariadb &&
		    a.source.is_loose &&
		    !(a.target.is_loose && b.target.is_loose))
			return "in the source it also matches texts that differ in case, accents or trailing blanks";
		if (!is_comparable(&a.target, &b.target))
			return "the target cannot compare its columns with the referenced ones";
	}
	return NULL;
}

static const char *why_unfit_for_kept_rows(const struct schema_translator *r,
					   const struct schema_object *of,
					   const struct table_pair *parent)
{
	for (size_t i = 0; parent->keeps_deleted && i < parent->n_columns; i++)
		if (!parent->columns[i].is_key &&
		    name_list_has(of->details, parent->columns[i].source))
			return TRANSLATE_KEPT_NOT_UNIQUE;
	return r->pair->keeps_history && !r->pair->keeps_deleted &&
			       r->x->source->dialect == NATIVE_MARIADB &&
			       (of->on_delete || of->on_update)
		       ? TRANSLATE_BYPASSES_HISTORY
		       : NULL;
}

void translate_foreign_key(const struct schema_translator *r,
			   const struct schema_object *of,
			   struct schema_object *o)
{
	const struct table_pair *parent = translation_find(r->x, o->parent);

	if (!parent || !translate_columns(r, parent, &o->details)) {
		translate_obstruct(
			o,
			"it references a table or column that is not replicated");
		o->definition = NULL;
		return;
	}
	o->parent = parent->target;
	translate_obstruct(
		o, translation_why_unkept(r->pair, of->columns, parent));
	translate_obstruct(o, translate_why_transformed(parent, of->details));
	translate_obstruct(o, why_unfit_for_kept_rows(r, of, parent));
	if (r->is_same_product)
		return;
	translate_obstruct(o, why_unreferable(r, of, parent));
	o->on_delete = effective_action(r, of, of->on_delete);
	o->on_update = effective_action(r, of, of->on_update);
	const struct foreign_key key = {
		.on_delete = o->on_delete,
		.on_update = o->on_update,
		.is_deferrable =
			syntax_find(o->definition, "deferrable") != NULL,
		.is_deferred = syntax_find(o->definition, "deferred") != NULL};

	translate_rewrite(
		o, writer_key_actions(r->out->dialect, &key, r->out->arena));
}
