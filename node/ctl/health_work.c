#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/alerts.h"
#include "node/ctl/delivery.h"
#include "node/ctl/health.h"
#include "node/ctl/health_zones.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/retention.h"
#include "node/ctl/sync_mode.h"
#include "node/ctl/work.h"
#include "node/define/define.h"
#include "proto/flow.h"
#include "proto/held.h"

/* As the default of `check sync`, and the alert SynodTargetStuck. */
enum { STUCK_CRITICAL_US = 5 * 60 * 1000 * 1000 };

/* A capture is of all that its connection takes part in. */
static const char *sync_of(const struct overview *o,
			   const Synod__Admin__TaskInfo *t)
{
	const Synod__Admin__ConnectionInfo *k =
		overview_connection(o, t->connection);

	return !t->sync[0] && k && k->n_syncs ? k->syncs[0] : t->sync;
}

/* -- connections ----------------------------------------------------------- */

static bool is_unreachable(const struct overview *o, const char *name)
{
	const Synod__Admin__ConnectionInfo *k = overview_connection(o, name);
	return k && k->n_unreachable_from > 0;
}

/* What a task of it says, which is what the database said. */
static const char *cause_of(const struct overview *o, const char *connection)
{
	for (size_t i = 0; i < o->all->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = o->all->tasks[i];
		if (strcmp(t->connection, connection) == 0 && t->problem[0] &&
		    (t->code || t->stuck_us ||
		     strcmp(t->state, "running") != 0))
			return t->problem;
	}
	return "";
}

/* That tasks have stopped for want of a leader is not its doing. */
static enum health_harm harm_of(const struct overview *o,
				const char *connection)
{
	for (size_t i = 0; i < o->all->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = o->all->tasks[i];
		if (strcmp(t->connection, connection) == 0 &&
		    flow_of_task(t) == FLOW_HELD &&
		    strcmp(t->state, "stopped") != 0)
			return HEALTH_HARM_FLOW;
	}
	return HEALTH_HARM_RISK;
}

static void judge_connection(struct health *h, const struct overview *o,
			     const Synod__Admin__ConnectionInfo *k)
{
	char next[HEALTH_NEXT_MAX];
	if (k->n_unreachable_from == 0)
		return;
	const char *cause = cause_of(o, k->name);
	/* A file is on one host, and its tasks go there. */
	if (connectors_is_on_one_host(k->type) && !cause[0])
		return;
	char *nodes =
		phrase_join(k->unreachable_from, k->n_unreachable_from, ", ");
	snprintf(next, sizeof next, "synodctl connection test %s",
		 SHELL_Q(k->name));
	health_about(h, "connection %s", k->name);
	h->harm = harm_of(o, k->name);
	health_add(h, HEALTH_WARN, next,
		   "%.63s is unreachable from %.100s%s%.340s", k->name, nodes,
		   cause[0] ? ": " : "", cause);
	free(nodes);
}

static void add_stall(struct health *h, const struct overview *o,
		      const Synod__Admin__TaskInfo *t, enum health_level level)
{
	char next[HEALTH_NEXT_MAX] = "", took[OUTPUT_TEXT_MAX];

	phrase_add(next, sizeof next, "synodctl sync show %s",
		   SHELL_Q(sync_of(o, t)));
	output_put_duration(t->stuck_us, took);
	h->harm = HEALTH_HARM_FLOW;
	health_add(h, level, HEALTH_STEP(t->hint, next),
		   "%.100s has made no progress for %s: %.340s", t->name, took,
		   t->code ? t->problem : t->phase_doing);
}

/* Not with the tasks, for `check sync` has bounds of its own. One that is
 * blocked is critical at once. */
static void judge_stuck(struct health *h, const struct overview *o,
			const char *connection)
{
	const Synod__Admin__TaskInfo *worst = NULL;

	for (size_t i = 0; i < o->all->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = o->all->tasks[i];
		if (strcmp(t->connection, connection) == 0 &&
		    strcmp(t->state, "blocked") != 0 &&
		    t->stuck_us > (worst ? worst->stuck_us : STUCK_CRITICAL_US))
			worst = t;
	}
	if (!worst)
		return;
	health_about(h, "connection %s", connection);
	add_stall(h, o, worst, HEALTH_CRITICAL);
}

