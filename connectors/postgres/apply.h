/* Apply: what the handle of interface/apply.h holds, shared by its files.
 *
 *   apply.c         open and close
 *   checkpoint.c    the fence, and where the checkpoint moves
 *   apply_write.c   a group, and what it means when it is refused
 *   apply_pipe.c    its rows as one pipeline
 *   apply_parallel.h  a large one on several sessions
 *   apply_model.c   the constraints, for the planner
 *   apply_plan.h    the planned statements as sets
 *   apply_set.c     a set as one statement over arrays
 *   apply_speculate.c  a transaction begun before its entry is committed
 *   apply_ahead.c   a group sent before the previous one is confirmed
 *   apply_copy.c    a set of rows that were read, by COPY
 *   apply_span.c    rows of a load that are read from their source
 *   apply_sql.c     the statement of a row, and of a set
 *   apply_apart.c   those of a copy with a key of its own
 *   apply_send.c    prepared statements, in a pipeline or one by one
 *   apply_compare.c rows of a load that the target already has
 *   apply_reject.c  which rows stand in the way
 *   apply_screen.c  those of them that are rejected for their own values
 *   apply_refs.c    rows that refer to rows
 *   apply_fit.c     rows that a column did not hold
 *   apply_rival.c   who has a value that a row wants
 *   apply_yield.c   rows that exchange unique values
 *   apply_newer.c   which rows somebody has just changed
 *
 * One thread, save pg_apply_interrupt. */
#ifndef CONNECTORS_POSTGRES_APPLY_H
#define CONNECTORS_POSTGRES_APPLY_H

#include "base/map.h"
#include "connectors/common/constraint/key_cache.h"
#include "connectors/common/fence/fence.h"
#include "connectors/common/types/limit.h"
#include "connectors/interface/apply.h"
#include "connectors/postgres/heir.h"
#include "connectors/postgres/schema.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/watchdog.h"
#include "connectors/postgres/writers.h"
#include "proto/definition.pb-c.h"

enum apply_op {
	APPLY_PUT,
	APPLY_PATCH,
	APPLY_EARLY_PATCH, /* if the row is there */
	APPLY_DELETE,
	APPLY_DELETE_ONE, /* of a table without a key: keyless.h */
	APPLY_TRUNCATE,
	APPLY_MOVE,
	APPLY_EARLY_MOVE,
	APPLY_RENAME,    /* the row gets another key: heir.h */
	APPLY_BEQUEATH,  /* it goes, and another one is in its place */
	APPLY_READ,      /* insert, or leave what is there */
	APPLY_READ_OVER, /* insert, or write over what differs */
	APPLY_SELECT,    /* what is there; of CHANGE_ABSENT: nothing is */
	APPLY_EXPECT,    /* the same, and locks it for a guarded write */
	APPLY_DIGEST,    /* a hash of what is there */
	APPLY_WRITER,    /* who wrote it */
	APPLY_KNOWN,     /* fails if the log does not have that */
	APPLY_UNBOUND,   /* fails if its DELETE would take others along */
	APPLY_YIELD,     /* it lets go of its unique values */
	APPLY_LOCK,      /* only of a set: its rows, in key order */
	/* Of a table with rules: pg_apply_steps. */
	APPLY_LOOK, /* is the row there? */
	APPLY_MUST, /* fails unless it is */
	APPLY_ADD,  /* insert, if it was not */
};

static inline bool pg_apply_is_patch(enum apply_op op)
{
	return op == APPLY_PATCH || op == APPLY_EARLY_PATCH;
}
static inline bool pg_apply_is_move(enum apply_op op)
{
	return op == APPLY_MOVE || op == APPLY_EARLY_MOVE;
}

/* A quicker way that was in vain: from which call on it is tried again, and how
 * many calls it has waited for that. */
struct apply_rest {
	uint64_t from, wait;
};

/* A key whose text the row may have in another spelling than the log: it is
 * written like any other column. */
static inline bool pg_apply_spells(const struct connector_table *t, size_t i)
{
	return t->table->fields[i]->is_key &&
	       t->table->fields[i]->collation[0] != '\0';
}

