/* A group whose rows refer to each other. A new parent has no ID until it is
 * written, so the group goes in waves, all in one transaction: each wave has
 * the rows whose parents are known. Most groups are a single wave.
 *
 * A row that waits for a later wave is overtaken by inserts and updates of
 * other rows, but not by deletes. When no row can go, in this order:
 *
 *   1. nullable references are written as NULL, and set once they are known;
 *   2. deletes may overtake too;
 *   3. the rows are rejected, and wait as dead letters. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/interface/connector.h"
#include "node/task/task.h"
#include "node/task/translate/apply.h"
#include "proto/definition.pb-c.h"

enum { LOOK_AHEAD_ROWS = 256 }; /* after the known parents were forgotten */

enum stage {
	STAGE_WHOLE,
	STAGE_LOOSE, /* it may go with NULL for what is missing */
	STAGE_PATCH, /* it has gone so, and the references are left */
	STAGE_DONE
};
struct translated_item {
	enum stage stage;
	bool is_skipped; /* by the last wave, for a missing parent */
	bool is_early;   /* it was in the first wave */
};

struct waves {
	struct translate_apply *t;
	const struct apply_group *g;
	struct translated_item *items; /* one for each row of g */
	size_t first, n_left;
	/* Rows overtake only one whose parent comes after it. */
	bool is_strict;
	bool is_reordered, may_delete_early;
	/* Since the parents were looked up: a row was removed; a key may have
	 * got another ID. */
	bool has_removed, is_stale;
	size_t n_calls;

	/* The wave at hand, and the place of each of its rows in g. */
	struct apply_row *rows;
	size_t *places, n;
	struct map *held; /* rows that it has skipped; NULL: none */
	bool has_progress;
};

static bool is_plain_write(const struct change *c)
{
	return c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
	       c->op == CHANGE_READ;
}

/* -- rows that cannot be written ------------------------------------------- */
static void reject_waiting(struct waves *w, size_t i, const char *reason,
			   struct apply_rejects *rejects)
{
	struct apply_reject r = {
		.row = i, .verdict = APPLY_REFUSED, .code = ERR_NOTFOUND};
	char missing[384] = "a row that it references is written first";
	struct translate_row x;

	translate_row_of(w->t, &w->g->rows[i], &x);
	if (x.x.state == PARENT_MISSING)
		parents_explain(&x.x, missing, sizeof missing);
	snprintf(r.text, sizeof r.text, "%s: %s", reason, missing);
	apply_rejects_add(rejects, &r);
}

/* Those whose parent is neither in the target nor in the group. */
static void reject_orphans(struct waves *w, struct apply_rejects *rejects)
{
	struct row_deps *r = row_deps_new();

	for (size_t i = 0; i < w->g->n; i++)
		translate_tie(w->t, &w->g->rows[i], r, row_deps_add_row(r));
	(void)row_deps_ready(r, w->places);
	for (size_t i = 0; i < w->g->n; i++)
		if (row_deps_blocker(r, i))
			reject_waiting(w, i, "the row waits for its parent",
				       rejects);
	row_deps_free(r);
}

static void reject_skipped(struct waves *w, struct apply_rejects *rejects)
{
	for (size_t i = w->first; i < w->g->n; i++)
		if (w->items[i].is_skipped)
			reject_waiting(
				w, i,
				"the parent of the row is deleted, or both are in a cycle of NOT NULL columns",
				rejects);
}

/* A constraint failed at the commit, and in a transaction of several calls the
 * target does not say for which row. Without the later waves it will. */
static void reject_later_waves(struct waves *w, struct apply_rejects *rejects)
{
	parents_forget(&w->t->parents);
	for (size_t i = 0; i < w->g->n; i++)
		if (!w->items[i].is_early &&
		    parents_child(&w->t->parents,
				  w->g->rows[i].change.table_id))
			reject_waiting(w, i, "the row is retried separately",
				       rejects);
}

/* -- one wave -------------------------------------------------------------- */
static bool may_loosen(struct waves *w, size_t i)
{
	const struct apply_row *row = &w->g->rows[i];
	struct translate_row x;

	translate_row_of(w->t, row, &x);
	if (!x.values || !is_plain_write(&row->change) || !x.row.change.key.len)
		return false;
	for (size_t j = 0; j < x.x.child->n_links; j++) {
		const Synod__Definition__Reference *r =
			x.x.child->links[j].reference;

		if (r->field < row->change.n_values && !r->own->is_nullable &&
		    x.values[r->field].state == VALUE_UNREAD)
			return false;
	}
	return true;
}

static void loosen_row(struct translate_row *x)
{
	for (uint32_t i = 0; i < x->row.change.n_values; i++)
		if (x->values[i].state == VALUE_UNREAD)
			x->values[i] = (struct value){.state = VALUE_NULL};
}