/* -- tasks ----------------------------------------------------------------- */

static bool is_side_of(const Synod__Admin__TableInfo *t, const char *connection)
{
	size_t len = strlen(connection);
	for (size_t i = 0; i < t->n_sides; i++)
		if (strncmp(t->sides[i], connection, len) == 0 &&
		    t->sides[i][len] == ':')
			return true;
	return false;
}

/* A capture that stands because all its tables are paused: each of them has a
 * sentence of its own. */
static bool is_only_paused(const struct overview *o,
			   const Synod__Admin__TaskInfo *task)
{
	size_t n_paused = 0;
	if (strcmp(task->kind, "capture") != 0)
		return false;
	for (size_t i = 0; i < o->all->n_syncs; i++) {
		const Synod__Admin__SyncInfo *s = o->all->syncs[i];
		for (size_t j = 0; j < s->n_tables; j++) {
			if (!is_side_of(s->tables[j], task->connection))
				continue;
			if (!s->tables[j]->is_paused)
				return false;
			n_paused++;
		}
	}
	return n_paused > 0;
}

static const char *without_code(const Synod__Admin__TaskInfo *t)
{
	const char *space = strchr(t->problem, ' ');

	return space ? space + 1 : t->problem;
}

static void judge_progress(struct health *h, const Synod__Admin__TaskInfo *t)
{
	char text[WORK_PROGRESS_MAX];
	Synod__Admin__TableProgress p;
	const char *next = HEALTH_STEP(t->hint, "synodctl gap list");
	h->harm = HEALTH_HARM_ROWS;
	if (work_loading(t, &p)) {
		work_put_progress(&p, text);
		health_add(h, HEALTH_OK, "synodctl status --watch",
			   "%.100s is running the initial load: %s", t->name,
			   text);
	}
	if (t->is_of_replica) {
		health_add(h, HEALTH_WARN, next, "%.300s", without_code(t));
	} else if (strcmp(t->state, "gap") == 0) {
		health_add(h, HEALTH_WARN, next,
			   "changes in %.63s were not captured, and its tables "
			   "are not resynchronized yet%s%.340s",
			   t->connection, t->problem[0] ? ": " : "",
			   t->problem);
	} else if (work_healing(t, &p)) {
		work_put_progress(&p, text);
		health_add(h, HEALTH_WARN, next,
			   "changes in %.63s were not captured; "
			   "resynchronizing table %.80s: %.100s",
			   t->connection, t->table_healing, text);
	} else if (strcmp(t->state, "healing") == 0) {
		health_add(h, HEALTH_WARN, next, "%.63s: %.340s", t->connection,
			   without_code(t));
	}
}

/* It goes on: what a person should know, or has only to wait for. */
static void judge_running(struct health *h, const struct overview *o,
			  const Synod__Admin__TaskInfo *t, const char *next)
{
	bool is_wait = t->code == ERR_BUSY;

	health_about(h, "connection %s", t->connection);
	if (t->code == ERR_LOCKED)
		h->harm = harm_of(o, t->connection);
	health_add(h, is_wait ? HEALTH_OK : HEALTH_WARN,
		   HEALTH_STEP(t->hint, next), "%.63s: %.340s", t->connection,
		   without_code(t));
}

/* Describes a task that is not running, without contradicting the advice that
 * its error gives. */
static const char *describe_failure(const Synod__Admin__TaskInfo *t,
				    bool is_blocked)
{
	if (t->code == ERR_FENCED || strstr(t->problem, ADVICE_NO_ACTION) ||
	    strstr(t->hint, ADVICE_NO_ACTION))
		return "is restarting";
	if (!is_blocked)
		return "keeps failing and is being retried";
	if (strstr(t->problem, ADVICE_BUG))
		return "is blocked by a bug in Synod";
	return strstr(t->problem, " a bug")
		       ? "is blocked"
		       : "is blocked until you fix the cause";
}

/* Its resynchronization has not begun, and the sync says why. */
static bool awaits_recovery(const struct overview *o,
			    const Synod__Admin__TaskInfo *t)
{
	const Synod__Admin__ConnectionInfo *k =
		overview_connection(o, t->connection);

	for (size_t i = 0; k && i < k->n_syncs; i++) {
		const Synod__Admin__SyncInfo *s = overview_sync(o, k->syncs[i]);

		if (s && s->awaits_recovery)
			return strcmp(t->state, "gap") != 0;
	}
	return false;
}

