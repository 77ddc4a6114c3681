#include "tests/sim/product/reconcile/promise.h"

#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/codec.h"
#include "tests/sim/product/reconcile/scenario.h"

enum {
	MS_US = 1000,
	STEP_US = 100 * MS_US,
	BUSY_POLL_US = 4 * MS_US,
	PATIENCE_US = 60 * 1000 * MS_US,
	ALTERNATE_US = 8 * 1000 * MS_US,
	/* The side whose rows lose a repair, and the first replica. */
	SECOND_SIDE = 2,
	N_SNAPSHOTS = 12,
};

const char *promise_name(enum promise promise)
{
	static const char *const names[PROMISE__N] = {
		"",        "lagging", "refilled", "alternating",
		"planned", "flags",   "switched", "snapshot"};

	return names[promise];
}

void promise_prepare(struct world *w)
{
	struct scenario *s = w->scenario;

	if (s->promise == PROMISE_SWITCHED) {
		modes_prepare(w);
		return;
	}
	s->constraints = (struct constraints){0};
	s->fault = s->promise == PROMISE_LAGGING ? FAULT_POSITION : FAULT_NONE;
	if (s->promise == PROMISE_LAGGING)
		return;
	s->first_table = s->promise == PROMISE_PLANNED ? 1 : 3;
	s->last_table = s->first_table + 1;
	if (s->promise == PROMISE_FLAGS)
		cutover_prepare(w);
	if (s->promise == PROMISE_SNAPSHOT)
		s->fault = w->seed % 2 ? FAULT_TRUNCATE : FAULT_POSITION;
}

/* -- shared steps ---------------------------------------------------------- */
static const struct member *current_leader(const struct world *w)
{
	return &w->members[w->leader ? w->leader : 1];
}

/* The task hangs in a call to its server, and still counts as running. */
static void stall_task(struct world *w, uint32_t task_id, int64_t for_us)
{
	for (uint64_t id = 1; id <= WORLD_NODES; id++) {
		for (size_t i = 0; i < WORLD_RUNNERS; i++) {
			struct runner *r = &w->members[id].runners[i];

			if (r->is_used && r->spec.id == task_id)
				r->busy_until_us = w->now_us + for_us;
		}
	}
	world_trace(w, "task %u stalls for %lld ms", task_id,
		    (long long)(for_us / MS_US));
}

static void await_fact(struct world *w, bool (*is_true)(struct world *w),
		       const char *what)
{
	const int64_t end_us = w->now_us + PATIENCE_US;

	while (!w->is_bad && !is_true(w)) {
		scenario_pass_time(w, STEP_US);
		if (w->now_us > end_us)
			world_bad(w, "stuck: waiting for %s", what);
	}
}

static bool is_idle(struct world *w)
{
	return !oracle_difference(w) && !progress_pending(w);
}

static bool is_same_row(const struct tuple *a, const struct tuple *b)
{
	return a->uid == b->uid && a->link == b->link;
}

/* Two calls restore the row. Its uid stays, so the oracle sees no write. */
static void toggle_link(struct server *s, uint32_t table_id, uint32_t key)
{
	struct write write = {table_id, key,
			      .after = s->now.rows[table_id][key]};

	if (!write.after.uid)
		return;
	struct transaction *t = server_begin(s);

	write.after.link ^= 1;
	world_trace(s->w, "USER of %u sets row %u/%u link %u", s->id, table_id,
		    key, write.after.link);
	server_set(s, t, &write, true);
	server_commit(s, t);
}

/* -- lagging --------------------------------------------------------------- */
/* A row that is inserted before the gap and deleted in it is on neither side
 * until the insert arrives. The oracle's clause `alarm` is the check. */
static void run_lagging(struct world *w)
{
	const struct scenario *s = w->scenario;

	stall_task(w, task_apply_id(world_sync(s->last_table), SECOND_SIDE),
		   rng_range(&w->rng, 2000, 9000) * MS_US);
	w->is_calm = false;
	scenario_run_fault(w);
	w->counts.promises++;
}

/* -- refilled -------------------------------------------------------------- */
static void run_refilled(struct world *w)
{
	struct scenario *s = w->scenario;

	await_fact(w, is_idle, "the first verification");
	w->is_calm = false;
	s->servers[1].lookups_from_us =
		w->now_us + rng_range(&w->rng, 0, 12000) * MS_US;
	users_truncate_unseen(&s->servers[SECOND_SIDE], s->first_table);
	w->counts.unseen_truncates++;
	await_fact(w, is_idle, "the replica to be refilled");
}

