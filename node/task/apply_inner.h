/* Apply, between its files. */
#ifndef NODE_TASK_APPLY_INNER_H
#define NODE_TASK_APPLY_INNER_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/arena.h"
#include "cluster/core/outcome.h"
#include "node/task/apply.h"
#include "node/task/apply_rebuild.h"
#include "node/task/quality.h"

/* -- apply.c has their picture --------------------------------------------- */
enum apply_phase {
	APPLY_OPEN,
	APPLY_ANNOUNCE,
	APPLY_CHECK,
	APPLY_PARK,
	APPLY_GATHER,
	APPLY_REPLAY,
	APPLY_SPAN,
	APPLY_WRITE,
	APPLY_LATCH,
	APPLY__PHASES
};
/* How a phase ends. */
struct apply_turn {
	enum apply_phase next; /* APPLY__PHASES: none, the step is over */
	int64_t wait_us;       /* then: until the next step at the latest */
};

/* -- apply_proposal.c: what the task wants to have in the log -------------- */
struct proposal {
	enum {
		PROPOSAL_WANTED,
		PROPOSAL_SENT,
		PROPOSAL_COMMITTED,
		PROPOSAL_DONE
	} state;
	uint64_t ticket, index; /* of the entry */
	unsigned n_sent;        /* how often */
	int64_t due_us;         /* SENT: then its fate counts as lost */
};

/* -- apply_group.c: what is going to be one target transaction --------------
 */
struct group {
	struct arena arena; /* what the rows lend */
	struct apply_row *rows;
	bool *is_out; /* one a row: the ledger has it, it is not written */
	size_t n, cap;
	size_t most;      /* so many are enough (group_pace) */
	size_t n_changes; /* of them: those that were not read */
	/* See apply_omit.c. */
	struct value_buf mark; /* rows that the target keeps as they are */
	size_t *kept, n_kept;  /* their places; is_out, too */
	unsigned n_newer;      /* how often it told of such */
	size_t n_written;  /* are out because a target without transactions has
			      them */
	size_t n_replayed; /* rows of letters among those that are sent */
	bool writes_over;  /* and keeps none */
	uint64_t at;       /* the last entry that was looked at */
	connection_set open; /* connections whose transaction goes on */
	/* apply_row.txn: the last that was given, and that of each source. */
	uint32_t n_txns, txns[CATALOG_CONNECTIONS + 1];
	/* Where the last one stands: its entry, and its number there. */
	uint64_t txn_index;
	uint32_t txn_nth;
	uint64_t last; /* the last entry that was taken */
	/* Up to here all transactions are whole. */
	size_t n_whole;
	uint64_t whole_index;
	int64_t stamp_us;     /* of the newest of these rows */
	uint32_t span_source; /* it is a span of this connection; 0: rows */
	bool is_prepared;     /* parked keys have been looked for */
	bool keeps_order;     /* it was refused in another one */
	bool is_expanded;     /* and chains stand in their places */
	size_t orphans_at;    /* n_whole when a row lacked what it refers to */
};

/* A row of the group, to be found by apply_row_digest. */
struct digested {
	uint64_t digest;
	size_t row;
};

/* -- apply_large.c: one that is too large to be held ------------------------
 * Its end is looked for first, and none of its rows is kept. Then it is read
 * again from its beginning, and goes to the target in pieces of whole entries,
 * each of them as the group, in one target transaction. Rows that became
 * letters are left out of it by their place, whenever it begins again.
 *
 *   off ─more than a group, its end not there─▶ looking ─end─▶ writing ─▶ off
 *                      writing: refused rows, it begins again ─┘
 */
struct large_out {
	uint64_t index; /* of the entry */
	uint32_t nth;   /* row of ours in it, from 0 */
};
struct large {
	bool is_on;
	uint64_t end;    /* its last entry; 0: not found yet */
	bool has_begun;  /* the target holds pieces of it */
	bool is_undone;  /* and holds them no more: begin again */
	bool is_checked; /* it was refused at its end: each piece says why */
	/* None did: all of its rows become letters; and in vain, so do those
	 * that only stand in the same entries. */
	bool is_refused, is_all_refused;
	char why[CONNECTOR_TEXT_MAX];
	bool is_sorted;   /* outs */
	uint64_t looked;  /* up to here parked keys have been looked for */
	uint64_t n_bytes; /* of the pieces that were written */
	uint64_t n_rows, n_replayed;
	int64_t stamp_us, from_us, told_us;
	struct large_out *outs; /* at most LIMIT_LETTERS */
	size_t n_outs, cap;
};

