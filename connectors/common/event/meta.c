#include "connectors/common/event/meta.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/event/convert.h"
#include "connectors/common/event/meta_inner.h"
#include "connectors/common/event/put.h"

enum { ARENA_BYTES = 4096, HEARTBEAT_US_MIN = 1000 };

#define PREFIX "{prefix}"

static const char heartbeat_key[] = META_STRUCT META_FIELD("string", false,
							   "serverName")
	META_NAMED(false, "io.debezium.connector.common.ServerNameKey") "}";
static const char heartbeat_value[] =
	META_STRUCT META_FIELD("int64", false, "ts_ms")
		META_NAMED(false, "io.debezium.connector.common.Heartbeat") "}";

const char *event_meta_option(enum meta_topic topic)
{
	static const char *const names[META__N] = {
		[META_TRANSACTION] = "transaction_topic",
		[META_SCHEMA] = "schema_topic",
		[META_MESSAGE] = "message_topic",
		[META_HEARTBEAT] = "heartbeat_topic"};

	return names[topic];
}

/* -- opening --------------------------------------------------------------- */
static bool is_on(const struct option_source *options, const char *name)
{
	const char *value = option_find(options, name);

	return value && strcmp(value, "true") == 0;
}

static int name_topic(struct event_meta *x, const struct option_source *options,
		      enum meta_topic topic, struct err *e)
{
	const char *option = event_meta_option(topic);
	const char *at = option_find(options, option);

	for (; at && *at; at++) {
		if (strncmp(at, PREFIX, sizeof PREFIX - 1) == 0) {
			layout_put_name(&x->buf, x->maker->style.prefix);
			at += sizeof PREFIX - 2;
		} else if (*at == '{') {
			return err_set(e, ERR_INVALID,
				       "option %s has an unknown placeholder; "
				       "use only " PREFIX,
				       option);
		} else {
			put_char(&x->buf, *at);
		}
	}
	if (x->buf.len == 0)
		return err_set(
			e, ERR_INVALID,
			"option %s is empty; name a topic, or remove the option",
			option);
	x->streams[topic].topic =
		(const char *)maker_take(&x->buf, &x->arena).data;
	return 0;
}

static int open_heartbeat(struct event_meta *x, const char *interval,
			  struct err *e)
{
	struct meta_stream *s = &x->streams[META_HEARTBEAT];

	if (!option_duration(interval, &x->heartbeat_us) ||
	    x->heartbeat_us < HEARTBEAT_US_MIN)
		return err_set(
			e, ERR_INVALID,
			"option heartbeat: '%.40s' is not an interval; "
			"write one such as 500ms, 10s or 5m, or remove the option",
			interval);
	s->key_schema = event_schema(x->maker, bytes_of_text(heartbeat_key));
	s->value_schema =
		event_schema(x->maker, bytes_of_text(heartbeat_value));
	return 0;
}

int event_meta_open(struct event_maker *m, const struct option_source *options,
		    struct event_meta **out, struct err *e)
{
	const char *interval = option_find(options, "heartbeat");
	const bool wanted[META__N] = {
		[META_TRANSACTION] = is_on(options, "transaction_events"),
		[META_SCHEMA] = is_on(options, "schema_changes"),
		[META_MESSAGE] = option_find(options, "message_topic") != NULL,
		[META_HEARTBEAT] = interval != NULL};

	if (!wanted[META_TRANSACTION] && !wanted[META_SCHEMA] &&
	    !wanted[META_MESSAGE] && !interval) {
		*out = NULL;
		return 0;
	}
	struct event_meta *x = mem_zero(1, sizeof *x);

	x->maker = m;
	arena_init(&x->arena, ARENA_BYTES);
	arena_init(&x->scratch, ARENA_BYTES);
	int rc = interval ? open_heartbeat(x, interval, e) : 0;

	for (unsigned i = 0; rc == 0 && i < META__N; i++)
		if (wanted[i])
			rc = name_topic(x, options, (enum meta_topic)i, e);
	if (rc == 0 && wanted[META_MESSAGE])
		rc = meta_message_open(x, options, e);
	if (rc) {
		event_meta_close(x);
		return rc;
	}
	meta_txn_open(x);
	*out = x;
	return 0;
}

static void drop_changes(struct event_meta *x)
{
	synod__ddl__changes__free_unpacked(x->changes, NULL);
	x->changes = NULL;
	x->n_messages_sent = 0;
}

void event_meta_close(struct event_meta *x)
{
	if (!x)
		return;
	x->maker->order = NULL;
	drop_changes(x);
	arena_free(&x->arena);
	arena_free(&x->scratch);
	value_buf_free(&x->buf);
	free(x);
}

const char *event_meta_topic(const struct event_meta *x, enum meta_topic topic)
{
	return x ? x->streams[topic].topic : NULL;
}

int64_t event_meta_heartbeat_us(const struct event_meta *x)
{
	return x ? x->heartbeat_us : 0;
}

