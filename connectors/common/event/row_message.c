/* The messages of a row. */
#include "base/advice.h"
#include "connectors/common/event/cell.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/outbox.h"
#include "connectors/common/event/put.h"
#include "connectors/common/event/truncate.h"
#include "connectors/common/value/json.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* The other key, four of the context, a second __op, the id, and either the
 * unchanged columns or where the row has moved to. */
enum { OWN_HEADERS_MAX = 8 };

#define CONTEXT "__debezium.context."

struct work {
	struct event_maker *m;
	const struct envelope_layout *l;
	size_t table;
	const struct apply_row *row;
	struct pen pen;
	struct fact_source facts;
	struct event_messages *out;
	struct err *e;

	/* Of the change at hand; a MOVE is two. */
	struct value *key; /* in the order of the fields; NULL: see the row */
	struct event_header other_key; /* name NULL: it has none */
	struct bytes moved_to;         /* EVENT_MOVED_HEADER; or empty */
	/* What each of its messages starts from: topic, partition, key,
	 * schemas, and the headers of an outbox row. */
	struct event_message base;
};

/* What was written, as a copy in the arena. */
static struct bytes take(struct work *w)
{
	return maker_take(w->pen.b, w->pen.arena);
}

static int put_value(struct work *w, const struct event_form *f,
		     const struct value *v)
{
	const char *why = cell_put(&w->pen, f, v);

	return why ? err_set(w->e, ERR_DATA, "column %.64s: %s", f->name, why)
		   : 0;
}

/* -- keys ------------------------------------------------------------------ */
static int put_key(struct work *w, struct bytes key)
{
	const struct envelope_layout *l = w->l;

	w->key = arena_alloc(w->pen.arena, (l->n_keys + 1) * sizeof *w->key);
	if (l->n_keys == 0 ||
	    change_key_values(key, w->key, (uint32_t)l->n_keys) !=
		    (int)l->n_keys)
		return err_set(
			w->e, ERR_DATA,
			"the key does not match the table's key columns" ADVICE_BUG);
	for (size_t i = 0; i < l->n_keys; i++) {
		put_char(w->pen.b, i ? ',' : '{');
		put_bytes(w->pen.b, l->keys[i].form->label);
		if (l->document.body && w->m->style.format == FORMAT_ROW)
			document_put_plain(w->pen.b, w->key->bytes,
					   w->pen.arena);
		else if (put_value(w, l->keys[i].form, &w->key[l->keys[i].nth]))
			return ERR_DATA;
	}
	put_char(w->pen.b, '}');
	return 0;
}

/* Connect writes a header by other means than a key: with whole letters where
 * that one has their two halves. */
static struct bytes to_header(struct work *w, struct bytes json)
{
	enum { PAIR_BYTES = 12 };
	uint8_t pair[PAIR_BYTES + 2] = {[0] = '"', [PAIR_BYTES + 1] = '"'};

	for (size_t i = 0, len; i < json.len; i += len) {
		const uint8_t *at = json.data + i;

		len = *at != '\\'                    ? 1
		      : at[1] == 'u' && at[2] == 'D' ? PAIR_BYTES
						     : 2;
		if (len < PAIR_BYTES) {
			put_bytes(w->pen.b, (struct bytes){at, len});
			continue;
		}
		memcpy(pair + 1, at, len);
		json_unquote((struct bytes){pair, sizeof pair}, w->pen.b);
	}
	return take(w);
}

static int make_key(struct work *w, struct bytes key, struct bytes *out)
{
	if (put_key(w, key))
		return ERR_DATA;
	*out = take(w);
	return 0;
}

/* Is the delete at hand the first half of a change of the key whose second half
 * lacks values? A replayed one is still a MOVE. */
static bool is_inherited(const struct work *w)
{
	const struct apply_row *row = w->row;

	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (row->values[i].state == VALUE_UNCHANGED)
			return true;
	return row->is_inherited;
}

static void name_other_key(struct work *w, struct bytes header,
			   struct bytes key)
{
	w->other_key = (struct event_header){
		w->facts.op == 'd' ? "__debezium.newkey" : "__debezium.oldkey",
		to_header(w, header)};
	if (w->facts.op != 'd' || !is_inherited(w))
		return;
	w->moved_to = key;
	if (w->m->style.has_schemas && w->l->key_schema) {
		convert_put_wrapped(w->pen.b, w->l->key_schema->text, key);
		w->moved_to = take(w);
	}
}

