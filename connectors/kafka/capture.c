/* Topics as a source. The position is stored in our log, which takes it from
 * one owner only. The consumer group gets only a copy (group.h).
 *
 * Each table has offsets of its own, as it may be paused or added while another
 * one goes on with the same topic. The topic is read from the lowest.
 *
 * A topic that was made anew may have grown beyond these. Two things show it:
 * the landmark, which is looked at all the time, and the last record that was
 * read, which each start reads again, unless it has expired or was compacted.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/avro/deserializer.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/common/session/wait.h"
#include "connectors/kafka/feed.h"
#include "connectors/kafka/group.h"
#include "connectors/kafka/landmark.h"
#include "connectors/kafka/position.h"
#include "connectors/kafka/tombstones.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"

enum {
	/* So often one of the topics is asked for new partitions and for its
	 * landmarks. That also shows when the brokers are gone. */
	LOOK_MS = 2000,
	/* Of one poll, also where they bring no change. */
	MESSAGES_MAX = 20000,
	/* Between two looks at the merge: records that are received, and how
	 * long one is waited for while others are held back. */
	RECEIVE_MAX = 2000,
	HELD_STEP_MS = 2,
	PLACE_BYTES = 64,
	/* From this cluster feature version on, a mark may have idle_ms. */
	IDLE_LEVEL = 6,
};

struct follower {
	struct capture_setup setup; /* of its table alone */
	struct ingest *ingest;
	size_t feed, mark;
	bool is_again;     /* its rows are wanted again, as for a new target */
	int64_t newest_ms; /* of what was read since its landmark moved; or 0 */
	struct kafka_tombstones tombstones;
};

struct capture_handle {
	struct capture_setup setup;
	struct option_source options;
	atomic_bool is_interrupted;
	struct kafka_client client;
	struct kafka_tail asker;   /* for kafka_feed_pop */
	struct registry *registry; /* these two are NULL without Avro */
	struct deserializer *deserializer;
	rd_kafka_queue_t *queue;
	struct follower *followers;
	struct kafka_feed *feeds;
	size_t n_followers, n_feeds, next_look;
	struct kafka_position position;
	struct kafka_group group;
	struct value_buf confirmed; /* the last position that the log has */
	bool is_published;          /* to the group */
	int64_t looked_ms, newest_us;
};

static void stop_feeds(struct capture_handle *h)
{
	for (size_t i = 0; i < h->n_feeds; i++) {
		struct kafka_feed *f = &h->feeds[i];

		kafka_feed_stop(f);
		if (f->topic)
			rd_kafka_topic_destroy(f->topic);
		f->topic = NULL;
	}
	if (h->queue)
		rd_kafka_queue_destroy(h->queue);
	h->queue = NULL;
	kafka_position_clear(&h->position);
}

void kafka_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	stop_feeds(h);
	kafka_group_close(&h->group);
	value_buf_free(&h->confirmed);
	kafka_client_close(&h->client);
	kafka_tail_close(&h->asker);
	deserializer_free(h->deserializer);
	registry_close(h->registry);
	for (size_t i = 0; i < h->n_followers; i++)
		ingest_close(h->followers[i].ingest);
	free(h->followers);
	free(h->feeds);
	free(h);
}

static int add_follower(struct capture_handle *h,
			const struct connector_table *t, struct err *e)
{
	struct follower *f = &h->followers[h->n_followers++];

	f->setup = h->setup;
	f->setup.tables = t;
	f->setup.n_tables = 1;
	int rc = ingest_open(&f->setup, &h->options, 0, &f->ingest, e);
	if (rc)
		return rc;
	const char *name = ingest_topic(f->ingest, 0, "");
	while (f->feed < h->n_feeds &&
	       strcmp(h->feeds[f->feed].name, name) != 0)
		f->feed++;
	if (f->feed == h->n_feeds)
		h->feeds[h->n_feeds++] = (struct kafka_feed){
			.name = name, .table = t->side->table};
	return 0;
}

