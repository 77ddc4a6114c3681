/* Determines the effect of a write by reading the record back. For each field:
 *
 *   as it was sent             The ID map gets its digest.
 *   trimmed, rounded or cut    Likewise; the other sides keep the original.
 *   unchanged and create-only  Likewise; the other sides keep their edit.
 *   as it was before           The write was ignored: a dead letter, unless
 *                              that is the API's own form of the sent value.
 *   anything else              It is captured as a change, after the echo. */
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/inner.h"
#include "connectors/common/adapter/original.h"

/* The time of a response has whole seconds, and may come from another clock. */
enum { CLOCK_MARGIN_US = 2 * 1000 * 1000 };
/* A dead letter's message shows a value of at most this many bytes. */
enum { SHOWN_MAX = 100 };

struct readback {
	struct adapter_attempt *attempt;
	const struct service_record *record;
	/* Nobody can have changed the record since our write. */
	bool is_certain;
	uint64_t *digests;  /* one per field; 0: a change to capture */
	bool *is_pending;   /* one per field: an update has yet to set it */
	size_t not_taken;   /* a field that the API did not store, or 0 */
	bool is_unfinished; /* an update may do what the create did not */
	bool needs_transition;
	bool overrides_row; /* A read-only field replaces a value of the row. */
};

static const struct value *sent_value(const struct adapter_attempt *a,
				      size_t field)
{
	const struct value *sent = a->write->values;

	return sent && value_is_told(&sent[field]) ? &sent[field] : NULL;
}

/* Does the response show that the record is unchanged since our write? */
static bool is_proven(const struct readback *b)
{
	const struct service_record *answer = &b->attempt->write->record;

	return b->is_certain &&
	       (b->record == answer ||
		(answer->version.len && b->record->version.len));
}

static void learn_defaults(struct adapter *c, const struct readback *b)
{
	const struct mutation *o = b->attempt->mutation;
	const struct service_table *t = o->resource->table;

	/* The response to a repeated create may show an edited record. */
	if (!b->is_certain || o->n_lost)
		return;
	for (size_t i = 1; i < t->n_fields; i++) {
		const struct value *there = &b->record->values[i];
		const bool is_replaced =
			b->is_pending[i] ||
			(o->is_unmatched && o->is_unmatched[i]);

		if (t->fields[i].is_transition || (is_replaced && is_proven(b)))
			adapter_default_add(c, o->resource, i,
					    adapter_field_digest(&t->fields[i],
								 there,
								 &c->turn));
	}
}

static void report_normalized(struct adapter *c, const struct readback *b,
			      size_t field, const char *what)
{
	const struct mutation *o = b->attempt->mutation;

	adapter_event(c, "value_bent", o->resource, o->key,
		      "the API %s field %s of record %.*s", what,
		      o->resource->table->fields[field].name,
		      (int)b->record->id.len, (const char *)b->record->id.data);
}

/* Classifies a field whose value does not resemble the one that was sent. */
static void judge_other(struct adapter *c, struct readback *b, size_t field,
			bool is_as_before)
{
	const struct mutation *o = b->attempt->mutation;
	const struct service_table *t = o->resource->table;
	/* Only a table that is captured can give that form to the other sides.
	 */
	const bool is_restated =
		o->table && o->table->is_two_way &&
		adapter_field_is_restated(&o->values[field],
					  &b->record->values[field], &c->turn);

	if (o->action == SERVICE_CREATE && t->can_update &&
	    t->fields[field].writes == SERVICE_ALWAYS &&
	    (b->is_certain ||
	     adapter_default_check(c, o->resource, field, b->digests[field]) ==
		     ADAPTER_DEFAULT_YES)) {
		b->is_unfinished = b->is_pending[field] = true;
	} else if ((o->action == SERVICE_CREATE ? b->is_certain
						: is_as_before) &&
		   !is_restated) {
		b->not_taken = field;
	} else {
		b->digests[field] = 0;
		if (b->is_certain || is_restated)
			report_normalized(c, b, field,
					  "substituted its own value for");
	}
}

