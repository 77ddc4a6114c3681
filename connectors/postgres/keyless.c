#include "connectors/postgres/keyless.h"

#include <inttypes.h>

#include "proto/definition.pb-c.h"

/* The value as the column stores it: rounded and padded as by the INSERT. */
static const char *stored_type(const struct schema_column *c)
{
	return c->type == VALUE_ENUM ? c->type_name : c->native;
}

static void put_parameter(const struct schema_column *c, size_t n,
			  struct sql *out)
{
	sql_add(out, "$%zu::%s", n, stored_type(c));
}

/* Are equal values of the column the same value? An index may serve then. */
static bool has_exact_equality(const struct schema_column *c)
{
	switch (c->type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_BYTES:
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
	case VALUE_UUID:
		return true;
	case VALUE_TEXT:
		return c->is_exact;
	default:
		return false;
	}
}

/* Other types are compared as texts: json, xml and point have no equality, and
 * 1.0 and 1.00, or 'a' and 'A' in a case-insensitive collation, are equal and
 * yet two rows. */
static void put_match(const struct schema_column *c, size_t n, struct sql *out)
{
	if (has_exact_equality(c)) {
		pg_sql_add(out, "(r.{%s} %s ", c->name, c->equals);
		put_parameter(c, n, out);
		pg_sql_add(out, " or (r.{%s} is null and ", c->name);
		put_parameter(c, n, out);
		sql_add(out, " is null))");
		return;
	}
	pg_sql_add(out, "r.{%s}::text collate \"C\" is not distinct from ",
		   c->name);
	put_parameter(c, n, out);
	sql_add(out, "::text");
}

/* A delete that finds no row sets a variable of the session. That is undone
 * with its transaction. A table with rules cannot be written in a WITH. */
void pg_keyless_delete_sql(const struct apply_target *t, const uint8_t *fields,
			   struct sql *out)
{
	sql_add(out, "%sdelete from ",
		t->schema.has_rules ? "" : "with d as (");
	pg_schema_rows(&t->schema, out);
	sql_add(out, " where (tableoid, ctid) = (select r.tableoid, r.ctid "
		     "from ");
	pg_schema_rows(&t->schema, out);
	sql_add(out, " as r");
	for (size_t i = 0, n = 0; i < t->table->table->n_fields; i++) {
		if (!fields[i])
			continue;
		sql_add(out, n ? " and " : " where ");
		put_match(t->columns[i], ++n, out);
	}
	sql_add(out, " limit 1)");
	if (!t->schema.has_rules)
		sql_add(out,
			" returning 1) select set_config('synod.missed_%" PRIu32
			"', '1', false) where not exists (select from d)",
			t->table->table->id);
}

/* The row as one text: of the table (r), or of the parameters (u). */
static void put_text(const struct apply_target *t, const uint8_t *fields,
		     bool is_of_table, struct sql *out)
{
	sql_add(out, "row(");
	for (size_t i = 0, n = 0; i < t->table->table->n_fields; i++) {
		if (!fields[i])
			continue;
		sql_comma(out, n++);
		if (is_of_table)
			pg_sql_add(out, "r.{%s}::text", t->columns[i]->name);
		else
			sql_add(out, "u.c%zu::%s::text", i,
				stored_type(t->columns[i]));
	}
	sql_add(out, ")::text collate \"C\" as k");
}

/* Identical rows are numbered on both sides, and those of one number go.
 * `is true` makes a hashed subplan of what would be a nested loop. */
void pg_keyless_delete_set_sql(const struct apply_target *t,
			       const uint8_t *fields, const char *rows,
			       struct sql *out)
{
	static const char numbered[] =
		"select *, row_number() over (partition by k) as n from "
		"(select ";

	sql_add(out, "with synod_gone as materialized (%s", numbered);
	put_text(t, fields, false, out);
	sql_add(out,
		" from %s) x), synod_met as materialized (select o, c "
		"from (%sr.tableoid as o, r.ctid as c, ",
		rows, numbered);
	put_text(t, fields, true, out);
	sql_add(out, " from ");
	pg_schema_rows(&t->schema, out);
	sql_add(out,
		" as r) x where (k in (select k from synod_gone)) is true) y "
		"where ((k, n) in (select k, n from synod_gone)) is true), "
		"d as (delete from ");
	pg_schema_rows(&t->schema, out);
	sql_add(out,
		" where ctid = any(array(select c from synod_met)) "
		"and ((tableoid, ctid) in (select o, c from synod_met)) is true "
		"returning 1) "
		"select set_config('synod.missed_%" PRIu32 "', '1', false) "
		"where (select count(*) from d) < (select count(*) from synod_gone)",
		t->table->table->id);
}

void pg_keyless_look_sql(const struct apply_target *t, struct sql *out)
{
	const uint32_t id = t->table->table->id;

	for (int i = 0; i < 2; i++) {
		sql_add(out, ", (select 1 from ");
		pg_schema_rows(&t->schema, out);
		sql_add(out, " limit 1)");
	}
	sql_add(out,
		", case when current_setting('synod.missed_%" PRIu32
		"', true) = '1' then set_config('synod.missed_%" PRIu32
		"', '0', false) end",
		id, id);
}
