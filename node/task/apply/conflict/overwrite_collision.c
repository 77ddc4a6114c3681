/* Until a side has followed a change to a key that is not just wider, it can
 * give a second row the new key of an existing one. Such a change would replace
 * that row on the migrated side of a mirror, whose rows then win everywhere. So
 * the table is held there, until the other side has the key or is rebuilt. */
#include <stdlib.h>

#include "base/digest.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/read/read.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* Only the table's newest ID learns that a side has followed. */
bool overwrite_may_collide(const struct apply *a,
			   const struct connector_table *t)
{
	if (!t->table->n_predecessor_ids || a->spec->level < LEVEL_DEPLOYS ||
	    gate_is_shadow(a))
		return false;
	const struct catalog_table *now =
		catalog_table(a->spec->catalog, t->table->id);

	while (now && now->successor_id)
		now = catalog_table(a->spec->catalog, now->successor_id);
	if (!migrated_is_side(now, apply_connection(a)))
		return false;
	for (size_t i = 0; i < now->table->n_sides; i++) {
		const Synod__Definition__Side *s = now->table->sides[i];

		if (s->has_old_key && !s->is_key_widened &&
		    s->connection_id != apply_connection(a))
			return true;
	}
	return false;
}

bool overwrite_may_collide_any(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++)
		if (overwrite_may_collide(a, &a->tables.list[i]))
			return true;
	return false;
}

/* An empty key stands for a TRUNCATE. */
static uint64_t removal_digest(uint32_t table_id, struct bytes key)
{
	const int field = ROW_REMOVED;

	return digest64_seed(&field, sizeof field,
			     task_row_digest(table_id, key));
}

static bool was_removed(const struct overwrite *o, const struct change *c)
{
	return overwrite_has_digest(o->written,
				    removal_digest(c->table_id, c->key)) ||
	       overwrite_has_digest(
		       o->written,
		       removal_digest(c->table_id, (struct bytes){0}));
}

static void choose_new_keys(struct overwrite_check *c)
{
	struct overwrite *o = &c->a->conflict->overwrite;
	const struct target_group *g = &c->a->group;

	for (size_t i = c->first; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		const struct change *change = &row->change;

		if (g->is_excluded[i] ||
		    !overwrite_may_collide(c->a, row->table))
			continue;
		const bool is_move = change->op == CHANGE_MOVE;

		if (is_move || change->op == CHANGE_DELETE ||
		    change->op == CHANGE_TRUNCATE)
			(void)overwrite_add_digest(
				&o->written,
				removal_digest(change->table_id,
					       is_move ? change->old_key
						       : change->key));
		if (!(row->is_insert || change->is_key_changed || is_move) ||
		    was_removed(o, change))
			continue;
		if (!c->rows) {
			c->rows = mem_zero(g->n_complete, sizeof *c->rows);
			c->found = mem_zero(g->n_complete, sizeof *c->found);
		}
		c->rows[c->n++] = i;
	}
}

/* ERR_SCHEMA would count as news for the leader at every retry, and so put off
 * the rebuild forever. */
static int report_collision(const struct connector_table *t, struct err *e)
{
	err_set_about(
		e, ERR_EXISTS, t->side->table, NULL,
		"a row of another side would replace one of %.80s under the new key; "
		"waiting until that side has the key or is rebuilt",
		t->table->name);
	e->about.table_id = t->table->id;
	return e->code;
}

int overwrite_check_collisions(const struct overwrite_check *c, struct err *e)
{
	struct overwrite_check taken = {.a = c->a, .first = c->first};

	choose_new_keys(&taken);
	int rc = taken.n ? overwrite_read_rows(&taken, e) : 0;

	for (size_t i = 0; i < taken.n; i++) {
		struct overwrite_found *found = &taken.found[i];

		/* A row that cannot be read exists too. */
		if (rc == 0 && (found->existing.len || !found->is_read))
			rc = report_collision(
				c->a->group.rows[taken.rows[i]].table, e);
		value_buf_free(&found->existing);
	}
	free(taken.rows);
	free(taken.found);
	return rc;
}
