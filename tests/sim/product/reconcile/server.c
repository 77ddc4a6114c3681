#include "tests/sim/product/reconcile/server.h"

#include <stdlib.h>

#include "base/check.h"
#include "tests/sim/product/reconcile/scenario.h"

const char *server_table_name(uint32_t table_id)
{
	static const char *const names[WORLD_TABLES + 1] = {
		"", "customer", "invoice", "region", "shop"};

	CHECK(table_id <= WORLD_TABLES);
	return names[table_id];
}

static void truncate_stream(struct server *s, size_t n)
{
	while (s->n > n)
		server_rollback(s->stream[--s->n]);
}

void server_free(struct server *s)
{
	truncate_stream(s, 0);
	free(s->stream);
}

/* -- transactions ---------------------------------------------------------- */
struct transaction *server_begin(struct server *s)
{
	struct transaction *t = mem_alloc(sizeof *t);

	*t = (struct transaction){.xid = s->last_xid + 1,
				  .stamp_us = scenario_stamp(s->w),
				  .contents = s->now};
	return t;
}

void server_rollback(struct transaction *t)
{
	free(t->writes);
	free(t);
}

void server_commit(struct server *s, struct transaction *t)
{
	if (t->xid == SERVER_XIDS) {
		world_bad(s->w, "loop: server %u is written without end",
			  s->id);
		server_rollback(t);
		return;
	}
	for (uint32_t id = 1; id <= WORLD_TABLES; id++)
		for (uint32_t key = 1; key <= SERVER_KEYS; key++)
			s->touches[id] += t->contents.rows[id][key].uid !=
					  s->now.rows[id][key].uid;
	s->last_xid = t->xid;
	s->now = t->contents;
	s->stream = mem_room(s->stream, s->n, &s->cap, sizeof *s->stream);
	s->stream[s->n++] = t;
	s->w->counts.commits++;
	alarm_follow(s->w);
	world_wake_capture(s->w, s->id);
}

static void log_write(const struct server *s, struct transaction *t,
		      const struct write *write)
{
	if (s->is_unpublished[write->table_id])
		return;
	t->writes = mem_room(t->writes, t->n, &t->cap, sizeof *t->writes);
	t->writes[t->n++] = *write;
}

void server_set(const struct server *s, struct transaction *t,
		const struct write *write, bool is_logged)
{
	struct tuple *r = &t->contents.rows[write->table_id][write->key];
	struct write done = *write;

	done.before = *r;
	done.after.xid = t->xid;
	*r = done.after;
	if (is_logged)
		log_write(s, t, &done);
}

void server_log_truncate(const struct server *s, struct transaction *t,
			 uint32_t table_id)
{
	log_write(s, t, &(struct write){.table_id = table_id});
}

uint32_t server_find_link(const struct contents *c, uint32_t table_id,
			  uint32_t link, uint32_t except)
{
	for (uint32_t key = 1; link && key <= SERVER_KEYS; key++)
		if (key != except && c->rows[table_id][key].uid &&
		    c->rows[table_id][key].link == link)
			return key;
	return 0;
}

void server_rewind(struct server *s, struct timeline to)
{
	CHECK(to.branch >= 1 && to.branch <= s->n);
	CHECK(s->timeline + 1 < SERVER_TIMELINES);
	truncate_stream(s, to.branch);
	s->now = s->stream[s->n - 1]->contents;
	s->timelines[++s->timeline] = to;
	s->slot_epoch = 0;
	s->boot++;
	if (s->confirmed > s->n)
		s->confirmed = s->n;
	if (s->first > s->n)
		s->first = s->n;
	for (uint32_t id = 1; id <= WORLD_TABLES; id++)
		s->touches[id]++;
	alarm_follow(s->w);
}

/* -- rows in the forms of the product -------------------------------------- */
static struct value number_value(uint32_t n)
{
	return (struct value){.state = n ? VALUE_SET : VALUE_NULL,
			      .type = n ? VALUE_INT64 : 0,
			      .i64 = n};
}

void server_values(uint32_t key, const struct tuple *r,
		   struct value out[SERVER_FIELDS])
{
	out[0] = number_value(key);
	out[1] = number_value(r->uid);
	out[2] = number_value(r->link);
}

struct bytes server_key(uint32_t key, struct value_buf *buf)
{
	const struct value v = number_value(key);

	buf->len = 0;
	change_key(buf, &v, 1);
	return value_buf_view(buf);
}

uint32_t server_key_number(struct bytes key)
{
	struct value v;

	if (change_key_values(key, &v, 1) != 1 || v.i64 < 1 ||
	    v.i64 > SERVER_KEYS)
		return 0;
	return (uint32_t)v.i64;
}

uint32_t server_uid(const struct change *c)
{
	struct value values[SERVER_FIELDS];

	if (c->n_values != SERVER_FIELDS || change_values(c, values) ||
	    values[1].state != VALUE_SET)
		return 0;
	return (uint32_t)values[1].i64;
}
