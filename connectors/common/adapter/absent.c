#include "connectors/common/adapter/absent.h"

#include "connectors/common/adapter/link_state.h"
#include "proto/definition.pb-c.h"

static const struct value absent = {.state = VALUE_ABSENT};

/* -- markers and notes ----------------------------------------------------- */
uint64_t adapter_absent_marker(const struct service_field *f,
			       struct arena *arena)
{
	return adapter_field_digest(f, &absent, arena) | DIGEST_NORMALIZED;
}

uint64_t adapter_absent_find(const struct id_map *r,
			     const struct id_map_entry *entry, size_t field)
{
	const uint64_t digest = id_map_knows(r, entry, field, &absent);

	return digest & DIGEST_NORMALIZED ? digest : 0;
}

bool adapter_absent_entry_matches(const struct id_map *r,
				  const struct id_map_entry *entry,
				  const struct service_record *record)
{
	for (size_t i = 1; i < r->table->n_fields; i++)
		if (!id_map_knows(r, entry, i, &record->values[i]) &&
		    !(record_gap(record, i) == RECORD_OMITTED &&
		      adapter_absent_find(r, entry, i)))
			return false;
	return true;
}

static struct state_key name_note(const struct resource *s, struct bytes key,
				  size_t field)
{
	struct state_key name = id_map_name_original(&s->entries, key, field);

	name.data[0] = PREFIX_ABSENT;
	return name;
}

struct absent_note adapter_absent_note_read(struct bytes value,
					    struct arena *arena)
{
	struct value_reader in = value_reader(value);
	struct absent_note note = {
		.cause = (enum absent_cause)value_read_varint(&in)};

	note.max_clears = value_read_zigzag(&in);
	note.before.digests =
		adapter_digests_read(&in, arena, &note.before.n_digests);
	return note;
}

static struct absent_note get_note(const struct resource *s, struct bytes key,
				   size_t field)
{
	const struct state_key name = name_note(s, key, field);
	struct bytes value;

	return state_view_get(s->entries.view, &name, s->entries.arena, &value)
		       ? adapter_absent_note_read(value, s->entries.arena)
		       : (struct absent_note){0};
}

void adapter_absent_note_put(struct resource *s, struct bytes key, size_t field,
			     const struct absent_note *note)
{
	const struct state_key name = name_note(s, key, field);
	struct value_buf buf = {0};

	s->audit.is_stale |= note->cause != ABSENT_NOT_IN_EVENT;
	if (!note->cause) {
		state_view_delete(s->entries.view, &name);
		return;
	}
	value_buf_varint(&buf, note->cause);
	value_buf_zigzag(&buf, note->max_clears);
	adapter_digests_write(&buf, note->before.digests,
			      note->before.n_digests);
	state_view_put(s->entries.view, &name, value_buf_view(&buf));
	value_buf_free(&buf);
}

/* -- reading --------------------------------------------------------------- */
bool adapter_absent_means_empty(const struct resource *s)
{
	return s->table->omits == SERVICE_OMITS ||
	       (s->table->omits == SERVICE_OMITS_UNSTATED && !s->has_new_sync);
}

bool adapter_absent_is_unknown(const struct resource *s,
			       const struct service_record *r, size_t field)
{
	const enum record_gap gap = record_gap(r, field);

	return s->marks_absent && gap &&
	       (gap == RECORD_UNRESOLVED || !adapter_absent_means_empty(s));
}

static bool is_shown(const struct service_record *r, size_t field)
{
	return !record_gap(r, field) && !held_is_empty(&r->values[field]);
}

/*
 * Returns the entry's digests that no field of the record matches any longer. A
 * digest does not identify its field, so all of them are kept. Only a table
 * that is written needs them.
 */
static struct id_map_entry lost_digests(const struct resource *s,
					const struct id_map_entry *entry,
					const uint64_t *known)
{
	const size_t n = s->is_written ? entry->n_digests : 0;
	uint64_t *list = arena_zero(s->entries.arena, n, sizeof *list);

	for (size_t k = 0; k < n; k++) {
		list[k] = entry->digests[k];
		for (size_t i = 1; i < s->table->n_fields; i++)
			if (known[i] == list[k])
				list[k] = 0;
	}
	return (struct id_map_entry){.digests = list, .n_digests = n};
}

static enum absent_cause cause_of(const struct service_record *r, size_t field)
{
	if (record_gap(r, field) == RECORD_UNRESOLVED)
		return ABSENT_UNRESOLVED;
	return r->is_payload ? ABSENT_NOT_IN_EVENT : ABSENT_OMITTED;
}

/* The marked field has a value again. Returns its digest if the other sides
 * have that value, and otherwise 0. */
