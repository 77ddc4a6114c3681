#include "connectors/http/webhook_receive.h"

#include <stdlib.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/http/path.h"
#include "connectors/http/signature.h"
#include "proto/limits.h"

#include <openssl/crypto.h>

enum {
	HOOK_ARENA_BYTES = 16384,
	HOOK_PIECES = 32, /* of what is signed */
	/* Two secrets, each of which may be meant in two ways. */
	HOOK_SIGNATURES = 4,
};
/* As seconds this is in the year 5138, as milliseconds in 1973. */
#define HOOK_MS_FROM INT64_C(100000000000)

struct hook {
	struct arena arena; /* of api */
	struct api api;
	const struct connector_secrets *secrets;
};

struct pieces {
	struct bytes list[HOOK_PIECES];
	size_t n;
};

struct signatures {
	struct signature list[HOOK_SIGNATURES];
	size_t n;
};

/* Empty where there is none. */
static struct bytes header_of(const struct hook_request *r, const char *name)
{
	const char *value = name ? r->header(r->ctx, name) : NULL;

	return bytes_of_text(value ? value : "");
}

static struct bytes event_header(const struct api_webhook *w,
				 const struct hook_request *r)
{
	return header_of(r, w->event && w->event[0] != '/' ? w->event : NULL);
}

/* -- what is signed -------------------------------------------------------- */
static bool take_word(const char **at, const char *word)
{
	if (strncmp(*at, word, strlen(word)) != 0)
		return false;
	*at += strlen(word);
	return true;
}

/* Moves on by one name, or up to the next. Adds at most three pieces. */
static void add_piece(const struct api_webhook *w, const struct hook_request *r,
		      const char **at, struct pieces *p)
{
	struct bytes piece;

	if (take_word(at, "{body}")) {
		piece = r->body;
	} else if (take_word(at, "{time}")) {
		piece = header_of(r, w->time);
	} else if (take_word(at, "{event}")) {
		piece = event_header(w, r);
	} else if (take_word(at, "{method}")) {
		piece = bytes_of_text(r->method);
	} else if (take_word(at, "{url}")) {
		if (!w->url) {
			p->list[p->n++] = bytes_of_text("https://");
			p->list[p->n++] = header_of(r, "Host");
		}
		piece = bytes_of_text(w->url ? w->url : r->path);
	} else {
		piece = (struct bytes){(const uint8_t *)*at,
				       1 + strcspn(*at + 1, "{")};
		*at += piece.len;
	}
	p->list[p->n++] = piece;
}

/* Some senders give out a secret that begins with "whsec_" and sign with that
 * text, others with the key that it spells. */
static int sign_with(const struct connector_secrets *secrets,
		     const char *reference, const struct pieces *p,
		     struct signatures *out, struct err *e)
{
	char text[LIMIT_SECRET_BYTES + 1] = "";
	int rc = secrets->get(secrets->ctx, reference, text, sizeof text, e);
	const struct bytes secret = bytes_of_text(rc ? "" : text);

	if (!rc && !secret.len)
		rc = err_set(
			e, ERR_INVALID,
			"the webhook secret is empty; "
			"set the secret that the table's `webhook` names: synodctl secret set NAME");
	if (!rc)
		out->list[out->n++] = signature_make(secret, p->list, p->n);
	if (!rc && strncmp(text, "whsec_", 6) == 0 &&
	    !signature_with_secret(secret, p->list, p->n, &out->list[out->n],
				   NULL))
		out->n++;
	OPENSSL_cleanse(text, sizeof text);
	return rc;
}

/* -- the header ------------------------------------------------------------ */
static bool is_gap(char c)
{
	return c == ' ' || c == ',';
}

/* Does a signature in this form begin there? */
static bool read_form(const char *form, const char *at, struct signature *out)
{
	bool has_one = false;

	while (*form) {
		bool is_hex = take_word(&form, "{hex}");
		if (!is_hex && !take_word(&form, "{base64}")) {
			if (*at++ != *form++)
				return false;
			continue;
		}
		size_t len = is_hex ? SIGNATURE_HEX_LEN : SIGNATURE_BASE64_LEN;
		struct bytes text = {(const uint8_t *)at, strnlen(at, len)};
		has_one = is_hex ? signature_read_hex(text, out)
				 : signature_read_base64(text, out);
		if (!has_one)
			return false;
		at += text.len;
	}
	return has_one && (!*at || is_gap(*at));
}

