#include "connectors/nats/stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/check.h"
#include "connectors/common/ingest/topic.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

/* The server writes UTC, with up to nine digits behind the point. */
static uint64_t time_at(const struct nats_link *l, const char *path)
{
	const size_t len_max = strlen("2026-12-31T23:59:59.123456");
	struct bytes text = words_member(l->said, path);
	int64_t us = 0;

	if (text.len == 0 || text.data[--text.len] != 'Z')
		return 0;
	text.len = text.len < len_max ? text.len : len_max;
	return text_read_timestamp(text, &us) || us < 0 ? 0 : (uint64_t)us;
}

int nats_stream_look(struct nats_link *l, struct nats_stream *out,
		     struct err *e)
{
	struct err why = {0};

	if (nats_link_ask(l, "STREAM.INFO", l->stream, "", &why) &&
	    l->refusal != JET_NO_STREAM)
		return err_copy(e, &why);
	const uint64_t own = nats_link_number(l, "config.max_msg_size");
	const uint64_t any =
		(uint64_t)natsConnection_GetMaxPayload(l->connection);

	*out = (struct nats_stream){
		.is_there = !l->refusal,
		.is_in_memory = text_is_word(
			words_member(l->said, "config.storage"), "memory"),
		.drops_read =
			!l->refusal &&
			!text_is_word(words_member(l->said, "config.retention"),
				      "limits"),
		.first_sequence = nats_link_number(l, "state.first_seq"),
		.last_sequence = nats_link_number(l, "state.last_seq"),
		.first_us = time_at(l, "state.first_ts"),
		.last_us = time_at(l, "state.last_ts"),
		.made_us = time_at(l, "created"),
		.is_replacing =
			nats_link_number(l, "config.max_msgs_per_subject") ||
			text_is_word(words_member(l->said,
						  "config.allow_rollup_hdrs"),
				     "true"),
		.drops_when_full =
			(nats_link_number(l, "config.max_msgs") ||
			 nats_link_number(l, "config.max_bytes")) &&
			!text_is_word(words_member(l->said, "config.discard"),
				      "new"),
		.age_us_max = nats_link_number(l, "config.max_age") / 1000,
		.idle_ms_max =
			nats_link_number(
				l,
				"config.consumer_limits.inactive_threshold") /
			1000000,
		.n_messages = nats_link_number(l, "state.messages"),
		.n_replicas = nats_link_number(l, "config.num_replicas"),
		.message_bytes_max = own && own < any ? own : any,
	};
	return 0;
}

int nats_stream_takes(const struct nats_link *l, const char *subject,
		      struct err *e)
{
	const struct bytes list = words_member(l->said, "config.subjects");
	struct value_buf pattern = {0};
	bool is_taken = false;

	if (list.len && list.data[0] == '[')
		for (struct json_walk w = json_walk(list);
		     !is_taken && json_walk_next(&w); pattern.len = 0)
			is_taken = json_unquote(w.value, &pattern) &&
				   words_covers(value_buf_view(&pattern),
						bytes_of_text(subject));
	value_buf_free(&pattern);
	return is_taken
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "stream %s does not include subject %s; "
				 "add it to the stream's subjects, or change the option subject",
				 l->stream, subject);
}

/* A search for the subjects of a table, from a stream to those that feed it. */
struct search {
	struct nats_link *link;
	struct topic table;
	int n_left; /* streams that may still be asked: sources can form a ring
		     */
};

static bool meets(const struct search *s, struct bytes quoted)
{
	struct value_buf pattern = {0};
	bool is_met = json_unquote(quoted, &pattern);

	value_buf_put(&pattern, "", 1);
	is_met = is_met && topic_meets(&s->table, (const char *)pattern.data);
	value_buf_free(&pattern);
	return is_met;
}

static bool stream_feeds(struct search *s, const char *name);

/* Of a mirror, or one of its sources. The recursion is bounded by n_left. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static bool origin_feeds(struct search *s, struct bytes origin)
{
	const struct bytes name = words_member(origin, "name");
	const struct bytes filter = words_member(origin, "filter_subject");
	char text[LINK_NAME_BYTES];

	if (words_member(origin, "subject_transforms").len)
		return true;
	/* words_member has left out its quotes. */
	if (filter.len &&
	    !meets(s, (struct bytes){filter.data - 1, filter.len + 2}))
		return false;
	snprintf(text, sizeof text, "%.*s", (int)name.len,
		 name.len ? (const char *)name.data : "");
	return words_member(origin, "external").len ||
	       !words_is_subject(text) || stream_feeds(s, text);
}

static bool is_list(struct bytes json)
{
	return json.len && json.data[0] == '[';
}

