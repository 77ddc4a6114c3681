/* Capture of a SQLite file: what its parts share. triggers.h says how changes
 * get into the change table.
 *
 * A poll reads in ONE read transaction what was recorded behind the position
 * and, when nothing more is recorded, a chunk of a table that is being loaded:
 * a chunk row is exactly as of the records before it, so no later change can be
 * overtaken by it.
 *
 * Transactions: what became visible between two polls is whole commits, in
 * their order, because there is one writer. SQL has no transaction number, so
 * they make one group, unless a boundary is certain: an apply of ours lies
 * between, or total_changes() shows another connection. Groups merge
 * transactions and never split them; only a group of more than
 * CAPTURE_GROUP_BYTES (a backlog, as a rule) is cut between two statements, for
 * one without end would stop the sync for good.
 *
 * Before changes are handed over, the file is synced: a power cut at a writer
 * that does not sync (synchronous=NORMAL or OFF) cannot take back what was
 * passed on. Should a history be another one all the same (a backup was
 * restored), the time of the last record tells: ERR_GAP.
 *
 * Behind a gap the tables heal (gap.c): rows that are asked for are looked up
 * in the same read transaction as the records before them (load.c). */
#ifndef CONNECTORS_SQLITE_CAPTURE_H
#define CONNECTORS_SQLITE_CAPTURE_H

#include "connectors/common/stream/loader.h"
#include "connectors/sqlite/captured.h"
#include "connectors/sqlite/keyless.h"
#include "connectors/sqlite/position.h"
#include "connectors/sqlite/triggers.h"
#include "connectors/sqlite/wake.h"
#include "proto/limits.h"

#define CAPTURE_GROUP_BYTES LIMIT_TRANSACTION_BYTES

/* How often others have altered the schema, beyond what they created. */
struct remade {
	int64_t n, now; /* when all tables were looked at; at this look */
	/* The summaries of objects.h at those two times. */
	struct value_buf objects, objects_now;
	int64_t retry_us; /* of sqlite_remade_flush */
	bool is_kept;     /* the file has n and its summary */
	bool is_due;      /* so often since that a column may be another one */
};

struct capture_handle {
	struct db db;
	struct triggers triggers;
	struct connector_target target;
	struct bookkeeping_capture record;
	uint64_t epoch;
	struct captured *tables;
	size_t n_tables, n_fields_max;
	struct capture_setup setup; /* of the caller: who is paused */
	size_t n_before_max; /* of tables that tell what their rows were */
	struct arena arena;  /* tables */
	struct arena row;    /* one row at a time */
	struct value *values, *before;

	struct position at;   /* what the last poll gave */
	struct position next; /* what the one under way will give */
	bool is_started;
	bool must_tell;  /* a position that nobody knows yet */
	bool is_renewed; /* triggers were replaced: look again */

	sqlite3_stmt *head, *version, *changes;
	struct loader loader;
	sqlite3_stmt *chunk;  /* while the driver reads it */
	size_t bad_key_row;   /* its row with an unreadable key, from 1; or 0 */
	struct value_buf key; /* of the row in `values` */
	/* The queue of look-ups, and its head as of `at` and `next`. */
	struct value_buf lookups;
	size_t lookup_at, lookup_next;

	int64_t schema_version; /* verified; -1: none */
	struct remade remade;
	/* A table is gone or another one: since when, and since when the
	 * file rests. 0: none is. */
	int64_t torn_us, rest_us, torn_version;
	int64_t last_seq; /* in the file */
	int64_t confirmed, confirmed_at, purged, purge_us;
	/* What was confirmed two looks ago, one look ago, and the next look. */
	int64_t settled, settling, settle_us;
	struct wake wake;
	struct sqlite_keyless keyless;
	int64_t caught_up_us; /* the last look that left nothing to read */
	bool is_two_way;      /* some table is */
};

/* By table id; NULL: it is not captured (any more). */
struct captured *sqlite_capture_table(struct capture_handle *h,
				      uint32_t table_id);
/* A row into h->values. */
void sqlite_capture_values(struct capture_handle *h, const struct captured *t,
			   sqlite3_stmt *row,
			   const struct captured_image *image);

/* Read records behind h->next up to h->last_seq, about bytes_max of them. 1:
 * there is more; 0: that was all. */
int sqlite_changes_read(struct capture_handle *h, size_t bytes_max,
			struct change_writer *w, struct err *e);
extern const struct load_source sqlite_load_source;
/* Emits one chunk of the first table that needs a load, if there is one. */
int sqlite_load_read(struct capture_handle *h, size_t bytes_max,
		     struct change_writer *w, struct err *e);
/* Look the table up and install its triggers where there are none. Within a
 * write transaction. If it renews them, *n_altered grows by t->n_altered. */
int sqlite_verify_open(struct capture_handle *h, struct captured *t,
		       int64_t *n_altered, struct err *e);
