/* Who may do what: each request is held against its caller before anything else
 * looks at it. And the requests that read the audit log and revoke
 * certificates. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/members/cluster_id.h"
#include "cluster/core/security/audit.h"
#include "cluster/core/security/leaver.h"
#include "node/admin/admin.h"
#include "node/admin/audit_log.h"
#include "proto/codec.h"
#include "proto/level.h"

enum { US_PER_S = 1000000, WHY_MAX = 48, WHAT_MAX = 64 };

/* -- the caller ------------------------------------------------------------ */
struct revoked_read {
	const struct caller *caller;
	bool is_revoked;
};

static void read_is_revoked(const struct kv *kv, void *ctx)
{
	struct revoked_read *r = ctx;

	r->is_revoked = leaver_rejects(kv, r->caller) ||
			(r->caller->kind == CALLER_CERTIFICATE &&
			 audit_is_revoked(kv, r->caller->serial));
}

/* With each request: a connection may be older than either. NULL: it is good.
 */
static const char *fault_of_credential(struct admin *admin,
				       const struct caller *c)
{
	struct revoked_read r = {.caller = c};
	const bool has_credential =
		c->kind != CALLER_NOBODY && c->kind != CALLER_USER;

	if (has_credential &&
	    clock_wall_us(&admin->ground->clock) / US_PER_S > c->until_s)
		return "has expired";
	if (has_credential || c->issued_us)
		state_read(admin->ground->state, read_is_revoked, &r);
	return r.is_revoked ? "has been revoked" : NULL;
}

static enum role role_in_force(const struct admin *admin,
			       const struct caller *c)
{
	const struct members *m = &admin->ground->members;

	if (c->role || c->is_stranger || admin->roles == NODE_ROLES_REQUIRED)
		return c->role;
	/* Plain TCP cannot carry a role, so enabling it is the decision. A
	 * node's key can impersonate the leader in any case. */
	if (admin->roles == NODE_ROLES_OPTIONAL || c->kind == CALLER_NOBODY ||
	    c->is_node)
		return ROLE_ADMIN;
	if (!m->has_cluster)
		return ROLE_VIEWER; /* The node has no data yet. */
	return cluster_id_requires_roles(m->cluster.origin_id) ? ROLE_NONE
							       : ROLE_ADMIN;
}

enum role admin_role_of(struct admin *admin, const struct caller *c)
{
	return fault_of_credential(admin, c) ? ROLE_NONE
					     : role_in_force(admin, c);
}

static void refuse_role(const struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked, enum role needed)
{
	const struct caller *c = &request->caller;
	char what[WHAT_MAX], text[ERR_TEXT_MAX], hint[ERR_TEXT_MAX];

	if (asked->reveal)
		snprintf(what, sizeof(what), "--reveal");
	else
		request_put_name(asked, what, sizeof(what));
	snprintf(text, sizeof(text),
		 "%s has %s%s, but \"%s\" requires the role %s", c->name,
		 c->role ? "the role " : "no role", role_name(c->role), what,
		 role_name(needed));
	if (c->kind == CALLER_CERTIFICATE)
		snprintf(
			hint, sizeof(hint),
			"ask an administrator for a certificate with that role: synodctl cert user %.200s --role %s",
			SHELL_Q(c->name), role_name(needed));
	else if (c->kind == CALLER_TOKEN)
		snprintf(hint, sizeof(hint),
			 "ask an administrator for a token with that role: "
			 "synodctl token create NAME --role %s",
			 role_name(needed));
	else if (c->kind == CALLER_SESSION || c->kind == CALLER_OIDC)
		snprintf(
			hint, sizeof(hint),
			"ask an administrator to add you to a group in oidc.roles.%s, then sign in again",
			role_name(needed));
	else
		snprintf(
			hint, sizeof(hint),
			c->kind == CALLER_USER
				? "join the group set as admin.groups.%s in the node file, or use sudo"
				: "plain TCP does not authenticate clients, so it cannot grant the role %s; "
				  "use the admin socket or TLS",
			role_name(needed));
	if (!c->role && !c->is_stranger && admin->roles == NODE_ROLES_AUTO)
		phrase_add(
			hint, sizeof(hint),
			"; %s require roles, unless the node file sets admin.roles to optional",
			admin->ground->members.has_cluster
				? "new clusters"
				: "nodes that have yet to join a cluster");
	admin_refuse(request, ERR_PERMISSION, text, hint);
}

