#include "connectors/sqlite/foreign.h"

#include <stdio.h>

#include "base/arena.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

/* 0 number, 1 parent, 2 column, 3 the parent's: where it is not said, of its
 * primary key, 4 and 5 on delete and update, 6 the parent numbers its rows, 7
 * the column begins an index. SET NULL of a column that takes none refuses the
 * change, and no other system takes it. */
static const char keys_sql[] =
	"SELECT f.id, coalesce((SELECT name FROM temp.pragma_table_list WHERE name ="
	" f.\"table\" COLLATE NOCASE AND schema = 'main'), f.\"table\"),"
	" f.\"from\", coalesce(f.\"to\", (SELECT name FROM"
	" temp.pragma_table_info(f.\"table\") WHERE pk = f.seq + 1)),"
	" replace(f.on_delete, s.refused, 'NO ACTION'),"
	" replace(f.on_update, s.refused, 'NO ACTION'), (SELECT count(*) = 1 "
	"AND"
	" max(upper(type)) = 'INTEGER' FROM temp.pragma_table_info(f.\"table\")"
	" WHERE pk), EXISTS (SELECT 1 FROM temp.pragma_index_list(?1) i,"
	" temp.pragma_index_info(i.name) c WHERE c.seqno = 0 AND c.name ="
	" f.\"from\" COLLATE NOCASE) OR EXISTS (SELECT 1 FROM"
	" temp.pragma_table_info(?1) k WHERE k.pk = 1 AND k.name = f.\"from\""
	" COLLATE NOCASE) FROM temp.pragma_foreign_key_list(?1) f JOIN (SELECT g.id,"
	" iif(max(z.\"notnull\"), 'SET NULL', '') AS refused FROM"
	" temp.pragma_foreign_key_list(?1) g JOIN temp.pragma_table_info(?1) z ON z.name"
	" = g.\"from\" COLLATE NOCASE GROUP BY g.id) s ON s.id = f.id"
	" ORDER BY f.id, f.seq";

static const char *copy_cell(sqlite3_stmt *stmt, int i, struct arena *arena)
{
	const char *text = (const char *)sqlite3_column_text(stmt, i);

	return arena_strdup(arena, text ? text : "");
}

static struct foreign_key *begin_reference(const struct foreign_spec *p,
					   const struct connector_table *of,
					   sqlite3_stmt *stmt,
					   struct foreign_keys *out)
{
	struct foreign_key *r = foreign_keys_add(out);
	char name[32];

	(void)snprintf(name, sizeof(name), "%d", sqlite3_column_int(stmt, 0));
	r->name = arena_strdup(out->arena, name);
	r->child = of;
	r->child_name = of->side->table;
	r->parent_name = copy_cell(stmt, 1, out->arena);
	r->parent = foreign_keys_table(p->tables, p->n, r->parent_name);
	r->on_delete = foreign_key_action_of(
		(const char *)sqlite3_column_text(stmt, 4));
	r->on_update = foreign_key_action_of(
		(const char *)sqlite3_column_text(stmt, 5));
	r->is_numbered = sqlite3_column_int(stmt, 6);
	return r;
}

int sqlite_foreign_read(const struct foreign_spec *p,
			const struct connector_table *of,
			struct foreign_keys *out, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	struct foreign_key *r = NULL;
	int last = -1;
	int rc = sqlite_db_prepare_with(p->db, keys_sql, of->side->table, &stmt,
					e);

	if (rc)
		return rc;
	while ((rc = sqlite_db_step(p->db, stmt, e)) == 1) {
		if (!r || sqlite3_column_int(stmt, 0) != last)
			r = begin_reference(p, of, stmt, out);
		last = sqlite3_column_int(stmt, 0);
		if (r->n == ROW_DEPS_COLUMNS)
			continue;
		r->columns[r->n] = copy_cell(stmt, 2, out->arena);
		r->parent_columns[r->n++] = copy_cell(stmt, 3, out->arena);
	}
	sqlite3_finalize(stmt);
	return rc;
}

/* Of expressions nobody looks one up, and of a part of the rows no other system
 * has one like it. */
static void add_unique(const struct table_index *index,
		       const struct connector_table *of,
		       struct foreign_keys *out)
{
	if (index->is_primary || (index->is_partial && !of) ||
	    index->has_expression || index->n > ROW_DEPS_COLUMNS)
		return;
	struct foreign_key *k = foreign_keys_add(out);
	k->child = of;
	k->is_partial = index->is_partial;
	for (size_t i = 0; i < index->n; i++)
		k->columns[k->n++] = index->columns[i].name;
}

