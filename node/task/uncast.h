/* Values that cannot be cast to their column's new type. In a bidirectional
 * mirror, a side writes the old type until it has repeated the migration. Such
 * a value travels as a raw text that every column of the new type rejects, so
 * its version loses and the journal keeps it (docs/internals/design/tables.md).
 *
 * Pure; any thread. */
#ifndef NODE_TASK_UNCAST_H
#define NODE_TASK_UNCAST_H

#include "base/arena.h"
#include "node/task/task.h"

/* Returns true if the task keeps such values of this table. */
bool uncast_is_kept(const struct task_spec *spec, uint32_t table_id);
/* Returns true if it does, its connection is not the migrated side, and some
 * side still has another type for the field. */
bool uncast_is_retyping(const struct task_spec *spec, uint32_t table_id,
			size_t field);
/* Turns the value into that form, in the arena. It is unchanged on failure. */
int uncast_keep(struct value *v, struct arena *arena, struct err *e);
/* Turns a value in that form into an ordinary text. Others stay as they are. */
void uncast_restore(struct value *v);

#endif
