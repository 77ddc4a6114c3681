#include "cluster/core/ledger/row/successor.h"

#include <string.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/key_change.h"
#include "cluster/core/ledger/dead_letter/rekeyed.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/credits.h"
#include "proto/level.h"

enum { SEARCHED_RECORDS_MAX = 64 }; /* for one change */

static struct bytes convert_image(const struct key_change *k,
				  struct bytes image)
{
	const struct change c = image_decode(image);

	return key_change_convert(k, &c);
}

/* A version with other values in the new key leaves no row under this one. */
static struct bytes version_under(const struct key_change *k, struct bytes key,
				  struct bytes image)
{
	const struct bytes converted = convert_image(k, image);

	if (converted.len && !bytes_compare(image_decode(converted).key, key))
		return converted;
	return image_encode(&(struct change_row){.op = CHANGE_DELETE,
						 .table_id = k->to->id,
						 .key = key},
			    k->arena);
}

static void convert_credits(struct ledger_turn *t, const struct key_change *k,
			    struct ledger_row *r)
{
	struct credits m;
	size_t n = 0;

	credits_read(t, r, 0, &m);
	for (size_t i = 0; i < m.n; i++) {
		struct credit c = m.list[i];

		if (c.field >= CHANGE_VALUES_MAX ||
		    (c.field = key_change_field(k, c.field)) != UINT32_MAX)
			m.list[n++] = c;
	}
	m.n = n;
	r->credits = credits_write(t, &m);
}

/* Turns a record of `old` into an unsaved one of t->table. */
static bool convert_record(struct ledger_turn *t,
			   const struct catalog_table *old, struct bytes key,
			   struct ledger_row *r)
{
	const struct key_change k = {old->table, t->table->table, &t->m->arena};

	if (!image_is_delete(r->image) && !convert_image(&k, r->image).len)
		return false;
	if (r->credits.len)
		convert_credits(t, &k, r);
	r->image = version_under(&k, key, r->image);
	for (size_t i = 0; i < r->n_olds; i++)
		r->olds[i].image = version_under(&k, key, r->olds[i].image);
	r->archive = (struct bytes){0};
	row_key_of(&r->key, k.to->id, key);
	r->is_stored = false;
	r->n_open = r->wait_id = 0;
	/* A delivery under the old key may never be written. */
	for (size_t i = 0; i < r->n_sides; i++)
		row_note(r, ROW_OWED,
			 catalog_bit(r->sides[i].connection_id) & ~r->has);
	return true;
}

/*
 * Loads the row's record under the old table ID, or returns NULL if it is not
 * in flight. `was` is the source's row in the form of `old`.
 */
static struct ledger_row *load_old(struct ledger_turn *t,
				   const struct catalog_table *old,
				   uint32_t source_id, struct bytes was)
{
	const struct catalog_table *table = t->table;
	const struct change c = image_decode(was);
	struct value_buf buf = {0};

	t->table = old;
	struct ledger_row *r = verdict_load(t, c.key);

	/* This names the new key, in case the source skips a delete. */
	if (image_is_whole(was) && row_last(r, source_id) &&
	    image_is_delete(r->image) &&
	    !uncaptured_recorded(t, r, source_id).len) {
		image_of(&buf, &c);
		row_remember(r, &(struct row_old){
					ROW_OWN, catalog_bit(source_id),
					value_buf_end(&buf, &t->m->arena)});
		turn_save(t, r);
	}
	t->table = table;
	return r->is_known && r->n_sides ? r : NULL;
}

static bool is_record_of(struct bytes name, uint32_t table_id)
{
	return name.len >= ROW_KEY_HEAD && name.data[0] == KEY_ROW &&
	       key_get_u32(name, 1) == table_id;
}

static bool has_records(const struct kv *kv, uint32_t table_id)
{
	const struct key at = key_of_u32(KEY_ROW, table_id);
	struct bytes found, value;

	return kv->seek(kv->ctx, key_bytes(&at), false, &found, &value) &&
	       is_record_of(found, table_id);
}

/* For a change that does not name its old key: whether a version of its row may
 * be on its way to the source. Overwrites the turn's row. */
