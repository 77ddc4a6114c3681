#include "connectors/common/session/wait.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/progress.h"
#include "connectors/interface/target.h"

int64_t wait_now_ms(void)
{
	return connector_now_us() / 1000;
}

int wait_bell_open(struct wait_bell *b, struct err *e)
{
	b->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (b->fd < 0)
		return err_set(
			e, ERR_SYSTEM,
			"eventfd: %s; check the limit on open files (LimitNOFILE)",
			strerror(errno));
	return 0;
}

void wait_bell_close(struct wait_bell *b)
{
	if (b->fd > 0)
		close(b->fd);
	b->fd = -1;
}

void wait_bell_ring(struct wait_bell *b)
{
	/* Full is as good as rung. */
	if (eventfd_write(b->fd, 1) != 0)
		CHECK(errno == EAGAIN);
}

void wait_bell_clear(const struct wait_bell *b)
{
	eventfd_t rung;

	(void)eventfd_read(b->fd, &rung);
}

int wait_for_socket(struct pollfd *socket, const struct wait_bell *b,
		    int64_t wait_ms, struct err *e)
{
	struct pollfd fds[2] = {*socket,
				{.fd = b ? b->fd : -1, .events = POLLIN}};
	int64_t end_ms = wait_now_ms() + wait_ms;

	for (;;) {
		int64_t left_ms = end_ms - wait_now_ms();
		int n = poll(fds, 2, left_ms > 0 ? (int)left_ms : 0);
		if (n < 0 && errno != EINTR)
			return err_set(
				e, ERR_SYSTEM,
				"could not wait for the connection (poll): %s; "
				"check the memory and open-file limit of the task's node",
				strerror(errno));
		if (n > 0 && b && fds[1].revents) {
			wait_bell_clear(b);
			return err_set(e, ERR_CLOSED, "interrupted");
		}
		socket->revents = fds[0].revents;
		if (n > 0)
			progress_note();
		if (n >= 0)
			return n > 0;
	}
}
