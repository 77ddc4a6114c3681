/* synodctl sync wait (docs/internals/design/wait.md). Each step is taken when
 * the node reports that the one before it is complete, and may be repeated:
 *
 *   start ─MARK─▶ marked ─FLUSH or HOLD─▶ flushed ─▶ done, or the job runs
 *     ▲─────────────┴── rows are being copied ──┘ */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/phrase.h"
#include "base/rng.h"
#include "base/shell.h"
#include "node/ctl/command.h"
#include "node/ctl/held_job.h"
#include "node/ctl/stop.h"
#include "proto/sync_hold.h"

#define ACTION(name) SYNOD__ADMIN__WAIT_REQUEST__ACTION__##name
#define STATE(name) SYNOD__ADMIN__WAIT_RESPONSE__STATE__##name

enum {
	US_PER_MS = 1000,
	LIMIT_DEFAULT_MS = 60 * 60 * 1000,
	POLL_FIRST_MS = 10,
	POLL_LAST_MS = 250,
	JOB_POLL_MS = 50,
	RENEW_MS = 2000,
	NOTE_FIRST_MS = 1000,
	NOTE_AGAIN_MS = 10000,
	TEXT_BYTES = 700,
};
/* The places of the flags in ctl_options.own. */
enum { WAIT_HOLD, WAIT_LIMIT };

struct sync_wait {
	struct ctl *c;
	struct stop stop;
	Synod__Admin__WaitRequest body;
	struct link_answer answer; /* to the last request */
	bool has_contact;          /* a node has answered once */
	bool may_hold;             /* HOLD was sent, and RELEASE was not */
	int64_t begun_ms, renewed_ms, renewal_due_ms, note_due_ms;
	char awaited[TEXT_BYTES];
};

static const struct column columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"targets", "TARGETS", COLUMN_LIST, 0},
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"waited_s", "WAITED", COLUMN_SECONDS, 0},
};
SHAPE(sync_wait, columns);

static int64_t monotonic_ms(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock) / US_PER_MS;
}

/* -- requests -------------------------------------------------------------- */
/* Returns an ERR_ code. */
static int send_action(struct sync_wait *w,
		       Synod__Admin__WaitRequest__Action action)
{
	struct link *link = &w->c->link;

	link_answer_clear(&w->answer);
	link_forgive(link);
	link->is_pinned = false;
	link->refuses_stale = true;
	w->body.action = action;
	const int rc = link_call_any(link, &w->body.base,
				     ctl_timeout_ms(w->c, 0), &w->answer);

	if (rc)
		return rc;
	w->has_contact = true;
	if (w->answer.response->body_case ==
	    (action == ACTION(PROGRESS) ? SYNOD__ADMIN__RESPONSE__BODY_WAIT
					: SYNOD__ADMIN__RESPONSE__BODY_DONE))
		return 0;
	return err_set(&w->answer.e, ERR_FORMAT,
		       "the node sent an unexpected response; "
		       "check that the versions of synodctl and synodd match");
}

/* A failover ends by itself. A wrong endpoint does not, and is reported at
 * once. */
static bool may_retry(const struct sync_wait *w)
{
	const struct link_answer *a = &w->answer;

	if (a->e.code == ERR_NO_LEADER || a->e.code == ERR_UNKNOWN_FATE ||
	    a->lacks_quorum)
		return true;
	return w->has_contact &&
	       (a->is_declined || a->e.code == ERR_NETWORK ||
		a->e.code == ERR_TIMEOUT || a->e.code == ERR_CLOSED ||
		a->e.code == ERR_BUSY);
}

/* -- the hold -------------------------------------------------------------- */
/* Returns an ERR_ code. */
static int renew_lease(struct sync_wait *w)
{
	const int64_t sent_ms = monotonic_ms();
	const int rc = send_action(w, ACTION(RENEW));

	if (rc == 0)
		w->renewed_ms = sent_ms;
	w->renewal_due_ms = monotonic_ms() + (rc ? POLL_LAST_MS : RENEW_MS);
	return rc;
}

