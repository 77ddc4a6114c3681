#include "node/task/reconcile/engine/scan.h"

#include <stdlib.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/export.h"
#include "node/task/background.h"
#include "node/task/reconcile/compare/rounding.h"
#include "node/task/reconcile/engine/context.h"

enum {
	SCAN_BATCH_BYTES = 256 * 1024,
	SCAN_RETRY_US = 200 * 1000,
};

struct scan {
	struct reconcile_job *job;
	const struct task_ports *ports;
	struct background *worker;
	bool is_paused;

	/* The worker's while it runs. */
	struct rounding *rounding;
	struct reconcile_batch batch;
	uint64_t n_read_at_error;
	bool is_finished;

	pthread_mutex_t lock; /* of the rest */
	struct compare_figures figures;
	struct value_buf cursor;
};

/* -- on the worker --------------------------------------------------------- */
static uint64_t scan_watermark(void *ctx)
{
	const struct scan *s = ctx;

	return s->ports->decided(s->ports->ctx);
}

static bool scan_has_arrived(void *ctx, uint64_t watermark)
{
	const struct scan *s = ctx;

	return reconcile_has_arrived(s->job, watermark);
}

static int64_t scan_now_us(void *ctx)
{
	const struct scan *s = ctx;

	return s->ports->now_us(s->ports->ctx);
}

static connection_set scan_normalize(void *ctx, size_t side,
				     struct reader_row *row)
{
	const struct scan *s = ctx;
	struct canonical_form *form = s->job->sides.alike;
	const connection_set expired =
		form ? canonical_row(form, side, row) : 0;

	rounding_apply(s->rounding, row);
	return expired;
}

/* This must run before a batch is taken, so that the cursor never passes
 * differences which the cause has not seen. */
static void publish_progress(struct scan *s)
{
	thread_lock(&s->lock);
	compare_figures_of(s->job->compare, &s->figures);
	s->cursor.len = 0;
	compare_cursor(s->job->compare, &s->cursor);
	thread_unlock(&s->lock);
}

static int step_scan_worker(void *ctx, int64_t *wait_us, struct err *e)
{
	struct scan *s = ctx;
	struct compare *compare = s->job->compare;
	const struct bytes *keys = NULL;
	int rc = rounding_prepare(s->rounding, e);

	if (rc == 0 && !s->is_finished)
		rc = compare_step(compare, wait_us, e);
	publish_progress(s);
	/* A long comparison survives a broken connection. */
	if (rc < 0 && s->figures.n_read > s->n_read_at_error) {
		s->n_read_at_error = s->figures.n_read;
		*wait_us = SCAN_RETRY_US;
		return BACKGROUND_RUNNING;
	}
	if (rc < 0)
		return rc;
	s->is_finished = rc == 0;
	s->batch.n = compare_take(compare, &keys, SCAN_BATCH_BYTES);
	if (s->batch.n == 0)
		return rc ? BACKGROUND_RUNNING : 0;
	s->batch.keys = mem_grow(s->batch.keys, s->batch.n * sizeof *keys);
	for (size_t i = 0; i < s->batch.n; i++)
		s->batch.keys[i] = keys[i];
	s->batch.are_missing = compare_were_missing(compare);
	return BACKGROUND_PAUSED;
}

/* -- on the capture's thread ----------------------------------------------- */
static void interrupt_scan(void *ctx)
{
	const struct scan *s = ctx;

	compare_interrupt(s->job->compare);
}

static struct compare *new_comparison(struct scan *s)
{
	const struct reconcile_job *j = s->job;
	struct compare_spec spec = j->request.rules;

	spec.sides = j->sides.list;
	spec.n_sides = j->sides.n;
	spec.folder = j->context->spec->scratch;
	spec.referrers = j->context->referrers;
	spec.ctx = s;
	spec.watermark = scan_watermark;
	spec.has_arrived = scan_has_arrived;
	spec.now_us = scan_now_us;
	if (!spec.inventory && !spec.refers && !spec.skips_rows)
		s->rounding = rounding_new(&j->sides);
	spec.alike = (j->sides.alike || s->rounding) &&
				     !j->request.item.table->export
			     ? scan_normalize
			     : NULL;
	spec.is_of_copy = j->request.item.replica_id != 0;
	return compare_new(&spec);
}

/* A source of full exports has a reader only for their keys. */
static void read_export_keys(struct compare_sides *sides)
{
	struct connector *k =
		arena_copy(&sides->arena, sides->list[0].connector, sizeof *k);

	k->read = k->capture.exports->keys;
	sides->list[0].connector = k;
	/* The guard counts all rows; the targets drop what flags turn off. */
	sides->list[0].scope = COMPARE_ALL;
}

int scan_start(struct reconcile_job *j, struct scan **out, struct err *e)
{
	const struct reconcile_context *c = j->context;
	const struct reconcile_request *q = &j->request;
	const struct compare_first first = {.table = q->item.table,
					    .only_id = q->item.replica_id,
					    .without = q->without,
					    .uses_key_index = q->uses_key_index,
					    .skipped_since = q->skipped_since,
					    .wants_unknown = q->winner ==
							     RECONCILE_NOBODY};
	struct scan *s = mem_zero(1, sizeof *s);
	const struct background_spec worker = {.ports = c->ports,
					       .is_inline = c->spec->is_inline,
					       .ctx = s,
					       .step = step_scan_worker,
					       .interrupt = interrupt_scan};

	s->job = j;
	s->ports = c->ports;
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	int rc = compare_sides_open(&j->sides, c->spec, c->ports, &first, e);
	if (rc == 0 && q->item.table->export)
		read_export_keys(&j->sides);
	if (rc == 0) {
		j->compare = new_comparison(s);
		rc = background_start(&worker, &s->worker, e);
	}
	if (rc)
		scan_free(s);
	else
		*out = s;
	return rc;
}

int scan_poll(struct scan *s, struct reconcile_batch *out, struct err *e)
{
	if (s->is_paused)
		background_resume(s->worker);
	const int rc = background_poll(s->worker, e);

	s->is_paused = rc == BACKGROUND_PAUSED;
	if (s->is_paused)
		*out = s->batch;
	thread_lock(&s->lock);
	s->job->figures = s->figures;
	value_buf_set(&s->job->cursor, value_buf_view(&s->cursor));
	thread_unlock(&s->lock);
	return rc;
}

bool scan_cancel(struct scan *s)
{
	return !s || !s->worker || background_cancel(s->worker);
}

void scan_stop(struct scan *s)
{
	if (!s || !s->worker)
		return;
	background_stop(s->worker);
	s->worker = NULL;
}

void scan_free(struct scan *s)
{
	if (!s)
		return;
	scan_stop(s);
	compare_free(s->job->compare);
	s->job->compare = NULL;
	rounding_free(s->rounding);
	compare_sides_close(&s->job->sides);
	value_buf_free(&s->cursor);
	free(s->batch.keys);
	pthread_mutex_destroy(&s->lock);
	free(s);
}
