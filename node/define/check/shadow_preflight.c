/* Checks a target in shadow mode twice: for what it needs now, and for what it
 * will need to go live. */
#include <string.h>

#include "base/shell.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/define/check/internal.h"
#include "proto/lookup.h"

/*
 * Returns a copy of the tables in which shadow targets are not written, or NULL
 * if there are no such targets.
 */
static struct connector_table *only_read_tables(const struct mode_check *m,
						struct arena *arena)
{
	struct connector_table *list = NULL;

	for (size_t i = 0; i < m->n; i++) {
		const struct connector_table *t = &m->tables[i];

		if (!t->side->is_target ||
		    !sync_is_shadow(m->sync_of(m->ctx, t->table->id)))
			continue;
		if (!list)
			list = arena_copy(arena, m->tables,
					  m->n * sizeof *list);
		Synod__Definition__Side *side =
			arena_copy(arena, t->side, sizeof *side);

		side->is_target = false;
		list[i].side = side;
		list[i].wants_new_ranges = false;
	}
	return list;
}

static bool is_same_or_absent(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool has_finding(const struct connector_findings *all, size_t n,
			const struct connector_finding *f)
{
	for (size_t i = 0; i < n; i++)
		if (is_same_or_absent(all->list[i].text, f->text) &&
		    is_same_or_absent(all->list[i].table, f->table) &&
		    is_same_or_absent(all->list[i].fact, f->fact))
			return true;
	return false;
}

static const char *with_prefix(struct arena *arena, const char *prefix,
			       const char *text)
{
	struct plan_text l = {0};

	line_put(&l, "%s: %s", prefix, text);
	return arena_strdup(arena, l.text);
}

static void defer_finding(struct connector_findings *out,
			  struct connector_finding f)
{
	const char *prefix = f.is_fatal ? "needed to go live" : "once live";

	/* Leave facts as they are; the source's findings depend on them. */
	if (!f.fact) {
		f.text = with_prefix(out->arena, prefix, f.text);
		f.shape = f.shape ? with_prefix(out->arena, prefix, f.shape)
				  : NULL;
		f.labels = (f.labels &
			    (FINDING_NOTE | FINDING_ALIKE | FINDING_BY_HAND)) |
			   FINDING_WHEN_LIVE;
	}
	f.is_fatal = false;
	f.lacks = NULL;
	connector_find(out, false, NULL, NULL, "%s", "");
	out->list[out->n - 1] = f;
}

/* The sync that the finding would keep from completing its switch, or NULL. */
static const Synod__Definition__Sync *
blocked_sync(const struct mode_check *m, const struct connector_finding *f)
{
	if (!m->env || !m->env->current || !f->is_fatal || f->fact)
		return NULL;
	for (size_t i = 0; i < m->n; i++) {
		const struct connector_table *t = &m->tables[i];
		const Synod__Definition__Sync *was =
			lookup_sync_of(m->env->current, t->table->id);

		if (was && t->side->is_target &&
		    sync_is_shadow(m->sync_of(m->ctx, t->table->id)) &&
		    (!f->table || strcmp(f->table, t->side->table) == 0) &&
		    lookup_side(lookup_table(was, t->table->id),
				t->side->connection_id) &&
		    mode_is_still_writing(m->env, was))
			return was;
	}
	return NULL;
}

/* Adds a failure and returns true if the finding blocks a switch. */
static bool refuse_switch(const struct mode_check *m,
			  const struct connector_finding *f,
			  struct connector_findings *out)
{
	const Synod__Definition__Sync *s = blocked_sync(m, f);

	if (s)
		connector_find(
			out, true, NULL, NULL,
			"sync %.64s could not write its changes from before the switch to shadow mode: "
			"%.64s%s%.160s; "
			"go back with the account that can write, "
			"and change the account after `synodctl sync show %s` says that writing has stopped",
			s->name, f->table ? f->table : "", f->table ? ": " : "",
			f->text, SHELL_Q(s->name));
	return s != NULL;
}

static int run_check(const struct mode_check *m,
		     const struct connector_table *tables,
		     struct connector_findings *out, struct err *e)
{
	const int rc = m->check(m->ctx, tables, out, e);

	check_filter_by_apply_mode(m, out);
	return rc;
}

int mode_check_tables(const struct mode_check *m,
		      struct connector_findings *out, struct err *e)
{
	const struct connector_table *read = only_read_tables(m, out->arena);
	struct connector_findings live = {.arena = out->arena};
	struct err why = {0};
	const int rc = run_check(m, read ? read : m->tables, out, e);
	const size_t n = out->n;
	bool is_refused = false;

	if (rc || !read)
		return rc;
	if (run_check(m, m->tables, &live, &why))
		connector_find(&live, true, NULL, NULL,
			       "the write checks could not be completed: %s",
			       why.text);
	/* FINDING_FIRST concerns an initial load, which a cut-over is not. */
	for (size_t i = 0; i < live.n; i++) {
		const struct connector_finding *f = &live.list[i];

		if ((f->labels & FINDING_FIRST) || has_finding(out, n, f))
			continue;
		is_refused = is_refused || refuse_switch(m, f, out);
		defer_finding(out, *f);
	}
	return 0;
}
