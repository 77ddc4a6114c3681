/* synodctl check: for a monitoring system. Each one judges its own subject
 * only, so that its bounds mean what they say. */
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/alerts.h"
#include "node/ctl/amount.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"
#include "node/ctl/nagios_output.h"
#include "node/ctl/overview.h"
#include "proto/flow.h"

enum { DAY_S = 86400 };
static const struct plugin_bounds MISSING = {0, -1, false};
static const struct plugin_bounds LAG_S = {30, 300, false};
static const struct plugin_bounds LEFT_S = {30 * DAY_S, 7 * DAY_S, true};
static const struct plugin_bounds USED_PERCENT = {80, 90, false};

struct check {
	struct ctl *c;
	struct ask ask;
	struct plugin plugin;
	struct plugin_bounds bounds;
	struct plugin_bounds free_bytes; /* of disks; then not by bounds */
};

/* -- bounds ---------------------------------------------------------------- */
struct bound_form {
	enum amount_kind kind;
	double bare; /* what a number without a unit is worth */
	const char *example;
};

static int read_bound(struct check *k, const struct bound_form *form,
		      bool is_warn)
{
	const char *text = is_warn ? k->c->options.warn : k->c->options.crit;
	struct plugin_bounds *b = &k->bounds;
	struct amount a = {0};

	if (!text)
		return 0;
	bool is_good = amount_read(text, &a);
	if (a.kind == AMOUNT_BARE)
		a = (struct amount){form->kind, a.value * form->bare};
	if (a.kind == AMOUNT_BYTES && form->kind == AMOUNT_PERCENT)
		b = &k->free_bytes;
	else if (a.kind != form->kind ||
		 (a.kind == AMOUNT_PERCENT && a.value > 100))
		is_good = false;
	if (!is_good)
		return ctl_usage(k->c, "--%s: '%.40s' is not %s",
				 is_warn ? "warn" : "crit", text,
				 form->example);
	*(is_warn ? &b->warn : &b->crit) = a.value;
	return 0;
}

static bool is_reversed(const struct plugin_bounds *b)
{
	return b->warn >= 0 && b->crit >= 0 &&
	       (b->is_floor ? b->warn < b->crit : b->warn > b->crit);
}

static int read_bounds(struct check *k, const struct bound_form *form)
{
	const struct ctl_options *o = &k->c->options;
	struct plugin_bounds *b = &k->bounds;

	k->free_bytes = (struct plugin_bounds){-1, -1, true};
	if (read_bound(k, form, true) || read_bound(k, form, false))
		return EXIT_USAGE;
	if ((k->free_bytes.warn >= 0) != (k->free_bytes.crit >= 0) && o->warn &&
	    o->crit)
		return ctl_usage(
			k->c,
			"--warn and --crit must both be percentages or both be sizes");
	if (o->warn && o->crit &&
	    (is_reversed(b) || is_reversed(&k->free_bytes)))
		return ctl_usage(
			k->c,
			"--crit %.40s would be reached before --warn %.40s",
			o->crit, o->warn);
	/* A default gives way to what was said. */
	if (is_reversed(b))
		b->warn = b->crit = o->warn ? b->warn : b->crit;
	return 0;
}

static int run_check(struct ctl *c, const struct plugin_bounds *usual,
		     const struct bound_form *form,
		     int (*judge)(struct check *))
{
	struct check k = {.c = c, .bounds = *usual};
	int rc = read_bounds(&k, form);

	if (!rc)
		rc = ask_status(c, &k.ask);
	if (!rc && k.ask.view.is_mixed)
		plugin_say(&k.plugin, PLUGIN_UNKNOWN,
			   "the endpoints belong to more than one cluster");
	if (!rc)
		rc = judge(&k);
	if (!rc)
		rc = plugin_end(c, &k.plugin);
	ask_clear(&k.ask);
	return rc;
}

static void put_count(struct check *k, const char *label, uint64_t n)
{
	plugin_figure(&k->plugin, (struct plugin_figure){(double)n, "", NULL},
		      "%s", label);
}

