/* References to records that the ID map lacks.
 *
 * A record that is read may refer to one that no listing has shown yet. That
 * one is read and captured first, so the log has parents before children. In a
 * cycle, one record is captured without the reference and read again later.
 *
 * A row that is written may refer to one that is not in the API yet. It is
 * deferred until after the other rows of its group, and then becomes a dead
 * letter that waits. If the tables form a cycle, its record is created without
 * the reference first, because the other row may be waiting for this one. A
 * one-way sync also updates a record that way, so that a manager who never
 * arrives does not hold up the other fields. */
#include "connectors/common/adapter/dangling.h"
#include "connectors/common/adapter/inner.h"

enum {
	/* An ID that could not be resolved is not requested for this long. */
	DANGLING_US = 60 * 1000 * 1000,
	PARENT_AGAIN_US = 1000 * 1000,
	ITEM_SHOWN = 100
};

/* The order matters: the highest state of its parents applies to a child. */
enum parent_state {
	PARENT_SETTLED, /* It is mapped, or never will be. */
	PARENT_IN_CYCLE,
	PARENT_PENDING
};

/* -- reading --------------------------------------------------------------- */
static bool is_in_progress(const struct observation *seen,
			   const struct resource *parent, struct bytes id)
{
	size_t depth = 0;

	for (; seen; seen = seen->child, depth++)
		if (seen->resource == parent &&
		    bytes_compare(seen->record->id, id) == 0)
			return true;
	return depth > ADAPTER_DEPTH_MAX;
}

static void report_dangling(struct adapter *c, const struct observation *seen,
			    size_t field, struct bytes id)
{
	const struct service_field *f = &seen->resource->table->fields[field];
	struct resource *parent = &c->resources[f->reference->table];
	const struct service_record *r = seen->record;

	if (!f->reference->is_lookup)
		adapter_dangling_note(c, seen, parent, id);
	if (adapter_memo_get(c, MEMO_DANGLING, parent, id) >
	    (uint64_t)adapter_now(c))
		return;
	adapter_memo_put(c, MEMO_DANGLING, parent, id,
			 (uint64_t)(adapter_now(c) + DANGLING_US));
	adapter_event(
		c, "reference_unknown", seen->resource, (struct bytes){0},
		"field %s of record %.*s refers to record %.*s of table %s, which %s; "
		"the other sides keep their value%s",
		f->name, (int)r->id.len, (const char *)r->id.data,
		(int)(id.len < ITEM_SHOWN ? id.len : ITEM_SHOWN),
		(const char *)id.data, parent->table->name,
		f->reference->is_lookup ? "cannot be read or has no natural key"
					: "does not exist or is not replicated",
		f->reference->is_lookup ? "" : " until that changes");
}

/* Parents that were read with one request, in the current turn. */
struct parent_batch {
	const struct resource *parent;
	struct service_page page;
	struct parent_batch *next;
};

static struct service_record *find_read(const struct service_page *page,
					struct bytes id)
{
	for (size_t i = 0; i < page->n; i++)
		if (bytes_compare(page->records[i].id, id) == 0)
			return &page->records[i];
	return NULL;
}

/* Adds the unknown parents that the records after this one have in the field.
 */
static void add_later_parents(struct adapter *c, const struct observation *seen,
			      size_t field, struct service_page *out)
{
	const struct service_reference *reference =
		seen->resource->table->fields[field].reference;
	const struct resource *parent = &c->resources[reference->table];
	struct id_map_entry entry;

	for (size_t i = 1; i <= seen->n_later && out->n < ADAPTER_READS_MAX;
	     i++) {
		const struct service_record *r = &seen->record[i];

		if (r->state != RECORD_WHOLE || !record_has_unknown(r))
			continue;
		const struct id_list ids = adapter_ids_split(
			reference, &r->ids->values[field], &c->turn);

		for (size_t k = 0; k < ids.n && out->n < ADAPTER_READS_MAX; k++)
			if (ids.items[k].len &&
			    ids.items[k].len <= SERVICE_ID_MAX &&
			    !find_read(out, ids.items[k]) &&
			    !id_map_by_id(&parent->entries, ids.items[k],
					  &entry))
				out->records[out->n++].id = ids.items[k];
	}
}

