/* Decides which dead letters survive the recovery or restore of a cluster.
 *
 * The new cluster resynchronizes its tables, which sends a rejected row again,
 * so most dead letters are dropped. But a dead letter is the only copy of its
 * change if the source is a broker or files, or if the target needs each change
 * and not only the current row. Those are kept.
 *
 * The exception is a dead letter that may have been written since this state,
 * because the state is a backup or a replay had begun. A second replay could
 * overwrite a newer row, so a notice (cluster/core/alerts/loss.h) takes its
 * place.
 *
 * Deterministic. */
#ifndef CLUSTER_CORE_LEDGER_DEAD_LETTER_RECOVERED_H
#define CLUSTER_CORE_LEDGER_DEAD_LETTER_RECOVERED_H

#include "cluster/core/ledger/ledger.h"

struct recovered_spec {
	connection_set read_once; /* sources that cannot be resynchronized */
	bool is_backup;
	int64_t time_us;
};

/* Returns the number of dead letters that it has dropped. */
uint64_t recovered_prune_letters(struct ledger *l, const struct ledger_world *w,
				 const struct recovered_spec *spec);

#endif
