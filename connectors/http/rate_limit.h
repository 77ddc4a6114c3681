/* Says when a request of a connection may begin. Behind it stand what all
 * clients of that connection in this process share: budgets, circuit, rest and
 * counts.
 *
 * Live changes get the budget first, then loads, then verification. A rank that
 * has waited for a few requests gets the next one, so each makes progress.
 *
 * A budget begins anew whenever the connection comes (back) to this node. The
 * rest is kept for the last GATE_KEPT connections that nobody uses. Any thread;
 * time is a parameter. */
#ifndef CONNECTORS_HTTP_RATE_LIMIT_H
#define CONNECTORS_HTTP_RATE_LIMIT_H

#include "base/circuit.h"
#include "connectors/http/api.h"
#include "connectors/http/vendor_quota.h"

enum {
	GATE_KEPT = 256,
	/* Nodes that may share a budget: its owner, and two that compare. */
	GATE_SHARES = 3,
	/* Failures in a row that open the circuit. That is more than are under
	 * way at once, and if a tenth of the responses is lost, it happens once
	 * in a million. */
	GATE_FAILURES = 6
};

extern const struct circuit_policy gate_policy;

struct rate_gate;

/* Of one request. */
struct gate_pass {
	const char *path; /* that limits look at; NULL: none counts it */
	bool is_probe, has_left;
	enum request_purpose purpose;
	enum request_rank rank;
};

struct gate_news {
	enum circuit_news circuit;
	bool is_failed, is_limited; /* for the counts */
	bool wants_rest;
	int64_t rest_us; /* 0: it did not say how long */
	const char *why; /* of a failure or a rest */
	struct request_quota quota;
};

/* Borrows api. */
struct rate_gate *gate_open(const struct connector_target *t,
			    const struct api *api, int64_t now_us);
void gate_close(struct rate_gate *g); /* NULL is allowed */
/* 0: it may begin, and gate_end has to follow. Above 0: the budget has no room
 * for so many microseconds. ERR_BUSY: a rest, or the circuit is open. */
int64_t gate_begin(struct rate_gate *g, struct gate_pass *p, int64_t now_us,
		   struct err *e);
/* Its first byte goes out. */
void gate_leave(struct rate_gate *g, struct gate_pass *p, int64_t now_us);
void gate_end(struct rate_gate *g, const struct gate_pass *p,
	      const struct gate_news *news, int64_t now_us);
/* Until then this process has one of GATE_SHARES of the budgets. */
void gate_share(struct rate_gate *g, int64_t until_us);
void gate_figures(struct rate_gate *g, int64_t now_us,
		  struct capture_requests *out);

#endif
