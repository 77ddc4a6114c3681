/* The limit on values that are cleared, for each field, direction and hour. */
#include "connectors/clerk/absent.h"
#include "connectors/clerk/link_state.h"

#define CLEARS_HOUR_US (3600 * INT64_C(1000000))

/* Fewer values than this may be the last ones of their field by chance. */
enum { VANISHED_VALUES_MIN = 3 };

static bool was_empty(const struct shelf *s, const struct clerk_entry *entry,
		      size_t field)
{
	const struct value forms[] = {
		{.state = VALUE_NULL},
		{VALUE_SET, VALUE_TEXT, .bytes = bytes_of_text("")},
		{VALUE_SET, VALUE_JSON, .bytes = bytes_of_text("[]")}};

	for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++)
		if (clerk_register_knows(&s->entries, entry, field, &forms[i]))
			return true;
	return clerk_register_is_new_field(&s->entries, entry, field);
}

/* A high max_deletes raises the default, but a low one does not lower it. */
static uint64_t clears_allowed(const struct shelf *s)
{
	const uint64_t preset = clerk_shelf_share(s, 0),
		       deletes = clerk_shelf_allowance(s, 0);

	if (s->table->max_clears >= 0)
		return (uint64_t)s->table->max_clears;
	return deletes > preset ? deletes : preset;
}

static bool would_exceed(struct clerk *c, const struct shelf *s,
			 struct clear_count *count, uint64_t n)
{
	if (clerk_now(c) >= count->until_us)
		*count = (struct clear_count){.until_us = clerk_now(c) +
							  CLEARS_HOUR_US};
	return count->n + n > clears_allowed(s);
}

/* -- from the API ---------------------------------------------------------- */
/* By default, a sync of an earlier release limits only omitted fields. */
static bool is_limited(const struct shelf *s, const struct record *r,
		       size_t field)
{
	return s->watches[field].is_captured &&
	       held_is_empty(&r->values[field]) &&
	       !s->table->fields[field].may_be_hidden &&
	       !clerk_absent_is_unknown(s, r, field) &&
	       (s->has_new_sync || s->table->max_clears >= 0 ||
		record_gap(r, field));
}

void clerk_clears_preview(struct clerk *c, struct shelf *s,
			  const struct record *records, size_t n)
{
	const size_t n_fields = s->table->n_fields;
	uint64_t *n_cleared = arena_zero(&c->turn, n_fields, sizeof *n_cleared);
	uint64_t *n_omitted = arena_zero(&c->turn, n_fields, sizeof *n_omitted);

	for (size_t k = 0; s->marks_absent && k < n; k++) {
		const struct record *r = &records[k];
		struct clerk_entry entry = {0};

		for (size_t i = 1; r->state == RECORD_WHOLE && i < n_fields;
		     i++) {
			if (!is_limited(s, r, i))
				continue;
			n_omitted[i] += record_gap(r, i) == RECORD_OMITTED;
			n_cleared[i] +=
				(entry.key.len ||
				 clerk_register_by_id(&s->entries, r->id,
						      &entry)) &&
				!was_empty(s, &entry, i) &&
				!clerk_absent_find(&s->entries, &entry, i);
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

bool clerk_clears_hold(struct clerk *c, const struct sighting *seen,
		       const struct clerk_entry *entry, size_t field)
{
	struct shelf *s = seen->shelf;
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
static bool is_empty_since_link(const struct order *o, size_t field)
{
	const struct clerk_register *r = &o->shelf->entries;
	const struct link_originals all = link_originals_read(
		r, link_note_get(r, CLERK_LINK_KEY, o->key));

	for (size_t i = 0; i < all.n; i++)
		if (all.list[i].field == field)
			return all.list[i].is_kept ||
			       all.place.index >= o->place.index;
	return false;
}

static bool is_counted_clear(const struct order *o, const struct shelf *s,
			     size_t field)
{
	const struct service_field *f = &s->table->fields[field];
	struct clerk_entry entry;

	if (o->shelf != s || o->state != ORDER_WAITS || o->is_approved ||
	    o->is_repair || clerk_order_is_read(o) || !o->values ||
	    !held_is_empty(&o->values[field]) || f->writes != SERVICE_ALWAYS ||
	    f->is_transition ||
	    !(o->table->keeps_filled || s->table->max_clears >= 0))
		return false;
	return clerk_register_get(&s->entries, o->key, &entry) &&
	       !clerk_order_wrote(o, &entry) && !was_empty(s, &entry, field) &&
	       !is_empty_since_link(o, field) &&
	       (!clerk_absent_find(&s->entries, &entry, field) ||
		clerk_absent_is_edited(o, field));
}

void clerk_clears_guard(struct clerk *c, struct job *job, struct shelf *s)
{
	for (size_t field = 1; s->is_written && field < s->table->n_fields;
	     field++) {
		struct clear_count *count = &s->watches[field].outgoing;
		uint64_t n = 0;

		for (size_t i = 0; i < job->n_orders; i++)
			n += is_counted_clear(&job->orders[i], s, field);
		if (n == 0 || !would_exceed(c, s, count, n)) {
			count->n += n;
			continue;
		}
		for (size_t i = 0; i < job->n_orders; i++)
			if (is_counted_clear(&job->orders[i], s, field))
				clerk_order_reject(
					job, &job->orders[i],
					HELD_CLEARS_FORMAT,
					s->table->fields[field].name,
					(unsigned long long)clears_allowed(s));
	}
}
