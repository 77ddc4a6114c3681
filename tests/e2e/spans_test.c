/* An initial load copies several key ranges and tables at the same time, while
 * an application writes and the tasks' nodes are killed. The foreign keys of
 * the target stay enabled. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/rng.h"
#include "tests/e2e/rig.h"

enum { CUSTOMERS = 20000, ORDERS = 70000, NOTES = 1500, NOTE_TABLES = 10 };

static const char schema_sql[] =
	"CREATE TABLE customer (id INT PRIMARY KEY, n INT NOT NULL, body TEXT);"
	"CREATE TABLE orders (id BIGINT PRIMARY KEY, customer INT NOT NULL "
	"REFERENCES customer, n INT NOT NULL, body TEXT UNIQUE)";

/* Every span of orders stops at some row until the gate is emptied. */
static const char gate_sql[] =
	"CREATE TABLE gate AS SELECT 1 AS closed;"
	"CREATE FUNCTION pass() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN "
	"WHILE EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.02); "
	"END LOOP; RETURN true; END $$;"
	"ALTER TABLE orders ADD CHECK (CASE WHEN id % 1000 = 0 THEN pass() "
	"ELSE true END)";

struct writer {
	pthread_t thread;
	const struct side *side;
	atomic_bool must_stop;
};

/* It avoids the rows at which the gate stops. */
static void write_once(struct side_link *link, struct rng *rng, unsigned n)
{
	const unsigned order = (unsigned)rng_below(rng, ORDERS) | 1;
	const unsigned customer = (unsigned)rng_below(rng, CUSTOMERS) + 1;

	switch (rng_below(rng, 5)) {
	case 0:
		link_mustf(link, "DELETE FROM orders WHERE id = %u", order);
		break;
	case 1:
		link_mustf(link,
			   "INSERT INTO customer VALUES (%u, 0, 'new'); INSERT "
			   "INTO orders VALUES (%u, %u, 0, NULL)",
			   CUSTOMERS + n, ORDERS + 2 * n + 1, CUSTOMERS + n);
		break;
	case 2:
		link_mustf(link, "UPDATE customer SET n = n + 1 WHERE id = %u",
			   customer);
		break;
	case 3:
		link_mustf(link, "UPDATE note_%u SET n = n + 1 WHERE id = %u",
			   n % NOTE_TABLES, order % NOTES);
		break;
	default:
		link_mustf(link, "UPDATE orders SET n = n + 1 WHERE id = %u",
			   order);
	}
}

static void *run_writer(void *arg)
{
	const struct timespec nap = {.tv_nsec = 3000000};
	struct writer *w = arg;
	struct side_link *link = link_dial(w->side);
	struct rng rng;

	rng_init(&rng, rig_seed());
	link_must(link, "SET synchronous_commit = off");
	for (unsigned n = 1; !atomic_load(&w->must_stop); n++) {
		write_once(link, &rng, n);
		nanosleep(&nap, NULL);
	}
	side_hang_up(link);
	return NULL;
}

static void create_tables(struct rig *r)
{
	rig_run_both(r, schema_sql);
	link_oncef(&r->a,
		   "INSERT INTO customer SELECT i, 0, repeat(md5(i::text), 7) "
		   "FROM generate_series(1, %d) i; INSERT INTO orders SELECT "
		   "i, i %% %d + 1, 0, repeat(md5(i::text), 7) FROM "
		   "generate_series(1, %d) i",
		   CUSTOMERS, CUSTOMERS, ORDERS);
	for (int i = 0; i < NOTE_TABLES; i++) {
		char sql[160];

		(void)snprintf(sql, sizeof sql,
			       "CREATE TABLE note_%d (id INT PRIMARY KEY, "
			       "customer INT REFERENCES customer, n INT, body "
			       "TEXT)",
			       i);
		rig_run_both(r, sql);
		link_oncef(&r->a,
			   "INSERT INTO note_%d SELECT i, i, 0, "
			   "repeat(md5(i::text), 7) FROM generate_series(1, "
			   "%d) i",
			   i, NOTES);
	}
}

/* Waits until two COPY statements that began after `since` stand at the gate,
 * and returns the server's time. */
static int64_t wait_for_two_copies(struct rig *r, int64_t since_us)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_link *link = link_dial(&r->b);

	while (link_numberf(link,
			    "SELECT count(*) FROM pg_stat_activity WHERE query "
			    "LIKE 'copy %%orders%%' AND wait_event = 'PgSleep' "
			    "AND query_start > to_timestamp(%lld / 1e6)",
			    (long long)since_us) < 2) {
		if (stage_now_ms() > until)
			stage_fail(&r->stage,
				   "no two spans are copied at once");
		stage_nap_ms(20);
	}
	const int64_t now_us = link_number(
		link, "SELECT (extract(epoch FROM now()) * 1e6)::bigint");

	side_hang_up(link);
	return now_us;
}

static void check_equal(struct rig *r)
{
	rig_wait_equal(r, "SELECT count(*), sum(hashtext(t::text)) FROM "
			  "customer t");
	rig_wait_equal(r, "SELECT count(*), sum(hashtext(t::text)) FROM "
			  "orders t");
	for (int i = 0; i < NOTE_TABLES; i++) {
		char sql[96];

		(void)snprintf(sql, sizeof sql,
			       "SELECT count(*), sum(hashtext(t::text)) FROM "
			       "note_%d t",
			       i);
		rig_wait_equal(r, sql);
	}
}

static void test_concurrent_spans_survive_writers_and_kills(void **state)
{
	struct rig r;
	struct writer writer = {.side = &r.a};

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	create_tables(&r);
	link_once(&r.b, gate_sql);
	assert_int_equal(
		pthread_create(&writer.thread, NULL, run_writer, &writer), 0);
	rig_define(&r, "    from: a\n    to: b\n    tables: [customer, orders, "
		       "'note_*']\n");
	const int64_t first_us = wait_for_two_copies(&r, 0);

	stage_restart_owner(&r.stage, "pair/b/apply");
	(void)wait_for_two_copies(&r, first_us);
	stage_restart_owner(&r.stage, "a/capture");
	link_once(&r.b, "DELETE FROM gate");
	stage_wait_running(&r.stage);
	atomic_store(&writer.must_stop, true);
	pthread_join(writer.thread, NULL);
	check_equal(&r);
	rig_finish(&r);
}

/* The spans of the tables after it are outstanding, and become void with it. */
static void test_refused_table_is_loaded_before_its_children(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	create_tables(&r);
	link_once(&r.b, "ALTER TABLE customer ALTER n TYPE BIGINT");
	rig_define(&r, "    from: a\n    to: b\n    tables: [customer, orders, "
		       "'note_*']\n");
	stage_wait_logged(&r.stage, "could not copy table public.customer");
	stage_wait_running(&r.stage);
	check_equal(&r);
	rig_finish(&r);
}

int main(void)
{
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_concurrent_spans_survive_writers_and_kills),
		cmocka_unit_test(
			test_refused_table_is_loaded_before_its_children),
	};

	return cmocka_run_group_tests_name("e2e.spans", tests, NULL, NULL);
}
