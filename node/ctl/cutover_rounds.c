#include "node/ctl/cutover_rounds.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/reconcile/compare_view.h"
#include "node/ctl/reconcile/reconcile.h"

#define ACTION(name) SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__##name

enum {
	US_PER_MS = 1000,
	POLL_FIRST_MS = 4,
	POLL_MS = 100,
	NOTE_AFTER_MS = 1000,
	WAIT_DEFAULT_MS = 10 * 60 * 1000,
	/* A script has normally stopped the applications beforehand. */
	UNATTENDED_WAIT_MS = 30 * 1000,
	/* The source must be quiet for this long. The time stamp of its last
	 * commit may vouch for half of that. */
	QUIET_MS = 2000,
	LAST_STEPS_MS = 800,
	/* The work of the last round begins after such a pause in the writes.
	 */
	PAUSE_MS = 300,
	/* After a round this short, further ones would gain little. */
	SHORT_ROUND_MS = 1000,
	/* Until the applications stop, rounds take at most this share of the
	 * time. */
	ROUND_SHARE_DIVISOR = 5,
	TEXT_BYTES = 400,
};

static int64_t cutover_now_us(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

static int64_t ms_since(int64_t us)
{
	return (cutover_now_us() - us) / US_PER_MS;
}

static void clear_progress_line(struct cutover *x)
{
	if (x->has_progress)
		(void)fputs("\r\033[K", x->c->world->err);
	x->has_progress = false;
}

static void tell_operator(struct cutover *x, const char *text)
{
	clear_progress_line(x);
	if (x->hook.say)
		x->hook.say(x->hook.ctx, text);
	else
		ctl_note(x->c, "%s", text);
}

static int fail_incomplete(struct cutover *x, const char *awaited)
{
	return ctl_pending(x->c, "synodctl status",
			   "the cutover is incomplete; it was waiting for %s",
			   awaited);
}

void cutover_init(struct cutover *x, const char *sync)
{
	synod__admin__cutover_request__init(&x->body);
	x->body.sync = ctl_text(sync);
}

/* -- barriers -------------------------------------------------------------- */
int cutover_ask(struct cutover *x, Synod__Admin__CutoverRequest__Action action)
{
	static const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_CUTOVER,
		.otherwise = "not a cutover",
		.timeout_min_ms = WAIT_DEFAULT_MS};

	x->body.action = action;
	return ctl_ask(x->c, &x->body.base, &due);
}

static int fail_outdated(struct cutover *x,
			 const Synod__Admin__CutoverResponse *r)
{
	x->is_outdated = true;
	(void)ctl_error(
		x->c, ERR_CHANGED,
		"stop the applications that write to it, and run the command again",
		"table %s was edited in %s or resynchronized after its comparison",
		r->outdated_table, r->target);
	return EXIT_CHANGED;
}

int cutover_catch_up(struct cutover *x)
{
	struct ctl *c = x->c;
	const int64_t begun_us = cutover_now_us();
	const int64_t limit_ms =
		c->options.wait_ms ? c->options.wait_ms : WAIT_DEFAULT_MS;
	char noted[TEXT_BYTES] = "", text[TEXT_BYTES];
	int rc = cutover_ask(x, ACTION(MARK));

	x->body.token = rc ? 0 : c->response->cutover->token;
	for (int64_t poll_ms = POLL_FIRST_MS;
	     rc == 0 && (rc = cutover_ask(x, ACTION(PROGRESS))) == 0;
	     poll_ms += poll_ms < POLL_MS ? poll_ms / 4 : 0) {
		const Synod__Admin__CutoverResponse *r = c->response->cutover;

		x->counts_each_table = r->counts_each_table;
		if (r->outdated_table[0])
			return fail_outdated(x, r);
		if (!r->waits_for[0]) {
			x->body.quiet_from = r->index;
			break;
		}
		if (stop_wait(&x->stop, poll_ms) ||
		    ms_since(begun_us) >= limit_ms)
			return fail_incomplete(x, r->waits_for);
		(void)snprintf(text, sizeof text, "waiting for %s",
			       r->waits_for);
		if (ms_since(begun_us) >= NOTE_AFTER_MS &&
		    strcmp(noted, text) != 0) {
			memcpy(noted, text, sizeof noted);
			tell_operator(x, text);
		}
	}
	return rc;
}

/* The change may also be an edit of the target. */
static void take_change(struct cutover *x)
{
	x->change = x->c->failure;
	x->is_written = !x->is_outdated;
	x->has_seen_edit = x->is_outdated;
	x->is_outdated = false;
	x->c->failure = (struct ctl_failure){0};
	x->body.quiet_from = 0;
}

/* Catches up whether or not the source is written, and notes when it was. */
static int follow_source(struct cutover *x, bool counts_writes)
{
	int rc = 0;

	x->body.counts_writes = counts_writes;
	x->body.compared_index = 0;
	if (x->body.quiet_from && (rc = cutover_catch_up(x)) != EXIT_CHANGED)
		return rc;
	if (rc)
		take_change(x);
	rc = cutover_catch_up(x);
	x->quiet_us = cutover_now_us();
	return rc;
}

