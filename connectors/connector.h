/* Connector: the seam between Synod and one kind of system. A connector reads
 * what a system did (capture), writes what others did (apply), says what the
 * system looks like (describe) and what stands in the way (check). It knows
 * neither the cluster nor the log.
 *
 * Each handle belongs to the thread that opened it and may block there, at most
 * as long as it was told or its own deadline (CONNECTOR_CALL_MS, and where that
 * could never be enough CONNECTOR_LONG_CALL_MS); interrupt may be called by any
 * thread at any time between open and close and makes the call under way return
 * soon with ERR_CLOSED.
 *
 * Errors (class, not code of the system; the text has both):
 *   ERR_NETWORK, ERR_TIMEOUT, ERR_BUSY  transient: try again later
 *   ERR_FENCED      a newer epoch owns this: stop
 *   ERR_PERMISSION  log in or privilege: a person must act; about a table: that
 *                   one pauses until then
 *   ERR_SCHEMA      a table is not what it was when it was planned; the text
 *                   names it: that table pauses
 *   ERR_GAP         the source cannot continue where we stand
 *   ERR_DATA        a value or row that the system refuses
 *   ERR_INVALID     the definition
 *   anything else   a bug or a broken system: as transient, with a long wait
 */
#ifndef CONNECTORS_CONNECTOR_H
#define CONNECTORS_CONNECTOR_H

#include "base/arena.h"
#include "connectors/native.h"
#include "proto/change.h"
#include "proto/ids.h"

struct connector_statement;
struct reference;

enum {
	CONNECTOR_CALL_MS =
		10000, /* one call to the system, connect included */
	/* A log-in at one of several hosts, as long as another one answers. */
	CONNECTOR_QUICK_MS = 2000,
	/* One that takes as long as a table or a transaction is large. */
	CONNECTOR_LONG_CALL_MS = 3600 * 1000,
	CONNECTOR_TEXT_MAX = 512,
};

/* Resolves "secret://NAME"; a value without that prefix is itself. ERR_NOTFOUND
 * names the places that were looked into. Any thread. */
struct connector_secrets {
	void *ctx;
	int (*get)(void *ctx, const char *reference, char *buf, size_t cap,
		   struct err *e);
};

/* What every call needs to know of the connection. Borrowed for as long as a
 * handle is open. */
struct connector_target {
	const Synod__Definition__Connection *connection;
	const char *cluster; /* 32 hex digits: names of slots and marks */
	const struct connector_secrets *secrets;
	const char *base_dir; /* for relative paths of SQLite files; or NULL */
};

/* Asks Side.condition about a row that tells all fields that it looks at: 1, it
 * holds; 0; an error. values: in the order of the table's fields, in the side's
 * own types. Any thread. */
struct connector_condition {
	int (*holds)(const struct connector_condition *c,
		     const struct value *values, struct err *e);
};

/* A table as it takes part on this connection. */
struct connector_table {
	const Synod__Definition__Table *table;
	const Synod__Definition__Side *side;
	bool wants_load; /* capture: its rows are read once */
	/* But not yet: the position says that they were not, and they are read
	 * when the capture is opened without it. */
	bool is_load_put_off;
	bool is_two_way;
	/* Capture: where the table is large, its targets may be told which rows
	 * to read from the source by themselves (CHANGE_SPAN). */
	bool may_span;
	/* Check: concurrent updates are merged by what they changed, where a
	 * source tells it; a field's rule cannot do without. */
	bool wants_before, needs_before;
	uint32_t load_chunk; /* rows a chunk */
	/* Capture: a column that is neither synced nor in side->ignored, or a
	 * synced one whose native type was widened, is ERR_SCHEMA: in front of
	 * the first change that has it, and everything before was given. */
	bool stops_at_news;
	/* But not at a widened one. */
	bool is_width_free;
	/* Capture: the log of the cluster takes no large values apart from
	 * their rows yet: all of a row has to stand in one entry. */
	bool is_one_piece;
	/* The log may have values that their column's type does not describe
	 * (VALUE_ODD). */
	bool may_odd;
	const struct connector_condition
		*condition; /* NULL: the side has none */
};
/* Side.load counts in its lower half how often the rows were to be told again,
 * and above how often they were to be compared with those of the other sides: a
 * position that has the same below is only compared. */
