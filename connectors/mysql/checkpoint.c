#include "connectors/mysql/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static int exists(struct my_session *s, const char *database, bool *out,
		  struct err *e)
{
	struct sql sql;
	char text[8];

	sql_init(&sql);
	sql_add(&sql, "SELECT COUNT(*) FROM information_schema.tables WHERE "
		      "table_schema = ");
	my_sql_text(&sql, database);
	sql_add(&sql, " AND table_name = '" MY_CHECKPOINT_TABLE "'");
	int error = my_session_text(s, sql.text, text, sizeof text, e);
	sql_free(&sql);
	if (!error)
		*out = text[0] != '0';
	return error;
}

int my_checkpoint_exists(struct my_session *s, const struct my_options *o,
			 bool *out, struct err *e)
{
	return exists(s, my_options_schema(o), out, e);
}

static void table(struct sql *sql, const struct my_options *o)
{
	my_sql_table(sql, my_options_schema(o), MY_CHECKPOINT_TABLE);
}

static void create_database(struct sql *sql, const struct my_options *o)
{
	sql_add(sql, "CREATE DATABASE IF NOT EXISTS ");
	my_sql_name(sql, o->schema);
}

static void create_table(struct sql *sql, const struct my_options *o)
{
	sql_add(sql, "CREATE TABLE IF NOT EXISTS ");
	table(sql, o);
	sql_add(sql, " (cluster char(32) CHARACTER SET ascii COLLATE ascii_bin "
		     "NOT NULL, task bigint unsigned NOT NULL, "
		     "epoch bigint unsigned NOT NULL, "
		     "applied_index bigint unsigned NOT NULL, "
		     "session bigint unsigned NOT NULL, mark blob, "
		     "PRIMARY KEY (cluster, task)) ENGINE = InnoDB");
}

const char *my_checkpoint_repair(const struct my_options *o,
				 struct arena *arena)
{
	struct sql sql;

	sql_init(&sql);
	if (o->schema[0]) {
		create_database(&sql, o);
		sql_add(&sql, "; ");
	}
	create_table(&sql, o);
	sql_add(&sql, "; GRANT SELECT, INSERT, UPDATE, DELETE ON ");
	table(&sql, o);
	sql_add(&sql, " TO ");
	my_sql_text(&sql, o->user);
	sql_add(&sql, "@'%%';");
	const char *text = arena_strdup(arena, sql.text);
	sql_free(&sql);
	return text;
}

int my_checkpoint_ensure(struct my_session *s, const struct my_options *o,
			 struct err *e)
{
	bool is_there = false;
	struct arena arena;
	struct sql sql;

	int error = my_checkpoint_exists(s, o, &is_there, e);
	if (error || is_there)
		return error;
	sql_init(&sql);
	if (o->schema[0]) {
		/* Its owner may have made it, and given us the table alone. */
		create_database(&sql, o);
		(void)my_session_run(s, sql.text, NULL);
		sql_clear(&sql);
	}
	create_table(&sql, o);
	error = my_session_run(s, sql.text, e);
	sql_free(&sql);
	if (error != ERR_PERMISSION)
		return error;
	arena_init(&arena, 512);
	error = err_set(e, ERR_PERMISSION,
			"our own table cannot be created; an administrator has "
			"to run once: %s",
			my_checkpoint_repair(o, &arena));
	arena_free(&arena);
	return error;
}

static int has_marks(struct my_session *s, const struct my_options *o,
		     bool *out, struct err *e)
{
	struct sql sql;
	char text[8];

	sql_init(&sql);
	sql_add(&sql, "SELECT COUNT(*) FROM information_schema.columns "
		      "WHERE table_schema = ");
	my_sql_text(&sql, my_options_schema(o));
	sql_add(&sql, " AND table_name = '" MY_CHECKPOINT_TABLE
		      "' AND column_name = 'mark'");
	int error = my_session_text(s, sql.text, text, sizeof text, e);
	sql_free(&sql);
	if (!error)
		*out = text[0] != '0';
	return error;
}

/* Whoever holds the table for long holds up all that come behind us. */
int my_checkpoint_take_marks(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e)
{
	struct sql sql;

	int error = has_marks(s, o, out, e);
	if (error || *out)
		return error;
	error = my_session_run(s, "SET SESSION lock_wait_timeout = 1", e);
	if (error)
		return error;
	sql_init(&sql);
	sql_add(&sql, "ALTER TABLE ");
	table(&sql, o);
	sql_add(&sql, " ADD COLUMN mark blob");
	error = my_session_run(s, sql.text, e);
	sql_free(&sql);
	if (error == ERR_NETWORK || error == ERR_TIMEOUT || error == ERR_CLOSED)
		return error;
	error = my_session_run(s, "SET SESSION lock_wait_timeout = 5", e);
	return error ? error : has_marks(s, o, out, e);
}

