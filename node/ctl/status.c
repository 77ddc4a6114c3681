/* synodctl status: one screen that says what is wrong and what to type next. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"
#include "node/ctl/health_links.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/retention.h"
#include "node/ctl/view.h"
#include "node/ctl/watch.h"
#include "node/ctl/work.h"
#include "node/define/define.h"
#include "proto/flow.h"

struct screen {
	struct ask ask;
	struct overview overview;
	struct health health;
};

static const char *color_of(const struct output *o, enum health_level level)
{
	static const char *const colors[] = {"\x1b[32m", "\x1b[33m",
					     "\x1b[31m"};
	return o->has_color ? colors[level] : "";
}

/* "3 (alice, 2h ago)" */
static void put_revision_age(FILE *out, const struct ctl *c,
			     const Synod__Admin__OverviewResponse *all)
{
	char ago[OUTPUT_TEXT_MAX];
	int64_t us = ctl_now_us(c) - all->revision_time_us;
	if (all->revision == 0)
		return;
	output_put_duration(us > 0 ? (uint64_t)us : 0, ago);
	fprintf(out, "   config rev %" PRIu32, all->revision);
	if (all->revision_author[0] && all->revision_time_us > 0)
		fprintf(out, " (%s, %s ago)", all->revision_author, ago);
}

/* The level is about faults, and a sync can stand without one. */
static void put_standing(FILE *out, const Synod__Admin__OverviewResponse *all)
{
	size_t n[FLOW__N] = {0};

	for (size_t i = 0; all && i < all->n_syncs; i++)
		n[flow_of(all->syncs[i]).state]++;
	if (n[FLOW_HELD] > 0)
		fprintf(out, "flow     %zu sync%s not replicating\n",
			n[FLOW_HELD], phrase_s(n[FLOW_HELD]));
	else if (n[FLOW_STARTING] > 0)
		fprintf(out, "flow     %zu sync%s starting\n", n[FLOW_STARTING],
			phrase_s(n[FLOW_STARTING]));
}

static void put_tolerance(FILE *out, size_t n)
{
	if (n)
		fprintf(out, "quorum   tolerates %zu node failure%s\n", n,
			phrase_s(n));
	else
		fputs("quorum   tolerates no node failure\n", out);
}

static void put_status_head(struct ctl *c, const struct screen *s)
{
	const struct view *v = &s->ask.view;
	const struct output *o = &c->output;
	FILE *out = o->file;
	size_t n = health_count(&s->health);
	fprintf(out, "cluster  %s   %zu node%s   ",
		v->cluster[0] ? v->cluster : "-", v->n_nodes,
		phrase_s(v->n_nodes));
	if (v->leader)
		fprintf(out, "leader %s (term %" PRIu64 ")",
			v->leader->status->name, v->term);
	else
		fprintf(out, "no leader (term %" PRIu64 ")", v->term);
	if (s->overview.all)
		put_revision_age(out, c, s->overview.all);
	fprintf(out, "\nhealth   %s%s%s", color_of(o, s->health.level),
		health_name(s->health.level), o->has_color ? "\x1b[0m" : "");
	if (n > 0)
		fprintf(out, "   %zu problem%s", n, phrase_s(n));
	fputs("\n", out);
	put_standing(out, s->overview.all);
	if (v->leader && v->n_nodes > 1)
		put_tolerance(out, health_failures_tolerated(v));
	fputs("\n", out);
}

/* "7" of "connection tills-7"; empty: it is about no site. */
static struct bytes site_of(const struct health_problem *p)
{
	const char *dash = strrchr(p->subject, '-');

	if (!dash || strncmp(p->subject, "connection ", 11) != 0)
		return (struct bytes){0};
	return (struct bytes){(const uint8_t *)dash + 1, strlen(dash + 1)};
}

