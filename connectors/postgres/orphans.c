#include "connectors/postgres/orphans.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/sql.h"

/* The condition compares as the server's own check does: with the constraint's
 * operators, and in the parent's collation. OFFSET 0 keeps it an index lookup
 * for each row, so that no part of the table reads the whole parent. */
/* clang-format off */
static const char keys_sql[] =
	"select c.conname, n.nspname, p.relname, format("
		"'%s and not exists (select from %s%I.%I p where %s offset 0)', "
		"k.is_set, case when p.relkind <> 'p' then 'only ' end, "
		"n.nspname, p.relname, k.is_equal), k.may_read and "
		"has_schema_privilege(n.oid, 'usage') and not row_security_active(p.oid), "
		"k.columns, k.parent_columns "
	"from pg_constraint c join pg_class p on p.oid = c.confrelid "
	"join pg_namespace n on n.oid = p.relnamespace, lateral (select "
		"string_agg(quote_ident(a.attname), ', ') as columns, "
		"string_agg(quote_ident(b.attname), ', ') as parent_columns, "
		"string_agg(format('r.%I is not null', a.attname), ' and ') as is_set, "
		"string_agg(format('p.%I operator(%s.%s) r.%I%s', b.attname, "
			"o.oprnamespace::regnamespace, o.oprname, a.attname, "
			"case when b.attcollation not in (0, a.attcollation) then "
			"' collate ' || b.attcollation::regcollation end), "
			"' and ') as is_equal, "
		"bool_and(has_column_privilege(c.conrelid, a.attnum, 'select') and "
			"has_column_privilege(p.oid, b.attnum, 'select')) as may_read "
		"from unnest(c.conkey, c.confkey, c.conpfeqop) u (child, parent, op) "
		"join pg_attribute a on a.attrelid = c.conrelid and a.attnum = child "
		"join pg_attribute b on b.attrelid = p.oid and b.attnum = parent "
		"join pg_operator o on o.oid = op) k "
	"where c.conrelid = $1::oid and c.contype = 'f' and c.convalidated and "
		"not exists (select from pg_constraint q where "
			"q.oid = c.conparentid and q.conrelid = c.conrelid) "
	"order by c.conname";
/* clang-format on */

int pg_orphans_read_keys(const struct fetch *f, struct session *s,
			 struct arena *arena, struct orphan_keys *out,
			 struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_look(s, keys_sql, f->schema->oid, &r, e);

	if (error)
		return error;
	*out = (struct orphan_keys){
		.fetch = f, .session = s, .n = (size_t)PQntuples(r)};
	out->list = arena_zero(arena, out->n + 1, sizeof *out->list);
	for (int i = 0; i < PQntuples(r); i++)
		out->list[i] = (struct orphan_key){
			.name = arena_strdup(arena, PQgetvalue(r, i, 0)),
			.parent = pg_sql_path(arena, PQgetvalue(r, i, 1),
					      PQgetvalue(r, i, 2)),
			.condition = arena_strdup(arena, PQgetvalue(r, i, 3)),
			.columns = arena_strdup(arena, PQgetvalue(r, i, 5)),
			.parent_columns =
				arena_strdup(arena, PQgetvalue(r, i, 6)),
			.may_read = PQgetvalue(r, i, 4)[0] == 't'};
	PQclear(r);
	return 0;
}

void pg_orphans_choose_keys(struct orphan_keys *keys, const char *only_parent)
{
	size_t n = 0;

	for (size_t i = 0; i < keys->n; i++)
		if (only_parent ? strcmp(keys->list[i].parent, only_parent) == 0
				: keys->list[i].may_read)
			keys->list[n++] = keys->list[i];
	keys->n = n;
}

int pg_orphans_find(const struct orphan_keys *keys, const char *where,
		    struct reader_key_check *check, struct err *e)
{
	struct sql sql = {0};
	PGresult *r = NULL;

	sql_add(&sql, "select min(case");
	for (size_t i = 0; i < keys->n; i++)
		sql_add(&sql, " when %s then %zu", keys->list[i].condition, i);
	sql_add(&sql, " end)");
	pg_fetch_add_from(keys->fetch, &sql);
	sql_add(&sql, "%s", where);
	const int error =
		pg_fetch_run(keys->fetch, keys->session,
			     &(struct session_call){.sql = sql.text}, &r, e);

	sql_free(&sql);
	if (error)
		return error;
	if (!PQgetisnull(r, 0, 0)) {
		const struct orphan_key *key =
			&keys->list[strtoul(PQgetvalue(r, 0, 0), NULL, 10) %
				    keys->n];

		check->name = key->name;
		check->parent = key->parent;
		check->columns = key->columns;
		check->parent_columns = key->parent_columns;
	}
	PQclear(r);
	return 0;
}
