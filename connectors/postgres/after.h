/* After: a capture begins where another reader of the server, such as Debezium,
 * has stopped (option after_slot). That reader's slot is copied and its
 * publication is read; neither is changed, so it can come back.
 *
 * A slot decodes with the catalog of its time, in which our publication is not
 * there yet. So the other one's is read up to a seam, behind which each
 * transaction began when ours was there:
 *
 *     their slot         ours is made      seam
 *     ----|------------------|--------------|------------->
 *         |  their publication              |  ours
 *
 * One thread. */
#ifndef CONNECTORS_POSTGRES_AFTER_H
#define CONNECTORS_POSTGRES_AFTER_H

#include "connectors/postgres/capture.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/publication.h"

/* What a plan has to know of slots that are not ours. */
int pg_after_check(const struct preflight *p,
		   const struct publication_spec *sources, struct err *e);

/* At the very first start, when our slot has just been made at h->at.lsn: that
 * is the seam, and the slot becomes a copy of the other one. A failure leaves
 * no slot of ours. */
int pg_after_begin(struct capture_handle *h, struct err *e);
/* Starts the stream with the publication that the position asks for. */
int pg_after_stream(struct capture_handle *h, uint64_t from, struct err *e);
/* Between polls: behind the seam the stream begins anew, with ours. */
int pg_after_cross(struct capture_handle *h, struct err *e);

#endif
