#include "node/run/pending.h"

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"
#include "proto/codec.h"
#include "proto/lookup.h"

enum {
	/* A larger batch would not reach the target in one send. */
	BATCH_BYTES_MAX = 4096,
	/* More entries in one append mean load, and then groups pay more. */
	APPEND_ENTRIES_MAX = 4,
	/* After so many appends without a question, nobody is listening. */
	APPENDS_UNASKED_MAX = 32,
};

void pending_init(struct pending *p)
{
	*p = (struct pending){0};
	CHECK(pthread_mutex_init(&p->lock, NULL) == 0);
}

void pending_clear(struct pending *p)
{
	for (size_t i = 0; i < PENDING_ENTRIES; i++)
		blob_unref(p->entries[i].changes);
	pthread_mutex_destroy(&p->lock);
	*p = (struct pending){0};
}

static uint64_t sync_bit(uint32_t sync_id)
{
	return (uint64_t)1 << sync_id % 64;
}

static bool has_rows_for(const struct pending_entry *entry, uint32_t task_id)
{
	return (entry->sync_bits & sync_bit(task_sync(task_id))) &&
	       entry->source_id != task_connection(task_id);
}

/* -- event loop ------------------------------------------------------------ */
static uint64_t find_syncs(const struct catalog *catalog, struct bytes changes)
{
	struct change_reader reader;
	struct change_txn txn;
	struct change change;
	uint64_t bits = 0;

	change_reader_init(&reader, changes);
	while (change_next_txn(&reader, &txn) > 0) {
		while (txn.kind == TXN_LOCAL &&
		       change_next(&reader, &change) > 0) {
			const struct catalog_table *table =
				catalog_table(catalog, change.table_id);

			bits |= table ? sync_bit(table->sync->id) : 0;
		}
	}
	return bits;
}

static struct pending_entry describe_entry(struct running *run,
					   const struct log_entry *from)
{
	struct pending_entry entry = {.term = from->term};
	struct command_view v;

	if (!machine_peek_command(&v, from))
		return entry;
	if (v.kind == COMMAND_BATCH) {
		const bool is_small =
			command_view_size(&v) <= BATCH_BYTES_MAX &&
			command_view_expand(&v, NULL) == 0;
		const struct bytes changes = codec_bytes(v.batch.changes);

		entry.source_id = task_connection(v.batch.task_id);
		entry.time_us = v.batch.time_us;
		entry.revision = v.batch.revision;
		if (is_small)
			entry.sync_bits =
				find_syncs(runner_catalog(run), changes);
		if (entry.sync_bits)
			entry.changes = blob_copy(changes.data, changes.len);
	}
	command_view_clear(&v);
	return entry;
}

/* Returns true if a task waits for the entry. */
static bool store_entry(struct pending *p, uint64_t index,
			const struct pending_entry *entry)
{
	struct pending_entry *slot = &p->entries[index % PENDING_ENTRIES];

	pthread_mutex_lock(&p->lock);
	struct blob *old = slot->changes;
	const bool is_awaited = p->awaited_bits & entry->sync_bits;

	if (index != p->last + 1)
		p->after = index - 1;
	else if (index - p->after > PENDING_ENTRIES)
		p->after++;
	p->last = index;
	p->awaited_bits &= ~entry->sync_bits;
	*slot = *entry;
	pthread_mutex_unlock(&p->lock);
	blob_unref(old);
	return is_awaited;
}

/* An append that is not stored may replace entries that are. */
static bool accept_append(struct pending *p, size_t count)
{
	pthread_mutex_lock(&p->lock);
	const bool is_stored = p->n_appends_left && count <= APPEND_ENTRIES_MAX;

	if (is_stored)
		p->n_appends_left--;
	else
		p->after = p->last = 0;
	pthread_mutex_unlock(&p->lock);
	return is_stored;
}

void pending_add(struct running *run, const struct log_entry *entries,
		 size_t count)
{
	if (!accept_append(&run->pending, count))
		return;
	for (size_t i = 0; i < count; i++) {
		const struct pending_entry entry =
			describe_entry(run, &entries[i]);

		if (store_entry(&run->pending, entries[i].index, &entry))
			run->pending.unannounced_bits |=
				1U << entries[i].index % PENDING_ENTRIES;
	}
}

/* Only the loop writes the entries, so it reads them without the lock. */
void pending_announce(struct running *run)
{
	struct pending *p = &run->pending;

	for (size_t i = 0; p->unannounced_bits >> i; i++) {
		if (!(p->unannounced_bits >> i & 1))
			continue;
		for (struct runner_task *t = run->runner.list; t; t = t->next)
			if (task_kind(t->id) == TASK_APPLY &&
			    t->spec.connector->apply.can_speculate &&
			    has_rows_for(&p->entries[i], t->id))
				runner_task_wake(t);
	}
	p->unannounced_bits = 0;
}

/* -- task threads ---------------------------------------------------------- */
/* The index of the only entry with rows for the task, provided that no other
 * batch of its sync comes first; otherwise 0. */
static uint64_t find_batch(const struct pending *p,
			   const struct task_spec *task, uint64_t after)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(task->catalog, task_sync(task->id));
	uint64_t found = 0;

	if (after < p->after)
		return 0;
	for (uint64_t index = after + 1; index <= p->last; index++) {
		const struct pending_entry *entry =
			&p->entries[index % PENDING_ENTRIES];

		if (has_rows_for(entry, task->id)) {
			if (found)
				return 0;
			found = index;
		} else if (!found &&
			   lookup_takes_part(sync, entry->source_id)) {
			return 0;
		}
	}
	return found;
}

struct blob *pending_find(struct pending *p, const struct task_spec *task,
			  uint64_t after, struct task_entry *out)
{
	struct blob *changes = NULL;

	pthread_mutex_lock(&p->lock);
	const uint64_t index = find_batch(p, task, after);
	const struct pending_entry *entry =
		&p->entries[index % PENDING_ENTRIES];

	p->n_appends_left = APPENDS_UNASKED_MAX;
	if (index) {
		changes = blob_ref(entry->changes);
		*out = (struct task_entry){.index = index,
					   .term = entry->term,
					   .is_batch = true,
					   .source_id = entry->source_id,
					   .revision = entry->revision,
					   .changes = blob_bytes(changes),
					   .time_us = entry->time_us};
	} else {
		p->awaited_bits |= sync_bit(task_sync(task->id));
	}
	pthread_mutex_unlock(&p->lock);
	return changes;
}
