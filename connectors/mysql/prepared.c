#include "connectors/mysql/prepared.h"

#include <stdlib.h>

#include "connectors/mysql/statement.h"
#include "proto/limits.h"

static struct bytes bytes_of(const struct value_buf *buf)
{
	return (struct bytes){buf->data, buf->len};
}

static void clear_prepared(struct prepared_txn *t)
{
	value_buf_free(&t->xid);
	value_buf_free(&t->events);
	*t = (struct prepared_txn){0};
}

void my_prepared_free(struct prepared *p)
{
	for (size_t i = 0; i < p->n; i++)
		clear_prepared(&p->list[i]);
	free(p->list);
	clear_prepared(&p->open);
	value_buf_free(&p->table_ids);
	*p = (struct prepared){0};
}

/* -- the one that is open -------------------------------------------------- */
void my_prepared_begin(struct prepared *p, uint64_t place,
		       struct binlog_format format)
{
	clear_prepared(&p->open);
	p->open = (struct prepared_txn){.place = place, .format = format};
	p->is_open = true;
	p->rows_bytes = p->table_ids.len = 0;
}

static bool is_ours(const struct prepared *p, uint64_t table_id)
{
	struct value_reader in = value_reader(bytes_of(&p->table_ids));

	while (in.at != in.end)
		if (value_read_varint(&in) == table_id)
			return true;
	return false;
}

static void retain_event(struct prepared *p, struct bytes event)
{
	struct prepared_txn *t = &p->open;

	t->is_untold |=
		p->bytes + t->events.len + event.len > LIMIT_PREPARED_BYTES;
	if (t->is_untold) {
		value_buf_free(&t->events);
		t->events = (struct value_buf){0};
		return;
	}
	value_buf_varint(&t->events, p->rows_bytes);
	value_buf_bytes(&t->events, event);
}

static void take_query(struct prepared_txn *t, const struct binlog_event *event)
{
	const struct statement s = my_statement_read(event->query.text);

	if (s.kind == STATEMENT_XA_END) {
		t->xid.len = 0;
		value_buf_put(&t->xid, s.names.data, s.names.len);
	}
	/* The latter only where tables without transactions took part. */
	t->is_untold |=
		s.kind == STATEMENT_CHANGE || s.kind == STATEMENT_ROLLBACK_TO;
}

void my_prepared_take(struct prepared *p, const struct table_spec *spec,
		      const struct binlog_event *event, struct bytes bytes)
{
	switch (event->kind) {
	case BINLOG_TABLE_MAP:
		if (!my_table_is_ours(spec, event))
			return;
		if (!is_ours(p, event->map.table_id))
			value_buf_varint(&p->table_ids, event->map.table_id);
		retain_event(p, bytes);
		return;
	case BINLOG_ROWS:
		p->rows_bytes += bytes.len;
		if (is_ours(p, event->rows.table_id))
			retain_event(p, bytes);
		return;
	case BINLOG_QUERY:
		take_query(&p->open, event);
		return;
	default:
		p->open.is_untold |= event->kind == BINLOG_UNREADABLE ||
				     event->kind == BINLOG_PARTS;
	}
}

/* -- those that wait ------------------------------------------------------- */
struct prepared_txn *my_prepared_find(const struct prepared *p,
				      struct bytes xid)
{
	for (size_t i = 0; i < p->n; i++)
		if (bytes_compare(bytes_of(&p->list[i].xid), xid) == 0)
			return &p->list[i];
	return NULL;
}

static struct prepared_txn take_out(struct prepared *p, struct prepared_txn *t)
{
	const struct prepared_txn out = *t;

	p->bytes -= t->events.len;
	*t = p->list[--p->n];
	return out;
}

void my_prepared_drop(struct prepared *p, struct prepared_txn *t)
{
	struct prepared_txn gone = take_out(p, t);

	clear_prepared(&gone);
}

static struct prepared_txn *add_prepared(struct prepared *p,
					 struct prepared_txn t)
{
	struct prepared_txn *old = my_prepared_find(p, bytes_of(&t.xid));

	if (old)
		my_prepared_drop(p, old);
	p->list = mem_grow(p->list, (p->n + 1) * sizeof *p->list);
	p->list[p->n] = t;
	p->bytes += t.events.len;
	return &p->list[p->n++];
}

struct prepared_txn *my_prepared_end(struct prepared *p)
{
	struct prepared_txn *t = add_prepared(p, p->open);

	p->open = (struct prepared_txn){0};
	p->is_open = false;
	return t;
}

void my_prepared_move(struct prepared *p, struct prepared *from,
		      struct prepared_txn *t)
{
	add_prepared(p, take_out(from, t));
}

uint64_t my_prepared_first(const struct prepared *p, uint64_t from)
{
	uint64_t first = 0;

	for (size_t i = 0; i < p->n; i++)
		if (p->list[i].place >= from &&
		    (first == 0 || p->list[i].place < first))
			first = p->list[i].place;
	return first;
}
