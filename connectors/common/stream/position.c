#include "connectors/common/stream/position.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/stream/layout.h"
#include "proto/compression.h"
#include "proto/limits.h"

enum {
	BLOCK_TABLES = 32,
	/* Added to the stored number of tables if their blocks have headers. */
	COUNT_INDEXED = 1 << 20,
	/* Likewise, if each table is followed by its layout and copied_at. */
	COUNT_LAYOUTS = 1 << 21,
	/* Likewise, if the blocks have only the heads of the layouts, and the
	 * column lists follow in groups. */
	COUNT_GROUPS = 1 << 22,
	/* Fewer tables are stored without groups. */
	GROUPED_TABLES_MIN = 256,
	GROUP_TABLES_MEAN = 64,
	GROUP_TABLES_MAX = 256,
	GROUP_BYTES_MAX = 64 << 20,
};
_Static_assert((int)LIMIT_TABLES < (int)COUNT_INDEXED, "counts stay distinct");

struct position_block {
	struct position_table encoded[BLOCK_TABLES]; /* what bytes has */
	uint32_t id_min, id_max;
	struct value_buf bytes;
};

/* The column lists of consecutive tables. */
struct position_group {
	size_t first, n;
	uint64_t n_layouts; /* their sum when `bytes` was made */
	struct value_buf bytes;
};

struct position_cache {
	const struct position_codec *codec;
	bool has_layouts;
	struct position_group *groups;
	size_t n_groups, groups_cap;
	struct position_block *blocks; /* none before the first write */
	size_t n;
};

static void clear_cache(struct position_cache *c)
{
	for (size_t i = 0; i < c->n; i++)
		value_buf_free(&c->blocks[i].bytes);
	for (size_t i = 0; i < c->n_groups; i++)
		value_buf_free(&c->groups[i].bytes);
	free(c->blocks);
	free(c->groups);
	*c = (struct position_cache){0};
}

void position_free(struct position_tables *p)
{
	for (size_t i = 0; i < p->n; i++) {
		free(p->list[i].key);
		free(p->list[i].layout);
	}
	free(p->list);
	if (p->cache)
		clear_cache(p->cache);
	free(p->cache);
	*p = (struct position_tables){0};
}

/* Tables mostly come in the order of their IDs. p->n: it is not there. */
static size_t place_of(const struct position_tables *p, uint32_t id)
{
	size_t i = 0;

	for (size_t end = p->n; i < end;) {
		const size_t at = i + (end - i) / 2;

		if (p->list[at].id == id)
			return at;
		if (p->list[at].id < id)
			i = at + 1;
		else
			end = at;
	}
	i = 0;
	while (i < p->n && p->list[i].id != id)
		i++;
	return i;
}

struct position_table *position_find(const struct position_tables *p,
				     uint32_t id)
{
	const size_t i = place_of(p, id);

	return i < p->n ? &p->list[i] : NULL;
}

struct position_table *position_add(struct position_tables *p, uint32_t id,
				    enum position_state state)
{
	if (!p->cache)
		p->cache = mem_zero(1, sizeof *p->cache);
	else if (p->cache->n)
		clear_cache(p->cache);
	p->list = mem_room(p->list, p->n, &p->cap, sizeof *p->list);
	p->list[p->n] = (struct position_table){.id = id, .state = state};
	return &p->list[p->n++];
}

struct position_table *position_put(struct position_tables *p, uint32_t id,
				    enum position_state state)
{
	struct position_table *t = position_find(p, id);

	if (!t)
		return position_add(p, id, state);
	t->state = state;
	return t;
}

static void copy_position_table(struct position_table *to,
				const struct position_table *from)
{
	*to = *from;
	to->key = to->layout = NULL;
	to->layout_len = 0;
	if (from->key)
		position_reach(to, (struct bytes){from->key, from->key_len});
	if (from->layout)
		position_set_layout(to, position_layout(from));
}

struct position_table *position_add_copy(struct position_tables *p,
					 const struct position_table *t)
{
	struct position_table *copy = position_add(p, t->id, t->state);

	copy_position_table(copy, t);
	return copy;
}

