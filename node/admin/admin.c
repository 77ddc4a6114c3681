#include "node/admin/admin.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "node/admin/audit_log.h"
#include "node/admin/history/log_scan.h"
#include "proto/codec.h"

enum { ARENA_BLOCK_BYTES = 64 << 10 };

void admin_open(struct admin *a, struct running *run, struct admin_ports ports)
{
	*a = (struct admin){.ground = run->ground, .run = run, .ports = ports};
	arena_init(&a->arena, ARENA_BLOCK_BYTES);
	a->audit_log = audit_log_new(a);
}

void admin_close(struct admin *admin)
{
	backup_close(admin);
	log_scans_close(admin);
	free(admin->conflict_counts.syncs);
	admin->conflict_counts.syncs = NULL;
	submissions_close(admin->ground);
	audit_log_free(admin->audit_log);
	for (size_t i = 0; i < ADMIN_APPENDS; i++) {
		struct append_call *call = &admin->appends[i];
		if (call->is_used && call->request)
			admin_refuse(call->request, ERR_UNKNOWN_FATE,
				     "the node is shutting down", NULL);
		free(call->fates);
		*call = (struct append_call){0};
	}
	while (admin->waiting) {
		struct waiting_call *call = admin->waiting;
		admin->waiting = call->next;
		admin_refuse(call->request, ERR_CLOSED,
			     "the node is shutting down", NULL);
		free(call);
	}
	if (admin->transfer)
		admin_refuse(admin->transfer, ERR_CLOSED,
			     "the node is shutting down", NULL);
	admin->transfer = NULL;
	free(admin->scratch);
	admin->scratch = NULL;
	admin->scratch_cap = 0;
	arena_free(&admin->arena);
}

/* -- answers --------------------------------------------------------------- */
static void send_answer(struct door_request *request, struct blob *frame,
			bool is_refused)
{
	const struct stats_answers *of = request->mark;

	if (of)
		metric_add(is_refused ? of->refused : of->answered, 1);
	audit_log_end(request, frame);
	door_reply(request, frame);
}

static struct blob *seal_at(uint64_t index, const ProtobufCMessage *body)
{
	Synod__Admin__Response response = SYNOD__ADMIN__RESPONSE__INIT;

	response.index = index;
	codec_wrap(&response.base, body);
	return codec_seal(CODEC_RESPONSE, &response.base);
}

struct blob *admin_seal(const ProtobufCMessage *body)
{
	return seal_at(0, body);
}

void admin_reply(struct door_request *request, const ProtobufCMessage *body)
{
	admin_reply_at(request, 0, body);
}

void admin_reply_at(struct door_request *request, uint64_t index,
		    const ProtobufCMessage *body)
{
	send_answer(request, seal_at(index, body), false);
}

void admin_reply_done(struct door_request *request, uint64_t index,
		      const char *text)
{
	Synod__Admin__DoneResponse body;

	synod__admin__done_response__init(&body);
	body.index = index;
	body.text = command_text(text);
	admin_reply_at(request, index, &body.base);
}

void admin_reply_packed(struct door_request *request, struct blob *frame)
{
	send_answer(request, frame, false);
}

/* For a refusal that has no next step of its own. */
static const char *generic_hint(int code, const char *text)
{
	if (advice_has_step(text))
		return "";
	if (code == ERR_UNKNOWN_FATE)
		return "check on another node whether it took effect before you retry";
	return code == ERR_CLOSED ? "try again, or connect to another node"
				  : "";
}

static void send_problem(struct door_request *request, int code,
			 const char *text, const char *hint,
			 Synod__Admin__Problem__Declined declined)
{
	Synod__Admin__Problem problem;
	Synod__Admin__Response response = SYNOD__ADMIN__RESPONSE__INIT;

	synod__admin__problem__init(&problem);
	problem.code = code;
	problem.name = command_text(err_name(code));
	problem.text = command_text(text);
	problem.hint = command_text(hint ? hint : generic_hint(code, text));
	problem.declined = declined;
	response.problem = &problem;
	send_answer(request, codec_seal(CODEC_RESPONSE, &response.base), true);
}

void admin_refuse(struct door_request *request, int code, const char *text,
		  const char *hint)
{
	send_problem(request, code, text, hint,
		     SYNOD__ADMIN__PROBLEM__DECLINED__NOT_SAID);
}

void admin_decline(struct door_request *request, int code, const char *text,
		   const char *hint)
{
	send_problem(request, code, text, hint,
		     SYNOD__ADMIN__PROBLEM__DECLINED__NOT_READY);
}

void *admin_messages(const ProtobufCMessageDescriptor *type, size_t n)
{
	void **list = mem_zero(n + 1, sizeof(*list) + type->sizeof_message);
	char *messages = (char *)&list[n + 1];

	for (size_t i = 0; i < n; i++) {
		list[i] = messages + i * type->sizeof_message;
		protobuf_c_message_init(type, list[i]);
	}
	return list;
}

