#include "connectors/kafka/login.h"

#include <limits.h>
#include <stdlib.h>

#include "base/thread.h"
#include "connectors/common/session/wait.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/kafka/kafka.h"
#include "connectors/kafka/msk.h"
#include "connectors/kafka/protocol.h"

enum {
	TOKEN_REQUEST_MS = 5000,
	TOKEN_RETRY_MS = 2000,
	TOKEN_RESPONSE_BYTES_MAX = 256 << 10,
	/* If the endpoint states no lifetime, and the longest that we use. */
	LIFETIME_DEFAULT_S = 60,
	LIFETIME_MAX_S = 86400,
	QUOTE_BYTES = 160,
	ARENA_BYTES = 4096,
};

#define OAUTH "oauthbearer"
#define MSK_IAM "aws-msk-iam"

const char *const kafka_sasl_words[] = {
	"plain", "scram-sha-256", "scram-sha-512", OAUTH, MSK_IAM, NULL};

/* -- options --------------------------------------------------------------- */
static int check_options(const struct option_source *o, struct err *e)
{
	static const struct {
		const char *option, *mechanism, *other_option;
	} rules[] = {{"token_url", OAUTH, "user"},
		     {"token_scope", OAUTH, "token_url"},
		     {"token_ca", OAUTH, "token_url"},
		     {"token", OAUTH, NULL},
		     {"sasl_extensions", OAUTH, NULL},
		     {"access_key", MSK_IAM, "region"},
		     {"secret_key", MSK_IAM, NULL},
		     {"session_token", MSK_IAM, NULL},
		     {"aws_role", MSK_IAM, "region"},
		     {"aws_credentials", MSK_IAM, "region"},
		     {"region", MSK_IAM, NULL},
		     {"user", NULL, "password"},
		     {"password", NULL, "user"}};

	for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
		const char *mechanism = rules[i].mechanism;
		const char *other = rules[i].other_option;

		if (!option_find(o, rules[i].option))
			continue;
		if (mechanism && !kafka_option_is(o, "sasl", mechanism))
			return err_set(
				e, ERR_INVALID,
				"option %s requires sasl: %s; "
				"add that to the connection, or remove %s",
				rules[i].option, mechanism, rules[i].option);
		if (other && !option_find(o, other))
			return err_set(
				e, ERR_INVALID,
				"option %s requires option %s; add it to the connection",
				rules[i].option, other);
	}
	return 0;
}

static int open_oauth(struct kafka_login *l, struct err *e)
{
	const struct option_source *o = l->options;
	const char *url = option_find(o, "token_url");
	const char *extensions = option_find(o, "sasl_extensions");
	struct httpclient_url parsed;
	char ca[PATH_MAX];

	if (option_find(o, "token") ? option_find(o, "user") != NULL : !url)
		return err_set(
			e, ERR_INVALID,
			"sasl: " OAUTH
			" requires either token_url with user and password, or token; "
			"correct the connection");
	if (extensions && !kafka_sasl_are_extensions(extensions))
		return err_set(
			e, ERR_INVALID,
			"option sasl_extensions is invalid; "
			"write it as in logicalCluster=lkc-1,identityPoolId=pool-1");
	if (!url)
		return option_secret(o, "token", &l->password, e);
	if (!httpclient_parse_url(url, &parsed))
		return err_set(
			e, ERR_INVALID,
			"option token_url is invalid; write it as https://HOST/PATH");
	const int rc = option_path(ca, sizeof ca, o, "token_ca", e);

	if (rc)
		return rc;
	l->http = httpclient_new(
		&(struct httpclient_config){.node = o->target->node,
					    .ca = ca,
					    .url_option = "`token_url`",
					    .ca_option = "`token_ca`"});
	return option_secret(o, "password", &l->password, e);
}

static int open_sasl(struct kafka_login *l, struct err *e)
{
	const struct option_source *o = l->options;

	l->has_sasl = true;
	l->mechanism = KAFKA_OAUTHBEARER;
	if (kafka_option_is(o, "sasl", OAUTH))
		return open_oauth(l, e);
	l->has_iam = kafka_option_is(o, "sasl", MSK_IAM);
	if (l->has_iam)
		return option_find(o, "user")
			       ? err_set(e, ERR_INVALID,
					 "sasl: " MSK_IAM
					 " does not use user and password; "
					 "replace them with access_key and secret_key")
			       : aws_credentials_read(&l->aws, o, e);
	l->has_sasl = option_find(o, "user") != NULL;
	l->mechanism = KAFKA_PLAIN;
	if (kafka_option_is(o, "sasl", "scram-sha-256"))
		l->mechanism = KAFKA_SCRAM_SHA_256;
	if (kafka_option_is(o, "sasl", "scram-sha-512"))
		l->mechanism = KAFKA_SCRAM_SHA_512;
	return option_secret(o, "password", &l->password, e);
}

int kafka_login_open(struct kafka_login *l, const struct option_source *options,
		     struct err *e)
{
	struct err why = {0};

	*l = (struct kafka_login){.options = options,
				  .tls = option_find(options, "tls"),
				  .lock = PTHREAD_MUTEX_INITIALIZER};
	if (check_options(options, &why) || open_sasl(l, &why))
		return err_copy(e, &why);
	if (l->has_sasl && !l->password && !l->has_iam)
		return err_set(
			e, ERR_INVALID,
			"option password or token is empty; set it to secret://NAME");
	if (!l->tls)
		l->tls = l->has_sasl || option_find(options, "ca") ||
					 option_find(options, "cert")
				 ? "verify-full"
				 : "disable";
	return 0;
}

