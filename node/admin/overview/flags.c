/* TableInfo.flags: what Synod writes of each table of a one-way sync, and
 * whether the last switch is complete. */
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/overview/overview.h"
#include "node/script/bucket.h"
#include "node/task/peer_progress.h"
#include "proto/flag.h"
#include "proto/keyless.h"

struct flag_scan {
	const Synod__Definition__Sync *sync;
	Synod__Admin__SyncInfo *out;
	uint64_t switch_index;
};

static void read_pending_copies(const struct kv *kv, void *ctx)
{
	const struct flag_scan *p = ctx;
	struct control_summary summary;

	control_summary(kv, &summary);
	for (size_t i = 0; i < p->sync->n_tables; i++) {
		const Synod__Definition__Table *t = p->sync->tables[i];
		Synod__Admin__TableFlags *f = p->out->tables[i]->flags;

		/* An older state does not have the switch's request yet. */
		f->is_switching |= summary.applied_index < p->switch_index;
		if (f->is_shadow || flag_is_table_off(t))
			continue;
		for (size_t j = 1; j < t->n_sides; j++) {
			const struct resync_replica copy = {
				.table_id = t->id,
				.connection_id = t->sides[j]->connection_id};

			f->is_catching_up |=
				resync_replica_requested(kv, copy) != 0;
		}
	}
}

static Synod__Admin__TableFlags *
flags_of_table(struct overview_builder *o, const Synod__Definition__Table *t)
{
	Synod__Admin__TableFlags *out = overview_list(o, 0, sizeof *out);
	const Synod__Definition__Field *key = t->fields[0];

	synod__admin__table_flags__init(out);
	out->off_percent = t->off_percent;
	if (!keyless_is(t) && !key->collation[0] &&
	    bucket_takes_type((enum value_type)key->type)) {
		out->key_field = key->name;
		out->key_type = key->type;
	}
	for (size_t i = 0; i < t->n_fields; i++) {
		if (!t->fields[i]->off_percent)
			continue;
		Synod__Admin__FieldFlag *f = overview_list(o, 0, sizeof *f);

		synod__admin__field_flag__init(f);
		f->name = t->fields[i]->name;
		f->off_percent = t->fields[i]->off_percent;
		if (!out->fields)
			out->fields =
				overview_list(o, t->n_fields, sizeof(void *));
		out->fields[out->n_fields++] = f;
	}
	return out;
}

void overview_flags(struct overview_builder *o,
		    const Synod__Definition__Sync *sync,
		    Synod__Admin__SyncInfo *out)
{
	const struct catalog *catalog = o->view->catalog;
	/* In shadow mode, a change of flags switches nothing. */
	const struct write_gate_period period =
		sync_is_shadow(sync)
			? write_gate_mode(catalog, sync->id)
			: write_gate_at(catalog, sync->id, UINT64_MAX);
	struct flag_scan p = {sync, out, period.from};

	if (sync->is_two_way)
		return;
	const bool is_switching = peers_arrived(&o->view->tasks, catalog, 0,
						sync->id) < p.switch_index;

	for (size_t i = 0; i < sync->n_tables; i++) {
		Synod__Admin__TableFlags *f =
			flags_of_table(o, sync->tables[i]);

		f->is_shadow = sync_is_shadow(sync);
		f->is_switching = is_switching;
		f->is_catching_up = p.switch_index && !f->is_shadow &&
				    overview_is_loading(o, sync->tables[i]);
		out->tables[i]->flags = f;
	}
	if (p.switch_index)
		state_read(o->admin->ground->state, read_pending_copies, &p);
}
