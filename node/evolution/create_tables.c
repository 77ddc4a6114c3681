/* A running sync creates the tables that its source has gained. A migration may
 * alter such a table again before it has joined, and the leader may fail at any
 * point. A revision therefore first records that the table is Synod's. Until it
 * has joined or is excluded, each attempt drops it and creates it again. */
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/writer.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/evolution/internal.h"
#include "proto/lookup.h"

static const char failure_prefix[] = "it could not be created on ";

/* Replaces the table's entry, if it has one. The others may be borrowed. */
static Synod__Definition__LeftOut *set_left_out(struct compile *c,
						Synod__Definition__Sync *s,
						const char *table,
						const char *why)
{
	Synod__Definition__LeftOut **before = s->left_out;
	const size_t n = s->n_left_out;

	s->left_out = arena_zero(c->arena, n + 1, sizeof(void *));
	s->n_left_out = 0;
	for (size_t i = 0; i < n; i++)
		if (strcmp(before[i]->table, table) != 0)
			s->left_out[s->n_left_out++] = before[i];
	resolve_add_left_out(c->arena, s, table, why, c->env->level);
	return s->left_out[s->n_left_out - 1];
}

static bool has_table(struct compile *c, struct compile_connection *k,
		      const char *table)
{
	const struct ddl_writer w = {.dialect = k->connector->kind,
				     .arena = c->arena};
	const char *path = writer_path(&w, table);

	for (size_t i = 0; i < k->n_names; i++)
		if (strcmp(k->names[i], table) == 0)
			return true;
	for (size_t i = 0; i < k->n_names; i++)
		if (strcmp(writer_path(&w, k->names[i]), path) == 0)
			return true;
	return false;
}

/* A table that has rows, or that Synod may not drop, joins as it is. */
static int check_drops(const struct define_plan *p, struct err *e)
{
	for (size_t i = 0; i < p->n_creates; i++) {
		const struct define_create *s = &p->creates[i];

		if (s->code == ERR_BUSY || s->code == ERR_TIMEOUT ||
		    s->code == ERR_NETWORK || s->code == ERR_CLOSED)
			return err_set(
				e, ERR_BUSY,
				"the outdated copy of table %.200s could not be dropped on %.64s: "
				"%.200s; Synod retries automatically",
				s->table, s->connection->name, s->failure);
	}
	return 0;
}

int join_drop_unjoined(struct compile *c, const Synod__Definition__Sync *s,
		       struct err *e)
{
	struct define_plan *p = c->plan;

	for (size_t i = 0; i < s->n_left_out; i++)
		for (size_t j = 0; j < s->left_out[i]->n_creations; j++) {
			const Synod__Definition__Creation *made =
				s->left_out[i]->creations[j];
			struct compile_connection *k =
				compile_connection_of(c, made->connection_id);

			if (!k || k->is_down || !compile_fetch_names(c, k) ||
			    !has_table(c, k, made->table))
				continue;
			p->creates =
				arena_widen(c->arena, p->creates, p->n_creates,
					    1, sizeof *p->creates);
			p->creates[p->n_creates++] = (struct define_create){
				.connection = k->definition,
				.connector = k->connector,
				.node = k->node,
				.table = made->table,
				.sql = writer_drop_if_empty(
					&(struct ddl_writer){
						.dialect = k->connector->kind,
						.arena = c->arena},
					made->table, true)};
		}
	if (!p->n_creates)
		return 0;
	define_create(c->env, p);
	return check_drops(p, e) ? e->code : JOIN_AGAIN;
}

void join_find_absent(struct compile *c, const struct sync_work *w)
{
	for (size_t i = 0; !w->out->is_two_way && i < w->out->n_tables; i++) {
		const Synod__Definition__Table *t = w->out->tables[i];
		bool is_absent = false;

		/* A target may have just repeated a rename, or swapped in a
		 * copy. */
		for (size_t j = 1; t->has_joined && !t->sides[0]->former[0] &&
				   j < t->n_sides && !t->sides[j]->replaces[0];
		     j++) {
			struct compile_connection *k = compile_connection_of(
				c, t->sides[j]->connection_id);

			is_absent |= !k->is_down && k->connector->alter.run &&
				     compile_fetch_names(c, k) &&
				     !has_table(c, k, t->sides[j]->table);
		}
		const struct define_table *text =
			is_absent ? resolve_entry_for_table(w->text,
							    c->env->current, t,
							    c->arena)
				  : NULL;

		if (text)
			(void)resolve_table_entry(c, w->text, text);
	}
}

static bool is_announced(const Synod__Definition__Sync *s, const char *table)
{
	const Synod__Definition__LeftOut *l = absent_find_left_out(s, table);

	/* Announcing each retry would take two revisions. */
	return lookup_table_named(s, table) ||
	       (l && (l->n_creations || strncmp(l->why, failure_prefix,
						strlen(failure_prefix)) == 0));
}

