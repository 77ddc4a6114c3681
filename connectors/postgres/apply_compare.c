/* Compares rows of a load or a resynchronization with those in the target. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/value/canonical.h"
#include "connectors/postgres/apply.h"
#include "connectors/postgres/types.h"
#include "proto/definition.pb-c.h"

/* Lookups in one round trip. */
enum { COMPARE_ROWS = 500 };

int pg_apply_read_row(struct apply_handle *h, const struct apply_target *t,
		      const PGresult *r, struct value *values, struct err *e)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		const struct types_from as = {t->table, i, &h->arena};
		const char *raw = PQgetvalue(r, 0, (int)i);
		size_t len = (size_t)PQgetlength(r, 0, (int)i);
		struct bytes text = {arena_copy(&h->arena, raw, len + 1), len};
		values[i] = (struct value){.state = VALUE_NULL};
		if (PQgetisnull(r, 0, (int)i))
			continue;
		if (pg_types_read(&as, text, &values[i], e))
			return err_set_about(
				e, ERR_SCHEMA, t->schema.path,
				t->columns[i]->name,
				"table %s, column %s: the value in the target does not match the field's type; "
				"correct that value or the column's type",
				t->schema.path, t->columns[i]->name);
	}
	return 0;
}

static bool is_same_as_there(const struct apply_row *row,
			     const struct value *values)
{
	if (row->change.op == CHANGE_ABSENT || row->change.op == CHANGE_DELETE)
		return false;
	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (row->values[i].state >= VALUE_NULL &&
		    !canonical_equal(&row->values[i], &values[i]))
			return false;
	return true;
}

/* `r` is the result of the row's APPLY_SELECT. Returns as pg_apply_compare. */
static int compare_result(struct apply_handle *h, const struct apply_row *row,
			  const PGresult *r, struct value_buf *existing,
			  struct err *e)
{
	struct apply_target *t = NULL;
	int error = pg_apply_target_of(h, row, &t, e);

	if (error || PQntuples(r) == 0)
		return error;
	const uint32_t n = (uint32_t)t->table->table->n_fields;
	struct value *values = arena_alloc(&h->arena, (n + 1) * sizeof *values);

	error = pg_apply_read_row(h, t, r, values, e);
	if (error || is_same_as_there(row, values))
		return error;
	change_encode(existing,
		      &(struct change_row){.op = CHANGE_READ,
					   .table_id = row->change.table_id,
					   .key = row->change.key,
					   .values = values,
					   .n_values = n});
	return 1;
}

int pg_apply_compare(struct apply_handle *h, const struct apply_row *row,
		     struct value_buf *existing, struct err *e)
{
	PGresult *r = NULL;
	int rc = pg_apply_run(&(struct apply_sending){h, row, APPLY_SELECT}, &r,
			      e);

	if (rc == 0)
		rc = compare_result(h, row, r, existing, e);
	PQclear(r);
	return rc;
}

/* -- many rows ------------------------------------------------------------- */
struct row_comparison {
	struct apply_handle *h;
	const struct apply_group *g;
	struct apply_rejects *differing;
	struct lookup {
		size_t row;
		unsigned n_results; /* the last one has the row */
	} lookups[COMPARE_ROWS];
	size_t n;
};

static int fail_pipeline(const struct apply_handle *h, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send statements to the server: %.300s",
		       PQerrorMessage(h->session.conn));
}

static int take_lookup(struct row_comparison *c, const struct lookup *lookup,
		       struct err *e)
{
	struct apply_handle *h = c->h;
	const struct apply_row *row = &c->g->rows[lookup->row];
	struct apply_reject reject = {
		.row = lookup->row, .verdict = APPLY_DIFFERS, .code = ERR_DATA};
	int rc = 0;

	for (unsigned i = 1; i <= lookup->n_results && rc == 0; i++) {
		PGresult *r = NULL, *end = NULL;

		rc = pg_session_result(&h->session, &r, e);
		if (rc == 0)
			rc = pg_session_result(&h->session, &end, e);
		if (rc == 0 && PQresultStatus(r) == PGRES_FATAL_ERROR)
			rc = pg_session_fail_row(r, "", e);
		if (rc == 0 && i == lookup->n_results)
			rc = compare_result(h, row, r, &reject.existing, e);
		PQclear(r);
		PQclear(end);
	}
	if (rc <= 0)
		return rc;
	(void)snprintf(
		reject.text, sizeof reject.text, "%s",
		row->change.op == CHANGE_ABSENT
			? "the row already exists"
			: "the row already exists with different values");
	apply_rejects_add(c->differing, &reject);
	return 0;
}

/* An error leaves the pipeline open, for which pg_apply_submit disconnects. */
static int run_lookups(struct row_comparison *c, struct err *e)
{
	struct apply_handle *h = c->h;
	PGconn *conn = h->session.conn;
	PGresult *sync = NULL;
	int error = PQenterPipelineMode(conn) ? 0 : fail_pipeline(h, e);

	for (size_t i = 0; i < c->n && !error; i++) {
		const struct apply_sending s = {
			h, &c->g->rows[c->lookups[i].row], APPLY_SELECT};

		c->lookups[i].n_results = 0;
		error = pg_apply_send(&s, &c->lookups[i].n_results, e);
	}
	if (!error)
		error = PQpipelineSync(conn) ? pg_session_flush(&h->session, e)
					     : fail_pipeline(h, e);
	for (size_t i = 0; i < c->n && !error; i++)
		error = take_lookup(c, &c->lookups[i], e);
	if (!error)
		error = pg_session_result(&h->session, &sync, e);
	PQclear(sync);
	return error || PQexitPipelineMode(conn) ? error : fail_pipeline(h, e);
}

int pg_apply_compare_rows(struct apply_handle *h, const struct apply_group *g,
			  const bool *is_wanted,
			  struct apply_rejects *differing, struct err *e)
{
	struct row_comparison c = {.h = h, .g = g, .differing = differing};
	int error = 0;

	for (size_t i = 0; i < g->n && !error;) {
		for (c.n = 0; i < g->n && c.n < COMPARE_ROWS; i++)
			if (is_wanted[i])
				c.lookups[c.n++].row = i;
		if (c.n)
			error = run_lookups(&c, e);
	}
	return error;
}
