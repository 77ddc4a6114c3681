/* The group "apply" of a connector: it writes what others did. A kind without
 * it can only be a source. */
#ifndef CONNECTORS_INTERFACE_APPLY_H
#define CONNECTORS_INTERFACE_APPLY_H

#include "connectors/interface/target.h"

struct apply_handle;
struct apply_row;
struct reader_handle;
struct row_deps;

struct apply_setup {
	struct connector_target target;
	const struct connector_table *tables; /* is_target */
	size_t n_tables;
	uint32_t task_id;
	uint64_t epoch;
	/* The cluster knows that the target's checkpoint was this, or later. */
	uint64_t known_index;
	bool may_mark; /* every node can read marks: proto/omitted.h */
	/* Its capture had one: it may get rows back that it had numbered. */
	bool is_behind_gap;
	/* Not 0, capture_past.writer: who wrote behind it did so just now. */
	uint64_t writer;
	/* The tables are sources, and are written as an application writes
	 * them: without a checkpoint, so nothing is fenced and their capture
	 * reports the rows. Opening writes nothing, and fails with
	 * ERR_PERMISSION and the grant if the account may not write. Only for a
	 * connector with apply.open_reader. */
	bool is_application;
	/* One statement takes long; table: on which one, or NULL. Within a
	 * call, on its thread. NULL: nobody wants to know. */
	void (*is_slow)(void *ctx, const char *table);
	void *ctx;
	/* Within a write that may lose data of the table: proposes a notice for
	 * `status`, unless text is NULL. True: the cluster has stored one, and
	 * the write may commit. Optional. */
	bool (*report_loss)(void *ctx, uint32_t table_id, const char *text);
	/* Within a write: sets, for each field of the row, the log index at
	 * which the sync last took it over from another writer, or 0. What the
	 * connector wrote before then may have been replaced. Optional. */
	void (*find_cut_overs)(void *ctx, const struct apply_row *row,
			       uint64_t *indexes);
};
/* One row to be written, in order. */
struct apply_row {
	const struct connector_table *table;
	/* With traits.wants_versions: the table as it was when the change was
	 * captured, if it has changed since; otherwise NULL. Its fields are the
	 * first ones of `table`. Valid until the handle is closed. */
	const struct connector_table *version;
	uint32_t revision; /* Batch.revision; 0: not recorded */
	uint64_t index;
	uint32_t ordinal;
	uint32_t nth; /* among the rows of that ordinal, from 0 */
	/* A change that was held is written at the index of its release. This
	 * is its own place in the log; otherwise 0. */
	uint64_t held_index;
	uint32_t held_ordinal;
	struct change change;
	enum txn_kind kind; /* of the transaction that it came in */
	int64_t commit_us;  /* at its source, by that clock; 0: not known */
	const struct value *values; /* of change, in order of the fields */
	/* Of a target that wants events; else NULL, as where nothing is known.
	 * The row as it was, in order of the fields, ABSENT where its source
	 * did not tell; and the place of the change there. */
	const struct value *old;
	const struct origin_place *origin;
	/* For a target of events, if both halves of a key change are in the
	 * call: the delete has the new row here and the insert has the old one,
	 * with one value for each field. Otherwise NULL. */
	const struct value *other_half;
	struct bytes told_old; /* the task's own: change_origin.old */
	/* CHANGE_READ: over what is there if it differs; else it is reported as
	 * APPLY_DIFFERS. CHANGE_ABSENT likewise: what is there is deleted or
	 * reported. */
	bool is_authority;
	bool is_replay; /* it was refused, and somebody has it tried again */
	/* Synod started the replay, so it is not an operator's approval. */
	bool is_automatic;
	/* Up to here, and to `index`, transactions of the sources are whole: a
	 * target may commit there. */
	bool is_end;
	/* Rows that a source committed together have one number; 0: nobody
	 * knows with what this one was written. */
	uint32_t txn;
	bool is_cut; /* of one that stands in several entries */
	/* It is between two entries of such a one, and no part of it. */
	bool is_interposed;
	/* CHANGE_PUT: as far as the log knows, the target has the row. Where it
	 * has not, somebody deleted it there just now, and a connector whose
	 * rows say who wrote them calls it APPLY_NEWER. */
	bool is_there;
	/* CHANGE_PUT: its source says that it changed a row. If neither this
	 * nor is_insert is set, it may have been either. */
	bool is_update;
	/* CHANGE_PUT: its source inserted the row, or replaced one by it. */
	bool is_insert;
	/* CHANGE_DELETE: what went along with the row is told, too. */
	bool tells_rest;
	/* CHANGE_DELETE: its new key cannot be had yet, and it does not keep
	 * the old one until then. */
	bool is_apart;
	/* DELETE with an heir, and the MOVE that is made of it: it may be left
	 * for now. Where somebody changed the row there just now, a connector
	 * whose rows say who wrote them calls it APPLY_NEWER. */
	bool may_stay;
	/* DELETE with an heir, for a target of events: the next row lacks
	 * values, which are to be taken from this one. */
	bool is_inherited;
	/* For apply.refer: another row had a value that it wants; a column did
	 * not hold one of its own. */
	bool lacks_value, is_unfit;
	/* The task's own note, of a row that is not given again: a target
	 * without transactions has it. */
	bool is_written;
	/* For apply.await: the repair journal wants the record that this row
	 * replaces, even if Synod has written it. */
	bool wants_replaced;
};
/* The table that describes the row's values. */
static inline const struct connector_table *
apply_row_version(const struct apply_row *row)
{
	return row->version ? row->version : row->table;
}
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
/* Results of apply.await for a group that is not finished. */
enum { APPLY_PENDING = 1, APPLY_PROGRESSING = 2 };
/* Result of apply.is_told for a server that cannot answer it. */
enum { APPLY_CANNOT_TELL = 2 };
#define APPLY_REMOVAL_WAITS \
	"the row no longer belongs on this side and is deleted once no other row references it"
