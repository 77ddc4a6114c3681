/* Updates the set of tables of a running sync. It adds the new matches of its
 * patterns, and builds the revision. */
#include <stdio.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "connectors/interface/shape.h"
#include "node/define/check/check.h"
#include "node/evolution/join.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/virtual_table.h"

/* -- starting from the active definition ----------------------------------- */

/* Copies the sync, because the active definition is only borrowed. */
static Synod__Definition__Sync *copy_sync(const struct join *j)
{
	Synod__Definition__Sync *s = arena_copy(j->c->arena, j->was, sizeof *s);

	s->tables = arena_copy(j->c->arena, s->tables,
			       s->n_tables * sizeof(s->tables[0]));
	return s;
}

/* A one-way sync needs only its source and one of its targets. */
static bool can_do_without_down(const struct join *j)
{
	const Synod__Definition__Sync *s = j->was;
	size_t n_up = 0;

	if (s->is_two_way || j->env->level < LEVEL_COMPLETE_LOG)
		return false;
	for (size_t i = 0; i < s->n_connection_ids; i++) {
		const struct compile_connection *k =
			compile_connection_of(j->c, s->connection_ids[i]);

		if (k->is_down && (i == 0 || !k->connector))
			return false;
		n_up += !k->is_down;
	}
	return n_up > 1;
}

/* Returns ERR_NETWORK if a connection that is needed cannot be reached. */
static int open_join(struct join *j, const struct define_sync *text,
		     struct err *e)
{
	const Synod__Definition__Definition *d = j->env->current;
	struct compile *c = j->c;
	Synod__Definition__Sync *s = copy_sync(j);

	j->w = (struct sync_work){.text = text, .out = s};
	for (size_t i = 0; i < d->n_connections; i++)
		c->connections[i].is_used =
			lookup_takes_part(j->was, d->connections[i]->id);
	resolve_reachability(c);
	if (c->is_broken && can_do_without_down(j)) {
		c->is_broken = false;
		c->plan->n_changes = 0;
	}
	if (!c->is_broken)
		return 0;
	return err_set(e, ERR_NETWORK, "%s", c->plan->changes[0].text);
}

/* They only matter to new tables and to those whose capture has stopped. */
static void read_partitions(struct join *j)
{
	const Synod__Definition__Sync *s = j->was;
	bool is_needed = j->w.out->n_tables > s->n_tables;

	for (size_t i = 0; i < s->n_tables; i++)
		is_needed |=
			capture_tables_has(&j->ask->stopped, s->tables[i]->id);
	j->partitions = arena_zero(j->c->arena, s->n_connection_ids,
				   sizeof *j->partitions);
	for (size_t i = 0; is_needed && i < s->n_connection_ids; i++)
		j->partitions[i] =
			join_list_partitions(j->c, s->connection_ids[i]);
}

uint32_t join_find_partition(const struct join *j,
			     const Synod__Definition__Table *t)
{
	for (size_t i = 0; j->partitions && i < j->was->n_connection_ids; i++) {
		const Synod__Definition__Side *side =
			lookup_side(t, j->was->connection_ids[i]);

		if (side && name_list_has(j->partitions[i].names, side->table))
			return side->connection_id;
	}
	return 0;
}

/* -- excluded tables ------------------------------------------------------- */

void join_exclude_table(struct join *j, const char *table, const char *why)
{
	struct arena *arena = &j->out->arena;
	Synod__Definition__Sync *s = j->w.out;

	s->left_out = arena_widen(arena, s->left_out, s->n_left_out, 1,
				  sizeof s->left_out[0]);
	resolve_add_left_out(arena, s, arena_strdup(arena, table),
			     arena_strdup(arena, why), j->env->level);
}

/*
 * Returns the failed check that blocks a new table, or NULL. A failed check of
 * a server blocks all tables.
 */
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
		const uint32_t partition_at =
			join_find_partition(j, s->tables[i]);

		if (partition_at)
			join_exclude_table(
				j, s->tables[i]->name,
				schema_text(
					j->c->arena,
					"it is still a partition on %s",
					lookup_connection_name(j->env->current,
							       partition_at)));
		else if (k) /* the text begins with "TABLE: " */
			join_exclude_table(j, s->tables[i]->name,
					   k->text + len);
		else
			s->tables[n++] = s->tables[i];
	}
	s->n_tables = n;
}

/* Only the plan of a whole definition finds them. */
static void keep_virtual_tables(struct join *j)
{
	Synod__Definition__Sync *s = j->w.out;

	for (size_t i = 0; i < j->was->n_left_out; i++) {
		Synod__Definition__LeftOut *l = j->was->left_out[i];

		if (!virtual_table_is_reason(l->why) ||
		    lookup_table_named(s, l->table) ||
		    absent_find_left_out(s, l->table))
			continue;
		s->left_out =
			arena_widen(j->c->arena, s->left_out, s->n_left_out, 1,
				    sizeof s->left_out[0]);
		s->left_out[s->n_left_out++] = l;
	}
}

