/* A group holds the rows of one target transaction, or one piece of a large
 * transaction (large.h). The gather stage fills it, and other stages exclude
 * rows from it or annotate it. group_begin() discards all of that. */
#ifndef NODE_TASK_APPLY_CONTEXT_GROUP_H
#define NODE_TASK_APPLY_CONTEXT_GROUP_H

#include "base/arena.h"
#include "cluster/core/delivery/outcome.h"
#include "node/task/task.h"

struct apply_row; /* interface/apply_row.h */
struct apply;

/* What earlier attempts to write the group have shown about a row. */
struct row_attempts {
	bool is_written; /* a target without transactions already has it */
	bool is_apart;   /* this DELETE does not wait for its new key */
};

struct target_group {
	struct arena arena; /* holds what the rows point to */
	struct apply_row *rows;
	bool *is_excluded; /* for each row: it is not sent to the target */
	struct row_attempts *attempts; /* for each row */
	size_t n, cap;
	size_t rows_max; /* this many rows make it full; see group_pace() */
	size_t scale; /* if not 0, it multiplies the limits for loaded rows */
	size_t n_changes;       /* rows other than CHANGE_READ */
	size_t n_ends;          /* rows with is_end */
	int64_t stamp_us;       /* the source's commit time of the newest row */
	connection_set sources; /* of the batches that have rows in it */
	uint32_t span_source;   /* if it is a span, its connection; else 0 */

	uint64_t at;   /* the last entry that was read */
	uint64_t last; /* the last entry that was added */
	/* All source transactions are complete up to this row and this entry.
	 * Only that prefix is written. */
	size_t n_complete;
	uint64_t complete_index;
	connection_set open; /* sources with an unfinished transaction */
	/* These open sources have had no batch since heard_index, which
	 * therefore advances only while every unfinished transaction does. */
	connection_set silent;
	uint64_t heard_index;
	/* The highest apply_row.txn so far, and that of each source. */
	uint32_t n_txns, txns[CATALOG_CONNECTIONS + 1];
	/* The entry of the last transaction, and its number in that entry. */
	uint64_t txn_index;
	uint32_t txn_nth;

	/* How far the group has come. */
	bool is_prepared;         /* its keys were looked up in the DLQ */
	bool is_expanded;         /* replays or a TRUNCATE have inserted rows */
	bool has_awaited_capture; /* after a read row met a unique value */
	size_t n_checked; /* rows that were checked for uncaptured writes */
	uint64_t recorded_digest; /* of the rows that the journal has checked */
	size_t orphans_at; /* n_complete when a row last lacked its parent */
	size_t n_written;  /* rows that a target without transactions kept */
	size_t n_replayed; /* replayed dead letters among the rows sent */

	/* Rows that are excluded because the target has a newer version. */
	struct value_buf mark;      /* their keys, as in proto/omitted.h */
	size_t *omitted, n_omitted; /* their places */
	unsigned n_newer;           /* attempts that found such rows */
	bool writes_over;           /* no row is omitted any more */
};

void group_init(struct target_group *g);
void group_free(struct target_group *g);
/* Empties the group, which continues with the entry after `after`. */
void group_begin(struct target_group *g, uint64_t after);
/* Appends an uninitialized row. */
struct apply_row *group_push(struct target_group *g);
/* Inserts n uninitialized rows before row `at` of a complete group. */
void group_make_room(struct target_group *g, size_t at, size_t n);
size_t group_bytes(const struct target_group *g);
/* Returns true if the group has enough rows for one call to the target. */
bool group_is_full(const struct target_group *g);
/* Sizes the next groups to take at most LIMIT_APPLY_GROUP_MS, given that n rows
 * took took_us. Applications wait that long for the rows that a group locks. */
void group_pace(struct target_group *g, size_t n, int64_t took_us);
/* Excludes those of the n rows in apply.sent that a target without transactions
 * has written although it rejected others. */
void group_exclude_written(struct apply *a, const bool *is_written, size_t n);

/* Starts reading what the entry delivers to the target. Returns ERR_CORRUPT if
 * it cannot be decoded. */
int group_deliveries(const struct apply *a, const struct task_entry *entry,
		     struct delivery_reader *out);
/* Sets and returns the error for an entry that cannot be read. */
int group_fail_entry(const struct task_entry *entry, int code, struct err *e);

/* Returns true if the entry refers to a range of rows in the source. Such an
 * entry is a group by itself. */
static inline bool apply_entry_is_span(const struct task_entry *entry)
{
	struct change c;

	return entry->is_batch && change_is_span(entry->changes, &c);
}

static inline uint64_t apply_entry_log_index(const struct task_entry *entry)
{
	return entry->held_index ? entry->held_index : entry->index;
}

#endif