/* Is the record's value of a transition field not a user's edit? */
static bool awaits_transition(struct adapter *c, const struct readback *b,
			      size_t field, uint64_t known)
{
	const struct mutation *o = b->attempt->mutation;

	if (o->action != SERVICE_CREATE)
		return known != 0;
	return (b->is_certain && !o->n_lost) ||
	       adapter_default_check(c, o->resource, field,
				     b->digests[field]) != ADAPTER_DEFAULT_NO;
}

/*
 * Classifies a field that differs from the row, but that this write did not
 * send.
 */
static void judge_unsent(struct adapter *c, struct readback *b, size_t field,
			 uint64_t known)
{
	const struct mutation *o = b->attempt->mutation;
	const enum service_writes writes =
		o->resource->table->fields[field].writes;

	if (o->resource->table->fields[field].is_transition &&
	    mutation_writes(o, field) &&
	    awaits_transition(c, b, field, known)) {
		b->needs_transition = b->is_pending[field] = true;
		b->digests[field] |= known & DIGEST_NORMALIZED;
		b->is_unfinished |= o->action == SERVICE_CREATE;
		return;
	}
	if (adapter_edits_are_kept(o->resource, field)) {
		b->digests[field] =
			adapter_field_digest(&o->resource->table->fields[field],
					     &o->values[field], &c->turn);
		return;
	}
	if (o->is_unchanged && o->is_unchanged[field]) {
		b->digests[field] = known;
		return;
	}
	/* The API is not the authority of a create-only field, so its old value
	 * must not replace an edit. */
	if (writes == SERVICE_AT_CREATE && known) {
		b->digests[field] |= DIGEST_NORMALIZED;
		if (!(known & DIGEST_NORMALIZED))
			report_normalized(c, b, field,
					  "cannot update create-only");
		return;
	}
	b->digests[field] = 0;
	if (writes == SERVICE_NEVER && o->table && o->table->is_two_way &&
	    !adapter_field_is_empty(&o->values[field])) {
		report_normalized(
			c, b, field,
			"overrides the other sides' value of read-only");
		b->overrides_row |= !adapter_absent_is_unknown(
			o->resource, b->record, field);
	}
}

static void judge_field(struct adapter *c, struct readback *b, size_t field)
{
	const struct adapter_attempt *a = b->attempt;
	const struct mutation *o = a->mutation;
	const struct value *there = &b->record->values[field];
	const struct value *wanted = &o->values[field];
	const uint64_t known =
		id_map_knows(&o->resource->entries, &a->entry, field, there);
	const struct service_field *f = &o->resource->table->fields[field];
	enum adapter_likeness likeness =
		value_is_told(wanted)
			? adapter_field_compare(f, wanted, there, &c->turn)
			: ADAPTER_OTHER;

	/* The other sides have the file, so later changes can omit it. */
	if (likeness == ADAPTER_SAME && f->is_file)
		b->digests[field] |= DIGEST_NORMALIZED;
	if (likeness == ADAPTER_SAME)
		return;
	if (f->describes_file && value_is_told(wanted) &&
	    wanted->state == VALUE_SET && o->action == SERVICE_CREATE)
		likeness = ADAPTER_TRIMMED;
	if (o->is_unmatched && o->is_unmatched[field]) {
		b->digests[field] |= DIGEST_NORMALIZED;
		if (!(known & DIGEST_NORMALIZED))
			report_normalized(c, b, field,
					  "has no record for the value of");
		return;
	}
	/* What the API has instead must never reach the other sides. */
	if ((o->is_withheld && o->is_withheld[field]) ||
	    ((f->is_private || f->is_byline) && value_is_told(wanted))) {
		b->digests[field] |= DIGEST_NORMALIZED;
		if (f->is_private && sent_value(a, field) && wanted->boolean)
			b->not_taken = field;
		else if (f->is_private && !(known & DIGEST_NORMALIZED))
			report_normalized(c, b, field,
					  "keeps its own value of");
		return;
	}
	if (likeness == ADAPTER_TRIMMED ||
	    (likeness == ADAPTER_ROUNDED &&
	     (sent_value(a, field) ||
	      (o->has_only_transition && (known & DIGEST_NORMALIZED))))) {
		b->digests[field] |= DIGEST_NORMALIZED;
		if (likeness == ADAPTER_ROUNDED && !(known & DIGEST_NORMALIZED))
			report_normalized(c, b, field, "rounded or truncated");
	} else if (sent_value(a, field)) {
		judge_other(c, b, field, known != 0);
	} else if (value_is_told(wanted)) {
		judge_unsent(c, b, field, known);
	} else if (o->action != SERVICE_CREATE) {
		b->digests[field] = known;
	}
}

