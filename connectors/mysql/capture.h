/* Capture: what the handle of interface/capture.h holds, shared by its files.
 *
 *   capture.c        open, confirm, figures, close
 *   capture_start.c  the tables, and how it begins
 *   capture_place.c  where: is it the history that we know?
 *   capture_source.c likewise, of MySQL
 *   capture_missed.c changes that the binlog does not tell
 *   capture_overwritten.c  what our own writes replace meanwhile
 *   capture_cascade.c  what foreign keys do meanwhile
 *   capture_altered.c  the columns of the tables at each position
 *   capture_ddl.c    schema changes, for targets that publish them
 *   capture_gone.c   a table that went, and is perhaps back
 *   capture_txn.c    events of the stream to transactions of the writer
 *   capture_query.c  those that are texts: statements, DDL, ends
 *   capture_xa.c     transactions in two phases
 *   capture_keyless.c  the load of a table without a key
 *   capture_poll.c   the loop over stream, load and clock
 *   capture_resync.c  continuing after a lost position, and ending a resync
 *   load.c           reads for initial loads and key look-ups
 *   load_standby.c   those of them that go to a replica
 *
 * One thread, save my_capture_interrupt. */
#ifndef CONNECTORS_MYSQL_CAPTURE_H
#define CONNECTORS_MYSQL_CAPTURE_H

#include "base/map.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/stream/resync.h"
#include "connectors/mysql/load.h"
#include "connectors/mysql/prepared.h"
#include "connectors/mysql/statement.h"
#include "connectors/mysql/stream.h"

/* Ends the message about a binlog that cannot be parsed. */
#define MY_ADVICE_BINLOG                                                      \
	"; check the binlog with mysqlbinlog, and report a bug if it is "     \
	"intact; if it is damaged, purge it once nothing else needs it, and " \
	"Synod resynchronizes the tables"

enum { CAPTURE_GTID_TEXT = 64, CAPTURE_UUID_BYTES = 16 };

/* The source transaction that the stream is in. */
struct capture_txn {
	bool is_open;
	bool is_given; /* some of it stands in the writer or was given */
	bool is_echo;
	bool has_forwarded;    /* rows of the echo, for other syncs */
	bool is_alone;         /* one QUERY is all of it */
	bool is_xa;            /* its rows stand where it was prepared */
	bool is_known;         /* it was read from another server already */
	bool is_tentative;     /* its ALTER has no effect here */
	bool has_lasting_rows; /* of a nontransactional table */
	struct binlog_gtid gtid;
	uint64_t place; /* where it begins, as one number */
	/* Behind its last rows: where they end in the file, or, where the
	 * server does not tell that, what they and those before are long. */
	uint64_t pos;
	int64_t stamp_us;
	bool is_timed; /* the server has told when it was committed */
	/* Of one that was cut: rows up to here were given. */
	uint64_t skip_pos, n_skip;
	uint32_t echo_task;
	uint64_t echo_index;
	/* For targets of events: its GTID as people write it, the session that
	 * made it (MySQL), and its rows so far. */
	char gtid_text[CAPTURE_GTID_TEXT];
	uint32_t thread_id;
	uint64_t n_rows;
};

/* The event that is being taken; rows of it may wait for the next poll. */
struct capture_event {
	bool is_waiting;
	struct binlog_event event;
	const struct table *table;
	struct bytes rows; /* what is left */
	uint64_t n_rows;   /* what was taken */
	uint64_t pos;      /* where it begins in its file */
	struct binlog_cell *before, *after;
};

struct capture_xa {
	struct prepared prepared;
	uint64_t group_pos; /* where the transaction at hand begins */
	bool is_searched;   /* the file that we stand in */
	/* The one whose events are taken instead of the stream's; or NULL. */
	struct prepared_txn *committed;
	struct value_reader rest;
};

