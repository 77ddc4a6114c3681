/* Who names a secret: an option of a connection, which may be a tree in JSON, a
 * webhook, or the key of an hmac in an expression. Each has the reference as
 * text. */
#include <stdio.h>
#include <string.h>

#include "cluster/core/alerts/webhook_queue.h"
#include "cluster/core/security/vault.h"
#include "proto/definition.pb-c.h"

struct search {
	vault_visit *visit;
	void *ctx;
	char user[2 * LIMIT_NAME_BYTES];
};

static void search_text(const struct search *s, const char *text)
{
	static const char prefix[] = "secret://";
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz"
				      "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
	char name[LIMIT_NAME_BYTES + 1];

	while ((text = strstr(text, prefix))) {
		text += sizeof prefix - 1;
		const size_t len = strspn(text, letters);

		if (len == 0 || len >= sizeof name)
			continue;
		memcpy(name, text, len);
		name[len] = '\0';
		s->visit(s->ctx, name, s->user);
	}
}

static void search_table(const struct search *s,
			 const Synod__Definition__Table *table)
{
	for (size_t i = 0; i < table->n_sides; i++)
		for (size_t k = 0; k < table->sides[i]->n_mappings; k++) {
			search_text(s, table->sides[i]->mappings[k]->to);
			search_text(s, table->sides[i]->mappings[k]->from);
		}
}

static void search_webhooks(const struct search *s,
			    const Synod__Definition__Sync *sync)
{
	for (enum outbox_hook hook = 0; hook < OUTBOX__N; hook++) {
		const Synod__Definition__Webhook *w =
			outbox_webhook(sync, hook);

		if (!w)
			continue;
		search_text(s, w->url);
		search_text(s, w->secret);
	}
}

void vault_each_use(const Synod__Definition__Definition *d, vault_visit *visit,
		    void *ctx)
{
	struct search s = {.visit = visit, .ctx = ctx};

	for (size_t i = 0; d && i < d->n_connections; i++) {
		const Synod__Definition__Connection *c = d->connections[i];

		snprintf(s.user, sizeof s.user, "connection %s", c->name);
		for (size_t k = 0; k < c->n_options; k++)
			search_text(&s, c->options[k]->value);
	}
	for (size_t i = 0; d && i < d->n_syncs; i++) {
		snprintf(s.user, sizeof s.user, "sync %s", d->syncs[i]->name);
		search_webhooks(&s, d->syncs[i]);
		for (size_t k = 0; k < d->syncs[i]->n_tables; k++)
			search_table(&s, d->syncs[i]->tables[k]);
	}
}
