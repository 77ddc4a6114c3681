#include "connectors/postgres/foreign.h"

#include <stdio.h>
#include <string.h>

#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/schema.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* 0 oid, 1 and 2 the table that refers, 3 and 4 the one that is meant, 5 name,
 * 6 and 7 a column of each, 8 on delete, 9 on update, 10 the parent's column is
 * numbered, 11 the columns that refer have an index, 12 deferrable, 13
 * initially deferred, 14 the table that refers is partitioned, 15 it was not
 * validated, 16 a column compares by a nondeterministic collation. What a
 * partitioned parent has for each partition is passed over. SET NULL of a
 * column that takes none refuses the change, and no other system takes it. */
static const char keys_sql[] =
	"select c.oid, m.nspname, t.relname, n.nspname, p.relname, c.conname, "
	"a.attname, b.attname, translate(c.confdeltype::text, s.refused, 'a'), "
	"translate(c.confupdtype::text, s.refused, 'a'), "
	"b.attidentity <> '' or exists (select from pg_attrdef d where "
	"d.adrelid = b.attrelid and d.adnum = b.attnum and "
	"pg_get_expr(d.adbin, d.adrelid) like 'nextval(%'), "
	"exists (select from pg_index i where i.indrelid = c.conrelid and "
	"i.indisvalid and i.indpred is null and "
	"(i.indkey::int2[])[0:cardinality"
	"(c.conkey) - 1] operator(pg_catalog.@>) c.conkey), "
	"c.condeferrable, c.condeferred, t.relkind = 'p', not c.convalidated, "
	"exists (select from pg_collation l where l.oid in (a.attcollation, "
	"b.attcollation) and not l.collisdeterministic) "
	"from pg_constraint c cross join unnest(c.conkey, c.confkey) with "
	"ordinality as k(child, parent, place) "
	"join pg_attribute a on a.attrelid = c.conrelid and a.attnum = k.child "
	"join pg_attribute b on b.attrelid = c.confrelid and b.attnum = "
	"k.parent join pg_class t on t.oid = c.conrelid "
	"join pg_namespace m on m.oid = t.relnamespace "
	"join pg_class p on p.oid = c.confrelid "
	"join pg_namespace n on n.oid = p.relnamespace "
	"cross join lateral (select case when exists (select from pg_attribute "
	"z where z.attrelid = c.conrelid and z.attnum = any (c.conkey) and "
	"z.attnotnull) then 'n' else '' end) as s (refused) "
	"where c.oid = any(array(" SCHEMA_DEPENDENTS
	"= $1::oid)) and c.contype = 'f' and $1::oid in (c.conrelid, case when "
	"$2 = 't' then c.confrelid end) and ($3 = 't' or "
	"has_table_privilege(c.confrelid, 'select')) and not exists (select "
	"from pg_constraint q where q.oid = c.conparentid and (q.conrelid = "
	"c.conrelid or q.confrelid = c.confrelid)) order by c.oid, k.place";

static enum foreign_key_action action_of(char letter)
{
	switch (letter) {
	case 'c':
		return FOREIGN_KEY_CASCADE;
	case 'n':
		return FOREIGN_KEY_SET_NULL;
	case 'd':
		return FOREIGN_KEY_SET_DEFAULT;
	default:
		return FOREIGN_KEY_NO_ACTION;
	}
}

static const char *path_at(const PGresult *r, int row, int column,
			   struct arena *arena)
{
	return pg_sql_path(arena, PQgetvalue(r, row, column),
			   PQgetvalue(r, row, column + 1));
}

static const char *add_index(const PGresult *r, int row,
			     const struct foreign_key *of, struct arena *arena)
{
	struct sql sql = {0};

	pg_sql_add(&sql, "CREATE INDEX %sON {%s.%s}",
		   PQgetvalue(r, row, 14)[0] == 't' ? "" : "CONCURRENTLY ",
		   PQgetvalue(r, row, 1), PQgetvalue(r, row, 2));
	sql_names(&sql, &pg_sql_dialect, of->columns, of->n);
	sql_add(&sql, ";");
	return sql_finish(&sql, arena);
}

static const char *replace_key_sql(const PGresult *r, int row,
				   const struct foreign_key *of,
				   struct arena *arena)
{
	struct sql sql = {0};

	pg_sql_add(&sql,
		   "ALTER TABLE {%s.%s} DROP CONSTRAINT {%s}, ADD CONSTRAINT "
		   "{%s} FOREIGN KEY",
		   PQgetvalue(r, row, 1), PQgetvalue(r, row, 2), of->name,
		   of->name);
	sql_names(&sql, &pg_sql_dialect, of->columns, of->n);
	pg_sql_add(&sql, " REFERENCES {%s.%s}", PQgetvalue(r, row, 3),
		   PQgetvalue(r, row, 4));
	sql_names(&sql, &pg_sql_dialect, of->parent_columns, of->n);
	return sql_finish(&sql, arena);
}

