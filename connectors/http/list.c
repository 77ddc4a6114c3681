#include "connectors/http/remote.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/map.h"
#include "connectors/common/value/text_scan.h"
#include "connectors/http/batch.h"
#include "connectors/http/bulk.h"
#include "connectors/http/path.h"
#include "connectors/http/template.h"

enum {
	SECOND_US = 1000000,
	LEARN_WITHIN_US = 10 * SECOND_US,
	TOGETHER_REST_US = 1800 * SECOND_US
};
/* Not 0, which some take for "not given", and in no zone before 1970. */
static const int64_t FIRST_SINCE_US = 86400LL * SECOND_US;
/* Systems refuse to be asked for deletes that they have forgotten. */
static const int64_t DELETED_BACK_US = 14 * 86400LL * SECOND_US;

enum {
	SNAGS_MAX = 4, /* listings of one table that are under way at once */
	SNAG_FAILURES = 8
};

/* A cursor whose page fails. From SNAG_FAILURES on the first page is tried in
 * turns with it. Only where that one is answered twice in a row is the cursor
 * at fault: a server that was down is not to cost a long listing its place. */
struct snag {
	uint64_t digest;
	unsigned n_failures;
	bool is_first_due, was_first_good;
};
struct remote_snags {
	struct snag list[SNAGS_MAX];
	size_t n_made;
};

/* One call. */
struct http_lister {
	const struct service_call *call;
	bool is_deleted, is_children;
	bool is_anew; /* the first page is asked for, whatever the cursor says
		       */
	bool has_token, has_feed; /* of the cursor as it came */
	struct listing_rules rules;
	struct http_listing listing;
	const struct api_request *request;
	struct batch
		*batch;  /* NULL: no request depends on which fields exist */
	bool has_fields; /* The request names all fields. */
	/* NULL unless this lists the changes of a table that has `get`. */
	struct batch *reads;
	struct client_request sent;
	struct remote_source from;
	size_t start_bytes; /* of call.arena, before the request */
};

/* -- the request ----------------------------------------------------------- */
/* The number behind a word for the size of a page; 0: there is none. */
static int64_t size_in(const char *text)
{
	static const char *const words[] = {
		"limit",      "per_page",   "perPage",           "page_size",
		"pageSize",   "maxResults", "limit_page_length", "$top",
		"page[size]", "size"};

	for (const char *at = text; at && *at; at++) {
		if (!strchr("?&\"", *at))
			continue;
		for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
			size_t len = strlen(words[i]);
			int64_t size;
			if (strncasecmp(at + 1, words[i], len) != 0)
				continue;
			const char *rest = at + 1 + len;
			len = strspn(rest, "\":= ");
			struct text_scan s =
				text_scan(bytes_of_text(rest + len));
			if (len && text_scan_number(&s, 1, 9, &size))
				return size;
		}
	}
	return 0;
}

/* Does the text name a modification time right after a word for sorting? The
 * listing also checks that the records come in that order. */
static bool sorts_by_time(const char *text)
{
	enum { NEAR_BYTES = 40 };
	static const char *const times[] = {"updat", "modif", "modst", "chang",
					    "write_date"};

	for (const char *at = text; at && *at; at++) {
		char near[NEAR_BYTES];

		if (strncasecmp(at, "order", strlen("order")) != 0 &&
		    strncasecmp(at, "sort", strlen("sort")) != 0)
			continue;
		(void)snprintf(near, sizeof near, "%.*s", (int)strcspn(at, "&"),
			       at);
		for (size_t i = 0; i < sizeof times / sizeof *times; i++)
			if (strcasestr(near, times[i]))
				return true;
	}
	return false;
}

static int64_t form_of(const struct api_listing *api)
{
	const char *parts[] = {api->request.path, api->request.body,
			       api->first.path,   api->first.body,
			       api->next_path,    api->by_id.path,
			       api->by_id.body};
	uint64_t digest = api->cap * 8 + (uint64_t)api->next;

	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		if (parts[i])
			digest = digest64_seed(parts[i], strlen(parts[i]),
					       digest);
	return (int64_t)(digest >> 33);
}

static int open_listing(struct http_lister *x, struct bytes cursor,
			struct err *e)
{
	struct listing_rules *rules = &x->rules;
	const struct api_listing *api = rules->api;
	struct http_listing *l = &x->listing;
	int64_t form = form_of(api);

