/* Tables that a pattern of the text means by now: those that all sides have got
 * since the last revision join their sync. What is in force stays as it is. */
#include <stdio.h>
#include <string.h>

#include "node/define/compile.h"
#include "node/define/evolve.h"
#include "node/define/flags.h"
#include "node/define/lend.h"
#include "proto/lookup.h"

/* A database with more tables is not searched for one that was renamed, where
 * the text has no pattern: a person says what it is called. */
enum { HEIRS_MAX = 500 };

struct join {
	const struct define_env *env;
	struct evolution *out;
	const Synod__Definition__Sync *was;
	struct compile *c;
	struct sync_work w;
	/* Of the tables in force, which stand first. */
	size_t n_renamed, n_dropped;
};

/* -- a compilation that goes on from what is in force ---------------------- */

/* 0, or why it cannot be done now. */
static int open_join(struct join *j, const struct define_sync *text,
		     struct err *e)
{
	const Synod__Definition__Definition *d = j->env->current;
	struct compile *c = j->c;
	Synod__Definition__Sync *s = arena_copy(c->arena, j->was, sizeof *s);

	/* What is in force is lent. */
	s->tables = arena_copy(c->arena, s->tables,
			       s->n_tables * sizeof(s->tables[0]));
	s->n_left_out = 0;
	s->left_out = NULL;
	j->w = (struct sync_work){.text = text, .out = s};
	for (size_t i = 0; i < d->n_connections; i++)
		c->connections[i].is_used =
			lookup_takes_part(j->was, d->connections[i]->id);
	for (size_t i = 0; i < d->n_syncs; i++)
		compile_use(c, d->syncs[i]);
	compile_test(c);
	if (!c->is_broken)
		return 0;
	return err_set(e, ERR_NETWORK, "%s", c->plan->changes[0].text);
}

/* -- what does not take part ----------------------------------------------- */

static void leave_table_out(struct join *j, const char *table, const char *why)
{
	struct arena *arena = &j->out->arena;
	Synod__Definition__Sync *s = j->w.out;

	s->left_out = arena_widen(arena, s->left_out, s->n_left_out, 1,
				  sizeof s->left_out[0]);
	compile_add_left_out(arena, s, arena_strdup(arena, table),
			     arena_strdup(arena, why), j->env->level);
}

/* What stands in the way of a new table; NULL: nothing. A server that lacks
 * something lacks it for all of them. */
static const struct define_change *
find_failed(const struct join *j, const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < j->c->plan->n_changes; i++) {
		const struct define_change *k = &j->c->plan->changes[i];
		if (strcmp(k->class_name, "check failed") != 0)
			continue;
		if (!k->table)
			return k;
		for (size_t m = 0; m < t->n_sides; m++)
			if (strcmp(t->sides[m]->table, k->table) == 0)
				return k;
	}
	return NULL;
}

static void drop_failed(struct join *j)
{
	Synod__Definition__Sync *s = j->w.out;
	size_t n = j->was->n_tables;

	for (size_t i = n; i < s->n_tables; i++) {
		const struct define_change *k = find_failed(j, s->tables[i]);
		size_t len = k && k->table ? strlen(k->table) + 2 : 0;
		if (k) /* the text begins with "TABLE: " */
			leave_table_out(j, s->tables[i]->name, k->text + len);
		else
			s->tables[n++] = s->tables[i];
	}
	s->n_tables = n;
}

static bool is_listed(const struct compile_connection *k, const char *table)
{
	for (size_t i = 0; i < k->n_names; i++)
		if (strcmp(k->names[i], table) == 0)
			return true;
	return false;
}

static bool has_table(struct join *j, const Synod__Definition__Side *side)
{
	struct compile_connection *k =
		compile_connection_of(j->c, side->connection_id);
	struct connector_schema schema;
	struct err e = {0};

	return is_listed(k, side->table) ||
	       compile_describe(j->c, k, side->table, &schema, &e) !=
		       ERR_NOTFOUND;
}

static size_t count_gone(struct join *j, const Synod__Definition__Table *t)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct connector *k =
			compile_connection_of(j->c, t->sides[i]->connection_id)
				->connector;
		/* Who takes what comes has what its source has. */
		const bool takes =
			k &&
			(k->traits.takes_what_comes ||
			 (k->traits.has_documents && !t->sides[i]->is_source));

		n += !has_table(j, t->sides[takes ? 0 : i]);
	}
	return n;
}

/* -- tables that were renamed -----------------------------------------------
 * One is gone everywhere, and one has come everywhere that is as it was. */

