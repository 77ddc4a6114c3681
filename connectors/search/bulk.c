#include "connectors/search/bulk.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/endian.h"
#include "connectors/search/document.h"
#include "proto/definition.pb-c.h"

enum {
	/* More than an entry has changes. The gap also absorbs the increments
	 * by which the server versions other clients' updates. */
	VERSIONS_PER_ENTRY = 10 * 1000 * 1000,
	ACTION_BYTES =
		128, /* of an action line, without the index and the ID */
	PAUSE_MS_MIN = 20,
	PAUSE_MS_MAX = 1000,
	/* Without any progress for so long, the task reports the problem. */
	STALL_US = 3 * 1000 * 1000,
	/* An owner sends only this long after it has proved its ownership. */
	OWNERSHIP_US = 5 * 1000 * 1000,
	SILENCE_MS = 30 * 1000,
};

/* A restore or a recovery takes the log index from the clock, so versions use
 * only its remainder. Where that falls, conflicts raise the base. */
#define INDEX_PERIOD UINT64_C(10000000000)
/* Versions end at 2^63. These limits leave room for a period's versions. */
#define FOREIGN_VERSION_MAX UINT64_C(8000000000000000000)
/* A raised base clears this much more, as other documents may be newer still.
 */
#define BASE_MARGIN UINT64_C(10000000000000)

/* One call of search_bulk_write. */
struct sending {
	struct search_bulk *bulk;
	struct search_write *writes;
	size_t n;
	struct arena *arena;
	size_t first; /* no earlier write is due */
	int64_t progress_us, pause_ms;

	/* -- the current request -- */
	struct search_write **sent;
	size_t n_sent;
	uint64_t base_increase;
	bool is_throttled;
	struct err failure; /* why it was throttled, or why it failed */
};

void search_bulk_init(struct search_bulk *b, struct search_state *state,
		      const struct connector_target *t)
{
	const struct option_source o = {t, search_options};

	*b = (struct search_bulk){
		.state = state,
		.meters = t->meters,
		.n_max = strtoul(option_find(&o, "batch_rows"), NULL, 10),
		.bytes_max = strtoul(option_find(&o, "batch_kib"), NULL, 10)
			     << 10,
		.repeated_index = state->pending,
		.unconfirmed = map_new()};
	b->n_now = b->n_max;
	b->bytes_now = b->bytes_max;
}

void search_bulk_clear(struct search_bulk *b)
{
	if (b->unconfirmed)
		map_free(b->unconfirmed);
	value_buf_free(&b->body);
	value_buf_free(&b->scratch);
}

/* -- versions -------------------------------------------------------------- */
uint64_t search_bulk_version(const struct search_bulk *b,
			     const struct apply_row *row)
{
	CHECK(row->ordinal < VERSIONS_PER_ENTRY);
	return b->state->base + row->index % INDEX_PERIOD * VERSIONS_PER_ENTRY +
	       row->ordinal;
}

bool search_bulk_is_repeat(const struct search_bulk *b,
			   const struct apply_row *row)
{
	return row->index <= b->repeated_index;
}

struct bytes search_bulk_key(struct search_bulk *b,
			     const struct search_target *target,
			     struct bytes id)
{
	value_buf_set(&b->scratch, id);
	search_put(&b->scratch, target->table.index);
	return value_buf_view(&b->scratch);
}

static void add_unconfirmed(struct search_bulk *b, const struct search_write *w,
			    uint64_t version)
{
	const struct bytes key = search_bulk_key(b, w->target, w->id);
	uint8_t encoded[sizeof version];
	struct bytes known;

	if (map_get(b->unconfirmed, key, &known) &&
	    get_u64(known.data) > version)
		return;
	put_u64(encoded, version);
	map_put(b->unconfirmed, key, (struct bytes){encoded, sizeof encoded});
}

static void confirm(struct search_bulk *b, const struct search_write *w)
{
	struct bytes known;

	if (map_count(b->unconfirmed) == 0)
		return;
	const struct bytes key = search_bulk_key(b, w->target, w->id);

	if (map_get(b->unconfirmed, key, &known) &&
	    get_u64(known.data) <= search_bulk_version(b, w->row))
		map_delete(b->unconfirmed, key);
}

