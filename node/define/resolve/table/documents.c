/* A side whose tables are collections of documents (traits.has_documents). Its
 * columns are those of another side, or those that the definition declares, or
 * else the key and the whole document. The connector learns from Side.declared
 * how each one is stored. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { DOCUMENT_COLUMNS_MAX = 3, MILLISECOND_DIGITS = 3 };

#define KEY "_id"
#define DOCUMENT "document"

static const struct connector_traits *traits_of(const struct table_work *w,
						size_t side)
{
	static const struct connector_traits unknown;
	const struct compile_connection *k =
		compile_connection(w->c, w->sync->members[side].text);

	return k && k->connector ? &k->connector->traits : &unknown;
}

static const char *stated_type(const struct define_table *t, const char *column)
{
	for (size_t i = 0; i < t->n_types; i++)
		if (strcmp(t->types[i].name, column) == 0)
			return t->types[i].text;
	return NULL;
}

/* -- without a table to take the columns from ------------------------------ */
static bool declares_fields(const struct define_table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->fields[i].is_all)
			return true;
	for (size_t i = 0; i < t->n_types; i++)
		if (strncmp(t->types[i].name, KEY, strlen(KEY)) != 0)
			return true;
	return false;
}

/*
 * Adds the column for the whole document. Debezium's form keeps every BSON
 * type, which a broker's consumers and another collection need; the relaxed
 * form is the one to query.
 */
static void add_document(struct table_work *w, struct table_side *side)
{
	struct connector_schema *s = &side->schema;
	size_t n_brokers = 0, n_collections = 0;

	for (size_t i = 0; i < w->n_sides; i++) {
		if (&w->sides[i] == side)
			continue;
		n_brokers += traits_of(w, i)->keeps_no_rows;
		n_collections += traits_of(w, i)->has_documents;
	}
	const bool is_strict = n_brokers || n_collections == w->n_sides - 1;
	const bool has_only_events = n_brokers == w->n_sides - 1;

	s->columns[s->n++] = (struct connector_column){
		.name = DOCUMENT,
		.type = VALUE_JSON,
		.native = is_strict ? "strict_document" : DOCUMENT,
		.is_nullable = has_only_events};
	if (has_only_events)
		s->columns[s->n++] = (struct connector_column){
			.name = "update_description",
			.type = VALUE_JSON,
			.native = "update_description",
			.is_nullable = true};
}

static void add_defaults(struct table_work *w, struct table_side *s)
{
	const struct define_table *t = w->text;
	const char *key = t->n_keys == 1
				  ? define_column(&t->keys[0], s->name, NULL)
				  : KEY;
	const char *type = stated_type(t, KEY);

	if (t->n_keys <= 1 && key && strcmp(key, KEY) == 0)
		s->schema.columns[s->schema.n++] = (struct connector_column){
			.name = KEY,
			.type = type ? define_type_named(type) : VALUE_TEXT,
			.native = type ? type : "text",
			.is_key = true};
	if (!declares_fields(t))
		add_document(w, s);
}

/* -- like another side's table --------------------------------------------- */
/* A key is never an array, because _id cannot be one. */
const char *table_document_type(const struct connector_column *c)
{
	static const char *const arrays[][2] = {
		{"text", "text[]"},        {"character varying", "text[]"},
		{"smallint", "integer[]"}, {"integer", "integer[]"},
		{"bigint", "integer[]"},
	};

	if (c->type != VALUE_NATIVE || c->is_key || !strstr(c->native, "[]"))
		return value_type_name(c->type);
	const size_t len = strcspn(c->native, "([");

	for (size_t i = 0; i < sizeof arrays / sizeof arrays[0]; i++)
		if (strlen(arrays[i][0]) == len &&
		    strncmp(arrays[i][0], c->native, len) == 0)
			return arrays[i][1];
	return value_type_name(c->type);
}

/* `native` must not be taken for a declaration: MySQL has an int, too. */
static void declare_like(const struct table_work *w, struct connector_schema *s)
{
	const size_t n_others = s->n - table_count_keys(s);

	for (struct connector_column *c = s->columns; c < s->columns + s->n;
	     c++) {
		const char *stated = stated_type(w->text, c->name);

		c->preset = NULL;
		c->declared = stated ? stated : table_document_type(c);
		if (!stated && n_others == 1 && !c->is_key &&
		    strcmp(c->name, DOCUMENT) == 0 &&
		    (c->type == VALUE_JSON || c->type == VALUE_TEXT))
			c->declared = DOCUMENT;
	}
}

/* Before level 5, a key column with the other side's name is _id, so a name of
 * its own can only be a mistake. */
static void check_key(struct table_work *w, const struct table_side *s,
		      const char *other)
{
	for (size_t i = 0; i < w->text->n_keys; i++) {
		const struct define_field *d = &w->text->keys[i];
		const char *name = define_column(d, s->name, NULL);
		const char *there =
			other ? define_column(d, other, NULL) : NULL;

		if (!name || strcmp(name, KEY) == 0 ||
		    strncmp(name, KEY ".", strlen(KEY ".")) == 0 ||
		    (there && strcmp(name, there) == 0))
			continue;
		table_report(w, d->node->place, PROBLEM_KEY,
			     "the key of a collection is _id, not '%.64s'",
			     name);
		config_problem_note(
			w->c->problems,
			"write _id, or _id.NAME for each field of an embedded _id");
	}
}

