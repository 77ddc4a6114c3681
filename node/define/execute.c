/* Runs the statements of an accepted plan: it creates missing tables, assigns
 * key ranges and sets replica identities. The stages themselves write
 * nothing. */
#include <string.h>

#include "connectors/common/schema/writer.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/sql/online.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/common/remote_check.h"
#include "node/define/plan/plan.h"

static void fail_statement(struct define_plan *p, struct define_create *of,
			   const char *why)
{
	struct define_change *change =
		line_add(p, LINE_FAILED, of_connection(of->connection->name),
			 "%s: could not create the table; "
			 "its owner can create it manually: %s",
			 of->table, why);

	of->failure = arena_strdup(&p->arena, why);
	change->table = of->table;
	change->shape = "could not create the table";
	change->repair = online_repair(of->connector->kind, of->sql, &p->arena);
}

/* Statements for one connection. */
struct statement_batch {
	struct arena *arena;
	struct connector_statement *list;
	size_t n;
};

/* Runs the statements on the node that can reach the database. */
static int run_batch(const struct define_env *env,
		     const struct define_create *of, struct statement_batch *b,
		     struct err *e)
{
	const struct connector_target target =
		define_target(env, of->connection);
	struct remote_check remote_check = {.others = env->others,
					    .target = &target,
					    .arena = b->arena,
					    .node = of->node};

	return of->node ? remote_check_run(&remote_check, b->list, b->n, e)
			: of->connector->alter.run(&target, b->list, b->n,
						   b->arena, e);
}

static void create_on(const struct define_env *env, struct define_plan *p,
		      const struct define_create *first)
{
	struct statement_batch b = {.arena = &p->arena};
	struct define_create **of =
		arena_alloc(&p->arena, (p->n_creates + 1) * sizeof(void *));
	struct err e = {0};

	b.list = arena_alloc(&p->arena, (p->n_creates + 1) * sizeof b.list[0]);
	for (size_t i = 0; i < p->n_creates; i++) {
		if (p->creates[i].connection != first->connection)
			continue;
		b.list[b.n] =
			(struct connector_statement){.sql = p->creates[i].sql};
		of[b.n++] = &p->creates[i];
	}
	int rc = run_batch(env, first, &b, &e);
	for (size_t i = 0; i < b.n; i++) {
		of[i]->code = rc ? rc : b.list[i].code;
		if (of[i]->code)
			fail_statement(p, of[i], rc ? e.text : b.list[i].why);
	}
}

void define_create(const struct define_env *env, struct define_plan *p)
{
	for (size_t i = 0; i < p->n_creates; i++) {
		bool is_done = false;
		for (size_t j = 0; j < i; j++)
			is_done |= p->creates[j].connection ==
				   p->creates[i].connection;
		if (!is_done)
			create_on(env, p, &p->creates[i]);
	}
	plan_sort(p);
}

void define_list_created(const struct define_plan *p, struct arena *arena,
			 struct define_env *env)
{
	Synod__Definition__Creation **list =
		arena_zero(arena, p->n_creates, sizeof(void *));

	for (size_t i = 0; i < p->n_creates; i++) {
		const struct define_create *s = &p->creates[i];
		const struct ddl_writer w = {.dialect = s->connector->kind,
					     .arena = arena};
		Synod__Definition__Creation made;

		synod__definition__creation__init(&made);
		made.connection_id = s->connection->id;
		made.table = lend(writer_path(&w, s->table));
		made.defers_foreign_keys = s->defers_foreign_keys;
		list[i] = arena_copy(arena, &made, sizeof made);
	}
	env->created = list;
	env->n_created = p->n_creates;
	env->creates = false;
}

static void assign_on(const struct define_env *env,
		      const Synod__Definition__Connection *k, bool only_created,
		      struct define_plan *p)
{
	const struct define_create to = {
		.connection = k,
		.connector = connector_in(env->connector, k->type)};
	const char *subject = line_format(p, "connection %s", k->name);
	struct statement_batch b = {.arena = &p->arena,
				    .list = arena_zero(&p->arena,
						       p->n_changes + 1,
						       sizeof *b.list)};
	size_t n_kept = 0;

	for (size_t i = 0; i < p->n_changes; i++) {
		const struct define_change *c = &p->changes[i];

		if (c->labels == FINDING_NUMBERS && c->repair && c->table &&
		    strcmp(c->what, subject) == 0 &&
		    (!only_created ||
		     create_was_made(env, k, c->table, &p->arena)))
			b.list[b.n++].sql = c->repair;
	}
	if (!b.n || run_batch(env, &to, &b, &(struct err){0}))
		return;
	for (size_t i = 0, at = 0; i < p->n_changes; i++)
		if (at == b.n || p->changes[i].repair != b.list[at].sql ||
		    b.list[at++].code)
			p->changes[n_kept++] = p->changes[i];
	p->n_changes = n_kept;
}

void define_assign_ranges(const struct define_env *env,
			  const Synod__Definition__Definition *d,
			  bool only_created, struct define_plan *p)
{
	for (size_t i = 0; i < d->n_connections; i++)
		assign_on(env, d->connections[i], only_created, p);
}

bool define_set_replica_identities(const struct define_env *env,
				   const Synod__Definition__Connection *k,
				   struct define_plan *p)
{
	const struct define_create to = {
		.connection = k,
		.connector = connector_in(env->connector, k->type)};
	const char *subject = line_format(p, "connection %s", k->name);
	bool is_any = false;

	for (size_t i = 0; i < p->n_changes; i++) {
		const struct define_change *c = &p->changes[i];

		if (strcmp(c->class_name, "check failed") != 0 || !c->table ||
		    !c->repair || strcmp(c->what, subject) != 0 ||
		    !strstr(c->repair, "REPLICA IDENTITY FULL"))
			continue;
		struct connector_statement s = {
			.sql = create_whole_rows(to.connector, c->table, true,
						 &p->arena)};

		is_any |=
			s.sql &&
			!run_batch(env, &to,
				   &(struct statement_batch){&p->arena, &s, 1},
				   &(struct err){0}) &&
			!s.code;
	}
	return is_any;
}
