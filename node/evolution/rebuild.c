/* Begins the rebuild of a table on a side that follows another. The table joins
 * its sync again under a new ID. On a one-way target, an empty copy stands in
 * for it until it is loaded. A bidirectional side has writers, so its copy gets
 * the old table's rows and name at once, and is then resynchronized. Until the
 * revision is committed, each attempt creates the copy again. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/constraint/key_ranges.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/check/check.h"
#include "node/define/common/lend.h"
#include "node/evolution/internal.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

struct rebuild {
	struct evolve *v;
	struct evolve_side target;
	size_t place; /* of that side */
	struct ddl_writer writer;
	/* The name that the copy will take, and its own. */
	const char *table, *copy;
	struct schema_model model; /* of the target */
	/* The active definition without the table, and the entry with the
	 * copy's name. */
	struct define_env env;
	const Synod__Definition__Sync *sync;
	struct define_table entry;
	struct creations created;
	/* Of attempts that have swapped a copy in, and lost their revision. */
	struct name_list kept;
	/* The target's tables whose cascading foreign key the swap has dropped.
	 */
	struct name_list orphaned;
};

/* -- obstacles ------------------------------------------------------------- */
static bool has_rejected_column(const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_altered; i++)
		if (s->altered[i]->state == COLUMN_STATE(REJECTED))
			return true;
	return false;
}

/* Rules name columns, and a new table does not know their earlier names. */
static bool has_rules(const struct evolve *v)
{
	const struct define_table *entry = v->text_table;
	const Synod__Definition__Table *t = v->was;
	bool has_any = entry->fields_key || entry->keys_key ||
		       entry->n_except || t->n_quality || t->n_sensitive ||
		       t->off_percent || t->keeps_deleted ||
		       t->dropped_filter[0];

	for (size_t i = 0; i < t->n_fields; i++)
		has_any |= t->fields[i]->off_percent > 0;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		has_any |= s->n_where || s->condition[0] || s->n_holds ||
			   s->n_constants || has_rejected_column(s);
	}
	return has_any;
}

static int find_obstacle(const struct rebuild *r, struct err *e)
{
	if (has_rules(r->v))
		return err_set(
			e, ERR_SCHEMA,
			"the definition has rules for its rows or columns");
	if (catalog_is_load_off(r->v->sync) && !r->v->was->has_joined)
		return err_set(e, ERR_SCHEMA, "its sync has no initial load");
	if (lookup_is_table_used(r->env.current, NULL,
				 r->target.was->connection_id, r->table))
		return err_set(e, ERR_SCHEMA,
			       "another sync uses it on the target");
	return 0;
}

/* -- the definition without the table -------------------------------------- */
static void leave_table_out(struct rebuild *r)
{
	const struct evolve *v = r->v;
	struct arena *arena = r->writer.arena;
	Synod__Definition__Definition *d =
		arena_copy(arena, v->env->current, sizeof *d);
	Synod__Definition__Sync *s = arena_copy(arena, v->sync, sizeof *s);

	s->tables = arena_zero(arena, v->sync->n_tables, sizeof(void *));
	s->n_tables = 0;
	for (size_t i = 0; i < v->sync->n_tables; i++)
		if (v->sync->tables[i] != v->was)
			s->tables[s->n_tables++] = v->sync->tables[i];
	d->syncs = arena_copy(arena, d->syncs, d->n_syncs * sizeof(void *));
	for (size_t i = 0; i < d->n_syncs; i++)
		if (d->syncs[i] == v->sync)
			d->syncs[i] = s;
	r->sync = s;
	r->env = *v->env;
	r->env.current = d;
	r->env.creates = true;
}

static void name_copy(struct rebuild *r)
{
	const Synod__Definition__Side *source = r->v->was->sides[1 - r->place];
	const struct define_named called[] = {
		{.name = lookup_connection_name(r->env.current,
						source->connection_id),
		 .text = source->table},
		{.name = r->target.connection->name, .text = r->copy}};

	r->entry = *r->v->text_table;
	r->entry.is_all = r->entry.is_pattern = false;
	r->entry.called = arena_copy(r->writer.arena, called, sizeof called);
	r->entry.n_called = sizeof called / sizeof *called;
}

/* -- the copy -------------------------------------------------------------- */
static int run_change(const struct rebuild *r, struct ddl_change change,
		      struct err *e)
{
	return writer_run(r->target.connector, &r->target.target, &change, e);
}

/* A one-way copy with rows is being loaded under a revision that this node has
 * yet to see. A bidirectional side's copy is never in the definition. */
static int drop_unused_copy(const struct rebuild *r, const char *copy,
			    struct err *e)
{
	struct connector_statement s = {
		.sql = writer_drop_if_empty(&r->writer, copy, true)};
	const struct schema_object table = {.kind = OBJECT_TABLE,
					    .table = copy};

