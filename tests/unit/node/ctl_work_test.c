/* status, sync, drain, doctor: what runs, and what is wrong with it. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/advice.h"
#include "connectors/interface/describe.h"
#include "ctl_work_node.h"
#include "tests/unit/unit.h"

#define ALL "--endpoint ipc:///n1,ipc:///n2,ipc:///n3 "
#define ONE "--endpoint ipc:///n1 "

static int setup(void **state)
{
	int rc = work_setup(state);
	struct fake *f = *state;

	f->world.now_us = WORK_NOW_US;
	return rc;
}

/* -- status ---------------------------------------------------------------- */

static void test_one_screen_shows_syncs_and_nodes(void **state)
{
	struct fake *f = *state;

	assert_prints(
		f, ALL "-o table status --exit-code",
		"cluster  demo   3 nodes   leader n2 (term 14)   config rev 3 "
		"(alice, 2h5m ago)\n"
		"health   OK\n"
		"quorum   tolerates 1 node failure\n"
		"\n"
		"SYNC   SIDES                               STATE    NODES     "
		"  LAG-P50       P99  CHANGES/S  CONFLICTS  DLQ\n"
		"stock  berlin (sqlite) <-> paris (sqlite)  running  n1, n2, "
		"n3  38.0 ms  210.0 ms        412          0    0\n"
		"\n"
		"NODE  ROLE   STATE     TASKS  TERM  APPLIED  BEHIND      LOG  "
		"   UP\n"
		"n1    voter  follower      2    14      900       0  3.0 GiB  "
		"6h12m\n"
		"n2    voter  leader        1    14      900       0  3.0 GiB  "
		"6h12m\n"
		"n3    voter  follower      1    14      900       0  3.0 GiB  "
		"6h12m\n");
}

/* The screen says `says`, and what to type. */
static void assert_problem(struct work *w, const char *health, const char *says)
{
	struct fake f;

	fake_init(&f, work_answer);
	f.ctx = w;
	fake_run(&f, ALL "-o table status");
	assert_contains(f.out, health);
	assert_contains(f.out, says);
	fake_clear(&f);
}

static void test_each_trouble_with_work_has_its_sentence(void **state)
{
	struct work w;

	work_init(&w);
	work_text(&w.tasks[3].state, "blocked");
	work_text(&w.tasks[3].problem, "schema: column qty is gone");
	work_text(&w.tasks[3].hint, "synodctl doctor  # then repair");
	assert_problem(&w, "health   CRIT   1 problem\n",
		       "problem  task stock/paris/apply is blocked until you "
		       "fix the cause: schema: column qty is gone\n"
		       "next     synodctl doctor  # then repair\n");
	work_init(&w);
	work_text(&w.tasks[0].state, "retrying");
	work_text(&w.tasks[0].problem, "network: connection refused");
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  task berlin/capture keeps failing and is "
		       "being retried: network: connection refused\n"
		       "next     synodctl sync show stock\n");
	/* That the database is away is said once, not for each task. */
	w.connections[0].n_unreachable_from = 2;
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  berlin is unreachable from n1, n3: network: "
		       "connection refused\n"
		       "next     synodctl connection test berlin\n");
	/* A file is on one host, and its tasks go there. */
	work_text(&w.tasks[0].state, "running");
	work_text(&w.tasks[0].problem, "");
	assert_problem(&w, "health   OK\n", "");
	work_init(&w);
	work_text(&w.tasks[1].state, "unassigned");
	work_text(&w.tasks[1].node, "");
	assert_problem(
		&w, "health   WARN   1 problem\n",
		"problem  task paris/capture is not assigned to any node\n"
		"next     synodctl node list\n");
	work_init(&w);
	w.sync.letters = 2;
	w.sync.conflicts_open = 1;
	assert_problem(
		&w, "health   WARN   2 problems\n",
		"problem  stock: 2 changes in the dead-letter queue: the "
		"target rejected them\n"
		"next     synodctl dlq list stock\n\n"
		"problem  stock: 1 conflict is waiting for a manual decision\n"
		"next     synodctl conflict list --open stock\n");
	work_init(&w);
	work_text(&w.sync.state, "paused");
	work_text(&w.sync.problem, "paused: repairs");
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  stock is paused: repairs; its changes are "
		       "queued in the change log\n"
		       "next     synodctl sync resume stock\n");
	work_init(&w);
	w.table.is_paused = true;
	work_text(&w.table.reason, "a column is gone");
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  table items of stock is paused: a column is "
		       "gone\n"
		       "next     synodctl sync resume stock --table items\n");
	/* That a capture stands because of it is not another trouble. */
	work_text(&w.tasks[0].state, "blocked");
	assert_problem(&w, "health   WARN   1 problem\n", "is paused");
	work_text(&w.tasks[3].state, "blocked");
	assert_problem(&w, "health   CRIT   2 problems\n",
		       "problem  task stock/paris/apply is blocked");
}

