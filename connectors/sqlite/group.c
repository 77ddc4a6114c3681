/* The rows of one target transaction, in an order that its constraints allow.
 */
#include <stdlib.h>

#include "connectors/bonds.h"
#include "connectors/settle.h"
#include "connectors/sqlite/apply.h"

/* Longest search for rows that break foreign keys; what was found by then is
 * reported. */
enum { HUNT_US = 3000000 };

/* A step that was done: replayed when foreign keys are broken in the end. */
struct step {
	size_t row;
	bool is_yield;
	bool is_refused; /* when it was replayed, and by no foreign key */
};

struct group {
	struct apply_handle *h;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	struct bonds *bonds;
	struct refs_key *uniques; /* that bonds borrows */
	size_t *waiting;          /* rows that a constraint refused so far */
	size_t n_waiting;
	struct step *steps;
	size_t n_steps, cap_steps;
};

static void reject_row(struct group *x, size_t row,
		       const struct apply_reject *why)
{
	struct apply_reject r = *why;

	r.row = row;
	apply_rejects_add(x->rejects, &r);
}

static void note_step(struct group *x, size_t row, bool is_yield)
{
	x->steps =
		mem_room(x->steps, x->n_steps, &x->cap_steps, sizeof *x->steps);
	x->steps[x->n_steps++] = (struct step){row, is_yield, false};
}

/* 1: done with it, one way or the other; 0: it has to wait. */
static int attempt_row(struct group *x, size_t row, bool is_last, struct err *e)
{
	struct apply_reject why = {0};
	enum applied_fate fate = APPLIED_DONE;

	if (!is_last && bonds_block(x->bonds, row))
		return 0;
	int rc = sqlite_applied_row(x->h, &x->g->rows[row], &fate, &why, e);
	if (rc)
		return rc;
	/* A trigger of the target may end the whole transaction. */
	bool is_over = sqlite3_get_autocommit(x->h->db->conn);
	if (fate == APPLIED_DONE) {
		note_step(x, row, false);
		bonds_done(x->bonds, row);
		return 1;
	}
	if (fate == APPLIED_REFUSED && !is_last && !is_over)
		return 0;
	if (fate == APPLIED_REFUSED && !is_over)
		rc = sqlite_applied_rival(x->h, &x->g->rows[row], &why, e);
	if (rc) {
		value_buf_free(&why.existing);
		return rc;
	}
	reject_row(x, row, &why);
	bonds_done(x->bonds, row);
	if (is_over)
		return err_set(e, ERR_DATA, "%.400s", why.text);
	return 1;
}

/* From the first row that waits, rows that want the same unique value keep
 * their order. Otherwise a later one would take it for good. */
static int bind_unique_values(struct group *x, size_t first, struct err *e)
{
	const int rc = sqlite_orphans_read(x->h, e);
	size_t n = 0;

	if (rc)
		return rc;
	x->uniques = mem_zero(x->h->n_refs + 1, sizeof *x->uniques);
	for (size_t i = 0; i < x->h->n_refs; i++)
		if (!x->h->refs[i].parent)
			x->uniques[n++] = x->h->refs[i];
	bonds_free(x->bonds);
	x->bonds = bonds_new(x->g, x->uniques, n);
	for (size_t i = 0; i < first; i++)
		bonds_done(x->bonds, i);
	return 0;
}

static int first_pass(struct group *x, struct err *e)
{
	for (size_t i = 0; i < x->g->n; i++) {
		int rc = attempt_row(x, i, false, e);

		if (rc == 0 && x->n_waiting == 0)
			rc = bind_unique_values(x, i, e);
		if (rc < 0)
			return rc;
		if (rc == 0)
			x->waiting[x->n_waiting++] = i;
	}
	return 0;
}