/* Why a row was not written. */
struct apply_reject {
	size_t row; /* place in the group */
	enum apply_verdict verdict;
	/* APPLY_DIFFERS: the row has just been linked to an existing record. */
	bool is_link;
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
/* Schema changes of one log entry, for a target of events. */
struct apply_ddl {
	const struct connector_table *table; /* one of the same source */
	struct bytes packed;                 /* synod.ddl.Changes */
	uint64_t index;
	bool is_leading;    /* they precede its rows; else they follow */
	bool is_interposed; /* as of a row */
};
struct apply_group {
	const struct apply_row *rows;
	size_t n;
	const struct apply_ddl *ddl; /* in the order of the log */
	size_t n_ddl;
	uint64_t from_index; /* the checkpoint that the target must have */
	uint64_t to_index;   /* and has afterwards */
	/* What is too large for one call comes in several, one target
	 * transaction all the same: the indices are equal in all of them. It
	 * stays open behind a call whose group goes on; the next call of the
	 * handle brings what follows. Any error undoes all of it, except as
	 * may_undo_call allows. */
	bool has_begun; /* a call before this one began it; a call that begins
			   while one is open gives that one up */
	bool goes_on;   /* the call after this one goes on with it */
	/* Only with has_begun and traits.undoes_calls. If rows of this call are
	 * rejected, the target may undo this call alone, and then sets
	 * apply_rejects.is_still_open. */
	bool may_undo_call;
	/* It stands beside the checkpoint from this transaction on; empty:
	 * nothing does. Only where apply.has_marks says so. */
	struct bytes mark;
	bool writes_over; /* whatever is there: no row is APPLY_NEWER */
	/* Rows of a call find what they refer to behind it, or are rejects: the
	 * transaction was refused at its end, and nobody knows for which. */
	bool is_checked;
	/* Written, and not committed before apply.commit says so; another
	 * apply.write gives it up. Only where there is apply.is_told. */
	bool waits;
	/* For a kind without transactions, else NULL: one a row, all false.
	 * With ERR_DATA it sets those that were written all the same, and is
	 * not given them again. It writes none behind an unwritten one of its
	 * key. */
	bool *is_written;
};
static inline bool apply_is_one_call(const struct apply_group *g)
{
	return !g->has_begun && !g->goes_on;
}

/* Rows of a load that stand in their source and not in the log. */
struct apply_span {
	const struct connector_table *table; /* as the target has it */
	struct connector_target source;
	const Synod__Definition__Side *source_side;
	struct bytes span;             /* the value of CHANGE_SPAN */
	uint64_t from_index, to_index; /* as of a group */
	/* Finds the span that follows the entry `after`, if the log has one by
	 * now and no row for this target is in between. `out` is valid until
	 * the next call. NULL: there is no read-ahead. */
	bool (*next)(void *ctx, uint64_t after, struct apply_span *out);
	void *ctx;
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
	/* The transaction is open, and has exactly the rows of the earlier
	 * calls. The caller continues it or rolls it back. */
	bool is_still_open;
};
/* The list takes over what is `existing`. */
void apply_rejects_add(struct apply_rejects *r,
		       const struct apply_reject *reject);
void apply_rejects_clear(struct apply_rejects *r);
void apply_rejects_sort(struct apply_rejects *r); /* by row */
/* Returns ERR_DATA with a summary of the rejects, of which there is one at
 * least. */
int apply_rejects_fail(const struct apply_rejects *r, struct err *e);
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
	/* The system deletes old rows, so only the stamp indicates a loss. */
	bool has_expiry;
	/* Of a table without a key, first and last only say that it has rows,
	 * and touch that a delete has found no row since the last look. */
};

