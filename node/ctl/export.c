/* synodctl export accept and reject: the held deletes of a full export. */
#include "node/ctl/act.h"
#include "node/ctl/command.h"

#define WITHOUT_ID "missing argument ID; see synodctl status"

static int decide_export(struct ctl *c, bool is_accepted)
{
	Synod__Admin__ExportRequest body = SYNOD__ADMIN__EXPORT_REQUEST__INIT;
	int rc = act_number(c, c->args[0], &body.id);

	if (rc == 0 && is_accepted)
		rc = ctl_confirm(
			c,
			"The rows that the export lacks will be deleted from all targets, "
			"and its held clearings applied.");
	if (rc)
		return rc;
	body.is_accepted = is_accepted;
	return act_run(c, &body.base, c->args[0],
		       is_accepted ? "accepted" : "rejected");
}

static int run_export_accept(struct ctl *c)
{
	return decide_export(c, true);
}

static int run_export_reject(struct ctl *c)
{
	return decide_export(c, false);
}

const struct ctl_command command_export_accept = {
	.noun = "export",
	.verb = "accept",
	.args = "ID",
	.summary = "delete the rows that a held full export lacks",
	.detail =
		"Synod holds the deletes of a full export that may be truncated, "
		"and `status` shows its ID. "
		"If more rows are missing by now than `status` reported, "
		"the deletes are held again under a new ID. "
		"If the export empties a column, those values are cleared too.",
	.examples = {"synodctl export accept 4711"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = WITHOUT_ID,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/held-exports/{id}/accept",
		  .args = "id"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_DECIDE,
	.order = 530,
	.run = run_export_accept,
};

const struct ctl_command command_export_reject = {
	.noun = "export",
	.verb = "reject",
	.args = "ID",
	.summary = "keep the rows that a held full export lacks",
	.detail = "The export's inserts and updates stay applied, "
		  "and values that it would clear are kept. "
		  "The next export is compared with the targets as usual.",
	.examples = {"synodctl export reject 4711"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = WITHOUT_ID,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/held-exports/{id}/reject",
		  .args = "id"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_DECIDE,
	.order = 540,
	.run = run_export_reject,
};