void *admin_copy_message(const ProtobufCMessage *m)
{
	size_t len = protobuf_c_message_get_packed_size(m);
	uint8_t *buf = mem_alloc(len + 1);

	protobuf_c_message_pack(m, buf);
	ProtobufCMessage *copy =
		protobuf_c_message_unpack(m->descriptor, NULL, len, buf);
	free(buf);
	CHECK(copy);
	return copy;
}

/* -- requests -------------------------------------------------------------- */
static void *alloc_in_arena(void *ctx, size_t size)
{
	struct arena *arena = ctx;

	/* Two bytes of a frame can ask for a struct of a hundred. */
	if (size > LIMIT_UNPACK_BYTES ||
	    arena->used_bytes > LIMIT_UNPACK_BYTES - size)
		return NULL;
	return arena_alloc(arena, size);
}

static void leave_to_arena(void *ctx, void *p)
{
	/* It dies with the arena. */
}

/* A request may hold a thousand values: they live in one arena that is cleared
 * when the request is worked off. */
static Synod__Admin__Request *open_request(struct admin *a, struct blob *frame,
					   struct err *e)
{
	ProtobufCAllocator allocator = {alloc_in_arena, leave_to_arena,
					&a->arena};
	struct bytes body;

	if (codec_open(CODEC_REQUEST, blob_bytes(frame), LIMIT_FRAME_BYTES,
		       &body, e))
		return NULL;
	Synod__Admin__Request *r =
		synod__admin__request__unpack(&allocator, body.len, body.data);
	if (!r)
		err_set(e, ERR_CORRUPT,
			"could not decode the request; "
			"use a synodctl of the same version");
	return r;
}

static void dispatch_request(struct admin *admin, struct door_request *request,
			     const Synod__Admin__Request *r)
{
	const struct request_type *type = request_type_of(r);

	if (type)
		type->handle(admin, request, r);
	else
		send_problem(request, ERR_INVALID,
			     "this node does not support the request",
			     "use a synodctl of the same version",
			     SYNOD__ADMIN__PROBLEM__DECLINED__UNKNOWN_REQUEST);
}

/* r: NULL when it does not decode. */
static struct stats_answers *counters_of_request(struct stats *s,
						 const Synod__Admin__Request *r)
{
	const ProtobufCMessageDescriptor *all =
		&synod__admin__request__descriptor;
	const ProtobufCFieldDescriptor *command =
		r ? protobuf_c_message_descriptor_get_field(all, r->body_case)
		  : NULL;

	if (!command)
		return stats_answers(s, 0, "unknown");
	return stats_answers(s, 1 + (size_t)(command - all->fields),
			     command->name);
}

/* The lease outlasts an election, so a change of leader declines nothing. */
static bool lacks_quorum(const struct admin *admin,
			 const Synod__Admin__Request *r)
{
	const struct request_type *type = request_type_of(r);

	return r->needs_quorum && type && !type->is_local &&
	       admin->run->liveness.is_expired;
}

static void decline_without_quorum(const struct admin *admin,
				   struct door_request *request)
{
	char text[ERR_TEXT_MAX] = "";

	phrase_add(text, sizeof text,
		   "nothing was done: %s cannot reach a quorum",
		   admin->ground->config.name);
	send_problem(request, ERR_NO_LEADER, text, "synodctl status",
		     SYNOD__ADMIN__PROBLEM__DECLINED__NO_QUORUM);
}

static void admit_request(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *r)
{
	if (!admin_allows(admin, request, r))
		return;
	if (lacks_quorum(admin, r))
		decline_without_quorum(admin, request);
	else if (audit_log_begin(admin->audit_log, request, r))
		dispatch_request(admin, request, r);
}

void admin_request(struct admin *admin, struct door_request *request)
{
	struct err e = {0};
	Synod__Admin__Request *r = open_request(admin, request->frame, &e);

	/* A client that polls sees the state as of its previous request. */
	if (r && r->body_case != SYNOD__ADMIN__REQUEST__BODY_APPEND)
		state_hurry(admin->ground->state);
	request->mark = counters_of_request(&admin->ground->stats, r);
	if (!r)
		admin_refuse(request, e.code, e.text, NULL);
	else
		admit_request(admin, request, r);
	arena_clear(&admin->arena);
}

/* The caller is looked at again: the state has the request's record now, and
 * so every revocation before it, however far this node was behind. */
void admin_carry_out(struct admin *admin, struct door_request *request)
{
	Synod__Admin__Request *r = open_request(admin, request->frame, NULL);

	CHECK(r);
	if (admin_allows(admin, request, r))
		dispatch_request(admin, request, r);
	arena_clear(&admin->arena);
}

void admin_turn(struct admin *admin)
{
	int64_t now_us = ground_now_us(admin->ground);

	submissions_turn(admin->ground);
	secret_store_turn(&admin->run->runner.secret_store);
	audit_log_turn(admin->audit_log, now_us);
	admin_append_turn(admin, now_us);
	admin_read_turn(admin, now_us);
	admin_transfer_turn(admin, now_us);
	backup_turn(admin, now_us);
	log_scans_turn(admin, now_us);
	wait_turn(admin, now_us);
}
