/* Selects the mutations of the next round. Those that need no request are
 * completed here. Each of the others gets a write-ahead record, and waits until
 * that is committed. */
#include "connectors/common/adapter/baseline.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/original.h"
#include "connectors/common/adapter/referrers.h"

enum {
	ROUND_MIN = 8,
	LEASE_US = 1500 * 1000,
	PLAN_STEPS_MAX = 1000 /* mutations planned in one turn */
};

/* -- TRUNCATE and key changes ---------------------------------------------- */

/*
 * Rejects a TRUNCATE unless the table is empty. The apply task then reads the
 * table and deletes row by row.
 */
static void plan_truncate(struct adapter *c, struct adapter_job *job,
			  struct mutation *o)
{
	adapter_echo_empty(c, o);
	if (o->resource->n_records == 0)
		o->state = MUTATION_DONE;
	else
		mutation_reject(
			job, o,
			"TRUNCATE cannot be applied to an API; "
			"delete the records there, then discard this dead letter");
}

/*
 * Plans a key change. Where possible the existing record gets the new key, so
 * that it keeps all that is attached to it in the API.
 */
static void plan_move(struct adapter *c, struct adapter_job *job,
		      struct mutation *o)
{
	struct resource *s = o->resource;
	struct id_map_entry old, other;
	size_t fields[SERVICE_KEY_PARTS_MAX] = {0};

	for (size_t i = 0; i < s->table->n_key_parts; i++)
		fields[i] = adapter_field_find(s->table, o->table->columns[i]);
	const struct bytes old_key = adapter_key_from_row(
		s->table, fields, o->old_row_key, &job->arena);
	const bool is_there = id_map_get(&s->entries, old_key, &old);

	if (pending_write_find(c, s, old_key))
		return;
	if (s->table->key != SERVICE_KEY_ID &&
	    s->table->key != SERVICE_KEY_PARTS &&
	    !(is_there && id_map_get(&s->entries, o->key, &other))) {
		if (is_there) {
			const struct id_map_entry was = old;

			old.key = o->key;
			old.lacks_key = s->table->key == SERVICE_KEY_FIELD &&
					!old.is_keyless;
			o->is_rekeyed_own = old.written.task_id != 0;
			old.written = (struct adapter_place){0};
			resource_move(s, &was, &old);
			o->must_look = true;
		}
		o->op = CHANGE_PATCH;
		o->is_early |= o->is_key_changed;
	} else if (o->is_key_changed) {
		o->op = CHANGE_DELETE;
		o->key = old_key;
		o->row_key = o->old_row_key;
	} else {
		mutation_reject(
			job, o,
			"the record's key cannot be changed to the new value; "
			"change it in the API yourself, then discard this dead letter");
	}
	o->old_row_key.len = 0;
}

/* -- one mutation ---------------------------------------------------------- */
static bool is_delete(const struct mutation *o)
{
	return o->op == CHANGE_DELETE || o->op == CHANGE_ABSENT;
}

static bool is_already_written(const struct id_map_entry *entry,
			       const struct mutation *o,
			       const struct adapter_job *job)
{
	const struct adapter_place *at = &entry->written;

	if (entry->is_unfinished && mutation_wrote(o, entry))
		return false;
	return o->table && at->task_id == o->place.task_id &&
	       at->index > job->from_index &&
	       (at->index > o->place.index ||
		(at->index == o->place.index &&
		 at->ordinal >= o->place.ordinal));
}

/*
 * Does the ID map show that the record already has the mutation's values? It
 * describes the record only if the table's changes are captured.
 */
static bool is_noop_update(const struct mutation *o,
			   const struct id_map_entry *entry)
{
	const struct resource *s = o->resource;

	if (!o->table || !o->table->is_two_way || o->must_look || is_delete(o))
		return false;
	/* The ID map knows only a file's size, so it may miss new content. */
	if (s->table->file_field && !o->is_insert && !mutation_is_read(o) &&
	    value_is_told(&o->values[s->table->file_field]))
		return false;
	for (size_t i = 1; i < s->table->n_fields; i++)
		if (value_is_told(&o->values[i]) &&
		    !id_map_knows(&s->entries, entry, i, &o->values[i]))
			return false;
	return true;
}

static void plan_mapped(struct adapter *c, struct adapter_job *job,
			struct mutation *o, struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;

	adapter_link_prepare(c, o);
	adapter_inactive_plan(o, entry);
	o->action = is_delete(o) ? SERVICE_DELETE : SERVICE_UPDATE;
	o->must_look |= entry->is_unfinished && mutation_wrote(o, entry);
	/*
	 * After a lost response, the entry still lacks what mutation_done()
	 * derives from the row.
	 */
	if (is_already_written(entry, o, job) && mutation_wrote(o, entry))
		mutation_done(o, entry);
	else if (is_already_written(entry, o, job) ||
		 (mutation_is_read(o) && !t->can_get))
		o->state = MUTATION_DONE;
	else if (is_noop_update(o, entry))
		mutation_done(o, entry);
	else
		o->state = MUTATION_PLANNED;
}

