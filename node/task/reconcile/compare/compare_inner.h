/* What the files of a comparison share. One thread, except compare_interrupt.
 *
 *   compare.c          phases, pacing, the cursor, handing differences out
 *   compare_read.c     the readers of the sides, and look-ups by key
 *   compare_range.c    finds candidates range by range
 *   compare_scan.c     finds them by a full scan, where a side has no ranges
 *   compare_confirm.c  tells differences from rows in flight
 *   compare_keys.c     validates the foreign keys of targets in replica mode */
#ifndef NODE_TASK_RECONCILE_COMPARE_COMPARE_INNER_H
#define NODE_TASK_RECONCILE_COMPARE_COMPARE_INNER_H

#include <pthread.h>

#include "connectors/interface/connector.h"
#include "node/task/reconcile/compare/compare.h"
#include "node/task/reconcile/compare/compare_keyless.h"
#include "node/task/reconcile/compare/compare_set.h"

enum { COMPARE_POLL_US = 50 * 1000 }; /* between two calls of has_arrived */

enum compare_phase {
	COMPARE_SETTLE,
	COMPARE_SEARCH,
	COMPARE_CONFIRM,
	COMPARE_GIVE,
	COMPARE_KEYS,
	COMPARE_DONE
};

enum compare_verdict {
	COMPARE_UNCHANGED, /* so far in this round */
	COMPARE_CHANGED,   /* in this round */
	COMPARE_CONFIRMED,
	COMPARE_DISMISSED
};

struct compare_reader {
	struct reader_handle *handle; /* written under compare.lock */
	uint64_t n_rows;              /* searched, and taking part */

	/* compare_range.c */
	struct value_buf position; /* the last key that was searched */
	uint32_t *window; /* rows of compare.rows, in this side's order */
	size_t n_window, window_cap, n_used;
	bool is_at_end; /* the table ends with the window */
	struct reader_checksum checksum;

	/* compare_scan.c: spooled rows of earlier attempts do not count. */
	uint32_t attempt;
};

struct compare_ranges {
	size_t checksum_rows, window_rows; /* what fits the time budget */
	size_t narrowed_rows;              /* the limit after a mismatch */
	unsigned n_windows_due;            /* before the next checksum */
	unsigned n_windows_next;           /* due after the next mismatch */
	uint64_t seed;
};

struct compare_scan {
	struct spool *spool;
	size_t side, bucket;
	uint64_t n_read; /* of this side in this attempt */
	struct value_buf records;
	int error; /* of a sink */
	struct err err;
};

struct compare_key_check {
	size_t side; /* 0 before it begins */
	/* The name of the table outside the sync that is being checked, with
	 * its terminator. It is empty while the compared table is checked. */
	struct value_buf other;
	struct connector_table
		layout;     /* of `other`; zero until it is described */
	struct arena arena; /* of the layout */
	struct value_buf position;
	char violation[CONNECTOR_TEXT_MAX];
	bool has_watermark; /* it was taken at the first violation */
};

struct compare {
	struct compare_spec spec;
	pthread_mutex_t lock;
	struct compare_reader *readers; /* one for each side */
	enum compare_phase phase;
	bool is_keyless, has_ranges, has_estimate, is_searched;
	struct compare_figures figures;
	struct value_reader keys; /* of spec.keys, not searched yet */
	struct compare_ranges ranges;
	struct compare_scan scan;
	struct compare_key_check key_check;
	struct compare_set rows; /* of the current step */
	struct value_buf row_buf;

	/* The batch of candidates, with their cells as last read. */
	struct compare_set batch;
	enum compare_verdict *verdicts;
	struct value_buf batch_cursor; /* from before the first of them */
	int64_t batch_us;              /* when that was */
	unsigned round;
	unsigned n_samples, n_looks; /* of this round: planned, and done */
	bool has_seen_writes;
	bool needs_snapshot; /* for this look at a table without a key */
	uint64_t watermark;
	int64_t round_us, watermark_us, look_us;

	size_t next; /* of the batch, to be handed out */
	bool gives_missing;
	struct bytes *given;
	struct compare_difference *differences;
};

static inline int64_t compare_now_us(const struct compare *c)
{
	return c->spec.now_us(c->spec.ctx);
}

static inline const struct connector_read *
compare_read_ops(const struct compare *c, size_t side)
{
	return &c->spec.sides[side].connector->read;
}

/* -- compare_read.c -------------------------------------------------------- */
/* Makes figures.side name the side, and opens it unless it is open. */
int compare_open_side(struct compare *c, size_t side, struct err *e);
void compare_close_side(struct compare *c, size_t side);
void compare_close_sides(struct compare *c);

/* A row as it is compared. key may point into buf, so it is not copied. */
struct compare_version {
	struct bytes key; /* empty: the row does not count */
	struct compare_cell cell;
	uint8_t buf[COMPARE_KEYLESS_BYTES];
};
void compare_read_version(struct compare *c, size_t side,
			  const struct reader_row *row,
			  struct compare_version *out);
/* Sets a cell of c->rows; in a table without a key it counts the row. */
void compare_put_cell(struct compare *c, size_t row, size_t side,
		      struct compare_cell cell);
/* Fills the empty cells of these rows of c->rows; NULL: of its first n. */
int compare_look_up(struct compare *c, const uint32_t *rows, size_t n,
		    struct err *e);

/* -- compare_range.c, compare_scan.c --------------------------------------- */
void compare_range_init(struct compare *c);
/* Each searches a part of the table and passes rows to compare_consider. 1: go
 * on; 0: that was the last part. After an error the step can be repeated. */
int compare_range_step(struct compare *c, struct err *e);
int compare_scan_step(struct compare *c, struct err *e);

/* -- compare_keys.c -------------------------------------------------------- */
/* Returns 1 to go on, and 0 at the end or at the first violation. */
int compare_keys_step(struct compare *c, int64_t *wait_us, struct err *e);

/* -- compare_confirm.c ----------------------------------------------------- */
/* Adds this row of c->rows to the batch if it differs. */
void compare_consider(struct compare *c, size_t row);
bool compare_batch_is_full(const struct compare *c);
void compare_take_watermark(struct compare *c);
void compare_confirm_begin(struct compare *c);
/* 1: go on after *wait_us; 0: each candidate is confirmed or dismissed. */
int compare_confirm_step(struct compare *c, int64_t *wait_us, struct err *e);

#endif
