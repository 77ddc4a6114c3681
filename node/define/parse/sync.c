/* Validates what involves several settings of a sync: its members, the columns
 * of each field, and the row filters. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/config/nearest.h"
#include "node/define/common/names.h"
#include "node/define/parse/internal.h"
#include "proto/batching.h"
#include "proto/limits.h"

struct check {
	struct define_text *d;
	struct config_problems *problems;
	struct arena *arena;
};

/* -- members --------------------------------------------------------------- */

static void note_members(struct config_problems *problems,
			 const struct define_sync *s, const char *typed)
{
	struct config_nearest near = config_nearest_init(typed);
	char text[256] = "";
	size_t used = 0;
	for (size_t i = 0; i < s->n_members; i++) {
		config_nearest_try(&near, s->members[i].text);
		int n = snprintf(text + used, sizeof text - used, "%s%s",
				 i > 0 ? ", " : "", s->members[i].text);
		if (n > 0 && (size_t)n < sizeof text - used)
			used += (size_t)n;
	}
	config_problem_guess(problems, near.best,
			     "the connections of this sync are: %s", text);
}

void parse_member(struct config_problems *problems, const struct define_sync *s,
		  const char *name, struct config_place place)
{
	if (s->n_members == 0 || define_is_member(s, name))
		return;
	config_problem_add(problems, place, PROBLEM_REFERENCE,
			   "'%.64s' is not a connection of sync '%.64s'", name,
			   s->name);
	note_members(problems, s, name);
}

/*
 * Reports an undefined connection. A file without `connections` uses those of
 * the active definition, which the resolve stage checks.
 */
static void check_known(struct check *c, const struct define_name *name)
{
	struct define_text *d = c->d;
	struct config_nearest near = config_nearest_init(name->text);
	if (!d->connections_key || d->is_diff)
		return;
	for (size_t i = 0; i < d->n_connections; i++) {
		if (strcmp(d->connections[i].name, name->text) == 0)
			return;
		config_nearest_try(&near, d->connections[i].name);
	}
	config_problem_add(c->problems, name->node->place, PROBLEM_REFERENCE,
			   "connection '%.64s' is not defined in this file",
			   name->text);
	config_problem_guess(
		c->problems, near.best,
		"define it under 'connections' in this file; "
		"a file with 'connections' must list every connection that it uses, "
		"even one that the cluster already has");
}

static void add_member(struct check *c, struct define_sync *s,
		       struct define_name name)
{
	if (!name.text)
		return; /* it was reported */
	if (define_is_member(s, name.text)) {
		config_problem_add(
			c->problems, name.node->place, PROBLEM_CONFLICT,
			"'%.64s' is listed twice; remove one of them",
			name.text);
		return;
	}
	check_known(c, &name);
	CHECK(s->n_members < s->n_between + s->n_to + 1);
	s->members[s->n_members++] = name;
}

static void check_members(struct check *c, struct define_sync *s)
{
	size_t n = s->n_between + s->n_to + 1;
	s->members = arena_alloc(c->arena, n * sizeof(s->members[0]));
	s->is_two_way = s->between_key != NULL;
	if (s->between_key && (s->from_key || s->to_key)) {
		const struct yaml_node *other =
			s->from_key ? s->from_key : s->to_key;
		config_problem_add(c->problems, other->place, PROBLEM_CONFLICT,
				   "'between' and '%s' cannot be used together",
				   other->text);
		config_problem_note(c->problems,
				    "bidirectional: between: [a, b]; one-way: "
				    "from: a and to: b");
	} else if (!s->between_key && (!s->from_key || !s->to_key)) {
		config_problem_add(
			c->problems, s->key->place, PROBLEM_MISSING_KEY,
			"sync '%.64s' does not specify its connections",
			s->name);
		config_problem_note(c->problems,
				    "bidirectional: between: [a, b]; one-way: "
				    "from: a and to: b");
	}
	for (size_t i = 0; i < s->n_between; i++)
		add_member(c, s, s->between[i]);
	if (s->is_two_way)
		return;
	if (c->d->is_diff && s->from && s->n_to == 1 && s->to[0].text &&
	    strcmp(s->from, s->to[0].text) == 0) {
		s->only_connection = s->from;
		s->from = "from";
		s->to[0].text = "to";
	}
	if (s->from)
		add_member(c, s,
			   (struct define_name){s->from, s->from_key->value});
	for (size_t i = 0; i < s->n_to; i++)
		add_member(c, s, s->to[i]);
}

