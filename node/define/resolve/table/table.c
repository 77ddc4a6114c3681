/* Runs the steps that resolve one table (see table.h). */
#include "node/define/resolve/table/table.h"

#include <stdarg.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/shell.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/config/nearest.h"
#include "node/define/common/lend.h"
#include "proto/level.h"
#include "proto/lookup.h"

void table_report(struct table_work *w, struct config_place place,
		  enum problem_code code, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	config_problem_vadd(w->c->problems, place, code, fmt, args);
	va_end(args);
	w->is_bad = true;
}

/* -- the sides ------------------------------------------------------------- */

/* Does a source have the table, so that it could be created from that? */
static bool is_elsewhere(const struct table_work *w)
{
	for (size_t i = 0; i < w->n_sides; i++)
		if (w->sides[i].schema.table && (w->sync->is_two_way || i == 0))
			return true;
	return false;
}

static void report_table(struct table_work *w, const struct table_side *s,
			 const char *table)
{
	struct compile *c = w->c;
	struct config_nearest near = config_nearest_init(table);
	if (!compile_fetch_names(c, s->connection)) {
		w->is_bad = true;
		return;
	}
	for (size_t i = 0; i < s->connection->n_names; i++) {
		const char *name = s->connection->names[i];
		const char *dot = strrchr(name, '.');
		config_nearest_try(&near, name);
		if (dot && !strchr(table, '.'))
			config_nearest_try(&near, dot + 1);
	}
	table_report(w, s->node->place, PROBLEM_REFERENCE,
		     "table '%.64s' does not exist on '%.64s'", table, s->name);
	if (s->connection->connector->discover &&
	    !s->connection->connector->traits.has_documents) {
		config_problem_note(
			c->problems,
			"%s%s%sto get the YAML that declares an object of the API: synodctl connection schema %s %s",
			near.best ? "did you mean '" : "",
			near.best ? near.best : "", near.best ? "'? " : "",
			s->name, SHELL_Q(table));
		return;
	}
	config_problem_guess(
		c->problems, near.best,
		"to list the tables: synodctl connection schema %s%s", s->name,
		is_elsewhere(w) ? "; use --create to create it" : "");
}

static const Synod__Definition__Table *find_active(const struct table_work *w)
{
	return lookup_table_named(
		lookup_sync_named(w->c->env->current, w->sync->name),
		w->sides[0].schema.table);
}

/* The source's column that has this name, or had it before a migration. */
static const struct connector_column *find_renamed(const struct table_work *w,
						   const char *name)
{
	const struct connector_schema *schema = &w->sides[0].schema;
	const struct connector_column *c = resolve_find_column(schema, name);
	const Synod__Definition__Table *was = find_active(w);

	for (size_t i = 0; !c && was && i < was->sides[0]->n_altered; i++)
		if (reshape_was_called(was->sides[0]->altered[i], name))
			c = resolve_find_column(
				schema, was->sides[0]->altered[i]->name);
	return c;
}

/* Older releases accepted a name that differs only in case, and ignored it. */
static bool keeps_source_name(const struct table_work *w, const char *from,
			      const char *to)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(w->c->env->current, w->sync->name);

	return old && !old->created_level && strcasecmp(from, to) == 0;
}

/* Gives the columns the names that `key` and `fields` have for this side. */
static void rename_like(struct table_work *w, struct table_side *s)
{
	const struct define_table *t = w->text;
	const struct table_side *source = w->sides;
	struct connector_column *columns = s->schema.columns;

	for (size_t i = 0; i < t->n_keys + t->n_fields; i++) {
		const struct define_field *f =
			i < t->n_keys ? &t->keys[i] : &t->fields[i - t->n_keys];

		if (f->is_all || define_constant(w->sync, f))
			continue;
		const char *from = define_column(f, source->name, NULL);
		const char *to = define_column(f, s->name, NULL);

		if (!from || !to || !to[0] || strcmp(from, to) == 0)
			continue;
		const struct connector_column *c = find_renamed(w, from);

		if (c && !keeps_source_name(w, c->name, to))
			columns[c - source->schema.columns].name = to;
	}
	/* A renamed column hides the source's column of that name. */
	for (size_t i = 0; i < s->schema.n; i++)
		for (size_t j = 0;
		     columns[i].name != source->schema.columns[i].name &&
		     j < s->schema.n;
		     j++)
			if (columns[j].name == source->schema.columns[j].name &&
			    strcmp(columns[j].name, columns[i].name) == 0)
				columns[j].name =
					line_format(w->c->plan, "%s (hidden)",
						    columns[j].name);
}

