/* The topics that a task writes to. Those of its tables are known when it
 * starts. Any other topic is opened when a message first names it.
 *
 * The checkpoint topic records two things about these other topics:
 *
 *   - Without transactions, the checkpoint lists a topic before a message is
 *     sent to it, so that the next owner knows where to look for messages that
 *     follow the checkpoint. An idle topic is removed from the list.
 *   - Each has a record of its own, as do the topics of the tables, so that a
 *     deleted topic is not mistaken for a new one. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/kafka/apply.h"
#include "proto/definition.pb-c.h"

enum { IDLE_MS = 60 * 1000 };

static size_t index_of(const struct apply_handle *h, const char *name)
{
	size_t at = h->n_outputs;
	struct bytes found;

	if (map_get(h->output_index, bytes_of_text(name), &found))
		memcpy(&at, found.data, sizeof at);
	return at;
}

/* Takes a copy of the topic and its name. */
static struct kafka_output *add_output(struct apply_handle *h,
				       const struct kafka_topic *t)
{
	const size_t at = h->n_outputs++, len = strlen(t->name);

	h->outputs =
		mem_room(h->outputs, at, &h->outputs_cap, sizeof *h->outputs);
	struct kafka_output *o = &h->outputs[at];
	*o = (struct kafka_output){.topic = *t, .name = mem_zero(len + 1, 1)};
	o->topic.name = memcpy(o->name, t->name, len);
	map_put(h->output_index, bytes_of_text(o->name),
		(struct bytes){(const uint8_t *)&at, sizeof at});
	return o;
}

static void drop_outputs(struct apply_handle *h, size_t n_kept)
{
	while (h->n_outputs > n_kept) {
		struct kafka_output *o = &h->outputs[--h->n_outputs];

		map_delete(h->output_index, bytes_of_text(o->name));
		free(o->name);
		free(o->ends);
	}
	h->last_output = 0;
	map_free(h->recorded);
	h->recorded = NULL;
}

static int refuse_reserved(const char *name, struct err *e)
{
	return err_set(e, ERR_INVALID,
		       "topic %s is reserved for checkpoints; "
		       "choose another topic for the table",
		       name);
}

int kafka_outputs_init(struct apply_handle *h, struct err *e)
{
	h->output_index = map_new();
	add_output(h, &(struct kafka_topic){.name = h->records.topic});
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];
		const char *name = event_topic(h->maker, i);
		const size_t at = index_of(h, name);

		if (event_is_routed(h->maker, i))
			continue;
		if (at == 0)
			return refuse_reserved(name, e);
		if (at == h->n_outputs)
			add_output(h, &(struct kafka_topic){.name = name});
		struct kafka_output *o = &h->outputs[at];
		if (!o->table || t->table->id < o->table->table->id)
			o->table = t;
		if (t->table->id > o->table_id)
			o->table_id = t->table->id;
	}
	h->n_fixed = h->n_outputs;
	return 0;
}

void kafka_outputs_clear(struct apply_handle *h)
{
	drop_outputs(h, 0);
	map_free(h->output_index);
	free(h->outputs);
	value_buf_free(&h->listed);
}

int kafka_apply_blame(const struct apply_handle *h, const char *topic, int code,
		      struct err *e)
{
	if (code != ERR_PERMISSION && code != ERR_SCHEMA)
		return code;
	const size_t at = index_of(h, topic);
	return at < h->n_outputs && h->outputs[at].table
		       ? err_about(e, code, h->outputs[at].table->side->table,
				   NULL)
		       : code;
}

/* A topic of one partition has all keys there, so that a table may come or go
 * without a change of the digest. */
static uint64_t layout_of(const struct kafka_topic *t)
{
	return (uint64_t)kafka_murmur2(bytes_of_text(t->name)) *
	       (uint64_t)(t->n_partitions - 1);
}

/* The topic has been counted and learned. */
static void begin_output(struct kafka_output *o)
{
	free(o->ends);
	o->ends = mem_zero((size_t)o->topic.n_partitions, sizeof *o->ends);
	o->is_written = o->is_recorded = false;
}

static int refuse_deleted(const char *name, struct err *e)
{
	return err_set(
		e, ERR_SCHEMA,
		"topic %s was deleted along with its messages; "
		"re-create it or set lost: skip on the connection to deliver the pending changes",
		name);
}

/* -- the topics of the tables ---------------------------------------------- */
/* A topic that was made anew unasked would pass for the whole table. */
static int check_fixed(struct apply_handle *h, struct err *e)
{
	const int rc = kafka_apply_read_checkpoint(h, e);

	if (rc || h->at.naming != kafka_apply_naming(h) ||
	    kafka_option_is(&h->options, "lost", "skip"))
		return rc;
	for (size_t i = 1; i < h->n_fixed; i++) {
		const struct kafka_output *o = &h->outputs[i];

		if (!o->topic.n_partitions &&
		    o->table->table->id <= h->at.table_id)
			return kafka_apply_blame(h, o->name,
						 refuse_deleted(o->name, e), e);
	}
	return 0;
}

