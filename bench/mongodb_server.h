/* A throw-away MongoDB replica set of one member, and the workload of churn.h
 * on its collection "item". One thread, the main one: see process.h. */
#ifndef BENCH_MONGODB_SERVER_H
#define BENCH_MONGODB_SERVER_H

#include "bench/churn.h"
#include "bench/service.h"

#include <mongoc/mongoc.h>

struct mongodb_server {
	struct service service;
	mongoc_client_t *client;
	const char *database; /* of the calls below; set by the caller */
};

/* Makes kafka_server_open use the jars with Debezium's MongoDB connector.
 * ERR_NOTFOUND: they are not installed. */
int mongodb_server_choose_jars(struct err *e);

/* ERR_NOTFOUND: mongod is not installed. Close it after a failure, too. */
int mongodb_server_open(struct mongodb_server *s, struct err *e);
void mongodb_server_close(struct mongodb_server *s); /* accepts a zeroed one */

/* Inserts the documents with the _ids from first to last. */
int mongodb_server_fill(struct mongodb_server *s, int64_t first, int64_t last,
			struct err *e);
int mongodb_server_churn(struct mongodb_server *s, const struct churn *c,
			 struct err *e);
/* While it is held, change streams stay connected but see no new write. */
int mongodb_server_hold(struct mongodb_server *s, bool is_held, struct err *e);
/* The number of documents, and the sum of their _ids. */
int mongodb_server_totals(struct mongodb_server *s, int64_t *n, int64_t *sum,
			  struct err *e);

#endif
