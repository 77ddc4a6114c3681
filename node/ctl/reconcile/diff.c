/* synodctl verify diff: compares the tables of a definition file without
 * applying it, on a node if there is a cluster, and otherwise here. */
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/reconcile/diff_poller.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/define/define.h"
#include "node/diff/diff.h"
#include "node/task/viewer/viewer.h"

struct diffing {
	struct diff_poller poller;
	struct config_wanted wanted;
	Synod__Admin__DiffRequest request;
	struct secrets secrets;
	struct viewer viewer; /* without a catalog, it allocates nothing */
	struct connector_secrets secrets_port;
};

/* -- where it runs --------------------------------------------------------- */
static int start_here(struct diffing *d)
{
	const char *tmp = getenv("TMPDIR");
	const struct config_file *f = &d->wanted.file;

	secrets_init(&d->secrets, NULL, f->is_stdin ? "./-" : f->name, NULL);
	d->secrets_port = secrets_port(&d->secrets);
	d->viewer.is_revealing = d->poller.c->options.is_revealing;
	const struct task_spec env = {
		.viewer = &d->viewer,
		.target = {.cluster = "00000000000000000000000000000000",
			   .secrets = &d->secrets_port},
		.scratch = tmp && tmp[0] ? tmp : "/var/tmp"};

	link_answer_clear(&d->poller.answer);
	return diff_start(&d->request, &env, &d->poller.local,
			  &d->poller.answer.e);
}

static int first_page(struct diffing *d)
{
	const struct ctl_options *o = &d->poller.c->options;
	const bool is_whole = !d->wanted.file.has_foreign_connections;

	/* A local comparison would read the files of the host's process. */
	if (d->poller.c->world->host)
		return diff_poller_next(&d->poller);
	if (!o->is_local && (o->endpoint || !is_whole)) {
		const int rc = diff_poller_next(&d->poller);

		if (rc == 0 || !d->poller.answer.is_local ||
		    (!is_whole && o->endpoint))
			return rc;
		if (o->endpoint)
			ctl_note(d->poller.c, "%s; comparing on this host",
				 d->poller.answer.e.text);
	}
	const int rc = start_here(d);

	return rc ? rc : diff_poller_next(&d->poller);
}

/* -- output ---------------------------------------------------------------- */
static const struct column table_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"missing", "MISSING", COLUMN_NUMBER, 0},
	{"extra", "EXTRA", COLUMN_NUMBER, 0},
	{"changed", "CHANGED", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"moving", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"columns_not_compared", NULL, COLUMN_LIST, COLUMN_IS_HIDDEN},
};
SHAPE(diff_table, table_columns);

static void put_diff_table(struct output *o, const Synod__Admin__DiffTable *t)
{
	const Synod__Admin__TableVerification *v = t->state;
	char reason[PARITY_REASON_MAX];
	char *skipped = phrase_join(t->skipped, t->n_skipped, "\n");
	const struct cell cells[] = {
		cell_text(v->table),
		cell_text(t->sync),
		cell_text(parity_name(parity_result_of(v))),
		diff_poller_count(v, v->n_rows),
		diff_poller_count(v, parity_differing(v)),
		diff_poller_count(v, v->n_missing),
		diff_poller_count(v, v->n_extra),
		diff_poller_count(v, v->n_changed),
		cell_filled(parity_reason(v, reason)),
		diff_poller_count(v, v->n_moving),
		cell_text(skipped),
	};

	_Static_assert(N_OF(cells) == N_OF(table_columns), "one cell a column");
	output_row(o, cells);
	free(skipped);
}

/* -- the command ----------------------------------------------------------- */
static int follow_diff(struct diffing *d, struct stop *stop)
{
	struct diff_poller *p = &d->poller;
	int rc = first_page(d);

	d->request.text = ctl_text("");
	reconcile_begin_rows(&p->c->output);
	rc = diff_poller_follow(p, stop, rc);
	if (rc)
		return rc;
	if (p->page->refusal)
		return config_plan_refused(p->c, &d->wanted, p->page->refusal);
	output_aside_begin(&p->c->output, "tables", table_columns,
			   N_OF(table_columns));
	for (size_t i = 0; i < p->page->n_tables; i++)
		put_diff_table(&p->c->output, p->page->tables[i]);
	output_aside_end(&p->c->output);
	diff_poller_end_rows(p);
	return diff_poller_conclude(p, "the tables are equal");
}

static int run_verify_diff(struct ctl *c)
{
	struct diffing d = {.poller = {.c = c,
				       .request = &d.request.base,
				       .id = &d.request.id,
				       .is_over = &d.request.is_over}};
	struct stop stop;

	if (!c->options.file)
		return ctl_usage(
			c, "no definition file specified: use --file FILE");
	int rc = config_file_open_diff(c, c->options.file, &d.wanted.file);

	if (rc == 0 && stop_begin(&stop, &d.poller.answer.e))
		rc = ctl_fail(c, &d.poller.answer.e, NULL);
	if (rc == 0) {
		char *text = mem_zero(d.wanted.file.len + 1, 1);

		memcpy(text, d.wanted.file.text, d.wanted.file.len);
		synod__admin__diff_request__init(&d.request);
		d.request.text = text;
		d.request.file = ctl_text(d.wanted.file.name);
		d.request.sync = ctl_text(c->n_args ? c->args[0] : NULL);
		d.request.table = ctl_text(c->options.table);
		d.request.limit = c->options.limit;
		rc = follow_diff(&d, &stop);
		stop_end(&stop);
		free(text);
	}
	diff_free(d.poller.local);
	link_answer_clear(&d.poller.answer);
	config_file_clear(&d.wanted.file);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("file", 'f', "FILE", file,
		    "definition file; - is standard input"),
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N rows (default: all)"),
	OPTION_SWITCH("local", 0, is_local,
		      "compare on this host even if an endpoint is set"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member diff_summary[] = {
	{.name = "differing", .kind = COLUMN_NUMBER},
	{.name = "shown", .kind = COLUMN_NUMBER},
	{.name = "tables", .rows = {&shape_diff_table}},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_verify_diff = {
	.noun = "verify",
	.verb = "diff",
	.former = {"reconcile", "diff"},
	.args = "[SYNC]",
	.summary = "compare tables without replicating them",
	.when = "Use this command for tables that Synod does not replicate. "
		"To verify a sync, use `verify run`.",
	.detail =
		"FILE is a definition file whose syncs pair up the tables to compare; "
		"it is never applied. "
		"Nothing is written, so a read-only account is enough. "
		"If an endpoint is set, "
		"a node runs the comparison and FILE may refer to the cluster's connections. "
		"Otherwise it runs on this host and reads secrets from the directory `secrets` next to FILE. "
		"If `from` and `to` are the same connection, call the sides from and to in `tables`. "
		"Exits with 0 if the tables are equal, 6 if rows differ, 1 if a table could not be compared, "
		"and 7 if rows changed too often to compare.",
	.flags = flags,
	.examples = {"synodctl verify diff -f totals.yaml",
		     "synodctl verify diff -f totals.yaml -o csv",
		     "synodctl verify diff -f shop.yaml stock --table items"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/diff",
		  .args = "sync?",
		  .input = "definition",
		  .without = "local",
		  .traits = API_WAITS | API_STREAMS},
	.result = {.rows = {&shape_difference}, .summary = diff_summary},
	.group = GROUP_VERIFY,
	.order = 300,
	.run = run_verify_diff,
};
