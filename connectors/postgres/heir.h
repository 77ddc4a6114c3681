/* Heir: a row that gets another key, or whose place another one has taken. What
 * refers to it goes along, whatever the foreign key says of updates: a DELETE
 * and an INSERT would take it away, also in tables that only this side has.
 *
 * One thread. */
#ifndef CONNECTORS_POSTGRES_HEIR_H
#define CONNECTORS_POSTGRES_HEIR_H

#include "connectors/postgres/schema.h"
#include "connectors/postgres/sql.h"

/* A foreign key that refers to the table by its key, or a part of it. */
struct heir_reference {
	const char *table; /* as SQL has it */
	bool is_own;       /* from the table itself */
	bool may_update;   /* else only the server can, with the key */
	bool can_see;      /* whether anything refers to a row */
	bool spreads;      /* a DELETE deletes or changes what refers */
	size_t n;
	const char **columns; /* likewise */
	size_t *places;       /* of what they refer to, in the key; from 1 */
};
struct heir_table {
	const char *table; /* as SQL has it */
	size_t n_key;
	const char **key;
	const char **equals; /* the equality operator of each key column */
	const struct heir_reference *list;
	size_t n;
	/* A condition: deleting the row p would delete, change or orphan
	 * others, as far as our role sees them. NULL: no foreign key does that.
	 */
	const char *bound;
	bool has_rules; /* then only the server can */
	bool is_always; /* a column of the key takes no UPDATE */
	bool is_kept;   /* deletes: keep */
};

struct heir_place {
	const struct schema_table *schema;
	const struct connector_table *planned;
	struct arena *arena; /* all of it lives there */
};
int pg_heir_read(struct session *s, const struct heir_place *p,
		 struct heir_table *out, struct err *e);
/* Reads `bound` anew. 1: it has become another one. */
int pg_heir_read_bound(struct session *s, const struct heir_place *p,
		       struct heir_table *out, struct err *e);

/* Parameters: the new key, then the old one. A row of the new key takes over
 * what refers to the old one, and that goes. Else, is_rename: the row gets the
 * new key; or it is deleted. A second result column counts those writes. */
void pg_heir_sql(const struct heir_table *t, bool is_rename, struct sql *out);

#endif