/* -1: the header has none in this form; else whether one of them fits. */
static int find_fit(const char *form, const char *header,
		    const struct signatures *ours)
{
	int fit = -1;

	for (const char *at = header; *at; at++) {
		struct signature theirs = {{0}};
		if ((at > header && !is_gap(at[-1])) ||
		    !read_form(form, at, &theirs))
			continue;
		fit = fit > 0;
		for (size_t i = 0; i < ours->n; i++)
			fit |= signature_equal(&ours->list[i], &theirs);
	}
	return fit;
}

static int check_time(const struct api_webhook *w, const struct hook_request *r,
		      struct err *e)
{
	const struct bytes text = header_of(r, w->time);
	int64_t n = 0, us = 0;

	if (!text_read_i64(text, &n) && n >= 0 && n < HOOK_MS_FROM * 1000)
		us = n * (n < HOOK_MS_FROM ? 1000000 : 1000);
	else if (text_read_timestamp(text, &us))
		return err_set(e, ERR_TIMEOUT,
			       "header %s does not contain a timestamp; "
			       "check `time` of the webhook",
			       w->time);
	if (us >= r->wall_us - w->age_us && us <= r->wall_us + w->age_us)
		return 0;
	return err_set(
		e, ERR_TIMEOUT,
		"the event's timestamp is further in the %s than `age` allows; "
		"check the clocks of the sender and the nodes",
		us < r->wall_us ? "past" : "future");
}

int hook_verify(const struct api_webhook *w,
		const struct connector_secrets *secrets,
		const struct hook_request *request, struct err *e)
{
	const char *header = request->header(request->ctx, w->header);
	const char *form = w->form ? w->form : "{hex}";
	struct pieces pieces = {0};
	struct signatures ours = {0};
	struct err lack = {0};

	if (!header)
		return err_set(e, ERR_IDENTITY,
			       "the request lacks header %s; "
			       "configure the secret on the sender",
			       w->header);
	for (const char *at = w->sign ? w->sign : "{body}"; *at;) {
		if (pieces.n + 3 > HOOK_PIECES)
			return err_set(
				e, ERR_INVALID,
				"`sign` of the webhook has too many parts; shorten it");
		add_piece(w, request, &at, &pieces);
	}
	for (size_t i = 0; i < 2 && w->secrets[i]; i++)
		sign_with(secrets, w->secrets[i], &pieces, &ours, &lack);
	int fit = find_fit(form, header, &ours);
	if (fit > 0)
		return w->time ? check_time(w, request, e) : 0;
	if (fit < 0)
		return err_set(
			e, ERR_IDENTITY,
			"header %s does not have the format '%s'; "
			"compare the webhook's settings with the sender's",
			w->header, form);
	/* The one that is missing might have fitted: let it come again. */
	if (lack.code)
		return err_set(e, ERR_INVALID, "%s", lack.text);
	return err_set(e, ERR_IDENTITY,
		       "the signature does not match; compare the secret, "
		       "`sign` and `url` with the sender's settings");
}

/* -- events ---------------------------------------------------------------- */
struct reading {
	const struct api_table *table;
	struct arena *arena;
	struct bytes event; /* of the header */
	struct hook_news news;
};

/* A payload may also be a record as an answer has it, below `row`. */
static bool find_id(const struct reading *r, struct bytes row, struct bytes *id)
{
	const struct api_table *t = r->table;
	const char *path = t->webhook.id ? t->webhook.id : t->shape.id;
	struct bytes inner;

	if (t->webhook.takes_payload && t->shape.row &&
	    path_find(row, t->shape.row, &inner)) {
		row = inner;
		path = t->shape.id;
	}
	return path_text(row, path, r->arena, id) && id->len;
}

/* One header may stand for several rows, and each of them has to count. */
static struct bytes event_id(const struct reading *r, struct bytes row)
{
	const char *where = r->table->webhook.event;
	struct value_buf buf = {0};
	struct bytes id;

	if (where && where[0] == '/')
		return path_text(row, where + 1, r->arena, &id)
			       ? id
			       : (struct bytes){0};
	if (!r->event.len)
		return (struct bytes){0};
	value_buf_varint(&buf, r->news.n + r->news.n_passed);
	value_buf_put(&buf, r->event.data, r->event.len);
	return value_buf_end(&buf, r->arena);
}

