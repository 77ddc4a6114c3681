#include "connectors/postgres/position.h"

#include "base/advice.h"

/* 6 tells the partitions of tables, too; 7 a seam beside that; 8 adds
 * cut_message; 9 adds the instance. */
enum {
	POSITION_VERSION = 5,
	POSITION_LEAVES = 6,
	POSITION_SEAM = 7,
	POSITION_MESSAGE = 8,
	POSITION_INSTANCE = 9
};

static int read_table(struct value_reader *r, struct position_tables *p,
		      bool has_leaves)
{
	uint64_t id = value_read_varint(r);
	uint64_t state = value_read_varint(r);
	uint64_t load = value_read_varint(r);
	struct bytes key = value_read_bytes(r);
	uint64_t heal = value_read_varint(r);
	uint64_t n_steps = value_read_varint(r);
	uint64_t run = value_read_varint(r);
	uint64_t n_renewed = value_read_varint(r);
	uint64_t n_written = value_read_varint(r);
	uint64_t member = value_read_varint(r);
	uint64_t n = value_read_varint(r);
	uint64_t n_live = value_read_varint(r);
	struct position_shape shape = {.columns = value_read_varint(r)};

	shape.members = value_read_varint(r);
	shape.definition = value_read_varint(r);
	shape.files = value_read_varint(r);
	if (has_leaves)
		shape.leaves = value_read_varint(r);
	if (r->is_bad || id > UINT32_MAX || run > UINT32_MAX ||
	    member > UINT32_MAX || n > UINT32_MAX || n_live > n ||
	    state >= POSITION__N || heal >= POSITION_RESYNC__N)
		return ERR_CORRUPT;
	struct position_table *t =
		position_add(p, (uint32_t)id, (enum position_state)state);
	position_set_counters(t, load);
	t->resync = (enum position_resync)heal;
	t->n_steps = n_steps;
	t->run = (uint32_t)run;
	t->n_renewed = n_renewed;
	t->n_written = n_written;
	t->member = (uint32_t)member;
	shape.n = (uint32_t)n;
	shape.n_live = (uint32_t)n_live;
	t->shape = shape;
	if (key.len)
		position_reach(t, key);
	return 0;
}

static int read_plain_table(struct value_reader *r, struct position_tables *p)
{
	return read_table(r, p, false);
}

static int read_table_with_leaves(struct value_reader *r,
				  struct position_tables *p)
{
	return read_table(r, p, true);
}

static void write_plain_table(const struct position_table *t,
			      struct value_buf *buf)
{
	value_buf_varint(buf, t->id);
	value_buf_varint(buf, t->state);
	value_buf_varint(buf, position_counters(t));
	value_buf_bytes(buf, (struct bytes){t->key, t->key_len});
	value_buf_varint(buf, t->resync);
	value_buf_varint(buf, t->n_steps);
	value_buf_varint(buf, t->run);
	value_buf_varint(buf, t->n_renewed);
	value_buf_varint(buf, t->n_written);
	value_buf_varint(buf, t->member);
	value_buf_varint(buf, t->shape.n);
	value_buf_varint(buf, t->shape.n_live);
	value_buf_varint(buf, t->shape.columns);
	value_buf_varint(buf, t->shape.members);
	value_buf_varint(buf, t->shape.definition);
	value_buf_varint(buf, t->shape.files);
}

static void write_table_with_leaves(const struct position_table *t,
				    struct value_buf *buf)
{
	write_plain_table(t, buf);
	value_buf_varint(buf, t->shape.leaves);
}

static const struct position_codec *codec_of(const struct position *p)
{
	static const struct position_codec plain = {write_plain_table,
						    read_plain_table};
	static const struct position_codec with_leaves = {
		write_table_with_leaves, read_table_with_leaves};

	return p->has_leaves ? &with_leaves : &plain;
}

static int fail_corrupt(struct err *e)
{
	return err_set(e, ERR_CORRUPT,
		       "the stored replication position is corrupt" ADVICE_BUG);
}

/* Everything before the tables. */
static int read_position_head(struct value_reader *r, struct position *p,
			      struct err *e)
{
	const uint64_t version = value_read_varint(r);

