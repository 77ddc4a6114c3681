/* Chooses the winner of two concurrent versions, and names the rule and the
 * reason. The result depends only on the log and the definition, so it is the
 * same on every node.
 *
 * - last-write-wins takes the later timestamp, or the later value of the rule's
 *   field. If the times are equal or a clock is unreliable, the connection
 *   listed first in the sync wins, or within one connection the later change.
 * - first-write-wins takes the earlier time, and breaks ties in the same way.
 * - prefer takes the preferred connection's version. If neither or both come
 *   from it, last-write-wins applies.
 * - queue and script keep the version that reached the log first until an
 *   operator or the script decides.
 * - Rules that combine values (merge.h) fall back to last-write-wins.
 *
 * A delete or a key change that conflicts with an update has its own setting. A
 * partial update (PATCH) never wins against a delete, because it could not
 * re-create the row.
 *
 * The code is pure and may run on any thread. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_POLICY_H
#define CLUSTER_CORE_LEDGER_CONFLICT_POLICY_H

#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"
#include "proto/value.h"

enum { POLICY_REASON_MAX = 160 };

/* The stamp of a source whose clock is too far off. */
#define POLICY_NO_STAMP INT64_MIN

struct policy_side {
	uint32_t connection_id; /* 0: a person's decision, or a merge */
	int64_t stamp_us;
	bool is_delete, is_whole;
	bool is_key_changed;    /* the row got another key */
	const struct value *by; /* of the rule's field; NULL: not told */
};

struct policy_verdict {
	bool is_a_winner;
	bool is_open;       /* until a person decides */
	bool is_script;     /* until the script does */
	bool is_silent;     /* the conflict is not journaled */
	int64_t a_stamp_us; /* by which a was judged */
	const char *rule;   /* static */
	char reason[POLICY_REASON_MAX];
};

/* "last-write-wins", ...: as definitions write them. */
const char *policy_rule_name(Synod__Definition__Policy__Rule rule);
/* Returns the table's policy, the sync's, or the default; never NULL. */
const Synod__Definition__Policy *policy_of(const struct catalog_table *t);
/* Resolves whole rows. a is the current winner, and b the incoming version. */
void policy_decide(const struct catalog *catalog, const struct catalog_table *t,
		   const struct policy_side *a, const struct policy_side *b,
		   struct policy_verdict *out);

/* Leaves the conflict open for an operator, with a as the provisional winner.
 * `why` may be empty. */
void policy_queue(struct policy_verdict *out, const char *why);
extern const char policy_one_number[]; /* a reason for policy_queue() */

/* Names the rule to apply to a contested field or row. */
struct policy_case {
	const struct catalog *catalog;
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Policy *policy;
};
void policy_choose(const struct policy_case *k, const struct policy_side *a,
		   const struct policy_side *b, struct policy_verdict *out);

/* The reason for which a row, or its absence, was read. */
enum policy_origin {
	ORIGIN_LOAD, /* it was there before the sync began */
	ORIGIN_HEAL, /* resynchronization after a lost position */
	/* Resynchronization of a source that went back to an older state. */
	ORIGIN_RESTORE,
	/* A write on such a source, which is delivered like a READ. */
	ORIGIN_EDIT,
	/* Only in a report that waits: the target lacked an updated row. */
	ORIGIN_MISSING,
	/* Likewise: the row has just been linked to an existing record. */
	ORIGIN_LINK,
	/* Likewise: the target's row was not the one that a change expected. */
	ORIGIN_UNEXPECTED
};
struct policy_read {
	uint32_t connection_id;
	enum policy_origin origin;
	bool is_absent;
	bool is_fuller; /* it has values where the other row has none */
};
/* Chooses between two rows that were read rather than captured. The conflict is
 * never left open. ORIGIN_HEAL ranks highest, because its side may have writes
 * that no other has seen. ORIGIN_RESTORE ranks lowest, because its side has
 * lost writes. At equal rank, an existing row beats an absent one. Then the
 * authority, the preferred side, the fuller row and the order of the sync's
 * connections decide. */
void policy_initial(const struct catalog *catalog,
		    const Synod__Definition__Sync *sync,
		    const struct policy_read *a, const struct policy_read *b,
		    struct policy_verdict *out);

#endif
