/* The comparison of `synodctl verify paused`, for other commands. */
#ifndef NODE_CTL_RECONCILE_COMPARE_VIEW_H
#define NODE_CTL_RECONCILE_COMPARE_VIEW_H

#include "node/ctl/reconcile/diff_poller.h"

/* Compares the sides of a sync. Returns the exit code. With 0, the
 * answer has a finished CompareResponse. The caller clears it in any case. The
 * observer may be NULL. */
int compare_view_fetch(struct ctl *c, Synod__Admin__CompareRequest request,
		       const struct compare_observer *observer,
		       struct stop *stop, struct link_answer *answer);

#endif
