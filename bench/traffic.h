/* Follows the unencrypted wire protocol of one PostgreSQL or MariaDB connection
 * and counts what happens on it. Bytes may arrive in pieces of any size. Pure;
 * owned by one thread. */
#ifndef BENCH_TRAFFIC_H
#define BENCH_TRAFFIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

enum traffic_protocol { TRAFFIC_POSTGRES, TRAFFIC_MARIADB, TRAFFIC__N };
enum traffic_sender { TRAFFIC_CLIENT, TRAFFIC_SERVER };
enum { TRAFFIC_HEAD_MAX = 8 };

struct traffic_counts {
	/* Those that completed or failed. Only for PostgreSQL. */
	uint64_t n_statements;
	/* The client sends again after a response. In PostgreSQL, this does not
	 * count while a pipeline has unanswered requests. */
	uint64_t n_round_trips;
	uint64_t n_errors; /* that the server returned */
};

/* Where one direction is within its current message. */
struct traffic_frame {
	uint8_t head[TRAFFIC_HEAD_MAX];
	size_t head_len;
	uint64_t n_skipped; /* bytes of the body that are still to come */
	bool is_continued;  /* MariaDB: the next packet extends this one */
};

/* Zero it and set the protocol. */
struct traffic {
	enum traffic_protocol protocol;
	/* It carries a replication stream, and nothing more is counted. */
	bool is_stream;
	struct traffic_frame frames[2]; /* by sender */
	bool has_response;              /* since the last round trip */
	/* PostgreSQL */
	bool has_started, is_negotiating, is_synced, wants_copy;
	uint64_t n_open_syncs, n_open_executes;
};

/* Adds the messages that begin in these bytes to the counts. */
void traffic_read(struct traffic *t, enum traffic_sender sender,
		  struct bytes data, struct traffic_counts *counts);

#endif