/*
 * Rejects the mutation for a manual decision. Unlike other dead letters, this
 * one is not retried when its row changes.
 */
static void ask_operator(struct adapter_job *job, struct mutation *o,
			 const char *question)
{
	mutation_reject(job, o, "%s", question);
	o->is_question = true;
}

/*
 * Plans a mutation whose key is not in the ID map. If the key is the remote ID,
 * the record may exist nevertheless.
 */
static void plan_unmapped(struct adapter *c, struct adapter_job *job,
			  struct mutation *o)
{
	const struct service_table *t = o->resource->table;
	const bool may_be_there = t->key == SERVICE_KEY_ID && t->can_get;
	const bool is_whole = o->op == CHANGE_PUT || o->op == CHANGE_READ;

	if (is_delete(o))
		adapter_baseline_forget(o);
	o->action = SERVICE_CREATE;
	o->pair_id = (struct bytes){0};
	o->is_linking = false;
	if (is_delete(o) && !mutation_is_read(o))
		adapter_link_forget(c, o->resource, o->key);
	if (is_whole && !o->was_created && !adapter_link_plan(c, job, o))
		return;
	if (o->was_created)
		ask_operator(job, o,
			     "the record was created but cannot be read back; "
			     "check the account's permissions; "
			     "synodctl dlq replay would create another record");
	else if (is_whole || may_be_there)
		o->state = MUTATION_PLANNED;
	else if (is_delete(o) || o->is_early || !o->table)
		o->state = MUTATION_DONE;
	else
		mutation_reject(
			job, o,
			"the record to update does not exist in the API; "
			"create it there, or discard this dead letter");
}

/*
 * Checks for a pending write of the same key, and reuses the token of a create
 * that is to be repeated. Returns false if the mutation must wait or has been
 * rejected.
 */
static bool passes_pending(struct adapter *c, struct adapter_job *job,
			   struct mutation *o)
{
	struct pending_write *d = pending_write_find(c, o->resource, o->key);

	if (!d)
		return true;
	if (d->state == PENDING_RETRY && is_delete(o)) {
		d->state = PENDING_OPEN;
		d->must_know = true;
	}
	if (d->state == PENDING_OPEN)
		return false;
	if (d->state == PENDING_MANUAL && !o->is_replay) {
		ask_operator(
			job, o,
			"the response to the create request was lost; "
			"check whether the record exists, "
			"and if it does not, run synodctl dlq replay to create it");
		return false;
	}
	if (d->state == PENDING_RETRY &&
	    memcmp(o->token, d->token, sizeof o->token) != 0) {
		uint64_t *loose_digests =
			arena_zero(&job->arena, d->n_loose_digests + 1,
				   sizeof *loose_digests);

		for (size_t i = 0; i < d->n_loose_digests; i++)
			loose_digests[i] = d->loose_digests[i];
		o->inherited = loose_digests;
		o->n_inherited = d->n_loose_digests;
	}
	if (d->state == PENDING_RETRY) {
		memcpy(o->token, d->token, sizeof o->token);
		o->n_lost += o->n_lost == 0;
	}
	pending_write_end(c, d);
	return true;
}

/* The ID map is rolled back with a data directory, and then lacks records that
 * Synod has created. That cannot be detected, so after each start the API is
 * asked before a key counts as new: by its listing of changes, or else by a
 * search for each key. Returns true if the mutation waits for the answer. */
static bool awaits_lookup(struct adapter *c, struct mutation *o)
{
	struct resource *s = o->resource;
	const struct service_table *t = s->table;
	struct resource *parent =
		t->has_child_ids ? adapter_parent_resource(c, s) : NULL;
	struct id_map_entry entry;

	/* Children are listed only after their parents. */
	if (parent && parent->sources && parent->table->can_list &&
	    parent->n_listings_owed)
		s = parent;
	if (t->key == SERVICE_KEY_ID ||
	    (t->key == SERVICE_KEY_OURS &&
	     !(o->is_approved && s->pairs && t->can_list)) ||
	    (t->can_list && !s->n_listings_owed) ||
	    id_map_get(&o->resource->entries, o->key, &entry))
		return false;
	if (t->can_list) {
		if (!s->is_listing_awaited) {
			s->is_listing_awaited = true;
			s->changes.due_us = 0;
			c->due_us = adapter_now(c);
		}
		return true;
	}
	/* A pending write is searched for anyway. */
	o->was_searched |= pending_write_find(c, s, o->key) != NULL;
	if (!t->can_find || !o->table || o->was_searched)
		return false;
	o->was_searched = true;
	o->action = SERVICE_CREATE;
	write_ahead_put(c, o, NULL);
	pending_write_begin(c, o, 0);
	return true;
}

