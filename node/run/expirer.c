#include "node/run/expirer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/thread.h"
#include "cluster/core/expiry/expiry.h"
#include "cluster/core/storage/purge.h"
#include "node/run/row_data.h"
#include "node/run/running.h"

enum {
	EXPIRER_POLL_US = 250 * 1000,
	EXPIRER_STEP_US = 10 * 1000,
	EXPIRER_RETRY_US = 2 * 1000 * 1000,
	SCAN_PAUSE_FACTOR = 50, /* times the duration of the scan */
	SCAN_PAUSE_MAX_US = 10 * 1000 * 1000,
};

struct expirer {
	struct job job; /* first */
	struct running *run;
	bool is_busy, is_in_use;
	int64_t poll_us, scan_us, retry_us, resweep_us; /* not before */
	uint64_t step, continued_step; /* expiry_unfinished_step */
	struct overdue known;

	/* The worker's while it is busy. */
	bool may_begin;
	int64_t wall_us, took_us;
	struct expiry expiry;
	uint64_t upto[AGE__N];
	uint64_t clean_upto; /* no row data up to here awaits a purge request */
	struct overdue found;
};

/* -- on the worker --------------------------------------------------------- */
static void scan_state(const struct kv *kv, void *ctx)
{
	struct expirer *x = ctx;
	const uint64_t purged = purge_round(kv).upto;

	overdue_find(kv, x->wall_us, &x->found);
	x->expiry = expiry_read(kv);
	x->may_begin &= expiry_is_due(&x->expiry, x->wall_us);
	for (enum age_limit age = AGE_LOG; age <= AGE_JOURNAL; age++)
		x->upto[age] = expiry_entry_before(
			kv, age, expiry_cutoff(&x->expiry, age, x->wall_us));
	if (x->clean_upto < purged)
		x->clean_upto = purged;
	if (x->clean_upto < x->expiry.log_upto)
		x->clean_upto = x->expiry.log_upto;
}

/* The state's marks begin when the age was set; the log knows earlier times. */
static void seek_cutoff(struct expirer *x, enum age_limit age)
{
	const struct history_log *log = &x->run->runner.history;
	struct history_bounds bounds;
	struct err e = {0};
	uint64_t newer = 0;

	if (!x->expiry.ages_s[age] ||
	    history_seek(log, expiry_cutoff(&x->expiry, age, x->wall_us),
			 &newer, &e))
		return;
	log->bounds(log->ctx, &bounds);
	if (newer > bounds.first && newer - 1 > x->upto[age])
		x->upto[age] = newer - 1;
}

static void run_expirer(struct job *job)
{
	struct expirer *x = (struct expirer *)job;
	const int64_t start_us = thread_now_us();

	state_read(x->run->ground->state, scan_state, x);
	x->took_us = thread_now_us() - start_us;
	if (!x->may_begin)
		return;
	seek_cutoff(x, AGE_LOG);
	seek_cutoff(x, AGE_JOURNAL);
	if (row_data_is_in_log(&x->run->runner.history, x->clean_upto + 1,
			       x->upto[AGE_LOG]))
		return;
	if (x->clean_upto < x->upto[AGE_LOG])
		x->clean_upto = x->upto[AGE_LOG];
	x->upto[AGE_LOG] = 0;
}

/* -- on the loop ----------------------------------------------------------- */
static bool expirer_leads(const struct expirer *x)
{
	const struct ground *g = x->run->ground;

	return g->view.leader_id == g->config.id && g->view.is_settled;
}

static void publish_overdue(const struct expirer *x)
{
	char label[64];

	for (enum overdue_kind kind = 0; kind < OVERDUE__N; kind++) {
		snprintf(label, sizeof label, "kind=\"%s\"",
			 overdue_kind_name(kind));
		metric_set(stats_series(&x->run->ground->stats,
					"synod_retention_holders", label),
			   (int64_t)x->known.totals[kind]);
	}
	metric_set(stats_series(&x->run->ground->stats,
				"synod_erasures_overdue", ""),
		   (int64_t)x->known.n_erasures);
}