/* -- one round ------------------------------------------------------------- */
static const Synod__Admin__CompareRound *last_round(const struct cutover *x)
{
	static const Synod__Admin__CompareRound all_rows = {0};

	return x->comparison && x->comparison->compare->round
		       ? x->comparison->compare->round
		       : &all_rows;
}

static void see_round(void *ctx, const Synod__Admin__CompareResponse *r)
{
	struct cutover *x = ctx;
	uint64_t digest = 0;

	for (size_t i = 0; r->round && i < r->round->n_notes; i++)
		digest = digest64_seed(r->round->notes[i],
				       strlen(r->round->notes[i]), digest);
	for (size_t i = 0;
	     digest && digest != x->notes_digest && i < r->round->n_notes; i++)
		tell_operator(x, r->round->notes[i]);
	x->notes_digest = digest ? digest : x->notes_digest;
	if (r->is_done || !r->n_read)
		return;
	if (x->hook.show) {
		x->hook.show(x->hook.ctx, r);
	} else if (x->c->world->is_in_tty && !x->c->options.is_quiet) {
		(void)fprintf(x->c->world->err,
			      "\r\033[K%" PRIu64 " rows compared",
			      r->n_read / 2);
		x->has_progress = true;
	}
}

static int run_round(struct cutover *x)
{
	const struct compare_observer observer = {see_round, x};
	const int64_t begun_us = cutover_now_us();
	Synod__Admin__CompareRequest request;
	struct link_answer answer = {0};

	synod__admin__compare_request__init(&request);
	request.sync = x->body.sync;
	request.is_round = true;
	request.is_full = x->is_full;
	request.validates_keys = x->n_rounds == 0 || x->has_failed_round;
	const int rc =
		compare_view_fetch(x->c, request, &observer, &x->stop, &answer);

	clear_progress_line(x);
	if (rc) {
		link_answer_clear(&answer);
		return rc;
	}
	synod__admin__response__free_unpacked(x->comparison, NULL);
	x->comparison = answer.response;
	x->n_rounds++;
	x->compared_us = cutover_now_us();
	x->earlier_round_us = x->round_us;
	x->round_us = x->compared_us - begun_us;
	return 0;
}

static bool has_unequal_table(const struct cutover *x)
{
	const Synod__Admin__CompareResponse *r = x->comparison->compare;

	for (size_t i = 0; i < r->n_tables; i++)
		if (r->tables[i]->n_differing || r->tables[i]->violation[0] ||
		    (r->tables[i]->problem[0] && !r->tables[i]->is_left_out))
			return true;
	return false;
}

/* A table that is not equal would keep a partial round from advancing. */
int cutover_compare(struct cutover *x)
{
	int rc = follow_source(x, true);

	do
		rc = rc ? rc : run_round(x);
	while (rc == 0 && last_round(x)->is_partial && !has_unequal_table(x));
	return rc;
}

/* A row that changes while the source is quiet is being edited. */
static int judge_round(struct cutover *x, bool is_quiet)
{
	const Synod__Admin__CompareResponse *r = x->comparison->compare;
	char hint[TEXT_BYTES] = "";
	int rc = 0;

	phrase_add(hint, sizeof hint, "synodctl verify run %s",
		   SHELL_Q(x->body.sync));
	for (size_t i = 0; rc == 0 && i < r->n_tables; i++) {
		const Synod__Admin__CompareTable *t = r->tables[i];
		const uint64_t n =
			t->n_differing + (is_quiet ? t->n_moving : 0);

		if (t->is_left_out && x->hook.run)
			continue;
		if (t->problem[0])
			rc = ctl_error(x->c, ERR_SCHEMA, hint,
				       "table %s could not be verified: %s",
				       t->name, t->problem);
		else if (n)
			rc = ctl_error(x->c, ERR_REFUSED, hint,
				       "table %s differs in %" PRIu64 " row%s",
				       t->name, n, phrase_s(n));
		else if (t->violation[0])
			rc = reconcile_fail_violation(x->c, t->name,
						      t->violation);
	}
	return rc;
}

/* -- waiting for a quiet source -------------------------------------------- */
static int sleep_until_quiet_for(struct cutover *x, int64_t ms)
{
	const int64_t left_ms = ms - ms_since(x->quiet_us);

	return stop_wait(&x->stop, left_ms > 0 ? left_ms : 0)
		       ? fail_incomplete(x, "the source to be quiet")
		       : 0;
}

static int64_t count_quiet_ms(const struct cutover *x)
{
	const int64_t committed_us =
		x->compared_us - (int64_t)last_round(x)->quiet_us;
	const int64_t vouched_ms = (x->quiet_us - committed_us) / US_PER_MS;

	if (!last_round(x)->quiet_us || vouched_ms < 0)
		return QUIET_MS;
	return QUIET_MS -
	       (vouched_ms < QUIET_MS / 2 ? vouched_ms : QUIET_MS / 2);
}

/* A migration can make a table differ for a moment, so a round that fails while
 * the source is written is repeated once. */
