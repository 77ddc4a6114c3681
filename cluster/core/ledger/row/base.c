/* Stores the last version of rows that are no longer in flight, under "p", the
 * table and the key. Syncs with `base: keep` use it as the merge base for
 * sources without before images. It is written whenever a row stops being in
 * flight, so it is always current. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"

/* Returns the key of the row's record, with the prefix KEY_BASE. */
static struct bytes base_key(const struct ledger_row *r, uint8_t *out)
{
	memcpy(out, r->key.data, r->key.len);
	out[0] = KEY_BASE;
	return (struct bytes){out, r->key.len};
}

void base_put(struct ledger_turn *t, const struct ledger_row *r,
	      const struct row_old *base)
{
	const struct kv *kv = t->w->kv;
	struct value_buf *buf = &t->m->record;
	uint8_t name[LIMIT_KEY_BYTES];

	buf->len = 0;
	value_buf_varint(buf, t->w->index);
	connection_set_write(buf, base->mask);
	value_buf_put(buf, base->image.data, base->image.len);
	kv->put(kv->ctx, base_key(r, name), value_buf_view(buf));
}

void base_keep(struct ledger_turn *t, const struct ledger_row *r)
{
	const struct kv *kv = t->w->kv;
	uint8_t name[LIMIT_KEY_BYTES];

	if (!t->table->sync->keeps_base || r->key.len == ROW_KEY_HEAD)
		return;
	if (r->is_known && image_is_row(r->image))
		base_put(t, r,
			 &(struct row_old){.mask = r->has, .image = r->image});
	else
		kv->del(kv->ctx, base_key(r, name));
}

void base_images(struct bytes record, image_visit visit, void *ctx)
{
	struct value_reader in = value_reader(record);

	value_read_varint(&in);
	connection_set_read(&in);
	visit(ctx, (struct bytes){in.at, (size_t)(in.end - in.at)});
}

void base_load(struct ledger_turn *t, struct ledger_row *r)
{
	uint8_t name[LIMIT_KEY_BYTES];
	struct bytes value;

	if (!t->table->sync->keeps_base || r->is_known ||
	    !t->w->kv->get(t->w->kv->ctx, base_key(r, name), &value))
		return;
	value_buf_set(&r->buf, value);
	struct value_reader in = value_reader(value_buf_view(&r->buf));
	uint64_t index = value_read_varint(&in);
	connection_set mask = connection_set_read(&in);
	CHECK(!in.is_bad && in.at != in.end);
	/* A version from before a TRUNCATE is not a valid base. */
	if (index > emptied_index(t))
		row_remember(
			r, &(struct row_old){
				   .mask = mask,
				   .image = {in.at, (size_t)(in.end - in.at)}});
}

void base_forget(const struct ledger_world *w)
{
	/*
	 * The bare prefix is KEY_LEVEL, at which the loop ends at once. Nodes
	 * of feature version 2 start there, so to stay deterministic all nodes
	 * do until the cluster is upgraded.
	 */
	struct key at = w->level >= LEVEL_BASES_GO ? key_of_u32(KEY_BASE, 0)
						   : key_table(KEY_BASE);
	struct bytes found, value;

	while (w->kv->seek(w->kv->ctx, key_bytes(&at), false, &found, &value) &&
	       found.len > ROW_KEY_HEAD && found.data[0] == KEY_BASE) {
		uint32_t id = key_get_u32(found, 1);
		const struct catalog_table *t = catalog_table(w->catalog, id);
		if (t && t->is_current && t->is_two_way &&
		    t->sync->keeps_base) {
			if (id == UINT32_MAX)
				return;
			at = key_of_u32(KEY_BASE, id + 1);
			continue;
		}
		ledger_delete_found(w->kv, found);
	}
}
