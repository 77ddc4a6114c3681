/* Rows that refer to rows. A foreign key that cannot be deferred is checked at
 * the end of each statement: where rows refer to each other, one statement
 * brings all of them. Whose parent is neither there nor among the rows waits
 * for it: ERR_NOTFOUND. */
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/postgres/apply_pipe.h"
#include "connectors/postgres/foreign.h"
#include "connectors/postgres/reader.h"
#include "proto/definition.pb-c.h"

enum { REFS_ASK_ROWS = 1000 }; /* of one question */

/* -- foreign keys, and what is unique -------------------------------------- */
/* As key_cache.read. */
static int read_table_keys(void *ctx, size_t i, struct foreign_keys *out,
			   struct err *e)
{
	struct apply_handle *h = ctx;
	const struct apply_target *t = &h->targets[i];
	const struct foreign_spec sets = {.session = &h->session,
					  .tables = h->setup.tables,
					  .n = h->setup.n_tables,
					  .name = t->table->side->table};

	int error = t->schema.refers
			    ? pg_foreign_read(&sets, t->schema.oid, out, e)
			    : 0;

	if (!error && t->schema.has_unique)
		error = pg_foreign_unique(&h->session, t->schema.oid, t->table,
					  out, e);
	return error;
}

/* -- is what they refer to there? ------------------------------------------ */
static void find_sql(struct apply_handle *h, const struct apply_target *child,
		     const struct row_deps_key *key, struct sql *sql)
{
	struct sql_path parent;

	CHECK(pg_sql_parse_path(key->parent, &h->arena, &parent));
	sql_add(sql, "select u.o from (select ");
	for (size_t i = 0; i < key->n; i++) {
		const struct schema_column *c = child->columns[key->fields[i]];
		sql_add(sql, "pg_catalog.unnest($%zu::%s[]) as c%zu, ", i + 1,
			c->has_array ? c->type_name : "text", i);
	}
	pg_sql_add(
		sql,
		"pg_catalog.generate_subscripts($1, 1) as o) u where exists (select "
		"from {%s.%s} t",
		parent.schema, parent.name);
	for (size_t i = 0; i < key->n; i++) {
		const struct schema_column *c = child->columns[key->fields[i]];
		pg_sql_add(sql, "%s{%s} %s u.c%zu", i ? " and t." : " where t.",
			   key->columns[i], c->equals, i);
		if (!c->has_array)
			sql_add(sql, "::%s", c->type_name);
	}
	sql_add(sql, ")");
}

/* What its column does not take at all is not ours to explain: the server says
 * it when the row comes. */
static void fill_arrays(struct apply_handle *h,
			const struct apply_target *child,
			const struct row_deps_key *key,
			struct row_deps_parent *list, size_t n)
{
	for (size_t i = 0; i < key->n; i++)
		h->arrays[i].len = 0;
	for (size_t j = 0; j < n; j++)
		for (size_t i = 0; i < key->n; i++) {
			const struct apply_array out = {
				h, child, key->fields[i], &h->arrays[i]};
			struct value v = list[j].row->values[out.field];
			if (pg_apply_array_put(&out, &v, NULL) == 0)
				continue;
			v.state = VALUE_NULL;
			pg_apply_array_put(&out, &v, NULL);
			list[j].is_there = true;
		}
	for (size_t i = 0; i < key->n; i++)
		value_buf_put(&h->arrays[i], "}", 2);
}

static int find_parents(void *ctx, const struct row_deps_key *key,
			struct row_deps_parent *list, size_t n, struct err *e)
{
	struct apply_handle *h = ctx;
	struct session_call call = {.n = (int)key->n};
	struct apply_target *child;
	PGresult *r = NULL;
	struct sql sql;

	int error = pg_apply_target_of(h, list[0].row, &child, e);
	if (error)
		return error;
	sql_init(&sql);
	find_sql(h, child, key, &sql);
	fill_arrays(h, child, key, list, n);
	for (size_t i = 0; i < key->n; i++)
		call.params[i] = (const char *)h->arrays[i].data;
	call.sql = sql.text;
	error = pg_session_call(&h->session, &call, &r, e);
	for (int i = 0; !error && i < PQntuples(r); i++) {
		size_t at = strtoul(PQgetvalue(r, i, 0), NULL, 10);
		CHECK(at > 0 && at <= n);
		list[at - 1].is_there = true;
	}
	PQclear(r);
	sql_free(&sql);
	return error;
}

static int is_row_there(void *ctx, const struct apply_row *row, struct err *e)
{
	const struct apply_sending s = {ctx, row, APPLY_SELECT};
	PGresult *r = NULL;

	int error = pg_apply_run(&s, &r, e);
	int n = error ? 0 : PQntuples(r);
	PQclear(r);
	return error ? error : n > 0;
}

int pg_apply_lookups(struct apply_handle *h, struct row_deps_target *out,
		     struct err *e)
{
	if (!pg_session_is_open(&h->session))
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
					pg_apply_find_rival,
					pg_apply_fit,
					REFS_ASK_ROWS,
					true};
	return error;
}

/* A row may wait for a key that has been dropped since. */
int pg_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		   size_t n, struct row_deps *r, struct err *e)
{
	struct row_deps_target ask;
	int error = pg_session_is_open(&h->session)
			    ? key_cache_check(&h->keys, rows, n, e)
			    : 0;

	if (!error)
		error = pg_apply_lookups(h, &ask, e);
	return error ? error : row_deps_add_rows(r, &ask, rows, n, e);
}

int pg_apply_is_referred(struct apply_handle *h,
			 const struct connector_table *t, struct err *e)
{
	const struct apply_row row = {.table = t};
	struct apply_target *target;
	int error = pg_apply_target_of(h, &row, &target, e);

	return error ? error : target->schema.is_referenced;
}

