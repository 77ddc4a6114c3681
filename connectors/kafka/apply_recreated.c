/* Notices a topic that was deleted and created again, and so has lost the
 * task's messages. Retention and compaction do not change a topic's ID.
 *
 * The record of a topic (checkpoint.h) has the ID that it had when the task
 * wrote to it. It is replaced only after the cluster has stored the notice.
 * Reading the records takes a scan of the checkpoint topic. For the topics of
 * the tables, a digest of their IDs in the checkpoint usually saves that. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/event/notice.h"
#include "connectors/kafka/apply.h"
#include "connectors/kafka/topic_id.h"

enum { WATCH_MS = 5000, NOTICE_BYTES = 256 };

/* Prepares a request for n outputs. The caller frees its topics. */
static struct kafka_id_request request_ids(struct apply_handle *h,
					   const struct kafka_output *outputs,
					   size_t n)
{
	const struct kafka_id_request q = {
		.cluster = &h->producers[0].cluster,
		.broker = &h->id_broker,
		.topics = mem_zero(n + 1, sizeof *q.topics),
		.n = n};

	for (size_t i = 0; i < n; i++)
		q.topics[i].name = outputs[i].name;
	return q;
}

static int learn_ids(struct apply_handle *h, struct kafka_output *outputs,
		     size_t n, struct err *e)
{
	struct kafka_id_request q = request_ids(h, outputs, n);
	const int rc =
		kafka_cluster_retry(q.cluster, kafka_topic_ids_ask, &q, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		outputs[i].id = q.topics[i].id;
	free(q.topics);
	return rc;
}

static uint64_t digest_fixed_ids(const struct apply_handle *h)
{
	uint64_t digest = 0;

	for (size_t i = 1; i < h->n_fixed; i++)
		digest += h->outputs[i].id;
	return digest;
}

/* The next checkpoint then replaces the topic's record. */
static int report_recreated(struct apply_handle *h, struct kafka_output *o,
			    uint64_t table_id, struct err *e)
{
	char text[NOTICE_BYTES];

	(void)snprintf(
		text, sizeof text,
		"earlier messages are gone, because topic %.80s was deleted and created again; "
		"send the rows again with an incremental snapshot",
		o->name);
	const int rc = event_report_lost_topic(
		h->maker, &(struct event_lost_topic){o->name, table_id, text},
		e);

	o->is_written |= rc == 0;
	return rc;
}

static int compare_with_record(struct apply_handle *h, struct kafka_output *o,
			       struct err *e)
{
	struct kafka_topic_record record = {0};
	const int rc =
		o->id ? kafka_outputs_find_record(h, o->name, &record, e) : 0;

	if (rc <= 0 || !record.id || record.id == o->id)
		return rc < 0 ? rc : 0;
	return report_recreated(h, o, record.table_id, e);
}

int kafka_recreated_check_fixed(struct apply_handle *h, struct err *e)
{
	int rc = learn_ids(h, h->outputs + 1, h->n_fixed - 1, e);
	const uint64_t digest = digest_fixed_ids(h);
	const bool may_differ = h->at.ids && h->at.ids != digest;

	for (size_t i = 1; may_differ && rc == 0 && i < h->n_fixed; i++)
		rc = compare_with_record(h, &h->outputs[i], e);
	if (rc == 0)
		h->at.ids = digest;
	h->watched_ms = wait_now_ms();
	return rc;
}

int kafka_recreated_check_routed(struct apply_handle *h, struct kafka_output *o,
				 struct err *e)
{
	const int rc = learn_ids(h, o, 1, e);

	return rc ? rc : compare_with_record(h, o, e);
}

/* 1: the topic's record must be replaced. */
static int take_id(struct apply_handle *h, struct kafka_output *o, uint64_t id,
		   struct err *e)
{
	if (!o->table || !id || id == o->id)
		return 0;
	const bool has_lost_own = o->id && o->is_written;

	o->id = id;
	o->is_recorded = false;
	const int rc = has_lost_own ? report_recreated(h, o, o->table_id, e)
				    : compare_with_record(h, o, e);

	return rc ? rc : o->is_written;
}

int kafka_recreated_watch(struct apply_handle *h, struct err *e)
{
	if (wait_now_ms() - h->watched_ms < WATCH_MS)
		return 0;
	struct kafka_id_request q =
		request_ids(h, h->outputs + 1, h->n_outputs - 1);
	struct err ignored = {0};
	bool must_store = false;
	int rc = 0;

	/* A broker that does not answer is asked again the next time. */
	(void)kafka_topic_ids_ask(&q, &ignored);
	for (size_t i = 0; rc >= 0 && i < q.n; i++) {
		rc = take_id(h, &h->outputs[i + 1], q.topics[i].id, e);
		must_store |= rc > 0;
	}
	free(q.topics);
	kafka_tail_close(&h->tail);
	h->watched_ms = wait_now_ms();
	if (rc < 0)
		return rc;
	h->at.ids = digest_fixed_ids(h);
	return must_store;
}
