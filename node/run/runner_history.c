/* This node's log and state as a history_log, for any thread. */
#include "cluster/core/delivery/outcome_archive.h"
#include "node/run/running.h"

/* How long a reader of the state waits for what has just been decided. */
enum { SAVED_WAIT_US = 2 * 1000 * 1000 };

static void lend_state(struct running *run,
		       void (*read)(const struct kv *kv, void *arg), void *arg)
{
	pthread_rwlock_rdlock(&run->runner.stores);
	state_read(run->ground->state, read, arg);
	pthread_rwlock_unlock(&run->runner.stores);
}

static void history_state(void *ctx,
			  void (*read)(const struct kv *kv, void *arg),
			  void *arg)
{
	struct running *run = ctx;
	struct decided *d = &run->ground->machine.decided;

	(void)decided_wait(d, atomic_load(&d->index), SAVED_WAIT_US);
	lend_state(run, read, arg);
}

static void read_floor(const struct kv *kv, void *arg)
{
	struct outcome_archive archive;
	uint64_t *floor = arg;

	*floor = outcome_archive_get(kv, &archive) ? archive.floor
						   : control_floor(kv);
}

static void history_bounds(void *ctx, struct history_bounds *out)
{
	struct running *run = ctx;
	struct log_bounds bounds;
	uint64_t floor = 0;

	out->last = atomic_load(&run->ground->machine.decided.index);
	pthread_rwlock_rdlock(&run->runner.stores);
	log_bounds(run->ground->log, &bounds);
	state_read(run->ground->state, read_floor, &floor);
	pthread_rwlock_unlock(&run->runner.stores);
	out->first =
		floor < bounds.first_index ? bounds.first_index : floor + 1;
	if (out->last > bounds.last_index)
		out->last = bounds.last_index;
}

struct outcomes_read {
	struct history_page *page;
	size_t from, to; /* places in the page */
};

static void keep_outcome(struct history_page *page, size_t i,
			 struct bytes outcome)
{
	if (outcome.len)
		page->list[i].outcome = (struct bytes){
			arena_copy(&page->arena, outcome.data, outcome.len),
			outcome.len};
}

static void read_outcomes(const struct kv *kv, void *arg)
{
	const struct outcomes_read *r = arg;

	for (size_t i = r->from; i < r->to; i++)
		keep_outcome(r->page, i,
			     outcome_archive_read(kv, r->page->list[i].index));
}

/* The newest are in memory. Those that are not have reached the state by then.
 */
static void add_outcomes(struct running *run, struct history_page *page,
			 size_t from)
{
	struct outcomes_read r = {page, from, page->n};
	struct blob *blob;

	while (r.to > from &&
	       decided_outcome(&run->ground->machine.decided,
			       page->list[r.to - 1].index, &blob)) {
		r.to--;
		if (blob)
			keep_outcome(page, r.to, blob_bytes(blob));
		blob_unref(blob);
	}
	if (r.to > from)
		state_read(run->ground->state, read_outcomes, &r);
}

static int copy_entries(struct log_reader *reader, uint64_t from, uint64_t to,
			struct history_page *page, struct err *e)
{
	bool has_room = true;

	for (uint64_t index = from; has_room && index <= to; index++) {
		struct log_entry entry;
		const int rc = log_read(reader, index, &entry, e);

		if (rc)
			return rc;
		struct history_entry copy = {.index = index,
					     .time_us = entry.time_us};

		if (entry.type == LOG_COMMAND)
			copy.payload = (struct bytes){entry.data, entry.len};
		has_room = history_page_add(page, &copy);
		log_read_release(reader);
	}
	return 0;
}

static int history_entries(void *ctx, uint64_t from, uint64_t to,
			   struct history_page *page, struct err *e)
{
	struct running *run = ctx;
	struct log_reader reader;
	const size_t n = page->n;

	pthread_rwlock_rdlock(&run->runner.stores);
	int rc = log_read_begin(run->ground->log, &reader, e);

	if (rc == 0) {
		rc = copy_entries(&reader, from, to, page, e);
		log_read_end(&reader);
	}
	if (rc == 0)
		add_outcomes(run, page, n);
	pthread_rwlock_unlock(&run->runner.stores);
	mapped_look(run->ground);
	return rc;
}

static uint64_t history_position(void *ctx, uint32_t connection_id,
				 struct value_buf *out)
{
	const struct running *run = ctx;
	uint64_t index;
	struct blob *position =
		decided_position(&run->ground->machine.decided,
				 task_capture_id(connection_id), &index);

	if (position)
		value_buf_put(out, position->data, position->len);
	blob_unref(position);
	return index;
}

static const struct connector *history_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

struct history_log runner_history(struct running *run)
{
	return (struct history_log){.ctx = run,
				    .bounds = history_bounds,
				    .read = history_entries,
				    .state = history_state,
				    .position = history_position,
				    .connector = history_connector};
}
