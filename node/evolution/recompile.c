/* Follows a schema change by resolving the table's entry again. This is used
 * before LEVEL_COMPLETE_LOG, and when a source can no longer capture the
 * table. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/evolution/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/withheld.h"

/* -- the message ----------------------------------------------------------- */
__attribute__((format(printf, 3, 4))) static void
put(struct evolution *out, size_t *used, const char *fmt, ...)
{
	va_list args;
	size_t cap = sizeof out->message - *used;

	va_start(args, fmt);
	int n = vsnprintf(out->message + *used, cap, fmt, args);
	va_end(args);
	if (n > 0)
		*used += (size_t)n < cap ? (size_t)n : cap - 1;
}

/* "public.customer: + loyalty varchar(20)" */
static void describe_change(struct evolve *v, const Synod__Definition__Table *t)
{
	size_t used = 0;
	bool is_any = false;

	const char *fate = v->follows ? "is not synced until all sides have it"
				      : "is not synced";

	put(v->out, &used, "%.200s:", v->was->name);
	for (size_t i = 0; i < t->n_fields; i++) {
		const char *name = t->fields[i]->name;
		const struct evolve_new_column *news =
			evolve_find_new_column(v, name);
		const char *native = news ? news->column->native : NULL;
		if (t->fields[i]->is_retired ||
		    inherit_has_field(v->was, t->fields[i]))
			continue;
		put(v->out, &used, "%s + %.60s%s%.60s", is_any ? "," : "", name,
		    native ? " " : "", native ? native : "");
		is_any = true;
	}
	for (size_t i = 0; i < v->was->n_fields; i++) {
		const char *name = v->was->fields[i]->name;
		if (v->was->fields[i]->is_retired || lookup_field(t, name))
			continue;
		put(v->out, &used, "%s - %.60s", is_any ? "," : "", name);
		is_any = true;
	}
	for (size_t i = 0; i < v->n_new_columns && !is_any; i++)
		if (!lookup_field(t, v->new_columns[i].column->name))
			put(v->out, &used, "%s %.60s %s", i ? "," : "",
			    v->new_columns[i].column->name, fate);
	if (v->n_new_columns == 0 && !is_any)
		put(v->out, &used, " updated to its current schema");
}

static void describe_untold(struct evolve *v, const Synod__Definition__Table *t)
{
	size_t used = strlen(v->out->message);

	put(v->out, &used,
	    "; values that the ALTER TABLE set in existing rows are not sent to %.63s",
	    lookup_connection_name(v->env->current,
				   lookup_rowless(t)->connection_id));
}

/* -- resolving the table again --------------------------------------------- */
/* Returns NULL and sets e on failure. */
static Synod__Definition__Table *resolve_again(struct evolve *v, struct err *e)
{
	struct compile_partial a;

	compile_partial_open(&a, v->text, v->env, &v->out->arena);
	Synod__Definition__Table *t =
		resolve_table_entry(&a.c, v->text_sync, v->text_table);
	const struct config_problem *first = a.problems.items;
	if (!t && a.problems.n > 0)
		err_set(e, ERR_SCHEMA, "%.300s%s%.150s", first->text,
			first->note ? ": " : "",
			first->note ? first->note : "");
	else if (!t)
		err_set(e, ERR_NETWORK,
			"a connection of the sync is unreachable, so its tables cannot be checked; "
			"find it with synodctl doctor");
	compile_partial_close(&a);
	return t;
}

/*
 * Makes the new fields nullable, because older rows in the log lack them.
 * Returns true if the change stream will bring all their values.
 */
static bool take_new_fields(const struct evolve *v, Synod__Definition__Table *t)
{
	bool is_told = true;

	for (size_t i = 0; i < t->n_fields; i++) {
		if (inherit_has_field(v->was, t->fields[i]))
			continue;
		t->fields[i]->is_nullable = true;
		const struct evolve_new_column *news =
			evolve_find_new_column(v, t->fields[i]->name);
		is_told &= news && news->is_told;
	}
	return is_told;
}

/* Returns the sides that had a new field's column before Synod added it. */
static connection_set find_givers(const struct evolve *v,
				  const Synod__Definition__Table *t)
{
	connection_set mask = 0;

	for (size_t i = 0; i < t->n_sides && i < v->n_sides; i++)
		for (size_t j = 0; j < t->n_fields; j++)
			if (!inherit_has_field(v->was, t->fields[j]) &&
			    resolve_find_column(&v->sides[i].schema,
						t->sides[i]->columns[j]))
				mask |= catalog_bit(t->sides[i]->connection_id);
	return mask;
}

/*
 * Removes from Side.ignored the columns that appeared after the inspection.
 * They must still count as new, because nobody has decided to exclude them.
 */
static void keep_late_columns_new(const struct evolve *v,
				  Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides && i < v->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		size_t n = 0;

		for (size_t j = 0; j < s->n_ignored; j++)
			if (!s->ignored[j][0] ||
			    resolve_find_column(&v->sides[i].schema,
						s->ignored[j]))
				s->ignored[n++] = s->ignored[j];
		s->n_ignored = n;
	}
}