	if (cursor.len == 0)
		l->since_us = x->is_deleted ? rules->wall_us - DELETED_BACK_US
					    : FIRST_SINCE_US;
	else if (!listing_read(cursor, l))
		return err_set_about(
			e, ERR_GAP, rules->table, NULL,
			"the stored cursor of `%s` of table %s cannot be read by this release",
			rules->word, rules->table);
	/* The pages of another request say nothing of this one. */
	if (l->form != form)
		*l = (struct http_listing){.form = form,
					   .since_us = l->since_us,
					   .is_later = l->is_later,
					   .feed = l->feed};
	x->has_feed = l->feed.len > 0;
	x->has_token = x->has_feed || listing_page(l).len > 0;
	if (x->is_anew && x->has_feed)
		*l = (struct http_listing){.form = form,
					   .since_us = l->since_us};
	else if (x->is_anew)
		l->run.query = (struct listing_query){0};
	listing_begin(l, rules);

	bool is_first = api->first.method &&
			(api->cursor ? l->feed.len == 0 : !l->is_later);
	if (is_first && listing_page(l).len &&
	    !template_names(&api->first, "page") &&
	    template_names(&api->request, "page"))
		is_first = false;
	x->request = is_first ? &api->first : &api->request;
	x->from.shape = &api->request.shape;
	if (is_first && api->first.shape.rows)
		x->from.shape = &api->first.shape;
	rules->has_since = template_names(&api->request, "since");
	if (api->by_id.method) {
		x->request = &api->by_id;
		x->from.shape = &api->by_id.shape;
		rules->has_since = template_names(x->request, "since");
	}
	rules->is_sorted = sorts_by_time(x->request->path) ||
			   sorts_by_time(x->request->body);
	rules->has_now = template_names(x->request, "now");
	rules->size = size_in(x->request->path);
	if (!rules->size)
		rules->size = size_in(x->request->body);
	return 0;
}

/* If the API may reject a field, the request names only the version. */
static int make_request_by_id(struct http_lister *x, struct template_values v,
			      struct err *e)
{
	if (!v.page.len)
		v.page = bytes_of_text(x->rules.api->start);
	x->has_fields = x->batch ? batch_narrow(x->batch, &v, x->call->arena)
				 : !x->reads || !batch_is_oversize(x->reads);
	if (!x->has_fields)
		remote_keep_version_names(x->from.remote, x->call, &v);
	return template_request(x->request, &v, x->call->arena, &x->sent, e);
}

static int make_request(struct http_lister *x, struct err *e)
{
	const struct http_listing *l = &x->listing;
	struct template_values v = remote_names(x->from.remote, x->call);
	enum api_next next = x->rules.api->next;
	struct bytes link = {0};

	v.records = &(struct template_record){.parent = x->call->parent};
	v.n_records = x->is_children;
	v.page = listing_page(l);
	v.cursor = l->feed;
	v.since_us = l->run.from_us;
	v.now_us = l->run.ends_us[l->run.n_ends - 1];
	if (x->request == &x->rules.api->by_id)
		return make_request_by_id(x, v, e);
	if (next == API_NEXT_LINK ||
	    (next == API_NEXT_PATH && !template_names(x->request, "page"))) {
		link = v.page;
		v.page.len = 0;
	}
	if (!link.len && !v.page.len && !template_names(x->request, "cursor"))
		link = l->feed;
	if (!v.page.len && (next == API_NEXT_COUNT || next == API_NEXT_OFFSET))
		v.page = bytes_of_text(next == API_NEXT_COUNT ? "1" : "0");
	x->has_fields = x->batch && !link.len &&
			x->request == &x->rules.api->request &&
			batch_narrow(x->batch, &v, x->call->arena);
	if (x->has_fields)
		x->request = x->request->batch;
	int rc = template_request(x->request, &v, x->call->arena, &x->sent, e);
	if (rc == 0 && link.len) {
		x->sent.path = arena_text(x->call->arena, link.data, link.len);
		x->sent.is_link = true;
	}
	return rc;
}

/* -- the answer ------------------------------------------------------------ */
/* Empty where nothing stands, or what says "none". */
static struct bytes token_at(const struct http_lister *x, const char *path)
{
	struct bytes json, text = {0};

