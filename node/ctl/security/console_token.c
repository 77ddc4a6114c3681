/* synodctl console token: links to the console that carry the caller's rights.
 */
#include "node/ctl/command.h"

static const struct column columns[] = {
	{"link", "LINK", COLUMN_TEXT, 0},   {"node", "NODE", COLUMN_TEXT, 0},
	{"who", "WHO", COLUMN_TEXT, 0},     {"role", "ROLE", COLUMN_TEXT, 0},
	{"until", "UNTIL", COLUMN_TIME, 0},
};

static void put_link(struct ctl *c, const Synod__Admin__PageResponse *r)
{
	const struct cell cells[] = {cell_text(r->link), cell_text(r->node),
				     cell_text(r->who), cell_text(r->role),
				     cell_time(r->until_us)};

	output_row(&c->output, cells);
}

/* One link is worth having, above all while nodes are down. */
static int show_links(struct ctl *c, struct link_answer *answers)
{
	const struct link_answer *failed = NULL;

	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < c->link.n_ends; i++) {
		struct link_answer *a = &answers[i];
		if (!a->e.code && a->response->body_case ==
					  SYNOD__ADMIN__RESPONSE__BODY_PAGE) {
			put_link(c, a->response->page);
			continue;
		}
		if (!a->e.code)
			err_set(&a->e, ERR_FORMAT,
				"the node sent an unexpected response; "
				"check that the versions of synodctl and synodd match");
		if (c->link.n_ends > 1)
			ctl_note(c, "could not get a link from %s: %s",
				 c->link.ends[i].url, a->e.text);
		/* The word of a node says more than a dead endpoint. */
		if (!failed || failed->is_local)
			failed = a;
	}
	return failed && !c->output.n_rows
		       ? ctl_fail(c, &failed->e, failed->hint)
		       : 0;
}

static int run_console_token(struct ctl *c)
{
	Synod__Admin__PageRequest body = SYNOD__ADMIN__PAGE_REQUEST__INIT;
	struct link_answer answers[LIMIT_NODES] = {0};

	/* A link that is cut at the end of the terminal is none. */
	c->output.width = 0;
	link_call_all(&c->link, &body.base, (int)c->options.timeout_ms,
		      answers);
	const int rc = show_links(c, answers);
	for (size_t i = 0; i < c->link.n_ends; i++)
		link_answer_clear(&answers[i]);
	return rc;
}

const struct ctl_command command_console_token = {
	.noun = "console",
	.verb = "token",
	.former = {"page", "token"},
	.args = "",
	.summary = "print a login link for the console",
	.detail =
		"Prints one link per endpoint. "
		"The link contains a token with your name and role, "
		"so anyone who has the link can act as you. "
		"A token is valid only on the node that issued it, for 12 hours or until that node restarts. "
		"The node file must have a `page` section. "
		"This command works without a leader.",
	.examples = {"synodctl console token",
		     "synodctl console token -o name"},
	.risk = RISK_SAFE,
	.role = ROLE_VIEWER,
	.without_route =
		"turns the caller's local account or certificate into a token; "
		"an API client already has one, which also opens the console",
	.group = GROUP_HEALTH,
	.task = "Open the console",
	.order = 40,
	.run = run_console_token,
};
