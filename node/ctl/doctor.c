/* synodctl doctor: looks at everything that can be looked at from here, also by
 * trying it, and says of each thing whether it is well and what to do. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "connectors/interface/describe.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"
#include "node/ctl/health_links.h"
#include "node/ctl/health_secrets.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/sync_mode.h"
#include "node/define/define.h"

/* Databases are asked meanwhile. */
enum {
	ASK_TIMEOUT_MS = 30000,
	/* Last-write-wins goes by the nodes' clocks; LIMIT of a stamp's lead
	 * over the wall is 500 ms. */
	CLOCK_WARN_US = 100 * 1000,
	CLOCK_FAIL_US = 500 * 1000,
	TEXT_MAX = 400,
};

static const struct column columns[] = {
	{"check", "CHECK", COLUMN_TEXT, 0},
	{"result", "RESULT", COLUMN_TEXT, COLUMN_IS_STATE},
	{"text", "TEXT", COLUMN_TEXT, 0},
	{"next", "WHAT TO DO", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(doctor_check, columns);

struct doctor {
	struct ctl *c;
	struct ask ask;
	struct overview overview;
	struct health health;
	bool is_shown[HEALTH_PROBLEMS_MAX];
	size_t n_level[HEALTH_CRITICAL + 1];
};

/* -- rows ------------------------------------------------------------------ */

static void put_check(struct doctor *d, const char *check,
		      enum health_level level, const char *text,
		      const char *next)
{
	static const char *const words[] = {"ok", "warn", "fail"};
	struct cell cells[] = {cell_text(check), cell_text(words[level]),
			       cell_text(text), cell_filled(next)};
	d->n_level[level]++;
	output_row(&d->c->output, cells);
	/* The next one may take its time. */
	if (!output_is_table(&d->c->output))
		output_flush(&d->c->output);
}

/* What was found about it; else the text that it is well, if there is one. */
__attribute__((format(printf, 3, 4))) static void
put_found(struct doctor *d, const char *check, const char *fmt, ...)
{
	bool is_well = true;
	char text[TEXT_MAX];
	for (size_t i = 0; i < d->health.n_problems; i++) {
		const struct health_problem *p = &d->health.problems[i];
		if (d->is_shown[i] || strcmp(p->subject, check) != 0)
			continue;
		d->is_shown[i] = true;
		is_well = false;
		put_check(d, check, p->level, p->text, p->next);
	}
	if (!is_well)
		return;
	va_list args;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	put_check(d, check, HEALTH_OK, text, NULL);
}

/* -- nodes ----------------------------------------------------------------- */

static void check_endpoints(struct doctor *d)
{
	for (size_t i = 0; i < d->ask.n_answers; i++) {
		const struct link_answer *a = &d->ask.answers[i];
		char check[LIMIT_ADDRESS_BYTES + 16];
		char text[TEXT_MAX];
		char took[OUTPUT_TEXT_MAX];
		snprintf(check, sizeof check, "endpoint %s",
			 d->c->link.ends[i].url);
		if (a->e.code) {
			char next[HEALTH_NEXT_MAX] = "";
			phrase_add(next, sizeof next,
				   "synodctl status --endpoint %s",
				   SHELL_Q(d->c->link.ends[i].url));
			put_check(d, check, HEALTH_WARN, a->e.text,
				  HEALTH_STEP(a->hint, next));
			continue;
		}
		output_put_duration((uint64_t)a->took_us, took);
		snprintf(text, sizeof text, "%s responded in %s",
			 a->response->status->self
				 ? a->response->status->self->name
				 : "a node",
			 took);
		put_check(d, check, HEALTH_OK, text, NULL);
	}
}

static void check_node(struct doctor *d, const struct view_node *n)
{
	const Synod__Admin__NodeStatus *s = n->status;
	char check[HEALTH_SUBJECT_MAX];
	char used[OUTPUT_TEXT_MAX];
	char limit[OUTPUT_TEXT_MAX];
	snprintf(check, sizeof check, "node %s", s->name);
	if (!n->is_own) {
		put_found(d, check,
			  "%s, according to its peers; add its endpoint to "
			  "--endpoint for details",
			  n->state);
		return;
	}
	output_put_bytes(s->log_bytes, used);
	output_put_bytes(s->log_limit_bytes, limit);
	put_found(d, check, "%s, log %s of %s, %" PRIu64 " peer%s", n->state,
		  used, limit, s->peers_connected,
		  phrase_s(s->peers_connected));
}

static void check_versions(struct doctor *d)
{
	const struct view *v = &d->ask.view;
	const char *first = NULL;
	bool is_same = true;
	for (size_t i = 0; i < v->n_nodes; i++) {
		if (!v->nodes[i].is_own)
			continue;
		const char *version = v->nodes[i].status->version;
		first = first ? first : version;
		is_same &= strcmp(first, version) == 0;
	}
	if (is_same)
		put_check(d, "versions", HEALTH_OK, first ? first : "unknown",
			  NULL);
	else
		put_check(d, "versions", HEALTH_WARN,
			  "the nodes run different versions",
			  "synodctl node list -o wide  # finish the upgrade");
}

/* Half of the way there and back is not known: it is taken off. */
static void check_clocks(struct doctor *d)
{
	int64_t low = INT64_MAX;
	int64_t high = INT64_MIN;
	size_t n = 0;
	char text[TEXT_MAX];
	char by[OUTPUT_TEXT_MAX];
	for (size_t i = 0; i < d->ask.n_answers; i++) {
		const struct link_answer *a = &d->ask.answers[i];
		if (a->e.code || !a->response->status->self ||
		    a->response->status->self->time_us <= 0)
			continue;
		int64_t ahead =
			a->response->status->self->time_us - a->middle_us;
		int64_t slack = a->took_us / 2;
		low = ahead + slack < low ? ahead + slack : low;
		high = ahead - slack > high ? ahead - slack : high;
		n++;
	}
	if (n < 2) {
		put_check(d, "clocks", HEALTH_OK,
			  "not compared: pass the endpoints of all nodes with "
			  "--endpoint",
			  NULL);
		return;
	}
	int64_t apart = high > low ? high - low : 0;
	output_put_duration((uint64_t)apart, by);
	if (apart == 0)
		snprintf(text, sizeof text, "%zu clocks, no measurable skew",
			 n);
	else
		snprintf(text, sizeof text, "%zu clocks are at least %s apart",
			 n, by);
	put_check(d, "clocks",
		  apart > CLOCK_FAIL_US   ? HEALTH_CRITICAL
		  : apart > CLOCK_WARN_US ? HEALTH_WARN
					  : HEALTH_OK,
		  text,
		  apart > CLOCK_WARN_US
			  ? "chronyc tracking  # on each node; last-write-wins "
			    "depends on the clocks"
			  : NULL);
}

static void check_secret_store(struct doctor *d, const char *name)
{
	const Synod__Supply__SecretStore *store = NULL;
	char check[HEALTH_SUBJECT_MAX];
	size_t n = 0;

	for (size_t i = 0; i < d->ask.view.n_nodes; i++) {
		const Synod__Supply__SecretStore *s =
			health_find_secret_store(&d->ask.view.nodes[i], name);

		store = s ? s : store;
		n += s != NULL;
	}
	(void)snprintf(check, sizeof check, "secret store %s", name);
	if (store)
		put_found(d, check, "%.200s, used by %zu node%s",
			  store->address, n, phrase_s(n));
}

static void check_cluster(struct doctor *d)
{
	const struct view *v = &d->ask.view;
	put_found(d, "cluster", "leader: %s, %zu of %zu voters are reachable",
		  v->leader ? v->leader->status->name : "none",
		  view_count_voters(v, true), view_count_voters(v, false));
	for (size_t i = 0; i < v->n_nodes; i++)
		check_node(d, &v->nodes[i]);
	if (v->n_nodes > 1)
		put_found(d, "links",
			  "no link between running nodes is down; "
			  "node failures tolerated: %zu",
			  health_failures_tolerated(v));
	put_found(d, "digests", "the digests of the applied log entries match");
	check_versions(d);
	check_clocks(d);
	for (size_t i = 0; health_secret_stores[i]; i++)
		check_secret_store(d, health_secret_stores[i]);
}

/* -- connections ----------------------------------------------------------- */

/* Some node uses it, and has nothing to complain of. */
static bool is_at_work(const struct doctor *d, const char *connection)
{
	const Synod__Admin__OverviewResponse *all = d->overview.all;
	for (size_t i = 0; i < all->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = all->tasks[i];
		if (strcmp(t->connection, connection) == 0 &&
		    strcmp(t->state, "running") == 0 && !t->problem[0])
			return true;
	}
	return false;
}

static void judge_connection(struct doctor *d,
			     const Synod__Admin__ConnectionInfo *k,
			     const struct link_answer *answers)
{
	char check[HEALTH_SUBJECT_MAX];
	char text[TEXT_MAX];
	char next[HEALTH_NEXT_MAX];
	const struct link_answer *failed = NULL;
	size_t n_good = 0;
	size_t at = 0;
	snprintf(check, sizeof check, "connection %s", k->name);
	for (size_t i = 0; i < d->c->link.n_ends; i++) {
		/* Whether the node is there is another check. */
		if (answers[i].e.code && !answers[i].is_local && !failed) {
			failed = &answers[i];
			at = i;
		}
		n_good += answers[i].e.code == 0;
	}
	if (!failed) {
		put_found(d, check, "%s, tested from %zu node%s", k->type,
			  n_good, phrase_s(n_good));
		return;
	}
	if (connectors_is_on_one_host(k->type) && is_at_work(d, k->name)) {
		put_found(d, check,
			  "%s, a file on another host, where its tasks run",
			  k->type);
		return;
	}
	if (n_good > 0)
		snprintf(text, sizeof text,
			 "%zu node%s can connect, but %.80s cannot: %.250s",
			 n_good, phrase_s(n_good), d->c->link.ends[at].url,
			 failed->e.text);
	else
		snprintf(text, sizeof text, "no node can connect: %.250s",
			 failed->e.text);
	snprintf(next, sizeof next, "synodctl connection test %s --endpoint %s",
		 SHELL_Q(k->name), SHELL_Q(d->c->link.ends[at].url));
	put_check(d, check, n_good > 0 ? HEALTH_WARN : HEALTH_CRITICAL, text,
		  HEALTH_STEP(failed->hint, next));
}

/* What its owner has to run there: what stands in the way by now, and what
 * keeps two sides from giving one number. */
static void check_setup(struct doctor *d, const Synod__Admin__ConnectionInfo *k,
			const Synod__Admin__ConnectionResponse *found)
{
	const Synod__Admin__Finding *first = NULL;
	char check[HEALTH_SUBJECT_MAX], text[TEXT_MAX], next[HEALTH_NEXT_MAX];
	size_t n = 0;

	for (size_t i = 0; i < found->n_findings; i++) {
		const Synod__Admin__Finding *f = found->findings[i];
		if (!f->is_fatal && !(f->marks & FINDING_NUMBERS))
			continue;
		first = first && !(f->is_fatal && !first->is_fatal) ? first : f;
		n++;
	}
	if (!first)
		return;
	snprintf(text, sizeof text, "%.80s%s%.250s", first->table,
		 first->table[0] ? ": " : "", first->text);
	if (n > 1)
		phrase_add(text, sizeof text, "; and %zu more", n - 1);
	snprintf(check, sizeof check, "setup %s", k->name);
	snprintf(next, sizeof next, "synodctl connection setup %s --sql",
		 SHELL_Q(k->name));
	put_check(d, check, HEALTH_WARN, text, next);
}

/* By one node that reaches it: that takes longer than to log in. */
static void look_through(struct doctor *d,
			 const Synod__Admin__ConnectionInfo *k,
			 Synod__Admin__ConnectionRequest *body, int timeout_ms)
{
	struct link_answer answer = {0};

	body->with_check = true;
	if (link_call_any(&d->c->link, &body->base, timeout_ms, &answer) == 0 &&
	    answer.response->body_case ==
		    SYNOD__ADMIN__RESPONSE__BODY_CONNECTION)
		check_setup(d, k, answer.response->connection);
	link_answer_clear(&answer);
}

static void check_connection(struct doctor *d,
			     const Synod__Admin__ConnectionInfo *k)
{
	struct link_answer answers[LIMIT_NODES] = {0};
	Synod__Admin__ConnectionRequest body;
	int timeout_ms = ctl_timeout_ms(d->c, ASK_TIMEOUT_MS);
	synod__admin__connection_request__init(&body);
	body.action = SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST;
	body.name = k->name;
	link_call_all(&d->c->link, &body.base, timeout_ms, answers);
	judge_connection(d, k, answers);
	for (size_t i = 0; i < d->c->link.n_ends; i++)
		link_answer_clear(&answers[i]);
	look_through(d, k, &body, timeout_ms);
}

/* -- work ------------------------------------------------------------------ */

static void check_one_sync(struct doctor *d, const Synod__Admin__SyncInfo *s)
{
	char check[HEALTH_SUBJECT_MAX];
	snprintf(check, sizeof check, "sync %s", s->name);
	if (strcmp(s->state, "stopped") == 0) {
		put_check(d, check, HEALTH_WARN, "stopped", "synodctl status");
		return;
	}
	put_found(d, check, "%s, %zu task%s, %zu table%s",
		  output_state_word(s->state), s->n_tasks, phrase_s(s->n_tasks),
		  s->n_tables, phrase_s(s->n_tables));
}

static void check_verification(struct doctor *d,
			       const Synod__Admin__SyncInfo *s)
{
	char check[HEALTH_SUBJECT_MAX], text[HEALTH_TEXT_MAX],
		next[HEALTH_NEXT_MAX];
	const bool differs =
		reconcile_describe(s, ctl_now_us(d->c), text, sizeof text) &&
		!sync_mode_is_shadow(s);

	snprintf(check, sizeof check, "verification %s", s->name);
	snprintf(next, sizeof next, "synodctl verify status %s",
		 SHELL_Q(s->name));
	if (text[0])
		put_check(d, check, differs ? HEALTH_WARN : HEALTH_OK, text,
			  differs ? next : NULL);
}

static void check_work(struct doctor *d)
{
	const Synod__Admin__OverviewResponse *all = d->overview.all;
	char text[TEXT_MAX];
	if (!all) {
		put_check(d, "config", HEALTH_WARN,
			  d->overview.answers[0].e.text,
			  "synodctl node list -o wide");
		return;
	}
	if (all->revision == 0)
		snprintf(text, sizeof text,
			 "no definition has been applied yet");
	else
		snprintf(text, sizeof text,
			 "revision %u by %.63s: %zu connection%s, %zu sync%s",
			 all->revision, all->revision_author,
			 all->n_connections, phrase_s(all->n_connections),
			 all->n_syncs, phrase_s(all->n_syncs));
	put_check(d, "config", HEALTH_OK, text, NULL);
	for (size_t i = 0; i < all->n_connections; i++)
		check_connection(d, all->connections[i]);
	for (size_t i = 0; i < all->n_syncs; i++) {
		check_one_sync(d, all->syncs[i]);
		check_verification(d, all->syncs[i]);
	}
}

/* Of what had no check of its own: tasks. */
static void put_rest(struct doctor *d)
{
	for (size_t i = 0; i < d->health.n_problems; i++) {
		const struct health_problem *p = &d->health.problems[i];
		if (!d->is_shown[i])
			put_check(d, p->subject, p->level, p->text, p->next);
	}
}

static int examine_cluster(struct doctor *d)
{
	struct output *o = &d->c->output;
	overview_try(d->c, NULL, OVERVIEW_EVERYONE, &d->overview);
	health_judge(&d->health, &d->ask.view);
	health_judge_work(&d->health, &d->overview);
	output_begin(o, columns, N_OF(columns));
	check_endpoints(d);
	check_cluster(d);
	check_work(d);
	put_rest(d);
	output_summary_number(o, "ok", d->n_level[HEALTH_OK]);
	output_summary_number(o, "warn", d->n_level[HEALTH_WARN]);
	output_summary_number(o, "fail", d->n_level[HEALTH_CRITICAL]);
	output_flush(o);
	ctl_note(d->c, "%zu ok, %zu warn, %zu fail", d->n_level[HEALTH_OK],
		 d->n_level[HEALTH_WARN], d->n_level[HEALTH_CRITICAL]);
	return d->n_level[HEALTH_CRITICAL] > 0 ? EXIT_UNHEALTHY : EXIT_DONE;
}

static int run_doctor(struct ctl *c)
{
	struct doctor d = {.c = c};
	int rc = ask_status(c, &d.ask);
	if (rc == 0)
		rc = examine_cluster(&d);
	overview_clear(&d.overview);
	ask_clear(&d.ask);
	return rc;
}

static const struct result_member doctor_summary[] = {
	{.name = "ok", .kind = COLUMN_NUMBER},
	{.name = "warn", .kind = COLUMN_NUMBER},
	{.name = "fail", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_doctor = {
	.noun = "doctor",
	.args = "",
	.summary = "run active checks and suggest fixes",
	.when = "Use this command to find the cause of a problem, or to test a new installation. "
		"For everyday health, use `status`.",
	.detail = "Queries every endpoint, has each of those nodes log in to "
		  "each connection, and compares the nodes' log digests, "
		  "versions and clocks. Nothing is changed. Exits with 5 if a "
		  "check fails; warnings do not affect the exit code.",
	.examples = {"synodctl doctor",
		     "synodctl doctor --endpoint "
		     "ipc:///run/n1.sock,ipc:///run/n2.sock",
		     "synodctl doctor -o json"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/doctor", .traits = API_WAITS},
	.result = {.rows = {&shape_doctor_check}, .summary = doctor_summary},
	.group = GROUP_HEALTH,
	.task = "Find the cause of a problem",
	.order = 30,
	.run = run_doctor,
};
