/* Writer: a thread that runs what an author (author.h) says, over a link of its
 * own. A lock that others hold, or a dead-lock, it answers as applications do,
 * by the same transaction once more; anything else that is refused is kept and
 * ends it. */
#ifndef TESTS_E2E_SCHEMA_WRITER_H
#define TESTS_E2E_SCHEMA_WRITER_H

#include <pthread.h>
#include <stdatomic.h>

#include "tests/e2e/schema/author.h"

/* Transactions, before it stops. */
enum { WRITER_LEAST = 40, WRITER_RIVAL_LEAST = 200 };

struct writer {
	struct author author;
	bool is_rival; /* rival.h: constraints may refuse what it says */
	const struct side *side;
	pthread_t thread;
	atomic_bool must_stop;
	unsigned n, n_again;
	char problem[ERR_TEXT_MAX]; /* empty: none */
	char *refused;              /* the transaction */
};

/* Its author is there. */
void writer_start(struct writer *w, const struct side *side);
/* Waits for its end. */
void writer_stop(struct writer *w);
/* One text, as the writers run theirs: 0, or the problem. */
int writer_run(struct side_link *link, const char *sql, unsigned *n_again,
	       struct err *e);

#endif
