/* Rows that refer to rows. The server looks at each row by itself: a parent has
 * to come first, and rows that refer to each other never may. These are written
 * without its checks, once we have seen that all holds, with the parents
 * locked. Whose parent is neither there nor among the rows waits for it:
 * ERR_NOTFOUND. */
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/mysql/apply.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"

enum { REFS_ASK_ROWS = 200 }; /* of one question */

static const char *parent_sql(struct arena *arena, const char *path)
{
	struct sql_path parent;

	if (!my_sql_parse_path(path, arena, &parent))
		return "";
	return my_sql_print(arena, "{%s.%s}", parent.schema, parent.name);
}

/* As key_cache.read. */
static int read_table_keys(void *ctx, size_t i, struct foreign_keys *out,
			   struct err *e)
{
	struct apply_handle *h = ctx;
	const struct my_foreign_spec spec = {.session = &h->session,
					     .home = h->options.database,
					     .tables = h->setup.tables,
					     .n = h->setup.n_tables};
	const struct my_apply_target *t = &h->targets[i];
	int error = h->setup.is_replica_mode
			    ? 0
			    : my_foreign_read(&spec, &t->schema, out, e);

	if (!error && t->schema.n_uniques > 1)
		error = my_foreign_unique(&h->session, &t->schema, t->table,
					  out, e);
	return error;
}

/* The end of "(SELECT 3 FROM parent WHERE id = 7 LIMIT 1)": the literal takes
 * the collation of the column. */
static int ask_row(const struct apply_handle *h, const struct row_deps_key *key,
		   const struct apply_row *row, struct sql *sql)
{
	const struct my_apply_target *t = NULL;

	for (size_t j = 0; j < h->setup.n_tables; j++)
		if (h->targets[j].table->table->id == key->child_id)
			t = &h->targets[j];
	for (size_t j = 0; j < key->n; j++) {
		uint32_t field = key->fields[j];
		my_sql_add(sql, "%s{%s} = ", j ? " AND " : " WHERE ",
			   key->columns[j]);
		if (my_types_literal(sql, t->columns[field]->native,
				     &row->values[field], NULL))
			return ERR_DATA;
	}
	sql_add(sql, " LIMIT 1%s)",
		h->locks_parents ? " LOCK IN SHARE MODE" : "");
	return 0;
}

static int find_parents(void *ctx, const struct row_deps_key *key,
			struct row_deps_parent *list, size_t n, struct err *e)
{
	struct apply_handle *h = ctx;
	struct arena arena;
	struct sql sql;
	MYSQL_RES *rows = NULL;
	int error = 0;

	arena_init(&arena, 1024);
	const char *parent = parent_sql(&arena, key->parent);

	sql_init(&sql);
	for (size_t i = 0; i < n; i++) {
		size_t len = sql.len;

		sql_add(&sql, "%s(SELECT %zu FROM %s", len ? " UNION ALL " : "",
			i, parent);
		/* What no column holds, the server says when the row comes. */
		if (ask_row(h, key, list[i].row, &sql) == 0)
			continue;
		sql_cut(&sql, len);
		list[i].is_there = true;
	}
	if (sql.len)
		error = my_session_query(&h->session, sql.text, &rows, e);
	sql_free(&sql);
	arena_free(&arena);
	for (MYSQL_ROW row; rows && (row = mysql_fetch_row(rows));)
		list[strtoul(row[0], NULL, 10) % n].is_there = true;
	mysql_free_result(rows);
	return error;
}

static int is_row_there(void *ctx, const struct apply_row *row, struct err *e)
{
	struct value_buf there = {0};

	int error = my_apply_there(ctx, row, &there, e);
	bool is_there = there.len > 0;
	value_buf_free(&there);
	return error ? error : is_there;
}

int my_apply_lookups(struct apply_handle *h, struct row_deps_target *out,
		     struct err *e)
{
	if (!my_session_is_open(&h->session))
		return err_set(e, ERR_NETWORK,
			       "the connection to the server was "
			       "lost" ADVICE_RETRY);
	if (!h->keys.read)
		h->keys = (struct key_cache){.tables = h->setup.tables,
					     .n_tables = h->setup.n_tables,
					     .read = read_table_keys,
					     .ctx = h,
					     .arena = &h->schema_arena};
	int error = key_cache_fill(&h->keys, e);

	*out = (struct row_deps_target){h,
					h->keys.keys,
					h->keys.n_keys,
					find_parents,
					is_row_there,
					my_apply_find_rival,
					my_apply_fit,
					REFS_ASK_ROWS,
					true};
	return error;
}

static int look_at_refs(struct apply_handle *h, const struct apply_row *rows,
			size_t n, struct row_deps *r, struct err *e)
{
	struct row_deps_target ask;
	const int error = my_apply_lookups(h, &ask, e);

	return error ? error : row_deps_add_rows(r, &ask, rows, n, e);
}

/* A row may wait for a key that has been dropped since. */
int my_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		   size_t n, struct row_deps *r, struct err *e)
{
	int error = my_session_is_open(&h->session)
			    ? key_cache_check(&h->keys, rows, n, e)
			    : 0;

	return error ? error : look_at_refs(h, rows, n, r, e);
}

int my_apply_referrers(struct apply_handle *h, const struct apply_referrers *to,
		       struct err *e)
{
	return h->setup.is_replica_mode
		       ? 0
		       : my_foreign_referrers(&h->session, h->options.database,
					      to, e);
}

int my_apply_is_referred(struct apply_handle *h,
			 const struct connector_table *t, struct err *e)
{
	const struct apply_row row = {.table = t};
	struct my_apply_target *target;
	uint64_t n;

	int error = my_apply_target_of(h, &row, &target, e);
	if (error || h->setup.is_replica_mode)
		return error;
	error = my_session_numberf(&h->session, &n, e,
				   "SELECT COUNT(*) FROM "
				   "information_schema.referential_constraints "
				   "WHERE unique_constraint_schema = {'%s'} "
				   "AND referenced_table_name = {'%s'}",
				   target->schema.database,
				   target->schema.name);
	return error ? error : n > 0;
}

int my_apply_lock_parents(struct apply_handle *h, const struct apply_group *g,
			  bool *needs_other, struct err *e)
{
	size_t *order = arena_alloc(&h->arena, (g->n + 1) * sizeof *order);
	struct row_deps *r = row_deps_new();

	h->locks_parents = true;
	int error = look_at_refs(h, g->rows, g->n, r, e);
	h->locks_parents = false;
	bool has_all = !error && row_deps_ready(r, order) == g->n;
	for (size_t i = 0; i < g->n && has_all; i++)
		needs_other[i] = row_deps_has_needs(r, i);
	row_deps_free(r);
	return error ? error : has_all;
}
