#include "connectors/common/aws/provider.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/phrase.h"
#include "base/secret_file.h"
#include "connectors/common/httpclient/httpclient.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/option_tree.h"

enum {
	SERVICE_TIMEOUT_MS = 5000,
	METADATA_TIMEOUT_MS = 2000,
	PROVIDER_RESPONSE_BYTES_MAX = 64 << 10,
	PROVIDER_URL_BYTES = 2048,
};

struct provider_call {
	struct httpclient *http;
	char url[PROVIDER_URL_BYTES];
	char token[SECRET_EXTERNAL_BYTES_MAX + 1]; /* for the provider */
	const char *body;                          /* of the last response */
	struct aws_key_set *out;
	struct err *e;
};

static const char *env_or(const char *name, const char *otherwise)
{
	const char *value = getenv(name);

	return value && value[0] ? value : otherwise;
}

/* The platform rotates the file, so it is read for each request. */
static int read_token_file(struct provider_call *c, const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const ssize_t n = fd < 0 ? -1 : read(fd, c->token, sizeof c->token);
	const char *why = n < 0 ? strerror(errno) : "it is empty or too long";

	if (fd >= 0)
		close(fd);
	if (n <= 0 || (size_t)n == sizeof c->token)
		return err_set(c->e, ERR_IO,
			       "could not read token file %s: %s; "
			       "check that the node's user can read it",
			       path, why);
	c->token[n] = '\0';
	c->token[strcspn(c->token, "\r\n")] = '\0';
	return 0;
}

/* -- responses ------------------------------------------------------------- */

/* Returns the text after a start tag, for option_wipe; or NULL. */
static char *xml_element(const char *xml, const char *tag)
{
	const char *at = strstr(xml, tag);

	if (!at)
		return NULL;
	at += strlen(tag);
	at += strspn(at, " \t\r\n");
	const size_t len = strcspn(at, "< \t\r\n");

	return len ? memcpy(mem_zero(len + 1, 1), at, len) : NULL;
}

/* Returns a string member, for option_wipe, and erases it in the tree. */
static char *take_json_member(const struct connector_tree *object,
			      const char *name)
{
	const struct connector_tree *t = connector_tree_at(object, name);

	if (!t || t->kind != CONNECTOR_TREE_TEXT || !t->text[0])
		return NULL;
	char *copy = mem_strdup(t->text);

	explicit_bzero((char *)(uintptr_t)t->text, strlen(copy));
	return copy;
}

/* Frees expiration, which may be NULL. */
static int finish_key_set(struct aws_key_set *set, char *expiration,
			  struct err *e)
{
	const bool is_valid =
		set->access_key && set->secret_key &&
		!(expiration && text_read_timestamp(bytes_of_text(expiration),
						    &set->expiry_us));

	free(expiration);
	return is_valid ? 0
			: err_set(e, ERR_INVALID,
				  "expected a document with AccessKeyId, "
				  "SecretAccessKey and, optionally, "
				  "SessionToken and an ISO 8601 Expiration; "
				  "check what the provider returns");
}

/* The formats of the metadata services, credential_process and `aws sts`. */
static int read_json_set(const char *json, struct aws_key_set *set,
			 struct err *e)
{
	struct connector_tree root = {0};
	const struct connector_tree *t = NULL;
	struct arena arena;

	arena_init(&arena, 4096);
	if (connector_tree_read(&root, bytes_of_text(json), &arena)) {
		t = connector_tree_at(&root, "Credentials");
		t = t ? t : &root;
	}
	set->access_key = take_json_member(t, "AccessKeyId");
	set->secret_key = take_json_member(t, "SecretAccessKey");
	set->token = take_json_member(
		t, connector_tree_at(t, "Token") ? "Token" : "SessionToken");
	char *expiration = take_json_member(t, "Expiration");

	arena_free(&arena);
	return finish_key_set(set, expiration, e);
}

/* Only the code of an error is quoted: its message may repeat the token. */
static int ask_provider(struct provider_call *c, struct httpclient_request r,
			const char *advice)
{
	struct httpclient_response response = {0};

	r.url = c->url;
	r.response_bytes_max = PROVIDER_RESPONSE_BYTES_MAX;
	const int rc = httpclient_send(c->http, &r, &response, c->e);

	c->body = response.body.len ? (const char *)response.body.data : "";
	if (rc || response.status == 200)
		return rc;
	char *code = xml_element(c->body, "<Code>");

	err_set(c->e, ERR_PERMISSION, "HTTP %d%s%.40s; check %s",
		response.status, code ? " " : "", code ? code : "", advice);
	free(code);
	return ERR_PERMISSION;
}

static void set_provider_url(struct provider_call *c, const char *base,
			     const char *path)
{
	const int len = (int)strlen(base);

	c->url[0] = '\0';
	phrase_add(c->url, sizeof c->url, "%.*s%s",
		   len - (path[0] && base[len - 1] == '/'), base, path);
}

/* -- roles ----------------------------------------------------------------- */

static void put_form_field(struct value_buf *form, const char *prefix,
			   const char *value)
{
	value_buf_put(form, prefix, strlen(prefix));
	httpclient_put_encoded(form, value);
}

