/* Handles records that the ID map lacks. Such a record results from a create
 * whose response was lost, or carries a key, or waits to be linked to an
 * existing row of the other sides. Otherwise it is new, and gets a key. */
#include "base/digest.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/link.h"
#include "proto/definition.pb-c.h"

uint64_t *unmapped_digests(struct adapter *c, const struct resource *s,
			   const struct service_record *record)
{
	uint64_t *list = arena_zero(&c->turn, s->table->n_fields, sizeof *list);

	for (size_t i = 1; i < s->table->n_fields; i++)
		list[i] = adapter_field_digest(&s->table->fields[i],
					       &record->values[i], &c->turn);
	return list;
}

/* -- keys ------------------------------------------------------------------ */
/* Every owner of the connection derives the same key for the same record. */
static struct value make_uuid(const struct adapter *c, const struct resource *s,
			      struct bytes id, uint64_t attempt)
{
	const struct connector_target *t = &c->setup.target;
	const uint64_t seed = digest64_seed(
		t->cluster, strlen(t->cluster),
		((uint64_t)t->connection->id << 32 | s->entries.number) +
			attempt);

	return id_map_make_uuid(&s->entries, seed, id);
}

/* Generated numbers are negative, so that no database sequence reaches them or
 * continues from them. */
static struct value make_number(const struct adapter *c, struct resource *s)
{
	const uint64_t n = s->n_numbers++ * LINK_NUMBER_STEP +
			   c->setup.target.connection->id;

	s->is_dirty = true;
	return (struct value){
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = -(int64_t)n};
}

static struct bytes make_key(struct adapter *c, struct resource *s,
			     struct bytes id)
{
	struct id_map_entry other;

	for (uint64_t attempt = 0;; attempt++) {
		const struct value v = s->table->gives_numbers
					       ? make_number(c, s)
					       : make_uuid(c, s, id, attempt);
		const struct bytes key = adapter_key_pack(&v, &c->turn);

		/* An unlinked row may have the number from an earlier ID map.
		 */
		if (s->table->gives_numbers && adapter_link_is_open(c, s, key))
			continue;
		if (!id_map_get(&s->entries, key, &other))
			return (struct bytes){
				arena_copy(&c->turn, key.data, key.len),
				key.len};
	}
}

/* Is this value of the key field somebody else's data? Synod replaces only its
 * own keys: that of another record, which a copy carries, and the previous key
 * of a row whose key has changed (lacks_key is already set then). */
static bool is_foreign_value(struct adapter *c, const struct resource *s,
			     const struct id_map_entry *entry,
			     const struct value *v)
{
	const struct bytes key = adapter_key_pack(v, &c->turn);
	struct id_map_entry other;

	if (adapter_field_is_empty(v))
		return false;
	return key.len == 0 ||
	       (!entry->lacks_key && !id_map_get(&s->entries, key, &other));
}

/* An API that is only a source is never written, not even to store a key. */
void unmapped_check_key(struct adapter *c, struct resource *s,
			struct id_map_entry *entry,
			const struct service_record *record)
{
	const struct service_table *t = s->table;
	const struct value *carried = &record->values[0];

	if (t->key != SERVICE_KEY_FIELD || !s->is_written || !t->can_update ||
	    !t->can_get || t->fields[0].writes == SERVICE_AT_CREATE ||
	    !bytes_compare(adapter_key_pack(carried, &c->turn), entry->key)) {
		entry->lacks_key = entry->is_keyless = false;
		return;
	}
	if (!entry->is_keyless && is_foreign_value(c, s, entry, carried)) {
		adapter_event(
			c, "key_not_taken", s, entry->key,
			"field %s of record %.*s already has another value, "
			"which is kept; only the ID map has the record's key; "
			"correct the field if that value is wrong",
			t->fields[0].name, (int)entry->id.len,
			(const char *)entry->id.data);
		entry->is_keyless = true;
	}
	entry->lacks_key = !entry->is_keyless;
	if (entry->lacks_key)
		adapter_due_add(c, s, entry->id);
}

