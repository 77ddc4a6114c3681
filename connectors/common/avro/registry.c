#include "connectors/common/avro/registry.h"

#include <limits.h>
#include <stdlib.h>

#include "connectors/common/avro/json.h"
#include "connectors/common/event/put.h"
#include "connectors/common/event/style.h"
#include "connectors/common/httpclient/httpclient.h"
#include "connectors/common/value/text.h"

#define MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

enum { URLS_MAX = STYLE_ITEMS_MAX, ARENA_BYTES = 4096, REASON_BYTES = 240 };
/* The API's error codes start with the HTTP status. */
enum { CODE_NOT_FOUND = 40400, CODE_READ_ONLY = 42205 };

struct registry {
	const struct option_source *options;
	struct httpclient *client;
	struct arena arena;
	const char *urls[URLS_MAX];
	size_t n_urls, current;
	struct value_buf url, path, body; /* of the request at hand */
};

struct response {
	int status;
	int64_t code;      /* error_code, or 0 */
	struct bytes json; /* empty if the body is not JSON */
};

/* -- options --------------------------------------------------------------- */
static int read_urls(struct registry *r, const char *list, struct err *e)
{
	struct style_item items[URLS_MAX];
	struct httpclient_url url;
	const int n = style_items(list, ',', &r->arena, items, NULL);

	for (int i = 0; i < n; i++) {
		const char *text = items[i].front;
		size_t len = strlen(text);

		if (!httpclient_parse_url(text, &url) || strchr(text, '?'))
			break;
		while (text[len - 1] == '/')
			len--;
		r->urls[r->n_urls++] = arena_text(&r->arena, text, len);
	}
	if (n > 0 && r->n_urls == (size_t)n)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"option registry must list 1 to %d URLs such as https://registry:8081, "
		"without credentials or a query; "
		"use registry_user and registry_password for credentials",
		URLS_MAX);
}

static bool is_avro(const struct option_source *options, const char *name)
{
	const char *encoding = option_find(options, name);

	return encoding && strcmp(encoding, "avro") == 0;
}

static int check_options(const struct option_source *o, struct err *e)
{
	const bool has_avro =
		is_avro(o, "encoding") || is_avro(o, "key_encoding");
	const bool has_user = option_find(o, "registry_user");

	if (has_avro && !option_find(o, "registry"))
		return err_set(
			e, ERR_INVALID,
			"Avro requires a schema registry; set registry to its URL");
	if (!has_avro && option_find(o, "registry"))
		return err_set(e, ERR_INVALID,
			       "option registry is only used for Avro; "
			       "set encoding: avro, or remove it");
	if (has_user != (option_find(o, "registry_password") != NULL) ||
	    (has_user && option_find(o, "registry_token")))
		return err_set(
			e, ERR_INVALID,
			"the registry's credentials are incomplete or ambiguous; "
			"set either registry_user and registry_password, or registry_token");
	return 0;
}

int registry_open(const struct option_source *options, struct registry **out,
		  struct err *e)
{
	const char *list = option_find(options, "registry");
	char ca[PATH_MAX], cert[PATH_MAX];

	if (check_options(options, e) ||
	    option_path(ca, sizeof ca, options, "registry_ca", e) ||
	    option_path(cert, sizeof cert, options, "registry_cert", e))
		return ERR_INVALID;
	if (!list) {
		*out = NULL;
		return 0;
	}
	struct registry *r = mem_zero(1, sizeof *r);

	r->options = options;
	arena_init(&r->arena, ARENA_BYTES);
	if (read_urls(r, list, e)) {
		registry_close(r);
		return ERR_INVALID;
	}
	r->client = httpclient_new(
		&(struct httpclient_config){.node = options->target->node,
					    .ca = ca,
					    .cert = cert,
					    .key = cert,
					    .url_option = "`registry`",
					    .ca_option = "`registry_ca`"});
	*out = r;
	return 0;
}

