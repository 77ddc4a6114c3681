/* Finds the rows of a group that the target rejects for their own values,
 * without writing the others. A query evaluates the CHECK constraints over all
 * rows. It only names suspects, and the server's answer to each one decides. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/postgres/apply_pipe.h"
#include "proto/definition.pb-c.h"

enum {
	/* A table is screened before so many calls after its last violation. */
	SCREEN_CALLS = 16,
};

/* The condition under which a row with the columns $2 violates a constraint. */
static const char violation_sql[] =
	"select string_agg('not (' || pg_get_expr(conbin, conrelid) || ')', ' or ') "
	"from pg_catalog.pg_constraint "
	"where conrelid = $1::oid and contype = 'c' and conkey operator(pg_catalog.<@) $2::int2[]";

struct screening {
	struct apply_handle *h;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	/* One for each row: its table if the row is screened, else NULL; and
	 * whether it seems to violate a constraint. */
	struct apply_target **targets;
	bool *is_suspect;
};

void pg_screen_watch(const struct apply_handle *h, struct apply_target *t)
{
	t->screened_until = h->n_calls + SCREEN_CALLS;
}

bool pg_screen_is_watched(const struct apply_handle *h,
			  const struct apply_target *t)
{
	return h->n_calls < t->screened_until;
}

/* -- what the client can see ----------------------------------------------- */
/* Other rows depend on what the target has, or on what its triggers do. */
static bool is_self_contained(const struct apply_target *t,
			      const struct apply_row *row)
{
	if (!t->has_sets || pg_apply_op_of(row) != APPLY_PUT ||
	    pg_apply_is_apart(t, APPLY_PUT))
		return false;
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (t->columns[i] && !pg_apply_writes(row, APPLY_PUT, t, i))
			return false;
	return true;
}

static void check_values(struct screening *x, size_t at)
{
	const struct apply_row *row = &x->g->rows[at];
	const struct apply_target *t = x->targets[at];
	struct apply_reject reject = {.row = at};
	struct err why = {0};

	for (size_t i = 0; i < t->table->table->n_fields && !why.code; i++) {
		if (!t->columns[i])
			continue;
		x->h->text.len = 0;
		if (row->values[i].state == VALUE_NULL)
			x->is_suspect[at] |= !t->columns[i]->is_nullable;
		else
			(void)pg_apply_text(t, i, &row->values[i], &x->h->text,
					    &why);
	}
	if (!why.code)
		return;
	x->targets[at] = NULL;
	x->is_suspect[at] = false;
	if (why.code != ERR_DATA)
		return;
	pg_apply_explain(&(struct apply_sending){x->h, row, APPLY_PUT}, &why,
			 NULL, &reject);
	apply_rejects_add(x->rejects, &reject);
}

/* -- CHECK constraints ----------------------------------------------------- */
static int read_violation(struct apply_handle *h, const struct apply_target *t,
			  PGresult **out, struct err *e)
{
	struct sql numbers = {0};
	char oid[16];

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (t->columns[i])
			sql_add(&numbers, "%s%u", numbers.len ? "," : "{",
				t->columns[i]->number);
	sql_add(&numbers, "}");
	(void)snprintf(oid, sizeof oid, "%u", t->schema.oid);
	const struct session_call call = {
		violation_sql, 2, {oid, numbers.text}};
	const int error = pg_session_call_cached(&h->session, &call, out, e);

	sql_free(&numbers);
	return error;
}

/* Adds the column to the query, and its values to the parameters. */
static void add_column(struct screening *x, const struct apply_target *t,
		       size_t field, struct sql *sql, struct apply_params *p)
{
	const struct schema_column *c = t->columns[field];
	const struct apply_array array = {x->h, t, field, &x->h->arrays[field]};

	array.out->len = 0;
	for (size_t i = 0; i < x->g->n; i++)
		if (x->targets[i] == t)
			(void)pg_apply_array_put(
				&array, &x->g->rows[i].values[field], NULL);
	value_buf_put(array.out, "}", 2);
	p->texts[p->n++] = (const char *)array.out->data;
	sql_add(sql, "pg_catalog.unnest($%d::%s[])::%s as ", p->n,
		c->has_array ? c->type_name : "text", c->type_name);
	pg_sql_add(sql, "{%s}, ", c->name);
}

/* `found` has places among the table's screened rows, from 1 and ascending. */
static void mark_suspects(struct screening *x, const struct apply_target *t,
			  const PGresult *found)
{
	size_t place = 0;
	int next = 0;

	for (size_t i = 0; i < x->g->n && next < PQntuples(found); i++) {
		if (x->targets[i] != t ||
		    ++place != strtoul(PQgetvalue(found, next, 0), NULL, 10))
			continue;
		x->is_suspect[i] = true;
		next++;
	}
}

/* If the query fails, the rows are found by writing them. */
static int evaluate_checks(struct screening *x, const struct apply_target *t,
			   struct err *e)
{
	const size_t n_fields = t->table->table->n_fields;
	struct apply_params p = {
		.texts = arena_alloc(&x->h->arena, n_fields * sizeof *p.texts)};
	PGresult *violation = NULL, *found = NULL;
	struct sql sql = {0};
	struct err why = {0};
	int error = read_violation(x->h, t, &violation, &why);

