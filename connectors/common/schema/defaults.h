/* The translation of column defaults. A default is first read into a portable
 * form, because the type of the target's column may be chosen later. That form
 * is the definition of a rewritten OBJECT_DEFAULT. It is the expression that
 * SQLite would have, or UUID() or SYS_GUID().
 *
 * Only constants and a fixed list of functions are understood, so no text of
 * the source reaches a target outside of quotes. Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_DEFAULTS_H
#define CONNECTORS_COMMON_SCHEMA_DEFAULTS_H

#include "connectors/common/schema/column_type.h"

/* The portable form of the default of a column of this type, or NULL. */
const char *defaults_read(const char *expression,
			  const struct column_type *type, struct arena *arena);
/* What follows DEFAULT for a column of this type. NULL: it cannot have it. */
const char *defaults_write(const char *portable, const struct column_type *type,
			   struct arena *arena);
/* Why defaults_write returns NULL. */
const char *defaults_why_unfit(const char *portable, struct arena *arena);
/* Does a column of this type, whose catalog shows `found`, have the default? */
bool defaults_match(const char *portable, const char *found,
		    const struct column_type *type, struct arena *arena);

#endif
