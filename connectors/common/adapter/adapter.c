/* The adapter's capture functions: starting, stopping and scheduling turns. */
#include "connectors/common/adapter/adapter.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/child_check.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/polling.h"
#include "connectors/common/stream/resync.h"
#include "proto/definition.pb-c.h"

enum {
	/* A poll ends after this many turns, or after this time. */
	POLL_TURNS = 64,
	POLL_US = 50 * 1000,
	STATE_LOOK_US = 2 * 1000,
	/* The adapter waits when this many state edits are in flight. */
	UNSETTLED_MAX = 20000
};

struct capture_handle {
	struct adapter adapter;
};

/* -- starting and stopping ------------------------------------------------- */
int adapter_open(const struct capture_setup *setup,
		 const struct service *service, struct capture_handle **out,
		 struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);
	struct adapter *c = &h->adapter;

	CHECK(setup->target.node);
	c->setup = *setup;
	c->service = *service;
	c->queue = job_queue_open(&setup->target);
	job_queue_serve(c->queue, 1);
	arena_init(&c->life, 4096);
	arena_init(&c->turn, 16384);
	arena_init(&c->pass.arena, 4096);
	translator_init(&c->translator, &c->service, &c->view,
			(struct translator_columns){setup->callbacks.ctx,
						    setup->callbacks.is_mapped},
			&c->life);
	const int rc = resources_open(c, e);

	if (rc)
		adapter_close(h);
	else
		*out = h;
	return rc;
}

/* Discards everything that may not have been committed. */
static void forget_all(struct adapter *c)
{
	mutations_give_back(c);
	pending_writes_free(c);
	adapter_emit_forget(c);
	adapter_sweep_end(c);
	child_check_end(c);
	adapter_memo_clear(c);
	translator_clear(&c->translator);
	state_view_clear(&c->view);
	value_buf_free(&c->probes);
	c->probes_at = c->n_writers = 0;
	c->pass.resource = NULL;
	arena_clear(&c->pass.arena);
}

void adapter_close(struct capture_handle *h)
{
	if (!h)
		return;
	struct adapter *c = &h->adapter;

	forget_all(c);
	resources_close(c);
	/* Its listener may notify the queue until then. */
	c->service.close(c->service.ctx);
	job_queue_serve(c->queue, -1);
	job_queue_close(c->queue);
	position_free(&c->tables);
	value_buf_free(&c->begun_at);
	free(c->writers);
	arena_free(&c->pass.arena);
	arena_free(&c->turn);
	arena_free(&c->life);
	free(h);
}

/*
 * Skips the load and the resynchronization where they are impossible. A table
 * that is captured only through webhooks has nothing to load, and the events
 * that arrived during a pause are still in the inbox.
 */
static void skip_unlistable_load(struct adapter *c, const struct resource *s)
{
	for (const struct adapter_source *to = s->sources; to; to = to->next) {
		struct position_table *at =
			position_find(&c->tables, to->table->table->id);

		if (at && at->state == POSITION_LOADING && !s->table->can_list)
			at->state = POSITION_LOADED;
		if (at && !s->table->can_list && !s->table->can_get)
			at->resync = POSITION_IN_SYNC;
	}
}

int adapter_start(struct capture_handle *h, struct bytes position,
		  struct err *e)
{
	struct adapter *c = &h->adapter;
	struct value_buf aligned = {0};

	forget_all(c);
	state_view_init(&c->view, &c->setup.target);
	const int rc = adapter_position_read(c, position, e);

	if (rc)
		return rc;
	align_tables(&c->tables, &c->setup);
	for (size_t i = 0; i < c->n_resources; i++)
		skip_unlistable_load(c, &c->resources[i]);
	adapter_position_write(c, &aligned);
	c->has_moved = bytes_compare(value_buf_view(&aligned), position) != 0;
	value_buf_free(&aligned);
	value_buf_set(&c->begun_at, position);
	c->run_us = adapter_wall(c);
	c->confirmed = c->settled = c->batch;
	c->is_ready = false;
	c->reported.code = 0;
	if (c->rest_wall_us > adapter_wall(c))
		c->rest_us = adapter_now(c) + c->rest_wall_us - adapter_wall(c);
	return 0;
}

int adapter_confirm(struct capture_handle *h, struct bytes position,
		    struct err *e)
{
	struct adapter *c = &h->adapter;

	c->confirmed = adapter_position_batch(position);
	adapter_emit_confirmed(
		c, c->setup.callbacks.confirmed_index(c->setup.callbacks.ctx));
	return 0;
}

/*
 * Returns true if a complete listing began at or after since_us. Otherwise the
 * next listing becomes due at once.
 */