enum { CONNECTOR_COMPARE = 1 << 16 };
static inline bool connector_is_compared(uint32_t was, uint32_t now)
{
	return was != now && was % CONNECTOR_COMPARE == now % CONNECTOR_COMPARE;
}

/* Of a table that no position names yet: its copies have their rows from
 * before. It counts as loaded, and the task compares them with it. */
static inline bool connector_is_put_back(const struct connector_table *t)
{
	return !t->is_two_way && t->wants_load &&
	       connector_is_compared(0, t->side->load);
}

/* ERR_DATA: what was read there is one, and the log may not have it yet. */
int connector_table_takes(const struct connector_table *t,
			  const struct value *v, struct err *e);

/* A column that gets another type is a new field. Of the first n fields the
 * last retired one with the name of field i; n: none. */
size_t connector_forerunner(const Synod__Definition__Table *t, size_t i,
			    size_t n);

/* -- what a system looks like -----------------------------------------------
 */
struct connector_column {
	const char *name;
	enum value_type type;
	const char *native; /* the type as the system writes it */
	/* What it was declared as, where native does not say it: "DATETIME" of
	 * SQLite, whose column takes values of any kind; else NULL. */
	const char *declared;
	bool is_key, is_nullable;
	bool is_generated; /* cannot be written */
	bool is_large;     /* may be left out of a change (TOAST) */
	bool is_counted;   /* new rows get a number that this system gives */
	uint32_t tie; /* the same for those that belong together (ties.h); or 0
		       */
	/* What a row gets that does not name it, as the system writes it: an
	 * expression; NULL: nothing but NULL. */
	const char *preset;
	/* What makes its type in another system of this kind, where it is not
	 * there; safe to repeat. NULL: each has it. Only where connector_look
	 * asks for keys. */
	const char *make_type;
};
struct connector_schema {
	const char *table; /* canonical name */
	struct connector_column *columns;
	size_t n;
	bool tells_before; /* a capture of it says what updates changed */
	bool is_unlogged;  /* no log has its changes, and a crash empties it */
	/* Its foreign keys, and values that are unique beside its key: those
	 * have no parent_name. Only where connector_look asks for them. */
	const struct reference *keys;
	size_t n_keys;
};

/* One of several tables that are looked at. */
struct connector_look {
	const char *name; /* as a person wrote it */
	bool wants_keys;  /* connector_schema.keys, too */
	struct connector_schema schema;
	int code;        /* 0, or why there is no schema: of this table alone */
	const char *why; /* in the arena; NULL with 0 */
};
/* What came of one. 0: go on with the next; else the error is none of the
 * table, and nobody can be asked. */
int connector_looked(struct connector_look *l, struct arena *arena,
		     const struct err *e);
/* Likewise of one of several statements. */
int connector_ran(struct connector_statement *s, struct arena *arena,
		  const struct err *e);

/* Something that stands in the way of a sync, or that will hurt. */
struct connector_finding {
	bool is_fatal;      /* else a warning */
	const char *table;  /* or NULL */
	const char *text;   /* what is wrong */
	const char *repair; /* what to type there: SQL; or NULL */
	/* The text with "..." for what is of this table alone: those of one
	 * kind have one. */
	const char *shape;
	unsigned marks; /* enum finding_mark */
	/* A fact about the tables (connectors/references.h), or NULL.
	 * needs_fact: nothing is wrong where each side that the table is
	 * written to has it, too; else it is told for that, and not for a
	 * person. */
	const char *fact;
	bool needs_fact;
	/* A table without which this one cannot take part; or NULL. */
	const char *lacks;
};
/* Of a repair. */
enum finding_mark {
	/* It parts the numbers that sides give (connectors/numbers.h): at any
	 * time, and again. */
	FINDING_NUMBERS = 1,
	/* It may take something from the application: a person decides. */
	FINDING_CHOICE = 2,
	/* No SQL: a line of the server's file, or a command of a shell. */
	FINDING_BY_HAND = 4,
	/* Behind all others that come before the load. */
	FINDING_LAST = 8,
	/* There is none: the table cannot take part as it is made, and a
	 * pattern leaves it out. */
	FINDING_UNFIT = 16
};
struct connector_findings {
	struct arena *arena; /* the caller's: every text lives there */
	struct connector_finding *list;
	size_t n, cap;
};
void connector_find(struct connector_findings *f, bool is_fatal,
		    const char *table, const char *repair, const char *fmt, ...)
	__attribute__((format(printf, 5, 6)));
