/* synodctl metrics: the figures of one node, as Prometheus reads them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "node/ctl/command.h"

static const struct column columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"labels", "LABELS", COLUMN_TEXT, 0},
	{"value", "VALUE", COLUMN_TEXT, 0},
};
SHAPE(metric, columns);

/* name{labels} value, in place. False: a remark, or no sample. */
static bool split_sample(char *line, char **labels, char **value)
{
	char *space = strrchr(line, ' ');
	if (line[0] == '#' || !space || space == line)
		return false;
	*space = '\0';
	*value = space + 1;
	*labels = NULL;
	char *open = strchr(line, '{');
	char *close = strrchr(line, '}');
	if (!open || !close || close < open)
		return true;
	*open = '\0';
	*close = '\0';
	*labels = open + 1;
	return true;
}

static void put_samples(struct ctl *c, const char *text)
{
	char *copy = mem_strdup(text);
	char *rest = NULL;
	for (char *line = strtok_r(copy, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		char *labels = NULL;
		char *value = NULL;
		if (!split_sample(line, &labels, &value))
			continue;
		struct cell cells[] = {cell_text(line), cell_text(labels),
				       cell_text(value)};
		output_row(&c->output, cells);
	}
	free(copy);
}

static int run_metrics(struct ctl *c)
{
	Synod__Admin__MetricsRequest body = SYNOD__ADMIN__METRICS_REQUEST__INIT;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_METRICS,
		.otherwise = "not a list of metrics"};
	int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	if (c->options.output == OUTPUT_AUTO) {
		fputs(c->response->metrics->text, c->world->out);
	} else {
		output_begin(&c->output, columns, N_OF(columns));
		put_samples(c, c->response->metrics->text);
	}
	return 0;
}

const struct ctl_command command_metrics = {
	.noun = "metrics",
	.args = "",
	.summary = "print a node's metrics in Prometheus format",
	.detail = "With -o, the metrics are printed as rows of name, labels "
		  "and value.",
	.examples = {"synodctl metrics", "synodctl metrics -o table"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/metrics"},
	.result = {.rows = {&shape_metric}},
	.group = GROUP_HEALTH,
	.order = 1050,
	.run = run_metrics,
};
