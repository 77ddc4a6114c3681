/* Write-ahead records, and the recovery of writes with an unknown outcome.
 *
 * A write is sent only after its write-ahead record is committed. If the
 * response is lost or the owner fails, it becomes a pending write, which is
 * resolved by reading the API. Success can be concluded at any time. Failure
 * can be concluded only after until_us, when no request can be in transit.
 *
 *   OPEN -> (ended)  The write is found, or is still absent after until_us.
 *   OPEN -> RETRY    A create is not found, but is safe to send again.
 *   OPEN -> MANUAL   A create cannot be searched for, or a record matches it
 *                    only in part. Sending it again might make a duplicate.
 *
 * For example, a node sends the create for key 7 and fails. The next owner
 * finds the write-ahead record and sets until_us to the lease plus the table's
 * settle time. Its first search finds nothing, which proves nothing yet. The
 * second finds record "a1" with key 7, so one batch maps 7 to "a1" and deletes
 * the write-ahead record. The redelivered row creates nothing.
 *
 * Stored as: varints action, is_suspect and lease; the place; the token with
 * its length; if the action has HAS_PLAN, the plan (effect.c) with its length;
 * and the loose digests of the values that were to change. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/adapter/inner.h"
#include "proto/level.h"

enum {
	PENDING_LOOK_US = 200 * 1000,
	PENDING_LOOKS = 4 /* searches within a write's settle time */
};

enum { HAS_PLAN = 16 }; /* added to the action */

/* -- write-ahead records --------------------------------------------------- */
static struct state_key write_ahead_key(const struct resource *s,
					struct bytes key)
{
	return state_key(PREFIX_WRITE_AHEAD, s->entries.number, key);
}

static void save_write_ahead(struct adapter *c, const struct pending_write *d,
			     struct bytes plan)
{
	const struct state_key name = write_ahead_key(d->resource, d->key);
	struct value_buf buf = {0};

	value_buf_varint(&buf, d->action | (plan.len ? HAS_PLAN : 0U));
	value_buf_varint(&buf, d->is_suspect);
	value_buf_varint(&buf, (uint64_t)d->lease_us);
	adapter_place_write(&buf, &d->place);
	value_buf_bytes(&buf, (struct bytes){d->token, sizeof d->token});
	if (plan.len)
		value_buf_bytes(&buf, plan);
	adapter_digests_write(&buf, d->loose_digests, d->n_loose_digests);
	state_view_put(&c->view, &name, value_buf_view(&buf));
	value_buf_free(&buf);
}

/* Reads all but the loose digests. Returns the plan, which is empty if there is
 * none. */
static struct bytes read_write_ahead(struct value_reader *in,
				     struct pending_write *d)
{
	const uint64_t action = value_read_varint(in);

	d->action = (enum service_op)(action & ~(uint64_t)HAS_PLAN);
	d->is_suspect = value_read_varint(in) != 0;
	d->lease_us = (int64_t)value_read_varint(in);
	d->place = adapter_place_read(in);
	const struct bytes token = value_read_bytes(in);

	CHECK(token.len == sizeof d->token);
	memcpy(d->token, token.data, token.len);
	return action & HAS_PLAN ? value_read_bytes(in) : bytes_of_text("");
}

struct bytes write_ahead_plan(struct adapter *c, const struct pending_write *d)
{
	const struct state_key name = write_ahead_key(d->resource, d->key);
	struct pending_write stored = {0};
	struct bytes value;

	if (!state_view_get(&c->view, &name, &c->turn, &value))
		return bytes_of_text("");
	struct value_reader in = value_reader(value);

	return read_write_ahead(&in, &stored);
}

static struct pending_write *add_pending(struct adapter *c, struct resource *s,
					 struct bytes key, struct bytes value)
{
	struct pending_write *d = mem_zero(1, sizeof *d);
	struct value_reader in = value_reader(value);

	arena_init(&d->arena, 256);
	d->resource = s;
	d->key = (struct bytes){arena_copy(&d->arena, key.data, key.len),
				key.len};
	(void)read_write_ahead(&in, d);
	d->loose_digests =
		adapter_digests_read(&in, &d->arena, &d->n_loose_digests);
	d->next = c->pending_writes;
	c->pending_writes = d;
	return d;
}

