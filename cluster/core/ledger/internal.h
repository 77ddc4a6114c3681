/* Private declarations shared by the files of the ledger. */
#ifndef CLUSTER_CORE_LEDGER_INTERNAL_H
#define CLUSTER_CORE_LEDGER_INTERNAL_H

#include "base/arena.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "cluster/core/ledger/ledger.h"
#include "cluster/core/ledger/row/row_life.h"

struct takeover_state;

struct ledger_seen {
	uint32_t task_id;
	uint64_t index;
};

/* The last TRUNCATE of a two-way table. */
enum { EARLIER_MAX = 4 };
struct ledger_emptied {
	uint32_t table_id; /* 0: of none */
	uint32_t ordinal, maker;
	uint64_t index; /* 0: there was none */
	int64_t stamp_us;
	connection_set mask; /* who was sent it */
	/* Earlier times by the same maker that are still on their way. */
	struct ledger_emptying {
		connection_set mask;
		uint64_t index;
		uint32_t ordinal;
	} earlier[EARLIER_MAX];
	uint32_t n_earlier;
};

/* A bidirectional table that is paused, or is still delivering after a
 * pause. */
struct ledger_paused {
	uint32_t table_id;
	bool is_over;
};

/* With the figures under "i". */
struct ledger_counts {
	uint64_t last_conflict_id, last_letter_id;
	uint64_t n_decided;       /* conflicts kept that are not open */
	uint64_t low_conflict_id; /* below it only open ones are left */
	uint64_t n_waiting;       /* differences */
	uint64_t n_emptied;       /* records of tables */
	uint64_t letter_bytes;
};
/* Returns the counts as they were last flushed. */
struct ledger_counts ledger_read_counts(const struct kv *kv);

/* Large: each row has room for a long list of deliveries a side. */
struct ledger_memory {
	/* As in the kv. */
	struct ledger_seen *seen; /* by task */
	size_t n_seen, cap_seen;
	struct ledger_counts counts;
	struct ledger_paused *paused;
	size_t n_paused;
	bool may_have_skips; /* of a backlog (row/skipped.h) */
	bool has_erasures;

	/* Newer than the kv's, by connection; mostly empty (position.h). */
	struct value_buf positions[CATALOG_CONNECTIONS + 1];

	struct ledger_emptied emptied; /* of the table looked at last */

	/* Of the entry that is being applied. */
	struct ledger_row row, table_row;
	struct catalog_table paused_table; /* without targets */
	struct value_buf record, image, merged;
	struct arena arena;       /* of the row at hand */
	struct value_buf waiters; /* of one queue, not yet written */
	uint32_t waiters_sync, waiters_id, n_waiters_parts;
	uint64_t waiters_index;
	uint64_t n_saved;
	bool is_behind; /* rows are due; not in the kv */
	bool has_extra; /* an exception stands at extra_ordinal */
	uint32_t extra_ordinal;
	/* Between the halves of a key change: the old key's winning version. */
	struct value_buf moved;
};

/* Caches what drift/cascade.c has read or written during this entry for the
 * most recent sync and table. */
struct cascade_notes {
	uint32_t sync_id, table_id, maker;
	unsigned slots;                  /* of the table */
	connection_set sent_to, gone_to; /* connections */
	uint64_t sent_index, gone_index; /* of what went to the maker */
	bool is_silent;                  /* it does not tell its cascades */
};

/* A change on its way through the ledger. */
struct ledger_turn {
	struct ledger *l;
	struct ledger_memory *m;
	const struct ledger_world *w;
	const struct catalog_table *table;
	connection_set others;     /* where a change goes by default */
	connection_set served;     /* of a load: those that it is not for */
	uint32_t lookup_target_id; /* the only target of looked-up rows; or 0 */
	uint32_t ordinal; /* where its deliveries stand in the outcome */
	int64_t time_us;
	bool is_emptied;        /* a delete that stands for a TRUNCATE */
	bool is_clock_off;      /* the entry's timestamps are unreliable */
	bool is_unchecked;      /* its deletes did not cascade at the source */
	bool is_source_rewound; /* its source may lack rows that the table had
				 */
	bool is_leaving_gap;    /* its echoes were hidden by a gap */
	bool has_backfills;     /* of any table */
	bool has_lost;          /* TXN_LOST came in this entry */
	struct bytes omitted;   /* of the batch: proto/omitted.h */
	const uint32_t *resyncing_ids; /* of the batch */
	size_t n_resyncing;
	struct cascade_notes notes;
	struct {
		uint32_t n_rows, ordinal; /* of the last one */
	} bulk; /* in the transaction at hand: backfill/bulk.c */
	struct bytes moved_key; /* the old key of ledger_memory.moved */
	bool is_move_lagging;   /* its source awaits a delivery of it */
	struct takeover_state *takeover; /* NULL: nothing is being taken over */
};

