#include "connectors/iceberg/catalog.h"

#include <limits.h>
#include <stdlib.h>

#include "connectors/common/event/put.h"
#include "connectors/iceberg/catalog_auth.h"

enum {
	RESPONSE_BYTES_MAX = 64 << 20,
	/* A catalog writes a file, and may retry, before it answers a commit.
	 */
	SILENCE_MS = 30 * 1000,
	ARENA_BYTES = 4096
};

struct ice_catalog {
	const struct option_source *options;
	struct httpclient *http;
	struct ice_auth auth;
	struct value_buf url; /* of the current request, which extends base */
	size_t base_len;      /* of URI/v1[/PREFIX] */
	bool is_connected;
	struct arena arena; /* of the current request */
};

int ice_catalog_open(const struct option_source *options,
		     struct ice_catalog **out, struct err *e)
{
	const char *uri = option_find(options, "catalog");
	struct httpclient_url parsed;
	char ca[PATH_MAX];

	if (!uri || !httpclient_parse_url(uri, &parsed) || strchr(uri, '?'))
		return err_set(
			e, ERR_INVALID,
			"option catalog must be the URI of a REST catalog, "
			"such as https://HOST:PORT/api/catalog");
	struct ice_catalog *c = mem_zero(1, sizeof *c);

	c->options = options;
	arena_init(&c->arena, ARENA_BYTES);
	if (ice_auth_init(&c->auth, options, e) ||
	    option_path(ca, sizeof ca, options, "ca", e)) {
		ice_catalog_close(c);
		return e->code;
	}
	put_raw(&c->url, uri);
	while (c->url.data[c->url.len - 1] == '/')
		c->url.len--;
	put_raw(&c->url, "/v1");
	c->base_len = c->url.len;
	c->http = httpclient_new(
		&(struct httpclient_config){.node = options->target->node,
					    .ca = ca,
					    .url_option = "`catalog`",
					    .ca_option = "`ca`"});
	*out = c;
	return 0;
}

void ice_catalog_close(struct ice_catalog *c)
{
	if (!c)
		return;
	httpclient_free(c->http);
	ice_auth_clear(&c->auth);
	value_buf_free(&c->url);
	arena_free(&c->arena);
	free(c);
}

void ice_catalog_interrupt(struct ice_catalog *c)
{
	httpclient_interrupt(c->http);
}

/* -- requests -------------------------------------------------------------- */
static int code_of_status(int status)
{
	switch (status) {
	case 401:
	case 419:
		return ERR_PERMISSION;
	case 403:
		return ERR_REFUSED;
	case 404:
		return ERR_NOTFOUND;
	case 409:
		return ERR_CHANGED;
	case 408:
	case 429:
		return ERR_BUSY;
	default:
		return status / 100 == 4 ? ERR_SCHEMA : ERR_BUSY;
	}
}

static int fail_with_status(int status, const json_t *body, struct err *e)
{
	const json_t *error = json_object_get(body, "error");
	const char *text = ice_json_text(error ? error : body, "message");
	const int code = code_of_status(status);

	return err_set(
		e, code, "the catalog answered with HTTP %d%s%.*s%s", status,
		text[0] ? ": " : "", (int)strnlen(text, strcspn(text, "\r\n")),
		text,
		code == ERR_PERMISSION
			? "; check the connection's token, client_id or sigv4_service"
		: code == ERR_REFUSED
			? "; grant this privilege to the connection's account"
			: "");
}

static int exchange(struct ice_catalog *c, const char *body,
		    struct httpclient_response *response, struct err *e)
{
	static const struct httpclient_header headers[] = {
		{"content-type", "application/json"}, {NULL, NULL}};

	arena_clear(&c->arena);
	struct httpclient_request r = {
		.method = body ? "POST" : "GET",
		.url = arena_text(&c->arena, c->url.data, c->url.len),
		.headers = headers,
		.body = body ? bytes_of_text(body) : (struct bytes){0},
		.silence_ms = body ? SILENCE_MS : 0,
		.response_bytes_max = RESPONSE_BYTES_MAX};
	const int rc = ice_auth_apply(&c->auth, c->http, &r, &c->arena, e);

	return rc ? rc : httpclient_send(c->http, &r, response, e);
}

/* Sends a GET to c->url, or a POST if there is a request, which it takes over.
 * *out is NULL if a successful response has no JSON. */
static int send_request(struct ice_catalog *c, json_t *request, json_t **out,
			struct err *e)
{
	char *body = request ? json_dumps(request, JSON_COMPACT) : NULL;
	struct httpclient_response r = {0};
	int rc = exchange(c, body, &r, e);

	if (rc == 0 && code_of_status(r.status) == ERR_PERMISSION) {
		ice_auth_forget(&c->auth);
		rc = exchange(c, body, &r, e);
	}
	json_decref(request);
	free(body);
	c->url.len = c->base_len;
	if (rc)
		return rc;
	json_t *json = json_loadb((const char *)r.body.data, r.body.len,
				  JSON_ALLOW_NUL, NULL);

	if (r.status / 100 != 2)
		rc = fail_with_status(r.status, json, e);
	if (rc == 0 && out)
		*out = json;
	else
		json_decref(json);
	return rc;
}

static void put_prefix(struct ice_catalog *c, const json_t *config)
{
	const char *prefix =
		ice_json_text(json_object_get(config, "overrides"), "prefix");

	if (!prefix[0])
		prefix = ice_json_text(json_object_get(config, "defaults"),
				       "prefix");
	if (prefix[0]) {
		put_char(&c->url, '/');
		put_raw(&c->url, prefix);
	}
	c->base_len = c->url.len;
}