/* All are ordered before the first is waited for. */
static int order_fixed(struct apply_handle *h, struct err *e)
{
	struct kafka_client *c = &h->tail.asker;
	bool is_missing = false;

	for (size_t i = 1; i < h->n_fixed; i++) {
		struct kafka_topic *t = &h->outputs[i].topic;
		const int rc = kafka_topic_count(c, t, e);

		if (rc)
			return kafka_apply_blame(h, t->name, rc, e);
		is_missing |= t->n_partitions == 0;
	}
	int rc = is_missing ? check_fixed(h, e) : 0;
	for (size_t i = 1; rc == 0 && i < h->n_fixed; i++) {
		const struct kafka_topic *t = &h->outputs[i].topic;

		if (t->n_partitions == 0)
			rc = kafka_apply_blame(h, t->name,
					       kafka_topic_order(c, t->name, e),
					       e);
	}
	return rc;
}

int kafka_outputs_provide(struct apply_handle *h, struct err *e)
{
	struct kafka_client *c = &h->tail.asker;

	drop_outputs(h, h->n_fixed);
	h->layout = 0;
	int rc = kafka_checkpoint_provide(c, &h->outputs[0].topic, e);
	rc = rc ? rc : order_fixed(h, e);
	if (rc)
		return rc;
	begin_output(&h->outputs[0]);
	for (size_t i = 1; i < h->n_fixed; i++) {
		struct kafka_topic *t = &h->outputs[i].topic;

		rc = t->n_partitions ? 0 : kafka_topic_provide(c, t, NULL, e);
		rc = rc ? rc : kafka_topic_learn(c, t, e);
		if (rc)
			return kafka_apply_blame(h, t->name, rc, e);
		begin_output(&h->outputs[i]);
		h->layout += layout_of(t);
	}
	return 0;
}

/* -- the list in the checkpoint -------------------------------------------- */
static void write_list(struct apply_handle *h)
{
	h->listed.len = 0;
	for (size_t i = h->n_fixed; i < h->n_outputs; i++) {
		const char *name = h->outputs[i].name;

		if (!h->outputs[i].is_listed)
			continue;
		if (h->listed.len)
			value_buf_put(&h->listed, ",", 1);
		value_buf_put(&h->listed, name, strlen(name));
	}
	h->at.topics = value_buf_view(&h->listed);
}

/* Both digests change alike, so they stay equal or stay different. */
static void set_listed(struct apply_handle *h, struct kafka_output *o,
		       bool is_listed)
{
	const uint64_t term = layout_of(&o->topic);

	CHECK(o->is_listed != is_listed);
	o->is_listed = is_listed;
	h->layout += is_listed ? term : -term;
	h->at.layout += is_listed ? term : -term;
}

void kafka_outputs_list(struct apply_handle *h, struct kafka_output *o)
{
	set_listed(h, o, true);
	write_list(h);
}

void kafka_outputs_unlist(struct apply_handle *h, bool is_all)
{
	bool is_changed = false;

	for (size_t i = h->n_fixed; i < h->n_outputs; i++) {
		struct kafka_output *o = &h->outputs[i];

		if (!o->is_listed ||
		    (!is_all && h->stored_ms - o->used_ms < IDLE_MS))
			continue;
		set_listed(h, o, false);
		is_changed = true;
	}
	if (is_changed)
		write_list(h);
}

/* A topic that is gone or forbidden is dealt with when a message names it. */
static int adopt(struct apply_handle *h, const char *name, struct err *e)
{
	struct kafka_topic t = {.name = name};

	if (index_of(h, name) < h->n_outputs)
		return 0;
	int rc = kafka_topic_count(&h->tail.asker, &t, e);
	if (rc || !t.n_partitions)
		return rc == ERR_PERMISSION ? 0 : rc;
	rc = kafka_topic_learn(&h->tail.asker, &t, e);
	if (rc)
		return rc;
	struct kafka_output *o = add_output(h, &t);
	begin_output(o);
	o->is_listed = true;
	h->layout += layout_of(&t);
	return 0;
}

int kafka_outputs_adopt_listed(struct apply_handle *h, struct err *e)
{
	const struct bytes list = h->at.topics;
	char *names = mem_zero(list.len + 1, 1), *rest = NULL;
	int rc = 0;

	if (list.len && h->at.loose_ms)
		memcpy(names, list.data, list.len);
	for (const char *name = strtok_r(names, ",", &rest); rc == 0 && name;
	     name = strtok_r(NULL, ",", &rest))
		rc = adopt(h, name, e);
	free(names);
	write_list(h);
	return rc;
}

struct authorship {
	const struct apply_handle *handle;
	bool is_ours;
};

