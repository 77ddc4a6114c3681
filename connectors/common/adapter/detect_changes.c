/* Detects changes by comparing a record that was just read with the ID map. Any
 * difference is a user's change, whatever the record's version says, because
 * our own writes are in the ID map before the record is compared again. */
#include <inttypes.h>

#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/baseline.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"

enum {
	/* One of this many other records must be readable before a missing one
	 * counts as deleted. */
	WITNESSES = 3,
	QUEUED_SKIPPED_MAX = 10000, /* in the search for them */
	UNSEEN_US = 1000 * 1000
};

bool adapter_observe_is_known(const struct resource *s,
			      const struct id_map_entry *entry,
			      const struct service_record *record)
{
	return !record_has_unknown(record) &&
	       adapter_absent_entry_matches(&s->entries, entry, record);
}

bool adapter_observe_is_busy(struct adapter *c, const struct resource *s,
			     const struct id_map_entry *entry)
{
	return pending_write_find(c, s, entry->key) ||
	       adapter_echo_is_awaited(c, entry) ||
	       adapter_link_is_merging(c, s, entry);
}

static bool defer_observation(struct adapter *c, const struct observation *seen)
{
	adapter_due_add(c, seen->resource, seen->record->id);
	return false;
}

static bool must_wait(struct adapter *c, const struct observation *seen,
		      const struct id_map_entry *entry)
{
	return !seen->cannot_wait && seen->resource->table->can_get &&
	       (adapter_echo_is_awaited(c, entry) ||
		adapter_link_is_merging(c, seen->resource, entry));
}

static enum parent_news news_of(const struct id_map_entry *entry,
				const struct service_record *r)
{
	return id_map_has_sign(entry, r->sign) ? PARENT_UNCHANGED
					       : PARENT_CHANGED;
}

static bool observe_existing(struct adapter *c, const struct observation *seen,
			     struct id_map_entry *entry)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	const size_t n = s->table->n_fields;
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	bool has_changed = false;

	for (size_t i = 1; i < n; i++) {
		known[i] = id_map_knows(&s->entries, entry, i, &r->values[i]);
		if (!known[i] && id_map_is_new_field(&s->entries, entry, i))
			known[i] = adapter_field_digest(
				&s->table->fields[i], &r->values[i], &c->turn);
		if (!known[i] && s->table->fields[i].may_be_hidden &&
		    r->values[i].state == VALUE_NULL)
			known[i] =
				DIGEST_NORMALIZED |
				adapter_field_digest(&s->table->fields[i],
						     &r->values[i], &c->turn);
		has_changed |= !known[i];
	}
	if (adapter_edits_exist(s, entry, r))
		return true;
	if (has_changed && must_wait(c, seen, entry))
		return defer_observation(c, seen);
	adapter_absent_judge(c, seen, entry, known);
	has_changed = false;
	for (size_t i = 1; i < n; i++)
		has_changed |= !known[i];
	adapter_children_note(c, s, entry->key, r,
			      has_changed ? PARENT_EDITED : news_of(entry, r));
	if (has_changed) {
		adapter_echo_forgo(c, s, entry);
		adapter_emit_change(c, s,
				    &(struct emission){.key = entry->key,
						       .record = r,
						       .known = known});
	}
	/*
	 * A row that left the row filter is deleted on the other sides, so they
	 * no longer have the originals of its normalized values.
	 */
	const bool has_left =
		has_changed && adapter_emit_has_left(c, s, entry->key, r);

	for (size_t i = 1; i < n; i++)
		if (!known[i] ||
		    (has_left &&
		     known[i] != adapter_absent_marker(&s->table->fields[i],
						       &c->turn)))
			known[i] = adapter_field_digest(
				&s->table->fields[i], &r->values[i], &c->turn);
	id_map_renew(&s->entries, entry, r, known);
	unmapped_check_key(c, s, entry, r);
	id_map_put(&s->entries, entry);
	return true;
}

/*
 * Returns the unmapped record that carries the entry's key and that the API
 * returned in place of the entry's record, or NULL if there is none.
 */
static const struct service_record *
find_successor(struct adapter *c, const struct observation *seen,
	       const struct id_map_entry *entry)
{
	struct id_map_entry other;

	for (size_t i = 0; i < seen->record->n_returned; i++) {
		const struct service_record *r = &seen->record->returned[i];

		if (r->state == RECORD_WHOLE &&
		    !bytes_compare(adapter_key_pack(&r->values[0], &c->turn),
				   entry->key) &&
		    !id_map_by_id(&seen->resource->entries, r->id, &other))
			return r;
	}
	return NULL;
}

static void forget_record(struct adapter *c, struct resource *s,
			  struct id_map_entry *entry)
{
	adapter_children_drop(c, s, entry->id);
	adapter_echo_forgo(c, s, entry);
	adapter_emit_change(c, s, &(struct emission){.key = entry->key});
	adapter_baseline_delete_entry(s, entry);
}

static bool observe_gone(struct adapter *c, const struct observation *seen,
			 struct id_map_entry *entry)
{
	struct resource *s = seen->resource;
	const struct service_record *successor = find_successor(c, seen, entry);
	struct service_record r = {.id = successor ? successor->id
						   : (struct bytes){0}};

