/* synodctl config: definitions, looked at. What changes them: config_apply.c */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/config/combine.h"
#include "node/config/yaml_tree.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/overview.h"

enum { COUNT_DEFAULT = 20 };

/* -- validate -------------------------------------------------------------- */

static const struct column validate_columns[] = {
	{"file", "FILE", COLUMN_TEXT, 0},
	{"connections", "CONNECTIONS", COLUMN_NUMBER, 0},
	{"syncs", "SYNCS", COLUMN_NUMBER, 0},
	{"tables", "TABLES", COLUMN_NUMBER, 0},
};
SHAPE(validation, validate_columns);

/* What `config new` leaves for a person to fill in, outside of comments. */
static int refuse_unfilled(struct ctl *c, const struct config_file *f)
{
	static const char mark[] = "CHANGE-ME";
	const size_t len = sizeof mark - 1;
	bool is_comment = false;
	size_t line = 1;

	for (size_t i = 0; i + len <= f->len; i++) {
		const char *at = f->text + i;
		if (*at == '\n') {
			line++;
			is_comment = false;
		}
		is_comment |= *at == '#' && (i == 0 || strchr(" \t\n", at[-1]));
		if (!is_comment && memcmp(at, mark, len) == 0)
			return ctl_error(
				c, ERR_INVALID,
				"replace the placeholder with your own value",
				"%.200s:%zu: the placeholder %s has not been "
				"replaced",
				f->name, line, mark);
	}
	return 0;
}

static json_t *outline_place(struct config_place place)
{
	return json_pack("[i,i]", (int)place.line, (int)place.column);
}

/* NOLINTNEXTLINE(misc-no-recursion): yaml_tree_read limits the depth. */
static json_t *outline_node(const struct yaml_node *n)
{
	json_t *out = json_pack("{s:o}", "start", outline_place(n->place));

	if (n->kind == TREE_TEXT) {
		json_object_set_new(out, "end", outline_place(n->end));
		json_object_set_new(out, "text", json_string(n->text));
		if (n->value)
			json_object_set_new(out, "value",
					    outline_node(n->value));
		return out;
	}
	json_t *children = json_array();

	for (const struct yaml_node *m = n->first; m; m = m->next)
		json_array_append_new(children, outline_node(m));
	json_object_set_new(out, n->kind == TREE_LIST ? "items" : "keys",
			    children);
	return out;
}

/* Lets a program edit the text in place without a YAML parser of its own. */
static void put_outline(struct ctl *c, const struct config_file *f)
{
	struct config_problems problems;
	struct yaml_tree tree;

	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(f->text), &problems);
	const struct yaml_node *syncs = yaml_tree_key(tree.root, "syncs");

	output_summary(&c->output, "outline",
		       syncs ? outline_node(syncs->value) : json_null());
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
}

static int run_validate(struct ctl *c)
{
	struct config_file f;
	int rc = config_file_read(c, &f);
	if (rc == 0)
		rc = refuse_unfilled(c, &f);
	if (rc == 0) {
		struct cell cells[] = {
			cell_text(f.name), cell_number(f.n_connections),
			cell_number(f.n_syncs), cell_number(f.n_tables)};
		output_begin(&c->output, validate_columns,
			     N_OF(validate_columns));
		output_row(&c->output, cells);
		if (c->options.wants_outline)
			put_outline(c, &f);
		ctl_note(c,
			 "%s is valid; to check it against the databases, run: "
			 "synodctl config plan -f %s",
			 f.name, f.name);
	}
	config_file_clear(&f);
	return rc;
}

static const struct ctl_flag file_flags[] = {
	OPTION_DEFINITION,
	OPTION_SWITCH("outline", 0, wants_outline,
		      "with -o json: also print the keys and values under "
		      "`syncs` with their lines and columns, for editors"),
	{0},
};

