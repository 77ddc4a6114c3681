/* One run: the initial load, writers with migrations and faults, the verdict.
 */
#include "tests/sim/product/migration/migration.h"

#include <stdlib.h>

#include "node/define/define.h"
#include "tests/sim/product/reconcile/place.h"

enum {
	SECOND_US = 1000 * 1000,
	STEP_US = 250 * 1000,
	QUIET_US = 1500 * 1000,
	/* Twice the longest wait between two attempts of a task. */
	STALL_US = 2 * TASK_RETRY_MS_MAX * 1000,
	SETTLE_US = 120 * SECOND_US,
	JOIN_US = 500 * SECOND_US,
	/* A mirror is idle after the first, and is watched for the second. */
	ACTIVE_US = 65 * SECOND_US,
	IDLE_US = 30 * SECOND_US,
	IDLE_COMPARISONS_MAX = 1,
	IDLE_UPDATES_MAX = 2,
	WAKE_US = 4 * SECOND_US,
};

void migration_free(struct migration *m)
{
	if (!m)
		return;
	define_text_free(m->text);
	for (uint32_t id = 1; id <= MIGRATION_BROKER; id++)
		free(m->sites[id].stream);
	free(m);
}

void migration_decided(struct member *node, uint64_t index)
{
	if (node->w->is_traced)
		entries_trace(node, index);
	verdict_entry(node, index);
	if (migration_has(node->w->migration, WITH_CONSTRAINTS))
		targets_decided(node, index);
}

static void choose_world(struct world *w, uint32_t allowed)
{
	struct migration *m = w->migration = mem_zero(1, sizeof *m);
	const uint32_t directions = 1U << WITH_ONE_WAY | 1U << WITH_TWO_WAY;

	for (unsigned i = 0; i < WITH_MIRROR; i++)
		m->ingredients |=
			(uint32_t)world_chance(
				w,
				i == WITH_EVOLVE || i == WITH_GAPS ? 0.25 : 0.6)
			<< i;
	m->is_two_way = migration_has(m, WITH_TWO_WAY);
	if ((allowed & directions) && (allowed & directions) != directions)
		m->is_two_way = allowed >> WITH_TWO_WAY & 1;
	m->ingredients &= allowed & ~directions;
	if (allowed >> WITH_MIRROR)
		m->ingredients |= allowed >> WITH_MIRROR << WITH_MIRROR |
				  1U << WITH_MIRROR | 1U << WITH_EVOLVE;
	m->ingredients |= 1U << (m->is_two_way ? WITH_TWO_WAY : WITH_ONE_WAY);
	/* A bidirectional table has no other targets, and its captures need
	 * whole rows. The reconciliation worlds cover its lost positions. */
	if (m->is_two_way)
		m->ingredients &= ~(1U << WITH_SECOND_SYNC | 1U << WITH_EVENTS |
				    1U << WITH_PARTIAL | 1U << WITH_GAPS);
	/* Table IDs are expected in the order of the syncs. */
	if (migration_has(m, WITH_JOINS) ||
	    (!migration_has(m, WITH_THREE) && !migration_has(m, WITH_EVENTS)))
		m->ingredients &= ~(1U << WITH_SECOND_SYNC);
	m->n_sites = migration_has(m, WITH_THREE) ? 3 : 2;
	m->n_syncs = migration_has(m, WITH_SECOND_SYNC) ? 2 : 1;
	m->n_listed = migration_has(m, WITH_JOINS) ? 1 : SITE_TABLES;
	m->deletes_win = world_chance(w, 0.5);
	for (uint32_t id = 1; id <= MIGRATION_BROKER; id++) {
		m->sites[id] = (struct site){.w = w, .id = id};
		m->sites[id].has_marks = world_chance(w, 0.7);
		m->sites[id].checks_at_open = world_chance(w, 0.5);
	}
	for (unsigned i = 0; i < WITH__N; i++)
		if (migration_has(m, i))
			world_trace(w, "with %s", ingredient_name(i));
	w->has_good_log = true;
}

/* -- faults ---------------------------------------------------------------- */
static struct site *choose_site(struct world *w)
{
	struct migration *m = w->migration;

	if (migration_has(m, WITH_EVENTS) && world_chance(w, 0.3))
		return &m->sites[MIGRATION_BROKER];
	return &m->sites[rng_range(&w->rng, 1, m->n_sites)];
}

static void crash_site(struct site *s)
{
	s->boot++;
	s->down_until_us =
		s->w->now_us + rng_range(&s->w->rng, 10, 1500) * 1000;
	s->w->counts.db_crashes++;
}

