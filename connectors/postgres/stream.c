#include "connectors/postgres/stream.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/advice.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"

enum {
	/* What a server that answers within so many microseconds may send ahead
	 * of us. */
	STREAM_NEAR_US = 1000,
	STREAM_AHEAD_BYTES = 128 << 10,
	/* A confirmation may wait for others so long. */
	STREAM_TELL_MS = 200,
	/* Said again though nothing moved: the server must not think that we
	 * are gone (wal_sender_timeout). */
	STREAM_REPEAT_MS = 10000,
	/* libpq asks for at least twice as much in each read, so a read that
	 * returns less has emptied the socket. */
	STREAM_SHORT_READ_BYTES = 4096,
	/* For so long, an empty socket is not read unless poll() says so. */
	STREAM_EMPTY_US = 1000,
};
/* Or until so much WAL hangs on it. */
#define STREAM_TELL_BYTES ((uint64_t)1 << 20)

/* One row; the caller clears it. */
static int ask_replication(struct stream *s, const char *command,
			   PGresult **out, struct err *e)
{
	PGresult *rest = NULL;

	*out = NULL;
	if (!PQsendQuery(s->session.conn, command))
		return err_set(e, ERR_NETWORK,
			       "could not send %s to the server: %.300s",
			       command, PQerrorMessage(s->session.conn));
	int error = pg_session_flush(&s->session, e);
	if (!error)
		error = pg_session_result(&s->session, out, e);
	if (!error &&
	    (PQresultStatus(*out) != PGRES_TUPLES_OK || PQntuples(*out) != 1))
		error = pg_session_fail(*out, command, e);
	while (!pg_session_result(&s->session, &rest, NULL) && rest)
		PQclear(rest);
	return error;
}

static int identify_system(struct stream *s, struct stream_identity *out,
			   struct err *e)
{
	PGresult *r;

	*out = (struct stream_identity){0};
	int error = ask_replication(s, "IDENTIFY_SYSTEM", &r, e);
	if (!error) {
		out->system_id = strtoull(PQgetvalue(r, 0, 0), NULL, 10);
		out->timeline =
			(uint32_t)strtoul(PQgetvalue(r, 0, 1), NULL, 10);
		out->lsn = pg_slot_lsn(PQgetvalue(r, 0, 2));
	}
	PQclear(r);
	return error;
}

/* Lines of a timeline, where it was left, and why. */
static void find_branch(const char *history, uint32_t timeline,
			struct stream_identity *out)
{
	static const char promoted[] = "no recovery target";

	for (const char *line = history; line; line = strchr(line, '\n')) {
		char *end;
		line += strspn(line, " \t\r\n");
		unsigned long of = strtoul(line, &end, 10);
		if (end == line || of != timeline)
			continue;
		end += strspn(end, " \t");
		out->branch_lsn = pg_slot_lsn(end);
		end += strcspn(end, "\t\n");
		out->is_recovered =
			*end == '\t' &&
			strncmp(end + 1, promoted, strlen(promoted)) != 0;
		return;
	}
}

int pg_stream_branch(struct stream *s, uint32_t timeline,
		     struct stream_identity *out, struct err *e)
{
	char command[40];
	PGresult *r;

	out->branch_lsn = 0;
	if (out->timeline <= timeline)
		return 0;
	snprintf(command, sizeof command, "TIMELINE_HISTORY %" PRIu32,
		 out->timeline);
	int error = ask_replication(s, command, &r, e);
	if (!error)
		find_branch(PQgetvalue(r, 0, 1), timeline, out);
	PQclear(r);
	/* Somebody removed its file: nobody knows. */
	return error == ERR_NETWORK || error == ERR_TIMEOUT ||
			       error == ERR_CLOSED
		       ? error
		       : 0;
}

int pg_stream_open(struct stream *s, const struct session_spec *spec,
		   struct stream_identity *out, struct err *e)
{
	*s = (struct stream){0};
	int error = pg_session_open(&s->session, spec, e);
	if (!error)
		error = identify_system(s, out, e);
	if (error)
		pg_stream_close(s);
	return error;
}

