/* Cause: an operator or `repair: auto` has started a repair, or an operator its
 * undo (cluster/core/ledger/resync/repair/repair.h).
 *
 * The keys come from the differences that the plan listed, or for an undo from
 * the journal. A table with more differences than were listed is compared
 * again. The rows are written page by page from `decide` (repair_page.h), since
 * a look-up in the stream would not know what it replaces; only a table without
 * a key is reloaded by the engine. A restore is written in the same way, with
 * the keys of restore_keys.h. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/engine.h"
#include "node/task/reconcile/repair/repair_page.h"
#include "node/task/reconcile/repair/restore_keys.h"
#include "node/task/viewer/reason.h"
#include "proto/batching.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	REPAIR_REST_US = 500 * 1000,
	PAGE_KEYS = 5000,
	/* A table that makes no progress for so long is given up. */
	REPAIR_PATIENCE_US = 60 * 1000 * 1000,
	/* The longest wait for a barrier, while all tasks seem to run. */
	REPAIR_BARRIER_US = 300 * 1000 * 1000,
	/* An automatic repair waits so long for the results of other tables,
	 * which its rows may refer to. */
	REPAIR_GATHER_US = 10 * 1000 * 1000,
};

/* The table in progress. */
struct repair_work {
	struct repair_record repair;
	connection_set sides;
	/* Unlisted differences that the plan still covers, by whether the first
	 * side lacks the row. */
	uint64_t n_covered[2];
	uint64_t n_written;
	bool is_compared, is_running;
	struct verification_walk walk;
	uint32_t number;     /* of the last journal row that was read */
	int64_t earliest_us; /* that a restore's plan has found */
	struct err error;
};

struct repair_job {
	struct repair_work work;
	struct restore_keys restore;
	struct barrier barrier;
	struct repair_page *page;
	struct repair_key *keys; /* of the page */
	struct bytes *plain_keys;
	size_t n_keys, cap_keys;
	struct arena arena; /* of the keys */
	const struct reconcile_batch *batch;

	struct err problem;  /* the last one that kept a table from its turn */
	int64_t stalled_us;  /* since when none has made progress; 0: one has */
	int64_t gathered_us; /* since when an automatic repair is due */
	bool *is_hold_reported; /* one a table of the capture */
};

static const struct catalog_table *
repaired_table(const struct reconcile_job *j, const struct connector_table *t)
{
	return catalog_table(j->context->spec->catalog, t->table->id);
}

static void read_repair_state(struct reconcile_job *j,
			      void (*read)(const struct kv *kv, void *arg))
{
	j->context->ports->state(j->context->ports->ctx, read, j);
}

/* An item has the repair's id as its index, and the round as its tag. */
static void finish_table(struct reconcile_job *j,
			 const struct reconcile_item *item, int64_t earliest_us,
			 const char *problem)
{
	Synod__Command__Repair command;

	synod__command__repair__init(&command);
	command.step = SYNOD__COMMAND__REPAIR__STEP__FINISH;
	command.id = item->index;
	command.round = item->tag;
	command.table_id = item->table->table->id;
	command.earliest_us = earliest_us;
	command.problem = command_text(problem);
	/* If it is lost, the table is listed again. */
	(void)repair_page_propose(j->context, &command);
}

/* -- `repair: auto` -------------------------------------------------------- */
static void report_hold(struct reconcile_job *j, size_t place,
			enum repair_hold hold)
{
	const struct connector_table *table =
		&j->context->host.tables->list[place];
	const struct catalog_table *t = repaired_table(j, table);
	struct repair_job *x = j->data;
	struct err_subject about = {0};

	snprintf(about.table, sizeof about.table, "%s", table->side->table);
	if (hold && !x->is_hold_reported[place])
		task_event(j->context->ports, "repair_held", &about,
			   "table %.100s is not repaired automatically: %s; "
			   "review the plan with `synodctl repair run %.63s`",
			   t->table->name, repair_hold_text(hold),
			   t->sync->name);
	x->is_hold_reported[place] = hold != REPAIR_NOT_HELD;
}