static int make_keys(struct work *w, struct bytes key, struct bytes other)
{
	if (keyless_is(w->row->table->table))
		return 0; /* a null key, as in Debezium */
	if (other.len) {
		if (make_key(w, other, &other))
			return ERR_DATA;
		name_other_key(w, other, other);
	}
	return make_key(w, key, &w->base.key);
}

/* -- rows ------------------------------------------------------------------ */
/* NULL: nobody has told it. */
static const struct value *old_of(const struct work *w,
				  const struct event_form *f)
{
	const struct value *v = w->row->old ? &w->row->old[f->field] : NULL;

	for (size_t i = 0; w->key && i < w->l->n_keys; i++)
		if (w->l->keys[i].form->field == f->field)
			return &w->key[w->l->keys[i].nth];
	return v && value_is_told(v) &&
			       !(v->state == VALUE_SET &&
				 v->type == VALUE_CARGO)
		       ? v
		       : NULL;
}

static int put_column(struct work *w, const struct event_form *f)
{
	const bool is_there = f->field < w->row->change.n_values;
	const struct value *v =
		is_there && !w->pen.is_past ? &w->row->values[f->field] : NULL;

	if (!v || !value_is_told(v))
		v = old_of(w, f);
	if (v)
		return put_value(w, f, v);
	if (is_there && !w->pen.is_past)
		cell_put_unavailable(&w->pen, f);
	else
		cell_put_untold(&w->pen, f);
	return 0;
}

static int put_columns(struct work *w, bool is_past)
{
	int rc = 0;

	if (w->l->document.body) {
		document_put_fields(w->pen.b, &w->l->document, w->row,
				    w->key->bytes, w->pen.arena);
		return 0;
	}
	w->pen.is_past = is_past;
	for (size_t i = 0; rc == 0 && i < w->l->n_forms; i++) {
		if (i)
			put_char(w->pen.b, ',');
		put_bytes(w->pen.b, w->l->forms[i].label);
		rc = put_column(w, &w->l->forms[i]);
	}
	w->pen.is_past = false;
	return rc;
}

static int put_row(struct work *w, bool is_past)
{
	const char op = w->facts.op;

	if (w->l->document.body) {
		document_put_image(w->pen.b, &w->l->document, w->row, is_past);
		return 0;
	}
	if (is_past ? op != 'd' && !(op == 'u' && w->row->old)
		    : op == 'd' || op == 't') {
		put_raw(w->pen.b, "null");
		return 0;
	}
	put_char(w->pen.b, '{');
	int rc = put_columns(w, is_past);
	put_char(w->pen.b, '}');
	return rc;
}

static void put_quoted(struct work *w, enum fact_way fact)
{
	struct value_buf *b = w->pen.b;
	const size_t from = b->len;

	put_char(b, '"');
	fact_put(b, fact, &w->facts);
	if (b->data[from + 1] == '"' || b->data[from + 1] == 'n')
		memmove(b->data + from, b->data + from + 1, --b->len - from);
	else
		put_char(b, '"');
}

static int put_steps(struct work *w)
{
	for (const struct envelope_step *s = w->l->steps;; s++) {
		put_bytes(w->pen.b, s->text);
		if (s->way == STEP_END)
			return 0;
		if (s->way == STEP_FACT)
			fact_put(w->pen.b, s->fact, &w->facts);
		else if (s->way == STEP_QUOTED)
			put_quoted(w, s->fact);
		else if (s->way == STEP_UPDATE)
			document_put_update(w->pen.b, &w->l->document, w->row);
		else if (s->way == STEP_COLUMNS
				 ? put_columns(w, w->facts.op == 'd')
				 : put_row(w, s->way == STEP_BEFORE))
			return ERR_DATA;
	}
}

/* -- messages -------------------------------------------------------------- */
/* A header has no quotes around its text. */
static struct bytes make_header(struct work *w, enum fact_way fact)
{
	fact_put(w->pen.b, fact, &w->facts);
	const struct bytes json = take(w);
	if (json.data[0] != '"')
		return json.data[0] == 'n' ? bytes_of_text("") : json;
	json_unquote(json, w->pen.b);
	return w->pen.b->len ? take(w) : bytes_of_text("");
}

