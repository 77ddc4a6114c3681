/* Cause: this source is a reader of a column backfill
 * (cluster/core/ledger/backfill/backfill.h). Each round has the capture look up
 * one page of keys, and turns its answers into TXN_BACKFILL. The cursor is
 * proposed after the page, because a repeated row does no harm. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/security/scrub.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/answers.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/snapshot/snapshot_page.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	/* While the state is about to show what was proposed. */
	BACKFILL_LOOK_US = 50 * 1000,
	/* The longest pause between attempts to end one, while targets lag. */
	BACKFILL_END_US_MAX = 5 * 1000 * 1000,
	/* It is at most twice this far ahead of its fastest target. */
	BACKFILL_AHEAD_US = 15 * 1000 * 1000,
	/* A capture skips a row that Synod writes meanwhile, so its key is
	 * repeated. One that is never answered is left to verification. */
	BACKFILL_ATTEMPTS = 100,
};

/* The table in progress. */
struct backfill_work {
	const struct connector_table *table; /* NULL: there is none */
	uint64_t id;                         /* 0: of single rows */
	struct backfill_reader reader;       /* lends nothing */
	struct value_buf columns;
	struct key_scan *scan;
	struct snapshot_page page;
	size_t n_open; /* the first keys of the page are to be repeated */
	unsigned n_attempts;
	struct err error;
	uint64_t mark_index; /* a target must reach it before the next mark */
	int64_t mark_us;
};

struct backfills {
	struct backfill_work work;
	struct arena arena; /* of one round, or one answer */
	bool has_arena, is_failure_reported;
	/* These describe the table that was last read from the state. */
	uint32_t table_id;
	struct column_backfill stored; /* id 0: it has only single rows */
	/* The last table that was read to its end, which the state may not show
	 * yet; and the one after which the next search for work begins. */
	uint32_t finished_table_id, resume_id;
	uint64_t finished_id;
	uint64_t n_swept; /* of all tables that are ending */
	int64_t end_us, end_pause_us;
	int64_t look_us;     /* of the next round, if that is sooner */
	struct bytes no_key; /* stands for the page until it is read */
};

/* A lost proposal is harmless: it is repeated or superseded by the next. */
static void propose_progress(struct reconcile_context *c, uint32_t table_id,
			     uint64_t id, const struct backfill_reader *r)
{
	Synod__Command__SnapshotProgress progress;
	Synod__Command__Backfill body;

	synod__command__snapshot_progress__init(&progress);
	progress.id = id;
	progress.place = table_id;
	progress.cursor = codec_lend(r->cursor);
	progress.n_scanned = r->n_scanned;
	progress.n_estimate = r->n_estimate;
	synod__command__backfill__init(&body);
	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.progress = &progress;
	body.is_read = r->is_read;
	body.time_us = c->ports->wall_us(c->ports->ctx);
	(void)context_propose(c, &body.base);
}

/* -- the state ------------------------------------------------------------- */
static void read_next_backfill(const struct kv *kv, void *arg)
{
	struct backfills *x = arg;

	arena_clear(&x->arena);
	x->stored = (struct column_backfill){0};
	x->table_id = backfill_next_table(kv, x->table_id);
	(void)backfill_find(kv, x->table_id, &x->arena, &x->stored);
}

/* Moves x->table_id to the next table with a backfill. False: there is none. */
static bool next_backfill(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct backfills *x = j->data;

	(void)p->state(p->ctx, read_next_backfill, x);
	return x->table_id != 0;
}

static bool is_finished(const struct backfills *x)
{
	return x->table_id == x->finished_table_id &&
	       x->stored.id == x->finished_id;
}

/* The ledger removes its cells a few at a time, once their values arrived. */
static void end_backfills(struct reconcile_job *j)
{
	struct backfills *x = j->data;
	const int64_t now_us = context_now(j->context);
	const bool is_due = now_us >= x->end_us;
	uint64_t n_swept = 0;

	for (x->table_id = 0; next_backfill(j);) {
		struct backfill_reader *r = backfill_reader_of(
			&x->stored, context_connection(j->context));

		if (!r || !(r->is_read ? backfill_is_read(&x->stored)
				       : is_finished(x)))
			continue;
		r->is_read = true;
		n_swept += 1 + x->stored.n_swept;
		if (is_due)
			propose_progress(j->context, x->table_id, x->stored.id,
					 r);
	}
	if (n_swept != x->n_swept || !n_swept)
		x->end_pause_us = x->end_us = 0;
	x->n_swept = n_swept;
	if (!n_swept)
		return;
	x->look_us = BACKFILL_LOOK_US;
	if (!is_due)
		return;
	x->end_us = now_us + x->end_pause_us;
	if (x->end_pause_us < BACKFILL_END_US_MAX)
		x->end_pause_us += BACKFILL_LOOK_US;
}

