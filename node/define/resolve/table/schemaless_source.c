/* Derives the columns of a source without a schema, such as a topic or a folder
 * (traits.gives_what_fits). They come from the definition file and from the
 * first target that has columns. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/resolve/table/table.h"

struct source_fit {
	struct table_work *w;
	struct table_side *source;
	const char *target; /* the connection of `like`; NULL: there is none */
	struct connector_schema like;
};

/* -- declared types -------------------------------------------------------- */

static const struct define_named *find_declared(const struct source_fit *f,
						const char *name)
{
	const struct define_table *t = f->w->text;

	for (size_t i = 0; i < t->n_types; i++)
		if (strcmp(t->types[i].name, name) == 0)
			return &t->types[i];
	return NULL;
}

/* -- columns --------------------------------------------------------------- */

/*
 * Derives a column from the target's. For a SQLite column that accepts any
 * value, the declared type is used.
 */
static struct connector_column column_like(const struct connector_column *there)
{
	struct connector_column meant;

	if (contract_meant(there, &meant, NULL)) {
		meant.type = VALUE_DECIMAL;
		meant.native = "decimal";
	} else if (meant.native && strncmp(meant.native, "sqlite:", 7) == 0) {
		meant.type = VALUE_TEXT;
		meant.native = "text";
	}
	return (struct connector_column){.type = meant.type,
					 .native = meant.native,
					 .is_key = there->is_key,
					 .is_nullable = there->is_nullable,
					 .preset = there->preset};
}

/*
 * Adds a column to the source. `there` is the target's column, or NULL. Pairing
 * reports a target that lacks a required column.
 */
static void add_column(struct source_fit *f, const char *name,
		       const struct connector_column *there, bool is_key)
{
	struct connector_schema *s = &f->source->schema;
	const struct define_named *declared = find_declared(f, name);
	struct connector_column c = {
		.type = VALUE_TEXT, .native = "text", .is_nullable = true};

	if (resolve_find_column(s, name))
		return;
	if (there)
		c = column_like(there);
	if (declared && !(there && define_storage_type(declared->text))) {
		c.type = define_type_named(declared->text);
		c.native = declared->text;
	} else if (!f->target) {
		table_report(f->w, f->source->node->place, PROBLEM_TYPES,
			     "the type of '%.64s' cannot be determined", name);
		config_problem_note(f->w->c->problems,
				    "no target has columns to infer it from; "
				    "add types: { %.64s: TYPE } to the table",
				    name);
	}
	c.name = name;
	c.is_key = is_key || (c.is_key && f->w->text->n_keys == 0);
	c.is_nullable &= !c.is_key;
	s->columns[s->n++] = c;
}

static const struct connector_column *column_there(const struct source_fit *f,
						   const struct define_field *d)
{
	const char *name = f->target && !d->is_all
				   ? define_column(d, f->target, NULL)
				   : NULL;

	return name ? resolve_find_column(&f->like, name) : NULL;
}

static const struct define_field *written_at(const struct define_table *t,
					     size_t i)
{
	return i < t->n_keys ? &t->keys[i] : &t->fields[i - t->n_keys];
}

static void add_written(struct source_fit *f)
{
	const struct define_table *t = f->w->text;

	for (size_t i = 0; i < t->n_keys + t->n_fields; i++) {
		const struct define_field *d = written_at(t, i);
		if (d->is_all || define_constant(f->w->sync, d))
			continue;
		const char *name = define_column(d, f->source->name, NULL);
		if (name)
			add_column(f, name, column_there(f, d), i < t->n_keys);
	}
}

/*
 * Does this column of the target become a field without being listed? A key
 * that the target generates in addition to the sync's key does not.
 */
static bool is_meant(const struct source_fit *f,
		     const struct connector_column *c)
{
	const struct define_table *t = f->w->text;

	for (size_t i = 0; i < t->n_keys + t->n_fields; i++)
		if (column_there(f, written_at(t, i)) == c)
			return false;
	if (c->is_generated || define_excludes_column(t, c->name))
		return false;
	if (c->is_key && t->n_keys == 0)
		return true;
	if (c->is_key &&
	    (c->is_counted || c->preset ||
	     (c->type == VALUE_INT64 && table_count_keys(&f->like) == 1)))
		return false;
	return define_takes_unlisted(t);
}

