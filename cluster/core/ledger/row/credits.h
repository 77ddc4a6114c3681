/* Credits are a list of annotations in the record of a row in flight. Most name
 * the last writer of a field, and `rest` covers the unlisted fields. Without
 * credits, the winning version's origin wrote all fields. Other entries have
 * one of the constants below in place of a field number.
 *
 * Results are allocated in the current row's arena. Only the state machine's
 * thread calls these functions. */
#ifndef CLUSTER_CORE_LEDGER_ROW_CREDITS_H
#define CLUSTER_CORE_LEDGER_ROW_CREDITS_H

#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/internal.h"

/* In a merged row, this records when the connection last changed it. */
#define CREDIT_SHARE UINT32_MAX
/*
 * These have a digest in place of the timestamp. It identifies a version that
 * is a different row with the winner's key (conflict/concurrent_insert.c). A
 * lost one exists only on its origin. A deposed one was the winner, so any side
 * may have it.
 */
#define CREDIT_LOST (UINT32_MAX - 1)
#define CREDIT_DEPOSED (UINT32_MAX - 2)
/*
 * This has a log index in place of the timestamp. A user deleted the row as the
 * connection had it at that entry, before the log did.
 */
#define CREDIT_DISMISSED (UINT32_MAX - 3)
/*
 * This has a log index in place of the timestamp: the last entry in which a
 * side deleted the row during an open conflict without changing the winner. Its
 * connection is that side, or 0 if the winner was already a delete.
 */
#define CREDIT_DELETED_AGAIN (UINT32_MAX - 4)

struct credits {
	struct credit rest, *list;
	size_t n;
};

/* Reads the row's credits, with room for `more` further ones. */
void credits_read(struct ledger_turn *t, const struct ledger_row *r,
		  size_t more, struct credits *out);
/* Decodes credits. If `from` is empty, m->rest is left unchanged. */
void credits_open(struct ledger_turn *t, struct bytes from, size_t more,
		  struct credits *m);
/* Returns one credit for each value of the winner. Any thread may call it. */
struct credit *credits_of_fields(const struct ledger_row *r,
				 struct arena *arena);
struct bytes credits_write(struct ledger_turn *t, const struct credits *m);
/* Returns the connection's one credit with this number, or NULL. */
struct credit *credits_find(struct credits *m, uint32_t number,
			    uint32_t connection_id);
void credits_set(struct credits *m, const struct credit *credit);
/* Like credits_set(), but updates the credits in the row. */
void credits_add(struct ledger_turn *t, struct ledger_row *r,
		 const struct credit *credit);

/* -- conflict/concurrent_insert.c: other rows with the same key ------------ */
/*
 * Does the candidate update such a row (a "stranger")? `base` is the row from
 * which it was made, and must not be empty.
 */
bool stranger_is(struct ledger_turn *t, const struct ledger_row *r,
		 const struct ledger_claim *c, struct bytes base);
/* Marks the winner as a stranger. Call it before the winner is replaced. */
void stranger_depose(struct ledger_turn *t, struct ledger_row *r);
/* Records that the candidate is a stranger and has lost. */
void stranger_lose(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c);
/*
 * Returns the credits of a candidate that becomes the winner: the given ones,
 * which may be empty, plus those of the row's remaining strangers.
 */
struct bytes stranger_carry(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c, struct bytes credits);
/*
 * Call this when an operator makes the image the winner. If it is a stranger,
 * it changes places with the current winner.
 */
void stranger_choose(struct ledger_turn *t, struct ledger_row *r,
		     struct bytes image);

#endif
