/* How an owner takes the task over. The order matters:
 *
 *   1. It gets all transactional ids, which ends what others have open.
 *   2. Only then it reads the checkpoint, and stops at a higher epoch.
 *   3. It commits its epoch with each id.
 *
 * Kafka gives an id to whoever asks last, also to an older owner. One that asks
 * in front of a commit of step 3 makes it fail, so nothing is written; one that
 * asks behind it reads the epoch. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/kafka/apply.h"
#include "proto/definition.pb-c.h"

enum {
	ARENA_BYTES = 64 << 10,
	ID_BYTES = 64,
	/* By which the clocks of nodes and brokers may differ. */
	SKEW_MS = 15 * 60 * 1000,
};

int kafka_apply_read_checkpoint(struct apply_handle *h, struct err *e)
{
	bool has_claimed = h->at.epoch == h->setup.epoch;
	int rc = kafka_checkpoint_read(&h->tail, &h->records, e);

	h->at = h->records.newest;
	if (rc == 0 && h->at.epoch > h->setup.epoch)
		return err_set(
			e, ERR_FENCED,
			"the checkpoint in topic %s belongs to epoch %" PRIu64
			", but this task has epoch %" PRIu64 ADVICE_FENCED,
			h->records.topic, h->at.epoch, h->setup.epoch);
	if (rc || h->at.epoch)
		return rc;
	/* The next handle is told how far the cluster knows that we were. */
	if (has_claimed)
		return err_set(
			e, ERR_BUSY,
			"the checkpoint is missing from topic %s" ADVICE_RETRY,
			h->records.topic);
	if (h->setup.known_index &&
	    !kafka_option_is(&h->options, "lost", "skip"))
		return err_set(
			e, ERR_INVALID,
			"the checkpoint is missing from topic %s: it was deleted, "
			"or this is a different Kafka cluster; "
			"check `brokers`, "
			"or set lost: "
			"skip on the connection to continue after Synod's last messages (or re-send all if none are left)",
			h->records.topic);
	return 0;
}

static uint32_t digest_of(const struct apply_handle *h, const char *option)
{
	const char *text = option_find(&h->options, option);

	return kafka_murmur2(bytes_of_text(text ? text : ""));
}

uint64_t kafka_apply_naming(const struct apply_handle *h)
{
	static const char *const routing[] = {"routes", "outbox"};
	uint64_t digest =
		(uint64_t)digest_of(h, "prefix") << 32 | digest_of(h, "topic");

	/* Without these options it must stay what earlier releases stored. */
	for (size_t i = 0; i < sizeof routing / sizeof routing[0]; i++)
		if (option_find(&h->options, routing[i]))
			digest += digest_of(h, routing[i]);
	/* A renamed table keeps its ID, but its new topic has never existed. */
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const Synod__Definition__Table *t = h->setup.tables[i].table;

		if (t->n_sides && t->sides[0]->former && t->sides[0]->former[0])
			digest += kafka_murmur2(
				bytes_of_text(event_topic(h->maker, i)));
	}
	return digest;
}

static void close_producers(struct apply_handle *h)
{
	for (size_t i = 0; i < KAFKA_IDS; i++)
		kafka_producer_close(&h->producers[i]);
	kafka_broker_close(&h->id_broker);
	h->is_connected = false;
	h->turn = 0;
}

static int open_producers(struct apply_handle *h, bool has_ids, struct err *e)
{
	char id[ID_BYTES];
	const struct kafka_producer_spec spec = {.options = &h->options,
						 .is_interrupted =
							 &h->is_interrupted,
						 .bell = &h->bell,
						 .id = has_ids ? id : NULL};
	int rc = 0;

	close_producers(h);
	for (int i = 0; rc == 0 && i < (has_ids ? KAFKA_IDS : 1); i++) {
		snprintf(id, sizeof id, "synod-%s-%" PRIu32 "-%d",
			 h->records.cluster, h->setup.task_id, i);
		rc = kafka_producer_open(&h->producers[i], &spec, e);
	}
	return rc;
}

static int fence(struct apply_handle *h, struct err *e)
{
	int rc = h->is_quick ? kafka_apply_read_checkpoint(h, e) : 0;

	/* Quick needs no ids, unless the last owner had them. */
	if (rc == 0 && (!h->is_quick || (h->at.epoch && !h->at.loose_ms))) {
		rc = open_producers(h, true, e);
		rc = rc ? rc : kafka_apply_read_checkpoint(h, e);
	}
	return rc || !h->is_quick ? rc : open_producers(h, false, e);
}

bool kafka_apply_place_of(const struct apply_handle *h,
			  const rd_kafka_message_t *m, struct event_place *out)
{
	rd_kafka_headers_t *headers = NULL;
	const void *id = NULL;
	size_t len = 0;

	return !rd_kafka_message_headers(m, &headers) &&
	       !rd_kafka_header_get_last(headers, EVENT_ID_HEADER, &id, &len) &&
	       id && event_id_read(h->maker, (struct bytes){id, len}, out);
}

struct reading {
	struct apply_handle *handle;
	struct event_place *ends;
};

static bool take_end(void *ctx, const rd_kafka_message_t *m)
{
	const struct reading *r = ctx;
	struct apply_handle *h = r->handle;
	struct event_place *end = &r->ends[m->partition], place;
	int64_t time_ms = rd_kafka_message_timestamp(m, NULL);

	if (!kafka_apply_place_of(h, m, &place))
		return time_ms > 0 &&
		       (uint64_t)time_ms + SKEW_MS < h->at.loose_ms;
	if (event_place_compare(&place, end) > 0)
		*end = place;
	if (event_place_compare(&place, &h->last_end) > 0)
		h->last_end = place;
	return true;
}

