/* synodctl limit: the quotas and the maximum ages, for all nodes at once. */
#include <string.h>
#include <time.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "node/config/value.h"
#include "node/ctl/act.h"
#include "node/ctl/amount.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/retention.h"
#include "proto/age_limit.h"

enum { LOOK_NS = 100 * 1000 * 1000 };

static const struct column columns[] = {
	{"node", "NODE", COLUMN_TEXT, 0},
	{"store", "STORE", COLUMN_TEXT, 0},
	{"used_bytes", "USED", COLUMN_BYTES, 0},
	{"limit_bytes", "LIMIT", COLUMN_BYTES, 0},
	{"set_by", "SET-BY", COLUMN_TEXT, 0},
	{"disk_free_bytes", "DISK-FREE", COLUMN_BYTES, 0},
	{"full", "FULL", COLUMN_BOOL, 0},
	{"file_bytes", "NODE-FILE", COLUMN_BYTES, COLUMN_IS_WIDE},
	{"most_bytes", "MAXIMUM", COLUMN_BYTES, COLUMN_IS_WIDE},
};
SHAPE(store_usage, columns);

static const Synod__Supply__Supply *heard_supply(const struct view_node *n)
{
	return n->is_own || view_is_reachable(n) ? n->status->supply : NULL;
}

static void show_limits(struct ctl *c, const struct view *v)
{
	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Supply__Supply *all = heard_supply(&v->nodes[i]);
		const char *node = v->nodes[i].status->name;
		if (!all)
			ctl_note(
				c,
				"%s is unreachable or did not report its limits",
				node);
		for (size_t j = 0; all && j < all->n_stores; j++) {
			const Synod__Supply__Store *s = all->stores[j];
			const struct cell cells[] = {
				cell_text(node),
				cell_text(s->name),
				cell_number(s->bytes),
				cell_number(s->limit_bytes),
				cell_text(s->cluster_bytes ? "cluster"
							   : "file"),
				s->disk_bytes ? cell_number(s->disk_free_bytes)
					      : cell_none(),
				cell_bool(s->is_full),
				cell_number(s->file_bytes),
				cell_number(s->most_bytes)};
			output_row(&c->output, cells);
		}
	}
}

static int run_limit_list(struct ctl *c)
{
	struct overview o = {0};
	struct ask a;
	const int rc = ask_status(c, &a);

	if (!rc) {
		(void)overview_try(c, NULL, OVERVIEW_EVERYONE, &o);
		show_limits(c, &a.view);
		retention_put_summary(&c->output, &o);
		retention_note_ages(c, &o);
	}
	overview_clear(&o);
	ask_clear(&a);
	return rc;
}

static bool is_in_effect(const struct view *v,
			 const Synod__Admin__LimitRequest *set)
{
	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Supply__Supply *all = heard_supply(&v->nodes[i]);
		for (size_t j = 0; all && j < all->n_stores; j++)
			if ((!set->store[0] ||
			     strcmp(set->store, all->stores[j]->name) == 0) &&
			    all->stores[j]->cluster_bytes != set->bytes)
				return false;
	}
	return true;
}

/* Each node takes it when its own state has the entry. */
static int change_limit(struct ctl *c, uint64_t bytes)
{
	Synod__Admin__LimitRequest body;
	struct ask a = {0};

	synod__admin__limit_request__init(&body);
	body.store = ctl_text(c->n_args ? c->args[0] : "");
	body.bytes = bytes;
	if (c->n_args && strcmp(body.store, "log") != 0 &&
	    strcmp(body.store, "state") != 0)
		return ctl_usage(
			c,
			"unknown limit '%.40s': use log or state for a size, "
			"or age, log-age, journal-age or dlq-age",
			body.store);
	int rc = act_ask(c, &body.base);
	const int64_t until_us = thread_now_us() + c->options.timeout_ms * 1000;
	while (!rc) {
		rc = ask_status(c, &a);
		if (rc || is_in_effect(&a.view, &body) ||
		    thread_now_us() >= until_us)
			break;
		ask_clear(&a);
		nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
	}
	if (!rc)
		show_limits(c, &a.view);
	if (!rc && !is_in_effect(&a.view, &body))
		rc = ctl_pending(
			c, "synodctl limit list",
			"the limit is committed but not yet in effect on every node");
	ask_clear(&a);
	return rc;
}