	return run_change(
		r,
		r->v->sync->is_two_way
			? writer_drop(&r->writer, &table)
			: (struct ddl_change){.statements = &s, .n = 1},
		e);
}

/* If an earlier copy is still being loaded, the new one replaces that too. */
static int read_target(struct rebuild *r, struct err *e)
{
	struct schema_query query = {0};

	name_list_add(&query.tables, r->table, r->writer.arena);
	if (r->target.was->replaces[0])
		name_list_add(&query.tables, r->target.was->table,
			      r->writer.arena);
	r->model.arena = r->writer.arena;
	return r->target.connector->alter.read(&r->target.target, &query,
					       &r->model, e);
}

/* The sync's tables on the target. */
static struct name_list list_synced(const struct rebuild *r)
{
	struct name_list synced = {0};

	name_list_add(&synced, r->table, r->writer.arena);
	for (size_t i = 0; i < r->sync->n_tables; i++)
		name_list_add(&synced,
			      r->sync->tables[i]->sides[r->place]->table,
			      r->writer.arena);
	if (r->target.was->replaces[0])
		name_list_add(&synced, r->target.was->table, r->writer.arena);
	return synced;
}

static const char *write_preamble(const struct rebuild *r)
{
	const char *const retired[] = {r->table, r->target.was->replaces[0]
							 ? r->target.was->table
							 : r->copy};
	struct ddl_writer w = r->writer;
	const struct name_list synced = list_synced(r);
	struct sql s;

	sql_init(&s);
	for (size_t i = 0; i < sizeof retired / sizeof *retired; i++) {
		w.table = schema_span(&r->model, retired[i]);
		if (w.table.begin != w.table.end)
			sql_add(&s, "%s",
				rebuild_retire(&w, synced,
					       r->v->sync->mirrors_code));
	}
	return sql_finish(&s, w.arena);
}

static int explain_failure(const struct compile *c, struct err *e)
{
	if (c->problems->n)
		return err_set(e, ERR_SCHEMA, "%s", c->problems->items[0].text);
	return err_set(e, ERR_NETWORK,
		       "a connection of the sync is unreachable");
}

/* Its foreign keys are added after the load, like a mirror's other steps. */
static int create_copy(struct rebuild *r, struct compile *c,
		       struct define_env *next, struct err *e)
{
	(void)resolve_table_entry(c, r->v->text_sync, &r->entry);
	if (c->n_missing != 1 || c->is_broken)
		return explain_failure(c, e);
	struct missing_table *l = &c->missing[0];
	struct foreign_key *unique =
		arena_zero(c->arena, l->n_keys, sizeof *unique);
	size_t n = 0;

	for (size_t i = 0; i < l->n_keys; i++)
		if (!l->keys[i].parent_name)
			unique[n++] = l->keys[i];
	l->keys = unique;
	l->n_keys = n;
	l->pair.replaces = r->table;
	l->preamble = write_preamble(r);
	if (evolve_is_outdated(r->v))
		return err_set(e, ERR_BUSY, "the definition may have changed");
	r->created = join_create(c, next);
	if (r->created.n == 0)
		return explain_failure(c, e);
	if (r->created.tables[0].failure)
		return err_set(e, ERR_SCHEMA, "%s",
			       r->created.tables[0].failure);
	return run_change(r, rebuild_hide(&r->writer, r->copy), e);
}

/* The other tables take part, because foreign keys refer to them. ERR_CHANGED:
 * the source's table has been repaired, so the next attempt can succeed. */
static int check_copy(const struct rebuild *r, struct compile *c,
		      Synod__Definition__Table *t, struct err *e)
{
	Synod__Definition__Sync *s = arena_copy(c->arena, r->sync, sizeof *s);

	s->tables = arena_widen(c->arena, s->tables, s->n_tables, 1,
				sizeof(void *));
	s->tables[s->n_tables++] = t;
	c->out->syncs = arena_copy(c->arena, &s, sizeof(void *));
	c->out->n_syncs = 1;
	for (size_t i = 0; i < s->n_tables; i++)
		compile_add_active_table(c, s->tables[i]);
	check_databases(c);
	if (c->is_broken)
		return explain_failure(c, e);
	if (s->is_two_way)
		define_assign_ranges(c->env, c->out, false, c->plan);
	for (size_t i = 0; i < c->plan->n_changes; i++) {
		const struct define_change *k = &c->plan->changes[i];

		if (strcmp(k->class_name, "check failed") != 0 ||
		    (k->table && strcmp(k->table, t->sides[0]->table) != 0 &&
		     strcmp(k->table, t->sides[1]->table) != 0))
			continue;
		const bool is_repaired = define_set_replica_identities(
			c->env,
			lookup_connection(
				r->env.current,
				t->sides[1 - r->place]->connection_id),
			c->plan);

		return err_set(e, is_repaired ? ERR_CHANGED : ERR_SCHEMA, "%s",
			       k->text);
	}
	return 0;
}

