/* The handle of an apply task: it hands its groups to the clerk. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/clerk/clerk.h"
#include "connectors/clerk/inner.h"

struct apply_handle {
	struct connector_target target;
	struct clerk_tray *tray;
	uint32_t task_id;
	struct job *job; /* under way */
	bool is_woken;   /* under the lock of the tray */
};

int clerk_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e)
{
	struct clerk_book book;
	struct arena arena;

	CHECK(setup->target.node);
	arena_init(&arena, 64);
	clerk_book_init(&book, &setup->target);
	*applied_index = clerk_checkpoint_read(&book, setup->task_id, &arena);
	clerk_book_clear(&book);
	arena_free(&arena);
	*out = mem_zero(1, sizeof **out);
	(*out)->target = setup->target;
	(*out)->tray = clerk_tray_open(&setup->target);
	(*out)->task_id = setup->task_id;
	return 0;
}

int clerk_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	CHECK(!h->job);
	h->job = clerk_job_of_group(h->task_id, g);
	clerk_tray_put(h->tray, h->job);
	return 1;
}

int clerk_apply_await(struct apply_handle *h, int wait_ms, bool *is_written,
		      struct apply_rejects *rejects, struct err *e)
{
	int rc = clerk_tray_await(h->tray, h->job, wait_ms, &h->is_woken, e);

	if (rc > 0) {
		clerk_tray_take_offers(h->tray, h->job, rejects);
		return rc;
	}
	if (rc == 0)
		rc = clerk_job_result(h->job, is_written, rejects, e);
	clerk_tray_withdraw(h->tray, h->job);
	h->job = NULL;
	return rc;
}

const struct connector_target *clerk_apply_target(const struct apply_handle *h)
{
	return &h->target;
}

bool clerk_apply_has_marks(const struct apply_handle *h)
{
	return true;
}

void clerk_apply_interrupt(struct apply_handle *h)
{
	clerk_tray_wake(h->tray, &h->is_woken);
}

void clerk_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	if (h->job)
		clerk_tray_withdraw(h->tray, h->job);
	clerk_tray_close(h->tray);
	free(h);
}