/* -- choosing a table ------------------------------------------------------ */
/* How far the fastest target of x->stored is; 0: none of them runs. */
static uint64_t find_reached(const struct reconcile_job *j, uint32_t sync_id)
{
	const struct column_backfill *b =
		&((struct backfills *)j->data)->stored;
	const struct task_ports *p = j->context->ports;
	uint64_t most = 0;

	for (size_t i = 0; i < b->n_requests; i++) {
		const uint64_t reached = p->reached(
			p->ctx,
			task_apply_id(sync_id, b->requests[i].connection_id));

		most = reached > most ? reached : most;
	}
	return most;
}

/* How far the table is applied on the capture's own side. */
static uint64_t find_applied(const struct reconcile_context *c,
			     const struct connector_table *t)
{
	const uint32_t id = context_connection(c);

	if (!t->side->is_target)
		return UINT64_MAX;
	if (peers_holding(c->ports, t->table->id) & catalog_bit(id))
		return 0;
	return c->ports->reached(c->ports->ctx,
				 task_apply_id(context_sync_of(c, t), id));
}

/* A backfill inserts nothing, so it waits for the rows of loads. */
static bool may_read(const struct reconcile_job *j,
		     const struct connector_table *t)
{
	const struct reconcile_context *c = j->context;
	const Synod__Definition__Table *table = t->table;

	if (c->ports->is_paused(c->ports->ctx, context_sync_of(c, t),
				table->id) ||
	    peers_awaiting_rows(c->ports, table->id))
		return false;
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *s = table->sides[i];

		if (s->is_source &&
		    (!s->is_site ||
		     s->connection_id == context_connection(c)) &&
		    task_has_to_load(c->spec, c->ports, table->id, s))
			return false;
	}
	return true;
}

/* False: the task has an older definition, and is about to be restarted. */
static bool has_columns(const struct connector_table *t, struct bytes columns)
{
	struct value_reader in = value_reader(columns);

	while (in.at != in.end) {
		const uint64_t field = value_read_varint(&in);

		(void)value_read_bytes(&in);
		if (field >= t->table->n_fields ||
		    t->table->fields[field]->is_retired)
			return false;
	}
	return true;
}

static void begin_table(struct reconcile_job *j,
			const struct connector_table *t)
{
	const struct reconcile_context *c = j->context;
	struct backfills *x = j->data;
	struct backfill_work *w = &x->work;
	const struct backfill_reader *r =
		backfill_reader_of(&x->stored, context_connection(c));

	if (!r || r->is_read || is_finished(x) || !has_columns(t, r->columns) ||
	    find_applied(c, t) < x->stored.id ||
	    !find_reached(j, context_sync_of(c, t)))
		return;
	const struct key_scan_spec spec = {.task = c->spec,
					   .ports = c->ports,
					   .table = t,
					   .after = r->cursor};

	w->table = t;
	w->id = x->stored.id;
	w->reader.n_scanned = r->cursor.len ? r->n_scanned : 0;
	value_buf_set(&w->columns, r->columns);
	value_buf_set(&w->page.after, r->cursor);
	(void)key_scan_start(&spec, &w->scan, &w->error);
}

struct row_listing {
	struct backfill_lookup lookup;
	size_t n;
};

static void read_single_rows(const struct kv *kv, void *arg)
{
	struct row_listing *l = arg;

	l->n = backfill_list_rows(kv, &l->lookup);
}

static void begin_single_rows(struct reconcile_job *j,
			      const struct connector_table *t)
{
	const struct reconcile_context *c = j->context;
	const uint32_t id = context_connection(c);
	struct backfill_work *w = &((struct backfills *)j->data)->work;
	struct row_listing l = {
		.lookup = {catalog_table(c->spec->catalog, t->table->id), id,
			   find_applied(c, t), &w->page.scanned.keys}};

	(void)c->ports->state(c->ports->ctx, read_single_rows, &l);
	if (l.n == 0)
		return;
	w->table = t;
	w->n_open = w->page.scanned.n_keys = l.n;
	snapshot_page_begin(&w->page);
}