static inline bool pg_apply_has_heir(enum apply_op op)
{
	return op == APPLY_RENAME || op == APPLY_BEQUEATH;
}

struct apply_target {
	const struct connector_table *table;
	struct schema_table schema;
	struct heir_table heirs;
	const struct schema_column **columns; /* one a field */
	struct limit *limits;                 /* what each of them holds */
	bool can_truncate;
	bool takes_any_bytes; /* in a text: its database is SQL_ASCII */
	bool has_array_sql;   /* a statement over arrays can write its rows */
	bool has_sets;        /* and no trigger or cascade would notice that */
	/* Of a table without a key: no index may serve a delete. */
	bool lacks_index;
	uint64_t key_triggers; /* identifies its foreign keys: apply_guard.c */
	/* These show a rewrite or a new column: apply_guard.c */
	uint64_t storage, column_writers;
	bool has_binary;           /* COPY may bring its values so (binary.h) */
	struct apply_rest no_copy; /* COPY into it was refused */
	uint64_t n_own_writes;     /* apply_count.h */
	uint64_t screened_until;   /* the call: apply_screen.c */
	/* A row whose writer the log does not have stops the statement. */
	bool tells_writers;
	/* One a field, for the unique ones; NULL: not read yet. */
	const char **spares;
	uint64_t bound_call; /* in which heirs.bound was read last */
	/* For speculative writes: one may have an effect that a rollback does
	 * not undo; when that is checked again. */
	bool is_unsafe;
	int64_t guard_due_us;
};

static inline bool pg_apply_may_be_bound(const struct apply_target *t,
					 const struct apply_row *row)
{
	return t->heirs.bound && change_is_removal(&row->change);
}

/* Of other clients, each as the text of an array of virtual IDs, or empty. */
struct open_transactions {
	struct sql known;   /* a count has already been void because of them */
	struct sql awaited; /* by the current count */
	int64_t since_ms, asked_ms;
};

struct apply_handle {
	struct apply_setup setup;
	struct fence_owner owner;
	struct options options;
	struct wait_bell bell;
	struct session session;
	struct pg_watchdog watchdog; /* of additional sessions, too */
	struct apply_target *targets;
	struct arena schema_arena;
	const struct model *model; /* its tables are in the order of targets */
	struct arena model_arena;
	/* A plan has failed where log order did not, perhaps on a new index. */
	bool is_model_suspect;
	struct apply_rest no_model; /* it is not read again until then */
	bool forces_nested_loops;
	bool has_deferrable;
	struct sql checkpoint_sql;

	/* Statements that the session has prepared, by what they do. */
	struct map *statements;
	uint32_t n_statements;
	struct arena arena; /* of one group */
	struct value_buf text;
	struct value_buf
		*arrays; /* of one set; as many as a table has fields */
	size_t n_arrays;

	bool has_marks; /* the checkpoint takes them: proto/omitted.h */
	struct writers writers;
	struct writers_own own; /* the transaction at hand */

	struct value_buf copy; /* rows on their way, as COPY reads them */

	uint64_t n_calls;
	uint64_t n_copied; /* rows that came in by COPY */
	uint64_t n_again;  /* calls that were refused, and written anew in a
			      simpler way */
	bool is_open; /* a transaction of several calls waits for the next */
	struct speculative *speculative; /* in the arena; NULL: none is open */
	/* apply_ahead.c: unconfirmed groups, the older one's arena, and the
	 * pause after a failure. */
	struct writing *ahead[2];
	size_t n_ahead;
	struct arena ahead_arena;
	struct apply_rest no_ahead;
	struct parallel *parallel; /* NULL in an additional session */
	struct sql uncaptured_sql; /* fails where the target is captured */
	struct span_pool *spans;   /* NULL: no session is open for spans */
	const char *at_work;       /* the table whose statement runs; or NULL */
	struct key_cache keys;
	const char *row_rules; /* apply_rule.c; NULL: not read yet */
	bool is_lazy; /* commits do not wait for the disk: pg_apply_flush does
		       */
	struct open_transactions transactions;
};

