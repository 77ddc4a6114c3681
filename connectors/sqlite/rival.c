/* The row that has a value which must be unique, and which another row wants.
 */
#include "connectors/common/value/fold_key.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

static void build_rival_sql(struct sql *s, const struct applied *t,
			    const struct row_deps_key *key)
{
	sqlite_sql_select(s, t->ct);
	for (size_t i = 0; i < key->n; i++)
		sqlite_sql_add(s, "%s{%s} = ?%zu", i ? " AND " : " WHERE ",
			       t->ct->side->columns[key->fields[i]], i + 1);
}

static int bind_rival(sqlite3_stmt *stmt, const struct applied *t,
		      const struct row_deps_key *key,
		      const struct apply_row *row)
{
	int rc = 0;

	for (size_t i = 0; i < key->n && rc == 0; i++) {
		uint32_t f = key->fields[i];
		rc = sqlite_types_bind(stmt, (int)i + 1, &t->fields[f],
				       &row->values[f], NULL);
	}
	return rc;
}

/* A row that cannot be told is none here. */
static void tell_rival(struct apply_handle *h, const struct applied *t,
		       sqlite3_stmt *stmt, struct value_buf *out)
{
	arena_clear(&h->row);
	struct value *there = arena_alloc(&h->row, t->n * sizeof *there);
	struct value_buf key = {0};

	for (uint32_t i = 0; i < t->n; i++) {
		const struct types_cell cell = {stmt, (int)i, &t->fields[i]};

		if (sqlite_types_read(&cell, &h->row, &there[i], NULL) ||
		    (i < t->n_key && there[i].state < VALUE_SET))
			return;
	}
	if (t->n_key)
		change_key(&key, there, t->n_key);
	else
		fold_key(t->ct->table, there, &key);
	change_encode(out, &(struct change_row){.op = CHANGE_READ,
						.table_id = t->ct->table->id,
						.key = {key.data, key.len},
						.values = there,
						.n_values = t->n});
	value_buf_free(&key);
}

int sqlite_find_rival(void *ctx, const struct row_deps_key *key,
		      const struct apply_row *row, struct value_buf *out,
		      struct err *e)
{
	struct apply_handle *h = ctx;
	const struct applied *t = sqlite_applied_table(h, row->change.table_id);
	struct sql s = {0};
	sqlite3_stmt *stmt = NULL;

	if (!t || !row_deps_digest(key, key->fields, row->values,
				   row->change.n_values))
		return 0;
	build_rival_sql(&s, t, key);
	int rc = sqlite_db_prepare(h->db, s.text, &stmt, e);
	sql_free(&s);
	if (rc)
		return rc;
	if (bind_rival(stmt, t, key, row) == 0)
		rc = sqlite_db_step(h->db, stmt, e);
	if (rc == 1)
		tell_rival(h, t, stmt, out);
	sqlite3_finalize(stmt);
	return rc < 0 ? rc : 0;
}
