/* Estimate: how many requests a definition sends to an API, from its
 * description and the numbers of its records. It mirrors the schedule of the
 * API adapter, and tests/stories/estimate_test.py compares the two. */
#ifndef CONNECTORS_HTTP_ESTIMATE_H
#define CONNECTORS_HTTP_ESTIMATE_H

#include "connectors/http/remote.h"
#include "connectors/interface/describe.h"

/* No request of an estimate starts later, and none should take longer. */
enum { ESTIMATE_WITHIN_US = 10 * 1000 * 1000 };

/* As connector.estimate. */
void estimate_requests(struct remote *r,
		       const Synod__Definition__Definition *definition,
		       struct connector_findings *out);

#endif