/* Describes a side whose columns are those of the source. */
static void describe_like(struct table_work *w, struct table_side *s,
			  const char *table)
{
	bool wants_history = s->schema.wants_history;

	if (s == w->sides || w->sync->is_two_way) {
		table_report(w, s->node->place, PROBLEM_CONFLICT,
			     "table '%.64s' of '%.64s' has no rows to read",
			     table, s->name);
		config_problem_note(
			w->c->problems,
			"it is write-only and can only be listed in 'to'");
		return;
	}
	/* The source's problem is reported for the source. */
	if (!w->sides[0].is_described)
		return;
	s->schema =
		connector_schema_like(&w->sides[0].schema, table, w->c->arena);
	s->schema.wants_history = wants_history;
	s->is_like = true;
	if (s->connection->connector->traits.replaces_rows &&
	    w->c->env->level >= LEVEL_COMPLETE_LOG)
		rename_like(w, s);
	s->is_described = table_take_constants(w, (size_t)(s - w->sides));
}

/*
 * An event target treats a name that differs from the source's as a topic name.
 * If the file has the same name for both, use the source's canonical one.
 */
static const char *name_like(const struct table_work *w,
			     const struct table_side *s, const char *table)
{
	const char *written =
		define_table_name(w->text, w->sides[0].name, NULL);

	return s->connection->connector->traits.wants_events &&
			       w->sides[0].is_described && written &&
			       strcmp(written, table) == 0
		       ? w->sides[0].schema.table
		       : table;
}

static bool is_to_be_altered(const struct table_work *w,
			     const struct table_side *s)
{
	return define_evolves_schema(w->sync) &&
	       (w->sync->is_two_way || s > w->sides);
}

/*
 * Can the side be described without contacting it while tables join its sync?
 */
static bool is_like_source(const struct table_work *w,
			   const struct table_side *s)
{
	const struct connector *k = s->connection->connector;

	return w->c->only_sync && s > w->sides && k &&
	       k->traits.takes_what_comes;
}

/*
 * Assumes the columns of a target that lacks the table or is down. Returns
 * false if that is not allowed.
 */
static bool describe_unseen(struct table_work *w, struct table_side *s,
			    const char *table)
{
	if (s == w->sides || !w->text->called || !w->sides[0].is_described ||
	    !absent_is_allowed(w->c, w->sync, w->text, w->sides[0].schema.table,
			       s->connection))
		return false;
	s->lacks = table;
	s->is_described = table_assume(w, s) &&
			  table_take_constants(w, (size_t)(s - w->sides));
	s->lacks = NULL;
	return true;
}

