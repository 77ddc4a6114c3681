/* A resource is a table of the service. This file finds the syncs that use it,
 * and keeps its cursors and counters in the connector state:
 *
 *   varints n_records, is_surveyed, n_numbers, n_deletes; zigzags deletes_us,
 *   swept_us; then, each with its length, the cursor of changes, the cursor of
 *   deletes, and the digests of the field names; then varint n_captured_deletes
 *   and zigzag captured_deletes_us, which older releases omit */
#include "base/endian.h"
#include "connectors/common/adapter/dangling.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	/* These give the default of max_deletes, which applies per hour. */
	DELETES_PERCENT = 5,
	DELETES_MIN = 20,
	MATCH_WAIT_US = 10 * 1000 * 1000
};

struct resource *resource_find(const struct adapter *c, struct bytes name)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (!bytes_compare(name,
				   bytes_of_text(c->resources[i].table->name)))
			return &c->resources[i];
	return NULL;
}

int resource_fields(const struct service_table *of,
		    const struct connector_table *t, struct arena *arena,
		    size_t **out, struct err *e)
{
	size_t *fields = arena_zero(arena, t->side->n_columns, sizeof *fields);

	for (size_t i = 0; i < t->side->n_columns; i++) {
		const char *column = t->side->columns[i];

		fields[i] =
			column[0] ? adapter_field_find(of, column) : SIZE_MAX;
		if (fields[i] == of->n_fields)
			return connector_column_gone(of->name, column, e);
		if (adapter_key_has_field(of, fields[i]) !=
		    (t->table->fields[i]->is_key != 0))
			return err_set_about(
				e, ERR_SCHEMA, of->name, column,
				"table %s: its key is %s, but the sync uses a different key; "
				"correct `key` in the sync",
				of->name, of->fields[0].name);
	}
	*out = fields;
	return 0;
}

static int add_source(struct adapter *c, const struct connector_table *t,
		      struct err *e)
{
	struct resource *s = resource_find(c, bytes_of_text(t->side->table));

	if (!s)
		return connector_table_gone(t, e);
	struct adapter_source *source = arena_alloc(&c->life, sizeof *source);

	*source = (struct adapter_source){
		.table = t, .of = s->table, .resource = s, .next = s->sources};
	s->sources = source;
	const Synod__Definition__Sync *sync =
		t->definition ? lookup_sync_of(t->definition, t->table->id)
			      : NULL;
	const int rc =
		resource_fields(s->table, t, &c->life, &source->fields, e);

	s->has_new_sync |= sync && sync->created_level;
	s->marks_absent = c->setup.level >= LEVEL_COMPLETE_LOG;
	for (size_t i = 0; source->fields && i < t->side->n_columns; i++)
		if (source->fields[i] != SIZE_MAX)
			s->watches[source->fields[i]].is_captured = true;
	return rc;
}

static void open_resource(struct adapter *c, size_t place)
{
	const struct service_table *t = &c->service.tables[place];
	struct resource *s = &c->resources[place];

	s->table = t;
	s->place = place;
	s->watches = arena_zero(&c->life, t->n_fields, sizeof *s->watches);
	s->entries = (struct id_map){
		.view = &c->view,
		.table = t,
		.number = state_key_table(t->name),
		.arena = &c->turn,
		.ranks = arena_zero(&c->life, t->n_fields, sizeof(uint32_t))};
	s->is_written =
		c->setup.callbacks.is_written(c->setup.callbacks.ctx, t->name);
	for (size_t i = 0; i < c->setup.n_tables; i++)
		s->is_two_way |=
			c->setup.tables[i].is_two_way &&
			strcmp(c->setup.tables[i].side->table, t->name) == 0;
	for (size_t i = 0; i < t->n_fields; i++)
		s->pairs |= (t->fields[i].is_matched || t->gives_numbers) &&
			    (s->is_written || s->is_two_way) &&
			    t->key != SERVICE_KEY_ID &&
			    t->key != SERVICE_KEY_PARTS && t->can_get;
}

