/* Commands about verification: the ledger records them, and events
 * report when differences are found and when they are gone. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/ledger/resync/resync.h"

static bool note_outcome(struct control_turn *t, int rc, const struct err *e)
{
	if (rc)
		control_refuse(t, rc, "%s", e->text);
	else
		t->changed |= CONTROL_CHANGED_PROGRESS;
	return rc == 0;
}

/* An entry leaves one event, which names the first table. */
static void say_news(struct control_turn *t,
		     const struct verification_news *news, int64_t time_us)
{
	const bool is_found = news->found.n_tables > 0;
	const struct verification_tally *sum =
		is_found ? &news->found : &news->gone;
	const struct catalog_table *table =
		catalog_current(t->c->catalog, sum->table_id);
	char others[48] = "";

	if (!table)
		return;
	const struct control_note note = {.type = is_found ? "differences_found"
							   : "differences_gone",
					  .time_us = time_us,
					  .about = {.sync = table->sync->name,
						    .table = table->table->name,
						    .n_rows = sum->n_rows}};

	if (sum->n_tables > 1)
		snprintf(others, sizeof others, " and %" PRIu32 " more",
			 sum->n_tables - 1);
	if (is_found)
		control_say(t, &note,
			    "%s: %" PRIu64
			    " %s in table %s%s; synodctl verify report %s",
			    note.about.sync, sum->n_rows,
			    sum->n_rows == 1 ? "row differs" : "rows differ",
			    note.about.table, others, note.about.sync);
	else
		control_say(t, &note,
			    "%s: no rows differ any more in table %s%s",
			    note.about.sync, note.about.table, others);
}

void control_take_verify(struct control_turn *t,
			 const Synod__Command__Verify *in)
{
	const struct ledger_world world = control_world(t);
	struct err e = {0};

	note_outcome(t, verification_take_request(&world, in, &e), &e);
}

void control_take_verified(struct control_turn *t,
			   const Synod__Command__Verified *in)
{
	const struct ledger_world world = control_world(t);
	struct verification_news news = {0};
	struct err e = {0};

	if (note_outcome(t, verification_take_verified(&world, in, &news, &e),
			 &e))
		say_news(t, &news, in->time_us);
}

static void refuse_former_owner(struct control_turn *t)
{
	control_refuse(
		t, ERR_CHANGED,
		"the request came from a former owner of the task and was ignored, "
		"which is normal after a failover");
}

void control_take_barrier(struct control_turn *t,
			  const Synod__Command__Barrier *in)
{
	const struct ledger_world world = control_world(t);

	if (!ledger_barrier_take(&world, in))
		refuse_former_owner(t);
}

void control_take_continuity(struct control_turn *t,
			     const Synod__Command__Continuity *in)
{
	const struct ledger_world world = control_world(t);

	if (!continuity_take(&world, in))
		refuse_former_owner(t);
}