static void describe_side(struct table_work *w, struct table_side *s,
			  const char *member)
{
	struct compile *c = w->c;
	struct err e = {0};
	const char *table = define_table_name(w->text, member, &s->node);
	s->name = member;
	s->connection = compile_connection(c, member);
	if (!s->connection || !table) {
		w->is_bad = true;
		return;
	}
	if (s->connection->is_down && !is_like_source(w, s)) {
		w->is_bad |= !describe_unseen(w, s, table);
		return;
	}
	if (s == w->sides && s->connection->connector->traits.gives_what_fits) {
		table_describe_schemaless(w, table);
		return;
	}
	if (s > w->sides && s->connection->connector->traits.takes_what_comes) {
		describe_like(w, s, name_like(w, s, table));
		return;
	}
	int rc = compile_describe(c, s->connection, table, &s->schema, &e);
	/* A collection that is only written is created by its first write. */
	if (s->connection->connector->traits.has_documents &&
	    (rc == 0 || (rc == ERR_NOTFOUND && s > w->sides &&
			 !w->sync->is_two_way && !c->text->is_diff))) {
		table_fit_documents(w, s, table);
	} else if (rc == ERR_NOTFOUND) {
		s->lacks = describe_unseen(w, s, table) ? NULL : table;
	} else if (rc == ERR_INVALID || rc == ERR_SCHEMA || rc == ERR_DATA ||
		   rc == ERR_LIMIT) {
		table_report(w, s->node->place, PROBLEM_BAD_VALUE, "%s",
			     e.text);
	} else if (rc) {
		compile_mark_down(c, s->connection, &e);
		w->is_bad = true;
	} else if (s->schema.takes_what_comes) {
		describe_like(w, s, s->schema.table);
	} else if (is_to_be_altered(w, s) &&
		   !s->connection->connector->alter.column) {
		table_report(
			w, s->node->place, PROBLEM_CONFLICT,
			"Synod cannot add columns to table '%.64s' of '%.64s'; "
			"remove 'schema: evolve'",
			table, s->name);
	} else if (s->schema.is_unlogged && w->text->called &&
		   !c->text->is_diff) {
		/*
		 * A table that is listed by name gets the fix from the check
		 * stage instead.
		 */
		table_report(
			w, s->node->place, PROBLEM_BAD_VALUE,
			"table '%.64s' of '%.64s' has no changes in the WAL because it is UNLOGGED; "
			"run ALTER TABLE ... SET LOGGED, or exclude it",
			s->schema.table, s->name);
	} else {
		s->is_described =
			table_take_constants(w, (size_t)(s - w->sides));
	}
}

/* A table has no definition until it exists on all sides, so the plan cannot
 * read the new targets that have it already. */
static void warn_uncounted(struct table_work *w, const struct table_side *from,
			   const struct table_side *into)
{
	const struct line_counts counts = {.sync = w->sync->name,
					   .table = from->schema.table,
					   .target = into->name,
					   .accuracy = LINE_UNKNOWN};

	if (into == from || into->lacks || w->sync->initial.load == LOAD_NONE ||
	    into->connection->connector->traits.takes_what_comes ||
	    lookup_side(w->was, into->connection->definition->id))
		return;
	line_add_counts(
		w->c->plan, LINE_OVERWRITE, &counts,
		line_format(
			w->c->plan,
			"rows in %s may be replaced; "
			"they cannot be counted until all sides have the table",
			into->name));
}

/*
 * Returns false if a side lacks the table. The table is then either planned for
 * creation or reported.
 */
static bool is_everywhere(struct table_work *w)
{
	bool may_create = mirror_creates(w->c, w->sync) && !w->is_bad;
	const struct table_side *from = NULL;
	bool is_lacking = false;

	for (size_t i = 0; i < w->n_sides; i++) {
		bool is_source = define_is_schema_origin(w->sync, i);
		is_lacking |= w->sides[i].lacks != NULL;
		if (is_source && !from && !w->sides[i].lacks)
			from = &w->sides[i];
	}
	for (size_t i = 0; i < w->n_sides; i++) {
		if (is_lacking && may_create && from)
			warn_uncounted(w, from, &w->sides[i]);
		if (!w->sides[i].lacks)
			continue;
		if (may_create && from && define_is_shadow(w->sync))
			table_report(
				w, w->sides[i].node->place, PROBLEM_CONFLICT,
				"table '%.64s' does not exist on '%.64s', "
				"and --create creates nothing in shadow mode; "
				"create the table yourself, or remove 'mode: shadow'",
				w->sides[i].lacks, w->sides[i].name);
		else if (may_create && from)
			table_create(w, from, &w->sides[i]);
		else
			report_table(w, &w->sides[i], w->sides[i].lacks);
	}
	return !is_lacking;
}

/* -- building the table ---------------------------------------------------- */

