/* synodctl cert revoke and cert revoked. */
#include <stdio.h>
#include <unistd.h>

#include "node/cert/cert.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "proto/role.h"

/* A file first: "cafe" may be both. */
static int read_victim(struct ctl *c, struct caller *out)
{
	const char *word = c->args[0];
	struct err e = {0};

	if (!c->world->host && access(word, F_OK) == 0)
		return door_read_certificate(word, out, &e)
			       ? ctl_fail(c, &e, NULL)
			       : 0;
	if (role_read_serial(word, out->serial))
		return 0;
	return ctl_usage_hint(
		c, "synodctl audit list -o wide  # shows the serial numbers",
		"'%.200s' is %s a hexadecimal serial number", word,
		c->world->host ? "not" : "neither a file nor");
}

/* Who revokes a node's or the authority's certificate hopes for more than the
 * doors can do, and must not go away in that belief. */
static int check_reach(struct ctl *c)
{
	struct cert_facts facts;

	if (c->world->host || cert_read_facts(c->args[0], &facts, NULL))
		return 0;
	if (facts.kind == CERT_AUTHORITY)
		return ctl_usage_hint(
			c,
			"replace the certificate authority instead; "
			"see docs/operations/certificates.md",
			"%.200s is a CA certificate: revoking it would not invalidate the certificates it has signed",
			c->args[0]);
	if (facts.kind == CERT_NODE)
		ctl_note(
			c,
			"this is a node certificate, and it remains valid for connections between nodes. "
			"To lock the node out: synodctl node remove NAME");
	return 0;
}

static int run_revoke(struct ctl *c)
{
	Synod__Admin__RevokeRequest body;
	struct caller victim = {0};
	char effect[CTL_LINE_MAX];
	int rc = read_victim(c, &victim);

	synod__admin__revoke_request__init(&body);
	if (rc == 0)
		rc = check_reach(c);
	if (rc)
		return rc;
	snprintf(
		effect, sizeof effect,
		"All nodes will reject admin requests made with certificate %s%s%s. "
		"This cannot be undone.",
		victim.serial, victim.name[0] ? " of " : "", victim.name);
	rc = ctl_confirm_name(c, effect,
			      victim.name[0] ? victim.name : victim.serial);
	if (rc)
		return rc;
	body.action = SYNOD__ADMIN__REVOKE_REQUEST__ACTION__REVOKE;
	body.serial = victim.serial;
	body.name = victim.name;
	body.reason = ctl_text(c->options.reason);
	return act_run(c, &body.base, victim.serial, "revoked");
}

static const struct ctl_flag revoke_flags[] = {
	OPTION_TEXT("reason", 0, "TEXT", reason,
		    "reason to record with the revocation"),
	{0},
};

const struct ctl_command command_cert_revoke = {
	.noun = "cert",
	.verb = "revoke",
	.args = "FILE|SERIAL",
	.summary = "revoke a certificate on all nodes",
	.detail =
		"The revocation also applies to open connections. "
		"A node that is down or partitioned learns of it when it reconnects, "
		"and makes no changes on behalf of that certificate before then. "
		"Revocation does not affect connections between nodes; "
		"to lock out a node, use `node remove`.",
	.flags = revoke_flags,
	.examples = {"synodctl cert revoke alice.crt --reason 'laptop lost'",
		     "synodctl cert revoke 4F2A9C -y"},
	.risk = RISK_DESTRUCTIVE,
	.args_max = 1,
	.without_args =
		"missing argument: the certificate's file or serial number",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/revoked-certificates",
		  .args = "serial"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_CLUSTER,
	.order = 765,
	.api_order = 981,
	.run = run_revoke,
};

static const struct column revoked_columns[] = {
	{"serial", "SERIAL", COLUMN_TEXT, 0},
	{"name", "NAME", COLUMN_TEXT, 0},
	{"time", "WHEN", COLUMN_TIME, 0},
	{"author", "BY", COLUMN_TEXT, 0},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(revoked_certificate, revoked_columns);

static int run_revoked(struct ctl *c)
{
	Synod__Admin__RevokeRequest body;
	synod__admin__revoke_request__init(&body);
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_REVOKED,
		.otherwise = "not a list of certificates"};
	int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	const Synod__Admin__RevokedResponse *all = c->response->revoked;
	output_begin(&c->output, revoked_columns, N_OF(revoked_columns));
	for (size_t i = 0; i < all->n_revoked; i++) {
		const Synod__Admin__RevokedInfo *r = all->revoked[i];
		struct cell cells[] = {
			cell_text(r->serial), cell_filled(r->name),
			cell_time(r->time_us), cell_text(r->author),
			cell_filled(r->reason)};

		output_row(&c->output, cells);
	}
	if (all->n_revoked == 0)
		ctl_note(c, "no certificates are revoked");
	return 0;
}

const struct ctl_command command_cert_revoked = {
	.noun = "cert",
	.verb = "revoked",
	.args = "",
	.summary = "list the revoked certificates",
	.examples = {"synodctl cert revoked"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/revoked-certificates"},
	.result = {.rows = {&shape_revoked_certificate}},
	.group = GROUP_CLUSTER,
	.order = 766,
	.api_order = 980,
	.run = run_revoked,
};
