/* No capture task reads a one-way replica, so the apply task inspects it
 * (docs/internals/design/gap.md). An inspection reads two rows of each table,
 * and checks a sample only if the table has changed. The observations are
 * stored in the ledger for the next owner.
 *
 * A loss is committed before anything more is written, and the source's capture
 * task repairs it. If someone else has written, or the table was not monitored
 * for a while, it is only verified early. */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/internal.h"
#include "node/task/apply/check/sample.h"
#include "node/task/apply/check/suspicion.h"
#include "node/task/apply/read/read.h"
#include "node/task/journal/edits.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/level.h"

static const struct loss_sign
	missed_delete = {.reason = "a delete did not find its row",
			 .counts_extra = true},
	truncation = {.reason = "the table was truncated"};

/* One step of an inspection. */
struct inspection {
	struct apply *a;
	struct reader_handle *reader; /* NULL: none was needed yet */
	bool is_first;                /* of the session; samples are skipped */
	bool is_replaced;             /* a table has been replaced */
	bool is_requested;            /* it covers all tables in one step */
};

/* A connector without apply.monitor.find has no first and last key and no
 * sample. It changes the stamp when it knows that a table may be wrong. */
static bool has_only_stamps(const struct apply *a)
{
	return !a->spec->connector->apply.monitor.find;
}

/* `sync wait` asks for this, because a cache may hide a loss for seconds. */
static bool is_inspection_requested(const struct apply *a)
{
	return a->spec->connector->apply.monitor.expire_cache &&
	       a->ports->count_request &&
	       a->ports->count_request(a->ports->ctx) >
		       a->check->monitor.answered_index;
}

bool monitor_is_pending(const struct apply *a)
{
	const struct monitor *x = &a->check->monitor;

	return x->is_on && a->spec->connector->apply.monitor.expire_cache &&
	       (x->is_fresh || x->has_loss || is_inspection_requested(a));
}

/* -- the tables ------------------------------------------------------------ */
void monitor_free(struct monitor *x)
{
	for (size_t i = 0; i < x->n; i++)
		sample_free(&x->tables[i].sample);
	free(x->tables);
	x->tables = NULL;
	x->n = 0;
}

void monitor_reset(struct apply *a)
{
	monitor_free(&a->check->monitor);
	a->check->monitor = (struct monitor){0};
}

/* Reorders the records to match apply.tables. Tables that the target was opened
 * without are not inspected, but a loss of the whole database includes them. */
static void list_tables(struct apply *a)
{
	struct monitor *x = &a->check->monitor;
	const size_t n = a->tables.n + a->tables.n_behind;
	struct monitor_table *list = mem_zero(n + 1, sizeof *list);

	for (size_t i = 0; i < n; i++) {
		const struct connector_table *t = &a->tables.list[i];

		for (size_t j = 0; j < x->n && !list[i].id; j++)
			if (x->tables[j].id == t->table->id) {
				list[i] = x->tables[j];
				x->tables[j] = (struct monitor_table){0};
			}
		list[i].id = t->table->id;
		list[i].is_watched = x->is_compared &&
				     catalog_table(a->spec->catalog, list[i].id)
					     ->is_current &&
				     !flag_is_table_off(t->table);
		list[i].is_shared = flag_has_any(t->table);
		if (!list[i].is_watched)
			list[i].suspicion = (struct suspicion){0};
		/* A row's digest covers the columns that are replicated. */
		if (list[i].revision != catalog_revision(a->spec->catalog))
			sample_forget_recent(&list[i].sample);
		list[i].revision = catalog_revision(a->spec->catalog);
	}
	monitor_free(x);
	x->tables = list;
	x->n = n;
}

static void forget_rows(struct monitor_table *t)
{
	sample_forget(&t->sample);
	t->expects_rows = false;
}

static void note_loss(struct apply *a, struct monitor_table *t, const char *why)
{
	forget_rows(t);
	t->suspicion = (struct suspicion){0};
	t->loss = why;
	t->keeps_extra = false;
	t->loss_at = apply_decided(a);
	a->check->monitor.has_loss = true;
	a->check->monitor.report_us = 0;
}