/* Of the one that was added last. */
void connector_find_mark(struct connector_findings *f, unsigned marks);

struct capture_handle;
struct apply_handle;
/* As frameworks call the number by which an application knows that nobody has
 * changed a row since it was read: "lock_version", "lockVersion". */
bool connector_is_lock_name(const char *name);

struct refs;

/* -- capture -----------------------------------------------------------------
 */
struct capture_setup {
	struct connector_target target;
	const struct connector_table *tables; /* is_source */
	size_t n_tables;
	/* Ids of those that are paused: nothing of them is given, and the
	 * position keeps that they heal when they are among the tables again.
	 */
	const uint32_t *paused;
	const char *const *paused_names; /* on this side; NULL: not said */
	size_t n_paused;
	uint32_t task_id;
	uint64_t epoch;
	uint32_t level; /* what changes may tell: proto/level.h */
};
bool capture_is_paused(const struct capture_setup *s, uint32_t table_id);
/* A table that is loaded, or waits for it. */
struct capture_loading {
	uint32_t table_id;
	uint64_t n_loaded, n_to_load; /* rows; an estimate, 0: not known yet */
};
enum { CAPTURE_LOADING_MAX = 16 };
struct capture_figures {
	bool is_connected;
	bool is_promoted;        /* it began at a server that took over */
	int64_t position_us;     /* commit time of the newest change read */
	uint64_t retained_bytes; /* what the source keeps for us */
	/* The source's clock, that its commits are stamped by, minus this
	 * host's, as they were last compared. */
	bool has_clock;
	int64_t clock_ahead_us;
	bool is_clock_off;            /* too far; filled in by the task */
	uint64_t n_loaded, n_to_load; /* rows; an estimate */
	uint32_t n_tables_loading;
	uint32_t table_loading; /* id of the one at hand; 0: none */
	/* So long it has waited for rows that somebody is writing. */
	int64_t load_held_ms;
	const char *load_held_hint; /* where to find him; a constant */
	/* The first of those that are not loaded yet. */
	struct capture_loading loading[CAPTURE_LOADING_MAX];
	/* What heals; filled in by the task. Rows of the table at hand. */
	uint32_t n_tables_healing, table_healing;
	uint32_t healing[CAPTURE_LOADING_MAX]; /* the first ones that wait */
	uint64_t n_compared, n_to_compare, n_differing;
};
/* A table that heals behind a gap: keys of rows that may differ are looked up
 * (capture_probe) and given as READ or ABSENT. */
struct capture_healing {
	uint32_t table_id;
	bool is_restore;  /* TXN_RESTORE instead of TXN_HEAL */
	bool lacks_tail;  /* see capture_leave_tail */
	bool is_numbered; /* the source counts the first field of new rows */
};

/* What a capture has told, for a source that may lack the end of it. */
struct capture_past {
	void *ctx;
	/* Shows its batches, the newest first, until the source has one. False:
	 * the log does not reach back so far, or that is too much. */
	bool (*look_back)(void *ctx,
			  bool (*has)(void *arg, struct bytes position,
				      struct bytes writers),
			  void *arg);
	/* The connector's answers. Writers behind this one came when the source
	 * had taken over; 0: its rows do not say who wrote them. */
	uint64_t writer;
	bool is_again; /* a table still lacked an earlier tail */
	bool is_told;  /* its stream tells all that was written there since */
};

/* Rows that a capture is to look up. */
struct capture_probe {
	uint32_t table_id;
	const struct bytes *keys;
	size_t n;
	/* The table is healed with them (n may be 0), and the position says so
	 * from then on. */
	bool is_last;
	/* What others have of them counts, whatever the table's state: they
	 * are given as TXN_RESTORE. */
	bool are_lost;
	/* Not 0, capture_past.writer: those are that nobody wrote behind it. */
	uint64_t writer;
};

/* What becomes of a CHANGE_SPAN that a target has not written. */
enum span_state {
	SPAN_OFFERED,
	SPAN_VOID, /* its rows are told behind it: pass it over */
	SPAN_GONE  /* nobody tells them again */
};

