#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/security/scrub.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/history/entry_rows.h"
#include "node/task/viewer/reason.h"

enum { READ_WAIT_MS_MAX = 60000 };

/* -- the log, packed on the reader's thread -------------------------------- */
struct tail {
	struct job job;
	struct admin *admin;
	struct door_request *request;
	uint64_t from_index, commit_index; /* from 0: the last `count` */
	uint32_t count;
	bool with_values;
	struct view *view; /* names the tables of rows; NULL: none are wanted */
	struct viewer viewer;
	struct arena arena;
	struct blob *response;
	struct err e;
};

/* The log still has the record IDs that an erasure removed from the state. */
static const char *text_without_ids(const Synod__Command__Event *event)
{
	const char *summary = scrub_event_summary(event->type);

	return summary ? summary : event->text;
}

static const char *text_of_command(struct tail *t,
				   const Synod__Command__Command *c)
{
	char text[CONTROL_EVENT_TEXT_MAX + 256];

	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_EVENT:
		snprintf(text, sizeof(text), "%s %s %s", c->event->type,
			 c->event->node, text_without_ids(c->event));
		break;
	case SYNOD__COMMAND__COMMAND__BODY_MEMBER:
		snprintf(text, sizeof(text), "%s incarnation %016llx",
			 c->member->name,
			 (unsigned long long)c->member->incarnation);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_ROSTER:
		snprintf(text, sizeof(text), "%s", c->roster->text);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_CLUSTER:
		snprintf(text, sizeof(text), "%s", c->cluster->name);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_SECRET:
		snprintf(text, sizeof(text), "%s for %zu nodes",
			 c->secret->name, c->secret->n_envelopes);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_INBOX:
		snprintf(text, sizeof(text),
			 "connection %u table %.200s: %zu %s",
			 (unsigned)c->inbox->connection_id, c->inbox->table,
			 c->inbox->n_items,
			 c->inbox->is_payload ? "payloads" : "hints");
		break;
	case SYNOD__COMMAND__COMMAND__BODY_BATCH:
		if (c->batch->state_edits.len == 0)
			return "";
		snprintf(text, sizeof(text), "%zu bytes of connector state",
			 c->batch->state_edits.len);
		break;
	default:
		return "";
	}
	return arena_strdup(&t->arena, text);
}

/* As command.proto calls it: also what came to it last. */
static const char *type_of(const Synod__Command__Command *c)
{
	const ProtobufCFieldDescriptor *field =
		protobuf_c_message_descriptor_get_field(c->base.descriptor,
							(unsigned)c->body_case);

	/* "barrier" is the type of Raft's own entry. */
	if (c->body_case == SYNOD__COMMAND__COMMAND__BODY_BARRIER)
		return "catch_up";
	return field ? field->name : "unknown";
}

static void fill_command(struct tail *t, struct bytes payload,
			 Synod__Admin__LogEntry *out)
{
	Synod__Command__Command *command;
	struct bytes value;

	out->type = command_text("unknown");
	if (command_open(payload, &value, &command, NULL))
		return;
	if (command &&
	    command->body_case == SYNOD__COMMAND__COMMAND__BODY_APPEND)
		value = (struct bytes){command->append->value.data,
				       command->append->value.len};
	bool is_append =
		!command ||
		command->body_case == SYNOD__COMMAND__COMMAND__BODY_APPEND;
	if (is_append) {
		out->type = command_text("append");
		out->size = value.len;
	} else {
		out->type = command_text(type_of(command));
		out->text = command_text(text_of_command(t, command));
	}
	if (is_append && t->with_values && value.len) {
		out->value.data = arena_copy(&t->arena, value.data, value.len);
		out->value.len = value.len;
	}
	if (t->view && !is_append &&
	    command->body_case == SYNOD__COMMAND__COMMAND__BODY_BATCH &&
	    !entry_rows_is_void(t->admin->ground->state, out->index))
		entry_rows_fill(
			&(struct entry_rows_tables){
				.state = t->admin->ground->state,
				.viewer = &t->viewer,
				.arena = &t->arena,
				.revision = command->batch->revision,
				.index = out->index},
			command->batch, out);
	if (command)
		synod__command__command__free_unpacked(command, NULL);
}

static void fill_entry(struct tail *t, const struct log_entry *entry,
		       Synod__Admin__LogEntry *out)
{
	struct bytes payload = {entry->data, entry->len};

	out->index = entry->index;
	out->term = entry->term;
	out->time_us = entry->time_us;
	out->size = entry->len;
	if (entry->type == LOG_COMMAND)
		fill_command(t, payload, out);
	else
		out->type = command_text(entry->type == LOG_BARRIER
						 ? "barrier"
						 : "configuration");
}