static int fetch_web_identity(struct provider_call *c, const char *region)
{
	static const struct httpclient_header headers[] = {
		{"Content-Type", "application/x-www-form-urlencoded"}, {0}};
	const char *role = env_or("AWS_ROLE_ARN", NULL);
	const char *file = env_or("AWS_WEB_IDENTITY_TOKEN_FILE", NULL);
	char regional[HTTPCLIENT_HOST_BYTES];
	struct value_buf form = {0};

	if (!role || !file)
		return err_set(
			c->e, ERR_INVALID,
			"the node has no web identity; "
			"set AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE in its environment");
	int rc = read_token_file(c, file);

	if (rc)
		return rc;
	(void)snprintf(regional, sizeof regional,
		       "https://sts.%.64s.amazonaws.com%s", region,
		       strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
	set_provider_url(c, env_or("AWS_ENDPOINT_URL_STS", regional), "/");
	put_form_field(&form, "Action=", "AssumeRoleWithWebIdentity");
	put_form_field(&form, "&Version=", "2011-06-15");
	put_form_field(&form, "&RoleArn=", role);
	put_form_field(&form, "&RoleSessionName=",
		       env_or("AWS_ROLE_SESSION_NAME", "synod"));
	put_form_field(&form, "&WebIdentityToken=", c->token);
	const struct httpclient_request r = {.method = "POST",
					     .headers = headers,
					     .body = value_buf_view(&form),
					     .timeout_ms = SERVICE_TIMEOUT_MS};

	rc = ask_provider(c, r, "AWS_ROLE_ARN and the role's trust policy");
	explicit_bzero(form.data, form.len);
	value_buf_free(&form);
	if (rc)
		return rc;
	c->out->access_key = xml_element(c->body, "<AccessKeyId>");
	c->out->secret_key = xml_element(c->body, "<SecretAccessKey>");
	c->out->token = xml_element(c->body, "<SessionToken>");
	return finish_key_set(c->out, xml_element(c->body, "<Expiration>"),
			      c->e);
}

static int fetch_container_role(struct provider_call *c)
{
	const char *path = env_or("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "");
	const char *base =
		path[0] ? "http://169.254.170.2"
			: env_or("AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
	const char *file =
		env_or("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
	const char *token =
		file ? c->token
		     : env_or("AWS_CONTAINER_AUTHORIZATION_TOKEN", NULL);
	const struct httpclient_header headers[] = {
		{token ? "Authorization" : NULL, token}, {0}};
	const struct httpclient_request r = {.method = "GET",
					     .headers = headers,
					     .timeout_ms = SERVICE_TIMEOUT_MS};

	if (!base)
		return err_set(
			c->e, ERR_INVALID,
			"the node's environment has no AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or AWS_CONTAINER_CREDENTIALS_FULL_URI; "
			"give its task or pod a role");
	set_provider_url(c, base, path);
	int rc = file ? read_token_file(c, file) : 0;

	rc = rc ? rc : ask_provider(c, r, "the role of the task or pod");
	return rc ? rc : read_json_set(c->body, c->out, c->e);
}

/* IMDSv2 only: a session token, the name of the role, and its credentials. */
static int fetch_instance_role(struct provider_call *c)
{
	const char *base = env_or("AWS_EC2_METADATA_SERVICE_ENDPOINT",
				  "http://169.254.169.254");
	struct httpclient_header headers[] = {
		{"X-aws-ec2-metadata-token-ttl-seconds", "60"}, {0}};
	struct httpclient_request r = {.method = "PUT",
				       .headers = headers,
				       .timeout_ms = METADATA_TIMEOUT_MS};

	set_provider_url(c, base, "/latest/api/token");
	int rc = ask_provider(c, r, "that IMDSv2 is enabled");

	if (rc)
		return rc;
	phrase_add(c->token, sizeof c->token, "%s", c->body);
	headers[0] = (struct httpclient_header){"X-aws-ec2-metadata-token",
						c->token};
	r.method = "GET";
	set_provider_url(c, base,
			 "/latest/meta-data/iam/security-credentials/");
	rc = ask_provider(c, r, "that the instance has an IAM role");
	if (rc)
		return rc;
	phrase_add(c->url, sizeof c->url, "%.*s", (int)strcspn(c->body, "\r\n"),
		   c->body);
	rc = ask_provider(c, r, "the IAM role of the instance");
	return rc ? rc : read_json_set(c->body, c->out, c->e);
}

static int fetch_role(const struct option_source *options, const char *role,
		      struct aws_key_set *out, struct err *e)
{
	/* A proxy would get the credentials of its own host, or see ours. */
	const bool is_local =
		strcmp(role, "instance") == 0 || strcmp(role, "container") == 0;
	const struct httpclient_config config = {
		.proxy = is_local ? "" : NULL,
		.node = options->target->node,
		.ca = env_or("AWS_CA_BUNDLE", NULL),
		.url_option = "`aws_role` and the node's AWS_ variables",
		.ca_option = "AWS_CA_BUNDLE"};
	const char *region =
		env_or("AWS_REGION", option_find(options, "region"));
	struct provider_call c = {
		.http = httpclient_new(&config), .out = out, .e = e};
	int rc;

	if (strcmp(role, "instance") == 0)
		rc = fetch_instance_role(&c);
	else if (strcmp(role, "container") == 0)
		rc = fetch_container_role(&c);
	else
		rc = fetch_web_identity(&c, region);
	httpclient_free(c.http);
	explicit_bzero(&c, sizeof c);
	return rc;
}

int aws_provider_fetch(const struct option_source *options,
		       struct aws_key_set *out, struct err *e)
{
	const char *role = option_find(options, "aws_role");
	char *json = NULL;

	if (role)
		return fetch_role(options, role, out, e);
	int rc = option_secret(options, "aws_credentials", &json, e);

	rc = rc ? rc : read_json_set(json ? json : "", out, e);
	option_wipe(json);
	return rc;
}
