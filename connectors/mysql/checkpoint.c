#include "connectors/mysql/checkpoint.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/advice.h"
#include "proto/echo_history.h"

/* The row of a task: its cluster and its id follow as arguments. */
#define WHERE_TASK " WHERE cluster = {'%s'} AND task = %" PRIu32

static int has_checkpoints(struct my_session *s, const char *database,
			   bool *out, struct err *e)
{
	uint64_t n;

	int error = my_session_numberf(
		s, &n, e,
		"SELECT COUNT(*) FROM information_schema.tables WHERE "
		"table_schema = {'%s'} AND table_name = '" MY_CHECKPOINT_TABLE
		"'",
		database);
	if (!error)
		*out = n > 0;
	return error;
}

int my_checkpoint_exists(struct my_session *s, const struct my_options *o,
			 bool *out, struct err *e)
{
	return has_checkpoints(s, my_options_schema(o), out, e);
}

static void create_database(struct sql *sql, const struct my_options *o)
{
	my_sql_add(sql, "CREATE DATABASE IF NOT EXISTS {%s}", o->schema);
}

static void create_table(struct sql *sql, const struct my_options *o)
{
	my_sql_add(sql,
		   "CREATE TABLE IF NOT EXISTS {%s.%s} (cluster char(32) "
		   "CHARACTER SET ascii COLLATE ascii_bin NOT NULL, task "
		   "bigint unsigned NOT NULL, epoch bigint unsigned NOT NULL, "
		   "applied_index bigint unsigned NOT NULL, session bigint "
		   "unsigned NOT NULL, mark blob, PRIMARY KEY (cluster, task)) "
		   "ENGINE = InnoDB",
		   my_options_schema(o), MY_CHECKPOINT_TABLE);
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
	my_sql_add(&sql,
		   "; GRANT SELECT, INSERT, UPDATE, DELETE ON {%s.%s} TO "
		   "{'%s'}@'%%';",
		   my_options_schema(o), MY_CHECKPOINT_TABLE, o->user);
	return sql_finish(&sql, arena);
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
			"could not create Synod's checkpoint table; as an "
			"administrator, run the SQL from synodctl connection "
			"setup NAME --sql, or: %s",
			my_checkpoint_repair(o, &arena));
	arena_free(&arena);
	return error;
}

static int has_marks(struct my_session *s, const struct my_options *o,
		     bool *out, struct err *e)
{
	uint64_t n;

	int error = my_session_numberf(
		s, &n, e,
		"SELECT COUNT(*) FROM information_schema.columns WHERE "
		"table_schema = {'%s'} AND table_name = '" MY_CHECKPOINT_TABLE
		"' AND column_name = 'mark'",
		my_options_schema(o));
	if (!error)
		*out = n > 0;
	return error;
}

