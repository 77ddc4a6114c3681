/* Pending entries: the newest entries that this node has received, which may
 * not be committed and may still be replaced. An idle apply task gets a small
 * batch from here to begin its target transaction while the quorum is still
 * writing. Nothing here is authoritative: the task commits only what it later
 * reads from the decided log.
 *
 * The event loop adds entries, and task threads read them. */
#ifndef NODE_RUN_PENDING_H
#define NODE_RUN_PENDING_H

#include <pthread.h>
#include <stdbool.h>

#include "base/bytes.h"

enum { PENDING_ENTRIES = 8 };

struct log_entry;
struct running;
struct task_entry;
struct task_spec;

struct pending_entry {
	uint64_t term;
	uint32_t revision;
	int64_t time_us;
	uint32_t source_id;   /* 0: it is not a batch */
	uint64_t sync_bits;   /* bit (ID % 64) of each sync that has rows */
	struct blob *changes; /* NULL: it is not offered to any task */
};

/* All members are protected by the lock. */
struct pending {
	pthread_mutex_t lock;
	/* The entries (after, last], each at its index % PENDING_ENTRIES. */
	uint64_t after, last;
	struct pending_entry entries[PENDING_ENTRIES];
	uint64_t awaited_bits; /* syncs with a task that wants to be woken */
	/* So many more appends are stored, unless a task asks again. */
	unsigned n_appends_left;
	/* Entries that tasks wait for and have not been woken for: a bit for
	 * each slot. Only the event loop uses it, without the lock. */
	unsigned unannounced_bits;
};

void pending_init(struct pending *p);
/* Also accepts a zeroed one. */
void pending_clear(struct pending *p);
/* These entries are about to be appended to the log. Event loop. */
void pending_add(struct running *run, const struct log_entry *entries,
		 size_t count);
/* Wakes the idle apply tasks that have rows in the added entries. Call it after
 * the entries have been sent to the followers: a woken task and its database
 * may take the loop's CPU for a millisecond. Event loop. */
void pending_announce(struct running *run);
/* As task_ports.pending_batch. Returns a reference to the changes that *out
 * lends from, or NULL if there is no such batch. */
struct blob *pending_find(struct pending *p, const struct task_spec *task,
			  uint64_t after, struct task_entry *out);

#endif