	if (!error && !PQgetisnull(violation, 0, 0)) {
		sql_add(&sql, "select synod_place from (select ");
		for (size_t i = 0; i < n_fields; i++)
			if (t->columns[i])
				add_column(x, t, i, &sql, &p);
		sql_add(&sql,
			"pg_catalog.generate_subscripts($1, 1) as synod_place) u where %s order by 1",
			PQgetvalue(violation, 0, 0));
		error = pg_apply_run_text(x->h, sql.text, &p, &found, &why);
		if (!error)
			mark_suspects(x, t, found);
	}
	sql_free(&sql);
	PQclear(violation);
	PQclear(found);
	return pg_apply_is_broken(error) ? err_copy(e, &why) : 0;
}

/* -- the server's verdict -------------------------------------------------- */
static int fail_to_send(const struct apply_handle *h, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send statements to the server: %.300s",
		       PQerrorMessage(h->session.conn));
}

static bool send_command(PGconn *conn, const char *sql)
{
	return PQsendQueryParams(conn, sql, 0, NULL, NULL, NULL, NULL, 0);
}

/* In a transaction of its own that is rolled back. */
static int send_trial(struct apply_handle *h, const struct apply_row *row,
		      struct err *e)
{
	PGconn *conn = h->session.conn;
	unsigned n_results = 0;

	if (!send_command(conn, "begin"))
		return fail_to_send(h, e);
	if (pg_apply_send(&(struct apply_sending){h, row, APPLY_PUT},
			  &n_results, NULL) ||
	    !PQpipelineSync(conn) || !send_command(conn, "rollback") ||
	    !PQpipelineSync(conn))
		return fail_to_send(h, e);
	return pg_session_flush(&h->session, e);
}

/* A foreign key, for example, may only lack another row of the group. */
static void judge_result(struct screening *x, size_t at, const PGresult *r)
{
	const struct apply_sending s = {x->h, &x->g->rows[at], APPLY_PUT};
	struct apply_reject reject = {.row = at};
	struct err why = {0};

	if (!pg_apply_is_invalid(r))
		return;
	(void)pg_session_fail_row(r, "", &why);
	pg_apply_explain(&s, &why, r, &reject);
	apply_rejects_add(x->rejects, &reject);
}

static int take_trial(struct screening *x, size_t at, struct err *e)
{
	int error = 0;

	for (int n_syncs = 0; n_syncs < 2 && !error;) {
		PGresult *r = NULL;

		error = pg_session_result(&x->h->session, &r, e);
		if (!error && PQstatus(x->h->session.conn) != CONNECTION_OK)
			error = fail_to_send(x->h, e);
		if (r && PQresultStatus(r) == PGRES_FATAL_ERROR)
			judge_result(x, at, r);
		n_syncs += r && PQresultStatus(r) == PGRES_PIPELINE_SYNC;
		PQclear(r);
	}
	return error;
}

static int try_suspects(struct screening *x, struct err *e)
{
	struct apply_handle *h = x->h;
	const size_t n_before = x->rejects->n;
	size_t n_tried = 0;
	int error =
		PQenterPipelineMode(h->session.conn) ? 0 : fail_to_send(h, e);

	for (size_t i = 0; i < x->g->n && !error; i++)
		if (x->is_suspect[i]) {
			error = send_trial(h, &x->g->rows[i], e);
			n_tried++;
		}
	for (size_t i = 0; i < x->g->n && !error; i++)
		if (x->is_suspect[i])
			error = take_trial(x, i, e);
	if (!error && !PQexitPipelineMode(h->session.conn))
		error = fail_to_send(h, e);
	/* A trial that ended otherwise may have failed to prepare. */
	if (!error && x->rejects->n - n_before < n_tried)
		error = pg_apply_drop_statements(h, e);
	return error;
}

/* -- a group --------------------------------------------------------------- */
static int choose_rows(struct screening *x, bool *has_rows, struct err *e)
{
	for (size_t i = 0; i < x->g->n; i++) {
		struct apply_target *t = NULL;
		const int error =
			pg_apply_target_of(x->h, &x->g->rows[i], &t, e);

		if (error)
			return error;
		if (!pg_screen_is_watched(x->h, t) ||
		    !is_self_contained(t, &x->g->rows[i]))
			continue;
		x->targets[i] = t;
		check_values(x, i);
		has_rows[t - x->h->targets] |= x->targets[i] != NULL;
	}
	return 0;
}

static int report_rejects(struct screening *x, struct err *e)
{
	struct apply_rejects *rejects = x->rejects;

	apply_rejects_sort(rejects);
	for (size_t i = 0; i < rejects->n; i++) {
		struct apply_target *t = NULL;

		if (!pg_apply_target_of(x->h, &x->g->rows[rejects->list[i].row],
					&t, NULL))
			pg_screen_watch(x->h, t);
	}
	return apply_rejects_fail(rejects, e);
}

int pg_screen_group(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	const size_t n_tables = h->setup.n_tables;

	if (g->n < APPLY_SET_ROWS_MIN || !apply_is_one_call(g))
		return 0;
	struct screening x = {
		.h = h,
		.g = g,
		.rejects = rejects,
		.targets = arena_zero(&h->arena, g->n, sizeof(void *)),
		.is_suspect = arena_zero(&h->arena, g->n, sizeof(bool))};
	bool *has_rows = arena_zero(&h->arena, n_tables, sizeof *has_rows);
	bool has_any = false;
	int error = choose_rows(&x, has_rows, e);

	for (size_t i = 0; i < n_tables && !error; i++) {
		if (has_rows[i])
			error = evaluate_checks(&x, &h->targets[i], e);
		has_any |= has_rows[i];
	}
	if (!error && has_any)
		error = try_suspects(&x, e);
	return error || rejects->n == 0 ? error : report_rejects(&x, e);
}
