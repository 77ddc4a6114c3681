/* The apply handle of the layer. It turns each group into one for the wrapped
 * connector, which it may submit in several calls of one transaction.
 *
 * A row's next version depends on its current one. Before it translates rows,
 * the layer therefore reads their *states* from the target, and keeps them up
 * to date while it goes. If its readers see the open transaction, it forgets
 * the states after each call. Otherwise it keeps them until the commit.
 *
 * This header is private to the files that implement the handle. Only the
 * task's thread may use it, except for layer_interrupt(). */
#ifndef CONNECTORS_COMMON_TRACKING_LAYER_H
#define CONNECTORS_COMMON_TRACKING_LAYER_H

#include <pthread.h>

#include "base/map.h"
#include "connectors/common/tracking/layout.h"
#include "connectors/common/tracking/reader.h"
#include "connectors/interface/apply.h"

enum { LAYER_PAGE_ROWS = 2000 };

/* A version that the open transaction has closed. */
struct closed_version {
	const struct closed_version *earlier;
	struct bytes key; /* in the history table */
};

struct row_state {
	bool is_live;     /* the table has the row, and it is not marked */
	bool has_version; /* the history table has a current version */
	int64_t valid_from_us;
	/* One for each field of the table, also after a delete; or NULL. */
	const struct value *values;
	const struct closed_version *closed;
};

/* Looks up the rows of one table. Its reader is opened on demand and kept,
 * because it may have to build an index. */
struct finder {
	const struct connector_table *table;
	struct reader_handle *reader;
};

struct tracking_table {
	const struct connector_table *plain, *wide;
	const struct connector_table *history; /* NULL: it has none */
	size_t n_keys, n_fields;               /* of the plain table */
	bool has_marks;
	bool needs_seed; /* see seed.c */
	/* An outdated definition writes no history. This is the current one of
	 * the same table, if that does. */
	struct tracking_table *successor;
	int64_t bypassed_us; /* when an outdated one last wrote; 0 once seeded
			      */
	const char *entry;   /* in clock_record.table_ids */
	struct map *states;  /* pointers to row_state, or NULL */
	struct finder finder;
};

/* The time of a target's history tables (clock.c). */
struct clock_time {
	int64_t now_us; /* the instant of the latest source transaction */
	/* The last row, if has_row. */
	bool has_row, is_segment;
	uint32_t txn;
	uint64_t index;
	int64_t commit_us;
};

struct clock_record {
	const struct connector_table *table; /* NULL without history tables */
	const char *task;                    /* the key of its row */
	struct clock_time time, committed;
	uint64_t index;  /* that the stored row had when it was read */
	bool is_current; /* it has followed all commits to the target */
	/* The list of complete history tables, without those of the task. */
	const char *table_ids;
	bool has_stored_ids; /* The stored list is up to date. */
};

struct layer {
	struct reader_source source;
	struct connector_target target;
	struct apply_handle *inner;
	struct tracking_options options;
	struct tracking_table *tables; /* in the order of apply_setup.tables */
	size_t n_tables;
	size_t n_added; /* the clock and the history tables */
	const struct connector_table *first; /* apply_setup.tables */
	struct clock_record clock;
	uint64_t applied;
	bool is_open; /* the wrapped connector may have a transaction */
	struct arena arena, state_arena;

	/* A reader that may block in a session of its own, for
	 * layer_interrupt(). */
	pthread_mutex_t lock;
	struct reader_handle *blocking;

	/* -- the call in progress -- */
	const struct apply_group *group;
	struct apply_rejects *rejects;
	bool has_begun, is_split;
	int64_t wall_us;
	const struct apply_row *row; /* that is being translated */
	/* The rows to submit, and the group's row for each, or NULL. */
	struct apply_row *out;
	const struct apply_row **causes;
	size_t n_out, out_cap, causes_cap;
	struct apply_row last_out;
	struct arena out_arena;
};

static inline struct layer *layer_of(const struct apply_handle *h)
{
	return (struct layer *)(uintptr_t)h;
}

static inline struct tracking_table *
layer_table(const struct layer *l, const struct connector_table *t)
{
	return &l->tables[t - l->first];
}

static inline struct value layer_time(int64_t us)
{
	return (struct value){VALUE_SET, VALUE_TIMESTAMP, .i64 = us};
}

/* -- layer.c: the first five functions are those of apply.h --------------- */
int layer_open(const struct apply_setup *setup, struct apply_handle **out,
	       uint64_t *applied_index, struct err *e);
int layer_submit(struct apply_handle *h, const struct apply_group *g,
		 struct apply_rejects *rejects, struct err *e);