/*
 * Raises a suspicion. is_proof says that in an intact table only a cascade
 * could explain the sign, so that it needs no verification if there can be
 * none.
 */
static void note_sign(struct apply *a, size_t at, struct loss_sign sign,
		      bool is_proof)
{
	struct monitor_table *t = &a->check->monitor.tables[at];

	forget_rows(t);
	suspicion_raise(&t->suspicion, a, sign);
	if (a->spec->level < LEVEL_RECONCILE ||
	    (is_proof && !suspicion_may_be_cascade(a, at))) {
		t->suspicion.state = SUSPICION_CONFIRMED;
		a->check->monitor.has_loss = true;
	}
}

/* Related tables must be resynchronized together. So confirmed suspicions wait
 * for the other verifications, and a proven loss includes all that are open. */
void monitor_settle_suspicions(struct apply *a)
{
	struct monitor *x = &a->check->monitor;
	const bool is_proven = x->has_loss;
	bool must_wait = false;

	for (size_t i = 0; i < x->n && !is_proven; i++) {
		struct suspicion *s = &x->tables[i].suspicion;

		suspicion_step(s, a, x->tables[i].id);
		must_wait |= s->state == SUSPICION_UNREQUESTED ||
			     s->state == SUSPICION_VERIFYING;
	}
	for (size_t i = 0; i < x->n && !must_wait; i++) {
		struct monitor_table *t = &x->tables[i];
		const struct suspicion s = t->suspicion;

		if (is_proven ? s.state == SUSPICION_NONE
			      : s.state != SUSPICION_CONFIRMED)
			continue;
		note_loss(a, t, s.sign.reason);
		t->keeps_extra = s.sign.keeps_extra;
	}
}

void monitor_suspect_table(struct apply *a, struct monitor_table *t)
{
	if (a->spec->level >= LEVEL_RECONCILE &&
	    !verification_settings_of(apply_sync(a)).is_off)
		t->suspected_at = apply_decided(a);
}

/*
 * Decides whether a sign that may be a manual edit only causes an early
 * verification, and returns true if so. may_refill allows `repair: propose` to
 * send the missing rows nevertheless.
 */
static bool leave_to_verification(struct apply *a, struct monitor_table *t,
				  bool may_refill)
{
	if (!verification_settings_of(apply_sync(a)).is_repair_refused &&
	    (may_refill || !edits_are_kept(apply_sync(a), a->spec->level)))
		return false;
	forget_rows(t);
	monitor_suspect_table(a, t);
	return true;
}

/*
 * Delays the table's next check, because the target's own cascades may remove
 * rows again and again.
 */
static void back_off_table(struct apply *a, struct monitor_table *t)
{
	const int64_t most_us = (int64_t)LIMIT_SIGHT_CALM_MS * 1000;

	if (apply_now(a) > t->resume_us + most_us)
		t->rest_us = 0;
	t->rest_us = backoff_next(MONITOR_RESEND_US, most_us, t->rest_us);
	t->resume_us = apply_now(a) + t->rest_us;
}

static void note_missing_anchor(struct apply *a, size_t at, bool is_emptied)
{
	struct monitor_table *t = &a->check->monitor.tables[at];
	const struct loss_sign sign = {
		"rows are missing that the source did not delete",
		edits_are_kept(apply_sync(a), a->spec->level), false};

	if (leave_to_verification(a, t, is_emptied))
		return;
	note_sign(a, at, sign, true);
	back_off_table(a, t);
}

/* One changed or missing row does not prove that an older table was restored,
 * so rows that only the replica has are kept. */
static void judge_sample(struct apply *a, size_t at, uint64_t touch)
{
	struct monitor_table *t = &a->check->monitor.tables[at];

	if (t->is_shared || apply_now(a) < t->resume_us)
		return;
	const int verdict = sample_check(&t->sample, a, at, touch);

	/* The table may have been emptied since its ends were read. The next
	 * inspection could not tell, because this one uses up the evidence. */
	if (t->sample.is_emptied &&
	    edits_are_kept(apply_sync(a), a->spec->level)) {
		note_missing_anchor(a, at, true);
		return;
	}
	if (verdict <= SAMPLE_INTACT || leave_to_verification(a, t, false))
		return;
	const struct loss_sign sign = {
		verdict == SAMPLE_EDITED
			? "rows were changed or deleted directly in the replica"
			: "the most recent writes were rolled back",
		verdict == SAMPLE_EDITED, verdict == SAMPLE_REVIVED};

	note_sign(a, at, sign, true);
	back_off_table(a, t);
}