void search_bulk_skip(struct search_bulk *b, const struct search_write *w)
{
	add_unconfirmed(b, w, search_bulk_version(b, w->row));
}

int search_bulk_begin(struct search_bulk *b, uint64_t to_index, struct err *e)
{
	struct search_state *s = b->state;

	if (to_index <= s->pending)
		return 0;
	s->pending = to_index;
	return search_state_store(s, e);
}

int search_bulk_end(struct search_bulk *b, uint64_t to_index, struct err *e)
{
	struct search_state *s = b->state;

	if (to_index >= b->repeated_index && map_count(b->unconfirmed)) {
		const int rc = search_state_request_resync(s, e);

		if (rc)
			return rc;
		map_free(b->unconfirmed);
		b->unconfirmed = map_new();
	}
	s->applied = to_index;
	s->has_unconfirmed = map_count(b->unconfirmed) > 0;
	return 0;
}

/* -- the outcome of one write ---------------------------------------------- */
static void finish_write(struct sending *s, struct search_write *w)
{
	for (; w && w->state != SEARCH_WRITE_DONE; w = w->previous)
		w->state = SEARCH_WRITE_DONE;
	s->progress_us = connector_now_us();
}

/* The earlier writes of the document are needed after all. */
static void reject_write(struct sending *s, struct search_write *w,
			 const char *why)
{
	w->state = SEARCH_WRITE_REJECTED;
	w->why = arena_strdup(s->arena, why);
	for (w = w->previous; w && w->state == SEARCH_WRITE_DEFERRED;
	     w = w->previous) {
		w->state = SEARCH_WRITE_DUE;
		if ((size_t)(w - s->writes) < s->first)
			s->first = (size_t)(w - s->writes);
	}
	s->progress_us = connector_now_us();
}

static void take_conflict(struct sending *s, struct search_write *w,
			  uint64_t current)
{
	struct search_bulk *b = s->bulk;
	const uint64_t version = search_bulk_version(b, w->row);
	const uint64_t repeated_end = search_bulk_version(
		b, &(struct apply_row){.index = b->repeated_index + 1});

	if (current == version) {
		confirm(b, w);
	} else if (search_bulk_is_repeat(b, w->row) && current < repeated_end) {
		add_unconfirmed(b, w, current);
	} else if (current > FOREIGN_VERSION_MAX) {
		reject_write(
			s, w,
			"another writer has given the document a version that Synod cannot exceed; "
			"delete the document, and replay the dead letter after index.gc_deletes");
		return;
	} else {
		if (current - version > s->base_increase)
			s->base_increase = current - version;
		return;
	}
	meter_add(b->meters, METER_REPEATS, 1);
	finish_write(s, w);
}

static void take_success(struct sending *s, struct search_write *w)
{
	const struct meter_board *meters = s->bulk->meters;

	meter_add(meters, w->source.len ? METER_MESSAGES : METER_DELETES, 1);
	meter_add(meters, METER_BYTES, w->source.len);
	confirm(s->bulk, w);
	finish_write(s, w);
}

/* Returns an error that concerns the whole index, and is in s->failure. */
static int take_result(struct sending *s, struct search_write *w,
		       const struct search_result *result)
{
	const struct search_table *t = &w->target->table;
	char why[CONNECTOR_TEXT_MAX];

	if (result->outcome == SEARCH_DONE) {
		take_success(s, w);
	} else if (result->outcome == SEARCH_CONFLICT &&
		   result->version >= search_bulk_version(s->bulk, w->row)) {
		take_conflict(s, w, result->version);
	} else if (result->outcome == SEARCH_BAD_ROW) {
		(void)snprintf(why, sizeof why,
			       "index %.80s rejected the document: %s: %s; "
			       "correct the row, or the mapping and replay",
			       t->index, result->type, result->reason);
		reject_write(s, w, why);
	} else if (result->outcome == SEARCH_RETRY) {
		meter_add(s->bulk->meters, METER_THROTTLED, 1);
		if (!s->is_throttled)
			search_report(result, t->index, &s->failure);
		s->is_throttled = true;
	} else {
		const int rc = search_report(result, t->index, &s->failure);

		/* With ERR_BUSY, a table would be reported as locked. */
		return rc == ERR_BUSY ? rc
				      : err_about(&s->failure, rc,
						  t->of->side->table, NULL);
	}
	return 0;
}

