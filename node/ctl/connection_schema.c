/* synodctl connection schema: the tables and columns of a connection and, for
 * an API, what the system has beyond those that the definition declares. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/ask_connection.h"
#include "node/ctl/command.h"

struct schema_listing {
	struct ctl *c;
	const Synod__Admin__ConnectionResponse *response;
	const Synod__Admin__Discovery *discovery; /* never NULL */
	bool has_table;
};

/* The columns after the first N_..._PLAIN appear only if something was
 * discovered. */
enum { N_TABLE_PLAIN = 1, N_FIELD_PLAIN = 6 };

static const struct column table_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"declared", "DECLARED", COLUMN_BOOL, 0},
	{"custom", "CUSTOM", COLUMN_BOOL, 0},
	{"object", "OBJECT", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"label", "LABEL", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(connection_table, table_columns);

static const struct column field_columns[] = {
	{"name", "COLUMN", COLUMN_TEXT, 0},
	{"native", "TYPE", COLUMN_TEXT, 0},
	{"type", "SYNCED AS", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"null", "NULL", COLUMN_TEXT, 0},
	{"generated", "GENERATED", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"declared", "DECLARED", COLUMN_BOOL, 0},
	{"custom", "CUSTOM", COLUMN_BOOL, COLUMN_IS_WIDE},
	{"field", "API NAME", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"label", "LABEL", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"required", "REQUIRED", COLUMN_BOOL, 0},
	{"write", "WRITE", COLUMN_TEXT, 0},
	{"references", "REFERENCES", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"values", "VALUES", COLUMN_LIST, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"yaml", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(connection_column, field_columns);

/* -- selection ------------------------------------------------------------- */
static bool is_named(const char *arg, const char *column,
		     const Synod__Admin__Discovered *item)
{
	return strcmp(arg, column) == 0 ||
	       (item && strcmp(arg, item->name) == 0);
}

static bool is_selected(const struct ctl *c, const char *column,
			const Synod__Admin__Discovered *item)
{
	for (int i = 2; i < c->n_args; i++)
		if (is_named(c->args[i], column, item))
			return true;
	return c->n_args <= 2;
}

static bool has_column(const struct schema_listing *l, const char *arg)
{
	for (size_t i = 0; i < l->response->n_columns; i++)
		if (is_named(arg, l->response->columns[i]->name, NULL))
			return true;
	for (size_t i = 0; i < l->discovery->n_items; i++)
		if (is_named(arg, l->discovery->items[i]->column,
			     l->discovery->items[i]))
			return true;
	return false;
}

static int check_selection(const struct schema_listing *l)
{
	struct ctl *c = l->c;
	char hint[LINK_HINT_MAX];

	for (int i = 2; i < c->n_args; i++) {
		if (has_column(l, c->args[i]))
			continue;
		(void)snprintf(hint, sizeof hint,
			       "synodctl connection schema %.64s %.128s --all",
			       SHELL_Q(c->args[0]), SHELL_Q(c->args[1]));
		return ctl_error(
			c, ERR_NOTFOUND, hint,
			"column '%.64s' was not found in table '%.64s'",
			c->args[i], c->args[1]);
	}
	return 0;
}

/* NULL: the API did not report it. */
static const Synod__Admin__Discovered *item_for(const struct schema_listing *l,
						const char *declared)
{
	for (size_t i = 0; i < l->discovery->n_items; i++)
		if (strcmp(l->discovery->items[i]->declared_as, declared) == 0)
			return l->discovery->items[i];
	return NULL;
}

/* -- rows ------------------------------------------------------------------ */
static void put_table(struct output *o, const char *declared,
		      const Synod__Admin__Discovered *item)
{
	const struct cell cells[] = {
		cell_text(declared ? declared : item->name),
		cell_bool(declared != NULL),
		item ? cell_bool(item->is_custom) : cell_none(),
		cell_text(item ? item->name : NULL),
		cell_filled(item ? item->label : NULL),
	};

	output_row(o, cells);
}

static struct cell cell_yes(bool value)
{
	return cell_text(value ? "yes" : "no");
}

/* One of declared and item may be NULL. */
static void put_field(struct output *o,
		      const Synod__Admin__ColumnInfo *declared,
		      const Synod__Admin__Discovered *item)
{
	Synod__Admin__Discovered unknown;

	synod__admin__discovered__init(&unknown);
	const Synod__Admin__Discovered *api = item ? item : &unknown;
	char *values = phrase_join(api->values, api->n_values, "\n");
	const struct cell cells[] = {
		cell_text(declared ? declared->name : api->column),
		cell_text(declared && !*api->native ? declared->native
						    : api->native),
		declared ? cell_text(declared->type) : cell_filled(api->type),
		cell_yes(declared && declared->is_key),
		cell_yes(declared ? declared->is_nullable : !api->is_required),
		cell_yes(declared && declared->is_generated),
		cell_bool(declared != NULL),
		item ? cell_bool(item->is_custom) : cell_none(),
		cell_filled(api->name),
		cell_filled(api->label),
		item ? cell_bool(item->is_required) : cell_none(),
		cell_filled(api->write),
		cell_filled(api->references),
		cell_filled(values),
		cell_filled(api->yaml),
	};

	output_row(o, cells);
	free(values);
}

static void put_declared(const struct schema_listing *l)
{
	const Synod__Admin__ConnectionResponse *r = l->response;

	for (size_t i = 0; !l->has_table && i < r->n_tables; i++)
		put_table(&l->c->output, r->tables[i],
			  item_for(l, r->tables[i]));
	for (size_t i = 0; l->has_table && i < r->n_columns; i++) {
		const Synod__Admin__Discovered *item =
			item_for(l, r->columns[i]->name);

		if (is_selected(l->c, r->columns[i]->name, item))
			put_field(&l->c->output, r->columns[i], item);
	}
}

/* Returns how many there are. */
static size_t put_undeclared(const struct schema_listing *l)
{
	size_t n = 0;

	for (size_t i = 0; i < l->discovery->n_items; i++) {
		const Synod__Admin__Discovered *item = l->discovery->items[i];

		if (*item->declared_as ||
		    !is_selected(l->c, item->column, item))
			continue;
		if (l->has_table)
			put_field(&l->c->output, NULL, item);
		else
			put_table(&l->c->output, NULL, item);
		n++;
	}
	return n;
}

/* Scripts take the rows for what a sync can use, so by default the undeclared
 * ones are rows only in a table for people. */
static void put_rows(const struct schema_listing *l)
{
	struct ctl *c = l->c;
	struct output *o = &c->output;
	const struct column *columns =
		l->has_table ? field_columns : table_columns;
	const size_t n_all =
		l->has_table ? N_OF(field_columns) : N_OF(table_columns);
	const size_t n_plain = l->has_table ? N_FIELD_PLAIN : N_TABLE_PLAIN;

	output_begin(o, columns, l->discovery->n_items > 0 ? n_all : n_plain);
	put_declared(l);
	if (c->options.is_all || output_is_table(o) || c->n_args > 2 ||
	    l->discovery->is_new) {
		(void)put_undeclared(l);
	} else if (l->response->discovery) {
		output_aside_begin(o, "undeclared", columns, n_all);
		const size_t n = put_undeclared(l);

		output_aside_end(o);
		if (n > 0 && o->format != OUTPUT_JSON)
			ctl_note(
				c,
				"the system has %zu more that the definition does not declare; "
				"add --all to list them",
				n);
	}
	output_flush(o);
}

/* -- YAML and notes -------------------------------------------------------- */
/* NULL: there is nothing to declare. The caller frees it. */
static char *make_yaml(const struct schema_listing *l)
{
	const Synod__Admin__Discovery *d = l->discovery;
	bool has_lines = d->is_new;
	char *text = NULL;
	size_t len = 0;

	if (!*d->yaml)
		return NULL;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs(d->yaml, out);
	for (size_t i = 0; i < d->n_items; i++) {
		if (!*d->items[i]->yaml ||
		    !is_selected(l->c, d->items[i]->column, d->items[i]))
			continue;
		fputs(d->items[i]->yaml, out);
		has_lines = true;
	}
	CHECK(fclose(out) == 0);
	if (has_lines)
		return text;
	free(text);
	return NULL;
}

static void put_summary(const struct schema_listing *l, const char *yaml)
{
	struct output *o = &l->c->output;
	json_t *notes = json_array();

	for (size_t i = 0; i < l->discovery->n_notes; i++)
		json_array_append_new(notes,
				      output_string(l->discovery->notes[i]));
	output_summary(o, "notes", notes);
	output_summary(o, "yaml", yaml ? json_string(yaml) : NULL);
	output_summary(o, "yaml_head",
		       yaml ? json_string(l->discovery->yaml) : NULL);
}

static void tell_notes(const struct schema_listing *l)
{
	if (l->c->output.format == OUTPUT_JSON)
		return;
	for (size_t i = 0; i < l->discovery->n_notes; i++)
		ctl_note(l->c, "%s", l->discovery->notes[i]);
}

static int put_yaml_only(const struct schema_listing *l, const char *yaml)
{
	if (!yaml)
		return ctl_error(
			l->c, ERR_NOTFOUND, NULL,
			"no undeclared fields were found for table '%.64s', "
			"so there is nothing to add to the definition",
			l->c->args[1]);
	fputs(yaml, l->c->output.file);
	output_finish(&l->c->output);
	return 0;
}

static int put_listing(const struct schema_listing *l, const char *yaml)
{
	struct ctl *c = l->c;
	int rc = check_selection(l);

	if (!rc && c->options.is_yaml && !output_is_json(&c->output))
		return put_yaml_only(l, yaml);
	if (rc)
		return rc;
	put_rows(l);
	if (yaml && output_is_table(&c->output))
		fprintf(c->output.file,
			"\n"
			"To use undeclared fields in a sync, add their lines to the definition:\n\n"
			"%s",
			yaml);
	else if (!l->has_table && l->discovery->n_items > 0 &&
		 output_is_table(&c->output))
		fprintf(c->output.file,
			"\n"
			"To see an object's fields and the YAML that declares it: "
			"synodctl connection schema %s TABLE\n",
			SHELL_Q(c->args[0]));
	return 0;
}

static int run_schema(struct ctl *c)
{
	Synod__Admin__Discovery none;
	struct schema_listing l = {.c = c, .has_table = c->n_args > 1};

	if (c->options.is_yaml && !l.has_table)
		return ctl_usage(c, "--yaml needs the argument TABLE");
	int rc = ask_connection(
		c,
		l.has_table ? SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__SCHEMA
			    : SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TABLES,
		l.has_table ? c->args[1] : "");
	if (rc)
		return rc;
	synod__admin__discovery__init(&none);
	l.response = c->response->connection;
	l.discovery = l.response->discovery ? l.response->discovery : &none;
	char *yaml = make_yaml(&l);

	rc = put_listing(&l, yaml);
	if (l.response->discovery)
		put_summary(&l, yaml);
	tell_notes(&l);
	free(yaml);
	return rc;
}

static const struct ctl_flag schema_flags[] = {
	OPTION_SWITCH(
		"all", 0, is_all,
		"list an API's undeclared objects or fields in every output format"),
	OPTION_SWITCH("yaml", 0, is_yaml,
		      "print only the YAML that declares the fields"),
	{0},
};

static const struct result_member connection_schema_summary[] = {
	{.name = "undeclared",
	 .rows = {&shape_connection_table, &shape_connection_column}},
	{.name = "notes", .kind = COLUMN_LIST},
	{.name = "yaml", .kind = COLUMN_TEXT},
	{.name = "yaml_head", .kind = COLUMN_TEXT},
	{0},
};

const struct ctl_command command_connection_schema = {
	.noun = "connection",
	.verb = "schema",
	.args = "NAME [TABLE [COLUMN...]]",
	.summary = "list a connection's tables or a table's columns",
	.detail =
		"An HTTP API is also asked for the objects and fields that the definition does not declare, "
		"with their types, pick lists and references. "
		"For these, the command prints YAML to add to the connection. "
		"TABLE can be an undeclared object. "
		"If the API cannot be asked, the declared tables or columns are listed with the reason. "
		"For a MongoDB collection, the fields of a sample of its documents are listed.",
	.flags = schema_flags,
	.examples = {"synodctl connection schema crm",
		     "synodctl connection schema crm public.customer",
		     "synodctl connection schema crm Account Industry --yaml"},
	.risk = RISK_READ,
	.args_max = -1,
	.without_args = "missing argument NAME; see synodctl connection list",
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/connections/{name}/schema",
		  .args = "name table? columns?"},
	.result = {.rows = {&shape_connection_table, &shape_connection_column},
		   .summary = connection_schema_summary},
	.group = GROUP_SETUP,
	.order = 710,
	.run = run_schema,
};
