/* Synod as a relay: three nodes on this machine. */
#include <stdio.h>

#include "bench/relay_internal.h"
#include "bench/work.h"

/* Nothing here is secret, and any key costs the same. */
#define KEY_LINE "encryption: { command: 'printf %064d 1' }"

static int open_fleet(struct relay *r, struct err *e)
{
	const struct fleet_config cfg = {
		.synodd = r->spec.synodd,
		.n_nodes = RELAY_NODES,
		.node_lines = r->spec.kind == RELAY_ENCRYPTED ? KEY_LINE : NULL,
		.keep_files = r->spec.keep_files};
	unsigned leader;
	int rc = fleet_open(&r->fleet, &cfg, e);

	if (rc == 0)
		rc = fleet_start_all(r->fleet, e);
	return rc ? rc : fleet_wait_ready(r->fleet, FLEET_START_MS, &leader, e);
}

/* A slot whose reader is gone would keep the server's WAL, and the database
 * could not be dropped. */
static void close_fleet(struct relay *r)
{
	if (r->has_watch)
		watch_stop(&r->watch);
	r->has_watch = false;
	fleet_close(r->fleet);
	r->fleet = NULL;
	for (int i = 0; i < 2; i++) {
		if (relay_wait_zero(r->links[i],
				    "SELECT count(*) FROM pg_replication_slots "
				    "WHERE active AND "
				    "database = current_database()",
				    NULL) == 0)
			side_run(r->links[i],
				 "SELECT pg_drop_replication_slot(slot_name) "
				 "FROM pg_replication_slots "
				 "WHERE database = current_database()",
				 NULL);
	}
}

static int begin_nodes(struct relay *r, struct err *e)
{
	char text[4096];

	/* Two-way syncs need whole rows of tables with large columns. */
	for (int i = 0; i < 2 && r->spec.is_two_way; i++) {
		int rc = side_run(r->links[i],
				  "ALTER TABLE item REPLICA IDENTITY FULL", e);
		if (rc)
			return rc;
	}
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n"
		 "    %s\n    tables: [item]\n",
		 r->sides[0].yaml, r->sides[1].yaml,
		 r->spec.is_two_way ? "between: [a, b]" : "from: a\n    to: b");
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
	int rc = watch_start(&r->watch, pids, RELAY_NODES, e);
	r->has_watch = rc == 0;
	if (r->has_watch)
		watch_label(&r->watch, 0);
	return rc;
}

static double larger(double a, double b)
{
	return a > b ? a : b;
}

static int use_of_nodes(struct relay *r, struct relay_use *out, struct err *e)
{
	watch_label(&r->watch, 1);
	watch_stop(&r->watch);
	r->has_watch = false;
	for (unsigned i = 0; i < RELAY_NODES; i++) {
		const struct watch_use *u = &r->watch.use[i];
		out->cpu_s += u->cpu_s;
		out->own_mib =
			larger(out->own_mib, (double)u->own_bytes / 1048576);
		out->peak_mib = larger(out->peak_mib,
				       (double)u->peak_rss_bytes / 1048576);
	}
	return fleet_check_alive(r->fleet, e);
}

const struct relay_calls relay_synod = {open_fleet,    close_fleet,
					begin_nodes,   wait_loaded,
					measure_nodes, use_of_nodes};