static void where(struct sql *sql, const struct fence_owner *t)
{
	sql_add(sql, " WHERE cluster = ");
	my_sql_text(sql, t->cluster);
	sql_add(sql, " AND task = %" PRIu32, t->task);
}

struct row {
	bool is_there;
	uint64_t epoch, applied, session;
};

/* A task's row in the table of one database. */
struct place {
	const char *database;
	const struct fence_owner *task;
};

/* how: "" or " FOR UPDATE". */
static int read_row(struct my_session *s, const struct place *p,
		    const char *how, struct row *out, struct err *e)
{
	struct sql sql;
	MYSQL_RES *rows;

	sql_init(&sql);
	sql_add(&sql, "SELECT epoch, applied_index, session FROM ");
	my_sql_table(&sql, p->database, MY_CHECKPOINT_TABLE);
	where(&sql, p->task);
	sql_add(&sql, "%s", how);
	int error = my_session_query(s, sql.text, &rows, e);
	sql_free(&sql);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(rows);
	*out = (struct row){.is_there = row != NULL};
	if (row) {
		out->epoch = strtoull(row[0], NULL, 10);
		out->applied = strtoull(row[1], NULL, 10);
		out->session = strtoull(row[2], NULL, 10);
	}
	mysql_free_result(rows);
	return 0;
}

static int write_row(struct my_session *s, const struct place *p,
		     const struct row *row, struct err *e)
{
	const struct fence_owner *t = p->task;
	struct sql sql;

	sql_init(&sql);
	sql_add(&sql, "%s", row->is_there ? "UPDATE " : "INSERT INTO ");
	my_sql_table(&sql, p->database, MY_CHECKPOINT_TABLE);
	if (row->is_there) {
		sql_add(&sql,
			" SET epoch = %" PRIu64 ", session = CONNECTION_ID()",
			t->epoch);
		where(&sql, t);
	} else {
		sql_add(&sql, " (cluster, task, epoch, applied_index, "
			      "session) VALUES (");
		my_sql_text(&sql, t->cluster);
		sql_add(&sql,
			", %" PRIu32 ", %" PRIu64 ", %" PRIu64
			", CONNECTION_ID())",
			t->task, t->epoch, row->applied);
	}
	int error = my_session_run(s, sql.text, e);
	sql_free(&sql);
	return error;
}

static int delete_row(struct my_session *s, const struct place *p,
		      struct err *e)
{
	struct sql sql;

	sql_init(&sql);
	sql_add(&sql, "DELETE FROM ");
	my_sql_table(&sql, p->database, MY_CHECKPOINT_TABLE);
	where(&sql, p->task);
	int error = my_session_run(s, sql.text, e);
	sql_free(&sql);
	return error;
}

static int lock_row(struct my_session *s, const struct place *p,
		    struct row *out, struct err *e)
{
	int error = read_row(s, p, " FOR UPDATE", out, e);

	return !error && out->is_there && out->epoch > p->task->epoch
		       ? fence_refuse_take(p->task, e)
		       : error;
}

/* An owner that still writes by the former row finds none, and is fenced. One
 * that a dump has brought back says nothing. */
static int bring_along(struct my_session *s, const struct place *former,
		       struct row *row, struct err *e)
{
	struct row old;

	int error = lock_row(s, former, &old, e);
	if (error || !old.is_there)
		return error;
	if (!row->is_there)
		row->applied = old.applied;
	return delete_row(s, former, e);
}

/* former: NULL, or where the row may stand instead. */
static int take(struct my_session *s, const struct place *p,
		const struct place *former, uint64_t *applied, struct err *e)
{
	struct row row;

	int error = my_session_run(s, "START TRANSACTION", e);
	if (!error)
		error = lock_row(s, p, &row, e);
	if (!error && former)
		error = bring_along(s, former, &row, e);
	if (!error)
		error = write_row(s, p, &row, e);
	/* Two that begin at once both found no row: the other one was first. */
	if (error == ERR_DATA)
		error = err_set(e, ERR_BUSY, "the row was made just now");
	if (error && !s->is_broken)
		(void)my_session_run(s, "ROLLBACK", NULL);
	if (!error)
		error = my_session_run(s, "COMMIT", e);
	if (!error)
		*applied = row.applied;
	return error;
}

/* A server that was restarted gives its numbers anew, and our account may be
 * one that can end anybody. */
