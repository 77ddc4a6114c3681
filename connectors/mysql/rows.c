#include "connectors/mysql/rows.h"

#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"

/* Apart from those that succeed: an error takes its time to be made. */
static __attribute__((noinline)) void say_unread(const struct rows_source *s,
						 const struct cell_spec *spec,
						 struct bytes data,
						 struct value *out)
{
	struct err why = {0};

	(void)my_cell_read(spec, data, s->of.arena, out, &why);
	*out = value_unread(arena_strdup(s->of.arena, why.text));
}

/* A field that has no column any more is NULL: nobody looks at it. Of one that
 * had none yet the row says nothing. */
static void value_of_cell(const struct rows_source *s, size_t field,
			  const struct binlog_cell *cells, struct value *out)
{
	const struct cell_spec *spec = &s->use->cells[field];

	*out = (struct value){.state = VALUE_NULL};
	if (!spec->column) {
		if (s->use->match.places[field] == TRACKER_ABSENT)
			out->state = VALUE_ABSENT;
		return;
	}
	const struct binlog_cell *cell = &cells[s->use->match.places[field]];
	if (cell->state == BINLOG_CELL_ABSENT)
		out->state = VALUE_UNCHANGED;
	if (cell->state == BINLOG_CELL_SET &&
	    (my_cell_read(spec, cell->data, s->of.arena, out, NULL) ||
	     connector_table_takes(s->of.table, out, NULL)))
		say_unread(s, spec, cell->data, out);
}

/* Values that are not told (binlog_row_image=MINIMAL) are those of the other
 * image, where it has them: an update tells the key before it, and behind it
 * what it changed. */
static int read_image(const struct rows_source *s,
		      const struct binlog_cell *cells,
		      const struct rows_image *other, struct rows_image *out,
		      struct err *e)
{
	size_t n = s->of.table->table->n_fields;

	*out = (struct rows_image){.is_there = true,
				   .is_whole = true,
				   .has_hole = s->use->match.has_hole};
	out->values = arena_alloc(s->of.arena, (n + 1) * sizeof *out->values);
	for (size_t i = 0; i < n; i++) {
		struct value *v = &out->values[i];
		value_of_cell(s, i, cells, v);
		if (v->state == VALUE_UNCHANGED && other &&
		    other->values[i].state >= VALUE_NULL)
			*v = other->values[i];
		out->is_whole &= v->state != VALUE_UNCHANGED;
		if (v->state != VALUE_ABSENT)
			out->n_told = (uint32_t)i + 1;
	}
	int error = rows_find_key(
		&s->of, out,
		"is NULL or missing; use NOT NULL and binlog_row_image = FULL",
		e);
	if (error)
		return error;
	out->where = where_is_met(s->of.table, out->values, (uint32_t)n, e);
	return out->where < 0 ? out->where : 0;
}

/* An insert may leave out what has a default: nobody knows what it became. */
static int refuse_part(const char *table, enum binlog_op op, struct err *e)
{
	const char *why = op == BINLOG_WRITE
				  ? "an insert did not log the whole row; set "
				    "binlog_row_image to FULL"
				  : "a session with binlog_row_image=MINIMAL "
				    "(or NOBLOB) did not log the whole row; "
				    "set binlog_row_image to FULL";

	return err_set_about(e, ERR_SCHEMA, table, NULL, "table %s: %s", table,
			     why);
}

static int read_images(const struct rows_source *s,
		       const struct rows_cells *cells, struct rows_image *old,
		       struct rows_image *now, struct err *e)
{
	int error = 0;

	*old = (struct rows_image){.where = WHERE_UNKNOWN};
	*now = (struct rows_image){0};
	if (cells->op != BINLOG_WRITE)
		error = read_image(s, cells->before, NULL, old, e);
	if (!error && cells->op != BINLOG_DELETE)
		error = read_image(s, cells->after, old->is_there ? old : NULL,
				   now, e);
	return error;
}

static bool is_readable(const struct rows_image *image)
{
	for (uint32_t i = 0; i < image->n_told; i++)
		if (!value_is_told(&image->values[i]))
			return false;
	return image->key.len && image->where != WHERE_FALSE;
}

int my_rows_decode_before(const struct rows_source *s,
			  const struct rows_cells *cells, struct rows_out *out,
			  struct err *e)
{
	const uint32_t table_id = s->of.table->table->id;
	struct rows_image old, now;

	int error = read_images(s, cells, &old, &now, e);
	if (error)
		return error;
	*out = (struct rows_out){.old_key = old.key, .new_key = now.key};
	if (is_readable(&old))
		out->list[out->n++] =
			(struct change_row){.op = CHANGE_READ,
					    .table_id = table_id,
					    .key = old.key,
					    .values = old.values,
					    .n_values = old.n_told};
	if (now.key.len && bytes_compare(old.key, now.key) != 0)
		out->list[out->n++] = (struct change_row){.op = CHANGE_ABSENT,
							  .table_id = table_id,
							  .key = now.key};
	return 0;
}

int my_rows_decode(const struct rows_source *s, const struct rows_cells *cells,
		   struct rows_out *out, struct err *e)
{
	struct rows_image old, now;

	int error = read_images(s, cells, &old, &now, e);
	if (error)
		return error;
	if (cells->op != BINLOG_DELETE && now.where != WHERE_FALSE &&
	    !now.is_whole &&
	    (cells->op == BINLOG_WRITE || s->of.table->is_two_way))
		return refuse_part(s->of.name, cells->op, e);
	if (cells->op == BINLOG_WRITE)
		rows_insert(&s->of, &now, out);
	else if (cells->op == BINLOG_UPDATE)
		rows_update(&s->of, &old, &now, out);
	else
		rows_delete(&s->of, &old, out);
	return 0;
}