static bool has_same_fields(const Synod__Definition__Table *a,
			    const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < a->n_fields; i++)
		if (!a->fields[i]->is_retired &&
		    !compile_has_field(b, a->fields[i]))
			return false;
	return true;
}

/* The only one; NULL: none, or nobody can tell. */
static Synod__Definition__Table **
find_renamed_table(Synod__Definition__Sync *from, size_t first,
		   const Synod__Definition__Table *was)
{
	Synod__Definition__Table **found = NULL;

	for (size_t i = first; i < from->n_tables; i++) {
		const Synod__Definition__Table *t = from->tables[i];
		if (!has_same_fields(was, t) || !has_same_fields(t, was))
			continue;
		if (found)
			return NULL;
		found = &from->tables[i];
	}
	return found;
}

/* It goes on as the table that was there, under its id. */
static bool inherit_id(struct join *j, const Synod__Definition__Table *was,
		       Synod__Definition__Table *t)
{
	const struct grow_spec spec = {.is_told = true};

	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i]->former = was->sides[i]->table;
	if (compile_grow(&j->out->arena, was, t, &spec)) {
		flags_inherit(was, t);
		return true;
	}
	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i]->former = lend("");
	return false;
}

static void follow_renamed(struct join *j, Synod__Definition__Sync *from,
			   size_t first)
{
	Synod__Definition__Sync *s = j->w.out;

	for (size_t i = 0; i < j->was->n_tables; i++) {
		const Synod__Definition__Table *was = s->tables[i];
		if (count_gone(j, was) < was->n_sides)
			continue;
		Synod__Definition__Table **heir =
			find_renamed_table(from, first, was);
		Synod__Definition__Table *t = heir ? *heir : NULL;
		if (!t || !inherit_id(j, was, t))
			continue;
		*heir = from->tables[--from->n_tables];
		s->tables[i] = t;
		j->n_renamed++;
	}
}

/* Those that are written have no pattern that would find them again: whatever
 * all sides have, and no sync, may be one. */
static void follow_written(struct join *j)
{
	struct define_table all = j->w.text->tables[0];
	struct define_sync any = *j->w.text;
	Synod__Definition__Sync *out =
		arena_copy(&j->out->arena, j->was, sizeof *out);
	struct sync_work w = {.text = &any, .out = out};

	for (size_t i = 0; i < j->was->n_tables; i++) {
		const Synod__Definition__Table *t = j->was->tables[i];
		struct compile_connection *k =
			compile_connection_of(j->c, t->sides[0]->connection_id);
		if (count_gone(j, t) < t->n_sides)
			continue;
		if (!compile_names(j->c, k) || k->n_names > HEIRS_MAX)
			return;
		all = (struct define_table){
			.node = all.node, .is_all = true, .is_pattern = true};
		any.tables = &all;
		any.n_tables = 1;
		any.except = NULL;
		any.n_except = 0;
		out->n_tables = out->n_left_out = 0;
		compile_patterns(j->c, &w);
		follow_renamed(j, out, 0);
		return;
	}
}

/* -- tables that are gone -------------------------------------------------- */

/* At the last look it was gone, too: nobody is about to make it anew. */
static bool was_gone(const struct join *j, const Synod__Definition__Table *t)
{
	size_t n = 0;

	for (size_t i = 0; i < j->was->n_left_out; i++)
		n += strcmp(j->was->left_out[i]->table, t->name) == 0;
	return n >= t->n_sides;
}

/* One that a side has no more is told, and stays: what is known of it goes when
 * a person says so, or when no side has it. */
static void tell_gone(struct join *j)
{
	Synod__Definition__Sync *s = j->w.out;
	size_t n = 0;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];
		size_t n_gone = i < j->was->n_tables ? count_gone(j, t) : 0;
		/* A sync has a table. */
		if (n_gone == t->n_sides && was_gone(j, t) &&
		    j->was->takes_tables && s->n_tables - j->n_dropped > 1) {
			j->n_dropped++;
			continue;
		}
		for (size_t k = 0; k < t->n_sides && n_gone; k++) {
			char why[LINE_MAX_BYTES];
			if (has_table(j, t->sides[k]))
				continue;
			snprintf(why, sizeof why, "it no longer exists on %s",
				 lookup_connection_name(
					 j->env->current,
					 t->sides[k]->connection_id));
			leave_table_out(j, t->name, why);
		}
		s->tables[n++] = s->tables[i];
	}
	s->n_tables = n;
}