/* A candidate for a row's winning version. */
struct ledger_claim {
	uint32_t maker;
	uint32_t ordinal;
	int64_t stamp_us;
	bool is_read;
	enum policy_origin origin; /* of what was read */
	bool is_own;               /* the image is the entry's own change */
	struct bytes image;        /* borrowed */
	const struct change *told; /* the captured change, or NULL */
	bool is_judged;            /* field authorities have been checked */
	bool is_uncaptured;        /* found, not captured: gap/uncaptured.h */
	bool is_reported;          /* that write was found by an apply task */
};

/* -- ledger.c -------------------------------------------------------------- */
/* Deletes the record under a key that a seek lends. */
void ledger_delete_found(const struct kv *kv, struct bytes found);
/* Deletes the records with this key prefix whose table no longer exists. */
void ledger_forget_tables(const struct ledger_world *w, enum key_letter letter);

/* -- batch.c -------------------------------------------------------- */
/* Like verdict_claim(), but does not deliver the winner if the table is
 * paused. */
void batch_claim(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c);

/* -- memory.c ------------------------------------------------------- */
void memory_load(struct ledger *l, const struct kv *kv);
void memory_free(struct ledger_memory *m);
uint64_t memory_seen(const struct ledger_memory *m, uint32_t task_id);
/* Never goes back. False: it stays. */
bool memory_see(struct ledger *l, const struct kv *kv, uint32_t task_id,
		uint64_t index);
void memory_forget_task(struct ledger *l, const struct kv *kv,
			uint32_t task_id);
/* -- turn.c: one entry ---------------------------------------------- */
void turn_begin(struct ledger *l, const struct ledger_world *w);
/* Writes the outcome and which rows wait. */
void turn_end(struct ledger *l, const struct ledger_world *w);
/* Returns the last log index that the connection has echoed for the turn's
 * table. */
uint64_t turn_seen(const struct ledger_turn *t, uint32_t connection_id);
/* A delivery; change: empty for the entry's own one. */
void turn_emit(struct ledger_turn *t, connection_set mask, struct bytes change);
/* One that stands for the change itself, and crosses nothing. */
void turn_emit_aside(struct ledger_turn *t, connection_set mask,
		     struct bytes change);
/* Makes a default delivery explicit, because another delivery follows it. */
void turn_speak_own(struct ledger_turn *t);
/* The entry's own change goes where it goes by default. */
void turn_emit_own(struct ledger_turn *t);
/* Saves the row and queues it until its pending deliveries are echoed. A row
 * that is no longer in flight is deleted. */
void turn_save(struct ledger_turn *t, struct ledger_row *r);
/* Likewise, but keeps the row until the connection has echoed `index`, because
 * the record of the table's TRUNCATE must be deleted first. */
void turn_save_until(struct ledger_turn *t, struct ledger_row *r, uint32_t id,
		     uint64_t index);
/* Removes the row's pending deliveries that have been echoed. */
void turn_consume(struct ledger_turn *t, struct ledger_row *r,
		  struct bytes key);
/* Examines about n_max rows that waited for this connection. Returns the
 * count. */
uint64_t turn_drain(struct ledger_turn *t, uint32_t sync_id, uint32_t seen_by,
		    uint64_t n_max);

/* -- conflict/detect.c: conflict detection --------------------------------- */
/* Loads the row into m->row and applies the echoes so far. Clears m->arena. */
struct ledger_row *verdict_load(struct ledger_turn *t, struct bytes key);
void verdict_claim(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c);
/* Makes the candidate the winner and sends it to the sides in the mask. */
void verdict_crown(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c, connection_set mask);
/* Both send the winner to the sides in the mask. The second counts a resend. */
void verdict_send(struct ledger_turn *t, struct ledger_row *r,
		  connection_set mask);
void verdict_resend(struct ledger_turn *t, struct ledger_row *r,
		    connection_set mask);