/* Resynchronizes all tables in place of applying the log again. Returns false
 * if the sync does not allow that. */
static bool compare_instead(struct apply *a, const char *why)
{
	struct monitor *x = &a->check->monitor;

	if (!x->is_compared)
		return false;
	for (size_t i = 0; i < x->n; i++)
		if (x->tables[i].is_watched)
			note_loss(a, &x->tables[i], why);
	x->skip_to = apply_decided(a);
	if (x->skip_to > gate_period(a)->end)
		x->skip_to = gate_period(a)->end;
	return true;
}

/* A table that is not watched is compared when it is replaced or switched on.
 */
bool monitor_resynchronize(struct apply *a, size_t place, uint64_t index,
			   const char *why)
{
	struct monitor_table *t = a->check->monitor.is_on
					  ? &a->check->monitor.tables[place]
					  : NULL;

	if (!t || !t->is_watched)
		return true;
	if (t->asked_at < index) {
		note_loss(a, t, why);
		t->asked_at = t->loss_at > index ? t->loss_at : index;
	}
	return !a->check->monitor.has_loss;
}

bool monitor_skip_log(struct apply *a)
{
	a->check->monitor.applied = a->applied;
	return compare_instead(a,
			       "the database was restored to an older state");
}

bool monitor_open(struct apply *a, uint64_t applied)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	const bool can_look = a->spec->connector->apply.monitor.look != NULL;
	struct monitor *x = &a->check->monitor;

	/* Flags need monitor_resynchronize even if the target has no `look`. */
	x->is_on = a->spec->level >= LEVEL_SITES && a->ports->state && sync &&
		   !sync->is_two_way &&
		   (can_look ||
		    (a->spec->connector->read.open && flags_are_used(a)));
	if (!x->is_on)
		return false;
	/* A sync without an initial load may differ on purpose. */
	x->is_compared = !catalog_is_load_off(sync);
	x->continues =
		!has_only_stamps(a) &&
		(x->n ? applied == a->applied && monitor_may_continue(a, x)
		      : monitor_take_over(a, applied));
	list_tables(a);
	/* A restored replica gets the missing rows from the log. */
	for (size_t i = 0; applied < a->applied && i < x->n; i++)
		forget_rows(&x->tables[i]);
	for (size_t i = 0; applied != a->applied && i < x->n; i++)
		sample_forget_recent(&x->tables[i].sample);
	x->is_fresh = can_look;
	x->next = x->continues && x->next < x->n ? x->next : 0;
	x->due_us = can_look ? 0 : INT64_MAX;
	x->problem = x->reported = (struct err){0};
	x->applied = applied;
	if (applied == 0 && a->applied > 0 && !x->skip_to)
		compare_instead(a, "the database was re-created");
	/* The log does not have what the former cluster wrote. */
	if (applied < a->spec->refounded_index &&
	    a->applied >= a->spec->refounded_index && !x->skip_to)
		compare_instead(
			a,
			"the database was restored to a state before the cluster was restored");
	/* The log does not have what others wrote before the cut-over. */
	const uint64_t switched =
		write_gate_at(a->spec->catalog, sync->id, a->applied).from;

	if (switched && applied <= switched && !x->skip_to)
		compare_instead(
			a,
			"the database was restored to a state before the cut-over");
	return x->skip_to != 0;
}

/* -- what is written ------------------------------------------------------- */
/* Checks the samples that a repair is about to overwrite, even if their tables
 * seem untouched. */
static void judge_hidden(struct apply *a, const struct apply_group *g)
{
	struct monitor *x = &a->check->monitor;
	size_t judged = x->n;

	for (size_t i = 0; i < g->n; i++) {
		size_t at = (size_t)(g->rows[i].table - a->tables.list);
		if (at >= x->n || at == judged ||
		    !sample_is_overwritten_by(&x->tables[at].sample,
					      &g->rows[i].change))
			continue;
		judge_sample(a, at, ~x->tables[at].sample.touch);
		judged = at;
	}
}

