/* The membership in the log and in the state. Its record is a u64, the index of
 * the entry, and then the packed command. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/members/membership.h"

enum { INDEX_BYTES = 8 };

void membership_command(const struct membership *r, const char *text,
			int64_t time_us, struct membership_command *out)
{
	synod__command__roster__init(&out->body);
	for (size_t i = 0; i < r->n; i++) {
		const struct membership_seat *from = &r->seats[i];
		Synod__Command__Roster__Seat *to = &out->seats[i];

		synod__command__roster__seat__init(to);
		to->node_id = from->id;
		to->name = command_text(from->name);
		to->host = command_text(from->host);
		to->port = from->port;
		to->want = (Synod__Command__Roster__Seat__Want)from->want;
		to->is_changing = from->is_changing;
		to->is_new = from->is_new;
		to->is_pinned = from->is_pinned;
		out->list[i] = to;
	}
	out->body.base_index = r->index;
	out->body.seats = out->list;
	out->body.n_seats = r->n;
	out->body.is_forced = r->is_forced;
	out->body.is_automatic = r->is_automatic;
	out->body.text = command_text(text);
	out->body.time_us = time_us;
}

static bool is_proper_seat(const Synod__Command__Roster__Seat *s)
{
	return s->node_id && s->name[0] &&
	       strlen(s->name) <= LIMIT_NAME_BYTES &&
	       strlen(s->host) <= LIMIT_ADDRESS_BYTES && s->port < UINT16_MAX &&
	       (unsigned)s->want < MEMBERSHIP__N;
}

/* False: it is no proper membership. */
static bool take_seats(const Synod__Command__Roster *in, struct membership *out)
{
	bool has_voter = false;

	*out = (struct membership){.is_forced = in->is_forced,
				   .is_automatic = in->is_automatic};
	if (in->n_seats > LIMIT_NODES)
		return false;
	for (size_t i = 0; i < in->n_seats; i++) {
		const Synod__Command__Roster__Seat *from = in->seats[i];

		if (!is_proper_seat(from) ||
		    membership_find(out, from->node_id))
			return false;
		struct membership_seat *to = &out->seats[out->n++];
		*to = (struct membership_seat){
			.id = from->node_id,
			.port = (uint16_t)from->port,
			.want = (enum membership_role)from->want,
			.is_changing = from->is_changing,
			.is_new = from->is_new,
			.is_pinned = from->is_pinned};
		memcpy(to->name, from->name, strlen(from->name));
		memcpy(to->host, from->host, strlen(from->host));
		has_voter |= to->want == MEMBERSHIP_VOTER;
	}
	return has_voter;
}

void membership_read(const struct kv *kv, struct membership *out)
{
	struct bytes v;

	*out = (struct membership){0};
	if (!key_get(kv, key_table(KEY_MEMBERSHIP), &v))
		return;
	CHECK(v.len > INDEX_BYTES);
	Synod__Command__Roster *body = synod__command__roster__unpack(
		NULL, v.len - INDEX_BYTES, v.data + INDEX_BYTES);
	CHECK(body);
	bool is_proper = take_seats(body, out);
	CHECK(is_proper);
	out->index = get_u64(v.data);
	synod__command__roster__free_unpacked(body, NULL);
}

static void put_membership(struct control_turn *t, const struct membership *r)
{
	struct membership_command c;

	membership_command(r, "", 0, &c);
	size_t len =
		INDEX_BYTES + synod__command__roster__get_packed_size(&c.body);
	uint8_t *buf = mem_alloc(len);
	put_u64(buf, t->index);
	synod__command__roster__pack(&c.body, buf + INDEX_BYTES);
	key_put(t->kv, key_table(KEY_MEMBERSHIP), (struct bytes){buf, len});
	free(buf);
}

/* Whom a change is about: of a replacement, the new one. */
static const char *name_subject(const struct membership *r)
{
	const char *name = "";

	for (size_t i = 0; i < r->n; i++) {
		if (r->seats[i].is_new || (r->seats[i].is_changing && !name[0]))
			name = r->seats[i].name;
	}
	return name;
}

static void say_membership(struct control_turn *t,
			   const Synod__Command__Roster *in,
			   const struct membership *was,
			   const struct membership *r)
{
	bool is_changing = membership_is_changing(r);
	Synod__Command__Event event;

	synod__command__event__init(&event);
	event.type = command_text(in->is_forced ? "members_forced"
				  : is_changing ? "members_changing"
						: "members_changed");
	event.node = command_text(name_subject(is_changing ? r : was));
	event.text = in->text;
	event.time_us = in->time_us;
	control_event_put(t, &event);
}

void control_take_membership(struct control_turn *t,
			     const Synod__Command__Roster *in)
{
	struct membership was, r;

	membership_read(t->kv, &was);
	if (!take_seats(in, &r) || strlen(in->text) > CONTROL_EVENT_TEXT_MAX) {
		control_refuse(t, ERR_INVALID,
			       "invalid member list" ADVICE_BUG);
		return;
	}
	if (in->base_index != was.index) {
		control_refuse(t, ERR_CHANGED,
			       "the member list was changed concurrently; "
			       "check synodctl node list and try again");
		return;
	}
	put_membership(t, &r);
	for (size_t i = 0; i < was.n; i++) {
		if (was.seats[i].want == MEMBERSHIP_GONE &&
		    !membership_find(&r, was.seats[i].id))
			control_dismiss_member(t, was.seats[i].id);
	}
	say_membership(t, in, &was, &r);
	t->changed |= CONTROL_CHANGED_MEMBERS | CONTROL_CHANGED_TASKS;
}