/* -- tables ---------------------------------------------------------------- */

/*
 * Reports a key that looks like a misspelled setting, and returns true if so.
 */
static bool is_misspelled(struct check *c, const struct define_sync *s,
			  const struct yaml_node *key, bool is_field)
{
	struct config_nearest near = config_nearest_init(key->text);

	if (s->n_members == 0 || define_is_member(s, key->text))
		return false;
	for (size_t i = 0; i < s->n_members; i++)
		config_nearest_try(&near, s->members[i].text);
	for (const struct config_field *f = parse_entry_settings(is_field);
	     f->name; f++)
		if (f->name[0] && f->kind != FIELD_OTHERS)
			config_nearest_try_key(&near, f->name);
	if (!near.best || define_is_member(s, near.best))
		return false;
	config_problem_add(c->problems, key->place, PROBLEM_REFERENCE,
			   "unknown key '%.64s'", key->text);
	config_problem_note(c->problems, "did you mean '%s'?", near.best);
	return true;
}

/* Checks that each key names a member of the sync and has a scalar value. */
static void check_sides(struct check *c, const struct define_sync *s,
			const struct config_others *sides, bool is_field)
{
	for (size_t i = 0; i < sides->n; i++) {
		const struct yaml_node *key = sides->keys[i];
		if (is_field && define_is_mapping(s, key->text)) {
			parse_mapping_key(c->problems, s, key);
			continue;
		}
		if (is_misspelled(c, s, key, is_field))
			continue;
		parse_member(c->problems, s, key->text, key->place);
		parse_key_value(c->problems, key);
	}
}

/*
 * A field must name a column for every side, or for exactly one. The latter
 * form excludes that column from the sync.
 */
static void check_field(struct check *c, const struct define_sync *s,
			const struct define_field *f)
{
	size_t n = 0;
	if (define_constant(s, f)) {
		parse_constant_field(c->problems, s, f);
		return;
	}
	check_sides(c, s, &f->sides, true);
	parse_references(c->problems, s, f);
	if (f->column || !f->node || f->node->kind != TREE_MAPPING)
		return;
	for (size_t i = 0; i < s->n_members; i++)
		n += define_column(f, s->members[i].text, NULL) != NULL;
	if (n == 1 || n == s->n_members || s->n_members < 2)
		return;
	config_problem_add(
		c->problems, f->node->place, PROBLEM_MISSING_KEY,
		"the field names a column for only %zu of the %zu sides", n,
		s->n_members);
	config_problem_note(c->problems,
			    "name its column for each connection of the sync");
}

static void check_condition(struct check *c, struct define_where *w,
			    const struct yaml_node *key)
{
	const struct yaml_node *node = parse_key_value(c->problems, key);
	struct define_condition *out = &w->conditions[w->n_conditions];
	struct err e = {0};
	struct where_text where;
	if (!node)
		return;
	*out = (struct define_condition){.connection = key->text, .node = node};
	w->n_conditions++;
	if (parse_filter_expression(c->problems, node)) {
		out->is_script = true;
		return;
	}
	int rc = where_parse(node->text, c->arena, &where, &e);
	out->list = where.list;
	out->n = where.n;
	if (!rc)
		return;
	struct config_place place = define_place(node, where.end);
	if (where.has_subquery) {
		config_problem_add(
			c->problems, place, PROBLEM_BAD_VALUE,
			"a condition applies to a single row and cannot contain a subquery");
		config_problem_note(
			c->problems,
			"add the column to filter on to this table, such as a store id on each order line");
		return;
	}
	config_problem_add(c->problems, place, PROBLEM_BAD_VALUE,
			   "could not parse the condition: %.200s", e.text);
	config_problem_note(
		c->problems,
		"write comparisons such as country = 'DE' and total >= 100");
}

static void check_where(struct check *c, const struct define_sync *s,
			struct define_where *w)
{
	if (!w->key || w->sides.n == 0)
		return;
	w->conditions =
		arena_alloc(c->arena, w->sides.n * sizeof(w->conditions[0]));
	for (size_t i = 0; i < w->sides.n; i++) {
		const struct yaml_node *key = w->sides.keys[i];
		parse_member(c->problems, s, key->text, key->place);
		check_condition(c, w, key);
	}
}