static struct event_header header(const char *name, const char *value)
{
	return (struct event_header){name, bytes_of_text(value)};
}

/* An absent value is that of a column which the row did not have yet, although
 * it has a later one, or which the source did not send. */
static bool lacks_value(const struct work *w, const struct event_form *f)
{
	if (f->field >= w->row->change.n_values)
		return false;
	const struct value *v = &w->row->values[f->field];

	return (v->state == VALUE_UNCHANGED ||
		(v->state == VALUE_ABSENT && !w->l->document.body)) &&
	       !old_of(w, f);
}

/* The columns in which a reader would not recognize the placeholder. */
static struct bytes list_unchanged(struct work *w)
{
	const bool is_custom =
		strcmp(w->m->style.unavailable, EVENT_UNAVAILABLE) != 0;
	struct value_buf *b = w->pen.b;

	if (w->facts.op == 'd' || w->facts.op == 't')
		return (struct bytes){0};
	for (size_t i = 0; i < w->l->n_forms; i++) {
		const struct event_form *f = &w->l->forms[i];

		if (!lacks_value(w, f) ||
		    (!is_custom && cell_has_placeholder(f)))
			continue;
		put_char(b, b->len ? ',' : '[');
		put_bytes(b, (struct bytes){f->label.data, f->label.len - 1});
	}
	if (b->len == 0)
		return (struct bytes){0};
	put_char(b, ']');
	return take(w);
}

size_t maker_add_context(const struct event_maker *m, const char *connector,
			 struct event_header *out)
{
	if (!m->style.has_context)
		return 0;
	out[0] = header(CONTEXT "connectorLogicalName", m->style.prefix);
	out[1] = header(CONTEXT "taskId", "0");
	out[2] = header(CONTEXT "connectorName", connector);
	out[3] = header(CONTEXT "runId", m->run_id);
	return MAKER_CONTEXT_HEADERS;
}

void maker_put_id(const struct event_maker *m, const struct event_place *place,
		  struct value_buf *b)
{
	put_raw(b, m->id_head);
	put_u64(b, place->index);
	put_char(b, '-');
	put_u64(b, place->ordinal);
	put_char(b, '-');
	put_u64(b, place->piece);
}

static void add_headers(struct work *w, struct event_message *to,
			bool is_second)
{
	const struct event_maker *m = w->m;
	struct event_header *h = arena_alloc(
		w->pen.arena, (OWN_HEADERS_MAX + m->n_headers +
			       w->l->n_headers + w->base.n_headers) *
				      sizeof *h);

	to->headers = h;
	if (w->other_key.name)
		*h++ = w->other_key;
	h += maker_add_context(m, w->l->origin.type, h);
	for (size_t i = 0; i < w->base.n_headers; i++)
		*h++ = w->base.headers[i];
	for (size_t i = 0; i < w->l->n_headers; i++)
		*h++ = (struct event_header){
			w->l->headers[i].name,
			make_header(w, w->l->headers[i].fact)};
	/* So Debezium does, also where the tombstone has that header. */
	if (is_second && w->l->n_headers)
		*h++ = header("__op", "d");
	for (size_t i = 0; i < m->n_headers; i++)
		*h++ = header(m->headers[i].front, m->headers[i].behind);
	const struct bytes unchanged = list_unchanged(w);

	if (unchanged.len)
		*h++ = (struct event_header){EVENT_UNCHANGED_HEADER, unchanged};
	if (w->moved_to.len && !is_second)
		*h++ = (struct event_header){EVENT_MOVED_HEADER, w->moved_to};
	*h++ = header(EVENT_ID_HEADER, to->id);
	to->n_headers = (size_t)(h - to->headers);
}

/* It has all but its value. */
static struct event_message *add_message(struct work *w, bool is_second)
{
	const struct apply_row *row = w->row;
	const uint32_t piece =
		row->nth * EVENT_MESSAGES_MAX + (uint32_t)w->out->n;
	struct event_message *to = &w->out->list[w->out->n++];
	const struct event_place place = {row->index, row->ordinal, piece};
	struct maker_order *order = w->m->order;

