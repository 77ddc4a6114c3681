/* Resolves the syncs. The listed tables of all syncs are resolved before any
 * pattern, so that a pattern never takes a table that another sync lists. */
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/batching.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* resolve_used_connections() has verified that the connection exists. */
static struct compile_connection *known_connection(struct compile *c,
						   const char *name)
{
	struct compile_connection *k = compile_connection(c, name);

	CHECK(k != NULL);
	return k;
}

/*
 * Returns NULL for the defaults, because older nodes do not know the message.
 */
static Synod__Definition__Refill *make_refill(struct compile *c,
					      const struct define_refill *r)
{
	if (r->wait_ms == LIMIT_REFILL_WAIT_MS &&
	    r->pause_ms == LIMIT_REFILL_PAUSE_MS && !r->is_for_all)
		return NULL;
	Synod__Definition__Refill *out = arena_alloc(c->arena, sizeof(*out));
	synod__definition__refill__init(out);
	out->wait_ms = (uint32_t)r->wait_ms;
	out->pause_ms = (uint32_t)r->pause_ms;
	out->is_for_all = r->is_for_all;
	return out;
}

static Synod__Definition__Batching
make_reconcile_window(struct compile *c, const struct define_reconcile *r)
{
	Synod__Definition__Batching window = SYNOD__DEFINITION__BATCHING__INIT;

	if (!r->window_key)
		return window;
	if (c->env->level < LEVEL_READ_BUDGET)
		config_problem_add(
			c->problems, r->window_key->place, PROBLEM_CONFLICT,
			"'window' requires all nodes to be upgraded; "
			"finish the upgrade, or remove it");
	else
		CHECK(batching_parse_window(r->window, &window));
	return window;
}

/* Returns NULL for the defaults, so that the stored definition is unchanged. */
static Synod__Definition__Reconcile *
make_reconcile(struct compile *c, const struct define_sync *s,
	       const Synod__Definition__Sync *sync)
{
	const struct define_reconcile *r = &s->reconcile;
	const uint32_t default_s = sync->created_level >= LEVEL_READ_BUDGET
					   ? 0
					   : LIMIT_RECONCILE_EVERY_S;
	const uint32_t every_s =
		r->every_key ? (uint32_t)((r->every_ms + 999) / 1000)
			     : default_s;

	if (s->reconcile_key && c->env->level < LEVEL_RECONCILE) {
		config_problem_add(
			c->problems, s->reconcile_key->place, PROBLEM_CONFLICT,
			"'reconcile' requires all nodes to be upgraded; "
			"finish the upgrade, or remove it");
		return NULL;
	}
	if (r->repair == SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO &&
	    s->initial.load == LOAD_NONE)
		line_add(c->plan, LINE_WARNING, of_sync(s->name),
			 "with `load: none` the sides may differ on purpose, "
			 "so `repair: auto` only reports differences");
	const Synod__Definition__Batching window = make_reconcile_window(c, r);

	if (!s->reconcile_key ||
	    (!r->is_off && !r->repair && every_s == default_s &&
	     !window.window_s && r->share_percent == LIMIT_RECONCILE_SHARE))
		return NULL;
	Synod__Definition__Reconcile *out = arena_alloc(c->arena, sizeof(*out));
	synod__definition__reconcile__init(out);
	out->is_off = r->is_off;
	out->every_s = every_s;
	out->repair = (Synod__Definition__Reconcile__Repair)r->repair;
	out->share_percent = (uint32_t)r->share_percent;
	out->window_start_s = window.window_start_s;
	out->window_s = window.window_s;
	return out;
}

static int by_table_id(const void *a, const void *b)
{
	const Synod__Definition__Table *x =
		*(Synod__Definition__Table *const *)a;
	const Synod__Definition__Table *y =
		*(Synod__Definition__Table *const *)b;
	return (x->id > y->id) - (x->id < y->id);
}