static int check_round(struct cutover *x)
{
	x->body.counts_writes = false;
	x->body.compared_index = last_round(x)->index;
	int rc = sleep_until_quiet_for(x, PAUSE_MS);

	rc = rc ? rc : cutover_catch_up(x);
	if (rc && rc != EXIT_CHANGED)
		return rc;
	const bool had_failed = x->has_failed_round;

	x->has_failed_round = has_unequal_table(x);
	if (rc && !(had_failed && x->has_failed_round))
		return rc;
	x->c->failure = (struct ctl_failure){0};
	return judge_round(x, rc == 0);
}

/* The operator may not know of a transaction that is still open. */
static int take_last_steps(struct cutover *x, int (*finish)(struct cutover *x))
{
	int rc = x->hook.run ? x->hook.run(x->hook.ctx, x->comparison->compare)
			     : 0;

	if (rc)
		return rc;
	rc = finish(x);
	if (rc == EXIT_CHANGED &&
	    strcmp(x->c->failure.text, x->change.text) != 0)
		tell_operator(x, x->c->failure.text);
	return rc;
}

/* Returns EXIT_CHANGED unless this round was the last. If the target counts all
 * its writes together, those of the last steps would look like edits, so it is
 * asked before them. Edits cost one more round at most, because a shared server
 * never stops counting. */
static int try_last_round(struct cutover *x, int (*finish)(struct cutover *x))
{
	int rc = cutover_compare(x);

	rc = rc ? rc : check_round(x);
	const int64_t quiet_ms = count_quiet_ms(x);
	const bool wants_count = !x->is_full && !x->has_seen_edit;

	/* The last steps take place within the quiet time. */
	rc = rc ? rc : sleep_until_quiet_for(x, quiet_ms - LAST_STEPS_MS);
	x->body.counts_writes = wants_count && !x->counts_each_table;
	rc = rc ? rc : cutover_catch_up(x);
	x->body.counts_writes = false;
	rc = rc ? rc : take_last_steps(x, finish);
	rc = rc ? rc : sleep_until_quiet_for(x, quiet_ms);
	x->body.counts_writes = wants_count && x->counts_each_table;
	return rc ? rc : cutover_catch_up(x);
}

/* Each round compares what has changed during the one before. */
static bool are_rounds_shrinking(const struct cutover *x)
{
	if (x->is_full || !last_round(x)->index)
		return false;
	return x->round_us > (int64_t)SHORT_ROUND_MS * US_PER_MS &&
	       (x->n_rounds == 1 || x->round_us < x->earlier_round_us * 3 / 4);
}

static void announce_stop(struct cutover *x)
{
	char text[TEXT_BYTES] = "", took[OUTPUT_TEXT_MAX];

	x->is_announced = true;
	x->waiting_us = cutover_now_us();
	for (size_t i = 0; i < last_round(x)->n_caveats; i++)
		tell_operator(x, last_round(x)->caveats[i]);
	output_put_duration((uint64_t)x->round_us, took);
	if (x->n_rounds)
		phrase_add(
			text, sizeof text,
			"the target is verified, and the last round took %s; ",
			took);
	phrase_add(
		text, sizeof text,
		"the source is still being written, so stop its applications now");
	tell_operator(x, text);
}

static bool has_waited_too_long(const struct cutover *x)
{
	const int64_t default_ms =
		x->c->world->is_in_tty ? WAIT_DEFAULT_MS : UNATTENDED_WAIT_MS;

	return !x->is_patient && x->waiting_us &&
	       ms_since(x->waiting_us) >= (x->c->options.wait_ms
						   ? x->c->options.wait_ms
						   : default_ms);
}

/* Keeps the last round short. One that compares all rows would not. */
static bool is_round_due(const struct cutover *x)
{
	return last_round(x)->index && !x->is_full &&
	       ms_since(x->compared_us) >=
		       SHORT_ROUND_MS +
			       x->round_us / US_PER_MS * ROUND_SHARE_DIVISOR;
}

/* Returns when the source has paused, or when a round is due anyway. */
static int await_pause(struct cutover *x)
{
	int rc = follow_source(x, false);

	while (rc == 0 && !has_waited_too_long(x) && !is_round_due(x) &&
	       ms_since(x->quiet_us) < PAUSE_MS) {
		if (x->is_written && !x->is_announced)
			announce_stop(x);
		rc = stop_wait(&x->stop, POLL_MS)
			     ? fail_incomplete(x, "the applications to stop")
			     : follow_source(x, false);
	}
	if (rc || !has_waited_too_long(x))
		return rc;
	x->c->failure = x->change;
	return EXIT_CHANGED;
}

int cutover_verify(struct cutover *x, int (*finish)(struct cutover *x))
{
	int rc = x->is_full ? await_pause(x) : 0;

	while (rc == 0 && (rc = try_last_round(x, finish)) == EXIT_CHANGED) {
		take_change(x);
		if (!x->is_announced &&
		    (x->has_failed_round || are_rounds_shrinking(x))) {
			rc = 0;
			continue;
		}
		if (!x->waiting_us)
			x->waiting_us = cutover_now_us();
		if (x->is_written && !x->is_announced)
			announce_stop(x);
		rc = await_pause(x);
	}
	return rc;
}
