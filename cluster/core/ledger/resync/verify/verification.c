#include "cluster/core/ledger/resync/verify/verification.h"

#include <string.h>

#include "base/advice.h"
#include "base/backoff.h"
#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/verify/continuity.h"
#include "cluster/core/ledger/resync/verify/record.h"
#include "proto/codec.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/resend.h"

enum { US_PER_S = 1000 * 1000, RETRY_S = 15, RETRY_DOUBLINGS = 7 };
/*
 * After a suspicion, a run follows the last result by 5 s to about 10 minutes.
 */
enum { SUSPECT_S = 5, SUSPECT_DOUBLINGS = 7 };
/*
 * This is the delay if the table has no result yet, and may still be starting.
 */
enum { SUSPECT_FIRST_S = 15 };

/* -- readers --------------------------------------------------------------- */
struct verification_settings
verification_settings_of(const Synod__Definition__Sync *sync)
{
	static const Synod__Definition__Reconcile absent =
		SYNOD__DEFINITION__RECONCILE__INIT;
	const Synod__Definition__Reconcile *r =
		sync->reconcile ? sync->reconcile : &absent;
	Synod__Definition__Batching window = SYNOD__DEFINITION__BATCHING__INIT;

	window.window_start_s = r->window_start_s;
	window.window_s = r->window_s;
	return (struct verification_settings){
		.is_off = r->is_off || sync_is_shadow(sync),
		.every_s = r->every_s ? r->every_s : LIMIT_RECONCILE_EVERY_S,
		.share_percent = r->share_percent ? r->share_percent
						  : LIMIT_RECONCILE_SHARE,
		/* An older sync does not record whether `every` was given. */
		.is_adaptive =
			!r->every_s && sync->created_level >= LEVEL_READ_BUDGET,
		.window = window,
		.is_repair_refused =
			r->repair ==
			SYNOD__DEFINITION__RECONCILE__REPAIR__NEVER,
		.is_repair_automatic =
			r->repair ==
				SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO &&
			!r->is_off && !catalog_is_load_off(sync) &&
			!sync_is_shadow(sync)};
}

uint32_t verification_owner(const struct catalog_table *t)
{
	for (size_t i = 0; i < t->table->n_sides; i++)
		if (t->table->sides[i]->is_source)
			return t->table->sides[i]->connection_id;
	return 0;
}

enum verification_status
verification_status_of(const struct verification_table *t)
{
	if (verification_n_differing(&t->result))
		return VERIFICATION_DIFFERS;
	if (t->problem.obstacle != VERIFICATION_NO_OBSTACLE)
		return t->problem.is_total ? VERIFICATION_UNVERIFIABLE
					   : VERIFICATION_PARTIAL;
	if (t->result.begun_index)
		return VERIFICATION_EQUAL;
	return t->run.begun_index ? VERIFICATION_RUNNING : VERIFICATION_NEVER;
}

enum verification_kind verification_kind_of(connection_set present,
					    connection_set sides,
					    uint32_t first_id)
{
	if (!(present & catalog_bit(first_id)))
		return VERIFICATION_EXTRA;
	return sides & ~present ? VERIFICATION_MISSING : VERIFICATION_CHANGED;
}

const char *verification_kind_name(enum verification_kind kind)
{
	static const char *const names[VERIFICATION_KIND__N] = {
		"missing", "extra", "changed"};

	CHECK(kind < VERIFICATION_KIND__N);
	return names[kind];
}

int64_t verification_interval_us(const struct verification_table *t,
				 const struct verification_settings *settings)
{
	const int64_t every_us = (int64_t)settings->every_s * US_PER_S;
	const uint64_t max_us =
		(uint64_t)LIMIT_RECONCILE_EVERY_MAX_S * US_PER_S;

	if (!settings->is_adaptive)
		return every_us;
	if (t->result.read_us >= max_us / LIMIT_RECONCILE_WAIT_FACTOR)
		return (int64_t)max_us;
	const int64_t wait_us =
		(int64_t)t->result.read_us * LIMIT_RECONCILE_WAIT_FACTOR;

	return wait_us > every_us ? wait_us : every_us;
}