static const struct result_member validate_summary[] = {
	{.name = "outline",
	 .schema = "{" RESULT_ANY_OBJECT ",'nullable':true}"},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_config_validate = {
	.noun = "config",
	.verb = "validate",
	.args = "[FILE]",
	.summary = "check a definition file for errors, offline",
	.detail = "Reports all errors in the file at once. Tables, columns, "
		  "types and privileges are not checked, because that requires "
		  "the databases; use `config plan` for those.",
	.flags = file_flags,
	.examples = {"synodctl config validate stock.yaml",
		     "synodctl config validate -f - < stock.yaml"},
	.risk = RISK_READ,
	.args_max = 1,
	.is_offline = true,
	.route = {.method = "POST",
		  .path = "/config/validate",
		  .input = "definition"},
	.result = {.rows = {&shape_validation}, .summary = validate_summary},
	.group = GROUP_SETUP,
	.order = 610,
	.run = run_validate,
};

/* -- history, export ------------------------------------------------------- */

static int ask_revisions(struct ctl *c,
			 const Synod__Admin__RevisionsRequest *body)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_REVISIONS,
		.otherwise = "not a revision history"};

	return ctl_ask(c, &body->base, &due);
}

static const struct column history_columns[] = {
	{"revision", "REV", COLUMN_NUMBER, 0},
	{"time", "WHEN", COLUMN_TIME, 0},
	{"author", "WHO", COLUMN_TEXT, 0},
	{"connections", "CONNECTIONS", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"syncs", "SYNCS", COLUMN_NUMBER, 0},
	{"change", "CHANGE", COLUMN_TEXT, 0},
	{"message", "MESSAGE", COLUMN_TEXT, COLUMN_IS_LONG},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"text", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(revision, history_columns);

static void put_revision_row(struct ctl *c, const Synod__Admin__RevisionInfo *r)
{
	struct cell cells[] = {
		cell_number(r->revision), cell_number((uint64_t)r->time_us),
		cell_text(r->author),     cell_number(r->n_connections),
		cell_number(r->n_syncs),  cell_text(r->change),
		cell_filled(r->message),  cell_number(r->index),
		cell_filled(r->text),
	};
	output_row(&c->output, cells);
}

static int run_history(struct ctl *c)
{
	Synod__Admin__RevisionsRequest body =
		SYNOD__ADMIN__REVISIONS_REQUEST__INIT;
	body.count = c->options.count == 0 ? COUNT_DEFAULT
		     : c->options.count < LIMIT_REVISIONS
			     ? (uint32_t)c->options.count
			     : LIMIT_REVISIONS;
	int rc = ask_revisions(c, &body);
	if (rc)
		return rc;

	const Synod__Admin__RevisionsResponse *r = c->response->revisions;
	output_begin(&c->output, history_columns, N_OF(history_columns));
	for (size_t i = 0; i < r->n_revisions; i++)
		put_revision_row(c, r->revisions[i]);
	if (r->n_revisions == 0)
		ctl_note(c, "no definition has been applied yet; apply one "
			    "with synodctl config apply -f FILE");
	return 0;
}

static const struct ctl_flag history_flags[] = {
	OPTION_COUNT("number of revisions to show (default: the newest 20)"),
	{0},
};

const struct ctl_command command_config_history = {
	.noun = "config",
	.verb = "history",
	.args = "",
	.summary = "list the revisions of the definition",
	.flags = history_flags,
	.examples = {"synodctl config history",
		     "synodctl config history -n 100 -o json"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/config/revisions",
		  .paging = {.key = "revision"}},
	.result = {.rows = {&shape_revision}},
	.group = GROUP_SETUP,
	.order = 650,
	.run = run_history,
};

int config_ask_active(struct ctl *c, uint32_t *revision)
{
	Synod__Admin__RevisionsRequest body =
		SYNOD__ADMIN__REVISIONS_REQUEST__INIT;

	body.count = 1;
	int rc = ask_revisions(c, &body);
	if (rc)
		return rc;
	const Synod__Admin__RevisionsResponse *r = c->response->revisions;
	*revision = r->n_revisions ? r->revisions[0]->revision : 0;
	return 0;
}

int config_ask_text(struct ctl *c, uint32_t revision, const char **text)
{
	Synod__Admin__RevisionsRequest body =
		SYNOD__ADMIN__REVISIONS_REQUEST__INIT;

	body.count = 1;
	body.with_text = true;
	body.revision = revision;
	int rc = ask_revisions(c, &body);
	if (rc)
		return rc;
	const Synod__Admin__RevisionsResponse *r = c->response->revisions;
	*text = r->n_revisions ? r->revisions[0]->text : NULL;
	return 0;
}

int config_ask_kept_text(struct ctl *c, uint32_t *revision, const char **text)
{
	Synod__Admin__RevisionsRequest all =
		SYNOD__ADMIN__REVISIONS_REQUEST__INIT;
	int rc;

	all.count = UINT32_MAX;
	while (!(rc = config_ask_text(c, *revision, text)) && !*text &&
	       !(rc = ask_revisions(c, &all))) {
		const Synod__Admin__RevisionsResponse *r =
			c->response->revisions;
		size_t i = 0;

		while (i < r->n_revisions &&
		       r->revisions[i]->revision >= *revision)
			i++;
		if (i == r->n_revisions)
			break;
		*revision = r->revisions[i]->revision;
	}
	return rc;
}

/* All that are kept, from this one back. 0, or the exit code. */
static int read_texts(struct ctl *c, uint32_t newest, struct config_combine *m)
{
	for (uint32_t revision = newest; revision; revision--) {
		const char *text = NULL;
		int rc = config_ask_kept_text(c, &revision, &text);
		if (rc || !text)
			return rc;
		config_combine_add(m, text);
	}
	return 0;
}

/* 0, or the exit code: a part of it would be taken for the whole. */
static int fail_lost_text(struct ctl *c, const char *section, const char *name)
{
	return ctl_error(c, ERR_NOTFOUND,
			 "apply a definition file that contains it again",
			 "%s.%s is active, but its definition is older than "
			 "the %d retained revisions",
			 section, name, LIMIT_REVISIONS);
}

static int take_declared(struct ctl *c, struct config_combine *m,
			 const char *section, const char *name)
{
	return config_combine_take(m, section, name)
		       ? 0
		       : fail_lost_text(c, section, name);
}

int config_ask_sync_text(struct ctl *c, uint32_t revision, const char *sync,
			 char **text)
{
	struct config_combine *m = config_combine_new();
	int rc = read_texts(c, revision, m);

	if (rc == 0)
		rc = take_declared(c, m, "syncs", sync);
	const char *script = rc ? NULL : config_combine_take_scripts(m);

	if (script)
		rc = fail_lost_text(c, "scripts", script);
	if (rc == 0)
		*text = config_combine_into(m, "synod: 1\n");
	config_combine_free(m);
	return rc;
}

/* The caller frees it. */
static char *print_combined(struct config_combine *m)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	config_combine_print(m, out);
	CHECK(fclose(out) == 0);
	return text;
}