int kafka_capture_open(const struct capture_setup *setup,
		       struct capture_handle **out, struct err *e)
{
	static const struct kafka_setting settings[] = {
		{"isolation.level", "read_committed"},
		{"enable.partition.eof", "true"},
		{"auto.offset.reset", "error"},
		{"check.crcs", "true"},
		{"fetch.wait.max.ms", "100"},
		{"fetch.error.backoff.ms", "100"},
		{"fetch.max.bytes", "8388608"},
		{"queued.max.messages.kbytes", "32768"},
		{NULL, NULL}};
	struct capture_handle *h = mem_zero(1, sizeof *h);
	int rc = 0;

	h->setup = *setup;
	h->options = kafka_options(&h->setup.target);
	h->client = (struct kafka_client){.options = &h->options,
					  .is_interrupted = &h->is_interrupted};
	h->asker.asker = h->client;
	h->followers = mem_zero(setup->n_tables + 1, sizeof *h->followers);
	h->feeds = mem_zero(setup->n_tables + 1, sizeof *h->feeds);
	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++)
		rc = add_follower(h, &setup->tables[i], e);
	rc = rc ? rc : registry_open(&h->options, &h->registry, e);
	h->deserializer = deserializer_new(&h->options, h->registry);
	rc = rc ? rc : kafka_client_open(&h->client, settings, e);
	rc = rc ? rc : kafka_group_open(&h->group, &h->client, e);
	if (rc) {
		kafka_capture_close(h);
		return rc;
	}
	*out = h;
	return 0;
}

/* What a topic has now. */
struct extent {
	struct kafka_topic topic;
	int64_t *firsts, *ends;
};

/* 0: the definition says to go on, and operators were told. It is no ERR_GAP:
 * the task would drop the position, and all other partitions would be read and
 * applied once more. */
static int meet_gap(struct capture_handle *h, const struct follower *f,
		    const struct err *what, struct err *e)
{
	const struct capture_callbacks *callbacks = &h->setup.callbacks;
	struct err why = {0};

	if (!kafka_option_is(&h->options, "lost", "skip"))
		return err_set(
			e, ERR_NOTFOUND,
			"%.400s; to continue from the oldest available message, set lost: skip on the connection",
			what->text);
	err_set(&why, ERR_GAP,
		"%.400s; continuing from the oldest available message (lost: "
		"skip), so publish missed messages again if you need them",
		what->text);
	if (callbacks->event)
		callbacks->event(callbacks->ctx, "gap_left", &why);
	capture_report_loss(
		&h->setup, f->setup.tables->table->id,
		"messages were skipped, because they expired or their topic was re-created (lost: skip); "
		"publish them again if you need them");
	return 0;
}

static int meet_missing(struct capture_handle *h, const struct follower *f,
			const struct extent *x, int partition, struct err *e)
{
	const int64_t offset =
		h->position.marks[f->mark].partitions[partition].next;
	bool is_there = partition < x->topic.n_partitions;
	struct err what = {0};

	err_set(&what, ERR_GAP,
		"topic %s no longer has offset %" PRId64 " of partition %d: %s",
		x->topic.name, offset, partition,
		is_there && offset < x->firsts[partition]
			? "messages expired before they were read"
			: "the topic was re-created or truncated");
	return meet_gap(h, f, &what, e);
}

static void forget_offsets(struct capture_handle *h, struct follower *f)
{
	h->position.marks[f->mark].n_partitions = 0;
	f->is_again = true;
}

/* 0: all its partitions are stopped, and the table begins anew at the next
 * look. */
static int meet_stranger(struct capture_handle *h, struct follower *f,
			 int partition, struct err *e)
{
	struct err what = {0};

	err_set(&what, ERR_GAP,
		"topic %s: partition %d no longer has the records that were read; "
		"the topic was re-created or truncated",
		h->feeds[f->feed].name, partition);
	int rc = meet_gap(h, f, &what, e);
	if (rc == 0) {
		kafka_feed_stop(&h->feeds[f->feed]);
		forget_offsets(h, f);
	}
	return rc;
}

