#include "node/oidc/fetch.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/oidc/claims.h"

/* -- forms ----------------------------------------------------------------- */
void fetch_put_field(struct value_buf *buf, const char *name, const char *value)
{
	if (buf->len && buf->data[buf->len - 1] != '?')
		value_buf_put(buf, "&", 1);
	httpclient_put_encoded(buf, name);
	value_buf_put(buf, "=", 1);
	httpclient_put_encoded(buf, value);
}

char *fetch_take_text(struct value_buf *buf)
{
	value_buf_put(buf, "", 1);
	char *text = mem_strdup((const char *)buf->data);

	explicit_bzero(buf->data, buf->len);
	value_buf_free(buf);
	return text;
}

/* -- requests -------------------------------------------------------------- */
static int read_response(const struct oidc_fetch *f, long status,
			 struct bytes body, json_t **out, struct err *e)
{
	json_t *object = json_loadb(body.len ? (const char *)body.data : "",
				    body.len, 0, NULL);
	const char *error = claims_text(object, "error");
	const char *detail = claims_text(object, "error_description");
	int rc = 0;

	if (status == 200 && json_is_object(object))
		*out = json_incref(object);
	else if (f->form && error[0] && status >= 400 && status < 500)
		rc = err_set(e, ERR_REFUSED, "%.60s%s%.200s", error,
			     detail[0] ? ": " : "", detail);
	else
		rc = err_set(e, ERR_NETWORK,
			     "%.200s responded with status %ld%s; "
			     "check oidc.issuer and the provider",
			     f->url, status,
			     status == 200 ? " but not with JSON" : "");
	json_decref(object);
	return rc;
}

static int send_request(struct httpclient *http, const struct oidc_fetch *f,
			struct httpclient_response *out, struct err *e)
{
	const struct httpclient_header headers[] = {
		{"Accept", "application/json"},
		{f->form ? "Content-Type" : NULL,
		 "application/x-www-form-urlencoded"},
		{0}};
	char *user =
		f->basic ? strndup(f->basic, strcspn(f->basic, ":")) : NULL;
	const struct httpclient_request r = {
		.method = f->form ? "POST" : "GET",
		.url = f->url,
		.headers = headers,
		.body = bytes_of_text(f->form ? f->form : ""),
		.user = user,
		.password = user ? f->basic + strlen(user) + 1 : NULL,
		.bearer = f->bearer,
		.timeout_ms = FETCH_TIMEOUT_MS,
		.silence_ms = FETCH_TIMEOUT_MS,
		.response_bytes_max = FETCH_BYTES_MAX};
	struct err why = {0};

	CHECK(user || !f->basic);
	const int rc = httpclient_send(http, &r, out, &why);

	free(user);
	return rc ? err_set(e, ERR_NETWORK,
			    "the request to %.160s failed: %.320s", f->url,
			    why.text)
		  : 0;
}

int fetch_json(const struct oidc_fetch *f, json_t **out, struct err *e)
{
	const struct oidc *o = f->oidc;
	const struct connector_node node = {.proxy = o->outbound->proxy,
					    .no_proxy = o->outbound->no_proxy,
					    .n_no_proxy =
						    o->outbound->n_no_proxy};
	struct httpclient_response response = {0};

	if (strncmp(f->url, "http://", 7) == 0 &&
	    strncmp(o->cfg->issuer, "http://", 7) != 0)
		return err_set(
			e, ERR_NETWORK,
			"the provider's endpoint %.160s does not use HTTPS; "
			"correct its public URL at the provider",
			f->url);
	struct httpclient *http = httpclient_new(&(struct httpclient_config){
		.node = &node,
		.ca = o->cfg->ca,
		.url_option = "that this node can reach the provider",
		.ca_option = "oidc.ca",
		.proxy = o->cfg->proxy,
		.is_trusted = true,
		.is_stopping = &o->is_stopping});
	int rc = send_request(http, f, &response, e);

	rc = rc ? rc : read_response(f, response.status, response.body, out, e);
	httpclient_free(http);
	return rc;
}
