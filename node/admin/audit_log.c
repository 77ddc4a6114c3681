#include "node/admin/audit_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/admin/audit_counts.h"
#include "node/admin/audit_reads.h"
#include "proto/codec.h"
#include "proto/level.h"

enum {
	/* With the caller's texts these stay below LIMIT_AUDIT_BYTES. */
	REQUEST_MAX = READS_REQUEST_MAX,
	ARGUMENTS_MAX = READS_ARGUMENTS_MAX,
	OUTCOME_MAX = 96,
	CREDENTIAL_MAX = CALLER_SERIAL_MAX + 8,
	/* Records that wait for a leader. Beyond: in the node's log only. */
	WAITING_MAX = 1024,
	UNDER_WAY_MAX = 64,
	RETRY_US = 200000,
	/* So long a change of leader does not fail a request that is held. */
	AGAIN_US = 2000000,
	/* A leader whose disk hangs must still be able to hand over. */
	ANYWAY_WAIT_US = 1000000,
	/* A node learns of a raised level a moment after others, and a new
	 * cluster begins at the first: so long a record waits for it. */
	LEVEL_WAIT_US = 10000000,
	/* For the same reason a request waits for a node that is behind. */
	BEHIND_WAIT_US = 3000000
};

enum audit_record_state {
	RECORD_WAITS,
	RECORD_UNDER_WAY,
	RECORD_BACK, /* code and index say how it went */
};

struct audit_log_record {
	struct audit_log_record *next;
	struct admin *admin;
	enum audit_record_state state;
	struct door_request *held; /* that waits for it */
	bool goes_anyway;
	bool is_reveal; /* of a read: it has no second record */
	int code;
	uint64_t index;
	int64_t made_us; /* monotonic */

	struct caller caller;
	int64_t time_us;
	char request[REQUEST_MAX], arguments[ARGUMENTS_MAX];
	char outcome[OUTCOME_MAX];
	uint64_t asked_index, done_index, n_requests;
};

/* A request that came while this node was behind. The door bounds how many. */
struct early {
	struct early *next;
	struct door_request *request;
	int64_t came_us;
};

struct audit_log {
	struct admin *admin;
	struct audit_log_record *first, **last; /* oldest first */
	size_t n_records;
	int64_t retry_us;
	struct early *early, **early_last; /* oldest first */
	const struct door_request *resumed;
	struct tally refusals, appends;
	struct reads reads;
};

struct audit_log *audit_log_new(struct admin *admin)
{
	struct audit_log *t = mem_zero(1, sizeof(*t));

	t->admin = admin;
	t->last = &t->first;
	t->early_last = &t->early;
	t->refusals.n_single = LIMIT_AUDIT_REFUSALS;
	return t;
}

/* -- a record -------------------------------------------------------------- */
static struct audit_log_record *new_record(struct admin *admin,
					   const struct caller *caller,
					   const Synod__Admin__Request *asked)
{
	struct audit_log_record *r = mem_zero(1, sizeof(*r));

	r->admin = admin;
	r->caller = *caller;
	if (asked) {
		request_put_name(asked, r->request, sizeof(r->request));
		request_put_fields(asked, r->arguments, sizeof(r->arguments));
	}
	return r;
}

static char *put_credential(const struct caller *c, char buf[CREDENTIAL_MAX])
{
	buf[0] = '\0';
	if (c->kind == CALLER_USER)
		snprintf(buf, CREDENTIAL_MAX, "uid %" PRIu32, c->uid);
	else if (c->kind == CALLER_CERTIFICATE)
		snprintf(buf, CREDENTIAL_MAX, "serial %s", c->serial);
	else if (c->kind == CALLER_TOKEN)
		snprintf(buf, CREDENTIAL_MAX, "token %s", c->serial);
	else if (c->kind == CALLER_SESSION)
		snprintf(buf, CREDENTIAL_MAX, "session %.16s", c->serial);
	else if (c->kind == CALLER_OIDC)
		snprintf(buf, CREDENTIAL_MAX, "oidc %s", c->serial);
	return buf;
}

