/* Call: one HTTP request to a port of 127.0.0.1, on a connection of its own.
 * For the mock's hooks, its tests and the demo: it reaches no other host, and
 * knows neither TLS nor chunks. Any thread. */
#ifndef BENCH_API_CALL_H
#define BENCH_API_CALL_H

#include <stdint.h>

struct call {
	uint16_t port;
	const char *method, *path;
	const char *headers; /* each line with its CR LF; may be NULL */
	const char *body;    /* JSON; may be NULL */
};

struct call_answer {
	int status;       /* 0: none came */
	char *text;       /* all of it, for the caller to free; never NULL */
	const char *body; /* within the text */
};

struct call_answer call_send(const struct call *c);

#endif