static void drop_expirer(struct job *job)
{
	((struct expirer *)job)->is_busy = false;
}

static void settle_closed_erasure(struct expirer *x)
{
	const int64_t now_us = ground_now_us(x->run->ground);
	Synod__Command__Erasure step;

	if (!x->known.resweep_id || now_us < x->resweep_us || !expirer_leads(x))
		return;
	x->resweep_us = now_us + EXPIRER_RETRY_US;
	synod__command__erasure__init(&step);
	step.id = x->known.resweep_id;
	step.time_us = x->wall_us;
	step.settles = true;
	(void)runner_tell(x->run, &step.base);
}

static void finish_expirer(struct job *job)
{
	struct expirer *x = (struct expirer *)job;
	const int64_t pause_us = x->took_us * SCAN_PAUSE_FACTOR;
	Synod__Command__Expiry begin;

	x->is_busy = false;
	x->scan_us =
		ground_now_us(x->run->ground) +
		(pause_us < SCAN_PAUSE_MAX_US ? pause_us : SCAN_PAUSE_MAX_US);
	x->known = x->found;
	publish_overdue(x);
	settle_closed_erasure(x);
	if (!x->may_begin || !expirer_leads(x))
		return;
	synod__command__expiry__init(&begin);
	begin.step = SYNOD__COMMAND__EXPIRY__STEP__BEGIN;
	begin.time_us = x->wall_us;
	begin.set_index = x->expiry.set_index;
	begin.log_upto = x->upto[AGE_LOG];
	begin.journal_upto = x->upto[AGE_JOURNAL];
	(void)runner_tell(x->run, &begin.base);
}

/* One step is in flight at a time, so that batches pass between them. */
static void continue_pass(struct expirer *x, int64_t now_us)
{
	Synod__Command__Expiry next;

	x->poll_us = now_us + EXPIRER_STEP_US;
	if (x->step == x->continued_step && now_us < x->retry_us)
		return;
	x->continued_step = x->step;
	x->retry_us = now_us + EXPIRER_RETRY_US;
	synod__command__expiry__init(&next);
	next.step = SYNOD__COMMAND__EXPIRY__STEP__CONTINUE;
	(void)runner_tell(x->run, &next.base);
}

static void poll_expiry(const struct kv *kv, void *ctx)
{
	struct expirer *x = ctx;
	int64_t due_us;

	x->step = expiry_unfinished_step(kv);
	x->is_in_use = x->is_in_use || expiry_read(kv).set_index ||
		       purge_round(kv).index || purge_due_time(kv, 0, &due_us);
}

void expirer_turn(struct running *run)
{
	const int64_t now_us = ground_now_us(run->ground);

	if (!run->expirer) {
		run->expirer = mem_zero(1, sizeof *run->expirer);
		run->expirer->run = run;
		publish_overdue(run->expirer);
	}
	struct expirer *x = run->expirer;

	if (now_us < x->poll_us)
		return;
	x->poll_us = now_us + EXPIRER_POLL_US;
	state_read(run->ground->state, poll_expiry, x);
	if (x->step && expirer_leads(x)) {
		continue_pass(x, now_us);
		return;
	}
	if (!x->is_in_use || x->is_busy || now_us < x->scan_us)
		return;
	x->is_busy = true;
	/* One wrong clock must not make data expire early. */
	x->wall_us = clock_wall_us(&run->ground->clock);
	x->may_begin =
		figures_majority_time(run, &x->wall_us) && expirer_leads(x);
	x->job = (struct job){.run = run_expirer,
			      .done = finish_expirer,
			      .drop = drop_expirer};
	worker_give(&run->ground->imager, &x->job);
}

void expirer_close(struct running *run)
{
	free(run->expirer);
	run->expirer = NULL;
}

const struct overdue *expirer_overdue(const struct running *run)
{
	static const struct overdue none;

	return run->expirer ? &run->expirer->known : &none;
}
