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

#include "connectors/common/ingest/ingest.h"
#include "connectors/common/session/wait.h"
#include "connectors/nats/nats.h"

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
	struct ingest *ingest;
	struct words_delivery at; /* time_ns 0: not known */
	uint64_t read_us;         /* up to this time all is passed over; or 0 */
	/* The last sequence at the last look; and up to where a request that
	 * ran out has shown that the stream has no more messages. */
	uint64_t looked_sequence, drained_sequence;
	uint64_t caught_up_us; /* when we last had all of the stream; or 0 */
	uint64_t n_holes, first_hole;   /* that nobody was told of yet */
	char consumer[LINK_NAME_BYTES]; /* "": there is none */
	char inbox[LINK_SUBJECT_BYTES];
	natsSubscription *messages;
	/* Of a request, within the limits that the server gives the consumer.
	 */
	uint64_t batch, bytes, expires_ns;
	size_t n_owed; /* by the request under way */
	/* By the last look, each hole is a message that a newer one replaced.
	 */
	bool only_replaces;
	int64_t heard_ms;
};

/* A stream may have few of them, so the server is not left to time it out. */
static void drop_consumer(struct capture_handle *h)
{
	char subject[LINK_SUBJECT_BYTES];

	if (h->consumer[0]) {
		snprintf(subject, sizeof subject,
			 "$JS.API.CONSUMER.DELETE.%s.%s", h->link.stream,
			 h->consumer);
		(void)nats_link_send(&h->link, subject, NULL, bytes_of_text(""),
				     NULL);
	}
	h->consumer[0] = 0;
	h->n_owed = 0;
}

static void tell_event(const struct capture_handle *h, const char *type,
		       const struct err *what)
{
	h->setup.callbacks.event(h->setup.callbacks.ctx, type, what);
}

/* 0: the definition says to go on, behind this sequence. It is no ERR_GAP: the
 * task would drop the position, and begin where `start` says. */
static int meet_gap(struct capture_handle *h, const struct err *what,
		    uint64_t sequence, struct err *e)
{
	if (strcmp(option_find(&h->options, "lost"), "skip") != 0)
		return err_set(
			e, ERR_NOTFOUND,
			"%.400s; to continue with the available messages, set lost: skip on the connection",
			what->text);
	tell_event(h, "gap_left", what);
	capture_report_loss(
		&h->setup, 0,
		"messages may be missing, because the stream discarded them or was re-created (lost: skip); "
		"publish them again if you need them");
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
		"stream %s was read up to sequence %" PRIu64
		" but now has different messages; "
		"it was re-created or truncated",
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

/* Have newer messages replaced those that are missing at its front, as in a
 * key-value bucket? Not if a limit may have dropped them, or it is empty, or
 * younger than our position. They are no older than the last one read. */
static bool is_front_replaced(const struct capture_handle *h,
			      const struct nats_stream *s)
{
	const uint64_t at_us = h->at.time_ns / 1000;
	const uint64_t oldest_us =
		at_us > h->caught_up_us ? at_us : h->caught_up_us;

	if (!s->is_replacing || s->drops_when_full || !s->n_messages)
		return false;
	return !at_us ||
	       (s->made_us <= at_us &&
		(!s->age_us_max ||
		 (uint64_t)connector_wall_us() < oldest_us + s->age_us_max));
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
		  s->last_sequence == h->drained_sequence
			  ? 0
			  : s->last_sequence - h->at.sequence);
	h->looked_sequence = s->last_sequence;
	h->only_replaces =
		s->is_replacing && !s->drops_when_full && !s->age_us_max;
	if (s->last_sequence == h->at.sequence)
		h->caught_up_us = (uint64_t)connector_wall_us();
	if (before_first(s) <= h->at.sequence || is_front_replaced(h, s))
		return 0;
	err_set(&what, ERR_GAP,
		"stream %s discarded messages %" PRIu64 " to %" PRIu64
		" before they were read",
		h->link.stream, h->at.sequence + 1, before_first(s));
	return meet_gap(h, &what, before_first(s), e);
}

/* limit: 0 for none. */
static uint64_t within(uint64_t wanted, uint64_t limit)
{
	return limit && limit < wanted ? limit : wanted;
}

