/* Spans: the load of large tables past the log. Its rows are not read here;
 * the log is told which ones are to be read, a part of the key after the other,
 * as of one snapshot that stays open meanwhile, and targets fetch them from the
 * source (apply_span.c). What the stream brought in front of a span that the
 * snapshot does not know is left out of it.
 *
 * When the last span of a table is emitted, the next table follows in the same
 * snapshot, so that a target can copy several tables at once.
 *
 * The position moves behind a span when all targets have written it. Whoever
 * goes on from there begins another run, and what is left of the one before is
 * void: its snapshot is gone, and the rows are told again. One thread. */
#ifndef CONNECTORS_POSTGRES_CAPTURE_SPANS_H
#define CONNECTORS_POSTGRES_CAPTURE_SPANS_H

#include "connectors/postgres/load.h"
#include "connectors/postgres/span_plan.h"

enum {
	SPANS_AHEAD = 8, /* told, and not written by all targets yet */
	/* An open snapshot keeps the server from cleaning up. Behind it nothing
	 * more is told with it, and after as long again it is given up. */
	SPANS_AGE_MS = 10 * 60 * 1000,
};

struct spans_told {
	uint32_t table_id;
	uint32_t n_rows;  /* an estimate */
	bool has_arrived; /* all targets have written it */
	uint64_t n_steps; /* of the position that told it */
	struct value_buf upto;
	uint64_t n_rows_before; /* in the earlier spans of its table */
};

/* Whether tables that alone are not worth the sessions use spans, too. */
enum spans_small { SPANS_SMALL_UNKNOWN, SPANS_SMALL_YES, SPANS_SMALL_NO };

struct spans {
	bool is_on;             /* the table at hand is loaded so */
	struct session session; /* holds the snapshot */
	bool is_open;           /* there is one */
	bool is_on_standby;
	char token[64];
	char *snapshot;
	struct fetch_point point;
	bool is_worn; /* it does not know too much of what is new */
	int64_t begun_ms, touched_ms, pushed_ms;
	struct span_plan plan;  /* of the table at hand */
	struct value_buf after; /* where the next one begins */
	bool is_all_told;
	bool is_last_table; /* the next one goes through the log */
	/* Spans are emitted in bursts. Under writers, changes would otherwise
	 * separate any two of them, and a target would copy one at a time. */
	bool is_burst;
	struct spans_told told[SPANS_AHEAD]; /* oldest first */
	size_t n;
	enum spans_small small;
	uint32_t refused_id; /* this table goes through the log */
};

struct capture_handle;

void pg_spans_free(struct spans *s);
/* What was told of the table and is not written is void from now on. */
void pg_spans_void(struct position_table *at);
/* The table was chosen for its load: is it worth it? */
void pg_spans_choose(struct capture_handle *h, struct position_table *at);
/* Could one be told if nothing stood in front of it in the batch? */
bool pg_spans_are_due(const struct capture_handle *h);
/* Adds the outstanding spans of tables before the one at hand. */
void pg_spans_figures(const struct capture_handle *h,
		      struct capture_figures *out);
/* One step, between transactions. 1: the batch ends here. */
int pg_spans_step(struct capture_handle *h, struct position_table *at,
		  struct change_writer *w, struct err *e);

#endif