struct connector_apply {
	/* Raise the epoch in the target (this waits for, or ends, what an older
	 * owner has open there) and read its checkpoint. A kind that keeps none
	 * does neither, and leaves applied_index alone. */
	int (*open)(const struct apply_setup *setup, struct apply_handle **out,
		    uint64_t *applied_index, struct err *e);
	/* One target transaction: checkpoint, then the rows in order, all or
	 * nothing. ERR_DATA: nothing was written, rejects name the rows of
	 * this call that stand in the way (at least one, save at the end of a
	 * group of several calls, where the text alone says what is broken).
	 * PUT writes over what is there or inserts, and leaves to the target
	 * what it does not tell; PATCH of a row that is not
	 * there is a reject, or nothing if it is early; DELETE of one that is
	 * not there is nothing. A removal (change_is_removal) is refused while
	 * rows refer to it, as under RESTRICT, whatever their foreign key says.
	 * MOVE with is_key_changed has no values, a PUT of its key is under
	 * way: the row gets another key, and what refers to it goes along; one
	 * that has the key by now takes that over, and the row goes. So it is
	 * with a DELETE that has an heir, which else is one like any other.
	 * ERR_FENCED: the checkpoint is another epoch's, or not from_index. A
	 * connection that broke at the commit leaves the fate open: the caller
	 * opens anew and reads it. */
	int (*write)(struct apply_handle *h, const struct apply_group *g,
		     struct apply_rejects *rejects, struct err *e);
	/* Not NULL: write only takes a copy of the group, and returns 1. This
	 * waits up to wait_ms for what comes of it: as write, with is_written
	 * in place of the group's; or APPLY_PENDING, and a code in e says what
	 * blocks it meanwhile; or APPLY_PROGRESSING if the group has advanced
	 * since the last call. With these two, rejects lists rows that are
	 * about to replace a record (APPLY_DIFFERS), for the repair journal.
	 * They are not written before the next call. Nothing else but close is
	 * called in between. Rows up to the target's checkpoint are passed
	 * over, so from_index may be an older one. */
	int (*await)(struct apply_handle *h, int wait_ms, bool *is_written,
		     struct apply_rejects *rejects, struct err *e);
	/* For a target that drops repeated rows by their place in the log: does
	 * it have a part of a group, beyond its checkpoint? Optional. */
	bool (*has_partial_group)(const struct apply_handle *h);
	/* After a write has failed: does the target accept the newest schema of
	 * the row's table, and yet reject the row's own version? This writes
	 * nothing, and reads no values. NULL: it never does. */
	bool (*needs_newest)(struct apply_handle *h,
			     const struct apply_row *row);
	/* Write the rows of a span and move the checkpoint, in one target
	 * transaction. 1: they cannot be had so, e says why, and nothing was
	 * written; errors as of write, save ERR_DATA. NULL: its capture gives
	 * no spans. Spans that s->next returned may still be in progress
	 * afterward. Each is committed only by its own call. */
	int (*span)(struct apply_handle *h, const struct apply_span *s,
		    uint64_t *n_rows, struct err *e);
	/* Rolls back the spans in progress, which must precede any write, and
	 * closes the sessions that were opened for spans. Optional. */
	void (*end_spans)(struct apply_handle *h);
	/* On how many sessions it would write a large group now. The task puts
	 * at least that many log entries into a group, if it has them. NULL:
	 * one. */
	size_t (*count_sessions)(const struct apply_handle *h);
	/* Rows that were refused with ERR_NOTFOUND: what they bring and what
	 * they need, added to r (connectors/interface/row_deps.h), in order;
	 * also columns that hold their values, as they are declared by now.
	 * Between two groups. NULL: no row of this kind refers to another. */
	int (*refer)(struct apply_handle *h, const struct apply_row *rows,
		     size_t n, struct row_deps *r, struct err *e);
	/* As read.open_beside: the reader sees what an open transaction of h
	 * has written. Optional, with rollback. */
	int (*open_reader)(struct apply_handle *h,
			   const struct connector_table *table,
			   struct reader_handle **out, struct err *e);
	/* Gives up the transaction that a write has left open, if any. */
	int (*rollback)(struct apply_handle *h, struct err *e);
	/* Does anything refer to rows of this table? 1: yes; 0: no. There with
	 * refer. */
	int (*is_referred)(struct apply_handle *h,
			   const struct connector_table *t, struct err *e);
	/* Every foreign key that may refer to one of its tables, of whatever
	 * table, as they are declared by now. NULL: there are none. */
	int (*referrers)(struct apply_handle *h,
			 const struct apply_referrers *to, struct err *e);
	/* Tables whose keys sides number for themselves, and which do not give
	 * this side's own numbers: how many, and e says which the first is
	 * (connectors/common/constraint/key_ranges.h); else one whose new
	 * partitions would refuse the application. Between two groups. NULL:
	 * nobody can tell. */
	int (*numbers)(struct apply_handle *h, struct err *e);
	/* -- of copies; between two groups; both, or NULL -- */
	/* The checkpoint as the target has it now; 0: none. */
	int (*checkpoint)(struct apply_handle *h, uint64_t *out, struct err *e);
	/* The table at this place of the setup, at the cost of two rows.
	 * ERR_SCHEMA: it is not there as it was; ERR_BUSY: somebody holds it.
	 * The handle goes on behind these. */
	int (*look)(struct apply_handle *h, size_t table,
		    struct apply_sight *out, struct err *e);
	/* -- of their traces; both, or NULL: then the stamp is all -- */
	/* A digest of what is there under the key of a CHANGE_ABSENT; 0: no
	 * row. Errors as of look. */
	int (*find)(struct apply_handle *h, const struct apply_row *row,
		    uint64_t *digest, struct err *e);
	/* Rows of the table at this place, up to LIMIT_COUNT_ROWS. Likewise. */
	int (*count)(struct apply_handle *h, size_t table, uint64_t *n,
		     struct err *e);
	/* A statement of ours, however long it takes. NULL: it has no SQL. */
	int (*run)(struct apply_handle *h, const char *sql, struct err *e);
	/* Does the checkpoint of this handle take marks, which a capture of the
	 * connection finds there and adds to the writer's `omitted`? NULL: no.
	 */
	bool (*has_marks)(const struct apply_handle *h);
	/* Appends the checkpoints of all tasks (proto/echo_history.h). Present
	 * together with capture.skipped_checkpoints. */
	int (*list_checkpoints)(struct apply_handle *h, struct value_buf *out,
				struct err *e);
	/* The log has what these did in the target: the `writers` of one poll
	 * of its capture, in the order of the log; some of them again when it
	 * is read again. NULL: its rows do not say who wrote them. */
	void (*learn)(struct apply_handle *h, struct bytes writers);
	/* For targets whose rows do not say who wrote them; NULL: they do, or
	 * nobody can tell. Behind the write of a group that waits, with its
	 * rows locked: 1: a capture of the connection that stands at position
	 * has told all that was committed there by then; 0: not yet;
	 * APPLY_CANNOT_TELL. */
	int (*is_told)(struct apply_handle *h, struct bytes position,
		       struct err *e);
	/* As a write that waits, for rows whose entry is not committed yet.
	 * It neither waits for the target's replies nor tries anything again,
	 * and only commit, rollback or close may follow. A rollback leaves no
	 * effect, and the target rolls back by itself if nothing follows
	 * within a fraction of a second. 1: that cannot be guaranteed for these
	 * rows, and nothing was sent. NULL: it never can. */
	int (*speculate)(struct apply_handle *h, const struct apply_group *g,
			 struct err *e);
	/* Errors as of write, save ERR_DATA. After speculate also 1: the target
	 * did not take the group, nothing is written, and write finds out why.
	 */
	int (*commit)(struct apply_handle *h, struct err *e);
	/* Both, or NULL. send begins to write a group of one call, and does not
	 * wait for the target. It may follow one unconfirmed group, and then
	 * commits only if that has. It keeps nothing of g. 1: nothing was sent,
	 * and the group is for write. Only these two and close may be called
	 * while a group is unconfirmed. */
	int (*send)(struct apply_handle *h, const struct apply_group *g,
		    struct err *e);
	/* Waits for the oldest unconfirmed group. 1: neither it nor a later one
	 * was written, and write finds out why. Errors as of write, save
	 * ERR_DATA. */
	int (*confirm)(struct apply_handle *h, struct err *e);
	/* What was written stays, whatever happens to the target: before it is
	 * told to anybody that the log may forget it. NULL: it always does. */
	int (*flush)(struct apply_handle *h, struct err *e);
	/* Of a target that cannot be asked to sync its files, whose flush only
	 * says that it still has all: so long behind a write a power cut may
	 * take that back, and the log retains it. NULL: its flush syncs. */
	int64_t (*unsynced_us)(const struct apply_handle *h);
	/* It is to be written once in so long a time, with all that has come by
	 * then in one transaction; sooner where that is much. NULL, 0: as soon
	 * as there is something. */
	int64_t (*period_us)(const struct apply_handle *h);
	/* Both, or NULL. The interval at which the target's readers want a sign
	 * of life, 0: never; and the call that gives one, between two writes
	 * and only while the sync's sources are being captured. */
	int64_t (*heartbeat_us)(const struct apply_handle *h);
	int (*heartbeat)(struct apply_handle *h, struct err *e);
	void (*interrupt)(struct apply_handle *h);
	void (*close)(struct apply_handle *h); /* NULL is allowed */
};

#endif
