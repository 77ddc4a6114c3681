/* A group is staged in all of its tables before the first one commits. A crash
 * can still leave some tables ahead of the task's checkpoint. The next owner
 * gets their rows again, and skips those up to each table's own checkpoint. */
#include "connectors/iceberg/apply.h"

#include <stdlib.h>

#include "connectors/iceberg/commit.h"
#include "connectors/iceberg/compact.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/takeover.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

/* The changes of all tables together may take this much memory. */
enum { CHANGES_BYTES_MAX = 48 << 20 };

/* -- opening --------------------------------------------------------------- */
static struct ice_target *find_target(struct apply_handle *h,
				      const struct connector_table *of)
{
	struct ice_target *added = &h->targets[h->n_targets];

	ice_table_init(&added->table, &h->session, of);
	added->changes.table = &added->table;
	for (struct ice_target *t = h->targets; t < added; t++) {
		if (!ice_name_equal(&t->table.name, &added->table.name))
			continue;
		if (of->table->id > t->table.of->table->id)
			t->table.of = of;
		ice_table_clear(&added->table);
		return t;
	}
	h->n_targets++;
	return added;
}

static int take_over(struct apply_handle *h, struct ice_target *t,
		     struct err *e)
{
	const int rc = ice_takeover(&t->table, &h->checkpoint, e);

	t->is_taken_over = rc == 0;
	t->awaits_repeat = t->table.progress.applied > h->checkpoint.applied;
	t->refreshed_us = connector_now_us();
	ice_target_note_write(t);
	return rc;
}

int ice_apply_convert(struct apply_handle *h, struct ice_target *t,
		      struct err *e)
{
	if (!t->table.plan.needs_conversion)
		return 0;
	for (size_t i = 0; i < h->n_routes; i++)
		if (h->routes[i].target == t)
			h->routes[i].older = (struct ice_binding){0};
	if (ice_target_refresh(t, e) || ice_takeover_convert(&t->table, e))
		return e->code;
	return ice_takeover(&t->table, &h->checkpoint, e);
}

static int open_tables(struct apply_handle *h, const struct apply_setup *setup,
		       struct err *e)
{
	struct arena *arena = &h->session.arena;
	int rc = 0;

	h->tables = setup->tables;
	h->n_routes = setup->n_tables;
	h->routes = arena_zero(arena, setup->n_tables + 1, sizeof *h->routes);
	h->targets = arena_zero(arena, setup->n_tables + 1, sizeof *h->targets);
	for (size_t i = 0; i < setup->n_tables; i++)
		h->routes[i].target = find_target(h, &setup->tables[i]);
	/* A table that a flag has switched off belongs to the old job, unless
	 * rows from before the switch arrive. */
	for (size_t i = 0; rc == 0 && i < h->n_targets; i++) {
		struct ice_target *t = &h->targets[i];

		if (!flag_is_table_off(t->table.of->table))
			rc = ice_table_blame(&t->table, take_over(h, t, e), e);
	}
	return rc;
}

int ice_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		   uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	int rc = ice_session_open(&h->session, &setup->target, e);

	ice_session_set_task(&h->session, setup->task_id, setup->epoch);
	if (rc || (rc = ice_checkpoint_open(&h->checkpoint, &h->session, e)) ||
	    (rc = open_tables(h, setup, e))) {
		ice_apply_close(h);
		return rc;
	}
	h->checked_us = connector_now_us();
	*applied_index = h->checkpoint.applied;
	*out = h;
	return 0;
}

/* Files that are still staged are left to the next session, which deletes them
 * as orphans. */
void ice_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	for (size_t i = 0; i < h->n_targets; i++) {
		ice_changes_discard(&h->targets[i].changes);
		ice_table_clear(&h->targets[i].table);
	}
	ice_checkpoint_clear(&h->checkpoint);
	ice_session_close(&h->session);
	free(h);
}

void ice_apply_interrupt(struct apply_handle *h)
{
	ice_session_interrupt(&h->session);
}

int64_t ice_apply_period_us(const struct apply_handle *h)
{
	return h->session.warehouse.every_us;
}

