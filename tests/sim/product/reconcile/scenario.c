/* One run: the initial load, users and a fault, calm, and the verdict. */
#include "tests/sim/product/reconcile/scenario.h"

#include <stdlib.h>

enum {
	SECOND_US = 1000 * 1000,
	LOAD_US = 60 * SECOND_US,
	/* Longer than any delay after which the product acts by itself. */
	QUIET_US = 8 * SECOND_US,
	DRAIN_US = 150 * SECOND_US,
	OPERATOR_US = 2 * SECOND_US,
	REPLAY_US = 20 * SECOND_US,
};

void scenario_free(struct scenario *s)
{
	if (!s)
		return;
	for (uint32_t id = 1; id <= WORLD_DBS; id++)
		server_free(&s->servers[id]);
	map_free(s->backup.map);
	free(s->oracle.versions);
	free(s);
}

int64_t scenario_stamp(struct world *w)
{
	struct scenario *s = w->scenario;

	s->last_stamp_us = world_wall(w) > s->last_stamp_us
				   ? world_wall(w)
				   : s->last_stamp_us + 1;
	return s->last_stamp_us;
}

void scenario_decided(struct member *m, uint64_t index)
{
	if (m->w->is_traced)
		trace_entry(m, index);
	oracle_decided(m, index);
	cutover_decided(m, index);
	decision_decided(m, index);
	promise_decided(m->w, index);
	if (m->w->scenario->promise == PROMISE_SWITCHED)
		modes_decided(m, index);
}

/* -- what the seed decides ------------------------------------------------- */
static void choose_servers(struct world *w)
{
	struct scenario *s = w->scenario;

	for (uint32_t id = 1; id <= s->n_servers; id++) {
		struct server *server = &s->servers[id];

		server->w = w;
		server->id = id;
		server->has_binlog = world_chance(w, 0.3);
		server->logs_before =
			server->has_binlog || world_chance(w, 0.5);
		for (uint32_t t = 1; t <= WORLD_TABLES; t++)
			server->identities[t] = 1;
		world_trace(w, "server %u: binlog %d, before images %d", id,
			    server->has_binlog, server->logs_before);
	}
}

static void choose_world(struct world *w, enum promise promise)
{
	struct scenario *s = w->scenario = mem_zero(1, sizeof *s);
	const uint64_t syncs = rng_below(&w->rng, 10);

	s->fault = (enum fault)(w->seed % FAULT__N);
	s->search = (enum search)(w->seed / FAULT__N % SEARCH__N);
	s->n_servers = world_chance(w, 0.6) ? 2 : 3;
	s->first_table = syncs < 7 ? 1 : 3;
	s->last_table = syncs < 6 ? 2 : 4;
	s->constraints.has_unique = world_chance(w, 0.3);
	s->constraints.has_foreign_key = world_chance(w, 0.5);
	s->constraints.on_delete = world_chance(w, 0.6) ? FOREIGN_KEY_CASCADE
							: FOREIGN_KEY_NO_ACTION;
	s->break_chance = world_chance(w, 0.5) ? 0.004 : 0;
	s->has_outages = world_chance(w, 0.4);
	s->write_us = rng_range(&w->rng, 60, 400) * 1000;
	w->has_good_log = true;
	s->promise = promise;
	if (promise)
		promise_prepare(w);
	world_trace(w, "%s: tables %u to %u, unique %d, foreign key %s",
		    fault_name(s->fault), s->first_table, s->last_table,
		    s->constraints.has_unique,
		    s->constraints.has_foreign_key
			    ? foreign_key_action_name(s->constraints.on_delete)
			    : "none");
	choose_servers(w);
}

/* -- the phases ------------------------------------------------------------ */
void scenario_pass_time(struct world *w, int64_t for_us)
{
	const int64_t end_us = w->now_us + for_us;

	while (!w->is_bad && w->now_us < end_us) {
		world_advance(w, end_us);
		fault_step(w);
	}
}

