/*
 * What the files of a backfill share with each other and with the ledger. All
 * of it lives in the arena of the current row.
 */
#ifndef CLUSTER_CORE_LEDGER_BACKFILL_INNER_H
#define CLUSTER_CORE_LEDGER_BACKFILL_INNER_H

#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/internal.h"

/* In place of a connection: the sides that already replicate the column. */
enum { BACKFILL_SHARED = 0 };

/* What a side has in a cell. */
struct cell_value {
	uint32_t connection_id;
	uint64_t index;     /* of the entry that reported `first` */
	struct value first; /* absent once the cell is decided */
	struct value now;   /* after the side's later changes */
};

/* One column of one row in a bidirectional table. */
struct backfill_cell {
	uint32_t field;
	uint64_t index;         /* of the entry that decided it last; or 0 */
	struct value value;     /* as decided then */
	uint32_t owner_id;      /* the side that it is from */
	bool is_uncertain;      /* sides may not have what was reported */
	connection_set waiting; /* sides that await the next decision */
	connection_set pending; /* sides that have not echoed the last one */
	/* Sides for which that value is a captured write. Their concurrent
	 * writes conflict with it, while those of other sides simply replace
	 * it. */
	connection_set conflicting;
	/* Sides on which that value overwrites a newer one. */
	connection_set overwritten;
	/* Sides whose value that write replaces, and which is not known yet. */
	connection_set unread;
	/* Pending sides whose recorded value was only read after that write. It
	 * may be an uncaptured write of their own. */
	connection_set read_late;
	/* Waiting sides that may have got the other sides' value with a version
	 * of the row: by a change, or only if they had no such row. */
	connection_set copied, inserted;
	/* Sharing sides whose recorded value is only what another sharing side
	 * has reported without a before image. */
	connection_set assumed;
	bool is_unsent; /* the current change is that report */
	/* The row got this key while the cell was undecided. */
	bool has_new_key;
	/* Sides that have their own recorded value in an undecided counter.
	 * Unless this is empty, all others have the first shared value. */
	connection_set counted;
	struct value replaced; /* by the writer itself, or last journaled */
	struct cell_value *values;
	size_t n_values;
	/* The current change writes this value, which decides the cell. */
	struct value written;
	connection_set receivers; /* not stored: until cells_send */
	/* Not stored: the current change has brought the cell from the row's
	 * previous key, and counts as an update of it. */
	bool is_moved;
};

struct cells {
	struct ledger_turn *t;
	struct ledger_row *r;
	struct column_backfill backfill;
	struct bytes key;
	struct backfill_cell *list; /* one for each field of the backfill */
	size_t n;
	/* The sides whose dead letters of the row were replayed, and when. */
	connection_set replayed;
	uint64_t replay_indexes[CATALOG_CONNECTIONS + 1];
	bool is_stored, is_head_changed;
};

/* One column of a change, or of a row that was read. */
struct column_change {
	uint32_t source_id;
	struct value now;
	struct value was; /* absent: its source does not say */
	bool is_insert;
};

/* -- job.c ----------------------------------------------------------------- */
/* Returns NULL if the side has not gained the column. */
struct backfill_request *backfill_request_of(const struct column_backfill *b,
					     uint32_t field,
					     uint32_t connection_id);
/* Stores the backfill, or deletes it if it has no requests. */
void backfill_save(const struct kv *kv, uint32_t table_id,
		   const struct column_backfill *b);
/* Walks the records of a table's rows under a letter. *at starts as
 * backfill_key() of an empty key. The record is lent by the kv. */
struct row_key backfill_key(enum key_letter letter, uint32_t table_id,
			    struct bytes key);
bool backfill_next_row(const struct kv *kv, struct row_key *at,
		       struct bytes *record);
/* The next table with a record under the letter; 0: there is none. */
uint32_t backfill_seek_table(const struct kv *kv, enum key_letter letter,
			     uint32_t after_id);

