/* Between the files of the history module. */
#ifndef NODE_TASK_HISTORY_INNER_H
#define NODE_TASK_HISTORY_INNER_H

#include "node/task/history/content.h"
#include "node/task/history/history.h"
#include "node/task/spool.h"

/* -- lineage.c: the forms that the table has had --------------------------- */
#define LINEAGE_NONE UINT32_MAX

/* The table as one revision declared it. */
struct history_form {
	uint32_t revision;
	uint64_t index;
	int64_t time_us;
	const struct catalog_table *table;
	/* For each current field its place in this form, or LINEAGE_NONE. */
	uint32_t *places;
	bool is_new;       /* this revision gave the table its id */
	bool is_maybe_new; /* the one before is no longer retained */
	Synod__Definition__Definition *definition; /* owned, or NULL */
	struct catalog *catalog;                   /* likewise */
};

/* What ADD COLUMN gave to the rows that existed. */
struct initial_value {
	uint64_t index; /* of the revision that added the field; 0: not known */
	struct value value;
};

struct lineage {
	struct history_form
		*forms; /* oldest first; the last is the current one */
	size_t n, n_fields;
	struct initial_value *initial; /* one for each current field */
	struct arena stored;           /* the forms that come from the state */
	uint64_t first_revision;       /* index of revision 1; 0: not known */
};

int lineage_read(struct lineage *l, const struct history_query *q,
		 struct err *e);
void lineage_free(struct lineage *l);
/* Have all fields of the form the types that they had in the one before? */
bool lineage_keeps_types(const struct lineage *l, size_t form);
/* n values in the places of a form become l->n_fields current ones. */
struct lineage_values {
	size_t form;
	uint64_t index;
	const struct value *values;
	uint32_t n;
	bool is_row; /* all that the row had then */
};
void lineage_convert(const struct lineage *l, const struct lineage_values *from,
		     struct arena *arena, struct value *out);

/* -- positions.c: what the sources' positions say about the table ---------- */
struct positions {
	struct value_buf of[CATALOG_CONNECTIONS + 1], scratch;
	connection_set known, wanted;
	/* While they are walked back: the entry as of which each one is, and
	 * the newest entry that has not been undone. */
	uint64_t as_of[CATALOG_CONNECTIONS + 1], at;
};

/* Starts at the present positions of these sources. */
void positions_begin_rewind(struct positions *p, const struct history_log *log,
			    connection_set sources);
/* Undoes some batches. 1: call it again; 0: they are as before `first`. */
int positions_rewind(struct positions *p, const struct history_log *log,
		     uint64_t first, struct err *e);
void positions_advance(struct positions *p, const Synod__Command__Batch *b);
void positions_free(struct positions *p);

/* -- coverage.c: where the point is, and what the log lacks ---------------- */
/* Events and marks are numbered in the order of the log: their `seq`. */
enum mark_kind { MARK_TRUNCATE, MARK_FORGET, MARK_COMPLETE };

/* An event with what the scan knew at its place. */
struct history_record {
	struct history_event event;
	uint64_t seq;
	uint64_t seen; /* the last entry that its source had applied */
	uint32_t form;
	bool is_late; /* after the point, wherever its source's cut is */
	bool is_in_gap, is_paused;
	bool is_new_key; /* the second half of a key change */
};

/* Something that happened to all rows. */
struct history_mark {
	enum mark_kind kind;
	struct history_record record; /* its change has no bytes */
	size_t next_other; /* TRUNCATE: the next mark of another kind */
};

struct history_source {
	/* The first transaction after the point is [cut, cut_end); 0: none. */
	uint64_t cut, cut_end;
	uint64_t txn_seq; /* where the one at hand began */
	bool is_in_segments;
	/* Its echoes of earlier entries do not cover the table, which was held.
	 */
	uint64_t released_at;
	uint64_t seen;
	int64_t commit_us;
	size_t gap; /* its open gap, from 1; 0: none */
	bool is_paused, is_healing;
	bool is_spared;  /* its position has a gap, but of other tables only */
	bool has_healed; /* in the open gap */
	bool is_loading; /* a load is due or under way */
	bool is_whole;   /* that load has all its rows in the log */
};