/*
 * Must the targets of a joining table get all columns of this side? Under
 * `evolve`, a target may lack some on purpose if the file names the table, or
 * if Synod would not create it.
 */
static bool is_copied_whole(const struct table_work *w,
			    const struct table_side *side)
{
	const Synod__Definition__Sync *s = w->c->only_sync;
	const struct compile_connection *k = side->connection;

	if (s->mirrored_id)
		return s->mirrored_id == k->definition->id;
	return w->text->is_match && mirror_origin_id(s) == k->definition->id &&
	       k->connector->alter.read &&
	       mirror_creates_table(s, side->schema.table);
}

/*
 * A target's table can be older than the source's when it joins a running
 * sync. A column that it lacks stays unrecorded, so that capture reports it as
 * new and Synod adds it.
 */
static bool is_left_to_capture(const struct table_work *w, size_t i,
			       const struct connector_column *c)
{
	const Synod__Definition__Sync *s = w->c->only_sync;
	const struct table_side *side = &w->sides[i];

	return s && is_copied_whole(w, side) &&
	       !lookup_table_named(s, w->sides[0].schema.table) &&
	       !c->is_generated && define_takes_unlisted(w->text) &&
	       !resolve_is_excluded(w->text, side->name, c->name);
}

/*
 * Records the columns that are not replicated, so that any further column is
 * recognized as new.
 */
static void take_ignored(struct table_work *w, size_t i,
			 Synod__Definition__Side *out)
{
	const struct connector_schema *schema = &w->sides[i].schema;

	out->ignored =
		arena_zero(w->c->arena, schema->n + 1, sizeof(out->ignored[0]));
	/* See definition_knows_columns. */
	if (w->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		out->ignored[out->n_ignored++] = lend("");
	for (size_t j = 0; j < schema->n; j++)
		if (!table_is_taken(w, i, &schema->columns[j]) &&
		    !schema->columns[j].is_absent &&
		    !is_left_to_capture(w, i, &schema->columns[j]))
			out->ignored[out->n_ignored++] =
				lend(schema->columns[j].name);
	const struct compile_waiting waiting = {
		w->c->env, w->text, lookup_side(w->was, out->connection_id),
		w->sides[i].name, schema};
	resolve_pending_columns(&waiting, w->c->arena, out);
}

static void take_mappings(struct table_work *w, size_t side,
			  const Synod__Definition__Table *t,
			  Synod__Definition__Side *out)
{
	out->mappings = arena_zero(w->c->arena, w->n_fields + 1,
				   sizeof(out->mappings[0]));
	for (size_t i = 0; i < w->n_fields && !w->is_bad; i++) {
		const struct table_field *f = &w->fields[i];
		if (!table_is_mapped(w, f, side))
			continue;
		if (f->is_key) {
			table_report(w, f->place, PROBLEM_KEY,
				     "the key must be the same on all sides, "
				     "so an expression cannot transform it; "
				     "remove the expression");
			return;
		}
		const struct compile_column column =
			table_column_of(w, f, side);
		const struct compile_mapping mapping = {.sync = w->sync,
							.text = f->text,
							.column = &column,
							.log = t->fields[i],
							.field = (uint32_t)i};
		Synod__Definition__Mapping *m = compile_mapping(w->c, &mapping);
		if (m)
			out->mappings[out->n_mappings++] = m;
		else
			w->is_bad = true;
	}
}

/* Keeps the record of the tables that Synod has created. was may be NULL. */
static void inherit_creation(const Synod__Definition__Side *was,
			     Synod__Definition__Side *side)
{
	if (!was || strcmp(was->table, side->table) != 0)
		return;
	side->is_created = was->is_created;
	side->defers_foreign_keys = was->defers_foreign_keys;
	side->replaces = was->replaces;
	side->kept_tables = was->kept_tables;
	side->n_kept_tables = was->n_kept_tables;
	side->rebuild_failure = was->rebuild_failure;
	side->rebuilt_digest = was->rebuilt_digest;
}

static Synod__Definition__Side *make_side(struct table_work *w, size_t i)
{
	struct arena *arena = w->c->arena;
	const struct table_side *s = &w->sides[i];
	Synod__Definition__Side *out = arena_alloc(arena, sizeof *out);
	synod__definition__side__init(out);
	out->connection_id = s->connection->definition->id;
	out->is_site = s->connection->definition->list[0] != '\0';
	out->table = lend(s->schema.table);
	rename_inherit(lookup_side(w->was, out->connection_id),
		       define_table_name(w->text, s->name, NULL), out);
	inherit_creation(lookup_side(w->was, out->connection_id), out);
	/* Only a diff can be bidirectional without a key. */
	const bool is_two_way = w->sync->is_two_way && w->fields[0].is_key;
	out->is_source = is_two_way || i == 0;
	out->is_target = is_two_way || i > 0;
	out->tells_before = w->sync->is_two_way && s->schema.tells_before;
	out->wants_history = s->schema.wants_history;
	out->n_columns = w->n_fields;
	out->columns = arena_zero(arena, w->n_fields, sizeof(out->columns[0]));
	for (size_t j = 0; j < w->n_fields; j++)
		out->columns[j] = lend(table_column_name(w, &w->fields[j], i));
	out->constants = s->slice.constants;
	out->n_constants = s->slice.n_constants;
	take_ignored(w, i, out);
	return out;
}

static bool are_tied(const struct table_work *w, size_t a, size_t b)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		uint32_t tie = w->fields[a].columns[i]->tie;
		if (tie && tie == w->fields[b].columns[i]->tie)
			return true;
	}
	return false;
}