static bool is_unchanged(const struct join *j)
{
	const Synod__Definition__Sync *a = j->was, *b = j->w.out;

	if (j->n_renamed || j->n_dropped || a->n_tables != b->n_tables ||
	    a->n_left_out != b->n_left_out)
		return false;
	for (size_t i = 0; i < a->n_left_out; i++)
		if (strcmp(a->left_out[i]->table, b->left_out[i]->table) != 0 ||
		    strcmp(a->left_out[i]->why, b->left_out[i]->why) != 0)
			return false;
	return true;
}

/* -- the whole ------------------------------------------------------------- */

static bool was_left_out(const Synod__Definition__Sync *s,
			 const Synod__Definition__LeftOut *l)
{
	for (size_t i = 0; i < s->n_left_out; i++)
		if (strcmp(s->left_out[i]->table, l->table) == 0 &&
		    strcmp(s->left_out[i]->why, l->why) == 0)
			return true;
	return false;
}

static void describe_old(const struct join *j, struct line *l)
{
	for (size_t i = 0; i < j->was->n_tables; i++) {
		const Synod__Definition__Table *was = j->was->tables[i];
		const Synod__Definition__Table *t =
			lookup_table(j->w.out, was->id);
		if (!t)
			line_put_item(l, "%s no longer exists on any side",
				      was->name);
		else if (strcmp(t->name, was->name) != 0)
			line_put_item(l, "%s is renamed to %s", was->name,
				      t->name);
	}
}

/* "public.a joins, public.b is left out: ..." */
static void describe_join(struct join *j)
{
	const Synod__Definition__Sync *s = j->w.out;
	struct line l = {0};

	describe_old(j, &l);
	for (size_t i = j->was->n_tables - j->n_dropped; i < s->n_tables; i++)
		line_put_item(&l, "%s is added", s->tables[i]->name);
	for (size_t i = 0; i < s->n_left_out; i++)
		if (!was_left_out(j->was, s->left_out[i]))
			line_put_item(&l, "%s is excluded: %s",
				      s->left_out[i]->table,
				      s->left_out[i]->why);
	snprintf(j->out->message, sizeof j->out->message, "%s",
		 l.len ? l.text : "an excluded table no longer exists");
}

static int settle_join(struct join *j, struct err *e)
{
	const Synod__Definition__Definition *current = j->env->current;
	Synod__Definition__Definition next = *current;

	next.syncs = arena_copy(&j->out->arena, current->syncs,
				current->n_syncs * sizeof(next.syncs[0]));
	next.next_table_id = j->c->out->next_table_id;
	for (size_t i = 0; i < next.n_syncs; i++)
		if (next.syncs[i] == j->was)
			next.syncs[i] = j->w.out;
	return compile_settle(j->c->arena, current, &next, &j->out->definition,
			      e);
}

static int join_tables(struct join *j, struct err *e)
{
	j->c->only_sync = j->was;
	compile_patterns(j->c, &j->w);
	if (!j->c->is_broken)
		compile_check(j->c);
	if (j->c->is_broken)
		return err_set(e, ERR_NETWORK,
			       "a connection of the sync is unreachable, so "
			       "its tables cannot be checked; find it with "
			       "synodctl doctor");
	drop_failed(j);
	follow_renamed(j, j->w.out, j->was->n_tables);
	if (!j->was->takes_tables)
		follow_written(j);
	tell_gone(j);
	j->out->n_joined = j->w.out->n_tables + j->n_dropped - j->was->n_tables;
	if (is_unchanged(j))
		return 0;
	describe_join(j);
	return settle_join(j, e);
}

int define_join(const struct define_text *d, const struct define_env *env,
		const struct evolve_ask *ask, struct evolution *out,
		struct err *e)
{
	struct compile_aside aside;
	struct join j = {.env = env,
			 .c = &aside.c,
			 .out = out,
			 .was = lookup_sync_of(env->current, ask->table_id)};
	const struct define_sync *text =
		j.was ? define_sync_named(d, j.was->name) : NULL;

	*out = (struct evolution){0};
	arena_init(&out->arena, 16384);
	if (!text)
		return err_set(
			e, ERR_NOTFOUND,
			"cannot add new tables to the sync, because the "
			"definition file that declares it is no longer "
			"retained; run synodctl config apply -f FILE again");
	compile_aside_open(&aside, d, env, &out->arena);
	int rc = open_join(&j, text, e);
	if (!rc)
		rc = join_tables(&j, e);
	compile_aside_close(&aside);
	return rc;
}
