#include "connectors/postgres/apply_plan.h"

#include <stdio.h>

#include "base/check.h"
#include "connectors/postgres/keyless.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static bool is_key_field(const struct apply_target *t, size_t i)
{
	return t->table->table->fields[i]->is_key;
}

/* A column that an update of the row leaves alone. */
static bool is_left_alone(const struct apply_target *t, size_t i)
{
	return is_key_field(t, i) && !pg_apply_spells(t->table, i);
}

static const char *column_name(const struct apply_target *t, size_t i)
{
	return t->table->side->columns[i];
}

/* The names of the fields that are written. */
static void name_fields(const struct apply_target *t, const uint8_t *fields,
			struct sql *out)
{
	for (size_t i = 0, n = 0; i < t->table->table->n_fields; i++)
		if (fields[i]) {
			sql_comma(out, n++);
			pg_sql_name(out, column_name(t, i));
		}
}

static void key_list(const struct apply_target *t, struct sql *out)
{
	size_t n = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (is_key_field(t, i)) {
			sql_comma(out, n++);
			pg_sql_name(out, column_name(t, i));
		}
}

/* Behind `begin`, what is looked for and changed: not what stands in tables
 * that inherit from it, save where a rule may have put it there. */
static void put_rows(const struct apply_target *t, const char *begin,
		     struct sql *out)
{
	sql_add(out, "%s", begin);
	if (t->schema.has_rules)
		pg_sql_table(out, t->schema.schema, t->schema.name);
	else
		pg_schema_rows(&t->schema, out);
}

/* " where k1 = $n and ..."; the key's parameters come last. */
static void where_key(const struct apply_target *t, size_t n, struct sql *out)
{
	bool is_first = true;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!is_key_field(t, i))
			continue;
		pg_sql_add(out, "%s{%s}", is_first ? " where " : " and ",
			   column_name(t, i));
		sql_add(out, " %s $%zu", t->columns[i]->equals, ++n);
		is_first = false;
	}
}

/* A frozen row keeps the id that it had, and when ids have gone round that
 * looks like one to come. So many transactions do not begin while we write a
 * group. */
#define AGE_MIN "-1048576"

/* Fails, as the root of a negative number, where the row's writer is not known
 * (writers.h). Without a horizon everybody is. The settings are read once for a
 * statement, and only when it meets a row. The list must be parsed inside the
 * subquery, or the server parses it again for each row. The outer cast only
 * makes ANY treat the subquery as an array. */
static void known_writer(const struct apply_target *t, const char *begin,
			 const char *of, struct sql *out)
{
	if (t->tells_writers)
		sql_add(out,
			"%s sqrt((case when coalesce(age(%sxmin) not "
			"between " AGE_MIN
			" and (select age(nullif(current_setting("
			"'synod.horizon', true), '')::xid)), true) or %sxmin "
			"= any ((select nullif("
			"current_setting('synod.known', true), '')::xid[])"
			"::xid[]) then 1 else -1 end)::float8) = 1",
			begin, of, of);
}

/* A field that UPDATE may set: the values of GENERATED ALWAYS identities can
 * only be inserted. */
static bool is_settable(const struct apply_target *t, size_t i)
{
	return !t->columns[i]->is_always;
}

static void insert_into(const struct apply_target *t, const uint8_t *fields,
			struct sql *out)
{
	pg_sql_add(out, "insert into {%s.%s} as t (", t->schema.schema,
		   t->schema.name);
	name_fields(t, fields, out);
	sql_add(out, ") overriding system value ");
}

static void on_conflict(const struct apply_target *t, struct sql *out)
{
	if (keyless_is(t->table->table))
		return;
	sql_add(out, " on conflict (");
	key_list(t, out);
	sql_add(out, ") do ");
}

static void put_insert(const struct apply_target *t, const uint8_t *fields,
		       struct sql *out)
{
	size_t n = 0;

	insert_into(t, fields, out);
	sql_add(out, "values (");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (fields[i]) {
			sql_comma(out, n++);
			sql_add(out, "$%zu", n);
		}
	sql_add(out, ")");
	on_conflict(t, out);
}