/* Whoever holds the table for long holds up all that come behind us. */
int my_checkpoint_take_marks(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e)
{
	int error = has_marks(s, o, out, e);
	if (error || *out)
		return error;
	error = my_session_run(s, "SET SESSION lock_wait_timeout = 1", e);
	if (error)
		return error;
	error = my_session_runf(s, e,
				"ALTER TABLE {%s.%s} ADD COLUMN mark blob",
				my_options_schema(o), MY_CHECKPOINT_TABLE);
	if (error == ERR_NETWORK || error == ERR_TIMEOUT || error == ERR_CLOSED)
		return error;
	error = my_session_run(s, "SET SESSION lock_wait_timeout = 5", e);
	return error ? error : has_marks(s, o, out, e);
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
static int read_task_row(struct my_session *s, const struct place *p,
			 const char *how, struct row *out, struct err *e)
{
	MYSQL_RES *rows;

	int error = my_session_queryf(
		s, &rows, e,
		"SELECT epoch, applied_index, session FROM {%s.%s}" WHERE_TASK
		"%s",
		p->database, MY_CHECKPOINT_TABLE, p->task->cluster,
		p->task->task, how);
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

static int write_task_row(struct my_session *s, const struct place *p,
			  const struct row *row, struct err *e)
{
	const struct fence_owner *t = p->task;

	if (row->is_there)
		return my_session_runf(s, e,
				       "UPDATE {%s.%s} SET epoch = %" PRIu64
				       ", session = CONNECTION_ID()" WHERE_TASK,
				       p->database, MY_CHECKPOINT_TABLE,
				       t->epoch, t->cluster, t->task);
	return my_session_runf(
		s, e,
		"INSERT INTO {%s.%s} (cluster, task, epoch, applied_index, "
		"session) VALUES ({'%s'}, %" PRIu32 ", %" PRIu64 ", %" PRIu64
		", CONNECTION_ID())",
		p->database, MY_CHECKPOINT_TABLE, t->cluster, t->task, t->epoch,
		row->applied);
}

static int delete_row(struct my_session *s, const struct place *p,
		      struct err *e)
{
	return my_session_runf(s, e, "DELETE FROM {%s.%s}" WHERE_TASK,
			       p->database, MY_CHECKPOINT_TABLE,
			       p->task->cluster, p->task->task);
}

static int lock_row(struct my_session *s, const struct place *p,
		    struct row *out, struct err *e)
{
	int error = read_task_row(s, p, " FOR UPDATE", out, e);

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
static int take_task_row(struct my_session *s, const struct place *p,
			 const struct place *former, uint64_t *applied,
			 struct err *e)
{
	struct row row;

	int error = my_session_run(s, "START TRANSACTION", e);
	if (!error)
		error = lock_row(s, p, &row, e);
	if (!error && former)
		error = bring_along(s, former, &row, e);
	if (!error)
		error = write_task_row(s, p, &row, e);
	/* Two that begin at once both found no row: the other one was first. */
	if (error == ERR_DATA)
		error = err_set(e, ERR_BUSY,
				"the checkpoint row was created "
				"concurrently" ADVICE_RETRY);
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
	uint64_t one;

	return my_session_numberf(
		       s, &one, NULL,
		       "SELECT 1 FROM information_schema.processlist a, "
		       "information_schema.processlist b WHERE a.id = %" PRIu64
		       " AND b.id = CONNECTION_ID() AND a.user <> b.user",
		       session) == 0;
}

/* Connections of our own account need no privilege to be ended. */
static int end_older(struct my_session *s, const struct place *p, struct err *e)
{
	const struct fence_owner *t = p->task;
	struct row row;

	int error = read_task_row(s, p, "", &row, e);
	if (error || !row.is_there)
		return error;
	if (row.epoch > t->epoch)
		return fence_refuse_take(t, e);
	if (is_stranger(s, row.session))
		return 0;
	/* It may be gone by now; if it may not be ended, the wait says so. */
	error = my_session_runf(s, e, "KILL CONNECTION %" PRIu64, row.session);
	return s->is_broken ? error : 0;
}

int my_checkpoint_has_former(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e)
{
	*out = false;
	if (strcasecmp(my_options_schema(o), o->database) == 0)
		return 0;
	return has_checkpoints(s, o->database, out, e);
}

/* With the row of the last task, if we may. */
static void drop_former(struct my_session *s, const struct my_options *o)
{
	uint64_t one;

	if (my_session_numberf(s, &one, NULL, "SELECT 1 FROM {%s.%s}",
			       o->database,
			       MY_CHECKPOINT_TABLE) == ERR_NOTFOUND)
		(void)my_session_runf(s, NULL, "DROP TABLE IF EXISTS {%s.%s}",
				      o->database, MY_CHECKPOINT_TABLE);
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

static int take_fence(void *ctx, bool is_patient, uint64_t *applied,
		      struct err *e)
{
	const struct taking *t = ctx;
	int error = wait_for_rows(t->session, is_patient, e);

	return error ? error
		     : take_task_row(t->session, t->now, t->former, applied, e);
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
	static const struct fence_dialect dialect = {take_fence, end_holders};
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
	my_sql_add(sql, "UPDATE {%s.%s} SET applied_index = %" PRIu64,
		   my_options_schema(o), MY_CHECKPOINT_TABLE, g->to_index);
	if (g->mark.len) {
		sql_add(sql, ", mark = ");
		my_sql_bytes(sql, g->mark.data, g->mark.len);
	} else if (has_marks && g->to_index != g->from_index) {
		sql_add(sql, ", mark = NULL");
	}
	my_sql_add(sql,
		   WHERE_TASK " AND epoch = %" PRIu64
			      " AND applied_index IN (0, %" PRIu64 ")",
		   t->cluster, t->task, t->epoch, g->from_index);
}

void my_checkpoint_flip(struct sql *sql, const struct my_options *o,
			const struct fence_owner *t)
{
	my_sql_add(sql, "UPDATE {%s.%s} SET session = ~session" WHERE_TASK,
		   my_options_schema(o), MY_CHECKPOINT_TABLE, t->cluster,
		   t->task);
}

int my_checkpoint_set_mark(struct my_session *s, const struct my_options *o,
			   const struct fence_owner *t, struct bytes mark,
			   struct err *e)
{
	struct sql sql = {0};

	my_sql_add(&sql, "UPDATE {%s.%s} SET mark = ", my_options_schema(o),
		   MY_CHECKPOINT_TABLE);
	if (mark.len)
		my_sql_bytes(&sql, mark.data, mark.len);
	else
		sql_add(&sql, "NULL");
	my_sql_add(&sql, WHERE_TASK, t->cluster, t->task);
	int error = my_session_run(s, sql.text, e);
	sql_free(&sql);
	return error;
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

int my_checkpoint_list(struct my_session *s, const struct my_options *o,
		       const char *cluster, struct value_buf *out,
		       struct err *e)
{
	bool is_marked = false;
	MYSQL_RES *rows;
	MYSQL_ROW row;

	int error = has_marks(s, o, &is_marked, e);
	if (error || !is_marked)
		return error;
	error = my_session_queryf(s, &rows, e,
				  "SELECT task, applied_index, mark FROM "
				  "{%s.%s} WHERE cluster = {'%s'}",
				  my_options_schema(o), MY_CHECKPOINT_TABLE,
				  cluster);
	if (error)
		return error;
	while ((row = mysql_fetch_row(rows)))
		echo_history_add_checkpoint(
			out, (uint32_t)strtoul(row[0], NULL, 10),
			strtoull(row[1], NULL, 10),
			(struct bytes){(const uint8_t *)row[2],
				       mysql_fetch_lengths(rows)[2]});
	mysql_free_result(rows);
	return 0;
}
