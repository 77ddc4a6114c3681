#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "node/secrets/vault.h"

enum {
	RESPONSE_BYTES_MAX = 1 << 20,
	URL_BYTES = SECRET_STORE_TEXT_MAX + 3 * HCV_PATH_BYTES + 8
};

/* NOLINTNEXTLINE(misc-no-recursion): as deep as jansson's parser allows. */
static void wipe_strings(json_t *json)
{
	if (json_is_string(json))
		explicit_bzero((void *)(uintptr_t)json_string_value(json),
			       json_string_length(json));
	for (void *i = json_object_iter(json); i;
	     i = json_object_iter_next(json, i))
		wipe_strings(json_object_iter_value(i));
}

void hcv_json_wipe(json_t *json)
{
	wipe_strings(json);
	json_decref(json);
}

void hcv_response_clear(struct hcv_response *r)
{
	hcv_json_wipe(r->body);
	*r = (struct hcv_response){0};
}

/* -- the request ----------------------------------------------------------- */
static void put_url(const struct hcv *v, const char *path, char url[URL_BYTES])
{
	(void)snprintf(url, URL_BYTES, "%s/v1/", v->cfg.address);
	for (; *path; path++) {
		const uint8_t c = (uint8_t)*path;
		const bool is_plain =
			c < 0x80 && (isalnum(c) || strchr("-._~/", c));

		phrase_add(url, URL_BYTES, is_plain ? "%c" : "%%%02X", c);
	}
}

/* Most details contain a duration, and would make each attempt look like a new
 * problem. r is NULL if the request did not start. */
static int report_transfer(const struct hcv *v, const struct transfer_result *r,
			   const struct err *why)
{
	struct err *e = &v->call->e;

	if (!r)
		return err_set(e, ERR_NETWORK, "Vault at %s: %.280s",
			       v->cfg.address, why->text);
	if (r->end == TRANSFER_TLS_SERVER)
		return err_set(
			e, ERR_NETWORK,
			"the certificate of Vault at %s could not be verified (%.160s); "
			"set vault.ca to its CA, and use a host name that it contains",
			v->cfg.address, r->detail);
	if (r->end == TRANSFER_TIMED_OUT)
		return err_set(e, ERR_NETWORK,
			       "Vault at %s did not respond within %g s; "
			       "check the server and the network",
			       v->cfg.address,
			       (double)v->cfg.timeout_ms / 1000);
	return err_set(e, ERR_NETWORK,
		       "Vault at %s is unreachable (%s); "
		       "check the server and vault.address",
		       v->cfg.address,
		       r->end == TRANSFER_REJECTED
			       ? "the response exceeds 1 MiB"
			       : r->summary);
}

struct vault_exchange {
	struct httpclient *http;
	const char *body; /* NULL: a GET */
	struct httpclient_response response;
};

static int send_to(const struct hcv *v, const char *url,
		   struct vault_exchange *x)
{
	const int64_t left_ms = (v->until_us - thread_now_us()) / 1000;
	/* Vault Agent and Vault Proxy can be set to require the first one. */
	const struct httpclient_header headers[] = {
		{"X-Vault-Request", "true"},
		{"X-Vault-Namespace", v->cfg.namespace ? v->cfg.namespace : ""},
		{"X-Vault-Token", v->token},
		{"Content-Type", x->body ? "application/json" : ""},
		{0}};
	const struct httpclient_request r = {
		.method = x->body ? "POST" : "GET",
		.url = url,
		.headers = headers,
		.body = bytes_of_text(x->body ? x->body : ""),
		.timeout_ms = left_ms > 1 ? left_ms : 1,
		.silence_ms = v->cfg.timeout_ms,
		.response_bytes_max = RESPONSE_BYTES_MAX,
		.is_response_secret = true};
	struct err why = {0};

	return httpclient_send(x->http, &r, &x->response, &why)
		       ? report_transfer(v, httpclient_result(x->http), &why)
		       : 0;
}

static bool is_configured(const struct hcv *v, const struct http_url *to,
			  struct arena *arena)
{
	const struct node_texts *others = &v->cfg.redirects;
	struct http_url known;

