#include "tests/e2e/party.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>
#include <jansson.h>

#include "tests/e2e/acts.h"

enum { URL_MAX = 400, PAGE_ROWS = 50 };

static const struct {
	const char *api, *url, *var, *probe;
	const char *title, *state, *closed; /* two fields, and a value */
} servers[PARTY__N] = {
	[PARTY_COUCHDB] = {"couchdb", "http://127.0.0.1:5984", "database",
			   "/_up", "title", "state", "closed"},
	[PARTY_GITEA] = {"gitea", "http://127.0.0.1:3000", "repo",
			 "/api/v1/version", "title", "state", "closed"},
	[PARTY_RT] = {"rt", "http://127.0.0.1:8080", "queue", "/REST/2.0/rt",
		      "Subject", "Status", "resolved"},
};

/* -- requests -------------------------------------------------------------- */
struct reply {
	long status; /* 0: none came */
	char *text;
};

/* Takes the body; the caller frees the text. */
static struct reply send_once(const struct party *p, const char *method,
			      const char *path, json_t *body)
{
	char url[2 * URL_MAX], token[URL_MAX];
	char *sent = body ? json_dumps(body, 0) : NULL;
	struct reply reply = {0};
	size_t len;
	FILE *out = open_memstream(&reply.text, &len);
	CURL *curl = curl_easy_init();
	struct curl_slist *headers =
		curl_slist_append(NULL, "Content-Type: application/json");

	(void)snprintf(url, sizeof url, "%s%s", servers[p->kind].url, path);
	(void)snprintf(token, sizeof token, "Authorization: token %s",
		       p->secret);
	if (p->kind == PARTY_COUCHDB) {
		curl_easy_setopt(curl, CURLOPT_USERNAME, "synod");
		curl_easy_setopt(curl, CURLOPT_PASSWORD, p->secret);
	} else {
		headers = curl_slist_append(headers, token);
	}
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, out);
	curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)STAGE_WAIT_MS);
	if (sent)
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, sent);
	if (curl_easy_perform(curl) == CURLE_OK)
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &reply.status);
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	assert_int_equal(fclose(out), 0);
	json_decref(body);
	free(sent);
	return reply;
}

/* Takes the body. NULL: there is no such record, or a newer one. */
__attribute__((format(printf, 4, 5))) static json_t *call(const struct party *p,
							  const char *method,
							  json_t *body,
							  const char *fmt, ...)
{
	char path[URL_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(path, sizeof path, fmt, args);
	va_end(args);
	struct reply reply = send_once(p, method, path, body);
	bool is_late = reply.status == 404 || reply.status == 409;
	if (!is_late && reply.status / 100 != 2)
		stage_fail(p->stage, "%s %s: %ld %s", method, path,
			   reply.status, reply.text);
	json_t *answer = is_late ? NULL : json_loads(reply.text, 0, NULL);
	free(reply.text);
	return answer || is_late ? answer : json_null();
}

static bool is_done(json_t *answer)
{
	bool has_answer = answer != NULL;

	json_decref(answer);
	return has_answer;
}

static const char *text_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

/* -- places ---------------------------------------------------------------- */
static void wait_server(struct party *p)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const char *api = servers[p->kind].api, *dir = getenv("SYNOD_SERVERS");
	char path[URL_MAX];

	if (!dir)
		stage_fail(p->stage, "run this by tests/e2e/api_real.sh");
	(void)snprintf(path, sizeof path, "%s/%s.secret", dir, api);
	for (;;) {
		struct reply reply =
			send_once(p, "GET", servers[p->kind].probe, NULL);

		free(reply.text);
		if (reply.status == 200 && p->secret[0])
			return;
		/* The secret is written before the server listens. */
		if (reply.status && !p->secret[0]) {
			char *secret = acts_read_file(path);
			(void)snprintf(p->secret, sizeof p->secret, "%s",
				       secret);
			free(secret);
		}
		stage_nap_until(p->stage, until_ms, "%s answers %ld", api,
				reply.status);
	}
}