/*
 * A record that existed before the sync may not be listed yet. Returns true if
 * the mutation waits for a listing that is late enough to show it.
 */
static bool awaits_match(struct adapter *c, const struct mutation *o)
{
	struct resource *s = o->resource;
	struct id_map_entry entry;
	struct bytes id;

	if (s->changes.done_us >= s->matched_us ||
	    (o->op != CHANGE_PUT && o->op != CHANGE_READ) ||
	    id_map_get(&s->entries, o->key, &entry) ||
	    adapter_candidates_find(c, s, o->values, &id) > 0)
		return false;
	if (adapter_is_due(c, s->matched_us) && !s->is_listing_awaited) {
		s->is_listing_awaited = true;
		s->changes.due_us = 0;
		c->due_us = adapter_now(c);
	}
	return true;
}

static bool may_write(struct adapter *c, const struct mutation *o)
{
	return !adapter_listing_is_owed(o->resource) &&
	       adapter_is_due(c, o->due_us) &&
	       adapter_is_due(
		       c, o->resource->problems[CALL_PROBLEM_WRITES].due_us) &&
	       adapter_is_due(c, c->rest_us);
}

static bool has_parents(struct adapter *c, struct adapter_job *job,
			struct mutation *o)
{
	struct id_map_entry entry;

	if (!c->translator.is_translated[o->resource->place])
		return true;
	if (o->linked_values)
		o->values = o->linked_values;
	o->linked_values = NULL;
	if (!id_map_get(&o->resource->entries, o->key, &entry))
		return adapter_parents_are_ready(c, job, o, NULL);
	o->is_withheld = NULL;
	return is_already_written(&entry, o, job) ||
	       adapter_parents_are_ready(c, job, o, &entry);
}

/*
 * Does this round only read the record, in order to link it? The mutation then
 * gets no write-ahead record, or the next owner would mistake the existing
 * record for the result of a write.
 */
static bool only_reads(const struct mutation *o)
{
	return o->action == SERVICE_CREATE ? o->pair_id.len && !o->n_lost
					   : o->is_linking && !o->is_compared;
}

static void plan_mutation(struct adapter *c, struct adapter_job *job,
			  struct mutation *o)
{
	struct resource *s = o->resource;
	struct id_map_entry entry;

	if (s->table->is_push) {
		o->action = SERVICE_PUSH;
		o->state = adapter_token_is_spent(c, o) ? MUTATION_DONE
							: MUTATION_PLANNED;
		return;
	}
	if (o->op == CHANGE_TRUNCATE)
		plan_truncate(c, job, o);
	if (o->op == CHANGE_MOVE)
		plan_move(c, job, o);
	if (o->op == CHANGE_TRUNCATE || o->op == CHANGE_MOVE ||
	    awaits_lookup(c, o) || awaits_match(c, o) ||
	    !has_parents(c, job, o) || !passes_pending(c, job, o))
		return;
	const bool is_in_id_map = id_map_get(&s->entries, o->key, &entry);

	if (!(is_in_id_map && is_already_written(&entry, o, job)) &&
	    (mutation_yields(c, o) ||
	     (is_in_id_map && !adapter_referrers_allow(c, job, o))))
		return;
	if (is_in_id_map)
		plan_mapped(c, job, o, &entry);
	else
		plan_unmapped(c, job, o);
	/* After a lost response, no read-back has stored the originals. */
	if (is_in_id_map && o->state == MUTATION_DONE && o->table)
		adapter_original_keep(c, o, &entry);
	if (o->state == MUTATION_PLANNED)
		adapter_baseline_plan(job, o, is_in_id_map ? &entry : NULL);
	if (o->state == MUTATION_PLANNED && !only_reads(o))
		write_ahead_put(c, o, is_in_id_map ? &entry : NULL);
}

/* -- a job ----------------------------------------------------------------- */
static bool has_failed(const struct mutation *o)
{
	return o->state == MUTATION_REJECTED || o->state == MUTATION_LEFT;
}

static bool has_reject_before(const struct adapter_job *job, size_t at)
{
	for (size_t i = 0; i < at; i++)
		if (job->mutations[i].state == MUTATION_REJECTED)
			return true;
	return false;
}

static bool is_in_round(const struct adapter_round *r, const struct mutation *o)
{
	for (size_t i = 0; i < r->n; i++)
		if (r->mutations[i]->resource == o->resource && o->key.len &&
		    bytes_compare(r->mutations[i]->key, o->key) == 0)
			return true;
	return false;
}

