/* synodctl connection types: which types each kind of system carries. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/option_tree.h"
#include "node/ctl/command.h"
#include "node/ctl/overview.h"
#include "node/define/define.h"

static const struct column columns[] = {
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"system", "SYSTEM", COLUMN_TEXT, 0},
	{"natives", "NATIVE TYPES", COLUMN_TEXT, 0},
	{"as_source", "AS A SOURCE", COLUMN_TEXT, 0},
	{"as_target", "AS A TARGET", COLUMN_TEXT, 0},
	{"condition", "CONDITION", COLUMN_TEXT, 0},
};
SHAPE(type_mapping, columns);

static void put_type_row(struct ctl *c, const char *system,
			 const struct contract_row *r)
{
	char natives[160];

	contract_natives(r, natives, sizeof natives);
	struct cell cells[] = {
		cell_text(value_type_name(r->type)),
		cell_text(system),
		cell_text(natives),
		cell_text(contract_verdict_name(r->read)),
		cell_text(contract_verdict_name(r->write)),
		cell_text(r->condition),
	};
	output_row(&c->output, cells);
}

/* The first line of its text is a comment that says what it is. */
static void put_known_rows(struct ctl *c, const struct connector *kind)
{
	for (const struct connector_known *k = kind->trees.known; k && k->name;
	     k++) {
		const char *line = k->text + strspn(k->text, "# ");
		char about[160];

		snprintf(about, sizeof about, "%.*s", (int)strcspn(line, "\n"),
			 line);
		struct cell cells[] = {cell_text(kind->trees.known_option),
				       cell_text(kind->type),
				       cell_text(k->name),
				       cell_text(""),
				       cell_text(""),
				       cell_text(about)};
		output_row(&c->output, cells);
	}
}

/* Of a connection: the cluster knows which it is. */
static int ask_kind(struct ctl *c, const char *name,
		    const struct connector **out)
{
	struct overview o;

	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);
	const Synod__Admin__ConnectionInfo *k =
		rc ? NULL : overview_connection(&o, name);

	if (k)
		*out = connectors_find(k->type);
	overview_clear(&o);
	if (rc || *out)
		return rc;
	return ctl_error(
		c, ERR_NOTFOUND, "synodctl connection list",
		"'%.64s' is neither a connection nor a connection type", name);
}

/* The name of an API is easily taken for that of a kind. */
static void point_to_kind(struct ctl *c, const char *name)
{
	const char *meant = NULL;

	for (const struct connector *const *k = connectors_all; *k; k++)
		if (define_known(*k, name, &meant))
			ctl_note(c,
				 "%s is a built-in API; see synodctl "
				 "connection types %s",
				 name, (*k)->type);
}

static int run_connection_types(struct ctl *c)
{
	const struct connector *kind = NULL;
	size_t n;
	const struct contract_row *rows = contract_rows(&n);

	if (c->n_args > 0) {
		kind = connectors_find(c->args[0]);
		int rc = kind ? 0 : ask_kind(c, c->args[0], &kind);
		if (rc) {
			point_to_kind(c, c->args[0]);
			return rc;
		}
	}
	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < n; i++)
		if (!kind || rows[i].kind == kind->kind)
			put_type_row(c, native_kind_name(rows[i].kind),
				     &rows[i]);
	for (const struct connector *const *k = connectors_all; *k; k++)
		for (size_t i = 0; (!kind || kind == *k) && i < (*k)->n_types;
		     i++)
			put_type_row(c, (*k)->type, &(*k)->types[i]);
	for (const struct connector *const *k = connectors_all; *k; k++)
		if (!kind || kind == *k)
			put_known_rows(c, *k);
	return EXIT_DONE;
}

const struct ctl_command command_connection_types = {
	.noun = "connection",
	.verb = "types",
	.args = "[NAME | KIND]",
	.summary = "list the data types that each system supports",
	.detail = "For each logical type, lists the native types of a system "
		  "and whether they replicate without loss, as a source and as "
		  "a target. Where there is a condition, a value that does not "
		  "meet it is rejected, never altered. `config plan` rejects "
		  "types that are not listed. Rows with TYPE api are the "
		  "built-in APIs.",
	.examples = {"synodctl connection types",
		     "synodctl connection types postgresql",
		     "synodctl connection types crm"},
	.risk = RISK_READ,
	.args_max = 1,
	.is_offline = true,
	.route = {.method = "GET",
		  .path = "/connection-types",
		  .args = "name?"},
	.result = {.rows = {&shape_type_mapping}},
	.group = GROUP_SETUP,
	.order = 730,
	.run = run_connection_types,
};
