/* The SQL with which a user can finish a move by hand. */
#include <string.h>

#include "connectors/common/schema/missing_inner.h"
#include "connectors/common/schema/writer.h"

const char *missing_comment(const char *text, struct arena *arena)
{
	struct sql out;

	sql_init(&out);
	while (*text) {
		/* PostgreSQL also ends a comment at a carriage return. */
		const size_t len = strcspn(text, "\r\n");

		sql_add(&out, "%s-- ", out.len ? "\n" : "");
		sql_put(&out, text, len);
		text += len + strspn(text + len, "\r\n");
	}
	return sql_finish(&out, arena);
}

/* NULL: the dialect cannot add the object to an existing table. */
static const char *write_addition(const struct ddl_writer *w,
				  const struct schema_object *o)
{
	struct sql out = {0};

	if (o->kind == OBJECT_TABLE || o->kind == OBJECT_COLUMN ||
	    o->kind == OBJECT_OTHER ||
	    (o->kind == OBJECT_VIEW && !o->definition[0]))
		return NULL;
	const struct ddl_change change = writer_add(w, o);

	for (size_t i = 0; !change.obstacle && i < change.n; i++) {
		sql_add(&out, "%s%s", i ? "\n" : "", change.statements[i].sql);
		while (out.len && strchr("; ", out.text[out.len - 1]))
			sql_cut(&out, out.len - 1);
		sql_add(&out, ";");
	}
	return out.text ? sql_finish(&out, w->arena) : NULL;
}

const char *missing_describe(const struct subtraction *s,
			     const struct schema_object *o)
{
	const struct ddl_writer w = {.dialect = s->x->source->dialect,
				     .arena = s->arena,
				     .table = s->source};
	const char *text = o->statement;

	if (!text && o->kind == OBJECT_TABLE)
		text = writer_create_table(&w);
	if (!text)
		text = write_addition(&w, o);
	if (!text && o->kind != OBJECT_OTHER)
		text = o->definition;
	return missing_comment(text ? text : "", s->arena);
}

static bool has_its_columns(const struct subtraction *s,
			    const struct schema_object *o)
{
	if (o->kind >= OBJECT_NOT_NULL && o->kind <= OBJECT_IDENTITY)
		return schema_find_column(s->target, o->name);
	for (size_t i = 0; s->pair && i < o->columns.n; i++)
		if (!schema_find_column(s->target, o->columns.names[i]))
			return false;
	return true;
}

/* Can the source's statement for this object run in the target as it is? */
static bool keeps_names(const struct subtraction *s,
			const struct schema_object *o)
{
	return s->is_same_product && has_its_columns(s, o) &&
	       (!s->pair || strcmp(s->pair->source, s->pair->target) == 0) &&
	       (o->kind != OBJECT_FOREIGN_KEY ||
		name_list_has(s->x->target->tables, o->parent));
}

const char *missing_write(const struct subtraction *s,
			  const struct schema_object *o)
{
	const struct ddl_writer w = {.dialect = s->x->target->dialect,
				     .arena = s->arena,
				     .table = s->target};
	const struct schema_object *wanted = missing_wanted(s, o);
	const char *sql = NULL;

	if (keeps_names(s, o))
		sql = o->statement ? o->statement : write_addition(&w, o);
	else if (wanted && !wanted->obstacle && has_its_columns(s, wanted))
		sql = write_addition(&w, wanted);
	return sql ? sql : missing_describe(s, o);
}