static uint64_t take_return(const struct observation *seen,
			    const struct id_map_entry *entry, size_t field,
			    const struct absent_note *note)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;

	if (!note->cause)
		return 0;
	/*
	 * The value may be back because a permission was restored. That gives
	 * no record a new version, so the audit must read the others again.
	 */
	s->watches[field].has_returned |=
		is_shown(r, field) && note->cause != ABSENT_UNRESOLVED &&
		(!entry->sign || id_map_has_sign(entry, r->sign));
	adapter_absent_note_put(s, entry->key, field, &(struct absent_note){0});
	return id_map_knows(&s->entries, &note->before, field,
			    &r->values[field]);
}

static uint64_t judge_changed(struct adapter *c, const struct observation *seen,
			      const struct id_map_entry *entry, size_t field,
			      const uint64_t *known)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	const uint64_t marker = adapter_absent_find(&s->entries, entry, field);
	struct absent_note note = marker ? get_note(s, entry->key, field)
					 : (struct absent_note){0};

	if (note.cause == ABSENT_HELD && !is_shown(r, field))
		return marker;
	/* A linked row keeps its value until the source has one. */
	if (marker && !note.cause && !s->is_written && !is_shown(r, field) &&
	    link_note_get(&s->entries, PREFIX_LINK_KEY, entry->key).state ==
		    LINK_MADE)
		return marker;
	if (adapter_absent_is_unknown(s, r, field)) {
		if (marker)
			return marker;
		note.cause = cause_of(r, field);
	} else if (note.cause != ABSENT_RELEASED && (!marker || note.cause) &&
		   adapter_clears_hold(c, seen, entry, field)) {
		note.cause = ABSENT_HELD;
	} else {
		return take_return(seen, entry, field, &note);
	}
	if (!marker)
		note.before = lost_digests(s, entry, known);
	note.max_clears = s->table->max_clears;
	adapter_absent_note_put(s, entry->key, field, &note);
	return adapter_absent_marker(&s->table->fields[field], &c->turn);
}

void adapter_absent_judge(struct adapter *c, const struct observation *seen,
			  const struct id_map_entry *entry, uint64_t *known)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;

	for (size_t i = 1; s->marks_absent && i < s->table->n_fields; i++) {
		struct field_watch *w = &s->watches[i];

		w->n_omitted_in_a_row = record_gap(r, i) == RECORD_OMITTED
						? w->n_omitted_in_a_row + 1
						: 0;
		if (!known[i])
			known[i] = judge_changed(c, seen, entry, i, known);
		else if (adapter_absent_is_unknown(s, r, i) &&
			 id_map_is_new_field(&s->entries, entry, i))
			known[i] = adapter_absent_marker(&s->table->fields[i],
							 &c->turn);
	}
}

bool adapter_absent_omit(const struct id_map *r,
			 const struct adapter_source *to,
			 const struct emission *t, struct value *row)
{
	const Synod__Definition__Table *table = to->table->table;
	struct id_map_entry entry = {0};
	bool has_any = false;

	if (t->known)
		entry = (struct id_map_entry){.digests = t->known + 1,
					      .n_digests =
						      r->table->n_fields - 1};
	for (size_t i = 0; t->record && i < table->n_fields; i++) {
		const size_t at = to->fields[i];

		if (table->fields[i]->is_key || at == SIZE_MAX ||
		    is_shown(t->record, at))
			continue;
		if (!entry.digests && !id_map_get(r, t->key, &entry))
			break;
		if (!adapter_absent_find(r, &entry, at))
			continue;
		row[i] = absent;
		has_any = true;
	}
	return has_any;
}

/* -- writing --------------------------------------------------------------- */
bool adapter_absent_is_in(const struct mutation *o,
			  const struct service_record *there, size_t field)
{
	const struct id_map *r = &o->resource->entries;
	struct id_map_entry entry;

	return o->resource->marks_absent &&
	       !(there && is_shown(there, field)) &&
	       id_map_get(r, o->key, &entry) &&
	       adapter_absent_find(r, &entry, field);
}

bool adapter_absent_is_edited(const struct mutation *o, size_t field)
{
	const struct absent_note note = get_note(o->resource, o->key, field);
	const struct value *v = &o->values[field];

	if (!note.cause)
		return !held_is_empty(v);
	return !id_map_has_value(&o->resource->entries, &note.before, field, v);
}

bool adapter_absent_read_back(const struct adapter_attempt *a,
			      const struct service_record *there, size_t field)
{
	struct resource *s = a->mutation->resource;
	const struct value *sent =
		a->write->values ? &a->write->values[field] : &absent;

	if (!adapter_absent_find(&s->entries, &a->entry, field))
		return false;
	if (!value_is_told(sent))
		return !is_shown(there, field);
	struct absent_note note = get_note(s, a->entry.key, field);
	const uint64_t digest = adapter_field_digest(&s->table->fields[field],
						     sent, s->entries.arena);

	/* A field that is hidden cannot show whether the write was stored. */
	if (record_gap(there, field) != RECORD_OMITTED || held_is_empty(sent))
		note.cause = ABSENT_NONE;
	note.before = (struct id_map_entry){.digests = &digest, .n_digests = 1};
	adapter_absent_note_put(s, a->entry.key, field, &note);
	return note.cause != ABSENT_NONE;
}