void position_copy(struct position_tables *to,
		   const struct position_tables *from)
{
	*to = *from;
	to->cache = mem_zero(1, sizeof *to->cache);
	to->cap = from->n + 1;
	to->list = mem_alloc(to->cap * sizeof *to->list);
	for (size_t i = 0; i < from->n; i++)
		copy_position_table(&to->list[i], &from->list[i]);
}

void position_drop(struct position_tables *p, size_t i)
{
	free(p->list[i].key);
	free(p->list[i].layout);
	memmove(&p->list[i], &p->list[i + 1], (p->n - i - 1) * sizeof *p->list);
	p->n--;
	if (p->cache)
		clear_cache(p->cache);
}

bool position_is_settled(const struct position_tables *p)
{
	for (size_t i = 0; i < p->n; i++) {
		const struct position_table *t = &p->list[i];

		if (t->state == POSITION_LOADING || position_in_resync(t) ||
		    t->is_missed)
			return false;
	}
	return true;
}

/* -- groups ---------------------------------------------------------------- */
static bool has_groups(const struct position_tables *p)
{
	return p->is_compressed && p->is_indexed && p->has_layouts &&
	       p->n >= GROUPED_TABLES_MIN;
}

/* The part of the layout that is stored in the table's block. */
static struct bytes head_of(const struct position_tables *p,
			    const struct position_table *t)
{
	const struct bytes layout = position_layout(t);

	return (struct bytes){layout.data, has_groups(p)
						   ? layout_head_len(layout)
						   : layout.len};
}

/* The IDs decide where groups end. Adding or dropping a table then leaves the
 * other groups as they are, which keeps the batch's delta small. */
static void form_groups(const struct position_tables *p)
{
	struct position_cache *c = p->cache;
	size_t first = 0;

	for (size_t end = 1; end <= p->n; end++) {
		if (end < p->n && end - first < GROUP_TABLES_MAX &&
		    p->list[end - 1].id % GROUP_TABLES_MEAN)
			continue;
		c->groups = mem_room(c->groups, c->n_groups, &c->groups_cap,
				     sizeof *c->groups);
		c->groups[c->n_groups++] = (struct position_group){
			.first = first, .n = end - first};
		first = end;
	}
}

static void encode_group(const struct position_tables *p,
			 struct position_group *g)
{
	struct value_buf plain = {0};

	for (size_t i = g->first; i < g->first + g->n; i++) {
		const struct position_table *t = &p->list[i];
		const size_t len = t->layout_len - head_of(p, t).len;

		value_buf_varint(&plain, len);
		if (len)
			value_buf_put(&plain, t->layout + t->layout_len - len,
				      len);
	}
	struct blob *frame = compression_pack(value_buf_view(&plain));

	g->bytes.len = 0;
	value_buf_varint(&g->bytes, 2 * g->n + (frame != NULL));
	value_buf_bytes(&g->bytes,
			frame ? blob_bytes(frame) : value_buf_view(&plain));
	blob_unref(frame);
	value_buf_free(&plain);
}

static void write_groups(const struct position_tables *p, struct value_buf *buf)
{
	for (size_t i = 0; i < p->cache->n_groups; i++) {
		struct position_group *g = &p->cache->groups[i];
		uint64_t n_layouts = 0;

		for (size_t j = g->first; j < g->first + g->n; j++)
			n_layouts += p->list[j].n_layouts;
		if (g->bytes.len == 0 || g->n_layouts != n_layouts)
			encode_group(p, g);
		g->n_layouts = n_layouts;
		value_buf_put(buf, g->bytes.data, g->bytes.len);
	}
}

/* Appends the column lists to the layouts of n tables. */
static bool read_columns(struct position_table *list, size_t n,
			 struct bytes plain)
{
	struct value_reader r = value_reader(plain);

	for (struct position_table *t = list; t < list + n; t++) {
		const struct bytes columns = value_read_bytes(&r);

		if (r.is_bad)
			return false;
		if (columns.len == 0)
			continue;
		t->layout = mem_grow(t->layout, t->layout_len + columns.len);
		memcpy(t->layout + t->layout_len, columns.data, columns.len);
		t->layout_len += (uint32_t)columns.len;
	}
	return r.at == r.end;
}

