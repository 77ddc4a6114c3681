/* Other rules, tried on the journal: conflict policy-test. */
#ifndef NODE_ADMIN_CONFLICT_POLICY_TEST_H
#define NODE_ADMIN_CONFLICT_POLICY_TEST_H

#include "proto/admin.pb-c.h"
#include "proto/definition_types.h"

struct state_store;
struct viewer;

/* The conflicts of the journal from since_us on, decided anew by the rules of
 * d. Any thread; reads the state in short pieces. Never NULL. */
struct admin_test;
struct admin_test *admin_test_run(struct state_store *state,
				  struct viewer *viewer,
				  const Synod__Definition__Definition *d,
				  int64_t since_us);
void admin_test_free(struct admin_test *t); /* NULL is allowed */
/* Put it into an answer, which lends from t. */
void admin_test_tell(const struct admin_test *t,
		     Synod__Admin__DefineResponse *out);

#endif
