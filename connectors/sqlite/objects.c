#include "connectors/sqlite/objects.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/digest.h"

/* Dropping a table adds a step and removes an object. */
enum { STEPS_OF_DROP = 2 };

/* A row of sqlite_schema, as the columns of objects_sql. Text is digested. */
enum object_part {
	OBJECT_ROW,
	OBJECT_NAME,
	OBJECT_IS_TABLE,
	OBJECT_PARENT, /* the row of an index's or trigger's table, or 0 */
	OBJECT_IS_OWN,
	OBJECT_N_COLUMNS, /* 0 unless it is a table that is not captured */
	OBJECT_COLUMNS,
	OBJECT__N
};

struct object {
	uint64_t part[OBJECT__N];
	int64_t n_steps; /* statements on it or its indexes and triggers */
};

struct objects {
	struct object *list; /* in the order of their rows */
	size_t n;
};

static const char objects_sql[] =
	"WITH o AS (SELECT rowid AS id, *, type = 'table' AND rootpage > 0"
	" AND name NOT GLOB '_synod_*' AND name COLLATE NOCASE NOT IN"
	" (SELECT tbl_name FROM sqlite_schema WHERE name GLOB ?1) AS is_other"
	" FROM sqlite_schema WHERE name NOT LIKE 'sqlite^_%' ESCAPE '^')"
	" SELECT o.id, o.type || o.name, o.type = 'table', p.rowid,"
	" o.name GLOB ?1, CASE WHEN is_other THEN"
	" (SELECT count(*) FROM temp.pragma_table_xinfo(o.name)) END,"
	" CASE WHEN is_other THEN"
	" (SELECT group_concat(name) FROM temp.pragma_table_xinfo(o.name)) END"
	" FROM o LEFT JOIN sqlite_schema AS p ON p.type IN ('table', 'view')"
	" AND p.name = o.tbl_name COLLATE NOCASE AND p.rowid <> o.id"
	" ORDER BY o.id";

static uint64_t read_part(sqlite3_stmt *row, int i)
{
	if (sqlite3_column_type(row, i) != SQLITE_TEXT)
		return (uint64_t)sqlite3_column_int64(row, i);
	const char *text = (const char *)sqlite3_column_text(row, i);

	return text ? digest64(text, strlen(text)) : 0;
}

int sqlite_objects_read(struct db *db, int64_t id, struct value_buf *out,
			struct err *e)
{
	sqlite3_stmt *row = NULL;
	char own[40];

	(void)snprintf(own, sizeof own, "_synod_%lld_*", (long long)id);
	int rc = sqlite_db_prepare_with(db, objects_sql, own, &row, e);

	out->len = 0;
	while (rc >= 0 && (rc = sqlite_db_step(db, row, e)) > 0)
		for (int i = 0; i < OBJECT__N; i++)
			value_buf_varint(out, read_part(row, i));
	sqlite3_finalize(row);
	return rc;
}

/* The caller frees the list. */
static struct objects parse_objects(struct bytes b)
{
	struct value_reader in = value_reader(b);
	struct objects x = {mem_zero(b.len / OBJECT__N + 1, sizeof *x.list), 0};

	for (; in.at < in.end && !in.is_bad; x.n++)
		for (int i = 0; i < OBJECT__N; i++)
			x.list[x.n].part[i] = value_read_varint(&in);
	if (in.is_bad)
		x.n = 0;
	return x;
}

static int compare_part(const struct object *a, const struct object *b,
			enum object_part i)
{
	return (a->part[i] > b->part[i]) - (a->part[i] < b->part[i]);
}

static int compare_rows(const void *a, const void *b)
{
	return compare_part(a, b, OBJECT_ROW);
}

static int compare_names(const void *a, const void *b)
{
	return compare_part(a, b, OBJECT_NAME);
}

static struct object *find_row(struct objects x, uint64_t row)
{
	const struct object key = {.part[OBJECT_ROW] = row};

	return bsearch(&key, x.list, x.n, sizeof key, compare_rows);
}

/* NULL: it was dropped. Only a table can be renamed. */
static const struct object *find_same(struct objects now,
				      const struct object *o)
{
	const struct object *c = find_row(now, o->part[OBJECT_ROW]);

	return c && (compare_names(c, o) == 0 ||
		     (c->part[OBJECT_IS_TABLE] && o->part[OBJECT_IS_TABLE]))
		       ? c
		       : NULL;
}

/* VACUUM renumbers the rows. It closes the holes, and moves tables and indexes
 * before triggers, so some object gets a lower number. */
static bool may_be_vacuumed(struct objects was, struct objects now)
{
	struct object *named = mem_zero(now.n + 1, sizeof *named);
	bool is_moved = false;

	memcpy(named, now.list, now.n * sizeof *named);
	qsort(named, now.n, sizeof *named, compare_names);
	for (size_t i = 0; !is_moved && i < was.n; i++) {
		const struct object *c = bsearch(&was.list[i], named, now.n,
						 sizeof *named, compare_names);

		is_moved = c && compare_rows(c, &was.list[i]) < 0;
	}
	free(named);
	return is_moved;
}

/* Renaming one table rewrites the foreign keys of others, so only names count.
 */
static int64_t count_alters(const struct object *was, const struct object *now)
{
	const int64_t a = (int64_t)was->part[OBJECT_N_COLUMNS];
	const int64_t b = (int64_t)now->part[OBJECT_N_COLUMNS];

	if (!a || !b)
		return 0;
	return (compare_names(was, now) != 0) +
	       (a != b ? llabs(a - b)
		       : compare_part(was, now, OBJECT_COLUMNS) != 0);
}

/* Returns the steps that are certain, and leaves the others with the tables. */
static int64_t count_object(struct objects was, struct objects now,
			    struct object *o)
{
	const struct object *same = find_same(now, o);
	struct object *parent = find_row(was, o->part[OBJECT_PARENT]);

	if (same) {
		o->n_steps += count_alters(o, same);
		return 0;
	}
	if (parent && !find_same(now, parent))
		return 1;
	if (o->part[OBJECT_IS_OWN])
		return 0;
	if (!parent)
		return STEPS_OF_DROP;
	parent->n_steps++;
	return 1;
}

static int64_t count_steps(struct objects was, struct objects now)
{
	bool may_be_reused = true;
	int64_t n = 0;

	for (size_t i = 0; i < was.n; i++)
		n += count_object(was, now, &was.list[i]);
	/* After the last of our objects, a new table can have taken the row of
	 * a dropped one. That may have needed fewer statements. */
	for (size_t i = was.n; i-- > 0;) {
		const struct object *o = &was.list[i];

		if (o->part[OBJECT_IS_OWN] && find_same(now, o))
			may_be_reused = false;
		n += may_be_reused && o->n_steps > STEPS_OF_DROP ? STEPS_OF_DROP
								 : o->n_steps;
	}
	return n;
}

int64_t sqlite_objects_explain(struct bytes before, struct bytes after)
{
	const struct objects was = parse_objects(before);
	const struct objects now = parse_objects(after);
	const int64_t n = !was.n || !now.n || may_be_vacuumed(was, now)
				  ? 0
				  : count_steps(was, now);

	free(was.list);
	free(now.list);
	return n;
}
