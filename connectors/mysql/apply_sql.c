#include "base/advice.h"
#include "connectors/mysql/apply.h"

#include <string.h>

#include "base/check.h"
#include "connectors/mysql/json_spell.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static const char *column_name(const struct my_apply_target *t, size_t i)
{
	return t->columns[i]->name;
}

static bool is_key_field(const struct my_apply_target *t, size_t i)
{
	return t->table->table->fields[i]->is_key;
}

/* A column that an update of the row leaves alone: a key, unless the row may
 * have its text in another spelling than the log. */
static bool is_left_alone(const struct my_apply_target *t, size_t i)
{
	return is_key_field(t, i) && !t->table->table->fields[i]->collation[0];
}

/* Does the row tell this field, and is there a column for it? */
static bool is_field_written(const struct my_apply_target *t,
			     const struct apply_row *row, size_t i)
{
	return t->columns[i] && i < row->change.n_values &&
	       row->values[i].state >= VALUE_NULL;
}

unsigned my_apply_sql_unlabelled(const struct my_apply_target *t,
				 const struct apply_row *row)
{
	unsigned n = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		n += t->limits[i].has_no_label && is_field_written(t, row, i) &&
		     row->values[i].state == VALUE_SET &&
		     row->values[i].bytes.len == 0;
	return n;
}

void my_apply_sql_let(const struct my_flavour *flavour, size_t from,
		      struct sql *sql)
{
	size_t at;
	const char *text = my_flavour_lenient(flavour, &at);

	sql_insert(sql, from + at, text);
}

bool my_apply_sql_is_alike(const struct my_apply_target *t,
			   const struct apply_row *a, const struct apply_row *b)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (is_field_written(t, a, i) != is_field_written(t, b, i))
			return false;
	return true;
}

/* JSON for MySQL says some numbers otherwise. */
static int put_literal(const struct my_apply_target *t, size_t i,
		       const struct value *v, struct sql *sql, struct err *e)
{
	const char *native = t->columns[i]->native;
	struct value_buf buf = {0};

	if (!t->limits[i].is_in_doubles || t->reads_doubles ||
	    v->state != VALUE_SET)
		return my_types_literal(sql, native, v, e);
	int error = my_json_spell(v->bytes, &buf, e);
	const struct value spelled = {.state = VALUE_SET,
				      .type = v->type,
				      .bytes = {buf.data, buf.len}};
	if (!error)
		error = my_types_literal(sql, native, &spelled, e);
	value_buf_free(&buf);
	return error;
}

/* The value of a field, unless its column would make another one of it. */
static int put_field(const struct my_apply_target *t, size_t i,
		     const struct value *v, struct sql *sql, struct err *e)
{
	const struct my_schema_column *c = t->columns[i];
	struct err why = {0};
	int error = 0;

	/* A NULL there would become a number or a time of the server's. */
	if (v->state == VALUE_NULL && !c->is_nullable)
		error = err_set(&why, ERR_DATA,
				"the value cannot be NULL; correct it in the "
				"source, or allow NULL in the column");
	if (!error)
		error = limit_check(&t->limits[i], v,
				    t->table->table->fields[i]->is_lossy, &why);
	if (!error)
		error = put_literal(t, i, v, sql, &why);
	if (!error)
		return 0;
	return err_set(e, error, "column %s: %s", c->name, why.text);
}

/* -- INSERT ---------------------------------------------------------------- */
static void insert_into(const struct my_apply_target *t,
			const struct apply_row *row, struct sql *sql)
{
	size_t n = 0;

	my_sql_add(sql, "INSERT INTO {%s.%s} (", t->schema.database,
		   t->schema.name);
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (is_field_written(t, row, i)) {
			sql_comma(sql, n++);
			my_sql_name(sql, column_name(t, i));
		}
	sql_put(sql, ")", 1);
}

void my_apply_sql_insert(const struct my_apply_target *t,
			 const struct apply_row *row, struct sql *sql)
{
	insert_into(t, row, sql);
	sql_add(sql, " VALUES ");
}

static int put_fields(const struct my_apply_target *t,
		      const struct apply_row *row, struct sql *sql,
		      struct err *e)
{
	size_t n = 0;
	int error = 0;

	for (size_t i = 0; i < t->table->table->n_fields && !error; i++)
		if (is_field_written(t, row, i)) {
			sql_comma(sql, n++);
			error = put_field(t, i, &row->values[i], sql, e);
		}
	return error;
}

