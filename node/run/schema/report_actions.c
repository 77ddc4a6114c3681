/* A capture that meets a schema change reports it, and repeats the report until
 * a revision restarts it. The same report from several calls is one subject. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/log.h"
#include "cluster/core/security/scrub.h"
#include "node/run/log_next.h"
#include "node/run/schema/evolve_work.h"
#include "node/run/schema/internal.h"

enum { FORGET_US = 2 * 1000 * 1000 }; /* after the capture last asked */

struct report {
	struct queue_entry entry; /* first */
	struct report *next;
	struct arena arena;
	/* NULL: the table must be recompiled, perhaps for a wider column. */
	struct capture_shape *shape;
	char column[ERR_COLUMN_MAX];
	uint32_t connection_id; /* with a shape */
	/* Of the definition that the capture runs by: the side if there is a
	 * shape, and otherwise the table. */
	uint64_t digest;
	bool is_queued;
	uint32_t checked_revision; /* at which it was still current */

	/* Under the lock. */
	int64_t asked_us;
	bool is_done; /* without a shape: the capture has yet to hear that */
	struct err refusal;
};

static uint64_t digest_message(const ProtobufCMessage *m)
{
	uint8_t *packed = mem_alloc(protobuf_c_message_get_packed_size(m) + 1);
	const uint64_t digest =
		digest64(packed, protobuf_c_message_pack(m, packed));

	free(packed);
	return digest;
}

/* -- on the capture's thread ----------------------------------------------- */
struct report_key {
	uint32_t table_id, connection_id;
	uint64_t digest;
	const struct capture_shape *shape;
	const char *column;
};

static bool is_about(const struct report *r, const struct report_key *asked)
{
	return r->entry.subject.id == asked->table_id &&
	       r->digest == asked->digest && r->asked_us &&
	       (asked->shape
			? r->shape && r->shape->digest == asked->shape->digest
			: !r->shape && strcmp(r->column, asked->column) == 0);
}

static struct report *add_report(struct schema_queue *q,
				 const struct report_key *asked)
{
	struct report *r = mem_zero(1, sizeof *r);

	arena_init(&r->arena, 4096);
	r->entry.subject =
		(struct schema_subject){.kind = SUBJECT_REPORT,
					.id = asked->table_id,
					.has_shape = asked->shape != NULL};
	if (asked->shape)
		r->shape = capture_shape_copy(asked->shape, &r->arena);
	else
		(void)snprintf(r->column, sizeof r->column, "%s",
			       asked->column);
	r->connection_id = asked->connection_id;
	r->digest = asked->digest;
	r->next = q->reports;
	q->reports = r;
	return r;
}

static int ask_queue(struct schema_queue *q, const struct report_key *asked,
		     struct err *e)
{
	pthread_mutex_lock(&q->lock);
	struct report *r = q->reports;

	while (r && !is_about(r, asked))
		r = r->next;
	if (!r)
		r = add_report(q, asked);
	const int rc = r->refusal.code ? err_copy(e, &r->refusal) : r->is_done;

	r->is_done = false;
	if (rc <= 0)
		r->asked_us = rc ? 0 : ground_now_us(q->run->ground);
	pthread_mutex_unlock(&q->lock);
	queue_wake(q);
	return rc;
}

int schema_queue_report(struct running *run,
			const Synod__Definition__Side *side,
			const struct capture_shape *shape, struct err *e)
{
	return ask_queue(
		run->schema_queue,
		&(struct report_key){.table_id = shape->table_id,
				     .connection_id = side->connection_id,
				     .digest = digest_message(&side->base),
				     .shape = shape},
		e);
}

int schema_queue_recompile(struct running *run,
			   const Synod__Definition__Table *table,
			   const char *column, struct err *e)
{
	return ask_queue(
		run->schema_queue,
		&(struct report_key){.table_id = table->id,
				     .digest = digest_message(&table->base),
				     .column = column},
		e);
}

/* -- the subjects ---------------------------------------------------------- */
/* A revision that changes the side restarts its capture, which reports again if
 * it still has to. */
static bool is_report_current(const struct catalog *catalog, struct report *r)
{
	const struct catalog_table *t =
		catalog_current(catalog, r->entry.subject.id);
	const Synod__Definition__Side *side = catalog_side(t, r->connection_id);

	if (r->checked_revision == catalog_revision(catalog))
		return true;
	if (!t || (r->shape && !side) ||
	    digest_message(r->shape ? &side->base : &t->table->base) !=
		    r->digest)
		return false;
	r->checked_revision = catalog_revision(catalog);
	return true;
}

