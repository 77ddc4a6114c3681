/* A *plain* change is one that the stages would pass to the target as it is,
 * without asking the target or the ledger anything first. Only plain changes
 * may be sent ahead of their turn, by speculation.c and pipeline.c. */
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"

bool plain_is_task(const struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	return sync && !sync->has_sites && !a->translate &&
	       !a->spec->connector->apply.local_changes.is_captured &&
	       !a->group.open && !holding_is_active(a) &&
	       gate_period(a)->end == UINT64_MAX && gather_is_streaming(a) &&
	       refill_is_idle(a) && breaker_is_healthy(a) &&
	       !target_has_warning(a) && a->write->spans.ahead <= a->applied;
}

/* The ledger decides where the rows of a filtered table go. Expressions are
 * counted, and need not give the same result twice. */
static bool is_table_plain(const struct connector_table *t)
{
	return t && !connector_has_parts(t) && !t->side->n_mappings &&
	       !t->table->n_quality;
}

/* A large value is in earlier entries, which may not be decided either. */
static bool has_large_value(const struct change *c)
{
	struct value_reader in = value_reader(c->values);
	struct cargo name;
	struct value v;

	for (uint32_t i = 0; i < c->n_values; i++)
		if (!value_read(&in, &v) || cargo_open(&v, &name))
			return true;
	return false;
}

static bool is_change_plain(const struct delivery *d)
{
	const struct change *c = &d->change;

	return d->kind == TXN_LOCAL &&
	       (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       !c->is_early && !c->is_key_changed && !c->heir.len &&
	       !has_large_value(c);
}

bool plain_is_entry(const struct apply *a, const struct task_entry *entry,
		    size_t n_max)
{
	struct delivery_reader r;
	struct delivery d;
	size_t n = 0;
	int rc = group_deliveries(a, entry, &r);

	if (rc)
		return false;
	while ((rc = delivery_next(&r, &d)) > 0) {
		if (d.table->sync->id != task_sync(a->spec->id))
			continue;
		if (++n > n_max || !is_change_plain(&d) ||
		    !is_table_plain(
			    task_tables_find(&a->tables, d.change.table_id)))
			return false;
	}
	return rc == 0 && r.at.kind != TXN_SEGMENT;
}

static bool is_row_free(struct apply *a, const struct apply_row *row)
{
	const struct task_ports *p = a->ports;
	const struct ledger_place place = apply_place(a, row, row->change.key);

	return !flags_restrict(a, row) && !recorder_covers(a, row) &&
	       !omit_is_remembered(a, row) &&
	       !p->is_paused(p->ctx, task_sync(a->spec->id),
			     row->change.table_id) &&
	       p->parking(p->ctx, &place) == PARKING_NONE;
}

bool plain_is_group(struct apply *a)
{
	for (size_t i = 0; i < a->group.n; i++)
		if (!is_row_free(a, &a->group.rows[i]))
			return false;
	return !guard_is_needed(a) && !overwrite_has_risk(a);
}