/* -- staging --------------------------------------------------------------- */
void ice_apply_roll_back(struct apply_handle *h)
{
	for (size_t i = 0; h->is_group_open && i < h->n_targets; i++) {
		struct ice_target *t = &h->targets[i];

		if (!t->is_in_group)
			continue;
		ice_changes_discard(&t->changes);
		ice_files_roll_back(&t->table);
		t->is_in_group = t->changes.has_erasure = false;
	}
	h->is_group_open = h->is_mid_key_change = false;
}

static int join_group(struct ice_target *t, struct err *e)
{
	if (t->is_in_group)
		return 0;
	if (ice_target_refresh(t, e))
		return e->code;
	t->is_in_group = true;
	t->table_id = t->table.progress.table_id;
	return ice_deletes_load(&t->table, e);
}

static int find_binding(struct apply_handle *h,
			const struct connector_table *of,
			const struct ice_binding **out, struct err *e)
{
	struct ice_route *route = &h->routes[of - h->tables];
	struct ice_table *t = &route->target->table;

	*out = of == t->of ? &t->plan.binding : &route->older;
	if ((*out)->n_keys)
		return 0;
	const int rc = ice_schema_bind(&t->plan.layout, of, &t->arena,
				       &route->older, e);

	e->about.table_id = rc ? of->table->id : 0;
	return rc;
}

/* A new table ID can have a new column in its key. The rows then arrive again,
 * and cannot replace the stored ones, which have no value in that column. */
static int follow_table_id(struct ice_target *t, const struct ice_binding *b,
			   struct err *e)
{
	const uint32_t was = t->table_id;

	t->table_id = b->of->table->id;
	if (was == 0 || was >= t->table_id || b->is_keyless)
		return 0;
	const int rc = ice_changes_flush(&t->changes, e);

	return rc ? rc : ice_deletes_stage_null_keys(&t->table, b, e);
}

/* The rows of one call that a table gets. */
struct target_rows {
	const struct apply_group *group;
	struct apply_rejects *rejects;
	size_t *places;
	size_t n;
};

static int add_rows(struct apply_handle *h, struct ice_target *t,
		    struct target_rows mine, struct err *e)
{
	const struct apply_row *rows = mine.group->rows;
	int rc = t->is_taken_over ? 0 : take_over(h, t, e);
	const uint64_t applied = t->table.progress.applied;
	size_t at = 0;

	while (applied > mine.group->from_index && at < mine.n &&
	       rows[mine.places[at]].index <= applied)
		at++;
	t->awaits_repeat &= at == 0;
	meter_add(h->session.target.meters, METER_REPEATS, at);
	if (rc == 0 && at < mine.n && (rc = ice_apply_convert(h, t, e)) == 0)
		rc = join_group(t, e);
	while (rc == 0 && at < mine.n) {
		const struct connector_table *of = rows[mine.places[at]].table;
		struct ice_run run = {.rows = rows, .places = mine.places + at};

		while (at + run.n < mine.n &&
		       rows[run.places[run.n]].table == of)
			run.n++;
		at += run.n;
		if ((rc = find_binding(h, of, &run.binding, e)) == 0 &&
		    (rc = follow_table_id(t, run.binding, e)) == 0)
			rc = ice_changes_add(&t->changes, &run, mine.rejects,
					     e);
	}
	return ice_table_blame(&t->table, rc, e);
}

static size_t target_of(const struct apply_handle *h,
			const struct apply_row *row)
{
	return (size_t)(h->routes[row->table - h->tables].target - h->targets);
}

/* Tables are independent, so the rows are sorted by table. */
static int add_call(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	size_t *starts = mem_zero(h->n_targets + 1, sizeof *starts);
	size_t *places = mem_zero(g->n + 1, sizeof *places);
	int rc = 0;

	for (size_t i = 0; i < g->n; i++)
		starts[target_of(h, &g->rows[i])]++;
	for (size_t i = 0; i < h->n_targets; i++)
		starts[i + 1] += starts[i];
	for (size_t i = g->n; i-- > 0;)
		places[--starts[target_of(h, &g->rows[i])]] = i;
	for (size_t i = 0; rc == 0 && i < h->n_targets; i++)
		if (starts[i] < starts[i + 1])
			rc = add_rows(h, &h->targets[i],
				      (struct target_rows){
					      g, rejects, places + starts[i],
					      starts[i + 1] - starts[i]},
				      e);
	free(places);
	free(starts);
	return rc;
}

