/* The requests of `synodctl sync cutover`. The client drives the steps, so a
 * node keeps nothing between them. */
#ifndef NODE_ADMIN_CUTOVER_H
#define NODE_ADMIN_CUTOVER_H

#include "node/admin/admin.h"

struct migration_pass;

/* cutover_schema.c. Advances the target's sequences, and lists them and what
 * the target lacks. It blocks. The items live in the pass, and so does an
 * error. */
int cutover_finish(struct migration_pass *p,
		   Synod__Admin__CutoverResponse *out);

/* Can its cutover compare only the rows that have changed? */
bool cutover_has_rounds(const struct admin *admin,
			const Synod__Definition__Sync *sync);

#endif