/* Whatever the client has written there. */
static void name_author(struct door_request *request,
			const Synod__Admin__Request *asked)
{
	ProtobufCMessage *body = request_body_of(asked);
	const ProtobufCFieldDescriptor *f =
		body ? protobuf_c_message_descriptor_get_field_by_name(
			       body->descriptor, "author")
		     : NULL;

	if (f)
		*(char **)(void *)((char *)body + f->offset) =
			request->caller.name;
}

bool admin_allows(struct admin *admin, struct door_request *request,
		  const Synod__Admin__Request *asked)
{
	const struct caller *c = &request->caller;
	const char *fault = fault_of_credential(admin, c);
	enum role needed =
		asked->reveal ? ROLE_ADMIN : request_rule_of(asked)->role;
	char why[WHY_MAX], text[ERR_TEXT_MAX];

	if (fault && (c->kind != CALLER_CERTIFICATE || c->issued_us)) {
		snprintf(why, sizeof(why), "the token %s", fault);
		audit_log_refusal(admin->audit_log, request, asked, why);
		snprintf(text, sizeof(text), "the token of %s %s", c->name,
			 fault);
		admin_refuse(request, ERR_PERMISSION, text,
			     "get a new token, or sign in again");
		return false;
	}
	if (fault) {
		snprintf(why, sizeof(why), "the certificate %s", fault);
		audit_log_refusal(admin->audit_log, request, asked, why);
		snprintf(text, sizeof(text),
			 "the certificate of %s (serial %s) %s", c->name,
			 c->serial, fault);
		admin_refuse(
			request, ERR_PERMISSION, text,
			"ask an administrator for a new one: "
			"synodctl cert user NAME (with --new-key if the key may be compromised)");
		return false;
	}
	if (role_in_force(admin, c) < needed) {
		snprintf(why, sizeof(why), "needs %s", role_name(needed));
		audit_log_refusal(admin->audit_log, request, asked, why);
		refuse_role(admin, request, asked, needed);
		return false;
	}
	/* Nothing is revealed without an audit record. */
	request->is_revealing =
		asked->reveal && request_rule_of(asked)->audit != AUDIT_NONE;
	name_author(request, asked);
	return true;
}

char *admin_author(const struct admin *admin, struct door_request *request)
{
	return admin->ground->members.level >= LEVEL_AUDIT
		       ? request->caller.name
		       : command_text("");
}

static void admin_page(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	admin->ports.give_token(admin->ports.node, request);
}

/* A token has only the caller's own rights. It is not recorded, because a
 * viewer could otherwise flood the audit log. */
const struct request_type request_page = {
	.body = SYNOD__ADMIN__REQUEST__BODY_PAGE,
	.handle = admin_page,
	.is_local = true,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};

/* -- the audit log
 * ------------------------------------------------------------- */
struct audit_log_read {
	struct arena *arena;
	uint64_t from_number;
	size_t max;
	struct audit_head head;
	Synod__Admin__AuditResponse body;
};

static void read_audit_log(const struct kv *kv, void *ctx)
{
	struct audit_log_read *r = ctx;
	struct control_summary summary;
	uint64_t number = r->from_number;
	size_t bytes = 0;
	struct bytes stored;

	control_summary(kv, &summary);
	r->body.applied_index = summary.applied_index;
	audit_head(kv, &r->head);
	if (!number && r->head.number > r->max)
		number = r->head.number - r->max + 1;
	for (; audit_next(kv, &number, &stored); number++) {
		if (r->body.n_records == r->max || bytes > LIMIT_TAIL_BYTES) {
			r->body.next_number = number;
			return;
		}
		/* One that somebody has made longer fails all the same. */
		if (stored.len > AUDIT_CHAIN_FRONT_BYTES + LIMIT_AUDIT_BYTES)
			stored.len = AUDIT_CHAIN_FRONT_BYTES - 1;
		Synod__Admin__AuditRecord *to =
			r->body.records[r->body.n_records++];
		to->number = number;
		to->stored.len = stored.len;
		if (stored.len)
			to->stored.data =
				arena_copy(r->arena, stored.data, stored.len);
		bytes += stored.len;
	}
}