/* In front of the first message: is it still the topic of the mark? */
static int check_mark(struct capture_handle *h, struct follower *f,
		      const struct extent *x, struct err *e)
{
	const struct kafka_mark *m = &h->position.marks[f->mark];
	int n = x->topic.n_partitions, partition = 0;

	if (m->n_partitions > n) {
		int rc = meet_missing(h, f, x, n, e);
		if (rc == 0)
			forget_offsets(h, f);
		return rc;
	}
	if (m->n_partitions == 0 || h->feeds[f->feed].merge.n_lanes)
		return 0;
	int rc = kafka_landmark_is_gone(&h->client, x->topic.name, m,
					&partition, e);
	return rc > 0 ? meet_stranger(h, f, partition, e) : rc;
}

/* Gives the mark an offset for each partition that is not read yet. */
static int place_mark(struct capture_handle *h, struct follower *f,
		      const struct extent *x, struct err *e)
{
	struct kafka_mark *m = &h->position.marks[f->mark];
	int n = x->topic.n_partitions, rc = check_mark(h, f, x, e);

	if (rc)
		return rc;
	bool is_new = m->n_partitions == 0;
	bool wants_past = f->is_again ||
			  (f->setup.tables->wants_load &&
			   kafka_option_is(&h->options, "start", "earliest"));

	if (is_new)
		m->landmark_ms = m->idle_ms = f->newest_ms = 0;
	m->partitions =
		mem_grow(m->partitions, (size_t)n * sizeof *m->partitions);
	for (int p = m->n_partitions; p < n; p++)
		m->partitions[p] = (struct kafka_partition){
			.next = !is_new      ? 0
				: wants_past ? x->firsts[p]
					     : x->ends[p]};
	m->n_partitions = n;
	for (int p = h->feeds[f->feed].merge.n_lanes; rc == 0 && p < n; p++) {
		struct kafka_partition *at = &m->partitions[p];

		if (at->last < x->firsts[p])
			at->digest = 0;
		if (at->next >= x->firsts[p] && at->next <= x->ends[p])
			continue;
		rc = meet_missing(h, f, x, p, e);
		*at = (struct kafka_partition){.next = x->firsts[p]};
	}
	return rc;
}

static int64_t first_wanted(const struct capture_handle *h, size_t feed,
			    int partition)
{
	int64_t from = INT64_MAX;

	for (size_t i = 0; i < h->n_followers; i++) {
		if (h->followers[i].feed != feed)
			continue;
		const struct kafka_partition *at =
			&h->position.marks[h->followers[i].mark]
				 .partitions[partition];
		int64_t own = at->digest ? at->last : at->next;

		from = own < from ? own : from;
	}
	return from;
}

static int start_partitions(struct capture_handle *h, size_t feed,
			    struct extent *x, struct err *e)
{
	struct kafka_feed *f = &h->feeds[feed];
	int rc = kafka_offsets(&h->client, &x->topic, RD_KAFKA_OFFSET_BEGINNING,
			       x->firsts, e);

	rc = rc ? rc
		: kafka_offsets(&h->client, &x->topic, RD_KAFKA_OFFSET_END,
				x->ends, e);
	for (size_t i = 0; rc == 0 && i < h->n_followers; i++)
		if (h->followers[i].feed == feed)
			rc = place_mark(h, &h->followers[i], x, e);
	if (rc)
		return rc;
	/* It would go on believing the number of partitions that it knows. */
	kafka_tail_close(&h->asker);
	f->rk = h->client.rk;
	while (f->merge.n_lanes < x->topic.n_partitions)
		kafka_feed_start(f, first_wanted(h, feed, f->merge.n_lanes),
				 h->queue);
	return 0;
}