/*
 * Is the previous sibling final? A replaced sibling is skipped, because the one
 * before it may not be final.
 */
static bool is_sibling_final(const struct mutation *o)
{
	const struct mutation *sibling = o->sibling;

	while (sibling && sibling->state == MUTATION_REPLACED)
		sibling = sibling->sibling;
	return !sibling || mutation_is_final(sibling);
}

/* The result of one pass over a job's mutations. */
struct walk {
	size_t n_steps;
	bool is_open;     /* a mutation is not final */
	bool has_waiting; /* a mutation can proceed without being resumed */
};

static void step_mutation(struct adapter *c, struct adapter_job *job,
			  struct mutation *o, struct walk *walk)
{
	struct adapter_round *r = &c->round;

	if (o->previous && has_failed(o->previous)) {
		o->state = MUTATION_LEFT;
	} else if ((o->previous && !mutation_is_final(o->previous)) ||
		   (o->sibling && !is_sibling_final(o))) {
		return;
	} else if (o->offer <= job->n_released && may_write(c, o) &&
		   !is_in_round(r, o)) {
		plan_mutation(c, job, o);
	}
	if (o->state == MUTATION_PLANNED)
		r->mutations[r->n++] = o;
	walk->n_steps += o->state != MUTATION_WAITS;
	walk->has_waiting |= !mutation_is_final(o);
	job->has_advanced |= mutation_is_final(o);
}

static size_t size_round(const struct adapter_round *r,
			 const struct adapter_job *job)
{
	const struct resource *s = job->mutations[job->n_final].resource;
	size_t n = r->n_max > ROUND_MIN ? r->n_max : ROUND_MIN;

	if (s && n < s->table->n_at_once)
		n = s->table->n_at_once;
	return n < adapter_round_limit(s) ? n : adapter_round_limit(s);
}

/*
 * Resumes the deferred mutations before `end`, because the records that they
 * wait for may have been written by now.
 */
static void resume_mutations(struct adapter_job *job, size_t end)
{
	size_t n_open = 0;

	for (size_t i = job->n_final; i < job->n_mutations; i++) {
		struct mutation *o = &job->mutations[i];

		if (i < end && o->state == MUTATION_DEFERRED)
			o->state = MUTATION_WAITS;
		n_open += !mutation_is_final(o);
	}
	job->n_stalls = n_open == job->n_open ? job->n_stalls + 1 : 0;
	job->n_open = n_open;
}

/* Returns true if the job has made progress. */
static bool plan_job(struct adapter *c, struct adapter_job *job)
{
	const size_t n_max = size_round(&c->round, job);
	struct walk walk = {0};
	size_t at = job->n_final;

	for (; at < job->n_mutations && c->round.n < n_max &&
	       walk.n_steps < PLAN_STEPS_MAX && adapter_has_room(c);
	     at++) {
		struct mutation *o = &job->mutations[at];

		if (o->is_barrier && o->state != MUTATION_DONE && walk.is_open)
			break;
		if (o->is_barrier && o->state != MUTATION_DONE &&
		    has_reject_before(job, at)) {
			mutations_leave(job, at);
			return true;
		}

		if (o->state == MUTATION_WAITS)
			step_mutation(c, job, o, &walk);

		walk.is_open |= !mutation_is_final(o);
		if (o->is_barrier && walk.is_open)
			break;
	}
	if (!walk.has_waiting && !walk.n_steps)
		resume_mutations(job, at);
	return walk.n_steps || (walk.is_open && !walk.has_waiting);
}

static bool begin_round(struct adapter *c, struct adapter_job *job)
{
	struct adapter_round *r = &c->round;

	if (!job || job->n_final == job->n_mutations)
		return false;
	r->n = r->at = r->n_sent = 0;
	if (r->lease_us < LEASE_US)
		r->lease_us = LEASE_US;
	const bool has_scanned = adapter_referrers_scan(c, job);
	const bool has_got_on = has_scanned || plan_job(c, job);

	job->has_advanced |= has_scanned;
	if (r->n == 0)
		return has_got_on;
	r->job = job;
	r->batch = c->view.batch;
	r->begun_us = adapter_now(c);
	r->until_us = r->begun_us + r->lease_us;
	c->has_moved = true;
	return true;
}

/* Jobs take turns: one that made progress moves to the end of the list. */
bool adapter_plan_turn(struct adapter *c)
{
	for (struct adapter_job **at = &c->jobs; *at; at = &(*at)->next_taken) {
		struct adapter_job *job = *at;

		if (!begin_round(c, job))
			continue;
		*at = job->next_taken;
		while (*at)
			at = &(*at)->next_taken;
		*at = job;
		job->next_taken = NULL;
		return true;
	}
	return begin_round(c, c->keying);
}
