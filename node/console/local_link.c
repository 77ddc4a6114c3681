#include "node/console/local_link.h"

#include <poll.h>
#include <stdlib.h>

#include "base/thread.h"

enum { LOOK_MS = 100 }; /* between two looks at whether the node stops */

struct local_link {
	struct mailbox *loop;
	pthread_mutex_t lock; /* of what follows, and of all calls */
	pthread_cond_t answered;
	size_t n_unanswered;
	bool is_stopping;
};

/* Freed by who is the second to be done with it: the node, or who waits. */
struct call {
	struct door_request request; /* first */
	struct local_link *local_link;
	bool is_answered, is_given_up;
	struct blob *response;
};

struct local_link *local_link_new(struct mailbox *loop)
{
	struct local_link *c = mem_zero(1, sizeof *c);

	c->loop = loop;
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	thread_cond_init(&c->answered);
	return c;
}

void local_link_stop(struct local_link *c)
{
	thread_lock(&c->lock);
	c->is_stopping = true;
	pthread_cond_broadcast(&c->answered);
	thread_unlock(&c->lock);
}

void local_link_free(struct local_link *c)
{
	pthread_cond_destroy(&c->answered);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

static bool is_stopping(struct local_link *c)
{
	thread_lock(&c->lock);
	const bool is_stopping = c->is_stopping;
	thread_unlock(&c->lock);
	return is_stopping;
}

bool local_link_wait(void *ctx, int64_t ms)
{
	struct local_link_call *trip = ctx;
	const int64_t end_us = thread_now_us() + ms * 1000;
	struct pollfd client = {.fd = trip->client_fd > 0 ? trip->client_fd
							  : -1,
				.events = POLLRDHUP};

	if (trip->on_idle && trip->told_bytes)
		trip->on_idle(trip->idle_ctx);
	for (;;) {
		const int64_t now_us = thread_now_us();
		const int64_t left_ms =
			now_us < end_us ? (end_us - now_us + 999) / 1000 : 0;

		if (is_stopping(trip->local_link) ||
		    (trip->interrupt_us && now_us >= trip->interrupt_us) ||
		    poll(&client, 1,
			 left_ms < LOOK_MS ? (int)left_ms : LOOK_MS) > 0)
			return true;
		if (left_ms == 0)
			return false;
	}
}

static void take_answer(struct door_request *request, struct blob *response)
{
	struct call *call = (struct call *)request;
	struct local_link *c = call->local_link;

	blob_unref(request->frame);
	thread_lock(&c->lock);
	const bool is_given_up = call->is_given_up;
	c->n_unanswered--;
	call->is_answered = true;
	call->response = response;
	pthread_cond_broadcast(&c->answered);
	thread_unlock(&c->lock);
	if (!is_given_up)
		return;
	blob_unref(response);
	free(call);
}

static int take_place(struct local_link *c, struct err *e)
{
	int rc = 0;

	thread_lock(&c->lock);
	if (c->is_stopping)
		rc = err_set(e, ERR_CLOSED,
			     "the node is shutting down; "
			     "try again when it is back, or use another node");
	else if (c->n_unanswered == LOCAL_LINK_REQUESTS)
		rc = err_set(
			e, ERR_BUSY,
			"the request was not sent because %d console requests are already waiting for this node: "
			"try again, "
			"or use synodctl",
			LOCAL_LINK_REQUESTS);
	else
		c->n_unanswered++;
	thread_unlock(&c->lock);
	return rc;
}

/* Gives up the call, or frees it. */
static int await_answer(struct call *call, int64_t until_us,
			struct blob **response, struct err *e)
{
	struct local_link *c = call->local_link;
	bool has_time = true;

	thread_lock(&c->lock);
	while (!call->is_answered && !c->is_stopping && has_time)
		has_time = thread_wait_until(&c->answered, &c->lock, until_us);
	const bool is_answered = call->is_answered;
	struct blob *answer = call->response;
	call->is_given_up = true;
	thread_unlock(&c->lock);
	if (is_answered)
		free(call);
	if (!answer)
		return err_set(
			e, has_time ? ERR_UNKNOWN_FATE : ERR_TIMEOUT,
			"%s; the command may or may not have run, so check before you retry",
			has_time ? "the node is shutting down"
				 : "the request timed out");
	*response = answer;
	return 0;
}

static int call_node(void *connection, struct bytes request, int timeout_ms,
		     struct blob **response, struct err *e)
{
	struct local_link_call *trip = connection;
	int64_t until_us = thread_now_us() + (int64_t)timeout_ms * 1000;

	if (trip->until_us && trip->until_us < until_us)
		until_us = trip->until_us;
	if (!trip->is_unlimited && trip->told_bytes > LIMIT_PAGE_ANSWER_BYTES)
		return err_set(e, ERR_LIMIT,
			       "the response is too large for the console: "
			       "request less data, or use synodctl");
	int rc = take_place(trip->local_link, e);
	if (rc)
		return rc;
	struct call *call = mem_zero(1, sizeof *call);
	call->local_link = trip->local_link;
	call->request = (struct door_request){
		.note = {.kind = NOTE_DOOR_REQUEST, .size_bytes = request.len},
		.frame = blob_copy(request.data, request.len),
		.caller = trip->caller,
		.reply = take_answer};
	if (!mailbox_post_always(trip->local_link->loop, &call->request.note))
		take_answer(&call->request, NULL);
	rc = await_answer(call, until_us, response, e);
	if (!rc)
		trip->told_bytes += (*response)->len;
	return rc;
}

static int dial_node(void *ctx, const struct door_client_config *cfg,
		     void **connection, struct err *e)
{
	*connection = ctx;
	return 0;
}

static void leave_node(void *connection)
{
	/* The trip is its maker's. */
}

const struct link_ops local_link_ops = {dial_node, call_node, leave_node};