int pg_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		  uint64_t *applied_index, struct err *e);
int pg_apply_submit(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e);
int pg_apply_flush(struct apply_handle *h, struct err *e);
int pg_apply_numbers(struct apply_handle *h, struct err *e);
int pg_apply_checkpoint(struct apply_handle *h, uint64_t *out, struct err *e);
int pg_apply_find(struct apply_handle *h, const struct apply_row *row,
		  uint64_t *digest, struct err *e);
int pg_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
		   struct err *e);
int pg_apply_look(struct apply_handle *h, size_t table, struct apply_sight *out,
		  struct err *e);
int pg_apply_statement(struct apply_handle *h, const char *sql, struct err *e);
bool pg_apply_has_marks(const struct apply_handle *h);
int pg_apply_list_checkpoints(struct apply_handle *h, struct value_buf *out,
			      struct err *e);
int pg_ahead_send(struct apply_handle *h, const struct apply_group *g,
		  struct err *e);
int pg_ahead_poll(struct apply_handle *h, int wait_ms, bool *is_written,
		  struct apply_rejects *rejects, struct err *e);
void pg_apply_learn(struct apply_handle *h, struct bytes writers);
bool pg_apply_has_own_writer(const struct apply_handle *h,
			     struct bytes writers);
void pg_apply_interrupt(struct apply_handle *h);
void pg_apply_close(struct apply_handle *h);

/* It was in vain once more: twice as many calls are spared as the last time. */
void pg_apply_rest(const struct apply_handle *h, struct apply_rest *r);
/* Likewise, but the pause doubles only if the last one has just ended. */
void pg_apply_back_off(const struct apply_handle *h, struct apply_rest *r);

/* What the column of a field holds, so that the server is not left to round,
 * pad or cut what does not fit: into t->limits. ERR_SCHEMA. */
int pg_apply_limit(struct apply_target *t, size_t i, struct err *e);

/* What follows is too large for one send: see watchdog.h. */
void pg_apply_arm(struct apply_handle *h, int stall_s);

/* An additional session that can write rows. It borrows from h, and has the
 * same application_name, by which a new owner and the watchdog find it. */
int pg_apply_open_extra(struct apply_handle *h, struct apply_handle **out,
			struct err *e);
void pg_apply_close_extra(struct apply_handle *extra);

/* -- apply_model.c --------------------------------------------------------- */
/* Sets has_array_sql, has_sets and has_binary from the table's schema. */
void pg_apply_choose_forms(struct apply_target *t);
/* Sets h->model. After an error, the previous one stays. */
int pg_apply_read_model(struct apply_handle *h, struct err *e);
enum apply_side_effects pg_apply_side_effects(const struct apply_handle *h,
					      uint32_t table_id);
bool pg_apply_is_independent(const struct apply_handle *h, uint32_t table_id);

/* -- apply_write.c --------------------------------------------------------- */
/* Arms the watchdog if the group needs it. */
void pg_apply_arm_for(struct apply_handle *h, const struct apply_group *g);
/* The part of pg_apply_submit that writes the group on the handle's session. */
int pg_apply_write_serial(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e);
/* Is the session of no use any more? */
static inline bool pg_apply_is_broken(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_CLOSED;
}

enum {
	/* A transaction of several calls may stand idle so long between two of
	 * them; then the server ends it. Of an owner that stands still where
	 * nobody else takes over: it holds locks. */
	APPLY_PAUSE_MS = 10000,
	/* For a lock that somebody else has: less than the second after which a
	 * server looks for dead-locks; of a transaction of several calls. */
	APPLY_LOCK_MS = 300,
	APPLY_LOCK_LONG_MS = 5000,
};

/* -- apply_sql.c ----------------------------------------------------------- */
/* Which fields a statement writes: one byte a field, 0 or 1. */
void pg_apply_sql(const struct apply_target *t, enum apply_op op,
		  const uint8_t *fields, struct sql *out);
