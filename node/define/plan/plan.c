/* Compares connections and syncs, and sorts and hashes the plan. */
#include "node/define/plan/plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/option_tree.h"
#include "node/define/plan/internal.h"
#include "proto/batching.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* -- names ----------------------------------------------------------------- */

static void put_members(struct plan_text *l,
			const Synod__Definition__Definition *d,
			const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_connection_ids; i++)
		if (compare_member(d, s, i))
			line_put(l, "%s%s",
				 i == 0          ? ""
				 : s->is_two_way ? " <-> "
				 : i == 1        ? " -> "
						 : ", ",
				 compare_member(d, s, i));
}

/* -- connections ----------------------------------------------------------- */

/* Returns a connection's options as one tree, with nested options parsed. */
static const struct connector_tree *
options_of(const Synod__Definition__Connection *c, struct arena *arena)
{
	struct connector_tree *all = connector_tree_add(NULL, "", arena);

	all->kind = CONNECTOR_TREE_MAPPING;
	for (size_t i = 0; i < c->n_options; i++) {
		const char *value = c->options[i]->value;
		struct connector_tree *t =
			connector_tree_add(all, c->options[i]->name, arena);
		if (value[0] == '{' &&
		    connector_tree_read(t, bytes_of_text(value), arena))
			continue;
		t->kind = CONNECTOR_TREE_TEXT;
		t->text = value;
		t->first = NULL;
	}
	if (c->zone[0]) {
		struct connector_tree *t =
			connector_tree_add(all, "zone", arena);

		t->kind = CONNECTOR_TREE_TEXT;
		t->text = c->zone;
	}
	return all;
}

/* Shows only the keys of a mapping, because an API description is very long. */
static const char *shown_value(struct define_plan *p,
			       const struct connector_tree *t)
{
	struct plan_text l = {0};

	if (!t)
		return "(default)";
	if (t->kind != CONNECTOR_TREE_MAPPING)
		return t->kind == CONNECTOR_TREE_TEXT
			       ? t->text
			       : connector_tree_json(t, &p->arena);
	for (const struct connector_tree *m = t->first; m; m = m->next)
		line_put_item(&l, "%s", m->name);
	return line_format(p, "{%s}", l.text);
}

/* "path /a -> /b, tables.issues.changes.every (default) -> 1s".
 * NOLINTNEXTLINE(misc-no-recursion): as deep as a definition. */
static void put_options(struct define_plan *p, struct plan_text *l,
			const char *above, const struct connector_tree *a,
			const struct connector_tree *b)
{
	for (const struct connector_tree *m = b->first; m; m = m->next) {
		const struct connector_tree *was =
			connector_tree_at(a, m->name);
		if (was && was->kind == CONNECTOR_TREE_MAPPING &&
		    m->kind == CONNECTOR_TREE_MAPPING)
			put_options(p, l,
				    line_format(p, "%s%s.", above, m->name),
				    was, m);
		else if (!was || strcmp(connector_tree_json(was, &p->arena),
					connector_tree_json(m, &p->arena)) != 0)
			line_put_item(l, "%s%s %s -> %s", above, m->name,
				      shown_value(p, was), shown_value(p, m));
	}
	for (const struct connector_tree *m = a->first; m; m = m->next)
		if (!connector_tree_at(b, m->name))
			line_put_item(l, "%s%s %s -> (default)", above, m->name,
				      shown_value(p, m));
}

static void compare_connection(struct plan_comparison *k,
			       const Synod__Definition__Connection *c)
{
	const Synod__Definition__Connection *was =
		lookup_connection_named(k->old, c->name);
	const struct line_subject what = of_connection(c->name);
	struct plan_text l = {0};
	const struct connector_tree *options = options_of(c, &k->plan->arena);

	if (!was) {
		for (const struct connector_tree *m = options->first; m;
		     m = m->next)
			line_put(&l, " %s=%s", m->name,
				 shown_value(k->plan, m));
		line_add(k->plan, LINE_NEW, what, "%s%s", c->type, l.text);
	} else if (was->id != c->id) {
		line_add(k->plan, LINE_REPLACED, what,
			 "type %s -> %s: a different system", was->type,
			 c->type);
	} else if (!definition_same(&was->base, &c->base)) {
		put_options(k->plan, &l, "", options_of(was, &k->plan->arena),
			    options);
		if (l.len == 0 && strcmp(was->list, c->list) == 0)
			line_put(&l, "its settings are in a different order");
		else if (l.len == 0)
			line_put(&l, c->list[0] ? "it is now a site"
						: "it is no longer a site");
		line_add(k->plan, LINE_RESTART, what, "%s", l.text);
	}
}

