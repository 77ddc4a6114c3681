/* Tracker: the layouts of a capture's tables, as the stream advances.
 *
 * The connector derives each layout from the previous one and from the stream.
 * The catalog describes a later moment, so it counts only once the stream has
 * passed the place at which it was read. A place is an LSN or a binlog offset.
 *
 * A table without a stored layout starts with the catalog's. That layout is
 * provisional until the stream gets there, and rows are matched by name
 * meanwhile. Below LEVEL_COMPLETE_LOG, every start is of this kind.
 *
 * A dropped table is reported only when the stream has passed the place at
 * which it was found missing. Until then, its layout decodes its last changes.
 *
 * Tables are named by their index in the setup. Owned by one thread. */
#ifndef CONNECTORS_COMMON_STREAM_TRACKER_H
#define CONNECTORS_COMMON_STREAM_TRACKER_H

#include "connectors/common/stream/layout.h"
#include "connectors/common/stream/position.h"

struct tracked_table {
	struct layout layout, catalog;
	struct arena layout_arena, catalog_arena;
	uint64_t provisional_until; /* a place; 0: it is not provisional */
	uint64_t catalog_place;     /* where it was read; 0: it was applied */
	uint64_t missing_at;        /* a place after its drop; 0: it exists */
	bool is_catalog_due;        /* it differs from the layout */
	bool is_restored;           /* the position had its layout */
	bool is_written;            /* tracker_confirm was called for it */
	bool is_pending; /* the definition has to follow the layout */
};

struct tracker {
	const struct capture_setup *setup;
	struct position_tables *position;
	struct tracked_table *tables;
	size_t n;
	uint64_t first_due; /* no table waits for an earlier place */
	size_t n_missing;
	bool may_be_pending;
	/* A stored layout has changed. The connector clears this when it has
	 * returned the position. */
	bool is_moved;
};

/* Reads the stored layouts, before the position is aligned with the setup. The
 * arguments stay borrowed. t is zeroed or was open. ERR_CORRUPT. */
int tracker_open(struct tracker *t, const struct capture_setup *setup,
		 const struct layout_dialect *dialect,
		 struct position_tables *position, struct err *e);
void tracker_close(struct tracker *t);
/* Stores all layouts, once the position has its tables. */
void tracker_store(struct tracker *t);

/* Copies the table's columns as the catalog had them before `place`. There are
 * none if the table does not exist. */
void tracker_observe(struct tracker *t, size_t i, const struct layout *catalog,
		     uint64_t place);
/* The catalog was still as observed at this horizon. If the layout agrees with
 * it, the next position has that horizon. */
void tracker_confirm(struct tracker *t, size_t i, uint64_t horizon);
/* The stream has passed `place`. Returns true with a table whose catalog now
 * applies; call it until it returns false. */
bool tracker_next_due(struct tracker *t, uint64_t place, size_t *i);
/* Does anything depend on the stream reaching such a place? */
bool tracker_is_waiting(const struct tracker *t);
/* Returns the successor of the table's layout that has the catalog's columns,
 * linked by name. */
struct layout tracker_from_catalog(const struct tracker *t, size_t i,
				   struct arena *arena);
/* Replaces the table's layout with a copy of its linked successor. */
void tracker_advance(struct tracker *t, size_t i, struct layout *next);

/* The catalog lacked the table before `place`. With 0, it exists again. */
void tracker_set_missing(struct tracker *t, size_t i, uint64_t place);
/* Finds a missing table that has no change after `place`. */
bool tracker_find_drained(const struct tracker *t, uint64_t place, size_t *i);

/* Does the table's next change have to wait for the definition? */
static inline bool tracker_is_blocked(const struct tracker *t, size_t i)
{
	return t->tables[i].is_pending && !t->tables[i].provisional_until;
}
/* Would a read of the table see other columns than the definition has? */
bool tracker_is_behind(const struct tracker *t, size_t i);
/* Finds a table that stops the capture even if none of its changes follows. */
bool tracker_find_stop(struct tracker *t, size_t *i);
/* Returns the ERR_SCHEMA of a pending table, and reports its shape. */
int tracker_stop(const struct tracker *t, size_t i, struct err *e);

/* In tracker_match.places: the row has no value for the field, or NULL. */
enum { TRACKER_ABSENT = UINT16_MAX, TRACKER_NULL = UINT16_MAX - 1 };

struct tracker_match {
	uint16_t *places; /* the caller's: the row's column for each field */
	uint32_t n_told;  /* the fields from here on are absent */
	bool has_hole;    /* so is an earlier one */
	/* Under a provisional layout, the row has a column that the definition
	 * lacks. The catalog still has it, or no longer does. has_lost is also
	 * set while the table's key is dropped, when two rows can pass for one.
	 */
	bool has_added, has_lost;
};
/* Matches the columns of a row, given by their names, with the fields. */
void tracker_match(const struct tracker *t, size_t i, const char *const *names,
		   size_t n, struct tracker_match *out);

#endif
