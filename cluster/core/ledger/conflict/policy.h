/* Policy: which of two concurrent versions of a row wins, by which rule, and
 * why. A function of what stands in the log and the definition alone, so every
 * node says the same.
 *
 * Last-write-wins: the later stamp, or the later value of the field that the
 * rule names; equal ones, or a clock that is not to be trusted: the connection
 * that the sync names first; of one and the same connection what came later.
 * First-write-wins: the reverse of it. Prefer: the version of that connection;
 * when neither or both are, last-write-wins. Queue and script: what the log had
 * first stays until a person or the script decides. Delete against update has a
 * choice of its own, and so has a changed key. Rules that make a value of both
 * (merge.h) are last-write-wins where there is no such value.
 *
 * An update of which not every value is known (PATCH) never wins against a
 * delete: where the row is gone it could not be made whole again.
 *
 * Pure; any thread. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_POLICY_H
#define CLUSTER_CORE_LEDGER_CONFLICT_POLICY_H

#include "cluster/core/catalog.h"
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
	bool is_silent;     /* as was declared: nothing to write down */
	int64_t a_stamp_us; /* by which a was judged */
	const char *rule;   /* static */
	char reason[POLICY_REASON_MAX];
};

/* "last-write-wins", ...: as definitions write them. */
const char *policy_rule_name(Synod__Definition__Policy__Rule rule);
/* What the table, or else its sync, says; never NULL. */
const Synod__Definition__Policy *policy_of(const struct catalog_table *t);
/* Two versions of a row as a whole. a: what was the head; b: what came. */
void policy_decide(const struct catalog *catalog, const struct catalog_table *t,
		   const struct policy_side *a, const struct policy_side *b,
		   struct policy_verdict *out);

/* What the log had first stays until a person decides; why: or "". */
void policy_queue(struct policy_verdict *out, const char *why);
extern const char policy_one_number[]; /* such a why */

/* One rule, for what both of them changed. */
struct policy_case {
	const struct catalog *catalog;
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Policy *policy;
};
void policy_choose(const struct policy_case *k, const struct policy_side *a,
		   const struct policy_side *b, struct policy_verdict *out);

/* How a row came to be read, or that it is not there. */
enum policy_origin {
	ORIGIN_LOAD, /* it was there before the sync began */
	ORIGIN_HEAL, /* behind a gap of a source that went on */
	/* Behind a gap in which the source became an older one. */
	ORIGIN_RESTORE,
	/* It was written on that older one, and is only offered. */
	ORIGIN_EDIT,
	/* Only in a report that waits: the target lacked an updated row. */
	ORIGIN_MISSING,
	/* Likewise: the row has just been linked to an existing record. */
	ORIGIN_LINK
};
struct policy_read {
	uint32_t connection_id;
	enum policy_origin origin;
	bool is_absent;
	bool is_fuller; /* the other one, with values where that has none */
};
/* Two rows that were read and not made. Never open. HEAL knows what nobody else
 * could, RESTORE has forgotten what others know; of two alike, one that is
 * there wins over none, and else the declared authority, the preferred one, the
 * fuller one and at last the order of the sync's connections decide. */
void policy_initial(const struct catalog *catalog,
		    const Synod__Definition__Sync *sync,
		    const struct policy_read *a, const struct policy_read *b,
		    struct policy_verdict *out);

#endif