/* What has happened to a table since the start. */
struct capture_columns {
	const char *missed; /* why changes of it were, my_missed_*; or NULL */
	int64_t read_ms;    /* when rows of it were, for a load; 0: none */
};

/* Schema changes for targets that publish them. */
struct capture_ddl {
	/* Tables that are still to be described, sorted; in schema_arena. */
	const struct table_name **pending;
	size_t n, next;
	bool is_first;   /* no table had been described before this start */
	bool ends_batch; /* a statement was reported; no change may follow it */
};

struct capture_handle {
	struct capture_setup setup;
	struct my_options options;
	struct wait_bell bell;
	struct my_session side; /* everything that is not the stream */
	struct heartbeat_query *heartbeat; /* or NULL */
	struct stream stream;
	bool is_streaming;
	struct my_schema_table *schemas; /* one a table, in schema_arena */
	struct table_name *names;        /* likewise */
	/* The file that we stood in is another one of that name, though the
	 * GTIDs are the same there: they are but numbers. */
	bool is_other_file;
	uint32_t started_s; /* of the server process, by its clock */
	struct tracker tracker;
	/* The table whose shape is the reason for `stop`; or NULL. */
	const struct connector_table *reshaped;
	struct capture_columns *columns; /* one a table, in schema_arena */
	struct foreign_keys references;  /* between them, likewise */
	int64_t read_ms;                 /* the last columns[].read_ms */
	struct arena schema_arena;
	struct charset_numbers charsets;
	struct table_set tables;
	struct table_spec spec;
	struct load load;
	struct loader loader;
	struct arena event_arena, arena; /* of one event, of one row */

	struct binlog_format format;
	struct capture_event in;
	/* Where the stream is: in which file, behind which event. */
	struct position now;
	struct position at;      /* behind what was given */
	struct position opened;  /* as it was at the start */
	struct binlog_gtid next; /* MySQL: of the transaction that comes */
	uint8_t next_uuid[CAPTURE_UUID_BYTES]; /* likewise */
	int64_t next_us; /* likewise, when it was committed; or 0 */
	/* When the stream was last known to be at the binlog's end, by our
	 * clock: what comes behind was committed later. 0: never. */
	int64_t live_us;
	bool is_news; /* at was changed since it was given */
	int64_t given_ms, looked_ms, heard_ms, begun_ms;
	unsigned n_events; /* since the last look at the bell */
	struct capture_txn txn;
	struct capture_xa xa;
	struct capture_ddl ddl;
	/* Why the stream cannot go on, for when what is before was given; code
	 * 0: it can. */
	struct err stop;
	/* Behind a gap echoes were passed over: how far each checkpoint is, at
	 * a place of the binlog. */
	bool wants_echoes;
	MYSQL_RES *echoes;
	uint64_t echoes_place;
	struct value_buf mark; /* of the echo at hand: proto/omitted.h */
	struct value_buf skipped_checkpoints;
	int64_t echoed_ms; /* when the last echo was read */
	/* Rows that the echo at hand has written so far; NULL: none noted. */
	struct map *written;
	/* The ledger must learn that the other sides win before any row of a
	 * re-created table. */
	bool has_recreated;
	bool has_new_miss; /* a table was marked, and no position says so yet */
	/* A table is resynchronized once the stream has passed this place. */
	uint64_t resynced_place;
	int64_t resynced_ms; /* when that place was read */
	/* Likewise for capture.catch_up. */
	uint64_t catch_up_place;
	int64_t catch_up_ms;
	struct capture_figures figures;
};

int my_capture_open(const struct capture_setup *setup,
		    struct capture_handle **out, struct err *e);
int my_capture_start(struct capture_handle *h, struct bytes position,
		     struct err *e);
int my_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		    struct change_writer *w, struct value_buf *position,
		    struct err *e);
int my_capture_confirm(struct capture_handle *h, struct bytes position,
		       struct err *e);