static void judge_task(struct health *h, const struct overview *o,
		       const Synod__Admin__TaskInfo *t)
{
	char next[HEALTH_NEXT_MAX];
	const char *why = t->problem[0] ? ": " : "";
	bool is_blocked = strcmp(t->state, "blocked") == 0;
	snprintf(next, sizeof next, "synodctl sync show %s",
		 SHELL_Q(sync_of(o, t)));
	health_about(h, "task %.80s", t->name);
	h->harm = HEALTH_HARM_FLOW;
	if (is_blocked && is_only_paused(o, t))
		return;
	if (is_blocked)
		health_add(h, HEALTH_CRITICAL, HEALTH_STEP(t->hint, next),
			   "task %.100s %s%s%.340s", t->name,
			   describe_failure(t, true), why, t->problem);
	else if (strcmp(t->state, "unassigned") == 0)
		health_add(h, HEALTH_WARN,
			   HEALTH_STEP(t->hint, "synodctl node list"),
			   "task %.100s is not assigned to any node%s%.340s",
			   t->name, why, t->problem);
	else if (strcmp(t->state, "retrying") == 0 &&
		 !is_unreachable(o, t->connection))
		health_add(h, HEALTH_WARN, HEALTH_STEP(t->hint, next),
			   "task %.100s %s%s%.340s", t->name,
			   describe_failure(t, false), why, t->problem);
	else if (t->stuck_us && strcmp(t->state, "retrying") != 0 &&
		 strcmp(t->state, "stopped") != 0)
		add_stall(h, o, t, HEALTH_WARN);
	else if (strcmp(t->state, "running") == 0 && t->problem[0])
		judge_running(h, o, t, next);
	if (!awaits_recovery(o, t))
		judge_progress(h, t);
}

static bool is_blocked_by(const Synod__Admin__TaskInfo *t, int code)
{
	return t->code == code && strcmp(t->state, "blocked") == 0;
}

/* The first task that has found the data directory rolled back; NULL: none. */
static const Synod__Admin__TaskInfo *find_rollback(const struct overview *o)
{
	for (size_t i = 0; i < o->all->n_tasks; i++)
		if (is_blocked_by(o->all->tasks[i], ERR_IDENTITY))
			return o->all->tasks[i];
	return NULL;
}

/* It has found the same, or it waits because of that. */
static bool shares_rollback(const Synod__Admin__TaskInfo *t)
{
	return is_blocked_by(t, ERR_IDENTITY) ||
	       is_blocked_by(t, ERR_CHANGED) || t->code == ERR_BUSY ||
	       t->code == ERR_GAP || !t->code;
}

/* One cause with one remedy is one problem, however many tasks it stops. */
static void judge_rollback(struct health *h, const struct overview *o,
			   const Synod__Admin__TaskInfo *finder)
{
	health_about(h, "task %.80s", finder->name);
	h->harm = HEALTH_HARM_FLOW;
	health_add(h, HEALTH_CRITICAL, finder->hint,
		   "all replication is stopped; %.100s reports: %.340s",
		   finder->name, finder->problem);
	for (size_t i = 0; i < o->all->n_tasks; i++)
		if (!shares_rollback(o->all->tasks[i]))
			judge_task(h, o, o->all->tasks[i]);
}

static bool is_harm_told(const struct health *h, const struct overview *o,
			 const char *connection)
{
	for (const struct health_problem *p = h->problems;
	     p < h->problems + h->n_problems; p++) {
		const char *name = strchr(p->subject, ' ');
		if (!name || p->harm != HEALTH_HARM_FLOW)
			continue;
		const Synod__Admin__TaskInfo *t = overview_task(o, name + 1);
		if (strcmp(t ? t->connection : name + 1, connection) == 0)
			return true;
	}
	return false;
}

/* A task that starts has failed in nothing yet, so the exit code stays. But
 * nobody must read that all is well. */
