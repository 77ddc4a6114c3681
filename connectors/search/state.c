#include "connectors/search/state.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/value/json.h"
#include "connectors/search/index.h"

enum { NUMBER_BYTES = 24, ENDPOINT_BYTES = 2 * SEARCH_STATE_ID_BYTES };

#define RESYNC_SUFFIX "-resync"
#define STATE_INDEX_BODY                                                    \
	"{\"settings\":{\"number_of_shards\":1,\"auto_expand_replicas\":"   \
	"\"0-2\",\"translog.durability\":\"request\",\"default_pipeline\":" \
	"\"_none\"},\"mappings\":{\"dynamic\":false}}"

int search_state_init(struct search_state *s, struct search_client *c,
		      const struct connector_target *t, uint32_t task_id,
		      struct err *e)
{
	*s = (struct search_state){
		.client = c,
		.target = t,
		.index = option_find(&(struct option_source){t, search_options},
				     "state_index")};
	(void)snprintf(s->id, sizeof s->id, "%.32s-%" PRIu32, t->cluster,
		       task_id);
	return search_is_index_name(s->index)
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "option state_index is not a valid index name; "
				 "use lower-case letters, digits and dashes");
}

void search_state_clear(struct search_state *s)
{
	value_buf_free(&s->indexes);
}

bool search_state_knows_index(const struct search_state *s, const char *name)
{
	const size_t len = strlen(name);

	for (size_t at = 0; at + len < s->indexes.len; at++)
		if ((at == 0 || s->indexes.data[at - 1] == ',') &&
		    memcmp(s->indexes.data + at, name, len) == 0 &&
		    s->indexes.data[at + len] == ',')
			return true;
	return false;
}

/* Sends a request for one of the two documents. The server's reply to a missing
 * document or index, and to a failed precondition, is left to the caller. */
static int send_for_document(const struct search_state *s, const char *suffix,
			     struct search_request *r, struct err *e)
{
	char endpoint[ENDPOINT_BYTES];
	struct search_request request = *r;

	(void)snprintf(endpoint, sizeof endpoint, "_doc/%s%s", s->id, suffix);
	request.index = s->index;
	request.endpoint = endpoint;
	const int rc = search_client_send(s->client, &request, e);

	r->index = s->index;
	r->status = request.status;
	r->response = request.response;
	if (rc || r->status / 100 == 2 || r->status == 409 ||
	    (r->status == 404 && r->response.len &&
	     r->response.data[0] == '{' && r->method[0] != 'P'))
		return rc;
	return search_report_response(r, e);
}

/* -- reading --------------------------------------------------------------- */
static uint64_t get_number(struct bytes object, const char *name)
{
	return search_json_number(search_json_get(object, name));
}

static int read_resyncs(struct search_state *s, struct err *e)
{
	struct search_request r = {.method = "GET"};
	const int rc = send_for_document(s, RESYNC_SUFFIX, &r, e);

	if (rc == 0)
		s->n_resyncs = get_number(r.response, "_version");
	return rc;
}

/* A replica may not have an update yet whose response was lost. That is safe,
 * because the next compare-and-swap fails. */
static int read_state(struct search_state *s, struct search_request *r,
		      struct err *e)
{
	*r = (struct search_request){.method = "GET"};
	const int rc = send_for_document(s, "", r, e);
	const uint64_t epoch = search_json_number(
		SEARCH_JSON_AT(r->response, "_source", "epoch"));

	if (rc || epoch <= s->epoch)
		return rc;
	return err_set(
		e, ERR_FENCED,
		"a newer instance of this task has taken over, and the checkpoint belongs to epoch %" PRIu64
			ADVICE_FENCED,
		epoch);
}

int search_state_check(struct search_state *s, struct err *e)
{
	struct search_request r;

	if (read_resyncs(s, e) || read_state(s, &r, e))
		return e->code;
	return r.status == 200 &&
	       get_number(r.response, "_seq_no") == s->seq_no &&
	       get_number(r.response, "_primary_term") == s->primary_term;
}

/* -- writing --------------------------------------------------------------- */
static void put_state(const struct search_state *s, struct value_buf *body)
{
	search_put(body, "{\"epoch\":");
	search_put_number(body, s->epoch);
	search_put(body, ",\"applied\":");
	search_put_number(body, s->applied);
	search_put(body, ",\"pending\":");
	search_put_number(body, s->pending);
	search_put(body, ",\"base\":");
	search_put_number(body, s->base);
	search_put(body, ",\"unconfirmed\":");
	search_put(body, s->has_unconfirmed ? "true" : "false");
	search_put(body, ",\"indexes\":");
	json_quote(body,
		   s->indexes.len ? value_buf_view(&s->indexes)
				  : bytes_of_text(""),
		   JSON_STYLE_SHORT);
	search_put(body, "}");
}

