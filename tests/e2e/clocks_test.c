/* What clocks have to do with conflicts. Finding them: nothing; two servers are
 * twenty minutes apart and are written to at the same time, and the journal has
 * every pair that had not seen each other and no other. Deciding them: the
 * later write wins, also where many were made while nobody read them.
 *
 * SYNOD_WRITES=N: so many writes of all writers together. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/oracle.h"
#include "tests/e2e/rig.h"

enum {
	WRITERS = 4, /* half of them on each side */
	WRITES = 2400,
	OFF_S = 600,
	PER_SECOND = 400, /* a writer */
	NAP_MS = 20,
};

static const char ALL[] = "SELECT id,uid,saw,n,note FROM item ORDER BY id";

/* -- two servers ----------------------------------------------------------- */
/* Where the server may read it: it runs as another user. */
static void copy_shim(const char *to)
{
	char block[65536];
	int from_fd = open(CLOCK_SHIM, O_RDONLY | O_CLOEXEC);
	int to_fd = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0755);
	ssize_t n;

	assert_true(from_fd >= 0 && to_fd >= 0);
	while ((n = read(from_fd, block, sizeof block)) > 0)
		assert_int_equal(write(to_fd, block, (size_t)n), n);
	assert_int_equal(n, 0);
	assert_int_equal(fchmod(to_fd, 0755), 0);
	close(from_fd);
	close(to_fd);
}

/* Start it anew, with its clock so far off. */
static void set_clock(struct pg_server *s, int ahead_s)
{
	char path[512], text[32], now[PG_SERVER_TEXT_MAX];
	struct err e = {0};

	snprintf(path, sizeof path, "%s/clock_shim.so", pg_server_dir(s));
	snprintf(text, sizeof text, "%d", ahead_s);
	copy_shim(path);
	if (pg_server_stop(s, &e))
		fail_msg("%s", e.text);
	setenv("LD_PRELOAD", path, 1);
	setenv("SYNOD_CLOCK_S", text, 1);
	int rc = pg_server_start(s, &e);
	unsetenv("LD_PRELOAD");
	unsetenv("SYNOD_CLOCK_S");
	if (rc || pg_server_text(s, "postgres",
				 "SELECT extract(epoch FROM clock_timestamp())"
				 "::bigint",
				 now, &e))
		fail_msg("%s", e.text);
	long long off = strtoll(now, NULL, 10) - (long long)time(NULL);
	assert_in_range(off - ahead_s + 10, 0, 20);
}

/* -- writers --------------------------------------------------------------- */
/* Few enough that many writes meet, and that the journal holds them all. */
static unsigned keys_of(uint64_t n_writes)
{
	return n_writes > 20000 ? 150 : 24;
}

static void write_all(struct rig *r, struct load **list, uint64_t n_writes)
{
	const struct side *const sides[] = {&r->a, &r->b};
	const struct load_spec spec = {.table = "item",
				       .kind = LOAD_REGISTER,
				       .n_keys = keys_of(n_writes),
				       .per_second = PER_SECOND,
				       .seed = rig_seed()};

	load_run(sides, 2, spec, n_writes / WRITERS, list);
}

static void test_conflicts_are_found_without_clocks(void **state)
{
	const uint64_t n_writes =
		(uint64_t)stage_setting("SYNOD_WRITES", WRITES);
	struct load *list[WRITERS];
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	set_clock(r.servers[0], OFF_S);
	set_clock(r.servers[1], -OFF_S);
	rig_create_table(&r, "item");
	load_put_rows(&r.a, keys_of(n_writes));
	load_put_rows(&r.b, keys_of(n_writes));
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n"
		     "    conflicts: { default: { prefer: b }, merge: "
		     "rows }\n");
	write_all(&r, list, n_writes);
	rig_end_equal(&r, ALL);
	rig_check(&r);
	const struct oracle_case c = {.end = &r.a,
				      .table = "item",
				      .writers = list,
				      .n_writers = WRITERS,
				      .prefer = "b",
				      .has_no_clocks = true};
	assert_true(oracle_check(&r.stage, &c) > 0);
	load_free(list, WRITERS);
	rig_close(&r);
}

/* -- what was written while nobody read ------------------------------------ */
/* SQLite does not tell where a transaction ends: all that one connection wrote
 * meanwhile is one to us. */
static void test_an_older_write_loses_behind_an_outage(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT);"
			 "INSERT INTO t VALUES (1, 'first'), (2, 'first')");
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n"
		     "    conflicts: { merge: rows }\n");
	stage_kill_all(&r.stage);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	/* Times that differ: its clock counts milliseconds. */
	link_must(a, "UPDATE t SET v = 'older' WHERE id = 1");
	stage_nap_ms(NAP_MS);
	link_must(b, "UPDATE t SET v = 'newer'");
	stage_nap_ms(NAP_MS);
	link_must(a, "UPDATE t SET v = 'newest' WHERE id = 2");
	side_hang_up(a);
	side_hang_up(b);
	stage_start_all(&r.stage);
	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM t WHERE v = 'newest'", 1);
	rig_wait_equal(&r, "SELECT id, v FROM t");
	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM t WHERE (id, v) IN (VALUES (1, "
			 "'newer'), (2, 'newest'))",
			 2);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_conflicts_are_found_without_clocks),
		cmocka_unit_test(test_an_older_write_loses_behind_an_outage),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.clocks", tests, NULL, NULL);
}
