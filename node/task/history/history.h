/* History: the versions that the rows of one table have had, from the change
 * log alone. docs/internals/design/history.md says what "as of a time" means,
 * and when the log cannot answer.
 *
 *   history_open, then history_step until it returns 0: one pass over the
 *   retained log, which spools the table's events to a temporary file. To
 *   cancel, stop calling it. Afterward, in any order:
 *     history_summary               how far back the log reaches, and its gaps
 *     history_check, history_next   the rows as of query.at
 *     history_fold                  all versions, bucket by bucket
 *
 * Values have the log's form, and the fields of the table in query.catalog,
 * also where the table had another id or other fields at the time. Memory holds
 * the keys of one bucket.
 *
 * One thread at a time, and never the event loop. */
#ifndef NODE_TASK_HISTORY_HISTORY_H
#define NODE_TASK_HISTORY_HISTORY_H

#include "node/task/history/event.h"

enum { HISTORY_BUCKETS = 1024 };

/* Set one of the two; neither is needed for history_fold. */
struct history_point {
	int64_t time_us; /* after the transactions committed up to this time */
	uint64_t index;  /* after those that are complete up to this entry */
};

/* What it points to must outlive the history. */
struct history_query {
	const struct history_log *log;
	const struct catalog *catalog;
	uint32_t table_id;
	const char *scratch; /* a folder */
	struct history_point at;
	/* history_next also yields the rows that have not changed since. */
	bool wants_all;
	/* It yields large values themselves instead of references. */
	bool wants_content;
	/* history_fold keeps the values of columns that were dropped since. */
	bool wants_retired;
	/* Selects keys, encoded; NULL: all. */
	bool (*wants_key)(void *ctx, struct bytes key);
	void *ctx;
};

struct row_history;

/* ERR_NOTFOUND: the table is not in force. ERR_INVALID: it has no key. */
int history_open(const struct history_query *q, struct row_history **out,
		 struct err *e);
void history_close(struct row_history *h); /* NULL is allowed */
/* Reads about a megabyte of the log, which ends for it where it ended at
 * history_open. 1: call it again; 0: done. ERR_NOTFOUND: retention has
 * overtaken it. ERR_CHANGED: a revision newer than the catalog replaced the
 * table. */
int history_step(struct row_history *h, struct err *e);
/* Entries read so far, and in all. */
void history_progress(const struct row_history *h, uint64_t *n_read,
		      uint64_t *n_total);

/* -- what the log covers --------------------------------------------------- */
enum history_gap_cause {
	HISTORY_GAP_START,  /* until the table's first load has ended */
	HISTORY_GAP_RELOAD, /* a revision gave the table another id */
	HISTORY_GAP_LOST, /* changes were missed, until the resynchronization */
	HISTORY_GAP_PAUSE, /* the table was paused and not captured */
};

/* A period in which the log may lack changes of one source. */
struct history_gap {
	enum history_gap_cause cause;
	uint32_t connection_id;
	/* Where it shows in the log. end_index 0: it has not ended. */
	uint64_t begin_index, end_index;
	int64_t begin_us; /* the source's last commit before it; 0: unknown */
	int64_t noticed_us, end_us;
	bool begins_after_point; /* certainly */
};

struct history_summary {
	uint64_t first_index, last_index; /* that were read */
	/* The earliest time as of which rows can be told; 0: none yet. */
	int64_t earliest_us;
	bool is_cut_off; /* retention has removed older entries of the table */
	/* The log has every row that the table had at query.at; without a
	 * point, at its end. If not: has_spans, `load: none` or is_cut_off. */
	bool is_complete;
	bool has_spans; /* a load passed its rows directly to the targets */
	/* The last TRUNCATE that deleted rows which the log lacks; 0: none. */
	int64_t blindly_emptied_us;
	const struct history_gap *gaps; /* by their beginning */
	size_t n_gaps;
	/* Sources of which the log has nothing after query.at yet. If such a
	 * capture lags, earlier changes are still to come. */
	connection_set unconfirmed;
};
/* Lent until history_close. */
const struct history_summary *history_summary(const struct row_history *h);
/* "the replication position of berlin was lost". Returns buf. */
const char *history_gap_text(const struct row_history *h,
			     const struct history_gap *gap, char *buf,
			     size_t cap);