/* -- sending --------------------------------------------------------------- */
static void add_headers(struct event_meta *x, const struct meta_draft *d,
			struct event_message *to)
{
	const struct event_maker *m = x->maker;
	struct event_header *h =
		arena_zero(&x->scratch,
			   MAKER_CONTEXT_HEADERS + m->n_headers + 1, sizeof *h);

	to->headers = h;
	if (d->connector)
		h += maker_add_context(m, d->connector, h);
	for (size_t i = 0; i < m->n_headers; i++)
		*h++ = (struct event_header){
			m->headers[i].front,
			bytes_of_text(m->headers[i].behind)};
	if (to->id)
		*h++ = (struct event_header){EVENT_ID_HEADER,
					     bytes_of_text(to->id)};
	to->n_headers = (size_t)(h - to->headers);
}

int meta_send(struct event_meta *x, const struct meta_draft *d, struct err *e)
{
	const struct meta_stream *s = &x->streams[d->topic];
	struct event_message m = {.topic = s->topic,
				  .key = d->key,
				  .value = d->value,
				  .place = d->place,
				  /* These have one order, in partition 0. */
				  .has_partition = d->topic == META_SCHEMA ||
						   d->topic == META_HEARTBEAT,
				  .key_schema = s->key_schema,
				  .value_schema = s->value_schema};

	if (d->topic != META_HEARTBEAT) {
		maker_put_id(x->maker, &d->place, &x->buf);
		m.id = (const char *)maker_take(&x->buf, &x->scratch).data;
		x->txn.last = d->place;
	}
	add_headers(x, d, &m);
	(void)transform_message(x->maker, NULL, &m, &x->scratch, NULL);
	int rc = event_convert(x->maker, &m, &x->scratch, e);

	if (rc == ERR_DATA) {
		char why[CONNECTOR_TEXT_MAX];

		(void)snprintf(why, sizeof why, "%s", e ? e->text : "");
		rc = err_set(e, ERR_INVALID,
			     "could not serialize a message for topic %s: %s",
			     s->topic, why);
	}
	rc = rc ? rc : x->sink.send(x->sink.ctx, d->topic, &m, e);
	arena_clear(&x->scratch);
	return rc;
}

int event_meta_heartbeat(struct event_meta *x, struct meta_sink sink,
			 struct err *e)
{
	struct meta_draft d = {.topic = META_HEARTBEAT};

	if (!event_meta_heartbeat_us(x))
		return 0;
	x->sink = sink;
	put_raw(&x->buf, "{\"serverName\":");
	put_text(&x->buf, x->maker->style.prefix);
	put_char(&x->buf, '}');
	d.key = maker_take(&x->buf, &x->scratch);
	put_raw(&x->buf, "{\"ts_ms\":");
	put_i64(&x->buf, connector_wall_us() / 1000);
	put_char(&x->buf, '}');
	d.value = maker_take(&x->buf, &x->scratch);
	return meta_send(x, &d, e);
}

/* -- a call of apply.submit -------------------------------------------------
 */
void event_meta_begin(struct event_meta *x, const struct apply_group *g)
{
	if (!x)
		return;
	x->group = g;
	meta_txn_begin(x);
}

void event_meta_rewind(struct event_meta *x, struct meta_sink sink)
{
	if (!x)
		return;
	x->sink = sink;
	x->n_ddl_sent = 0;
	drop_changes(x);
	meta_txn_rewind(x);
}

/* The schema changes and logical messages that precede this row. */
static int send_before(struct event_meta *x, uint64_t index, uint32_t ordinal,
		       struct err *e)
{
	const struct apply_group *g = x->group;
	int rc = 0;

	for (; rc == 0 && x->n_ddl_sent < g->n_ddl; x->n_ddl_sent++) {
		const struct apply_ddl *ddl = &g->ddl[x->n_ddl_sent];

		if (ddl->index > index ||
		    (ddl->index == index && !ddl->is_leading))
			break;
		rc = meta_message_send(x, UINT64_MAX, 0, e);
		drop_changes(x);
		x->changes = synod__ddl__changes__unpack(NULL, ddl->packed.len,
							 ddl->packed.data);
		x->changes_index = ddl->index;
		rc = rc ? rc : meta_ddl_send(x, ddl, e);
	}
	return rc ? rc : meta_message_send(x, index, ordinal, e);
}

int event_meta_before(struct event_meta *x, const struct apply_row *row,
		      struct err *e)
{
	if (!x)
		return 0;
	const int rc = send_before(x, row->index, row->ordinal, e);

	return rc ? rc : meta_txn_before(x, row, e);
}

int event_meta_accept(struct event_meta *x, const struct apply_row *row,
		      const struct event_messages *made, struct err *e)
{
	if (!x || made->n == 0)
		return 0;
	const int rc = meta_txn_accept(x, row, e);

	x->txn.last = made->list[made->n - 1].place;
	return rc;
}

int event_meta_end(struct event_meta *x, struct err *e)
{
	if (!x)
		return 0;
	const int rc = send_before(x, UINT64_MAX, 0, e);

	return rc || x->group->goes_on ? rc : meta_txn_end(x, false, e);
}
