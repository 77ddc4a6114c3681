/* Reports which side wins the initial load of a bidirectional table if two
 * sides have the same key, and which columns follow their own rules instead.
 * Nothing is reported if at most one side is known to have rows. */
#include "base/clock.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/define/check/internal.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* This limits the time for all tables. The rest are assumed to have rows. */
enum { LOOK_MS = 4000 };

enum rows { ROWS_NONE, ROWS_MAYBE, ROWS_SEEN, ROWS__N };

struct search {
	struct compile *c;
	struct clock clock;
	int64_t until_us;
};

/* -- which sides have rows ------------------------------------------------- */

static void note_row(void *ctx, const struct reader_row *row)
{
	*(enum rows *)ctx = ROWS_SEEN;
}

/*
 * Tries to read one row. An API is skipped, because its requests are limited.
 */
static enum rows rows_of_side(const struct search *s,
			      struct compile_connection *k,
			      const struct connector_table *table)
{
	enum rows rows = ROWS_NONE;
	struct err e = {0};

	if (k->is_down || k->stand_in || k->connector->traits.uses_adapter ||
	    clock_mono_us(&s->clock) > s->until_us ||
	    compile_open_reader(s->c, k, table))
		return ROWS_MAYBE;
	int rc = k->connector->read.next(
		k->reader, 1, &(struct reader_sink){&rows, note_row}, &e);
	return rc && rows == ROWS_NONE ? ROWS_MAYBE : rows;
}

/*
 * Do at least two sides have rows? The search starts with the last connection,
 * which is usually the empty one.
 */
static enum rows rows_of_table(const struct search *s,
			       const Synod__Definition__Table *t)
{
	size_t n[ROWS__N] = {0};

	if (t->n_sides == 2 && create_is_missing(s->c, t))
		return ROWS_NONE;
	for (size_t i = s->c->out->n_connections; i-- > 0;) {
		struct compile_connection *k = &s->c->connections[i];
		const struct connector_table *table =
			compile_table_of(k, t->id);
		if (!table)
			continue;
		n[rows_of_side(s, k, table)]++;
		if (n[ROWS_SEEN] == 2)
			return ROWS_SEEN;
		if (n[ROWS_NONE] + 1 == t->n_sides)
			return ROWS_NONE;
	}
	return ROWS_MAYBE;
}

/* Does a new side join a table that has conflict rules for single columns? */
static bool is_joined_with_rules(const Synod__Definition__Sync *sync,
				 const Synod__Definition__Table *was,
				 const Synod__Definition__Table *t)
{
	bool has_new_side = false, has_rules = false;

	for (size_t i = 0; i < t->n_sides; i++)
		has_new_side |= !lookup_side(was, t->sides[i]->connection_id);
	for (size_t i = 0; i < t->n_fields; i++)
		has_rules |= initial_is_ruled(sync, t->fields[i]);
	return has_new_side && has_rules;
}

/*
 * Checks the sync's new tables, and those with column rules that gain a side.
 * Reloaded and returning tables have plan lines of their own.
 */
static enum rows rows_of_sync(const struct search *s,
			      const Synod__Definition__Sync *sync)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(s->c->env->current, sync->name);
	enum rows most = ROWS_NONE;

	for (size_t i = 0; i < sync->n_tables && most != ROWS_SEEN; i++) {
		const Synod__Definition__Table *t = sync->tables[i];
		const Synod__Definition__Table *was = lookup_table(old, t->id);

		if (t->inventory_id ||
		    (was ? !is_joined_with_rules(sync, was, t)
			 : lookup_table_named(old, t->name) != NULL))
			continue;
		const enum rows rows = rows_of_table(s, t);
		most = rows > most ? rows : most;
	}
	return most;
}

/* -- reporting ------------------------------------------------------------- */

/* Lists the columns that have their own rules, and returns their number. */
static size_t put_ruled_columns(struct plan_text *l,
				const Synod__Definition__Sync *s)
{
	enum { NAMED_MAX = 4 };
	size_t n = 0;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];

		for (size_t j = 0; j < t->n_fields; j++)
			if (initial_is_ruled(s, t->fields[j]) &&
			    n++ < NAMED_MAX)
				line_put(l, "%s%s.%s",
					 n == 1 ? "column rules resolve "
						: ", ",
					 t->name, t->fields[j]->name);
	}
	if (n > NAMED_MAX)
		line_put(l, " and %zu more", n - NAMED_MAX);
	return n;
}

static void put_winner(struct plan_text *l,
		       const Synod__Definition__Definition *d,
		       const Synod__Definition__Sync *s)
{
	const bool prefers =
		s->policy &&
		s->policy->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER;
	uint32_t id = prefers ? s->policy->prefer_id : s->connection_ids[0];

	if (s->initial->authority_id)
		id = s->initial->authority_id;
	const bool fills = s->created_level && !s->initial->authority_id &&
			   !(s->policy && s->policy->is_whole);

	line_put(l, "%s row of %s wins, %s",
		 put_ruled_columns(l, s) ? "; in the other columns the"
		 : fills                 ? "the"
					 : "the whole",
		 lookup_connection_name(d, id),
		 fills ? "but its empty columns get the other row's values"
		       : "including its NULLs");
	if (s->n_connection_ids > 2)
		line_put(l, " (among the other sides, the one listed first)");
	if (!fills && !prefers && !s->initial->authority_id)
		line_put(
			l,
			", unless the other row differs only by having values where it has NULLs");
}

static bool has_api(const Synod__Definition__Definition *d,
		    const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_connection_ids; i++)
		if (strcmp(lookup_connection(d, s->connection_ids[i])->type,
			   "http") == 0)
			return true;
	return false;
}

static void report_first_load(struct compile *c,
			      const Synod__Definition__Sync *s, enum rows rows)
{
	struct plan_text l = {0};

	line_put(&l,
		 "%s sides %shave rows; where rows with the same key differ, ",
		 s->n_connection_ids > 2 ? "several" : "both",
		 rows == ROWS_SEEN ? "" : "may ");
	put_winner(&l, c->out, s);
	line_put(&l, "; ");
	if (s->initial->authority_id)
		line_put(
			&l,
			"rows that lose to this authority are not recorded as conflicts");
	else
		line_put(
			&l,
			"at most the last %d losing rows are recorded: synodctl conflict list %s --kind initial",
			LIMIT_CONFLICTS, s->name);
	if (s->initial->authority_id && has_api(c->out, s))
		line_put(
			&l,
			"; a row that is linked by `match` is recorded, and fills its record's empty fields");
	line_add(c->plan, LINE_FIRST_LOAD, of_sync(s->name), "%s", l.text);
}

void check_initial_load(struct compile *c)
{
	struct search s = {.c = c, .clock = clock_system()};

	s.until_us = clock_mono_us(&s.clock) + (int64_t)LOOK_MS * 1000;
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *sync = c->out->syncs[i];
		if (!sync->is_two_way || sync->initial->is_off)
			continue;
		const enum rows rows = rows_of_sync(&s, sync);
		/*
		 * A failed check may be the reason why the rows could not be
		 * read, so do not add a guess to it.
		 */
		if (rows == ROWS_SEEN ||
		    (rows == ROWS_MAYBE && c->plan->n_failed == 0))
			report_first_load(c, sync, rows);
	}
}