/* Only its key and its references. */
static void make_patch(struct translate_row *x)
{
	const struct parent_child *c = x->x.child;
	struct change *change = &x->row.change;

	for (uint32_t i = c->n_key; i < change->n_values; i++) {
		bool is_link = false;

		for (size_t j = 0; j < c->n_links; j++)
			is_link |= c->links[j].reference->field == i;
		if (!is_link)
			x->values[i] = (struct value){.state = VALUE_ABSENT};
	}
	change->op = CHANGE_PATCH;
	change->is_insert = change->is_key_changed = change->has_before = false;
	x->row.is_insert = x->row.is_there = false;
}

static void note_parents(struct waves *w, const struct apply_row *row)
{
	const enum change_op op = row->change.op;
	const bool is_write = is_plain_write(&row->change) || op == CHANGE_MOVE;

	for (size_t i = 0; is_write && i < w->t->n_sources; i++) {
		const struct translate_source *s = &w->t->sources[i];

		w->is_stale |= s->table_id == row->change.table_id &&
			       (w->has_removed || op == CHANGE_MOVE ||
				s->parent->reference->is_natural);
	}
	w->has_removed |= !is_write;
}

static void add_row(struct waves *w, size_t i, struct translate_row *x)
{
	struct translated_item *item = &w->items[i];
	const bool is_loose = x->x.state == PARENT_MISSING && !x->is_void;

	if (is_loose)
		loosen_row(x);
	else if (item->stage == STAGE_PATCH)
		make_patch(x);
	item->stage = is_loose ? STAGE_PATCH : STAGE_DONE;
	item->is_early = w->n_calls == 0 && !is_loose;
	w->n_left -= !is_loose;
	w->has_progress = true;
	w->is_reordered |= w->held != NULL;
	if (x->is_void)
		return;
	w->places[w->n] = i;
	w->rows[w->n++] = x->row;
	note_parents(w, &w->g->rows[i]);
}

static bool is_key_held(const struct waves *w, uint32_t table_id,
			struct bytes key)
{
	const uint64_t digest = task_row_digest(table_id, key);
	struct bytes none;

	return w->held && key.len &&
	       map_get(w->held,
		       (struct bytes){(const uint8_t *)&digest, sizeof digest},
		       &none);
}

/* Changes of one row keep their order. */
static void hold_row(struct waves *w, const struct change *c)
{
	const struct bytes keys[] = {c->key, change_other_key(c)};

	w->held = w->held ? w->held : map_new();
	for (size_t i = 0; i < 2; i++) {
		const uint64_t digest = task_row_digest(c->table_id, keys[i]);

		map_put(w->held,
			(struct bytes){(const uint8_t *)&digest, sizeof digest},
			(struct bytes){0});
	}
}

/* False: the wave ends before this row. */
static bool offer_row(struct waves *w, size_t i)
{
	const struct change *c = &w->g->rows[i].change;
	struct translated_item *item = &w->items[i];
	struct translate_row x;

	if (w->held && !is_plain_write(c) &&
	    (!w->may_delete_early || c->op == CHANGE_TRUNCATE))
		return false;
	if (is_key_held(w, c->table_id, c->key) ||
	    is_key_held(w, c->table_id, change_other_key(c))) {
		hold_row(w, c);
		return true;
	}
	translate_row_of(w->t, &w->g->rows[i], &x);
	if (x.x.state == PARENT_UNKNOWN || (x.x.child && w->is_stale))
		return false;
	const bool is_missing = x.x.state == PARENT_MISSING && !x.is_void;

	if (is_missing && item->stage != STAGE_LOOSE && w->is_strict && w->n)
		return false;
	item->is_skipped = is_missing && item->stage != STAGE_LOOSE;
	if (!item->is_skipped)
		add_row(w, i, &x);
	if (is_missing)
		hold_row(w, c);
	return true;
}

/* True: it ended at a row whose parents are not looked up yet. */
static bool build_wave(struct waves *w)
{
	size_t i;

	arena_clear(&w->t->arena);
	w->n = 0;
	w->has_progress = false;
	while (w->first < w->g->n && w->items[w->first].stage == STAGE_DONE)
		w->first++;
	for (i = w->first; i < w->g->n; i++)
		if (w->items[i].stage != STAGE_DONE && !offer_row(w, i))
			break;
	map_free(w->held);
	w->held = NULL;
	bool is_unknown = false;

	for (size_t j = i;
	     j < w->g->n && j < i + LOOK_AHEAD_ROWS && !w->has_progress; j++) {
		struct translate_row x;

		translate_row_of(w->t, &w->g->rows[j], &x);
		is_unknown |= x.x.state == PARENT_UNKNOWN;
	}
	return is_unknown;
}

/* False: nothing helps. */
static bool escalate(struct waves *w)
{
	bool has_loosened = false;

	for (size_t i = w->first; i < w->g->n; i++) {
		struct translated_item *item = &w->items[i];

		if (item->is_skipped && item->stage == STAGE_WHOLE &&
		    may_loosen(w, i)) {
			item->stage = STAGE_LOOSE;
			has_loosened = true;
		}
	}
	if (has_loosened)
		return true;
	w->may_delete_early = !w->may_delete_early;
	return w->may_delete_early;
}

