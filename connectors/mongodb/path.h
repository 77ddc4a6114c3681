/* Dotted paths in a document. In an array, a number selects an element, and a
 * name stands for the array of that field in all elements. Pure; any thread. */
#ifndef CONNECTORS_MONGODB_PATH_H
#define CONNECTORS_MONGODB_PATH_H

#include "connectors/mongodb/field.h"

enum path_result { PATH_FOUND, PATH_MISSING, PATH_BLOCKED };

/* The result borrows from the document and the arena. PATH_BLOCKED: the path
 * leads through a scalar, or the document is invalid. */
enum path_result mongodb_path_find(const bson_t *document, const char *path,
				   struct arena *arena, bson_iter_t *out);
/* Sets the field, or removes it if `value` is NULL. Other fields keep their
 * order. ERR_DATA: the path is blocked, and the document is unchanged. */
int mongodb_path_set(const struct mongodb_field *f, const bson_iter_t *value,
		     bson_t *document, struct err *e);

#endif
