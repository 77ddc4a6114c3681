#include "connectors/postgres/moved.h"

#include "base/bytes.h"
#include "proto/definition.pb-c.h"

void pg_moved_note(struct moved *m, const struct pgoutput_message *gone,
		   size_t from, const struct change_writer *w)
{
	m->relation = gone->relation;
	m->row.len = 0;
	value_buf_put(&m->row, gone->old_row.data.data, gone->old_row.data.len);
	m->from = from;
	m->to = w->txn.len;
}

void pg_moved_forget(struct moved *m)
{
	m->relation = 0;
}

static bool is_key(const struct relation_use *use,
		   const struct connector_table *t, uint16_t place)
{
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (t->table->fields[i]->is_key &&
		    use->match.places[i] == place)
			return true;
	return false;
}

static bool is_same(const struct pgoutput_value *a,
		    const struct pgoutput_value *b)
{
	return a->kind == b->kind && (a->kind != PGOUTPUT_TEXT ||
				      bytes_compare(a->text, b->text) == 0);
}

/* A row of nothing but its key, and NULL, may be any other one. */
bool pg_moved_join(const struct moved *m, const struct relation_use *use,
		   const struct connector_table *t,
		   const struct pgoutput_message *insert,
		   struct pgoutput_message *out)
{
	struct bytes was = {m->row.data, m->row.len}, now;
	struct pgoutput_value a, b;
	bool has_other_key = false, has_value = false;

	if (m->relation != insert->relation)
		return false;
	now = insert->new_row.data;
	for (uint16_t i = 0;
	     pgoutput_next_value(&was, &a) && pgoutput_next_value(&now, &b);
	     i++) {
		bool is = is_same(&a, &b);
		if (is_key(use, t, i))
			has_other_key |= !is;
		else if (!is)
			return false;
		else
			has_value |= a.kind == PGOUTPUT_TEXT;
	}
	*out = *insert;
	out->kind = PGOUTPUT_UPDATE;
	out->old_row = (struct pgoutput_tuple){insert->new_row.n,
					       {m->row.data, m->row.len}};
	return has_other_key && has_value;
}

bool pg_moved_is_last(const struct moved *m, const struct change_writer *w)
{
	return w->is_open && w->n_txn_changes > 0 && w->txn.len == m->to;
}

void pg_moved_free(struct moved *m)
{
	value_buf_free(&m->row);
	*m = (struct moved){0};
}
