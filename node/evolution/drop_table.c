/* Drops a table on the other sides once an operator approves its drop on the
 * mirrored side. */
#include <stdio.h>

#include "base/check.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/interface/connector.h"
#include "node/evolution/internal.h"

/* If the table is the sync's last one, it stays in the definition. */
static int remove_table(struct evolve *v, struct err *e)
{
	v->out->is_removed = v->sync->n_tables > 1;
	return v->out->is_removed ? evolve_make_definition(v, NULL, e) : 0;
}

static int drop_on_side(struct evolve *v, size_t side, struct err *e)
{
	const struct evolve_side *s = &v->sides[side];
	const struct ddl_writer w = {.dialect = s->connector->kind,
				     .arena = &v->out->arena};

	CHECK(v->ask->goal == EVOLVE_APPROVE);
	CHECK(!sync_is_shadow(v->sync));
	if (!s->connector->alter.read ||
	    s->was->connection_id == v->sync->mirrored_id ||
	    s->was->n_constants)
		return 0;
	struct name_list tables = {0};
	int rc = 0;

	for (size_t i = 0; i < s->was->n_kept_tables; i++)
		name_list_add(&tables, s->was->kept_tables[i], w.arena);
	if (s->was->replaces[0])
		name_list_add(&tables, s->was->replaces, w.arena);
	name_list_add(&tables, s->was->table, w.arena);
	for (size_t i = 0; i < tables.n && rc == 0; i++)
		rc = evolve_run_change(
			v, side,
			writer_drop(&w,
				    &(struct schema_object){
					    .kind = OBJECT_TABLE,
					    .table = tables.names[i]}),
			e);
	return rc;
}

int evolve_approve_drop(struct evolve *v, struct err *e)
{
	struct evolution *out = v->out;
	const struct evolve_side *origin = NULL;
	struct connector_schema schema;

	if (!v->sync->mirrored_id || sync_is_shadow(v->sync) ||
	    v->ask->goal != EVOLVE_APPROVE ||
	    !(v->ask->blind & catalog_bit(v->sync->mirrored_id)))
		return 1;
	v->n_sides = v->was->n_sides;
	v->sides = arena_zero(&out->arena, v->n_sides, sizeof *v->sides);
	for (size_t i = 0; i < v->n_sides; i++) {
		v->sides[i].was = v->was->sides[i];
		if (evolve_find_connector(v, &v->sides[i], e))
			return e->code;
		if (v->was->sides[i]->connection_id == v->sync->mirrored_id)
			origin = &v->sides[i];
	}
	if (!origin || origin->connector->describe(
			       &origin->target, origin->was->table, &out->arena,
			       &schema, &(struct err){0}) != ERR_NOTFOUND)
		return 1;
	const struct evolve_line line = {'-', origin->connection->name,
					 "the table was dropped"};

	out->lines = arena_copy(&out->arena, &line, sizeof line);
	out->n_lines = 1;
	(void)snprintf(out->message, sizeof out->message,
		       "%.200s: dropped on all sides", v->was->name);
	evolve_make_hash(v);
	int rc = evolve_check_hash(v, e);

	for (size_t i = 0; i < v->n_sides && rc == 0; i++)
		rc = drop_on_side(v, i, e);
	return rc || v->ask->is_look ? rc : remove_table(v, e);
}
