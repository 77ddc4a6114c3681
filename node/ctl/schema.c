/* synodctl schema: tables that a database changed in a way that a person has to
 * decide about. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"
#include "node/ctl/overview.h"

/* -- asking ---------------------------------------------------------------- */

static int ask_schema(struct ctl *c, Synod__Admin__SchemaRequest__Action action,
		      uint64_t id)
{
	Synod__Admin__SchemaRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_SCHEMA,
		.otherwise = "not a list of schema changes",
	};

	synod__admin__schema_request__init(&body);
	body.action = action;
	body.id = (uint32_t)id;
	body.is_brief = c->options.is_brief;
	return ctl_ask(c, &body.base, &due);
}

/* -- pending --------------------------------------------------------------- */

static const struct column list_columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"connection", "CONNECTION", COLUMN_TEXT, 0},
	{"since", "SINCE", COLUMN_TIME, 0},
	{"revision", "ON APPROVAL", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"reloads", "RELOADS", COLUMN_BOOL, COLUMN_IS_WIDE},
	{"problem", "CANNOT BE APPROVED", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(schema_change, list_columns);

static void put_change(struct output *o, const Synod__Admin__SchemaChange *k)
{
	struct cell cells[] = {
		cell_number(k->id),
		cell_text(k->sync),
		cell_text(k->table),
		cell_text(k->connection),
		cell_time(k->time_us),
		cell_filled(k->problem[0] ? "" : k->revision),
		cell_bool(k->is_another),
		cell_filled(k->problem),
		cell_text(k->reason),
	};
	_Static_assert(N_OF(cells) == N_OF(list_columns), "one cell a column");
	output_row(o, cells);
}

/* No rows of the list: there is nothing to approve, and their tables flow. */
static void tell_columns(struct ctl *c, const Synod__Admin__SyncInfo *s,
			 json_t *list)
{
	struct health_problem p;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];
		for (size_t j = 0; j < t->n_waiting; j++) {
			health_tell_column(t, t->waiting[j], &p);
			ctl_note(c, "%s: %s", s->name, p.text);
			ctl_note(c, "next: %s", p.next);
			json_array_append_new(
				list, json_pack("{s:o, s:o, s:o}", "sync",
						output_string(s->name), "text",
						output_string(p.text), "next",
						output_string(p.next)));
		}
	}
}

static int tell_all_columns(struct ctl *c)
{
	struct overview o;
	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);

	if (rc == 0) {
		json_t *list = json_array();
		for (size_t i = 0; i < o.all->n_syncs; i++)
			tell_columns(c, o.all->syncs[i], list);
		output_summary(&c->output, "waiting_columns", list);
	}
	overview_clear(&o);
	return rc;
}

static int run_pending(struct ctl *c)
{
	int rc =
		ask_schema(c, SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__PENDING, 0);
	if (rc)
		return rc;

	const Synod__Admin__SchemaResponse *r = c->response->schema;
	output_begin(&c->output, list_columns, N_OF(list_columns));
	for (size_t i = 0; i < r->n_changes; i++)
		put_change(&c->output, r->changes[i]);
	return c->options.is_brief ? 0 : tell_all_columns(c);
}

static const struct ctl_flag pending_flags[] = {
	OPTION_SWITCH("brief", 0, is_brief,
		      "list only the tables, without working out what approval "
		      "would do"),
	{0},
};

/* These objects are built without a table; the columns give their type. */
static const struct column waiting_column_columns[] = {
	{"sync", NULL, COLUMN_TEXT, 0},
	{"text", NULL, COLUMN_TEXT, 0},
	{"next", NULL, COLUMN_TEXT, 0},
};
SHAPE(waiting_column, waiting_column_columns);

static const struct result_member schema_pending_summary[] = {
	{.name = "waiting_columns", .rows = {&shape_waiting_column}},
	{0},
};

