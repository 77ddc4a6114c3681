/* What the scan learns beside the rows: where each source's transactions pass
 * the point, in which periods the log may lack changes, and from when on it has
 * every row. */
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "node/task/history/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"

static struct history_source *source_of_batch(struct row_history *h)
{
	return &h->coverage.sources[task_connection(h->batch->task_id)];
}

static bool is_late(const struct row_history *h, int64_t time_us)
{
	return h->q.at.index ? h->index > h->q.at.index
			     : h->q.at.time_us && time_us > h->q.at.time_us;
}

void coverage_free(struct coverage *c)
{
	free(c->gaps);
	free(c->marks);
}

/* -- marks ----------------------------------------------------------------- */
static struct history_record record_here(struct row_history *h,
					 const struct history_event *event)
{
	struct coverage *c = &h->coverage;

	return (struct history_record){
		.event = *event,
		.seq = ++c->seq,
		.seen = c->sources[event->connection_id].seen,
		.form = (uint32_t)h->form,
		.is_late = event->cause != HISTORY_CHANGE &&
			   is_late(h, event->time_us),
		.is_in_gap = c->n_open > 0,
		.is_paused = c->is_paused,
	};
}

static void add_mark(struct row_history *h, enum mark_kind kind,
		     const struct history_event *event)
{
	struct coverage *c = &h->coverage;
	const struct history_event none = {.index = h->index,
					   .cause = HISTORY_DECISION,
					   .time_us = h->time_us};

	c->marks = mem_room(c->marks, c->n_marks, &c->marks_cap,
			    sizeof c->marks[0]);
	struct history_mark *m = &c->marks[c->n_marks++];

	*m = (struct history_mark){
		.kind = kind, .record = record_here(h, event ? event : &none)};
	m->record.event.change = (struct change){.op = CHANGE_TRUNCATE};
	m->record.event.result = (struct bytes){0};
	c->is_complete = kind != MARK_FORGET;
}

/* A later load completes the table again. */
static void forget_rows(struct row_history *h)
{
	add_mark(h, MARK_FORGET, NULL);
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++)
		h->coverage.sources[i].is_whole = false;
}

static void note_completion(struct row_history *h)
{
	const struct coverage *c = &h->coverage;

	if (c->is_complete)
		return;
	for (connection_set left = history_form(h)->table->sources; left;
	     left &= left - 1) {
		const struct history_source *s =
			&c->sources[connection_first(left)];

		if (s->is_loading || !s->is_whole)
			return;
	}
	add_mark(h, MARK_COMPLETE, NULL);
}

/* -- gaps ------------------------------------------------------------------ */
static void open_gap(struct row_history *h, uint32_t id,
		     enum history_gap_cause cause)
{
	struct coverage *c = &h->coverage;
	struct history_source *s = &c->sources[id];

	if (s->gap)
		return;
	c->gaps = mem_room(c->gaps, c->n_gaps, &c->gaps_cap, sizeof c->gaps[0]);
	/* It may have begun right after the last captured commit, however long
	 * ago that was. */
	c->gaps[c->n_gaps++] = (struct history_gap){
		.cause = cause,
		.connection_id = id,
		.begin_index = h->index,
		.begin_us = s->commit_us,
		.noticed_us = h->time_us,
		.begins_after_point = cause != HISTORY_GAP_START &&
				      (h->q.at.index ? h->index > h->q.at.index
						     : s->cut != 0),
	};
	s->gap = c->n_gaps;
	s->has_healed = false;
	c->n_open++;
}

static void close_gap(struct row_history *h, struct history_source *s)
{
	struct history_gap *gap = &h->coverage.gaps[s->gap - 1];
	const bool is_load = gap->cause == HISTORY_GAP_START ||
			     gap->cause == HISTORY_GAP_RELOAD;

	if (s->is_paused || s->is_healing || (is_load && s->is_loading))
		return;
	/* Nothing has made up for the changes that were missed. */
	if (!is_load && !s->has_healed &&
	    (gap->cause == HISTORY_GAP_LOST ||
	     catalog_is_load_off(history_form(h)->table->sync)))
		forget_rows(h);
	gap->end_index = h->index;
	gap->end_us = h->time_us;
	s->gap = 0;
	h->coverage.n_open--;
}

static const struct connector *connector_of_source(const struct row_history *h,
						   uint32_t id)
{
	const struct history_form *f = history_form(h);
	const Synod__Definition__Connection *k =
		catalog_connection(f->catalog ? f->catalog : h->q.catalog, id);

	return k ? h->q.log->connector(h->q.log->ctx, k->type) : NULL;
}