static bool is_unchanged(const struct join *j)
{
	const Synod__Definition__Sync *a = j->was, *b = j->w.out;

	if (j->n_dropped || a->n_excluded != b->n_excluded ||
	    a->n_tables != b->n_tables || a->n_left_out != b->n_left_out)
		return false;
	for (size_t i = 0; i < a->n_left_out; i++)
		if (strcmp(a->left_out[i]->table, b->left_out[i]->table) != 0 ||
		    strcmp(a->left_out[i]->why, b->left_out[i]->why) != 0)
			return false;
	for (size_t i = 0; i < a->n_excluded; i++)
		if (!definition_same(&a->excluded[i]->base,
				     &b->excluded[i]->base))
			return false;
	return true;
}

/* -- building the revision ------------------------------------------------- */

static bool was_left_out(const Synod__Definition__Sync *s,
			 const Synod__Definition__LeftOut *l)
{
	for (size_t i = 0; i < s->n_left_out; i++)
		if (strcmp(s->left_out[i]->table, l->table) == 0 &&
		    strcmp(s->left_out[i]->why, l->why) == 0)
			return true;
	return false;
}

static void describe_old(const struct join *j, struct plan_text *l)
{
	for (size_t i = 0; i < j->was->n_tables; i++) {
		const Synod__Definition__Table *was = j->was->tables[i];
		const Synod__Definition__Table *t =
			lookup_table(j->w.out, was->id);
		if (!t && join_find_partition(j, was))
			line_put_item(l, "%s has become a partition",
				      was->name);
		else if (!t)
			line_put_item(l, "%s no longer exists on %s", was->name,
				      mirror_origin_id(j->was) ? "its source"
							       : "any side");
		for (size_t k = 0; t && k < t->n_sides; k++)
			if (strcmp(t->sides[k]->table, was->sides[k]->table) !=
			    0)
				line_put_item(
					l, "%s is renamed to %s on %s",
					was->sides[k]->table,
					t->sides[k]->table,
					lookup_connection_name(
						j->env->current,
						t->sides[k]->connection_id));
	}
}

/* "public.a joins, public.b is left out: ..." */
static void describe_join(struct join *j)
{
	const Synod__Definition__Sync *s = j->w.out;
	struct plan_text l = {0};

	describe_old(j, &l);
	for (size_t i = j->was->n_tables - j->n_dropped; i < s->n_tables; i++)
		line_put_item(
			&l, "%s is added%s", s->tables[i]->name,
			lookup_rowless(s->tables[i])
				? " (as a snapshot, without its earlier changes)"
				: "");
	for (size_t i = 0; i < s->n_left_out; i++)
		if (s->left_out[i]->n_creations)
			line_put_item(&l, "%s is being created",
				      s->left_out[i]->table);
		else if (!was_left_out(j->was, s->left_out[i]))
			line_put_item(&l, "%s is excluded: %s",
				      s->left_out[i]->table,
				      s->left_out[i]->why);
	snprintf(j->out->message, sizeof j->out->message, "%s",
		 l.len ? l.text : "the excluded tables have changed");
}

static int settle_join(struct join *j, struct err *e)
{
	const Synod__Definition__Definition *current = j->env->current;
	Synod__Definition__Definition next = *current;

	describe_join(j);
	j->out->is_table_renamed = j->n_renamed > 0;
	next.syncs = arena_copy(&j->out->arena, current->syncs,
				current->n_syncs * sizeof(next.syncs[0]));
	next.next_table_id = j->c->out->next_table_id;
	for (size_t i = 0; i < next.n_syncs; i++)
		if (next.syncs[i] == j->was)
			next.syncs[i] = j->w.out;
	/* A kept table is compared if its source ever has one of that name
	 * again. */
	if (mirror_origin_id(j->was) && !j->was->mirrored_id &&
	    (j->n_dropped || j->out->n_joined)) {
		struct compile whole = *j->c;

		whole.out = &next;
		next.n_copies = 0;
		resolve_returning_replicas(&whole);
	}
	return resolve_copy_validated(
		j->c->arena, (struct resolve_base){current, j->c->env->level},
		&next, &j->out->definition, e);
}

static int create_tables(struct join *j, struct err *e)
{
	Synod__Definition__Sync *announced = copy_sync(j);

	if (join_announce(j->c, announced)) {
		j->w.out = announced;
		j->out->is_unfinished = true;
		return settle_join(j, e);
	}
	*j->created = join_create(j->c, j->next);
	return j->created->n
		       ? JOIN_AGAIN
		       : err_set(e, ERR_BUSY,
				 "the schema of a new table could not be read; "
				 "Synod retries automatically");
}

/*
 * The checks read the catalogs again, so one can fail because a migration has
 * just altered the source's table. Excluding it would leave an outdated copy
 * for good. So it is first created again, and if it still fails, another
 * compilation must show that its columns are unchanged. Returns true if either
 * is needed.
 */
