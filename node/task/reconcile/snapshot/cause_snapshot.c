/* Cause: an operator has requested an incremental snapshot
 * (cluster/core/delivery/snapshot.h). Nothing is compared. The keys come from a
 * scan of the source, and each round has the capture look up one page of them.
 *
 * The requests are exclusive, so all rows that are looked up meanwhile are the
 * snapshot's. Their batch names the target, and carries the cursor. */
#include "node/task/reconcile/snapshot/cause_snapshot.h"

#include "cluster/core/control/command.h"
#include "cluster/core/delivery/snapshot.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/answers.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/snapshot/snapshot_page.h"
#include "node/task/viewer/reason.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	/* While the state is about to show what was proposed. */
	SNAPSHOT_LOOK_US = 50 * 1000,
	/* A command that the state does not show by then was lost. */
	SNAPSHOT_REPEAT_US = 3 * 1000 * 1000,
	/* A snapshot is at most twice this far ahead of its target, so that it
	 * does not fill the log while that is slow or down. */
	SNAPSHOT_AHEAD_US = 15 * 1000 * 1000,
	/* A source that answers no key for so long is reported. */
	SNAPSHOT_STALL_US = 10 * 1000 * 1000,
};

/* A record of the state, with copies of what it lends. */
struct stored {
	struct snapshot s;
	struct value_buf filter, cursor, problem;
	const struct task_tables *tables; /* for read_next_stored */
	bool is_found;
};

/* The table in progress. Its figures are ahead of the state's. */
struct snapshot_work {
	struct snapshot s; /* lends nothing; id 0: there is none */
	struct key_scan *scan;
	struct snapshot_page page;
	bool is_at_end;
	struct err error;
	int64_t propose_us; /* of its last step; not before */
	int64_t heard_us;   /* the source took the page, or last answered */
};

struct snapshots {
	struct snapshot_work work;
	struct stored stored;
	/* The state has all batches of earlier work once it has this entry. */
	uint64_t awaited;
	/* The search for work begins after the last table that had an error. */
	struct snapshot troubled;
	/* The target must have this entry before the next mark is set. */
	uint64_t mark_index;
	uint32_t mark_task_id;
	int64_t mark_us;
	int64_t look_us;     /* of the next round, if that is sooner */
	struct bytes no_key; /* stands for the page until it is read */
	bool has_polled_rows;
	struct value_buf cursor;
	Synod__Command__SnapshotProgress progress;
};

/* -- reports --------------------------------------------------------------- */
static Synod__Command__SnapshotProgress *
describe_progress(const struct reconcile_job *j, const struct snapshot *s)
{
	struct snapshots *x = j->data;
	Synod__Command__SnapshotProgress *p = &x->progress;

	synod__command__snapshot_progress__init(p);
	p->id = s->id;
	p->place = s->place;
	p->n_rows = s->n_rows;
	p->n_scanned = s->n_scanned;
	p->n_estimate = s->n_estimate;
	if (s == &x->work.s && key_scan_can_seek(j->context->spec)) {
		snapshot_page_cursor(&x->work.page, &x->cursor);
		p->cursor = codec_lend(value_buf_view(&x->cursor));
	}
	return p;
}

/* A lost proposal is harmless: it is repeated or superseded by the next. */
static void propose_report(struct reconcile_job *j, const struct snapshot *s,
			   Synod__Command__Snapshot__Step step,
			   const char *problem)
{
	struct reconcile_context *c = j->context;
	Synod__Command__Snapshot body;

	synod__command__snapshot__init(&body);
	body.step = step;
	body.time_us = c->ports->wall_us(c->ports->ctx);
	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.progress = describe_progress(j, s);
	body.problem = command_text(problem);
	(void)context_propose(c, &body.base);
}

/* Reports a problem with the table in x->stored. */
static void report_problem(struct reconcile_job *j, const char *problem)
{
	const struct snapshots *x = j->data;

	if (bytes_compare(value_buf_view(&x->stored.problem),
			  bytes_of_text(problem)) != 0)
		propose_report(j, &x->stored.s,
			       SYNOD__COMMAND__SNAPSHOT__STEP__PROGRESS,
			       problem);
}

/* -- choosing a table ------------------------------------------------------ */
static void copy_stored(struct stored *to)
{
	struct snapshot *s = &to->s;

	value_buf_set(&to->filter, s->filter);
	value_buf_set(&to->cursor, s->cursor);
	value_buf_set(&to->problem, s->problem);
	s->author = s->where = s->problem = s->filter = s->cursor =
		(struct bytes){0};
}

static void read_stored(const struct kv *kv, void *arg)
{
	struct stored *x = arg;

	x->is_found = snapshot_find(kv, x->s.id, x->s.place, &x->s) &&
		      x->s.state == SNAPSHOT_RUNNING;
	if (x->is_found)
		copy_stored(x);
}

static void read_next_stored(const struct kv *kv, void *arg)
{
	struct stored *x = arg;

	do
		x->is_found = snapshot_next(kv, &x->s);
	while (x->is_found && (x->s.state != SNAPSHOT_RUNNING ||
			       !task_tables_find(x->tables, x->s.table_id)));
	if (x->is_found)
		copy_stored(x);
}

