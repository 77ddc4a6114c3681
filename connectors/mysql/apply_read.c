#include "connectors/mysql/apply.h"

#include <stdio.h>
#include <string.h>

#include "base/map.h"
#include "connectors/common/value/canonical.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/mysql/failure.h"
#include "connectors/mysql/rows.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"

/* Rows that are looked for. */
struct looking {
	struct my_apply_writing *w;
	const struct my_apply_target *t;
	size_t from, end;
	bool *to_insert;    /* of each of them */
	struct map *places; /* key -> place in the group */
	MYSQL_RES *rows;    /* what is there */
	bool overwrites;    /* rows that differ are written, not reported */
};

int my_apply_read_row(struct apply_handle *h, const struct my_apply_target *t,
		      MYSQL_RES *rows, struct value *values, struct err *e)
{
	MYSQL_ROW row = mysql_fetch_row(rows);

	if (!row)
		return 0;
	const unsigned long *lengths = mysql_fetch_lengths(rows);

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		enum value_type type =
			(enum value_type)t->table->table->fields[i]->type;
		struct err why = {0};
		values[i] = (struct value){.state = VALUE_NULL};
		if (!row[i])
			continue;
		const struct bytes text = {
			arena_copy(&h->arena, row[i], lengths[i] + 1),
			lengths[i]};
		const struct my_types_field as = {type, t->columns[i]->native};
		if (my_types_from_text(as, text, &h->arena, &values[i], &why) ||
		    connector_table_takes(t->table, &values[i], &why))
			return err_set_about(
				e, ERR_SCHEMA, t->schema.path,
				t->columns[i]->name,
				"table %s, column %s: the value in the target "
				"does not match the field's type: %s",
				t->schema.path, t->columns[i]->name, why.text);
	}
	return 1;
}

static bool is_same_as_there(const struct my_apply_target *t,
			     const struct apply_row *row,
			     const struct value *values)
{
	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (t->columns[i] && row->values[i].state >= VALUE_NULL &&
		    !canonical_equal(&row->values[i], &values[i]))
			return false;
	return true;
}

static void report_differing(struct my_apply_writing *w, size_t i,
			     const struct value *values, uint32_t n)
{
	const struct apply_row *row = &w->g->rows[i];
	struct apply_reject reject = {
		.row = i, .verdict = APPLY_DIFFERS, .code = ERR_DATA};
	const struct change_row there = {.op = CHANGE_READ,
					 .table_id = row->change.table_id,
					 .key = row->change.key,
					 .values = values,
					 .n_values = n};

	change_encode(&reject.existing, &there);
	snprintf(reject.text, sizeof reject.text, "%s",
		 row->change.op == CHANGE_ABSENT
			 ? "the row already exists"
			 : "the row already exists with different values");
	apply_rejects_add(w->rejects, &reject);
}

static int compare_rows(const struct looking *l, struct err *e)
{
	struct my_apply_writing *w = l->w;
	const struct my_apply_target *t = l->t;
	uint32_t n = (uint32_t)t->table->table->n_fields;
	struct value *values =
		arena_alloc(&w->h->arena, (n + 1) * sizeof *values);
	struct value_buf key = {0};
	int rc;

	while ((rc = my_apply_read_row(w->h, t, l->rows, values, e)) != 0) {
		struct bytes place;
		size_t i;

		if (rc < 0 && !l->overwrites)
			break;
		if (rc < 0) /* An unreadable row differs. */
			continue;
		key.len = 0;
		fold_key(t->table->table, values, &key);
		if (!map_get(l->places, (struct bytes){key.data, key.len},
			     &place))
			continue; /* equal to the server, and another one */
		memcpy(&i, place.data, sizeof i);
		const bool differs =
			w->g->rows[i].change.op == CHANGE_ABSENT ||
			!is_same_as_there(t, &w->g->rows[i], values);

		l->to_insert[i - l->from] = differs && l->overwrites;
		if (differs && !l->overwrites)
			report_differing(w, i, values, n);
	}
	value_buf_free(&key);
	return rc;
}