/* ERR_CHANGED: the source's table has changed since it was copied. */
static int resolve_copy(struct rebuild *r, struct compile *c,
			Synod__Definition__Table **out, struct err *e)
{
	Synod__Definition__Sync scratch = *r->sync;
	Synod__Definition__Table *t =
		resolve_table_entry(c, r->v->text_sync, &r->entry);

	if (!t)
		return explain_failure(c, e);
	t->id = r->env.current->next_table_id;
	t->sides[r->place]->is_created = true;
	scratch.tables = &t;
	scratch.n_tables = 1;
	if (join_check_created(c, r->created, &scratch, e) ||
	    check_copy(r, c, t, e))
		return e->code;
	*out = t;
	return 0;
}

static void open_compilation(const struct rebuild *r,
			     const struct define_env *env,
			     struct compile_partial *out)
{
	compile_partial_open(out, r->v->text, env, r->writer.arena);
	out->c.only_sync = r->sync;
	for (size_t i = 0; i < env->current->n_connections; i++)
		out->c.connections[i].is_used = lookup_takes_part(
			r->sync, env->current->connections[i]->id);
	resolve_reachability(&out->c);
}

static int prepare_copy(struct rebuild *r, struct err *e)
{
	const Synod__Definition__Table *was = r->v->was;
	const char *first = r->copy;

	if (read_target(r, e))
		return e->code;
	while (name_list_has(r->model.tables,
			     rebuild_kept_name(r->copy, r->writer.arena))) {
		name_list_add(&r->kept,
			      rebuild_kept_name(r->copy, r->writer.arena),
			      r->writer.arena);
		r->copy = schema_text(r->writer.arena, "%s_%zu", first,
				      r->kept.n);
	}
	name_copy(r);
	/* An attempt that has lost its revision may have had an earlier ID. */
	for (size_t i = 0; i <= was->n_predecessor_ids; i++) {
		const char *copy =
			i < was->n_predecessor_ids
				? rebuild_copy_name(&r->writer, r->table,
						    was->predecessor_ids[i])
				: r->copy;

		if (name_list_has(r->model.tables, copy) &&
		    drop_unused_copy(r, copy, e))
			return e->code;
	}
	return r->v->sync->is_two_way
		       ? run_change(r, rebuild_check_fill(&r->writer, r->table),
				    e)
		       : 0;
}

static int fill_in_mysql(struct rebuild *r, enum rebuild_fill form,
			 struct err *e)
{
	struct schema_model model = {.arena = r->writer.arena};
	struct schema_query query = {.tables = list_synced(r)};

	name_list_add(&query.tables, r->copy, model.arena);
	if (r->target.connector->alter.read(&r->target.target, &query, &model,
					    e))
		return e->code;
	for (const struct schema_object *o = model.objects;
	     o != model.objects + model.n; o++)
		if ((o->on_delete || o->on_update) &&
		    strcmp(o->parent, r->table) == 0)
			name_list_add(&r->orphaned, o->table, model.arena);
	return run_change(
		r, rebuild_fill_mysql(&model, r->table, r->copy, form), e);
}

static int fill_and_swap(struct rebuild *r, struct err *e)
{
	if (evolve_is_outdated(r->v))
		return err_set(e, ERR_BUSY, "the definition may have changed");
	if (r->writer.dialect == NATIVE_POSTGRES)
		return run_change(
			r, rebuild_fill_postgres(&r->writer, r->table, r->copy),
			e);
	for (enum rebuild_fill form = FILL_PLAIN;; form++) {
		struct err why = {0};
		const int rc = fill_in_mysql(r, form, &why);

		if (!rc || evolve_is_transient(rc) || form + 1 == FILL__N)
			return rc ? err_copy(e, &why) : 0;
	}
}

static int make_copy(struct rebuild *r, Synod__Definition__Table **out,
		     struct err *e)
{
	struct define_env next = r->env;
	struct compile_partial partial;

	if (prepare_copy(r, e))
		return e->code;
	open_compilation(r, &r->env, &partial);
	int rc = create_copy(r, &partial.c, &next, e);

	compile_partial_close(&partial);
	if (rc)
		return rc;
	open_compilation(r, &next, &partial);
	rc = resolve_copy(r, &partial.c, out, e);
	compile_partial_close(&partial);
	if (rc == 0 && r->v->sync->is_two_way)
		rc = fill_and_swap(r, e);
	if (rc)
		(void)drop_unused_copy(r, r->copy, &(struct err){0});
	return rc;
}