int pg_apply_open_reader(struct apply_handle *h,
			 const struct connector_table *table,
			 struct reader_handle **out, struct err *e)
{
	return pg_reader_open_on(&h->session, table, out, e);
}

int pg_apply_referrers(struct apply_handle *h, const struct apply_referrers *to,
		       struct err *e)
{
	CHECK(h->n_ahead == 0);
	return h->setup.is_replica_mode
		       ? 0
		       : pg_foreign_referrers(&h->session, to, e);
}

/* -- rows that refer to each other ----------------------------------------- */
struct joined {
	struct apply_statement set;
	struct value_buf *arrays; /* one a field that is written */
};
struct joining {
	struct apply_handle *h;
	struct joined *sets;
	size_t n, n_params;
};

static struct joined *set_of(struct joining *x, struct apply_target *t,
			     enum apply_op op, const uint8_t *fields)
{
	size_t n_fields = t->table->table->n_fields;

	for (size_t i = 0; i < x->n; i++)
		if (x->sets[i].set.target == t && x->sets[i].set.op == op &&
		    memcmp(x->sets[i].set.fields, fields, n_fields) == 0)
			return &x->sets[i];
	x->sets[x->n] = (struct joined){
		.set = {t, op, fields, true},
		.arrays = mem_zero(n_fields + 1, sizeof(struct value_buf))};
	return &x->sets[x->n++];
}

static int join_key(struct joining *x, struct joined *set, struct bytes key,
		    struct err *e)
{
	const struct apply_target *t = set->set.target;
	const size_t n = t->table->table->n_fields;
	struct value *values = arena_alloc(&x->h->arena, n * sizeof *values);
	const int n_values = change_key_values(key, values, (uint32_t)n);
	int at = 0, error = 0;

	for (size_t i = 0; i < n && !error; i++) {
		const struct apply_array out = {x->h, t, i, &set->arrays[i]};

		if (!set->set.fields[i])
			continue;
		if (at >= n_values)
			return err_set(
				e, ERR_CORRUPT,
				"a change has an invalid key" ADVICE_BUG);
		error = pg_apply_array_put(&out, &values[at++], e);
	}
	return error;
}

static int join_row(struct joining *x, const struct apply_row *row,
		    struct err *e)
{
	enum apply_op op = pg_apply_op_of(row);
	struct apply_target *t;
	int error = pg_apply_target_of(x->h, row, &t, e);

	if (error)
		return error;
	size_t n = t->table->table->n_fields;
	uint8_t *fields = arena_alloc(&x->h->arena, n + 1);
	for (size_t i = 0; i < n; i++)
		fields[i] = op == APPLY_DELETE
				    ? t->table->table->fields[i]->is_key != 0
				    : pg_apply_writes(row, op, t, i);
	struct joined *set = set_of(x, t, op, fields);
	if (op == APPLY_DELETE)
		return join_key(x, set, row->change.key, e);
	for (size_t i = 0; i < n && !error; i++) {
		const struct apply_array out = {x->h, t, i, &set->arrays[i]};
		if (fields[i])
			error = pg_apply_array_put(&out, &row->values[i], e);
	}
	return error;
}

static void joined_sql(struct joining *x, struct sql *sql)
{
	for (size_t i = 0; i < x->n; i++) {
		const struct apply_statement *s = &x->sets[i].set;
		sql_add(sql, "%ss%zu as (", i ? "), " : "with ", i);
		pg_apply_joined_sql(s, x->n_params, sql);
		for (size_t j = 0; j < s->target->table->table->n_fields; j++)
			x->n_params += s->fields[j];
	}
	sql_add(sql, ") select 1");
}

static struct apply_params joined_params(const struct joining *x)
{
	struct apply_params p = {0};

	p.texts =
		arena_alloc(&x->h->arena, (x->n_params + 1) * sizeof *p.texts);
	for (size_t i = 0; i < x->n; i++) {
		const struct joined *s = &x->sets[i];
		for (size_t j = 0; j < s->set.target->table->table->n_fields;
		     j++) {
			if (!s->set.fields[j])
				continue;
			value_buf_put(&s->arrays[j], "}", 2);
			p.texts[p.n++] = (const char *)s->arrays[j].data;
		}
	}
	return p;
}

static void joining_free(struct joining *x)
{
	for (size_t i = 0; i < x->n; i++) {
		size_t n = x->sets[i].set.target->table->table->n_fields;
		for (size_t j = 0; j < n; j++)
			value_buf_free(&x->sets[i].arrays[j]);
		free(x->sets[i].arrays);
	}
	free(x->sets);
}

int pg_apply_join(struct apply_handle *h, const struct apply_group *g,
		  struct err *e)
{
	struct joining x = {.h = h, .sets = mem_zero(g->n + 1, sizeof *x.sets)};
	struct err why = {0};
	PGresult *r = NULL;
	struct sql sql;
	int error = 0;

	for (size_t i = 0; i < g->n && !error; i++)
		error = join_row(&x, &g->rows[i], &why);
	sql_init(&sql);
	if (!error) {
		joined_sql(&x, &sql);
		const struct apply_params p = joined_params(&x);
		error = pg_session_run(&h->session, "savepoint joined", &why);
		if (!error)
			error = pg_apply_run_text(h, sql.text, &p, &r, &why);
		PQclear(r);
		int undone =
			pg_apply_is_broken(error)
				? error
				: pg_session_run(&h->session,
						 error ? "rollback to joined"
						       : "release joined",
						 &why);
		error = undone ? undone : error;
	}
	sql_free(&sql);
	joining_free(&x);
	if (error == 0)
		return 1;
	return error == ERR_DATA || error == ERR_SCHEMA
		       ? 0
		       : err_set(e, error, "%s", why.text);
}
