#include "bench/workload.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

enum { SCRIPT_MAX = 1024 };

static const char pick_script[] =
	"CREATE FUNCTION pick(n bigint, side integer, n_sides integer) "
	"RETURNS bigint LANGUAGE sql AS $$ "
	"SELECT side * (n / n_sides) + 1 + floor(random() * (n / n_sides))::bigint $$";

const struct workload *workload_find(const char *name)
{
	static const struct workload *const all[] = {
		&workload_forum, &workload_pgbench,  &workload_shop,
		&workload_tpcc,  &workload_sysbench, NULL};

	for (const struct workload *const *w = all; *w; w++)
		if (strcmp((*w)->name, name) == 0)
			return *w;
	return NULL;
}

static bool is_mariadb(const struct workload_site *s)
{
	return s->workload->kind == SIDE_MARIADB;
}

/* -- setup ----------------------------------------------------------------- */
static int seed_session(const struct workload_site *s, struct err *e)
{
	char sql[WORKLOAD_SQL_MAX];

	if (is_mariadb(s))
		snprintf(sql, sizeof sql,
			 "SET rand_seed1 = %u, rand_seed2 = 271828182",
			 314159265 * (s->side + 1));
	else
		snprintf(sql, sizeof sql, "SELECT setseed(0.%u)", s->side + 1);
	return side_run(s->link, sql, e);
}

int workload_create(const struct workload_site *s, struct err *e)
{
	const struct workload *w = s->workload;
	/* Without the default, Synod looks for a sequence table in MariaDB, and
	 * the failed queries would count as errors of the workload. */
	int rc = side_run(s->link,
			  "CREATE TABLE " WORKLOAD_MARKS
			  " (id bigint DEFAULT 0 PRIMARY KEY)",
			  e);

	if (rc == 0 && !is_mariadb(s))
		rc = side_run(s->link, pick_script, e);
	for (const char *const *sql = w->scripts; *sql && rc == 0; sql++)
		rc = side_run(s->link, *sql, e);
	if (rc == 0 && s->n_sides > 1 && w->two_way_script)
		rc = side_run(s->link, w->two_way_script, e);
	return rc ? rc : seed_session(s, e);
}

int workload_fill(const struct workload_site *s, struct err *e)
{
	char sql[WORKLOAD_SQL_MAX];

	snprintf(sql, sizeof sql, "CALL fill(%" PRIu64 ")", s->n_rows);
	const int rc = side_run(s->link, sql, e);

	return rc ? rc : workload_analyze(s, e);
}

/* An empty table is left out. Autovacuum is off, so plans that assume that it
 * is empty would stay while it grows. InnoDB updates its own statistics. */
int workload_analyze(const struct workload_site *s, struct err *e)
{
	char sql[WORKLOAD_SQL_MAX];
	int rc = 0;

	if (is_mariadb(s))
		return 0;
	for (const char *const *t = s->workload->tables; *t && rc == 0; t++) {
		int64_t has_rows = 0;

		snprintf(sql, sizeof sql,
			 "SELECT count(*) FROM (SELECT FROM %s LIMIT 1) t", *t);
		rc = side_number(s->link, sql, &has_rows, e);
		snprintf(sql, sizeof sql, "VACUUM ANALYZE %s", *t);
		if (rc == 0 && has_rows)
			rc = side_run(s->link, sql, e);
	}
	return rc;
}

/* -- transactions ---------------------------------------------------------- */
/* The routines keep their plans while the tables grow, so they must use indexes
 * from the start. */
static int write_postgres(const struct workload_site *s, uint64_t n_changes,
			  int64_t *n_written, struct err *e)
{
	char sql[SCRIPT_MAX];
	int rc = side_run(
		s->link,
		"SET synchronous_commit = off; SET enable_seqscan = off", e);

	snprintf(sql, sizeof sql,
		 "DO $$ DECLARE n bigint := 0; BEGIN WHILE n < %" PRIu64
		 " LOOP n := n + transact(%" PRIu64 ", %u, %u); COMMIT; "
		 "END LOOP; PERFORM set_config('bench.n_changes', n::text, "
		 "false); END $$",
		 n_changes, s->n_rows, s->side, s->n_sides);
	if (rc == 0)
		rc = side_run(s->link, sql, e);
	return rc ? rc
		  : side_number(s->link,
				"RESET synchronous_commit; "
				"RESET enable_seqscan; "
				"SELECT current_setting('bench.n_changes')",
				n_written, e);
}

/* Durability is a global setting here. With two sides, the server is also a
 * target and has to stay durable. */
