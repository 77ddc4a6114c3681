/* What a move has left behind: all that the source's catalog has, minus what
 * the target's has. It does not matter who has created the target's objects, or
 * whether the mirror could. `sync cutover` and `synodctl replicate` decide by
 * this list whether a target is ready.
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_MISSING_H
#define CONNECTORS_COMMON_SCHEMA_MISSING_H

#include "connectors/common/schema/translate.h"

struct missing_object {
	const char *object; /* as by schema_label */
	const char *why;
	/* Statements for the target's command-line client, or else the source's
	 * definition as comments, or "". It does not end with a newline. */
	const char *sql;
	const char *table; /* canonical name in the source; "": none */
	/* The target is not ready without it: it is data, a security setting,
	 * or the default of a required column. */
	bool is_essential;
};

struct missing_list {
	struct missing_object *list;
	size_t n;
};

/* Both models must have been read with wants_others and wants_everything. The
 * source's tables that x does not pair count as left out on purpose. If there
 * are any and x->takes_schemas is false, so do rows outside of tables, such as
 * large objects.
 *
 * The list is in an order in which its SQL can run. It lives in the arena, and
 * borrows from the models. */
struct missing_list missing_find(const struct schema_translation *x,
				 struct arena *arena);
size_t missing_count_essential(struct missing_list missing);
/* Any text as SQL comments, one for each of its lines. */
const char *missing_comment(const char *text, struct arena *arena);

#endif
