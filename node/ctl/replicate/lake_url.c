/* The connection to an Iceberg catalog, from its URL and the environment. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/httpclient/url.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/lake.h"
#include "node/define/define.h"

static const char lake_url_form[] =
	"use iceberg://[TOKEN@]HOST[:PORT][/PATH]?OPTION=VALUE&..., with CLIENT:SECRET@ for OAuth, "
	"or iceberg+http:// without TLS; `synodctl explain connections.iceberg` lists the options";

/* For each option, the first variable that is set counts. */
static const struct {
	const char *option, *variable;
	bool is_credential;
} aws_variables[] = {
	{"access_key", "AWS_ACCESS_KEY_ID", true},
	{"secret_key", "AWS_SECRET_ACCESS_KEY", true},
	{"session_token", "AWS_SESSION_TOKEN", true},
	{"region", "AWS_REGION", false},
	{"region", "AWS_DEFAULT_REGION", false},
	{"endpoint", "AWS_ENDPOINT_URL_S3", false},
	{"endpoint", "AWS_ENDPOINT_URL", false},
};

static bool is_directory(const char *path)
{
	return path && !strstr(path, "://");
}

/* Credentials are taken together or not at all. */
static void read_aws_environment(struct replicate *r, struct db_url *url)
{
	const bool uses_aws = !is_directory(db_url_get(url, "path")) ||
			      db_url_get(url, "sigv4_service");
	const bool has_credentials = db_url_get(url, "access_key") ||
				     db_url_get(url, "aws_credentials");

	for (size_t i = 0; uses_aws && i < N_OF(aws_variables); i++) {
		const bool is_credential = aws_variables[i].is_credential;
		char *value = getenv(aws_variables[i].variable);

		if (!value || db_url_get(url, aws_variables[i].option) ||
		    (is_credential && has_credentials))
			continue;
		db_url_set(url, aws_variables[i].option,
			   arena_strdup(&r->arena, value));
		if (is_credential)
			explicit_bzero(value, strlen(value));
	}
}

/* The node does not run in the current directory. */
static void make_paths_absolute(struct replicate *r, struct db_url *url)
{
	for (size_t i = 0; i < url->n_options; i++) {
		struct db_url_option *o = &url->options[i];
		char here[PATH_MAX];

		if ((define_word(url->kind->options, o->name)->is_path ||
		     strcmp(o->name, "path") == 0) &&
		    is_directory(o->value) && o->value[0] != '/' &&
		    realpath(".", here))
			o->value = REPLICATE_TEXT(r, "%s/%s", here, o->value);
	}
}

/* A node needs its owner's consent for plain HTTP and for loopback addresses,
 * and naming them here is that consent. Other restricted addresses, such as
 * those of metadata services, stay closed. */
static void allow_server(struct replicate *r, struct replicate_side *side,
			 const char *address)
{
	struct http_url url;

	if (!address || !http_url_read(NULL, address, &r->arena, &url))
		return;
	const char *host = url.place.host;
	const struct reach_place with_tls = {host, url.place.port, false};
	const bool is_open = reach_judge(NULL, &with_tls, NULL, NULL) == 0;
	const bool is_loopback = strcmp(host, "localhost") == 0 ||
				 strcmp(host, "127.0.0.1") == 0 ||
				 strcmp(host, "[::1]") == 0;

	if (is_loopback || (is_open && url.place.is_plain))
		name_list_add(&side->allowed,
			      REPLICATE_TEXT(r, "%s:%u", host, url.place.port),
			      &r->arena);
}

static int check_lake_flags(struct replicate *r,
			    const struct replicate_side *side)
{
	const struct ctl_options *o = &r->c->options;

	if (side != &r->sides[REPLICATE_TARGET] || o->is_two_way)
		return ctl_usage(r->c,
				 "an Iceberg catalog can only be the target, "
				 "and not with --bidirectional");
	if (o->own[REPLICATE_CAST].texts.n)
		return ctl_usage(r->c, "--cast needs a database as the target");
	return 0;
}

int lake_read_url(struct replicate *r, struct replicate_side *side,
		  char *argument)
{
	static const char *const servers[] = {"catalog", "endpoint",
					      "oauth_url"};
	static const char *const places[] = {"warehouse", "namespace"};
	struct db_url *url = &side->url;
	struct err e = {0};

	if (db_url_parse_catalog(url, argument, &e))
		return ctl_usage_hint(r->c, lake_url_form, "%s: %s", side->name,
				      e.text);
	for (size_t i = 0; i < url->n_options; i++)
		if (define_word(url->kind->options, url->options[i].name)
			    ->is_secret)
			explicit_bzero(argument, strlen(argument));
	read_aws_environment(r, url);
	make_paths_absolute(r, url);
	for (size_t i = 0; i < N_OF(servers); i++)
		allow_server(r, side, db_url_get(url, servers[i]));
	side->address =
		REPLICATE_TEXT(r, "%s:%s", url->kind->type,
			       strstr(db_url_get(url, "catalog"), "//"));
	for (size_t i = 0; i < N_OF(places); i++)
		if (db_url_get(url, places[i]))
			side->address = REPLICATE_TEXT(
				r, "%s%c%s=%s", side->address,
				strchr(side->address, '?') ? '&' : '?',
				places[i], db_url_get(url, places[i]));
	return check_lake_flags(r, side);
}