	if (order && order->txn_name && !is_second) {
		w->facts.txn_name = order->txn_name;
		w->facts.total_order = ++order->total;
		w->facts.table_order = ++order->table;
	}
	maker_put_id(w->m, &place, w->pen.b);
	*to = w->base;
	to->place = place;
	to->id = (const char *)take(w).data;
	w->facts.id = to->id;
	add_headers(w, to, is_second);
	return to;
}

/* -- transactions ---------------------------------------------------------- */
/* Counting begins anew with another transaction, and where rows come again. */
static void find_round(struct work *w)
{
	struct event_maker *m = w->m;
	const struct origin_place *p = w->facts.place;
	const struct event_place at = {w->row->index, w->row->ordinal,
				       w->row->nth};

	put_u64(w->pen.b, p->txn_id);
	put_bytes(w->pen.b, p->gtid);
	const struct bytes txn = take(w);
	if (event_place_compare(&at, &m->last) <= 0 ||
	    p->order < m->last_order ||
	    bytes_compare(txn, value_buf_view(&m->txn)) != 0) {
		m->total = (struct maker_count){.round = m->total.round + 1};
		value_buf_set(&m->txn, txn);
	}
	m->last = at;
	m->last_order = p->order;
}

bool maker_is_in_txn(const struct envelope_layout *l,
		     const struct apply_row *row,
		     const struct origin_place *place)
{
	/* To a binlog, a TRUNCATE is no part of a transaction. */
	if (row->change.op == CHANGE_TRUNCATE &&
	    l->origin.kind == NATIVE_MARIADB)
		return false;
	return place->order && row->change.op != CHANGE_READ;
}

static bool tells_transaction(const struct work *w)
{
	return w->m->style.has_transactions && !w->m->order &&
	       maker_is_in_txn(w->l, w->row, w->facts.place);
}

static void count(struct work *w)
{
	struct maker_count *total = &w->m->total,
			   *own = &w->m->counts[w->table];

	if (own->round != total->round)
		*own = (struct maker_count){.round = total->round};
	if (++total->n < w->facts.place->order)
		total->n = w->facts.place->order;
	w->facts.total_order = total->n;
	w->facts.table_order = ++own->n;
}

/* -- changes --------------------------------------------------------------- */
/* False: the options drop the event. */
static bool begin_event(struct work *w, char op)
{
	const struct style *s = &w->m->style;

	w->facts.op = op;
	w->other_key.name = NULL;
	w->moved_to = (struct bytes){0};
	w->base = (struct event_message){.topic = w->l->topic,
					 .key_schema = w->l->key_schema,
					 .value_schema = w->l->value_schema};
	if (tells_transaction(w))
		count(w);
	return op != 'd' || s->format != FORMAT_ROW ||
	       s->deletes != DELETES_DROP;
}

static int add_messages(struct work *w)
{
	const struct style *s = &w->m->style;
	const char op = w->facts.op;
	const bool is_flat_delete = op == 'd' && s->format == FORMAT_ROW;
	struct event_message *first = add_message(w, false);
	if (is_flat_delete && s->deletes == DELETES_TOMBSTONE)
		return 0;
	if (put_steps(w))
		return ERR_DATA;
	first->value = take(w);
	if (!first->key.data)
		return 0; /* a tombstone without a key deletes nothing */
	if (is_flat_delete ? s->deletes == DELETES_BOTH
			   : op == 'd' && s->has_tombstones)
		add_message(w, true);
	return 0;
}

static int tell(struct work *w, char op, struct bytes key, struct bytes other)
{
	if (!begin_event(w, op))
		return 0;
	return op != 't' && make_keys(w, key, other) ? ERR_DATA
						     : add_messages(w);
}

/* The event's rows replace those of the change while it is written. The change
 * of a document is always one event. */
