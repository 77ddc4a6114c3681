/* The stages for connector state. They depend on the keys of the API adapter
 * (connectors/common/adapter/state_view.h and link_state.c), because its task
 * may be paused or removed. In both, the position is a connection and a key. */
#include "cluster/core/storage/connector_state.h"
#include "cluster/core/expiry/pass.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

enum {
	API_KEY_HEAD = 5, /* a letter, and for most letters a table's digest */
	API_TABLE_BYTES = 8,
	API_LINK_LETTER = 'z',
	API_LINK_MADE = 'L',
};

/* Moves p->key to the connection's next entry. */
static bool next_connector_entry(struct expiry_pass *p, struct value_buf *value)
{
	if (p->key.len)
		value_buf_put(&p->key, "", 1);
	return connector_state_seek(p->t->kv, (uint32_t)p->at, &p->key, value);
}

static bool next_connector(struct expiry_pass *p)
{
	p->key.len = 0;
	while (++p->at <= CATALOG_CONNECTIONS)
		if (catalog_uses_adapter(p->t->c->catalog, (uint32_t)p->at))
			return true;
	return false;
}

/* An empty value deletes the entry. */
static void set_connector_entry(struct expiry_pass *p, struct bytes value)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf edits = {0};

	state_edit_add(&edits, value_buf_view(&p->key), value);
	batch.task_id = task_capture_id((uint32_t)p->at);
	batch.state_edits = codec_lend(value_buf_view(&edits));
	connector_state_take_batch(p->t->kv, &batch);
	value_buf_free(&edits);
	p->has_deleted = true;
}

/* -- the values that `link undo` restores ---------------------------------- */
/* A field that the record keeps while the row is empty stays listed, with the
 * row's empty value in place of the record's. False: nothing expires. */
static bool strip_link(const struct expiry_pass *p, struct bytes note,
		       struct value_buf *out)
{
	struct value_reader in = value_reader(note);
	struct value row, record;

	if (value_read_varint(&in) != API_LINK_MADE)
		return false;
	const struct task *task =
		tasks_find(&p->t->c->tasks, (uint32_t)value_read_varint(&in));
	const uint64_t entry = value_read_varint(&in);

	/* Until it has passed the entry, the task may write the row again. */
	if (entry > p->journal_upto || (task && task_low_index(task) < entry))
		return false;
	(void)value_read_varint(&in); /* the ordinal */
	value_buf_put(out, note.data, (size_t)(in.at - note.data));
	while (!in.is_bad && in.at != in.end) {
		const uint64_t field = value_read_varint(&in);
		const uint64_t is_kept = value_read_varint(&in);

		if (!value_read(&in, &row) || !value_read(&in, &record))
			return false;
		if (!is_kept)
			continue;
		value_buf_varint(out, field);
		value_buf_varint(out, is_kept);
		value_write(out, &row);
		value_write(out, &row);
	}
	return !in.is_bad && bytes_compare(value_buf_view(out), note) != 0;
}

bool expire_link_values(struct expiry_pass *p)
{
	struct value_buf note = {0}, stripped = {0};

	if (p->journal_upto == 0)
		return false;
	if (p->key.len == 0)
		value_buf_varint(&p->key, API_LINK_LETTER);
	const bool is_link = next_connector_entry(p, &note) &&
			     p->key.data[0] == API_LINK_LETTER;

	expiry_charge(p, note.len);
	if (is_link && strip_link(p, value_buf_view(&note), &stripped))
		set_connector_entry(p, value_buf_view(&stripped));
	value_buf_free(&stripped);
	value_buf_free(&note);
	return is_link || next_connector(p);
}

/* -- removed syncs --------------------------------------------------------- */
static bool side_uses_table(const Synod__Definition__Side *side,
			    const char *name)
{
	for (size_t i = 0; i < side->n_references; i++)
		if (strcmp(side->references[i]->table, name) == 0)
			return true;
	return strcmp(side->table, name) == 0;
}

static void add_unless_used(struct expiry_removal *r,
			    const struct catalog *catalog,
			    uint32_t connection_id, const char *name)
{
	const struct catalog_table *t;
	uint8_t item[API_TABLE_BYTES];

	if (!catalog_uses_adapter(catalog, connection_id))
		return;
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, connection_id);

		if (side && side_uses_table(side, name) &&
		    catalog_sync(catalog, t->sync->id))
			return;
	}
	put_u32_be(item, connection_id);
	put_u32_be(item + 4, (uint32_t)digest64(name, strlen(name)));
	value_buf_put(&r->api_tables, item, sizeof item);
}

void removal_find_connector_state(struct expiry_removal *r,
				  const struct catalog *catalog)
{
	const Synod__Definition__Definition *d = catalog_definition(catalog);
	const struct catalog_table *t;

	for (size_t i = 0; i < d->n_connections; i++)
		r->unused |= catalog_bit(d->connections[i]->id);
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_connection_ids; j++)
			r->unused &=
				~catalog_bit(d->syncs[i]->connection_ids[j]);
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		for (size_t j = 0; !t->is_current && j < t->table->n_sides; j++)
			add_unless_used(r, catalog,
					t->table->sides[j]->connection_id,
					t->table->sides[j]->table);
	for (size_t i = 0; i < d->n_copies; i++) {
		const Synod__Definition__Copy *copy = d->copies[i];

		add_unless_used(r, catalog, copy->source_id, copy->source);
		add_unless_used(r, catalog, copy->target_id, copy->target);
	}
}

bool removal_has_connector_key(const struct expiry_removal *r,
			       uint32_t connection_id, struct bytes key)
{
	const struct bytes tables = value_buf_view(&r->api_tables);

	if (r->unused & catalog_bit(connection_id))
		return true;
	if (key.len < API_KEY_HEAD || key.data[0] == CONNECTOR_STATE_INBOX)
		return false;
	for (size_t at = 0; at < tables.len; at += API_TABLE_BYTES)
		if (key_get_u32(tables, at) == connection_id &&
		    key_get_u32(tables, at + 4) == key_get_u32(key, 1))
			return true;
	return false;
}

bool removal_clear_connector_state(struct expiry_pass *p)
{
	struct value_buf value = {0};
	const bool is_found = next_connector_entry(p, &value);

	expiry_charge(p, value.len);
	value_buf_free(&value);
	if (!is_found)
		return next_connector(p);
	if (removal_has_connector_key(&p->removal, (uint32_t)p->at,
				      value_buf_view(&p->key))) {
		set_connector_entry(p, (struct bytes){0});
	} else if (p->key.len > API_KEY_HEAD) {
		/* Skips the other entries of that letter and table. */
		p->key.len = API_KEY_HEAD;
		while (p->key.len < CONNECTOR_STATE_KEY_MAX)
			value_buf_put(&p->key, "\xff", 1);
	}
	return true;
}
