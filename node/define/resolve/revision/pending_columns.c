/* Tracks the columns that a source has gained under `schema: follow` and that
 * are not replicated yet. Columns that existed when the table was declared do
 * not count, because that plan reported them. */
#include <string.h>

#include "node/define/resolve/resolve.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* See definition_knows_columns. */
static bool is_followed(const Synod__Definition__Side *s)
{
	return s && s->n_ignored > 0 && !s->ignored[0][0];
}

/*
 * Is the column pending? Without a table entry, as when an operator rejects new
 * columns, no further column becomes pending.
 */
static bool does_wait(const struct compile_waiting *in, const char *column)
{
	const Synod__Definition__Side *was = in->was;

	if (in->text && (!define_takes_unlisted(in->text) ||
			 resolve_is_excluded(in->text, in->connection, column)))
		return false;
	for (size_t i = 0; i < was->n_waiting; i++)
		if (strcmp(was->waiting[i], column) == 0)
			return true;
	return in->text && !lookup_is_synced(was, column) &&
	       !lookup_is_ignored(was, column);
}

void resolve_pending_columns(const struct compile_waiting *in,
			     struct arena *arena, Synod__Definition__Side *side)
{
	side->n_waiting = 0;
	if (in->env->level < LEVEL_WAITING || !side->is_source ||
	    !is_followed(side) || !is_followed(in->was))
		return;
	side->waiting = arena_zero(arena, side->n_ignored, sizeof(char *));
	for (size_t i = 1; i < side->n_ignored; i++) {
		char *name = side->ignored[i];
		const struct connector_column *c =
			resolve_find_column(in->schema, name);
		if (c && !c->is_generated && does_wait(in, name))
			side->waiting[side->n_waiting++] = name;
	}
}
