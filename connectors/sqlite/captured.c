#include "connectors/sqlite/captured.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/sqlite/key.h"
#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/triggers.h"
#include "proto/definition.pb-c.h"

int sqlite_captured_changed(const struct captured *t, struct err *e,
			    const char *what, const char *name)
{
	return err_set_about(
		e, ERR_SCHEMA, t->ct.side->table, name[0] ? name : NULL,
		"table \"%.128s\": %s%s%.64s%s", t->ct.side->table, what,
		name[0] ? " \"" : "", name, name[0] ? "\"" : "");
}

/* -- its columns ----------------------------------------------------------- */
int sqlite_captured_field(const struct captured *t, const struct table *table,
			  uint32_t i, struct types_field *out, struct err *e)
{
	const Synod__Definition__Field *field = t->ct.table->fields[i];
	const char *name = t->ct.side->columns[i];
	const struct table_column *c = sqlite_table_column(table, name);
	const char *native = NULL;

	if (field->is_retired) {
		*out = (struct types_field){.type = field->type};
		return 0;
	}
	if (!c)
		return err_about_gone(e, sqlite_captured_changed(
						 t, e, "missing column", name));
	(void)sqlite_types_of_column(c, &native);
	if (sqlite_types_refuse(native, field->type, field->native))
		return sqlite_captured_changed(t, e, "changed type of column",
					       name);
	*out = sqlite_types_field(c, field->type, field->native, field->is_key);
	out->may_odd = t->ct.may_odd;
	return 0;
}

static int read_fields(struct captured *t, const struct table *table,
		       struct arena *arena, struct err *e)
{
	const char **declared;

	t->n = (uint32_t)t->ct.table->n_fields;
	t->n_key = 0;
	t->fields = arena_alloc(arena, t->n * sizeof(*t->fields));
	declared = arena_alloc(arena, t->n * sizeof(*declared));
	t->declared = declared;
	for (uint32_t i = 0; i < t->n; i++) {
		int rc = sqlite_captured_field(t, table, i, &t->fields[i], e);

		if (rc)
			return rc;
		t->n_key += t->fields[i].is_key;
		const struct table_column *c =
			sqlite_table_column(table, t->ct.side->columns[i]);
		declared[i] = c ? c->declared : "";
	}
	return 0;
}

void sqlite_captured_assume(struct captured *t, struct arena *arena)
{
	const struct table_column untyped = {.declared = ""};

	t->n = (uint32_t)t->ct.table->n_fields;
	t->fields = arena_alloc(arena, t->n * sizeof(*t->fields));
	for (uint32_t i = 0; i < t->n; i++) {
		const Synod__Definition__Field *f = t->ct.table->fields[i];

		t->fields[i] = sqlite_types_field(&untyped, f->type, f->native,
						  f->is_key);
		t->fields[i].may_odd = t->ct.may_odd;
		t->n_key += t->fields[i].is_key;
	}
}

int sqlite_captured_read(struct captured *t, struct db *db, struct arena *arena,
			 struct table *table, struct err *e)
{
	int rc = sqlite_table_read(db, t->ct.side->table, arena, table, e);

	t->is_dropped = rc == ERR_NOTFOUND;
	if (t->is_dropped)
		return err_about_away(
			e,
			sqlite_captured_changed(
				t, e, "the table no longer exists", ""),
			t->ct.side->table);
	if (rc == 0)
		rc = read_fields(t, table, arena, e);
	return rc || t->ct.side->has_old_key
		       ? rc
		       : sqlite_key_check(slice_widen(&t->ct, 1, arena), table,
					  e);
}

/* -- statements ------------------------------------------------------------ */
/* Names of the key columns, each behind a comma but the first; values: question
 * marks instead. */
static void key_list(struct sql *s, const struct captured *t, bool is_values)
{
	for (uint32_t i = 0; i < t->n_key; i++) {
		sql_add(s, "%s", i ? ", " : "");
		if (is_values)
			sql_add(s, "?%u", i + CAPTURED_KEY);
		else
			sqlite_sql_name(s, t->ct.side->columns[i]);
	}
}

static void build_select(struct sql *s, const struct captured *t,
			 enum captured_rows which)
{
	sqlite_sql_select(s, &t->ct);
	sqlite_sql_slice(s, " WHERE ", t->ct.side);
	if (which != CAPTURED_FIRST) {
		sql_add(s, " %s (", t->ct.side->n_constants ? "AND" : "WHERE");
		key_list(s, t, false);
		sql_add(s, ") %s (", which == CAPTURED_THAT ? "=" : ">");
		key_list(s, t, true);
		sql_add(s, ")");
	}
	if (which == CAPTURED_THAT)
		return;
	sql_add(s, " ORDER BY ");
	key_list(s, t, false);
	sql_add(s, " LIMIT ?1");
}

