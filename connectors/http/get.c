#include "connectors/http/remote.h"

#include <string.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/http/batch.h"
#include "connectors/http/nested.h"
#include "connectors/http/path.h"
#include "connectors/http/template.h"
#include "connectors/http/visibility.h"
#include "connectors/http/wide.h"

/* A call begins no further round when its answers take so much. */
enum { GET_BYTES_MAX = 4 << 20 };

/* Requests that go out together, and the records that each asks for. */
struct round {
	struct client_request requests[CLIENT_AT_ONCE];
	struct asked {
		struct service_record *records;
		size_t n;
		const struct api_request *request;
	} asked[CLIENT_AT_ONCE];
	struct batch *batch;
	size_t n;
};

static bool is_gone(const struct client_request *q)
{
	return q->fate == CLIENT_ANSWERED &&
	       (q->status == 404 || q->status == 410);
}

/* Where their id is our key, it is one id in whichever way its type may be
 * written: a system may give a UUID back in capitals. */
static bool is_same_id(const struct remote_source *from, struct bytes a,
		       struct bytes b, struct arena *arena)
{
	const struct service_table *s =
		&from->remote->api.services[from->table];
	struct value x, y;

	if (bytes_compare(a, b) == 0)
		return true;
	return s->key == SERVICE_KEY_ID && s->fields[0].type == VALUE_UUID &&
	       text_to_value(VALUE_UUID, a, arena, &x, NULL) == 0 &&
	       text_to_value(VALUE_UUID, b, arena, &y, NULL) == 0 &&
	       value_equal(&x, &y);
}

/* Is the answer one record, and no list of them? A record may have a list of
 * the name of `rows`, and the wrapping of a list may have an id. */
static bool is_one(const struct remote_source *from, struct bytes id,
		   struct arena *arena, struct bytes *row)
{
	const struct api_shape *shape = from->shape;
	const char *usual = from->remote->api.tables[from->table].shape.rows;
	struct bytes all, rows, told;

	if (!json_walk_whole(from->request->answer, &all) ||
	    !path_find(all, shape->row, row) || row->data[0] != '{')
		return false;
	if (!shape->rows || !path_find(all, shape->rows, &rows) ||
	    rows.data[0] != '[')
		return true;
	return usual && strcmp(usual, shape->rows) == 0 &&
	       path_text(*row, shape->id ? shape->id : "id", arena, &told) &&
	       is_same_id(from, told, id, arena);
}

/* -- get ------------------------------------------------------------------- */
static void fill(struct service_record *asked, struct service_record got)
{
	got.id = asked->id;
	*asked = got;
}

static int take_one(const struct remote_source *from, struct bytes row,
		    struct service_record *asked, struct arena *arena,
		    struct err *e)
{
	struct service_record got;
	int rc = remote_record(from, row, arena, &got, e);

	if (rc < 0)
		return rc;
	if (rc == 1 && !is_same_id(from, got.id, asked->id, arena))
		got = (struct service_record){
			.state = RECORD_DELETED,
			.returned = arena_copy(arena, &got, sizeof got),
			.n_returned = 1};
	fill(asked, got);
	return 0;
}

/* What some systems put in the place of a record that they do not have. */
static bool is_hole(const struct remote_source *from, struct bytes row)
{
	const char *id = from->shape->id ? from->shape->id : "id";
	struct bytes found;

	return row.data[0] == 'n' ||
	       (!path_find(row, id, &found) &&
		path_find(row, "error", &found) &&
		bytes_compare(found, bytes_of_text("\"not_found\"")) == 0);
}

/* Of the requested records that are not among the returned ones, of which
 * n_others were not requested. */
static int take_lacking(const struct remote_source *from, struct asked asked,
			struct asked returned, size_t n_others, struct err *e)
{
	const size_t n_rows = returned.n;
	const char *table = from->remote->api.services[from->table].name;

	for (size_t i = 0; i < asked.n; i++) {
		if (asked.records[i].state != RECORD_UNASKED)
			continue;
		/* To take it for missing would delete its row. */
		if (n_rows > asked.n || (n_rows && from->request->next_link))
			return err_set_about(
				e, ERR_DATA, table, NULL,
				"`get` of table %s returns records that were not requested, "
				"or only one page of them; "
				"check its {id}, or lower its `max`",
				table);
		asked.records[i].state = asked.n == 1 && n_others
						 ? RECORD_DELETED
						 : RECORD_MISSING;
		asked.records[i].returned = returned.records;
		asked.records[i].n_returned = returned.n;
	}
	return 0;
}

