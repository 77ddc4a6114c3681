/* Speculative transactions: SUBMIT_SPECULATE, apply.commit and apply.abort of
 * interface/apply.h. The handle's thread. */
#ifndef CONNECTORS_POSTGRES_APPLY_SPECULATE_H
#define CONNECTORS_POSTGRES_APPLY_SPECULATE_H

#include "connectors/postgres/apply.h"

int pg_speculate_begin(struct apply_handle *h, const struct apply_group *g,
		       struct err *e);
/* Only after pg_speculate_begin has returned APPLY_PENDING. */
int pg_speculate_commit(struct apply_handle *h, struct err *e);
/* Of any open transaction. */
int pg_speculate_rollback(struct apply_handle *h, struct err *e);

#endif