/* "select a, b": all fields, as pg_apply_read_row reads them. */
void pg_apply_select_sql(const struct apply_target *t, struct sql *out);

/* What the operation of a row is sent as, one after the other: mostly as
 * itself. How many. */
enum { APPLY_STEPS_MAX = 3 };
struct apply_sending;
size_t pg_apply_steps(const struct apply_target *t,
		      const struct apply_sending *s,
		      enum apply_op out[APPLY_STEPS_MAX]);

/* A set of rows; each parameter is an array, one for each field that is a
 * member, in order. PATCH has one more, how many rows they are. */
void pg_apply_set_sql(const struct apply_target *t, enum apply_op op,
		      const uint8_t *fields, struct sql *out);
/* One that inserts or deletes, as part of a statement with other sets: so many
 * parameters are theirs. */
struct apply_statement;
void pg_apply_joined_sql(const struct apply_statement *set, size_t first,
			 struct sql *out);
bool pg_apply_is_member(const struct apply_target *t, enum apply_op op,
			const uint8_t *fields, size_t i);
void pg_apply_copy_sql(const struct apply_target *t, const uint8_t *fields,
		       struct sql *out);
/* Their columns without any row. */
void pg_apply_none_sql(const struct apply_target *t, const uint8_t *fields,
		       struct sql *out);
/* Rows of a table `from` with these columns into it: over what differs. */
void pg_apply_over_sql(const struct apply_target *t, const uint8_t *fields,
		       const char *from, struct sql *out);
/* Fails, with a division by zero, unless these columns have the types that they
 * had when the table was planned. */
void pg_apply_types_sql(const struct apply_target *t, const uint8_t *fields,
			struct sql *out);

/* -- apply_apart.c ---------------------------------------------------------
 * Rows come in a part of a WITH, whose column of field i is called ci. */
struct apply_apart {
	const struct apply_target *target;
	enum apply_op op;
	const uint8_t *fields;
	const char *from; /* that part */
};
/* Is this how the operation is written there? */
bool pg_apply_is_apart(const struct apply_target *t, enum apply_op op);
/* "(select ...)": one row, of parameters. */
void pg_apply_apart_row(const struct apply_apart *a, struct sql *out);
/* ", ... as (update ...)", or nothing where nothing is to be set. */
void pg_apply_apart_update(const struct apply_apart *a, struct sql *out);
/* " insert ...", of those that are not there. */
void pg_apply_apart_insert(const struct apply_apart *a, struct sql *out);

/* -- apply_send.c ---------------------------------------------------------- */
/* The target of a row; ERR_SCHEMA when the setup does not have its table. */
int pg_apply_target_of(struct apply_handle *h, const struct apply_row *row,
		       struct apply_target **out, struct err *e);
/* A PUT of a row that is there is a PATCH: it has to meet it. */
enum apply_op pg_apply_op_of(const struct apply_row *row);
/* Does the row tell field i, and may the operation write it? */
bool pg_apply_writes(const struct apply_row *row, enum apply_op op,
		     const struct apply_target *t, size_t i);
/* Is the value, which is set, what the column of field i would make of it?
 * ERR_DATA. */
int pg_apply_check(const struct apply_target *t, size_t i,
		   const struct value *v, struct err *e);
/* Append the text of a value that is set, as field i has it. ERR_DATA: the
 * column does not hold it. */
int pg_apply_text(const struct apply_target *t, size_t i, const struct value *v,
		  struct value_buf *out, struct err *e);

struct apply_statement {
	struct apply_target *target;
	enum apply_op op;
	const uint8_t *fields;
	bool is_set;
};
struct apply_params {
	const char **texts;
	int *lengths, *formats;
	int n;
};
/* In a pipeline. n_sent grows as with pg_apply_send. */
int pg_apply_send_statement(struct apply_handle *h,
			    const struct apply_statement *s,
			    const struct apply_params *p, unsigned *n_sent,
			    struct err *e);
/* A statement that is the same in every group, prepared likewise. */
int pg_apply_send_text(struct apply_handle *h, const char *sql,
		       const struct apply_params *p, unsigned *n_sent,
		       struct err *e);