/* Bounded by search.n_left. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static bool stream_feeds(struct search *s, const char *name)
{
	struct value_buf copy = {0};
	struct err ignored = {0};

	if (s->n_left-- <= 0 ||
	    nats_link_ask(s->link, "STREAM.INFO", name, "", &ignored))
		return true;
	value_buf_set(&copy, words_member(s->link->said, "config"));
	const struct bytes cfg = value_buf_view(&copy);
	const struct bytes subjects = words_member(cfg, "subjects");
	const struct bytes sources = words_member(cfg, "sources");
	const struct bytes mirror = words_member(cfg, "mirror");
	bool is_fed = words_member(cfg, "subject_transform").len ||
		      (mirror.len && origin_feeds(s, mirror));

	if (is_list(subjects))
		for (struct json_walk w = json_walk(subjects);
		     !is_fed && json_walk_next(&w);)
			is_fed = meets(s, w.value);
	if (is_list(sources))
		for (struct json_walk w = json_walk(sources);
		     !is_fed && json_walk_next(&w);)
			is_fed = origin_feeds(s, w.value);
	value_buf_free(&copy);
	return is_fed;
}

bool nats_stream_feeds(struct nats_link *l, const char *table)
{
	enum { STREAMS_MAX = 64 };
	struct search s = {l, {table, '.'}, STREAMS_MAX};

	return stream_feeds(&s, l->stream);
}

/* With its last dot; 0: it has one level. */
static size_t len_of_head(const char *subject)
{
	const char *dot = strrchr(subject, '.');

	return dot ? (size_t)(dot - subject) + 1 : 0;
}

static bool is_covered_before(const char *const *subjects, size_t at)
{
	const size_t len = len_of_head(subjects[at]);

	for (size_t i = 0; i < at; i++)
		if (len_of_head(subjects[i]) == len &&
		    strncmp(subjects[i], subjects[at], len ? len : SIZE_MAX) ==
			    0)
			return true;
	return false;
}

int nats_stream_could_take(struct nats_link *l, const char *subject,
			   struct err *e)
{
	const size_t len = len_of_head(subject);
	char *json = NULL;

	CHECK(asprintf(&json, "{\"subject\":\"%.*s%s\"}", (int)len, subject,
		       len ? "*" : subject) > 0);
	const int rc = nats_link_ask(l, "STREAM", "NAMES", json, e);
	free(json);
	if (rc || nats_link_number(l, "total") == 0)
		return rc;
	const struct bytes names = words_member(l->said, "streams");
	return err_set(
		e, ERR_INVALID,
		"could not create stream %s for %.*s%s because the subjects overlap with other streams (%.*s); "
		"change the option subject, or create the stream manually",
		l->stream, (int)len, subject, len ? "*" : subject,
		(int)names.len, (const char *)names.data);
}

/* The library does not tell whether the server is one of a cluster. What only a
 * cluster can do is asked for a stream that nobody has, and so is refused by
 * both, each in its way. */
int nats_stream_could_have(struct nats_link *l, uint64_t n_replicas,
			   struct err *e)
{
	struct err why = {0};

	if (n_replicas > 1 &&
	    nats_link_ask(l, "STREAM.LEADER.STEPDOWN", l->token, "", &why) &&
	    l->refusal == JET_NO_CLUSTER)
		return err_set(e, ERR_INVALID, LINK_ONE_REPLICA, l->url,
			       l->stream);
	return 0;
}

static int refuse_unlimited(const struct nats_link *l, struct err *e)
{
	return err_set(
		e, ERR_INVALID,
		"could not create stream %s because the account has max_bytes_required; "
		"create it manually, with max_bytes and the subjects of its tables",
		l->stream);
}

int nats_stream_could_be_unlimited(struct nats_link *l, struct err *e)
{
	static const char required[] = "\"max_bytes_required\":true";
	struct err ignored = {0};

	/* Among the limits of the account, or of one of its tiers. */
	if (nats_link_ask(l, "INFO", NULL, "", &ignored) ||
	    !memmem(l->said.data, l->said.len, required, sizeof required - 1))
		return 0;
	return refuse_unlimited(l, e);
}

int nats_stream_make(struct nats_link *l, const char *const *subjects, size_t n,
		     uint64_t n_replicas, struct err *e)
{
	char *json = NULL;
	size_t json_len = 0;
	FILE *out = open_memstream(&json, &json_len);

	CHECK(out);
	/* The server holds each id for as long as its window is, and none of
	 * ours comes twice: a second is enough. */
	fprintf(out,
		"{\"name\":\"%s\",\"storage\":\"file\",\"num_replicas\":"
		"%" PRIu64 ",\"duplicate_window\":1000000000,\"subjects\":[",
		l->stream, n_replicas);
	for (size_t i = 0; i < n; i++) {
		const size_t len = len_of_head(subjects[i]);

		if (!is_covered_before(subjects, i))
			fprintf(out, "%s\"%.*s%s\"", i ? "," : "", (int)len,
				subjects[i], len ? "*" : subjects[i]);
	}
	fputs("]}", out);
	CHECK(fclose(out) == 0);
	struct err why = {0};
	const int rc = nats_link_ask(l, "STREAM.CREATE", l->stream, json, &why);

	free(json);
	if (l->refusal == JET_NEEDS_MAX_BYTES)
		return refuse_unlimited(l, e);
	return rc ? err_copy(e, &why) : 0;
}

void nats_stream_part(const struct nats_link *l, const char *path,
		      struct value_buf *out)
{
	const struct bytes text = words_member(l->said, path);
	size_t len = 0;

	value_buf_set(out, text);
	out->len = text.len && base64_read(text, out->data, &len) ? len : 0;
}