static int write_mariadb(const struct workload_site *s, uint64_t n_changes,
			 int64_t *n_written, struct err *e)
{
	char sql[SCRIPT_MAX];

	/* clang-format off */
	snprintf(sql, sizeof sql,
		"SET GLOBAL sync_binlog = %d, innodb_flush_log_at_trx_commit = %d; "
		"BEGIN NOT ATOMIC "
			"SET @n = 0; "
			"WHILE @n < %" PRIu64 " DO "
				"START TRANSACTION; CALL transact(%" PRIu64 ", %u, %u); COMMIT; "
				"SET @n = @n + @n_changes; "
			"END WHILE; "
		"END; "
		"SET GLOBAL sync_binlog = 1, innodb_flush_log_at_trx_commit = 1; "
		"SELECT @n",
		s->n_sides > 1, s->n_sides > 1, n_changes, s->n_rows, s->side,
		s->n_sides);
	/* clang-format on */
	return side_number(s->link, sql, n_written, e);
}

int workload_write(const struct workload_site *s, uint64_t n_changes,
		   uint64_t *n_written, struct err *e)
{
	int64_t n = 0;
	const int rc = is_mariadb(s) ? write_mariadb(s, n_changes, &n, e)
				     : write_postgres(s, n_changes, &n, e);

	if (rc == 0)
		*n_written = (uint64_t)n;
	return rc;
}

void workload_marked_sql(const struct workload_site *s,
			 char before[WORKLOAD_SQL_MAX], const char **after)
{
	snprintf(before, WORKLOAD_SQL_MAX,
		 "BEGIN; %s transact(%" PRIu64 ", %u, %u); "
		 "INSERT INTO " WORKLOAD_MARKS " VALUES (",
		 is_mariadb(s) ? "CALL" : "SELECT", s->n_rows, s->side,
		 s->n_sides);
	*after = "); COMMIT";
}

/* -- rejected rows --------------------------------------------------------- */
static void format_rejected(const struct workload *w, uint64_t every,
			    char condition[WORKLOAD_SQL_MAX])
{
	CHECK(w->rejects.table);
	CHECK(every >= w->rejects.changes_per_row);
	snprintf(condition, WORKLOAD_SQL_MAX,
		 "(%s AND hashint8(id) %% %" PRIu64 " = 0)", w->rejects.is_new,
		 every / w->rejects.changes_per_row);
}

int workload_reject(const struct workload_site *target, uint64_t every,
		    struct err *e)
{
	char condition[WORKLOAD_SQL_MAX], sql[SCRIPT_MAX];

	format_rejected(target->workload, every, condition);
	snprintf(sql, sizeof sql, "ALTER TABLE %s ADD CHECK (NOT %s)",
		 target->workload->rejects.table, condition);
	return side_run(target->link, sql, e);
}

int workload_count_rejected(const struct workload_site *source, uint64_t every,
			    int64_t *out, struct err *e)
{
	char condition[WORKLOAD_SQL_MAX], sql[SCRIPT_MAX];

	format_rejected(source->workload, every, condition);
	snprintf(sql, sizeof sql, "SELECT count(*) FROM %s WHERE %s",
		 source->workload->rejects.table, condition);
	return side_number(source->link, sql, out, e);
}

/* -- comparison ------------------------------------------------------------ */
static int read_digest(const struct workload_site *s, const char *table,
		       const char *left_out, struct side_rows *out,
		       struct err *e)
{
	char sql[SCRIPT_MAX];

	if (is_mariadb(s))
		snprintf(sql, sizeof sql, "CHECKSUM TABLE %s EXTENDED", table);
	else
		snprintf(sql, sizeof sql,
			 "SELECT count(*), sum(hashtextextended(t::text, 0)) "
			 "FROM %s t WHERE NOT %s",
			 table, left_out);
	return side_query(s->link, sql, out, e);
}

static int compare_table(const struct workload_site *source,
			 struct side_link *link, const char *table,
			 const char *left_out, struct err *e)
{
	const struct workload_site target = {.workload = source->workload,
					     .link = link};
	struct side_rows want = {0}, have = {0};
	int rc = read_digest(source, table, left_out, &want, e);

	if (rc == 0)
		rc = read_digest(&target, table, "false", &have, e);
	if (rc == 0 && strcmp(want.rows[0], have.rows[0]) != 0)
		rc = err_set(
			e, ERR_CORRUPT,
			"table %s differs: its digest is %s in the source and %s in the target",
			table, want.rows[0], have.rows[0]);
	side_rows_free(&want);
	side_rows_free(&have);
	return rc;
}

int workload_compare(const struct workload_site *source,
		     struct side_link *target, uint64_t reject_every,
		     struct err *e)
{
	const struct workload *w = source->workload;
	int rc = 0;

	for (const char *const *t = w->tables; *t && rc == 0; t++) {
		char left_out[WORKLOAD_SQL_MAX] = "false";

		if (reject_every && strcmp(*t, w->rejects.table) == 0)
			format_rejected(w, reject_every, left_out);
		rc = compare_table(source, target, *t, left_out, e);
	}
	return rc;
}