static void check_refilled(struct world *w, const struct entry *e)
{
	const struct scenario *s = w->scenario;

	if (s->promise != PROMISE_REFILLED || e->is_refused ||
	    e->view.kind != COMMAND_OTHER || !e->view.tree ||
	    e->view.tree->body_case != SYNOD__COMMAND__COMMAND__BODY_MENDED)
		return;
	const Synod__Command__Mended *m = e->view.tree->mended;
	const struct contents *source = &s->servers[1].now;
	const struct contents *replica = &s->servers[m->connection_id].now;

	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		if (!is_same_row(&source->rows[m->table_id][key],
				 &replica->rows[m->table_id][key]))
			world_bad(w,
				  "early: server %u is declared resynchronized "
				  "without row %u/%u",
				  m->connection_id, m->table_id, key);
	w->counts.promises++;
}

/* -- alternating ----------------------------------------------------------- */
/* Each row keeps a value for a fraction of a second, the replica lags by about
 * as much, and the source is so busy that no poll waits. The oracle's clause
 * `alarm` is the check. */
static void run_alternating(struct world *w)
{
	struct scenario *s = w->scenario;
	const uint32_t task_id =
		task_apply_id(world_sync(s->first_table), SECOND_SIDE);
	const int64_t end_us = w->now_us + ALTERNATE_US;
	int64_t toggle_us[SERVER_KEYS + 1] = {0}, stall_us = 0;

	while (!w->is_bad && w->now_us < end_us) {
		for (uint32_t key = 1; key <= SERVER_KEYS; key++) {
			if (w->now_us < toggle_us[key])
				continue;
			toggle_link(&s->servers[1], s->first_table, key);
			toggle_us[key] = w->now_us +
					 rng_range(&w->rng, 100, 300) * MS_US;
		}
		if (w->now_us >= stall_us) {
			const int64_t lag_us =
				rng_range(&w->rng, 50, 300) * MS_US;

			stall_task(w, task_id, lag_us);
			stall_us = w->now_us + lag_us + 2 * BUSY_POLL_US;
		}
		world_wake_capture(w, 1);
		scenario_pass_time(w, BUSY_POLL_US);
	}
	w->counts.promises++;
}

/* -- planned --------------------------------------------------------------- */
static bool has_plan(struct world *w)
{
	const struct scenario *s = w->scenario;
	struct verification_table v;

	verification_table_read(&current_leader(w)->kv, s->first_table, &v);
	return verification_n_differing(&v.result) == SERVER_KEYS;
}

static struct repair_table repair_state(const struct world *w)
{
	return repair_journal_table(&current_leader(w)->kv,
				    w->scenario->first_table);
}

static bool has_repair_ended(struct world *w)
{
	return repair_state(w).ended_index != 0;
}

static void confirm_plan(struct world *w, uint64_t plan_index)
{
	uint32_t table_id = w->scenario->first_table;
	Synod__Command__Repair body;

	synod__command__repair__init(&body);
	body.sync_id = world_sync(table_id);
	body.table_ids = &table_id;
	body.n_table_ids = 1;
	body.winner_id = 1;
	body.plan_index = plan_index;
	body.author = command_text("ann");
	body.time_us = world_wall(w);
	log_body(w, &body.base);
	w->counts.manual_repairs++;
}

enum later_write { LATER_NONE, LATER_UNSEEN, LATER_IN_FLIGHT, LATER__N };

static const char *const failures[LATER__N] = {
	"unrepaired: a row of the plan still differs",
	"unplanned: a repair replaced a write that its plan lacked",
	"overtaken: a repair replaced a write in flight"};

/* The write in flight ends with the values that the plan showed. */
static void write_later(struct server *s, uint32_t key, enum later_write how)
{
	const uint32_t table_id = s->w->scenario->first_table;

	if (how == LATER_UNSEEN)
		users_put_unseen(s, table_id, key);
	for (int i = 0; how == LATER_IN_FLIGHT && i < 2; i++)
		toggle_link(s, table_id, key);
}

/* The ledger sends a write in flight back to its side, so the rows at the end
 * do not show that the repair wrote over it. The journal does. */
static void check_repair_journal(struct world *w, const enum later_write *later)
{
	struct repair_row row = {.repair_id = repair_state(w).repair_id};

	while (repair_journal_next_row(&current_leader(w)->kv, &row)) {
		const uint32_t key =
			server_key_number(image_decode(row.before).key);

		if (later[key] != LATER_NONE)
			world_bad(w, "%s: row %u/%u", failures[later[key]],
				  row.table_id, key);
	}
}

