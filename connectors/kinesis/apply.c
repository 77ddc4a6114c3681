/* PutRecords may refuse a record and take the next. So no call has two of one
 * key, and a key's next record waits until the one before was taken. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/base64.h"
#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/event/parcel.h"
#include "connectors/common/session/wait.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/kinesis/kinesis.h"

enum {
	CALL_RECORDS = 500,
	CALL_BYTES = 4 << 20,
	/* So far a call looks behind records that have to wait. */
	LOOK_AHEAD = 4 * CALL_RECORDS,
	/* So large a record every stream takes. A larger one has a call of its
	 * own, for Kinesis refuses the whole call that has it. */
	SAFE_RECORD_BYTES = 1 << 20,
	KEY_LEN_MAX = 256,
	REFUSAL_LEN_MAX = 80,
	REST_MS_MIN = 20,
	REST_MS_MAX = 640
};

struct apply_handle {
	struct apply_setup setup;
	struct aws *aws;
	struct event_maker *maker;
	struct wait_bell bell;
	size_t record_bytes_max;
	/* Within a write: the id of a record that its stream found too large.
	 */
	char too_large[EVENT_ID_BYTES];

	/* -- of the call at hand -- */
	struct value_buf body;
	size_t n_sent, sent[CALL_RECORDS]; /* places in the list */
	uint64_t keys[CALL_RECORDS];       /* their digests */
	struct bytes refusal;              /* ErrorCode of a record */
};

int kinesis_open(const struct apply_setup *setup, struct apply_handle **out,
		 uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	const struct option_source source = {&h->setup.target,
					     connector_kinesis.options};

	h->setup = *setup;
	h->record_bytes_max =
		strtoul(option_find(&source, "record_kib"), NULL, 10) << 10;
	if (wait_bell_open(&h->bell, e) ||
	    aws_open(&source, "kinesis", &h->aws, e) ||
	    event_open(&h->setup, &source, &kinesis_manner, &h->maker, e)) {
		kinesis_close(h);
		return e->code;
	}
	*out = h;
	return 0;
}

void kinesis_interrupt(struct apply_handle *h)
{
	aws_interrupt(h->aws);
	wait_bell_ring(&h->bell);
}

void kinesis_close(struct apply_handle *h)
{
	if (!h)
		return;
	aws_close(h->aws);
	event_close(h->maker);
	wait_bell_close(&h->bell);
	value_buf_free(&h->body);
	free(h);
}

static size_t kib_of(const struct event_message *m)
{
	return (m->key.len + m->value.len + 1023) >> 10;
}

static bool is_large(const struct event_message *m)
{
	return m->key.len + m->value.len > SAFE_RECORD_BYTES;
}

/* The partition key is the message's key; a long one its digest. */
static int fit_records(void *ctx, const struct apply_row *row,
		       struct event_messages *messages, struct arena *arena,
		       struct err *e)
{
	const struct apply_handle *h = ctx;

	for (size_t i = 0; i < messages->n; i++) {
		struct event_message *m = &messages->list[i];
		char digest[SIGV4_HEX_BYTES];

		if (!m->key.len)
			m->key = bytes_of_text(m->topic);
		if (m->key.len > KEY_LEN_MAX) {
			sigv4_digest(m->key, digest);
			m->key = bytes_of_text(arena_strdup(arena, digest));
		}
		if (m->key.len + m->value.len > h->record_bytes_max)
			return err_set(
				e, ERR_DATA,
				"the record is %zu KiB, which exceeds record_kib (%zu); "
				"raise that option and the stream's limit, or exclude the large column",
				kib_of(m), h->record_bytes_max >> 10);
		if (strcmp(m->id, h->too_large) == 0)
			return err_set(
				e, ERR_DATA,
				"the record is %zu KiB, more than stream %s accepts; "
				"raise the stream's limit, or exclude the large column",
				kib_of(m), m->topic);
	}
	return 0;
}

static void put_text(struct value_buf *body, const char *text)
{
	value_buf_put(body, text, strlen(text));
}

static void put_record(struct value_buf *body, const struct event_message *m)
{
	char *data = mem_alloc(base64_len(m->value.len) + 1);

	/* A key is JSON itself, so it has no control characters. */
	put_text(body, "{\"PartitionKey\":\"");
	for (size_t i = 0; i < m->key.len; i++) {
		if (m->key.data[i] == '"' || m->key.data[i] == '\\')
			put_text(body, "\\");
		value_buf_put(body, &m->key.data[i], 1);
	}
	put_text(body, "\",\"Data\":\"");
	base64_write(m->value, data);
	value_buf_put(body, data, base64_len(m->value.len));
	put_text(body, "\"}");
	free(data);
}

static bool has_key(const struct apply_handle *h, uint64_t key)
{
	for (size_t i = 0; i < h->n_sent; i++)
		if (h->keys[i] == key)
			return true;
	return false;
}