/* Reads from the source's position whether it loads or resynchronizes. */
static void read_position(struct row_history *h, uint32_t id)
{
	const struct catalog_table *t = history_form(h)->table;
	const struct connector *k = connector_of_source(h, id);
	const struct bytes at = value_buf_view(&h->positions.of[id]);
	const uint32_t load = resend_stamp(catalog_side(t, id));
	struct history_source *s = &h->coverage.sources[id];

	s->is_spared = false;
	if (!k || !k->capture.has_loaded) {
		s->is_loading = false;
		return;
	}
	if (!(h->positions.known & catalog_bit(id)))
		return;
	const bool has_gap = k->capture.owes && k->capture.owes(at, 0, 0);
	const bool owes = k->capture.owes && (has_gap || s->is_loading) &&
			  k->capture.owes(at, t->table->id, load);

	s->is_healing = has_gap && owes;
	s->is_spared = has_gap && !owes && !catalog_is_load_off(t->sync);
	if (s->is_loading && !owes && k->capture.has_loaded(at, t->table->id))
		s->is_loading = false;
}

static void settle_source(struct row_history *h, uint32_t id)
{
	struct history_source *s = &h->coverage.sources[id];

	if (s->gap)
		close_gap(h, s);
	note_completion(h);
}

/* -- revisions and pauses -------------------------------------------------- */
/* A replica that already has the rows is compared instead of loaded. */
static bool is_only_compared(const struct catalog_table *t)
{
	return !t->is_two_way &&
	       resend_since(0, catalog_side(t, connection_first(t->sources))) ==
		       RESEND_COMPARISON;
}

static void begin_table(struct row_history *h)
{
	const struct history_form *f = history_form(h);
	const bool is_compared = is_only_compared(f->table);

	if (h->form &&
	    !(is_compared && lineage_keeps_types(&h->lineage, h->form)))
		forget_rows(h);
	h->coverage.is_paused = false;
	for (connection_set left = f->table->sources; left; left &= left - 1) {
		const uint32_t id = connection_first(left);
		struct history_source *s = &h->coverage.sources[id];

		s->released_at = 0;
		s->is_paused = s->is_healing = false;
		s->is_loading = true;
		/* A successor continues its predecessor without a load. */
		s->is_whole = f->is_new && !is_compared &&
			      !f->table->table->n_predecessor_ids &&
			      !f->table->table->inventory_id &&
			      !catalog_is_load_off(f->table->sync);
		open_gap(h, id,
			 h->form ? HISTORY_GAP_RELOAD : HISTORY_GAP_START);
		read_position(h, id);
	}
}

static void follow_loads(struct row_history *h, const struct catalog_table *old)
{
	const struct catalog_table *t = history_form(h)->table;

	for (connection_set left = t->sources; left; left &= left - 1) {
		const uint32_t id = connection_first(left);
		const Synod__Definition__Side *was = catalog_side(old, id);
		struct history_source *s = &h->coverage.sources[id];

		if (was &&
		    resend_between(was, catalog_side(t, id)) != RESEND_RELOAD)
			continue;
		s->is_loading = true;
		/* A table that is resynchronized is not read again. */
		s->is_whole = !s->is_healing && !catalog_is_load_off(t->sync);
	}
}

void coverage_form(struct row_history *h)
{
	const struct history_form *f = history_form(h);
	const connection_set sources = f->table->sources;

	if (f->is_new || f->is_maybe_new)
		begin_table(h);
	else if (h->form)
		follow_loads(h, f[-1].table);
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		struct history_source *s = &h->coverage.sources[id];

		if (!(sources & catalog_bit(id)))
			s->is_paused = s->is_healing = s->is_loading = false;
		if (s->gap)
			settle_source(h, id);
	}
}

/* The log begins within a pause. */
static void open_from_start(struct row_history *h, uint32_t id)
{
	struct coverage *c = &h->coverage;

	open_gap(h, id, HISTORY_GAP_PAUSE);
	struct history_gap *gap = &c->gaps[c->sources[id].gap - 1];

	gap->begin_index = h->summary.first_index;
	gap->begin_us = 0;
	gap->begins_after_point = false;
}

void coverage_pause(struct row_history *h, const Synod__Command__Pause *p)
{
	const struct catalog_table *t = history_form(h)->table;
	struct coverage *c = &h->coverage;

	/* A sync that is paused as a whole is still captured. */
	if (p->table_id != t->table->id || p->sync_id != t->sync->id)
		return;
	const bool began_earlier = !p->is_paused && !p->is_captured &&
				   !c->has_seen_pause && h->summary.is_cut_off;

	/* With holds, the ledger decides as if there were no pause. */
	c->has_holds |= p->is_captured;
	c->is_paused = p->is_paused && (c->is_paused || !c->has_holds);
	c->has_seen_pause = true;
	for (connection_set left = t->sources; left; left &= left - 1) {
		const uint32_t id = connection_first(left);
		struct history_source *s = &c->sources[id];

		if (began_earlier)
			open_from_start(h, id);
		if (p->is_paused && !c->is_paused)
			s->released_at = UINT64_MAX;
		if (!p->is_paused) {
			s->is_paused = false;
			settle_source(h, id);
		} else if (p->connection_id == id
				   ? !p->is_captured
				   : !t->is_two_way && !c->has_holds) {
			s->is_paused = true;
			open_gap(h, id, HISTORY_GAP_PAUSE);
		}
	}
}