static int64_t scheduled_us(const struct verification_table *t,
			    const struct verification_settings *settings)
{
	const struct verification_problem *p = &t->problem;
	const int64_t every_us = verification_interval_us(t, settings);

	if (t->run.begun_index && t->run.updated_us > p->time_us)
		return 0;
	if (p->obstacle == VERIFICATION_NO_OBSTACLE)
		return t->result.index ? t->result.updated_us + every_us : 0;
	if (p->obstacle == VERIFICATION_UNREADABLE)
		return p->time_us + every_us;
	const uint32_t n = p->n_attempts ? p->n_attempts - 1 : 0;

	/*
	 * Each partial attempt reads the other sides in full, so return to the
	 * normal interval if a side stays offline.
	 */
	if (!p->is_total && n >= RETRY_DOUBLINGS)
		return p->time_us + every_us;
	return p->time_us +
	       backoff_delay((int64_t)RETRY_S * US_PER_S, every_us,
			     n < RETRY_DOUBLINGS ? n : RETRY_DOUBLINGS);
}

int64_t verification_due_us(const struct verification_table *t,
			    const struct verification_settings *settings)
{
	if (verification_is_requested(t))
		return 0;
	if (settings->is_off)
		return INT64_MAX;
	const int64_t due_us = scheduled_us(t, settings);

	return t->stale_index > t->answered_index && t->suspected_us < due_us
		       ? t->suspected_us
		       : due_us;
}

/* -- shared steps ---------------------------------------------------------- */
/* A text that is too long is cut where a UTF-8 character begins. */
static void copy_text(char *out, size_t cap, const char *text)
{
	size_t len = strlen(text);

	if (len >= cap) {
		len = cap - 1;
		while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80)
			len--;
	}
	memcpy(out, text, len);
	out[len] = '\0';
}

/*
 * Marks the result as outdated, and drops the run in progress, which would
 * report rows that have changed since.
 */
static void outdate(const struct ledger_world *w, struct verification_record *r)
{
	record_drop_run(r);
	continuity_break(w, r->table_id, CONTINUITY_OUTDATED);
	r->table.stale_index = w->index;
	r->table.suspected_us = 0;
	r->table.n_suspicions = 0;
	r->table.auto_repair_index = 0;
	r->table.version = w->index;
}

static bool is_capture(const struct ledger_world *w, uint32_t task_id,
		       uint64_t epoch)
{
	return task_kind(task_id) == TASK_CAPTURE &&
	       tasks_is_owner(w->tasks, task_id, epoch);
}

/* Returns NULL if the table is not current, or another capture verifies it. */
static const struct catalog_table *
table_of_task(const struct ledger_world *w, uint32_t task_id, uint32_t table_id)
{
	const struct catalog_table *t = catalog_current(w->catalog, table_id);

	return t && verification_owner(t) == task_connection(task_id) ? t
								      : NULL;
}

/* -- requests -------------------------------------------------------------- */
int verification_take_request(const struct ledger_world *w,
			      const Synod__Command__Verify *in, struct err *e)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(w->catalog, in->sync_id);
	const struct catalog_table *t =
		catalog_current(w->catalog, in->table_id);

	if (!sync || (in->table_id && (!t || t->sync->id != sync->id)))
		return err_set(
			e, ERR_NOTFOUND,
			"the sync or table no longer exists, so it was not verified; "
			"see synodctl sync list");
	for (size_t i = 0; i < sync->n_tables; i++) {
		struct verification_record r;

		if (in->table_id && in->table_id != sync->tables[i]->id)
			continue;
		record_open(&r, w->kv, sync->tables[i]->id);
		r.table.request_index = w->index;
		record_save(&r);
	}
	return 0;
}

/* -- reports of a verification --------------------------------------------- */
static connection_set left_out_of(const struct catalog_table *t,
				  const Synod__Command__Verified__Table *in)
{
	connection_set set = 0;

	for (size_t i = 0; i < in->n_left_out_ids; i++)
		if (catalog_side(t, in->left_out_ids[i]))
			set |= catalog_bit(in->left_out_ids[i]);
	return set;
}

static bool is_well_formed(const Synod__Command__Verified__Table *in)
{
	const bool has_obstacle =
		in->obstacle != SYNOD__COMMAND__VERIFIED__OBSTACLE__NONE;

	if (in->step == SYNOD__COMMAND__VERIFIED__STEP__ABANDONED)
		return in->begun_index && has_obstacle;
	return in->begun_index && (has_obstacle || !in->n_left_out_ids) &&
	       in->cursor.len <= LIMIT_RECONCILE_CURSOR_BYTES &&
	       verification_are_differences(codec_bytes(in->differences));
}