/* Hand a row to libpq. n_sent grows by the results to come: one, or two when
 * its statement had to be prepared first (in a pipeline). */
struct apply_sending {
	struct apply_handle *h;
	const struct apply_row *row;
	enum apply_op op;
};
int pg_apply_send(const struct apply_sending *s, unsigned *n_sent,
		  struct err *e);
/* As pg_apply_send, outside of a pipeline: waits for the result. */
int pg_apply_run(const struct apply_sending *s, PGresult **out, struct err *e);
/* Likewise a statement that is not prepared. */
int pg_apply_run_text(struct apply_handle *h, const char *sql,
		      const struct apply_params *p, PGresult **out,
		      struct err *e);
/* Forget what is prepared: some of it may not be there. */
void pg_apply_forget_statements(struct apply_handle *h);
/* Likewise, but only those since n_statements was `first`. */
void pg_apply_forget_statements_from(struct apply_handle *h, uint32_t first);
/* Outside of a pipeline, the server drops them too. */
int pg_apply_drop_statements(struct apply_handle *h, struct err *e);
bool pg_apply_has_many_statements(const struct apply_handle *h);
/* Between groups: when there are too many, the server drops them, too. A PATCH
 * has one for each set of columns that it tells. */
int pg_apply_limit_statements(struct apply_handle *h, struct err *e);

/* -- apply_set.c ----------------------------------------------------------- */
/* The text of an array, value by value; its end, "}", is the caller's. ERR_DATA
 * adds nothing. */
struct apply_array {
	struct apply_handle *h;
	const struct apply_target *target;
	size_t field;
	struct value_buf *out;
};
int pg_apply_array_put(const struct apply_array *a, const struct value *v,
		       struct err *e);
struct apply_set;
/* Hand a set to libpq, in a pipeline, as one statement; n_sent as above. */
int pg_apply_send_set(struct apply_handle *h, const struct apply_set *s,
		      unsigned *n_sent, struct err *e);

/* -- apply_copy.c ---------------------------------------------------------- */
/* COPY outside of a pipeline, in an open transaction: feed appends to h->copy
 * and hands it over with pg_apply_copy_put. *out: what the server says to it,
 * good or bad, for PQclear. When feed fails it is ended, and the transaction is
 * of no use then. */
struct apply_copy {
	const char *sql;
	int (*feed)(void *ctx, struct err *e);
	void *ctx;
};
int pg_apply_copy_run(struct apply_handle *h, const struct apply_copy *c,
		      PGresult **out, struct err *e);
/* When there is enough of it, or at the end. */
int pg_apply_copy_put(struct apply_handle *h, bool is_end, struct err *e);
/* Write a set of rows that were read so. */
int pg_apply_copy(struct apply_handle *h, const struct apply_set *s,
		  PGresult **out, struct err *e);

/* -- apply_span.c ---------------------------------------------------------- */
int pg_apply_span(struct apply_handle *h, const struct apply_span *s,
		  uint64_t *n_rows, struct err *e);
void pg_apply_end_spans(struct apply_handle *h);

/* -- apply_refs.c ----------------------------------------------------------
 * As interface/apply.h says; outside of a pipeline. */
int pg_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		   size_t n, struct row_deps *r, struct err *e);
int pg_apply_open_reader(struct apply_handle *h,
			 const struct connector_table *table,
			 struct reader_handle **out, struct err *e);
int pg_apply_rollback(struct apply_handle *h, struct err *e);
int pg_apply_referrers(struct apply_handle *h, const struct apply_referrers *to,
		       struct err *e);
int pg_apply_is_referred(struct apply_handle *h,
			 const struct connector_table *t, struct err *e);
/* The lookups for the tables' keys, which it reads if necessary. */
int pg_apply_lookups(struct apply_handle *h, struct row_deps_target *out,
		     struct err *e);
/* The rows of the group in one statement, for they refer to each other. 1: they
 * are written; 0: they cannot be, or not so. In an open transaction. */
int pg_apply_join(struct apply_handle *h, const struct apply_group *g,
		  struct err *e);