void unmapped_add_entry(struct adapter *c, struct resource *s,
			struct id_map_entry *entry,
			const struct service_record *record)
{
	link_note_put(&s->entries, PREFIX_LINK_ID, entry->id,
		      (struct link_note){0});
	link_note_put(&s->entries, PREFIX_LINK_KEY, entry->key,
		      (struct link_note){0});
	unmapped_check_key(c, s, entry, record);
	resource_add(s, entry);
	adapter_sweep_note(c, s, record->id);
	adapter_children_note(c, s, entry->key, record, PARENT_ENROLLED);
}

static void enrol_record(struct adapter *c, struct resource *s,
			 struct bytes key, const struct service_record *record,
			 bool has_row)
{
	struct id_map_entry entry = {.key = key, .id = record->id};
	uint64_t *digests = unmapped_digests(c, s, record);

	/*
	 * A one-way target may have the row already. Mark the empty values as
	 * absent, so that they do not erase the target's.
	 */
	for (size_t i = 1;
	     s->has_new_sync && !s->is_two_way && i < s->table->n_fields; i++)
		if ((has_row || adapter_absent_is_unknown(s, record, i)) &&
		    held_is_empty(&record->values[i]))
			digests[i] = adapter_absent_marker(&s->table->fields[i],
							   &c->turn);
	id_map_renew(&s->entries, &entry, record, digests);
	unmapped_add_entry(c, s, &entry, record);
	if (has_row)
		link_note_put(
			&s->entries, PREFIX_LINK_KEY, key,
			link_originals_write(&s->entries,
					     &(struct link_originals){0}));
}

void unmapped_add(struct adapter *c, struct resource *s, struct bytes key,
		  const struct service_record *record)
{
	enrol_record(c, s, key, record, false);
}

/* Records wait until the other sides' rows have arrived and our load begins. */
bool unmapped_is_pairing(const struct adapter *c,
			 const struct observation *seen)
{
	const struct resource *s = seen->resource;
	bool is_loaded = s->sources && s->is_surveyed;

	for (const struct adapter_source *to = s->sources; to; to = to->next)
		is_loaded &= !to->table->is_two_way ||
			     position_has_loaded(position_find(
				     &c->tables, to->table->table->id));
	/* A key given in shadow mode would prevent a match at the cut-over. */
	return (s->is_two_way && !s->is_written) ||
	       (s->pairs && !seen->load && !is_loaded);
}

/* -- identifying a record -------------------------------------------------- */
void unmapped_rebind(struct adapter *c, struct resource *s,
		     struct id_map_entry *entry, struct bytes id)
{
	const struct id_map_entry was = *entry;

	adapter_children_drop(c, s, entry->id);
	entry->id = id;
	entry->sign = 0;
	resource_move(s, &was, entry);
	adapter_sweep_note(c, s, id);
}

bool unmapped_inherit(struct adapter *c, const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	const struct bytes key = adapter_key_pack(&r->values[0], &c->turn);
	struct id_map_entry entry;

	if (!s->table->can_get || key.len == 0 ||
	    id_map_by_id(&s->entries, r->id, &entry) ||
	    !id_map_get(&s->entries, key, &entry))
		return true;
	struct service_record holder = {.id = entry.id};

	if (adapter_observe_is_busy(c, s, &entry) ||
	    !adapter_read_all(c, s, &holder, 1))
		return false;
	if (holder.state == RECORD_MISSING || holder.state == RECORD_DELETED)
		unmapped_rebind(c, s, &entry, r->id);
	return true;
}

/*
 * Returns the key if no record has it yet. Otherwise reports a duplicate and
 * returns an empty key.
 */
static struct bytes key_if_unused(struct adapter *c, const struct resource *s,
				  const struct service_record *r,
				  struct bytes key)
{
	struct id_map_entry other;

	if (key.len == 0 || !id_map_get(&s->entries, key, &other))
		return key;
	adapter_event(
		c, "record_twin", s, key,
		"record %.*s has the same key as record %.*s and is probably a copy; "
		"it is treated as a separate row; "
		"delete it if it is a duplicate",
		(int)r->id.len, (const char *)r->id.data, (int)other.id.len,
		(const char *)other.id.data);
	return (struct bytes){0};
}

