/* A pass over a table's notes of absent fields. It deletes obsolete notes,
 * counts the others for `status`, and has records read again whose field may
 * have returned or may now be cleared. */
#include <inttypes.h>

#include "base/endian.h"
#include "connectors/common/adapter/absent.h"

enum {
	AUDIT_STEPS = 500, /* notes in one turn */
	AUDIT_SOON_US = 1000 * 1000,
	AUDIT_AGAIN_US = 60 * 1000 * 1000,
	/* The pause after a pass is so many times as long as the pass. */
	AUDIT_SHARE = 20,
	/*
	 * If this many consecutive records omit a field, it is reported as
	 * having disappeared from the table.
	 */
	VANISHED_MIN = 20
};

/* Returns the note's field, or 0 if the table no longer has it. */
static size_t field_of_note(const struct resource *s, struct bytes name)
{
	for (size_t i = 1; i < s->table->n_fields; i++)
		if (state_key_table(s->table->fields[i].name) ==
		    get_u32(name.data))
			return i;
	return 0;
}

/*
 * Captures a released change that sets the field to NULL. The table has no
 * `get`, so the change is built without reading the record again.
 */
static void capture_clearing(struct adapter *c, struct resource *s,
			     struct id_map_entry *entry, size_t field)
{
	const size_t n = s->table->n_fields;
	const struct service_field *f = &s->table->fields[field];
	const struct service_record r = {
		.state = RECORD_WHOLE,
		.id = entry->id,
		.values = arena_zero(&c->turn, n, sizeof *r.values)};
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	uint64_t *digests = arena_copy(&c->turn, entry->digests,
				       entry->n_digests * sizeof *digests);

	for (size_t i = 1; i < n; i++) {
		r.values[i].state = VALUE_NULL;
		if (i != field)
			known[i] = adapter_absent_marker(&s->table->fields[i],
							 &c->turn);
	}
	adapter_emit_change(c, s,
			    &(struct emission){.key = entry->key,
					       .record = &r,
					       .known = known});
	for (size_t i = 0; i < entry->n_digests; i++)
		if (digests[i] == adapter_absent_marker(f, &c->turn))
			digests[i] = adapter_field_digest(f, &r.values[field],
							  &c->turn);
	entry->digests = digests;
	id_map_put(&s->entries, entry);
}

static void audit_held(struct adapter *c, struct resource *s,
		       struct id_map_entry *entry, size_t field,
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
	adapter_absent_note_put(s, entry->key, field, note);
	if (s->table->can_get)
		adapter_due_add(c, s, entry->id);
	else
		capture_clearing(c, s, entry, field);
}

static void audit_note(struct adapter *c, struct resource *s,
		       struct bytes value)
{
	const struct bytes name = state_key_rest(&s->audit.at);
	const struct bytes key = {name.data + 4, name.len - 4};
	const size_t field = field_of_note(s, name);
	struct absent_note note = adapter_absent_note_read(value, &c->turn);
	struct field_watch *w = &s->watches[field];
	struct id_map_entry entry;

	if (!field || !id_map_get(&s->entries, key, &entry) ||
	    !adapter_absent_find(&s->entries, &entry, field)) {
		state_view_delete(&c->view, &s->audit.at);
		return;
	}
	if (!w->is_captured ||
	    (note.cause != ABSENT_HELD && note.cause != ABSENT_OMITTED))
		return;
	const bool is_sample = s->audit.is_periodic && !w->counting.n_held &&
			       !w->counting.n_omitted;

	if (is_sample || w->is_reread ||
	    (note.cause == ABSENT_OMITTED && adapter_absent_means_empty(s)))
		adapter_due_add(c, s, entry.id);
	if (note.cause == ABSENT_HELD)
		audit_held(c, s, &entry, field, &note);
	else
		w->counting.n_omitted++;
}

static void report_absent(struct resource *s, size_t field)
{
	const struct field_watch *w = &s->watches[field];
	const char *table = s->table->name,
		   *name = s->table->fields[field].name;
	const uint64_t n = w->counted.n_held + w->counted.n_omitted;
	const bool has_vanished = w->counted.n_omitted >= s->n_records ||
				  w->n_omitted_in_a_row >= s->n_records ||
				  (!adapter_absent_means_empty(s) &&
				   w->n_omitted_in_a_row >= VANISHED_MIN);
	const bool is_unstated = s->table->omits == SERVICE_OMITS_UNSTATED;
	struct call_problem *t = &s->problems[CALL_PROBLEM_ABSENT];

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
		has_vanished
			? "has disappeared from the API's records (a schema change, or a lost permission)"
			: what,
		n, s->n_records);
	if (w->counted.n_held)
		t->hint =
			"restore the values in the API; "
			"to release the held clearings, "
			"raise the table's max_clears to at least their number and run synodctl config apply";
	else if (is_unstated)
		t->hint = "if the API omits empty fields, set `omits_empty: "
			  "true` on the connection to clear the values; "
			  "otherwise restore the field, or set `omits_empty: "
			  "false`";
	else
		t->hint =
			"restore the field or the permission in the API, or remove the field from the sync";
}

static bool begin_audit(struct adapter *c, struct resource *s)
{
	struct absent_audit *a = &s->audit;

	if (!s->marks_absent ||
	    !adapter_is_due(c, a->due_us + (a->is_stale ? 0 : AUDIT_AGAIN_US)))
		return false;
	a->at = state_key(PREFIX_ABSENT, s->entries.number, (struct bytes){0});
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

static void end_audit(struct adapter *c, struct resource *s)
{
	s->audit.at.len = 0;
	s->audit.due_us =
		adapter_now(c) + AUDIT_SOON_US + AUDIT_SHARE * s->audit.took_us;
	s->problems[CALL_PROBLEM_ABSENT].err.code = 0;
	for (size_t i = 1; i < s->table->n_fields; i++) {
		struct field_watch *w = &s->watches[i];

		if (w->counted.n_held && !w->counting.n_held)
			w->incoming = (struct clear_count){0};
		w->counted = w->counting;
		report_absent(s, i);
	}
}

bool adapter_absent_turn(struct adapter *c)
{
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++) {
		const int64_t begun_us = adapter_now(c);
		struct bytes value;

		if (!s->audit.at.len && !begin_audit(c, s))
			continue;
		for (int i = 0;
		     i < AUDIT_STEPS && s->audit.at.len && adapter_has_room(c);
		     i++)
			if (state_view_next(&c->view, &s->audit.at,
					    STATE_KEY_HEAD, &c->turn, &value))
				audit_note(c, s, value);
			else
				end_audit(c, s);
		s->audit.took_us += adapter_now(c) - begun_us;
		return true;
	}
	return false;
}
