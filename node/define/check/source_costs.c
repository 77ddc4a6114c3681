/* States what the new and changed syncs will cost each database that they read:
 * sessions, scans, and WAL or binary log. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/source_cost.h"
#include "node/define/check/internal.h"
#include "proto/comparison.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

enum {
	/* A table is named if its rows have so much in large values. */
	LARGE_ROW_BYTES = 1024,
	NAMED_TABLES_MAX = 5,
};

struct table_total {
	size_t n;
	uint64_t bytes;
};

struct source {
	struct compile *c;
	const struct compile_connection *k;
	struct source_cost cost;
	/* Of the new and changed syncs, the most frequent verification and the
	 * largest share. The interval is 0 if none of them is verified. */
	uint32_t every_s, share_percent;
	bool is_adaptive; /* large tables are then verified less often */
	bool has_all_day; /* one of them has no window */
	bool is_written, has_copying_target;
	struct table_total loaded, verified;
	unsigned n_readers; /* of a load, at most */
};

/* -- the tables ------------------------------------------------------------ */
/* A table that a target lacks is not in the definition yet. */
static const Synod__Definition__Sync *find_sync(const struct source *s,
						const struct connector_table *t)
{
	const struct compile *c = s->c;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(c->out, t->table->id);

	for (size_t i = 0; !sync && i < c->n_missing; i++)
		if (c->missing[i].from == s->k &&
		    strcmp(c->missing[i].was, t->side->table) == 0)
			sync = lookup_sync_named(c->out,
						 c->missing[i].sync->name);
	return sync;
}

static bool is_changed(const struct compile *c,
		       const Synod__Definition__Sync *sync)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, sync->name);

	return !old || create_count_missing(c, sync->name) > 0 ||
	       !definition_same(&old->base, &sync->base);
}

static void note_sync(struct source *s, const Synod__Definition__Sync *sync)
{
	const struct verification_settings v = verification_settings_of(sync);

	const unsigned n_readers = sync->initial && sync->initial->workers
					   ? sync->initial->workers
					   : LOAD_READERS_DEFAULT;

	if (n_readers > 1 && n_readers > s->n_readers)
		s->n_readers = n_readers;
	s->is_written |= sync->is_two_way != 0;
	for (size_t i = 1; !sync->is_two_way && i < sync->n_connection_ids; i++)
		s->has_copying_target |=
			compile_connection_of(s->c, sync->connection_ids[i])
				->connector == s->k->connector;
	if (v.is_off)
		return;
	if (!s->every_s || v.every_s < s->every_s) {
		s->every_s = v.every_s;
		s->is_adaptive = v.is_adaptive;
	}
	s->has_all_day |= v.window.window_s == 0;
	if (v.share_percent > s->share_percent)
		s->share_percent = v.share_percent;
}

/* Lists the source tables of the new and changed syncs. `syncs` gets the sync
 * of each. A sync's tables are adjacent, so it is compared only once. */
static void list_tables(struct source *s, const Synod__Definition__Sync **syncs)
{
	const Synod__Definition__Sync *last = NULL;
	bool is_wanted = false;

	for (size_t i = 0; i < s->k->n_tables; i++) {
		const struct connector_table *t = &s->k->tables[i];
		const Synod__Definition__Sync *sync =
			t->side->is_source ? find_sync(s, t) : NULL;

		if (sync && sync != last) {
			last = sync;
			is_wanted = is_changed(s->c, sync);
			if (is_wanted)
				note_sync(s, sync);
		}
		if (!sync || !is_wanted)
			continue;
		syncs[s->cost.n_tables] = sync;
		s->cost.tables[s->cost.n_tables++].table = t;
	}
}

static void add_table(struct table_total *total, const struct table_cost *t)
{
	total->n++;
	total->bytes += t->bytes;
}

/* Verification reads the source only if it can read another side too. */
static bool is_verified(const struct source *s,
			const Synod__Definition__Sync *sync)
{
	if (verification_settings_of(sync).is_off)
		return false;
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const struct compile_connection *other =
			compile_connection_of(s->c, sync->connection_ids[i]);

		if (other != s->k && other->connector &&
		    other->connector->read.open)
			return true;
	}
	return false;
}

