/* Routes changes to sides that hold only a part of a table, as selected by
 * their row filter (Side.holds).
 *
 * Conflicts are resolved as if every side had every row, and filters apply only
 * on delivery. A version goes to the sides whose filter it matches. Other sides
 * get a delete if they may have the row, and otherwise nothing. For example, if
 * an update moves a customer from north to south, the southern site gets the
 * row and the northern site a delete. See docs/internals/design/parts.md.
 *
 * This header is internal to the ledger. */
#ifndef CLUSTER_CORE_LEDGER_ROW_FILTER_PART_H
#define CLUSTER_CORE_LEDGER_ROW_FILTER_PART_H

#include "cluster/core/ledger/internal.h"
#include "proto/comparison.h"

/* -- register.c: who has which row of the turn's table -------------- */
struct holding {
	bool is_known; /* there is a row of this key, as far as we know */
	connection_set holders; /* have it when all has arrived */
	/* While the row is in flight, leavers are the sides that may not have
	 * removed it yet, and rivals those that inserted another row with its
	 * key. */
	connection_set leavers, rivals;
};
/* Returns the row's holders. For an unknown key, all sides count as holders. */
struct holding register_get(const struct ledger_turn *t, struct bytes key);
void register_put(struct ledger_turn *t, struct bytes key,
		  const struct holding *h);
void register_drop(struct ledger_turn *t, struct bytes key);
/* Advances `key`, initially empty, to the next key that the connection holds.
 * Returns false at the end. */
bool register_next(const struct ledger_turn *t, uint32_t connection_id,
		   struct value_buf *key);
/* Deletes the table's records after a TRUNCATE. */
void register_clear(struct ledger_turn *t);
/* Deletes the records of tables that were removed or have no filters any
 * more. */
void register_forget(const struct ledger_world *w);

/* -- part.c: where a version goes ----------------------------------- */
/* Evaluates the row filters. A change without values matches none. */
struct comparison_homes part_homes(struct ledger_turn *t,
				   const struct change *c);
/* Those that may have the row. */
connection_set part_holders(const struct ledger_turn *t, struct bytes key);

struct part_ways {
	connection_set in;     /* the caller sends it there */
	connection_set joined; /* were sent it: it is new to them */
	connection_set left;   /* were sent a delete */
	connection_set spared; /* have no such row, and shall have none */
	connection_set held;   /* had it until now */
	bool is_asked;         /* `left` got an ABSENT instead of a delete */
};
enum part_way {
	PART_CHANGE,
	PART_HEAL,    /* it was read where it is newest */
	PART_OFFER,   /* it was read, and may be old */
	PART_RESTORED /* likewise, at a hub that is an older state */
};
enum part_way part_way_of(const struct ledger_turn *t,
			  const struct ledger_claim *c);
/* Routes an image to the sides in the mask. Call this before emitting to
 * ways.in, and call part_deliver() once the image is the winning version. */
struct part_ways part_send(struct ledger_turn *t, struct bytes image,
			   connection_set mask, enum part_way how);
void part_deliver(struct ledger_turn *t, struct ledger_row *r,
		  const struct part_ways *ways);
/* Sends the winner as a READ or ABSENT, which overwrites nothing and makes a
 * side report a differing row. The table need not have row filters. */
void part_offer(struct ledger_turn *t, struct ledger_row *r,
		connection_set mask);
/* Registers a row that was read but is not delivered. A row of the hub is
 * assumed to exist on the sites whose filters it matches. */
void part_find(struct ledger_turn *t, uint32_t source_id,
	       const struct change *c);
/* Registers a returning site as the holder of an old row, so that it receives
 * the row's current version or its removal. */
void part_find_old(struct ledger_turn *t, uint32_t source_id, struct bytes key);
/* Cleans up the register when the row is no longer in flight. */
void part_rest(struct ledger_turn *t, const struct ledger_row *r);
/* Routes a change of a one-way table, which needs no conflict resolution. */
void part_pass(struct ledger_turn *t, const struct change *c,
	       enum txn_kind kind);

/* -- rival.c: changes of bidirectional tables with row filters ------------- */
/* Replaces batch_claim() for a table with row filters. */
void rival_claim(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c);
/* Converts a site's TRUNCATE into deletes of the rows that it holds. */
void rival_empty(struct ledger_turn *t, const struct ledger_claim *c);
/* If the winner is an offered rival, sends it as an offer. Returns the sides in
 * the mask that still need an ordinary delivery. */
connection_set rival_offer(struct ledger_turn *t, struct ledger_row *r,
			   connection_set mask);
/* Handles a side's row that differs from the winner. Returns true if the winner
 * was an offered rival, in which case the candidate is fully processed. */
bool rival_refute(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c);

/* -- leftover.c: a side writes a row that it no longer holds --------------- */
/* If the candidate deletes a leftover, journals it without replicating it and
 * returns true. */
bool leftover_delete(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c);
/* Is the claim a delete of such a row? */
bool leftover_is_deleted(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c);
/* Such a delete was offered, and loses: the head goes to those that lack it. */
void leftover_dismiss(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c);
/* If the claim changes such a row, the ledger forgets which version it took the
 * maker to have. */
void leftover_distrust(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c);
/* Journals the delete of a leftover as the loser. It may be either version. */
void leftover_write_down(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c);
/* Returns true if `result` would unintentionally move a leftover back to the
 * candidate's origin. `base` is the candidate's base, or empty. */
bool leftover_returns(struct ledger_turn *t, const struct ledger_row *r,
		      const struct ledger_claim *c, struct bytes base,
		      struct bytes result);

#endif
