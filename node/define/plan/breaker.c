/* Compares `retry`, `breaker` and `alerts`. */
#include <inttypes.h>

#include "cluster/core/alerts/webhook_queue.h"
#include "node/define/plan/internal.h"

/* Omits a duration of 0. */
static void put_time(struct plan_text *l, const char *name, uint32_t ms)
{
	char text[CONFIG_VALUE_TEXT_MAX];

	if (!ms)
		return;
	config_value_put_duration(ms, text);
	line_put(l, "%s%s %s", l->text[0] ? ", " : "", name, text);
}

static void put_count(struct plan_text *l, const char *name, uint32_t n)
{
	if (n)
		line_put(l, "%s%s %" PRIu32, l->text[0] ? ", " : "", name, n);
}

static void put_retry(struct plan_text *l, const Synod__Definition__Sync *s)
{
	if (!s->retry)
		return;
	put_time(l, "first", s->retry->first_ms);
	put_time(l, "max", s->retry->max_ms);
}

static void put_breaker(struct plan_text *l, const Synod__Definition__Sync *s)
{
	const Synod__Definition__Breaker *b = s->breaker;

	if (!b)
		return;
	put_count(l, "open_after", b->open_after);
	put_time(l, "probe", b->probe_ms);
	put_time(l, "slow", b->slow_ms);
	if (!b->fallback)
		return;
	put_time(l, "fallback.behind", b->fallback->behind_ms);
	put_time(l, "fallback.batch_every", b->fallback->every_ms);
}

static void put_alerts(struct plan_text *l, const Synod__Definition__Sync *s)
{
	const Synod__Definition__Alerts *a = s->alerts;

	if (!a)
		return;
	put_time(l, "lag_warn", a->lag_warn_ms);
	put_time(l, "lag_crit", a->lag_crit_ms);
	put_count(l, "dlq_warn", a->dlq_warn);
	put_count(l, "dlq_crit", a->dlq_crit);
	put_time(l, "failing_warn", a->failing_warn_ms);
	put_time(l, "failing_crit", a->failing_crit_ms);
	put_time(l, "fire_after", a->fire_after_ms);
	put_time(l, "recover_after", a->recover_after_ms);
}

static const char *webhook_text(struct plan_comparison *k,
				const Synod__Definition__Sync *s,
				enum outbox_hook hook)
{
	const Synod__Definition__Webhook *w = outbox_webhook(s, hook);

	if (!w)
		return "none";
	return w->secret[0] ? line_format(k->plan, "%s, signed with %s", w->url,
					  w->secret)
			    : w->url;
}

void compare_breaker(struct plan_comparison *k,
		     const Synod__Definition__Sync *was,
		     const Synod__Definition__Sync *s, struct line_subject what)
{
	static const struct {
		const char *name, *absent;
		void (*put)(struct plan_text *l,
			    const Synod__Definition__Sync *s);
	} keys[] = {{"retry", "default", put_retry},
		    {"breaker", "none", put_breaker},
		    {"alerts", "none", put_alerts}};

	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
		struct plan_text a = {0}, b = {0};

		keys[i].put(&a, was);
		keys[i].put(&b, s);
		compare_setting(k, what, keys[i].name,
				a.text[0] ? a.text : keys[i].absent,
				b.text[0] ? b.text : keys[i].absent);
	}
	compare_setting(k, what, "breaker.webhook",
			webhook_text(k, was, OUTBOX_BREAKER),
			webhook_text(k, s, OUTBOX_BREAKER));
	compare_setting(k, what, "alerts.webhook",
			webhook_text(k, was, OUTBOX_ALERTS),
			webhook_text(k, s, OUTBOX_ALERTS));
}
