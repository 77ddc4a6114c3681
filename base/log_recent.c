#include "base/log_recent.h"

#include <pthread.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char lines[LOG_RECENT_LINES][LOG_RECENT_LINE_BYTES]; /* lock */
static size_t oldest;                                       /* lock */

void log_recent_add(const char *line, size_t len)
{
	if (len >= LOG_RECENT_LINE_BYTES)
		len = LOG_RECENT_LINE_BYTES - 1;
	CHECK(pthread_mutex_lock(&lock) == 0);
	memcpy(lines[oldest], line, len);
	lines[oldest][len] = '\0';
	oldest = (oldest + 1) % LOG_RECENT_LINES;
	CHECK(pthread_mutex_unlock(&lock) == 0);
}

char *log_recent_text(void)
{
	char *text = mem_alloc(sizeof lines + 1), *at = text;

	CHECK(pthread_mutex_lock(&lock) == 0);
	for (size_t i = 0; i < LOG_RECENT_LINES; i++) {
		const char *line = lines[(oldest + i) % LOG_RECENT_LINES];
		const size_t len = strcspn(line, "\n");

		memcpy(at, line, len);
		at += len;
		if (len)
			*at++ = '\n';
	}
	CHECK(pthread_mutex_unlock(&lock) == 0);
	*at = '\0';
	return text;
}
