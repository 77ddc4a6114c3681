/* synodctl node set: brings the members to a list, one change at a time. Each
 * round reads the members again and keeps nothing from the last one, so the
 * command can be repeated, and takes over from one that was interrupted. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/security/cert.h"
#include "node/ctl/stop.h"

enum {
	ROUND_MS = 100,
	RETRY_MS = 1000,
	WAIT_MS = 10 * 60 * 1000,
	TEXT_BYTES = 1024,
	/* Results of a round besides exit codes. */
	ROUND_AGAIN = -1,
	ROUND_RETRY = -2,
};

#define ACTION(name) SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__##name

static const struct column columns[] = {
	{"name", "NODE", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, 0},
	{"change", "CHANGE", COLUMN_TEXT, 0},
};
SHAPE(member_set, columns);

struct member_job {
	struct ctl_member wanted[LIMIT_NODES];
	size_t n_wanted;
	Synod__Admin__Response *first; /* the status before any change */
	uint64_t index; /* of the last request that was recorded */
	char waits_for[TEXT_BYTES];
	struct stop stop;
};

/* -- reading the list and the members -------------------------------------- */
static bool is_wanted(const struct member_job *j, const char *name)
{
	for (size_t i = 0; i < j->n_wanted; i++) {
		if (strcmp(j->wanted[i].name, name) == 0)
			return true;
	}
	return false;
}

static int read_list(struct ctl *c, struct member_job *j)
{
	for (int i = 0; i < c->n_args; i++) {
		struct ctl_member *m = &j->wanted[j->n_wanted];
		const int rc = cert_take_member(c, c->args[i], m);

		if (rc)
			return rc;
		if (!m->address[0])
			return ctl_usage(
				c, "%.64s has no address; write NAME=HOST:PORT",
				m->name);
		if (is_wanted(j, m->name))
			return ctl_usage(c, "%.64s is listed twice", m->name);
		j->n_wanted++;
	}
	return 0;
}

static bool is_member(const Synod__Admin__NodeStatus *n)
{
	return strcmp(n->role, "none") != 0 || n->change[0];
}

static const Synod__Admin__NodeStatus *
find_member(const Synod__Admin__StatusResponse *s, const char *name)
{
	for (size_t i = 0; i < s->n_nodes; i++) {
		if (is_member(s->nodes[i]) &&
		    strcmp(s->nodes[i]->name, name) == 0)
			return s->nodes[i];
	}
	return NULL;
}

/* A node that is joining or cut off has an outdated member list. */
static bool is_informed(const Synod__Admin__StatusResponse *s)
{
	return s->self && s->self->leader_id &&
	       strcmp(s->self->role, "none") != 0 &&
	       (strcmp(s->self->state, "leader") == 0 ||
		strcmp(s->self->state, "follower") == 0);
}

/* -- choosing the next change ---------------------------------------------- */
static bool choose(Synod__Admin__MembersRequest *next,
		   Synod__Admin__MembersRequest__Action action,
		   const char *name)
{
	next->action = action;
	next->name = ctl_text(name);
	return true;
}

/* A change in progress blocks all others, and may never end: the node that it
 * adds may never start. So one that leads away from the list is canceled. */
static bool choose_cancel(const struct member_job *j,
			  const Synod__Admin__StatusResponse *s,
			  Synod__Admin__MembersRequest *next)
{
	for (size_t i = 0; i < s->n_nodes; i++) {
		const Synod__Admin__NodeStatus *n = s->nodes[i];
		const bool stays = is_wanted(j, n->name);
		const bool is_leaving = strcmp(n->change, "leaving") == 0;

		if (!stays && n->change[0] && !is_leaving)
			return choose(next, ACTION(REMOVE), n->name);
		/* One that has already left is added again afterward. */
		if (stays && is_leaving && strcmp(n->role, "none") != 0) {
			next->unpins = true;
			return choose(next,
				      strcmp(n->role, "voter") == 0
					      ? ACTION(PROMOTE)
					      : ACTION(DEMOTE),
				      n->name);
		}
	}
	return false;
}

static bool choose_addition(const struct member_job *j,
			    const Synod__Admin__StatusResponse *s,
			    Synod__Admin__MembersRequest *next)
{
	for (size_t i = 0; i < j->n_wanted; i++) {
		if (find_member(s, j->wanted[i].name))
			continue;
		next->address = ctl_text(j->wanted[i].address);
		return choose(next, ACTION(ADD), j->wanted[i].name);
	}
	return false;
}

