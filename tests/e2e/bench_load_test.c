/* synod-bench load against a cluster that is not its own: what it wrote is gone
 * afterwards, also when a person ends it, and what others wrote is not touched.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "bench/pg_server.h"
#include "tests/e2e/rig.h"

enum { END_MS = 60000 };

static struct rig rig;
static char log_path[FLEET_PATH_MAX + 16];

static int set_up(void **state)
{
	rig_open(&rig, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&rig, "CREATE TABLE scratch (id bigint PRIMARY KEY)");
	rig_sync(&rig, "    between: [a, b]\n    tables: [scratch]\n");
	snprintf(log_path, sizeof(log_path), "%s/bench.log", rig.dir);
	return 0;
}

static int tear_down(void **state)
{
	rig_close(&rig);
	return 0;
}

static struct process start(const char *seconds)
{
	char places[2][64];
	struct process p;
	struct err e = {0};

	for (int i = 0; i < 2; i++)
		snprintf(places[i], sizeof(places[i]), "%s:%u/app/synod",
			 pg_server_host(rig.servers[i]),
			 pg_server_port(rig.servers[i]));
	const char *const argv[] = {SYNOD_BENCH,  "load",
				    "--endpoint", fleet_url(rig.stage.fleet, 0),
				    "--sync",     "pair",
				    "--rate",     "100",
				    "--seconds",  seconds,
				    "--postgres", places[0],
				    "--postgres", places[1],
				    NULL};
	const struct process_spec plan = {.argv = argv, .log_path = log_path};
	if (process_start(&p, &plan, &e))
		fail_msg("%s", e.text);
	return p;
}

static int end_of(struct process *p)
{
	int status = -1;

	if (process_wait(p, END_MS, &status)) {
		process_kill(p);
		fail_msg("it does not end; see %s", log_path);
	}
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int64_t count(const struct side *s)
{
	return link_number_once(s, "SELECT count(*) FROM public.scratch");
}

static void test_a_load_takes_its_rows_away(void **state)
{
	struct process p = start("0.5");

	assert_int_equal(end_of(&p), 0);
	assert_int_equal(count(&rig.a), 0);
	assert_int_equal(count(&rig.b), 0);
}

static void test_a_load_that_is_interrupted_does_so_too(void **state)
{
	struct process p = start("600");

	for (int i = 0; count(&rig.b) < 10; i++) {
		if (i > STAGE_WAIT_MS / 10)
			stage_fail(&rig.stage, "no rows; see %s", log_path);
		stage_nap_ms(10);
	}
	process_signal(&p, SIGINT);
	assert_int_equal(end_of(&p), 0);
	assert_int_equal(count(&rig.a), 0);
	assert_int_equal(count(&rig.b), 0);
}

static void test_a_table_with_rows_is_not_touched(void **state)
{
	link_once(&rig.a, "INSERT INTO public.scratch VALUES (7)");
	struct process p = start("0.5");
	assert_int_equal(end_of(&p), 1);
	assert_int_equal(count(&rig.a), 1);
}

static void test_a_refused_log_in_is_told_in_the_servers_words(void **state)
{
	struct side_link *link;
	struct side s;
	struct err e = {0};
	char place[64];

	snprintf(place, sizeof(place), "%s:%u/app/nobody",
		 pg_server_host(rig.servers[0]),
		 pg_server_port(rig.servers[0]));
	side_postgres_at(&s, "it", place);

	assert_int_not_equal(side_open(&s, &link, &e), 0);

	assert_non_null(strstr(e.text, "FATAL"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_load_takes_its_rows_away),
		cmocka_unit_test(test_a_load_that_is_interrupted_does_so_too),
		cmocka_unit_test(test_a_table_with_rows_is_not_touched),
		cmocka_unit_test(
			test_a_refused_log_in_is_told_in_the_servers_words),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