static void choose_table(struct reconcile_job *j)
{
	struct backfills *x = j->data;

	for (x->table_id = x->resume_id; !x->work.table && next_backfill(j);) {
		const struct connector_table *t =
			task_tables_find(j->context->host.tables, x->table_id);

		if (!t || !may_read(j, t))
			continue;
		if (x->stored.id)
			begin_table(j, t);
		if (!x->work.table)
			begin_single_rows(j, t);
	}
	if (x->resume_id)
		x->look_us = BACKFILL_LOOK_US;
	x->resume_id = x->table_id;
}

static void drop_table(struct backfill_work *w)
{
	key_scan_free(w->scan);
	snapshot_page_free(&w->page);
	value_buf_free(&w->columns);
	*w = (struct backfill_work){0};
}

static bool may_continue(struct reconcile_job *j)
{
	struct backfills *x = j->data;
	const struct backfill_work *w = &x->work;

	x->table_id = w->table->table->id - 1;
	return w->id && !w->error.code && !w->reader.is_read &&
	       next_backfill(j) && x->table_id == w->table->table->id &&
	       x->stored.id == w->id && may_read(j, w->table) &&
	       find_reached(j, context_sync_of(j->context, w->table));
}

static bool is_too_far_ahead(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct backfill_work *w = &((struct backfills *)j->data)->work;
	const uint32_t sync_id = context_sync_of(c, w->table);

	/* With batching, changes wait in the log on purpose. */
	if (catalog_sync(c->spec->catalog, sync_id)->batching ||
	    context_now(c) - w->mark_us < BACKFILL_AHEAD_US)
		return false;
	if (find_reached(j, sync_id) < w->mark_index)
		return true;
	w->mark_index = context_decided(c);
	w->mark_us = context_now(c);
	return false;
}

static void list_backfills(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct backfills *x = j->data;
	struct backfill_work *w = &x->work;

	x->look_us = 0;
	if (!c->ports->state || !c->ports->reached ||
	    !snapshot_can_read(c->spec->connector))
		return;
	if (!x->has_arena)
		arena_init(&x->arena, 4096);
	x->has_arena = true;
	end_backfills(j);
	if (w->table && !may_continue(j)) {
		/* A worker that is connecting cannot be interrupted. */
		if (!key_scan_cancel(w->scan)) {
			w->error.code = ERR_CLOSED;
			x->look_us = BACKFILL_LOOK_US;
			return;
		}
		drop_table(w);
	}
	if (!w->table)
		choose_table(j);
	if (w->table && !is_too_far_ahead(j))
		reconcile_add(j, (struct reconcile_item){.table = w->table});
}

/* -- one page -------------------------------------------------------------- */
static bool begin_page(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;

	q->winner = RECONCILE_THIS;
	q->keys = &((struct backfills *)j->data)->no_key;
	q->n_keys = 1;
	q->is_exclusive = q->is_uncounted = true;
	return true;
}

static bool take_keys(struct reconcile_job *j, struct reconcile_batch *batch)
{
	struct backfill_work *w = &((struct backfills *)j->data)->work;

	if (!w->error.code && !w->n_open) {
		const int rc =
			key_scan_poll(w->scan, &w->page.scanned, &w->error);

		if (rc == 0)
			return false;
		if (rc > 0)
			snapshot_page_begin(&w->page);
		w->n_open = w->page.n;
		w->n_attempts = 0;
	}
	batch->keys = w->page.keys;
	batch->n = w->error.code ? 0 : w->n_open;
	return true;
}

static void find_unanswered(struct backfill_work *w)
{
	struct bytes place;
	size_t n = 0;

	for (size_t i = 0; i < w->n_open; i++)
		if (map_get(w->page.open, w->page.keys[i], &place))
			w->page.keys[n++] = w->page.keys[i];
	w->n_open = ++w->n_attempts < BACKFILL_ATTEMPTS ? n : 0;
}