/* It gets its time, and its line in the node's log. */
static void finish_record(struct audit_log_record *r)
{
	char credential[CREDENTIAL_MAX];

	r->made_us = ground_now_us(r->admin->ground);
	r->time_us = clock_wall_us(&r->admin->ground->clock);
	log_event(
		LOG_INFO, "audit",
		"who=%s credential=%s from=%s request=%s outcome=%s n=%" PRIu64
		" arguments=%s",
		LOG_Q(r->caller.name),
		LOG_Q(put_credential(&r->caller, credential)),
		LOG_Q(r->caller.address), LOG_Q(r->request),
		LOG_Q(r->outcome[0] ? r->outcome : "asked"),
		r->n_requests ? r->n_requests : 1, LOG_Q(r->arguments));
}

static void hear_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct audit_log_record *r = ctx;

	r->state = RECORD_BACK;
	r->code = code;
	r->index = index;
	ground_wake(r->admin->ground);
}

static int propose_record(struct audit_log_record *r, struct err *e)
{
	Synod__Command__Audit body;
	char credential[CREDENTIAL_MAX];

	synod__command__audit__init(&body);
	body.time_us = r->time_us;
	body.node = command_text(r->admin->ground->config.name);
	body.who = r->caller.name;
	body.role = command_text(role_name(r->caller.role));
	body.credential = put_credential(&r->caller, credential);
	body.address = r->caller.address;
	body.request = r->request;
	body.arguments = r->arguments;
	body.outcome = r->outcome;
	body.asked_index = r->asked_index;
	body.done_index = r->done_index;
	body.n_requests = r->n_requests;
	int rc = admin_propose(r->admin, &body.base,
			       (struct submission){hear_fate, NULL, r}, e);
	r->state = rc ? RECORD_WAITS : RECORD_UNDER_WAY;
	return rc;
}

static bool has_audit_log(const struct audit_log *t)
{
	return t->admin->ground->members.level >= LEVEL_AUDIT;
}

static void append_record(struct audit_log *t, struct audit_log_record *r)
{
	r->next = NULL;
	*t->last = r;
	t->last = &r->next;
	t->n_records++;
}

static void tell_unrecorded(const struct audit_log_record *r, const char *why)
{
	log_event(
		LOG_WARN, "audit_unrecorded",
		"who=%s request=%s why=%s next=\"the request may be missing from the audit log; "
		"keep this line as its record\"",
		LOG_Q(r->caller.name), LOG_Q(r->request), LOG_Q(why));
}

/* Takes one for which nobody waits. t: NULL when the node stops. */
static void send_later(struct audit_log *t, struct audit_log_record *r)
{
	r->state = RECORD_WAITS;
	finish_record(r);
	if (t && t->n_records < WAITING_MAX) {
		append_record(t, r);
		ground_wake(r->admin->ground);
		return;
	}
	if (t && has_audit_log(t))
		tell_unrecorded(
			r, "too many audit records are waiting for a leader");
	free(r);
}

/* -- reads of row values --------------------------------------------------- */
static void send_read(struct audit_log *t, const struct read_sum *read)
{
	struct audit_log_record *r = new_record(t->admin, &read->caller, NULL);

	memcpy(r->request, read->request, sizeof(r->request));
	memcpy(r->arguments, read->arguments, sizeof(r->arguments));
	snprintf(r->outcome, sizeof(r->outcome), "%s",
		 read->is_revealing ? "revealed" : "read");
	r->n_requests = read->n_repeats;
	send_later(t->admin->audit_log, r);
}

/* False: it reveals, and has to wait for its record. */
static bool note_read(struct audit_log *t, struct read_sum *read)
{
	if (reads_count(&t->reads, read))
		return true;
	if (read->is_revealing && has_audit_log(t))
		return false;
	reads_add(&t->reads, read, ground_now_us(t->admin->ground));
	send_read(t, read);
	return true;
}

static bool note_read_request(struct audit_log *t, const struct caller *caller,
			      const Synod__Admin__Request *asked)
{
	struct read_sum read = {.caller = *caller,
				.is_revealing = asked->reveal};

	if (caller->kind == CALLER_NOBODY &&
	    strcmp(caller->name, AUDIT_LOG_SHARED_CALLER) == 0)
		return true;
	request_put_name(asked, read.request, sizeof(read.request));
	request_put_fields(asked, read.arguments, sizeof(read.arguments));
	return note_read(t, &read);
}

