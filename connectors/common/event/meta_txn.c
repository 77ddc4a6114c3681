/* BEGIN and END. Only the events that are really sent are counted and numbered,
 * so a consumer can wait for exactly as many as END says.
 *
 * Nothing of this is stored: a group starts at a transaction boundary, so a new
 * owner counts a half-sent transaction again from its first row. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/event/convert.h"
#include "connectors/common/event/meta_inner.h"
#include "connectors/common/event/put.h"

/* clang-format off */
static const char key_schema[] = META_STRUCT
	META_FIELD("string", false, "id")
	META_NAMED(false,
		   "io.debezium.connector.common.TransactionMetadataKey") "}";
static const char value_schema[] = META_STRUCT
	META_FIELD("string", false, "status") ","
	META_FIELD("string", false, "id") ","
	META_FIELD("int64", true, "event_count") ","
	"{\"type\":\"array\",\"items\":" META_STRUCT
		META_FIELD("string", false, "data_collection") ","
		META_FIELD("int64", false, "event_count")
		META_NAMED(true, "event.collection")
	"},\"optional\":true,\"field\":\"data_collections\"},"
	META_FIELD("int64", false, "ts_ms")
	META_NAMED(false,
		   "io.debezium.connector.common.TransactionMetadataValue") "}";
/* clang-format on */

static bool is_off(const struct event_meta *x)
{
	return !x->streams[META_TRANSACTION].topic;
}

/* -- tables ---------------------------------------------------------------- */
/* That of a Java HashMap, for an ASCII name. */
static uint32_t java_hash(const char *name)
{
	uint32_t hash = 0;

	for (; *name; name++)
		hash = hash * 31 + (uint8_t)*name;
	return hash ^ hash >> 16;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct meta_collection *)a)->name,
		      ((const struct meta_collection *)b)->name);
}

/* Tables of the setup with one name get the same collection. */
static void list_collections(struct event_meta *x)
{
	const struct event_maker *m = x->maker;
	const size_t n = m->setup->n_tables;
	struct meta_collection *list =
		arena_zero(&x->arena, n + 1, sizeof *list);

	for (size_t i = 0; i < n; i++) {
		const struct origin_table *o = &m->layouts[i].origin;

		put_raw(&x->buf, o->schema[0] ? o->schema : o->database);
		put_char(&x->buf, '.');
		put_raw(&x->buf, o->table);
		list[i].name =
			(const char *)maker_take(&x->buf, &x->arena).data;
		list[i].hash = java_hash(list[i].name);
		list[i].slot = i;
	}
	qsort(list, n, sizeof *list, compare_names);
	x->collections =
		arena_zero(&x->arena, n + 1, sizeof(struct meta_collection *));
	for (size_t i = 0, first = 0; i < n; i++) {
		if (compare_names(&list[first], &list[i]) != 0)
			first = i;
		x->collections[list[i].slot] = &list[first];
	}
}

void meta_txn_open(struct event_meta *x)
{
	struct meta_stream *s = &x->streams[META_TRANSACTION];
	const size_t n = x->maker->setup->n_tables + 1;

	if (is_off(x))
		return;
	s->key_schema = event_schema(x->maker, bytes_of_text(key_schema));
	s->value_schema = event_schema(x->maker, bytes_of_text(value_schema));
	list_collections(x);
	x->message_collection.name = "LOGICAL_DECODING_MESSAGE";
	x->txn.counts = arena_zero(&x->arena, n, sizeof *x->txn.counts);
	x->saved.counts = arena_zero(&x->arena, n, sizeof *x->saved.counts);
	x->maker->order = &x->order;
}

/* NULL: the open transaction has no event of it yet. */
static struct meta_count *count_of(const struct meta_txn *t,
				   const struct meta_collection *c)
{
	return c->slot < t->n_counts && t->counts[c->slot].collection == c
		       ? &t->counts[c->slot]
		       : NULL;
}

