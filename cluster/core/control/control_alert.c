/* Commands about circuit breakers, alerts and their webhooks. Each change of a
 * breaker or an alert names the version that it follows, so a proposal that is
 * repeated or late has no effect, and the events alternate. */
#include <inttypes.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "cluster/core/alerts/alert.h"
#include "cluster/core/alerts/webhook_queue.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/tasks/breaker.h"
#include "proto/definition.pb-c.h"

static void refuse_outdated(struct control_turn *t)
{
	control_refuse(
		t, ERR_CHANGED,
		"the report of a circuit breaker, alert or webhook is outdated; "
		"it was ignored, which is normal after a failover");
}

static void record_event(struct control_turn *t,
			 const Synod__Definition__Sync *sync,
			 const struct outbox_notice *notice)
{
	const struct control_note note = {
		.type = notice->type,
		.time_us = notice->time_us,
		.about = {.sync = sync->name,
			  .connection = notice->connection}};

	control_say(t, &note, "%s", notice->text);
}

static void notify(struct control_turn *t, const Synod__Definition__Sync *sync,
		   enum outbox_hook hook, const struct outbox_notice *notice)
{
	record_event(t, sync, notice);
	if (outbox_webhook(sync, hook))
		outbox_push(t->kv, (struct outbox_id){sync->id, hook}, notice);
}

/* Its text begins with the name of the sync. */
static struct outbox_notice notice_of(const struct control_turn *t,
				      const Synod__Definition__Sync *sync,
				      const char *type, int64_t time_us)
{
	struct outbox_notice n = {.index = t->index, .time_us = time_us};

	phrase_add(n.type, sizeof n.type, "%s", type);
	phrase_add(n.text, sizeof n.text, "%s: ", sync->name);
	return n;
}

/* -- circuit breakers ------------------------------------------------------ */
static struct outbox_notice notice_of_target(const struct control_turn *t,
					     const Synod__Definition__Sync *s,
					     const char *type,
					     const Synod__Command__Circuit *in)
{
	struct outbox_notice n = notice_of(t, s, type, in->time_us);

	phrase_add(
		n.connection, sizeof n.connection, "%s",
		catalog_name(t->c->catalog, task_connection(in->task_id), "?"));
	return n;
}

static void say_switched(struct control_turn *t,
			 const Synod__Definition__Sync *sync,
			 const Synod__Command__Circuit *in)
{
	struct outbox_notice n = notice_of_target(
		t, sync, in->is_open ? "breaker_opened" : "breaker_closed", in);

	if (in->is_open)
		phrase_add(n.text, sizeof n.text,
			   "the circuit breaker of %s opened after %" PRIu32
			   " failure%s: %.255s",
			   n.connection, in->n_failures,
			   phrase_s(in->n_failures), in->reason);
	else
		phrase_add(
			n.text, sizeof n.text,
			"the circuit breaker of %s closed, and replication has resumed",
			n.connection);
	notify(t, sync, OUTBOX_BREAKER, &n);
}

static void say_fallback(struct control_turn *t,
			 const Synod__Definition__Sync *sync,
			 const Synod__Command__Circuit *in)
{
	struct outbox_notice n = notice_of_target(
		t, sync,
		in->is_fallback ? "fallback_started" : "fallback_ended", in);

	phrase_add(n.text, sizeof n.text, "%s %s", n.connection,
		   in->is_fallback
			   ? "is far behind and is written in net batches"
			   : "has caught up and is written in order again");
	record_event(t, sync, &n);
}

void control_take_circuit(struct control_turn *t,
			  const Synod__Command__Circuit *in)
{
	const struct task *task = tasks_find(&t->c->tasks, in->task_id);
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, task_sync(in->task_id));

	if (!tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) ||
	    !breaker_of(sync) || task->breaker.version != in->base_version) {
		refuse_outdated(t);
		return;
	}
	struct task_breaker b = task->breaker;

	b.version = t->index;
	b.n_failures = in->n_failures;
	b.n_probes = in->n_probes;
	b.probe_us = in->is_open ? in->probe_us : 0;
	/* An entry leaves one event. The task proposes the rest again. */
	if (b.is_open != (in->is_open != 0)) {
		b.is_open = !b.is_open;
		b.n_opened += b.is_open;
		b.since_us = in->time_us;
		say_switched(t, sync, in);
	} else if (b.is_fallback != (in->is_fallback != 0)) {
		b.is_fallback = !b.is_fallback;
		say_fallback(t, sync, in);
	}
	tasks_set_breaker(&t->c->tasks, t->kv, in->task_id, &b);
	t->changed |= CONTROL_CHANGED_PROGRESS;
}

/* -- alerts ---------------------------------------------------------------- */
void control_take_alert(struct control_turn *t, const Synod__Command__Alert *in)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, in->sync_id);
	const enum alert_kind kind = (enum alert_kind)in->kind;
	struct alert alert;

	if (in->kind >= ALERT__KINDS || in->severity >= ALERT__SEVERITIES) {
		control_refuse(
			t, ERR_INVALID,
			"the alert is not valid and was ignored" ADVICE_BUG);
		return;
	}
	alert_read(t->kv, in->sync_id, kind, &alert);
	if (!sync || !sync->alerts || alert.version != in->base_version ||
	    alert.severity == in->severity) {
		refuse_outdated(t);
		return;
	}
	alert = (struct alert){.version = t->index,
			       .severity = (enum alert_severity)in->severity,
			       .since_us = in->time_us};
	phrase_add(alert.text, sizeof alert.text, "%s", in->text);
	alert_write(t->kv, in->sync_id, kind, &alert);
	struct outbox_notice n = notice_of(
		t, sync, alert.severity ? "alert_firing" : "alert_resolved",
		in->time_us);

	phrase_add(n.alert, sizeof n.alert, "%s", alert_kind_name(kind));
	phrase_add(n.severity, sizeof n.severity, "%s",
		   alert_severity_name(alert.severity));
	phrase_add(n.text, sizeof n.text, "%s alert (%s): %s", n.alert,
		   alert.severity ? n.severity : "resolved", alert.text);
	notify(t, sync, OUTBOX_ALERTS, &n);
}

/* -- webhooks -------------------------------------------------------------- */
void control_take_notified(struct control_turn *t,
			   const Synod__Command__Notified *in)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, in->sync_id);
	const struct outbox_id id = {in->sync_id, (enum outbox_hook)in->hook};

	if (!outbox_webhook(sync, id.hook)) {
		refuse_outdated(t);
		return;
	}
	if (!outbox_take_result(t->kv, id, in))
		return;
	struct outbox_notice n =
		notice_of(t, sync, "webhook_failed", in->time_us);

	phrase_add(n.text, sizeof n.text,
		   "the %s webhook failed and is being retried: %.255s",
		   outbox_hook_name(id.hook), in->problem);
	record_event(t, sync, &n);
}

void control_follow_alerts(struct control_turn *t)
{
	struct tasks *tasks = &t->c->tasks;

	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *task = &tasks->list[i];
		const Synod__Definition__Sync *sync =
			task->breaker.version
				? catalog_sync(t->c->catalog,
					       task_sync(task->id))
				: NULL;

		if (sync && !breaker_of(sync))
			tasks_set_breaker(tasks, t->kv, task->id,
					  &(struct task_breaker){0});
	}
	alert_follow(t->kv, t->c->catalog);
	outbox_follow(t->kv, t->c->catalog);
}