static int read_groups(struct position_tables *p, struct value_reader *r)
{
	for (size_t first = 0; first < p->n;) {
		const uint64_t count = value_read_varint(r), n = count / 2;
		struct bytes bytes = value_read_bytes(r);
		uint8_t *plain = NULL;

		if (r->is_bad || n == 0 || n > p->n - first)
			return ERR_CORRUPT;
		if (count % 2) {
			plain = compression_unpack(bytes, GROUP_BYTES_MAX,
						   &bytes.len);
			bytes.data = plain;
		}
		const bool is_valid = bytes.data && bytes.len &&
				      read_columns(&p->list[first], n, bytes);

		free(plain);
		if (!is_valid)
			return ERR_CORRUPT;
		first += n;
	}
	return 0;
}

/* -- blocks ---------------------------------------------------------------- */
static size_t block_end(size_t n_tables, size_t first)
{
	return n_tables - first > BLOCK_TABLES ? first + BLOCK_TABLES
					       : n_tables;
}

/* A key can change behind an unchanged pointer, so a block that has one is
 * never current. Padding that differs only causes needless work. */
static bool is_block_current(const struct position_tables *p, size_t first,
			     const struct position_block *b)
{
	const size_t n = block_end(p->n, first) - first;

	for (size_t i = 0; i < n; i++)
		if (p->list[first + i].key)
			return false;
	return b->bytes.len > 0 &&
	       memcmp((const void *)b->encoded, (const void *)&p->list[first],
		      n * sizeof *p->list) == 0;
}

static void encode_block(const struct position_tables *p, size_t first,
			 struct position_block *b)
{
	b->bytes.len = 0;
	b->id_min = b->id_max = p->list[first].id;
	for (size_t i = first; i < block_end(p->n, first); i++) {
		const struct position_table *t = &p->list[i];

		p->cache->codec->write(t, &b->bytes);
		if (p->has_layouts) {
			value_buf_bytes(&b->bytes, head_of(p, t));
			value_buf_varint(&b->bytes, t->copied_at);
		}
		b->id_min = t->id < b->id_min ? t->id : b->id_min;
		b->id_max = t->id > b->id_max ? t->id : b->id_max;
	}
	memcpy(b->encoded, &p->list[first],
	       (block_end(p->n, first) - first) * sizeof *p->list);
}

void position_write_tables(const struct position_tables *p,
			   const struct position_codec *codec,
			   struct value_buf *buf)
{
	const bool has_headers = p->is_indexed && p->n > BLOCK_TABLES;
	struct position_cache *c = p->cache;

	value_buf_varint(buf, p->n + (has_headers ? COUNT_INDEXED : 0) +
				      (p->has_layouts ? COUNT_LAYOUTS : 0) +
				      (has_groups(p) ? COUNT_GROUPS : 0));
	if (p->n == 0)
		return;
	if (c->codec != codec || c->has_layouts != p->has_layouts ||
	    (c->n_groups > 0) != has_groups(p)) {
		clear_cache(c);
		c->codec = codec;
		c->has_layouts = p->has_layouts;
		c->n = (p->n + BLOCK_TABLES - 1) / BLOCK_TABLES;
		c->blocks = mem_zero(c->n, sizeof *c->blocks);
		if (has_groups(p))
			form_groups(p);
	}
	for (size_t i = 0; i < c->n; i++) {
		struct position_block *b = &c->blocks[i];

		if (!is_block_current(p, i * BLOCK_TABLES, b))
			encode_block(p, i * BLOCK_TABLES, b);
		if (has_headers) {
			value_buf_varint(buf, b->id_min);
			value_buf_varint(buf, b->id_max);
			value_buf_varint(buf, b->bytes.len);
		}
		value_buf_put(buf, b->bytes.data, b->bytes.len);
	}
	write_groups(p, buf);
}

/* What a read is after. */
struct reading {
	struct position_tables *p;
	const struct position_codec *codec;
	uint32_t table_id; /* 0: all tables */
};