static void expect_parents(struct waves *w)
{
	struct translate_apply *t = w->t;

	if (w->is_stale) {
		parents_forget(&t->parents);
		w->is_stale = w->has_removed = false;
		return;
	}
	for (size_t i = 0; i < w->n; i++)
		for (size_t j = 0; j < t->n_sources; j++) {
			const struct value *by = translate_brought(
				t, &t->sources[j], &w->g->rows[w->places[i]]);

			if (by)
				parents_expect(&t->parents,
					       t->sources[j].parent, by);
		}
}

static int send_wave(struct waves *w, struct apply_rejects *rejects,
		     struct err *e)
{
	struct apply_group g = *w->g;

	g.rows = w->rows;
	g.n = w->n;
	g.has_begun |= w->n_calls > 0;
	g.goes_on |= w->n_left > 0;
	if (w->n_left)
		g.mode = SUBMIT_COMMIT;
	/* What an earlier wave wrote would pass for a concurrent change. */
	g.writes_over |= w->n_calls > 0;
	w->n_calls++;
	w->may_delete_early = false;
	const int rc = w->t->k->apply.submit(*w->t->handle, &g, rejects, e);

	for (size_t i = 0; i < rejects->n; i++)
		rejects->list[i].row = w->places[rejects->list[i].row];
	if (rc == 0 && w->n_left)
		expect_parents(w);
	return rc;
}

/* -- the group ------------------------------------------------------------- */
static int send_waves(struct waves *w, struct apply_rejects *rejects,
		      struct err *e)
{
	int rc = 0;

	do {
		const bool is_unknown = build_wave(w);

		if (w->n || w->n_left == 0)
			rc = send_wave(w, rejects, e);
		else if (!w->has_progress && !is_unknown && !escalate(w))
			reject_skipped(w, rejects);
		if (rc == 0 && w->n_left && rejects->n == 0)
			rc = parents_fetch(&w->t->parents, PARENTS_PLAIN, e);
	} while (rc == 0 && w->n_left && rejects->n == 0);
	return rc;
}

static int attempt_group(struct waves *w, struct apply_rejects *rejects,
			 struct err *e)
{
	const struct apply_group *g = w->g;
	struct translate_apply *t = w->t;

	*w = (struct waves){.t = t,
			    .g = g,
			    .items = w->items,
			    .n_left = g->n,
			    .is_strict = w->is_strict,
			    .rows = w->rows,
			    .places = w->places};
	memset(w->items, 0, g->n * sizeof *w->items);
	/* The parents of a transaction that was given up must not be found. */
	int rc = g->has_begun ? 0 : t->k->apply.abort(*t->handle, e);

	if (rc == 0)
		rc = translate_look_up(t, g->rows, g->n, e);
	if (rc < 0)
		return rc;
	reject_orphans(w, rejects);
	if (rejects->n == 0 && rc > 0 && g->has_begun)
		return err_set(
			e, ERR_BUSY,
			"the transaction on the target was rolled back to look up referenced rows" ADVICE_WAIT);
	rc = rejects->n ? 0 : send_waves(w, rejects, e);
	if (rc || rejects->n == 0)
		return rc;
	rc = t->k->apply.abort(*t->handle, e);
	return rc ? rc
		  : err_set(e, ERR_DATA,
			    "%zu rows wait as dead letters for the rows that they reference; "
			    "they are written when those rows arrive",
			    rejects->n);
}

static bool is_refusal(const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++)
		if (rejects->list[i].verdict == APPLY_REFUSED)
			return true;
	return rejects->n == 0;
}

int translate_write(struct translate_apply *t, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	struct waves w = {.t = t,
			  .g = g,
			  .items = mem_zero(g->n + 1, sizeof *w.items),
			  .is_strict = g->has_begun,
			  .rows = mem_zero(g->n + 1, sizeof *w.rows),
			  .places = mem_zero(g->n + 1, sizeof *w.places)};
	struct err why = {0};

	*rejects = (struct apply_rejects){0};
	int rc = attempt_group(&w, rejects, e);

	/* A row may have overtaken one that it needs by another constraint. */
	if (rc == ERR_DATA && w.is_reordered && !w.is_strict &&
	    is_refusal(rejects)) {
		apply_rejects_clear(rejects);
		*rejects = (struct apply_rejects){0};
		w.is_strict = true;
		rc = attempt_group(&w, rejects, e);
	}
	if (rc == ERR_DATA && rejects->n == 0 && apply_is_one_call(g))
		reject_later_waves(&w, rejects);
	if (rc == ERR_DATA && translate_rejects(t, rejects, &why))
		rc = err_copy(e, &why);
	free(w.items);
	free(w.rows);
	free(w.places);
	return rc;
}
