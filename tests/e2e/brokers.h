/* Brokers: what the tests of brokers have in common. A sync "pair" goes
 * from public.item (ordeal.h) of "a" to the connection "b". */
#ifndef TESTS_E2E_BROKERS_H
#define TESTS_E2E_BROKERS_H

#include "connectors/interface/list.h"
#include "tests/e2e/rig.h"

struct broker {
	/* As in a definition, without its end: more options follow. */
	const char *connection;
	/* How many messages it has, and the n of the last one. */
	size_t (*count)(void *ctx, int64_t *last_n);
	/* It refuses messages of BROKERS_LARGE_BYTES until this is called. */
	void (*raise_limit)(void *ctx);
	/* It remembers what it has, and later goes back to that. */
	void (*remember)(void *ctx);
	void (*go_back)(void *ctx);
	void *ctx;
};
enum { BROKERS_LARGE_BYTES = 1500000 };

/* Until it has exactly so many messages, and the last one has this n. */
void brokers_wait(struct rig *r, const struct broker *b, size_t n,
		  int64_t last_n);
/* A load, a dead letter and its replay, a transaction of several entries whose
 * owner dies, and a server that loses its end while nothing is written. The rig
 * stays open; gives how many messages there are. */
size_t brokers_live(struct rig *r, const struct broker *b);
/* The server goes back behind a replayed letter, and behind so much that the
 * log would have forgotten the front of it. The rig stays open, and its log
 * has forgotten that by then. */
void brokers_lose_much(struct rig *r, const struct broker *b);

/* The `test` of a kind with these names and values, up to NULL. Fails unless it
 * gives this code, and says the text. */
void brokers_expect(const struct connector *kind, const char *const *options,
		    int code, const char *text);
/* Fails unless the plan of a sync of these tables, from "a" to a connection
 * with these settings, says the text. */
__attribute__((format(printf, 4, 5))) void
brokers_expect_plan(struct rig *r, const char *tables, const char *text,
		    const char *settings, ...);
/* The n of the row in a message of Debezium's format. */
int64_t brokers_n(struct bytes json);

#endif
