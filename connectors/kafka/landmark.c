#include "connectors/kafka/landmark.h"

#include <stdlib.h>

#include "base/advice.h"

/* For each partition the first record that is so young; at most our offset. */
static rd_kafka_resp_err_t ask_young(struct kafka_client *c, const char *topic,
				     const struct kafka_mark *m,
				     int64_t time_ms, int64_t *out)
{
	rd_kafka_topic_partition_list_t *list =
		rd_kafka_topic_partition_list_new(m->n_partitions);

	for (int p = 0; p < m->n_partitions; p++)
		rd_kafka_topic_partition_list_add(list, topic, p)->offset =
			time_ms;
	rd_kafka_resp_err_t code =
		rd_kafka_offsets_for_times(c->rk, list, KAFKA_REQUEST_MS);
	for (int i = 0; !code && i < list->cnt; i++) {
		const rd_kafka_topic_partition_t *p = &list->elems[i];
		int64_t next = m->partitions[p->partition].next;

		code = p->err;
		out[p->partition] =
			p->offset >= 0 && p->offset < next ? p->offset : next;
	}
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

int kafka_landmark_is_gone(struct kafka_client *c, const char *topic,
			   const struct kafka_mark *m, int *partition,
			   struct err *e)
{
	if (!m->landmark_ms)
		return 0;
	int64_t *young = mem_zero((size_t)m->n_partitions, sizeof *young);
	rd_kafka_resp_err_t code =
		ask_young(c, topic, m, m->landmark_ms, young);
	int p = 0;

	while (p < m->n_partitions && young[p] >= m->partitions[p].landmark)
		p++;
	free(young);
	if (code)
		return err_set(
			e, ERR_BUSY,
			"could not read the record timestamps of topic %s: %s" ADVICE_RETRY,
			topic, rd_kafka_err2str(code));
	if (p == m->n_partitions)
		return 0;
	*partition = p;
	return 1;
}

/* The new one is asked for first: if the old one stands behind that, both are
 * of one topic. */
int kafka_landmark_move(struct kafka_client *c, const char *topic,
			struct kafka_mark *m, int64_t time_ms, int *partition)
{
	int64_t *young = mem_zero((size_t)m->n_partitions, sizeof *young);
	int rc = ask_young(c, topic, m, time_ms, young)
			 ? ERR_BUSY
			 : kafka_landmark_is_gone(c, topic, m, partition, NULL);

	for (int p = 0; rc == 0 && p < m->n_partitions; p++)
		m->partitions[p].landmark = young[p];
	if (rc == 0)
		m->landmark_ms = time_ms;
	free(young);
	return rc;
}