void registry_close(struct registry *r)
{
	if (!r)
		return;
	httpclient_free(r->client);
	arena_free(&r->arena);
	value_buf_free(&r->url);
	value_buf_free(&r->path);
	value_buf_free(&r->body);
	free(r);
}

void registry_interrupt(struct registry *r)
{
	if (r)
		httpclient_interrupt(r->client);
}

/* -- requests -------------------------------------------------------------- */
/* The registry's explanation, shortened and in printable ASCII. */
static const char *read_reason(const struct response *response,
			       char out[REASON_BYTES])
{
	const struct bytes list = json_member(response->json, "messages");
	struct value_buf b = {0};
	size_t len = 0;

	if (json_is_array(list))
		for (struct json_walk w = json_walk(list); json_walk_next(&w);
		     put_char(&b, ' '))
			json_unquote(w.value, &b);
	else if (!json_unquote(json_member(response->json, "message"), &b))
		json_unquote(json_member(response->json, "reason"), &b);
	put_char(&b, 0);
	/* A long preamble can precede the part that names the field. */
	const char *at = (const char *)b.data;
	static const char *const preambles[] = {"description:", "Causes: "};

	for (size_t i = 0; i < sizeof preambles / sizeof preambles[0]; i++)
		if (strstr(at, preambles[i]))
			at = strstr(at, preambles[i]) + strlen(preambles[i]);
	for (; *at && len < REASON_BYTES - 1; at++)
		out[len++] = (char)(*at >= ' ' && *at <= '~' ? *at : ' ');
	out[len] = 0;
	value_buf_free(&b);
	return len ? out : "no reason given";
}

static int fail_response(const struct registry *r,
			 const struct response *response, struct err *e)
{
	const char *url = r->urls[r->current];
	const int status = response->status;
	char reason[REASON_BYTES];

	if (status == 401)
		return err_set(
			e, ERR_PERMISSION,
			"schema registry %.150s did not accept the credentials (HTTP 401); "
			"check registry_user and registry_password, or registry_token",
			url);
	if (status == 403 || response->code == CODE_READ_ONLY)
		return err_set(
			e, ERR_PERMISSION,
			"schema registry %.150s does not permit the request (HTTP %d): %s; "
			"check the user's permissions and the registry's mode",
			url, status, read_reason(response, reason));
	if (status >= 500 || status == 408 || status == 429)
		return err_set(
			e, ERR_NETWORK,
			"schema registry %.150s is unavailable (HTTP %d): %s",
			url, status, read_reason(response, reason));
	if (status >= 300 && status < 400)
		return err_set(
			e, ERR_INVALID,
			"schema registry %.150s redirects (HTTP %d), which Synod does not follow; "
			"set registry to the final URL",
			url, status);
	return err_set(
		e, ERR_INVALID,
		"%.150s did not respond like a schema registry (HTTP %d); "
		"check option registry, which for Apicurio ends in /apis/ccompat/v7",
		url, status);
}

/* Secrets are read for each request, because they can be rotated. */
static int send_once(struct registry *r, struct response *out, struct err *e)
{
	static const struct httpclient_header headers[] = {
		{"Content-Type", MEDIA_TYPE},
		{"Accept", MEDIA_TYPE ", application/json"},
		{NULL, NULL}};
	struct httpclient_response response = {0};
	char *password = NULL, *token = NULL;
	int rc = option_secret(r->options, "registry_password", &password, e);

	rc = rc ? rc : option_secret(r->options, "registry_token", &token, e);
	r->url.len = 0;
	put_raw(&r->url, r->urls[r->current]);
	put_bytes(&r->url, value_buf_view(&r->path));
	put_char(&r->url, 0);
	const struct httpclient_request request = {
		.method = r->body.len ? "POST" : "GET",
		.url = (const char *)r->url.data,
		.headers = headers + !r->body.len,
		.body = value_buf_view(&r->body),
		.user = option_find(r->options, "registry_user"),
		.password = password,
		.bearer = token,
		.timeout_ms = CONNECTOR_CALL_MS};

	rc = rc ? rc : httpclient_send(r->client, &request, &response, e);
	option_wipe(password);
	option_wipe(token);
	/* To callers, ERR_NOTFOUND is about a schema and not a secret. */
	if (rc) {
		err_wrap(e, "schema registry");
		return rc == ERR_NOTFOUND
			       ? err_reword(e, ERR_PERMISSION, "%s", e->text)
			       : rc;
	}
	*out = (struct response){.status = response.status};
	json_walk_whole(response.body, &out->json);
	text_read_i64(json_member(out->json, "error_code"), &out->code);
	return out->status >= 500 || out->status == 408 || out->status == 429
		       ? fail_response(r, out, e)
		       : 0;
}