int my_capture_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e);
struct bytes my_capture_skipped_checkpoints(struct capture_handle *h);
int my_capture_leave_gap(struct capture_handle *h, struct bytes position,
			 struct value_buf *out, bool *is_rewound,
			 struct err *e);
int my_capture_leave_tail(struct capture_handle *h, struct bytes position,
			  struct capture_past *past, struct value_buf *out,
			  struct err *e);
size_t my_capture_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max);
int my_capture_probe(struct capture_handle *h,
		     const struct capture_probe *probe, struct err *e);
int my_capture_catch_up(struct capture_handle *h, bool is_new, struct err *e);
bool my_capture_owes(struct bytes position, uint32_t table_id, uint32_t load);
bool my_capture_has_loaded(struct bytes position, uint32_t table_id);
void my_capture_figures(struct capture_handle *h, struct capture_figures *out);
void my_capture_interrupt(struct capture_handle *h);
void my_capture_close(struct capture_handle *h);
/* Starts running heartbeat_query, once its writes are sure to be captured. */
int my_capture_start_heartbeat(struct capture_handle *h, struct err *e);

/* -- between its files ----------------------------------------------------- */
/* An event of the stream into the writer, or what is left of the one that is
 * held. 1: taken; 0: there is no room for it, it is held. */
int my_capture_take(struct capture_handle *h, struct bytes event,
		    const struct load_room *room, struct err *e);
int my_capture_go_on(struct capture_handle *h, const struct load_room *room,
		     struct err *e);
int my_capture_query(struct capture_handle *h, const struct load_room *room,
		     struct err *e);
/* The event at hand, which is decoded. */
int my_capture_take_event(struct capture_handle *h,
			  const struct load_room *room, struct err *e);
/* At a start: read those that the position says to be prepared. */
int my_capture_xa_start(struct capture_handle *h, struct err *e);
void my_capture_xa_clear(struct capture_handle *h);
/* Before a position is given. */
void my_capture_xa_note(struct capture_handle *h);
/* The transaction that is open is one; and an event of it. */
void my_capture_xa_begin(struct capture_handle *h);
void my_capture_xa_take(struct capture_handle *h, struct bytes bytes,
			struct change_writer *w);
/* XA COMMIT or XA ROLLBACK. */
int my_capture_xa_end(struct capture_handle *h, const struct statement *s,
		      struct err *e);
/* While one is committed, in place of my_capture_take. */
int my_capture_xa_step(struct capture_handle *h, const struct load_room *room,
		       struct err *e);
/* Does a statement mean the table, in a session that uses this database? */
bool my_capture_is_named(const struct table_name *table,
			 const struct statement_name *name,
			 struct bytes database);
/* At a start, once the position has its tables. */
void my_capture_ddl_start(struct capture_handle *h);
/* First in each poll. 1: give the position at once; more is to be described. */
int my_capture_ddl_step(struct capture_handle *h, struct err *e);
/* The statement at hand, which has been accepted; `text` is UTF-8. */
int my_capture_ddl_take(struct capture_handle *h, const struct statement *s,
			struct bytes text, struct err *e);
/* Statements were lost in a gap: the tables are to be described again. */
void my_capture_ddl_miss(struct position_tables *p);
/* Where the event at hand is in the binlog. Borrows from h. */
struct origin_place my_capture_origin(struct capture_handle *h);
/* The transaction at hand is open in the writer, and what is added next stands
 * where the stream does. */
void my_capture_turn(struct capture_handle *h, struct change_writer *w);
/* change_add, of the transaction at hand, unless the load of a table without a
 * key drops or defers the change. */
int my_capture_add(struct capture_handle *h, struct change_writer *w,
		   const struct change_row *row, struct err *e);
/* Implements load_source.open_snapshot. */
int my_capture_open_snapshot(struct capture_handle *h, struct load_read *r,
			     struct keyless_snapshot *out, struct err *e);
