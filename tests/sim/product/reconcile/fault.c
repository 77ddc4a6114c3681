/* The faults that make sides differ. */
#include "base/check.h"
#include "tests/sim/product/reconcile/scenario.h"

const char *fault_name(enum fault fault)
{
	static const char *const names[FAULT__N] = {
		"none",     "position", "restore", "standby", "unseen",
		"truncate", "swap",     "cluster", "mixed"};

	return names[fault];
}

/* A replica has no position to lose. */
static void lose_position(struct server *s, int64_t end_us)
{
	if (!scenario_is_source(s->w->scenario->first_table, s->id))
		s = &s->w->scenario->servers[1];
	s->stream_down_until_us = end_us;
	s->w->counts.lost_positions++;
}

void fault_step(struct world *w)
{
	for (uint32_t id = 1; id <= w->scenario->n_servers; id++) {
		struct server *s = &w->scenario->servers[id];

		if (!s->stream_down_until_us ||
		    s->stream_down_until_us > w->now_us)
			continue;
		s->stream_down_until_us = 0;
		s->first = s->n;
		world_trace(w, "server %u purges its stream", id);
	}
}

static void rewind_server(struct server *s, bool is_backup, int64_t end_us)
{
	struct world *w = s->w;
	const size_t n_lost = (size_t)rng_range(&w->rng, 1, is_backup ? 30 : 8);
	/* Some backups are from before Synod. */
	const size_t first = s->timeline ? s->timelines[s->timeline].branch
			     : is_backup && world_chance(w, 0.2) ? 1
								 : s->loaded;
	const struct timeline to = {
		.branch = s->n > first + n_lost ? s->n - n_lost : first,
		.is_backup = is_backup,
		.has_slot =
			!is_backup && (s->has_binlog || world_chance(w, 0.5))};

	world_trace(w, "server %u goes back from %zu to %zu, xid %u, slot %d",
		    s->id, s->n, to.branch, s->stream[to.branch - 1]->xid,
		    to.has_slot);
	oracle_discard(s, s->stream[to.branch - 1]->stamp_us);
	server_rewind(s, to);
	s->down_until_us = end_us;
	w->counts.restores += is_backup;
	w->counts.promotions += !is_backup;
}

/* The backup is older than anything that the log retains. */
static void forget_log(const struct server *s)
{
	struct world *w = s->w;
	const struct member *m = &w->members[w->leader ? w->leader : 1];
	uint64_t low =
		m->control.tasks.n ? tasks_low_index(&m->control.tasks) : 0;

	const uint64_t seen =
		ledger_seen(&m->kv, task_apply_id(SYNC_PAIR, s->id));

	/* The real log retains thousands of entries before that. */
	if (w->scenario->first_table == 1 && seen < low)
		low = seen;
	if (low > w->scenario->floor)
		w->scenario->floor = low;
	world_trace(w, "the log is deleted up to %llu",
		    (unsigned long long)low);
}

int64_t fault_inject(struct world *w, enum fault fault)
{
	struct scenario *sc = w->scenario;
	struct server *s = &sc->servers[rng_range(&w->rng, 1, sc->n_servers)];
	const uint32_t table_id =
		(uint32_t)rng_range(&w->rng, sc->first_table, sc->last_table);
	const int64_t down_us = rng_range(&w->rng, 1, 1500) * 1000;

	world_trace(w, "FAULT %s: server %u, table %u", fault_name(fault),
		    s->id, table_id);
	switch (fault) {
	case FAULT_POSITION:
		lose_position(s, w->now_us + down_us);
		if (w->asks && world_chance(w, 0.6))
			lose_position(
				&sc->servers[s->id % sc->n_servers + 1],
				w->now_us + rng_range(&w->rng, 1, 8 * down_us));
		break;
	case FAULT_RESTORE:
	case FAULT_STANDBY:
		rewind_server(s, fault == FAULT_RESTORE, w->now_us + down_us);
		if (fault == FAULT_RESTORE && world_chance(w, 0.3))
			forget_log(s);
		break;
	case FAULT_UNSEEN:
		users_edit_unseen(s, table_id);
		w->counts.unseen_edits++;
		break;
	case FAULT_TRUNCATE:
		users_truncate_unseen(s, table_id);
		w->counts.unseen_truncates++;
		break;
	case FAULT_SWAP:
		users_swap(s, table_id);
		w->counts.swaps++;
		break;
	case FAULT_CLUSTER:
		backup_restore(w, down_us);
		break;
	default:
		CHECK(fault == FAULT_NONE);
	}
	return w->now_us + down_us;
}