/* Those that wait, once more; 1: some of them are done. */
static int next_pass(struct group *x, bool is_last, struct err *e)
{
	size_t n = x->n_waiting, n_left = 0;

	for (size_t i = 0; i < n; i++) {
		size_t row = x->waiting[i];
		int rc = attempt_row(x, row, is_last, e);

		if (rc < 0)
			return rc;
		if (rc == 0)
			x->waiting[n_left++] = row;
	}
	x->n_waiting = n_left;
	return n_left < n;
}

static int tell_row_there(void *ctx, const struct apply_row *row,
			  struct value_buf *out, struct err *e)
{
	struct apply_reject there = {0};
	int rc = sqlite_applied_there(ctx, row, &there, e);

	*out = there.existing;
	return rc;
}

/* In front of this savepoint nobody has yielded. */
static int retell_rejects(struct group *x, const char *savepoint, struct err *e)
{
	int rc = sqlite_db_execf(x->h->db, e, "ROLLBACK TO {%s}", savepoint);

	return rc ? rc
		  : settle_tell_again(x->g, x->rejects, tell_row_there, x->h,
				      e);
}

/* Rows that wait release their unique values and are tried again: all of them,
 * or those that no earlier row holds back. 1: some are done. */
static int yield_round(struct group *x, bool is_all, struct err *e)
{
	const size_t n = x->n_waiting;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < n; i++) {
		if (!is_all && bonds_block(x->bonds, x->waiting[i]))
			continue;
		rc = sqlite_applied_yield(x->h, &x->g->rows[x->waiting[i]], e);
		note_step(x, x->waiting[i], true);
	}
	if (rc == 0)
		rc = 1;
	while (rc > 0 && x->n_waiting)
		rc = next_pass(x, false, e);
	return rc < 0 ? rc : x->n_waiting < n;
}

/* A row may take part in several swaps, each of which needs a round. The limit
 * keeps rows that fail for another reason from making that quadratic. */
static int settle_yielding(struct group *x, struct err *e)
{
	enum { STEPS_A_ROW = 16 };
	int rc = sqlite_db_exec(x->h->db, "SAVEPOINT \"whole\"", e);

	while (rc == 0 && x->n_waiting && x->n_steps < STEPS_A_ROW * x->g->n) {
		rc = yield_round(x, false, e);
		if (rc == 0)
			rc = yield_round(x, true, e);
		if (rc <= 0)
			break;
		rc = 0;
	}
	if (rc == 0 && x->n_waiting)
		rc = next_pass(x, true, e);
	if (rc >= 0 && x->rejects->n)
		return retell_rejects(x, "whole", e);
	return rc < 0 ? rc : sqlite_db_exec(x->h->db, "RELEASE \"whole\"", e);
}

static int settle_waiting(struct group *x, struct err *e)
{
	int rc = 1;

	while (rc > 0 && x->n_waiting)
		rc = next_pass(x, false, e);
	return rc == 0 && x->n_waiting ? settle_yielding(x, e)
				       : (rc < 0 ? rc : 0);
}

/* -- foreign keys ---------------------------------------------------------- */
bool sqlite_group_is_clean(const struct apply_handle *h)
{
	int is_open = 0, unused = 0;

	(void)sqlite3_db_status(h->db->conn, SQLITE_DBSTATUS_DEFERRED_FKS,
				&is_open, &unused, 0);
	return !is_open;
}

/* 1: done; 0: it was refused. */
static int replay_step(struct group *x, const struct step *s, struct err *e)
{
	struct apply_reject why = {0};
	enum applied_fate fate = APPLIED_DONE;
	const struct apply_row *row = &x->g->rows[s->row];

	if (s->is_yield) {
		int rc = sqlite_applied_yield(x->h, row, e);

		return rc ? rc : 1;
	}
	int rc = sqlite_applied_row(x->h, row, &fate, &why, e);
	value_buf_free(&why.existing);
	return rc ? rc : fate == APPLIED_DONE;
}

/* Steps from first on until no foreign key is open; *end is behind the last.
 * 1: clean; 0: it never becomes so, and nothing is done. */
