/* synod-bench catchup: two targets miss the same changes. One catches up in
 * order and the other by net batches, one after the other. Each has a cluster
 * of its own, so both read an equal change log. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "bench/figures.h"
#include "bench/relay.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/work.h"

enum { IN_ORDER, BY_BATCHES, WAYS, SQL_MAX = 1024 };

static const struct {
	const char *database, *settings;
} ways[WAYS] = {
	[IN_ORDER] = {"ordered", ""},
	[BY_BATCHES] = {"batches",
			"    breaker: { fallback: { behind: 1s } }\n"},
};

static const char schema[] =
	"CREATE TABLE customer (id bigint PRIMARY KEY, "
	"email varchar(60) NOT NULL UNIQUE, name varchar(40) NOT NULL, "
	"balance numeric(12,2) NOT NULL, updated timestamptz NOT NULL); "
	"CREATE TABLE invoice (id bigint PRIMARY KEY, "
	"customer_id bigint NOT NULL REFERENCES customer ON DELETE CASCADE, "
	"number bigint NOT NULL UNIQUE, amount numeric(12,2) NOT NULL, "
	"note varchar(80) NOT NULL, updated timestamptz NOT NULL); "
	"CREATE INDEX ON invoice (customer_id)";

static const char fill[] =
	"CREATE PROCEDURE fill(c int, n int) LANGUAGE sql AS $$ "
	"INSERT INTO customer "
	"SELECT i, i || '@example.com', 'customer ' || i, 0, now() "
	"FROM generate_series(1, c) AS i; "
	"INSERT INTO invoice "
	"SELECT i, 1 + i % c, i, 0, md5(i::text), now() "
	"FROM generate_series(1, n) AS i $$";

/* Ten changes a transaction. Of every 200 changes, three swap the numbers of
 * two invoices, two replace an invoice by one with the same number, one changes
 * an email address, and eight move an invoice to another customer. */
/* clang-format off */
static const char churn[] =
	"CREATE PROCEDURE churn(total bigint, c int, n int) LANGUAGE plpgsql AS $$ "
	"DECLARE ids bigint[] := array(SELECT generate_series(1, n)); "
	"i bigint := 0; "
	"a int; "
	"b int; "
	"x bigint; "
	"y bigint; "
	"BEGIN "
		"PERFORM setseed(0.46); "
		"WHILE i < total LOOP "
			"a := 1 + floor(random() * n); "
			"b := 1 + floor(random() * c); "
			"IF i % 200 = 0 THEN "
				"UPDATE invoice SET number = -number WHERE id = ids[a] "
					"RETURNING -number INTO x; "
				"SELECT number INTO y FROM invoice WHERE id = ids[1 + a % n]; "
				"UPDATE invoice SET number = x WHERE id = ids[1 + a % n]; "
				"UPDATE invoice SET number = y WHERE id = ids[a]; "
				"i := i + 2; "
			"ELSIF i % 200 = 50 THEN "
				"DELETE FROM invoice WHERE id = ids[a] RETURNING number INTO x; "
				"ids[a] := n + i; "
				"INSERT INTO invoice VALUES (ids[a], b, x, 0, 'new', now()); "
				"i := i + 1; "
			"ELSIF i % 200 = 100 THEN "
				"UPDATE customer SET email = i || '@example.org' WHERE id = b; "
			"ELSIF i % 25 = 7 THEN "
				"UPDATE invoice SET customer_id = b WHERE id = ids[a]; "
			"ELSIF i % 10 = 9 THEN "
				"UPDATE customer SET balance = balance + 1, updated = now() "
					"WHERE id = b; "
			"ELSE "
				"UPDATE invoice SET amount = amount + 1, note = md5(i::text), "
					"updated = now() "
					"WHERE id = ids[a]; "
			"END IF; "
			"i := i + 1; "
			"IF i % 10 = 0 THEN "
				"COMMIT; "
			"END IF; "
		"END LOOP; "
	"END $$";
/* clang-format on */