static void note_starting(struct health *h, const struct overview *o,
			  const char *connection)
{
	char next[HEALTH_NEXT_MAX] = "";

	if (is_harm_told(h, o, connection))
		return;
	for (size_t i = 0; i < o->all->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = o->all->tasks[i];
		if (strcmp(t->connection, connection) != 0 ||
		    flow_of_task(t) != FLOW_STARTING)
			continue;
		phrase_add(next, sizeof next, "synodctl sync show %s",
			   SHELL_Q(sync_of(o, t)));
		health_about(h, "task %.80s", t->name);
		h->harm = HEALTH_HARM_WAIT;
		health_add(h, HEALTH_OK, next, "%.100s is starting", t->name);
		return;
	}
}

/* -- syncs ----------------------------------------------------------------- */

static void judge_tables(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char next[HEALTH_NEXT_MAX];
	h->harm = HEALTH_HARM_TABLE;
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];
		if (!t->is_paused)
			continue;
		snprintf(next, sizeof next,
			 "synodctl sync resume %s --table %s", SHELL_Q(s->name),
			 SHELL_Q(t->name));
		health_add(h, HEALTH_WARN, HEALTH_STEP(t->hint, next),
			   "table %.80s of %.63s is paused%s%.320s", t->name,
			   s->name, t->reason[0] ? ": " : "", t->reason);
	}
}

/* No fault, but nobody shall be surprised by it. */
static void note_lossy(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char next[HEALTH_NEXT_MAX];
	uint32_t n = 0;
	for (size_t i = 0; i < s->n_tables; i++)
		n += s->tables[i]->n_lossy;
	if (n == 0)
		return;
	snprintf(next, sizeof next, "synodctl sync show %s", SHELL_Q(s->name));
	health_add(
		h, HEALTH_OK, next,
		"%.63s: values of %" PRIu32
		" field%s may be rounded, padded or truncated (lossy: allow)",
		s->name, n, phrase_s(n));
}

/* Likewise: they come by themselves. */
static void note_waiting(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char next[HEALTH_NEXT_MAX];
	if (s->waiting == 0)
		return;
	snprintf(next, sizeof next, "synodctl dlq list %s", SHELL_Q(s->name));
	health_add(h, HEALTH_OK, next,
		   "%.63s: %" PRIu64
		   " row%s for a parent row that %s, and will be written when "
		   "the parent row arrives",
		   s->name, s->waiting,
		   s->waiting == 1 ? " is waiting" : "s are waiting",
		   s->waiting == 1 ? "it references" : "they reference");
}

static void note_sync_hold(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char next[HEALTH_NEXT_MAX];

	if (!s->held_for[0])
		return;
	(void)snprintf(next, sizeof next,
		       "synodctl sync resume %s  # only to abort that job",
		       SHELL_Q(s->name));
	health_add(h, HEALTH_OK, next,
		   "%.63s is held while a job of %.63s reads its targets; "
		   "its changes are queued in the change log",
		   s->name, s->held_for);
}

void health_tell_column(const Synod__Admin__TableInfo *t,
			const Synod__Admin__WaitingColumn *c,
			struct health_problem *out)
{
	*out = (struct health_problem){.level = HEALTH_OK};
	phrase_add(out->text, sizeof out->text,
		   "column %.64s of %.120s was added in %.63s and is not "
		   "replicated",
		   c->name, t->name, c->connection);
	if (c->n_lacking == 0) {
		phrase_add(out->text, sizeof out->text,
			   ", although all sides have it");
		phrase_add(out->next, sizeof out->next,
			   "synodctl config history  # shows why; make the "
			   "column the same on all sides, or add it to the "
			   "table's `except` list");
		return;
	}
	char *lacking = phrase_join(c->lacking, c->n_lacking, ", ");
	phrase_add(out->text, sizeof out->text,
		   " to all sides yet; %.100s lack%s it", lacking,
		   c->n_lacking == 1 ? "s" : "");
	phrase_add(out->next, sizeof out->next,
		   "synodctl connection schema %s %s  # add the same column to "
		   "%.100s and its values will be replicated; or add it to the "
		   "table's `except` list",
		   SHELL_Q(c->connection), SHELL_Q(c->table), lacking);
	free(lacking);
}