static int replay_run(struct group *x, size_t first, size_t *end, struct err *e)
{
	int rc = sqlite_db_exec(x->h->db, "SAVEPOINT \"one\"", e);
	size_t i = first;
	bool is_done = false;

	while (rc == 0 && i < x->n_steps && !is_done) {
		rc = replay_step(x, &x->steps[i], e);
		if (rc < 0)
			return rc;
		x->steps[i].is_refused = rc == 0;
		if (rc == 0 && i == first)
			break;
		i++;
		is_done = sqlite_group_is_clean(x->h);
		rc = 0;
	}
	if (rc)
		return rc;
	if (!is_done)
		rc = sqlite_db_exec(x->h->db, "ROLLBACK TO \"one\"", e);
	if (rc == 0)
		rc = sqlite_db_exec(x->h->db, "RELEASE \"one\"", e);
	*end = i;
	return rc ? rc : is_done;
}

/* The steps that leave a foreign key open for good go to the front of the list;
 * returns how many. */
static int hunt_orphans(struct group *x, struct err *e)
{
	int64_t end_us = connector_now_us() + HUNT_US;
	size_t n_bad = 0, end = 0;
	int rc = sqlite_db_exec(x->h->db, "ROLLBACK TO \"rows\"", e);

	for (size_t i = 0; rc == 0 && i < x->n_steps; i = end) {
		rc = replay_run(x, i, &end, e);
		if (rc < 0)
			return rc;
		if (rc == 0) {
			x->steps[n_bad++] = x->steps[i];
			end = i + 1;
		}
		rc = 0;
		if (n_bad && connector_now_us() > end_us)
			break;
	}
	return rc ? rc : (int)n_bad;
}

/* Alone, behind all others: it may have been held up by one of them only. */
static int retry_orphans(struct group *x, size_t n_bad, struct err *e)
{
	size_t n = x->n_steps, n_left = 0;
	int rc = 0;

	for (size_t i = 0; rc >= 0 && i < n_bad; i++) {
		size_t end = 0;

		x->n_steps = i + 1;
		rc = replay_run(x, i, &end, e);
		if (rc == 0)
			x->steps[n_left++] = x->steps[i];
	}
	x->n_steps = n;
	return rc < 0 ? rc : (int)n_left;
}

/* One that cannot be deleted says what is there. */
static int reject_bound(struct group *x, size_t row,
			const struct apply_reject *why, struct err *e)
{
	const struct apply_row *r = &x->g->rows[row];
	struct apply_reject mine = *why;
	int rc = 0;

	if (r->change.op == CHANGE_DELETE && !r->change.heir.len)
		rc = sqlite_applied_there(x->h, r, &mine, e);
	if (r->change.op != CHANGE_DELETE)
		mine.code = ERR_NOTFOUND;
	else if (mine.existing.len)
		mine.code = ERR_BUSY;
	reject_row(x, row, &mine);
	return rc;
}

static int find_orphans(struct group *x, struct err *e)
{
	struct apply_reject why = {
		.verdict = APPLY_REFUSED,
		.code = ERR_DATA,
		.text = "FOREIGN KEY constraint failed: the referenced row "
			"does not exist, or other rows still reference this "
			"row"};
	int rc = sqlite_db_exec(x->h->db, "ROLLBACK TO \"rows\"", e);

	if (rc == 0)
		rc = sqlite_orphans_find(x->h, x->g, x->rejects, e);
	if (rc || x->rejects->n)
		return rc;
	int n_bad = hunt_orphans(x, e);

	for (int last = -1; n_bad > 0 && n_bad != last;) {
		last = n_bad;
		n_bad = retry_orphans(x, (size_t)n_bad, e);
	}
	rc = n_bad < 0 ? n_bad : 0;
	/* A row that only fails without the others is not to blame. */
	bool has_culprit = false;
	for (int i = 0; i < n_bad; i++)
		has_culprit |= !x->steps[i].is_yield && !x->steps[i].is_refused;
	for (int i = 0; i < n_bad && rc == 0; i++)
		if (!x->steps[i].is_yield &&
		    !(has_culprit && x->steps[i].is_refused))
			rc = reject_bound(x, x->steps[i].row, &why, e);
	return rc ? rc : retell_rejects(x, "rows", e);
}