/* Only the column in question was widened on the other sides. The others keep
 * their recorded types, so that the next start of the capture notices them. */
static void keep_recorded_types(const struct evolve *v,
				Synod__Definition__Side *side)
{
	const Synod__Definition__Side *was =
		lookup_side(v->was, side->connection_id);

	if (!was || side->origin || v->ask->goal != EVOLVE_PROPAGATE)
		return;
	for (size_t i = 0; i < side->n_declared; i++) {
		if (v->ask->column &&
		    strcmp(side->columns[i], v->ask->column) == 0)
			continue;
		for (size_t j = 0; j < was->n_declared; j++)
			if (strcmp(was->columns[j], side->columns[i]) == 0)
				side->declared[i]->native =
					was->declared[j]->native;
	}
}

static void find_loads(const struct evolve *v, Synod__Definition__Table *t,
		       struct inherit_spec *spec)
{
	spec->is_told = take_new_fields(v, t);
	spec->spares_rowless = lookup_rowless(t) != NULL;
	if (!v->follows) {
		spec->givers = find_givers(v, t);
		return;
	}
	spec->givers = evolve_sides_to_load(v, t);
	spec->is_told = spec->givers == 0;
	spec->is_compared = true;
}

/* A load alone would leave rows in the replicas that were deleted meanwhile. */
static void compare_replicas(Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (!t->sides[i]->is_source && !t->sides[i]->keeps_no_rows)
			resend_request_comparison(t->sides[i],
						  LEVEL_COMPLETE_LOG);
}

int evolve_resolve_table(struct evolve *v, struct err *e)
{
	const Synod__Definition__Initial *initial = v->sync->initial;
	struct inherit_spec spec = {
		.level = v->env->level,
		.authority_id = initial ? initial->authority_id : 0,
		.is_load_off = initial && initial->is_off,
		.may_retire = v->follows || v->ask->goal == EVOLVE_APPROVE,
	};
	Synod__Definition__Table *t = resolve_again(v, e);

	if (!t)
		return e->code;
	if (withheld_column(v->was) && v->ask->goal != EVOLVE_APPROVE)
		return err_set(e, ERR_SCHEMA,
			       "an earlier change is still pending; "
			       "see synodctl schema pending");
	spec.may_backfill = altered_can_backfill(v->env, t);
	flags_inherit(v->was, t);
	find_loads(v, t, &spec);
	keep_late_columns_new(v, t);
	for (size_t i = 0; i < t->n_sides && i < v->n_sides; i++)
		if (!v->sides[i].connector->traits.gives_what_fits)
			keep_recorded_types(v, t->sides[i]);
	if (strcmp(t->name, v->was->name) != 0)
		return err_set(
			e, ERR_SCHEMA,
			"the table's entry in the definition file now matches another table, %.100s; "
			"correct the entry and run synodctl config apply",
			t->name);
	if (!inherit_table(&v->out->arena, v->was, t, &spec)) {
		if (v->ask->goal != EVOLVE_APPROVE)
			return err_set(
				e, ERR_SCHEMA,
				"%s, so the table would have to be reloaded",
				v->is_gone ? "a column was dropped"
					   : "the schema changed incompatibly");
		v->out->is_another = true;
		t->id = v->env->current->next_table_id;
		if (!spec.is_load_off && spec.level >= LEVEL_COMPLETE_LOG)
			compare_replicas(t);
	} else if (!spec.is_load_off) {
		evolve_compare_replaced(v, t);
	}
	describe_change(v, t);
	if (spec.spares_rowless && !spec.is_told && !v->out->is_another &&
	    t->n_fields > v->was->n_fields)
		describe_untold(v, t);
	return evolve_make_definition(v, t, e);
}

/* -- ignoring new columns -------------------------------------------------- */
/*
 * Records the side's current column types. A capture waits for that, whatever
 * happens on the other sides.
 */
static void record_current_types(struct arena *arena,
				 const struct evolve_side *s,
				 Synod__Definition__Side *side)
{
	if (side->n_declared == 0)
		return;
	side->declared = arena_copy(arena, side->declared,
				    side->n_declared * sizeof(void *));
	for (size_t i = 0; i < side->n_declared && i < side->n_columns; i++) {
		const struct connector_column *c = evolve_column(s, i);

		if (!c)
			continue;
		side->declared[i] = arena_copy(arena, side->declared[i],
					       sizeof *side->declared[i]);
		side->declared[i]->native = lend(declared_type(c));
		if (!side->origin && !s->connector->traits.gives_what_fits)
			continue;
		side->declared[i]->preset = lend(c->preset);
		side->declared[i]->is_nullable = c->is_nullable;
	}
}