int my_apply_sql_row(const struct my_apply_target *t,
		     const struct apply_row *row, struct sql *sql,
		     struct err *e)
{
	sql_put(sql, "(", 1);
	int error = put_fields(t, row, sql, e);
	sql_put(sql, ")", 1);
	return error;
}

int my_apply_sql_missing(const struct my_apply_target *t,
			 const struct apply_row *row, struct sql *sql,
			 struct err *e)
{
	insert_into(t, row, sql);
	sql_add(sql, " SELECT ");
	int error = put_fields(t, row, sql, e);
	my_sql_add(sql,
		   " FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM {%s.%s} WHERE ",
		   t->schema.database, t->schema.name);
	if (!error)
		error = my_apply_sql_key(t, row->change.key, sql, e);
	sql_put(sql, ")", 1);
	return error;
}

static void new_value(const struct my_apply_target *t,
		      const struct my_flavour *flavour, size_t i,
		      struct sql *sql)
{
	my_sql_add(sql, "%s{%s}%s", my_flavour_new(flavour), column_name(t, i),
		   my_flavour_new_end(flavour));
}

static void old_value(const struct my_apply_target *t, size_t i,
		      struct sql *sql)
{
	my_sql_add(sql, "{%s.%s}.{%s}", t->schema.database, t->schema.name,
		   column_name(t, i));
}

/* What a column of a key never takes. To an AUTO_INCREMENT a NULL is a number,
 * to a TIMESTAMP the time of day, and no error. */
static const char *never_a_key(enum value_type type)
{
	switch (type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_UINT64:
	case VALUE_F64:
	case VALUE_TIMESTAMP:
		return "'x'";
	default:
		return "NULL";
	}
}

/* The row that is met may be another one: its value in a second unique index
 * is the same, or its key is only equal to the server. Setting a key to what it
 * never takes is an error, and so it is not written over. */
static void put_guard(const struct my_apply_target *t,
		      const struct my_flavour *flavour, struct sql *sql)
{
	size_t first = SIZE_MAX;
	struct sql same;

	sql_init(&same);
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!is_key_field(t, i))
			continue;
		if (first == SIZE_MAX)
			first = i;
		const char *as = t->limits[i].folds ? "BINARY " : "";
		sql_add(&same, "%s%s", i == first ? "" : " AND ", as);
		old_value(t, i, &same);
		sql_add(&same, " <=> %s", as);
		new_value(t, flavour, i, &same);
	}
	CHECK(first != SIZE_MAX);
	my_sql_add(sql, "{%s} = IF(%s, ", column_name(t, first), same.text);
	if (is_left_alone(t, first))
		old_value(t, first, sql);
	else
		new_value(t, flavour, first, sql);
	sql_add(sql, ", %s)", never_a_key(t->columns[first]->type));
	sql_free(&same);
}

/* ON UPDATE CURRENT_TIMESTAMP would change a replicated column that the row has
 * no value for, unless it is assigned. */
static void keep_timestamps(const struct my_apply_target *t,
			    const struct apply_row *row, struct sql *sql)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!t->columns[i] || !t->columns[i]->is_auto_updated ||
		    is_field_written(t, row, i))
			continue;
		my_sql_add(sql, ", {%s} = ", column_name(t, i));
		old_value(t, i, sql);
	}
}

void my_apply_sql_over(const struct my_apply_target *t,
		       const struct my_flavour *flavour,
		       const struct apply_row *row, struct sql *sql)
{
	bool is_first_key = true;
	if (keyless_is(t->table->table))
		return;

	sql_add(sql, "%s ON DUPLICATE KEY UPDATE ", my_flavour_alias(flavour));
	/* Even with one unique index, because another can be added at any time.
	 */
	put_guard(t, flavour, sql);
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		/* The guard has written the first one of the key. */
		bool is_done = is_first_key && is_key_field(t, i);
		is_first_key &= !is_done;
		if (!is_field_written(t, row, i) || is_left_alone(t, i) ||
		    is_done)
			continue;
		my_sql_add(sql, ", {%s} = ", column_name(t, i));
		new_value(t, flavour, i, sql);
	}
	keep_timestamps(t, row, sql);
}

/* -- by key ---------------------------------------------------------------- */
/* The values of a key, and the fields that they are of. */
static int key_values(const struct my_apply_target *t, struct bytes key,
		      struct value *values, struct err *e)
{
	int n = change_key_values(key, values, CHANGE_VALUES_MAX);

	if (n < 0 || (size_t)n != t->n_keys)
		return err_set(e, ERR_CORRUPT,
			       "a change has an invalid key" ADVICE_BUG);
	return 0;
}