static bool mark_for_recheck(struct join *j)
{
	bool is_any = false;

	for (size_t i = 0; i < j->created->n; i++) {
		struct created_table *t = &j->created->tables[i];

		if (t->failure || t->is_rechecked ||
		    lookup_table_named(j->w.out, t->source))
			continue;
		t->is_rechecked = true;
		is_any = true;
	}
	if (is_any && !j->has_recreated) {
		j->needs_drop = j->has_recreated = true;
		*j->created = (struct creations){0};
		j->next->n_created = 0;
		j->next->creates = true;
	}
	return is_any;
}

static int join_tables(struct join *j, struct err *e)
{
	const Synod__Definition__Definition *d = j->env->current;
	bool is_settled = true;

	j->c->only_sync = j->was;
	if (j->env->creates)
		join_find_absent(j->c, &j->w);
	for (size_t i = 0; i < d->n_syncs; i++)
		resolve_register_sync(j->c, d->syncs[i]);
	for (size_t i = 0;
	     j->env->level >= LEVEL_COMPLETE_LOG && i < j->was->n_tables; i++)
		is_settled &= join_follow_renamed(j, i);
	j->out->is_unfinished = j->n_renamed || !is_settled;
	if (j->n_renamed)
		return settle_join(j, e);
	if (!is_settled)
		return 0;
	j->w.out->n_left_out = 0;
	j->w.out->left_out = NULL;
	missing_join(j->c, &j->w);
	resolve_patterns(j->c, &j->w);
	keep_virtual_tables(j);
	if (j->c->n_missing && !j->c->is_broken)
		return create_tables(j, e);
	if (!j->c->is_broken &&
	    join_check_created(j->c, *j->created, j->w.out, e))
		return e->code;
	for (size_t i = 0;
	     j->ask->needs_ranges && j->w.out->n_tables == j->was->n_tables &&
	     i < j->was->n_tables;
	     i++)
		compile_add_active_table(j->c, j->was->tables[i]);
	read_partitions(j);
	if (!j->c->is_broken)
		check_databases(j->c);
	if (j->c->is_broken)
		return err_set(
			e, ERR_NETWORK,
			"a connection of the sync is unreachable, so its tables cannot be checked; "
			"find it with synodctl doctor");
	if (j->created->n &&
	    define_set_replica_identities(
		    j->env, lookup_connection(d, mirror_origin_id(j->was)),
		    j->c->plan) &&
	    !j->n_repairs++)
		return JOIN_AGAIN;
	if (j->was->is_two_way && j->env->level >= LEVEL_COMPLETE_LOG)
		define_assign_ranges(j->env, j->c->out, false, j->c->plan);
	drop_failed(j);
	if (mark_for_recheck(j))
		return JOIN_AGAIN;
	join_report_missing(j);
	j->out->n_joined = j->w.out->n_tables + j->n_dropped - j->was->n_tables;
	if (is_unchanged(j))
		return 0;
	return settle_join(j, e);
}

int evolution_rename_table(const struct define_env *env,
			   const struct capture_shape *shape,
			   uint32_t connection_id, struct evolution *out,
			   struct err *e)
{
	const struct define_text none = {0};
	struct compile_partial aside;
	struct join j = {.env = env,
			 .c = &aside.c,
			 .out = out,
			 .was = lookup_sync_of(env->current, shape->table_id)};
	const struct rename r = {lookup_table(j.was, shape->table_id),
				 connection_id, shape->schema.table};

	*out = (struct evolution){0};
	arena_init(&out->arena, 16384);
	if (!lookup_side(r.table, connection_id))
		return 0;
	compile_partial_open(&aside, &none, env, &out->arena);
	j.w.out = copy_sync(&j);
	out->needs_hold =
		j.was->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
	int rc = join_rename_table(&j, &r, e);

	if (rc == 0)
		rc = settle_join(&j, e);
	compile_partial_close(&aside);
	return rc;
}

int evolution_add_tables(const struct define_text *d,
			 const struct define_env *env,
			 const struct evolve_request *ask,
			 struct evolution *out, struct err *e)
{
	struct compile_partial aside;
	struct define_env next = *env;
	struct creations created = {0};
	struct join j = {.next = &next,
			 .created = &created,
			 .ask = ask,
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
			"cannot add new tables to the sync, "
			"because the definition file that declares it is no longer retained; "
			"run synodctl config apply -f FILE again");
	next.creates =
		mirror_origin_id(j.was) && env->level >= LEVEL_COMPLETE_LOG;
	int rc = JOIN_AGAIN;

	for (j.needs_drop = true; rc == JOIN_AGAIN;) {
		const struct define_env now = next;
		const bool drops = j.needs_drop;

		j.needs_drop = false;
		j.env = &now;
		compile_partial_open(&aside, d, &now, &out->arena);
		rc = open_join(&j, text, e);
		if (!rc && drops)
			rc = join_drop_unjoined(j.c, j.was, e);
		if (!rc)
			rc = join_tables(&j, e);
		compile_partial_close(&aside);
	}
	return rc;
}
