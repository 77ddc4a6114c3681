#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/outcome.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"
#include "proto/batching.h"
#include "proto/codec.h"
#include "proto/lookup.h"

enum {
	/* One look into the log: what it copies, and what it passes over. */
	WINDOW_ENTRIES = 256,
	WINDOW_SCAN = 4096,
	/* A small window is kept between commits that follow each other. */
	WINDOW_KEEP_BYTES = 16 << 10,
	WINDOW_KEEP_US = 500 * 1000,
	/* After a smaller read, the event loop's check of the mapped memory is
	 * soon enough. */
	WINDOW_MAPPED_BYTES = 16 << 10,
	/* The source of a batch this large may be waiting for a checkpoint. */
	BULK_BYTES = 12 << 10
};
#define WINDOW_BYTES ((size_t)1 << 20)

struct runner_entry {
	uint64_t index, term;
	uint32_t source_id, revision;
	bool is_batch, is_replay, is_automatic, is_own_gap, is_batch_request;
	bool is_rewind, is_after_rewind;
	int64_t time_us;
	size_t changes_at, changes_len, outcome_at, outcome_len;
	size_t writers_at, writers_len, origins_at, origins_len;
	size_t ddl_at, ddl_len;
};

void runner_window_free(struct runner_window *w)
{
	free(w->entries);
	free(w->block);
	blob_unref(w->pending);
	*w = (struct runner_window){0};
}

/* -- decided --------------------------------------------------------------- */
/* Entries behind a revision mean tables that our catalog does not know: to read
 * them by it would be to lose them. */
uint64_t runner_decided(void *ctx)
{
	struct runner_task *t = ctx;
	/* In this order: the state thread says until when before it shows. */
	uint64_t index = atomic_load(&t->run->ground->machine.decided.index);

	pthread_mutex_lock(&t->lock);
	uint64_t until = atomic_load(&t->good->until);
	pthread_mutex_unlock(&t->lock);
	const uint64_t ceiling =
		task_kind(t->id) == TASK_APPLY ? runner_ceiling(t) : 0;

	if (ceiling && index > ceiling)
		index = ceiling;
	return until && until <= index ? until - 1 : index;
}

/* The view of an entry is published before its index, so a caller that has read
 * the index first cannot miss a hold at or before it. */
uint64_t runner_hold_limit(const struct runner_task *t)
{
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const uint64_t limit =
		view ? sync_hold_limit(&view->tasks, task_sync(t->id))
		     : UINT64_MAX;

	view_unref(view);
	return limit;
}

/* -- the log --------------------------------------------------------------- */
static size_t retain_bytes(struct runner_window *w, struct bytes b)
{
	size_t at = w->len;

	if (w->len + b.len > w->block_cap) {
		w->block_cap = 2 * w->block_cap + b.len + 4096;
		w->block = mem_grow(w->block, w->block_cap);
	}
	if (b.len)
		memcpy(w->block + at, b.data, b.len);
	w->len += b.len;
	return at;
}

struct outcome_read {
	struct runner_window *window;
	struct runner_entry *entry;
};

static void read_outcome(const struct kv *kv, void *ctx)
{
	struct outcome_read *r = ctx;
	struct bytes outcome = ledger_read_outcome(kv, r->entry->index);

	r->entry->outcome_at = retain_bytes(r->window, outcome);
	r->entry->outcome_len = outcome.len;
}

static void find_outcome(struct runner_task *t, struct runner_entry *entry)
{
	struct blob *blob;

	if (!decided_outcome(&t->run->ground->machine.decided, entry->index,
			     &blob)) {
		struct outcome_read r = {&t->window, entry};
		state_read(t->run->ground->state, read_outcome, &r);
		return;
	}
	if (!blob)
		return;
	entry->outcome_at = retain_bytes(&t->window, blob_bytes(blob));
	entry->outcome_len = blob->len;
	blob_unref(blob);
}

/* Without an outcome a batch goes to the other sides of its syncs. In a
 * bidirectional sync the target's own batches count, too: a conflict in one
 * segment sends rows back, and they wait for the transaction's last segment. */
static bool is_of_our_sync(const struct runner_task *t, uint32_t source_id)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->spec.catalog, task_sync(t->id));

	if (source_id == task_connection(t->id))
		return sync && sync->is_two_way;
	/* Of a site that came behind our catalog, or has gone before it. */
	if (sync && sync->is_two_way && sync->has_sites)
		return true;
	return lookup_takes_part(sync, source_id);
}

