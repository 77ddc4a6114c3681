/* A stream as a source. A position is the sequence of the last message that was
 * read, and its time, which tells that stream from one that was made anew. The
 * consumer is a passing one that acknowledges nothing: only our log knows where
 * we stand. It is given every subject, so each hole is a message that is gone.
 *
 * Where the sequences are no longer those that were read, the times still hold:
 * the stream is read from its beginning, and what is not younger than the last
 * message is passed over.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/inflow/inflow.h"
#include "connectors/nats/nats.h"
#include "connectors/session/wait.h"

enum {
	/* Of one request for messages; beyond the largest that there may be. */
	PULL_MESSAGES = 1024,
	PULL_BYTES = 4 << 20,
	PULL_MS = 1000,
	/* The server drops a consumer that nobody asks for so long. */
	CONSUMER_IDLE_MS = 60000,
	PAUSED_MS = 50,
	JSON_BYTES = 2 * LINK_SUBJECT_BYTES,
};

struct capture_handle {
	struct capture_setup setup;
	struct option_source options;
	struct nats_link link;
	struct inflow *inflow;
	struct words_delivery at; /* time_ns 0: not known */
	uint64_t read_us;         /* up to this time all is passed over; or 0 */
	uint64_t n_holes, first_hole;   /* that nobody was told of yet */
	char consumer[LINK_NAME_BYTES]; /* "": there is none */
	char inbox[LINK_SUBJECT_BYTES];
	natsSubscription *messages;
	size_t n_owed; /* by the request under way */
	int64_t heard_ms;
};

static void drop_consumer(struct capture_handle *h)
{
	h->consumer[0] = 0;
	h->n_owed = 0;
}

static void tell_event(const struct capture_handle *h, const char *type,
		       const struct err *what)
{
	h->setup.desk.event(h->setup.desk.ctx, type, what);
}

/* 0: the definition says to go on, behind this sequence. It is no ERR_GAP: the
 * task would drop the position, and begin where `start` says. */
static int meet_gap(struct capture_handle *h, const struct err *what,
		    uint64_t sequence, struct err *e)
{
	if (strcmp(option_find(&h->options, "lost"), "skip") != 0)
		return err_set(e, ERR_NOTFOUND,
			       "%.400s; to go on with what it has, set lost: "
			       "skip on the connection",
			       what->text);
	tell_event(h, "gap_left", what);
	drop_consumer(h);
	h->at.sequence = sequence;
	return 0;
}

static uint64_t before_first(const struct nats_stream *s)
{
	return s->first_sequence ? s->first_sequence - 1 : 0;
}

static int meet_stranger(struct capture_handle *h, const struct nats_stream *s,
			 struct err *e)
{
	struct err what = {0};

	err_set(&what, ERR_GAP,
		"the stream %s was read up to %" PRIu64
		", and has other messages now: it was made anew, or has lost "
		"its end",
		h->link.stream, h->at.sequence);
	const int rc = meet_gap(h, &what, before_first(s), e);
	if (rc == 0 && h->read_us < h->at.time_ns / 1000)
		h->read_us = h->at.time_ns / 1000;
	return rc;
}

/* Neither time says it alone: the clocks of a cluster's servers differ, and
 * what is restored from a backup is made then. */
static bool is_younger(const struct capture_handle *h,
		       const struct nats_stream *s)
{
	const uint64_t at_us = h->at.time_ns / 1000;

	return at_us && before_first(s) < h->at.sequence &&
	       s->first_us > at_us && s->made_us > at_us;
}

static int look_at_stream(struct capture_handle *h, struct nats_stream *out,
			  struct err *e)
{
	const int rc = nats_stream_look(&h->link, out, e);

	return rc || out->is_there ? rc
				   : err_set(e, ERR_INVALID, NATS_NO_STREAM,
					     h->link.stream);
}

/* 0: the stream has what follows our position, which may be another one now. */
static int look_for_gap(struct capture_handle *h, struct nats_stream *s,
			struct err *e)
{
	struct err what = {0};
	const int rc = look_at_stream(h, s, e);

	if (rc)
		return rc;
	if (s->last_sequence < h->at.sequence || is_younger(h, s))
		return meet_stranger(h, s, e);
	meter_set(h->setup.target.meters, METER_WAITING,
		  s->last_sequence - h->at.sequence);
	if (before_first(s) <= h->at.sequence)
		return 0;
	err_set(&what, ERR_GAP,
		"the stream %s has dropped the messages %" PRIu64 " to %" PRIu64
		" before they were read",
		h->link.stream, h->at.sequence + 1, before_first(s));
	return meet_gap(h, &what, before_first(s), e);
}

