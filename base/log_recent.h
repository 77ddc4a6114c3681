/* The newest lines that log_event has made, in memory, so that a process can
 * tell them wherever its standard error goes. Long ones are cut. Any thread. */
#ifndef BASE_LOG_RECENT_H
#define BASE_LOG_RECENT_H

#include <stddef.h>

enum { LOG_RECENT_LINES = 256, LOG_RECENT_LINE_BYTES = 512 };

void log_recent_add(const char *line, size_t len);
/* Oldest first, each with a newline. The caller frees it. */
char *log_recent_text(void);

#endif
