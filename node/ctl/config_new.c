/* synodctl config new: a definition to begin with. A sample needs no node; a
 * sync of real tables is drafted with one (draft.h), by questions or by flags.
 */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/option_tree.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/draft/draft.h"
#include "node/ctl/templates.h"
#include "node/define/define.h"
#include "proto/level.h"

static const struct column columns[] = {
	{"text", "TEXT", COLUMN_TEXT, 0},
};
SHAPE(draft, columns);

static const char shortest[] =
	"synod: 1\n"
	"connections:\n"
	"  here: { type: sqlite, path: here.db }\n"
	"  there: { type: sqlite, path: there.db }\n"
	"syncs:\n"
	"  both: { between: [here, there], tables: all }\n";

static int put_definition(struct ctl *c, const char *text)
{
	struct cell cells[] = {cell_text(text)};

	if (output_takes_text(&c->output)) {
		fputs(text, c->world->out);
		output_finish(&c->output);
	} else {
		output_begin(&c->output, columns, N_OF(columns));
		output_row(&c->output, cells);
	}
	return EXIT_DONE;
}

static int put_sample(struct ctl *c, const struct connector *kind,
		      const struct connector_known *known)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	define_sample(kind, known, out);
	fclose(out);
	int rc = put_definition(c, text);
	free(text);
	return rc;
}

/* A description that is kept only for existing definitions names its successor
 * at the end of its first line. New definitions start from that one. */
static const struct connector_known *
successor_of(const struct connector *kind, const struct connector_known *known)
{
	static const char words[] = ". Superseded by ";
	const char *at = strstr(known->text, words), *meant = NULL;
	char name[64];

	if (!at || sscanf(at + strlen(words), "%63s", name) != 1)
		return known;
	const struct connector_known *successor =
		define_known(kind, name, &meant);

	CHECK(successor);
	return successor;
}

static int put_known(struct ctl *c, const char *name)
{
	const char *meant = NULL;

	for (const struct connector *const *k = connectors_all; *k; k++) {
		const struct connector_known *known =
			define_known(*k, name, &meant);
		if (known)
			return put_sample(c, *k, successor_of(*k, known));
	}
	return ctl_usage_hint(c, "synodctl connection types",
			      "unknown built-in API '%.64s'%s", name,
			      ctl_meant(meant).text);
}

static int put_template(struct ctl *c, const char *name)
{
	char names[256] = "";

	for (const struct ctl_template *t = ctl_templates; t->name; t++) {
		const size_t len = strlen(names);

		if (strcmp(t->name, name) == 0)
			return put_definition(c, t->text);
		(void)snprintf(names + len, sizeof names - len, "%s%.32s",
			       len ? ", " : "", t->name);
	}
	return ctl_usage(c, "unknown template '%.64s'; choose one of: %s", name,
			 names);
}

/* -- by flags -------------------------------------------------------------- */

/* CONNECTION.SETTING=VALUE. What is wrong may be a password, and is not
 * repeated. */
static int take_setting(struct draft *d, const char *written)
{
	char *name = arena_strdup(&d->arena, written);
	char *value = strchr(name, '=');

	if (value)
		*value++ = '\0';
	char *setting = strrchr(name, '.');
	if (!value || !setting || strchr(name, ':'))
		return ctl_usage(
			d->c,
			"--set must have the form CONNECTION.SETTING=VALUE");
	*setting++ = '\0';
	for (size_t i = 0; i < DRAFT_SIDES; i++)
		if (strcmp(d->sides[i].name, name) == 0)
			return draft_set(d, &d->sides[i], setting, value);
	return ctl_usage(
		d->c,
		"--set: '%.64s' is not the connection named by --from or --to",
		name);
}

static int take_sides(struct draft *d)
{
	const struct ctl_options *o = &d->c->options;
	int rc = draft_address_name(d, &d->sides[0], o->source, "source");

	rc = rc ? rc : draft_address_name(d, &d->sides[1], o->to, "target");
	d->is_two_way = o->is_two_way;
	d->first = o->first;
	d->authority = o->authority;
	d->is_alone = o->is_alone;
	for (size_t i = 0; !rc && i < o->values.n; i++)
		rc = take_setting(d, o->values.list[i]);
	rc = rc ? rc : draft_check_sides(d);
	return rc ? rc : draft_name(d, o->sync);
}

static bool names_tables(const struct ctl *c)
{
	return c->n_args > 0 || c->options.is_all || c->options.file;
}