/* The column's text, of the row that is there or of the one that comes. */
static void compare_list(const struct apply_target *t, const uint8_t *fields,
			 const char *of, struct sql *out)
{
	size_t n = 0;

	sql_add(out, "row(");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (fields[i] && !is_left_alone(t, i) && is_settable(t, i)) {
			sql_comma(out, n++);
			pg_sql_add(out, "%s.{%s}::text", of, column_name(t, i));
		}
	sql_add(out, ")");
}

/* False: the statement updates nothing. */
static bool or_update(const struct apply_target *t, const uint8_t *fields,
		      bool only_other, struct sql *out)
{
	size_t n = 0, len = out->len;
	if (keyless_is(t->table->table))
		return false;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!fields[i] || is_left_alone(t, i) || !is_settable(t, i))
			continue;
		pg_sql_add(out, "%s{%s} = excluded.{%s}",
			   n++ ? ", " : "update set ", column_name(t, i),
			   column_name(t, i));
	}
	if (out->len == len) { /* nothing but the key */
		sql_add(out, "nothing");
		return false;
	}
	/* As texts: some types have no equality, and equal is not the same
	 * (1.0 and 1.00). */
	if (only_other) {
		sql_add(out, " where ");
		compare_list(t, fields, "t", out);
		sql_add(out, " is distinct from ");
		compare_list(t, fields, "excluded", out);
	} else {
		known_writer(t, " where", "t.", out);
	}
	return true;
}

/* A BEFORE INSERT trigger may have changed EXCLUDED, so only the parameters
 * show that the row is equal. Tables with triggers are written row by row. */
static void upsert_row(const struct apply_target *t, const uint8_t *fields,
		       bool only_other, struct sql *out)
{
	put_insert(t, fields, out);
	if (!or_update(t, fields, only_other, out) || !only_other ||
	    !t->schema.is_watched)
		return;
	sql_add(out, " and ");
	compare_list(t, fields, "t", out);
	sql_add(out, " is distinct from row(");
	for (size_t i = 0, n = 0, param = 0; i < t->table->table->n_fields;
	     i++) {
		param += fields[i] != 0;
		if (!fields[i] || is_left_alone(t, i) || !is_settable(t, i))
			continue;
		sql_comma(out, n++);
		sql_add(out, "$%zu::%s::text", param, t->columns[i]->type_name);
	}
	sql_add(out, ")");
}

/* Fails, with a division by zero, unless it meets a row or need not. */
static void put_update(const struct apply_target *t, enum apply_op op,
		       const uint8_t *fields, struct sql *out)
{
	bool with_key = pg_apply_is_move(op);
	bool must_match = op == APPLY_PATCH || op == APPLY_MOVE;
	const char *check = must_match ? "1 / " : "";
	size_t n = 0;
	struct sql set;

	sql_init(&set);
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!fields[i] || (is_left_alone(t, i) && !with_key))
			continue;
		if (!is_settable(t, i))
			continue;
		sql_comma(&set, n++);
		pg_sql_add(&set, "{%s} = $%zu", column_name(t, i), n);
	}
	if (n == 0) {
		sql_add(out, "select %scount(*)", check);
		put_rows(t, " from ", out);
		where_key(t, 0, out);
	} else {
		put_rows(t,
			 t->schema.has_rules ? "update " : "with u as (update ",
			 out);
		sql_add(out, " set %s", set.text);
		where_key(t, n, out);
		if (!with_key)
			known_writer(t, " and", "", out);
		if (!t->schema.has_rules)
			sql_add(out, " returning 1) select %scount(*) from u",
				check);
	}
	sql_free(&set);
}

/* -- what takes several statements -----------------------------------------
 * Of a table with rules: there is no ON CONFLICT, and no RETURNING behind a
 * WITH. Whether the row is there is looked up first and kept in a setting: a
 * rule repeats the conditions of the statement that it stands behind, when the
 * table is another one. */
size_t pg_apply_steps(const struct apply_target *t,
		      const struct apply_sending *s,
		      enum apply_op out[APPLY_STEPS_MAX])
{
	enum apply_op op = s->op;
	size_t n = 0;

