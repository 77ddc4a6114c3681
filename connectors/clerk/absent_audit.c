/* A pass over a table's notes of absent fields. It deletes obsolete notes,
 * counts the others for `status`, and has records read again whose field may
 * have returned or may now be cleared. */
#include <inttypes.h>

#include "base/endian.h"
#include "connectors/clerk/absent.h"

enum {
	AUDIT_STEPS = 500, /* notes in one turn */
	AUDIT_SOON_US = 1000 * 1000,
	AUDIT_AGAIN_US = 60 * 1000 * 1000,
	/* The pause after a pass is so many times as long as the pass. */
	AUDIT_SHARE = 20,
	/* So many records in a row stand for all of them. */
	VANISHED_MIN = 20
};

/* 0: the table no longer has the field. */
static size_t field_of_note(const struct shelf *s, struct bytes name)
{
	for (size_t i = 1; i < s->table->n_fields; i++)
		if (clerk_name_table(s->table->fields[i].name) ==
		    get_u32(name.data))
			return i;
	return 0;
}

/* A record that only webhooks deliver cannot be read again. */
static void capture_clearing(struct clerk *c, struct shelf *s,
			     struct clerk_entry *entry, size_t field)
{
	const size_t n = s->table->n_fields;
	const struct service_field *f = &s->table->fields[field];
	const struct record r = {
		.state = RECORD_WHOLE,
		.id = entry->id,
		.values = arena_zero(&c->turn, n, sizeof *r.values)};
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	uint64_t *digests = arena_copy(&c->turn, entry->digests,
				       entry->n_digests * sizeof *digests);

	for (size_t i = 1; i < n; i++) {
		r.values[i].state = VALUE_NULL;
		if (i != field)
			known[i] = clerk_absent_marker(&s->table->fields[i],
						       &c->turn);
	}
	clerk_tell_change(c, s,
			  &(struct telling){.key = entry->key,
					    .record = &r,
					    .known = known});
	for (size_t i = 0; i < entry->n_digests; i++)
		if (digests[i] == clerk_absent_marker(f, &c->turn))
			digests[i] = clerk_field_digest(f, &r.values[field],
							&c->turn);
	entry->digests = digests;
	clerk_register_put(&s->entries, entry);
}

static void audit_held(struct clerk *c, struct shelf *s,
		       struct clerk_entry *entry, size_t field,
		       struct absent_note *note)
{
	struct field_watch *w = &s->watches[field];
	const int64_t max = s->table->max_clears;

	w->counting.n_held++;
	if (max <= note->max_clears || (uint64_t)max < w->counted.n_held)
		return;
	/* The first pass only counts. */
	s->audit.is_stale = true;
	if (!w->counted.n_held)
		return;
	note->cause = ABSENT_RELEASED;
	clerk_absent_note_put(s, entry->key, field, note);
	if (s->table->can_get)
		clerk_due_add(c, s, entry->id);
	else
		capture_clearing(c, s, entry, field);
}

static void audit_note(struct clerk *c, struct shelf *s, struct bytes value)
{
	const struct bytes name = clerk_name_rest(&s->audit.at);
	const struct bytes key = {name.data + 4, name.len - 4};
	const size_t field = field_of_note(s, name);
	struct absent_note note = clerk_absent_note_read(value, &c->turn);
	struct field_watch *w = &s->watches[field];
	struct clerk_entry entry;

	if (!field || !clerk_register_get(&s->entries, key, &entry) ||
	    !clerk_absent_find(&s->entries, &entry, field)) {
		clerk_book_delete(&c->book, &s->audit.at);
		return;
	}
	if (!w->is_captured ||
	    (note.cause != ABSENT_HELD && note.cause != ABSENT_OMITTED))
		return;
	const bool is_sample = s->audit.is_periodic && !w->counting.n_held &&
			       !w->counting.n_omitted;

	if (is_sample || w->is_reread ||
	    (note.cause == ABSENT_OMITTED && clerk_absent_means_empty(s)))
		clerk_due_add(c, s, entry.id);
	if (note.cause == ABSENT_HELD)
		audit_held(c, s, &entry, field, &note);
	else
		w->counting.n_omitted++;
}