/* It begins with the message that was read last, so that its time is seen. */
static int make_consumer(struct capture_handle *h, const struct nats_stream *s,
			 struct err *e)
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
		(int)within(CONSUMER_IDLE_MS, s->idle_ms_max));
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
	h->batch =
		within(PULL_MESSAGES, nats_link_number(l, "config.max_batch"));
	h->bytes = within(PULL_BYTES + (uint64_t)natsConnection_GetMaxPayload(
					       l->connection),
			  nats_link_number(l, "config.max_bytes"));
	h->expires_ns = within(PULL_MS * UINT64_C(1000000),
			       nats_link_number(l, "config.max_expires"));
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
		drop_consumer(h);
	if (rc || (!h->consumer[0] && (rc = make_consumer(h, &s, e))))
		return rc;
	snprintf(subject, sizeof subject, "$JS.API.CONSUMER.MSG.NEXT.%s.%s",
		 l->stream, h->consumer);
	snprintf(json, sizeof json,
		 "{\"batch\":%" PRIu64 ",\"max_bytes\":%" PRIu64
		 ",\"expires\":%" PRIu64 "}",
		 h->batch, h->bytes, h->expires_ns);
	h->n_owed = h->batch;
	h->heard_ms = wait_now_ms();
	return nats_link_fail(l,
			      natsConnection_PublishRequestString(
				      l->connection, subject, h->inbox, json),
			      e);
}

/* Empty: it has none. */
static const char *header_of(natsMsg *m, const char *name)
{
	const char *value = NULL;

	return natsMsgHeader_Get(m, name, &value) == NATS_OK && value ? value
								      : "";
}

static void tell(struct capture_handle *h, natsMsg *m, struct change_writer *w)
{
	const struct bytes value = nats_link_data(m);
	const char *key = NULL;
	char place[2 * LINK_TOKEN_BYTES];

	natsMsgHeader_Get(m, NATS_KEY_HEADER, &key);
	snprintf(place, sizeof place, "sequence %" PRIu64, h->at.sequence);
	ingest_take(h->ingest,
		    &(struct ingest_message){
			    .topic = natsMsg_GetSubject(m),
			    .key = key ? bytes_of_text(key) : (struct bytes){0},
			    .value = value.len ? value : (struct bytes){0},
			    .time_us = (int64_t)(h->at.time_ns / 1000),
			    .place = place,
			    .unchanged = bytes_of_text(
				    header_of(m, EVENT_UNCHANGED_HEADER)),
			    .moved_to = bytes_of_text(
				    header_of(m, EVENT_MOVED_HEADER))},
		    w);
}

/* Messages are missing in front of this one. Amid others, somebody has deleted
 * them, or newer ones took their place: that is no gap. */
static int meet_hole(struct capture_handle *h, uint64_t sequence, struct err *e)
{
	struct nats_stream s;

	if (h->only_replaces)
		return 0;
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
		"%" PRIu64
		" messages in the middle of stream %s, starting at sequence %" PRIu64
		", were deleted before they were read; "
		"capture continues without them, so publish them again if you need them",
		h->n_holes, h->link.stream, h->first_hole);
	tell_event(h, "messages_lost", &what);
	capture_report_loss(
		&h->setup, 0,
		"messages may be missing, because some were deleted from the stream before they were read; "
		"publish them again if you need them");
	h->n_holes = 0;
}

/* A status ends the request. Only some are its regular end. */
static int take_status(struct capture_handle *h, natsMsg *m, struct err *e)
{
	const char *code = header_of(m, "Status");
	const char *why = header_of(m, "Description");
	const bool has_brought_any = h->n_owed < h->batch;

	h->n_owed = 0;
	/* The newest messages may have been deleted: they do not wait. */
	if (strcmp(code, "408") == 0 && !has_brought_any)
		h->drained_sequence = h->looked_sequence;
	if (strcmp(code, "404") == 0 || strcmp(code, "408") == 0 ||
	    strcasestr(why, "Batch Completed") ||
	    (has_brought_any && strcasestr(why, "Exceeds MaxBytes")))
		return 0;
	if (strcasestr(why, "Consumer Deleted") ||
	    strcasestr(why, "Leadership Change")) {
		drop_consumer(h);
		return 0;
	}
	return err_set(
		e, ERR_BUSY,
		"%s refused to deliver stream %s: %.100s (%.8s); "
		"check the consumer limits of the server, the account and the stream",
		h->link.url, h->link.stream, why, code);
}

static int take(struct capture_handle *h, natsMsg *m, struct change_writer *w,
		struct err *e)
{
	const char *reply = natsMsg_GetReply(m);
	struct words_delivery d;
	struct nats_stream s;

	h->heard_ms = wait_now_ms();
	if (!reply || !words_delivery(bytes_of_text(reply), &d))
		return take_status(h, m, e);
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
	if ((rc = ingest_open(&h->setup, &h->options, '.', &h->ingest, e)) ||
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
	drop_consumer(h);
	natsConnection_Close(h->link.connection);
	natsSubscription_Destroy(h->messages);
	nats_link_close(&h->link);
	ingest_close(h->ingest);
	free(h);
}