/* Where to begin, given what the log still holds. */
static uint64_t first_of_tail(const struct tail *t, uint64_t oldest)
{
	uint64_t from = t->from_index;

	if (from == 0 && t->commit_index >= t->count)
		from = t->commit_index - t->count + 1;
	return from < oldest ? oldest : from;
}

static size_t read_entries(struct tail *t, uint64_t index,
			   Synod__Admin__LogEntry **out)
{
	struct log_reader reader;
	struct log_entry entry;
	size_t n = 0;

	if (log_read_begin(t->admin->ground->log, &reader, &t->e))
		return 0;
	while (n < t->count && index + n <= t->commit_index &&
	       t->arena.used_bytes < LIMIT_TAIL_BYTES) {
		if (log_read(&reader, index + n, &entry, &t->e))
			break;
		fill_entry(t, &entry, out[n++]);
	}
	log_read_end(&reader);
	if (t->e.code == ERR_NOTFOUND)
		t->e.code = 0; /* forgotten meanwhile */
	return n;
}

static void tail_run(struct job *job)
{
	struct tail *t = (struct tail *)job;
	Synod__Admin__TailResponse body = SYNOD__ADMIN__TAIL_RESPONSE__INIT;
	pthread_rwlock_t *stores = &t->admin->run->runner.stores;
	struct log_bounds bounds;

	if (t->view)
		pthread_rwlock_rdlock(stores);
	log_bounds(t->admin->ground->log, &bounds);
	body.entries =
		admin_messages(&synod__admin__log_entry__descriptor, t->count);
	body.n_entries = read_entries(t, first_of_tail(t, bounds.first_index),
				      body.entries);
	if (t->view)
		pthread_rwlock_unlock(stores);
	body.first_index = bounds.first_index;
	body.commit_index = t->commit_index;
	if (!t->e.code)
		t->response = admin_seal(&body.base);
	free(body.entries);
}

static void tail_drop(struct job *job)
{
	struct tail *t = (struct tail *)job;

	if (t->request)
		admin_refuse(t->request, ERR_CLOSED,
			     "the node is shutting down", NULL);
	viewer_clear(&t->viewer);
	view_unref(t->view);
	arena_free(&t->arena);
	blob_unref(t->response);
	free(t);
}

static void tail_done(struct job *job)
{
	struct tail *t = (struct tail *)job;
	struct admin *admin = t->admin;

	if (t->response)
		admin_reply_packed(t->request, t->response);
	else
		admin_refuse(t->request, t->e.code, t->e.text, NULL);
	t->request = NULL;
	t->response = NULL;
	/* Bad data is never served, and never voted with either. */
	if (t->e.code == ERR_CORRUPT)
		ground_fatal(admin->ground, ground_exit_code(t->e.code), "%s",
			     t->e.text);
	tail_drop(job);
}

/* Whether the rows of an entry count is known only when it is decided. */
static uint64_t last_for_call(struct admin *admin,
			      const struct waiting_call *call)
{
	return call->with_rows
		       ? atomic_load(&admin->ground->machine.decided.index)
		       : admin->ground->view.commit_index;
}

static void start_tail(struct admin *admin, const struct waiting_call *call)
{
	struct tail *t = mem_zero(1, sizeof(*t));

	t->job = (struct job){
		.run = tail_run, .done = tail_done, .drop = tail_drop};
	t->admin = admin;
	t->request = call->request;
	t->from_index = call->from_index;
	t->commit_index = last_for_call(admin, call);
	t->count = call->count;
	t->with_values = call->with_values;
	if (call->with_rows)
		t->view = decided_view(&admin->ground->machine.decided);
	if (t->view)
		t->viewer = admin_viewer(t->request, t->view->catalog);
	arena_init(&t->arena, 64 << 10);
	worker_give(&admin->ground->reader, &t->job);
}

/* -- events ---------------------------------------------------------------- */
struct events_read {
	uint64_t after_index;
	struct control_event *list;
	size_t n, max;
};

static void read_events(const struct kv *kv, void *ctx)
{
	struct events_read *r = ctx;

	r->n = control_events(kv, r->after_index, r->list, r->max);
}

static void withhold_events(struct admin *admin, const struct events_read *r)
{
	struct view *view = decided_view(&admin->ground->machine.decided);
	struct viewer viewer = {.catalog = view ? view->catalog : NULL};

	for (size_t i = 0; i < r->n; i++)
		reason_withhold_event(&viewer, &r->list[i]);
	viewer_clear(&viewer);
	view_unref(view);
}

