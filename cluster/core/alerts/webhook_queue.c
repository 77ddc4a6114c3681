#include "cluster/core/alerts/webhook_queue.h"

#include "cluster/core/control/key.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/definition.pb-c.h"

enum { OUTBOX_KEY = 17, OUTBOX_PREFIX = 9, QUEUE_HEAD = 20, NOTICE_TEXTS = 5 };

const char *outbox_hook_name(enum outbox_hook hook)
{
	return hook == OUTBOX_BREAKER ? "breaker" : "alerts";
}

const Synod__Definition__Webhook *
outbox_webhook(const Synod__Definition__Sync *sync, enum outbox_hook hook)
{
	if (sync && hook == OUTBOX_BREAKER && sync->breaker)
		return sync->breaker->webhook;
	if (sync && hook == OUTBOX_ALERTS && sync->alerts)
		return sync->alerts->webhook;
	return NULL;
}

static struct key key_of_notice(struct outbox_id id, uint64_t index)
{
	struct key k = key_of_u32(KEY_OUTBOX, id.sync_id);

	key_u32(&k, id.hook);
	key_u64(&k, index);
	return k;
}

void outbox_read(const struct kv *kv, struct outbox_id id,
		 struct webhook_outbox *out)
{
	struct bytes v;

	*out = (struct webhook_outbox){0};
	if (!key_get(kv, key_of_notice(id, 0), &v))
		return;
	CHECK(v.len >= QUEUE_HEAD);
	out->n_pending = get_u32(v.data);
	out->n_dropped = get_u64(v.data + 4);
	out->failing_us = (int64_t)get_u64(v.data + 12);
	key_text_read(v, QUEUE_HEAD, out->problem, sizeof out->problem - 1);
}

static void write_queue(const struct kv *kv, struct outbox_id id,
			const struct webhook_outbox *queue)
{
	uint8_t buf[QUEUE_HEAD + 2 + sizeof queue->problem];

	put_u32(buf, queue->n_pending);
	put_u64(buf + 4, queue->n_dropped);
	put_u64(buf + 12, (uint64_t)queue->failing_us);
	key_put(kv, key_of_notice(id, 0),
		(struct bytes){
			buf, key_text_write(buf, QUEUE_HEAD, queue->problem)});
}

bool outbox_first(const struct kv *kv, struct outbox_id id,
		  struct outbox_notice *out)
{
	const struct key queue = key_of_notice(id, 0);
	struct key at = queue;
	struct bytes v;

	if (!key_next(kv, &at, OUTBOX_KEY, &v) ||
	    memcmp(at.data, queue.data, OUTBOX_PREFIX) != 0)
		return false;
	CHECK(v.len >= 8);
	out->index = get_u64_be(at.data + OUTBOX_PREFIX);
	out->time_us = (int64_t)get_u64(v.data);
	size_t end = key_text_read(v, 8, out->type, sizeof out->type - 1);

	end = key_text_read(v, end, out->connection,
			    sizeof out->connection - 1);
	end = key_text_read(v, end, out->alert, sizeof out->alert - 1);
	end = key_text_read(v, end, out->severity, sizeof out->severity - 1);
	key_text_read(v, end, out->text, sizeof out->text - 1);
	return true;
}

void outbox_push(const struct kv *kv, struct outbox_id id,
		 const struct outbox_notice *notice)
{
	const char *const texts[NOTICE_TEXTS] = {
		notice->type, notice->connection, notice->alert,
		notice->severity, notice->text};
	uint8_t buf[sizeof *notice + sizeof(uint16_t[NOTICE_TEXTS])];
	struct outbox_notice oldest;
	struct webhook_outbox queue;
	size_t len = 8;

	CHECK(notice->index > 0);
	outbox_read(kv, id, &queue);
	if (queue.n_pending < LIMIT_WEBHOOK_QUEUE) {
		queue.n_pending++;
	} else {
		CHECK(outbox_first(kv, id, &oldest));
		key_del(kv, key_of_notice(id, oldest.index));
		queue.n_dropped++;
	}
	write_queue(kv, id, &queue);
	put_u64(buf, (uint64_t)notice->time_us);
	for (size_t i = 0; i < NOTICE_TEXTS; i++)
		len = key_text_write(buf, len, texts[i]);
	key_put(kv, key_of_notice(id, notice->index), (struct bytes){buf, len});
}

bool outbox_take_result(const struct kv *kv, struct outbox_id id,
			const Synod__Command__Notified *in)
{
	struct outbox_notice first;
	struct webhook_outbox queue;

	if (!outbox_first(kv, id, &first) || first.index != in->index)
		return false;
	outbox_read(kv, id, &queue);
	const bool begins_to_fail = in->problem[0] && !queue.problem[0];

	if (begins_to_fail)
		queue.failing_us = in->time_us;
	task_text_set(queue.problem, in->problem);
	if (!in->problem[0]) {
		key_del(kv, key_of_notice(id, first.index));
		queue.n_pending--;
		queue.failing_us = 0;
	}
	write_queue(kv, id, &queue);
	return begins_to_fail;
}

void outbox_follow(const struct kv *kv, const struct catalog *catalog)
{
	struct key at = key_table(KEY_OUTBOX);
	struct bytes v;

	while (key_next(kv, &at, OUTBOX_KEY, &v))
		if (!outbox_webhook(
			    catalog_sync(catalog, key_id(&at)),
			    (enum outbox_hook)key_get_u32(key_bytes(&at), 5)))
			key_del(kv, at);
}
