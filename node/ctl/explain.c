/* synodctl explain: what a code in square brackets, or a setting of the node
 * file or of definitions, means. Needs no node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/config.h"
#include "node/config/nearest.h"
#include "node/ctl/command.h"
#include "node/ctl/spelling.h"
#include "node/define/define.h"

static const struct column columns[] = {
	{"code", "CODE", COLUMN_TEXT, 0},
	{"text", "MEANING", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(explanation, columns);

static const struct {
	const char *name, *sentence;
} own_codes[] = {
	{"usage", "The command line is invalid; nothing was attempted."},
	{"pending", "The command stopped waiting, but the operation continues "
		    "in the cluster."},
};

enum { N_OWN = N_OF(own_codes) };

struct search {
	const char *wanted; /* NULL: all */
	struct config_nearest near;
	struct output *output;
	size_t n;
};

static void offer_meaning(struct search *s, const char *code,
			  const char *sentence)
{
	if (s->wanted)
		config_nearest_try(&s->near, code);
	if (s->wanted && strcmp(s->wanted, code) != 0)
		return;
	struct cell cells[] = {cell_text(code), cell_text(sentence)};
	output_row(s->output, cells);
	s->n++;
}

static void offer_codes(struct search *s)
{
	for (int code = ERR__BASE + 1; code < ERR__END; code++)
		offer_meaning(s, err_name(code), err_sentence(code));
	for (int code = 0; code < PROBLEM__N; code++)
		offer_meaning(s, config_problem_name((enum problem_code)code),
			      config_problem_sentence((enum problem_code)code));
	for (size_t i = 0; i < N_OWN; i++)
		offer_meaning(s, own_codes[i].name, own_codes[i].sentence);
}

/* A setting of definitions, such as syncs.conflicts. */
static bool offer_definition(struct search *s)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	bool is_known = out && define_explain(s->wanted, connectors_at, out);
	if (out)
		fclose(out);
	if (is_known && output_takes_text(s->output))
		fputs(text, s->output->file);
	else if (is_known)
		offer_meaning(s, s->wanted, text);
	free(text);
	return is_known;
}

static bool offer_setting(struct search *s)
{
	const struct config_field *field =
		config_schema_find(node_config_fields(), s->wanted);
	if (!field)
		return offer_definition(s);
	if (output_takes_text(s->output))
		config_schema_explain(field, s->wanted, s->output->file);
	else
		offer_meaning(s, s->wanted, field->doc);
	return true;
}

static int run_explain(struct ctl *c)
{
	const char *wanted = c->n_args > 0 ? c->args[0] : NULL;
	struct search s = {.wanted = wanted, .output = &c->output};
	if (wanted)
		s.near = config_nearest_init(wanted);
	output_begin(&c->output, columns, N_OF(columns));
	offer_codes(&s);
	if (!wanted || s.n > 0)
		return EXIT_DONE;
	const struct spelling meant = spelling_correct(wanted);

	if (meant.path[0] && strcmp(meant.path, wanted) != 0) {
		if (!s.near.best || meant.cost < s.near.distance)
			s.near.best = meant.path;
	} else if (offer_setting(&s)) {
		if (meant.ends_in_name && !strchr(wanted, '*'))
			ctl_note(c,
				 "'%s' is not a key, so it was read as a name "
				 "of your choice",
				 strrchr(wanted, '.') + 1);
		return EXIT_DONE;
	}
	return ctl_usage_hint(c, "synodctl explain",
			      "unknown error code or setting '%.64s'%s", wanted,
			      ctl_meant(s.near.best).text);
}

const struct ctl_command command_explain = {
	.noun = "explain",
	.args = "[CODE | SETTING]",
	.summary = "explain an error code or a setting",
	.detail = "Without an argument, lists all error codes. Name a setting "
		  "by its path, such as admin.socket or members.n1 in the node "
		  "file, or syncs.conflicts or connections.sqlite in a "
		  "definition file.",
	.examples = {"synodctl explain", "synodctl explain not_leader",
		     "synodctl explain raft.election",
		     "synodctl explain syncs.conflicts"},
	.risk = RISK_READ,
	.args_max = 1,
	.is_offline = true,
	.route = {.method = "GET", .path = "/explain", .args = "topic?"},
	.result = {.rows = {&shape_explanation}},
	.group = GROUP_HEALTH,
	.order = 1220,
	.run = run_explain,
};
