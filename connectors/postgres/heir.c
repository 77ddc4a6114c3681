#include "connectors/postgres/heir.h"

#include "connectors/postgres/catalog_cache.h"
#include "proto/definition.pb-c.h"
#include <string.h>

/* One row a column; those of a foreign key together. A partition repeats those
 * of its table. */
static const char references_sql[] =
	"select c.oid, format('%I.%I', n.nspname, r.relname), c.conrelid = "
	"$1::oid, has_schema_privilege(n.oid, 'USAGE') and "
	"has_column_privilege(c.conrelid, a.attnum, 'SELECT'), "
	"has_column_privilege(c.conrelid, a.attnum, 'UPDATE'), c.confdeltype "
	"in ('c', 'n', 'd'), quote_ident(a.attname), f.attname from "
	"pg_constraint c join pg_class r on r.oid = c.conrelid join "
	"pg_namespace n on n.oid = r.relnamespace cross join lateral "
	"unnest(c.conkey, c.confkey) with ordinality as k(mine, theirs, at) "
	"join pg_attribute a on a.attrelid = c.conrelid and a.attnum = mine "
	"join pg_attribute f on f.attrelid = c.confrelid and f.attnum = theirs "
	"where c.contype = 'f' and c.confrelid = $1::oid and c.conparentid = 0 "
	"order by c.oid, k.at";

/* heir_table.bound. A row that refers to itself binds nothing. A key without an
 * action is left to the server, unless replica mode has turned its check off.
 */
static const char bound_sql[] =
	"select string_agg(pg_catalog.format('exists (select from %s%I.%I c where (%s) = "
	"(%s)%s)', case when r.relkind <> 'p' then 'only ' end, n.nspname, "
	"r.relname, theirs, mine, case when c.conrelid = c.confrelid then "
	"' and (c.tableoid, c.ctid) <> (p.tableoid, p.ctid)' end), ' or ') "
	"from "
	"pg_constraint c join pg_class r on r.oid = c.conrelid join "
	"pg_namespace n on n.oid = r.relnamespace, lateral (select "
	"string_agg(pg_catalog.format('c.%I', a.attname), ', ') as mine, "
	"string_agg(pg_catalog.format('p.%I', f.attname), ', ') as theirs, "
	"bool_and(has_column_privilege(c.conrelid, a.attnum, 'SELECT')) as "
	"can_see from unnest(c.conkey, c.confkey) as k(x, y) join pg_attribute "
	"a on a.attrelid = c.conrelid and a.attnum = x join pg_attribute f on "
	"f.attrelid = c.confrelid and f.attnum = y) s where c.contype = 'f' "
	"and c.confrelid = $1::oid and c.conparentid = 0 and (c.confdeltype in "
	"('c', 'n', 'd') or pg_catalog.current_setting('session_replication_role') = 'replica') "
	"and can_see and has_schema_privilege(n.oid, 'USAGE')";

enum reference_column {
	COLUMN_ID,
	COLUMN_TABLE,
	COLUMN_OWN,
	COLUMN_SEE,
	COLUMN_UPDATE,
	COLUMN_SPREADS,
	COLUMN_MINE,
	COLUMN_THEIRS
};

static bool is_true(const PGresult *r, int row, int column)
{
	return PQgetvalue(r, row, column)[0] == 't';
}

/* The place in our key, from 1; 0: it is no part of it. */
static size_t place_in_key(const struct connector_table *planned,
			   const char *name)
{
	size_t place = 0;

	for (size_t i = 0; i < planned->table->n_fields; i++) {
		if (!planned->table->fields[i]->is_key)
			continue;
		place++;
		if (strcmp(planned->side->columns[i], name) == 0)
			return place;
	}
	return 0;
}

/* The foreign key that begins in this row of the answer; how many rows it has.
 * n is 0 unless all that it refers to is in our key: what else it does, the
 * server knows. */
static int read_reference(const PGresult *r, int row,
			  const struct connector_table *planned,
			  struct arena *arena, struct heir_reference *out)
{
	const char *id = PQgetvalue(r, row, COLUMN_ID);
	size_t room = (size_t)(PQntuples(r) - row);
	bool is_ours = true;
	int end = row;