/* -- apply_letter.c: rows that are not written ------------------------------
 */
enum letter_kind {
	LETTER_REFUSED, /* the target refused it */
	LETTER_FOLLOWS, /* its key is parked */
	LETTER_DIFFERS  /* a row of the load; a Difference */
};
struct letter {
	enum letter_kind kind;
	struct proposal proposal;
	size_t row; /* of the group */
	int code;
	char text[CONNECTOR_TEXT_MAX];
	struct value_buf existing;
	struct cargo_list cargo; /* large values of existing */
	uint64_t begun_index;    /* of the announcement that it named */
	/* It deletes a row of which the target refused a later version: the one
	 * that is there goes now, and not when the letters are replayed. What
	 * it refers to may have another key by then, and so would the row. */
	bool is_written;
};
struct letters {
	struct letter *list;
	size_t n, cap, n_done;
	unsigned n_ignored; /* in a row: the ledger would not have them */
	/* Rows of the group in whose place a chain is written. */
	size_t *replays;
	size_t n_replays, cap_replays;
};

/* -- apply_whole.c: loads that are written as a whole -----------------------
 */
struct whole {
	enum { WHOLE_OFF, WHOLE_ON, WHOLE_VAIN } state;
	uint64_t end; /* the entry by which all is loaded; UINT64_MAX: later */
};

/* -- apply_omit.c: rows that stay as they are --------------------------------
 * A row that was kept lately. */
struct omit {
	uint64_t digest, upto; /* of its name; the log had so much then */
	int64_t last_us;
	unsigned n; /* changes, one after the other */
};

/* -- apply_span.c: rows that stand in their source --------------------------
 * A group of its own. Where the target cannot read them, the capture hears of
 * it by what the task reports, and tells them. */
struct spanned {
	uint64_t refused; /* this entry: it was tried */
	uint64_t awaited; /* the capture waits to hear that we got so far */
};

/* -- apply_wait.c: rows that wait for rows that they refer to ---------------
 */
struct waits {
	/* Letters of ERR_UNFIT: how many waited at their last replay, the rest
	 * behind it, and its end. */
	size_t n_unfit;
	int64_t unfit_rest_us, unfit_due_us;
	/* Letters of ERR_REFERRED: how many waited at their last replay, when
	 * that was, and the rest behind it. */
	size_t n_referred;
	int64_t referred_at_us, referred_rest_us;
	bool is_stirred; /* rows were written since */
	bool is_on;      /* there may be some */
	int64_t due_us, patience_us;
	uint64_t applied;       /* the checkpoint when it was looked last */
	struct proposal replay; /* that is under way */
};

/* -- apply_numbers.c: does the target number new rows as it should? ---------
 */
struct numbers_look {
	int64_t due_us;
	int n_told;                /* tables that were said to do otherwise */
	char table[ERR_TABLE_MAX]; /* the first of them */
};

/* -- apply_older.c: the target is not the server that it was ----------------
 */
struct older {
	uint64_t than;      /* it was said that it lacks this entry */
	uint64_t gap_index; /* it was opened behind this gap of its capture */
	int64_t gap_us;
	uint64_t writer; /* apply_setup.writer, for the next time */
	/* Until then its capture may find out what it is; 0: it has. */
	int64_t until_us;
	uint64_t looked; /* for that, in the log */
	uint64_t sought; /* likewise, by older_gives_up */
};
/* It was opened, and has this checkpoint. */
void older_begin(struct apply *a, uint64_t applied);
/* 1: nothing is written yet; ERR_CLOSED: open it anew. */
int older_step(struct apply *a, struct err *e);
/* The log has no more what the target lacks. True: its capture has it compared
 * with the other sides, and the task goes on from there. */
bool older_gives_up(struct apply *a);
/* As older_step, of an entry that is read. */
int older_take(struct apply *a, const struct task_entry *entry, struct err *e);

/* -- apply_copy.c: is a one-way target what it was left as? ----------------
 */
struct copy {
	bool is_on, is_compared;   /* it is one; it may be compared */
	struct copy_table *tables; /* one a table of the task */
	size_t n, next;
	bool is_fresh; /* it was opened, and not looked at */
	bool has_loss; /* that the ledger does not have yet */
	/* Then it goes on behind this entry, from that checkpoint; 0: no. */
	uint64_t skip_to, applied;
	int64_t due_us, tell_us;
	bool has_news;            /* a table's trace has */
	int64_t take_us;          /* they are not read before */
	struct err problem, told; /* of this round, and of the last */
};
/* apply_traces.c: as trace_check and trace_take, of the table at this place. */
struct trace;
int traces_check(struct apply *a, size_t at, struct trace *t, uint64_t touch);
int traces_take(struct apply *a, size_t at, struct trace *t);
void copy_free(struct copy *x);
/* It was opened, and has this checkpoint. True: that is not where it goes on.
 */
