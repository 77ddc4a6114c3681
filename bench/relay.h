/* A relay: what carries changes from one PostgreSQL to another one. Synod, with
 * three nodes of its own; PostgreSQL's logical replication; pglogical. All are
 * driven by the same calls, so that a scenario does not know which one it
 * measures. Or to Kafka: Synod; Debezium. Or between two MariaDB servers:
 * Synod; their own replication.
 *
 * The database must exist on both servers. One thread, the main one: see
 * process.h. */
#ifndef BENCH_RELAY_H
#define BENCH_RELAY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "bench/pg_server.h"
#include "bench/side.h"
#include "bench/traffic.h"
#include "bench/watch.h"

enum relay_kind {
	RELAY_SYNOD,
	RELAY_NATIVE,
	RELAY_PGLOGICAL,
	RELAY_ENCRYPTED, /* Synod with a key for its data at rest */
	RELAY_DEBEZIUM,  /* tuned */
	RELAY_DEBEZIUM_DEFAULTS,
	RELAY_AVRO,    /* Synod, writing Avro to Kafka in place of JSON */
	RELAY_CHAINED, /* Synod, in two hops through a third database */
	RELAY_DISTANT, /* Synod, with RELAY_DISTANT_MS between its nodes */
	RELAY_COLD,    /* Synod, whose backlog is not in the page cache */
	RELAY__N,
};

enum { RELAY_NODES = 3, RELAY_WAIT_MS = 600000, RELAY_DISTANT_MS = 80 };

/* The sync that writes to the second server. */
#define RELAY_SYNC "pair"

/* Must exist on MariaDB servers, with all privileges and no password. */
#define RELAY_MARIADB_USER "synod"

const char *relay_name(enum relay_kind kind);
/* What is on disk before the source may forget a change. */
const char *relay_durability(enum relay_kind kind);
/* More lines that a server needs for it, or "". */
const char *relay_conf(enum relay_kind kind);

bool relay_is_debezium(enum relay_kind kind);
bool relay_is_synod(enum relay_kind kind);

struct kafka_server;
struct my_server;
struct proxy;
struct relay;

struct relay_spec {
	enum relay_kind kind;
	struct pg_server *servers[2];
	struct my_server *mariadbs[2]; /* in their place, or NULL */
	uint16_t mongodb_port; /* in place of the first one, to Kafka; or 0 */
	/* In place of the second one, or NULL. The database is the prefix of
	 * the topic. */
	struct kafka_server *kafka;
	const char *delivery; /* of Synod to it */
	const char *registry; /* its URL, for RELAY_AVRO */
	const char *database;
	const char *synodd; /* NULL: beside this program */
	bool keep_files;
	bool is_two_way; /* not RELAY_NATIVE: it would send changes back */
	bool is_replica_mode;
	const char *const *tables; /* ends with NULL; if NULL, only "item" */
	/* relay_open calls it for each side, once that side's link is open. */
	int (*create_tables)(struct relay *r, int side, void *ctx,
			     struct err *e);
	void *ctx;
	/* Of the link that would cross a WAN: from Synod to the second server,
	 * or from a subscriber or replica to its source. */
	unsigned rtt_ms;
	bool is_counted; /* for relay_traffic */
	bool will_hold;  /* relay_hold will be called */
};

enum { RELAY_WORKERS_MAX = 16 };

/* The WAL senders and apply workers of native replication or pglogical. */
struct relay_workers {
	pid_t pids[RELAY_WORKERS_MAX];
	unsigned n;
	double cpu_s; /* of all of them, since each started */
};

struct relay {
	struct relay_spec spec;
	struct side sides[2];
	struct side_link *links[2];
	struct proxy *proxies[2]; /* in front of the servers, or NULL */
	uint16_t ports[2];        /* at which the relay reaches the servers */
	/* relay_begin also includes the tables item_1 to item_N. */
	unsigned n_more_tables;
	struct fleet *fleet; /* RELAY_SYNOD */
	struct watch watch;  /* of its nodes */
	bool has_watch;
	struct relay_workers workers; /* at the start of the measurement */
	pid_t held;                   /* the sender; 0: none */
};

/* Ready, and nothing flows yet. */
int relay_open(struct relay *r, const struct relay_spec *spec, struct err *e);
/* Ends it and takes away what it left in the servers. Accepts a half-open one.
 */
void relay_close(struct relay *r);

/* Carry what is in the table and what will be; returns at once. */
int relay_begin(struct relay *r, struct err *e);
/* What was there at the beginning has been brought over, or will be before
 * whatever is written from now on. */
int relay_wait_loaded(struct relay *r, struct err *e);
/* Freeze what sends the source's changes until relay_go: they wait there, and
 * whatever reads them stays connected and ready. */
int relay_hold(struct relay *r, struct err *e);
void relay_go(struct relay *r);

/* The processes that do the work and are no databases: the nodes; or the
 * sending and the applying process of PostgreSQL. Counts from relay_measure. */
int relay_measure(struct relay *r, struct err *e);
struct relay_use {
	double cpu_s;
	double own_mib;  /* of the largest node, or of Connect; else 0 */
	double peak_mib; /* likewise, with mapped files */
};
int relay_use(struct relay *r, struct relay_use *out, struct err *e);

/* What Synod's connections to its targets have done since relay_open, seen from
 * outside Synod. Zero for other relays, and without is_counted. */
int relay_traffic(struct relay *r, struct traffic_counts *out, struct err *e);

/* Conflicts that it has noted until now; 0 of those that keep no journal. */
int relay_conflicts(struct relay *r, uint64_t *out, struct err *e);

/* Until the query gives 0; ERR_TIMEOUT. */
int relay_wait_zero(struct side_link *link, const char *sql, struct err *e);

#endif
