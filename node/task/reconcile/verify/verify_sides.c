#include "node/task/reconcile/verify/verify_sides.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/common/table/recovery.h"
#include "connectors/interface/connector.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/context.h"
#include "proto/flag.h"

void verify_sides_drop(struct verify_sides *s,
		       const struct reconcile_context *c, connection_set sides,
		       enum verification_obstacle obstacle, const char *reason)
{
	sides &= s->compared;
	if (!sides)
		return;
	s->compared &= ~sides;
	s->left_out |= sides;
	if (obstacle <= s->obstacle)
		return;
	s->obstacle = obstacle;
	snprintf(s->reason, sizeof s->reason, "%.63s%s: %.176s",
		 catalog_name(c->spec->catalog, connection_first(sides), "?"),
		 sides & (sides - 1) ? " and others" : "", reason);
}

void verify_sides_merge(struct verify_sides *s,
			const struct verify_sides *other)
{
	s->compared &= ~other->left_out;
	s->left_out |= other->left_out;
	if (other->obstacle <= s->obstacle)
		return;
	s->obstacle = other->obstacle;
	memcpy(s->reason, other->reason, sizeof s->reason);
}

bool verify_sides_suffice(const struct verify_sides *s,
			  const struct reconcile_context *c)
{
	const connection_set own = catalog_bit(context_connection(c));

	return (s->compared & own) && (s->compared & ~own);
}

static void drop_all(struct verify_sides *s,
		     enum verification_obstacle obstacle, const char *reason)
{
	s->left_out |= s->compared;
	s->compared = 0;
	s->obstacle = obstacle;
	snprintf(s->reason, sizeof s->reason, "%s", reason);
}

static bool can_read_side(const struct reconcile_context *c,
			  const Synod__Definition__Side *side)
{
	const struct connector *k =
		task_connector(c->spec, c->ports, side->connection_id);

	return recovery_can_read(
		k, catalog_connection(c->spec->catalog, side->connection_id),
		side);
}

static void drop_unreadable(struct verify_sides *s,
			    const struct reconcile_context *c,
			    const struct catalog_table *t)
{
	connection_set unreadable = 0;

	for (size_t i = 0; i < t->table->n_sides; i++)
		if (!can_read_side(c, t->table->sides[i]))
			unreadable |=
				catalog_bit(t->table->sides[i]->connection_id);
	verify_sides_drop(s, c, unreadable, VERIFICATION_UNREADABLE,
			  "its rows cannot be read back");
}

/* Sides that the ledger has marked for a resynchronization. */
struct marked_sides {
	const struct reconcile_context *context;
	const struct catalog_table *table;
	connection_set sides;
	bool has_backfill;
};

/* The last step of a SQL replica's resynchronization. */
static bool is_being_cleared(const struct kv *kv, const struct marked_sides *m,
			     const Synod__Definition__Side *side)
{
	const Synod__Definition__Table *t = m->table->table;

	if (!side->n_cleared || !m->table->sync->created_level ||
	    flag_has_any(t) || catalog_is_load_off(m->table->sync))
		return false;
	const struct connector *k = task_connector(
		m->context->spec, m->context->ports, side->connection_id);
	const struct resync_replica copy = {t->id, side->connection_id, 0};

	return k && k->apply.sql.run &&
	       !resync_replica_observation(kv, copy).is_cleared;
}

static void read_marked_sides(const struct kv *kv, void *arg)
{
	struct marked_sides *m = arg;
	const uint32_t table_id = m->table->table->id;
	struct resync_replica copy = {.table_id = table_id};
	struct takeover_table inherited;

	m->has_backfill = backfill_is_running(kv, table_id);
	if (takeover_table(kv, table_id, &inherited))
		m->sides = m->table->members;
	while (resync_replica_next(kv, &copy) && copy.table_id == table_id)
		m->sides |= catalog_bit(copy.source_id ? copy.source_id
						       : copy.connection_id);
	for (size_t i = 0; i < m->table->table->n_sides; i++) {
		const Synod__Definition__Side *side = m->table->table->sides[i];

		if (is_being_cleared(kv, m, side))
			m->sides |= catalog_bit(side->connection_id);
	}
}

/* NULL: its changes are captured as they happen. */
static const char *find_source_delay(struct verify_sides *s,
				     const struct reconcile_context *c,
				     const struct catalog_table *t,
				     const Synod__Definition__Side *side)
{
	const struct task_ports *p = c->ports;
	const uint32_t id = side->connection_id;
	const bool is_own = id == context_connection(c);
	uint64_t index;

	if (task_owes(c->spec, p, t->table->id, side))
		return "the table is being resynchronized";
	if (is_own && c->gap)
		return "verification waits for a resynchronization of this source";
	if (is_own ? *c->host.state != TASK_RUNNING || !c->engine
		   : !(p->heard(p->ctx, t->sync->id) & catalog_bit(id)))
		return "its capture task is not running normally";
	if (task_has_loaded(c->spec, p, id, t->table->id, &index))
		return NULL;
	s->is_loading = true;
	return "the initial load of the table is not finished";
}

static void drop_if_behind(struct verify_sides *s,
			   const struct reconcile_context *c,
			   const struct catalog_table *t,
			   const Synod__Definition__Side *side)
{
	const struct task_ports *p = c->ports;
	const uint32_t id = side->connection_id;
	const char *reason =
		side->is_source ? find_source_delay(s, c, t, side) : NULL;

	if (!reason && side->is_target &&
	    !p->reached(p->ctx, task_apply_id(t->sync->id, id)))
		reason = "its apply task is not running";
	if (reason)
		verify_sides_drop(s, c, catalog_bit(id), VERIFICATION_BEHIND,
				  reason);
}

void verify_sides_find(struct verify_sides *s,
		       const struct reconcile_context *c,
		       const struct catalog_table *t)
{
	const struct task_ports *p = c->ports;
	struct marked_sides marked = {.context = c, .table = t};

	*s = (struct verify_sides){.compared = t->members};
	drop_unreadable(s, c, t);
	if (!verify_sides_suffice(s, c))
		return;
	if (p->is_paused(p->ctx, t->sync->id, t->table->id)) {
		drop_all(s, VERIFICATION_PAUSED,
			 p->is_paused(p->ctx, t->sync->id, 0)
				 ? "the sync is paused"
				 : "the table is paused");
		return;
	}
	verify_sides_drop(s, c, peers_holding(p, t->table->id),
			  VERIFICATION_BEHIND, "changes of the table are held");
	for (size_t i = 0; i < t->table->n_sides; i++)
		if (s->compared &
		    catalog_bit(t->table->sides[i]->connection_id))
			drop_if_behind(s, c, t, t->table->sides[i]);
	p->state(p->ctx, read_marked_sides, &marked);
	verify_sides_drop(s, c, marked.sides, VERIFICATION_BEHIND,
			  "the table is being resynchronized");
	if (marked.has_backfill)
		drop_all(s, VERIFICATION_BEHIND,
			 "a column of the table is being backfilled");
	if (!task_tables_find(c->host.tables, t->table->id))
		verify_sides_drop(s, c, catalog_bit(context_connection(c)),
				  VERIFICATION_BEHIND,
				  "the table is not currently being captured");
}
