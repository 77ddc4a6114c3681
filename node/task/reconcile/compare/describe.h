/* Describe: reads given rows of one table on all its sides and says, as text
 * for people, which side lacks a row and which fields differ. Reports, repair
 * plans and `verify paused` use it, so no value has to be stored anywhere.
 *
 * One thread, which it may block in its connections; describe_interrupt may be
 * called from any thread. */
#ifndef NODE_TASK_RECONCILE_COMPARE_DESCRIBE_H
#define NODE_TASK_RECONCILE_COMPARE_DESCRIBE_H

#include <pthread.h>

#include "node/task/reconcile/compare/compare_sides.h"
#include "node/task/viewer/viewer.h"
#include "proto/admin.pb-c.h"

struct reader_row;  /* interface/read.h */
struct reader_sink; /* interface/read.h */
struct rounding;

struct describe {
	const struct catalog_table *table;
	struct shown_table shown;
	struct compare_sides sides; /* [0]: the table's first source */
	size_t side;                /* that was read last, or that failed */
	pthread_mutex_t lock;       /* of side and reader */
	struct reader_handle *reader;
	bool includes_foreign;     /* as in compare_spec; set after opening */
	struct rounding *rounding; /* may be set after opening; it is owned */
};

/* Borrows its arguments and connects to nothing yet. Of the spec it needs the
 * catalog, target, level, scripts and viewer; of the ports, `connector`.
 * ERR_INVALID: the table cannot be compared. Close it in any case. */
int describe_open(struct describe *d, const struct task_spec *spec,
		  const struct task_ports *ports,
		  const struct catalog_table *table, struct err *e);
void describe_close(struct describe *d);

struct describe_request {
	const struct bytes *keys; /* as compare_take gives them */
	size_t n;
	struct arena *arena; /* for the results */
	/* Results, one per key; NULL where the sides are equal by now. A field
	 * has one "CONNECTION: VALUE" per side that has the row. Long values
	 * are cut. Without a key, the field "(rows)" has each side's count. */
	Synod__Admin__CompareRow **rows;
	/* NULL, or results: the key that the row's dead letters have. */
	struct bytes *log_keys;
};
/* An error names the connection; the call may be repeated. */
int describe_rows(struct describe *d, const struct describe_request *r,
		  struct err *e);
/* Passes these rows of one side to the sink, in a table with a key. The session
 * stays open for further calls about that side. */
int describe_find(struct describe *d, size_t side,
		  const struct describe_request *r,
		  const struct reader_sink *sink, struct err *e);
/* Like describe_rows for versions of a row that the caller has, one per side,
 * with NULL where the row is absent. It reads nothing. */
Synod__Admin__CompareRow *describe_given(struct describe *d,
					 const struct reader_row *const *rows,
					 struct arena *arena);
/* "id=7", in a table with a key. */
char *describe_key(struct describe *d, struct bytes key, struct arena *arena);
/* Makes a call that blocks return. */
void describe_interrupt(struct describe *d);

#endif