static void sum_tables(struct source *s,
		       const Synod__Definition__Sync *const *syncs)
{
	for (size_t i = 0; i < s->cost.n_tables; i++) {
		const struct table_cost *t = &s->cost.tables[i];
		const Synod__Definition__Table *was = lookup_any_table(
			s->c->env->current, t->table->table->id);

		if (t->table->wants_load &&
		    !lookup_side(was, s->k->definition->id))
			add_table(&s->loaded, t);
		if (is_verified(s, syncs[i]))
			add_table(&s->verified, t);
	}
}

/* -- the lines ------------------------------------------------------------- */
static void put_bytes(struct plan_text *l, uint64_t bytes)
{
	static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
	double n = (double)bytes / 1024;
	size_t unit = 0;

	for (; n >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
		n /= 1024;
	line_put(l, "%.*f %s", n < 10 && bytes, n, units[unit]);
}

static void put_interval(struct plan_text *l, uint32_t s)
{
	if (s % 3600 == 0)
		line_put(l, "%uh", s / 3600);
	else if (s % 60 == 0)
		line_put(l, "%um", s / 60);
	else
		line_put(l, "%us", s);
}

static void put_total(struct plan_text *l, const struct source *s,
		      const struct table_total *total)
{
	line_put(l, "%zu table%s", total->n, total->n == 1 ? "" : "s");
	if (!s->cost.is_measured)
		return;
	line_put(l, " (about ");
	put_bytes(l, total->bytes);
	line_put(l, ")");
}

static void add_line(const struct source *s, enum line_kind kind,
		     const struct plan_text *l)
{
	line_add(s->c->plan, kind, of_connection(s->k->definition->name), "%s",
		 l->text);
}

static void report_sessions(const struct source *s)
{
	struct plan_text l = {0};

	line_put(&l, "sessions: %u for capture", s->cost.n_sessions);
	if (s->cost.n_standby_sessions)
		line_put(&l, " and %u on the standby",
			 s->cost.n_standby_sessions);
	if (s->is_written)
		line_put(&l, ", %s%u for each sync that writes here",
			 s->cost.n_apply_sessions > 1 ? "up to " : "",
			 s->cost.n_apply_sessions);
	line_put(&l, ", %d for each running comparison, 1 for catalog queries",
		 1 + s->cost.reads_standby);
	if (s->loaded.n)
		line_put(&l, "; the initial load may add %u",
			 1 + (s->cost.reads_ahead ? s->n_readers : 0));
	if (s->loaded.n && s->has_copying_target && s->cost.n_copy_sessions)
		line_put(&l, ", and up to %u for each target",
			 s->cost.n_copy_sessions);
	add_line(s, LINE_ESTIMATE, &l);
}

static void report_scans(const struct source *s)
{
	struct plan_text l = {0};

	line_put(&l, "scans%s: ",
		 s->cost.reads_standby ? " of the standby, while it is usable"
				       : "");
	if (s->loaded.n) {
		line_put(&l, "the initial load reads ");
		put_total(&l, s, &s->loaded);
		line_put(&l, "; ");
	}
	if (s->verified.n) {
		line_put(&l, "verification reads ");
		put_total(&l, s, &s->verified);
		line_put(&l, " every ");
		put_interval(&l, s->every_s);
		line_put(&l,
			 "%s, for at most %u%% of the time (reconcile.share)%s",
			 s->is_adaptive ? " or longer" : "", s->share_percent,
			 s->has_all_day ? "" : ", within reconcile.window");
	} else {
		line_put(&l, "scheduled verification is off");
	}
	add_line(s, LINE_ESTIMATE, &l);
}

static void report_log(const struct source *s)
{
	struct plan_text l = {0};
	size_t n = 0;

	for (size_t i = 0; i < s->cost.n_tables; i++)
		n += s->cost.tables[i].logs_old_rows;
	line_put(&l, "%s", s->cost.log_text);
	if (n)
		line_put(
			&l,
			"; with REPLICA IDENTITY FULL, %zu table%s the whole old row of each update and delete",
			n, n == 1 ? " logs" : "s log");
	add_line(s, LINE_ESTIMATE, &l);
}

/* -- tables with large values ---------------------------------------------- */
/* Returns 0 unless the table's old rows are logged and have large values. */
static uint64_t old_row_bytes(const struct table_cost *t)
{
	return t->logs_old_rows && t->n_rows &&
			       t->large_bytes / t->n_rows >= LARGE_ROW_BYTES
		       ? t->bytes / t->n_rows
		       : 0;
}

static int compare_old_rows(const void *a, const void *b)
{
	const struct table_cost *x = a, *y = b;

	if (old_row_bytes(x) != old_row_bytes(y))
		return old_row_bytes(x) > old_row_bytes(y) ? -1 : 1;
	return strcmp(x->table->side->table, y->table->side->table);
}

/* How the table can do without REPLICA IDENTITY FULL. */
static const char *find_way_out(const struct connector_table *t)
{
	if (keyless_is(t->table))
		return "give the table a primary key";
	if (t->is_two_way)
		return "replicate the table one way";
	if (t->side->n_where)
		return "replicate the table without `where`";
	if (comparison_parts(t->table))
		return "replicate all of the table's rows";
	return "do without its old values";
}

static void report_large_rows(struct source *s)
{
	struct table_cost *tables = s->cost.tables;
	size_t n = 0;

	qsort(tables, s->cost.n_tables, sizeof *tables, compare_old_rows);
	while (n < s->cost.n_tables && old_row_bytes(&tables[n]))
		n++;
	if (n == 0)
		return;
	struct plan_text l = {0}, ways = {0};

	line_put(
		&l,
		"REPLICA IDENTITY FULL makes each update log the row's large (TOAST) values, even unchanged ones: about ");
	for (size_t i = 0; i < n; i++) {
		const char *way = find_way_out(tables[i].table);

		if (!strstr(ways.text, way))
			line_put(&ways, "%s%s", ways.len ? " or " : "", way);
		if (i >= NAMED_TABLES_MAX)
			continue;
		line_put(&l, "%s", i ? ", " : "");
		put_bytes(&l, old_row_bytes(&tables[i]));
		line_put(&l, "%s in %.100s", i ? "" : " more WAL",
			 tables[i].table->side->table);
	}
	if (n > NAMED_TABLES_MAX)
		line_put(&l, ", and less in %zu more", n - NAMED_TABLES_MAX);
	line_put(
		&l,
		"; if the rows are updated often, move the large columns to a table of their own, "
		"or %s and keep REPLICA IDENTITY DEFAULT",
		ways.text);
	add_line(s, LINE_WARNING, &l);
}

/* -- connections ----------------------------------------------------------- */
/* Only this node is asked, so a database in another zone gets no sizes. */
static void measure_source(struct source *s)
{
	const struct connector_target target = compile_target(s->c, s->k);
	const size_t n = s->cost.n_tables;

	if (s->k->node || s->k->stand_in)
		s->cost.n_tables = 0;
	s->k->connector->measure(&target, &s->cost);
	s->cost.n_tables = n;
}

static void report_source(struct compile *c, const struct compile_connection *k)
{
	const Synod__Definition__Sync **syncs =
		arena_zero(c->arena, k->n_tables + 1, sizeof(syncs[0]));
	struct source s = {.c = c, .k = k};

	s.cost.tables =
		arena_zero(c->arena, k->n_tables + 1, sizeof *s.cost.tables);
	list_tables(&s, syncs);
	if (s.cost.n_tables == 0)
		return;
	measure_source(&s);
	sum_tables(&s, syncs);
	report_sessions(&s);
	report_scans(&s);
	report_log(&s);
	report_large_rows(&s);
}

void check_source_costs(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		const struct compile_connection *k = &c->connections[i];

		if (k->connector && k->connector->measure && !k->is_down)
			report_source(c, k);
	}
}