void audit_log_read(struct audit_log *t, const struct caller *caller,
		    const char *what)
{
	struct read_sum read = {.caller = *caller};

	snprintf(read.request, sizeof(read.request), "%s", what);
	note_read(t, &read);
}

static void note_reveal(const struct audit_log_record *r)
{
	struct read_sum read = {.caller = r->caller, .is_revealing = true};

	memcpy(read.request, r->request, sizeof(read.request));
	memcpy(read.arguments, r->arguments, sizeof(read.arguments));
	reads_add(&r->admin->audit_log->reads, &read,
		  ground_now_us(r->admin->ground));
}

static void send_repeats(struct audit_log *t, int64_t now_us)
{
	for (struct read_sum read; reads_take(&t->reads, now_us, &read);)
		send_read(t, &read);
}

/* -- requests -------------------------------------------------------------- */
/* The request has not been carried out, whatever became of its record. */
static void refuse_unrecorded(struct door_request *request, int code,
			      const char *why)
{
	char text[ERR_TEXT_MAX];

	snprintf(text, sizeof(text), "nothing was done: %.480s", why);
	if (code == ERR_NO_LEADER)
		admin_decline(request, code, text, ground_propose_hint(code));
	else
		admin_refuse(request, code, text, ground_propose_hint(code));
}

/* Then its state may lack any revocation, and that there is an audit log at
 * all. */
static bool is_behind(const struct audit_log *t)
{
	const struct members *m = &t->admin->ground->members;

	return m->list[m->self].is_quarantined || m->heard_level > m->level;
}

static void refuse_early(const struct audit_log *t,
			 struct door_request *request)
{
	const int code =
		t->admin->ground->view.leader_id ? ERR_BUSY : ERR_NO_LEADER;

	admin_decline(
		request, code,
		"nothing was done: "
		"this node is new or being rebuilt and has not caught up with the cluster yet",
		ground_propose_hint(code));
}

/* True: it waits, or is refused. None overtakes those that wait, for appends
 * have an order. */
static bool hold_early(struct audit_log *t, struct door_request *request)
{
	if (request == t->resumed || (!t->early && !is_behind(t)))
		return false;
	/* Without a replica there is no turn in which the wait would end. */
	if (t->admin->ground->phase < NODE_RUNNING) {
		refuse_early(t, request);
		return true;
	}
	struct early *w = mem_alloc(sizeof(*w));

	*w = (struct early){NULL, request, ground_now_us(t->admin->ground)};
	*t->early_last = w;
	t->early_last = &w->next;
	return true;
}

static struct door_request *take_early(struct audit_log *t)
{
	struct early *w = t->early;
	struct door_request *request = w->request;

	t->early = w->next;
	if (!t->early)
		t->early_last = &t->early;
	free(w);
	return request;
}

/* Each begins anew, so its caller is held against the state of now. */
static void advance_early(struct audit_log *t, int64_t now_us)
{
	while (t->early && !is_behind(t)) {
		struct door_request *request = take_early(t);

		t->resumed = request;
		admin_request(t->admin, request);
		t->resumed = NULL;
		ground_wake(t->admin->ground);
	}
	while (t->early && now_us - t->early->came_us > BEHIND_WAIT_US)
		refuse_early(t, take_early(t));
}

