#include "connectors/common/tracking/layer.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/schema/model.h"
#include "connectors/common/tracking/catalog.h"
#include "connectors/common/tracking/ddl.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	LAYER_ARENA_BYTES = 64 << 10,
	/* A backlog of an outdated definition needs one seed, after its end. */
	BYPASS_QUIET_US = 2 * 1000 * 1000
};

/* The task holds only the table that an error names, and does not know the
 * history tables. */
static int blame_table(const struct layer *l, int rc, struct err *e)
{
	for (size_t i = 0; rc < 0 && e && i < l->n_tables; i++) {
		const struct tracking_table *t = &l->tables[i];

		if (!t->history || !err_is_about(e, t->history->side->table))
			continue;
		err_about(e, rc, t->plain->side->table, NULL);
		e->about.table_id = t->plain->table->id;
		break;
	}
	return rc;
}

/* -- opening --------------------------------------------------------------- */
/* Replaces the tables of the setup by those of the wrapped connector. A target
 * that commits them one by one does so in this order. The clock comes first, to
 * say how far the others may be ahead. The history tables come next, so that
 * none is seeded from a table that is ahead of it. */
static void lay_out(struct layer *l, struct apply_setup *setup)
{
	struct connector_table *all =
		arena_zero(&l->arena, 2 * l->n_tables + 1, sizeof *all);
	size_t n = 1;

	l->tables = arena_zero(&l->arena, l->n_tables, sizeof *l->tables);
	for (size_t i = 0; i < l->n_tables; i++) {
		const struct connector_table *t = &setup->tables[i];

		l->tables[i] = (struct tracking_table){
			.plain = t,
			.finder.table = t,
			.n_keys = layout_count_keys(t->table),
			.n_fields = t->table->n_fields,
			.has_marks = l->options.columns[TRACKING_DELETED] &&
				     !keyless_is(t->table)};
		if (layout_is_outdated(t) ||
		    !tracking_has_history(&l->options, t->table, t->side))
			continue;
		all[n] = layout_history(l->source.k, &l->options, t, &l->arena);
		l->tables[i].history = l->tables[i].finder.table = &all[n++];
	}
	l->n_added = n > 1 ? n : 0;
	for (size_t i = 0; i < l->n_tables; i++) {
		all[n] = layout_widen(&setup->tables[i], l->options.columns,
				      &l->arena);
		l->tables[i].wide = &all[n++];
	}
	if (l->n_added) {
		l->clock.task =
			schema_text(&l->arena, "%s/%u", setup->target.cluster,
				    setup->task_id);
		all[0] = layout_clock(l->source.k, &l->target, l->clock.task,
				      &l->arena);
		l->clock.table = all;
	}
	setup->tables = l->n_added ? all : all + 1;
	setup->n_tables = l->n_added + l->n_tables;
}

static void find_successors(struct layer *l)
{
	struct tracking_table *end = l->tables + l->n_tables;

	for (struct tracking_table *t = l->tables; t < end; t++)
		for (struct tracking_table *next = t + 1;
		     next < end && !t->history && l->n_added; next++)
			if (next->history && strcmp(next->plain->side->table,
						    t->plain->side->table) == 0)
				t->successor = next;
}

static int prepare_schema(struct layer *l, struct err *e)
{
	struct tracking_ddl ddl = {
		.k = l->source.k, .target = &l->target, .arena = &l->out_arena};
	int rc = tracking_ddl_plan(&ddl, l->first, l->n_tables, e);

	if (rc == 0)
		rc = tracking_ddl_run(&ddl, e);
	arena_clear(&l->out_arena);
	return rc;
}