/* Returns the batch that has the parent, or NULL if it cannot be read now. */
static const struct service_page *fetch_parent(struct adapter *c,
					       const struct observation *seen,
					       size_t field, struct bytes id)
{
	struct resource *parent =
		&c->resources[seen->resource->table->fields[field]
				      .reference->table];
	struct parent_batch *b = c->parent_batches;

	while (b && (b->parent != parent || !find_read(&b->page, id)))
		b = b->next;
	if (b)
		return &b->page;
	const bool reads_ahead = parent->table->gets_many && seen->n_later;

	b = arena_zero(&c->turn, 1, sizeof *b);
	b->page.records =
		arena_zero(&c->turn, reads_ahead ? ADAPTER_READS_MAX : 1,
			   sizeof *b->page.records);
	b->page.records[b->page.n++].id = id;
	if (reads_ahead)
		add_later_parents(c, seen, field, &b->page);
	if (!adapter_may_read(c, parent) ||
	    !adapter_read_all(c, parent, b->page.records, b->page.n))
		return NULL;
	if (reads_ahead) {
		b->parent = parent;
		b->next = c->parent_batches;
		c->parent_batches = b;
	}
	return &b->page;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most ADAPTER_DEPTH_MAX deep. */
static enum parent_state read_parent(struct adapter *c,
				     const struct observation *seen,
				     size_t field, struct bytes id)
{
	const struct service_table *t = seen->resource->table;
	struct resource *parent =
		&c->resources[t->fields[field].reference->table];
	const bool is_owner = field == t->parent_field;
	const struct service_page *batch = fetch_parent(c, seen, field, id);
	struct id_map_entry entry;

	if (!batch)
		return PARENT_PENDING;
	const struct service_record *r = find_read(batch, id);
	const struct observation next = {
		.resource = parent,
		.record = r,
		.n_later = (size_t)(batch->records + batch->n - r - 1),
		.load = parent == seen->resource ? seen->load : NULL,
		.child = seen,
		.is_referenced = !is_owner};
	const bool is_seen =
		r->state != RECORD_WHOLE || adapter_observe(c, &next);

	if (id_map_by_id(&parent->entries, id, &entry))
		return PARENT_SETTLED;
	if (!is_seen ||
	    (r->state == RECORD_WHOLE && unmapped_is_pairing(c, &next)))
		return PARENT_PENDING;
	/* A child without its parent is not captured at all. */
	if (!is_owner)
		report_dangling(c, seen, field, id);
	return PARENT_SETTLED;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most ADAPTER_DEPTH_MAX deep. */
static enum parent_state find_parent(struct adapter *c,
				     const struct observation *seen,
				     size_t field, struct bytes id)
{
	const struct service_reference *reference =
		seen->resource->table->fields[field].reference;
	struct resource *parent = &c->resources[reference->table];
	struct id_map_entry entry;

	if (reference->is_lookup) {
		if (!lookup_value(&c->translator.lookup, reference, id,
				  &c->turn)
			     .len)
			report_dangling(c, seen, field, id);
		return PARENT_SETTLED;
	}
	if (id.len > SERVICE_ID_MAX ||
	    id_map_by_id(&parent->entries, id, &entry))
		return PARENT_SETTLED;
	if (is_in_progress(seen, parent, id))
		return PARENT_IN_CYCLE;
	if (pending_write_has_create(c, parent) && !parent->sources)
		return PARENT_PENDING;
	if (!parent->table->can_get && adapter_listing_is_owed(parent))
		return PARENT_PENDING;
	if (parent->sources && parent->table->can_get &&
	    adapter_memo_get(c, MEMO_DANGLING, parent, id) <=
		    (uint64_t)adapter_now(c))
		return read_parent(c, seen, field, id);
	report_dangling(c, seen, field, id);
	return PARENT_SETTLED;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most ADAPTER_DEPTH_MAX deep. */
static enum parent_state
resolve_field(struct adapter *c, const struct observation *seen, size_t field)
{
	const struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	const struct service_reference *reference =
		translator_reference(&c->translator, s->place, field);
	enum parent_state worst = PARENT_SETTLED;

	if (!reference ||
	    (r->has_byline && s->table->fields[field].is_byline) ||
	    (reference->is_lookup && !r->ids->has_unknown_lookup))
		return worst;
	const struct id_list ids =
		adapter_ids_split(reference, &r->ids->values[field], &c->turn);

	for (size_t i = 0; i < ids.n && worst != PARENT_PENDING; i++) {
		const enum parent_state state =
			find_parent(c, seen, field, ids.items[i]);

		worst = state > worst ? state : worst;
	}
	return worst;
}

/*
 * Will the record reach the other sides? Only then are its on-demand parents
 * and its look-ups resolved.
 */
static bool is_captured(struct adapter *c, const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	struct id_map_entry entry = {0};

	return (id_map_by_id(&s->entries, r->id, &entry) ||
		unmapped_is_wanted(c, seen)) &&
	       adapter_emit_takes_part(c, s, entry.key, r);
}

/* NOLINTNEXTLINE(misc-no-recursion): at most ADAPTER_DEPTH_MAX deep. */
static enum parent_state resolve_record(struct adapter *c,
					const struct observation *seen)
{
	const struct resource *s = seen->resource;
	const size_t owner = s->table->parent_field;
	enum parent_state worst =
		owner ? resolve_field(c, seen, owner) : PARENT_SETTLED;

	for (size_t i = 1; i < s->table->n_fields && worst != PARENT_PENDING;
	     i++) {
		const struct service_reference *reference =
			s->table->fields[i].reference;

		if (i == owner || !reference ||
		    ((c->resources[reference->table].table->is_on_demand ||
		      reference->is_lookup) &&
		     !is_captured(c, seen)))
			continue;
		const enum parent_state state = resolve_field(c, seen, i);

		worst = state > worst ? state : worst;
	}
	return worst;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most ADAPTER_DEPTH_MAX deep. */
bool adapter_parents_resolve(struct adapter *c, const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	struct id_map_entry entry;

	if (!record_has_unknown(r))
		return true;
	translator_refresh(&c->translator, s->place, r, &c->turn);
	/* No parent is needed for a record that is not captured now. */
	if (!r->ids->has_unknown || !s->sources || seen->is_survey ||
	    (unmapped_is_pairing(c, seen) &&
	     !id_map_by_id(&s->entries, r->id, &entry) &&
	     r->values[0].state != VALUE_SET))
		return true;
	const enum parent_state state = resolve_record(c, seen);

	translator_refresh(&c->translator, s->place, r, &c->turn);
	r->ids->has_unknown &= state != PARENT_SETTLED;
	if (state == PARENT_SETTLED)
		return true;
	adapter_due_add(c, s, r->id);
	if (state == PARENT_PENDING)
		s->parents_due_us = adapter_now(c) + PARENT_AGAIN_US;
	return state == PARENT_IN_CYCLE || seen->cannot_wait ||
	       !s->table->can_get;
}

/* -- writing --------------------------------------------------------------- */
static bool find_row(struct adapter *c, const struct resource *parent,
		     struct bytes item, struct id_map_entry *out)
{
	const struct bytes key = adapter_ids_key(parent->table, item, &c->turn);

	return key.len && id_map_get(&parent->entries, key, out);
}

bool adapter_parent_of_mutation(struct adapter *c, const struct mutation *o,
				struct id_map_entry *out)
{
	const struct service_table *t = o->resource->table;
	const struct id_list list =
		adapter_ids_split(t->fields[t->parent_field].reference,
				  &o->values[t->parent_field], &c->turn);

	return list.n && find_row(c, adapter_parent_resource(c, o->resource),
				  list.items[0], out);
}

/* The references of a mutation whose records are missing. */
struct orphan {
	bool *is_missing; /* one per field; NULL: none is */
	size_t field;     /* the first such field */
	struct bytes item;
	bool can_follow; /* All missing references can be set later. */
	bool is_unsure;  /* A parent's table has not been listed yet. */
	uint64_t n_parents;
};

static void check_field(struct adapter *c, const struct mutation *o,
			size_t field, struct orphan *out)
{
	const struct service_table *t = o->resource->table;
	const struct service_field *f = &t->fields[field];
	const struct resource *parent = &c->resources[f->reference->table];
	const struct id_list list =
		adapter_ids_split(f->reference, &o->values[field], &c->turn);
	struct id_map_entry entry;

	out->n_parents += parent->n_records;
	for (size_t i = 0; i < list.n; i++) {
		if (find_row(c, parent, list.items[i], &entry))
			continue;
		if (!out->is_missing) {
			out->is_missing =
				arena_zero(&c->turn, t->n_fields, sizeof(bool));
			out->field = field;
			out->item = list.items[i];
		}
		out->is_missing[field] = true;
		out->is_unsure |= adapter_listing_is_owed(parent);
		out->can_follow &=
			f->reference->is_cyclic && f->writes == SERVICE_ALWAYS;
	}
}

static struct orphan check_mutation(struct adapter *c, const struct mutation *o,
				    const struct id_map_entry *entry)
{
	const struct resource *s = o->resource;
	const struct service_table *t = s->table;
	const bool is_first =
		!entry || (!o->table->is_two_way && !o->is_written_unlinked);
	struct orphan out = {.can_follow =
				     is_first && t->can_get && t->can_update,
			     .n_parents = 1};

	for (size_t i = 1; i < t->n_fields; i++) {
		const struct service_field *f = &t->fields[i];

		if (!f->reference || f->reference->is_lookup || f->is_byline ||
		    f->writes == SERVICE_NEVER ||
		    o->values[i].state != VALUE_SET)
			continue;
		if (!entry ||
		    (f->writes == SERVICE_ALWAYS &&
		     !id_map_knows(&s->entries, entry, i, &o->values[i])))
			check_field(c, o, i, &out);
	}
	return out;
}

/* Returns why the mutation's parent is invalid, or NULL if it is valid. */
static const char *parent_flaw(struct adapter *c, const struct mutation *o,
			       const struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;
	const struct value *v = &o->values[t->parent_field];
	struct id_map_entry parent;

	if (!t->has_child_ids)
		return NULL;
	if (!entry)
		return v->state == VALUE_SET || o->op == CHANGE_PATCH
			       ? NULL
			       : "is empty, but a record needs a parent; set it at the source";
	if (!value_is_told(v) ||
	    (adapter_parent_of_mutation(c, o, &parent) &&
	     !bytes_compare(parent.id,
			    adapter_child_id_split(entry->id).parent)))
		return NULL;
	return "has changed, but the API cannot move a record to another parent; "
	       "restore the value, or delete the row and insert a new one";
}

static void reject_orphan(struct adapter *c, struct adapter_job *job,
			  struct mutation *o, const struct orphan *found)
{
	const struct service_field *f =
		&o->resource->table->fields[found->field];
	const size_t len = found->item.len;

	mutation_reject(
		job, o,
		"field %s references the row with key '%.*s' in table %s, which is not in the API; "
		"the row is written when that row has arrived",
		f->name, (int)(len < ITEM_SHOWN ? len : ITEM_SHOWN),
		(const char *)found->item.data,
		c->resources[f->reference->table].table->name);
	o->is_orphan = true;
}

/*
 * Sets missing single references to NULL, because an existing record must not
 * keep its previous parent while it waits for the new one.
 */
static void clear_missing(struct adapter_job *job, struct mutation *o,
			  bool *is_missing)
{
	const struct service_table *t = o->resource->table;

	o->linked_values = o->values;
	o->values = arena_copy(&job->arena, o->values,
			       t->n_fields * sizeof *o->values);
	for (size_t i = 1; i < t->n_fields; i++) {
		if (!is_missing[i] || t->fields[i].reference->is_many)
			continue;
		o->values[i] = (struct value){.state = VALUE_NULL};
		is_missing[i] = false;
	}
}

/*
 * Marks the fields with `missing: skip` whose look-up finds nothing. Returns
 * false if a look-up failed, and the mutation must wait.
 */
static bool find_unmatched(struct adapter *c, struct adapter_job *job,
			   struct mutation *o)
{
	const struct service_table *t = o->resource->table;

	o->is_unmatched = NULL;
	for (size_t i = 1; i < t->n_fields; i++) {
		const struct service_reference *reference =
			t->fields[i].reference;
		struct err e = {0};

		if (!reference || !reference->skips_missing)
			continue;
		const struct id_list list =
			adapter_ids_split(reference, &o->values[i], &c->turn);
		const int rc =
			list.n ? lookup_id(&c->translator.lookup, reference,
					   &list.items[0], &c->turn, &e)
			       : LOOKUP_FOUND;

		if (rc < 0) {
			adapter_problem_take(
				c, &o->resource->problems[CALL_PROBLEM_WRITES],
				rc, &e);
			return false;
		}
		if (rc != LOOKUP_NONE)
			continue;
		if (!o->is_unmatched)
			o->is_unmatched = arena_zero(&job->arena, t->n_fields,
						     sizeof *o->is_unmatched);
		o->is_unmatched[i] = true;
	}
	return true;
}

bool adapter_parents_are_ready(struct adapter *c, struct adapter_job *job,
			       struct mutation *o,
			       const struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;

	o->is_withheld = NULL;
	if (!o->table || o->op == CHANGE_DELETE || o->op == CHANGE_ABSENT)
		return true;
	const char *flaw = parent_flaw(c, o, entry);
	const struct orphan found = check_mutation(c, o, entry);

	if (flaw) {
		mutation_reject(job, o, "field %s %s",
				t->fields[t->parent_field].name, flaw);
		return false;
	}
	if (!find_unmatched(c, job, o))
		return false;
	if (!found.is_missing)
		return true;
	if (found.is_unsure)
		return false;
	if (o->n_parents != found.n_parents) {
		o->n_parents = found.n_parents;
		o->state = MUTATION_DEFERRED;
	} else if (found.can_follow) {
		if (entry)
			clear_missing(job, o, found.is_missing);
		o->is_withheld = arena_copy(&job->arena, found.is_missing,
					    t->n_fields * sizeof(bool));
	} else {
		reject_orphan(c, job, o, &found);
	}
	return o->is_withheld != NULL;
}