static void cause_outage(struct world *w)
{
	struct scenario *s = w->scenario;
	struct server *server =
		&s->servers[rng_range(&w->rng, 1, s->n_servers)];

	if (world_chance(w, 0.7)) {
		world_hurt_node(w);
		return;
	}
	server->boot++;
	server->down_until_us = w->now_us + rng_range(&w->rng, 10, 1500) * 1000;
	w->counts.db_crashes++;
}

static void run_users(struct world *w, int64_t min_ms, int64_t max_ms)
{
	struct scenario *s = w->scenario;
	const int64_t end_us =
		w->now_us + rng_range(&w->rng, min_ms, max_ms) * 1000;

	while (!w->is_bad && w->now_us < end_us) {
		const int64_t pause_us = rng_range(&w->rng, 0, 2 * s->write_us);

		scenario_pass_time(w, pause_us);
		users_write(w);
		if (w->asks && world_chance(w, 0.2))
			decision_make(w);
		if (s->has_outages &&
		    world_chance(w, 0.4 * (double)pause_us / SECOND_US))
			cause_outage(w);
	}
}

static void load_tables(struct world *w)
{
	const int64_t end_us = w->now_us + LOAD_US;
	const bool is_written = !w->scenario->modes.starts_in_shadow;

	while (!w->is_bad && (!progress_is_loaded(w) ||
			      (is_written && oracle_difference(w)))) {
		scenario_pass_time(w, SECOND_US / 10);
		if (w->now_us > end_us)
			world_bad(w, "stuck: the initial load does not end");
	}
	for (uint32_t id = 1; id <= w->scenario->n_servers; id++)
		w->scenario->servers[id].loaded = w->scenario->servers[id].n;
}

void scenario_run_fault(struct world *w)
{
	enum fault fault = w->scenario->fault;

	if (fault == FAULT_MIXED)
		fault = (enum fault)rng_range(&w->rng, FAULT_POSITION,
					      FAULT_CLUSTER);
	if (fault == FAULT_CLUSTER)
		backup_take(w);
	run_users(w, 500, 3000);
	const int64_t down_ms = (fault_inject(w, fault) - w->now_us) / 1000;

	run_users(w, down_ms, down_ms + (world_chance(w, 0.5) ? 6000 : 0));
}

static void drain(struct world *w)
{
	struct scenario *s = w->scenario;
	const int64_t from_us = w->now_us;
	int64_t busy_us = from_us;

	w->is_calm = true;
	world_trace(w, "calm");
	while (!w->is_bad && w->now_us - busy_us < QUIET_US) {
		scenario_pass_time(w, SECOND_US);
		const char *difference = oracle_difference(w);
		const char *pending = progress_pending(w);

		if (difference || pending)
			busy_us = w->now_us;
		if (s->changed_us > busy_us)
			busy_us = s->changed_us;
		if ((w->now_us - from_us) % OPERATOR_US == 0)
			progress_resolve(w);
		if ((w->now_us - from_us) % REPLAY_US == 0)
			people_mend(w);
		if (busy_us - from_us < DRAIN_US)
			continue;
		if (pending || !difference)
			world_bad(w, "stuck: %s",
				  pending ? pending : "rows move");
		else
			world_bad(w, "unequal: %s", difference);
	}
	const uint64_t ms = (uint64_t)(w->now_us - from_us) / 1000;

	if (ms > w->counts.drain_ms_max)
		w->counts.drain_ms_max = ms;
}

void scenario_run(struct world *w, enum promise promise)
{
	world_init(w);
	choose_world(w, promise);
	w->is_calm = true;
	scenario_pass_time(w, SECOND_US / 10);
	declaration_propose(w);
	users_fill(w);
	load_tables(w);
	w->is_calm = promise != PROMISE_NONE;
	if (promise)
		promise_run(w);
	else
		scenario_run_fault(w);
	if (w->scenario->fault == FAULT_MIXED)
		scenario_run_fault(w);
	/* Its plan leaves differences, and nothing repairs them. */
	if (promise == PROMISE_PLANNED)
		return;
	drain(w);
	if (w->is_traced)
		trace_tables(w);
	if (!w->is_bad)
		oracle_judge(w);
}
