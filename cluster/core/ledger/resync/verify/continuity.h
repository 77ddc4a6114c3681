/* Continuity: has every change of a replica's table gone through the log since
 * that table was last found equal to its source? If so, a cutover compares only
 * the keys that the log names (docs/internals/design/cutover.md).
 *
 * A table has a record from the first count of its writes on. Whatever bypasses
 * the log breaks its continuity, until a later comparison of all rows.
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_VERIFY_CONTINUITY_H
#define CLUSTER_CORE_LEDGER_RESYNC_VERIFY_CONTINUITY_H

#include "cluster/core/ledger/ledger.h"

/* The state stores these numbers. */
enum continuity_break {
	CONTINUITY_NEW,      /* its writes were not counted before */
	CONTINUITY_EDITED,   /* another client may have written the target */
	CONTINUITY_OUTDATED, /* see verification_outdate */
	CONTINUITY_DIFFERED, /* a comparison of all rows found differences */
	CONTINUITY__N
};

struct continuity {
	uint64_t stamp,
		n_writes;      /* of the last count; stamp 0: there is none */
	uint64_t broken_index; /* of the last break */
	enum continuity_break cause;
	uint64_t equal_index, n_rows; /* of the last comparison; or 0 */
};
struct continuity continuity_of(const struct kv *kv, uint32_t table_id);

/* The last report of an apply task. */
struct continuity_report {
	uint64_t counted_index, count_id;
};
struct continuity_report continuity_report_of(const struct kv *kv,
					      uint32_t task_id);

/* Returns false, and changes nothing, if the command is rejected. */
bool continuity_take(const struct ledger_world *w,
		     const Synod__Command__Continuity *in);
void continuity_break(const struct ledger_world *w, uint32_t table_id,
		      enum continuity_break cause);

#endif
