/* Resolves the conflict rules of a sync, and the overrides of its tables and
 * fields. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "node/config/nearest.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* -- one rule -------------------------------------------------------------- */

/* resolve_used_connections() has verified that the connection exists. */
static uint32_t id_of(struct compile *c, const char *connection)
{
	return compile_connection(c, connection)->definition->id;
}

static void put_rule(struct compile *c, const struct define_rule *r,
		     Synod__Definition__Policy *out)
{
	static const Synod__Definition__Policy__Rule words[] = {
		[WORD_LAST] = SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS,
		[WORD_FIRST] =
			SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS,
		[WORD_QUEUE] = SYNOD__DEFINITION__POLICY__RULE__QUEUE,
	};
	static const Synod__Definition__Policy__Rule merges[] = {
		[MERGE_ADD_DELTAS] =
			SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS,
		[MERGE_UNION] = SYNOD__DEFINITION__POLICY__RULE__UNION,
		[MERGE_MIN] = SYNOD__DEFINITION__POLICY__RULE__MIN,
		[MERGE_MAX] = SYNOD__DEFINITION__POLICY__RULE__MAX,
		[MERGE_LONGEST] = SYNOD__DEFINITION__POLICY__RULE__LONGEST,
	};
	const char *by = r->last_by ? r->last_by : r->first_by;

	out->rule = words[r->first_by ? WORD_FIRST : r->word];
	out->by = lend(by);
	if (r->prefer) {
		out->rule = SYNOD__DEFINITION__POLICY__RULE__PREFER;
		out->prefer_id = id_of(c, r->prefer);
	} else if (r->merge_key) {
		out->rule = merges[r->merge];
	} else if (r->script) {
		out->rule = SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
		out->script = lend(r->script);
	}
}

/* -- rows ------------------------------------------------------------------ */

static Synod__Definition__Policy *make_policy(struct compile *c)
{
	Synod__Definition__Policy *out = arena_alloc(c->arena, sizeof *out);

	synod__definition__policy__init(out);
	return out;
}

Synod__Definition__Policy *resolve_policy(struct compile *c,
					  const struct define_conflicts *k,
					  const struct define_conflicts *over)
{
	Synod__Definition__Policy *out = make_policy(c);
	bool has_rule = over && over->rule.key;
	bool has_merge = over && over->merge_key;
	bool has_delete = over && over->delete_vs_update_key;
	bool has_key = over && over->key_vs_update_key;

	put_rule(c, has_rule ? &over->rule : &k->rule, out);
	out->is_whole = (has_merge ? over : k)->merge == UNIT_ROWS;
	out->delete_vs_update =
		(Synod__Definition__Policy__DeleteRule)(has_delete ? over : k)
			->delete_vs_update;
	out->key_vs_update =
		(Synod__Definition__Policy__DeleteRule)(has_key ? over : k)
			->key_vs_update;
	return out;
}

static bool has_own_policy(const struct define_conflicts *k)
{
	return k->rule.key || k->merge_key || k->delete_vs_update_key ||
	       k->key_vs_update_key;
}

/* -- fields ---------------------------------------------------------------- */

/* The table whose rules are being resolved. */
struct work {
	struct compile *c;
	const struct define_sync *sync;
	Synod__Definition__Table *table;
	bool is_bad;
};

Synod__Definition__Field *resolve_rule_field(const Synod__Definition__Table *t,
					     const char *name)
{
	size_t field = lookup_rule_field(t, name);

	/* Another side than the first may have been migrated first. */
	for (size_t i = 0; field == SIZE_MAX && i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *c =
				t->sides[i]->altered[j];

			if (c->field && c->n_formers &&
			    strcmp(c->name, name) == 0)
				field = c->field - 1;
		}
	return field == SIZE_MAX ? NULL : t->fields[field];
}

void resolve_report_field(struct compile *c, struct config_place place,
			  const char *name, const Synod__Definition__Table *t)
{
	struct config_nearest near = config_nearest_init(name);

	for (size_t i = 0; i < t->n_fields; i++)
		config_nearest_try(&near, t->fields[i]->name);
	config_problem_add(c->problems, place, PROBLEM_REFERENCE,
			   "'%.64s' is not a field of '%.100s'", name, t->name);
	config_problem_guess(
		c->problems, near.best,
		"a field is named after its column on the first side and must be synced");
}

