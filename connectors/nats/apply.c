/* A stream as a target. A group is written in three steps: the mark says how
 * many messages are begun; they are published; the mark says that they are
 * there. Each message expects the sequence and the id of the one before it, so
 * what a try leaves is always the front of what it sent, whoever else writes.
 *
 * Who opens goes on behind the last message of the task. Where messages that
 * were begun have come and gone already, their number says how many to omit. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/event/parcel.h"
#include "connectors/nats/checkpoint.h"
#include "connectors/nats/nats.h"

enum {
	/* Sent and not acknowledged. */
	WINDOW_MESSAGES = 1024,
	WINDOW_BYTES = 1 << 20,
	/* Of Nats-Msg-Id: EVENT/CHECKPOINT/TOKEN. With the link's token no id
	 * comes twice, and the server never takes one for a duplicate. */
	ID_BYTES = EVENT_ID_BYTES + 2 * LINK_TOKEN_BYTES,
	/* The headers that are JetStream's: how many, and their bytes at most,
	 * without the name of the stream. */
	OWN_HEADERS = 4,
	OWN_HEADER_BYTES = 2 * ID_BYTES + 160,
	HEADER_BYTES_MAX = 65535,
	/* Messages that an open looks at in search of our last one. */
	LOOKS_MAX = 100000,
};

struct apply_handle {
	struct apply_setup setup;
	struct option_source options;
	struct nats_link link;
	struct event_maker *maker;
	struct nats_stream stream;
	/* Between two calls n_begun are there for certain, and to be omitted.
	 */
	struct nats_mark mark;
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* -- writing --------------------------------------------------------------- */
static size_t header_bytes(const struct apply_handle *h,
			   const struct event_message *m)
{
	enum { AROUND = sizeof ": \r\n" };
	size_t len = OWN_HEADER_BYTES + strlen(h->link.stream) +
		     strlen(NATS_KEY_HEADER) + m->key.len + AROUND;

	for (size_t i = 0; i < m->n_headers; i++)
		len += strlen(m->headers[i].name) + m->headers[i].value.len +
		       AROUND;
	return len;
}

static int weigh(void *ctx, const struct event_message *m, struct err *e)
{
	const struct apply_handle *h = ctx;
	const size_t head = header_bytes(h, m);

	if (head > HEADER_BYTES_MAX)
		return err_set(
			e, ERR_DATA,
			"the key and headers are %zu bytes, but NATS accepts at most %d; "
			"use a shorter key or fewer headers (options headers and add_headers)",
			head, HEADER_BYTES_MAX);
	if (head + m->value.len <= h->stream.message_bytes_max)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the message is %zu bytes, but stream %s accepts at most %" PRIu64
		"; raise its max_msg_size or the server's max_payload, "
		"then replay the dead letter",
		head + m->value.len, h->link.stream,
		h->stream.message_bytes_max);
}

/* The checkpoint in it holds of a stream that ends with this message. */
static void name_message(const struct apply_handle *h, const struct parcel *p,
			 size_t at, char out[ID_BYTES])
{
	const bool is_end = p->ends_group && at + 1 == p->n;

	snprintf(out, ID_BYTES, "%s/%" PRIu64 "/%s", p->list[at].id,
		 is_end ? p->group->to_index : h->mark.index, h->link.token);
}

/* It is to stand behind this sequence, and behind the parcel's one before. */
static int publish(struct apply_handle *h, struct parcel *p, size_t nth,
		   uint64_t sequence, struct err *e)
{
	const struct event_message *m = &p->list[nth];
	struct arena *arena = &p->arena;
	const char **list = arena_zero(
		arena, 2 * (m->n_headers + OWN_HEADERS + 1) + 1, sizeof *list);
	char id[ID_BYTES], last_id[ID_BYTES], last[LINK_TOKEN_BYTES];
	const char **at = list;

	for (size_t i = 0; i < m->n_headers; i++) {
		const struct bytes value = m->headers[i].value;

		*at++ = m->headers[i].name;
		*at++ = value.len ? arena_text(arena, value.data, value.len)
				  : "";
	}
	if (m->key.len) {
		*at++ = NATS_KEY_HEADER;
		*at++ = arena_text(arena, m->key.data, m->key.len);
	}
	name_message(h, p, nth, id);
	*at++ = "Nats-Msg-Id";
	*at++ = id;
	*at++ = "Nats-Expected-Stream";
	*at++ = h->link.stream;
	snprintf(last, sizeof last, "%" PRIu64, sequence);
	/* Older servers take an expected 0 of the whole stream for no wish. */
	*at++ = sequence ? "Nats-Expected-Last-Sequence"
			 : "Nats-Expected-Last-Subject-Sequence";
	*at++ = last;
	if (nth) {
		name_message(h, p, nth - 1, last_id);
		*at++ = "Nats-Expected-Last-Msg-Id";
		*at = last_id;
	}
	return nats_link_send(&h->link, m->topic, list, m->value, e);
}

static int take_ack(struct apply_handle *h, const struct event_message *m,
		    struct err *e)
{
	const int rc = nats_link_receive(&h->link, e);

