/* Capture: what the handle of interface/capture.h holds, shared by its files.
 *
 *   capture.c        open, confirm, figures, close
 *   capture_start.c  where to begin, and may we
 *   capture_txn.c    messages of the stream to transactions of the writer
 *   capture_resync.c  where to continue after a lost position
 *   load.c           reads for initial loads and key look-ups
 *   capture_relation.c, capture_catalog.c  the columns at each position
 *   capture_altered.c  an ALTER that no change tells of
 *   capture_gone.c     a table that was renamed or dropped
 *   capture_spans.c  a load whose rows targets read from the source
 *   capture_check.c  periodic checks of the slot and the catalog
 *   capture_standby.c  the slot, which may be on a standby
 *   capture_message.c  logical decoding messages
 *   capture_poll.c   the loop over stream, load and clock
 *
 * One thread, save pg_capture_interrupt. */
#ifndef CONNECTORS_POSTGRES_CAPTURE_H
#define CONNECTORS_POSTGRES_CAPTURE_H

#include "connectors/common/stream/resync.h"
#include "connectors/postgres/altered.h"
#include "connectors/postgres/capture_spans.h"
#include "connectors/postgres/capture_standby.h"
#include "connectors/postgres/load.h"
#include "connectors/postgres/moved.h"
#include "connectors/postgres/position.h"
#include "connectors/postgres/relation.h"
#include "connectors/postgres/stream.h"

enum {
	/* What the source keeps for us. */
	CAPTURE_LOOK_MS = 5000,
};

/* Which deferred query of the periodic check is running. */
enum capture_check {
	CHECK_NONE,
	CHECK_VERSION,
	CHECK_PUBLICATION,
	CHECK_ALTERED
};

/* The catalog's version, which is read after the server has written WAL. */
struct capture_version {
	bool is_wanted;
	bool is_due_again;   /* although the stream has not advanced */
	bool is_unannounced; /* it has changed, and the task does not know */
	uint64_t digest;     /* 0: not read yet */
	uint64_t lsn;        /* passed_lsn when it was last asked for */
	int64_t next_ms;     /* it is not asked for earlier */
};

/* The source transaction that the stream is in. */
struct capture_txn {
	uint32_t echoed_tables; /* a bit for each table ID, modulo 32 */
	bool is_open;
	bool is_given; /* some of it stands in the writer or was given */
	bool is_echo;
	bool has_message; /* a logical decoding message */
	bool is_repeated; /* it lies between the anchor and the position */
	uint64_t final_lsn, xid;
	uint64_t row_lsn; /* of the message at hand */
	uint32_t own_xid; /* as the stream tells it */
	int64_t stamp_us;
	uint64_t n_rows, n_skip; /* row messages seen; already given before */
	uint32_t echo_task;
	uint64_t echo_index;
};

struct capture_handle {
	struct capture_setup setup;
	struct options options;
	struct wait_bell bell;
	struct session side; /* everything that is not the stream */
	struct capture_standby standby;
	struct heartbeat_query *heartbeat; /* or NULL */
	struct {
		/* Packed; of the open transaction, until it ends or is cut. */
		struct value_buf pending;
		uint64_t last_lsn;  /* of those */
		size_t batch_bytes; /* handed over since the last position */
	} messages;
	struct stream stream;
	bool is_streaming;
	struct schema_table *schemas;  /* one a table, in schema_arena */
	struct altered_table *altered; /* likewise, as of then */
	uint64_t altered_sum;          /* 0: they were not looked at since */
	struct tracker tracker;
	uint64_t system_id;  /* of the server that answers */
	int64_t observed_ms; /* since then the tracker waits for the stream */
	/* A table heals since the start: the next one begins it, once the log
	 * knows. */
	bool is_heal_due;
	struct arena schema_arena;
	struct relation_set relations;
	struct relation_spec spec;
	uint32_t described_oid; /* by the last message; 0 after a change */
	struct load load;
	struct spans spans;
	struct loader loader;
	struct arena arena;      /* of one message */
	struct arena look_arena; /* of a look at the publication */