void write_ahead_put(struct adapter *c, const struct mutation *o,
		     const struct id_map_entry *entry)
{
	const struct resource *s = o->resource;
	/*
	 * A search or a link needs no plan, because the record that it finds
	 * was not created by this mutation.
	 */
	const bool has_plan = c->setup.level >= LEVEL_TRANSITIONS &&
			      o->state == MUTATION_PLANNED &&
			      o->action != SERVICE_DELETE &&
			      (entry || o->pair_id.len == 0);
	struct pending_write d = {
		.resource = o->resource,
		.key = o->key,
		.action = o->action,
		.place = has_plan && mutation_can_resume(c, o)
				 ? o->place
				 : mutation_stamp(o),
		.loose_digests = adapter_effect_digests(c, o, entry, has_plan),
		.n_loose_digests = s->table->n_fields,
		.lease_us = c->round.lease_us};

	memcpy(d.token, o->token, sizeof d.token);
	save_write_ahead(c, &d,
			 has_plan ? adapter_effect_plan(c, o, entry)
				  : (struct bytes){0});
	adapter_emit_note_write(c, o);
	if (o->action == SERVICE_CREATE)
		adapter_child_expect(c, o);
}

void write_ahead_delete(struct adapter *c, const struct mutation *o)
{
	if (o->action == SERVICE_PUSH)
		return;
	const struct state_key name = write_ahead_key(o->resource, o->key);

	state_view_delete(&c->view, &name);
}

/* -- pending writes -------------------------------------------------------- */
void pending_write_begin(struct adapter *c, const struct mutation *o,
			 int64_t wait_us)
{
	const struct state_key name = write_ahead_key(o->resource, o->key);
	struct bytes value;

	CHECK(state_view_get(&c->view, &name, &c->turn, &value));
	add_pending(c, o->resource, o->key, value)->until_us =
		adapter_now(c) + wait_us;
}

/*
 * Turns the stored write-ahead records into pending writes. The previous owner
 * stored them before this one started, so its lease has expired once that much
 * time has passed here. The two clocks need not agree.
 */
void pending_writes_read(struct adapter *c)
{
	struct bytes value;

	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *s = &c->resources[i];
		struct state_key at = write_ahead_key(s, (struct bytes){0});

		while (state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn,
				       &value)) {
			struct pending_write *d =
				add_pending(c, s, state_key_rest(&at), value);

			d->until_us = adapter_now(c) + d->lease_us +
				      s->table->settle_us;
		}
	}
}

static void free_pending(struct adapter *c, struct pending_write *d)
{
	struct pending_write **at = &c->pending_writes;

	while (*at != d)
		at = &(*at)->next;
	*at = d->next;
	arena_free(&d->arena);
	free(d);
}

void pending_writes_free(struct adapter *c)
{
	while (c->pending_writes)
		free_pending(c, c->pending_writes);
}

void pending_write_end(struct adapter *c, struct pending_write *d)
{
	const struct state_key name = write_ahead_key(d->resource, d->key);

	state_view_delete(&c->view, &name);
	free_pending(c, d);
}

void pending_writes_pass(struct adapter *c, uint32_t task_id, uint64_t index)
{
	for (struct pending_write *d = c->pending_writes, *next; d; d = next) {
		next = d->next;
		if (d->state != PENDING_OPEN && d->place.task_id == task_id &&
		    d->place.index <= index)
			pending_write_end(c, d);
	}
}

struct pending_write *pending_write_find(const struct adapter *c,
					 const struct resource *s,
					 struct bytes key)
{
	struct pending_write *d = c->pending_writes;

	while (d && (d->resource != s || bytes_compare(d->key, key) != 0))
		d = d->next;
	return d;
}

bool pending_write_has_create(const struct adapter *c, const struct resource *s)
{
	for (const struct pending_write *d = c->pending_writes; d; d = d->next)
		if (d->resource == s && d->action == SERVICE_CREATE &&
		    d->state != PENDING_MANUAL)
			return true;
	return false;
}

/* -- resolving a pending write from a record ------------------------------- */
bool pending_write_observe(struct adapter *c, struct pending_write *d,
			   const struct observation *seen)
{
	const bool is_late = seen->asked_us && seen->asked_us >= d->until_us;
	struct resource *s = d->resource;
	struct id_map_entry entry;

	CHECK(id_map_get(&s->entries, d->key, &entry));
	if (seen->record->state != RECORD_WHOLE) {
		/* A new record may not be visible to all readers yet. */
		if (d->action == SERVICE_CREATE && !is_late)
			return false;
		if (d->action == SERVICE_DELETE)
			resource_delete(s, &entry);
	} else if (d->action == SERVICE_DELETE) {
		if (!is_late)
			return false;
	} else {
		if (!adapter_effect_take(c, d, seen->record, &entry) &&
		    !is_late && d->action != SERVICE_CREATE)
			return false;
		/*
		 * If the record has an edit that is kept, the old digests are
		 * still needed. The mutation is planned again, and then finds
		 * what was written.
		 */
		if (d->action == SERVICE_CREATE ||
		    !adapter_edits_exist(s, &entry, seen->record))
			id_map_put(&s->entries, &entry);
	}
	pending_write_end(c, d);
	return true;
}

