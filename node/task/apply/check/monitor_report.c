/* Stores the monitor's observations and losses in the ledger. */
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "node/task/apply/check/internal.h"

static void read_suspicion(const struct kv *kv, struct monitor_table *t)
{
	struct verification_table v;

	verification_table_read(kv, t->id, &v);
	if (v.stale_index > t->suspected_at ||
	    v.answered_index > t->suspected_at)
		t->suspected_at = 0;
	t->wants_verification =
		t->suspected_at && v.stale_index <= v.answered_index;
}

void monitor_read_reported(const struct kv *kv, void *arg)
{
	struct apply *a = arg;

	for (size_t i = 0; i < a->check->monitor.n; i++) {
		struct monitor_table *t = &a->check->monitor.tables[i];
		t->reported = resync_replica_observation(
			kv, (struct resync_replica){
				    .table_id = t->id,
				    .connection_id = apply_connection(a)});
		if (t->reported.loss_index > t->loss_at)
			t->loss = NULL;
		t->is_cleared |= t->reported.is_cleared;
		if (t->suspected_at)
			read_suspicion(kv, t);
	}
}

static uint64_t stamp_to_store(const struct monitor_table *t)
{
	if (!t->suspicion.state)
		return t->seen.stamp;
	return t->suspicion.sign.keeps_extra ? MONITOR_SUSPECT_STAMP
					     : MONITOR_DAMAGED_STAMP;
}

static bool needs_report(const struct monitor_table *t)
{
	return t->loss || t->is_cleared != t->reported.is_cleared ||
	       (t->seen.stamp && (t->wants_verification ||
				  stamp_to_store(t) != t->reported.stamp ||
				  t->has_rows != t->reported.has_rows));
}

static void propose_observations(struct apply *a, Synod__Command__Sight **list,
				 size_t n)
{
	Synod__Command__Sights body = SYNOD__COMMAND__SIGHTS__INIT;

	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	body.list = list;
	body.n_list = n;
	body.time_us = a->ports->wall_us(a->ports->ctx);
	task_propose(a->ports, &body.base, ++a->last_ticket);
	a->check->monitor.report_us = apply_now(a) + MONITOR_RESEND_US;
}

void monitor_report(struct apply *a)
{
	struct monitor *x = &a->check->monitor;
	Synod__Command__Sight *sights = mem_zero(x->n + 1, sizeof *sights);
	Synod__Command__Sight **list =
		mem_zero(x->n + 1, sizeof(Synod__Command__Sight *));
	size_t n = 0;

	monitor_settle_suspicions(a);
	a->ports->state(a->ports->ctx, monitor_read_reported, a);
	x->has_loss = false;
	for (size_t i = 0; i < x->n; i++) {
		const struct monitor_table *t = &x->tables[i];
		if (!needs_report(t))
			continue;
		Synod__Command__Sight *s = list[n] = &sights[n];
		synod__command__sight__init(s);
		s->table_id = t->id;
		s->stamp = stamp_to_store(t);
		s->has_rows = t->has_rows;
		s->is_cleared = t->is_cleared;
		s->loss = command_text(t->loss ? t->loss : "");
		s->is_doubt = t->loss ? t->keeps_extra : t->wants_verification;
		x->has_loss |= t->loss != NULL;
		n++;
	}
	if (n && apply_now(a) >= x->report_us)
		propose_observations(a, list, n);
	free(list);
	free(sights);
}