static connection_set find_sources(const struct runner_task *t)
{
	connection_set sources = catalog_bit(task_connection(t->id));

	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if (is_of_our_sync(t, id))
			sources |= catalog_bit(id);
	return sources;
}

static bool is_flush(const struct runner_task *t, const struct command_view *v)
{
	return v->kind == COMMAND_OTHER &&
	       v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_SYNC_WAIT &&
	       v->tree->sync_wait->sync_id == task_sync(t->id) &&
	       v->tree->sync_wait->step ==
		       SYNOD__COMMAND__SYNC_WAIT__STEP__FLUSH;
}

static bool is_batch_request(const struct runner_task *t,
			     const struct command_view *v)
{
	if (is_flush(t, v))
		return true;
	if (v->kind != COMMAND_OTHER ||
	    v->tree->body_case != SYNOD__COMMAND__COMMAND__BODY_EVENT ||
	    strcmp(v->tree->event->type, BATCHING_REQUEST) != 0)
		return false;
	const Synod__Definition__Sync *sync =
		catalog_sync(t->spec.catalog, task_sync(t->id));

	return sync && strcmp(sync->name, v->tree->event->sync) == 0;
}

static void note_barrier(struct runner_task *t, const struct command_view *v,
			 uint64_t index)
{
	if (is_flush(t, v) && index > t->barrier_index)
		t->barrier_index = index;
	if (v->kind != COMMAND_OTHER ||
	    v->tree->body_case != SYNOD__COMMAND__COMMAND__BODY_BARRIER)
		return;
	const Synod__Command__Barrier *b = v->tree->barrier;

	if (b->counted_sync_id == task_sync(t->id) && index > t->count_request)
		t->count_request = index;
	if (b->is_passed && index > t->barrier_index &&
	    is_of_our_sync(t, task_connection(b->task_id)))
		t->barrier_index = index;
}

static void retain_erasure(struct runner_window *w, struct runner_entry *entry,
			   const struct command_view *v)
{
	struct value_buf changes = {0};

	if (v->kind != COMMAND_OTHER ||
	    v->tree->body_case != SYNOD__COMMAND__COMMAND__BODY_ERASURE)
		return;
	erasure_changes(v->tree->erasure, &changes);
	entry->changes_at = retain_bytes(w, value_buf_view(&changes));
	entry->changes_len = changes.len;
	value_buf_free(&changes);
}

static void take_entry(struct runner_task *t, const struct log_entry *from)
{
	struct runner_window *w = &t->window;
	struct runner_entry entry = {.index = from->index, .term = from->term};
	struct command_view v;

	if (!machine_peek_command(&v, from))
		return;
	entry.is_batch = v.kind == COMMAND_BATCH;
	entry.is_replay =
		v.kind == COMMAND_OTHER &&
		v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_LETTERS;
	entry.is_automatic = entry.is_replay && !v.tree->letters->author[0];
	entry.is_batch_request = is_batch_request(t, &v);
	note_barrier(t, &v, from->index);
	entry.time_us = entry.is_batch    ? v.batch.time_us
			: entry.is_replay ? v.tree->letters->time_us
					  : 0;
	if (v.kind != COMMAND_APPEND)
		find_outcome(t, &entry);
	if (entry.is_batch) {
		entry.source_id = task_connection(v.batch.task_id);
		entry.revision = v.batch.revision;
		entry.is_rewind = gap_decision_is_rewind(&v.batch);
		entry.is_after_rewind = v.batch.n_restoring_ids > 0;
	}
	bool is_wanted = entry.outcome_len ||
			 (entry.is_batch && is_of_our_sync(t, entry.source_id));
	bool is_told = entry.is_batch &&
		       (v.batch.writers.len || v.batch.is_behind_gap) &&
		       entry.source_id == task_connection(t->id);
	if (is_told) {
		entry.is_own_gap = v.batch.is_behind_gap;
		entry.writers_at =
			retain_bytes(w, codec_bytes(v.batch.writers));
		entry.writers_len = v.batch.writers.len;
	}
	/* Nothing else of it concerns the target. */
	entry.is_batch &= is_wanted;
	if (entry.is_batch) {
		/* The ledger has refused what cannot be expanded. */
		entry.is_batch = command_view_expand(&v, NULL) == 0;
		entry.changes_at =
			retain_bytes(w, codec_bytes(v.batch.changes));
		entry.changes_len = v.batch.changes.len;
		if (entry.changes_len >= BULK_BYTES || v.batch.cargo.len)
			t->bulk_index = entry.index;
	}
	if (entry.outcome_len)
		retain_erasure(w, &entry, &v);
	if (entry.is_batch && t->spec.connector->traits.wants_events) {
		entry.origins_at =
			retain_bytes(w, codec_bytes(v.batch.origins));
		entry.origins_len = v.batch.origins.len;
		entry.ddl_at =
			retain_bytes(w, codec_bytes(v.batch.schema_changes));
		entry.ddl_len = v.batch.schema_changes.len;
	}
	command_view_clear(&v);
	if (!is_wanted && !is_told && !entry.is_batch_request)
		return;
	w->entries = mem_room(w->entries, w->n, &w->cap, sizeof w->entries[0]);
	w->entries[w->n++] = entry;
}