static void tie_fields(Synod__Definition__Table *t, Synod__Definition__Field *a,
		       Synod__Definition__Field *b)
{
	const char *was = b->tie;

	/* An explicit conflict rule takes precedence. */
	if (a->policy || a->authority_id || b->policy || b->authority_id)
		return;
	b->tie = a->tie = a->tie[0] ? a->tie : a->name;
	for (size_t i = 0; was[0] && i < t->n_fields; i++)
		if (t->fields[i]->tie == was)
			t->fields[i]->tie = a->tie;
}

/* Columns that are tied together on any side are tied on all sides. */
static void take_ties(const struct table_work *w, Synod__Definition__Table *t)
{
	if (!w->sync->is_two_way || w->c->env->level < LEVEL_TIES)
		return;
	for (size_t i = 0; i < t->n_fields; i++)
		for (size_t j = 0; j < i; j++)
			if (are_tied(w, j, i))
				tie_fields(t, t->fields[j], t->fields[i]);
}

void table_record_side(struct table_work *w, size_t at,
		       Synod__Definition__Side *side)
{
	struct arena *arena = w->c->arena;

	side->n_declared = w->n_fields;
	side->declared =
		arena_zero(arena, w->n_fields, sizeof(side->declared[0]));
	for (size_t i = 0; i < w->n_fields; i++) {
		const struct connector_column *c =
			table_own_column(&w->fields[i], at);
		Synod__Definition__Declared *d = arena_alloc(arena, sizeof *d);

		synod__definition__declared__init(d);
		if (c)
			d->native = lend(declared_type(c));
		side->declared[i] = d;
	}
}

/* Under `schema: evolve`: the column types of each source, in Side.declared, so
 * that a capture notices a column that was widened while it did not run. */
static void table_record_types(struct table_work *w,
			       Synod__Definition__Table *t)
{
	if (w->is_bad || w->c->env->level < LEVEL_RECORDED_TYPES ||
	    !define_evolves_schema(w->sync))
		return;
	for (size_t i = 0; i < w->n_sides; i++) {
		const enum native_kind kind =
			w->sides[i].connection->connector->kind;

		if (t->sides[i]->is_source && !t->sides[i]->declared &&
		    (kind == NATIVE_POSTGRES || kind == NATIVE_MARIADB))
			table_record_side(w, i, t->sides[i]);
	}
}

