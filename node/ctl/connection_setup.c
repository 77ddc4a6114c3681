/* synodctl connection setup: what the owner of a database has to run there, as
 * one script. It is made of the findings of the plan, or of those about the
 * tables in force. */
#include "node/ctl/connection_setup.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/sql/script.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/ctl/ask_connection.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/overview.h"
#include "node/define/define.h"

/* A finding, whoever told it. */
struct item {
	const char *table, *text, *repair; /* "": none */
	unsigned labels;
	bool is_fatal;
};
/* The language of the repairs. */
struct language {
	const char *comment_prefix, *how_to_run;
};
static const struct language language_sql = {"--",
					     "Use the database's own client."};
static const struct language language_javascript = {
	"//", "It is JavaScript: mongosh URI --file SCRIPT"};
static const struct language language_shell = {
	"#", "It calls curl: ADMIN=USER:PASSWORD PASSWORD=NEW sh SCRIPT"};

struct items {
	struct item *list;
	size_t n;
	bool has_tables; /* that are made first */
	const struct language *language;
};

/* -- the script ------------------------------------------------------------ */

enum section { SECTION_NOW, SECTION_CHOICE, SECTION_HAND, SECTION_LIVE };

static enum section section_of(const struct item *i)
{
	if (i->labels & FINDING_WHEN_LIVE)
		return SECTION_LIVE;
	if (!i->repair[0] || i->labels & FINDING_BY_HAND)
		return SECTION_HAND;
	return i->labels & FINDING_CHOICE ? SECTION_CHOICE : SECTION_NOW;
}

enum { COMMENT_WIDTH = 76 };

static bool has_long_word(const char *line, size_t len)
{
	for (size_t at = 0, n; at < len; at += n + 1)
		if ((n = strcspn(line + at, " \n")) > COMMENT_WIDTH)
			return true;
	return false;
}

/* Why, over lines that fit. A line with a word that does not fit is a command
 * or a URL, which would not work if it were cut. */
static void put_comment(FILE *out, const struct items *all, const char *text)
{
	while (*text) {
		size_t len = strcspn(text, "\n");
		size_t cut = len;
		if (len > COMMENT_WIDTH && !has_long_word(text, len))
			for (cut = COMMENT_WIDTH; cut > 0 && text[cut] != ' ';)
				cut--;
		fprintf(out, "%s %.*s\n", all->language->comment_prefix,
			(int)cut, text);
		text += cut;
		text += *text == ' ' || *text == '\n';
	}
}

/* The client of MySQL takes each semicolon for the end of a statement, those
 * within a trigger, too. */
static void put_statement(FILE *out, const char *sql)
{
	size_t len = strlen(sql);
	bool is_ended = len > 0 && sql[len - 1] == ';';

	if (strstr(sql, " FOR EACH ROW ") &&
	    (!is_ended || strstr(sql, "; END IF;")))
		fprintf(out, "DELIMITER $$\n%s $$\nDELIMITER ;\n", sql);
	else
		fprintf(out, "%s%s\n", sql, is_ended ? "" : ";");
}

/* A statement that is not to be run with the others. */
static void put_commented_out(FILE *out, const struct items *all,
			      const char *sql)
{
	char *text = NULL;
	size_t len = 0;
	FILE *lines = open_memstream(&text, &len);

	CHECK(lines);
	put_statement(lines, sql);
	fclose(lines);
	for (const char *at = text; *at;) {
		size_t n = strcspn(at, "\n");
		fprintf(out, "%s %.*s\n", all->language->comment_prefix, (int)n,
			at);
		at += n + (at[n] != 0);
	}
	free(text);
}

static void put_item(FILE *out, const struct items *all, const struct item *i,
		     struct sql_script *live)
{
	if (!i->repair[0])
		return;
	if (i->labels & FINDING_BY_HAND)
		put_comment(out, all, i->repair);
	else if (!live)
		put_commented_out(out, all, i->repair);
	else if (all->language != &language_sql)
		fprintf(out, "%s\n", i->repair);
	else if (!sql_script_add(live, i->repair, out))
		put_statement(out, i->repair);
}

