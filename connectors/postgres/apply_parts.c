/* Writes the parts of a group. The first one is an ordinary transaction on the
 * handle's own session. Each other one writes its early rows on an additional
 * session, and once its predecessor has committed, moves the checkpoint, writes
 * its late rows and commits.
 *
 * A part commits without waiting for later ones, so a later part may wait for
 * its locks. The reverse wait ends with a lock timeout. */
#include "base/check.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_parallel.h"
#include "connectors/postgres/apply_pipe.h"

struct part {
	struct apply_group early, late;
	struct writing writing;
};

static void fill_part(struct apply_handle *h, const struct parallel_group *p,
		      size_t k, struct part *out)
{
	const struct apply_group *g = p->group;
	const size_t begin = k ? p->parts.ends[k - 1] : 0;
	const size_t end = p->parts.ends[k];
	struct apply_row *early =
		arena_alloc(&h->parallel->arena, (end - begin) * sizeof *early);
	struct apply_row *late = early + (end - begin - p->parts.n_late[k]);

	out->early = (struct apply_group){
		.rows = early,
		.from_index = k ? g->rows[begin - 1].index : g->from_index,
		.to_index = end < g->n ? g->rows[end - 1].index : g->to_index};
	out->late = out->early;
	out->late.rows = late;
	for (size_t i = begin; i < end; i++) {
		if (p->parts.is_late[i])
			late[out->late.n++] = g->rows[i];
		else
			early[out->early.n++] = g->rows[i];
	}
}

/* A later part is guarded at its end, for the tables of the whole group. */
static int send_rows(const struct parallel_group *p, struct writing *w,
		     struct err *e)
{
	w->way = WAY_SETS;
	const int error = pg_pipe_plan(w, e);

	if (w->share == SHARE_FIRST)
		w->guard = NULL;
	if (w->share == SHARE_LAST)
		w->guard = pg_guard_params(w->h, p->group, &w->h->arena);
	return error ? error : pg_pipe_send(w, e);
}

static int start_part(struct apply_handle *h, const struct parallel_group *p,
		      size_t k, struct part *part, struct err *e)
{
	struct apply_handle *session = k ? h->parallel->extra[k - 1] : h;

	fill_part(h, p, k, part);
	part->writing =
		(struct writing){.h = session,
				 .g = &part->early,
				 .share = k ? SHARE_FIRST : SHARE_WHOLE};
	if (k == 0)
		return send_rows(p, &part->writing, e);
	arena_clear(&session->arena);
	session->has_deferrable = h->has_deferrable;
	session->model = h->model;
	const int error = pg_apply_limit_statements(session, e);

	return error ? error : send_rows(p, &part->writing, e);
}

/* Afterward part->writing.code says whether the server refused something. */
static int commit_part(const struct parallel_group *p, struct part *part,
		       struct err *e)
{
	struct writing *w = &part->writing;
	int error = pg_pipe_take(w, e);

	if (error || w->code || w->share == SHARE_WHOLE)
		return error;
	*w = (struct writing){.h = w->h, .g = &part->late, .share = SHARE_LAST};
	error = send_rows(p, w, e);
	return error ? error : pg_pipe_take(w, e);
}

static void note_guards(struct parallel_group *p, const struct writing *w)
{
	if (w->code != ERR_DATA || !w->is_missing)
		return;
	p->is_captured = w->failed.step == STEP_BEGIN;
	p->is_outdated = w->failed.step == STEP_GUARD;
}

/* Losing an additional session only ends the parallel attempt. */
static bool is_fatal(size_t k, int error)
{
	return error == ERR_CLOSED || (error && k == 0);
}

int pg_parts_write(struct apply_handle *h, struct parallel_group *p,
		   struct err *e)
{
	const size_t n = p->parts.n;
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
		error = commit_part(p, &parts[k], &why);
		is_over = is_fatal(k, error);
		if (!error)
			note_guards(p, &parts[k].writing);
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
