/* Speculative transactions (SUBMIT_SPECULATE): the pipeline of an ordinary
 * write without its COMMIT, which is sent later. No reply is awaited in
 * between, so a distant server adds neither a round trip nor time under the row
 * locks. A statement that fails aborts the transaction, and the server then
 * treats the COMMIT as a ROLLBACK. */
#include "connectors/postgres/apply_speculate.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_pipe.h"
#include "proto/definition.pb-c.h"

/* Also in the statement below. */
enum { IDLE_MS = 250 };
/* The server releases the locks of a node that freezes or loses its network. */
static const char idle_sql[] =
	"set local idle_in_transaction_session_timeout = 250";

/* A table is checked again before it is written if so much time has passed. */
enum { GUARD_US = 1000 * 1000 };

/* Does the stored expression call a volatile function, such as nextval()? */
#define IS_VOLATILE(tree)                                     \
	"exists (select from regexp_matches(" tree "::text, " \
	"'funcid (\\d+)', 'g') f "                            \
	"where (select provolatile from pg_catalog.pg_proc where oid = f[1]::oid) = 'v')"

/* Fails, as a division by zero, if a write to the table $1 may have an effect
 * that a rollback does not undo. $2: the columns that we write. $3: we know
 * that its deletes cascade. The subqueries for $1 keep the plan generic. */
/* clang-format off */
static const char guard_sql[] =
	"select 1 / (not ("
	GUARD_HAS_SIDE_EFFECTS("array[(select $1::oid)]", "(select $3::bool)")
	" or "
	"exists (select from pg_catalog.pg_constraint "
		"where conrelid = (select $1::oid) and contype = 'c' and "
		IS_VOLATILE("conbin") ") or "
	"exists (select from pg_catalog.pg_attribute a "
		"where attrelid = (select $1::oid) and attnum > 0 and "
		"not attisdropped and "
		"attnum <> all ((select $2::int2[])::int2[]) "
		"and (attidentity <> '' or "
		IS_VOLATILE("coalesce((select adbin from pg_catalog.pg_attrdef "
			"where adrelid = attrelid and adnum = attnum), "
			"(select typdefaultbin from pg_catalog.pg_type "
			"where oid = atttypid))") "))"
	"))::int";
/* clang-format on */

struct speculative {
	struct apply_group group;
	struct writing writing;
	int64_t sent_us;
};

/* -- which rows ------------------------------------------------------------ */
static bool is_synced(const struct apply_target *t,
		      const struct schema_column *c)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (t->columns[i] == c &&
		    !t->table->table->fields[i]->is_retired)
			return true;
	return false;
}

/* By what was read when the target was opened, which spares the server's log
 * the guard's error. Partitions may have triggers of their own, or be foreign
 * tables, and are too many to check each time. */
static bool is_known_unsafe(const struct apply_target *t)
{
	const struct schema_table *s = &t->schema;

	for (size_t i = 0; i < s->n; i++)
		if (s->columns[i].is_counted && !is_synced(t, &s->columns[i]))
			return true;
	return s->kind != 'r' || s->is_watched || s->has_update_action;
}

/* The guard does not look at the defaults of synced columns. */
static bool uses_default(const struct apply_row *row,
			 const struct apply_target *t)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (!t->table->table->fields[i]->is_retired &&
		    !pg_apply_writes(row, APPLY_PUT, t, i))
			return true;
	return false;
}

/* A delete that cascades writes other tables, and may take long. So may one
 * that searches a table without a key. */
static bool is_row_safe(struct apply_handle *h, const struct apply_row *row)
{
	struct apply_target *t;

	if (pg_apply_target_of(h, row, &t, NULL))
		return false;
	if (!t->guard_due_us)
		t->is_unsafe |= is_known_unsafe(t);
	if (t->is_unsafe)
		return false;
	switch (pg_apply_op_of(row)) {
	case APPLY_PUT:
		return !uses_default(row, t);
	case APPLY_PATCH:
		return true;
	case APPLY_DELETE:
		return !t->schema.has_delete_action &&
		       !change_is_removal(&row->change);
	default:
		return false;
	}
}

/* -- the beginning --------------------------------------------------------- */
static int send_guard(struct writing *w, const struct apply_row *row,
		      const struct apply_target *t, struct err *e)
{
	char oid[16];
	struct sql columns;
	size_t n = 0;

	(void)snprintf(oid, sizeof oid, "%" PRIu32, t->schema.oid);
	sql_init(&columns);
	sql_add(&columns, "{");
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (t->table->table->fields[i]->is_retired)
			continue;
		sql_comma(&columns, n++);
		sql_add(&columns, "%u", (unsigned)t->columns[i]->number);
	}
	sql_add(&columns, "}");
	const char *texts[] = {oid, columns.text,
			       t->schema.has_delete_action ? "t" : "f"};
	const struct apply_params params = {.texts = texts, .n = 3};
	const int error = pg_pipe_send_prepared(
		w, (struct sent){.step = STEP_BEGIN, .row = row}, guard_sql,
		&params, e);

	sql_free(&columns);
	return error;
}

