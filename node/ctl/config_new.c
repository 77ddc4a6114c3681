/* synodctl config new: a definition to begin with. Needs no node. */
#include <stdlib.h>

#include "base/check.h"
#include "node/ctl/command.h"
#include "node/define/define.h"

static const struct column columns[] = {
	{"text", "TEXT", COLUMN_TEXT, 0},
};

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

static int run_new(struct ctl *c)
{
	const char *name = c->options.api, *meant = NULL;

	if (!name)
		return put_definition(c, shortest);
	for (const struct connector *const *k = connectors_all; *k; k++) {
		const struct connector_known *known =
			define_known(*k, name, &meant);
		if (known)
			return put_sample(c, *k, known);
	}
	return ctl_usage_hint(c, "synodctl connection types",
			      "Synod knows no API '%.64s'%s", name,
			      ctl_meant(meant).text);
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("api", 0, "NAME", api, "an API that Synod knows"),
	{0},
};

const struct ctl_command command_config_new = {
	.noun = "config",
	.verb = "new",
	.args = "",
	.summary = "print a definition to begin with",
	.detail = "It keeps two SQLite files in step; with --api it copies the "
		  "tables of an API that Synod knows into one. Needs no node.",
	.flags = flags,
	.examples = {"synodctl config new > stock.yaml",
		     "synodctl config new --api jira > jira.yaml"},
	.risk = RISK_READ,
	.run = run_new,
};