/* -- syncs ----------------------------------------------------------------- */

void compare_setting(struct plan_comparison *k, struct line_subject what,
		     const char *setting, const char *was, const char *now)
{
	if (strcmp(was, now) != 0)
		line_add(k->plan, LINE_LIVE, what, "%s  %.400s  ->  %.400s",
			 setting, was, now);
}

static const char *initial_text(struct plan_comparison *k,
				const Synod__Definition__Definition *d,
				const Synod__Definition__Initial *i)
{
	if (!i)
		return "";
	return line_format(k->plan, "%s, authority %s, chunk %" PRIu32,
			   i->is_off ? "none" : "merge",
			   i->authority_id
				   ? lookup_connection_name(d, i->authority_id)
				   : "none",
			   i->chunk);
}

static const char *refill_text(struct plan_comparison *k,
			       const Synod__Definition__Refill *r)
{
	if (!r)
		return "default";
	return line_format(k->plan, "wait %g s, pause %g s, %s tables",
			   r->wait_ms / 1e3, r->pause_ms / 1e3,
			   r->is_for_all ? "all" : "referred");
}

static const char *reconcile_text(struct plan_comparison *k,
				  const Synod__Definition__Sync *s)
{
	static const char *const repairs[] = {"propose", "auto", "never"};
	/* Show the declared settings, ignoring the effect of shadow mode. */
	Synod__Definition__Sync declared = *s;

	declared.gate = NULL;
	const struct verification_settings v =
		verification_settings_of(&declared);
	char every[CONFIG_VALUE_TEXT_MAX], window[BATCHING_WINDOW_TEXT];

	if (v.is_off)
		return "off";
	config_value_put_duration((int64_t)v.every_s * 1000, every);
	return line_format(
		k->plan, "every %s%s, repair %s, share %" PRIu32 "%%%s%s",
		every, v.is_adaptive ? " or longer" : "",
		repairs[s->reconcile ? s->reconcile->repair : 0],
		v.share_percent, v.window.window_s ? ", window " : "",
		batching_window_text(&v.window, window));
}

static void compare_settings(struct plan_comparison *k,
			     const Synod__Definition__Sync *was,
			     const Synod__Definition__Sync *s,
			     struct line_subject what)
{
	struct plan_text a = {0}, b = {0};

	put_members(&a, k->old, was);
	put_members(&b, k->new, s);
	if (strcmp(a.text, b.text) != 0)
		line_add(k->plan, LINE_RESTART, what, "%.400s (was %.400s)",
			 b.text, a.text);
	compare_policies(k, was, s, what);
	compare_setting(k, what, "initial",
			initial_text(k, k->old, was->initial),
			initial_text(k, k->new, s->initial));
	compare_setting(k, what, "refill", refill_text(k, was->refill),
			refill_text(k, s->refill));
	compare_setting(k, what, "reconcile", reconcile_text(k, was),
			reconcile_text(k, s));
	compare_setting(k, what, "batches",
			compare_batching_text(k->plan, was->batching),
			compare_batching_text(k->plan, s->batching));
	compare_breaker(k, was, s, what);
	compare_setting(k, what, "recovery",
			was->asks_recovery ? "ask" : "auto",
			s->asks_recovery ? "ask" : "auto");
	compare_setting(k, what, "backlog", compare_backlog_text(k->plan, was),
			compare_backlog_text(k->plan, s));
	compare_setting(k, what, "apply_mode",
			was->is_replica_mode ? "replica" : "checked",
			s->is_replica_mode ? "replica" : "checked");
	compare_setting(k, what, "key_index",
			was->has_no_key_index ? "false" : "true",
			s->has_no_key_index ? "false" : "true");
	compare_setting(k, what, "schema",
			compare_schema_text(k->plan, k->old, was),
			compare_schema_text(k->plan, k->new, s));
	compare_setting(k, what, "new tables",
			was->takes_tables ? "added" : "not added",
			s->takes_tables ? "added" : "not added");
}