static void test_problem_agrees_with_its_advice(void **state)
{
	struct work w;

	work_init(&w);
	work_text(&w.tasks[0].state, "retrying");
	work_text(&w.tasks[0].problem, "busy: a load is running" ADVICE_WAIT);
	assert_problem(&w, "health   WARN", "berlin/capture is restarting: ");
	work_init(&w);
	work_text(&w.tasks[3].state, "blocked");
	work_text(&w.tasks[3].problem, "corrupt: invalid row" ADVICE_BUG);
	assert_problem(&w, "health   CRIT", "is blocked by a bug in Synod: ");
}

static void test_a_column_that_waits_is_a_note(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;
	Synod__Admin__WaitingColumn c;
	Synod__Admin__WaitingColumn *list[] = {&c};

	synod__admin__waiting_column__init(&c);
	work_text(&c.name, "mail");
	work_text(&c.connection, "berlin");
	work_text(&c.table, "my items");
	c.lacking = &w->connections[1].name;
	c.n_lacking = 1;
	w->table.waiting = list;
	w->table.n_waiting = 1;

	assert_done(f, ALL "-o table status --exit-code");
	assert_contains(
		f->out,
		"note     stock: column mail of items was added in berlin and "
		"is not replicated to all sides yet; paris lacks it\n"
		"next     synodctl connection schema berlin 'my items'  # add");
	assert_done(f, ALL "-o table doctor");
	assert_contains(f->out, "column mail");
	assert_done(f, ONE "-o table sync show stock");
	assert_contains(f->out, "waiting  column mail");
	assert_done(f, ONE "schema pending");
	assert_contains(f->err, "stock: column mail");
	assert_done(f, ONE "check sync");
}

static void test_a_next_step_can_be_pasted(void **state)
{
	static const char *const words[] = {
		"it goes on by itself",
		"synodctl limit set log SIZE",
		"synodctl dlq list; then look",
		"synodctl sync show 'cut",
		"synodctl doctor tells more",
		"synodctl sync lag shows who is behind",
		"synodctl can do nothing here",
		"synodctl sync"};
	char says[256];
	struct work w;

	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
		work_init(&w);
		work_text(&w.tasks[3].state, "blocked");
		work_text(&w.tasks[3].hint, words[i]);
		(void)snprintf(says, sizeof says,
			       "\nnext     synodctl sync show stock  # %s\n",
			       words[i]);
		assert_problem(&w, "CRIT", says);
	}
	work_text(&w.tasks[3].hint, "run this:\nreboot");
	assert_problem(&w, "CRIT", "stock  # run this: reboot\n");
	work_init(&w);
	w.table.is_paused = true;
	work_text(&w.table.name, "\"it's\" $HOME");
	assert_problem(&w, "WARN", " stock --table '\"it'\\''s\" $HOME'\n");
}

static void test_programs_get_a_problem_that_is_cut_in_a_letter(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->table.is_paused = true;
	work_text(&w->table.reason, "gr\xc3");
	work_text(&w->table.hint, "synodctl schema show 3  # or wait");

	assert_done(f, ALL "status -o json");
	assert_contains(f->out, "is paused: gr?");
	assert_contains(f->out, "\"command\": \"synodctl schema show 3\"");
}