void party_open(struct party *p, enum party_kind kind, struct stage *stage)
{
	static int n_places;
	char name[20];
	json_t *made;

	*p = (struct party){.kind = kind, .stage = stage};
	(void)snprintf(name, sizeof name, "place%d", ++n_places);
	(void)snprintf(p->place, sizeof p->place, "%s%s",
		       kind == PARTY_GITEA ? "synod/" : "", name);
	wait_server(p);
	if (kind == PARTY_COUCHDB)
		made = call(p, "PUT", NULL, "/%s", name);
	else if (kind == PARTY_GITEA)
		made = call(p, "POST", json_pack("{ss}", "name", name),
			    "/api/v1/user/repos");
	else
		made = call(p, "POST", json_pack("{ss}", "Name", name),
			    "/REST/2.0/queue");
	assert_true(is_done(made));
}

void party_open_sql(struct party *p, const struct side *side, const char *key,
		    struct stage *stage)
{
	*p = (struct party){.kind = PARTY_SQL,
			    .stage = stage,
			    .link = link_dial(side),
			    .key = key};
	link_mustf(p->link,
		   "CREATE TABLE item (%s %s NOT NULL PRIMARY KEY, title text, "
		   "state text, body text)",
		   key, strcmp(key, "synod_key") == 0 ? "uuid" : "text");
	link_want_whole_rows(side, "item");
}

void party_close(struct party *p)
{
	side_hang_up(p->link);
	*p = (struct party){0};
}

void party_describe(const struct party *p, char *out, size_t cap)
{
	(void)snprintf(out, cap,
		       "type: http, api: %s, url: '%s', vars: { %s: %s }",
		       servers[p->kind].api, servers[p->kind].url,
		       servers[p->kind].var, p->place);
}

void party_add_hook(struct party *p, const char *url, const char *secret)
{
	json_t *hook =
		json_pack("{ss sb s[s] s{ss ss ss}}", "type", "gitea", "active",
			  1, "events", "issues", "config", "url", url,
			  "content_type", "json", "secret", secret);

	assert_true(is_done(
		call(p, "POST", hook, "/api/v1/repos/%s/hooks", p->place)));
}

/* -- reading --------------------------------------------------------------- */
static struct party_record *list_rows(struct party *p, size_t *n)
{
	struct side_rows rows = {0};
	char sql[URL_MAX];
	struct err e = {0};

	(void)snprintf(sql, sizeof sql, "SELECT %s, title, state FROM item",
		       p->key);
	if (side_query(p->link, sql, &rows, &e))
		stage_fail(p->stage, "%s", e.text);
	struct party_record *list = calloc(rows.n + 1, sizeof *list);
	for (*n = 0; list && *n < rows.n; ++*n) {
		struct party_record *r = &list[*n];
		char *rest = rows.rows[*n];

		(void)snprintf(r->id, sizeof r->id, "%s", strsep(&rest, "|"));
		(void)snprintf(r->title, sizeof r->title, "%s",
			       strsep(&rest, "|"));
		r->is_closed = rest && strcmp(rest, "closed") == 0;
	}
	side_rows_free(&rows);
	return list;
}

/* Adds to all. False: it was the last one. */
static bool read_page(struct party *p, int page, json_t *all)
{
	size_t n_before = json_array_size(all);
	json_t *answer;

	if (p->kind == PARTY_COUCHDB) {
		answer =
			call(p, "POST",
			     json_pack("{s{} si}", "selector", "limit", 100000),
			     "/%s/_find", p->place);
		json_array_extend(all, json_object_get(answer, "docs"));
	} else if (p->kind == PARTY_GITEA) {
		answer = call(
			p, "GET", NULL,
			"/api/v1/repos/%s/issues?state=all&limit=%d&page=%d",
			p->place, PAGE_ROWS, page);
		json_array_extend(all, answer);
	} else {
		answer = call(p, "GET", NULL,
			      "/REST/2.0/tickets?query=Queue%%3D'%s'&orderby=id"
			      "&fields=Subject,Status&per_page=%d&page=%d",
			      p->place, PAGE_ROWS, page);
		json_array_extend(all, json_object_get(answer, "items"));
	}
	json_decref(answer);
	return p->kind != PARTY_COUCHDB &&
	       json_array_size(all) == n_before + PAGE_ROWS;
}

static struct party_record *list_records(struct party *p, size_t *n)
{
	json_t *all = json_array();