/* The rows of one key; behind them. */
static int take_foreign_key(const struct foreign_spec *p, const PGresult *r,
			    int row, struct foreign_keys *out)
{
	struct foreign_key *k = foreign_keys_add(out);
	struct arena *arena = out->arena;
	int next = row;

	k->child_name = path_at(r, row, 1, arena);
	k->parent_name = path_at(r, row, 3, arena);
	k->child = foreign_keys_table(p->tables, p->n, k->child_name);
	k->parent = foreign_keys_table(p->tables, p->n, k->parent_name);
	k->name = arena_strdup(arena, PQgetvalue(r, row, 5));
	k->on_delete = action_of(PQgetvalue(r, row, 8)[0]);
	k->on_update = action_of(PQgetvalue(r, row, 9)[0]);
	k->is_numbered = PQgetvalue(r, row, 10)[0] == 't';
	k->is_deferrable = PQgetvalue(r, row, 12)[0] == 't';
	k->is_deferred = PQgetvalue(r, row, 13)[0] == 't';
	k->is_violated = PQgetvalue(r, row, 15)[0] == 't';
	for (; next < PQntuples(r) &&
	       strcmp(PQgetvalue(r, next, 0), PQgetvalue(r, row, 0)) == 0;
	     next++) {
		k->is_collated |= PQgetvalue(r, next, 16)[0] == 't';
		if (k->n == ROW_DEPS_COLUMNS)
			continue;
		k->columns[k->n] = arena_strdup(arena, PQgetvalue(r, next, 6));
		k->parent_columns[k->n++] =
			arena_strdup(arena, PQgetvalue(r, next, 7));
	}
	if (PQgetvalue(r, row, 11)[0] != 't')
		k->add_index = add_index(r, row, k, arena);
	k->replace = replace_key_sql(r, row, k, arena);
	return next;
}

int pg_foreign_read(const struct foreign_spec *p, uint32_t oid,
		    struct foreign_keys *out, struct err *e)
{
	char number[16];
	const struct session_call call = {keys_sql,
					  3,
					  {number,
					   p->wants_strangers ? "t" : "f",
					   p->wants_hidden ? "t" : "f"}};
	PGresult *r;

	snprintf(number, sizeof number, "%u", oid);
	int error = pg_catalog_call(p->session, &call, &r, e);
	if (error)
		return error;
	for (int i = 0; i < PQntuples(r);) {
		size_t n = out->n;
		i = take_foreign_key(p, r, i, out);
		/* Of other tables of ours they come with these. */
		const struct foreign_key *k = &out->list[n];
		if (k->child && k->child->side->table[0] &&
		    strcmp(k->child->side->table, p->name) != 0)
			out->n = n;
	}
	PQclear(r);
	return 0;
}

/* 0 index, 1 column, 2 partial. Of expressions nobody looks one up, and of a
 * part of the rows ($2) no other system has one like it. */
static const char unique_sql[] =
	"select i.indexrelid, a.attname, i.indpred is not null "
	"from pg_index i cross join unnest("
	"(i.indkey::int2[])[0:i.indnkeyatts - 1]) with ordinality as "
	"k(number, place) join pg_attribute a on a.attrelid = i.indrelid and "
	"a.attnum = k.number where i.indrelid = $1::oid and i.indisunique and "
	"i.indisvalid and not i.indisprimary and (i.indpred is null or $2) and "
	"i.indexprs is null and i.indnkeyatts <= 16 order by i.indexrelid, "
	"k.place";

int pg_foreign_unique(struct session *s, uint32_t oid,
		      const struct connector_table *of,
		      struct foreign_keys *out, struct err *e)
{
	char number[16];
	const struct session_call call = {
		unique_sql, 2, {number, of ? "t" : "f"}};
	struct foreign_key *k = NULL;
	PGresult *r;

	snprintf(number, sizeof number, "%u", oid);
	int error = pg_catalog_call(s, &call, &r, e);
	if (error)
		return error;
	for (int i = 0; i < PQntuples(r); i++) {
		if (i == 0 ||
		    strcmp(PQgetvalue(r, i, 0), PQgetvalue(r, i - 1, 0)) != 0)
			k = foreign_keys_add(out);
		k->child = of;
		k->is_partial = PQgetvalue(r, i, 2)[0] == 't';
		if (k->n < ROW_DEPS_COLUMNS)
			k->columns[k->n++] =
				arena_strdup(out->arena, PQgetvalue(r, i, 1));
	}
	PQclear(r);
	return 0;
}

int pg_foreign_describe(struct session *s, uint32_t oid, struct arena *arena,
			struct connector_schema *out, struct err *e)
{
	const struct foreign_spec spec = {.session = s, .wants_hidden = true};
	struct foreign_keys found = {.arena = arena};

	int error = pg_foreign_read(&spec, oid, &found, e);
	if (!error)
		error = pg_foreign_unique(s, oid, NULL, &found, e);
	out->keys = found.list;
	out->n_keys = found.n;
	return error;
}

int pg_foreign_referrers(struct session *s, const struct apply_referrers *to,
			 struct err *e)
{
	/* What partitions have of their table's key is passed over. */
	static const char query[] =
		"select m.nspname, t.relname, n.nspname, p.relname, "
		"c.confdeltype not in ('a', 'r') from pg_constraint c "
		"join pg_class t on t.oid = c.conrelid "
		"join pg_namespace m on m.oid = t.relnamespace "
		"join pg_class p on p.oid = c.confrelid "
		"join pg_namespace n on n.oid = p.relnamespace "
		"where c.contype = 'f' and c.conparentid = 0";
	struct arena arena;
	PGresult *r;

	int error = pg_session_query(s, query, &r, e);
	if (error)
		return error;
	arena_init(&arena, 4096);
	for (int i = 0; i < PQntuples(r); i++) {
		const char *child = pg_sql_path(&arena, PQgetvalue(r, i, 0),
						PQgetvalue(r, i, 1));
		const char *parent = pg_sql_path(&arena, PQgetvalue(r, i, 2),
						 PQgetvalue(r, i, 3));
		to->take(to->ctx, child, parent, PQgetvalue(r, i, 4)[0] == 't');
	}
	arena_free(&arena);
	PQclear(r);
	return 0;
}
