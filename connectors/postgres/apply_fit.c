/* Rows that a column did not hold, as it was declared when they came: does it
 * by now? Somebody may have given a type its new label here, too, or a text
 * more characters. */
#include <stdlib.h>
#include <string.h>

#include "connectors/common/constraint/not_null.h"
#include "connectors/postgres/apply_pipe.h"
#include "proto/definition.pb-c.h"

/* Does each value stand as it is in the columns that `now` has? Large ones that
 * are only named stay where they are: nobody has looked at them. */
static bool row_fits(struct apply_target *now, const struct apply_row *row,
		     struct value_buf *text)
{
	for (size_t i = 0; i < now->table->table->n_fields; i++) {
		const struct value *v = &row->values[i];

		if (v->state != VALUE_SET && v->state != VALUE_RAW)
			continue;
		text->len = 0;
		now->columns[i] = pg_schema_find(&now->schema,
						 now->table->side->columns[i]);
		if (v->type == VALUE_CARGO || !now->columns[i] ||
		    pg_apply_limit(now, i, NULL) ||
		    pg_apply_text(now, i, v, text, NULL))
			return false;
	}
	for (size_t i = 0; i < now->schema.n; i++) {
		const struct schema_column *c = &now->schema.columns[i];

		if (!c->is_nullable && !c->is_generated &&
		    required_is_missing(row, c->name,
					c->preset || c->is_counted, strcmp))
			return false;
	}
	return true;
}

/* What the handle remembers of the table stays as it is: whoever writes the row
 * opens the target anew for it. */
static int reread_target(struct apply_handle *h, const struct apply_target *t,
			 struct arena *arena, struct apply_target *out,
			 struct err *e)
{
	size_t n = t->table->table->n_fields + 1;

	*out = (struct apply_target){
		.table = t->table,
		.takes_any_bytes = t->takes_any_bytes,
		.columns = arena_alloc(arena, n * sizeof *out->columns),
		.limits = arena_alloc(arena, n * sizeof *out->limits)};
	return pg_schema_read(&h->session, t->table->side->table, arena,
			      &out->schema, e);
}

int pg_apply_fit(void *ctx, const struct apply_row *rows, size_t n,
		 bool *is_fit, struct err *e)
{
	struct apply_handle *h = ctx;
	struct apply_target *now = mem_zero(h->setup.n_tables + 1, sizeof *now);
	struct value_buf text = {0};
	struct apply_target *t;
	struct arena arena;
	int error = 0;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < n && !error; i++) {
		if (!rows[i].is_unfit)
			continue;
		error = pg_apply_target_of(h, &rows[i], &t, e);
		if (!error && !now[t - h->targets].table)
			error = reread_target(h, t, &arena,
					      &now[t - h->targets], e);
		is_fit[i] = !error &&
			    row_fits(&now[t - h->targets], &rows[i], &text);
	}
	value_buf_free(&text);
	arena_free(&arena);
	free(now);
	/* It is away for a moment: nothing fits there. */
	return error == ERR_NOTFOUND ? 0 : error;
}