int layer_open(const struct apply_setup *setup, struct apply_handle **out,
	       uint64_t *applied_index, struct err *e)
{
	const struct connector *k = tracking_wrapped(&setup->target);
	struct layer *l = mem_zero(1, sizeof *l);
	struct apply_handle *h = (struct apply_handle *)(void *)l;
	struct apply_setup wide = *setup;

	CHECK(pthread_mutex_init(&l->lock, NULL) == 0);
	arena_init(&l->arena, LAYER_ARENA_BYTES);
	arena_init(&l->state_arena, LAYER_ARENA_BYTES);
	arena_init(&l->out_arena, LAYER_ARENA_BYTES);
	l->target = setup->target;
	l->source = (struct reader_source){.k = k, .target = &l->target};
	l->options = tracking_options_of(k, setup->target.connection);
	l->first = setup->tables;
	l->n_tables = setup->n_tables;
	lay_out(l, &wide);
	find_successors(l);
	int rc = prepare_schema(l, e);

	if (rc == 0)
		rc = k->apply.open(&wide, &l->inner, &l->applied, e);
	if (rc == 0 && k->apply.sql.open_reader)
		l->source.session = l->inner;
	if (rc == 0 && l->clock.table)
		rc = clock_open(l, e);
	if (blame_table(l, rc, e)) {
		layer_close(h);
		return rc;
	}
	*applied_index = l->applied;
	*out = h;
	return 0;
}

void layer_interrupt(struct apply_handle *h)
{
	struct layer *l = layer_of(h);

	l->source.k->apply.interrupt(l->inner);
	pthread_mutex_lock(&l->lock);
	if (l->blocking)
		tracking_reader_functions(l->source.k).interrupt(l->blocking);
	pthread_mutex_unlock(&l->lock);
}

void layer_close(struct apply_handle *h)
{
	struct layer *l = layer_of(h);

	if (!l)
		return;
	states_forget(l);
	for (size_t i = 0; i < l->n_tables; i++)
		states_close_reader(l, l->tables[i].finder.reader);
	l->source.k->apply.close(l->inner);
	pthread_mutex_destroy(&l->lock);
	arena_free(&l->arena);
	arena_free(&l->state_arena);
	arena_free(&l->out_arena);
	free(l->out);
	free((void *)l->causes);
	free(l);
}

/* -- the rows for the wrapped connector ------------------------------------ */
struct value *layer_values(struct apply_row *row)
{
	return (struct value *)(uintptr_t)row->values;
}

struct apply_row *layer_add(struct layer *l, const struct connector_table *t,
			    enum change_op op, struct bytes key)
{
	const uint32_t n = (uint32_t)t->table->n_fields;
	const struct apply_row *cause = l->row, *last = &l->last_out;
	struct value *values = arena_zero(&l->out_arena, n + 1, sizeof *values);
	const bool has_values = op != CHANGE_DELETE && op != CHANGE_TRUNCATE;

	key.data =
		key.len ? arena_copy(&l->out_arena, key.data, key.len) : NULL;
	if (has_values && !keyless_is(t->table))
		(void)change_key_values(key, values, n);
	l->out = mem_room(l->out, l->n_out, &l->out_cap, sizeof *l->out);
	l->causes = mem_room((void *)l->causes, l->n_out, &l->causes_cap,
			     sizeof(void *));
	l->causes[l->n_out] = cause->table ? cause : NULL;
	l->last_out = (struct apply_row){
		.table = t,
		.change = {.op = op,
			   .table_id = t->table->id,
			   .key = key,
			   .n_values = has_values ? n : 0},
		.values = values,
		.is_authority = true,
		.index = cause->index,
		.ordinal = cause->ordinal,
		.nth = last->table && last->index == cause->index &&
				       last->ordinal == cause->ordinal
			       ? last->nth + 1
			       : 0,
		.commit_us = cause->commit_us,
		.kind = TXN_LOCAL,
		.txn = cause->txn,
		.is_cut = cause->is_cut};
	l->out[l->n_out] = l->last_out;
	return &l->out[l->n_out++];
}

/* Passes on the first reject of each row of the group. */
static int take_rejects(struct layer *l, const struct apply_rejects *inner,
			struct err *e)
{
	const struct apply_row *previous = NULL;

	for (size_t i = 0; i < inner->n; i++) {
		struct apply_reject r = inner->list[i];
		const struct apply_row *cause = l->causes[r.row];

		if (!cause) {
			const char *table = l->out[r.row].table->side->table;

			apply_rejects_clear(l->rejects);
			return err_set_about(
				e, ERR_SCHEMA, table, NULL,
				"could not write to table %s: %.250s; "
				"give its columns their original types, and remove any constraints",
				table, r.text);
		}
		if (cause == previous)
			continue;
		previous = cause;
		r.row = (size_t)(cause - l->group->rows);
		r.existing = (struct value_buf){0};
		apply_rejects_add(l->rejects, &r);
	}
	l->rejects->is_still_open = inner->is_still_open;
	return ERR_DATA;
}

