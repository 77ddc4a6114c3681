#include <strings.h>

#include "connectors/sqlite/applied_sql.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

/* -- what refers to a table ------------------------------------------------ */
static uint32_t place_in_key(const struct applied *t, const char *name)
{
	uint32_t i = 0;

	while (i < t->n_key && strcasecmp(t->ct->side->columns[i], name) != 0)
		i++;
	return i;
}

static const char *copy_cell(struct apply_handle *h, sqlite3_stmt *stmt, int i)
{
	const char *text = (const char *)sqlite3_column_text(stmt, i);

	return text ? arena_strdup(&h->arena, text) : "";
}

/* A key that refers to other columns, too, is left to SQLite. */
static void drop_others(struct applied *t)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_references; i++) {
		bool is_ours = true;
		for (size_t j = 0; j < t->references[i].n; j++)
			is_ours &= t->references[i].places[j] < t->n_key;
		if (is_ours)
			t->references[n++] = t->references[i];
	}
	t->n_references = n;
}

/* Its columns come one by one: number 0 begins the next foreign key. */
static void take_referring_column(struct apply_handle *h, struct applied *t,
				  sqlite3_stmt *stmt)
{
	size_t most = (size_t)sqlite3_column_int64(stmt, 4);

	if (!t->references)
		t->references =
			arena_alloc(&h->arena, most * sizeof(*t->references));
	if (sqlite3_column_int(stmt, 1) == 0)
		t->references[t->n_references++] = (struct applied_reference){
			.table = copy_cell(h, stmt, 0),
			.columns = arena_alloc(&h->arena,
					       most * sizeof(const char *)),
			.places = arena_alloc(&h->arena,
					      most * sizeof(uint32_t))};
	struct applied_reference *r = &t->references[t->n_references - 1];
	r->places[r->n] = place_in_key(t, copy_cell(h, stmt, 3));
	r->columns[r->n++] = copy_cell(h, stmt, 2);
}

int sqlite_heir_read(struct apply_handle *h, struct applied *t, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = 0;

	if (t->has_references)
		return 0;
	/* Without a name it refers to the primary key, in its order. */
	rc = sqlite_db_prepare_with(
		h->db,
		"SELECT m.name, f.seq, f.\"from\", coalesce(f.\"to\", (SELECT "
		"name FROM temp.pragma_table_info(?1) WHERE pk = f.seq + 1)), "
		"count(*) OVER () FROM sqlite_schema m, "
		"temp.pragma_foreign_key_list(m.name) f WHERE m.type = 'table' AND "
		"f.\"table\" = ?1 COLLATE NOCASE ORDER BY m.name, f.id, f.seq",
		t->ct->side->table, &stmt, e);
	if (rc)
		return rc;
	while ((rc = sqlite_db_step(h->db, stmt, e)) == 1)
		take_referring_column(h, t, stmt);
	sqlite3_finalize(stmt);
	if (rc < 0)
		return rc;
	drop_others(t);
	t->has_references = true;
	return 0;
}

static void heir_exists(const struct applied *t, const char *begin,
			struct sql *s)
{
	sqlite_sql_add(s, "%sEXISTS (SELECT 1 FROM {%s}", begin,
		       t->ct->side->table);
	sqlite_applied_where(s, t, 1);
	sql_add(s, ")");
}

/* Before the row has its new key: foreign keys are looked at in the end, and a
 * key that says RESTRICT finds nothing any more. */
static void move_referrers(const struct applied *t,
			   const struct applied_reference *r, bool is_rename,
			   struct sql *s)
{
	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", r->table);
	for (size_t i = 0; i < r->n; i++)
		sqlite_sql_add(s, "%s{%s} = ?%u", i ? ", " : " SET ",
			       r->columns[i], r->places[i] + 1);
	for (size_t i = 0; i < r->n; i++)
		sqlite_sql_add(s, "%s{%s} = ?%u", i ? " AND " : " WHERE ",
			       r->columns[i], t->n_key + r->places[i] + 1);
	if (!is_rename)
		heir_exists(t, " AND ", s);
}

static void give_new_key(const struct applied *t, struct sql *s)
{
	sqlite_sql_add(s, "UPDATE OR ABORT {%s}", t->ct->side->table);
	for (uint32_t i = 0; i < t->n_key; i++)
		sqlite_sql_add(s, "%s{%s} = ?%u", i ? ", " : " SET ",
			       t->ct->side->columns[i], i + 1);
	sqlite_applied_where(s, t, t->n_key + 1);
	if (!t->ct->table->keeps_deleted)
		heir_exists(t, " AND NOT ", s);
}

bool sqlite_heir_sql(const struct applied *t, bool is_rename, size_t i,
		     struct sql *s)
{
	if (i < t->n_references) {
		move_referrers(t, &t->references[i], is_rename, s);
		return true;
	}
	if (i == t->n_references && is_rename) {
		give_new_key(t, s);
		return true;
	}
	/* Where rows are kept, a key that is taken is refused. */
	if (i > t->n_references + is_rename || t->ct->table->keeps_deleted)
		return false;
	sqlite_sql_add(s, "DELETE FROM {%s}", t->ct->side->table);
	sqlite_applied_where(s, t, t->n_key + 1);
	return true;
}

/* -- what a DELETE would take along ---------------------------------------- */
/* The condition of a row p. One that refers to itself binds nothing. */
static const char bound_sql[] =
	"SELECT group_concat(one, ' OR ') FROM (SELECT printf('EXISTS (SELECT 1"
	" FROM \"%w\" c WHERE (%s) = (%s)%s)', name, group_concat('p.' || b),"
	" group_concat('c.' || a), iif(name = ?1 COLLATE NOCASE, printf(' AND"
	" (%s) IS NOT (%s)', group_concat('p.' || b), group_concat('c.' || b)),"
	" '')) AS one FROM (SELECT m.name, f.id, printf('\"%w\"', f.\"from\")"
	" AS a, printf('\"%w\"', coalesce(f.\"to\", (SELECT name FROM"
	" temp.pragma_table_info(?1) WHERE pk = f.seq + 1))) AS b FROM sqlite_schema"
	" m, temp.pragma_foreign_key_list(m.name) f WHERE m.type = 'table' AND"
	" f.\"table\" = ?1 COLLATE NOCASE AND f.on_delete NOT IN ('NO ACTION',"
	" 'RESTRICT')) GROUP BY name, id)";

static int read_bound(struct apply_handle *h, struct applied *t, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_statement_of(h, bound_sql, &stmt, e);

	if (rc)
		return rc;
	sqlite3_bind_text(stmt, 1, t->ct->side->table, -1, SQLITE_STATIC);
	rc = sqlite_db_step(h->db, stmt, e);
	if (rc < 0)
		return rc;
	const char *condition = (const char *)sqlite3_column_text(stmt, 0);
	sql_init(&t->bound);
	if (condition) {
		sql_add(&t->bound, "SELECT 1 FROM ");
		sqlite_sql_name(&t->bound, t->ct->side->table);
		sql_add(&t->bound, " p");
		sqlite_applied_where(&t->bound, t, 1);
		sql_add(&t->bound, " AND (%s)", condition);
	}
	(void)sqlite3_reset(stmt);
	return 0;
}

int sqlite_heir_bound(struct apply_handle *h, struct applied *t,
		      sqlite3_stmt **out, struct err *e)
{
	int rc = t->bound.text || !h->db->options.has_foreign_keys
			 ? 0
			 : read_bound(h, t, e);

	*out = NULL;
	return rc || !t->bound.len
		       ? rc
		       : sqlite_statement_of(h, t->bound.text, out, e);
}
