/* Sends a round: the mutations whose write-ahead records were committed in one
 * batch, which proves that our epoch was current. Requests may start only until
 * the lease expires, because the next owner waits no longer than that. They are
 * sent a few at a time, to keep the window short between the read of a record
 * and its write. */
#include "base/check.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/replaced.h"

enum { LEASE_MAX_US = 120 * 1000 * 1000, DELETE_LOOK_US = 1000 * 1000 };

void adapter_round_send_back(struct adapter *c, struct mutation *o)
{
	o->state = MUTATION_WAITS;
	/* The token of a create that was lost stays in the connector state. */
	if (o->action == SERVICE_CREATE && o->n_lost &&
	    o->resource->table->is_create_safe)
		pending_write_begin(c, o, 0);
	else
		write_ahead_delete(c, o);
}

void adapter_round_end(struct adapter *c)
{
	struct adapter_round *r = &c->round;
	const int64_t now_us = adapter_now(c), took_us = now_us - r->begun_us;
	const bool is_late = now_us >= r->until_us;

	for (size_t i = 0; i < r->n; i++)
		if (r->mutations[i]->state == MUTATION_PLANNED)
			adapter_round_send_back(c, r->mutations[i]);
	if (is_late)
		r->n_max = r->n_sent;
	else if (r->n >= r->n_max && r->n_sent == r->n)
		r->n_max = 2 * r->n;
	/*
	 * If the lease expired before anything was sent, it is too short for
	 * the log, the rate limit or the API.
	 */
	if (is_late && r->n_sent == 0 && r->lease_us < LEASE_MAX_US)
		r->lease_us *= 2;
	else if (took_us < r->lease_us / 4)
		r->lease_us /= 2;
	r->reads_us = now_us + took_us;
	r->job = NULL;
}

/* -- the read before a write ----------------------------------------------- */
/*
 * Returns the ID of the record to read before the write, or nothing if no read
 * is needed. A conditional write replaces the read if the ID map knows the
 * whole record.
 */
static struct bytes id_to_read_first(struct adapter *c,
				     const struct mutation *o)
{
	const struct resource *s = o->resource;
	const struct service_table *t = s->table;
	struct id_map_entry entry;

	if (o->action == SERVICE_PUSH || !t->can_get)
		return (struct bytes){0};
	if (o->action == SERVICE_CREATE)
		return t->key == SERVICE_KEY_ID
			       ? adapter_key_text(o->key, &c->turn)
			       : o->pair_id;
	if (!id_map_get(&s->entries, o->key, &entry))
		return (struct bytes){0};
	const bool is_guarded = t->is_guarded && !t->is_whole &&
				!t->needs_current && entry.version.len &&
				id_map_is_whole(&s->entries, &entry);

	return is_guarded && o->action == SERVICE_UPDATE && o->table &&
			       o->table->is_two_way && o->op != CHANGE_READ &&
			       !o->must_look && !o->is_linking &&
			       !adapter_replaced_is_wanted(c, o, &entry)
		       ? (struct bytes){0}
		       : entry.id;
}

/* Reads a record for each planned mutation. It has no ID if none was needed. */
static struct service_record *
read_before_write(struct adapter *c, struct mutation **mutations, size_t n)
{
	struct resource *s = mutations[0]->resource;
	struct service_record *all = arena_zero(&c->turn, n, sizeof *all);
	struct service_record *asked = arena_zero(&c->turn, n, sizeof *asked);
	struct service_call call = adapter_call(c, s);
	struct err e = {0};
	size_t n_asked = 0;

	for (size_t i = 0; i < n; i++) {
		all[i].id = id_to_read_first(c, mutations[i]);
		if (all[i].id.len)
			asked[n_asked++] = all[i];
	}
	if (n_asked == 0)
		return all;
	call.until_us =
		adapter_now(c) + (c->round.until_us - adapter_now(c)) / 2;
	const int rc = adapter_read_isolate(
		c, s, asked, n_asked,
		translator_get(&c->translator, &call, asked, n_asked, &e));

	if (rc)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_WRITES], rc,
				     &e);
	adapter_observe_missing(c, s, asked, n_asked);
	for (size_t i = n; i-- > 0;)
		if (all[i].id.len)
			all[i] = asked[--n_asked];
	return all;
}

