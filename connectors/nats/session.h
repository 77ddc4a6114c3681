/* One connection to NATS. The library carries the messages; JetStream is
 * asked by its subjects, because the library's own calls for it cannot be
 * interrupted. It never connects again by itself: what was under way is found
 * out by whoever opens the next one.
 *
 * It belongs to one thread; any may set is_interrupted. */
#ifndef CONNECTORS_NATS_SESSION_H
#define CONNECTORS_NATS_SESSION_H

#include <stdatomic.h>

#include "connectors/common/session/option.h"
#include "connectors/nats/words_decode.h"

#include <nats/nats.h>

enum {
	/* Of the name of a stream, with its NUL; and of a subject of ours. */
	LINK_NAME_BYTES = 200,
	LINK_SUBJECT_BYTES = 512,
	LINK_TOKEN_BYTES = 32,
};

/* JetStream's numbers of what it refuses. */
enum {
	JET_NO_CLUSTER = 10010,
	JET_NO_MESSAGE = 10037,
	JET_NO_STREAM = 10059,
	JET_WRONG_LAST_ID = 10070,
	JET_WRONG_LAST_SEQUENCE = 10071,
	JET_NEEDS_MAX_BYTES = 10113,
};

/* Of the url and the stream. */
#define LINK_ONE_REPLICA                                                \
	"%s is not a cluster, so stream %s can have only one replica; " \
	"lower the option replicas"

struct nats_link {
	const char *url, *stream;     /* the options */
	char token[LINK_TOKEN_BYTES]; /* no other link has it */
	natsConnection *connection;
	natsSubscription *answers;
	natsMsg *answer;
	uint64_t n_sent, n_answered;
	struct bytes said; /* the last answer, until the next one */
	uint64_t refusal;  /* JetStream's number in it; or 0 */
	char *credentials;
	atomic_bool is_interrupted;
};

/* Borrows the options. Behind an error it has to be closed. */
int nats_link_open(struct nats_link *l, const struct option_source *options,
		   struct err *e);
void nats_link_close(struct nats_link *l); /* accepts a zeroed one */

/* headers: names and values in turn, up to NULL; or NULL. */
int nats_link_send(struct nats_link *l, const char *subject,
		   const char *const *headers, struct bytes data,
		   struct err *e);
/* Waits for the answer to the oldest message that has none. What JetStream
 * refuses is an error with `refusal`. */
int nats_link_receive(struct nats_link *l, struct err *e);
/* Both, of $JS.API.VERB.STREAM; stream may be NULL. */
int nats_link_ask(struct nats_link *l, const char *verb, const char *stream,
		  const char *json, struct err *e);
/* A number of the last answer: words_member. */
uint64_t nats_link_number(const struct nats_link *l, const char *path);

/* 1: the caller destroys *out; 0: time is up. */
int nats_link_next(struct nats_link *l, natsSubscription *from, int64_t wait_ms,
		   natsMsg **out, struct err *e);
/* The error that a status of the library is; 0 of NATS_OK. */
int nats_link_fail(struct nats_link *l, natsStatus status, struct err *e);
struct bytes nats_link_data(const natsMsg *m);

#endif