/* -- cluster --------------------------------------------------------------- */
static int check_members(struct check *k)
{
	const struct view *v = &k->ask.view;
	char missing[PLUGIN_TEXT_MAX / 2] = "";
	size_t n_members = 0, n_missing = 0;
	uint64_t behind = 0;
	struct health h;

	health_judge(&h, v);
	for (size_t i = 0; i < h.n_problems; i++)
		if (h.problems[i].level == HEALTH_CRITICAL &&
		    strncmp(h.problems[i].subject, "node ", 5) != 0)
			plugin_say(&k->plugin, PLUGIN_CRITICAL, "%s",
				   h.problems[i].text);
		else if (strcmp(h.problems[i].subject, "links") == 0)
			plugin_say(&k->plugin, PLUGIN_WARNING, "%s",
				   h.problems[i].text);
	for (const struct view_node *n = v->nodes; n < v->nodes + v->n_nodes;
	     n++) {
		if (!view_is_member(n))
			continue;
		n_members++;
		behind = n->behind > behind ? n->behind : behind;
		if (strcmp(n->state, "leader") == 0 ||
		    strcmp(n->state, "follower") == 0)
			continue;
		n_missing++;
		phrase_add(missing, sizeof missing, ", %s is %s",
			   n->status->name, n->state);
	}
	plugin_say(&k->plugin, plugin_judge(&k->bounds, (double)n_missing),
		   "%zu of %zu nodes are active, leader: %s%s",
		   n_members - n_missing, n_members,
		   v->leader ? v->leader->status->name : "none", missing);
	plugin_figure(&k->plugin,
		      (struct plugin_figure){(double)n_missing, "", &k->bounds},
		      "missing");
	put_count(k, "nodes", n_members);
	put_count(k, "term", v->term);
	put_count(k, "behind", behind);
	return 0;
}

static int run_check_cluster(struct ctl *c)
{
	const struct bound_form form = {AMOUNT_BARE, 1, "a number of nodes"};

	return run_check(c, &MISSING, &form, check_members);
}

/* -- sync ------------------------------------------------------------------ */
/* What status says, of this sync alone. Without the connections each task tells
 * of its own. The lag alert is left out, because the check has its own bounds.
 */
static void check_sync_health(struct check *k,
			      const Synod__Admin__SyncInfo *sync)
{
	enum { ALERTS_MAX = 8 };
	Synod__Admin__AlertInfo *alerts[ALERTS_MAX];
	Synod__Admin__SyncInfo copy = *sync, *s = &copy;
	Synod__Admin__OverviewResponse one;
	const struct overview o = {.all = &one};
	struct health h = {0};

	s->alerts = alerts;
	s->n_alerts = 0;
	for (size_t i = 0; i < sync->n_alerts && i < ALERTS_MAX; i++)
		if (sync->alerts[i] != alerts_find(sync, "lag"))
			alerts[s->n_alerts++] = sync->alerts[i];
	synod__admin__overview_response__init(&one);
	one.n_syncs = 1;
	one.syncs = &s;
	one.n_tasks = s->n_tasks;
	one.tasks = s->tasks;
	health_judge_work(&h, &o);
	for (size_t i = 0; i < h.n_problems; i++)
		if (h.problems[i].level != HEALTH_OK)
			plugin_say(&k->plugin,
				   h.problems[i].level == HEALTH_CRITICAL
					   ? PLUGIN_CRITICAL
					   : PLUGIN_WARNING,
				   "%s", h.problems[i].text);
}

/* The flags, then the sync's `alerts`, then the defaults. */
static struct plugin_bounds lag_bounds(const struct check *k,
				       const Synod__Admin__SyncInfo *s)
{
	const Synod__Admin__AlertInfo *lag = alerts_find(s, "lag");
	const struct ctl_options *o = &k->c->options;
	struct plugin_bounds b = k->bounds;

	if (lag && !o->warn)
		b.warn = lag->warn > 0 ? lag->warn : -1;
	if (lag && !o->crit)
		b.crit = lag->crit > 0 ? lag->crit : -1;
	if (is_reversed(&b))
		b.warn = b.crit = o->warn ? b.warn : b.crit;
	return b;
}