struct coverage {
	struct history_source sources[CATALOG_CONNECTIONS + 1];
	struct history_gap *gaps;
	size_t n_gaps, gaps_cap, n_open;
	struct history_mark *marks;
	size_t n_marks, marks_cap;
	uint64_t seq;
	/* The newest form whose columns a change before the point had. */
	size_t early_form;
	uint64_t late_index;    /* the first entry proposed after the point */
	uint32_t unfinished_id; /* ends within a transaction before the point */
	bool has_holds;         /* the log is at LEVEL_COMPLETE_LOG */
	bool is_paused, has_seen_pause, is_complete;
};

struct row_history {
	struct history_query q;
	struct history_bounds bounds;
	struct history_summary summary;
	struct lineage lineage;
	struct positions positions;
	struct coverage coverage;
	struct content *content;
	struct spool *spool;
	struct history_page page;
	bool is_rewinding, is_done;
	/* The scan: the entry at hand, and the form that is in force there. */
	uint64_t index;
	int64_t time_us, first_us;
	size_t form;
	const Synod__Command__Batch *batch; /* NULL: it is none */
	struct value_buf heir, record;
	struct as_of *as_of; /* NULL before history_next */
};

static inline const struct history_form *
history_form(const struct row_history *h)
{
	return &h->lineage.forms[h->form];
}

/* Each is called with h->index and h->time_us at the entry. */
void coverage_entry(struct row_history *h);
void coverage_form(struct row_history *h); /* h->form has come into force */
void coverage_pause(struct row_history *h, const Synod__Command__Pause *p);
void coverage_hold(struct row_history *h, const Synod__Command__Hold *hold);
void coverage_before_batch(struct row_history *h);
void coverage_txn(struct row_history *h, const struct change_txn *txn);
void coverage_after_batch(struct row_history *h);
/* Numbers the event. False: it is about the whole table, and is dealt with. */
bool coverage_event(struct row_history *h, const struct history_event *event,
		    struct history_record *out);
void coverage_end(struct row_history *h);
void coverage_free(struct coverage *c);

/* -- reach.c: after the scan ----------------------------------------------- */
bool reach_is_after(const struct row_history *h,
		    const struct history_record *r);
/* Is it part of a group of transactions that may have been committed on either
 * side of the point? */
bool reach_is_undecided(const struct row_history *h,
			const struct history_record *r);
void reach_summarize(struct row_history *h);

/* -- record.c: records in the spool ---------------------------------------- */
void record_write(struct value_buf *out, struct bytes key,
		  const struct history_record *r);
/* Lends from `in`. */
void record_read(const struct row_history *h, struct bytes in,
		 struct bytes *key, struct history_record *out);

/* -- fold.c ---------------------------------------------------------------- */
/* What history_fold lends: its first member is the public part. */
struct walked_version {
	struct history_version v;
	const struct history_record *record;
	enum mark_kind mark; /* if v.event is NULL */
	/* Who was sent `was` and `now`, and by which entries. */
	struct sending {
		connection_set mask;
		uint64_t index;
	} was_sent;
};

/* Had the record's source received that version when it made its change? */
static inline bool fold_has_seen(const struct history_record *r,
				 struct sending sent)
{
	return !(sent.mask & catalog_bit(r->event.connection_id)) ||
	       r->seen >= sent.index;
}

void fold_encode(struct value_buf *out, const struct value *values, size_t n);
void fold_decode(const struct value_buf *in, struct value *out, size_t n);

/* -- as_of.c --------------------------------------------------------------- */
void as_of_free(struct as_of *a); /* NULL is allowed */

#endif