/* -- apply_fit.c -----------------------------------------------------------
 * As row_deps_target.fit; ctx is the handle. */
int pg_apply_fit(void *ctx, const struct apply_row *rows, size_t n,
		 bool *is_fit, struct err *e);

/* -- apply_rival.c ---------------------------------------------------------
 * As row_deps_target.rival; ctx is the handle. */
int pg_apply_find_rival(void *ctx, const struct row_deps_key *key,
			const struct apply_row *row, struct value_buf *out,
			struct err *e);

/* -- apply_yield.c ---------------------------------------------------------
 * What the target has in place of the row lets go of its unique values, if it
 * can: of those that the row changes, or of all if it takes it away. In an open
 * transaction. */
int pg_apply_yield(struct apply_handle *h, const struct apply_row *row,
		   struct err *e);
/* Likewise for rows of one table, in one pipeline. 1: it had no effect. */
int pg_apply_yield_all(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct err *e);

/* -- apply_denied.c --------------------------------------------------------
 * Behind ERR_PERMISSION, which it returns: e says what to grant, and which
 * table's rows need it, as far as that can be told. Ends the transaction. */
int pg_apply_denied(struct apply_handle *h, struct err *e);

/* -- apply_newer.c --------------------------------------------------------- */
/* Outside of a transaction. APPLY_NEWER for each; perhaps none is, any more. */
int pg_apply_find_newer(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e);
/* In front of the commit: behind savepoints each part of the transaction has
 * written under an id of its own, which the stream does not tell. */
int pg_apply_note_writers(struct apply_handle *h, const struct apply_group *g,
			  struct err *e);

/* -- apply_rule.c ---------------------------------------------------------- */
/* In an open transaction: deferred rules of single rows are asked at once from
 * now on. */
int pg_apply_ask_by_row(struct apply_handle *h, struct err *e);

/* -- apply_screen.c -------------------------------------------------------- */
/* Does the result report a violated CHECK or NOT NULL constraint? */
static inline bool pg_apply_is_invalid(const PGresult *r)
{
	return pg_session_has_state(r, "23514") ||
	       pg_session_has_state(r, "23502");
}
/* The table has rejected a row, so its rows are screened for a while. */
void pg_screen_watch(const struct apply_handle *h, struct apply_target *t);
bool pg_screen_is_watched(const struct apply_handle *h,
			  const struct apply_target *t);
/* Outside of a transaction; it writes nothing. ERR_DATA: the rejects name rows
 * of watched tables that no order could write. There may be others. */
int pg_screen_group(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e);

/* -- apply_compare.c ------------------------------------------------------- */
/* The values of a row that was selected. */
int pg_apply_read_row(struct apply_handle *h, const struct apply_target *t,
		      const PGresult *r, struct value *values, struct err *e);
/* A row of the table as it is: in `existing`, a CHANGE_READ, when it is not
 * what the READ or ABSENT says. 1: it differs; 0: it is the same, or not there.
 */
int pg_apply_compare(struct apply_handle *h, const struct apply_row *row,
		     struct value_buf *existing, struct err *e);
/* Adds an APPLY_DIFFERS for each wanted row that differs. Outside of a
 * pipeline. */
int pg_apply_compare_rows(struct apply_handle *h, const struct apply_group *g,
			  const bool *is_wanted,
			  struct apply_rejects *differing, struct err *e);

/* -- apply_reject.c -------------------------------------------------------- */
/* Fills in the reject of a row that was refused. r is the server's result;
 * NULL: the row could not be sent. */
void pg_apply_explain(const struct apply_sending *s, const struct err *why,
		      const PGresult *r, struct apply_reject *out);
/* After the call was undone; see connectors/common/planner/isolate.h. 0: it is
 * written after all. Otherwise no transaction is open, and ERR_DATA names the
 * rejected rows. */
int pg_apply_find_rejects(struct apply_handle *h, const struct apply_group *g,
			  bool may_lack_parents, struct apply_rejects *rejects,
			  struct err *e);

#endif