static bool is_stranger(struct my_session *s, uint64_t session)
{
	char sql[256], text[8];

	snprintf(sql, sizeof sql,
		 "SELECT 1 FROM information_schema.processlist a, "
		 "information_schema.processlist b WHERE a.id = %" PRIu64
		 " AND b.id = CONNECTION_ID() AND a.user <> b.user",
		 session);
	return my_session_text(s, sql, text, sizeof text, NULL) == 0;
}

/* Connections of our own account need no privilege to be ended. */
static int end_older(struct my_session *s, const struct place *p, struct err *e)
{
	const struct fence_owner *t = p->task;
	char sql[64];
	struct row row;

	int error = read_row(s, p, "", &row, e);
	if (error || !row.is_there)
		return error;
	if (row.epoch > t->epoch)
		return fence_refuse_take(t, e);
	if (is_stranger(s, row.session))
		return 0;
	snprintf(sql, sizeof sql, "KILL CONNECTION %" PRIu64, row.session);
	/* It may be gone by now; if it may not be ended, the wait says so. */
	error = my_session_run(s, sql, e);
	return s->is_broken ? error : 0;
}

int my_checkpoint_has_former(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e)
{
	*out = false;
	if (strcasecmp(my_options_schema(o), o->database) == 0)
		return 0;
	return exists(s, o->database, out, e);
}

/* With the row of the last task, if we may. */
static void drop_former(struct my_session *s, const struct my_options *o)
{
	struct sql sql;
	char text[8];

	sql_init(&sql);
	sql_add(&sql, "SELECT 1 FROM ");
	my_sql_table(&sql, o->database, MY_CHECKPOINT_TABLE);
	if (my_session_text(s, sql.text, text, sizeof text, NULL) ==
	    ERR_NOTFOUND) {
		sql_clear(&sql);
		sql_add(&sql, "DROP TABLE IF EXISTS ");
		my_sql_table(&sql, o->database, MY_CHECKPOINT_TABLE);
		(void)my_session_run(s, sql.text, NULL);
	}
	sql_free(&sql);
}

struct taking {
	struct my_session *session;
	const struct place *now, *former; /* former may be NULL */
};

static int wait_for_rows(struct my_session *s, bool is_patient, struct err *e)
{
	return my_session_run(
		s,
		is_patient ? "SET SESSION innodb_lock_wait_timeout = 5"
			   : "SET SESSION innodb_lock_wait_timeout = 1",
		e);
}

static int take_rows(void *ctx, bool is_patient, uint64_t *applied,
		     struct err *e)
{
	const struct taking *t = ctx;
	int error = wait_for_rows(t->session, is_patient, e);

	return error ? error : take(t->session, t->now, t->former, applied, e);
}

static int end_holders(void *ctx, struct err *e)
{
	const struct taking *t = ctx;
	int error = end_older(t->session, t->now, e);

	return error || !t->former ? error
				   : end_older(t->session, t->former, e);
}

int my_checkpoint_take(struct my_session *s, const struct my_options *o,
		       const struct fence_owner *t, uint64_t *applied,
		       struct err *e)
{
	static const struct fence_dialect dialect = {take_rows, end_holders};
	const struct place now = {my_options_schema(o), t};
	const struct place own = {o->database, t};
	bool is_moved;

	int error = my_checkpoint_has_former(s, o, &is_moved, e);
	if (error)
		return error;
	struct taking taking = {s, &now, is_moved ? &own : NULL};
	error = fence_take(&dialect, &taking, applied, e);
	if (!error && is_moved)
		drop_former(s, o);
	return error ? error : wait_for_rows(s, true, e);
}

/* A row at 0 has never been written by this task: then it begins where the task
 * was born. */
void my_checkpoint_move(struct sql *sql, const struct my_options *o,
			const struct fence_owner *t,
			const struct apply_group *g, bool has_marks)
{
	sql_add(sql, "UPDATE ");
	table(sql, o);
	sql_add(sql, " SET applied_index = %" PRIu64, g->to_index);
	if (g->mark.len) {
		sql_add(sql, ", mark = ");
		my_sql_bytes(sql, g->mark.data, g->mark.len);
	} else if (has_marks) {
		sql_add(sql, ", mark = NULL");
	}
	where(sql, t);
	sql_add(sql,
		" AND epoch = %" PRIu64 " AND applied_index IN (0, %" PRIu64
		")",
		t->epoch, g->from_index);
}

int my_checkpoint_forget(struct my_session *s, const struct my_options *o,
			 const struct fence_owner *t, struct err *e)
{
	bool is_there = false;

	int error = my_checkpoint_exists(s, o, &is_there, e);
	if (error || !is_there)
		return error;
	return delete_row(s, &(struct place){my_options_schema(o), t}, e);
}