/* Nodes that are down go first, because that never weakens the quorum. */
static bool choose_removal(const struct member_job *j,
			   const Synod__Admin__StatusResponse *s,
			   Synod__Admin__MembersRequest *next)
{
	const Synod__Admin__NodeStatus *best = NULL;

	for (size_t i = 0; i < s->n_nodes; i++) {
		const Synod__Admin__NodeStatus *n = s->nodes[i];

		if (is_member(n) && !is_wanted(j, n->name) &&
		    (!best || strcmp(best->state, "unreachable") != 0))
			best = n;
	}
	return best && choose(next, ACTION(REMOVE), best->name);
}

/* -- a round --------------------------------------------------------------- */
static void tell(struct ctl *c, struct member_job *j, const char *text)
{
	if (!text[0] || strncmp(j->waits_for, text, TEXT_BYTES - 1) == 0)
		return;
	(void)snprintf(j->waits_for, TEXT_BYTES, "%.1023s", text);
	ctl_note(c, "%s", text);
}

/* Nodes start and restart while this command runs, so it outlasts any error
 * that time can cure. */
static int retry_or_fail(struct ctl *c, struct member_job *j, int rc)
{
	static const int lasting[] = {ERR_INVALID, ERR_EXISTS, ERR_LIMIT,
				      ERR_PERMISSION, ERR_FORMAT};

	for (size_t i = 0; i < N_OF(lasting); i++) {
		if (strcmp(c->failure.code, err_name(lasting[i])) == 0)
			return rc;
	}
	if (rc == EXIT_USAGE)
		return rc;
	tell(c, j, c->failure.text);
	c->failure = (struct ctl_failure){0};
	return ROUND_RETRY;
}

static int ask_members(struct ctl *c, const Synod__Admin__MembersRequest *body)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_MEMBERS,
		.otherwise = "not a member list",
	};

	return ctl_ask(c, &body->base, &due);
}

static int ask_nodes(struct ctl *c)
{
	Synod__Admin__StatusRequest body = SYNOD__ADMIN__STATUS_REQUEST__INIT;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_STATUS,
		.otherwise = "not a status",
	};

	body.with_nodes = true;
	return ctl_ask(c, &body.base, &due);
}

static int request(struct ctl *c, struct member_job *j,
		   Synod__Admin__MembersRequest *next)
{
	char author[LIMIT_NAME_BYTES + 1];

	next->author = ctl_text(ctl_author(c, author, sizeof(author)));
	const int rc = ask_members(c, next);

	next->author = NULL;
	if (rc)
		return retry_or_fail(c, j, rc);
	j->index = c->response->members->index;
	return ROUND_AGAIN;
}

static int confirm(struct ctl *c, const struct member_job *j,
		   const Synod__Admin__StatusResponse *s)
{
	char text[TEXT_BYTES] = "";
	size_t n_staying = 0;

	for (size_t i = 0; i < s->n_nodes; i++) {
		const char *name = s->nodes[i]->name;

		if (is_member(s->nodes[i]) && is_wanted(j, name))
			n_staying++;
		else if (is_member(s->nodes[i]))
			phrase_add(text, sizeof(text), "%s%s",
				   text[0] ? ", " : "", name);
	}
	if (!n_staying && c->options.no_add)
		return ctl_error(
			c, ERR_REFUSED, "synodctl node list",
			"none of the listed nodes is a member, so --no-add would remove every member");
	if (!text[0])
		return 0;
	phrase_add(text, sizeof(text),
		   " will be removed from the cluster and shut down. "
		   "A removed node's data directory cannot be reused.");
	return ctl_confirm(c, text);
}

static int finish(struct ctl *c, const struct member_job *j,
		  const Synod__Admin__StatusResponse *s)
{
	const Synod__Admin__StatusResponse *first = j->first->status;

	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < j->n_wanted; i++) {
		const char *name = j->wanted[i].name;
		const Synod__Admin__NodeStatus *n = find_member(s, name);
		const Synod__Admin__NodeStatus *was = find_member(first, name);
		const bool is_new = n && (!was || !strcmp(was->role, "none"));
		struct cell cells[] = {
			cell_text(name), cell_text(n ? n->role : "none"),
			cell_text(is_new ? "added" : "unchanged")};

		output_row(&c->output, cells);
	}
	for (size_t i = 0; i < first->n_nodes; i++) {
		const Synod__Admin__NodeStatus *n = first->nodes[i];
		struct cell cells[] = {cell_text(n->name), cell_text("none"),
				       cell_text("removed")};

		if (is_member(n) && !is_wanted(j, n->name))
			output_row(&c->output, cells);
	}
	return 0;
}