static const struct column combined_columns[] = {
	{"revision", "REV", COLUMN_NUMBER, 0},
	{"text", "TEXT", COLUMN_TEXT, 0},
};
SHAPE(combined_definition, combined_columns);

static int show_combined(struct ctl *c, uint32_t revision,
			 struct config_combine *m)
{
	const char *newest = NULL;
	const int rc = c->options.is_complete
			       ? config_ask_text(c, revision, &newest)
			       : 0;

	if (rc)
		return rc;
	char *text =
		newest ? config_combine_into(m, newest) : print_combined(m);

	if (output_takes_text(&c->output)) {
		fputs(text, c->world->out);
		output_finish(&c->output);
	} else {
		struct cell cells[] = {cell_number(revision), cell_text(text)};
		output_begin(&c->output, combined_columns,
			     N_OF(combined_columns));
		output_row(&c->output, cells);
	}
	free(text);
	return 0;
}

static int take_active(struct ctl *c, struct config_combine *m,
		       const char *section, const char *name)
{
	return config_combine_take_active(m, section, name)
		       ? 0
		       : fail_lost_text(c, section, name);
}

static int export_all(struct ctl *c, const Synod__Admin__OverviewResponse *all)
{
	if (all->revision == 0)
		return ctl_error(c, ERR_NOTFOUND, "synodctl config history",
				 "no definition has been applied yet; apply "
				 "one with synodctl config apply -f FILE");
	struct config_combine *m = config_combine_new();
	int rc = read_texts(c, all->revision, m);
	for (size_t i = 0; rc == 0 && i < all->n_connections; i++)
		rc = take_active(c, m, "connections",
				 all->connections[i]->name);
	for (size_t i = 0; rc == 0 && i < all->n_syncs; i++)
		rc = take_active(c, m, "syncs", all->syncs[i]->name);
	const char *script = rc ? NULL : config_combine_take_scripts(m);
	if (script)
		rc = fail_lost_text(c, "scripts", script);
	if (rc == 0)
		rc = show_combined(c, all->revision, m);
	config_combine_free(m);
	return rc;
}

