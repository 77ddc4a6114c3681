/* Writing to a site or to the event target. Like a real database, a site finds
 * its columns by name. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/row_deps.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/migration/client.h"

struct sink {
	struct client client;
	struct apply_setup setup;
	struct checkpoint *checkpoint;
	size_t horizon; /* the log has the rows of all writers up to this one */
};

static int check_table(const struct sink *h, const struct connector_table *t,
		       struct err *e)
{
	const struct site *s = h->client.site;
	const int code = s->tables[site_table_of(t->table->id)].rejection;

	s->w->counts.table_rejections += code != 0;
	if (code)
		return err_set_about(e, code, t->side->table, NULL,
				     "table %s is rejected", t->side->table);
	return s->id == MIGRATION_BROKER
		       ? 0
		       : client_check_columns(&h->client, t, e);
}

static int open_sink(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied, struct err *e)
{
	struct sink h = {.setup = *setup};

	if (client_open(&h.client, &setup->target, e))
		return e->code;
	struct site *s = h.client.site;

	h.horizon = s->n;
	h.checkpoint = &s->checkpoints[task_sync(setup->task_id)];
	if (setup->epoch < h.checkpoint->epoch)
		return err_set(e, ERR_FENCED, "the target has a newer owner");
	h.checkpoint->epoch = setup->epoch;
	for (size_t i = 0; i < setup->n_tables && s->checks_at_open; i++)
		if (check_table(&h, &setup->tables[i], e))
			return e->code;
	*applied = h.checkpoint->applied;
	*out = memcpy(mem_alloc(sizeof h), &h, sizeof h);
	return 0;
}

/* -- rows that applications have just changed ------------------------------ */
static bool has_marks(const struct apply_handle *handle)
{
	const struct site *s = ((const struct sink *)handle)->client.site;

	return s->has_marks && s->id != MIGRATION_BROKER;
}

static void learn_writers(struct apply_handle *handle, struct bytes writers)
{
	struct sink *h = (struct sink *)handle;
	struct value_reader in = value_reader(writers);

	while (in.at != in.end && !in.is_bad) {
		const size_t writer = value_read_varint(&in);

		if (writer > h->horizon)
			h->horizon = writer;
	}
}

static bool is_newer(const struct sink *h, const struct apply_row *row)
{
	const struct change *c = &row->change;
	const bool is_moved = c->op == CHANGE_MOVE || c->heir.len;
	const struct site_row *r =
		&h->client.site->tables[site_table_of(c->table_id)]
			 .rows[site_decode_key(c->op == CHANGE_MOVE ? c->old_key
								    : c->key)];

	if (!row->table->is_two_way || !h->client.site->has_marks ||
	    c->op == CHANGE_READ || c->op == CHANGE_ABSENT ||
	    (is_moved && !row->may_stay))
		return false;
	return site_key(r) ? r->writer > h->horizon : row->is_there;
}

/* -- statements ------------------------------------------------------------ */
static void set_cells(struct site_table *t, const struct apply_row *row,
		      uint32_t key)
{
	if (!site_key(&t->rows[key]))
		t->rows[key] = site_new_row(t->layout, key);
	t->rows[key].writer = 0;
	for (uint32_t i = 0; i < row->change.n_values; i++) {
		if (!value_is_told(&row->values[i]) ||
		    row->table->table->fields[i]->is_retired)
			continue;
		const uint32_t c = site_find_column(
			t->layout, row->table->side->columns[i]);

		t->rows[key].cells[c] = site_cell(&row->values[i]);
	}
}

static bool move_row(struct site_table *t, const struct apply_row *row,
		     uint32_t key)
{
	const struct change *c = &row->change;
	struct site_row *old = &t->rows[site_decode_key(c->old_key)];

	if (!site_key(old))
		return c->is_key_changed || c->is_early;
	if (site_key(&t->rows[key]) && !c->is_key_changed)
		return false;
	if (!site_key(&t->rows[key])) {
		t->rows[key] = *old;
		set_cells(t, row, key);
	}
	*old = (struct site_row){0};
	return true;
}

/* False: the row is refused. */
static bool run_statement(struct site_table *t, const struct apply_row *row)
{
	const struct change *c = &row->change;
	const uint32_t key = site_decode_key(c->key);
	const bool exists = site_key(&t->rows[key]);

	if (key == t->rejected_key)
		return false;
	if (c->op == CHANGE_MOVE)
		return move_row(t, row, key);
	if (c->op == CHANGE_PATCH && !exists)
		return c->is_early;
	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT)
		t->rows[key] = (struct site_row){0};
	else
		set_cells(t, row, key);
	return true;
}

static void reject_row(struct apply_rejects *rejects, size_t row,
		       enum apply_verdict verdict)
{
	apply_rejects_add(rejects,
			  &(struct apply_reject){.row = row,
						 .verdict = verdict,
						 .code = ERR_DATA,
						 .text = "the row is refused"});
}

/* A row that was only read overwrites nothing, and reports what differs. False:
 * it is to be written. */
static bool compare_read(const struct site_table *t,
			 const struct apply_group *g, size_t at,
			 struct apply_rejects *rejects)
{
	const struct apply_row *row = &g->rows[at];
	const struct change *c = &row->change;
	const struct site_row *r = &t->rows[site_decode_key(c->key)];
	bool differs = c->op == CHANGE_ABSENT;
	struct value values[SITE_FIELDS_MAX];