/* -- attempts -------------------------------------------------------------- */
static void copy_txn(struct meta_txn *to, const struct meta_txn *from)
{
	struct meta_count *counts = to->counts;

	*to = *from;
	to->counts =
		memcpy(counts, from->counts, from->n_counts * sizeof *counts);
}

void meta_txn_begin(struct event_meta *x)
{
	if (is_off(x))
		return;
	if (!x->group->has_begun)
		x->txn.n_events = x->txn.n_counts = 0;
	/* Numbers start again with each call, and the rest of a transaction
	 * from the call before has none. */
	x->txn.number = 0;
	copy_txn(&x->saved, &x->txn);
}

void meta_txn_rewind(struct event_meta *x)
{
	if (is_off(x))
		return;
	copy_txn(&x->txn, &x->saved);
	for (size_t i = 0; i < x->txn.n_counts; i++)
		x->txn.counts[i].collection->slot = i;
}

/* -- messages -------------------------------------------------------------- */
static void put_id(struct value_buf *b, const struct meta_txn *t)
{
	const struct origin_place place = {.txn_id = t->txn_id,
					   .at = t->last_at};

	fact_put(b, FACT_TRANSACTION_ID,
		 &(struct fact_source){.place = &place,
				       .txn_name = t->name,
				       .total_order = 1});
}

static void put_count(struct value_buf *b, const struct meta_count *c)
{
	put_raw(b, b->data[b->len - 1] == '[' ? "{" : ",{");
	put_raw(b, "\"data_collection\":");
	put_text(b, c->collection->name);
	put_raw(b, ",\"event_count\":");
	put_u64(b, c->n);
	put_char(b, '}');
}

/* In Debezium's order, as long as its hash table has the initial size. */
static void put_counts(struct value_buf *b, const struct meta_txn *t)
{
	enum { BUCKETS = 16 };

	put_char(b, '[');
	for (uint32_t bucket = 0; bucket < BUCKETS; bucket++)
		for (size_t i = 0; i < t->n_counts; i++)
			if (t->counts[i].collection->hash % BUCKETS == bucket)
				put_count(b, &t->counts[i]);
	put_char(b, ']');
}

/* It is the BEGIN if no event has been counted. */
static int send_boundary(struct event_meta *x, struct event_place place,
			 struct err *e)
{
	const struct meta_txn *t = &x->txn;
	struct meta_draft d = {.topic = META_TRANSACTION, .place = place};
	struct value_buf *b = &x->buf;

	put_raw(b, "{\"id\":");
	put_id(b, t);
	put_char(b, '}');
	d.key = maker_take(b, &x->scratch);
	put_raw(b, t->n_events ? "{\"status\":\"END\",\"id\":"
			       : "{\"status\":\"BEGIN\",\"id\":");
	put_id(b, t);
	put_raw(b, ",\"event_count\":");
	if (t->n_events) {
		put_u64(b, t->n_events);
		put_raw(b, ",\"data_collections\":");
		put_counts(b, t);
	} else {
		put_raw(b, "null,\"data_collections\":null");
	}
	put_raw(b, ",\"ts_ms\":");
	put_i64(b, t->last_ms);
	put_char(b, '}');
	d.value = maker_take(b, &x->scratch);
	return meta_send(x, &d, e);
}

int meta_txn_end(struct event_meta *x, bool is_interposed, struct err *e)
{
	struct meta_txn *t = &x->txn;
	struct event_place place = t->last;

	if (t->n_events == 0 || (is_interposed && t->is_segment))
		return 0;
	place.piece++;
	const int rc = send_boundary(x, place, e);

	t->n_events = t->n_counts = 0;
	return rc;
}

/* -- rows ------------------------------------------------------------------ */
/* A replayed dead letter is not: the END of its transaction has not counted it.
 */
static bool is_in_txn(const struct envelope_layout *l,
		      const struct apply_row *row)
{
	return (row->kind == TXN_LOCAL || row->kind == TXN_SEGMENT) &&
	       !row->is_replay && row->origin &&
	       maker_is_in_txn(l, row, row->origin);
}

/* The numbers alone would join a transaction whose rest was lost in a gap with
 * the next one. */
