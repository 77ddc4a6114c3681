/* Where a capture's replication slot is. With `capture_from: standby`, the slot
 * and the stream are on the standby. The publication, the catalog queries and
 * all writes stay on the primary, which to the rest of the capture looks like a
 * server whose stream lags. All functions belong to the capture's thread. */
#ifndef CONNECTORS_POSTGRES_CAPTURE_STANDBY_H
#define CONNECTORS_POSTGRES_CAPTURE_STANDBY_H

#include "connectors/postgres/slot.h"
#include "connectors/postgres/standby.h"
#include "connectors/postgres/stream.h"

struct capture_standby {
	struct standby standby;
	bool was_in_recovery; /* when the stream was opened */
	uint64_t retained_bytes;
	int64_t looked_ms;
	/* The standby has yet to replay this LSN, which was flushed by then. */
	uint64_t mark_lsn;
	int64_t mark_ms;
	bool is_behind, has_warned;
};

/* Returns the session with the slot's server, which is h->side by default. That
 * one must be open. */
int pg_capture_slot_session(struct capture_handle *h, struct session **out,
			    struct err *e);
/* As pg_slot_look and pg_slot_free, on that server. */
int pg_capture_look_slot(struct capture_handle *h, struct slot_state *out,
			 struct err *e);
int pg_capture_free_slot(struct capture_handle *h, struct err *e);
/* Replaces the slot, and drops one that an earlier setting of capture_from has
 * left on the other server. The publication must exist. */
int pg_capture_create_slot(struct capture_handle *h, uint64_t *lsn,
			   struct err *e);
/* Call it when a stream from the standby has been opened. It checks that the
 * standby follows the primary, and corrects *now for the search for a gap. */
int pg_capture_identify_standby(struct capture_handle *h,
				struct stream_identity *now, struct err *e);
/* Call it before a position is given. Fails if the standby has been promoted,
 * because the stream would go on without naming the new timeline. */
int pg_capture_check_promotion(struct capture_handle *h, struct err *e);
/* Call it in each poll. It warns of a standby that is behind or cannot be read,
 * and fails after a failover, so that the next start learns the timeline. */
int pg_capture_watch_standby(struct capture_handle *h, struct err *e);

#endif