static int send_rows(struct layer *l, bool goes_on, struct err *e)
{
	const struct apply_group g = {
		.rows = l->out,
		.n = l->n_out,
		.from_index = l->group->from_index,
		.to_index = l->group->to_index,
		.has_begun = l->has_begun,
		.goes_on = goes_on,
		/* The task would not repeat the earlier parts of its call. */
		.may_undo_call = l->group->may_undo_call && !l->is_split,
		.is_checked = l->group->is_checked,
		.mark = l->group->mark,
		.writes_over = l->group->writes_over};
	struct apply_rejects rejects = {0};
	int rc = l->source.k->apply.submit(l->inner, &g, &rejects, e);

	l->has_begun = true;
	l->is_open = goes_on || rc != 0;
	apply_rejects_sort(&rejects);
	if (rc == ERR_DATA)
		rc = take_rejects(l, &rejects, e);
	apply_rejects_clear(&rejects);
	l->n_out = 0;
	arena_clear(&l->out_arena);
	if (l->source.session || !goes_on)
		states_forget(l);
	return rc;
}

int layer_flush(struct layer *l, struct err *e)
{
	if (l->n_out == 0) {
		arena_clear(&l->out_arena);
		if (l->source.session)
			states_forget(l);
		return 0;
	}
	l->is_split = true;
	return send_rows(l, true, e);
}

/* -- transactions ---------------------------------------------------------- */
int layer_abort(struct apply_handle *h, struct err *e)
{
	struct layer *l = layer_of(h);
	const bool was_open = l->is_open;

	l->is_open = false;
	l->clock.time = l->clock.committed;
	l->last_out.table = NULL;
	states_forget(l);
	/* Without it, the next submit rolls back, and no reader sees the rows.
	 */
	return was_open && l->source.k->apply.abort
		       ? l->source.k->apply.abort(l->inner, e)
		       : 0;
}

static void begin_call(struct layer *l, const struct apply_group *g,
		       struct apply_rejects *rejects)
{
	l->group = g;
	l->rejects = rejects;
	l->has_begun = g->has_begun;
	l->is_split = false;
	l->wall_us = connector_wall_us();
	l->n_out = 0;
	arena_clear(&l->out_arena);
}

static int commit(struct layer *l, struct err *e)
{
	if (l->clock.table)
		clock_store(l);
	const int rc = send_rows(l, false, e);

	if (rc)
		return rc;
	l->applied = l->group->to_index;
	l->clock.committed = l->clock.time;
	l->clock.is_current = l->clock.has_stored_ids = true;
	return 0;
}

/* The rows are as of the checkpoint. If the clock has followed all commits, it
 * has the source's time for that. */
static int seed_tables(struct layer *l, struct err *e)
{
	const struct apply_row none = {.index = l->applied};
	struct clock_time *time = &l->clock.time;
	int rc = 0;

	time->now_us++;
	if (!l->clock.is_current && time->now_us < l->wall_us)
		time->now_us = l->wall_us;
	l->row = &none;
	for (size_t i = 0; rc == 0 && i < l->n_tables; i++)
		if (l->tables[i].needs_seed)
			rc = seed_table(l, &l->tables[i], e);
	l->row = NULL;
	if (rc)
		return rc;
	if (l->has_begun)
		rc = commit(l, e);
	if (rc)
		return rc;
	/* The clock may commit before the versions, so it lists their tables in
	 * a transaction of its own. */
	*time = l->clock.committed;
	for (size_t i = 0; i < l->n_tables; i++)
		l->tables[i].needs_seed = false;
	l->clock.has_stored_ids = l->has_begun = false;
	return l->applied ? commit(l, e) : 0;
}

/* Returns true if any table must be seeded before the group, which may be NULL.
 */
static bool choose_seeds(struct layer *l, const struct apply_group *next)
{
	const int64_t quiet_us = connector_now_us() - BYPASS_QUIET_US;
	bool is_needed = false;

	/* A table that is ahead would skip the rows. */
	if (l->clock.index > l->applied)
		return false;
	for (size_t i = 0; next && l->n_added && i < next->n; i++) {
		struct tracking_table *t = layer_table(l, next->rows[i].table);

		t->needs_seed |= t->bypassed_us != 0;
	}
	for (size_t i = 0; i < l->n_tables; i++) {
		struct tracking_table *t = &l->tables[i];

		t->needs_seed |= t->bypassed_us && t->bypassed_us < quiet_us;
		if (!t->needs_seed)
			continue;
		t->bypassed_us = 0;
		is_needed = true;
	}
	return is_needed;
}