	if (path && path_find(x->sent.answer, path, &json) &&
	    json.data[0] != 'f')
		(void)path_text(json, NULL, x->call->arena, &text);
	return text;
}

static int read_answer(const struct http_lister *x, struct listing_answer *a,
		       struct err *e)
{
	const struct api_listing *api = x->rules.api;
	struct bytes rows = bytes_of_text("[]"), first, last;
	int rc = x->sent.status == 204
			 ? 0
			 : remote_rows(&x->from, x->rules.word, &rows, e);

	struct remote_source from = x->from;

	from.is_later_page = listing_page(&x->listing).len > 0;
	if (rc == 0)
		rc = remote_records(&from, rows, x->call->arena, &a->rows, e);
	if (rc)
		return rc;
	if (api->skip_first.path && a->rows.n &&
	    listing_page(&x->listing).len == 0 &&
	    path_find(rows, "0", &first) &&
	    remote_holds(&x->from, &api->skip_first, first, x->call->arena))
		a->rows.records[0].state = RECORD_MISSING;
	if (api->next == API_NEXT_PATH)
		a->next = token_at(x, api->next_path);
	if (api->next == API_NEXT_LINK && x->sent.next_link)
		a->next = bytes_of_text(x->sent.next_link);
	a->feed = token_at(x, api->cursor);
	a->tells_last = api->last && path_text(x->sent.answer, api->last,
					       x->call->arena, &last);
	a->is_last = a->tells_last &&
		     (text_is_word(last, "true") || text_is_word(last, "1"));
	if (a->next.len > LISTING_TOKEN_MAX || a->feed.len > LISTING_TOKEN_MAX)
		return err_set_about(
			e, ERR_LIMIT, x->rules.table, NULL,
			"`next` or `cursor` in `%s` of table %s is longer than %d bytes; "
			"check its path",
			x->rules.word, x->rules.table, LISTING_TOKEN_MAX);
	return 0;
}

/* Some systems have no empty page behind the last one. A 404 that means a lost
 * right shows when the page before it is read again. */
static bool is_behind_end(const struct http_lister *x)
{
	enum api_next next = x->rules.api->next;

	return (next == API_NEXT_COUNT || next == API_NEXT_OFFSET) &&
	       x->sent.fate == CLIENT_ANSWERED && !x->rules.api->cursor &&
	       listing_page(&x->listing).len &&
	       (x->sent.status == 404 || x->sent.status == 416);
}

/* 0: the listing goes on. */
static int take_refusal(struct http_lister *x, struct err *e)
{
	const struct http_listing *l = &x->listing;
	int status = x->sent.fate == CLIENT_ANSWERED ? x->sent.status : 0;
	bool is_bad = status == 400 || status == 410 || status == 422;
	bool is_forgotten = x->is_deleted && x->rules.has_since &&
			    l->since_us < x->rules.wall_us - DELETED_BACK_US;

	if (listing_page(l).len && !x->rules.api->by_id.method &&
	    (is_bad || status == 404)) {
		int rc = listing_refused(&x->listing, &x->rules, e);
		if (rc)
			return rc < 0 ? rc : 0;
		return err_set_about(
			e, ERR_DATA, x->rules.table, NULL,
			"the API always rejects the next page of `%s` of table %s; "
			"check `next`, or set `cap` if the API limits the rows per query: %s",
			x->rules.word, x->rules.table,
			x->sent.why ? x->sent.why : "");
	}
	if (is_bad &&
	    (l->feed.len || (l->is_later && (status == 410 || is_forgotten))))
		return err_set_about(
			e, ERR_GAP, x->rules.table, NULL,
			"`%s` of table %s can no longer resume from the stored position: %s",
			x->rules.word, x->rules.table,
			x->sent.why ? x->sent.why : "");
	return remote_refused(&x->from, x->rules.word, e);
}

static struct bulk_call bulk_call_of(struct http_lister *x)
{
	return (struct bulk_call){.remote = x->from.remote,
				  .batch = x->batch,
				  .call = x->call,
				  .listing = &x->listing,
				  .rules = &x->rules};
}

/* date_us is the API's time, or 0. */
static void write_cursors(const struct http_lister *x, int64_t date_us,
			  struct service_page *page)
{
	page->cursor = listing_write(&x->listing, x->call->arena);
	if (date_us && x->rules.has_since && !x->rules.api->cursor) {
		const struct http_listing recent =
			listing_recent(&x->listing, &x->rules, date_us);

		page->recent = listing_write(&recent, x->call->arena);
	}
}