static void report_field(struct work *w, struct config_place place,
			 const char *name)
{
	resolve_report_field(w->c, place, name, w->table);
	w->is_bad = true;
}

/* Returns the node that names the field by which the rule orders versions. */
static const struct yaml_node *by_node(const struct define_rule *r)
{
	const struct yaml_node *key = r->last_key ? r->last_key : r->first_key;

	return key ? key->value : NULL;
}

/* Checks that the rule fits its field. f is NULL for a row rule. */
static void check_rule(struct work *w, const struct define_rule *r,
		       const Synod__Definition__Policy *p,
		       const Synod__Definition__Field *f)
{
	const char *why = definition_rule_refused(p, w->table, f);
	const struct yaml_node *by = by_node(r);

	if (f && p->rule == SYNOD__DEFINITION__POLICY__RULE__UNION &&
	    strcmp(f->native, MERGE_TAGGED) == 0 &&
	    w->c->env->level < LEVEL_OBJECTS)
		why = "the rule requires all nodes to be upgraded";
	if (!why)
		return;
	if (by && p->by[0] && !resolve_rule_field(w->table, p->by)) {
		report_field(w, by->place, p->by);
		return;
	}
	config_problem_add(w->c->problems, r->key->value->place, PROBLEM_TYPES,
			   "rule %s cannot be used with '%.64s' of '%.100s'",
			   policy_rule_name(p->rule), f ? f->name : p->by,
			   w->table->name);
	config_problem_note(w->c->problems, "%s", why);
	w->is_bad = true;
}

/* A file without `scripts` uses those of the active definition. */
static bool check_script(struct compile *c, const struct define_rule *r)
{
	if (!r->script || c->text->scripts_key ||
	    lookup_script(c->env->current, r->script))
		return true;
	config_problem_add(c->problems, r->script_key->value->place,
			   PROBLEM_REFERENCE, "script '%.64s' is not defined",
			   r->script);
	config_problem_note(c->problems, "define it under 'scripts'");
	return false;
}

static void take_field_rule(struct work *w, const struct define_rule *r,
			    Synod__Definition__Field *f)
{
	if (!check_script(w->c, r))
		w->is_bad = true;
	if (r->authority) {
		f->authority_id = id_of(w->c, r->authority);
		if (!f->is_key)
			return;
		config_problem_add(
			w->c->problems, r->key->place, PROBLEM_KEY,
			"'%.64s' is part of the key and cannot have an authority",
			f->name);
		config_problem_note(
			w->c->problems,
			"a different key identifies a different row; remove this rule");
		w->is_bad = true;
		return;
	}
	f->policy = make_policy(w->c);
	put_rule(w->c, r, f->policy);
	check_rule(w, r, f->policy, f);
}

static bool has_field_rule(const struct work *w,
			   const struct define_conflicts *k,
			   const Synod__Definition__Field *f)
{
	for (size_t i = 0; i < k->n_fields; i++)
		if (resolve_rule_field(w->table, k->fields[i].name) == f)
			return true;
	return false;
}

/*
 * Applies the field rules. The table's rules take precedence over the sync's,
 * which apply to every table that has the field.
 */
static void take_field_rules(struct work *w, const struct define_conflicts *own,
			     bool is_whole)
{
	const struct define_conflicts *all = &w->sync->conflicts;

	for (size_t i = 0; i < own->n_fields; i++) {
		const struct define_rule *r = &own->fields[i];
		Synod__Definition__Field *f =
			resolve_rule_field(w->table, r->name);

		if (f)
			take_field_rule(w, r, f);
		else
			report_field(w, r->key->place, r->name);
	}
	for (size_t i = 0; i < all->n_fields; i++) {
		const struct define_rule *r = &all->fields[i];
		Synod__Definition__Field *f =
			resolve_rule_field(w->table, r->name);

		if (f && !has_field_rule(w, own, f) &&
		    (!is_whole || r->authority))
			take_field_rule(w, r, f);
	}
}

