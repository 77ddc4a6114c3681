/* The end of a rebuild: the definition follows the swap, and the replaced
 * tables are dropped. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/schema/rebuild.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/evolution/internal.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

void evolve_add_kept(Synod__Definition__Side *side, const char *table,
		     struct arena *arena)
{
	side->kept_tables = arena_widen(arena, side->kept_tables,
					side->n_kept_tables, 1, sizeof(char *));
	side->kept_tables[side->n_kept_tables++] = lend(table);
}

static int follow_swap(struct evolve *v, struct err *e)
{
	struct arena *arena = &v->out->arena;
	Synod__Definition__Table *t = reshape_copy(v->was, arena);
	Synod__Definition__Side *side = t->sides[1];
	const char *kept = rebuild_kept_name(side->table, arena);

	evolve_add_kept(side, kept, arena);
	side->former = side->table;
	side->table = side->replaces;
	side->replaces = lend("");
	if (strcmp(side->listed_as, side->table) == 0)
		side->listed_as = lend("");
	(void)snprintf(
		v->out->message, sizeof v->out->message,
		"%.200s: its new copy is in place on %.63s, and the old table is now %.100s",
		t->name,
		lookup_connection_name(v->env->current, side->connection_id),
		kept);
	return evolve_make_definition(v, t, e);
}

static int drop_kept(struct evolve *v, struct err *e)
{
	struct evolution *out = v->out;
	const size_t place = rebuilt_place(v->sync, v->was);
	struct evolve_side *target = arena_zero(&out->arena, 1, sizeof *target);
	const Synod__Definition__Side *side = v->was->sides[place];

	target->was = side;
	v->sides = target;
	v->n_sides = 1;
	if (evolve_find_connector(v, target, e))
		return e->code;
	const struct ddl_writer w = {.dialect = target->connector->kind,
				     .arena = &out->arena};

	out->lines =
		arena_zero(w.arena, side->n_kept_tables, sizeof *out->lines);
	for (size_t i = 0; i < side->n_kept_tables; i++)
		out->lines[out->n_lines++] = (struct evolve_line){
			'-', target->connection->name,
			schema_text(w.arena,
				    "%s has the rows from before the rebuild",
				    side->kept_tables[i])};
	(void)snprintf(out->message, sizeof out->message,
		       "%.200s: drop the table that its rebuild has replaced",
		       v->was->name);
	evolve_make_hash(v);
	int rc = evolve_check_hash(v, e);

	for (size_t i = 0; i < side->n_kept_tables && rc == 0; i++)
		rc = evolve_run_change(
			v, 0,
			writer_drop(&w,
				    &(struct schema_object){
					    .kind = OBJECT_TABLE,
					    .table = side->kept_tables[i]}),
			e);
	if (rc || v->ask->is_look)
		return rc;
	Synod__Definition__Table *t = reshape_copy(v->was, w.arena);

	t->sides[place]->n_kept_tables = 0;
	return evolve_make_definition(v, t, e);
}

/* An approval is for the table's other changes first. */
static bool is_approval(const struct evolve *v)
{
	struct reshaping_pending other;

	return v->ask->goal == EVOLVE_APPROVE && !v->ask->blind &&
	       evolve_find_kept(v->sync, v->was, NULL) &&
	       !reshaping_find_pending(v->was, NULL, &other);
}

int evolve_finish_rebuild(struct evolve *v, struct err *e)
{
	if (v->ask->goal != EVOLVE_FINISH_REBUILD && !is_approval(v))
		return 1;
	return v->ask->is_swapped ? follow_swap(v, e) : drop_kept(v, e);
}
