/* Rows that a column did not hold, as it was declared when they came: does it
 * by now? Somebody may have given it a new label here, too, or more characters.
 */
#include <stdlib.h>
#include <strings.h>

#include "connectors/common/constraint/not_null.h"
#include "connectors/mysql/apply.h"
#include "proto/definition.pb-c.h"

/* What the handle remembers of the table stays as it is: whoever writes the row
 * opens the target anew for it. */
static int reread_target(struct apply_handle *h,
			 const struct my_apply_target *t, struct arena *arena,
			 struct my_apply_target *out, struct err *e)
{
	out->table = t->table;
	out->reads_doubles = t->reads_doubles;
	int error = my_schema_read(&h->session, t->table->side->table, arena,
				   &out->schema, e);
	if (!error)
		error = my_schema_match(&out->schema, t->table, e);
	return error ? error : my_apply_columns(h, out, arena, e);
}

/* Does each value stand as it is in the columns that `now` has? Large ones that
 * are only named stay where they are: nobody has looked at them. */
static bool row_fits(const struct apply_handle *h,
		     const struct my_apply_target *now,
		     const struct apply_row *row)
{
	struct sql sql;

	for (size_t i = 0; i < now->table->table->n_fields; i++)
		if (row->values[i].state == VALUE_SET &&
		    row->values[i].type == VALUE_CARGO)
			return false;
	for (size_t i = 0; i < now->schema.n; i++) {
		const struct my_schema_column *c = &now->schema.columns[i];

		if (!c->is_nullable && !c->is_generated &&
		    required_is_missing(row, c->name, c->has_default,
					strcasecmp))
			return false;
	}
	sql_init(&sql);
	int error = my_apply_sql_row(now, row, &sql, NULL);
	bool is_held = !error && sql.len < h->packet_max / 2;
	sql_free(&sql);
	return is_held;
}

int my_apply_fit(void *ctx, const struct apply_row *rows, size_t n,
		 bool *is_fit, struct err *e)
{
	struct apply_handle *h = ctx;
	struct my_apply_target *now =
		mem_zero(h->setup.n_tables + 1, sizeof *now);
	struct my_apply_target *t;
	struct arena arena;
	int error = 0;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < n && !error; i++) {
		if (!rows[i].is_unfit)
			continue;
		error = my_apply_target_of(h, &rows[i], &t, e);
		if (!error && !now[t - h->targets].table)
			error = reread_target(h, t, &arena,
					      &now[t - h->targets], e);
		is_fit[i] =
			!error && row_fits(h, &now[t - h->targets], &rows[i]);
	}
	arena_free(&arena);
	free(now);
	/* It is away for a moment: nothing fits there. */
	return error == ERR_NOTFOUND ? 0 : error;
}