static void check_overview(struct check *k,
			   const Synod__Admin__OverviewResponse *all,
			   const char *name)
{
	uint64_t most_us = 0, n_letters = 0, n_open = 0;
	struct plugin_bounds of_most = k->bounds;
	char lag[OUTPUT_TEXT_MAX];
	size_t n = 0;

	if (!k->ask.view.leader)
		plugin_say(
			&k->plugin, PLUGIN_CRITICAL,
			"no queried node has a leader, so none of them replicates");
	for (size_t i = 0; i < all->n_syncs; i++) {
		Synod__Admin__SyncInfo *s = all->syncs[i];
		if (name && strcmp(name, s->name) != 0)
			continue;
		const uint64_t us = flow_of(s).lag_us;
		const struct plugin_bounds bounds = lag_bounds(k, s);
		const enum plugin_state state =
			plugin_judge(&bounds, (double)us / 1e6);
		output_put_duration(us, lag);
		if (state != PLUGIN_OK)
			plugin_say(&k->plugin, state, "%s lags by %s", s->name,
				   lag);
		check_sync_health(k, s);
		if (us >= most_us) {
			most_us = us;
			of_most = bounds;
		}
		n_letters += s->letters;
		n_open += s->conflicts_open;
		n++;
	}
	output_put_duration(most_us, lag);
	plugin_say(&k->plugin, PLUGIN_OK, "%zu sync%s, lag %s", n, phrase_s(n),
		   lag);
	plugin_figure(
		&k->plugin,
		(struct plugin_figure){(double)most_us / 1e6, "s", &of_most},
		"lag");
	put_count(k, "dead_letters", n_letters);
	put_count(k, "open_conflicts", n_open);
}

static int check_syncs(struct check *k)
{
	const char *name = k->c->n_args ? k->c->args[0] : NULL;
	struct overview o = {0};
	int rc = overview_ask(k->c, OVERVIEW_EVERYONE, &o);

	if (!rc && name && !overview_sync(&o, name))
		rc = overview_no_sync(k->c, &o, name);
	if (!rc)
		check_overview(k, o.all, name);
	overview_clear(&o);
	return rc;
}

static int run_check_sync(struct ctl *c)
{
	const struct bound_form form = {AMOUNT_SECONDS, 1,
					"a duration, such as 500ms, 30s or 5m"};

	return run_check(c, &LAG_S, &form, check_syncs);
}

/* -- certificates and disks ------------------------------------------------ */
/* NULL: there is nothing to judge; of a member that is said. */
static const Synod__Supply__Supply *supply_of(struct check *k,
					      const struct view_node *n)
{
	const bool is_heard = n->is_own || view_is_reachable(n);

	if (is_heard && n->status->supply)
		return n->status->supply;
	if (view_is_member(n))
		plugin_say(
			&k->plugin, PLUGIN_UNKNOWN, "%s %s", n->status->name,
			is_heard
				? "did not report: it is starting, or it or the queried node runs an older version"
				: "is unreachable");
	return NULL;
}

static void say_certificate(struct check *k, enum plugin_state state,
			    const char *which, double left_s)
{
	char left[OUTPUT_TEXT_MAX] = "";

	if (left_s >= 2 * DAY_S)
		phrase_add(left, sizeof left, "%d days", (int)(left_s / DAY_S));
	else if (left_s > 0)
		output_put_duration((uint64_t)(left_s * 1e6), left);
	plugin_say(&k->plugin, state, "the %s %s%s", which,
		   left[0] ? "expires in " : "has expired", left);
}