int resources_open(struct adapter *c, struct err *e)
{
	int rc = 0;

	c->n_resources = c->service.n_tables;
	c->resources =
		arena_zero(&c->life, c->n_resources, sizeof *c->resources);
	for (size_t i = 0; i < c->n_resources; i++)
		open_resource(c, i);
	for (size_t i = c->setup.n_tables; rc == 0 && i-- > 0;)
		rc = add_source(c, &c->setup.tables[i], e);
	return rc;
}

void resources_close(struct adapter *c)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		value_buf_free(&c->resources[i].changes.cursor);
		value_buf_free(&c->resources[i].deleted.cursor);
		value_buf_free(&c->resources[i].recent.cursor);
		value_buf_free(&c->resources[i].names);
	}
}

/* -- in the connector state ------------------------------------------------ */
static struct value_reader find_resource(const struct id_map *r)
{
	const struct state_key name =
		state_key(PREFIX_TABLE, r->number, (struct bytes){0});
	struct bytes value = bytes_of_text("");

	state_view_get(r->view, &name, r->arena, &value);
	return value_reader(value);
}

uint64_t resource_count(const struct id_map *r)
{
	struct value_reader in = find_resource(r);

	return value_read_varint(&in);
}

static void read_lister(struct lister *l, struct value_reader *in)
{
	*l = (struct lister){.cursor = l->cursor};
	value_buf_set(&l->cursor, value_read_bytes(in));
}

/*
 * Numbers the fields in the order in which they first appeared, so that a field
 * keeps its rank when the API description is reordered.
 */
static void rank_fields(struct resource *s)
{
	for (size_t i = 0; i < s->table->n_fields; i++) {
		uint8_t name[4];
		size_t at = 0;

		put_u32(name, state_key_table(s->table->fields[i].name));
		while (at < s->names.len &&
		       memcmp(s->names.data + at, name, sizeof name) != 0)
			at += sizeof name;
		if (at == s->names.len) {
			value_buf_put(&s->names, name, sizeof name);
			s->is_dirty = true;
		}
		s->entries.ranks[i] = (uint32_t)(at / sizeof name);
	}
	s->entries.n_ranks = (uint32_t)(s->names.len / 4);
}

static bool is_matched_by_listing(const struct service_table *t)
{
	return adapter_field_has_match(t) && t->can_list && !t->has_child_ids;
}

/*
 * Returns how long creates wait for existing records to appear in a listing.
 * The table's lag is a generous bound, often minutes, and would stall every
 * initial load. A wait beyond MATCH_WAIT_US therefore needs an explicit
 * `settle`.
 */
static int64_t match_wait_us(const struct service_table *t)
{
	const int64_t us =
		t->lag_us < MATCH_WAIT_US ? t->lag_us : MATCH_WAIT_US;

	return !t->can_find && t->settle_us > us ? t->settle_us : us;
}

/* If nothing is stored for the resource, every field reads as zero or empty. */
static void read_resource(struct resource *s, int64_t now_us)
{
	struct value_reader in = find_resource(&s->entries);

	s->n_records = value_read_varint(&in);
	s->is_surveyed = value_read_varint(&in) != 0;
	s->n_numbers = value_read_varint(&in);
	s->n_deletes = value_read_varint(&in);
	s->deletes_us = value_read_zigzag(&in);
	s->swept_us = value_read_zigzag(&in);
	read_lister(&s->changes, &in);
	read_lister(&s->deleted, &in);
	value_buf_set(&s->names, value_read_bytes(&in));
	s->n_captured_deletes = value_read_varint(&in);
	s->captured_deletes_us = value_read_zigzag(&in);
	/*
	 * Two listings are needed, because the first may only finish one that
	 * began long ago.
	 */
	s->n_listings_owed = s->is_surveyed || s->changes.cursor.len ? 2 : 0;
	s->is_listing_awaited = false;
	s->has_unlinked = s->is_written && s->table->can_get;
	s->unlinked_batch = 0;
	s->matched_us =
		s->n_records == 0 && s->pairs && is_matched_by_listing(s->table)
			? now_us + match_wait_us(s->table)
			: 0;
	s->is_dirty = false;
	rank_fields(s);
	s->saved_us = s->active_us = now_us;
	value_buf_free(&s->recent.cursor);
	s->recent = (struct lister){0};
	s->is_quiet = false;
	s->has_due = s->has_arrivals = true;
	s->due_at = state_key(PREFIX_DUE, s->entries.number, (struct bytes){0});
	s->witness_at = id_map_begin(&s->entries);
}

