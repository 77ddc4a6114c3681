/* The row that has a value which must be unique, and which another row wants.
 */
#include "connectors/mysql/apply.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* "SELECT ... FROM t WHERE email = 'x' LIMIT 1"; false: no column holds it. */
static bool ask_sql(const struct my_apply_target *t,
		    const struct row_deps_key *key, const struct apply_row *row,
		    struct sql *sql)
{
	my_apply_sql_select(t, sql);
	for (size_t i = 0; i < key->n; i++) {
		uint32_t f = key->fields[i];
		my_sql_add(sql, "%s{%s} = ", i ? " AND " : " WHERE ",
			   t->columns[f]->name);
		if (my_types_literal(sql, t->columns[f]->native,
				     &row->values[f], NULL))
			return false;
	}
	sql_add(sql, " LIMIT 1");
	return true;
}

static int tell_rival(struct apply_handle *h, const struct my_apply_target *t,
		      MYSQL_RES *rows, struct value_buf *out, struct err *e)
{
	size_t n = t->table->table->n_fields;
	struct value *values = arena_alloc(&h->arena, (n + 1) * sizeof *values);
	int rc = my_apply_read_row(h, t, rows, values, e);

	if (rc > 0)
		row_deps_append_row(t->table->table, values, out);
	return rc < 0 ? rc : 0;
}

int my_apply_find_rival(void *ctx, const struct row_deps_key *key,
			const struct apply_row *row, struct value_buf *out,
			struct err *e)
{
	struct apply_handle *h = ctx;
	struct my_apply_target *t;
	MYSQL_RES *rows = NULL;
	struct sql sql;

	int error = my_apply_target_of(h, row, &t, e);
	if (error || !row_deps_digest(key, key->fields, row->values,
				      row->change.n_values))
		return error;
	sql_init(&sql);
	if (ask_sql(t, key, row, &sql))
		error = my_session_query(&h->session, sql.text, &rows, e);
	sql_free(&sql);
	if (!error && rows)
		error = tell_rival(h, t, rows, out, e);
	mysql_free_result(rows);
	return error;
}

int my_apply_there(struct apply_handle *h, const struct apply_row *row,
		   struct value_buf *out, struct err *e)
{
	struct my_apply_target *t;
	MYSQL_RES *rows = NULL;
	struct sql sql = {0};

	int error = my_apply_target_of(h, row, &t, e);
	if (error || keyless_is(t->table->table))
		return error;
	error = my_apply_sql_find(t, row->change.key, &sql, e);
	if (!error)
		error = my_session_query(&h->session, sql.text, &rows, e);
	sql_free(&sql);
	if (!error)
		error = tell_rival(h, t, rows, out, e);
	mysql_free_result(rows);
	return error;
}