/* -- what is sent ---------------------------------------------------------- */
/* Is the record's value only the converted copy of the mutation's? */
static bool has_copy(struct adapter *c, const struct mutation *o,
		     const struct service_record *there, size_t field)
{
	const struct service_field *f = &o->resource->table->fields[field];

	return service_is_rich(f) && value_is_told(&o->values[field]) &&
	       adapter_field_compare(f, &o->values[field],
				     &there->values[field],
				     &c->turn) == ADAPTER_TRIMMED;
}

static void report_difference(struct adapter *c, struct mutation *o,
			      const struct service_record *there)
{
	struct adapter_job *job = c->round.job;
	const size_t n = o->table->n_columns;
	struct value *row = arena_zero(&c->turn, n, sizeof *row);

	for (size_t i = 0; i < n; i++) {
		const size_t at = adapter_field_find(o->resource->table,
						     o->table->columns[i]);

		if (at == 0 || at == o->resource->table->file_field)
			row[i] = o->row[i];
		else if (at == o->resource->table->n_fields)
			row[i].state = VALUE_NULL;
		else if (has_copy(c, o, there, at) ||
			 (value_is_told(&o->row[i]) &&
			  adapter_absent_is_in(o, there, at)))
			row[i] = o->row[i];
		else
			row[i] = adapter_field_convert(&there->values[at],
						       o->table->types[i],
						       &c->turn);
	}
	for (size_t i = 0; i < n; i++) {
		if (value_is_told(&row[i]))
			continue;
		mutation_reject(
			job, o,
			"the record in the API differs, and its field %s cannot be read: %.*s",
			o->table->columns[i], (int)row[i].bytes.len,
			(const char *)row[i].bytes.data);
		return;
	}
	mutation_reject(job, o,
			"the record already exists with different values");
	o->existing = adapter_job_keep_values(job, row, n);
}

/*
 * Is this a cyclic reference that is still empty? The record may have been
 * created without it (parents.c).
 */
static bool is_yet_to_link(struct adapter *c, const struct service_field *f,
			   const struct value *there)
{
	return f->reference && f->reference->is_cyclic &&
	       adapter_ids_split(f->reference, there, &c->turn).n == 0;
}

/*
 * Does the record differ from the row in a writable field? The API owns the
 * other fields, and capture brings their values to the other sides.
 */
static bool differs(struct adapter *c, const struct mutation *o,
		    const struct service_record *there)
{
	const struct service_table *t = o->resource->table;

	for (size_t i = 1; i < t->n_fields; i++)
		if (mutation_writes(o, i) &&
		    !adapter_absent_is_in(o, there, i) &&
		    !is_yet_to_link(c, &t->fields[i], &there->values[i]) &&
		    adapter_field_compare(&t->fields[i], &o->values[i],
					  &there->values[i],
					  &c->turn) < ADAPTER_TRIMMED)
			return true;
	return o->op == CHANGE_ABSENT;
}

static bool is_to_send(struct adapter *c, const struct adapter_attempt *a,
		       const struct service_record *there, size_t field)
{
	const struct mutation *o = a->mutation;
	const struct id_map *entries = &o->resource->entries;
	const struct value *v = &o->values[field];

	if (!mutation_writes(o, field))
		return false;
	if (o->action == SERVICE_CREATE)
		return v->state != VALUE_NULL;
	if (adapter_absent_find(entries, &a->entry, field) &&
	    adapter_absent_is_in(o, there, field))
		return adapter_absent_is_edited(o, field);
	if (!there)
		return !o->resource->table->can_get ||
		       !id_map_has_value(entries, &a->entry, field, v);
	if (adapter_edits_judge(a, there, field) == ADAPTER_EDIT_KEPT)
		return false;
	const struct service_field *f = &o->resource->table->fields[field];
	const enum adapter_likeness likeness =
		adapter_field_compare(f, v, &there->values[field], &c->turn);

	return likeness < ADAPTER_TRIMMED ||
	       (likeness == ADAPTER_TRIMMED && o->op != CHANGE_READ &&
		!service_is_rich(f) &&
		!(id_map_knows(entries, &a->entry, field,
			       &there->values[field]) &
		  DIGEST_NORMALIZED));
}

/* Sends only the fields that change, so that concurrent edits of the others
 * survive. Returns false if there are none. */