bool copy_begin(struct apply *a, uint64_t applied);
/* 1: nothing is written yet; ERR_CLOSED: open it anew. */
int copy_step(struct apply *a, struct err *e);
/* The log has no more what comes next. True: it is compared instead. */
bool copy_gives_up(struct apply *a);
/* These rows are about to be written; all of the group, so many, are. */
void copy_send(struct apply *a, const struct apply_group *g);
void copy_written(struct apply *a, size_t n_rows);
/* `deletes: keep`: is it nothing for the copies? A row that gets another key
 * is not deleted. */
bool copy_keeps(const Synod__Definition__Table *t, const struct change *c);

/* -- apply_latch.c: written, and not committed yet --------------------------
 */
struct latch {
	bool is_on;
	size_t n; /* rows that were written */
	int64_t from_us, until_us;
	uint64_t heard; /* digest of the capture's position */
	/* Up to here the log was asked which rows of the group have newer
	 * changes; 0: it was not. */
	uint64_t looked;
	bool is_missed; /* the log did not get it in time */
};

enum {
	KEEP_ROWS = 256,          /* that are remembered */
	APPLY_LETTERS_SENT = 512, /* at once */
	APPLY_LETTERS_IGNORED = 5,
	APPLY_LETTER_MS = 1000,    /* for its fate; twice as long each time */
	APPLY_LOOK_ENTRIES = 4096, /* a step */
	APPLY_LOOK_LARGE = 64,     /* likewise, of a large one */
	APPLY_TELL_US = 1000 * 1000,
	APPLY_WAIT_US = 10 * 1000,
};

/* The tables as the target has them, with their constants: apply_slice.c. */
struct slices {
	const struct connector_table *tables;
	struct arena arena, rows; /* of the tables; of one call */
};

struct apply {
	const struct task_spec *spec;
	const struct task_ports *ports;
	pthread_mutex_t lock; /* of handle: apply_wake is any thread's */
	struct apply_handle *handle;
	enum task_state state;
	/* Any thread reads these two: the phase that it is in, or was in last,
	 * and since when it has not got on; 0: it has nothing to do. */
	_Atomic enum apply_phase phase;
	_Atomic int64_t busy_us;
	struct task_retry retry;
	struct task_tables tables; /* lent to the handle while it is open */
	struct convert *convert;   /* likewise of these tables */
	struct quality *quality;   /* likewise */
	struct slices slices;      /* likewise */
	uint64_t applied;          /* the target's checkpoint */
	uint64_t lost;             /* it was seen to have all up to here */
	struct older older;
	struct copy copy;
	uint64_t settled; /* up to there it survives a crash of the target */
	uint64_t upto;    /* nothing between these two concerns the target */
	int64_t caught_up_us; /* when the log was last read to its end */
	int64_t converted_us; /* what rules and transforms took so far */
	struct proposal announcement; /* see announce_step */
	struct group group;
	struct large large;
	struct letters letters;
	struct apply_row *sent; /* rows of the group without those left out */
	size_t *sent_row, sent_cap;
	struct omit *keeps; /* KEEP_ROWS of them, once a row was kept */
	struct latch latch;
	bool is_fresh; /* the target was opened for the group at hand */
	struct spanned spanned;
	struct whole whole;
	struct rebuild rebuild;
	/* Up to here a transaction that is too large to become letters is
	 * written in pieces, each for itself. */
	uint64_t cut_upto;
	struct waits waits;
	struct numbers_look numbers;
	bool is_slow;       /* and it was said */
	struct err held_up; /* why the last group could not be written yet */
	uint64_t last_ticket;
	int64_t large_us; /* the last write since there was a large one; or 0 */
};

static inline uint32_t apply_connection(const struct apply *a)
{
	return task_connection(a->spec->id);
}

static inline int64_t apply_now(const struct apply *a)
{
	return a->ports->now_us(a->ports->ctx);
}

static inline uint64_t apply_decided(const struct apply *a)
{
	return a->ports->decided(a->ports->ctx);
}