static bool has_lease(const struct sync_wait *w)
{
	return monotonic_ms() - w->renewed_ms < SYNC_HOLD_LEASE_MS;
}

/* Like stop_wait(), but it also pauses after a signal. */
static void pause_for_job(struct sync_wait *w, const struct held_job *job)
{
	w->stop.is_asked = false;
	if (stop_wait(&w->stop, JOB_POLL_MS))
		held_job_terminate(job);
}

static void release_hold(struct sync_wait *w)
{
	if (!w->may_hold)
		return;
	w->may_hold = false;
	while (send_action(w, ACTION(RELEASE))) {
		if (may_retry(w) && has_lease(w) &&
		    !stop_wait(&w->stop, POLL_LAST_MS))
			continue;
		ctl_note(
			w->c,
			"could not release the hold, which expires by itself within %d s: %s",
			SYNC_HOLD_LEASE_MS / 1000, w->answer.e.text);
		break;
	}
}

/* -- waiting --------------------------------------------------------------- */
static void note_progress(struct sync_wait *w, const char *what,
			  const char *detail)
{
	const int64_t now_ms = monotonic_ms();

	w->awaited[0] = '\0';
	phrase_add(w->awaited, sizeof w->awaited, "%s", what);
	if (detail[0])
		phrase_add(w->awaited, sizeof w->awaited, " (%s)", detail);
	if (now_ms < w->note_due_ms)
		return;
	ctl_note(w->c, "waiting for %s", w->awaited);
	/* The notes become rarer as the wait gets longer. */
	const int64_t waited_ms = now_ms - w->begun_ms;

	w->note_due_ms = now_ms + (waited_ms < NOTE_AGAIN_MS ? waited_ms
							     : NOTE_AGAIN_MS);
}

/* Returns an ERR_ code. */
static int take_next_step(struct sync_wait *w)
{
	Synod__Admin__WaitRequest *body = &w->body;
	const bool holds = body->token && body->holder;

	if (holds) {
		w->may_hold = true;
		w->renewed_ms = monotonic_ms();
		w->renewal_due_ms = w->renewed_ms + RENEW_MS;
	}
	const int rc = send_action(w, holds         ? ACTION(HOLD)
				      : body->token ? ACTION(FLUSH)
						    : ACTION(MARK));

	/* Another job was faster. The next progress report names it. */
	if (rc == ERR_CHANGED && holds)
		return 0;
	if (rc == 0)
		*(body->token ? &body->index : &body->token) =
			w->answer.response->done->index;
	return rc;
}

enum wait_outcome { WAIT_GOES_ON, WAIT_STEPPED, WAIT_OVER, WAIT_FAILED };

/* After WAIT_OVER, w->answer is READY or BLOCKED. After WAIT_FAILED, it has an
 * error. */
static enum wait_outcome poll_node(struct sync_wait *w)
{
	/* The progress report shows whether the hold was lost. */
	if (w->may_hold && monotonic_ms() >= w->renewal_due_ms)
		(void)renew_lease(w);
	if (send_action(w, ACTION(PROGRESS)))
		return WAIT_FAILED;
	const Synod__Admin__WaitResponse *r = w->answer.response->wait;

	if (r->state == STATE(BLOCKED) ||
	    (r->state == STATE(READY) && w->body.index))
		return WAIT_OVER;
	if (r->state == STATE(READY))
		return take_next_step(w) ? WAIT_FAILED : WAIT_STEPPED;
	note_progress(w, r->text, r->detail);
	if (r->state == STATE(COPYING)) {
		w->body.token = w->body.index = 0;
		release_hold(w);
	}
	return WAIT_GOES_ON;
}

