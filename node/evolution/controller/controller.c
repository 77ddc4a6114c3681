/* The entry point, the timing of attempts, and the decision for a report. */
#include "node/evolution/controller/controller.h"

#include "base/backoff.h"
#include "base/check.h"
#include "base/digest.h"
#include "node/evolution/controller/internal.h"

enum {
	CONTINUE_US = 20 * CONTROLLER_MS,
	REST_SHARE = 8, /* a rest is this fraction of the facts' age */
	/* How long a report waits for the databases. */
	ONLINE_US = 2 * CONTROLLER_S,
	RESUME_REST_MIN_US = 2 * CONTROLLER_S,
	RESUME_REST_MAX_US = 1024 * CONTROLLER_S,
	/* A resume has succeeded if the table ran for so many rests. */
	RESUME_RESTS = 5,
	/* For a report without a shape. */
	RECOMPILE_RETRY_US = 200 * CONTROLLER_MS,
};

const char *schema_state_name(enum schema_state state)
{
	static const char *const names[SCHEMA__N] = {
		[SCHEMA_CURRENT] = "current",
		[SCHEMA_ALTERING] = "altering",
		[SCHEMA_PENDING] = "pending",
		[SCHEMA_RENAMING] = "renaming",
		[SCHEMA_MISSING] = "missing",
		[SCHEMA_STOPPED] = "stopped",
		[SCHEMA_DENIED] = "denied",
		[SCHEMA_REBUILDING] = "rebuilding"};

	CHECK(state < SCHEMA__N);
	return names[state];
}

/* -- memory ---------------------------------------------------------------- */
struct schema_subject controller_recall(const struct schema_subject *s,
					uint64_t facts, int64_t now_us)
{
	struct schema_subject out = *s;

	if (s->since_us && s->facts == facts)
		return out;
	out.facts = facts;
	out.since_us = now_us;
	out.result = RESULT_NONE;
	out.n_results = 0;
	return out;
}

/* A running action has not seen facts that are noted after its start, so its
 * result must not be attributed to them. */
void schema_note_decision(struct schema_subject *s,
			  const struct schema_decision *d, int64_t now_us)
{
	if (!(s->running & ~(1U << ACTION_BUILD)))
		*s = controller_recall(s, d->facts, now_us);
}

int64_t controller_resume_rest_us(const struct schema_subject *s)
{
	return backoff_delay(RESUME_REST_MIN_US, RESUME_REST_MAX_US,
			     s->n_resumes);
}

void schema_note_attempt(struct schema_subject *s, struct schema_attempt a)
{
	CHECK(a.action != ACTION_NONE && a.action < ACTION__N);
	CHECK(a.ended_us >= a.begun_us);
	/* It has its own pace, beside the attempts to alter the table. */
	if (a.action == ACTION_REBUILD || a.action == ACTION_PAUSE) {
		s->rebuilt_us = a.ended_us;
		return;
	}
	if (a.action == ACTION_RESUME) {
		const bool has_relapsed =
			s->resumed_us &&
			a.ended_us - s->resumed_us <
				RESUME_RESTS * controller_resume_rest_us(s);

		s->n_resumes = has_relapsed ? s->n_resumes + 1 : 0;
		s->resumed_us = a.ended_us;
	}
	s->n_results = s->result == a.result ? s->n_results + 1 : 1;
	s->result = a.result;
	s->ended_us = a.ended_us;
	s->took_us = a.ended_us - a.begun_us;
}

int64_t controller_due_us(const struct schema_subject *s,
			  struct controller_pace pace)
{
	const int64_t rest_us = (s->ended_us - s->since_us) / REST_SHARE;

	if (s->result == RESULT_NONE)
		return s->since_us;
	if (s->result == RESULT_CONTINUE)
		return s->ended_us + CONTINUE_US;
	if (s->result == RESULT_RETRY)
		return s->ended_us + pace.min_us;
	return s->ended_us + (rest_us < pace.min_us   ? pace.min_us
			      : rest_us < pace.max_us ? rest_us
						      : pace.max_us);
}

uint64_t controller_mix(uint64_t digest, uint64_t fact)
{
	return digest64_seed(&fact, sizeof fact, digest);
}

const Synod__Command__Migration *
controller_find_record(const struct schema_facts *f, uint32_t task_id)
{
	for (size_t i = 0; i < f->n_records; i++)
		if (f->records[i]->task_id == task_id)
			return f->records[i];
	return NULL;
}

/* -- reports --------------------------------------------------------------- */
/* The first attempt also alters the targets, which usually spares them a hold
 * and a backfill. If it takes too long, a second one runs beside it. Only one
 * of the two can be committed. Later reports do not queue behind a database
 * that does not answer. */
static struct schema_decision decide_report(const struct schema_facts *f,
					    const struct schema_subject *of)
{
	const struct schema_subject s = controller_recall(of, 0, f->now_us);
	const int64_t first_us = s.blocked_us && s.blocked_us < s.since_us
					 ? s.blocked_us
					 : s.since_us;
	const int64_t offline_us =
		s.has_shape ? first_us + ONLINE_US : INT64_MAX;
	const int64_t rest_us = s.has_shape                ? CONTINUE_US
				: s.result == RESULT_RETRY ? RECOMPILE_RETRY_US
							   : CONTROLLER_S;
	struct schema_decision d = {
		.state = SCHEMA_ALTERING,
		.waits_for = "a revision of the definition",
		.action = f->now_us >= offline_us ? ACTION_RECORD_REPORT
						  : ACTION_FOLLOW_REPORT,
		.due_us = controller_due_us(
			&s, (struct controller_pace){rest_us, rest_us})};

	if (!s.is_awaited || s.result == RESULT_FAILED ||
	    (s.running & 1U << d.action)) {
		d.due_us = f->now_us < offline_us ? offline_us : INT64_MAX;
		d.action = ACTION_NONE;
	}
	return d;
}

struct schema_decision schema_decide(const struct schema_facts *f,
				     const struct schema_subject *s)
{
	if (s->kind == SUBJECT_REPORT)
		return decide_report(f, s);
	struct schema_decision d =
		s->kind == SUBJECT_TABLE  ? controller_decide_table(f, s)
		: s->kind == SUBJECT_SYNC ? controller_decide_sync(f, s)
					  : controller_decide_target(f, s);

	/* Late steps can take hours, so comparisons continue beside them. */
	if (s->running & ~(1U << ACTION_BUILD)) {
		d.action = ACTION_NONE;
		d.due_us = INT64_MAX;
	}
	CHECK((d.state == SCHEMA_CURRENT) == !d.waits_for);
	return d;
}

bool schema_goes_first(const struct schema_decision *a,
		       const struct schema_decision *b)
{
	return a->is_poll != b->is_poll ? b->is_poll : a->due_us < b->due_us;
}
