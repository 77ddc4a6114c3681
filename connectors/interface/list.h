/* Finds a connector by its type. Code that only passes connectors on includes
 * this header instead of connector.h. */
#ifndef CONNECTORS_INTERFACE_LIST_H
#define CONNECTORS_INTERFACE_LIST_H

#include <stddef.h>

struct connector; /* connector.h */

/* The kinds that there are, from 0 on; NULL behind the last. connectors_at, or
 * what a test puts in its place. */
typedef const struct connector *(*connector_list)(size_t i);
/* NULL: the list has none of this type. */
const struct connector *connector_in(connector_list list, const char *type);
/* Their types for people, with `between` between them; cut to cap. */
void connector_types(connector_list list, const char *between, char *buf,
		     size_t cap);

#endif
