/* Rows whose parent is neither there nor among them: they wait for it. */
#include <strings.h>

#include "connectors/common/constraint/not_null.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/foreign.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

/* As key_cache.read. */
static int read_table_keys(void *ctx, size_t i, struct foreign_keys *out,
			   struct err *e)
{
	struct apply_handle *h = ctx;
	const struct foreign_spec spec = {h->db, h->setup_tables, h->n_tables};
	struct table table;
	const struct connector_table *of = &h->setup_tables[i];
	int rc = sqlite_foreign_read(&spec, of, out, e);

	if (rc == 0)
		rc = sqlite_table_read(h->db, of->side->table, out->arena,
				       &table, e);
	if (rc == 0)
		sqlite_foreign_unique(&table, of, out);
	return rc;
}

static int prepare_parent(struct apply_handle *h,
			  const struct row_deps_key *key, sqlite3_stmt **out,
			  struct err *e)
{
	struct sql s = {0};

	sqlite_sql_add(&s, "SELECT 1 FROM {%s}", key->parent);
	for (size_t i = 0; i < key->n; i++)
		sqlite_sql_add(&s, "%s{%s} = ?%zu", i ? " AND " : " WHERE ",
			       key->columns[i], i + 1);
	int rc = sqlite_db_prepare(h->db, s.text, out, e);
	sql_free(&s);
	return rc;
}

/* A parent table that is not there is what nobody can bring. */
static int find_parents(void *ctx, const struct row_deps_key *key,
			struct row_deps_parent *list, size_t n, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct applied *t = sqlite_applied_table(h, key->child_id);
	sqlite3_stmt *stmt = NULL;
	struct err why = {0};
	int rc = prepare_parent(h, key, &stmt, &why);

	if (rc == ERR_SCHEMA)
		return 0;
	if (rc)
		return err_set(e, rc, "%s", why.text);
	for (size_t i = 0; i < n && rc >= 0; i++) {
		for (size_t j = 0; j < key->n; j++) {
			uint32_t field = key->fields[j];
			/* What no column holds is refused for that. */
			list[i].is_there |=
				sqlite_types_bind(
					stmt, (int)j + 1, &t->fields[field],
					&list[i].row->values[field], &why) != 0;
		}
		rc = sqlite_db_step(h->db, stmt, e);
		list[i].is_there |= rc == 1;
		(void)sqlite3_reset(stmt);
	}
	sqlite3_finalize(stmt);
	return rc < 0 ? rc : 0;
}

static int is_row_there(void *ctx, const struct apply_row *row, struct err *e)
{
	struct apply_row gone = *row;
	struct apply_reject why = {0};

	/* Whatever it has of it. */
	gone.change.op = CHANGE_ABSENT;
	int rc = sqlite_applied_there(ctx, &gone, &why, e);
	bool is_there = why.existing.len > 0;
	value_buf_free(&why.existing);
	return rc ? rc : is_there;
}

static bool has_required(const struct table *t, const struct apply_row *row)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct table_column *c = &t->columns[i];

		if (!c->is_nullable && !c->is_generated &&
		    !(c->key_place && t->is_rowid_key) &&
		    required_is_missing(row, c->name, c->preset != NULL,
					strcasecmp))
			return false;
	}
	return true;
}

/* As row_deps_target.fit. */
static int find_fit(void *ctx, const struct apply_row *rows, size_t n,
		    bool *is_fit, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct connector_table *of = NULL;
	struct table table = {0};
	struct arena arena;
	int rc = 0;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < n && rc == 0; i++) {
		if (!rows[i].is_unfit)
			continue;
		if (of != rows[i].table) {
			of = rows[i].table;
			arena_clear(&arena);
			rc = sqlite_table_read(h->db, of->side->table, &arena,
					       &table, e);
		}
		is_fit[i] = rc == 0 && has_required(&table, &rows[i]);
	}
	arena_free(&arena);
	return rc == ERR_NOTFOUND ? 0 : rc;
}

int sqlite_orphans_lookups(struct apply_handle *h, struct row_deps_target *out,
			   struct err *e)
{
	if (!h->key_cache.read)
		h->key_cache = (struct key_cache){.tables = h->setup_tables,
						  .n_tables = h->n_tables,
						  .read = read_table_keys,
						  .ctx = h,
						  .arena = &h->arena};
	const int rc = key_cache_fill(&h->key_cache, e);

	*out = (struct row_deps_target){h,
					h->key_cache.keys,
					h->key_cache.n_keys,
					find_parents,
					is_row_there,
					sqlite_find_rival,
					find_fit,
					0,
					false};
	return rc;
}

/* A row may wait for a key that has been dropped since. */
static int refer_waiting(struct apply_handle *h, const struct apply_row *rows,
			 size_t n, struct row_deps *r, struct err *e)
{
	struct row_deps_target ask;
	int rc = key_cache_check(&h->key_cache, rows, n, e);

	if (rc == 0)
		rc = sqlite_orphans_lookups(h, &ask, e);
	return rc ? rc : row_deps_add_rows(r, &ask, rows, n, e);
}

int sqlite_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct row_deps *r, struct err *e)
{
	int rc = sqlite_writer_take(h->seat, 0, e);

	return rc ? rc
		  : sqlite_writer_give(h->seat,
				       refer_waiting(h, rows, n, r, e));
}

static int is_referred(struct apply_handle *h, const struct connector_table *t,
		       struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare_with(
		h->db,
		"SELECT 1 FROM sqlite_master m, "
		"temp.pragma_foreign_key_list(m.name) f WHERE m.type = 'table' AND "
		"f.\"table\" = ?1 COLLATE NOCASE LIMIT 1",
		t->side->table, &stmt, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(h->db, stmt, e);
	sqlite3_finalize(stmt);
	return rc;
}

int sqlite_apply_is_referred(struct apply_handle *h,
			     const struct connector_table *t, struct err *e)
{
	int rc = sqlite_writer_take(h->seat, 0, e);

	return rc ? rc : sqlite_writer_give(h->seat, is_referred(h, t, e));
}

struct respelling {
	const struct apply_handle *h;
	const struct apply_referrers *to;
};

/* SQLite knows a name in any case. */
static const char *name_as_set_up(const struct apply_handle *h,
				  const char *name)
{
	for (size_t i = 0; i < h->n_tables; i++)
		if (sqlite3_stricmp(h->setup_tables[i].side->table, name) == 0)
			return h->setup_tables[i].side->table;
	return name;
}

static void respell_referrer(void *ctx, const char *child, const char *parent,
			     bool is_taken_along)
{
	const struct respelling *x = ctx;

	x->to->take(x->to->ctx, name_as_set_up(x->h, child),
		    name_as_set_up(x->h, parent), is_taken_along);
}

int sqlite_apply_referrers(struct apply_handle *h,
			   const struct apply_referrers *to, struct err *e)
{
	struct respelling x = {h, to};
	const struct apply_referrers sink = {&x, respell_referrer};
	int rc = sqlite_writer_take(h->seat, 0, e);

	return rc ? rc
		  : sqlite_writer_give(
			    h->seat, sqlite_foreign_referrers(h->db, &sink, e));
}