static int by_table_id(const void *a, const void *b)
{
	const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

/* Adds the tables of one sync that are due to the command. True: others of its
 * tables are about to have a result. */
static bool gather_due(struct reconcile_job *j, const struct kv *kv,
		       Synod__Command__Repair *command)
{
	const struct reconcile_context *c = j->context;
	bool is_verifying = false;

	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct catalog_table *t =
			repaired_table(j, &c->host.tables->list[i]);
		const struct verification_settings settings =
			verification_settings_of(t->sync);
		const uint32_t id = t->table->id;
		struct verification_table v;

		if (!settings.is_repair_automatic ||
		    verification_owner(t) != context_connection(c) ||
		    c->ports->is_paused(c->ports->ctx, t->sync->id, id))
			continue;
		verification_table_read(kv, id, &v);
		const struct repair_table state = repair_journal_table(kv, id);
		const enum repair_hold hold = repair_hold(kv, t);

		report_hold(j, i, hold);
		const int64_t wall_us = c->ports->wall_us(c->ports->ctx);

		is_verifying |= !v.auto_repair_index &&
				verification_due_us(&v, &settings) <= wall_us &&
				(verification_is_requested(&v) ||
				 batching_is_open(&settings.window, wall_us));
		if (!v.auto_repair_index || hold ||
		    repair_table_is_running(&state) ||
		    (command->sync_id && command->sync_id != t->sync->id))
			continue;
		command->sync_id = t->sync->id;
		command->table_ids[command->n_table_ids++] = id;
		if (v.result.index > command->plan_index)
			command->plan_index = v.result.index;
	}
	return is_verifying;
}

static void start_automatic(struct reconcile_job *j, const struct kv *kv)
{
	Synod__Command__Repair command;
	const int64_t now_us = context_now(j->context);
	struct repair_job *x = j->data;

	synod__command__repair__init(&command);
	command.table_ids =
		mem_zero(j->context->host.tables->n + 1, sizeof(uint32_t));
	const bool is_verifying = gather_due(j, kv, &command);

	if (command.n_table_ids == 0 || x->gathered_us == 0)
		x->gathered_us = command.n_table_ids ? now_us : 0;
	if (command.n_table_ids &&
	    (!is_verifying || now_us - x->gathered_us > REPAIR_GATHER_US)) {
		qsort(command.table_ids, command.n_table_ids, sizeof(uint32_t),
		      by_table_id);
		(void)repair_page_propose(j->context, &command);
	}
	free(command.table_ids);
}

/* -- rounds ---------------------------------------------------------------- */
static void read_repairs(const struct kv *kv, void *arg)
{
	struct reconcile_job *j = arg;
	const struct reconcile_context *c = j->context;
	const struct repair_job *x = j->data;
	const bool is_hopeless =
		x->stalled_us &&
		context_now(c) - x->stalled_us > REPAIR_PATIENCE_US;

	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];
		const struct repair_table state =
			repair_journal_table(kv, t->table->id);
		struct repair_record r;

		if (!repair_table_is_running(&state) ||
		    !repair_journal_get(kv, state.repair_id, &r) ||
		    verification_owner(repaired_table(j, t)) !=
			    context_connection(c))
			continue;
		const struct reconcile_item item = {
			.table = t, .index = r.id, .tag = r.round};

		if (is_hopeless)
			finish_table(j, &item, 0,
				     x->problem.code
					     ? TASK_REASON(j->context->spec,
							   &x->problem)
					     : "it made no progress");
		else
			reconcile_add(j, item);
	}
	start_automatic(j, kv);
}

static void list_repairs(struct reconcile_job *j)
{
	struct repair_job *x = j->data;

	if (!j->context->ports->state || !j->context->ports->reached)
		return;
	if (!x->is_hold_reported) {
		x->is_hold_reported =
			mem_zero(j->context->host.tables->n + 1, sizeof(bool));
		arena_init(&x->arena, 65536);
	}
	read_repair_state(j, read_repairs);
}

static void end_repair_round(struct reconcile_job *j)
{
	struct repair_job *x = j->data;

	if (j->error.code)
		x->problem = j->error;
	if (j->n_left == 0) {
		x->stalled_us = 0;
		x->problem.code = 0;
	} else if (x->stalled_us == 0) {
		x->stalled_us = context_now(j->context);
	}
}

/* While a capture is stopped or has a gap, its side may hold application writes
 * that only look like differences. */