	for (int page = 1; read_page(p, page, all);)
		page++;
	struct party_record *list =
		calloc(json_array_size(all) + 1, sizeof *list);
	for (*n = 0; list && *n < json_array_size(all); ++*n) {
		const json_t *item = json_array_get(all, *n);
		const json_t *id =
			json_object_get(item, p->kind == PARTY_GITEA ? "number"
					      : p->kind == PARTY_RT  ? "id"
								     : "_id");
		struct party_record *r = &list[*n];

		if (json_is_string(id))
			(void)snprintf(r->id, sizeof r->id, "%s",
				       json_string_value(id));
		else
			(void)snprintf(r->id, sizeof r->id, "%lld",
				       json_integer_value(id));
		(void)snprintf(r->title, sizeof r->title, "%s",
			       text_of(item, servers[p->kind].title));
		r->is_closed = strcmp(text_of(item, servers[p->kind].state),
				      servers[p->kind].closed) == 0;
	}
	json_decref(all);
	return list;
}

static int by_title(const void *a, const void *b)
{
	return strcmp(((const struct party_record *)a)->title,
		      ((const struct party_record *)b)->title);
}

struct party_record *party_list(struct party *p, size_t *n)
{
	struct party_record *list =
		p->kind == PARTY_SQL ? list_rows(p, n) : list_records(p, n);

	if (!list)
		stage_fail(p->stage, "out of memory");
	qsort(list, *n, sizeof *list, by_title);
	return list;
}

int64_t party_count_changes(struct party *p)
{
	json_t *answer = call(p, "POST",
			      json_pack("[{ss ss}]", "field", "ObjectType",
					"value", "RT::Ticket"),
			      "/REST/2.0/transactions?per_page=1");
	int64_t n = json_integer_value(json_object_get(answer, "total"));

	json_decref(answer);
	assert_true(n > 0);
	return n;
}

/* -- writing --------------------------------------------------------------- */
static json_t *fields_of(const struct party *p, const struct party_record *r)
{
	return json_pack("{ss ss}", servers[p->kind].title, r->title,
			 servers[p->kind].state,
			 r->is_closed ? servers[p->kind].closed : "open");
}

void party_create(struct party *p, const struct party_record *r)
{
	if (p->kind == PARTY_SQL) {
		link_mustf(p->link,
			   "INSERT INTO item VALUES ('%s', '%s', '%s', 'text')",
			   r->id, r->title, r->is_closed ? "closed" : "open");
		return;
	}
	json_t *body = fields_of(p, r), *made;
	if (p->kind == PARTY_COUCHDB) {
		made = call(p, "PUT", body, "/%s/%s", p->place, r->id);
	} else if (p->kind == PARTY_GITEA) {
		json_object_set_new(body, "body", json_string("text"));
		made = call(p, "POST", body, "/api/v1/repos/%s/issues",
			    p->place);
	} else {
		json_object_set_new(body, "Queue", json_string(p->place));
		made = call(p, "POST", body, "/REST/2.0/ticket");
	}
	assert_true(is_done(made));
}

/* Takes the fields. */
static bool change_document(struct party *p, const char *id, json_t *fields)
{
	json_t *document = call(p, "GET", NULL, "/%s/%s", p->place, id);

	json_object_update(document, fields);
	json_decref(fields);
	return document &&
	       is_done(call(p, "PUT", document, "/%s/%s", p->place, id));
}

bool party_edit(struct party *p, const struct party_record *r)
{
	if (p->kind == PARTY_COUCHDB)
		return change_document(p, r->id, fields_of(p, r));
	if (p->kind == PARTY_GITEA)
		return is_done(call(p, "PATCH", fields_of(p, r),
				    "/api/v1/repos/%s/issues/%s", p->place,
				    r->id));
	if (p->kind == PARTY_RT)
		return is_done(call(p, "PUT", fields_of(p, r),
				    "/REST/2.0/ticket/%s", r->id));
	link_mustf(p->link,
		   "UPDATE item SET title = '%s', state = '%s' WHERE %s = '%s'",
		   r->title, r->is_closed ? "closed" : "open", p->key, r->id);
	return true;
}

bool party_delete(struct party *p, const char *id)
{
	if (p->kind == PARTY_COUCHDB)
		return change_document(p, id, json_pack("{sb}", "_deleted", 1));
	if (p->kind == PARTY_GITEA)
		return is_done(call(p, "DELETE", NULL,
				    "/api/v1/repos/%s/issues/%s", p->place,
				    id));
	if (p->kind == PARTY_RT)
		return is_done(
			call(p, "DELETE", NULL, "/REST/2.0/ticket/%s", id));
	link_mustf(p->link, "DELETE FROM item WHERE %s = '%s'", p->key, id);
	return true;
}
