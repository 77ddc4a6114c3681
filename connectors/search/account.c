/* The commands with which an administrator creates Synod's role and user. */
#include "connectors/common/httpclient/httpclient.h"
#include "connectors/search/client.h"
#include "connectors/search/search.h"
#include "proto/definition.pb-c.h"

#define ROLE "synod"

static void put_shell_word(struct value_buf *out, struct bytes text)
{
	search_put(out, "'");
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] == '\'')
			search_put(out, "'\\''");
		else
			value_buf_put(out, &text.data[i], 1);
	search_put(out, "'");
}

/* Appends a call of curl up to its data. It empties path. */
static void put_curl(struct value_buf *out, const struct option_source *o,
		     struct value_buf *path)
{
	const char *url = option_find(o, "url"), *ca = option_find(o, "ca");
	struct value_buf whole = {0};

	value_buf_put(&whole, url, strcspn(url, ", "));
	whole.len -= whole.len && whole.data[whole.len - 1] == '/';
	value_buf_put(&whole, path->data, path->len);
	search_put(
		out,
		"curl -sS --fail-with-body -u \"${ADMIN:?set ADMIN to USER:PASSWORD}\" ");
	if (ca) {
		search_put(out, "--cacert ");
		put_shell_word(out, bytes_of_text(ca));
	}
	search_put(out, " \\\n  -H 'Content-Type: application/json' -X PUT ");
	put_shell_word(out, value_buf_view(&whole));
	search_put(out, " \\\n  -d ");
	value_buf_free(&whole);
	path->len = 0;
}

/* The option `index` up to its first placeholder covers all indexes and their
 * aliases. */
static void put_index_patterns(struct value_buf *body,
			       const struct option_source *o)
{
	const char *template = option_find(o, "index");
	struct value_buf pattern = {0};

	value_buf_put(&pattern, template, strcspn(template, "{"));
	value_buf_put(&pattern, "*", sizeof "*");
	search_put(body, "[");
	search_put_string(body, (const char *)pattern.data);
	search_put(body, ",");
	search_put_string(body, option_find(o, "state_index"));
	search_put(body, "]");
	value_buf_free(&pattern);
}

static void put_role(struct value_buf *body, const struct option_source *o,
		     bool is_opensearch)
{
	search_put(
		body,
		is_opensearch
			? "{\"cluster_permissions\":[\"cluster:monitor/main\","
			  "\"indices:data/write/bulk\","
			  "\"indices:data/read/mget\","
			  "\"indices:data/read/scroll*\"],\n  "
			  "\"index_permissions\":[{\"allowed_actions\":["
			  "\"crud\",\"manage\"],\"index_patterns\":"
			: "{\"cluster\":[\"cluster:monitor/main\"],\n  "
			  "\"indices\":[{\"privileges\":[\"read\",\"write\","
			  "\"manage\"],\"names\":");
	put_index_patterns(body, o);
	search_put(body, "}]}");
}

const char *search_account(const struct connector_target *t,
			   struct arena *arena)
{
	const struct option_source o = {t, search_options};
	const bool is_opensearch =
		strcmp(t->connection->type, "opensearch") == 0;
	const char *api =
		is_opensearch ? "/_plugins/_security/api/" : "/_security/";
	const char *user = option_find(&o, "user");
	struct value_buf out = {0}, path = {0}, body = {0};

	search_put(&path, api);
	search_put(&path, is_opensearch ? "roles/" ROLE : "role/" ROLE);
	put_curl(&out, &o, &path);
	put_role(&body, &o, is_opensearch);
	put_shell_word(&out, value_buf_view(&body));
	if (user) {
		search_put(&path, api);
		search_put(&path, is_opensearch ? "internalusers/" : "user/");
		httpclient_put_encoded(&path, user);
		search_put(&out, " &&\n");
		put_curl(&out, &o, &path);
		search_put(&out, "'{\"password\":\"'\"${PASSWORD:?set PASSWORD "
				 "for the new user}\"'\",\"");
		search_put(&out, is_opensearch ? "opendistro_security_roles"
					       : "roles");
		search_put(&out, "\":[\"" ROLE "\"]}'");
	}
	value_buf_put(&out, "", 1);
	value_buf_free(&path);
	value_buf_free(&body);
	return (const char *)value_buf_end(&out, arena).data;
}