	if (pg_apply_has_heir(op) && s->row->may_stay && t->tells_writers)
		out[n++] = APPLY_KNOWN;
	/* Behind the lock nobody begins to refer to the row. */
	if (op == APPLY_DELETE && pg_apply_may_be_bound(t, s->row)) {
		out[n++] = APPLY_KNOWN;
		out[n++] = APPLY_UNBOUND;
	}
	if (t->schema.has_rules && !keyless_is(t->table->table)) {
		if (op == APPLY_PATCH || op == APPLY_MOVE)
			out[n++] = APPLY_MUST;
		if (op == APPLY_PUT || op == APPLY_READ ||
		    op == APPLY_READ_OVER)
			out[n++] = APPLY_LOOK;
		if (op == APPLY_PUT || op == APPLY_READ_OVER)
			out[n++] = APPLY_EARLY_PATCH;
		if (n && out[0] == APPLY_LOOK)
			op = APPLY_ADD;
	}
	out[n++] = op;
	return n;
}

static void look_up(const struct apply_target *t, bool is_must, struct sql *out)
{
	put_rows(t,
		 is_must ? "select 1 / count(*) from "
			 : "select set_config('synod.there', count(*)"
			   "::text, true) from ",
		 out);
	where_key(t, 0, out);
}

static void add_missing(const struct apply_target *t, const uint8_t *fields,
			struct sql *out)
{
	size_t n = 0;

	insert_into(t, fields, out);
	sql_add(out, "select ");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (fields[i]) {
			sql_comma(out, n++);
			sql_add(out, "$%zu::%s", n, t->columns[i]->type_name);
		}
	sql_add(out, " where current_setting('synod.there') = '0'");
}

static void truncate_table(const struct apply_target *t, struct sql *out)
{
	bool is_all = t->can_truncate && t->table->side->n_constants == 0;

	put_rows(t, is_all ? "truncate table " : "delete from ", out);
	pg_sql_slice(out, " where ", t->table->side);
}

void pg_apply_select_sql(const struct apply_target *t, struct sql *out)
{
	sql_add(out, "select ");
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		sql_comma(out, i);
		if (t->columns[i])
			pg_sql_name(out, column_name(t, i));
		else
			sql_add(out, "null");
	}
}

/* Of one value, unless the row is to keep it. */
static void put_yield(const struct apply_target *t, const uint8_t *fields,
		      struct sql *out)
{
	size_t i = 0;

	while (!fields[i])
		i++;
	put_rows(t, "update ", out);
	pg_sql_add(out, " set {%s} = %s", column_name(t, i), t->spares[i]);
	where_key(t, 1, out);
	pg_sql_add(out, " and {%s} is distinct from $1", column_name(t, i));
}

static void row_apart(const struct apply_apart *a, struct sql *out)
{
	sql_add(out, "with %s as ", a->from);
	pg_apply_apart_row(a, out);
	pg_apply_apart_update(a, out);
	pg_apply_apart_insert(a, out);
}

static void select_writer(const struct apply_target *t, struct sql *out)
{
	put_rows(t,
		 "select case when age(xmin) < " AGE_MIN
		 " then '2' else xmin end from ",
		 out);
	where_key(t, 0, out);
}

static void select_row(const struct apply_target *t, struct sql *out)
{
	pg_apply_select_sql(t, out);
	put_rows(t, " from ", out);
	where_key(t, 0, out);
}

/* The server computes it, so that a large row is not transferred. */
static void select_digest(const struct apply_target *t, struct sql *out)
{
	sql_add(out, "select hashtextextended(row(r.*)::text, 0) from (");
	select_row(t, out);
	sql_add(out, ") r");
}

static void lock_known(const struct apply_target *t, struct sql *out)
{
	put_rows(t, "select from ", out);
	where_key(t, 0, out);
	known_writer(t, " and", "", out);
	sql_add(out, " for update");
}

static void check_unbound(const struct apply_target *t, struct sql *out)
{
	put_rows(t, "select 1 / (count(*) = 0)::int from ", out);
	sql_add(out, " p");
	where_key(t, 0, out);
	sql_add(out, " and (%s)", t->heirs.bound);
}

