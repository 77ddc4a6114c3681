/* Decides where a source resumes after the cluster has started from a backup,
 * and in which order the sides resynchronize. The states are described in
 * cluster/core/ledger/resync/takeover/takeover.h. */
#include "cluster/core/ledger/conflict/policy.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/gap/gap.h"
#include "proto/counter.h"

/* -- where it goes on ------------------------------------------------------ */
struct takeover_view {
	const struct reconcile_context *c;
	struct takeover_state takeover;
	bool is_behind; /* the state lacks batches of ours */
};

static void read_takeover_view(const struct kv *kv, void *arg)
{
	struct takeover_view *s = arg;

	s->takeover = takeover_state_of(kv);
	s->is_behind = bytes_compare(ledger_position(kv, s->c->spec->id),
				     value_buf_view(s->c->host.proposed)) != 0;
}

enum takeover_phase reconcile_takeover_phase(const struct reconcile_context *c)
{
	const connection_set self = catalog_bit(context_connection(c));
	struct takeover_view s = {.c = c};

	if (!c->spec->refounded_index || !c->ports->state ||
	    !c->spec->connector->capture.take_over || !reconcile_can_resync(c))
		return TAKEOVER_DONE;
	c->ports->state(c->ports->ctx, read_takeover_view, &s);
	const bool has_past =
		(s.takeover.awaiting_echo | s.takeover.replaying) & self;

	if (!has_past && !(s.takeover.unstarted & self))
		return TAKEOVER_DONE;
	if (s.is_behind)
		return TAKEOVER_UNKNOWN;
	if (!(s.takeover.unstarted & self))
		return TAKEOVER_REPLAYING;
	return has_past ? TAKEOVER_WITH_PAST : TAKEOVER_FROM_NOW;
}

int reconcile_take_over(struct reconcile_context *c, bool wants_past,
			struct err *e)
{
	struct value_buf to = {0};
	struct err why = {0};

	int rc = c->spec->connector->capture.take_over(
		c->handle, value_buf_view(c->host.proposed), wants_past, &to,
		e);
	if (rc >= 0) {
		/* A first batch that is not marked as a gap tells the ledger
		 * that old changes follow. */
		change_writer_clear(c->host.writer);
		c->host.reposition(c->host.ctx, &to,
				   rc > 0 ? NULL : &(struct bytes){0});
	}
	value_buf_free(&to);
	/* The source was replaced or rewound, which is an ordinary gap. */
	if (rc == ERR_GAP) {
		reconcile_note_gap(c, e);
		return reconcile_leave_gap(c, e);
	}
	if (rc < 0)
		return rc;
	err_set(&why, ERR_GAP,
		"the cluster was restored or recovered, and the old cluster may have read further");
	reconcile_note_gap(c, &why);
	task_event(
		c->ports, "gap_left", &(struct err_subject){0},
		"%s: %s; its tables are being resynchronized with the other sides",
		catalog_name(c->spec->catalog, context_connection(c), ""),
		rc > 0 ? "its remaining changes are used to determine which side changed each row"
		       : "capture resumes at the current position");
	return 0;
}

/* -- whose turn it is ------------------------------------------------------ */
struct takeover_turns {
	const struct catalog_table *table;
	connection_set early; /* sources that have yet to tell their past */
	struct takeover_table sides;
	struct gap_turn *out;
};

static void read_takeover_turns(const struct kv *kv, void *arg)
{
	struct takeover_turns *x = arg;
	const struct takeover_state takeover = takeover_state_of(kv);

	x->early = (takeover.unstarted & x->table->sources) |
		   takeover_replaying_sources(kv, &takeover, x->table);
	takeover_table(kv, x->table->table->id, &x->sides);
}

static void add_contested(void *ctx, struct bytes key)
{
	inventory_add(ctx, ledger_inventory_number(key));
}

static void read_known(const struct kv *kv, void *arg)
{
	const struct takeover_turns *x = arg;
	const Synod__Definition__Table *t = x->table->table;

	if (x->out->has_followers)
		inventory_read(&x->out->inventory, kv,
			       takeover_inventory_id(t->id));
	if (counter_is_in(t))
		takeover_visit_contested(kv, t->id, add_contested,
					 &x->out->contested);
}

/* Returns the side that resynchronizes next, and so wins if provenance does not
 * decide: the preferred side, then the authority, then in declared order. */
static uint32_t first_of(const struct catalog_table *t, connection_set owing)
{
	const Synod__Definition__Policy *p = policy_of(t);
	const Synod__Definition__Sync *sync = t->sync;

	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER &&
	    (owing & catalog_bit(p->prefer_id)))
		return p->prefer_id;
	if (sync->initial && (owing & catalog_bit(sync->initial->authority_id)))
		return sync->initial->authority_id;
	for (size_t i = 0; i < sync->n_connection_ids; i++)
		if (owing & catalog_bit(sync->connection_ids[i]))
			return sync->connection_ids[i];
	return 0;
}

bool gap_takeover_turn(const struct reconcile_context *c,
		       const struct catalog_table *t, struct gap_turn *out)
{
	const struct task_ports *p = c->ports;
	const uint32_t id = context_connection(c);
	struct takeover_turns x = {.table = t, .out = out};

	inventory_clear(&out->contested);
	out->is_takeover = out->has_followers = out->awaits_past = false;
	if (!c->spec->refounded_index || !p->state)
		return true;
	p->state(p->ctx, read_takeover_turns, &x);
	/* All old changes must be recorded before the sides are compared. */
	out->awaits_past = x.early != 0;
	if (out->awaits_past)
		return false;
	if (!(x.sides.owing & catalog_bit(id)))
		return true;
	if (first_of(t, x.sides.owing) != id)
		return false;
	out->is_takeover = out->is_first = true;
	out->is_behind = x.sides.owing != t->sources;
	out->has_followers = x.sides.owing != catalog_bit(id);
	if (!out->is_peek)
		p->state(p->ctx, read_known, &x);
	inventory_sort(&out->inventory);
	inventory_sort(&out->contested);
	return true;
}