void table_refuse(struct table_work *w, const struct table_side *s,
		  const char *text)
{
	if (w->c->is_partial) {
		table_report(w, s->node->place, PROBLEM_CONFLICT, "%s", text);
		return;
	}
	/* After a mere problem, a pattern would continue without the table. */
	line_add(w->c->plan, LINE_FAILED, of_connection(s->name), "%s", text);
	w->c->is_broken = true;
}

static Synod__Definition__Table *make_table(struct table_work *w)
{
	/* After a problem, the fields and the key may be incomplete. */
	CHECK(!w->is_bad);
	struct arena *arena = w->c->arena;
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	synod__definition__table__init(t);
	t->name = lend(w->sides[0].schema.table);
	t->n_fields = w->n_fields;
	t->fields = arena_zero(arena, w->n_fields, sizeof(t->fields[0]));
	for (size_t i = 0; i < w->n_fields; i++) {
		t->fields[i] = arena_alloc(arena, sizeof(*t->fields[i]));
		synod__definition__field__init(t->fields[i]);
		table_find_type(w, &w->fields[i], t->fields[i]);
	}
	t->n_sides = w->n_sides;
	t->sides = arena_zero(arena, w->n_sides, sizeof(t->sides[0]));
	for (size_t i = 0; i < w->n_sides; i++)
		t->sides[i] = make_side(w, i);
	for (size_t i = 1; i < w->n_sides; i++)
		take_mappings(w, i, t, t->sides[i]);
	masks_take(w, t);
	table_make_references(w, t);
	table_declare_schemaless(w, t);
	table_declare_documents(w, t);
	table_check_loss(w, t);
	table_take_events(w, t);
	document_fields_declare(w, t);
	table_record_types(w, t);
	altered_finish(w, t);
	unreported_retain(w, t);
	table_take_sensitive(w, t);
	if (!w->is_bad && (!resolve_row_filters(w->c, w->sync, w->text, t) ||
			   !labels_check(w, t) ||
			   !resolve_conflict_rules(w->c, w->sync, w->text, t) ||
			   !resolve_quality_rules(w->c, w->sync, w->text, t)))
		w->is_bad = true;
	masks_check(w, t);
	table_take_authorities(w, t);
	take_ties(w, t);
	return t;
}

Synod__Definition__Table *resolve_table_entry(struct compile *c,
					      const struct define_sync *s,
					      const struct define_table *t)
{
	struct table_work w = {
		.c = c, .sync = s, .text = t, .n_sides = s->n_members};

	w.sides = arena_zero(c->arena, w.n_sides, sizeof(w.sides[0]));
	for (size_t i = 0; i < w.n_sides; i++)
		describe_side(&w, &w.sides[i], s->members[i].text);
	if (!c->text->is_diff)
		table_use(&w);
	table_check_added_columns(&w);
	if (!is_everywhere(&w) || w.is_bad) {
		pairing_add_columns(&w);
		return NULL;
	}
	w.was = find_active(&w);
	if (!unreported_check(&w))
		return NULL;
	if (c->text->is_diff)
		table_diff_prepare(&w);
	else
		altered_prepare(&w);
	table_take_generated(&w);
	table_choose_key(&w);
	table_take_fields(&w);
	table_take_filter_columns(&w);
	table_drop_read_only(&w);
	if (!w.is_bad && c->text->is_diff)
		table_diff_key(&w);
	else if (!w.is_bad)
		table_adopt_key(&w);
	if (!w.is_bad)
		table_find_key(&w);
	/* A table that is dropped while it is described looks like this too. */
	if (!w.is_bad && w.n_fields == 0)
		table_report(&w, t->node->place, PROBLEM_REFERENCE,
			     "the table has no column to replicate");
	table_take_references(&w);
	pairing_add_columns(&w);
	if (w.is_bad)
		return NULL;
	table_sort_fields(&w);
	Synod__Definition__Table *out = make_table(&w);
	if (w.is_bad)
		return NULL;
	out->keeps_deleted = define_keeps_deleted(s, t);
	flags_take(c, s, out);
	table_check_keyless(&w, out);
	return w.is_bad ? NULL : out;
}
