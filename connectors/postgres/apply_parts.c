/* Writes the parts of a group. The first one is an ordinary transaction on the
 * handle's own session. Each other one writes its early rows on an additional
 * session, and once its predecessor has committed, moves the checkpoint, writes
 * its late rows and commits.
 *
 * A part commits without waiting for later ones, so a later part may wait for
 * its locks. The reverse wait ends with a lock timeout. */
#include "base/check.h"
#include "connectors/postgres/apply_parallel.h"
#include "connectors/postgres/apply_pipe.h"

struct part {
	struct apply_group early, late;
	struct writing writing;
};

static void fill_part(struct apply_handle *h, const struct parts *p, size_t k,
		      struct part *out)
{
	const struct apply_group *g = p->group;
	const struct split *s = &p->split;
	struct apply_row *early =
		arena_alloc(&h->parallel->arena,
			    (s->n_early[k] + s->n_late[k]) * sizeof *early);
	struct apply_row *late = early + s->n_early[k];

	out->early = (struct apply_group){
		.rows = early,
		.from_index = k ? s->ends[k - 1] : g->from_index,
		.to_index = k + 1 < s->n_parts ? s->ends[k] : g->to_index};
	out->late = out->early;
	out->late.rows = late;
	for (size_t i = 0; i < g->n; i++) {
		if (p->claims.rows[i].part != k)
			continue;
		if (p->claims.rows[i].is_late)
			late[out->late.n++] = g->rows[i];
		else
			early[out->early.n++] = g->rows[i];
	}
}

/* Sets reorder rows, which an ordered table does not allow. Its rows are early
 * only in the first part that has any. */
static bool has_ordered_rows(const struct parts *p, const struct writing *w,
			     struct apply_handle *h)
{
	for (size_t i = 0; p->claims.has_ordered && i < w->g->n; i++) {
		struct apply_target *t;

		if (pg_apply_target_of(h, &w->g->rows[i], &t, NULL) == 0 &&
		    pg_claims_is_ordered(h, t))
			return true;
	}
	return false;
}

static int send_rows(struct apply_handle *h, const struct parts *p,
		     struct writing *w, struct err *e)
{
	w->h->may_copy = false;
	const int error = has_ordered_rows(p, w, h)
				  ? 0
				  : pg_sets_make(w->h, w->g, &w->sets, e);

	w->way = w->sets.n_in_sets ? WAY_SETS : WAY_ROWS;
	return error ? error : pg_pipe_send(w, e);
}

static int start_part(struct apply_handle *h, const struct parts *p, size_t k,
		      struct part *part, struct err *e)
{
	struct apply_handle *session = k ? h->parallel->extra[k - 1] : h;

	fill_part(h, p, k, part);
	part->writing =
		(struct writing){.h = session,
				 .g = &part->early,
				 .share = k ? SHARE_FIRST : SHARE_WHOLE};
	if (k == 0)
		return send_rows(h, p, &part->writing, e);
	arena_clear(&session->arena);
	session->has_deferrable = h->has_deferrable;
	const int error = pg_apply_limit_statements(session, e);

	return error ? error : send_rows(h, p, &part->writing, e);
}

/* Afterward part->writing.code says whether the server refused something. */
static int commit_part(struct apply_handle *h, const struct parts *p,
		       struct part *part, struct err *e)
{
	struct writing *w = &part->writing;
	int error = pg_pipe_take(w, e);

	if (error || w->code || w->share == SHARE_WHOLE)
		return error;
	*w = (struct writing){.h = w->h,
			      .g = &part->late,
			      .share = SHARE_LAST,
			      .guard = &p->claims.guard};
	error = send_rows(h, p, w, e);
	return error ? error : pg_pipe_take(w, e);
}

static void find_culprit(struct apply_handle *h, struct parts *p,
			 const struct writing *w)
{
	struct apply_target *t = NULL;

	if (w->code != ERR_DATA && w->code != ERR_BUSY)
		return;
	p->is_captured = w->failed.step == STEP_BEGIN && w->is_missing;
	p->is_outdated = w->failed.step == STEP_GUARD && w->is_missing;
	if (w->failed.set)
		t = w->failed.set->target;
	else if (w->failed.row)
		(void)pg_apply_target_of(h, w->failed.row, &t, NULL);
	p->culprit = t;
}

/* Losing an additional session only ends the parallel attempt. */
static bool is_fatal(size_t k, int error)
{
	return error == ERR_CLOSED || (error && k == 0);
}

int pg_parts_write(struct apply_handle *h, struct parts *p, struct err *e)
{
	const size_t n = p->split.n_parts;
	struct part *parts = arena_zero(&h->parallel->arena, n, sizeof *parts);
	struct err why = {0};
	size_t n_started = 0;
	int error = 0;

	CHECK(n <= h->parallel->n_extra + 1);
	p->index = p->group->from_index;
	while (n_started < n &&
	       !(error = start_part(h, p, n_started, &parts[n_started], &why)))
		n_started++;
	bool is_over = is_fatal(n_started, error);

	for (size_t k = 0; k < n_started && !is_over; k++) {
		error = commit_part(h, p, &parts[k], &why);
		is_over = is_fatal(k, error);
		if (!error)
			find_culprit(h, p, &parts[k].writing);
		if (error || parts[k].writing.code)
			break;
		p->n_committed++;
		p->index = parts[k].early.to_index;
	}
	if (p->n_committed == n)
		return 0;
	pg_parallel_disconnect(h);
	if (is_over)
		return err_copy(e, &why);
	return p->n_committed ? 0 : pg_pipe_undo(&parts[0].writing, e);
}
