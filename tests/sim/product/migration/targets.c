/* The constraints of a mirror. The first site adds them, and the real schema
 * controller decides when each target gets them. The actions are a model of
 * node/run/schema/target_actions.c, in which every constraint is a late step.
 * Barriers, checkpoints and the capture's notices are real. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/resync/verify/barrier.h"
#include "cluster/core/tasks/task_reached.h"
#include "node/task/apply/context/row.h"
#include "tests/sim/product/migration/migration.h"
#include "tests/sim/product/reconcile/place.h"

/* The daemon is told that a proposal was lost. The model waits this long. */
enum { BARRIER_LOST_US = 3 * 1000 * 1000 };

/* -- the source ------------------------------------------------------------ */
void targets_add_constraint(struct world *w)
{
	struct migration *m = w->migration;
	struct site *s = &m->sites[1];
	const uint32_t table = (uint32_t)rng_below(&w->rng, SITE_TABLES);
	uint32_t *n = &s->tables[table].n_constraints;

	CHECK(*n < MIGRATION_CONSTRAINTS);
	world_trace(w, "site 1 adds constraint %u to table %u", *n, table);
	m->constraints[table][(*n)++] = (struct constraint){.place = s->n};
	m->changed_us = w->now_us;
	world_wake_capture(w, s->id);
}

void targets_decided(const struct member *node, uint64_t index)
{
	struct migration *m = node->w->migration;
	struct place p = {0};

	place_read(&p, ledger_position(&node->kv, 1));
	position_free(&p.tables);
	for (uint32_t t = 0; t < SITE_TABLES; t++)
		for (uint32_t i = 0; i < m->sites[1].tables[t].n_constraints;
		     i++) {
			struct constraint *c = &m->constraints[t][i];

			if (c->is_logged)
				continue;
			c->is_logged = p.seq >= c->place;
			c->index = index;
		}
}

/* -- the invariants -------------------------------------------------------- */
void targets_check_row(const struct site *s, const struct apply_row *row)
{
	const uint32_t table = site_table_of(row->change.table_id);
	const uint32_t n = s->tables[table].n_constraints;
	const uint64_t index = apply_row_log_index(row);

	if (s->id != 1 && n && !row->is_replay &&
	    index <= s->w->migration->constraints[table][n - 1].index)
		world_bad(s->w,
			  "early constraint: site %u gets a row of entry %llu "
			  "after constraint %u of table %u",
			  s->id, (unsigned long long)index, n - 1, table);
}

const char *targets_pending(const struct migration *m)
{
	for (uint32_t id = 2; id <= m->n_sites; id++) {
		for (uint32_t t = 0; t < SITE_TABLES; t++)
			if (m->sites[id].tables[t].n_constraints !=
			    m->sites[1].tables[t].n_constraints)
				return "a target lacks a constraint";
		if (m->targets[id].subject.plan != PLAN_NONE)
			return "a target's plan does not end";
	}
	return NULL;
}

/* -- the actions ----------------------------------------------------------- */
/* One turn of a target's subject, on the node of its apply task. */
struct turn {
	struct world *w;
	const struct member *node;
	struct site *site;
	struct target_subject *t;
};

static bool is_ready(const struct turn *x, uint32_t table)
{
	const struct tasks *tasks = &x->node->control.tasks;
	const uint32_t sync_id = task_sync(x->t->subject.id);
	const uint32_t id = (sync_id - 1) * SITE_TABLES + table + 1;

	return !tasks_is_paused(tasks, sync_id, id) &&
	       !(holds_targets(tasks, id) & catalog_bit(x->site->id));
}

static bool is_down(const struct site *s)
{
	return s->down_until_us > s->w->now_us;
}

/* A barrier stays valid only for the steps that were planned before it. */
static enum schema_result compare_catalogs(const struct turn *x)
{
	const struct site *source = &x->w->migration->sites[1];
	struct target_subject *t = x->t;
	struct schema_subject *s = &t->subject;
	const uint32_t version = site_catalog_version(source);
	const bool has_changed = version != t->version;
	uint32_t due[SITE_TABLES] = {0}, kept[SITE_TABLES] = {0};
	bool is_due = false, keeps_barrier = false;