static int check_certificates(struct check *k)
{
	const struct view *v = &k->ask.view;
	char first[PLUGIN_TEXT_MAX / 4] = "", which[sizeof first];
	double least_s = 0;

	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Supply__Supply *s = supply_of(k, &v->nodes[i]);
		const char *node = v->nodes[i].status->name;
		for (size_t j = 0; s && j < s->n_certificates; j++) {
			const Synod__Supply__Certificate *x =
				s->certificates[j];
			const int64_t left = x->until_us / 1000000 -
					     ctl_now_us(k->c) / 1000000;
			const double left_s = (double)left;
			const enum plugin_state state =
				left <= 0 ? PLUGIN_CRITICAL
					  : plugin_judge(&k->bounds, left_s);
			(void)snprintf(which, sizeof which,
				       "%.20s certificate of %.63s", x->use,
				       node);
			if (state != PLUGIN_OK)
				say_certificate(k, state, which, left_s);
			if (!first[0] || left_s < least_s) {
				memcpy(first, which, sizeof first);
				least_s = left_s;
			}
			plugin_figure(
				&k->plugin,
				(struct plugin_figure){left_s, "s", &k->bounds},
				"%s_%s", node, x->use);
		}
	}
	if (first[0])
		say_certificate(k, PLUGIN_OK, first, least_s);
	else
		plugin_say(&k->plugin, PLUGIN_OK, "no certificate is in use");
	return 0;
}

static int run_check_cert(struct ctl *c)
{
	const struct bound_form form = {AMOUNT_SECONDS, DAY_S,
					"a duration, such as 30d or 48h"};

	return run_check(c, &LEFT_S, &form, check_certificates);
}

/* Gives the percent that are used. */
static double check_quota(struct check *k, const char *node,
			  const Synod__Supply__Store *s)
{
	const double used =
		s->limit_bytes ? 100 * (double)s->bytes / (double)s->limit_bytes
			       : 0;
	const enum plugin_state state =
		s->is_full ? PLUGIN_CRITICAL : plugin_judge(&k->bounds, used);

	if (state != PLUGIN_OK)
		plugin_say(&k->plugin, state,
			   "the %s of %s %s %.0f%% of its limit", s->name, node,
			   s->is_full ? "is refusing changes at" : "is at",
			   used);
	plugin_figure(&k->plugin, (struct plugin_figure){used, "%", &k->bounds},
		      "%s_%s", node, s->name);
	return used;
}

/* Likewise. */
static double check_volume(struct check *k, const char *node,
			   const Synod__Supply__Store *s)
{
	const bool is_by_size =
		k->free_bytes.warn >= 0 || k->free_bytes.crit >= 0;
	const double room = (double)s->disk_free_bytes;
	char left[OUTPUT_TEXT_MAX];

	if (!s->disk_bytes)
		return 0;
	const double used = 100 - 100 * room / (double)s->disk_bytes;
	const struct plugin_figure f =
		is_by_size ? (struct plugin_figure){room, "B", &k->free_bytes}
			   : (struct plugin_figure){used, "%", &k->bounds};
	const enum plugin_state state = plugin_judge(f.bounds, f.value);
	output_put_bytes(s->disk_free_bytes, left);
	if (state != PLUGIN_OK)
		plugin_say(&k->plugin, state,
			   "the %s disk of %s is %.0f%% full, %s free", s->name,
			   node, used, left);
	plugin_figure(&k->plugin, f, "%s_%s_disk%s", node, s->name,
		      is_by_size ? "_free" : "");
	return used;
}

static int check_disks(struct check *k)
{
	const struct view *v = &k->ask.view;
	double disk_most = 0, quota_most = 0;

	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Supply__Supply *s = supply_of(k, &v->nodes[i]);
		const char *node = v->nodes[i].status->name;
		for (size_t j = 0; s && j < s->n_stores; j++) {
			const double disk = check_volume(k, node, s->stores[j]);
			const double quota = check_quota(k, node, s->stores[j]);
			disk_most = disk > disk_most ? disk : disk_most;
			quota_most = quota > quota_most ? quota : quota_most;
		}
	}
	plugin_say(
		&k->plugin, PLUGIN_OK,
		"the fullest disk is at %.0f%%, the fullest store at %.0f%% of its limit",
		disk_most, quota_most);
	return 0;
}