void pg_stream_close(struct stream *s)
{
	PQfreemem(s->buf);
	for (size_t i = 0; i < s->n_ahead; i++)
		PQfreemem(s->ahead[s->first_ahead + i].buf);
	free(s->ahead);
	pg_session_close(&s->session);
	*s = (struct stream){0};
}

/* The server sends each row by itself, and as long as we take everything at
 * once each is a packet of its own, which costs it more than decoding the row.
 * What has to wait is put together. A server that is far away has to send more
 * ahead, or the line would stand idle. */
static void limit_ahead(const struct stream *s)
{
	int fd = PQsocket(s->session.conn), bytes = STREAM_AHEAD_BYTES;
	struct tcp_info info = {0};
	socklen_t len = sizeof info;

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
	    info.tcpi_rtt > 0 && info.tcpi_rtt < STREAM_NEAR_US)
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes,
				 sizeof bytes);
}

int pg_stream_start(struct stream *s, const struct options *o, uint64_t lsn,
		    struct err *e)
{
	struct sql sql = {0}, names = {0};
	PGresult *r = NULL;

	pg_sql_name(&names, o->publication);
	pg_sql_add(&sql, "START_REPLICATION SLOT {%s}", o->slot);
	sql_add(&sql,
		" LOGICAL %" PRIX32 "/%" PRIX32
		" (proto_version '1', publication_names ",
		(uint32_t)(lsn >> 32), (uint32_t)lsn);
	/* The replication grammar knows plain literals only; a quote is
	 * doubled, and nothing else is special there. */
	pg_sql_add(&sql, "{'%s'}", names.text);
	if (o->captures_messages && PQserverVersion(s->session.conn) >= 140000)
		sql_add(&sql, ", messages 'true'");
	sql_add(&sql, ")");
	int error = 0;
	if (!PQsendQuery(s->session.conn, sql.text))
		error = err_set(e, ERR_NETWORK,
				"could not send START_REPLICATION: %.300s",
				PQerrorMessage(s->session.conn));
	if (!error)
		error = pg_session_flush(&s->session, e);
	if (!error)
		error = pg_session_result(&s->session, &r, e);
	if (!error && PQresultStatus(r) != PGRES_COPY_BOTH)
		error = pg_session_fail(r, "START_REPLICATION", e);
	PQclear(r);
	sql_free(&sql);
	sql_free(&names);
	if (!error)
		limit_ahead(s);
	s->confirmed = s->told = lsn;
	s->told_at_ms = wait_now_ms();
	return error;
}

/* The copy has ended: the server's last words. */
static int fail_ended(struct stream *s, struct err *e)
{
	PGresult *r = NULL;

	int error = pg_session_result(&s->session, &r, e);
	if (error)
		return error;
	if (r && PQresultStatus(r) == PGRES_FATAL_ERROR) {
		error = pg_session_fail(r, "stream", e);
		/* Decoding goes wrong in the middle: the slot cannot go on. */
		if (pg_session_has_state(r, "42704"))
			error = err_set(e, ERR_GAP,
					"the publication was dropped before "
					"all its changes were read");
	} else {
		error = err_set(e, ERR_NETWORK,
				"the server closed the replication stream; "
				"Synod reconnects automatically");
	}
	PQclear(r);
	return error;
}

/* With encryption, a read returns only one record, and poll() does not see what
 * the library has buffered. */
static bool is_known_empty(const struct stream *s)
{
	return s->empty_us && s->burst_bytes < STREAM_SHORT_READ_BYTES &&
	       connector_now_us() - s->empty_us < STREAM_EMPTY_US &&
	       !PQsslInUse(s->session.conn) && !PQgssEncInUse(s->session.conn);
}

/* Like PQgetCopyData(), but reads the socket if that may bring a frame. */
static int read_frame(struct stream *s, char **buf)
{
	enum { READ_FAILED = -2 };
	int len = PQgetCopyData(s->session.conn, buf, 1);

	if (len == 0 && !is_known_empty(s)) {
		if (!PQconsumeInput(s->session.conn))
			return READ_FAILED;
		s->burst_bytes = 0;
		s->empty_us = connector_now_us();
		len = PQgetCopyData(s->session.conn, buf, 1);
	}
	if (len > 0)
		s->burst_bytes += (size_t)len;
	return len;
}

