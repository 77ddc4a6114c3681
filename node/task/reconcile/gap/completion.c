/* Reports that this side has finished a table for which the ledger waits:
 * because the side has precedence, uses an inventory, is being taken over, or
 * loads the table for new sites. The replication position shows that too, but
 * the ledger cannot interpret positions. A report can be lost, so it is
 * repeated until the state reflects it. */
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row_filter/join.h"
#include "node/task/reconcile/gap/gap.h"
#include "proto/level.h"
#include "proto/resend.h"

enum { COMPLETION_TABLES = 64 }; /* at one look */

struct awaited {
	const struct reconcile_context *c;
	const struct connector_table *list[COMPLETION_TABLES];
	size_t n;
};

static bool is_awaited(const struct kv *kv, const struct catalog *catalog,
		       const struct connector_table *t)
{
	const uint32_t id = t->side->connection_id;

	if (ledger_join_is_awaited(kv, catalog_table(catalog, t->table->id),
				   id))
		return true;
	if (!t->is_two_way)
		return false;
	const struct resync_precedence precedence =
		precedence_of(kv, t->table->id);
	struct takeover_table takeover;

	if (takeover_table(kv, t->table->id, &takeover) &&
	    (takeover.owing & catalog_bit(id)))
		return true;
	return (precedence.connection_id == id && !precedence.is_done) ||
	       (ledger_put_back_of(kv, t->table->id).owing & catalog_bit(id));
}

static void find_awaited(const struct kv *kv, void *arg)
{
	struct awaited *a = arg;
	const struct task_tables *tables = a->c->host.tables;

	for (size_t i = 0; i < tables->n && a->n < COMPLETION_TABLES; i++)
		if (is_awaited(kv, a->c->spec->catalog, &tables->list[i]))
			a->list[a->n++] = &tables->list[i];
}

static bool has_side_finished(const struct reconcile_context *c,
			      const struct connector_table *t)
{
	const struct catalog_table *known =
		catalog_table(c->spec->catalog, t->table->id);
	uint64_t index;

	return !c->ports->is_paused(c->ports->ctx, known->sync->id,
				    t->table->id) &&
	       task_has_loaded(c->spec, c->ports, t->side->connection_id,
			       t->table->id, &index) &&
	       !task_owes(c->spec, c->ports, t->table->id, t->side);
}

static void propose_completion(struct reconcile_context *c,
			       const struct connector_table *t)
{
	Synod__Command__Healed body = SYNOD__COMMAND__HEALED__INIT;

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.table_id = t->table->id;
	body.load = resend_stamp(t->side);
	context_propose(c, &body.base);
}

void gap_report_completed(struct reconcile_context *c)
{
	if (c->gap || c->spec->level < LEVEL_PRECEDENCE || !c->ports->state ||
	    !reconcile_can_resync(c) || context_now(c) < c->completion_us)
		return;
	struct awaited a = {.c = c};
	c->completion_us = context_now(c) + RECONCILE_CHECK_US;
	c->ports->state(c->ports->ctx, find_awaited, &a);
	for (size_t i = 0; i < a.n; i++)
		if (has_side_finished(c, a.list[i]))
			propose_completion(c, a.list[i]);
}