/* By the ends that the last fetches have told; no broker is asked. */
static void count_waiting(const struct capture_handle *h)
{
	uint64_t n = 0;

	for (size_t i = 0; i < h->n_followers; i++) {
		const struct follower *f = &h->followers[i];
		const struct kafka_mark *m = &h->position.marks[f->mark];
		const struct kafka_feed *feed = &h->feeds[f->feed];
		int64_t first, end;

		for (int p = 0; p < feed->merge.n_lanes; p++)
			if (!rd_kafka_get_watermark_offsets(h->client.rk,
							    feed->name, p,
							    &first, &end) &&
			    end > m->partitions[p].next)
				n += (uint64_t)(end - m->partitions[p].next);
	}
	meter_set(h->setup.target.meters, METER_WAITING, n);
}

static int look_at_feed(struct capture_handle *h, size_t feed, struct err *e)
{
	const struct kafka_feed *f = &h->feeds[feed];
	struct extent x = {.topic = {.name = f->name}};
	int rc = kafka_topic_count(&h->client, &x.topic, e);
	size_t n = (size_t)x.topic.n_partitions;

	count_waiting(h);
	/* A broker that has just started may not know it yet. */
	if (rc == 0 && n == 0)
		return err_set(
			e, ERR_BUSY,
			"topic %s does not exist; "
			"create it or correct the table's name, and capture continues automatically",
			f->name);
	if (rc == 0 && x.topic.n_partitions > f->merge.n_lanes) {
		x.firsts = mem_zero(n, sizeof *x.firsts);
		x.ends = mem_zero(n, sizeof *x.ends);
		rc = start_partitions(h, feed, &x, e);
		free(x.firsts);
		free(x.ends);
	}
	return rc == ERR_PERMISSION ? err_about(e, rc, f->table, NULL) : rc;
}

/* The library goes on with a topic that is made anew under it. A broker that
 * does not answer is asked again the next time. */
static int watch_mark(struct capture_handle *h, struct follower *f,
		      struct err *e)
{
	struct kafka_mark *m = &h->position.marks[f->mark];
	const char *topic = h->feeds[f->feed].name;
	int64_t time_ms = connector_wall_us() / 1000;
	int partition = 0, rc;

	if (f->newest_ms && f->newest_ms < time_ms)
		time_ms = f->newest_ms + 1;
	if (m->landmark_ms && !f->newest_ms)
		rc = kafka_landmark_is_gone(&h->client, topic, m, &partition,
					    NULL);
	else
		rc = kafka_landmark_move(&h->client, topic, m, time_ms,
					 &partition);
	if (rc == 0)
		f->newest_ms = 0;
	if (rc == 0 && h->setup.level >= IDLE_LEVEL)
		kafka_tombstones_note_idle(&f->tombstones, m);
	if (rc <= 0)
		return 0;
	rc = meet_stranger(h, f, partition, e);
	return rc ? rc : look_at_feed(h, f->feed, e);
}

static int watch_feed(struct capture_handle *h, size_t feed, struct err *e)
{
	int rc = look_at_feed(h, feed, e);

	for (size_t i = 0; rc == 0 && i < h->n_followers; i++)
		if (h->followers[i].feed == feed)
			rc = watch_mark(h, &h->followers[i], e);
	/* An end that a partition has lost since would never be reached. */
	h->feeds[feed].merge.n_covered = 0;
	h->looked_ms = wait_now_ms();
	return rc;
}

static bool takes_part(const struct capture_handle *h, uint32_t table_id)
{
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->setup.tables[i].table->id == table_id)
			return true;
	return capture_is_paused(&h->setup, table_id);
}

