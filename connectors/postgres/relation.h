/* Relation: a table as the stream describes it, matched with what is captured
 * of it: which column of a row is which field of which planned table. One
 * table may take part in several syncs. Owned by one thread. */
#ifndef CONNECTORS_POSTGRES_RELATION_H
#define CONNECTORS_POSTGRES_RELATION_H

#include "connectors/postgres/pgoutput_decode.h"
#include "connectors/postgres/schema.h"

/* One planned table on it. */
struct relation_use {
	size_t table;     /* place in the setup */
	uint16_t *places; /* column of each field, or RELATION_NONE */
	bool *is_in_key;  /* is a field told with an old key? */
	/* The stream speaks of a time when the table had fewer columns: fields
	 * from here on were none of them; and one before it was none, of which
	 * rows of then do not have NULL for certain. */
	uint32_t n_told;
	bool has_hole;
	/* It tells a column that nobody knows and that is not there any more:
	 * it went again, or got the name of one that is synced by now. */
	bool has_lost;
	bool is_retyped; /* a column has the type that it had before */
	/* It is not as it was when the capture began: what it is now decides
	 * (pg_relation_settle). */
	bool is_doubtful;
};
/* RELATION_NULL: it was none of them, and its value was NULL. */
enum { RELATION_NONE = UINT16_MAX, RELATION_NULL = UINT16_MAX - 1 };

struct relation {
	uint32_t oid;
	bool is_full; /* old rows are whole */
	uint16_t n_columns;
	struct relation_use *uses;
	size_t n_uses;
	/* Why no row of it can be told; NULL: it can. A description alone does
	 * no harm: none of its rows may come. */
	struct err *why;
	/* Our own checkpoint table: places of its columns. */
	bool is_checkpoint;
	uint16_t cluster_at, task_at, applied_at;
	uint16_t mark_at; /* RELATION_NONE: an older one */
};

struct relation_set {
	struct relation *list;
	size_t n, last; /* last: looked for most recently */
};

/* What a relation is matched with. Borrowed. */
struct relation_spec {
	const struct connector_table *tables;
	const struct schema_table *schemas; /* one a table */
	size_t n;
	const char *own_schema; /* of the checkpoint table */
};

void pg_relation_free_all(struct relation_set *set);
/* Takes a RELATION message; gives its relation, until the next one. What is
 * wrong with it is told with its first row
 * (`why`): ERR_SCHEMA names a table that is no longer as it was planned. */
struct relation *pg_relation_take(struct relation_set *set,
				  const struct relation_spec *spec,
				  const struct pgoutput_message *m);
/* Makes of a table what it is going to be, when m is of a transaction that the
 * catalog does not show yet. The names are m's. */
void pg_relation_foresee(const struct pgoutput_message *m, struct arena *arena,
			 struct schema_table *now);
/* A use that is doubtful, of the relation that was taken last; now: the table
 * as it is now. */
void pg_relation_settle(struct relation *r, struct relation_use *use,
			const struct relation_spec *spec,
			const struct pgoutput_message *m,
			const struct schema_table *now);
/* ERR_SCHEMA: since the capture began (was), a column of the table has become
 * wider, is new, or is declared otherwise than events say. For a table that has
 * no change to show it. */
int pg_relation_check_idle(const struct relation_spec *spec, size_t table,
			   const struct schema_table *now, struct err *e);
/* Why no row of it can be told, see above. */
void pg_relation_refuse(struct relation *r, const struct err *why);
/* NULL: the stream has not described it. */
struct relation *pg_relation_find(struct relation_set *set, uint32_t oid);

#endif