bool unmapped_is_wanted(struct adapter *c, const struct observation *seen)
{
	const struct resource *s = seen->resource;
	const struct service_table *t = s->table;
	const struct service_record *r = seen->record;
	const bool is_stored =
		t->key == SERVICE_KEY_FIELD || t->key == SERVICE_KEY_MARK;

	/* A key that appears after the first listing may have been entered on
	 * this side only, so it just reserves the record. */
	if (is_stored && r->values[0].state == VALUE_SET)
		return !t->is_on_demand || !s->is_two_way || !t->can_get ||
		       seen->is_referenced || !s->is_surveyed;
	/* The reference may have been read while the record was held. */
	return !r->is_excluded &&
	       (!t->is_on_demand || seen->is_referenced ||
		(s->takes_keys &&
		 link_note_get(&s->entries, PREFIX_LINK_ID, r->id).state)) &&
	       adapter_child_is_admitted(c, seen->resource, r);
}

/*
 * Leaves a record uncaptured, but remembers it, because it may belong to a row
 * that arrives later.
 */
static void ignore(struct adapter *c, const struct observation *seen,
		   struct bytes key)
{
	const struct resource *s = seen->resource;
	const struct service_record *r = seen->record;

	if (!key.len || s->table->key == SERVICE_KEY_PARTS ||
	    s->table->key == SERVICE_KEY_ID)
		adapter_candidate_add(c, s, r);
	else if (key_if_unused(c, s, r, key).len)
		link_note_put(&s->entries, PREFIX_LINK_KEY, key,
			      (struct link_note){LINK_RESERVED, r->id});
	if (r->is_ripe && !s->table->parent_field && !record_has_unknown(r))
		adapter_memo_put(c, MEMO_IGNORED, s, r->id, r->sign);
}

bool unmapped_observe(struct adapter *c, const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	const struct link_note note =
		link_note_get(&s->entries, PREFIX_LINK_ID, r->id);
	struct bytes key = note.state == LINK_ASSIGNED
				   ? note.data
				   : adapter_key_pack(&r->values[0], &c->turn);

	if (note.state == LINK_RESERVED || note.state == LINK_REMOVED)
		return true;
	if (pending_write_claims(c, seen, key)) {
		adapter_due_add(c, s, r->id);
		return false;
	}
	if (!unmapped_is_wanted(c, seen) ||
	    (s->table->key == SERVICE_KEY_PARTS && key.len == 0)) {
		ignore(c, seen, key);
		return true;
	}
	key = key_if_unused(c, s, r, key);
	if (key.len == 0 && s->table->key == SERVICE_KEY_PARTS)
		return true;
	if (key.len == 0 && s->table->key == SERVICE_KEY_ID) {
		adapter_event(
			c, "record_unread", s, r->id,
			"a record was skipped because its ID is not a valid %s; "
			"change the type of field %s",
			value_type_name(s->table->fields[0].type),
			s->table->fields[0].name);
		return true;
	}
	if (key.len == 0)
		adapter_candidate_report_late(c, s, r);
	if (key.len == 0 && unmapped_is_pairing(c, seen)) {
		adapter_candidate_add(c, s, r);
		adapter_link_note_listed(c, s, r);
		return true;
	}
	if (key.len == 0 && (!s->sources || adapter_candidate_waits(c, s, r)))
		return true;
	const enum link_state link =
		s->takes_keys ? adapter_link_source_match(c, seen, &key)
			      : LINK_NONE;

	if (link != LINK_NONE && link != LINK_MADE)
		return true;
	if (key.len == 0)
		key = make_key(c, s, r->id);
	adapter_candidates_remove(c, s, r->values, r->id);
	enrol_record(c, s, key, r, link == LINK_MADE);
	if (!seen->is_survey)
		adapter_emit_change(c, s,
				    &(struct emission){.key = key,
						       .record = r,
						       .is_listed = seen->load,
						       .without = seen->load});
	return true;
}