/* -- apply -------------------------------------------------------------------
 */
struct apply_setup {
	struct connector_target target;
	const struct connector_table *tables; /* is_target */
	size_t n_tables;
	uint32_t task_id;
	uint64_t epoch;
	bool may_mark; /* every node can read marks: proto/kept.h */
	/* Its capture had one: it may get rows back that it had numbered. */
	bool is_behind_gap;
	/* Not 0, capture_past.writer: who wrote behind it did so just now. */
	uint64_t writer;
	/* One statement takes long; table: on which one, or NULL. Within a
	 * call, on its thread. NULL: nobody wants to know. */
	void (*is_slow)(void *ctx, const char *table);
	void *ctx;
};
/* One row to be written, in order. */
struct apply_row {
	const struct connector_table *table;
	uint64_t index;
	uint32_t ordinal;
	struct change change;
	enum txn_kind kind;         /* of the transaction that it came in */
	const struct value *values; /* of change, in order of the fields */
	/* CHANGE_READ: over what is there if it differs; else it is reported as
	 * APPLY_DIFFERS. CHANGE_ABSENT likewise: what is there is deleted or
	 * reported. */
	bool is_authority;
	bool is_replay; /* it was refused, and somebody has it tried again */
	/* Up to here, and to `index`, transactions of the sources are whole: a
	 * target may commit there. */
	bool is_end;
	/* Rows that a source committed together have one number; 0: nobody
	 * knows with what this one was written. */
	uint32_t txn;
	bool is_cut; /* of one that stands in several entries */
	/* CHANGE_PUT: as far as the log knows, the target has the row. Where it
	 * has not, somebody deleted it there just now, and a connector whose
	 * rows say who wrote them calls it APPLY_NEWER. */
	bool is_there;
	/* CHANGE_PUT: its source says that it changed a row. */
	bool is_update;
	/* CHANGE_DELETE: what went along with the row is told, too. */
	bool tells_rest;
	/* CHANGE_DELETE: its new key cannot be had yet, and it does not keep
	 * the old one until then. */
	bool is_apart;
	/* DELETE with an heir, and the MOVE that is made of it: it may be left
	 * for now. Where somebody changed the row there just now, a connector
	 * whose rows say who wrote them calls it APPLY_NEWER. */
	bool may_stay;
	/* For apply_refer: another row had a value that it wants; a column did
	 * not hold one of its own. */
	bool lacks_value, is_unfit;
};
/* Was it read elsewhere, and do the target's users change its table? Where they
 * have just deleted it, a connector that can tell calls it APPLY_NEWER, also in
 * a group that writes over all. */
static inline bool apply_row_may_be_past(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ && !row->is_authority &&
	       row->table->is_two_way && row->table->side->is_source;
}
enum apply_verdict {
	APPLY_REFUSED,
	APPLY_DIFFERS,
	/* Somebody changed the row there, and the log does not have it yet. */
	APPLY_NEWER
};
/* Why a row was not written. */
struct apply_reject {
	size_t row; /* place in the group */
	enum apply_verdict verdict;
	/* ERR_NOTFOUND: it waits for a row that it refers to; ERR_EXISTS:
	 * another one, `existing`, has a value that it wants; ERR_BUSY: others
	 * refer to it, so it cannot be deleted, and is `existing`; ERR_RULE: a
	 * rule about several rows does not hold, and these belong together;
	 * ERR_DATA */
	int code;
	char text[CONNECTOR_TEXT_MAX];
	/* Not the target refused it, but what was known of its columns and
	 * settings when it was opened: they may be others by now. */
	bool is_remembered;
	/* A change: APPLY_DIFFERS, the row there; APPLY_REFUSED, the row of
	 * another key that has a value which must be unique, if it is that. */
	struct value_buf existing;
};
struct apply_group {
	const struct apply_row *rows;
	size_t n;
	uint64_t from_index; /* the checkpoint that the target must have */
	uint64_t to_index;   /* and has afterwards */
	/* What is too large for one call comes in several, one target
	 * transaction all the same: the indices are equal in all of them. It
	 * stays open behind a call whose group goes on; the next call of the
	 * handle brings what follows. Any error undoes all of it. */
	bool has_begun; /* a call before this one began it; a call that begins
			   while one is open gives that one up */
	bool goes_on;   /* the call after this one goes on with it */
	/* It stands beside the checkpoint from this transaction on; empty:
	 * nothing does. Only where apply_has_marks says so. */
	struct bytes mark;
	bool writes_over; /* whatever is there: no row is APPLY_NEWER */
	/* Rows of a call find what they refer to behind it, or are rejects: the
	 * transaction was refused at its end, and nobody knows for which. */
	bool is_checked;
	/* Its rows stand in another order than their sources wrote them. If one
	 * is refused that may be why: ERR_DATA need not say which. */
	bool is_arranged;
	/* Written, and not committed before apply_commit says so; another
	 * apply_write gives it up. Only where there is apply_is_told. */
	bool waits;
};
/* Rows of a load that stand in their source and not in the log. */
struct apply_span {
	const struct connector_table *table; /* as the target has it */
	struct connector_target source;
	const Synod__Definition__Side *source_side;
	struct bytes span;             /* the value of CHANGE_SPAN */
	uint64_t from_index, to_index; /* as of a group */
};
/* Is told of foreign keys: the two tables as sides name them, lent for the
 * call, and whether rows change or go with the row that they refer to. */