/* What it met comes first, and is told to its end. */
static void test_a_paused_table_says_its_repair(void **state)
{
	struct work w;

	work_init(&w);
	w.table.is_paused = true;
	work_text(
		&w.table.reason,
		"schema: berlin: table \"sales\".\"enriched_events\": an "
		"update "
		"left out a large value, and a two-way sync needs whole rows; "
		"run: ALTER TABLE sales.enriched_events REPLICA IDENTITY "
		"FULL;");
	work_text(&w.table.hint, "synodctl doctor  # repair it; behind that: "
				 "synodctl sync resume "
				 "stock --table items");
	assert_problem(&w, "health   WARN   1 problem\n",
		       "enriched_events REPLICA IDENTITY FULL;\n"
		       "next     synodctl doctor  # repair it; behind that: "
		       "synodctl sync resume "
		       "stock --table items\n");
}

static void test_a_row_that_is_not_told_is_no_refusal(void **state)
{
	struct work w;

	work_init(&w);
	w.sync.letters = w.sync.unread = 1;
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  stock: 1 row cannot be read from the source; "
		       "all other rows are replicated\n"
		       "next     synodctl dlq list stock\n");
}

static void test_what_is_no_trouble_is_a_note(void **state)
{
	struct work w;

	work_init(&w);
	w.tasks[0].n_to_load = 1000;
	w.tasks[0].n_loaded = 250;
	work_text(&w.drained[0], "n3");
	w.overview.n_drained = 1;
	assert_problem(&w, "health   OK\n",
		       "note     berlin/capture is running the initial load: "
		       "about 250 of 1000 rows\n"
		       "next     synodctl status --watch\n");
	assert_problem(&w, "health   OK\n",
		       "note     n3 is drained and has 1 task\n"
		       "next     synodctl node undrain n3\n");
	assert_problem(&w, "TASKS  DRAINED",
		       "n3    voter  follower      1  yes");
}

/* All goes on, and a person has to know, or only to wait. */
static void test_what_a_task_that_runs_says_is_told(void **state)
{
	struct work w;

	work_init(&w);
	w.tasks[0].code = ERR_EXISTS;
	work_text(&w.tasks[0].problem, "exists: table t: each side numbers id");
	work_text(&w.tasks[0].hint, "synodctl connection setup berlin --sql");
	assert_problem(&w, "health   WARN   1 problem\n",
		       "problem  berlin: table t: each side numbers id\n"
		       "next     synodctl connection setup berlin --sql\n");
	work_init(&w);
	w.tasks[0].code = ERR_BUSY;
	work_text(&w.tasks[0].problem, "busy: table t: one statement is slow");
	work_text(&w.tasks[0].hint, "it goes on by itself");
	assert_problem(
		&w, "health   OK\n",
		"note     berlin: table t: one statement is slow\n"
		"next     synodctl sync show stock  # it goes on by itself\n");
}

static void test_json_carries_the_whole_screen(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->sync.letters = 2;
	assert_done(f, ALL "-o json status");
	json_t *all = fake_json(f);
	json_t *summary = json_object_get(all, "summary");
	json_t *sync = json_array_get(json_object_get(summary, "syncs"), 0);
	json_t *node = json_array_get(json_object_get(all, "result"), 0);
	assert_int_equal(
		json_integer_value(json_object_get(summary, "revision")), 3);
	assert_int_equal(json_integer_value(json_object_get(sync, "letters")),
			 2);
	assert_true(json_is_true(json_object_get(sync, "two_way")));
	assert_int_equal(json_array_size(json_object_get(summary, "tasks")),
			 WORK_TASKS);
	assert_int_equal(json_integer_value(json_object_get(node, "tasks")), 2);
	assert_true(json_is_false(json_object_get(node, "drained")));
	json_decref(all);
}

static void test_a_node_that_knows_no_work_is_no_trouble(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	synod__admin__overview_response__init(&w->overview);
	assert_done(f, ALL "-o table status --exit-code");
	assert_lacks(f->out, "SYNC");
	assert_lacks(f->out, "TASKS");
	assert_lacks(f->out, "config rev");
}