/*
 * Determines whether the entry is a pattern. It must be one on all sides or on
 * none, because one table cannot be paired with many.
 */
static void check_pattern(struct check *c, const struct define_sync *s,
			  struct define_table *t)
{
	size_t n = 0;

	t->is_all = define_is_all(t->table, t->node);
	/* In a topic or file name, the source interprets `*` itself. */
	for (size_t i = define_is_source_schemaless(c->d, s); i < s->n_members;
	     i++) {
		const char *name =
			define_table_name(t, s->members[i].text, NULL);
		n += name && names_is_pattern(name);
	}
	t->is_pattern = t->is_all || n > 0;
	if (n == 0 || n + define_is_source_schemaless(c->d, s) == s->n_members)
		return;
	define_report_conflict(
		c->problems, t->node,
		"a pattern on one side cannot be paired with a name on another",
		"use * on every side; it must match the same text on each");
}

static void check_except(struct check *c, const struct define_sync *s)
{
	if (!s->except_key || define_has_pattern(s))
		return;
	define_report_conflict(
		c->problems, s->except_key,
		"'except' requires 'tables: all' or a pattern",
		"'tables' lists each table, so remove the table from that list instead");
}

static void check_table(struct check *c, const struct define_sync *s,
			struct define_table *t)
{
	check_sides(c, s, &t->sides, false);
	check_pattern(c, s, t);
	parse_declared_types(t, define_has_documents(c->d, s), c->problems);
	for (size_t i = 0; i < s->n_members; i++) {
		const char *name = s->members[i].text;
		if (t->node->kind != TREE_MAPPING ||
		    define_table_name(t, name, NULL))
			continue;
		config_problem_add(
			c->problems, t->node->place, PROBLEM_MISSING_KEY,
			"the table has no name on connection '%.64s'", name);
		if (parse_is_setting(name) && !parse_is_newer_setting(name))
			config_problem_note(
				c->problems,
				"'%.64s' is also the name of a setting; "
				"write table: NAME, or rename the connection",
				name);
		else
			config_problem_note(
				c->problems,
				"add %.64s: NAME, or table: NAME if the name is the same on all sides",
				name);
	}
	for (size_t i = 0; i < t->n_fields; i++) {
		struct define_field *f = &t->fields[i];
		f->is_all = define_is_all(f->column, f->node);
		check_field(c, s, f);
	}
	for (size_t i = 0; i < t->n_keys; i++)
		check_field(c, s, &t->keys[i]);
	check_where(c, s, &t->where);
	check_where(c, s, &t->holds);
	parse_holds(c->problems, s, &t->holds);
}

static void check_script(struct check *c, const struct define_script *s)
{
	const struct yaml_node *node = s->key ? s->key->value : NULL;
	const struct script_source source = {.name = s->name,
					     .text = s->text,
					     .parameters =
						     SCRIPT_RESOLVE_PARAMETERS,
					     .is_body = true};
	if (s->text && node && node->kind == TREE_TEXT)
		parse_expression(c->problems, node, &source);
}

/* Returns true if the key is there and has a valid window. */
static bool read_window(struct check *c, const struct yaml_node *key,
			const char *text, Synod__Definition__Batching *out)
{
	if (!key)
		return false;
	if (text && batching_parse_window(text, out))
		return true;
	config_problem_add(
		c->problems, key->place, PROBLEM_CONFLICT,
		"'%s' must be two different times of day in UTC, such as 22:00-06:00",
		key->text);
	return false;
}

static bool do_windows_overlap(const Synod__Definition__Batching *a,
			       const Synod__Definition__Batching *b)
{
	const int64_t us_per_s = INT64_C(1000000);

	return batching_is_open(a, b->window_start_s * us_per_s) ||
	       batching_is_open(b, a->window_start_s * us_per_s);
}

static void check_windows(struct check *c, const struct define_sync *s)
{
	const struct define_reconcile *r = &s->reconcile;
	Synod__Definition__Batching batch = SYNOD__DEFINITION__BATCHING__INIT;
	Synod__Definition__Batching scan = SYNOD__DEFINITION__BATCHING__INIT;
	const bool has_batch_window =
		s->batch_window &&
		read_window(c, s->batch_window_key, s->batch_window, &batch);

	if (read_window(c, r->window_key, r->window, &scan) &&
	    has_batch_window && !r->is_off &&
	    !do_windows_overlap(&scan, &batch))
		config_problem_add(
			c->problems, r->window_key->place, PROBLEM_CONFLICT,
			"'window' does not overlap 'batch_window', so no table would be verified; "
			"change one of them");
}