void table_fit_documents(struct table_work *w, struct table_side *s,
			 const char *table)
{
	const bool tells_before = s->schema.tells_before;
	struct table_like like = {0};

	if (s == w->sides && !table_find_like(w, &like)) {
		w->is_bad = true;
		return;
	}
	if (s != w->sides && w->sides[0].is_described)
		like = (struct table_like){.connection = w->sides[0].name,
					   .schema = w->sides[0].schema};
	else if (s != w->sides && !w->sides[0].lacks)
		return; /* The first side's problem was reported. */
	s->schema = (struct connector_schema){
		.table = table,
		.tells_before = tells_before,
		.columns = arena_zero(w->c->arena, DOCUMENT_COLUMNS_MAX,
				      sizeof(struct connector_column))};
	if (!like.connection)
		add_defaults(w, s);
	if (w->c->env->level < LEVEL_COMPLETE_LOG)
		check_key(w, s, like.connection);
	table_fit_columns(w, s, &like);
	if (like.connection)
		document_fields_name(w, s);
	/* The default columns of another collection are taken as they are. */
	if (like.connection &&
	    (s == w->sides || !traits_of(w, 0)->has_documents ||
	     like.schema.columns[0].declared))
		declare_like(w, &s->schema);
	s->is_described =
		!w->is_bad && table_take_constants(w, (size_t)(s - w->sides));
	if (s->slice.n_constants)
		table_report(
			w, s->node->place, PROBLEM_CONFLICT,
			"a collection cannot have a column with a constant; remove it");
}

/* -- the definition -------------------------------------------------------- */
static bool has_microseconds(const struct table_work *w,
			     const struct table_field *f)
{
	for (size_t i = 0; i < (w->sync->is_two_way ? w->n_sides : 1); i++) {
		const enum native_kind kind =
			w->sides[i].connection->connector->kind;
		const int digits =
			native_parse(kind, f->columns[i]->native).first;

		if (kind != NATIVE_NONE &&
		    (digits > MILLISECOND_DIGITS ||
		     (digits < 0 && kind == NATIVE_POSTGRES)))
			return true;
	}
	return false;
}

/* The type contract compares only SQL dialects, so it does not know that a
 * collection can change a value. */
static void check_loss(struct table_work *w, size_t side, size_t field,
		       Synod__Definition__Field *out)
{
	const struct table_side *s = &w->sides[side];
	const struct table_field *f = &w->fields[field];
	const struct connector_column *c = f->columns[side];
	const char *stated = stated_type(w->text, c->name);
	const bool is_date =
		(c->type == VALUE_TIMESTAMP || c->type == VALUE_DATETIME) &&
		!(stated && strcmp(stated, "string") == 0);

	if (w->c->text->is_diff)
		return;
	if (f->is_lossy && !f->is_key && (is_date || c->type == VALUE_JSON))
		out->is_lossy = true;
	if (out->is_lossy || !is_date || !has_microseconds(w, f))
		return;
	if (f->is_lossy) {
		line_add(
			w->c->plan, LINE_WARNING, of_connection(s->name),
			"column %s of %s: a BSON date has only milliseconds and a key is never truncated, "
			"so rows with microseconds become dead letters; "
			"add types: { %s: string } to store them",
			c->name, s->schema.table, c->name)
			->table = s->schema.table;
		return;
	}
	/* Fail the plan. A mere problem would make a pattern skip the table. */
	struct define_change *change = line_add(
		w->c->plan, LINE_FAILED, of_connection(s->name),
		"%s: column %s has microseconds, and a BSON date only milliseconds; "
		"set lossy: allow to truncate them, or add types: { %s: string }",
		s->schema.table, c->name, c->name);

	change->table = s->schema.table;
	change->shape =
		"columns have microseconds, and a BSON date only milliseconds; "
		"set lossy: allow to truncate them, or declare the columns as string in 'types'";
}

/* Older syncs keep their flat fields. */
static void declare_searchable(struct table_work *w,
			       Synod__Definition__Table *t)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(w->c->env->current, w->sync->name);

	if (!traits_of(w, 0)->has_documents ||
	    w->c->env->level < LEVEL_COMPLETE_LOG ||
	    (old && !old->created_level))
		return;
	for (size_t i = 1; i < w->n_sides; i++) {
		if (!w->sides[i].is_like || !traits_of(w, i)->replaces_rows)
			continue;
		table_record_side(w, i, t->sides[i]);
		for (size_t j = 0; j < w->n_fields; j++)
			if (t->fields[j]->type == VALUE_JSON &&
			    !t->fields[j]->is_key)
				t->sides[i]->declared[j]->native =
					lend(DECLARED_SEARCHABLE);
	}
}

void table_declare_documents(struct table_work *w, Synod__Definition__Table *t)
{
	declare_searchable(w, t);
	for (size_t i = 0; i < w->n_sides; i++) {
		if (!traits_of(w, i)->has_documents)
			continue;
		table_record_side(w, i, t->sides[i]);
		for (size_t j = 0; j < w->n_fields; j++) {
			t->sides[i]->declared[j]->is_stated =
				stated_type(w->text,
					    w->fields[j].columns[i]->name) !=
				NULL;
			if (t->sides[i]->is_target)
				check_loss(w, i, j, t->fields[j]);
		}
	}
}