static int select_rows(struct looking *l, struct err *e)
{
	struct my_apply_writing *w = l->w;
	const struct my_apply_target *t = l->t;
	struct sql sql = {0};
	int error = 0;

	my_apply_sql_select(t, &sql);
	bool is_list = my_apply_sql_in(t, &sql);
	if (!is_list)
		sql_add(&sql, " WHERE ");
	for (size_t i = l->from; i < l->end && !error; i++) {
		struct bytes key = w->g->rows[i].change.key;
		if (is_list) {
			sql_comma(&sql, i - l->from);
			error = my_apply_sql_key_part(t, key, 0, &sql, e);
		} else {
			sql_add(&sql, i == l->from ? "(" : " OR (");
			error = my_apply_sql_key(t, key, &sql, e);
			sql_put(&sql, ")", 1);
		}
		if (error && !l->overwrites) {
			w->failure =
				(struct my_apply_failure){.code = error,
							  .step = MY_STEP_ROWS,
							  .row = i,
							  .why = *e};
		}
	}
	if (is_list)
		sql_put(&sql, ")", 1);
	if (l->overwrites)
		sql_add(&sql, " FOR UPDATE");
	if (!error)
		error = my_session_query(&w->h->session, sql.text, &l->rows, e);
	sql_free(&sql);
	return error;
}

int my_apply_read(struct my_apply_writing *w, size_t from, size_t end,
		  bool *to_insert, struct err *e)
{
	struct looking l = {
		.w = w, .from = from, .end = end, .to_insert = to_insert};
	struct my_apply_target *t;

	int error = my_apply_target_of(w->h, &w->g->rows[from], &t, e);
	if (error)
		return error;
	l.t = t;
	error = select_rows(&l, e);
	if (error)
		return error;
	l.places = map_new();
	for (size_t i = from; i < end; i++) {
		to_insert[i - from] = w->g->rows[i].change.op == CHANGE_READ;
		map_put(l.places, w->g->rows[i].change.key,
			(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	error = compare_rows(&l, e);
	map_free(l.places);
	mysql_free_result(l.rows);
	return error;
}

/* The write will fail in the same way, and can name the row or the column. */
static bool is_left_to_write(const struct my_session *s, int error)
{
	return !s->is_broken &&
	       (error == ERR_DATA || error == ERR_SCHEMA ||
		(error == ERR_SYSTEM &&
		 my_failure_is_of_statement(mysql_errno(s->conn))));
}

int my_apply_find_unequal(struct my_apply_writing *w, size_t from, size_t end,
			  bool *to_write, struct err *e)
{
	struct looking l = {.w = w,
			    .from = from,
			    .end = end,
			    .to_insert = to_write,
			    .overwrites = true};
	struct my_apply_target *t;
	struct err why = {0};

	int error = my_apply_target_of(w->h, &w->g->rows[from], &t, e);
	if (error)
		return error;
	l.t = t;
	memset(to_write, true, (end - from) * sizeof *to_write);
	w->h->at_work = t->table->side->table;
	error = select_rows(&l, &why);
	if (error)
		return is_left_to_write(&w->h->session, error)
			       ? 0
			       : err_copy(e, &why);
	l.places = map_new();
	/* Only the first write of a key meets the row that was read. */
	for (size_t i = end; mysql_num_rows(l.rows) && i-- > from;)
		map_put(l.places, w->g->rows[i].change.key,
			(struct bytes){(const uint8_t *)&i, sizeof i});
	(void)compare_rows(&l, &why);
	map_free(l.places);
	mysql_free_result(l.rows);
	return 0;
}

size_t my_apply_count_distinct(const struct apply_row *rows, size_t n)
{
	struct map *keys = map_new();

	for (size_t i = 0; i < n && map_count(keys) == i; i++)
		map_put(keys, rows[i].change.key, rows[i].change.key);
	const size_t n_distinct = map_count(keys);

	map_free(keys);
	return n_distinct;
}

int my_apply_are_new(struct my_apply_writing *w, size_t from, size_t end,
		     struct err *e)
{
	struct looking l = {.w = w, .from = from, .end = end};
	struct my_apply_target *t;

	int error = my_apply_target_of(w->h, &w->g->rows[from], &t, e);
	if (error ||
	    my_apply_count_distinct(&w->g->rows[from], end - from) < end - from)
		return error;
	l.t = t;
	error = select_rows(&l, e);
	if (error)
		return error;
	bool are_new = mysql_num_rows(l.rows) == 0;
	mysql_free_result(l.rows);
	return are_new;
}
