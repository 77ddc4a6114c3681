/* The adapter's replication position. The cursors of its listings are in the
 * connector state instead.
 *
 *   u8 1; varint batch; zigzags for the start of the run and the end of a
 *   pause, by the wall clock; then for each table varints id, state, load and
 *   resync state, and the cursor of its load with its length
 *
 * A batch of the same owner's previous run may still be committed. It can have
 * the number of a current batch, so the start of the run distinguishes them. */
#include "base/advice.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/inner.h"

enum { POSITION_FORM = 1 };

struct adapter_position {
	uint64_t batch;
	int64_t run_us, rest_wall_us;
	struct position_tables tables;
};

void adapter_position_write(const struct adapter *c, struct value_buf *out)
{
	value_buf_varint(out, POSITION_FORM);
	value_buf_varint(out, c->batch);
	value_buf_zigzag(out, c->run_us);
	value_buf_zigzag(out, c->rest_wall_us);
	for (size_t i = 0; i < c->tables.n; i++) {
		const struct position_table *t = &c->tables.list[i];

		value_buf_varint(out, t->id);
		value_buf_varint(out, t->state);
		value_buf_varint(out, t->load);
		value_buf_varint(out, t->resync);
		value_buf_bytes(out, (struct bytes){t->key, t->key_len});
	}
}

static bool read_table(struct value_reader *in, struct position_tables *tables)
{
	const uint32_t id = (uint32_t)value_read_varint(in);
	const uint64_t state = value_read_varint(in);
	const uint32_t load = (uint32_t)value_read_varint(in);
	const uint64_t resync = value_read_varint(in);
	const struct bytes cursor = value_read_bytes(in);

	if (in->is_bad || state >= POSITION__N || resync >= POSITION_RESYNC__N)
		return false;
	struct position_table *t =
		position_put(tables, id, (enum position_state)state);

	t->load = load;
	t->resync = (enum position_resync)resync;
	position_reach(t, cursor);
	return true;
}

/* Decodes a position. The caller must free out->tables even after a failure. */
static bool read_position(struct bytes from, struct adapter_position *out)
{
	struct value_reader in = value_reader(from);

	*out = (struct adapter_position){0};
	if (from.len == 0)
		return true;
	bool is_good = value_read_varint(&in) == POSITION_FORM;

	out->batch = value_read_varint(&in);
	out->run_us = value_read_zigzag(&in);
	out->rest_wall_us = value_read_zigzag(&in);
	while (is_good && !in.is_bad && in.at < in.end)
		is_good = read_table(&in, &out->tables);
	return is_good && !in.is_bad;
}

int adapter_position_read(struct adapter *c, struct bytes position,
			  struct err *e)
{
	struct adapter_position p;
	const bool is_good = read_position(position, &p);

	position_free(&c->tables);
	c->tables = p.tables;
	c->batch = p.batch;
	c->run_us = p.run_us;
	c->rest_wall_us = p.rest_wall_us;
	return is_good ? 0
		       : err_set(e, ERR_FORMAT,
				 "the stored replication position is corrupt or was written by a newer release" ADVICE_VERSIONS);
}

uint64_t adapter_position_batch(struct bytes position)
{
	struct value_reader in = value_reader(position);

	value_read_varint(&in);
	return value_read_varint(&in);
}

bool adapter_has_loaded(struct bytes position, uint32_t table_id)
{
	struct adapter_position p;
	const bool has =
		read_position(position, &p) &&
		position_has_loaded(position_find(&p.tables, table_id));

	position_free(&p.tables);
	return has;
}

bool adapter_owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	struct adapter_position p;
	const bool owes = read_position(position, &p) &&
			  position_owes(&p.tables, table_id, load);

	position_free(&p.tables);
	return owes;
}
