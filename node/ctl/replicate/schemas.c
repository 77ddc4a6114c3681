/* synodctl replicate: the two catalogs, and how their tables are paired. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "connectors/interface/connector.h"
#include "node/ctl/replicate/replicate.h"
#include "node/define/common/names.h"

static int read_model(struct replicate *r, const struct replicate_side *side,
		      const struct schema_query *query,
		      const struct schema_model **out)
{
	struct schema_model *m = arena_zero(&r->arena, 1, sizeof *m);
	struct err e = {0};

	m->arena = &r->arena;
	*out = m;
	if (side->url.kind->alter.read(&side->target, query, m, &e) >= 0)
		return 0;
	return ctl_error(r->c, e.code, "run the command again",
			 "cannot read the schema of the %s: %s", side->name,
			 e.text);
}

/* As in the connectors' canonical names. */
static bool needs_quotes(enum native_kind dialect, const char *name)
{
	if (dialect == NATIVE_MARIADB)
		return strpbrk(name, ".`") != NULL;
	return isdigit((unsigned char)name[0]) ||
	       name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")];
}

/* The canonical name that the selected table has, or will have. */
static const char *find_target(struct replicate *r, size_t i,
			       struct name_list existing)
{
	const struct ddl_writer *w = &r->sides[REPLICATE_TARGET].writer;
	const char *name = r->target_tables.names[i];

	if (w->dialect == r->sides[REPLICATE_SOURCE].writer.dialect &&
	    (w->dialect == NATIVE_POSTGRES ||
	     name_list_has(existing, r->tables.names[i])))
		return r->tables.names[i];
	const char *found = NULL;

	for (size_t j = 0; j < existing.n; j++) {
		const char *plain = names_plain(&r->arena, existing.names[j]);

		if (found ? strcmp(plain, name) == 0
			  : strcasecmp(plain, name) == 0)
			found = existing.names[j];
	}
	if (found || w->dialect == NATIVE_SQLITE)
		return found ? found : name;
	if (needs_quotes(w->dialect, name))
		name = writer_text(w, "{%s}", name);
	return w->dialect == NATIVE_POSTGRES
		       ? REPLICATE_TEXT(r, "public.%s", name)
		       : name;
}

static void pair_columns(struct replicate *r,
			 const struct schema_translation *x,
			 struct table_pair *pair)
{
	const struct object_span source = schema_span(x->source, pair->source);
	const struct object_span target = schema_span(x->target, pair->target);
	const struct schema_object *key =
		schema_find(source, OBJECT_PRIMARY_KEY, NULL);

	pair->columns =
		arena_zero(&r->arena, (size_t)(source.end - source.begin) + 1,
			   sizeof *pair->columns);
	for (const struct schema_object *o = source.begin; o != source.end;
	     o++) {
		struct column_pair c = {
			.source = o->name,
			.target = o->name,
			.is_key = key && name_list_has(key->columns, o->name)};

		if (o->kind != OBJECT_COLUMN)
			continue;
		for (const struct schema_object *t = target.begin;
		     !schema_find_column(target, c.target) && t != target.end;
		     t++)
			if (t->kind == OBJECT_COLUMN &&
			    strcasecmp(t->name, o->name) == 0)
				c.target = t->name;
		pair->columns[pair->n_columns++] = c;
	}
}

int replicate_read_schemas(struct replicate *r, struct schema_query query,
			   struct schema_translation *out)
{
	struct table_pair *pairs =
		arena_zero(&r->arena, r->tables.n + 1, sizeof *pairs);
	const struct replicate_side *target = &r->sides[REPLICATE_TARGET];
	struct schema_translation x = {.tables = pairs,
				       .n_tables = r->tables.n,
				       .takes_schemas =
					       !replicate_names_tables(r)};
	int rc = read_model(r, target, &(struct schema_query){0}, &x.target);

	query.wants_others = true;
	query.tables = r->tables;
	rc = rc ? rc
		: read_model(r, &r->sides[REPLICATE_SOURCE], &query, &x.source);
	query.tables = (struct name_list){0};
	for (size_t i = 0; rc == 0 && i < x.n_tables; i++) {
		pairs[i].source = r->tables.names[i];
		pairs[i].target = find_target(r, i, x.target->tables);
		name_list_add(&query.tables, pairs[i].target, &r->arena);
	}
	rc = rc ? rc : read_model(r, target, &query, &x.target);
	for (size_t i = 0; rc == 0 && i < x.n_tables; i++)
		pair_columns(r, &x, &pairs[i]);
	if (rc == 0)
		*out = x;
	return rc;
}
