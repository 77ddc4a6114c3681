/* The life cycle of a job in the adapter. Its rows become mutations, which are
 * queued by key. When all are final, the echo is emitted. The job is answered
 * only after that batch is committed, because it also holds the checkpoint. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/baseline.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/referrers.h"
#include "proto/held.h"
#include "proto/level.h"

#define HOUR_US (3600 * 1000000LL)

/* -- one mutation ---------------------------------------------------------- */
struct adapter_place mutation_stamp(const struct mutation *o)
{
	struct adapter_place place = o->place;

	/* Use the preceding place, because the other row of this place is still
	 * to come. */
	if ((o->shares_place || o->is_withheld) && place.ordinal-- == 0)
		place.index--;
	return place;
}

bool mutation_wrote(const struct mutation *o, const struct id_map_entry *entry)
{
	const struct adapter_place *at = &entry->written;

	return o->table && !o->shares_place &&
	       at->task_id == o->place.task_id && at->index == o->place.index &&
	       at->ordinal == o->place.ordinal;
}

bool mutation_can_resume(const struct adapter *c, const struct mutation *o)
{
	const struct service_table *t = o->resource->table;

	return c->setup.level >= LEVEL_TRANSITIONS && !o->shares_place &&
	       o->action == SERVICE_CREATE && t->can_get && t->can_update;
}

void mutation_done(struct mutation *o, struct id_map_entry *entry)
{
	o->state = MUTATION_DONE;
	if (!entry)
		return;
	if (o->table) {
		entry->written = mutation_stamp(o);
		entry->has_rejected_write = entry->is_unfinished = false;
		adapter_inactive_note(o, entry);
		adapter_baseline_save(o);
	}
	id_map_put(&o->resource->entries, entry);
}

void mutations_leave(struct adapter_job *job, size_t from)
{
	for (size_t i = from; i < job->n_mutations; i++)
		if (job->mutations[i].state < MUTATION_DONE ||
		    job->mutations[i].state == MUTATION_REJECTED)
			job->mutations[i].state = MUTATION_LEFT;
}