static bool continues_txn(const struct meta_txn *t, const struct apply_row *row)
{
	const struct origin_place *p = row->origin;

	/* A logical message has no number. */
	if (t->has_message)
		return (row->txn || row->is_cut) && p && p->txn_id == t->txn_id;
	if (row->txn != t->number || (!row->txn && !row->is_cut))
		return false;
	return !p || (p->txn_id == t->txn_id &&
		      (!p->gtid.len ||
		       bytes_compare(p->gtid, bytes_of_text(t->name)) == 0));
}

/* A binlog without GTIDs has only positions. */
static void name_txn(struct meta_txn *t, const struct apply_row *row)
{
	const struct origin_place *p = row->origin;

	t->number = row->txn;
	t->has_message = false;
	t->txn_id = p->txn_id;
	t->name[0] = 0;
	if (p->gtid.len)
		(void)snprintf(t->name, sizeof t->name, "%.*s",
			       (int)p->gtid.len, (const char *)p->gtid.data);
	else if (p->file.len)
		(void)snprintf(t->name, sizeof t->name,
			       "file=%.*s,pos=%" PRIu64, (int)p->file.len,
			       (const char *)p->file.data, p->at);
}

int meta_txn_before(struct event_meta *x, const struct apply_row *row,
		    struct err *e)
{
	struct meta_txn *t = &x->txn;

	if (is_off(x))
		return 0;
	const size_t table = maker_table(x->maker, row);
	const int rc = continues_txn(t, row)
			       ? 0
			       : meta_txn_end(x, row->is_interposed, e);

	x->order = (struct maker_order){0};
	if (rc || !is_in_txn(&x->maker->layouts[table], row))
		return rc;
	if (t->n_events == 0)
		name_txn(t, row);
	const struct meta_count *count = count_of(t, x->collections[table]);

	x->order = (struct maker_order){.txn_name = t->name,
					.total = t->n_events,
					.table = count ? count->n : 0};
	return 0;
}

static struct event_place place_of_begin(const struct apply_row *row)
{
	if (row->ordinal)
		return (struct event_place){row->index, row->ordinal - 1,
					    META_PIECE_BEGIN};
	return (struct event_place){row->index - 1, EVENT_ORDINAL_LAST,
				    META_PIECE_BEGIN};
}

int meta_txn_accept(struct event_meta *x, const struct apply_row *row,
		    struct err *e)
{
	struct meta_txn *t = &x->txn;

	if (!x->order.txn_name)
		return 0;
	struct meta_collection *c = x->collections[maker_table(x->maker, row)];

	t->is_segment = row->kind == TXN_SEGMENT;
	t->last_at = row->origin->at;
	t->last_ms = row->origin->time_s ? row->origin->time_s * INT64_C(1000)
					 : row->commit_us / 1000;
	const int rc =
		t->n_events ? 0 : send_boundary(x, place_of_begin(row), e);

	if (!count_of(t, c)) {
		c->slot = t->n_counts++;
		t->counts[c->slot].collection = c;
	}
	t->counts[c->slot].n = x->order.table;
	t->n_events = x->order.total;
	return rc;
}

int meta_txn_message(struct event_meta *x, const Synod__Ddl__Message *m,
		     struct event_place begin, struct err *e)
{
	struct meta_collection *c = &x->message_collection;
	struct meta_txn *t = &x->txn;
	int rc = m->xid == t->txn_id ? 0 : meta_txn_end(x, false, e);

	if (rc || is_off(x) || !m->xid)
		return rc;
	t->has_message = true;
	t->last_at = m->lsn;
	t->last_ms = m->time_us / 1000;
	if (t->n_events == 0) {
		t->txn_id = m->xid;
		t->name[0] = 0;
		t->is_segment = false;
		rc = send_boundary(x, begin, e);
	}
	if (!count_of(t, c)) {
		c->slot = t->n_counts++;
		t->counts[c->slot] = (struct meta_count){.collection = c};
	}
	t->counts[c->slot].n++;
	t->n_events++;
	return rc;
}
