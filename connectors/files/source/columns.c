#include "connectors/files/source/columns.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "connectors/files/source/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* A column is nearly empty if no more than this share of its values is left.
 * The loss of more than CLEARS_MAX values is held in a table of any size. */
enum { LEFT_PERCENT = 10, CLEARS_MAX = 20 };

struct drop_column {
	uint64_t name;             /* its drop_entry_key */
	uint64_t n_rows, n_filled; /* of the last export that was trusted */
	uint64_t n_held;           /* an estimate */
	bool is_missing;
};

static bool is_filled_member(const struct ingest_cell *c)
{
	return c->kind != CELL_MISSING &&
	       bytes_compare(c->text, bytes_of_text("null")) != 0 &&
	       bytes_compare(c->text, bytes_of_text("\"\"")) != 0 &&
	       bytes_compare(c->text, bytes_of_text("[]")) != 0;
}

/* With `missing: null`, omitting a member is the way to clear it. */
static void count_members(void *ctx, struct bytes key)
{
	struct drop_file *f = ctx;
	const struct row_table *t = f->sheet.table;

	f->counts.n_rows += key.len > 0;
	for (size_t i = 0; key.len && i < t->n_fields; i++) {
		f->counts.n_present[i] += t->cells[i].kind != CELL_MISSING ||
					  t->in->missing == ROW_NULL;
		f->counts.n_filled[i] += is_filled_member(&t->cells[i]);
	}
}

void drop_counts_add_json(struct drop_file *f, const struct change_writer *w)
{
	const struct ingest_message m = {
		.topic = f->known.entry.name,
		.value = drop_json_plain(
			&f->sheet, drop_cell_trim(drop_text_cell(&f->text, 0))),
		.is_object = true};
	struct ingest *in = f->sheet.in;
	struct change_writer unused;

	if (m.value.len == 0)
		return;
	drop_scratch_init(&unused, w);
	in->take_key = count_members;
	in->key_ctx = f;
	ingest_take_for(in, f->sheet.table, &m, &unused);
	in->take_key = NULL;
	change_writer_free(&unused);
}

/* Its n_rows is 0 if no file has had the column. */
static struct drop_column column_of(const struct drop_columns *all,
				    const struct row_field *field)
{
	const uint64_t name = drop_entry_key(field->name);

	for (size_t i = 0; i < all->n; i++)
		if (all->list[i].name == name)
			return all->list[i];
	return (struct drop_column){.name = name};
}

/* Values that are gone with their rows count as deletes instead. */
static uint64_t count_held(const struct drop_column *was,
			   const struct drop_file *f, size_t field)
{
	const uint64_t percent = f->sheet.manner->deletes_max_percent;
	const uint64_t n_rows = f->counts.n_rows;
	const uint64_t n_left = f->counts.n_filled[field];
	const uint64_t n_expected =
		n_rows < was->n_rows ? was->n_filled * n_rows / was->n_rows
				     : was->n_filled;

	if (!f->sheet.manner->is_full || percent == 100 ||
	    n_left * 100 > n_expected * LEFT_PERCENT)
		return 0;
	const uint64_t n = n_expected - n_left;

	return n > CLEARS_MAX || (n > 1 && n * 100 > n_rows * percent) ? n : 0;
}

/* Would a new column be held if the targets had a value in every row? */
static bool needs_baseline(const struct drop_columns *all,
			   const struct drop_file *f)
{
	const struct row_table *t = f->sheet.table;
	const struct drop_column full = {.n_rows = f->counts.n_rows,
					 .n_filled = f->counts.n_rows};

	for (size_t i = t->n_keys; i < t->n_fields; i++)
		if (t->fields[i].source == ROW_MEMBER &&
		    f->counts.n_present[i] &&
		    !column_of(all, &t->fields[i]).n_rows &&
		    count_held(&full, f, i))
			return true;
	return false;
}

