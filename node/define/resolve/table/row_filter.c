/* Binds the comparisons of `where` and `holds` to fields, and converts their
 * literals to the fields' types. */
#include <string.h>
#include <strings.h>

#include "connectors/common/table/mapping.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/value/text.h"
#include "node/config/nearest.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/codec.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* The condition that is being compiled. */
struct work {
	struct compile *c;
	const struct define_condition *from;
	const Synod__Definition__Table *table;
	Synod__Definition__Side *side;
	/* The table in the form that is compared: the side's own, or the log's.
	 */
	const Synod__Definition__Table *form;
	bool is_bad;
};

/* The sides are in the same order as the sync's members. */
static Synod__Definition__Side *side_named(const Synod__Definition__Table *t,
					   const struct define_sync *s,
					   const char *connection)
{
	for (size_t i = 0; i < s->n_members; i++)
		if (strcmp(s->members[i].text, connection) == 0)
			return t->sides[i];
	return NULL;
}

/* Does the literal suit the field's type? A Boolean also accepts a number. */
static bool is_literal_of(const struct where *w, enum value_type type)
{
	bool is_number = type == VALUE_INT64 || type == VALUE_UINT64 ||
			 type == VALUE_DECIMAL || type == VALUE_F32 ||
			 type == VALUE_F64;
	if (type == VALUE_NATIVE)
		return true;
	if (type == VALUE_BOOL)
		return w->kind == WHERE_BOOL || w->kind == WHERE_NUMBER;
	return w->kind == (is_number ? WHERE_NUMBER : WHERE_TEXT);
}

static const char *literal_kind(enum where_literal kind)
{
	return kind == WHERE_TEXT     ? "a string"
	       : kind == WHERE_NUMBER ? "a number"
				      : "a boolean";
}

static void encode_literal(struct work *w, const struct where *from,
			   const Synod__Definition__Field *field,
			   struct value_buf *buf)
{
	struct compile *c = w->c;
	struct config_place place =
		define_place(w->from->node, from->literal_at);
	enum value_type type = (enum value_type)field->type;
	struct value value = {0};
	struct err e = {0};
	if (!is_literal_of(from, type)) {
		config_problem_add(c->problems, place, PROBLEM_BAD_VALUE,
				   "column '%.64s' is %s, not %s", from->column,
				   value_type_name(type),
				   literal_kind(from->kind));
		config_problem_note(
			c->problems,
			"put strings, dates and times in single quotes, and write numbers without quotes");
		w->is_bad = true;
		return;
	}
	if (text_to_value(type, bytes_of_text(from->literal), c->arena, &value,
			  &e)) {
		config_problem_add(c->problems, place, PROBLEM_BAD_VALUE,
				   "'%.64s' is not a valid %s: %.200s",
				   from->literal, value_type_name(type),
				   e.text);
		w->is_bad = true;
		return;
	}
	value_write(buf, &value);
}

static void encode_literals(struct work *w, const struct where *from,
			    Synod__Definition__Comparison *out)
{
	struct value_buf buf = {0};

	for (; from && !w->is_bad; from = from->more)
		encode_literal(w, from, w->form->fields[out->field], &buf);
	out->value = codec_lend(value_buf_end(&buf, w->c->arena));
}

static void report_column(struct work *w, const char *column, size_t at)
{
	const char *side = w->from->connection; /* NULL for a command */
	struct config_nearest near = config_nearest_init(column);
	for (size_t i = 0; i < w->side->n_columns; i++)
		config_nearest_try(&near, w->side->columns[i]);
	config_problem_add(w->c->problems, define_place(w->from->node, at),
			   PROBLEM_REFERENCE,
			   "'%.64s' is not a field of this table%s%.64s%s",
			   column, side ? " on '" : "", side ? side : "",
			   side ? "'" : "");
	config_problem_guess(w->c->problems, near.best,
			     "a condition can only use synced columns; "
			     "correct the name, or sync that column");
	w->is_bad = true;
}

