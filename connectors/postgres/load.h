/* PostgreSQL's side of the load driver (connectors/common/stream/loader.h).
 *
 * Each read reports its snapshot and the end of the WAL after it. Its rows wait
 * until the stream has passed that LSN. A row is then outdated if the stream
 * has changed it in a transaction that the snapshot does not see (history.h).
 * All functions belong to the capture's thread. */
#ifndef CONNECTORS_POSTGRES_LOAD_H
#define CONNECTORS_POSTGRES_LOAD_H

#include "connectors/common/stream/loader.h"
#include "connectors/postgres/fetch.h"
#include "connectors/postgres/load_standby.h"
#include "connectors/postgres/position.h"
#include "connectors/postgres/rows.h"

/* What has to wait until a transaction of the stream is visible. */
enum load_waiter { LOAD_WAITS_KEYLESS = 1, LOAD_WAITS_LOOKUP = 2 };

struct load_writer {
	uint64_t xid;
	unsigned waiters; /* of enum load_waiter */
};

struct pg_load_result {
	PGresult *rows; /* NULL for the snapshot of a table without a key */
	struct fetch_point point;
	int64_t pushed_ms; /* for pg_capture_push */
};

struct load {
	struct pg_load_result results[LOAD_PURPOSE__N];
	struct history history;
	uint64_t newest_xid; /* a recent 64-bit transaction ID */
	/* The snapshot of the spans needs the history from this ID on. */
	uint64_t retained_xmin;
	bool is_flush_denied;
	struct pg_load_standby standby;
	/* Transactions of the stream that may not be visible yet. */
	struct load_writer *writers;
	size_t n_writers, cap_writers;
};

/* These two manage h->load and h->loader. */
void pg_load_init(struct capture_handle *h);
void pg_load_free(struct capture_handle *h);
/* Begins a new history. Call it just before the stream starts. */
int pg_load_start(struct load *l, struct session *s, struct err *e);
/* Returns a table of the setup together with its schema. t may be NULL. */
struct fetch pg_load_table(const struct capture_handle *h,
			   const struct connector_table *t);
/* Returns true if rows can be emitted now. The stream should pause for them,
 * because reading on would outdate more of them. */
bool pg_load_is_due(const struct capture_handle *h);
/* Takes one step of the look-up and of the load, between transactions. Returns
 * 1 if the batch must end here, 0, or an error. */
int pg_load_step(struct capture_handle *h, const struct load_room *room,
		 struct err *e);
/* Writes to the WAL, so that the stream of an idle server moves on. Fails only
 * if the session is broken. */
int pg_load_nudge(struct session *s, struct err *e);
/* Does that at once if the stream cannot reach the point otherwise: an idle
 * server does not flush WAL that no commit waits for. Fails only if the session
 * is broken. */
int pg_load_flush(struct load *l, struct session *s,
		  const struct fetch_point *point, struct err *e);

#endif