/* Look through (after, limit], as far as one look goes. */
static int fill_window(struct runner_task *t, uint64_t after, uint64_t limit,
		       struct err *e)
{
	struct runner_window *w = &t->window;
	struct log_reader reader;
	struct log_entry entry;
	size_t read_bytes = 0, n_read = 0;

	if (!t->sources)
		t->sources = find_sources(t);
	w->from = w->to = after;
	w->n = w->next = w->len = 0;
	w->is_spent = false;
	w->filled_us = ground_now_us(t->run->ground);
	int rc = log_read_begin(t->run->ground->log, &reader, e);
	if (rc)
		return rc;
	while (!rc && w->to < limit && w->n < WINDOW_ENTRIES &&
	       w->len < WINDOW_BYTES && n_read < WINDOW_SCAN) {
		const uint64_t skipped =
			decided_skip(&t->run->ground->machine.decided, w->to,
				     limit, t->sources);

		if (skipped > w->to) {
			w->to = skipped;
			continue;
		}
		n_read++;
		rc = log_read(&reader, w->to + 1, &entry, e);
		if (rc)
			break;
		take_entry(t, &entry);
		read_bytes += entry.len;
		log_read_release(&reader);
		w->to++;
	}
	log_read_end(&reader);
	w->is_large = read_bytes >= WINDOW_MAPPED_BYTES;
	/* What was found in front of it is good. */
	return w->to > after ? 0 : rc;
}

static struct bytes window_bytes(const struct runner_window *w, size_t at,
				 size_t len)
{
	return len ? (struct bytes){w->block + at, len} : (struct bytes){0};
}

static bool lend_next(struct runner_window *w, uint64_t after,
		      struct task_entry *out)
{
	while (w->next < w->n && w->entries[w->next].index <= after)
		w->next++;
	if (w->next == w->n)
		return false;
	const struct runner_entry *entry = &w->entries[w->next];
	*out = (struct task_entry){
		.index = entry->index,
		.term = entry->term,
		.is_batch = entry->is_batch,
		.is_replay = entry->is_replay,
		.is_automatic = entry->is_automatic,
		.is_own_gap = entry->is_own_gap,
		.is_rewind = entry->is_rewind,
		.is_after_rewind = entry->is_after_rewind,
		.is_batch_request = entry->is_batch_request,
		.time_us = entry->time_us,
		.source_id = entry->source_id,
		.revision = entry->revision,
		.changes =
			window_bytes(w, entry->changes_at, entry->changes_len),
		.outcome =
			window_bytes(w, entry->outcome_at, entry->outcome_len),
		.origins =
			window_bytes(w, entry->origins_at, entry->origins_len),
		.schema_changes =
			window_bytes(w, entry->ddl_at, entry->ddl_len),
		.writers =
			window_bytes(w, entry->writers_at, entry->writers_len),
	};
	return true;
}

static bool is_window_kept(const struct runner_task *t)
{
	const struct runner_window *w = &t->window;

	return w->block_cap <= WINDOW_KEEP_BYTES &&
	       ground_now_us(t->run->ground) - w->filled_us < WINDOW_KEEP_US;
}

