#include "node/run/schema/queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/hold.h"
#include "node/run/schema/internal.h"

/* Tasks start and stop, and barriers are passed, without an event. */
enum { UPDATE_US = 100 * 1000 };

/* -- entries --------------------------------------------------------------- */
struct schema_facts queue_facts(const struct schema_queue *q)
{
	const struct ground *ground = q->run->ground;
	const struct view *view = q->run->runner.view;

	return (struct schema_facts){.catalog = view->catalog,
				     .tasks = &view->tasks,
				     .records = q->records,
				     .n_records = q->n_records,
				     .level = ground->members.level,
				     .now_us = ground_now_us(q->run->ground),
				     .wall_us = clock_wall_us(&ground->clock),
				     .connector = connectors_at};
}

void queue_add(struct schema_queue *q, struct queue_entry *entry)
{
	entry->next = q->entries;
	entry->is_stale = true;
	q->entries = entry;
}

void queue_remove(struct schema_queue *q, const struct queue_entry *entry)
{
	struct queue_entry **at = &q->entries;

	while (*at != entry)
		at = &(*at)->next;
	*at = entry->next;
}

static bool is_leaders(const struct queue_entry *entry)
{
	return entry->subject.kind == SUBJECT_TABLE ||
	       entry->subject.kind == SUBJECT_SYNC;
}

static int64_t find_due_us(const struct schema_queue *q,
			   const struct schema_decision *d)
{
	return d->is_poll && d->due_us < q->next_poll_us ? q->next_poll_us
							 : d->due_us;
}

bool queue_is_due(const struct schema_queue *q, const struct queue_entry *entry)
{
	return !entry->is_stale && entry->decision.action != ACTION_NONE &&
	       find_due_us(q, &entry->decision) <=
		       ground_now_us(q->run->ground);
}

void queue_begin(struct schema_queue *q, struct queue_entry *entry)
{
	const enum schema_action action = entry->decision.action;

	CHECK(!(entry->subject.running & 1U << action));
	entry->subject.running |= 1U << action;
	entry->begun_us[action] = ground_now_us(q->run->ground);
	entry->is_stale = true;
	q->due_us = 0;
}

void queue_end(struct schema_queue *q, struct queue_entry *entry,
	       enum schema_action action, enum schema_result result)
{
	CHECK(entry->subject.running & 1U << action);
	entry->subject.running &= ~(1U << action);
	if (result != RESULT_NONE)
		schema_note_attempt(
			&entry->subject,
			(struct schema_attempt){action, result,
						entry->begun_us[action],
						ground_now_us(q->run->ground)});
	entry->is_stale = true;
	q->due_us = 0;
}

void queue_wake(struct schema_queue *q)
{
	q->is_woken = true;
	ground_wake(q->run->ground);
}

/* -- the leader's subjects ------------------------------------------------- */
static struct bytes make_key(const struct schema_subject *s, uint64_t *room)
{
	*room = (uint64_t)s->id * (SUBJECT_TARGET + 1) + s->kind;
	return (struct bytes){(const uint8_t *)room, sizeof *room};
}

/* A subject without an action needs no entry. */
static void admit(struct schema_queue *q, const struct schema_facts *f,
		  struct schema_subject s)
{
	struct bytes value;
	uint64_t room = 0;

	if (map_get(q->leader_entries, make_key(&s, &room), &value) ||
	    schema_decide(f, &s).action == ACTION_NONE)
		return;
	struct queue_entry *entry = mem_zero(1, sizeof *entry);

	entry->subject = s;
	map_put(q->leader_entries, make_key(&s, &room), bytes_of_text(""));
	queue_add(q, entry);
}

static bool is_gone(const struct schema_facts *f,
		    const struct schema_subject *s)
{
	return s->kind == SUBJECT_TABLE ? !catalog_current(f->catalog, s->id)
					: !catalog_sync(f->catalog, s->id);
}

static void update_leaders(struct schema_queue *q, const struct schema_facts *f)
{
	const Synod__Definition__Definition *d = catalog_definition(f->catalog);
	uint64_t room = 0;

	for (struct queue_entry **at = &q->entries; *at;) {
		struct queue_entry *entry = *at;

		entry->is_stale = true;
		if (!is_leaders(entry) || entry->subject.running ||
		    (q->is_leader && !is_gone(f, &entry->subject))) {
			at = &entry->next;
			continue;
		}
		*at = entry->next;
		map_delete(q->leader_entries, make_key(&entry->subject, &room));
		free(entry);
	}
	for (size_t i = 0; q->is_leader && d && i < d->n_syncs; i++) {
		const Synod__Definition__Sync *s = d->syncs[i];

		admit(q, f,
		      (struct schema_subject){.kind = SUBJECT_SYNC,
					      .id = s->id});
		for (size_t j = 0; j < s->n_tables; j++)
			admit(q, f,
			      (struct schema_subject){.kind = SUBJECT_TABLE,
						      .id = s->tables[j]->id});
	}
}

static void clear_records(struct schema_queue *q)
{
	while (q->n_records)
		migration_record_free(q->records[--q->n_records]);
	free(q->records);
	q->records = NULL;
}

static void read_records(const struct kv *kv, void *ctx)
{
	struct schema_queue *q = ctx;
	const struct tasks *tasks = &q->run->runner.view->tasks;

	q->records = mem_zero(tasks->n + 1, sizeof(void *));
	for (size_t i = 0; i < tasks->n; i++) {
		q->records[q->n_records] =
			migration_read(kv, tasks->list[i].id);
		q->n_records += q->records[q->n_records] != NULL;
	}
}

