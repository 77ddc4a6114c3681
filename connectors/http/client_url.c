#include "connectors/http/client_inner.h"

#include <stdio.h>

bool client_url_is_home(const struct client *c, const struct http_url *u)
{
	return http_url_is_same_origin(u, &c->base);
}

const char *client_url_show(const struct http_url *u, struct arena *arena)
{
	char text[CLIENT_QUOTE_MAX * 2], port[16] = "";

	if (u->place.port != (u->place.is_plain ? 80 : 443))
		snprintf(port, sizeof port, ":%u", u->place.port);
	snprintf(text, sizeof text, "%s://%s%s%s",
		 u->place.is_plain ? "http" : "https", u->place.host, port,
		 u->path);
	return arena_strdup(arena, text);
}

/* A query of the base stays the query, behind that of the path. */
static const char *joined(const char *base, const char *path,
			  struct arena *arena)
{
	size_t len = strcspn(base, "?"), cap = strlen(base) + strlen(path) + 2;
	const char *query = base[len] ? base + len + 1 : "";
	const char *between = strchr(path, '?') ? "&" : "?";
	char *text = arena_alloc(arena, cap);
	bool has_slash = base[len - 1] == '/';

	if (has_slash && path[0] == '/')
		path++;
	snprintf(text, cap, "%.*s%s%s%s%s", (int)len, base,
		 has_slash || strchr("/?", path[0]) ? "" : "/", path,
		 *query ? between : "", query);
	return text;
}

/* How much of a URL stands in front of its path. */
static size_t origin_len(const char *url)
{
	const char *host = strstr(url, "://") + strlen("://");

	return (size_t)(host - url) + strcspn(host, "/?#");
}

/* A server behind a proxy seldom knows the name under which it is asked. */
static bool bring_home(const struct client *c, struct http_url *link)
{
	const char *rest = link->text + origin_len(link->text);
	size_t len = origin_len(c->base.text), cap = len + strlen(rest) + 1;
	char *text = arena_alloc(c->answers, cap);

	snprintf(text, cap, "%.*s%s", (int)len, c->base.text, rest);
	return http_url_read(NULL, text, c->answers, link);
}

int client_url_aim(struct client_slot *s, struct err *e)
{
	const struct client *c = s->client;
	const struct client_request *r = s->request;
	struct http_url url;

	if (!http_url_read(r->is_link ? c->base.text : NULL,
			   r->is_link
				   ? r->path
				   : joined(c->base.text, r->path, c->answers),
			   c->answers, &url) ||
	    (r->is_link && !r->download_max && !bring_home(c, &url)))
		return err_set(
			e, ERR_INVALID,
			"a request has an invalid URL; "
			"percent-encode spaces and other special characters in `url` and its path");
	s->has_left_origin = !client_url_is_home(c, &url);
	if (s->has_left_origin && !r->download_max)
		return err_set(
			e, ERR_INVALID,
			"the link points to %s, but requests can go only to the origin of `url`; "
			"correct `url` or `next`",
			client_url_show(&url, c->answers));
	s->url = url;
	return 0;
}
