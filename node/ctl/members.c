/* synodctl node add, remove, replace, promote and demote. The cluster records
 * the wish and fulfils it by itself; the command only watches. */
#include "node/ctl/members.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/ctl/command.h"
#include "node/ctl/stop.h"

enum {
	LOOK_MS = 50,
	WAIT_MS = 10 * 60 * 1000,
	/* Within one step, how far it is is told so often. */
	PROGRESS_US = 2 * 1000 * 1000,
	/* A node that runs already is heard by then. */
	ADVICE_US = 1000 * 1000,
	/* So long the nodes that are asked may be away. */
	AWAY_US = 15 * 1000 * 1000,
	TEXT_BYTES = 512,
};

#define ACTION(name) SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__##name

static const struct column columns[] = {
	{"name", "NODE", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, 0},
	{"change", "CHANGE", COLUMN_TEXT, 0},
	{"index", "INDEX", COLUMN_NUMBER, 0},
};
SHAPE(member_change, columns);

struct member_change {
	Synod__Admin__MembersRequest wish;
	const char *role; /* that it ends with; NULL: any but none */
	uint64_t index;   /* of the wish */
	struct stop stop;
	char step[TEXT_BYTES]; /* the last one that was told */
	int64_t begun_us, told_us, answered_us;
	bool is_advised;
	bool is_step; /* of another command, which prints the result */
};

static int64_t now_us(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

static int ask(struct ctl *c, const Synod__Admin__MembersRequest *body)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_MEMBERS,
		.otherwise = "not a member list",
	};

	return ctl_ask(c, &body->base, &due);
}

/* -- what is told meanwhile ------------------------------------------------ */
static void advise(struct ctl *c, struct member_change *x,
		   const char *node_file)
{
	const char *name = x->wish.name;

	if (x->is_advised || !node_file[0])
		return;
	x->is_advised = true;
	ctl_note(c,
		 "On the host of %s, the node file needs these lines:", name);
	for (const char *at = node_file; *at;) {
		size_t len = strcspn(at, "\n");
		ctl_note(c, "    %.*s", (int)len, at);
		at += len + (at[len] != '\0');
	}
	ctl_note(
		c,
		"With TLS, the node needs its own certificate (synodctl cert node %s). "
		"Start it with an empty data directory: systemctl enable --now synodd",
		name);
	ctl_note(c, "To cancel: synodctl node remove %s", name);
}

static void tell(struct ctl *c, struct member_change *x,
		 const Synod__Admin__MembersResponse *r)
{
	bool is_new = strncmp(x->step, r->step, sizeof(x->step) - 1) != 0;

	if (r->node_file[0] && now_us() - x->begun_us < ADVICE_US)
		return;
	advise(c, x, r->node_file);
	if (!is_new && (!r->progress[0] || now_us() - x->told_us < PROGRESS_US))
		return;
	snprintf(x->step, sizeof(x->step), "%s", r->step);
	x->told_us = now_us();
	ctl_note(c, "%s%s%s", r->step, r->progress[0] ? ", " : "", r->progress);
}

static void put_row(struct ctl *c, const struct member_change *x,
		    const char *role, const char *how)
{
	struct cell cells[] = {cell_text(x->wish.name), cell_text(role),
			       cell_text(how), cell_number(x->index)};

	output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, cells);
}

static int finish(struct ctl *c, const struct member_change *x,
		  const Synod__Admin__MembersResponse *r)
{
	bool is_removal = x->wish.action == ACTION(REMOVE);
	/* A node that was removed got no more of the log. */
	const char *role = r->is_removed && is_removal ? "none" : r->role;

	if (x->role ? strcmp(role, x->role) != 0 : strcmp(role, "none") == 0)
		return ctl_error(
			c, ERR_CHANGED, "synodctl events",
			"the membership change of %s was canceled in the meantime",
			x->wish.name);
	if (x->is_step)
		return 0;
	put_row(c, x, role, "done");
	if (!r->is_changing && r->step[0])
		ctl_note(c, "%s", r->step);
	if (x->wish.action == ACTION(REPLACE) && !r->is_changing)
		ctl_note(c, "The replacement is complete.");
	if (is_removal || x->wish.action == ACTION(REPLACE))
		ctl_note(
			c,
			"%s is no longer a member. "
			"If it is still running, it shuts down when it learns of its removal. "
			"If its host still exists, run systemctl disable synodd there and delete its data directory.",
			is_removal ? x->wish.name : x->wish.old_name);
	if (r->n_voters % 2 == 0)
		ctl_note(c,
			 "%u voters tolerate no more failures than %u; "
			 "use an odd number of voters.",
			 r->n_voters, r->n_voters - 1);
	return 0;
}

/* -- waiting --------------------------------------------------------------- */
/* Nodes restart while members change. NULL: nobody answers just now. */
static const Synod__Admin__MembersResponse *look(struct ctl *c,
						 struct member_change *x)
{
	Synod__Admin__MembersRequest show;

