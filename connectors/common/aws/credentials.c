#include "connectors/common/aws/credentials.h"

#include <string.h>
#include <time.h>

#include "connectors/common/aws/provider.h"
#include "connectors/common/session/wait.h"

/* The signature adds host, digest, time, token and authorization. */
enum { ADDED_HEADERS_MAX = 5, TIME_BYTES = 32 };

enum {
	REFRESH_MIN_MS = 1000,
	REFRESH_RETRY_MAX_MS = 60 * 1000,
	/* If the provider states no lifetime, and the longest that we use. */
	KEY_LIFETIME_DEFAULT_MS = 2 * 60 * 1000,
	KEY_LIFETIME_MAX_MS = 12 * 3600 * 1000,
};

const char *const aws_role_words[] = {"web-identity", "container", "instance",
				      NULL};

static bool is_plain_word(const char *text)
{
	for (; text && *text; text++)
		if (*text <= ' ' || *text > '~')
			return false;
	return true;
}

static int count_credential_kinds(const struct option_source *o)
{
	return !!option_find(o, "aws_role") +
	       !!option_find(o, "aws_credentials") +
	       (option_find(o, "access_key") || option_find(o, "secret_key") ||
		option_find(o, "session_token"));
}

bool aws_credentials_are_set(const struct option_source *options)
{
	return count_credential_kinds(options) > 0;
}

/* Separate secrets can be replaced between two reads. */
static int check_one_set(const struct aws_credentials *c,
			 const struct option_source *options, struct err *e)
{
	char *again = NULL;
	int rc = option_secret(options, "access_key", &again, e);

	if (again && strcmp(again, c->access_key) != 0)
		rc = err_set(
			e, ERR_NETWORK,
			"access_key changed while secret_key and session_token were read; "
			"if the store issues new credentials for each read, use the option aws_credentials instead");
	option_wipe(again);
	return rc;
}

static int read_access_keys(struct aws_credentials *c,
			    const struct option_source *options, struct err *e)
{
	if (option_secret(options, "access_key", &c->access_key, e) ||
	    option_secret(options, "secret_key", &c->secret_key, e) ||
	    option_secret(options, "session_token", &c->token, e))
		return e->code;
	if (!c->access_key || !c->secret_key)
		return err_set(
			e, ERR_INVALID,
			"options access_key and secret_key are required; "
			"add them to the connection, or set aws_role or aws_credentials");
	if (!is_plain_word(c->access_key) || !is_plain_word(c->token))
		return err_set(
			e, ERR_INVALID,
			"the secret for access_key or session_token contains a space or line break; "
			"set it again without one");
	return c->token ? check_one_set(c, options, e) : 0;
}

int aws_credentials_read(struct aws_credentials *c,
			 const struct option_source *options, struct err *e)
{
	if (count_credential_kinds(options) > 1)
		return err_set(
			e, ERR_INVALID,
			"the connection has several kinds of AWS credentials; "
			"set only one of access_key, aws_role and aws_credentials");
	if (option_copy(c->region, sizeof c->region, options, "region", e))
		return e->code;
	if (!c->region[0] ||
	    c->region[strspn(c->region,
			     "abcdefghijklmnopqrstuvwxyz0123456789-")])
		return err_set(
			e, ERR_INVALID,
			"option region must be a region name such as eu-central-1");
	if (!option_find(options, "aws_role") &&
	    !option_find(options, "aws_credentials"))
		return read_access_keys(c, options, e);
	c->target = *options->target;
	c->options = options->list;
	return 0;
}

static void swap_secrets(char **a, char **b)
{
	char *first = *a;

	*a = *b;
	*b = first;
}

/* A new set is used even if it seems to have expired. The node's clock may be
 * ahead, and the service has the last word. */
static int64_t key_lifetime_ms(const struct aws_key_set *set)
{
	const int64_t ms = set->expiry_us / 1000 - connector_wall_us() / 1000;

	if (!set->expiry_us)
		return KEY_LIFETIME_DEFAULT_MS;
	return ms < KEY_LIFETIME_MAX_MS ? ms : KEY_LIFETIME_MAX_MS;
}

static void replace_key_set(struct aws_credentials *c)
{
	const struct option_source options = {&c->target, c->options};
	struct aws_key_set set = {0};

	c->failure = (struct err){0};
	const int rc = aws_provider_fetch(&options, &set, &c->failure);
	const int64_t now_ms = wait_now_ms();

	if (!rc) {
		swap_secrets(&c->access_key, &set.access_key);
		swap_secrets(&c->secret_key, &set.secret_key);
		swap_secrets(&c->token, &set.token);
		c->expiry_ms = now_ms + key_lifetime_ms(&set);
	}
	option_wipe(set.access_key);
	option_wipe(set.secret_key);
	option_wipe(set.token);
	int64_t wait_ms = (c->expiry_ms - now_ms) / 2;

	if (rc && wait_ms > REFRESH_RETRY_MAX_MS)
		wait_ms = REFRESH_RETRY_MAX_MS;
	c->refresh_ms =
		now_ms + (wait_ms > REFRESH_MIN_MS ? wait_ms : REFRESH_MIN_MS);
}

int aws_credentials_refresh(struct aws_credentials *c, struct err *e)
{
	if (c->options && wait_now_ms() >= c->refresh_ms)
		replace_key_set(c);
	/* A request needs some time to arrive. */
	if (!c->failure.code || wait_now_ms() + REFRESH_MIN_MS < c->expiry_ms)
		return 0;
	return err_set(e, ERR_NETWORK, "could not get AWS credentials: %s",
		       c->failure.text);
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
