#include "connectors/kafka/apply.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/session/wait.h"
#include "proto/definition.pb-c.h"

/* Quick: so often the checkpoint follows the messages. */
enum { STORE_MS = 1000 };

/* One attempt at the rows of a call. */
struct kafka_pass {
	struct apply_handle *handle;
	struct kafka_producer *producer;
	struct apply_rejects *rejects;
	/* Each row is waited for: a broker refuses a batch, and does not say
	 * for which of its messages. */
	bool is_careful;
	size_t row;
	const struct connector_table *table; /* of that row */
	struct event_place last; /* of the last message that was made */
	bool has_sent;
};

static void reject(struct apply_rejects *rejects, size_t row, const char *why,
		   bool is_remembered)
{
	struct apply_reject r = {
		.row = row, .code = ERR_DATA, .is_remembered = is_remembered};

	snprintf(r.text, sizeof r.text, "%s", why);
	apply_rejects_add(rejects, &r);
}

/* The brokers measure a batch as it is sent. The producer gives a message that
 * fits only when compressed a batch of its own. */
static int check_size(const struct kafka_topic *t, enum kafka_codec codec,
		      const struct event_message *m, struct err *e)
{
	size_t n = kafka_message_bytes(m);

	if (n <= t->bytes_max)
		return 0;
	if (n > KAFKA_MESSAGE_BYTES_MAX)
		return err_set(
			e, ERR_DATA,
			"the message is %zu bytes, but Synod sends at most %d; "
			"omit its large columns with the table's `except`",
			n, KAFKA_MESSAGE_BYTES_MAX);
	n = kafka_compressed_bytes(m, codec);
	if (n <= t->bytes_max)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the message is %zu bytes%s, but topic %s accepts at most %zu; "
		"raise the topic's max.message.bytes",
		n, codec ? " after compression" : "", t->name, t->bytes_max);
}

static int topic_takes(const struct kafka_topic *t, enum kafka_codec codec,
		       const struct event_message *m, struct err *e)
{
	if (check_size(t, codec, m, e))
		return ERR_DATA;
	if (t->is_compacted && !m->key.data)
		return err_set(
			e, ERR_DATA,
			"the message has no key, but topic %s is compacted; "
			"use a topic without compaction, or give the table a key if it has none",
			t->name);
	if (m->has_partition &&
	    (m->partition < 0 || m->partition >= t->n_partitions))
		return err_set(e, ERR_DATA,
			       "the message is for partition %" PRId64
			       ", but topic %s has %d partitions; "
			       "add partitions to the topic",
			       m->partition, t->name, t->n_partitions);
	return m->time_ms ? kafka_topic_takes_time(t, m->time_ms, e) : 0;
}

static int store(struct apply_handle *h, struct kafka_producer *p,
		 struct err *e)
{
	const int rc = kafka_outputs_record(h, p, e);

	h->stored_index = h->at.index;
	h->stored_ms = wait_now_ms();
	return rc ? rc : kafka_checkpoint_send(p, &h->records, &h->at, e);
}

/* Makes what has been sent durable, together with a checkpoint. */
static int commit_sent(struct kafka_pass *p, struct err *e)
{
	int rc = kafka_producer_drain(p->producer, e);

	rc = rc ? rc : store(p->handle, p->producer, e);
	return rc ? rc : kafka_producer_commit(p->producer, e);
}

