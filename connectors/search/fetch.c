#include "connectors/search/fetch.h"

#include "base/advice.h"
#include "base/backoff.h"
#include "proto/limits.h"

enum {
	FETCH_IDS_MAX = 1000,
	SCAN_SILENCE_MS = 60 * 1000, /* a refresh can take long */
	SHARD_PAUSE_MS_MIN = 50,
	SHARD_PAUSE_MS_MAX = 1000,
	SHARD_WAIT_MS = 8 * 1000,
};

/* The page size is within the default of index.max_result_window. */
#define SCAN_QUERY                                              \
	"{\"size\":1000,\"_source\":false,\"sort\":[\"_doc\"]," \
	"\"track_total_hits\":true}"
#define SCAN_KEEP_ALIVE "10m"
/* JSON needs up to six bytes for one byte of a row. */
#define DOCUMENT_BYTES_MAX (6 * LIMIT_ROW_BYTES)

/* The server does not delay a read until its shard has started, for example in
 * a new index. Zero this at the start. */
struct shard_wait {
	int64_t pause_ms, waited_ms;
};

/* Pauses before a read is repeated, or returns `why` if the time is up. */
static int wait_for_shard(struct search_client *c, struct shard_wait *w,
			  const struct err *why, struct err *e)
{
	if (w->waited_ms >= SHARD_WAIT_MS)
		return err_copy(e, why);
	w->pause_ms = backoff_next(SHARD_PAUSE_MS_MIN, SHARD_PAUSE_MS_MAX,
				   w->pause_ms);
	w->waited_ms += w->pause_ms;
	return search_client_pause(c, w->pause_ms, e);
}

/* -- by ID ----------------------------------------------------------------- */
static int request_documents(struct search_client *c, struct search_ids ids,
			     struct search_request *r, struct err *e)
{
	struct value_buf body = {0};

	search_put(&body, "{\"ids\":[");
	for (size_t i = 0; i < ids.n; i++) {
		search_put(&body, i ? "," : "");
		value_buf_put(&body, ids.list[i].data, ids.list[i].len);
	}
	search_put(&body, "]}");
	r->body = value_buf_view(&body);
	r->response_bytes_max = ids.n == 1 ? DOCUMENT_BYTES_MAX : 0;
	const int rc = search_client_call(c, r, e);

	value_buf_free(&body);
	return rc;
}

/* A document on a shard that failed must not count as missing. */
static int read_document(const struct search_request *r, struct bytes json,
			 struct search_document *out, struct err *e)
{
	struct search_result result;
	struct bytes found = {0};

	for (struct json_walk w = search_json_walk(json); json_walk_next(&w);) {
		if (search_json_is(w.name, "found"))
			found = w.value;
		else if (search_json_is(w.name, "_source"))
			out->source = w.value;
		else if (search_json_is(w.name, "_version"))
			out->version = search_json_number(w.value);
	}
	if (search_json_is(found, out->source.len ? "true" : "false"))
		return 0;
	if (!search_json_get(json, "error").len)
		return search_report_malformed(r, e);
	search_decode_error(503, json, &result);
	if (strcmp(result.type, "security_exception") == 0)
		search_decode_error(403, json, &result);
	return search_report(&result, r->index, e);
}

int search_fetch(struct search_client *c, const char *index,
		 struct search_ids ids, const struct search_visitor *visitor,
		 struct err *e)
{
	size_t n_max = FETCH_IDS_MAX;
	struct shard_wait wait = {0};

	for (size_t at = 0; at < ids.n;) {
		const size_t n = ids.n - at < n_max ? ids.n - at : n_max;
		struct search_request r = {
			.method = "POST", .index = index, .endpoint = "_mget"};
		struct err why = {0};
		int rc = request_documents(
			c, (struct search_ids){ids.list + at, n}, &r, &why);

		if (n > 1 && (rc == ERR_LIMIT || r.status == 413)) {
			n_max = (n + 3) / 4;
			continue;
		}
		if (rc)
			return err_copy(e, &why);
		struct json_walk w =
			search_json_walk(search_json_get(r.response, "docs"));

		for (const size_t end = at + n; at < end; at++) {
			struct search_document document = {.id = ids.list[at]};

			if (!json_walk_next(&w))
				return search_report_malformed(&r, e);
			if (read_document(&r, w.value, &document, &why))
				break;
			rc = visitor->visit(visitor->ctx, at, &document, e);
			if (rc)
				return rc;
		}
		if (why.code && why.code != ERR_BUSY)
			return err_copy(e, &why);
		if (why.code && wait_for_shard(c, &wait, &why, e))
			return e->code;
	}
	return 0;
}

