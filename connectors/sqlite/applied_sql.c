#include "connectors/sqlite/applied_sql.h"

#include "base/check.h"
#include "connectors/sqlite/sql.h"

static const char *name_of(const struct applied *t, uint32_t i)
{
	return t->ct->side->columns[i];
}

/* A row and the table that it is written to. */
struct subject {
	const struct applied *t;
	const struct apply_row *row;
};

bool sqlite_applied_has(const struct apply_row *row, uint32_t field)
{
	return field < row->change.n_values &&
	       value_is_told(&row->values[field]);
}

static bool is_written(const struct subject *x, uint32_t i)
{
	return sqlite_applied_has(x->row, i);
}

/* WHERE k1 = ?n AND ... with places from first. */
static void where_key(struct sql *s, const struct applied *t, uint32_t first)
{
	for (uint32_t i = 0; i < t->n_key; i++)
		sqlite_sql_add(s, "%s{%s} = ?%u", i ? " AND " : " WHERE ",
			       name_of(t, i), first + i);
}

static void put_sql(struct sql *s, const struct subject *x)
{
	const struct applied *t = x->t;
	const char *between = " ON CONFLICT(";
	uint32_t n_set = 0;

	sqlite_sql_add(s, "INSERT OR ABORT INTO {%s}", t->ct->side->table);
	for (uint32_t i = 0; i < t->n; i++) {
		if (!is_written(x, i))
			continue;
		sqlite_sql_add(s, "%s{%s}", n_set++ ? ", " : " (",
			       name_of(t, i));
	}
	for (uint32_t i = 0, n = 0; i < t->n; i++) {
		if (is_written(x, i))
			sql_add(s, "%s?%u", n++ ? ", " : ") VALUES (", i + 1);
	}
	sql_add(s, ")");
	for (uint32_t i = 0; i < t->n_key; i++) {
		sqlite_sql_add(s, "%s{%s}", between, name_of(t, i));
		between = ", ";
	}
	between = ") DO UPDATE SET ";
	for (uint32_t i = t->n_key; i < t->n; i++) {
		if (!is_written(x, i))
			continue;
		sqlite_sql_add(s, "%s{%s} = excluded.{%s}", between,
			       name_of(t, i), name_of(t, i));
		between = ", ";
	}
	if (between[0] == ')')
		sql_add(s, ") DO NOTHING");
}

/* A PATCH leaves the key alone, a MOVE writes it, too. */
static void patch_sql(struct sql *s, const struct subject *x, bool is_move)
{
	const struct applied *t = x->t;
	const char *between = " SET ";

	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", t->ct->side->table);
	for (uint32_t i = is_move ? 0 : t->n_key; i < t->n; i++) {
		if (i >= t->n_key && !is_written(x, i))
			continue;
		sqlite_sql_add(s, "%s{%s} = ?%u", between, name_of(t, i),
			       i + 1);
		between = ", ";
	}
	if (between[0] == ' ') { /* nothing to change: is it there? */
		sqlite_sql_add(s, " SET {%s} = {%s}", name_of(t, 0),
			       name_of(t, 0));
	}
	where_key(s, t, t->n + 1);
}

static void read_sql(struct sql *s, const struct applied *t)
{
	sql_add(s, "SELECT ");
	for (uint32_t i = 0; i < t->n; i++) {
		sql_add(s, "%s", i ? ", " : "");
		if (t->ct->table->fields[i]->is_retired)
			sql_add(s, "NULL");
		else
			sqlite_sql_name(s, name_of(t, i));
	}
	sqlite_sql_add(s, " FROM {%s}", t->ct->side->table);
	where_key(s, t, t->n + 1);
}

/* A value that no other row has. */
static const char *spare_value(const struct applied *t, uint32_t i)
{
	if (t->is_nullable[i])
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

static void yield_sql(struct sql *s, const struct subject *x)
{
	const struct applied *t = x->t;
	const char *between = " SET ";

	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", t->ct->side->table);
	for (uint32_t i = 0; i < t->n; i++) {
		if (!sqlite_applied_yields(t, x->row, i))
			continue;
		sqlite_sql_add(s,
			       "%s{%s} = CASE WHEN {%s} IS NOT ?%u THEN %s "
			       "ELSE {%s} END",
			       between, name_of(t, i), name_of(t, i), i + 1,
			       spare_value(t, i), name_of(t, i));
		between = ", ";
	}
	where_key(s, t, t->n + 1);
}

void sqlite_applied_sql(struct sql *s, const struct applied *t,
			const struct apply_row *row, enum statement_kind kind)
{
	struct subject x = {t, row};

	switch (kind) {
	case STATEMENT_PUT:
		put_sql(s, &x);
		break;
	case STATEMENT_PATCH:
	case STATEMENT_MOVE:
		patch_sql(s, &x, kind == STATEMENT_MOVE);
		break;
	case STATEMENT_READ:
		read_sql(s, t);
		break;
	case STATEMENT_YIELD:
		yield_sql(s, &x);
		break;
	case STATEMENT_DELETE:
	case STATEMENT_TRUNCATE:
		sqlite_sql_add(s, "DELETE FROM {%s}", t->ct->side->table);
		if (kind == STATEMENT_DELETE)
			where_key(s, t, t->n + 1);
		else
			sqlite_sql_slice(s, " WHERE ", t->ct->side);
		break;
	case STATEMENT_HEIR:
		CHECK(false);
	}
}