void kafka_login_close(struct kafka_login *l)
{
	option_wipe(l->password);
	option_wipe(l->token);
	aws_credentials_clear(&l->aws);
	httpclient_free(l->http);
	*l = (struct kafka_login){0};
}

/* -- OAuth ----------------------------------------------------------------- */
/* A string or number of a JSON object, as text in the arena; "" if missing. */
static const char *member(struct bytes json, const char *quoted_name,
			  struct arena *arena)
{
	struct value_buf text = {0};

	if (json_walk_whole(json, &json) && json.data[0] == '{')
		for (struct json_walk w = json_walk(json); json_walk_next(&w);)
			if (!bytes_compare(w.name,
					   bytes_of_text(quoted_name)) &&
			    !json_unquote(w.value, &text) &&
			    w.value.data[0] != 'n')
				value_buf_set(&text, w.value);
	value_buf_put(&text, "", 1);
	return (const char *)value_buf_end(&text, arena).data;
}

static int read_token(struct kafka_login *l,
		      const struct httpclient_response *r, struct arena *arena,
		      struct err *e)
{
	const char *token = member(r->body, "\"access_token\"", arena);
	const bool is_transient = r->status == 429 || r->status >= 500;
	char code[QUOTE_BYTES], text[QUOTE_BYTES];

	if (r->status != 200 || !token[0]) {
		const char *name = member(r->body, "\"error\"", arena);
		const char *why =
			member(r->body, "\"error_description\"", arena);

		return err_set(
			e, is_transient ? ERR_NETWORK : ERR_PERMISSION,
			"the token endpoint returned no access token: HTTP %d %s %s; check %s",
			r->status,
			kafka_printable(bytes_of_text(name), code, sizeof code),
			kafka_printable(bytes_of_text(why), text, sizeof text),
			is_transient
				? "the identity provider"
				: "token_url, token_scope, user and password");
	}
	int64_t lifetime_s =
		strtoll(member(r->body, "\"expires_in\"", arena), NULL, 10);

	if (lifetime_s <= 0)
		lifetime_s = LIFETIME_DEFAULT_S;
	if (lifetime_s > LIFETIME_MAX_S)
		lifetime_s = LIFETIME_MAX_S;
	option_wipe(l->token);
	l->token = mem_strdup(token);
	l->expiry_ms = wait_now_ms() + lifetime_s * 1000;
	l->refresh_ms = l->expiry_ms - lifetime_s * 500;
	return 0;
}

static int request_token(struct kafka_login *l, struct err *e)
{
	static const char grant[] = "grant_type=client_credentials";
	static const struct httpclient_header headers[] = {
		{"Content-Type", "application/x-www-form-urlencoded"},
		{"Accept", "application/json"},
		{0}};
	const char *scope = option_find(l->options, "token_scope");
	struct httpclient_response response;
	struct value_buf form = {0};
	struct arena arena;

	value_buf_put(&form, grant, strlen(grant));
	if (scope) {
		value_buf_put(&form, "&scope=", strlen("&scope="));
		httpclient_put_encoded(&form, scope);
	}
	const struct httpclient_request request = {
		.method = "POST",
		.url = option_find(l->options, "token_url"),
		.headers = headers,
		.body = value_buf_view(&form),
		.user = option_find(l->options, "user"),
		.password = l->password,
		.timeout_ms = TOKEN_REQUEST_MS,
		.response_bytes_max = TOKEN_RESPONSE_BYTES_MAX};
	int rc = httpclient_send(l->http, &request, &response, e);

	value_buf_free(&form);
	if (rc)
		return err_wrap(e, "could not get an OAuth token");
	arena_init(&arena, ARENA_BYTES);
	rc = read_token(l, &response, &arena, e);
	arena_free(&arena);
	return rc;
}

/* A token is replaced halfway through its life, and outlasts a failed try. The
 * threads that waited for the lock share that failure, or each of them would
 * wait for a frozen endpoint in turn. */
static int oauth_token(struct kafka_login *l, char **out, struct err *e)
{
	int rc = 0;

	thread_lock(&l->lock);
	if (wait_now_ms() >= l->refresh_ms && wait_now_ms() >= l->retry_ms) {
		l->failure = (struct err){0};
		if (request_token(l, &l->failure))
			l->retry_ms = wait_now_ms() + TOKEN_RETRY_MS;
	}
	if (l->failure.code && wait_now_ms() >= l->expiry_ms)
		rc = err_copy(e, &l->failure);
	else
		*out = mem_strdup(l->token);
	thread_unlock(&l->lock);
	return rc;
}

static int iam_token(struct kafka_login *l, char **out, struct err *e)
{
	thread_lock(&l->lock);
	const int rc = aws_credentials_refresh(&l->aws, e);

	if (!rc)
		*out = kafka_msk_token(&l->aws, connector_wall_us());
	thread_unlock(&l->lock);
	return rc;
}

int kafka_login_secret(struct kafka_login *l, char **out, struct err *e)
{
	if (l->http)
		return oauth_token(l, out, e);
	if (l->has_iam)
		return iam_token(l, out, e);
	*out = mem_strdup(l->password);
	return 0;
}

const char *kafka_login_reject(struct kafka_login *l)
{
	thread_lock(&l->lock);
	l->refresh_ms = l->expiry_ms = 0;
	thread_unlock(&l->lock);
	if (l->has_iam)
		return "check the AWS credentials, region, "
		       "the node's clock and the IAM permission kafka-cluster:Connect";
	return l->mechanism == KAFKA_OAUTHBEARER
		       ? "check that the token is current, "
			 "and that the brokers accept its issuer, audience and scope"
		       : "check the options user, password and sasl";
}