static bool note_author(void *ctx, const rd_kafka_message_t *m)
{
	struct authorship *a = ctx;
	struct event_place place;

	a->is_ours |= kafka_apply_place_of(a->handle, m, &place);
	return true;
}

static bool is_internal(const char *name)
{
	return strcmp(name, "__consumer_offsets") == 0 ||
	       strcmp(name, "__transaction_state") == 0 ||
	       strcmp(name, "__share_group_state") == 0;
}

static int adopt_if_ours(struct apply_handle *h,
			 const struct rd_kafka_metadata_topic *t, struct err *e)
{
	struct authorship a = {.handle = h};
	const struct kafka_search search = {t->topic, t->partition_cnt,
					    note_author, &a};

	if (t->err || t->partition_cnt == 0 || is_internal(t->topic) ||
	    index_of(h, t->topic) < h->n_outputs || kafka_outputs_are_full(h))
		return 0;
	const int rc = kafka_tail_search(&h->tail, &search, e);
	if (rc)
		return rc == ERR_PERMISSION ? 0 : rc;
	return a.is_ours ? adopt(h, t->topic, e) : 0;
}

int kafka_outputs_adopt_written(struct apply_handle *h, struct err *e)
{
	const struct rd_kafka_metadata *m = NULL;

	if (!h->meta && !event_has_other_topics(h->maker))
		return 0;
	int rc = kafka_client_metadata(&h->tail.asker, NULL, &m, e);
	if (rc)
		return rc;
	for (int i = 0; rc == 0 && i < m->topic_cnt; i++)
		rc = adopt_if_ours(h, &m->topics[i], e);
	rd_kafka_metadata_destroy(m);
	write_list(h);
	return rc;
}

/* -- topics that a message names ------------------------------------------- */
bool kafka_outputs_are_full(const struct apply_handle *h)
{
	return h->n_outputs - h->n_fixed >= KAFKA_OPEN_TOPICS_MAX;
}

static int open_tail(struct apply_handle *h, struct err *e)
{
	return h->tail.asker.rk ? 0
				: kafka_tail_open(&h->tail, &h->options,
						  &h->is_interrupted, e);
}

static int read_topic_records(struct apply_handle *h, struct err *e)
{
	struct map *records = map_new();
	int rc = open_tail(h, e);

	if (rc == 0)
		rc = kafka_checkpoint_read_topics(&h->tail, &h->records,
						  records, e);
	if (rc)
		map_free(records);
	else
		h->recorded = records;
	return rc;
}

int kafka_outputs_find_record(struct apply_handle *h, const char *name,
			      struct kafka_topic_record *out, struct err *e)
{
	const int rc = h->recorded ? 0 : read_topic_records(h, e);
	struct bytes found;

	if (rc || !map_get(h->recorded, bytes_of_text(name), &found))
		return rc;
	memcpy(out, found.data, sizeof *out);
	return 1;
}

static int check_never_written(struct apply_handle *h, const char *name,
			       struct err *e)
{
	struct kafka_topic_record unused;

	if (kafka_option_is(&h->options, "lost", "skip"))
		return 0;
	const int rc = kafka_outputs_find_record(h, name, &unused, e);

	return rc > 0 ? refuse_deleted(name, e) : rc;
}

static int open_output(struct apply_handle *h, const char *name, struct err *e)
{
	struct kafka_client *c = &h->tail.asker;
	struct kafka_topic t = {.name = name};

	if (!kafka_topic_is_name(name))
		return kafka_topic_misnamed(name, e);
	int rc = open_tail(h, e);
	rc = rc ? rc : kafka_topic_count(c, &t, e);
	if (rc == 0 && !t.n_partitions) {
		rc = check_never_written(h, name, e);
		rc = rc ? rc : kafka_topic_provide(c, &t, NULL, e);
	}
	rc = rc ? rc : kafka_topic_learn(c, &t, e);
	if (rc == 0)
		begin_output(add_output(h, &t));
	return rc;
}

int kafka_outputs_find(struct apply_handle *h, const char *name, size_t *out,
		       struct err *e)
{
	size_t at = h->last_output;

	if (strcmp(h->outputs[at].name, name) != 0)
		at = index_of(h, name);
	if (at == 0)
		return refuse_reserved(name, e);
	const int rc = at < h->n_outputs ? 0 : open_output(h, name, e);
	if (rc == 0)
		*out = h->last_output = at;
	return rc;
}

int kafka_outputs_record(struct apply_handle *h, struct kafka_producer *p,
			 struct err *e)
{
	int rc = 0;

	for (size_t i = 1; rc == 0 && i < h->n_outputs; i++) {
		struct kafka_output *o = &h->outputs[i];

		if (o->is_recorded || !o->is_written)
			continue;
		o->is_recorded = true;
		rc = kafka_checkpoint_send_topic(
			p, &h->records, o->name,
			(struct kafka_topic_record){o->id, o->table_id}, e);
	}
	return rc;
}
