/* Handles the response to a write. A status code proves little, so a successful
 * write is read back (readback.c), and one that may have succeeded is searched
 * for (write_ahead.c). */
#include "base/backoff.h"
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/link.h"

enum {
	/* After this many attempts the row is at fault, and becomes a dead
	 * letter. */
	STALE_MAX = 50,
	LOST_MAX = 10,
	FORBIDDEN_MAX = 2,
	LOCKED_MAX = 16, /* about 100 seconds */
	LOST_REPORTED = 3,
	SPENT_AFTER = 2,
	LOST_WAIT_US = 25 * 1000, /* doubled each time */
	LOST_WAIT_MAX_US = 12800 * 1000
};

static const char *why_of(const struct service_write *w)
{
	return w->why ? w->why : "the API rejected the request";
}

static void give_key_up(struct adapter *c, struct adapter_attempt *a,
			const char *why)
{
	struct resource *s = a->mutation->resource;

	adapter_event(
		c, "key_not_taken", s, a->entry.key,
		"could not store the key of record %.*s in field %s, so only the ID map has it: %s; "
		"check that the field is writable",
		(int)a->entry.id.len, (const char *)a->entry.id.data,
		s->table->fields[0].name, why);
	a->entry.lacks_key = false;
	a->entry.is_keyless = true;
	mutation_done(a->mutation, &a->entry);
}

/*
 * The first refusal in a job of several rows only defers the mutation, because
 * a child may have been sent before its parent.
 */
void adapter_outcome_refuse(struct adapter *c, struct adapter_attempt *a,
			    const char *why)
{
	struct mutation *o = a->mutation;
	struct adapter_job *job = c->round.job;

	o->refused_version.len = 0;
	if (o->action == SERVICE_PUSH)
		adapter_token_keep(c, o);
	if (!o->table) {
		give_key_up(c, a, why);
	} else if (!o->was_deferred && job->n_mutations > 1 && !o->is_barrier &&
		   o->action != SERVICE_PUSH) {
		o->was_deferred = true;
		o->state = MUTATION_DEFERRED;
	} else {
		mutation_reject(job, o, "%s", why);
		o->is_orphan = a->write->is_orphan;
	}
}

/*
 * Handles a refused write. Some APIs refuse stale and invalid writes alike, so
 * after a conditional update the record is read again. If its version is
 * unchanged, the write was invalid.
 */
static void take_refused(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;

	write_ahead_delete(c, o);
	if (o->action != SERVICE_UPDATE || !t->is_guarded || !t->can_get ||
	    a->write->is_orphan || a->write->version.len == 0 ||
	    ++o->n_stale > STALE_MAX) {
		adapter_outcome_refuse(c, a, why_of(a->write));
		return;
	}
	o->refused_version = adapter_job_keep(c->round.job, a->write->version);
	o->why = arena_strdup(&c->round.job->arena, why_of(a->write));
	o->must_look = true;
	o->state = MUTATION_WAITS;
}

/*
 * Handles a version conflict or a duplicate ID. The refused request may have
 * repeated one of ours that succeeded, so the outcome is treated as unknown if
 * the record can be read.
 */
static void take_stale(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;
	const bool is_create = o->action == SERVICE_CREATE;
	const bool can_look = is_create && t->key != SERVICE_KEY_ID
				      ? t->can_find
				      : t->can_get;

	if (o->action == SERVICE_PUSH || !can_look ||
	    ++o->n_stale > (is_create ? 2 : STALE_MAX)) {
		write_ahead_delete(c, o);
		adapter_outcome_refuse(c, a, why_of(a->write));
		return;
	}
	pending_write_begin(c, o, 0);
	o->must_look = true;
	o->state = MUTATION_WAITS;
}

static void report_lost(struct mutation *o, const struct service_write *w)
{
	struct call_problem *t = &o->resource->problems[CALL_PROBLEM_WRITES];

	if (o->n_lost >= LOST_REPORTED)
		err_set_about(&t->err, w->is_answered ? ERR_BUSY : ERR_NETWORK,
			      o->resource->table->name, NULL, "table %s: %s",
			      o->resource->table->name, why_of(w));
}

static void back_off(struct adapter *c, struct mutation *o, unsigned n)
{
	o->due_us = adapter_now(c) +
		    backoff_delay(LOST_WAIT_US, LOST_WAIT_MAX_US, n);
}

/*
 * Retries a write to a locked record after a delay. The limit keeps a permanent
 * lock from stalling the other rows.
 */
static void take_locked(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;

	if (++o->n_locked >= LOCKED_MAX) {
		write_ahead_delete(c, o);
		adapter_outcome_refuse(c, a, why_of(a->write));
		return;
	}
	back_off(c, o, o->n_locked);
	adapter_round_send_back(c, o);
}

/*
 * Handles a lost response. A message is re-sent until it arrives. Any other
 * write becomes a pending write. A conditional update needs no settle time,
 * because it is harmless if it arrives late.
 */
static void take_lost(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;
	const bool is_guarded = o->action == SERVICE_UPDATE && t->is_guarded;
	const unsigned n = ++o->n_lost;

	back_off(c, o, n);
	o->is_alone = a->write->is_alone;
	o->state = MUTATION_WAITS;
	report_lost(o, a->write);
	if (o->action == SERVICE_PUSH)
		return;
	pending_write_begin(c, o, is_guarded ? 0 : t->settle_us);
	if (n >= LOST_MAX && o->table)
		mutation_reject(c->round.job, o,
				"no response after %u attempts: %s", n,
				why_of(a->write));
	else if (n >= LOST_MAX)
		give_key_up(c, a, why_of(a->write));
}