static void add_others(struct source_fit *f)
{
	const struct define_table *t = f->w->text;

	for (size_t i = 0; i < f->like.n; i++)
		if (is_meant(f, &f->like.columns[i]))
			add_column(f, f->like.columns[i].name,
				   &f->like.columns[i], false);
	for (size_t i = 0; i < t->n_types; i++) {
		const struct define_named *d = &t->types[i];
		if (!f->target && define_takes_unlisted(t))
			add_column(f, d->name, NULL, false);
		if (!resolve_find_column(&f->source->schema, d->name))
			table_report(
				f->w, d->key->place, PROBLEM_REFERENCE,
				"'%.64s' is not a field of the table on '%.64s'; "
				"correct or remove it in 'types'",
				d->name, f->source->name);
	}
}

/* -- the side -------------------------------------------------------------- */

bool table_find_like(const struct table_work *w, struct table_like *out)
{
	for (size_t i = 1; i < w->n_sides; i++) {
		const char *member = w->sync->members[i].text;
		const char *table = define_table_name(w->text, member, NULL);
		const struct compile_connection *k =
			compile_connection(w->c, member);
		struct connector_schema s;
		struct err e = {0};

		if (!k || k->is_down || !table)
			return false;
		if (k->connector->traits.takes_what_comes ||
		    k->connector->traits.has_documents)
			continue;
		int rc = compile_describe(w->c, k, table, &s, &e);
		if (rc && rc != ERR_NOTFOUND)
			return false;
		out->is_lacking |= rc != 0;
		if (rc || s.takes_what_comes)
			continue;
		out->connection = member;
		out->schema = s;
		break;
	}
	return true;
}

static void report_unknown(struct source_fit *f, const char *table)
{
	table_report(f->w, f->source->node->place, PROBLEM_KEY,
		     "the key of '%.64s' cannot be determined", table);
	config_problem_note(
		f->w->c->problems, "%s",
		!f->target ? "no target has columns to infer it from; add key: "
			     "id and types: { id: integer, ... } to the table"
		: f->source == f->w->sides
			? "its target has no primary key; list the key fields in 'key'"
			: "it has no primary key, and a document needs an _id; "
			  "list the key fields in 'key'");
}

void table_fit_columns(struct table_work *w, struct table_side *s,
		       const struct table_like *like)
{
	struct source_fit f = {w, s, like->connection, like->schema};
	const struct define_table *t = w->text;

	s->schema.columns =
		arena_widen(w->c->arena, s->schema.columns, s->schema.n,
			    t->n_keys + t->n_fields + t->n_types + f.like.n + 1,
			    sizeof(struct connector_column));
	add_written(&f);
	add_others(&f);
	if (table_count_keys(&s->schema) == 0)
		report_unknown(&f, s->schema.table);
}

void table_describe_schemaless(struct table_work *w, const char *table)
{
	struct table_like like = {0};

	if (!table_find_like(w, &like) ||
	    (!like.connection && like.is_lacking && !w->c->env->creates)) {
		w->is_bad = true;
		return;
	}
	w->sides[0].schema = (struct connector_schema){.table = table};
	table_fit_columns(w, w->sides, &like);
	w->sides[0].is_described = !w->is_bad;
}

void table_declare_schemaless(struct table_work *w, Synod__Definition__Table *t)
{
	bool has_documents = false;

	for (size_t i = 0; i < w->n_sides; i++)
		has_documents |=
			w->sides[i].connection->connector->traits.has_documents;
	if (!w->sides[0].connection->connector->traits.gives_what_fits) {
		if (w->text->n_types && !has_documents)
			table_report(
				w, w->text->types[0].key->place,
				PROBLEM_CONFLICT,
				"'%.64s' has its own column types; remove 'types'",
				w->sides[0].name);
		return;
	}
	parse_declared_types(w->text, has_documents, w->c->problems);
	table_declare(w, t->sides[0]);
}

struct connector_schema
resolve_schemaless_columns(const Synod__Definition__Table *t,
			   const Synod__Definition__Side *side,
			   struct arena *arena)
{
	struct connector_schema out = {
		.table = side->table,
		.columns = arena_zero(arena, t->n_fields + 1,
				      sizeof(struct connector_column))};

	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];
		if (side->columns[i][0])
			out.columns[out.n++] = (struct connector_column){
				.name = side->columns[i],
				.type = (enum value_type)f->type,
				.native = f->native,
				.declared = i < side->n_declared
						    ? side->declared[i]->native
						    : NULL,
				.is_key = f->is_key,
				.is_nullable = f->is_nullable};
	}
	return out;
}
