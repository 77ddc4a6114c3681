/* Stream: the replication connection. Gives the frames of the server one by
 * one and tells it how far the log is. One thread. */
#ifndef CONNECTORS_POSTGRES_STREAM_H
#define CONNECTORS_POSTGRES_STREAM_H

#include "connectors/postgres/pgoutput_decode.h"
#include "connectors/postgres/session.h"

/* In the middle of a transaction the server may pass over what is not published
 * for long, and answers only when half of wal_sender_timeout is over. */
enum { STREAM_SILENT_MS = 45000 };

/* A frame that was read ahead, as PQgetCopyData() returned it. */
struct stream_ahead {
	char *buf;
	int len;
};

struct stream {
	struct session session;
	char *buf; /* of the frame that was given last */
	struct pgoutput_frame frame;
	uint64_t n_given;           /* the number of that frame, from 1 */
	struct stream_ahead *ahead; /* those from first_ahead on come next */
	size_t first_ahead, n_ahead, ahead_cap;
	bool is_unread;     /* give it again */
	uint64_t confirmed; /* what the log has */
	uint64_t told;      /* and what the server knows of it */
	int64_t told_at_ms;
	bool wants_keepalive;
	size_t burst_bytes; /* of the frames since the socket was last read */
	int64_t empty_us;   /* when the socket was known to be empty; or 0 */
};

struct stream_identity {
	uint64_t system_id;
	uint32_t timeline;
	uint64_t lsn; /* how far its WAL reaches */
	/* Where its history left the timeline that was asked about; 0: it has
	 * not, or it never was on it. */
	uint64_t branch_lsn;
	bool is_recovered; /* somebody chose that point */
};

/* Connect; says who the server is. */
int pg_stream_open(struct stream *s, const struct session_spec *spec,
		   struct stream_identity *out, struct err *e);
/* What became of a timeline: out->branch_lsn. */
int pg_stream_branch(struct stream *s, uint32_t timeline,
		     struct stream_identity *out, struct err *e);
void pg_stream_close(struct stream *s);
/* Begin behind lsn. ERR_BUSY: somebody else reads the slot. */
int pg_stream_start(struct stream *s, const struct options *o, uint64_t lsn,
		    struct err *e);
/* 1: a frame, which stays until the next call; 0: none now. */
int pg_stream_next(struct stream *s, struct pgoutput_frame *out, struct err *e);
/* Shows the frame that comes after i others, if it has arrived. The caller has
 * peeked at those others. An error waits for its turn in pg_stream_next(). */
bool pg_stream_peek(struct stream *s, size_t i, struct pgoutput_frame *out);
/* The next call gives the same frame again. */
void pg_stream_unread(struct stream *s);
/* Wait until there is something to read; as pg_session_wait. */
int pg_stream_wait(struct stream *s, int64_t wait_ms, struct err *e);
/* The server may forget what ends at or before lsn. Told soon. */
void pg_stream_confirm(struct stream *s, uint64_t lsn);
/* Ask for a keepalive: it says how far the server has come. */
void pg_stream_ask(struct stream *s);
/* Say what is due to be said. */
int pg_stream_tell(struct stream *s, struct err *e);

#endif
