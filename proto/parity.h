/* Parity: whether the sides of a table are equal, as commands and metrics say,
 * derived from what a node reports (reconcile.proto).
 *
 * Pure; any thread. */
#ifndef PROTO_PARITY_H
#define PROTO_PARITY_H

#include <stddef.h>
#include <stdint.h>

#include "proto/reconcile.pb-c.h"

/* In the order in which they need attention. */
enum parity_state {
	PARITY_DIFFERS,
	PARITY_UNVERIFIABLE,
	PARITY_NOT_SYNCED,
	PARITY_PAUSED,
	/* No row differs, but rows or sides were skipped, or a mirror lacks a
	 * column or a unique constraint. */
	PARITY_PARTIAL,
	PARITY_PENDING, /* not verified yet */
	PARITY_OFF,
	PARITY_EQUAL,
	PARITY__N
};

enum { PARITY_REASON_MAX = 640 };

/* Recorded differences take precedence over everything else. */
enum parity_state parity_state_of(const Synod__Admin__TableVerification *v);
/* The same by the last result alone, whatever prevents the next one. */
enum parity_state parity_result_of(const Synod__Admin__TableVerification *v);
const char *parity_name(enum parity_state state);
uint64_t parity_differing(const Synod__Admin__TableVerification *v);
/* What was not verified, and why; "" if everything was. Returns buf. */
const char *parity_reason(const Synod__Admin__TableVerification *v,
			  char buf[PARITY_REASON_MAX]);

#endif
