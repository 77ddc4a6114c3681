/* synodctl node drain and undrain: a node without tasks can be stopped without
 * anybody noticing. */
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "node/config/nearest.h"
#include "node/ctl/act.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/moves.h"

/* -- drain ----------------------------------------------------------------- */

static int confirm_drain(struct ctl *c, const struct moves *m, const char *node)
{
	char tasks[160] = "";
	bool is_whole = true;
	char effect[320];
	for (size_t i = 0; i < m->n; i++)
		is_whole &= phrase_add(tasks, sizeof tasks, "%s%s",
				       i > 0 ? ", " : "", m->list[i].name);
	if (m->n == 0)
		snprintf(effect, sizeof effect,
			 "%.64s runs no tasks and will not be assigned any.",
			 node);
	else
		snprintf(effect, sizeof effect,
			 "%.64s runs %zu task%s (%s). They will move to other "
			 "nodes and pause briefly; no data is lost.",
			 node, m->n, phrase_s(m->n),
			 is_whole ? tasks : "synodctl node list");
	return ctl_confirm(c, effect);
}

static int ask_drain(struct ctl *c, const char *node, bool is_drained)
{
	Synod__Admin__DrainRequest body;
	synod__admin__drain_request__init(&body);
	body.node = ctl_text(node);
	body.is_drained = is_drained;
	return act_ask(c, &body.base);
}

/* Tasks are one thing, the leadership is another one. */
static void note_leader(struct ctl *c, const char *node)
{
	struct ask a;
	if (ask_status(c, &a) == 0 && a.view.leader &&
	    strcmp(a.view.leader->status->name, node) == 0)
		ctl_note(c,
			 "%s is still the leader; it transfers leadership when "
			 "you stop it, or run: synodctl node transfer-leader",
			 node);
	/* A remark that cannot be made is no failure. */
	c->failure = (struct ctl_failure){0};
	ask_clear(&a);
}

static int drain_node(struct ctl *c, struct moves *m, const char *node)
{
	int64_t begin_us = ctl_now_us(c);
	char took[OUTPUT_TEXT_MAX];
	int rc = ask_drain(c, node, true);

	if (rc)
		return rc;
	moves_output(c, m);
	output_summary(&c->output, "node", json_string(node));
	output_summary_number(&c->output, "index", c->response->done->index);
	output_summary_number(&c->output, "tasks", m->n);
	if (!m->has_stop) {
		moves_put_expected(c, m);
		ctl_note(c,
			 "%s is draining. To check: synodctl node list. To "
			 "undo: synodctl node undrain %s",
			 node, node);
		return 0;
	}
	rc = moves_wait(c, m);
	if (rc)
		return rc;
	output_put_duration((uint64_t)(ctl_now_us(c) - begin_us), took);
	ctl_note(c, "%s is drained after %s. To undo: synodctl node undrain %s",
		 node, took, node);
	note_leader(c, node);
	return 0;
}

/* Its tasks would stay with it, and whoever waits would wait for ever. */
static int check_takers(struct ctl *c, const struct overview *o,
			const char *node)
{
	struct ask a;
	int rc = ask_status(c, &a);
	size_t n = 0;
	for (size_t i = 0; rc == 0 && i < a.view.n_nodes; i++) {
		const struct view_node *other = &a.view.nodes[i];
		const char *name = other->status->name;
		n += strcmp(name, node) != 0 && view_is_reachable(other) &&
		     !overview_is_drained(o, name);
	}
	ask_clear(&a);
	if (rc || n > 0)
		return rc;
	return ctl_error(
		c, ERR_REFUSED,
		"synodctl node list  # then start or undrain another node",
		"no other node can take over the tasks of %.64s: all "
		"others are drained or unreachable",
		node);
}

/* Else whoever mistypes a name is told that it owns no task. */
static int check_member(struct ctl *c, const char *node)
{
	struct config_nearest near = config_nearest_init(node);
	struct ask a;
	struct err e;
	bool is_member = false;
	int rc = ask_status(c, &a);
	for (size_t i = 0; rc == 0 && i < a.view.n_nodes; i++) {
		const char *name = a.view.nodes[i].status->name;
		is_member |= strcmp(name, node) == 0;
		config_nearest_try(&near, name);
	}
	err_set(&e, ERR_NOTFOUND, "no cluster member has this name%s",
		ctl_meant(near.best).text);
	ask_clear(&a);
	return rc || is_member ? rc : ctl_fail(c, &e, "synodctl node list");
}

static int run_drain(struct ctl *c)
{
	struct moves m;
	struct overview o = {0};
	const char *node = c->args[0];
	int rc = moves_begin(c, &m);
	if (rc == 0)
		rc = overview_ask(c, OVERVIEW_ANYONE, &o);
	if (rc == 0) {
		moves_take_node(&m, &o, node);
		rc = m.n > 0 ? check_takers(c, &o, node)
			     : check_member(c, node);
	}
	if (rc == 0)
		rc = confirm_drain(c, &m, node);
	if (rc == 0)
		rc = drain_node(c, &m, node);
	overview_clear(&o);
	moves_end(&m);
	return rc;
}

static const struct ctl_flag drain_flags[] = {
	{.name = "wait",
	 .kind = FLAG_DURATION,
	 .value = "TIME",
	 .preset = "60s",
	 .doc = "wait until the node has no tasks, for at most TIME (default "
		"60s); exit with 7 on timeout",
	 .offset = OPTION_AT(wait_ms)},
	{0},
};

const struct ctl_command command_node_drain = {
	.noun = "node",
	.verb = "drain",
	.args = "NAME",
	.summary = "move all tasks off a node",
	.detail = "Use this before a restart or an upgrade. The node remains a "
		  "member: it still votes and stores the change log, but it is "
		  "assigned no tasks until you run `node undrain`.",
	.flags = drain_flags,
	.examples = {"synodctl node drain n1 --wait",
		     "synodctl node drain n1 --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl node list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/nodes/{name}/drain",
		  .args = "name"},
	.result = {.rows = {&shape_task_move}, .summary = moves_summary},
	.group = GROUP_CLUSTER,
	.order = 840,
	.run = run_drain,
};

/* -- undrain --------------------------------------------------------------- */

static int run_undrain(struct ctl *c)
{
	int rc = ask_drain(c, c->args[0], false);

	if (rc == 0)
		act_show(c, c->response->done, c->args[0], "undrained");
	return rc;
}

const struct ctl_command command_node_undrain = {
	.noun = "node",
	.verb = "undrain",
	.args = "NAME",
	.summary = "allow a drained node to run tasks again",
	.detail =
		"Tasks do not move back immediately. The node becomes eligible "
		"for new tasks and for tasks that other nodes give up.",
	.examples = {"synodctl node undrain n1"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl node list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/nodes/{name}/undrain",
		  .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_CLUSTER,
	.order = 850,
	.run = run_undrain,
};