/* Two syncs may need the same, and a server is one for all its tables. */
static bool is_repeated_item(const struct items *all, size_t at)
{
	const struct item *a = &all->list[at];

	for (size_t i = 0; i < at; i++) {
		const struct item *b = &all->list[i];
		if (a->repair[0] ? strcmp(a->repair, b->repair) == 0
				 : strcmp(a->text, b->text) == 0)
			return true;
	}
	return false;
}

/* live: the script that runs its statements; NULL: they stand in comments. How
 * many there are. */
static size_t put_section(FILE *out, const struct items *all,
			  enum section section, const char *head,
			  struct sql_script *live)
{
	const char *why = NULL;
	size_t n = 0;

	for (size_t i = 0; i < all->n; i++) {
		const struct item *x = &all->list[i];
		/* A warning without a repair is no work of the owner's. */
		if (section_of(x) != section || is_repeated_item(all, i) ||
		    (!x->repair[0] && !x->is_fatal))
			continue;
		if (n++ == 0 && head) {
			fputc('\n', out);
			put_comment(out, all, head);
		}
		/* Said once for all tables that share it. */
		if (!why || strcmp(why, x->text) != 0) {
			fputc('\n', out);
			put_comment(out, all, x->text);
		}
		why = x->text;
		put_item(out, all, x, live);
	}
	return n;
}

/* The statements that are to be run, between the routines that they need. */
static size_t put_live(FILE *out, const struct items *all)
{
	struct sql_script *script = sql_script_new();
	char *text = NULL;
	size_t len = 0;
	FILE *body = open_memstream(&text, &len);

	CHECK(body);
	size_t n = put_section(body, all, SECTION_NOW, NULL, script);
	CHECK(fclose(body) == 0);
	sql_script_join_owners(script);
	fprintf(out, "%s%s%s", sql_script_head(script), text,
		sql_script_tail(script));
	free(text);
	sql_script_free(script);
	return n;
}

static void put_script(const char *name, const struct items *all, FILE *out)
{
	fprintf(out,
		"%s Synod setup script for %s. Run it as a database "
		"administrator.\n%s %s\n",
		all->language->comment_prefix, name,
		all->language->comment_prefix, all->language->how_to_run);
	size_t n = put_live(out, all);
	n += put_section(out, all, SECTION_HAND,
			 "== Manual steps: these cannot be done in SQL, or "
			 "need a change to the server's configuration file.",
			 NULL);
	n += put_section(out, all, SECTION_CHOICE,
			 "== Optional, review first: applications may depend "
			 "on what these statements remove.",
			 NULL);
	n += put_section(out, all, SECTION_LIVE,
			 "== Not needed in shadow mode. With `mode: live` in "
			 "the definition, this command includes these steps.",
			 NULL);
	if (all->has_tables)
		fputs("\n-- == Run the plan again after this script: some "
		      "checks need the tables.\n",
		      out);
	if (n == 0)
		fprintf(out, "%s There is nothing to do.\n",
			all->language->comment_prefix);
}

/* -- for programs ---------------------------------------------------------- */

static const struct column columns[] = {
	{"when", "WHEN", COLUMN_TEXT, 0},
	{"level", "LEVEL", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"text", "WHY", COLUMN_TEXT, 0},
	{"repair", "REPAIR", COLUMN_TEXT, 0},
};
SHAPE(setup_step, columns);

static void put_rows(struct ctl *c, const struct items *all)
{
	static const char *const when[] = {
		[SECTION_NOW] = "now",
		[SECTION_CHOICE] = "choice",
		[SECTION_HAND] = "by hand",
		[SECTION_LIVE] = "to go live",
	};

	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < all->n; i++) {
		const struct item *x = &all->list[i];
		struct cell cells[] = {
			cell_text(when[section_of(x)]),
			cell_text(x->is_fatal ? "fatal" : "warning"),
			cell_filled(x->table), cell_text(x->text),
			cell_filled(x->repair)};
		output_row(&c->output, cells);
	}
}