	synod__admin__members_request__init(&show);
	show.name = x->wish.name;
	if (ask(c, &show)) {
		c->failure = (struct ctl_failure){0};
		return NULL;
	}
	x->answered_us = now_us();
	return c->response->members;
}

static int await_end(struct ctl *c, struct member_change *x)
{
	static const char hint[] = "synodctl status --watch";
	int64_t wait_ms = c->options.wait_ms ? c->options.wait_ms : WAIT_MS;
	const Synod__Admin__MembersResponse *r = c->response->members;

	x->begun_us = x->answered_us = now_us();
	for (;; r = look(c, x)) {
		bool knows = r && r->index >= x->index;
		if (knows && (!r->is_changing || r->is_removed))
			return finish(c, x, r);
		if (knows)
			tell(c, x, r);
		if (stop_wait(&x->stop, LOOK_MS))
			return ctl_pending(
				c, hint,
				"interrupted; the membership change continues in the cluster");
		if (now_us() - x->answered_us > AWAY_US)
			return ctl_pending(
				c, hint,
				"the node stopped responding; "
				"the other nodes continue the membership change");
		if ((now_us() - x->begun_us) / 1000 >= wait_ms)
			return ctl_pending(
				c, hint,
				"the membership change has not finished and continues in the cluster%s%s",
				x->step[0] ? ": " : "", x->step);
	}
}

static int follow(struct ctl *c, struct member_change *x)
{
	int rc = ask(c, &x->wish);

	if (rc)
		return rc;
	const Synod__Admin__MembersResponse *r = c->response->members;
	x->index = r->index;
	if (!c->options.no_wait || !r->is_changing)
		return await_end(c, x);
	put_row(c, x, r->role, "begun");
	advise(c, x, r->node_file);
	return 0;
}

static int run_change(struct ctl *c, struct member_change *x)
{
	char author[LIMIT_NAME_BYTES + 1];
	struct err e = {0};

	x->wish.is_forced = c->options.is_force;
	x->wish.unpins = c->options.is_unpin;
	x->wish.author = ctl_text(ctl_author(c, author, sizeof(author)));
	int rc = stop_begin(&x->stop, &e) ? ctl_fail(c, &e, NULL) : 0;
	if (rc == 0) {
		rc = follow(c, x);
		stop_end(&x->stop);
	}
	x->wish.author = NULL;
	return rc;
}

static struct member_change
change_of(Synod__Admin__MembersRequest__Action action, char *name,
	  const char *role)
{
	struct member_change x = {.role = role};

	synod__admin__members_request__init(&x.wish);
	x.wish.action = action;
	x.wish.name = name;
	return x;
}

int members_add(struct ctl *c, const char *name, const char *address)
{
	struct member_change x = change_of(ACTION(ADD), ctl_text(name), NULL);

	x.wish.address = ctl_text(address);
	x.is_step = x.is_advised = true;
	return run_change(c, &x);
}

/* -- the commands ---------------------------------------------------------- */
static int run_add(struct ctl *c)
{
	if (c->n_args < 2)
		return ctl_usage(
			c,
			"missing argument HOST:PORT: the address at which the other nodes reach the node");
	struct member_change x = change_of(ACTION(ADD), c->args[0], NULL);
	x.wish.address = c->args[1];
	x.wish.is_standby = c->options.is_standby;
	return run_change(c, &x);
}

static int confirm(struct ctl *c, const char *what)
{
	char effect[TEXT_BYTES];

	snprintf(
		effect, sizeof(effect), "%.64s %s%s", c->args[0], what,
		c->options.is_force
			? " With --force, the cluster may be unavailable until more voters are up."
			: "");
	return ctl_confirm(c, effect);
}

static int run_remove(struct ctl *c)
{
	struct member_change x = change_of(ACTION(REMOVE), c->args[0], "none");
	int rc = confirm(
		c, "will hand over its tasks, leave the cluster and shut down. "
		   "Its data directory cannot be reused.");

	return rc ? rc : run_change(c, &x);
}

static int run_replace(struct ctl *c)
{
	if (c->n_args < 3)
		return ctl_usage(
			c,
			"missing arguments NEW and HOST:PORT: the name and address of the new node");
	struct member_change x = change_of(ACTION(REPLACE), c->args[1], NULL);
	int rc = confirm(
		c,
		"will hand over its tasks and leave the cluster once the new node has replaced it.");
	x.wish.old_name = c->args[0];
	x.wish.address = c->args[2];
	return rc ? rc : run_change(c, &x);
}

static int run_promote(struct ctl *c)
{
	struct member_change x =
		change_of(ACTION(PROMOTE), c->args[0], "voter");

	return run_change(c, &x);
}

static int run_demote(struct ctl *c)
{
	struct member_change x =
		change_of(ACTION(DEMOTE), c->args[0], "standby");
	int rc = confirm(c,
			 "will stop voting, and step down if it is the leader. "
			 "It will still receive the change log and run tasks.");

	return rc ? rc : run_change(c, &x);
}