static int take_answer(struct http_lister *x, struct service_page *out,
		       struct err *e)
{
	struct listing_answer a = {0};
	int rc = 0;

	/* The rows are as old as the request, whenever the Date was written. */
	if (x->sent.date_us)
		a.date_us = x->sent.date_us -
			    x->from.took_us / SECOND_US * SECOND_US;
	x->from.is_complete =
		x->batch &&
		batch_has_all(x->batch, x->sent.answer, x->from.shape);
	if (remote_is_good(&x->sent))
		rc = read_answer(x, &a, e);
	else if (!is_behind_end(x))
		return take_refusal(x, e);
	if (rc == 0)
		rc = listing_take(&x->listing, &x->rules, &a, x->call->arena,
				  e);
	if (rc)
		return rc;
	if (x->has_fields) {
		const struct bulk_call bulk = bulk_call_of(x);

		bulk_consider(&bulk, a.rows.n,
			      x->call->arena->used_bytes - x->start_bytes);
	}
	remote_drop_skipped(&a.rows);
	for (size_t i = 0; x->is_deleted && i < a.rows.n; i++) {
		a.rows.records[i].state = RECORD_DELETED;
		a.rows.records[i].values = NULL;
	}
	write_cursors(x, a.date_us, &a.rows);
	*out = a.rows;
	return 0;
}

/* Prepares the request for the page at this cursor. */
static int begin_page(struct http_lister *x, struct bytes cursor, struct err *e)
{
	const struct api *api = &x->from.remote->api;
	const struct api_table *t = &api->tables[x->call->table];
	struct clock clock = clock_system();

	x->start_bytes = x->call->arena->used_bytes;
	x->from.table = x->call->table;
	x->from.request = &x->sent;
	x->from.is_changes = !x->is_children;
	x->rules = (struct listing_rules){
		.table = api->services[x->call->table].name,
		.word = x->is_deleted ? "deleted" : "changes",
		.api = x->is_deleted ? &t->deleted : &t->changes,
		.is_recent = x->call->is_recent,
		.wall_us = clock_wall_us(&clock)};
	if (x->is_children) {
		x->rules.word = "list";
		x->rules.api = &t->children;
	}
	const int rc = open_listing(x, cursor, e);

	return rc ? rc : make_request(x, e);
}

static int list_job(struct http_lister *x, struct service_page *out,
		    struct err *e)
{
	const struct bulk_call bulk = bulk_call_of(x);
	const int rc = bulk_continue(&bulk, out, e);

	/* A job has its own way out of a page that keeps failing. */
	x->has_token = false;
	if (rc > 0)
		write_cursors(x, x->rules.wall_us + x->listing.skew_us, out);
	return rc;
}

static int list_page(struct http_lister *x, struct bytes cursor,
		     struct service_page *out, struct err *e)
{
	struct service_page page = {0};
	const int64_t began_us = client_now_us();
	int rc = begin_page(x, cursor, e);

	if (rc == 0 && bulk_is_under_way(&x->listing))
		return list_job(x, out, e);
	if (rc == 0)
		rc = remote_send(x->from.remote, x->call, &x->sent, 1, e);
	if (rc == ERR_LIMIT && x->sent.is_too_large && x->has_fields &&
	    x->reads) {
		batch_take_oversize(x->reads);
		return 0;
	}
	if (rc || x->sent.fate == CLIENT_UNSENT)
		return rc;
	x->from.took_us = client_now_us() - began_us;
	if (x->batch && x->has_fields && !remote_is_good(&x->sent)) {
		/* The next attempt does not name the fields. */
		batch_take_rejection(x->batch, x->sent.answer, 1);
		return 0;
	}
	rc = take_answer(x, &page, e);
	if (rc)
		return rc;
	if (!page.cursor.len) /* The listing continues after a refusal. */
		page.cursor = listing_write(&x->listing, x->call->arena);
	*out = page;
	return 1;
}

/* -- a cursor that keeps failing ------------------------------------------- */
static struct snag *find_snag(struct remote_snags *snags, uint64_t digest)
{
	for (size_t i = 0; i < SNAGS_MAX; i++)
		if (snags->list[i].digest == digest)
			return &snags->list[i];
	return NULL;
}

