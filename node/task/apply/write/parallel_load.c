/* Writes the loaded rows of a group on several sessions
 * (docs/internals/design/loads.md).
 *
 *   session 1   rows ────┄┄┄┄┄┄┄┄┄┄┄┄┄ commit
 *   session 2   rows ──────┄┄┄┄┄┄┄┄┄┄┄ commit
 *   the task's own          test epoch        checkpoint, other rows, commit
 *
 * Those rows commit before the checkpoint, so they are written again after a
 * crash. That must have no effect, and neither must their order. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/digest_set.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "node/task/apply/write/load_session.h"
#include "node/task/load_workers.h"
#include "proto/definition.pb-c.h"

enum {
	/* A smaller load is over before further sessions have connected. */
	LOAD_ROWS_MIN = 20000,
	SESSION_ROWS_MIN = 50,
	SESSIONS_IDLE_US = 1000 * 1000,
	/* A group grows with the number of sessions, up to this factor. */
	GROUP_SCALE_MAX = 3,
	/* After a failure, so many groups are written on one session. */
	SERIAL_GROUPS_MIN = 4,
	SERIAL_GROUPS_MAX = 1024,
	/* Each way is measured for this long. Unless the definition asks for
	 * the sessions, they stay only if they gain this much. */
	TRIAL_US = 700 * 1000,
	GAIN_MIN_PERCENT = 15,
	SLOWER_GROUPS_MIN = 128,
};

/* The rows of a group, in log order within each list. */
struct load_split {
	struct apply_row *loaded, *others;
	size_t *places; /* of the others in the group */
	size_t n_loaded, n_others;
};

/* -- sessions -------------------------------------------------------------- */
void parallel_load_init(struct parallel_load *p)
{
	CHECK(pthread_mutex_init(&p->lock, NULL) == 0);
}

void parallel_load_free(struct parallel_load *p)
{
	CHECK(p->n_sessions == 0);
	pthread_mutex_destroy(&p->lock);
}

static void set_session_count(struct apply *a, size_t n)
{
	struct parallel_load *p = &a->write->load;

	thread_lock(&p->lock);
	p->n_sessions = n;
	thread_unlock(&p->lock);
	p->trial = (struct load_trial){0};
	a->group.scale = n < GROUP_SCALE_MAX ? n : GROUP_SCALE_MAX;
}

void parallel_load_end(struct apply *a)
{
	struct parallel_load *p = &a->write->load;
	const size_t n = p->n_sessions;

	set_session_count(a, 0);
	for (size_t i = 0; i < n; i++)
		load_session_close(p->sessions[i]);
}

void parallel_load_interrupt(struct apply *a)
{
	struct parallel_load *p = &a->write->load;

	thread_lock(&p->lock);
	for (size_t i = 0; i < p->n_sessions; i++)
		load_session_interrupt(p->sessions[i]);
	thread_unlock(&p->lock);
}

/* Keeps the sessions' writes from counting as another client's edits, which
 * would make a cutover compare the tables again. Call it between two groups,
 * before the sessions end. After a count, part of them is counted already. */
static void claim_session_writes(struct apply *a)
{
	const struct parallel_load *p = &a->write->load;

	if (!p->last_count || p->last_count != write_count_index(a))
		return;
	for (size_t i = 0; i < p->n_sessions; i++) {
		if (!load_session_is_idle(p->sessions[i]))
			continue;
		struct apply_writes *writes =
			mem_zero(a->tables.n + 1, sizeof *writes);

		load_session_count(p->sessions[i], writes);
		if (load_session_await(p->sessions[i]))
			write_count_expect(a, writes);
		free(writes);
	}
}

int64_t parallel_load_step(struct apply *a, int64_t wait_us)
{
	const struct parallel_load *p = &a->write->load;
	const int64_t left_us = p->used_us + SESSIONS_IDLE_US - apply_now(a);

	if (p->n_sessions && left_us > 0)
		return left_us < wait_us ? left_us : wait_us;
	if (p->n_sessions) {
		claim_session_writes(a);
		parallel_load_end(a);
	}
	return wait_us;
}

/* Closing a session rolls it back. */
static int give_up(struct apply *a)
{
	struct parallel_load *p = &a->write->load;

	parallel_load_end(a);
	p->n_serial_last = p->n_serial_left =
		(size_t)backoff_next(SERIAL_GROUPS_MIN, SERIAL_GROUPS_MAX,
				     (int64_t)p->n_serial_last);
	return APPLY_DECLINED;
}

