/* Synod as a relay: three nodes on this machine. */
#include <stdio.h>

#include "bench/kafka_server.h"
#include "bench/relay_internal.h"
#include "bench/work.h"

/* Nothing here is secret, and any key costs the same. */
#define KEY_LINE "encryption: { command: 'printf %064d 1' }"
#define REGISTRY_LINE "outbound: { allow: [127.0.0.1] }"

static int open_fleet(struct relay *r, struct err *e)
{
	const struct fleet_config cfg = {
		.synodd = r->spec.synodd,
		.n_nodes = RELAY_NODES,
		.node_lines = r->spec.kind == RELAY_ENCRYPTED ? KEY_LINE
			      : r->spec.kind == RELAY_AVRO    ? REGISTRY_LINE
							      : NULL,
		.rtt_ms = r->spec.kind == RELAY_DISTANT ? RELAY_DISTANT_MS : 0,
		.keep_files = r->spec.keep_files};
	unsigned leader;
	int rc = fleet_open(&r->fleet, &cfg, e);

	if (rc == 0)
		rc = fleet_start_all(r->fleet, e);
	return rc ? rc : fleet_wait_ready(r->fleet, FLEET_START_MS, &leader, e);
}

static void close_fleet(struct relay *r)
{
	fleet_close(r->fleet);
	r->fleet = NULL;
	relay_leave(r);
	if (r->spec.kind == RELAY_CHAINED &&
	    relay_wait_zero(
		    r->links[1],
		    "SELECT count(*) FROM pg_replication_slots WHERE active",
		    NULL) == 0)
		(void)side_run(r->links[1],
			       "SELECT pg_drop_replication_slot(slot_name) "
			       "FROM pg_replication_slots",
			       NULL);
}

/* The database in the middle is on the second server. */
static int begin_chain(struct relay *r, struct err *e)
{
	const struct side_server server = {
		.host = pg_server_host(r->spec.servers[1]),
		.port = r->ports[1],
		.user = PG_SERVER_USER};
	struct relay middle = {.spec = r->spec};
	char name[64], text[4096];

	(void)snprintf(name, sizeof name, "%s_hop", r->spec.database);
	(void)snprintf(text, sizeof text, "CREATE DATABASE %s", name);
	side_postgres(&middle.sides[1], "hop", name, &server);
	int rc = side_run(r->links[1], text, e);

	rc = rc ? rc : side_open(&middle.sides[1], &middle.links[1], e);
	rc = rc ? rc : r->spec.create_tables(&middle, 1, r->spec.ctx, e);
	side_hang_up(middle.links[1]);
	(void)snprintf(
		text, sizeof text,
		"synod: 1\nconnections:\n%s%s%ssyncs:\n"
		"  first: { from: a, to: hop, tables: [item] }\n"
		"  " RELAY_SYNC ": { from: hop, to: b, tables: [item] }\n",
		r->sides[0].yaml, r->sides[1].yaml, middle.sides[1].yaml);
	return rc ? rc : work_define(r->fleet, text, e);
}

static int begin_nodes(struct relay *r, struct err *e)
{
	char text[4096], avro[128] = "", tables[64] = "all";

	if (r->spec.kind == RELAY_CHAINED)
		return begin_chain(r, e);
	if (r->spec.kind == RELAY_AVRO)
		snprintf(avro, sizeof(avro), ", encoding: avro, registry: '%s'",
			 r->spec.registry);
	if (r->spec.mongodb_port)
		snprintf(r->sides[0].yaml, sizeof(r->sides[0].yaml),
			 "  a: { type: mongodb, host: '127.0.0.1:%u', "
			 "database: %s }\n",
			 r->spec.mongodb_port, r->spec.database);
	if (r->spec.kafka)
		snprintf(r->sides[1].yaml, sizeof(r->sides[1].yaml),
			 "  b: { type: kafka, brokers: '%s', tls: disable, "
			 "prefix: %s, delivery: %s%s }\n",
			 kafka_server_brokers(r->spec.kafka), r->spec.database,
			 r->spec.delivery, avro);
	/* Two-way syncs need whole rows of tables with large columns. */
	for (int i = 0; i < 2 && r->spec.is_two_way && r->spec.servers[i];
	     i++) {
		int rc = relay_run_on_tables(r, i, "ALTER TABLE ",
					     " REPLICA IDENTITY FULL", e);
		if (rc)
			return rc;
	}
	if (!r->spec.tables)
		snprintf(tables, sizeof(tables), "[%sitem%s]",
			 r->spec.mongodb_port ? "" : "public.",
			 r->n_more_tables ? ", 'public.item_*'" : "");
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  " RELAY_SYNC ":\n"
		 "    %s\n    tables: %s\n%s",
		 r->sides[0].yaml, r->sides[1].yaml,
		 r->spec.is_two_way ? "between: [a, b]" : "from: a\n    to: b",
		 tables,
		 r->spec.is_replica_mode ? "    apply_mode: replica\n" : "");
	return work_define(r->fleet, text, e);
}

static int wait_loaded(struct relay *r, struct err *e)
{
	return work_wait_running_for(r->fleet, RELAY_WAIT_MS, e);
}

static int measure_nodes(struct relay *r, struct err *e)
{
	pid_t pids[RELAY_NODES];

	for (unsigned i = 0; i < RELAY_NODES; i++)
		pids[i] = fleet_pid(r->fleet, i);
	return relay_watch(r, pids, RELAY_NODES, e);
}

static int use_of_nodes(struct relay *r, struct relay_use *out, struct err *e)
{
	relay_watched(r, out);
	return fleet_check_alive(r->fleet, e);
}

const struct relay_calls relay_synod = {open_fleet,    close_fleet,
					begin_nodes,   wait_loaded,
					measure_nodes, use_of_nodes};
