/* Alerts: the thresholds of a sync, and which of them are exceeded. The leader
 * measures and proposes each change of severity (Command.alert), so an alert
 * survives a failover without firing again.
 *
 * Key: "!" u32 sync u32 kind. Value: u64 version, u32 severity, i64 since_us,
 * u16 length and text. Pure. */
#ifndef CLUSTER_CORE_ALERTS_ALERT_H
#define CLUSTER_CORE_ALERTS_ALERT_H

#include "base/kv.h"
#include "cluster/core/definitions/catalog.h"

/* The numbers of both enums are in the log. */
enum alert_kind { ALERT_LAG, ALERT_DLQ, ALERT_FAILING, ALERT__KINDS };
enum alert_severity {
	ALERT_OK,
	ALERT_WARNING,
	ALERT_CRITICAL,
	ALERT__SEVERITIES
};
enum { ALERT_TEXT_MAX = 400 };

struct alert {
	uint64_t version; /* the entry that changed it last; 0: none did */
	enum alert_severity severity;
	int64_t since_us;
	char text[ALERT_TEXT_MAX];
};

const char *alert_kind_name(enum alert_kind kind);             /* "lag" */
const char *alert_severity_name(enum alert_severity severity); /* "ok" */
/* In microseconds or dead letters; 0: there is none. */
uint64_t alert_threshold(const Synod__Definition__Alerts *settings,
			 enum alert_kind kind, enum alert_severity severity);

/* Zeros if it has never fired. */
void alert_read(const struct kv *kv, uint32_t sync_id, enum alert_kind kind,
		struct alert *out);
void alert_write(const struct kv *kv, uint32_t sync_id, enum alert_kind kind,
		 const struct alert *alert);
/* Removes those of syncs that are gone or have no `alerts` any more. */
void alert_follow(const struct kv *kv, const struct catalog *catalog);

/* -- hysteresis ------------------------------------------------------------ */
/* What one observer has seen of one alert. Zero it to begin. */
struct alert_watch {
	bool has_begun;
	/* For each severity: was it reached last time, and since when is that
	 * answer the same? */
	bool is_reached[ALERT__SEVERITIES];
	int64_t since_us[ALERT__SEVERITIES];
};

struct alert_sample {
	enum alert_kind kind;
	enum alert_severity current;
	uint64_t value;
	bool is_at_least; /* the true value may be higher: nothing recovers */
	int64_t now_us;   /* monotonic */
};

/* The severity that the alert should have. It rises when a threshold has been
 * reached for all of `fire_after`, and falls when the current one has not been
 * reached for all of `recover_after`. */
enum alert_severity alert_judge(struct alert_watch *w,
				const Synod__Definition__Alerts *settings,
				const struct alert_sample *sample);

#endif
