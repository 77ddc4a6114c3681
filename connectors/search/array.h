/* Converts between PostgreSQL's text form of an array and a JSON array. Pure;
 * any thread. */
#ifndef CONNECTORS_SEARCH_ARRAY_H
#define CONNECTORS_SEARCH_ARRAY_H

#include "proto/value.h"

/* Appends the JSON array. Elements are numbers or Booleans if `element` is such
 * a type, and strings otherwise. An array that would not convert back to the
 * same text, such as one with explicit bounds, is appended as one string. */
void search_array_to_json(struct bytes text, enum value_type element,
			  struct value_buf *out);
/* Appends the text form of a JSON array. False: it has none. */
bool search_array_from_json(struct bytes json, struct value_buf *out);

/* Is the text a JSON number that the servers' parsers accept? */
bool search_is_number(struct bytes text);

#endif
