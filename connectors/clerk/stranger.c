/* Strangers: records that the register lacks. One is ours, of a create whose
 * answer was lost; or it carries a key; or it waits to be paired with a row
 * that the other sides had before; or it is new, and gets a key. */
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/clerk/inner.h"

/* Numbers of two connections never meet. */
enum { NUMBERS_STEP = 128 };

uint64_t *clerk_stranger_digests(struct clerk *c, const struct shelf *s,
				 const struct record *record)
{
	uint64_t *list = arena_zero(&c->turn, s->table->n_fields, sizeof *list);

	for (size_t i = 1; i < s->table->n_fields; i++)
		list[i] = clerk_field_digest(&s->table->fields[i],
					     &record->values[i], &c->turn);
	return list;
}

/* -- keys ------------------------------------------------------------------ */
/* The same for the same record, whoever owns the connection. */
static struct value make_uuid(const struct clerk *c, const struct shelf *s,
			      struct bytes id, uint64_t attempt)
{
	const struct connector_target *t = &c->setup.target;
	const uint64_t seed = digest64_seed(
		t->cluster, strlen(t->cluster),
		((uint64_t)t->connection->id << 32 | s->entries.number) +
			attempt);

	return clerk_register_make_uuid(&s->entries, seed, id);
}

/* Below zero, where no sequence of a database comes, nor follows. */
static struct value make_number(const struct clerk *c, struct shelf *s)
{
	const uint64_t n =
		s->n_numbers++ * NUMBERS_STEP + c->setup.target.connection->id;

	s->is_dirty = true;
	return (struct value){
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = -(int64_t)n};
}

static struct bytes make_key(struct clerk *c, struct shelf *s, struct bytes id)
{
	struct clerk_entry other;

	for (uint64_t attempt = 0;; attempt++) {
		const struct value v = s->table->gives_numbers
					       ? make_number(c, s)
					       : make_uuid(c, s, id, attempt);
		const struct bytes key = clerk_key_pack(&v, &c->turn);

		if (!clerk_register_get(&s->entries, key, &other))
			return (struct bytes){
				arena_copy(&c->turn, key.data, key.len),
				key.len};
	}
}

/* Is this value of the key field somebody else's data? Synod replaces only its
 * own keys: that of another record, which a copy carries, and the previous key
 * of a row whose key has changed (lacks_key is already set then). */
static bool is_foreign_value(struct clerk *c, const struct shelf *s,
			     const struct clerk_entry *entry,
			     const struct value *v)
{
	const struct bytes key = clerk_key_pack(v, &c->turn);
	struct clerk_entry other;

	if (clerk_field_is_empty(v))
		return false;
	return key.len == 0 || (!entry->lacks_key &&
				!clerk_register_get(&s->entries, key, &other));
}

