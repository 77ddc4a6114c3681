/* Remote checks let a plan use a database that only another node can reach.
 * This file converts connector calls to peer messages and back, and
 * node/run/remote_checks.h transports them. The functions block. */
#ifndef NODE_DEFINE_COMMON_REMOTE_CHECK_H
#define NODE_DEFINE_COMMON_REMOTE_CHECK_H

#include "node/define/define.h"
#include "proto/limits.h"
#include "proto/peer.pb-c.h"

struct connector_findings;  /* interface/describe.h */
struct connector_look;      /* interface/describe.h */
struct connector_schema;    /* interface/describe.h */
struct connector_statement; /* interface/alter.h */

/* A longer list of tables is truncated. */
enum { REMOTE_CHECK_NAMES_MAX = 4 * LIMIT_TABLES };

/* The other nodes. */
struct define_others {
	void *ctx;
	/*
	 * Blocks until *node has answered. If *node is 0, all nodes are asked,
	 * and it is set to the first that succeeds. The caller frees the
	 * answer. Returns NULL and sets e if there is none.
	 */
	Synod__Peer__ErrandAnswer *(*ask)(
		void *ctx, const Synod__Peer__ErrandQuestion *question,
		uint64_t *node, struct err *e);
	/* Announces the next question to all nodes, so that it can be sent
	 * while the caller is busy. A NULL question withdraws it. The function
	 * is optional. */
	void (*foresee)(void *ctx, const Synod__Peer__ErrandQuestion *question);
};

/* -- the requesting node; these functions mirror the connector's ----------- */
struct remote_check {
	const struct define_others *others;
	const struct connector_target *target;
	struct arena *arena; /* owns the results */
	/* The node to ask. If it is 0, remote_check_test finds one. */
	uint64_t node;
};

int remote_check_test(struct remote_check *q, struct err *e);
/* While a local login is slow, the other nodes try too, so a silent server is
 * waited for only once. The first call must be followed by remote_check_test or
 * by the second. */
void remote_check_foresee_test(const struct remote_check *q);
void remote_check_withdraw(const struct remote_check *q);
int remote_check_describe(struct remote_check *q, const char *name,
			  struct connector_schema *out, struct err *e);
int remote_check_describe_all(struct remote_check *q,
			      struct connector_look *looks, size_t n,
			      struct err *e);
int remote_check_tables(struct remote_check *q, const char **names, size_t max,
			struct err *e);
int remote_check_run(struct remote_check *q, struct connector_statement *list,
		     size_t n, struct err *e);
int remote_check_check(struct remote_check *q,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e);

/* -- the answering node ---------------------------------------------------- */
/* Answers a question, using the connectors, secrets and base_dir of env. The
 * answer borrows from the question and the arena. */
void remote_check_do(const Synod__Peer__ErrandQuestion *question,
		     const struct define_env *env, struct arena *arena,
		     Synod__Peer__ErrandAnswer *out);

#endif
