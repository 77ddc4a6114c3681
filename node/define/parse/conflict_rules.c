/* Validates `conflicts` as far as that is possible without the tables. */
#include <string.h>

#include "node/config/nearest.h"
#include "node/define/parse/internal.h"

struct check {
	struct define_text *d;
	const struct define_sync *sync;
	struct config_problems *problems;
};

/* -- one rule -------------------------------------------------------------- */

/* A rule that is written as a mapping must specify exactly one rule. */
static void check_count(struct check *c, const struct define_rule *r)
{
	const struct yaml_node *const keys[] = {
		r->last_key,  r->first_key,  r->prefer_key,
		r->merge_key, r->script_key, r->authority_key};
	const struct yaml_node *mapping = r->key->value;
	size_t n = 0;

	if (!mapping || mapping->kind != TREE_MAPPING)
		return;
	for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
		n += keys[i] != NULL;
	/* If the mapping has only unknown keys, those were already reported. */
	if (n > 1 || !mapping->first)
		define_report_conflict(
			c->problems, r->key,
			n > 1 ? "more than one rule is specified"
			      : "no rule is specified",
			"specify exactly one, such as { prefer: CONNECTION }");
}

static void check_script(struct check *c, const struct define_rule *r)
{
	const struct define_text *d = c->d;
	struct config_nearest near;

	if (!r->script || !d->scripts_key)
		return; /* The active definition may have the script. */
	near = config_nearest_init(r->script);
	for (size_t i = 0; i < d->n_scripts; i++) {
		if (strcmp(d->scripts[i].name, r->script) == 0)
			return;
		config_nearest_try(&near, d->scripts[i].name);
	}
	config_problem_add(c->problems, r->script_key->value->place,
			   PROBLEM_REFERENCE, "script '%.64s' is not defined",
			   r->script);
	config_problem_guess(c->problems, near.best,
			     "define it under 'scripts' in this file");
}

static void check_rule(struct check *c, const struct define_rule *r)
{
	if (!r->key)
		return;
	check_count(c, r);
	check_script(c, r);
	if (r->prefer)
		parse_member(c->problems, c->sync, r->prefer,
			     r->prefer_key->value->place);
	if (r->authority)
		parse_member(c->problems, c->sync, r->authority,
			     r->authority_key->value->place);
	if (r->authority_key && !c->sync->is_two_way)
		define_report_conflict(
			c->problems, r->authority_key,
			"an authority is only allowed in bidirectional syncs",
			"a one-way sync replicates only the changes of its source");
}

static void check_row_rule(struct check *c, const struct define_rule *r)
{
	const struct yaml_node *key = r->merge_key    ? r->merge_key
				      : r->script_key ? r->script_key
						      : r->authority_key;

	check_rule(c, r);
	if (key)
		define_report_conflict(
			c->problems, key,
			"this rule applies only to individual fields",
			"put it under 'fields', next to 'default'");
}

/* -- the rules of a sync or a table ---------------------------------------- */

/* is_whole says that conflicts are resolved for whole rows, not by column. */
static void check_conflicts(struct check *c, const struct define_conflicts *k,
			    bool is_whole)
{
	check_row_rule(c, &k->rule);
	for (size_t i = 0; i < k->n_fields; i++) {
		const struct define_rule *r = &k->fields[i];

		check_rule(c, r);
		if (is_whole && !r->authority_key)
			define_report_conflict(
				c->problems, r->key,
				"a field has its own rule, but conflicts are resolved for whole rows",
				"set merge: columns to resolve conflicts field by field");
	}
}

void parse_conflict_rules(struct define_text *d, struct define_sync *s,
			  struct config_problems *problems)
{
	struct check c = {d, s, problems};

	check_conflicts(&c, &s->conflicts, s->conflicts.merge == UNIT_ROWS);
	for (size_t i = 0; i < s->n_tables; i++) {
		const struct define_conflicts *k = &s->tables[i].conflicts;

		check_conflicts(&c, k,
				(k->merge_key ? k : &s->conflicts)->merge ==
					UNIT_ROWS);
	}
}