/* The capture loses what it has not read, unless that includes an ALTER. */
static void purge_stream(struct site *s)
{
	struct place p = {0};

	place_read(&p, ledger_position(&world_leader(s->w)->kv, s->id));
	position_free(&p.tables);
	for (size_t i = p.seq; i < s->n; i++)
		if (s->stream[i].altered)
			return;
	world_trace(s->w, "site %u purges its stream", s->id);
	s->first = s->n;
	s->boot++;
	s->w->counts.purges++;
}

static void toggle_pause(struct world *w, uint32_t table)
{
	const uint32_t sync_id =
		(uint32_t)rng_range(&w->rng, 1, w->migration->n_syncs);
	const uint32_t id = (sync_id - 1) * SITE_TABLES + table + 1;
	const bool pauses =
		!tasks_is_paused(&world_leader(w)->control.tasks, sync_id, id);

	world_trace(w, "operator %s table ID %u", pauses ? "pauses" : "resumes",
		    id);
	people_pause(w, sync_id, id, pauses);
	w->counts.table_pauses += pauses;
}

static void toggle_rejection(struct site *s, uint32_t table)
{
	static const int codes[] = {ERR_PERMISSION, ERR_SCHEMA, ERR_UNFIT};
	struct site_table *t = &s->tables[table];

	t->rejection = t->rejection ? 0 : codes[rng_below(&s->w->rng, 3)];
	world_trace(s->w, "site %u answers %s for table %u", s->id,
		    err_name(t->rejection), table);
}

static bool happens(struct world *w, enum ingredient i, double chance)
{
	return migration_has(w->migration, i) && world_chance(w, chance);
}

static void inject_faults(struct world *w)
{
	struct site *s = choose_site(w);
	const uint32_t table = (uint32_t)rng_below(&w->rng, SITE_TABLES);

	if (happens(w, WITH_CRASHES, 0.04))
		world_hurt_node(w);
	if (happens(w, WITH_CRASHES, 0.02))
		crash_site(s);
	if (happens(w, WITH_GAPS, 0.06))
		purge_stream(&w->migration->sites[1]);
	if (happens(w, WITH_PAUSES, 0.08))
		toggle_pause(w, table);
	if (happens(w, WITH_REJECTS, 0.08))
		toggle_rejection(s, table);
	if (happens(w, WITH_LETTERS, 0.3))
		s->tables[table].rejected_key =
			(uint32_t)rng_below(&w->rng, SITE_KEYS + 1);
	if (happens(w, WITH_LETTERS, 0.1))
		people_replay(w);
}

static void end_faults(struct world *w)
{
	w->is_calm = true;
	world_trace(w, "calm");
	for (uint32_t id = 1; id <= MIGRATION_BROKER; id++) {
		struct site_table *tables = w->migration->sites[id].tables;

		for (uint32_t t = 0; t < SITE_TABLES; t++) {
			tables[t].rejection = 0;
			tables[t].rejected_key = 0;
		}
	}
}

/* -- the phases ------------------------------------------------------------ */
static void pass_time(struct world *w, int64_t for_us)
{
	const int64_t end_us = w->now_us + for_us;

	while (!w->is_bad && w->now_us < end_us)
		world_advance(w, end_us);
	if (w->migration->is_loaded)
		revisions_follow(w);
	if (migration_has(w->migration, WITH_JOINS))
		revisions_join(w);
	if (migration_has(w->migration, WITH_CONSTRAINTS))
		targets_follow(w);
}

static bool has_joined(const struct world *w)
{
	const struct catalog *catalog = world_leader(w)->control.catalog;

	return catalog && catalog_table(catalog, SITE_TABLES);
}

/* The second table appears on all sites, and joins while nodes fail. */
static void run_join(struct world *w)
{
	struct migration *m = w->migration;

	while (!w->is_bad && verdict_pending(w) && w->now_us < SETTLE_US)
		pass_time(w, STEP_US);
	m->n_listed = SITE_TABLES;
	w->is_calm = !migration_has(m, WITH_CRASHES);
	for (int64_t n = rng_range(&w->rng, 0, 80); n > 0 && !w->is_bad; n--) {
		pass_time(w, STEP_US);
		if (happens(w, WITH_CRASHES, 0.04))
			world_hurt_node(w);
		if (happens(w, WITH_CRASHES, 0.02))
			crash_site(choose_site(w));
	}
	end_faults(w);
	/* After failures, the controller rests for up to eight minutes. */
	for (const int64_t end_us = w->now_us + JOIN_US;
	     !w->is_bad && !has_joined(w); pass_time(w, STEP_US))
		if (w->now_us > end_us)
			world_bad(w, "stall: a table does not join");
}

