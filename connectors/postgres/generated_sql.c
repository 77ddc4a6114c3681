#include "connectors/postgres/generated_sql.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* The catalog entry that records an expression's inputs differs between server
 * versions, so they are taken from its tree. */
/* clang-format off */
static const char catalog_sql[] =
	"select a.attnum, a.attname, a.atttypid, a.atttypmod, "
		"format_type(a.atttypid, a.atttypmod), "
		"' collate ' || nullif(a.attcollation, 0)::regcollation, "
		"coalesce((select oprnamespace::regnamespace::text from pg_operator "
			"where oprname = '=' and oprleft = t.oid and oprright = t.oid "
			"and oprnamespace = t.typnamespace and t.typtype = 'b'), 'pg_catalog'), "
		"pg_get_expr(d.adbin, d.adrelid), "
		"(select string_agg(distinct m[1], ' ') "
			"from regexp_matches(d.adbin::text, ':varattno (\\d+)', 'g') m), "
		"case c.relkind when 'r' then 'only ' else '' end || c.oid::regclass "
	"from pg_class c join pg_attribute a on a.attrelid = c.oid "
	"join pg_type t on t.oid = a.atttypid "
	"left join pg_attrdef d on d.adrelid = c.oid and d.adnum = a.attnum "
		"and a.attgenerated <> '' "
	"where c.oid = $1::oid and a.attnum > 0 and not a.attisdropped";
/* clang-format on */

enum catalog_column {
	AT_NUMBER,
	AT_NAME,
	AT_TYPE_OID,
	AT_TYPE_MOD,
	AT_TYPE,
	AT_COLLATE,
	AT_EQUALS_SCHEMA,
	AT_EXPRESSION,
	AT_INPUTS,
	AT_TABLE
};

/* In the query, v.a is the array of a row from the stream, t is the table's
 * current row with that key, i has the inputs, and s says which of them t still
 * has. */
struct builder {
	const struct generated_spec *spec;
	struct arena *arena;
	struct generated_query *q;
	const PGresult *catalog;
	int *rows;      /* for each place: its row in the catalog, or -1 */
	bool *is_input; /* likewise */
	struct sql outputs, stored, inputs, same;
};

static const char *text_of(const struct builder *b, int row,
			   enum catalog_column at)
{
	return PQgetvalue(b->catalog, row, (int)at);
}

static long number_of(const struct builder *b, int row, enum catalog_column at)
{
	return strtol(text_of(b, row, at), NULL, 10);
}

/* Returns -1 if the column has been dropped. */
static int find_in_catalog(const struct builder *b,
			   const struct layout_column *c)
{
	for (int i = 0; c && i < PQntuples(b->catalog); i++)
		if (b->spec->has_numbers
			    ? number_of(b, i, AT_NUMBER) == c->column.id
			    : !strcmp(text_of(b, i, AT_NAME), c->column.name))
			return i;
	return -1;
}

static uint16_t place_of_number(const struct builder *b, long number)
{
	for (uint16_t i = 0; i < b->spec->relation->n_columns; i++)
		if (b->rows[i] >= 0 &&
		    number_of(b, b->rows[i], AT_NUMBER) == number)
			return i;
	return RELATION_NONE;
}

/* Returns false if the stream's rows lack an input. */
static bool find_inputs(struct builder *b, int row, struct generated_output *o)
{
	const char *at = text_of(b, row, AT_INPUTS);

	o->inputs = arena_zero(b->arena, strlen(at) + 1, sizeof *o->inputs);
	for (char *end = NULL; *at; at = end) {
		const uint16_t place = place_of_number(b, strtol(at, &end, 10));

		if (place == RELATION_NONE) {
			o->n_inputs = 0;
			return false;
		}
		o->inputs[o->n_inputs++] = place;
	}
	return true;
}

static void add_sent_value(struct builder *b, uint16_t place, struct sql *sql)
{
	b->q->is_sent[place] = true;
	sql_add(sql, "v.a[%d]::%s", place + 2,
		text_of(b, b->rows[place], AT_TYPE));
}

static void add_is_omitted(uint16_t place, struct sql *sql)
{
	sql_add(sql, "substr(v.a[1], %d, 1) = '%c'", place + 1,
		PGOUTPUT_UNCHANGED);
}

/* Texts are compared, because a type may have no equality or a loose one. */
static void add_input(struct builder *b, uint16_t place)
{
	const char *name = text_of(b, b->rows[place], AT_NAME);

	if (b->is_input[place])
		return;
	b->is_input[place] = true;
	pg_sql_add(&b->stored, ", x.{%s} as i%d", name, place);
	sql_add(&b->inputs, "%scase when ", b->inputs.len ? ", " : "");
	add_is_omitted(place, &b->inputs);
	sql_add(&b->inputs, " then t.i%d else ", place);
	add_sent_value(b, place, &b->inputs);
	pg_sql_add(&b->inputs, " end%s as {%s}",
		   text_of(b, b->rows[place], AT_COLLATE), name);
	sql_add(&b->same, "%s", b->same.len ? ", " : "");
	add_is_omitted(place, &b->same);
	pg_sql_add(&b->same,
		   " or (t.i%d::text collate \"C\") is not distinct from "
		   "(i.{%s}::text collate \"C\") as i%d",
		   place, name, place);
}

/* The stored value is right if the row still has these inputs. Without the row,
 * an omitted input leaves nothing to evaluate. */