int search_state_store(struct search_state *s, struct err *e)
{
	static const struct sigv4_pair if_absent[] = {{"op_type", "create"},
						      {NULL, NULL}};
	char seq_no[NUMBER_BYTES], term[NUMBER_BYTES];
	const struct sigv4_pair if_unchanged[] = {
		{"if_seq_no", seq_no}, {"if_primary_term", term}, {NULL, NULL}};
	const int64_t start_us = connector_now_us();
	struct value_buf body = {0};

	(void)snprintf(seq_no, sizeof seq_no, "%" PRIu64, s->seq_no);
	(void)snprintf(term, sizeof term, "%" PRIu64, s->primary_term);
	put_state(s, &body);
	struct search_request r = {.method = "PUT",
				   .query =
					   s->exists ? if_unchanged : if_absent,
				   .body = value_buf_view(&body)};
	const int rc = send_for_document(s, "", &r, e);

	value_buf_free(&body);
	if (rc)
		return rc;
	if (r.status == 409)
		return read_state(s, &r, e)
			       ? e->code
			       : err_set(e, ERR_BUSY,
					 "the checkpoint in index %.100s was changed concurrently" ADVICE_RETRY,
					 s->index);
	if (!get_number(r.response, "_primary_term"))
		return search_report_malformed(&r, e);
	s->exists = true;
	s->seq_no = get_number(r.response, "_seq_no");
	s->primary_term = get_number(r.response, "_primary_term");
	s->stored_applied = s->applied;
	s->stored_us = start_us;
	return 0;
}

int search_state_request_resync(struct search_state *s, struct err *e)
{
	struct search_request r = {.method = "PUT",
				   .body = bytes_of_text("{}")};
	const int rc = send_for_document(s, RESYNC_SUFFIX, &r, e);

	if (rc == 0)
		s->n_resyncs = get_number(r.response, "_version");
	return rc;
}

int search_state_resync_if_fenced(const struct search_state *s, struct err *e)
{
	struct search_state copy = *s;
	struct search_server server;
	struct search_request r;

	if (search_client_open(s->target, &copy.client, e))
		return e->code;
	int rc = search_client_connect(copy.client, &server, e);

	if (rc == 0)
		rc = read_state(&copy, &r, e);
	if (rc == ERR_FENCED)
		(void)search_state_request_resync(&copy, &(struct err){0});
	search_client_close(copy.client);
	return rc;
}

static void take_state(struct search_state *s, struct bytes response)
{
	const struct bytes source = search_json_get(response, "_source");

	s->exists = true;
	s->seq_no = get_number(response, "_seq_no");
	s->primary_term = get_number(response, "_primary_term");
	s->applied = get_number(source, "applied");
	s->pending = get_number(source, "pending");
	s->base = get_number(source, "base");
	s->has_unconfirmed =
		search_json_is(search_json_get(source, "unconfirmed"), "true");
	(void)json_unquote(search_json_get(source, "indexes"), &s->indexes);
}

int search_state_acquire(struct search_state *s, uint64_t epoch, struct err *e)
{
	struct search_request r;

	s->epoch = epoch;
	if (read_resyncs(s, e) || read_state(s, &r, e))
		return e->code;
	/* A base from the clock is above the offsets and timestamps that other
	 * tools use as versions, and differs from that of any other cluster. */
	if (r.status == 200)
		take_state(s, r.response);
	else
		s->base = (uint64_t)connector_wall_us() * 1000;
	if (r.status != 200 && search_json_get(r.response, "error").len &&
	    search_index_create(s->client, s->index,
				bytes_of_text(STATE_INDEX_BODY), e))
		return e->code;
	/* The previous owner's list of unconfirmed writes is lost. */
	if (s->has_unconfirmed && search_state_request_resync(s, e))
		return e->code;
	s->has_unconfirmed = false;
	return search_state_store(s, e);
}

int search_state_delete(struct search_state *s, struct err *e)
{
	const char *const suffixes[] = {RESYNC_SUFFIX, ""};

	for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
		if (send_for_document(
			    s, suffixes[i],
			    &(struct search_request){.method = "DELETE"}, e))
			return e->code;
	return 0;
}