static int change_age(struct ctl *c, uint64_t age_s)
{
	Synod__Admin__LimitRequest body;

	synod__admin__limit_request__init(&body);
	body.store = ctl_text(c->args[0]);
	body.age_s = age_s;
	const int rc = act_ask(c, &body.base);

	return rc ? rc : run_limit_list(c);
}

/* Unlike a quota, a mistyped age deletes data. */
static int set_age(struct ctl *c)
{
	char effect[256] = "", age[CONFIG_VALUE_TEXT_MAX];
	struct amount a = {0};

	if (c->n_args < 2 || !amount_read(c->args[1], &a) ||
	    a.kind != AMOUNT_SECONDS || a.value < 1 ||
	    a.value > (double)AGE_LIMIT_MAX_S)
		return ctl_usage(
			c, "specify an age from 1s to 36500d, such as 30d");
	config_value_put_duration((int64_t)a.value * 1000, age);
	phrase_add(effect, sizeof effect,
		   "Data that is older than %s will be deleted from all nodes, "
		   "and can no longer be shown, restored or undone.",
		   age);
	const int rc = ctl_confirm(c, effect);

	return rc ? rc : change_age(c, (uint64_t)a.value);
}

static int run_limit_set(struct ctl *c)
{
	struct amount a = {0};

	if (c->n_args && age_limits_named(c->args[0]))
		return set_age(c);
	if (c->n_args < 2 || !amount_read(c->args[1], &a) ||
	    a.kind != AMOUNT_BYTES || a.value < 0x1p24 || a.value > 0x1p44)
		return ctl_usage(
			c,
			"specify log or state, and a size from 16MiB to 16TiB; "
			"or age, log-age, journal-age or dlq-age, and a duration");
	return change_limit(c, (uint64_t)a.value);
}

static int run_limit_reset(struct ctl *c)
{
	if (c->n_args && age_limits_named(c->args[0]))
		return change_age(c, 0);
	return change_limit(c, 0);
}

static const struct result_member limit_summary[] = {
	{.name = "retention", .schema = retention_schema},
	{0},
};

const struct ctl_command command_limit_list = {
	.noun = "limit",
	.verb = "list",
	.args = "",
	.summary = "show storage usage and limits on each node",
	.examples = {"synodctl limit list"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/limits"},
	.result = {.rows = {&shape_store_usage}, .summary = limit_summary},
	.group = GROUP_CLUSTER,
	.order = 1100,
	.run = run_limit_list,
};

const struct ctl_command command_limit_set = {
	.noun = "limit",
	.verb = "set",
	.args = "LIMIT VALUE",
	.summary = "set a storage limit or a maximum age",
	.detail =
		"Sets the size limit of the change log or the state store on all nodes. "
		"It overrides the node files and works even while a store is full. "
		"A limit at which a store would be full immediately is refused. "
		"LIMIT is log or state for a size. "
		"For a maximum age it is log-age (the change log and history), "
		"journal-age (conflicts, repairs and other journals), "
		"dlq-age (dead letters), "
		"or age for all three. "
		"Only an age needs confirmation. "
		"Undelivered changes and open decisions never expire; "
		"`status` lists them.",
	.examples = {"synodctl limit set log 128GiB",
		     "synodctl limit set age 30d",
		     "synodctl limit set log-age 7d --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 2,
	.role = ROLE_ADMIN,
	.route = {.method = "PUT",
		  .path = "/limits/{store}",
		  .args = "store size"},
	.result = {.rows = {&shape_store_usage}, .summary = limit_summary},
	.group = GROUP_CLUSTER,
	.order = 1110,
	.api_order = 1121,
	.run = run_limit_set,
};

const struct ctl_command command_limit_reset = {
	.noun = "limit",
	.verb = "reset",
	.args = "[LIMIT]",
	.summary = "revert to the storage limits in the node files",
	.detail = "A maximum age is removed only if LIMIT names it.",
	.examples = {"synodctl limit reset", "synodctl limit reset log",
		     "synodctl limit reset age"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.role = ROLE_ADMIN,
	.route = {.method = "POST", .path = "/limits/reset", .args = "store?"},
	.result = {.rows = {&shape_store_usage}, .summary = limit_summary},
	.group = GROUP_CLUSTER,
	.order = 1120,
	.run = run_limit_reset,
};
