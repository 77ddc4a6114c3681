/* synodctl replicate: follows the sync, and reports progress and problems. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/phrase.h"
#include "node/ctl/health.h"
#include "node/ctl/overview.h"
#include "node/ctl/replicate/lake.h"
#include "node/ctl/replicate/target_schema.h"

/* In the state during a load: the rows that are written, and all rows. */
#define LOAD_FIGURES "load_figures"

enum {
	RECORD_US = 1000000,
	LOAD_POLL_MS = 100,
	FIRST_POLL_MS = 10,
	STREAM_POLL_MS = 1000,
	STREAM_LINE_MS = 60000,
	/* Most problems at the start go away within this time. */
	PROBLEM_CHECK_US = 3000000,
	BLOCKED_MAX_US = 30000000,
	TEXT_BYTES = 256,
};

struct progress_monitor {
	struct replicate *r;
	struct overview overview;
	const Synod__Admin__SyncInfo *sync;
	uint64_t token; /* of the source's position at the start */
	struct lake_wait lake;
	uint64_t problems_seen, problems_shown; /* digests; 0: none */
	int64_t problems_due_us, drops_due_us, blocked_since_us;
	struct phase_meter load, build;
	/* What earlier runs have loaded, and of how many rows; or 0. */
	json_int_t n_earlier_rows, n_earlier_total;
	int64_t record_due_us;
	uint64_t n_built, n_to_build; /* indexes and constraints */
	uint64_t peak_backlog;        /* in log entries */
	int64_t peak_us;
	uint64_t n_orphans; /* rows that wait for their parents */
	int64_t orphans_changed_us;
};

/* Shows the problems of `synodctl status` once they have lasted a while. */
static void report_problems(struct progress_monitor *m)
{
	if (connector_now_us() < m->problems_due_us)
		return;
	struct health *h = mem_zero(1, sizeof *h);
	uint64_t digest = 0;

	m->problems_due_us = connector_now_us() + PROBLEM_CHECK_US;
	health_judge_work(h, &m->overview);
	size_t n = 0;

	/* The texts have counters, so the advice identifies a problem. */
	for (; n < h->n_problems && h->problems[n].level != HEALTH_OK; n++)
		digest += digest64(h->problems[n].next,
				   strlen(h->problems[n].next));
	if (digest == m->problems_seen && digest != m->problems_shown) {
		for (size_t i = 0; i < n; i++) {
			replicate_say(m->r, "warning: %s", h->problems[i].text);
			replicate_say(m->r, "hint: %s", h->problems[i].next);
		}
		if (n == 0)
			replicate_say(m->r, "The problems are resolved.");
		m->problems_shown = digest;
	}
	m->problems_seen = digest;
	free(h);
}

static int refresh(struct progress_monitor *m)
{
	overview_clear(&m->overview);
	const int rc = overview_ask(m->r->c, OVERVIEW_ANYONE, &m->overview);

	if (rc)
		return rc;
	m->sync = overview_sync(&m->overview, REPLICATE_SYNC);
	if (!m->sync)
		return ctl_error(m->r->c, ERR_CHANGED, NULL,
				 "sync " REPLICATE_SYNC
				 " was removed by another command");
	report_problems(m);
	return 0;
}

/* -- catching up ----------------------------------------------------------- */
static const char *find_blocker(const Synod__Admin__SyncInfo *sync)
{
	if (sync->awaits_recovery)
		return sync->problem;
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (strcmp(sync->tasks[i]->state, "blocked") == 0)
			return sync->tasks[i]->problem;
	for (size_t i = 0; i < sync->n_tables; i++)
		if (sync->tables[i]->is_paused)
			return sync->tables[i]->reason;
	return NULL;
}

/* A script must not wait forever for something that needs a person. */
static int check_blocked(struct progress_monitor *m)
{
	const char *why =
		m->r->c->options.is_once ? find_blocker(m->sync) : NULL;

	if (!why || !m->blocked_since_us)
		m->blocked_since_us = connector_now_us();
	else if (connector_now_us() - m->blocked_since_us > BLOCKED_MAX_US)
		return ctl_error(m->r->c, ERR_REFUSED, REPLICATE_RETRY_HINT,
				 "the replication is blocked: %s", why);
	return 0;
}

static void add_time_left(char *text, uint64_t us)
{
	enum { SECOND_US = 1000000 };
	char left[OUTPUT_TEXT_MAX];

	output_put_duration((us / SECOND_US + 1) * SECOND_US, left);
	if (us)
		phrase_add(text, TEXT_BYTES, ", about %s left", left);
}