	if (row->is_authority || (c->op != CHANGE_READ && !differs))
		return false;
	if (!site_key(r))
		return c->op == CHANGE_ABSENT;
	site_values(row->table, t->layout, r, values);
	for (uint32_t i = 0; i < c->n_values; i++)
		differs |= value_is_told(&row->values[i]) &&
			   site_cell(&row->values[i]) != site_cell(&values[i]);
	if (!differs)
		return true;
	reject_row(rejects, at, APPLY_DIFFERS);
	row_deps_append_row(row->table->table, values,
			    &rejects->list[rejects->n - 1].existing);
	return true;
}

static void trace_changes(const struct site *s, const struct site_table *after)
{
	for (uint32_t t = 0; t < SITE_TABLES; t++) {
		for (uint32_t key = 1; key <= SITE_KEYS; key++) {
			const struct site_row *was = &s->tables[t].rows[key];
			const struct site_row *now = &after[t].rows[key];

			if (site_key(was) && !site_key(now))
				site_trace_row(s, "loses", t, was);
			else if (memcmp(was, now, sizeof was->cells) != 0)
				site_trace_row(s, "gets", t, now);
		}
	}
}

static void write_rows(struct sink *h, const struct apply_group *g,
		       struct apply_rejects *rejects)
{
	struct site *s = h->client.site;
	struct site_table tables[SITE_TABLES];

	for (size_t i = 0; i < g->n && !g->writes_over; i++)
		if (is_newer(h, &g->rows[i]))
			reject_row(rejects, i, APPLY_NEWER);
	if (rejects->n)
		return;
	memcpy(tables, s->tables, sizeof tables);
	for (size_t i = 0; i < g->n; i++) {
		const uint32_t t = site_table_of(g->rows[i].change.table_id);

		if (!compare_read(&tables[t], g, i, rejects) &&
		    !run_statement(&tables[t], &g->rows[i]))
			reject_row(rejects, i, APPLY_REFUSED);
	}
	if (rejects->n)
		return;
	if (s->w->is_traced)
		trace_changes(s, tables);
	memcpy(s->tables, tables, sizeof tables);
}

/* -- a broker without transactions ----------------------------------------- */
enum { PLACE_SHIFT = 36 };

static bool is_streaming(const struct site *s)
{
	return s->id == MIGRATION_BROKER && s->w->seed % 2;
}

static bool has_partial_group(const struct apply_handle *handle)
{
	const struct sink *h = (const struct sink *)handle;

	return h->client.site->last_event >> PLACE_SHIFT >
	       h->checkpoint->applied;
}

/* Like Redis and NATS, it drops the events up to the last one that it has. */
static int stream_event(struct sink *h, const struct apply_row *row,
			struct err *e)
{
	struct site *s = h->client.site;
	const uint64_t place = row->index << PLACE_SHIFT |
			       (uint64_t)row->ordinal << 4 | row->nth;

	if (place <= s->last_event)
		return 0;
	s->last_event = place;
	verdict_event(s->w, row);
	if (!s->w->is_calm && migration_has(s->w->migration, WITH_REJECTS) &&
	    world_chance(s->w, 0.03))
		s->tables[site_table_of(row->change.table_id)].rejection =
			ERR_PERMISSION;
	return client_check(&h->client, e);
}

/* -- a transaction --------------------------------------------------------- */
static void commit_group(struct sink *h, const struct apply_group *g)
{
	struct site *s = h->client.site;
	struct site_transaction t = {.echo_task = h->setup.task_id,
				     .echo_index = g->to_index};

	if (g->mark.len)
		t.mark = (struct bytes){
			arena_copy(&s->w->arena, g->mark.data, g->mark.len),
			g->mark.len};
	for (size_t i = 0;
	     i < g->n && s->id == MIGRATION_BROKER && !is_streaming(s); i++)
		verdict_event(s->w, &g->rows[i]);
	for (size_t i = 0; i < g->n; i++)
		targets_check_row(s, &g->rows[i]);
	world_trace(s->w, "site %u commits %zu rows up to entry %llu%s", s->id,
		    g->n, (unsigned long long)g->to_index,
		    g->mark.len ? " with a mark" : "");
	h->checkpoint->applied = g->to_index;
	s->w->counts.rows += g->n;
	site_commit(s, t);
}

static int write_group(struct apply_handle *handle, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	struct sink *h = (struct sink *)handle;

	CHECK(apply_is_one_call(g));
	if (client_check(&h->client, e))
		return e->code;
	if (h->checkpoint->epoch != h->setup.epoch ||
	    h->checkpoint->applied != g->from_index)
		return err_set(e, ERR_FENCED, "the checkpoint has moved");
	for (size_t i = 0; i < g->n; i++)
		if (check_table(h, g->rows[i].table, e) ||
		    (is_streaming(h->client.site) &&
		     stream_event(h, &g->rows[i], e)))
			return e->code;
	if (h->client.site->id != MIGRATION_BROKER)
		write_rows(h, g, rejects);
	if (rejects->n)
		return err_set(e, ERR_DATA, "rows were refused");
	commit_group(h, g);
	/* The answer to the commit may be lost. */
	return client_check(&h->client, e);
}

static void interrupt_sink(struct apply_handle *handle)
{
}

static void close_sink(struct apply_handle *handle)
{
	free(handle);
}

void client_equip_apply(struct connector_apply *a)
{
	a->open = open_sink;
	a->submit = write_group;
	a->durability.has_partial_group = has_partial_group;
	a->local_changes.has_marks = has_marks;
	a->local_changes.learn = learn_writers;
	a->interrupt = interrupt_sink;
	a->close = close_sink;
}