/* It begins with the message that was read last, so that its time is seen. */
static int make_consumer(struct capture_handle *h, struct err *e)
{
	struct nats_link *l = &h->link;
	char json[JSON_BYTES];

	natsSubscription_Destroy(h->messages);
	h->messages = NULL;
	snprintf(h->inbox, sizeof h->inbox, "_INBOX.%s.pull.%" PRIu64, l->token,
		 l->n_sent);
	snprintf(
		json, sizeof json,
		"{\"stream_name\":\"%s\",\"config\":{\"description\":\"Synod\","
		"\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":"
		"%" PRIu64 ",\"ack_policy\":\"none\",\"mem_storage\":true,"
		"\"inactive_threshold\":%d000000}}",
		l->stream, h->at.sequence ? h->at.sequence : 1,
		CONSUMER_IDLE_MS);
	int rc = nats_link_fail(l,
				natsConnection_SubscribeSync(
					&h->messages, l->connection, h->inbox),
				e);
	if (rc ||
	    (rc = nats_link_ask(l, "CONSUMER.CREATE", l->stream, json, e)))
		return rc;
	const struct bytes name = words_member(l->said, "name");
	snprintf(h->consumer, sizeof h->consumer, "%.*s", (int)name.len,
		 (const char *)name.data);
	h->at.nth = 0;
	return 0;
}

static int pull(struct capture_handle *h, struct err *e)
{
	struct nats_link *l = &h->link;
	char subject[LINK_SUBJECT_BYTES], json[JSON_BYTES];
	struct nats_stream s;
	int rc = look_for_gap(h, &s, e);

	/* Who has been held up for long may have lost the consumer. */
	if (wait_now_ms() - h->heard_ms > CONSUMER_IDLE_MS / 2)
		h->consumer[0] = 0;
	if (rc || (!h->consumer[0] && (rc = make_consumer(h, e))))
		return rc;
	snprintf(subject, sizeof subject, "$JS.API.CONSUMER.MSG.NEXT.%s.%s",
		 l->stream, h->consumer);
	snprintf(json, sizeof json,
		 "{\"batch\":%d,\"max_bytes\":%" PRId64
		 ",\"expires\":%d000000}",
		 PULL_MESSAGES,
		 PULL_BYTES + natsConnection_GetMaxPayload(l->connection),
		 PULL_MS);
	h->n_owed = PULL_MESSAGES;
	h->heard_ms = wait_now_ms();
	return nats_link_fail(l,
			      natsConnection_PublishRequestString(
				      l->connection, subject, h->inbox, json),
			      e);
}

static void tell(struct capture_handle *h, natsMsg *m, struct change_writer *w)
{
	const struct bytes value = nats_link_data(m);
	const char *key = NULL;
	char place[2 * LINK_TOKEN_BYTES];

	natsMsgHeader_Get(m, NATS_KEY_HEADER, &key);
	snprintf(place, sizeof place, "sequence %" PRIu64, h->at.sequence);
	inflow_take(h->inflow,
		    &(struct inflow_message){
			    .topic = natsMsg_GetSubject(m),
			    .key = key ? bytes_of_text(key) : (struct bytes){0},
			    .value = value.len ? value : (struct bytes){0},
			    .time_us = (int64_t)(h->at.time_ns / 1000),
			    .place = place},
		    w);
}

/* Messages are missing in front of this one. Amid others, somebody has deleted
 * them, or newer ones took their place: that is no gap. */
static int meet_hole(struct capture_handle *h, uint64_t sequence, struct err *e)
{
	struct nats_stream s;
	const int rc = look_for_gap(h, &s, e);

	if (rc || !h->consumer[0] || s.is_replacing || h->read_us)
		return rc;
	if (h->n_holes == 0)
		h->first_hole = h->at.sequence + 1;
	h->n_holes += sequence - h->at.sequence - 1;
	return 0;
}

static void tell_holes(struct capture_handle *h)
{
	struct err what = {0};

	if (h->n_holes == 0)
		return;
	err_set(&what, ERR_GAP,
		"%" PRIu64 " messages of the stream %s, from %" PRIu64
		" on, were deleted amid others before they were read",
		h->n_holes, h->link.stream, h->first_hole);
	tell_event(h, "messages_lost", &what);
	h->n_holes = 0;
}

static int take(struct capture_handle *h, natsMsg *m, struct change_writer *w,
		struct err *e)
{
	const char *reply = natsMsg_GetReply(m);
	struct words_delivery d;
	struct nats_stream s;

