/* Until a bidirectional side has been loaded, the empty columns of a change may
 * replace values that the log has never seen. Such rows are read first, so that
 * the ledger can merge them (cluster/core/ledger/conflict/initial.h). */
#include "cluster/core/ledger/conflict/initial.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/overwrite.h"

static bool is_unread_table(const struct overwrite_check *c,
			    const struct connector_table *t)
{
	const struct connector_capture *capture =
		&c->a->spec->connector->capture;
	const struct catalog_table *table =
		catalog_current(c->a->spec->catalog, t->table->id);

	return table && t->side->is_source && initial_fills_in_load(table) &&
	       !catalog_is_load_off(table->sync) && capture->has_loaded &&
	       !capture->has_loaded(value_buf_view(&c->position), t->table->id);
}

static bool is_application_write(const struct apply_row *row)
{
	return row->kind == TXN_LOCAL || row->kind == TXN_SEGMENT;
}

bool overwrite_may_erase(struct overwrite_check *c, const struct apply_row *row)
{
	if (row->change.op != CHANGE_PUT || !is_application_write(row))
		return false;
	const struct task_tables *tables = &c->a->tables;
	const struct connector_table *t =
		task_tables_find(tables, row->change.table_id);

	if (!t)
		return false;
	enum overwrite_risk *risk =
		&c->risks[tables->n + (size_t)(t - tables->list)];

	if (*risk == RISK_UNKNOWN)
		*risk = is_unread_table(c, t) ? RISK_LOADING : RISK_NONE;
	for (uint32_t i = 0; *risk == RISK_LOADING && i < row->change.n_values;
	     i++)
		if (initial_is_empty(&row->values[i]))
			return true;
	return false;
}

bool overwrite_may_erase_any(const struct overwrite_check *c)
{
	const struct apply *a = c->a;
	bool has_writes = false;

	for (size_t i = 0; i < a->group.n_complete; i++)
		has_writes |= is_application_write(&a->group.rows[i]);
	for (size_t i = 0; has_writes && i < a->tables.n; i++)
		if (is_unread_table(c, &a->tables.list[i]))
			return true;
	return false;
}