static bool is_target_behind(struct reconcile_job *j, uint32_t task_id)
{
	const struct reconcile_context *c = j->context;
	struct snapshots *x = j->data;
	const uint64_t reached = c->ports->reached(c->ports->ctx, task_id);

	if (reached == 0)
		return true;
	/* Its changes wait in the log on purpose. */
	if (catalog_sync(c->spec->catalog, task_sync(task_id))->batching)
		return false;
	if (x->mark_task_id == task_id) {
		if (context_now(c) - x->mark_us < SNAPSHOT_AHEAD_US)
			return false;
		if (reached < x->mark_index)
			return true;
	}
	x->mark_task_id = task_id;
	x->mark_index = context_decided(c);
	x->mark_us = context_now(c);
	return false;
}

/* Why no page of x->stored may be read now; NULL: one may. */
static const char *find_obstacle(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const struct snapshot *s = &((struct snapshots *)j->data)->stored.s;
	const struct connector_table *t =
		task_tables_find(c->host.tables, s->table_id);
	const uint32_t sync_id = context_sync_of(c, t);

	if (c->ports->is_paused(c->ports->ctx, sync_id, 0))
		return "the sync is paused";
	if (peers_holding(c->ports, s->table_id) & catalog_bit(s->target_id))
		return "changes of the table are held";
	if (task_has_to_load(c->spec, c->ports, s->table_id, t->side))
		return "the table is being loaded or resynchronized";
	if (is_target_behind(j, task_apply_id(sync_id, s->target_id)))
		return "the target has not caught up";
	return NULL;
}

static void drop_work(struct snapshot_work *w)
{
	key_scan_free(w->scan);
	snapshot_page_free(&w->page);
	*w = (struct snapshot_work){0};
}

static void begin_work(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct snapshots *x = j->data;
	struct snapshot_work *w = &x->work;

	w->s = x->stored.s;
	w->heard_us = context_now(c);
	snapshot_page_resume(&w->page, value_buf_view(&x->stored.cursor));
	const struct key_scan_spec spec = {
		.task = c->spec,
		.ports = c->ports,
		.table = task_tables_find(c->host.tables, w->s.table_id),
		.filter = value_buf_view(&x->stored.filter),
		.after = value_buf_view(&w->page.after)};

	(void)key_scan_start(&spec, &w->scan, &w->error);
}

static void choose_work(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct snapshots *x = j->data;

	if (!x->awaited)
		x->awaited = context_decided(j->context);
	x->stored.tables = j->context->host.tables;
	x->stored.s = x->troubled;
	for (;;) {
		if (p->state(p->ctx, read_next_stored, &x->stored) <
		    x->awaited) {
			x->look_us = x->stored.is_found ? SNAPSHOT_LOOK_US : 0;
			return;
		}
		const char *why = x->stored.is_found ? find_obstacle(j) : NULL;

		if (!why)
			break;
		report_problem(j, why);
	}
	x->troubled = (struct snapshot){0};
	if (x->stored.is_found)
		begin_work(j);
}

static bool is_lasting(int code)
{
	return code == ERR_INVALID || code == ERR_DATA;
}

/* False: the table in progress is to be put aside. */
static bool may_continue(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct snapshots *x = j->data;
	const struct snapshot_work *w = &x->work;

	x->stored.s = w->s;
	p->state(p->ctx, read_stored, &x->stored);
	if (!x->stored.is_found)
		return false;
	if (w->error.code)
		return is_lasting(w->error.code);
	return w->is_at_end || !find_obstacle(j);
}

static void finish_work(struct reconcile_job *j)
{
	struct snapshots *x = j->data;
	struct snapshot_work *w = &x->work;

	x->look_us = SNAPSHOT_LOOK_US;
	if (context_now(j->context) < w->propose_us)
		return;
	w->propose_us = context_now(j->context) + SNAPSHOT_REPEAT_US;
	propose_report(j, &w->s,
		       w->error.code ? SYNOD__COMMAND__SNAPSHOT__STEP__FAIL
				     : SYNOD__COMMAND__SNAPSHOT__STEP__FINISH,
		       w->error.code ? TASK_REASON(j->context->spec, &w->error)
				     : "");
}

static void list_snapshots(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct snapshots *x = j->data;
	struct snapshot_work *w = &x->work;

	x->look_us = 0;
	if (!c->ports->state || !c->ports->reached ||
	    !snapshot_can_read(c->spec->connector))
		return;
	if (w->s.id && !may_continue(j)) {
		/* A worker that is connecting cannot be interrupted. */
		if (!key_scan_cancel(w->scan)) {
			w->error.code = ERR_CLOSED;
			x->look_us = SNAPSHOT_LOOK_US;
			return;
		}
		drop_work(w);
		x->awaited = 0;
	}
	if (!w->s.id)
		choose_work(j);
	if (w->s.id && (w->is_at_end || is_lasting(w->error.code)))
		finish_work(j);
	else if (w->s.id)
		reconcile_add(
			j, (struct reconcile_item){
				   .table = task_tables_find(c->host.tables,
							     w->s.table_id)});
}

