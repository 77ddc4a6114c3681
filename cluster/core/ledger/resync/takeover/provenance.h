/* Provenance records what a side did to a row when it is unknown whether the
 * other sides received that change. takeover.h has an example. Provenance is
 * never delivered. It is used only if the sides differ, and only while the side
 * still has the version that it describes.
 *
 * This header is internal to the ledger. Functions act on the turn's table. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_TAKEOVER_PROVENANCE_H
#define CLUSTER_CORE_LEDGER_RESYNC_TAKEOVER_PROVENANCE_H

#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/takeover/takeover.h"

/* A run of consecutive changes to one row on one side, with no write by Synod
 * in between. Its data is in the current row's arena. */
struct provenance {
	int64_t first_us, last_us; /* stamps */
	bool is_new;               /* The first change inserted the row. */
	bool is_verdict;           /* of several sides: provenance_join */
	/* The row before the first change, or empty if that is unknown. */
	struct bytes base;
	struct bytes image; /* the row after the last change */
	/* Digests of the last rows that the changes were made from. */
	struct bytes ancestors;
};

/* -- provenance.c ---------------------------------------------------------- */
/* Records a captured change to the row. */
void provenance_take(struct ledger_turn *t, const struct ledger_row *r,
		     const struct ledger_claim *c);
/* Records a TRUNCATE, which accounts for every row that its side lacks. */
void provenance_take_emptied(struct ledger_turn *t,
			     const struct ledger_claim *c);
/* Records the winning versions of all rows in flight. */
void provenance_take_heads(struct ledger_turn *t);
/* Finds the provenance that ends with the version c, or returns false. */
bool provenance_find(struct ledger_turn *t, const struct ledger_row *r,
		     const struct ledger_claim *c, struct provenance *out);
/* Returns true if one of the recorded changes started from this image. */
bool provenance_has_passed(struct ledger_turn *t, const struct provenance *x,
			   struct bytes image);
/* Has another side than this one written the row? */
bool provenance_is_contested(struct ledger_turn *t, const struct ledger_row *r,
			     uint32_t connection_id);
/* Returns true if another side has moved on from the version c. */
bool provenance_is_outdated(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c);
/* One side's row, and what is known of it. */
struct provenance_version {
	struct ledger_claim claim;
	bool is_told; /* its own applications made it */
	struct provenance told;
};
/* Gives a merged winner the provenance of both versions, as if one side had
 * made all of their changes, starting from the first one's base. */
void provenance_join(struct ledger_turn *t, const struct ledger_row *r,
		     const struct provenance_version *first,
		     const struct provenance_version *second);
/* Extends a resolution's provenance to the current winner, which descends from
 * it by ordinary changes. The provenance of except_id is ignored. */
void provenance_follow_head(struct ledger_turn *t, const struct ledger_row *r,
			    uint32_t except_id);
bool provenance_is_there(struct ledger_turn *t, const struct ledger_row *r,
			 uint32_t connection_id);
/* Visits the provenance of each row that the side's applications wrote,
 * skipping resolutions and TRUNCATE. The arena is cleared before each row. */
typedef void (*provenance_visit)(struct ledger_turn *t, uint32_t connection_id,
				 const struct provenance *x);
void provenance_visit_side(struct ledger_turn *t, uint32_t connection_id,
			   provenance_visit visit);
void provenance_forget_side(struct ledger_turn *t, const struct ledger_row *r,
			    uint32_t connection_id);
/* The image in a stored record. */
struct bytes provenance_image(struct bytes record);
/* Deletes the row's provenance for all sides. */
void provenance_forget(struct ledger_turn *t, const struct ledger_row *r);
void provenance_forget_table(const struct kv *kv, uint32_t table_id,
			     struct takeover_state *x);

/* -- resolution.c ---------------------------------------------------------- */
/* Returns true if the takeover has dealt with the version. The caller then
 * saves the row. */
bool provenance_claim(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c);
/* Does the same for a side that answers a re-read row with a different one. */
bool provenance_answer(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *there);
/* Does the same if a third side has answered first. */
bool provenance_answer_late(struct ledger_turn *t, struct ledger_row *r,
			    const struct ledger_claim *there);

#endif
