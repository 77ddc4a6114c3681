#include "tests/sim/product/reconcile/modes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/write_gate.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/reconcile/scenario.h"

enum { MODES_MS_US = 1000, MODES_PATIENCE = 100 };

static Synod__Definition__WriteGate *shadow_gate(void)
{
	static Synod__Definition__WriteGate gate =
		SYNOD__DEFINITION__WRITE_GATE__INIT;

	gate.is_shadow = true;
	return &gate;
}

void modes_prepare(struct world *w)
{
	struct scenario *s = w->scenario;

	s->fault = FAULT_NONE;
	s->first_table = TABLE_BANK;
	s->last_table = TABLE_COPY;
	s->modes.starts_in_shadow = world_chance(w, 0.5);
}

void modes_declare(struct world *w, Synod__Definition__Sync *sync)
{
	if (w->scenario->modes.starts_in_shadow)
		sync->gate = shadow_gate();
	/* Rows that swap a unique value can end as dead letters that wait for
	 * each other, which takes a repair. */
	if (!w->scenario->constraints.has_unique)
		sync->reconcile->repair =
			SYNOD__DEFINITION__RECONCILE__REPAIR__PROPOSE;
}

/* -- the oracle ------------------------------------------------------------ */
/* The number of switches before the entry: odd in shadow mode. */
static size_t period_of(const struct modes *m, uint64_t index)
{
	size_t n = 0;

	while (n < m->n_switches && m->switches[n] < index)
		n++;
	return n;
}

bool modes_is_in_shadow(const struct modes *m)
{
	return m->n_switches % 2 == 1;
}

struct logged {
	uint64_t n_written, n_deleted;
	uint64_t last_index; /* of a batch that ends a transaction */
};

static struct logged count_log(const struct world *w, uint64_t after,
			       uint64_t upto)
{
	struct logged sum = {0};
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	for (uint64_t i = after + 1; i <= upto; i++) {
		const struct entry *e = &w->log[i];

		if (e->view.kind != COMMAND_BATCH || e->is_refused)
			continue;
		change_reader_init(&r, codec_bytes(e->view.batch.changes));
		while (change_next_txn(&r, &txn) > 0) {
			while (change_next(&r, &c) > 0) {
				if (txn.kind != TXN_SEGMENT)
					sum.last_index = i;
				if (txn.kind == TXN_HEAL ||
				    c.op == CHANGE_TRUNCATE)
					continue;
				sum.n_deleted += c.op == CHANGE_DELETE;
				sum.n_written += c.op != CHANGE_DELETE;
			}
		}
	}
	return sum;
}

void modes_applied(const struct server *s, const struct apply_group *g)
{
	const struct modes *m = &s->w->scenario->modes;

	for (size_t i = 0; i < g->n; i++)
		if (period_of(m, g->rows[i].index) % 2 == 1)
			world_bad(s->w,
				  "shadow: server %u gets a row of entry "
				  "%" PRIu64,
				  s->id, g->rows[i].index);
	if (m->is_stopped[s->id])
		world_bad(s->w, "stopped: server %u is written", s->id);
}

static void check_stopped(struct world *w)
{
	const struct scenario *s = w->scenario;

	for (uint32_t id = 2; id <= s->n_servers; id++) {
		const struct checkpoint *was =
			&s->modes.stopped[id].checkpoints[SYNC_BANK];
		const struct checkpoint *now =
			&s->servers[id].now.checkpoints[SYNC_BANK];

		if (s->modes.is_stopped[id] &&
		    (was->epoch != now->epoch || was->applied != now->applied))
			world_bad(w, "stopped: server %u was opened", id);
	}
}

static void check_drained(struct world *w, const Synod__Command__DryRun *in)
{
	struct modes *m = &w->scenario->modes;
	const struct server *s =
		&w->scenario->servers[task_connection(in->task_id)];
	const struct checkpoint *c = &s->now.checkpoints[SYNC_BANK];
	const size_t period = period_of(m, in->upto + 1);
	const uint64_t live_from = period > 1 ? m->switches[period - 2] : 0;

	if (c->applied < count_log(w, live_from, in->upto).last_index)
		world_bad(w, "drained: server %u stops at entry %" PRIu64,
			  s->id, c->applied);
	if (period == 1 && m->starts_in_shadow && c->epoch)
		world_bad(w, "stopped: server %u was opened", s->id);
	if (period < m->n_switches) {
		w->counts.late_switches++;
		return;
	}
	m->is_stopped[s->id] = m->is_job_allowed = true;
	m->stopped[s->id] = s->now;
	w->counts.ways_back += period > 1 || !m->starts_in_shadow;
}

static void check_counted(const struct member *node,
			  const Synod__Command__DryRun *in)
{
	struct world *w = node->w;
	const struct modes *m = &w->scenario->modes;
	const size_t period = period_of(m, in->upto);
	struct logged sum = {0};

	/* The counts are those of the last shadow period only. */
	if (period + 1 < m->n_switches)
		return;
	for (uint32_t id = TABLE_BANK; id <= TABLE_COPY; id++) {
		Synod__Command__DryRun__Table *t = dry_run_read(
			&node->kv, id, task_connection(in->task_id));

		sum.n_written += t ? t->n_written + t->n_refused : 0;
		sum.n_deleted += t ? t->n_deleted : 0;
		dry_run_free(t);
	}
	const struct logged log =
		count_log(w, m->switches[period - 1], in->upto);

	if (sum.n_written != log.n_written || sum.n_deleted != log.n_deleted)
		world_bad(w,
			  "counted: %" PRIu64 " and %" PRIu64 " of %" PRIu64
			  " and %" PRIu64 " changes",
			  sum.n_written, sum.n_deleted, log.n_written,
			  log.n_deleted);
	w->counts.dry_runs += log.n_written > 0;
}

