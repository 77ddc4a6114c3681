/* Lets an initial load read a standby.
 *
 * A standby's own snapshot cannot be related to the stream, because
 * pg_current_snapshot() lists no running transactions during recovery. So a
 * mark is taken on the primary: a snapshot, and then the end of the WAL. Once
 * the standby has replayed that far, a read there contains at least what the
 * snapshot sees, and its rows are judged as if they had been read in it. A row
 * that a later transaction has changed is dropped or read again (load.h), so
 * the result does not depend on how far the standby has got since.
 *
 * Chunks are read with the newest mark that the standby has passed, while the
 * next one is pending. So a steady lag delays only the first chunk of a table.
 * All functions belong to the capture's thread. */
#ifndef CONNECTORS_POSTGRES_LOAD_STANDBY_H
#define CONNECTORS_POSTGRES_LOAD_STANDBY_H

#include "connectors/postgres/standby.h"

struct load_mark {
	char *snapshot; /* NULL: there is no mark */
	uint64_t xmin, lsn;
	int64_t at_ms;
};

struct pg_load_standby {
	struct standby standby;
	struct load_mark passed, pending;
	int64_t waiting_ms; /* since when there is no usable mark, or 0 */
};

/* Returns where the next rows are to be read, or an error. LOAD_ON_NEITHER
 * means to ask again soon. With LOAD_ON_STANDBY, read on the session of
 * h->load.standby, and judge the rows by its `passed` snapshot. */
int pg_load_choose_server(struct capture_handle *h, struct err *e);
/* Call it after that read, with its result. Returns 1 if the rows can be used,
 * 0 if the standby has failed and now rests, or ERR_CLOSED. */
int pg_load_check_standby(struct capture_handle *h, int rc, struct err *why,
			  struct err *e);
/* Lowers xmin so that pruning the history keeps what the marks need. */
uint64_t pg_load_keep_marks(const struct pg_load_standby *s, uint64_t xmin);
void pg_load_forget_marks(struct pg_load_standby *s);
/* Also closes the session. */
void pg_load_leave_standby(struct pg_load_standby *s);

#endif
