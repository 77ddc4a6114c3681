/* Dependencies: the rules that turn changes, given in log order, into a graph.
 * Any order that respects the graph leaves the target as log order would, and
 * raises no error that log order would not raise.
 *
 * A change *takes* and *releases* values of its table's indexes, and *uses*
 * values of its parents' indexes:
 *
 *   the change                     waits for earlier changes that
 *   is of a row                    are of the same row
 *   takes a unique value           released that value
 *   references a value             took that value
 *   releases a referenced value    used that value
 *
 * The log has no old values, so the first update or delete of a row releases
 * and uses *unknown* values, which match all others. A cascade or a key
 * change also precedes all later changes of the tables that it reaches. A
 * change whose effects the model cannot follow, such as a trigger's, is a
 * barrier that nothing passes.
 *
 * A change is merged into the previous one of its row if all that it waits for
 * comes before that one. The graph has one *item* for the two:
 *
 *   change               item  waits for
 *   insert order 7       0
 *   insert line of 7     1     0, which took 7
 *   update order 7       0     nothing new, so it is merged
 *   delete order 7       2     0, and 1, which used 7
 *
 * Pure; one thread. It borrows the model, and keeps nothing of a change but a
 * copy of its key and digests of its values. */
#ifndef CONNECTORS_COMMON_PLANNER_DEPENDENCIES_H
#define CONNECTORS_COMMON_PLANNER_DEPENDENCIES_H

#include "connectors/common/planner/graph.h"
#include "connectors/common/planner/model.h"
#include "proto/change.h"

/* Only the first mode merges. In the others, every edge leads to a higher node,
 * and the edges are listed in the order of the nodes that they lead to. */
enum dependencies_mode {
	DEPENDENCIES_MERGE,
	/* The model may be out of date, so every delete is a barrier. */
	DEPENDENCIES_CAUTIOUS,
	/* Items may go to different sessions, so row locks count too. */
	DEPENDENCIES_SESSIONS,
	/* The changes are lookups, which write nothing. */
	DEPENDENCIES_NONE,
	/* For a group that fails in log order (isolate.h). Changes depend on
	 * each other only if they name the same row or value, or if one of
	 * them may start a cascade. */
	DEPENDENCIES_CERTAIN_OR_CASCADE,
	/* Likewise, but a possible cascade is no dependency. */
	DEPENDENCIES_CERTAIN,
};

struct dependencies_change {
	const struct model_table *table;
	const struct change *change;
	const struct value *values; /* change->n_values of them */
	bool is_insert;  /* the source inserted or replaced the row */
	bool is_update;  /* the source had the row */
	bool must_exist; /* a PUT that is rejected if the row is missing */
	/* It stands for a change of the key, although it names only one. */
	bool is_key_change;
	bool is_separate; /* it is never merged with another change */
};

static inline bool dependencies_changes_key(const struct dependencies_change *c)
{
	return c->is_key_change || change_other_key(c->change).len;
}

struct dependencies_item {
	const struct model_table *table;
	struct bytes key;
	uint64_t *digests; /* of its values afterward, by slot */
	uint32_t node;
	uint32_t previous; /* the node of the row's previous item; 0: none */
	uint8_t op;        /* enum change_op */
	bool must_exist, is_separate;
	bool moves_children; /* by an ON UPDATE action */
};

struct dependencies {
	struct graph graph;
	struct dependencies_item *items;
	size_t n_items, cap_items;
	struct dependencies_state *state;
};

void dependencies_init(struct dependencies *d, enum dependencies_mode mode);
void dependencies_clear(struct dependencies *d);
size_t dependencies_bytes(const struct dependencies *d);

/* Returns the item of the change: a new one, or the one into which it was
 * merged. The caller then merges the values: those of this change win, and a
 * PUT that may insert remains one. */
uint32_t dependencies_add(struct dependencies *d,
			  const struct dependencies_change *c);

#endif
