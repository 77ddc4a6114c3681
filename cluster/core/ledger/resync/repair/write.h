/*
 * Decides which rows of a repair or an undo may be written, journals them, and
 * sends them to the sides. This header is internal to the ledger.
 */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_WRITE_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_WRITE_H

#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/repair/journal.h"

/* Are the rows of the command well-formed, for the turn's table? */
bool repair_write_is_valid(const struct ledger_turn *t,
			   const struct repair_record *r,
			   const Synod__Command__Repair *c);
/*
 * Sends and journals the rows that nothing else has written meanwhile, and
 * counts them in r. Returns false if it stopped because the journal is full.
 */
bool repair_write(struct ledger_turn *t, struct repair_record *r,
		  const Synod__Command__Repair *c);

/* -- shared with restore.c ------------------------------------------------- */
/* Is it a PUT or a DELETE of the turn's table, whose large values are there? */
bool repair_write_is_image(const struct ledger_turn *t, struct bytes image,
			   struct change *out);
/* Is the key a dead letter of any of these sides? */
bool repair_write_is_parked(const struct ledger_turn *t, connection_set sides,
			    struct bytes key);
/* Sends the image. A delete is a removal: it waits for rows that refer to it,
 * since a cascade would delete them without a journal entry. */
void repair_write_emit(struct ledger_turn *t, connection_set sides,
		       struct bytes image);
/* The image becomes a version that was only read, on the first of `sources`.
 * So a concurrent change from any side wins over it, whatever the sync's rules,
 * and is sent back to its own side if the repair overwrites it there. A delete
 * stays a removal, because a replayed dead letter is sent this version. */
void repair_write_crown(struct ledger_turn *t, struct ledger_row *r,
			connection_set sources, struct bytes image);

#endif
