/* A throw-away schema registry: Apicurio, from the directory "apicurio" above
 * this program. One thread, the main one: see process.h. */
#ifndef BENCH_REGISTRY_SERVER_H
#define BENCH_REGISTRY_SERVER_H

#include "bench/service.h"

struct registry_server {
	struct service service;
	char url[64]; /* of its Confluent-compatible API; "": not open */
};

/* Returns when it responds. Close it after a failure too. */
int registry_server_open(struct registry_server *s, struct err *e);
/* Accepts a zeroed one. */
void registry_server_close(struct registry_server *s);

#endif