void monitor_sending(struct apply *a, const struct apply_group *g)
{
	struct monitor *x = &a->check->monitor;

	if (has_only_stamps(a))
		return;
	if (x->is_on && !g->has_begun)
		judge_hidden(a, g);
	for (size_t i = 0; x->is_on && !g->has_begun && i < x->n; i++) {
		sample_end(&x->tables[i].sample, false);
		x->tables[i].is_replay_sent = false;
	}
	for (size_t i = 0; x->is_on && i < g->n; i++) {
		size_t at = (size_t)(g->rows[i].table - a->tables.list);
		if (at >= x->n || !x->tables[at].is_watched)
			continue;
		struct monitor_table *t = &x->tables[at];
		const enum change_op op = g->rows[i].change.op;

		t->is_sent = t->is_written = true;
		t->must_clear_again |= clearing_is_repeated(a, &g->rows[i]);
		t->is_emptied |= op == CHANGE_TRUNCATE;
		t->is_replay_sent |=
			g->rows[i].is_replay && op != CHANGE_DELETE;
		t->expects_rows &= op != CHANGE_TRUNCATE &&
				   op != CHANGE_DELETE && op != CHANGE_ABSENT &&
				   op != CHANGE_MOVE;
		sample_send(&t->sample, &g->rows[i].change);
		x->has_unread = true;
	}
}

void monitor_written(struct apply *a, size_t n_rows)
{
	struct monitor *x = &a->check->monitor;

	for (size_t i = 0; x->is_on && i < x->n; i++) {
		struct monitor_table *t = &x->tables[i];

		if (!a->group.span_source || n_rows == 0) {
			sample_end(&t->sample, true);
		} else if (a->group.rows[0].change.table_id == t->id) {
			t->expects_rows = t->is_written = t->is_sent = true;
			sample_forget_recent(&t->sample);
		}
		t->is_replayed |= t->is_replay_sent;
		t->is_replay_sent = false;
		if (t->is_sent) {
			t->quiet_us = apply_now(a) + MONITOR_QUIET_US;
			t->is_sent = t->was_quiet = false;
		}
	}
}

/* The server's statistics count the rows, which must not be taken for writes of
 * others. */
void monitor_rolled_back(struct apply *a, const struct apply_group *g)
{
	struct monitor *x = &a->check->monitor;

	for (size_t i = 0; x->is_on && i < g->n; i++) {
		struct monitor_table *t =
			&x->tables[g->rows[i].table - a->tables.list];

		t->quiet_us = apply_now(a) + MONITOR_QUIET_US;
		t->was_quiet = false;
	}
}

/* The earlier pieces of a large transaction may still commit, and must not make
 * an anchor of a row that has become a dead letter. */
void monitor_rejected(struct apply *a, const struct apply_group *g)
{
	struct monitor *x = &a->check->monitor;

	for (size_t i = 0; x->is_on && i < g->n; i++) {
		const size_t at = (size_t)(g->rows[i].table - a->tables.list);

		if (at < x->n)
			sample_end(&x->tables[at].sample, false);
	}
}

/* -- inspecting ------------------------------------------------------------ */
/* Checks the first and last key of a table whose stamp is unchanged. Returns
 * false if they could not be confirmed. */
static bool judge_ends(struct inspection *l, size_t at,
		       const struct apply_sight *s)
{
	struct monitor_table *t = &l->a->check->monitor.tables[at];

	if (t->is_shared || (s->first == t->seen.first &&
			     (s->last == t->seen.last || t->is_written)))
		return true;
	if (l->is_first || apply_now(l->a) < t->resume_us)
		return false;
	int rc = sample_check_anchors(&t->sample, l->a, at, &l->reader);

	if (rc > 0)
		note_missing_anchor(
			l->a, at, sample_is_mostly_lost(&t->sample, l->a, at));
	return rc == 0;
}

/* This runs soon after a write, because a foreign change before it would be
 * taken for our own. After an error, the next inspection reads the rest. */