static int send_message(struct kafka_pass *p, size_t output,
			const struct event_message *m, struct err *e)
{
	struct apply_handle *h = p->handle;
	struct kafka_output *o = &h->outputs[output];
	const int partition =
		m->has_partition
			? (int)m->partition
			: kafka_partition_of(m->key, o->topic.n_partitions);

	/* It would be taken for one that is there, and lost. */
	if (event_place_compare(&m->place, &p->last) <= 0)
		return err_set(e, ERR_CORRUPT,
			       "message %s is out of log order" ADVICE_BUG,
			       m->id);
	p->last = m->place;
	if (event_place_compare(&m->place, &h->at.sent) <= 0 ||
	    event_place_compare(&m->place, &o->ends[partition]) <= 0) {
		event_count_repeats(h->maker, 1);
		return 0;
	}
	o->is_written = true;
	if (h->is_quick && output >= h->n_fixed && !o->is_listed) {
		kafka_outputs_list(h, o);
		const int rc = commit_sent(p, e);

		if (rc)
			return rc;
	}
	o->used_ms = h->stored_ms;
	event_count(h->maker, m, 1);
	h->at.sent = m->place;
	p->has_sent = true;
	return kafka_producer_send(p->producer, m, partition,
				   o->topic.bytes_max, e);
}

/* Until the previous owner's messages are passed, their topics must stay open,
 * or those messages would be sent again. */
static bool must_reopen(const struct apply_handle *h,
			const struct event_messages *made)
{
	return made->n && kafka_outputs_are_full(h) &&
	       event_place_compare(&made->list[0].place, &h->last_end) > 0;
}

/* Closes the topics that are not those of the tables. */
static int reopen(struct kafka_pass *p, struct err *e)
{
	struct apply_handle *h = p->handle;

	kafka_outputs_unlist(h, true);
	int rc = commit_sent(p, e);
	rc = rc ? rc : kafka_apply_connect(h, e);
	p->producer = &h->producers[h->turn];
	return rc;
}

/* A bad value in a routing column costs only its row. */
static int find_output(struct kafka_pass *p, const struct event_message *m,
		       size_t *out, struct err *e)
{
	struct apply_handle *h = p->handle;
	const int rc = kafka_outputs_find(h, m->topic, out, e);

	if (m->is_routed && (rc == ERR_INVALID || rc == ERR_PERMISSION))
		return e->code = ERR_DATA;
	if (rc)
		return p->table && (rc == ERR_SCHEMA || rc == ERR_PERMISSION)
			       ? err_about(e, rc, p->table->side->table, NULL)
			       : rc;
	struct kafka_output *o = &h->outputs[*out];

	if (!o->table && kafka_recreated_check_routed(h, o, e))
		return e->code;
	if (*out >= h->n_fixed) {
		o->table = p->table;
		o->table_id = p->table->table->id;
	}
	return topic_takes(&o->topic, p->producer->codec, m, e);
}

static int find_outputs(struct kafka_pass *p, const struct event_messages *made,
			size_t *outputs, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < made->n; i++)
		rc = find_output(p, &made->list[i], &outputs[i], e);
	return rc;
}

/* No row is to blame for it, so nothing can become a dead letter. */
static int refuse_meta(enum meta_topic topic, struct err *e)
{
	char option[64];

	(void)snprintf(option, sizeof option, "option %s",
		       event_meta_option(topic));
	e->code = ERR_INVALID;
	return err_wrap(e, option);
}

static int send_meta(void *ctx, enum meta_topic topic,
		     const struct event_message *m, struct err *e)
{
	struct kafka_pass *p = ctx;
	struct apply_handle *h = p->handle;
	size_t output = 0;
	const int rc = kafka_outputs_find(h, m->topic, &output, e);

	if (rc)
		return rc;
	const struct kafka_topic *t = &h->outputs[output].topic;

	if (topic_takes(t, p->producer->codec, m, e))
		return refuse_meta(topic, e);
	return topic == META_HEARTBEAT
		       ? kafka_producer_send(p->producer, m, 0, t->bytes_max, e)
		       : send_message(p, output, m, e);
}

/* Sends all of the messages, or rejects the row. After a reject, messages are
 * only checked: places have to rise. */