/* A table a line. */
static int tick_listed(struct draft *d, const char *path)
{
	struct config_file f;
	char *rest = NULL;
	int rc = config_file_load(d->c, path, &f);

	if (!rc && f.len > LIMIT_CONFIG_BYTES)
		rc = ctl_usage(
			d->c,
			"the list of tables exceeds the maximum size of a definition file");
	for (const char *line = rc ? NULL : strtok_r(f.text, "\r\n", &rest);
	     line && !rc; line = strtok_r(NULL, "\r\n", &rest))
		rc = draft_tick(d, line);
	config_file_clear(&f);
	return rc;
}

static int put_drafted(struct draft *d)
{
	struct ctl *c = d->c;
	int rc = c->options.file ? tick_listed(d, c->options.file) : 0;

	if (c->options.is_all)
		draft_tick_all(d);
	for (int i = 0; !rc && i < c->n_args; i++)
		rc = draft_tick(d, c->args[i]);
	for (size_t i = 0; !rc && i < c->options.rules.n; i++)
		rc = draft_rule_read(d, c->options.rules.list[i]);
	rc = rc ? rc : draft_write(d);
	if (rc)
		return rc;
	put_definition(c, d->wanted.file.text);
	output_summary(&c->output, "sync", json_string(d->name));
	output_summary_number(&c->output, "base_revision",
			      d->now.all->revision);
	output_summary(&c->output, "creates", json_boolean(d->wanted.creates));
	for (size_t i = 0; i < d->n_tables; i++)
		if (d->tables[i].is_ticked && d->tables[i].loss)
			ctl_note(c, "%s has `lossy: allow`: %s",
				 d->tables[i].pair->tables[0],
				 d->tables[i].loss);
	if (d->wanted.creates)
		ctl_note(
			c,
			"some tables are missing on one side: apply this definition with --create");
	if (d->now.all->level < LEVEL_RECOVERY)
		ctl_note(
			c,
			"the sync lacks `recovery: ask`, which requires all nodes to be upgraded; "
			"add it after the upgrade");
	if (d->is_two_way && !d->first && !d->authority)
		ctl_note(
			c,
			"if a key already exists on both sides, the row from %s wins, "
			"except in columns that have their own conflict rule; "
			"see --first and `config plan`",
			d->sides[0].name);
	return 0;
}

static int run_flags(struct draft *d)
{
	struct ctl *c = d->c;

	if (c->options.wants_choices)
		return draft_show_choices(d);
	d->counts_rows = !names_tables(c) && output_is_json(&c->output);
	int rc = take_sides(d);
	rc = rc ? rc : draft_look(d);
	if (rc)
		return rc;
	if (names_tables(c))
		return put_drafted(d);
	draft_show_tables(d);
	ctl_note(
		c,
		"to generate the definition, add table names after the flags, or use --all");
	return 0;
}

/* -- which of them --------------------------------------------------------- */

static int run_draft(struct ctl *c, bool asks)
{
	struct draft d;
	int rc = draft_open(&d, c);

	if (rc == 0) {
		rc = asks ? draft_ask(&d) : run_flags(&d);
	} else if (asks && rc == EXIT_ENVIRONMENT) {
		ctl_note(c, "%s", c->failure.text);
		ctl_note(
			c,
			"the databases cannot be inspected without a running node; "
			"printing a sample definition instead");
		c->failure = (struct ctl_failure){0};
		rc = put_definition(c, shortest);
	}
	draft_close(&d);
	return rc;
}