static void test_a_dead_host_is_waited_for_once(void **state)
{
	struct fake *f = *state;

	/* status asks twice: what the nodes are, and what runs. */
	f->down = "n3";
	assert_done(f, ALL "status");
	/* One wait in two parts, and none for the second question. */
	assert_int_equal(f->n_dials, 3 + 1);
	assert_int_equal(f->n_calls, 4 + 2);
}

/* -- sync ------------------------------------------------------------------ */

static void test_show_gives_a_line_a_task(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[3].problem, "data: too\tlong");
	assert_prints(f, ONE "sync show stock -o tsv --no-headers",
		      "berlin/capture\tn1\trunning\t20\t\t\t\t\n"
		      "paris/capture\tn2\trunning\t21\t\t\t\t\n"
		      "stock/berlin/apply\tn3\trunning\t22\t1\t0.038000\t"
		      "0.210000\t\n"
		      "stock/paris/apply\tn1\trunning\t23\t1\t0.038000\t"
		      "0.210000\tdata: too\\tlong\n");
}

static void test_show_has_tables_for_people(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->tasks[0].n_to_load = 10;
	assert_done(f, ONE "sync show stock -o table");
	assert_contains(f->out, "sync     stock   berlin (sqlite) <-> paris "
				"(sqlite)   running\n");
	assert_contains(f->out,
			"policy   last-write-wins   5 conflicts, 0 open "
			"  0 dead letters\n");
	assert_contains(f->out,
			"loading  berlin/capture: about 0 of 10 rows\n");
	assert_contains(f->out, "\nTASK                NODE  STATE");
	assert_contains(
		f->out,
		"\nTABLE  STATE     SIDES                        "
		"FIELDS\n"
		"items  followed  berlin: items, paris: items  sku text key, "
		"name text, qty int64\n");
	assert_exit(f, ONE "sync show stok", EXIT_FAILED);
	assert_err(f, "synodctl: error: sync 'stok' does not exist; did you "
		      "mean 'stock'?  [notfound]\n"
		      "hint: synodctl sync list\n");
	assert_exit(f, ONE "sync show", EXIT_USAGE);
}

static void test_show_says_the_phase_of_a_stuck_task(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[3].phase, "write");
	work_text(&w->tasks[3].phase_doing, "it writes rows");
	w->tasks[3].stuck_us = 12500000;

	assert_done(f, ONE "sync show stock -o table");
	assert_contains(f->out,
			"\nstuck    stock/paris/apply for 12 s in phase "
			"write: it writes rows\n");
	assert_done(f, ONE "sync show stock -o json");
	assert_contains(f->out, "\"phase\": \"write\"");
}

static void test_a_target_that_takes_nothing_turns_critical(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[3].phase_doing, "it writes rows");
	work_text(&w->tasks[3].state, "stalled");
	w->tasks[3].stuck_us = 6000000;
	assert_problem(w, "health   WARN   1 problem\n", ": it writes rows\n");
	assert_exit(f, ONE "check sync", 1);
	w->tasks[3].stuck_us = 360000000;
	assert_problem(
		w, "health   CRIT   2 problems\n",
		"problem  stock/paris/apply has made no progress for 6m");
	assert_exit(f, ONE "check sync", 2);
	assert_exit(f, ONE "check sync --crit 1h", 1);
}

static void test_figures_come_from_who_has_them(void **state)
{
	struct fake *f = *state;

	assert_prints(f, ALL "sync list",
		      "stock\tberlin (sqlite) <-> paris (sqlite)\trunning\t"
		      "n1, n2, n3\t0.038000\t0.210000\t412.000\t0\t0\n");
	assert_prints(f, ALL "sync lag stock",
		      "stock/berlin/apply\tstock\tberlin\trunning\t1\t"
		      "0.038000\t0.210000\t206.000\n"
		      "stock/paris/apply\tstock\tparis\trunning\t1\t"
		      "0.038000\t0.210000\t206.000\n");
}

/* A checkpoint that says nothing new is not written down: only the owner knows
 * that a task has nothing left to do. */
