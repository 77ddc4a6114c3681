/* Scans: the state of an isolation (isolate.h), and the passes that write its
 * rows in batches. isolate.c decides what to do when a pass gets no further. */
#ifndef CONNECTORS_COMMON_PLANNER_ISOLATE_SCAN_H
#define CONNECTORS_COMMON_PLANNER_ISOLATE_SCAN_H

#include "connectors/common/planner/isolate.h"
#include "connectors/common/planner/ready.h"

enum isolate_row_state { ROW_NEW, ROW_WAITING, ROW_DONE };

struct isolated_row {
	uint8_t state; /* enum isolate_row_state */
	bool was_retried;
	bool has_released; /* its temporary values are still in the target */
	bool is_cleared;   /* a delete whose row has lost its references */
	bool is_left_out;  /* of the batch of its transaction */
	size_t failed_at;  /* isolation.n_changes at its last failure */
	struct apply_reject *failure; /* owned; NULL: it has never waited */
};

/* Which rows a scan tries. */
enum isolate_scan {
	SCAN_READY,            /* new ones that no waiting row holds back */
	SCAN_WAITING,          /* those for which the target has changed */
	SCAN_WAITING_BACKWARD, /* a chain of them may begin at either end */
	SCAN_FINAL,            /* all that are not done */
};

enum graph_kind { GRAPH_ALL, GRAPH_CERTAIN_OR_CASCADE, GRAPH_CERTAIN, GRAPHS };

struct isolation {
	const struct isolate_request *request;
	const struct isolate_target *target;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	size_t stage;                        /* see isolate.c */
	size_t horizon;                      /* no later row is tried yet */
	struct ready graphs[GRAPHS], *ready; /* that of the stage */
	struct isolated_row *rows;
	size_t n_done, n_waiting, n_released;
	size_t n_changes; /* of the target: written batches, released values */
	size_t n_failures;
	size_t n_value_waits;    /* rows that have waited for a unique value */
	bool has_release_failed; /* in target.release_all */
	size_t cycle_waiting;    /* n_waiting at the last look for a cycle */
	bool has_savepoint;      /* before the first release */
	int64_t deadline_us;     /* for finding further rejects; 0: none */

	/* The next batch, as places in the group and as rows. */
	size_t *places, n_places;
	struct apply_row *batch_rows;
	/* The row that failed scan_write_chosen; NULL: none, or unknown. */
	struct isolated_row *failed_row;
};

int scan_run(struct isolation *x, enum isolate_scan scan, struct err *e);
/* Tries the rows in x->places as one batch. If that fails, nothing changes. */
int scan_write_chosen(struct isolation *x, isolate_write_fn *write,
		      struct err *e);
/* Likewise the waiting inserts, with target.write_cycle. */
int scan_write_cycle(struct isolation *x, struct err *e);
/* Likewise each cycle of waiting deletes, with target.delete_cycle. */
int scan_delete_cycles(struct isolation *x, struct err *e);

/* Looks up the row that has the unique value which this one needs, and appends
 * it to `out`. 1: `holder` is that row; 0: it may be any row of the table. */
int scan_find_holder(const struct isolation *x, size_t place,
		     struct value_buf *out, struct change *holder,
		     struct err *e);
static inline bool scan_needs_value(const struct isolation *x, size_t place)
{
	return x->rows[place].state == ROW_WAITING &&
	       x->rows[place].failure->code == ERR_EXISTS;
}

/* Before each call that gives rows temporary values. */
int scan_begin_release(struct isolation *x, struct err *e);
/* This row has begun to wait for a unique value. Overwrites the next batch. */
int scan_release_ahead(struct isolation *x, size_t waiting, struct err *e);

bool scan_is_out_of_time(const struct isolation *x);
/* A removal or the old key of a key change does not count. */
bool scan_is_waiting_delete(const struct isolation *x, size_t place);
/* Is it a change of the row that the target has under this key? */
bool scan_is_change_of(const struct change *c, uint32_t table_id,
		       struct bytes key);

#endif