void coverage_hold(struct row_history *h, const Synod__Command__Hold *hold)
{
	struct history_source *s =
		&h->coverage.sources[task_connection(hold->task_id)];
	const bool is_last =
		hold->step == SYNOD__COMMAND__HOLD__STEP__RELEASE_ALL;

	for (size_t i = 0; i < hold->n_table_ids; i++)
		if (hold->table_ids[i] == history_form(h)->table->table->id)
			s->released_at = is_last ? h->index : UINT64_MAX;
}

/* -- batches --------------------------------------------------------------- */
void coverage_entry(struct row_history *h)
{
	if (!h->coverage.late_index && is_late(h, h->time_us))
		h->coverage.late_index = h->index;
}

static bool is_batch_of_table(const struct row_history *h)
{
	const struct history_form *f = history_form(h);

	return f->index < h->index &&
	       (f->table->sources &
		catalog_bit(task_connection(h->batch->task_id)));
}

void coverage_before_batch(struct row_history *h)
{
	const uint32_t id = task_connection(h->batch->task_id);
	struct history_source *s = source_of_batch(h);

	h->coverage.has_holds |= h->batch->revision != 0;
	positions_advance(&h->positions, h->batch);
	if (!is_batch_of_table(h))
		return;
	read_position(h, id);
	if ((h->batch->is_behind_gap && !s->is_spared) || s->is_healing)
		open_gap(h, id, HISTORY_GAP_LOST);
	s->has_healed |= s->is_healing;
}

void coverage_after_batch(struct row_history *h)
{
	if (is_batch_of_table(h))
		settle_source(h, task_connection(h->batch->task_id));
}

/* The source applied an entry that was proposed after the point, so all that
 * it commits from here on is later, too. */
static void take_echo(struct row_history *h, const struct change_txn *txn)
{
	const struct coverage *c = &h->coverage;
	struct history_source *s = source_of_batch(h);

	if (task_sync(txn->task_id) == history_form(h)->table->sync->id &&
	    txn->applied_index > s->seen &&
	    txn->applied_index >= s->released_at)
		s->seen = txn->applied_index;
	if (!s->cut && c->late_index && txn->applied_index >= c->late_index)
		s->cut = s->cut_end = c->seq + 1;
}

void coverage_txn(struct row_history *h, const struct change_txn *txn)
{
	struct history_source *s = source_of_batch(h);
	const uint64_t next = h->coverage.seq + 1;

	if (!s->is_in_segments && s->cut && !s->cut_end)
		s->cut_end = next;
	if (txn->kind == TXN_ECHO)
		take_echo(h, txn);
	if (txn->kind != TXN_LOCAL && txn->kind != TXN_SEGMENT)
		return;
	if (!s->is_in_segments)
		s->txn_seq = next;
	s->is_in_segments = txn->kind == TXN_SEGMENT;
	s->commit_us = txn->stamp_us && !h->batch->is_clock_off ? txn->stamp_us
								: h->time_us;
	if (!s->cut && is_late(h, s->commit_us))
		s->cut = s->txn_seq;
}

bool coverage_event(struct row_history *h, const struct history_event *event,
		    struct history_record *out)
{
	const enum change_op op = event->change.op;

	if (op == CHANGE_SPAN) {
		h->summary.has_spans = true;
		source_of_batch(h)->is_whole = false;
	} else if (op == CHANGE_TRUNCATE && event->effect == HISTORY_SETS) {
		add_mark(h, MARK_TRUNCATE, event);
	}
	if (event->change.key.len == 0)
		return false;
	if (event->cause == HISTORY_CHANGE && !source_of_batch(h)->cut &&
	    event->revision >= history_form(h)->revision &&
	    event->change.n_values == event->table->table->n_fields)
		h->coverage.early_form = h->form;
	*out = record_here(h, event);
	return true;
}

void coverage_end(struct row_history *h)
{
	struct coverage *c = &h->coverage;
	size_t next_other = c->n_marks;

	/* As of an index, a transaction that is not complete comes later. */
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		struct history_source *s = &c->sources[id];

		if (!s->cut &&
		    (history_form(h)->table->sources & catalog_bit(id)))
			h->summary.unconfirmed |= catalog_bit(id);
		if (s->cut || !s->is_in_segments)
			continue;
		s->cut = s->cut_end = s->txn_seq;
		if (!h->q.at.index &&
		    (history_form(h)->table->sources & catalog_bit(id)))
			c->unfinished_id = id;
	}
	for (size_t i = c->n_marks; i-- > 0;) {
		c->marks[i].next_other = next_other;
		if (c->marks[i].kind != MARK_TRUNCATE)
			next_other = i;
	}
}