	/* The successor is read by its own ID, because a redirect may have led
	 * to another table, in which the same ID means another record. */
	if (must_wait(c, seen, entry) ||
	    (successor && !adapter_read_all(c, s, &r, 1)))
		return defer_observation(c, seen);
	if (r.state == RECORD_WHOLE &&
	    !bytes_compare(adapter_key_pack(&r.values[0], &c->turn),
			   entry->key)) {
		struct observation next = *seen;

		next.record = &r;
		next.n_later = 0;
		unmapped_rebind(c, s, entry, r.id);
		return adapter_parents_resolve(c, &next) &&
		       observe_existing(c, &next, entry);
	}
	if (!delete_queue_admit(c, seen))
		return !seen->cannot_wait;
	forget_record(c, s, entry);
	return true;
}

/* If a table is captured only through webhooks, the other sides may have rows
 * that the adapter has never seen. */
static void observe_unmapped_gone(struct adapter *c,
				  const struct observation *seen)
{
	const struct service_table *t = seen->resource->table;

	if (!t->can_get && !t->can_list && t->key == SERVICE_KEY_ID &&
	    delete_queue_admit(c, seen))
		adapter_emit_change(
			c, seen->resource,
			&(struct emission){.key = seen->record->id});
}

/*
 * Handles an association that now joins other records. That changes its key, so
 * the old row is deleted and the record is treated as new.
 */
static bool observe_rekeyed(struct adapter *c, const struct observation *seen,
			    struct id_map_entry *entry)
{
	if (record_has_unknown(seen->record) || must_wait(c, seen, entry))
		return defer_observation(c, seen);
	forget_record(c, seen->resource, entry);
	return unmapped_observe(c, seen);
}

static bool observe_mapped(struct adapter *c, const struct observation *seen,
			   struct id_map_entry *entry)
{
	struct resource *s = seen->resource;
	struct pending_write *d = pending_write_find(c, s, entry->key);

	if (id_map_is_later(&s->entries, entry, seen->record))
		return true;
	if (seen->record->state == RECORD_MISSING ||
	    (d && !pending_write_observe(c, d, seen)))
		return defer_observation(c, seen);
	if (d && !id_map_get(&s->entries, entry->key, entry))
		return true;
	if (seen->record->state != RECORD_WHOLE)
		return observe_gone(c, seen, entry);
	/* If the table is only written, an unknown ID would never be resolved.
	 */
	if (s->table->key == SERVICE_KEY_PARTS &&
	    (s->sources || !record_has_unknown(seen->record)) &&
	    bytes_compare(adapter_key_pack(&seen->record->values[0], &c->turn),
			  entry->key) != 0)
		return observe_rekeyed(c, seen, entry);
	return observe_existing(c, seen, entry);
}

/*
 * Reports a record whose ID no request can express, or to which access is
 * denied. It is not queued again, because a retry would not help.
 */
static void observe_unreadable(struct adapter *c,
			       const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct bytes id = seen->record->id;
	struct id_map_entry entry;
	struct pending_write *d = id_map_by_id(&s->entries, id, &entry)
					  ? pending_write_find(c, s, entry.key)
					  : NULL;

	if (d)
		pending_write_end(c, d);
	if (seen->record->is_forbidden)
		adapter_event(
			c, "record_unread", s, (struct bytes){0},
			"the account is not permitted to read record %.*s; "
			"it is not replicated until access is granted",
			(int)id.len, (const char *)id.data);
	else
		adapter_event(
			c, "record_unread", s, (struct bytes){0},
			"the ID \"%.*s\" cannot be used in a `get` request; "
			"the record is not replicated until it has another ID",
			(int)id.len, (const char *)id.data);
}

bool adapter_observe(struct adapter *c, const struct observation *seen)
{
	const struct id_map *entries = &seen->resource->entries;
	const struct service_record *r = seen->record;
	struct id_map_entry entry;
	bool is_seen = true;

	if (r->state == RECORD_WHOLE &&
	    delete_queue_has(seen->resource, r->id) &&
	    !(id_map_by_id(entries, r->id, &entry) &&
	      id_map_is_later(entries, &entry, r)))
		delete_queue_remove(seen->resource, r->id);
	if (r->state == RECORD_NAMED)
		observe_unreadable(c, seen);
	else if (r->state == RECORD_WHOLE &&
		 (!adapter_parents_resolve(c, seen) ||
		  !unmapped_inherit(c, seen)))
		is_seen = defer_observation(c, seen);
	else if (id_map_by_id(entries, r->id, &entry))
		is_seen = observe_mapped(c, seen, &entry);
	else if (r->state == RECORD_WHOLE)
		is_seen = unmapped_observe(c, seen);
	else if (r->state == RECORD_DELETED)
		observe_unmapped_gone(c, seen);
	if (seen->load && r->state == RECORD_WHOLE &&
	    id_map_by_id(entries, r->id, &entry)) {
		adapter_emit_read(
			c, seen->load, TXN_LOAD,
			&(struct emission){.key = entry.key, .record = r});
		seen->resource->n_loaded++;
	}
	return is_seen;
}