	*out = (struct heir_reference){
		.table = arena_strdup(arena, PQgetvalue(r, row, COLUMN_TABLE)),
		.is_own = is_true(r, row, COLUMN_OWN),
		.can_see = true,
		.may_update = true,
		.spreads = is_true(r, row, COLUMN_SPREADS),
		.columns = arena_alloc(arena, room * sizeof *out->columns),
		.places = arena_alloc(arena, room * sizeof *out->places)};
	for (; end < PQntuples(r) &&
	       strcmp(PQgetvalue(r, end, COLUMN_ID), id) == 0;
	     end++) {
		size_t place = place_in_key(planned,
					    PQgetvalue(r, end, COLUMN_THEIRS));
		is_ours &= place > 0;
		out->can_see &= is_true(r, end, COLUMN_SEE);
		out->may_update &= is_true(r, end, COLUMN_UPDATE);
		out->places[out->n] = place;
		out->columns[out->n++] =
			arena_strdup(arena, PQgetvalue(r, end, COLUMN_MINE));
	}
	out->may_update &= out->can_see;
	if (!is_ours)
		out->n = 0;
	return end - row;
}

static void name_key(const struct heir_place *p, struct heir_table *out)
{
	size_t n = p->planned->table->n_fields;

	out->key = arena_alloc(p->arena, (n + 1) * sizeof *out->key);
	out->equals = arena_alloc(p->arena, (n + 1) * sizeof *out->equals);
	for (size_t i = 0; i < n; i++) {
		const char *name = p->planned->side->columns[i];
		if (!p->planned->table->fields[i]->is_key)
			continue;
		const struct schema_column *c = pg_schema_find(p->schema, name);
		out->is_always |= c && c->is_always;
		out->equals[out->n_key] = c ? c->equals : "=";
		out->key[out->n_key++] = pg_sql_print(p->arena, "{%s}", name);
	}
}

int pg_heir_read(struct session *s, const struct heir_place *p,
		 struct heir_table *out, struct err *e)
{
	const struct schema_table *t = p->schema;
	struct arena *arena = p->arena;
	PGresult *r;

	*out = (struct heir_table){.has_rules = t->has_rules,
				   .is_kept = p->planned->table->keeps_deleted};
	name_key(p, out);
	out->table = pg_sql_print(arena, "{%s.%s}", t->schema, t->name);
	if (!t->is_referenced)
		return 0;
	int error = pg_catalog_look(s, references_sql, t->oid, &r, e);
	if (error)
		return error;
	struct heir_reference *list =
		arena_alloc(arena, ((size_t)PQntuples(r) + 1) * sizeof *list);
	for (int i = 0; i < PQntuples(r);) {
		i += read_reference(r, i, p->planned, arena, &list[out->n]);
		out->n += list[out->n].n > 0;
	}
	PQclear(r);
	out->list = list;
	return 0;
}

int pg_heir_read_bound(struct session *s, const struct heir_place *p,
		       struct heir_table *out, struct err *e)
{
	PGresult *r;
	int error = pg_session_look(s, bound_sql, p->schema->oid, &r, e);

	if (error)
		return error;
	const char *now = PQgetvalue(r, 0, 0); /* "" of NULL */
	const bool is_another = strcmp(now, out->bound ? out->bound : "") != 0;

	if (is_another)
		out->bound = now[0] ? arena_strdup(p->arena, now) : NULL;
	PQclear(r);
	return is_another;
}

/* -- the statement --------------------------------------------------------- */
/* "k1 = $1 and k2 = $2"; behind: parameters in front of them. */
static void match_key(const struct heir_table *t, size_t behind,
		      struct sql *out)
{
	for (size_t i = 0; i < t->n_key; i++)
		sql_add(out, "%s%s %s $%zu", i ? " and " : "", t->key[i],
			t->equals[i], behind + i + 1);
}

static void match_reference(const struct heir_table *t,
			    const struct heir_reference *r, struct sql *out)
{
	for (size_t i = 0; i < r->n; i++)
		sql_add(out, "%s%s %s $%zu", i ? " and " : "", r->columns[i],
			t->equals[r->places[i] - 1], t->n_key + r->places[i]);
}

static bool is_in_key(const struct heir_table *t, const char *column)
{
	for (size_t i = 0; i < t->n_key; i++)
		if (strcmp(t->key[i], column) == 0)
			return true;
	return false;
}