void mutation_reject(struct adapter_job *job, struct mutation *o,
		     const char *fmt, ...)
{
	char why[CONNECTOR_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(why, sizeof why, fmt, args);
	va_end(args);
	o->why = arena_strdup(&job->arena, why);
	o->state = MUTATION_REJECTED;
	if (o->is_barrier)
		mutations_leave(job, (size_t)(o - job->mutations) + 1);
}

bool mutation_writes(const struct mutation *o, size_t field)
{
	const struct service_field *f = &o->resource->table->fields[field];
	const enum service_writes writes = f->writes;

	const struct value *v = &o->values[field];

	if ((o->is_unmatched && o->is_unmatched[field]) ||
	    (o->is_unchanged && o->is_unchanged[field]))
		return false;
	if (f->is_private && o->action != SERVICE_CREATE)
		return v->state == VALUE_SET && v->boolean;
	return value_is_told(v) && !(o->is_withheld && o->is_withheld[field]) &&
	       !(f->is_transition && o->values[field].state != VALUE_SET) &&
	       !(o->is_theirs && o->is_theirs[field]) &&
	       (writes == SERVICE_ALWAYS ||
		(writes == SERVICE_AT_CREATE && o->action == SERVICE_CREATE));
}

bool mutation_yields(struct adapter *c, struct mutation *o)
{
	struct id_map_entry entry;

	if (!o->table || !o->table->is_two_way)
		return false;
	if (o->op == CHANGE_READ || o->op == CHANGE_ABSENT) {
		/* A row that was only read on another side must not restore a
		 * deleted record. */
		if (!adapter_emit_is_newer(c, o->resource, o->key,
					   o->place.index) ||
		    id_map_get(&o->resource->entries, o->key, &entry))
			return false;
	} else if (adapter_emit_is_newer(c, o->resource, o->key,
					 o->place.index)) {
		adapter_echo_omit(c, o);
	} else if (!adapter_echo_omits(c, o)) {
		return false;
	}
	o->state = MUTATION_DONE;
	return true;
}

/* -- from rows to mutations ------------------------------------------------ */
static void convert_field(struct adapter_job *job, struct mutation *o,
			  size_t column, size_t at)
{
	const struct service_table *t = o->resource->table;
	const struct service_field *f = &t->fields[at];
	struct value *v = &o->values[at];

	*v = adapter_field_convert(&o->row[column], f->type, &job->arena);
	*v = adapter_ids_normalize(f, v, &job->arena);
	if (f->is_private && v->state == VALUE_NULL)
		*v = (struct value){.state = VALUE_SET,
				    .type = VALUE_BOOL,
				    .boolean = true};
	if (v->state == VALUE_UNREAD)
		mutation_reject(job, o, "field %s: %.*s", f->name,
				(int)v->bytes.len, (const char *)v->bytes.data);
	else if (f->reference &&
		 adapter_ids_split(f->reference, v, &job->arena).is_invalid)
		mutation_reject(job, o,
				"field %s must be a JSON array of keys; "
				"correct the row at its source",
				f->name);
	else if (f->is_private && t->is_public_only && v->state == VALUE_SET &&
		 v->boolean)
		mutation_reject(
			job, o,
			"the row is private, but every record of table %s is public; "
			"discard the dead letter, "
			"and leave such rows out with `where: { SOURCE: private = false }`",
			t->name);
}

/* Converts the row to the types and the order of the service's fields. */
static void convert_mutation(struct adapter_job *job, struct mutation *o)
{
	const struct service_table *t = o->resource->table;

	o->values = arena_zero(&job->arena, t->n_fields, sizeof *o->values);
	for (size_t i = 0; i < o->table->n_columns; i++) {
		const size_t at = adapter_field_find(t, o->table->columns[i]);

		if (at < t->n_fields)
			convert_field(job, o, i, at);
	}
	if (t->key == SERVICE_KEY_PARTS)
		o->values[0] = adapter_key_compose(t, o->values, &job->arena);
	o->key = adapter_key_pack(&o->values[0], &job->arena);
	if (o->key.len == 0 && o->op != CHANGE_TRUNCATE && !o->why)
		mutation_reject(
			job, o,
			"the key is empty or longer than %d bytes" ADVICE_VALUE,
			SERVICE_ID_MAX);
}

static void take_mutation(struct adapter *c, struct adapter_job *job,
			  struct mutation *o, uint64_t checkpoint)
{
	o->resource = resource_find(c, bytes_of_text(o->table->name));
	/* The apply task may have resumed from an older checkpoint. */
	if (job->from_index < checkpoint && o->place.index <= checkpoint)
		o->state = MUTATION_DONE;
	else if (!o->resource)
		mutation_reject(
			job, o,
			"the connection has no table %s; describe it under `tables`",
			o->table->name);
	else if (!o->resource->table->is_push)
		convert_mutation(job, o);
}

static bool supersedes_previous(const struct mutation *o)
{
	/* A later row would omit the repaired fields as unchanged. */
	if (adapter_baseline_is_overridden(o->previous))
		return false;
	for (size_t i = 0; o->op == CHANGE_PUT && i < o->table->n_columns; i++)
		if (!value_is_told(&o->row[i]) &&
		    value_is_told(&o->previous->row[i]))
			return false;
	return (o->op == CHANGE_PUT || o->op == CHANGE_DELETE) &&
	       o->state == MUTATION_WAITS && !o->resource->table->is_push &&
	       /* Merging would reorder a child and its siblings. */
	       (!o->resource->table->parent_field || o->op == CHANGE_DELETE);
}

/*
 * Links a child to its previous sibling, so that the children of one parent are
 * written in log order. `last` maps a table and a parent to the index of their
 * latest mutation.
 */
static void follow_sibling(struct adapter_job *job, struct mutation *o,
			   struct map *last)
{
	const size_t field = o->resource ? o->resource->table->parent_field : 0;
	const size_t place = (size_t)(o - job->mutations);
	struct value_buf name = {0};
	struct bytes found;
	size_t before;

	if (!field || !o->values || o->values[field].state != VALUE_SET)
		return;
	const struct bytes parent =
		adapter_key_pack(&o->values[field], &job->arena);

	value_buf_varint(&name, o->table->id);
	value_buf_put(&name, parent.data, parent.len);
	if (map_get(last, value_buf_view(&name), &found)) {
		memcpy(&before, found.data, sizeof before);
		o->sibling = &job->mutations[before];
	}
	map_put(last, value_buf_view(&name),
		(struct bytes){(const uint8_t *)&place, sizeof place});
	value_buf_free(&name);
}

/*
 * Links a mutation to the previous one of its key, and replaces those that it
 * supersedes. `last` maps a table and a key to the index of their latest
 * mutation.
 */
static void chain_by_key(struct adapter_job *job, struct mutation *o,
			 struct map *last, struct value_buf *buf)
{
	const size_t place = (size_t)(o - job->mutations);
	struct bytes found;
	size_t before;

	buf->len = 0;
	value_buf_varint(buf, o->table->id);
	value_buf_put(buf, o->row_key.data, o->row_key.len);
	if (map_get(last, value_buf_view(buf), &found)) {
		memcpy(&before, found.data, sizeof before);
		o->previous = &job->mutations[before];
		o->previous->shares_place =
			o->previous->place.index == o->place.index &&
			o->previous->place.ordinal == o->place.ordinal;
	}
	for (; o->previous && supersedes_previous(o);
	     o->previous = o->previous->previous) {
		o->previous->state = MUTATION_REPLACED;
		o->previous->replaced_by = o;
		o->is_replay |= o->previous->is_replay;
		o->is_approved |=
			o->previous->is_approved && o->previous->op == o->op;
	}
	map_put(last, value_buf_view(buf),
		(struct bytes){(const uint8_t *)&place, sizeof place});
}

/* -- too many deletes ------------------------------------------------------ */
static bool is_counted_delete(const struct mutation *o,
			      const struct resource *s)
{
	struct id_map_entry entry;

	if (o->resource != s || o->state != MUTATION_WAITS || o->is_approved ||
	    s->table->is_push ||
	    !(o->op == CHANGE_DELETE ||
	      (o->op == CHANGE_ABSENT && o->is_authority)))
		return false;
	return id_map_get(&s->entries, o->key, &entry)
		       ? !adapter_inactive_is_entry(s, &entry)
		       : s->table->key == SERVICE_KEY_ID;
}

/* If there are too many deletes, none is sent, not even the first few. */
static void count_deletes(struct adapter *c, struct adapter_job *job,
			  struct resource *s)
{
	uint64_t n = 0;

	for (size_t i = 0; i < job->n_mutations; i++)
		n += is_counted_delete(&job->mutations[i], s);
	if (n && adapter_wall(c) - s->deletes_us > HOUR_US) {
		s->deletes_us = adapter_wall(c);
		s->n_deletes = 0;
	}
	const uint64_t n_max = resource_allowance(s, s->n_deletes);

	for (size_t i = 0;
	     n && s->n_deletes + n > n_max && i < job->n_mutations; i++)
		if (is_counted_delete(&job->mutations[i], s))
			mutation_reject(
				job, &job->mutations[i],
				"more than %" PRIu64
				" records" HELD_DELETES_TEXT
				"use synodctl dlq replay --held deletes to delete them, "
				"or dlq discard to keep them and drop the later changes queued for them",
				n_max);
}

/* A record that belongs to a new row may have appeared since the last listing:
 * one that has the row's key, or one that matches it in a table that is not
 * polled or just before a replay. The group's creates then wait for one more
 * listing. */
static void refresh_matches(const struct mutation *o)
{
	struct resource *s = o->resource;
	struct id_map_entry entry;

	if (o->state != MUTATION_WAITS ||
	    (o->op != CHANGE_PUT &&
	     !(o->op == CHANGE_READ && o->is_approved)) ||
	    !s->table->can_list || s->n_listings_owed > 1)
		return;
	const struct service_table *t = s->table;
	const bool may_have_key = t->key == SERVICE_KEY_FIELD && !t->is_upsert;
	const bool may_match = s->pairs && (!s->sources || o->is_approved) &&
			       adapter_field_has_match(t);

	if (!(may_have_key || may_match) ||
	    id_map_get(&s->entries, o->key, &entry))
		return;
	/* A listing in progress may have missed the record, so wait for two. */
	s->n_listings_owed = s->changes.begun_us ? 2 : 1;
}

static void take_job(struct adapter *c, struct adapter_job *job)
{
	const uint64_t checkpoint =
		adapter_echo_writer(c, job->task_id)->checkpoint;
	struct map *last = map_new(), *siblings = map_new();
	struct value_buf buf = {0};
	struct adapter_job **at = &c->jobs;

	for (size_t i = 0; i < job->n_mutations; i++) {
		struct mutation *o = &job->mutations[i];

		take_mutation(c, job, o, checkpoint);
		refresh_matches(o);
		adapter_token_make(c, o);
		o->is_barrier =
			o->op == CHANGE_TRUNCATE || o->op == CHANGE_MOVE;
		if (o->is_barrier) {
			map_free(last);
			last = map_new();
		} else if (o->state != MUTATION_DONE) {
			chain_by_key(job, o, last, &buf);
			if (o->state == MUTATION_WAITS)
				follow_sibling(job, o, siblings);
		}
	}
	map_free(siblings);
	map_free(last);
	value_buf_free(&buf);
	for (size_t i = 0; i < c->n_resources; i++) {
		count_deletes(c, job, &c->resources[i]);
		adapter_clears_guard(c, job, &c->resources[i]);
	}
	while (*at)
		at = &(*at)->next_taken;
	*at = job;
}

/* -- the end of a job ------------------------------------------------------ */
static bool is_over(struct adapter_job *job)
{
	while (job->n_final < job->n_mutations &&
	       mutation_is_final(&job->mutations[job->n_final]))
		job->n_final++;
	return job->n_final == job->n_mutations;
}

/* Emits what the API added to our writes right after the echo. The next write
 * to the record would otherwise mistake it for a user's change. */
static void emit_api_changes(struct adapter *c, struct adapter_job *job)
{
	for (size_t i = 0; i < job->n_mutations; i++)
		if (job->mutations[i].previous)
			job->mutations[i].previous->news = NULL;
	for (size_t i = 0; i < job->n_mutations && adapter_has_room(c); i++) {
		const struct mutation *o = &job->mutations[i];
		struct id_map_entry entry;

		if (o->news &&
		    id_map_get(&o->resource->entries, o->key, &entry) &&
		    entry.written.task_id == job->task_id &&
		    !id_map_is_whole(&o->resource->entries, &entry))
			adapter_observe(c, &(struct observation){
						   .resource = o->resource,
						   .record = o->news});
	}
}

static void end_job(struct adapter *c, struct adapter_job *job)
{
	bool is_whole = !job->goes_on;

	for (size_t i = 0; i < job->n_mutations; i++) {
		if (job->mutations[i].state != MUTATION_REJECTED)
			continue;
		is_whole = false;
		adapter_candidates_hold(c, &job->mutations[i]);
		adapter_referrers_note_reject(&job->mutations[i]);
	}
	if (is_whole) {
		adapter_echo(c, job);
		emit_api_changes(c, job);
		adapter_tokens_drop(c, job);
	}
	for (size_t i = 0; i < c->n_resources; i++)
		c->resources[i].due_us = 0;
	c->has_moved = true;
	job->answer_batch = c->view.batch;
}

static const struct err *problem_of_job(const struct adapter *c,
					const struct adapter_job *job)
{
	const struct err *e =
		job->n_final < job->n_mutations
			? adapter_problem_of(
				  c, job->mutations[job->n_final].resource)
			: NULL;

	return e && e->code != ERR_CHANGED ? e : NULL;
}

/*
 * Reports a job's progress, ends the job when all its mutations are final, and
 * answers it when that batch is committed. Returns false if the job has been
 * removed from the list.
 */
static bool advance_job(struct adapter *c, struct adapter_job **at,
			bool *has_worked)
{
	struct adapter_job *job = *at;
	const bool is_wanted =
		job_queue_report(c->queue, job, problem_of_job(c, job));

	if (c->round.job == job && is_wanted)
		return true;
	if (c->round.job == job)
		adapter_round_end(c);
	if (is_wanted && !job->answer_batch && is_over(job)) {
		end_job(c, job);
		*has_worked = true;
	}
	if (is_wanted &&
	    (!job->answer_batch || job->answer_batch > c->confirmed))
		return true;
	*at = job->next_taken;
	job_queue_answer(c->queue, job, NULL);
	return false;
}

bool mutations_turn(struct adapter *c)
{
	bool has_worked = false;

	for (struct adapter_job *job; (job = job_queue_take(c->queue));)
		take_job(c, job);
	for (struct adapter_job **at = &c->jobs; *at;) {
		adapter_echo_writer(c, (*at)->task_id)->heard_us =
			adapter_now(c);
		if (advance_job(c, at, &has_worked))
			at = &(*at)->next_taken;
	}
	if (c->keying && c->round.job != c->keying && is_over(c->keying)) {
		adapter_job_free(c->keying);
		c->keying = NULL;
		for (size_t i = 0; i < c->n_resources; i++)
			c->resources[i].due_us = 0;
	}
	for (size_t i = 0; !c->jobs && !c->keying && i < c->n_resources; i++)
		c->resources[i].problems[CALL_PROBLEM_WRITES].err.code = 0;
	return has_worked;
}

bool mutations_await_log(const struct adapter *c)
{
	for (const struct adapter_job *job = c->jobs; job;
	     job = job->next_taken)
		if (job->answer_batch)
			return true;
	return false;
}

/*
 * Fails all jobs. Their apply tasks then reopen and deliver the rows again, and
 * the ID map shows which of them were written.
 */
void mutations_give_back(struct adapter *c)
{
	struct err e = {0};

	err_set(&e, ERR_CLOSED,
		"the connection's capture is restarting; no action is needed");
	while (c->jobs) {
		struct adapter_job *job = c->jobs;

		c->jobs = job->next_taken;
		job_queue_answer(c->queue, job, &e);
	}
	if (c->keying)
		adapter_job_free(c->keying);
	c->keying = c->round.job = NULL;
}