/* Returns the timestamp that the candidate gets if it wins. */
int64_t verdict_stamp(const struct ledger_turn *t, const struct ledger_row *r,
		      const struct ledger_claim *c);
/* Rejects the candidate, and ensures that its origin receives the winner. */
void verdict_dismiss(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c);
/* Returns the sides that must receive the candidate if it wins. */
connection_set verdict_audience(const struct ledger_turn *t,
				const struct ledger_row *r,
				const struct ledger_claim *c);

/* -- conflict/arbitrate.c: concurrent versions ----------------------------- */
/* Resolves and journals a conflict, and delivers the result. */
void arbitration_head(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c);
/* Had the claim's maker no such row before? */
bool arbitration_is_insert(const struct ledger_turn *t,
			   const struct ledger_claim *c);
/* Returns true if even equal rows conflict, because the table has a counter or
 * a script's answer is pending. */
bool arbitration_is_sum(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c);
/* Returns true if the candidate is a concurrent update whose increments cannot
 * be computed, because `base: keep` does not know which version its origin had.
 */
bool arbitration_lacks_counter_base(struct ledger_turn *t,
				    const struct ledger_row *r,
				    const struct ledger_claim *c);

/* -- conflict/authority.c: fields that belong to one connection
 * ----------------
 */
/* Returns true if the candidate violated an authority and has been handled. */
bool authority_take(struct ledger_turn *t, struct ledger_row *r,
		    const struct ledger_claim *c);

/* -- row/base.c: rows at rest, for syncs that keep them -------------------- */
/* Nothing of the row is in flight any more: what it is stays known. */
void base_keep(struct ledger_turn *t, const struct ledger_row *r);
/* The same of a version that is not the head. */
void base_put(struct ledger_turn *t, const struct ledger_row *r,
	      const struct row_old *base);
/* The same again, for a row of which nothing is in flight. */
void base_load(struct ledger_turn *t, struct ledger_row *r);
void base_images(struct bytes record, image_visit visit, void *ctx);
/* Tables are gone. */
void base_forget(const struct ledger_world *w);

/* -- row/truncate.c: TRUNCATE of a two-way table ------------------------- */
void emptied_take(struct ledger_turn *t, const struct ledger_claim *c);
/* A row as the last TRUNCATE left it, if its record is older than that. */
void emptied_catch_up(struct ledger_turn *t, struct ledger_row *r);
/* The entry of the table's last TRUNCATE; 0: there was none. */
uint64_t emptied_index(struct ledger_turn *t);
/* Tables are gone. */
void emptied_forget(struct ledger *l, const struct ledger_world *w);

/* -- row/paused.c: a two-way table that is paused ------------------------- */
void paused_load(struct ledger_memory *m, const struct kv *kv);
/* Tables are gone. */
void paused_forget(struct ledger *l, const struct ledger_world *w);
/* A target could not take something of the table, and perhaps it has gone on
 * since: then that is looked at again. */
void paused_late(struct ledger *l, const struct ledger_world *w,
		 uint32_t table_id);
/* Nothing of the turn's table goes to anybody now. */
bool paused_is_on(const struct ledger_turn *t);
/* The row stays, though nothing of it is under way: somebody lacks it. */
bool paused_retains(const struct ledger_turn *t, const struct ledger_row *r);
/* Heads of tables that go on, about n_max and not too much for one entry. Gives
 * how many rows were looked at. */
uint64_t paused_release(struct ledger_turn *t, uint64_t n_max);

/* -- row/omitted.c --------------------------------------------------------- */
/* In front of an echo of this task, at this entry: rows that its transaction
 * left as they were. */
void omitted_take(struct ledger_turn *t, uint32_t task_id, uint64_t index);
/* Before the changes of a batch: the deliveries that its row echoes confirm. */
void omitted_take_row_echoes(struct ledger_turn *t, uint32_t source_id);
/* Raises the notice that Synod may have overwritten uncaptured writes. */
void omitted_raise_loss(struct ledger_turn *t, uint32_t table_id,
			uint32_t connection_id);
/* Before the echoes of a batch that leaves a gap: raises a notice for each
 * table with a blind write in the gap (proto/echo_history.h). */
void omitted_report_blind_writes(struct ledger_turn *t, struct bytes changes);