bool join_announce(struct compile *c, Synod__Definition__Sync *s)
{
	bool is_any = false;

	for (size_t i = 0; i < c->n_missing; i++) {
		if (is_announced(s, c->missing[i].was))
			continue;
		Synod__Definition__LeftOut *l = set_left_out(
			c, s, c->missing[i].was, "Synod is creating it");

		l->creations = arena_zero(c->arena, s->n_connection_ids,
					  sizeof(void *));
		for (size_t j = i;
		     j < c->n_missing && l->n_creations < s->n_connection_ids;
		     j++) {
			Synod__Definition__Creation made;

			synod__definition__creation__init(&made);
			made.connection_id = c->missing[j].into->definition->id;
			made.table = lend(c->missing[j].schema.table);
			if (strcmp(c->missing[j].was, l->table) == 0)
				l->creations[l->n_creations++] = arena_copy(
					c->arena, &made, sizeof made);
		}
		is_any = true;
	}
	return is_any;
}

/* Returns 0 if the table was not described. */
static uint64_t digest_columns(const struct compile_connection *k,
			       const char *table)
{
	const struct connector_schema *schema = compile_cached_schema(k, table);
	uint64_t digest = 0;

	for (size_t i = 0; schema && i < schema->n; i++) {
		const struct connector_column *c = &schema->columns[i];

		digest = digest64_seed(c->name, strlen(c->name),
				       digest + c->is_key +
					       2 * (uint64_t)c->is_nullable);
		digest = digest64_seed(c->native, strlen(c->native), digest);
	}
	return digest;
}

static const char *find_failure(struct compile *c,
				const struct missing_table *l)
{
	for (size_t i = 0; i < c->plan->n_creates; i++) {
		const struct define_create *s = &c->plan->creates[i];

		if (s->failure && s->connection == l->into->definition &&
		    strcmp(s->table, l->schema.table) == 0)
			return schema_text(c->arena, "%s%s: %s", failure_prefix,
					   s->connection->name, s->failure);
	}
	return NULL;
}

struct creations join_create(struct compile *c, struct define_env *next)
{
	const Synod__Definition__Sync *s = c->only_sync;
	struct creations done = {
		arena_zero(c->arena, c->n_missing, sizeof *done.tables), 0};

	/* Foreign keys may reference the tables that the sync has. */
	for (size_t i = 0; i < s->n_tables; i++)
		compile_add_active_table(c, s->tables[i]);
	create_plan_statements(c);
	if (c->is_broken)
		return done;
	define_create(c->env, c->plan);
	define_list_created(c->plan, c->arena, next);
	for (const struct missing_table *l = c->missing; done.n < c->n_missing;
	     l++)
		done.tables[done.n++] = (struct created_table){
			.source = l->was,
			.failure = find_failure(c, l),
			.target = l->schema.table,
			.target_id = l->into->definition->id,
			.source_id = l->from->definition->id,
			.columns = digest_columns(l->from, l->was)};
	return done;
}

/* CREATE TABLE IF NOT EXISTS also succeeds if a type, a view or an index has
 * the name. */
static const char *find_absence(struct compile *c,
				const struct created_table *t)
{
	struct compile_connection *k = compile_connection_of(c, t->target_id);

	if (k->is_down || !compile_fetch_names(c, k) ||
	    has_table(c, k, t->target))
		return NULL;
	return schema_text(c->arena, "%s%s: another object there has its name",
			   failure_prefix, k->definition->name);
}

/* The compilation has not described a table that a target lacks. */
static uint64_t digest_source(struct compile *c, const struct created_table *t)
{
	struct compile_connection *k = compile_connection_of(c, t->source_id);

	if (t->columns && !compile_cached_schema(k, t->source))
		(void)compile_fetch_keys(c, k, t->source);
	return digest_columns(k, t->source);
}

int join_check_created(struct compile *c, struct creations done,
		       Synod__Definition__Sync *s, struct err *e)
{
	for (size_t i = 0; i < done.n; i++) {
		struct created_table *t = &done.tables[i];

		if (lookup_table_named(c->only_sync, t->source))
			continue;
		/* The migration may also have caused the failure. Recording
		 * that would withdraw the announcement. */
		if (t->columns != digest_source(c, t))
			return err_set(
				e, ERR_CHANGED,
				"table %.200s was altered while it was copied; "
				"Synod retries automatically",
				t->source);
		if (!t->failure && !lookup_table_named(s, t->source))
			t->failure = find_absence(c, t);
		if (t->failure && !lookup_table_named(s, t->source))
			set_left_out(c, s, t->source, t->failure);
	}
	return 0;
}