/* A system that is only read is never written, not even a key. */
void clerk_stranger_check_key(struct clerk *c, struct shelf *s,
			      struct clerk_entry *entry,
			      const struct record *record)
{
	const struct service_table *t = s->table;
	const struct value *carried = &record->values[0];

	if (t->key != SERVICE_KEY_FIELD || !s->is_written || !t->can_update ||
	    !t->can_get || t->fields[0].writes == SERVICE_AT_CREATE ||
	    !bytes_compare(clerk_key_pack(carried, &c->turn), entry->key)) {
		entry->lacks_key = entry->is_keyless = false;
		return;
	}
	if (!entry->is_keyless && is_foreign_value(c, s, entry, carried)) {
		clerk_event(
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
		clerk_due_add(c, s, entry->id);
}

static void enrol(struct clerk *c, struct shelf *s, struct bytes key,
		  const struct record *record)
{
	struct clerk_entry entry = {.key = key, .id = record->id};

	clerk_register_renew(&s->entries, &entry, record,
			     clerk_stranger_digests(c, s, record));
	clerk_stranger_check_key(c, s, &entry, record);
	clerk_shelf_add(s, &entry);
	clerk_sweep_note(c, s, record->id);
	clerk_children_note(c, s, key, record, PARENT_ENROLLED);
}

/* -- pairs ------------------------------------------------------------------
 * The book has under the digest of the fields that match the id of the record
 * that has them, behind a "1"; or a "2", where there are more. */
static bool name_match(struct clerk *c, const struct shelf *s,
		       const struct value *values, struct clerk_name *out)
{
	uint8_t digest[8] = {0};
	bool has_any = false;

	for (size_t i = 1; i < s->table->n_fields; i++) {
		const struct service_field *f = &s->table->fields[i];

		if (!f->is_matched)
			continue;
		if (values[i].state != VALUE_SET ||
		    clerk_field_is_empty(&values[i]))
			return false;
		has_any = true;
		put_u64(digest, digest64_seed(digest, sizeof digest,
					      clerk_field_gist(f, &values[i],
							       &c->turn)));
	}
	*out = clerk_name(CLERK_MATCH, s->entries.number,
			  (struct bytes){digest, sizeof digest});
	return s->pairs && has_any;
}

/* An association gets its key only when the records that it joins have theirs,
 * so it is offered under their remote IDs. ids: one per field. */
static struct clerk_name name_association(struct clerk *c,
					  const struct shelf *s,
					  const struct value *ids)
{
	const struct value all = clerk_key_compose(s->table, ids, &c->turn);
	uint8_t digest[8];

	put_u64(digest, clerk_field_gist(&s->table->fields[0], &all, &c->turn));
	return clerk_name(CLERK_MATCH, s->entries.number,
			  (struct bytes){digest, sizeof digest});
}

static struct clerk_name name_wanted(struct clerk *c, const struct shelf *s,
				     const struct value *values)
{
	const struct service_table *t = s->table;
	struct value *ids =
		arena_copy(&c->turn, values, t->n_fields * sizeof *ids);
	struct clerk_entry parent;

	for (size_t i = 0; i < t->n_key_parts; i++) {
		const struct service_reference *reference =
			t->fields[t->key_parts[i]].reference;
		struct value *v = &ids[t->key_parts[i]];

		if (reference && !reference->is_lookup &&
		    clerk_register_get(&c->shelves[reference->table].entries,
				       clerk_key_pack(v, &c->turn), &parent))
			*v = (struct value){.state = VALUE_SET,
					    .type = VALUE_TEXT,
					    .bytes = parent.id};
	}
	return name_association(c, s, ids);
}

static struct clerk_name name_offered(struct clerk *c, const struct shelf *s,
				      const struct record *r)
{
	const struct service_table *t = s->table;
	struct value *ids =
		arena_copy(&c->turn, r->values, t->n_fields * sizeof *ids);

	for (size_t i = 1; i < t->n_fields; i++)
		if (t->fields[i].reference &&
		    !t->fields[i].reference->is_lookup)
			ids[i] = r->ids->values[i];
	return name_association(c, s, ids);
}

static void offer_association(struct clerk *c, const struct shelf *s,
			      const struct record *r)
{
	const struct clerk_name name = name_offered(c, s, r);
	struct value_buf value = {0};

	value_buf_set(&value, bytes_of_text("1"));
	value_buf_put(&value, r->id.data, r->id.len);
	clerk_book_put(&c->book, &name, value_buf_view(&value));
	value_buf_free(&value);
}

static bool name_candidate(struct clerk *c, const struct shelf *s,
			   const struct value *values, struct clerk_name *out)
{
	if (s->table->key != SERVICE_KEY_PARTS)
		return name_match(c, s, values, out);
	*out = name_wanted(c, s, values);
	return true;
}

int clerk_stranger_match(struct clerk *c, const struct shelf *s,
			 const struct value *values, struct bytes *id)
{
	struct clerk_name name;
	struct bytes value;

	if (!name_candidate(c, s, values, &name) ||
	    !clerk_book_get(&c->book, &name, &c->turn, &value))
		return 0;
	*id = (struct bytes){value.data + 1, value.len - 1};
	return value.data[0] - '0';
}

static void offer_match(struct clerk *c, const struct shelf *s,
			const struct record *r)
{
	struct value_buf value = {0};
	struct clerk_name name;
	struct bytes id = {0};
	const int n = clerk_stranger_match(c, s, r->values, &id);

	if (!name_match(c, s, r->values, &name) || n > 1 ||
	    (n == 1 && bytes_compare(id, r->id) == 0))
		return;
	value_buf_set(&value, bytes_of_text(n ? "2" : "1"));
	value_buf_put(&value, r->id.data, r->id.len);
	clerk_book_put(&c->book, &name, value_buf_view(&value));
	value_buf_free(&value);
}

static void withdraw_match(struct clerk *c, const struct shelf *s,
			   const struct value *values)
{
	struct clerk_name name;
	struct bytes value;

	if (name_candidate(c, s, values, &name) &&
	    clerk_book_get(&c->book, &name, &c->turn, &value))
		clerk_book_delete(&c->book, &name);
}

void clerk_stranger_note_created(struct clerk *c, const struct order *o)
{
	const struct shelf *s = o->shelf;
	struct clerk_name name;

	if (name_match(c, s, o->values, &name))
		clerk_memo_put(c, MEMO_CREATED, s, clerk_name_rest(&name),
			       (uint64_t)(clerk_now(c) + s->table->lag_us +
					  2 * s->table->every_us));
}

/* It was listed too late to be paired with the row that it matches. */
static void report_late_match(struct clerk *c, const struct shelf *s,
			      const struct record *r)
{
	struct clerk_name name;

	if (name_match(c, s, r->values, &name) &&
	    clerk_memo_get(c, MEMO_CREATED, s, clerk_name_rest(&name)) >
		    (uint64_t)clerk_now(c))
		clerk_event(
			c, "record_twin", s, (struct bytes){0},
			"record %.*s matches a row for which Synod has just "
			"created another record; merge the two in the API",
			(int)r->id.len, (const char *)r->id.data);
}

void clerk_stranger_pair(struct clerk *c, const struct order *o,
			 const struct record *record)
{
	struct shelf *s = o->shelf;
	struct clerk_entry other;
	struct bytes id = {0};
	const bool fits =
		record->state == RECORD_WHOLE &&
		clerk_stranger_match(c, s, record->values, &id) == 1 &&
		bytes_compare(id, record->id) == 0 &&
		!clerk_register_by_id(&s->entries, id, &other);

	withdraw_match(c, s, o->values);
	if (fits)
		enrol(c, s, o->key, record);
}

/* Until the rows of the other sides have come, and our own load begins. */
bool clerk_stranger_is_pairing(const struct clerk *c,
			       const struct sighting *seen)
{
	const struct shelf *s = seen->shelf;
	bool is_loaded = s->sources && s->is_surveyed;

	for (const struct source *to = s->sources; to; to = to->next)
		is_loaded &= !to->table->is_two_way ||
			     position_has_loaded(position_find(
				     &c->tables, to->table->table->id));
	/* A key given in shadow mode would prevent a match at the cut-over. */
	return (s->is_two_way && !s->is_written) ||
	       (s->pairs && !seen->load && !is_loaded);
}

/* -- who it is ------------------------------------------------------------- */
void clerk_stranger_rebind(struct clerk *c, struct shelf *s,
			   struct clerk_entry *entry, struct bytes id)
{
	clerk_children_drop(c, s, entry->id);
	clerk_shelf_delete(s, entry);
	entry->id = id;
	entry->sign = 0;
	clerk_shelf_add(s, entry);
	clerk_sweep_note(c, s, id);
}

bool clerk_stranger_inherit(struct clerk *c, const struct sighting *seen)
{
	struct shelf *s = seen->shelf;
	const struct record *r = seen->record;
	const struct bytes key = clerk_key_pack(&r->values[0], &c->turn);
	struct clerk_entry entry;

	if (!s->table->can_get || key.len == 0 ||
	    clerk_register_by_id(&s->entries, r->id, &entry) ||
	    !clerk_register_get(&s->entries, key, &entry))
		return true;
	struct record holder = {.id = entry.id};

	if (clerk_see_is_busy(c, s, &entry) ||
	    !clerk_read_all(c, s, &holder, 1))
		return false;
	if (holder.state == RECORD_MISSING || holder.state == RECORD_DELETED)
		clerk_stranger_rebind(c, s, &entry, r->id);
	return true;
}

/* Empty: none that is free. */
static struct bytes free_key(struct clerk *c, const struct shelf *s,
			     const struct record *r, struct bytes key)
{
	struct clerk_entry other;

	if (key.len == 0 || !clerk_register_get(&s->entries, key, &other))
		return key;
	clerk_event(c, "record_twin", s, key,
		    "record %.*s has the same key as record %.*s and is "
		    "probably a copy; it is treated as a separate row; delete "
		    "it if it is a duplicate",
		    (int)r->id.len, (const char *)r->id.data, (int)other.id.len,
		    (const char *)other.id.data);
	return (struct bytes){0};
}

bool clerk_stranger_is_wanted(struct clerk *c, const struct sighting *seen)
{
	const struct service_table *t = seen->shelf->table;
	const struct record *r = seen->record;
	const bool is_stored =
		t->key == SERVICE_KEY_FIELD || t->key == SERVICE_KEY_MARK;

	if (is_stored && r->values[0].state == VALUE_SET)
		return true;
	return !r->is_excluded && (!t->is_on_demand || seen->is_referenced) &&
	       clerk_child_is_admitted(c, seen->shelf, r);
}

/* It may still be the record of a row that arrives later. */
static void ignore(struct clerk *c, const struct sighting *seen)
{
	const struct shelf *s = seen->shelf;
	const struct record *r = seen->record;

	if (s->table->key == SERVICE_KEY_PARTS && s->is_written)
		offer_association(c, s, r);
	else
		offer_match(c, s, r);
	if (r->is_ripe && !s->table->parent_field && !record_has_unknown(r))
		clerk_memo_put(c, MEMO_IGNORED, s, r->id, r->sign);
}

bool clerk_stranger_see(struct clerk *c, const struct sighting *seen)
{
	struct shelf *s = seen->shelf;
	const struct record *r = seen->record;
	struct bytes key = clerk_key_pack(&r->values[0], &c->turn);

	if (clerk_doubt_claims(c, seen, key)) {
		clerk_due_add(c, s, r->id);
		return false;
	}
	if (!clerk_stranger_is_wanted(c, seen) ||
	    (s->table->key == SERVICE_KEY_PARTS && key.len == 0)) {
		ignore(c, seen);
		return true;
	}
	key = free_key(c, s, r, key);
	if (key.len == 0 && s->table->key == SERVICE_KEY_PARTS)
		return true;
	if (key.len == 0 && s->table->key == SERVICE_KEY_ID) {
		clerk_event(c, "record_unread", s, r->id,
			    "a record was skipped because its ID is not a "
			    "valid %s; change the type of field %s",
			    value_type_name(s->table->fields[0].type),
			    s->table->fields[0].name);
		return true;
	}
	if (key.len == 0)
		report_late_match(c, s, r);
	if (key.len == 0 && clerk_stranger_is_pairing(c, seen)) {
		offer_match(c, s, r);
		return true;
	}
	if (key.len == 0 && !s->sources)
		return true;
	if (key.len == 0)
		key = make_key(c, s, r->id);
	withdraw_match(c, s, r->values);
	enrol(c, s, key, r);
	if (!seen->is_survey)
		clerk_tell_change(c, s,
				  &(struct telling){.key = key,
						    .record = r,
						    .is_listed = seen->load,
						    .without = seen->load});
	return true;
}