/* -- optimistic locks ------------------------------------------------------ */
/* Is the old value of each update known? Merging increments requires it. */
static bool is_counted(const struct work *w)
{
	if (resolve_keeps_base(w->c, w->sync))
		return true;
	for (size_t i = 0; i < w->table->n_sides; i++)
		if (!w->table->sides[i]->tells_before)
			return false;
	return w->table->n_sides > 0;
}

/*
 * Gives version columns for optimistic locking the rule add-deltas. If two
 * sides both go from 1 to 2 and the merged row had 2, an application that read
 * the row before the merge would pass its version check and overwrite the other
 * side's change.
 */
static void count_locks(struct work *w)
{
	Synod__Definition__Policy rule;

	synod__definition__policy__init(&rule);
	rule.rule = SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
	for (size_t i = 0; i < w->table->n_fields && is_counted(w); i++) {
		Synod__Definition__Field *f = w->table->fields[i];

		if (f->policy || f->authority_id || f->is_retired ||
		    !(connector_is_lock_name(f->name) ||
		      (f->n_aliases &&
		       connector_is_lock_name(f->aliases[0]))) ||
		    definition_rule_refused(&rule, w->table, f))
			continue;
		f->policy = make_policy(w->c);
		f->policy->rule = rule.rule;
	}
}

/* -- lists of references --------------------------------------------------- */
/* The side's `fields` in the description of its API, or NULL. */
static const struct connector_tree *
described_fields(struct compile *c, const Synod__Definition__Side *side)
{
	const Synod__Definition__Connection *k =
		compile_connection_of(c, side->connection_id)->definition;
	struct connector_tree all = {.name = "", .text = ""};

	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, "tables") == 0 &&
		    connector_tree_read(&all,
					bytes_of_text(k->options[i]->value),
					c->arena))
			return connector_tree_at(
				connector_tree_at(&all, side->table), "fields");
	return NULL;
}

static void unite_lists_of(struct work *w, const Synod__Definition__Side *side)
{
	const struct connector_tree *fields = described_fields(w->c, side);
	Synod__Definition__Policy rule;

	synod__definition__policy__init(&rule);
	rule.rule = SYNOD__DEFINITION__POLICY__RULE__UNION;
	for (size_t i = 0; fields && i < side->n_columns; i++) {
		Synod__Definition__Field *f = w->table->fields[i];
		const struct connector_tree *field =
			connector_tree_at(fields, side->columns[i]);
		const struct connector_tree *many =
			connector_tree_at(field, "many");
		const struct connector_tree *writes =
			connector_tree_at(field, "write");

		if (many && strcmp(many->text, "true") == 0 &&
		    (!writes || strcmp(writes->text, "always") == 0) &&
		    !f->policy && !f->authority_id &&
		    !definition_rule_refused(&rule, w->table, f))
			f->policy = arena_copy(w->c->arena, &rule, sizeof rule);
	}
}

/* Concurrent additions to a list do not contradict each other. Syncs of earlier
 * releases keep their rule. */
static void unite_lists(struct work *w)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(w->c->env->current, w->sync->name);

	if (!w->sync->is_two_way || w->c->env->level < LEVEL_COMPLETE_LOG ||
	    (old && !old->created_level) || !is_counted(w))
		return;
	for (size_t i = 0; i < w->table->n_sides; i++)
		unite_lists_of(w, w->table->sides[i]);
}

bool resolve_conflict_rules(struct compile *c, const struct define_sync *s,
			    const struct define_table *text,
			    Synod__Definition__Table *t)
{
	struct work w = {.c = c, .sync = s, .table = t};
	const struct define_conflicts *own = &text->conflicts;
	Synod__Definition__Policy *p = resolve_policy(c, &s->conflicts, own);

	if (has_own_policy(own))
		t->policy = p;
	check_rule(&w, own->rule.key ? &own->rule : &s->conflicts.rule, p,
		   NULL);
	take_field_rules(&w, own, p->is_whole);
	if (!p->is_whole) {
		count_locks(&w);
		unite_lists(&w);
	}
	return !w.is_bad;
}