bool drop_columns_compare(struct drop_columns *all, struct drop_file *f)
{
	const struct drop_counts *now = &f->counts;
	struct row_table *t = f->sheet.table;
	const Synod__Definition__Sync *sync =
		t->table->definition ? lookup_sync_of(t->table->definition,
						      t->table->table->id)
				     : NULL;
	const bool is_new_sync = sync && sync->created_level;

	if (now->n_rows == 0 || (!is_new_sync && t->in->missing == ROW_NULL))
		return true;
	if (is_new_sync && !f->baseline.is_counted && needs_baseline(all, f)) {
		f->baseline.table_id = t->table->table->id;
		f->baseline.is_wanted = true;
		return false;
	}
	struct drop_columns next = {
		.list = mem_zero(t->n_fields, sizeof *next.list),
		.export_id = drop_export_id(&f->known),
		.expects_line_end = is_new_sync && f->bytes.ends_line};

	for (size_t i = t->n_keys; i < t->n_fields; i++) {
		struct drop_column c = column_of(all, &t->fields[i]);
		const bool may_be_truncated = now->n_rows < c.n_rows / 2 &&
					      now->n_filled[i] < c.n_filled;

		c.is_missing = now->n_present[i] == 0;
		if (t->fields[i].source != ROW_MEMBER ||
		    (c.is_missing && !c.n_rows))
			continue;
		if (!c.n_rows) {
			c.n_rows = f->baseline.n_rows[i];
			c.n_filled = f->baseline.n_filled[i];
		}
		c.n_held =
			is_new_sync && !c.is_missing ? count_held(&c, f, i) : 0;
		t->fields[i].keeps_value = c.is_missing || c.n_held;
		if (!t->fields[i].keeps_value && !may_be_truncated) {
			c.n_rows = now->n_rows;
			c.n_filled = now->n_filled[i];
		}
		next.list[next.n++] = c;
	}
	free(all->list);
	*all = next;
	return true;
}

void drop_columns_held(const struct drop_columns *all,
		       const struct row_table *t, struct capture_export *out)
{
	for (size_t i = 0; all->export_id == out->id && i < t->n_fields; i++) {
		const uint64_t n = column_of(all, &t->fields[i]).n_held;

		if (n && out->n_cleared_columns++ == 0)
			out->cleared_column = t->fields[i].name;
		out->n_cleared += n;
	}
}

void drop_columns_release(struct drop_columns *all)
{
	for (size_t i = 0; i < all->n; i++)
		if (all->list[i].n_held)
			all->list[i].n_held = all->list[i].n_filled = 0;
}

bool drop_columns_warn(const struct drop_columns *all,
		       const struct row_table *t, struct err *out)
{
	char names[DROP_WHY_BYTES] = "";
	bool has_missing = false;
	size_t n = 0;

	for (size_t i = 0; i < all->n; i++)
		has_missing |= all->list[i].is_missing;
	for (size_t i = 0; has_missing && i < t->n_fields; i++)
		if (column_of(all, &t->fields[i]).is_missing)
			phrase_add(names, sizeof names, "%s%s", n++ ? ", " : "",
				   t->fields[i].name);
	if (n)
		snprintf(
			out->text, sizeof out->text,
			"table %.100s: column%s %s disappeared from the files (a schema change); "
			"the rows keep their values",
			t->table->side->table, phrase_s(n), names);
	return n > 0;
}

void drop_columns_write(const struct drop_columns *all, struct value_buf *out)
{
	value_buf_varint(out, all->export_id);
	value_buf_varint(out, all->expects_line_end);
	value_buf_varint(out, all->n);
	for (size_t i = 0; i < all->n; i++) {
		value_buf_varint(out, all->list[i].name);
		value_buf_varint(out, all->list[i].n_rows);
		value_buf_varint(out, all->list[i].n_filled);
		value_buf_varint(out, all->list[i].n_held);
		value_buf_varint(out, all->list[i].is_missing);
	}
}

void drop_columns_read(struct value_reader *r, struct drop_columns *out)
{
	out->export_id = value_read_varint(r);
	out->expects_line_end = value_read_varint(r) != 0;
	const uint64_t n = value_read_varint(r);

	r->is_bad |= n > CHANGE_VALUES_MAX;
	if (r->is_bad)
		return;
	out->list = mem_zero(n + 1, sizeof *out->list);
	for (out->n = 0; out->n < n; out->n++) {
		struct drop_column *c = &out->list[out->n];

		c->name = value_read_varint(r);
		c->n_rows = value_read_varint(r);
		c->n_filled = value_read_varint(r);
		c->n_held = value_read_varint(r);
		c->is_missing = value_read_varint(r) != 0;
	}
}