static void find_marks(struct capture_handle *h)
{
	struct kafka_position *p = &h->position;
	size_t n = 0;

	for (size_t i = 0; i < p->n; i++)
		if (takes_part(h, p->marks[i].table_id))
			p->marks[n++] = p->marks[i];
		else
			free(p->marks[i].partitions);
	p->n = n;
	for (size_t i = 0; i < h->n_followers; i++) {
		struct follower *f = &h->followers[i];
		const struct connector_table *t = f->setup.tables;
		uint32_t topic =
			kafka_murmur2(bytes_of_text(h->feeds[f->feed].name));
		uint32_t load = resend_count_reloads(resend_stamp(t->side));

		f->mark = kafka_position_mark(p, t->table->id);
		struct kafka_mark *m = &p->marks[f->mark];
		f->is_again = m->n_partitions && m->load != load;
		if (f->is_again || m->topic != topic)
			m->n_partitions = 0;
		kafka_tombstones_start(&f->tombstones, &h->client,
				       h->feeds[f->feed].name, m);
		m->load = load;
		m->topic = topic;
	}
}

int kafka_capture_start(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	stop_feeds(h);
	h->queue = rd_kafka_queue_new(h->client.rk);
	kafka_capture_confirm(h, position, e);
	int rc = kafka_position_read(&h->position, position, e);
	if (rc == 0)
		find_marks(h);
	for (size_t i = 0; rc == 0 && i < h->n_feeds; i++)
		rc = look_at_feed(h, i, e);
	h->looked_ms = wait_now_ms();
	return rc;
}

static int fail_feed(struct capture_handle *h, const struct kafka_feed *f,
		     const rd_kafka_message_t *m, struct err *e)
{
	int rc = kafka_client_fail(&h->client, m->err, f->name, e);

	/* What is lost, and what comes of it, the next start finds out. */
	if (rc == ERR_GAP)
		return err_set(
			e, ERR_BUSY,
			"topic %s no longer has the stored offset of partition %d; "
			"reconnecting to check whether messages were lost",
			f->name, (int)m->partition);
	return rc == ERR_PERMISSION ? err_about(e, rc, f->table, NULL) : rc;
}

/* Never 0. Compaction changes nothing of a record that it leaves. */
static uint32_t digest_of(const rd_kafka_message_t *m)
{
	uint64_t d = (uint64_t)rd_kafka_message_timestamp(m, NULL);

	d = digest64_seed(m->key, m->key_len, d);
	return (uint32_t)digest64_seed(m->payload, m->len, d) | 1;
}

static int tell(struct capture_handle *h, struct follower *f,
		const rd_kafka_message_t *m, struct change_writer *w,
		struct err *e)
{
	int64_t time_ms = rd_kafka_message_timestamp(m, NULL);
	char place[PLACE_BYTES];

	snprintf(place, sizeof place, "partition %d, offset %" PRId64,
		 (int)m->partition, m->offset);
	struct ingest_message message = {
		.topic = h->feeds[f->feed].name,
		.key = {m->key, m->key_len},
		.value = {m->payload, m->len},
		.time_us = time_ms > 0 && time_ms < INT64_MAX / 1000
				   ? time_ms * 1000
				   : 0,
		.place = place,
		.unchanged = kafka_feed_header(m, EVENT_UNCHANGED_HEADER),
		.moved_to = kafka_feed_header(m, EVENT_MOVED_HEADER)};
	const int rc = h->deserializer
			       ? deserializer_read(h->deserializer, &message, e)
			       : 0;

	if (rc)
		return rc;
	ingest_take(f->ingest, &message, w);
	h->newest_us = message.time_us;
	if (time_ms > f->newest_ms)
		f->newest_ms = time_ms;
	return 0;
}

/* Offsets are missing before this record. They may only have been transaction
 * markers, so capture goes on. */