static void remember_table(struct compile *c, const struct define_sync *s,
			   const Synod__Definition__Sync *sync,
			   const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		struct compile_connection *k =
			known_connection(c, s->members[i].text);

		if (absent_is_unseen(k, t->sides[i]))
			continue;
		struct connector_table *out = compile_add_table(k);
		*out = (struct connector_table){
			.table = mapping_raw(t, t->sides[i], c->arena),
			.side = t->sides[i],
			/* A target without a key must be empty for a load. */
			.wants_load =
				(t->sides[i]->is_source || keyless_is(t)) &&
				(s->initial.load == LOAD_MERGE ||
				 t->has_joined),
			.is_two_way = s->is_two_way,
			/* The first side keeps the keys below all ranges. */
			.wants_new_ranges = s->is_two_way && i > 0 &&
					    !sync->mirrored_id &&
					    define_takes_schemas(s),
			.needs_ddl =
				mirror_origin_id(sync) &&
				(t->sides[i]->is_target || sync->takes_tables),
			.load_chunk = (uint32_t)s->initial.chunk};
		resolve_before_images(sync, out);
		resolve_before_images_for_edits(c, sync, out);
		origin_attach(out, c->arena);
	}
}

static void mark_created(struct compile *c, const struct sync_work *w,
			 Synod__Definition__Table *t)
{
	for (size_t i = 0;
	     i < t->n_sides && c->env->level >= LEVEL_COMPLETE_LOG; i++) {
		const struct compile_connection *k =
			known_connection(c, w->text->members[i].text);
		Synod__Definition__Side *s = t->sides[i];

		/* A running sync creates it when the side returns. */
		s->is_created |=
			create_was_made(c->env, k->definition, s->table,
					c->arena) ||
			(c->only_sync && mirror_origin_id(c->only_sync) &&
			 k->is_down && absent_is_unseen(k, s));
		s->defers_foreign_keys |= create_has_deferred_keys(
			c->env, k->definition, s->table, c->arena);
	}
}

bool resolve_add_table(struct compile *c, struct sync_work *w,
		       const struct define_table *text)
{
	Synod__Definition__Table *t = resolve_table_entry(c, w->text, text);

	if (!t)
		return false;
	const uint32_t next_id = c->out->next_table_id;

	resolve_table_id(c, w->old, w->out, t);
	if (!c->text->is_diff && !graph_add(c, w->out, t, text->node->place)) {
		c->out->next_table_id = next_id;
		return false;
	}
	t->has_joined |= w->is_joining && !lookup_table(w->old, t->id) &&
			 !lookup_table_named(w->old, t->name);
	for (size_t i = 0; i < t->n_sides; i++)
		t->has_joined |= absent_is_unseen(
			known_connection(c, w->text->members[i].text),
			t->sides[i]);
	mark_created(c, w, t);
	resolve_history(c, w, t);
	mode_catch_up(c, w, t);
	sites_resolve_table(c, w, t);
	remember_table(c, w->text, w->out, t);
	resolve_note_merge(c, w, t);
	w->out->tables[w->out->n_tables++] = t;
	return true;
}

static bool resolve_recovery(struct compile *c, const struct define_sync *s)
{
	if (s->recovery && c->env->level < LEVEL_RECOVERY)
		define_report_conflict(
			c->problems, s->recovery_key,
			"'recovery: ask' requires all nodes to be upgraded",
			"finish the upgrade, or remove the setting");
	return s->recovery;
}

static void begin_sync(struct compile *c, const struct define_sync *s,
		       struct sync_work *w)
{
	Synod__Definition__Sync *out = arena_alloc(c->arena, sizeof *out);
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, s->name);

	synod__definition__sync__init(out);
	out->name = lend(s->name);
	out->id = old ? old->id : c->out->next_sync_id++;
	if (c->env->level >= LEVEL_COMPLETE_LOG)
		out->created_level = old ? old->created_level : c->env->level;
	out->is_two_way = s->is_two_way;
	out->n_connection_ids = s->n_members;
	out->connection_ids =
		arena_alloc(c->arena, s->n_members * sizeof(uint32_t));
	out->share_of = lend(sites_share_of(s));
	out->has_sites = old && old->has_sites;
	for (size_t i = 0; i < s->n_members; i++) {
		const Synod__Definition__Connection *k =
			known_connection(c, s->members[i].text)->definition;
		out->connection_ids[i] = k->id;
		out->has_sites |= k->list[0] != '\0';
	}
	out->policy = resolve_policy(c, &s->conflicts, NULL);
	out->initial = resolve_initial_load(c, s);
	out->refill = s->is_two_way ? NULL : make_refill(c, &s->refill);
	resolve_breaker(c, s, out);
	out->batching = resolve_batching(c, s);
	out->reconcile = make_reconcile(c, s, out);
	resolve_schema_mode(c, s, out);
	out->asks_recovery = resolve_recovery(c, s);
	out->keeps_base = resolve_keeps_base(c, s);
	out->keeps_history = s->keeps_history;
	resolve_apply_mode(c, s, out);
	resolve_shadow_mode(c, s, out);
	*w = (struct sync_work){.text = s, .old = old, .out = out};
}