static void note_progress(struct verification_record *r,
			  const struct catalog_table *t,
			  const Synod__Command__Verified__Table *in)
{
	struct verification_run *run = &r->table.run;

	if (in->is_first || run->begun_index != in->begun_index)
		record_drop_run(r);
	run->begun_index = in->begun_index;
	run->begun_us = in->begun_us;
	run->updated_us = in->time_us;
	run->sides = t->members & ~left_out_of(t, in);
	run->index = r->table.version;
	run->n_rows = in->n_rows;
	run->n_estimate = in->n_estimate;
	run->n_differing[VERIFICATION_MISSING] = in->n_missing;
	run->n_differing[VERIFICATION_EXTRA] = in->n_extra;
	run->n_differing[VERIFICATION_CHANGED] = in->n_changed;
	run->n_moving = in->n_moving;
	run->read_us = in->read_us;
	r->table.rested_us = in->rested_us;
	record_set_cursor(r, codec_bytes(in->cursor));
	record_add_differences(r, codec_bytes(in->differences));
}

static void note_attempt(struct verification_record *r,
			 const struct catalog_table *t,
			 const Synod__Command__Verified__Table *in)
{
	struct verification_problem *p = &r->table.problem;
	const uint32_t n_before = p->n_attempts;

	if (r->table.answered_index < in->begun_index)
		r->table.answered_index = in->begun_index;
	*p = (struct verification_problem){0};
	if (in->obstacle == SYNOD__COMMAND__VERIFIED__OBSTACLE__NONE)
		return;
	p->obstacle = (enum verification_obstacle)in->obstacle;
	p->left_out = left_out_of(t, in);
	p->is_total = in->step == SYNOD__COMMAND__VERIFIED__STEP__ABANDONED;
	p->n_attempts = n_before + 1;
	p->time_us = in->time_us;
	copy_text(p->reason, sizeof p->reason, in->reason);
}

static void tally(struct verification_tally *sum, uint32_t table_id,
		  uint64_t n_rows)
{
	if (sum->n_tables++ == 0)
		sum->table_id = table_id;
	sum->n_rows += n_rows;
}

static void announce(struct verification_record *r,
		     const struct verification_run *before,
		     struct verification_news *news)
{
	struct verification_table *t = &r->table;
	const uint64_t n = verification_n_differing(&t->result);

	if (n && (n != verification_n_differing(before) ||
		  t->result.digest != before->digest)) {
		tally(&news->found, r->table_id, n);
		t->is_announced = true;
	}
	/* A side that was not compared may still differ. */
	if (n == 0 && t->is_announced &&
	    t->problem.obstacle <= VERIFICATION_UNREADABLE) {
		tally(&news->gone, r->table_id, 0);
		t->is_announced = false;
	}
}

/*
 * Does this run only check a repair? Its differences must not start another
 * automatic repair, or the two would alternate forever. They wait for the
 * schedule or for an operator.
 */
static bool only_checks_repair(const struct verification_table *t)
{
	return t->repaired_index > t->result.begun_index &&
	       t->request_index <= t->repaired_index;
}

static void finish_run(struct verification_record *r,
		       const struct catalog_table *t,
		       struct verification_news *news)
{
	const struct verification_run before = r->table.result;
	const struct verification_run *result = &r->table.result;
	const bool may_repair =
		verification_settings_of(t->sync).is_repair_automatic &&
		!only_checks_repair(&r->table);

	record_finish_run(r);
	if (!write_gate_is_closed(t))
		announce(r, &before, news);
	r->table.n_rows_verified += result->n_rows;
	r->table.auto_repair_index =
		may_repair && verification_n_differing(result) ? result->index
							       : 0;
}

static void take_report(const struct ledger_world *w,
			const struct catalog_table *t,
			const Synod__Command__Verified__Table *in,
			struct verification_news *news)
{
	struct verification_record r;

	record_open(&r, w->kv, in->table_id);
	if (r.table.version != in->base_version) {
		record_close(&r);
		return;
	}
	/* The parents may only be held, or be waiting as dead letters. */
	const bool may_pass =
		in->violation[0] && (!r.table.violation[0] ||
				     r.table.n_suspicions < SUSPECT_DOUBLINGS);