static void check_sync(struct check *c, struct define_sync *s)
{
	check_members(c, s);
	for (size_t i = 0; i < s->n_tables; i++)
		check_table(c, s, &s->tables[i]);
	check_except(c, s);
	parse_conflict_rules(c->d, s, c->problems);
	parse_quality_rules(s, c->problems);
	parse_deletes(s, c->problems);
	parse_sync_flags(s, c->problems);
	parse_breaker(s, c->problems);
	check_windows(c, s);
	if (s->initial.authority)
		parse_member(c->problems, s, s->initial.authority,
			     s->initial.authority_key->value->place);
	parse_schema_mode(s, c->problems);
}

/* -- tables that several syncs have ---------------------------------------- */

struct written {
	struct declared_table_use use;
	struct config_place place;
};

static int compare_tables(const struct written *x, const struct written *y)
{
	int order = strcmp(x->use.connection, y->use.connection);

	return order ? order : strcmp(x->use.table, y->use.table);
}

static int compare_uses(const void *a, const void *b)
{
	const struct written *x = a;
	const struct written *y = b;
	int order = compare_tables(x, y);
	if (order != 0)
		return order;
	return config_place_is_before(x->place, y->place) ? -1 : 1;
}

static size_t gather_uses(struct check *c, struct written *out)
{
	size_t n = 0;
	for (size_t i = 0; i < c->d->n_syncs; i++) {
		const struct define_sync *s = &c->d->syncs[i];
		for (size_t j = 0; j < s->n_tables * s->n_members; j++) {
			const struct define_table *t =
				&s->tables[j / s->n_members];
			size_t side = j % s->n_members;
			const struct yaml_node *node;
			if (t->is_pattern ||
			    !define_table_name(t, s->members[side].text, &node))
				continue;
			if (out)
				out[n] = (struct written){
					use_of_text(s, t, side, c->arena),
					node->place};
			n++;
		}
	}
	return n;
}

static void check_uses(struct check *c)
{
	size_t n = gather_uses(c, NULL), first = 0;
	if (n == 0)
		return;
	struct written *uses = mem_zero(n, sizeof *uses);
	gather_uses(c, uses);
	qsort(uses, n, sizeof *uses, compare_uses);
	for (size_t i = 1; i < n; i++) {
		if (compare_tables(&uses[first], &uses[i]) != 0)
			first = i;
		for (size_t j = first; j < i; j++)
			if (!use_check(c->problems, &uses[j].use,
				       uses[j].place.line, &uses[i].use,
				       uses[i].place))
				break;
	}
	free(uses);
}

/* Returns false if the definition has too many tables or tasks. */
static bool check_limits(struct check *c)
{
	size_t n_tables = 0;
	size_t n_tasks = c->d->n_connections;
	for (size_t i = 0; i < c->d->n_syncs; i++) {
		n_tables += c->d->syncs[i].n_tables;
		n_tasks += c->d->syncs[i].n_members;
	}
	if (n_tables > LIMIT_TABLES)
		config_problem_add(
			c->problems, (struct config_place){0}, PROBLEM_LIMIT,
			"the definition has %zu tables; the limit is %d; "
			"remove some, or use a second cluster",
			n_tables, LIMIT_TABLES);
	if (n_tasks > LIMIT_TASKS)
		config_problem_add(
			c->problems, (struct config_place){0}, PROBLEM_LIMIT,
			"the definition needs %zu tasks; the limit is %d; "
			"use fewer syncs or connections",
			n_tasks, LIMIT_TASKS);
	return n_tables <= LIMIT_TABLES && n_tasks <= LIMIT_TASKS;
}

void parse_validate(struct define_text *d, connector_list kinds,
		    struct config_problems *problems)
{
	struct check c = {d, problems, &d->settings.arena};

	parse_connection_options(d, kinds, problems);
	for (size_t i = 0; i < d->n_scripts; i++)
		check_script(&c, &d->scripts[i]);
	for (size_t i = 0; i < d->n_syncs; i++)
		check_sync(&c, &d->syncs[i]);
	if (check_limits(&c) && !d->is_diff)
		check_uses(&c);
}