static int send_messages(struct kafka_pass *p, const struct apply_row *row,
			 const struct event_messages *made, struct err *e)
{
	struct apply_handle *h = p->handle;
	size_t outputs[EVENT_MESSAGES_MAX];
	int rc = must_reopen(h, made) ? reopen(p, e) : 0;

	if (rc == 0 && kafka_producer_is_overdue(p->producer))
		rc = commit_sent(p, e);
	if (rc)
		return rc;
	rc = find_outputs(p, made, outputs, e);
	if (rc == ERR_DATA) {
		reject(p->rejects, p->row, e->text, true);
		return 0;
	}
	if (rc || p->rejects->n)
		return rc;
	rc = event_meta_accept(h->meta, row, made, e);
	for (size_t i = 0; rc == 0 && i < made->n; i++)
		rc = send_message(p, outputs[i], &made->list[i], e);
	return rc;
}

static int send_row(struct kafka_pass *p, const struct apply_row *row,
		    struct err *e)
{
	struct apply_handle *h = p->handle;
	struct event_messages made;

	arena_clear(&h->arena);
	p->table = row->table;
	int rc = p->rejects->n ? 0 : event_meta_before(h->meta, row, e);
	if (rc)
		return rc;
	rc = event_make(h->maker, row, &h->arena, &made, e);
	if (rc == ERR_DATA) {
		reject(p->rejects, p->row, e->text, false);
		return 0;
	}
	/* Readers order it against other partitions. Without a transaction it
	 * must not pass a message that is under way there, nor be passed. */
	const bool is_barrier =
		h->is_quick && made.n &&
		(row->change.op == CHANGE_TRUNCATE || row->is_inherited);
	if (rc == 0 && is_barrier)
		rc = kafka_producer_drain(p->producer, e);
	rc = rc ? rc : send_messages(p, row, &made, e);
	return rc == 0 && (p->is_careful || is_barrier)
		       ? kafka_producer_drain(p->producer, e)
		       : rc;
}

static void reach(struct apply_handle *h, uint64_t index)
{
	h->at.index = index;
	/* Messages that lead the next entry are placed at the end of this one.
	 */
	if (h->at.sent.index < index ||
	    (h->at.sent.index == index &&
	     h->at.sent.ordinal != EVENT_ORDINAL_LAST))
		h->at.sent = (struct event_place){0};
	if (h->last_end.index > index)
		return;
	h->at.loose_ms = h->is_quick ? (uint64_t)connector_wall_us() / 1000 : 0;
	h->at.layout = h->layout;
	kafka_outputs_unlist(h, !h->is_quick);
}

static int end_pass(struct kafka_pass *p, const struct apply_group *g,
		    struct err *e)
{
	struct apply_handle *h = p->handle;
	bool is_whole = !g->goes_on && p->rejects->n == 0;
	int rc = h->is_quick ? kafka_producer_drain(p->producer, e) : 0;

	if (rc == 0 && is_whole)
		reach(h, g->to_index);
	if (rc || (!is_whole && !p->has_sent))
		return rc;
	if (h->is_quick && wait_now_ms() - h->stored_ms < STORE_MS)
		return 0;
	if (!h->is_quick)
		h->turn = (h->turn + 1) % KAFKA_IDS;
	rc = store(h, p->producer, e);
	return rc ? rc : kafka_producer_commit(p->producer, e);
}

/* After any error the handle must connect again. */
static int close_pass(struct kafka_pass *p, int rc, struct err *e)
{
	struct apply_handle *h = p->handle;
	const char *failed = p->producer->cluster.failed_topic;

	h->is_connected = rc == 0;
	kafka_tail_close(&h->tail);
	for (unsigned i = 0; rc == ERR_DATA && i < META__N; i++) {
		const char *topic =
			event_meta_topic(h->meta, (enum meta_topic)i);

		if (topic && strcmp(topic, failed) == 0)
			return refuse_meta((enum meta_topic)i, e);
	}
	return kafka_apply_blame(h, failed, rc, e);
}

/* ERR_DATA: a broker has refused. */
static int run_pass(struct kafka_pass *p, const struct apply_group *g,
		    struct err *e)
{
	struct apply_handle *h = p->handle;
	int rc = 0;