static bool fill_values(struct adapter *c, const struct adapter_attempt *a,
			const struct service_record *there)
{
	const struct service_table *t = a->mutation->resource->table;
	struct value *values =
		arena_zero(&c->turn, t->n_fields, sizeof *values);
	bool has_any =
		a->mutation->action == SERVICE_CREATE || a->entry.lacks_key;
	size_t transition = 0;

	/* A key that the API did not store is offered again with each update,
	 * as long as the field is empty. */
	const bool is_key_offered = a->entry.is_keyless && there &&
				    adapter_field_is_empty(&there->values[0]);

	a->write->is_keyless = a->entry.is_keyless;
	if ((has_any || is_key_offered) && t->key != SERVICE_KEY_OURS)
		values[0] = a->write->key;
	for (size_t i = 1; i < t->n_fields; i++) {
		if (!is_to_send(c, a, there, i))
			continue;
		if (t->fields[i].is_transition) {
			transition = i;
			continue;
		}
		values[i] = a->mutation->values[i];
		has_any = true;
	}
	/* A transition is a write of its own, after that of the other fields.
	 */
	if (transition && a->mutation->action == SERVICE_UPDATE &&
	    (!has_any || a->mutation->has_only_transition)) {
		memset(values, 0, t->n_fields * sizeof *values);
		values[transition] = a->mutation->values[transition];
		has_any = true;
	}
	a->write->values = values;
	return has_any;
}

static void fill_message(struct adapter *c, const struct adapter_attempt *a)
{
	const struct mutation *o = a->mutation;
	const size_t n = o->table->n_columns;
	struct service_message *m = arena_alloc(&c->turn, sizeof *m);
	struct value *old_key = arena_zero(&c->turn, n, sizeof *old_key);

	*m = (struct service_message){.op = o->op,
				      .is_insert = o->is_insert,
				      .is_key_changed = o->is_key_changed,
				      .commit_us = o->commit_us,
				      .names = o->table->columns,
				      .values = o->row,
				      .before = o->row_before,
				      .n = n,
				      .n_keys = o->table->n_keys};
	if (o->old_row_key.len &&
	    change_key_values(o->old_row_key, old_key, (uint32_t)n) > 0)
		m->old_key = old_key;
	a->write->message = m;
	a->write->key = o->row[0];
}

/* -- preparing a write; prepare*() return true if it is to be sent --------- */
/*
 * Compares a row with its newly linked record. The mutation continues as an
 * update, unless the ledger has to merge the two.
 */
static void compare_linked(struct adapter *c, struct mutation *o,
			   const struct service_record *there)
{
	o->state = MUTATION_WAITS;
	o->is_compared = true;
	if (mutation_is_read(o) && differs(c, o, there))
		report_difference(c, o, there);
}

static void link_record(struct adapter *c, struct mutation *o,
			const struct service_record *there)
{
	o->state = MUTATION_WAITS;
	if (!there || !adapter_link_make(c, o, there))
		return;
	o->action = SERVICE_UPDATE;
	adapter_link_prepare(c, o);
	compare_linked(c, o, there);
}

static bool prepare_create(struct adapter *c, struct adapter_attempt *a,
			   const struct service_record *there)
{
	struct mutation *o = a->mutation;
	struct id_map_entry entry;

	if (o->pair_id.len) {
		link_record(c, o, there);
		return false;
	}
	if (there)
		adapter_observe(c,
				&(struct observation){.resource = o->resource,
						      .record = there});
	if (id_map_get(&o->resource->entries, o->key, &entry))
		o->state = MUTATION_WAITS;
	else if (o->op == CHANGE_PATCH && !o->is_early)
		mutation_reject(
			c->round.job, o,
			"the record to update does not exist in the API; "
			"create it there, or discard this dead letter");
	else if (o->op != CHANGE_PUT && o->op != CHANGE_READ)
		o->state = MUTATION_DONE;
	else if (!o->resource->table->can_create)
		mutation_reject(
			c->round.job, o,
			"the record does not exist, and the table has no 'create' request; add one");
	return o->state == MUTATION_PLANNED && fill_values(c, a, NULL);
}

static bool was_refused_as_invalid(const struct mutation *o,
				   const struct service_record *there)
{
	return o->refused_version.len && there &&
	       bytes_compare(o->refused_version, there->version) == 0;
}

/*
 * Rejects the mutation and returns true if it conflicts with an edit that is
 * kept. Only an operator can retry it.
 */
static bool reject_edit_conflict(struct adapter *c, struct adapter_attempt *a,
				 const struct service_record *there)
{
	for (size_t i = 1; i < a->mutation->resource->table->n_fields; i++) {
		if (!is_to_send(c, a, there, i) ||
		    adapter_edits_judge(a, there, i) != ADAPTER_EDIT_CONFLICT)
			continue;
		adapter_edits_reject(c, a, there, i);
		return true;
	}
	return false;
}

