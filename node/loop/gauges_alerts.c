/* Metrics of circuit breakers, alerts, webhooks, backlogs and notices. They
 * come from the replicated state, so all nodes report them. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cluster/core/tasks/breaker.h"
#include "node/admin/overview/overview.h"
#include "node/loop/gauges.h"
#include "node/node.h"

__attribute__((format(printf, 4, 5))) static void
show(struct stats *s, const char *name, uint64_t value, const char *fmt, ...)
{
	char label[METRIC_LABEL_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(label, sizeof label, fmt, args);
	va_end(args);
	struct metric *m = stats_series(s, name, label);

	metric_set(m, (int64_t)value);
	metric_hide(m, false);
}

#define TARGET "sync=\"%s\",side=\"%s\""
#define WEBHOOK "sync=\"%s\",webhook=\"%s\""

static void show_breaker(struct stats *s, const struct catalog *catalog,
			 const struct task *t)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(catalog, task_sync(t->id));
	const char *side = catalog_name(catalog, task_connection(t->id), "?");
	const struct task_breaker *b = &t->breaker;

	if (!breaker_of(sync))
		return;
	show(s, "synod_breaker_open", b->is_open, TARGET, sync->name, side);
	show(s, "synod_breaker_opened_total", b->n_opened, TARGET, sync->name,
	     side);
	show(s, "synod_breaker_fallback", b->is_fallback, TARGET, sync->name,
	     side);
}

static void show_sync(struct stats *s, const char *name,
		      const Synod__Admin__SyncInfo *info)
{
	for (size_t i = 0; i < info->n_alerts; i++) {
		const Synod__Admin__AlertInfo *a = info->alerts[i];
		const bool is_warning = strcmp(a->severity, "warning") == 0;

		show(s, "synod_alert_severity",
		     strcmp(a->severity, "critical") == 0 ? 2 : is_warning,
		     "sync=\"%s\",alert=\"%s\"", name, a->name);
	}
	for (size_t i = 0; i < info->n_webhooks; i++) {
		const Synod__Admin__WebhookInfo *w = info->webhooks[i];

		show(s, "synod_webhook_pending", w->n_pending, WEBHOOK, name,
		     w->name);
		show(s, "synod_webhook_failing", w->problem[0] != '\0', WEBHOOK,
		     name, w->name);
		show(s, "synod_webhook_dropped_total", w->n_dropped, WEBHOOK,
		     name, w->name);
	}
}

static void show_delivery(struct stats *s, const char *name,
			  const Synod__Admin__SyncInfo *info)
{
	uint64_t index_bytes = 0;

	for (size_t i = 0; i < info->n_backlogs; i++) {
		const Synod__Admin__BacklogInfo *b = info->backlogs[i];
		const bool is_warning = strcmp(b->state, "warning") == 0;

		show(s, "synod_backlog_bytes", b->bytes, TARGET, name,
		     b->target);
		show(s, "synod_backlog_limit_bytes", b->limit, TARGET, name,
		     b->target);
		show(s, "synod_backlog_state",
		     is_warning || strcmp(b->state, "ok") == 0 ? is_warning : 2,
		     TARGET, name, b->target);
	}
	for (size_t i = 0; i < info->n_key_indexes; i++)
		index_bytes += info->key_indexes[i]->bytes;
	if (info->n_key_indexes)
		show(s, "synod_key_index_bytes", index_bytes, "sync=\"%s\"",
		     name);
	show(s, "synod_loss_notices", info->n_losses, "sync=\"%s\"", name);
}

/* Syncs and their keys come and go. */
static void hide_all(struct stats *s)
{
	static const char *const prefixes[] = {
		"synod_alert_",     "synod_breaker_", "synod_backlog_",
		"synod_key_index_", "synod_loss_",    "synod_webhook_"};

	for (struct metric *m = s->registry.head; m; m = m->next)
		for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
			if (!strncmp(m->name, prefixes[i], strlen(prefixes[i])))
				metric_hide(m, true);
}

void gauges_read_alerts(struct node *n)
{
	struct stats *s = &n->ground.stats;
	struct arena arena;
	struct overview_builder o = {
		.admin = &n->admin,
		.arena = &arena,
		.view = decided_view(&n->ground.machine.decided)};

	hide_all(s);
	o.all = o.view ? catalog_definition(o.view->catalog) : NULL;
	arena_init(&arena, 4096);
	for (size_t i = 0; o.all && i < o.view->tasks.n; i++)
		show_breaker(s, o.view->catalog, &o.view->tasks.list[i]);
	for (size_t i = 0; o.all && i < o.all->n_syncs; i++) {
		Synod__Admin__SyncInfo info;

		synod__admin__sync_info__init(&info);
		overview_alerts(&o, o.all->syncs[i], &info);
		show_sync(s, o.all->syncs[i]->name, &info);
		overview_delivery(&o, o.all->syncs[i], &info);
		show_delivery(s, o.all->syncs[i]->name, &info);
	}
	arena_free(&arena);
	view_unref(o.view);
}
