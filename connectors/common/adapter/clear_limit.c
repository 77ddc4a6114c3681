/* The limit on values that are cleared, for each field, direction and hour. */
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/link_state.h"

#define CLEARS_HOUR_US (3600 * INT64_C(1000000))

/*
 * A field counts as vanished only if at least this many values were cleared.
 * Fewer may be its last values by chance.
 */
enum { VANISHED_VALUES_MIN = 3 };

static bool was_empty(const struct resource *s,
		      const struct id_map_entry *entry, size_t field)
{
	const struct value forms[] = {
		{.state = VALUE_NULL},
		{VALUE_SET, VALUE_TEXT, .bytes = bytes_of_text("")},
		{VALUE_SET, VALUE_JSON, .bytes = bytes_of_text("[]")}};

	for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++)
		if (id_map_knows(&s->entries, entry, field, &forms[i]))
			return true;
	return id_map_is_new_field(&s->entries, entry, field);
}

/* A high max_deletes raises the default, but a low one does not lower it. */
static uint64_t clears_allowed(const struct resource *s)
{
	const uint64_t preset = resource_share(s, 0),
		       deletes = resource_allowance(s, 0);

	if (s->table->max_clears >= 0)
		return (uint64_t)s->table->max_clears;
	return deletes > preset ? deletes : preset;
}

static bool would_exceed(struct adapter *c, const struct resource *s,
			 struct clear_count *count, uint64_t n)
{
	if (adapter_now(c) >= count->until_us)
		*count = (struct clear_count){.until_us = adapter_now(c) +
							  CLEARS_HOUR_US};
	return count->n + n > clears_allowed(s);
}

/* -- from the API ---------------------------------------------------------- */
/*
 * Does max_clears apply to this field of the record? Unless it is set
 * explicitly, a sync from an earlier release limits only omitted fields.
 */
static bool is_limited(const struct resource *s, const struct service_record *r,
		       size_t field)
{
	return s->watches[field].is_captured &&
	       held_is_empty(&r->values[field]) &&
	       !s->table->fields[field].may_be_hidden &&
	       !adapter_absent_is_unknown(s, r, field) &&
	       (s->has_new_sync || s->table->max_clears >= 0 ||
		record_gap(r, field));
}

void adapter_clears_preview(struct adapter *c, struct resource *s,
			    const struct service_record *records, size_t n)
{
	const size_t n_fields = s->table->n_fields;
	uint64_t *n_cleared = arena_zero(&c->turn, n_fields, sizeof *n_cleared);
	uint64_t *n_omitted = arena_zero(&c->turn, n_fields, sizeof *n_omitted);

	for (size_t k = 0; s->marks_absent && k < n; k++) {
		const struct service_record *r = &records[k];
		struct id_map_entry entry = {0};

		for (size_t i = 1; r->state == RECORD_WHOLE && i < n_fields;
		     i++) {
			if (!is_limited(s, r, i))
				continue;
			n_omitted[i] += record_gap(r, i) == RECORD_OMITTED;
			n_cleared[i] +=
				(entry.key.len ||
				 id_map_by_id(&s->entries, r->id, &entry)) &&
				!was_empty(s, &entry, i) &&
				!adapter_absent_find(&s->entries, &entry, i);
		}
	}
	for (size_t i = 1; i < n_fields; i++) {
		struct clear_count *count = &s->watches[i].incoming;
		const bool has_vanished = n_omitted[i] == n &&
					  2 * n > s->n_records &&
					  n_cleared[i] >= VANISHED_VALUES_MIN;

		if (n_cleared[i] &&
		    (would_exceed(c, s, count, n_cleared[i]) || has_vanished))
			count->is_exceeded = true;
	}
}

bool adapter_clears_hold(struct adapter *c, const struct observation *seen,
			 const struct id_map_entry *entry, size_t field)
{
	struct resource *s = seen->resource;
	struct clear_count *count = &s->watches[field].incoming;

	if (!is_limited(s, seen->record, field) || was_empty(s, entry, field))
		return false;
	if (would_exceed(c, s, count, 1) || count->is_exceeded)
		return true;
	count->n++;
	return false;
}

/* -- to the API ------------------------------------------------------------ */
/* A row that was empty when it was linked does not clear its record. */
static bool is_empty_since_link(const struct mutation *o, size_t field)
{
	const struct id_map *r = &o->resource->entries;
	const struct link_originals all = link_originals_read(
		r, link_note_get(r, PREFIX_LINK_KEY, o->key));

	for (size_t i = 0; i < all.n; i++)
		if (all.list[i].field == field)
			return all.list[i].is_kept ||
			       all.place.index >= o->place.index;
	return false;
}

static bool is_counted_clear(const struct mutation *o, const struct resource *s,
			     size_t field)
{
	const struct service_field *f = &s->table->fields[field];
	struct id_map_entry entry;

	if (o->resource != s || o->state != MUTATION_WAITS || o->is_approved ||
	    o->is_repair || mutation_is_read(o) || !o->values ||
	    !held_is_empty(&o->values[field]) || f->writes != SERVICE_ALWAYS ||
	    f->is_transition ||
	    !(o->table->keeps_filled || s->table->max_clears >= 0))
		return false;
	return id_map_get(&s->entries, o->key, &entry) &&
	       !mutation_wrote(o, &entry) && !was_empty(s, &entry, field) &&
	       !is_empty_since_link(o, field) &&
	       (!adapter_absent_find(&s->entries, &entry, field) ||
		adapter_absent_is_edited(o, field));
}

void adapter_clears_guard(struct adapter *c, struct adapter_job *job,
			  struct resource *s)
{
	for (size_t field = 1; s->is_written && field < s->table->n_fields;
	     field++) {
		struct clear_count *count = &s->watches[field].outgoing;
		uint64_t n = 0;

		for (size_t i = 0; i < job->n_mutations; i++)
			n += is_counted_clear(&job->mutations[i], s, field);
		if (n == 0 || !would_exceed(c, s, count, n)) {
			count->n += n;
			continue;
		}
		for (size_t i = 0; i < job->n_mutations; i++)
			if (is_counted_clear(&job->mutations[i], s, field))
				mutation_reject(
					job, &job->mutations[i],
					HELD_CLEARS_FORMAT,
					s->table->fields[field].name,
					(unsigned long long)clears_allowed(s));
	}
}