static void describe_phase(struct phase_meter *m, struct phase_state s,
			   char *text)
{
	enum { MEASURED_MIN_US = 1000000 };

	if (!m->begun_us || s.n_done < m->n_last)
		*m = (struct phase_meter){connector_now_us(), s.n_done, 0};
	const int64_t spent_us = connector_now_us() - m->begun_us;

	m->n_last = s.n_done;
	phrase_add(text, TEXT_BYTES, "%s: %" PRIu64, s.name, s.n_done);
	if (s.n_all > s.n_done)
		phrase_add(text, TEXT_BYTES, " of %s%" PRIu64,
			   s.has_rows ? "about " : "", s.n_all);
	if (s.has_rows)
		phrase_add(text, TEXT_BYTES, " row%s",
			   phrase_s(s.n_all > s.n_done ? s.n_all : s.n_done));
	if (spent_us < MEASURED_MIN_US || s.n_done == m->n_first)
		return;
	const double per_us =
		(double)(s.n_done - m->n_first) / (double)spent_us;

	if (s.has_rows)
		phrase_add(text, TEXT_BYTES, ", %.0f rows/s", per_us * 1e6);
	if (s.n_all > s.n_done)
		add_time_left(text, (uint64_t)((double)(s.n_all - s.n_done) /
					       per_us));
}

void replicate_show_phase(struct replicate *r, struct phase_meter *m,
			  struct phase_state s)
{
	char text[TEXT_BYTES] = "";

	describe_phase(m, s, text);
	replicate_show_progress(r, text, REPLICATE_LINE_MS);
}

/* The node counts from its own start, so the state file carries the figures of
 * a load over to the next run. They only serve the display. */
static void record_load(struct progress_monitor *m, struct phase_state s)
{
	if (connector_now_us() < m->record_due_us)
		return;
	m->record_due_us = connector_now_us() + RECORD_US;
	json_object_set_new(
		m->r->state, LOAD_FIGURES,
		json_pack("[II]", (json_int_t)s.n_done, (json_int_t)s.n_all));
	if (replicate_save_state(m->r, m->r->phase))
		m->r->c->failure = (struct ctl_failure){0};
}

/* Only the node that writes the rows has their number. */
static struct phase_state measure_load(const struct progress_monitor *m,
				       const Synod__Admin__TaskInfo *source,
				       const Synod__Admin__TaskInfo *target)
{
	const bool is_counted = !m->r->is_node_shared;
	const bool is_continued = is_counted && m->n_earlier_total;

	return (struct phase_state){
		.name = "Loading",
		.n_done = is_counted ? (uint64_t)m->n_earlier_rows +
					       target->n_written
				     : source->n_loaded,
		.n_all = is_continued ? (uint64_t)m->n_earlier_total
				      : source->n_to_load,
		.has_rows = true};
}

/* The load lasts until the target has the rows that were read. Returns true
 * while the source is still being read. */
static bool describe_load(struct progress_monitor *m, char *text)
{
	const Synod__Admin__TaskInfo *source =
		overview_task(&m->overview, "source/capture");
	const Synod__Admin__TaskInfo *target =
		overview_task(&m->overview, REPLICATE_SYNC "/target/apply");

	if (!source || !target)
		return false;
	const struct phase_state s = measure_load(m, source, target);

	m->r->n_loaded = s.n_all;
	if (source->n_tables_loading ||
	    (!m->r->is_node_shared && target->behind &&
	     target->n_written < source->n_loaded)) {
		describe_phase(&m->load, s, text);
		if (s.n_done)
			record_load(m, s);
	}
	return source->n_tables_loading;
}

static bool describe_build(struct progress_monitor *m, char *text)
{
	if (m->n_to_build)
		describe_phase(
			&m->build,
			(struct phase_state){"Building indexes and constraints",
					     m->n_built, m->n_to_build, false},
			text);
	return m->n_to_build;
}

/* The source is usually read faster than the target is written. */
static bool describe_backlog(struct progress_monitor *m, char *text)
{
	const Synod__Admin__TaskInfo *t =
		overview_task(&m->overview, REPLICATE_SYNC "/target/apply");

	if (!t || !t->behind || t->per_second <= 0)
		return false;
	if (t->behind > m->peak_backlog) {
		m->peak_backlog = t->behind;
		m->peak_us = connector_now_us();
	}
	const uint64_t n_done = m->peak_backlog - t->behind;

	phrase_add(text, TEXT_BYTES,
		   "Writing the backlog: %" PRIu64 "%%, %.0f rows/s",
		   100 * n_done / m->peak_backlog, t->per_second);
	/* An earlier estimate would be noise. */
	if (n_done > m->peak_backlog / 20)
		add_time_left(text,
			      (uint64_t)(connector_now_us() - m->peak_us) /
				      n_done * t->behind);
	return true;
}