/* A migration may take days from side to side, and nothing is lost by that. */
static void note_columns(struct health *h, const Synod__Admin__SyncInfo *s)
{
	struct health_problem first = {0};
	size_t n = 0;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];
		if (n == 0 && t->n_waiting > 0)
			health_tell_column(t, t->waiting[0], &first);
		n += t->n_waiting;
		if (!t->is_paused && strstr(t->reason, "schema: ") == t->reason)
			health_add(h, HEALTH_OK, t->hint, "%.63s: %s", s->name,
				   t->reason);
	}
	if (n > 1)
		phrase_add(first.text, sizeof first.text,
			   "; %zu columns are waiting in total, see synodctl "
			   "sync show %s",
			   n, SHELL_Q(s->name));
	if (n > 0)
		health_add(h, HEALTH_OK, first.next, "%.63s: %s", s->name,
			   first.text);
}

/* What the node found has a sentence of its own here. */
static bool is_problem_told(const Synod__Admin__SyncInfo *s)
{
	for (size_t i = 0; i < s->n_tasks; i++)
		if (strcmp(s->tasks[i]->state, "running") != 0 ||
		    s->tasks[i]->code)
			return true;
	for (size_t i = 0; i < s->n_tables; i++)
		if (s->tables[i]->is_paused)
			return true;
	return s->letters > 0 || s->conflicts_open > 0;
}

/* A table that is gone has one reason for each side, which follow each other.
 */
static bool is_same_table(const char *a, const char *b)
{
	return strncmp(a, b, strcspn(a, ":") + 1) == 0;
}

/* Nobody shall think they are there. One that a person could bring in is named
 * rather than one that shall stay out. */
static void note_left_out(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char others[400] = "";
	size_t at = 0, n = 1;
	bool is_cut = false;

	if (s->n_left_out == 0)
		return;
	while (at < s->n_left_out && at < s->n_is_single && s->is_single[at])
		at++;
	if (at == s->n_left_out)
		at = 0;
	for (size_t i = 0; i < s->n_left_out; i++) {
		const char *reason = s->left_out[i];

		if (is_same_table(reason, s->left_out[at]) ||
		    (i && is_same_table(reason, s->left_out[i - 1])))
			continue;
		n++;
		is_cut = strlen(others) > sizeof others / 2;
		if (!is_cut)
			phrase_add(others, sizeof others, "%s%.*s",
				   others[0] ? ", " : "; also ",
				   (int)strcspn(reason, ":"), reason);
	}
	if (is_cut)
		phrase_add(others, sizeof others, ", ...");
	health_add(h, HEALTH_OK,
		   "synodctl config export | synodctl config plan -f -",
		   "%.63s does not replicate %zu table%s: %.300s%s", s->name, n,
		   phrase_s(n), s->left_out[at], others);
}

/* Returns the number of held changes. */
static uint64_t judge_held_letters(struct health *h,
				   const Synod__Admin__SyncInfo *s)
{
	static const char *const reasons[HELD__N] = {
		[HELD_DELETES] = "a mass delete (max_deletes)",
		[HELD_CLEARS] = "a mass clearing (max_clears)",
		[HELD_QUESTIONS] =
			"a replay may create a duplicate or overwrite an edit"};
	char next[HEALTH_NEXT_MAX];
	uint64_t n = 0;

	for (size_t i = HELD_DELETES; i < HELD__N && i < s->n_held; i++) {
		if (!s->held[i])
			continue;
		snprintf(next, sizeof next,
			 "synodctl dlq list %s  # to approve: dlq replay "
			 "--held %s",
			 SHELL_Q(s->name), held_name((enum held_kind)i));
		health_add(h, alerts_letters_level(s), next,
			   "%.63s: %" PRIu64 " change%s held for approval in "
			   "the dead-letter queue: %s",
			   s->name, s->held[i], phrase_s(s->held[i]),
			   reasons[i]);
		n += s->held[i];
	}
	return n;
}