static void judge_fields(struct adapter *c, struct readback *b)
{
	const struct mutation *o = b->attempt->mutation;
	const struct resource *s = o->resource;

	for (size_t i = 1; i < s->table->n_fields; i++) {
		const bool is_absent =
			adapter_absent_read_back(b->attempt, b->record, i);

		if (!is_absent)
			judge_field(c, b, i);
		/* Making a record private is tried every time. */
		if (!is_absent && sent_value(b->attempt, i) &&
		    !s->table->fields[i].is_private)
			adapter_ignored_note(c, o, i, b->not_taken == i);
		if (is_absent || (b->not_taken == i && s->marks_absent &&
				  record_gap(b->record, i)))
			b->digests[i] = adapter_absent_marker(
				&s->table->fields[i], &c->turn);
	}
}

/* The record may result from the lost create of another mutation. This one
 * therefore continues as an update, whose read takes any value that neither has
 * sent for a user's change, and emits it before the echo. */
static void judge_inherited(struct adapter *c, struct readback *b)
{
	struct mutation *o = b->attempt->mutation;
	const struct service_table *t = o->resource->table;

	for (size_t i = 1; i < t->n_fields; i++) {
		const struct value *there = &b->record->values[i];
		const uint64_t loose_digest = adapter_field_loose_digest(
			&t->fields[i], there, &c->turn);
		bool is_ours =
			!value_is_told(&o->values[i]) ||
			adapter_field_is_empty(there) ||
			adapter_field_compare(&t->fields[i], &o->values[i],
					      there, &c->turn) != ADAPTER_OTHER;

		for (size_t k = 0; k < o->n_inherited; k++)
			is_ours |= o->inherited[k] == loose_digest;
		if (t->fields[i].is_transition && awaits_transition(c, b, i, 0))
			b->digests[i] |= DIGEST_NORMALIZED;
		else if (!is_ours)
			b->digests[i] = 0;
	}
	o->must_look = true;
	o->state = MUTATION_WAITS;
}

/*
 * Continues an incomplete create as an update. That update does not touch the
 * values that the API set by itself.
 */
static void continue_as_update(struct adapter *c, struct readback *b)
{
	struct mutation *o = b->attempt->mutation;
	const size_t n = o->resource->table->n_fields;
	const uint64_t *all = unmapped_digests(c, o->resource, b->record);

	o->is_theirs =
		arena_zero(&c->round.job->arena, n, sizeof *o->is_theirs);
	for (size_t i = 1; i < n; i++) {
		o->is_theirs[i] = b->digests[i] == 0;
		if (o->is_theirs[i])
			b->digests[i] = all[i];
		if (b->is_pending[i])
			b->digests[i] |= DIGEST_NORMALIZED;
	}
	if (mutation_can_resume(c, o)) {
		b->attempt->entry.written = o->place;
		b->attempt->entry.is_unfinished = true;
	}
	o->is_authority = true; /* The mutation created this record. */
	o->state = MUTATION_WAITS;
}

