/* Publication: which tables the slot tells of. Ours is kept equal to what is
 * captured; one that the customer named is only looked at. One thread. */
#ifndef CONNECTORS_POSTGRES_PUBLICATION_H
#define CONNECTORS_POSTGRES_PUBLICATION_H

#include "connectors/postgres/schema.h"

struct publication_spec {
	const struct options *options;
	const struct schema_table *tables;
	size_t n;
};

/* What it has now, by oids that are never the same again: of itself (0: it is
 * not there, or does not tell all that is done), and of each table's membership
 * (0 where none is kept: it is for all tables). In the arena. */
struct publication_members {
	const struct schema_table *tables; /* those of the spec */
	uint32_t oid;
	uint32_t *list; /* one a table of the plan */
	bool *is_in;
};
int pg_publication_look(struct session *s, const struct publication_spec *p,
			struct arena *arena, struct publication_members *out,
			struct err *e);
/* The same in two steps: a deferred query (session.h), and its result. */
int pg_publication_defer(struct session *s, const struct options *o,
			 struct err *e);
void pg_publication_members(const PGresult *r, const struct publication_spec *p,
			    struct arena *arena,
			    struct publication_members *out);

/* Everything is in it when this returns 0. ERR_SCHEMA names a table that was
 * not added because it would not have stayed writable (writable.h). */
int pg_publication_ensure(struct session *s, const struct publication_spec *p,
			  struct err *e);
/* Was this membership ended by us? 1: yes, lately; 0: nobody knows of it. */
int pg_publication_took_out(struct session *s, uint32_t member, struct err *e);
int pg_publication_drop(struct session *s, const struct options *o,
			struct err *e);

/* What is missing, as SQL for somebody who may; NULL: nothing. */
int pg_publication_missing(struct session *s, const struct publication_spec *p,
			   struct arena *arena, const char **sql,
			   struct err *e);

#endif