void pg_apply_sql(const struct apply_target *t, enum apply_op op,
		  const uint8_t *fields, struct sql *out)
{
	if (pg_apply_is_apart(t, op)) {
		row_apart(&(struct apply_apart){t, op, fields, "u"}, out);
		return;
	}
	switch (op) {
	case APPLY_PUT:
	case APPLY_READ_OVER:
		upsert_row(t, fields, op == APPLY_READ_OVER, out);
		break;
	case APPLY_READ:
		put_insert(t, fields, out);
		sql_add(out, "nothing");
		break;
	case APPLY_PATCH:
	case APPLY_EARLY_PATCH:
	case APPLY_MOVE:
	case APPLY_EARLY_MOVE:
		put_update(t, op, fields, out);
		break;
	case APPLY_DELETE:
		put_rows(t, "delete from ", out);
		where_key(t, 0, out);
		known_writer(t, " and", "", out);
		break;
	case APPLY_DELETE_ONE:
		pg_keyless_delete_sql(t, fields, out);
		break;
	case APPLY_RENAME:
	case APPLY_BEQUEATH:
		pg_heir_sql(&t->heirs, op == APPLY_RENAME, out);
		break;
	case APPLY_TRUNCATE:
		truncate_table(t, out);
		break;
	case APPLY_SELECT:
		select_row(t, out);
		break;
	case APPLY_EXPECT:
		select_row(t, out);
		sql_add(out, " for no key update");
		break;
	case APPLY_DIGEST:
		select_digest(t, out);
		break;
	case APPLY_LOOK:
	case APPLY_MUST:
		look_up(t, op == APPLY_MUST, out);
		break;
	case APPLY_ADD:
		add_missing(t, fields, out);
		break;
	case APPLY_YIELD:
		put_yield(t, fields, out);
		break;
	case APPLY_KNOWN:
		lock_known(t, out);
		break;
	case APPLY_UNBOUND:
		check_unbound(t, out);
		break;
	case APPLY_WRITER:
		select_writer(t, out);
		break;
	case APPLY_LOCK:
		CHECK(false);
	}
}

/* -- sets: each column of the rows is an array ----------------------------- */
bool pg_apply_is_member(const struct apply_target *t, enum apply_op op,
			const uint8_t *fields, size_t i)
{
	return fields[i] || ((pg_apply_is_patch(op) || op == APPLY_DELETE ||
			      op == APPLY_LOCK) &&
			     is_key_field(t, i));
}

void pg_apply_copy_sql(const struct apply_target *t, const uint8_t *fields,
		       struct sql *out)
{
	pg_sql_add(out, "copy {%s.%s} (", t->schema.schema, t->schema.name);
	name_fields(t, fields, out);
	sql_add(out, ") from stdin");
}

void pg_apply_none_sql(const struct apply_target *t, const uint8_t *fields,
		       struct sql *out)
{
	sql_add(out, "select ");
	name_fields(t, fields, out);
	put_rows(t, " from ", out);
	sql_add(out, " with no data");
}

void pg_apply_over_sql(const struct apply_target *t, const uint8_t *fields,
		       const char *from, struct sql *out)
{
	insert_into(t, fields, out);
	sql_add(out, "select * from %s", from);
	on_conflict(t, out);
	or_update(t, fields, true, out);
}

struct set_sql {
	const struct apply_target *t;
	enum apply_op op;
	const uint8_t *fields;
	struct sql *out;
	size_t n_params;
	size_t first; /* parameters of other sets of the statement */
};

/* Column i of the rows that come, as the table has it. Arrays of arrays do not
 * exist, unnest would take them apart; such values, and composites, come as
 * texts. */
static void put_member(const struct set_sql *s, size_t i)
{
	sql_add(s->out, "u.c%zu", i);
	if (!s->t->columns[i]->has_array)
		sql_add(s->out, "::%s", s->t->columns[i]->type_name);
}

/* "(select unnest($1::t[]) as c0, ...) as u"; a READ counts its rows, too. In
 * FROM each of the functions would write its values down first. */
static void put_unnest(struct set_sql *s)
{
	size_t n_fields = s->t->table->table->n_fields;

	for (size_t i = 0; i < n_fields; i++) {
		const struct schema_column *c = s->t->columns[i];
		if (!pg_apply_is_member(s->t, s->op, s->fields, i))
			continue;
		sql_add(s->out, "%s pg_catalog.unnest($%zu::%s[]) as c%zu",
			s->n_params ? "," : "(select",
			s->first + s->n_params + 1,
			c->has_array ? c->type_name : "text", i);
		s->n_params++;
	}
	sql_add(s->out, "%s) as u",
		s->op == APPLY_READ
			? ", pg_catalog.generate_subscripts($1, 1) as o"
			: "");
}