static int read_ends(struct apply_handle *h, struct err *e)
{
	int rc = 0;

	h->last_end = (struct event_place){0};
	for (size_t i = 1; rc == 0 && h->at.loose_ms && i < h->n_outputs; i++) {
		const struct kafka_topic *t = &h->outputs[i].topic;
		struct reading r = {h, h->outputs[i].ends};
		const struct kafka_search search = {t->name, t->n_partitions,
						    take_end, &r};

		rc = kafka_apply_blame(
			h, t->name, kafka_tail_search(&h->tail, &search, e), e);
		/* Keys have moved: that a later message is in a partition no
		 * longer says that this one is. It is better sent twice. */
		if (h->at.layout != h->layout)
			memset(r.ends, 0,
			       (size_t)t->n_partitions * sizeof *r.ends);
	}
	return rc;
}

/* The checkpoint has gone. The cluster knows one that is a moment older, and
 * the partitions say what has come behind it. Nobody knows any more how many
 * there were: that is harmless only where transactions have left no holes. */
static int regain(struct apply_handle *h, struct err *e)
{
	int rc = kafka_outputs_adopt_written(h, e);

	if (rc)
		return rc;
	h->at.loose_ms = 1;
	h->at.layout = h->is_quick ? ~h->layout : h->layout;
	rc = read_ends(h, e);
	if (h->last_end.index)
		h->at.index = h->setup.known_index;
	return rc;
}

static int claim(struct apply_handle *h, struct err *e)
{
	size_t n = h->is_quick ? 1 : KAFKA_IDS;
	int rc = 0;

	h->at.epoch = h->setup.epoch;
	h->at.naming = kafka_apply_naming(h);
	if (h->setup.n_tables)
		h->at.table_id = 0;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->setup.tables[i].table->id > h->at.table_id)
			h->at.table_id = h->setup.tables[i].table->id;
	if (h->is_quick &&
	    (!h->at.loose_ms || h->last_end.index <= h->at.index)) {
		h->at.loose_ms = (uint64_t)connector_wall_us() / 1000;
		h->at.layout = h->layout;
	}
	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct kafka_producer *p = &h->producers[i];

		rc = kafka_outputs_record(h, p, e);
		rc = rc ? rc : kafka_checkpoint_send(p, &h->records, &h->at, e);
		if (rc == 0)
			rc = kafka_checkpoint_sweep(p, &h->records, h->at.epoch,
						    e);
		rc = rc ? rc : kafka_producer_commit(p, e);
	}
	h->stored_index = h->at.index;
	return rc;
}

int kafka_apply_connect(struct apply_handle *h, struct err *e)
{
	close_producers(h);
	kafka_tail_close(&h->tail);
	int rc = kafka_tail_open(&h->tail, &h->options, &h->is_interrupted, e);
	rc = rc ? rc : kafka_outputs_provide(h, e);
	rc = rc ? rc : fence(h, e);
	rc = rc ? rc : kafka_outputs_adopt_listed(h, e);
	if (rc == 0)
		rc = !h->at.epoch && h->setup.known_index ? regain(h, e)
							  : read_ends(h, e);
	rc = rc ? rc : kafka_recreated_check_fixed(h, e);
	rc = rc ? rc : claim(h, e);
	kafka_tail_close(&h->tail);
	h->is_connected = rc == 0;
	return rc;
}

int kafka_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);

	h->setup = *setup;
	h->options = kafka_options(&h->setup.target);
	h->is_quick = kafka_option_is(&h->options, "delivery", "quick");
	h->records = (struct kafka_records){
		.topic = option_find(&h->options, "checkpoints"),
		.cluster = setup->target.cluster,
		.task_id = setup->task_id};
	arena_init(&h->arena, ARENA_BYTES);
	int rc = wait_bell_open(&h->bell, e);

	rc = rc ? rc
		: event_open(&h->setup, &h->options, &kafka_manner, &h->maker,
			     e);
	rc = rc ? rc : registry_open(&h->options, &h->registry, e);
	h->serializer = serializer_new(&h->options, h->registry, h->maker);
	rc = rc ? rc : event_meta_open(h->maker, &h->options, &h->meta, e);
	rc = rc ? rc : kafka_outputs_init(h, e);
	rc = rc ? rc : kafka_apply_connect(h, e);
	if (rc) {
		kafka_apply_close(h);
		return rc;
	}
	*applied_index = h->at.index;
	*out = h;
	return 0;
}

void kafka_apply_interrupt(struct apply_handle *h)
{
	atomic_store(&h->is_interrupted, true);
	wait_bell_ring(&h->bell);
	registry_interrupt(h->registry);
}

void kafka_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	/* It spares the next owner what he would pass over, and may fail. */
	if (h->is_connected && h->is_quick && h->stored_index != h->at.index &&
	    !kafka_checkpoint_send(&h->producers[0], &h->records, &h->at, NULL))
		kafka_producer_finish(&h->producers[0]);
	close_producers(h);
	event_meta_close(h->meta);
	event_close(h->maker);
	serializer_free(h->serializer);
	registry_close(h->registry);
	arena_free(&h->arena);
	kafka_outputs_clear(h);
	kafka_records_clear(&h->records);
	wait_bell_close(&h->bell);
	free(h);
}
