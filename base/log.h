/* Logging: one event, one line, logfmt or JSON, to stderr.
 *
 *   ts=2026-11-20T08:19:02.120033Z level=info node=n1 event=leader_elected
 * term=14
 *
 * Stable keys, no secrets, no row values. Under systemd (JOURNAL_STREAM set) a
 * line begins with its <priority>. Any thread; a line is one write.
 *
 * Whoever does not read stops nobody: lines for which stderr has no room are
 * lost, and event=log_lost counts them when it has room again. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdbool.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG__N };
enum log_format { LOG_FORMAT_LOGFMT, LOG_FORMAT_JSON, LOG_FORMAT__N };

/* Repeats LIMIT_LOG_WAIT_MS of proto/limits.h. */
enum { LOG_WAIT_MS = 100 };

void log_set_level(enum log_level level);
/* Of what goes to stderr; base/log_recent.h has logfmt in any case. */
void log_set_format(enum log_format format);
void log_set_node(const char *name); /* the node= of each line; copied */
const char *log_level_name(enum log_level level);

/* fmt gives the key=value pairs behind event=; quote texts with LOG_Q. */
__attribute__((format(printf, 3, 4))) void
log_event(enum log_level level, const char *event, const char *fmt, ...);

/* Lines for a person, on the same terms as events: as they are, or in JSON as
 * the text of an event "text" each. */
void log_lines(const char *text);
/* One line of a process that ends; in JSON the text of an event "last_words".
 * One write, and no stream, heap or lock: those may be what is broken. A
 * handler of a signal may call it. */
void log_last_words(const char *text);

/* A text as a logfmt value: quoted and escaped when it needs to be. Returns
 * buf. That of LOG_Q lives until the end of the block. */
enum { LOG_QUOTE_MAX = 1024 };
const char *log_quote(const char *text, char buf[LOG_QUOTE_MAX]);
#define LOG_Q(text) log_quote(text, (char[LOG_QUOTE_MAX]){0})

#endif