	if (rc)
		return rc;
	if (nats_link_number(&h->link, "seq") != h->mark.sequence + 1)
		return err_set(
			e, ERR_BUSY,
			"another client replies on subject %s or writes to stream %s; "
			"give the sync a dedicated stream and subject",
			m->topic, h->link.stream);
	h->mark.place = m->place;
	h->stream.last_sequence = ++h->mark.sequence;
	return 0;
}

static int publish_all(struct apply_handle *h, struct parcel *p, struct err *e)
{
	const uint64_t sequence = h->mark.sequence;
	size_t n_sent = 0, n_acked = 0, n_bytes = 0;
	int rc = 0;

	while (rc == 0 && n_acked < p->n) {
		if (n_sent < p->n && n_sent - n_acked < WINDOW_MESSAGES &&
		    n_bytes < WINDOW_BYTES) {
			rc = publish(h, p, n_sent, sequence + n_sent, e);
			n_bytes += p->list[n_sent++].value.len;
		} else {
			rc = take_ack(h, &p->list[n_acked], e);
			n_bytes -= p->list[n_acked++].value.len;
		}
	}
	return rc;
}

/* Takes those out of the parcel that are there already. */
static void omit_begun(struct apply_handle *h, struct parcel *p)
{
	struct nats_mark *mark = &h->mark;
	const size_t n = (size_t)smaller(mark->n_begun, p->n);

	if (n) {
		mark->place = p->list[n - 1].place;
		p->n -= n;
		memmove(p->list, p->list + n, p->n * sizeof *p->list);
	}
	event_count_repeats(h->maker, n);
	mark->n_begun -= n;
	mark->sequence =
		mark->n_begun ? mark->sequence + n : h->stream.last_sequence;
}

static int write_rest(struct apply_handle *h, struct parcel *p, struct err *e)
{
	h->mark.n_begun = p->n;
	int rc = nats_mark_store(&h->link, &h->mark, e);
	if (rc)
		return rc;
	rc = publish_all(h, p, e);
	h->mark.n_begun = 0;
	/* Behind a refused one none gets in. Else a message of somebody else
	 * that is gone by the next open would be counted as ours. */
	if (rc && h->link.refusal)
		nats_mark_store(&h->link, &h->mark, NULL);
	return rc;
}

static int send_parcel(void *ctx, struct parcel *p, struct err *e)
{
	struct apply_handle *h = ctx;

	omit_begun(h, p);
	const int rc = p->n ? write_rest(h, p, e) : 0;
	if (rc)
		return rc;
	if (p->ends_group)
		h->mark.index = p->group->to_index;
	return nats_mark_store(&h->link, &h->mark, e);
}

int nats_apply_write(struct apply_handle *h, const struct apply_group *g,
		     struct apply_rejects *rejects, struct err *e)
{
	const struct parcel_sink sink = {.ctx = h,
					 .behind = &h->mark.place,
					 .weigh = weigh,
					 .send = send_parcel};

	return parcel_write(h->maker, &sink, g, rejects, e);
}

/* A server cannot be asked to sync its files. It can be asked whether it still
 * has what it took. */
int nats_apply_flush(struct apply_handle *h, struct err *e)
{
	struct nats_stream now;
	const int rc = nats_stream_look(&h->link, &now, e);

	if (rc || (now.is_there && now.last_sequence >= h->mark.sequence))
		return rc;
	return err_set(e, ERR_CHANGED,
		       "stream %s has lost its most recent messages; "
		       "reconnecting to re-send them",
		       h->link.stream);
}

bool nats_apply_has_partial_group(const struct apply_handle *h)
{
	return h->mark.place.index > h->mark.index || h->mark.n_begun;
}

/* Replicas may lose their power together, so they make no difference. A sync
 * that has just begun leaves out what comes meanwhile: hence twice the time. */
int64_t nats_apply_unsynced_us(const struct apply_handle *h)
{
	const char *seconds = option_find(&h->options, "sync_s");

	return 2 * (int64_t)words_number(bytes_of_text(seconds)) * 1000 * 1000;
}

/* -- opening --------------------------------------------------------------- */
enum sender { SENDER_GONE, SENDER_OTHER, SENDER_OURS };

struct last_message {
	uint64_t sequence; /* 0: none was found */
	uint64_t index;    /* the checkpoint in its id */
	struct event_place place;
	uint64_t first_other; /* the first one behind it that is not gone */
};

/* An enum sender, or an error. Fills in the place and index of one of ours. */
static int look_at(struct apply_handle *h, uint64_t sequence,
		   struct last_message *out, struct err *e)
{
	struct nats_link *l = &h->link;
	struct value_buf headers = {0};
	struct event_place place;
	struct err why = {0};
	char json[ID_BYTES];

