/* Advances a target's sequences, identities and AUTO_INCREMENT counters past
 * its rows and past the source's, so that its applications can insert rows.
 * No counter moves back, so this is safe to repeat. One thread; it blocks. */
#ifndef CONNECTORS_COMMON_SCHEMA_COUNTERS_H
#define CONNECTORS_COMMON_SCHEMA_COUNTERS_H

#include "connectors/common/schema/translate.h"

/* It is called once for each counter. The status is "advanced" or "failed", and
 * the texts are valid during the call. */
struct counters_reporter {
	void (*report)(void *ctx, const char *status, const char *object,
		       const char *text);
	void *ctx;
};

/* Both models must have been read with wants_others and wants_counters. All
 * statements run in one session. It returns an error only if that session
 * fails, and then reports nothing. */
int counters_advance(const struct schema_translation *x,
		     const struct connector *k,
		     const struct connector_target *t,
		     struct counters_reporter reporter, struct err *e);

#endif