	r.table.version = w->index;
	if (in->step != SYNOD__COMMAND__VERIFIED__STEP__ABANDONED)
		note_progress(&r, t, in);
	if (in->step != SYNOD__COMMAND__VERIFIED__STEP__PROGRESS)
		note_attempt(&r, t, in);
	if (in->step == SYNOD__COMMAND__VERIFIED__STEP__COMPLETE) {
		finish_run(&r, t, news);
		copy_text(r.table.violation, sizeof r.table.violation,
			  in->violation);
	}
	const bool may_be_outdated =
		in->step == SYNOD__COMMAND__VERIFIED__STEP__COMPLETE &&
		(may_pass || (verification_n_differing(&r.table.result) &&
			      r.table.replayed_index > in->begun_index));

	record_save(&r);
	if (may_be_outdated)
		verification_suspect(w, in->table_id, in->time_us);
}

int verification_take_verified(const struct ledger_world *w,
			       const Synod__Command__Verified *in,
			       struct verification_news *news, struct err *e)
{
	if (!is_capture(w, in->task_id, in->epoch))
		return err_set(
			e, ERR_CHANGED,
			"the verification result came from a former owner of the task; "
			"it was ignored, and no action is needed");
	for (size_t i = 0; i < in->n_tables; i++)
		if (!is_well_formed(in->tables[i]))
			return err_set(
				e, ERR_INVALID,
				"a verification report is malformed" ADVICE_BUG);
	*news = (struct verification_news){0};
	for (size_t i = 0; i < in->n_tables; i++) {
		const struct catalog_table *t =
			table_of_task(w, in->task_id, in->tables[i]->table_id);

		if (t)
			take_report(w, t, in->tables[i], news);
	}
	return 0;
}

/* -- what outdates a result ------------------------------------------------ */
void verification_outdate(const struct ledger_world *w, uint32_t table_id)
{
	struct verification_record r;

	if (w->level < LEVEL_RECONCILE ||
	    !catalog_current(w->catalog, table_id))
		return;
	record_open(&r, w->kv, table_id);
	outdate(w, &r);
	record_save(&r);
}

void verification_outdate_source(const struct ledger_world *w,
				 uint32_t connection_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->sources & catalog_bit(connection_id))
			verification_outdate(w, t->table->id);
}

/* Returns the delay before the next run, which is longer for a slow table. */
static int64_t rest_us_of(const struct verification_table *t, uint32_t n)
{
	const int64_t least_us =
		backoff_delay((int64_t)SUSPECT_S * US_PER_S, INT64_MAX, n);
	const int64_t rest_us =
		(t->result.updated_us - t->result.begun_us) * (n + 1);

	return rest_us > least_us ? rest_us : least_us;
}

void verification_suspect(const struct ledger_world *w, uint32_t table_id,
			  int64_t time_us)
{
	struct verification_record r;
	struct verification_table *t = &r.table;

	if (w->level < LEVEL_RECONCILE ||
	    !catalog_current(w->catalog, table_id))
		return;
	record_open(&r, w->kv, table_id);
	if (t->stale_index <= t->answered_index) {
		if (time_us >
		    t->result.updated_us + rest_us_of(t, SUSPECT_DOUBLINGS))
			t->n_suspicions = 0;
		t->suspected_us =
			t->result.index
				? t->result.updated_us +
					  rest_us_of(t, t->n_suspicions)
				: time_us + (int64_t)SUSPECT_FIRST_S * US_PER_S;
		t->n_suspicions += t->n_suspicions < SUSPECT_DOUBLINGS;
	}
	t->stale_index = w->index;
	record_save(&r);
}

void verification_note_replay(const struct ledger_world *w, uint32_t table_id,
			      bool is_reported, int64_t time_us)
{
	struct verification_record r;

	if (is_reported)
		verification_suspect(w, table_id, time_us);
	if (w->level < LEVEL_COMPLETE_LOG)
		return;
	record_open(&r, w->kv, table_id);
	if (r.table.replayed_index == w->index) {
		record_close(&r);
		return;
	}
	r.table.replayed_index = w->index;
	record_save(&r);
}

