/* The ledger orders all changes and resolves their conflicts. It is a pure
 * state machine over a kv, driven by committed log entries, so every node
 * reaches the same decisions. docs/internals/design/versions.md has the full
 * design.
 *
 * Batches. A batch is accepted only if it has its task's epoch and starts at
 * the task's replication position. Repeated, delayed and stale proposals
 * therefore have no further effect. Position and data advance together.
 *
 * Echoes. For each sync, seen[E] is the last log index that had been applied to
 * connection E at the current point of E's own stream. The echoes in E's
 * batches, each of which names an apply task, advance it.
 *
 * Versions. While a row of a bidirectional table is in flight, it has a winning
 * version (the head), which all sides must end up with. The ledger tracks which
 * sides have it, and the pending deliveries to each. The winner's origin has it
 * at first. After echoing index S, a side has it only if its last delivery up
 * to S is not older than the winner.
 *
 * Conflicts. A change from a side that has the winner descends from it and
 * replaces it. Any other change is concurrent. The rules then choose the
 * winner, and the journal records both images, their version vectors (for each
 * connection, the index of its latest included change), the rule and the
 * reason.
 *
 * Deliveries. A new winner goes to every other target, and also to its origin
 * if a pending delivery may overwrite it there. A loser goes nowhere, and its
 * origin receives the winner, usually by a delivery that is already pending.
 * The last write on each side is thus the winner, and the sides converge. Row
 * filters restrict deliveries (row_filter/part.h). A row's record is deleted
 * when no delivery is pending and no conflict is open.
 *
 * Dead letters. When a target rejects a change, the key is parked for it. The
 * apply task adds later changes to the key's chain with further DeadLetter
 * commands, and they count as not seen by the target. A replay sends the
 * winner. A one-way sync has none, so the key stays parked up to the replay's
 * entry, where the target writes the chain's contents. A row that cannot be
 * captured is likewise parked for its source (dead_letter/unread.c).
 *
 * docs/internals/format-state.md specifies the keys. The ledger belongs to the
 * state machine's thread. */
#ifndef CLUSTER_CORE_LEDGER_LEDGER_H
#define CLUSTER_CORE_LEDGER_LEDGER_H

#include "base/err.h"
#include "base/kv.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/delivery/outcome.h"
#include "cluster/core/ledger/conflict/kind.h"
#include "cluster/core/tasks/tasks.h"

struct ledger_figures {
	uint64_t n_batches, n_refused; /* accepted; not */
	uint64_t n_changes, n_echoes, n_reads, n_reads_dropped;
	uint64_t n_conflicts, n_conflicts_open;
	uint64_t n_letters, n_parked_keys; /* now */
	uint64_t n_rows;                   /* in flight */
	uint64_t n_resent;
	uint64_t n_replays; /* and discards, not yet passed by their target */
	/* The dead letters that stand for unreadable source rows. */
	uint64_t n_unread;
};

/* The most recent row that a source could not capture. */
struct ledger_unread {
	uint32_t table_id;
	int64_t field; /* -1 if no single field is at fault */
};

struct ledger {
	struct ledger_figures figures;
	struct ledger_unread unread;
	uint64_t letters_at;  /* the last batch that made or took a letter */
	bool ends_in_segment; /* the last batch ends within a transaction */
	struct outcome_writer outcome;
	struct value_buf scratch;
	struct ledger_memory *memory; /* seen, positions: as in the kv */
	bool is_loaded, is_dirty;
};

/* What an entry may look at. */
struct ledger_world {
	const struct kv *kv;
	const struct catalog *catalog;
	const struct tasks *tasks;
	uint64_t index;
	uint32_t level; /* the cluster's: proto/level.h */
	bool has_cargo; /* changes may name large values */
};

void ledger_init(struct ledger *l);
void ledger_free(struct ledger *l);
/* The kv was replaced: read it again. */
void ledger_reset(struct ledger *l);
/* Before the transaction commits. */
void ledger_flush(struct ledger *l, const struct kv *kv);

/* Each function executes one command. It returns false if the command is
 * rejected, in which case only the counters change. ledger_outcome() returns
 * the last call's outcome, which is also stored under "x". */
