/* Rules of the apply task that other modules need in order to predict what it
 * will write. They are pure, and any thread may use them. */
#ifndef NODE_TASK_APPLY_RULES_H
#define NODE_TASK_APPLY_RULES_H

#include "connectors/interface/connector.h"
#include "node/task/task.h"
#include "proto/definition.pb-c.h"

/* A speculative transaction locks its rows for at most this long. */
enum { SPECULATION_WAIT_US = 20 * 1000 };

/* Returns true if `deletes: keep` suppresses the change. A key change is not a
 * delete. */
static inline bool apply_keeps_row(const Synod__Definition__Table *t,
				   const struct change *c)
{
	return t->keeps_deleted && !c->is_erasure &&
	       (c->op == CHANGE_TRUNCATE || c->op == CHANGE_ABSENT ||
		(c->op == CHANGE_DELETE && !c->is_key_changed && !c->heir.len));
}

/* Returns true if a replay to this side repeats every change, and false if it
 * writes only the row's last state. An event target that can be read back
 * stores rows, not changes. */
static inline bool apply_replays_history(const struct connector *k,
					 const Synod__Definition__Side *side)
{
	return side->wants_history && !(k->traits.wants_events && k->read.open);
}

/* Returns inserts minus deletes in a chain of dead letters of a keyless table,
 * as ledger_replay() returns it with its history. */
static inline int64_t keyless_surplus(struct bytes changes)
{
	struct value_reader in = value_reader(changes);
	int64_t n = 0;

	while (in.at != in.end && !in.is_bad)
		n += change_op_of(value_read_bytes(&in)) == CHANGE_DELETE ? -1
									  : 1;
	return n;
}

#endif