	p->producer = &h->producers[h->turn];
	event_meta_rewind(h->meta, (struct meta_sink){p, send_meta});
	while (rc == 0 && p->row < g->n) {
		rc = send_row(p, &g->rows[p->row], e);
		p->row += rc == 0;
	}
	if (rc == 0 && p->rejects->n == 0)
		rc = event_meta_end(h->meta, e);
	return close_pass(p, rc ? rc : end_pass(p, g, e), e);
}

/* The checkpoint may be an older one then, without transactions. */
static int connect_again(struct apply_handle *h, const struct apply_group *g,
			 struct err *e)
{
	int rc = kafka_apply_connect(h, e);

	if (rc == 0 && h->is_quick && h->at.index < g->from_index)
		h->at.index = g->from_index;
	return rc;
}

static int write_carefully(struct apply_handle *h, const struct apply_group *g,
			   struct apply_rejects *rejects, struct err *e)
{
	struct kafka_pass p = {
		.handle = h, .rejects = rejects, .is_careful = true};

	apply_rejects_clear(rejects);
	int rc = connect_again(h, g, e);
	rc = rc ? rc : run_pass(&p, g, e);
	if (rc != ERR_DATA || p.row >= g->n)
		return rc;
	reject(rejects, p.row, e->text, false);
	return connect_again(h, g, e);
}

static int refuse_unconnected(struct err *e)
{
	return err_set(
		e, ERR_NETWORK,
		"the connection to the brokers is unusable after a failed write; "
		"Synod reconnects and sends the pending changes, "
		"but if this persists, check the brokers with synodctl connection test");
}

int kafka_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct kafka_pass p = {.handle = h, .rejects = rejects};
	struct err why = {0};

	if (!h->is_connected)
		return refuse_unconnected(e);
	if (g->from_index != h->at.index)
		return err_set(e, ERR_FENCED,
			       "the checkpoint is at log index %" PRIu64
			       ", expected %" PRIu64 ADVICE_FENCED,
			       h->at.index, g->from_index);
	event_meta_begin(h->meta, g);
	int rc = run_pass(&p, g, &why);
	if (rc == ERR_DATA)
		rc = write_carefully(h, g, rejects, &why);
	if (rc) {
		apply_rejects_clear(rejects);
		return err_copy(e, &why);
	}
	return rejects->n ? err_set(e, ERR_DATA, "%s", rejects->list[0].text)
			  : 0;
}

int64_t kafka_apply_heartbeat_us(const struct apply_handle *h)
{
	return event_meta_heartbeat_us(h->meta);
}

/* It needs no checkpoint: one that is lost is not sent again. */
int kafka_apply_heartbeat(struct apply_handle *h, struct err *e)
{
	struct kafka_pass p = {.handle = h, .producer = &h->producers[h->turn]};
	struct err why = {0};

	if (!h->is_connected)
		return refuse_unconnected(e);
	int rc = event_meta_heartbeat(h->meta,
				      (struct meta_sink){&p, send_meta}, &why);

	rc = rc ? rc : kafka_producer_commit(p.producer, &why);
	if (!h->is_quick)
		h->turn = (h->turn + 1) % KAFKA_IDS;
	return close_pass(&p, rc, &why) ? err_copy(e, &why) : 0;
}

int kafka_apply_flush(struct apply_handle *h, struct err *e)
{
	struct kafka_producer *p = &h->producers[h->turn];

	if (!h->is_connected)
		return refuse_unconnected(e);
	int rc = kafka_recreated_watch(h, e);

	if (rc > 0 ||
	    (rc == 0 && h->is_quick && h->stored_index != h->at.index))
		rc = store(h, p, e);
	rc = rc ? rc : kafka_producer_commit(p, e);
	h->is_connected = rc == 0;
	return rc;
}

bool kafka_apply_needs_newest(struct apply_handle *h,
			      const struct apply_row *row)
{
	return serializer_needs_newest(h->serializer, row);
}