static int fail_unfinished(struct sync_wait *w, bool is_interrupted)
{
	char hint[LINK_HINT_MAX] = "";

	phrase_add(hint, sizeof hint, "synodctl sync show %s",
		   SHELL_Q(w->body.sync));
	return ctl_pending(w->c, hint, "%s while sync %s was waiting for %s",
			   is_interrupted ? "interrupted" : "the time ran out",
			   w->body.sync, w->awaited);
}

/* Returns the exit code. After 0, w->answer is READY. */
static int await_targets(struct sync_wait *w)
{
	const int64_t given_ms = w->c->options.own[WAIT_LIMIT].ms;
	const int64_t limit_ms = given_ms ? given_ms : LIMIT_DEFAULT_MS;
	int64_t poll_ms = POLL_FIRST_MS;

	for (enum wait_outcome x; (x = poll_node(w)) != WAIT_OVER;) {
		if (x == WAIT_FAILED && !may_retry(w))
			return ctl_fail(w->c, &w->answer.e, w->answer.hint);
		if (x == WAIT_FAILED)
			note_progress(w, "the cluster", w->answer.e.text);
		if (x == WAIT_STEPPED)
			poll_ms = POLL_FIRST_MS;
		else if (poll_ms < POLL_LAST_MS)
			poll_ms += poll_ms / 4;
		if (stop_wait(&w->stop, poll_ms))
			return fail_unfinished(w, true);
		if (monotonic_ms() - w->begun_ms >= limit_ms)
			return fail_unfinished(w, false);
	}
	const Synod__Admin__WaitResponse *r = w->answer.response->wait;

	if (r->state == STATE(READY) && r->detail[0])
		ctl_note(w->c, "warning: %s", r->detail);
	if (r->state == STATE(READY))
		return 0;
	(void)ctl_error(w->c, ERR_REFUSED, r->hint,
			"sync %s cannot catch up, because %s", w->body.sync,
			r->text);
	return EXIT_UNHEALTHY;
}

static void show_result(struct sync_wait *w)
{
	const Synod__Admin__WaitResponse *r = w->answer.response->wait;
	char targets[LIMIT_CONNECTIONS * (LIMIT_NAME_BYTES + 1)] = "";

	for (size_t i = 0; i < r->n_targets; i++)
		phrase_add(targets, sizeof targets, "%s%s", i ? "\n" : "",
			   r->targets[i]);
	output_begin(&w->c->output, columns, N_OF(columns));
	output_row(
		&w->c->output,
		(struct cell[N_OF(columns)]){
			cell_text(w->body.sync), cell_text(targets),
			cell_number(r->index),
			cell_number((uint64_t)(monotonic_ms() - w->begun_ms) *
				    US_PER_MS)});
}

/* -- the job --------------------------------------------------------------- */
/*
 * Renews the lease until the job has ended, and once more after that. The
 * cluster refuses a renewal once the hold is gone, so the last one proves that
 * the hold lasted throughout. Returns false if it did not, or if that is
 * unknown.
 */
static bool guard_job(struct sync_wait *w, struct held_job *job)
{
	for (;; pause_for_job(w, job)) {
		const bool is_running = held_job_is_running(job);

		if (is_running && monotonic_ms() < w->renewal_due_ms)
			continue;
		const int rc = renew_lease(w);

		if (rc && !(may_retry(w) && has_lease(w)))
			return false;
		if (rc == 0 && !is_running)
			return true;
	}
}

