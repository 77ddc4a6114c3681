/* The private state of the gather stage. */
#ifndef NODE_TASK_APPLY_GATHER_INTERNAL_H
#define NODE_TASK_APPLY_GATHER_INTERNAL_H

#include "node/task/apply/gather/gather.h"
#include "node/task/apply/gather/net_batch.h"

struct load_txn {
	enum { LOAD_TXN_OFF, LOAD_TXN_ON, LOAD_TXN_FAILED } state;
	uint64_t end; /* the last entry of the load; UINT64_MAX if unknown */
};

struct write_interval {
	int64_t every_us;   /* 0 if the target has no write interval */
	int64_t written_us; /* 0 until this owner has written */
	int64_t asked_us;   /* the last check whether anyone waits for it */
	bool has_rows;
	size_t n_bytes; /* of their entries */
	uint64_t end;   /* its last entry; 0 until it is due */
	unsigned n_refused;
	uint64_t off_upto; /* entries up to here form ordinary groups */
};

/* Times are of the wall clock. */
struct schedule {
	/*
	 * These are the sync's settings, or NULL. At most one of them is set.
	 */
	const Synod__Definition__Batching *batching;
	const Synod__Definition__Fallback *fallback;
	uint64_t first;    /* the oldest entry that waits; 0: none does */
	int64_t since_us;  /* when that one was captured */
	uint64_t looked;   /* no entry up to here ends the wait */
	int64_t asked_us;  /* whether another task waits for this one */
	uint64_t released; /* entries up to here do not wait */
	int64_t due_us;    /* when these were due */
};

struct constraints {
	struct net_table *tables; /* one for each table of the task; or NULL */
	/* Likewise: it has unique columns besides its key; it has a foreign
	 * key; a delete is written even if the row is inserted again. */
	bool *has_unique, *has_references, *needs_deletes;
	struct arena arena;
	int64_t read_us;
	int64_t refresh_us; /* constraints_refresh does nothing until then */
};

struct net {
	enum net_phase phase;
	struct net_batch *batch; /* NULL while it is off */
	struct constraints constraints;
	uint64_t goal;       /* it ends at the next commit from here on */
	uint64_t at;         /* the last entry that was read */
	uint64_t whole;      /* the last one at which no transaction was open */
	uint64_t obstacle;   /* the first that cannot be netted; 0: none */
	connection_set open; /* sources whose transaction continues */
	uint32_t *n_deletes; /* for each table, since its last write */
	uint64_t n_changes;  /* that were read */
	size_t n_rows, next; /* that are left of them */
	/* These two outlive a batch. */
	uint64_t ordered_upto; /* entries up to here are not netted */
	unsigned n_failures;   /* batches in a row that an error interrupted */
};

/* An unfinished transaction while a store is nearly full. */
struct oversize {
	uint64_t heard_index; /* group.heard_index */
	int64_t since_us;     /* it has not grown since then; or 0 */
	bool is_reported;
};

struct exclusion {
	uint64_t index; /* of the entry */
	uint32_t nth;   /* among that entry's rows for this target */
};

/* The rows of a large transaction that have become dead letters. */
struct exclusions {
	uint64_t serial; /* large.serial */
	struct exclusion *list;
	size_t n, cap;
	bool is_sorted;
};

struct gather_stage {
	struct exclusions exclusions; /* piece.c */
	struct load_txn load;
	struct write_interval interval;
	struct schedule schedule;
	struct net net;
	struct oversize oversize;
	/* Sources of segments that had left the sync when the target opened. */
	connection_set removed;
};

/* Returns true if a load, an interval or a release continues after this entry,
 * so that the transaction must not end there. */
bool gather_must_continue(const struct apply *a, uint64_t index);

/* -- entry.c, ddl.c -------------------------------------------------------- */
/* Appends one delivery to the group. The target must not want events. */
int gather_add_delivery(struct apply *a, const struct task_entry *entry,
			const struct delivery *d, struct err *e);
/* Returns true for a PUT of a row that its source is known to have had. */
bool gather_is_update(const struct apply *a, const struct task_entry *entry,
		      const struct delivery *d);
/* Adds the schema changes that precede, or follow, the rows of the entry. */
int ddl_take(struct apply *a, const struct task_entry *entry, bool is_leading);

/* -- piece.c --------------------------------------------------------------- */
/* Drops the group's rows, and scans for the end of their transaction. */
void piece_begin_scan(struct apply *a);
/* Starts writing that transaction, which ends with this entry. */
void piece_end_scan(struct apply *a, uint64_t end);
/* Reads the next piece into the group. Returns 1, or an error of the log. */
int piece_read(struct apply *a, struct err *e);

/* -- oversize.c ------------------------------------------------------------ */
/* Call it at the end of the log. Returns true if it has split a transaction,
 * and the group is to be read again. */
bool oversize_step(struct apply *a);
/* Withdraws its report. */
void oversize_clear(struct apply *a);

/* -- load_txn.c, interval.c ------------------------------------------------ */
/* These set the end of the load or interval, once it is known. */
void load_txn_find_end(struct apply *a);
void interval_find_end(struct apply *a);
void load_txn_written(struct apply *a);
void interval_begin(struct apply *a);
void interval_written(struct apply *a);
/* Ends an interval that has rows with this entry at the latest. */
void interval_end_at(struct apply *a, uint64_t index);
/* Counts an entry with rows for this target, the last of which has this
 * kind. */
void interval_add_entry(struct apply *a, const struct task_entry *entry,
			enum txn_kind kind);
bool interval_continues(const struct apply *a, uint64_t index);
/* Returns how long the rows that were read still have to wait. */
int64_t interval_left_us(const struct apply *a);

/* -- schedule.c ------------------------------------------------------------ */
void schedule_begin(struct apply *a);
void schedule_close(struct apply *a);
/* Call it with the first entry of a group. Returns true if that must wait. */
bool schedule_stops_at(struct apply *a, const struct task_entry *entry);
/* Returns 0 while changes wait, and 1 if gathering continues, possibly with a
 * net batch. *has_more and errors are those of gather_group(). */
int schedule_step(struct apply *a, bool *has_more, struct err *e);
/* Returns true if the waiting entries are due, as those of a retry are. */
bool schedule_is_due(const struct apply *a);
/* While changes wait, returns the time until the next such step. */
int64_t schedule_left_us(const struct apply *a);
/* These return true if waiting rows would hold up a comparison of the target
 * or, if they begin at entry `first`, a switch of the mode or of a flag. */
bool schedule_delays_comparison(const struct apply *a, const struct kv *kv);
bool schedule_delays_switch(const struct apply *a, uint64_t first);

/* -- net.c, constraints.c -------------------------------------------------- */
/* Starts a batch of the entries after apply.upto, up to `goal` at most. Returns
 * false if `first`, the first entry with rows, is written in order instead. */
bool net_begin(struct apply *a, uint64_t first, uint64_t goal);
/* Takes the place of gather_group() during a batch. */
int net_gather(struct apply *a, bool *has_more, struct err *e);
void net_written(struct apply *a);
void net_close(struct apply *a);
/* Reads them from the open target, unless that was done a moment ago. After an
 * error there are no tables. */
int constraints_read(struct constraints *c, struct apply *a, struct err *e);
void constraints_clear(struct constraints *c);

#endif
