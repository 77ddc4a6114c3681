#include "cluster/wire/wire_listener.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"

enum { ACCEPTS_MAX = 16, PAUSE_MS = 20 };

struct wire_listener {
	uv_poll_t poll;
	uv_timer_t pause;
	int n_handles;
	int fd;
	void (*accepted)(void *ctx, int fd);
	void *ctx;
};

static void on_readable(uv_poll_t *poll, int status, int events);

static void on_pause_over(uv_timer_t *timer)
{
	struct wire_listener *l = timer->data;

	CHECK(uv_poll_start(&l->poll, UV_READABLE, on_readable) == 0);
}

static void pause_listener(struct wire_listener *l)
{
	CHECK(uv_poll_stop(&l->poll) == 0);
	CHECK(uv_timer_start(&l->pause, on_pause_over, PAUSE_MS, 0) == 0);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct wire_listener *l = poll->data;

	if (status < 0) {
		pause_listener(l);
		return;
	}
	for (int i = 0; i < ACCEPTS_MAX; i++) {
		const int fd = accept4(l->fd, NULL, NULL,
				       SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd < 0) {
			if (errno != EAGAIN && errno != ECONNABORTED)
				pause_listener(l);
			return;
		}
		l->accepted(l->ctx, fd);
	}
}

struct wire_listener *wire_listener_open(uv_loop_t *loop, int fd,
					 void (*accepted)(void *ctx, int fd),
					 void *ctx)
{
	struct wire_listener *l = mem_alloc(sizeof *l);

	*l = (struct wire_listener){
		.n_handles = 2, .fd = fd, .accepted = accepted, .ctx = ctx};
	CHECK(uv_poll_init(loop, &l->poll, fd) == 0);
	CHECK(uv_timer_init(loop, &l->pause) == 0);
	l->poll.data = l->pause.data = l;
	CHECK(uv_poll_start(&l->poll, UV_READABLE, on_readable) == 0);
	return l;
}

static void on_closed(uv_handle_t *handle)
{
	struct wire_listener *l = handle->data;

	if (--l->n_handles == 0)
		free(l);
}

void wire_listener_close(struct wire_listener *l)
{
	if (!l)
		return;
	uv_close((uv_handle_t *)&l->poll, on_closed);
	uv_close((uv_handle_t *)&l->pause, on_closed);
	close(l->fd);
}
