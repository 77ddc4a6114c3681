/* synodctl node: the members, and who leads them. */
#include <stdio.h>

#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/overview.h"
#include "node/ctl/view.h"
#include "node/ctl/watch.h"

/* -- list ------------------------------------------------------------------ */

static int draw_list(struct ctl *c)
{
	struct ask a;
	struct overview o = {0};
	int rc = ask_status(c, &a);
	if (rc == 0) {
		overview_try(c, NULL, OVERVIEW_ANYONE, &o);
		overview_to_view(&o, &a.view);
		output_begin(&c->output, view_columns, view_n_columns);
		view_rows(&a.view, &c->output);
		output_flush(&c->output);
	}
	overview_clear(&o);
	ask_clear(&a);
	return rc;
}

static int run_node_list(struct ctl *c)
{
	return watch_run(c, draw_list);
}

static const struct ctl_flag list_flags[] = {
	OPTION_WATCH,
	{0},
};

const struct ctl_command command_node_list = {
	.noun = "node",
	.verb = "list",
	.args = "",
	.summary = "list the cluster members and their state",
	.detail = "A '-' marks a value that the queried nodes do not know. "
		  "Pass the endpoints of more nodes with --endpoint to see "
		  "their values.",
	.flags = list_flags,
	.examples = {"synodctl node list", "synodctl node list -o wide",
		     "synodctl node list -o name"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/nodes"},
	.result = {.rows = {&shape_node}},
	.group = GROUP_CLUSTER,
	.order = 770,
	.run = run_node_list,
};

/* -- transfer-leader ------------------------------------------------------- */

static const struct column transfer_columns[] = {
	{"to", "LEADER", COLUMN_TEXT, 0},
	{"term", "TERM", COLUMN_NUMBER, 0},
};
SHAPE(leader, transfer_columns);

/* Ask one endpoint after the other until the leader was among them. */
static int ask_for_transfer(struct ctl *c, const ProtobufCMessage *body,
			    struct link_answer *answer)
{
	struct link_answer last = {0};
	for (size_t i = 0; i < c->link.n_ends; i++) {
		int rc = link_call(&c->link, i, body,
				   (int)c->options.timeout_ms, answer);
		ctl_detail(c, "%s: %s", c->link.ends[i].url,
			   rc ? answer->e.text : "done");
		/* Only who does not lead, or is not there, did nothing. */
		bool is_next = rc == ERR_NOT_LEADER || rc == ERR_NETWORK ||
			       rc == ERR_TLS;
		if (!is_next)
			return rc;
		/* The word of a node says more than a dead endpoint. */
		if (rc == ERR_NOT_LEADER || last.e.code == 0)
			last = *answer;
	}
	*answer = last;
	return answer->e.code;
}

static int run_transfer(struct ctl *c)
{
	const char *to = c->options.to;
	char effect[256];
	snprintf(effect, sizeof effect,
		 "Leadership will move to %.80s. Replication pauses for a few "
		 "milliseconds; no data is lost.",
		 to ? to : "the most up-to-date follower");
	int rc = ctl_confirm(c, effect);
	if (rc)
		return rc;
	Synod__Admin__TransferRequest move;
	char name[LIMIT_NAME_BYTES + 1];
	snprintf(name, sizeof name, "%s", to ? to : "");
	synod__admin__transfer_request__init(&move);
	move.to = name;
	struct link_answer answer = {0};
	if (ask_for_transfer(c, &move.base, &answer)) {
		bool is_lost =
			answer.e.code == ERR_NOT_LEADER && !answer.hint[0];
		rc = ctl_fail(c, &answer.e,
			      is_lost ? "pass the endpoints of all nodes: "
					"--endpoint URL,URL,URL"
				      : answer.hint);
	} else if (answer.response->body_case ==
		   SYNOD__ADMIN__RESPONSE__BODY_TRANSFER) {
		const Synod__Admin__TransferResponse *done =
			answer.response->transfer;
		struct cell cells[] = {cell_text(done->to),
				       cell_number(done->term)};
		output_begin(&c->output, transfer_columns, 2);
		output_row(&c->output, cells);
	} else {
		rc = ctl_fail_answer(c, "a leadership transfer");
	}
	link_answer_clear(&answer);
	return rc;
}

static const struct ctl_flag transfer_flags[] = {
	OPTION_TEXT("to", 0, "NAME", to,
		    "the member that should become leader (default: the most "
		    "up-to-date follower)"),
	{0},
};

const struct ctl_command command_node_transfer_leader = {
	.noun = "node",
	.verb = "transfer-leader",
	.args = "",
	.summary = "transfer leadership to another member",
	.detail = "A follower forwards the request to the leader.",
	.flags = transfer_flags,
	.examples = {"synodctl node transfer-leader",
		     "synodctl node transfer-leader --to n2 --yes"},
	.risk = RISK_DISRUPTIVE,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST", .path = "/cluster/transfer-leader"},
	.result = {.rows = {&shape_leader}},
	.group = GROUP_CLUSTER,
	.order = 860,
	.run = run_transfer,
};