static int run_check_disk(struct ctl *c)
{
	const struct bound_form form = {
		AMOUNT_PERCENT, 1,
		"a usage limit, such as 80%, or a minimum of free space, such as 10GiB"};

	return run_check(c, &USED_PERCENT, &form, check_disks);
}

/* -- commands -------------------------------------------------------------- */
static const struct ctl_flag flags[] = {
	OPTION_TEXT("warn", 'w', "BOUND", warn, "threshold for WARNING"),
	OPTION_TEXT("crit", 'c', "BOUND", crit, "threshold for CRITICAL"),
	{0},
};

#define CHECK_EXITS                                                            \
	" Prints one line in the Nagios plugin format and exits with 0 (OK), " \
	"1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN)."

static const char for_monitoring[] =
	"This command is for monitoring systems. "
	"To see the health of a cluster yourself, use `status`.";

const struct ctl_command command_check_cluster = {
	.noun = "check",
	.verb = "cluster",
	.args = "",
	.summary = "monitoring check: leader and missing nodes",
	.when = for_monitoring,
	.detail =
		"The thresholds are the number of nodes that may be missing; "
		"by default any missing node is a warning. "
		"It is critical if there is no leader or no node responds." CHECK_EXITS,
	.flags = flags,
	.examples = {"synodctl check cluster",
		     "synodctl check cluster --warn 0 --crit 1"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/checks/cluster"},
	.result = {.rows = {&shape_check}},
	.group = GROUP_HEALTH,
	.order = 1060,
	.run = run_check_cluster,
};

const struct ctl_command command_check_sync = {
	.noun = "check",
	.verb = "sync",
	.args = "[NAME]",
	.summary = "monitoring check: replication lag and errors",
	.when = for_monitoring,
	.detail =
		"The thresholds are the replication lag. "
		"They default to `lag_warn` and `lag_crit` of a sync that has one of them in its `alerts`, "
		"and otherwise to 30s and 5m. "
		"Any other problem that `status` reports for a sync also counts." CHECK_EXITS,
	.flags = flags,
	.examples = {"synodctl check sync",
		     "synodctl check sync stock --warn 5s --crit 1m"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/checks/sync", .args = "name?"},
	.result = {.rows = {&shape_check}},
	.group = GROUP_HEALTH,
	.order = 1070,
	.run = run_check_sync,
};

const struct ctl_command command_check_cert = {
	.noun = "check",
	.verb = "cert",
	.args = "",
	.summary = "monitoring check: certificate expiry",
	.when = for_monitoring,
	.detail =
		"Checks the certificates in use on all nodes. "
		"The thresholds are the remaining validity, by default 30d and 7d." CHECK_EXITS,
	.flags = flags,
	.examples = {"synodctl check cert --warn 60d --crit 2w"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/checks/cert"},
	.result = {.rows = {&shape_check}},
	.group = GROUP_HEALTH,
	.order = 1080,
	.run = run_check_cert,
};

const struct ctl_command command_check_disk = {
	.noun = "check",
	.verb = "disk",
	.args = "",
	.summary = "monitoring check: disk space and storage limits",
	.when = for_monitoring,
	.detail =
		"The thresholds are either the percentage of a disk or storage limit that may be used, "
		"by default 80% and 90%, "
		"or the space that must be free on each disk. "
		"It is critical if a store is refusing changes." CHECK_EXITS,
	.flags = flags,
	.examples = {"synodctl check disk",
		     "synodctl check disk --warn 20GiB --crit 5GiB"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/checks/disk"},
	.result = {.rows = {&shape_check}},
	.group = GROUP_HEALTH,
	.order = 1090,
	.run = run_check_disk,
};
