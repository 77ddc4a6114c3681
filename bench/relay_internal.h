/* What a kind of relay does, and what they share. For relay*.c only. */
#ifndef BENCH_RELAY_INTERNAL_H
#define BENCH_RELAY_INTERNAL_H

#include "bench/relay.h"

struct relay_calls {
	int (*open)(struct relay *r, struct err *e);
	void (*close)(struct relay *r); /* also what is half open */
	int (*begin)(struct relay *r, struct err *e);
	int (*wait_loaded)(struct relay *r, struct err *e);
	int (*measure)(struct relay *r, struct err *e);
	int (*use)(struct relay *r, struct relay_use *out, struct err *e);
};

extern const struct relay_calls relay_synod, relay_native, relay_pglogical,
	relay_mariadb, relay_debezium;

/* Sets the side, its port and its proxy, if it needs one. */
int relay_route(struct relay *r, int side, struct err *e);
/* Runs `before`, a table's name and `after` on one side, for each table. */
int relay_run_on_tables(struct relay *r, int side, const char *before,
			const char *after, struct err *e);

/* For measure and use of those that are processes beside the servers. */
int relay_watch(struct relay *r, const pid_t *pids, unsigned n, struct err *e);
void relay_watched(struct relay *r, struct relay_use *out);
/* For their close, when the processes have ended. */
void relay_leave(struct relay *r);

#endif
