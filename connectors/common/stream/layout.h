/* Layout: the columns of a captured table at one position of the stream, and
 * the field that each of them supplies. It also remembers what has changed
 * since the definition last agreed with it, which makes a capture_shape.
 *
 * Pure; owned by one thread. Everything lives in the caller's arena. */
#ifndef CONNECTORS_COMMON_STREAM_LAYOUT_H
#define CONNECTORS_COMMON_STREAM_LAYOUT_H

#include "connectors/interface/capture.h"
#include "connectors/interface/shape.h"

struct layout_dialect {
	int (*compare_names)(const char *a, const char *b);
	/* Can the column supply values of the field's type? */
	bool (*carries)(const struct connector_column *c,
			const Synod__Definition__Field *field);
};

struct layout_column {
	struct connector_column column;
	uint32_t field; /* its index plus 1; 0: it supplies none */
	/* Here, `known_as` is its name when the definition last agreed. */
	struct shape_link link;
	bool is_widened;
	/* PostgreSQL: its type as the stream describes it, and the transaction
	 * that last defined the column. */
	uint32_t type_oid, defined_by;
	int32_t type_mod;
	/* For layout_succeed: the same column in the earlier layout. If this is
	 * NULL, link.identity says whether it is new or unknown. */
	const struct layout_column *previous;
};

/* What only PostgreSQL records. */
struct layout_relation {
	uint64_t id; /* of the table that the column IDs belong to; 0: none */
	uint64_t files, storage, horizon; /* as in struct altered_table */
	/* The layout begins with this row of the transaction that commits at
	 * this LSN. */
	uint64_t first_lsn, first_row;
};

struct layout {
	const struct connector_table *table;
	const struct layout_dialect *dialect;
	struct layout_column *columns; /* in the order of the table */
	size_t n;
	uint32_t *dropped; /* `field` of the columns that were dropped */
	size_t n_dropped;
	uint32_t last_id; /* the highest column ID so far */
	uint64_t version; /* counts the changes */
	bool is_changed, is_key_changed;
	/* The stream may not have shown everything that happened to the table,
	 * and the catalog has not confirmed this layout yet. */
	bool is_uncertain;
	struct layout_relation relation;
	/* For tracker_observe: connector_schema.id, if the columns' IDs are the
	 * catalog's own. It is not stored. */
	uint64_t schema_id;
};

/* Are shapes reported and stored? Otherwise columns are known only by name. */
bool layout_is_reported(const struct capture_setup *setup);

/* These return NULL if there is no such column. */
struct layout_column *layout_find(const struct layout *l, const char *name);
struct layout_column *layout_find_id(const struct layout *l, uint32_t id);
struct layout_column *layout_find_field(const struct layout *l, size_t field);
/* Is the name in Side.columns or Side.ignored? */
bool layout_is_defined(const struct layout *l, const char *name);
/* Has Synod yet to add the field's column? */
bool layout_is_expected(const struct layout *l, size_t field);

/* Returns a copy of `was` without columns, and with room for n_max. */
struct layout layout_begin(const struct layout *was, size_t n_max,
			   struct arena *arena);
/* Links the columns of `next` where only names are known. A new name is
 * SHAPE_UNKNOWN if a known one has disappeared. */
void layout_link_names(const struct layout *was, struct layout *next);
/* Completes `next`, whose columns are linked, as the successor of `was`. */
void layout_succeed(const struct layout *was, struct layout *next,
		    struct arena *arena);
/* Links a layout without a predecessor to the definition, by name. A field
 * whose name is gone is traced by Side.column_ids, unless schema_id is 0. */
void layout_adopt(struct layout *l, uint64_t schema_id);
/* The definition agrees: forgets the changes and assigns the fields by name. */
void layout_accept(struct layout *l);
/* The table has a successor, whose fields are in another order. Assigns them
 * again, and keeps the changes that are still to be reported. */
void layout_renumber(struct layout *l, struct arena *arena);
/* Does a conversion from c->previous to c either keep each value or fail? */
bool layout_converts_exactly(const struct layout_column *c);
/* Do both have the same columns, apart from their IDs? */
bool layout_is_same(const struct layout *a, const struct layout *b);
/* Does l have the new key that this side of a mirror has yet to report? Until
 * that report, two rows may share the key (Side.has_old_key). */
bool layout_has_awaited_key(const struct layout *l,
			    const struct capture_setup *setup);

/* Catches up with the definition, which may have followed the layout, or may be
 * ahead of it. Returns true if the layout still has to be reported. */
bool layout_review(struct layout *l);
/* ERR_SCHEMA if the columns, judged by their names, do not fit the definition.
 */
int layout_check(const struct layout *l, struct err *e);
/* Reports the shape to the task, and returns ERR_SCHEMA. `catalog` has the
 * table's current columns. */
int layout_report(const struct layout *l, const struct layout *catalog,
		  const struct capture_setup *setup, struct err *e);

/* Sets c->initial. A NULL `text` is SQL NULL. The value stays unknown if the
 * text is not valid for the column's type. */
void layout_set_initial(struct connector_column *c, const char *text,
			struct arena *arena);

/* -- storage (layout_codec.c) ---------------------------------------------- */
void layout_write(const struct layout *l, struct value_buf *buf);
/* Keeps `table` and `dialect` of l. Returns false if b is corrupt. */
bool layout_read(struct layout *l, struct bytes b, struct arena *arena);
/* Was this stored layout written for a table of that name? */
bool layout_is_of(struct bytes b, const char *table);
/* The length of the part before the columns, which changes more often. */
size_t layout_head_len(struct bytes b);
/* Identifies the columns and the version. Never 0. */
uint64_t layout_digest(const struct layout *l);

#endif