void resources_read(struct adapter *c)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *s = &c->resources[i];
		const struct resource *parent = adapter_parent_resource(c, s);

		read_resource(s, adapter_now(c));
		delete_queue_read(c, s);
		s->takes_keys = adapter_link_source_applies(c, s);
		s->has_hold_news = true;
		s->is_indexed = false;
		s->audit = (struct absent_audit){.is_stale = true};
		s->files = (struct file_retries){0};
		if (parent)
			s->index_at = id_map_begin(&parent->entries);
	}
}

static void save_resource(struct adapter *c, struct resource *s)
{
	const struct state_key name =
		state_key(PREFIX_TABLE, s->entries.number, (struct bytes){0});
	struct value_buf buf = {0};

	value_buf_varint(&buf, s->n_records);
	value_buf_varint(&buf, s->is_surveyed);
	value_buf_varint(&buf, s->n_numbers);
	value_buf_varint(&buf, s->n_deletes);
	value_buf_zigzag(&buf, s->deletes_us);
	value_buf_zigzag(&buf, s->swept_us);
	value_buf_bytes(&buf, value_buf_view(&s->changes.cursor));
	value_buf_bytes(&buf, value_buf_view(&s->deleted.cursor));
	value_buf_bytes(&buf, value_buf_view(&s->names));
	value_buf_varint(&buf, s->n_captured_deletes);
	value_buf_zigzag(&buf, s->captured_deletes_us);
	state_view_put(&c->view, &name, value_buf_view(&buf));
	value_buf_free(&buf);
	s->is_dirty = false;
	s->saved_us = adapter_now(c);
}

void resources_save(struct adapter *c)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (c->resources[i].is_dirty)
			save_resource(c, &c->resources[i]);
}

/* -- counts ---------------------------------------------------------------- */
void resource_add(struct resource *s, const struct id_map_entry *entry)
{
	id_map_add(&s->entries, entry);
	adapter_dangling_arrive(s, entry->id);
	s->n_records++;
	s->is_dirty = true;
}

void resource_delete(struct resource *s, const struct id_map_entry *entry)
{
	delete_queue_remove(s, entry->id);
	id_map_delete(&s->entries, entry);
	s->n_records -= s->n_records > 0;
	s->audit.is_stale |= s->problems[CALL_PROBLEM_ABSENT].err.code != 0;
	s->is_dirty = true;
}

uint64_t resource_share(const struct resource *s, uint64_t n_gone)
{
	const uint64_t share = (s->n_records + n_gone) * DELETES_PERCENT / 100;

	return share > DELETES_MIN ? share : DELETES_MIN;
}

void resource_move(struct resource *s, const struct id_map_entry *was,
		   const struct id_map_entry *now)
{
	const struct id_map *r = &s->entries;
	const struct link_note link =
		link_note_get(r, PREFIX_LINK_KEY, was->key);
	struct state_key name = id_map_name_original(r, was->key, 0);
	struct bytes baseline;
	const bool has_baseline =
		state_view_get(r->view, &name, r->arena, &baseline);

	resource_delete(s, was);
	resource_add(s, now);
	link_note_put(r, PREFIX_LINK_KEY, now->key, link);
	name = id_map_name_original(r, now->key, 0);
	if (has_baseline)
		state_view_put(r->view, &name, baseline);
}

uint64_t resource_allowance(const struct resource *s, uint64_t n_gone)
{
	return s->table->max_deletes >= 0 ? (uint64_t)s->table->max_deletes
					  : resource_share(s, n_gone);
}