static int take_first(const struct http_lister *x, struct snag *snag, int rc,
		      struct err *e)
{
	bool is_proven = rc == 1 && snag->was_first_good;

	snag->is_first_due = false;
	snag->was_first_good = rc == 1;
	if (!is_proven)
		return rc == 1 ? 0 : rc;
	*snag = (struct snag){0};
	if (!x->has_feed)
		return 1;
	return err_set_about(
		e, ERR_GAP, x->rules.table, NULL,
		"`%s` of table %s keeps failing at the stored position",
		x->rules.word, x->rules.table);
}

static int list_on(struct remote *r, struct http_lister *x, struct bytes cursor,
		   struct service_page *out, struct err *e)
{
	if (!r->snags)
		r->snags = arena_zero(&r->arena, r->api.n_tables,
				      sizeof *r->snags);
	struct remote_snags *snags = &r->snags[x->call->table];
	uint64_t digest =
		cursor.len ? digest64(cursor.data, cursor.len) | 1 : 2;
	struct snag *snag = find_snag(snags, digest);

	x->from.remote = r;
	x->is_anew = snag && snag->is_first_due;
	struct service_page page = {0};
	int rc = list_page(x, cursor, &page, e);

	/* These say nothing of the page. */
	if (rc == 0 || rc == ERR_CLOSED ||
	    (rc == ERR_BUSY && x->sent.status != 503))
		return rc;
	if (snag && x->is_anew)
		rc = take_first(x, snag, rc, e);
	if (rc == 1)
		*out = page;
	if (rc == 1 && snag)
		*snag = (struct snag){0};
	if (rc == 1 || rc == ERR_GAP || x->is_anew || !x->has_token)
		return rc;
	if (!snag) {
		snag = &snags->list[snags->n_made++ % SNAGS_MAX];
		*snag = (struct snag){.digest = digest};
	}
	snag->is_first_due = ++snag->n_failures >= SNAG_FAILURES;
	return rc;
}

static struct http_lister lister_of_changes(struct remote *r,
					    const struct service_call *call)
{
	const struct api_table *t = &r->api.tables[call->table];
	const bool has_variants =
		t->changes.by_id.method
			? t->get.batch &&
				  template_names(&t->changes.by_id, "name")
			: t->changes.request.batch != NULL;

	return (struct http_lister){
		.call = call,
		.from.remote = r,
		.reads = t->get.method ? batch_of(r, call) : NULL,
		.batch = has_variants ? batch_of(r, call) : NULL};
}

/* A large page without values costs many reads, and one read may show which
 * field the API lacks. Returns 0 if the page should be listed again with the
 * other fields, 1 if it should be used, or an error. */
static int learn_fields(struct remote *r, const struct http_lister *x,
			const struct service_page *page, struct err *e)
{
	struct service_call call = *x->call;
	struct template_values v = {0};
	struct service_record sample = {0};

	if (!x->batch || x->has_fields || x->sent.is_link ||
	    x->sent.fate == CLIENT_UNSENT || page->n <= ADAPTER_READS_MAX)
		return 1;
	for (size_t i = 0; i < page->n && !sample.id.len; i++)
		if (page->records[i].state == RECORD_NAMED)
			sample.id = page->records[i].id;
	call.until_us = client_now_us() + LEARN_WITHIN_US;
	call.is_background = false;
	const int rc = sample.id.len ? remote_get(r, &call, &sample, 1, e) : 0;

	if (rc == ERR_CLOSED || rc == ERR_BUSY)
		return rc;
	return !batch_narrow(x->batch, &v, call.arena);
}

int remote_list(void *ctx, const struct service_call *call, struct bytes cursor,
		struct service_page *out, struct err *e)
{
	struct http_lister x = lister_of_changes(ctx, call);
	struct service_page page = {0};
	int rc = list_on(ctx, &x, cursor, &page, e);

	if (rc == 1)
		rc = learn_fields(ctx, &x, &page, e);
	if (rc == 1)
		*out = page;
	return rc;
}

static void take_polled(struct http_lister *x, struct service_poll *poll)
{
	struct service_page page = {0};

	if (remote_is_good(&x->sent) &&
	    take_answer(x, &page, &(struct err){0}) == 0 && page.n == 0 &&
	    page.n_without_id == 0)
		poll->page = page;
}

