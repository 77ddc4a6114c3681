/* Other tables overtake a held one. That is harmless until one of these changes
 * comes, from which on its table is held too:
 *
 * - a child row whose parent is missing, or may be deleted by a held change
 * - the delete of a parent, to which held changes may refer
 * - any change of a table that has replaced the held one */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/ledger/row/skipped.h"
#include "node/task/apply/read/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"

enum { FOREIGN_KEYS_US = 5 * 1000 * 1000 };

/* One held table. The arrays have an element for each table of the task. */
struct check {
	struct apply *a;
	const struct hold *hold;
	const struct connector_table *table;
	uint64_t change_index, removal_index;
	bool *is_child, *is_parent; /* also indirectly */
	bool is_former, has_found;
};

static size_t count_tables(const struct apply *a)
{
	return a->tables.n + a->tables.n_behind;
}

static int refresh_foreign_keys(struct apply *a, struct err *e)
{
	struct fk_graph *k = &a->read->holding.foreign_keys;

	if (k->read_us &&
	    (a->large.has_begun || apply_now(a) - k->read_us < FOREIGN_KEYS_US))
		return 0;
	return fk_graph_read(k, a, count_tables(a), e);
}

static void check_row(struct check *c, const struct apply_row *row,
		      bool lacks_parent)
{
	const size_t place = (size_t)(row->table - c->a->tables.list);
	const uint64_t written = hold_position(c->hold, row->index);
	const bool is_removal = holding_removes_key(&row->change);
	const bool is_write = !is_removal || row->change.op == CHANGE_MOVE;

	if (row->table == c->table || written >= apply_row_log_index(row) ||
	    written >= c->change_index)
		return;
	const bool is_newer =
		c->is_former && row->change.table_id > c->hold->table_id &&
		strcmp(row->table->side->table, c->table->side->table) == 0;

	if (!is_newer && !(c->is_parent[place] && is_removal) &&
	    !(c->is_child[place] && is_write &&
	      (lacks_parent || written < c->removal_index)))
		return;
	/* The span of a held table is going to be refused. */
	if (row->change.op == CHANGE_SPAN &&
	    hold_is_pending(holding_find(c->a, row->change.table_id),
			    row->index))
		return;
	struct held_table *t = holding_table(c->a, row->change.table_id);

	t->awaited_id = c->hold->table_id;
	t->cursor = 0;
	(void)snprintf(t->reason, sizeof t->reason,
		       "it waits for the held changes of table %.128s%s",
		       c->table->table->name,
		       is_newer ? " from before its definition changed"
				: " because of a foreign key");
	c->has_found = true;
}

static void check_rows(struct check *c, const struct apply_rejects *rejects)
{
	const struct apply *a = c->a;
	const struct target_group *g = &a->group;
	const size_t place = (size_t)(c->table - a->tables.list);

	c->is_child = mem_zero(2 * count_tables(a), sizeof *c->is_child);
	c->is_parent = c->is_child + count_tables(a);
	c->is_child[place] = c->is_parent[place] = true;
	fk_graph_mark_descendants(&a->read->holding.foreign_keys, c->is_child);
	fk_graph_mark_ancestors(&a->read->holding.foreign_keys, c->is_parent);
	for (size_t i = 0; !rejects && i < g->n_complete; i++)
		if (!g->is_excluded[i] && g->rows[i].ordinal != SWEPT_ORDINAL)
			check_row(c, &g->rows[i], false);
	for (size_t i = 0; rejects && i < rejects->n; i++)
		if (rejects->list[i].code == ERR_NOTFOUND)
			check_row(c,
				  &g->rows[a->sent_row[rejects->list[i].row]],
				  true);
	free(c->is_child);
}

/* Nothing is known about the changes that were skipped at the backlog limit. */
static void assume_skipped_changes(const struct kv *kv, void *arg)
{
	struct check *c = arg;

	if (skipped_is_away(kv, c->hold->table_id, apply_connection(c->a)))
		c->change_index = c->removal_index = UINT64_MAX;
}

int holding_check_order(struct apply *a, const struct apply_rejects *rejects,
			struct err *e)
{
	struct table_holding *h = &a->read->holding;
	struct check c = {.a = a};

	for (size_t i = 0; a->upto < h->end && i < h->known.n_holds; i++) {
		const uint32_t id = h->known.holds[i].table_id;
		const struct held_table *t = holding_table(a, id);

		c.hold = &h->known.holds[i];
		c.table = t->code ? task_tables_behind(&a->tables, id)
				  : task_tables_find(&a->tables, id);
		c.change_index = t->change_index;
		c.removal_index = t->removal_index;
		if (c.table && c.table->is_two_way && a->ports->state)
			a->ports->state(a->ports->ctx, assume_skipped_changes,
					&c);
		c.is_former = !catalog_current(a->spec->catalog, id);
		if (!c.table ||
		    c.change_index <= hold_position(c.hold, a->upto))
			continue;
		if (!rejects && refresh_foreign_keys(a, e))
			return e->code;
		if (h->foreign_keys.n_edges || c.is_former)
			check_rows(&c, rejects);
	}
	if (!c.has_found)
		return 0;
	h->closed_us = apply_now(a);
	return err_set(e, ERR_CLOSED,
		       "reconnecting because a table must wait for a held one; "
		       "no action is needed");
}