/* -- conflict/journal.c ---------------------------------------------------- */
struct merge_outcome;
struct journal_verdict {
	enum conflict_kind kind; /* none: by what the two versions are */
	const struct policy_verdict *verdict;
	const struct vvec *vector; /* what the claim's maker had seen */
	struct bytes base;         /* what the claim was made from, or empty */
	const struct merge_outcome *merge; /* NULL: none */
};
/* Journals a conflict between the row's winner and the candidate. */
void journal_add(struct ledger_turn *t, const struct ledger_row *r,
		 const struct ledger_claim *c, const struct journal_verdict *j);
void journal_set_vector(struct ledger_version *out, const struct vvec *v);
/* One choice more, appended to buf. */
void journal_choose(struct value_buf *buf, const struct ledger_choice *c);
struct journal_record {
	struct ledger_conflict c;
	uint32_t a_ordinal, b_ordinal;
};
bool journal_read(const struct kv *kv, uint64_t id, struct journal_record *out);
/* Calls visit for each row image in an encoded conflict record. */
void journal_images(struct bytes record, image_visit visit, void *ctx);
void journal_rewrite(struct ledger *l, const struct kv *kv,
		     const struct journal_record *j);
struct journal_end {
	enum conflict_state state; /* RESOLVED, UNDONE */
	const char *author;
	int64_t time_us;
};
/* Marks the conflict as resolved or undone. */
void journal_close(struct ledger *l, const struct kv *kv,
		   struct journal_record *j, const struct journal_end *end);
/* Tables are gone. */
void journal_forget(struct ledger *l, const struct ledger_world *w);
/* Deletes it, open or not. The caller releases the rows of an open one. */
void journal_erase(struct ledger *l, const struct kv *kv,
		   const struct ledger_conflict *c);
/* Adds a conflict to the journal and assigns its ID. */
void journal_insert(struct ledger_turn *t, struct journal_record *j);
/* Copies the record's data into the arena, so that it survives writes to the
 * kv. */
void journal_own(struct journal_record *j, struct arena *arena);
/* The row is still as the verdict left it. */
bool journal_is_head(const struct journal_record *j,
		     const struct ledger_row *r);

/* -- conflict/amend.c: a new row that has lost its key is written again ---- */
/* The reason of such a row's open conflict ends with these words. */
#define AMEND_ADVICE "; check new rows that reference it"
/* Updates the open conflict of a losing insert that the candidate changes or
 * deletes. Returns false if there is no such conflict. */
bool amend_rival(struct ledger_turn *t, const struct ledger_claim *c);

/* -- conflict/settle.c: what a decision closes besides --------------------- */
struct conflict_question;
struct settle {
	uint64_t id;            /* of the conflict that was decided; closed */
	uint32_t connection_id; /* who was picked; 0: nobody */
	struct bytes key;       /* of the row, saved; not lent by the kv */
	const struct conflict_question *question; /* what was answered */
	struct journal_end end;
};
void settle_row(struct ledger_turn *t, const struct settle *in);
/* Returns true if the conflict was closed by the resolution of another. */
bool settle_was(const struct ledger_conflict *c);

/* -- dead_letter/letter.c
 * ------------------------------------------------------- */
/* The first entry of the chain of a parked row; 0: it is not parked. */
uint64_t letter_parked_at(const struct kv *kv, uint32_t connection_id,
			  uint32_t table_id, struct bytes key);
/* Lends from the record. */
void letter_read(uint64_t id, struct bytes record, struct ledger_letter *out);
void letter_get(const struct kv *kv, uint64_t id, struct ledger_letter *out);
/* Under its id; key and change may be the ledger's own buffers. */
void letter_put(struct ledger *l, const struct kv *kv,
		const struct ledger_letter *letter);
void letter_remove(struct ledger *l, const struct kv *kv, uint64_t id);
/* A copy, lent from buf. */
bool letter_find(const struct kv *kv, uint64_t id, struct value_buf *buf,
		 struct ledger_letter *out);

/* -- dead_letter/unread.c: rows that cannot be captured -------------------- */
uint64_t unread_count(const struct kv *kv);
void unread_take(struct ledger_turn *t, uint32_t source_id,
		 const struct change *c);
/* Ends the row's dead letter. Returns false if it had none. */
bool unread_end(struct ledger_turn *t, uint32_t connection_id,
		uint32_t table_id, struct bytes key);