/* -- cells.c --------------------------------------------------------------- */
/* Returns false if the turn's table has no backfill. */
bool cells_load(struct cells *x, struct ledger_turn *t, struct ledger_row *r,
		struct bytes key);
void cells_save(const struct cells *x);
/*
 * Call this after any conflict resolution for the row. It notes what this entry
 * has sent, in case a side skips it at the backlog limit.
 */
void cells_note_sent(const struct cells *x);
/* The row's dead letters at the target are replayed: after its winning version,
 * if any, was sent, and while the key is still parked. */
void cells_replay(struct ledger_turn *t, struct ledger_row *r, struct bytes key,
		  uint32_t target_id);
/* The row is no longer in flight, and its winning version is about to be
 * forgotten. Its cells keep what that version may have brought. */
void cells_rest(struct ledger_turn *t, struct ledger_row *r);
/* A stored record's values, which may refer to large ones. */
struct bytes cells_values(struct bytes record);
/* Returns the side's reported value, or NULL if there is none. */
struct cell_value *cell_find(const struct backfill_cell *c,
			     uint32_t connection_id);
/* The same, but adds one whose values are absent. */
struct cell_value *cell_open(struct backfill_cell *c, uint32_t connection_id);
/* The sides that still await the row which restores their own write. */
connection_set cell_find_unrestored(const struct cells *x,
				    const struct backfill_cell *c);

/* -- decide.c -------------------------------------------------------------- */
/* Adds now - was to a counter, treating NULL as 0. Returns false on failure. */
bool backfill_add(struct arena *arena, const struct value *was,
		  const struct value *now, struct value *sum);
/* The side's initial value, by which to judge one of its values. If that is
 * unknown, as after a gap, another side's initial value that equals the value
 * takes its place. Absent: there is none. */
struct value cell_initial(const struct cells *x, uint32_t field,
			  uint32_t connection_id, const struct value *value);
/* The column in the winning version; absent if the row is not in flight. */
struct value cell_head(const struct cells *x, const struct backfill_cell *c);
/* The decided value, or a later one. */
struct value cell_current(const struct cells *x, const struct backfill_cell *c);
/* The column in the row that the ledger remembers for the side; or absent. */
struct value cell_base(const struct cells *x, const struct backfill_cell *c,
		       uint32_t connection_id);
/* The origin of the winning version's value, as far as that is recorded. */
uint32_t cell_find_writer(const struct cells *x, const struct backfill_cell *c);
/* The sides for which the winning version's value counts as a captured write,
 * and not as one that its changes merely carry. The cell must be undecided. */
connection_set cell_find_conflicting(const struct cells *x,
				     const struct backfill_cell *c);
/* The sides for which this reported value stands. */
connection_set cell_sides_of(const struct cells *x,
			     const struct backfill_cell *c,
			     const struct cell_value *v);
/* The sides on which the column has the name of a dropped one. A backfill of
 * that one may have overwritten any value that they report, also on the side
 * that had the new column first. */
connection_set cell_find_reusing(const struct cells *x,
				 const struct backfill_cell *c);
/* The sources whose values are not known. */
connection_set cell_find_unread(const struct cells *x,
				const struct backfill_cell *c);
static inline bool cell_is_complete(const struct cells *x,
				    const struct backfill_cell *c)
{
	return !cell_find_unread(x, c);
}
/* c->value replaces a side's value, which its writer had not seen. Journals
 * that unless it is the side's initial value, and says whether it did. */
bool cell_journal(const struct cells *x, struct backfill_cell *c,
		  uint32_t loser_id, struct value lost);
/* Journals that c->value replaces the side's value, whatever that is. */
void cell_journal_always(const struct cells *x, const struct backfill_cell *c,
			 uint32_t loser_id, struct value lost);
/* The image with c->value in the cell's column. */
struct bytes cell_overlay(const struct cells *x, const struct backfill_cell *c,
			  struct bytes image);