static int check_repairable(const struct reconcile_job *j, struct err *e)
{
	const struct task_ports *p = j->context->ports;
	const struct repair_work *w =
		&((const struct repair_job *)j->data)->work;
	const struct catalog_table *t =
		repaired_table(j, j->request.item.table);
	const connection_set unheard =
		t->sources & w->sides & ~p->heard(p->ctx, t->sync->id) &
		~catalog_bit(context_connection(j->context));

	if (p->is_paused(p->ctx, t->sync->id, t->table->id))
		return err_set(
			e, ERR_BUSY,
			"the table is paused; "
			"resume it (synodctl sync resume), then repair again");
	if (w->sides & peers_holding(p, t->table->id))
		return err_set(e, ERR_BUSY,
			       "changes of the table are held; "
			       "repair again when synodctl status is healthy");
	if (unheard)
		return err_set(
			e, ERR_BUSY,
			"the capture of %s is stopped or resynchronizing; "
			"repair again when synodctl status is healthy",
			catalog_name(j->context->spec->catalog,
				     connection_first(unheard), "a side"));
	for (connection_set s = w->sides & t->targets; s; s &= s - 1)
		if (!p->reached(p->ctx, task_apply_id(t->sync->id,
						      connection_first(s))))
			return err_set(
				e, ERR_BUSY,
				"the task that writes to %s is not running; "
				"repair again when synodctl status is healthy",
				catalog_name(j->context->spec->catalog,
					     connection_first(s), "a side"));
	return 0;
}

/* -- keys ------------------------------------------------------------------ */
static void add_repair_key(struct repair_job *x, struct repair_key key)
{
	key.key.data = arena_copy(&x->arena, key.key.data, key.key.len);
	x->keys = mem_room(x->keys, x->n_keys, &x->cap_keys, sizeof *x->keys);
	x->keys[x->n_keys++] = key;
}

static void read_undo_keys(const struct kv *kv, struct repair_job *x,
			   uint32_t table_id)
{
	struct repair_work *w = &x->work;
	struct repair_row row = {.repair_id = w->repair.undo_id,
				 .table_id = table_id,
				 .number = w->number};

	while (x->n_keys < PAGE_KEYS && repair_journal_next_row(kv, &row) &&
	       row.table_id == table_id) {
		w->number = row.number;
		if (row.undo == REPAIR_DONE || row.undone_by == w->repair.id ||
		    repair_row_action(&row) == REPAIR_RELOAD)
			continue;
		const struct change after = image_decode(row.after);

		w->sides = row.sides;
		add_repair_key(
			x,
			(struct repair_key){
				.key = after.key,
				.from = {arena_copy(&x->arena, row.after.data,
						    row.after.len),
					 row.after.len},
				.digest = row.digest,
				.number = row.number,
				.connection_id = row.connection_id,
				.n_values = after.n_values,
				.journal_bytes = row.before.len,
				.is_deleted = after.op == CHANGE_DELETE,
				.is_delete = image_is_delete(row.before)});
	}
}

static void read_planned_keys(const struct kv *kv, struct repair_job *x,
			      uint32_t table_id)
{
	struct verification_difference d;
	struct verification_table v;

	verification_table_read(kv, table_id, &v);
	while (x->n_keys < PAGE_KEYS &&
	       verification_difference_next(kv, table_id, &x->work.walk, &d))
		if (repair_is_planned(&v.result, &d, x->work.repair.plan_index))
			add_repair_key(x,
				       (struct repair_key){.key = d.key,
							   .digest = d.digest});
}

/* The next page becomes the keys of the request. */
static void read_next_keys(const struct kv *kv, void *arg)
{
	struct reconcile_job *j = arg;
	struct repair_job *x = j->data;
	const uint32_t table_id = j->request.item.table->table->id;

	x->n_keys = 0;
	arena_clear(&x->arena);
	if (x->work.repair.undo_id)
		read_undo_keys(kv, x, table_id);
	else
		read_planned_keys(kv, x, table_id);
	x->plain_keys = mem_grow(x->plain_keys,
				 (x->n_keys + 1) * sizeof *x->plain_keys);
	for (size_t i = 0; i < x->n_keys; i++)
		x->plain_keys[i] = x->keys[i].key;
	j->request.keys = x->plain_keys;
	j->request.n_keys = x->n_keys;
}

/* Selects the differences of a new comparison that the plan covers. A listed
 * row must be as planned. Unlisted rows are covered up to the plan's count for
 * their kind. */