/* What a cutover would wait for; "" if nothing. */
static const char *find_target_wait(struct progress_monitor *m)
{
	static const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_CUTOVER,
		.otherwise = "not a cutover"};
	Synod__Admin__CutoverRequest body;
	struct ctl *c = m->r->c;

	synod__admin__cutover_request__init(&body);
	body.sync = m->sync->name;
	body.token = m->token;
	body.only_waits = true;
	if (m->token)
		body.action = SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__PROGRESS;
	if (ctl_ask(c, &body.base, &due)) {
		/* A pause or an election must not end the replication. */
		c->failure.is_set = false;
		return c->failure.text;
	}
	m->token = c->response->cutover->token;
	m->n_built = c->response->cutover->n_built;
	m->n_to_build = c->response->cutover->n_to_build;
	return body.token ? c->response->cutover->waits_for : "the source";
}

/* What the other direction adds to that. */
static const char *find_two_way_wait(struct progress_monitor *m)
{
	const Synod__Admin__SyncInfo *sync = m->sync;

	for (size_t i = 0; i < sync->n_tables; i++)
		if (strcmp(sync->tables[i]->state, "followed") != 0)
			return "the initial load";
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (strcmp(sync->tasks[i]->state, "running") != 0)
			return sync->tasks[i]->name;
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (sync->tasks[i]->behind &&
		    sync->tasks[i]->applied_index < m->token)
			return "the backlog";
	return "";
}

/* Rows in a cycle of foreign keys are written after the load, in rounds that
 * each add to the backlog. Rows whose parents never come are differences. */
static bool are_orphans_moving(struct progress_monitor *m)
{
	if (m->sync->waiting != m->n_orphans) {
		m->n_orphans = m->sync->waiting;
		m->orphans_changed_us = connector_now_us();
		m->token = 0;
		return true;
	}
	return m->n_orphans &&
	       connector_now_us() - m->orphans_changed_us < BLOCKED_MAX_US;
}

static const char *find_wait(struct progress_monitor *m)
{
	if (lake_is_target(m->r))
		return lake_find_wait(m->r, &m->lake);
	const char *wait = find_target_wait(m);

	if (!wait[0] && m->sync->is_two_way)
		wait = find_two_way_wait(m);
	return !wait[0] && are_orphans_moving(m)
		       ? "rows that reference each other"
		       : wait;
}

/* A move ends with the source's schema, so it does not wait for a person. */
static bool follow_drop(struct progress_monitor *m, bool is_last_chance)
{
	if (!m->r->c->options.is_once ||
	    (!is_last_chance && connector_now_us() < m->drops_due_us))
		return false;
	const bool is_followed = surplus_approve_drop(m->r);

	m->drops_due_us = connector_now_us() + PROBLEM_CHECK_US;
	return is_followed;
}

int replicate_catch_up(struct replicate *r)
{
	struct progress_monitor m = {.r = r};
	int64_t poll_ms = FIRST_POLL_MS;
	int rc;

	(void)json_unpack(json_object_get(r->state, LOAD_FIGURES), "[II]",
			  &m.n_earlier_rows, &m.n_earlier_total);
	while ((rc = refresh(&m)) == 0 && (rc = check_blocked(&m)) == 0) {
		char text[TEXT_BYTES] = "";

		if (m.sync->awaits_recovery) {
			phrase_add(text, sizeof text,
				   "Waiting for your decision on the recovery");
		} else if (!describe_load(&m, text)) {
			const char *wait = find_wait(&m);

			if (follow_drop(&m, !wait[0]))
				continue;
			if (!wait[0])
				break;
			if (!text[0] && !describe_build(&m, text) &&
			    !describe_backlog(&m, text))
				phrase_add(text, sizeof text, "Waiting for %s",
					   wait);
		}
		replicate_show_progress(r, text, REPLICATE_LINE_MS);
		(void)replicate_sleep(poll_ms);
		poll_ms += poll_ms < LOAD_POLL_MS ? poll_ms / 4 : 0;
	}
	replicate_end_progress(r);
	overview_clear(&m.overview);
	if (rc == 0 && json_object_del(r->state, LOAD_FIGURES) == 0)
		rc = replicate_save_state(r, r->phase);
	return rc;
}

/* -- streaming ------------------------------------------------------------- */
int replicate_stream(struct replicate *r)
{
	struct progress_monitor m = {.r = r};
	int rc = 0;

	replicate_defer_signals(true);
	replicate_say(r, "Streaming changes. Press Ctrl-C to stop.");
	while (!replicate_sleep(STREAM_POLL_MS) && (rc = refresh(&m)) == 0) {
		char text[TEXT_BYTES] = "", lag[OUTPUT_TEXT_MAX];

		output_put_duration(m.sync->lag_p50_us, lag);
		phrase_add(text, sizeof text, "Sync %s: %.0f changes/s",
			   output_state_word(m.sync->state),
			   m.sync->per_second);
		if (m.sync->lag_p50_us)
			phrase_add(text, sizeof text, ", lag %s", lag);
		replicate_show_progress(r, text, STREAM_LINE_MS);
	}
	overview_clear(&m.overview);
	return rc;
}
