/* Columns: how the columns of a table have changed since its triggers were
 * installed (LEVEL_COMPLETE_LOG).
 *
 * One more trigger, which never runs, holds the layout of that time and lists
 * all columns after UPDATE OF. RENAME COLUMN rewrites that list, and DROP
 * COLUMN ignores it. The file keeps no trace of the steps in between, so the
 * shape that is reported is always the current one.
 *
 * The triggers are renewed only after the definition has followed a report, and
 * the table can be altered again before that. So each shape gets such a trigger
 * of its own before it is reported, and the table is compared with the one that
 * the definition has followed. The renewal drops these shape triggers.
 *
 * One thread. */
#ifndef CONNECTORS_SQLITE_COLUMNS_H
#define CONNECTORS_SQLITE_COLUMNS_H

#include "connectors/interface/describe.h"
#include "connectors/sqlite/capture.h"

struct connector_column sqlite_columns_describe(const struct table_column *c);

/* Appends that trigger's text after its name. */
void sqlite_columns_trigger(struct sql *s, const struct connector_table *ct,
			    const struct table *table);

/* Reports the first table whose shape the definition has yet to follow, with
 * ERR_SCHEMA. Otherwise returns the least number of ALTER statements that the
 * definition has followed, and the triggers have not. After an error, the
 * caller's transaction may have been rolled back. */
int sqlite_columns_check(struct capture_handle *h, struct err *e);

/*
 * The triggers read a row by its former names, so they record the wrong column
 * while a name is reused. This erases the values of which that may be true, and
 * capture then takes them from the current row. Call it in the transaction that
 * replaces the triggers. It leaves the listing of triggers loaded.
 */
int sqlite_columns_erase_suspects(struct capture_handle *h,
				  const struct captured *t, struct arena *arena,
				  struct err *e);

#endif
