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

enum { REFS_ASK_ROWS = 200 }; /* of one question */

static const char *parent_sql(struct arena *arena, const char *path)
{
	struct sql_path parent;

	if (!my_sql_parse_path(path, arena, &parent))
		return "";
	return my_sql_print(arena, "{%s.%s}", parent.schema, parent.name);
}

/* As refs_cache.read. */
static int read_table_keys(void *ctx, uint32_t table_id, struct references *out,
			   struct err *e)
{
	struct apply_handle *h = ctx;
	const struct my_foreign_spec spec = {.session = &h->session,
					     .home = h->options.database,
					     .tables = h->setup.tables,
					     .n = h->setup.n_tables};
	size_t i = 0;

	while (i < h->setup.n_tables &&
	       h->setup.tables[i].table->id != table_id)
		i++;
	if (i == h->setup.n_tables)
		return 0;
	const struct my_apply_target *t = &h->targets[i];
	int error = my_foreign_read(&spec, &t->schema, out, e);

	if (!error && t->schema.n_uniques > 1)
		error = my_foreign_unique(&h->session, &t->schema, t->table,
					  out, e);
	return error;
}

static int read_foreign_keys(struct apply_handle *h, struct err *e)
{
	struct references found = {.arena = &h->schema_arena};
	struct refs_key key;
	int error = 0;

	if (h->has_refs)
		return 0;
	for (size_t i = 0; i < h->setup.n_tables && !error; i++)
		error = read_table_keys(h, h->setup.tables[i].table->id, &found,
					e);
	if (error)
		return error;
	free(h->refs);
	free(h->refs_parents);
	h->n_refs = 0;
	h->refs = mem_zero(found.n + 1, sizeof *h->refs);
	h->refs_parents = mem_zero(found.n + 1, sizeof *h->refs_parents);
	for (size_t i = 0; i < found.n; i++) {
		if (!reference_key(&found.list[i], &key))
			continue;
		if (key.parent)
			h->refs_parents[h->n_refs] =
				parent_sql(&h->schema_arena, key.parent);
		h->refs[h->n_refs++] = key;
	}
	h->has_refs = true;
	return 0;
}

/* "(SELECT 3 FROM parent WHERE id = 7 LIMIT 1)": the literal takes the
 * collation of the column. */
static int ask_row(const struct apply_handle *h, const struct refs_key *key,
		   const struct refs_parent *parent, size_t i, struct sql *sql)
{
	const struct apply_row *row = parent->row;
	const struct my_apply_target *t = NULL;

	for (size_t j = 0; j < h->setup.n_tables; j++)
		if (h->targets[j].table->table->id == key->child_id)
			t = &h->targets[j];
	sql_add(sql, "%s(SELECT %zu FROM %s", sql->len ? " UNION ALL " : "", i,
		h->refs_parents[key - h->refs]);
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

static int find_parents(void *ctx, const struct refs_key *key,
			struct refs_parent *list, size_t n, struct err *e)
{
	struct apply_handle *h = ctx;
	struct sql sql;
	MYSQL_RES *rows = NULL;
	int error = 0;

	sql_init(&sql);
	for (size_t i = 0; i < n; i++) {
		size_t len = sql.len;
		/* What no column holds, the server says when the row comes. */
		if (ask_row(h, key, &list[i], i, &sql) == 0)
			continue;
		sql_cut(&sql, len);
		list[i].is_there = true;
	}
	if (sql.len)
		error = my_session_query(&h->session, sql.text, &rows, e);
	sql_free(&sql);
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

static int look_at_refs(struct apply_handle *h, const struct apply_row *rows,
			size_t n, struct refs *r, struct err *e)
{
	int error = my_session_is_open(&h->session)
			    ? read_foreign_keys(h, e)
			    : err_set(e, ERR_NETWORK,
				      "the connection to the server was "
				      "lost" ADVICE_RETRY);
	const struct refs_ask ask = {h,
				     h->refs,
				     h->n_refs,
				     find_parents,
				     is_row_there,
				     my_apply_find_rival,
				     my_apply_fit,
				     REFS_ASK_ROWS};

	return error ? error : refs_look(r, &ask, rows, n, e);
}

/* A row may wait for a key that has been dropped since. */
int my_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		   size_t n, struct refs *r, struct err *e)
{
	const struct refs_cache cache = {h, h->refs, h->n_refs,
					 read_table_keys};
	int rc = h->has_refs && my_session_is_open(&h->session)
			 ? refs_is_stale(&cache, rows, n, e)
			 : 0;

	if (rc > 0)
		h->has_refs = false;
	return rc < 0 ? rc : look_at_refs(h, rows, n, r, e);
}

int my_apply_referrers(struct apply_handle *h, const struct apply_referrers *to,
		       struct err *e)
{
	return my_foreign_referrers(&h->session, h->options.database, to, e);
}

int my_apply_is_referred(struct apply_handle *h,
			 const struct connector_table *t, struct err *e)
{
	const struct apply_row row = {.table = t};
	struct my_apply_target *target;
	uint64_t n;

	int error = my_apply_target_of(h, &row, &target, e);
	if (error)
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

int my_apply_find_orphans(struct my_apply_writing *w, struct err *e)
{
	const struct apply_group *g = w->g;
	size_t *order = arena_alloc(&w->h->arena, (g->n + 1) * sizeof *order);
	struct refs *r = refs_new();

	int error = look_at_refs(w->h, g->rows, g->n, r, e);
	if (!error)
		refs_reject_orphans(r, g, order, w->rejects);
	refs_free(r);
	return error;
}

/* Do these rows refer to each other, and to what is there and stays? Sets
 * needs_other, one per row. */
static int are_whole(struct apply_handle *h, const struct apply_row *rows,
		     size_t n, bool *needs_other, struct err *e)
{
	size_t *order = arena_alloc(&h->arena, (n + 1) * sizeof *order);
	struct refs *r = refs_new();

	h->locks_parents = true;
	int error = look_at_refs(h, rows, n, r, e);
	h->locks_parents = false;
	bool has_all = !error && refs_ready(r, order) == n;
	for (size_t i = 0; i < n && has_all; i++)
		needs_other[i] = refs_has_needs(r, i);
	refs_free(r);
	return error ? error : has_all;
}

int my_apply_join(struct my_apply_writing *w, const size_t *rows, size_t n,
		  struct err *e)
{
	struct apply_handle *h = w->h;
	struct apply_row *list = arena_alloc(&h->arena, n * sizeof *list);
	bool *needs_other = arena_zero(&h->arena, n, sizeof *needs_other);

	for (size_t i = 0; i < n; i++)
		list[i] = w->g->rows[rows[i]];
	int rc = are_whole(h, list, n, needs_other, e);
	if (rc != 1)
		return rc;
	/* A row that needs none of the others may be refused by a foreign key
	 * that no look-up sees, as that of a table which a trigger writes. */
	int error = 0;
	for (size_t i = 0; i < n && !error; i++)
		if (!needs_other[i])
			error = my_apply_try_row(w, rows[i], true, e);
	if (error)
		return error;
	error = my_session_run(&h->session,
			       "SET SESSION foreign_key_checks = 0", e);
	for (size_t i = 0; i < n && !error; i++)
		if (needs_other[i])
			error = my_apply_try_row(w, rows[i], true, e);
	int undone = my_session_run(&h->session,
				    "SET SESSION foreign_key_checks = 1",
				    error ? NULL : e);
	error = error ? error : undone;
	return error ? error : 1;
}