/* Checkpoints are far more frequent than changes of the holds, but cause the
 * same event. */
static bool have_holds_changed(struct schema_queue *q)
{
	const struct tasks *tasks = &q->run->runner.view->tasks;
	const uint64_t before = q->holds_digest;

	q->holds_digest = tasks->n_holds;
	for (size_t i = 0; i < tasks->n_holds; i++)
		q->holds_digest += tasks->holds[i].version;
	return q->holds_digest != before;
}

/* Marks the decisions that the events may have outdated. */
static void take_events(struct schema_queue *q, unsigned changed)
{
	const bool is_leader = ground_leads(q->run->ground);
	bool affects_all =
		(changed &
		 (CONTROL_CHANGED_DEFINITION | CONTROL_CHANGED_TASKS)) ||
		((changed & CONTROL_CHANGED_PROGRESS) && have_holds_changed(q));

	if (is_leader != q->is_leader || q->needs_records) {
		q->is_leader = is_leader;
		q->needs_records = false;
		clear_records(q);
		if (is_leader)
			state_read(q->run->ground->state, read_records, q);
		affects_all = true;
	}
	if (affects_all) {
		const struct schema_facts f = queue_facts(q);

		update_leaders(q, &f);
		q->due_us = 0;
	}
	for (struct queue_entry *entry =
		     changed & CONTROL_CHANGED_PROGRESS ? q->entries : NULL;
	     entry; entry = entry->next) {
		entry->is_stale |= entry->subject.kind == SUBJECT_SYNC;
		/* This may be the checkpoint that its plan waits for. */
		if (entry->subject.kind == SUBJECT_TARGET &&
		    entry->subject.plan == PLAN_AWAITS_ROWS)
			q->due_us = 0;
	}
}

/* -- the turn -------------------------------------------------------------- */
static void decide_entries(struct schema_queue *q)
{
	const struct schema_facts f = queue_facts(q);

	for (struct queue_entry *entry = q->entries; entry;
	     entry = entry->next) {
		if (!entry->is_stale &&
		    (entry->decision.action != ACTION_NONE ||
		     f.now_us < entry->decision.due_us))
			continue;
		entry->decision = schema_decide(&f, &entry->subject);
		entry->is_stale = false;
		schema_note_decision(&entry->subject, &entry->decision,
				     f.now_us);
	}
}

static void start_actions(struct schema_queue *q)
{
	struct queue_entry *first = NULL;

	for (struct queue_entry *entry = q->entries; entry;
	     entry = entry->next) {
		const int64_t due_us = find_due_us(q, &entry->decision);

		if (!queue_is_due(q, entry))
			q->due_us = due_us < q->due_us ? due_us : q->due_us;
		else if (entry->subject.kind == SUBJECT_REPORT)
			report_start(q, entry);
		else if (entry->subject.kind == SUBJECT_TARGET)
			target_start(q, entry);
		else if (!first ||
			 schema_goes_first(&entry->decision, &first->decision))
			first = entry;
	}
	if (first && q->is_leader && !q->is_planning)
		table_start(q, first);
}

void schema_queue_turn(struct running *run, unsigned changed)
{
	struct schema_queue *q = run->schema_queue;
	const int64_t now_us = ground_now_us(run->ground);

	if (!run->runner.view)
		return;
	take_events(q, changed);
	if (!atomic_exchange(&q->is_woken, false) && now_us < q->due_us)
		return;
	q->due_us = now_us + UPDATE_US;
	revision_check_turn(q);
	reports_update(q);
	targets_update(q);
	decide_entries(q);
	start_actions(q);
}

void schema_queue_reload(struct running *run)
{
	if (run->schema_queue)
		run->schema_queue->needs_records = true;
}

/* -- life ------------------------------------------------------------------ */
int schema_queue_open(struct running *run, struct err *e)
{
	struct schema_queue *q = mem_zero(1, sizeof *q);
	struct mailbox *mailbox = &run->ground->mailbox;

	q->run = run;
	q->leader_entries = map_new();
	CHECK(pthread_mutex_init(&q->lock, NULL) == 0);
	thread_cond_init(&q->answered);
	run->schema_queue = q;
	if (worker_open(&q->follower, "follower", mailbox, e) ||
	    worker_open(&q->recorder, "recorder", mailbox, e) ||
	    worker_open(&q->inspector, "inspector", mailbox, e) ||
	    worker_open(&q->builder, "builder", mailbox, e))
		return e->code;
	return 0;
}

bool schema_queue_stop(struct running *run, int64_t deadline_us)
{
	struct schema_queue *q = run->schema_queue;

	if (!q)
		return true;
	targets_stop(q);
	return worker_stop(&q->follower, deadline_us) &&
	       worker_stop(&q->inspector, deadline_us) &&
	       worker_stop(&q->builder, deadline_us);
}

void schema_queue_close(struct running *run)
{
	struct schema_queue *q = run->schema_queue;

	if (!q)
		return;
	worker_close(&q->follower);
	worker_close(&q->recorder);
	worker_close(&q->inspector);
	worker_close(&q->builder);
	while (q->entries) {
		struct queue_entry *entry = q->entries;

		q->entries = entry->next;
		if (is_leaders(entry))
			free(entry);
	}
	reports_free(q);
	targets_free(q);
	clear_records(q);
	map_free(q->leader_entries);
	pthread_cond_destroy(&q->answered);
	pthread_mutex_destroy(&q->lock);
	free(q);
	run->schema_queue = NULL;
}