static int take_items(struct sending *s, const struct search_request *r,
		      struct err *e)
{
	struct json_walk items =
		search_json_walk(search_json_get(r->response, "items"));
	struct search_result result;

	for (size_t i = 0; i < s->n_sent; i++) {
		if (!json_walk_next(&items) ||
		    !search_decode_item(items.value, &result))
			return search_report_malformed(r, e);
		if (take_result(s, s->sent[i], &result))
			return err_copy(e, &s->failure);
	}
	return 0;
}

/* -- requests -------------------------------------------------------------- */
static void put_write(struct search_bulk *b, const struct search_write *w)
{
	struct value_buf *body = &b->body;

	search_put(body, w->source.len ? "{\"index\":{\"_index\":"
				       : "{\"delete\":{\"_index\":");
	search_put_string(body, w->target->index.alias);
	search_put(body, ",\"_id\":");
	value_buf_put(body, w->id.data, w->id.len);
	search_put(body, ",\"version_type\":\"external\",\"version\":");
	search_put_number(body, search_bulk_version(b, w->row));
	search_put(body, "}}\n");
	if (w->source.len) {
		value_buf_put(body, w->source.data, w->source.len);
		search_put(body, "\n");
	}
}

/* require_alias does not apply to deletes, and one with an external version
 * creates a missing index, unless another item for that index forbids it. An
 * update of a document that never exists does so and has no other effect. Its
 * result comes after those of the writes, and is ignored. */
static void put_guards(struct sending *s)
{
	struct value_buf *body = &s->bulk->body;

	for (size_t i = 0; i < s->n_sent; i++)
		s->sent[i]->target->is_guarded = false;
	for (size_t i = 0; i < s->n_sent; i++)
		s->sent[i]->target->is_guarded |= s->sent[i]->source.len > 0;
	for (size_t i = 0; i < s->n_sent; i++) {
		struct search_target *target = s->sent[i]->target;

		if (target->is_guarded)
			continue;
		target->is_guarded = true;
		search_put(body, "{\"update\":{\"_index\":");
		search_put_string(body, target->index.alias);
		search_put(body, ",\"_id\":\"" SEARCH_HASHED_ID_PREFIX
				 "\"}}\n{\"doc\":{}}\n");
	}
}

/* A request has at least one write, however large it is. */
static void fill_request(struct sending *s)
{
	struct search_bulk *b = s->bulk;

	b->body.len = s->n_sent = 0;
	s->base_increase = 0;
	s->is_throttled = false;
	while (s->first < s->n && s->writes[s->first].state != SEARCH_WRITE_DUE)
		s->first++;
	for (size_t i = s->first; i < s->n && s->n_sent < b->n_now; i++) {
		struct search_write *w = &s->writes[i];
		const size_t len = ACTION_BYTES + w->id.len + w->source.len;

		if (w->state != SEARCH_WRITE_DUE)
			continue;
		if (s->n_sent && b->body.len + len > b->bytes_now)
			break;
		put_write(b, w);
		s->sent[s->n_sent++] = w;
	}
	put_guards(s);
}

/* The server forgets the version of a deleted document after index.gc_deletes.
 * If this process stood still for longer and was replaced, its request may have
 * brought back a document that the new owner had deleted. */
static int check_for_late_request(struct sending *s, struct err *e)
{
	struct search_state *state = s->bulk->state;
	const int64_t age_us = connector_now_us() - state->stored_us;

	for (size_t i = 0; i < s->n_sent; i++)
		if (age_us >= s->sent[i]->target->index.gc_deletes_us)
			return search_state_resync_if_fenced(state, e);
	return 0;
}