static void answer_events(struct door_request *request,
			  const struct events_read *r)
{
	Synod__Admin__EventsResponse body = SYNOD__ADMIN__EVENTS_RESPONSE__INIT;

	body.n_events = r->n;
	body.events = admin_messages(&synod__admin__event__descriptor, r->n);
	for (size_t i = 0; i < r->n; i++) {
		struct control_event *from = &r->list[i];
		Synod__Admin__Event *to = body.events[i];
		to->index = from->index;
		to->time_us = from->time_us;
		to->type = from->type;
		to->node = from->node;
		to->text = from->text;
		to->detect_us = from->detect_us;
		to->elect_us = from->elect_us;
		to->assign_us = from->assign_us;
		to->first_change_us = from->first_change_us;
		to->connection = from->connection;
		to->sync = from->sync;
		to->table = from->table;
		to->column = from->column;
		to->key = from->key;
		to->n_rows = from->n_rows;
	}
	admin_reply(request, &body.base);
	free(body.events);
}

/* True: answered. A handful of small records from the state: bounded by
 * LIMIT_EVENTS, so the loop reads them itself. */
static bool try_events(struct admin *admin, const struct waiting_call *call,
		       bool is_last)
{
	struct events_read r = {.after_index = call->from_index,
				.max = call->count};

	r.list = mem_zero(r.max, sizeof(*r.list));
	state_read(admin->ground->state, read_events, &r);
	withhold_events(admin, &r);
	bool is_answer = r.n > 0 || is_last;
	if (is_answer)
		answer_events(call->request, &r);
	free(r.list);
	return is_answer;
}

/* -- what waits ------------------------------------------------------------ */
static bool try_call(struct admin *admin, const struct waiting_call *call,
		     bool is_last)
{
	if (call->is_events)
		return try_events(admin, call, is_last);
	if (!is_last && call->from_index > last_for_call(admin, call))
		return false;
	start_tail(admin, call);
	return true;
}

static uint32_t clamp_count(uint32_t count)
{
	return count == 0 || count > LIMIT_TAIL_ENTRIES ? LIMIT_TAIL_ENTRIES
							: count;
}

static void begin_call(struct admin *admin, struct waiting_call call,
		       uint32_t wait_ms)
{
	if (wait_ms > READ_WAIT_MS_MAX)
		wait_ms = READ_WAIT_MS_MAX;
	call.count = clamp_count(call.count);
	call.deadline_us =
		ground_now_us(admin->ground) + (int64_t)wait_ms * 1000;
	if (try_call(admin, &call, wait_ms == 0))
		return;
	if (!door_set_aside(call.request)) {
		char text[96];
		snprintf(
			text, sizeof(text),
			"this node has reached its limit of %d clients that follow the log",
			LIMIT_DOOR_WAITING);
		admin_refuse(call.request, ERR_BUSY, text,
			     "stop one of them, or connect to another node");
		return;
	}
	struct waiting_call *waiting = mem_alloc(sizeof(*waiting));
	*waiting = call;
	waiting->next = admin->waiting;
	admin->waiting = waiting;
}

static void admin_tail(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	const Synod__Admin__TailRequest *body = asked->tail;

	begin_call(admin,
		   (struct waiting_call){.request = request,
					 .from_index = body->from_index,
					 .count = body->count,
					 .with_values = body->with_values,
					 .with_rows = body->with_rows},
		   body->wait_ms);
}

/* Only an operator may see values. */
const struct request_type request_tail = {
	.body = SYNOD__ADMIN__REQUEST__BODY_TAIL,
	.handle = admin_tail,
	.rules = {{.when = "with_rows",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "with_rows"},
		  {.when = "with_values",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_NONE},
		  {.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};

static void admin_events(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__EventsRequest *body = asked->events;

	begin_call(admin,
		   (struct waiting_call){.request = request,
					 .from_index = body->after_index,
					 .count = body->count,
					 .is_events = true},
		   body->wait_ms);
}

const struct request_type request_events = {
	.body = SYNOD__ADMIN__REQUEST__BODY_EVENTS,
	.handle = admin_events,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};

void admin_read_turn(struct admin *admin, int64_t now_us)
{
	struct waiting_call **at = &admin->waiting;
	bool has_events = admin->ground->has_new_events;

	admin->ground->has_new_events = false;
	while (*at) {
		struct waiting_call *call = *at;
		bool is_last = now_us >= call->deadline_us;
		bool may_try = is_last || !call->is_events || has_events;
		if (!may_try || !try_call(admin, call, is_last)) {
			at = &call->next;
			continue;
		}
		*at = call->next;
		free(call);
	}
}