/* -- all of it ------------------------------------------------------------- */
/* Every row was written before the commit says no: any of them, of any call,
 * may be the one. So the table is asked. */
static int name_orphan(struct group *x, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(x->h->db,
				   "SELECT \"table\", rowid, parent"
				   " FROM pragma_foreign_key_check LIMIT 1",
				   &stmt, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(x->h->db, stmt, e);
	if (rc > 0)
		rc = err_set(
			e, ERR_DATA,
			"a large transaction violates a foreign key: row %lld "
			"of table \"%.128s\" references a missing row of table "
			"\"%.128s\"; add that row to the target",
			(long long)sqlite3_column_int64(stmt, 1),
			(const char *)sqlite3_column_text(stmt, 0),
			(const char *)sqlite3_column_text(stmt, 2));
	else if (rc == 0)
		rc = err_set(e, ERR_DATA,
			     "a large transaction violates a foreign key; add "
			     "the missing referenced rows to the target");
	sqlite3_finalize(stmt);
	return rc;
}

/* What is only a piece cannot be played again, and its foreign keys may be
 * whole with the next one. */
static int write_piece(struct group *x, struct err *e)
{
	int rc = 0;

	if (x->g->is_checked && x->h->db->options.has_foreign_keys)
		rc = sqlite_orphans_find(x->h, x->g, x->rejects, e);
	if (rc || x->rejects->n)
		return rc;
	rc = first_pass(x, e);
	if (rc == 0)
		rc = settle_waiting(x, e);
	if (rc == 0 && x->rejects->n == 0 && !x->g->goes_on &&
	    !sqlite_group_is_clean(x->h))
		rc = name_orphan(x, e);
	return rc;
}

static int write_whole_group(struct group *x, struct err *e)
{
	int rc = sqlite_db_exec(x->h->db, "SAVEPOINT \"rows\"", e);

	if (rc == 0)
		rc = first_pass(x, e);
	if (rc == 0)
		rc = settle_waiting(x, e);
	if (rc == 0 && x->rejects->n == 0 && !sqlite_group_is_clean(x->h))
		rc = find_orphans(x, e);
	if (rc == 0)
		rc = sqlite_db_exec(x->h->db, "RELEASE \"rows\"", e);
	return rc;
}

static int write_in_log_order(struct apply_handle *h,
			      const struct apply_group *g,
			      struct apply_rejects *rejects, struct err *e)
{
	struct group x = {.h = h, .g = g, .rejects = rejects};

	x.bonds = bonds_new(g, NULL, 0);
	x.waiting = mem_zero(g->n + 1, sizeof(*x.waiting));
	int rc = g->has_begun || g->goes_on ? write_piece(&x, e)
					    : write_whole_group(&x, e);
	bonds_free(x.bonds);
	free(x.uniques);
	free(x.waiting);
	free(x.steps);
	return rc;
}

int sqlite_group_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	const int outcome = sqlite_plan_write(h, g, e);
	int rc = outcome < 0 ? outcome : 0;

	if (outcome == PLAN_UNUSED || outcome == PLAN_FAILED)
		rc = write_in_log_order(h, g, rejects, e);
	if (rejects->n && rejects->list[0].verdict == APPLY_REFUSED)
		meter_add(h->target.meters, METER_SLOW_REJECTED_ROW, 1);
	else if (rc == 0 && outcome == PLAN_FAILED)
		meter_add(h->target.meters, METER_SLOW_PLAN_FAILED, 1);
	for (size_t i = 0; i < h->n_tables; i++)
		sql_free(&h->tables[i].bound);
	if (rc == 0 && rejects->n)
		rc = err_set(e, ERR_DATA, "%.400s", rejects->list[0].text);
	return rc;
}
