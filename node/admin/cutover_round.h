/* One round of a cutover's verification (docs/internals/design/cutover.md):
 *
 *   planning ──▶ comparing ──▶ recording ──▶ done
 *
 * A worker plans it (node/diff/recheck.h), several workers compare the tables,
 * and a log entry records those that are equal, where the next round starts.
 * Loop thread. */
#ifndef NODE_ADMIN_CUTOVER_ROUND_H
#define NODE_ADMIN_CUTOVER_ROUND_H

#include "node/admin/comparison.h"

struct cutover_round;

/* `model` has the spec and the ports for the workers. What those point to, and
 * the sync, must outlive the round. *out must be freed even after an error. */
int cutover_round_start(struct admin *admin, const struct differ *model,
			const struct comparison_wish *wish,
			struct cutover_round **out, struct err *e);
void cutover_round_turn(struct cutover_round *r, int64_t now_us);
/* Adds the progress or the result, which is lent until the round is freed. */
void cutover_round_look(struct cutover_round *r, struct comparison_state *out);
/* True: it has stopped, and cutover_round_free will not block. */
bool cutover_round_cancel(struct cutover_round *r);
void cutover_round_free(struct cutover_round *r); /* NULL is allowed */

#endif