/* A record that is absent next to an `error` may well exist. */
static int take_error(const struct remote_source *from, struct asked asked,
		      struct arena *arena, struct err *e)
{
	const char *table = from->remote->api.services[from->table].name;
	const char *path = asked.request->error;
	struct bytes error;

	if (!path || !path_find(from->request->answer, path, &error) ||
	    !remote_is_something(error))
		return 0;
	for (size_t i = 0; i < asked.n; i++)
		if (asked.records[i].state == RECORD_UNASKED)
			return err_set_about(
				e, ERR_DATA, table, NULL,
				"`get` of table %s returned an error instead of a record: %s; "
				"Synod retries, so check the record in the API only if this persists",
				table,
				client_quote(from->remote->client, error,
					     arena));
	return 0;
}

static int take_list(const struct remote_source *from, struct asked asked,
		     struct arena *arena, struct err *e)
{
	size_t n_rows = 0, n_others = 0;
	struct bytes rows;
	int rc = remote_rows(from, "get", &rows, e);

	if (rc)
		return rc;
	for (struct json_walk w = json_walk(rows); json_walk_next(&w);)
		n_rows++;
	struct asked returned = {
		.records = arena_zero(arena, n_rows,
				      sizeof(struct service_record))};

	for (struct json_walk w = json_walk(rows); json_walk_next(&w);) {
		struct service_record got;
		bool is_asked = false;
		if (is_hole(from, w.value))
			continue;
		rc = remote_record(from, w.value, arena, &got, e);
		if (rc < 0)
			return rc;
		for (size_t i = 0; i < asked.n; i++) {
			if (!is_same_id(from, got.id, asked.records[i].id,
					arena))
				continue;
			fill(&asked.records[i], got);
			is_asked = true;
		}
		returned.records[returned.n++] = got;
		n_others += !is_asked;
	}
	rc = take_error(from, asked, arena, e);
	return rc ? rc : take_lacking(from, asked, returned, n_others, e);
}

static int take_answer(struct remote_source from, struct asked asked,
		       struct arena *arena, struct err *e)
{
	bool is_single = asked.request->max <= 1;
	struct client_request q = *from.request;
	struct bytes row;

	if (is_single && is_gone(&q)) {
		asked.records->state = RECORD_MISSING;
		return 0;
	}
	if (!remote_is_good(&q))
		return remote_refused(&from, "get", e);
	if (is_single && is_one(&from, asked.records->id, arena, &row))
		return take_one(&from, row, asked.records, arena, e);

	/* The ETag of a list is that of no record. */
	q.etag = NULL;
	from.request = &q;
	struct api_shape shape = *from.shape;
	if (is_single && shape.row && path_find(q.answer, shape.row, &row) &&
	    row.data[0] == '[')
		shape.rows = shape.row;
	from.shape = &shape;
	return take_list(&from, asked, arena, e);
}

/* Adds the request for these records to the round. */
static int add_request(const struct service_call *call,
		       struct template_values v, struct asked asked,
		       struct round *round)
{
	struct template_record *ids =
		arena_zero(call->arena, asked.n, sizeof *ids);

	for (size_t i = 0; i < asked.n; i++)
		ids[i] = (struct template_record){.id = asked.records[i].id,
						  .parent = call->parent,
						  .key = asked.records[i].id};
	v.records = ids;
	v.n_records = asked.n;
	int rc = template_request(asked.request, &v, call->arena,
				  &round->requests[round->n], NULL);
	if (rc == 0)
		round->asked[round->n++] = asked;
	return rc;
}

/* Returns how many of the records the round takes care of. */
static size_t plan_round(const struct service_call *call,
			 const struct template_values *v, struct asked left,
			 struct round *round)
{
	size_t done = 0;

	while (done < left.n && round->n < CLIENT_AT_ONCE) {
		struct template_values values = *v;
		struct asked asked = {.records = left.records + done,
				      .n = left.n - done};

		asked.request = batch_choose(round->batch, asked.n, &values,
					     call->arena);
		asked.n = batch_size(round->batch, asked.request, asked.n);
		int rc = add_request(call, values, asked, round);
		if (rc && asked.n > 1) {
			asked.n = 1;
			rc = add_request(call, values, asked, round);
		}
		/* It may well be there: to say MISSING would delete its row. */
		if (rc)
			asked.records->state = RECORD_NAMED;
		done += asked.n;
		/* Its response may allow batches again. */
		if (asked.request->batch)
			break;
	}
	return done;
}

