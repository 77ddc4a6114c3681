#include "connectors/event/event.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/event/put.h"

struct event_maker {
	const struct apply_setup *setup;
	struct event_manner manner;
	struct arena arena;
	const char **topics;
	char id_head[32];
	bool is_row;
};

int event_place_compare(const struct event_place *a,
			const struct event_place *b)
{
	if (a->index != b->index)
		return a->index < b->index ? -1 : 1;
	if (a->ordinal != b->ordinal)
		return a->ordinal < b->ordinal ? -1 : 1;
	return (a->piece > b->piece) - (a->piece < b->piece);
}

static const char *make_topic(struct event_maker *m,
			      const struct option_source *o,
			      const struct connector_table *t)
{
	const char *at = m->manner.topic_option
				 ? option_find(o, m->manner.topic_option)
				 : NULL;
	const char *prefix = option_find(o, "prefix"), *name = t->side->table,
		   *dot = strchr(name, '.');
	struct value_buf b = {0};

	if (strcmp(name, t->table->sides[0]->table) != 0)
		return name;
	for (at = at ? at : option_find(o, "topic"); *at; at++) {
		if (*at != '{' || !strchr(at, '}')) {
			put_char(&b, *at);
			continue;
		}
		if (at[1] == 'p')
			put_raw(&b,
				prefix ? prefix : o->target->connection->name);
		else if (at[1] == 't')
			put_raw(&b, dot ? dot + 1 : name);
		else
			put_bytes(&b, (struct bytes){(const uint8_t *)name,
						     dot ? (size_t)(dot - name)
							 : 0});
		at = strchr(at, '}');
	}
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, &m->arena).data;
}

int event_open(const struct apply_setup *setup,
	       const struct option_source *options,
	       const struct event_manner *manner, struct event_maker **out,
	       struct err *e)
{
	struct event_maker *m = mem_zero(1, sizeof *m);

	m->setup = setup;
	m->manner = manner ? *manner : (struct event_manner){0};
	m->is_row = strcmp(option_find(options, "format"), "row") == 0;
	arena_init(&m->arena, 4096);
	m->topics = arena_zero(&m->arena, setup->n_tables, sizeof *m->topics);
	for (size_t i = 0; i < setup->n_tables; i++)
		m->topics[i] = make_topic(m, options, &setup->tables[i]);
	snprintf(m->id_head, sizeof m->id_head, "%.8s-%u-",
		 setup->target.cluster, setup->task_id);
	*out = m;
	return 0;
}

void event_close(struct event_maker *m)
{
	if (m)
		arena_free(&m->arena);
	free(m);
}

/* values NULL: the key. */
static void put_row(struct value_buf *b, const struct apply_row *row,
		    const struct value *values)
{
	struct value_reader r = value_reader(row->change.key);
	char between = '{';

	for (size_t i = 0; i < row->table->table->n_fields; i++) {
		struct value v;

		if (values ? i >= row->change.n_values
			   : !row->table->table->fields[i]->is_key ||
				     !value_read(&r, &v))
			continue;
		put_char(b, between);
		put_text(b, row->table->side->columns[i]);
		put_char(b, ':');
		event_value_json(b, values ? &values[i] : &v);
		between = ',';
	}
	put_char(b, '}');
}

int event_make(struct event_maker *m, const struct apply_row *row,
	       struct arena *arena, struct event_messages *out, struct err *e)
{
	const struct change *c = &row->change;
	bool is_gone = c->n_values == 0;
	size_t table = 0;

	while (m->setup->tables[table].table->id != row->table->table->id)
		table++;
	out->n = c->op == CHANGE_TRUNCATE
			 ? 0
			 : 1u + (is_gone && !m->manner.lacks_headers);
	for (uint32_t i = 0; i < out->n; i++) {
		struct event_message *to = &out->list[i];
		struct event_header *h = arena_alloc(arena, sizeof *h);
		char *id = arena_alloc(arena, EVENT_ID_BYTES);
		struct value_buf b = {0};

		*to = (struct event_message){
			.topic = m->topics[table],
			.headers = h,
			.n_headers = 1,
			.id = id,
			.place = {row->index, row->ordinal,
				  row->nth * EVENT_MESSAGES_MAX + i}};
		snprintf(id, EVENT_ID_BYTES, "%s%" PRIu64 "-%u-%u", m->id_head,
			 row->index, row->ordinal, to->place.piece);
		*h = (struct event_header){"synod-id", bytes_of_text(id)};
		put_row(&b, row, NULL);
		to->key = value_buf_end(&b, arena);
		if (i)
			continue;
		if (!m->is_row)
			put_raw(&b, is_gone ? "{\"after\":null,\"before\":"
					    : "{\"before\":null,\"after\":");
		put_row(&b, row, is_gone ? NULL : row->values);
		b.len -= m->is_row;
		put_raw(&b, m->is_row ? ",\"__op\":" : ",\"op\":");
		put_text(&b, is_gone                ? "d"
			     : c->op == CHANGE_READ ? "r"
			     : c->is_insert         ? "c"
						    : "u");
		if (m->manner.lacks_headers) {
			put_raw(&b, ",\"synod_id\":");
			put_text(&b, id);
		}
		put_char(&b, '}');
		to->value = value_buf_end(&b, arena);
	}
	return 0;
}

const char *event_topic(const struct event_maker *m, size_t table)
{
	return m->topics[table];
}

void event_check(const struct option_source *options,
		 const struct event_manner *manner,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out)
{
}

bool event_id_read(const struct event_maker *m, struct bytes id,
		   struct event_place *out)
{
	char text[EVENT_ID_BYTES] = "";
	size_t len = strlen(m->id_head);

	if (id.len >= sizeof text || id.len < len ||
	    memcmp(id.data, m->id_head, len) != 0)
		return false;
	memcpy(text, id.data, id.len);
	return sscanf(text + len, "%" SCNu64 "-%u-%u", &out->index,
		      &out->ordinal, &out->piece) == 3;
}
