#include "connectors/sqlite/ear.h"

#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/sqlite/db.h"

/* Whoever was told looks often and takes the news himself: the thread need not
 * wake for each write. */
enum { NAP_MS = 1 };

struct ear {
	struct ear *next;
	int watch, fd;
	char name[NAME_MAX + 1]; /* without its directory */
	struct ear_news news;    /* under all.lock */
};

static struct {
	pthread_mutex_t life; /* first: to open and close ears */
	pthread_mutex_t lock; /* for the list, and to read events */
	struct ear *ears;
	int fd, stop_fd; /* as long as there are ears */
	struct thread thread;
} all = {.life = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER};

/* -- events; under all.lock ------------------------------------------------ */

static void tell_ear(struct ear *ear)
{
	if (!ear->news.is_written)
		(void)eventfd_write(ear->fd, 1);
	ear->news.is_written = true;
}

/* Only the file itself and its -wal: reading touches neither. */
static void take_event(struct ear *ear, const struct inotify_event *event)
{
	if (event->mask & IN_Q_OVERFLOW)
		tell_ear(ear);
	if (event->wd != ear->watch || event->len == 0)
		return;
	size_t n = strlen(ear->name);
	if (strncmp(event->name, ear->name, n) != 0 ||
	    (event->name[n] && event->name[n] != '-'))
		return;
	ear->news.written_us = connector_now_us();
	if (!event->name[n] || strcmp(event->name + n, "-wal") == 0)
		tell_ear(ear);
	if (!event->name[n] &&
	    event->mask & (IN_CREATE | IN_MOVED_TO | IN_DELETE))
		ear->news.is_moved = true;
}

static void take_events(void)
{
	_Alignas(struct inotify_event) char buf[4096];
	ssize_t n = 0;

	while ((n = read(all.fd, buf, sizeof(buf))) > 0) {
		for (ssize_t at = 0; at < n;) {
			const struct inotify_event *event =
				(const void *)(buf + at);

			for (struct ear *ear = all.ears; ear; ear = ear->next)
				take_event(ear, event);
			at += (ssize_t)(sizeof(*event) + event->len);
		}
	}
}

/* -- the thread; started and stopped under all.life ------------------------ */

static void *listen_main(void *ctx)
{
	struct pollfd fds[2] = {{.fd = all.stop_fd, .events = POLLIN},
				{.fd = all.fd, .events = POLLIN}};

	while (!fds[0].revents) {
		(void)poll(fds, 2, -1);
		pthread_mutex_lock(&all.lock);
		take_events();
		pthread_mutex_unlock(&all.lock);
		(void)poll(fds, 1, NAP_MS);
	}
	return NULL;
}

static void stop_listening(void)
{
	if (all.thread.is_running)
		(void)eventfd_write(all.stop_fd, 1);
	thread_join(&all.thread);
	if (all.fd >= 0)
		close(all.fd);
	if (all.stop_fd >= 0)
		close(all.stop_fd);
}

static bool start_listening(void)
{
	all.fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	all.stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return all.fd >= 0 && all.stop_fd >= 0 &&
	       !thread_start(&all.thread, "sqlite-ears", listen_main, NULL,
			     NULL);
}

/* -- ears ------------------------------------------------------------------ */

static bool link_ear(struct ear *ear, const char *dir)
{
	pthread_mutex_lock(&all.lock);
	ear->watch = inotify_add_watch(
		all.fd, dir, IN_MODIFY | IN_CREATE | IN_MOVED_TO | IN_DELETE);
	if (ear->watch >= 0) {
		ear->next = all.ears;
		all.ears = ear;
	}
	pthread_mutex_unlock(&all.lock);
	return ear->watch >= 0;
}

/* Ears in one folder have one watch. */
static void unlink_ear(struct ear *ear)
{
	bool is_shared = false;

	pthread_mutex_lock(&all.lock);
	for (struct ear **at = &all.ears; *at;) {
		if (*at == ear) {
			*at = ear->next;
			continue;
		}
		is_shared |= (*at)->watch == ear->watch;
		at = &(*at)->next;
	}
	if (!is_shared)
		(void)inotify_rm_watch(all.fd, ear->watch);
	pthread_mutex_unlock(&all.lock);
}

struct ear *sqlite_ear_open(const char *path)
{
	char dir[PATH_MAX];
	const char *slash = strrchr(path, '/');
	int n = slash ? (int)(slash - path) : 1;
	int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

	if (fd < 0)
		return NULL;
	struct ear *ear = mem_zero(1, sizeof *ear);
	ear->fd = fd;
	(void)snprintf(dir, sizeof(dir), "%.*s", n > 0 ? n : 1,
		       slash ? path : ".");
	(void)snprintf(ear->name, sizeof(ear->name), "%s",
		       slash ? slash + 1 : path);
	pthread_mutex_lock(&all.life);
	bool hears = (all.ears || start_listening()) && link_ear(ear, dir);
	if (!all.ears)
		stop_listening();
	pthread_mutex_unlock(&all.life);
	if (hears)
		return ear;
	close(fd);
	free(ear);
	return NULL;
}

void sqlite_ear_close(struct ear *ear)
{
	if (!ear)
		return;
	pthread_mutex_lock(&all.life);
	unlink_ear(ear);
	if (!all.ears)
		stop_listening();
	pthread_mutex_unlock(&all.life);
	close(ear->fd);
	free(ear);
}

int sqlite_ear_fd(const struct ear *ear)
{
	return ear->fd;
}

struct ear_news sqlite_ear_take(struct ear *ear)
{
	eventfd_t count;

	pthread_mutex_lock(&all.lock);
	take_events();
	struct ear_news news = ear->news;
	if (news.is_written)
		(void)eventfd_read(ear->fd, &count);
	ear->news = (struct ear_news){.written_us = news.written_us};
	pthread_mutex_unlock(&all.lock);
	return news;
}
