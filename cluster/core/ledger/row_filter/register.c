/* The register records which sides hold each row of a table with row filters.
 * It is keyed by "H", followed by table and key as for a row in flight. Deletes
 * and some updates do not show where the row belonged, so without the register
 * they would have to go to all sides. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/row_filter/part.h"

enum { TABLE_BYTES = 5 }; /* of a name: the letter and the table */

static struct row_key name_of(const struct ledger_turn *t, struct bytes key)
{
	struct row_key name;

	row_key_of(&name, t->table->table->id, key);
	name.data[0] = KEY_REGISTER;
	return name;
}

static struct holding read_holding(struct bytes record, struct bytes *key)
{
	struct value_reader in = value_reader(record);
	struct holding h = {.is_known = true};

	h.holders = connection_set_read(&in);
	h.leavers = connection_set_read(&in);
	h.rivals = connection_set_read(&in);
	CHECK(!in.is_bad);
	*key = (struct bytes){in.at, (size_t)(in.end - in.at)};
	return h;
}

struct holding register_get(const struct ledger_turn *t, struct bytes key)
{
	const struct row_key name = name_of(t, key);
	const struct kv *kv = t->w->kv;
	struct bytes record;

	if (!kv->get(kv->ctx, row_key_bytes(&name), &record))
		return (struct holding){.holders = t->table->members};
	return read_holding(record, &key);
}

/* Most changes do not move the row, so avoid dirtying the page for them. */
void register_put(struct ledger_turn *t, struct bytes key,
		  const struct holding *h)
{
	const struct row_key name = name_of(t, key);
	const struct kv *kv = t->w->kv;
	struct value_buf *buf = &t->m->record;
	struct bytes old;

	buf->len = 0;
	connection_set_write(buf, h->holders);
	connection_set_write(buf, h->leavers);
	connection_set_write(buf, h->rivals);
	value_buf_put(buf, key.data, key.len);
	const struct bytes record = {buf->data, buf->len};
	if (!kv->get(kv->ctx, row_key_bytes(&name), &old) ||
	    bytes_compare(old, record) != 0)
		kv->put(kv->ctx, row_key_bytes(&name), record);
}

void register_drop(struct ledger_turn *t, struct bytes key)
{
	const struct row_key name = name_of(t, key);

	t->w->kv->del(t->w->kv->ctx, row_key_bytes(&name));
}

/* Advances *at to the next record of the same table. */
static bool next_record(const struct kv *kv, struct row_key *at,
			struct bytes *record)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, row_key_bytes(at), true, &found, record) ||
	    found.len <= ROW_KEY_HEAD ||
	    memcmp(found.data, at->data, TABLE_BYTES) != 0)
		return false;
	memcpy(at->data, found.data, found.len);
	at->len = found.len;
	return true;
}

bool register_next(const struct ledger_turn *t, uint32_t connection_id,
		   struct value_buf *key)
{
	struct row_key at = name_of(t, (struct bytes){key->data, key->len});
	struct bytes record, found;

	while (next_record(t->w->kv, &at, &record)) {
		if (!(read_holding(record, &found).holders &
		      catalog_bit(connection_id)))
			continue;
		key->len = 0;
		value_buf_put(key, found.data, found.len);
		return true;
	}
	return false;
}

static void clear(const struct kv *kv, uint32_t table_id)
{
	struct row_key at;
	struct bytes record;

	row_key_of(&at, table_id, (struct bytes){0});
	at.data[0] = KEY_REGISTER;
	while (next_record(kv, &at, &record))
		kv->del(kv->ctx, row_key_bytes(&at));
}

void register_clear(struct ledger_turn *t)
{
	if (t->table->parts)
		clear(t->w->kv, t->table->table->id);
}

void register_forget(const struct ledger_world *w)
{
	struct key at = key_table(KEY_REGISTER);
	struct bytes found, record;

	while (w->kv->seek(w->kv->ctx, key_bytes(&at), false, &found,
			   &record) &&
	       found.data[0] == KEY_REGISTER) {
		const uint32_t id = key_get_u32(found, 1);
		const struct catalog_table *t = catalog_table(w->catalog, id);

		if (!t || !t->is_current || !t->parts)
			clear(w->kv, id);
		if (id == UINT32_MAX)
			return;
		at = key_of_u32(KEY_REGISTER, id + 1);
	}
}