static void read_back_samples(struct apply *a)
{
	struct monitor *x = &a->check->monitor;
	const int64_t least_us = (int64_t)LIMIT_TRACE_MS * 1000,
		      from_us = apply_now(a);
	int rc = 0;

	for (size_t i = 0; i < a->tables.n && rc >= 0; i++)
		if (x->tables[i].sample.has_unread)
			rc = sample_read_back(&x->tables[i].sample, a, i);
	const int64_t rest_us = (apply_now(a) - from_us) * LIMIT_TRACE_SHARE;
	x->read_back_us =
		apply_now(a) + (rest_us > least_us ? rest_us : least_us);
	x->has_unread = false;
}

/*
 * Might the new stamp be due to a VACUUM or an ALTER? The resynchronization
 * must then not delete rows that others have inserted.
 */
static bool may_be_compacted(const struct monitor_table *t,
			     const struct apply_sight *s)
{
	if (!s->first || !t->last.stamp)
		return s->first != 0;
	return s->first == t->last.first &&
	       (s->last == t->last.last || t->is_written);
}

/* An ALTER may also change how rows read, so only missing rows prove a loss. */
static void judge_new_stamp(struct inspection *l, size_t at,
			    const struct apply_sight *s)
{
	struct monitor_table *t = &l->a->check->monitor.tables[at];
	const int verdict = sample_check(&t->sample, l->a, at, s->touch);
	const bool has_key = !keyless_is(l->a->tables.list[at].table);
	const bool keeps_edits =
		edits_are_kept(apply_sync(l->a), l->a->spec->level);
	const bool has_same_ends = may_be_compacted(t, s);
	const bool was_damaged =
		!t->seen.stamp && t->reported.stamp == MONITOR_DAMAGED_STAMP;
	const struct loss_sign sign = {
		"the table was re-created, truncated or rebuilt",
		!was_damaged && has_same_ends &&
			verdict < (keeps_edits ? SAMPLE_REVIVED
					       : SAMPLE_REPLACED),
		verdict == SAMPLE_REVIVED ||
			(!has_same_ends && !t->is_written)};

	if (sign.keeps_extra && leave_to_verification(l->a, t, has_key))
		return;
	note_sign(l->a, at, sign,
		  !t->is_shared && has_key && sample_has_anchor(&t->sample) &&
			  sample_check_anchors(&t->sample, l->a, at,
					       &l->reader) > 0);
}

/*
 * Schedules a verification if someone else may have written the table. The
 * server does not say who wrote, so that shows only in a table that Synod has
 * not written for a while. A table is also suspect after it was unmonitored.
 */
static void judge_touch(struct inspection *l, struct monitor_table *t,
			const struct apply_sight *s, bool has_touch)
{
	if (l->is_first ? t->reported.is_known &&
				  !(t->last.stamp && holding_has_reopened(l->a))
			: has_touch && t->was_quiet && !t->is_sent &&
				  s->touch != t->last.touch)
		monitor_suspect_table(l->a, t);
	t->was_quiet = !t->is_sent && apply_now(l->a) >= t->quiet_us;
}

static void judge_observation(struct inspection *l, size_t at,
			      const struct apply_sight *s)
{
	struct monitor_table *t = &l->a->check->monitor.tables[at];
	const uint64_t was = t->seen.stamp ? t->seen.stamp : t->reported.stamp;
	bool are_ends_known = !s->first;

	judge_touch(l, t, s,
		    !t->is_shared && !s->has_expiry &&
			    !keyless_is(l->a->tables.list[at].table));
	if (!t->seen.stamp && !t->is_written)
		t->expects_rows = t->reported.has_rows;
	if (t->loss) {
		are_ends_known = false;
	} else if (has_only_stamps(l->a) || s->has_expiry) {
		if (was && was != s->stamp)
			note_loss(
				l->a, t,
				"the table was replaced, or a write may have arrived too late");
		l->is_replaced |= t->loss && !l->is_first;
	} else if (was && was != s->stamp && !t->is_emptied) {
		judge_new_stamp(l, at, s);
		l->is_replaced |= !l->is_first;
	} else if (keyless_is(l->a->tables.list[at].table) &&
		   (s->first || s->touch)) {
		are_ends_known = true;
		if (s->touch && !leave_to_verification(l->a, t, !s->first))
			note_sign(l->a, at, missed_delete, true);
	} else if (s->first) {
		are_ends_known = judge_ends(l, at, s);
		if (!t->loss && !l->is_first)
			judge_sample(l->a, at, s->touch);
	} else if ((t->expects_rows || sample_has_anchor(&t->sample)) &&
		   t->n_futile_refills < MONITOR_REFILLS_MAX) {
		/* The previous owner may have deleted the last rows. */
		note_sign(l->a, at, truncation, t->seen.stamp != 0);
		t->n_futile_refills++;
	}
	if (are_ends_known || t->loss || t->suspicion.state)
		t->seen = are_ends_known ? *s : (struct apply_sight){0};
	t->seen.stamp = s->stamp;
	t->last = *s;
	t->has_rows = s->first != 0;
	t->n_futile_refills = t->has_rows ? 0 : t->n_futile_refills;
	t->expects_rows = t->has_rows && !t->loss;
	t->is_written = t->is_emptied = false;
}

