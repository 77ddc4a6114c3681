#include "cluster/core/alerts/alert.h"

#include "cluster/core/control/key.h"
#include "proto/definition.pb-c.h"

enum { ALERT_KEY = 9, ALERT_HEAD = 20 };

const char *alert_kind_name(enum alert_kind kind)
{
	static const char *const names[ALERT__KINDS] = {"lag", "dlq",
							"failing"};

	return names[kind];
}

const char *alert_severity_name(enum alert_severity severity)
{
	static const char *const names[ALERT__SEVERITIES] = {"ok", "warning",
							     "critical"};

	return names[severity];
}

uint64_t alert_threshold(const Synod__Definition__Alerts *settings,
			 enum alert_kind kind, enum alert_severity severity)
{
	const uint32_t all[ALERT__KINDS][ALERT__SEVERITIES] = {
		{0, settings->lag_warn_ms, settings->lag_crit_ms},
		{0, settings->dlq_warn, settings->dlq_crit},
		{0, settings->failing_warn_ms, settings->failing_crit_ms}};

	return (uint64_t)all[kind][severity] * (kind == ALERT_DLQ ? 1 : 1000);
}

/* -- in the state ---------------------------------------------------------- */
static struct key key_of_alert(uint32_t sync_id, enum alert_kind kind)
{
	struct key k = key_of_u32(KEY_ALERT, sync_id);

	key_u32(&k, kind);
	return k;
}

void alert_read(const struct kv *kv, uint32_t sync_id, enum alert_kind kind,
		struct alert *out)
{
	struct bytes v;

	*out = (struct alert){0};
	if (!key_get(kv, key_of_alert(sync_id, kind), &v))
		return;
	CHECK(v.len >= ALERT_HEAD);
	CHECK(get_u32(v.data + 8) < ALERT__SEVERITIES);
	out->version = get_u64(v.data);
	out->severity = (enum alert_severity)get_u32(v.data + 8);
	out->since_us = (int64_t)get_u64(v.data + 12);
	key_text_read(v, ALERT_HEAD, out->text, sizeof out->text - 1);
}

void alert_write(const struct kv *kv, uint32_t sync_id, enum alert_kind kind,
		 const struct alert *alert)
{
	uint8_t buf[ALERT_HEAD + 2 + ALERT_TEXT_MAX];

	put_u64(buf, alert->version);
	put_u32(buf + 8, alert->severity);
	put_u64(buf + 12, (uint64_t)alert->since_us);
	key_put(kv, key_of_alert(sync_id, kind),
		(struct bytes){buf,
			       key_text_write(buf, ALERT_HEAD, alert->text)});
}

void alert_follow(const struct kv *kv, const struct catalog *catalog)
{
	struct key at = key_table(KEY_ALERT);
	struct bytes v;

	while (key_next(kv, &at, ALERT_KEY, &v)) {
		const Synod__Definition__Sync *sync =
			catalog_sync(catalog, key_id(&at));

		if (!sync || !sync->alerts)
			key_del(kv, at);
	}
}

/* -- hysteresis ------------------------------------------------------------ */
enum alert_severity alert_judge(struct alert_watch *w,
				const Synod__Definition__Alerts *settings,
				const struct alert_sample *sample)
{
	enum alert_severity result = ALERT_OK;

	for (enum alert_severity s = ALERT_WARNING; s < ALERT__SEVERITIES;
	     s++) {
		const uint64_t threshold =
			alert_threshold(settings, sample->kind, s);
		const bool is_firing = s <= sample->current;
		const bool is_reached =
			threshold && (sample->value >= threshold ||
				      (is_firing && sample->is_at_least));

		if (!w->has_begun || is_reached != w->is_reached[s])
			w->since_us[s] = sample->now_us;
		w->is_reached[s] = is_reached;
		const int64_t for_ms = (sample->now_us - w->since_us[s]) / 1000;
		const bool fires =
			is_reached && for_ms >= settings->fire_after_ms;
		const bool recovers =
			!is_reached &&
			(!threshold || for_ms >= settings->recover_after_ms);

		if (is_firing ? !recovers : fires)
			result = s;
	}
	w->has_begun = true;
	return result;
}
