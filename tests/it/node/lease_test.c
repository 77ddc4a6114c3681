/* A node that is alive and cut off: its tasks stop by themselves, before the
 * others take them over. Whether it leads or follows. */
#include "tests/it/node/support.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/side.h"
#include "bench/work.h"

enum { NODES = 3, LINE_MAX_BYTES = 1024 };
#define TASK "a/capture"

struct world {
	struct fleet *fleet;
};

/* -- a pair of databases --------------------------------------------------- */
static void run_sql(const struct side *s, const char *sql)
{
	struct side_link *link;
	struct err e = {0};

	must(side_open(s, &link, &e), &e);
	must(side_run(link, sql, &e), &e);
	side_hang_up(link);
}

static int setup(void **state)
{
	const struct fleet_config cfg = {
		.synodd = SYNODD, .n_nodes = NODES, .has_links = true};
	struct world *w = calloc(1, sizeof(*w));
	struct side a, b;
	char text[4096];
	struct err e = {0};
	unsigned leader;

	must(fleet_open(&w->fleet, &cfg, &e), &e);
	side_sqlite(&a, "a", fleet_dir(w->fleet));
	side_sqlite(&b, "b", fleet_dir(w->fleet));
	run_sql(&a, "CREATE TABLE items (id INTEGER PRIMARY KEY, n INTEGER)");
	run_sql(&b, "CREATE TABLE items (id INTEGER PRIMARY KEY, n INTEGER)");
	must(fleet_start_all(w->fleet, &e), &e);
	must(fleet_wait_ready(w->fleet, WAIT_MS, &leader, &e), &e);
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n"
		 "    between: [a, b]\n    tables: [items]\n",
		 a.yaml, b.yaml);
	must(work_define(w->fleet, text, &e), &e);
	must(work_wait_running(w->fleet, &e), &e);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	fleet_close(w->fleet);
	free(w);
	return 0;
}

/* -- what the logs say ----------------------------------------------------- */
/* The moment of the last such line of the task, as text: it sorts by time. */
static bool last_line(struct world *w, unsigned i, const char *event,
		      char when[40])
{
	char line[LINE_MAX_BYTES], want[64];
	bool found = false;

	snprintf(want, sizeof(want), "event=%s task=" TASK " ", event);
	FILE *in = fopen(fleet_log(w->fleet, i), "re");
	assert_non_null(in);
	while (fgets(line, sizeof(line), in)) {
		if (!strstr(line, want))
			continue;
		found = sscanf(line, "ts=%39s", when) == 1;
	}
	fclose(in);
	return found;
}

/* A node that stalls while it is cut off extends its lease, and cannot announce
 * that. Only the epoch protects its tasks then. */
static bool was_lease_extended(struct world *w, unsigned i)
{
	enum { PUNCTUAL_MS = 730 };
	char line[LINE_MAX_BYTES];
	long silent_ms = 0;

	FILE *in = fopen(fleet_log(w->fleet, i), "re");
	assert_non_null(in);
	while (fgets(line, sizeof(line), in)) {
		const char *at = strstr(line, "silent_ms=");

		if (at && strstr(line, "event=lease_expired "))
			silent_ms = strtol(strchr(at, '=') + 1, NULL, 10);
	}
	fclose(in);
	return silent_ms > PUNCTUAL_MS;
}

static void nap(void)
{
	const struct timespec pause = {.tv_nsec = 5000000};

	nanosleep(&pause, NULL);
}

/* Wait for a line that is newer than `after`. */
static void wait_line(struct world *w, unsigned i, const char *event,
		      const char *after, char when[40])
{
	for (int k = 0; k < WAIT_MS / 5; k++) {
		if (last_line(w, i, event, when) && strcmp(when, after) > 0)
			return;
		nap();
	}
	fail_msg("%s says no event=%s", fleet_name(w->fleet, i), event);
}

/* Until another node has begun with it. */
static void wait_heir(struct world *w, unsigned owner, const char *after,
		      char when[40])
{
	for (int k = 0; k < WAIT_MS / 5; k++) {
		for (unsigned i = 0; i < NODES; i++) {
			if (i != owner && last_line(w, i, "task_start", when) &&
			    strcmp(when, after) > 0)
				return;
		}
		nap();
	}
	fail_msg("nobody takes it over");
}

/* -- tests ----------------------------------------------------------------- */
static void expect_order(struct world *w, unsigned owner)
{
	char begun[40] = "", stopped[40], ended[40], taken[40];

	assert_true(last_line(w, owner, "task_start", begun));
	fleet_cut(w->fleet, owner, true);
	wait_line(w, owner, "task_stop", begun, stopped);
	wait_line(w, owner, "task_ended", begun, ended);
	wait_heir(w, owner, begun, taken);
	if (strcmp(stopped, taken) > 0 && !was_lease_extended(w, owner))
		fail_msg("%s stopped it at %s, another one began at %s",
			 fleet_name(w->fleet, owner), stopped, taken);
	fleet_cut(w->fleet, owner, false);
	fleet_equal(w->fleet);
}

static void test_who_follows_stops_before_others_begin(void **state)
{
	struct world *w = *state;
	unsigned leader;
	struct err e = {0};

	must(fleet_wait_leader(w->fleet, WAIT_MS, &leader, &e), &e);
	unsigned owner = (leader + 1) % NODES;
	must(work_move(w->fleet, TASK, owner, &e), &e);
	expect_order(w, owner);
}

static void test_who_leads_stops_before_others_begin(void **state)
{
	struct world *w = *state;
	unsigned leader;
	struct err e = {0};

	must(fleet_wait_leader(w->fleet, WAIT_MS, &leader, &e), &e);
	must(work_move(w->fleet, TASK, leader, &e), &e);
	expect_order(w, leader);
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_who_follows_stops_before_others_begin),
		TEST(test_who_leads_stops_before_others_begin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
