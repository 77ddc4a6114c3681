#include "connectors/kafka/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

enum { KEY_BYTES = 96 + KAFKA_TOPIC_NAME_MAX, NUMBERS_BYTES = 320 };

#define TOPIC_KEY "%s/%" PRIu32 "/topic/"

void kafka_records_clear(struct kafka_records *l)
{
	value_buf_free(&l->topics);
	l->newest.topics = (struct bytes){0};
}

int kafka_checkpoint_fits(const struct kafka_topic *t, struct err *e)
{
	if (t->is_expiring)
		return err_set(e, ERR_INVALID,
			       "topic %s would expire Synod's checkpoints; "
			       "set its cleanup.policy to compact",
			       t->name);
	return 0;
}

int kafka_checkpoint_provide(struct kafka_client *c, struct kafka_topic *t,
			     struct err *e)
{
	/* Each transaction leaves a record and a marker, and only closed
	 * segments are compacted. */
	static const struct kafka_setting settings[] = {
		{"cleanup.policy", "compact"},
		{"segment.bytes", "52428800"},
		{"delete.retention.ms", "600000"},
		{NULL, NULL}};
	int rc = kafka_topic_provide(c, t, settings, e);

	rc = rc ? rc : kafka_topic_learn(c, t, e);
	return rc ? rc : kafka_checkpoint_fits(t, e);
}

static bool read_number(struct bytes object, const char *name, uint64_t *out)
{
	const struct bytes value = json_walk_member(object, name);

	return value.len && text_read_u64(value, out) == 0;
}

bool kafka_checkpoint_parse(struct bytes value, struct kafka_checkpoint *out)
{
	struct kafka_checkpoint c = {0};
	uint64_t ordinal = 0, piece = 0;

	if (!json_walk_whole(value, &value) || value.data[0] != '{' ||
	    !read_number(value, "\"index\"", &c.index) ||
	    !read_number(value, "\"sent\"", &c.sent.index) ||
	    !read_number(value, "\"ordinal\"", &ordinal) ||
	    !read_number(value, "\"piece\"", &piece) ||
	    !read_number(value, "\"loose_ms\"", &c.loose_ms) ||
	    !read_number(value, "\"layout\"", &c.layout) ||
	    ordinal > UINT32_MAX || piece > UINT32_MAX)
		return false;
	/* A record without these says of no table that it had its topic. */
	(void)read_number(value, "\"table\"", &c.table_id);
	(void)read_number(value, "\"naming\"", &c.naming);
	(void)read_number(value, "\"ids\"", &c.ids);
	const struct bytes topics = json_walk_member(value, "\"topics\"");
	if (topics.len && topics.data[0] == '"')
		c.topics = (struct bytes){topics.data + 1, topics.len - 2};
	c.sent.ordinal = (uint32_t)ordinal;
	c.sent.piece = (uint32_t)piece;
	*out = c;
	return true;
}

struct reading {
	struct kafka_records *records;
	char head[KEY_BYTES];
	int64_t offset; /* of the newest */
	bool is_bad;
	/* The removal of the highest epoch, which voids what is in front of it.
	 */
	uint64_t removed_epoch;
	int64_t removed_offset;
};

static void note_epoch(struct kafka_records *l, uint64_t epoch)
{
	for (size_t i = 0; i < l->n_epochs; i++)
		if (l->epochs[i] == epoch)
			return;
	if (l->n_epochs < KAFKA_EPOCHS_MAX)
		l->epochs[l->n_epochs++] = epoch;
}

static void take_removal(struct reading *r, uint64_t epoch, int64_t offset)
{
	if (epoch >= r->records->newest.epoch && offset > r->offset) {
		r->records->newest = (struct kafka_checkpoint){0};
		r->is_bad = false;
	}
	if (epoch > r->removed_epoch ||
	    (epoch == r->removed_epoch && offset > r->removed_offset)) {
		r->removed_epoch = epoch;
		r->removed_offset = offset;
	}
}

static bool take_record(void *ctx, const rd_kafka_message_t *m)
{
	struct reading *r = ctx;
	struct kafka_checkpoint *c = &r->records->newest;
	size_t len = strlen(r->head);
	const uint8_t *key = m->key;
	uint64_t epoch = 0;

	if (m->key_len <= len || memcmp(key, r->head, len) != 0 ||
	    text_read_u64((struct bytes){key + len, m->key_len - len}, &epoch))
		return false;
	if (!m->payload) {
		take_removal(r, epoch, m->offset);
		return false;
	}
	note_epoch(r->records, epoch);
	if (epoch <= r->removed_epoch && m->offset < r->removed_offset)
		return false;
	if (epoch < c->epoch || (epoch == c->epoch && m->offset < r->offset))
		return false;
	r->offset = m->offset;
	r->is_bad =
		!kafka_checkpoint_parse((struct bytes){m->payload, m->len}, c);
	c->epoch = epoch;
	if (!r->is_bad) {
		value_buf_set(&r->records->topics, c->topics);
		c->topics = value_buf_view(&r->records->topics);
	}
	/* What a transaction wrote is the last word of all owners before it.
	 * Another record may be a late one. */
	return !c->loose_ms;
}

int kafka_checkpoint_read(struct kafka_tail *tail, struct kafka_records *l,
			  struct err *e)
{
	struct reading r = {.records = l};
	const struct kafka_search search = {l->topic, 1, take_record, &r};

	snprintf(r.head, sizeof r.head, "%s/%" PRIu32 "/", l->cluster,
		 l->task_id);
	l->newest = (struct kafka_checkpoint){0};
	l->n_epochs = 0;
	int rc = kafka_tail_search(tail, &search, e);
	if (rc == 0 && r.is_bad)
		return err_set(
			e, ERR_FORMAT,
			"the record at offset %" PRId64
			" of topic %s is not a valid checkpoint; "
			"upgrade this node, or check whether another producer writes to the topic",
			r.offset, l->topic);
	return rc;
}