/* NULL: it is no longer in force. */
static inline const Synod__Definition__Sync *apply_sync(const struct apply *a)
{
	return catalog_sync(a->spec->catalog, task_sync(a->spec->id));
}

static inline uint64_t apply_row_digest(const struct apply_row *row)
{
	return task_row_digest(row->change.table_id, row->change.key);
}

static inline bool apply_is_same_row(const struct apply_row *a,
				     const struct apply_row *b)
{
	return a->change.table_id == b->change.table_id &&
	       bytes_compare(a->change.key, b->change.key) == 0;
}

/* Of a change of its key. */
static inline bool apply_is_first_half(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE && row->change.is_key_changed;
}

static inline struct apply_turn apply_goes_to(enum apply_phase next)
{
	return (struct apply_turn){.next = next};
}

static inline struct apply_turn apply_waits(int64_t wait_us)
{
	return (struct apply_turn){.next = APPLY__PHASES, .wait_us = wait_us};
}

/* It has written something, or has nothing to write. */
static inline void apply_got_on(struct apply *a)
{
	atomic_store(&a->busy_us, 0);
}

/* -- apply_open.c ---------------------------------------------------------- */
struct apply_turn phase_open(struct apply *a);
void apply_close_target(struct apply *a);
/* Close the target, and report why. They give the wait until the next step. */
int64_t apply_fail(struct apply *a, const struct err *e);
int64_t apply_fail_with(struct apply *a, const struct err *e, const char *hint);
int64_t apply_fail_letters(struct apply *a, const char *why);
/* Until a target that is closed is opened again; 0: now. */
int64_t apply_retry_wait_us(const struct apply *a);

/* -- apply_write.c --------------------------------------------------------- */
struct apply_turn phase_write(struct apply *a);
struct apply_turn phase_latch(struct apply *a);
struct apply_turn phase_span(struct apply *a);

/* -- apply_group.c, apply_large.c, apply_letter.c -------------------------- */
void group_init(struct group *g);
void group_free(struct group *g);
/* Empty, and what is behind `after` comes next. */
void group_begin(struct group *g, uint64_t after);
/* Take what the log has, as far as it fits. 1: n_whole rows (0 is possible)
 * stand ready to be written; 0: nothing concerns the target, or the end of a
 * transaction is not there yet; *has_more: the log was not read to its end.
 * ERR_NOTFOUND, ERR_CORRUPT. */
int group_gather(struct apply *a, bool *has_more, struct err *e);
/* The change as a row of its table; what it lends is a copy of the group's, and
 * so are large values that it only names. ERR_CORRUPT, ERR_NOTFOUND. */
int group_row(struct apply *a, const struct connector_table *table,
	      const struct change *change, struct apply_row *out,
	      struct err *e);
/* One more row at its end; not yet set. */
struct apply_row *group_push(struct group *g);
/* What the target gets of the entry. ERR_CORRUPT. */
int group_deliveries(const struct apply *a, const struct task_entry *entry,
		     struct delivery_reader *out);
/* Room for n rows behind the first `at` ones; not yet set. */
void group_make_room(struct group *g, size_t at, size_t n);
/* Rows of one more entry: as many as are ours; ERR_CORRUPT. */
int group_take(struct apply *a, const struct task_entry *entry, struct err *e);
/* A row lacks what it refers to: does the log go on, where that may be? Then
 * the group takes more of it first, unless it took too long as it is. */
bool group_may_grow(struct apply *a, const struct apply_rejects *rejects,
		    int64_t took_us);
/* Sorts by digest, and equal ones by their place. */
void digested_sort(struct digested *list, size_t n);
/* Of a sorted list the first whose digest is not smaller; n: there is none. */
size_t digested_find(const struct digested *list, size_t n, uint64_t digest);
/* Enough for one call to the target? */
bool group_is_full(const struct group *g);
/* So long one of n rows took: applications wait for what it has locked, and the
 * next ones are of a size that takes LIMIT_APPLY_GROUP_MS at most. */
void group_pace(struct group *g, size_t n, int64_t took_us);

void large_free(struct large *l);
/* Off, and the group begins anew behind apply.upto; keeps memory. */
void large_clear(struct apply *a);
/* The group, whose end is not there yet, is one. */
void large_begin(struct apply *a);
/* Its end was found: write it. */
void large_found(struct apply *a, uint64_t end);
/* What reaches to this entry is written as one, however small it is. */
void large_force(struct apply *a, uint64_t end);
/* The next piece becomes the group: 1, or ERR_NOTFOUND, ERR_CORRUPT. */
int large_piece(struct apply *a, struct err *e);
/* Does the piece that is the group have one behind it? */
bool large_goes_on(const struct apply *a);
/* The piece, n rows of it, is in the target: on to the next. ERR_LIMIT: rows of
 * one transaction that are letters are too many. */