/*
 * Finds a column's field, or returns SIZE_MAX. A former name takes precedence,
 * as in row_names.c.
 */
static size_t find_field(const Synod__Definition__Side *s, const char *column,
			 int (*compare)(const char *, const char *))
{
	for (size_t i = 0; i < s->n_columns; i++)
		if (s->columns[i][0] &&
		    reshape_was_called(lookup_altered(s, i), column))
			return i;
	for (size_t i = 0; i < s->n_columns; i++)
		if (compare(s->columns[i], column) == 0)
			return i;
	return SIZE_MAX;
}

static void compile_comparison(struct work *w, const struct where *from,
			       Synod__Definition__Comparison *out)
{
	synod__definition__comparison__init(out);
	out->op = from->op;
	out->is_or = from->is_or;
	const size_t field = find_field(w->side, from->column, strcasecmp);

	if (field == SIZE_MAX) {
		report_column(w, from->column, from->column_at);
		return;
	}
	out->field = (uint32_t)field;
	if (from->kind != WHERE_NONE)
		encode_literals(w, from, out);
}

/*
 * Records a field that a filter expression reads as an ASKED comparison, so
 * that sources capture it as they do for ordinary comparisons.
 */
static void take_asked(void *ctx, struct bytes name, size_t at)
{
	struct work *w = ctx;
	Synod__Definition__Side *s = w->side;
	const char *column = arena_text(w->c->arena, name.data, name.len);
	const size_t field = find_field(s, column, strcmp);

	if (field == SIZE_MAX) {
		report_column(w, column, at);
		return;
	}
	for (size_t i = 0; i < s->n_where; i++)
		if (s->where[i]->field == field)
			return;
	if (s->n_where == LIMIT_COMPARISONS) {
		w->is_bad = true;
		config_problem_add(
			w->c->problems, define_place(w->from->node, at),
			PROBLEM_LIMIT,
			"a condition uses more than %d fields; simplify it",
			LIMIT_COMPARISONS);
		return;
	}
	Synod__Definition__Comparison *c = arena_alloc(w->c->arena, sizeof *c);
	synod__definition__comparison__init(c);
	c->op = SYNOD__DEFINITION__COMPARISON__OP__ASKED;
	c->field = (uint32_t)field;
	s->where[s->n_where++] = c;
}

static void compile_script(struct work *w)
{
	const char *text = w->from->node->text;
	w->side->condition = lend(text);
	w->side->where = arena_alloc(
		w->c->arena, LIMIT_COMPARISONS * sizeof(w->side->where[0]));
	(void)script_asks(text, take_asked, w, NULL, NULL);
}

static Synod__Definition__Comparison **compile_comparisons(struct work *w)
{
	const struct define_condition *k = w->from;
	Synod__Definition__Comparison **list =
		arena_alloc(w->c->arena, k->n * sizeof(list[0]));

	for (size_t i = 0; i < k->n; i++) {
		list[i] = arena_alloc(w->c->arena, sizeof(*list[i]));
		compile_comparison(w, &k->list[i], list[i]);
	}
	return list;
}

static void compile_condition(struct work *w, bool keeps_left)
{
	w->side->keeps_left = keeps_left;
	if (w->from->is_script) {
		compile_script(w);
		return;
	}
	w->form = mapping_raw(w->table, w->side, w->c->arena);
	w->side->where = compile_comparisons(w);
	w->side->n_where = w->from->n;
}

/*
 * `holds` is evaluated on the rows of every side, so its columns must not be
 * transformed by an expression.
 */
static void check_unmapped(struct work *w)
{
	for (size_t i = 0; i < w->side->n_holds && !w->is_bad; i++) {
		const struct where *from = &w->from->list[i];

		if (!lookup_is_mapped(w->table, w->side->holds[i]->field))
			continue;
		config_problem_add(w->c->problems,
				   define_place(w->from->node, from->column_at),
				   PROBLEM_CONFLICT,
				   "'%.64s' is transformed by an expression",
				   from->column);
		config_problem_note(
			w->c->problems,
			"`holds` can only use columns that have the same value on all sides");
		w->is_bad = true;
	}
}