int layer_seed(struct layer *l, const struct apply_group *next, struct err *e)
{
	const struct apply_group g = {.from_index = l->applied,
				      .to_index = l->applied};
	struct apply_rejects rejects = {0};

	if (!choose_seeds(l, next))
		return 0;
	int rc = layer_abort((struct apply_handle *)(void *)l, e);

	begin_call(l, &g, &rejects);
	if (rc == 0)
		rc = seed_tables(l, e);
	l->group = NULL;
	l->rejects = NULL;
	if (rc == ERR_DATA)
		rc = err_reword(e, ERR_SCHEMA,
				"could not fill the history tables: %.300s",
				e->text);
	return blame_table(l, rc, e);
}

static void note_bypasses(struct layer *l)
{
	for (size_t i = 0; i < l->group->n; i++) {
		struct tracking_table *t =
			layer_table(l, l->group->rows[i].table)->successor;

		if (!t)
			continue;
		t->bypassed_us = connector_now_us();
		l->clock.has_stored_ids = false;
	}
}

static bool is_ordinary(const struct apply_row *row)
{
	return row->change.op != CHANGE_TRUNCATE && !row->change.is_erasure;
}

/* Returns how many rows are translated together with the first one. */
static size_t count_run(const struct apply_row *rows, size_t n)
{
	size_t len = 1;

	while (len < n &&
	       (is_ordinary(rows) ? is_ordinary(&rows[len])
				  : rows->change.is_erasure &&
					    rows[len].change.is_erasure &&
					    rows[len].table == rows->table))
		len++;
	return len;
}

static int translate_run(struct layer *l, const struct apply_row *rows,
			 size_t n, struct err *e)
{
	if (rows->change.is_erasure)
		return versions_erase(l, rows, n, e);
	const int rc = is_ordinary(rows) ? states_fetch(l, rows, n, e) : 0;

	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct tracking_table *t = layer_table(l, rows[i].table);

		l->row = &rows[i];
		clock_tick(&l->clock.time, l->row);
		if (!is_ordinary(l->row))
			return rows_truncate(l, t, e);
		rows_translate(l, t);
	}
	return rc;
}

static int submit_call(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	struct layer *l = layer_of(h);
	int rc = g->has_begun ? 0 : layer_seed(l, g, e);

	CHECK(g->mode == SUBMIT_COMMIT);
	if (rc == 0 && !g->has_begun)
		rc = layer_abort(h, e);
	const struct clock_time before = l->clock.time;

	begin_call(l, g, rejects);
	note_bypasses(l);
	for (size_t at = 0, n; rc == 0 && at < g->n; at += n) {
		n = count_run(g->rows + at, g->n - at);
		rc = translate_run(l, g->rows + at, n, e);
	}
	if (rc == 0)
		rc = g->goes_on ? send_rows(l, true, e) : commit(l, e);
	if (rc)
		l->clock.time = before;
	return blame_table(l, rc, e);
}

/* After a crash between the commits of two tables, a history table may already
 * have the rows up to the clock's index, and then skips them. The states that
 * the layer has derived from them are wrong, so no later row may use them. The
 * group is therefore cut there, and the task resumes from the checkpoint. */
int layer_submit(struct apply_handle *h, const struct apply_group *g,
		 struct apply_rejects *rejects, struct err *e)
{
	const uint64_t ahead = layer_of(h)->clock.index;
	struct apply_group repeated = *g;

	if (ahead <= g->from_index)
		return submit_call(h, g, rejects, e);
	while (repeated.n && g->rows[repeated.n - 1].index > ahead)
		repeated.n--;
	if (repeated.n == g->n)
		return submit_call(h, g, rejects, e);
	repeated.to_index = ahead;
	repeated.goes_on = false;
	const int rc = submit_call(h, &repeated, rejects, e);

	return rc ? rc
		  : err_set(e, ERR_CLOSED,
			    "reconnecting after an interrupted commit was completed; "
			    "no action is needed");
}