int large_written(struct apply *a, size_t n, struct err *e);
/* The target undid all of it, and letters are under way for rows of the piece:
 * once they are done, large_again. */
void large_undone(struct apply *a);
/* The target refused it at its end, for a row that nobody knows. True: it is
 * written once more, and each piece is asked. */
bool large_may_check(struct apply *a);
/* No piece did know: it is refused as a whole. True: its rows become letters,
 * piece by piece; or, where these would be too many, each piece is written for
 * itself, and what breaks the rule becomes letters. */
bool large_is_refused(struct apply *a, const struct err *why);
/* Of such a piece, n rows that would be written: ERR_DATA; else 0. */
int large_refuse(struct apply *a, size_t n, struct apply_rejects *rejects);
/* From its beginning, without the rows that have letters. ERR_LIMIT. */
int large_again(struct apply *a, struct err *e);

void letters_clear(struct letters *l);
void letters_free(struct letters *l);
/* Rows of the group whose key is parked. */
void letters_look(struct apply *a);
/* The same of n rows that have taken the place of one. */
void letters_look_replayed(struct apply *a, size_t first, size_t n);
/* Later changes of rows that are refused. */
void letters_follow(struct apply *a);
/* What the target said about rows of `sent`. */
void letters_take(struct apply *a, const struct apply_rejects *rejects);
/* Propose what is wanted; take out of the group what the ledger has. True when
 * nothing is open. */
bool letters_step(struct apply *a);
/* The ledger takes no letter that it should take. */
bool letters_are_stuck(const struct letters *l);
/* Is this key of the row's table parked, and not on its way? */
bool letters_has_parked(const struct apply *a, const struct apply_row *row,
			struct bytes key);

/* -- apply_whole.c --------------------------------------------------------- */
/* Before the log is read on. */
void whole_look(struct apply *a);
/* Is the load to be whole, and not there at this entry? */
bool whole_goes_on(const struct apply *a, uint64_t index);
/* The target refuses rows of a load for a rule about several rows, and there is
 * more of it: the group begins anew. */
bool whole_begins(struct apply *a, const struct apply_rejects *rejects);
/* A load that is whole was refused at its end: likewise, in pieces. */
bool whole_is_in_vain(struct apply *a);
void whole_written(struct apply *a);

/* -- apply_span.c ---------------------------------------------------------- */
/* Is the entry one that stands alone in its group? */
bool span_is(const struct task_entry *entry);
/* 1: its rows, *n of them, are written; 0: not yet, or they come behind it and
 * the group is over, *wait_us. */
int span_write(struct apply *a, uint64_t *n, int64_t *wait_us, struct err *e);

/* -- apply_wait.c ---------------------------------------------------------- */
void waits_begin(struct waits *w);
/* A row has become one that waits. */
void waits_expect(struct apply *a);
/* Rows were written: what referred to one that waits may have been among them.
 */
void waits_stir(struct apply *a);
/* Between two groups. An error is the connector's. */
int waits_step(struct apply *a, struct err *e);
/* The next step is not later than this. */
int64_t waits_due_us(const struct apply *a, int64_t wait_us);

/* -- apply_numbers.c --------------------------------------------------------
 * Between two groups. An error is the connector's. */
int numbers_step(struct apply *a, struct err *e);

/* -- apply_proposal.c ------------------------------------------------------ */
/* Proposes the command that has this body. False: the node does not take it
 * now. */
bool proposal_send(struct apply *a, struct proposal *p,
		   const ProtobufCMessage *body);
/* Takes the fate, if it is this one's. */
void proposal_fate(struct proposal *p, const struct task_fate *fate);

/* -- apply_announce.c ------------------------------------------------------ */
/* What the task says whenever it has opened its target: it begins. When it has
 * heard itself, its node knows all letters that were proposed before (by
 * another process, by itself, perhaps in this very epoch), and no others of
 * them will count: none comes late, to park a row that was written meanwhile.
 * True when it is done. */
bool announce_step(struct apply *a);

/* -- apply_omit.c -----------------------------------------------------------
 */
/* Before the group is written: rows that the log knows a newer change of, made
 * in the target. */