bool audit_log_begin(struct audit_log *t, struct door_request *request,
		     const Synod__Admin__Request *asked)
{
	enum audit_mode audit = request_rule_of(asked)->audit;
	struct ground *ground = t->admin->ground;
	struct err e = {0};

	if (audit == AUDIT_NONE || !request_body_of(asked))
		return true;
	if ((audit != AUDIT_READ || asked->reveal) && hold_early(t, request))
		return false;
	if (audit == AUDIT_READ &&
	    note_read_request(t, &request->caller, asked))
		return true;
	if (audit == AUDIT_COUNT) {
		tally_add(&t->appends, &request->caller, ground_now_us(ground));
		return true;
	}
	struct audit_log_record *r =
		new_record(t->admin, &request->caller, asked);
	r->is_reveal = audit == AUDIT_READ;
	if (r->is_reveal)
		snprintf(r->outcome, sizeof(r->outcome), "revealed");
	else
		request->audit_log =
			new_record(t->admin, &request->caller, asked);
	r->goes_anyway = audit == AUDIT_BEFORE_OR_LATER && !asked->reveal;
	if (!has_audit_log(t) || (r->goes_anyway && !ground->view.leader_id)) {
		send_later(t, r);
		return true;
	}
	finish_record(r);
	if (propose_record(r, &e) && !r->goes_anyway) {
		refuse_unrecorded(request, e.code, e.text);
		free(r);
		return false;
	}
	r->held = r->state == RECORD_UNDER_WAY ? request : NULL;
	append_record(t, r);
	return !r->held;
}

void audit_log_refusal(struct audit_log *t, struct door_request *request,
		       const Synod__Admin__Request *asked, const char *why)
{
	struct audit_log_record *r = request->audit_log;

	if (!r && tally_add(&t->refusals, &request->caller,
			    ground_now_us(t->admin->ground)))
		return;
	if (!r)
		r = new_record(t->admin, &request->caller, asked);
	request->audit_log = NULL;
	snprintf(r->outcome, sizeof(r->outcome), "denied: %s", why);
	send_later(t, r);
}

void audit_log_denial(struct audit_log *t, const struct caller *caller,
		      const char *command, enum role needed)
{
	if (tally_add(&t->refusals, caller, ground_now_us(t->admin->ground)))
		return;
	struct audit_log_record *r = new_record(t->admin, caller, NULL);

	snprintf(r->request, sizeof(r->request), "%s", command);
	snprintf(r->outcome, sizeof(r->outcome), "denied: needs %s",
		 role_name(needed));
	send_later(t, r);
}

void audit_log_change(struct audit_log *t, const struct caller *caller,
		      const char *request, const char *arguments)
{
	struct audit_log_record *r = new_record(t->admin, caller, NULL);

	snprintf(r->request, sizeof(r->request), "%s", request);
	snprintf(r->arguments, sizeof(r->arguments), "%s", arguments);
	send_later(t, r);
}

/* Of a problem only its name: its text may quote a value. */
static void read_outcome(struct audit_log_record *r, const struct blob *frame)
{
	Synod__Admin__Response *answer = NULL;
	const char *word = "done";
	struct bytes body;

	if (!codec_open(CODEC_RESPONSE, blob_bytes(frame), frame->len, &body,
			NULL))
		answer = (Synod__Admin__Response *)codec_unpack(
			&synod__admin__response__descriptor, body, NULL);
	if (!answer)
		word = "unknown";
	else if (answer->body_case == SYNOD__ADMIN__RESPONSE__BODY_DEFINE &&
		 !answer->index)
		word = "nothing changed";
	else if (answer->problem)
		word = answer->problem->code == ERR_UNKNOWN_FATE ? "unknown"
								 : NULL;
	snprintf(r->outcome, sizeof(r->outcome), "%s%s",
		 word ? "" : "failed: ", word ? word : answer->problem->name);
	r->done_index = answer ? answer->index : 0;
	if (answer)
		synod__admin__response__free_unpacked(answer, NULL);
}

void audit_log_end(struct door_request *request, const struct blob *frame)
{
	struct audit_log_record *r = request->audit_log;

	if (!r)
		return;
	request->audit_log = NULL;
	read_outcome(r, frame);
	send_later(r->admin->audit_log, r);
}

/* -- turns ----------------------------------------------------------------- */
static bool has_lost_leader(const struct audit_log_record *r)
{
	return r->code == ERR_UNKNOWN_FATE || r->code == ERR_REFUSED ||
	       r->code == ERR_NOT_LEADER;
}