static void test_behind_is_what_the_owner_says(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->behind_elsewhere = 101;
	assert_done(f, ONE "sync lag stock");
	assert_contains(f->out,
			"stock/berlin/apply\tstock\tberlin\trunning\t101\t");
	assert_done(f, ALL "sync lag stock");
	assert_contains(f->out,
			"stock/berlin/apply\tstock\tberlin\trunning\t1\t");
	assert_contains(f->out,
			"stock/paris/apply\tstock\tparis\trunning\t1\t");
	/* Its owner has decided two entries less than the others. */
	work_text(&w->tasks[3].node, "n2");
	assert_done(f, ALL "sync lag stock");
	assert_contains(f->out,
			"stock/paris/apply\tstock\tparis\trunning\t3\t");
}

static void test_a_pause_is_asked_for(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	assert_fails(f, ONE "sync pause stock --table items", EXIT_USAGE,
		     "\nhint: synodctl --endpoint ipc:///n1 "
		     "sync pause stock --table items "
		     "--yes\n");
	assert_int_equal(w->n_acts, 0);
	assert_prints(f, ONE "sync pause stock --table items --reason why -y",
		      "stock/items\tpaused\t902\tit is done\n");
	const Synod__Admin__Request *asked = work_asked(w);
	assert_string_equal(asked->pause->sync, "stock");
	assert_string_equal(asked->pause->table, "items");
	assert_string_equal(asked->pause->reason, "why");
	assert_true(asked->pause->is_paused);
	/* Nobody is asked whether he is sure of a sync that is not there. */
	assert_fails(f, ONE "sync pause stok", EXIT_FAILED,
		     "sync 'stok' does not exist");
	/* To resume disturbs nobody: it asks nothing. */
	assert_done(f, ONE "sync resume stock");
	asked = work_asked(w);
	assert_false(asked->pause->is_paused);
}

static void test_a_move_can_be_waited_for(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->move_to = "n3";
	w->moves_at_look = 3;
	assert_prints(f, ONE "sync move berlin/capture --to n3 --wait -y",
		      "2026-11-21T05:30:00.000000Z\tberlin/capture\tn1\tn3\t"
		      "running\n");
	const Synod__Admin__Request *asked = work_asked(w);
	assert_string_equal(asked->move->task, "berlin/capture");
	assert_string_equal(asked->move->node, "n3");
	assert_fails(f, ONE "sync move berlin/captur --to n3 -y", EXIT_FAILED,
		     "did you mean 'berlin/capture'?");
	assert_exit(f, ONE "sync move berlin/capture", EXIT_USAGE);
}

/* -- drain ----------------------------------------------------------------- */

static void test_a_drain_shows_the_moves_as_they_happen(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->move_to = "n2";
	w->moves_at_look = 4;
	assert_prints(f, ONE "node drain n1 --wait=10s -y",
		      "2026-11-21T05:30:00.000000Z\tberlin/capture\tn1\tn2\t"
		      "running\n"
		      "2026-11-21T05:30:00.000000Z\tstock/paris/apply\tn1\t"
		      "n2\trunning\n");
	assert_contains(f->err, "n1 is drained after ");
	assert_contains(f->err, "To undo: synodctl node undrain n1\n");
	const Synod__Admin__Request *asked = work_asked(w);
	assert_string_equal(asked->drain->node, "n1");
	assert_true(asked->drain->is_drained);
}

static void test_a_drain_that_takes_long_goes_on_without_us(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	assert_exit(f, ONE "node drain n1 --wait=120ms -y", EXIT_PENDING);
	assert_err(f, "synodctl: error: 2 tasks are still moving  [pending]\n"
		      "hint: synodctl status\n");
	assert_int_equal(w->n_acts, 1);
	/* Without a wait: what is going to move. */
	assert_prints(f, ONE "node drain n1 -y",
		      "\tberlin/capture\tn1\t\t\n"
		      "\tstock/paris/apply\tn1\t\t\n");
}

