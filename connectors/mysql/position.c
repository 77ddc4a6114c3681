#include "connectors/mysql/position.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"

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

static struct binlog_gtid read_stored_gtid(struct value_reader *r)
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

/* What a position stores about the changes that a table has missed. */
enum { MISSED_NOTHING, MISSED_CHANGES, MISSED_CASCADE };

/* The ways to heal are numbered on behind POSITION_LOADED. */
static int read_position_table(struct value_reader *r,
			       struct position_tables *p)
{
	uint32_t id = read_u32(r);
	uint64_t state = value_read_varint(r);
	uint64_t load = value_read_varint(r);
	struct bytes key = value_read_bytes(r);
	uint64_t missed = value_read_varint(r);

	if (r->is_bad || state >= POSITION_LOADED + POSITION_RESYNC__N ||
	    missed > MISSED_CASCADE)
		return ERR_CORRUPT;
	uint64_t heal = state > POSITION_LOADED ? state - POSITION_LOADED : 0;
	struct position_table *t =
		position_add(p, id, (enum position_state)(state - heal));
	t->resync = (enum position_resync)heal;
	position_set_counters(t, load);
	t->is_missed = missed != MISSED_NOTHING;
	t->is_cascaded = missed == MISSED_CASCADE;
	if (key.len)
		position_reach(t, key);
	return 0;
}

static void write_position_table(const struct position_table *t,
				 struct value_buf *buf)
{
	CHECK(t->state == POSITION_LOADED || !position_in_resync(t));
	value_buf_varint(buf, t->id);
	value_buf_varint(buf, (uint64_t)t->state + t->resync);
	value_buf_varint(buf, position_counters(t));
	value_buf_bytes(buf, (struct bytes){t->key, t->key_len});
	value_buf_varint(buf, t->is_missed && t->is_cascaded ? MISSED_CASCADE
							     : t->is_missed);
}

static const struct position_codec table_codec = {write_position_table,
						  read_position_table};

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
		const struct binlog_gtid g = read_stored_gtid(r);
		my_gtid_put(&p->gtids, &g);
	}
	p->cut = read_stored_gtid(r);
	p->cut_pos = value_read_varint(r);
	p->n_cut = value_read_varint(r);
	return r->is_bad ? ERR_CORRUPT : 0;
}

int my_position_read_one(struct position *out, struct bytes b,
			 uint32_t table_id, struct err *e)
{
	struct value_reader r = value_reader(b);
	struct position p = {0};
	uint64_t version = value_read_varint(&r);

	if (version == POSITION_VERSION_PREPARED)
		p.prepared_pos = value_read_varint(&r);
	else if (version != POSITION_VERSION)
		return err_set(e, ERR_FORMAT,
			       "the stored replication position has an unknown "
			       "format version" ADVICE_UPGRADE);
	if (read_place(&r, &p) ||
	    position_read_tables(&p.tables, &table_codec, &r, table_id)) {
		my_position_free(&p);
		return err_set(e, ERR_CORRUPT,
			       "the stored replication position is "
			       "corrupt" ADVICE_BUG);
	}
	*out = p;
	return 0;
}

int my_position_read(struct position *out, struct bytes b, struct err *e)
{
	return my_position_read_one(out, b, 0, e);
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
	position_write_tables(&p->tables, &table_codec, buf);
}

void my_position_free(struct position *p)
{
	position_free(&p->tables);
	my_gtid_free(&p->gtids);
	*p = (struct position){0};
}

void my_position_fold(struct position *p)
{
	for (size_t i = 0; i < p->tables.n; i++) {
		if (!position_in_resync(&p->tables.list[i]))
			continue;
		struct position_table *t =
			position_find(&p->tables, p->tables.list[i].id);

		if (t->state == POSITION_LOADING) {
			t->resync = POSITION_IN_SYNC;
			t->is_missed = true;
			t->is_cascaded = false;
		} else {
			t->state = POSITION_LOADED;
		}
	}
}

void my_position_unplace(struct position *p)
{
	p->started_s = p->file_time_s = 0;
	p->file[0] = 0;
	p->pos = p->prepared_pos = p->cut_pos = p->n_cut = 0;
	p->cut = (struct binlog_gtid){0};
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
