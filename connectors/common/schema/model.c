#include "connectors/common/schema/model.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/code.h"
#include "connectors/common/sql/sql.h"

/* A list doubles whenever its length is a power of two. */
static void *make_room(struct arena *arena, void *list, size_t n, size_t bytes)
{
	return n & (n - 1) ? list
			   : arena_widen(arena, list, n, n ? n : 1, bytes);
}

void name_list_add(struct name_list *l, const char *name, struct arena *arena)
{
	l->names = make_room(arena, l->names, l->n, sizeof *l->names);
	l->names[l->n++] = name;
}

size_t name_list_find(struct name_list l, const char *name)
{
	for (size_t i = 0; i < l.n; i++)
		if (strcmp(l.names[i], name) == 0)
			return i;
	return SIZE_MAX;
}

bool name_list_equals(struct name_list a, struct name_list b)
{
	for (size_t i = 0; a.n == b.n && i < a.n; i++)
		if (strcmp(a.names[i], b.names[i]) != 0)
			return false;
	return a.n == b.n;
}

struct schema_object *schema_add(struct schema_model *m, enum object_kind kind,
				 const char *table, const char *name)
{
	m->objects = make_room(m->arena, m->objects, m->n, sizeof *m->objects);
	m->objects[m->n] = (struct schema_object){.kind = kind,
						  .table = table,
						  .name = name,
						  .definition = "",
						  .options = "",
						  .parent = "",
						  .next_value = ""};
	return &m->objects[m->n++];
}

/* Generated columns keep their places among the others. */
static int rank_kind(enum object_kind kind)
{
	return (int)(kind == OBJECT_GENERATED ? OBJECT_COLUMN : kind);
}

static int by_table_and_kind(const void *a, const void *b)
{
	const struct schema_object *x = a, *y = b;
	int order = strcmp(x->table, y->table);

	if (order == 0)
		order = rank_kind(x->kind) - rank_kind(y->kind);
	return order ? order : (x->order > y->order) - (x->order < y->order);
}

void schema_finish(struct schema_model *m)
{
	if (!m->objects)
		m->objects = arena_zero(m->arena, 1, sizeof *m->objects);
	for (size_t i = 0; i < m->n; i++)
		m->objects[i].order = i;
	qsort(m->objects, m->n, sizeof *m->objects, by_table_and_kind);
	if (m->partitions)
		schema_finish(m->partitions);
}

static struct schema_object *find_bound(const struct schema_model *m,
					const char *table, bool is_after)
{
	size_t low = 0, high = m->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const int order = strcmp(m->objects[middle].table, table);

		if (order < 0 || (order == 0 && is_after))
			low = middle + 1;
		else
			high = middle;
	}
	return m->objects + low;
}

struct object_span schema_span(const struct schema_model *m, const char *table)
{
	return (struct object_span){find_bound(m, table, false),
				    find_bound(m, table, true)};
}

struct schema_object *schema_find(struct object_span span,
				  enum object_kind kind, const char *name)
{
	for (struct schema_object *o = span.begin; o != span.end; o++)
		if (o->kind == kind && (!name || strcmp(o->name, name) == 0))
			return o;
	return NULL;
}

struct schema_object *schema_find_column(struct object_span span,
					 const char *name)
{
	struct schema_object *o = schema_find(span, OBJECT_COLUMN, name);

	return o ? o : schema_find(span, OBJECT_GENERATED, name);
}

bool schema_is_used(const struct schema_model *m, const char *name)
{
	for (size_t i = 0; i < m->n; i++)
		if (name_list_has(m->objects[i].uses, name))
			return true;
	return false;
}

static uint64_t digest_names(struct name_list l, uint64_t digest)
{
	for (size_t i = 0; i < l.n; i++) {
		/* A definition that could not be translated is NULL. */
		const char *name = l.names[i] ? l.names[i] : "";

		digest = digest64_seed(name, strlen(name) + 1, digest);
	}
	return digest;
}

uint64_t schema_digest(const struct schema_model *m)
{
	uint64_t digest = digest_names(
		m->tables, m->partitions ? schema_digest(m->partitions) : 0);

	for (size_t i = 0; i < m->n; i++) {
		const struct schema_object *o = &m->objects[i];
		const char *texts[] = {o->table, o->name, o->definition,
				       o->options, o->parent};

		digest = digest_names(
			(struct name_list){texts, sizeof texts / sizeof *texts},
			digest + (uint64_t)o->kind * 2 + o->is_unique);
		digest = digest_names(o->details,
				      digest_names(o->columns, digest));
	}
	for (size_t i = 0; m->code && i < m->code->n; i++) {
		const struct schema_object *o = &m->code->objects[i].base;
		const char *texts[] = {o->table, o->name, o->options};

		digest = digest_names(
			(struct name_list){texts, sizeof texts / sizeof *texts},
			digest);
	}
	return digest | 1;
}

bool schema_is_same_product(const struct schema_model *source,
			    const struct schema_model *target)
{
	return source->dialect == target->dialect &&
	       source->is_mysql == target->is_mysql &&
	       source->series <= target->series;
}

bool schema_is_restriction(const struct schema_object *o)
{
	return o->kind == OBJECT_NOT_NULL || o->kind == OBJECT_CHECK ||
	       o->kind == OBJECT_FOREIGN_KEY ||
	       (o->kind == OBJECT_INDEX && (o->is_unique || o->is_constraint));
}

const char *schema_label(const struct schema_object *o, struct arena *arena)
{
	static const char *const nouns[OBJECT__N] = {
		[OBJECT_ENUM] = "enum type",
		[OBJECT_DOMAIN] = "domain",
		[OBJECT_SEQUENCE] = "sequence",
		[OBJECT_PARTITION] = "partition",
		[OBJECT_COLUMN] = "column",
		[OBJECT_GENERATED] = "generated column",
		[OBJECT_NOT_NULL] = "NOT NULL on column",
		[OBJECT_DEFAULT] = "the default of column",
		[OBJECT_IDENTITY] = "the identity of column",
		[OBJECT_PRIMARY_KEY] = "primary key",
		[OBJECT_INDEX] = "index",
		[OBJECT_CHECK] = "check constraint",
		[OBJECT_FOREIGN_KEY] = "foreign key",
		[OBJECT_VIEW] = "view",
	};
	struct sql s = {0};

	if (o->kind == OBJECT_TABLE)
		return schema_text(arena, "table %s", o->table);
	if (o->is_composite || o->is_materialized)
		return schema_text(arena, "%s %s",
				   o->is_composite ? "composite type"
						   : "materialized view",
				   o->name);
	sql_add(&s, "%s%s%s%s",
		o->kind == OBJECT_INDEX && o->is_unique ? "unique " : "",
		o->kind == OBJECT_OTHER ? o->definition : nouns[o->kind],
		o->name[0] ? " " : "", o->name);
	for (size_t i = 0; !o->name[0] && i < o->columns.n; i++)
		sql_add(&s, "%s%s%s", i ? ", " : " (", o->columns.names[i],
			i + 1 == o->columns.n ? ")" : "");
	if (o->table[0])
		sql_add(&s, " of %s", o->table);
	return sql_finish(&s, arena);
}

const char *schema_text(struct arena *arena, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	const size_t cap = (size_t)vsnprintf(NULL, 0, fmt, args) + 1;
	char *text = arena_alloc(arena, cap);

	va_end(args);
	va_start(args, fmt);
	(void)vsnprintf(text, cap, fmt, args);
	va_end(args);
	return text;
}
