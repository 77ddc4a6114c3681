/* Converts MongoDB's Extended JSON to JSON that a search server can index:
 * ObjectIds and dates become strings, and wrapped numbers become numbers.
 * Converting the result again changes nothing. Pure; any thread. */
#ifndef CONNECTORS_SEARCH_UNWRAP_H
#define CONNECTORS_SEARCH_UNWRAP_H

#include "proto/value.h"

/* `json` must have passed json_walk_whole. */
void search_unwrap(struct bytes json, struct value_buf *out);
/* Converts a JSON value, and leaves any other as it is. */
void search_unwrap_value(struct value *v, struct arena *arena);

#endif
