/* The reconciliation worlds (--reconcile): the nodes and the log of world.h
 * over the servers of server.h, with faults that make the sides differ. Time
 * jumps from one event to the next. See docs/internals/testing.md. One thread.
 */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_SCENARIO_H
#define TESTS_SIM_PRODUCT_RECONCILE_SCENARIO_H

#include "tests/sim/product/reconcile/alarm.h"
#include "tests/sim/product/reconcile/decision.h"
#include "tests/sim/product/reconcile/flags.h"
#include "tests/sim/product/reconcile/modes.h"
#include "tests/sim/product/reconcile/oracle.h"
#include "tests/sim/product/reconcile/promise.h"
#include "tests/sim/product/reconcile/server.h"

enum fault {
	FAULT_NONE,
	FAULT_POSITION, /* a server purges what its capture has not read */
	FAULT_RESTORE,  /* a server is restored from a backup */
	FAULT_STANDBY,  /* a standby without the last transactions takes over */
	FAULT_UNSEEN,   /* rows are written, and no stream shows it */
	FAULT_TRUNCATE, /* a table is emptied in the same way */
	FAULT_SWAP,     /* another table is renamed to a table's name */
	FAULT_CLUSTER,  /* the cluster is restored from a backup */
	FAULT_MIXED,    /* two of these */
	FAULT__N
};
const char *fault_name(enum fault fault);

/* The best way of comparing that the connector offers. */
enum search { SEARCH_SCAN, SEARCH_RANGES, SEARCH_CHECKSUMS, SEARCH__N };

/* A copy of the replicated state. */
struct backup {
	struct map *map; /* NULL: none was taken */
	uint64_t revision_at;
};

struct scenario {
	enum fault fault;
	enum promise promise;
	enum search search;
	uint32_t n_servers;
	uint32_t first_table, last_table; /* those that are replicated */
	struct constraints constraints;
	struct server servers[WORLD_DBS + 1];
	double break_chance; /* of a session, at each call */
	bool has_outages;    /* of nodes and servers */
	int64_t write_us;    /* between two transactions of users, on average */
	int64_t last_stamp_us;
	int64_t changed_us; /* a row was last written by an apply task */
	/* Ports pretend that the log up to here was deleted. */
	uint64_t floor;
	struct backup backup;
	struct oracle oracle;
	struct alarm_row alarms[WORLD_TABLES + 1][SERVER_KEYS + 1];
	struct cutover cutover;
	struct decision_watch decisions;
	struct modes modes;
	/* Of each row: the last incremental snapshot that has sent it. */
	uint64_t snapshot_ids[WORLD_TABLES + 1][SERVER_KEYS + 1];
};

void scenario_run(struct world *w, enum promise promise);
void scenario_pass_time(struct world *w, int64_t for_us);
/* Users write before, during and after the scenario's fault. */
void scenario_run_fault(struct world *w);
void scenario_free(struct scenario *s); /* NULL is allowed */
/* A commit time that no other transaction has. */
int64_t scenario_stamp(struct world *w);
/* This node is the first that has decided the entry. */
void scenario_decided(struct member *m, uint64_t index);
static inline bool scenario_is_two_way(uint32_t table_id)
{
	return world_sync(table_id) == SYNC_PAIR;
}
static inline bool scenario_is_source(uint32_t table_id, uint32_t server_id)
{
	return scenario_is_two_way(table_id) || server_id == 1;
}

/* -- declaration.c --------------------------------------------------------- */
/* Proposes the cluster's name and the definition. */
void declaration_propose(struct world *w);

/* -- users.c --------------------------------------------------------------- */
void users_fill(struct world *w);
/* One transaction on one server. */
void users_write(struct world *w);
/* Empties a table that no row references. */
void users_truncate(struct server *s, uint32_t table_id);
/* These change a table, and no stream shows it. */
void users_edit_unseen(struct server *s, uint32_t table_id);
void users_put_unseen(struct server *s, uint32_t table_id, uint32_t key);
void users_truncate_unseen(struct server *s, uint32_t table_id);
void users_swap(struct server *s, uint32_t table_id);

/* -- fault.c --------------------------------------------------------------- */
/* Any but FAULT_MIXED. Returns when its outage ends. */
int64_t fault_inject(struct world *w, enum fault fault);
/* Purges the streams whose outage is over. */
void fault_step(struct world *w);

/* -- backup.c -------------------------------------------------------------- */
void backup_take(struct world *w);
/* All nodes stop, and a new cluster starts from the backup after down_us. */
void backup_restore(struct world *w, int64_t down_us);

/* -- ports.c --------------------------------------------------------------- */
/* Completes what runner.c has prepared for a task. */
void ports_equip(struct runner *r, struct task_ports *p);
/* One step of the task, and the reports that the daemon would send. */
void ports_step(struct runner *r);

/* -- progress.c ------------------------------------------------------------ */
/* Have all sources given all their rows once? */
bool progress_is_loaded(struct world *w);
/* Do all nodes know that the table is being resynchronized? */
bool progress_is_resynchronized(const struct server *s, uint32_t table_id);
/* What the product has still to do; NULL: nothing. */
const char *progress_pending(struct world *w);
/* Decides open conflicts, and confirms repairs that are held, as an operator
 * would. */
void progress_resolve(struct world *w);

/* -- trace.c --------------------------------------------------------------- */
/* For --trace: the entry was just decided by this node. */
void trace_entry(struct member *m, uint64_t index);
void trace_tables(struct world *w);

#endif