/* The transaction that is open ends here. */
void my_capture_commit(struct capture_handle *h, struct change_writer *w);
/* What changes a row of the planned table has to be seen by its load. */
void my_capture_note(struct capture_handle *h, uint32_t table_id,
		     struct bytes key);
/* Where the server is now, into a zeroed position. */
int my_capture_begin_first(struct capture_handle *h, struct position *at,
			   struct err *e);
/* Rows from before the place where the binlog is now may be of a time when the
 * tables had other columns. */
int my_capture_look_at_place(struct capture_handle *h, uint64_t *out,
			     struct err *e);
/* Can it go on there? Where another server took over, the position becomes
 * one of that server. ERR_GAP. */
int my_capture_find_place(struct capture_handle *h, struct position *at,
			  struct err *e);
/* Is it another server than that of the position? */
int my_capture_is_another(struct capture_handle *h, const struct position *at,
			  bool *out, struct err *e);
/* All its tables heal so, unless the others win more as it is. ERR_SCHEMA. */
int my_capture_resync_all(const struct capture_handle *h, struct position *p,
			  enum position_resync how, struct err *e);
/* What the server's history has of each server that wrote: free it with
 * my_gtid_free. */
int my_capture_read_history(struct capture_handle *h, struct gtid_set *out,
			    struct err *e);
/* Is everything before the position in the history of this server, wherever? */
int my_capture_has_history(struct capture_handle *h, const struct position *at,
			   bool *out, struct err *e);
/* Is the place of the position there, with its GTIDs? ERR_GAP: it has others,
 * or is gone. */
int my_capture_check_history(struct capture_handle *h,
			     const struct position *at, struct err *e);
/* MySQL: what has been written, by its GTIDs; nothing where not each
 * transaction has one. */
int my_capture_read_gtids(struct capture_handle *h, struct gtid_set *out,
			  struct err *e);
/* MySQL: is the file there, and as long as where we stand? ERR_GAP. */
int my_capture_check_file(struct capture_handle *h, const struct position *at,
			  struct err *e);
/* And is it the same one? Asks with a stream of its own, of MariaDB, too.
 * ERR_GAP. */
int my_capture_check_head(struct capture_handle *h, const struct position *at,
			  struct err *e);
/* MySQL: our file was purged, and nothing that we had not read: the position
 * becomes the beginning of the oldest. */
bool my_capture_pass_purge(struct capture_handle *h, struct position *at);
/* MySQL: a position without a file gets the one from which on what is behind
 * its GTIDs can be read; some of it may be known. ERR_GAP. */
int my_capture_find_file(struct capture_handle *h, struct position *at,
			 struct err *e);
/* The statement at hand changed rows, and the binlog does not tell which. */
void my_capture_miss(struct capture_handle *h);
/* Likewise, of table i of the setup alone; why: one of these. */
extern const char my_missed_told[], my_missed_altered[], my_missed_moved[],
	my_missed_another[], my_missed_prepared[], my_missed_cascaded[];
void my_capture_miss_one(struct capture_handle *h, size_t i, const char *why);
/* The row at hand belongs to an echo. Reports what it replaced, if its table
 * may hold uncaptured writes; of the checkpoint, the unchanged rows in its
 * mark. is_given: an earlier poll did. 1: done; 0: no room. */
int my_capture_overwritten(struct capture_handle *h,
			   const struct load_room *room, bool is_given,
			   struct err *e);
/* The position is within the transaction at hand, before the row at hand. */
void my_capture_cut(struct capture_handle *h);
/* A row of table i went, or got another key: others may with it. */
void my_capture_cascade(struct capture_handle *h, size_t i);
/* Adds the table's foreign keys to h->references. ERR_SCHEMA: one cascades from
 * a table that is not replicated. */
