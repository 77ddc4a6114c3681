/* Column rules in the initial load. Rows of one key that several sides had
 * before the sync have no common ancestor. One of them wins as a row
 * (policy_initial), and then each column that has a rule of its own is decided
 * by that rule:
 *
 *   authority, prefer   the value of that side
 *   min, max, longest   the extreme value
 *   union               all elements of both
 *   by a time column    the value of the later (or earlier) row
 *   script, queue       an open conflict for that column, unless the sync
 *                       declares an authority for the initial load
 *   add-deltas, clocks  the value of the winning row: there is no delta to add
 *                       and no time of the write
 *
 * In a sync that was created at level 5 or later, a value first wins over an
 * empty column, unless that column or the load has an authority. That also
 * holds for the columns that a concurrent change has not written. If those are
 * unknown, the change wins, and the other row is journaled.
 *
 * Pure; everything here needs LEVEL_INITIAL_RULES. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_INITIAL_H
#define CLUSTER_CORE_LEDGER_CONFLICT_INITIAL_H

#include "cluster/core/ledger/conflict/policy.h"

struct ledger_claim;
struct ledger_turn;
struct ledger_row;
struct value;

/* Whether the rule of this column can overrule the winning row. */
bool initial_is_ruled(const Synod__Definition__Sync *sync,
		      const Synod__Definition__Field *field);
/* Whether that is so for any column of the table. */
bool initial_has_rules(const struct catalog_table *t);
/* Whether values win over empty columns in the table's initial load. */
bool initial_fills_in_load(const struct catalog_table *t);
/* NULL or blank text. */
bool initial_is_empty(const struct value *v);

/* -- internal to the ledger. True: the rules made a row of both, which is
 * journaled and is the head now; the caller saves the row. ------------------
 */
/* Both versions are initial rows. winner: which of them wins as a row. */
bool initial_merge(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c,
		   const struct policy_verdict *winner);
/* The claim is an existing record, and the head was `linked` when an API linked
 * the two. That is a conflict of initial rows even if the head is a change, and
 * it is journaled even with an authority. */
void initial_link(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c, struct bytes linked);
/* The head is an initial row, and the claim a change made without it. */
bool initial_merge_change(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c);
/* The claim is an initial row, and the head a change made without it.
 * is_certain: the row is older than anything that we wrote to its side. */
bool initial_merge_late(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c, bool is_certain);

#endif