static int send_record(struct kafka_producer *p, const struct kafka_records *l,
		       uint64_t epoch, struct bytes value, struct err *e)
{
	char key[KEY_BYTES];

	snprintf(key, sizeof key, "%s/%" PRIu32 "/%" PRIu64, l->cluster,
		 l->task_id, epoch);
	const struct event_message m = {
		.topic = l->topic, .key = bytes_of_text(key), .value = value};
	return kafka_producer_send(p, &m, 0, 0, e);
}

int kafka_checkpoint_send(struct kafka_producer *p,
			  const struct kafka_records *l,
			  const struct kafka_checkpoint *c, struct err *e)
{
	static const char topics[] = ",\"topics\":\"";
	char numbers[NUMBERS_BYTES];
	struct value_buf value = {0};

	snprintf(numbers, sizeof numbers,
		 "{\"index\":%" PRIu64 ",\"sent\":%" PRIu64
		 ",\"ordinal\":%" PRIu32 ",\"piece\":%" PRIu32
		 ",\"loose_ms\":%" PRIu64 ",\"layout\":%" PRIu64
		 ",\"table\":%" PRIu64 ",\"naming\":%" PRIu64
		 ",\"ids\":%" PRIu64,
		 c->index, c->sent.index, c->sent.ordinal, c->sent.piece,
		 c->loose_ms, c->layout, c->table_id, c->naming, c->ids);
	value_buf_put(&value, numbers, strlen(numbers));
	/* A topic name has no character that JSON escapes. */
	if (c->topics.len) {
		value_buf_put(&value, topics, sizeof topics - 1);
		value_buf_put(&value, c->topics.data, c->topics.len);
		value_buf_put(&value, "\"", 1);
	}
	value_buf_put(&value, "}", 1);
	const int rc = send_record(p, l, c->epoch, value_buf_view(&value), e);
	value_buf_free(&value);
	return rc;
}

int kafka_checkpoint_sweep(struct kafka_producer *p, struct kafka_records *l,
			   uint64_t kept_epoch, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < l->n_epochs; i++)
		if (l->epochs[i] != kept_epoch)
			rc = send_record(p, l, l->epochs[i], (struct bytes){0},
					 e);
	l->n_epochs = 0;
	return rc;
}

/* -- records of topics ----------------------------------------------------- */
static int send_topic(struct kafka_producer *p, const struct kafka_records *l,
		      struct bytes name, struct bytes value, struct err *e)
{
	char key[KEY_BYTES];

	snprintf(key, sizeof key, TOPIC_KEY "%.*s", l->cluster, l->task_id,
		 (int)name.len, (const char *)name.data);
	const struct event_message m = {
		.topic = l->topic, .key = bytes_of_text(key), .value = value};
	return kafka_producer_send(p, &m, 0, 0, e);
}

int kafka_checkpoint_send_topic(struct kafka_producer *p,
				const struct kafka_records *l, const char *name,
				struct kafka_topic_record record, struct err *e)
{
	char value[NUMBERS_BYTES];

	(void)snprintf(value, sizeof value,
		       "{\"id\":%" PRIu64 ",\"table\":%" PRIu64 "}", record.id,
		       record.table_id);
	return send_topic(p, l, bytes_of_text(name), bytes_of_text(value), e);
}

struct topic_reading {
	char head[KEY_BYTES];
	struct map *names;
	struct map
		*offsets; /* of their records, as older ones may come later */
};

static bool is_newest_record(const struct topic_reading *r, struct bytes name,
			     int64_t offset)
{
	struct bytes found;
	int64_t newest = -1;

	if (map_get(r->offsets, name, &found))
		memcpy(&newest, found.data, sizeof newest);
	if (offset < newest)
		return false;
	map_put(r->offsets, name,
		(struct bytes){(const uint8_t *)&offset, sizeof offset});
	return true;
}

static bool take_topic(void *ctx, const rd_kafka_message_t *m)
{
	const struct topic_reading *r = ctx;
	const size_t len = strlen(r->head);
	const uint8_t *key = m->key;
	struct bytes value = {m->payload, m->len};
	struct kafka_topic_record record = {0};

	if (!m->payload || m->key_len <= len || memcmp(key, r->head, len) != 0)
		return false;
	const struct bytes name = {key + len, m->key_len - len};

	if (!is_newest_record(r, name, m->offset))
		return false;
	if (json_walk_whole(value, &value) && value.data[0] == '{') {
		(void)read_number(value, "\"id\"", &record.id);
		(void)read_number(value, "\"table\"", &record.table_id);
	}
	map_put(r->names, name,
		(struct bytes){(const uint8_t *)&record, sizeof record});
	return false;
}

int kafka_checkpoint_read_topics(struct kafka_tail *tail,
				 const struct kafka_records *l,
				 struct map *names, struct err *e)
{
	struct topic_reading r = {.names = names, .offsets = map_new()};
	const struct kafka_search search = {l->topic, 1, take_topic, &r};

	snprintf(r.head, sizeof r.head, TOPIC_KEY, l->cluster, l->task_id);
	const int rc = kafka_tail_search(tail, &search, e);

	map_free(r.offsets);
	return rc;
}

int kafka_checkpoint_sweep_topics(struct kafka_producer *p,
				  const struct kafka_records *l,
				  const struct map *names, struct err *e)
{
	struct bytes name = bytes_of_text(""), unused;
	int rc = 0;

	while (rc == 0 && map_seek(names, name, true, &name, &unused))
		rc = send_topic(p, l, name, (struct bytes){0}, e);
	return rc;
}
