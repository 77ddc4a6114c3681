/* Commands about copies: the ledger keeps them, and people are told of a loss.
 */
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/ledger/resync/resync.h"

/* One event for all of them: it names the first. */
static void say_lost(struct control_turn *t, const Synod__Command__Sights *in)
{
	const Synod__Definition__Connection *c =
		catalog_connection(t->c->catalog, task_connection(in->task_id));
	struct control_note note = {.type = "copy_lost",
				    .time_us = in->time_us};
	const char *loss = NULL;

	for (size_t i = 0; c && i < in->n_list; i++) {
		const struct catalog_table *table =
			catalog_table(t->c->catalog, in->list[i]->table_id);
		if (!table || !in->list[i]->loss[0] || note.about.n_rows++)
			continue;
		loss = in->list[i]->loss;
		note.about.connection = c->name;
		note.about.sync = table->sync->name;
		note.about.table = table->table->name;
	}
	if (loss)
		control_say(
			t, &note,
			"%s: table %s%s: %s; resynchronizing from the source",
			c->name, note.about.table,
			note.about.n_rows > 1 ? " and others" : "", loss);
}

void control_take_sights(struct control_turn *t,
			 const Synod__Command__Sights *in)
{
	const struct ledger_world world = control_world(t);

	if (resync_replica_take_observations(&world, in))
		say_lost(t, in);
	else
		control_refuse(
			t, ERR_CHANGED,
			"the request came from a former owner of the task and "
			"was ignored, which is normal after a failover");
}

void control_take_resynced(struct control_turn *t,
			   const Synod__Command__Mended *in)
{
	const struct ledger_world world = control_world(t);

	if (resync_replica_take_done(&world, in)) {
		verification_outdate(&world, in->table_id);
		if (in->index)
			backlog_take_resynced(t, in);
	} else {
		control_refuse(
			t, ERR_CHANGED,
			"the request came from a former owner of the task, or "
			"the resynchronization was requested again; it was "
			"ignored, and no action is needed");
	}
}