static bool is_likewise(const struct health_problem *a,
			const struct health_problem *b)
{
	return site_of(a).len && a->level == b->level &&
	       strcmp(a->subject, b->subject) != 0 &&
	       define_is_like(a->subject, site_of(a), b->subject, site_of(b)) &&
	       define_is_like(a->text, site_of(a), b->text, site_of(b));
}

/* What many sites have is said once. */
static void put_likewise(FILE *out, const struct health *h, size_t first,
			 bool *is_said)
{
	size_t n = 0;

	for (size_t i = first + 1; i < h->n_problems; i++) {
		if (is_said[i] ||
		    !is_likewise(&h->problems[first], &h->problems[i]))
			continue;
		is_said[i] = true;
		fprintf(out, "%s%s", n++ ? ", " : "also for ",
			h->problems[i].subject + 11);
	}
	if (n > 0)
		fputc('\n', out);
}

static void put_problems(FILE *out, const struct health *h)
{
	bool is_said[HEALTH_PROBLEMS_MAX] = {0};

	for (size_t i = 0; i < h->n_problems; i++) {
		if (is_said[i])
			continue;
		fprintf(out, "\n%s  %s\nnext     %s\n",
			h->problems[i].level == HEALTH_OK ? "note   "
							  : "problem",
			h->problems[i].text, h->problems[i].next);
		put_likewise(out, h, i, is_said);
	}
	if (h->n_dropped > 0)
		fprintf(out,
			"\nproblem  and %zu more\nnext     synodctl "
			"doctor\n",
			h->n_dropped);
}

static json_t *json_problem(const struct health_problem *p)
{
	char command[HEALTH_NEXT_MAX] = "";
	phrase_add(command, sizeof command, "%.*s",
		   (int)shell_command_len(p->next), p->next);
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:b}", "level",
			 health_name(p->level), "about",
			 output_string(p->subject), "text",
			 output_string(p->text), "next", output_string(p->next),
			 "command", output_string(command), "stops",
			 p->harm >= HEALTH_HARM_TABLE);
}

static json_t *json_problems(const struct health *h)
{
	json_t *list = json_array();
	for (size_t i = 0; i < h->n_problems; i++)
		json_array_append_new(list, json_problem(&h->problems[i]));
	return list;
}

/* Each of them, in the form of a problem; those have one note a sync. */
static void add_waiting_columns(const Synod__Admin__SyncInfo *s, json_t *list)
{
	struct health_problem p;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];
		for (size_t j = 0; j < t->n_waiting; j++) {
			health_tell_column(t, t->waiting[j], &p);
			phrase_add(p.subject, sizeof p.subject, "sync %s",
				   s->name);
			json_array_append_new(list, json_problem(&p));
		}
	}
}

static void put_summary(struct output *o, const struct screen *s)
{
	const struct view *v = &s->ask.view;
	const Synod__Admin__OverviewResponse *all = s->overview.all;
	output_summary(o, "cluster", json_string(v->cluster));
	output_summary(o, "cluster_id",
		       v->cluster_id[0] ? json_string(v->cluster_id)
					: json_null());
	output_summary(o, "leader",
		       v->leader ? json_string(v->leader->status->name)
				 : json_null());
	output_summary_number(o, "term", v->term);
	output_summary(o, "health", json_string(health_name(s->health.level)));
	output_summary_number(o, "failures_tolerated",
			      health_failures_tolerated(v));
	output_summary(o, "problems", json_problems(&s->health));
	output_summary_number(o, "problems_left_out", s->health.n_dropped);
	json_t *columns = json_array();
	for (size_t i = 0; all && i < all->n_syncs; i++)
		add_waiting_columns(all->syncs[i], columns);
	output_summary(o, "waiting_columns", columns);
	retention_put_summary(o, &s->overview);
	output_summary(o, "revision",
		       all ? json_integer(all->revision) : json_null());
	output_summary(o, "revision_author",
		       all && all->revision ? json_string(all->revision_author)
					    : json_null());
}

