/* Wishes about members, and how far they are. Any node takes them: the entry
 * names the membership that it was made from, and counts only if that is the
 * newest. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/config/value.h"
#include "node/run/membership_status.h"
#include "proto/level.h"

enum {
	NODE_FILE_BYTES = (LIMIT_NODES + 3) *
			  (LIMIT_NAME_BYTES + LIMIT_ADDRESS_BYTES + 16)
};

struct members_call {
	struct door_request *request;
	uint64_t id;
};

static const char see_list[] = "synodctl node list";

/* -- the answer ------------------------------------------------------------ */
static void add_line(char *file, const struct membership_seat *s,
		     const struct cluster_member *m)
{
	struct config_address address = {s->host, s->port};
	char text[CONFIG_VALUE_TEXT_MAX];

	if (m && m->is_connected)
		address = (struct config_address){m->peer.host, m->peer.port};
	if (!address.host[0])
		return;
	config_value_put_address(&address, text);
	phrase_add(file, NODE_FILE_BYTES, "  %s: \"%s\"\n", s->name, text);
}

static void write_node_file(struct admin *admin, const struct membership *r,
			    const struct membership_seat *of, char *file)
{
	phrase_add(file, NODE_FILE_BYTES,
		   "name: %s\ncluster: %s\njoin: true\nmembers:\n", of->name,
		   admin->ground->config.cluster);
	for (size_t i = 0; i < r->n; i++)
		add_line(file, &r->seats[i],
			 members_find(&admin->ground->members, r->seats[i].id));
}

/* An address may be given before its member moves there, so a slip of the pen
 * cannot be refused. */
static void tell_misplaced(struct admin *admin, uint64_t id,
			   char text[SEATS_TEXT_BYTES])
{
	struct cluster_member *m = members_find(&admin->ground->members, id);
	char recorded[CONFIG_VALUE_TEXT_MAX];

	if (m && assign_is_heard(admin->run, m) &&
	    fitness_is_misplaced(admin->run, m, recorded))
		phrase_add(
			text, SEATS_TEXT_BYTES,
			"%s runs at %s, but its recorded address is %s; "
			"move it there, or update the address with `synodctl node add`",
			m->name, fitness_of(admin->run, m)->address, recorded);
}

static void answer(struct admin *admin, struct door_request *request,
		   uint64_t id)
{
	static const char *const roles[] = {"voter", "standby", "none"};
	char text[SEATS_TEXT_BYTES], progress[SEATS_TEXT_BYTES];
	char file[NODE_FILE_BYTES] = "";
	Synod__Admin__MembersResponse body;
	struct seats s;

	seats_read(admin->run, &s);
	struct membership_step step = membership_step(&s.membership, s.facts);
	seats_tell(&s, step, text);
	seats_tell_progress(admin->run, &s, step, progress);
	synod__admin__members_response__init(&body);
	body.index = s.membership.index;
	body.is_changing = membership_is_changing(&s.membership);
	if (!body.is_changing)
		tell_misplaced(admin, id, text);
	body.step = text;
	body.progress = progress;
	body.role = command_text(roles[MEMBERSHIP_GONE]);
	body.node_file = file;
	body.is_removed = admin->ground->members.removed_us != 0;
	for (size_t i = 0; i < s.membership.n; i++) {
		const struct membership_seat *seat = &s.membership.seats[i];

		body.n_voters += seat->want == MEMBERSHIP_VOTER;
		if (seat->id != id)
			continue;
		body.role = command_text(roles[s.facts[i].role]);
		if (seat->is_new && seat->want != MEMBERSHIP_GONE &&
		    !s.facts[i].is_up)
			write_node_file(admin, &s.membership, seat, file);
	}
	admin_reply(request, &body.base);
}

/* -- the wish -------------------------------------------------------------- */
static int read_address(struct admin *admin, const char *text,
			struct membership_seat *who, struct err *e)
{
	struct wire_peer peer = {.id = who->id};

	if (!config_value_address(text, peer.host, &peer.port) ||
	    peer.port == 0 || peer.port == UINT16_MAX)
		return err_set(
			e, ERR_INVALID,
			"an address must be HOST:PORT with a port from 1 to 65534; "
			"put an IPv6 host in brackets");
	memcpy(peer.name, who->name, sizeof(peer.name));
	memcpy(who->host, peer.host, sizeof(who->host));
	who->port = peer.port;
	return wire_check_address(admin->ground->wire, &peer, e);
}

static int read_wish(struct admin *admin,
		     const Synod__Admin__MembersRequest *in,
		     struct membership_wish *w, struct err *e)
{
	static const enum membership_verb verbs[] = {
		[SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__ADD] = MEMBERSHIP_ADD,
		[SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__REMOVE] =
			MEMBERSHIP_REMOVE,
		[SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__REPLACE] =
			MEMBERSHIP_REPLACE,
		[SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__PROMOTE] =
			MEMBERSHIP_PROMOTE,
		[SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__DEMOTE] =
			MEMBERSHIP_DEMOTE,
	};