static int meet_hole(struct capture_handle *h, struct follower *f,
		     const rd_kafka_message_t *m, struct err *e)
{
	const struct capture_callbacks *callbacks = &h->setup.callbacks;
	const int rc = kafka_tombstones_may_be_lost(
		&f->tombstones,
		&h->position.marks[f->mark].partitions[m->partition], m, e);
	struct err what = {0};

	if (rc <= 0)
		return rc;
	err_set(&what, ERR_GAP,
		"topic %s was not read for longer than its delete.retention.ms, "
		"so tombstones may be lost and deleted rows may remain in the target; "
		"to be safe, remove the table from its sync, empty the target table, and add it again",
		h->feeds[f->feed].name);
	if (callbacks->event)
		callbacks->event(callbacks->ctx, "messages_lost", &what);
	capture_report_loss(
		&h->setup, f->setup.tables->table->id,
		"deleted rows may remain, because the topic was not read for longer than its delete.retention.ms; "
		"remove the table from its sync, empty the target table, and add it again");
	return 0;
}

/* The end of a partition moves the offset over markers of transactions: they
 * may expire, and that would look like a gap. */
static int take(struct capture_handle *h, const rd_kafka_message_t *m,
		struct change_writer *w, struct err *e)
{
	bool is_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;

	for (size_t i = 0; i < h->n_followers; i++) {
		struct follower *f = &h->followers[i];
		struct kafka_mark *mark = &h->position.marks[f->mark];

		if (h->feeds[f->feed].topic != m->rkt)
			continue;
		CHECK(m->partition >= 0 && m->partition < mark->n_partitions);
		struct kafka_partition *at = &mark->partitions[m->partition];
		if (!is_end && at->digest && m->offset == at->last &&
		    digest_of(m) != at->digest) {
			int rc = meet_stranger(h, f, m->partition, e);
			return rc ? rc : look_at_feed(h, f->feed, e);
		}
		if (!is_end && at->digest && m->offset == at->last)
			at->last_ms = rd_kafka_message_timestamp(m, NULL);
		if (m->offset < at->next)
			continue;
		const bool is_hole = !is_end && m->offset > at->next;
		int rc = is_hole ? meet_hole(h, f, m, e) : 0;
		if (rc == 0 && !is_end)
			rc = tell(h, f, m, w, e);
		if (rc)
			return rc;
		at->next = m->offset + !is_end;
		if (is_end)
			continue;
		at->last = m->offset;
		at->last_ms = rd_kafka_message_timestamp(m, NULL);
		at->digest = digest_of(m);
	}
	return 0;
}

/* Takes the record, and gives it to its feed. */
static int route(struct capture_handle *h, rd_kafka_message_t *m, struct err *e)
{
	struct kafka_feed *f = h->feeds;
	int rc = 0;

	while (f < h->feeds + h->n_feeds && f->topic != m->rkt)
		f++;
	const bool is_ours = m->rkt && f < h->feeds + h->n_feeds;

	if (is_ours &&
	    (!m->err || m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF)) {
		kafka_feed_push(f, m);
		return 0;
	}
	if (is_ours)
		rc = fail_feed(h, f, m, e);
	else if (!m->rkt)
		rc = kafka_client_fail(&h->client, m->err,
				       "could not fetch messages", e);
	rd_kafka_message_destroy(m);
	return rc;
}

/* One call of poll. */
struct turn {
	struct change_writer *w;
	size_t bytes_max, n_taken;
};

static bool is_full(const struct turn *t)
{
	return t->n_taken >= MESSAGES_MAX ||
	       (t->n_taken && t->w->buf.len + t->w->txn.len >= t->bytes_max);
}

/* How many records have arrived, or an error. */
static int receive(struct capture_handle *h, size_t bytes_max, int wait_ms,
		   struct err *e)
{
	int n = 0;

	for (size_t len = 0; n < RECEIVE_MAX && len <= bytes_max; n++) {
		rd_kafka_message_t *m =
			rd_kafka_consume_queue(h->queue, n ? 0 : wait_ms);

		if (!m)
			break;
		len += m->len;
		const int rc = route(h, m, e);

		if (rc)
			return rc;
	}
	return n;
}

