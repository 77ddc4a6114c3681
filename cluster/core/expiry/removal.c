#include "cluster/core/expiry/removal.h"

#include <stdlib.h>

#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/expiry/pass.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/storage/connector_state.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

/* -- the record ------------------------------------------------------------ */
/* Reads what every batch needs. False: there is no record. */
static bool open_removal(const struct kv *kv, struct value_reader *in,
			 struct expiry_removal *out)
{
	struct bytes v;

	*out = (struct expiry_removal){0};
	if (!key_get(kv, expiry_key(EXPIRY_REMOVAL), &v))
		return false;
	*in = value_reader(v);
	out->revision = (uint32_t)value_read_varint(in);
	out->captured = connection_set_read(in);
	return true;
}

void removal_load(const struct kv *kv, struct expiry_removal *out)
{
	struct value_reader in;

	if (!open_removal(kv, &in, out))
		return;
	out->time_us = value_read_zigzag(&in);
	out->next_table_id = (uint32_t)value_read_varint(&in);
	value_buf_set(&out->kept, value_read_bytes(&in));
	out->unused = connection_set_read(&in);
	value_buf_set(&out->api_tables, value_read_bytes(&in));
	CHECK(!in.is_bad);
}

static void store_removal(const struct kv *kv, const struct expiry_removal *r)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, r->revision);
	connection_set_write(&buf, r->captured);
	value_buf_zigzag(&buf, r->time_us);
	value_buf_varint(&buf, r->next_table_id);
	value_buf_bytes(&buf, value_buf_view(&r->kept));
	connection_set_write(&buf, r->unused);
	value_buf_bytes(&buf, value_buf_view(&r->api_tables));
	key_put(kv, expiry_key(EXPIRY_REMOVAL), value_buf_view(&buf));
	value_buf_free(&buf);
}

void removal_free(struct expiry_removal *r)
{
	value_buf_free(&r->kept);
	value_buf_free(&r->api_tables);
	*r = (struct expiry_removal){0};
}

static int compare_kept_ids(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uint32_t));
}

bool removal_has_table(const struct expiry_removal *r, uint32_t table_id)
{
	uint8_t id[sizeof table_id];

	put_u32_be(id, table_id);
	return table_id < r->next_table_id &&
	       (r->kept.len == 0 ||
		!bsearch(id, r->kept.data, r->kept.len / sizeof id, sizeof id,
			 compare_kept_ids));
}

bool removal_hides(const struct kv *kv, uint32_t table_id)
{
	struct expiry_removal r;

	removal_load(kv, &r);
	const bool is_hidden = removal_has_table(&r, table_id);

	removal_free(&r);
	return is_hidden;
}

/* -- commands -------------------------------------------------------------- */
static void find_removed_tables(struct expiry_removal *r,
				const struct catalog *catalog)
{
	const struct catalog_table *t;
	uint8_t id[sizeof(uint32_t)];

	r->revision = catalog_revision(catalog);
	r->next_table_id = catalog_definition(catalog)->next_table_id;
	r->kept.len = 0;
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		put_u32_be(id, t->table->id);
		if (catalog_sync(catalog, t->sync->id))
			value_buf_put(&r->kept, id, sizeof id);
		else
			r->captured |= t->members;
	}
}

void removal_take_revision(struct control_turn *t,
			   const Synod__Command__Revision *in)
{
	struct expiry_removal r;

	removal_load(t->kv, &r);
	/* A new sync may use that connector state. */
	r.unused = 0;
	r.api_tables.len = 0;
	if (in->purges) {
		r.time_us = in->time_us;
		find_removed_tables(&r, t->c->catalog);
		removal_find_connector_state(&r, t->c->catalog);
	}
	if (r.revision)
		store_removal(t->kv, &r);
	removal_free(&r);
	if (in->purges)
		expiry_pass_begin(t, true);
}

static bool has_removed_data(const struct expiry_removal *r,
			     const Synod__Command__Batch *in)
{
	struct bytes edits = codec_bytes(in->state_edits), key, value;
	struct change_reader reader;
	struct change_txn txn;
	struct change c;

	while (state_edit_next(&edits, &key, &value))
		if (removal_has_connector_key(r, task_connection(in->task_id),
					      key))
			return true;
	change_reader_init(&reader, codec_bytes(in->changes));
	while (change_next_txn(&reader, &txn) > 0)
		while (change_next(&reader, &c) > 0)
			if (removal_has_table(r, c.table_id))
				return true;
	return false;
}

void removal_take_batch(struct control_turn *t, const Synod__Command__Batch *in)
{
	struct value_reader rest;
	struct expiry_removal r;

	if (in->revision >= catalog_revision(t->c->catalog) ||
	    !open_removal(t->kv, &rest, &r) || in->revision >= r.revision ||
	    !(r.captured & catalog_bit(task_connection(in->task_id))))
		return;
	removal_load(t->kv, &r);
	if (has_removed_data(&r, in))
		expiry_pass_begin(t, true);
	removal_free(&r);
}

/* -- stages ---------------------------------------------------------------- */
/* Copies the items of the other tables. False: those are all. */
static bool drop_removed_items(const struct expiry_removal *r,
			       struct bytes outcome, struct outcome_writer *out)
{
	struct outcome_reader reader;
	struct outcome_item item;
	bool has_dropped = false;

	if (outcome_is_void(outcome) || outcome_begin(&reader, outcome))
		return false;
	while (outcome_next(&reader, &item) > 0)
		if (item.change.len &&
		    removal_has_table(r, image_decode(item.change).table_id))
			has_dropped = true;
		else
			outcome_add(out, item.ordinal, item.mask, item.change);
	return has_dropped;
}

/* The purge drops the outcomes too, but another sync may delay it, and backups
 * contain them. The archived ones are the older ones. */
bool removal_clear_outcome(struct expiry_pass *p)
{
	struct key at = key_of_u64(KEY_OUTCOME_ARCHIVE, p->at);
	struct outcome_writer rest = {0};
	const struct kv *kv = p->t->kv;
	struct bytes v;

	if (!key_next(kv, &at, at.len, &v)) {
		at = key_of_u64(KEY_OUTCOME, p->at);
		if (!key_next(kv, &at, at.len, &v))
			return false;
	}
	p->at = get_u64_be(at.data + 1);
	expiry_charge(p, v.len);
	if (drop_removed_items(&p->removal, v, &rest))
		outcome_archive_replace(kv, p->at, outcome_bytes(&rest));
	outcome_writer_free(&rest);
	return true;
}

/* The purge must come after what other modules delete in steps of their own. */
bool removal_clear_garbage(struct expiry_pass *p)
{
	if (connector_state_has_garbage(p->t->kv))
		connector_state_collect(p->t->kv);
	else if (key_index_has_garbage(p->t->kv))
		key_index_tidy(p->t);
	else
		return false;
	p->budget = 0;
	return true;
}