/* The second half of a key change may need the values of the deleted row, which
 * a flush would forget. */
static int limit_memory(struct apply_handle *h, struct err *e)
{
	while (!h->is_mid_key_change) {
		struct ice_target *largest = h->targets;
		size_t n_bytes = 0;

		for (size_t i = 0; i < h->n_targets; i++) {
			const size_t own =
				ice_changes_bytes(&h->targets[i].changes);

			n_bytes += own;
			if (own > ice_changes_bytes(&largest->changes))
				largest = &h->targets[i];
		}
		if (n_bytes < CHANGES_BYTES_MAX)
			break;
		const int rc = ice_changes_flush(&largest->changes, e);

		if (rc)
			return ice_table_blame(&largest->table, rc, e);
	}
	return 0;
}

/* -- committing ------------------------------------------------------------ */
static int stage_table(struct ice_target *t, struct err *e)
{
	const enum ice_rewrite which = t->table.session->copies_on_write
					       ? ICE_REWRITE_DELETED
					       : ICE_REWRITE_ERASED;
	const int rc = ice_changes_flush(&t->changes, e);

	return rc ? rc : ice_compact_rewrite(&t->table, which, e);
}

/* If the rows that a table got before a crash have not come again, they were
 * held back, and will be applied a second time under other log indexes. */
static int commit_table(struct ice_target *t, uint64_t to_index, struct err *e)
{
	struct ice_table *table = &t->table;
	struct ice_progress *p = &table->progress;
	const bool is_doubtful = t->awaits_repeat && to_index >= p->applied;

	if (!t->is_in_group && !is_doubtful)
		return 0;
	if (!t->is_in_group && join_group(t, e))
		return e->code;
	if (is_doubtful)
		p->generation = (uint64_t)connector_wall_us();
	if (t->changes.has_erasure)
		p->purge_sequence = table->metadata.last_sequence + 1;
	p->applied = to_index;
	p->table_id = t->table_id;
	t->is_in_group = t->awaits_repeat = t->changes.has_erasure = false;
	ice_target_note_write(t);
	return ice_commit_snapshot(table, false, e);
}

static int commit_group(struct apply_handle *h, uint64_t to_index,
			struct err *e)
{
	struct ice_target *end = h->targets + h->n_targets;
	int rc = 0;

	for (struct ice_target *t = h->targets; rc == 0 && t < end; t++)
		if (t->is_in_group)
			rc = ice_table_blame(&t->table, stage_table(t, e), e);
	for (struct ice_target *t = h->targets; rc == 0 && t < end; t++)
		rc = ice_table_blame(&t->table, commit_table(t, to_index, e),
				     e);
	/* An erasure counts as applied only when no snapshot has its rows. */
	for (struct ice_target *t = h->targets; rc == 0 && t < end; t++) {
		if (!t->is_taken_over)
			continue;
		rc = ice_table_blame(&t->table, ice_target_purge(t, e), e);
		if (t->table.progress.applied <= to_index)
			ice_checkpoint_note(&h->checkpoint, &t->table);
	}
	h->is_group_open = false;
	return rc ? rc : ice_checkpoint_write(&h->checkpoint, to_index, e);
}

int ice_apply_submit(struct apply_handle *h, const struct apply_group *g,
		     struct apply_rejects *rejects, struct err *e)
{
	if (!g->has_begun)
		ice_apply_roll_back(h);
	if (g->from_index != h->checkpoint.applied)
		return err_set(
			e, ERR_CLOSED,
			"reconnecting because the checkpoint in Iceberg has moved; "
			"no action is needed");
	h->is_group_open = true;
	if (limit_memory(h, e) || add_call(h, g, rejects, e)) {
		apply_rejects_clear(rejects);
		return e->code;
	}
	if (rejects->n) {
		ice_apply_roll_back(h);
		apply_rejects_sort(rejects);
		return apply_rejects_fail(rejects, e);
	}
	if (g->n) {
		const struct change *last = &g->rows[g->n - 1].change;

		h->is_mid_key_change =
			last->op == CHANGE_DELETE && last->is_key_changed;
	}
	return g->goes_on ? 0 : commit_group(h, g->to_index, e);
}