/* A row that refers to itself is changed once in a statement. */
static void give_new_key(const struct heir_table *t, struct sql *out)
{
	sql_add(out, ", u as (update %s set ", t->table);
	for (size_t i = 0; i < t->n_key; i++)
		sql_add(out, "%s%s = $%zu", i ? ", " : "", t->key[i], i + 1);
	for (size_t i = 0; i < t->n; i++) {
		const struct heir_reference *r = &t->list[i];
		for (size_t j = 0; r->is_own && j < r->n; j++) {
			if (is_in_key(t, r->columns[j]))
				continue;
			sql_add(out, ", %s = case when ", r->columns[j]);
			match_reference(t, r, out);
			sql_add(out, " then $%zu else %s end", r->places[j],
				r->columns[j]);
		}
	}
	sql_add(out, " where ");
	match_key(t, t->n_key, out);
	if (!t->is_kept)
		sql_add(out, " and not exists (select from h)");
	sql_add(out, " returning 1)");
}

static void move_referrers(const struct heir_table *t,
			   const struct heir_reference *r, bool is_rename,
			   struct sql *out)
{
	sql_add(out, "update %s set ", r->table);
	for (size_t i = 0; i < r->n; i++)
		sql_add(out, "%s%s = $%zu", i ? ", " : "", r->columns[i],
			r->places[i]);
	sql_add(out, " where ");
	match_reference(t, r, out);
	if (r->is_own) {
		sql_add(out, " and not (");
		match_key(t, t->n_key, out);
		sql_add(out, ")");
	}
	if (!is_rename)
		sql_add(out, " and exists (select from h)");
}

/* Fails, with a division by zero, where a DELETE would take along what we may
 * not change. */
static void check_bound(const struct heir_table *t, struct sql *out)
{
	const char *begin = " and (";

	sql_add(out,
		"select 1 / (not (exists (select from h) and exists "
		"(select from %s where ",
		t->table);
	match_key(t, t->n_key, out);
	sql_add(out, ")");
	for (size_t i = 0; i < t->n; i++) {
		const struct heir_reference *r = &t->list[i];
		if (r->may_update || !r->spreads)
			continue;
		sql_add(out, "%s", begin);
		begin = " or ";
		if (!r->can_see) {
			sql_add(out, "true");
			continue;
		}
		sql_add(out, "exists (select from %s where ", r->table);
		match_reference(t, r, out);
		sql_add(out, ")");
	}
	sql_add(out, "%s))::int", begin[1] == 'o' ? ")" : " and false");
}

/* No WITH may write a table with rules. */
static void write_plainly(const struct heir_table *t, bool is_rename,
			  struct sql *out)
{
	sql_add(out, is_rename ? "update %s set " : "delete from %s", t->table);
	for (size_t i = 0; is_rename && i < t->n_key; i++)
		sql_add(out, "%s%s = $%zu", i ? ", " : "", t->key[i], i + 1);
	sql_add(out, " where ");
	match_key(t, t->n_key, out);
	sql_add(out, " and not (");
	match_key(t, 0, out);
	sql_add(out, ")");
}

/* Constraints are looked at when all of it is done. */
void pg_heir_sql(const struct heir_table *t, bool is_rename, struct sql *out)
{
	is_rename &= !t->is_always;
	/* No row goes there, and a key that is taken is refused. */
	if (t->is_kept && !is_rename) {
		sql_add(out, "select from %s where false and ", t->table);
		match_key(t, 0, out);
		sql_add(out, " and ");
		match_key(t, t->n_key, out);
		return;
	}
	if (t->has_rules) {
		write_plainly(t, is_rename, out);
		return;
	}
	sql_add(out, "with h as materialized (select from %s where ", t->table);
	match_key(t, 0, out);
	sql_add(out, ")");
	if (is_rename)
		give_new_key(t, out);
	for (size_t i = 0; i < t->n; i++) {
		if (!t->list[i].may_update)
			continue;
		sql_add(out, ", c%zu as (", i);
		move_referrers(t, &t->list[i], is_rename, out);
		sql_add(out, ")");
	}
	if (t->is_kept) {
		sql_add(out, " select 1, (select count(*) from u)");
		return;
	}
	sql_add(out, ", d as (delete from %s where ", t->table);
	match_key(t, t->n_key, out);
	if (is_rename)
		sql_add(out, " and exists (select from h)");
	sql_add(out, " returning 1) ");
	check_bound(t, out);
	sql_add(out, ", (select count(*) from d)%s",
		is_rename ? " + (select count(*) from u)" : "");
}