static bool read_ahead(struct stream *s)
{
	struct stream_ahead next = {0};

	next.len = read_frame(s, &next.buf);
	if (next.len == 0)
		return false;
	if (s->first_ahead > s->n_ahead) {
		memmove(s->ahead, s->ahead + s->first_ahead,
			s->n_ahead * sizeof next);
		s->first_ahead = 0;
	}
	if (s->first_ahead + s->n_ahead == s->ahead_cap) {
		s->ahead_cap = s->ahead_cap * 2 + 16;
		s->ahead = mem_grow(s->ahead, s->ahead_cap * sizeof next);
	}
	s->ahead[s->first_ahead + s->n_ahead++] = next;
	return true;
}

bool pg_stream_peek(struct stream *s, size_t i, struct pgoutput_frame *out)
{
	if (i == s->n_ahead && !read_ahead(s))
		return false;
	const struct stream_ahead *a = &s->ahead[s->first_ahead + i];

	return a->len > 0 &&
	       !pgoutput_frame(
		       (struct bytes){(const uint8_t *)a->buf, (size_t)a->len},
		       out);
}

static int take_ahead(struct stream *s)
{
	const struct stream_ahead *a = &s->ahead[s->first_ahead++];

	s->n_ahead--;
	s->buf = a->buf;
	return a->len;
}

int pg_stream_next(struct stream *s, struct pgoutput_frame *out, struct err *e)
{
	if (s->is_unread) {
		s->is_unread = false;
		*out = s->frame;
		return 1;
	}
	PQfreemem(s->buf);
	s->buf = NULL;
	const int len = s->n_ahead ? take_ahead(s) : read_frame(s, &s->buf);

	if (len == 0)
		return 0;
	if (len == -1)
		return fail_ended(s, e);
	if (len < 0)
		return err_set(e, ERR_NETWORK,
			       "the replication stream failed: %.300s",
			       PQerrorMessage(s->session.conn));
	struct bytes bytes = {(const uint8_t *)s->buf, (size_t)len};
	if (pgoutput_frame(bytes, &s->frame))
		return err_set(e, ERR_CORRUPT,
			       "the replication stream has an invalid "
			       "frame" ADVICE_RECURS);
	s->n_given++;
	*out = s->frame;
	return 1;
}

void pg_stream_unread(struct stream *s)
{
	s->is_unread = true;
}

int pg_stream_wait(struct stream *s, int64_t wait_ms, struct err *e)
{
	const int rc = pg_session_wait(&s->session, false, wait_ms, e);

	s->empty_us = rc == 0 ? connector_now_us() : 0;
	return rc;
}

void pg_stream_confirm(struct stream *s, uint64_t lsn)
{
	if (lsn > s->confirmed)
		s->confirmed = lsn;
}

void pg_stream_ask(struct stream *s)
{
	s->wants_keepalive = true;
}

static bool is_status_due(const struct stream *s, int64_t silent_ms)
{
	if (s->wants_keepalive || silent_ms >= STREAM_REPEAT_MS)
		return true;
	return s->confirmed > s->told &&
	       (silent_ms >= STREAM_TELL_MS ||
		s->confirmed - s->told >= STREAM_TELL_BYTES);
}

int pg_stream_tell(struct stream *s, struct err *e)
{
	uint8_t status[PGOUTPUT_STATUS_BYTES];
	int64_t ms = wait_now_ms();

	if (!is_status_due(s, ms - s->told_at_ms))
		return 0;
	pgoutput_status(status, s->confirmed, connector_wall_us(),
			s->wants_keepalive);
	if (PQputCopyData(s->session.conn, (const char *)status,
			  sizeof status) != 1)
		return err_set(e, ERR_NETWORK,
			       "the replication stream failed: %.300s",
			       PQerrorMessage(s->session.conn));
	s->wants_keepalive = false;
	s->told = s->confirmed;
	s->told_at_ms = ms;
	return pg_session_flush(&s->session, e);
}
