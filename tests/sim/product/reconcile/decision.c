#include "tests/sim/product/reconcile/decision.h"

#include <inttypes.h>

#include "cluster/core/delivery/gap_decision.h"
#include "tests/sim/product/reconcile/scenario.h"

void decision_make(struct world *w)
{
	struct scenario *s = w->scenario;

	for (uint32_t id = 1; w->asks && id <= DECISION_SYNCS; id++) {
		Synod__Command__Pause body;

		if (!gap_decision_is_awaited(&world_leader(w)->control.tasks,
					     id))
			continue;
		synod__command__pause__init(&body);
		body.sync_id = id;
		body.winner_id =
			id == SYNC_PAIR
				? (uint32_t)rng_range(&w->rng, 0, s->n_servers)
				: 1;
		body.merges = !body.winner_id;
		body.time_us = world_wall(w);
		world_trace(w, "DECISION for sync %u: winner %u", id,
			    body.winner_id);
		log_body(w, &body.base);
		s->decisions.is_decided = true;
		if (id == SYNC_PAIR && body.winner_id)
			s->decisions.winners |= catalog_bit(body.winner_id);
		w->counts.named_winners += id == SYNC_PAIR && body.winner_id;
		w->counts.merged_sides += !body.winner_id;
	}
}

void decision_decided(const struct member *m, uint64_t index)
{
	struct world *w = m->w;

	for (uint32_t id = 1; w->asks && id <= DECISION_SYNCS; id++) {
		const struct gap_decision d = gap_decision_of(&m->kv, id);
		uint64_t *from = &w->scenario->decisions.waits_from[id];

		if (d.state != GAP_DECISION_WAITING) {
			*from = 0;
		} else if (!*from) {
			*from = index;
			w->counts.double_gaps += !d.sides[0].is_rewound;
		}
	}
}

/* Other faults, cascades and dead letters send such rows too. A server whose
 * stream is down will have a gap, but cannot know that yet. */
static bool is_ambiguous(const struct server *s, const struct apply_row *row)
{
	const struct scenario *sc = s->w->scenario;

	if (sc->constraints.has_foreign_key || sc->constraints.has_unique)
		return false;
	if (sc->fault == FAULT_RESTORE)
		return row->kind == TXN_RESTORE;
	return sc->fault == FAULT_POSITION && row->kind == TXN_HEAL &&
	       scenario_is_two_way(row->change.table_id) &&
	       s->stream_down_until_us;
}

void decision_applied(const struct server *s, const struct apply_group *g)
{
	struct world *w = s->w;
	const struct decision_watch *x = &w->scenario->decisions;

	for (size_t i = 0; w->asks && i < g->n; i++) {
		const struct apply_row *row = &g->rows[i];
		const uint32_t table_id = row->change.table_id;
		const uint64_t from = x->waits_from[world_sync(table_id)];

		if (from && row->index >= from)
			world_bad(w, "early: entry %" PRIu64 " at server %u",
				  row->index, s->id);
		if (!x->is_decided && is_ambiguous(s, row))
			world_bad(w, "unasked: entry %" PRIu64 " at server %u",
				  row->index, s->id);
	}
}
