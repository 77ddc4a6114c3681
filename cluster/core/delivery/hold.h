/* Holds: tables whose changes wait in the log for one apply task, while its
 * other tables continue (docs/internals/design/holds.md).
 *
 * A hold is a list of steps, which determines for every checkpoint of the
 * target how far the table is written. It outlives its last release until
 * nobody can ask about an earlier checkpoint.
 *
 * The holds are part of struct tasks, and are written through to the state.
 * Deterministic. The readers work on any copy of the tasks. */
#ifndef CLUSTER_CORE_DELIVERY_HOLD_H
#define CLUSTER_CORE_DELIVERY_HOLD_H

#include "cluster/core/tasks/tasks.h"

struct hold_step {
	uint64_t index;
	/* A release writes the changes in (from, to] at its index. After any
	 * step, no change up to `to` is waiting. */
	uint64_t from, to;
	bool is_release;
	bool is_part; /* a source transaction continues in the next release */
	bool is_held; /* so are the entries after index */
};

struct hold {
	uint32_t task_id, table_id;
	uint64_t version; /* the entry that changed it last */
	uint64_t horizon; /* the steps before this entry are forgotten */
	int64_t since_us;
	int32_t code;        /* of the target's error; 0: there is none */
	uint32_t awaited_id; /* a held table that it must not overtake, or 0 */
	char reason[TASK_TEXT_MAX];
	struct hold_step *steps; /* by index; at least one */
	size_t n_steps;
};

/* -- one hold -------------------------------------------------------------- */
static inline struct hold_step *hold_last(const struct hold *h)
{
	return &h->steps[h->n_steps - 1];
}

/* The last step up to index, or NULL. h may be NULL. */
const struct hold_step *hold_step_at(const struct hold *h, uint64_t index);
/* How far the table is written when the target is at index. h may be NULL. */
uint64_t hold_position(const struct hold *h, uint64_t index);
/* Has a target that is at index yet to write the last release? */
bool hold_is_pending(const struct hold *h, uint64_t index);

/* -- readers. Table 0 stands for all tables of the task. ------------------- */
/* Of one table. NULL: there is none. */
struct hold *holds_find(const struct tasks *t, uint32_t task_id,
			uint32_t table_id);
/* Returns the number of the task's holds, which begin at *out. */
size_t holds_of_task(const struct tasks *t, uint32_t task_id,
		     struct hold **out);
uint64_t holds_position(const struct tasks *t, uint32_t task_id,
			uint32_t table_id, uint64_t index);
/* Changes whenever a step of the task is added or changed. */
uint64_t holds_version(const struct tasks *t, uint32_t task_id);
/* The targets that have not caught up with a hold of the table. */
connection_set holds_targets(const struct tasks *t, uint32_t table_id);
/* Does a side still lack held changes of the bidirectional table that this one
 * has replaced? A load of that side would undo them. */
bool holds_delay_load(const struct tasks *t, const struct catalog *catalog,
		      const struct catalog_table *table);
/* Is it held because its target cannot write the table? */
bool holds_is_failing(const struct tasks *t, const struct hold *h);

/* The codes of a pause for a table that is missing on its source. */
enum {
	PAUSE_MISSING = ERR_NOTFOUND,
	/* Level 5: it was not captured to its end. */
	PAUSE_MISSING_UNREAD = ERR_CHANGED,
};

static inline bool pause_is_missing(int32_t code)
{
	return code == PAUSE_MISSING || code == PAUSE_MISSING_UNREAD;
}

/* Is delivery paused for the table, or for the one that has succeeded it? See
 * holds_drain_in_pause for the pause that stops only capture. */
bool holds_is_paused(const struct tasks *t, const struct catalog *catalog,
		     uint32_t table_id);

/* -- changes --------------------------------------------------------------- */
/* Returns the hold, which has no step if it is new. Invalidates the others. */
struct hold *holds_add(struct tasks *t, uint32_t task_id, uint32_t table_id);
void hold_add_step(struct hold *h, struct hold_step step);
void hold_save(const struct hold *h, const struct kv *kv);
void holds_remove(struct tasks *t, const struct kv *kv, struct hold *h);
/* Gives up the changes that are held up to index. Later ones are still held.
 * The caller has the target resynchronized. */
void holds_abandon(struct tasks *t, const struct kv *kv, uint32_t task_id,
		   uint32_t table_id, uint64_t index);

/* -- the list -------------------------------------------------------------- */
void holds_load(struct tasks *t, const struct kv *kv);
void holds_clear(struct tasks *t);
/* Sets the holds of `out` to a deep copy of the list. */
void holds_copy(struct tasks *out, const struct hold *list, size_t n);

#endif
