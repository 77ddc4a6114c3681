/* Calls a connection's connector, on this node or through another node that can
 * reach the database. */
#include "connectors/interface/connector.h"
#include "node/define/common/remote_check.h"
#include "node/define/resolve/internal.h"
#include "node/script/script_expression.h"

struct connector_target define_target(const struct define_env *env,
				      const Synod__Definition__Connection *k)
{
	return (struct connector_target){.connection = k,
					 .cluster = env->cluster,
					 .secrets = env->secrets,
					 .node = env->node,
					 .base_dir = env->base_dir,
					 .expressions = &script_expressions};
}

struct connector_target compile_target(const struct compile *c,
				       const struct compile_connection *k)
{
	return define_target(c->env,
			     (k->stand_in ? k->stand_in : k)->definition);
}

static struct remote_check
remote_check_of(struct compile *c, const struct compile_connection *k,
		const struct connector_target *target)
{
	return (struct remote_check){.others = c->env->others,
				     .target = target,
				     .arena = c->arena,
				     .node = k->node};
}

void compile_mark_down(struct compile *c, struct compile_connection *k,
		       const struct err *e)
{
	if (k->is_down)
		return;
	k->is_down = true;
	c->is_broken = true;
	struct define_change *change =
		line_add(c->plan, LINE_FAILED,
			 of_connection(k->definition->name), "%s", e->text);
	if (e->code != ERR_PERMISSION || !k->connector ||
	    !k->connector->account)
		return;
	const struct connector_target target = compile_target(c, k);
	change->repair = k->connector->account(&target, c->arena);
	change->is_login_refused = change->repair != NULL;
}

/*
 * Tests the connection from this node, and on failure from the others. A SQLite
 * file or a secret may exist on only one host.
 */
static int reach_connection(struct compile *c, struct compile_connection *k,
			    struct err *e)
{
	struct connector_target target = compile_target(c, k);
	struct remote_check remote_check = remote_check_of(c, k, &target);
	char line[CONNECTOR_TEXT_MAX];
	struct err theirs = {0};

	remote_check_foresee_test(&remote_check);
	int error = secrets_test(k->connector, &target, line, sizeof line, e);
	if (!error || !c->env->others) {
		remote_check_withdraw(&remote_check);
		return error;
	}
	if (remote_check_test(&remote_check, &theirs)) {
		if (e->code != ERR_NETWORK && e->code != ERR_TIMEOUT)
			return e->code;
		return err_set(e, e->code, "%s" DEFINE_UNREACHED, e->text);
	}
	k->node = remote_check.node;
	return 0;
}

void resolve_reachability(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *k = &c->connections[i];
		struct err e = {0};
		if (!k->is_used)
			continue;
		if (!k->connector) {
			err_set(&e, ERR_INVALID,
				"this node has no connector of type %s; "
				"use a node that has it (--endpoint URL)",
				k->definition->type);
			compile_mark_down(c, k, &e);
		} else if (reach_connection(c, k, &e) == 0) {
			continue;
		} else if (sites_may_be_offline(c, k, e.code)) {
			k->away = arena_copy(c->arena, &e, sizeof e);
		} else {
			compile_mark_down(c, k, &e);
		}
	}
	sites_choose_stand_ins(c);
}

int compile_describe(struct compile *c, const struct compile_connection *k,
		     const char *table, struct connector_schema *out,
		     struct err *e)
{
	const struct connector_look *known = compile_cached_table(k, table);
	struct connector_target target = compile_target(c, k);
	struct remote_check remote_check = remote_check_of(c, k, &target);

	if (known && known->code)
		return err_set(e, known->code, "%s", known->why);
	if (known) {
		*out = known->schema;
		return 0;
	}
	if (k->node)
		return remote_check_describe(&remote_check, table, out, e);
	return k->connector->describe(&target, table, c->arena, out, e);
}

int compile_describe_all(struct compile *c, const struct compile_connection *k,
			 struct connector_look *looks, size_t n, struct err *e)
{
	struct connector_target target = compile_target(c, k);
	struct remote_check remote_check = remote_check_of(c, k, &target);

	if (k->node)
		return remote_check_describe_all(&remote_check, looks, n, e);
	return k->connector->describe_all(&target, looks, n, c->arena, e);
}

int compile_list_tables(struct compile *c, const struct compile_connection *k,
			const char **names, struct err *e)
{
	struct connector_target target = compile_target(c, k);
	struct remote_check remote_check = remote_check_of(c, k, &target);

	if (k->node)
		return remote_check_tables(&remote_check, names,
					   REMOTE_CHECK_NAMES_MAX, e);
	return k->connector->tables(&target, c->arena, names,
				    REMOTE_CHECK_NAMES_MAX, e);
}

int compile_open_reader(struct compile *c, struct compile_connection *k,
			const struct connector_table *table)
{
	const struct connector_target target = compile_target(c, k);
	struct err e = {0};

	if (k->node || !k->connector->read.open || table->side->condition[0])
		return ERR_REFUSED;
	if (k->reader && k->connector->read.turn &&
	    !k->connector->read.turn(k->reader, table, &e))
		return 0;
	if (k->reader)
		k->connector->read.close(k->reader);
	k->reader = NULL;
	return k->connector->read.open(&target, table, &k->reader, &e);
}

void compile_close_readers(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *k = &c->connections[i];
		if (k->reader)
			k->connector->read.close(k->reader);
		k->reader = NULL;
	}
}