static Synod__Definition__Side *know_columns(struct evolve *v,
					     const struct evolve_side *s)
{
	struct arena *arena = &v->out->arena;
	Synod__Definition__Side *side = arena_copy(arena, s->was, sizeof *side);

	if (s->is_down)
		return side;
	record_current_types(arena, s, side);
	side->n_ignored = 0;
	side->ignored = arena_alloc(arena, (s->schema.n + 1) * sizeof(char *));
	if (v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		side->ignored[side->n_ignored++] = lend("");
	for (size_t i = 0; i < s->schema.n; i++) {
		const char *name = s->schema.columns[i].name;

		if (!lookup_is_synced(side, name))
			side->ignored[side->n_ignored++] = lend(name);
	}
	const struct compile_waiting waiting = {
		v->env, v->text_table, s->was, s->connection->name, &s->schema};
	resolve_pending_columns(&waiting, arena, side);
	return side;
}

int evolve_ignore_new_columns(struct evolve *v, const char *why, struct err *e)
{
	struct arena *arena = &v->out->arena;
	Synod__Definition__Table *t = arena_copy(arena, v->was, sizeof *t);

	t->sides = arena_copy(arena, t->sides, t->n_sides * sizeof(void *));
	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i] = know_columns(v, &v->sides[i]);
	describe_change(v, t);
	if (why)
		snprintf(v->out->message, sizeof v->out->message,
			 "%.200s: not synced: %.250s", v->was->name, why);
	return evolve_make_definition(v, t, e);
}

/* -- other types than the recorded ones ------------------------------------ */
static bool is_types_only(const struct evolve *v)
{
	if (v->ask->goal != EVOLVE_PROPAGATE || v->ask->is_look ||
	    (v->ask->column && v->ask->column[0]))
		return false;
	for (size_t i = 0; i < v->n_sides; i++)
		for (size_t j = 0; j < v->was->n_fields; j++)
			if (evolve_is_retyped(&v->sides[i], j) && !v->is_lost)
				return true;
	return false;
}

static int follow_types(struct evolve *v, struct err *e)
{
	struct arena *arena = &v->out->arena;
	int rc = evolve_ddl(v, e);

	if (!rc)
		rc = evolve_alter(v, e);
	if (rc)
		return rc;
	Synod__Definition__Table *t = arena_copy(arena, v->was, sizeof *t);

	t->sides = arena_copy(arena, t->sides, t->n_sides * sizeof(void *));
	for (size_t i = 0; i < t->n_sides; i++) {
		t->sides[i] =
			arena_copy(arena, t->sides[i], sizeof *t->sides[i]);
		record_current_types(arena, &v->sides[i], t->sides[i]);
	}
	snprintf(v->out->message, sizeof v->out->message,
		 "%.200s: column types changed", v->was->name);
	return evolve_make_definition(v, t, e);
}

/* -- handling a request ---------------------------------------------------- */
/*
 * Predicts whether the table will need a new ID. Before the DDL has run, its
 * entry may not resolve; the answer is then whether a side has lost a key
 * column.
 */
static bool predict_new_table_id(struct evolve *v)
{
	const struct inherit_spec spec = {.may_retire = true};
	struct err e = {0};
	Synod__Definition__Table *t = resolve_again(v, &e);

	if (!t)
		return v->is_key_lost;
	take_new_fields(v, t);
	return !inherit_table(&v->out->arena, v->was, t, &spec);
}

static void foretell_change(struct evolve *v)
{
	size_t used = 0;

	v->out->is_another = predict_new_table_id(v);
	put(v->out, &used, "%.200s:", v->was->name);
	for (size_t i = 0; i < v->n_new_columns; i++)
		put(v->out, &used, "%s %s %.60s", i ? "," : "",
		    v->ask->goal == EVOLVE_REJECT ||
				    !define_takes_unlisted(v->text_table)
			    ? "without"
			    : "+",
		    v->new_columns[i].column->name);
	if (v->n_new_columns == 0)
		put(v->out, &used, " updated to its current schema");
}

int evolve_recompile(struct evolve *v, struct err *e)
{
	int rc = evolve_inspect(v, e);

	if (!rc)
		rc = evolve_check_hash(v, e);
	if (rc)
		return rc;
	if (v->ask->goal == EVOLVE_REJECT) {
		if (v->ask->is_look)
			return 0;
		return !v->is_gone && v->n_new_columns
			       ? evolve_ignore_new_columns(v, NULL, e)
			       : evolve_refuse_rejection(e);
	}
	v->is_types_only = is_types_only(v);
	if (v->is_types_only)
		return follow_types(v, e);
	v->follows = v->ask->goal == EVOLVE_FOLLOW ||
		     (v->ask->goal == EVOLVE_PROPAGATE && v->is_lost &&
		      !v->is_uneven);
	if (v->follows)
		return evolve_follow(v, e);
	rc = evolve_find_text(v, e);
	if (!rc && v->is_gone && v->ask->goal == EVOLVE_PROPAGATE)
		return err_set(
			e, ERR_SCHEMA,
			"a column was dropped; "
			"approve or revert the change (synodctl schema pending)");
	if (!rc)
		rc = evolve_ddl(v, e);
	if (!rc && v->ask->is_look) {
		foretell_change(v);
		return 0;
	}
	if (!rc)
		rc = evolve_alter(v, e);
	return rc ? rc : evolve_resolve_table(v, e);
}