/*
 * Notes that the sequences of a PostgreSQL replica are not advanced, because a
 * replica of a whole database is often meant to replace it. The other databases
 * advance a table's counter with each insert.
 */
static void note_sequences(struct plan_comparison *k,
			   const Synod__Definition__Sync *s)
{
	if (s->is_two_way || !s->takes_tables || s->n_connection_ids != 2)
		return;
	const Synod__Definition__Connection *target =
		lookup_connection(k->new, s->connection_ids[1]);
	const struct connector *to =
		connector_in(k->compile->env->connector, target->type);
	const struct connector *from = connector_in(
		k->compile->env->connector,
		lookup_connection(k->new, s->connection_ids[0])->type);

	if (from && from->alter.read && to && to->kind == NATIVE_POSTGRES)
		line_add(
			k->plan, LINE_NOTE, of_sync(s->name),
			"the sequences of %s are not advanced; "
			"run `synodctl sync cutover` before applications write there",
			target->name);
}

static void compare_sync(struct plan_comparison *k,
			 const Synod__Definition__Sync *s)
{
	const Synod__Definition__Sync *was = lookup_sync_named(k->old, s->name);
	const struct line_subject what = of_sync(s->name);
	struct plan_text l = {0};

	if (!was) {
		put_members(&l, k->new, s);
		size_t n =
			s->n_tables + create_count_missing(k->compile, s->name);
		line_put(&l, ", %zu table%s", n, n == 1 ? "" : "s");
		if (s->mirrored_id)
			line_put(&l, "; schema: %s; run migrations only there",
				 compare_schema_text(k->plan, k->new, s));
		else if (s->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE)
			line_put(
				&l,
				"; schema: evolve adds new columns on all sides, "
				"so do not add them there with migrations too");
		line_add(k->plan, LINE_NEW, what, "%s", l.text);
		compare_shadow_mode(k, NULL, s);
		note_sequences(k, s);
		return;
	}
	compare_shadow_mode(k, was, s);
	compare_settings(k, was, s, what);
	compare_tables(k, was, s);
}

/* -- the whole definition -------------------------------------------------- */

static bool is_in_a_sync(const Synod__Definition__Definition *d, uint32_t id)
{
	for (size_t i = 0; i < d->n_syncs; i++)
		if (lookup_takes_part(d->syncs[i], id))
			return true;
	return false;
}

/*
 * Lists the syncs and connections that stay active although the file omits
 * them.
 */
static void add_kept(struct plan_comparison *k)
{
	static const char stays[] =
		"stays active although it is not in this file (--prune removes it)";
	const struct define_text *d = k->compile->text;

	for (size_t i = 0; i < k->new->n_syncs; i++) {
		const char *name = k->new->syncs[i]->name;
		if (!define_sync_named(d, name))
			line_add(k->plan, LINE_KEPT, of_sync(name), stays);
	}
	for (size_t i = 0; i < k->new->n_connections; i++) {
		const char *name = k->new->connections[i]->name;
		if (d->connections_key && !define_has_connection(d, name))
			line_add(k->plan, LINE_KEPT, of_connection(name),
				 stays);
		else if (!d->connections_key && k->compile->env->prune &&
			 !is_in_a_sync(k->new, k->new->connections[i]->id))
			line_add(
				k->plan, LINE_KEPT, of_connection(name),
				"stays because the file has no `connections` (`connections: {}` removes it)");
	}
}

