/* Finds rows that violate a foreign key, which replica mode does not prevent.
 */
#ifndef CONNECTORS_POSTGRES_ORPHANS_H
#define CONNECTORS_POSTGRES_ORPHANS_H

#include "connectors/postgres/fetch.h"

struct orphan_key {
	const char *name, *parent, *columns, *parent_columns;
	const char *condition; /* true for a row r that violates it */
	bool may_read; /* the role may read the columns of both tables */
};

struct orphan_keys {
	const struct fetch *fetch; /* their table; borrowed, like the session */
	struct session *session;
	struct orphan_key *list; /* NULL until they are read */
	size_t n;
};

/* Reads the valid foreign keys of the table. */
int pg_orphans_read_keys(const struct fetch *f, struct session *s,
			 struct arena *arena, struct orphan_keys *out,
			 struct err *e);
/* Keeps the keys to that table, or with NULL those that the role may read. */
void pg_orphans_choose_keys(struct orphan_keys *keys, const char *only_parent);
/* Describes the key in *check if a row that meets `where`, a whole clause,
 * violates one of the keys. */
int pg_orphans_find(const struct orphan_keys *keys, const char *where,
		    struct reader_key_check *check, struct err *e);

#endif
