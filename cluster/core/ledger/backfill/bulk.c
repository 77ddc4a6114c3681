/* A migration that adds a column often fills its NULLs next. On a side that is
 * migrated late, every row is NULL until the backfill arrives, so that update
 * replaces all that the other sides have written since their own migration.
 *
 * The log does not show whether that was intended. The update therefore wins
 * like any other, and a notice points to the journaled values. It takes both a
 * bulk update and a replaced value, which become known in either order. */
#include "cluster/core/ledger/backfill/inner.h"

#include <stdio.h>

#include "cluster/core/alerts/loss.h"

enum { BULK_ROWS_MIN = 3 }; /* of one transaction */

static void record_finding(const struct cells *x,
			   const struct backfill_request *q, bool *finding)
{
	const struct ledger_turn *t = x->t;
	const Synod__Definition__Table *table = t->table->table;
	char text[TASK_TEXT_MAX];

	if (*finding)
		return;
	*finding = true;
	backfill_save(t->w->kv, table->id, &x->backfill);
	if (!q->has_bulk_update || !q->has_replaced)
		return;
	(void)snprintf(
		text, sizeof text,
		"a bulk update of the new column %.40s on %.40s replaced values that had not arrived there yet; "
		"see synodctl conflict list --all",
		table->fields[q->field]->name,
		catalog_name(t->w->catalog, q->connection_id, ""));
	(void)loss_raise(
		t->w,
		&(struct loss){.table_id = table->id, .time_us = t->time_us},
		text);
}

void bulk_note_update(const struct cells *x, uint32_t field, uint32_t source_id)
{
	struct backfill_request *q =
		backfill_request_of(&x->backfill, field, source_id);
	struct ledger_turn *t = x->t;

	if (!q)
		return;
	t->bulk.n_rows += t->bulk.n_rows == 0 || t->bulk.ordinal != t->ordinal;
	t->bulk.ordinal = t->ordinal;
	if (t->bulk.n_rows >= BULK_ROWS_MIN)
		record_finding(x, q, &q->has_bulk_update);
}

void bulk_journal(const struct cells *x, struct backfill_cell *c,
		  uint32_t loser_id, struct value lost)
{
	struct backfill_request *q =
		backfill_request_of(&x->backfill, c->field, c->owner_id);

	if (cell_journal(x, c, loser_id, lost) && q)
		record_finding(x, q, &q->has_replaced);
}
