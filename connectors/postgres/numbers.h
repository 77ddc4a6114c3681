/* Numbers: the sequences from which new rows of synced tables get their keys,
 * and whether they give numbers of this side
 * (connectors/common/constraint/key_ranges.h). That of a column is known;
 * mostly none is named where the application asks for numbers itself
 * (Hibernate), and then names tell. One thread. */
#ifndef CONNECTORS_POSTGRES_NUMBERS_H
#define CONNECTORS_POSTGRES_NUMBERS_H

#include "connectors/common/constraint/key_ranges.h"
#include "connectors/interface/describe.h"
#include "connectors/postgres/session.h"

struct pg_numbers_place {
	const struct connector_table *table;
	uint32_t oid;
	const char *path;
};

/* A sequence that gives numbers of others, too. */
struct pg_number {
	size_t place;       /* of its table */
	const char *text;   /* what is wrong */
	const char *repair; /* or NULL */
};
struct pg_numbers {
	struct arena *arena;
	const char *user;
	/* An apply task looks again and again, and tells of the first alone:
	 * the others only count. */
	bool is_watch;
	/* Rows came back that it had numbered: a sequence passes them. */
	bool may_pass;
	struct pg_number *list;
	size_t n;
};

/* Only tables of two-way syncs are looked at. */
int pg_numbers_read(struct session *s, const struct pg_numbers_place *places,
		    size_t n, struct pg_numbers *out, struct err *e);
/* Sets referred_max of the key column of a table that was described. */
int pg_numbers_describe(struct session *s, uint32_t oid,
			struct connector_schema *of, struct err *e);

#endif
