/* Catalog: what is declared, ready to be looked up: connections, syncs, tables
 * by id. Tables of earlier revisions stay as long as the log may name them.
 * Built from the control state, immutable then: it may be read by any thread
 * for as long as its holder keeps it. */
#ifndef CLUSTER_CORE_DEFINITIONS_CATALOG_H
#define CLUSTER_CORE_DEFINITIONS_CATALOG_H

#include "base/kv.h"
#include "proto/ids.h"
#include "proto/limits.h"

/* Ids are 1..CATALOG_CONNECTIONS. */
enum { CATALOG_CONNECTIONS = LIMIT_CONNECTIONS };

struct catalog_table {
	const Synod__Definition__Table *table;
	const Synod__Definition__Sync *sync;
	connection_set members; /* connections that take part */
	connection_set sources, targets;
	connection_set
		silent; /* sources whose changes do not tell old values */
	/* Sources whose log shows the rows that our own writes replace. */
	connection_set log_overwrites;
	connection_set parts; /* sides that hold only some of its rows */
	bool is_two_way;      /* versions are kept: more than one source */
	bool is_current;      /* false: only the log still names it */
	uint64_t order_at;    /* index of the revision that brought it */
	uint64_t dropped_at;  /* likewise, that dropped it; 0: is_current */
	/* The current table that continues it under another key, or 0. */
	uint32_t successor_id;
};

struct catalog;
struct write_gates;

/* Of the definition in force; empty when none is. */
struct catalog *catalog_load(const struct kv *kv);
/* Of one definition alone: for plans and tests. Takes nothing. */
struct catalog *catalog_of(const Synod__Definition__Definition *d);
void catalog_free(struct catalog *c);
size_t catalog_count_tables(const Synod__Definition__Definition *d);

uint32_t catalog_revision(const struct catalog *c); /* 0: none */
const Synod__Definition__Definition *
catalog_definition(const struct catalog *c);
/* NULL when unknown. */
const struct catalog_table *catalog_table(const struct catalog *c,
					  uint32_t table_id);
/* Likewise when it is no longer in force. */
const struct catalog_table *catalog_current(const struct catalog *c,
					    uint32_t table_id);
/* NULL when it has none there, or t is NULL. */
const Synod__Definition__Side *catalog_side(const struct catalog_table *t,
					    uint32_t connection_id);
const Synod__Definition__Connection *catalog_connection(const struct catalog *c,
							uint32_t id);
/* The name of a connection, or `otherwise` when it is unknown. */
const char *catalog_name(const struct catalog *c, uint32_t id,
			 const char *otherwise);
/* What the changes of a connection do not say. Decisions follow from the log
 * alone, so this stands in the definition and no connector is asked. */
enum catalog_untold { UNTOLD_INSERTS = 1, UNTOLD_CASCADES = 2 };
uint32_t catalog_untold(const Synod__Definition__Connection *k);
/* Do its changes say which rows were not there before? */
bool catalog_tells_inserts(const struct catalog *c, uint32_t connection_id);
/* And do they say which rows went, or changed, by its foreign keys? */
bool catalog_tells_cascades(const struct catalog *c, uint32_t connection_id);
/* Does the cluster keep connector state for it (proto/connector_state.h)? */
bool catalog_uses_adapter(const struct catalog *c, uint32_t connection_id);
const Synod__Definition__Connection *
catalog_connection_named(const struct catalog *c, const char *name);
const Synod__Definition__Sync *catalog_sync(const struct catalog *c,
					    uint32_t id);
const Synod__Definition__Sync *catalog_sync_named(const struct catalog *c,
						  const char *name);
/* Every table, by id, earlier ones too; NULL behind the last. */
const struct catalog_table *catalog_at(const struct catalog *c, size_t i);

/* For write_gate.h; may be NULL. */
const struct write_gates *catalog_write_gates(const struct catalog *c);

/* How many of them are not in force. */
size_t catalog_old_tables(const struct catalog *c);

/* Was the sync begun without a load? */
bool catalog_is_load_off(const Synod__Definition__Sync *sync);

/* Was the table? Its sides may then differ on purpose. */
bool catalog_skips_load(const struct catalog_table *t);

static inline connection_set catalog_bit(uint32_t connection_id)
{
	return (connection_set)1 << connection_id;
}

#endif
