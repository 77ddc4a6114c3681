/* An apply task over a log, a target and a node that do what the test says. */
#ifndef TESTS_UNIT_TASK_APPLY_RIG_H
#define TESTS_UNIT_TASK_APPLY_RIG_H

#include "connectors/interface/connector.h"
#include "declare.h"
#include "node/task/apply/apply.h"

enum {
	RIG_LOG = 256,
	RIG_WRITES = 64,
	RIG_ROWS = 30000,
	RIG_PROPOSED = 64,
	RIG_PARKED = 16,
	RIG_SOURCE = 1,
	RIG_TARGET = 2,
	RIG_ONE_WAY = 1, /* syncs and, likewise, their only tables */
	RIG_TWO_WAY = 2,
};

/* What breaks the next writes. */
enum rig_break { RIG_WHOLE, RIG_BREAK_BEFORE, RIG_BREAK_BEHIND };

struct rig_entry {
	bool is_there;
	struct value_buf changes;
	uint32_t source_id; /* 0: RIG_SOURCE */
	int64_t time_us;
};
struct rig_write {
	uint64_t from, to;
	size_t first, n; /* in keys */
};

struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the rig */
	struct task_spec spec;
	struct task_ports ports;
	struct apply *apply;
	/* the target */
	uint64_t applied;
	uint64_t seen; /* what its capture has told of that */
	size_t n_opened, n_asked;
	int open_code, write_code; /* the next call's */
	enum rig_break breaks;
	int64_t refused_key, differing_key; /* 0: none */
	bool is_deleted;                    /* its DELETE alone is taken */
	/* The end of a transaction that has this row, and nobody says why. */
	int64_t breaking_key;
	/* A row that refers to another one, which the log has by the time that
	 * the target misses it. */
	int64_t orphan_key, parent_key;
	/* The refused one for what was known of the target; it is wider now. */
	bool is_remembered, is_wider;
	/* Somebody changes this row there again and again; a mark may say so.
	 */
	int64_t newer_key;
	bool has_marks;
	bool tells_all; /* rows that stand in the way; else the first */
	/* Its rows do not say who wrote them, and the log has all that was
	 * committed there from this entry on (0: never). */
	uint64_t told_at;
	int64_t told_key; /* of that, a row */
	bool is_still;    /* its capture is where it was */
	bool is_waiting;  /* a group is written, and not committed */
	struct connector connector;
	struct value_buf mark; /* of the last write */
	struct rig_write writes[RIG_WRITES];
	size_t n_writes;
	int64_t keys[RIG_ROWS];
	bool are_there[RIG_ROWS]; /* it was told so of the row */
	size_t n_keys;
	bool is_open;    /* a transaction of several calls */
	size_t n_staged; /* its rows, behind n_keys */
	struct apply_group last;
	/* the log */
	struct rig_entry log[RIG_LOG];
	uint64_t decided, floor;
	uint64_t scan_max; /* entries that one read skips; 0: no limit */
	/* the node */
	struct blob *proposed[RIG_PROPOSED];
	uint64_t tickets[RIG_PROPOSED];
	size_t n_proposed;
	bool is_committed[RIG_PROPOSED];
	uint64_t announcement_ticket;
	bool is_announcement_lost;
	size_t n_announcements;
	int64_t parked[RIG_PARKED];
	size_t n_parked;
	size_t text_bytes;       /* of each row; 0: 1 */
	size_t there_bytes;      /* of one that the target has; likewise */
	size_t written_bytes;    /* of the last row that was written */
	struct cargo_list cargo; /* what changes of the log name */
	size_t n_fetched, n_brought;
	bool is_full;              /* the ledger takes no letters */
	uint64_t replay_at;        /* of all that is parked */
	struct value_buf replayed; /* what is written there */
	uint64_t letters_at;       /* a person's command, and no batch */
	uint64_t request_at;       /* likewise: `sync batch` */
	int64_t overtaken_key;     /* the log knows more of it */
	bool is_unwatched, is_paused;
	struct err problem;
	char hint[256];
	size_t n_letters, n_replayed, n_refused; /* as they are counted */
	size_t n_netted;                         /* likewise */
	char event[32];                          /* the last one's type */
	int64_t now_us, write_us;                /* how long the target takes */
	struct task_count counted;               /* the last transaction */
	size_t n_failed; /* rows that did not pass a rule */
};

/* From now on the target cannot tell who wrote its rows. */
void rig_latch(struct rig *r);
/* From now on it keeps the earlier calls of a transaction if it rejects one. */
void rig_undo_calls(struct rig *r);
/* Of a sync of RIG_SOURCE and RIG_TARGET. */
void rig_open(struct rig *r, uint32_t sync_id);
void rig_close(struct rig *r);
/* For cmocka: *state is a rig of the one-way sync; or of the two-way one, whose
 * target has marks. */
int rig_setup(void **state);
int rig_setup_two_way(void **state);
int rig_teardown(void **state);
/* The task anew: another owner, or the same process again. */
void rig_restart(struct rig *r);
/* An entry of one transaction: rows of these keys; the log stands there. */
struct rig_txn {
	uint64_t index;
	const int64_t *keys;
	size_t n;
	enum change_op op;
	enum txn_kind kind; /* 0: LOAD for READ, else LOCAL */
	bool is_insert;
	bool is_segment; /* the next entry goes on with it */
};
void rig_txn(struct rig *r, const struct rig_txn *t);
#define RIG_TXN(r, at, ...)                                                  \
	rig_txn(r, &(struct rig_txn){.index = (at),                          \
				     .keys = (const int64_t[]){__VA_ARGS__}, \
				     .n = sizeof((int64_t[]){__VA_ARGS__}) / \
					  sizeof(int64_t),                   \
				     .op = CHANGE_PUT})
/* One millisecond and one step. */
void rig_step(struct rig *r);
void rig_steps(struct rig *r, size_t n);
/* The i-th proposal is committed at index and decided. */
void rig_fate(struct rig *r, size_t i, uint64_t index);
Synod__Command__Command *rig_command(struct rig *r, size_t i);

/* The ledger has a letter of this key. */
void rig_park(struct rig *r, int64_t key);
/* All that the target has written: rows of these keys, in this order. */
void rig_assert_keys(const struct rig *r, const int64_t *keys, size_t n);
#define ASSERT_KEYS(r, ...)                                \
	rig_assert_keys(r, (const int64_t[]){__VA_ARGS__}, \
			sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

#endif