bool monitor_is_session_error(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_CLOSED;
}

/* Only errors of the session are returned, so that one table cannot block the
 * others. */
static int inspect_table(struct inspection *l, size_t at, struct err *e)
{
	struct apply *a = l->a;
	const char *name = a->tables.list[at].side->table;
	struct monitor_table *t = &a->check->monitor.tables[at];
	struct err *p = &a->check->monitor.problem;
	struct apply_sight sight;
	struct err why = {0};

	int rc = a->spec->connector->apply.monitor.look(a->handle, at, &sight,
							&why);
	if (rc == 0)
		judge_observation(l, at, &sight);
	if (rc == 0 && !l->is_first)
		rc = clearing_step(a, at, &t->is_cleared, &t->must_clear_again,
				   &why);
	if (monitor_is_session_error(rc))
		return err_set(e, rc, "%s", why.text);
	if (rc == 0 || rc == ERR_BUSY || p->code)
		return 0;
	if (rc == ERR_SCHEMA)
		err_set(p, rc, "table %.128s or its key no longer exists",
			name);
	else
		err_set(p, rc, "table %.128s: %.300s", name, why.text);
	err_about(p, rc, name, NULL);
	return 0;
}

int monitor_check_checkpoint(struct apply *a, struct err *e)
{
	struct err why = {0};
	uint64_t applied = 0;
	int rc = a->spec->connector->apply.monitor.checkpoint(a->handle,
							      &applied, &why);

	if (monitor_is_session_error(rc))
		return err_set(e, rc, "%s", why.text);
	if (rc == ERR_SCHEMA || (rc == 0 && applied < a->applied))
		return err_set(e, ERR_CLOSED,
			       "the target's checkpoint moved backward; "
			       "reconnecting to check whether it was restored");
	return 0;
}

static const char problem_hint[] =
	"once the table exists again, it is resynchronized from its source automatically";

static void end_round(struct apply *a)
{
	struct monitor *x = &a->check->monitor;
	const struct err *p = &x->problem;

	if (p->code != x->reported.code ||
	    strcmp(p->text, x->reported.text) != 0)
		task_report(a->ports, p->code ? p : NULL,
			    p->code == ERR_SCHEMA ? problem_hint
			    : p->code             ? task_hint(p)
						  : NULL);
	x->reported = *p;
	x->problem = (struct err){0};
	x->next = 0;
}

/* The next inspection is due once the table that was written last is quiet. */
static int64_t until_next_look_us(const struct apply *a)
{
	int64_t quiet_us = 0;

	for (size_t i = 0; i < a->check->monitor.n; i++)
		if (a->check->monitor.tables[i].quiet_us > quiet_us)
			quiet_us = a->check->monitor.tables[i].quiet_us;
	quiet_us -= apply_now(a);
	return quiet_us > 0 ? quiet_us : (int64_t)LIMIT_SIGHT_MS * 1000;
}

/* The first inspection of a session covers all tables in one step, because any
 * write would hide that a table was empty. */
/* The known tables wait for their turn, as if the session had not changed,
 * unless another one has a loss. */
