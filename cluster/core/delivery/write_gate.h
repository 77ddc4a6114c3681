/* Write gate: what a one-way sync may write to its targets, at each index of
 * the change log (docs/internals/design/shadow.md).
 *
 * A revision that changes Sync.gate or a flag ends one period of the sync and
 * begins the next. An entry is governed by the period that contains its index,
 * however late an apply task reads it, so the state retains a period for as
 * long as a task may read one of its entries.
 *
 * Keys and values (level 4):
 *   "=" u32 sync, u64 index   a revision changed the gate: i64 time_us, then a
 *                             packed synod.definition.WriteGate
 *
 * Pure; any thread. */
#ifndef CLUSTER_CORE_DELIVERY_WRITE_GATE_H
#define CLUSTER_CORE_DELIVERY_WRITE_GATE_H

#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

/* The entries after `from`, up to and including `end`. */
struct write_gate_period {
	uint64_t from;   /* the revision that began it; 0: none did */
	uint64_t end;    /* the revision that ended it; UINT64_MAX: none yet */
	int64_t time_us; /* of the revision that began it */
	/* Owned by the catalog. NULL: everything is written. */
	const Synod__Definition__WriteGate *gate;
};

/* The period that contains the entry; index UINT64_MAX gives the current one.
 * It searches, so call it for each period and not for each row. */
struct write_gate_period write_gate_at(const struct catalog *c,
				       uint32_t sync_id, uint64_t index);
/* The current period, extended back over those that have the same mode. */
struct write_gate_period write_gate_mode(const struct catalog *c,
					 uint32_t sync_id);

/* The flags of a table in that period: returns its off_percent, and gives that
 * of each field, the table's included, to `fields`. */
uint32_t write_gate_flags(const struct write_gate_period *p,
			  const Synod__Definition__Table *t, uint32_t *fields);

/* Is nothing at all written? NULL is allowed. */
static inline bool write_gate_is_shadow(const Synod__Definition__WriteGate *g)
{
	return g && g->is_shadow;
}

/* Is the sync in shadow mode now? NULL is allowed. */
static inline bool sync_is_shadow(const Synod__Definition__Sync *s)
{
	return s && write_gate_is_shadow(s->gate);
}

/* Is nothing of the table written now? Then no verification is scheduled for
 * it, and it is neither repaired nor resynchronized. */
static inline bool write_gate_is_closed(const struct catalog_table *t)
{
	return sync_is_shadow(t->sync) || flag_is_table_off(t->table);
}

/* -- between the catalog, the state machine and this module ---------------- */
struct write_gates;

/* NULL if no sync has ever had a gate. */
struct write_gates *write_gates_load(const struct kv *kv);
void write_gates_free(struct write_gates *g); /* NULL is allowed */

struct write_gate_revision {
	const struct catalog *before, *after;
	uint64_t index;
	int64_t time_us;
	uint64_t floor; /* no task reads an entry up to here again */
};
/* Records the periods that the revision begins, and deletes those that are no
 * longer needed. Only catalogs that are loaded afterward have them. */
void write_gates_follow(const struct kv *kv,
			const struct write_gate_revision *r);

#endif
