/* Until a side has followed a change to a key that is not just wider, it can
 * give a second row the new key of an existing one. Such a change would replace
 * that row on the migrated side of a mirror, whose rows then win everywhere. So
 * the table is held there, until the other side has the key or is rebuilt. The
 * same applies to an update whose old values are not those of that row. */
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

static bool takes_key(const struct apply_row *row)
{
	return row->is_insert || row->change.is_key_changed ||
	       row->change.op == CHANGE_MOVE;
}

/* Was the update made from a row with other values than these? */
static bool has_other_base(const struct apply_row *row,
			   const struct change *other)
{
	const Synod__Definition__Table *t = row->table->table;
	const struct change *c = &row->change;
	struct value *before =
		mem_zero(c->n_values + other->n_values + 1, sizeof *before);
	struct value *there = before + c->n_values;
	const bool is_known =
		!change_before(c, before) && !change_values(other, there);
	bool is_other = false;

	for (uint32_t i = 0; is_known && i < c->n_values &&
			     i < other->n_values && i < t->n_fields;
	     i++) {
		const struct value *was = value_is_told(&before[i])
						  ? &before[i]
						  : &row->values[i];

		is_other |= value_is_told(was) && value_is_told(&there[i]) &&
			    !t->fields[i]->is_retired &&
			    !t->fields[i]->is_lossy &&
			    !value_equal(was, &there[i]);
	}
	free(before);
	return is_other;
}

/* Returns true if row i is an update that no earlier change explains. */
static bool needs_base(struct overwrite_check *c, size_t i)
{
	const struct apply_row *rows = c->a->group.rows, *row = &rows[i];
	const int field = ROW_KEYED;
	const bool is_first = overwrite_add_digest(
		&c->a->conflict->overwrite.written,
		digest64_seed(&field, sizeof field, apply_row_digest(row)));

	if (!row->change.has_before || row->change.op == CHANGE_DELETE)
		return false;
	while (!is_first && i-- > 0)
		if (apply_is_same_row(&rows[i], row))
			return has_other_base(row, &rows[i].change);
	return is_first;
}

static bool collides(const struct apply_row *row,
		     const struct overwrite_found *found)
{
	struct change existing;

	/* A row that cannot be read exists too. */
	if (takes_key(row))
		return found->existing.len || !found->is_read;
	return found->existing.len &&
	       !change_decode(value_buf_view(&found->existing), &existing) &&
	       has_other_base(row, &existing);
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
		if (!(needs_base(c, i) || takes_key(row)) ||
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
		const struct apply_row *row = &c->a->group.rows[taken.rows[i]];

		if (rc == 0 && collides(row, found))
			rc = report_collision(row->table, e);
		value_buf_free(&found->existing);
	}
	free(taken.rows);
	free(taken.found);
	return rc;
}