static int release(struct capture_handle *h, size_t feed, struct turn *t,
		   struct err *e)
{
	struct kafka_feed *f = &h->feeds[feed];
	int rc = f->wants_count ? look_at_feed(h, feed, e) : 0;

	f->wants_count = false;
	while (rc == 0 && !is_full(t)) {
		rd_kafka_message_t *m;

		rc = kafka_feed_pop(f, &h->asker, &m, e);
		if (!m)
			break;
		rc = take(h, m, t->w, e);
		rd_kafka_message_destroy(m);
		t->n_taken++;
	}
	return rc;
}

static int read_records(struct capture_handle *h, struct turn *t, int wait_ms,
			struct err *e)
{
	const int64_t until_ms = wait_now_ms() + wait_ms;

	for (int n_rounds = 0;; n_rounds++) {
		int step_ms = KAFKA_STEP_MS, rc = 0;

		for (size_t i = 0; rc == 0 && i < h->n_feeds; i++) {
			rc = release(h, i, t, e);
			if (h->feeds[i].merge.n_items)
				step_ms = HELD_STEP_MS;
		}
		if (rc || is_full(t) || atomic_load(&h->is_interrupted) ||
		    (n_rounds && wait_now_ms() >= until_ms && !t->n_taken))
			return rc;
		if (t->n_taken || wait_ms < step_ms)
			step_ms = t->n_taken ? 0 : wait_ms;
		rc = receive(h, t->bytes_max, step_ms, e);
		if (rc < 0 || (rc == 0 && t->n_taken))
			return rc;
	}
}

/* Of the tables that read one topic, the slowest counts. */
static void publish_offsets(struct capture_handle *h)
{
	rd_kafka_topic_partition_list_t *offsets =
		rd_kafka_topic_partition_list_new(1);
	struct kafka_position confirmed = {0};
	const int rc = kafka_position_read(&confirmed,
					   value_buf_view(&h->confirmed), NULL);

	for (size_t i = 0; rc == 0 && i < h->n_followers; i++) {
		const struct follower *f = &h->followers[i];
		const size_t mark = kafka_position_mark(
			&confirmed, f->setup.tables->table->id);
		const struct kafka_mark *m = &confirmed.marks[mark];

		for (int p = 0; p < m->n_partitions; p++)
			kafka_group_add_offset(offsets, h->feeds[f->feed].name,
					       p, m->partitions[p].next);
	}
	kafka_group_publish(&h->group, offsets);
	h->is_published = true;
	kafka_position_clear(&confirmed);
}

int kafka_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		       struct change_writer *w, struct value_buf *position,
		       struct err *e)
{
	struct turn turn = {.w = w, .bytes_max = bytes_max};
	int rc = kafka_client_may_wait(&h->client, wait_now_ms(),
				       "could not fetch messages", e);

	if (kafka_group_is_due(&h->group, !h->is_published,
			       &h->setup.callbacks))
		publish_offsets(h);
	if (rc == 0 && h->n_feeds && wait_now_ms() - h->looked_ms >= LOOK_MS)
		rc = watch_feed(h, h->next_look++ % h->n_feeds, e);
	rc = rc ? rc : read_records(h, &turn, wait_ms, e);
	if (w->is_open)
		change_end(w);
	if (rc == 0)
		kafka_position_write(&h->position, position);
	return rc;
}

int kafka_capture_confirm(struct capture_handle *h, struct bytes position,
			  struct err *e)
{
	value_buf_set(&h->confirmed, position);
	h->is_published = false;
	return 0;
}

void kafka_capture_figures(struct capture_handle *h,
			   struct capture_figures *out)
{
	*out = (struct capture_figures){.is_connected = true,
					.position_us = h->newest_us};
}

void kafka_capture_interrupt(struct capture_handle *h)
{
	atomic_store(&h->is_interrupted, true);
	registry_interrupt(h->registry);
}
