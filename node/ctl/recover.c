/* synodctl cluster recover: the way out when data directories were rolled back.
 */
#include "node/ctl/act.h"
#include "node/ctl/command.h"

static int run_recover(struct ctl *c)
{
	Synod__Admin__RecoverRequest body = SYNOD__ADMIN__RECOVER_REQUEST__INIT;
	const int rc = ctl_confirm_name(
		c,
		"The node that receives this request will create a new cluster and take over the connected systems. "
		"All other nodes will be locked out, and dead letters will be dropped.",
		"recover");

	/* The next steps are in the text. */
	c->output.width = 0;
	return rc ? rc : act_run(c, &body.base, "cluster", "recovering");
}

const struct ctl_command command_cluster_recover = {
	.noun = "cluster",
	.verb = "recover",
	.args = "",
	.summary = "recover after data directories were rolled back",
	.detail =
		"Use this only when `status` reports that the data directory was rolled back, "
		"for example by restoring a disk snapshot. "
		"The node that receives the request restarts as the only member of a new cluster and resynchronizes all tables. "
		"Add the other nodes again with empty data directories. "
		"If newer data directories still exist, restore those instead.",
	.examples = {"synodctl cluster recover",
		     "synodctl cluster recover --yes"},
	.risk = RISK_DESTRUCTIVE,
	.role = ROLE_ADMIN,
	.route = {.method = "POST", .path = "/cluster/recover"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_CLUSTER,
	.order = 870,
	.run = run_recover,
};