/* -- one page -------------------------------------------------------------- */
static bool begin_snapshot(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;

	q->winner = RECONCILE_THIS;
	q->keys = &((struct snapshots *)j->data)->no_key;
	q->n_keys = 1;
	q->is_exclusive = q->is_uncounted = true;
	return true;
}

static bool take_page(struct reconcile_job *j, struct reconcile_batch *batch)
{
	struct snapshot_work *w = &((struct snapshots *)j->data)->work;
	struct snapshot_page *page = &w->page;

	if (!w->error.code && !page->is_resumed) {
		const int rc =
			key_scan_poll(w->scan, &page->scanned, &w->error);

		if (rc == 0)
			return false;
		if (rc > 0) {
			snapshot_page_begin(page);
			w->s.n_estimate = page->scanned.n_estimate;
		}
	}
	batch->keys = page->keys;
	batch->n = w->error.code ? 0 : page->n;
	return true;
}

/* Never cancels: the keys that the source has must be answered first. */
static bool watch_source(struct reconcile_job *j)
{
	struct snapshot_work *w = &((struct snapshots *)j->data)->work;
	const int64_t now_us = context_now(j->context);

	if (reconcile_owns_answers(j) &&
	    now_us - w->heard_us < SNAPSHOT_STALL_US)
		return true;
	w->heard_us = now_us;
	if (reconcile_owns_answers(j))
		propose_report(
			j, &w->s, SYNOD__COMMAND__SNAPSHOT__STEP__PROGRESS,
			"the rows cannot be read until capture has caught up, "
			"and older transactions in the source have ended");
	return true;
}

static void end_snapshot(struct reconcile_job *j,
			 enum reconcile_outcome outcome)
{
	struct snapshots *x = j->data;
	struct snapshot_work *w = &x->work;

	if (outcome == RECONCILE_FAILED)
		w->error = j->error;
	if (w->error.code && !is_lasting(w->error.code)) {
		j->error = w->error;
		x->troubled = w->s;
		report_problem(j, TASK_REASON(j->context->spec, &w->error));
		return;
	}
	x->look_us = 1;
	if (w->error.code)
		return;
	const bool was_scanned = !w->page.is_resumed;

	w->s.n_scanned += w->page.scanned.n_scanned;
	w->is_at_end = w->page.scanned.is_last;
	snapshot_page_end(&w->page);
	if (was_scanned && !w->is_at_end)
		propose_report(j, &w->s,
			       SYNOD__COMMAND__SNAPSHOT__STEP__PROGRESS, "");
}

static void end_snapshot_round(struct reconcile_job *j)
{
	const struct snapshots *x = j->data;

	if (x->look_us)
		j->due_us = context_now(j->context) + x->look_us - 1;
}

/* -- the answers ----------------------------------------------------------- */
/* The stream brings the delete of a row that went after the scan. */
static bool is_row_kept(void *ctx, const struct change *change)
{
	return change->op != CHANGE_ABSENT;
}

static void take_answers(struct reconcile_job *j)
{
	struct snapshots *x = j->data;
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	bool has_absent = false;

	x->has_polled_rows = false;
	if (!reconcile_owns_answers(j))
		return;
	change_reader_init(&r, value_buf_view(&j->context->host.writer->buf));
	while (change_next_txn(&r, &txn) > 0)
		while (txn.kind == TXN_HEAL && change_next(&r, &change) > 0) {
			snapshot_page_answer(&x->work.page, change.key);
			x->work.s.n_rows += change.op == CHANGE_READ;
			x->has_polled_rows = true;
			has_absent |= change.op == CHANGE_ABSENT;
		}
	if (x->has_polled_rows)
		x->work.heard_us = context_now(j->context);
	if (has_absent)
		answers_filter(j->context->host.writer, is_row_kept, NULL);
}

bool snapshot_name_batch(const struct reconcile_job *j,
			 Synod__Command__Batch *batch)
{
	struct snapshots *x = j ? j->data : NULL;

	if (!x || !x->has_polled_rows)
		return false;
	x->has_polled_rows = false;
	batch->mend_table_id = x->work.s.table_id;
	batch->mend_id = x->work.s.target_id;
	batch->snapshot = describe_progress(j, &x->work.s);
	return true;
}

static void clear_snapshots(struct reconcile_job *j)
{
	struct snapshots *x = j->data;

	drop_work(&x->work);
	value_buf_free(&x->stored.filter);
	value_buf_free(&x->stored.cursor);
	value_buf_free(&x->stored.problem);
	value_buf_free(&x->cursor);
}

const struct reconcile_cause cause_snapshot = {
	.data_bytes = sizeof(struct snapshots),
	.level = LEVEL_SNAPSHOT,
	.rest_us = RECONCILE_CHECK_US,
	.list = list_snapshots,
	.begin = begin_snapshot,
	.is_valid = watch_source,
	.decide = take_page,
	.end = end_snapshot,
	.end_round = end_snapshot_round,
	.polled = take_answers,
	.clear = clear_snapshots,
};