bool adapter_readback_resume(struct adapter *c, struct mutation *o,
			     const struct service_record *there)
{
	const struct resource *s = o->resource;
	const size_t n = s->table->n_fields;
	struct id_map_entry entry;

	if (there->state != RECORD_WHOLE ||
	    !id_map_get(&s->entries, o->key, &entry) || !entry.is_unfinished ||
	    !mutation_wrote(o, &entry))
		return false;
	const bool is_two_way = o->table->is_two_way;
	bool *is_theirs =
		arena_zero(&c->round.job->arena, n, sizeof *is_theirs);

	for (size_t i = 1; i < n; i++) {
		const struct value *v = &o->values[i];
		const uint64_t known =
			id_map_knows(&s->entries, &entry, i, &there->values[i]);
		const bool is_wanted =
			mutation_writes(o, i) && !adapter_field_is_empty(v);

		/* A user's value in place of the row's is a conflict. As
		 * elsewhere, a change takes precedence over a loaded row. */
		if (!known && is_wanted && is_two_way && o->op != CHANGE_READ)
			return false;
		is_theirs[i] = !(known & DIGEST_NORMALIZED) &&
			       (is_two_way || !is_wanted);
	}
	o->is_theirs = is_theirs;
	o->is_authority = true;
	if (!is_two_way || adapter_observe_is_known(s, &entry, there))
		return false;
	adapter_children_note(c, s, o->key, there, PARENT_CHANGED);
	return true;
}

static const struct service_record *keep_record(struct adapter_job *job,
						const struct service_record *r,
						size_t n_fields)
{
	struct service_record *copy = arena_copy(&job->arena, r, sizeof *r);

	copy->id = adapter_job_keep(job, r->id);
	copy->values = adapter_job_keep_values(job, r->values, n_fields);
	copy->version = adapter_job_keep(job, r->version);
	copy->raw = (struct bytes){0};
	copy->file_link = adapter_job_keep(job, r->file_link);
	copy->ids = NULL;
	if (r->gaps)
		copy->gaps = arena_copy(&job->arena, r->gaps, n_fields);
	return copy;
}

/* The API's history shows that a user changed a field between our read and our
 * write. That version is emitted now, before our echo, so that the ledger sees
 * a conflict. The row counts as omitted, so that the winner is written. */
static bool emit_overwritten(struct adapter *c, struct readback *b)
{
	struct adapter_attempt *a = b->attempt;
	struct resource *s = a->mutation->resource;
	const size_t n = s->table->n_fields;
	struct value *before = arena_zero(&c->turn, n, sizeof *before);
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	struct service_record lost = *b->record;
	struct err e = {0};
	bool is_lost = false;
	int rc = 0;

	while (rc == 0) {
		const struct service_call call = adapter_call(c, s);

		rc = translator_history(&c->translator, &call, a->entry.id,
					before, &e);
	}
	if (!adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc, &e))
		return false;
	for (size_t i = 1; i < n; i++) {
		const struct value *sent = sent_value(a, i);

		if (!sent || !value_is_told(&before[i]) ||
		    adapter_field_compare(&s->table->fields[i], sent,
					  &before[i],
					  &c->turn) != ADAPTER_OTHER) {
			known[i] = DIGEST_NORMALIZED;
			before[i] = (struct value){.state = VALUE_UNCHANGED};
			continue;
		}
		known[i] = id_map_knows(&s->entries, &a->entry, i, &before[i]);
		is_lost |= !known[i];
	}
	lost.values = before;
	if (is_lost)
		adapter_emit_change(c, s,
				    &(struct emission){.key = a->entry.key,
						       .record = &lost,
						       .known = known,
						       .is_part = true});
	return is_lost;
}

/* The response to a create had neither the record nor its version. A value that
 * differs from the sent one is then either the API's default or somebody's
 * edit. It is captured as the older version of a conflict, so that the journal
 * has it before it is overwritten. With its real time it would win, and every
 * default would replace the inserted value on all sides. Nothing tells the two
 * apart: the API's own rules also advance the record's time, and such an API
 * never proves what its defaults are (learn_defaults). */
static bool emit_possible_edit(struct adapter *c, const struct readback *b)
{
	const struct adapter_attempt *a = b->attempt;
	const struct resource *s = a->mutation->resource;
	const size_t n = s->table->n_fields;
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	struct service_record found = *b->record;
	bool has_any = false;

	if (b->record == &a->write->record ||
	    (a->write->record.version.len && b->record->version.len))
		return false;
	for (size_t i = 1; i < n; i++) {
		const struct value *sent = sent_value(a, i);

		known[i] = !sent || adapter_field_is_empty(&found.values[i]) ||
			   (b->digests[i] & DIGEST_NORMALIZED) ||
			   adapter_field_compare(&s->table->fields[i], sent,
						 &found.values[i],
						 &c->turn) != ADAPTER_OTHER;
		has_any |= !known[i];
	}
	found.changed_us = 1;
	if (has_any)
		adapter_emit_change(c, s,
				    &(struct emission){.key = a->entry.key,
						       .record = &found,
						       .known = known,
						       .is_rival = true});
	return has_any;
}