static int advance(struct ctl *c, struct member_job *j,
		   const Synod__Admin__StatusResponse *s)
{
	Synod__Admin__MembersRequest next;
	bool is_changing = false;

	synod__admin__members_request__init(&next);
	if (choose_cancel(j, s, &next))
		return request(c, j, &next);
	for (size_t i = 0; i < s->n_nodes; i++)
		is_changing |= s->nodes[i]->change[0] != '\0';
	if (is_changing)
		return ROUND_AGAIN;
	if ((!c->options.no_add && choose_addition(j, s, &next)) ||
	    choose_removal(j, s, &next))
		return request(c, j, &next);
	return finish(c, j, s);
}

static int run_round(struct ctl *c, struct member_job *j)
{
	Synod__Admin__MembersRequest show;

	synod__admin__members_request__init(&show);
	int rc = ask_members(c, &show);

	if (rc)
		return retry_or_fail(c, j, rc);
	const size_t asked = c->link.current;
	const bool is_current = c->response->members->index >= j->index;

	tell(c, j, c->response->members->step);
	rc = ask_nodes(c);
	if (rc)
		return retry_or_fail(c, j, rc);
	if (!is_current || !is_informed(c->response->status)) {
		if (is_current)
			tell(c, j, "waiting for a member that knows a leader");
		c->link.current = (c->link.current + 1) % c->link.n_ends;
		return ROUND_AGAIN;
	}
	if (c->link.current != asked)
		return ROUND_AGAIN;
	if (j->first)
		return advance(c, j, c->response->status);
	j->first = ctl_take_response(c);
	rc = confirm(c, j, j->first->status);
	return rc ? rc : advance(c, j, j->first->status);
}

static int converge(struct ctl *c, struct member_job *j)
{
	static const char hint[] =
		"synodctl status  # then run this command again to continue";
	const int64_t wait_ms =
		c->options.wait_ms ? c->options.wait_ms : WAIT_MS;
	struct clock clock = clock_system();
	const int64_t begun_us = clock_mono_us(&clock);

	for (;;) {
		const int rc = run_round(c, j);

		if (rc >= 0)
			return rc;
		if (stop_wait(&j->stop,
			      rc == ROUND_RETRY ? RETRY_MS : ROUND_MS))
			return ctl_pending(
				c, hint,
				"interrupted; "
				"the cluster completes only the change in progress");
		if ((clock_mono_us(&clock) - begun_us) / 1000 >= wait_ms)
			return ctl_pending(
				c, hint,
				"the members do not match the list yet%s%.300s",
				j->waits_for[0] ? ": " : "", j->waits_for);
	}
}

static int run_set(struct ctl *c)
{
	struct member_job j = {0};
	struct err e = {0};
	int rc = read_list(c, &j);

	if (rc)
		return rc;
	if (stop_begin(&j.stop, &e))
		return ctl_fail(c, &e, NULL);
	rc = converge(c, &j);
	stop_end(&j.stop);
	synod__admin__response__free_unpacked(j.first, NULL);
	return rc;
}

static const struct ctl_flag set_flags[] = {
	OPTION_SWITCH("no-add", 0, no_add,
		      "only remove the members that are not listed"),
	OPTION_DURATION(
		"wait", 0, "TIME", wait_ms,
		"wait at most TIME for the cluster and for all changes (default 10m); "
		"exit with 7 on timeout"),
	{0},
};

const struct ctl_command command_node_set = {
	.noun = "node",
	.verb = "set",
	.args = "NAME=HOST:PORT...",
	.summary = "add and remove nodes until the members match a list",
	.detail = "Adds the listed nodes that are not members, "
		  "and then removes the members that are not listed, "
		  "one at a time and never at the cost of the quorum. "
		  "It cancels a change in progress that contradicts the list, "
		  "and waits while the cluster is unreachable. "
		  "Members that stay keep their address and role. "
		  "The command is safe to repeat.",
	.flags = set_flags,
	.examples = {"synodctl node set n1=db1:7400 n2=db2:7400 n4=db4:7400"},
	.risk = RISK_DISRUPTIVE,
	.args_max = LIMIT_NODES,
	.without_args = "missing arguments NAME=HOST:PORT, one for each member",
	.role = ROLE_ADMIN,
	.route = {.method = "PUT",
		  .path = "/nodes",
		  .args = "members",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_member_set}},
	.group = GROUP_CLUSTER,
	.order = 810,
	.api_order = 781,
	.run = run_set,
};
