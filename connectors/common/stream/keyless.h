/* The load of a table without a key (proto/keyless.h), for sources with a
 * stream of changes.
 *
 * Its changes are not idempotent, so all rows are read from one snapshot, and
 * the connector says of each source transaction whether that snapshot has it:
 *
 *   before there is a snapshot     changes are dropped
 *   the snapshot has the change    dropped
 *   it has not, an insert          emitted at once
 *   it has not, update or delete   deferred: its row may not be loaded yet
 *
 * The load ends when all rows and deferred changes are emitted and the stream
 * has passed the snapshot. Until then the position says POSITION_LOADING, and a
 * capture that starts there begins the load again. Other tables keep flowing.
 *
 * Zeroed, no load is under way. One thread. */
#ifndef CONNECTORS_COMMON_STREAM_KEYLESS_H
#define CONNECTORS_COMMON_STREAM_KEYLESS_H

#include "connectors/common/stream/load.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/read.h"
#include "proto/change.h"

struct keyless_queue {
	struct arena arena;
	struct keyless_item *list;
	size_t n, cap, next;
};

/* An open reader whose session holds the snapshot, with its functions. */
struct keyless_snapshot {
	struct reader_handle *reader;
	int (*next)(struct reader_handle *h, size_t max,
		    const struct reader_sink *sink, struct err *e);
	void (*close)(struct reader_handle *h);
};

struct keyless_load {
	const struct connector_table *table; /* NULL: none is under way */
	struct keyless_snapshot snapshot;    /* no reader: all rows are read */
	struct keyless_queue rows, deferred;
	bool has_begun; /* its TRUNCATE is emitted */
	uint64_t n_emitted, n_filtered;
};

/* Takes the reader. keyless_load_step must follow before the stream goes on. */
void keyless_load_begin(struct keyless_load *l, const struct connector_table *t,
			const struct keyless_snapshot *snapshot);
/* Abandons the load that is under way, if any. */
void keyless_load_clear(struct keyless_load *l);

/* Is it a table without a key whose load is due or under way? Its changes then
 * go through keyless_load_add in place of change_add. */
bool keyless_load_is_due(const struct position_tables *p,
			 const struct capture_setup *setup, uint32_t table_id);
/* ERR_LIMIT: too many changes are deferred. */
int keyless_load_add(struct keyless_load *l, struct change_writer *w,
		     const struct change_row *row, bool is_in_snapshot,
		     struct err *e);

struct keyless_step {
	const struct load_room *room;
	struct position_table *at;
	struct load_count *count;
	struct origin_place origin; /* of the rows: load_place */
	bool is_passed;             /* the stream has all of the snapshot */
};
/* Between two source transactions: emits what fits. 1: the position has moved;
 * 0: it waits for the stream. The load is cleared at its end, and after an
 * error. */
int keyless_load_step(struct keyless_load *l, const struct keyless_step *step,
		      struct err *e);

/* capture.probe of a table without a key. Rows cannot be looked up, so any key
 * has the table loaded again; ERR_BUSY until that is done. */
int keyless_load_probe(struct position_tables *p,
		       const struct capture_probe *probe, struct err *e);

#endif