static void run_planned(struct world *w)
{
	struct scenario *s = w->scenario;
	struct server *loser = &s->servers[SECOND_SIDE];
	const uint32_t table_id = s->first_table;
	enum later_write later[SERVER_KEYS + 1];
	struct tuple expected[SERVER_KEYS + 1];

	await_fact(w, is_idle, "the first verification");
	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		users_put_unseen(loser, table_id, key);
	w->counts.unseen_edits++;
	await_fact(w, has_plan, "a verification to list the rows");
	const uint64_t plan_index = current_leader(w)->applied;

	stall_task(w, task_capture_id(SECOND_SIDE),
		   rng_range(&w->rng, 1, 3000) * MS_US);
	for (uint32_t key = 1; key <= SERVER_KEYS; key++) {
		later[key] = (enum later_write)rng_below(&w->rng, LATER__N);
		write_later(loser, key, later[key]);
		expected[key] = s->servers[later[key] ? SECOND_SIDE : 1]
					.now.rows[table_id][key];
	}
	confirm_plan(w, plan_index);
	await_fact(w, has_repair_ended, "the repair to end");
	check_repair_journal(w, later);
	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		if (!is_same_row(&loser->now.rows[table_id][key],
				 &expected[key]))
			world_bad(w, "%s: row %u/%u", failures[later[key]],
				  table_id, key);
	w->counts.promises++;
}

/* -- snapshot -------------------------------------------------------------- */
static void request_snapshot(struct world *w, uint32_t table_id)
{
	Synod__Command__Snapshot body;
	Synod__Command__Snapshot__Table table, *list = &table;

	synod__command__snapshot__init(&body);
	synod__command__snapshot__table__init(&table);
	table.table_id = table_id;
	body.tables = &list;
	body.n_tables = 1;
	body.target_id = SECOND_SIDE;
	log_body(w, &body.base);
}

static bool have_snapshots_finished(struct world *w)
{
	struct snapshot s = {0};

	while (snapshot_next(&current_leader(w)->kv, &s))
		if (s.state != SNAPSHOT_FINISHED)
			return false;
	return true;
}

/* A row that overtook a newer change would fail the oracle's clause `alarm`. */
static void run_snapshot(struct world *w)
{
	const struct scenario *s = w->scenario;

	for (uint32_t i = 0; i < N_SNAPSHOTS; i++)
		request_snapshot(w, s->first_table + i % 2);
	w->is_calm = false;
	scenario_run_fault(w);
	w->is_calm = true;
	await_fact(w, have_snapshots_finished, "the snapshots to finish");
}

/* Without read.seek, a snapshot begins again after a failover. */
static void check_snapshot(struct world *w, const Synod__Command__Batch *b)
{
	struct scenario *s = w->scenario;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0)
		while (txn.kind == TXN_HEAL && change_next(&r, &c) > 0) {
			const uint32_t key = server_key_number(c.key);
			uint64_t *last = &s->snapshot_ids[c.table_id][key];

			if (c.op != CHANGE_READ ||
			    c.table_id != b->mend_table_id)
				world_bad(w,
					  "foreign: a snapshot has row %u/%u",
					  c.table_id, key);
			if (*last == b->snapshot->id &&
			    s->search == SEARCH_SCAN)
				excuse_use(w, EXCUSE_SNAPSHOT_RESTARTED,
					   c.table_id, key);
			else if (*last == b->snapshot->id)
				world_bad(w,
					  "twice: a snapshot repeats row %u/%u",
					  c.table_id, key);
			*last = b->snapshot->id;
		}
	w->counts.promises++;
}

void promise_decided(struct world *w, uint64_t index)
{
	const struct entry *e = &w->log[index];

	check_refilled(w, e);
	if (!e->is_refused && e->view.kind == COMMAND_BATCH &&
	    e->view.batch.snapshot)
		check_snapshot(w, &e->view.batch);
}

void promise_run(struct world *w)
{
	static void (*const runs[PROMISE__N])(struct world *) = {
		[PROMISE_LAGGING] = run_lagging,
		[PROMISE_REFILLED] = run_refilled,
		[PROMISE_ALTERNATING] = run_alternating,
		[PROMISE_PLANNED] = run_planned,
		[PROMISE_FLAGS] = cutover_run,
		[PROMISE_SWITCHED] = modes_run,
		[PROMISE_SNAPSHOT] = run_snapshot};

	runs[w->scenario->promise](w);
}
