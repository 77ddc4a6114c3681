/* A table, a column and a connection are added to a sync that runs: what is
 * there goes on, and only what is new is loaded. */
#include <stdio.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"
#include "tests/e2e/watch.h"

enum {
	EXTRA_ROWS = 500,
	QUIET_MS = 2000,
	/* What an act may cost a row that is on its way, beside the slowest one
	 * of the quiet run: tasks start again, and nodes may be slow. */
	STEP_US = 2000 * 1000,
};

static const char ITEMS[] = "SELECT id,uid,n FROM item ORDER BY id";
static const char EXTRAS[] = "SELECT id,v FROM extra ORDER BY id";
static const char WIDER[] = "SELECT id,v,w FROM extra ORDER BY id";

/* -- facts ----------------------------------------------------------------- */
/* Changes that the log took of this side, loads included, on all nodes. */
static int64_t captured(struct stage *s, const char *side)
{
	char series[96];

	snprintf(series, sizeof series,
		 "synod_capture_events_total{side=\"%s\"}", side);
	return acts_metric(s, series);
}

/* -- the flow beside ------------------------------------------------------- */
static uint32_t slowest(struct watch_flow *w)
{
	uint32_t most = 0;

	watch_flow_stop(w);
	for (size_t i = 0; i < w->n; i++)
		if (w->us[i] > most)
			most = w->us[i];
	return most;
}

static uint32_t quiet_run(struct watch_flow *w, const struct rig *r)
{
	watch_flow_start(w, &r->a, &r->b);
	stage_nap_ms(QUIET_MS);
	return slowest(w);
}

struct act {
	struct rig *rig;
	struct watch_flow flow;
	uint32_t quiet_us;
	int64_t captured_a, items_a;
};

static void act_begin(struct act *x)
{
	x->captured_a = captured(&x->rig->stage, "a");
	x->items_a = link_number_once(&x->rig->a, "SELECT count(*) FROM item");
	watch_flow_start(&x->flow, &x->rig->a, &x->rig->b);
}

/* What else was written meanwhile came once; so much was loaded beside. */
static void act_end(struct act *x, const char *what, int64_t loaded)
{
	uint32_t us = slowest(&x->flow);
	int64_t written =
		link_number_once(&x->rig->a, "SELECT count(*) FROM item") -
		x->items_a;
	int64_t n = captured(&x->rig->stage, "a") - x->captured_a;

	print_message("%s: slowest %u us (quiet %u us), %lld written, %lld "
		      "captured\n",
		      what, us, x->quiet_us, (long long)written, (long long)n);
	if (us > x->quiet_us + STEP_US)
		stage_fail(&x->rig->stage, "%s stopped what else is synced",
			   what);
	/* A batch that was refused is proposed, and counted, once more. */
	if (n > written + loaded + 200)
		stage_fail(&x->rig->stage, "%s loaded more than is new", what);
}

/* -- the acts -------------------------------------------------------------- */
static void add_table(struct act *x)
{
	struct rig *r = x->rig;

	link_once(&r->a, "CREATE TABLE extra (id BIGINT PRIMARY KEY, v TEXT)");
	link_once(&r->b,
		  "CREATE TABLE public.extra (id BIGINT PRIMARY KEY, v TEXT); "
		  "ALTER TABLE public.extra REPLICA IDENTITY FULL");
	link_once(&r->a,
		  "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		  "FROM c WHERE i < 500) INSERT INTO extra SELECT i, 'v' || i "
		  "FROM c");
	act_begin(x);
	rig_define(r, "    between: [a, b]\n    tables: [item, extra]\n");
	rig_wait_equal(r, EXTRAS);
	act_end(x, "a table", EXTRA_ROWS);
	assert_int_equal(link_number_once(&r->b, "SELECT count(*) FROM extra"),
			 EXTRA_ROWS);
}

static void add_column(struct act *x)
{
	struct rig *r = x->rig;

	link_once(&r->a, "ALTER TABLE extra ADD COLUMN w TEXT");
	link_once(&r->b, "ALTER TABLE public.extra ADD COLUMN w TEXT");
	link_once(&r->a, "UPDATE extra SET w = 'w' || id WHERE id % 2 = 0");
	act_begin(x);
	rig_define(r, "    between: [a, b]\n    tables: [item, extra]\n"
		      "    initial: { authority: a }\n");
	rig_wait_equal(r, WIDER);
	act_end(x, "a column", 2 * EXTRA_ROWS);
	link_once(&r->b, "UPDATE public.extra SET w = 'of b' WHERE id = 1");
	rig_wait_equal(r, WIDER);
}

static void add_connection(struct act *x, const struct side *c)
{
	struct rig *r = x->rig;
	char text[8192];

	load_create_table(c, "item");
	link_once(c,
		  "CREATE TABLE extra (id BIGINT PRIMARY KEY, v TEXT, w TEXT)");
	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%s%ssyncs:\n  pair:\n"
		 "    between: [a, b, c]\n    tables: [item, extra]\n"
		 "    initial: { authority: a }\n",
		 r->a.yaml, r->b.yaml, c->yaml);
	int64_t n = link_number_once(&r->a, "SELECT count(*) FROM item") +
		    EXTRA_ROWS;
	act_begin(x);
	stage_define(&r->stage, text);
	stage_wait_equal(&r->stage, &r->a, c, WIDER);
	/* One of the two gives the rows, not both. */
	act_end(x, "a connection", n);
	stage_wait_equal(&r->stage, &r->a, c, ITEMS);
	link_once(c, "UPDATE extra SET w = 'of c' WHERE id = 2");
	stage_wait_equal(&r->stage, &r->b, c, WIDER);
}

static void test_adding_stops_nothing_else(void **state)
{
	struct rig r;
	struct side c;
	static struct act x;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	side_sqlite(&c, "c", r.dir);
	rig_create_table(&r, "item");
	link_once(&r.a,
		  "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		  "FROM c WHERE i < 3000) INSERT INTO item (id,uid,n) SELECT "
		  "-i, 'before' || i, 0 FROM c");
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n");
	rig_wait_equal(&r, ITEMS);
	x = (struct act){.rig = &r};
	x.quiet_us = quiet_run(&x.flow, &r);
	add_table(&x);
	add_column(&x);
	add_connection(&x, &c);
	rig_wait_equal(&r, ITEMS);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_adding_stops_nothing_else),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