static void read_covered_keys(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	const struct compare_difference *found =
		compare_differences(j->compare);
	const connection_set first =
		catalog_bit(context_connection(j->context));
	struct repair_job *x = j->data;
	const uint32_t table_id = j->request.item.table->table->id;
	struct verification_difference d;
	struct verification_table v;

	verification_table_read(kv, table_id, &v);
	x->n_keys = 0;
	arena_clear(&x->arena);
	for (size_t i = 0; i < x->batch->n; i++) {
		uint64_t *n = &x->work.n_covered[!(found[i].present & first)];
		const bool is_listed = verification_difference_find(
			kv, table_id, found[i].key, &d);

		if (is_listed ? !repair_is_planned(&v.result, &d,
						   x->work.repair.plan_index)
			      : *n == 0)
			continue;
		*n -= !is_listed;
		add_repair_key(x,
			       (struct repair_key){
				       .key = found[i].key,
				       .digest = is_listed ? d.digest
							   : found[i].digest});
	}
}

/* -- one table ------------------------------------------------------------- */
static void read_plan(const struct kv *kv, struct reconcile_job *j)
{
	struct repair_work *w = &((struct repair_job *)j->data)->work;
	const Synod__Definition__Table *t = j->request.item.table->table;
	const connection_set first =
		catalog_bit(context_connection(j->context));
	struct verification_walk walk = {0};
	struct verification_difference d;
	struct verification_table v;

	verification_table_read(kv, t->id, &v);
	w->sides = v.result.sides;
	w->is_compared = verification_has_unlisted(&v.result) &&
			 v.result.index <= w->repair.plan_index;
	w->n_covered[1] = v.result.n_differing[VERIFICATION_EXTRA];
	w->n_covered[0] = verification_n_differing(&v.result) - w->n_covered[1];
	while (w->is_compared &&
	       verification_difference_next(kv, t->id, &walk, &d)) {
		uint64_t *n = &w->n_covered[!(d.present & first)];

		*n -= *n > 0;
	}
}

static void read_work(const struct kv *kv, void *arg)
{
	struct reconcile_job *j = arg;
	struct repair_work *w = &((struct repair_job *)j->data)->work;

	*w = (struct repair_work){
		.n_written = repair_journal_table(
				     kv, j->request.item.table->table->id)
				     .n_rows};
	w->is_running =
		repair_journal_get(kv, j->request.item.index, &w->repair);
	if (w->is_running && w->repair.at_us)
		return;
	if (w->is_running && !w->repair.undo_id)
		read_plan(kv, j);
	if (w->is_running && !w->is_compared)
		read_next_keys(kv, j);
}

/* The engine gets a placeholder for a key, so that it compares nothing and
 * calls decide once. A target that is not read catches up by itself. */
static void begin_restore(struct reconcile_job *j)
{
	struct repair_job *x = j->data;

	restore_keys_clear(&x->restore);
	x->work.sides = repaired_table(j, j->request.item.table)->sources;
	x->plain_keys = mem_grow(x->plain_keys, sizeof *x->plain_keys);
	x->plain_keys[0] = bytes_of_text("all");
	j->request.keys = x->plain_keys;
	j->request.n_keys = 1;
}

static bool begin_repair(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;
	const struct repair_work *w = &((struct repair_job *)j->data)->work;

	read_repair_state(j, read_work);
	if (w->repair.at_us)
		begin_restore(j);
	if (!w->is_compared && !q->n_keys) {
		finish_table(j, &q->item, 0, "");
		return false;
	}
	barrier_init(&((struct repair_job *)j->data)->barrier,
		     repaired_table(j, q->item.table), w->sides);
	q->winner = RECONCILE_THIS;
	q->without = ~w->sides;
	q->awaits_arrival = q->is_uncounted = true;
	return true;
}

static void read_is_running(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	struct repair_job *x = j->data;
	const struct repair_table state =
		repair_journal_table(kv, j->request.item.table->table->id);
	struct repair_record r;

	x->work.is_running = repair_table_is_running(&state) &&
			     state.repair_id == j->request.item.index &&
			     repair_journal_get(kv, state.repair_id, &r) &&
			     r.round == j->request.item.tag;
	if (state.n_rows != x->work.n_written)
		x->stalled_us = 0;
	x->work.n_written = state.n_rows;
}

static bool is_repair_valid(struct reconcile_job *j)
{
	struct repair_job *x = j->data;
	struct repair_work *w = &x->work;

	read_repair_state(j, read_is_running);
	if (barrier_step(&x->barrier, j->context) > REPAIR_BARRIER_US) {
		err_set(&w->error, ERR_TIMEOUT,
			"replication lags too far behind; "
			"repair again when it has caught up (synodctl sync lag)");
		x->stalled_us = x->barrier.begun_us;
	}
	if (w->is_running && !w->error.code && !check_repairable(j, &w->error))
		return true;
	/* The request ends when that no longer has to wait for the worker. */
	return !repair_page_cancel(x->page);
}

