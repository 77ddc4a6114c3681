#include "connectors/common/stream/rows.h"

#include "base/arena.h"
#include "connectors/common/table/before_image.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

int rows_refuse_partial(const struct rows_table *t, struct err *e)
{
	return err_set_about(
		e, ERR_SCHEMA, t->name, NULL,
		"table %s has no key, and a change omits some columns; "
		"set REPLICA IDENTITY FULL (PostgreSQL) or binlog_row_image = FULL (MySQL)",
		t->name);
}

int rows_find_key(const struct rows_table *t, struct rows_image *image,
		  const char *lacks, struct err *e)
{
	const Synod__Definition__Table *table = t->table->table;
	char *const *columns = t->table->side->columns;
	struct value_buf key = {0};

	for (size_t i = 0; i < table->n_fields; i++)
		if (table->fields[i]->is_key &&
		    image->values[i].state < VALUE_NULL)
			return err_set_about(e, ERR_SCHEMA, t->name, columns[i],
					     "table %s: key column %s %s",
					     t->name, columns[i], lacks);
	for (size_t i = 0; keyless_is(table) && i < table->n_fields; i++)
		if (image->values[i].state == VALUE_UNCHANGED)
			return rows_refuse_partial(t, e);
	fold_key(table, image->values, &key);
	image->key.data = arena_copy(t->arena, key.data, key.len);
	image->key.len = key.len;
	value_buf_free(&key);
	return 0;
}

/* A row whose key could not be read is none to the others. */
static bool has_key(const struct rows_image *image)
{
	return image->key.len > 0;
}

static struct change_row *add_change(struct rows_out *out,
				     const struct rows_table *t,
				     enum change_op op,
				     const struct rows_image *image)
{
	bool has_values = op != CHANGE_DELETE;
	struct change_row *row = &out->list[out->n++];

	/* Of a column that was not there yet nothing is said. */
	if (op == CHANGE_PUT && image->has_hole)
		op = CHANGE_PATCH;
	*row = (struct change_row){
		.op = op,
		.table_id = t->table->table->id,
		.key = image->key,
		.values = has_values ? image->values : NULL,
		.n_values = has_values ? image->n_told : 0,
		.is_event = t->table->wants_events,
	};
	return row;
}

static void tell_old(const struct rows_table *t, const struct rows_image *old,
		     struct change_row *row)
{
	if (!row->is_event || !old->is_there)
		return;
	row->old = old->values;
	row->n_old = old->n_told;
}

static struct change_row *add_delete(struct rows_out *out,
				     const struct rows_table *t,
				     const struct rows_image *old)
{
	struct change_row *row = add_change(out, t, CHANGE_DELETE, old);

	if (keyless_is(t->table->table)) {
		row->values = old->values;
		row->n_values = (uint32_t)t->table->table->n_fields;
		while (row->n_values > 1 &&
		       old->values[row->n_values - 1].state == VALUE_ABSENT)
			row->n_values--;
	}
	tell_old(t, old, row);
	return row;
}

static bool tells_history(const struct connector_table *t)
{
	return t->is_two_way || t->wants_history || keyless_is(t->table);
}

void rows_write_whole(const struct connector_table *t, struct rows_out *out)
{
	for (size_t i = 0; i < out->n && t->wants_before && !t->is_two_way; i++)
		out->list[i].before = NULL;
}

/* What the update did, as far as the source said it. A row that came into
 * `where` is new to the others, unless they kept it when it left. */
static void tell_update(const struct rows_table *t,
			const struct rows_image *old, struct change_row *row)
{
	bool is_moved = old->is_there && bytes_compare(old->key, row->key) != 0;
	bool is_put = row->op == CHANGE_PUT;

	if (old->where == WHERE_FALSE) {
		row->is_insert =
			is_put && (is_moved || !t->table->side->keeps_left);
	} else if (is_moved) {
		row->is_key_changed = is_put && t->table->is_two_way;
		row->is_insert = is_put;
	} else if (old->is_there && !old->is_key_only &&
		   (tells_history(t->table) || t->table->wants_before)) {
		before_tell(row, old->values, t->table);
		tell_old(t, old, row);
	}
}

/* The row goes on under another key. */
static void leave_key(const struct rows_table *t, struct change_row *gone,
		      struct bytes key)
{
	gone->is_key_changed = t->table->is_two_way || t->tells_heirs;
	if (t->tells_heirs)
		gone->heir = key;
}

void rows_insert(const struct rows_table *t, const struct rows_image *now,
		 struct rows_out *out)
{
	*out = (struct rows_out){.old_key = now->key, .new_key = now->key};
	if (now->where == WHERE_FALSE)
		return;
	struct change_row *row = add_change(out, t, CHANGE_PUT, now);
	row->is_insert = row->op == CHANGE_PUT;
}

static void update_keyless(const struct rows_table *t,
			   const struct rows_image *old,
			   const struct rows_image *now, struct rows_out *out)
{
	if (old->where == WHERE_FALSE) {
		rows_insert(t, now, out);
		return;
	}
	rows_delete(t, old, out);
	if (now->where == WHERE_FALSE)
		return;
	out->list[0].is_key_changed = true;
	tell_old(t, old, add_change(out, t, CHANGE_PUT, now));
}

void rows_update(const struct rows_table *t, const struct rows_image *old,
		 const struct rows_image *now, struct rows_out *out)
{
	const struct rows_image *was = old->is_there ? old : now;
	bool is_moved = has_key(was) && bytes_compare(was->key, now->key) != 0;

	if (keyless_is(t->table->table)) {
		update_keyless(t, old, now, out);
		return;
	}
	*out = (struct rows_out){.old_key = was->key, .new_key = now->key};
	if (now->where == WHERE_FALSE) {
		/* It left `where`, or was never in it. */
		if (old->where != WHERE_FALSE && !t->table->side->keeps_left &&
		    has_key(was))
			add_delete(out, t, was);
		return;
	}
	if (is_moved && (!now->is_whole || now->has_hole)) {
		add_change(out, t, CHANGE_MOVE, now)->old_key = old->key;
		tell_old(t, old, out->list);
		return;
	}
	if (is_moved && old->where != WHERE_FALSE)
		leave_key(t, add_delete(out, t, old), now->key);
	struct change_row *row = add_change(
		out, t, now->is_whole ? CHANGE_PUT : CHANGE_PATCH, now);
	tell_update(t, old, row);
}

void rows_delete(const struct rows_table *t, const struct rows_image *old,
		 struct rows_out *out)
{
	*out = (struct rows_out){.old_key = old->key, .new_key = old->key};
	if (has_key(old) && old->where != WHERE_FALSE)
		add_delete(out, t, old);
}

size_t rows_size(const struct change_row *list, size_t n)
{
	size_t size = 0;

	for (size_t i = 0; i < n; i++)
		size += list[i].key.len + list[i].old_key.len +
			list[i].heir.len + 32 +
			change_size(list[i].values, list[i].n_values) +
			before_size(&list[i]) +
			(list[i].old ? change_size(list[i].old, list[i].n_old)
				     : 0);
	return size;
}