static void judge_letters(struct health *h, const Synod__Admin__SyncInfo *s)
{
	const uint64_t n_named =
		s->unread + s->bad_texts + judge_held_letters(h, s);
	const uint64_t n_refused =
		s->letters > n_named ? s->letters - n_named : 0;
	const enum health_level level = alerts_letters_level(s);
	char next[HEALTH_NEXT_MAX];

	snprintf(next, sizeof next, "synodctl dlq list %s", SHELL_Q(s->name));
	if (n_refused > 0)
		health_add(h, level, next,
			   "%.63s: %" PRIu64 " change%s in the dead-letter "
			   "queue: the target rejected %s",
			   s->name, n_refused, phrase_s(n_refused),
			   n_refused == 1 ? "it" : "them");
	if (s->bad_texts > 0)
		health_add(h, level, next,
			   "%.63s: %" PRIu64
			   " change%s in the dead-letter queue: the source "
			   "contains text that is not valid UTF-8; correct it "
			   "in the source",
			   s->name, s->bad_texts, phrase_s(s->bad_texts));
	if (s->unread > 0)
		health_add(h, level, next,
			   "%.63s: %" PRIu64
			   " row%s cannot be read from the source; all other "
			   "rows are replicated%s%.200s",
			   s->name, s->unread, phrase_s(s->unread),
			   s->unread_place[0] ? "; most recent: " : "",
			   s->unread_place);
}

static void judge_sync(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char next[HEALTH_NEXT_MAX];
	health_about(h, "sync %s", s->name);
	if (strcmp(s->state, "paused") == 0) {
		h->harm = s->awaits_recovery ? HEALTH_HARM_FLOW
					     : HEALTH_HARM_WAIT;
		snprintf(next, sizeof next, "synodctl sync resume %s",
			 SHELL_Q(s->name));
		health_add(h, HEALTH_WARN, s->awaits_recovery ? s->hint : next,
			   "%.63s is %.360s; its changes are queued in the "
			   "change log",
			   s->name, s->problem[0] ? s->problem : "paused");
	} else if (s->problem[0] && !is_problem_told(s)) {
		h->harm = HEALTH_HARM_FLOW;
		snprintf(next, sizeof next, "synodctl sync show %s",
			 SHELL_Q(s->name));
		health_add(h, HEALTH_WARN, HEALTH_STEP(s->hint, next),
			   "%.63s: %.400s", s->name, s->problem);
	}
	judge_tables(h, s);
	h->harm = HEALTH_HARM_ROWS;
	note_lossy(h, s);
	note_left_out(h, s);
	note_columns(h, s);
	judge_letters(h, s);
	alerts_judge(h, s);
	delivery_judge(h, s);
	if (!sync_mode_is_shadow(s))
		reconcile_judge(h, s);
	sync_mode_note(h, s);
	note_waiting(h, s);
	note_sync_hold(h, s);
	if (s->conflicts_open > 0) {
		h->harm = HEALTH_HARM_QUESTION;
		snprintf(next, sizeof next, "synodctl conflict list --open %s",
			 SHELL_Q(s->name));
		health_add(h, HEALTH_WARN, next,
			   "%.63s: %" PRIu64
			   " conflict%s waiting for a manual decision",
			   s->name, s->conflicts_open,
			   s->conflicts_open == 1 ? " is" : "s are");
	}
}

void health_judge_work(struct health *h, const struct overview *o)
{
	if (!o->all)
		return;
	const Synod__Admin__TaskInfo *finder = find_rollback(o);

	if (finder)
		judge_rollback(h, o, finder);
	for (size_t i = 0; !finder && i < o->all->n_tasks; i++)
		judge_task(h, o, o->all->tasks[i]);
	for (size_t i = 0; i < o->all->n_connections; i++) {
		judge_connection(h, o, o->all->connections[i]);
		if (finder)
			continue;
		judge_stuck(h, o, o->all->connections[i]->name);
		note_starting(h, o, o->all->connections[i]->name);
	}
	for (size_t i = 0; i < o->all->n_syncs; i++)
		judge_sync(h, o->all->syncs[i]);
	health_judge_placement(h, o->all);
	retention_judge(h, o);
	for (size_t i = 0; i < o->all->n_drained; i++) {
		char next[HEALTH_NEXT_MAX];
		const char *name = o->all->drained[i];
		size_t n = overview_count(o, name);
		snprintf(next, sizeof next, "synodctl node undrain %s",
			 SHELL_Q(name));
		health_about(h, "node %s", name);
		health_add(h, HEALTH_OK, next,
			   "%.63s is drained and has %zu task%s", name, n,
			   phrase_s(n));
	}
}