/* The work in front of the nodes: that is what people come for. */
static void put_work(struct output *o, const struct overview *overview)
{
	const Synod__Admin__OverviewResponse *all = overview->all;

	output_aside_begin(o, "syncs", work_sync_columns, work_n_sync_columns);
	for (size_t i = 0; all && i < all->n_syncs; i++)
		work_sync_row(o, all->syncs[i]);
	bool is_gap = o->n_rows > 0 && output_is_table(o);
	output_aside_end(o);
	if (is_gap)
		fputc('\n', o->file);
	work_put_chains(o, overview);
	work_put_requests(o, overview);
	reconcile_put_summary(o, all);
	output_aside_begin(o, "tasks", work_task_columns, work_n_task_columns);
	for (size_t i = 0; !output_is_table(o) && all && i < all->n_tasks; i++)
		work_task_row(o, all->tasks[i]);
	output_aside_end(o);
}

static const struct column certificate_columns[] = {
	{"node", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"use", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"until", NULL, COLUMN_TIME, COLUMN_IS_HIDDEN},
};
SHAPE(certificate, certificate_columns);

/* For programs: people hear of a certificate when it is about to end. */
static void put_certificates(struct output *o, const struct view *v)
{
	output_aside_begin(o, "certificates", certificate_columns,
			   N_OF(certificate_columns));
	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Admin__NodeStatus *s = v->nodes[i].status;
		for (size_t j = 0; s->supply && j < s->supply->n_certificates;
		     j++) {
			const Synod__Supply__Certificate *x =
				s->supply->certificates[j];
			struct cell cells[] = {cell_text(s->name),
					       cell_text(x->use),
					       cell_time(x->until_us)};
			output_row(o, cells);
		}
	}
	output_aside_end(o);
}

/* An endpoint that does not answer cannot say which node it belongs to. */
static void judge_endpoint(struct health *h, const struct link_answer *a)
{
	char next[HEALTH_NEXT_MAX] = "";

	phrase_add(next, sizeof next, "%s", a->hint);
	if (a->hint[0] && a->e.code != ERR_PERMISSION)
		phrase_add(
			next, sizeof next,
			"; if the node was removed from the cluster, delete "
			"its endpoint from SYNODCTL_ENDPOINT or the context");
	health_silent_endpoint(h, a->e.text, next);
}

static void judge_screen(struct ctl *c, struct screen *s)
{
	const struct ask *a = &s->ask;
	const struct link_answer *silent = &s->overview.answers[0];
	health_judge(&s->health, &a->view);
	health_judge_work(&s->health, &s->overview);
	for (size_t i = 0; i < a->n_answers; i++)
		if (a->answers[i].e.code)
			judge_endpoint(&s->health, &a->answers[i]);
	/* A node of an earlier version does not know the question. */
	if (!s->overview.all && silent->e.code != ERR_INVALID)
		health_silent_endpoint(
			&s->health, silent->e.text,
			HEALTH_STEP(silent->hint, "synodctl sync list"));
}

/* Why the row of a healthy node has empty cells. */
static void put_unasked(FILE *out, const struct view *v)
{
	size_t n = 0;

	for (size_t i = 0; i < v->n_nodes; i++)
		if (!v->nodes[i].is_own && view_is_reachable(&v->nodes[i]))
			fprintf(out, "%s%s",
				n++ ? ", " : "(not queried directly: ",
				v->nodes[i].status->name);
	if (n > 0)
		fputs("; add endpoints to fill in the empty columns)\n", out);
}

static void show_screen(struct ctl *c, struct screen *s)
{
	struct output *o = &c->output;
	output_begin(o, view_columns, view_n_columns);
	put_summary(o, s);
	if (output_is_table(o))
		put_status_head(c, s);
	put_work(o, &s->overview);
	if (output_is_json(o))
		put_certificates(o, &s->ask.view);
	view_rows(&s->ask.view, o);
	output_flush(o);
	if (!output_is_table(o))
		return;
	put_unasked(o->file, &s->ask.view);
	put_problems(o->file, &s->health);
}