static int send_guards(struct writing *w, struct err *e)
{
	const int64_t now_us = connector_now_us();
	int error =
		pg_pipe_send_prepared(w, (struct sent){.step = STEP_BEGIN},
				      idle_sql, &(struct apply_params){0}, e);

	for (size_t i = 0; i < w->g->n && !error; i++) {
		struct apply_target *t;

		error = pg_apply_target_of(w->h, &w->g->rows[i], &t, e);
		if (error || now_us < t->guard_due_us)
			continue;
		t->guard_due_us = now_us + GUARD_US;
		error = send_guard(w, &w->g->rows[i], t, e);
	}
	return error;
}

static bool may_speculate(struct apply_handle *h, const struct apply_group *g)
{
	if (!pg_session_is_open(&h->session) || h->is_open ||
	    h->setup.is_application || g->n >= APPLY_SET_ROWS_MIN)
		return false;
	for (size_t i = 0; i < g->n; i++)
		if (!is_row_safe(h, &g->rows[i]))
			return false;
	return true;
}

int pg_speculate_begin(struct apply_handle *h, const struct apply_group *g,
		       struct err *e)
{
	CHECK(!h->speculative && apply_is_one_call(g));
	if (!may_speculate(h, g))
		return APPLY_DECLINED;
	arena_clear(&h->arena);
	struct speculative *s = arena_zero(&h->arena, 1, sizeof *s);

	s->group = *g;
	s->group.rows = arena_copy(&h->arena, g->rows, g->n * sizeof *g->rows);
	s->writing = (struct writing){.h = h,
				      .g = &s->group,
				      .way = WAY_SETS,
				      .send_guards = send_guards};
	s->sent_us = connector_now_us();
	int error = pg_apply_limit_statements(h, e);

	if (!error)
		error = pg_pipe_plan(&s->writing, e);
	if (!error)
		error = pg_pipe_send(&s->writing, e);
	if (error) {
		pg_session_close(&h->session);
		return error;
	}
	h->speculative = s;
	return APPLY_PENDING;
}

/* -- the end --------------------------------------------------------------- */
/* Guards and statements after the failure were not executed or prepared. */
static int recover(struct writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	struct apply_target *t;

	for (size_t i = 0; i < w->g->n; i++) {
		if (pg_apply_target_of(h, &w->g->rows[i], &t, NULL))
			continue;
		t->guard_due_us = 0;
		t->is_unsafe |= w->failed.step == STEP_BEGIN &&
				w->failed.row == &w->g->rows[i] &&
				w->code != ERR_BUSY;
	}
	pg_apply_forget_statements(h);
	pg_session_forget_cached(&h->session);
	return pg_session_run(&h->session, "deallocate all", e);
}

/* Returns APPLY_DECLINED if the transaction had failed, and is rolled back. */
static int end_transaction(struct apply_handle *h, bool commits, struct err *e)
{
	struct speculative *s = h->speculative;

	CHECK(s);
	struct writing *w = &s->writing;

	h->speculative = NULL;
	int error = pg_pipe_finish(w, commits, e);

	if (!error && pg_apply_is_broken(w->code))
		error = err_copy(e, &w->why);
	if (!error && w->code)
		error = recover(w, e);
	if (!error)
		return w->code ? APPLY_DECLINED : APPLY_DONE;
	pg_session_close(&h->session);
	/* This thread may have been delayed at any point before its send. The
	 * server's reason is often lost with the connection. */
	const bool may_have_expired =
		error == ERR_NETWORK &&
		connector_now_us() - s->sent_us >= (int64_t)IDLE_MS * 1000;

	return may_have_expired
		       ? err_set(e, ERR_CLOSED,
				 "reconnecting because a speculative transaction timed out; "
				 "no action is needed")
		       : error;
}

int pg_speculate_commit(struct apply_handle *h, struct err *e)
{
	const int rc = end_transaction(h, true, e);

	if (rc == 0 && h->has_marks)
		pg_writers_add_own(&h->writers, &h->own);
	return rc;
}

int pg_speculate_rollback(struct apply_handle *h, struct err *e)
{
	if (!h->speculative)
		return pg_apply_rollback(h, e);
	const int rc = end_transaction(h, false, e);

	return rc < 0 ? rc : 0;
}