	for (size_t i = 0; i <= others->n; i++)
		if (http_url_read(NULL,
				  i ? others->list[i - 1] : v->cfg.address,
				  arena, &known) &&
		    http_url_is_same_origin(to, &known))
			return true;
	return false;
}

/* A standby that does not forward requests redirects to the active server. */
static int follow_redirect(const struct hcv *v, const char *from,
			   struct vault_exchange *x)
{
	const char *location = httpclient_response_header(x->http, "Location");
	struct http_url to;
	struct arena arena;
	int rc = 0;

	arena_init(&arena, 1024);
	if (location[0] && http_url_read(from, location, &arena, &to))
		rc = is_configured(v, &to, &arena)
			     ? send_to(v, to.text, x)
			     : err_set(&v->call->e, ERR_NETWORK,
				       "Vault at %s redirects to %s://%.100s:%u, which is not configured; "
				       "if that is one of its servers, add it to vault.redirects",
				       v->cfg.address,
				       to.place.is_plain ? "http" : "https",
				       to.place.host, to.place.port);
	arena_free(&arena);
	return rc;
}

/* -- the response ---------------------------------------------------------- */
static bool quotes_credential(const struct hcv *v, const char *text,
			      const json_t *sent)
{
	const char *const credentials[] = {
		v->token, json_string_value(json_object_get(sent, "jwt")),
		json_string_value(json_object_get(sent, "secret_id"))};

	for (size_t i = 0; i < sizeof credentials / sizeof *credentials; i++)
		if (credentials[i] && credentials[i][0] &&
		    strstr(text, credentials[i]))
			return true;
	return false;
}

/* The first error, on one line. A list of several is "2 errors occurred:", and
 * a line that starts with "* " for each. */
static void describe_error(const struct hcv *v, const json_t *sent,
			   struct hcv_response *r)
{
	const char *text = json_string_value(
		json_array_get(json_object_get(r->body, "errors"), 0));

	if (!text || quotes_credential(v, text, sent))
		text = "";
	if (strstr(text, "\t* "))
		text = strstr(text, "\t* ") + 3;
	phrase_add(r->error, sizeof r->error, "%ld%s%.*s", r->status,
		   text[0] ? " " : "", (int)strcspn(text, "\n"), text);
	for (char *c = r->error; *c; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
}

static int judge_response(const struct hcv *v, const struct hcv_response *r)
{
	struct err *e = &v->call->e;

	if (r->status == 503 && strstr(r->error, "sealed"))
		return err_set(e, ERR_NETWORK,
			       "Vault at %s is sealed; unseal it",
			       v->cfg.address);
	if (r->status / 100 == 3 || r->status == 412 || r->status == 429 ||
	    r->status > 500)
		return err_set(
			e, ERR_NETWORK,
			"Vault at %s is unavailable (%s); check the server",
			v->cfg.address, r->error);
	if (!json_is_object(r->body))
		return err_set(
			e, ERR_NETWORK,
			"%s responded with status %ld, but not like Vault; "
			"check the scheme, host and port of vault.address",
			v->cfg.address, r->status);
	return 0;
}

int hcv_request(struct hcv *v, const char *path, const json_t *body,
		struct hcv_response *out)
{
	const struct httpclient_config config = {.node = &v->node,
						 .ca = v->cfg.ca,
						 .url_option = "vault.address",
						 .ca_option = "vault.ca",
						 .is_trusted = true,
						 .is_stopping =
							 v->call->is_stopping};
	char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
	struct vault_exchange x = {.http = httpclient_new(&config),
				   .body = text};
	char url[URL_BYTES];

	*out = (struct hcv_response){0};
	put_url(v, path, url);
	int rc = send_to(v, url, &x);

	if (!rc && x.response.status / 100 == 3)
		rc = follow_redirect(v, url, &x);
	if (!rc) {
		out->status = x.response.status;
		out->body =
			json_loadb((const char *)x.response.body.data,
				   x.response.body.len, JSON_ALLOW_NUL, NULL);
		describe_error(v, body, out);
	}
	httpclient_free(x.http);
	if (text)
		explicit_bzero(text, strlen(text));
	free(text);
	return rc ? rc : judge_response(v, out);
}