/* -- the record ------------------------------------------------------------ */
static void take_key(struct adapter *c, struct readback *b)
{
	struct adapter_attempt *a = b->attempt;
	struct resource *s = a->mutation->resource;

	unmapped_check_key(c, s, &a->entry, b->record);
	if (!a->entry.lacks_key || !sent_value(a, 0) ||
	    a->write->op == SERVICE_CREATE)
		return;
	adapter_event(
		c, "key_not_taken", s, a->entry.key,
		"the API ignored field %s of record %.*s, so only the ID map has its key; "
		"check that the field exists",
		s->table->fields[0].name, (int)a->entry.id.len,
		(const char *)a->entry.id.data);
	a->entry.lacks_key = false;
	a->entry.is_keyless = true;
}

/* For a field that keeps edits, the entry also needs the source's value if the
 * API stored another one. It would otherwise count as a change of the source.
 */
static void remember_sent(struct adapter *c, struct adapter_attempt *a)
{
	const struct resource *s = a->mutation->resource;
	struct id_map_entry *entry = &a->entry;

	for (size_t i = 1; i < s->table->n_fields; i++) {
		const struct value *v = &a->mutation->values[i];

		if (!adapter_edits_are_kept(s, i) || !sent_value(a, i) ||
		    id_map_knows(&s->entries, entry, i, v))
			continue;
		uint64_t *digests =
			arena_widen(&c->turn, entry->digests, entry->n_digests,
				    1, sizeof *digests);

		digests[entry->n_digests++] =
			adapter_field_digest(&s->table->fields[i], v, &c->turn);
		entry->digests = digests;
	}
}

/*
 * Rejects a write that the API ignored. The message shows the stored value only
 * if all of it fits.
 */
static void reject_not_stored(struct adapter *c, const struct readback *b)
{
	struct mutation *o = b->attempt->mutation;
	const struct value *v = &b->record->values[b->not_taken];
	char text[2 * SHOWN_MAX];
	const char *shown = v->state == VALUE_UNREAD
				    ? NULL
				    : value_print(v, text, sizeof text);

	mutation_reject(
		c->round.job, o,
		"the API reported success but did not store the value of field %s; "
		"it has %s; correct it, or discard this dead letter",
		o->resource->table->fields[b->not_taken].name,
		shown && strlen(shown) <= SHOWN_MAX ? shown : "another value");
}

/* The ledger merges a new row with its record as at a link, so that the journal
 * has the values which read-only fields replace. */
static void report_overridden(struct adapter *c, struct readback *b)
{
	struct mutation *o = b->attempt->mutation;
	const struct service_table *t = o->resource->table;
	const size_t n = o->table->n_columns;
	struct value *row = arena_copy(&c->turn, o->row, n * sizeof *row);

	if (!o->table->keeps_filled || o->is_repair ||
	    o->state != MUTATION_PLANNED ||
	    !(o->op == CHANGE_READ || o->is_insert || o->is_linking ||
	      o->was_created))
		return;
	for (size_t i = 0; i < n; i++) {
		const size_t at = adapter_field_find(t, o->table->columns[i]);

		if (at == t->n_fields)
			row[i] = (struct value){.state = VALUE_NULL};
		else if (at && !b->digests[at])
			row[i] = adapter_field_convert(&b->record->values[at],
						       o->table->types[i],
						       &c->turn);
		if (!value_is_told(&row[i]))
			return;
	}
	for (size_t i = 1; i < t->n_fields; i++)
		if (!b->digests[i])
			b->digests[i] = adapter_field_digest(
				&t->fields[i], &b->record->values[i], &c->turn);
	mutation_reject(c->round.job, o,
			"a read-only field of the record has another value");
	o->is_linking = true;
	o->existing = adapter_job_keep_values(c->round.job, row, n);
}