static void add_evaluation(struct builder *b, int row,
			   const struct generated_output *o)
{
	sql_add(&b->outputs, ", case when t.found");
	for (size_t i = 0; i < o->n_inputs; i++) {
		add_input(b, o->inputs[i]);
		sql_add(&b->outputs, " and s.i%d", o->inputs[i]);
	}
	for (size_t i = 0; i < o->n_inputs; i++) {
		sql_add(&b->outputs, " or t.found is null and ");
		add_is_omitted(o->inputs[i], &b->outputs);
	}
	sql_add(&b->outputs,
		" then t.g%zu else (select (%s)::%s from (select i.*) x) end",
		o->field, text_of(b, row, AT_EXPRESSION),
		text_of(b, row, AT_TYPE));
}

static void add_output(struct builder *b, const struct layout_column *c)
{
	const int row = find_in_catalog(b, c);

	if (row < 0)
		return;
	if (number_of(b, row, AT_TYPE_OID) != c->type_oid ||
	    number_of(b, row, AT_TYPE_MOD) != c->type_mod) {
		b->q->is_retyped = true;
		return;
	}
	struct generated_output *o = &b->q->outputs[b->q->n_outputs++];

	o->field = c->field - 1;
	o->is_evaluated = text_of(b, row, AT_EXPRESSION)[0] &&
			  find_inputs(b, row, o) && b->spec->may_evaluate;
	pg_sql_add(&b->stored, ", x.{%s} as g%zu", text_of(b, row, AT_NAME),
		   o->field);
	if (o->is_evaluated)
		add_evaluation(b, row, o);
	else
		sql_add(&b->outputs, ", t.g%zu", o->field);
}

/* If a key column is gone, the table is about to be compared anyway. */
static void add_key_condition(struct builder *b, struct sql *sql)
{
	const Synod__Definition__Table *t = b->spec->layout->table->table;

	for (size_t i = 0; i < t->n_fields && t->fields[i]->is_key; i++) {
		const uint16_t place = b->spec->use->match.places[i];
		const int row = place < TRACKER_NULL ? b->rows[place] : -1;

		sql_add(sql, "%s", i ? " and " : " where ");
		if (row < 0) {
			sql_add(sql, "false");
			continue;
		}
		pg_sql_add(sql, "x.{%s} operator(%s.=) ",
			   text_of(b, row, AT_NAME),
			   text_of(b, row, AT_EQUALS_SCHEMA));
		add_sent_value(b, place, sql);
	}
}

/* OFFSET 0 has each value parsed once, however many expressions use it. */
static const char *finish_query(struct builder *b)
{
	struct sql sql = {0};

	sql_add(&sql,
		"select pg_current_snapshot(), t.found%s "
		"from unnest($1::text[]) with ordinality u (r, n) "
		"cross join lateral (select u.r::text[] as a offset 0) v "
		"left join lateral (select true as found%s from %s x",
		b->outputs.text, b->stored.text, text_of(b, 0, AT_TABLE));
	add_key_condition(b, &sql);
	sql_add(&sql,
		" limit 1) t on true, "
		"lateral (select %s offset 0) i, "
		"lateral (select %s offset 0) s order by u.n",
		b->inputs.len ? b->inputs.text : "",
		b->same.len ? b->same.text : "");
	return sql_finish(&sql, b->arena);
}

bool pg_generated_is_omitted(const struct relation_use *use,
			     const struct layout_column *c)
{
	return c->column.is_generated && c->field &&
	       use->match.places[c->field - 1] == TRACKER_ABSENT;
}

int pg_generated_plan(struct session *s, const struct generated_spec *spec,
		      struct arena *arena, struct generated_query *out,
		      struct err *e)
{
	const struct relation *r = spec->relation;
	const struct layout *l = spec->layout;
	PGresult *catalog = NULL;
	const int rc = pg_session_look(s, catalog_sql, r->oid, &catalog, e);

	if (rc)
		return rc;
	struct builder b = {
		.spec = spec,
		.arena = arena,
		.q = out,
		.catalog = catalog,
		.rows = arena_zero(arena, r->n_columns + 1U, sizeof(int)),
		.is_input = arena_zero(arena, r->n_columns + 1U, sizeof(bool))};

	*out = (struct generated_query){
		.outputs = arena_zero(arena, l->n, sizeof *out->outputs),
		.is_sent = arena_zero(arena, r->n_columns + 1U, sizeof(bool))};
	for (size_t i = 0; i < r->n_columns; i++)
		b.rows[i] =
			find_in_catalog(&b, layout_find(l, r->columns[i].name));
	for (size_t i = 0; i < l->n; i++)
		if (pg_generated_is_omitted(spec->use, &l->columns[i]))
			add_output(&b, &l->columns[i]);
	if (out->n_outputs)
		out->sql = finish_query(&b);
	sql_free(&b.outputs);
	sql_free(&b.stored);
	sql_free(&b.inputs);
	sql_free(&b.same);
	PQclear(catalog);
	return 0;
}

static void put_text(struct value_buf *array, const char *text)
{
	value_buf_put(array, text, strlen(text));
}

/* It is quoted for both arrays. */
static void put_element(struct value_buf *array, struct bytes text)
{
	size_t from = 0;

	put_text(array, ",\\\"");
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] != '"' && text.data[i] != '\\')
			continue;
		value_buf_put(array, text.data + from, i - from);
		put_text(array, "\\\\\\");
		from = i;
	}
	value_buf_put(array, text.data + from, text.len - from);
	put_text(array, "\\\"");
}

void pg_generated_add_row(const struct generated_query *q,
			  const struct pgoutput_value *values, size_t n,
			  struct value_buf *array)
{
	put_text(array, "\"{");
	for (size_t i = 0; i < n; i++)
		value_buf_put(array, &(char){(char)values[i].kind}, 1);
	for (size_t i = 0; i < n; i++)
		if (q->is_sent[i] && values[i].kind == PGOUTPUT_TEXT)
			put_element(array, values[i].text);
		else
			put_text(array, ",NULL");
	put_text(array, "}\"");
}
