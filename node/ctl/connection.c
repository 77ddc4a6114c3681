/* synodctl connection: the systems that are kept in step. */
#include <stdlib.h>

#include "base/phrase.h"
#include "connectors/interface/describe.h"
#include "node/ctl/ask_connection.h"
#include "node/ctl/command.h"
#include "node/define/define.h"

/* A database is asked meanwhile. */
enum { ASK_TIMEOUT_MS = 30000 };

/* -- list ------------------------------------------------------------------ */

static const struct column list_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"address", "ADDRESS", COLUMN_TEXT, 0},
	{"syncs", "SYNCS", COLUMN_TEXT, 0},
	{"unreachable_from", "UNREACHABLE FROM", COLUMN_TEXT, 0},
	{"zone", "ZONE", COLUMN_TEXT, COLUMN_IS_WIDE | COLUMN_IS_SPARSE},
	{"round_trips", "ROUND TRIPS", COLUMN_LIST, COLUMN_IS_WIDE},
};
SHAPE(connection, list_columns);

static void put_connection(struct ctl *c, const Synod__Admin__ConnectionInfo *k)
{
	char *syncs = phrase_join(k->syncs, k->n_syncs, ", ");
	char *nodes =
		phrase_join(k->unreachable_from, k->n_unreachable_from, ", ");
	char *trips = phrase_join(k->round_trips, k->n_round_trips, "\n");
	struct cell cells[] = {cell_text(k->name),    cell_text(k->type),
			       cell_text(k->address), cell_filled(syncs),
			       cell_filled(nodes),    cell_filled(k->zone),
			       cell_filled(trips)};
	output_row(&c->output, cells);
	free(syncs);
	free(nodes);
	free(trips);
}

static int run_connection_list(struct ctl *c)
{
	Synod__Admin__OverviewRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_OVERVIEW,
		.otherwise = "not an overview"};
	synod__admin__overview_request__init(&body);
	int rc = ctl_ask(c, &body.base, &due);
	if (rc)
		return rc;

	const Synod__Admin__OverviewResponse *r = c->response->overview;
	output_begin(&c->output, list_columns, N_OF(list_columns));
	for (size_t i = 0; i < r->n_connections; i++)
		put_connection(c, r->connections[i]);
	if (r->n_connections == 0)
		ctl_note(c, "no connections are defined; create a definition "
			    "with synodctl config new");
	return 0;
}

const struct ctl_command command_connection_list = {
	.noun = "connection",
	.verb = "list",
	.args = "",
	.summary = "list the connections",
	.examples = {"synodctl connection list",
		     "synodctl connection list -o name"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/connections"},
	.result = {.rows = {&shape_connection}},
	.group = GROUP_SETUP,
	.order = 680,
	.run = run_connection_list,
};

/* -- test ------------------------------------------------------------------ */

int ask_connection(struct ctl *c,
		   Synod__Admin__ConnectionRequest__Action action,
		   const char *table)
{
	Synod__Admin__ConnectionRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_CONNECTION,
		.otherwise = "not about a connection",
		.timeout_min_ms = ASK_TIMEOUT_MS};
	synod__admin__connection_request__init(&body);
	body.action = action;
	/* Who asks for a test wants to know what it is good for. */
	body.with_check =
		action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST;
	body.name = c->args[0];
	body.table = ctl_text(table);
	return ctl_ask(c, &body.base, &due);
}

static const struct column test_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"node", "FROM", COLUMN_TEXT, 0},
	{"took_seconds", "TOOK", COLUMN_SECONDS, 0},
	{"text", "RESULT", COLUMN_TEXT, 0},
};
SHAPE(connection_test, test_columns);

static const struct column finding_columns[] = {
	{"level", "LEVEL", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"text", "FINDING", COLUMN_TEXT, 0},
	{"repair", "REPAIR", COLUMN_TEXT, 0},
};
SHAPE(finding, finding_columns);

static const char *finding_level(const Synod__Admin__Finding *f)
{
	if (f->marks & FINDING_NOTE)
		return "promise";
	return f->is_fatal ? "fatal" : "warning";
}

/* People want to copy the repair: a line of its own. */
static void tell_findings(FILE *out, const Synod__Admin__ConnectionResponse *r)
{
	for (size_t i = 0; i < r->n_findings; i++) {
		const Synod__Admin__Finding *f = r->findings[i];
		fprintf(out, "\n%-8s %s%s%s\n", finding_level(f), f->table,
			f->table[0] ? ": " : "", f->text);
		if (f->repair[0])
			fprintf(out, "fix      %s\n", f->repair);
	}
}

/* They are no rows of tsv. */
static void note_findings(struct ctl *c,
			  const Synod__Admin__ConnectionResponse *r)
{
	if (c->output.format != OUTPUT_TSV && c->output.format != OUTPUT_NAME)
		return;
	for (size_t i = 0; i < r->n_findings; i++) {
		const Synod__Admin__Finding *f = r->findings[i];
		ctl_note(c, "%s: %s%s%s", finding_level(f), f->table,
			 f->table[0] ? ": " : "", f->text);
		if (f->repair[0])
			ctl_note(c, "  %s", f->repair);
	}
}

static void put_findings(struct output *o,
			 const Synod__Admin__ConnectionResponse *r)
{
	output_aside_begin(o, "findings", finding_columns,
			   N_OF(finding_columns));
	for (size_t i = 0; !output_is_table(o) && i < r->n_findings; i++) {
		const Synod__Admin__Finding *f = r->findings[i];
		struct cell cells[] = {
			cell_text(finding_level(f)), cell_filled(f->table),
			cell_text(f->text), cell_filled(f->repair)};
		output_row(o, cells);
	}
	output_aside_end(o);
}

static int run_test(struct ctl *c)
{
	/* Findings are no rows: jsonl must carry them too. */
	c->output.has_whole_lines = true;
	int rc = ask_connection(
		c, SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST, "");
	if (rc)
		return rc;

	const Synod__Admin__ConnectionResponse *r = c->response->connection;
	struct cell cells[] = {cell_text(c->args[0]), cell_text(r->node),
			       cell_number(r->took_us), cell_text(r->text)};
	output_begin(&c->output, test_columns, N_OF(test_columns));
	put_findings(&c->output, r);
	output_row(&c->output, cells);
	output_flush(&c->output);
	if (output_is_table(&c->output))
		tell_findings(c->output.file, r);
	else
		note_findings(c, r);
	return 0;
}

static const struct result_member connection_test_summary[] = {
	{.name = "findings", .rows = {&shape_finding}},
	{0},
};

const struct ctl_command command_connection_test = {
	.noun = "connection",
	.verb = "test",
	.args = "NAME",
	.summary = "test a connection and list its problems",
	.detail = "The node that receives the request logs in to the system; "
		  "use --endpoint to test from another node. Each problem that "
		  "affects the replicated tables is listed with the SQL or "
		  "command that fixes it. If no table is replicated yet, only "
		  "the server is checked. Nothing is changed. Exits with 0 "
		  "whenever the login succeeds, even if a finding is fatal.",
	.examples = {"synodctl connection test crm"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl connection list",
	.role = ROLE_VIEWER,
	.route = {.method = "POST",
		  .path = "/connections/{name}/test",
		  .args = "name"},
	.result = {.rows = {&shape_connection_test},
		   .summary = connection_test_summary},
	.group = GROUP_SETUP,
	.order = 690,
	.run = run_test,
};
