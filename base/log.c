#include "base/log.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log_recent.h"
#include "base/log_text.h"

enum {
	/* What a pipe takes in one piece: lines of two threads never mix. */
	LOG_LINE_MAX = PIPE_BUF,
	LOG_NODE_MAX = 64,
};

static const char *const level_names[LOG__N] = {
	[LOG_DEBUG] = "debug",
	[LOG_INFO] = "info",
	[LOG_WARN] = "warn",
	[LOG_ERROR] = "error",
};

/* syslog's numbers, as sd-daemon(3) wants them. */
static const char *const level_prefixes[LOG__N] = {
	[LOG_DEBUG] = "<7>",
	[LOG_INFO] = "<6>",
	[LOG_WARN] = "<4>",
	[LOG_ERROR] = "<3>",
};

static atomic_int threshold = LOG_INFO;
static atomic_bool is_json;
static pthread_mutex_t node_lock = PTHREAD_MUTEX_INITIALIZER;
static char node_name[LOG_NODE_MAX]; /* node_lock */
static pthread_once_t journal_once = PTHREAD_ONCE_INIT;
static bool is_journal; /* journal_once */
/* From the look for room to the write: nobody else may take that room. */
static pthread_mutex_t write_lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t n_lost; /* write_lock; since the last line that was taken */

void log_set_level(enum log_level level)
{
	CHECK(level >= 0 && level < LOG__N);
	atomic_store(&threshold, (int)level);
}

void log_set_format(enum log_format format)
{
	CHECK(format >= 0 && format < LOG_FORMAT__N);
	atomic_store(&is_json, format == LOG_FORMAT_JSON);
}

void log_set_node(const char *name)
{
	CHECK(pthread_mutex_lock(&node_lock) == 0);
	snprintf(node_name, sizeof node_name, "%s", name);
	CHECK(pthread_mutex_unlock(&node_lock) == 0);
}

const char *log_level_name(enum log_level level)
{
	CHECK(level >= 0 && level < LOG__N);
	return level_names[level];
}

/* JOURNAL_STREAM names the device and inode of the stream that systemd gave
 * the process. A child whose stderr was sent elsewhere inherits the variable,
 * but a file full of <6> would help nobody. */
static void find_journal(void)
{
	const char *text = getenv("JOURNAL_STREAM");
	char ours[48];
	struct stat st;

	if (!text || fstat(STDERR_FILENO, &st) != 0)
		return;
	snprintf(ours, sizeof ours, "%llu:%llu", (unsigned long long)st.st_dev,
		 (unsigned long long)st.st_ino);
	is_journal = strcmp(text, ours) == 0;
}

struct line {
	char text[LOG_LINE_MAX];
	size_t len;
	size_t pairs_at; /* behind the priority */
};

/* Room for a newline always remains. */
__attribute__((format(printf, 2, 0))) static void
line_add_args(struct line *l, const char *fmt, va_list args)
{
	size_t room = sizeof l->text - 1 - l->len;
	int n = vsnprintf(l->text + l->len, room, fmt, args);

	CHECK(n >= 0);
	l->len += (size_t)n < room ? (size_t)n : room - 1;
}

__attribute__((format(printf, 2, 3))) static void line_add(struct line *l,
							   const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	line_add_args(l, fmt, args);
	va_end(args);
}

static void line_stamp(struct line *l, const char *priority,
		       enum log_level level)
{
	struct clock clock = clock_system();
	char when[CLOCK_TEXT_MAX];

	clock_format(clock_wall_us(&clock), when);
	l->len = 0;
	l->pairs_at = strlen(priority);
	line_add(l, "%sts=%s level=%s", priority, when, level_names[level]);
}

static void line_begin(struct line *l, enum log_level level, const char *event)
{
	char node[LOG_NODE_MAX];

	CHECK(pthread_once(&journal_once, find_journal) == 0);
	CHECK(pthread_mutex_lock(&node_lock) == 0);
	memcpy(node, node_name, sizeof node);
	CHECK(pthread_mutex_unlock(&node_lock) == 0);

	line_stamp(l, is_journal ? level_prefixes[level] : "", level);
	if (node[0])
		line_add(l, " node=%s", LOG_Q(node));
	line_add(l, " event=%s", event);
}

/* The priority stays in front: the journal takes it off. */
static void line_to_json(struct line *l)
{
	const struct line pairs = *l;
	const size_t at = l->pairs_at;

	l->len = at + log_json(pairs.text + at, l->text + at,
			       sizeof l->text - 1 - at);
}

/* O_NONBLOCK would hold for every process that shares the terminal. */
static bool stderr_has_room(int wait_ms)
{
	struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
	int n = poll(&out, 1, wait_ms);

	/* Interrupted: a look without a wait is not. */
	return (n < 0 ? poll(&out, 1, 0) : n) != 0;
}

/* One write. */
static bool line_write(struct line *l, int wait_ms)
{
	ssize_t n;

	/* An argument that was not quoted must not begin a second line. */
	for (size_t i = 0; i < l->len; i++)
		if ((unsigned char)l->text[i] < ' ')
			l->text[i] = ' ';
	l->text[l->len++] = '\n';
	if (!stderr_has_room(wait_ms))
		return false;
	do
		n = write(STDERR_FILENO, l->text, l->len);
	while (n < 0 && errno == EINTR);
	return n > 0;
}

/* A reader that has let us wait once is not waited for until it reads. */
static bool tell_lost(void)
{
	struct line l;

	line_begin(&l, LOG_WARN, "log_lost");
	line_add(&l, " lines=%" PRIu64, n_lost);
	if (atomic_load(&is_json))
		line_to_json(&l);
	if (!line_write(&l, 0))
		return false;
	n_lost = 0;
	return true;
}

static void line_give(struct line *l)
{
	CHECK(pthread_mutex_lock(&write_lock) == 0);
	if ((n_lost && !tell_lost()) || !line_write(l, LOG_WAIT_MS))
		n_lost++;
	CHECK(pthread_mutex_unlock(&write_lock) == 0);
}

void log_event(enum log_level level, const char *event, const char *fmt, ...)
{
	int errno_before = errno;
	struct line l;
	va_list args;

	CHECK(level >= 0 && level < LOG__N);
	if ((int)level < atomic_load(&threshold))
		return;
	line_begin(&l, level, event);
	if (fmt[0]) {
		line_add(&l, " ");
		va_start(args, fmt);
		line_add_args(&l, fmt, args);
		va_end(args);
	}
	log_recent_add(l.text, l.len);
	if (atomic_load(&is_json))
		line_to_json(&l);
	line_give(&l);
	errno = errno_before;
}

void log_lines(const char *text)
{
	while (*text) {
		size_t len = strcspn(text, "\n");
		struct line l = {0};

		line_add(&l, "%.*s", (int)len, text);
		if (atomic_load(&is_json)) {
			const char *quoted = LOG_Q(l.text);

			line_begin(&l, LOG_ERROR, "text");
			line_add(&l, " text=%s", quoted);
			line_to_json(&l);
		}
		line_give(&l);
		text += len + (text[len] == '\n');
	}
}

void log_last_words(const char *text)
{
	struct line l = {0};

	if (atomic_load(&is_json)) {
		line_stamp(&l, "", LOG_ERROR);
		line_add(&l, " event=last_words text=%s", LOG_Q(text));
		line_to_json(&l);
	} else {
		line_add(&l, "%s", text);
	}
	line_write(&l, LOG_WAIT_MS);
}