/* Returns 1 if the table was dropped, and has records after h->at. */
int sqlite_verify_has_records(struct capture_handle *h,
			      const struct captured *t, struct err *e);
/* Install those that were lost. */
int sqlite_verify_repair(struct capture_handle *h, struct captured *t,
			 struct err *e);
/* Is every table still what it was when it was opened? ERR_GAP: writes were
 * missed; ERR_SCHEMA: it is another one, or has news that it stops at. */
int sqlite_verify_all(struct capture_handle *h, struct err *e);
/* A column that was dropped and made again, and its values with it: remade.c.
 * struct remade as of now. */
int sqlite_remade_count(struct capture_handle *h, int64_t *out, struct err *e);
/* n: before we changed anything ourselves. */
int sqlite_remade_open(struct capture_handle *h, int64_t n, struct err *e);
/* Reads the summary for sqlite_remade_accept. */
int sqlite_remade_summarize(struct capture_handle *h, struct err *e);
/* All tables were looked at, with this count and the summary last read. */
void sqlite_remade_accept(struct capture_handle *h, int64_t n);
/* Note in the file what was looked at. Within a write transaction. */
int sqlite_remade_store(struct capture_handle *h, struct err *e);
/* The same in its own transaction, if the file is free. Otherwise a later call
 * or purge does it. */
void sqlite_remade_flush(struct capture_handle *h);
/* Raises the file's count by n statements that are known to be harmless. It
 * must commit with them, or the next opening takes them for a migration. */
int sqlite_remade_discount(struct capture_handle *h, int64_t n, struct err *e);
/* The ERR_GAP of a table that may have such a column. */
int sqlite_remade_fail(const struct captured *t, struct err *e);
/* May this table have such a column? */
int sqlite_remade_look(struct capture_handle *h, const struct captured *t,
		       const struct table *table, bool *is, struct err *e);
/* ERR_GAP: some may; they are lost. */
int sqlite_remade_find(struct capture_handle *h, struct arena *arena,
		       struct err *e);
/* How a table heals that was made anew, or not watched: HEALING or RESTORING.
 */
enum position_resync sqlite_start_heal_of(struct capture_handle *h,
					  const struct captured *t);
/* Is the file one in which we can go on from this position? ERR_GAP; *is_older:
 * it is another one, or an earlier state of it. */
int sqlite_start_check(struct capture_handle *h, const struct position *p,
		       bool *is_older, struct err *e);
/* Behind the last record of this time or before, else behind the first one;
 * INT64_MAX: where the file stands now. No tables; p is empty. */
int sqlite_start_behind(struct capture_handle *h, int64_t time,
			struct position *p, struct err *e);
/* Is the record there, with this time? */
int sqlite_start_has(struct capture_handle *h, int64_t seq, int64_t at,
		     bool *has, struct err *e);
/* Answers as many queued look-ups as fit, and advances h->lookup_next. */
int sqlite_lookup_read(struct capture_handle *h, size_t bytes_max,
		       struct change_writer *w, struct err *e);
bool sqlite_lookup_is_due(const struct capture_handle *h);
void sqlite_lookup_clear(struct capture_handle *h);
/* Checkpoints of ours, as echoes. */
int sqlite_gap_echoes(struct capture_handle *h, struct change_writer *w,
		      struct err *e);
/* Forget records before h->confirmed, some of them. */
int sqlite_purge_some(struct capture_handle *h, struct err *e);

/* Tables whose key has changed continue under their new IDs. */
void sqlite_start_successors(struct capture_handle *h, struct position *p);
bool sqlite_start_may_heal(const struct capture_handle *h,
			   const struct captured *t);

/* The functions of struct connector. */
int sqlite_capture_open(const struct capture_setup *setup,
			struct capture_handle **out, struct err *e);
int sqlite_capture_start(struct capture_handle *h, struct bytes position,
			 struct err *e);
int sqlite_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
			struct change_writer *w, struct value_buf *position,
			struct err *e);
int sqlite_gap_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e);
int sqlite_gap_leave(struct capture_handle *h, struct bytes position,
		     struct value_buf *out, bool *is_rewound, struct err *e);
size_t sqlite_gap_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max);
bool sqlite_gap_owes(struct bytes position, uint32_t table_id, uint32_t load);
bool sqlite_gap_has_loaded(struct bytes position, uint32_t table_id);
int sqlite_lookup_add(struct capture_handle *h,
		      const struct capture_probe *probe, struct err *e);
int sqlite_capture_confirm(struct capture_handle *h, struct bytes position,
			   struct err *e);
void sqlite_capture_figures(struct capture_handle *h,
			    struct capture_figures *out);
void sqlite_capture_interrupt(struct capture_handle *h);
void sqlite_capture_close(struct capture_handle *h);

#endif