/* -- all IDs --------------------------------------------------------------- */
static int report_incomplete(const struct search_scan *s, struct err *e)
{
	return err_set(
		e, ERR_BUSY,
		"index %.100s could not be read completely because a shard or node failed" ADVICE_RETRY,
		s->index);
}

static int call_all_shards(struct search_scan *s, struct search_request *r,
			   struct err *e)
{
	r->method = "POST";
	r->silence_ms = SCAN_SILENCE_MS;
	const int rc = search_client_call(s->client, r, e);

	if (rc)
		return rc;
	const struct bytes failed =
		SEARCH_JSON_AT(r->response, "_shards", "failed");

	if (!failed.len)
		return search_report_malformed(r, e);
	return search_json_number(failed) ? report_incomplete(s, e) : 0;
}

static int request_scan(struct search_scan *s, struct search_request *r,
			struct err *e)
{
	static const struct sigv4_pair query[] = {
		{"allow_partial_search_results", "false"},
		{"scroll", SCAN_KEEP_ALIVE},
		{NULL, NULL}};

	*r = (struct search_request){.index = s->index, .endpoint = "_refresh"};
	int rc = call_all_shards(s, r, e);

	if (rc)
		return rc;
	r->endpoint = "_search";
	r->query = query;
	r->body = bytes_of_text(SCAN_QUERY);
	rc = call_all_shards(s, r, e);
	s->n_total = search_json_number(
		SEARCH_JSON_AT(r->response, "hits", "total", "value"));
	return rc;
}

static int start_scan(struct search_scan *s, struct search_request *r,
		      struct err *e)
{
	struct shard_wait wait = {0};
	struct err why = {0};

	while (request_scan(s, r, &why)) {
		/* With status 200, the response counts the failed shards. */
		if (why.code != ERR_BUSY ||
		    (r->status != 200 && r->status != 503))
			return err_copy(e, &why);
		if (wait_for_shard(s->client, &wait, &why, e))
			return e->code;
	}
	return 0;
}

static int continue_scan(struct search_scan *s, struct search_request *r,
			 struct err *e)
{
	struct value_buf body = {0};

	search_put(&body, "{\"scroll\":\"" SCAN_KEEP_ALIVE "\",\"scroll_id\":");
	value_buf_put(&body, s->scroll_id.data, s->scroll_id.len);
	search_put(&body, "}");
	*r = (struct search_request){.endpoint = "_search/scroll",
				     .body = value_buf_view(&body)};
	const int rc = call_all_shards(s, r, e);

	value_buf_free(&body);
	return rc;
}

int search_scan_next(struct search_scan *s, struct arena *arena,
		     struct search_ids *out, struct err *e)
{
	struct search_request r;
	const int rc = s->scroll_id.len ? continue_scan(s, &r, e)
					: start_scan(s, &r, e);

	if (rc)
		return rc;
	const struct bytes scroll_id =
		search_json_get(r.response, "_scroll_id");
	const struct bytes hits = SEARCH_JSON_AT(r.response, "hits", "hits");
	struct search_ids ids = {0};

	if (!scroll_id.len || !hits.len)
		return search_report_malformed(&r, e);
	value_buf_set(&s->scroll_id, scroll_id);
	for (struct json_walk w = search_json_walk(hits); json_walk_next(&w);)
		ids.n++;
	ids.list = arena_zero(arena, ids.n, sizeof *ids.list);
	struct json_walk w = search_json_walk(hits);

	for (size_t i = 0; json_walk_next(&w); i++) {
		const struct bytes id = search_json_get(w.value, "_id");

		if (!id.len || id.data[0] != '"')
			return search_report_malformed(&r, e);
		ids.list[i] = (struct bytes){arena_copy(arena, id.data, id.len),
					     id.len};
		s->has_routing |= search_json_get(w.value, "_routing").len > 0;
	}
	s->n_seen += ids.n;
	/* A request that was sent twice would have skipped a page. */
	if (ids.n == 0 && s->n_seen != s->n_total)
		return report_incomplete(s, e);
	*out = ids;
	return 0;
}

void search_scan_clear(struct search_scan *s)
{
	struct value_buf body = {0};

	if (s->scroll_id.len) {
		search_put(&body, "{\"scroll_id\":");
		value_buf_put(&body, s->scroll_id.data, s->scroll_id.len);
		search_put(&body, "}");
		(void)search_client_send(
			s->client,
			&(struct search_request){.method = "DELETE",
						 .endpoint = "_search/scroll",
						 .body = value_buf_view(&body),
						 .silence_ms =
							 CONNECTOR_QUICK_MS},
			&(struct err){0});
	}
	value_buf_free(&body);
	value_buf_free(&s->scroll_id);
}