/* Compares a create with a record that cannot carry a key. Returns 1 if it has
 * all sent values or all `match` values, -1 if it has some, and otherwise 0. */
static int resembles(struct adapter *c, const struct pending_write *d,
		     const struct service_record *r)
{
	const struct service_table *t = d->resource->table;
	size_t n_there = 0, n_matched = 0, n_to_match = 0, n_shared = 0;

	if (t->has_child_ids &&
	    !adapter_effect_was_sent(c, d, r, t->parent_field))
		return 0;
	for (size_t i = 1; i < t->n_fields; i++) {
		const bool is_there = adapter_effect_was_sent(c, d, r, i);

		n_there += is_there;
		/* An API keeps a file's name or its size, so the parent alone
		 * does not make another file suspect. */
		n_shared += t->has_child_ids && t->fields[i].is_file;
		n_to_match += t->fields[i].is_matched;
		n_matched += t->fields[i].is_matched && is_there;
	}
	if ((n_there && n_there == d->n_loose_digests) ||
	    (n_matched && n_matched == n_to_match))
		return 1;
	return !n_to_match && (n_there > n_shared || !d->n_loose_digests) ? -1
									  : 0;
}

static void adopt(struct adapter *c, struct pending_write *d,
		  const struct service_record *r)
{
	struct id_map_entry entry = {.key = d->key, .id = r->id};

	adapter_effect_take(c, d, r, &entry);
	resource_add(d->resource, &entry);
	adapter_sweep_note(c, d->resource, r->id);
	adapter_children_note(c, d->resource, d->key, r, PARENT_ENROLLED);
	pending_write_end(c, d);
}

static bool lacks_record(const struct pending_write *d,
			 const struct resource *s)
{
	struct id_map_entry entry;

	return d->resource == s && d->action == SERVICE_CREATE &&
	       !id_map_get(&s->entries, d->key, &entry);
}

int pending_write_claims(struct adapter *c, const struct observation *seen,
			 struct bytes key)
{
	const struct resource *s = seen->resource;
	const bool is_keyless = s->table->key == SERVICE_KEY_OURS;
	int verdict = 0;

	for (struct pending_write *d = c->pending_writes; d; d = d->next) {
		if (lacks_record(d, s) &&
		    (is_keyless ? resembles(c, d, seen->record) > 0
				: bytes_compare(d->key, key) == 0)) {
			adopt(c, d, seen->record);
			return 1;
		}
	}
	for (struct pending_write *d = c->pending_writes; is_keyless && d;
	     d = d->next) {
		if (!lacks_record(d, s) || d->state == PENDING_MANUAL ||
		    resembles(c, d, seen->record) == 0)
			continue;
		d->is_suspect = true;
		save_write_ahead(c, d, write_ahead_plan(c, d));
		verdict = -1;
	}
	return verdict;
}

/* -- searching for pending writes ------------------------------------------ */
enum search { SEARCH_LATER, SEARCH_DONE, SEARCH_CANNOT };

static enum search search_by_id(struct adapter *c, struct resource *s,
				struct service_record *records, size_t n)
{
	const int64_t asked_us = adapter_now(c);

	if (!adapter_read_all(c, s, records, n))
		return SEARCH_LATER;
	adapter_observe_missing(c, s, records, n);
	for (size_t i = 0; i < n; i++)
		adapter_observe(c, &(struct observation){.resource = s,
							 .record = &records[i],
							 .asked_us = asked_us});
	return SEARCH_DONE;
}

static enum search search_by_key(struct adapter *c, struct resource *s,
				 struct bytes key)
{
	const struct value v =
		adapter_key_value(key, s->table->fields[0].type, &c->turn);
	struct service_page page = {0};
	struct err e = {0};
	int rc = 0;

	while (rc == 0) {
		const struct service_call call = adapter_call(c, s);

		rc = translator_find(&c->translator, &call, &v, &page, &e);
	}
	if (!adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc, &e))
		return SEARCH_LATER;
	for (size_t i = 0; i < page.n; i++)
		if (s->table->can_get)
			page.records[i].state = RECORD_UNASKED;
		else if (page.records[i].state != RECORD_WHOLE)
			return SEARCH_CANNOT;
	return search_by_id(c, s, page.records, page.n);
}

