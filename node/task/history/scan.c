/* The pass over the log, which spools a table's events by key. */
#include <stdlib.h>

#include "base/digest.h"
#include "node/task/history/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* Steps of the rewind are small; so many make one of the scan. */
enum { REWIND_STEPS = 8 };

size_t history_bucket(struct bytes key)
{
	return digest64(key.data, key.len) % HISTORY_BUCKETS;
}

void history_close(struct row_history *h)
{
	if (!h)
		return;
	as_of_free(h->as_of);
	lineage_free(&h->lineage);
	positions_free(&h->positions);
	coverage_free(&h->coverage);
	content_free(h->content);
	spool_close(h->spool);
	history_page_free(&h->page);
	value_buf_free(&h->heir);
	value_buf_free(&h->record);
	free(h);
}

static void begin_at(struct row_history *h, uint64_t index)
{
	const struct lineage *l = &h->lineage;

	h->index = h->summary.first_index = index;
	h->summary.is_cut_off = l->forms[0].index < index;
	while (h->form + 1 < l->n && l->forms[h->form + 1].index < index)
		h->form++;
}

/* Begins at the first entry with a known outcome. Large values and positions
 * from before the table was added still matter. */
static void find_start(struct row_history *h)
{
	const struct lineage *l = &h->lineage;
	connection_set sources = 0;

	begin_at(h, h->bounds.first);
	h->summary.last_index = h->bounds.last;
	for (size_t i = 0; i < l->n; i++)
		sources |= l->forms[i].table->sources;
	h->is_rewinding = l->first_revision < h->bounds.first;
	if (h->is_rewinding)
		positions_begin_rewind(&h->positions, h->q.log, sources);
}

int history_open(const struct history_query *q, struct row_history **out,
		 struct err *e)
{
	const struct catalog_table *t =
		catalog_current(q->catalog, q->table_id);

	if (!t)
		return err_set(
			e, ERR_NOTFOUND,
			"the table is no longer replicated; see synodctl sync list");
	if (keyless_is(t->table))
		return err_set(
			e, ERR_INVALID,
			"table %.200s has no key, so its rows cannot be followed through the change log",
			t->table->name);
	struct row_history *h = mem_zero(1, sizeof *h);

	h->q = *q;
	h->content = content_new(q->log);
	q->log->bounds(q->log->ctx, &h->bounds);
	int rc = lineage_read(&h->lineage, q, e);

	if (rc == 0)
		rc = spool_open(&h->spool, q->scratch, HISTORY_BUCKETS, e);
	if (rc) {
		history_close(h);
		return rc;
	}
	find_start(h);
	*out = h;
	return 0;
}

/* -- one entry ------------------------------------------------------------- */
/* Changes under a former id that come after its revision go to no side. */
static const struct catalog_table *table_in_force(void *ctx, uint32_t table_id)
{
	const struct catalog_table *t = history_form(ctx)->table;

	return t->table->id == table_id ? t : NULL;
}

static void take_txn(void *ctx, const struct change_txn *txn)
{
	coverage_txn(ctx, txn);
}

static int spool_record(struct row_history *h, struct bytes key,
			const struct history_record *r, struct err *e)
{
	if (h->q.wants_key && !h->q.wants_key(h->q.ctx, key))
		return 0;
	record_write(&h->record, key, r);
	return spool_put(h->spool, history_bucket(key),
			 value_buf_view(&h->record), e);
}

static int take_event(void *ctx, const struct history_event *event,
		      struct err *e)
{
	const struct change *c = &event->change;
	struct row_history *h = ctx;
	struct history_record r;

	if (!coverage_event(h, event, &r))
		return 0;
	if (event->cause == HISTORY_CHANGE) {
		r.is_new_key =
			c->op == CHANGE_MOVE ||
			bytes_compare(c->key, value_buf_view(&h->heir)) == 0;
		value_buf_set(&h->heir, c->heir);
	}
	const int rc = spool_record(h, c->key, &r, e);

