/* Warns of a webhook that this node's `outbound` rules refuse, which would
 * otherwise show only when its first event is sent. No request is made and no
 * name is resolved. */
#include <string.h>

#include "base/secret_file.h"
#include "connectors/common/httpclient/url.h"
#include "node/define/check/internal.h"

static void check_webhook(struct compile *c, const char *sync, const char *key,
			  const Synod__Definition__Webhook *webhook)
{
	const struct connector_secrets *secrets = c->env->secrets;
	char text[SECRET_EXTERNAL_BYTES_MAX + 1];
	struct arena arena;
	struct http_url url;
	struct err e = {0};

	if (!webhook)
		return;
	arena_init(&arena, 1024);
	int rc =
		secrets->get(secrets->ctx, webhook->url, text, sizeof text, &e);

	if (!rc && !http_url_read(NULL, text, &arena, &url))
		rc = err_set(&e, ERR_INVALID,
			     "it is not a URL such as https://host/path");
	if (!rc)
		rc = reach_judge(c->env->node, &url.place, NULL, &e);
	if (rc)
		line_add(c->plan, LINE_WARNING, of_sync(sync),
			 "this node cannot send to %s.webhook: %s", key,
			 e.text);
	explicit_bzero(text, sizeof text);
	arena_free(&arena);
}

void check_webhooks(struct compile *c)
{
	if (!c->env->node || !c->env->secrets)
		return;
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];

		if (s->alerts)
			check_webhook(c, s->name, "alerts", s->alerts->webhook);
		if (s->breaker)
			check_webhook(c, s->name, "breaker",
				      s->breaker->webhook);
	}
}
