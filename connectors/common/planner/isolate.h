/* Isolation: finds the rows of a group that an SQL target rejects, after the
 * planned statements have failed. If there are none, the group is written.
 *
 * The rows are written in log order, in batches that grow while they succeed.
 * If the target cannot name the row that has failed a batch, the batch is
 * bisected. The round trips therefore depend on the number of rejected rows,
 * and hardly on the size of the group. A row is in one of these states:
 *
 *   NEW ──▶ DONE       it is written, or rejected for its own values
 *    │       ▲
 *    ▼       │
 *   WAITING ─┘         it violates a foreign key or a unique index, which
 *                      another row of the group may remedy
 *
 * A waiting row is tried again after others were written, and holds back the
 * rows that depend on it (dependencies.h). When no row can be written, the next
 * of these steps is taken, from the most to the least harmless:
 *
 *   1. Rows pass a waiting one unless they name its key or one of its values,
 *      or one of the two may start a cascade.
 *   2. Rows that reference each other are written together.
 *   3. Rows release the unique values that waiting rows need.
 *   4. As 1, also past possible cascades.
 *   5. Rows whose deletes wait for each other get NULL in their foreign keys.
 *   6. If that is refused, each cycle of such rows is deleted at once.
 *   7. The rest of a transaction is written with deferred constraints.
 *
 * The source's constraints held at the end of each transaction, so these steps
 * are first confined to that of the oldest waiting row. If that is not enough,
 * they are repeated for the whole group. The remaining rows are then tried in
 * log order, and each failure is final.
 *
 * For example, a source with a deferred constraint has swapped two values:
 *
 *   set row 1 to 'b'    fails, and waits
 *   set row 2 to 'a'    is held back; fails after step 1, and waits
 *   step 3              rows 1 and 2 get temporary values
 *   both again          succeed
 *
 * Pure, except for the calls to the target; one thread. */
#ifndef CONNECTORS_COMMON_PLANNER_ISOLATE_H
#define CONNECTORS_COMMON_PLANNER_ISOLATE_H

#include "connectors/common/planner/model.h"
#include "connectors/interface/apply.h"

enum { ISOLATE_FAILED = 1 };

/* Rows to write atomically, and the result. */
struct isolate_batch {
	/* As the whole group, but with these rows, in an open transaction. */
	struct apply_group group;
	/* The target adds the rows that it compared and found different, by
	 * their place in the batch. After an error, it may add its cause. */
	struct apply_rejects differing;
	/* One of the rows is known to fail, so they should be written one by
	 * one, if that takes no round trip for each. */
	bool is_suspect;
	/* After ISOLATE_FAILED: the first row that fails in this order, which
	 * the target must name if the batch has only one. Otherwise `row` may
	 * stay SIZE_MAX. ERR_EXISTS stands for any unique violation, and
	 * ERR_BUSY for a delete of a referenced row. */
	struct apply_reject failure;
	bool may_succeed_later;
};

typedef int isolate_write_fn(void *ctx, struct isolate_batch *batch,
			     struct err *e);

struct isolate_target {
	/* The context of all calls is lookups.ctx. */
	struct row_deps_target lookups;
	/* Has the effect of writing the rows in order. ISOLATE_FAILED: it had
	 * no effect, and the transaction goes on. */
	int (*write)(void *ctx, struct isolate_batch *batch, struct err *e);
	/* As write, for inserts that may reference each other. It sets
	 * group.is_written of those that it has written. NULL: write checks
	 * foreign keys only after its last row. */
	int (*write_cycle)(void *ctx, struct isolate_batch *batch,
			   struct err *e);
	/* Optional. As write, for deletes in any order. It checks foreign keys
	 * only after the last one, and need not explain a failure. */
	isolate_write_fn *delete_cycle;
	/* As write, but checks deferrable constraints only after the last row.
	 * Their failure names no row. NULL: it would not differ. */
	isolate_write_fn *write_deferred;
	/* As write, and then checks the deferred constraints. Only for
	 * isolate_deferred, which needs only the text of a failure. */
	int (*write_checked)(void *ctx, struct isolate_batch *batch,
			     struct err *e);
	/* If it can, gives the target's row temporary values in the unique
	 * columns that the change writes, or in all of them for a delete. */
	int (*release)(void *ctx, const struct apply_row *row, struct err *e);
	/* Optional. As release for each of these rows of one table, without a
	 * round trip for each. ISOLATE_FAILED: it had no effect. */
	int (*release_all)(void *ctx, const struct apply_row *rows, size_t n,
			   struct err *e);
	/* Runs SAVEPOINT and ROLLBACK TO SAVEPOINT. */
	int (*execute)(void *ctx, const char *sql, struct err *e);
	/* Appends the target's row with the key of this delete, if it has one.
	 */
	int (*read)(void *ctx, const struct apply_row *row,
		    struct value_buf *out, struct err *e);
	/* For the limit on how long rows stay locked. NULL: there is none. */
	int64_t (*now_us)(void);
};

struct isolate_request {
	const struct isolate_target *target;
	const struct model *model;
	const struct apply_group *group;
	/* A foreign key has failed, so the parents are looked up first. */
	bool may_lack_parents;
};

/* In the open transaction, which has none of the group's rows. If it adds no
 * reject, all rows are written. Otherwise the caller must roll back, and a
 * later attempt may find more. */
int isolate_rejects(const struct isolate_request *request,
		    struct apply_rejects *rejects, struct err *e);
/* Likewise, if all rows could be written but a deferred constraint has failed.
 * It rejects the rows that violate it together, with ERR_RULE, and leaves
 * nothing written. */
int isolate_deferred(const struct isolate_request *request,
		     struct apply_rejects *rejects, struct err *e);

#endif