static const char checksum[] =
	"SELECT (SELECT count(*) || ' ' || sum(('x' || left(md5(t::text), "
	"15))::bit(60)::bigint) FROM customer AS t), (SELECT count(*) || ' ' "
	"|| sum(('x' || left(md5(t::text), 15))::bit(60)::bigint) FROM invoice "
	"AS t)";

struct target {
	struct side side;
	struct side_link *link;
	struct fleet *fleet;
	double took_s;
};

struct catchup {
	const struct args *args;
	struct pg_server *from, *to;
	struct side source;
	struct side_link *link;
	struct target targets[WAYS];
};

/* -- setting up ------------------------------------------------------------ */
static int open_database(struct pg_server *server, const char *name,
			 struct side *side, struct side_link **link,
			 struct err *e)
{
	char sql[SQL_MAX];

	(void)snprintf(sql, sizeof sql, "CREATE DATABASE %s", name);
	side_postgres(side, name, name,
		      &(struct side_server){.host = pg_server_host(server),
					    .port = pg_server_port(server),
					    .user = PG_SERVER_USER});
	if (pg_server_run(server, "postgres", sql, e) ||
	    side_open(side, link, e))
		return e->code;
	return side_run(*link, schema, e);
}

/* A tenth of the rows are customers. `first` are the other arguments. */
static int call(struct catchup *c, const char *procedure, const char *first,
		struct err *e)
{
	const uint64_t n_customers = c->args->n_rows / 10;
	char sql[SQL_MAX];

	(void)snprintf(sql, sizeof sql, "CALL %s(%s%" PRIu64 ", %" PRIu64 ")",
		       procedure, first, n_customers,
		       c->args->n_rows - n_customers);
	return side_run(c->link, sql, e);
}

static int open_source(struct catchup *c, struct err *e)
{
	if (pg_server_open(&c->from, NULL, e) ||
	    pg_server_open(&c->to, NULL, e) ||
	    open_database(c->from, "source", &c->source, &c->link, e) ||
	    side_run(c->link, "SET synchronous_commit = off", e) ||
	    side_run(c->link, fill, e) || side_run(c->link, churn, e) ||
	    call(c, "fill", "", e))
		return e->code;
	return side_run(c->link, "ANALYZE", e);
}

/* Loaded, and then paused. */
static int open_target(struct catchup *c, size_t way, struct err *e)
{
	const struct fleet_config cfg = {.synodd = c->args->synodd,
					 .n_nodes = RELAY_NODES,
					 .keep_files = c->args->keep_files};
	struct target *t = &c->targets[way];
	char text[4096], missing[SQL_MAX];
	unsigned leader;

	if (open_database(c->to, ways[way].database, &t->side, &t->link, e))
		return e->code;
	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n%s%ssyncs:\n  copy:\n"
		       "    from: source\n    to: %s\n    reconcile: off\n"
		       "    tables: [public.customer, public.invoice]\n%s",
		       c->source.yaml, t->side.yaml, ways[way].database,
		       ways[way].settings);
	(void)snprintf(missing, sizeof missing,
		       "SELECT %" PRIu64 " - (SELECT count(*) FROM customer) - "
		       "(SELECT count(*) FROM invoice)",
		       c->args->n_rows);
	if (fleet_open(&t->fleet, &cfg, e) || fleet_start_all(t->fleet, e) ||
	    fleet_wait_ready(t->fleet, FLEET_START_MS, &leader, e) ||
	    work_define(t->fleet, text, e) ||
	    work_wait_running_for(t->fleet, RELAY_WAIT_MS, e) ||
	    relay_wait_zero(t->link, missing, e) ||
	    side_run(t->link, "VACUUM ANALYZE", e))
		return e->code;
	return work_pause(t->fleet, "copy", true, e);
}

/* The customer with ID 0 comes last. Returns when both clusters have confirmed
 * it to the source, and the backlog is older than `behind`. */
