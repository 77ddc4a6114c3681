/* Relation: a table as the stream describes it, matched with what is captured
 * of it: which column of a row is which field of which planned table. One
 * table may take part in several syncs. Owned by one thread. */
#ifndef CONNECTORS_POSTGRES_RELATION_H
#define CONNECTORS_POSTGRES_RELATION_H

#include "connectors/common/stream/tracker.h"
#include "connectors/postgres/pgoutput_decode.h"
#include "connectors/postgres/schema.h"

/* One planned table on it. */
struct relation_use {
	size_t table; /* place in the setup */
	struct tracker_match match;
	/* Its rows do not fit the definition, although the layout that says so
	 * is still provisional. */
	bool is_unfit;
	struct generated *generated; /* generated.h; or NULL */
};
enum { RELATION_NONE = UINT16_MAX };

struct relation {
	uint32_t oid;
	bool is_full;         /* old rows are whole */
	bool has_primary_key; /* that is what the columns' `is_key` means */
	bool is_repeated;     /* the stream has described it before */
	bool has_other_name;  /* than a captured table had at the start */
	/* Its uses are matched at its first row that was not captured yet. */
	bool is_matched;
	bool has_filtered_enum; /* a row filter may depend on an enum column */
	uint64_t labels_lsn; /* the catalog cannot explain labels before this */
	struct pgoutput_column *columns;
	uint8_t *message; /* has their names */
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
void pg_relation_take(struct relation_set *set,
		      const struct relation_spec *spec,
		      const struct pgoutput_message *m);
/* Finds the column of each field, by the tracker's layouts. May set `why`. */
void pg_relation_match(struct relation *r, const struct tracker *tracker);
/* Call it when a table's layout has changed. The catalog alone can add a
 * generated column, so no new description may follow. */
void pg_relation_follow_layout(struct relation_set *set,
			       const struct tracker *tracker, size_t table);
/* NULL: the stream has not described it. */
struct relation *pg_relation_find(struct relation_set *set, uint32_t oid);

#endif