static void offer_replaced(struct adapter *c, const struct adapter_attempt *a,
			   const struct service_record *there)
{
	struct mutation *o = a->mutation;
	const size_t n = o->resource->table->n_fields;
	bool *is_sent = o->action == SERVICE_UPDATE && !o->is_deactivation
				? arena_zero(&c->turn, n, sizeof *is_sent)
				: NULL;

	for (size_t i = 1; is_sent && i < n; i++)
		is_sent[i] = is_to_send(c, a, there, i);
	adapter_replaced_offer(c, o, there, is_sent);
}

static bool prepare_change(struct adapter *c, struct adapter_attempt *a,
			   const struct service_record *there)
{
	struct mutation *o = a->mutation;
	const struct service_table *t = o->resource->table;

	a->write->id = a->entry.id;
	a->write->version = there ? there->version : a->entry.version;
	a->write->current = there;
	a->write->raw = there ? there->raw : (struct bytes){0};
	if (was_refused_as_invalid(o, there))
		adapter_outcome_refuse(c, a, o->why);
	else if (mutation_is_read(o) && there && differs(c, o, there))
		report_difference(c, o, there);
	else if (o->action == SERVICE_UPDATE && there &&
		 reject_edit_conflict(c, a, there))
		return false;
	else if (o->action == SERVICE_UPDATE && !fill_values(c, a, there))
		adapter_readback(c, a, there);
	else if (o->action == SERVICE_UPDATE && adapter_ignored_rejects(c, a))
		return false;
	else if (o->action == SERVICE_UPDATE && !t->can_update)
		mutation_reject(c->round.job, o,
				"the table has no 'update' request; "
				"add one to the connection's `tables`");
	else if (o->action != SERVICE_UPDATE && !t->can_delete)
		mutation_reject(
			c->round.job, o,
			"the row was deleted or left `where`, "
			"but the table has no 'delete' request, so the record stays in the API; "
			"discard this dead letter to keep it; "
			"if it must go (it became private, for example), remove it there first");
	else if (there && adapter_replaced_is_wanted(c, o, &a->entry))
		offer_replaced(c, a, there);
	return o->state == MUTATION_PLANNED;
}

/* The record has a change that cannot be captured yet. A held delete needs a
 * manual decision, for which the other rows must not wait. */
static void await_record(struct adapter *c, struct mutation *o,
			 const struct service_record *there)
{
	const struct resource *s = o->resource;
	const bool is_queued = there->state == RECORD_DELETED &&
			       delete_queue_has(s, there->id);

	if (is_queued && !o->table) {
		o->state = MUTATION_DONE; /* It needs no key. */
		return;
	}
	if (is_queued && delete_queue_needs_decision(c, s)) {
		mutation_reject(
			c->round.job, o,
			"the record was deleted in the API, and max_deletes holds that delete; "
			"restore the record and run synodctl dlq replay, or discard this dead letter");
		return;
	}
	o->due_us = is_queued ? adapter_now(c) + DELETE_LOOK_US
			      : s->problems[CALL_PROBLEM_READS].due_us;
	if (o->due_us < s->unseen_us)
		o->due_us = s->unseen_us;
	o->state = MUTATION_WAITS;
}

static bool prepare(struct adapter *c, struct adapter_attempt *a,
		    const struct service_record *there)
{
	struct mutation *o = a->mutation;
	struct resource *s = o->resource;

	*a->write = (struct service_write){.op = o->action,
					   .is_alone = o->is_alone,
					   .was_locked = o->n_locked > 0};
	memcpy(a->write->token, o->token, sizeof o->token);
	if (o->action == SERVICE_PUSH) {
		fill_message(c, a);
		return true;
	}
	if (there && there->state == RECORD_NAMED && there->is_forbidden) {
		mutation_reject(
			c->round.job, o,
			"the account is not permitted to read the record; "
			"grant it access, then run synodctl dlq replay");
		return false;
	}
	if (there && there->state == RECORD_NAMED) {
		mutation_reject(
			c->round.job, o,
			"the record's ID cannot be used in a `get` request (such as \"..\" in a path); "
			"give the record another ID");
		return false;
	}
	a->write->key =
		adapter_key_value(o->key, s->table->fields[0].type, &c->turn);
	if (o->action == SERVICE_CREATE)
		return prepare_create(c, a, there);
	/* An edit since the link was made is captured after the merge. */
	if (o->is_linking && !o->is_compared && there &&
	    there->state == RECORD_WHOLE) {
		compare_linked(c, o, there);
		return false;
	}
	const struct observation seen = {.resource = s,
					 .record = there,
					 .cannot_wait = true,
					 .is_row_deleted =
						 o->action == SERVICE_DELETE};

	if (there && !adapter_readback_resume(c, o, there) &&
	    !adapter_observe(c, &seen)) {
		await_record(c, o, there);
	} else if (!id_map_get(&s->entries, o->key, &a->entry) ||
		   (there && there->state != RECORD_WHOLE)) {
		o->state = MUTATION_WAITS;
	}
	return o->state == MUTATION_PLANNED && !mutation_yields(c, o) &&
	       (!there || adapter_file_is_unchanged(c, o, there)) &&
	       prepare_change(c, a, there);
}