#define OPTIONS_WAIT                                                         \
	OPTION_DURATION(                                                     \
		"wait", 0, "TIME", wait_ms,                                  \
		"wait at most TIME for the change to finish (default 10m); " \
		"exit with 7 on timeout"),                                   \
		OPTION_SWITCH("no-wait", 0, no_wait,                         \
			      "return as soon as the request is recorded")

static const struct ctl_flag add_flags[] = {
	OPTION_SWITCH(
		"standby", 0, is_standby,
		"add it as a standby, "
		"which receives the change log and runs tasks but does not vote; "
		"with zone labels, it may replace a voter in a zone that has too many"),
	OPTIONS_WAIT,
	{0},
};

#define OPTION_FORCE_CHANGE                                                   \
	OPTION_SWITCH(                                                        \
		"force", 0, is_force,                                         \
		"proceed even if quorum would be lost or tasks cannot move; " \
		"the use of --force is recorded")
#define OPTION_UNPIN_ROLE             \
	OPTION_SWITCH(                \
		"unpin", 0, is_unpin, \
		"let Synod change the role again to spread the voters over zones")

static const struct ctl_flag promote_flags[] = {
	OPTION_UNPIN_ROLE, OPTIONS_WAIT, {0}};

static const struct ctl_flag demote_flags[] = {
	OPTION_FORCE_CHANGE, OPTION_UNPIN_ROLE, OPTIONS_WAIT, {0}};

static const struct ctl_flag leave_flags[] = {
	OPTION_FORCE_CHANGE, OPTIONS_WAIT, {0}};

const struct ctl_command command_node_add = {
	.noun = "node",
	.verb = "add",
	.args = "NAME HOST:PORT",
	.summary = "add a node, or change a member's address",
	.detail =
		"The new node first receives the change log and becomes a voter when it has caught up. "
		"Start it with an empty data directory, before or after you run this command. "
		"To cancel, run `node remove`.",
	.flags = add_flags,
	.examples = {"synodctl node add n4 10.0.0.4:7400",
		     "synodctl node add n5 db5:7400 --standby --no-wait"},
	.risk = RISK_SAFE,
	.args_max = 2,
	.without_args = "missing arguments NAME and HOST:PORT",
	.role = ROLE_ADMIN,
	.route = {.method = "POST", .path = "/nodes", .args = "name address"},
	.result = {.rows = {&shape_member_change}},
	.group = GROUP_CLUSTER,
	.order = 780,
	.run = run_add,
};

const struct ctl_command command_node_remove = {
	.noun = "node",
	.verb = "remove",
	.args = "NAME",
	.summary = "remove a node from the cluster permanently",
	.detail = "The node's tasks and leadership move to other nodes first. "
		  "The node does not have to be running; "
		  "if it is, it shuts down with exit code 78.",
	.flags = leave_flags,
	.examples = {"synodctl node remove n3",
		     "synodctl node remove n3 --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl node list",
	.role = ROLE_ADMIN,
	.route = {.method = "DELETE", .path = "/nodes/{name}", .args = "name"},
	.result = {.rows = {&shape_member_change}},
	.group = GROUP_CLUSTER,
	.order = 790,
	.run = run_remove,
};

const struct ctl_command command_node_replace = {
	.noun = "node",
	.verb = "replace",
	.args = "OLD NEW HOST:PORT",
	.summary = "replace a member with a new node",
	.detail =
		"OLD is removed only after NEW has taken over its role. "
		"OLD does not have to be running, so this also replaces a dead node. "
		"To cancel, run `node remove NEW`.",
	.flags = leave_flags,
	.examples = {"synodctl node replace n1 n4 10.0.0.4:7400"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 3,
	.without_args = "missing arguments OLD, NEW and HOST:PORT",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/nodes/{name}/replace",
		  .args = "name new_name address"},
	.result = {.rows = {&shape_member_change}},
	.group = GROUP_CLUSTER,
	.task = "Replace a dead node",
	.order = 800,
	.run = run_replace,
};

const struct ctl_command command_node_promote = {
	.noun = "node",
	.verb = "promote",
	.args = "NAME",
	.summary = "promote a standby to voter",
	.detail =
		"The standby becomes a voter once it is running and has caught up with the leader. "
		"The role is pinned: Synod does not demote the node to spread the voters over zones.",
	.flags = promote_flags,
	.examples = {"synodctl node promote n4"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl node list",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/nodes/{name}/promote",
		  .args = "name"},
	.result = {.rows = {&shape_member_change}},
	.group = GROUP_CLUSTER,
	.order = 820,
	.run = run_promote,
};

const struct ctl_command command_node_demote = {
	.noun = "node",
	.verb = "demote",
	.args = "NAME",
	.summary = "demote a voter to standby",
	.detail =
		"A standby receives the change log and runs tasks. "
		"It does not count toward the quorum and never becomes the leader. "
		"The role is pinned: Synod does not promote the node to spread the voters over zones.",
	.flags = demote_flags,
	.examples = {"synodctl node demote n4 --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl node list",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/nodes/{name}/demote",
		  .args = "name"},
	.result = {.rows = {&shape_member_change}},
	.group = GROUP_CLUSTER,
	.order = 830,
	.run = run_demote,
};