static void run_writers(struct world *w)
{
	const int64_t pause_ms = world_chance(w, 0.3) ? 15 : 250;

	for (int64_t n = rng_range(&w->rng, 10, 70); n > 0 && !w->is_bad; n--) {
		pass_time(w, rng_range(&w->rng, 1, pause_ms) * 1000);
		while (world_chance(w, 0.2))
			schema_advance(w);
		writers_write(w);
		if (happens(w, WITH_CONSTRAINTS, 0.1) &&
		    site_catalog_version(&w->migration->sites[1]) + 1 <
			    MIGRATION_CONSTRAINTS)
			targets_add_constraint(w);
		inject_faults(w);
	}
}

/* Waits until all sites match the record and nothing happens any more. */
static void settle(struct world *w, int64_t quiet_us)
{
	struct migration *m = w->migration;
	const int64_t from_us = m->changed_us = w->now_us;

	while (!w->is_bad) {
		pass_time(w, STEP_US);
		const char *pending = verdict_pending(w);
		const char *difference = verdict_difference(w);
		const int64_t idle_us = w->now_us - m->changed_us;

		if (!pending && !difference && idle_us >= quiet_us)
			break;
		if ((w->now_us - from_us) % SECOND_US == STEP_US)
			people_mend(w);
		if (idle_us < STALL_US && w->now_us - from_us < SETTLE_US)
			continue;
		if (pending || !difference)
			world_bad(w, "stall: %s",
				  pending ? pending : "writes do not end");
		else
			world_bad(w, "%s", difference);
	}
	const uint64_t ms = (uint64_t)(w->now_us - from_us) / 1000;

	if (ms > w->counts.drain_ms_max)
		w->counts.drain_ms_max = ms;
}

static void pass_steps(struct world *w, int64_t for_us)
{
	for (int64_t us = 0; us < for_us && !w->is_bad; us += STEP_US)
		pass_time(w, STEP_US);
}

/* Tasks may still move to a node that has returned. */
static void await_quiet_log(struct world *w)
{
	const int64_t from_us = w->now_us;
	int64_t grown_us = from_us;

	while (!w->is_bad && w->now_us - grown_us < ACTIVE_US) {
		const size_t n = w->n_log;

		pass_time(w, STEP_US);
		if (w->n_log > n)
			grown_us = w->now_us;
		if (grown_us - from_us > SETTLE_US)
			world_bad(w, "restless: the log keeps growing");
	}
}

/* Every subject comes to rest, and a constraint still arrives at once. */
static void check_rest(struct world *w)
{
	struct migration *m = w->migration;

	await_quiet_log(w);
	m->n_sync_updates = 0;
	for (uint32_t id = 2; id <= m->n_sites; id++)
		m->targets[id].n_comparisons = 0;
	pass_steps(w, IDLE_US);
	if (m->n_sync_updates > IDLE_UPDATES_MAX)
		world_bad(w, "restless: an idle sync was updated %u times",
			  m->n_sync_updates);
	for (uint32_t id = 2; id <= m->n_sites; id++)
		if (m->targets[id].n_comparisons > IDLE_COMPARISONS_MAX)
			world_bad(
				w,
				"restless: idle site %u was compared %u times",
				id, m->targets[id].n_comparisons);
	targets_add_constraint(w);
	pass_steps(w, WAKE_US);
	if (targets_pending(m))
		world_bad(w, "stall: in an idle mirror, %s",
			  targets_pending(m));
}

void migration_run(struct world *w, uint32_t allowed)
{
	struct ledger_figures figures;

	world_init(w);
	choose_world(w, allowed);
	struct migration *m = w->migration;

	w->is_calm = true;
	pass_time(w, SECOND_US / 10);
	schema_plan(w);
	writers_fill(w);
	revisions_declare(w);
	if (migration_has(m, WITH_JOINS))
		run_join(w);
	settle(w, 0);
	m->is_loaded = true;
	w->is_calm = !migration_has(m, WITH_CRASHES);
	run_writers(w);
	end_faults(w);
	/* Bidirectional sides must also converge while their columns differ. */
	if (m->is_two_way && world_chance(w, 0.3))
		settle(w, 0);
	while (!w->is_bad && schema_advance(w)) {
		pass_time(w, rng_range(&w->rng, 1, 300) * 1000);
		if (w->now_us - m->changed_us > STALL_US)
			world_bad(w, "stall: an ALTER is not followed");
	}
	settle(w, QUIET_US);
	if (happens(w, WITH_CONSTRAINTS, 0.25))
		check_rest(w);
	ledger_figures(&world_leader(w)->kv, &figures);
	w->counts.conflicts = figures.n_conflicts;
}