int my_apply_sql_key(const struct my_apply_target *t, struct bytes key,
		     struct sql *sql, struct err *e)
{
	struct value values[CHANGE_VALUES_MAX];
	size_t n = 0;

	int error = key_values(t, key, values, e);
	for (size_t i = 0; i < t->table->table->n_fields && !error; i++) {
		if (!is_key_field(t, i))
			continue;
		my_sql_add(sql, "%s{%s} = ", n ? " AND " : "",
			   column_name(t, i));
		error = put_field(t, i, &values[n], sql, e);
		if (!error && t->limits[i].folds) {
			my_sql_add(sql, " AND BINARY {%s} = BINARY CONVERT(",
				   column_name(t, i));
			error = put_field(t, i, &values[n], sql, e);
			sql_add(sql, " USING %s)", t->columns[i]->charset);
		}
		n++;
	}
	return error;
}

bool my_apply_sql_in(const struct my_apply_target *t, struct sql *sql)
{
	if (!my_apply_sql_has_list(t))
		return false;
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (is_key_field(t, i))
			my_sql_add(sql, " WHERE {%s} IN (", column_name(t, i));
	return true;
}

int my_apply_sql_key_part(const struct my_apply_target *t, struct bytes key,
			  size_t place, struct sql *sql, struct err *e)
{
	struct value values[CHANGE_VALUES_MAX];
	size_t n = 0;

	int error = key_values(t, key, values, e);
	for (size_t i = 0; i < t->table->table->n_fields && !error; i++)
		if (is_key_field(t, i) && n++ == place)
			return put_field(t, i, &values[place], sql, e);
	return error;
}

int my_apply_sql_update(const struct my_apply_target *t,
			const struct apply_row *row, struct sql *sql,
			struct err *e)
{
	bool is_move = row->change.op == CHANGE_MOVE;
	size_t n = 0;
	int error = 0;

	my_sql_add(sql, "UPDATE {%s.%s} SET ", t->schema.database,
		   t->schema.name);
	for (size_t i = 0; i < t->table->table->n_fields && !error; i++) {
		if (!is_field_written(t, row, i) ||
		    (is_left_alone(t, i) && !is_move))
			continue;
		sql_comma(sql, n++);
		my_sql_add(sql, "{%s} = ", column_name(t, i));
		error = put_field(t, i, &row->values[i], sql, e);
	}
	for (size_t i = 0; n == 0 && i < t->table->table->n_fields; i++)
		if (is_key_field(t, i)) { /* is it there? */
			my_sql_add(sql, "{%s} = {%s}", column_name(t, i),
				   column_name(t, i));
			n++;
		}
	keep_timestamps(t, row, sql);
	sql_add(sql, " WHERE ");
	if (!error)
		error = my_apply_sql_key(
			t, is_move ? row->change.old_key : row->change.key, sql,
			e);
	return error;
}

static bool row_goes(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE ||
	       my_apply_op_of(row) == MY_APPLY_DELETE;
}

/* What nothing writes anew would keep the other value for good. */
bool my_apply_sql_yields(const struct my_apply_target *t,
			 const struct apply_row *row, size_t i)
{
	return t->spares[i] &&
	       (row_goes(row) || (my_apply_op_of(row) != MY_APPLY_READ &&
				  is_field_written(t, row, i)));
}

int my_apply_sql_yield(const struct my_apply_target *t,
		       const struct apply_row *row, size_t i, struct sql *sql,
		       struct err *e)
{
	const struct value none = {.state = VALUE_NULL};
	const struct change *c = &row->change;

	my_sql_add(sql, "UPDATE {%s.%s}", t->schema.database, t->schema.name);
	my_sql_add(sql, " SET {%s} = %s", column_name(t, i), t->spares[i]);
	if (!row_goes(row))
		keep_timestamps(t, row, sql);
	my_sql_add(sql, " WHERE NOT ({%s} <=> ", column_name(t, i));
	int error = row_goes(row) ? my_types_literal(sql, t->columns[i]->native,
						     &none, e)
				  : put_field(t, i, &row->values[i], sql, e);
	sql_add(sql, ") AND ");
	return error ? error
		     : my_apply_sql_key(
			       t, c->op == CHANGE_MOVE ? c->old_key : c->key,
			       sql, e);
}

void my_apply_sql_delete(const struct my_apply_target *t, struct sql *sql)
{
	my_sql_add(sql, "DELETE FROM {%s.%s}", t->schema.database,
		   t->schema.name);
}

