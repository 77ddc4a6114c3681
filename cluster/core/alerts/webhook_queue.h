/* The events that a webhook has not accepted yet, in the order of the
 * log. The event log drops its oldest entries, so an event for a webhook is
 * copied here by the entry that causes it. Each webhook of each sync has its
 * own queue of at most LIMIT_WEBHOOK_QUEUE. The leader sends the first of a
 * queue and proposes the result (Command.notified).
 *
 * Key: "@" u32 sync u32 hook u64 index. Index 0 is the queue itself: u32
 * pending, u64 dropped, i64 failing_us, problem. Any other is a notice: i64
 * time_us, type, connection, alert, severity, text. Texts have a u16 length.
 * Pure. */
#ifndef CLUSTER_CORE_ALERTS_WEBHOOK_QUEUE_H
#define CLUSTER_CORE_ALERTS_WEBHOOK_QUEUE_H

#include "cluster/core/control/control.h"

/* The numbers are in the log. */
enum outbox_hook { OUTBOX_BREAKER, OUTBOX_ALERTS, OUTBOX__N };
enum { OUTBOX_WORD_MAX = 32 };

struct outbox_id {
	uint32_t sync_id;
	enum outbox_hook hook;
};

struct webhook_outbox {
	uint32_t n_pending;
	uint64_t n_dropped;
	int64_t failing_us;          /* the first attempt that failed, or 0 */
	char problem[TASK_TEXT_MAX]; /* of the last one; "": it succeeded */
};

/* Texts that do not apply are empty. */
struct outbox_notice {
	uint64_t index; /* of the event */
	int64_t time_us;
	char type[OUTBOX_WORD_MAX];
	char connection[LIMIT_NAME_BYTES + 1];
	char alert[OUTBOX_WORD_MAX], severity[OUTBOX_WORD_MAX];
	char text[CONTROL_EVENT_TEXT_MAX];
};

const char *outbox_hook_name(enum outbox_hook hook); /* "breaker" */
/* NULL: the sync, which may be NULL, has no such webhook. */
const Synod__Definition__Webhook *
outbox_webhook(const Synod__Definition__Sync *sync, enum outbox_hook hook);

void outbox_read(const struct kv *kv, struct outbox_id id,
		 struct webhook_outbox *out);
/* False: the queue is empty. */
bool outbox_first(const struct kv *kv, struct outbox_id id,
		  struct outbox_notice *out);

void outbox_push(const struct kv *kv, struct outbox_id id,
		 const struct outbox_notice *notice);
/* The result of an attempt; one about any notice but the first is ignored.
 * True: the webhook has begun to fail. */
bool outbox_take_result(const struct kv *kv, struct outbox_id id,
			const Synod__Command__Notified *in);
/* Removes the queues of webhooks that are no longer defined. */
void outbox_follow(const struct kv *kv, const struct catalog *catalog);

#endif