static void test_a_drain_tells_its_effect_first(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	assert_fails(f, ONE "node drain n1", EXIT_USAGE,
		     "n1 runs 2 tasks (berlin/capture, stock/paris/apply). "
		     "They will move");
	assert_int_equal(w->n_acts, 0);
	assert_int_not_equal(fake_run(f, ONE "node drain N1"), EXIT_DONE);
	assert_contains(f->err, "this name; did you mean 'n1'?");
	/* Nobody is left to take them. */
	work_text(&w->nodes[1].state, "unreachable");
	work_text(&w->drained[0], "n3");
	w->overview.n_drained = 1;
	assert_fails(f, ONE "node drain n1 --wait -y", EXIT_FAILED,
		     "no other node can take over the tasks of n1");
	assert_int_equal(w->n_acts, 0);
	assert_done(f, ONE "node undrain n1");
	const Synod__Admin__Request *asked = work_asked(w);
	assert_false(asked->drain->is_drained);
}

/* -- doctor ---------------------------------------------------------------- */

static void test_doctor_is_content_with_a_healthy_cluster(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->is_fit = true;
	assert_done(f, ALL "doctor");
	assert_contains(
		f->out,
		"cluster\tok\tleader: n2, 3 of 3 voters are reachable\t\n");
	assert_contains(
		f->out,
		"node n1\tok\tfollower, log 3.0 GiB of 64.0 GiB, 2 peers\t\n");
	assert_contains(
		f->out,
		"config\tok\trevision 3 by alice: 2 connections, 1 sync\t\n");
	assert_contains(
		f->out,
		"connection paris\tok\tsqlite, tested from 3 nodes\t\n");
	assert_contains(f->out,
			"sync stock\tok\trunning, 4 tasks, 1 table\t\n");
	assert_lacks(f->out, "\twarn\t");
	assert_lacks(f->out, "\tfail\t");
}

static void test_doctor_tries_connections_from_every_node(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->broken_url = "n3";
	/* A file is on one host. */
	assert_done(f, "--endpoint ipc:///n3 doctor");
	assert_contains(f->out, "connection paris\tok\tsqlite, a file on "
				"another host, where its tasks run\t\n");
	work_text(&w->connections[1].type, "postgresql");
	assert_done(f, ALL "doctor");
	assert_contains(f->out,
			"connection paris\twarn\t2 nodes can connect, but "
			"ipc:///n3 cannot: unable to open database\tsynodctl "
			"connection test paris --endpoint ipc:///n3  # is the "
			"file there on this host?\n");
	assert_exit(f, "--endpoint ipc:///n3 doctor", EXIT_UNHEALTHY);
	assert_contains(f->out,
			"connection paris\tfail\tno node can connect: ");
}

/* What the owner of a database has not run yet. */
static void test_doctor_names_what_waits_for_the_owner(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	assert_done(f, ALL "doctor");
	assert_contains(f->out, "setup paris\twarn\titems: no primary "
				"key\tsynodctl connection setup paris --sql\n");
	w->finding_marks = FINDING_NUMBERS;
	assert_done(f, ALL "doctor");
	assert_contains(f->out, "setup paris\twarn\titems: no primary "
				"key\tsynodctl connection setup paris --sql\n");
}

static void test_doctor_finds_what_status_finds(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[3].state, "blocked");
	w->nodes[2].digest = 0xdef;
	work_text(&w->nodes[0].version, "0.2.0");
	f->down = "n2";
	assert_exit(f, ALL "doctor", EXIT_UNHEALTHY);
	assert_contains(f->out, "endpoint ipc:///n2\twarn\t");
	assert_contains(
		f->out,
		"digests\tfail\tn1 and n3 have diverged at log index 900");
	assert_contains(f->out, "versions\twarn\t");
	assert_contains(f->out, "task stock/paris/apply\tfail\t");
}

static void test_doctor_compares_clocks(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	assert_done(f, ALL "doctor");
	assert_contains(f->out, "clocks\tok\tnot compared");
	/* A node an hour off; the fake world's answers take no time. */
	w->nodes[0].time_us = w->nodes[1].time_us = WORK_NOW_US;
	w->nodes[2].time_us = w->nodes[0].time_us - INT64_C(3600000000);
	assert_exit(f, ALL "doctor", EXIT_UNHEALTHY);
	assert_contains(f->out, "clocks\tfail\t3 clocks are at least ");
	w->nodes[2].time_us = w->nodes[0].time_us;
	assert_done(f, ALL "doctor");
	assert_lacks(f->out, "clocks\tfail");
}