struct apply_referrers {
	void *ctx;
	void (*take)(void *ctx, const char *child, const char *parent,
		     bool is_taken_along);
};
/* Rows that stopped the group; the caller frees each existing and the list. */
struct apply_rejects {
	struct apply_reject *list;
	size_t n;
};
void apply_rejects_clear(struct apply_rejects *r);
/* How long a server may be silent while it writes the group: a table that is
 * emptied, or the end of a transaction in pieces, is no call like the others.
 * Who gave up on it would begin it anew, and never come to an end. */
int64_t apply_group_silent_ms(const struct apply_group *g);

/* What a glance at a table of the target shows. */
struct apply_sight {
	/* Another one behind DROP and CREATE, and where the system tells it
	 * behind a TRUNCATE; it may be behind a rebuild that lost nothing. */
	uint64_t stamp;
	/* Digests of the first and the last key; 0: there is no row. */
	uint64_t first, last;
	/* Another one within seconds behind somebody else's write to the table.
	 * It may be so behind ours, and behind one to another table. */
	uint64_t touch;
};

/* -- reading ------------------------------------------------------------------
 * A table as it stands, for a comparison. */
struct reader_handle;
/* One row, lent for the call: its key (change_key) and the values in the order
 * of the fields; is_in: it takes part (`where`). */
struct reader_row {
	struct bytes key;
	const struct value *values;
	uint32_t n_values;
	bool is_in;
};
struct reader_sink {
	void *ctx;
	void (*row)(void *ctx, const struct reader_row *row);
};

/* -- columns of another system ------------------------------------------------
 */
struct connector_alter {
	const char *table;
	const char *column;
	const char *native; /* of this system, as column_type gave it */
	const char *preset; /* a literal of this system, or NULL */
	bool is_new;        /* else the column gets this type */
};

/* A statement of ours, and what became of it. */
struct connector_statement {
	const char *sql;
	int code;        /* 0, or why the system refused this one */
	const char *why; /* in the arena; NULL with 0 */
};

/* -- the table of a connector ------------------------------------------------
 */
struct connector_option {
	const char *name; /* NULL ends the list */
	const char *doc;
	const char *preset; /* NULL: none */
	bool is_required, is_secret, is_number;
	int64_t max;  /* of a number, which is at least 1 then; 0: any */
	bool is_path; /* of a file; relative to base_dir */
	const char *const *words; /* allowed values; NULL: any */
	uint32_t level; /* of a cluster whose nodes all know it; 0: any */
};

struct connector {
	const char *type; /* "sqlite", "postgresql" */
	const struct connector_option *options;