static void add_gone(struct plan_comparison *k)
{
	for (size_t i = 0; i < k->old->n_syncs; i++) {
		const char *name = k->old->syncs[i]->name;
		if (!lookup_sync_named(k->new, name))
			line_add(
				k->plan, LINE_GONE, of_sync(name),
				"its positions, open conflicts and dead letters are deleted; "
				"rows in the databases are not touched");
	}
	for (size_t i = 0; i < k->old->n_connections; i++) {
		const char *name = k->old->connections[i]->name;
		if (!lookup_connection_named(k->new, name))
			line_add(
				k->plan, LINE_GONE, of_connection(name),
				k->old->connections[i]->has_book
					? "its id map (which API record belongs to which row) is deleted; "
					  "the records are not touched"
					: "changes that it retains for Synod are no longer read");
	}
}

static void add_purge(struct plan_comparison *k)
{
	const struct line_subject what = {"data", "of removed syncs"};

	if (k->compile->env->level < LEVEL_COMPLETE_LOG) {
		line_add(
			k->plan, LINE_FAILED, what,
			"--purge needs cluster feature version %d; upgrade all nodes",
			LEVEL_COMPLETE_LOG);
		return;
	}
	line_add(
		k->plan, LINE_GONE, what,
		"purged from all nodes, also for earlier removals: journals, events, "
		"and the id maps and row inventories of all removed tables; "
		"the change log is deleted up to this revision, "
		"so every sync loses its earlier history");
}

static uint64_t digest_definition(const Synod__Definition__Definition *d,
				  uint64_t seed)
{
	size_t len = synod__definition__definition__get_packed_size(d);
	uint8_t *buf = mem_alloc(len + 1);
	synod__definition__definition__pack(d, buf);
	uint64_t digest = digest64_seed(buf, len, seed);
	free(buf);
	return digest;
}

void plan_compare(struct compile *c)
{
	/* The hash must cover the definition that will be stored. */
	CHECK(c->plan->definition == c->out);
	Synod__Definition__Definition none;
	synod__definition__definition__init(&none);
	struct plan_comparison k = {.plan = c->plan,
				    .compile = c,
				    .old = c->env->current ? c->env->current
							   : &none,
				    .new = c->out};
	for (size_t i = 0; i < k.new->n_connections; i++)
		compare_connection(&k, k.new->connections[i]);
	for (size_t i = 0; i < k.new->n_syncs; i++)
		compare_sync(&k, k.new->syncs[i]);
	compare_scripts(&k);
	add_gone(&k);
	if (c->env->purges)
		add_purge(&k);
	add_kept(&k);
	uint64_t digest = digest_definition(
		k.new, digest_definition(k.old, c->env->purges));
	for (size_t i = 0; i < c->plan->n_creates; i++) {
		const char *sql = c->plan->creates[i].sql;
		digest = digest64_seed(sql, strlen(sql), digest);
	}
	snprintf(c->plan->hash, sizeof c->plan->hash, "%016" PRIx64, digest);
}

/*
 * Returns a line's sort order. Changes come first, then failed checks, excluded
 * tables and warnings. Findings about a server precede those about its tables.
 */
static int rank_of(const struct define_change *c)
{
	bool is_failed = strcmp(c->class_name, "check failed") == 0;
	bool is_left_out = strcmp(c->class_name, "left out") == 0;

	if (c->mark != '!' && !(c->labels & FINDING_LAST))
		return c->mark == '=';
	return 2 +
	       (is_failed     ? 0
		: is_left_out ? 2
			      : 3) +
	       (c->table != NULL || c->labels & FINDING_LAST);
}

void plan_sort(struct define_plan *p)
{
	enum { RANKS = 7 };
	struct define_change *sorted =
		mem_zero(p->n_changes + 1, sizeof(*sorted));
	size_t n = 0;

	for (int turn = 0; turn < RANKS; turn++)
		for (size_t i = 0; i < p->n_changes; i++)
			if (rank_of(&p->changes[i]) == turn)
				sorted[n++] = p->changes[i];
	CHECK(n == p->n_changes);
	free(p->changes);
	p->changes = sorted;
	p->changes_cap = p->n_changes + 1;
}
