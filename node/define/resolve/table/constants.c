/* Resolves constants: columns of a one-way target that have one value in all
 * rows of a sync. The side then consists of only the rows with those values. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "node/config/nearest.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/limits.h"

/* -- compile --------------------------------------------------------------- */

/* Constants are limited to types that are written and compared consistently. */
static bool may_be_constant(enum native_kind kind, enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_TEXT ||
	       (kind != NATIVE_SQLITE &&
		(type == VALUE_UINT64 || type == VALUE_DECIMAL ||
		 type == VALUE_ENUM)) ||
	       (kind == NATIVE_POSTGRES && type == VALUE_UUID);
}

/*
 * Parses a constant. Rows are found by it, so the column must store it exactly.
 */
static int read_constant(const struct compile_column *k, const char *text,
			 struct arena *arena, struct value *out, struct err *e)
{
	const struct connector_column *c = k->column;
	const struct native native =
		native_parse(k->connector->kind, c->native);
	struct limit limit;
	const char *why;

	if (c->is_generated)
		return err_set(
			e, ERR_DATA,
			"it is a generated column; choose a writable one");
	if (text_to_value(c->type, bytes_of_text(text), arena, out, e))
		return ERR_DATA;
	return limit_of(&native, c->type, c->is_key, &limit, &why)
		       ? limit_check(&limit, out, false, e)
		       : 0;
}

static void report_missing(struct table_work *w, const struct table_side *s,
			   const struct define_constant *text)
{
	struct config_nearest near = config_nearest_init(text->column);
	char guess[96] = "";

	for (size_t i = 0; i < s->schema.n; i++)
		config_nearest_try(&near, s->schema.columns[i].name);
	if (near.best)
		snprintf(guess, sizeof guess, "did you mean '%.64s'? If not, ",
			 near.best);
	table_report(
		w, text->node->place, PROBLEM_REFERENCE,
		"column '%.64s' for the constant does not exist in table '%.64s' on '%.64s'",
		text->column, s->schema.table, s->name);
	config_problem_note(
		w->c->problems,
		"%sadd it to the table and to its primary key; "
		"config apply --create does this when it creates a missing table",
		guess);
}

/* Returns NULL if it has reported a problem. */
static Synod__Definition__Constant *
make_constant(struct table_work *w, const struct table_side *s,
	      const struct define_constant *text)
{
	struct arena *arena = w->c->arena;
	const struct connector_column *c =
		resolve_find_column(&s->schema, text->column);
	const struct compile_column column = {s->connection->connector, s->name,
					      s->schema.table, c};
	struct value_buf buf = {0};
	struct value v = {0};
	struct err e = {0};

	if (!c) {
		report_missing(w, s, text);
		return NULL;
	}
	if (!may_be_constant(column.connector->kind, c->type)) {
		table_report(
			w, text->value->place, PROBLEM_BAD_VALUE,
			"column '%.64s' on '%.64s' has a type that does not support constants",
			c->name, s->name);
		config_problem_note(
			w->c->problems,
			"change the column to an integer or text type in '%.64s' itself (ALTER TABLE), "
			"or use another column",
			s->name);
		return NULL;
	}
	if (read_constant(&column, text->value->text, arena, &v, &e)) {
		table_report(
			w, text->value->place, PROBLEM_BAD_VALUE,
			"column '%.64s' on '%.64s' cannot store the constant '%.64s'",
			c->name, s->name, text->value->text);
		config_problem_note(w->c->problems, "%.200s", e.text);
		return NULL;
	}
	Synod__Definition__Constant *out = arena_alloc(arena, sizeof *out);
	synod__definition__constant__init(out);
	out->column = lend(c->name);
	out->is_key = c->is_key || text->is_key;
	if (c->type == VALUE_ENUM)
		out->native = lend(c->native);
	value_write(&buf, &v);
	out->value = codec_lend(value_buf_end(&buf, arena));
	return out;
}

/*
 * Keeps the constants sorted, key columns first and then by name, so that
 * reordering them in the file does not change the table.
 */
static void insert_constant(Synod__Definition__Side *s,
			    Synod__Definition__Constant *c)
{
	size_t at = s->n_constants++;

	for (; at > 0; at--) {
		const Synod__Definition__Constant *other = s->constants[at - 1];

		if (other->is_key != c->is_key
			    ? other->is_key
			    : strcmp(other->column, c->column) < 0)
			break;
		s->constants[at] = s->constants[at - 1];
	}
	s->constants[at] = c;
}

/* Returns why the constant cannot be added, or NULL. */
static const char *why_refused(const struct table_work *w,
			       const Synod__Definition__Side *slice,
			       const Synod__Definition__Constant *c)
{
	if (w->c->env->level < LEVEL_SITES)
		return "a constant requires all nodes to be upgraded";
	if (slice_constant(slice, c->column))
		return "the column has two constants";
	_Static_assert(LIMIT_CONSTANTS == 4, "as the text says");
	if (slice->n_constants == LIMIT_CONSTANTS)
		return "a table can have at most four constants";
	return NULL;
}

static bool is_in_unique(const struct foreign_key *unique, const char *column)
{
	for (size_t i = 0; column && i < unique->n; i++)
		if (strcasecmp(unique->columns[i], column) == 0)
			return true;
	return false;
}