static int run_export_all(struct ctl *c)
{
	struct overview o;
	if (c->n_args > 0)
		return ctl_usage(c,
				 "%s exports the current definition and "
				 "cannot be combined with a revision",
				 c->options.is_all ? "--all" : "--complete");
	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);
	if (rc == 0)
		rc = export_all(c, o.all);
	overview_clear(&o);
	return rc;
}

static int run_export(struct ctl *c)
{
	Synod__Admin__RevisionsRequest body =
		SYNOD__ADMIN__REVISIONS_REQUEST__INIT;
	if (c->options.is_all || c->options.is_complete)
		return run_export_all(c);
	if (c->n_args > 0 && act_revision(c, &body.revision))
		return EXIT_USAGE;
	body.count = 1;
	body.with_text = true;
	int rc = ask_revisions(c, &body);
	if (rc)
		return rc;

	const Synod__Admin__RevisionsResponse *r = c->response->revisions;
	if (r->n_revisions == 0)
		return ctl_error(
			c, ERR_NOTFOUND, "synodctl config history", "%s",
			body.revision
				? "the revision does not exist or is no "
				  "longer retained"
				: "no definition has been applied yet; apply "
				  "one with synodctl config apply -f FILE");
	if (output_takes_text(&c->output)) {
		fputs(r->revisions[0]->text, c->world->out);
		output_finish(&c->output);
	} else {
		output_begin(&c->output, history_columns,
			     N_OF(history_columns));
		put_revision_row(c, r->revisions[0]);
	}
	return 0;
}

static const struct ctl_flag export_flags[] = {
	OPTION_SWITCH("all", 0, is_all,
		      "export all active connections and syncs as one file, "
		      "without comments"),
	OPTION_SWITCH("complete", 0, is_complete,
		      "like --all, but keep the newest file as it was written, "
		      "with its comments, and add what it omits"),
	{0},
};

const struct ctl_command command_config_export = {
	.noun = "config",
	.verb = "export",
	.args = "[REVISION]",
	.summary = "print the definition file of a revision",
	.detail = "Prints the file as it was applied, by default that of the "
		  "newest revision. If that revision was applied without "
		  "--prune, connections and syncs from earlier revisions may "
		  "still be active; --all includes them.",
	.flags = export_flags,
	.examples = {"synodctl config export --all > cluster.yaml",
		     "synodctl config export 35"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/config", .args = "revision?"},
	.result = {.rows = {&shape_revision, &shape_combined_definition}},
	.group = GROUP_SETUP,
	.order = 660,
	.run = run_export,
};