static void take_too_large(struct sending *s)
{
	struct search_bulk *b = s->bulk;
	char why[CONNECTOR_TEXT_MAX];

	if (s->n_sent > 1) {
		b->bytes_max = b->bytes_now = b->body.len / 2;
		return;
	}
	(void)snprintf(
		why, sizeof why,
		"the document has %zu bytes, which is more than the server accepts (HTTP 413); "
		"raise http.max_content_length, then replay the dead letter",
		s->sent[0]->source.len);
	reject_write(s, s->sent[0], why);
}

static int send_request(struct sending *s, struct err *e)
{
	static const struct sigv4_pair query[] = {
		{"filter_path", "error,items.*.status,items.*.error"},
		{"require_alias", "true"},
		{"timeout", "2s"}, /* the wait for an unavailable shard */
		{NULL, NULL}};
	struct search_bulk *b = s->bulk;
	struct search_request r = {.method = "POST",
				   .endpoint = "_bulk",
				   .query = query,
				   .body = value_buf_view(&b->body),
				   .silence_ms = SILENCE_MS};
	struct search_result result;
	int rc = search_client_send(b->state->client, &r, e);

	if (rc == 0 && r.status == 200) {
		rc = take_items(s, &r, e);
	} else if (rc == 0 && r.status == 413) {
		take_too_large(s);
	} else if (rc == 0) {
		search_decode_error(r.status, r.response, &result);
		search_report(&result, NULL, &s->failure);
		s->is_throttled = result.outcome == SEARCH_RETRY &&
				  s->failure.code == ERR_BUSY;
		if (s->is_throttled)
			meter_add(b->meters, METER_THROTTLED, s->n_sent);
		else
			rc = err_copy(e, &s->failure);
	}
	const int late_rc = check_for_late_request(s, e);

	return late_rc ? late_rc : rc;
}

/* Shrinks requests quickly under pressure, and regains their size slowly. */
static int adapt_to_pressure(struct sending *s, struct err *e)
{
	struct search_bulk *b = s->bulk;

	if (!s->is_throttled) {
		const size_t n = b->n_now + b->n_now / 8 + 1;

		b->n_now = n < b->n_max ? n : b->n_max;
		s->pause_ms = PAUSE_MS_MIN;
		return 0;
	}
	if (s->n_sent == 1 && connector_now_us() - s->progress_us > STALL_US)
		return err_copy(e, &s->failure);
	const int64_t pause_ms = s->pause_ms;

	b->n_now = (s->n_sent + 3) / 4;
	s->pause_ms = backoff_next(PAUSE_MS_MIN, PAUSE_MS_MAX, pause_ms);
	return search_client_pause(b->state->client, pause_ms, e);
}

static int send_next(struct sending *s, struct err *e)
{
	struct search_state *state = s->bulk->state;

	if (connector_now_us() - state->stored_us > OWNERSHIP_US &&
	    search_state_store(state, e))
		return e->code;
	if (send_request(s, e))
		return e->code;
	if (s->base_increase) {
		state->base += s->base_increase + BASE_MARGIN;
		/* Versions from before no longer identify a repeated write. */
		s->bulk->repeated_index = 0;
		if (search_state_store(state, e))
			return e->code;
	}
	return adapt_to_pressure(s, e);
}

int search_bulk_write(struct search_bulk *b, struct search_write *writes,
		      size_t n, struct arena *arena, struct err *e)
{
	struct sending s = {
		.bulk = b,
		.writes = writes,
		.n = n,
		.arena = arena,
		.progress_us = connector_now_us(),
		.pause_ms = PAUSE_MS_MIN,
		.sent = arena_zero(arena, n, sizeof(struct search_write *))};

	for (size_t i = 0; i < n; i++)
		if (writes[i].state == SEARCH_WRITE_DUE && writes[i].previous &&
		    writes[i].previous->state == SEARCH_WRITE_DUE)
			writes[i].previous->state = SEARCH_WRITE_DEFERRED;
	for (fill_request(&s); s.n_sent; fill_request(&s)) {
		const int rc = send_next(&s, e);

		if (rc)
			return rc;
	}
	return 0;
}
