/* Altered: an ALTER may give every row other values, and the stream tells none
 * of them: another type rounds or computes them, two columns change names. Nor
 * does it tell that a partition was attached, detached, dropped or emptied.
 * What the catalog has of a table says whether one did. One thread. */
#ifndef CONNECTORS_POSTGRES_ALTERED_H
#define CONNECTORS_POSTGRES_ALTERED_H

#include "connectors/postgres/position.h"
#include "connectors/postgres/schema.h"

struct altered_column {
	const char *name;
	uint16_t number;
	/* The transaction that defined it last, 32 bits; one of ours that made
	 * it wider counts as the one before. */
	uint32_t by;
	uint32_t xmin; /* the same without that exception; or who dropped it */
	bool is_dropped, is_in_primary_key;
	/* Older rows have a value that ADD COLUMN stored in the catalog. Its
	 * text is NULL if the partitions differ. */
	bool has_missing;
	const char *missing;
};
struct altered_leaf {
	uint64_t digest;      /* of the partition and of its version */
	uint64_t file_digest; /* what releases up to level 5 have stored instead
			       */
	bool is_empty;
};
/* A table as the catalog has it now. */
struct altered_table {
	struct altered_column *columns; /* by number, with the dropped ones */
	size_t n;
	uint64_t files; /* digest of those that hold its rows */
	/* Likewise, but VACUUM FULL, CLUSTER and TRUNCATE leave it unchanged if
	 * the table has a TOAST table: only an ALTER replaces that. */
	uint64_t storage;
	uint32_t key_by; /* the transaction that made its primary key, or 0 */
	uint64_t
		signature; /* of all this, its unique indexes and enum labels */
	uint32_t horizon;  /* older transactions had ended when this was read */
	bool is_partitioned;
	struct altered_leaf
		*leaves; /* those that hold rows, the newest first */
	size_t n_leaves;
};

struct altered_spec {
	const struct options *options;
	const struct schema_table *tables;
	size_t n;
	const struct connector_table *planned; /* one for each of them */
};
/* One a table of the plan, in the arena. */
int pg_altered_read(struct session *s, const struct altered_spec *p,
		    struct arena *arena, struct altered_table **out,
		    struct err *e);
/* Cheaper: a deferred query (session.h) for one number, which changes when one
 * of the tables is altered. A second column has the horizon. */
int pg_altered_defer_sum(struct session *s, const struct altered_spec *p,
			 struct err *e);

/* What a position remembers of the first n fields. */
struct position_shape pg_altered_shape(const struct altered_table *now,
				       const struct connector_table *t,
				       size_t n);

/* Have rows come or gone with a partition? `was` is position_shape.leaves. */
bool pg_altered_has_other_leaves(uint64_t was, const struct altered_table *now);

enum altered {
	ALTERED_NOT,
	ALTERED_VALUES, /* rows may have other values, and nothing told them */
	/* A column is gone, or was dropped and made anew: a person decides. */
	ALTERED_COLUMNS,
};
/* Both of as many fields; a shape that is not known was not altered. table:
 * what `now` is the shape of. */
enum altered pg_altered_judge(const struct position_shape *was,
			      const struct position_shape *now,
			      const struct altered_table *table);

/* SQL around an ALTER of ours that changes no value: what is said before it,
 * and behind it, in its transaction. */
struct altered_label {
	const struct options *options;
	uint32_t table; /* its oid */
};
struct sql;
void pg_altered_before(const struct altered_label *m, struct sql *sql);
void pg_altered_behind(const struct altered_label *m, struct sql *sql);
/* SQL for before and after a statement of ours that adds or drops a partition,
 * in its transaction. A bidirectional table's leaves then seem unchanged. */
void pg_altered_toggle_partition(const struct options *o, const char *table,
				 const char *partition, struct sql *sql);

#endif