/* A local table that is listed by name is replicated, but with a warning. */
static void warn_of_local_table(struct compile *c, const struct sync_work *w,
				const struct define_table *text)
{
	const char *table = w->out->tables[w->out->n_tables - 1]->name;
	const char *why = local_table_reason(c, w->text, text);

	if (why)
		line_warn(c->plan, of_sync(w->text->name), table, why);
}

static void take_written_tables(struct compile *c, struct sync_work *w,
				const struct define_table **tables)
{
	w->out->tables = arena_zero(c->arena, w->text->n_tables,
				    sizeof w->out->tables[0]);
	missing_begin(c, w);
	for (size_t i = 0; i < w->text->n_tables; i++)
		if (!tables[i]->is_pattern &&
		    !missing_skip(c, w->text, tables[i]) &&
		    resolve_add_table(c, w, tables[i]))
			warn_of_local_table(c, w, tables[i]);
	missing_end(c, w);
}

static void end_sync(struct compile *c, struct sync_work *w)
{
	Synod__Definition__Sync *out = w->out;

	if (out->n_tables > 1)
		qsort(out->tables, out->n_tables, sizeof(out->tables[0]),
		      by_table_id);
	resolve_report_unused_rules(c, w->text, out);
	resolve_report_unused_quality(c, w->text, out);
	flags_check(c, w->text, out);
	resolve_backlog(c, w);
	c->out->syncs[c->out->n_syncs++] = out;
}

/* Keeps an active sync unchanged, and registers its tables as used. */
static void retain_sync(struct compile *c, Synod__Definition__Sync *s)
{
	sites_check_retained(c, s);
	resolve_register_sync(c, s);
	c->out->syncs[c->out->n_syncs++] = s;
}

/* Describes the listed tables of all syncs, in one session per connection. */
static const struct define_table ***describe_listed_tables(struct compile *c)
{
	const struct define_text *d = c->text;
	const struct define_table ***all =
		arena_alloc(c->arena, (d->n_syncs + 1) * sizeof(all[0]));

	for (size_t i = 0; i < d->n_syncs; i++) {
		const struct define_sync *s = &d->syncs[i];
		all[i] = arena_alloc(c->arena,
				     (s->n_tables + 1) * sizeof(all[i][0]));
		for (size_t j = 0; j < s->n_tables; j++) {
			all[i][j] = rename_entry(c, s, &s->tables[j]);
			if (!all[i][j]->is_pattern)
				compile_queue_table(c, s, all[i][j]);
		}
	}
	compile_fetch_queued(c);
	return all;
}

void resolve_syncs(struct compile *c)
{
	const struct define_text *d = c->text;
	const Synod__Definition__Definition *old = c->env->current;
	size_t n = d->n_syncs + (old ? old->n_syncs : 0);
	struct sync_work *work =
		arena_alloc(c->arena, (d->n_syncs + 1) * sizeof(work[0]));
	const struct define_table ***written = describe_listed_tables(c);

	c->out->syncs = arena_alloc(c->arena, n * sizeof(c->out->syncs[0]));
	for (size_t i = 0; old && i < old->n_syncs && !c->env->prune; i++)
		if (!define_sync_named(d, old->syncs[i]->name) &&
		    !sites_is_share_removed(c, old->syncs[i]))
			retain_sync(c, old->syncs[i]);
	for (size_t i = 0; i < d->n_syncs; i++) {
		begin_sync(c, &d->syncs[i], &work[i]);
		take_written_tables(c, &work[i], written[i]);
	}
	c->first_matched_id = c->out->next_table_id;
	c->n_selected = catalog_count_tables(c->out);
	for (size_t i = 0; i < d->n_syncs; i++)
		c->n_selected += work[i].out->n_tables +
				 create_count_missing(c, d->syncs[i].name);
	for (size_t i = 0; i < d->n_syncs; i++)
		resolve_patterns(c, &work[i]);
	for (size_t i = 0; i < d->n_syncs; i++)
		end_sync(c, &work[i]);
}