static int run_job(struct sync_wait *w)
{
	struct ctl *c = w->c;
	struct held_job job = {0};
	struct err e = {0};

	ctl_note(c, "%s is held at log entry %" PRIu64 " while %s runs",
		 w->body.sync, w->answer.response->wait->index, c->args[1]);
	if (held_job_start(&job, c, c->args + 1, &w->stop, &e))
		return ctl_fail(c, &e, NULL);
	if (guard_job(w, &job)) {
		if (job.status)
			(void)ctl_error(c, ERR_REFUSED, NULL,
					"%.100s exited with %d", c->args[1],
					job.status);
		return job.status;
	}
	ctl_note(c, "the hold is lost, so %s is being stopped", c->args[1]);
	held_job_terminate(&job);
	while (held_job_is_running(&job))
		pause_for_job(w, &job);
	return ctl_error(
		c, ERR_CHANGED, "run the command again",
		"sync %s did not stay held, so %.100s may have read changing tables: %s",
		w->body.sync, c->args[1], w->answer.e.text);
}

/* -- the command ----------------------------------------------------------- */
static int check_job_arguments(struct ctl *c, bool holds)
{
	if (c->world->host && (holds || c->n_args > 1))
		return ctl_usage(c, "a node runs no programs; "
				    "use --hold with synodctl");
	if (holds && c->n_args < 2)
		return ctl_usage(c,
				 "--hold requires a command, as in: "
				 "synodctl sync wait NAME --hold -- dbt build");
	if (!holds && c->n_args > 1)
		return ctl_usage(c,
				 "unexpected argument '%.64s'; "
				 "to run a command, add --hold",
				 c->args[1]);
	return 0;
}

static int run_sync_wait(struct ctl *c)
{
	const bool holds = c->options.own[WAIT_HOLD].is_on;
	struct sync_wait w = {
		.c = c, .begun_ms = monotonic_ms(), .awaited = "its sources"};
	struct err e = {0};
	int rc = check_job_arguments(c, holds);

	if (rc)
		return rc;
	if (stop_begin(&w.stop, &e))
		return ctl_fail(c, &e, NULL);
	synod__admin__wait_request__init(&w.body);
	w.body.sync = c->args[0];
	w.note_due_ms = w.begun_ms + NOTE_FIRST_MS;
	while (holds && !w.body.holder)
		rng_entropy(&w.body.holder, sizeof w.body.holder);
	rc = await_targets(&w);
	/* Otherwise the standard output belongs to the job. */
	if (rc == 0 && (!holds || output_is_json(&c->output)))
		show_result(&w);
	if (rc == 0 && holds)
		rc = run_job(&w);
	else if (rc == 0)
		ctl_note(c, "sync %s has caught up", w.body.sync);
	release_hold(&w);
	link_answer_clear(&w.answer);
	stop_end(&w.stop);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_SWITCH(
		"hold", 0, own[WAIT_HOLD].is_on,
		"then run COMMAND, and keep all targets at one source transaction until it ends"),
	OPTION_AGE("wait", 0, "TIME", own[WAIT_LIMIT].ms,
		   "wait at most TIME (default 1h; then exit with 7); "
		   "this does not limit COMMAND"),
	{0},
};

const struct ctl_command command_sync_wait = {
	.noun = "sync",
	.verb = "wait",
	.args = "NAME [-- COMMAND...]",
	.summary = "wait until the targets have all that the source committed",
	.detail =
		"The command succeeds when every target has all changes that were committed before it started. "
		"It also waits for initial loads and resynchronizations, "
		"and makes targets that are written at intervals or in batches write at once. "
		"It exits with 5 if the sync has dead letters, or held, paused or switched-off tables, "
		"or is itself paused or in shadow mode. "
		"With --hold, capture continues while COMMAND runs, "
		"and the exit code is that of COMMAND. "
		"If synodctl is killed, the hold expires after 30 seconds. "
		"If the hold is lost, COMMAND gets SIGTERM, and the exit code is 4.",
	.flags = flags,
	.examples = {"synodctl sync wait warehouse --wait 10m",
		     "synodctl sync wait warehouse --hold -- dbt build"},
	.risk = RISK_SAFE,
	.args_max = -1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/wait",
		  .args = "name",
		  .without = "hold",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_sync_wait}},
	.group = GROUP_SYNC,
	.order = 155,
	.run = run_sync_wait,
};