static void conclude_mutation(struct adapter *c, struct readback *b)
{
	struct adapter_attempt *a = b->attempt;
	struct mutation *o = a->mutation;
	struct resource *s = o->resource;

	if (b->is_unfinished && !b->not_taken) {
		continue_as_update(c, b);
	} else if (b->needs_transition && !b->not_taken) {
		o->has_only_transition = o->must_look = true;
		o->state = MUTATION_WAITS;
	} else if (o->is_withheld) {
		o->must_look = o->is_written_unlinked = true;
		o->state = MUTATION_WAITS;
	}
	if (b->overrides_row && !b->not_taken)
		report_overridden(c, b);
	/*
	 * The API may create children along with a record. A new record whose
	 * signature is not yet reliable (is_ripe) is read again anyway.
	 */
	if (a->write->outcome == SERVICE_DONE &&
	    (a->write->op == SERVICE_UPDATE || b->record->is_ripe))
		adapter_children_note(c, s, a->entry.key, b->record,
				      PARENT_CHANGED);
	id_map_renew(&s->entries, &a->entry, b->record, b->digests);
	remember_sent(c, a);
	take_key(c, b);
	adapter_original_keep(c, o, &a->entry);
	if (record_has_unknown(b->record) && s->sources) {
		adapter_due_add(c, s, a->entry.id);
	} else if (!id_map_is_whole(&s->entries, &a->entry) && s->sources) {
		adapter_due_add(c, s, a->entry.id);
		o->news = keep_record(c->round.job, b->record,
				      s->table->n_fields);
	}
	if (b->not_taken)
		reject_not_stored(c, b);
	if (o->state == MUTATION_PLANNED)
		mutation_done(o, &a->entry);
	else
		id_map_put(&s->entries, &a->entry);
}

/*
 * Finishes an attempt without a record to compare: a conditional write had
 * nothing to send, or the record cannot be read.
 */
static void take_unseen(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	struct resource *s = o->resource;

	if (!s->table->can_get) {
		const struct service_record wanted = {
			.values = o->values,
			.version = a->write->record.version};

		id_map_renew(&s->entries, &a->entry, &wanted,
			     unmapped_digests(c, s, &wanted));
		mutation_done(o, &a->entry);
		return;
	}
	/*
	 * The row may differ in fields that cannot be written. Plan it again
	 * with a read, so that the other sides get the record's values.
	 */
	o->must_look = true;
	o->state = MUTATION_WAITS;
}

/*
 * Can the record be assumed unchanged since our write? Without versions, only a
 * first create qualifies, because the response to a repeated one may refer to a
 * record that has been edited since.
 */
static bool is_certain(const struct adapter_attempt *a,
		       const struct service_record *record)
{
	const struct service_record *answer = &a->write->record;

	if (record == answer)
		return true;
	if (answer->changed_us &&
	    record->changed_us > answer->changed_us + CLOCK_MARGIN_US)
		return false;
	return answer->version.len && record->version.len
		       ? bytes_compare(answer->version, record->version) == 0
		       : a->write->op == SERVICE_CREATE && !a->mutation->n_lost;
}

void adapter_readback(struct adapter *c, struct adapter_attempt *a,
		      const struct service_record *record)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;

	if (!record) {
		take_unseen(c, a);
		return;
	}
	struct readback b = {
		.attempt = a,
		.record = record,
		.is_certain = is_certain(a, record),
		.is_pending = arena_zero(&c->turn, t->n_fields, sizeof(bool)),
		.digests = unmapped_digests(c, o->resource, record)};

	if (o->inherited && o->action == SERVICE_CREATE)
		judge_inherited(c, &b);
	else
		judge_fields(c, &b);
	if (o->action == SERVICE_CREATE)
		learn_defaults(c, &b);
	if (t->has_history && !t->is_guarded && o->table &&
	    o->table->is_two_way && a->write->outcome == SERVICE_DONE &&
	    a->write->op == SERVICE_UPDATE && emit_overwritten(c, &b))
		adapter_echo_omit(c, o);
	if (b.is_unfinished && !b.not_taken && o->table->is_two_way &&
	    emit_possible_edit(c, &b))
		adapter_echo_omit(c, o);
	conclude_mutation(c, &b);
}