	/* Reach it: log in, ask its version. text: one line for people. */
	int (*test)(const struct connector_target *t, char *text, size_t cap,
		    struct err *e);
	/* SQL for the owner of the system that makes the account with which we
	 * log in, where there is none. NULL: this kind has no accounts. */
	const char *(*account)(const struct connector_target *t,
			       struct arena *arena);
	/* A table as it is now; name as a person wrote it. ERR_NOTFOUND. */
	int (*describe)(const struct connector_target *t, const char *name,
			struct arena *arena, struct connector_schema *out,
			struct err *e);
	/* Several of them, in one session. */
	int (*describe_all)(const struct connector_target *t,
			    struct connector_look *looks, size_t n,
			    struct arena *arena, struct err *e);
	/* Names of its tables, at most max; returns how many, or an error. */
	int (*tables)(const struct connector_target *t, struct arena *arena,
		      const char **names, size_t max, struct err *e);
	/* May a column of this description hold every value of a field of this
	 * type (and native name) and give it back? NULL: yes; else why not. */
	const char *(*refuses)(const struct connector_column *column,
			       enum value_type type, const char *native);
	/* What stands in the way of these tables. Changes nothing. */
	int (*check)(const struct connector_target *t,
		     const struct connector_table *tables, size_t n,
		     struct connector_findings *out, struct err *e);
	/* Remove what was left there for us: of the capture (slot,
	 * publication, triggers), or the checkpoint of an apply task. Safe to
	 * repeat. */
	int (*forget)(const struct connector_target *t, uint32_t task_id,
		      struct err *e);

	/* Take the source over from whoever reads it (an older epoch), create
	 * there what is missing. */
	int (*capture_open)(const struct capture_setup *setup,
			    struct capture_handle **out, struct err *e);
	/* Begin behind position (of the last poll that the log has accepted);
	 * empty: begin now, for the first time. Again after an error of a
	 * proposal. */
	int (*capture_start)(struct capture_handle *h, struct bytes position,
			     struct err *e);
	/* Whole transactions, echoes and parts of the load, about bytes_max of
	 * them, into w. A transaction in which a checkpoint of ours moved is an
	 * echo of that task and nothing else of it counts. One that is larger
	 * than bytes_max is cut (change_part), and position then stands within
	 * it. position (appended to an empty buf) is where the source
	 * stands behind them. Waits up to wait_ms for the first. Nothing new: 0
	 * with an unchanged w; a position without changes is worth proposing
	 * (the source would keep too much otherwise). */
	int (*capture_poll)(struct capture_handle *h, size_t bytes_max,
			    int wait_ms, struct change_writer *w,
			    struct value_buf *position, struct err *e);
	/* The log has this position: the source may forget what is before. */
	int (*capture_confirm)(struct capture_handle *h, struct bytes position,
			       struct err *e);
	/* Behind ERR_GAP of start or poll. Appends to out where to go on: now,
	 * and each table of the old position that was followed heals (one that
	 * was being loaded is loaded anew). *is_restore: the source is another
	 * one than it was, or an older state of it. Neither changes the source;
	 * capture_start with out does. NULL: it cannot heal. */
	int (*capture_leave_gap)(struct capture_handle *h,
				 struct bytes position, struct value_buf *out,
				 bool *is_restore, struct err *e);
	/* In front of that. 1: the source is a standby that took over without
	 * the end of what was told; out is where to go on, at best where it
	 * left the other one, and its tables heal and lack a tail. 0: it is
	 * none. NULL: this kind has no standbys. */
	int (*capture_leave_tail)(struct capture_handle *h,
				  struct bytes position,
				  struct capture_past *past,
				  struct value_buf *out, struct err *e);
	/* Tables that heal, as the position says; at most max. Between start
	 * and close. */
	size_t (*capture_healing)(struct capture_handle *h,
				  struct capture_healing *out, size_t max);
	/* Look these rows up, of a table that heals or is whole, and give them
	 * with polls to come: each as of one point of the stream, so that what
	 * the stream brings before and behind agrees with it. Copies the keys.
	 * ERR_BUSY: LIMIT_PROBE_BYTES of them wait, poll first; for a probe of
	 * nothing, any do. */
	int (*capture_probe)(struct capture_handle *h,
			     const struct capture_probe *probe, struct err *e);
	/* Had all rows of the table been given, or were never to be, when a
	 * capture stood there? Reads nothing but the position. Any thread. */
	bool (*capture_has_loaded)(struct bytes position, uint32_t table_id);
	/* Likewise: has it yet to heal the table, or to learn of this
	 * Side.load? */
	bool (*capture_owes)(struct bytes position, uint32_t table_id,
			     uint32_t load);
	/* So long a table may have a gap before a position says so. */
	int gap_unnoticed_ms;
	/* -- spans; all of these, or NULL -- */
	/* Every target has written the spans up to this position. */
	int (*capture_arrived)(struct capture_handle *h, struct bytes position,
			       struct err *e);
	/* A target cannot read spans of this table: its rows are told. */
	void (*capture_withdraw)(struct capture_handle *h, uint32_t table_id);
	/* Does a capture that stands there still stand by the span? Reads
	 * nothing but the position. Any thread. */
	enum span_state (*capture_span)(struct bytes position,
					uint32_t table_id, struct bytes span);
	/* Write the rows of a span and move the checkpoint, in one target
	 * transaction. 1: they cannot be had so, e says why, and nothing was
	 * written; errors as of apply_write, save ERR_DATA. */
	int (*apply_span)(struct apply_handle *h, const struct apply_span *s,
			  uint64_t *n_rows, struct err *e);