	snprintf(json, sizeof json, "{\"seq\":%" PRIu64 "}", sequence);
	if (nats_link_ask(l, "STREAM.MSG.GET", l->stream, json, &why))
		return l->refusal == JET_NO_MESSAGE ? SENDER_GONE
						    : err_copy(e, &why);
	nats_stream_part(l, "message.hdrs", &headers);
	struct bytes id = words_header(value_buf_view(&headers), "Nats-Msg-Id");
	const bool is_ours =
		event_id_read(h->maker, words_cut(&id, '/'), &place);
	if (is_ours) {
		out->place = place;
		out->index = words_number(words_cut(&id, '/'));
	}
	value_buf_free(&headers);
	return is_ours ? SENDER_OURS : SENDER_OTHER;
}

static int find_last(struct apply_handle *h, uint64_t behind,
		     struct last_message *out, struct err *e)
{
	const struct nats_stream *s = &h->stream;

	*out = (struct last_message){.first_other = s->last_sequence + 1};
	for (uint64_t at = s->last_sequence;
	     at > behind && at >= s->first_sequence && !out->sequence; at--) {
		if (s->last_sequence - at >= LOOKS_MAX)
			return err_set(
				e, ERR_INVALID,
				"other clients have written more than %d messages to stream %s; "
				"give the sync a dedicated stream",
				LOOKS_MAX, h->link.stream);
		const int sender = look_at(h, at, out, e);
		if (sender < 0)
			return sender;
		if (sender == SENDER_OURS)
			out->sequence = at;
		if (sender == SENDER_OTHER)
			out->first_other = at;
	}
	return 0;
}

/* Makes the mark say what the stream has. Either may be the older one behind a
 * power cut of the server. */
static int catch_up(struct apply_handle *h, struct err *e)
{
	struct nats_mark *m = &h->mark;
	const uint64_t end = h->stream.last_sequence;
	struct last_message last;

	if (end < m->sequence) {
		m->index = m->sequence = m->n_begun = 0;
		m->place = (struct event_place){0};
	}
	/* What others wrote before the task began is not searched. */
	const int rc = find_last(
		h, m->own_sequence || !end ? m->sequence : end - 1, &last, e);
	if (rc)
		return rc;
	if (last.sequence && event_place_compare(&last.place, &m->place) > 0) {
		m->n_begun -= smaller(m->n_begun, last.sequence - m->sequence);
		m->sequence = last.sequence;
		m->place = last.place;
		m->index = last.index > m->index ? last.index : m->index;
	}
	m->n_begun = smaller(m->n_begun, last.first_other - m->sequence - 1);
	if (m->n_begun == 0)
		m->sequence = end;
	return 0;
}

static int make_stream(struct apply_handle *h, struct err *e)
{
	const size_t n = h->setup.n_tables;

	h->stream.n_replicas = words_number(
		bytes_of_text(option_find(&h->options, "replicas")));
	if (n == 0)
		return err_set(
			e, ERR_BUSY,
			"stream %s does not exist and cannot be created while all tables are paused; "
			"resume one with synodctl sync resume SYNC --table TABLE",
			h->link.stream);
	const char **subjects = mem_zero(n, sizeof *subjects);
	for (size_t i = 0; i < n; i++)
		subjects[i] = event_topic(h->maker, i);
	const int rc = nats_stream_make(&h->link, subjects, n,
					h->stream.n_replicas, e);
	free((void *)subjects);
	return rc;
}

static int take_over(struct apply_handle *h, struct err *e)
{
	struct nats_link *l = &h->link;
	struct nats_mark *m = &h->mark;
	int rc = nats_look_at_target(l, h->maker, h->setup.n_tables, &h->stream,
				     e);
	const bool is_new = !h->stream.is_there;

	if (rc || (is_new && (rc = make_stream(h, e))) ||
	    (rc = nats_mark_read(l, &h->setup, h->stream.n_replicas, m, e)))
		return rc;
	if (m->epoch > h->setup.epoch)
		return err_set(
			e, ERR_FENCED,
			"stream %s is being written by a newer owner of the task (epoch %" PRIu64
			")" ADVICE_FENCED,
			l->stream, m->epoch);
	m->epoch = h->setup.epoch;
	/* Who has deleted the stream wanted its messages gone. */
	if (is_new)
		m->sequence = m->n_begun = 0;
	/* Again: the mark must not be newer than what is known of the stream.
	 */
	if ((rc = nats_stream_look(l, &h->stream, e)) || (rc = catch_up(h, e)))
		return rc;
	return nats_mark_store(l, m, e);
}

int nats_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		    uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	int rc;

	h->setup = *setup;
	h->options = (struct option_source){&h->setup.target,
					    connector_nats.options};
	if ((rc = event_open(&h->setup, &h->options, &nats_manner, &h->maker,
			     e)) ||
	    (rc = nats_link_open(&h->link, &h->options, e)) ||
	    (rc = take_over(h, e))) {
		nats_apply_close(h);
		return rc;
	}
	*applied_index = h->mark.index;
	*out = h;
	return 0;
}

void nats_apply_interrupt(struct apply_handle *h)
{
	h->link.is_interrupted = true;
}

void nats_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	nats_link_close(&h->link);
	event_close(h->maker);
	free(h);
}