/* Of the first record's stream. One that was taken has no topic any more. */
static int make_call(struct apply_handle *h, const struct event_message *list,
		     size_t n, struct err *e)
{
	h->body.len = 0;
	h->n_sent = 0;
	if (kinesis_begin_body(&h->body, list[0].topic, e))
		return e->code;
	put_text(&h->body, ",\"Records\":[");
	for (size_t i = 0; i < n && i < LOOK_AHEAD; i++) {
		const struct event_message *m = &list[i];

		if (!m->topic || strcmp(m->topic, list[0].topic) != 0)
			continue;
		const uint64_t key = digest64(m->key.data, m->key.len);

		if (has_key(h, key))
			continue;
		if (h->n_sent == CALL_RECORDS ||
		    (i && (is_large(list) || is_large(m) ||
			   h->body.len + m->value.len > CALL_BYTES)))
			break;
		put_text(&h->body, i ? "," : "");
		put_record(&h->body, m);
		h->keys[h->n_sent] = key;
		h->sent[h->n_sent++] = i;
	}
	put_text(&h->body, "]}");
	return 0;
}

/* Empty where it has none, or is no object. */
static struct bytes member_of(struct bytes object, const char *quoted)
{
	if (object.len && object.data[0] == '{')
		for (struct json_walk w = json_walk(object);
		     json_walk_next(&w);)
			if (bytes_compare(w.name, bytes_of_text(quoted)) == 0)
				return w.value;
	return (struct bytes){0};
}

/* How many were taken. Only a sequence number says that one was. */
static int read_answer(struct apply_handle *h, struct bytes answer,
		       struct event_message *list, struct err *e)
{
	struct bytes whole, records = {0};
	size_t n = 0;
	int n_taken = 0;

	if (json_walk_whole(answer, &whole))
		records = member_of(whole, "\"Records\"");
	if (records.len && records.data[0] == '[')
		for (struct json_walk w = json_walk(records);
		     n < h->n_sent && json_walk_next(&w); n++) {
			const struct bytes number =
				member_of(w.value, "\"SequenceNumber\"");

			if (number.len && number.data[0] == '"') {
				list[h->sent[n]].topic = NULL;
				n_taken++;
			} else {
				h->refusal =
					member_of(w.value, "\"ErrorCode\"");
			}
		}
	if (n < h->n_sent)
		return err_set(
			e, ERR_NETWORK,
			"the response to PutRecords is not a Kinesis response; "
			"check `endpoint`");
	return n_taken;
}

static bool is_too_large(const struct event_message *first,
			 const struct err *why)
{
	return is_large(first) && strstr(why->text, "ValidationException");
}

/* How many were taken; ERR_BUSY: none; ERR_DATA: the first is too large. */
static int call_once(struct apply_handle *h, struct event_message *list,
		     size_t n, struct err *e)
{
	const char *stream = list[0].topic;
	struct err why = {0};
	struct bytes answer;

	if (make_call(h, list, n, &why) ||
	    kinesis_call(h->aws, "PutRecords", value_buf_view(&h->body),
			 &answer, &why)) {
		if (!is_too_large(list, &why))
			return kinesis_about_stream(stream, &why, e);
		snprintf(h->too_large, sizeof h->too_large, "%s", list->id);
		return err_set(e, ERR_DATA, "%s", why.text);
	}
	const int n_taken = read_answer(h, answer, list, e);

	if (n_taken >= 0)
		meter_add(h->setup.target.meters, METER_THROTTLED,
			  h->n_sent - (size_t)n_taken);
	if (n_taken)
		return n_taken;
	err_set(&why, ERR_BUSY, "%.*s",
		(int)(h->refusal.len < REFUSAL_LEN_MAX ? h->refusal.len
						       : REFUSAL_LEN_MAX),
		h->refusal.len ? (const char *)h->refusal.data : "");
	return kinesis_about_stream(stream, &why, e);
}

/* A stream that is slow is waited for here: to give the group back would
 * repeat what it has taken of it. The rests grow while it refuses more than it
 * takes, for each call carries all that it refuses once more. */
static int send_records(void *ctx, struct parcel *p, struct err *e)
{
	struct apply_handle *h = ctx;
	int64_t taken_ms = wait_now_ms(), rest_ms = REST_MS_MIN;

	for (size_t at = 0; at < p->n;) {
		struct err why = {0};
		const int rc = call_once(h, p->list + at, p->n - at, &why);

		if (rc > 0)
			taken_ms = wait_now_ms();
		else if (rc != ERR_BUSY ||
			 wait_now_ms() - taken_ms > CONNECTOR_CALL_MS)
			return err_set(e, rc, "%s", why.text);
		while (at < p->n && !p->list[at].topic)
			at++;
		if (2 * rc >= (int)h->n_sent)
			rest_ms = REST_MS_MIN;
		else
			rest_ms =
				backoff_next(REST_MS_MIN, REST_MS_MAX, rest_ms);
		if (rc != (int)h->n_sent &&
		    wait_for_socket(&(struct pollfd){.fd = -1}, &h->bell,
				    rest_ms, e))
			return e->code;
	}
	return 0;
}

int kinesis_write(struct apply_handle *h, const struct apply_group *g,
		  struct apply_rejects *rejects, struct err *e)
{
	const struct parcel_sink sink = {
		.ctx = h, .fit = fit_records, .send = send_records};
	char known[EVENT_ID_BYTES];
	int rc;

	/* Only packing the group anew finds the row of a record that was too
	 * large. Each turn ends in front of the one before. */
	h->too_large[0] = 0;
	do {
		memcpy(known, h->too_large, sizeof known);
		apply_rejects_clear(rejects);
		rc = parcel_write(h->maker, &sink, g, rejects, e);
	} while (strcmp(known, h->too_large) != 0);
	return rc;
}