bool ledger_batch(struct ledger *l, const struct ledger_world *w,
		  const Synod__Command__Batch *c);
/* On rejection, e gives the reason and advice for the operator. */
bool ledger_resolve(struct ledger *l, const struct ledger_world *w,
		    const Synod__Command__Resolve *c, struct err *e);
bool ledger_dead_letter(struct ledger *l, const struct ledger_world *w,
			const Synod__Command__DeadLetter *c);
bool ledger_difference(struct ledger *l, const struct ledger_world *w,
		       const Synod__Command__Difference *c);
bool ledger_letters(struct ledger *l, const struct ledger_world *w,
		    const Synod__Command__Letters *c);
/* Cleans up the replays and discards that the task's target has passed by
 * `upto`. */
void ledger_checkpoint(struct ledger *l, const struct ledger_world *w,
		       uint32_t task_id, uint64_t upto);
/* Pauses or resumes a table. A paused bidirectional table's changes are not
 * delivered. Afterward, ledger_tidy() sends each winner to the sides that lack
 * it. */
void ledger_paused(struct ledger *l, const struct ledger_world *w,
		   uint32_t table_id, bool is_paused);
/* Restarts scans that span several entries, because the order of row keys has
 * changed (cluster/core/security/key_hasher.h). */
void ledger_reordered(const struct kv *kv);
/* Some of the rows that are due are looked at. */
void ledger_tidy(struct ledger *l, const struct ledger_world *w);
/* There may be rows that are due. Only a hint: a node that has just started
 * thinks so. */
bool ledger_is_behind(const struct ledger *l);
/* Deletes the state of connections and tables that have left the definition. */
void ledger_follow(struct ledger *l, const struct ledger_world *w);
/* Stops rows from waiting for departed sites. Call it after ledger_follow(). */
void ledger_part(struct ledger *l, const struct ledger_world *w,
		 const struct catalog *before);
/* Empty: no exceptions. Valid until the next entry. */
struct bytes ledger_outcome(struct ledger *l);
/* Deletes a few of the outcomes up to index, which every target has passed. */
void ledger_forget(struct ledger *l, const struct kv *kv, uint64_t index);

/* Frees space by deleting a few of the oldest closed conflicts with large
 * values. */
void ledger_forget_large(struct ledger *l, const struct kv *kv);

/* -- readers: any kv with a flushed state ---------------------------------- */
/* The outcome of an entry; lent by the kv. Empty: no exceptions. */
struct bytes ledger_read_outcome(const struct kv *kv, uint64_t index);
/* Returns a capture task's replication position, which points into the kv. It
 * is empty if nothing has been captured. */
struct bytes ledger_position(const struct kv *kv, uint32_t task_id);
uint64_t ledger_seen(const struct kv *kv, uint32_t apply_task_id);
void ledger_figures(const struct kv *kv, struct ledger_figures *out);

enum conflict_state {
	CONFLICT_DECIDED,
	CONFLICT_OPEN,     /* a person decides */
	CONFLICT_RESOLVED, /* by a person, or a script */
	CONFLICT_SCRIPT,   /* open, and the leader's node asks its script */
	CONFLICT_UNDONE    /* what was decided was taken back */
};
static inline bool conflict_is_open(enum conflict_state s)
{
	return s == CONFLICT_OPEN || s == CONFLICT_SCRIPT;
}
struct ledger_vector_item {
	uint32_t connection_id;
	uint64_t index;
};
enum { LEDGER_TEXT_MAX = 256, LEDGER_VECTOR = CATALOG_CONNECTIONS };
struct ledger_version {
	uint32_t connection_id; /* who made it; 0: a person's decision */
	uint64_t index;
	int64_t stamp_us;
	struct bytes change; /* its image; lent by the kv */
	struct ledger_vector_item vector[LEDGER_VECTOR];
	size_t n_vector;
};
struct ledger_conflict {
	uint64_t id; /* counts from 1 */
	uint64_t index;
	uint32_t ordinal, sync_id, table_id;
	enum conflict_state state;
	bool is_a_winner; /* provisional while open */
	struct bytes key;
	struct ledger_version a, b; /* previous winner, incoming version */
	/* The base of b as a PUT or PATCH, or empty if unknown. Like the next
	 * two fields, it points into the kv. */
	struct bytes base;
	/* The row that came of it, a change; empty: the winner's image. */
	struct bytes result;
	struct bytes choices; /* field by field: ledger_next_choice */
	enum conflict_kind kind;
	char rule[32]; /* last-write-wins, merge, prefer, queue, ... */
	char reason[LEDGER_TEXT_MAX];
	int64_t time_us, resolved_us;
	char resolved_by[LIMIT_NAME_BYTES + 1];
};
/* What became of one field where the two were merged. */
enum ledger_side { LEDGER_A, LEDGER_B, LEDGER_BOTH };
struct ledger_choice {
	uint32_t field;        /* place in the table's fields */
	enum ledger_side from; /* whose value; BOTH: made of both */
	bool is_open;          /* provisional, until somebody decides */
	char rule[32];         /* alone: only one of them had changed it */
};
/* Walk choices, which is shortened by what was read. False: the end. */
bool ledger_next_choice(struct bytes *choices, struct ledger_choice *out);
/* The first with an id >= from. False: none. Lent until the kv moves on. */
bool ledger_next_conflict(const struct kv *kv, uint64_t from,
			  struct ledger_conflict *out);

