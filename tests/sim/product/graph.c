/* --graph: random syncs connect up to five databases, and some are added under
 * load. The first `n_writers` databases are joined by bidirectional syncs and
 * have applications. Each of the others is a replica of any earlier one. */
#include "tests/sim/product/world.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "tests/unit/core/declare.h"

enum {
	CONTESTED = TABLE_REGISTER, /* all applications write all of its keys */
	OWNED = TABLE_CHURN,        /* each key has one application */
	KEYS = 4,
	ALL_KEYS = (WORLD_DBS_MAX + 1) * KEYS,
	TICK_US = 1000,
	REVISE_US = 300 * 1000,
	QUIET_US = 1000 * 1000,
	DRAIN_US = 120 * 1000 * 1000,
};

struct graph {
	struct world *w;
	uint32_t n_databases, n_writers;
	connection_set syncs[WORLD_DBS_MAX];
	uint32_t n_syncs, n_two_way;
	uint64_t owned[ALL_KEYS]; /* last write; 0: deleted */
};

/* Each new database joins the newest sync, or gets one from an earlier
 * database. */
static void draw_graph(struct graph *g)
{
	struct rng *rng = &g->w->rng;

	g->n_databases = 3 + (uint32_t)rng_below(rng, WORLD_DBS_MAX - 2);
	g->n_writers = 1 + (uint32_t)rng_below(rng, g->n_databases);
	for (uint32_t id = 2; id <= g->n_databases; id++) {
		if (id == 2 || id == g->n_writers + 1 || rng_chance(rng, 0.75))
			g->syncs[g->n_syncs++] = catalog_bit(
				1 + (uint32_t)rng_below(rng, id - 1));
		g->syncs[g->n_syncs - 1] |= catalog_bit(id);
		if (id <= g->n_writers)
			g->n_two_way = g->n_syncs;
		world_trace(g->w, "sync %u: %u %s %u", g->n_syncs,
			    connection_first(g->syncs[g->n_syncs - 1]),
			    id <= g->n_writers ? "<->" : "->", id);
	}
}

/* SIZE_MAX: the node has just crashed. */
static size_t count_declared(const struct graph *g)
{
	const struct catalog *c = world_leader(g->w)->control.catalog;

	if (!c)
		return SIZE_MAX;
	return catalog_definition(c) ? catalog_definition(c)->n_syncs : 0;
}

/* Adds one sync to those that are active. */
static void revise(struct graph *g)
{
	static const char *const names[] = {"", "a", "b", "c", "d", "e"};
	const size_t n = count_declared(g);
	struct declare a;

	if (n >= g->n_syncs)
		return;
	declare_init(&a);
	for (uint32_t id = 1; id <= g->n_databases; id++)
		declare_connection(&a, id, names[id]);
	for (uint32_t i = 0; i <= n; i++) {
		/* In half of the worlds, the readers come before the writers.
		 */
		const uint32_t at = g->w->seed % 2 ? i : g->n_syncs - 1 - i;
		Synod__Definition__Sync *s =
			declare_sync(&a, i + 1, names[at + 1], g->syncs[at],
				     at < g->n_two_way);

		for (uint32_t t = CONTESTED; t <= OWNED; t++)
			declare_table(&a, s, i * WORLD_TABLES + t, names[t])
				->fields[1]
				->type = VALUE_BYTES;
	}
	log_revision(g->w,
		     catalog_revision(world_leader(g->w)->control.catalog),
		     &a.d);
	declare_free(&a);
}

static struct op draw_change(struct graph *g, const struct database *d,
			     int64_t key)
{
	struct world *w = g->w;
	struct op op = {.op = CHANGE_PUT,
			.table_id = world_chance(w, 0.5) ? OWNED : CONTESTED};
	struct image image;

	key += op.table_id == OWNED ? (int64_t)d->id * KEYS : 0;
	op.key = database_key(w, key);
	if (database_get(d, op.table_id, op.key, &image) &&
	    world_chance(w, 0.2))
		op.op = CHANGE_DELETE;
	image = (struct image){.uid = op.op == CHANGE_PUT ? ++w->next_uid : 0};
	op.values = database_values(w, key, &image);
	if (op.table_id == OWNED)
		g->owned[key] = image.uid;
	world_trace(w, "user of %u: table %u key %" PRId64 " uid %" PRIu64,
		    d->id, op.table_id, key, image.uid);
	return op;
}