static int open_sessions(struct apply *a, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct apply_setup setup = {0};
	size_t n = load_workers_of(apply_sync(a));
	const int n_spare = k->apply.load.count_spare_sessions(a->handle, e);

	if (n_spare < 0)
		return n_spare;
	n = n < (size_t)n_spare ? n : (size_t)n_spare;
	n = n < LOAD_SESSIONS_MAX ? n : LOAD_SESSIONS_MAX;
	if (n < 2)
		return give_up(a);
	target_describe(a, &setup);
	a->write->load.last_count = write_count_index(a);
	for (size_t i = 0; i < n; i++)
		a->write->load.sessions[i] = load_session_open(k, &setup);
	set_session_count(a, n);
	return APPLY_DECLINED;
}

/* Further sessions cost CPU time, so they slow a load that is short of it.
 * Returns false if they should end. */
static bool measure_rate(struct apply *a, size_t n_rows, bool is_parallel)
{
	struct parallel_load *p = &a->write->load;
	const int64_t spent_us = apply_now(a) - p->trial.from_us;

	if (!p->trial.from_us || p->trial.is_parallel != is_parallel) {
		p->trial = (struct load_trial){.from_us = apply_now(a),
					       .is_parallel = is_parallel};
		return true;
	}
	p->trial.n_rows += n_rows;
	if (spent_us < TRIAL_US)
		return true;
	const double rate = (double)p->trial.n_rows / (double)spent_us;

	p->trial.from_us = 0;
	if (!is_parallel)
		p->serial_rate = rate;
	return !is_parallel ||
	       100 * rate >= (100 + GAIN_MIN_PERCENT) * p->serial_rate;
}

/* -- which rows ------------------------------------------------------------ */
/* A capture of the target recognizes Synod's rows by the checkpoint before
 * them. */
static bool may_split_group(const struct apply *a, const struct apply_group *g)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	return a->spec->connector->apply.load.is_independent && sync &&
	       !sync->is_two_way && load_workers_of(sync) > 1 &&
	       g->mode == SUBMIT_COMMIT && apply_is_one_call(g) &&
	       !a->large.is_on && !a->translate && !a->tables.n_behind &&
	       !a->tables.list->has_consumer && !refill_has_open_table(a);
}

static bool affects_one_key(const struct change *c)
{
	return (c->op == CHANGE_READ || c->op == CHANGE_PUT ||
		c->op == CHANGE_PATCH || c->op == CHANGE_DELETE) &&
	       !c->is_key_changed && !c->heir.len;
}

static bool is_loaded_row(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ && row->kind == TXN_LOAD &&
	       row->is_authority && !row->is_replay;
}

/* Returns 0 if some change affects rows that its key does not name. */
static size_t count_loaded_rows(const struct apply_group *g)
{
	size_t n = 0;

	for (size_t i = 0; i < g->n; i++) {
		if (!affects_one_key(&g->rows[i].change))
			return 0;
		n += is_loaded_row(&g->rows[i]);
	}
	return n;
}

static void find_repeated_keys(const struct apply_group *g,
			       struct digest_set *repeated)
{
	struct digest_set seen;

	digest_set_init(&seen, g->n);
	digest_set_init(repeated, g->n);
	for (size_t i = 0; i < g->n; i++) {
		const uint64_t digest = apply_row_digest(&g->rows[i]);

		digest_set_add(digest_set_has(&seen, digest) ? repeated : &seen,
			       digest);
	}
	digest_set_free(&seen);
}

static struct load_split split_rows(const struct apply *a,
				    const struct apply_group *g)
{
	struct load_split s = {.loaded = mem_alloc(g->n * sizeof *s.loaded),
			       .others = mem_alloc(g->n * sizeof *s.others),
			       .places = mem_alloc(g->n * sizeof *s.places)};
	struct digest_set repeated;
	bool is_independent = false;

	find_repeated_keys(g, &repeated);
	for (size_t i = 0; i < g->n; i++) {
		const struct apply_row *row = &g->rows[i];

		if (i == 0 || row->table != row[-1].table)
			is_independent =
				a->spec->connector->apply.load.is_independent(
					a->handle, row->change.table_id);
		if (is_independent && is_loaded_row(row) &&
		    !(repeated.n &&
		      digest_set_has(&repeated, apply_row_digest(row)))) {
			s.loaded[s.n_loaded++] = *row;
		} else {
			s.places[s.n_others] = i;
			s.others[s.n_others++] = *row;
		}
	}
	digest_set_free(&repeated);
	return s;
}