	void (*capture_figures)(struct capture_handle *h,
				struct capture_figures *out);
	void (*capture_interrupt)(struct capture_handle *h);
	void (*capture_close)(struct capture_handle *h); /* NULL is allowed */

	/* Raise the epoch in the target (this waits for, or ends, what an older
	 * owner has open there) and read its checkpoint. */
	int (*apply_open)(const struct apply_setup *setup,
			  struct apply_handle **out, uint64_t *applied_index,
			  struct err *e);
	/* One target transaction: checkpoint, then the rows in order, all or
	 * nothing. ERR_DATA: nothing was written, rejects name the rows of
	 * this call that stand in the way (at least one, save at the end of a
	 * group of several calls, where the text alone says what is broken).
	 * PUT writes over what is there or inserts; PATCH of a row that is not
	 * there is a reject, or nothing if it is early; DELETE of one that is
	 * not there is nothing.
	 * MOVE with is_key_changed has no values, a PUT of its key is under
	 * way: the row gets another key, and what refers to it goes along; one
	 * that has the key by now takes that over, and the row goes. So it is
	 * with a DELETE that has an heir, which else is one like any other.
	 * ERR_FENCED: the checkpoint is another epoch's, or not from_index. A
	 * connection that broke at the commit leaves the fate open: the caller
	 * opens anew and reads it. */
	int (*apply_write)(struct apply_handle *h, const struct apply_group *g,
			   struct apply_rejects *rejects, struct err *e);
	/* Rows that were refused with ERR_NOTFOUND: what they bring and what
	 * they need, added to r (connectors/refs.h), in order; also columns
	 * that hold their values, as they are declared by now. Between two
	 * groups. NULL: no row of this kind refers to another. */
	int (*apply_refer)(struct apply_handle *h, const struct apply_row *rows,
			   size_t n, struct refs *r, struct err *e);
	/* Does anything refer to rows of this table? 1: yes; 0: no. There with
	 * apply_refer. */
	int (*apply_is_referred)(struct apply_handle *h,
				 const struct connector_table *t,
				 struct err *e);
	/* Every foreign key that may refer to one of its tables, of whatever
	 * table, as they are declared by now. NULL: there are none. */
	int (*apply_referrers)(struct apply_handle *h,
			       const struct apply_referrers *to, struct err *e);
	/* Tables whose keys sides number for themselves, and which do not give
	 * this side's own numbers: how many, and e says which the first is
	 * (connectors/numbers.h); else one whose new partitions would refuse
	 * the application. Between two groups. NULL: nobody can tell. */
	int (*apply_numbers)(struct apply_handle *h, struct err *e);
	/* -- of copies; between two groups; all of these, or NULL -- */
	/* The checkpoint as the target has it now; 0: none. */
	int (*apply_checkpoint)(struct apply_handle *h, uint64_t *out,
				struct err *e);
	/* The table at this place of the setup, at the cost of two rows.
	 * ERR_SCHEMA: it is not there as it was; ERR_BUSY: somebody holds it.
	 * The handle goes on behind these. */
	int (*apply_look)(struct apply_handle *h, size_t table,
			  struct apply_sight *out, struct err *e);
	/* A digest of what is there under the key of a CHANGE_ABSENT; 0: no
	 * row. Errors as of apply_look. */
	int (*apply_find)(struct apply_handle *h, const struct apply_row *row,
			  uint64_t *digest, struct err *e);
	/* Rows of the table at this place, up to LIMIT_COUNT_ROWS. Likewise. */
	int (*apply_count)(struct apply_handle *h, size_t table, uint64_t *n,
			   struct err *e);
	/* A statement of ours, however long it takes. */
	int (*apply_run)(struct apply_handle *h, const char *sql,
			 struct err *e);
	/* Does the checkpoint of this handle take marks, which a capture of the
	 * connection finds there and adds to the writer's `kept`? NULL: no. */
	bool (*apply_has_marks)(const struct apply_handle *h);
	/* The log has what these did in the target: the `writers` of one poll
	 * of its capture, in the order of the log; some of them again when it
	 * is read again. NULL: its rows do not say who wrote them. */
	void (*apply_learn)(struct apply_handle *h, struct bytes writers);
	/* For targets whose rows do not say who wrote them; NULL: they do, or
	 * nobody can tell. Behind the write of a group that waits, with its
	 * rows locked: 1: a capture of the connection that stands at position
	 * has told all that was committed there by then; 0: not yet. */
	int (*apply_is_told)(struct apply_handle *h, struct bytes position,
			     struct err *e);
	/* Errors as of apply_write, save ERR_DATA. */
	int (*apply_commit)(struct apply_handle *h, struct err *e);
	/* What was written stays, whatever happens to the target: before it is
	 * told to anybody that the log may forget it. NULL: it always does. */
	int (*apply_flush)(struct apply_handle *h, struct err *e);
	void (*apply_interrupt)(struct apply_handle *h);
	void (*apply_close)(struct apply_handle *h); /* NULL is allowed */