static void end_page(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	struct backfills *x = j->data;
	struct backfill_work *w = &x->work;

	if (outcome == RECONCILE_FAILED)
		w->error = j->error;
	if (w->error.code && !x->is_failure_reported)
		task_event(
			j->context->ports, "backfill_delayed", NULL,
			"%.40s: table %.63s could not be read for a backfill, which is retried: %.120s",
			context_name(j->context), w->table->side->table,
			SCRUB(j->context->spec->catalog, &w->error));
	x->is_failure_reported = w->error.code != 0;
	if (w->error.code) {
		j->error = w->error;
		return;
	}
	if (!w->id)
		return;
	find_unanswered(w);
	x->look_us = w->n_open ? BACKFILL_LOOK_US : 1;
	if (w->n_open)
		return;
	w->reader.n_scanned += w->page.scanned.n_scanned;
	w->reader.n_estimate = w->page.scanned.n_estimate;
	w->reader.is_read = w->page.scanned.is_last;
	snapshot_page_end(&w->page);
	struct backfill_reader progress = w->reader;

	if (key_scan_can_seek(j->context->spec))
		progress.cursor = value_buf_view(&w->page.after);
	propose_progress(j->context, w->table->table->id, w->id, &progress);
	if (!progress.is_read)
		return;
	x->finished_table_id = w->table->table->id;
	x->finished_id = w->id;
}

static void end_backfill_round(struct reconcile_job *j)
{
	const struct backfills *x = j->data;

	if (x->look_us && !j->error.code)
		j->due_us = context_now(j->context) + x->look_us - 1;
}

/* -- the answers ----------------------------------------------------------- */
/* A quality rule may need one column to decide about another, and a consumer of
 * files or webhooks takes the last record of a key for its row. */
static bool needs_whole_rows(const struct connector_table *t)
{
	bool is_needed = t->table->n_quality > 0;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];

		is_needed |=
			s->is_target && s->wants_history && !s->keeps_no_rows;
	}
	return is_needed && !t->is_two_way;
}

/* Leaves out a row that has nothing but initial values. */
static void add_columns(struct backfills *x, struct change_writer *out,
			const struct change *answer)
{
	const Synod__Definition__Table *t = x->work.table->table;
	struct value_reader in = value_reader(value_buf_view(&x->work.columns));
	struct value *values, initial;
	bool is_needed = false;

	arena_clear(&x->arena);
	const struct change_row patch =
		backfill_patch(t, answer->key, &x->arena, &values);
	struct value *row = arena_zero(
		&x->arena, t->n_fields + answer->n_values, sizeof *row);

	CHECK(!change_values(answer, row));
	if (needs_whole_rows(x->work.table))
		memcpy(values, row, t->n_fields * sizeof *row);
	while (in.at != in.end) {
		const uint64_t field = value_read_varint(&in);
		struct value_reader skipped =
			value_reader(value_read_bytes(&in));

		if (!value_is_told(&row[field]))
			continue;
		values[field] = row[field];
		is_needed |= !value_read(&skipped, &initial) ||
			     !value_equal(&initial, &row[field]);
	}
	if (is_needed)
		change_add(out, &patch);
}

static void rewrite_answer(void *ctx, struct change_writer *out,
			   const struct change *answer)
{
	struct backfills *x = ctx;

	change_turn(out, TXN_BACKFILL, out->stamp_us);
	if (answer->op == CHANGE_READ && x->work.id)
		add_columns(x, out, answer);
	else if (answer->op == CHANGE_READ)
		change_add_again(out, answer);
	else if (!x->work.id)
		change_add(out,
			   &(struct change_row){.op = CHANGE_ABSENT,
						.table_id = answer->table_id,
						.key = answer->key});
}

/* A streamed change of the whole row is as good as an answer. */
static void take_answers(struct reconcile_job *j)
{
	struct backfills *x = j->data;
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	bool has_answers = false;

	if (!reconcile_owns_answers(j))
		return;
	change_reader_init(&r, value_buf_view(&j->context->host.writer->buf));
	while (change_next_txn(&r, &txn) > 0) {
		has_answers |= txn.kind == TXN_HEAL;
		while (change_next(&r, &c) > 0)
			if (c.table_id == x->work.table->table->id &&
			    (txn.kind == TXN_HEAL || c.op == CHANGE_PUT))
				snapshot_page_answer(&x->work.page, c.key);
	}
	if (has_answers)
		answers_rewrite(j->context->host.writer, rewrite_answer, x);
}

static void clear_backfills(struct reconcile_job *j)
{
	struct backfills *x = j->data;

	drop_table(&x->work);
	if (x->has_arena)
		arena_free(&x->arena);
}

const struct reconcile_cause cause_backfill = {
	.data_bytes = sizeof(struct backfills),
	.level = LEVEL_COMPLETE_LOG,
	.rest_us = RECONCILE_CHECK_US,
	.list = list_backfills,
	.begin = begin_page,
	.decide = take_keys,
	.end = end_page,
	.end_round = end_backfill_round,
	.polled = take_answers,
	.clear = clear_backfills,
};