/* "where t.k1 = u.c0 and ..." */
static void match_key(const struct set_sql *s, const char *of,
		      const char *begin)
{
	for (size_t i = 0; i < s->t->table->table->n_fields; i++) {
		if (!is_key_field(s->t, i))
			continue;
		pg_sql_add(s->out, "%s %s.{%s} %s ", begin, of,
			   column_name(s->t, i), s->t->columns[i]->equals);
		put_member(s, i);
		begin = " and";
	}
}

static void insert_rows(struct set_sql *s, const char *from)
{
	size_t n = 0;

	insert_into(s->t, s->fields, s->out);
	sql_add(s->out, "select ");
	for (size_t i = 0; i < s->t->table->table->n_fields; i++)
		if (s->fields[i]) {
			sql_comma(s->out, n++);
			put_member(s, i);
		}
	sql_add(s->out, " from ");
	if (from)
		sql_add(s->out, "%s", from);
	else
		put_unnest(s);
}

static void insert_set(struct set_sql *s, const char *from)
{
	insert_rows(s, from);
	on_conflict(s->t, s->out);
}

void pg_apply_inserts_sql(const struct apply_set *set, struct sql *out)
{
	const struct apply_target *t = set->target;
	struct set_sql plain = {t, APPLY_PUT, set->fields, out, 0, 0};
	struct set_sql upsert = plain;
	size_t n_arrays = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		n_arrays += set->fields[i];
	sql_add(out, "with taken as materialized (");
	pg_ranges_sql(set->inserted, t, n_arrays, out);
	sql_add(out, "), plain as (");
	insert_rows(&plain, NULL);
	sql_add(out, " where not exists (select from taken)) ");
	insert_rows(&upsert, NULL);
	sql_add(out, " where exists (select from taken)");
	on_conflict(t, out);
	or_update(t, set->fields, false, out);
}

/* Fails, with a division by zero, unless each row meets one of the table or
 * need not. */
static void update_set(struct set_sql *s)
{
	const struct apply_target *t = s->t;
	size_t n = 0;

	sql_add(s->out, "with w as (");
	size_t begin = s->out->len;
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!s->fields[i] || is_key_field(t, i) || !is_settable(t, i))
			continue;
		if (n++ == 0) {
			put_rows(t, "update ", s->out);
			sql_add(s->out, " as t set ");
		} else {
			sql_add(s->out, ", ");
		}
		pg_sql_add(s->out, "{%s} = ", column_name(t, i));
		put_member(s, i);
	}
	bool has_none = s->out->len == begin;
	if (has_none) {
		put_rows(t, "select from ", s->out);
		sql_add(s->out, " as t, ");
	} else {
		sql_add(s->out, " from ");
	}
	put_unnest(s);
	match_key(s, "t", " where");
	if (!has_none)
		known_writer(t, " and", "t.", s->out);
	sql_add(s->out, "%s) select ", has_none ? "" : " returning 1");
	if (s->op == APPLY_PATCH)
		sql_add(s->out, "1 / (count(*) = $%zu::int8)::int from w",
			s->n_params + 1);
	else
		sql_add(s->out, "count(*) from w");
}

static void delete_set(struct set_sql *s)
{
	put_rows(s->t, "delete from ", s->out);
	sql_add(s->out, " as t using ");
	put_unnest(s);
	match_key(s, "t", " where");
	known_writer(s->t, " and", "t.", s->out);
}

static void lock_set(struct set_sql *s)
{
	put_rows(s->t, "select count(*) from (select from ", s->out);
	sql_add(s->out, " as t, ");
	put_unnest(s);
	match_key(s, "t", " where");
	sql_add(s->out, " order by ");
	for (size_t i = 0, n = 0; i < s->t->table->table->n_fields; i++) {
		if (!is_key_field(s->t, i))
			continue;
		sql_comma(s->out, n++);
		pg_sql_add(s->out, "t.{%s}", column_name(s->t, i));
	}
	sql_add(s->out, " for no key update of t) locked");
}