static void release_request(struct audit_log_record *r)
{
	struct door_request *request = r->held;
	struct audit_log_record *outcome = request->audit_log;

	r->held = NULL;
	if (!r->is_reveal)
		outcome->asked_index = r->code ? 0 : r->index;
	else if (!r->code)
		note_reveal(r);
	if (!r->code || r->goes_anyway)
		admin_carry_out(r->admin, request);
	else if (has_lost_leader(r))
		refuse_unrecorded(request, ERR_NO_LEADER,
				  "the leader was lost");
	else
		refuse_unrecorded(request, r->code, err_sentence(r->code));
	ground_wake(r->admin->ground);
}

/* True: it is done with. One whose fate is unknown goes again: twice the same
 * record is better than none. */
static bool advance_record(struct audit_log *t, struct audit_log_record *r,
			   int64_t now_us, size_t *n_under_way)
{
	if (r->state == RECORD_UNDER_WAY && r->held && r->goes_anyway &&
	    now_us - r->made_us > ANYWAY_WAIT_US)
		release_request(r);
	if (r->state == RECORD_BACK && r->held && has_lost_leader(r) &&
	    now_us - r->made_us < AGAIN_US) {
		r->code = propose_record(r, NULL);
		r->state = r->code ? RECORD_BACK : RECORD_UNDER_WAY;
		ground_wake(t->admin->ground);
	}
	if (r->state == RECORD_BACK) {
		bool was_refused = r->held && !r->goes_anyway;

		if (r->held)
			release_request(r);
		if (!r->code || was_refused)
			return true;
		r->state = RECORD_WAITS;
		t->retry_us = now_us + RETRY_US;
	}
	if (r->state == RECORD_WAITS && !has_audit_log(t))
		return now_us - r->made_us > LEVEL_WAIT_US;
	if (r->state == RECORD_WAITS && now_us >= t->retry_us &&
	    *n_under_way < UNDER_WAY_MAX && t->admin->ground->view.leader_id) {
		if (propose_record(r, NULL))
			t->retry_us = now_us + RETRY_US;
		else
			ground_wake(t->admin->ground);
	}
	*n_under_way += r->state == RECORD_UNDER_WAY;
	return false;
}

static void send_sums(struct audit_log *t, struct tally *tally, int64_t now_us)
{
	bool is_appends = tally == &t->appends;
	struct tally_sum sum;

	while (tally_take(tally, now_us, &sum)) {
		struct audit_log_record *r =
			new_record(t->admin, &sum.caller, NULL);

		snprintf(r->request, sizeof(r->request), "%s",
			 is_appends ? "append" : "various");
		snprintf(r->outcome, sizeof(r->outcome), "%s",
			 is_appends ? "allowed" : "denied");
		r->n_requests = sum.n_summed;
		send_later(t->admin->audit_log, r);
	}
}

void audit_log_turn(struct audit_log *t, int64_t now_us)
{
	struct audit_log_record **at = &t->first;
	size_t n_under_way = 0;

	advance_early(t, now_us);
	send_sums(t, &t->refusals, now_us);
	send_sums(t, &t->appends, now_us);
	send_repeats(t, now_us);
	/* A request that is carried out here may add records at the end. */
	while (*at) {
		struct audit_log_record *r = *at;

		if (!advance_record(t, r, now_us, &n_under_way)) {
			at = &r->next;
			continue;
		}
		*at = r->next;
		if (!*at)
			t->last = at;
		t->n_records--;
		free(r);
	}
}

void audit_log_free(struct audit_log *t)
{
	if (!t)
		return;
	t->admin->audit_log = NULL;
	while (t->early)
		admin_refuse(take_early(t), ERR_CLOSED,
			     "nothing was done: the node is shutting down",
			     NULL);
	send_sums(t, &t->refusals, INT64_MAX);
	send_sums(t, &t->appends, INT64_MAX);
	send_repeats(t, INT64_MAX);
	while (t->first) {
		struct audit_log_record *r = t->first;

		t->first = r->next;
		if (r->held)
			admin_refuse(
				r->held, ERR_CLOSED,
				"nothing was done: the node is shutting down",
				NULL);
		else if (has_audit_log(t) &&
			 (r->state != RECORD_BACK || r->code))
			tell_unrecorded(r, "the node is shutting down");
		free(r);
	}
	free(t);
}
