#include "connectors/sqlite/applied_sql.h"

#include "base/check.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

static const char *column_name(const struct applied *t, uint32_t i)
{
	return t->ct->side->columns[i];
}

bool sqlite_applied_has(const struct apply_row *row, uint32_t field)
{
	return field < row->change.n_values &&
	       value_is_told(&row->values[field]);
}

void sqlite_applied_where(struct sql *s, const struct applied *t,
			  uint32_t first)
{
	for (uint32_t i = 0; i < t->n_key; i++)
		sqlite_sql_add(s, "%s{%s} = ?%u", i ? " AND " : " WHERE ",
			       column_name(t, i), first + i);
}

static void put_sql(struct sql *s, const struct applied *t,
		    const struct apply_row *row)
{
	const char *between = " ON CONFLICT(";
	uint32_t n_set = 0;

	sqlite_sql_add(s, "INSERT OR ABORT INTO {%s}", t->ct->side->table);
	for (uint32_t i = 0; i < t->n; i++) {
		if (!sqlite_applied_has(row, i))
			continue;
		sqlite_sql_add(s, "%s{%s}", n_set++ ? ", " : " (",
			       column_name(t, i));
	}
	for (uint32_t i = 0, n = 0; i < t->n; i++) {
		if (sqlite_applied_has(row, i))
			sql_add(s, "%s?%u", n++ ? ", " : ") VALUES (", i + 1);
	}
	sql_add(s, ")");
	if (t->n_key == 0 || t->ct->is_superseded)
		return;
	for (uint32_t i = 0; i < t->n_key; i++) {
		sqlite_sql_add(s, "%s{%s}", between, column_name(t, i));
		between = ", ";
	}
	between = ") DO UPDATE SET ";
	for (uint32_t i = t->n_key; i < t->n; i++) {
		if (!sqlite_applied_has(row, i))
			continue;
		/* A table named "excluded" would hide the new row. */
		sqlite_sql_add(s, "%s{%s} = ?%u", between, column_name(t, i),
			       i + 1);
		between = ", ";
	}
	if (between[0] == ')')
		sql_add(s, ") DO NOTHING");
}

/* A PATCH leaves the key alone, a MOVE writes it, too. */
static void patch_sql(struct sql *s, const struct applied *t,
		      const struct apply_row *row, bool is_move)
{
	const char *between = " SET ";

	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", t->ct->side->table);
	for (uint32_t i = is_move ? 0 : t->n_key; i < t->n; i++) {
		if (i >= t->n_key && !sqlite_applied_has(row, i))
			continue;
		sqlite_sql_add(s, "%s{%s} = ?%u", between, column_name(t, i),
			       i + 1);
		between = ", ";
	}
	if (between[0] == ' ') { /* nothing to change: is it there? */
		sqlite_sql_add(s, " SET {%s} = {%s}", column_name(t, 0),
			       column_name(t, 0));
	}
	sqlite_applied_where(s, t, t->n + 1);
}

/* One row that has exactly these values: 'a' is not 'A' whatever the column's
 * collation, nor 1 the same as 1.0 where the column keeps them apart. */
static void delete_one_sql(struct sql *s, const struct applied *t,
			   const struct apply_row *row)
{
	sqlite_sql_add(s,
		       "DELETE FROM {%s} WHERE _rowid_ = (SELECT _rowid_ FROM "
		       "{%s} WHERE 1",
		       t->ct->side->table, t->ct->side->table);
	for (uint32_t i = 0; i < t->n; i++) {
		if (!sqlite_applied_has(row, i))
			continue;
		sqlite_sql_add(s, " AND {%s} IS ?%u COLLATE BINARY",
			       column_name(t, i), i + 1);
		if (t->fields[i].affinity == AFFINITY_NONE)
			sqlite_sql_add(s, " AND typeof({%s}) = typeof(?%u)",
				       column_name(t, i), i + 1);
	}
	sql_add(s, " LIMIT 1)");
}

/* A value that no other row has. */
static const char *spare_value(const struct applied *t, uint32_t i)
{
	if (t->releases_to_null[i])
		return "NULL";
	switch (t->fields[i].affinity) {
	case AFFINITY_TEXT:
		return "'_synod_' || hex(randomblob(8))";
	case AFFINITY_REAL:
		return "random() + 0.5";
	case AFFINITY_NONE:
		return "randomblob(16)";
	default:
		return "random()";
	}
}

/* What nothing writes anew would keep the other value for good. */
bool sqlite_applied_yields(const struct applied *t, const struct apply_row *row,
			   uint32_t field)
{
	return t->is_unique[field] && (row->change.op == CHANGE_DELETE ||
				       row->change.op == CHANGE_ABSENT ||
				       sqlite_applied_has(row, field));
}

static void yield_sql(struct sql *s, const struct applied *t,
		      const struct apply_row *row)
{
	const char *between = " SET ";

	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", t->ct->side->table);
	for (uint32_t i = 0; i < t->n; i++) {
		if (!sqlite_applied_yields(t, row, i))
			continue;
		sqlite_sql_add(s,
			       "%s{%s} = CASE WHEN {%s} IS NOT ?%u THEN %s "
			       "ELSE {%s} END",
			       between, column_name(t, i), column_name(t, i),
			       i + 1, spare_value(t, i), column_name(t, i));
		between = ", ";
	}
	sqlite_applied_where(s, t, t->n + 1);
}

void sqlite_applied_sql(struct sql *s, const struct applied *t,
			const struct apply_row *row, enum statement_kind kind)
{
	switch (kind) {
	case STATEMENT_PUT:
		put_sql(s, t, row);
		break;
	case STATEMENT_PATCH:
	case STATEMENT_MOVE:
		patch_sql(s, t, row, kind == STATEMENT_MOVE);
		break;
	case STATEMENT_READ:
		sqlite_sql_select(s, t->ct);
		sqlite_applied_where(s, t, t->n + 1);
		break;
	case STATEMENT_YIELD:
		yield_sql(s, t, row);
		break;
	case STATEMENT_DELETE:
	case STATEMENT_TRUNCATE:
		sqlite_sql_add(s, "DELETE FROM {%s}", t->ct->side->table);
		if (kind == STATEMENT_DELETE)
			sqlite_applied_where(s, t, t->n + 1);
		else
			sqlite_sql_slice(s, " WHERE ", t->ct->side);
		break;
	case STATEMENT_DELETE_ONE:
		delete_one_sql(s, t, row);
		break;
	case STATEMENT_HEIR:
		CHECK(false);
	}
}