const struct ctl_command command_schema_pending = {
	.noun = "schema",
	.verb = "pending",
	.args = "",
	.summary = "list schema changes that await approval",
	.detail = "Lists the tables with a change that only some sides have "
		  "made, or that has paused them. ID identifies the table in "
		  "the other schema "
		  "commands. Unless you specify --brief, the current schemas "
		  "are read from the databases, and new columns that do not "
		  "exist on all sides yet are reported after the list.",
	.flags = pending_flags,
	.examples = {"synodctl schema pending",
		     "synodctl schema pending -o json"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/schema-changes"},
	.result = {.rows = {&shape_schema_change},
		   .summary = schema_pending_summary},
	.group = GROUP_DECIDE,
	.order = 550,
	.run = run_pending,
};

/* -- show ------------------------------------------------------------------ */

static const struct column show_columns[] = {
	{"what", "", COLUMN_TEXT, 0},
	{"mark", "", COLUMN_TEXT, 0},
	{"connection", "CONNECTION", COLUMN_TEXT, 0},
	{"text", "TEXT", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(schema_step, show_columns);

static void put_lines(struct output *o, const char *what,
		      Synod__Admin__SchemaLine *const *lines, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		/* People have read it in the head. */
		if (lines[i]->mark[0] == '!' && output_is_table(o))
			continue;
		struct cell cells[] = {
			cell_text(what),
			cell_text(lines[i]->mark),
			cell_text(lines[i]->connection),
			cell_text(lines[i]->text),
		};
		output_row(o, cells);
	}
}

/* A column has come, and none has gone. */
static bool may_reject(const Synod__Admin__SchemaChange *k)
{
	bool has_new = false;

	for (size_t i = 0; i < k->n_differences; i++) {
		if (k->differences[i]->mark[0] == '-')
			return false;
		has_new |= k->differences[i]->mark[0] == '+';
	}
	return has_new;
}

static void put_warnings(FILE *out, const char *head,
			 const Synod__Admin__SchemaChange *k)
{
	for (size_t i = 0; i < k->n_differences; i++)
		if (k->differences[i]->mark[0] == '!')
			fprintf(out, "%s%s\n", head, k->differences[i]->text);
}

static void put_change_head(FILE *out, const Synod__Admin__SchemaChange *k)
{
	fprintf(out, "table     %s of %s\nreason    %s\n", k->table, k->sync,
		k->reason);
	if (k->problem[0])
		fprintf(out, "approve   not possible: %s\n", k->problem);
	else
		fprintf(out, "approve   revision \"%s\"; %s\n", k->revision,
			k->is_another ? "the table is treated as new, and all "
					"its rows are loaded again"
				      : "any waiting changes are replicated");
	put_warnings(out, "warning   ", k);
	const char *flag = k->plan_hash[0] ? " --plan " : "";
	if (!k->problem[0])
		fprintf(out, "next      synodctl schema approve %u%s%s\n",
			k->id, flag, k->plan_hash);
	if (may_reject(k))
		fprintf(out,
			"%-9s synodctl schema reject %u%s%s  # without the new "
			"column\n",
			k->problem[0] ? "next" : "or", k->id, flag,
			k->plan_hash);
	fputc('\n', out);
}

static void show_change(struct output *o, const Synod__Admin__SchemaChange *k)
{
	output_begin(o, show_columns, N_OF(show_columns));
	output_summary(o, "plan",
		       k->plan_hash[0] ? output_string(k->plan_hash)
				       : json_null());
	output_summary(o, "may_reject", json_boolean(may_reject(k)));
	output_aside_begin(o, "change", list_columns, N_OF(list_columns));
	if (!output_is_table(o))
		put_change(o, k);
	output_aside_end(o);
	if (output_is_table(o))
		put_change_head(o->file, k);
	put_lines(o, "is now", k->differences, k->n_differences);
	put_lines(o, "approve", k->statements, k->n_statements);
}

static int run_schema_show(struct ctl *c)
{
	uint64_t id = 0;
	int rc = act_ids(c, 't', &id);
	if (rc)
		return rc;
	c->output.has_whole_lines = true;
	rc = ask_schema(c, SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__SHOW, id);
	if (rc == 0 && c->response->schema->n_changes != 1)
		rc = ctl_fail_answer(c, "that schema change");
	if (rc)
		return rc;
	const Synod__Admin__SchemaChange *k = c->response->schema->changes[0];

	act_preview_resume(c, k->sync, k->table);
	show_change(&c->output, k);
	return 0;
}

static const struct result_member schema_show_summary[] = {
	{.name = "plan", .kind = COLUMN_TEXT},
	{.name = "may_reject", .kind = COLUMN_BOOL},
	{.name = "change", .rows = {&shape_schema_change}},
	{0},
};

const struct ctl_command command_schema_show = {
	.noun = "schema",
	.verb = "show",
	.args = "ID",
	.summary = "show a schema change and what approval would do",
	.examples = {"synodctl schema show 3"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl schema pending",
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/schema-changes/{id}",
		  .args = "id"},
	.result = {.rows = {&shape_schema_step},
		   .summary = schema_show_summary},
	.group = GROUP_DECIDE,
	.order = 560,
	.run = run_schema_show,
};

/* -- approve and reject ---------------------------------------------------- */

enum { HASH_MAX = 32 };

/* hash: of what was shown, if the person was asked. */
static int confirm_approval(struct ctl *c, uint64_t id, char hash[HASH_MAX])
{
	char *effect = NULL;
	size_t len = 0;
	if (c->options.is_yes || c->options.plan)
		return 0;
	int rc = ask_schema(c, SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__SHOW, id);
	if (rc || c->response->schema->n_changes != 1)
		return rc;
	const Synod__Admin__SchemaChange *k = c->response->schema->changes[0];
	(void)snprintf(hash, HASH_MAX, "%s", k->plan_hash);
	output_summary(&c->output, "plan", output_string(hash));
	act_preview_resume(c, k->sync, k->table);
	FILE *out = open_memstream(&effect, &len);
	if (!out)
		return ctl_error(c, ERR_NOMEM, NULL,
				 "out of memory; free some memory on this host "
				 "and try again");
	fprintf(out, "Table %s of sync %s.\n", k->table, k->sync);
	for (size_t i = 0; i < k->n_statements; i++)
		fprintf(out, "%s: %s\n", k->statements[i]->connection,
			k->statements[i]->text);
	put_warnings(out, "Warning: ", k);
	fputs(k->is_another ? "All its rows will be loaded again."
			    : "Any changes that are waiting will be "
			      "replicated.",
	      out);
	fclose(out);
	rc = ctl_confirm(c, effect);
	free(effect);
	return rc;
}

static int decide_change(struct ctl *c, bool is_approval)
{
	Synod__Admin__SchemaRequest body;
	char who[LIMIT_NAME_BYTES + 1];
	char name[32], shown[HASH_MAX] = "";
	uint64_t id = 0;
	int rc = act_ids(c, 't', &id);
	if (rc == 0 && c->options.plan && !c->options.plan[0])
		rc = ctl_usage(c, "--plan must not be empty: synodctl schema "
				  "show prints the hash");
	if (rc == 0 && is_approval)
		rc = confirm_approval(c, id, shown);
	if (rc)
		return rc;
	synod__admin__schema_request__init(&body);
	body.action = is_approval
			      ? SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE
			      : SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__REJECT;
	body.id = (uint32_t)id;
	body.plan_hash = ctl_text(c->options.plan ? c->options.plan : shown);
	body.author = ctl_text(ctl_author(c, who, sizeof who));
	snprintf(name, sizeof name, "%" PRIu64, id);
	return act_run(c, &body.base, name,
		       is_approval ? "approved" : "rejected");
}

static int run_approve(struct ctl *c)
{
	return decide_change(c, true);
}

static int run_reject(struct ctl *c)
{
	return decide_change(c, false);
}

static const struct ctl_flag decide_flags[] = {
	OPTION_TEXT("plan", 0, "HASH", plan,
		    "proceed without asking, but only if the plan from `schema "
		    "show` still has this hash"),
	{0},
};

const struct ctl_command command_schema_approve = {
	.noun = "schema",
	.verb = "approve",
	.args = "ID",
	.summary = "accept a schema change and resume replication",
	.detail = "New columns are added to the sides that do not have them, "
		  "dropped columns are no longer replicated, and the changes "
		  "held while the table was paused are delivered.",
	.flags = decide_flags,
	.examples = {"synodctl schema approve 3",
		     "synodctl schema approve 3 --plan 5f1c09a2e47b3d80",
		     "synodctl schema approve 3 --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl schema pending",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/schema-changes/{id}/approve",
		  .args = "id"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_DECIDE,
	.order = 570,
	.run = run_approve,
};

const struct ctl_command command_schema_reject = {
	.noun = "schema",
	.verb = "reject",
	.args = "ID",
	.summary = "resume replication without the new column",
	.detail = "The new column remains in the database where it was added, "
		  "but it is not replicated.",
	.flags = decide_flags,
	.examples = {"synodctl schema reject 3"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl schema pending",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/schema-changes/{id}/reject",
		  .args = "id"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_DECIDE,
	.order = 580,
	.run = run_reject,
};