int layer_abort(struct apply_handle *h, struct err *e);
void layer_interrupt(struct apply_handle *h);
void layer_close(struct apply_handle *h);
/* Brings the history tables that need it up to date, in a transaction of its
 * own. It must be called between two groups. `next` is NULL if no group is
 * ready. */
int layer_seed(struct layer *l, const struct apply_group *next, struct err *e);
/* Appends a row for the wrapped connector, at the log position of layer.row.
 * It has the key, and no other value yet. The result is valid until the next
 * row is added. */
struct apply_row *layer_add(struct layer *l, const struct connector_table *t,
			    enum change_op op, struct bytes key);
/* Returns the values of such a row. */
struct value *layer_values(struct apply_row *row);
/* Submits the rows so far, and keeps the transaction open. */
int layer_flush(struct layer *l, struct err *e);

/* -- states.c -------------------------------------------------------------- */
/* Reads the states that these rows of the group need. */
int states_fetch(struct layer *l, const struct apply_row *rows, size_t n,
		 struct err *e);
/* Returns NULL if the state is not known. */
struct row_state *states_find(const struct tracking_table *t, struct bytes key);
/* Returns the state, which is that of a missing row if it was not known. */
struct row_state *states_add(struct layer *l, struct tracking_table *t,
			     struct bytes key);
/* Visits the known states. `key` begins empty. Returns NULL at the end. */
struct row_state *states_next(const struct tracking_table *t,
			      struct bytes *key);
void states_forget(struct layer *l);
/* Returns a copy of a value that does not borrow from it. */
struct value states_copy_value(const struct value *v, struct arena *arena);
/* Returns the key in the table of a row of its history table. */
struct bytes states_key_of(const struct tracking_table *t, struct bytes key);
/* Sets the state to a version that was read from the history table. */
void states_take_version(const struct tracking_table *t,
			 const struct reader_row *version,
			 struct row_state *state, struct arena *arena);
/* Opens and closes a reader that skips marked rows. */
int states_open_reader(struct layer *l, const struct connector_table *t,
		       struct reader_handle **out, struct err *e);
void states_close_reader(struct layer *l, struct reader_handle *h);
/* Reads the rows with these keys into the sink. */
int states_read(struct layer *l, struct finder *finder, const struct map *keys,
		const struct reader_sink *sink, struct err *e);

/* A scan passes each page to `row`, calls `page` if it is not NULL, and then
 * flushes the layer. */
struct table_scan {
	struct layer *l;
	struct tracking_table *t;
	void (*row)(void *scan, const struct reader_row *row);
	int (*page)(struct table_scan *scan, struct err *e);
	struct map *keys; /* for these two */
};
int states_scan(struct table_scan *scan, const struct connector_table *t,
		struct err *e);

/* -- rows.c: they translate layer.row ------------------------------------- */
/* Translates any row but a TRUNCATE or an erasure, after states_fetch(). */
void rows_translate(struct layer *l, struct tracking_table *t);
int rows_truncate(struct layer *l, struct tracking_table *t, struct err *e);
/* Adds the row for the table itself as it is, with the added columns. */
struct apply_row *rows_pass(struct layer *l, const struct tracking_table *t);

/* -- versions.c: a state that they get is updated -------------------------- */
/* Returns the key that a version has in the history table. */
struct bytes versions_key(struct bytes key, int64_t valid_to_us,
			  struct arena *arena);
bool versions_is_current(const struct tracking_table *t,
			 const struct reader_row *version);
/* Makes these values the current version, unless it has them already. */
void versions_write(struct layer *l, const struct tracking_table *t,
		    struct bytes key, struct row_state *state,
		    const struct value *values);
/* Ends the current version, if there is one. */
void versions_close(struct layer *l, const struct tracking_table *t,
		    struct bytes key, struct row_state *state);
/* Ends that of a row of a scan, unless its state is known. */
void versions_close_scanned(void *scan, const struct reader_row *version);
/* Removes these n erased rows of one table with all their versions. */
int versions_erase(struct layer *l, const struct apply_row *rows, size_t n,
		   struct err *e);

/* -- clock.c --------------------------------------------------------------- */
/* Reads the clock, and sets tracked_table.needs_seed. */
int clock_open(struct layer *l, struct err *e);
/* Moves the clock on if the row begins another source transaction. */
void clock_tick(struct clock_time *t, const struct apply_row *row);
/* Adds the row that stores the clock. It must be the transaction's last. */
void clock_store(struct layer *l);

/* -- seed.c ---------------------------------------------------------------- */
/* Makes the current versions equal to the table's rows. */
int seed_table(struct layer *l, struct tracking_table *t, struct err *e);

#endif
