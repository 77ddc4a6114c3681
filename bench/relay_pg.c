/* PostgreSQL's own logical replication, and pglogical, as relays. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/relay_internal.h"

/* A server as it connects to itself, or as the other one connects to it. */
static void dsn_of(const struct relay *r, int side, bool is_local,
		   char text[256])
{
	const struct pg_server *s = r->spec.servers[side];

	snprintf(text, 256, "host=%s port=%u dbname=%s user=%s",
		 pg_server_host(s),
		 is_local ? pg_server_port(s) : r->ports[side],
		 r->spec.database, PG_SERVER_USER);
}

static int add_use(struct side_link *link, const char *workers,
		   struct relay_workers *out, struct err *e)
{
	struct side_rows rows;
	int rc = side_query(link, workers, &rows, e);

	for (size_t i = 0; rc == 0 && i < rows.n; i++) {
		const pid_t pid = (pid_t)strtol(rows.rows[i], NULL, 10);
		struct process_use use;

		if (process_use(pid, &use, NULL))
			continue;
		out->cpu_s += (double)use.cpu_us / 1e6;
		if (out->n < RELAY_WORKERS_MAX)
			out->pids[out->n++] = pid;
	}
	if (rc == 0)
		side_rows_free(&rows);
	return rc;
}

/* The other way round, too, where changes go both ways. */
static int workers_use(struct relay *r, struct relay_workers *out,
		       struct err *e)
{
	int rc = 0;

	*out = (struct relay_workers){0};
	for (int i = 0; i <= (int)r->spec.is_two_way && rc == 0; i++) {
		rc = add_use(r->links[i],
			     "SELECT active_pid FROM pg_replication_slots "
			     "WHERE active AND database = current_database()",
			     out, e);
		if (rc == 0)
			rc = add_use(
				r->links[1 - i],
				"SELECT pid FROM pg_stat_activity "
				"WHERE datname = current_database() AND "
				"(backend_type = 'logical replication worker' "
				"OR backend_type LIKE 'pglogical apply%')",
				out, e);
	}
	return rc;
}

static int measure_native(struct relay *r, struct err *e)
{
	return workers_use(r, &r->workers, e);
}

static bool has_worker(const struct relay_workers *workers, pid_t pid)
{
	for (unsigned i = 0; i < workers->n; i++)
		if (workers->pids[i] == pid)
			return true;
	return false;
}

/* The CPU time is unknown if a worker has exited, as it does after an error. */
static int use_of_native(struct relay *r, struct relay_use *out, struct err *e)
{
	struct relay_workers now;
	const int rc = workers_use(r, &now, e);

	out->cpu_s = now.cpu_s - r->workers.cpu_s;
	for (unsigned i = 0; i < r->workers.n; i++)
		if (!has_worker(&now, r->workers.pids[i]))
			out->cpu_s = NAN;
	return rc;
}

/* The statement is `before`, the table's name, and `after`. */
static int add_tables(struct relay *r, const char *before, const char *after,
		      struct err *e)
{
	char sql[256];

	snprintf(sql, sizeof(sql),
		 "DO $do$ BEGIN FOR i IN 1 .. %u LOOP EXECUTE $s$%sitem_$s$ || "
		 "i "
		 "|| $s$%s$s$; END LOOP; END $do$",
		 r->n_more_tables, before, after);
	return r->n_more_tables ? side_run(r->links[0], sql, e) : 0;
}

/* -- native ---------------------------------------------------------------- */
static int native_open(struct relay *r, struct err *e)
{
	if (r->spec.is_two_way)
		return err_set(e, ERR_INVALID,
			       "PostgreSQL 15 replicates applied changes back");
	int rc = side_run(r->links[0], "CREATE PUBLICATION p", e);

	return rc ? rc
		  : relay_run_on_tables(r, 0, "ALTER PUBLICATION p ADD TABLE ",
					"", e);
}

static void native_close(struct relay *r)
{
	side_run(r->links[1], "DROP SUBSCRIPTION IF EXISTS s", NULL);
}

static int native_begin(struct relay *r, struct err *e)
{
	char dsn[256], sql[512];

	int rc = add_tables(r, "ALTER PUBLICATION p ADD TABLE ", "", e);

	if (rc)
		return rc;
	/* Slots share a name space on a server. */
	dsn_of(r, 0, false, dsn);
	snprintf(sql, sizeof(sql),
		 "CREATE SUBSCRIPTION s CONNECTION '%s' PUBLICATION p "
		 "WITH (slot_name = 'native_%s')",
		 dsn, r->spec.database);
	return side_run(r->links[1], sql, e);
}

static int native_wait_loaded(struct relay *r, struct err *e)
{
	return relay_wait_zero(r->links[1],
			       "SELECT count(*) FROM pg_subscription_rel "
			       "WHERE srsubstate <> 'r'",
			       e);
}

const struct relay_calls relay_native = {native_open,    native_close,
					 native_begin,   native_wait_loaded,
					 measure_native, use_of_native};

/* -- pglogical ------------------------------------------------------------- */
#define ADD_TO_SET "SELECT pglogical.replication_set_add_table('default', '"

static int pglogical_open(struct relay *r, struct err *e)
{
	char dsn[256], sql[512];
	int rc = 0;

	for (int i = 0; i < 2 && rc == 0; i++) {
		dsn_of(r, i, true, dsn);
		snprintf(sql, sizeof(sql),
			 "CREATE EXTENSION pglogical;"
			 "SELECT pglogical.create_node('%s', '%s')",
			 r->sides[i].name, dsn);
		rc = side_run(r->links[i], sql, e);
		if (rc == 0)
			rc = relay_run_on_tables(r, i, ADD_TO_SET, "')", e);
	}
	return rc;
}

static void pglogical_close(struct relay *r)
{
	for (int i = 0; i < 2; i++)
		side_run(r->links[i],
			 "SELECT pglogical.drop_subscription('s', true)", NULL);
}

static int subscribe(struct relay *r, int from, bool is_copied, struct err *e)
{
	char dsn[256], sql[512];

	dsn_of(r, from, false, dsn);
	snprintf(sql, sizeof(sql),
		 "SELECT pglogical.create_subscription('s', '%s', "
		 "synchronize_data := %s, forward_origins := '{}')",
		 dsn, is_copied ? "true" : "false");
	return side_run(r->links[1 - from], sql, e);
}

static int pglogical_begin(struct relay *r, struct err *e)
{
	int rc = add_tables(r, ADD_TO_SET, "')", e);

	if (rc == 0)
		rc = subscribe(r, 0, true, e);
	return rc || !r->spec.is_two_way ? rc : subscribe(r, 1, false, e);
}

static int pglogical_wait_loaded(struct relay *r, struct err *e)
{
	return relay_wait_zero(r->links[1],
			       "SELECT count(*) FROM "
			       "pglogical.local_sync_status "
			       "WHERE sync_status <> 'r'",
			       e);
}

const struct relay_calls relay_pglogical = {
	pglogical_open,        pglogical_close, pglogical_begin,
	pglogical_wait_loaded, measure_native,  use_of_native};
