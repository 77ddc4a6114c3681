/* Requests about definitions and connections: what may block in a database runs
 * as a job on the worker `definer`, one after the other; the answer, or the
 * proposal of a new revision, is made on the loop. Loop thread. */
#ifndef NODE_ADMIN_DEFINE_H
#define NODE_ADMIN_DEFINE_H

#include "cluster/wire/door.h"
#include "proto/admin.pb-c.h"
#include "proto/definition.pb-c.h"

struct admin;
struct state_store;

/* -- define.c -------------------------------------------------------- */
/* Plan, or plan and apply: answered when the revision is in force here. Takes
 * the request. */
void admin_define(struct admin *admin, struct door_request *request,
		  const Synod__Admin__DefineRequest *body);
void admin_revisions(struct admin *admin, struct door_request *request,
		     const Synod__Admin__RevisionsRequest *body);

/* -- test.c ---------------------------------------------------------- */
/* The conflicts of the journal decided anew by the rules of d. Any thread;
 * reads the state in short pieces. Never NULL. */
struct admin_test;
struct admin_test *admin_test_run(struct state_store *state,
				  const Synod__Definition__Definition *d);
void admin_test_free(struct admin_test *t); /* NULL is allowed */
/* Put it into an answer, which lends from t. */
void admin_test_tell(const struct admin_test *t,
		     Synod__Admin__DefineResponse *out);

/* -- connection.c ---------------------------------------------------- */
void admin_connection(struct admin *admin, struct door_request *request,
		      const Synod__Admin__ConnectionRequest *body);

/* -- schema.c -------------------------------------------------------- */
void admin_schema(struct admin *admin, struct door_request *request,
		  const Synod__Admin__SchemaRequest *body);

#endif