/* -- sending one slice of a round ------------------------------------------ */
/* Selects the next mutations that have the same table and action. */
static size_t cut_slice(struct adapter_round *r)
{
	struct mutation **mutations = r->mutations + r->at;
	const size_t n_max = mutations[0]->resource->table->n_at_once;
	size_t n = 1;

	for (size_t i = 1; i < r->n - r->at && n < n_max; i++) {
		struct mutation *o = mutations[i];

		if (o->resource != mutations[0]->resource)
			break;
		if (o->action != mutations[0]->action)
			continue;
		for (size_t k = i; k > n; k--)
			mutations[k] = mutations[k - 1];
		mutations[n++] = o;
	}
	return n;
}

static void send_slice(struct adapter *c, struct adapter_attempt *list,
		       size_t n)
{
	struct resource *s = list[0].mutation->resource;
	const struct service_call call = {.table = s->place,
					  .until_us = c->round.until_us,
					  .arena = &c->turn,
					  .purpose = c->purpose};
	struct err e = {0};

	/* No request may precede the commit of its write-ahead record. */
	CHECK(c->round.batch <= c->confirmed);
	const int rc =
		translator_write(&c->translator, &call, list[0].write, n, &e);

	if (rc || list[0].write->outcome != SERVICE_UNSENT)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_WRITES], rc,
				     &e);
	adapter_outcomes_take(c, list, n);
}

/*
 * Reads, prepares and sends the next slice. Returns false if any of its
 * mutations remains unsent.
 */
static bool work_slice(struct adapter *c)
{
	struct adapter_round *r = &c->round;
	const size_t n = cut_slice(r);
	struct mutation **mutations = r->mutations + r->at;

	if (!mutations[0]->table || mutations[0]->op == CHANGE_READ)
		c->purpose = REQUEST_LOAD;
	const struct service_record *records =
		read_before_write(c, mutations, n);
	struct adapter_attempt *list = arena_zero(&c->turn, n, sizeof *list);
	struct service_write *writes = arena_zero(&c->turn, n, sizeof *writes);
	size_t n_list = 0, n_left = 0;

	for (size_t i = 0; i < n; i++) {
		const struct service_record *there =
			records[i].id.len ? &records[i] : NULL;

		if (there && there->state == RECORD_UNASKED)
			continue;
		list[n_list] = (struct adapter_attempt){
			.mutation = mutations[i], .write = &writes[n_list]};
		if (prepare(c, &list[n_list], there))
			n_list++;
		else
			write_ahead_delete(c, mutations[i]);
	}
	if (n_list && !c->is_stopping)
		send_slice(c, list, n_list);
	for (size_t i = 0; i < n; i++) {
		n_left += mutations[i]->state == MUTATION_PLANNED;
		r->job->has_advanced |= mutation_is_final(mutations[i]);
	}
	r->n_sent += n - n_left;
	r->at += n;
	/* Only the rate limit leaves all of them unsent without an error. */
	if (n_left == n && !c->is_stopping && adapter_now(c) >= c->rest_us &&
	    adapter_now(c) >= mutations[0]
				      ->resource->problems[CALL_PROBLEM_WRITES]
				      .due_us)
		r->until_us = 0;
	return n_left == 0;
}

bool adapter_round_turn(struct adapter *c)
{
	struct adapter_round *r = &c->round;

	if (r->batch > c->confirmed)
		return false;
	lookup_expire(&c->translator.lookup);
	if (adapter_now(c) >= r->until_us || !work_slice(c) || r->at == r->n)
		adapter_round_end(c);
	return true;
}