/* The denial concerns this record only if the table is still readable.
 * Otherwise the mutation stays planned, and the table's writes back off. */
static void take_forbidden(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;

	if (!adapter_observe_is_readable(c, o->resource, NULL) ||
	    ++o->n_forbidden < FORBIDDEN_MAX)
		return;
	write_ahead_delete(c, o);
	o->was_deferred = true; /* Waiting for other rows would not help. */
	adapter_outcome_refuse(c, a, why_of(a->write));
}

static void take_deleted(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;

	write_ahead_delete(c, o);
	adapter_children_drop(c, o->resource, a->entry.id);
	resource_delete(o->resource, &a->entry);
	o->resource->n_deletes += !o->is_approved;
	o->state = MUTATION_DONE;
}

static void take_missing(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;

	write_ahead_delete(c, o);
	if (o->action != SERVICE_UPDATE || ++o->n_stale > 2) {
		adapter_outcome_refuse(
			c, a,
			a->write->why
				? a->write->why
				: "the record does not exist in the API; "
				  "create it there, or discard this dead letter");
		return;
	}
	if (!o->resource->table->can_get)
		resource_delete(o->resource, &a->entry);
	o->must_look = true;
	o->state = MUTATION_WAITS;
}

/* The ID map gets the new ID first, whatever happens to the rest of the
 * write. */
static void take_created(struct adapter *c, struct adapter_attempt *a)
{
	struct resource *s = a->mutation->resource;
	struct id_map_entry other;

	a->entry = (struct id_map_entry){.key = a->mutation->key,
					 .id = a->write->record.id};
	if (s->table->key != SERVICE_KEY_ID &&
	    id_map_by_id(&s->entries, a->entry.id, &other)) {
		adapter_emit_change(c, s, &(struct emission){.key = other.key});
		resource_delete(s, &other);
	}
	resource_add(s, &a->entry);
	adapter_sweep_note(c, s, a->entry.id);
	a->mutation->was_created = true;
	adapter_candidates_note_none(c, a->mutation);
	adapter_children_admit(c, s, a->entry.id);
	if (!s->created_us && s->table->can_list &&
	    (s->table->key == SERVICE_KEY_FIELD ||
	     s->table->key == SERVICE_KEY_MARK))
		s->created_us = adapter_now(c);
}

static void take_sent(struct adapter *c, struct mutation *o)
{
	adapter_token_spend(c, o);
	o->state = MUTATION_DONE;
}

/* Handles one response. Returns true if the record must be read back. */
static bool take_outcome(struct adapter *c, struct adapter_attempt *a)
{
	struct mutation *o = a->mutation;
	const enum service_outcome outcome = a->write->outcome;

	if (outcome == SERVICE_FORBIDDEN)
		take_forbidden(c, a);
	if (outcome == SERVICE_UNSENT || outcome == SERVICE_FORBIDDEN)
		return false;
	if (outcome == SERVICE_REFUSED)
		take_refused(c, a);
	else if (outcome == SERVICE_LOCKED)
		take_locked(c, a);
	else if (outcome == SERVICE_STALE)
		take_stale(c, a);
	else if (outcome == SERVICE_LOST)
		take_lost(c, a);
	else if (o->action == SERVICE_DELETE)
		take_deleted(c, a);
	else if (outcome == SERVICE_MISSING)
		take_missing(c, a);
	else if (o->action == SERVICE_PUSH)
		take_sent(c, o);
	else if (o->action == SERVICE_CREATE)
		take_created(c, a);
	return o->state == MUTATION_PLANNED;
}

/*
 * Called when a create succeeded but its record does not exist. If that keeps
 * happening, the API is replaying its response for a record that has since been
 * deleted, so the idempotency token is replaced.
 */
static void replace_spent_token(struct mutation *o)
{
	if (++o->n_stale > SPENT_AFTER)
		put_u64(o->token, digest64(o->token, sizeof o->token));
}

void adapter_outcomes_take(struct adapter *c, struct adapter_attempt *list,
			   size_t n)
{
	struct resource *s = list[0].mutation->resource;
	struct service_record *asked = arena_zero(&c->turn, n, sizeof *asked);
	size_t *places = arena_zero(&c->turn, n, sizeof *places), n_asked = 0;

	for (size_t i = 0; i < n; i++) {
		const struct service_record *answer = &list[i].write->record;

		if (!take_outcome(c, &list[i]))
			continue;
		if (answer->state != RECORD_WHOLE && s->table->can_get) {
			places[n_asked] = i;
			asked[n_asked++].id = list[i].entry.id;
			continue;
		}
		write_ahead_delete(c, list[i].mutation);
		adapter_readback(c, &list[i],
				 answer->state == RECORD_WHOLE ? answer : NULL);
	}
	if (n_asked && !c->is_stopping)
		adapter_read_all(c, s, asked, n_asked);
	for (size_t i = 0; i < n_asked; i++) {
		struct adapter_attempt *a = &list[places[i]];

		if (asked[i].state == RECORD_WHOLE ||
		    asked[i].state == RECORD_NAMED) {
			write_ahead_delete(c, a->mutation);
			adapter_readback(c, a,
					 asked[i].values ? &asked[i] : NULL);
			continue;
		}
		pending_write_begin(c, a->mutation,
				    a->write->op == SERVICE_CREATE
					    ? s->table->settle_us
					    : 0);
		a->mutation->state = MUTATION_WAITS;
		if (a->write->op == SERVICE_CREATE &&
		    asked[i].state != RECORD_UNASKED)
			replace_spent_token(a->mutation);
	}
}