int sqlite_captured_prepare(const struct captured *t, struct db *db,
			    enum captured_rows which, sqlite3_stmt **out,
			    struct err *e)
{
	struct sql s = {0};

	build_select(&s, t, which);
	int rc = sqlite_db_prepare(db, s.text, out, e);
	sql_free(&s);
	return rc;
}

int sqlite_captured_bind(const struct captured *t, sqlite3_stmt *stmt,
			 struct bytes key, struct err *e)
{
	struct value *values = mem_zero(t->n_key, sizeof(*values));
	int n = change_key_values(key, values, t->n_key);
	int rc = n == (int)t->n_key
			 ? 0
			 : err_set(e, ERR_CORRUPT,
				   "invalid key for table \"%s\"" ADVICE_BUG,
				   t->ct.side->table);

	for (uint32_t i = 0; rc == 0 && i < t->n_key; i++)
		rc = sqlite_types_bind(stmt, (int)i + CAPTURED_KEY,
				       &t->fields[i], &values[i], e);
	free(values);
	return rc;
}

int sqlite_captured_find(struct captured *t, struct db *db, struct bytes key,
			 struct err *e)
{
	int rc = t->find ? 0
			 : sqlite_captured_prepare(t, db, CAPTURED_THAT,
						   &t->find, e);

	if (rc)
		return rc;
	(void)sqlite3_reset(t->find);
	rc = sqlite_captured_bind(t, t->find, key, e);
	return rc ? rc : sqlite_db_step(db, t->find, e);
}

int64_t sqlite_captured_count(const struct captured *t, struct db *db,
			      bool is_exact)
{
	struct sql s = {0};
	int64_t n = 0;

	sqlite_sql_add(&s, "SELECT %s FROM {%s}",
		       is_exact ? "count(*)" : "max(_rowid_)",
		       t->ct.side->table);
	sqlite_sql_slice(&s, " WHERE ", t->ct.side);
	/* Without a rowid, nothing cheap tells. */
	if (sqlite_db_number(db, s.text, 0, &n, NULL) || n < 0)
		n = 0;
	sql_free(&s);
	return n;
}

/* -- rows ------------------------------------------------------------------ */
static bool is_asked_by_where(const struct captured *t, uint32_t field)
{
	for (size_t i = 0; i < t->ct.side->n_where; i++) {
		if (t->ct.side->where[i]->field == field)
			return true;
	}
	return false;
}

static bool is_in_image(const struct captured *t,
			const struct captured_image *image, uint32_t i)
{
	return i < image->n && (image->is_whole || t->fields[i].is_key ||
				is_asked_by_where(t, i));
}

void sqlite_captured_value(const struct captured *t, sqlite3_stmt *row,
			   int place, uint32_t i,
			   const struct captured_room *room)
{
	const struct types_cell cell = {row, place, &t->fields[i]};
	struct err why = {0};

	if (sqlite_types_read(&cell, room->arena, &room->values[i], &why))
		room->values[i] =
			value_unread(arena_strdup(room->arena, why.text));
}

/* The table had no such column when this was recorded. */
static bool is_untold(sqlite3_stmt *row, int place)
{
	const size_t len = sizeof TRIGGERS_UNTOLD - 1;

	return sqlite3_column_type(row, place) == SQLITE_TEXT &&
	       (size_t)sqlite3_column_bytes(row, place) == len &&
	       memcmp(sqlite3_column_text(row, place), TRIGGERS_UNTOLD, len) ==
		       0;
}

void sqlite_captured_values(const struct captured *t, sqlite3_stmt *row,
			    const struct captured_image *image,
			    const struct captured_room *room)
{
	for (uint32_t i = 0; i < t->n; i++) {
		struct value *v = &room->values[i];

		*v = (struct value){.state = VALUE_ABSENT};
		if (!is_in_image(t, image, i))
			continue;
		/* A record of before has what its column had. A column that has
		 * a name is yet to be added. */
		if (t->ct.table->fields[i]->is_retired)
			v->state = t->ct.side->columns[i][0] ? VALUE_ABSENT
							     : VALUE_NULL;
		else if (!is_untold(row, image->first + (int)i))
			sqlite_captured_value(t, row, image->first + (int)i, i,
					      room);
	}
}

int sqlite_captured_is_in(const struct captured *t, const struct value *values,
			  struct err *e)
{
	int verdict = where_is_met(&t->ct, values, t->n, e);

	return verdict < 0 ? verdict : verdict == WHERE_TRUE;
}