	r.is_new_key = false;
	return rc || c->op != CHANGE_MOVE ? rc
					  : spool_record(h, c->old_key, &r, e);
}

static void follow_forms(struct row_history *h)
{
	const struct lineage *l = &h->lineage;

	if (h->form + 1 < l->n && l->forms[h->form + 1].index == h->index)
		h->form++;
	if (history_form(h)->index == h->index)
		coverage_form(h);
}

static int take_command(struct row_history *h,
			const struct history_entry *entry,
			const struct command_view *v, struct err *e)
{
	const struct log_walk walk = {h, table_in_force, take_txn, take_event};
	struct history_entry timed = *entry;

	/* The clock of this node would give each node its own answer. */
	timed.time_us = h->time_us = history_command_time(v, h->time_us);
	if (!h->first_us)
		h->first_us = h->time_us;
	h->batch = v->kind == COMMAND_BATCH ? &v->batch : NULL;
	h->heir.len = 0;
	content_note(h->content, h->index, v);
	coverage_entry(h);
	follow_forms(h);
	if (v->kind == COMMAND_OTHER &&
	    v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_PAUSE)
		coverage_pause(h, v->tree->pause);
	if (v->kind == COMMAND_OTHER &&
	    v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_HOLD)
		coverage_hold(h, v->tree->hold);
	if (h->batch)
		coverage_before_batch(h);
	const int rc = history_walk(&walk, &timed, v, e);

	if (h->batch)
		coverage_after_batch(h);
	h->batch = NULL;
	return rc;
}

static int scan_page(struct row_history *h, struct err *e)
{
	const struct history_range range = {h->index, h->bounds.last, true};
	int rc = history_read(h->q.log, range, &h->page, e);

	for (size_t i = 0; rc == 0 && i < h->page.n; i++, h->index++) {
		struct command_view v;

		if (!history_open_entry(&h->page.list[i], &v))
			continue;
		rc = take_command(h, &h->page.list[i], &v, e);
		command_view_clear(&v);
	}
	return rc;
}

/* -- steps ----------------------------------------------------------------- */
static int rewind_some(struct row_history *h, struct err *e)
{
	struct history_bounds now;
	int rc = 1;

	/* If retention goes on meanwhile, the scan needs a head start: as many
	 * entries as were removed during the rewind. */
	h->q.log->bounds(h->q.log->ctx, &now);
	const uint64_t first =
		now.first > h->index ? 2 * now.first - h->index : h->index;

	for (size_t i = 0; i < REWIND_STEPS && rc > 0; i++)
		rc = positions_rewind(&h->positions, h->q.log, first, e);
	if (rc < 0 && rc != ERR_NOTFOUND)
		return rc;
	if (rc > 0)
		return 1;
	h->is_rewinding = false;
	if (h->positions.at >= h->index)
		begin_at(h, h->positions.at + 1);
	return 1;
}

int history_step(struct row_history *h, struct err *e)
{
	if (h->is_rewinding)
		return rewind_some(h, e);
	if (h->index <= h->bounds.last) {
		const int rc = scan_page(h, e);

		return rc ? rc : 1;
	}
	if (!h->is_done) {
		coverage_end(h);
		reach_summarize(h);
		history_page_free(&h->page);
	}
	h->is_done = true;
	return 0;
}

void history_progress(const struct row_history *h, uint64_t *n_read,
		      uint64_t *n_total)
{
	const uint64_t end = h->bounds.last + 1, first = h->summary.first_index;
	const uint64_t n = end > first ? end - first : 0;
	const uint64_t n_back = h->positions.wanted ? n : 0;

	*n_total = n + n_back;
	if (h->is_rewinding)
		*n_read = end > h->positions.at ? end - h->positions.at - 1 : 0;
	else
		*n_read = n_back + h->index - first;
}

int history_content(struct row_history *h, struct value *v, struct arena *arena,
		    struct err *e)
{
	return content_fetch(h->content, v, arena, e);
}
