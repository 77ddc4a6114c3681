/* Identity: an update leaves out large values that it did not change, unless
 * its table has REPLICA IDENTITY FULL, and a two-way sync needs whole rows. An
 * optimistic lock needs what it counted from. Where the table is our role's
 * own, and that cannot harm the application, nobody is asked for it: so a table
 * that a migration brings joins by itself. One thread. */
#ifndef CONNECTORS_POSTGRES_IDENTITY_H
#define CONNECTORS_POSTGRES_IDENTITY_H

#include "connectors/postgres/schema.h"

/* 1: a publication has a column list for the table, for one of its partitions
 * or for a table of which it is a partition; 0: none has. */
int pg_identity_has_column_list(struct session *s, const struct schema_table *t,
				struct err *e);
/* 1: FULL cannot make the application's writes fail; 0: it might. */
int pg_identity_is_harmless(struct session *s, const struct schema_table *t,
			    struct err *e);
/* 1: the table has large values or such a lock, lacks it, and may get it from
 * us; 0: no. */
int pg_identity_is_ours(struct session *s, const struct schema_table *t,
			struct err *e);
/* Give it to those whose definition counts on it (Side.tells_before). Who holds
 * one is not waited for: that is left for the next call. schemas: one a table.
 */
void pg_identity_give(struct session *s, const struct connector_table *tables,
		      struct schema_table *schemas, size_t n);
/* ERR_SCHEMA: one of them has it and a virtual column, so the server refuses
 * the application's updates as long as it is published. */
int pg_identity_look(struct session *s, const struct schema_table *schemas,
		     size_t n, struct err *e);

#endif
