/* A session with the standby that option `standby` names.
 *
 * A standby is used only while it replays the primary's history: it has the
 * same system identifier, is in recovery, and is on the same timeline. Once it
 * has replayed the WAL up to a mark, a read there sees every transaction that
 * was visible on the primary at that mark.
 *
 * A struct standby belongs to one thread. */
#ifndef CONNECTORS_POSTGRES_STANDBY_H
#define CONNECTORS_POSTGRES_STANDBY_H

#include "connectors/postgres/session.h"

/* The first version that decodes on a standby. */
enum { STANDBY_DECODING_VERSION = 160000 };

struct standby {
	struct session session;
	const struct options *options;
	uint64_t timeline; /* of the primary; 0 in a session for the slot */
	/* These two are as of the last look. */
	uint64_t replayed_lsn;
	bool is_in_recovery;
};

/* Opens a session for reading rows. spec has the connection's own options. */
int pg_standby_open(struct standby *s, const struct session_spec *spec,
		    struct session *primary, struct err *e);
/* Opens a session for the replication slot. It accepts a standby that has
 * become the primary, because the slot survives that. It leaves the timeline to
 * the caller, whose replication connection reports it sooner. */
int pg_standby_open_for_slot(struct standby *s, const struct session_spec *spec,
			     struct session *primary, struct err *e);
void pg_standby_close(struct standby *s); /* accepts a zeroed one */
/* Reads how far it has replayed. A session for reading rows fails if the server
 * has left the primary's history. */
int pg_standby_look(struct standby *s, struct err *e);

/* Reads the end of the primary's WAL, and has it flushed if necessary: only
 * flushed WAL is sent to a standby. */
int pg_standby_mark(struct session *primary, uint64_t *lsn, struct err *e);
/* Waits until the standby has replayed the mark, or fails with ERR_BUSY. */
int pg_standby_await(struct standby *s, uint64_t lsn, int64_t wait_ms,
		     struct err *e);
/* Returns that ERR_BUSY. */
int pg_standby_fail_behind(const struct options *o, int64_t wait_ms,
			   struct err *e);

#endif