static void delete_keyless_set(struct set_sql *s)
{
	struct sql *out = s->out, rows = {0};

	s->out = &rows;
	put_unnest(s);
	s->out = out;
	pg_keyless_delete_set_sql(s->t, s->fields, rows.text, out);
	sql_free(&rows);
}

/* Gives the places, from 1, of the rows that were not inserted, save those
 * that are there to the letter. What the statement does not see (inserted by
 * somebody else in this moment) counts as another. */
static void read_set(struct set_sql *s)
{
	const struct apply_target *t = s->t;
	struct sql *out = s->out;
	size_t n = 0;

	sql_add(out, "with u as (select * from ");
	put_unnest(s);
	sql_add(out, "), i as (");
	if (pg_apply_is_apart(t, s->op)) {
		pg_apply_apart_insert(
			&(struct apply_apart){t, s->op, s->fields, "u"}, out);
	} else {
		insert_set(s, "u");
		sql_add(out, "nothing");
	}
	sql_add(out, " returning ");
	key_list(t, out);
	sql_add(out, ") select u.o from u left join i on");
	match_key(s, "i", "");
	put_rows(t, " left join ", out);
	sql_add(out, " as t on");
	match_key(s, "t", "");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (is_key_field(t, i))
			pg_sql_add(out, " %s i.{%s} is null",
				   n++ ? "and" : "where", column_name(t, i));
	sql_add(out, " and ((t.*) is null or row(");
	for (size_t i = 0, m = 0; i < t->table->table->n_fields; i++)
		if (s->fields[i]) {
			sql_comma(out, m++);
			pg_sql_add(out, "t.{%s}::text", column_name(t, i));
		}
	sql_add(out, ") is distinct from row(");
	for (size_t i = 0, m = 0; i < t->table->table->n_fields; i++)
		if (s->fields[i]) {
			sql_comma(out, m++);
			put_member(s, i);
			sql_add(out, "::text");
		}
	sql_add(out, ")) order by 1");
}

/* Joined, it stands in the brackets of one part of a WITH, and brings more. */
static void set_apart(struct set_sql *s, enum apply_op op, bool is_joined)
{
	char from[32];
	const struct apply_apart a = {s->t, op, s->fields, from};

	snprintf(from, sizeof from, "u%zu", s->first);
	sql_add(s->out, "%s %s as (select * from ",
		is_joined ? "select)," : "with", from);
	put_unnest(s);
	sql_add(s->out, ")");
	pg_apply_apart_update(&a, s->out);
	if (is_joined)
		sql_add(s->out, ", %s_missing as (", from);
	pg_apply_apart_insert(&a, s->out);
}

void pg_apply_set_sql(const struct apply_target *t, enum apply_op op,
		      const uint8_t *fields, struct sql *out)
{
	struct set_sql s = {t, op, fields, out, 0, 0};

	if (pg_apply_is_apart(t, op) && op != APPLY_READ) {
		set_apart(&s, op, false);
		return;
	}
	switch (op) {
	case APPLY_PUT:
	case APPLY_READ_OVER:
		insert_set(&s, NULL);
		or_update(t, fields, op == APPLY_READ_OVER, out);
		break;
	case APPLY_READ:
		read_set(&s);
		break;
	case APPLY_PATCH:
	case APPLY_EARLY_PATCH:
		update_set(&s);
		break;
	case APPLY_DELETE:
		delete_set(&s);
		break;
	case APPLY_DELETE_ONE:
		delete_keyless_set(&s);
		break;
	case APPLY_LOCK:
		lock_set(&s);
		break;
	default:
		CHECK(false);
	}
}

void pg_apply_joined_sql(const struct apply_statement *set, size_t first,
			 struct sql *out)
{
	struct set_sql s = {.t = set->target,
			    .op = APPLY_PUT, /* it counts no rows */
			    .fields = set->fields,
			    .out = out,
			    .first = first};

	if (set->op == APPLY_DELETE) {
		s.op = APPLY_DELETE;
		delete_set(&s);
		return;
	}
	if (pg_apply_is_apart(set->target, s.op)) {
		set_apart(&s, set->op, true);
		return;
	}
	insert_set(&s, NULL);
	if (set->op == APPLY_READ)
		sql_add(out, "nothing");
	else
		or_update(set->target, set->fields, set->op == APPLY_READ_OVER,
			  out);
}
