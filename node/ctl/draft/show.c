/* What there is to choose from, for people and for programs. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/ctl/draft/draft.h"

/* -- before a look --------------------------------------------------------- */

static const struct column connection_columns[] = {
	{"name", "CONNECTION", COLUMN_TEXT, 0},
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"address", "ADDRESS", COLUMN_TEXT, 0},
};
SHAPE(draft_connection, connection_columns);
static const struct column setting_columns[] = {
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"name", "SETTING", COLUMN_TEXT, 0},
	{"default", "DEFAULT", COLUMN_TEXT, 0},
	{"required", "REQUIRED", COLUMN_BOOL, 0},
	{"secret", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(draft_setting, setting_columns);
static const struct column example_columns[] = {
	{"name", "EXAMPLE", COLUMN_TEXT, 0},
	{"needs", "ARGUMENT", COLUMN_TEXT, 0},
	{"label", "COLUMN HOLDS", COLUMN_TEXT, 0},
	{"effect", "EFFECT", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"one_way", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(draft_rule, example_columns);

static void put_settings(struct output *out, const struct connector *kind)
{
	for (const struct connector_option *o = kind->options; o->name; o++) {
		const struct cell cells[] = {
			cell_text(kind->type), cell_text(o->name),
			cell_text(o->preset), cell_bool(o->is_required),
			cell_bool(o->is_secret)};
		if (draft_is_asked(o))
			output_row(out, cells);
	}
}

static const char *const needs[] = {NULL, "side", "steps"};

/* Through a pipe there is one list, and none aside. */
static void put_plain_choices(struct draft *d)
{
	static const struct column columns[] = {
		{"kind", "KIND", COLUMN_TEXT, 0},
		{"name", "NAME", COLUMN_TEXT, 0},
		{"takes", "TAKES", COLUMN_TEXT, 0},
		{"is", "IS", COLUMN_TEXT, 0},
	};
	struct output *out = &d->c->output;

	output_begin(out, columns, N_OF(columns));
	for (size_t i = 0; i < d->now.all->n_connections; i++) {
		const Synod__Admin__ConnectionInfo *k =
			d->now.all->connections[i];
		const struct cell cells[] = {
			cell_text("connection"), cell_text(k->name),
			cell_none(),
			cell_text(draft_join(d, k->type, " ", k->address))};
		output_row(out, cells);
	}
	for (const struct connector *const *k = connectors_all; *k; k++) {
		if (!draft_is_offered(*k))
			continue;
		const char *names = "";
		for (const struct connector_option *o = (*k)->options; o->name;
		     o++)
			if (draft_is_asked(o))
				names = draft_join(
					d, names, names[0] ? " " : "", o->name);
		const struct cell cells[] = {cell_text("type"),
					     cell_text((*k)->type),
					     cell_text(names), cell_none()};
		output_row(out, cells);
	}
	for (const struct draft_example *x = draft_examples; x->name; x++) {
		const struct cell cells[] = {
			cell_text("example"), cell_text(x->name),
			cell_text(needs[x->needs]),
			cell_text(draft_join(d, x->label, ": ", x->effect))};
		output_row(out, cells);
	}
}

int draft_show_choices(struct draft *d)
{
	struct output *out = &d->c->output;

	if (out->format == OUTPUT_TSV) {
		put_plain_choices(d);
		return 0;
	}
	output_begin(out, connection_columns, N_OF(connection_columns));
	for (size_t i = 0; i < d->now.all->n_connections; i++) {
		const Synod__Admin__ConnectionInfo *k =
			d->now.all->connections[i];
		const struct cell cells[] = {cell_text(k->name),
					     cell_text(k->type),
					     cell_text(k->address)};
		output_row(out, cells);
	}
	output_flush(out);
	output_aside_begin(out, "settings", setting_columns,
			   N_OF(setting_columns));
	for (const struct connector *const *k = connectors_all; *k; k++)
		if (draft_is_offered(*k))
			put_settings(out, *k);
	output_aside_end(out);
	output_aside_begin(out, "examples", example_columns,
			   N_OF(example_columns));
	for (const struct draft_example *x = draft_examples; x->name; x++) {
		const struct cell cells[] = {
			cell_text(x->name), cell_text(needs[x->needs]),
			cell_text(x->label), cell_text(x->effect),
			cell_bool(draft_rule_is_offered(d, x))};
		output_row(out, cells);
	}
	output_aside_end(out);
	if (output_is_json(out))
		draft_forms_put(d);
	return 0;
}

/* That of a whole database would be for all its tables, also for those that
 * nobody chooses: the plan has the right one. */
static const char *repair_of(const Synod__Admin__DefineChange *x)
{
	return x->table[0] ? x->repair : "";
}

/* -- for programs ---------------------------------------------------------- */

static json_t *json_notes(const struct draft *d, const struct draft_table *t)
{
	const Synod__Admin__DefineResponse *r = t ? t->look : d->look->define;
	json_t *list = json_array();

	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *x = r->changes[i];
		if (draft_is_about(d, x, t))
			json_array_append_new(
				list, json_pack("{s:s,s:s,s:s,s:s}", "what",
						x->what, "class", x->class_name,
						"text", draft_said(x), "repair",
						repair_of(x)));
	}
	return list;
}

/* The examples that its type does not allow. */
static json_t *json_unfit(const Synod__Admin__ColumnPair *column)
{
	json_t *list = json_array();

	for (const struct draft_example *x = draft_examples; x->name; x++)
		if (!draft_rule_fits(column, x))
			json_array_append_new(list, json_string(x->name));
	return list;
}

static json_t *json_columns(struct draft *d, const struct draft_table *t)
{
	json_t *list = json_array();

	for (size_t i = 0; i < t->pair->n_columns; i++) {
		const Synod__Admin__ColumnPair *k = t->pair->columns[i];
		json_array_append_new(
			list,
			json_pack("{s:[ss],s:[ss],s:b,s:s?,s:o}", "names",
				  k->names[0], k->names[1], "types",
				  k->types[0], k->types[1], "key", k->is_key,
				  "rule", draft_rule_place(d, t, i), "unfit",
				  json_unfit(k)));
	}
	return list;
}

/* NULL: they were not counted. */
static json_t *json_row_count(const Synod__Admin__TablePair *p, size_t side)
{
	if (side >= p->n_n_rows || side >= p->n_is_estimated ||
	    p->n_rows[side] < 0)
		return NULL;
	return json_pack("{s:I,s:b}", "count", (json_int_t)p->n_rows[side],
			 "estimated", p->is_estimated[side]);
}

/* details has an item for each row. */
static void summarise_tables(struct draft *d)
{
	json_t *details = json_array();

	for (size_t i = 0; i < d->n_tables; i++) {
		const struct draft_table *t = &d->tables[i];
		json_array_append_new(
			details, json_pack("{s:[bb],s:o,s:o,s:[o?o?]}", "lacks",
					   t->pair->lacks[0], t->pair->lacks[1],
					   "columns", json_columns(d, t),
					   "notes", json_notes(d, t), "rows",
					   json_row_count(t->pair, 0),
					   json_row_count(t->pair, 1)));
	}
	output_summary(&d->c->output, "sync", json_string(d->name));
	output_summary(&d->c->output, "notes", json_notes(d, NULL));
	output_summary(&d->c->output, "details", details);
}

/* -- tables ---------------------------------------------------------------- */

void draft_show_notes(struct draft *d, const struct draft_table *t)
{
	const Synod__Admin__DefineResponse *r = t ? t->look : d->look->define;

	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *x = r->changes[i];
		if (!draft_is_about(d, x, t))
			continue;
		const char *const parts[] = {
			x->mark,       " ",
			x->what,       ", ",
			x->class_name, ": ",
			draft_said(x), repair_of(x)[0] ? "\n  fix: " : "",
			repair_of(x),  "\n"};
		for (size_t j = 0; j < N_OF(parts); j++)
			config_file_problems(d->c, parts[j]);
	}
}

static struct cell cell_of_side(const struct draft *d,
				const struct draft_table *t, size_t side)
{
	const char *name = t->pair->tables[side];

	if (output_is_json(&d->c->output))
		return cell_filled(name);
	return t->pair->lacks[side] ? cell_none()
				    : cell_filled(draft_short(name));
}

/* The titles of from and to are the names of their connections. */
static const struct column table_columns[] = {
	{"number", "#", COLUMN_NUMBER, 0},
	{"from", NULL, COLUMN_TEXT, 0},
	{"to", NULL, COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"why", "WHY", COLUMN_TEXT, COLUMN_IS_LONG | COLUMN_IS_SPARSE},
	{"may_choose", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"in_all", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(draft_table, table_columns);

void draft_show_tables(struct draft *d)
{
	static const char *const states[DRAFT__N] = {
		"fits",       "fits, but",  "needs repair",
		"to be made", "would lose", "left out"};
	/* Programs read the states; a terminal shows these. */
	static const char *const labels[DRAFT__N] = {
		"compatible",    "warning", "needs setup",
		"to be created", "lossy",   "excluded"};
	struct column *columns =
		arena_copy(&d->arena, table_columns, sizeof table_columns);
	struct output *out = &d->c->output;
	const char *const *words = output_is_table(out) ? labels : states;

	columns[1].title = d->sides[0].name;
	columns[2].title = d->sides[1].name;
	output_begin(out, columns, N_OF(table_columns));
	for (size_t i = 0; i < d->n_tables; i++) {
		const struct draft_table *t = &d->tables[i];
		const struct cell cells[] = {
			cell_number(i + 1),     cell_of_side(d, t, 0),
			cell_of_side(d, t, 1),  cell_text(words[t->state]),
			cell_text(t->why),      cell_bool(t->may_tick),
			cell_bool(t->is_in_all)};
		output_row(out, cells);
	}
	output_flush(out);
	if (output_is_json(out))
		summarise_tables(d);
	else
		draft_show_notes(d, NULL);
}

static const char *treatment_of(const struct draft_table *t, size_t column)
{
	const Synod__Admin__ColumnPair *k = t->pair->columns[column];

	if (t->rules[column].example)
		return t->rules[column].example->label;
	if (!k->names[0][0] || !k->names[1][0])
		return "not replicated";
	return k->is_key ? "key" : "";
}

/* Two of them fit into 80 columns; a name is never cut. */
static struct cell
cell_of_column(struct draft *d, const Synod__Admin__ColumnPair *k, size_t side)
{
	enum { CELL_BYTES = 30, TYPE_BYTES_MIN = 8 };
	static const char mark[] = "...";
	const char *name = k->names[side];
	char *type = arena_strdup(&d->arena, k->types[side]);
	const size_t used = strlen(name) + 1;
	size_t room = used + TYPE_BYTES_MIN < CELL_BYTES ? CELL_BYTES - used
							 : TYPE_BYTES_MIN;

	if (!name[0])
		return cell_none();
	if (strlen(type) > room) {
		room -= strlen(mark);
		while (room > 0 && (type[room] & 0xc0) == 0x80)
			room--;
		memcpy(type + room, mark, sizeof mark);
	}
	return cell_text(draft_join(d, name, " ", type));
}

void draft_show_table(struct draft *d, const struct draft_table *t)
{
	const struct column columns[] = {
		{"number", "#", COLUMN_NUMBER, 0},
		{"from", d->sides[0].name, COLUMN_TEXT, 0},
		{"to", d->sides[1].name, COLUMN_TEXT, 0},
		{"is", "IS", COLUMN_TEXT, 0},
	};
	struct output *out = &d->c->output;

	output_begin(out, arena_copy(&d->arena, columns, sizeof columns),
		     N_OF(columns));
	for (size_t i = 0; i < t->pair->n_columns; i++) {
		const Synod__Admin__ColumnPair *k = t->pair->columns[i];
		const struct cell cells[] = {
			cell_number(i + 1), cell_of_column(d, k, 0),
			cell_of_column(d, k, 1), cell_text(treatment_of(t, i))};
		output_row(out, cells);
	}
	output_flush(out);
}