static bool has_repair_arrived(const struct reconcile_job *j, uint64_t index)
{
	return barrier_has_passed(&((struct repair_job *)j->data)->barrier,
				  index);
}

static void open_page(struct reconcile_job *j)
{
	struct repair_job *x = j->data;
	struct repair_spec spec = {.spec = j->context->spec,
				   .ports = j->context->ports,
				   .table = j->request.item.table,
				   .sides = x->work.sides,
				   .winner_id = x->work.repair.winner_id,
				   .is_undo = x->work.repair.undo_id != 0,
				   .defers_deletes = j->has_children,
				   .keys = x->keys,
				   .n_keys = x->n_keys};

	if (x->work.repair.at_us) {
		spec.is_undo = spec.defers_deletes = false;
		spec.restore = &x->work.repair;
		spec.filter = value_buf_view(&x->restore.filter);
		spec.keys = x->restore.list;
		spec.n_keys = x->restore.n;
	}
	x->page = repair_page_new(j->context, &x->barrier, x->work.repair.id,
				  &spec);
}

static void close_page(struct repair_job *x)
{
	repair_page_free(x->page);
	x->page = NULL;
}

static void read_restore_keys(const struct kv *kv, void *arg)
{
	const struct reconcile_job *j = arg;
	struct repair_job *x = j->data;

	restore_keys_read(&x->restore, kv, &x->work.repair,
			  j->request.item.table->table->id, j->has_children);
}

static bool decide_restore(struct reconcile_job *j,
			   struct reconcile_batch *batch)
{
	struct repair_job *x = j->data;

	if (!x->page) {
		read_repair_state(j, read_restore_keys);
		if (x->restore.has_page)
			open_page(j);
	}
	if (x->page && repair_page_step(x->page, &x->work.error) == 0) {
		x->work.earliest_us = repair_page_earliest_us(x->page);
		close_page(x);
	}
	if (!x->restore.is_at_end || x->page)
		return false;
	batch->is_deferred = x->restore.has_deferred;
	if (!batch->is_deferred)
		batch->n = 0;
	return true;
}

static bool decide_repair(struct reconcile_job *j,
			  struct reconcile_batch *batch)
{
	struct repair_job *x = j->data;

	if (!x->work.is_running || x->work.error.code ||
	    check_repairable(j, &x->work.error))
		return false;
	if (x->work.repair.at_us)
		return decide_restore(j, batch);
	if (keyless_is(j->request.item.table->table))
		return true;
	x->batch = batch;
	if (!x->page && x->work.is_compared)
		read_repair_state(j, read_covered_keys);
	if (!x->page && x->n_keys)
		open_page(j);
	if (x->page && repair_page_step(x->page, &x->work.error))
		return false;
	batch->is_deferred = x->page && repair_page_has_deferred(x->page);
	if (!batch->is_deferred)
		batch->n = 0;
	close_page(x);
	if (!x->work.is_compared)
		read_repair_state(j, read_next_keys);
	return true;
}

/* Another attempt would end in the same way. */
static bool is_refusal_code(int code)
{
	return code == ERR_REFUSED || code == ERR_PERMISSION ||
	       code == ERR_INVALID;
}

static void end_repair(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	struct repair_job *x = j->data;
	const struct reconcile_item *item = &j->request.item;

	close_page(x);
	if (x->work.error.code)
		j->error = x->work.error;
	if (outcome == RECONCILE_FINISHED)
		finish_table(j, item, x->work.earliest_us, "");
	else if (x->work.repair.at_us && is_refusal_code(x->work.error.code))
		finish_table(j, item, 0,
			     TASK_REASON(j->context->spec, &x->work.error));
}

static void clear_repair(struct reconcile_job *j)
{
	struct repair_job *x = j->data;

	close_page(x);
	if (x->is_hold_reported)
		arena_free(&x->arena);
	restore_keys_clear(&x->restore);
	free(x->is_hold_reported);
	free(x->plain_keys);
	free(x->keys);
}

const struct reconcile_cause cause_repair = {
	.data_bytes = sizeof(struct repair_job),
	.level = LEVEL_RECONCILE,
	.rest_us = REPAIR_REST_US,
	.uses_foreign_keys = true,
	.list = list_repairs,
	.begin = begin_repair,
	.is_valid = is_repair_valid,
	.has_arrived = has_repair_arrived,
	.decide = decide_repair,
	.end = end_repair,
	.end_round = end_repair_round,
	.clear = clear_repair,
};