static void note_revision(const struct member *node, uint64_t index)
{
	struct modes *m = &node->w->scenario->modes;

	if (sync_is_shadow(catalog_sync(node->control.catalog, SYNC_BANK)) ==
	    modes_is_in_shadow(m))
		return;
	CHECK(m->n_switches < MODES_SWITCHES);
	m->switches[m->n_switches++] = index;
	memset(m->is_stopped, 0, sizeof m->is_stopped);
	world_trace(node->w, "MODE %s after entry %" PRIu64,
		    modes_is_in_shadow(m) ? "shadow" : "live", index);
}

void modes_decided(const struct member *m, uint64_t index)
{
	const struct entry *e = &m->w->log[index];

	check_stopped(m->w);
	if (e->is_refused || e->view.kind != COMMAND_OTHER || !e->view.tree)
		return;
	if (e->view.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_REVISION)
		note_revision(m, index);
	if (e->view.tree->body_case != SYNOD__COMMAND__COMMAND__BODY_DRY_RUN)
		return;
	const Synod__Command__DryRun *in = e->view.tree->dry_run;

	if (in->step == SYNOD__COMMAND__DRY_RUN__STEP__BEGIN)
		check_drained(m->w, in);
	else
		check_counted(m, in);
	m->w->counts.cut_overs +=
		in->step == SYNOD__COMMAND__DRY_RUN__STEP__END;
}

/* -- the operator and the old job ------------------------------------------ */
/* The proposal may be lost, or refused because another one came first. */
static void propose_mode(struct world *w, bool is_shadow)
{
	const struct catalog *catalog =
		w->members[w->leader ? w->leader : 1].control.catalog;
	Synod__Command__Revision body;

	if (!catalog || !catalog_definition(catalog))
		return;
	Synod__Definition__Definition d = *catalog_definition(catalog);
	Synod__Definition__Sync sync = *d.syncs[0], *syncs[] = {&sync};

	synod__command__revision__init(&body);
	sync.gate = is_shadow ? shadow_gate() : NULL;
	d.syncs = syncs;
	body.definition.data =
		mem_alloc(protobuf_c_message_get_packed_size(&d.base));
	body.definition.len =
		protobuf_c_message_pack(&d.base, body.definition.data);
	body.base_revision = catalog_revision(catalog);
	body.time_us = world_wall(w);
	log_body(w, &body.base);
	free(body.definition.data);
	w->scenario->modes.is_job_allowed &= is_shadow;
}

static void run_old_job(struct world *w)
{
	struct scenario *s = w->scenario;
	struct server *target =
		&s->servers[rng_range(&w->rng, 2, s->n_servers)];
	const uint32_t table_id =
		(uint32_t)rng_range(&w->rng, s->first_table, s->last_table);

	if (!s->modes.is_job_allowed || !s->modes.is_stopped[target->id])
		return;
	if (world_chance(w, 0.1))
		users_truncate_unseen(target, table_id);
	else
		users_edit_unseen(target, table_id);
	w->counts.unseen_edits++;
	w->counts.old_job_runs++;
}

static void cause_trouble(struct world *w)
{
	struct scenario *s = w->scenario;
	struct server *server =
		&s->servers[rng_range(&w->rng, 1, s->n_servers)];

	if (world_chance(w, 0.75)) {
		world_hurt_node(w);
	} else if (world_chance(w, 0.8)) {
		server->boot++;
		server->down_until_us =
			w->now_us + rng_range(&w->rng, 10, 2500) * MODES_MS_US;
	} else if (!s->servers[1].stream_down_until_us) {
		(void)fault_inject(w, FAULT_POSITION);
	}
}

static void run_period(struct world *w, int64_t for_us)
{
	const int64_t end_us = w->now_us + for_us;

	while (!w->is_bad && w->now_us < end_us) {
		scenario_pass_time(w, rng_range(&w->rng, 1, 200) * MODES_MS_US);
		users_write(w);
		if (world_chance(w, 0.2))
			run_old_job(w);
		if (world_chance(w, 0.04))
			cause_trouble(w);
	}
}

/* Late proposals must have had their time before the mode counts as final. */
static void end_live(struct world *w)
{
	int n_live = 0;

	for (int i = 0; !w->is_bad && n_live < 3; i++) {
		n_live = modes_is_in_shadow(&w->scenario->modes) ? 0
								 : n_live + 1;
		if (n_live == 0)
			propose_mode(w, false);
		if (i == MODES_PATIENCE)
			world_bad(w, "stuck: the sync does not go live");
		run_period(w, (int64_t)1000 * MODES_MS_US);
	}
}

void modes_run(struct world *w)
{
	w->is_calm = false;
	for (int64_t n = rng_range(&w->rng, 1, 8); n > 0 && !w->is_bad; n--) {
		const int64_t most_ms = world_chance(w, 0.3) ? 100 : 5000;

		run_period(w, rng_range(&w->rng, 1, most_ms) * MODES_MS_US);
		if (world_chance(w, 0.2))
			people_pause(w, SYNC_BANK, 0, world_chance(w, 0.5));
		propose_mode(w, !modes_is_in_shadow(&w->scenario->modes));
	}
	end_live(w);
	people_mend(w);
	w->counts.promises++;
}
