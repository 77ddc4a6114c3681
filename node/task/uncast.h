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

/* A value that can be cast is accepted, although the migration may have
 * converted the other rows with an expression. These functions say when that
 * needs a notice, and return the column's name, or NULL. The capture sees the
 * values that it casts itself, and the migrated side's apply task those that
 * were logged before the migration was known. */
#define UNCAST_NOTICE                                                                 \
	"column %.63s was written on another side while its type was being changed, " \
	"and those values were only cast; "                                           \
	"if the migration had a USING expression, apply it to them yourself"
struct apply_row;
/* The change is in the form of the log. */
const char *uncast_find_captured(const struct task_spec *spec,
				 const struct task_ports *ports,
				 const struct change *c);
const char *uncast_find_inherited(const struct task_spec *spec,
				  const struct apply_row *row);

#endif