void verification_note_repair(const struct ledger_world *w, uint32_t table_id,
			      uint64_t n_rows, bool is_automatic)
{
	struct verification_record r;

	if (!catalog_current(w->catalog, table_id))
		return;
	record_open(&r, w->kv, table_id);
	outdate(w, &r);
	r.table.repaired_index = w->index;
	r.table.n_rows_repaired += n_rows;
	if (!is_automatic)
		r.table.request_index = w->index;
	record_save(&r);
}

/* Do the sides have to hold other rows or values than before, or does a cursor
 * no longer fit them? */
static bool has_other_rows(const struct catalog_table *was,
			   const struct catalog_table *t)
{
	if (was->members != t->members ||
	    was->table->n_fields != t->table->n_fields ||
	    flag_gains(was->table, t->table) ||
	    flag_gains(t->table, was->table))
		return true;
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (was->table->fields[i]->is_retired !=
			    t->table->fields[i]->is_retired ||
		    was->table->fields[i]->type != t->table->fields[i]->type)
			return true;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];
		const Synod__Definition__Side *old =
			catalog_side(was, s->connection_id);

		if (!old || resend_between(old, s) ||
		    strcmp(old->table, s->table) != 0 ||
		    definition_tells_otherwise(was->table, s) ||
		    definition_holds_otherwise(was->table, s))
			return true;
	}
	return false;
}

/* After an ALTER, such as the rename of an enum label, a row filter may select
 * other rows although none has changed. */
static bool has_altered_filter(const struct catalog_table *was,
			       const struct catalog_table *t)
{
	bool has_filter = false, is_altered = false;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];
		const Synod__Definition__Side *old =
			catalog_side(was, s->connection_id);

		has_filter |= s->n_where || s->n_holds || s->condition[0];
		is_altered |= old && old->shape_digest != s->shape_digest;
	}
	return has_filter && is_altered;
}

static void follow_sides(struct verification_record *r,
			 const struct catalog_table *was,
			 const struct catalog_table *t)
{
	struct verification_problem *p = &r->table.problem;

	if (was->members == t->members)
		return;
	/* A removed side's ID may be given to another connection. */
	if (was->members & ~t->members) {
		record_drop_result(r);
		*p = (struct verification_problem){0};
	}
	if (!r->table.result.begun_index)
		return;
	p->left_out |= t->members & ~was->members;
	if (p->obstacle > VERIFICATION_UNREADABLE)
		return;
	p->obstacle = VERIFICATION_BEHIND;
	copy_text(p->reason, sizeof p->reason,
		  "a side was added after the last verification");
}

static void follow_table(const struct ledger_world *w,
			 const struct catalog *before, uint32_t table_id)
{
	const struct catalog_table *was = catalog_current(before, table_id);
	const struct catalog_table *t = catalog_current(w->catalog, table_id);
	struct verification_record r;

	record_open(&r, w->kv, table_id);
	if (!t || !was) {
		record_delete(&r);
		return;
	}
	const struct verification_settings now =
		verification_settings_of(t->sync);

	if (!now.is_repair_automatic)
		r.table.auto_repair_index = 0;
	if (now.is_off && !verification_settings_of(was->sync).is_off) {
		record_drop_run(&r);
		r.table.version = w->index;
	}
	follow_sides(&r, was, t);
	/* A result says nothing about the table under another writer. */
	const bool is_switched =
		write_gate_is_closed(was) != write_gate_is_closed(t);

	/* Its differences may be in a part that is the old job's now. */
	if (is_switched || flag_gains(t->table, was->table)) {
		record_drop_result(&r);
		r.table.problem = (struct verification_problem){0};
	}
	if (is_switched || has_other_rows(was, t) ||
	    (w->level >= LEVEL_DEPLOYS && has_altered_filter(was, t)))
		outdate(w, &r);
	record_save(&r);
}

void verification_follow(const struct ledger_world *w,
			 const struct catalog *before)
{
	struct key at = key_of_u32(KEY_VERIFICATION, 0);
	struct bytes value;

	if (catalog_revision(before) == catalog_revision(w->catalog))
		return;
	while (key_next(w->kv, &at, at.len, &value))
		follow_table(w, before, key_id(&at));
}

void verification_take_over(const struct ledger_world *w)
{
	struct key at = key_of_u32(KEY_VERIFICATION, 0);
	struct bytes value;

	while (key_next(w->kv, &at, at.len, &value))
		verification_outdate(w, key_id(&at));
}
