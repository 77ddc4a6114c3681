#include "base/check.h"
#include "cluster/core/control/command.h"
#include "node/admin/admin.h"

/* Tag of a value's proposal: life of the call, its place, number of the value.
 * The highest four say whose else it is (node.h). */
enum { TAG_VALUE_BITS = 16, TAG_PLACE_BITS = 16, TAG_LIFE_MASK = 0x0fffffff };

/* How exact the deadlines of requests are. */
enum { LOOK_US = 5000 };

_Static_assert(LIMIT_APPEND_VALUES < 1 << TAG_VALUE_BITS, "a value fits");
_Static_assert(ADMIN_APPENDS < 1 << TAG_PLACE_BITS, "a place fits");

static uint64_t tag_of_call(const struct admin *a,
			    const struct append_call *call)
{
	uint64_t place = (uint64_t)(call - a->appends);

	return (uint64_t)(call->life & TAG_LIFE_MASK)
		       << (TAG_VALUE_BITS + TAG_PLACE_BITS) |
	       place << TAG_VALUE_BITS;
}

static struct append_call *find_call(struct admin *a, uint64_t tag)
{
	size_t place = tag >> TAG_VALUE_BITS & ((1 << TAG_PLACE_BITS) - 1);
	uint64_t mask = ((uint64_t)1 << TAG_VALUE_BITS) - 1;

	CHECK(place < ADMIN_APPENDS);
	struct append_call *call = &a->appends[place];
	CHECK(call->is_used && tag_of_call(a, call) == (tag & ~mask));
	return call;
}

static struct append_call *take_call_place(struct admin *a, size_t n)
{
	for (size_t i = 0; i < ADMIN_APPENDS; i++) {
		struct append_call *call = &a->appends[i];
		if (call->is_used)
			continue;
		call->is_used = true;
		call->life++;
		call->n = call->n_left = n;
		if (n > call->fates_cap) {
			call->fates_cap = n;
			call->fates = mem_grow(call->fates,
					       n * sizeof(call->fates[0]));
		}
		return call;
	}
	return NULL;
}

/* Answer with what is known now; what is not may still happen. */
static void answer_append(struct admin *admin, struct append_call *call)
{
	struct arena *arena = &admin->arena;
	Synod__Admin__AppendResponse body = SYNOD__ADMIN__APPEND_RESPONSE__INIT;
	Synod__Admin__Fate *fates =
		arena_alloc(arena, call->n * sizeof(*fates));
	Synod__Admin__Fate **list = arena_alloc(arena, call->n * sizeof(*list));

	for (size_t i = 0; i < call->n; i++) {
		synod__admin__fate__init(&fates[i]);
		fates[i].code = call->fates[i].code;
		fates[i].index = call->fates[i].index;
		list[i] = &fates[i];
	}
	body.n_fates = call->n;
	body.fates = list;
	admin_reply(call->request, &body.base);
	call->request = NULL;
	arena_clear(arena);
}

static void finish_append(struct admin *admin, struct append_call *call)
{
	if (call->request)
		answer_append(admin, call);
	call->is_used = false;
}

static void settle_fate(struct append_call *call, size_t i, int code,
			uint64_t index)
{
	CHECK(i < call->n && call->n_left > 0);
	call->fates[i].code = code;
	call->fates[i].index = index;
	call->n_left--;
}

static void propose_all(struct admin *admin, struct append_call *call,
			const Synod__Admin__AppendRequest *body)
{
	uint64_t tag = tag_of_call(admin, call);
	struct err e;

	/* Until its fate is heard it is unknown. */
	for (size_t i = 0; i < call->n; i++)
		call->fates[i] = (struct append_fate){ERR_UNKNOWN_FATE, 0};
	for (size_t i = 0; i < call->n; i++) {
		struct bytes value = {body->values[i].data,
				      body->values[i].len};
		size_t len = command_append_bytes(value.len);
		if (len > admin->scratch_cap) {
			admin->scratch_cap = len + 4096;
			admin->scratch =
				mem_grow(admin->scratch, admin->scratch_cap);
		}
		command_append_write(value, admin->scratch);
		int rc = replica_propose(admin->ground->replica,
					 (struct bytes){admin->scratch, len},
					 tag | i, &e);
		if (rc)
			settle_fate(call, i, rc, 0);
	}
}

static const char *why_unready(const struct admin *admin)
{
	if (admin->ground->phase == NODE_RUNNING)
		return NULL;
	return admin->ground->phase < NODE_RUNNING
		       ? "this node is waiting for the other members"
		       : "this node is shutting down";
}

static void admin_append(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__AppendRequest *body = asked->append;
	const char *why = why_unready(admin);
	uint32_t timeout_ms = body->timeout_ms;

	if (why) {
		admin_refuse(request, ERR_NO_LEADER, why,
			     "try again, or connect to another node");
		return;
	}
	if (body->n_values == 0 || body->n_values > LIMIT_APPEND_VALUES) {
		admin_refuse(
			request, ERR_LIMIT,
			"an append must have 1 to 1024 values; split it into several",
			NULL);
		return;
	}
	struct append_call *call = take_call_place(admin, body->n_values);
	if (!call) {
		admin_refuse(request, ERR_BUSY, "too many appends are waiting",
			     "try again");
		return;
	}
	if (timeout_ms == 0 || timeout_ms > LIMIT_PROPOSAL_MS)
		timeout_ms = LIMIT_PROPOSAL_MS;
	call->request = request;
	/* The replica has a deadline of its own; ours is only ever earlier. */
	call->deadline_us =
		ground_now_us(admin->ground) + (int64_t)timeout_ms * 1000;
	propose_all(admin, call, body);
	/* The replica has its own copy: what waits must not hold megabytes. */
	blob_unref(request->frame);
	request->frame = NULL;
	if (call->n_left == 0)
		finish_append(admin, call);
}

const struct request_type request_append = {
	.body = SYNOD__ADMIN__REQUEST__BODY_APPEND,
	.handle = admin_append,
	.rules = {{.role = ROLE_OPERATOR, .audit = AUDIT_COUNT}},
};

void admin_fate(struct admin *admin, uint64_t tag, int code, uint64_t index)
{
	struct append_call *call = find_call(admin, tag);

	settle_fate(call, tag & ((1 << TAG_VALUE_BITS) - 1), code, index);
	if (call->n_left == 0)
		finish_append(admin, call);
}

void admin_append_turn(struct admin *admin, int64_t now_us)
{
	if (now_us < admin->look_us)
		return;
	admin->look_us = now_us + LOOK_US;
	for (size_t i = 0; i < ADMIN_APPENDS; i++) {
		struct append_call *call = &admin->appends[i];
		if (call->is_used && call->request &&
		    now_us >= call->deadline_us)
			answer_append(admin,
				      call); /* its place waits for the rest */
	}
}