static int draw_status(struct ctl *c)
{
	struct screen s = {0};
	int rc = ask_status(c, &s.ask);
	if (rc == 0) {
		overview_try(c, NULL, OVERVIEW_EVERYONE, &s.overview);
		overview_to_view(&s.overview, &s.ask.view);
		judge_screen(c, &s);
		show_screen(c, &s);
		if (c->options.has_exit_code && s.health.level != HEALTH_OK)
			rc = EXIT_UNHEALTHY;
	}
	overview_clear(&s.overview);
	ask_clear(&s.ask);
	return rc;
}

static int run_status(struct ctl *c)
{
	/* Behind a pipe, too, somebody wants to know what is wrong: ssh, cron,
	 * a pager. Who wants rows says so. */
	if (c->options.output == OUTPUT_AUTO) {
		c->output.format = OUTPUT_TABLE;
		c->output.has_header = !c->options.no_headers;
	}
	/* The health is no row: jsonl must carry it too. */
	c->output.has_whole_lines = true;
	return watch_run(c, draw_status);
}

static const struct ctl_flag flags[] = {
	OPTION_WATCH,
	OPTION_SWITCH("exit-code", 0, has_exit_code,
		      "exit with 5 if there is any problem"),
	{0},
};

/* These objects are built without a table; the columns give their type. */
static const struct column health_problem_columns[] = {
	{"level", NULL, COLUMN_TEXT, 0},   {"about", NULL, COLUMN_TEXT, 0},
	{"text", NULL, COLUMN_TEXT, 0},    {"next", NULL, COLUMN_TEXT, 0},
	{"command", NULL, COLUMN_TEXT, 0}, {"stops", NULL, COLUMN_BOOL, 0},
};
SHAPE(health_problem, health_problem_columns);

static const struct result_member status_summary[] = {
	{.name = "cluster", .kind = COLUMN_TEXT},
	{.name = "cluster_id", .kind = COLUMN_TEXT},
	{.name = "leader", .kind = COLUMN_TEXT},
	{.name = "term", .kind = COLUMN_NUMBER},
	{.name = "health", .kind = COLUMN_TEXT},
	{.name = "failures_tolerated", .kind = COLUMN_NUMBER},
	{.name = "problems", .rows = {&shape_health_problem}},
	{.name = "problems_left_out", .kind = COLUMN_NUMBER},
	{.name = "waiting_columns", .rows = {&shape_health_problem}},
	{.name = "revision", .kind = COLUMN_NUMBER},
	{.name = "revision_author", .kind = COLUMN_TEXT},
	{.name = "syncs", .rows = {&shape_sync}},
	{.name = "chains", .rows = {&shape_chain}},
	{.name = "api_requests", .rows = {&shape_api_requests}},
	{.name = "verification", .rows = {&shape_sync_verification}},
	{.name = "tasks", .rows = {&shape_task}},
	{.name = "certificates", .rows = {&shape_certificate}},
	{.name = "retention", .schema = retention_schema},
	{0},
};

const struct ctl_command command_status = {
	.noun = "status",
	.args = "",
	.summary = "show cluster health, problems and next steps",
	.when = "Start with this command. "
		"If it does not show the cause of a problem, run `doctor`. "
		"Monitoring systems use the `check` commands.",
	.detail =
		"Each node has only limited information about the others, so "
		"pass several endpoints to query each node directly. NODES are "
		"the nodes that run the tasks of a sync, CONFLICTS is the "
		"number of open conflicts that need a manual decision, and DLQ "
		"the number of dead letters (changes that a target rejected).",
	.flags = flags,
	.examples = {"synodctl status", "synodctl status --watch=2s",
		     "synodctl status --endpoint "
		     "ipc:///run/n1.sock,ipc:///run/n2.sock",
		     "synodctl status --exit-code -o json"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/status"},
	.result = {.rows = {&shape_node}, .summary = status_summary},
	.group = GROUP_HEALTH,
	.task = "See whether replication is healthy",
	.order = 20,
	.run = run_status,
};