static int write_backlog(struct catchup *c, struct err *e)
{
	char total[32], uncaptured[SQL_MAX];
	int64_t lsn = 0;

	(void)snprintf(total, sizeof total, "%" PRIu64 ", ",
		       c->args->n_changes);
	if (call(c, "churn", total, e) ||
	    side_run(c->link, "SET synchronous_commit = on", e) ||
	    side_number(c->link,
			"INSERT INTO customer VALUES (0, '', '', 0, now()) "
			"RETURNING pg_current_wal_insert_lsn() - '0/0'",
			&lsn, e))
		return e->code;
	(void)snprintf(uncaptured, sizeof uncaptured,
		       "SELECT count(*) FROM pg_replication_slots "
		       "WHERE confirmed_flush_lsn - '0/0' <= %" PRId64,
		       lsn);
	if (relay_wait_zero(c->link, uncaptured, e) ||
	    side_run(c->link, "VACUUM", e) ||
	    side_run(c->link, "CHECKPOINT", e))
		return e->code;
	return side_run(c->link, "SELECT pg_sleep(1)", e);
}

/* -- measuring ------------------------------------------------------------- */
static int check_equal(struct catchup *c, struct target *t, struct err *e)
{
	struct side_rows a = {0}, b = {0};
	int rc = side_query(c->link, checksum, &a, e);

	if (rc == 0)
		rc = side_query(t->link, checksum, &b, e);
	if (rc == 0 && strcmp(a.rows[0], b.rows[0]) != 0)
		rc = err_set(e, ERR_CORRUPT,
			     "database %s differs from the source: %s and %s",
			     t->side.name, b.rows[0], a.rows[0]);
	side_rows_free(&a);
	side_rows_free(&b);
	return rc;
}

/* Neither target pays for a checkpoint or a vacuum of the other. */
static int measure(struct catchup *c, struct target *t, struct err *e)
{
	const struct clock clock = clock_system();

	if (side_run(t->link, "CHECKPOINT", e))
		return e->code;
	const int64_t start_us = clock_mono_us(&clock);

	if (work_pause(t->fleet, "copy", false, e) ||
	    relay_wait_zero(t->link,
			    "SELECT 1 - count(*) FROM customer WHERE id = 0",
			    e))
		return e->code;
	t->took_s = (double)(clock_mono_us(&clock) - start_us) / 1e6;
	if (fleet_check_alive(t->fleet, e) || check_equal(c, t, e))
		return e->code;
	return side_run(t->link, "VACUUM ANALYZE", e);
}

static void print_result(const struct catchup *c)
{
	const struct args *a = c->args;
	const double ordered_s = c->targets[IN_ORDER].took_s,
		     batches_s = c->targets[BY_BATCHES].took_s;

	(void)fprintf(a->is_json ? stderr : stdout,
		      "in order        %8.2f s\nby net batches  %8.2f s\n"
		      "%.1f times as fast; both targets equal the source\n",
		      ordered_s, batches_s, ordered_s / batches_s);
	if (!a->is_json)
		return;
	json_t *cases = json_pack(
		"[{s:s, s:I, s:I, s:{s:o, s:o, s:o}}]", "scenario", "catchup",
		"changes", (json_int_t)a->n_changes, "rows",
		(json_int_t)a->n_rows, "synod", "in_order_s",
		result_value(ordered_s), "batches_s", result_value(batches_s),
		"speedup", result_value(ordered_s / batches_s));

	json_print_line(result_json(
		a, 1, "fsync in both servers and in the nodes", cases));
	json_decref(cases);
}

int run_catchup(const struct args *a)
{
	struct catchup c = {.args = a};
	struct err e = {0};

	(void)fprintf(stderr,
		      "catchup: %" PRIu64 " changes of %" PRIu64 " rows\n",
		      a->n_changes, a->n_rows);
	const bool has_failed =
		open_source(&c, &e) || open_target(&c, IN_ORDER, &e) ||
		open_target(&c, BY_BATCHES, &e) || write_backlog(&c, &e) ||
		measure(&c, &c.targets[IN_ORDER], &e) ||
		measure(&c, &c.targets[BY_BATCHES], &e);

	for (size_t i = 0; i < WAYS; i++) {
		fleet_close(c.targets[i].fleet);
		side_hang_up(c.targets[i].link);
	}
	side_hang_up(c.link);
	pg_server_close(c.from);
	pg_server_close(c.to);
	if (has_failed)
		return run_error(&e);
	print_result(&c);
	return RUN_OK;
}