/* True: the records of a batch stay UNASKED, and are read one by one. */
static bool is_batch_rejected(const struct remote_source *from,
			      struct asked asked)
{
	const struct client_request *q = from->request;
	const char *error = asked.request->error;

	return asked.request ==
		       from->remote->api.tables[from->table].get.batch &&
	       q->fate == CLIENT_ANSWERED &&
	       (!remote_is_good(q) ||
		(error && nested_find(q->answer, NULL, error).len));
}

/* 1: all of it was asked. */
static int run_round(const struct remote *r, const struct service_call *call,
		     struct round *round, struct err *e)
{
	struct remote_source from = {.remote = r,
				     .table = call->table,
				     .is_get = true,
				     .is_complete = true};
	int64_t began_us = client_now_us();
	int rc = round->n ? remote_send(r, call, round->requests, round->n, e)
			  : 0;
	bool is_all = true;

	for (size_t i = 0; rc == 0 && i < round->n; i++) {
		const struct asked *a = &round->asked[i];

		if (a->n == 1 && template_names(a->request, "name") &&
		    wide_is_too_long(&round->requests[i]))
			rc = wide_read(&(struct wide_read){r, a->request,
							   a->records->id,
							   &round->requests[i]},
				       call, e);
	}
	from.took_us = client_now_us() - began_us;
	for (size_t i = 0; i < round->n; i++) {
		from.request = &round->requests[i];
		if (from.request->fate == CLIENT_UNSENT) {
			round->asked[i].records->is_forbidden =
				from.request->is_forbidden &&
				round->asked[i].n == 1;
			is_all = false;
			continue;
		}
		from.shape = &round->asked[i].request->shape;
		batch_take_fate(round->batch, from.request, round->asked[i].n);
		if (round->asked[i].n > 1 && (from.request->is_too_large ||
					      wide_is_too_long(from.request))) {
			rc = rc == ERR_LIMIT ? 0 : rc;
			is_all = false;
			continue;
		}
		if (is_batch_rejected(&from, round->asked[i])) {
			batch_take_rejection(round->batch, from.request->answer,
					     round->asked[i].n);
			is_all = false;
			continue;
		}
		if (round->asked[i].request->batch)
			batch_take_single(round->batch, from.request);
		else if (remote_is_good(from.request))
			batch_take_success(round->batch);
		int taken = take_answer(from, round->asked[i], call->arena,
					rc ? NULL : e);
		rc = rc ? rc : taken;
	}
	return rc ? rc : is_all;
}

int remote_get(void *ctx, const struct service_call *call,
	       struct service_record *records, size_t n, struct err *e)
{
	struct remote *r = ctx;
	struct template_values v = remote_names(r, call);
	size_t start_bytes = call->arena->used_bytes;
	int rc = 1;

	for (size_t done = 0; rc == 1 && done < n;) {
		struct round round = {.batch = batch_of(r, call)};
		done += plan_round(call, &v,
				   (struct asked){.records = records + done,
						  .n = n - done},
				   &round);
		rc = run_round(r, call, &round, e);
		if (call->arena->used_bytes - start_bytes > GET_BYTES_MAX)
			break;
	}
	const int fetched =
		nested_fetch(r, call, records, n, rc < 0 ? NULL : e);

	rc = rc < 0 ? rc : fetched;
	const int checked =
		visibility_check(r, call, records, n, rc ? NULL : e);

	return rc ? rc : checked;
}

/* -- find, history, unpack ------------------------------------------------- */
/* What a request is about: a record, and one field of it or all. */
struct subject {
	struct template_record record;
	const char *field; /* the API's name for it; or NULL */
};

/* One request about one record. Returns as list. */
static int ask_about(const struct service_call *call,
		     const struct api_request *request, struct subject about,
		     struct remote_source *from, struct err *e)
{
	struct template_values v = remote_names(from->remote, call);
	struct client_request *q = arena_zero(call->arena, 1, sizeof *q);
	int64_t began_us = client_now_us();

	v.records = &about.record;
	v.n_records = 1;
	if (about.field) {
		v.names = &about.field;
		v.n_names = 1;
	}
	from->table = call->table;
	from->shape = &request->shape;
	from->request = q;
	int rc = template_request(request, &v, call->arena, q, e);
	if (rc == 0)
		rc = remote_send(from->remote, call, q, 1, e);
	from->took_us = client_now_us() - began_us;
	return rc ? rc : q->fate != CLIENT_UNSENT;
}

