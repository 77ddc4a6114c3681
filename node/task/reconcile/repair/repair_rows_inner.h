/* What repair_rows.c shares with restore_rows.c, which decides about the rows
 * that it has read for a restore. */
#ifndef NODE_TASK_RECONCILE_REPAIR_REPAIR_ROWS_INNER_H
#define NODE_TASK_RECONCILE_REPAIR_REPAIR_ROWS_INNER_H

#include <pthread.h>

#include "node/task/reconcile/compare/compare_row.h"
#include "node/task/reconcile/repair/repair_rows.h"
#include "node/task/reconcile/repair/restore_past.h"
#include "node/task/reconcile/repair/restore_related.h"
#include "node/task/reconcile/repair/restore_source.h"

/* A row as one side has it. */
struct side_row {
	struct compare_cell cell;
	uint64_t journal_digest; /* without rounding, as an undo needs it */
	struct bytes image;      /* a PUT, in the side's own form */
	bool is_unreadable;
};

struct repair_rows {
	struct repair_spec spec;
	const struct catalog_table *table;
	struct compare_sides sides;
	struct rounding *rounding; /* only for a repair */
	struct convert **converts; /* one a side */
	pthread_mutex_t lock;      /* of readers */
	struct reader_handle **readers;
	struct repair_result result;
	struct restore_past *past;       /* of a restore's plan */
	struct restore_related *related; /* likewise */
	struct restore_source *source;   /* under the lock; or NULL */

	/* The chunk of keys that is being read. */
	size_t at, n, n_max, side;
	struct side_row *rows;      /* for each key, one a side */
	struct cargo_list streamed; /* the content of their references */
	bool has_many_streamed;     /* more than CHUNK_BYTES; it was dropped */
	struct arena arena;
	struct value_buf buf;
};

struct row_values {
	struct value *list; /* NULL: there is no row */
	uint32_t n;
};

/* -- repair_rows.c --------------------------------------------------------- */
/* In the arena. */
struct row_values repair_rows_decode(struct repair_rows *r,
				     const struct side_row *row);
/* Brings a row of this side into the form of the log. Where a mapping has no
 * inverse, the value of `like` serves if it gives the same. False: a field had
 * to keep the side's own value. */
bool repair_rows_unmap(struct repair_rows *r, size_t side,
		       struct row_values values, struct row_values like);
/* A PUT or a DELETE, whose large values go to the list. */
void repair_rows_encode(const struct repair_rows *r, struct bytes key,
			struct row_values values, struct value_buf *out,
			struct cargo_list *cargo);
/* NULL: it is a delete, and has to wait for other tables. */
struct repair_write *repair_rows_add(struct repair_rows *r, bool is_delete);
/* Of one key's rows. sides.n: none. */
size_t repair_rows_winner(const struct repair_rows *r,
			  const struct side_row *row);

/* -- restore_rows.c -------------------------------------------------------- */
/* Before each chunk. A plan gets its next keys from the log. 1: call it again;
 * 0: spec.keys are ready, or none are left. */
int restore_rows_prepare(struct repair_rows *r, struct err *e);
/* Adds the chunk's rows to the result, and writes those of a one-way table. */
int restore_rows_decide(struct repair_rows *r, struct err *e);

#endif