/* The source emptied the turn's table. */
void unread_emptied(struct ledger_turn *t, uint32_t source_id);
/* Tables are gone, or no longer read there. */
void unread_forget(struct ledger *l, const struct ledger_world *w);

/* -- conflict/referenced_delete.c: rows that others refer to
 * ----------------------------- The target cannot delete this row, and tells
 * what it has. */
void refuge_take(struct ledger *l, const struct ledger_world *w,
		 const Synod__Command__DeadLetter *c);
/* Journals that the candidate wins because a foreign key blocks the winner. */
void refuge_write_down(struct ledger_turn *t, const struct ledger_row *r,
		       const struct ledger_claim *c, const char *reason);

/* -- conflict/unique.c: rows of different keys that want one value ----------
 */
/* Journals a unique violation in a bidirectional table for manual
 * resolution. */
void clash_take(struct ledger *l, const struct ledger_world *w,
		const Synod__Command__DeadLetter *c);
/* Closes the unique conflicts of a dead letter's row when it is replayed. */
void clash_end(struct ledger_turn *t, const struct ledger_letter *letter,
	       const char *reason);
bool clash_is(const struct ledger_conflict *c);
/* Returns the key of the blocking row, which points into c's data. */
struct bytes clash_rival(const struct ledger_conflict *c);
/* Returns true if the key is that of either row of the conflict. */
bool clash_has(const struct ledger_conflict *c, struct bytes key);
/* The next open one of a row. */
struct open_walk;
bool clash_next(const struct ledger_turn *t, struct open_walk *walk,
		struct ledger_conflict *c);
/* Returns true if the candidate reports a row of an open unique conflict as
 * missing, and the row may have been lost with the only database that had it.
 * Otherwise it was deleted there. */
bool clash_spares(const struct ledger_turn *t, const struct ledger_row *r,
		  const struct ledger_claim *c);
/* Returns true if either row has changed since the conflict. */
bool clash_has_moved(struct ledger_turn *t, const struct ledger_conflict *c);
/* Unpins the rows of a closed conflict. c must not point into the kv. */
void clash_release(struct ledger_turn *t, const struct ledger_conflict *c);

/* -- conflict/unique_resolve.c: a person decides one ------------------------
 */
/* Carries out a deferred pick after a target has again rejected `came` because
 * of `rival`. Returns false if no pick applies. */
bool clash_carry_out(struct ledger_turn *t, const Synod__Command__DeadLetter *c,
		     const struct change *came, const struct change *rival);
/* Closes the unique conflicts of a row that a resolution has deleted. */
void clash_settle(struct ledger_turn *t, const struct settle *in,
		  const char *reason);
/* Applies an operator's resolution, or returns false. j must not point into the
 * kv. */
bool clash_resolve(struct ledger_turn *t, struct journal_record *j,
		   const Synod__Command__Resolve *c, struct err *e);

/* -- dead_letter/replay.c
 * ------------------------------------------------------- */
/* A one-way table is emptied here. */
void replay_emptied(struct ledger_turn *t);
/* Returns true if the table was truncated after this log position. */
bool replay_is_emptied(const struct kv *kv, uint32_t table_id, uint64_t index,
		       uint32_t ordinal);
void replay_forget(struct ledger *l, const struct ledger_world *w);
/* Handle a new version from a side for which the row is parked. Call
 * replay_withdraw() before resolving it, so that the parked changes count as
 * not applied, and replay_end() afterward to end the chain. */
void replay_withdraw(struct ledger_turn *t, struct ledger_row *r,
		     uint32_t connection_id, struct bytes key);
void replay_end(struct ledger_turn *t, uint32_t connection_id,
		struct bytes key);
/* Ends a parked delete that is not among the row's pending deliveries, because
 * that side has now changed the row. */
void replay_overtake(struct ledger_turn *t, const struct ledger_row *r,
		     uint32_t connection_id, struct bytes key);
/* Replay the row's dead letters, for all targets or for one. */
void replay_row(struct ledger_turn *t, uint32_t table_id, struct bytes key);
void replay_row_to(struct ledger_turn *t, uint32_t connection_id,
		   uint32_t table_id, struct bytes key);
/* Replays the table's dead letters that were caused by a schema error. Returns
 * false if they may not all fit in this entry. */
bool replay_table(struct ledger_turn *t, uint32_t table_id);

#endif