static int take_found(const struct remote_source *from, const char *what,
		      struct arena *arena, struct service_page *page,
		      struct err *e)
{
	struct bytes rows;

	if (!remote_is_good(from->request))
		return remote_refused(from, what, e);
	if (is_one(from, (struct bytes){0}, arena, &rows)) {
		page->records = arena_zero(arena, 1, sizeof *page->records);
		page->n = 1;
		return remote_record(from, rows, arena, page->records, e);
	}
	int rc = remote_rows(from, what, &rows, e);
	return rc ? rc : remote_records(from, rows, arena, page, e);
}

/* A 404 says that there is none only where the key is a part of the path. Of a
 * search it says that the search is not there, and "none" would make a twin. */
static bool is_by_path(const struct api_request *request)
{
	const char *key = strstr(request->path, "{key");

	return key && key < request->path + strcspn(request->path, "?");
}

static int look_for(const struct remote *r, const struct service_call *call,
		    struct subject about, struct service_page *out,
		    struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	const struct api_request *request = about.field ? &t->search : &t->find;
	struct remote_source from = {.remote = r};
	struct service_page page = {0};
	int rc = ask_about(call, request, about, &from, e);

	if (rc <= 0)
		return rc;
	if (!is_gone(from.request) || !is_by_path(request))
		rc = take_found(&from, about.field ? "search" : "find",
				call->arena, &page, e);
	if (rc < 0)
		return rc;
	remote_drop_skipped(&page);
	page.is_last = true;
	*out = page;
	return 1;
}

int remote_find(void *ctx, const struct service_call *call,
		const struct value *key, struct service_page *out,
		struct err *e)
{
	struct value_buf buf = {0};
	const int rc = value_to_text(key, &buf, e);
	const struct bytes text = value_buf_end(&buf, call->arena);
	const struct subject about = {.record = {.id = text, .key = text}};

	return rc ? rc : look_for(ctx, call, about, out, e);
}

int remote_search(void *ctx, const struct service_call *call,
		  const struct service_search *what, struct service_page *out,
		  struct err *e)
{
	const struct remote *r = ctx;
	const char *path = r->api.tables[call->table].fields[what->field].path;
	const struct subject about = {
		.record = {.id = what->text, .key = what->text},
		.field = path ? path + (path[0] == '/') : ""};

	return look_for(r, call, about, out, e);
}

int remote_history(void *ctx, const struct service_call *call, struct bytes id,
		   struct value *before, struct err *e)
{
	const struct remote *r = ctx;
	const struct api_table *t = &r->api.tables[call->table];
	struct remote_source from = {.remote = r};
	int rc = ask_about(call, &t->history,
			   (struct subject){.record = {.id = id, .key = id}},
			   &from, e);

	if (rc <= 0)
		return rc;
	if (!remote_is_good(from.request) && !is_gone(from.request))
		return remote_refused(&from, "history", e);
	for (size_t i = 0; i < r->api.services[call->table].n_fields; i++) {
		const char *path = t->fields[i].path;
		struct bytes name, json;
		before[i] = (struct value){.state = VALUE_ABSENT};
		if (i == 0 || is_gone(from.request) ||
		    !path_head(path + (path[0] == '/'), &name) ||
		    !path_find(from.request->answer,
			       path_fill(t->history_before, "{name}", name,
					 call->arena),
			       &json))
			continue;
		struct value v = remote_value(&from, i, json, call->arena);
		if (v.state != VALUE_UNREAD)
			before[i] = v;
	}
	return 1;
}

int remote_unpack(void *ctx, const struct service_call *call,
		  struct bytes payload, struct service_record *out,
		  struct err *e)
{
	const struct remote *r = ctx;
	const struct api_table *t = &r->api.tables[call->table];
	const char *table = r->api.services[call->table].name;
	struct api_shape shape = t->shape;
	struct remote_source from = {.remote = r,
				     .table = call->table,
				     .shape = &shape,
				     .is_complete = true};
	struct bytes row;
	struct service_record got;

	payload.data = arena_copy(call->arena, payload.data, payload.len);
	if (!shape.row || !path_find(payload, shape.row, &row)) {
		row = payload;
		if (t->webhook.id)
			shape.id = t->webhook.id;
	}
	int rc = remote_record(&from, row, call->arena, &got, e);
	if (rc < 0)
		return rc;
	if (rc == 0)
		return err_set_about(
			e, ERR_DATA, table, NULL,
			"the record in a webhook event matches `skip` of table %s; "
			"it is not replicated, and no action is needed",
			table);
	*out = got;
	return 0;
}