	if (version < POSITION_VERSION || version > POSITION_INSTANCE)
		return err_set(e, ERR_FORMAT,
			       "the stored replication position has an unknown "
			       "format version; a newer version of Synod "
			       "probably wrote it, so upgrade this node");
	p->has_leaves = version >= POSITION_LEAVES;
	if (version >= POSITION_INSTANCE) {
		p->instance.database = (uint32_t)value_read_varint(r);
		p->instance.started_us = value_read_varint(r);
	}
	if (version >= POSITION_MESSAGE)
		p->cut_message = value_read_varint(r);
	if (version >= POSITION_SEAM) {
		p->seam_lsn = value_read_varint(r);
		p->is_before_seam = value_read_varint(r);
	}
	p->system_id = value_read_varint(r);
	p->timeline = (uint32_t)value_read_varint(r);
	p->lsn = value_read_varint(r);
	p->cut_lsn = value_read_varint(r);
	p->n_cut = value_read_varint(r);
	p->anchor.lsn = value_read_varint(r);
	p->anchor.xid = (uint32_t)value_read_varint(r);
	p->anchor.us = value_read_zigzag(r);
	p->publication = (uint32_t)value_read_varint(r);
	return r->is_bad ? fail_corrupt(e) : 0;
}

static int read_position(struct position *out, struct bytes b,
			 uint32_t table_id, struct err *e)
{
	struct value_reader r = value_reader(b);
	struct position p = {0};
	const int rc = read_position_head(&r, &p, e);

	if (rc)
		return rc;
	if (position_read_tables(&p.tables, codec_of(&p), &r, table_id)) {
		pg_position_free(&p);
		return fail_corrupt(e);
	}
	*out = p;
	return 0;
}

int pg_position_read(struct position *out, struct bytes b, struct err *e)
{
	return read_position(out, b, 0, e);
}

int pg_position_read_one(struct position *out, struct bytes b,
			 uint32_t table_id)
{
	return read_position(out, b, table_id, NULL);
}

int pg_position_lsn(struct bytes b, uint64_t *out, struct err *e)
{
	struct value_reader r = value_reader(b);
	struct position p = {0};
	const int rc = read_position_head(&r, &p, e);

	if (rc == 0)
		*out = p.lsn;
	return rc;
}

/* The oldest version that holds everything, so that older nodes can read it. */
static unsigned version_of(const struct position *p)
{
	if (!p->has_leaves)
		return POSITION_VERSION;
	if (p->instance.database)
		return POSITION_INSTANCE;
	if (p->cut_message)
		return POSITION_MESSAGE;
	return p->seam_lsn ? POSITION_SEAM : POSITION_LEAVES;
}

void pg_position_write(const struct position *p, struct value_buf *buf)
{
	const unsigned version = version_of(p);

	value_buf_varint(buf, version);
	if (version >= POSITION_INSTANCE) {
		value_buf_varint(buf, p->instance.database);
		value_buf_varint(buf, p->instance.started_us);
	}
	if (version >= POSITION_MESSAGE)
		value_buf_varint(buf, p->cut_message);
	if (version >= POSITION_SEAM) {
		value_buf_varint(buf, p->seam_lsn);
		value_buf_varint(buf, p->is_before_seam);
	}
	value_buf_varint(buf, p->system_id);
	value_buf_varint(buf, p->timeline);
	value_buf_varint(buf, p->lsn);
	value_buf_varint(buf, p->cut_lsn);
	value_buf_varint(buf, p->n_cut);
	value_buf_varint(buf, p->anchor.lsn);
	value_buf_varint(buf, p->anchor.xid);
	value_buf_zigzag(buf, p->anchor.us);
	value_buf_varint(buf, p->publication);
	position_write_tables(&p->tables, codec_of(p), buf);
}

void pg_position_free(struct position *p)
{
	position_free(&p->tables);
	*p = (struct position){0};
}

void pg_position_rewind(struct position *p, uint64_t lsn)
{
	p->lsn = lsn;
	p->cut_lsn = p->n_cut = p->cut_message = 0;
	p->anchor = (struct position_anchor){0};
	if (!lsn) {
		p->publication = 0;
		p->seam_lsn = 0;
	}
	p->is_before_seam = lsn < p->seam_lsn;
}