static bool compile_holds(struct compile *c, const struct define_sync *s,
			  const struct define_where *holds,
			  Synod__Definition__Table *t)
{
	bool is_good = true;

	for (size_t i = 0; i < holds->n_conditions; i++) {
		struct work w = {.c = c,
				 .from = &holds->conditions[i],
				 .table = t,
				 .form = t};

		w.side = side_named(t, s, w.from->connection);
		if (!w.side)
			continue;
		w.side->holds = compile_comparisons(&w);
		w.side->n_holds = w.from->n;
		check_unmapped(&w);
		is_good &= !w.is_bad;
	}
	return is_good;
}

/*
 * A `where` on several of three or more sides is usually meant to be `holds`.
 */
static void warn_of_where(struct compile *c, const struct define_sync *s,
			  const struct define_table *text,
			  const Synod__Definition__Table *t)
{
	if (!s->is_two_way || s->n_members < 3 ||
	    text->where.n_conditions < 2 || text->holds.n_conditions)
		return;
	line_add(
		c->plan, LINE_WARNING, of_table(c->plan, s->name, t->name),
		"`where` filters the rows that a side sends, so each side still receives all rows%s; "
		"to give each side only its own rows, use `holds` instead",
		text->where.on_leave == LEAVE_KEEP
			? ""
			: ", and a row that stops matching is deleted on all other sides");
}

bool resolve_row_filters(struct compile *c, const struct define_sync *s,
			 const struct define_table *text,
			 Synod__Definition__Table *t)
{
	const struct define_where *where = &text->where;
	bool is_good = compile_holds(c, s, &text->holds, t);
	for (size_t i = 0; i < where->n_conditions; i++) {
		struct work w = {
			.c = c, .from = &where->conditions[i], .table = t};
		w.side = side_named(t, s, w.from->connection);
		if (w.side)
			compile_condition(&w, where->on_leave == LEAVE_KEEP);
		is_good &= !w.is_bad;
	}
	warn_of_where(c, s, text, t);
	return is_good;
}

/* -- the filter of a command ----------------------------------------------- */
static int compile_filter(struct work *w, struct define_condition *from,
			  struct err *e)
{
	struct config_problems *problems = w->c->problems;
	struct where_text parsed = {0};
	struct err why = {0};

	if (parse_filter_expression(problems, from->node)) {
		compile_script(w);
	} else if (where_parse(from->node->text, w->c->arena, &parsed, &why)) {
		return err_set(
			e, ERR_INVALID,
			"could not parse the condition: %.200s; "
			"write comparisons such as country = 'DE' and total >= 100",
			why.text);
	} else {
		from->list = parsed.list;
		from->n = parsed.n;
		w->side->where = compile_comparisons(w);
		w->side->n_where = parsed.n;
	}
	if (problems->n == 0)
		return 0;
	const struct config_problem *first = &problems->items[0];

	return err_set(e, ERR_INVALID, "%s%s%s", first->text,
		       first->note ? "; " : "", first->note ? first->note : "");
}

int where_compile(const char *text, const Synod__Definition__Table *t,
		  struct arena *arena, Synod__Definition__Side *out,
		  struct err *e)
{
	const struct yaml_node node = {
		.kind = TREE_TEXT, .text = text, .len = strlen(text)};
	struct define_condition from = {.node = &node};
	struct config_problems problems;
	struct compile c = {.problems = &problems, .arena = arena};
	struct work w = {
		.c = &c, .from = &from, .table = t, .side = out, .form = t};

	synod__definition__side__init(out);
	out->n_columns = t->n_fields;
	out->columns = arena_zero(arena, t->n_fields + 1, sizeof(char *));
	for (size_t i = 0; i < t->n_fields; i++)
		out->columns[i] = t->fields[i]->is_retired ? lend("")
							   : t->fields[i]->name;
	config_problems_init(&problems);
	const int rc = compile_filter(&w, &from, e);

	config_problems_clear(&problems);
	return rc;
}