int runner_next_entry(void *ctx, uint64_t after, struct task_entry *out,
		      uint64_t *upto, struct err *e)
{
	struct runner_task *t = ctx;
	struct runner_window *w = &t->window;
	struct runner *r = &t->run->runner;
	uint64_t limit = runner_decided(t);
	const uint64_t held = runner_hold_limit(t);

	if (held <= limit) {
		limit = held;
		t->barrier_index = held;
	}
	if (after < w->from || after > w->to) {
		w->from = w->to = after;
		w->n = w->next = 0;
	}
	/* Somebody who goes back within the window. */
	if (w->next && w->entries[w->next - 1].index > after)
		w->next = 0;
	if (lend_next(w, after, out))
		return 1;
	if (w->to > after)
		after = w->to;
	if (after >= limit) {
		if (w->is_spent && !is_window_kept(t))
			runner_window_free(w);
		w->is_spent = true;
		*upto = after;
		return 0;
	}
	if (after < atomic_load(&t->run->ground->machine.decided.floor))
		return err_set(
			e, ERR_NOTFOUND,
			"the outcomes of log entries after %llu are no longer retained on this node, "
			"so the task cannot read them here" ADVICE_RECURS,
			(unsigned long long)after);
	pthread_rwlock_rdlock(&r->stores);
	int rc = fill_window(t, after, limit, e);
	pthread_rwlock_unlock(&r->stores);
	if (w->is_large)
		mapped_look(t->run->ground);
	if (rc)
		return rc;
	if (lend_next(w, after, out))
		return 1;
	*upto = w->to;
	return 0;
}

/* A task that may not read all that is decided, because of a ceiling, a hold or
 * a new definition, would wait for the entry in vain. */
bool runner_pending_batch(void *ctx, uint64_t after, struct task_entry *out)
{
	struct runner_task *t = ctx;
	struct runner_window *w = &t->window;

	blob_unref(w->pending);
	w->pending = pending_find(&t->run->pending, &t->spec, after, out);
	if (!w->pending)
		return false;
	const uint64_t decided =
		atomic_load(&t->run->ground->machine.decided.index);

	return !runner_ceiling(t) && runner_decided(t) >= decided &&
	       runner_hold_limit(t) == UINT64_MAX;
}

/* Rows that were held or waited for a batch window are written at the index of
 * the command that releases them. */
static bool may_release_rows(const struct runner_task *t,
			     const struct command_view *v)
{
	return is_batch_request(t, v) ||
	       (v->tree &&
		v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_HOLD);
}

bool runner_has_no_rows(struct runner_task *t, uint64_t index)
{
	struct runner_entry found = {.index = index};
	struct log_reader reader;
	struct log_entry entry;
	struct command_view v;
	bool is_read = false, is_release = false;

	pthread_rwlock_rdlock(&t->run->runner.stores);
	if (log_read_begin(t->run->ground->log, &reader, NULL) == 0) {
		is_read = log_read(&reader, index, &entry, NULL) == 0;
		if (is_read && machine_peek_command(&v, &entry)) {
			found.is_batch = v.kind == COMMAND_BATCH;
			is_release = may_release_rows(t, &v);
			command_view_clear(&v);
			find_outcome(t, &found);
		}
		log_read_end(&reader);
	}
	pthread_rwlock_unlock(&t->run->runner.stores);
	return is_read && !found.is_batch && !is_release && !found.outcome_len;
}

/* -- single batches -------------------------------------------------------- */
/* An apply task may read the entries of its window again, so the outcome goes
 * after them. */
static bool has_counted(struct runner_task *t, uint64_t index)
{
	struct runner_entry entry = {.index = index};
	const size_t len = t->window.len;
	struct delivery_reader r;

	find_outcome(t, &entry);
	t->window.len = len;
	const struct delivery_source source = {
		.outcome = window_bytes(&t->window, entry.outcome_at,
					entry.outcome_len)};
	return delivery_begin(&r, t->spec.catalog, &source) == 0 && !r.is_void;
}

static void lend_batch(struct runner_task *t, const struct log_entry *entry,
		       void (*take)(void *arg, const Synod__Command__Batch *b),
		       void *arg)
{
	struct command_view v;

	if (!machine_open_command(&v, entry))
		return;
	if (v.kind == COMMAND_BATCH && has_counted(t, entry->index))
		take(arg, &v.batch);
	command_view_clear(&v);
}

int runner_batch(void *ctx, uint64_t index,
		 void (*take)(void *arg, const Synod__Command__Batch *b),
		 void *arg)
{
	struct runner_task *t = ctx;
	struct log_reader reader;
	struct log_entry entry;

	if (index <= atomic_load(&t->run->ground->machine.decided.floor))
		return ERR_NOTFOUND;
	pthread_rwlock_rdlock(&t->run->runner.stores);
	int rc = log_read_begin(t->run->ground->log, &reader, NULL);
	if (rc == 0) {
		rc = log_read(&reader, index, &entry, NULL);
		if (rc == 0)
			lend_batch(t, &entry, take, arg);
		log_read_end(&reader);
	}
	pthread_rwlock_unlock(&t->run->runner.stores);
	if (index % WINDOW_ENTRIES == 0)
		mapped_look(t->run->ground);
	return rc;
}
