/* A question is the scope of an open conflict: the open fields of a merged row,
 * or otherwise the whole row. It determines which other conflicts of that row a
 * resolution also settles.
 *
 * Resolving the whole row settles all of them. Resolving some fields settles
 * the conflicts that concern only those fields, and implies that the row should
 * exist. Unique conflicts involve two rows and are not handled here.
 *
 * The code is pure and read-only. It may run on any thread, with any kv whose
 * state is flushed. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_QUESTION_H
#define CLUSTER_CORE_LEDGER_CONFLICT_QUESTION_H

#include "base/arena.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/ledger.h"
#include "proto/change.h"

/* The rule of a field that was open, and was decided in another conflict. */
#define QUESTION_SETTLED "settled"

/* Why an answer is refused. */
#define QUESTION_NO_VERSION "that connection has no version in this conflict"
#define QUESTION_OTHER_ROW "the values belong to a different row"
#define QUESTION_CHANGED                           \
	"the row has changed since the conflict; " \
	"use --keep to keep it or --force to overwrite it"
#define QUESTION_DELETED                                \
	"the row has been deleted since the conflict; " \
	"use --keep to leave it deleted or --force to restore it"
#define QUESTION_UNDO_CHANGED \
	"the row has changed since the conflict; use --force to overwrite it"
#define QUESTION_STALE \
	"the row has changed, so the conflict script will run again"

struct conflict_question {
	bool is_of_row;
	bool fields[CHANGE_VALUES_MAX]; /* the scope unless is_of_row */
};
void question_of(const struct ledger_conflict *c,
		 struct conflict_question *out);
/* Extends the scope to every field that the image writes. */
void question_widen(struct conflict_question *q, struct bytes image);

enum question_share { QUESTION_NONE, QUESTION_SOME, QUESTION_ALL };
/* How much of the other conflict of the row is settled with q. */
enum question_share question_share(const struct conflict_question *q,
				   const struct ledger_conflict *other);
/* Returns true if another resolution has settled some of its fields. */
bool question_is_narrowed(const struct ledger_conflict *c);

/* Returns the journaled result: the merged row or the winning version. */
struct bytes question_outcome(const struct ledger_conflict *c);
/* Restricts a version to the scope. Returns it whole, or a PATCH in the
 * arena. */
struct bytes question_cut(const struct conflict_question *q, struct bytes image,
			  struct arena *arena);
/* Returns true if the row already has the image's values. */
bool question_is_there(struct bytes row, struct bytes image);

/* The values to write when an operator picks a side: that side's latest within
 * the scope, from this conflict or from another that is settled with it. */
struct question_pick {
	struct bytes image; /* in the arena */
	uint64_t id;        /* the conflict that has it */
};
/* False: that side has no version. */
bool question_pick(const struct kv *kv, const struct ledger_conflict *c,
		   uint32_t connection_id, struct arena *arena,
		   struct question_pick *out);

/* Returns true if `was` and `now` differ within the scope. */
bool question_is_changed(const struct conflict_question *q, struct bytes was,
			 struct bytes now);
/* Returns true if the row has changed within the scope since the conflict. */
bool question_has_moved(const struct kv *kv, uint64_t id);
/* The same, within the ledger, which has the row at hand. */
struct ledger_row;
struct journal_record;
bool question_has_left(const struct ledger_row *r,
		       const struct journal_record *j);
/* Returns the current winning version in the arena, or empty if unknown. */
struct bytes question_row(const struct kv *kv, const struct ledger_conflict *c,
			  struct arena *arena);

/* -- for a script, from LEVEL_STILL on ------------------------------------- */
/* An older conflict of the row waits for a script, and is answered first. */
bool question_is_behind(const struct kv *kv, const struct ledger_conflict *c);
/* The current row, against which a script judges the incoming version. */
struct question_now {
	struct bytes image;        /* as question_row */
	const struct credit *made; /* who made each of its values */
};
/* All of it is in the arena. */
struct question_now question_now(const struct kv *kv,
				 const struct ledger_conflict *c,
				 struct arena *arena);

#endif