	struct position at;  /* behind what was given */
	size_t n_described;  /* tables that describe_declared has checked */
	uint64_t given_lsn;  /* of the last position that was given */
	uint64_t passed_lsn; /* how far the stream has come */
	/* capture.catch_up: where the WAL ended, and when that was read. */
	uint64_t catch_up_lsn;
	int64_t catch_up_ms;
	/* The stream began in front of the anchor of our position: what comes
	 * was given, until the anchor has come. */
	bool is_anchor_due;
	/* What the server sent last had been committed so long before, both by
	 * its clock. */
	int64_t late_us;
	int64_t started_ms, given_ms, asked_ms, heard_ms;
	/* When the last periodic check began. 0: the next poll completes a new
	 * one before it reads on. */
	int64_t looked_ms;
	enum capture_check check;
	/* What the last check that read the catalog began with. 0: the next one
	 * must read it. */
	uint64_t check_stamp;
	struct capture_version version;
	struct capture_txn txn;
	struct moved moved;
	struct value_buf mark; /* of the echo at hand: proto/omitted.h */
	struct value_buf skipped_checkpoints;
	/* Ids of transactions since the last position, for pg_apply_learn. */
	struct value_buf writers;
	/* If a table has references or an old key: the IDs of the
	 * transactions of the last poll, as varints. */
	struct value_buf polled;
	bool needs_visibility;
	bool has_two_way; /* somebody listens */
	struct capture_figures figures;
};

int pg_capture_open(const struct capture_setup *setup,
		    struct capture_handle **out, struct err *e);
int pg_capture_start(struct capture_handle *h, struct bytes position,
		     struct err *e);
int pg_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		    struct change_writer *w, struct value_buf *position,
		    struct err *e);
int pg_capture_confirm(struct capture_handle *h, struct bytes position,
		       struct err *e);
int pg_capture_is_visible(struct capture_handle *h, struct err *e);
int pg_capture_catch_up(struct capture_handle *h, bool is_new, struct err *e);
int pg_capture_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e);
struct bytes pg_capture_skipped_checkpoints(struct capture_handle *h);
int pg_capture_leave_gap(struct capture_handle *h, struct bytes position,
			 struct value_buf *out, bool *is_rewound,
			 struct err *e);
int pg_capture_leave_tail(struct capture_handle *h, struct bytes position,
			  struct capture_past *past, struct value_buf *out,
			  struct err *e);
size_t pg_capture_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max);
int pg_capture_probe(struct capture_handle *h,
		     const struct capture_probe *probe, struct err *e);
int pg_capture_arrived(struct capture_handle *h, struct bytes position,
		       struct err *e);
void pg_capture_withdraw(struct capture_handle *h, uint32_t table_id);
enum span_state pg_capture_span(struct bytes position, uint32_t table_id,
				struct bytes span);
bool pg_capture_owes(struct bytes position, uint32_t table_id, uint32_t load);
bool pg_capture_has_loaded(struct bytes position, uint32_t table_id);
void pg_capture_figures(struct capture_handle *h, struct capture_figures *out);
void pg_capture_interrupt(struct capture_handle *h);
void pg_capture_close(struct capture_handle *h);
/* Starts running heartbeat_query, once its writes are sure to be captured. */
int pg_capture_start_heartbeat(struct capture_handle *h, struct err *e);

/* -- between its files ----------------------------------------------------- */
/* A frame of the stream into the writer. 1: taken; 0: there is no room for it,
 * it is held for the next poll. */
int pg_capture_take(struct capture_handle *h,
		    const struct pgoutput_frame *frame,
		    const struct load_room *room, struct err *e);
/* False: the batch has no room for this logical decoding message. */
bool pg_capture_add_message(struct capture_handle *h,
			    const struct pgoutput_message *m);
/* Adds the pending messages to the batch, whose position must cover them. */
void pg_capture_flush_messages(struct capture_handle *h);
/* A session for everything that is not the stream, opened when it is not. */
int pg_capture_side(struct capture_handle *h, struct err *e);
/* The tables as they are now, into h->schemas. at: where the stream stood.
 * ERR_SCHEMA. */
int pg_capture_schemas(struct capture_handle *h, struct position *at,
		       struct err *e);
/* The catalog lacks table i. Returns 0 if it is now marked as dropped, and its
 * last changes come first. Otherwise ERR_SCHEMA, which may report a rename. */
int pg_capture_gone(struct capture_handle *h, size_t i,
		    const struct position_table *was, struct err *e);
/* Fails for a dropped table that has no change left in the stream. */
int pg_capture_report_drained(struct capture_handle *h, struct err *e);
/* Fails for any dropped table. */
int pg_capture_report_dropped(struct capture_handle *h, struct err *e);
/* ERR_SCHEMA reports that a table has taken the name of a renamed one. */
int pg_capture_check_vacated(struct capture_handle *h, struct err *e);
/* Table i is not the one that was published. 1: it did not bring the rows
 * along, so the other sides must win. */
int pg_capture_is_recreated(struct capture_handle *h, size_t i,
			    struct position_table *was, struct err *e);
enum copy_order pg_capture_place_batch(const struct capture_healing *table,
				       struct bytes writers);
/* At a start: paused tables that were dropped, for which the others win. */
int pg_capture_note_dropped(struct capture_handle *h, struct err *e);
/* Open the replication connection; says who the server is. */
int pg_capture_stream(struct capture_handle *h, const struct position *at,
		      struct stream_identity *now, struct err *e);