static bool may_be_concurrent(struct ledger_turn *t,
			      const struct catalog_table *old,
			      uint32_t source_id, const struct change *c)
{
	const struct key_change k = {old->table, t->table->table, &t->m->arena};
	const uint64_t seen = turn_seen(t, source_id);
	const struct kv *kv = t->w->kv;
	struct ledger_row *r = &t->m->row;
	struct bytes found, value;
	struct row_key at;

	row_key_of(&at, old->table->id, (struct bytes){0});
	for (size_t i = 0; i < SEARCHED_RECORDS_MAX; i++) {
		if (!kv->seek(kv->ctx, row_key_bytes(&at), true, &found,
			      &value) ||
		    !is_record_of(found, old->table->id))
			return false;
		at = (struct row_key){.len = found.len};
		memcpy(at.data, found.data, found.len);
		row_found(r, &at, value);
		if (row_last(r, source_id) <= seen ||
		    (image_is_delete(r->image) && c->op == CHANGE_DELETE))
			continue;
		const struct bytes image = convert_image(&k, r->image);

		if (!image.len ||
		    !bytes_compare(image_decode(image).key, c->key))
			return true;
	}
	return seen < old->dropped_at;
}

/* Raises a notice if a conflict may go undetected. */
static bool inherit_record(struct ledger_turn *t,
			   const struct catalog_table *old, uint32_t source_id,
			   const struct change *c)
{
	struct arena arena;

	arena_init(&arena, 1024);
	const struct key_change back = {t->table->table, old->table, &arena};
	const struct bytes was = convert_image(
		&back, c->has_before ? image_before(c, &arena) : c->whole);
	struct ledger_row *r =
		was.len ? load_old(t, old, source_id, was) : NULL;
	const bool is_inherited = r && convert_record(t, old, c->key, r);

	if (!is_inherited && c->op != CHANGE_READ && c->op != CHANGE_ABSENT &&
	    (was.len ? r && row_last(r, source_id)
		     : may_be_concurrent(t, old, source_id, c)))
		successor_report(t->w, old->table->id, t->time_us);
	arena_free(&arena);
	return is_inherited;
}

struct ledger_row *successor_load(struct ledger_turn *t, uint32_t source_id,
				  const struct change *c)
{
	const Synod__Definition__Table *table = t->table->table;
	struct ledger_row *r = verdict_load(t, c->key);

	for (size_t i = table->n_predecessor_ids; !r->is_known && i-- > 0;) {
		const struct catalog_table *old =
			catalog_table(t->w->catalog, table->predecessor_ids[i]);

		if (old && has_records(t->w->kv, old->table->id) &&
		    !inherit_record(t, old, source_id, c))
			r = verdict_load(t, c->key);
	}
	return r;
}

void successor_list_skipped(struct ledger_turn *t, uint32_t id,
			    struct bytes key, struct value_buf *keys)
{
	const struct catalog_table *old = t->table;
	const struct ledger_row *r = verdict_load(t, key);
	const bool is_pending = r->is_known && row_last(r, id);
	const struct bytes own = uncaptured_recorded(t, r, id);
	struct value_buf images = {0};

	t->table = catalog_table(t->w->catalog, old->successor_id);
	const struct key_change k = {old->table, t->table->table, &t->m->arena};

	for (size_t i = 0; is_pending && i <= r->n_olds; i++) {
		const struct bytes image = convert_image(
			&k, i < r->n_olds ? r->olds[i].image : r->image);

		if (image.len)
			value_buf_bytes(&images, image);
	}
	if (is_pending && !images.len && !(own.len && image_is_delete(own)))
		successor_report(t->w, old->table->id, t->time_us);
	for (struct value_reader in = value_reader(value_buf_view(&images));
	     in.at != in.end;) {
		const struct change c = image_decode(value_read_bytes(&in));
		struct ledger_row *next = successor_load(t, id, &c);

		if (next->is_known)
			turn_save(t, next);
		value_buf_bytes(keys, c.key);
	}
	value_buf_free(&images);
}

void successor_report(const struct ledger_world *w, uint32_t table_id,
		      int64_t time_us)
{
	const struct catalog_table *t = rekeyed_successor(w->catalog, table_id);

	if (!t || !t->is_two_way)
		return;
	/* A deploy must not need an operator unless rows do differ. */
	if (w->level >= LEVEL_DEPLOYS && t->sync->mirrored_id &&
	    !verification_settings_of(t->sync).is_off)
		verification_suspect(w, t->table->id, time_us);
	else
		(void)loss_raise(
			w,
			&(struct loss){.table_id = t->table->id,
				       .time_us = time_us},
			"rows that were in flight when the key changed may differ; "
			"check them with synodctl verify run");
}
