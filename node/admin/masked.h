/* Masked: the fields that a side receives only masked or hashed. Reports are
 * passed on to people who may see that side alone, so they withhold the values
 * of these fields. Pure; any thread. */
#ifndef NODE_ADMIN_MASKED_H
#define NODE_ADMIN_MASKED_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"

#define MASKED_TEXT "(withheld)"

/* name NULL: is any field of the table masked? */
bool masked_is_field(const Synod__Definition__Table *table, const char *name);

#endif
