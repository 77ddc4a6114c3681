/* Admitted clients, served by the owner's loop: a request is read in the poll
 * before the turn that handles it, and door_reply writes the answer at once. */
#include <stdlib.h>

#include "cluster/wire/door_server.h"

enum {
	/* Requests of one client, before the others get their turn. */
	ROUND_REQUESTS = 16,
	/* How often the deadlines of unsent answers are checked. */
	CHECK_MS = 1000,
};

static void free_handle(uv_handle_t *handle)
{
	free(handle);
}

static void lose_conn(struct door_conn *c)
{
	struct door_line *l = c->line;

	door_slot_leave(c);
	if (c->poll)
		uv_close((uv_handle_t *)c->poll, free_handle);
	c->poll = NULL;
	c->interest = 0;
	c->is_due = c->is_breaking = false;
	c->tail = &c->head;
	thread_lock(&c->door->lock);
	c->line = NULL;
	c->is_open = false;
	thread_unlock(&c->door->lock);
	door_line_free(l);
}

/* False: the client has gone. */
static bool read_requests(struct door_conn *c)
{
	door_line_begin_round(c->line);
	for (int i = 0; !c->parked && !c->is_breaking; i++) {
		struct blob *frame = NULL;

		if (i == ROUND_REQUESTS) {
			door_conn_wake(c);
			break;
		}
		const enum line_step step = door_line_read(c->line, &frame);
		if (step != LINE_DONE)
			return step != LINE_BROKEN;
		door_slot_take(c, frame);
	}
	return !c->is_breaking;
}

/* The answer before has gone. NULL: there is no other. */
static struct blob *next_answer(struct door_conn *c)
{
	struct blob *response = NULL;

	if (c->sending)
		door_slot_free(c->sending);
	c->sending = c->head;
	if (c->sending) {
		response = c->sending->response;
		c->sending->response = NULL;
		c->head = c->sending->next;
	}
	if (!c->head)
		c->tail = &c->head;
	return response;
}

static bool write_answers(struct door_conn *c)
{
	enum line_step step;
	struct blob *response;

	while ((step = door_line_write(c->line)) == LINE_DONE &&
	       (response = next_answer(c)))
		door_line_send(c->line, c->sending->id, response);
	return step != LINE_BROKEN;
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct door_conn *c = poll->data;

	if (status < 0 || (events & UV_DISCONNECT) ||
	    ((events & UV_READABLE) && !read_requests(c)))
		lose_conn(c);
	else
		door_conn_flush(c);
}

static void on_timer(uv_timer_t *timer)
{
	struct door *d = timer->data;

	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++)
		if (d->conns[i].interest & UV_WRITABLE)
			door_conn_flush(&d->conns[i]);
}

/* It writes first, so that a stall of the loop is not blamed on the client. */
void door_conn_flush(struct door_conn *c)
{
	uv_timer_t *timer = &c->door->timer;

	if (!write_answers(c) ||
	    door_line_deadline_us(c->line) <= thread_now_us()) {
		lose_conn(c);
		return;
	}
	const bool wants_room = door_line_wants_room(c->line);
	const int interest = (c->parked ? UV_DISCONNECT : UV_READABLE) |
			     (wants_room ? UV_WRITABLE : 0);

	if (interest != c->interest)
		CHECK(uv_poll_start(c->poll, interest, on_poll) == 0);
	c->interest = interest;
	if (wants_room && !uv_is_active((uv_handle_t *)timer))
		CHECK(uv_timer_start(timer, on_timer, CHECK_MS, 0) == 0);
}

static void on_idle(uv_idle_t *idle)
{
	struct door *d = idle->data;

	CHECK(uv_idle_stop(idle) == 0);
	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++) {
		struct door_conn *c = &d->conns[i];

		if (!c->is_due)
			continue;
		c->is_due = false;
		on_poll(c->poll, 0, UV_READABLE);
	}
}

void door_conn_wake(struct door_conn *c)
{
	c->is_due = true;
	CHECK(uv_idle_start(&c->door->idle, on_idle) == 0);
}

static void on_admitted(uv_async_t *async)
{
	struct door *d = async->data;

	thread_lock(&d->lock);
	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++) {
		struct door_conn *c = &d->conns[i];

		if (!c->is_open || c->poll)
			continue;
		c->poll = mem_zero(1, sizeof *c->poll);
		CHECK(uv_poll_init(async->loop, c->poll, c->line->socket.fd) ==
		      0);
		c->poll->data = c;
		door_conn_wake(c);
	}
	thread_unlock(&d->lock);
}

void door_conns_open(struct door *d, uv_loop_t *loop)
{
	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++) {
		d->conns[i].door = d;
		d->conns[i].tail = &d->conns[i].head;
	}
	/* A loop has the descriptor for this from its start. */
	CHECK(uv_async_init(loop, &d->admitted, on_admitted) == 0);
	CHECK(uv_idle_init(loop, &d->idle) == 0);
	CHECK(uv_timer_init(loop, &d->timer) == 0);
	d->admitted.data = d->idle.data = d->timer.data = d;
	d->refs = 3;
}

static void on_closed(uv_handle_t *handle)
{
	door_unref(handle->data);
}

void door_conns_close(struct door *d)
{
	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++) {
		if (d->conns[i].poll)
			(void)write_answers(&d->conns[i]);
		if (d->conns[i].line)
			lose_conn(&d->conns[i]);
	}
	uv_close((uv_handle_t *)&d->admitted, on_closed);
	uv_close((uv_handle_t *)&d->idle, on_closed);
	uv_close((uv_handle_t *)&d->timer, on_closed);
}
