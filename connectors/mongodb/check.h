/* Preflight checks of a MongoDB deployment. The functions are those of struct
 * connector; repairs and the account are JavaScript for mongosh. */
#ifndef CONNECTORS_MONGODB_CHECK_H
#define CONNECTORS_MONGODB_CHECK_H

#include "connectors/interface/describe.h"

int mongodb_test(const struct connector_target *t, char *text, size_t cap,
		 struct err *e);
int mongodb_identify(const struct connector_target *t, char *text, size_t cap,
		     struct err *e);
int mongodb_round_trip(const struct connector_target *t, int64_t *us,
		       struct err *e);
const char *mongodb_account(const struct connector_target *t,
			    struct arena *arena);
int mongodb_check(const struct connector_target *t,
		  const struct connector_table *tables, size_t n,
		  struct connector_findings *out, struct err *e);

#endif