void omit_look(struct apply *a);
/* The group was not written. True: it goes again, without the rows that the
 * target has newer ones of, or with all that were kept. */
bool omit_again(struct apply *a, const struct apply_rejects *rejects);

/* These rows of the group have newer changes in the target. True: there are
 * any, and the group goes again, without them or with all that were kept. */
bool omit_rows(struct apply *a, const size_t *rows, size_t n);
/* May a row of the group be kept at all; may this one? */
bool omit_is_on(const struct apply *a);
bool omit_may(const struct apply *a, const struct apply_row *row);
/* Rows that are about to be written, in order: which of them should be there
 * (apply_row.is_there)? */
void omit_expect(const struct apply *a, struct apply_row *rows, size_t n);

/* -- apply_past.c ---------------------------------------------------------- */
/* Before the group is written: read rows that the log knows to be past. */
void past_look(struct apply *a);
/* True: the target knows of more, and the group goes again without them. */
bool past_take(struct apply *a, const struct apply_rejects *rejects);

/* -- apply_latch.c ----------------------------------------------------------
 * Is the group to be written and not yet committed? */
bool latch_wants(const struct apply *a);
/* It is, n rows of it, since from_us. */
void latch_begin(struct apply *a, size_t n, int64_t from_us);
/* 1: it is committed; 0: not yet (is_on), or it goes again; *wait_us. */
int latch_step(struct apply *a, int64_t *wait_us, struct err *e);

/* -- apply_arrange.c -------------------------------------------------------
 * The n rows that are to be written, where the target locks them in order.
 * False: none has changed its place. */
bool arrange(struct apply *a, size_t n);

/* -- apply_emptied.c --------------------------------------------------------
 * The target refuses to empty a table. 1: each of its rows is to be deleted for
 * itself, and the group goes again, once their letters are decided; 0: no, or
 * it is part of a large transaction. */
int emptied_expand(struct apply *a, const struct apply_rejects *rejects,
		   struct err *e);

/* -- apply_convert.c --------------------------------------------------------
 */
/* The n rows that are to be written, by the rules of their tables. ERR_DATA:
 * rejects names those that become letters; when it names none, e says why the
 * task has to stop. */
int sent_ask(struct apply *a, size_t n, struct apply_rejects *rejects,
	     struct err *e);
/* A key for people. */
enum { APPLY_KEY_TEXT = 128 };
const char *apply_key_text(const struct apply_row *row, struct bytes key,
			   char out[APPLY_KEY_TEXT]);
/* The n rows that are to be written, into the form of the target. ERR_DATA:
 * rejects names those that have none there. */
int sent_convert(struct apply *a, size_t n, struct apply_rejects *rejects,
		 struct err *e);
/* What the target has instead, into the form of the log. */
void rejects_convert(struct apply *a, struct apply_rejects *rejects);

/* -- apply_slice.c: tables and rows with the target's constants -------------
 */
/* The tables for apply_open, until it is closed. */
const struct connector_table *slices_open(struct apply *a);
void slices_close(struct slices *p);
/* Rows as the connector takes them, until the next call. */
const struct apply_row *slices_rows(struct apply *a,
				    const struct apply_row *rows, size_t n);
/* The connector's apply_write, of rows and rejects as the task has them. */
int slices_write(struct apply *a, const struct apply_group *g,
		 struct apply_rejects *rejects, struct err *e);

/* -- apply_pair.c ----------------------------------------------------------
 * The n rows that are to be written, in the form of the target: those that get
 * another key in place of those that are gone. Returns how many are left. */
size_t pairs_join(struct apply *a, size_t n);
/* Which rows of the group that go on under another key may be left as they are,
 * with the other one written beside them (apply_row.may_stay)? */
void pairs_look(struct apply *a);
/* Was a first half refused where a kept row may have its new key? Its second
 * half is the next row of the group, and must not be written over that one. */
bool pairs_meets_omitted(const struct apply *a, const struct apply_reject *r);

/* -- apply_replay.c: chains in place of the rows that mark them -------------
 * Only when all letters of the group are decided: then what is in front of the
 * place is in the chain. Letters may be wanted again. ERR_CORRUPT. */
int replay_expand(struct apply *a, struct err *e);
static inline struct ledger_place apply_place(const struct apply *a,
					      const struct apply_row *row,
					      struct bytes key)
{
	return (struct ledger_place){
		.connection_id = apply_connection(a),
		.table_id = row->change.table_id,
		.key = key,
		.index = row->index,
		.ordinal = row->ordinal,
	};
}

#endif
