/* synodctl conflict policy-test: the journal under the rules of a file. */
#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/history.h"

/* Databases are asked meanwhile, and then the whole journal is read. */
enum { TEST_TIMEOUT_MS = 120000 };

static const struct column columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"was", "WAS", COLUMN_TEXT, 0},
	{"becomes", "WOULD BE", COLUMN_TEXT, 0},
	{"fields", "FIELDS", COLUMN_LIST, COLUMN_IS_LONG},
};
SHAPE(retested_conflict, columns);

static void put_test(struct output *o, const Synod__Admin__ConflictTest *t)
{
	char *fields = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&fields, &len);
	if (!out)
		return;
	for (size_t i = 0; i < t->n_effects; i++)
		fprintf(out, "%s%s %.60s -> %.60s", i > 0 ? "\n" : "",
			t->effects[i]->field, t->effects[i]->now,
			t->effects[i]->then);
	fclose(out);
	struct cell cells[] = {
		cell_number(t->id),  cell_text(t->sync), cell_text(t->table),
		cell_text(t->key),   cell_text(t->was),  cell_text(t->becomes),
		cell_filled(fields),
	};
	output_row(o, cells);
	free(fields);
}

void conflict_test_put_aside(struct output *o,
			     const Synod__Admin__DefineResponse *r)
{
	output_aside_begin(o, "replay_conflicts", columns, N_OF(columns));
	for (size_t i = 0; i < r->n_tests; i++)
		put_test(o, r->tests[i]);
	output_aside_end(o);
}

static int show_tests(struct ctl *c, const Synod__Admin__DefineResponse *r)
{
	if (r->n_problems > 0) {
		config_file_problems(c, r->problems);
		return ctl_error(c, ERR_INVALID, NULL,
				 "%u problem%s; nothing was tested",
				 r->n_problems, phrase_s(r->n_problems));
	}
	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < r->n_tests; i++)
		put_test(&c->output, r->tests[i]);
	output_flush(&c->output);
	output_summary_number(&c->output, "tested", r->n_tested);
	output_summary_number(&c->output, "otherwise", r->n_otherwise);
	output_summary_number(&c->output, "passed_over", r->n_passed_over);
	ctl_note(c,
		 "%u conflicts re-evaluated, %u would be resolved differently; "
		 "%u skipped. Nothing was written.",
		 r->n_tested, r->n_otherwise, r->n_passed_over);
	return c->options.has_exit_code && r->n_otherwise > 0 ? EXIT_DIFFERENT
							      : 0;
}

static int ask_for_test(struct ctl *c, const struct config_file *f)
{
	Synod__Admin__DefineRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_DEFINE,
		.otherwise = "not a test result",
		.timeout_min_ms = TEST_TIMEOUT_MS,
	};
	synod__admin__define_request__init(&body);
	body.action = SYNOD__ADMIN__DEFINE_REQUEST__ACTION__TEST;
	body.text = ctl_text(f->text);
	body.file = ctl_text(f->name);
	int rc = ctl_ask(c, &body.base, &due);
	return rc ? rc : show_tests(c, c->response->define);
}

static int run_conflict_policy_test(struct ctl *c)
{
	struct config_file file = {0};
	if (c->n_args == 0 && !c->options.file)
		return ctl_usage(c, "missing argument FILE: the definition "
				    "file with the rules to test");
	int rc = config_file_read(c, &file);
	if (rc == 0)
		rc = ask_for_test(c, &file);
	config_file_clear(&file);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_SWITCH(
		"exit-code", 0, has_exit_code,
		"exit with 6 if any conflict would be resolved differently"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member policy_test_summary[] = {
	{.name = "tested", .kind = COLUMN_NUMBER},
	{.name = "otherwise", .kind = COLUMN_NUMBER},
	{.name = "passed_over", .kind = COLUMN_NUMBER},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_conflict_policy_test = {
	.noun = "conflict",
	.verb = "policy-test",
	.args = "FILE",
	.summary = "test new conflict rules on past conflicts",
	.detail = "Compiles the definition in FILE, as `config plan` does, and "
		  "re-evaluates the conflicts in the conflict journal with its "
		  "rules. Lists the newest 1000 that would be resolved "
		  "differently. Nothing is written, and conflict scripts are "
		  "not run.",
	.flags = flags,
	.examples = {"synodctl conflict policy-test customers.yaml"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/conflicts/policy-test",
		  .args = "-",
		  .input = "definition"},
	.result = {.rows = {&shape_retested_conflict},
		   .summary = policy_test_summary},
	.group = GROUP_DECIDE,
	.order = 460,
	.run = run_conflict_policy_test,
};