static int inspect_unknown(struct inspection *l, struct err *e)
{
	struct monitor *x = &l->a->check->monitor;
	int rc = 0;

	for (size_t at = 0; rc == 0 && at < l->a->tables.n; at++)
		if (x->tables[at].is_watched && !x->tables[at].seen.stamp)
			rc = inspect_table(l, at, e);
	if (x->has_loss)
		x->next = 0;
	return rc;
}

static int inspect_replica(struct apply *a, bool is_requested, struct err *e)
{
	struct monitor *x = &a->check->monitor;
	struct inspection l = {
		.a = a, .is_first = x->is_fresh, .is_requested = is_requested};
	const int64_t from_us = apply_now(a);
	const int64_t end_us = from_us + (int64_t)LIMIT_SIGHT_TURN_MS * 1000;
	size_t n_intact = x->next;
	int rc = 0;

	if (l.is_first)
		a->ports->state(a->ports->ctx, monitor_read_reported, a);
	else if (x->next == 0)
		rc = monitor_check_checkpoint(a, e);
	if (l.is_first && x->continues)
		rc = inspect_unknown(&l, e);
	const bool skips_round = l.is_first && x->continues && !x->has_loss;

	while (rc == 0 && !skips_round && x->next < x->n) {
		size_t at = x->next++;
		rc = x->tables[at].is_watched && at < a->tables.n
			     ? inspect_table(&l, at, e)
			     : 0;
		n_intact += !x->has_loss;
		/* Related tables must be reported together, or child rows would
		 * arrive without their parents. */
		if (!l.is_first && !l.is_requested && !x->has_loss &&
		    apply_now(a) > end_us)
			break;
	}
	/* The loss may have hit these after they were checked. */
	for (size_t at = 0;
	     rc == 0 && x->has_loss && !l.is_first && at < n_intact; at++)
		rc = x->tables[at].is_watched ? inspect_table(&l, at, e) : 0;
	a->spec->connector->read.close(l.reader);
	if (rc || replayed_step(a, e))
		return e->code;
	const int64_t least_us = (int64_t)LIMIT_SIGHT_MS * 1000;
	int64_t rest_us = (apply_now(a) - from_us) * LIMIT_SIGHT_SHARE;
	if (x->next == x->n && !l.is_first && rest_us < until_next_look_us(a))
		rest_us = until_next_look_us(a);
	x->due_us = apply_now(a) +
		    (rest_us < 4 * least_us ? rest_us : 4 * least_us);
	x->is_fresh = false;
	if (x->next == x->n)
		end_round(a);
	monitor_report(a);
	return l.is_replaced
		       ? err_set(e, ERR_CLOSED,
				 "reconnecting because a table was replaced; "
				 "no action is needed")
		       : 0;
}

/* Returns 1 after it, so that the task reports its progress before it can read
 * another request. */
static int inspect_on_request(struct apply *a, struct err *e)
{
	struct monitor *x = &a->check->monitor;

	a->spec->connector->apply.monitor.expire_cache(a->handle);
	x->next = 0;
	const int rc = inspect_replica(a, true, e);

	if (rc == 0)
		x->answered_index = a->ports->count_request(a->ports->ctx);
	return rc ? rc : 1;
}

int monitor_step(struct apply *a, struct err *e)
{
	struct monitor *x = &a->check->monitor;

	if (!x->is_on)
		return 0;
	x->stepped_us = apply_now(a);
	const bool is_writing = a->group.is_prepared || a->large.is_on;
	const bool is_between = !is_writing && !apply_defers_checks(a);

	if (x->has_loss && !x->is_fresh) {
		monitor_report(a);
	} else if (!x->is_fresh && !is_writing && is_inspection_requested(a)) {
		return inspect_on_request(a, e);
	} else if (x->is_fresh || (is_between && apply_now(a) >= x->due_us)) {
		int rc = inspect_replica(a, false, e);
		if (rc)
			return rc;
	} else if (is_between && x->has_unread &&
		   apply_now(a) >= x->read_back_us) {
		read_back_samples(a);
	}
	if (x->has_loss)
		return 1;
	if (x->skip_to) {
		a->applied = x->applied;
		a->upto = x->skip_to;
		x->skip_to = 0;
		return err_set(
			e, ERR_CLOSED,
			"reconnecting to resume from the current end of the change log; "
			"no action is needed");
	}
	return 0;
}