static void write_and_disturb(struct graph *g)
{
	struct world *w = g->w;

	for (uint32_t id = 1; id <= g->n_writers; id++) {
		if (w->dbs[id].down_until_us > w->now_us ||
		    !world_chance(w, 0.02))
			continue;
		struct commit c = {.stamp_us = world_wall(w),
				   .ops = database_ops(w, KEYS)};

		for (int64_t key = 0; key < KEYS; key++)
			if (world_chance(w, 0.5))
				c.ops[c.n++] = draw_change(g, &w->dbs[id], key);
		database_commit(w, &w->dbs[id], &c);
	}
	if (world_chance(w, 0.001))
		world_hurt_node(w);
	if (world_chance(w, 0.0005)) {
		struct database *d =
			&w->dbs[1 + rng_below(&w->rng, g->n_databases)];

		d->boot++;
		d->down_until_us =
			w->now_us + rng_range(&w->rng, 10, 1500) * 1000;
		w->counts.db_crashes++;
	}
}

static uint64_t read_uid(const struct graph *g, uint32_t id, uint32_t table,
			 int64_t key)
{
	struct image image;

	(void)database_get(&g->w->dbs[id], table, database_key(g->w, key),
			   &image);
	return image.uid;
}

/* False: some row is not as it has to end, which `why` then names. */
static bool is_converged(const struct graph *g, char why[WORLD_WHY])
{
	for (uint32_t id = 1; id <= g->n_databases; id++)
		for (int64_t key = 0; key < ALL_KEYS; key++) {
			const uint64_t has = read_uid(
				g, id, key < KEYS ? CONTESTED : OWNED, key);
			const uint64_t wanted =
				key < KEYS ? read_uid(g, 1, CONTESTED, key)
					   : g->owned[key];

			if (has == wanted)
				continue;
			(void)snprintf(why, WORLD_WHY,
				       "key %" PRId64 " of %u is %" PRIu64
				       ", not %" PRIu64,
				       key, id, has, wanted);
			return false;
		}
	return true;
}

/* A row must never go back to an earlier version. That does not hold with a
 * bidirectional sync, chained or not, which may write a side's row back to it.
 */
static void check_order(const struct graph *g, const struct database *d)
{
	uint64_t last[ALL_KEYS] = {0};
	struct image image;
	struct value key;

	for (size_t i = 0; i < d->n; i++)
		for (const struct op *op = d->stream[i].ops;
		     op < d->stream[i].ops + d->stream[i].n; op++) {
			CHECK(change_key_values(op->key, &key, 1) == 1);

			if (op->table_id != OWNED || op->op != CHANGE_PUT)
				continue;
			CHECK(database_image(op->values, &image));
			if (image.uid < last[key.i64])
				world_bad(g->w,
					  "key %" PRId64
					  " of %u went back to %" PRIu64,
					  key.i64, d->id, image.uid);
			last[key.i64] = image.uid;
		}
}

/* Until nothing is written any more, so that a loop cannot pass. */
static void drain(struct graph *g)
{
	struct world *w = g->w;
	const int64_t end_us = w->now_us + DRAIN_US;
	char why[WORLD_WHY] = "rows are still being written";

	world_end_faults(w);
	while (!w->is_bad) {
		const uint64_t n_rows = w->counts.rows;

		revise(g);
		people_mend(w);
		for (int i = 0; i < QUIET_US / TICK_US; i++)
			world_advance(w, w->now_us + TICK_US);
		if (count_declared(g) == g->n_syncs && is_converged(g, why) &&
		    n_rows == w->counts.rows)
			return;
		if (w->now_us > end_us)
			world_bad(w, "does not converge: %s", why);
	}
}

void graph_run(struct world *w)
{
	struct graph g = {.w = w};

	w->is_graph = true;
	world_init(w);
	draw_graph(&g);
	for (uint32_t id = 1; id <= g.n_databases; id++)
		database_init(w, id);
	const int64_t end_us =
		w->now_us + rng_range(&w->rng, 1500, 3500) * 1000;

	while (!w->is_bad && w->now_us < end_us) {
		world_advance(w, w->now_us + TICK_US);
		if (w->now_us % REVISE_US == 0)
			revise(&g);
		write_and_disturb(&g);
	}
	drain(&g);
	for (uint32_t id = 1; !g.n_two_way && id <= g.n_databases; id++)
		check_order(&g, &w->dbs[id]);
}