/* -- writing --------------------------------------------------------------- */
static bool await_sessions(struct load_session *const *sessions, size_t n)
{
	bool have_succeeded = true;

	for (size_t i = 0; i < n; i++)
		have_succeeded &= load_session_await(sessions[i]);
	return have_succeeded;
}

/* The sessions hold their rows' locks by now. If the task still has its epoch,
 * a later owner therefore writes after them, or ends them. */
static int test_epoch(struct apply *a, const struct apply_group *g,
		      struct err *e)
{
	const struct apply_group none = {.from_index = g->from_index,
					 .to_index = g->from_index};
	struct apply_rejects rejects = {0};
	const int rc = target_write(a, &none, &rejects, e);

	apply_rejects_clear(&rejects);
	return rc;
}

static int write_loaded_rows(struct apply *a, const struct apply_group *g,
			     const struct load_split *s, struct err *e)
{
	struct parallel_load *p = &a->write->load;
	struct load_session *idle[LOAD_SESSIONS_MAX];
	size_t n = 0;

	for (size_t i = 0; i < p->n_sessions; i++)
		if (load_session_is_idle(p->sessions[i]) &&
		    (n + 1) * SESSION_ROWS_MIN <= s->n_loaded)
			idle[n++] = p->sessions[i];
	if (n < 2)
		return APPLY_DECLINED;
	const struct apply_row *rows =
		target_widen_rows(a, s->loaded, s->n_loaded);

	for (size_t i = 0, from = 0; i < n; i++) {
		const size_t end = s->n_loaded * (i + 1) / n;

		load_session_write(idle[i], rows + from, end - from);
		from = end;
	}
	breaker_call_begin(a);
	const bool are_written = await_sessions(idle, n);

	breaker_call_end(a);
	const int rc = are_written ? test_epoch(a, g, e) : APPLY_DECLINED;

	if (rc) {
		(void)give_up(a);
		return rc;
	}
	for (size_t i = 0; i < n; i++)
		load_session_commit(idle[i]);
	if (!await_sessions(idle, n))
		return give_up(a);
	return APPLY_DONE;
}

static int write_other_rows(struct apply *a, const struct apply_group *g,
			    const struct load_split *s,
			    struct apply_rejects *rejects, struct err *e)
{
	struct apply_group rest = *g;

	rest.rows = s->others;
	rest.n = s->n_others;
	const int rc = target_write(a, &rest, rejects, e);

	for (size_t i = 0; i < rejects->n; i++)
		rejects->list[i].row = s->places[rejects->list[i].row];
	return rc;
}

static bool are_workers_set(const struct apply *a)
{
	const Synod__Definition__Initial *initial = apply_sync(a)->initial;

	return initial && initial->workers;
}

static bool wants_sessions(struct apply *a, size_t n_rows)
{
	struct parallel_load *p = &a->write->load;

	p->n_rows += n_rows;
	if (n_rows < (size_t)2 * SESSION_ROWS_MIN)
		return false;
	if (!are_workers_set(a) && !measure_rate(a, n_rows, p->was_parallel)) {
		if (p->n_serial_last < SLOWER_GROUPS_MIN / 2)
			p->n_serial_last = SLOWER_GROUPS_MIN / 2;
		claim_session_writes(a);
		(void)give_up(a);
	}
	p->was_parallel = false;
	if (p->n_serial_left == 0)
		return p->n_rows >= LOAD_ROWS_MIN &&
		       (are_workers_set(a) || p->serial_rate > 0);
	p->n_serial_left--;
	return false;
}

int parallel_load_write(struct apply *a, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	struct parallel_load *p = &a->write->load;

	if (!may_split_group(a, g) || !wants_sessions(a, count_loaded_rows(g)))
		return APPLY_DECLINED;
	const struct load_split s = split_rows(a, g);
	int rc = APPLY_DECLINED;

	if (s.n_loaded)
		rc = p->n_sessions ? write_loaded_rows(a, g, &s, e)
				   : open_sessions(a, e);
	p->was_parallel = rc == APPLY_DONE;
	if (rc == APPLY_DONE)
		rc = write_other_rows(a, g, &s, rejects, e);
	if (s.n_loaded)
		p->used_us = apply_now(a);
	free(s.loaded);
	free(s.others);
	free(s.places);
	return rc;
}
