#include "connectors/session/wait.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

int64_t wait_now_ms(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock) / 1000;
}

int wait_bell_open(struct wait_bell *b, struct err *e)
{
	b->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (b->fd < 0)
		return err_set(e, ERR_SYSTEM, "eventfd: %s", strerror(errno));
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
