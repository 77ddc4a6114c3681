/* Precedence decides which side of a bidirectional table resynchronizes first:
 * the one whose uncaptured writes began first.
 *
 * The side that resynchronizes wins, so the order matters. Suppose that a
 * migration rewrites a table on berlin at 10:00 and on paris at 10:05, and
 * neither can be captured. If paris went first, it would revert everything that
 * berlin has written since 10:00.
 *
 *   none ─a pause or a new column─▶ granted ─the side has finished─▶ done
 *
 * The code is deterministic. Readers accept any kv with a flushed state. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_GAP_PRECEDENCE_H
#define CLUSTER_CORE_LEDGER_RESYNC_GAP_PRECEDENCE_H

#include "cluster/core/ledger/ledger.h"

struct resync_precedence {
	uint32_t connection_id; /* 0 if no side ever had precedence. */
	bool is_done;           /* It does not apply to a later gap. */
	/* The other side has been rebuilt, and its rows could not keep their
	 * keys. They have made-up ones until this resynchronization arrives. */
	bool has_made_up_keys;
};
struct resync_precedence precedence_of(const struct kv *kv, uint32_t table_id);

/* Grants precedence to a connection whose capture has paused the table. */
void precedence_pause(const struct ledger_world *w, uint32_t table_id,
		      uint32_t connection_id);

#endif
