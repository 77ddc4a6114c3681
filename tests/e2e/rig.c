#include "tests/e2e/rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/rng.h"
#include "bench/my_server.h"
#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"

uint64_t rig_seed(void)
{
	static uint64_t seed;
	const char *text = getenv("SYNOD_SEED");

	if (seed == 0 && text)
		seed = strtoull(text, NULL, 10);
	if (seed == 0) {
		rng_entropy(&seed, sizeof(seed));
		seed = seed % 1000000 + 1;
		print_message("SYNOD_SEED=%llu\n", (unsigned long long)seed);
	}
	return seed;
}

/* The role that Synod and the application use is a plain one: it may log in,
 * replicate, and owns its database. */
static void open_postgres(struct rig *r, int which, const char *name)
{
	struct side *s = which ? &r->b : &r->a;
	struct err e = {0};

	/* Writers with many rows in a transaction lock each other out. */
	if (pg_server_open(&r->servers[which], "deadlock_timeout = 50ms", &e) ||
	    pg_server_run(r->servers[which], "postgres",
			  "CREATE ROLE synod LOGIN REPLICATION", &e) ||
	    pg_server_run(r->servers[which], "postgres",
			  "CREATE DATABASE app OWNER synod", &e) ||
	    pg_server_run(r->servers[which], "app",
			  "ALTER SCHEMA public OWNER TO synod", &e))
		fail_msg("%s", e.text);
	struct side_server server = {
		.host = pg_server_host(r->servers[which]),
		.port = pg_server_port(r->servers[which]),
		.user = "synod",
	};
	side_postgres(s, name, "app", &server);
}

/* Of what it needs and no more: docs/internals/databases.md. */
static void open_mariadb(struct rig *r, int which, const char *name)
{
	struct side *s = which ? &r->b : &r->a;
	struct err e = {0};

	if (my_server_open(&r->my_servers[which], NULL, &e) ||
	    my_server_run(r->my_servers[which], NULL,
			  "CREATE DATABASE app CHARACTER SET utf8mb4; CREATE "
			  "USER synod@'%'; GRANT ALL ON app.* TO synod@'%'; "
			  "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* "
			  "TO synod@'%'",
			  &e))
		fail_msg("%s", e.text);
	struct side_server server = {
		.host = my_server_host(r->my_servers[which]),
		.port = my_server_port(r->my_servers[which]),
		.user = "synod",
		.is_mysql = my_server_is_mysql(),
	};
	side_mariadb(s, name, "app", &server);
}

static void open_side(struct rig *r, int which, enum side_kind kind)
{
	const char *name = which ? "b" : "a";

	if (kind == SIDE_POSTGRES)
		open_postgres(r, which, name);
	else if (kind == SIDE_MARIADB)
		open_mariadb(r, which, name);
	else
		side_sqlite(which ? &r->b : &r->a, name, r->dir);
}

void rig_open(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open_with(r, a, b, NULL);
}

static void open_sides(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_seed();
	snprintf(r->dir, sizeof(r->dir), "%s", fleet_dir(r->stage.fleet));
	open_side(r, 0, a);
	open_side(r, 1, b);
}

void rig_open_with(struct rig *r, enum side_kind a, enum side_kind b,
		   const char *node_lines)
{
	*r = (struct rig){0};
	stage_open_with(&r->stage, node_lines);
	open_sides(r, a, b);
}

void rig_open_program(struct rig *r, enum side_kind a, enum side_kind b,
		      const char *synodd)
{
	*r = (struct rig){0};
	stage_open_program(&r->stage, synodd);
	open_sides(r, a, b);
}

void rig_close(struct rig *r)
{
	stage_close(&r->stage);
	pg_server_close(r->servers[0]);
	pg_server_close(r->servers[1]);
	my_server_close(r->my_servers[0]);
	my_server_close(r->my_servers[1]);
	*r = (struct rig){0};
}

void rig_finish(struct rig *r)
{
	rig_check(r);
	rig_close(r);
}

void rig_run_both(struct rig *r, const char *sql)
{
	link_once(&r->a, sql);
	link_once(&r->b, sql);
}

void rig_create_table(struct rig *r, const char *table)
{
	load_create_table(&r->a, table);
	load_create_table(&r->b, table);
}

void rig_start_appending(struct rig *r, unsigned per_second,
			 struct load *writers[2])
{
	for (unsigned i = 0; i < 2; i++)
		writers[i] = load_start(&(struct load_spec){
			.side = i ? &r->b : &r->a,
			.table = "item",
			.kind = LOAD_APPEND,
			.prefix = i ? "b-" : "a-",
			.first_key = i ? RIG_FIRST_B : 0,
			.per_second = per_second,
			.seed = rig_seed() + i,
		});
}

