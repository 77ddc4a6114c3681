#include "connectors/iceberg/catalog_auth.h"

#include "connectors/common/event/put.h"
#include "connectors/common/session/wait.h"
#include "connectors/iceberg/catalog.h"

enum { TOKEN_RESPONSE_BYTES = 64 << 10, TOKEN_LIFETIME_MAX_S = 24 * 3600 };

int ice_auth_init(struct ice_auth *a, const struct option_source *options,
		  struct err *e)
{
	const bool has_client = option_find(options, "client_id") != NULL;

	*a = (struct ice_auth){.options = options,
			       .service =
				       option_find(options, "sigv4_service")};
	if (has_client + !!option_find(options, "token") + !!a->service > 1)
		return err_set(
			e, ERR_INVALID,
			"the connection has several kinds of catalog credentials; "
			"set only one of token, client_id and sigv4_service");
	if (has_client != (option_find(options, "client_secret") != NULL))
		return err_set(
			e, ERR_INVALID,
			"options client_id and client_secret belong together; "
			"set both or neither");
	return a->service ? aws_credentials_read(&a->aws, options, e) : 0;
}

void ice_auth_forget(struct ice_auth *a)
{
	option_wipe(a->token);
	a->token = NULL;
	a->renew_ms = 0;
}

void ice_auth_clear(struct ice_auth *a)
{
	ice_auth_forget(a);
	aws_credentials_clear(&a->aws);
}

/* -- OAuth 2 --------------------------------------------------------------- */
static const char *token_url(const struct ice_auth *a, struct arena *arena)
{
	const char *url = option_find(a->options, "oauth_url");
	struct value_buf b = {0};

	if (url)
		return url;
	put_raw(&b, option_find(a->options, "catalog"));
	while (b.len && b.data[b.len - 1] == '/')
		b.len--;
	put_raw(&b, "/v1/oauth/tokens");
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, arena).data;
}

/* The token is renewed halfway through its life. */
static int take_token(struct ice_auth *a, const struct httpclient_response *r,
		      struct err *e)
{
	json_t *body =
		json_loadb((const char *)r->body.data, r->body.len, 0, NULL);
	const char *token = ice_json_text(body, "access_token");
	const int64_t life_s = ice_json_number(body, "expires_in");
	int rc = 0;

	if (r->status / 100 == 2 && token[0]) {
		a->token = mem_strdup(token);
		if (life_s > 0 && life_s < TOKEN_LIFETIME_MAX_S)
			a->renew_ms = wait_now_ms() + life_s * 1000 / 2;
	} else if (r->status == 429 || r->status >= 500) {
		rc = err_set(e, ERR_BUSY,
			     "the token endpoint answered with HTTP %d",
			     r->status);
	} else {
		rc = err_set(
			e, ERR_PERMISSION,
			"the token endpoint answered with HTTP %d %.80s; "
			"check client_id, client_secret, scope and oauth_url",
			r->status, ice_json_text(body, "error"));
	}
	json_decref(body);
	return rc;
}

static int request_token(struct ice_auth *a, struct httpclient *http,
			 struct arena *arena, struct err *e)
{
	static const struct httpclient_header headers[] = {
		{"content-type", "application/x-www-form-urlencoded"},
		{NULL, NULL}};
	struct httpclient_response response = {0};
	struct value_buf form = {0};
	char *secret = NULL;

	if (option_secret(a->options, "client_secret", &secret, e))
		return e->code;
	put_raw(&form, "grant_type=client_credentials&scope=");
	httpclient_put_encoded(&form, option_find(a->options, "scope"));
	put_raw(&form, "&client_id=");
	httpclient_put_encoded(&form, option_find(a->options, "client_id"));
	put_raw(&form, "&client_secret=");
	httpclient_put_encoded(&form, secret ? secret : "");
	option_wipe(secret);
	const int rc = httpclient_send(
		http,
		&(struct httpclient_request){.method = "POST",
					     .url = token_url(a, arena),
					     .headers = headers,
					     .body = value_buf_view(&form),
					     .response_bytes_max =
						     TOKEN_RESPONSE_BYTES,
					     .is_response_secret = true},
		&response, e);

	explicit_bzero(form.data, form.len);
	value_buf_free(&form);
	return rc ? rc : take_token(a, &response, e);
}

/* -- requests -------------------------------------------------------------- */
/* Services other than S3 sign the path after encoding it a second time. */
static int sign_request(struct ice_auth *a, struct httpclient_request *r,
			struct arena *arena, struct err *e)
{
	static const struct sigv4_pair headers[] = {
		{"content-type", "application/json"}};
	struct httpclient_url *url = arena_zero(arena, 1, sizeof *url);

	if (aws_credentials_refresh(&a->aws, e))
		return ERR_NETWORK;
	(void)httpclient_parse_url(r->url, url);
	const size_t len = strcspn(url->path, "?");

	r->headers = aws_credentials_sign(
		&a->aws,
		&(struct aws_signable){
			.service = a->service,
			.method = r->method,
			.authority = url->authority,
			.path = sigv4_path(arena_text(arena, url->path, len),
					   arena),
			.query = url->path + len + (url->path[len] != 0),
			.headers = headers,
			.n_headers = 1,
			.body = r->body},
		arena);
	return 0;
}

int ice_auth_apply(struct ice_auth *a, struct httpclient *http,
		   struct httpclient_request *r, struct arena *arena,
		   struct err *e)
{
	int rc = 0;

	if (a->service)
		return sign_request(a, r, arena, e);
	if (a->renew_ms && wait_now_ms() >= a->renew_ms)
		ice_auth_forget(a);
	if (!a->token)
		rc = option_find(a->options, "client_id")
			     ? request_token(a, http, arena, e)
			     : option_secret(a->options, "token", &a->token, e);
	r->bearer = a->token;
	return rc;
}