/* Chooses among the reported values, and journals those that lose. */
void cell_decide(struct cells *x, struct backfill_cell *c);
/* Sets the decided value, and the sides to which cells_send() sends it. */
void cell_set(struct cells *x, struct backfill_cell *c, struct value value,
	      connection_set receivers);
void cells_send(struct cells *x);

/* -- shared.c: sides that already replicate the column --------------------- */
/* The change is the first to report the shared value `v`, and no version in
 * flight has the column. This may correct v->first. */
void shared_open(const struct cells *x, struct backfill_cell *c,
		 const struct column_change *u, struct cell_value *v);
/* Must a counter's decision wait until the sharing sides have echoed the value
 * that they were sent? */
bool shared_delays_decision(const struct cells *x,
			    const struct backfill_cell *c);
/* Sets the receivers of a value that shared_open() has left unsent. */
void shared_address(const struct cells *x, struct backfill_cell *c);
/* Call this first for each change. If it contradicts what its side was assumed
 * to have, that value enters conflict resolution or the journal. */
void shared_check(struct cells *x, struct backfill_cell *c,
		  struct column_change *u);
/* Call this before shared_find_old(). It assigns increments that were withheld
 * below LEVEL_DEPLOYS to the sharing sides. */
void shared_upgrade(const struct cells *x, struct backfill_cell *c,
		    const struct column_change *u, const struct cell_value *v);
/* The value before a change that has no before image. `v` stands for its side
 * in the undecided cell. */
struct value shared_find_old(const struct cells *x,
			     const struct backfill_cell *c,
			     const struct column_change *u,
			     const struct cell_value *v);
/* Notes a sharing side's increment, which the other sides are not sent. */
void shared_count(const struct cells *x, struct backfill_cell *c,
		  const struct column_change *u);

/* -- kept_base.c: counters under `base: keep` ------------------------------ */
/* Is it a decided counter whose increments on one of these sides are measured
 * against the row that `base: keep` remembers for that side? */
bool kept_base_is_used(const struct cells *x, const struct backfill_cell *c,
		       connection_set sides);
/* Puts a counter's decided value into the row's earlier versions, because it
 * will overwrite whichever of them a side has. */
void kept_base_update_all(struct cells *x, const struct backfill_cell *c);
/* Sets a counter in the base of a side that has yet to echo the decided value.
 * Returns true if that changes the row's record. */
bool kept_base_set(const struct cells *x, const struct backfill_cell *c,
		   uint32_t side_id, struct value value);
/* Call this after conflict resolution. It gives the side's base the counters
 * that the side will have after its echo, and returns as kept_base_set(). */
bool kept_base_restore(const struct cells *x, uint32_t side_id,
		       bool is_overwritten);

/* -- bulk.c ---------------------------------------------------------------- */
/*
 * Notes a write of a column whose value has yet to reach the change's source.
 */
void bulk_note_update(const struct cells *x, uint32_t field,
		      uint32_t source_id);
/* As cell_journal, where c->value is that of such a write. */
void bulk_journal(const struct cells *x, struct backfill_cell *c,
		  uint32_t loser_id, struct value lost);

/* -- change.c: changes of a table with a backfill -------------------------- */
/* Applies one column of a change, or of a reader's row, to its cell. This may
 * restate the column. */
void cell_take_column(struct cells *x, struct backfill_cell *c,
		      struct column_change *u);
/* The first report of a side whose value a write is about to replace. */
void cell_take_unread(const struct cells *x, struct backfill_cell *c,
		      const struct column_change *u);
/* The decided value replaces one on a side that has had a gap. Journals that
 * unless the log explains it. */
void cell_journal_hidden(const struct cells *x, struct backfill_cell *c,
			 uint32_t id, struct value found);
/* The image with these values, in the arena of the row. */
struct bytes backfill_with_values(struct ledger_turn *t, struct bytes image,
				  const struct value *values);
/* Corrects the candidate's outdated columns, before conflict resolution. */
void backfill_prepare(struct ledger_turn *t, struct ledger_row *r,
		      struct ledger_claim *c);