int my_capture_read_cascades(struct capture_handle *h, size_t i, struct err *e);
/* Table i is to get what the other sides have. */
void my_capture_let_others_win(struct capture_handle *h, size_t i);
/* Others still may, behind a load: tables that heal for that wait for it. */
bool my_capture_may_cascade(const struct capture_handle *h);
/* Table i was dropped or renamed. If a table has its name again, that one is
 * resynchronized. Otherwise returns ERR_SCHEMA, which may report a rename. */
int my_capture_gone(struct capture_handle *h, size_t i, bool is_dropped,
		    struct err *e);
/* Table i does not exist at a start. Returns 0 if its last changes come first,
 * and gives it a schema without columns. Otherwise it fails likewise. */
int my_capture_missing(struct capture_handle *h, size_t i, struct err *e);
/* Sets h->stop for such a table if the binlog turns out to lack its DROP. */
void my_capture_stop_drained(struct capture_handle *h);
/* Another table has taken the name of table i. If that one is empty or was
 * created under this name, the other sides win. */
void my_capture_replace(struct capture_handle *h, size_t i, bool is_created);
/* The statement renames a copy to the name of table i. Records in the position
 * where the binlog has the creation of that copy. */
void my_capture_date_copy(struct capture_handle *h, size_t i,
			  const struct statement *rename,
			  struct bytes database);
enum copy_order my_capture_place_batch(const struct capture_healing *table,
				       struct bytes writers);
/* If Synod has rebuilt table i on this side, and the stream has yet to reach
 * the swap, the events with the table's name are ignored until then. */
int my_capture_find_swap(struct capture_handle *h, size_t i, struct err *e);
/* After a statement: it may have been such a swap. */
void my_capture_pass_swaps(struct capture_handle *h);
/* Checks whether the statement at hand gives a table the name that a renamed
 * one has left. ERR_SCHEMA reports it. */
int my_capture_check_vacated(struct capture_handle *h, struct bytes text,
			     struct err *e);
/* The table as it is, once it is there, at most so much later. ERR_NOTFOUND. */
int my_capture_await(struct capture_handle *h, size_t i, int64_t wait_ms,
		     struct my_schema_table *out, struct err *e);
/* Opens the tracker, with h->schemas as the catalog. */
int my_capture_track(struct capture_handle *h, struct err *e);
/* The statement at hand alters table i. */
int my_capture_alter(struct capture_handle *h, size_t i,
		     const struct statement *s, struct err *e);
/* The statement at hand may have put another table in the place of table i. */
int my_capture_doubt_layout(struct capture_handle *h, size_t i, struct err *e);
/* Matches a table map with the layouts. ERR_SCHEMA may set h->reshaped. */
int my_capture_match(struct capture_handle *h, struct table *t, struct err *e);
/* Between transactions: applies the catalog where the stream has reached it.
 * Sets h->stop if the definition has to follow. */
void my_capture_follow_catalog(struct capture_handle *h);
/* 1: rows of the table can be read; 0: the stream has to catch up first. */
int my_capture_may_read(struct capture_handle *h,
			const struct connector_table *t, struct err *e);
/* Returns rc, or 0 if the read failed because of an ALTER that the stream has
 * yet to reach. t may be NULL. */
int my_capture_excuse_read(struct capture_handle *h,
			   const struct connector_table *t, int rc);
/* ERR_GAP when tables wait to be healed for that, and the log knows it. */
int my_capture_missed(struct capture_handle *h, struct err *e);
/* Rows that were asked for, between transactions. */
int my_capture_lookup_step(struct capture_handle *h,
			   const struct load_room *room, struct err *e);
/* While tables heal, once a start: what the checkpoints say, as echoes, when
 * the stream has passed the place at which it was read. */
void my_capture_want_echoes(struct capture_handle *h);
int my_capture_echo_step(struct capture_handle *h, struct change_writer *w,
			 struct err *e);
void my_capture_drop_echoes(struct capture_handle *h);
/* A session for everything that is not the stream, opened when it is not. */
int my_capture_side(struct capture_handle *h, struct err *e);

#endif