struct ledger_letter {
	uint64_t id; /* counts from 1 */
	uint64_t index;
	uint32_t ordinal, connection_id, table_id;
	struct bytes key, change; /* lent */
	struct bytes origin;      /* likewise; DeadLetter.origin */
	uint32_t revision;        /* DeadLetter.revision */
	uint64_t behind_id; /* waits behind this one; 0: it failed itself */
	int32_t code;
	char text[LEDGER_TEXT_MAX];
	int64_t time_us;
};
bool ledger_next_letter(const struct kv *kv, uint64_t from,
			struct ledger_letter *out);
/* The bytes of the state that the queue may take, apart from its reserve. */
uint64_t ledger_letter_limit(const struct kv *kv);
void ledger_set_letter_limit(const struct kv *kv, uint64_t bytes);
/* ledger_letter_waits() returns true if the dead letter, or the one that blocks
 * it, lacks a parent row and is still too recent to alert an operator. */
enum { LEDGER_WAITS_S = 600 };
bool ledger_letter_waits(const struct kv *kv, const struct ledger_letter *l,
			 int64_t now_us);
/* A row at its place in the log, on its way to a connection. */
struct ledger_place {
	uint32_t connection_id, table_id;
	struct bytes key;
	uint64_t index;
	uint32_t ordinal;
	/* For ledger_replay: each change counts, and not only the last state.
	 */
	bool wants_history;
	bool wants_origins; /* likewise, and behind each its letter's origin */
	bool wants_revisions; /* and after that its revision, as a varint */
};
enum ledger_parking {
	PARKING_NONE,  /* it is written */
	PARKING_WAITS, /* its key is parked here: it is to become a letter */
	PARKING_TAKEN, /* it is a letter */
	/* What the chain holds is written here, in place of the row. */
	PARKING_REPLAY,
};
enum ledger_parking ledger_parking(const struct kv *kv,
				   const struct ledger_place *p);
/* Appends the changes to write for PARKING_REPLAY, each with a length prefix.
 * They are complete once every earlier change is applied or a dead letter. */
void ledger_replay(const struct kv *kv, const struct ledger_place *p,
		   struct value_buf *out);
/* Sets out[i] if the target has changed the row after places[i] and the log has
 * a newer version. Other elements are left unchanged. */
void ledger_overtaken(const struct kv *kv, const struct ledger_place *places,
		      size_t n, bool *out);
/* Returns the entry that made the row's winning version, or 0 if the ledger has
 * no record of the row. */
uint64_t ledger_winner_index(const struct kv *kv, uint32_t table_id,
			     struct bytes key);
/* The id of the key's first letter for the connection; 0: it is not parked. */
uint64_t ledger_parked(const struct kv *kv, uint32_t connection_id,
		       uint32_t table_id, struct bytes key);
/* Returns the ID of the dead letter for a row that this connection cannot
 * capture, or 0. Such a row is never overwritten. */
uint64_t ledger_untold(const struct kv *kv, uint32_t connection_id,
		       uint32_t table_id, struct bytes key);

#endif