/* -- without a key --------------------------------------------------------- */
/* The type to which a cast rounds or pads as the column does. False: a value
 * needs none. */
static bool put_stored_type(const struct native *n, struct sql *sql)
{
	const int digits = n->first > 0 ? n->first : 0;

	if (native_is(n, "float"))
		sql_add(sql, "FLOAT");
	else if (native_is(n, "json") && !n->charset[0])
		sql_add(sql, "JSON");
	else if (native_is(n, "decimal"))
		sql_add(sql, "DECIMAL(65, %d)", n->second > 0 ? n->second : 0);
	else if (native_is(n, "datetime|timestamp"))
		sql_add(sql, "DATETIME(%d)", digits);
	else if (native_is(n, "time|binary"))
		sql_add(sql, "%s(%d)", n->base, digits);
	else
		return false;
	return true;
}

/* A collation takes 'a', 'A' and 'a ' for equal, and they are three rows. CHAR
 * stores no blanks at the end. */
static int match_text(const struct my_apply_target *t, size_t i,
		      const struct value *v, struct sql *sql, struct err *e)
{
	const struct my_schema_column *c = t->columns[i];
	const struct native *n = &t->limits[i].native;
	const bool is_padded = native_is(n, "char");
	int error = 0;

	if (native_is(n, "char|varchar")) { /* an index may serve */
		my_sql_add(sql, "{%s} = %s(", c->name,
			   is_padded ? "RTRIM" : "");
		error = put_field(t, i, v, sql, e);
		sql_add(sql, ") AND ");
	}
	my_sql_add(sql, "CAST({%s} AS BINARY) = CAST(%s(CONVERT(", c->name,
		   is_padded ? "RTRIM" : "");
	if (!error)
		error = put_field(t, i, v, sql, e);
	sql_add(sql, " USING %s)) AS BINARY)", c->charset);
	return error;
}

static int match_field(const struct my_apply_target *t, size_t i,
		       const struct value *v, struct sql *sql, struct err *e)
{
	const struct my_schema_column *c = t->columns[i];
	struct native n = t->limits[i].native;
	struct sql type = {0};

	if (v->state == VALUE_NULL) {
		my_sql_add(sql, "{%s} IS NULL", c->name);
		return 0;
	}
	if (c->charset[0] && strcmp(c->charset, "binary") != 0)
		return match_text(t, i, v, sql, e);
	/* 1 and 1.0 are equal in JSON; a geometry has no equality. */
	const bool is_bytes =
		native_is(&n, "json|geom*|point|linestring|polygon|multi*");
	const bool is_cast =
		v->state == VALUE_SET && put_stored_type(&n, &type);

	my_sql_add(sql, "%s{%s}%s = %s%s", is_bytes ? "CAST(" : "", c->name,
		   is_bytes ? " AS BINARY)" : "", is_bytes ? "CAST(" : "",
		   is_cast ? "CAST(" : "");
	const int error = put_field(t, i, v, sql, e);
	if (is_cast)
		sql_add(sql, " AS %s)", type.text);
	sql_add(sql, "%s", is_bytes ? " AS BINARY)" : "");
	sql_free(&type);
	return error;
}

int my_apply_sql_delete_one(const struct my_apply_target *t,
			    const struct apply_row *row, struct sql *sql,
			    struct err *e)
{
	size_t n = 0;
	int error = 0;

	my_apply_sql_delete(t, sql);
	for (size_t i = 0; i < t->table->table->n_fields && !error; i++) {
		if (!is_field_written(t, row, i))
			continue;
		sql_add(sql, n++ ? " AND " : " WHERE ");
		error = match_field(t, i, &row->values[i], sql, e);
	}
	sql_add(sql, " LIMIT 1");
	return error;
}

void my_apply_sql_select(const struct my_apply_target *t, struct sql *sql)
{
	sql_add(sql, "SELECT ");
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		sql_comma(sql, i);
		if (t->columns[i])
			my_types_select(sql, column_name(t, i),
					t->columns[i]->native);
		else
			sql_add(sql, "NULL");
	}
	my_sql_add(sql, " FROM {%s.%s}", t->schema.database, t->schema.name);
}

int my_apply_sql_find(const struct my_apply_target *t, struct bytes key,
		      struct sql *sql, struct err *e)
{
	my_apply_sql_select(t, sql);
	sql_add(sql, " WHERE ");
	return my_apply_sql_key(t, key, sql, e);
}
