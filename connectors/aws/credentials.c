#include "connectors/aws/credentials.h"

#include <string.h>
#include <time.h>

/* The signature adds host, digest, time, token and authorization. */
enum { ADDED_HEADERS_MAX = 5, TIME_BYTES = 32 };

static bool is_plain_word(const char *text)
{
	for (; text && *text; text++)
		if (*text <= ' ' || *text > '~')
			return false;
	return true;
}

int aws_credentials_read(struct aws_credentials *c,
			 const struct option_source *options, struct err *e)
{
	if (option_copy(c->region, sizeof c->region, options, "region", e) ||
	    option_secret(options, "access_key", &c->access_key, e) ||
	    option_secret(options, "secret_key", &c->secret_key, e) ||
	    option_secret(options, "session_token", &c->token, e))
		return e->code;
	if (!c->access_key || !c->secret_key)
		return err_set(e, ERR_INVALID,
			       "options access_key and secret_key are "
			       "required; add them to the connection");
	if (!is_plain_word(c->access_key) || !is_plain_word(c->token))
		return err_set(
			e, ERR_INVALID,
			"the secret for access_key or session_token contains a "
			"space or line break; set it again without one");
	if (!c->region[0] ||
	    c->region[strspn(c->region,
			     "abcdefghijklmnopqrstuvwxyz0123456789-")])
		return err_set(e, ERR_INVALID,
			       "option region must be a region name such as "
			       "eu-central-1");
	return 0;
}

void aws_credentials_clear(struct aws_credentials *c)
{
	option_wipe(c->access_key);
	option_wipe(c->secret_key);
	option_wipe(c->token);
	*c = (struct aws_credentials){0};
}

const struct httpclient_header *
aws_credentials_sign(const struct aws_credentials *c,
		     const struct aws_signable *r, struct arena *arena)
{
	const size_t cap = r->n_headers + ADDED_HEADERS_MAX + 1;
	struct sigv4_pair *all = arena_zero(arena, cap, sizeof *all);
	struct httpclient_header *out = arena_zero(arena, cap, sizeof *out);
	char *digest = arena_alloc(arena, SIGV4_HEX_BYTES);
	char *time = arena_alloc(arena, TIME_BYTES);
	const time_t now = connector_wall_us() / 1000000;
	struct tm parts;
	size_t n = 0;

	sigv4_digest(r->body, digest);
	(void)strftime(time, TIME_BYTES, "%Y%m%dT%H%M%SZ",
		       gmtime_r(&now, &parts));
	all[n++] = (struct sigv4_pair){"host", r->authority};
	all[n++] = (struct sigv4_pair){"x-amz-content-sha256", digest};
	all[n++] = (struct sigv4_pair){"x-amz-date", time};
	if (c->token)
		all[n++] =
			(struct sigv4_pair){"x-amz-security-token", c->token};
	for (size_t i = 0; i < r->n_headers; i++)
		all[n++] = r->headers[i];
	const struct sigv4_request request = {
		r->method, r->path,   r->query,   all,           digest,
		time,      c->region, r->service, c->access_key, c->secret_key};

	out[n] = (struct httpclient_header){"authorization",
					    sigv4_sign(&request, arena)};
	for (size_t i = 0; i < n; i++)
		out[i] = (struct httpclient_header){all[i].name, all[i].value};
	return out;
}
