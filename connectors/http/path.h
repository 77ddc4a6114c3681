/* Path: a place in a JSON value. Names are parted by points; a number names an
 * item of a list, "[name=text]" the first item whose member is that text:
 * "fields.status.name", "CustomFields[name=key].values.0". A name that has a
 * point or a bracket stands in double quotes. NULL and "" name the whole. When
 * reading, "[project.id=7]" also selects by a member of a member.
 *
 * Pure; any thread; lends from the JSON. */
#ifndef CONNECTORS_HTTP_PATH_H
#define CONNECTORS_HTTP_PATH_H

#include "proto/value.h"

/* NULL: it is one; else why not. */
const char *path_flaw(const char *path);
/* The path with `text` in place of each placeholder `word`, as in "{id}". */
const char *path_fill(const char *form, const char *word, struct bytes text,
		      struct arena *arena);
/* What stands there, as JSON. False: nothing does. */
bool path_find(struct bytes json, const char *path, struct bytes *out);
/* As path_find, but a null or a false on the way there stands for all that is
 * below it, as null. */
bool path_reach(struct bytes json, const char *path, struct bytes *out);
/* Does an object on the way lack a member? A list that lacks an item does not
 * count, because it shows that there is none. */
bool path_is_omitted(struct bytes json, const char *path);
/* The name that it begins with. False: it begins with none. */
bool path_head(const char *path, struct bytes *out);
/* As path_find a text, a number or a truth, as plain text, which may live in
 * the arena. False also for null, a list and an object. */
bool path_text(struct bytes json, const char *path, struct arena *arena,
	       struct bytes *out);
/* Appends json (empty: nothing yet) with this JSON value at the path, and
 * whatever has to be made on the way there. The path has no flaw, and json does
 * not lie in out. */
void path_put(struct value_buf *out, struct bytes json, const char *path,
	      struct bytes value);

#endif