/* Call this after conflict resolution. It loads the row again. */
void backfill_finish(struct ledger_turn *t, uint32_t source_id,
		     struct bytes key);
/*
 * Does the winner have a value in a column that the candidate lacks, which its
 * origin neither has nor will get from a backfill? That side's next change must
 * then not count as having seen the winner's value.
 */
bool backfill_misses_value(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c);
/* An image of the row without the columns whose cells are undecided. */
struct bytes backfill_hide_undecided(struct ledger_turn *t,
				     struct ledger_row *r, struct bytes image);
/* A side's recorded row, with the counters that backfill_prepare() has restated
 * in the base of its change. The recorded ones may be of a dropped column. */
struct bytes backfill_keep_restated(struct ledger_turn *t, struct ledger_row *r,
				    uint32_t side_id, struct bytes base,
				    struct bytes recorded);

/* -- read.c: rows that were read ------------------------------------------- */
/* A MOVE, which may omit the column and escape the scan. */
void backfill_take_move(struct ledger_turn *t, const struct change *c);
/* A change of TXN_BACKFILL. */
void backfill_take(struct ledger_turn *t, uint32_t source_id,
		   const struct change *c);
/* A target reports the row that it had before it applied `change`, perhaps
 * under a previous key. */
void backfill_take_overwritten(struct ledger_turn *t, uint32_t target_id,
			       struct bytes existing, struct bytes change);
/* Likewise before a backfilled value, if it may have had uncaptured writes. */
void backfill_take_replaced(struct ledger_turn *t, uint32_t target_id,
			    struct bytes existing, struct bytes patch);
/* The image without the columns that are being backfilled. */
struct bytes backfill_hide(struct ledger_turn *t, struct bytes image);
/* A side's row without the columns that await their backfill there, unless an
 * uncaptured write has changed them. */
struct bytes backfill_hide_unfilled(struct ledger_turn *t, struct ledger_row *r,
				    uint32_t side_id, struct bytes image);

/* -- identity.c: key changes and reused keys, before resolution ------------ */
void identity_leave_key(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *claim);
/*
 * If the candidate gives the key to another row, that row's cells replace those
 * of x, and outdated values become absent. Returns one value for each field,
 * with which the absent ones are to be filled.
 */
struct value *identity_take_key(struct cells *x,
				const struct ledger_claim *claim,
				struct value *values);
/* An update decides the cell. Raises a notice for each API in c->unread that
 * may still have the row under its previous key. */
void identity_note_write(const struct cells *x, const struct backfill_cell *c);
/* A row is re-sent to a side that was skipped, directly after the image
 * `previous`, which may be empty. Raises a notice if the side cannot tell under
 * which key it has an unread value of that row. */
void identity_note_resend(struct ledger_turn *t, struct ledger_row *r,
			  uint32_t side_id, struct bytes previous);

/* -- single.c: a row that was created without some columns ----------------- */
/*
 * Returns the side that creates the row, or on which it may be created again,
 * without some columns; or 0. Call it before conflict resolution.
 */
uint32_t backfill_find_creator(const struct ledger_turn *t,
			       const struct ledger_row *r,
			       const struct ledger_claim *c);
/*
 * Requests the look-ups for such a row, after conflict resolution. The values
 * of weakest_id lose to those of the other sides. It loads the row again.
 */
void backfill_request_row(struct ledger_turn *t, struct bytes key,
			  uint32_t weakest_id);
/* A backfill starts. Its readers may miss a row that is yet to be created. */
void backfill_request_rows_in_flight(const struct ledger_world *w,
				     uint32_t table_id,
				     const struct column_backfill *b);
/* All sides gain the field without a backfill. One that has yet to apply a key
 * change may write it under the old key, and alone move that value. */
void backfill_request_moved_rows(const struct ledger_world *w,
				 const struct catalog_table *t, uint32_t field);
/* The source's answer: READ or ABSENT. */
void backfill_take_row(struct ledger_turn *t, uint32_t source_id,
		       const struct change *c);

#endif