/* -- rows ------------------------------------------------------------------ */
enum history_presence { HISTORY_UNKNOWN, HISTORY_ABSENT, HISTORY_PRESENT };

/* Why a row is unknown. */
enum history_unknown_reason {
	HISTORY_NO_VERSION,
	HISTORY_NO_VALUE,
	HISTORY_NO_CONTENT,
	HISTORY_UNREADABLE,
	HISTORY_DIFFERING,
	HISTORY_CONCURRENT,
	HISTORY_UNCAPTURED,
	HISTORY_GROUPED,
	HISTORY__UNKNOWN_REASONS
};
/* For people; a literal. */
const char *history_unknown_text(const struct row_history *h,
				 enum history_unknown_reason why);

struct history_row {
	enum history_presence presence;
	enum history_unknown_reason why; /* UNKNOWN */
	/* PRESENT: one for each field. VALUE_UNCHANGED: the log does not have
	 * the value. VALUE_ABSENT: the field is retired. */
	const struct value *values;
};

/* Can the log tell which rows changed after query.at? ERR_GAP: no; the message
 * names the table, the cause, and the times that work. */
int history_check(const struct row_history *h, struct err *e);
/* The next key that changed after query.at, in no particular order, with its
 * row as of then; both are lent until the next call. A key that changed back is
 * included. Here VALUE_UNCHANGED means that the field has not changed since,
 * and VALUE_ABSENT also that it did not exist yet. 1: a row; 0: that was all.
 * It fails like history_check. */
int history_next(struct row_history *h, struct bytes *key,
		 struct history_row *out, struct err *e);

/* Where the log has a version. index 0: before it begins. */
struct history_place {
	uint64_t index;
	uint32_t ordinal;
	bool is_changed; /* it has a later one, after query.at */
};
/* Of the row that history_next has just yielded. */
struct history_place history_row_place(const struct row_history *h);

/* One event of one key. A TRUNCATE is an event of each key that it deletes, and
 * a partial update that changes the key is one of both keys. */
struct history_version {
	size_t slot; /* numbers the keys of the bucket, from 0 */
	struct bytes key;
	/* NULL: the log has lost track of all rows (HISTORY_GAP_RELOAD, or a
	 * gap without resynchronization), or has learned that it has all. */
	const struct history_event *event;
	int64_t time_us;
	struct history_row was, now;
	/* What the source reported, which need not have won; or NULL. */
	const struct value *told;
	bool is_different; /* `now` contradicts `was`, or one is unknown */
	bool is_new;       /* a source inserted it, or gave a row this key */
	bool is_after;     /* query.at */
};
typedef int (*history_visit)(void *ctx, const struct history_version *v,
			     struct err *e);
size_t history_bucket(struct bytes key);
/* Visits each key's events in order; the keys interleave. Everything is lent
 * for the call. An error of visit ends it. */
int history_fold(struct row_history *h, size_t bucket, history_visit visit,
		 void *ctx, struct err *e);

/* The definition of a revision entry, which the caller frees; otherwise NULL.
 */
Synod__Definition__Definition *
history_open_revision(const struct history_entry *entry);
/* The event's table with the names and fields that it was captured with. */
const struct catalog_table *history_table_of(const struct row_history *h,
					     const struct history_event *event);
/* For each current field its place in that table; UINT32_MAX: it has none. */
const uint32_t *history_places_of(const struct row_history *h,
				  const struct history_event *event);

/* The value in another type, as a cast by way of text would make it;
 * VALUE_UNCHANGED if it has no such form. It may lend from the arena. */
struct value history_cast(const struct value *v, enum value_type type,
			  struct arena *arena);
/* Replaces a reference to a large value by its content, in the arena, and
 * leaves other values alone. ERR_NOTFOUND: the log no longer has it. */
int history_content(struct row_history *h, struct value *v, struct arena *arena,
		    struct err *e);

#endif