void rig_write_apart(struct rig *r, const char *at_a, const char *at_b)
{
	acts_pause(&r->stage, "pair", "", true);
	link_once(&r->a, at_a);
	link_once(&r->b, at_b);
	acts_pause(&r->stage, "pair", "", false);
}

void rig_run_as_admin(struct rig *r, int which, const char *sql)
{
	struct err e = {0};

	if (r->servers[which]
		    ? pg_server_run(r->servers[which], "app", sql, &e)
		    : my_server_run(r->my_servers[which], "app", sql, &e))
		stage_fail(&r->stage, "%s", e.text);
}

void rig_stop_postgres(struct rig *r, int which)
{
	struct err e = {0};

	if (pg_server_stop(r->servers[which], &e))
		stage_fail(&r->stage, "%s", e.text);
}

void rig_start_postgres(struct rig *r, int which)
{
	struct err e = {0};

	if (pg_server_start(r->servers[which], &e))
		stage_fail(&r->stage, "%s", e.text);
}

void rig_define(struct rig *r, const char *lines)
{
	stage_define_pair(&r->stage, &r->a, &r->b, lines);
}

void rig_sync(struct rig *r, const char *lines)
{
	rig_define(r, lines);
	stage_wait_running(&r->stage);
}

void rig_wait_equal(struct rig *r, const char *sql)
{
	stage_wait_equal(&r->stage, &r->a, &r->b, sql);
}

enum { SETTLE_KEY = 2000000000, SETTLE_ROUNDS = 2, SETTLE_SIDES_MAX = 3 };

static void wait_row(struct rig *r, struct side_link *link, int id)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while (!link_numberf(link, "SELECT count(*) FROM item WHERE id = %d",
			     id))
		stage_nap_until(&r->stage, until, "row %d does not arrive", id);
}

void rig_settle_sides(struct rig *r, const struct side *const *sides, int n)
{
	struct side_link *links[SETTLE_SIDES_MAX];

	assert_in_range(n, 2, SETTLE_SIDES_MAX);
	for (int i = 0; i < n; i++)
		links[i] = link_dial(sides[i]);
	for (int k = 0; k < SETTLE_ROUNDS; k++, r->n_settled += n) {
		const int first = SETTLE_KEY + r->n_settled;

		for (int i = 0; i < n; i++)
			link_mustf(links[i],
				   "INSERT INTO item (id,uid,n) VALUES "
				   "(%d,'settle%d',0)",
				   first + i, r->n_settled + i);
		for (int i = 0; i < n * n; i++)
			wait_row(r, links[i / n], first + i % n);
	}
	for (int i = 0; i < n; i++)
		side_hang_up(links[i]);
}

void rig_settle(struct rig *r)
{
	rig_settle_sides(r, (const struct side *[]){&r->a, &r->b}, 2);
}

/* More threads that want to run than four for each processor: the test has
 * about that many itself, and most of them sleep. */
static bool is_machine_busy(void)
{
	double load = 0;

	return getloadavg(&load, 1) == 1 &&
	       load > 4 * (double)sysconf(_SC_NPROCESSORS_ONLN);
}

void rig_end_equal(struct rig *r, const char *sql)
{
	int64_t begin_ms = stage_now_ms();

	rig_settle(r);
	rig_wait_equal(r, sql);
	int64_t took_ms = stage_now_ms() - begin_ms;
	print_message("equal %lld ms after the last write\n",
		      (long long)took_ms);
	if (took_ms > RIG_EQUAL_MS && !is_machine_busy())
		stage_fail(&r->stage, "equal only after %lld ms",
			   (long long)took_ms);
}

void rig_check(struct rig *r)
{
	uint64_t index, digest;
	struct err e = {0};

	if (fleet_check_alive(r->stage.fleet, &e) ||
	    fleet_wait_equal(r->stage.fleet, STAGE_WAIT_MS, &index, &digest,
			     &e))
		stage_fail(&r->stage, "%s", e.text);
	Synod__Admin__Response *answer = acts_letters(&r->stage);
	if (answer->letters->n_letters)
		stage_fail(&r->stage, "dead letter: %s of %s: %s",
			   answer->letters->letters[0]->key,
			   answer->letters->letters[0]->connection,
			   answer->letters->letters[0]->text);
	answer_free(answer);
}