/* Leaves the search to a listing, which must have begun after until_us. */
static enum search search_by_listing(struct resource *s, int64_t until_us)
{
	if (s->changes.done_us >= until_us)
		return SEARCH_DONE;
	s->changes.due_us = 0;
	return SEARCH_LATER;
}

static enum search search_for(struct adapter *c, const struct pending_write *d,
			      struct bytes key)
{
	struct resource *s = d->resource;
	const struct service_table *t = s->table;
	struct id_map_entry entry;
	const bool is_in_id_map = id_map_get(&s->entries, key, &entry);
	struct service_record r = {
		.id = is_in_id_map ? entry.id
				   : adapter_key_text(key, &c->turn)};

	if (is_in_id_map || t->key == SERVICE_KEY_ID)
		return t->can_get ? search_by_id(c, s, &r, 1) : SEARCH_CANNOT;
	if (t->can_find && t->key != SERVICE_KEY_OURS)
		return search_by_key(c, s, key);
	if (s->is_surveyed && (!t->is_create_safe || d->must_know))
		return search_by_listing(s, d->until_us);
	return SEARCH_CANNOT;
}

/* Chooses the next state of a write that the search has not resolved. */
static void conclude(struct adapter *c, struct pending_write *d,
		     enum search search, bool is_late)
{
	if (!lacks_record(d, d->resource)) {
		if (search == SEARCH_CANNOT && is_late)
			pending_write_end(c, d);
	} else if (d->resource->table->is_create_safe && !d->must_know) {
		d->state = PENDING_RETRY;
	} else if (is_late && search == SEARCH_DONE && !d->is_suspect) {
		pending_write_end(c, d);
	} else if (is_late) {
		d->state = PENDING_MANUAL;
	}
}

/* Sets the time of the next search, and returns true if this one is late
 * enough to prove a failure. */
static bool schedule_look(struct adapter *c, struct pending_write *d)
{
	const struct resource *s = d->resource;
	const int64_t now_us = adapter_now(c), left_us = d->until_us - now_us;
	const int64_t step_us =
		d->look_us ? s->table->settle_us : PENDING_LOOK_US;

	if (left_us <= 0)
		d->look_us = now_us + PENDING_LOOK_US;
	else if (left_us < step_us / PENDING_LOOKS + PENDING_LOOK_US)
		d->look_us = d->until_us;
	else
		d->look_us = now_us + step_us / PENDING_LOOKS + PENDING_LOOK_US;
	return left_us <= 0;
}

static void look_for(struct adapter *c, struct pending_write *d)
{
	struct resource *s = d->resource;
	const struct bytes key = {arena_copy(&c->turn, d->key.data, d->key.len),
				  d->key.len};
	const bool is_late = schedule_look(c, d);
	const enum search search = search_for(c, d, key);

	d = pending_write_find(c, s, key);
	if (d && search != SEARCH_LATER)
		conclude(c, d, search, is_late);
}

/* A lost batch leaves many pending writes, so the mapped records of all that
 * are due are read together. Returns false if `first` has no such record. */
static bool look_for_mapped(struct adapter *c,
			    const struct pending_write *first)
{
	struct resource *s = first->resource;
	struct id_map_entry entry;
	size_t n = 0;

	if (!s->table->gets_many ||
	    !id_map_get(&s->entries, first->key, &entry))
		return false;
	struct service_record *records =
		arena_zero(&c->turn, ADAPTER_READS_MAX, sizeof *records);

	for (struct pending_write *d = c->pending_writes;
	     d && n < ADAPTER_READS_MAX; d = d->next) {
		if (d->resource != s || d->state != PENDING_OPEN ||
		    d->look_us > adapter_now(c) ||
		    !id_map_get(&s->entries, d->key, &entry))
			continue;
		(void)schedule_look(c, d);
		records[n++].id = entry.id;
	}
	(void)search_by_id(c, s, records, n);
	return true;
}

/* Searches for the pending write that has been due the longest. */
bool pending_write_turn(struct adapter *c)
{
	struct pending_write *next = NULL;

	for (struct pending_write *d = c->pending_writes; d; d = d->next)
		if (d->state == PENDING_OPEN && adapter_is_due(c, d->look_us) &&
		    adapter_is_due(c, d->resource->unseen_us) &&
		    adapter_may_read(c, d->resource) &&
		    (!next || d->look_us < next->look_us))
			next = d;
	if (next && !look_for_mapped(c, next))
		look_for(c, next);
	return next != NULL;
}
