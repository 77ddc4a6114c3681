/* Writes documents with bulk requests and external versions.
 *
 * The version of a write is the task's base plus its position in the log,
 * modulo a long period, so the server ignores a write that is repeated or that
 * comes from a previous owner. A conflict with a higher version must never hide
 * a lost write:
 *
 * - A previous attempt can have written only entries up to state.pending. While
 *   those are repeated, a conflict with a version from that range is skipped,
 *   but stays *unconfirmed* until the later write is repeated too. If one is
 *   left at the end of the range, the tables are resynchronized.
 * - Any other conflict is with another writer's version. The base is raised
 *   above it, which also proves ownership, and the write is sent again.
 *
 * One thread. */
#ifndef CONNECTORS_SEARCH_BULK_H
#define CONNECTORS_SEARCH_BULK_H

#include "base/map.h"
#include "connectors/interface/apply_row.h"
#include "connectors/search/index.h"
#include "connectors/search/state.h"

/* A table of the apply task. */
struct search_target {
	struct search_table table;
	struct search_index index;
	/* Set while the index cannot get the table's fields. Rows are then
	 * rejected, so that the other tables continue. */
	struct err rejection;
	bool is_ready;   /* the index has its fields and its alias */
	bool is_guarded; /* the current request cannot create the index */
};

enum search_write_state {
	SEARCH_WRITE_DUE,
	/* A later write replaces the document, unless that one is rejected. */
	SEARCH_WRITE_DEFERRED,
	SEARCH_WRITE_DONE, /* or replaced by a later write that is done */
	SEARCH_WRITE_REJECTED,
	SEARCH_WRITE__N
};

/* Replaces or deletes one document. */
struct search_write {
	struct search_target *target;
	const struct apply_row *row;
	struct bytes id;     /* as a JSON string */
	struct bytes source; /* empty for a delete */
	enum search_write_state state;
	const char *why;               /* of a rejection */
	struct search_write *previous; /* of the same document; may be NULL */
};

struct search_bulk {
	struct search_state *state; /* borrowed, and so is its client */
	const struct meter_board *meters;
	size_t n_max, bytes_max; /* of one request, as configured */
	size_t n_now, bytes_now; /* after back-pressure */
	uint64_t repeated_index; /* state.pending when it was acquired */
	struct map *unconfirmed; /* document to the version that confirms it */
	struct value_buf body, scratch;
};

/* The state must have been acquired. */
void search_bulk_init(struct search_bulk *b, struct search_state *state,
		      const struct connector_target *t);
void search_bulk_clear(struct search_bulk *b); /* accepts a zeroed one */

uint64_t search_bulk_version(const struct search_bulk *b,
			     const struct apply_row *row);
/* May an earlier attempt have written this row, or later ones? */
bool search_bulk_is_repeat(const struct search_bulk *b,
			   const struct apply_row *row);
/* A repeated write cannot be sent. It is unconfirmed until a later one is done.
 */
void search_bulk_skip(struct search_bulk *b, const struct search_write *w);
/* Identifies a document among those of all tables, until the next call. */
struct bytes search_bulk_key(struct search_bulk *b,
			     const struct search_target *target,
			     struct bytes id);

/* Must precede the writes of the log entries up to to_index. */
int search_bulk_begin(struct search_bulk *b, uint64_t to_index, struct err *e);
/* On success each write is done or rejected. Reasons are put into the arena. */
int search_bulk_write(struct search_bulk *b, struct search_write *writes,
		      size_t n, struct arena *arena, struct err *e);
/* Advances the checkpoint, which the next update of the state stores. */
int search_bulk_end(struct search_bulk *b, uint64_t to_index, struct err *e);

#endif
