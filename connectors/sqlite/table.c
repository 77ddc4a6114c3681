#include "connectors/sqlite/table.h"

#include <string.h>
#include <strings.h>

#include "connectors/sqlite/key.h"
#include "connectors/sqlite/sql.h"

static bool has_word(const char *declared, const char *word)
{
	return strcasestr(declared, word) != NULL;
}

enum affinity sqlite_affinity_of(const char *declared, bool is_strict)
{
	if (!declared || !declared[0])
		return AFFINITY_NONE;
	if (is_strict && strcasecmp(declared, "ANY") == 0)
		return AFFINITY_NONE;
	if (has_word(declared, "INT"))
		return AFFINITY_INTEGER;
	if (has_word(declared, "CHAR") || has_word(declared, "CLOB") ||
	    has_word(declared, "TEXT"))
		return AFFINITY_TEXT;
	if (has_word(declared, "BLOB"))
		return AFFINITY_NONE;
	if (has_word(declared, "REAL") || has_word(declared, "FLOA") ||
	    has_word(declared, "DOUB"))
		return AFFINITY_REAL;
	return AFFINITY_NUMERIC;
}

const struct table_column *sqlite_table_column(const struct table *t,
					       const char *name)
{
	for (size_t i = 0; i < t->n; i++) {
		if (strcasecmp(t->columns[i].name, name) == 0)
			return &t->columns[i];
	}
	return NULL;
}

static const char *copy_cell_or_null(sqlite3_stmt *stmt, int column,
				     struct arena *arena)
{
	const unsigned char *text = sqlite3_column_text(stmt, column);

	return text ? arena_strdup(arena, (const char *)text) : NULL;
}

/* The list itself: 0 when it is a table. */
static int read_table_head(struct db *db, const char *name, struct arena *arena,
			   struct table *t, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare_with(
		db,
		"SELECT name, wr, strict, (SELECT count(*) FROM"
		" temp.pragma_table_xinfo(?1)) FROM temp.pragma_table_list(?1)"
		" WHERE schema = 'main' AND type = 'table'"
		" AND name = ?1 COLLATE NOCASE",
		name, &stmt, e);

	if (rc == 0)
		rc = sqlite_db_step(db, stmt, e);
	if (rc == 0 && stmt)
		rc = err_set(e, ERR_NOTFOUND,
			     "table \"%.128s\" does not exist; create it, or "
			     "correct its name in the definition",
			     name);
	if (rc == 1) {
		t->name = copy_cell_or_null(stmt, 0, arena);
		t->has_rowid = !sqlite3_column_int(stmt, 1);
		t->is_strict = sqlite3_column_int(stmt, 2);
		size_t n = (size_t)sqlite3_column_int(stmt, 3);

		t->columns = arena_alloc(arena, (n + 1) * sizeof(*t->columns));
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

static int read_table_columns(struct db *db, struct arena *arena,
			      struct table *t, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare_with(
		db,
		"SELECT name, type, \"notnull\", pk, hidden, dflt_value"
		" FROM temp.pragma_table_xinfo(?1) WHERE hidden <> 1 ORDER BY cid",
		t->name, &stmt, e);

	while (rc == 0 && (rc = sqlite_db_step(db, stmt, e)) == 1) {
		struct table_column *c = &t->columns[t->n++];
		const char *type = copy_cell_or_null(stmt, 1, arena);
		int key_place = sqlite3_column_int(stmt, 3);

		*c = (struct table_column){
			.name = copy_cell_or_null(stmt, 0, arena),
			.declared = type ? type : "",
			.affinity = sqlite_affinity_of(type, t->is_strict),
			.is_nullable = !sqlite3_column_int(stmt, 2),
			.is_generated = sqlite3_column_int(stmt, 4) != 0,
			.preset = copy_cell_or_null(stmt, 5, arena),
			.key_place = key_place};
		if (key_place)
			t->n_key++;
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

static int read_index_columns(struct db *db, struct arena *arena,
			      struct table_index *index, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare_with(
		db,
		"SELECT name, coll, cid, (SELECT count(*) FROM"
		" temp.pragma_index_xinfo(?1) WHERE key) FROM temp.pragma_index_xinfo(?1)"
		" WHERE key ORDER BY seqno",
		index->name, &stmt, e);

	while (rc == 0 && (rc = sqlite_db_step(db, stmt, e)) == 1) {
		size_t n = (size_t)sqlite3_column_int(stmt, 3);

		if (!index->columns) {
			index->columns =
				arena_alloc(arena, n * sizeof(*index->columns));
			index->names =
				arena_alloc(arena, n * sizeof(*index->names));
		}
		index->names[index->n] = copy_cell_or_null(stmt, 0, arena);
		index->columns[index->n] = (struct table_index_column){
			.name = index->names[index->n],
			.collation = copy_cell_or_null(stmt, 1, arena)};
		if (sqlite3_column_int(stmt, 2) < 0)
			index->has_expression = true;
		index->n++;
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

static int count_indexes(struct db *db, const struct table *t, size_t *n,
			 struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare_with(
		db,
		"SELECT count(*) FROM temp.pragma_index_list(?1) WHERE \"unique\"",
		t->name, &stmt, e);

	if (rc == 0)
		rc = sqlite_db_step(db, stmt, e);
	if (rc == 1)
		*n = (size_t)sqlite3_column_int(stmt, 0);
	sqlite3_finalize(stmt);
	return rc < 0 ? rc : 0;
}

static int read_indexes(struct db *db, struct arena *arena, struct table *t,
			struct err *e)
{
	size_t n = 0;
	int rc = count_indexes(db, t, &n, e);

	if (rc)
		return rc;
	t->indexes = arena_alloc(arena, (n + 1) * sizeof(*t->indexes));
	sqlite3_stmt *stmt = NULL;
	rc = sqlite_db_prepare_with(
		db,
		"SELECT name, origin, partial FROM temp.pragma_index_list(?1)"
		" WHERE \"unique\" ORDER BY name",
		t->name, &stmt, e);
	while (rc == 0 && (rc = sqlite_db_step(db, stmt, e)) == 1) {
		struct table_index *index = &t->indexes[t->n_indexes++];
		const char *origin = copy_cell_or_null(stmt, 1, arena);

		*index = (struct table_index){
			.name = copy_cell_or_null(stmt, 0, arena),
			.is_primary = origin && strcmp(origin, "pk") == 0,
			.is_partial = sqlite3_column_int(stmt, 2) != 0};
		rc = read_index_columns(db, arena, index, e);
	}
	sqlite3_finalize(stmt);
	return rc;
}

int sqlite_table_read(struct db *db, const char *name, struct arena *arena,
		      struct table *out, struct err *e)
{
	struct table t = {0};

	/* "main.x" is x: no other schema is ours. */
	if (strncasecmp(name, "main.", 5) == 0)
		name += 5;
	int rc = read_table_head(db, name, arena, &t, e);
	if (rc == 0)
		rc = read_table_columns(db, arena, &t, e);
	if (rc == 0)
		rc = read_indexes(db, arena, &t, e);
	if (rc)
		return rc;
	sqlite_key_find(&t, arena);
	*out = t;
	return 0;
}