static void report_absent(struct shelf *s, size_t field)
{
	const struct field_watch *w = &s->watches[field];
	const char *table = s->table->name,
		   *name = s->table->fields[field].name;
	const uint64_t n = w->counted.n_held + w->counted.n_omitted;
	const bool has_vanished = w->counted.n_omitted >= s->n_records ||
				  w->n_omitted_in_a_row >= s->n_records ||
				  (!clerk_absent_means_empty(s) &&
				   w->n_omitted_in_a_row >= VANISHED_MIN);
	const bool is_unstated = s->table->omits == SERVICE_OMITS_UNSTATED;
	struct trouble *t = &s->troubles[TROUBLE_ABSENT];

	if (n == 0 || (!w->counted.n_held &&
		       (t->err.code || !(has_vanished || is_unstated))))
		return;
	const char *what = w->counted.n_held
				   ? "was cleared in too many records"
				   : "is missing from records that had it";

	err_set_about(
		&t->err, ERR_CHANGED, table, name,
		"table %s: field %s %s; %" PRIu64 " of %" PRIu64
		" rows keep their value, and all other changes are replicated",
		table, name,
		has_vanished ? "has disappeared from the API's records (a "
			       "schema change, or a lost permission)"
			     : what,
		n, s->n_records);
	if (w->counted.n_held)
		t->hint = "restore the values in the API; to release the held "
			  "clearings, raise the table's max_clears to at least "
			  "their number and run synodctl config apply";
	else if (is_unstated)
		t->hint = "if the API omits empty fields, set `omits_empty: "
			  "true` on the connection to clear the values; "
			  "otherwise restore the field, or set `omits_empty: "
			  "false`";
	else
		t->hint = "restore the field or the permission in the API, or "
			  "remove the field from the sync";
}

static bool begin_audit(struct clerk *c, struct shelf *s)
{
	struct absent_audit *a = &s->audit;

	if (!s->marks_absent ||
	    !clerk_is_due(c, a->due_us + (a->is_stale ? 0 : AUDIT_AGAIN_US)))
		return false;
	a->at = clerk_name(CLERK_ABSENT, s->entries.number, (struct bytes){0});
	a->is_periodic = !a->is_stale;
	a->is_stale = false;
	a->took_us = 0;
	for (size_t i = 1; i < s->table->n_fields; i++) {
		struct field_watch *w = &s->watches[i];

		w->counting = (struct absent_counts){0};
		w->is_reread = w->has_returned;
		w->has_returned = false;
	}
	return true;
}

static void end_audit(struct clerk *c, struct shelf *s)
{
	s->audit.at.len = 0;
	s->audit.due_us =
		clerk_now(c) + AUDIT_SOON_US + AUDIT_SHARE * s->audit.took_us;
	s->troubles[TROUBLE_ABSENT].err.code = 0;
	for (size_t i = 1; i < s->table->n_fields; i++) {
		struct field_watch *w = &s->watches[i];

		if (w->counted.n_held && !w->counting.n_held)
			w->incoming = (struct clear_count){0};
		w->counted = w->counting;
		report_absent(s, i);
	}
}

bool clerk_absent_turn(struct clerk *c)
{
	for (struct shelf *s = c->shelves; s < c->shelves + c->n_shelves; s++) {
		const int64_t begun_us = clerk_now(c);
		struct bytes value;

		if (!s->audit.at.len && !begin_audit(c, s))
			continue;
		for (int i = 0;
		     i < AUDIT_STEPS && s->audit.at.len && clerk_has_room(c);
		     i++)
			if (clerk_book_next(&c->book, &s->audit.at,
					    CLERK_NAME_HEAD, &c->turn, &value))
				audit_note(c, s, value);
			else
				end_audit(c, s);
		s->audit.took_us += clerk_now(c) - begun_us;
		return true;
	}
	return false;
}