	if ((size_t)in->action >= sizeof(verbs) / sizeof(verbs[0]))
		return err_set(
			e, ERR_INVALID,
			"this node does not support the requested membership change" ADVICE_UPGRADE);
	if (!config_value_name(in->name))
		return err_set(e, ERR_INVALID,
			       "a name must have 1 to %d letters, digits, '-', "
			       "'_' or '.', and start with a letter or digit",
			       LIMIT_NAME_BYTES);
	*w = (struct membership_wish){
		.verb = verbs[in->action],
		.who = {.id = node_config_id(in->name),
			.want = in->is_standby ? MEMBERSHIP_STANDBY
					       : MEMBERSHIP_VOTER},
		.old_id = node_config_id(in->old_name),
		.is_forced = in->is_forced,
		.pins = !in->unpins &&
			admin->ground->members.level >= LEVEL_ZONES};
	snprintf(w->who.name, sizeof(w->who.name), "%s", in->name);
	if (w->verb != MEMBERSHIP_ADD && w->verb != MEMBERSHIP_REPLACE)
		return 0;
	return read_address(admin, in->address, &w->who, e);
}

static void describe(const Synod__Admin__MembersRequest *in,
		     const struct membership_wish *w, char *out, size_t cap)
{
	static const char *const verbs[] = {"add", "remove", "replace",
					    "promote", "demote"};

	phrase_add(out, cap, "node %s", verbs[w->verb]);
	if (w->verb == MEMBERSHIP_REPLACE)
		phrase_add(out, cap, " %s", in->old_name);
	phrase_add(out, cap, " %s", in->name);
	if (w->who.port)
		phrase_add(out, cap, " %s", in->address);
	if (w->verb == MEMBERSHIP_ADD && in->is_standby)
		phrase_add(out, cap, " --standby");
	if (in->is_forced)
		phrase_add(out, cap, " --force");
	if (in->unpins)
		phrase_add(out, cap, " --unpin");
	if (config_value_name(in->author))
		phrase_add(out, cap, ", by %s", in->author);
}

static void on_recorded(void *room, void *ctx, int code, uint64_t index)
{
	struct members_call *call = ctx;

	if (code)
		admin_refuse(call->request, code, admin_why(room, code),
			     "check `synodctl status` and try again");
	else
		answer(room, call->request, call->id);
	free(call);
}

static void record(struct admin *admin, struct door_request *request,
		   const struct membership_command *c, uint64_t id)
{
	struct members_call *call = mem_zero(1, sizeof(*call));
	struct err e = {0};

	*call = (struct members_call){request, id};
	if (!admin_propose(admin, &c->body.base,
			   (struct submission){on_recorded, admin, call}, &e))
		return;
	admin_refuse(request, e.code, e.text, ground_propose_hint(e.code));
	free(call);
}

static void take_wish(struct admin *admin, struct door_request *request,
		      const Synod__Admin__MembersRequest *in)
{
	const struct cluster_member *self =
		members_self(&admin->ground->members);
	char text[CONTROL_EVENT_TEXT_MAX] = "";
	struct membership_command c;
	struct membership_wish w = {0};
	struct err e = {0};
	struct seats s;

	/* What a newcomer knows of the members is history. */
	if (self->role == MEMBERSHIP_GONE || self->is_quarantined) {
		admin_decline(
			request, ERR_REFUSED, "this node is not a full member",
			"connect to a full member: synodctl --endpoint URL");
		return;
	}
	/* The cluster's level may have risen a moment ago. */
	admin->ports.read_members(admin->ports.node);
	seats_read(admin->run, &s);
	if (read_wish(admin, in, &w, &e) ||
	    membership_wish(&s.membership, s.facts, &w, &e)) {
		admin_refuse(request, e.code, e.text, see_list);
		return;
	}
	describe(in, &w, text, sizeof(text));
	membership_command(&s.membership, text,
			   clock_wall_us(&admin->ground->clock), &c);
	record(admin, request, &c, w.who.id);
}

static void admin_members(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__MembersRequest *in = asked->members;

	if (!admin->ground->replica)
		admin_decline(request, ERR_NO_LEADER,
			      "this node is waiting for the other members",
			      "connect to a member: synodctl --endpoint URL");
	else if (in->action == SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__SHOW)
		answer(admin, request, node_config_id(in->name));
	else
		take_wish(admin, request, in);
}

const struct request_type request_members = {
	.body = SYNOD__ADMIN__REQUEST__BODY_MEMBERS,
	.handle = admin_members,
	.rules = {{.when = "SHOW",
		   .role = ROLE_VIEWER,
		   .audit = AUDIT_NONE,
		   .fields = "name"},
		  {.role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name address old_name is_standby is_forced"}},
};