static void admin_audit(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Admin__AuditRequest *in = asked->audit;
	struct audit_log_read r = {.arena = &admin->arena,
				   .from_number = in->from_number,
				   .max = in->count};

	synod__admin__audit_response__init(&r.body);
	if (admin->ground->members.level < LEVEL_AUDIT) {
		admin_refuse(
			request, ERR_REFUSED,
			"the cluster has no audit log until all nodes are upgraded; "
			"until then, see event=audit in each node's log",
			ground_propose_hint(ERR_REFUSED));
		return;
	}
	if (r.max == 0 || r.max > LIMIT_TAIL_ENTRIES)
		r.max = LIMIT_TAIL_ENTRIES;
	r.body.records =
		admin_messages(&synod__admin__audit_record__descriptor, r.max);
	state_read(admin->ground->state, read_audit_log, &r);
	r.body.head_number = r.head.number;
	r.body.head_hash =
		(ProtobufCBinaryData){sizeof(r.head.hash), r.head.hash};
	r.body.node = command_text(admin->ground->config.name);
	admin_reply(request, &r.body.base);
	free(r.body.records);
}

const struct request_type request_audit = {
	.body = SYNOD__ADMIN__REQUEST__BODY_AUDIT,
	.handle = admin_audit,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};

/* -- revoked certificates -------------------------------------------------- */
struct list_read {
	struct arena *arena;
	Synod__Admin__RevokedResponse body;
};

static void read_revoked(const struct kv *kv, void *ctx)
{
	struct list_read *r = ctx;
	char serial[CALLER_SERIAL_MAX + 1] = "";
	struct bytes packed;

	while (r->body.n_revoked < LIMIT_REVOKED &&
	       audit_next_revoked(kv, serial, sizeof(serial), &packed)) {
		Synod__Admin__RevokedInfo *to =
			r->body.revoked[r->body.n_revoked++];
		Synod__Command__Revoke *from = synod__command__revoke__unpack(
			NULL, packed.len, packed.data);

		to->serial = arena_strdup(r->arena, serial);
		if (!from)
			continue;
		to->name = arena_strdup(r->arena, from->name);
		to->reason = arena_strdup(r->arena, from->reason);
		to->author = arena_strdup(r->arena, from->author);
		to->time_us = from->time_us;
		synod__command__revoke__free_unpacked(from, NULL);
	}
}

static void list_revoked(struct admin *admin, struct door_request *request)
{
	struct list_read r = {&admin->arena,
			      SYNOD__ADMIN__REVOKED_RESPONSE__INIT};

	r.body.revoked = admin_messages(&synod__admin__revoked_info__descriptor,
					LIMIT_REVOKED);
	state_read(admin->ground->state, read_revoked, &r);
	admin_reply(request, &r.body.base);
	free(r.body.revoked);
}

static void admin_revoke(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__RevokeRequest *in = asked->revoke;
	Synod__Command__Revoke body;
	char serial[CALLER_SERIAL_MAX + 1], text[ERR_TEXT_MAX];

	synod__command__revoke__init(&body);
	if (in->action != SYNOD__ADMIN__REVOKE_REQUEST__ACTION__REVOKE) {
		list_revoked(admin, request);
		return;
	}
	if (!role_read_serial(in->serial, serial) ||
	    strlen(in->name) > LIMIT_NAME_BYTES ||
	    strlen(in->reason) > AUDIT_REASON_MAX) {
		snprintf(
			text, sizeof(text),
			"the serial number must be hexadecimal, and the reason must be at most %d bytes",
			AUDIT_REASON_MAX);
		admin_refuse(request, ERR_INVALID, text, NULL);
		return;
	}
	body.serial = serial;
	body.name = in->name;
	body.reason = in->reason;
	body.author = request->caller.name;
	body.time_us = clock_wall_us(&admin->ground->clock);
	snprintf(text, sizeof(text), "certificate %s%s%s has been revoked",
		 serial, in->name[0] ? " of " : "", in->name);
	admin_do(admin, request, &body.base, text, "synodctl cert revoked");
}

const struct request_type request_revoke = {
	.body = SYNOD__ADMIN__REQUEST__BODY_REVOKE,
	.handle = admin_revoke,
	.rules = {{.when = "LIST", .role = ROLE_VIEWER, .audit = AUDIT_NONE},
		  {.when = "REVOKE",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "serial name reason"}},
};