/* All requests can be repeated. */
static int send_request(struct registry *r, struct response *out, struct err *e)
{
	struct err why = {0};
	int rc = send_once(r, out, &why);

	for (size_t i = 1;
	     i < r->n_urls && (rc == ERR_NETWORK || rc == ERR_TLS); i++) {
		r->current = (r->current + 1) % r->n_urls;
		rc = send_once(r, out, &why);
	}
	return rc ? err_copy(e, &why) : 0;
}

static void begin_request(struct registry *r, const char *path,
			  const char *subject)
{
	r->path.len = r->body.len = 0;
	put_raw(&r->path, path);
	if (subject)
		httpclient_put_encoded(&r->path, subject);
}

static void put_body(struct value_buf *b, const struct registry_entry *entry)
{
	put_raw(b, "{\"schema\":");
	put_string(b, entry->schema);
	put_char(b, '}');
}

/* The API's own "not found", as opposed to that for a wrong URL. */
static bool is_missing(const struct response *response)
{
	return response->status == 404 && response->code > CODE_NOT_FOUND;
}

/* The subject goes between the two parts of the path. */
static int post_schema(struct registry *r, const char *const path[2],
		       const struct registry_entry *entry, struct response *out,
		       struct err *e)
{
	char reason[REASON_BYTES];

	begin_request(r, path[0], entry->subject);
	put_raw(&r->path, path[1]);
	put_body(&r->body, entry);
	const int rc = send_request(r, out, e);

	if (rc || out->status == 200)
		return rc;
	if (is_missing(out))
		return err_set(e, ERR_NOTFOUND, "%s", read_reason(out, reason));
	if ((out->status == 409 || out->status == 422) &&
	    out->code != CODE_READ_ONLY)
		return err_set(e, out->status == 409 ? ERR_UNFIT : ERR_DATA,
			       "%s", read_reason(out, reason));
	return fail_response(r, out, e);
}

static int post_for_id(struct registry *r, const char *suffix,
		       const struct registry_entry *entry, uint32_t *id,
		       struct err *e)
{
	struct response response = {0};
	uint64_t n;
	const int rc = post_schema(r, (const char *[]){"/subjects/", suffix},
				   entry, &response, e);

	if (rc)
		return rc;
	if (text_read_u64(json_member(response.json, "id"), &n) ||
	    n > INT32_MAX)
		return fail_response(r, &response, e);
	*id = (uint32_t)n;
	return 0;
}

int registry_register(struct registry *r, const struct registry_entry *entry,
		      uint32_t *id, struct err *e)
{
	return post_for_id(r, "/versions", entry, id, e);
}

int registry_find(struct registry *r, const struct registry_entry *entry,
		  uint32_t *id, struct err *e)
{
	return post_for_id(r, "", entry, id, e);
}

int registry_check(struct registry *r, const struct registry_entry *entry,
		   struct err *e)
{
	const char *path[] = {"/compatibility/subjects/",
			      "/versions?verbose=true"};
	struct response response = {0};
	char reason[REASON_BYTES];
	int rc = post_schema(r, path, entry, &response, e);

