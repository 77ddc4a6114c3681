/* Has each connector check its server and tables, and turns the findings into
 * plan lines. */
#include <stdlib.h>
#include <string.h>

#include "connectors/common/sql/online.h"
#include "connectors/common/sql/unfit.h"
#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

/*
 * Does the active definition write this table? If table is NULL, does it
 * capture from the connection?
 */
static bool is_in_force(const struct compile *c, uint32_t connection_id,
			const char *table)
{
	const Synod__Definition__Definition *d = c->env->current;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Side *side = lookup_side(
				d->syncs[i]->tables[j], connection_id);
			if (side && !table && side->is_source)
				return true;
			if (side && table && side->is_target &&
			    strcmp(side->table, table) == 0)
				return true;
		}
	return false;
}

/* The source of a table without a key always sends whole rows. */
static bool sends_old_rows(struct compile *c, const Synod__Definition__Table *t)
{
	const Synod__Definition__Side *source = t->sides[0];
	const struct connector_schema *schema = compile_cached_schema(
		compile_connection_of(c, source->connection_id), source->table);

	return keyless_is(t) ||
	       (schema && schema->tells_before && !schema->needs_identity);
}

static bool is_moot(struct compile *c, const struct compile_connection *k,
		    const struct connector_finding *f)
{
	if (f->labels & FINDING_ALL_TABLES && c->only_sync)
		return true;
	if (f->labels & FINDING_FIRST &&
	    is_in_force(c, k->definition->id, f->table))
		return true;
	if (!(f->labels & FINDING_NEEDS_OLD_ROW) || !f->table)
		return false;
	for (size_t i = 0; i < k->n_tables; i++)
		if (strcmp(k->tables[i].side->table, f->table) == 0 &&
		    !sends_old_rows(c, k->tables[i].table))
			return false;
	return true;
}

static void take_findings(struct compile *c, size_t i,
			  const struct connector_findings *found)
{
	for (size_t j = 0; j < found[i].n; j++) {
		const struct connector_finding *f = &found[i].list[j];
		if (check_cascade_finding(c, i, f, found))
			continue;
		if (is_moot(c, &c->connections[i], f))
			continue;
		enum line_kind kind =
			f->labels & FINDING_NOTE ? LINE_NOTE : LINE_WARNING;
		struct define_change *change = line_add(
			c->plan, f->is_fatal ? LINE_FAILED : kind,
			of_connection(c->connections[i].definition->name),
			"%s%s%s", f->table ? f->table : "",
			f->table ? ": " : "", f->text);
		change->repair = online_repair(
			c->connections[i].connector->kind, f->repair, c->arena);
		change->table = f->table;
		change->shape =
			kind == LINE_NOTE && !(f->labels & FINDING_ALIKE)
				? change->text
				: f->shape;
		change->labels = f->labels;
	}
}

static void add_estimate(struct compile *c, const struct compile_connection *k)
{
	struct connector_findings found = {.arena = c->arena};

	if (k->n_tables == 0 || k->is_down || !k->connector ||
	    !k->connector->estimate)
		return;
	const struct connector_target target = compile_target(c, k);

	k->connector->estimate(&target, create_outline_definition(c, k),
			       &found);
	for (size_t i = 0; i < found.n; i++) {
		const struct connector_finding *f = &found.list[i];
		struct define_change *change = line_add(
			c->plan,
			f->labels & FINDING_NOTE ? LINE_ESTIMATE : LINE_WARNING,
			of_connection(k->definition->name), "%s%s%s",
			f->table ? f->table : "", f->table ? ": " : "",
			f->text);

		change->table = f->table;
		change->labels = f->labels;
	}
}

struct tables_check {
	struct compile *c;
	const struct compile_connection *k;
};

static const Synod__Definition__Sync *planned_sync(void *ctx, uint32_t table_id)
{
	const struct compile *c = ((struct tables_check *)ctx)->c;

	return c->only_sync ? c->only_sync : lookup_sync_of(c->out, table_id);
}

static int check_planned(void *ctx, const struct connector_table *tables,
			 struct connector_findings *out, struct err *e)
{
	const struct tables_check *x = ctx;
	struct compile_connection k = *x->k;

	k.tables = arena_copy(x->c->arena, tables, k.n_tables * sizeof *tables);
	return check_in_rounds(x->c, &k, out, e);
}

struct check_answer {
	struct connector_findings found;
	int code;
	struct err e;
};

static int check_connection(struct compile *c, size_t i, void *ctx)
{
	const struct compile_connection *k = &c->connections[i];
	struct check_answer *a = (struct check_answer *)ctx + i;
	struct tables_check x = {c, k};
	const struct mode_check check = {.tables = k->tables,
					 .n = k->n_tables,
					 .ctx = &x,
					 .sync_of = planned_sync,
					 .check = check_planned,
					 .env = c->env};

	*a = (struct check_answer){.found.arena = c->arena};
	if (k->n_tables > 0 && !k->is_down && !k->stand_in)
		a->code = mode_check_tables(&check, &a->found, &a->e);
	unfit_filter(&(struct unfit_check){k->tables, k->n_tables, c->out,
					   c->env->current},
		     &a->found);
	return a->code;
}

static void check_all(struct compile *c, struct connector_findings *found)
{
	struct check_answer *answers =
		mem_zero(c->out->n_connections + 1, sizeof *answers);

	fanout_run(c, check_connection, answers);
	for (size_t i = 0; i < c->out->n_connections; i++) {
		found[i] = answers[i].found;
		found[i].arena = c->arena;
		if (!answers[i].code)
			continue;
		compile_mark_down(c, &c->connections[i], &answers[i].e);
		found[i].n = 0;
	}
	free(answers);
	check_virtual_tables(c, found);
}

void check_connectors(struct compile *c)
{
	size_t n = c->out->n_connections;
	struct connector_findings *found =
		arena_alloc(c->arena, (n + 1) * sizeof *found);

	check_all(c, found);
	while (check_exclude_unsupported(c, found))
		check_all(c, found);
	for (size_t i = 0; i < n; i++)
		check_missing_tables(c, &c->connections[i], &found[i]);
	for (size_t i = 0; i < n; i++)
		take_findings(c, i, found);
	check_apply_modes(c, found);
	for (size_t i = 0; i < n; i++)
		add_estimate(c, &c->connections[i]);
}