static int add_row(struct reading *r, struct bytes row, struct err *e)
{
	const bool is_payload = r->news.is_payload;
	struct bytes id = {0};
	bool has_id = find_id(r, row, &id);

	if (is_payload && row.data[0] != '{')
		return err_set(
			e, ERR_DATA,
			"an event is not a JSON object; check `rows` of the webhook");
	if (is_payload && has_id && id.len > SERVICE_ID_MAX)
		return err_set(
			e, ERR_DATA,
			"an ID in the webhook event is longer than %d bytes; "
			"correct `id` of the webhook, and have the event sent again",
			SERVICE_ID_MAX);
	if (!has_id || id.len > SERVICE_ID_MAX) {
		r->news.n_passed++;
		return 0;
	}
	struct hook_event event = {event_id(r, row), is_payload ? row : id};
	r->news.events[r->news.n++] = event;
	return 0;
}

static int add_rows(struct reading *r, struct bytes rows, struct err *e)
{
	size_t n = 0;
	int rc = 0;

	if (rows.data[0] != '[') {
		r->news.events =
			arena_zero(r->arena, 1, sizeof *r->news.events);
		return add_row(r, rows, e);
	}
	for (struct json_walk w = json_walk(rows); json_walk_next(&w);)
		n++;
	if (n > LIMIT_HOOK_EVENTS)
		return err_set(e, ERR_LIMIT,
			       "the request has more than %d events; "
			       "configure the sender to send smaller batches",
			       LIMIT_HOOK_EVENTS);
	r->news.events = arena_zero(r->arena, n, sizeof *r->news.events);
	for (struct json_walk w = json_walk(rows); !rc && json_walk_next(&w);)
		rc = add_row(r, w.value, e);
	return rc;
}

int hook_read(const struct api_table *t, const struct hook_request *request,
	      struct arena *arena, struct hook_news *out, struct err *e)
{
	const struct api_webhook *w = &t->webhook;
	struct reading r = {.table = t,
			    .arena = arena,
			    .event = event_header(w, request),
			    .news.is_payload = w->takes_payload};
	struct bytes json = {0}, rows = {0};
	bool is_json = request->body.len && text_is_utf8(request->body) &&
		       json_walk_whole(request->body, &json);
	int rc = 0;

	if (r.event.len > LIMIT_HOOK_EVENT_BYTES)
		return err_set(e, ERR_DATA,
			       "header %s is longer than %d bytes; "
			       "check `event` of the webhook",
			       w->event, LIMIT_HOOK_EVENT_BYTES);
	/* A hint may be lost, and pings come in all forms. */
	if (!is_json && request->body.len && w->takes_payload)
		return err_set(e, ERR_DATA,
			       "the body is not valid UTF-8 JSON; "
			       "configure the sender to send application/json");
	if (is_json && path_find(json, w->rows, &rows))
		rc = add_rows(&r, rows, e);
	else
		r.news.n_passed = 1;
	if (!rc)
		*out = r.news;
	return rc;
}

/* -- the connector interface ----------------------------------------------- */
int hook_open(const struct connector_target *t, void **out, struct err *e)
{
	struct hook *h = mem_zero(1, sizeof *h);

	arena_init(&h->arena, HOOK_ARENA_BYTES);
	h->secrets = t->secrets;
	int rc = api_read(t->connection, &h->arena, &h->api, e);
	if (rc)
		hook_close(h);
	else
		*out = h;
	return rc;
}

const char *hook_table(void *hook, size_t i)
{
	const struct api *api = &((struct hook *)hook)->api;

	for (size_t k = 0; k < api->n_tables; k++)
		if (api->tables[k].webhook.header && i-- == 0)
			return api->services[k].name;
	return NULL;
}

int hook_judge(void *hook, const struct hook_request *request,
	       struct arena *arena, struct hook_news *out, struct err *e)
{
	const struct hook *h = hook;
	size_t i = api_find(&h->api, request->table);

	if (i == h->api.n_tables || !h->api.tables[i].webhook.header)
		return err_set(
			e, ERR_NOTFOUND,
			"the connection has no such table with a `webhook`; "
			"check the URL that the sender uses");
	const struct api_table *t = &h->api.tables[i];
	int rc = hook_verify(&t->webhook, h->secrets, request, e);
	return rc ? rc : hook_read(t, request, arena, out, e);
}

void hook_close(void *hook)
{
	struct hook *h = hook;

	arena_free(&h->arena);
	free(h);
}