	/* Some registries can only check against a single version. */
	if (rc == ERR_INVALID) {
		path[1] = "/versions/latest?verbose=true";
		rc = post_schema(r, path, entry, &response, e);
	}
	if (rc)
		return rc == ERR_NOTFOUND ? 0 : rc;
	const struct bytes answer = json_member(response.json, "is_compatible");

	if (!answer.len)
		return fail_response(r, &response, e);
	return answer.data[0] == 't' ? 0
				     : err_set(e, ERR_UNFIT, "%s",
					       read_reason(&response, reason));
}

static void put_shell_word(struct value_buf *out, struct value_buf *word)
{
	put_raw(out, " '");
	for (size_t i = 0; i < word->len; i++)
		if (word->data[i] == '\'')
			put_raw(out, "'\\''");
		else
			put_char(out, (char)word->data[i]);
	put_char(out, '\'');
	value_buf_free(word);
}

void registry_put_command(const struct registry *r,
			  const struct registry_entry *entry,
			  struct value_buf *out)
{
	struct value_buf word = {0};

	put_raw(out, "curl -H 'Content-Type: " MEDIA_TYPE "'");
	put_raw(&word, r->urls[r->current]);
	put_raw(&word, "/subjects/");
	httpclient_put_encoded(&word, entry->subject);
	put_raw(&word, "/versions");
	put_shell_word(out, &word);
	put_raw(out, " -d");
	put_body(&word, entry);
	put_shell_word(out, &word);
}

int registry_test(struct registry *r, size_t *n_down, struct err *e)
{
	struct response response = {0};
	struct err why = {0};
	size_t n = 0;

	begin_request(r, "/subjects?limit=1", NULL);
	for (size_t i = r->n_urls; i--;) {
		r->current = i;
		const int rc = send_once(r, &response, &why);

		if (rc == ERR_NETWORK && ++n < r->n_urls)
			continue;
		if (rc)
			return err_copy(e, &why);
		/* Synod does not need the permission to list subjects. */
		if (!(response.status == 403 && response.code) &&
		    !(response.status == 200 && json_is_array(response.json)))
			return fail_response(r, &response, e);
	}
	*n_down = n;
	return 0;
}

static bool read_references(struct bytes list, struct arena *arena,
			    struct registry_schema *s)
{
	size_t n = 0;

	if (!json_is_array(list))
		return true;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		n++;
	s->references = arena_zero(arena, n, sizeof *s->references);
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		struct registry_address *a = &s->references[s->n_references++];

		a->subject =
			json_string(json_member(w.value, "subject"), arena);
		if (!a->subject ||
		    text_read_i64(json_member(w.value, "version"), &a->number))
			return false;
	}
	return true;
}

int registry_fetch(struct registry *r, const struct registry_address *address,
		   struct arena *arena, struct registry_schema *out,
		   struct err *e)
{
	struct response response = {0};

	begin_request(r, address->subject ? "/subjects/" : "/schemas/ids/",
		      address->subject);
	put_raw(&r->path, address->subject ? "/versions/" : "");
	if (address->number == REGISTRY_LATEST)
		put_raw(&r->path, "latest");
	else
		put_i64(&r->path, address->number);
	put_raw(&r->path, address->subject ? "?deleted=true" : "");
	const int rc = send_request(r, &response, e);

	if (rc)
		return rc;
	if (is_missing(&response))
		return err_set(e, ERR_DATA, "%s is not in the registry",
			       address->subject ? "a schema that it references"
						: "it");
	const struct bytes type = json_member(response.json, "schemaType");
	struct registry_schema s = {
		.text = json_string(json_member(response.json, "schema"),
				    arena)};

	if (response.status != 200 || !s.text ||
	    !read_references(json_member(response.json, "references"), arena,
			     &s))
		return fail_response(r, &response, e);
	if (type.len && type.data[0] == '"' && !json_is_string(type, "AVRO"))
		return err_set(
			e, ERR_DATA,
			"it is not an Avro schema, and Protobuf and JSON Schema are not supported");
	*out = s;
	return 0;
}