static void summarise_script(struct ctl *c, const struct items *all)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	put_script(c->args[0], all, out);
	CHECK(fclose(out) == 0);
	json_t *script = json_string(text);
	output_summary(&c->output, "script", script ? script : json_null());
	free(text);
}

/* -- where the findings come from ------------------------------------------ */

static const char *without_table(const char *text, const char *table)
{
	size_t len = strlen(table);

	return len > 0 && strncmp(text, table, len) == 0 && text[len] == ':'
		       ? text + len + 2
		       : text;
}

static void take_changes(const char *name,
			 const Synod__Admin__DefineResponse *r,
			 bool wants_tables, struct items *out)
{
	out->list = mem_zero(r->n_changes + 1, sizeof(out->list[0]));
	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *d = r->changes[i];
		bool is_create = strcmp(d->class_name, "create") == 0;
		if ((d->mark[0] != '!' && !d->repair[0]) ||
		    (is_create && !wants_tables) ||
		    strncmp(d->what, "connection ", 11) != 0 ||
		    strcmp(d->what + 11, name) != 0)
			continue;
		out->has_tables |= is_create;
		out->list[out->n++] = (struct item){
			.table = d->table,
			.text = without_table(d->text, d->table),
			.repair = d->repair,
			.labels = d->marks,
			.is_fatal = strcmp(d->class_name, "check failed") == 0};
	}
}

static void take_plan(const struct ctl *c, struct items *out)
{
	take_changes(c->args[0], c->response->define, c->options.is_create,
		     out);
}

void connection_setup_print(const char *name,
			    const Synod__Admin__DefineResponse *plan, FILE *out)
{
	struct items items = {.language = &language_sql};

	take_changes(name, plan, false, &items);
	if (items.n)
		put_script(name, &items, out);
	free(items.list);
}

static void take_findings(const Synod__Admin__ConnectionResponse *r,
			  struct items *out)
{
	out->list = mem_zero(r->n_findings + 1, sizeof(out->list[0]));
	for (size_t i = 0; i < r->n_findings; i++) {
		const Synod__Admin__Finding *f = r->findings[i];
		if ((f->marks & FINDING_NOTE) && !f->repair[0])
			continue;
		out->list[out->n++] = (struct item){.table = f->table,
						    .text = f->text,
						    .repair = f->repair,
						    .labels = f->marks,
						    .is_fatal = f->is_fatal};
	}
}

/* A document store is set up in mongosh, and any other system that has accounts
 * but no SQL in a shell. `file` is NULL, or a definition that may describe the
 * connection. */
static const struct language *find_language(struct ctl *c,
					    const struct config_file *file)
{
	const struct connector *connector =
		file ? config_file_connector(file, c->args[0]) : NULL;

	if (!connector) {
		struct overview o = {0};

		overview_try(c, NULL, OVERVIEW_ANYONE, &o);
		const Synod__Admin__ConnectionInfo *info =
			o.all ? overview_connection(&o, c->args[0]) : NULL;

		connector = info ? connectors_find(info->type) : NULL;
		overview_clear(&o);
	}
	if (connector && connector->traits.has_documents)
		return &language_javascript;
	return connector && connector->account && connector->kind == NATIVE_NONE
		       ? &language_shell
		       : &language_sql;
}

/* Of a definition that need not be in force yet. */
static int ask_for_findings(struct ctl *c, struct items *out)
{
	struct config_wanted w = {.creates = c->options.is_create};
	int rc = config_file_open(c, c->options.file, &w.file);

	if (rc == 0)
		out->language = find_language(c, &w.file);
	if (rc == 0)
		rc = config_plan_ask(
			c, &w, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);
	if (rc == 0)
		rc = config_plan_refused(c, &w, c->response->define);
	if (rc == 0)
		take_plan(c, out);
	config_file_clear(&w.file);
	return rc;
}