static bool has_listed_since(struct lister *l, int64_t since_us)
{
	if (l->done_us < since_us)
		l->due_us = 0;
	return l->done_us >= since_us;
}

/*
 * Returns true once the table's changes up to c->catch_up_us are captured. If
 * the API does not list deleted records, that takes a sweep.
 */
static bool catch_up_resource(struct adapter *c, struct resource *s,
			      bool is_new)
{
	const struct service_table *t = s->table;
	const bool needs_sweep = !t->can_list_deleted && t->compare_us;
	bool is_done = (!s->has_due || !t->can_get) &&
		       (!s->deletes.n || delete_queue_is_held(c, s));

	if (!t->can_list)
		return is_done;
	if (is_new && needs_sweep)
		adapter_sweep_ask(s);
	is_done &= has_listed_since(&s->changes, c->catch_up_us);
	if (t->can_list_deleted)
		is_done &= has_listed_since(&s->deleted, c->catch_up_us);
	return is_done && (!needs_sweep || s->swept_us);
}

int adapter_catch_up(struct capture_handle *h, bool is_new, struct err *e)
{
	struct adapter *c = &h->adapter;
	bool is_done = true;

	if (is_new)
		c->catch_up_us = 0;
	if (!c->is_ready)
		return 0;
	const bool is_first = c->catch_up_us == 0;

	if (is_first)
		c->catch_up_us = adapter_now(c);
	for (size_t i = 0; i < c->n_resources; i++)
		if (c->resources[i].sources)
			is_done &= catch_up_resource(c, &c->resources[i],
						     is_first);
	return is_done && !is_first;
}

void adapter_interrupt(struct capture_handle *h)
{
	job_queue_wake(h->adapter.queue, &h->adapter.is_woken);
	h->adapter.service.interrupt(h->adapter.service.ctx);
}

/* -- turns ----------------------------------------------------------------- */
/* Returns false if the replicated state lags too far to be read. */
static bool follow_state(struct adapter *c)
{
	const struct connector_state_reader *state = c->view.state;
	struct value_buf position = {0};

	if (c->is_ready && c->settled == c->batch)
		return true;
	state->position(state->ctx, c->view.connection_id, &position);
	const uint64_t batch =
		adapter_position_batch(value_buf_view(&position));
	const bool is_begun = !bytes_compare(value_buf_view(&position),
					     value_buf_view(&c->begun_at));

	value_buf_free(&position);
	if (!c->is_ready && is_begun) {
		resources_read(c);
		pending_writes_read(c);
		c->is_ready = true;
	}
	/*
	 * A batch after our last confirmed one may be another owner's, so it
	 * does not prove that the state has our edits.
	 */
	const uint64_t shown = batch < c->confirmed ? batch : c->confirmed;

	if (c->is_ready && shown > c->settled) {
		state_view_settle(&c->view, shown);
		c->settled = shown;
	}
	return c->is_ready && map_count(c->view.own) < UNSETTLED_MAX;
}

/* Was a batch of an earlier run committed after this run started? The state
 * will then never show the position that this run waits for. */
static bool is_overtaken(const struct adapter *c)
{
	const struct connector_state_reader *state = c->view.state;
	struct value_buf position = {0};

	state->position(state->ctx, c->view.connection_id, &position);
	const uint64_t batch =
		adapter_position_batch(value_buf_view(&position));

	value_buf_free(&position);
	return batch > c->batch;
}

static bool read_turn(struct adapter *c)
{
	static bool (*const readers[])(struct adapter *) = {
		pending_write_turn,   adapter_inbox_turn,  adapter_due_turn,
		adapter_listing_turn, adapter_probe_turn,  adapter_sweep_turn,
		adapter_file_turn,    adapter_unlink_turn, adapter_absent_turn,
		delete_queue_turn};
	const size_t n = sizeof readers / sizeof readers[0];

	for (size_t i = 0; i < n && !c->is_stopping; i++)
		if (readers[c->next_reader++ % n](c))
			return true;
	return false;
}

/*
 * Does one piece of work, and returns false if there is none.
 *
 * Writes and reads share the rate limit: after a round of writes, reads have
 * priority for as long as the round took. No request starts while a round or a
 * finished job waits for its batch to commit, because it could block and delay
 * them.
 */
static bool take_turn(struct adapter *c)
{
	arena_clear(&c->turn);
	c->parent_batches = NULL;
	c->purpose = REQUEST_CHANGES;
	c->has_scanned = false;
	if (adapter_children_turn(c) || mutations_turn(c))
		return true;
	if (c->round.job)
		return adapter_round_turn(c);
	if (mutations_await_log(c))
		return false;
	if (adapter_now(c) < c->round.reads_us)
		return read_turn(c) || adapter_plan_turn(c);
	return adapter_plan_turn(c) || read_turn(c);
}

