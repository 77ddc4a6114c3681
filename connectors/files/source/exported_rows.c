/* Rows that the files target wrote (sheet.c). Their values have one exact form,
 * and _synod_op says what happened to the row. */
#include <strings.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/files/source/inner.h"
#include "proto/definition.pb-c.h"

/* cell_read takes this for a value that stays as it is. */
#define UNCHANGED "\"__debezium_unavailable_value\""

/* A table that stores these columns wants the lines of the log as its rows. */
static bool keeps_history(const struct row_table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (strcasecmp(t->fields[i].name, DROP_OWN_OP) == 0 ||
		    (i < t->n_keys &&
		     strncasecmp(t->fields[i].name, DROP_OWN_PREFIX,
				 strlen(DROP_OWN_PREFIX)) == 0))
			return true;
	return false;
}

/* DROP_NONE: there is none. The exact name goes before one in another case. */
static size_t find_field(const struct row_table *t, struct bytes name)
{
	size_t found = DROP_NONE;

	for (size_t i = 0; i < t->n_fields; i++) {
		const char *own = t->fields[i].name;

		if (strlen(own) != name.len ||
		    strncasecmp(own, (const char *)name.data, name.len) != 0)
			continue;
		if (memcmp(own, name.data, name.len) == 0)
			return i;
		found = t->cells[i].kind == CELL_MISSING ? i : found;
	}
	return found;
}

/* False: the line has all its values. */
static bool mark_unchanged(struct drop_sheet *s, struct bytes list)
{
	struct bytes name;
	bool has_any = false;

	if (!list.len || !json_walk_whole(list, &list) || list.data[0] != '[')
		return false;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		if (w.value.data[0] != '"' ||
		    !cell_unquote(w.value, &s->in->scratch, &name))
			continue;
		size_t i = find_field(s->table, name);

		if (i == DROP_NONE || i < s->table->n_keys)
			continue;
		s->table->cells[i] = (struct ingest_cell){
			CELL_JSON, .text = bytes_of_text(UNCHANGED)};
		has_any = true;
	}
	return has_any;
}

void drop_own_flush(struct drop_sheet *s, struct change_writer *w)
{
	struct change_reader r;
	struct change c;

	if (!s->has_held)
		return;
	for (drop_scratch_read(&s->held, &r); change_next(&r, &c) == 1;)
		drop_scratch_pass(&c, w);
	change_writer_free(&s->held);
	s->has_held = false;
}

/* A new key is written as a delete and an insert. Values that the insert lacks
 * are those of the deleted row, so the two become one change again. */
static void put_moved(struct drop_sheet *s, const struct ingest_message *m,
		      struct change_writer *w)
{
	struct change_reader r;
	struct change gone, put;

	row_put(s->in, s->table, m, &s->held);
	drop_scratch_read(&s->held, &r);
	if (change_next(&r, &gone) == 1 && gone.op == CHANGE_DELETE &&
	    change_next(&r, &put) == 1 && put.op == CHANGE_PATCH &&
	    bytes_compare(gone.key, put.key) != 0) {
		put.op = CHANGE_MOVE;
		put.old_key = gone.key;
		drop_scratch_pass(&put, w);
		change_writer_clear(&s->held);
	}
	drop_own_flush(s, w);
}

void drop_own_tell(struct drop_sheet *s, const struct drop_own_line *line,
		   const struct ingest_message *m, struct change_writer *w)
{
	const bool is_part = mark_unchanged(s, line->unchanged);

	if (s->has_held && is_part && text_is_word(line->op, "insert")) {
		put_moved(s, m, w);
		return;
	}
	drop_own_flush(s, w);
	if (keeps_history(s->table) || text_is_word(line->op, "load") ||
	    text_is_word(line->op, "insert") ||
	    text_is_word(line->op, "update")) {
		row_put(s->in, s->table, m, w);
	} else if (text_is_word(line->op, "delete")) {
		drop_scratch_init(&s->held, w);
		row_delete(s->in, s->table, m, &s->held);
		s->has_held = true;
	} else if (text_is_word(line->op, "truncate")) {
		change_turn(w, TXN_LOCAL, connector_wall_us());
		change_add(w, &(struct change_row){
				      .op = CHANGE_TRUNCATE,
				      .table_id = s->table->table->table->id});
	} else {
		row_refuse(s->table, m,
			   DROP_OWN_OP
			   " must be load, insert, update, delete or truncate",
			   w);
	}
}

/* Every string is the text of its value, also for a column of JSON. */
static struct ingest_cell cell_of(struct bytes json, struct arena *arena)
{
	struct bytes text;

	if (json.data[0] == '"' && cell_unquote(json, arena, &text))
		return (struct ingest_cell){CELL_TEXT, .text = text};
	return (struct ingest_cell){CELL_JSON, .text = json};
}

bool drop_own_tell_json(struct drop_sheet *s, const struct ingest_message *m,
			struct change_writer *w)
{
	struct arena *arena = &s->in->scratch;
	struct drop_own_line line = {0};
	struct bytes json, name;

	if (!json_walk_whole(m->value, &json) || json.data[0] != '{')
		return false;
	row_clear(s->in, s->table);
	for (struct json_walk o = json_walk(json); json_walk_next(&o);) {
		if (!cell_unquote(o.name, arena, &name))
			continue;
		const struct ingest_cell c = cell_of(o.value, arena);
		size_t i = find_field(s->table, name);

		if (i != DROP_NONE)
			s->table->cells[i] = c;
		if (text_is_word(name, DROP_OWN_OP))
			line.op = c.text;
		else if (text_is_word(name, DROP_OWN_UNCHANGED))
			line.unchanged = c.text;
	}
	if (!line.op.len)
		return false;
	s->in->manner.is_debezium = false;
	drop_own_tell(s, &line, m, w);
	return true;
}
