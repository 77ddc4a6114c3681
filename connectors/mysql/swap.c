#include "connectors/mysql/swap.h"

#include "connectors/common/schema/writer.h"
#include "connectors/mysql/sql.h"

enum { SWAP_POLL_MS = 2 };

/* The lock of a frozen node ends with its session after ten seconds. */
static int lock_table(struct my_session *locker, const char *table,
		      struct err *e)
{
	struct arena arena;

	arena_init(&arena, 256);
	const struct ddl_writer w = {.dialect = NATIVE_MARIADB,
				     .arena = &arena};
	const int rc = my_session_run(
		locker,
		writer_text(
			&w,
			"SET SESSION lock_wait_timeout = 1, wait_timeout = 10; "
			"LOCK TABLES %s READ",
			writer_path(&w, table)),
		e);

	arena_free(&arena);
	return rc;
}

/* Returns after the result of the first statement, while the rest is running.
 */
static int start_statement(struct my_session *s, const char *sql, struct err *e)
{
	struct sql request = {0};

	sql_add(&request, "%s; %s", s->ddl_guard ? s->ddl_guard : "DO 0", sql);
	const int rc = my_session_send(s, request.text, request.len, e);

	sql_free(&request);
	return rc;
}

static int finish_statement(struct my_session *s, struct err *e)
{
	int rc = 1;

	while (rc > 0) {
		MYSQL_RES *rows = NULL;

		rc = my_session_store(s, &rows, e);
		mysql_free_result(rows);
		rc = rc ? rc : my_session_next(s, e);
	}
	return rc;
}

/* 1: the session waits for a table, or its statement has failed. */
static int is_queued(struct my_session *locker, unsigned long thread_id,
		     struct err *e)
{
	uint64_t n = 0;
	const int rc = my_session_numberf(
		locker, &n, e,
		"SELECT COUNT(*) FROM information_schema.processlist "
		"WHERE id = %lu AND (command = 'Sleep' OR state LIKE 'Waiting for table%%')",
		thread_id);

	return rc ? rc : n > 0;
}

/* The statement's lock_wait_timeout ends it if it is never seen waiting. */
static void wait_until_queued(struct my_session *locker,
			      unsigned long thread_id)
{
	while (is_queued(locker, thread_id, NULL) == 0 &&
	       my_session_wait(locker, SWAP_POLL_MS, NULL) == 0)
		;
}

int my_swap_run(struct my_session *s, const struct my_options *options,
		const struct connector_statement *statement, struct err *e)
{
	const struct my_session_spec spec = {.options = options,
					     .name = "synod"};
	struct my_session locker = {0};
	int rc = my_session_open(&locker, &spec, e);

	rc = rc ? rc : lock_table(&locker, statement->table, e);
	rc = rc ? rc : my_session_run_ddl(s, statement->locked_sql, e);
	/* This fails if the lock has ended in the meantime. */
	rc = rc ? rc : my_session_run(&locker, "DO 0", e);
	rc = rc ? rc : start_statement(s, statement->sql, e);
	if (rc == 0)
		wait_until_queued(&locker, mysql_thread_id(s->conn));
	my_session_close(&locker);
	return rc ? rc : finish_statement(s, e);
}