/* Reads n tables, which must be all that r has. */
static int read_run(const struct reading *x, struct value_reader *r, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (x->codec->read(r, x->p))
			return ERR_CORRUPT;
		if (x->p->has_layouts) {
			struct position_table *t = &x->p->list[x->p->n - 1];

			position_set_layout(t, value_read_bytes(r));
			t->copied_at = value_read_varint(r);
		}
		if (r->is_bad)
			return ERR_CORRUPT;
		if (x->table_id && x->p->list[0].id == x->table_id)
			return 0;
		if (x->table_id)
			position_drop(x->p, 0);
	}
	return r->at == r->end ? 0 : ERR_CORRUPT;
}

static int read_blocks(const struct reading *x, struct value_reader *r,
		       size_t n)
{
	for (size_t first = 0; first < n; first += BLOCK_TABLES) {
		const uint64_t id_min = value_read_varint(r);
		const uint64_t id_max = value_read_varint(r);
		const struct bytes bytes = value_read_bytes(r);

		if (r->is_bad)
			return ERR_CORRUPT;
		if (x->table_id &&
		    (x->table_id < id_min || x->table_id > id_max))
			continue;
		struct value_reader block = value_reader(bytes);

		if (read_run(x, &block, block_end(n, first) - first))
			return ERR_CORRUPT;
		if (x->table_id && x->p->n)
			return 0;
	}
	if (x->p->is_compressed && x->table_id)
		return 0;
	if (x->p->is_compressed && read_groups(x->p, r))
		return ERR_CORRUPT;
	return r->at == r->end ? 0 : ERR_CORRUPT;
}

int position_read_tables(struct position_tables *p,
			 const struct position_codec *codec,
			 struct value_reader *r, uint32_t table_id)
{
	const struct reading x = {p, codec, table_id};
	uint64_t n = value_read_varint(r);

	p->is_compressed = n >= COUNT_GROUPS;
	if (p->is_compressed)
		n -= COUNT_GROUPS;
	p->has_layouts = n >= COUNT_LAYOUTS;
	if (p->has_layouts)
		n -= COUNT_LAYOUTS;
	p->is_indexed = n > COUNT_INDEXED + BLOCK_TABLES;
	if (p->is_indexed)
		n -= COUNT_INDEXED;
	if (r->is_bad || n > LIMIT_TABLES ||
	    (p->is_compressed &&
	     (!p->is_indexed || !p->has_layouts || n < GROUPED_TABLES_MIN)))
		return ERR_CORRUPT;
	return p->is_indexed ? read_blocks(&x, r, n) : read_run(&x, r, n);
}

/* -- one table ------------------------------------------------------------- */
void position_reach(struct position_table *t, struct bytes key)
{
	free(t->key);
	t->key = NULL;
	t->key_len = key.len;
	if (key.len) {
		t->key = mem_alloc(key.len);
		memcpy(t->key, key.data, key.len);
	}
}

bool position_set_layout(struct position_table *t, struct bytes layout)
{
	if (bytes_compare(position_layout(t), layout) == 0)
		return false;
	t->layout = mem_grow(t->layout, layout.len + 1);
	if (layout.len)
		memcpy(t->layout, layout.data, layout.len);
	t->layout_len = (uint32_t)layout.len;
	t->n_layouts++;
	return true;
}

void position_renew(struct position_table *t)
{
	position_reach(t, (struct bytes){0});
	t->n_renewed = t->n_steps;
}

bool position_in_resync(const struct position_table *t)
{
	return t->resync != POSITION_IN_SYNC;
}

bool position_owes(const struct position_tables *p, uint32_t table_id,
		   uint32_t load)
{
	for (size_t i = 0; i < p->n; i++) {
		const struct position_table *t = &p->list[i];
		const bool has_gap = position_in_resync(t) || t->is_missed;

		if (t->id == table_id)
			return has_gap || t->load != load;
		if (table_id == 0 && has_gap)
			return true;
	}
	return false;
}

bool position_has_loaded(const struct position_table *t)
{
	return t && t->state != POSITION_LOADING;
}