	h->heard_ms = wait_now_ms();
	/* A status ends the request: its time is up, or its bytes are. */
	if (!reply || !words_delivery(bytes_of_text(reply), &d)) {
		h->n_owed = 0;
		return 0;
	}
	h->n_owed--;
	if (d.nth != ++h->at.nth) {
		drop_consumer(h);
		return 0;
	}
	if (d.sequence == h->at.sequence && h->at.time_ns &&
	    d.time_ns / 1000 != h->at.time_ns / 1000) {
		const int rc = look_at_stream(h, &s, e);
		return rc ? rc : meet_stranger(h, &s, e);
	}
	if (d.sequence <= h->at.sequence)
		return 0;
	const int rc = d.sequence > h->at.sequence + 1
			       ? meet_hole(h, d.sequence, e)
			       : 0;
	if (rc || !h->consumer[0])
		return rc;
	h->at = d;
	if (d.time_ns / 1000 <= h->read_us)
		return 0;
	h->read_us = 0;
	tell(h, m, w);
	return 0;
}

static int read_some(struct capture_handle *h, size_t bytes_max, int wait_ms,
		     struct change_writer *w, struct err *e)
{
	int rc = h->n_owed ? 0 : pull(h, e);

	for (size_t len = 0; rc == 0 && h->n_owed && len < bytes_max;
	     wait_ms = 0) {
		natsMsg *m = NULL;

		rc = nats_link_next(&h->link, h->messages, wait_ms, &m, e);
		if (rc <= 0)
			break;
		len += nats_link_data(m).len;
		rc = take(h, m, w, e);
		natsMsg_Destroy(m);
	}
	/* A request goes with its server, and nobody says so. */
	if (rc == 0 &&
	    wait_now_ms() - h->heard_ms > PULL_MS + CONNECTOR_QUICK_MS)
		drop_consumer(h);
	return rc;
}

int nats_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		      struct change_writer *w, struct value_buf *position,
		      struct err *e)
{
	const uint64_t before = h->at.sequence;
	struct err why = {0};
	int rc = 0;

	/* All tables have one position, so they wait for a paused one. */
	if (h->setup.n_paused)
		poll(NULL, 0, wait_ms < PAUSED_MS ? wait_ms : PAUSED_MS);
	else
		rc = read_some(h, bytes_max, wait_ms, w, &why);
	if (w->is_open)
		change_end(w);
	if (rc)
		drop_consumer(h);
	tell_holes(h);
	/* What stands in front of a gap is told first. */
	if (rc && (rc != ERR_NOTFOUND || h->at.sequence == before))
		return err_copy(e, &why);
	value_buf_varint(position, h->at.sequence);
	value_buf_varint(position, h->at.time_ns);
	value_buf_varint(position, h->read_us);
	return 0;
}

int nats_capture_start(struct capture_handle *h, struct bytes position,
		       struct err *e)
{
	struct value_reader r = value_reader(position);
	struct nats_stream s;

	drop_consumer(h);
	h->at = (struct words_delivery){0};
	h->read_us = 0;
	if (position.len) {
		h->at.sequence = value_read_varint(&r);
		h->at.time_ns = value_read_varint(&r);
		h->read_us = value_read_varint(&r);
		return look_for_gap(h, &s, e);
	}
	const int rc = look_at_stream(h, &s, e);
	if (rc)
		return rc;
	const bool is_latest =
		strcmp(option_find(&h->options, "start"), "latest") == 0;
	h->at.sequence = is_latest ? s.last_sequence : before_first(&s);
	if (h->at.sequence == s.last_sequence)
		h->at.time_ns = 1000 * s.last_us;
	return 0;
}

int nats_capture_open(const struct capture_setup *setup,
		      struct capture_handle **out, struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);
	int rc;

	h->setup = *setup;
	h->options = (struct option_source){&h->setup.target,
					    connector_nats.options};
	if ((rc = inflow_open(&h->setup, &h->options, '.', &h->inflow, e)) ||
	    (rc = nats_link_open(&h->link, &h->options, e))) {
		nats_capture_close(h);
		return rc;
	}
	*out = h;
	return 0;
}

/* The stream keeps its messages by its own limits. */
int nats_capture_confirm(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	return 0;
}

void nats_capture_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){
		.is_connected = true,
		.silent_ms = h->n_owed && !h->setup.n_paused
				     ? wait_now_ms() - h->heard_ms
				     : 0,
		.position_us = (int64_t)(h->at.time_ns / 1000)};
}

void nats_capture_interrupt(struct capture_handle *h)
{
	h->link.is_interrupted = true;
}

void nats_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	natsConnection_Close(h->link.connection);
	natsSubscription_Destroy(h->messages);
	nats_link_close(&h->link);
	inflow_close(h->inflow);
	free(h);
}