int remote_poll_together(void *ctx, const struct service_call *call,
			 struct service_poll *polls, size_t n, struct err *e)
{
	struct remote *r = ctx;
	struct http_lister *listers =
		arena_zero(call->arena, n, sizeof *listers);
	struct client_request *parts =
		arena_zero(call->arena, n, sizeof *parts);
	const int64_t began_us = client_now_us();

	if (began_us < r->together_us)
		return 1;
	for (size_t i = 0; i < n; i++) {
		struct service_call *own =
			arena_copy(call->arena, call, sizeof *call);

		own->table = polls[i].table;
		listers[i] = lister_of_changes(r, own);
		if (begin_page(&listers[i], polls[i].cursor, e))
			return e->code;
		parts[i] = listers[i].sent;
		if (strcmp(parts[i].method, "GET") != 0 || parts[i].is_link)
			return 1;
	}
	const int rc = remote_send_together(r, call, parts, n, e);

	if (rc == ERR_DATA || rc == ERR_PERMISSION)
		r->together_us = began_us + TOGETHER_REST_US;
	for (size_t i = 0; rc > 0 && i < n; i++) {
		listers[i].sent = parts[i];
		listers[i].from.took_us = client_now_us() - began_us;
		take_polled(&listers[i], &polls[i]);
	}
	return rc;
}

int remote_list_deleted(void *ctx, const struct service_call *call,
			struct bytes cursor, struct service_page *out,
			struct err *e)
{
	struct http_lister x = {.call = call, .is_deleted = true};

	return list_on(ctx, &x, cursor, out, e);
}

/* -- the children of one record -------------------------------------------- */
/* A page may be read twice. places: by ID, where each record is in `all`. */
static void add_children(struct value_buf *all, struct map *places,
			 const struct service_page *page)
{
	for (size_t i = 0; i < page->n; i++) {
		const struct service_record *r = &page->records[i];
		struct bytes found;
		size_t at = all->len;

		if (map_get(places, r->id, &found)) {
			memcpy(&at, found.data, sizeof at);
			memcpy(all->data + at, r, sizeof *r);
			continue;
		}
		map_put(places, r->id,
			(struct bytes){(const uint8_t *)&at, sizeof at});
		value_buf_put(all, r, sizeof *r);
	}
}

/* A response that contains the parent shows that it was made private, before
 * the next poll of its own table does. */
static bool is_parent_private(const struct http_lister *x)
{
	const struct api *api = &x->from.remote->api;
	const struct service_table *s = &api->services[x->call->table];
	const struct api_table *parent =
		&api->tables[s->fields[s->parent_field].reference->table];
	const struct remote_source from = {.shape = &parent->shape};
	struct bytes row;

	return parent->privacy.skips &&
	       path_find(x->sent.answer, parent->shape.row, &row) &&
	       remote_holds(&from, &parent->privacy.when, row, x->call->arena);
}

int remote_list_children(void *ctx, const struct service_call *call,
			 struct service_page *out, struct err *e)
{
	struct service_call own = *call;
	struct service_page page = {0};
	struct value_buf all = {0};
	struct map *places = map_new();
	bool is_gone = false;
	int rc;

	do {
		struct http_lister x = {
			.call = &own, .is_children = true, .from.remote = ctx};
		struct err why = {0};

		rc = list_page(&x, page.cursor, &page, &why);
		is_gone = rc < 0 && x.sent.fate == CLIENT_ANSWERED &&
			  (x.sent.status == 404 || x.sent.status == 410);
		if (rc < 0 && !is_gone)
			err_copy(e, &why);
		if (rc > 0) {
			add_children(&all, places, &page);
			is_gone = is_parent_private(&x);
		}
		/* Once it has begun, it waits for the rate limit. */
		own.until_us = client_now_us() + SECOND_US;
		own.is_background = false;
	} while (rc >= 0 && !is_gone && !page.is_last && page.cursor.len);
	if (rc > 0 && all.len)
		page.records = arena_copy(call->arena, all.data, all.len);
	if (rc > 0 || is_gone)
		*out = (struct service_page){
			.records = page.records,
			.n = is_gone ? 0 : all.len / sizeof *page.records,
			.is_last = true,
			.is_gone = is_gone};
	value_buf_free(&all);
	map_free(places);
	return is_gone ? 1 : rc;
}
