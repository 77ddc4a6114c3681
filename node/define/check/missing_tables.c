/* Checks that Synod's account may create the tables that a side lacks. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "node/define/common/lend.h"

static size_t gather_new(struct compile *c, const struct compile_connection *k,
			 struct connector_table *out)
{
	size_t n = 0;

	for (size_t i = 0; i < c->n_missing; i++) {
		const struct missing_table *l = &c->missing[i];
		if (l->into != k || l->is_shared)
			continue;
		Synod__Definition__Side *side =
			arena_alloc(c->arena, sizeof *side);
		synod__definition__side__init(side);
		side->table = lend(l->schema.table);
		side->connection_id = k->definition->id;
		side->is_target = true;
		side->is_source = l->sync->is_two_way;
		out[n++] = (struct connector_table){
			.table = create_numbered_table(l, c->arena),
			.side = side,
			.is_two_way = l->sync->is_two_way,
			.needs_ddl = l->sync->schema == DEFINE_SCHEMA_MIRROR &&
				     !c->env->creates};
	}
	return n;
}

/* Has the check of the existing tables already made this server finding? */
static bool is_known_finding(const struct connector_findings *known,
			     const struct connector_finding *f)
{
	for (size_t i = 0; !f->table && i < known->n; i++)
		if (strcmp(known->list[i].text, f->text) == 0)
			return true;
	return false;
}

void check_missing_tables(struct compile *c, struct compile_connection *k,
			  struct connector_findings *out)
{
	struct connector_findings found = {.arena = c->arena};
	struct err e = {0};

	if (!c->n_missing || k->is_down || k->node || k->stand_in ||
	    !k->connector || !k->connector->alter.check)
		return;
	const struct connector_target target = compile_target(c, k);
	struct connector_table *tables =
		arena_alloc(c->arena, c->n_missing * sizeof tables[0]);
	size_t n = gather_new(c, k, tables);
	if (n && k->connector->alter.check(&target, tables, n, &found, &e)) {
		compile_mark_down(c, k, &e);
		return;
	}
	for (size_t i = 0; i < found.n; i++) {
		if (!(found.list[i].is_fatal ||
		      found.list[i].labels & FINDING_NOTE) ||
		    is_known_finding(out, &found.list[i]))
			continue;
		connector_find(out, true, NULL, NULL, "%s", "");
		out->list[out->n - 1] = found.list[i];
	}
}