int ice_catalog_connect(struct ice_catalog *c, struct err *e)
{
	const char *warehouse = option_find(c->options, "warehouse");
	json_t *config = NULL;

	if (c->is_connected)
		return 0;
	put_raw(&c->url, warehouse ? "/config?warehouse=" : "/config");
	httpclient_put_encoded(&c->url, warehouse ? warehouse : "");
	int rc = send_request(c, NULL, &config, e);

	if (rc == 0 && !json_object_get(config, "defaults") &&
	    !json_object_get(config, "overrides"))
		rc = err_set(
			e, ERR_SCHEMA,
			"the server's response is not the configuration of an Iceberg catalog");
	if (rc == 0)
		put_prefix(c, config);
	json_decref(config);
	c->is_connected = rc == 0;
	if (rc == ERR_REFUSED)
		return e->code = ERR_PERMISSION;
	if (rc != ERR_NOTFOUND && rc != ERR_SCHEMA)
		return rc;
	const struct err why = *e;

	return err_set(
		e, ERR_INVALID,
		"%.300s; check the options `catalog` (the URI without /v1) and `warehouse`",
		why.text);
}

/* -- names ----------------------------------------------------------------- */
const char *ice_name_text(const struct ice_name *name, struct arena *arena)
{
	struct value_buf b = {0};

	for (const char *const *level = name->levels; *level; level++) {
		put_raw(&b, *level);
		put_char(&b, '.');
	}
	put_raw(&b, name->table);
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, arena).data;
}

bool ice_name_equal(const struct ice_name *a, const struct ice_name *b)
{
	size_t i = 0;

	while (a->levels[i] && b->levels[i] &&
	       strcmp(a->levels[i], b->levels[i]) == 0)
		i++;
	return !a->levels[i] && !b->levels[i] &&
	       strcmp(a->table, b->table) == 0;
}

static json_t *namespace_json(const struct ice_name *name, size_t n_levels)
{
	json_t *levels = json_array();

	for (size_t i = 0; i < n_levels && name->levels[i]; i++)
		json_array_append_new(levels, json_string(name->levels[i]));
	return levels;
}

static json_t *identifier_json(const struct ice_name *name)
{
	return json_pack("{s:o,s:s}", "namespace",
			 namespace_json(name, SIZE_MAX), "name", name->table);
}

/* -- tables ---------------------------------------------------------------- */
/* Sends a request to the tables of a namespace, or to one of them. */
static int request_metadata(struct ice_catalog *c, const struct ice_name *name,
			    json_t *request, json_t **metadata, struct err *e)
{
	json_t *response = NULL;
	int rc = ice_catalog_connect(c, e);

	if (rc) {
		json_decref(request);
		return rc;
	}
	put_raw(&c->url, "/namespaces/");
	for (size_t i = 0; name->levels[i]; i++) {
		put_raw(&c->url, i ? "%1F" : "");
		httpclient_put_encoded(&c->url, name->levels[i]);
	}
	put_raw(&c->url, name->table ? "/tables/" : "/tables");
	httpclient_put_encoded(&c->url, name->table ? name->table : "");
	if ((rc = send_request(c, request, &response, e)))
		return rc;
	json_t *found = json_incref(json_object_get(response, "metadata"));

	json_decref(response);
	if (!found)
		return err_set(e, ERR_BUSY,
			       "the catalog's response has no table metadata");
	*metadata = found;
	return 0;
}

int ice_catalog_load(struct ice_catalog *c, const struct ice_name *name,
		     json_t **metadata, struct err *e)
{
	return request_metadata(c, name, NULL, metadata, e);
}

int ice_catalog_commit(struct ice_catalog *c, const struct ice_name *name,
		       json_t *request, json_t **metadata, struct err *e)
{
	json_object_set_new(request, "identifier", identifier_json(name));
	return request_metadata(c, name, request, metadata, e);
}

/* Only the last level must be created; the account may have no privilege on its
 * parents. */
static int create_namespace(struct ice_catalog *c, const struct ice_name *name,
			    struct err *e)
{
	int rc = 0;

	for (size_t i = 0; name->levels[i]; i++) {
		put_raw(&c->url, "/namespaces");
		rc = send_request(c,
				  json_pack("{s:o,s:{}}", "namespace",
					    namespace_json(name, i + 1),
					    "properties"),
				  NULL, e);
	}
	return rc == ERR_CHANGED ? 0 : rc;
}

int ice_catalog_create(struct ice_catalog *c, const struct ice_name *name,
		       json_t *request, json_t **metadata, struct err *e)
{
	const struct ice_name tables = {.levels = name->levels};

	json_object_set_new(request, "name", json_string(name->table));
	int rc =
		request_metadata(c, &tables, json_incref(request), metadata, e);

	if (rc == ERR_NOTFOUND && (rc = create_namespace(c, name, e)) == 0)
		return request_metadata(c, &tables, request, metadata, e);
	json_decref(request);
	return rc;
}

static int send_rename(struct ice_catalog *c, const struct ice_name *from,
		       const struct ice_name *to, struct err *e)
{
	put_raw(&c->url, "/tables/rename");
	return send_request(c,
			    json_pack("{s:o,s:o}", "source",
				      identifier_json(from), "destination",
				      identifier_json(to)),
			    NULL, e);
}

int ice_catalog_rename(struct ice_catalog *c, const struct ice_name *from,
		       const struct ice_name *to, struct err *e)
{
	int rc = ice_catalog_connect(c, e);

	if (rc == 0 && (rc = send_rename(c, from, to, e)) == ERR_NOTFOUND &&
	    (rc = create_namespace(c, to, e)) == 0)
		rc = send_rename(c, from, to, e);
	return rc;
}