/* -- unused rules ---------------------------------------------------------- */

/* Does any table of the sync have this field, even a retired one? */
static bool has_field(const Synod__Definition__Sync *s, const char *name)
{
	for (size_t i = 0; i < s->n_tables; i++)
		if (resolve_rule_field(s->tables[i], name))
			return true;
	for (size_t i = 0; i < s->n_tables; i++)
		for (size_t j = 0; j < s->tables[i]->n_fields; j++)
			if (strcmp(s->tables[i]->fields[j]->name, name) == 0)
				return true;
	return false;
}

void resolve_report_unused_rules(struct compile *c, const struct define_sync *s,
				 const Synod__Definition__Sync *out)
{
	/* A table that failed or has yet to be created may have the field. */
	if (out->n_tables < s->n_tables || c->n_missing > 0)
		return;
	for (size_t i = 0; i < s->conflicts.n_fields; i++) {
		const struct define_rule *r = &s->conflicts.fields[i];
		struct config_nearest near = config_nearest_init(r->name);

		/* An undefined script excludes every table with the field. */
		if (has_field(out, r->name) || !check_script(c, r))
			continue;
		for (size_t j = 0; j < out->n_tables; j++)
			for (size_t k = 0; k < out->tables[j]->n_fields; k++)
				config_nearest_try(
					&near, out->tables[j]->fields[k]->name);
		config_problem_add(
			c->problems, r->key->place, PROBLEM_REFERENCE,
			"no table of sync '%.64s' has a field '%.64s'", s->name,
			r->name);
		if (out->n_left_out > 0)
			config_problem_guess(c->problems, near.best,
					     "%.64s is excluded: %.200s",
					     out->left_out[0]->table,
					     out->left_out[0]->why);
		else
			config_problem_guess(
				c->problems, near.best,
				"a field is named after its column on the first side");
	}
}

/* -- scripts --------------------------------------------------------------- */

static bool is_asked_in(const Synod__Definition__Sync *s, const char *script)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];

		for (size_t j = 0; j < t->n_fields; j++)
			if (t->fields[j]->policy &&
			    strcmp(t->fields[j]->policy->script, script) == 0)
				return true;
	}
	return false;
}

static bool is_script_asked(const Synod__Definition__Definition *d,
			    const char *script)
{
	for (size_t i = 0; i < d->n_syncs; i++)
		if (is_asked_in(d->syncs[i], script))
			return true;
	return false;
}

static bool is_script_written(const struct define_text *d, const char *script)
{
	for (size_t i = 0; i < d->n_scripts; i++)
		if (strcmp(d->scripts[i].name, script) == 0)
			return true;
	return false;
}

static int by_name(const void *a, const void *b)
{
	const Synod__Definition__Script *x =
		*(Synod__Definition__Script *const *)a;
	const Synod__Definition__Script *y =
		*(Synod__Definition__Script *const *)b;

	return strcmp(x->name, y->name);
}

void resolve_scripts(struct compile *c)
{
	const struct define_text *d = c->text;
	const Synod__Definition__Definition *old = c->env->current;
	Synod__Definition__Definition *out = c->out;
	size_t n = d->n_scripts + (old ? old->n_scripts : 0);

	out->scripts = arena_alloc(c->arena, (n + 1) * sizeof out->scripts[0]);
	for (size_t i = 0; i < d->n_scripts; i++) {
		Synod__Definition__Script *s = arena_alloc(c->arena, sizeof *s);

		synod__definition__script__init(s);
		s->name = lend(d->scripts[i].name);
		s->text = lend(d->scripts[i].text);
		out->scripts[out->n_scripts++] = s;
	}
	for (size_t i = 0; old && i < old->n_scripts; i++)
		if (!is_script_written(d, old->scripts[i]->name) &&
		    is_script_asked(out, old->scripts[i]->name))
			out->scripts[out->n_scripts++] = old->scripts[i];
	if (out->n_scripts > 1)
		qsort(out->scripts, out->n_scripts, sizeof out->scripts[0],
		      by_name);
}