	s->is_announced = false;
	t->n_comparisons++;
	s->can_rest = !is_down(source) && !is_down(x->site);
	if (!s->can_rest) {
		s->plan = PLAN_NONE;
		return RESULT_FAILED;
	}
	for (uint32_t i = 0; i < SITE_TABLES; i++) {
		const uint32_t has = x->site->tables[i].n_constraints;

		s->can_rest &= has == source->tables[i].n_constraints;
		if (!is_ready(x, i))
			continue;
		due[i] = source->tables[i].n_constraints;
		kept[i] = s->plan == PLAN_NONE ? 0 : t->planned[i];
		is_due |= due[i] > has;
		keeps_barrier |= kept[i] > has;
	}
	memcpy(t->planned, keeps_barrier ? kept : due, sizeof t->planned);
	if (!keeps_barrier)
		s->plan = is_due ? PLAN_NEW : PLAN_NONE;
	else if (s->plan == PLAN_HAS_ROWS)
		s->plan = PLAN_CONFIRMED;
	if (has_changed)
		s->changed_us = x->w->now_us;
	t->version = version;
	return has_changed ? RESULT_CHANGED : RESULT_UNCHANGED;
}

/* The daemon learns the entry's index. No earlier barrier has this token. */
static void request_barrier(const struct turn *x)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t source_id = 1;

	body.asked_ids = &source_id;
	body.n_asked_ids = 1;
	x->t->token = x->w->n_log + 1;
	x->t->asked_us = x->w->now_us;
	x->t->rows_index = 0;
	x->t->subject.plan = PLAN_AWAITS_ROWS;
	log_body(x->w, &body.base);
}

static void build_constraints(const struct turn *x)
{
	struct migration *m = x->w->migration;

	x->t->subject.plan = PLAN_NONE;
	for (uint32_t i = 0; i < SITE_TABLES && !is_down(x->site); i++)
		for (uint32_t *n = &x->site->tables[i].n_constraints;
		     *n < x->t->planned[i]; ++*n) {
			const struct constraint *c = &m->constraints[i][*n];

			world_trace(x->w,
				    "site %u gets constraint %u of table %u",
				    x->site->id, *n, i);
			if (!c->is_logged)
				world_bad(
					x->w,
					"early constraint: the log lacks rows "
					"from before constraint %u of table %u",
					*n, i);
			x->w->counts.constraints_built++;
			m->changed_us = x->w->now_us;
		}
}

/* -- the subjects ---------------------------------------------------------- */
static void update_subject(const struct turn *x)
{
	const struct ledger_barrier b = ledger_barrier_of(&x->node->kv, 1);
	struct target_subject *t = x->t;
	struct schema_subject *s = &t->subject;

	s->is_announced |= b.passed != t->passed;
	t->passed = b.passed;
	if (s->plan != PLAN_AWAITS_ROWS)
		return;
	if (!t->rows_index && b.passed >= t->token)
		t->rows_index = b.index;
	if (t->rows_index &&
	    task_reached(&x->node->control.tasks, s->id) >= t->rows_index)
		s->plan = PLAN_HAS_ROWS;
	else if (b.asked < t->token &&
		 x->w->now_us - t->asked_us > BARRIER_LOST_US)
		s->plan = PLAN_NONE;
}

static void run_turn(const struct turn *x)
{
	enum { ACTIONS_MAX = 16 };
	struct schema_subject *s = &x->t->subject;

	update_subject(x);
	for (int i = 0; i < ACTIONS_MAX; i++) {
		const struct schema_decision d = revisions_decide(x->node, s);

		if (!revisions_is_due(x->w, &d))
			return;
		if (d.action == ACTION_COMPARE) {
			revisions_note(x->w, s, d.action, compare_catalogs(x));
		} else if (d.action == ACTION_REQUEST_BARRIER) {
			request_barrier(x);
		} else {
			CHECK(d.action == ACTION_BUILD);
			build_constraints(x);
			revisions_note(x->w, s, d.action, RESULT_CONTINUE);
		}
	}
	world_bad(x->w, "restless: site %u always has an action due",
		  x->site->id);
}

/* A new owner starts with a new subject. */
static void follow_task(struct world *w, const struct task *task)
{
	struct migration *m = w->migration;
	const uint32_t id = task_connection(task->id);
	const struct turn x = {w, &w->members[task->node_id], &m->sites[id],
			       &m->targets[id]};

	if (!member_is_awake(x.node) || !x.node->control.catalog ||
	    !tasks_is_owner(&x.node->control.tasks, task->id, task->epoch))
		return;
	if (x.t->epoch != task->epoch || x.t->boot != x.node->boot)
		*x.t = (struct target_subject){
			.subject = {.kind = SUBJECT_TARGET, .id = task->id},
			.epoch = task->epoch,
			.boot = x.node->boot,
			.n_comparisons = x.t->n_comparisons};
	run_turn(&x);
}

void targets_follow(struct world *w)
{
	const struct tasks *tasks = &world_leader(w)->control.tasks;

	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *t = &tasks->list[i];

		if (task_kind(t->id) == TASK_APPLY && t->node_id &&
		    task_connection(t->id) != MIGRATION_BROKER)
			follow_task(w, t);
	}
}
