/* The row that has a value which must be unique, and which another row wants.
 */

#include "connectors/postgres/apply.h"
#include "proto/definition.pb-c.h"

struct wanted {
	struct apply_handle *h;
	const struct apply_target *t;
	const struct row_deps_key *key;
	const struct apply_row *row;
};

/* "select ... from t where email = $1" */
static int ask_for_rival(const struct wanted *w, PGresult **out, struct err *e)
{
	const struct apply_target *t = w->t;
	const struct row_deps_key *key = w->key;
	struct session_call call = {.n = (int)key->n};
	struct value_buf texts[ROW_DEPS_COLUMNS] = {0};
	struct sql sql = {0};
	int error = 0;

	pg_apply_select_sql(t, &sql);
	sql_add(&sql, " from ");
	pg_schema_rows(&t->schema, &sql);
	for (size_t i = 0; i < key->n && !error; i++) {
		uint32_t f = key->fields[i];
		error = pg_apply_text(t, f, &w->row->values[f], &texts[i], e);
		value_buf_put(&texts[i], "", 1);
		call.params[i] = (const char *)texts[i].data;
		pg_sql_add(&sql, "%s{%s} %s $%zu", i ? " and " : " where ",
			   t->columns[f]->name, t->columns[f]->equals, i + 1);
	}
	sql_add(&sql, " limit 1");
	call.sql = sql.text;
	if (!error)
		error = pg_session_call(&w->h->session, &call, out, e);
	for (size_t i = 0; i < key->n; i++)
		value_buf_free(&texts[i]);
	sql_free(&sql);
	return error;
}

static int tell_rival(struct apply_handle *h, const struct apply_target *t,
		      const PGresult *rows, struct value_buf *out,
		      struct err *e)
{
	size_t n = t->table->table->n_fields;
	struct value *values = arena_alloc(&h->arena, (n + 1) * sizeof *values);

	int error = pg_apply_read_row(h, t, rows, values, e);
	if (!error)
		row_deps_append_row(t->table->table, values, out);
	return error;
}

int pg_apply_find_rival(void *ctx, const struct row_deps_key *key,
			const struct apply_row *row, struct value_buf *out,
			struct err *e)
{
	struct apply_handle *h = ctx;
	struct apply_target *t;
	PGresult *rows = NULL;

	int error = pg_apply_target_of(h, row, &t, e);
	if (error || !row_deps_digest(key, key->fields, row->values,
				      row->change.n_values))
		return error;
	const struct wanted w = {h, t, key, row};
	error = ask_for_rival(&w, &rows, e);
	if (!error && PQntuples(rows))
		error = tell_rival(h, t, rows, out, e);
	PQclear(rows);
	return error;
}