/* -- the revision ---------------------------------------------------------- */
/* An earlier copy may have been swapped in since the last revision. */
static void keep_earlier_copy(const struct rebuild *r,
			      Synod__Definition__Side *side)
{
	const char *earlier = r->target.was->table;

	evolve_add_kept(side,
			name_list_has(r->model.tables, earlier)
				? earlier
				: rebuild_kept_name(earlier, r->writer.arena),
			r->writer.arena);
}

/* The copy already has the table's name. */
static void begin_comparison(const struct rebuild *r,
			     Synod__Definition__Table *t)
{
	Synod__Definition__Side *side = t->sides[r->place];

	t->name = r->v->was->name;
	side->table = r->target.was->table;
	side->listed_as = r->target.was->listed_as;
	side->replaces = lend("");
	for (size_t i = 0; i < r->kept.n; i++)
		evolve_add_kept(side, r->kept.names[i], r->writer.arena);
	evolve_add_kept(side, rebuild_kept_name(r->copy, r->writer.arena),
			r->writer.arena);
	resend_request_comparison(t->sides[1 - r->place], r->v->env->level);
}

/* The binlog has no cascades, and without the key the side repeats none of
 * those that the paused table's changes have had. */
static void compare_orphaned(const struct rebuild *r)
{
	const Synod__Definition__Definition *d = r->v->out->definition;

	for (size_t i = 0; d && i < r->sync->n_tables; i++) {
		const Synod__Definition__Table *t = r->sync->tables[i];

		if (name_list_has(r->orphaned, t->sides[r->place]->table))
			resend_request_comparison(
				lookup_any_table(d, t->id)->sides[1 - r->place],
				r->v->env->level);
	}
}

static int make_revision(const struct rebuild *r, Synod__Definition__Table *t,
			 struct err *e)
{
	struct evolve *v = r->v;
	const Synod__Definition__Side *was = r->target.was;
	Synod__Definition__Side *side = t->sides[r->place];
	const size_t source = 1 - r->place;

	t->has_joined = v->was->has_joined;
	t->sides[source]->listed_as = v->was->sides[source]->listed_as;
	t->sides[source]->former = v->was->sides[source]->former;
	side->listed_as = was->listed_as[0] ? was->listed_as : was->table;
	side->replaces = lend(r->table);
	side->rebuilt_digest = v->ask->digest;
	side->kept_tables = was->kept_tables;
	side->n_kept_tables = was->n_kept_tables;
	if (was->replaces[0])
		keep_earlier_copy(r, side);
	if (v->sync->is_two_way)
		begin_comparison(r, t);
	v->out->is_another = true;
	(void)snprintf(v->out->message, sizeof v->out->message,
		       "%.150s: it is rebuilt on %.63s, because %s", t->name,
		       r->target.connection->name, v->ask->reason);
	const int rc = evolve_make_definition(v, t, e);

	compare_orphaned(r);
	return rc;
}

static int record_failure(struct evolve *v, const struct err *why,
			  struct err *e)
{
	Synod__Definition__Table *t = reshape_copy(v->was, &v->out->arena);
	Synod__Definition__Side *side = t->sides[rebuilt_place(v->sync, t)];

	side->rebuild_failure = arena_strdup(&v->out->arena, why->text);
	side->rebuilt_digest = v->ask->digest;
	(void)snprintf(v->out->message, sizeof v->out->message,
		       "%.150s: it cannot be rebuilt: %.300s", t->name,
		       why->text);
	return evolve_make_definition(v, t, e);
}

int evolve_rebuild(struct evolve *v, struct err *e)
{
	const size_t place = rebuilt_place(v->sync, v->was);
	const Synod__Definition__Side *was = v->was->sides[place];
	struct rebuild r = {.v = v,
			    .place = place,
			    .target.was = was,
			    .table = was->replaces[0] ? was->replaces
						      : was->table};
	Synod__Definition__Table *t = NULL;
	struct err why = {0};

	if (evolve_find_connector(v, &r.target, e))
		return e->code;
	r.writer = (struct ddl_writer){
		.dialect = r.target.connector->kind,
		.arena = &v->out->arena,
		.first_key = v->sync->is_two_way
				     ? numbers_first_key(was->connection_id)
				     : 0};
	r.copy = rebuild_copy_name(&r.writer, r.table, v->was->id);
	leave_table_out(&r);
	if (!evolve_find_text(v, &why) && !find_obstacle(&r, &why) &&
	    !make_copy(&r, &t, &why) && t)
		return make_revision(&r, t, e);
	return evolve_is_transient(why.code) ? err_copy(e, &why)
					     : record_failure(v, &why, e);
}
