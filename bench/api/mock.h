/* Mock: an HTTP API on loopback that keeps records in memory, knows the truth
 * about what was done to them, and fails on command. routes.h lists its paths,
 * faults.h its switches.
 *
 * What comes in below /api, /oauth and /receive is taken for Synod's: it is
 * counted and meets the switches. The calls of this header and the paths below
 * /people are somebody else, who works on the same records.
 *
 * JSON travels as text, and the caller frees the texts that it is given. Any
 * thread. */
#ifndef BENCH_API_MOCK_H
#define BENCH_API_MOCK_H

#include "base/err.h"
#include "bench/api/faults.h"

enum { MOCK_ID_MAX = 128 };

struct mock;
struct exchange;

/* The texts are borrowed until the mock is closed. */
struct mock_config {
	uint16_t port; /* 0: any that is free */
	uint64_t seed;
	const char *token; /* the bearer token of /api; NULL: it wants none */
	/* Of /oauth/token. With them /api wants a token from there. */
	const char *client, *client_secret;
	const char *receiver_secret; /* "whsec_…"; NULL: nothing is checked */
	/* Answers in place of routes_answer, with the lock held. Every path but
	 * those below /people and /mock is its own, and so is the log-in. */
	void (*dialect)(struct mock *m, struct exchange *x);
};

int mock_open(struct mock **out, const struct mock_config *cfg, struct err *e);
/* Lets go of the requests that wait. NULL is allowed. */
void mock_close(struct mock *m);
uint16_t mock_port(const struct mock *m);

/* -- faults ---------------------------------------------------------------- */
/* In place of all that were set before. */
void mock_switch(struct mock *m, struct faults faults);
/* No token that was given so far is good any more. */
void mock_end_tokens(struct mock *m);
/* Called for each request of Synod before it has any effect, in the thread of
 * its connection and without the lock: it may call the mock, or send a signal.
 * One that was replaced may still be running. */
typedef void (*mock_arrival_fn)(void *ctx, const struct exchange *x);
void mock_on_arrival(struct mock *m, mock_arrival_fn fn, void *ctx);
/* From now on each change is told to PATH/TABLE on this port of 127.0.0.1
 * (hooks.h). */
void mock_send_hooks(struct mock *m, uint16_t port, const char *path,
		     const char *secret);

/* -- somebody else's work; a table exists as soon as it is named ----------- */
/* `id` may be NULL. */
void mock_create(struct mock *m, const char *table, const char *fields,
		 char id[MOCK_ID_MAX]);
/* False: there is no such record. */
bool mock_edit(struct mock *m, const char *table, const char *id,
	       const char *fields);
bool mock_delete(struct mock *m, const char *table, const char *id);

/* -- the truth ------------------------------------------------------------- */
#define MOCK_TRUTH(X)                                                         \
	X(n_requests)                                                         \
	X(n_lists)   /* pages of changes, of the feed and of deleted ones */  \
	X(n_writes)  /* requests that write, whatever came of them */         \
	X(n_created) /* records, by Synod; likewise the next two */           \
	X(n_updated)                                                          \
	X(n_deleted)                                                          \
	/* Foreign edits of a field that Synod wrote over, or deleted, before \
	 * any answer had shown them to it. */                                \
	X(n_overwritten)                                                      \
	X(n_deleted_unseen)                                                   \
	X(n_stale)    /* refused by the guard */                              \
	X(n_repeated) /* creates with an Idempotency-Key that was known */    \
	X(n_lost)     /* closed without an answer, or 500 */                  \
	X(n_busy)     /* 429 */                                               \
	X(n_denied)   /* for want of a token or of permission */              \
	X(n_tokens)                                                           \
	X(n_held)          /* writes that wait now */                         \
	X(n_hooks_taken)   /* answered with 2xx */                            \
	X(n_hooks_refused) /* tries that were not */                          \
	X(n_hooks_waiting)                                                    \
	X(n_badly_signed) /* at the receiver */

struct mock_truth {
#define MOCK_MEMBER(name) int64_t name;
	MOCK_TRUTH(MOCK_MEMBER)
#undef MOCK_MEMBER
};
struct mock_truth mock_truth(struct mock *m);

size_t mock_count(struct mock *m, const char *table);
/* A list of the records that are not deleted, the oldest first. */
char *mock_records(struct mock *m, const char *table);
/* One field as plain text. NULL: it is null, or it or its record is absent. */
char *mock_field(struct mock *m, const char *table, const char *id,
		 const char *field);
/* A list of {id, path, body, status}: what /receive was sent, in order. */
char *mock_received(struct mock *m);

/* Times are those of thread_now_us, at the arrival of a request. */
size_t mock_requests_between(struct mock *m, int64_t from_us, int64_t until_us);
/* The most requests that any window of this length has seen. */
size_t mock_busiest(struct mock *m, int64_t span_us);

#endif
