/* In a bidirectional mirror, the migrated side decides the structure. Until the
 * other sides have repeated a migration, they accept rows that the migrated
 * side no longer does. Such a version loses to that side's row, or to its
 * absence, and the journal keeps it (docs/internals/design/tables.md).
 *
 *   1. The migrated side rejects the version, which becomes a dead letter.
 *   2. Its capture finds that dead letter, and looks the row up in its stream.
 *   3. The answer becomes the winning version, and the dead letter ends.
 *
 * Pure; everything here needs LEVEL_DEPLOYS. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_MIGRATED_H
#define CLUSTER_CORE_LEDGER_CONFLICT_MIGRATED_H

#include "cluster/core/ledger/ledger.h"

struct ledger_claim;
struct ledger_turn;
struct ledger_row;

/* Returns true if the table is bidirectional and mirrored from this connection.
 * The table may be NULL. */
bool migrated_is_side(const struct catalog_table *table,
		      uint32_t connection_id);
/* Returns true if the migrated side has rejected the dead letter recently, and
 * a migration or that side's own delete may explain that. Any thread may call
 * it, with any kv. */
bool migrated_may_lose(const struct kv *kv, const struct catalog_table *table,
		       const struct ledger_letter *letter, int64_t now_us);
/* Takes a row that was read on a side where its key is parked. Returns true if
 * it has replaced the winner, and was saved. */
bool migrated_take(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c);
/* An update from a side that still has the old key loses to the migrated side's
 * concurrent delete, because it could replace another row with the same new
 * key. Returns true if the candidate was journaled and needs nothing else. */
bool migrated_keep_delete(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c);
/* Raises a notice if the change may update a row under the key that a rebuild
 * has made up for it. That adds a row to the migrated side. */
void migrated_watch_keys(const struct ledger_turn *t,
			 const struct ledger_row *r,
			 const struct ledger_claim *c);
/* Returns true if this side is the migrated one, and has given the field's
 * column another type. Its values then win a backfill. */
bool migrated_has_converted(const struct ledger_turn *t, uint32_t connection_id,
			    uint32_t field);
/* Call this before the candidate's values can reach the winning version. It
 * journals that version if such a converted value replaces one that it has
 * written under the former type, and that the migrated side has yet to accept.
 */
void migrated_note_converted(struct ledger_turn *t, const struct ledger_row *r,
			     const struct ledger_claim *c);

#endif
