/* The adapter's apply functions, which queue each group as a job (job.h). */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/inner.h"

struct apply_handle {
	struct connector_target target;
	struct job_queue *queue;
	struct job_origin origin;
	struct adapter_job *job; /* under way */
	bool is_woken;           /* under the lock of the job queue */
};

int adapter_apply_open(const struct apply_setup *setup,
		       struct apply_handle **out, uint64_t *applied_index,
		       struct err *e)
{
	struct state_view view;
	struct arena arena;

	CHECK(setup->target.node);
	arena_init(&arena, 64);
	state_view_init(&view, &setup->target);
	*applied_index = adapter_checkpoint_read(&view, setup->task_id, &arena);
	state_view_clear(&view);
	arena_free(&arena);
	*out = mem_zero(1, sizeof **out);
	(*out)->target = setup->target;
	(*out)->queue = job_queue_open(&setup->target);
	(*out)->origin = (struct job_origin){setup->task_id, setup->ctx,
					     setup->find_cut_overs};
	return 0;
}

int adapter_apply_write(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	CHECK(!h->job);
	h->job = adapter_job_of_group(&h->origin, g);
	job_queue_put(h->queue, h->job);
	return APPLY_PENDING;
}

int adapter_apply_await(struct apply_handle *h, int wait_ms, bool *is_written,
			struct apply_rejects *rejects, struct err *e)
{
	int rc = job_queue_await(h->queue, h->job, wait_ms, &h->is_woken, e);

	if (rc > 0) {
		job_queue_take_offers(h->queue, h->job, rejects);
		return rc;
	}
	if (rc == 0)
		rc = adapter_job_result(h->job, is_written, rejects, e);
	job_queue_withdraw(h->queue, h->job);
	h->job = NULL;
	return rc;
}

const struct connector_target *
adapter_apply_target(const struct apply_handle *h)
{
	return &h->target;
}

bool adapter_apply_has_marks(const struct apply_handle *h)
{
	return true;
}

void adapter_apply_interrupt(struct apply_handle *h)
{
	job_queue_wake(h->queue, &h->is_woken);
}

void adapter_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	if (h->job)
		job_queue_withdraw(h->queue, h->job);
	job_queue_close(h->queue);
	free(h);
}