static int run_new(struct ctl *c)
{
	const struct ctl_options *o = &c->options;
	bool has_answers = o->source || o->to || o->is_two_way || o->sync ||
			   o->first || o->authority || o->values.n ||
			   o->rules.n || o->is_alone || names_tables(c);
	bool is_watched = c->world->is_in_tty && c->world->is_out_tty &&
			  output_is_table(&c->output);
	const int n_samples = !!o->api + !!o->template_name;

	if (has_answers + n_samples + o->wants_questions + o->wants_choices > 1)
		return ctl_usage(
			c,
			"--api, --template, --ask, "
			"--choices and the flags that describe a sync are mutually exclusive");
	if (has_answers && !(o->source && o->to))
		return ctl_usage(
			c,
			"both connections are required: use --from NAME --to NAME");
	if (o->rules.n && !names_tables(c))
		return ctl_usage(c, "--rule requires table names or --all");
	if (o->api)
		return put_known(c, o->api);
	if (o->template_name)
		return put_template(c, o->template_name);
	if (has_answers || o->wants_choices)
		return run_draft(c, false);
	if (o->wants_questions || is_watched)
		return run_draft(c, true);
	return put_definition(c, shortest);
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("api", 0, "NAME", api,
		    "print a sample definition for this built-in API"),
	OPTION_TEXT("template", 0, "NAME", template_name,
		    "print the definition of a complete integration: crm-erp, "
		    "jira-zendesk or new-hire"),
	OPTION_SWITCH("ask", 0, wants_questions,
		      "run interactively even without a terminal"),
	OPTION_SWITCH(
		"choices", 0, wants_choices,
		"list the existing connections, the connection types and the rule presets"),
	OPTION_TEXT(
		"from", 0, "NAME", source,
		"name of the source (or first) connection, or a database URL"),
	OPTION_TEXT(
		"to", 0, "NAME", to,
		"name of the target (or second) connection, or a database URL"),
	OPTION_SWITCH("both-ways", 0, is_two_way,
		      "replicate in both directions"),
	OPTION_TEXTS(
		"set", 0, "A.KEY=VALUE", values,
		"set option KEY of the new connection A, with JSON for a mapping or list; "
		"may be repeated"),
	OPTION_SWITCH("all", 0, is_all,
		      "select all compatible tables; "
		      "they are created on a side that has no tables"),
	OPTION_TEXT("file", 'f', "FILE", file,
		    "read table names from FILE, one per line; "
		    "- is standard input"),
	OPTION_TEXTS("rule", 0, "RULE", rules,
		     "conflict rule for a column, as TABLE.COLUMN=EXAMPLE; "
		     "--choices lists the presets"),
	OPTION_TEXT(
		"first", 0, "NAME", first,
		"connection whose row wins if a key already exists on both sides; "
		"the other row is kept in the conflict journal"),
	OPTION_TEXT(
		"authority", 0, "NAME", authority,
		"like --first, but the other row is kept in the repair journal"),
	OPTION_TEXT("sync", 0, "NAME", sync, "name of the new sync"),
	OPTION_SWITCH(
		"alone", 0, is_alone,
		"write only the new sync, without the active definition (useful if its databases are down)"),
	{0},
};

/* These objects are built without a table; the columns give their type. */
static const struct column draft_note_columns[] = {
	{"what", NULL, COLUMN_TEXT, 0},
	{"class", NULL, COLUMN_TEXT, 0},
	{"text", NULL, COLUMN_TEXT, 0},
	{"repair", NULL, COLUMN_TEXT, 0},
};
SHAPE(draft_note, draft_note_columns);

static const struct result_member draft_summary[] = {
	{.name = "sync", .kind = COLUMN_TEXT},
	{.name = "base_revision", .kind = COLUMN_NUMBER},
	{.name = "creates", .kind = COLUMN_BOOL},
	{.name = "notes", .rows = {&shape_draft_note}},
	{.name = "details", .schema = RESULT_ANY_OBJECTS},
	{.name = "settings", .rows = {&shape_draft_setting}},
	{.name = "examples", .rows = {&shape_draft_rule}},
	{.name = "types", .schema = RESULT_ANY_OBJECTS},
	{.name = "templates", .schema = RESULT_ANY_OBJECTS},
	{.name = "connections", .schema = "{" RESULT_ANY_OBJECT "}"},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_config_new = {
	.noun = "config",
	.verb = "new",
	.args = "[TABLE...]",
	.summary = "create a definition file",
	.detail =
		"On a terminal, this command asks for two connections, "
		"shows their tables side by side, "
		"writes a file with the active definition plus the new sync, "
		"and offers to apply it. "
		"With --from and --to it asks no questions: "
		"it lists the tables or, if you name tables, prints their definition. "
		"In both cases a node inspects the databases, which requires the admin role. "
		"The password in a URL is stored as a cluster secret. "
		"Otherwise it prints a sample definition for two SQLite files or, "
		"with --api, for a built-in API. "
		"With --template it prints a complete integration, "
		"in which you replace each FILL_IN(example) with your value.",
	.flags = flags,
	.examples =
		{"synodctl config new > stock.yaml",
		 "synodctl config new --api jira > jira.yaml",
		 "synodctl config new --from crm --to shop --both-ways",
		 "synodctl config new --from a --to b --both-ways t --rule t.n=counter"},
	.risk = RISK_READ,
	.args_max = -1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/config/new",
		  .args = "tables?",
		  .without = "ask"},
	.result = {.rows = {&shape_draft, &shape_draft_table,
			    &shape_draft_connection},
		   .summary = draft_summary},
	.group = GROUP_SETUP,
	.task = "Write a definition file",
	.order = 590,
	.run = run_new,
};