	/* A session of its own that reads a table, in the order of its key.
	 * NULL: this kind cannot be compared. */
	int (*reader_open)(const struct connector_target *t,
			   const struct connector_table *table,
			   struct reader_handle **out, struct err *e);
	/* Its session goes on with another table of the connection, from the
	 * first row. Behind an error it can only be closed. NULL: each table
	 * has a session of its own. */
	int (*reader_turn)(struct reader_handle *h,
			   const struct connector_table *table, struct err *e);
	/* The next rows, about max; 1: there may be more; 0: that was the end.
	 * What is committed before the call is seen. */
	int (*reader_next)(struct reader_handle *h, size_t max,
			   const struct reader_sink *sink, struct err *e);
	/* These rows; those that are not there are passed over. */
	int (*reader_find)(struct reader_handle *h, const struct bytes *keys,
			   size_t n, const struct reader_sink *sink,
			   struct err *e);
	/* Rows of the table, an estimate. */
	uint64_t (*reader_estimate)(struct reader_handle *h);
	void (*reader_interrupt)(struct reader_handle *h);
	void (*reader_close)(struct reader_handle *h); /* NULL is allowed */

	/* The native type of this system for a column that another system has:
	 * it holds every value of it. ERR_INVALID: there is none. */
	int (*column_type)(const struct connector_column *other,
			   const char *other_kind, char *buf, size_t cap,
			   struct err *e);
	/* Add or widen a column. Safe to repeat. */
	int (*alter)(const struct connector_target *t,
		     const struct connector_alter *a, struct err *e);
	/* Run these, one after the other, each for itself, in one session. An
	 * error is that of the session. None waits long for a lock. */
	int (*run)(const struct connector_target *t,
		   struct connector_statement *list, size_t n,
		   struct arena *arena, struct err *e);

	/* Rows of a group are written, and locked, one after the other. */
	bool locks_in_order;
	/* Its capture may tell several transactions as one. */
	bool merges_txns;
	/* Whose types it has: its rows in the table of contract.h. NATIVE_NONE:
	 * none; refuses alone says what its columns hold. */
	enum native_kind kind;
};

/* The source said what time it is (microseconds since 1970) between these two
 * readings of connector_wall_us. */
int64_t connector_wall_us(void);
void capture_figures_clock(struct capture_figures *f, int64_t asked_us,
			   int64_t source_us, int64_t answered_us);
/* One more table that is not loaded yet; those beyond the list only count. */
void capture_figures_loading(struct capture_figures *f,
			     const struct capture_loading *l);

/* By type; NULL when there is none. node/connectors.c lists them. */
extern const struct connector connector_sqlite, connector_postgres;
extern const struct connector connector_mariadb, connector_mysql;

#endif
