/* Absent values: a version has none for a column that its side lacks, or that
 * the table got later. They are never compared and never win
 * (docs/internals/design/backfill.md).
 *
 * Below LEVEL_COMPLETE_LOG these functions decide as older releases do. Pure.
 */
#ifndef CLUSTER_CORE_LEDGER_ROW_ABSENT_H
#define CLUSTER_CORE_LEDGER_ROW_ABSENT_H

#include "cluster/core/ledger/internal.h"

/* The sides that have the field's column. */
connection_set absent_sides_with(const Synod__Definition__Table *t,
				 size_t field);
/* One value for each field of the turn's table, in the arena of the row. */
struct value *absent_values(struct ledger_turn *t, struct bytes image);
/* The targets that have a column for which `under` has a value and the whole
 * row `over` has none. */
connection_set absent_gainers(const struct ledger_turn *t, struct bytes under,
			      struct bytes over);
/* As image_overlay, but a value that neither has stays absent. */
struct bytes absent_overlay(const struct ledger_turn *t, struct value_buf *buf,
			    struct bytes under, struct bytes over);
/* As image_is_same, in the columns for which both have a value. */
bool absent_is_same(const struct ledger_turn *t, struct bytes a,
		    struct bytes b);

#endif