/* The revision in force, if it leaves a table out; else 0. Such a table is not
 * among those that a test looks at. */
static uint32_t find_waiting_revision(struct ctl *c)
{
	struct overview o = {0};
	uint32_t revision = 0;

	overview_try(c, NULL, OVERVIEW_ANYONE, &o);
	for (size_t i = 0; o.all && i < o.all->n_syncs; i++)
		if (o.all->syncs[i]->n_left_out)
			revision = o.all->revision;
	if (!o.all || !overview_connection(&o, c->args[0]))
		revision = 0;
	overview_clear(&o);
	return revision;
}

/* Is there a repair that lets a table join which is left out? */
static bool has_joining_repair(const struct items *all)
{
	for (size_t i = 0; i < all->n; i++)
		if ((all->list[i].labels & FINDING_UNFIT) &&
		    all->list[i].repair[0])
			return true;
	return false;
}

/* Of the definition in force. */
static int ask_in_force(struct ctl *c, struct items *out)
{
	const struct config_wanted w = {.rollback_to =
						find_waiting_revision(c)};
	int rc = 0;

	out->language = find_language(c, NULL);
	if (w.rollback_to) {
		rc = config_plan_ask(
			c, &w, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);
		if (rc == 0 && c->response->define->n_problems == 0)
			take_plan(c, out);
		if (rc || has_joining_repair(out))
			return rc;
		free(out->list);
		*out = (struct items){.language = out->language};
	}
	rc = ask_connection(c, SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST,
			    "");
	if (rc == 0)
		take_findings(c->response->connection, out);
	return rc;
}

static int run_connection_setup(struct ctl *c)
{
	struct items items = {0};
	int rc = 0;

	if (c->options.is_create && !c->options.file)
		return ctl_usage(
			c, "--create requires a definition file: add -f FILE");
	if (c->options.file)
		rc = ask_for_findings(c, &items);
	else
		rc = ask_in_force(c, &items);
	if (rc == 0 && output_is_json(&c->output)) {
		put_rows(c, &items);
		summarise_script(c, &items);
	} else if (rc == 0) {
		put_script(c->args[0], &items, c->world->out);
		output_finish(&c->output);
	}
	free(items.list);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_SWITCH("sql", 0, is_sql,
		      "print the script (the default); for MongoDB it is "
		      "JavaScript, and for OpenSearch and Elasticsearch a "
		      "shell script"),
	OPTION_TEXT("file", 'f', "FILE", file,
		    "use this definition file, which need not be applied yet"),
	OPTION_SWITCH("create", 0, is_create,
		      "with -f: also create the missing tables"),
	{0},
};

static const struct result_member setup_summary[] = {
	{.name = "script", .kind = COLUMN_TEXT},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_connection_setup = {
	.noun = "connection",
	.verb = "setup",
	.args = "NAME",
	.summary = "print the setup script for a database",
	.detail = "Prints the SQL that prepares a database for Synod, in "
		  "execution order and with comments. Statements that could "
		  "affect applications are commented out. Without -f, the "
		  "script covers the tables of the active definition; run it "
		  "again after anything that resets sequences or "
		  "auto-increment values. Run the script as an administrator "
		  "with psql, mariadb, mysql, "
		  "sqlite3, mongosh or sh. It is safe on a busy "
		  "database: it uses short lock timeouts and retries. This "
		  "command itself changes nothing.",
	.flags = flags,
	.examples =
		{"synodctl connection setup crm --sql -f stock.yaml",
		 "synodctl connection setup crm --sql --create -f stock.yaml",
		 "synodctl connection setup crm --sql | psql -d crm"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl connection list",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/connections/{name}/setup-script",
		  .args = "name",
		  .input = "definition?"},
	.result = {.rows = {&shape_setup_step}, .summary = setup_summary},
	.group = GROUP_SETUP,
	.task = "Prepare a database for Synod",
	.order = 720,
	.run = run_connection_setup,
};