static bool has_batch(const struct adapter *c)
{
	return c->has_moved || c->w->is_open || change_writer_bytes(c->w) > 0;
}

/* Runs the turns of one poll. Returns false if there was nothing to do. */
static bool take_turns(struct adapter *c)
{
	const int64_t until_us = adapter_now(c) + POLL_US;
	int n = 0;

	c->due_us = INT64_MAX;
	if (!follow_state(c)) {
		c->due_us = adapter_now(c) + STATE_LOOK_US;
		return false;
	}
	polling_take_events(c);
	while (n < POLL_TURNS && adapter_now(c) <= until_us &&
	       adapter_has_room(c) && !c->is_stopping && take_turn(c))
		n++;
	/*
	 * A full log still accepts batches that edit the connector state, so
	 * force an edit. Otherwise the jobs could not make progress.
	 */
	if (c->has_moved && c->jobs && c->w->state_edits.len == 0 &&
	    c->n_resources)
		c->resources[0].is_dirty = true;
	adapter_file_release(c);
	resources_save(c);
	adapter_link_source_warn(c);
	adapter_problem_report(c);
	return n > 0;
}

static void wait_for_work(struct adapter *c, int wait_ms)
{
	int64_t wait_us = (int64_t)wait_ms * 1000;

	if (c->due_us - adapter_now(c) < wait_us)
		wait_us = c->due_us - adapter_now(c);
	c->is_stopping = !job_queue_wait(c->queue, wait_us, &c->is_woken);
}

int adapter_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		 struct change_writer *w, struct value_buf *position,
		 struct err *e)
{
	struct adapter *c = &h->adapter;

	if (!c->is_ready && is_overtaken(c))
		return err_set(
			e, ERR_BUSY,
			"an earlier batch was committed late; "
			"capture restarts after it, and no action is needed");
	c->w = w;
	c->bytes_max = bytes_max;
	c->view.edits = &w->state_edits;
	c->view.batch = c->batch + 1;
	c->is_stopping = false;
	if (!take_turns(c) && !(c->is_ready && has_batch(c)))
		wait_for_work(c, wait_ms);
	const bool has_moved = c->is_ready && has_batch(c);

	if (w->is_open)
		change_end(w);
	arena_clear(&c->turn);
	c->view.edits = NULL;
	c->w = NULL;
	if (!has_moved)
		return c->is_stopping
			       ? err_set(e, ERR_CLOSED,
					 "the task was stopped; no action is needed")
			       : 0;
	c->batch++;
	c->has_moved = false;
	adapter_position_write(c, position);
	return 0;
}

/* -- resynchronization ----------------------------------------------------- */
int adapter_leave_gap(struct capture_handle *h, struct bytes position,
		      struct value_buf *out, bool *is_rewound, struct err *e)
{
	struct adapter *c = &h->adapter;
	int rc = adapter_position_read(c, position, e);

	for (size_t i = 0; rc == 0 && i < c->setup.n_tables; i++) {
		struct position_table *at =
			position_find(&c->tables, c->setup.tables[i].table->id);

		if (at)
			rc = resync_mark_table(at, &c->setup,
					       POSITION_RESYNCING, e);
	}
	c->batch++;
	*is_rewound = false;
	if (rc == 0)
		adapter_position_write(c, out);
	return rc;
}

size_t adapter_healing(struct capture_handle *h, struct capture_healing *out,
		       size_t max)
{
	return resync_list_marked(&h->adapter.tables, &h->adapter.setup, out,
				  max);
}

int adapter_probe(struct capture_handle *h, const struct capture_probe *probe,
		  struct err *e)
{
	return adapter_probe_add(&h->adapter, probe, e);
}

void adapter_figures(struct capture_handle *h, struct capture_figures *out)
{
	const struct adapter *c = &h->adapter;

	*out = (struct capture_figures){0};
	c->service.figures(c->service.ctx, &out->requests);
	out->is_connected = !out->requests.is_circuit_open;
	for (size_t i = 0; i < c->n_resources; i++) {
		const struct resource *s = &c->resources[i];

		for (const struct adapter_source *to = s->sources; to;
		     to = to->next) {
			const uint32_t id = to->table->table->id;

			if (position_has_loaded(position_find(&c->tables, id)))
				continue;
			capture_figures_loading(
				out,
				&(struct capture_loading){id, s->n_loaded, 0});
			out->table_loading = out->loading[0].table_id;
			out->n_loaded += s->n_loaded;
		}
	}
}