/* Is it made of the source's key and of constants? */
static bool is_key_of_slice(const struct table_work *w,
			    const struct table_side *s,
			    const struct foreign_key *unique)
{
	const struct table_side *from = &w->sides[0];
	size_t n_key = 0, n_constants = 0;

	for (size_t i = 0; i < from->schema.n; i++) {
		const struct connector_column *c = &from->schema.columns[i];

		if (c->is_key &&
		    !is_in_unique(unique, table_target_column(w, c, from->name,
							      s->name)))
			return false;
		n_key += c->is_key;
	}
	for (size_t i = 0; i < s->slice.n_constants; i++)
		n_constants +=
			is_in_unique(unique, s->slice.constants[i]->column);
	return !unique->parent_name && n_key && n_constants &&
	       n_key + n_constants == unique->n;
}

static void adopt_unique(Synod__Definition__Side *slice,
			 const struct foreign_key *unique)
{
	const size_t n = slice->n_constants;

	slice->n_constants = 0;
	for (size_t i = 0; i < n; i++) {
		Synod__Definition__Constant *c = slice->constants[i];

		c->is_key = is_in_unique(unique, c->column);
		insert_constant(slice, c);
	}
}

/*
 * If no constant is in the primary key, as in a table that generates its own,
 * looks for a unique key of the source's key and constants. Returns false if
 * the keys could not be read.
 */
static bool find_unique(struct table_work *w, struct table_side *s)
{
	if (s->slice.n_constants == 0 || s->slice.constants[0]->is_key)
		return true;
	const struct connector_look *l = compile_fetch_keys(
		w->c, s->connection, define_table_name(w->text, s->name, NULL));
	if (!l) {
		w->is_bad = true;
		return false;
	}
	for (size_t i = 0; i < l->schema.n_keys; i++)
		if (is_key_of_slice(w, s, &l->schema.keys[i])) {
			adopt_unique(&s->slice, &l->schema.keys[i]);
			break;
		}
	return true;
}

bool table_take_constants(struct table_work *w, size_t side)
{
	struct table_side *s = &w->sides[side];
	struct define_constant text = {0};
	bool is_whole = true;

	synod__definition__side__init(&s->slice);
	while (define_next_constant(w->sync, w->text, side, &text)) {
		Synod__Definition__Constant *c = make_constant(w, s, &text);
		const char *why = c ? why_refused(w, &s->slice, c) : NULL;

		if (why)
			table_report(w, text.node->place, PROBLEM_CONFLICT,
				     "%s", why);
		is_whole &= c && !why;
		if (!c || why)
			continue;
		if (!s->slice.constants)
			s->slice.constants = arena_alloc(
				w->c->arena, LIMIT_CONSTANTS * sizeof c);
		insert_constant(&s->slice, c);
	}
	slice_hide(&s->slice, &s->schema, w->c->arena);
	return is_whole && find_unique(w, s);
}

/* -- constants of a table that is created ---------------------------------- */

/* Is the value a plain integer, such as 7, but not "7" or 007? */
static bool is_number(const struct yaml_node *value, struct arena *arena)
{
	const struct bytes text = {(const uint8_t *)value->text, value->len};
	struct value v;

	return value->is_plain && (value->text[0] != '0' || value->len == 1) &&
	       text_to_value(VALUE_INT64, text, arena, &v, NULL) == 0;
}

static const char *constant_native(enum native_kind kind, bool is_number)
{
	if (is_number)
		return kind == NATIVE_SQLITE ? "INTEGER" : "bigint";
	if (kind == NATIVE_MARIADB)
		return "varchar(64) character set utf8mb4";
	return kind == NATIVE_SQLITE ? "TEXT" : "text";
}

void table_make_constants(struct table_work *w, const struct table_side *into,
			  struct connector_schema *schema,
			  Synod__Definition__Side *slice)
{
	struct arena *arena = w->c->arena;
	struct connector_column *columns = arena_alloc(
		arena, (schema->n + LIMIT_CONSTANTS) * sizeof *columns);
	struct define_constant text = {0};

	synod__definition__side__init(slice);
	slice->constants = arena_alloc(
		arena, LIMIT_CONSTANTS * sizeof slice->constants[0]);
	while (slice->n_constants < LIMIT_CONSTANTS &&
	       define_next_constant(w->sync, w->text, (size_t)(into - w->sides),
				    &text)) {
		Synod__Definition__Constant *c = arena_alloc(arena, sizeof *c);
		bool is_one = is_number(text.value, arena);

		synod__definition__constant__init(c);
		c->column = arena_strdup(arena, text.column);
		c->is_key = true;
		columns[slice->n_constants] = (struct connector_column){
			.name = c->column,
			.type = is_one ? VALUE_INT64 : VALUE_TEXT,
			.native = constant_native(
				into->connection->connector->kind, is_one),
			.is_key = true};
		slice->constants[slice->n_constants++] = c;
	}
	memcpy(columns + slice->n_constants, schema->columns,
	       schema->n * sizeof *columns);
	schema->columns = columns;
	schema->n += slice->n_constants;
}
