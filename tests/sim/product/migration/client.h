/* The connectors of the simulated sites and of the event target, between their
 * files. One thread. */
#ifndef TESTS_SIM_PRODUCT_MIGRATION_CLIENT_H
#define TESTS_SIM_PRODUCT_MIGRATION_CLIENT_H

#include "tests/sim/product/migration/migration.h"

#define CLIENT_SQL "sim-sql"
#define CLIENT_MIRROR "sim-mirror"   /* it also renames and drops columns */
#define CLIENT_LISTING "sim-listing" /* a mirror that lists its tables */
#define CLIENT_BROKER "sim-broker"

struct client {
	struct runner *runner;
	struct site *site;
	uint64_t boot;
};

/* A connector_list. */
const struct connector *client_connector_at(size_t i);
/* Both fail with ERR_NETWORK. */
int client_open(struct client *c, const struct connector_target *t,
		struct err *e);
int client_check(const struct client *c, struct err *e);
/* ERR_SCHEMA: the site lacks a column that the definition gives it. */
int client_check_columns(const struct client *c,
			 const struct connector_table *t, struct err *e);

void client_equip_capture(struct connector_capture *c);
void client_equip_apply(struct connector_apply *a);
void client_equip_read(struct connector_read *r);

#endif