static void test_a_rollback_is_one_problem(void **state)
{
	struct work w;

	work_init(&w);
	for (size_t i = 0; i < 4; i++) {
		work_text(&w.tasks[i].state, "blocked");
		work_text(&w.tasks[i].problem, "identity: rolled back");
		work_text(&w.tasks[i].hint, "synodctl cluster recover --yes");
		w.tasks[i].code = i < 2 ? ERR_CHANGED : ERR_IDENTITY;
	}

	assert_problem(&w, "health   CRIT   1 problem\n",
		       "/apply reports: identity: rolled back\n"
		       "next     synodctl cluster recover --yes\n");
}

static void test_a_left_out_table_with_a_repair_is_named_first(void **state)
{
	char *list[2];
	struct work w;

	work_init(&w);
	work_text(&list[0], "hibernate_sequence: it gives out numbers of one "
			    "installation: both sides would get the same ones; "
			    "leave it out");
	work_text(&list[1], "visit: it has no primary key");
	w.sync.left_out = list;
	w.sync.is_single = (protobuf_c_boolean[]){true, false};
	w.sync.n_is_single = 2;

	w.sync.n_left_out = 2;
	assert_problem(&w, "health   OK\n",
		       "does not replicate 2 tables: visit: ");
	w.sync.n_left_out = 1;
	assert_problem(&w, "health   OK\n",
		       "does not replicate 1 table: hibernate_");
}

static void test_the_reason_of_a_paused_sync_is_told_whole(void **state)
{
	char problem[264];
	struct work w;

	work_init(&w);
	snprintf(problem, sizeof problem, "paused: %255s", "until Monday");
	work_text(&w.sync.state, "paused");
	w.sync.problem = problem;

	assert_problem(&w, "health   WARN",
		       "until Monday; its changes are queued");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, work_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_one_screen_shows_syncs_and_nodes),
		cmocka_unit_test(test_each_trouble_with_work_has_its_sentence),
		cmocka_unit_test(test_problem_agrees_with_its_advice),
		cmocka_unit_test(test_a_paused_table_says_its_repair),
		cmocka_unit_test(test_a_row_that_is_not_told_is_no_refusal),
		cmocka_unit_test(test_what_is_no_trouble_is_a_note),
		cmocka_unit_test(test_what_a_task_that_runs_says_is_told),
		TEST(test_json_carries_the_whole_screen),
		TEST(test_a_node_that_knows_no_work_is_no_trouble),
		TEST(test_a_dead_host_is_waited_for_once),
		TEST(test_show_gives_a_line_a_task),
		TEST(test_show_has_tables_for_people),
		TEST(test_a_column_that_waits_is_a_note),
		TEST(test_a_next_step_can_be_pasted),
		TEST(test_programs_get_a_problem_that_is_cut_in_a_letter),
		TEST(test_show_says_the_phase_of_a_stuck_task),
		TEST(test_a_target_that_takes_nothing_turns_critical),
		TEST(test_figures_come_from_who_has_them),
		TEST(test_behind_is_what_the_owner_says),
		TEST(test_a_pause_is_asked_for),
		TEST(test_a_move_can_be_waited_for),
		TEST(test_a_drain_shows_the_moves_as_they_happen),
		TEST(test_a_drain_that_takes_long_goes_on_without_us),
		TEST(test_a_drain_tells_its_effect_first),
		TEST(test_doctor_is_content_with_a_healthy_cluster),
		TEST(test_doctor_tries_connections_from_every_node),
		TEST(test_doctor_names_what_waits_for_the_owner),
		TEST(test_doctor_finds_what_status_finds),
		TEST(test_doctor_compares_clocks),
		cmocka_unit_test(
			test_a_left_out_table_with_a_repair_is_named_first),
		cmocka_unit_test(test_a_rollback_is_one_problem),
		cmocka_unit_test(
			test_the_reason_of_a_paused_sync_is_told_whole),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
