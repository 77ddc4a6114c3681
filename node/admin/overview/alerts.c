/* Circuit breakers, alerts and webhooks in the overview. All of it comes from
 * the replicated state, so every node reports the same. */
#include "cluster/core/alerts/alert.h"
#include "cluster/core/alerts/webhook_queue.h"
#include "cluster/core/control/command.h"
#include "cluster/core/tasks/breaker.h"
#include "node/admin/overview/overview.h"

Synod__Admin__BreakerInfo *overview_breaker(struct overview_builder *o,
					    const struct task *t)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(o->view->catalog, task_sync(t->id));
	const struct task_breaker *b = &t->breaker;

	if (!breaker_of(sync))
		return NULL;
	Synod__Admin__BreakerInfo *out = overview_list(o, 1, sizeof *out);
	const bool is_probing =
		b->probe_us <= clock_wall_us(&o->admin->ground->clock) &&
		!tasks_is_paused(&o->view->tasks, sync->id, 0);

	synod__admin__breaker_info__init(out);
	out->state = command_text(!b->is_open  ? "closed"
				  : is_probing ? "half-open"
					       : "open");
	out->n_failures = b->n_failures;
	out->since_us = b->since_us;
	out->probe_us = b->probe_us;
	out->n_opened = b->n_opened;
	out->is_fallback = b->is_fallback;
	return out;
}

struct reading {
	struct overview_builder *o;
	const Synod__Definition__Sync *sync;
	Synod__Admin__SyncInfo *out;
};

static void add_alert(const struct kv *kv, struct reading *r,
		      enum alert_kind kind)
{
	const Synod__Definition__Alerts *settings = r->sync->alerts;
	const uint64_t warn = alert_threshold(settings, kind, ALERT_WARNING);
	const uint64_t crit = alert_threshold(settings, kind, ALERT_CRITICAL);
	const double unit = kind == ALERT_DLQ ? 1 : 1e6;
	struct alert alert;

	if (!warn && !crit)
		return;
	Synod__Admin__AlertInfo *info = overview_list(r->o, 1, sizeof *info);

	alert_read(kv, r->sync->id, kind, &alert);
	synod__admin__alert_info__init(info);
	info->name = command_text(alert_kind_name(kind));
	info->severity = command_text(alert_severity_name(alert.severity));
	info->warn = (double)warn / unit;
	info->crit = (double)crit / unit;
	info->since_us = alert.since_us;
	info->text = arena_strdup(r->o->arena, alert.text);
	r->out->alerts[r->out->n_alerts++] = info;
}

static void add_webhook(const struct kv *kv, struct reading *r,
			enum outbox_hook hook)
{
	Synod__Admin__WebhookInfo *info = overview_list(r->o, 1, sizeof *info);
	struct webhook_outbox queue;

	outbox_read(kv, (struct outbox_id){r->sync->id, hook}, &queue);
	synod__admin__webhook_info__init(info);
	info->name = command_text(outbox_hook_name(hook));
	info->n_pending = queue.n_pending;
	info->n_dropped = queue.n_dropped;
	info->problem = arena_strdup(r->o->arena, queue.problem);
	info->failing_us = queue.failing_us;
	r->out->webhooks[r->out->n_webhooks++] = info;
}

static void read_all(const struct kv *kv, void *ctx)
{
	struct reading *r = ctx;

	for (enum alert_kind kind = 0; r->sync->alerts && kind < ALERT__KINDS;
	     kind++)
		add_alert(kv, r, kind);
	for (enum outbox_hook hook = 0; hook < OUTBOX__N; hook++)
		if (outbox_webhook(r->sync, hook))
			add_webhook(kv, r, hook);
}

void overview_alerts(struct overview_builder *o,
		     const Synod__Definition__Sync *sync,
		     Synod__Admin__SyncInfo *out)
{
	if (!sync->alerts && !sync->breaker)
		return;
	out->alerts = overview_list(o, ALERT__KINDS, sizeof(void *));
	out->webhooks = overview_list(o, OUTBOX__N, sizeof(void *));
	state_read(o->admin->ground->state, read_all,
		   &(struct reading){o, sync, out});
}