/* -- distinguishing deleted records from hidden ones ----------------------- */
static bool is_among(struct bytes id, const struct service_record *records,
		     size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (bytes_compare(records[i].id, id) == 0)
			return true;
	return false;
}

/*
 * Picks mapped records whose readability shows that the table is accessible.
 * Each call picks different ones, because the previous ones may have been
 * deleted too.
 */
static size_t find_witnesses(struct resource *s,
			     const struct service_record *missing, size_t n,
			     struct service_record *out)
{
	struct id_map_entry entry;
	const size_t n_queued = s->deletes.n < QUEUED_SKIPPED_MAX
					? (size_t)s->deletes.n
					: QUEUED_SKIPPED_MAX;
	size_t n_found = 0;

	for (size_t i = 0; i <= n + n_queued + WITNESSES && n_found < WITNESSES;
	     i++) {
		if (!id_map_next(&s->entries, &s->witness_at, &entry))
			s->witness_at = id_map_begin(&s->entries);
		else if (!is_among(entry.id, missing, n) &&
			 !delete_queue_has(s, entry.id))
			out[n_found++] =
				(struct service_record){.id = entry.id};
	}
	return n_found;
}

bool adapter_observe_is_readable(struct adapter *c, struct resource *s,
				 const struct service_record *except)
{
	struct service_record witnesses[WITNESSES];
	const size_t n =
		s->table->can_get
			? find_witnesses(s, except, except != NULL, witnesses)
			: 0;

	for (size_t i = 0; i < n; i++) {
		const int rc = adapter_read_one(c, s, &witnesses[i]);

		if (witnesses[i].state == RECORD_WHOLE)
			return true;
		if (rc && !witnesses[i].is_forbidden)
			break;
	}
	return false;
}

/*
 * Checks a table whose mapped records may all have been deleted. Its listing
 * must still work, and a record that it shows must be readable. A retired
 * version of an API answers 404 or 410 to both.
 */
static bool is_listing_sound(struct adapter *c, struct resource *s,
			     const struct service_record *missing, size_t n)
{
	struct service_page page = {0};
	struct err e = {0};
	int rc = !s->table->can_list || s->table->can_list_children;

	while (rc == 0) {
		const struct service_call call = adapter_call(c, s);

		rc = c->service.list(c->service.ctx, &call, (struct bytes){0},
				     &page, &e);
	}
	if (!adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc, &e))
		return false;
	for (size_t i = 0; i < page.n; i++) {
		struct service_record r = {.id = page.records[i].id};

		if (page.records[i].state != RECORD_DELETED &&
		    !is_among(r.id, missing, n))
			return adapter_read_all(c, s, &r, 1) &&
			       r.state != RECORD_MISSING;
	}
	return true;
}

static bool may_be_emptied(const struct resource *s)
{
	return s->n_records <= WITNESSES ||
	       (s->table->max_deletes >= 0 &&
		(uint64_t)s->table->max_deletes >= s->n_records);
}

void adapter_observe_report_hidden(struct resource *s)
{
	err_set_about(
		&s->problems[CALL_PROBLEM_GONE].err, ERR_CHANGED,
		s->table->name, NULL,
		"table %s: the API returned none of the requested records (%" PRIu64
		" are known); no row was deleted; "
		"check whether the account has lost a permission, or the API's version was retired",
		s->table->name, s->n_records);
}

/*
 * Checks that the account can still see the table, before missing records are
 * treated as deleted. Most APIs also answer "not found" for a record that the
 * account may not read.
 */
static bool is_table_visible(struct adapter *c, struct resource *s,
			     const struct service_record *missing, size_t n)
{
	struct service_record witnesses[WITNESSES];
	const size_t n_found = find_witnesses(s, missing, n, witnesses);

	for (size_t i = 0; i < n_found; i++) {
		if (!adapter_read_all(c, s, &witnesses[i], 1))
			return false;
		if (witnesses[i].state != RECORD_MISSING &&
		    witnesses[i].state != RECORD_NAMED)
			return true;
	}
	if (may_be_emptied(s) && is_listing_sound(c, s, missing, n))
		return true;
	if (!s->sources || !s->table->can_list)
		adapter_observe_report_hidden(s);
	else if (!delete_queue_is_held(c, s))
		adapter_sweep_ask(s);
	s->unseen_us = adapter_now(c) + UNSEEN_US;
	return false;
}

void adapter_observe_missing(struct adapter *c, struct resource *s,
			     struct service_record *records, size_t n)
{
	struct id_map_entry entry;
	bool needs_witness = false;

	for (size_t i = 0; i < n; i++)
		needs_witness |=
			records[i].state == RECORD_MISSING &&
			id_map_by_id(&s->entries, records[i].id, &entry);
	if (needs_witness && !is_table_visible(c, s, records, n))
		return;
	for (size_t i = 0; i < n; i++)
		if (records[i].state == RECORD_MISSING)
			records[i].state = RECORD_DELETED;
}