/* ERR_REFUSED: the server is on an older timeline than the position, and still
 * has the slot. The stream must be closed. */
int pg_capture_refuse_former_primary(struct capture_handle *h,
				     const struct position *at, struct err *e);
/* As pg_gap_look, of our position. */
int pg_capture_look_gap(struct capture_handle *h, const struct position *at,
			const struct stream_identity *now, struct err *e);
/* The stream has started. Measures the server's clock, and postpones the first
 * periodic check, most of which the start has just done. */
void pg_capture_begin_checks(struct capture_handle *h);
/* Starts or continues the periodic check, and fails as the next two do. */
int pg_capture_check(struct capture_handle *h, struct err *e);
/* True: pg_capture_check would ask for the catalog's version now. */
bool pg_capture_is_version_due(const struct capture_handle *h);
/* Is everything still published? 0 or ERR_GAP. members: the result of
 * pg_publication_defer(), or NULL if that failed, which is no gap. */
int pg_capture_look_published(struct capture_handle *h, const PGresult *members,
			      struct err *e);
/* Does every row still have the values that were captured? ERR_BUSY: the next
 * start reports it; ERR_SCHEMA: it waits for the other sides. summed: the
 * result of pg_capture_defer_altered(), or NULL. */
int pg_capture_look_altered(struct capture_handle *h, const PGresult *summed,
			    struct err *e);
int pg_capture_defer_altered(struct capture_handle *h, struct err *e);
/* At a start, behind the schemas: the tables of the catalog, into h->altered.
 * ERR_SCHEMA: a column is another one than that of the position. */
int pg_capture_read_altered(struct capture_handle *h, struct err *e);
/* Returns 1 if a table was replaced or rewritten since that position. */
int pg_capture_has_new_files(struct capture_handle *h, const struct position *p,
			     struct err *e);
/* Reads the end of the WAL, including commits that are not flushed yet. */
int pg_capture_read_lsn(struct capture_handle *h, uint64_t *out, struct err *e);
/* Opens the tracker, with h->schemas and h->altered as the catalog. */
int pg_capture_track(struct capture_handle *h, struct err *e);
/* Gives the tracker the current catalog of table i. *out lives in h->arena. */
int pg_capture_observe(struct capture_handle *h, size_t i,
		       struct altered_table **out, struct err *e);
/* Marks the bidirectional tables for resynchronization that the catalog shows
 * as rewritten, although the stream has yet to get there. */
int pg_capture_find_rewrites(struct capture_handle *h, struct err *e);
/* Every transaction that commits before this LSN has been read. */
void pg_capture_pass(struct capture_handle *h, uint64_t lsn);
/* As tracker_advance. */
void pg_capture_advance(struct capture_handle *h, size_t i,
			struct layout *next);
/* Call it for each Relation message. It resynchronizes a one-way table if the
 * next change is from one of its partitions that has gone since. */
void pg_capture_check_partition(struct capture_handle *h, uint32_t oid);
/* For layout_relation.id. */
uint64_t pg_capture_relation_id(const struct capture_handle *h, uint32_t oid);
/* Updates the layouts of the relation's tables, and matches it. 1: done; 0: the
 * catalog does not show the transaction at hand yet. */
int pg_capture_follow_relation(struct capture_handle *h, struct relation *r,
			       struct err *e);
/* Does so again if a row filter would see an unknown enum label in the row.
 * ALTER TYPE causes no Relation message. Returns the same. */
int pg_capture_follow_labels(struct capture_handle *h, struct relation *r,
			     const struct pgoutput_message *m, struct err *e);
/* 1: rows of table i can be read; 0: the stream has to catch up first. */
int pg_capture_may_read(struct capture_handle *h, size_t i, struct err *e);
/* Returns rc, or 0 if the read failed because of an ALTER that the stream has
 * yet to reach. */
int pg_capture_excuse_read(struct capture_handle *h, const struct fetch *f,
			   int rc);
/* Those whose rows may have other values than were told heal. */
void pg_capture_heal_altered(struct capture_handle *h);
/* Values of table i were passed over in the stream. */
void pg_capture_heal_one(struct capture_handle *h, size_t i);
/* Returns the ERR_BUSY after which the next start begins to resynchronize. */
int pg_capture_restart_to_heal(struct err *e);
/* What the position remembers of table i. */
struct position_shape pg_capture_shape(const struct capture_handle *h,
				       size_t i);
/* Rows wait for the stream, since then: ask the server how far it is, and make
 * it write after a while. */
void pg_capture_push(struct capture_handle *h, int64_t *since_ms);
/* Which server answers now, as seen from the position; no stream stays. */
int pg_capture_identify(struct capture_handle *h, struct position *p,
			struct stream_identity *now, struct err *e);

#endif
