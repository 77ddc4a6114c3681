#include "connectors/common/event/event.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16384 };
/* A buffer that one large row has blown up is given back. */
enum { KEPT_BYTES_MAX = 1 << 20 };

int event_place_compare(const struct event_place *a,
			const struct event_place *b)
{
	if (a->index != b->index)
		return a->index < b->index ? -1 : 1;
	if (a->ordinal != b->ordinal)
		return a->ordinal < b->ordinal ? -1 : 1;
	return (a->piece > b->piece) - (a->piece < b->piece);
}

void event_count(const struct event_maker *m, const struct event_message *list,
		 size_t n)
{
	uint64_t n_bytes = 0;

	for (size_t i = 0; i < n; i++)
		n_bytes += list[i].key.len + list[i].value.len;
	meter_add(m->setup->target.meters, METER_MESSAGES, n);
	meter_add(m->setup->target.meters, METER_BYTES, n_bytes);
}

void event_count_repeats(const struct event_maker *m, size_t n)
{
	meter_add(m->setup->target.meters, METER_REPEATS, n);
}

static int read_headers(struct event_maker *m, struct err *e)
{
	int n = style_items(m->style.headers, '=', &m->arena, m->headers, e);

	if (n < 0)
		return err_wrap(e, "option headers");
	for (int i = 0; i < n; i++) {
		const char *name = m->headers[i].front;

		if (!m->headers[i].behind || !name[0] ||
		    strcmp(name, EVENT_ID_HEADER) == 0)
			return err_set(
				e, ERR_INVALID,
				"option headers: item %d must be NAME=VALUE, "
				"with a name other than " EVENT_ID_HEADER,
				i + 1);
	}
	m->n_headers = (size_t)n;
	return 0;
}

/* Debezium has a new run at each start; ours is the cluster. */
static void make_names(struct event_maker *m)
{
	char cluster[33] = "00000000000000000000000000000000",
	     text[EVENT_ID_BYTES];
	const char *given = m->setup->target.cluster;

	if (given)
		memcpy(cluster, given, strnlen(given, sizeof cluster - 1));
	snprintf(text, sizeof text, "%.8s-%u-", cluster, m->setup->task_id);
	m->id_head = arena_strdup(&m->arena, text);
	snprintf(text, sizeof text, "%.8s-%.4s-%.4s-%.4s-%.12s", cluster,
		 cluster + 8, cluster + 12, cluster + 16, cluster + 20);
	m->run_id = arena_strdup(&m->arena, text);
}

int event_open(const struct apply_setup *setup,
	       const struct option_source *options,
	       const struct event_manner *manner, struct event_maker **out,
	       struct err *e)
{
	struct event_maker *m = mem_zero(1, sizeof *m);
	int rc = ERR_INVALID;

	m->setup = setup;
	m->schemas = map_new();
	arena_init(&m->arena, ARENA_BYTES);
	if (style_read(options, manner, &m->style, e) || read_headers(m, e) ||
	    route_rules_read(options, manner, &m->arena, &m->rules, e) ||
	    transform_read(options, &m->style, &m->arena, &m->transforms, e))
		goto fail;
	make_names(m);
	m->layouts = arena_zero(&m->arena, setup->n_tables, sizeof *m->layouts);
	m->counts = arena_zero(&m->arena, setup->n_tables, sizeof *m->counts);
	for (size_t i = 0; i < setup->n_tables; i++)
		if ((rc = layout_init(&m->layouts[i], m, &setup->tables[i], e)))
			goto fail;
	*out = m;
	return 0;
fail:
	event_close(m);
	return rc;
}

void event_close(struct event_maker *m)
{
	if (!m)
		return;
	for (size_t i = 0; m->layouts && i < m->setup->n_tables; i++)
		layout_clear(&m->layouts[i], m);
	arena_free(&m->arena);
	map_free(m->schemas);
	value_buf_free(&m->buf);
	value_buf_free(&m->converted);
	value_buf_free(&m->txn);
	free(m);
}

struct bytes maker_take(struct value_buf *b, struct arena *arena)
{
	const struct bytes copy = {
		(const uint8_t *)arena_text(arena, b->data, b->len), b->len};

	b->len = 0;
	if (b->cap > KEPT_BYTES_MAX)
		value_buf_free(b);
	return copy;
}

size_t maker_table(const struct event_maker *m, const struct apply_row *row)
{
	const struct apply_setup *s = m->setup;
	size_t i = ((uintptr_t)row->table - (uintptr_t)s->tables) /
		   sizeof *s->tables;

	if (i < s->n_tables)
		return i;
	for (i = 0; i < s->n_tables; i++)
		if (s->tables[i].table->id == row->table->table->id)
			break;
	CHECK(i < s->n_tables);
	return i;
}

const char *event_topic(const struct event_maker *m, size_t table)
{
	return m->layouts[table].topic;
}

bool event_is_routed(const struct event_maker *m, size_t table)
{
	return m->layouts[table].is_routed;
}

bool event_is_partitioned(const struct event_maker *m, size_t table)
{
	const struct event_route *r = &m->layouts[table].route;

	for (size_t i = 0; i < r->n_steps; i++)
		if (r->steps[i].n_fields)
			return true;
	return false;
}

bool event_is_key(const struct event_maker *m, size_t table, size_t field)
{
	const struct event_route *r = &m->layouts[table].route;

	if (m->layouts[table].sent.is_key)
		return m->layouts[table].sent.is_key[field];
	for (size_t i = 0; i < r->n_keys; i++)
		if (r->keys[i]->field == field)
			return true;
	return false;
}

bool event_has_other_topics(const struct event_maker *m)
{
	for (size_t i = 0; i < m->setup->n_tables; i++)
		if (event_is_routed(m, i))
			return true;
	return false;
}

bool event_id_read(const struct event_maker *m, struct bytes id,
		   struct event_place *out)
{
	const size_t len = strlen(m->id_head);
	uint64_t n[3];

	if (id.len < len || memcmp(id.data, m->id_head, len) != 0)
		return false;
	struct text_scan s = {id.data + len, id.len - len};
	for (size_t i = 0; i < 3; i++)
		if ((i && !text_scan_is(&s, '-')) ||
		    text_read_u64(text_scan_digits(&s), &n[i]))
			return false;
	if (!text_scan_is_end(&s) || n[1] > UINT32_MAX || n[2] > UINT32_MAX)
		return false;
	*out = (struct event_place){n[0], (uint32_t)n[1], (uint32_t)n[2]};
	return true;
}