static void free_report(struct report **at)
{
	struct report *r = *at;

	*at = r->next;
	arena_free(&r->arena);
	free(r);
}

void reports_update(struct schema_queue *q)
{
	const int64_t now_us = ground_now_us(q->run->ground);
	int64_t oldest_us = 0;

	pthread_mutex_lock(&q->lock);
	for (const struct report *r = q->reports; r; r = r->next)
		if (r->shape &&
		    (r->entry.subject.running & 1U << ACTION_FOLLOW_REPORT) &&
		    (!oldest_us || r->entry.subject.since_us < oldest_us))
			oldest_us = r->entry.subject.since_us;
	for (struct report **at = &q->reports; *at;) {
		struct report *r = *at;
		struct schema_subject *s = &r->entry.subject;
		const bool is_asked =
			r->asked_us && now_us - r->asked_us < FORGET_US;

		if (!r->is_queued)
			queue_add(q, &r->entry);
		r->is_queued = r->entry.is_stale = true;
		s->blocked_us = oldest_us;
		s->is_awaited = is_asked &&
				(r->shape || r->asked_us > s->ended_us) &&
				is_report_current(runner_catalog(q->run), r);
		if (is_asked || s->running) {
			at = &r->next;
			continue;
		}
		queue_remove(q, &r->entry);
		free_report(at);
	}
	pthread_mutex_unlock(&q->lock);
}

void reports_free(struct schema_queue *q)
{
	while (q->reports)
		free_report(&q->reports);
}

/* -- the actions ----------------------------------------------------------- */
static const char *advise_approval(const struct catalog_table *t,
				   char out[LOG_QUOTE_MAX])
{
	(void)snprintf(
		out, LOG_QUOTE_MAX,
		"the table is paused; "
		"review the change with synodctl schema show %u, "
		"then accept it with synodctl schema approve %u, "
		"or correct the table in the database and run: synodctl sync resume %.200s --table %.400s",
		t->table->id, t->table->id, SHELL_Q(t->sync->name),
		SHELL_Q(t->table->name));
	return out;
}

static void log_failure(const struct evolve_work *w, const struct err *e)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(w->run), w->ask.table_id);
	char buf[LOG_QUOTE_MAX];
	const char *next = "synodctl status  # Synod retries automatically";

	if (!t)
		next = "synodctl status";
	else if (e->code == ERR_SCHEMA)
		next = advise_approval(t, buf);
	else if (!evolve_is_transient(e->code))
		next = log_next_paused(t, buf);
	log_event(LOG_WARN, "schema_not_evolved",
		  "table=%u name=%s why=%s next=%s", w->ask.table_id,
		  LOG_Q(t ? t->table->name : ""),
		  LOG_Q(SCRUB(runner_catalog(w->run), e)), LOG_Q(next));
}

static void on_report_ended(struct evolve_work *w, const struct err *e)
{
	struct schema_queue *q = w->run->schema_queue;
	struct report *r = w->owner;
	const bool is_refused = e && !evolve_is_transient(e->code);

	if (!q)
		return;
	if (e && !r->shape)
		log_failure(w, e);
	pthread_mutex_lock(&q->lock);
	r->is_done = !e && !r->shape && !w->evolution.definition;
	if (is_refused)
		r->refusal = *e;
	queue_end(q, &r->entry,
		  w->ask.is_offline ? ACTION_RECORD_REPORT
				    : ACTION_FOLLOW_REPORT,
		  is_refused ? RESULT_FAILED
		  : e        ? RESULT_RETRY
			     : RESULT_CHANGED);
	pthread_mutex_unlock(&q->lock);
}

void report_start(struct schema_queue *q, struct queue_entry *entry)
{
	struct report *r = (struct report *)entry;
	const struct catalog_table *t =
		catalog_table(runner_catalog(q->run), entry->subject.id);
	const bool follows =
		t->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW;
	const struct evolve_request ask = {
		.table_id = entry->subject.id,
		.goal = !r->shape && follows ? EVOLVE_FOLLOW : EVOLVE_PROPAGATE,
		.column = r->column,
		.shape = r->shape,
		.shape_at = r->connection_id,
		.is_halted = !r->shape,
		.is_offline = entry->decision.action == ACTION_RECORD_REPORT};
	struct evolve_work *w = evolve_work_new(q->run, &ask);

	queue_begin(q, entry);
	w->ended = on_report_ended;
	w->owner = r;
	evolve_work_start(w, ask.is_offline ? &q->recorder : &q->follower);
}