void sqlite_foreign_unique(const struct table *t,
			   const struct connector_table *of,
			   struct foreign_keys *out)
{
	for (size_t i = 0; i < t->n_indexes; i++)
		add_unique(&t->indexes[i], of, out);
}

int sqlite_foreign_describe(struct db *db, const struct table *t,
			    struct arena *arena, struct connector_schema *out,
			    struct err *e)
{
	const struct foreign_spec spec = {.db = db};
	struct foreign_keys found = {.arena = arena};
	Synod__Definition__Side side;

	synod__definition__side__init(&side);
	side.table = (char *)(uintptr_t)t->name;
	const struct connector_table of = {.side = &side};
	int rc = sqlite_foreign_read(&spec, &of, &found, e);
	sqlite_foreign_unique(t, NULL, &found);
	/* Nobody may look at a side that ends here. */
	for (size_t i = 0; i < found.n; i++)
		found.list[i].child = NULL;
	out->keys = found.list;
	out->n_keys = found.n;
	return rc;
}

/* Of so many rows: a plan does not read a large table to its end. */
static bool has_orphan(struct db *db, const struct foreign_key *r)
{
	enum { ROWS_MAX = 1000000 };
	struct sql s = {0};
	int64_t found = 0;

	sqlite_sql_add(&s,
		       "SELECT 1 FROM (SELECT * FROM {%s} LIMIT %d) c WHERE",
		       r->child_name, ROWS_MAX);
	for (size_t i = 0; i < r->n; i++)
		sqlite_sql_add(&s, " c.{%s} IS NOT NULL AND", r->columns[i]);
	sqlite_sql_add(&s, " NOT EXISTS (SELECT 1 FROM {%s} p", r->parent_name);
	for (size_t i = 0; i < r->n; i++)
		sqlite_sql_add(&s, " %s p.{%s} = c.{%s}", i ? "AND" : "WHERE",
			       r->parent_columns[i], r->columns[i]);
	sql_add(&s, ") LIMIT 1");
	/* Its parent may not even be there. */
	struct err ignored = {0};
	int rc = sqlite_db_number(db, s.text, 0, &found, &ignored);
	sql_free(&s);
	return rc == 0 && found;
}

static bool is_collated(struct db *db, const struct foreign_key *r)
{
	for (size_t i = 0; i < r->n; i++) {
		const char *collation = NULL;
		if (sqlite3_table_column_metadata(
			    db->conn, NULL, r->parent_name,
			    r->parent_columns[i], NULL, &collation, NULL, NULL,
			    NULL) == SQLITE_OK &&
		    collation && sqlite3_stricmp(collation, "BINARY") != 0)
			return true;
	}
	return false;
}

void sqlite_foreign_verify(struct db *db, struct arena *arena,
			   struct connector_schema *of)
{
	struct foreign_key *keys =
		arena_alloc(arena, (of->n_keys + 1) * sizeof *keys);

	for (size_t i = 0; i < of->n_keys; i++) {
		keys[i] = of->keys[i];
		if (!keys[i].parent_name)
			continue;
		keys[i].is_violated = has_orphan(db, &keys[i]);
		keys[i].is_collated = is_collated(db, &keys[i]);
	}
	of->keys = keys;
}

/* A foreign key may spell the name of its parent in another case. */
int sqlite_foreign_referrers(struct db *db, const struct apply_referrers *to,
			     struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(
		db,
		"SELECT m.name, p.name, f.on_delete NOT IN ('NO ACTION', "
		"'RESTRICT') FROM sqlite_master m, "
		"temp.pragma_foreign_key_list(m.name) f JOIN sqlite_master p ON "
		"p.name = f.\"table\" COLLATE NOCASE WHERE m.type = 'table' "
		"AND p.type = 'table'",
		&stmt, e);

	if (rc)
		return rc;
	while ((rc = sqlite_db_step(db, stmt, e)) == 1)
		to->take(to->ctx, (const char *)sqlite3_column_text(stmt, 0),
			 (const char *)sqlite3_column_text(stmt, 1),
			 sqlite3_column_int(stmt, 2));
	sqlite3_finalize(stmt);
	return rc;
}
