/* synodctl config schema: prints a JSON Schema. Needs no node. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/ctl/command.h"
#include "node/ctl/json_schema/json_schema.h"

static const struct column columns[] = {{"text", "TEXT", COLUMN_TEXT, 0}};
SHAPE(json_schema, columns);

static int run_schema(struct ctl *c)
{
	const char *file = c->n_args > 0 ? c->args[0] : "definition";
	const bool is_node = strcmp(file, "node") == 0;

	if (!is_node && strcmp(file, "definition") != 0)
		return ctl_usage(
			c, "unknown schema '%.64s': specify definition or node",
			file);
	json_t *schema = is_node ? json_schema_node_file()
				 : json_schema_definition(connectors_at);
	char *text = json_dumps(schema, JSON_INDENT(1));

	CHECK(text);
	if (output_is_json(&c->output)) {
		const struct cell cell = cell_text(text);

		output_begin(&c->output, columns, N_OF(columns));
		output_row(&c->output, &cell);
	} else {
		fprintf(c->world->out, "%s\n", text);
		output_finish(&c->output);
	}
	free(text);
	json_decref(schema);
	return EXIT_DONE;
}

const struct ctl_command command_config_schema = {
	.noun = "config",
	.verb = "schema",
	.args = "[definition | node]",
	.summary = "print the JSON Schema of definitions or node files",
	.detail =
		"Editors use the schema to complete and check a file. "
		"The default is the schema of definitions. "
		"The package installs both schemas in /usr/share/synod/schema.",
	.examples = {"synodctl config schema > definition.schema.json",
		     "synodctl config schema node > node.schema.json"},
	.risk = RISK_READ,
	.args_max = 1,
	.is_offline = true,
	.route = {.method = "GET",
		  .path = "/config/schema",
		  .args = "document?"},
	.result = {.rows = {&shape_json_schema}},
	.group = GROUP_SETUP,
	.order = 670,
	.run = run_schema,
};
