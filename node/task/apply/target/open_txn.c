/* Looks after the target's transaction between two pieces of a large one. The
 * servers end a transaction that is idle for 10 s, so that a frozen node
 * releases its locks. */
#include "connectors/interface/connector.h"
#include "node/task/apply/target/target.h"

enum {
	KEEP_OPEN_US = 2 * 1000 * 1000,
	/* A node without a quorum holds locks no longer than a frozen one. */
	LETTER_WAIT_US = 10 * 1000 * 1000,
};

int target_keep_open(struct apply *a, struct err *e)
{
	const struct apply_group empty = {.from_index = a->applied,
					  .to_index = a->group.complete_index,
					  .has_begun = true,
					  .goes_on = true,
					  .writes_over = true};
	struct apply_rejects rejects = {0};

	if (!a->large.has_begun || apply_wants_events(a) ||
	    apply_now(a) - a->large.called_us < KEEP_OPEN_US)
		return 0;
	const int rc = target_write(a, &empty, &rejects, e);

	apply_rejects_clear(&rejects);
	return rc;
}

int target_roll_back(struct apply *a, struct err *e)
{
	return a->spec->connector->apply.abort(a->handle, e);
}

int target_await_dead_letters(struct apply *a, struct err *e)
{
	struct large *l = &a->large;

	if (!large_may_keep_pieces(a))
		return 0;
	if (!l->waiting_us)
		l->waiting_us = apply_now(a);
	if (apply_now(a) - l->waiting_us < LETTER_WAIT_US)
		return target_keep_open(a, e);
	large_rolled_back(a);
	return target_roll_back(a, e);
}