static int add_routed(struct work *w, const struct route_event *event)
{
	const struct apply_row *const row = w->row;
	struct apply_row copy = *row;

	w->base.topic = event->topic;
	w->base.key = event->key;
	w->base.is_routed = w->l->is_routed;
	w->base.has_partition = event->has_partition;
	w->base.partition = event->partition;
	if (event->other_key.data)
		name_other_key(w, event->other_header, event->other_key);
	if (w->l->document.body) {
		const struct value *image =
			event->after ? event->after : event->before;

		w->key = image ? arena_copy(w->pen.arena,
					    &image[w->l->document.id->field],
					    sizeof *image)
			       : NULL;
		return add_messages(w);
	}
	copy.old = event->before;
	copy.values = event->after ? event->after : row->values;
	w->row = &copy;
	const int rc = add_messages(w);
	w->row = row;
	return rc;
}

static int add_outbox(struct work *w, const struct route_work *routing,
		      const struct route_event *event)
{
	const int rc = outbox_make(routing, event, &w->base);

	w->base.is_routed = true;
	if (rc == 1 && event->other_key.data)
		name_other_key(w, event->other_header, event->other_key);
	if (rc == 1)
		add_message(w, false);
	return rc < 0 ? rc : 0;
}

static int route_messages(struct work *w)
{
	struct err why = {0};
	const struct route_work routing = {w->m, w->l, &w->pen,
					   w->e ? w->e : &why};
	struct route_events events;
	int rc = route_change(&routing, w->row, &events);

	for (size_t i = 0; rc == 0 && i < events.n; i++) {
		const struct route_event *event = &events.list[i];

		if (begin_event(w, event->op))
			rc = w->l->route.outbox ? add_outbox(w, &routing, event)
						: add_routed(w, event);
	}
	return rc;
}

/* Before a table without a key is loaded again, readers must forget its rows:
 * they could not tell the new ones from duplicates. */
static bool tells_truncate(const struct work *w)
{
	const struct style *s = &w->m->style;

	return s->has_truncates ||
	       (w->row->kind == TXN_RESTORE && s->format != FORMAT_ROW);
}

static int tell_change(struct work *w, const struct change *c)
{
	const struct bytes none = {0};

	if (c->op == CHANGE_TRUNCATE && !tells_truncate(w))
		return event_report_truncate(w->m, w->row, w->e);
	if (w->l->route.is_active)
		return route_messages(w);
	switch (c->op) {
	case CHANGE_READ:
		return tell(w, 'r', c->key, none);
	case CHANGE_PUT:
	case CHANGE_PATCH:
		return tell(w, c->is_insert || c->is_key_changed ? 'c' : 'u',
			    c->key, c->is_key_changed ? c->old_key : none);
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
		return tell(w, 'd', c->key, c->heir);
	case CHANGE_MOVE:
		if (tell(w, 'd', c->old_key, c->key))
			return ERR_DATA;
		return tell(w, 'c', c->key, c->old_key);
	case CHANGE_TRUNCATE:
		return tell(w, 't', none, none);
	default:
		return err_set(
			w->e, ERR_DATA,
			"a change of type %s cannot be emitted as an event" ADVICE_BUG,
			change_op_name(c->op));
	}
}

int event_make(struct event_maker *m, const struct apply_row *row,
	       struct arena *arena, struct event_messages *out, struct err *e)
{
	static const struct origin_place nowhere;
	const size_t table = maker_table(m, row);
	struct work w = {
		.m = m,
		.l = layout_of_version(&m->layouts[table], m, row->version),
		.table = table,
		.row = row,
		.pen = {.b = &m->buf,
			.arena = arena,
			.is_load = row->change.op == CHANGE_READ},
		.facts = {.style = &m->style,
			  .origin = &m->layouts[table].origin,
			  .row = row,
			  .place = row->origin ? row->origin : &nowhere,
			  .made_us = connector_wall_us()},
		.out = out,
		.e = e};

	m->buf.len = 0;
	out->n = 0;
	if (tells_transaction(&w))
		find_round(&w);
	int rc = tell_change(&w, &row->change);
	for (size_t i = 0; rc == 0 && i < out->n; i++) {
		rc = transform_message(m, w.l, &out->list[i], arena, e);
		rc = rc ? rc : event_convert(m, &out->list[i], arena, e);
	}
	if (rc)
		out->n = 0;
	if (rc == ERR_SCHEMA)
		e->about.table_id = row->table->table->id;
	/* An error that names its table holds only that table. */
	return rc == ERR_UNFIT || rc == ERR_PERMISSION
		       ? err_about(e, rc, row->table->side->table, NULL)
		       : rc;
}
