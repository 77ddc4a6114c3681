#include "connectors/sqlite/wake.h"

#include <poll.h>
#include <time.h>

#include "connectors/sqlite/ear.h"

enum {
	STEP_MIN_US = 50,
	FLOOR_US = 100000,
	FLOOR_SITE_US = 3000000, /* there may be a hundred of them */
	FLOOR_BLIND_US = 5000,   /* without inotify */
};

void sqlite_wake_open(struct wake *w, const char *path, bool is_site)
{
	*w = (struct wake){.ear = sqlite_ear_open(path),
			   .step_us = STEP_MIN_US,
			   .floor_us = is_site ? FLOOR_SITE_US : FLOOR_US};
	if (!w->ear)
		w->floor_us = FLOOR_BLIND_US;
}

void sqlite_wake_close(struct wake *w)
{
	sqlite_ear_close(w->ear);
	w->ear = NULL;
}

void sqlite_wake_hot(struct wake *w)
{
	w->step_us = STEP_MIN_US;
}

bool sqlite_wake_is_hot(const struct wake *w)
{
	return w->step_us < FLOOR_BLIND_US;
}

static struct ear_news take_news(struct wake *w)
{
	struct ear_news news =
		w->ear ? sqlite_ear_take(w->ear) : (struct ear_news){0};

	if (news.is_written)
		sqlite_wake_hot(w);
	w->is_moved |= news.is_moved;
	return news;
}

int64_t sqlite_wake_written_us(struct wake *w)
{
	return take_news(w).written_us;
}

bool sqlite_wake_wait(struct wake *w, int other_fd, int64_t max_us)
{
	int64_t us = w->step_us < w->floor_us ? w->step_us : w->floor_us;
	struct pollfd fds[2] = {
		{.fd = other_fd, .events = POLLIN},
		{.fd = w->ear ? sqlite_ear_fd(w->ear) : -1, .events = POLLIN}};

	if (us > max_us)
		us = max_us;
	struct timespec t = {.tv_sec = us / 1000000,
			     .tv_nsec = us % 1000000 * 1000};
	/* A negative descriptor is ignored. While hot, events of the writes
	 * that keep it hot must not shorten the wait. */
	bool is_hot = us < FLOOR_BLIND_US;
	bool is_long = us == max_us && us > FLOOR_US;
	w->step_us = us * 2;
	int n = ppoll(fds, is_hot ? 1 : 2, &t, NULL);
	if (n == 0 && is_long)
		return false;
	if (n == 0 || fds[1].revents)
		take_news(w);
	return true;
}
