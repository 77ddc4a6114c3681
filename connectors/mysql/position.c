#include "connectors/mysql/position.h"

#include <stdlib.h>
#include <string.h>

#include "proto/limits.h"

enum {
	POSITION_VERSION = 3,
	POSITION_VERSION_PREPARED = 4, /* only where there is one */
	/* Bits of the offset: a file may be larger than max_binlog_size by one
	 * transaction. */
	POSITION_OFFSET_BITS = 38,
};

static uint32_t read_u32(struct value_reader *r)
{
	uint64_t n = value_read_varint(r);

	if (n > UINT32_MAX)
		r->is_bad = true;
	return (uint32_t)n;
}

static struct binlog_gtid read_gtid(struct value_reader *r)
{
	struct binlog_gtid g = {.domain = read_u32(r)};

	g.server = read_u32(r);
	g.seq = value_read_varint(r);
	return g;
}

static void write_gtid(const struct binlog_gtid *g, struct value_buf *buf)
{
	value_buf_varint(buf, g->domain);
	value_buf_varint(buf, g->server);
	value_buf_varint(buf, g->seq);
}

static int read_table(struct value_reader *r, struct position *p)
{
	uint32_t id = read_u32(r);
	uint64_t state = value_read_varint(r);
	uint32_t load = read_u32(r);
	struct bytes key = value_read_bytes(r);
	uint64_t is_missed = value_read_varint(r);

	if (r->is_bad || state >= POSITION__N || is_missed > 1)
		return ERR_CORRUPT;
	struct position_table *t =
		my_position_put(p, id, (enum position_state)state);
	t->load = load;
	t->is_missed = is_missed;
	if (key.len)
		my_position_reach(t, key);
	return 0;
}

static int read_place(struct value_reader *r, struct position *p)
{
	p->server_id = read_u32(r);
	p->started_s = read_u32(r);
	struct bytes file = value_read_bytes(r);
	p->pos = value_read_varint(r);
	p->file_time_s = read_u32(r);
	uint64_t n = value_read_varint(r);
	if (r->is_bad || !my_position_set_file(p, file) ||
	    n > BINLOG_DOMAINS_MAX)
		return ERR_CORRUPT;
	for (uint64_t i = 0; i < n && !r->is_bad; i++) {
		const struct binlog_gtid g = read_gtid(r);
		my_gtid_put(&p->gtids, &g);
	}
	p->cut = read_gtid(r);
	p->cut_pos = value_read_varint(r);
	p->n_cut = value_read_varint(r);
	return r->is_bad ? ERR_CORRUPT : 0;
}

static int read_body(struct value_reader *r, struct position *p)
{
	if (read_place(r, p))
		return ERR_CORRUPT;
	uint64_t n = value_read_varint(r);
	if (r->is_bad || n > LIMIT_TABLES)
		return ERR_CORRUPT;
	for (uint64_t i = 0; i < n; i++)
		if (read_table(r, p))
			return ERR_CORRUPT;
	return r->at == r->end ? 0 : ERR_CORRUPT;
}

int my_position_read(struct position *out, struct bytes b, struct err *e)
{
	struct value_reader r = value_reader(b);
	struct position p = {0};
	uint64_t version = value_read_varint(&r);

	if (version == POSITION_VERSION_PREPARED)
		p.prepared_pos = value_read_varint(&r);
	else if (version != POSITION_VERSION)
		return err_set(e, ERR_FORMAT,
			       "the position has a version that is not known");
	if (read_body(&r, &p)) {
		my_position_free(&p);
		return err_set(e, ERR_CORRUPT, "the position is damaged");
	}
	*out = p;
	return 0;
}

void my_position_write(const struct position *p, struct value_buf *buf)
{
	value_buf_varint(buf, p->prepared_pos ? POSITION_VERSION_PREPARED
					      : POSITION_VERSION);
	if (p->prepared_pos)
		value_buf_varint(buf, p->prepared_pos);
	value_buf_varint(buf, p->server_id);
	value_buf_varint(buf, p->started_s);
	value_buf_bytes(
		buf, (struct bytes){(const uint8_t *)p->file, strlen(p->file)});
	value_buf_varint(buf, p->pos);
	value_buf_varint(buf, p->file_time_s);
	value_buf_varint(buf, p->gtids.n);
	for (size_t i = 0; i < p->gtids.n; i++)
		write_gtid(&p->gtids.list[i], buf);
	write_gtid(&p->cut, buf);
	value_buf_varint(buf, p->cut_pos);
	value_buf_varint(buf, p->n_cut);
	value_buf_varint(buf, p->n);
	for (size_t i = 0; i < p->n; i++) {
		const struct position_table *t = &p->tables[i];
		value_buf_varint(buf, t->id);
		value_buf_varint(buf, t->state);
		value_buf_varint(buf, t->load);
		value_buf_bytes(buf, (struct bytes){t->key, t->key_len});
		value_buf_varint(buf, t->is_missed);
	}
}

void my_position_free(struct position *p)
{
	for (size_t i = 0; i < p->n; i++)
		free(p->tables[i].key);
	free(p->tables);
	my_gtid_free(&p->gtids);
	*p = (struct position){0};
}

struct position_table *my_position_find(struct position *p, uint32_t id)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->tables[i].id == id)
			return &p->tables[i];
	return NULL;
}

struct position_table *my_position_put(struct position *p, uint32_t id,
				       enum position_state state)
{
	struct position_table *t = my_position_find(p, id);

	if (!t) {
		p->tables = mem_grow(p->tables, (p->n + 1) * sizeof *t);
		t = &p->tables[p->n++];
		*t = (struct position_table){.id = id};
	}
	t->state = state;
	return t;
}

bool my_position_heals(const struct position_table *t)
{
	return t->state == POSITION_HEALING || t->state == POSITION_RESTORING ||
	       t->state == POSITION_REGAINING;
}

void my_position_reach(struct position_table *t, struct bytes key)
{
	free(t->key);
	t->key = NULL;
	t->key_len = key.len;
	if (key.len) {
		t->key = mem_alloc(key.len);
		memcpy(t->key, key.data, key.len);
	}
}

void my_position_unplace(struct position *p)
{
	p->started_s = p->file_time_s = 0;
	p->file[0] = 0;
	p->pos = p->prepared_pos = p->cut_pos = p->n_cut = 0;
	p->cut = (struct binlog_gtid){0};
}

void my_position_drop(struct position *p, size_t i)
{
	free(p->tables[i].key);
	memmove(&p->tables[i], &p->tables[i + 1],
		(p->n - i - 1) * sizeof *p->tables);
	p->n--;
}

bool my_position_order(const char *file, uint64_t pos, uint64_t *out)
{
	const char *dot = strrchr(file, '.');
	char *end;

	if (!dot || dot[1] < '0' || dot[1] > '9' || pos >> POSITION_OFFSET_BITS)
		return false;
	uint64_t number = strtoull(dot + 1, &end, 10);
	if (*end || number >> (64 - POSITION_OFFSET_BITS))
		return false;
	*out = number << POSITION_OFFSET_BITS | pos;
	return true;
}

bool my_position_set_file(struct position *p, struct bytes name)
{
	if (name.len >= sizeof p->file ||
	    (name.len && memchr(name.data, 0, name.len)))
		return false;
	if (name.len)
		memcpy(p->file, name.data, name.len);
	p->file[name.len] = 0;
	return true;
}
