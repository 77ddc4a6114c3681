/* When the log is full, nothing is read: the source keeps its changes. It must
 * be free of us, though: a PostgreSQL that is told to stop waits for those who
 * read its log, and we would not even notice that it asks. */
#include "node/task/capture/inner.h"

const char *capture_full_hint(enum store_kind kind)
{
	return kind == STORE_STATE
		       ? "synodctl sync lag  # shows which side is behind; fix that side, "
			 "or raise the state limit (synodctl limit set state SIZE), "
			 "which also covers conflicts and the repair journal"
		       : "synodctl sync lag  # shows which target is behind; fix that target, "
			 "or raise the log limit (synodctl limit set log SIZE); "
			 "synodctl status reports a full disk";
}

void capture_full_note(struct capture *c, int code)
{
	if (code == 0)
		c->full_since_us = 0;
	c->is_full = code == ERR_FULL;
	if (c->is_full && !c->full_since_us)
		c->full_since_us = capture_now(c);
	if (!c->is_full || c->full_store)
		return;
	/* The node has refused the batch, and does not say for which store. */
	const struct task_stores s = task_stores(c->ports);

	if (store_reaches(s.state, LIMIT_LOG_FULL_PERCENT) &&
	    !store_reaches(s.log, LIMIT_LOG_FULL_PERCENT))
		c->full_store = STORE_STATE;
}

bool capture_full_is_long(const struct capture *c, struct err *e)
{
	if (!c->is_full || capture_now(c) - c->full_since_us < CAPTURE_FULL_US)
		return false;
	if (c->full_store)
		err_set(e, ERR_FULL,
			"the %s is nearly full; "
			"the source keeps its changes, and is disconnected until space is available",
			store_name(c->full_store));
	else
		err_set(e, ERR_FULL,
			"the change log is full (limits.log or its disk); "
			"the source is disconnected until space is available");
	return true;
}

/* What could not be sent shows whether there is room. When all was sent and
 * refused later, by a leader that has less room than this node, only another
 * try can. */
bool capture_full_is_over(struct capture *c, int64_t *wait_us)
{
	/* Earlier batches that are not settled count as backlog until a
	 * restart. */
	if (!c->is_full || !c->unsent || c->window.n > 1 ||
	    capture_batch_send(c))
		return true;
	*wait_us = CAPTURE_FULL_US;
	return false;
}
